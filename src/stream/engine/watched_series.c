#include "stream/engine/watched_series.h"

#include "base/mem.h"
#include "base/data/group.h"
#include "stream/runtime/instance.h"

enum { GROUPS_AT_A_TIME = 10000, ASKED = 8, TAGS = 64 };

struct counting {
    const struct kap_watched_query *which;
    struct kap_tag asked[ASKED]; /* by the task's sources */
    size_t nasked;
    size_t at, n, most; /* the present node, what fits there, and the most that does at one */
    uint32_t next;      /* group of that node */
    bool done;
};

static void find_asked(struct counting *c, const struct kap_instance *s)
{
    c->nasked = 0;
    for (size_t i = 0; i < s->n && c->nasked < ASKED; i++) {
        struct kap_node *n = &s->nodes[i];
        struct kap_route_key key = { 0 };
        if (n->run->route_key)
            n->run->route_key(n, n->state, &key);
        if (key.tag)
            c->asked[c->nasked++] = (struct kap_tag){ key.tag, key.tag_value };
    }
}

static bool fits_with(const struct counting *c, const struct kap_tags *tags, const struct kap_tag *more)
{
    struct kap_tag v[TAGS + 1];
    if (tags->n > TAGS || kap_tags_get(tags, more->key))
        return false;
    memcpy(v, tags->v, tags->n * sizeof *v);
    v[tags->n] = *more;
    const struct kap_tags *whole = kap_tags_new(v, tags->n + 1);
    const bool fits = c->which->fits(c->which->ctx, whole);
    kap_tags_unref(whole);
    return fits;
}

static bool fits(const struct counting *c, const struct kap_tags *tags)
{
    bool fits = c->which->fits(c->which->ctx, tags);
    for (size_t i = 0; i < c->nasked && !fits; i++)
        fits = fits_with(c, tags, &c->asked[i]);
    return fits;
}

static void count_part(struct kap_instance *s, void *ctx)
{
    struct counting *c = ctx;
    const struct kap_str name = c->which->node;
    struct kap_group *g;
    size_t left = GROUPS_AT_A_TIME;
    find_asked(c, s);
    for (; c->at < s->n; c->at++, c->next = 0, c->n = 0) {
        struct kap_node *n = &s->nodes[c->at];
        if (!n->run->why || (name.n && !kap_str_is(name, n->gn->name)))
            continue;
        while (left > 0 && kap_node_next_group(n, &c->next, &g, NULL)) {
            c->n += fits(c, g->tags);
            left--;
        }
        c->most = KAP_MAX(c->most, c->n);
        if (left == 0)
            return;
    }
    c->done = true;
}

enum kap_status kap_engine_watched(struct kap_engine *e, struct kap_str task, const struct kap_watched_query *which,
                                   size_t *ret, struct kap_error *err)
{
    struct counting c = { .which = which };
    while (!c.done)
        KAP_TRY(kap_engine_with_task(e, task, count_part, &c, err));
    *ret = c.most;
    return KAP_OK;
}
