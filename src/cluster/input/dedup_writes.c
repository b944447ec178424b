/* Chooses the dedup markers for the points of a write, before it is proposed to the replicated log. A marker says when
 * a point counts and when it is a copy of one that the cluster has had (dedup_markers.h). Its kind follows from the
 * origin of the write and the `equal-points` setting of the database. Its number is the count of equal points that this
 * member has received before (arrivals.h).
 *
 * cluster_input_make_dedup_write() computes the hashes and the kinds, and cluster_input_number_dedup_write() later sets
 * the numbers, under `lock`. internal/dedup.h declares both. A position is the place of an entry in the replicated
 * log, expressed as a time. */
#include "cluster/input/cluster_input_impl.h"

#include "base/memory/mem.h"
#include "stream/runtime/services.h"

/* Returns the marker of a point, without its number. `is_dated` means that the server has assigned the point's time. */
static struct kap_dedup_marker choose_marker(const struct cluster_input_origin *from, enum kap_equal_points rule,
                                             bool is_dated)
{
    if (from->loop)
        return (struct kap_dedup_marker){ KAP_DEDUP_MARKER_LOOPED, .origin = from->loop->node };
    if (from->is_from_server || (from->messages ? from->messages->is_read_back : rule == KAP_EQUAL_POINTS_EACH))
        return (struct kap_dedup_marker){ KAP_DEDUP_MARKER_UNIQUE };
    if (is_dated)
        return (struct kap_dedup_marker){ rule == KAP_EQUAL_POINTS_ONCE ? KAP_DEDUP_MARKER_TIMELESS
                                                                        : KAP_DEDUP_MARKER_DATED };
    return (struct kap_dedup_marker){ KAP_DEDUP_MARKER_WRITTEN };
}

/* Returns the earliest position at which the cluster can have counted the original of this point. An equal point that
 * was counted before is a different one, so this point is not its copy. */
static kap_position find_earliest_original(struct kap_cluster_input *input, const struct cluster_input_origin *from,
                                           const struct kap_dedup_marker *m)
{
    if (from->loop)
        return from->loop->cause_ns;
    return m->kind == KAP_DEDUP_MARKER_TIMELESS ? cluster_input_read_clock(input) - CLUSTER_INPUT_SPREAD_NS
                                                : input->restored_position;
}

/* Makes the numbers of the points continue from the cluster's counts, where the earlier points cannot be their
 * originals. A process or loopback node that started after those points would otherwise use numbers that are too low,
 * and its points would look like copies. */
static void continue_counts(struct kap_cluster_input *input, const struct cluster_input_origin *from,
                            struct kap_dedup_write *t)
{
    kap_lock(&input->window_lock);
    for (size_t i = 0; i < t->n && input->window && cluster_input_is_in_sync(input); i++) {
        const struct kap_dedup_record latest = kap_dedup_window_find(input->window, &t->keys[i]);
        if (latest.count && latest.position < find_earliest_original(input, from, &t->markers[i]))
            t->markers[i].earlier = latest.count;
    }
    kap_unlock(&input->window_lock);
}

/* Returns true if this member has already received one of the points. */
static bool find_repeats(struct kap_cluster_input *input, const struct kap_dedup_write *t)
{
    kap_lock(&input->lock);
    const bool has_repeats = kap_arrivals_find_repeats(&input->arrivals, t);
    kap_unlock(&input->lock);
    return has_repeats;
}

void cluster_input_make_dedup_write(struct kap_cluster_input *input, const struct kap_line_batch *b,
                                    const struct cluster_input_origin *from, struct cluster_input_dedup_write *ret)
{
    *ret = (struct cluster_input_dedup_write){ .messages = from->messages };
    if (b->n == 0 || from->writer == KAP_WRITER_SUBSCRIPTION)
        return;
    const enum kap_equal_points rule =
        cluster_input_get_database(input, cluster_input_get_database_name(b)).equal_points;
    /* If the client has given up, its repetition of this write may have arrived already, so the points count only
     * once. */
    ret->counts_once = rule == KAP_EQUAL_POINTS_ONCE || from->writer == KAP_WRITER_REPLICATION ||
                       (from->has_client_left && from->has_client_left(from->ctx));
    if (ret->counts_once && choose_marker(from, rule, b->assigned_ns != 0).kind == KAP_DEDUP_MARKER_WRITTEN)
        return;
    struct kap_dedup_write *t = &ret->points;
    *t = (struct kap_dedup_write){ kap_alloc(b->n * sizeof *t->keys), kap_alloc(b->n * sizeof *t->markers), b->n,
                                   from->has_client_left, from->ctx };
    kap_hash_points(b, t->keys);
    bool has_own_keys = false;
    for (size_t i = 0; i < b->n; i++) {
        t->markers[i] = choose_marker(from, rule, b->assigned_ns && b->points[i].time_ns == b->assigned_ns);
        if (kap_dedup_marker_has_own_key(&t->markers[i])) {
            t->keys[i] = kap_hash_make_own_key(&t->keys[i], &t->markers[i]);
            has_own_keys = true;
        }
    }
    /* Kafka messages do not continue from the cluster's counts: those that an earlier process has read may be read
     * again, and must then be copies. */
    if ((!from->loop && !from->messages && find_repeats(input, t)) || has_own_keys)
        continue_counts(input, from, t);
    /* A kapacitorLoopback node that is opened again may replay its points. Separate keys for each opening restart its
     * numbers, so these points are copies. */
    for (size_t i = 0; from->loop && i < b->n; i++)
        t->keys[i].hash ^= from->loop->instance;
}

void cluster_input_number_dedup_write(struct kap_cluster_input *input, struct cluster_input_dedup_write *dedup)
{
    struct kap_dedup_write *t = &dedup->points;
    if (input->arrivals.table)
        kap_dedup_window_forget_before(input->arrivals.table, input->window_start);
    kap_arrivals_number_points(&input->arrivals, t,
                               KAP_MAX(cluster_input_read_clock(input), (int64_t)input->applied_position));
    for (size_t i = 0; dedup->counts_once && i < t->n; i++)
        if (t->markers[i].kind == KAP_DEDUP_MARKER_WRITTEN)
            t->markers[i].earlier = 0;
}
