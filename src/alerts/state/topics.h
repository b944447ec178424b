/* The registry of topics: the handlers of each topic, the alert table (table.h) with the state of every event ID, and the
 * responses of the API about them.
 *
 * A topic exists from its first event or handler until it is deleted. The anonymous topic of an alert node's inline
 * handlers ("main:TASK:alert2") exists while the node is open. Its states are kept after that and restored when the
 * node opens again. Its handlers are kept for pending events.
 * The cost of an event does not depend on the number of events in a topic.
 *
 * The driver of the table stores its rows. Definitions of handlers are stored elsewhere (the catalog) and added with
 * kap_topics_put_handler().
 *
 * Ownership: one registry, owned by the daemon; arguments are copied or referenced.
 * Threads: kap_topics_tick() on the driver's thread only; all others from any thread. Callbacks (store, publish) are made
 * without locks held, on the calling thread. */
#ifndef KAP_ALERTS_STATE_TOPICS_H
#define KAP_ALERTS_STATE_TOPICS_H

#include "alerts/state/changes.h"
#include "alerts/state/table.h"
#include "base/clock.h"

struct kap_topics;

struct kap_topic_store { /* each may be NULL; the store reports its own failures */
    void *ctx;
    void (*delete_topic)(void *ctx, struct kap_str topic);
    void (*forget_state)(void *ctx, struct kap_str topic,
                         struct kap_str id); /* the state of an ID that did not change for a long time */
    void (*forget_handler)(void *ctx, struct kap_str topic,
                           struct kap_str id); /* its task was removed, and everything is delivered */
    void (*report_old_alert)(void *ctx,
                             const struct kap_event *ev); /* a loaded alert has ended too long ago to be listed */
    bool (*all_delivered)(void *ctx); /* no event waits for a handler; called by kap_topics_tick() */
};

struct kap_topics_options {
    const struct kap_handler_type *const *types; /* ends with NULL */
    struct kap_topic_store store;
    int64_t forget_after_ns; /* states that were OK and unchanged for this time are deleted; 0: never */
    bool persist;            /* false: states of closed anonymous topics are deleted, nothing is stored */
    /* Sets the environment of handlers of a type. Its data must stay valid until the registry and the dispatcher are
     * freed. */
    void (*env)(void *ctx, const struct kap_handler_type *type, struct kap_handler_env *ret);
    void *env_ctx;
    /* Reports a new handler whose events cannot be delivered (foresee() of its type). May be NULL. Any thread, without
     * locks. */
    void (*precheck_failed)(void *env_ctx, struct kap_str topic, const struct kap_handler *h, const char *why);
    const struct kap_clock *clock; /* NULL: the system's */
    struct kap_alert_table_driver driver;
    struct kap_silences *silences;     /* borrowed; NULL: there are none */
    struct kap_alert_changes *changes; /* gets the changes of levels; borrowed; may be NULL */
};

struct kap_topics *kap_topics_new(const struct kap_topics_options *opts);
void kap_topics_free(struct kap_topics *ts); /* NULL is fine */

/* People and schedules, for handlers that escalate; copied. NULL: there are none. */
void kap_topics_set_schedules(struct kap_topics *ts, const struct kap_schedules *schedules);

/* ---- internal handlers ---- */

/* Runs internal handlers whose time has come. Returns when to call it next; INT64_MAX: never. kap_topics_apply() may
 * make that time earlier: call kap_topics_get_next_tick() after it. */
int64_t kap_topics_tick(struct kap_topics *ts, int64_t now_ns);
/* Internal handlers publish what they have collected, before the server stops. */
void kap_topics_finish(struct kap_topics *ts);
/* On followers: see kap_handler_type.on_published. */
void kap_topics_note_published(struct kap_topics *ts, const struct kap_event *ev, int64_t now_ns);
/* Passes each event that internal handlers have collected to `fn`, which must not use the topics. Another member takes
 * these items in the same order; they replace what its handlers have collected. False: the item is damaged. */
void kap_topics_each_collected(struct kap_topics *ts, int64_t now_ns, void (*fn)(void *ctx, struct kap_str item),
                               void *ctx);
