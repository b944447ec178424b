/* Adds the texts of notifications to a JSON list of deliveries, for GET /alerts/deliveries?body=true (deliveries.c).
 * The history keeps the beginning of each text separately from the record of its delivery.
 *
 * Threads: use it only on HTTP threads that may block, because the history is read from disk. */
#ifndef KAP_API_CONSOLE_SENT_TEXTS_H
#define KAP_API_CONSOLE_SENT_TEXTS_H

#include "api/v1/api.h"

#include <jansson.h>

/* Adds "body", and "to" (the method and the address) if there is one, to each object of `deliveries` whose text this
 * member has. If the text was cut, "body-bytes" gives its full length. `q` is the query that found the deliveries. */
void kap_sent_texts_add(const struct kap_api *api, const struct kap_history_query *q, json_t *deliveries);
/* Removes these three members from all deliveries, including those of other members. The texts may reveal options of
 * handlers, which users who may only read must not see. */
void kap_sent_texts_remove(json_t *deliveries);

#endif
