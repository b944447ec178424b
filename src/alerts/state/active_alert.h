/* The cells of a row of the alert table. A row is the state of one event ID in one topic. It has an *occurrence* while it is
 * not OK, while something is owed to a destination, and for an hour after that.
 * Ownership: an occurrence owns its arrays; symbols are interned. Threads: with the lock of the topics held. */
#ifndef KAP_ALERTS_STATE_ACTIVE_ALERT_H
#define KAP_ALERTS_STATE_ACTIVE_ALERT_H

#include "alerts/notify/escalation_steps.h"
#include "alerts/silences/silences.h"
#include "alerts/state/list.h"
#include "base/data/binary.h"

enum {
    KAP_SOURCES_MAX = 1000,    /* of one row; a further one replaces the oldest */
    KAP_SOURCE_EVENTS_MAX = 8, /* sources that keep their event while the state has that of another one */
    KAP_NFLOG_MAX = 1024,
    KAP_ESCALATIONS_MAX = 8,
};

/* A group of an alert node that is not OK, or one firing of a posted alert. Several may share an event ID. */
struct kap_alert_source {
    const struct kap_sym *rule;
    uint64_t key;       /* a hash of its task and group; 0: they are not known, and any event replaces it */
    int64_t time_ns;    /* of its latest event; posted: when it began */
    int64_t expires_ns; /* posted: wall clock; else 0 */
    enum kap_level level;
    bool has_latest_event; /* the state has its event */
    bool is_inhibiting;    /* among the inhibitors of this member */
    uint32_t event_bytes, ninhibits;
    char *event;              /* its latest one in binary form; NULL: it is not kept */
    uint64_t *inhibit_hashes; /* hashes of the categories with the tag values that it inhibits */
};

/* What a handler or a contact was sent. A destination without a receipt has the level OK. */
struct kap_nflog_entry {
    const struct kap_sym *handler;
    struct kap_destination destination;
    int64_t queued_ns;                      /* wall clock: the latest notification */
    int64_t listed_result_ns;               /* of `listed_result` */
    uint32_t tag;                           /* identifies the latest notification */
    uint32_t handler_version;               /* of the handler at that time */
    enum kap_level level : 2;               /* the one that it was sent last, or that its match has left out */
    enum kap_level confirmed_level : 2;     /* the one that its endpoint has accepted last */
    enum kap_send_result result : 3;        /* of the latest notification */
    enum kap_send_result listed_result : 3; /* of the first one since the level of the row has changed */
    bool is_open : 1;                       /* it was sent a problem, and not the end */
    bool is_out_of_date : 1;                /* an event was held back */
    bool is_uncertain : 1;                  /* it may have another level than this one */
    bool is_from_reconcile : 1;             /* the latest notification was not that of a new event */
    bool is_to_former_address : 1;          /* and went to a destination that the handler no longer has */
    bool is_acknowledged : 1;               /* it was sent the acknowledgement of this level */
    unsigned possible_levels : 4;           /* bits of further levels that may have arrived since the last success */
};

/* The progress through the steps of one schedule. Times are of the wall clock. */
struct kap_escalation {
    const struct kap_sym *schedule;
    int64_t round_ns;                           /* when the present round began */
    uint32_t steps_ms[KAP_SCHEDULE_STEPS];      /* when its steps began, after round_ns; not the first one */
    int64_t shift_ns;                           /* when the people on call have changed; 0: they have not */
    int64_t acknowledged_ns;                    /* since when the row is acknowledged; 0: it is not */
    int64_t handover_ns;                        /* the creation of the latest hand-over that was notified */
    int64_t ack_copied_ns;                      /* when the acknowledgement of its incident was copied; 0: never */
    uint16_t people_hashes[KAP_SCHEDULE_STEPS]; /* a hash of those on call in each step; 0: it is no such step */
    uint16_t shifted_steps;                     /* bits of the steps in which they have changed at shift_ns */
    uint32_t round;                             /* from 1; 0: none has begun */
    uint8_t step;                               /* the present one, from 0 */
    enum kap_level level : 2;                   /* the highest of this round */
    bool is_paused : 1;                         /* the row was held, so the next round begins when it is free */
    bool reached_nobody : 1;
};

struct kap_past_acknowledgement { /* who had acknowledged an occurrence when it ended */
    struct kap_str by, note;
    int64_t since_ns;
    char text[];
};

struct kap_active_alert {
    /* Every member derives these from the events. */
    const struct kap_sym *rule;          /* of the latest event */
    const struct kap_sym *former_topic;  /* from which it was moved, as silences may name it; NULL: none */
    int64_t open_ns, level_ns, ended_ns; /* times of the data */
    struct kap_alert_timestamps timestamps;
    struct kap_alert_source *sources;
    uint32_t nsources;
    enum kap_level level : 2; /* the highest of the sources */
    enum kap_level previous : 2, worst : 2;
    bool is_published : 1, has_category : 1; /* of the latest event */

