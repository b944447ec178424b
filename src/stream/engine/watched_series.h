/* Counts the series that a running task *watches*, which are the groups of its alert nodes, whether or not they have
 * ever alerted. The console uses this to show which tasks cover a host, and history/locator.c to count the hosts of a
 * task.
 *
 * Threads: any except workers. The call waits for the task's worker. */
#ifndef KAP_STREAM_ENGINE_WATCHED_SERIES_H
#define KAP_STREAM_ENGINE_WATCHED_SERIES_H

#include "base/data/tags.h"
#include "stream/engine/engine.h"

/* Selects the groups to count. */
struct kap_watched_query {
    /* The name of the alert node. If empty, the node with the most matching groups counts. */
    struct kap_str node;
    /* Returns true if a group with these tags counts. It is called on the task's worker. */
    bool (*matches)(void *ctx, const struct kap_tags *tags);
    void *ctx;
};

/* Sets `*ret` to the number of matching groups. If a from() node selects one value of a tag and the task does not group
 * by that tag, the groups also match with that value added. The worker counts some thousand groups at a time, and
 * processes points in between. Returns KAP_ENOTFOUND if the task is not executing. */
enum kap_status kap_engine_count_watched(struct kap_engine *e, struct kap_str task,
                                         const struct kap_watched_query *query, size_t *ret, struct kap_error *err);

#endif
