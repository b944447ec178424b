/* Notices that a series has changed a tag, as when a host moves to another team. Its new group is then the *successor*
 * of the old one, the *predecessor*. That is a guess, so it may move an alert or a watch, but never discards one.
 *
 * 1. A succession is *proposed* if a group begins just when a regular one with the same event IDs and host stops, and
 * the tags in which they differ have never had two values at once.
 * 2. It is *confirmed* when the successor has sent three reports at the same pace, and the predecessor none.
 * 3. Each node then decides for itself, once the successor has reached it. An alert node moves the alert if it has
 * really rendered the same ID (stream/nodes/alert/alert_succession.c). A *watcher*, which is a node that reports
 * missing data, drops the predecessor if it watches the successor in the same way. Other nodes keep both groups.
 *
 * group_tracker.h and group_records.h describe the functions. */
#include "stream/runtime/group_lifecycle/group_records.h"

#include "alerts/state/lifecycle/retirements.h"
#include "base/memory/mem.h"
#include "lang/lambda/expr.h"
#include "stream/runtime/lookback.h"
#include "stream/runtime/plan.h"
#include "stream/runtime/util.h"

/* There are no successions among this many groups with the same event IDs, which limits the cost of a new group. */
enum { SIBLINGS_MAX = 32 };

/* The records with one identity. */
struct siblings {
    struct record *v[SIBLINGS_MAX];
    size_t n;
};

static void find_siblings(const struct tracker *t, uint32_t identity, struct siblings *ret)
{
    struct record *r;
    ret->n = 0;
    for (size_t at = 0; identity && ret->n < SIBLINGS_MAX && (r = kap_table_match(&t->by_identity, identity, &at));)
        if (r->identity == identity)
            ret->v[ret->n++] = r;
}

void kap_succession_add(struct kap_node *n, struct record *r)
{
    struct kap_instance *s = n->instance;
    struct tracker *t = n->state;
    const struct kap_graph_node *source = s->nodes[r->source].gn;
    const struct kap_group_by *by = source->type->run->grouping ? source->type->run->grouping(source) : NULL;
    if (t->has_rare_data || (by && !by->has_star && by->names.n < 2))
        return;
    uint64_t hash = r->source;
    for (size_t i = 0; i < s->n; i++) {
        const struct kap_node_run *run = s->nodes[i].gn->type->run;
        if (run->hash_event_id)
            hash = hash * 31 + run->hash_event_id(&s->nodes[i], s->nodes[i].state, get_group(r));
    }
    const uint32_t identity = KAP_MAX((uint32_t)hash, 1U);
    struct siblings siblings;
    find_siblings(t, identity, &siblings);
    if (siblings.n == SIBLINGS_MAX)
        return;
    r->identity = identity;
    kap_table_add(&t->by_identity, identity, r);
}

/* --- Links between predecessors and successors --- */

static struct kap_str make_link_key(const struct record *r)
{
    return kap_strn((const char *)&get_group(r)->index, sizeof get_group(r)->index);
}

struct links kap_succession_get_links(const struct kap_node *n, const struct record *r)
{
    const struct tracker *t = n->state;
    return r->has_links ? *(const struct links *)kap_map_get(t->links, make_link_key(r)) : (struct links){ 0 };
}

void kap_succession_put_links(struct kap_node *n, struct record *r, struct links links)
{
    struct tracker *t = n->state;
    if (r->has_links)
        kap_free(kap_map_del(t->links, make_link_key(r)));
    r->has_links = links.predecessor || links.successor;
    if (!r->has_links)
        return;
    if (!t->links)
        t->links = kap_map_new();
    (void)kap_map_put(t->links, make_link_key(r), memcpy(KAP_NEW(struct links), &links, sizeof links));
}

/* Returns the record of the group that the group of `r` may be about to replace, or NULL. */
static struct record *find_predecessor(const struct kap_node *n, const struct record *r)
{
    return find_record(n, kap_succession_get_links(n, r).predecessor);
}

/* Returns the record of the group that may be about to replace the group of `r`, or NULL. */
static struct record *find_successor(const struct kap_node *n, const struct record *r)
{
    return find_record(n, kap_succession_get_links(n, r).successor);
}

/* Sets the successor or else the predecessor of `r` to the group of `to`, or to NULL. */
static void set_link(struct kap_node *n, struct record *r, bool is_successor, const struct record *to)
{
    struct links links = kap_succession_get_links(n, r);
    struct kap_group **link = is_successor ? &links.successor : &links.predecessor;
    kap_node_prepare_change(n, get_group(r));
    kap_group_unref(kap_node_groups(n), *link);
    *link = to && to != r ? kap_group_ref(get_group(to)) : NULL;
    kap_succession_put_links(n, r, links);
}

