/* from(): what a task selects from the stream of points; read by the engine's router. */
#ifndef KAP_STREAM_NODES_FROM_H
#define KAP_STREAM_NODES_FROM_H

#include "stream/runtime/util.h"

struct kap_from {
    struct kap_str database, retention_policy, measurement; /* empty: any */
    const struct kap_expr *where;                           /* NULL: none; repeated calls are joined with AND */
    struct kap_group_by group_by;
    int64_t truncate_ns, round_ns; /* truncate comes first */
    int64_t lateness_ns;
    bool has_max_age;
    int64_t max_age_ns;
};

extern const struct kap_node_type kap_node_stream, kap_node_from;

/* That of the script, or of the configuration where it applies; 0: there is no limit. */
int64_t kap_from_max_age(const struct kap_graph_node *node);

#endif
