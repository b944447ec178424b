/* The series watch: finding out whether refused points reach the cluster by another member.
 *
 * A member that stands back (protocol/replicated_log/health.h) refuses all writes, and names some of their series to
 * the majority. Each member of the majority records which series it receives. series_watch.c owns the data of both
 * sides, and the replicated log exchanges them. */
#ifndef KAP_CLUSTER_INPUT_INTERNAL_SERIES_WATCH_H
#define KAP_CLUSTER_INPUT_INTERNAL_SERIES_WATCH_H

#include "base/daemon/position.h"
#include "base/data/line.h"

struct kap_cluster_input;

/* All threads use this struct without a lock. A series is identified by a short hash, which is never 0. */
struct cluster_input_series_watch {
    /* This member stands back. */
    _Atomic bool is_refusing;
    /* Series that were refused since the log's last tick. A free slot is 0. */
    _Atomic uint32_t refused[8];
    /* The series of the entries after this position are recorded. It is 0 if none are. */
    _Atomic kap_position records_after;
    /* Two bits for each hash: whether it was received in the current period, and in the previous one. The array is
     * allocated before `records_after` is first set, and kept from then on. */
    _Atomic uint64_t *received;
    /* When the current period began, by the monotonic clock. Only the control loop uses it. */
    int64_t period_began_ns;
};

/* Forgets the received series after a change of the view, and records them from now on if the view is a majority that
 * lacks members. Runs on the control loop. */
void cluster_input_restart_series_watch(struct kap_cluster_input *input);
/* Records the series of the entry at that position. Runs on the apply thread. */
void cluster_input_record_series(struct kap_cluster_input *input, const struct kap_line_batch *b,
                                 kap_position position);
/* The callback `receives_series` of the replicated log. */
bool cluster_input_receives_series(void *cluster_input, uint32_t series);
/* Passes the refused series to the replicated log after its tick, and forgets old received ones. */
void cluster_input_tick_series_watch(struct kap_cluster_input *input);

#endif
