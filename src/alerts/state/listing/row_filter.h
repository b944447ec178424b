/* Applies the filter of a list (filter.h) to a row of the alert table. An incident that was acknowledged under a filter
 * needs this for the alerts that join it later. Threads: the caller holds the lock of the topics. */
#ifndef KAP_ALERTS_STATE_ROW_FILTER_H
#define KAP_ALERTS_STATE_ROW_FILTER_H

#include "alerts/state/table/table_internal.h"

/* Returns whether a list with the filter `text` would show the row's alert. All rows pass an empty text, and none
 * passes an invalid one. */
bool kap_row_passes_filter(struct kap_topics *ts, const struct kap_active_alert *o, struct kap_str text);

#endif
