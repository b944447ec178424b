/* Sends a test message through a handler, so that a user can check its settings before a real alert depends on them.
 * The routes that test a handler (handler_test.c) and a person's contacts (oncall.c) use it. The
 * notice of a changed shift (shift_changes.c) is sent in the same way.
 *
 * `time_ns` is the time of the event. It determines the message's Idempotency-Key and the ID of a call's receipts, so
 * it must be the same when a message is repeated, and differ between messages.
 *
 * Threads: use it only on HTTP threads that may block, because the message is sent on the caller's thread. */
#ifndef KAP_API_CONSOLE_HANDLER_TEST_H
#define KAP_API_CONSOLE_HANDLER_TEST_H

#include "alerts/notify/handler_instance.h"
#include "api/v1/api.h"

/* Makes one attempt to send a critical test event. If the handler's service opens an incident for it, also sends the
 * recovery that closes the incident. Returns KAP_SENT on success; otherwise `err` has the reason. */
enum kap_verdict kap_handler_send_test(const struct kap_api *api, const struct kap_handler *h, int64_t time_ns,
                                       struct kap_error *err);
/* Makes one attempt to send a plain text that is about no alert, as an INFO event with the topic "oncall" and the ID
 * "shift-change". */
enum kap_verdict kap_handler_send_notice(const struct kap_api *api, const struct kap_handler *h, struct kap_str text,
                                         int64_t time_ns, struct kap_error *err);

#endif
