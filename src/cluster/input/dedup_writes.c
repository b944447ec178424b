/* Chooses the marks of a write's points, by their origin and the setting of their database. */
#include "cluster/input/cluster_input_impl.h"

#include "base/mem.h"
#include "stream/runtime/services.h"

static struct kap_dedup_marker choose_marker(const struct cluster_input_origin *from, enum kap_equal_points rule,
                                             bool is_dated)
{
    if (from->loop)
        return (struct kap_dedup_marker){ KAP_DEDUP_MARKER_LOOPED, .origin = from->loop->node };
    if (from->is_from_server || (rule == KAP_EQUAL_POINTS_EACH && !from->messages))
        return (struct kap_dedup_marker){ KAP_DEDUP_MARKER_UNIQUE };
    if (is_dated)
        return (struct kap_dedup_marker){ rule == KAP_EQUAL_POINTS_ONCE ? KAP_DEDUP_MARKER_TIMELESS
                                                                        : KAP_DEDUP_MARKER_DATED };
    return (struct kap_dedup_marker){ KAP_DEDUP_MARKER_WRITTEN };
}

/* A point that the cluster has counted before the returned position is not the original of this one. */
static int64_t find_earliest_original(struct kap_cluster_input *o, const struct cluster_input_origin *from,
                                      const struct kap_dedup_marker *m)
{
    if (from->loop)
        return from->loop->cause_ns;
    return m->kind == KAP_DEDUP_MARKER_TIMELESS ? cluster_input_read_clock(o) - CLUSTER_INPUT_SPREAD_NS
                                                : o->restored_until_ns;
}

/* The numbers of a process or node that has started late are too low. They continue from the cluster's count. */
static void continue_counts(struct kap_cluster_input *o, const struct cluster_input_origin *from,
                            struct kap_dedup_write *t)
{
    kap_lock(&o->window_lock);
    for (size_t i = 0; i < t->n && o->window && cluster_input_is_in_sync(o); i++) {
        const struct kap_dedup_record latest = kap_dedup_window_find(o->window, &t->keys[i]);
        if (latest.count && latest.position_ns < find_earliest_original(o, from, &t->markers[i]))
            t->markers[i].earlier = latest.count;
    }
    kap_unlock(&o->window_lock);
}

static bool find_repeats(struct kap_cluster_input *o, const struct kap_dedup_write *t)
{
    kap_lock(&o->lock);
    const bool has_repeats = kap_arrivals_find_repeats(&o->arrivals, t);
    kap_unlock(&o->lock);
    return has_repeats;
}

void cluster_input_make_dedup_write(struct kap_cluster_input *o, const struct kap_line_batch *b,
                                    const struct cluster_input_origin *from, struct cluster_input_dedup_write *ret)
{
    *ret = (struct cluster_input_dedup_write){ .messages = from->messages };
    if (b->n == 0 || from->is_subscription)
        return;
    const enum kap_equal_points rule = cluster_input_get_database(o, cluster_input_get_database_name(b)).equal_points;
    /* The repetition of a write that its client has given up may have arrived already. */
    ret->counts_once = rule == KAP_EQUAL_POINTS_ONCE || (from->has_client_left && from->has_client_left(from->ctx));
    if (ret->counts_once && choose_marker(from, rule, b->assigned_ns != 0).kind == KAP_DEDUP_MARKER_WRITTEN)
        return;
    struct kap_dedup_write *t = &ret->points;
    *t = (struct kap_dedup_write){ kap_alloc(b->n * sizeof *t->keys), kap_alloc(b->n * sizeof *t->markers), b->n,
                                   from->has_client_left, from->ctx };
    kap_hash_points(b, KAP_HASH_CURRENT, t->keys);
    bool has_own_keys = false;
    for (size_t i = 0; i < b->n; i++) {
        t->markers[i] = choose_marker(from, rule, b->assigned_ns && b->points[i].time_ns == b->assigned_ns);
        if (kap_dedup_marker_has_own_key(&t->markers[i])) {
            t->keys[i] = kap_hash_make_own_key(&t->keys[i], &t->markers[i]);
            has_own_keys = true;
        }
    }
    /* Messages that an earlier process has had may be read again, and are copies then. */
    if ((!from->loop && !from->messages && find_repeats(o, t)) || has_own_keys)
        continue_counts(o, from, t);
    for (size_t i = 0; from->loop && i < b->n; i++) /* A node that is opened again may replay its points. */
        t->keys[i].hash ^= from->loop->instance;
}

void cluster_input_number_dedup_write(struct kap_cluster_input *o, struct cluster_input_dedup_write *dedup)
{
    struct kap_dedup_write *t = &dedup->points;
    if (o->arrivals.table)
        kap_dedup_window_forget_before(o->arrivals.table, o->window_since_ns);
    kap_arrivals_number_points(&o->arrivals, t, KAP_MAX(cluster_input_read_clock(o), (int64_t)o->applied_ns));
    for (size_t i = 0; dedup->counts_once && i < t->n; i++)
        if (t->markers[i].kind == KAP_DEDUP_MARKER_WRITTEN)
            t->markers[i].earlier = 0;
}
