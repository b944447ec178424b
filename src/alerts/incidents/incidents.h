/* Groups related alerts into incidents, whose names say what is wrong: "ping, silent: 22 of 24 hosts in ams". The
 * history reports the changes of alerts to this module, and the console and combined notifications read the incidents.
 *
 * An episode is one period in which an alert is open: it begins when the alert leaves OK, and ends when it is OK again.
 * A location is a tag value that several hosts share, such as site=ams. Episodes that begin within five minutes of each
 * other are one incident if they are about the same host, or if they affect at least half of the hosts that a task
 * watches in one location, and at least three. If an alert about a single host returns within an hour, it continues its
 * incident.
 *
 * Incidents depend only on which episodes are known, not on the order in which they became known. So members of a
 * cluster with the same episodes have the same incidents, with the same IDs. Incidents are computed when they are read,
 * and only from the earliest episode on that is new or has changed.
 *
 * Ownership: arguments are copied. Threads: thread-safe. */
#ifndef KAP_ALERTS_INCIDENTS_INCIDENTS_H
#define KAP_ALERTS_INCIDENTS_INCIDENTS_H

#include "alerts/state/listing/list.h"

/* The number of hexadecimal digits in an incident's ID, and the most locations of one episode. */
enum { KAP_INCIDENT_ID_LEN = 16, KAP_LOCATIONS_MAX = 8 };

struct kap_incidents;

/* A tag value that the series of a host have in common, such as site=ams. */
struct kap_location {
    struct kap_str tag, value;
    uint32_t hosts; /* Number of hosts that the task watches at this location. */
};

/* One episode of an alert. */
struct kap_incident_alert {
    const struct kap_sym *topic, *task, *node;
    /* The event ID. */
    struct kap_str id;
    /* The alert's subject (alerts/state/events/identity.h), or the only tag in the event ID of a script's alert.
     * Without either, `host_tag` is empty and `host` is the event ID. */
    const struct kap_sym *host_tag;
    struct kap_str host;
    /* The alert's name, if it has no rule, or labels but no subject. Otherwise empty. */
    struct kap_str title;
    /* The highest level that the episode has reached. */
    enum kap_level level;
    /* Number of all hosts that the task watches, or 0 if it is unknown. */
    uint32_t hosts;
    /* Times of the data. `ended_ns` is 0 while the alert is open. */
    int64_t begun_ns, ended_ns;
    /* Who had acknowledged the alert when it ended, and that person's note. */
    struct kap_str by, note;
    /* When it was acknowledged, or 0 if it was not. */
    int64_t by_ns;
    /* The locations of the host, sorted by tag. */
    struct kap_location *locations;
    size_t nlocations;
    /* The next episode of the same incident, in the order in which they began. */
    const struct kap_incident_alert *next;
};

struct kap_incident {
    char id[KAP_INCIDENT_ID_LEN + 1];
    /* `ended_ns` is 0 while any episode is open. */
    int64_t begun_ns, ended_ns;
    /* The highest level of its episodes. */
    enum kap_level level;
    /* The numbers of its episodes, of their distinct alerts, and of the open episodes. */
    size_t nepisodes, nalerts, nopen;
    /* The incident is about many hosts of a location or a task, and not about a single host. */
    bool has_location;
    /* The highest number of episodes that any one alert has in it. */
    size_t times;
    /* The earliest episode, which begins the list of all. */
    const struct kap_incident_alert *first;
};

struct kap_incidents *kap_incidents_new(void);
void kap_incidents_free(struct kap_incidents *x); /* Accepts NULL. */

/* Records that the level of an alert has changed. Changes may be reported in any order, and more than once. Returns
 * true if the episode is new. */
bool kap_incidents_note(struct kap_incidents *x, const struct kap_listed_alert *a);
/* Like kap_incidents_note(), but for the present state of an alert. If that is open, its episode is open even if others
 * of the alert have later times. */
bool kap_incidents_note_present(struct kap_incidents *x, const struct kap_listed_alert *a);

/* Ends the open episodes whose alerts no longer exist, in case their recovery was never reported. `exists` must not
 * call this module. */
void kap_incidents_check(struct kap_incidents *x, bool (*exists)(void *ctx, const struct kap_incident_alert *p),
                         void *ctx, int64_t now_ns);

/* Calls `fn` with each open episode whose locations are unknown and can be looked up, once for each episode. The caller
 * reports what it finds with kap_incidents_unpack(). `fn` must not call this module. */
void kap_incidents_each_unlocated(struct kap_incidents *x, void (*fn)(void *ctx, const struct kap_incident_alert *p),
                                  void *ctx);
/* Appends an episode in binary form, to be sent to other members or stored for the time after a restart. */
void kap_incident_alert_pack(const struct kap_incident_alert *p, struct kap_buf *out);
/* Merges `n` episodes in binary form into those that are known. Readers see all of them or none. Returns how many were
 * valid. */
size_t kap_incidents_unpack(struct kap_incidents *x, const struct kap_str *packed, size_t n);

/* Takes the lock and brings the incidents up to date. The functions below require this lock, except the last one. What
 * they return is valid until the lock is released. */
void kap_incidents_lock(struct kap_incidents *x);
/* Like kap_incidents_lock(), but only the fields `id`, `first` and `has_location` of the incidents are brought up to
 * date. That saves a pass over all episodes, for callers that run for each alert of a storm. */
void kap_incidents_lock_uncounted(struct kap_incidents *x);
void kap_incidents_unlock(struct kap_incidents *x);
/* Returns all incidents, in the order in which they began. It requires kap_incidents_lock(). */
const struct kap_incident *const *kap_incidents_all(const struct kap_incidents *x, size_t *ret_n);
/* Returns the incident of the alert's episode, or NULL if there is none. */
const struct kap_incident *kap_incidents_of(const struct kap_incidents *x, const struct kap_listed_alert *a);
/* Returns the incident of the episode that this event ID had at that time of the data, or NULL. */
const struct kap_incident *kap_incidents_at(const struct kap_incidents *x, struct kap_str id, int64_t time_ns);
/* Returns the incident with this ID, or NULL. The ID of an incident that was merged into another one finds that one. */
const struct kap_incident *kap_incidents_find(const struct kap_incidents *x, struct kap_str id);
/* Appends the name of an incident, such as "web1: cpu, disk" or "ping: 22 of 24 hosts in ams". An incident whose alert
 * has a title is named by that. */
void kap_incident_name(struct kap_incidents *x, const struct kap_incident *i, struct kap_buf *out);
/* Appends a sentence that says why the incident's episodes belong together. Appends nothing if it has only one. */
void kap_incident_reason(struct kap_incidents *x, const struct kap_incident *i, struct kap_buf *out);
/* Appends the names of the incidents that the events belong to. Returns true if some events are not OK, and all of
 * those belong to one incident. With `counts_recovered`, a name may end in " (2 recovered)". Call it without the
 * lock. */
bool kap_incidents_name_of(struct kap_incidents *x, struct kap_event *const *events, size_t n, bool counts_recovered,
                           struct kap_buf *out);

#endif
