/* What the files of the alert table share. Unless a function says otherwise, it is called with the lock of the topics held.
 *
 *   table        events, results and rows in binary form        rows         occurrences in the table, and their indexes
 *   sources      the groups that share an event ID              inhibitors   what open alerts inhibit
 *   owed         what a handler is to be sent                   escalation   what people are to be sent
 *   review       the timers of rows, and the driver             tasks        what has become of the rules of open alerts
 *   commands     requests of nodes, users and other programs    queries      for threads of nodes and of the API
 *   storms       one page for many alerts */
#ifndef KAP_ALERTS_STATE_TABLE_INTERNAL_H
#define KAP_ALERTS_STATE_TABLE_INTERNAL_H

#include "alerts/state/rule.h"
#include "alerts/state/topics_internal.h"

enum kap_mute_reason { KAP_MUTED_SILENCE = 1, KAP_MUTED_ACKNOWLEDGED = 2, KAP_MUTED_INHIBITED = 4 };

/* --- what the driver is to do when the lock was released --- */

struct kap_effect {
    enum { KAP_EFFECT_NOTIFY, KAP_EFFECT_CHANGED, KAP_EFFECT_RAISE, KAP_EFFECT_COPY_ACK } kind;
    struct kap_event *ev;         /* a reference; for NOTIFY and RAISE */
    struct kap_handler *internal; /* a reference; NULL: `handler` is an external one */
    struct kap_str handler, by, note;
    struct kap_row_name row;
    int64_t time_ns;
};

struct kap_effects {
    struct kap_effect *v;
    size_t n, cap;
    struct kap_arena *arena; /* of the strings; NULL: there are none */
};

/* The leader's look at one row. */
struct kap_reconcile {
    struct kap_topics *ts;
    struct kap_active_alert *alert;
    struct kap_effects *effects;
    int64_t now_ns;  /* wall clock; later than all times in the receipts and escalations */
    int64_t wake_ns; /* when the result may change by time alone */
    const struct kap_row_name *earlier_alerts;
    size_t nearlier_alerts;
    struct kap_storm storm;
    /* made when they are needed */
    struct kap_event *latest, *representative;
    unsigned mutes;
    bool has_cached_mutes;
};

/* rows.c */
struct kap_active_alert *kap_row_find(struct kap_topics *ts, struct kap_str topic, struct kap_str id);
struct kap_row_name kap_row_get_name(const struct kap_active_alert *o);
void kap_row_attach(struct kap_topics *ts, struct kap_topic *t, struct kap_state *st, struct kap_active_alert *o);
/* The occurrence of the state; an empty one if it has none. */
struct kap_active_alert *kap_row_ensure_active_alert(struct kap_topics *ts, struct kap_topic *t, struct kap_state *st,
                                                     const struct kap_sym *rule);
void kap_row_set_rule(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_sym *rule);
void kap_row_set_level(struct kap_topics *ts, struct kap_active_alert *o, enum kap_level level, int64_t time_ns,
                       int64_t wall_ns);
void kap_row_note_change(struct kap_topics *ts, struct kap_active_alert *o); /* after each change of its cells */
void kap_rows_expire(struct kap_topics *ts, int64_t wall_ns);                /* frees occurrences that have ended */
int64_t kap_rows_get_next_expiry(const struct kap_topics *ts);
/* Iterates over the rows of the same alert, `o` among them, and over all with this task and ID. *at is 0 at first. */
struct kap_active_alert *kap_row_next_of_alert(const struct kap_topics *ts, const struct kap_active_alert *o,
                                               size_t *at);
struct kap_active_alert *kap_row_next_of_task(const struct kap_topics *ts, struct kap_str task, struct kap_str id,
                                              size_t *at);
/* The event that has the level of the row; until the next call. It is the latest one, unless the ID is shared. */
struct kap_str kap_row_get_representative(struct kap_topics *ts, const struct kap_active_alert *o);
struct kap_event *kap_row_decode_event(const struct kap_active_alert *o, struct kap_str bytes); /* owned, never NULL */
const struct kap_sym *kap_row_get_other_topic(const struct kap_active_alert *o); /* of its alert node; NULL: none */

/* sources.c */
uint64_t kap_alert_source_make_key(struct kap_str task, struct kap_str group);
struct kap_alert_source *kap_alert_source_find(const struct kap_active_alert *o, const struct kap_sym *rule,
                                               uint64_t key);
/* Whether an earlier run of the same alert has raised it, and the node with this rule has not continued it yet. */
bool kap_alert_source_is_of_old_run(const struct kap_alert_source *s, const struct kap_sym *rule);
void kap_alert_source_forget_event(struct kap_alert_source *s);
void kap_alert_source_index(struct kap_topics *ts, struct kap_active_alert *o, struct kap_alert_source *s);
void kap_alert_source_unindex(struct kap_topics *ts, struct kap_active_alert *o, struct kap_alert_source *s);
void kap_alert_source_drop(struct kap_topics *ts, struct kap_active_alert *o, struct kap_alert_source *s);
/* Before and after the event replaces the state. */
void kap_sources_prepare(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_event *ev);
void kap_sources_apply_event(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_event *ev,
                             int64_t wall_ns);
