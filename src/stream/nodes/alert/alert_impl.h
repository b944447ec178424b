/* Internal header of the alert node, which determines a level (OK to CRITICAL) for each point or batch, and sends
 * events to topics.
 *   alert.c          the definition for TICKscript, and the rules for levels
 *   alert_open.c     opening and closing the node
 *   alert_run.c      processing points and batches
 *   alert_levels.c   the level of each group, and its agreement with the topic
 *   alert_ids.c      groups with several event IDs
 *   alert_lambda_states.c  the states of sigma() and the like for each group
 *   alert_warmup.c   keeping levels while the nodes above have incomplete state
 *   alert_events.c   creating and sending events
 *   alert_labels.c   events for Prometheus rules
 *   alert_emit.c     passing data to the children
 *   alert_fields.c   the fields that the node reads
 *   alert_save.c     snapshots
 *   alert_silence.c  open alerts whose data stop and return
 *   alert_succession.c  continuing the alerts of other groups and tasks
 *
 * Terms:
 * - A *message* is a point or a batch. Its *data time* is its own timestamp, as opposed to the clock.
 * - The *event ID* names an alert, and is rendered from a template. Each ID has its own level. Usually a group has one
 *   ID.
 * - The server's *alert table* keeps the latest event of each topic and ID. "The topic has an event" refers to that
 *   table. Events reach it asynchronously, and also from *replicas*, which are copies of the task on other members of
 *   the cluster.
 * - A message is *replayed* if the task reads it from the input log again, after a crash or a move to another member.
 *
 * Threads: the worker of the task instance. */
#ifndef KAP_STREAM_NODES_ALERT_IMPL_H
#define KAP_STREAM_NODES_ALERT_IMPL_H

#include "base/containers/table.h"
#include "lang/lambda/lambda.h"
#include "stream/nodes/alert/alert_texts.h"
#include "stream/nodes/alert/eval_samples.h"
#include "stream/runtime/util.h"

/* Number of levels, including OK. */
#define LEVELS (KAP_LEVEL_CRITICAL + 1)

/* The arguments of one inhibit() call: the category to suppress, and the tags whose values must be equal. */
struct inhibit {
    struct kap_str category;
    struct kap_strings tags;
};

/* The default templates. A configuration points to these very strings unless its script sets the property. */
extern const char alert_default_message[], alert_default_details[];

/* The properties that the script has set. The table in alert.c documents them. */
struct config {
    struct kap_str id, message, details, topic, category;
    /* The result of kap_alert_mistaken_topic(). */
    struct kap_str mistaken_topic;
    /* The conditions and reset expressions by level, or NULL where there is none. The index of OK is unused. */
    const struct kap_expr *levels[LEVELS], *resets[LEVELS];
    /* Points for which this condition is false are ignored. Only deadman() sets it; otherwise it is NULL. */
    const struct kap_expr *when;
    bool state_changes_only, no_recoveries, all, use_flapping;
    /* `recovers_on_error` says that the script has keepLevelOnError(FALSE). */
    bool recovers_on_error, from_labels;
    /* The interval of stateChangesOnly() after which an unchanged level is sent again, or 0 for never. */
    int64_t repeat_interval_ns;
    double flap_low, flap_high;
    int64_t history;
    struct kap_str level_tag, level_field, message_field, duration_field, id_tag, id_field;
    struct inhibit *inhibits;
    size_t ninhibits;
    /* The fields that handlers read, or NULL for all. kap_alert_limit_fields() sets it. */
    const struct kap_columns *event_columns;
};

/* A slot in the cache of rendered event IDs, with the latest ID of one group. Groups may share a slot, since usually
 * few of them have events at the same time. */
struct id_cache_slot {
    const struct kap_group *group;
    struct kap_alert_id id;
};

/* A summary of the latest event of an ID. It is either read from the topic, or remembered by the node, because the
 * topic may not have the event yet when the next message of that ID arrives. */
