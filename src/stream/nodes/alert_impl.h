/* What the files of the alert node share: alert.c has its definition, alert_run.c processes data, alert_open.c opens
 * and closes the node, alert_levels.c has the levels of groups, alert_ids.c the states of groups with several event
 * IDs, alert_events.c creates events, alert_emit.c emits data, alert_save.c has snapshots. */
#ifndef KAP_STREAM_NODES_ALERT_IMPL_H
#define KAP_STREAM_NODES_ALERT_IMPL_H

#include "base/table.h"
#include "lang/lambda/lambda.h"
#include "stream/nodes/alert_texts.h"
#include "stream/nodes/eval_samples.h"
#include "stream/runtime/util.h"

#define LEVELS (KAP_LEVEL_CRITICAL + 1)

struct inhibit {
    struct kap_str category;
    struct kap_strings tags;
};

/* A config has these addresses unless its script sets the property. */
extern const char alert_default_message[], alert_default_details[];

struct config {
    struct kap_str id, message, details, topic, category;
    const struct kap_expr *levels[LEVELS], *resets[LEVELS]; /* [KAP_LEVEL_OK] unused */
    const struct kap_expr *when; /* points for which it is false are ignored; NULL: all points are used */
    bool state_changes_only, no_recoveries, all, use_flapping;
    bool has_keep_level, keep_level, from_labels;
    int64_t repeat_interval_ns; /* of stateChangesOnly; 0: unlimited */
    double flap_low, flap_high;
    int64_t history;
    struct kap_str level_tag, level_field, message_field, duration_field, id_tag, id_field;
    struct inhibit *inhibits;
    size_t ninhibits;
    const struct kap_columns *event_columns; /* see kap_alert_limit_fields() */
};

/* Cache of the latest event ID of a group, for its next event. Usually few groups have events at the same time. */
struct id_cache_slot {
    const struct kap_group *group;
    struct kap_alert_id id;
};

/* The latest event of an ID. The topic may not have it yet when the next message of that ID arrives. */
struct latest_event {
    uint64_t key; /* its hash and that of the group; 0: a free slot */
    int64_t time_ns, duration_ns;
    enum kap_level level;
    bool is_of_run; /* these three as in struct kap_event_state */
    uint16_t end_count;
    int64_t raised_ns;
};

/* Data times of the messages of a group with several event IDs. */
struct alert_times {
    int64_t latest_ns;
    int64_t ok_ns[2];   /* the latest two with an OK message, newest first */
    int64_t checked_ns; /* all problems that were over by then have been found */
    bool are_shared;    /* several messages have the same data time */
};

/* States of event IDs that are not the latest one of their group: see alert_ids.c. */
struct other_ids {
    struct kap_table states;          /* struct other_state, by group and ID */
    struct other_state *first, *last; /* those that are OK, in the order in which they were stored */
    size_t nrecovered;
};

struct compiled { /* expressions and templates */
    struct kap_lambda *levels[LEVELS], *resets[LEVELS];
    struct kap_lambda_state *level_states[LEVELS], *reset_states[LEVELS];
    struct kap_lambda *when;
    struct kap_lambda_state *when_state;
    struct kap_alert_texts texts;
    bool reads_response;                           /* see alert_reads_response() */
    uint16_t replica;                              /* of its events */
    const struct kap_sym *topic, *category, *rule; /* of events */
};

/* Windows above the node have begun without state, and are not full yet: see alert_warmup.c. */
struct period_warmup {
    int64_t span_ns;      /* that they need; 0: they are full */
    int64_t since_ns;     /* they have the points from then on; INT64_MAX: they have none yet */
    bool is_after_change; /* they lost their state in a change of the script */
    bool is_saved;        /* snapshots have this even if the task has had no message since its start */
    bool is_logged;
};

/* The same for windows of a number of points. */
struct count_warmup {
    struct kap_map
        *seen; /* by group: 2 * its results, + 1 if its alert was open before them; NULL: the windows are full */
    int64_t partial_results; /* so many are incomplete */
    int64_t until_ns;        /* by the task's clock */
    bool is_after_change;
};

