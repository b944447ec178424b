/* The fillAbsent() option of the three query nodes (InfluxQL, Flux and PromQL).
 *
 * A series is *absent* if an earlier response to the query had it and a later successful response lacks it. Normally
 * nothing is emitted for such a series, so its alert would stay open for ever. With this option the node remembers each
 * series and its numeric fields, and emits a substitute batch while the series is absent.
 *
 * Threads: the worker of the task instance. */
#ifndef KAP_STREAM_NODES_ABSENT_H
#define KAP_STREAM_NODES_ABSENT_H

#include "stream/runtime/node.h"

/* The value of the option: what is emitted for an absent series. */
struct kap_absent {
    enum {
        /* The script has no fillAbsent(), so kap_absent_default_for_counts() decides. */
        KAP_ABSENT_UNSET,
        /* Nothing is emitted. */
        KAP_ABSENT_NONE,
        /* A batch without points is emitted. */
        KAP_ABSENT_EMPTY,
        /* Points with `value` in each numeric field are emitted. */
        KAP_ABSENT_VALUE,
    } fill;
    /* The integer or float for KAP_ABSENT_VALUE. */
    struct kap_value value;
};

/* Parses the argument of fillAbsent() into `absent`, which is a struct kap_absent. */
enum kap_status kap_absent_set(void *absent, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                               struct kap_error *err);
/* The entry for a node's table of properties. `type` is its configuration struct, with a member `absent`. */
#define KAP_ABSENT_PROP(type) \
    { \
        .kind = KAP_PROP_CALL, .name = "fillAbsent", .signature = "(value string or number)", \
        .offset = offsetof(type, absent), .set = kap_absent_set, \
        .doc = \
            "What is emitted for a series that an earlier response had, when a successful one lacks it, so that its " \
            "alert can end. A number: a point with this value in each numeric field. 'empty': a batch without " \
            "points, whose count and sum are 0. 'none': nothing. By default, an InfluxQL query whose counts serve " \
            "only alerts gets 0, and others nothing. A series is forgotten after a day." \
    }

/* Returns the default of this query node if its script has no fillAbsent(). There is one only for
 * InfluxQL queries whose results are counts that only feed alerts. For other nodes the result is KAP_ABSENT_NONE. */
struct kap_absent kap_absent_default_for_counts(const struct kap_graph_node *node);

/* Implements kap_node_run.variant of the query nodes. Returns the callbacks that track series if the option is on, and
 * otherwise the node's own callbacks. */
const struct kap_node_run *kap_absent_variant(const struct kap_graph_node *node);
/* Implements kap_node_run.load of a query node without the option. Ignores state that was saved while the option was
 * on. */
enum kap_status kap_absent_skip_state(struct kap_node *n, void *state, void *gs, struct kap_group *g,
                                      struct kap_str data, struct kap_error *err);
/* Returns whether a query of the task of `n` no longer returns the group, and the server's default has made that a
 * count of 0. */
bool kap_absent_is_filled_by_default(const struct kap_node *n, const struct kap_group *g);

#endif