/* Makes `successor` the successor of `former`. If one of them is NULL, it only clears the other's link. */
static void link_records(struct kap_node *n, struct record *former, struct record *successor)
{
    if (former)
        set_link(n, former, true, successor);
    if (successor)
        set_link(n, successor, false, former);
}

void kap_succession_remove(struct kap_node *n, struct record *r)
{
    struct tracker *t = n->state;
    link_records(n, find_predecessor(n, r), find_successor(n, r));
    link_records(n, r, NULL);
    link_records(n, NULL, r);
    if (r->identity)
        kap_table_remove(&t->by_identity, r->identity, r);
}

struct kap_group *kap_succession_get_predecessor(const struct kap_instance *s, const struct kap_group *g)
{
    const struct record *r = find_record(s->tracker, g);
    return r ? kap_succession_get_links(s->tracker, r).predecessor : NULL;
}

/* Calls kap_node_run.settle_succession of all alert nodes. */
static void settle_alerts(struct kap_instance *s, struct kap_group *former, struct kap_group *successor)
{
    for (struct kap_node *n = s->nodes; n < s->nodes + s->n; n++)
        if (n->run->settle_succession && kap_node_has_group(n, successor))
            n->run->settle_succession(n, n->state, former, successor);
}

static void cancel_succession(struct kap_node *n, struct record *former, struct record *successor)
{
    link_records(n, former, NULL);
    link_records(n, NULL, successor);
    if (successor)
        settle_alerts(n->instance, NULL, get_group(successor));
}

void kap_succession_cancel_if_alive(struct kap_node *n, struct record *r, int64_t time_ns)
{
    const struct tracker *t = n->state;
    struct record *successor = find_successor(n, r);
    if (!successor || time_ns > successor->first_ns + t->overlap_ns)
        cancel_succession(n, r, successor);
}

/* --- Proposing a succession --- */

static bool differ_in_tag(const struct record *a, const struct record *b, const struct kap_sym *key)
{
    const struct kap_str *of_a = kap_tags_get(get_group(a)->tags, key), *of_b = kap_tags_get(get_group(b)->tags, key);
    return !kap_str_eq(of_a ? *of_a : KAP_STR(""), of_b ? *of_b : KAP_STR(""));
}

static bool have_coexisted(const struct tracker *t, const struct record *a, const struct record *b)
{
    return a->first_ns == b->first_ns ||
           (a->first_ns + t->overlap_ns < b->last_ns && b->first_ns + t->overlap_ns < a->last_ns);
}

/* Returns whether the tag has had two values at once, so that it names different things, such as containers. */
static bool has_had_two_values(const struct tracker *t, const struct siblings *all, const struct kap_sym *key)
{
    for (size_t i = 0; i < all->n; i++)
        for (size_t k = 0; k < i; k++)
            if (have_coexisted(t, all->v[i], all->v[k]) && differ_in_tag(all->v[i], all->v[k], key))
                return true;
    return false;
}

/* Returns whether the groups name different hosts. A host that begins as another stops has replaced it, as in a
 * failover, and must not hide its death. */
static bool are_different_hosts(const struct record *a, const struct record *b)
{
    static const char *const names[] = { KAP_HOST_TAGS };
    for (size_t i = 0; i < KAP_COUNT(names); i++) {
        const struct kap_sym *key = kap_sym_c(names[i]);
        const struct kap_str *value = kap_tags_get(get_group(a)->tags, key);
        if (differ_in_tag(a, b, key))
            return true;
        if (value && value->n > 0)
            return false;
    }
    return false;
}

/* Returns whether the two groups have a tag in common, and differ only in tags that may have changed. */
static bool may_be_same_series(const struct tracker *t, const struct siblings *all, const struct record *a,
                               const struct record *b)
{
    const struct kap_tags *const both[] = { get_group(a)->tags, get_group(b)->tags };
    bool has_common_tag = false;
    for (size_t i = 0; i < KAP_COUNT(both); i++)
        for (const struct kap_tag *tag = both[i]->v; tag < both[i]->v + both[i]->n; tag++) {
            if (!differ_in_tag(a, b, tag->key))
                has_common_tag |= tag->val.n > 0;
            else if (has_had_two_values(t, all, tag->key))
                return false;
        }
    return has_common_tag && !are_different_hosts(a, b) && get_group(a)->dims->name == get_group(b)->dims->name &&
           all->n < SIBLINGS_MAX;
}

