/* Statistics over all groups of a running task. A group is one part of a stream that groupBy has split by tag values
 * (base/data/group.h). The engine uses this to tell the user which tag causes very many groups. Implemented in group.c.
 * Only the thread that runs the task may call these functions. */
#ifndef KAP_BASE_DATA_GROUP_CENSUS_H
#define KAP_BASE_DATA_GROUP_CENSUS_H

#include "base/data/group.h"

/* Returns the number of groups that exist at present. */
size_t kap_groups_count(const struct kap_groups *gs);
/* Returns the key of the tag in which `g` most often differs from its nearest groups, which are those that differ from
 * it in the fewest tags. For example, if the nearest groups have the same `host` but another `request_id`, the result
 * is `request_id`. Returns NULL if `g` has no tags, or if the nearest groups differ only in their measurement. This
 * scans all groups. */
const struct kap_sym *kap_groups_find_varying_tag(const struct kap_groups *gs, const struct kap_group *g);

#endif
