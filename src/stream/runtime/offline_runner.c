#include "stream/runtime/offline_runner.h"

#include "base/duration.h"
#include "base/mem.h"
#include "base/number.h"
#include "base/data/line.h"
#include "lang/pipeline/prometheus_store.h"
#include "stream/runtime/instance.h"
#include "stream/runtime/util.h"

#include <stdatomic.h>
#include <inttypes.h>

struct hook {
    struct kap_capture capture;
    struct hook *next;
};

struct source {
    struct kap_source source;
    struct source *next;
};

struct looped {
    struct kap_point *p;
    struct looped *next;
};

struct kap_runner {
    struct kap_instance *instance;
    struct kap_clock clock;
    struct kap_services services;
    int64_t now_ns;
    struct kap_series_cache *cache;
    struct kap_line_parser *parser;
    struct source *sources;
    uint32_t nsources;
    struct hook *hooks;
    struct looped *first_looped, **last_looped;
};

static int64_t runner_time(void *ctx)
{
    return ((struct kap_runner *)ctx)->now_ns;
}

/* ---- services that do nothing ---- */

static bool no_restore(void *ctx, const struct kap_alert_lookup *who, struct kap_event_state *ret)
{
    return false;
}

static void no_collect(void *ctx, struct kap_event *ev)
{
}

static enum kap_status no_open(void *ctx, struct kap_str topic, const struct kap_graph_node *node,
                               struct kap_error *err)
{
    return KAP_OK;
}

static void no_close(void *ctx, struct kap_str topic, const struct kap_graph_node *node)
{
}

static void no_publish(void *ctx, struct kap_str task, struct kap_str endpoint, struct kap_str json, bool ok)
{
}

static void no_unpublish(void *ctx, struct kap_str task, struct kap_str endpoint)
{
}

static enum kap_status no_loopback(void *ctx, const struct kap_point *p, const struct kap_loop_origin *origin,
                                   struct kap_error *err)
{
    return KAP_OK;
}

static void no_http(void *ctx, const struct kap_http_request *req, struct kap_http_reply *ret, struct kap_arena *arena)
{
    *ret = (struct kap_http_reply){ .error = "there is no network in a test rig" };
}

static const struct kap_httppost_endpoint *no_endpoint(void *ctx, struct kap_str name)
{
    return NULL;
}

static enum kap_status no_influxdb_write(void *ctx, const struct kap_influxdb_lines *w, struct kap_error *err)
{
    return KAP_OK;
}

static enum kap_status no_influxdb_create(void *ctx, struct kap_str cluster, struct kap_str db, struct kap_str rp,
                                          struct kap_error *err)
{
    return KAP_OK;
}

static enum kap_status no_scale_check(void *ctx, const char *service, struct kap_str cluster, struct kap_error *err)
{
    return KAP_OK;
}

static enum kap_status one_copy(void *ctx, const struct kap_scale_target *what, int64_t *ret, struct kap_error *err)
{
    *ret = 1;
    return KAP_OK;
}

static enum kap_status no_scale_set(void *ctx, const struct kap_scale_target *what, int64_t copies,
                                    struct kap_error *err)
{
    return KAP_OK;
}

const struct kap_services kap_services_none = {
    .alert_restore = no_restore,
    .alert_collect = no_collect,
    .alert_open = no_open,
    .alert_close = no_close,
    .publish = no_publish,
    .unpublish = no_unpublish,
    .loopback = no_loopback,
    .http = no_http,
    .httppost_endpoint = no_endpoint,
    .influxdb_write = no_influxdb_write,
    .influxdb_create = no_influxdb_create,
    .scale_check = no_scale_check,
    .scale_get = one_copy,
    .scale_set = no_scale_set,
};

/* ---- life ---- */