/* Returns whether the group has reported regularly until this time. A few retries of a nightly job are not regular, as
 * they cover little of its interval. A backfill or a new query may have found only the end of a regular group. */
static bool has_reported_until(const struct kap_node *n, const struct record *r, int64_t time_ns)
{
    const struct tracker *t = n->state;
    const bool is_regular = r->streak >= REGULAR_STREAK ||
                            (r->streak && 2 * (r->streak + 1) * r->gap_ns + JITTER_NS >= r->interval_ns) ||
                            ((n->instance->is_backfilling || t->overlap_ns) && r->last_ns - r->first_ns == r->gap_ns);
    /* An agent may need a restart to change its tags. Half the period is one interval of a deadman. */
    const int64_t allowed_ns = MISSED_REPORTS * r->gap_ns +
                               KAP_MAX(JITTER_NS, KAP_MIN(t->period_ns / 2, SILENCE_MIN_NS));
    return is_regular && !r->is_silent && r->first_ns < time_ns && r->last_ns <= time_ns &&
           (time_ns - r->last_ns <= allowed_ns || is_gap_of_pause(n->instance, get_arrival(n, r)));
}

void kap_succession_propose(struct kap_node *n, struct record *r, int64_t time_ns)
{
    struct siblings all;
    struct record *former = NULL;
    find_siblings(n->state, r->identity, &all);
    for (size_t i = 0; i < all.n; i++) {
        struct record *other = all.v[i];
        const bool is_newer = r->last_ns == time_ns || other->last_ns > r->last_ns;
        if (other == r || kap_succession_get_links(n, other).successor || !is_newer ||
            !has_reported_until(n, other, time_ns) || !may_be_same_series(n->state, &all, other, r))
            continue;
        if (former) /* With two candidates, either guess could hide a failure. */
            return;
        former = other;
    }
    if (!former)
        return;
    link_records(n, former, r);
    r->first_ns = r->last_ns = time_ns;
    r->gap_ns = former->gap_ns;
    r->streak = REGULAR_STREAK;
    r->is_confirmed = false;
    kap_lifecycle_check_group_in(n->instance, get_group(r), MISSED_REPORTS * r->gap_ns);
}

/* --- Moving watches --- */

/* A search for an expression that reads a tag in which two groups differ. */
struct tag_search {
    const struct record *former, *successor;
    bool is_found;
};

static void find_changed_tag(void *ctx, const struct kap_expr *e)
{
    struct tag_search *search = ctx;
    if (!e || e->kind == KAP_EXPR_LITERAL)
        return;
    if (e->kind == KAP_EXPR_REFERENCE)
        search->is_found |= differ_in_tag(search->former, search->successor, kap_sym(e->name));
    find_changed_tag(ctx, e->left);
    find_changed_tag(ctx, e->right);
    for (size_t i = 0; i < e->nargs; i++)
        find_changed_tag(ctx, e->args[i]);
}

/* Returns whether the silence of the successor would raise the same alerts below the watcher as that of the former
 * group. Nodes below `stats` get every group of it, but may have to wait for its next report. */
static bool is_watched_alike(const struct kap_node *watcher, const struct record *former,
                             const struct record *successor)
{
    const struct kap_instance *s = watcher->instance;
    if (!kap_node_has_group(watcher, get_group(successor)) || !kap_serves_only_alerts(watcher->gn))
        return false;
    KAP_AUTO_FREE bool *is_below = KAP_ARRAY(bool, s->n);
    struct tag_search search = { former, successor, false };
    is_below[watcher->gn->index] = true;
    for (const struct kap_node *n = watcher; n < s->nodes + s->n; n++) { /* Parents come before their children. */
        if (!is_below[n->gn->index] && !(n->gn->watched && is_below[n->gn->watched->index]))
            continue;
        for (size_t i = 0; i < n->gn->nchildren; i++)
            is_below[n->gn->children[i]->index] = true;
        if (n->run->expressions)
            n->run->expressions(n->gn, find_changed_tag, &search);
        if (!watcher->gn->watched && kap_node_has_group(n, get_group(former)) &&
            !kap_node_has_group(n, get_group(successor)))
            return false;
    }
    return !search.is_found;
}

bool kap_succession_has_moved_watch(const struct kap_node *watcher, const struct kap_group *g)
{
    const struct record *r = find_record(watcher->instance->tracker, g);
    const struct record *successor = r ? find_successor(watcher->instance->tracker, r) : NULL;
    return successor && is_watched_alike(watcher, r, successor);
}

