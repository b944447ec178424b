/* The data structures of the registry of topics (topics.h) and of its alert table (table.h), and the functions that
 * their files share. Only this folder includes it.
 *
 * The registry maps names to topics. Each topic has its handlers, and a *state* for each event ID with that ID's latest
 * event. A state is also called a *row* of the alert table. A row that is open or recent has an *active alert*
 * (active_alert.h), and the table's indexes point to those. Handlers are either *defined* in the catalog, or *inline*
 * in a task's script. The inline handlers of an alert node have their own *anonymous* topic.
 *
 * Threads: kap_topics.lock protects all of these structures. */
#ifndef KAP_ALERTS_STATE_TOPICS_INTERNAL_H
#define KAP_ALERTS_STATE_TOPICS_INTERNAL_H

#include "alerts/state/table/active_alert.h"
#include "alerts/notify/retired_handlers.h"
#include "alerts/state/lifecycle/absence.h"
#include "alerts/state/topics/topics.h"
#include "base/containers/heap.h"
#include "base/containers/map.h"
#include "base/containers/table.h"
#include "base/threads/lock.h"

/* The state of one event ID in a topic. It is a single allocation that ends with the ID and the encoded latest
 * event. */
struct kap_state {
    /* Data time of the latest event. */
    int64_t time_ns;
    /* Owned by the state, or NULL if the row is neither open nor recent. */
    struct kap_active_alert *active_alert;
    /* Time in seconds at which the state was last set, on the clock of kap_topics_tick(). */
    uint32_t updated_s;
    /* Lengths of the event ID and of the stored event in `bytes`. */
    uint32_t id_n, n;
    /* Bytes that are reserved for the event. */
    uint32_t capacity;
    /* Level of the latest event, and level of the latest event that was not muted. */
    enum kap_level level : 2, sent_level : 2;
    /* If the event is compressed, the number of the topic's pattern that it refers to, from 1. It is 0 if the event is
     * stored whole. */
    unsigned pattern : 4;
    /* The state is OK, and has changed since compaction last checked it. */
    bool is_fresh : 1;
    /* Low bits of kap_alert_table.end_count when the table itself last ended this alert. */
    uint16_t end_count;
    /* The event ID, followed by the event. */
    char bytes[];
};

struct kap_defined_handler { /* A handler together with the definition that it was created from. */
    struct kap_handler_spec spec;
    struct kap_handler *handler;
};

/* Maximum number of patterns that a topic has for compressing its states. */
enum { PATTERNS_MAX = 8 };

/* A topic with its states and handlers. */
struct kap_topic {
    const struct kap_sym *name;
    /* The API lists the topic. It does not list a closed anonymous topic, or a deleted topic that remains for its
     * handlers. */
    bool is_listed;
    /* The topic's task does not run on this member. Its inline handlers remain for pending events and for the events of
     * other members. */
    bool is_closed;
    /* If the topic is closed, the run of the task that its inline handlers were loaded from. It is 0 if they are from a
     * run that stopped on this member. */
    int64_t inlines_run_ns;
    /* Number of events that the topic has received. */
    uint64_t collected;
    /* Number of states at each level. */
    size_t by_level[KAP_LEVEL_CRITICAL + 1];
    /* The states (struct kap_state) by event ID. */
    struct kap_table states;
    /* Sample states, at most PATTERNS_MAX. A compressed state is stored as its difference from one of them
     * (compaction.c). The array is NULL until the first is added. */
    struct kap_state **patterns;
    size_t npatterns;
    /* Defined handlers, in the byte order of their IDs. */
    struct kap_defined_handler *defined;
    size_t ndefined, cap;
    /* Inline handlers, in the order of the script. */
    struct kap_handler **inlines;
    size_t ninlines;
    /* The contacts whose deliveries are failing, by contact ID (contacts.c). It is NULL until the first failure. */
    struct kap_map *failures;
    /* Value of kap_alert_table.scan_count for the scan that has to reconcile this topic's rows, because the topic
     * changed. */
    uint64_t reconcile_in_scan;
    /* For an anonymous topic, the topic that its node's topic() names. It is NULL if there is none or it is unknown. */
    const struct kap_sym *named;
};

