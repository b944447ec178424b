/* Questions about all groups of a task. The code is in group.c. Threads: as in group.h. */
#ifndef KAP_BASE_DATA_GROUP_CENSUS_H
#define KAP_BASE_DATA_GROUP_CENSUS_H

#include "base/data/group.h"

size_t kap_groups_count(const struct kap_groups *gs);
/* The tag in which `g` most often differs from the groups that are most like it. NULL: it differs in no tag. */
const struct kap_sym *kap_groups_find_varying_tag(const struct kap_groups *gs, const struct kap_group *g);

#endif