struct latest_event {
    /* Hash of the event ID and the group. It is 0 in a free slot and in a result from the topic. */
    uint64_t key;
    /* The data time of the event (INT64_MIN if there is none), and for how long the alert had been open by then. */
    int64_t time_ns, duration_ns;
    enum kap_level level;
    /* The present run of the task has raised the event. A run lasts from enabling the task to disabling it. */
    bool is_of_run;
    /* The low 16 bits of the counter `table_ends` after the alert table last ended an alert of this ID. */
    uint16_t end_count;
    /* The event's `sequence`. In a cluster that is the time of the log entry or query that caused it. */
    int64_t raised_ns;
    /* The same as in struct kap_event_state. */
    uint32_t silent_since_s;
};

/* Data times of the messages of a group with several event IDs. They show which alerts are superseded (see
 * alert_ids.c). */
struct alert_times {
    /* The time of the newest message. */
    int64_t latest_ns;
    /* The latest two times with an OK message, newest first. */
    int64_t ok_ns[2];
    /* All alerts that were superseded by an OK message up to this time have been found. */
    int64_t checked_ns;
    /* Several messages of the group have had the same data time. */
    bool are_shared;
};

/* The states of event IDs that are not the ID of their group's latest message. alert_ids.c manages them. */
struct other_ids {
    /* All entries (struct other_state), by group and ID. */
    struct kap_table states;
    /* The list of entries whose alert has recovered, in the order in which they were stored. */
    struct other_state *first, *last;
    /* Length of that list. */
    size_t nrecovered;
};

/* The compiled expressions and templates, and other values that are needed only once data have arrived. */
struct compiled {
    struct kap_lambda *levels[LEVELS], *resets[LEVELS];
    /* The states of stateful expressions, such as sigma(), for ungrouped data. They are NULL for other expressions. */
    struct kap_lambda_state *level_states[LEVELS], *reset_states[LEVELS];
    struct kap_lambda *when;
    struct kap_lambda_state *when_state;
    struct kap_alert_texts texts;
    /* The level may depend on the response of another system, as alert_reads_response() determines. */
    bool reads_response;
    /* A number for events that differs each time the node is compiled, and so shows a restart of the task. */
    uint16_t replica;
    /* The topic, category and rule (alerts/state/events/rule.h) of all events. */
    const struct kap_sym *topic, *category, *rule;
};

/* The warm-up for windows of a period above the node, which have begun without state and are not full yet (see
 * alert_warmup.c). */
struct period_warmup {
    /* The span of data that the windows need. It is 0 if there is no warm-up. */
    int64_t span_ns;
    /* The windows have the points since this data time. It is INT64_MAX while they have none. */
    int64_t since_ns;
    /* The windows lost their state in a change of the script, and not because the task is new. */
    bool is_after_change;
    /* Snapshots include the warm-up even if the task has had no message since its start. */
    bool is_saved;
    /* The server's log already says that alerts keep their levels. */
    bool is_logged;
};

/* The warm-up for windows that hold a number of points instead of a period. */
struct count_warmup {
    /* Maps each group to twice its number of results so far, plus 1 if its alert was open before them. It is NULL if
     * there is no warm-up. */
    struct kap_map *seen;
    /* The first this many results of each group are incomplete. */
    int64_t partial_results;
    /* The warm-up ends at this time of the task's clock at the latest. */
    int64_t until_ns;
    /* The windows lost their state in a change of the script. */
    bool is_after_change;
};

/* A message that is evaluated once it is known whether its group continues the alert of another one. */
struct held_message {
    /* A copy of the batch, or of the single point. It borrows `begin.group`. */
    struct kap_batch batch;
    enum kap_level level;
};