/* The progress of compaction, which passes over all states in rounds to compress or delete idle ones (compaction.c). */
struct kap_compaction {
    /* Scratch buffers for an expanded event, a difference, and the pattern that the difference refers to. */
    struct kap_buf event, difference, base;
    /* Iterator positions of the next topic and state to check. */
    size_t topic, state;
    /* Number of rounds that are still to be done. */
    int rounds;
    /* The server was low on memory at the latest batch. */
    bool is_memory_short;
    /* Times of the latest tick, of the next batch of work, and of the start of the present round. */
    int64_t now_ns, next_ns, round_began_ns;
};

/* A destination that no handler has any more, but that is still sent the recoveries of its open alerts. */
struct kap_former_destination {
    /* Kind and options of the former handler, as JSON. */
    const struct kap_sym *options;
    /* Handler that is made from `options`, or NULL until it is first needed. */
    struct kap_handler *handler;
};

/* The indexes, caches and timers of the alert table. The rows themselves belong to their topics. */
struct kap_alert_table {
    /* Indexes of active alerts: all of them by task and event ID, the open ones by the keys of their sources, and those
     * with pinned destinations by event ID. */
    struct kap_table by_alert, by_source, pinned;
    /* Active alerts that have the page of a storm, by the storm's key (storms.c). */
    struct kap_table by_storm;
    /* The first open alert of each list of those with the same name (rows.c). */
    struct kap_table by_name;
    /* Oldest and newest alert in the list of those that are OK and have nothing due. */
    struct kap_active_alert *ended, *last_ended;
    /* Length of that list, and number of open rows. */
    size_t nended, nopen;
    /* Increases with each change of a row, which invalidates `listed`. */
    uint64_t revision;
    /* Number of alerts that the table has ended without an event of their node. Alert nodes read it without the
     * lock. */
    _Atomic uint32_t end_count;
    /* Cached copy of the list of alerts (list.c), or NULL. */
    struct kap_listed_alerts *listed;
    /* The tasks that have open alerts (struct kap_task_rules), by task ID. */
    struct kap_map *tasks;
    /* Rule whose task was last added to `tasks`. It saves most lookups. */
    const struct kap_sym *latest_rule;
    /* The counts of the open inhibitors for each hash of a category and tag values (inhibitors.c). */
    struct kap_map *inhibitor_counts;
    /* The distinct inhibit() clauses that open alerts have had. */
    struct kap_inhibit *inhibits;
    size_t ninhibits, inhibits_cap;
    /* The index of each inhibition by labels (inhibitions.c), by the inhibition's ID. */
    struct kap_map *inhibitions;
    /* The declared heartbeats (struct kap_heartbeat_rule) by name, and when the leader checks them next. */
    struct kap_map *heartbeats;
    int64_t heartbeats_check_ns;
    /* When this member may have missed posts and pings. */
    struct kap_absence absence;
    /* The times (int64_t) of the closes that may have overtaken a post, by event ID (posted.c). It may be NULL. */
    struct kap_map *closes;
    /* The latest reading of the wall clock minus the monotonic clock (clock_steps.h), if there has been one. */
    int64_t clock_offset_ns;
    bool has_clock_offset;
    /* After a step ahead, no ended alert expires before this wall-clock time, as it may still get a late result. */
    int64_t keeps_ended_until_ns;
    /* Former destinations (struct kap_former_destination) by "HANDLER@ADDRESS". */
    struct kap_map *former_destinations;
    /* Cache of the steps (struct kap_steps) of on-call schedules, by their names. */
    struct kap_map *steps;
    /* Revision of the schedules for which that cache is valid. */
    uint64_t steps_revision;
    /* --- Used by the leader --- */
    /* Whether this member is the leader, and whether inhibitors or topics have changed since the last scan of the
     * rows. */
    bool is_leader, inhibition_changed, topics_changed;
    /* Number of scans for rows that have to be reconciled because of such changes. */
    uint64_t scan_count;
    /* Pages for alerts that have ended since the leader's last run (brief_alerts.h), or NULL. */
    struct kap_effects *brief_pages;
    /* Timers of the rows and of the groups, the earliest first. */
    struct kap_heap timers, group_timers;
    /* The groups of the handlers with `group`, by struct kap_group_key (groups.c). */
    struct kap_map *groups;
    /* Revision of the schedules at the last scan, plus 1. */
    uint64_t scanned_revision;
    /* Wall-clock times of the leader's last kap_topics_run(), and of the last poll of the tasks. */
    int64_t ran_ns, polled_ns;
    /* Wall-clock time at which this member last became the leader or merged a row. Another leader may have queued the
     * earlier notifications. */
    int64_t inherited_until_ns;
    /* The present pass of the sweep (reconcile.c): its start, and how far it has come in `by_alert`. */
    struct kap_sweep {
        int64_t began_ns;
        size_t position, nvisited;
        bool is_complete;
    } sweep;
    /* Number of notifications that only the sweep has found. Simulations require that it stays 0. */
    uint64_t nmissed_wakeups;
    /* Scratch buffers that detect whether reconciling has changed a row. */
    struct kap_buf before, after;
};