struct state {
    const struct config *cfg;
    struct compiled *compiled;   /* NULL: no data have arrived yet */
    uint64_t sequence;           /* of the first event */
    struct latest_event *latest; /* by hash; NULL before the first event */
    struct other_ids other_ids;
    struct period_warmup period_warmup;
    struct count_warmup count_warmup;
    struct id_cache_slot *id_cache; /* by the index of the group */
    uint32_t id_cache_size;         /* a power of two, or none */
    struct kap_eval_samples samples;
    char *anonymous_topic; /* topic of the inline handlers; NULL: none */
    bool is_topic_open;    /* the anonymous topic was opened */
    bool changes_only;     /* stateChangesOnly, from the script or the configuration */
    bool keeps_level;      /* keepLevelOnError, likewise */
    bool has_constant_id;
    bool id_has_tags; /* the ID may differ between points of a group */
    size_t history_len;
    const _Atomic uint32_t *table_ends; /* kap_services.alert_end_count */
    struct kap_batch batch;
    bool annotates_tags, annotates_fields;
    struct kap_field_buf fields;
    struct kap_tag_buf tags;
    struct kap_buf labels_id; /* fromLabels(): the latest event ID, */
    int64_t updated_ns;       /* and when the annotations of the present point have changed */
};

/* The state of a group that is not OK, or whose node detects flapping. */
struct alerted {
    uint64_t id;   /* hash of the event ID; 0: unknown */
    char *id_text; /* of a group that may have several IDs, after its first event; else NULL */
    size_t newest; /* index of the newest level */
    bool has_event, is_flapping;
    bool is_inherited;         /* the level is from the topic or a snapshot, and no message was judged since */
    bool is_adopted;           /* its latest event is from the topic, so the next message may be an earlier one */
    int64_t first_ns, last_ns; /* triggered */
    int64_t seen_ns;           /* data time of the latest message */
    uint32_t seen_ends;        /* state.ends when its level was compared with the topic */
    bool was_ended;            /* by the alert table, and the node has raised no event since */
    uint8_t history[];         /* levels, a ring */
};

/* The state of an event ID, that of the group's latest message. There may be millions that are OK, which use no other
 * memory. */
struct group {
    union {
        struct alerted *alerted; /* ALERTED */
        int64_t last_ns;         /* RECOVERED: when its latest event was triggered */
    };
    uint32_t subject_hash;      /* alert_hash_subject() of the latest message with an event ID; 0: none has arrived */
    uint32_t id : 20;           /* the lowest bits of the ID's hash */
    unsigned kind : 2;          /* FINE.. */
    bool is_restored : 1;       /* from a snapshot */
    bool has_other_ids : 1;     /* there are stored states of other IDs */
    unsigned event_level : 2;   /* of its latest event */
    bool is_ahead_of_topic : 1; /* a recovery has raised one of its events, so the topic lacks the following ones too */
};
enum { ALWAYS_OK, RECOVERED, ALERTED }; /* FINE: has always been OK */
enum { ID_BITS = (1 << 20) - 1 };

enum { TRIGGERED, INHIBITED, OKS, INFOS, WARNS, CRITS }; /* counters */

/* alert.c */
bool alert_keeps_level(const struct kap_graph_node *alert);

/* alert_run.c */
extern const struct kap_node_run alert_run;

/* alert_fields.c; the first two are for kap_node_run */
void alert_add_needed_columns(const struct kap_graph_node *node, struct kap_columns *c);
void alert_visit_expressions(const struct kap_graph_node *node, void (*fn)(void *ctx, const struct kap_expr *e),
                             void *ctx);
/* Whether its level may depend on a field with the response of another system: see kap_node_run.response_field. */
bool alert_reads_response(const struct kap_graph_node *alert);

