/* Who would be notified of an alert: the topics of one rule, in memory, without a dispatcher behind them. Receivers
 * are determined by the functions that a server uses (alerts/state/topics.h).
 * Ownership: the caller's. Threads: one at a time. */
#ifndef KAP_TASKS_OFFLINE_BACKTEST_TOPICS_H
#define KAP_TASKS_OFFLINE_BACKTEST_TOPICS_H

#include "tasks/offline/backtest/backtest.h"
#include "stream/runtime/services.h"

struct kap_rule_topics;

struct kap_rule_receiver { /* borrowed for the call */
    struct kap_str name;   /* "slack #ops", or "TOPIC/ID" of a topic's handler */
    struct kap_str topic, id;
    bool combines_alerts; /* alerts that come together may be one message */
    bool is_oncall;
};
/* Called for each event and each handler that would get it. */
typedef void (*kap_rule_topics_fn)(void *ctx, const struct kap_event *ev, const struct kap_rule_receiver *to);

enum kap_status kap_rule_topics_new(const struct kap_backtest *b, const struct kap_handler_type *const *types,
                                    kap_rule_topics_fn fn, void *ctx, struct kap_rule_topics **ret,
                                    struct kap_error *err);
void kap_rule_topics_free(struct kap_rule_topics *t); /* NULL is fine */

/* What the services of a rule's alert nodes call. */
bool kap_rule_topics_is_inhibited(struct kap_rule_topics *t, const struct kap_event *ev);
void kap_rule_topics_collect(struct kap_rule_topics *t, struct kap_event *ev, int64_t now_ns);
size_t kap_rule_topics_globals(struct kap_rule_topics *t, const struct kap_graph_node *node, bool *changes_only);
enum kap_status kap_rule_topics_open(struct kap_rule_topics *t, struct kap_str topic, const struct kap_graph_node *node,
                                     struct kap_error *err);
void kap_rule_topics_close(struct kap_rule_topics *t, struct kap_str topic);
/* Calls the function, without an event, for each handler that events of the rule can reach. */
void kap_rule_topics_list(struct kap_rule_topics *t);
/* Time has passed: handlers that collect events send them. */
void kap_rule_topics_tick(struct kap_rule_topics *t, int64_t now_ns);

#endif
