/* Which series a running task watches: the groups of its alert nodes, whether or not they have ever alerted. */
#ifndef KAP_STREAM_ENGINE_WATCHED_SERIES_H
#define KAP_STREAM_ENGINE_WATCHED_SERIES_H

#include "base/data/tags.h"
#include "stream/engine/engine.h"

struct kap_watched_query {
    struct kap_str node; /* the alert node; "": the one at which most fit */
    bool (*matches)(void *ctx, const struct kap_tags *tags);
    void *ctx;
};

/* Counts the groups that match. A task that selects one value of a tag also watches this value, if it does not
 * group by the tag. The worker processes points after some thousand groups. KAP_ENOTFOUND: the task does not
 * execute. */
enum kap_status kap_engine_count_watched(struct kap_engine *e, struct kap_str task,
                                         const struct kap_watched_query *query, size_t *ret, struct kap_error *err);

#endif
