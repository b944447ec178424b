/* Routing tables, which cache for each series its *route*: the list of the *branches* (from() nodes of tasks) that read
 * the series, each with the group that the series belongs to there. So conditions on tags are evaluated, and groups are
 * looked up, once for a series and not for each point.
 *
 * A route is built at the first point of its series, from the table's index. A table belongs to one worker, and core.h
 * has its structures and declares the functions. */
#include "stream/engine/core.h"

#include "base/memory/mem.h"
#include "base/memory/prefetch.h"
#include "base/memory/small_alloc.h"

/* The process's memory is measured once for this many series. */
enum { SERIES_PER_MEMORY_CHECK = 4096 };

void kap_branch_unref(struct kap_branch *b)
{
    if (--b->refs == 0)
        kap_free(b);
}

static uint32_t hash_branches(const struct kap_target *targets, uint32_t n, uint32_t version)
{
    uint64_t hash = version;
    for (uint32_t i = 0; i < n; i++)
        hash = (hash + (uintptr_t)targets[i].branch + targets[i].decided) * UINT64_C(0x9e3779b97f4a7c15);
    return (uint32_t)(hash >> 32);
}

static bool has_branches(const struct kap_branch_list *list, const struct kap_target *targets, uint32_t n)
{
    if (list->n != n)
        return false;
    for (uint32_t i = 0; i < n; i++)
        if (list->v[i].branch != targets[i].branch || list->v[i].decided != targets[i].decided)
            return false;
    return true;
}

/* Returns a new reference to the list with this version and the branches of the targets. */
static struct kap_branch_list *intern_branches(struct kap_routes *all, const struct kap_target *targets, uint32_t n,
                                               uint32_t version)
{
    const uint32_t hash = hash_branches(targets, n, version);
    struct kap_branch_list *list;
    for (size_t at = 0; (list = kap_table_match(&all->branch_lists, hash, &at));)
        if (list->version == version && has_branches(list, targets, n)) {
            list->refs++;
            return list;
        }
    list = kap_small_alloc(sizeof *list + n * sizeof *list->v);
    *list = (struct kap_branch_list){ .version = version, .refs = 1, .hash = hash, .n = n };
    for (uint32_t i = 0; i < n; i++) {
        list->v[i] = (struct kap_target){ .branch = targets[i].branch, .decided = targets[i].decided };
        targets[i].branch->refs++;
    }
    kap_table_add(&all->branch_lists, hash, list);
    return list;
}

static void release_branches(struct kap_routes *all, struct kap_branch_list *list)
{
    if (--list->refs > 0)
        return;
    for (uint32_t i = 0; i < list->n; i++)
        kap_branch_unref(list->v[i].branch);
    kap_table_remove(&all->branch_lists, list->hash, list);
    kap_small_free(list);
}

/* Releases the branches and groups of a route, and leaves it unbuilt. */
static void drop_targets(struct kap_routes *all, struct kap_series_route *r)
{
    if (!r->branches)
        return;
    for (uint32_t i = 0; i < r->branches->n; i++) {
        const struct kap_target to = kap_route_get_target(r, i);
        if (!to.branch->is_dead && to.group) /* The groups of a dead branch were freed with its task. */
            kap_group_unref(to.branch->instance->groups, to.group);
    }
    if (r->branches->n > 1)
        kap_small_free((void *)r->groups);
    release_branches(all, r->branches);
    *r = (struct kap_series_route){ 0 };
}

/* Orders targets by the start of their task and then by node, so that points are delivered in a fixed order. */
static int target_cmp(const void *a, const void *b)
{
    const struct kap_branch *x = ((const struct kap_target *)a)->branch, *y = ((const struct kap_target *)b)->branch;
    if (x->task->seq != y->task->seq)
        return x->task->seq < y->task->seq ? -1 : 1;
    const int id_x = x->node ? x->node->gn->id : 0, id_y = y->node ? y->node->gn->id : 0;
    return id_x < id_y ? -1 : id_x > id_y;
}

/* Determines whether the branch takes all, some or none of the points of a series. If the series alone determines the
 * group, sets `*group` to a new reference. */
static enum kap_wanted match_series(struct kap_branch *b, const struct kap_series *s, struct kap_group **group)
{
    const struct kap_source *source = s->family->source;
    if (b->is_dead || !kap_task_reads_source(b->task, source) || (b->key.db && b->key.db != source->db) ||
        (b->key.rp && b->key.rp != source->rp))
        return KAP_UNWANTED;
    if (!b->node || !b->node->run->route)
        return KAP_MAYBE_WANTED;
    const struct kap_point p = {
        .db = source->db, .rp = source->rp, .name = s->family->name, .tags = kap_series_tags(s)
    };
    const enum kap_wanted wanted = b->node->run->route(b->node, b->node->state, &p, group);
    kap_arena_reset(b->instance->scratch);
    return wanted;
}