/* Node-wide state. */
struct state {
    const struct config *cfg;
    /* NULL until the first data arrive. */
    struct compiled *compiled;
    /* The sequence number of the node's first event. */
    uint64_t sequence;
    /* A cache of the events that the node has sent last, by hash. It is NULL before the first event. */
    struct latest_event *latest;
    /* The node has asked the alert table to end alerts of deleted groups, whose events had at most this data time. It
     * is 0 if it has not. The table ends them a moment later. */
    int64_t ending_until_ns;
    struct other_ids other_ids;
    /* The states of stateful expressions for each group, or NULL, by the group's index (alert_lambda_states.h). Hosts
     * write in about that order, so an array causes fewer cache misses than a hash table. */
    struct group_lambda_states **lambda_states;
    uint32_t nlambda_states, lambda_states_cap;
    struct period_warmup period_warmup;
    struct count_warmup count_warmup;
    /* Maps the ID of a group to the event ID under which it continues an alert of a renamed task. The values are owned,
     * and the map may be NULL. */
    struct kap_map *adopted_ids;
    /* The set of the alerts from earlier runs that a group has taken over, so that no second one does. May be NULL. */
    struct kap_map *inherited;
    /* Maps the ID of a group to the struct held_message that waits for its succession. May be NULL. */
    struct kap_map *held;
    /* A held message is being evaluated, and must not be held again. */
    bool is_releasing;
    /* The cache of rendered event IDs, by the index of the group. */
    struct id_cache_slot *id_cache;
    /* Number of slots in `id_cache`: a power of two, or 0. */
    uint32_t id_cache_size;
    /* Recent inputs of the node, for GET /explain. */
    struct kap_eval_samples samples;
    /* The name of the node's own topic, which has its inline handlers, or NULL if it needs none. Owned. */
    char *anonymous_topic;
    /* The anonymous topic was opened, and has to be closed. */
    bool is_topic_open;
    /* stateChangesOnly is in effect, by the script or the server's configuration. */
    bool changes_only;
    /* The template of the event ID is a constant text. */
    bool has_constant_id;
    /* The event ID may differ between the points of a group. */
    bool id_has_tags;
    /* Number of levels in each `history` of struct alerted; at least 2. */
    size_t history_len;
    /* The alert table's counter of the alerts that it has ended itself, for example for a user. May be NULL. */
    const _Atomic uint32_t *table_ends;
    /* A copy of the batch that is arriving. */
    struct kap_batch batch;
    /* The script requests tags, or fields, with data of the event in the node's output. */
    bool annotates_tags, annotates_fields;
    /* Scratch buffers for the fields and tags of a modified point. */
    struct kap_field_buf fields;
    struct kap_tag_buf tags;
    /* With fromLabels(): the latest event ID. */
    struct kap_buf labels_id;
    /* With fromLabels(): the time at which the annotations of the present point last changed. */
    int64_t updated_ns;
};

/* How the usable messages of an open alert arrive (see alert_silence.c). */
struct usable_data {
    /* The newest data time, or 0 if the node has not seen a message of the alert itself. */
    int64_t time_ns;
    /* A message needs no decision if it is less than this much newer. It is 0 while each message needs one. */
    uint64_t routine_gap_ns;
    /* The longest recent gap that was no outage, or 0 if none is known. */
    int64_t interval_ns;
    /* The latest outage while it counts as the interval, and otherwise 0. */
    int64_t outage_ns;
    /* The group has had an outage above the node, and the messages from this data time on follow it. Otherwise 0. */
    int64_t returned_ns;
    /* The data time of the first unusable message after `time_ns`, or 0. */
    int64_t unusable_ns;
    /* The gap before `time_ns` if it was a pause or preceded the alert, and otherwise 0. */
    int64_t pause_ns;
    /* When the latest message arrived, and the time that the alert shows as "no data since", or 0. */
    uint32_t arrival_s, silent_since_s;
    /* An outage or a pause has ended, so the next event that is not OK reports a new problem. */
    bool is_renewal_due;
    /* No usable point was OK shortly before the alert, so its field may exist only during a failure. */
    bool began_without_ok;
    /* All gaps since the last OK message were about equally long. */
    bool keeps_rhythm_of_ok;
};