/* Deletes the group in the watchers that have its successor instead. Returns whether no watcher is left. */
static bool move_watches(struct kap_instance *s, struct kap_group *former)
{
    bool are_all_moved = true;
    for (struct kap_node *n = s->nodes; n < s->nodes + s->n; n++) {
        if (!(n->run->emits_without_data || n->run->end_response) || !kap_node_has_group(n, former))
            continue;
        if (kap_succession_has_moved_watch(n, former))
            kap_lifecycle_drop_below(n, former);
        else
            are_all_moved = false;
    }
    return are_all_moved;
}

/* --- Confirming a succession --- */

static bool has_missed_reports(const struct record *former, const struct record *successor)
{
    const int64_t gap_ns = former->gap_ns ? former->gap_ns : successor->gap_ns;
    const int64_t first_missed_ns = former->last_ns > successor->first_ns ? former->last_ns + gap_ns
                                                                          : successor->first_ns;
    return successor->last_ns - successor->first_ns > successor->gap_ns &&
           successor->last_ns - first_missed_ns >= (MISSED_REPORTS - 1) * gap_ns;
}

/* Returns whether the former group has left the responses of its query too soon. Its points then ended well before
 * those of the successor began, although both were in the query's period for a while. */
static bool has_left_query_early(const struct kap_instance *s, const struct record *former,
                                 const struct record *successor)
{
    const struct kap_graph_node *source = s->nodes[former->source].gn;
    return source->type->run->query_range &&
           former->last_ns - successor->first_ns + MISSED_REPORTS * former->gap_ns + SILENCE_MIN_NS <
               source->type->run->query_range(source).period_ns;
}

void kap_succession_advance(struct kap_node *n, struct record *r)
{
    struct kap_instance *s = n->instance;
    struct record *former = find_predecessor(n, r);
    struct siblings all;
    find_siblings(n->state, r->identity, &all);
    if (!former || former == r || !may_be_same_series(n->state, &all, former, r) ||
        (has_missed_reports(former, r) && has_left_query_early(s, former, r)) ||
        (!r->is_confirmed && former->gap_ns && !are_gaps_similar(r->gap_ns, former->gap_ns))) {
        cancel_succession(n, former, r);
        return;
    }
    r->is_confirmed |= has_missed_reports(former, r);
    if (!r->is_confirmed)
        return;
    settle_alerts(s, get_group(former), get_group(r));
    if (!kap_lifecycle_has_open_alert(s, get_group(former)) && move_watches(s, get_group(former)))
        kap_node_forget_group(n, get_group(former));
}

/* Returns for how long the task needs data of the group until all nodes have complete results. */
static int64_t get_fill_time(const struct kap_instance *s, const struct record *r)
{
    const struct kap_graph_lookback lookback = kap_graph_lookback_all(s->graph, r->gap_ns);
    const struct tracker *t = s->tracker->state;
    return KAP_MAX(clamp_time(lookback.ns, GAP_MAX_NS), t->period_ns);
}

void kap_succession_expire(struct kap_node *n, struct record *r, int64_t now_ns)
{
    struct kap_instance *s = n->instance;
    const struct tracker *t = n->state;
    const int64_t patience_ns = MISSED_REPORTS * r->gap_ns + JITTER_NS;
    if (r->is_confirmed && r->last_ns - r->first_ns > 2 * get_fill_time(s, r) + t->overlap_ns + patience_ns) {
        /* The successor does not reach some node. If it fails there later, that is a new problem. */
        (void)move_watches(s, kap_succession_get_links(n, r).predecessor);
        cancel_succession(n, find_predecessor(n, r), r);
    } else if (r->is_silent || now_ns - get_arrival(n, r) > patience_ns) {
        /* The link stays, because a watcher reports the silence of the successor under the same event ID. */
        settle_alerts(s, NULL, get_group(r));
    }
}

bool kap_succession_is_warming_up(const struct kap_node *alert, const struct kap_group *g, int64_t began_ns,
                                  int64_t time_ns)
{
    const struct record *r = find_record(alert->instance->tracker, g);
    if (!r || !r->is_confirmed || began_ns >= r->first_ns)
        return false;
    const struct tracker *t = alert->instance->tracker->state;
    const struct kap_partial_lookback partial = kap_lookback_partial(alert->gn, NULL);
    const int64_t span_ns = partial.results ? get_fill_time(alert->instance, r) : clamp_time(partial.ns, GAP_MAX_NS);
    return span_ns + t->overlap_ns > 0 && time_ns < r->first_ns + span_ns;
}
