/* The way of a client's write to the tasks of a server without other members. As in a cluster, the points of a write
 * that the client repeats are copies, which are left out.
 *
 * Hashing every point would slow the server down, so it *checks* a write only if a repetition is to be expected:
 * - for a while after a crash, after a pause of the process, and after a client has given up;
 * - always for a replication of InfluxDB 2, and for a database with `equal-points once`.
 *
 * A checked write gets its markers and passes a dedup window just as in a cluster (internal/dedup.h). Any other write
 * keeps its points until its client has the response, so that they can still be added to the window if checks begin.
 *
 * Threads: any but the control loop. */
#ifndef KAP_CLUSTER_INPUT_DIRECT_WRITES_H
#define KAP_CLUSTER_INPUT_DIRECT_WRITES_H

#include "cluster/input/internal/dedup.h"

/* A write from its submission until its client has the response. The caller owns the memory, which must not move. It
 * sets the first three fields, and zeroes the others. */
struct kap_direct_write {
    enum kap_writer writer;
    /* Reports whether the client has stopped waiting, and is called with `ctx`. */
    kap_has_client_left_fn has_client_left;
    void *ctx;

    /* The points while they are not in the dedup window, and otherwise NULL. The write is in the list of unchecked
     * writes for that time. */
    struct kap_input *unchecked;
    LIST_ENTRY(kap_direct_write) link;
    struct cluster_input_dedup_write dedup;
};

/* Passes the points to the engine even if its queues are full, and takes ownership of `in`, which must have points.
 * Returns true if the write was checked for copies. The caller must call kap_cluster_input_end_direct() afterwards. */
bool kap_cluster_input_submit_direct(struct kap_cluster_input *input, struct kap_direct_write *w, struct kap_input *in);
/* Ends a write. Unless its client has got the response, a repetition that is checked will not count again. */
void kap_cluster_input_end_direct(struct kap_cluster_input *input, struct kap_direct_write *w, bool has_response);
/* Reports that a client has given up waiting for a response. This begins or prolongs the checks, which include the
 * writes that have not ended yet. */
void kap_cluster_input_expect_repetitions(struct kap_cluster_input *input);

#endif
