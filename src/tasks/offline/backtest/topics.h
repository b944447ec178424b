/* Determines which handlers would be notified of the events of one rule (a script under test) in a backtest. It keeps a
 * private set of topics in memory, and selects the handlers with the same code as a server
 * (alerts/state/topics/topics.h). Instead of sending a notification, it calls a function of its owner, rule.c, and
 * treats the delivery as successful. All times are those of the data.
 *
 * Ownership: the caller owns the object. Threads: one at a time. */
#ifndef KAP_TASKS_OFFLINE_BACKTEST_TOPICS_H
#define KAP_TASKS_OFFLINE_BACKTEST_TOPICS_H

#include "tasks/offline/backtest/backtest.h"
#include "stream/runtime/services.h"

struct kap_rule_topics;

/* A handler that would get an event. The struct and its strings are valid only during the callback. */
struct kap_rule_receiver {
    /* Name for the result: kind and target for a handler in the script ("slack #ops"), or "TOPIC/ID" for a topic
     * handler. */
    struct kap_str name;
    /* The topic, and the handler's ID in it. */
    struct kap_str topic, id;
    /* The handler may combine alerts that arrive together into one message. */
    bool combines_alerts;
    /* The handler notifies the people of an on-call schedule. */
    bool is_oncall;
};
/* Called for each event and each handler that would get it. `ev` is NULL in calls from kap_rule_topics_list(). */
typedef void (*kap_rule_topics_fn)(void *ctx, const struct kap_event *ev, const struct kap_rule_receiver *to);

/* Creates the topics with the handlers defined in b->handlers. `types` is the NULL-terminated list of handler types; it
 * and `b` are borrowed. Fails if a definition is invalid. */
enum kap_status kap_rule_topics_new(const struct kap_backtest *b, const struct kap_handler_type *const *types,
                                    kap_rule_topics_fn fn, void *ctx, struct kap_rule_topics **ret,
                                    struct kap_error *err);
void kap_rule_topics_free(struct kap_rule_topics *t); /* Accepts NULL. */

/* Returns true if another alert of the rule inhibits the event. */
bool kap_rule_topics_is_inhibited(struct kap_rule_topics *t, const struct kap_event *ev);
/* Applies an event to its topic, and calls the callback for each handler that gets it now. */
void kap_rule_topics_collect(struct kap_rule_topics *t, struct kap_event *ev, int64_t now_ns);
/* Executes a command of an alert node. `raise` gets the recoveries that it causes, and must collect them. */
void kap_rule_topics_execute(struct kap_rule_topics *t, struct kap_str command, int64_t now_ns,
                             void (*raise)(void *ctx, struct kap_event *ev));
/* Returns the number of handlers that an alert node gets from `global` sections of the configuration. Sets
 * *changes_only if one of these sections has `state-changes-only`. */
size_t kap_rule_topics_globals(struct kap_rule_topics *t, const struct kap_graph_node *node, bool *changes_only);
/* Open and close the anonymous topic of an alert node, which has the handlers that the script attaches to the node. */
enum kap_status kap_rule_topics_open(struct kap_rule_topics *t, struct kap_str topic, const struct kap_graph_node *node,
                                     struct kap_error *err);
void kap_rule_topics_close(struct kap_rule_topics *t, struct kap_str topic);
/* Calls the callback, with a NULL event, for each handler that events of the rule can reach. The result can thus show
 * handlers that send nothing. Call it after the alert nodes have opened their topics. */
void kap_rule_topics_list(struct kap_rule_topics *t);
/* Advances the clock to `now_ns`, and reports the notifications that have become due, such as aggregated events and
 * repetitions. */
void kap_rule_topics_tick(struct kap_rule_topics *t, int64_t now_ns);

#endif
