/* What a silence hits: for its preview, for the list of those that are there, and to name the alerts of one that is to hold until these
 * are OK. Threads: those of routes that may wait. */
#ifndef KAP_API_CONSOLE_SILENCE_PREVIEW_H
#define KAP_API_CONSOLE_SILENCE_PREVIEW_H

#include "api/console/alert_select.h"

#include <jansson.h>

extern const struct kap_alert_query silence_all_open;

/* How many open alerts it is about. */
size_t silence_count_hits(const struct kap_silence *s, const struct alert_selection *open);
/* Adds "alerts" to the definition: what it is about now. KAP_ESTATE: nothing. */
enum kap_status silence_name_alerts(const struct kap_api *api, const struct kap_silence *s, json_t *json,
                                    struct kap_arena *arena, struct kap_error *err);
void silence_reply_preview(const struct kap_api *api, struct kap_request *rq, json_t *json);
/* Answers with offset, limit and filter of the request. silence_list.c */
void silence_list_page(const struct kap_api *api, struct kap_request *rq);

#endif
