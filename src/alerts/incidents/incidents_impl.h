/* What the files of this module share: incidents.c stores problems, group.c groups them, name.c describes incidents. All
 * functions are called with the lock held. */
#ifndef KAP_ALERTS_INCIDENTS_INCIDENTS_IMPL_H
#define KAP_ALERTS_INCIDENTS_INCIDENTS_IMPL_H

#include "alerts/incidents/incidents.h"

#include "base/duration.h"
#include "base/lock.h"
#include "base/table.h"

#define INCIDENT_WINDOW_NS (5 * KAP_MINUTE)
#define INCIDENT_RETURN_NS KAP_HOUR
enum { INCIDENT_MIN_HOSTS = 3 }; /* the least for a place */

struct incident;

/* Something that problems have in common: a host, a task, a place. */
struct trait {
    uint32_t refs;
    uint32_t pass;         /* of grouping, in which the members below were set; in another one they count as zero */
    uint32_t recent_hosts; /* hosts with a problem that began within the window */
    const struct episode *latest;
    struct trait_use {
        struct incident *incident;
        int64_t at_ns; /* when its latest problem with the trait began */
    } * uses;
    uint32_t nuses, cap_uses;
    uint32_t visit_stamp; /* for name.c */
    uint64_t hash;
    size_t nkey;
    char key[];
};

struct episode {
    struct kap_incident_alert info;
    uint64_t number;                 /* the ID of an incident that begins with it */
    struct episode *earlier, *later; /* of the same alert */
    bool is_located;                 /* its place is known, or was looked for */
    bool is_end_assumed;             /* the end is: another problem of the alert began then */
    bool has_opening;                /* its task and node are those of the event with which it began */
    uint32_t nth;                    /* its number among those of its alert in the incident, from 1 */
    struct incident *incident;
    char *ack_memory, *location_memory;    /* memory of the strings about its end and its places */
    struct trait *host, *task_host, *task; /* NULL until it is grouped; pair: task and host */
    struct {                               /* for each place */
        struct trait *task, *any;          /* of the same task, and of any */
    } * locations;
    char text[];
};

struct incident {
    struct kap_incident info;
    size_t order;                 /* of its first problem */
    struct incident *merged_into; /* it is part of that one; NULL: of none */
    int64_t last_ns;              /* when its latest problem began */
    int64_t reopened_ns;          /* when it came back last: problems from before do not add others to it */
    const struct trait *location; /* a task: everywhere; NULL: it is about one host */
    struct episode *last;
};

struct kap_incidents {
    kap_mutex lock;
    struct episode **episodes; /* the first `nsorted` are in the order in which they began */
    size_t n, nsorted, cap, nended, nunlocated;
    struct kap_table alerts; /* the latest problem of each alert */
    struct kap_table by_row; /* all problems, by topic, event ID and beginning */
    struct kap_table by_id;  /* as `alerts`, by event ID, which many tasks may share; valid while is_counted */
    struct kap_table traits;
    struct kap_buf key;
    size_t ngrouped; /* problems from this one on are not */
    bool is_counted; /* the numbers of the incidents are right */
    uint32_t pass, visit_stamp;
    struct incident **incidents;
    size_t nincidents, cap_incidents;
};

/* group.c */
void incidents_drop_traits(struct kap_incidents *x, struct episode *p);
void incidents_group(struct kap_incidents *x);
void incidents_forget_from(struct kap_incidents *x, size_t order); /* incidents whose first problem is not before it */

/* The task, or the topic of an alert without one. */
static inline const struct kap_sym *get_episode_rule(const struct kap_incident_alert *p)
{
    return p->task->n ? p->task : p->topic;
}

#endif