enum kap_status kap_runner_new(struct kap_graph *g, const struct kap_runner_options *opts, struct kap_runner **ret,
                               struct kap_error *err)
{
    struct kap_runner *rig = KAP_NEW(struct kap_runner);
    rig->last_looped = &rig->first_looped;
    rig->now_ns = opts->now_ns;
    rig->clock = (struct kap_clock){ runner_time, runner_time, rig };
    rig->services = opts->services ? *opts->services : kap_services_none;
    if (!rig->services.clock)
        rig->services.clock = &rig->clock;
    rig->cache = kap_series_cache_new(1 << 20, NULL);
    rig->parser = kap_line_parser_new();
    const struct kap_str task = opts->task.n ? opts->task : KAP_STR("test");
    const enum kap_status st = kap_instance_new(g, task, &rig->services, &rig->instance, err);
    if (st != KAP_OK) {
        kap_runner_free(rig);
        return st;
    }
    rig->instance->run = opts->run.p ? opts->run : KAP_STR("");
    *ret = rig;
    return KAP_OK;
}

static struct kap_point *take_looped(struct kap_runner *rig)
{
    struct looped *l = rig->first_looped;
    struct kap_point *p = l->p;
    rig->first_looped = l->next;
    if (!rig->first_looped)
        rig->last_looped = &rig->first_looped;
    kap_free(l);
    return p;
}

void kap_runner_free(struct kap_runner *rig)
{
    if (!rig)
        return;
    while (rig->first_looped)
        kap_point_free(kap_runner_groups(rig), take_looped(rig));
    kap_instance_free(rig->instance);
    kap_series_cache_free(rig->cache);
    kap_line_parser_free(rig->parser);
    for (struct source *s = rig->sources, *next; s; s = next) {
        next = s->next;
        kap_free(s);
    }
    for (struct hook *h = rig->hooks, *next; h; h = next) {
        next = h->next;
        kap_free(h);
    }
    kap_free(rig);
}

static const struct kap_node_run root_run = { 0 };
static const struct kap_node_type stream_root = {
    .name = "stream", .kind = "stream", .wants = KAP_EDGE_NONE, .provides = KAP_EDGE_STREAM, .run = &root_run
};
static const struct kap_node_type batch_root = {
    .name = "batch", .kind = "batch", .wants = KAP_EDGE_NONE, .provides = KAP_EDGE_BATCH, .run = &root_run
};

enum kap_status kap_runner_new_node(const struct kap_node_type *type, enum kap_edge edge,
                                    void (*setup)(void *config, struct kap_graph_node *node, void *ctx), void *ctx,
                                    const struct kap_runner_options *opts, struct kap_runner **ret,
                                    struct kap_error *err)
{
    const bool batch = edge == KAP_EDGE_BATCH;
    struct kap_graph *g = kap_graph_new(batch ? KAP_TASK_BATCH : KAP_TASK_STREAM);
    struct kap_graph_node *root, *node;
    enum kap_status st = kap_graph_add(g, NULL, batch ? &batch_root : &stream_root, &root, err);
    if (st == KAP_OK)
        st = kap_graph_add(g, root, type, &node, err);
    if (st == KAP_OK) {
        if (setup)
            setup(node->config, node, ctx);
        st = kap_graph_check(g, NULL, err);
    }
    if (st == KAP_OK)
        st = kap_runner_new(g, opts, ret, err);
    kap_graph_unref(g);
    return st;
}

struct kap_node *kap_runner_node(struct kap_runner *rig, const char *name)
{
    return name && *name ? kap_instance_node(rig->instance, name) : &rig->instance->nodes[0];
}

struct kap_groups *kap_runner_groups(struct kap_runner *rig)
{
    return rig->instance->groups;
}

struct kap_instance *kap_runner_instance(struct kap_runner *rig)
{
    return rig->instance;
}

/* ---- input ---- */

static const struct kap_source *source_of(struct kap_runner *rig, const char *db, const char *rp)
{
    const struct kap_sym *d = kap_sym_c(db), *r = kap_sym_c(rp);
    for (struct source *s = rig->sources; s; s = s->next)
        if (s->source.db == d && s->source.rp == r)
            return &s->source;
    struct source *s = KAP_NEW(struct source);
    s->source = (struct kap_source){ d, r, rig->nsources++ };
    s->next = rig->sources;
    rig->sources = s;
    return &s->source;
}

