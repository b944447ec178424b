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
enum { INCIDENT_HOSTS = 3 }; /* the least for a place */

struct incident;

/* Something that problems have in common: a host, a task, a place. */
struct trait {
    uint32_t refs;
    uint32_t turn;   /* of grouping, in which the members below were set; in another one they count as zero */
    uint32_t recent; /* hosts with a problem that began within the window */
    const struct problem *latest;
    struct trait_use {
        struct incident *of;
        int64_t at_ns; /* when its latest problem with the trait began */
    } * uses;
    uint32_t nuses, cap_uses;
    uint32_t seen; /* for name.c */
    uint64_t hash;
    size_t nkey;
    char key[];
};

struct problem {
    struct kap_incident_alert shown;
    uint64_t number;                 /* the ID of an incident that begins with it */
    struct problem *earlier, *later; /* of the same alert */
    bool is_placed;                  /* its place is known, or was looked for */
    bool is_guess;                   /* the end is: another problem of the alert began then */
    bool has_opening;                /* its task and node are those of the event with which it began */
    uint32_t time;                   /* its number among those of its alert in the incident, from 1 */
    struct incident *incident;
    char *ack, *where;                /* memory of the strings about its end and its places */
    struct trait *host, *pair, *task; /* NULL until it is grouped; pair: task and host */
    struct {                          /* for each place */
        struct trait *task, *any;     /* of the same task, and of any */
    } * places;
    char text[];
};

struct incident {
    struct kap_incident shown;
    size_t order;              /* of its first problem */
    struct incident *into;     /* it is part of that one; NULL: of none */
    int64_t last_ns;           /* when its latest problem began */
    int64_t back_ns;           /* when it came back last: problems from before do not add others to it */
    const struct trait *place; /* a task: everywhere; NULL: it is about one host */
    struct problem *last;
};

struct kap_incidents {
    kap_mutex lock;
    struct problem **v; /* the first `sorted` are in the order in which they began */
    size_t n, sorted, cap, nended, nunplaced;
    struct kap_table alerts; /* the latest problem of each alert */
    struct kap_table by_row; /* all problems, by topic, event ID and beginning */
    struct kap_table by_id;  /* as `alerts`, by event ID, which many tasks may share; valid while is_counted */
    struct kap_table traits;
    struct kap_buf key;
    size_t grouped;  /* problems from this one on are not */
    bool is_counted; /* the numbers of the incidents are right */
    uint32_t turn, seen;
    struct incident **incidents;
    size_t nincidents, cap_incidents;
};

/* group.c */
void incidents_drop_traits(struct kap_incidents *x, struct problem *p);
void incidents_group(struct kap_incidents *x);
void incidents_forget_from(struct kap_incidents *x, size_t order); /* incidents whose first problem is not before it */

/* The task, or the topic of an alert without one. */
static inline const struct kap_sym *problem_rule(const struct kap_incident_alert *p)
{
    return p->task->n ? p->task : p->topic;
}

#endif
