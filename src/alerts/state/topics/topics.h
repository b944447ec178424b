/* The registry of topics. A topic is a named channel that receives alert events, and whose handlers send notifications
 * about them. The registry has the handlers of each topic and the alert table (table.h) with the latest state of every
 * event ID, and it writes the API's responses about both. The cost of an event does not depend on the number of event
 * IDs in its topic.
 *
 * There are two ways to get a handler. A *defined* handler has a definition in the catalog, and is added with
 * kap_topics_put_handler(). An *inline* handler is written in a task's script. An *internal* handler (`publish`,
 * `aggregate`) passes events on to other topics instead of notifying an endpoint.
 *
 * A topic exists from its first event or handler until it is deleted. The inline handlers of an alert node have an
 * *anonymous* topic such as "main:TASK:alert2", which exists while the node is open. Its states are kept after that,
 * and are restored when the node opens again. Its handlers are kept for pending events.
 *
 * The registry does no I/O. The table's driver stores the rows.
 *
 * Ownership: the daemon owns one registry. Arguments are copied or referenced. Threads: kap_topics_tick() runs only on
 * the driver's thread, and the other functions on any thread. The callbacks of the store and for publishing are made on
 * the calling thread, without locks held. */
#ifndef KAP_ALERTS_STATE_TOPICS_H
#define KAP_ALERTS_STATE_TOPICS_H

#include "alerts/state/events/changes.h"
#include "alerts/state/table/table.h"
#include "base/time/clock.h"

struct kap_topics;

/* Callbacks that keep the stored data in line with the registry. Each may be NULL. The store reports its own
 * failures. */
struct kap_topic_store {
    void *ctx;
    void (*delete_topic)(void *ctx, struct kap_str topic);
    /* Deletes the stored state of an event ID that has been OK and unchanged for a long time. */
    void (*forget_state)(void *ctx, struct kap_str topic, struct kap_str id);
    /* Deletes what is stored about a handler that was removed, as with its task, and has delivered everything. */
    void (*forget_handler)(void *ctx, struct kap_str topic, struct kap_str id);
    /* Reports a loaded alert that ended too long ago for the list of recent alerts. */
    void (*report_old_alert)(void *ctx, const struct kap_event *ev);
    /* Returns whether no event waits for any handler. kap_topics_tick() calls it. */
    bool (*all_delivered)(void *ctx);
};

struct kap_topics_options {
    /* The available kinds of handlers. The array ends with NULL. */
    const struct kap_handler_type *const *types;
    struct kap_topic_store store;
    /* States that have been OK and unchanged for this long are deleted. With 0 they are kept. */
    int64_t forget_after_ns;
    /* A repetition of an open-ended alert counts as a new outage this long after its acknowledgement
     * (escalation/repetitions.h). With 0 it never does. */
    int64_t new_outage_after_ns;
    /* Whether states outlast the run of their task. If not, the states of closed anonymous topics are deleted, and
     * nothing is stored. */
    bool persist;
    /* Fills in the environment for handlers of this type. Its data must stay valid until the registry and the
     * dispatcher are freed. */
    void (*env)(void *ctx, const struct kap_handler_type *type, struct kap_handler_env *ret);
    void *env_ctx;
    /* Reports a new handler whose events cannot be delivered, according to the precheck() of its type. It is called on
     * any thread, without locks, and may be NULL. */
    void (*precheck_failed)(void *env_ctx, struct kap_str topic, const struct kap_handler *h, const char *why);
    /* NULL selects the system's clock. */
    const struct kap_clock *clock;
    struct kap_alert_table_driver driver;
    /* Silences and acknowledgements. The pointer is borrowed, and may be NULL. */
    struct kap_silences *silences;
    /* Queue that receives the changes of level. The pointer is borrowed, and may be NULL. */
    struct kap_alert_changes *changes;
};

/* Creates an empty set of topics. `opts` is copied, and without a clock in it the system's is used. */
struct kap_topics *kap_topics_new(const struct kap_topics_options *opts);
void kap_topics_free(struct kap_topics *ts); /* Accepts NULL. */

