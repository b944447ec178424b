/* What the files of the registry share: topics.c has the topics, topics_handlers.c their defined handlers, states.c and compaction.c the states of event
 * IDs, topics_inline.c the handlers of scripts, topics_json.c the responses of the API. */
#ifndef KAP_ALERTS_STATE_TOPICS_INTERNAL_H
#define KAP_ALERTS_STATE_TOPICS_INTERNAL_H

#include "alerts/state/active_alert.h"
#include "alerts/notify/retired_handlers.h"
#include "alerts/state/topics.h"
#include "base/heap.h"
#include "base/map.h"
#include "base/table.h"
#include "base/lock.h"

struct kap_state { /* of one event ID; followed by the ID and its latest event in binary form */
    int64_t time_ns;
    struct kap_active_alert *active_alert; /* owned; NULL: it has none */
    uint32_t updated_s;                    /* when it was set, by the clock of kap_topics_tick() */
    uint32_t id_n, n;
    uint32_t capacity;                        /* bytes reserved for the event */
    enum kap_level level : 2, sent_level : 2; /* the present level; that of the latest event that was not held back */
    unsigned pattern : 4; /* number of a pattern of the topic, from 1; 0: none, the event is stored as a whole */
    bool is_fresh : 1;    /* changed since the last check (compaction.c) */
    uint16_t end_count;   /* kap_topics_get_end_counter() after the table has last ended its alert; it wraps around */
    char bytes[];
};

struct kap_defined_handler { /* a handler with its definition */
    struct kap_handler_spec spec;
    struct kap_handler *handler;
};

enum { PATTERNS_MAX = 8 };

struct kap_topic {
    const struct kap_sym *name;
    bool is_listed; /* in the API; false: a closed anonymous topic, or one that only has definitions */
    bool is_closed; /* its task does not run here: the handlers are for events of other members, and for pending ones */
    int64_t inlines_run_ns; /* if closed: the run of the task that has these handlers; 0: a run that ended here */
    uint64_t collected;
    size_t by_level[KAP_LEVEL_CRITICAL + 1];
    struct kap_table states; /* struct kap_state by event ID */
    struct kap_state *
        *patterns; /* that other states are stored as differences from, up to PATTERNS; NULL before the first */
    size_t npatterns;
    struct kap_defined_handler *defined; /* in byte order of IDs */
    size_t ndefined, cap;
    struct kap_handler **inlines; /* in order of the script */
    size_t ninlines;
    struct kap_map *failures;    /* of its contacts: see escalation.c; NULL: there were none */
    uint64_t reconcile_in_scan;  /* its rows have to be reviewed in this round: see kap_alert_table.scan_count */
    const struct kap_sym *named; /* of an anonymous topic: the named topic of its node; NULL: none, or not known */
};

struct kap_compaction {                     /* see compaction.c */
    struct kap_buf event, difference, base; /* scratch */
    size_t topic, state;                    /* the next ones to be checked */
    int rounds;                             /* rounds through all states that are still to be done */
    int64_t now_ns, next_ns, round_began_ns;
};

struct kap_former_destination { /* a destination that no handler has any more */
    const struct kap_sym *options;
    struct kap_handler *handler; /* NULL: it was not needed yet */
};

struct kap_alert_table { /* see table_internal.h */
    /* struct kap_active_alert by task and event ID, by the keys of their sources, and those with pinned destinations by event ID */
    struct kap_table by_alert, by_source, pinned;
    struct kap_table by_storm; /* those with the page of a storm, by its key */
    struct kap_active_alert *ended, *last_ended;
    size_t nended, nopen;
    uint64_t revision;                 /* changes with each row */
    _Atomic uint32_t end_count;        /* see kap_topics_get_end_counter() */
    struct kap_listed_alerts *listed;  /* the latest copies; NULL: there are none */
    struct kap_map *tasks;             /* struct kap_task_rules by ID */
    const struct kap_sym *latest_rule; /* that was noted there */
    struct kap_map *inhibitor_counts;  /* the number of open inhibitors, by the hash of a category with tag values */
    struct kap_inhibit *inhibits;      /* the different ones that open alerts have had */
    size_t ninhibits, inhibits_cap;
    struct kap_map *inhibitions;         /* the indexes of inhibitions.c by ID */
    struct kap_map *former_destinations; /* struct kap_former_destination by "HANDLER@ADDRESS" */
    struct kap_map *steps;               /* struct kap_steps by schedule */
    uint64_t steps_revision;
    /* of the leader */
    bool is_leader, inhibition_changed, topics_changed;
    uint64_t scan_count; /* in which the rows of changed topics were woken */
    struct kap_heap timers, group_timers;
    struct kap_map *groups;       /* see groups.c */
    uint64_t scanned_revision;    /* of the schedules */
    int64_t ran_ns, polled_ns;    /* wall clock */
    struct kap_buf before, after; /* scratch */
};

struct kap_forgotten {
    struct {
        char *topic, *id;
    } * v;
    size_t n, cap;
};

struct kap_topics {
    struct kap_topics_options opts;
    kap_mutex lock; /* all below */
    struct kap_map *topics;
    struct kap_buf scratch; /* scratch */
    struct kap_compaction compaction;
    struct kap_handler **waiting; /* with collected events that they still have to send, also if they were replaced */
    size_t nwaiting, waiting_cap;
    struct kap_retired retired;
    struct kap_schedules schedules; /* its functions are NULL if there are none */
    struct kap_alert_table table;
};

/* All functions are called with the lock held. */

