/* Gives other modules the server of the [alertmanager] section, whose struct is private to the handler. A cell uses it
 * to call the API of its top (server/kafka/top_sync.h). Any thread may call the function. */
#ifndef KAP_ALERTS_HANDLERS_ALERTMANAGER_H
#define KAP_ALERTS_HANDLERS_ALERTMANAGER_H

#include "lang/pipeline/handler.h"

/* Sets the headers, login and TLS option of a request, and its URL to that of Kapacitor's API on the server. They are
 * in the arena or the section. Returns false if the section is not enabled. */
bool kap_alertmanager_get_server(const void *section, struct kap_arena *arena, struct kap_http_out *ret);

#endif