static enum kap_status parse(struct kap_runner *rig, const char *db, const char *rp, const char *lines,
                             struct kap_line_batch *b, struct kap_error *err)
{
    const struct kap_line_options opts = { .unit_ns = 1, .now_ns = rig->now_ns };
    return kap_line_parse(rig->parser, rig->cache, source_of(rig, db, rp), kap_str(lines), &opts, b, err);
}

enum kap_status kap_runner_write(struct kap_runner *rig, const char *db, const char *rp, const char *lines,
                                 struct kap_error *err)
{
    struct kap_line_batch b = { 0 };
    const enum kap_status st = parse(rig, db, rp, lines, &b, err);
    for (size_t i = 0; st == KAP_OK && i < b.n; i++) {
        struct kap_line_room room;
        struct kap_point p;
        kap_line_batch_point(&b, i, &room, &p);
        kap_runner_point(rig, NULL, &p);
    }
    kap_line_batch_done(&b);
    return st;
}

void kap_runner_point(struct kap_runner *rig, const char *node, const struct kap_point *p)
{
    struct kap_node *to = kap_runner_node(rig, node);
    if (p->group || to->gn->nparents == 0) {
        kap_instance_point(rig->instance, to, p);
        return;
    }
    const struct kap_dims none = { 0 };
    struct kap_point grouped = *p;
    grouped.group = kap_groups_get(rig->instance->groups, &none, p->name, p->tags);
    kap_instance_point(rig->instance, to, &grouped);
    kap_group_unref(rig->instance->groups, grouped.group);
}

void kap_runner_loop(struct kap_runner *rig, const struct kap_point *p)
{
    struct looped *l = KAP_NEW(struct looped);
    l->p = kap_point_copy(p);
    *rig->last_looped = l;
    rig->last_looped = &l->next;
}

enum kap_status kap_runner_settle(struct kap_runner *rig, struct kap_error *err)
{
    while (rig->first_looped) {
        struct kap_point *p = take_looped(rig);
        kap_runner_point(rig, NULL, p);
        kap_point_free(kap_runner_groups(rig), p);
    }
    return kap_runner_failed(rig, err) ? rig->instance->failure->status : KAP_OK;
}

enum kap_status kap_runner_check(struct kap_runner *rig, struct kap_error *err)
{
    struct kap_error why;
    return kap_runner_settle(rig, &why) == KAP_OK ? KAP_OK : kap_fail(err, why.status, "the task failed: %s", why.msg);
}

void kap_runner_batch(struct kap_runner *rig, const char *node, const struct kap_batch *b)
{
    kap_instance_batch(rig->instance, kap_runner_node(rig, node), b);
}

void kap_runner_block(struct kap_runner *rig, const char *node, const struct kap_block *b)
{
    if (b->n == 0 && kap_str_is(kap_sym_str(b->name), KAP_PROMETHEUS_END))
        kap_runner_answered(rig, node, b->time_ns);
    else
        kap_instance_block(rig->instance, kap_runner_node(rig, node), b);
}

static int sym_order(const void *a, const void *b)
{
    return kap_sym_cmp(*(const struct kap_sym *const *)a, *(const struct kap_sym *const *)b);
}

static void parse_dims(const char *text, const struct kap_sym **names, size_t max, struct kap_dims *ret)
{
    *ret = (struct kap_dims){ .names = names };
    while (*text && ret->n < max) {
        const size_t n = strcspn(text, ",");
        names[ret->n++] = kap_sym(kap_strn(text, n));
        text += n + (text[n] == ',');
    }
    qsort((void *)names, ret->n, sizeof *names, sym_order);
}

