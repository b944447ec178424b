/* Declarations that the files of the alert table share. table.h explains the table and is its public interface, and
 * active_alert.h has its main data structure. Unless a comment says otherwise, each function is called on the driver's
 * thread or by a query, with the lock of the topics held.
 *
 * active_alert.h defines the terms. A row is usually passed as its active alert, named `o`, and an entry of its
 * notification log is named `r`. Two further terms are used here:
 * - One *alert* of an alert node may have rows in several topics: the node's anonymous topic (for the handlers in its
 *   script), its named topic, and the topics that it is published to.
 * - The *representative event* of a row is an event with the row's level. It is the latest event, unless several
 *   sources share the event ID and the latest event came from one with a lower level. */
#ifndef KAP_ALERTS_STATE_TABLE_INTERNAL_H
#define KAP_ALERTS_STATE_TABLE_INTERNAL_H

#include "alerts/state/events/rule.h"
#include "alerts/state/topics/topics_internal.h"

/* Why a row is muted. Variables named `mutes` have a set of these bits. */
enum kap_mute_reason { KAP_MUTED_SILENCE = 1, KAP_MUTED_ACKNOWLEDGED = 2, KAP_MUTED_INHIBITED = 4 };

/* --- Effects --- */

/* A call to the driver that was decided under the lock, and is made after the lock is released. */
struct kap_effect {
    /* Selects the driver's callback: notify(), changed(), raise() or copy_acknowledgement(). */
    enum { KAP_EFFECT_NOTIFY, KAP_EFFECT_CHANGED, KAP_EFFECT_RAISE, KAP_EFFECT_COPY_ACK } kind;
    /* Reference to the event that is sent or raised. */
    struct kap_event *ev;
    /* Reference to the internal handler that gets the event, or NULL if `handler` names an external one. */
    struct kap_handler *internal;
    /* For a notification, the handler's ID and the note for followers. For a copied acknowledgement, `by` and `note`
     * are its author and comment, and it is limited to the receiver `handler` and to `filter`. */
    struct kap_str handler, by, note, filter;
    struct kap_row_name row;
    /* For a change or the page of a brief alert, the time of the row's latest event. For a copied acknowledgement, its
     * expiry. */
    int64_t time_ns;
};

/* A list of effects, in the order in which they are run. */
struct kap_effects {
    struct kap_effect *v;
    size_t n, cap;
    struct kap_arena *arena; /* Owns the strings of the effects. It is NULL while the list is empty. */
};

/* The context in which the leader reconciles one row. Variables of this type are named `v`. */
struct kap_reconcile {
    struct kap_topics *ts;
    struct kap_active_alert *alert;
    /* Receives the calls to the driver. */
    struct kap_effects *effects;
    /* Wall-clock time. It is later than all times in the row's notification log and escalations. */
    int64_t now_ns;
    /* Earliest time at which something else may become due. The row's timer is set to it. */
    int64_t wake_ns;
    /* Open alerts that began earlier in the same incident, if the driver was asked for them. */
    struct kap_row_name *earlier_alerts;
    size_t nearlier_alerts;
    /* The topics of the task that the row's problem is about, if it needs a stand-in (stand_ins.h). */
    struct kap_strings task_topics;
    /* The storm that the row belongs to, according to the driver. */
    struct kap_storm storm;
    /* The alert is about to end (brief_alerts.h), so its pages cannot wait for a storm to form. */
    bool is_ending;
    /* The new event about which the leader decides, or NULL if it is reconciling. */
    struct kap_event *event;
    /* The remaining fields are caches that the kap_reconcile_get_*() functions fill on first use. */
    struct kap_event *latest, *representative;
    unsigned mutes;
    bool has_cached_mutes;
};

/* --- rows.c: active alerts in the table, and their indexes --- */
/* Returns the active alert of the row, or NULL if the row does not exist or has none. */
struct kap_active_alert *kap_row_find(struct kap_topics *ts, struct kap_str topic, struct kap_str id);
/* Returns the row's topic and event ID, which are borrowed. */
struct kap_row_name kap_row_get_name(const struct kap_active_alert *o);
/* Makes `o` the active alert of the state and adds it to the indexes. The table takes ownership. */
void kap_row_attach(struct kap_topics *ts, struct kap_topic *t, struct kap_state *st, struct kap_active_alert *o);
/* Returns the active alert of the state. If it has none, attaches an empty one with this rule. */
struct kap_active_alert *kap_row_ensure_active_alert(struct kap_topics *ts, struct kap_topic *t, struct kap_state *st,
                                                     const struct kap_sym *rule);