/* Returns true if `g` is NULL or the task accepts the group. Otherwise releases the group, for which the task has no
 * memory. */
static bool admit_group(const struct kap_branch *b, struct kap_group *g)
{
    if (!g || kap_node_admit_group(b->node, g))
        return true;
    kap_group_unref(b->instance->groups, g);
    return false;
}

/* Builds the route of a series from the index. If a task refuses its group, the route stays stale, so that the next
 * point tries again. */
static void make_route(struct kap_routes *all, struct kap_series_route *r, const struct kap_series *s)
{
    /* The old route is released last. Until then it keeps its groups alive, so they do not count as new, and queued
     * points may refer to them. */
    struct kap_series_route former = *r;
    *r = (struct kap_series_route){ 0 };
    bool is_refused = false;
    struct kap_branch **found;
    const size_t n = kap_index_candidates(all->index, s, &found);
    KAP_GROW(all->targets, all->targets_cap, n);
    struct kap_target *targets = all->targets;
    uint32_t ntargets = 0;
    for (size_t i = 0; i < n; i++) {
        struct kap_group *group = NULL;
        const enum kap_wanted wanted = match_series(found[i], s, &group);
        if (wanted == KAP_UNWANTED)
            continue;
        if (!admit_group(found[i], group)) {
            is_refused = true;
            continue;
        }
        targets[ntargets++] = (struct kap_target){ .branch = found[i],
                                                   .group = group,
                                                   .decided = wanted == KAP_WANTED };
    }
    if (ntargets > 1) {
        qsort(targets, ntargets, sizeof *targets, target_cmp);
        r->groups = (struct kap_group **)kap_small_alloc(ntargets * sizeof *r->groups);
        for (uint32_t i = 0; i < ntargets; i++)
            r->groups[i] = targets[i].group;
    } else if (ntargets == 1) {
        r->group = targets[0].group;
    }
    r->branches = intern_branches(all, targets, ntargets, is_refused ? 0 : all->version);
    drop_targets(all, &former);
}

const struct kap_series_route *kap_routes_build(struct kap_routes *all, struct kap_engine *e,
                                                const struct kap_line_point *p)
{
    if (p->series_id >= all->n) {
        const uint32_t cap = p->series_id + p->series_id / 16 + 8; /* Zeroing makes the spare routes resident too. */
        all->v = kap_realloc(all->v, cap * sizeof *all->v);
        memset(all->v + all->n, 0, (cap - all->n) * sizeof *all->v);
        all->n = cap;
    }
    /* Series take memory even if they create no groups. */
    if (p->series_id % SERIES_PER_MEMORY_CHECK == SERIES_PER_MEMORY_CHECK - 1)
        kap_budget_measure_process(e);
    make_route(all, &all->v[p->series_id], p->series);
    return &all->v[p->series_id];
}

/* Returns true if the index would list the branch as a candidate for the series. */
static bool is_candidate(const struct kap_branch *b, const struct kap_series *s)
{
    if (b->key.name && b->key.name != s->family->name)
        return false;
    const struct kap_str *value = b->key.tag ? kap_tags_get(kap_series_tags(s), b->key.tag) : NULL;
    return !value || kap_str_eq(*value, b->key.tag_value);
}

bool kap_branch_find_target(struct kap_branch *b, const struct kap_series *s, struct kap_target *ret)
{
    *ret = (struct kap_target){ .branch = b };
    const enum kap_wanted wanted = is_candidate(b, s) ? match_series(b, s, &ret->group) : KAP_UNWANTED;
    ret->decided = wanted == KAP_WANTED;
    return wanted != KAP_UNWANTED && admit_group(b, ret->group);
}

void kap_routes_prefetch(const struct kap_routes *all, const struct kap_line_batch *b)
{
    for (size_t i = 0; i < b->n; i++) {
        const uint32_t id = b->points[i].series_id;
        if (id < all->n)
            kap_prefetch((const void *)all->v[id].groups);
    }
}

void kap_routes_forget(struct kap_routes *all, uint32_t id)
{
    if (id < all->n)
        drop_targets(all, &all->v[id]);
}

void kap_routes_init(struct kap_routes *all)
{
    all->index = kap_index_new();
    all->version = 1;
}

void kap_routes_done(struct kap_routes *all)
{
    for (uint32_t i = 0; i < all->n; i++)
        drop_targets(all, &all->v[i]);
    kap_free(all->v);
    kap_free(all->targets);
    kap_table_done(&all->branch_lists);
    kap_index_free(all->index);
}
