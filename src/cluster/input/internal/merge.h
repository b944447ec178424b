/* Merges: how a member that has joined a view gets the same input as the others.
 *
 * The member fetches the points that it has missed, and the hashes by which the view recognizes copies (its dedup
 * window). It then resubmits the points that only it has. Afterwards it is in sync. merge.c owns these steps, and
 * merge_requests.c owns both sides of the request. */
#ifndef KAP_CLUSTER_INPUT_INTERNAL_MERGE_H
#define KAP_CLUSTER_INPUT_INTERNAL_MERGE_H

#include "base/data/binary.h"
#include "cluster/input/internal/dedup.h"

/* Another member's response to a merge request. Zero it before use, and release it with
 * cluster_input_response_done(). */
struct cluster_input_response {
    /* Position and time of the latest entry that the responding member had applied. */
    kap_position position;
    int64_t clock_ns;
    /* Up to this position both members have had the same input. */
    kap_position common_position;
    /* The response has all points after this position. */
    kap_position complete_after;
    /* The encoded dedup window of the responding member. */
    struct kap_str window;
    /* The missed entries that cluster_input_next_entry() has not returned yet. */
    struct kap_reader entries;
    /* The whole response, into which the two fields above point. */
    struct kap_buf bytes;
};

/* Maximum number of earlier dedup windows that a merge keeps. */
enum { CLUSTER_INPUT_FORMER_MAX = 4 };

/* The state of a merge (merge.c). It belongs to the apply thread. */
struct cluster_input_merge {
    /* The dedup window of the joined view, as it was at the position `view_window_position`. It replaces this member's
     * window when that position is reached. NULL afterwards, and if there is no merge. */
    struct kap_dedup_window *view_window;
    /* The position of `view_window`, and the position up to which this member and the view had the same input. */
    kap_position view_window_position, common_position;
    /* Selects the missing points while missed points are applied or own points are resubmitted. It is zeroed at other
     * times. */
    struct kap_dedup_window_exchange exchange;
    /* The dedup windows that this member used before. They keep its tasks from getting the resubmitted points a second
     * time, and are freed when those points are committed. There are several if another merge begins before that. */
    struct kap_dedup_window *former_windows[CLUSTER_INPUT_FORMER_MAX];
    size_t nformer;
    /* Number of resubmissions that have not completed yet. */
    _Atomic size_t pending_resubmissions;
    /* The epoch for which this merge runs. */
    unsigned epoch;
    /* A merge is to begin before the next entry. */
    bool is_due;
    /* This member has left the view during the merge. It lacks the input before the queued entries, so these are
     * skipped. */
    bool is_abandoned;
};

/* --- merge.c: merging after a join (apply thread, unless noted) --- */
/* Returns true if the points from index `i` on begin with the two that report a failed scrape: `up` with the value 0,
 * and `scrape_duration_seconds`. May be called on any thread. */
bool cluster_input_is_failed_scrape(const struct kap_line_batch *b, size_t i);
/* Fetches the view's dedup window, and applies the missed points. `first` is the entry that will be applied next. */
void cluster_input_begin_merge(struct kap_cluster_input *input, const struct kap_entry_time *first);
/* Returns true if a merge has to begin before the entry at position `position` is applied. */
bool cluster_input_needs_merge(const struct cluster_input_merge *m, kap_position position);
/* Performs the next step of a merge if its condition is met. It is called after each item. */
void cluster_input_continue_merge(struct kap_cluster_input *input);
/* Declares this member in sync for the epoch of the merge, and notifies the state transfer. */
void cluster_input_end_merge(struct kap_cluster_input *input);
/* Frees the windows in `former_windows`, and empties that array. */
void cluster_input_free_former_windows(struct cluster_input_merge *m);

/* --- merge_requests.c: fetching missed input (any thread but the control loop) --- */
/* Appends the response to the merge request of the member `to`. Fails with KAP_ESTATE if this member is not in sync
 * with that one, and with KAP_ETIMEOUT if it has not reached the requested position yet. */
enum kap_status cluster_input_serve_merge_request(void *cluster_input, struct kap_str to, struct kap_str request,
                                                  struct kap_buf *out, struct kap_error *err);
/* Requests the dedup window and the missed points from one member of the view after the other, until one that has
 * reached `position` responds. Returns false, and zeroes `ret`, if none does. */
bool cluster_input_request_input(struct kap_cluster_input *input, kap_position position,
                                 struct cluster_input_response *ret);
/* Reads the next missed entry of a response. Returns false if there is no further entry up to the position
 * `until_position`. */
bool cluster_input_next_entry(struct cluster_input_response *r, kap_position until_position, kap_position *ret_position,
                              struct kap_str *ret);
/* Frees the bytes of a response. */
void cluster_input_response_done(struct cluster_input_response *r);

#endif
