/* What notifications said, put into a list of deliveries. Threads: those of routes that may wait. */
#ifndef KAP_API_CONSOLE_SENT_TEXTS_H
#define KAP_API_CONSOLE_SENT_TEXTS_H

#include "api/v1/api.h"

#include <jansson.h>

/* Into those of this member: "to", "body", and "body-bytes" where it was cut. */
void kap_sent_texts_add(const struct kap_api *api, const struct kap_history_query *q, json_t *deliveries);
/* Out of all: they may hold what only those may see who see the options of handlers. */
void kap_sent_texts_remove(json_t *deliveries);

#endif
