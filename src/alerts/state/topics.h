/* The registry of topics: the state of every event ID, the handlers of each topic, and the responses of the API about
 * them.
 *
 * A topic exists from its first event or handler until it is deleted. The anonymous topic of an alert node's inline
 * handlers ("main:TASK:alert2") exists while the node is open. Its states are kept after that and restored when the
 * node opens again. Its handlers are kept for pending events.
 * The cost of an event does not depend on the number of events in a topic.
 *
 * The caller that applies events also stores topic state, and restores it at the start with kap_topics_load().
 * Definitions of handlers are stored elsewhere (the catalog) and added with kap_topics_put_handler().
 *
 * Ownership: one registry, owned by the daemon; arguments are copied or referenced.
 * Threads: kap_topics_apply() and kap_topics_tick() on the loop's thread only; all others from any thread. Callbacks
 * (store, publish) are made without locks held, on the calling thread. */
#ifndef KAP_ALERTS_STATE_TOPICS_H
#define KAP_ALERTS_STATE_TOPICS_H

#include "alerts/state/board.h"
#include "alerts/notify/escalation.h"
#include "base/clock.h"

struct kap_topics;

struct kap_topic_store { /* each may be NULL; the store reports its own failures */
    void *ctx;
    void (*delete_topic)(void *ctx, struct kap_str topic);
    void (*forget)(void *ctx, struct kap_str topic,
                   struct kap_str id); /* the state of an ID that did not change for a long time */
    void (*forget_handler)(void *ctx, struct kap_str topic,
                           struct kap_str id); /* its task was removed, and everything is delivered */
    /* A contact was sent a level of an alert: see alerts/notify/escalation.h. */
    void (*notified)(void *ctx, struct kap_str topic, struct kap_str id, struct kap_str contact,
                     const struct kap_contact_known *k);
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
    void (*foreseen)(void *env_ctx, struct kap_str topic, const struct kap_handler *h, const char *why);
    const struct kap_clock *clock; /* for the hours of handlers, and the age of loaded states; NULL: the system's */
    struct kap_board *board;       /* receives all states; NULL: there is none. Borrowed */
};

struct kap_topics *kap_topics_new(const struct kap_topics_options *opts);
void kap_topics_free(struct kap_topics *ts); /* NULL is fine */

/* ---- events ---- */

struct kap_topic_matches { /* IDs of handlers; can be reused for the next call */
    struct kap_str *ids;
    size_t n, cap;
    struct kap_str *in_order; /* those of them that get the events of all IDs in order */
    size_t nin_order, in_order_cap;
    bool lacks_script; /* see kap_topics_lacks_script() */
    struct kap_arena *arena;
};
void kap_topic_matches_done(struct kap_topic_matches *m);

/* Applies an event to its topic: sets ev->previous to the topic's level of that event ID and updates the state, runs
 * the matching internal handlers (on every member), and returns the IDs of the matching external ones, in the order of
 * their IDs (inline ones: of the script). None when ev->no_external. ret NULL: the event is silenced, only the state is
 * updated. If no handler was sent a problem, its end is marked as `quiet`. An event of a replay changes nothing if its
 * data are older than the state of its ID. An event that is out of order within its replica is sent to handlers with
 * the previous level of that replica, and does not change the state.
 * ev must not be shared with other threads before. `now_ns` is the clock of kap_topics_tick(). */
void kap_topics_apply(struct kap_topics *ts, struct kap_event *ev, int64_t now_ns, struct kap_topic_matches *ret);
/* A silenced event: only handlers that ignore silences are considered. */
void kap_topics_apply_silenced(struct kap_topics *ts, struct kap_event *ev, int64_t now_ns,
                               struct kap_topic_matches *ret);
/* Runs internal handlers whose time has come. Returns when to call it next; INT64_MAX: never. kap_topics_apply() may
 * make that time earlier: call kap_topics_next() after it. */
int64_t kap_topics_tick(struct kap_topics *ts, int64_t now_ns);
/* Internal handlers publish what they have collected, before the server stops. */
void kap_topics_finish(struct kap_topics *ts);
/* Passes each event that internal handlers have collected to `fn`, which must not use the topics. Another member takes
 * these items in the same order; they replace what its handlers have collected. False: the item is damaged. */
