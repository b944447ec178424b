/* Keeps the time of each group's next check (group_lifecycle.c), so that a group costs nothing until it is due.
 *
 * The groups that are due in one minute form a *bucket*. It has their indices and no references, so that it keeps no
 * deleted group in memory. An entry counts only while `minutes` has the bucket's minute for its index. */
#include "stream/runtime/group_lifecycle/group_records.h"

#include "base/memory/mem.h"

struct bucket {
    uint32_t minute;
    uint32_t *indices;
    size_t n, cap;
};

static int compare_buckets(const void *a, const void *b)
{
    const struct bucket *x = a, *y = b;
    return (x->minute > y->minute) - (x->minute < y->minute);
}

static struct kap_str make_key(const uint32_t *minute)
{
    return kap_strn((const char *)minute, sizeof *minute);
}

void kap_due_groups_init(struct due_groups *due)
{
    *due = (struct due_groups){ 0 };
    kap_heap_init(&due->buckets, compare_buckets, NULL);
}

static void free_bucket(struct bucket *bucket)
{
    kap_free(bucket->indices);
    kap_free(bucket);
}

void kap_due_groups_done(struct due_groups *due)
{
    for (size_t i = 0; i < due->buckets.n; i++)
        free_bucket(due->buckets.items[i]);
    kap_heap_done(&due->buckets);
    kap_map_free(due->by_minute);
    kap_free(due->minutes);
}

void kap_due_groups_add(struct due_groups *due, const struct kap_group *g, int64_t at_ns)
{
    const uint32_t minute = (uint32_t)(at_ns / KAP_MINUTE), known = due->nminutes;
    if (g->index >= known) {
        due->nminutes = g->index + g->index / 4 + 8; /* Zeroing makes the spare elements resident too. */
        due->minutes = kap_realloc(due->minutes, due->nminutes * sizeof *due->minutes);
        memset(due->minutes + known, 0, (due->nminutes - known) * sizeof *due->minutes);
    }
    if (due->minutes[g->index] && due->minutes[g->index] <= minute)
        return;
    due->minutes[g->index] = minute;
    if (!due->by_minute)
        due->by_minute = kap_map_new();
    struct bucket *bucket = kap_map_get(due->by_minute, make_key(&minute));
    if (!bucket) {
        bucket = KAP_NEW(struct bucket);
        bucket->minute = minute;
        (void)kap_map_put(due->by_minute, make_key(&minute), bucket);
        kap_heap_push(&due->buckets, bucket);
    }
    KAP_GROW(bucket->indices, bucket->cap, bucket->n + 1);
    bucket->indices[bucket->n++] = g->index;
}

int64_t kap_due_groups_get_next_time(const struct due_groups *due)
{
    const struct bucket *first = kap_heap_peek(&due->buckets);
    return first ? first->minute * KAP_MINUTE : INT64_MAX;
}

/* A group with its position in the order of kap_lifecycle_list_groups(), which is the same on all replicas. */
struct ranked_group {
    uint64_t rank;
    struct kap_group *group;
};

/* Finds the group with this index. The result has no group if no node has a state for it any more. */
static struct ranked_group find_group(const struct kap_instance *s, uint32_t index)
{
    for (size_t i = 0; i < kap_instance_count_nodes(s); i++) {
        const struct kap_group_state *state = index < s->nodes[i].nby_index ? s->nodes[i].by_index[index] : NULL;
        if (state)
            return (struct ranked_group){ (uint64_t)i << 32 | state->order_index, state->group };
    }
    return (struct ranked_group){ 0 };
}

static int compare_ranks(const void *a, const void *b)
{
    const struct ranked_group *x = a, *y = b;
    return (x->rank > y->rank) - (x->rank < y->rank);
}

/* Groups that report return to a bucket in the order of their check, so most lists are sorted already. */
static void sort_by_rank(struct ranked_group *groups, size_t n)
{
    size_t sorted = 1;
    while (sorted < n && groups[sorted - 1].rank < groups[sorted].rank)
        sorted++;
    if (sorted < n)
        qsort(groups, n, sizeof *groups, compare_ranks);
}

struct group_list kap_due_groups_take(struct due_groups *due, const struct kap_instance *s, int64_t now_ns)
{
    KAP_AUTO_FREE struct ranked_group *found = NULL;
    size_t n = 0, cap = 0;
    while (kap_due_groups_get_next_time(due) <= now_ns) {
        struct bucket *bucket = kap_heap_pop(&due->buckets);
        KAP_GROW(found, cap, n + bucket->n);
        for (const uint32_t *index = bucket->indices; index < bucket->indices + bucket->n; index++) {
            if (due->minutes[*index] != bucket->minute)
                continue;
            due->minutes[*index] = 0;
            found[n] = find_group(s, *index);
            n += found[n].group != NULL;
        }
        (void)kap_map_del(due->by_minute, make_key(&bucket->minute));
        free_bucket(bucket);
    }
    sort_by_rank(found, n);
    const struct group_list list = { KAP_ARRAY(struct kap_group *, n + 1), n };
    for (size_t i = 0; i < n; i++)
        list.v[i] = kap_group_ref(found[i].group);
    return list;
}
