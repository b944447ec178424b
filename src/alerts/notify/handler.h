/* For handler implementations: the descriptor that they export, and the events that they receive. */
#ifndef KAP_ALERTS_NOTIFY_HANDLER_H
#define KAP_ALERTS_NOTIFY_HANDLER_H

#include "alerts/state/event.h"
#include "lang/pipeline/handler.h"

#endif
