/* Suspends a deadman while its input is missing through a fault on the server's side.
 *
 * A deadman is a chain of stats, derivative and alert nodes, which raises an alert when the rate of points in an
 * interval is low. If the server was paused, has refused writes, or lags in reading from Kafka, a low rate does not
 * show that the sender is silent. The sender of a refused write is not known, so the derivative node withholds the low
 * rates of all groups for that interval. Rates above the threshold still pass, so alerts still end.
 *
 * Ownership: the struct is embedded in the state of the derivative node. Threads: the worker of the task instance. */
#ifndef KAP_STREAM_NODES_DEADMAN_SUSPENSION_H
#define KAP_STREAM_NODES_DEADMAN_SUSPENSION_H

#include "stream/runtime/node.h"

struct kap_deadman_suspension {
    /* The interval of the deadman, or 0 if the node is not part of one. */
    int64_t interval_ns;
    /* The latest known time at which the input was missing for such a cause, or 0 if there is none. */
    int64_t refused_ns;
    /* The end of the latest pause of the server that has suspended the deadman, or 0. */
    int64_t resumed_ns;
    /* The time of the latest counts from the stats node, or 0, and the monotonic time at which they came. */
    int64_t tick_ns, tick_mono_ns;
    /* The end of the latest interval. */
    int64_t interval_end_ns;
    /* In how many intervals in a row rates were withheld without a critical alert about the cause. */
    unsigned unreported_intervals;
    /* A rate of that interval was withheld. */
    bool has_withheld;
    /* The server reports the suspension as a problem. */
    bool has_problem;
};

/* Notes the pauses of the server in the interval that ends at `time_ns`, and since. Call it for each count of the stats
 * node, even if it yields no rate. */
void kap_deadman_suspension_note_count(struct kap_deadman_suspension *x, const struct kap_node *n, int64_t time_ns);
/* Returns true if a rate must not be emitted. Call it for each rate of the interval that ends at `time_ns`; `is_low`
 * says that the rate is not above the threshold. It raises and ends the server's problem as needed. */
bool kap_deadman_suspension_withholds_rate(struct kap_deadman_suspension *x, struct kap_node *n, int64_t time_ns,
                                           bool is_low);
/* Returns the value of `refused_ns` that a snapshot has to keep, or 0 if no refusal is recent enough to affect a later
 * interval. */
int64_t kap_deadman_suspension_find_unreported(const struct kap_deadman_suspension *x, const struct kap_node *n);
/* Ends the server's problems about the suspension, if this node has raised them. */
void kap_deadman_suspension_end_problem(struct kap_deadman_suspension *x, const struct kap_node *n);

/* Sets the deadman's threshold in its derivative node. Rates up to this one are low; the default is 0. Defined in
 * derivative.c. */
void kap_derivative_set_low_rate(struct kap_graph_node *derivative, double rate);

#endif