    /* The leader decides these, and the log has them. */
    bool is_nflog_assumed : 1; /* it was stored without receipts: each handler is taken to have `assumed_level` */
    enum kap_level assumed_level : 2;
    uint8_t nescalations;
    uint16_t nflog_count;
    struct kap_nflog_entry *nflog;
    struct kap_escalation *escalations;
    struct kap_past_acknowledgement *past_ack; /* NULL: nobody had */
    uint32_t storm_key;                        /* whose page it holds (storms.c); 0: none */

    /* These belong to this member's table. */
    uint32_t indexed_storm_key; /* its hash in the index of holders; 0: it is not there */
    struct kap_topic *topic;    /* NULL: it is in no table */
    struct kap_state *state;
    uint64_t alert_hash;                              /* its hash in the index by task and event ID */
    struct kap_active_alert *next_ended, *prev_ended; /* those to which nothing is owed, the oldest first */
    int64_t wake_ns;
    uint32_t timer_slot;        /* 1 + its position in the heap; 0: it has none */
    bool is_ended, has_pinned;  /* it is in that list; in the index of rows with pinned destinations */
    bool is_storm_acknowledged; /* the incident of `indexed_storm_key` is acknowledged */
};

struct kap_active_alert *kap_active_alert_new(void);
void kap_active_alert_free(struct kap_active_alert *alert); /* one that is in no table; NULL is fine */
/* Whether a destination may still have to be sent something, although the row is OK. */
bool kap_active_alert_has_due(const struct kap_active_alert *alert);
/* The rest of a change of the level at that time of the data and of the leader's clock. */
void kap_active_alert_set_level(struct kap_active_alert *alert, enum kap_level level, int64_t time_ns, int64_t wall_ns);
void kap_active_alert_set_past_ack(struct kap_active_alert *alert, struct kap_str by, struct kap_str note,
                                   int64_t since_ns);

/* These may move the other elements. */
struct kap_alert_source *kap_alert_source_add(struct kap_active_alert *alert);
void kap_alert_source_remove(struct kap_active_alert *alert, struct kap_alert_source *source);
struct kap_nflog_entry *kap_nflog_add(struct kap_active_alert *alert, const struct kap_sym *handler,
                                      struct kap_destination to);
void kap_nflog_remove(struct kap_active_alert *alert, struct kap_nflog_entry *entry);
struct kap_escalation *kap_escalation_add(struct kap_active_alert *alert,
                                          const struct kap_sym *schedule); /* NULL: too many */

struct kap_nflog_entry *kap_nflog_find(const struct kap_active_alert *alert, const struct kap_sym *handler,
                                       uint64_t address);
struct kap_escalation *kap_escalation_find(const struct kap_active_alert *alert, struct kap_str schedule);

static inline bool kap_nflog_is_pending(const struct kap_nflog_entry *entry)
{
    return entry->result == KAP_RESULT_QUEUED || entry->result == KAP_RESULT_RETRYING;
}

/* The bits (1 << level) of the problems that the destination may have, apart from pending notifications. */
static inline unsigned kap_nflog_get_levels(const struct kap_nflog_entry *entry)
{
    return (entry->possible_levels | 1U << entry->confirmed_level) & ~(1U << KAP_LEVEL_OK);
}

/* These levels may have arrived too. Call it before `confirmed_level` changes without a success. */
static inline void kap_nflog_add_levels(struct kap_nflog_entry *entry, unsigned levels)
{
    entry->possible_levels = (kap_nflog_get_levels(entry) | levels) & 0xe;
}

/* active_alert_codec.c: the binary form for the log, the disk and joining members. Reading replaces; after an error the cells are
 * valid, but incomplete. */
void kap_decisions_encode(const struct kap_active_alert *alert,
                          struct kap_buf *out); /* the part that the leader decides */
void kap_decisions_decode(struct kap_active_alert *alert, struct kap_reader *r);
void kap_active_alert_encode(const struct kap_active_alert *alert, struct kap_buf *out);
struct kap_active_alert *kap_active_alert_decode(struct kap_str encoded); /* owned; NULL: they are damaged */

/* merge.c: adds what another version of the row knows of destinations and steps. `o` has the later event. `trusted`: the one
 * of them that has changed alone since they were equal; NULL: both have changed. */
void kap_active_alert_merge(struct kap_active_alert *alert, const struct kap_active_alert *other,
                            const struct kap_active_alert *trusted);
/* After a merge with an older row whose side has delivered during the partition. Where that side had not caught up, it may
 * have sent an earlier level last. */
void kap_active_alert_mark_uncertain(struct kap_active_alert *alert, const struct kap_active_alert *other);

#endif
