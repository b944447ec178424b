/* Decides what becomes of an *old* point, which is over an hour older than the newest of its series, unless the script
 * has maxAge() (stream/runtime/series_times.h).
 *
 * Such a point may be written again, and must then neither end an alert nor count as a sign of life. But it may also be
 * the only report of a failure, as from a long job that reports its start time, or from a host whose clock was set
 * back. So it can raise or confirm the level of an alert, but never lowers it. It passes only through nodes that handle
 * each point by itself, and into windows that are long enough to contain it. Other nodes, such as stateCount and
 * deadman, do not see it, because it would falsify their results for the next live point.
 *
 * Threads: the worker of the task. */
#ifndef KAP_STREAM_NODES_OLD_POINTS_H
#define KAP_STREAM_NODES_OLD_POINTS_H

#include "base/time/duration.h"
#include "stream/runtime/node.h"

/* The default of maxAge() for a node that serves only alerts. */
#define KAP_DEFAULT_MAX_AGE_NS KAP_HOUR

/* Offers an old point, which has its group, to the nodes below `from`. Returns false if it has had no effect. */
bool kap_old_point_offer(struct kap_node *from, const struct kap_point *p);

#endif