/* The extra state of an event ID that is not OK, or whose node detects flapping. */
struct alerted {
    /* Hash of the event ID, or 0 if it is unknown. */
    uint64_t id;
    /* The event ID itself. It is set after the first event, and only if the group may have several IDs. Owned. */
    char *id_text;
    /* Index of the newest level in `history`. */
    size_t newest;
    /* `has_event` says that there has been an event, so `first_ns` and `last_ns` are valid. While `is_flapping` is set,
     * events are suppressed. */
    bool has_event, is_flapping;
    /* The level is from the topic or a snapshot, and no message has been evaluated since. */
    bool is_inherited;
    /* The latest event was taken from the topic, so the next message may be older than that event. */
    bool is_adopted;
    /* The adopted event is from another replica of this run, so that replica has evaluated all earlier messages. */
    bool is_from_replica;
    /* The data times at which the alert began, and of its latest event. */
    int64_t first_ns, last_ns;
    /* The data time of the latest message. */
    int64_t seen_ns;
    struct usable_data data;
    /* The value of the counter `table_ends` when the level was last compared with the topic. */
    uint32_t seen_ends;
    /* kap_lambda_hash_input_types() of the level's condition for the point that set the level, or 0 if it is unknown.
     * Snapshots lack it, so after a restart it is taken from the first point that confirms the level. */
    uint32_t cause_types;
    /* The alert table has ended the alert, and the node has raised no event since. */
    bool was_ended;
    /* A ring of the latest levels. */
    uint8_t history[];
};

/* Group state: the state of one event ID, which is that of the group's latest message. It is small because there may be
 * millions of groups that are OK, and those use no other memory. */
struct group {
    union {
        /* If `kind` is ALERTED: the extra state. Owned. */
        struct alerted *alerted;
        /* If `kind` is RECOVERED: the data time of the latest event. */
        int64_t last_ns;
    };
    /* The data time of the newest point for which no condition has failed, or 0. Only streams have it. */
    int64_t certain_ns;
    /* alert_hash_subject() of the latest message with an event ID, or 0 if the next message has to look up its ID. */
    uint32_t subject_hash;
    /* The lowest bits of the hash of the event ID. */
    uint32_t id : 20;
    /* ALWAYS_OK, RECOVERED or ALERTED. */
    unsigned kind : 2;
    /* The state is from a snapshot or from replayed messages, and has not been compared with the topic yet. */
    bool is_restored : 1;
    /* The group has several event IDs, and alert_ids.c stores the states of the others. */
    bool has_other_ids : 1;
    /* The level of the latest event. */
    unsigned event_level : 2;
    /* The highest level that events have reported for the present alert, or else for the one that ended last. */
    unsigned peak_level : 2;
    /* A replayed message has raised an event that the topic lacked, so the topic lacks the following ones too. */
    bool is_ahead_of_topic : 1;
};

/* The values of `kind`: the ID has always been OK, its alert has ended, or it has a struct alerted. */
enum { ALWAYS_OK, RECOVERED, ALERTED };
/* The mask for the bits of the hash that `id` of struct group holds. */
enum { ID_BITS = (1 << 20) - 1 };

/* Indexes of the node's counters. The last four are in the order of the levels. */
enum { TRIGGERED, INHIBITED, OKS, INFOS, WARNS, CRITS };

/* --- alert.c --- */

/* --- alert_run.c --- */
extern const struct kap_node_run alert_run;
/* Evaluates a message that was held, and frees its points. */
void alert_evaluate_held(struct kap_node *n, struct state *s, struct group *g, struct kap_batch *message);

/* --- alert_fields.c --- */
/* These two implement the callbacks of struct kap_node_run that list the node's input columns and its expressions. */
void alert_add_needed_columns(const struct kap_graph_node *node, struct kap_columns *c);
void alert_visit_expressions(const struct kap_graph_node *node, void (*fn)(void *ctx, const struct kap_expr *e),
                             void *ctx);
