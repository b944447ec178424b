/* What happens at the limit of names (kap_series_limit_names()). A name that a task mentions is always known, so a
 * point loses only its new fields. A point with a new measurement or tag key is rejected, because without the tag it
 * would count for another series, whose alert it could end. These names have a reserve beyond the limit, so that a
 * flood of field names does not affect them. */
#ifndef KAP_BASE_DATA_NAME_LIMIT_H
#define KAP_BASE_DATA_NAME_LIMIT_H

struct kap_line_parser;

enum kap_name_loss { KAP_LOST_NOTHING, KAP_LOST_FIELDS, KAP_LOST_POINTS };

/* Returns the worst loss that the limit has caused in the parser's latest body. */
enum kap_name_loss kap_line_get_name_loss(const struct kap_line_parser *lp);

#endif