/* These two change the rule or the level of the row, and update the indexes and counts that depend on it. */
void kap_row_set_rule(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_sym *rule);
void kap_row_set_level(struct kap_topics *ts, struct kap_active_alert *o, enum kap_level level, int64_t time_ns,
                       int64_t wall_ns);
/* Updates the indexes and the list of ended alerts. Call it after each change of an active alert. */
void kap_row_note_change(struct kap_topics *ts, struct kap_active_alert *o);
/* Frees the active alerts that ended an hour ago, and the oldest ended ones if there are too many. */
void kap_rows_expire(struct kap_topics *ts, int64_t wall_ns);
/* Returns the wall-clock time at which the oldest ended alert expires, or INT64_MAX. */
int64_t kap_rows_get_next_expiry(const struct kap_topics *ts);
/* Iterates over the rows of the same alert as `o`, including `o`. Set `*at` to 0 first. Returns NULL at the end. */
struct kap_active_alert *kap_row_next_of_alert(const struct kap_topics *ts, const struct kap_active_alert *o,
                                               size_t *at);
/* Iterates in the same way over all rows with this task and event ID, whichever node raised them. */
struct kap_active_alert *kap_row_next_of_task(const struct kap_topics *ts, struct kap_str task, struct kap_str id,
                                              size_t *at);
/* Returns the row's representative event in encoded form. The result is valid until the next event is read from the
 * table. */
struct kap_str kap_row_get_representative(struct kap_topics *ts, const struct kap_active_alert *o);
/* Decodes an event of the row, and gives it the row's topic, ID and rule. The caller owns the result. It is never NULL,
 * because damaged data gives an empty event. */
struct kap_event *kap_row_decode_event(const struct kap_active_alert *o, struct kap_str bytes);
/* Returns the other topic of the row's alert node: the named one for a row in the anonymous one, and vice versa.
 * Returns NULL if there is none. */
const struct kap_sym *kap_row_get_other_topic(const struct kap_active_alert *o);

/* --- sources.c: the groups and firings that keep a row open --- */
/* Returns the key of the source for a group of a task, or 0 if both are empty. */
uint64_t kap_alert_source_make_key(struct kap_str task, struct kap_str group);
/* Returns the source that an event with this rule and key continues, or NULL. It may be from an earlier run of the
 * task. */
struct kap_alert_source *kap_alert_source_find(const struct kap_active_alert *o, const struct kap_sym *rule,
                                               uint64_t key);
/* Returns whether an earlier run raised the source with the same id() and topic(), and the node with `rule` has not
 * continued it yet. */
bool kap_alert_source_is_of_old_run(const struct kap_alert_source *s, const struct kap_sym *rule);
/* Frees the source's copy of its latest event. */
void kap_alert_source_forget_event(struct kap_alert_source *s);
/* These two add a group to the index by source and to the count of inhibitors, or remove it. They ignore firings. */
void kap_alert_source_index(struct kap_topics *ts, struct kap_active_alert *o, struct kap_alert_source *s);
void kap_alert_source_unindex(struct kap_topics *ts, struct kap_active_alert *o, struct kap_alert_source *s);
/* Removes the source from the indexes and from the row. The row's level is not updated. */
void kap_alert_source_drop(struct kap_topics *ts, struct kap_active_alert *o, struct kap_alert_source *s);
/* Copies the row's latest event to the source that raised it, if `ev` comes from another source. Call it before `ev`
 * replaces the row's state. */
void kap_sources_prepare(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_event *ev);
/* Updates the sources and the level of the row. Call it after `ev` has replaced the row's state. */
void kap_sources_apply_event(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_event *ev,
                             int64_t wall_ns);
/* Returns the source's latest event, which the caller owns, or NULL if that event was not kept. */
struct kap_event *kap_alert_source_decode_event(struct kap_topics *ts, const struct kap_active_alert *o,
                                                const struct kap_alert_source *s);
