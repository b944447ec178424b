/* A *rule* describes the alert node that has raised an event: its task, name and run, its topic, its inhibit() clauses,
 * and hashes of the relevant parts of its script. Each event carries one (kap_event.rule). With it, the alert table
 * decides whether an open alert still has a node after its task was edited.
 *
 * A rule is passed around as an interned string, so two rules are compared by their addresses. kap_rule_read() gives
 * its parts.
 *
 * Ownership: the strings of an interned rule live as long as the process. Threads: any. */
#ifndef KAP_ALERTS_STATE_RULE_H
#define KAP_ALERTS_STATE_RULE_H

#include "alerts/state/events/event.h"
#include "lang/pipeline/descriptor.h"

/* How long an event with a category is delayed, so that an alert that inhibits it can arrive first. */
#define KAP_INHIBITOR_WAIT_NS (250 * KAP_MS)

/* Hashes of the parts of a script that decide which alerts a node raises. Thresholds, messages, handlers and the node's
 * number do not count. Both are 0 if they are unknown. */
struct kap_rule_hashes {
    uint64_t naming;    /* Hash of id() and topic(). */
    uint64_t selection; /* Hash of the nodes from(), query(), where() and groupBy() above the alert node. */
};

/* The parts of a rule. */
struct kap_alert_rule {
    struct kap_str task, node, run;
    struct kap_str topic; /* Topic that the node's topic() names. It is empty if there is none. */
    struct kap_rule_hashes hashes;
    struct kap_str inhibits; /* The encoded inhibit() clauses, which kap_rule_next_inhibit() reads. */
    uint64_t watched;        /* The result of kap_rule_hash_watched(), or 0 if it is unknown. */
};

struct kap_inhibit { /* One inhibit() clause of an alert node. */
    struct kap_str category;
    struct kap_str tags; /* Keys of the tags that must be equal, each preceded by its length (base/data/binary.h). */
};

/* Computes the hashes of an alert node. Its graph must be settled (kap_graph_settle()). */
struct kap_rule_hashes kap_rule_compute_hashes(const struct kap_graph_node *alert);
/* Returns a hash of the data that a deadman counts, by which a renamed task finds the alerts to take over. Returns 0
 * for other alert nodes. The graph must be settled. */
uint64_t kap_rule_hash_watched(const struct kap_graph_node *alert);
/* Returns the topic that the node's topic() names, or an empty string. The result belongs to the graph. */
struct kap_str kap_rule_get_topic(const struct kap_graph_node *alert);
/* Returns for how many nanoseconds the node may get no data of a group that reports regularly. That is twice the
 * longest duration in the nodes above it, such as a window's period. */
int64_t kap_rule_get_max_gap(const struct kap_graph_node *alert);
/* Returns whether a barrier above the node deletes groups. */
bool kap_rule_deletes_groups(const struct kap_graph_node *alert);

/* Appends an inhibit() clause to the text for kap_alert_rule.inhibits. */
void kap_rule_add_inhibit(struct kap_buf *inhibits, struct kap_str category, struct kap_strings tags);
/* Removes the first clause from `inhibits` and stores it in `ret`. Returns false if none is left. */
bool kap_rule_next_inhibit(struct kap_str *inhibits, struct kap_inhibit *ret);

/* Returns the interned rule with these parts, which are copied. */
const struct kap_sym *kap_rule_intern(const struct kap_alert_rule *r);
/* Returns the parts of an interned rule. Parts that are damaged are empty. */
struct kap_alert_rule kap_rule_read(const struct kap_sym *rule);

#endif