bool kap_topics_load_collected(struct kap_topics *ts, struct kap_str item, int64_t now_ns);
int64_t kap_topics_get_next_tick(struct kap_topics *ts);
size_t kap_topics_count_bytes(struct kap_topics *ts); /* the size of the events of all states */

/* ---- states ---- */

/* The state of an event ID; strings only if there is an arena for copies. False: there is no state. */
bool kap_topics_get_state(struct kap_topics *ts, struct kap_str topic, struct kap_str event_id,
                          struct kap_event_state *ret, struct kap_arena *arena);
/* Appends the latest event of that ID in binary form (alerts/state/event.h). */
bool kap_topics_get_encoded_event(struct kap_topics *ts, struct kap_str topic, struct kap_str event_id,
                                  struct kap_buf *ret);

/* ---- topics ---- */

/* The number of handlers that an alert node gets from the configuration: kinds whose section is enabled and `global`,
 * unless the script has a handler of that kind. *changes_only: one such section has `state-changes-only`, whether the
 * script has that kind or not. */
size_t kap_topics_count_globals(struct kap_topics *ts, const struct kap_graph_node *node, bool *changes_only);
/* Opens the anonymous topic of an alert node. Handlers get the IDs "slack0", "post1", ..: the kind and the position in
 * the script, followed by the global ones. Opening it again replaces them. */
enum kap_status kap_topics_open(struct kap_topics *ts, struct kap_str topic, const struct kap_graph_node *node,
                                struct kap_error *err);
void kap_topics_close(struct kap_topics *ts, struct kap_str topic);
/* Whether the event is for handlers in the script of a task that does not run here, and these handlers are not known.
 * The task runs on other members, was changed there, or ended before the server was started. */
bool kap_topics_lacks_inlines(struct kap_topics *ts, const struct kap_event *ev);
/* Adds these handlers, from the node as it is in the run of the task that began at `run_ns`. */
enum kap_status kap_topics_load_inlines(struct kap_topics *ts, struct kap_str topic, const struct kap_graph_node *node,
                                        int64_t run_ns, struct kap_error *err);
/* Whether the topic has defined handlers or events. */
bool kap_topics_has_topic(struct kap_topics *ts, struct kap_str topic);
/* Deletes the topic with its states, but not the definitions of its handlers. Unknown topics are ignored. The store is not
 * told: this applies a deletion of the leader, which users request with kap_command_delete_topic(). */
void kap_topics_delete(struct kap_topics *ts, struct kap_str topic);
/* Called on each member that learns of the deletion of a task, whose last run began at `last_run_ns`. It passes
 * kap_command_forget_task() to the driver, so the task's rows stay until the log has the leader's decision. */
void kap_topics_forget_task(struct kap_topics *ts, struct kap_str task, int64_t last_run_ns);
/* Whether handlers in the task's script have open incidents, or have notified people. */
bool kap_topics_has_due_recoveries(struct kap_topics *ts, struct kap_str task);

/* ---- handlers ---- */

/* Validates a definition. Messages are those of the reference, without "failed to create handler: ". `create`: an
 * existing ID is an error as well (KAP_EEXIST). */
enum kap_status kap_topics_check_handler(struct kap_topics *ts, const struct kap_handler_spec *spec, bool create,
                                         struct kap_error *err);
bool kap_topics_sends_incidents(const struct kap_topics *ts, const struct kap_handler_spec *spec);
bool kap_topics_has_handlers(struct kap_topics *ts, struct kap_str topic);
/* Adds or replaces a handler. */
enum kap_status kap_topics_put_handler(struct kap_topics *ts, const struct kap_handler_spec *spec,
                                       struct kap_error *err);
/* False: there is no such handler. */
bool kap_topics_delete_handler(struct kap_topics *ts, struct kap_str topic, struct kap_str id);
/* A reference to the instance, for delivery: a contact, the defined handler, a retired one (alerts/notify/retired_handlers.h), or
 * a former destination that is owed an end. NULL: there is none. */