void kap_topics_each_collected(struct kap_topics *ts, int64_t now_ns, void (*fn)(void *ctx, struct kap_str item),
                               void *ctx);
bool kap_topics_take_collected(struct kap_topics *ts, struct kap_str item, int64_t now_ns);
int64_t kap_topics_next(struct kap_topics *ts);
size_t kap_topics_bytes(struct kap_topics *ts); /* the size of the events of all states */

/* ---- states that silences held back ---- */

/* While an ID is silenced its events are not sent to handlers. When the silence ends, handlers are sent the latest
 * event if its level differs from the one that they were sent before. */
bool kap_topics_any_unsent(struct kap_topics *ts);
/* The latest events of such IDs. `quiet` is set, and `previous` is the level that handlers were sent last. The caller
 * owns the array and the references in it. */
struct kap_event **kap_topics_unsent(struct kap_topics *ts, size_t *n);
/* The latest event of an ID was to be sent again, because handlers may have received an older one last, but is silenced: it counts as unsent. */
void kap_topics_hold_back(struct kap_topics *ts, const struct kap_event *ev);
/* Releases one of these events to handlers. *ret is as for kap_topics_apply(). False: the event is not one of these. */
bool kap_topics_release(struct kap_topics *ts, struct kap_event *ev, int64_t now_ns, struct kap_topic_matches *ret);

/* ---- what single handlers are sent later: see alerts/state/receivers.h ---- */

/* An endpoint has accepted the event, or rejected it permanently. */
void kap_topics_answered(struct kap_topics *ts, const struct kap_event *ev, struct kap_str handler, bool refused);
struct kap_topic_due { /* strings are in the arena */
    struct kap_str topic, id, handler;
    /* The handler escalates the alert: its contacts are to be notified, if it is their turn. Else `schedule` is empty. */
    struct kap_str schedule;
    enum kap_level level;
};
/* States that have to be sent to a handler now: its hours have begun, it was changed after it had rejected them, or a
 * repetition is due. Only repetitions that became due after `since_s` and until `now_s` are included, by the clock of
 * kap_topics_tick() in seconds; `since_s` 0: none. */
struct kap_topic_due *kap_topics_due(struct kap_topics *ts, uint32_t since_s, uint32_t now_s, struct kap_arena *arena,
                                     size_t *n);
bool kap_topics_may_be_due(struct kap_topics *ts); /* cheap */
/* Sends the latest event of its ID to one of these handlers: *ret has that handler, or none. */
void kap_topics_send_state(struct kap_topics *ts, struct kap_event *ev, struct kap_str handler, bool is_silenced,
                           struct kap_topic_matches *ret);
/* The leader has accepted the event for the handler. */
void kap_topics_was_sent(struct kap_topics *ts, const struct kap_event *ev, struct kap_str handler);

/* ---- escalation: see alerts/notify/escalation.h ---- */

void kap_topics_escalation(struct kap_topics *ts, const struct kap_escalation *escalation); /* borrowed; NULL: none */
const struct kap_escalation *kap_topics_escalates(const struct kap_topics *ts);
struct kap_contact_known kap_topics_contact(struct kap_topics *ts, struct kap_str topic, struct kap_str contact,
                                            struct kap_str event_id);
/* Sets when the escalation is due again (kap_topics_due()), by the wall clock; 0: it is over. */
void kap_topics_escalate_at(struct kap_topics *ts, const struct kap_topic_due *d, int64_t at_ns);

/* ---- states ---- */

/* The state of an event ID; strings only if there is an arena for copies. False: there is no state. */
bool kap_topics_state(struct kap_topics *ts, struct kap_str topic, struct kap_str event_id, struct kap_event_state *ret,
                      struct kap_arena *arena);
/* Appends the latest event of that ID in binary form (alerts/state/event.h), which is the whole state. */
bool kap_topics_pack(struct kap_topics *ts, struct kap_str topic, struct kap_str event_id, struct kap_buf *ret);
/* The initial state of an event ID of an alert node. It is the state that the same group of the task had in the node's
 * anonymous topic, else in the named one, else in that of another node of the task, as the numbers of nodes may have
 * changed. It is copied to the anonymous topic. *ret has no strings. */
