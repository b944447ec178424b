/* Decides what becomes of the groups of a `stats` node when the nodes that it counts are edited.
 *
 * The node must not keep a group that the new script cannot produce, or a deadman would report a live host as dead for
 * ever. But it must not drop all groups either, because hosts that are down send no point from which it could learn
 * them again. So it keeps a *former* group until the host reports, in that group or in one of the new grouping.
 *
 * Threads: the worker of the task. */
#ifndef KAP_STREAM_NODES_STATS_EDITS_H
#define KAP_STREAM_NODES_STATS_EDITS_H

#include "stream/runtime/node.h"

/* How a group relates to the present script. Snapshots store these numbers, in which 1 also means CURRENT. */
enum kap_stats_status {
    KAP_STATS_CURRENT = 0,
    /* The group stands for its host until that reports. */
    KAP_STATS_FORMER = 2,
    /* The script may no longer select the host. The group becomes FORMER if it has an open alert, and is gone if
     * not. */
    KAP_STATS_DOUBTFUL,
    /* The script cannot produce the group, so it is gone. */
    KAP_STATS_EXCLUDED,
};

/* The state of a group in a `stats` node. */
struct kap_stats_group {
    /* Total number of points. It is 0 for a group that is only known from the past. */
    int64_t points;
    enum kap_stats_status status;
    /* The group was loaded from a snapshot. */
    bool is_loaded;
};

/* Returns the status of a group that is being loaded with the status `saved`. `was_silent` says that it had missed a
 * whole interval when it was saved. */
enum kap_stats_status kap_stats_classify_group(struct kap_node *n, const struct kap_group *g,
                                               enum kap_stats_status saved, bool was_silent);
/* Deletes the groups that are gone because of an edit. Call it before each report. */
void kap_stats_drop_former_groups(struct kap_node *n, int64_t interval_ns);

#endif
