/* What the lists that look back share. Threads: none of its own. */
#ifndef KAP_API_CONSOLE_HISTORY_H
#define KAP_API_CONSOLE_HISTORY_H

#include "api/v1/api.h"
#include "base/json.h"

/* The parameters offset and limit, 50 without it; from and to, the last 24 hours without them. False: answered. */
bool kap_query_page(struct kap_request *rq, size_t *offset, size_t *limit);
bool kap_query_range(const struct kap_api *api, struct kap_request *rq, int64_t *from_ns, int64_t *to_ns);

/* Tags and fields: members of the object that is open. alert_json.c */
void kap_alert_data_json(const struct kap_listed_alert *a, struct kap_json *j);

#endif