/* Returns true if the level may depend on a field with the response of another system, such as the codeField() of an
 * httpPost node above. */
bool alert_reads_response(const struct kap_graph_node *alert);

/* --- alert_open.c --- */
/* These two implement the callbacks `open` and `close` of kap_node_run, which set up and free the node's state. */
enum kap_status alert_open(struct kap_node *n, void *state, struct kap_error *err);
void alert_close(struct kap_node *n, void *state);
/* Compiles the expressions and templates into `s->compiled`. Called when the first data arrive. */
void alert_compile(struct kap_node *n, struct state *s);

/* --- alert_levels.c --- */
static inline enum kap_level alert_current_level(const struct group *g)
{
    return g->kind == ALERTED ? (enum kap_level)g->alerted->history[g->alerted->newest] : KAP_LEVEL_OK;
}
/* How much the conditions say about a point's level. */
enum level_certainty {
    /* No condition can be evaluated. Without keepLevelOnError(FALSE) this is also the result if the level would fall
     * although its own condition has failed. */
    LEVEL_UNKNOWN,
    LEVEL_PARTIAL, /* Some conditions have failed, and the level follows from the others. */
    LEVEL_CERTAIN,
};
/* Evaluates the conditions for a point of `g`, and stores the new level in *ret. That is OK if all of them fail. */
enum level_certainty alert_evaluate_level(struct kap_node *n, struct state *s, const struct kap_point *p,
                                          const struct group *g, enum kap_level *ret);
/* Like alert_decide_event(), and remembers which fields `cause` has, if that point has set the level. */
bool alert_decide_for_point(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg,
                            struct kap_alert_verdict *v, const struct kap_point *cause);
/* Returns the extra state of the ID, and first makes the ID ALERTED if it is not. alert_shrink_if_recovered() frees
 * that state again. */
struct alerted *alert_ensure_alerted(struct kap_node *n, const struct state *s, struct group *g);
/* Stores the hash of the event ID in the state, and also its text if the group may have several IDs. */
void alert_set_id(const struct state *s, struct alerted *a, struct kap_str id);
/* Returns a new extra state that is equivalent to `g`, which is not ALERTED. The caller frees it. */
struct alerted *alert_new_alerted(const struct state *s, const struct group *g);
/* Frees the extra state if the alert has ended and its recovery was sent. The ID becomes RECOVERED, and keeps only the
 * time of that event. */
void alert_shrink_if_recovered(struct kap_node *n, const struct state *s, struct group *g);
/* These two implement the callbacks `group_open` and `group_close` of struct kap_node_run. */
void alert_group_open(struct kap_node *n, void *state, void *gs, struct kap_group *kg);
void alert_group_close(struct kap_node *n, void *state, void *gs, struct kap_group *kg);
/* alert_state_open() initializes the zeroed state of an event ID without messages. alert_state_close() frees what a
 * state owns. */
void alert_state_open(struct kap_node *n, const struct state *s, struct group *g);
void alert_state_close(struct kap_node *n, const struct state *s, struct group *a);
/* Returns the description by which the alert table finds the alert of this node, group and event ID. `kg` may be
 * NULL. */
struct kap_alert_lookup alert_make_lookup(struct kap_node *n, const struct state *s, const struct kap_group *kg,
                                          struct kap_str event_id);
/* Updates the state as if the node had raised `ev`, an event of another group or task, itself. */
void alert_inherit_event(struct kap_node *n, const struct state *s, struct group *g, const struct kap_event *ev);
/* Returns the time of the latest event among the group's open alerts, or INT64_MIN if none is open. */
int64_t alert_find_last_open(struct state *s, struct group *g, struct kap_group *kg);
/* Returns true if the topic has a recovery that the node has not noticed, because the group has had no message
 * since. */