struct kap_event *kap_alert_source_decode_event(struct kap_topics *ts, const struct kap_active_alert *o,
                                                const struct kap_alert_source *s); /* owned; NULL: it is not kept */
void kap_alert_source_set_rule(struct kap_topics *ts, struct kap_active_alert *o, struct kap_alert_source *s,
                               const struct kap_sym *rule);
/* Ends the sources for which `reason` returns a text, which becomes the message after the ID; "": the message stays. */
void kap_sources_end(struct kap_topics *ts, struct kap_active_alert *o, struct kap_effects *effects,
                     const char *(*reason)(void *ctx, const struct kap_alert_source *s), void *ctx);

/* inhibitors.c */
void kap_inhibitor_set(struct kap_alert_source *s, const struct kap_event *ev); /* one that is not counted */
void kap_inhibitor_update_count(struct kap_topics *ts, struct kap_alert_source *s, bool is_open);
bool kap_inhibitors_mute_event(const struct kap_topics *ts, const struct kap_event *ev);

/* inhibitions.c */
/* After each change of the row's level, labels or tasks. `latest`: its latest event if that is at hand, else NULL. */
void kap_inhibitions_index_row(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_event *latest);
void kap_inhibitions_unindex_row(struct kap_topics *ts, const struct kap_active_alert *o);
/* A row that inhibits the event, or NULL. `ret_id` gets the ID of the inhibition, and may be NULL. */
const struct kap_active_alert *kap_inhibitions_find_source(const struct kap_topics *ts, const struct kap_event *ev,
                                                           struct kap_str *ret_id);
void kap_inhibitions_free_all(struct kap_topics *ts);

/* due_notifications.c */
/* `o` NULL: the row has no occurrence. */
unsigned kap_due_get_mutes(struct kap_topics *ts, const struct kap_active_alert *o, const struct kap_event *ev,
                           int64_t wall_ns);
bool kap_due_is_muted(const struct kap_handler *h, unsigned mutes);
/* Calls fn with the acknowledgement that the row has in any topic of its alert node. `wall_ns`: see kap_silences_find_ack(). */
bool kap_due_find_acknowledgement(struct kap_topics *ts, const struct kap_active_alert *o, int64_t wall_ns,
                                  void (*fn)(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a),
                                  void *ctx);
struct kap_new_event {
    struct kap_topic *topic;
    struct kap_active_alert *alert; /* NULL: the row has none */
    struct kap_event *ev;
    unsigned mutes;
    int64_t wall_ns;
    bool was_open, has_changed; /* the level of the row, before the event and by it */
    bool needs_reconcile;       /* a result */
};
bool kap_due_decide_event(struct kap_topics *ts, struct kap_new_event *e, struct kap_handler *h);
void kap_due_finish_event(struct kap_new_event *e);
bool kap_due_decide_repetition(struct kap_topics *ts, const struct kap_new_event *e, struct kap_handler *h);
void kap_due_reconcile(struct kap_reconcile *v);
void kap_due_assume_nflog(struct kap_reconcile *v);
/* For contacts as well. */
struct kap_nflog_entry *kap_due_ensure_nflog_entry(struct kap_reconcile *v, const struct kap_handler *h);
bool kap_due_has_destination(struct kap_reconcile *v, const struct kap_handler *h, const struct kap_nflog_entry *r);
bool kap_due_matches(struct kap_reconcile *v, struct kap_handler *h, enum kap_level previous);
bool kap_due_is_refused(const struct kap_nflog_entry *r, const struct kap_handler *h);
void kap_due_send(struct kap_reconcile *v, struct kap_nflog_entry *r, struct kap_handler *h, enum kap_level previous);
bool kap_due_check_hours(struct kap_reconcile *v, const struct kap_handler *h);

/* acknowledgements.c */
bool kap_handler_takes_acknowledgements(const struct kap_handler *h);
void kap_acknowledgement_reconcile(struct kap_reconcile *v); /* after kap_escalation_reconcile() */

/* escalation.c */
void kap_escalation_reconcile(struct kap_reconcile *v);
void kap_escalation_convert(struct kap_reconcile *v);
bool kap_escalation_needs_incident(const struct kap_active_alert *o, int64_t wall_ns);
bool kap_escalation_advance(struct kap_topics *ts, struct kap_active_alert *o, struct kap_escalation *e,
                            int64_t wall_ns);
const struct kap_steps *kap_escalation_get_steps(struct kap_topics *ts, struct kap_str schedule, int64_t wall_ns);
void kap_escalation_forget_steps(struct kap_topics *ts);
void kap_escalation_note_attempt(struct kap_topics *ts, struct kap_topic *t, const struct kap_notification_result *r);