/* Assigns the source to another alert node or run, and updates the indexes. */
void kap_alert_source_set_rule(struct kap_topics *ts, struct kap_active_alert *o, struct kap_alert_source *s,
                               const struct kap_sym *rule);
/* Ends each source for which `reason` returns a text, and adds the recoveries to `effects`. The message of a recovery
 * is "ID: REASON". If the text is empty, the message stays as it was. */
void kap_sources_end(struct kap_topics *ts, struct kap_active_alert *o, struct kap_effects *effects,
                     const char *(*reason)(void *ctx, const struct kap_alert_source *s), void *ctx);
/* Like kap_sources_end(), but the recoveries have the time `time_ns` instead of the present one. */
void kap_sources_end_at(struct kap_topics *ts, struct kap_active_alert *o, int64_t time_ns, struct kap_effects *effects,
                        const char *(*reason)(void *ctx, const struct kap_alert_source *s), void *ctx);

/* --- inhibitors.c: inhibition by categories --- */
/* Computes what the source inhibits from its rule and the event's tags. The source must not be counted as an inhibitor
 * at this time. */
void kap_inhibitor_set(struct kap_alert_source *s, const struct kap_event *ev);
/* Counts the source as an open inhibitor, or stops counting it. A source whose task is stopped is not counted. */
void kap_inhibitor_update_count(struct kap_topics *ts, struct kap_alert_source *s, bool is_open);
/* Returns whether an open alert inhibits the event, by its category or by its labels. */
bool kap_inhibitors_mute_event(const struct kap_topics *ts, const struct kap_event *ev);

/* --- inhibitions.c: inhibition by labels --- */
/* Updates the row in the indexes of the inhibitions. Call it after each change of the row's level, labels or tasks.
 * `latest` is the row's latest event if the caller has it decoded, and NULL otherwise. */
void kap_inhibitions_index_row(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_event *latest);
/* Removes the row from the indexes of all inhibitions. */
void kap_inhibitions_unindex_row(struct kap_topics *ts, const struct kap_active_alert *o);
/* Returns a row that inhibits the event by its labels, or NULL. Stores the ID of the inhibition in `ret_id`, unless
 * that is NULL. */
const struct kap_active_alert *kap_inhibitions_find_source(const struct kap_topics *ts, const struct kap_event *ev,
                                                           struct kap_str *ret_id);
/* Frees the indexes of all inhibitions, and the table's map of them. */
void kap_inhibitions_free_all(struct kap_topics *ts);

/* --- mutes.c: what holds notifications back --- */
/* Stores the topics whose silences apply to the row, and returns their number. They are the row's own topic, the other
 * topic of its alert node, and the topic that it was moved from. */
size_t kap_due_get_silence_topics(const struct kap_active_alert *o, const struct kap_sym *ret[3]);
/* Returns the reasons (enum kap_mute_reason) why the event is muted, or 0. `o` is NULL if the row has no active
 * alert. */
unsigned kap_due_get_mutes(struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_event *ev,
                           int64_t wall_ns);
/* Returns whether these reasons keep notifications from the handler. A handler with `ignore-silences` is muted only by
 * inhibition. */
bool kap_due_is_muted(const struct kap_handler *h, unsigned mutes);
/* Calls `fn` with the acknowledgement that the row has in any topic of its alert node, and returns false if there is
 * none. If `wall_ns` is 0, an acknowledgement also counts if it has expired or the alert has become worse. */
bool kap_due_find_acknowledgement(struct kap_topics *ts, const struct kap_active_alert *o, int64_t wall_ns,
                                  void (*fn)(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a),
                                  void *ctx);
/* Returns whether the handler is within its `hours`. If it is not, the row is reconciled again at the next full
 * minute. */
bool kap_due_check_hours(struct kap_reconcile *v, const struct kap_handler *h);

/* --- What is due to a destination (due_notifications.h has the steps, and names their files) --- */
/* The state that a destination should have. */
struct kap_wanted {
    /* Bits (1 << level) of the levels of which any will do. */
    unsigned levels;
    /* The destination is notified even if it has such a level, as for a reminder or its turn in an escalation. */
    bool sends_anyway;
};

/* The next request for a destination. It needs none, has to wait, is not to be sent the level, or is sent it now. */
enum kap_request { KAP_REQUEST_NONE, KAP_REQUEST_WAIT, KAP_REQUEST_SKIP, KAP_REQUEST_SEND };

