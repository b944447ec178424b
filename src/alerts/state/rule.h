/* What the alert table knows of the alert node that has raised an event: see kap_event.rule. A rule is an interned text, so
 * that two rules are compared by their address.
 * Ownership: all strings live as long as the process. Threads: all. */
#ifndef KAP_ALERTS_STATE_RULE_H
#define KAP_ALERTS_STATE_RULE_H

#include "alerts/state/event.h"
#include "lang/pipeline/descriptor.h"

#define KAP_INHIBITOR_WAIT_NS \
    (250 * KAP_MS) /* how long an event with a category waits for the alerts that inhibit it */

/* The parts of a script that decide which alerts a node raises. Thresholds, messages, handlers and the number of the node
 * do not count. Zero: they are not known. */
struct kap_rule_hashes {
    uint64_t naming;    /* id() and topic() */
    uint64_t selection; /* from(), query(), where() and groupBy() above the node */
};

struct kap_alert_rule {
    struct kap_str task, node, run;
    struct kap_str topic; /* the named one; "": none */
    struct kap_rule_hashes hashes;
    struct kap_str inhibits; /* for kap_rule_next_inhibit() */
};

struct kap_inhibit { /* inhibit() of an alert node */
    struct kap_str category;
    struct kap_str tags; /* their keys, each with its length before it (base/data/binary.h) */
};

struct kap_rule_hashes kap_rule_compute_hashes(const struct kap_graph_node *alert);
struct kap_str kap_rule_get_topic(const struct kap_graph_node *alert); /* in the graph; "": none */
/* For how long the node may get no data of a group that reports regularly: twice the longest duration above it. */
int64_t kap_rule_get_max_gap(const struct kap_graph_node *alert);
bool kap_rule_deletes_groups(const struct kap_graph_node *alert); /* a barrier above it does */

/* Appends to the text for kap_rule.inhibits. */
void kap_rule_add_inhibit(struct kap_buf *inhibits, struct kap_str category, struct kap_strings tags);
/* Takes the first one from `inhibits`. False: there are no more. */
bool kap_rule_next_inhibit(struct kap_str *inhibits, struct kap_inhibit *ret);

const struct kap_sym *kap_rule_intern(const struct kap_alert_rule *r); /* its strings are copied */
struct kap_alert_rule kap_rule_read(const struct kap_sym *rule);       /* parts that are damaged are empty */

#endif
