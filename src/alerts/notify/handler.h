/* The one header that the implementation of an alert handler (slack, post, smtp..) needs. It includes the descriptor
 * that the implementation exports (struct kap_handler_type), and the alert event that it receives (struct
 * kap_event). */
#ifndef KAP_ALERTS_NOTIFY_HANDLER_H
#define KAP_ALERTS_NOTIFY_HANDLER_H

#include "alerts/state/events/event.h"
#include "lang/pipeline/handler.h"

#endif