bool kap_topics_restore(struct kap_topics *ts, const struct kap_alert_of *who, struct kap_event_state *ret);
/* Sets a state from the latest event of its ID: at the start for each stored state, and for states from another
 * member. */
void kap_topics_load(struct kap_topics *ts, struct kap_str topic, struct kap_event *last);

/* ---- topics ---- */

/* The number of handlers that an alert node gets from the configuration: kinds whose section is enabled and `global`,
 * unless the script has a handler of that kind. *changes_only: one such section has `state-changes-only`, whether the
 * script has that kind or not. */
size_t kap_topics_globals(struct kap_topics *ts, const struct kap_graph_node *node, bool *changes_only);
/* Opens the anonymous topic of an alert node. Handlers get the IDs "slack0", "post1", ..: the kind and the position in
 * the script, followed by the global ones. Opening it again replaces them. */
enum kap_status kap_topics_open(struct kap_topics *ts, struct kap_str topic, const struct kap_graph_node *node,
                                struct kap_error *err);
void kap_topics_close(struct kap_topics *ts, struct kap_str topic);
/* The named topic of an alert node, which gets its events in addition to the anonymous one; "": there is none, or the
 * node's handlers are not known. */
struct kap_str kap_topics_named(struct kap_topics *ts, struct kap_str anonymous);
/* Whether the event is for handlers in the script of a task that does not run here, and these handlers are not known.
 * The task runs on other members, was changed there, or ended before the server was started. */
bool kap_topics_lacks_script(struct kap_topics *ts, const struct kap_event *ev);
/* Adds these handlers, from the node as it is in the run of the task that began at `run_ns`. */
enum kap_status kap_topics_recall(struct kap_topics *ts, struct kap_str topic, const struct kap_graph_node *node,
                                  int64_t run_ns, struct kap_error *err);
/* Then finds the handlers of an event that was applied before. */
void kap_topics_match(struct kap_topics *ts, const struct kap_event *ev, struct kap_topic_matches *ret);
/* Whether the topic has defined handlers or events. */
bool kap_topics_knows(struct kap_topics *ts, struct kap_str topic);
/* Deletes the topic with its states, but not the definitions of its handlers. Unknown topics are ignored. */
void kap_topics_delete(struct kap_topics *ts, struct kap_str topic);
/* Deletes the topics of the alert nodes of a deleted task, whose last run began at `last_run_ns`. Topics that a new
 * task with the same ID has used already are kept. */
void kap_topics_forget_task(struct kap_topics *ts, struct kap_str task, int64_t last_run_ns);
/* Whether handlers in the task's script have open incidents. */
bool kap_topics_owes_ends(struct kap_topics *ts, struct kap_str task);

/* ---- handlers ---- */

/* Validates a definition. Messages are those of the reference, without "failed to create handler: ". `create`: an
 * existing ID is an error as well (KAP_EEXIST). */
enum kap_status kap_topics_check_handler(struct kap_topics *ts, const struct kap_handler_spec *spec, bool create,
                                         struct kap_error *err);
bool kap_topics_sends_incidents(const struct kap_topics *ts, const struct kap_handler_spec *spec);
/* Adds or replaces a handler. */
enum kap_status kap_topics_put_handler(struct kap_topics *ts, const struct kap_handler_spec *spec,
                                       struct kap_error *err);
/* False: there is no such handler. */
bool kap_topics_delete_handler(struct kap_topics *ts, struct kap_str topic, struct kap_str id);
/* A reference to the instance, for delivery: the defined one, else a retired one (alerts/notify/retired.h). NULL: there is
 * none. */
struct kap_handler *kap_topics_handler(struct kap_topics *ts, struct kap_str topic, struct kap_str id);
void kap_topics_env(const struct kap_topics *ts, const struct kap_handler_type *type, struct kap_handler_env *ret);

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
};
struct kap_topic_receiver { /* borrowed for the call */
    struct kap_str id;
    const char *kind, *match;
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
