/* Generates the default `details` text of an alert event. The default template of an alert node, "{{ json . }}", gives
 * the whole event as HTML-escaped JSON. That text is long and contains nothing beyond the event, so events do not store
 * it, and event.c generates it when it is read. The function is thread-safe. */
#ifndef KAP_ALERTS_STATE_DETAILS_H
#define KAP_ALERTS_STATE_DETAILS_H

#include "alerts/state/events/event.h"

/* The default template of the details. */
#define KAP_DEFAULT_DETAILS "{{ json . }}"

/* Appends the result of the default template for the event. With `in_json`, it is also escaped for use inside a JSON
 * string, but gets no surrounding quotes. */
void kap_details_write(const struct kap_event *ev, bool in_json, struct kap_buf *out);

#endif
