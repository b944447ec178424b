/* Defines the losses at the limit of names (kap_series_limit_names()). A name that a task mentions is always known, so
 * a point loses only its new fields. A point with a new measurement or tag key is rejected, because without the tag it
 * would count for another series, whose alert it could end. These names have a reserve beyond the limit, so that a
 * flood of field names does not affect them. */
#ifndef KAP_BASE_DATA_NAME_LIMIT_H
#define KAP_BASE_DATA_NAME_LIMIT_H

#include "base/containers/sym.h"

struct kap_line_parser;

enum kap_name_loss { KAP_LOST_NOTHING, KAP_LOST_FIELDS, KAP_LOST_POINTS };

/* Returns the worst loss that the limit has caused in the parser's latest body. */
enum kap_name_loss kap_line_get_name_loss(const struct kap_line_parser *lp);

/* Sets the number of names in the process from which reading the input log creates no further ones. It is well below
 * the limit for writes, because a flood stays in the log, and would otherwise use up the names again after a restart.
 * The default is 0, which means no limit. */
void kap_limit_logged_names(size_t max_names);
size_t kap_get_logged_name_limit(void);
/* Returns NULL if the name is new and that limit is reached. */
const struct kap_sym *kap_intern_logged_name(struct kap_str name);

#endif