/* states.c */
struct kap_str kap_state_id(const struct kap_state *st);
struct kap_str kap_state_bytes(const struct kap_state *st); /* the event, as it is stored */
/* Owned; all other members are zero. `spare` bytes are reserved for a longer event. */
struct kap_state *kap_state_new(struct kap_str id, struct kap_str bytes, size_t spare);
void kap_state_free(struct kap_state *st);                                      /* NULL is fine */
struct kap_state *kap_state_find(const struct kap_topic *t, struct kap_str id); /* NULL: there is none */
void kap_state_put(struct kap_topic *t,
                   struct kap_state *st); /* takes ownership; replaces an earlier one, and gets its occurrence */
void kap_state_drop(struct kap_topics *ts, struct kap_topic *t, struct kap_state *st);
void kap_states_drop(struct kap_topics *ts, struct kap_topic *t); /* all of them */
/* Sets the state of its ID to the event. The result may have another address than `old`, which is NULL for a new ID. */
struct kap_state *kap_state_replace(struct kap_topics *ts, struct kap_topic *t, struct kap_state *old,
                                    const struct kap_event *ev, enum kap_level sent, int64_t now_ns);
struct kap_state *kap_state_set(struct kap_topics *ts, struct kap_topic *t, const struct kap_event *ev,
                                enum kap_level sent, int64_t now_ns);

/* rows.c */
void kap_alert_table_init(struct kap_topics *ts);
void kap_alert_table_free(struct kap_topics *ts);                                     /* after the states */
struct kap_active_alert *kap_row_detach(struct kap_topics *ts, struct kap_state *st); /* owned; NULL: it has none */

/* reconcile.c */
void kap_topic_mark_changed(struct kap_topics *ts, struct kap_topic *t); /* its handlers have */
void kap_alert_table_wake_driver(struct kap_topics *ts);                 /* without the lock */

/* compaction.c */
struct kap_str kap_state_get_event(struct kap_topics *ts, const struct kap_topic *t,
                                   const struct kap_state *st); /* in binary form; until the next call */
struct kap_state *kap_state_copy(struct kap_topics *ts, const struct kap_topic *t,
                                 const struct kap_state *st); /* with the whole event; owned */
void kap_compaction_schedule(struct kap_topics *ts);
void kap_compaction_tick(struct kap_topics *ts, int64_t now_ns, struct kap_forgotten *gone);
void kap_compaction_done(struct kap_compaction *q);

/* topics_handlers.c */
const struct kap_handler_type *kap_topics_find_type(const struct kap_topics *ts,
                                                    const char *kind); /* NULL: there is none */
/* Those of the script, then the defined ones; NULL: there are no more. */
static inline struct kap_handler *kap_topic_handler_at(const struct kap_topic *t, size_t i)
{
    return i < t->ninlines ? t->inlines[i] : i - t->ninlines < t->ndefined ? t->defined[i - t->ninlines].handler : NULL;
}
struct kap_handler *kap_topic_find_handler(const struct kap_topic *t,
                                           const struct kap_sym *id); /* NULL: there is none */
struct kap_handler *kap_topics_find_contact(struct kap_topics *ts,
                                            struct kap_str id); /* a reference; NULL: there is none */
bool kap_topic_matches_event(const struct kap_topic *t, struct kap_handler *h, const struct kap_event *ev);
void kap_defined_done(struct kap_defined_handler *d);
/* Reports a handler whose events cannot be delivered. Without the lock. */
void kap_topics_precheck(const struct kap_topics *ts, struct kap_str topic, const struct kap_handler *h);

/* routing.c. These functions do not change the state of match expressions. */
bool kap_topic_needs_fallback(const struct kap_topic *t, const struct kap_event *ev);
/* Appends why the handler, whose expression is `match`, does not match the event. False: it does. */
bool kap_topic_explain_mismatch(const struct kap_topic *t, const struct kap_handler *h, const char *match,
                                const struct kap_event *ev, struct kap_buf *out);
/* Whether the open row needs somebody's attention, and no handler in any topic of its alert matches it. */
bool kap_row_is_unmatched(struct kap_topics *ts, const struct kap_active_alert *o, int64_t wall_ns);

/* topics_inline.c: whether the handlers that a script has in that run are missing. `t` is an anonymous topic, or any. */
bool kap_topic_lacks_inlines(const struct kap_topic *t, struct kap_str run);
bool kap_topic_lacks_inlines_for(const struct kap_topic *t, const struct kap_event *ev); /* also of a replay */

/* topics.c */
/* The values of a state. Strings only if there is an arena for copies and the state has the whole event. */
struct kap_event_state kap_state_summarize(const struct kap_state *st, struct kap_arena *arena);
struct kap_topic *kap_topics_find(struct kap_topics *ts, struct kap_str name);
struct kap_topic *kap_topics_find_or_add(struct kap_topics *ts, struct kap_str name);   /* finds or creates it */
struct kap_topic *kap_topics_get_for_event(struct kap_topics *ts, struct kap_str name); /* also lists it in the API */
/* Retires the inline handlers of a topic, as deliveries to them may be pending. */
void kap_topics_retire_inlines(struct kap_topics *ts, struct kap_topic *t);
/* Deletes the topic, and tells the store. The caller does not hold the lock. */
void kap_topics_delete_and_report(struct kap_topics *ts, struct kap_str topic);
/* Executes kap_command_forget_task() on the leader. The caller does not hold the lock. */
void kap_topics_delete_task_topics(struct kap_topics *ts, struct kap_str task, int64_t last_run_ns);
/* Without the lock. */
void kap_topics_run_internal(struct kap_topics *ts, struct kap_handler *h, struct kap_event *ev, int64_t now_ns);
enum kap_level kap_topic_level(const struct kap_topic *t);

#endif