/* Sets the callbacks through which handlers that escalate find people and on-call schedules. The struct is copied. NULL
 * removes them. */
void kap_topics_set_schedules(struct kap_topics *ts, const struct kap_schedules *schedules);

/* --- Internal handlers and periodic work --- */

/* Runs the internal handlers whose time has come, compacts states and frees retired handlers. Returns the time of the
 * next call, or INT64_MAX if none is needed. kap_topics_apply() may make that time earlier, so call
 * kap_topics_get_next_tick() after it. */
int64_t kap_topics_tick(struct kap_topics *ts, int64_t now_ns);
/* Makes the internal handlers publish what they have collected. Call it before the server stops. */
void kap_topics_finish(struct kap_topics *ts);
/* Notifies a follower's internal handlers that the leader has logged an event without a task. The leader's copy of a
 * handler may have published it, as `aggregate` does. */
void kap_topics_note_published(struct kap_topics *ts, const struct kap_event *ev, int64_t now_ns);
/* Calls `fn` with an encoded item for each event that internal handlers have collected, for a member that joins. `fn`
 * must not call the registry. */
void kap_topics_each_collected(struct kap_topics *ts, int64_t now_ns, void (*fn)(void *ctx, struct kap_str item),
                               void *ctx);
/* Loads an item that kap_topics_each_collected() made on another member. The items must come in the same order, and
 * replace what the handlers have collected here. Returns false if the item is damaged. */
bool kap_topics_load_collected(struct kap_topics *ts, struct kap_str item, int64_t now_ns);
/* Returns when kap_topics_tick() must be called next, or INT64_MAX. */
int64_t kap_topics_get_next_tick(struct kap_topics *ts);
size_t kap_topics_count_bytes(struct kap_topics *ts); /* Returns the total size of the events that the states store. */

/* --- States of event IDs --- */

/* Gets the state of an event ID, and returns false if there is none. Its message, details and duration are set only if
 * an arena for the copies is given. */
bool kap_topics_get_state(struct kap_topics *ts, struct kap_str topic, struct kap_str event_id,
                          struct kap_event_state *ret, struct kap_arena *arena);
/* Appends the latest event of the ID in encoded form (alerts/state/events/event.h). Returns false if there is none. */
bool kap_topics_get_encoded_event(struct kap_topics *ts, struct kap_str topic, struct kap_str event_id,
                                  struct kap_buf *ret);

/* --- Topics --- */

/* Returns the number of global handlers that an alert node gets from the configuration: one for each kind whose section
 * is enabled and `global`, unless the script has a handler of that kind. Sets `*changes_only` if any such section has
 * `state-changes-only`, whether or not the script has that kind. */
size_t kap_topics_count_globals(struct kap_topics *ts, const struct kap_graph_node *node, bool *changes_only);
/* Opens the anonymous topic of an alert node, and creates its handlers. Their IDs are the kind and the position in the
 * script ("slack0", "post1"), and the global handlers follow. Opening the topic again replaces them. */
enum kap_status kap_topics_open(struct kap_topics *ts, struct kap_str topic, const struct kap_graph_node *node,
                                struct kap_error *err);
/* Closes an anonymous topic when its node stops, and hides it from the API. */
void kap_topics_close(struct kap_topics *ts, struct kap_str topic);
/* Returns whether the event is for the inline handlers of a task that does not run on this member, and these handlers
 * are not loaded. That happens if the task runs on other members, was changed there, or stopped before this server
 * started. */
bool kap_topics_lacks_inlines(struct kap_topics *ts, const struct kap_event *ev);
/* Loads the inline handlers of a task that does not run on this member. `node` is the alert node as it is in the run
 * that began at `run_ns`. */
enum kap_status kap_topics_load_inlines(struct kap_topics *ts, struct kap_str topic, const struct kap_graph_node *node,
                                        int64_t run_ns, struct kap_error *err);
