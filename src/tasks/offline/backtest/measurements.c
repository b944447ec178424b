/* What stream rules read, from InfluxDB: of each measurement the fields that a script names. */
#include "tasks/offline/backtest/internal.h"

#include "base/mem.h"
#include "inputs/backfill/fields.h"
#include "inputs/backfill/sources.h"
#include "stream/runtime/util.h"

#include <ctype.h>

struct sources {
    struct kap_feed *feed;
    struct kap_past_sources all;
    struct kap_arena *arena;
};

/* --- fields --- */

struct choice {
    const struct kap_backtest *b;
    const struct kap_sym **names;
    size_t n, cap, total;
    bool all;
};

static bool is_part_of_name(char c)
{
    return isalnum((unsigned char)c) || c == '_';
}

static bool names(struct kap_str text, struct kap_str field)
{
    const char *at;
    for (struct kap_str rest = text; (at = memmem(rest.p, rest.n, field.p, field.n)) != NULL;
         rest = kap_strn(at + 1, rest.n - (size_t)(at + 1 - rest.p)))
        if ((at == text.p || !is_part_of_name(at[-1])) &&
            (at + field.n == text.p + text.n || !is_part_of_name(at[field.n])))
            return true;
    return false;
}

/* Scripts name each field that they read, in quotes or with the name of a join in front. One with quotes in it may be written in
 * several ways. */
static bool is_read(const struct kap_backtest *b, struct kap_str field)
{
    if (memchr(field.p, '\'', field.n) || memchr(field.p, '"', field.n) || memchr(field.p, '\\', field.n))
        return true;
    for (size_t i = 0; i < b->nscripts; i++) {
        KAP_AUTO_FREE char *vars = b->scripts[i].vars ? json_dumps(b->scripts[i].vars, 0) : NULL;
        if (names(b->scripts[i].text, field) || (vars && names(kap_str(vars), field)))
            return true;
    }
    return false;
}

static void consider_field(void *ctx, struct kap_str field)
{
    struct choice *c = ctx;
    c->total++;
    if (field.n == 0 || !is_read(c->b, field))
        return;
    KAP_GROW(c->names, c->cap, c->n + 1);
    c->names[c->n++] = kap_sym(field);
}

/* Nodes that count points see those without the fields as well. */
static bool counts_points(const struct kap_feed *f)
{
    for (size_t i = 0; i < f->n; i++)
        for (size_t k = 0; k < f->graphs[i]->n; k++)
            if (strcmp(f->graphs[i]->nodes[k]->type->kind, "stats") == 0)
                return true;
    return false;
}

static enum kap_status choose_fields(struct sources *s, struct kap_past_source *one, struct kap_error *err)
{
    struct choice c = { .b = s->feed->b };
    if (one->measurement.n == 0)
        return KAP_OK;
    const enum kap_status st = kap_past_fields(s->feed->b->influxdb, one->cluster, one->db, one->measurement,
                                               consider_field, &c, err);
    if (st == KAP_OK && c.n && c.n < c.total && !counts_points(s->feed)) {
        const struct kap_sym **own = KAP_ARENA_ARRAY(s->arena, const struct kap_sym *, c.n);
        memcpy((void *)own, (const void *)c.names, c.n * sizeof *own);
        one->fields = own;
        one->nfields = c.n;
    }
    kap_free((void *)c.names);
    return st;
}

/* --- reading --- */

static enum kap_status take_point(void *ctx, const struct kap_point *p, struct kap_error *err)
{
    return kap_feed_point(ctx, p, p->time_ns, err);
}

static void name_sources(const struct sources *s, struct kap_buf *to)
{
    const struct kap_backtest *b = s->feed->b;
    for (size_t i = 0; i < s->all.n; i++)
        kap_buf_addf(to, "%s%.*s.%.*s.%.*s", i ? ", " : "", KAP_STR_ARG(s->all.v[i].db), KAP_STR_ARG(s->all.v[i].rp),
                     KAP_STR_ARG(s->all.v[i].measurement.n ? s->all.v[i].measurement : KAP_STR("*")));
    kap_buf_adds(to, " from InfluxDB ");
    (void)kap_influxdb_name(b->influxdb, b->cluster, to);
}

static enum kap_status read_all(struct sources *s, struct kap_error *err)
{
    const struct kap_backtest *b = s->feed->b;
    const struct kap_past_query q = {
        .influxdb = b->influxdb,
        .sources = s->all.v,
        .nsources = s->all.n,
        .from_ns = b->from_ns,
        .to_ns = b->to_ns,
        .now_ns = b->now_ns,
        .max_points = KAP_BACKTEST_POINTS,
        .folder = b->folder,
        .cancel = b->cancel,
        .progress = b->progress,
        .ctx = b->ctx,
    };
    for (size_t i = 0; i < s->all.n; i++)
        KAP_TRY(choose_fields(s, &s->all.v[i], err));
    return kap_past_read(&q, take_point, s->feed, err);
}

enum kap_status kap_feed_measurements(struct kap_feed *f, struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct sources s = { .feed = f, .all.cluster = f->b->cluster, .arena = arena };
    for (size_t i = 0; i < f->n; i++) {
        const struct kap_graph *g = f->graphs[i];
        kap_past_sources_add(&s.all, g, g->ndbrps ? g->dbrps : f->b->dbrps, g->ndbrps ? g->ndbrps : f->b->ndbrps);
    }
    name_sources(&s, &f->source);
    const enum kap_status st = s.all.n ? read_all(&s, err)
                                       : kap_fail(err, KAP_EINVAL,
                                                  "the rule reads none of its databases: from() names others");
    kap_past_sources_done(&s.all);
    return st;
}