/* The state of one pass in which each handler of a topic looks up its notification log entry once. It keeps the cost
 * of the pass linear in the number of handlers. It is initially zero. */
struct kap_nflog_pass {
    /* Index at which the next search begins. Entries are usually in the order of their handlers. */
    size_t next;
    /* Number of entries that the pass has appended. No later handler needs to search them. */
    size_t nadded;
    /* Whether the row has entries whose handler was removed or has another address. */
    enum { KAP_ORPHANS_UNKNOWN, KAP_ORPHANS_NONE, KAP_ORPHANS_SOME } orphans;
};

/* The context in which the leader decides which handlers get an event. */
struct kap_new_event {
    struct kap_topic *topic;
    /* The row, with the event and its mutes. Its `alert` is NULL if it has no active alert. */
    struct kap_reconcile row;
    /* Level of the row before the event. */
    enum kap_level level_before;
    struct kap_nflog_pass pass;
};

/* The next two functions decide whether the handler gets a new event, or one that kap_topics_repeat() repeats, and
 * record the request. The caller sends the event, and has the row reconciled if a handler waits. */
enum kap_request kap_due_decide_event(struct kap_new_event *e, struct kap_handler *h);
enum kap_request kap_due_decide_repetition(struct kap_new_event *e, struct kap_handler *h);
/* Ends the pending requests that the driver no longer has. */
void kap_due_detect_lost_requests(struct kap_reconcile *v);
/* Sends what is due to the handlers of the row's topic, and the recoveries that are due to contacts and former
 * destinations. */
void kap_due_reconcile(struct kap_reconcile *v);
/* Creates the notification log of a row with `is_nflog_assumed`, as if each handler had been sent `assumed_level`.
 * Returns false for other rows, which it leaves alone. */
bool kap_due_assume_nflog(struct kap_topics *ts, struct kap_active_alert *o, int64_t wall_ns);
/* Returns the entry for the present destination of a handler or contact, even after a rename or a change of address.
 * If there is none, it adds one with `creates`, and otherwise returns NULL. */
struct kap_nflog_entry *kap_due_get_entry(struct kap_reconcile *v, struct kap_nflog_pass *pass,
                                          const struct kap_handler *h, bool creates);
/* Returns whether the handler still sends this alert to the entry's destination. */
bool kap_due_has_destination(struct kap_reconcile *v, const struct kap_handler *h, const struct kap_nflog_entry *r);
/* Returns whether the handler's `match` accepts the row, as if the row had changed from `level_before`. */
bool kap_due_matches(struct kap_reconcile *v, struct kap_handler *h, enum kap_level level_before);
/* Returns whether the entry's latest request was refused, and neither the handler nor its service was changed since. A
 * reminder or a new event is still sent then. `h` is NULL if the handler no longer exists. */
bool kap_due_is_refusal_final(const struct kap_nflog_entry *r, const struct kap_handler *h);
/* Returns whether the destination lacks what it should have. A level that it has refused does not count, until the
 * handler or the configuration of its service changes. */
bool kap_due_lacks(const struct kap_nflog_entry *r, const struct kap_handler *h, struct kap_wanted wanted);
/* Records the request with this tag in the entry. `h` is NULL for a former destination. */
void kap_due_record_request(const struct kap_reconcile *v, struct kap_nflog_entry *r, const struct kap_handler *h,
                            enum kap_level level, uint32_t tag);
/* Records and queues a request with `event`, or with the row's present state if that is NULL. `h` is NULL for a former
 * destination. */
void kap_due_send(struct kap_reconcile *v, struct kap_nflog_entry *r, struct kap_handler *h, struct kap_event *event);

/* --- acknowledgements.c: passing acknowledgements on to services such as PagerDuty --- */
/* Returns whether the handler is sent a notification when an alert is acknowledged. */
bool kap_handler_takes_acknowledgements(const struct kap_handler *h);
/* Records that a former leader or process may have passed the row's acknowledgement on, and not have stored that. */
void kap_acknowledgement_inherit(struct kap_topics *ts, struct kap_active_alert *o, int64_t wall_ns);
/* Makes all alerts of an incident due if this row doubts that it pages. Call it before anything is sent. */
void kap_acknowledgement_prepare(struct kap_reconcile *v);
/* Sends the row's acknowledgement to the destinations that lack it. Call it after kap_escalation_reconcile(). */
void kap_acknowledgement_reconcile(struct kap_reconcile *v);
/* Records for the other open alerts of the entry's incident that its request has closed, replaced or acknowledged that.
 */
