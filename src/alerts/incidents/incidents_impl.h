/* Internal structures of the module that groups related alerts into incidents. incidents.h explains the rules.
 * incidents.c stores the episodes, group.c assigns one of them to an incident, pass.c repeats or undoes that step for
 * the episodes that have changed, and name.c describes the incidents.
 *
 * An episode is one period in which an alert is open. A location is a tag value that several hosts share, such as
 * site=ams. The order of an episode is its index in kap_incidents.episodes. All functions here are called with
 * kap_incidents.lock held. */
#ifndef KAP_ALERTS_INCIDENTS_INCIDENTS_IMPL_H
#define KAP_ALERTS_INCIDENTS_INCIDENTS_IMPL_H

#include "alerts/incidents/incidents.h"

#include "base/containers/table.h"
#include "base/threads/lock.h"
#include "base/time/duration.h"

/* Episodes that begin within this time of each other may be one incident. */
#define INCIDENT_WINDOW_NS (5 * KAP_MINUTE)
/* An alert of a single host that opens again within this time continues its incident. */
#define INCIDENT_RETURN_NS KAP_HOUR
enum { INCIDENT_MIN_HOSTS = 3 }; /* A location counts as affected only with at least this many alerting hosts. */
enum { NO_LOCATION = UINT8_MAX };

struct incident;

/* An element of a trait's list of incidents. It belongs to the episode that added it, and never changes afterwards. */
struct trait_use {
    struct incident *incident;
    /* When the incident's latest episode with this trait began. */
    int64_t at_ns;
    const struct trait_use *next;
};

/* Something that episodes have in common: a host, a task, a location, or a task with a host or a location. Equal traits
 * are one object. A trait lists the recent incidents that have it, so that grouping finds them without a search. */
struct trait {
    /* Number of episodes that have the trait. */
    uint32_t refs;
    /* The grouping pass that set `recent_hosts`, `latest` and `uses`. In any other pass they count as zero. */
    uint32_t pass;
    /* For a task, or a task at a location: the number of hosts with an episode that began within the window. */
    uint64_t recent_hosts;
    /* For a task on a host: its latest episode within the window, or NULL. */
    const struct episode *latest;
    /* The incidents that a new episode with this trait may join. */
    const struct trait_use *uses;
    /* Equals kap_incidents.visit_stamp once name.c has counted the trait for the incident that it is describing. */
    uint32_t visit_stamp;
    uint64_t hash;
    size_t nkey;
    /* A letter for the kind of trait (see set_traits() in group.c), followed by its names. */
    char key[];
};

/* One period in which an alert is open. */
struct episode {
    /* The part that callers see. It comes first, so that a pointer to it can be cast to the episode. */
    struct kap_incident_alert info;
    /* A hash that is equal on all members. It is the ID of an incident that begins with this episode. */
    uint64_t number;
    /* The previous and the next episode of the same alert. */
    struct episode *earlier, *later;
    /* The host's locations are known, or have been looked for. */
    bool is_located;
    /* No recovery was reported. The end is assumed, for example because the alert's next episode began then. */
    bool is_end_assumed;
    /* The event that opened the episode was reported, so the task and the node are those of that event. */
    bool has_opening;
    /* Counts the episodes of this alert within the incident, from 1. */
    uint32_t nth;
    /* The incident that its step assigned it to, which may have been merged into another one since. */
    struct incident *joined;
    /* The lowest order of an episode whose incident its step changed. That is its own, unless it merged incidents. */
    size_t changed_from;
    /* The number of changes that the undo log had recorded before its step. */
    size_t undo_position;
    /* The incident that lists it, and the previous episode there. They hold for the first kap_incidents.nlisted. */
    struct incident *incident;
    struct episode *previous;
    /* The allocations that hold the acknowledgement's strings, the locations and the title in `info`. */
    char *ack_memory, *location_memory, *title_memory;
    /* The traits of the host, of the task on that host, and of the task. NULL until the episode is grouped. */
    struct trait *host, *task_host, *task;
    /* The episode's elements in the lists of `host`, of `task`, and of its incident's location. */
    struct trait_use host_use, task_use, location_use;
    /* The traits of each location in `info`. */
    struct {
        /* The location together with this task, and the location regardless of the task. */
        struct trait *task, *any;
        struct trait_use task_use;
    } * locations;
    /* Holds the event ID and the host in `info`. */
    char text[];
};