enum kap_status kap_runner_write_batch(struct kap_runner *rig, const char *node, const char *name, int64_t time_ns,
                                       const char *dims, const char *lines, struct kap_error *err)
{
    const struct kap_sym *names[16];
    struct kap_dims by;
    parse_dims(dims, names, KAP_COUNT(names), &by);
    struct kap_line_batch lb = { 0 };
    KAP_TRY(parse(rig, "", "", lines, &lb, err));
    struct kap_batch b = { .begin = { .time_ns = time_ns, .name = kap_sym_c(name), .size_hint = (uint32_t)lb.n } };
    struct kap_groups *gs = rig->instance->groups;
    for (size_t i = 0; i < lb.n; i++) {
        struct kap_line_room room;
        struct kap_point p;
        kap_line_batch_point(&lb, i, &room, &p);
        if (!b.begin.group)
            b.begin.group = kap_groups_get(gs, &by, b.begin.name, p.tags);
        p.group = b.begin.group;
        kap_batch_add(&b, &p);
    }
    if (!b.begin.group)
        b.begin.group = kap_groups_get(gs, &by, b.begin.name, kap_tags_empty);
    kap_runner_batch(rig, node, &b);
    kap_batch_clear(gs, &b);
    kap_group_unref(gs, b.begin.group);
    kap_line_batch_done(&lb);
    return KAP_OK;
}

void kap_runner_barrier(struct kap_runner *rig, const char *node, const struct kap_barrier *b)
{
    kap_instance_barrier(rig->instance, kap_runner_node(rig, node), b);
}

void kap_runner_answered(struct kap_runner *rig, const char *node, int64_t time_ns)
{
    struct kap_node *query = kap_runner_node(rig, node);
    if (query)
        kap_instance_answered(rig->instance, query, time_ns);
}

void kap_runner_progress(struct kap_runner *rig, const char *node, int64_t time_ns)
{
    kap_instance_progress(rig->instance, kap_runner_node(rig, node), &(struct kap_progress){ .time_ns = time_ns });
}

void kap_runner_delete_group(struct kap_runner *rig, const char *node, struct kap_group *g)
{
    kap_instance_delete_group(rig->instance, kap_runner_node(rig, node), g);
}

void kap_runner_finish(struct kap_runner *rig)
{
    kap_instance_finish(rig->instance);
}

/* ---- time ---- */

int64_t kap_runner_now(const struct kap_runner *rig)
{
    return rig->now_ns;
}

void kap_runner_advance(struct kap_runner *rig, int64_t to_ns)
{
    for (;;) {
        const int64_t next_ns = kap_instance_next_timer(rig->instance);
        if (next_ns == 0 || next_ns > to_ns)
            break;
        rig->now_ns = KAP_MAX(rig->now_ns, next_ns);
        (void)kap_instance_fire(rig->instance, rig->now_ns);
    }
    rig->now_ns = KAP_MAX(rig->now_ns, to_ns);
}

void kap_runner_come_to(struct kap_runner *rig, int64_t ns)
{
    if (ns > rig->now_ns)
        kap_runner_advance(rig, ns);
}

int64_t kap_runner_clock_at(int64_t time_ns, int64_t next_ns)
{
    const bool ahead = time_ns > next_ns && (uint64_t)time_ns - (uint64_t)next_ns > KAP_AHEAD_NS;
    return ahead ? next_ns : time_ns;
}

/* ---- output ---- */

static int by_field_key(const void *a, const void *b)
{
    return kap_sym_cmp(((const struct kap_field *)a)->key, ((const struct kap_field *)b)->key);
}

static void show_value(struct kap_buf *out, const struct kap_value *v)
{
    switch (v->type) {
    case KAP_FLOAT: kap_number_format(out, v->f, 'g', -1); break;
    case KAP_INT: kap_buf_addf(out, "%" PRId64 "i", v->i); break;
    case KAP_STRING: kap_buf_addf(out, "\"%.*s\"", KAP_STR_ARG(v->s)); break;
    case KAP_BOOL: kap_buf_adds(out, v->b ? "true" : "false"); break;
    case KAP_TIME:
    case KAP_DURATION: kap_buf_addf(out, "%" PRId64 "ns", v->i); break;
    case KAP_MISSING:
    case KAP_REGEX: kap_buf_adds(out, "null"); break;
    }
}

