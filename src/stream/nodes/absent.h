/* Series that a query has returned before, and that a successful response lacks: fillAbsent() of the query nodes.
 * Ownership: the node keeps the fields of each series. Threads: the shard's worker. */
#ifndef KAP_STREAM_NODES_ABSENT_H
#define KAP_STREAM_NODES_ABSENT_H

#include "stream/runtime/node.h"

struct kap_absent {
    enum {
        KAP_ABSENT_UNSET, /* the configuration decides */
        KAP_ABSENT_NONE,
        KAP_ABSENT_EMPTY, /* a batch without points */
        KAP_ABSENT_VALUE,
    } fill;
    struct kap_value value; /* INT or FLOAT */
};

enum kap_status kap_absent_set(void *absent, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                               struct kap_error *err);
#define KAP_ABSENT_PROP(type) \
    { \
        .kind = KAP_PROP_CALL, .name = "fillAbsent", .signature = "(value string or number)", \
        .offset = offsetof(type, absent), .set = kap_absent_set, \
        .doc = \
            "What is emitted for a series that an earlier response had, when a successful one lacks it, so that its " \
            "alert can end. A number: a point with this value in each numeric field. 'empty': a batch without " \
            "points, whose count and sum are 0. 'none': nothing, the default unless [task] fill-absent-counts " \
            "applies. A series is forgotten after a day." \
    }

/* What [task] fill-absent-counts would do for a query node: it applies to queries that count for alerts. */
struct kap_absent kap_absent_default_for_counts(const struct kap_graph_node *node);

/* For kap_node_run.variant and .load of these nodes. The latter skips a state that was saved while the option was on. */
const struct kap_node_run *kap_absent_variant(const struct kap_graph_node *node);
enum kap_status kap_absent_skip_state(struct kap_node *n, void *state, void *gs, struct kap_group *g,
                                      struct kap_str data, struct kap_error *err);

#endif
