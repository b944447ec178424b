/* Keeps a deadman from reporting a source whose writes the server has refused. The sender of a refused write is not known, so
 * all groups are excused for the interval. Rates above the threshold still pass, so alerts still end.
 * Ownership: embedded in the state of the derivative node between stats and alert. Threads: the task's worker. */
#ifndef KAP_STREAM_NODES_DEADMAN_SUSPENSION_H
#define KAP_STREAM_NODES_DEADMAN_SUSPENSION_H

#include "stream/runtime/node.h"

struct kap_deadman_suspension {
    int64_t interval_ns;     /* 0: the node is no part of a deadman */
    int64_t refused_ns;      /* the latest known time at which writes were refused; 0: there is none */
    int64_t interval_end_ns; /* the end of the latest interval */
    bool has_withheld;       /* a rate of that interval was withheld */
    bool has_problem;
};

/* For each rate of the interval that ends at `time_ns`. True: it must not be emitted. */
bool kap_deadman_suspension_withholds_rate(struct kap_deadman_suspension *x, struct kap_node *n, int64_t time_ns,
                                           bool is_low);
/* The `refused_ns` that a snapshot has to keep; 0: none excuses a later report. */
int64_t kap_deadman_suspension_find_unreported(const struct kap_deadman_suspension *x, const struct kap_node *n);
void kap_deadman_suspension_end_problem(struct kap_deadman_suspension *x, const struct kap_node *n);

/* derivative.c: rates up to this one are low. The default is 0. */
void kap_derivative_set_low_rate(struct kap_graph_node *derivative, double rate);

#endif
