/* Outlines of a task's alerts. An *outline* is a small summary of what the script says about an alert node before it
 * runs: its topic, the tags that its events can have, and what its event IDs are made of. The tasks module keeps the
 * outlines, and validation uses them to warn about a handler that matches a tag that events lack, or about two nodes
 * that raise the same IDs in one topic.
 *
 * Ownership: an outline is independent of its graph. Threads: an outline is read-only once it is made. */
#ifndef KAP_STREAM_NODES_ALERT_OUTLINE_H
#define KAP_STREAM_NODES_ALERT_OUTLINE_H

#include "lang/pipeline/graph.h"

/* The outline of one alert node. */
struct kap_alert_outline {
    /* The topic that the script names, or an empty string. */
    struct kap_str topic;
    /* The position of the node in the script. */
    int line, character;
    /* Events have no other tags than those in `kept`. */
    bool has_only_kept;
    /* The tags that events may have, and those that they certainly lack. */
    struct kap_strings kept, deleted;
    /* Hash of the template of the event ID, together with the values that the script gives to its names. */
    uint64_t id_hash;
    /* Hash of the measurement. */
    uint64_t source_hash;
    /* Hash of the conditions that select series, or 0 if there are none or the ID does not depend on the series. */
    uint64_t filter_hash;
};

/* The outlines of all alert nodes of a task. */
struct kap_task_outline {
    /* Owns all memory of the outline, including this struct. */
    struct kap_arena *arena;
    struct kap_alert_outline *v;
    size_t n;
};

/* Returns the outline of a task, which the caller frees, or NULL if it has no alert node. Call it
 * before kap_graph_settle(), which frees the arguments of the script's calls. */
struct kap_task_outline *kap_task_outline_new(const struct kap_graph *g, struct kap_str task);
void kap_task_outline_free(struct kap_task_outline *o); /* Accepts NULL. */
/* Returns true if the script shows that the node's events never have this tag, and false if they may have it. */
bool kap_alert_drops_tag(const struct kap_alert_outline *a, struct kap_str tag);
/* Returns true if the scripts show that both nodes raise the same event IDs in the same topic, and false in case of
 * doubt. */
bool kap_alerts_share_ids(const struct kap_alert_outline *a, const struct kap_alert_outline *b);
/* Returns the values of a node's property that is a string or a list of strings, borrowed from the graph. The result is
 * empty if the node has no such property. */
struct kap_strings kap_graph_node_get_texts(const struct kap_graph_node *node, const char *property);

#endif
