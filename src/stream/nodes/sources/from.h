/* The configuration of the from node, which selects and groups the points that a stream task reads. It is public so
 * that other modules can find out what a task reads without running it. from.c has the run-time code. */
#ifndef KAP_STREAM_NODES_FROM_H
#define KAP_STREAM_NODES_FROM_H

#include "stream/runtime/util.h"

/* The properties of a from node. The table in from.c documents them for users. */
struct kap_from {
    /* The names to select. An empty one matches any. */
    struct kap_str database, retention_policy, measurement;
    /* The condition, or NULL if there is none. Repeated calls of where() are joined with AND. */
    const struct kap_expr *where;
    struct kap_group_by group_by;
    /* Times are first truncated and then rounded to multiples of these durations. 0 leaves them unchanged. */
    int64_t truncate_ns, round_ns;
    /* How long points are delayed to sort late ones into their order, or 0. */
    int64_t lateness_ns;
    /* The script calls maxAge(), whose argument is `max_age_ns`. */
    bool has_max_age;
    int64_t max_age_ns;
    /* Points arrive only now and then, so their absence is not a problem of the server. */
    bool is_rare;
};

extern const struct kap_node_type kap_node_stream, kap_node_from;

/* Returns how much older than the newest point of its series a point may be, or 0 if there is no limit. The limit is
 * that of maxAge(), or else an hour if the node serves only alerts. */
int64_t kap_from_max_age(const struct kap_graph_node *node);
/* Returns whether the grouping gives each value of the tag "host" groups of its own. */
bool kap_group_by_separates_hosts(const struct kap_group_by *by);

#endif