struct kap_handler *kap_topics_find_handler(struct kap_topics *ts, struct kap_str topic, struct kap_str id);
/* Whether the handler `id` has the destination of `former`, which was removed and still makes its pending deliveries. */
bool kap_topics_is_successor(struct kap_topics *ts, struct kap_str topic, struct kap_str id, struct kap_str former);
void kap_topics_get_env(struct kap_topics *ts, const struct kap_handler_type *type, struct kap_handler_env *ret);

/* ---- responses of the API; statuses: KAP_EINVAL 400, KAP_ENOTFOUND 404, others 500 ---- */

/* {"link":..,"topics":[..]}; pattern "": all; min_level "": OK. */
enum kap_status kap_topics_list_json(struct kap_topics *ts, const char *self, struct kap_str pattern,
                                     struct kap_str min_level, struct kap_json *j, struct kap_error *err);
enum kap_status kap_topics_topic_json(struct kap_topics *ts, struct kap_str topic, struct kap_json *j,
                                      struct kap_error *err);
/* {"link":..,"topic":..,"events":[..]}; the details are the largest part. */
enum kap_status kap_topics_events_json(struct kap_topics *ts, struct kap_str topic, struct kap_str min_level,
                                       bool with_details, struct kap_json *j, struct kap_error *err);
enum kap_status kap_topics_event_json(struct kap_topics *ts, struct kap_str topic, struct kap_str event_id,
                                      struct kap_json *j, struct kap_error *err);
/* Calls fn with the latest event of each ID that has at least this level, in binary form (alerts/state/event.h); by topic and
 * ID, in byte order. fn must not call the registry. */
void kap_topics_each_event(struct kap_topics *ts, enum kap_level min, void (*fn)(void *ctx, struct kap_str packed),
                           void *ctx);
/* {"link":..,"topic":..,"handlers":[..]}: defined handlers, without inline ones. */
enum kap_status kap_topics_handlers_json(struct kap_topics *ts, const char *self, struct kap_str topic,
                                         struct kap_str pattern, struct kap_json *j, struct kap_error *err);
enum kap_status kap_topics_handler_json(struct kap_topics *ts, struct kap_str topic, struct kap_str id,
                                        struct kap_json *j, struct kap_error *err);

/* Calls fn for each handler, whether defined or in a script. fn must not call the registry. */
void kap_topics_each_handler(struct kap_topics *ts,
                             void (*fn)(void *ctx, struct kap_str topic, struct kap_str id, const char *kind),
                             void *ctx);

enum kap_unsent_reason {
    KAP_UNSENT_NO_REASON, /* it is sent, or was sent before */
    KAP_UNSENT_DISABLED,  /* [alert] disable-handlers names its kind */
    KAP_UNSENT_HOURS,
    KAP_UNSENT_REFUSED,
    KAP_UNSENT_MATCH,
    KAP_UNSENT_TURN, /* a contact: it is not its turn yet */
    KAP_UNSENT_INHIBITED,
    KAP_UNSENT_STOPPED, /* its task is disabled */
};
struct kap_topic_receiver { /* borrowed for the call */
    struct kap_str id;
    const char *kind;
    const char *mismatch; /* with KAP_UNSENT_MATCH: the explanation */
    enum kap_unsent_reason reason;
};
/* Calls fn for each handler of the topic, with the reason why it is not sent the latest event of that ID. fn must not
 * call the registry. */
void kap_topics_each_receiver(struct kap_topics *ts, struct kap_str topic, struct kap_str event_id,
                              void (*fn)(void *ctx, const struct kap_topic_receiver *r), void *ctx);
/* The same for an event of the past. `wall_ns`: the time at which the hours of the handlers count. */
void kap_topics_each_past_receiver(struct kap_topics *ts, const struct kap_event *ev, int64_t wall_ns,
                                   void (*fn)(void *ctx, const struct kap_topic_receiver *r), void *ctx);

struct kap_topic_stats {
    struct kap_str topic; /* borrowed for the call */
    uint64_t collected;
    size_t events, handlers;
    enum kap_level level;
};
void kap_topics_each_stats(struct kap_topics *ts, void (*fn)(void *ctx, const struct kap_topic_stats *s), void *ctx);

#endif