/* alert_open.c */
enum kap_status alert_open(struct kap_node *n, void *state, struct kap_error *err);
void alert_close(struct kap_node *n, void *state);
void alert_compile(struct kap_node *n, struct state *s); /* called when the first data arrive */

/* alert_levels.c */
static inline enum kap_level alert_current_level(const struct group *g)
{
    return g->kind == ALERTED ? (enum kap_level)g->alerted->history[g->alerted->newest] : KAP_LEVEL_OK;
}
/* False: no condition can be evaluated for the point, and *ret is OK. */
bool alert_evaluate_level(struct kap_node *n, struct state *s, const struct kap_point *p, enum kap_level current,
                          enum kap_level *ret);
/* Returns the state of a group that is not OK, and creates it if necessary. alert_shrink_if_recovered() frees it when the
 * group is OK again. */
struct alerted *alert_ensure_alerted(struct kap_node *n, const struct state *s, struct group *g);
void alert_set_id(const struct state *s, struct alerted *a, struct kap_str id);
struct alerted *alert_new_alerted(const struct state *s, const struct group *g);
void alert_shrink_if_recovered(struct kap_node *n, const struct state *s, struct group *g);
void alert_group_open(struct kap_node *n, void *state, void *gs, struct kap_group *kg);
void alert_group_close(struct kap_node *n, void *state, void *gs, struct kap_group *kg);
/* alert_state_open() creates the state of an event ID without messages. alert_state_close() frees a state. */
void alert_state_open(struct kap_node *n, const struct state *s, struct group *g);
void alert_state_close(struct kap_node *n, const struct state *s, struct group *a);
/* alert_note_latest() notes an event that is sent to the topic. alert_sync_with_topic() handles the first message of an ID, whose
 * initial level is that of the topic. False: the topic may be ahead of a message that is replayed, and the next one has to start. */
void alert_note_latest(struct kap_node *n, struct state *s, const struct kap_event *ev);
bool alert_sync_with_topic(struct kap_node *n, const struct state *s, struct group *g, const struct kap_group *kg,
                           struct kap_str id, int64_t time_ns);
/* The task processes points of the input log that it had processed before a crash. */
bool alert_is_replaying(const struct kap_node *n);
bool alert_lacks_response(const struct kap_node *n, const struct state *s); /* for such a point, and needs it */
/* For an event of such a point. True: it is not sent again, and the state is as if it had been. */
bool alert_replay_event(struct kap_node *n, const struct state *s, struct group *g, const struct kap_group *kg,
                        const struct kap_alert_verdict *v, struct kap_event *ev);
/* While the task recovers: the topic has an event of the ID with this data time or a later one. */
bool alert_is_recorded(struct kap_node *n, struct state *s, const struct kap_alert_subject *sub, int64_t time_ns);
void alert_note_level(const struct state *s, struct alerted *a, enum kap_level level, int64_t time_ns);
/* For a group that is ALERTED. True: a point that has the group's level needs only alert_note_level(). */
bool alert_stays_silent(const struct kap_node *n, const struct state *s, const struct group *g, int64_t time_ns);
/* Notes the level. True: an event has to be sent, and *v is complete. */
bool alert_decide_event(struct kap_node *n, struct state *s, struct group *g, struct kap_alert_verdict *v,
                        bool is_batch);
/* Follows the alert table if that has ended the alert, as it does for a user. Call it before a message is evaluated. */
void alert_follow_table_end(struct kap_node *n, struct state *s, struct group *g, const struct kap_alert_subject *sub,
                            int64_t time_ns);
bool alert_has_open(void *state, void *gs, struct kap_group *kg);
bool alert_delete_group(struct kap_node *n, void *state, void *gs, struct kap_group *kg, int in);

/* alert_warmup.c */
/* True: the point has a lower `level` than the inherited one only because a node above does not know the past. */
bool alert_is_level_uncertain(struct kap_node *n, struct state *s, const struct group *g, const struct kap_point *p,
                              enum kap_level level);
