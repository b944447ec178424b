/* The limits on the size of an alert that is posted to /api/v2/alerts. An alert that is too large is
 * cut, and still pages. Its labels identify it, so they are cut in the same way whatever the state of the memory. */
#ifndef KAP_API_V1_POSTED_LIMITS_H
#define KAP_API_V1_POSTED_LIMITS_H

#include "api/v1/used_labels.h"

#include <jansson.h>
#include <stdbool.h>

/* While memory is short, a description, a note or an annotation is cut to this many bytes. */
enum { KAP_SHORT_TEXT_BYTES = 1000 };

/* Cuts the labels, annotations and generatorURL of an alert in Alertmanager's JSON to their limits. Its labels must be
 * strings. Returns whether something was lost. */
bool kap_posted_alert_cut(json_t *alert, bool is_memory_short, struct kap_used_labels *used);

#endif
