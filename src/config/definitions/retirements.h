/* Stores retirements of hosts (alerts/state/lifecycle/retirements.h) as definitions, in this form:
 *   {"tags": {"host": "web7"}, "task": "", "by": "ann", "start": "2027-01-01T10:00:02Z",
 *    "until": "2027-01-01T10:10:00Z", "covers-host": true, "covers-old-rows": false}
 * The last two members may be missing, and then have these values.
 *
 * All functions are thread-safe, but storing blocks and must not be done on the control loop. */
#ifndef KAP_CONFIG_DEFINITIONS_RETIREMENTS_H
#define KAP_CONFIG_DEFINITIONS_RETIREMENTS_H

#include "alerts/state/lifecycle/retirements.h"
#include "base/encoding/json.h"
#include "config/definitions/definitions.h"

#include <jansson.h>

#include <jansson.h>

/* Connects the registry of definitions to the set that tasks read. */
struct kap_stored_retirements {
    struct kap_definitions *definitions;
    struct kap_retirements *set;
    /* Is called with `ctx` after a retirement was added to the set. It must not block. */
    void (*on_added)(void *ctx);
    void *ctx;
    /* The time from which a new retirement also deletes old ones. */
    _Atomic int64_t next_expiry_ns;
};

/* Returns the tags in a JSON object. The caller owns the reference. */
const struct kap_tags *kap_retirement_read_tags(json_t *object);
/* Applies the stored retirements, and from then on their changes. `st` is borrowed until
 * kap_definitions_unregister(). */
enum kap_status kap_stored_retirements_register(struct kap_stored_retirements *st, struct kap_error *err);
/* Stores a copy of the retirement, in place of one with the same tags and task. Now and then it also deletes those that
 * are older than a week, which all tasks have applied. */
enum kap_status kap_stored_retirements_put(struct kap_stored_retirements *st, const struct kap_retirement *r,
                                           struct kap_error *err);
/* Appends the stored form of each retirement that starts at `from_ns` or later to the open JSON array. Those of moved
 * hosts, which have the member "moved-since", are left out. */
enum kap_status kap_stored_retirements_write(struct kap_stored_retirements *st, int64_t from_ns, struct kap_json *j,
                                             struct kap_error *err);
/* Stores a retirement that another cluster has written, unless this cluster has the same or a later one. */
enum kap_status kap_stored_retirements_merge(struct kap_stored_retirements *st, const json_t *retirement,
                                             struct kap_error *err);

#endif