/* States or handlers that were deleted under the lock, and are reported to the store afterwards. The list owns the
 * strings. */
struct kap_forgotten {
    struct {
        char *topic, *id;
    } * v;
    size_t n, cap;
};

/* The registry of topics. */
struct kap_topics {
    struct kap_topics_options opts;
    /* Protects all fields below. */
    kap_mutex lock;
    /* The topics (struct kap_topic) by name. */
    struct kap_map *topics;
    /* Scratch buffer for encoding an event or an active alert. */
    struct kap_buf scratch;
    struct kap_compaction compaction;
    /* Internal handlers that have collected events and still have to publish them, even if they were replaced
     * meanwhile. */
    struct kap_handler **waiting;
    size_t nwaiting, waiting_cap;
    /* Removed handlers that may still have pending deliveries. */
    struct kap_retired retired;
    /* Callbacks for on-call schedules. They are NULL if there are no schedules. */
    struct kap_schedules schedules;
    struct kap_alert_table table;
};

/* The functions below are called with the lock held, unless their comments say otherwise. */

/* --- states.c: the states of a topic --- */
/* Returns the event ID, which points into the state. */
struct kap_str kap_state_id(const struct kap_state *st);
/* Returns the event as it is stored, which may be compressed. kap_state_get_event() expands it. */
struct kap_str kap_state_bytes(const struct kap_state *st);
/* Returns a new state with copies of the ID and the event, and all other fields zero. `spare` more bytes are reserved
 * for a longer event. The caller owns the result. */
struct kap_state *kap_state_new(struct kap_str id, struct kap_str bytes, size_t spare);
void kap_state_free(struct kap_state *st); /* Frees a state that is in no topic. Accepts NULL. */
/* Returns the state of the event ID, or NULL. */
struct kap_state *kap_state_find(const struct kap_topic *t, struct kap_str id);
/* Adds the state to the topic, which takes ownership. An earlier state of the same ID is freed, and its active alert
 * moves to the new one. */
void kap_state_put(struct kap_topic *t, struct kap_state *st);
/* Removes the state from the topic, and frees it with its active alert. */
void kap_state_drop(struct kap_topics *ts, struct kap_topic *t, struct kap_state *st);
void kap_states_drop(struct kap_topics *ts, struct kap_topic *t); /* Removes and frees all states of the topic. */
/* Stores the event as the state of its ID, and returns that state. `old` is the present state, or NULL for a new ID,
 * and may be freed. `sent` is the level of the latest event that was not muted. */