void kap_incident_note_result(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_nflog_entry *r,
                              const struct kap_notification_result *n);
/* Makes the page that was just queued for the entry replace its incident, if that has paged already. */
void kap_incident_prepare_page(struct kap_reconcile *v, const struct kap_nflog_entry *r);
/* Returns whether the row has an acknowledgement that applies to the entry's latest notification. */
bool kap_nflog_is_acknowledged(struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_nflog_entry *r,
                               int64_t wall_ns);

/* --- receivers.c: who was sent an alert --- */
/* Returns the entry with the handler's latest notification, whatever its destination, or NULL. */
struct kap_nflog_entry *kap_nflog_find_latest(const struct kap_active_alert *o, struct kap_str handler);
/* Returns whether a contact's latest notification was part of a call or SMS that was made in the second after
 * `made_ns`. One that is pending counts if it was queued before. */
bool kap_nflog_was_in_message(const struct kap_nflog_entry *r, int64_t made_ns);
/* Returns whether the receiver (receivers.h) was sent the row's alert or has it queued, in any of the alert's
 * topics. */
bool kap_row_was_sent_to(const struct kap_topics *ts, const struct kap_active_alert *o, struct kap_str receiver);

/* --- escalation.c: what is due to people on call --- */
#define KAP_INCIDENT_WAIT_NS KAP_S /* Time after which the incident of a new alert is known. */
/* Advances the row's escalations, and notifies the contacts whose turn has come. */
void kap_escalation_reconcile(struct kap_reconcile *v);
/* Returns the name of the handler's schedule, or an empty string if the handler does not escalate or is disabled. */
struct kap_str kap_handler_get_schedule(const struct kap_handler *h);
/* Returns the shortest `repeat` of the schedules that the row's topic sends to, or 0 if none repeats. */
int64_t kap_escalation_get_repeat(struct kap_reconcile *v);
/* Returns whether an escalation of the row has come to a step with this contact. */
bool kap_escalation_has_reached(struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_sym *contact,
                                int64_t wall_ns);
/* Returns whether reconciling the row needs the earlier alerts of its incident from the driver. */
bool kap_escalation_needs_incident(const struct kap_active_alert *o, int64_t wall_ns);
/* Takes the next step at once, at a user's request. Returns false if there is none, or if anything but an
 * acknowledgement pauses the escalation. */
bool kap_escalation_advance(struct kap_topics *ts, struct kap_active_alert *o, struct kap_escalation *e,
                            int64_t wall_ns);
/* Returns the steps of the schedule with the people on call at `wall_ns`, or NULL if there is no such schedule. The
 * result belongs to a cache, and is valid until the next call. */
const struct kap_steps *kap_escalation_get_steps(struct kap_topics *ts, struct kap_str schedule, int64_t wall_ns);
/* Empties the cache of steps. */
void kap_escalation_forget_steps(struct kap_topics *ts);

/* --- storms.c: one page for all alerts of a task at one location --- */
/* Returns whether the handler is a contact that gets only one page for a storm. */
bool kap_storm_applies(const struct kap_topics *ts, const struct kap_handler *h);
/* Returns the entry of another row whose page to this contact already stands for the storm, so that this row needs
 * none. Returns NULL if there is no such page. */
const struct kap_nflog_entry *kap_storm_find_page(const struct kap_reconcile *v, const struct kap_handler *h);
/* Returns whether the recovery for the entry must wait, because its page stands for a storm that still has open
 * alerts. */
bool kap_storm_keeps_page(struct kap_reconcile *v, const struct kap_nflog_entry *r, const struct kap_handler *h);
/* Records whether the row has the page of its storm. Call it after the handlers and escalations were reconciled.
 * `has_changed` tells whether they sent anything. */
void kap_storm_reconcile(struct kap_reconcile *v, bool has_changed);
/* Moves the row to this key in the index of storms. The key 0 removes it from the index. */
void kap_storm_index(struct kap_topics *ts, struct kap_active_alert *o, uint32_t key);