bool alert_has_ended_in_topic(struct kap_node *n, struct state *s, const struct group *g, struct kap_group *kg);
/* Removes the events of a group that is gone from the cache of sent events, so that it starts afresh if it returns. */
void alert_forget_latest(struct state *s, const struct group *g, const struct kap_group *kg);
/* Lets the group use its own event ID again, if it has continued an alert of a renamed task. */
void alert_forget_adopted_id(struct state *s, struct group *g, struct kap_str group);
/* Remembers an event that is being sent to the topic, for lookups before the topic has it. */
void alert_note_latest(struct kap_node *n, struct state *s, const struct kap_event *ev);
/* Initializes the state of an ID from the topic, at its first message. Returns false if the message is replayed and the
 * topic may be ahead of it. The call must then be repeated for the next message. */
bool alert_sync_with_topic(struct kap_node *n, const struct state *s, struct group *g, const struct kap_group *kg,
                           struct kap_str id, int64_t time_ns);
/* Returns true while the task replays points of the input log, which it may have processed before a crash. */
bool alert_is_replaying(const struct kap_node *n);
/* For a replayed message: returns true if the level may depend on the response to a request that is not made again. */
bool alert_lacks_response(const struct kap_node *n, const struct state *s);
/* Decides on the event of a replayed message. Returns true if it is not to be sent again; the state is then updated as
 * if it had been sent. Returns false if the topic lacks the event, which the caller then sends. */
bool alert_replay_event(struct kap_node *n, const struct state *s, struct group *g, const struct kap_group *kg,
                        const struct kap_alert_verdict *v, struct kap_event *ev);
/* While the task recovers: returns true if a replica of the previous run has sent an event of the subject's ID for this
 * message or a later one. */
bool alert_is_recorded(struct kap_node *n, struct state *s, const struct kap_alert_subject *sub, int64_t time_ns);
/* Records the level of an evaluated message in the history, and updates the flapping state. */
void alert_note_level(const struct state *s, struct alerted *a, enum kap_level level, int64_t time_ns);
/* For an ID that is ALERTED: returns true if a point at its present level raises no event, and so needs only
 * alert_note_level(). */
bool alert_stays_silent(const struct kap_node *n, const struct state *s, const struct group *g, int64_t time_ns);
/* Records the level of a verdict whose `level` and `time_ns` are set. Returns true if an event has to be sent, and then
 * fills in the rest of *v. */
bool alert_decide_event(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg,
                        struct kap_alert_verdict *v, bool is_batch);
/* Sets the ID to OK if the alert table has ended its alert, as it does at a user's request. Call it before a message is
 * evaluated. Returns true, and leaves that to a later message, if the data of this one had arrived before the end, as
 * those of a window that closes after its host has died. Such a message is news only at a higher level. */
bool alert_follow_table_end(struct kap_node *n, struct state *s, struct group *g, const struct kap_alert_subject *sub,
                            int64_t time_ns);
/* Returns true if any event ID of the group has an open alert. */
bool alert_has_open(void *state, void *gs, struct kap_group *kg);
/* Handles the deletion of a group. Asks the alert table to end the group's alerts, since no message will. */
bool alert_delete_group(struct kap_node *n, void *state, void *gs, struct kap_group *kg, int in);

/* --- alert_silence.c --- */
/* These two implement the callbacks `check_silence` and `note_gap` of struct kap_node_run. */
int64_t alert_check_silence(struct kap_node *n, void *state, struct kap_group *kg, int64_t arrival_ns, bool is_silent);
void alert_note_gap(struct kap_node *n, void *state, struct kap_group *kg, struct kap_group_gap gap);
/* Returns true if a usable message with this data time needs only alert_note_routine_data(). */
static inline bool alert_is_routine_data(const struct usable_data *d, int64_t time_ns)
{
    return (uint64_t)time_ns - (uint64_t)d->time_ns < d->routine_gap_ns;
}
static inline void alert_note_routine_data(struct usable_data *d, int64_t time_ns, uint32_t arrival_s)
{
    d->time_ns = time_ns;
    d->arrival_s = arrival_s;
}
/* Records a usable message of an ID that is ALERTED. It ends the alert's silence, or makes a renewal due. */
void alert_note_data(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg, int64_t time_ns,
                     enum kap_level level);