static void show_point(struct kap_buf *out, const char *indent, const struct kap_point *p)
{
    kap_buf_addf(out, "%spoint %s %.*s {", indent, p->name->s,
                 KAP_STR_ARG(p->group ? kap_group_id(p->group) : KAP_STR("-")));
    for (uint32_t i = 0; i < p->tags->n; i++)
        kap_buf_addf(out, "%s%s=%.*s", i ? "," : "", p->tags->v[i].key->s, KAP_STR_ARG(p->tags->v[i].val));
    kap_buf_adds(out, "} {");
    struct kap_field *f = KAP_ARRAY(struct kap_field, p->nfields + 1);
    if (p->nfields)
        memcpy(f, p->fields, p->nfields * sizeof *f);
    qsort(f, p->nfields, sizeof *f, by_field_key);
    for (uint32_t i = 0; i < p->nfields; i++) {
        kap_buf_addf(out, "%s%s=", i ? "," : "", f[i].key->s);
        show_value(out, &f[i].v);
    }
    kap_free(f);
    kap_buf_addf(out, "} %" PRId64 "\n", p->time_ns);
}

static void text_point(void *ctx, const struct kap_point *p)
{
    show_point((struct kap_buf *)ctx, "", p);
}

static void text_begin(void *ctx, const struct kap_batch_begin *b)
{
    kap_buf_addf((struct kap_buf *)ctx, "begin %s %.*s %" PRId64 "\n", b->name->s, KAP_STR_ARG(kap_group_id(b->group)),
                 b->time_ns);
}

static void text_batch_point(void *ctx, const struct kap_point *p)
{
    show_point((struct kap_buf *)ctx, "  ", p);
}

static void text_end(void *ctx, const struct kap_batch_begin *b)
{
    kap_buf_adds((struct kap_buf *)ctx, "end\n");
}

static void text_barrier(void *ctx, const struct kap_barrier *b)
{
    kap_buf_addf((struct kap_buf *)ctx, "barrier %.*s %" PRId64 "\n", KAP_STR_ARG(kap_group_id(b->group)), b->time_ns);
}

static void text_delete_group(void *ctx, struct kap_group *g)
{
    kap_buf_addf((struct kap_buf *)ctx, "delete %.*s\n", KAP_STR_ARG(kap_group_id(g)));
}

void kap_runner_capture(struct kap_runner *rig, const char *node, const struct kap_capture *capture)
{
    struct hook *h = KAP_NEW(struct hook);
    h->capture = *capture;
    h->next = rig->hooks;
    rig->hooks = h;
    kap_runner_node(rig, node)->capture = &h->capture;
}

void kap_runner_collect(struct kap_runner *rig, const char *node, struct kap_buf *out)
{
    const struct kap_capture text = { text_point,        text_begin, text_batch_point, text_end, text_barrier,
                                      text_delete_group, out };
    kap_runner_capture(rig, node, &text);
}

bool kap_runner_failed(const struct kap_runner *rig, struct kap_error *err)
{
    if (!atomic_load(&rig->instance->failed))
        return false;
    if (err)
        *err = *rig->instance->failure;
    return true;
}

void kap_runner_error_text(const char *msg, const struct kap_kv *kvs, struct kap_buf *out)
{
    struct kap_str node = KAP_STR(""), why = kap_str(msg);
    for (; kvs->key; kvs++) {
        if (strcmp(kvs->key, "node") == 0)
            node = kvs->s;
        else if (strcmp(kvs->key, "err") == 0)
            why = kvs->s;
    }
    kap_buf_addf(out, "%.*s%s", KAP_STR_ARG(node), node.n ? ": " : "");
    kap_buf_add(out, why);
}

void kap_runner_stats(const struct kap_runner *rig, struct kap_task_stats *ret)
{
    kap_instance_stats(rig->instance, ret);
}

void kap_runner_save(struct kap_runner *rig, struct kap_buf *out)
{
    kap_instance_save(rig->instance, out);
}

void kap_runner_save_begin(struct kap_runner *rig)
{
    kap_instance_save_begin(rig->instance);
}

bool kap_runner_save_part(struct kap_runner *rig, struct kap_buf *out)
{
    const bool all = kap_instance_save_part(rig->instance, 0, out);
    if (all)
        kap_instance_save_end(rig->instance);
    return all;
}

enum kap_status kap_runner_load(struct kap_runner *rig, struct kap_str data, struct kap_error *err)
{
    return kap_instance_load(rig->instance, data, false, err);
}