/* Returns whether the topic is listed in the API or has defined handlers. */
bool kap_topics_has_topic(struct kap_topics *ts, struct kap_str topic);
/* Deletes the topic with its states, but not the definitions of its handlers. An unknown topic is ignored. This applies
 * a deletion that the leader has logged, so the store is not called. Users request a deletion with
 * kap_command_delete_topic(). */
void kap_topics_delete(struct kap_topics *ts, struct kap_str topic);
/* Deletes the rows of all topics on a single server, and reports that to the store. Handlers stay. */
void kap_topics_delete_all(struct kap_topics *ts);
/* Asks the leader to delete the anonymous topics of a deleted task, whose last run began at `last_run_ns`. Each member
 * calls it when it learns of the deletion. The task's rows stay until the replicated log has the leader's decision. */
void kap_topics_forget_task(struct kap_topics *ts, struct kap_str task, int64_t last_run_ns);
/* Returns whether the task's inline handlers have opened incidents or notified people, so that recoveries are still
 * due. */
bool kap_topics_has_due_recoveries(struct kap_topics *ts, struct kap_str task);

/* --- Handlers --- */

/* Validates the definition of a handler. The error messages are those of Kapacitor 1.5.7, without the prefix "failed to
 * create handler: ". With `create`, an ID that exists already fails with KAP_EEXIST. */
enum kap_status kap_topics_check_handler(struct kap_topics *ts, const struct kap_handler_spec *spec, bool create,
                                         struct kap_error *err);
/* Returns whether the definition has `deliver: incident`, explicitly or as the default of its kind. */
bool kap_topics_sends_incidents(const struct kap_topics *ts, const struct kap_handler_spec *spec);
/* Returns whether the topic exists and has a handler, either from a task's script or from a definition. */
bool kap_topics_has_handlers(struct kap_topics *ts, struct kap_str topic);
/* Adds a defined handler, or replaces the one with the same topic and ID. */
enum kap_status kap_topics_put_handler(struct kap_topics *ts, const struct kap_handler_spec *spec,
                                       struct kap_error *err);
/* Removes a defined handler, which still makes its pending deliveries. Returns false if there is no such handler. */
bool kap_topics_delete_handler(struct kap_topics *ts, struct kap_str topic, struct kap_str id);
/* Returns a new reference to the handler that makes the deliveries for this ID, or NULL if there is none or it is
 * disabled. It may be a handler of the topic, a contact of a person, a removed handler
 * (alerts/notify/retired_handlers.h), or a former destination to which a recovery is due. */
struct kap_handler *kap_topics_find_handler(struct kap_topics *ts, struct kap_str topic, struct kap_str id);
/* Returns whether the handler `id` has the same destination as `former`, which was removed and still makes its pending
 * deliveries. That is the case after a rename. */
bool kap_topics_is_successor(struct kap_topics *ts, struct kap_str topic, struct kap_str id, struct kap_str former);
/* Fills in the environment, such as the configuration section, that handlers of this type run with. */
void kap_topics_get_env(struct kap_topics *ts, const struct kap_handler_type *type, struct kap_handler_env *ret);

/* --- Responses of the API; KAP_EINVAL becomes status 400, KAP_ENOTFOUND 404, and other errors 500 --- */

/* Writes {"link":..,"topics":[..]} with the topics that match the glob `pattern` and have at least `min_level`. An
 * empty pattern or level selects all. `self` is the link of the response. `with_handlers` includes the deleted topics
 * that still have defined handlers. */
enum kap_status kap_topics_list_json(struct kap_topics *ts, const char *self, struct kap_str pattern,
                                     struct kap_str min_level, bool with_handlers, struct kap_json *j,
                                     struct kap_error *err);
/* Writes one topic with its level and links. */
enum kap_status kap_topics_topic_json(struct kap_topics *ts, struct kap_str topic, struct kap_json *j,
                                      struct kap_error *err);
/* Writes {"link":..,"topic":..,"events":[..]} with the states that have at least `min_level`. The details are optional,
 * because they are the largest part. */