void alert_begin_warmup(struct kap_node *n, void *state, const struct kap_lost_past *lost);
/* True: the verdict must not change the level, as it rests on a window that is not full. `end_ns`: the time of the point or batch. */
bool alert_lacks_points(struct kap_node *n, struct state *s, const struct group *g, const struct kap_alert_verdict *v,
                        int64_t end_ns);

bool alert_lacks_count(struct kap_node *n, struct state *s, const struct group *g, const struct kap_group *kg,
                       enum kap_level level);

/* alert_ids.c */
bool alert_id_has_tags(struct kap_str text);
/* Makes the state of this event ID the present one of the group. */
void alert_switch_to_id(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg,
                        struct kap_str id, int64_t time_ns);
/* For groups with several IDs. alert_ids_note() notes a message. alert_ids_take_superseded(), called before and after a
 * message is evaluated, removes the next state whose problem is over. False: there is none. The caller closes the state
 * or stores it again. */
void alert_ids_note(const struct state *s, const struct kap_group *kg, int64_t time_ns, enum kap_level level);
bool alert_ids_take_superseded(struct kap_node *n, struct state *s, const struct kap_group *kg, int64_t time_ns,
                               struct group *ret);
struct alert_times *alert_ids_times(const struct state *s, const struct kap_group *kg);
void alert_ids_close(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg);
void alert_ids_done(struct state *s); /* after all groups were closed */
/* Calls fn for each stored state of the group. */
void alert_ids_each(const struct state *s, const struct group *g, const struct kap_group *kg,
                    void (*fn)(void *ctx, const struct group *state), void *ctx);
/* alert_ids_begin() prepares a group for several IDs. alert_ids_add() stores the state of an ID that is not its
 * latest. */
void alert_ids_begin(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg);
void alert_ids_add(struct kap_node *n, struct state *s, struct group *g, const struct kap_group *kg,
                   const struct group *state);

/* alert_events.c */
/* False: the template failed. *ret is borrowed until the next call. */
bool alert_event_id(struct kap_node *n, struct state *s, const struct kap_alert_subject *sub, struct kap_str *ret);
/* A number that identifies the name and tags of a group's message. If two of them have the same number, a failing
 * template of the ID is noticed when the event is created, not before. */
static inline uint32_t alert_hash_subject(const struct state *s, const struct kap_sym *name,
                                          const struct kap_tags *tags)
{
    const uint32_t of_tags = s->id_has_tags ? (uint32_t)((uintptr_t)tags >> 3) : 0;
    return s->has_constant_id ? 1 : (of_tags ^ name->id * UINT32_C(0x9e3779b1)) | 1;
}
/* Whether the subject has an event ID. Messages without one are ignored. */
bool alert_select_id(struct kap_node *n, struct state *s, struct group *g, const struct kap_alert_subject *sub,
                     int64_t time_ns);
/* Creates the event of a point, or of the batch that has just ended (p NULL). */
struct kap_event *alert_make_event(struct kap_node *n, struct state *s, const struct kap_alert_subject *sub,
                                   const struct kap_alert_verdict *v, struct kap_str id, const struct kap_point *p);
void alert_collect(struct kap_node *n, struct state *s, struct group *g, struct kap_event *ev);

/* alert_labels.c */
enum kap_level alert_read_rule_point(struct state *s, const struct kap_point *p);          /* sets s->updated_ns */
struct kap_str alert_make_labels_id(struct state *s, const struct kap_alert_subject *sub); /* until the next call */
/* Gives the event of a point the fields and texts of a posted alert, and returns its data. */
struct kap_row *alert_label_event(struct kap_event *ev, const struct kap_point *p);

/* alert_emit.c */
void alert_pass_point(struct kap_node *n, struct state *s, const struct kap_point *p, const struct kap_event *ev);
void alert_pass_batch(struct kap_node *n, struct state *s, const struct kap_event *ev);

/* alert_save.c */
void alert_save(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_buf *out);
enum kap_status alert_load(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_str data,
                           struct kap_error *err);

#endif
