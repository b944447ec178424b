/* Names a receiver of notifications for people. The ID of a contact, such as "ann/twilio-2", does not say whether a
 * phone has rung. Threads: any. */
#ifndef KAP_ALERTS_NOTIFY_RECEIVER_NAME_H
#define KAP_ALERTS_NOTIFY_RECEIVER_NAME_H

#include "alerts/notify/handler_instance.h"

/* Appends a name such as "call to ann" or "mail to ann" for a person's contact. Appends `id` itself for the handler of
 * a topic, or if `h` is NULL because the receiver no longer exists. */
void kap_receiver_write_name(struct kap_str id, const struct kap_handler *h, struct kap_buf *out);

#endif
