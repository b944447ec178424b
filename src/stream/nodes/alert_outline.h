/* What a script says about its alerts before it runs: their topics, their tags, and what their event IDs are made of.
 * Ownership: an outline is independent of its graph. Threads: read-only once made. */
#ifndef KAP_STREAM_NODES_ALERT_OUTLINE_H
#define KAP_STREAM_NODES_ALERT_OUTLINE_H

#include "lang/pipeline/graph.h"

struct kap_alert_outline { /* of an alert node with a named topic */
    struct kap_str topic;
    int line, character;
    bool has_only_kept; /* Events have no other tags than `kept`. */
    struct kap_strings kept, deleted;
    uint64_t id_hash;     /* a hash of the template of the event ID, with the values that the script gives it */
    uint64_t source_hash; /* a hash of the measurement */
    uint64_t filter_hash; /* a hash of the conditions that select series with other event IDs; 0: there are none */
};

struct kap_task_outline {
    struct kap_arena *arena;
    struct kap_alert_outline *v;
    size_t n;
};

/* The graph must not be settled. NULL: it has no alert node with a named topic. */
struct kap_task_outline *kap_task_outline_new(const struct kap_graph *g, struct kap_str task);
void kap_task_outline_free(struct kap_task_outline *o); /* NULL is fine */
/* Both are false where the script does not tell. */
bool kap_alert_drops_tag(const struct kap_alert_outline *a, struct kap_str tag);
bool kap_alerts_share_ids(const struct kap_alert_outline *a, const struct kap_alert_outline *b);
/* The values of a property that is a string or a list of strings; none if the node has no such property. */
struct kap_strings kap_graph_node_get_texts(const struct kap_graph_node *node, const char *property);

#endif
