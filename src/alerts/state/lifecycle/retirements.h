/* The set of *retirements*. A retirement says that a host, or anything else that tags name, was switched off on
 * purpose: tasks drop its groups unless their data have arrived after a certain time
 * (stream/runtime/group_lifecycle/group_lifecycle.h).
 *
 * A retirement is a stored definition (config/definitions/retirements.h) and not an entry of the input. So it also
 * holds for a task that finds the host again in an old checkpoint or a backfill, and for a member that was away.
 *
 * Threads: any. The functions that only read accept NULL as an empty set. */
#ifndef KAP_ALERTS_STATE_RETIREMENTS_H
#define KAP_ALERTS_STATE_RETIREMENTS_H

#include "base/data/tags.h"
#include "base/time/duration.h"

/* The tag that names a host. */
#define KAP_HOST_TAG "host"
/* The elements of an array of the tags that may name a host. The first one that a series has does. These are
 * not the tags of a subject (alerts/state/events/identity.h): replicas decide by them whether a series continues
 * another, so they must not depend on a member's configuration. */
#define KAP_HOST_TAGS KAP_HOST_TAG, "instance", "node", "pod"
/* The reason with which the alerts of a host end when it has moved. Handlers are not sent such a recovery. */
#define KAP_MOVED_REASON "its host has moved to another cell"

struct kap_retirements;

struct kap_retirement_terms {
    /* Tasks drop the groups at this time of their clock. */
    int64_t start_ns;
    /* Data that arrive up to the second of this time do not bring a group back. */
    int64_t until_ns;
    /* The user's name, which may be empty. */
    const struct kap_sym *by;
    /* Rows of a later query do not bring a group back if they may stem from points up to `until_ns`. */
    bool covers_old_rows;
    /* If the host has moved to another cell (inputs/kafka/moves.h), the time from which that reads its data. Otherwise
     * 0. */
    int64_t moved_since_ns;
};

struct kap_retirement {
    /* At least one tag. A group must have them all, unless `covers_host` is set. */
    const struct kap_tags *tags;
    /* The only task that is affected, or an empty symbol for all tasks. */
    const struct kap_sym *task;
    struct kap_retirement_terms terms;
    /* If a host is among the tags, a group of that host may lack the others. */
    bool covers_host;
    /* If the host has moved, the database whose data have. Only tasks that read no other one are affected, because
     * other data still come to this cell. It is NULL for other retirements. */
    const struct kap_sym *moved_database;
};

/* Returns the start for a new retirement. It leaves a second for all members to receive the definition, so that their
 * replicas drop the groups between the same two points. */
static inline int64_t kap_retirement_choose_start(int64_t now_ns)
{
    return (now_ns / KAP_S + 2) * KAP_S;
}

/* Returns whether `tags` has each tag of `wanted` with the same value. */
bool kap_retirement_has_all_tags(const struct kap_tags *tags, const struct kap_tags *wanted);
/* Frees a retirement and releases its tags. Accepts NULL. */
void kap_retirement_free(struct kap_retirement *r);
/* Creates an empty set, which the caller owns. */
struct kap_retirements *kap_retirements_new(void);
void kap_retirements_free(struct kap_retirements *all); /* Accepts NULL. */
/* Adds or replaces the retirement with this ID, and takes ownership of it. Removes it if `r` is NULL. */
void kap_retirements_set(struct kap_retirements *all, struct kap_str id, struct kap_retirement *r);
/* Returns whether there are no retirements, without taking a lock. */
bool kap_retirements_is_empty(const struct kap_retirements *all);
/* Gets the terms with the latest `until_ns` that apply to a group of the task. Returns false if none do.
 * `database` is the only one that the task reads, or NULL. */
bool kap_retirements_find(struct kap_retirements *all, struct kap_str task, const struct kap_sym *database,
                          const struct kap_tags *tags, struct kap_retirement_terms *ret);
/* Returns the first time after `after_ns` at which a retirement starts or stops ignoring data, or INT64_MAX. */
int64_t kap_retirements_find_next_time(struct kap_retirements *all, int64_t after_ns);

#endif