/* Records a message whose level cannot be determined, for example because it lacks the field of the condition. */
void alert_note_unusable(struct kap_node *n, struct group *g, const struct kap_group *kg, int64_t time_ns);
/* Prepares the alert table for the event that renews the alert. Call it before the state records that event. */
void alert_announce_renewal(struct kap_node *n, struct state *s, struct alerted *a, const struct kap_group *kg);

/* --- alert_succession.c --- */

/* These three implement the callbacks `hash_event_id`, `settle_succession` and `adopt_alerts` of struct
 * kap_node_run. */
uint64_t alert_hash_event_id(struct kap_node *n, void *state, struct kap_group *kg);
void alert_settle_succession(struct kap_node *n, void *state, struct kap_group *former, struct kap_group *successor);
void alert_adopt_alerts(struct kap_node *n, void *state, struct kap_node *stats);
/* Lets a new group continue the alert that its series had under the grouping of an earlier script. */
void alert_inherit_regrouped(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg,
                             struct kap_str id);
/* Returns true if the message has to wait, because the group that its own may replace has reported this level or a
 * higher one. The message is `p`, or `s->batch` if that is NULL. */
bool alert_hold_message(struct kap_node *n, struct state *s, struct group *g, const struct kap_alert_subject *sub,
                        const struct kap_point *p, enum kap_level level);
/* Returns the held message of the group, or NULL. */
struct held_message *alert_find_held(const struct state *s, const struct kap_group *kg);
/* Replaces the held message of the group, and takes ownership of `message`, which may be NULL. */
void alert_set_held(struct kap_node *n, struct state *s, const struct kap_group *kg, struct held_message *message);
/* Evaluates the held message of the group, if it has one. */
void alert_release_held(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg);

/* --- alert_warmup.c --- */
/* Returns true if the point has a lower `level` than the inherited one only because a stateDuration or stateCount node
 * above began to count anew. Such a point must be ignored. */
bool alert_is_level_uncertain(struct kap_node *n, struct state *s, const struct group *g, const struct kap_point *p,
                              enum kap_level level);
/* Begins the warm-up if windows above the node have started without state. Implements kap_node_run.lost_past. */
void alert_begin_warmup(struct kap_node *n, void *state, const struct kap_lost_past *lost);
/* Returns true if the verdict must not change the level, because it rests on a window whose period is not full.
 * `end_ns` is the time of the point or batch. Call it only during that warm-up, which it ends in due time. */
bool alert_lacks_points(struct kap_node *n, struct state *s, const struct group *g, const struct kap_alert_verdict *v,
                        int64_t end_ns);

/* The same for windows that hold a number of points. Each call counts one result of the group. */
bool alert_lacks_count(struct kap_node *n, struct state *s, const struct group *g, const struct kap_group *kg,
                       enum kap_level level);

/* --- alert_ids.c --- */
/* Returns true if this template of an event ID may give different IDs for the points of one group. */
bool alert_id_has_tags(struct kap_str text);
/* Makes the state of this event ID the current one of the group. A state that is new or restored is compared with the
 * topic. */
void alert_switch_to_id(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg,
                        struct kap_str id, int64_t time_ns);
/* Records the data time and level of a message of a group with several IDs. */
void alert_ids_note(const struct state *s, const struct kap_group *kg, int64_t time_ns, enum kap_level level);
/* Removes the next stored state whose alert is superseded by an OK message with another ID, and moves it to *ret.
 * Returns false if there is none. The caller closes the state or stores it again. Call it before and after a message is
 * evaluated. */
bool alert_ids_take_superseded(struct kap_node *n, struct state *s, const struct kap_group *kg, int64_t time_ns,
                               struct group *ret);