struct incident {
    /* The part that callers see. It comes first, so that a pointer to it can be cast to the incident. */
    struct kap_incident info;
    /* The order of its first episode. */
    size_t order;
    /* The incident that this one was merged into, or NULL. A merged one is kept, as the merge may be undone. */
    struct incident *merged_into;
    /* When its latest episode began. */
    int64_t last_ns;
    /* When an alert last reopened the incident after a pause. Episodes from before then attract no further ones. */
    int64_t reopened_ns;
    /* The trait of the affected location, or of a task if all its hosts count as the location. NULL if the incident is
     * about one host. */
    const struct trait *location;
    /* The end of the list that begins at `info.first`. */
    struct episode *last;
};

/* The earlier values of the fields that the latest steps of the grouping pass have changed. */
struct undo_log {
    struct undo_entry {
        void *field;
        uint64_t value;
    } * v;
    /* The number of entries, the capacity, and the number of older entries that were dropped. */
    size_t n, cap, ndropped;
    /* The order of the first episode whose step is recorded. */
    size_t from;
};

struct kap_incidents {
    kap_mutex lock;
    /* All episodes. The first `nsorted` are in the order in which they began. */
    struct episode **episodes;
    /* The numbers of all episodes and of the sorted ones, the capacity, and the numbers of ended episodes and of those
     * without `is_located`. */
    size_t n, nsorted, cap, nended, nunlocated;
    /* The latest episode of each alert. */
    struct kap_table alerts;
    /* All episodes, by topic, event ID and beginning. */
    struct kap_table by_row;
    /* The same episodes as in `alerts`, by event ID alone, which many tasks may share. */
    struct kap_table by_id;
    /* All traits, by their key. */
    struct kap_table traits;
    /* Scratch buffer for the key of a trait. */
    struct kap_buf key;
    /* The numbers of episodes that the pass has assigned, that have left its window, and that are in the lists of their
     * incidents. */
    size_t ngrouped, nleft, nlisted;
    struct undo_log undo;
    /* `incidents`, and the times, levels and counts in each incident's `info`, are up to date. */
    bool is_counted;
    /* Counters that grow whenever the pass begins anew, and with each incident that name.c describes. */
    uint32_t pass, visit_stamp;
    /* The incidents that were not merged into others, in the order in which they began. */
    struct incident **incidents;
    size_t nincidents, cap_incidents;
};

/* --- Grouping (group.c) --- */
/* Releases the traits of an episode. The next grouping sets them again. */
void incidents_drop_traits(struct kap_incidents *x, struct episode *p);
/* Takes one *step* of the pass: assigns the episode with the order `ngrouped` to an incident. */
void incidents_assign_next(struct kap_incidents *x);
/* Returns the incident that `i` was finally merged into, or `i` itself. */
struct incident *incidents_find_root(struct kap_incidents *x, struct incident *i);

/* --- The pass (pass.c) --- */
/* Assigns the episodes from `ngrouped` on to incidents. The episodes must be sorted. */
void incidents_group(struct kap_incidents *x);
/* Undoes the steps from this order on, or all steps. Call it before these episodes move or lose their traits. */
void incidents_rewind(struct kap_incidents *x, size_t order);
/* Records the value of a field of eight bytes in the undo log. */
void incidents_save_field(struct kap_incidents *x, void *field);

/* Changes a field so that incidents_rewind() restores it. A step must use this for all that existed before it. */
#define SET_UNDOABLY(x, field, value) \
    do { \
        _Static_assert(sizeof(field) == sizeof(uint64_t), "the undo log stores eight bytes"); \
        incidents_save_field(x, (void *)&(field)); \
        (field) = (value); \
    } while (0)

/* Returns the name of the rule that raised an episode: its task, or its topic if it has no task. */
static inline const struct kap_sym *get_episode_rule(const struct kap_incident_alert *p)
{
    return p->task->n ? p->task : p->topic;
}

#endif
