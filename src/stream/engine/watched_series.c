/* Counts the groups of a task's alert nodes that match a query; watched_series.h describes the interface. The counting
 * runs on the task's worker in parts, so that a task with many groups does not block it. */
#include "stream/engine/watched_series.h"

#include "base/memory/mem.h"
#include "base/data/group.h"
#include "stream/runtime/instance.h"

/* Limits: the groups in one part, the selected tag values that are tried, and the tags of a group that can get one
 * more. */
enum { GROUPS_AT_A_TIME = 10000, MAX_SELECTED = 8, MAX_TAGS = 64 };

/* The progress of a count, which lasts over several calls on the worker. */
struct counting {
    const struct kap_watched_query *query;
    /* The tag values that the task's from() nodes select. */
    struct kap_tag selected[MAX_SELECTED];
    size_t nselected;
    /* Index of the current node, its matching groups so far, and the highest count of any node. */
    size_t node_index, n, max_count;
    /* Where the iteration over that node's groups continues. */
    uint32_t next;
    bool is_done;
};

/* Collects the tag values that the task's from() nodes select. */
static void find_selected_tags(struct counting *c, const struct kap_instance *s)
{
    c->nselected = 0;
    for (size_t i = 0; i < s->n && c->nselected < MAX_SELECTED; i++) {
        struct kap_node *n = &s->nodes[i];
        struct kap_route_key key = { 0 };
        if (n->run->route_key)
            n->run->route_key(n, n->state, &key);
        if (key.tag)
            c->selected[c->nselected++] = (struct kap_tag){ key.tag, key.tag_value };
    }
}

/* Returns true if the tags lack the key of `more`, and match the query once `more` is added. */
static bool matches_with_tag(const struct counting *c, const struct kap_tags *tags, const struct kap_tag *more)
{
    struct kap_tag v[MAX_TAGS + 1];
    if (tags->n > MAX_TAGS || kap_tags_get(tags, more->key))
        return false;
    memcpy(v, tags->v, tags->n * sizeof *v);
    v[tags->n] = *more;
    const struct kap_tags *whole = kap_tags_new(v, tags->n + 1);
    const bool is_match = c->query->matches(c->query->ctx, whole);
    kap_tags_unref(whole);
    return is_match;
}

/* Returns true if the tags match the query, by themselves or with one of the selected tag values. */
static bool group_matches(const struct counting *c, const struct kap_tags *tags)
{
    bool is_match = c->query->matches(c->query->ctx, tags);
    for (size_t i = 0; i < c->nselected && !is_match; i++)
        is_match = matches_with_tag(c, tags, &c->selected[i]);
    return is_match;
}

/* Counts up to GROUPS_AT_A_TIME further groups, on the task's worker. Alert nodes are recognized by their function
 * `why`. */
static void count_part(struct kap_instance *s, void *ctx)
{
    struct counting *c = ctx;
    const struct kap_str name = c->query->node;
    struct kap_group *g;
    size_t left = GROUPS_AT_A_TIME;
    find_selected_tags(c, s);
    for (; c->node_index < s->n; c->node_index++, c->next = 0, c->n = 0) {
        struct kap_node *n = &s->nodes[c->node_index];
        if (!n->run->explain || (name.n && !kap_str_is(name, n->gn->name)))
            continue;
        while (left > 0 && kap_node_next_group(n, &c->next, &g, NULL)) {
            c->n += group_matches(c, g->tags);
            left--;
        }
        c->max_count = KAP_MAX(c->max_count, c->n);
        if (left == 0)
            return;
    }
    c->is_done = true;
}

enum kap_status kap_engine_count_watched(struct kap_engine *e, struct kap_str task,
                                         const struct kap_watched_query *query, size_t *ret, struct kap_error *err)
{
    struct counting c = { .query = query };
    while (!c.is_done)
        KAP_TRY(kap_engine_with_task(e, task, count_part, &c, err));
    *ret = c.max_count;
    return KAP_OK;
}
