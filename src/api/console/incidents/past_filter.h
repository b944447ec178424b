/* Applies a filter of alerts (alerts/state/listing/filter.h) to incidents and deliveries. Those have no tags, so the
 * filter is first applied to the changes in the history and to the listed alerts. An *episode*, which is one period in
 * which an alert is open, matches if any of its changes does.
 *
 * Threads: use it only on HTTP threads that may block; an object is used by one thread. */
#ifndef KAP_API_CONSOLE_PAST_FILTER_H
#define KAP_API_CONSOLE_PAST_FILTER_H

#include "alerts/state/listing/filter.h"
#include "api/v1/api.h"

struct past_filter;

/* Finds out which of the episodes in a range of time match. The caller frees the result. */
struct past_filter *past_filter_new(const struct kap_api *api, const struct kap_alert_filter *filter, int64_t from_ns,
                                    int64_t to_ns);
void past_filter_free(struct past_filter *f); /* Accepts NULL. */
/* Returns whether the episode matches that this event ID had in the topic at a time of the data. If `f` is NULL, all
 * episodes match. */
bool past_filter_matches(const struct past_filter *f, const struct kap_sym *topic, struct kap_str id, int64_t time_ns);
/* Returns false if the range has so many episodes that the oldest were not read. Accepts NULL. */
bool past_filter_is_complete(const struct past_filter *f);

#endif
