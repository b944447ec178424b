/* The list of alerts: those that are open, and those that ended within the last hour. It is read from the alert table. An
 * *alert* is the set of rows with the same event ID that one alert node has caused, whichever topics they are in.
 * Ownership: alerts are copies that are valid until their list is freed. Threads: one at a time for each list, any but the
 * loop's. */
#ifndef KAP_ALERTS_STATE_LIST_H
#define KAP_ALERTS_STATE_LIST_H

#include "alerts/silences/silences.h"

enum {
    KAP_LISTED_TOPICS = 8,     /* of an alert */
    KAP_LISTED_ENDED = 10000,  /* ended rows that are kept */
    KAP_LISTED_ENDED_S = 3600, /* how long they are kept */
    KAP_LISTED_MESSAGE = 2000, /* bytes of a message */
    KAP_LISTED_FIELDS = 32,    /* of an alert */
};

enum kap_send_result { KAP_RESULT_NONE, KAP_RESULT_QUEUED, KAP_RESULT_RETRYING, KAP_RESULT_SENT, KAP_RESULT_REFUSED };

struct kap_listed_result { /* of the first notification at this level */
    const struct kap_sym *topic, *handler;
    enum kap_send_result result; /* retrying, sent or refused */
    int64_t time_ns;             /* wall clock */
};

struct kap_listed_escalation {
    const struct kap_sym *topic, *schedule;
    uint32_t round;   /* from 1; 0: none has begun */
    uint32_t step;    /* from 0 */
    int64_t round_ns; /* wall clock: when the round began, and when the step did, if it is not the first */
    int64_t step_ns;
    bool is_paused;
};

struct kap_listed_alert {
    struct kap_str task, node, id;
    enum kap_level level, previous, worst; /* previous: the one before; worst: the highest since it left OK */
    int64_t time_ns;                       /* of the latest event's data; so are the next three */
    int64_t open_ns, level_ns, ended_ns;   /* when it left OK, reached this level, and ended (0: it is open) */
    int64_t changed_ns;                    /* wall clock: when the level changed, in the last of its rows */
    struct kap_alert_timestamps timestamps;
    const struct kap_tags *tags;
    struct kap_str name, message;
    struct kap_field *fields;
    size_t nfields;
    const struct kap_sym *topics[KAP_LISTED_TOPICS]; /* the main one first */
    size_t ntopics;
    const struct kap_sym *former_topic; /* that its silences may name; NULL: none */
    struct kap_listed_result *results;
    size_t nresults;
    struct kap_listed_escalation *escalations;
    size_t nescalations;
    bool is_inhibited;
    struct kap_str by, note; /* who had acknowledged it when it ended */
    int64_t by_ns;
};

struct kap_topics;
struct kap_listing;

/* The history and the incidents have all earlier changes when it returns. */
struct kap_listing *kap_listing_new(struct kap_topics *ts);
void kap_listing_free(struct kap_listing *l); /* NULL is fine */
/* Calls fn for each alert, in no order. Each one is consistent, but the table may change between two of them. Readers share
 * the copies while the table does not change; those of more than 2,000 alerts also for a quarter of a second. */
void kap_listing_each(struct kap_listing *l, void (*fn)(void *ctx, const struct kap_listed_alert *a), void *ctx);
/* Finds an alert by any of its topics; NULL: there is none. */
const struct kap_listed_alert *kap_listing_find(struct kap_listing *l, struct kap_str topic, struct kap_str id);

/* Sets the members that an event has, which they borrow from it. */
void kap_listed_alert_describe(struct kap_listed_alert *a, const struct kap_event *ev);
/* Appends the entries by which a silence names the alert, one for each topic. `like` has their flags. */
void kap_listed_alert_add_to_silence(const struct kap_listed_alert *a, struct kap_silence_alert like, json_t *entries);

#endif
