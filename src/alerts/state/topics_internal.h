/* What the files of the registry share: topics.c has events and definitions, states.c and quiet.c the states of event
 * IDs, topics_inline.c the handlers of scripts, topics_json.c the responses of the API. */
#ifndef KAP_ALERTS_STATE_TOPICS_INTERNAL_H
#define KAP_ALERTS_STATE_TOPICS_INTERNAL_H

#include "alerts/state/receivers.h"
#include "alerts/notify/retired.h"
#include "alerts/state/topics.h"
#include "base/map.h"
#include "base/table.h"
#include "base/lock.h"

struct kap_state { /* of one event ID; followed by the ID and its latest event in binary form */
    int64_t time_ns;
    uint32_t at_s, since_s; /* when the state and its level were set, by the clock of kap_topics_tick() */
    uint32_t id_n, n;
    uint32_t room;                      /* bytes reserved for the event */
    enum kap_level level : 2, sent : 2; /* the present level; the one that handlers were sent last */
    unsigned pattern : 4; /* number of a pattern of the topic, from 1; 0: none, the event is stored as a whole */
    bool fresh : 1;       /* changed since the last check (quiet.c) */
    bool is_unsent : 1;   /* not sent because of a silence, and handlers were sent another level before */
    bool was_loaded : 1;  /* loaded from disk or from another member, without an event since */
    bool is_listed : 1;   /* it is in the list of such states (unsent.c) */
    char bytes[];
};

struct kap_defined { /* a handler with its definition */
    struct kap_handler_spec spec;
    struct kap_handler *handler;
};

enum { PATTERNS = 8 };

struct kap_topic {
    char *name;
    bool shown;  /* in the API; false: a closed anonymous topic, or one that only has definitions */
    bool closed; /* its task does not run here: the handlers are for events of other members, and for pending ones */
    int64_t recalled_ns; /* if closed: the run of the task that has these handlers; 0: a run that ended here */
    uint64_t collected;
    size_t by_level[KAP_LEVEL_CRITICAL + 1];
    struct kap_table states; /* struct kap_state by event ID */
    struct kap_state *
        *patterns; /* that other states are stored as differences from, up to PATTERNS; NULL before the first */
    size_t npatterns;
    struct kap_defined *defined; /* in byte order of IDs */
    size_t ndefined, cap;
    struct kap_handler **inlines; /* in order of the script */
    size_t ninlines;
    struct kap_receivers receivers;
    const struct kap_sym
        *siblings[8]; /* of an anonymous topic: those of other alert nodes of the task when this one was opened */
    size_t nsiblings;
    const struct kap_sym *named; /* of an anonymous topic: the named topic of its node; NULL: none, or not known */
};

struct kap_quiet {                      /* see quiet.c */
    struct kap_buf event, packed, like; /* scratch */
    size_t topic, state;                /* the next ones to be checked */
    int rounds;                         /* rounds through all states that are still to be done */
    int64_t now_ns, next_ns, round_began_ns;
};

struct kap_unsent { /* states that are or were held back by a silence */
    struct kap_unsent_state {
        char *topic, *id;
    } * v;
    size_t n, cap;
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
    struct kap_buf packed; /* scratch */
    struct kap_quiet quiet;
    struct kap_handler **leaving; /* replaced ones with collected events that they still have to send */
    size_t nleaving, leaving_cap;
    struct kap_retired retired;
    struct kap_unsent unsent;
    int64_t started_ns;                              /* wall clock */
    const struct kap_escalation *_Atomic escalation; /* NULL: there is none */
    _Atomic bool knows_more; /* states of single handlers are stored: see alerts/state/receivers.h */
};

/* All functions are called with the lock held. */

