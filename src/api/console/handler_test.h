/* A test message by a handler. Threads: those of routes that may wait. */
#ifndef KAP_API_CONSOLE_HANDLER_TEST_H
#define KAP_API_CONSOLE_HANDLER_TEST_H

#include "alerts/notify/handler_instance.h"
#include "api/v1/api.h"

/* Sends it, and the end of the incident that it opens. */
enum kap_verdict kap_handler_send_test(const struct kap_api *api, const struct kap_handler *h, struct kap_error *err);

#endif