/* --- reconcile.c: timers, the context of reconciling, and effects --- */
#define KAP_ROW_POLL_NS (5 * KAP_S) /* How often a row looks for a change that does not set its timer. */
/* Sets the row's timer to the wall-clock time `at_ns`, unless it fires earlier already. The time 0 means at once. It
 * does nothing on a follower. */
void kap_row_set_timer(struct kap_topics *ts, struct kap_active_alert *o, int64_t at_ns);
/* Returns whether nothing can become due for the row without a new event or a changed handler. */
bool kap_row_is_at_rest(const struct kap_active_alert *o);
/* Cancels the row's timer, if it is set. */
void kap_row_cancel_timer(struct kap_topics *ts, struct kap_active_alert *o);
/* Initializes the heap that orders the timers of the rows. */
void kap_alert_table_timers_init(struct kap_topics *ts);
/* These two return the row's latest event and its representative event. Both are valid until kap_reconcile_done(). */
struct kap_event *kap_reconcile_get_latest(struct kap_reconcile *v);
struct kap_event *kap_reconcile_get_representative(struct kap_reconcile *v);
/* Returns the reasons (enum kap_mute_reason) why the new event, or else the row, is muted, or 0. */
unsigned kap_reconcile_get_mutes(struct kap_reconcile *v);
/* Releases the cached events. */
void kap_reconcile_done(struct kap_reconcile *v);
/* Makes sure that the row is reconciled again no later than `at_ns`. */
static inline void kap_reconcile_again(struct kap_reconcile *v, int64_t at_ns)
{
    v->wake_ns = at_ns < v->wake_ns ? at_ns : v->wake_ns;
}

/* Appends an effect and returns it for the caller to complete. The pointer is valid until the next effect is added. */
struct kap_effect *kap_effects_add(struct kap_effects *all, int kind, struct kap_row_name row);
/* Queues the event for the handler with this ID, and takes the reference. `h` is needed only if it is internal. */
void kap_effects_add_notification(struct kap_effects *all, struct kap_event *ev, struct kap_str id,
                                  struct kap_handler *h);
/* Calls kap_row_note_change(), and adds the effect that logs the changed row. */
void kap_effects_add_change(struct kap_topics *ts, struct kap_effects *all, struct kap_active_alert *o);
/* Makes the calls to the driver, and empties the list. The caller must not hold the lock. */
void kap_effects_run(struct kap_topics *ts, struct kap_effects *all);
/* Empties the list without making the calls. */
void kap_effects_clear(struct kap_effects *all);

/* --- tasks.c: the status of the tasks that have open alerts --- */
/* An alert node in the present run of a task. */
struct kap_task_node {
    const struct kap_sym *name;
    struct kap_rule_hashes hashes;
    bool deletes_groups; /* A barrier above the node deletes groups. */
};

/* What this member knows about a task that has open alerts. */
struct kap_task_rules {
    struct kap_task_facts facts;
    /* Wall-clock time at which this member first saw the present `facts`, or 0 if the driver has not reported them
     * yet. */
    int64_t since_ns;
    /* Oldest run of the task that has raised a source. */
    int64_t oldest_run_ns;
    /* Monotonic time until which a member's report counts that it cannot evaluate the task (evaluations.h). */
    int64_t unevaluated_until_ns;
    /* The task has not run for longer than it takes to define it again. */
    bool is_stopped;
    /* `nodes` has the alert nodes of the present run. */
    bool has_nodes;
    /* The task itself decides about the alerts that an edit has left without data (former_alerts.c). */
    bool reviews_former_alerts;
    struct kap_task_node *nodes;
    size_t nnodes;
    /* Longest time for which one of the nodes may get no data of a live group (kap_rule_get_max_gap()). */
    int64_t max_gap_ns;
};

/* Starts to track the task of this rule, which has an open alert. */
void kap_tasks_note_rule(struct kap_topics *ts, const struct kap_sym *rule);
/* Returns what is known about the task, or NULL if it is not tracked or its status is not known yet. */
const struct kap_task_rules *kap_task_rules_find(const struct kap_topics *ts, struct kap_str task);
/* Returns whether the rule's task is disabled or deleted. Its alerts then stay open, but are not repeated or
 * escalated. */