/* states.c */
struct kap_levels { /* of a state */
    enum kap_level level, sent;
    bool was_loaded;
};
struct kap_str kap_state_id(const struct kap_state *st);
struct kap_str kap_state_bytes(const struct kap_state *st); /* the event, as it is stored */
/* Owned; all other members are zero. `spare` bytes are reserved for a longer event. */
struct kap_state *kap_state_new(struct kap_str id, struct kap_str bytes, size_t spare);
void kap_state_free(struct kap_state *st);                                      /* NULL is fine */
struct kap_state *kap_state_find(const struct kap_topic *t, struct kap_str id); /* NULL: there is none */
void kap_state_put(struct kap_topic *t, struct kap_state *st); /* takes ownership, replaces an earlier one */
void kap_state_drop(struct kap_topic *t, struct kap_state *st);
void kap_states_drop(struct kap_topic *t); /* all of them */
/* Sets the state to the event, which is `packed` in binary form, and the level that handlers were sent last to `sent`.
 * Returns the previous levels; `unknown` if there was no state. */
struct kap_levels kap_state_set(struct kap_topics *ts, struct kap_topic *t, const struct kap_event *ev,
                                struct kap_str packed, enum kap_level unknown, enum kap_level sent, int64_t now_ns);

/* quiet.c */
struct kap_str kap_state_event(struct kap_topics *ts, const struct kap_topic *t,
                               const struct kap_state *st); /* in binary form; until the next call */
struct kap_state *kap_state_copy(struct kap_topics *ts, const struct kap_topic *t,
                                 const struct kap_state *st); /* with the whole event; owned */
void kap_quiet_changed(struct kap_topics *ts);
void kap_quiet_tick(struct kap_topics *ts, int64_t now_ns, struct kap_forgotten *gone);
void kap_quiet_done(struct kap_quiet *q);

/* topics_restore.c */
void kap_topic_find_siblings(struct kap_topics *ts, struct kap_topic *t);

/* unsent.c */
void kap_unsent_add(struct kap_topics *ts, const struct kap_topic *t,
                    struct kap_state *st); /* does nothing if it is listed */
void kap_unsent_done(struct kap_unsent *u);
/* The event is sent to handlers. False: its state was not held back by a silence. */
bool kap_unsent_settle(struct kap_topics *ts, struct kap_topic *t, const struct kap_event *ev);

/* topics_due.c */
/* The state was set to an event that was not applied here, such as one from the other side of a partition. Its
 * escalation begins, continues or ends. */
void kap_topic_escalate_state(struct kap_topics *ts, struct kap_topic *t, const struct kap_event *ev);
bool kap_topic_escalates(const struct kap_topics *ts, const struct kap_topic *t); /* whether one of its handlers does */
/* An occurrence of an alert began at that time, or has ended if the event is OK. Without the lock. */
void kap_topics_note_occurrence(struct kap_topics *ts, struct kap_str topic, const struct kap_event *ev,
                                int64_t wall_ns);

/* topics.c */
/* The values of a state. Strings only if there is an arena for copies and the state has the whole event. */
struct kap_event_state kap_state_view(const struct kap_state *st, struct kap_arena *arena);
bool kap_topic_matches_event(const struct kap_topic *t, struct kap_handler *h, const struct kap_event *ev);
void kap_topic_matches_add(struct kap_topic_matches *m, const struct kap_handler *h);
/* A reference; NULL: there is none. topics_due.c */
struct kap_handler *kap_topics_contact_handler(struct kap_topics *ts, struct kap_str id);
struct kap_topic *kap_topics_find(struct kap_topics *ts, struct kap_str name);
struct kap_topic *kap_topics_make(struct kap_topics *ts, struct kap_str name); /* finds or creates it */
/* Retires the inline handlers of a topic, as deliveries to them may be pending. */
void kap_topics_retire_inlines(struct kap_topics *ts, struct kap_topic *t);
/* Reports a handler whose events cannot be delivered. Without the lock. */
void kap_topics_foresee(const struct kap_topics *ts, struct kap_str topic, const struct kap_handler *h);
enum kap_level kap_topic_level(const struct kap_topic *t);

#endif