enum kap_status kap_topics_events_json(struct kap_topics *ts, struct kap_str topic, struct kap_str min_level,
                                       bool with_details, struct kap_json *j, struct kap_error *err);
/* Writes the state of one event ID, with its details. */
enum kap_status kap_topics_event_json(struct kap_topics *ts, struct kap_str topic, struct kap_str event_id,
                                      struct kap_json *j, struct kap_error *err);
/* Sets `*ret` to the topic and ID of each alert whose level is not OK, sorted by both in byte order, and returns their
 * number. The caller frees the array, whose strings are in the arena. */
size_t kap_topics_list_open_names(struct kap_topics *ts, struct kap_arena *arena, struct kap_row_name **ret);
/* Writes {"link":..,"topic":..,"handlers":[..]} with the defined handlers whose IDs match the pattern. Inline handlers
 * are not listed. */
enum kap_status kap_topics_handlers_json(struct kap_topics *ts, const char *self, struct kap_str topic,
                                         struct kap_str pattern, struct kap_json *j, struct kap_error *err);
/* Writes the definition of one handler. */
enum kap_status kap_topics_handler_json(struct kap_topics *ts, struct kap_str topic, struct kap_str id,
                                        struct kap_json *j, struct kap_error *err);

/* Calls `fn` for each defined or inline handler of all topics. `fn` must not call the registry. */
void kap_topics_each_handler(struct kap_topics *ts,
                             void (*fn)(void *ctx, struct kap_str topic, struct kap_str id, const char *kind),
                             void *ctx);

/* Why a handler is not sent an event. */
enum kap_unsent_reason {
    /* The event is sent, or was sent before. */
    KAP_UNSENT_NO_REASON,
    /* [alert] disable-handlers names the handler's kind. */
    KAP_UNSENT_DISABLED,
    /* The time is outside the handler's `hours`. */
    KAP_UNSENT_HOURS,
    /* The endpoint refused the latest notification. */
    KAP_UNSENT_REFUSED,
    /* The handler's `match` excludes the event, or the handler waits for its group or for the next event. */
    KAP_UNSENT_MATCH,
    /* The escalation has not reached this contact yet. */
    KAP_UNSENT_TURN,
    /* Another alert inhibits this one. */
    KAP_UNSENT_INHIBITED,
    /* The alert's task is disabled or deleted. */
    KAP_UNSENT_STOPPED,
    /* The handler sends nothing itself, but has passed the event on to other topics. */
    KAP_UNSENT_PASSED_ON,
};

/* A handler or contact, and why it is not sent an event. The strings are valid only during the callback. */
struct kap_topic_receiver {
    struct kap_str id;
    const char *kind;
    const char *mismatch; /* Explanation for the user, with the reasons MATCH, INHIBITED and PASSED_ON. */
    enum kap_unsent_reason reason;
};
/* Calls `fn` for each handler of the topic, with the reason why it is not sent the latest event of the ID. `fn` must
 * not call the registry. */
void kap_topics_each_receiver(struct kap_topics *ts, struct kap_str topic, struct kap_str event_id,
                              void (*fn)(void *ctx, const struct kap_topic_receiver *r), void *ctx);
/* Does the same as kap_topics_each_receiver() for an event from the history. The handlers' hours are checked at
 * `wall_ns`. */
void kap_topics_each_past_receiver(struct kap_topics *ts, const struct kap_event *ev, int64_t wall_ns,
                                   void (*fn)(void *ctx, const struct kap_topic_receiver *r), void *ctx);

/* Statistics of one topic. */
struct kap_topic_stats {
    /* Name of the topic. It is valid only during the callback. */
    struct kap_str topic;
    /* Number of events that the topic has received. */
    uint64_t collected;
    /* Number of event IDs with a state, and number of handlers. */
    size_t events, handlers;
    /* Highest level of the states. */
    enum kap_level level;
};

/* Calls `fn`, without the lock, for each topic that the API lists, in the order of their names. */
void kap_topics_each_stats(struct kap_topics *ts, void (*fn)(void *ctx, const struct kap_topic_stats *s), void *ctx);

#endif
