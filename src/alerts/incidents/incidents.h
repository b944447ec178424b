/* Groups alerts that belong together into incidents, whose names say what is wrong: "ping, silent: 22 of 24 hosts in
 * ams".
 *
 * A problem begins when an alert leaves OK, and ends when it is OK again. Problems that begin within five minutes of
 * each other are one incident if they are about the same host, or if at least half of the hosts that a task watches in
 * one place have the problem, and at least three. If an alert about a single host comes back within an hour, this
 * continues its incident.
 *
 * Incidents depend only on which problems are known, not on the order in which they became known. So members with the
 * same problems have the same incidents, with the same IDs. They are determined when they are read, and only those
 * that new problems may change.
 * Ownership: arguments are copied. Threads: all. */
#ifndef KAP_ALERTS_INCIDENTS_INCIDENTS_H
#define KAP_ALERTS_INCIDENTS_INCIDENTS_H

#include "alerts/state/list.h"

enum { KAP_INCIDENT_ID_LEN = 16, KAP_LOCATIONS_MAX = 8 };

struct kap_incidents;

struct kap_location { /* a tag value that the series of a host have in common */
    struct kap_str tag, value;
    uint32_t hosts; /* that the task watches there */
};

struct kap_incident_alert {
    const struct kap_sym *topic, *task, *node;
    struct kap_str id; /* of the event */
    /* What it is about: the tag `host`, else the first tag whose value the event ID contains, else the event ID, without
     * a tag. */
    const struct kap_sym *host_tag;
    struct kap_str host;
    enum kap_level level;           /* the highest */
    uint32_t hosts;                 /* that the task watches; 0: not known */
    int64_t begun_ns, ended_ns;     /* times of the data; ended_ns 0: it is open */
    struct kap_str by, note;        /* who had acknowledged it when it ended */
    int64_t by_ns;                  /* 0: nobody */
    struct kap_location *locations; /* sorted by tag */
    size_t nlocations;
    const struct kap_incident_alert *next; /* the next one of its incident, in the order in which they began */
};

struct kap_incident {
    char id[KAP_INCIDENT_ID_LEN + 1];
    int64_t begun_ns, ended_ns; /* ended_ns 0: a problem is open */
    enum kap_level level;       /* the highest */
    size_t nepisodes, nalerts, nopen;
    bool has_location; /* it is about many hosts of a location */
    size_t times;      /* how often the alert that came back most often began */
    const struct kap_incident_alert *first;
};

struct kap_incidents *kap_incidents_new(void);
void kap_incidents_free(struct kap_incidents *x); /* NULL is fine */

/* The level of an alert has changed. Changes may be reported in any order, and more than once. True: a problem is
 * new. */
bool kap_incidents_note(struct kap_incidents *x, const struct kap_listed_alert *a);
/* The same for the present state of an alert, which counts whatever the times of its earlier problems. */
bool kap_incidents_note_present(struct kap_incidents *x, const struct kap_listed_alert *a);

/* Ends open problems whose alerts do not exist any more, and whose end was not reported. exists() must not call this
 * module. */
void kap_incidents_check(struct kap_incidents *x, bool (*exists)(void *ctx, const struct kap_incident_alert *p),
                         void *ctx, int64_t now_ns);

/* Calls fn with each open problem whose place is not known, once. fn must not call this module. */
void kap_incidents_each_unlocated(struct kap_incidents *x, void (*fn)(void *ctx, const struct kap_incident_alert *p),
                                  void *ctx);
/* Appends the problem in binary form, for members that do not know it and for the time after a restart. */
void kap_incident_alert_pack(const struct kap_incident_alert *p, struct kap_buf *out);
/* Takes in what others know of some problems. Readers see all of it or nothing. Returns how many of them are problems in
 * binary form. */
size_t kap_incidents_unpack(struct kap_incidents *x, const struct kap_str *packed, size_t n);

/* Reading: what these functions return is valid until the lock is released. */
void kap_incidents_lock(struct kap_incidents *x);
void kap_incidents_unlock(struct kap_incidents *x);
/* In the order in which they began. */
const struct kap_incident *const *kap_incidents_all(const struct kap_incidents *x, size_t *ret_n);
/* NULL: there is none. */
const struct kap_incident *kap_incidents_of(const struct kap_incidents *x, const struct kap_listed_alert *a);
/* The incident of the problem that the event ID had at that time of the data. */
const struct kap_incident *kap_incidents_at(const struct kap_incidents *x, struct kap_str id, int64_t time_ns);
/* By its ID, also by one that it had before it became part of another one. */
const struct kap_incident *kap_incidents_find(const struct kap_incidents *x, struct kap_str id);
void kap_incident_name(struct kap_incidents *x, const struct kap_incident *i, struct kap_buf *out);
/* Why its problems belong together, in a sentence; nothing for a single one. */
void kap_incident_reason(struct kap_incidents *x, const struct kap_incident *i, struct kap_buf *out);
/* The names of the incidents that the alerts belong to, without the lock held. True: the events that are not OK belong to one. */
bool kap_incidents_name_of(struct kap_incidents *x, struct kap_event *const *events, size_t n, struct kap_buf *out);

#endif
