/* The details of events whose template is "{{ json . }}", the default: the event as JSON in HTML. They contain nothing
 * beyond the event, so they are generated only when they are read. Threads: none of its own. */
#ifndef KAP_ALERTS_STATE_DETAILS_H
#define KAP_ALERTS_STATE_DETAILS_H

#include "alerts/state/event.h"

#define KAP_DEFAULT_DETAILS "{{ json . }}"

/* Appends the result of that template. `in_json`: escaped for a JSON string, without the quotes. */
void kap_details_write(const struct kap_event *ev, bool in_json, struct kap_buf *out);

#endif