/* Returns the data times of a group with several IDs. */
struct alert_times *alert_ids_times(const struct state *s, const struct kap_group *kg);
/* Frees all stored states of the group. */
void alert_ids_close(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg);
void alert_ids_done(struct state *s); /* Frees the table. Call it after all groups were closed. */
/* Calls fn for each stored state of the group, which does not include the current one. */
void alert_ids_each(const struct state *s, const struct group *g, const struct kap_group *kg,
                    void (*fn)(void *ctx, const struct group *state), void *ctx);
/* alert_ids_begin() prepares a group for several IDs. alert_ids_add() takes over and stores the state of an ID that is
 * not the current one, and prepares the group if necessary. */
void alert_ids_begin(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg);
void alert_ids_add(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg,
                   const struct group *state);

/* --- alert_events.c --- */
/* Renders the event ID of a message, or takes it from the cache. Returns false if the template failed. *ret is borrowed
 * until the next call. */
bool alert_event_id(struct kap_node *n, struct state *s, const struct kap_alert_subject *sub, struct kap_str *ret);
/* Does the same for an ID that is unlikely to be needed again, and so does not enlarge the cache. */
bool alert_render_id(struct kap_node *n, struct state *s, const struct kap_alert_subject *sub, struct kap_str *ret);
/* Returns a nonzero hash of the name and tags of a message. While it stays the same for a group, the event ID need not
 * be looked up. After a collision, a failing template of the ID is noticed only when an event is created. */
static inline uint32_t alert_hash_subject(const struct state *s, const struct kap_sym *name,
                                          const struct kap_tags *tags)
{
    const uint32_t of_tags = s->id_has_tags ? (uint32_t)((uintptr_t)tags >> 3) : 0;
    return s->has_constant_id ? 1 : (of_tags ^ name->id * UINT32_C(0x9e3779b1)) | 1;
}
/* Makes the state of the message's event ID the current one of the group. Returns false if the template of the ID
 * failed; the message is then ignored. */
bool alert_select_id(struct kap_node *n, struct state *s, struct group *g, const struct kap_alert_subject *sub,
                     int64_t time_ns);
/* Creates the event of a point, or of the batch that has just ended if `p` is NULL. The caller owns the reference. */
struct kap_event *alert_make_event(struct kap_node *n, struct state *s, const struct kap_alert_subject *sub,
                                   const struct kap_alert_verdict *v, struct kap_str id, const struct kap_point *p);
/* Counts the event, and sends it to the node's topics. That includes an event that will not reach handlers, such as an
 * inhibited one, because it still changes the state of its topics. The caller keeps its reference. */
void alert_collect(struct kap_node *n, struct state *s, struct group *g, struct kap_event *ev);

/* --- alert_labels.c --- */
/* Returns the level of a point from a rule node, and sets `s->updated_ns`. */
enum kap_level alert_read_rule_point(struct state *s, const struct kap_point *p);
/* Returns the event ID that Prometheus' alert with these labels would get. It is valid until the next call. */
struct kap_str alert_make_labels_id(struct state *s, const struct kap_alert_subject *sub);
/* Gives the event of a rule's point the fields and texts of an alert that Prometheus has posted. Returns the row for
 * the event's data, which is in its arena. */
struct kap_row *alert_label_event(struct kap_event *ev, const struct kap_point *p);

/* --- alert_emit.c --- */
/* These two pass the point, or `s->batch`, that has raised `ev` to the children, with the requested tags and fields
 * added. */
void alert_pass_point(struct kap_node *n, struct state *s, const struct kap_point *p, const struct kap_event *ev);
void alert_pass_batch(struct kap_node *n, struct state *s, const struct kap_event *ev);

/* --- alert_save.c --- */
/* These two implement the callbacks `save` and `load` of struct kap_node_run. */
void alert_save(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_buf *out);
enum kap_status alert_load(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_str data,
                           struct kap_error *err);

#endif