struct kap_state *kap_state_replace(struct kap_topics *ts, struct kap_topic *t, struct kap_state *old,
                                    const struct kap_event *ev, enum kap_level sent, int64_t now_ns);
/* Does the same as kap_state_replace(), but looks up the present state itself. */
struct kap_state *kap_state_set(struct kap_topics *ts, struct kap_topic *t, const struct kap_event *ev,
                                enum kap_level sent, int64_t now_ns);

/* --- rows.c: active alerts in the table --- */
/* Creates the empty maps and timer heaps of `ts->table`. */
void kap_alert_table_init(struct kap_topics *ts);
/* Frees the table's indexes and caches. Call it after all states were freed. */
void kap_alert_table_free(struct kap_topics *ts);
/* Removes the state's active alert from the table, and returns it for the caller to own. Returns NULL if the state has
 * none. */
struct kap_active_alert *kap_row_detach(struct kap_topics *ts, struct kap_state *st);
/* Returns the first open alert whose event ID equals `id` up to the first '{', or NULL. The others follow through
 * `next_of_name`. */
struct kap_active_alert *kap_row_find_first_of_name(const struct kap_topics *ts, struct kap_str id);

/* --- reconcile.c: requests to reconcile rows --- */
/* Makes the leader reconcile all rows of the topic, for example because its handlers have changed. */
void kap_topic_mark_changed(struct kap_topics *ts, struct kap_topic *t);
/* Asks the driver to call kap_topics_run() soon. The caller must not hold the lock. */
void kap_alert_table_wake_driver(struct kap_topics *ts);

/* --- compaction.c: compressed states --- */
/* Returns the state's encoded event, and expands it if it is compressed. The result is valid until the next call. */
struct kap_str kap_state_get_event(struct kap_topics *ts, const struct kap_topic *t, const struct kap_state *st);
/* Returns a copy of the state with its event expanded and without its active alert. The caller owns it. */
struct kap_state *kap_state_copy(struct kap_topics *ts, const struct kap_topic *t, const struct kap_state *st);
/* Schedules further rounds of compaction, because a state has changed. */
void kap_compaction_schedule(struct kap_topics *ts);
/* Checks the next batch of states if it is time, and adds those that it deletes to `gone`. */
void kap_compaction_tick(struct kap_topics *ts, int64_t now_ns, struct kap_forgotten *gone);
void kap_compaction_done(struct kap_compaction *q);

/* --- topics_handlers.c: defined handlers, and finding handlers --- */
/* Returns the type of the handlers of this kind, such as "slack", or NULL. */
const struct kap_handler_type *kap_topics_find_type(const struct kap_topics *ts, const char *kind);
/* Gives a new topic its `oncall` handler if it is the topic of a schedule (routing.h). */
void kap_topic_add_schedule_handler(struct kap_topics *ts, struct kap_topic *t);
/* Returns the topic's handler at this index, or NULL past the end. The inline handlers come before the defined ones. */
static inline struct kap_handler *kap_topic_handler_at(const struct kap_topic *t, size_t i)
{
    return i < t->ninlines ? t->inlines[i] : i - t->ninlines < t->ndefined ? t->defined[i - t->ninlines].handler : NULL;
}

/* Returns the topic's handler with this ID, without a new reference, or NULL. */
struct kap_handler *kap_topic_find_handler(const struct kap_topic *t, const struct kap_sym *id);
/* Returns a new reference to the handler for a person's contact, such as "ann/pagerduty2", or NULL. */
struct kap_handler *kap_topics_find_contact(struct kap_topics *ts, struct kap_str id);
/* Returns whether the handler's `match` accepts the event. A fallback handler matches only what no other handler of the
 * topic does. */