/* storms.c */
bool kap_storm_applies(const struct kap_topics *ts, const struct kap_handler *h);
/* The receipt of another row that makes a page of this one needless; NULL: there is none. */
const struct kap_nflog_entry *kap_storm_find_page(const struct kap_reconcile *v, const struct kap_handler *h);
bool kap_storm_keeps_page(struct kap_reconcile *v, const struct kap_nflog_entry *r, const struct kap_handler *h);
void kap_storm_reconcile(struct kap_reconcile *v,
                         bool has_changed); /* last; `has_changed`: the review has sent something */
void kap_storm_index(struct kap_topics *ts, struct kap_active_alert *o, uint32_t key); /* 0: it holds no page */

/* reconcile.c */
void kap_row_set_timer(struct kap_topics *ts, struct kap_active_alert *o, int64_t at_ns); /* 0: now */
void kap_row_cancel_timer(struct kap_topics *ts, struct kap_active_alert *o);
void kap_alert_table_timers_init(struct kap_topics *ts);
struct kap_event *kap_reconcile_get_latest(struct kap_reconcile *v);
struct kap_event *kap_reconcile_get_representative(struct kap_reconcile *v);
unsigned kap_reconcile_get_mutes(struct kap_reconcile *v);
void kap_reconcile_done(struct kap_reconcile *v);
static inline void kap_reconcile_again(struct kap_reconcile *v, int64_t at_ns)
{
    v->wake_ns = at_ns < v->wake_ns ? at_ns : v->wake_ns;
}
struct kap_effect *kap_effects_add(struct kap_effects *all, int kind, struct kap_row_name row);
void kap_effects_add_change(struct kap_topics *ts, struct kap_effects *all, struct kap_active_alert *o);
void kap_effects_run(struct kap_topics *ts, struct kap_effects *all); /* without the lock; empties them */

/* tasks.c */
struct kap_task_node {
    const struct kap_sym *name;
    struct kap_rule_hashes hashes;
    bool deletes_groups; /* see kap_rule_deletes_groups() */
};
struct kap_task_rules {
    struct kap_task_facts facts;
    int64_t since_ns;      /* wall clock: when this member saw them first; 0: not yet */
    int64_t oldest_run_ns; /* of its sources */
    bool is_stopped;       /* it has not run for a moment */
    bool has_nodes;        /* of the present run */
    struct kap_task_node *nodes;
    size_t nnodes;
    int64_t max_gap_ns; /* see kap_rule_get_max_gap() */
};
void kap_tasks_note_rule(struct kap_topics *ts, const struct kap_sym *rule);
const struct kap_task_rules *kap_task_rules_find(const struct kap_topics *ts,
                                                 struct kap_str task); /* NULL: not known */
bool kap_rule_is_stopped(const struct kap_topics *ts, const struct kap_sym *rule);
void kap_tasks_reconcile(struct kap_reconcile *v);
void kap_tasks_forget_all(struct kap_topics *ts);
/* Without the lock: ask the driver. kap_tasks_poll() returns when to call it again, by the wall clock. */
void kap_tasks_refresh(struct kap_topics *ts, struct kap_str task, bool needs_nodes);
int64_t kap_tasks_poll(struct kap_topics *ts, int64_t wall_ns);

/* table.c */
/* False: another row reports the alert, or nobody wants changes. */
bool kap_alert_table_describe_change(struct kap_topics *ts, const struct kap_active_alert *o, struct kap_event *ev,
                                     struct kap_alert_change *ret);
void kap_alert_table_write_note(const struct kap_active_alert *o, const struct kap_effect *e, struct kap_buf *out);
void kap_alert_table_add_former(struct kap_topics *ts, const struct kap_nflog_entry *r,
                                struct kap_buf *name); /* name may be NULL */
/* Gives the row of that topic these cells, which may be NULL, and the event. Takes the cells. */
struct kap_state *kap_alert_table_put_row(struct kap_topics *ts, struct kap_topic *t, const struct kap_event *ev,
                                          struct kap_active_alert *o, enum kap_level sent);
const struct kap_sym *kap_alert_table_get_rule(const struct kap_topic *t, const struct kap_event *ev);

/* list.c */
void kap_listed_alert_init(struct kap_listed_alert *a,
                           const struct kap_active_alert *o); /* without those of its event */
void kap_listed_alerts_unref(struct kap_listed_alerts *all);
struct kap_listed_alerts *kap_listed_alerts_expire(struct kap_topics *ts, int64_t now_ns); /* a reference, or NULL */

#define KAP_POSTED_LIFETIME_NS \
    (5 * KAP_MINUTE) /* a posted alert lasts this long, unless its sender has said when it ends */

/* It is a firing that its sender has resolved, and posts with its start are ignored. */
static inline bool kap_alert_source_is_resolved(const struct kap_alert_source *s, int64_t wall_ns)
{
    return s->level == KAP_LEVEL_OK && s->time_ns && s->expires_ns > wall_ns;
}

#endif