bool kap_rule_is_stopped(const struct kap_topics *ts, const struct kap_sym *rule);
/* Ends the row's sources that nothing else can end: those of deleted tasks or removed alert nodes, and expired
 * firings. */
void kap_tasks_reconcile(struct kap_reconcile *v);
/* Sets the timers of the published copies of a posted alert that has just ended, so that they end too. */
void kap_tasks_wake_published(struct kap_topics *ts, const struct kap_active_alert *o);
/* Frees what the table has recorded about each task and its alert nodes. The rows are unchanged. */
void kap_tasks_forget_all(struct kap_topics *ts);
/* Asks the driver for the task's status, and also for its alert nodes if `needs_nodes` is set. The caller must not hold
 * the lock. */
void kap_tasks_refresh(struct kap_topics *ts, struct kap_str task, bool needs_nodes);
/* Asks the driver about all tracked tasks, at most once a second. Returns the wall-clock time of the next poll, or
 * INT64_MAX. The caller must not hold the lock. */
int64_t kap_tasks_poll(struct kap_topics *ts, int64_t wall_ns);

/* --- table.c and packed_row.c: applying events and loading rows --- */
/* Describes the row's change of level in `ret`, for kap_alert_changes_add(). Returns false if another row of the alert
 * reports the change, or if the table has no queue for changes. */
bool kap_alert_table_describe_change(struct kap_topics *ts, const struct kap_active_alert *o, struct kap_event *ev,
                                     struct kap_alert_change *ret);
/* Returns the note of the notification `e`, from which followers learn the result of reconciling the row. */
struct kap_str kap_alert_table_make_note(const struct kap_active_alert *o, struct kap_effect *e,
                                         struct kap_arena *arena);
/* Registers the entry's destination as one that its handler no longer has, so that a recovery can still be delivered
 * there. Appends the handler ID for this delivery, "HANDLER@ADDRESS", to `name` unless that is NULL. */
void kap_alert_table_add_former(struct kap_topics *ts, const struct kap_nflog_entry *r, struct kap_buf *name);
/* Returns the entry that the result of delivering the event would belong to, or NULL. `o` may be NULL. */
struct kap_nflog_entry *kap_nflog_find_for_event(const struct kap_active_alert *o, const struct kap_event *ev,
                                                 struct kap_str handler);
/* Replaces the row of the event's ID in the topic, and returns its state. The table takes ownership of `o`, which may
 * be NULL. `sent` is the level of the latest event that was not muted. */
struct kap_state *kap_alert_table_put_row(struct kap_topics *ts, struct kap_topic *t, const struct kap_event *ev,
                                          struct kap_active_alert *o, enum kap_level sent);
/* Extends a loaded firing that has expired, so that its sender can post it again before it ends. */
void kap_alert_source_extend_if_expired(struct kap_alert_source *s, int64_t wall_ns);
/* Returns the event's rule. For an event without one, it makes a rule from the task, node and run. */
const struct kap_sym *kap_alert_table_get_rule(const struct kap_topic *t, const struct kap_event *ev);

/* --- list.c: the list of alerts for the API --- */
/* Initialises `a` with the fields that the active alert provides. kap_listed_alert_describe() adds those of the
 * event. Its `topics` are valid only while the lock is held. */
void kap_listed_alert_init(struct kap_listed_alert *a, const struct kap_active_alert *o);
/* Returns whether two rows of one alert are different parts of it (list.h). */
bool kap_rows_are_parts(const struct kap_active_alert *a, const struct kap_active_alert *b);
void kap_listed_alerts_unref(struct kap_listed_alerts *all);
/* Removes the cached copy of the list if it has expired, and returns it for the caller to release. Otherwise returns
 * NULL. */
struct kap_listed_alerts *kap_listed_alerts_expire(struct kap_topics *ts, int64_t now_ns);

#define KAP_POSTED_LIFETIME_NS (5 * KAP_MINUTE) /* How long a posted alert fires if its sender gave no end time. */

/* Returns whether the source is a firing that its sender has resolved. Until it expires, further posts with its start
 * time are ignored. */
static inline bool kap_alert_source_is_resolved(const struct kap_alert_source *s, int64_t wall_ns)
{
    return s->level == KAP_LEVEL_OK && s->time_ns && s->expires_ns > wall_ns;
}

#endif