bool kap_topic_matches_event(const struct kap_topic *t, struct kap_handler *h, const struct kap_event *ev);
/* Releases a defined handler and its definition. The events that it has collected are not published. */
void kap_defined_done(struct kap_defined_handler *d);
/* Calls the option precheck_failed() if the handler's events cannot be delivered. The caller must not hold the lock. */
void kap_topics_precheck(const struct kap_topics *ts, struct kap_str topic, const struct kap_handler *h);

/* --- routing.c: which handlers would match; these leave the state of match expressions unchanged --- */
/* Returns whether the handler would match the event as the start of a new alert. So a handler with changed() in its
 * `match` stays responsible for an alert while the level stays the same. */
bool kap_handler_is_responsible(const struct kap_handler *h, const struct kap_event *ev);
/* Returns whether the handler's `match` can be evaluated for the event. It cannot during a quarantine. */
bool kap_handler_can_evaluate(const struct kap_handler *h, const struct kap_event *ev);
/* Returns whether the topic's fallback handlers match the event, because no other handler does. */
bool kap_topic_needs_fallback(const struct kap_topic *t, const struct kap_event *ev);
/* Appends why the handler does not match the event, and returns true. Returns false if it does match. `match` is the
 * text of the handler's expression. */
bool kap_topic_explain_mismatch(const struct kap_topic *t, const struct kap_handler *h, const char *match,
                                const struct kap_event *ev, struct kap_buf *out);

/* --- unmatched.c: open alerts that no handler matches --- */
/* Returns whether the open row needs somebody's attention, but no handler in any topic of its alert matches it. */
bool kap_row_is_unmatched(struct kap_topics *ts, const struct kap_active_alert *row, int64_t wall_ns);
/* Returns whether an unmatched row is left out on purpose, which means that the `match` of each handler in the topics
 * of its alert can be evaluated, and is false. */
bool kap_row_is_filtered(struct kap_topics *ts, const struct kap_active_alert *row);

/* --- topics_inline.c: the handlers in scripts --- */
/* Returns whether the topic is anonymous, and this member lacks the inline handlers that its script has in this run of
 * the task. */
bool kap_topic_lacks_inlines(const struct kap_topic *t, struct kap_str run);
/* Returns the same for the run of the event, which may also be a replay. */
bool kap_topic_lacks_inlines_for(const struct kap_topic *t, const struct kap_event *ev);

/* --- topics.c: topics and internal handlers --- */
/* Returns the level and time of a state. With an arena for the copies it also sets message, details and duration, for
 * which the state must not be compressed. */
struct kap_event_state kap_state_summarize(const struct kap_state *st, struct kap_arena *arena);
/* Returns the topic, or NULL. */
struct kap_topic *kap_topics_find(struct kap_topics *ts, struct kap_str name);
/* Returns the topic, and creates it if it does not exist. */
struct kap_topic *kap_topics_find_or_add(struct kap_topics *ts, struct kap_str name);
/* Finds or creates the topic that receives an event. The API lists it from then on, unless it is the anonymous topic of
 * a task that does not run here. */
struct kap_topic *kap_topics_get_for_event(struct kap_topics *ts, struct kap_str name);
/* Moves the topic's inline handlers to the retired handlers, as their deliveries may be pending. */
void kap_topics_retire_inlines(struct kap_topics *ts, struct kap_topic *t);
/* Deletes the topic, and reports that to the store. The caller must not hold the lock. */
void kap_topics_delete_and_report(struct kap_topics *ts, struct kap_str topic);
/* Deletes the task's anonymous topics, except those that a run after `last_run_ns` has used. This executes
 * kap_command_forget_task() on the leader. The caller must not hold the lock. */
void kap_topics_delete_task_topics(struct kap_topics *ts, struct kap_str task, int64_t last_run_ns);
/* Passes the event to an internal handler (`publish` or `aggregate`). The caller must not hold the lock. */
void kap_topics_run_internal(struct kap_topics *ts, struct kap_handler *h, struct kap_event *ev, int64_t now_ns);
/* Returns the highest level of the topic's states. */
enum kap_level kap_topic_level(const struct kap_topic *t);

#endif
