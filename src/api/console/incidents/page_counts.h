/* Counts pages (page_finder.h) by day and by receiver, for the report. The *receiver* is the person, or else the
 * handler.
 *
 * Each member counts the pages that it has sent, and the member that was asked adds them up.
 *
 * Threads: use it only on HTTP threads that may block, because the history is read from disk. */
#ifndef KAP_API_CONSOLE_PAGE_COUNTS_H
#define KAP_API_CONSOLE_PAGE_COUNTS_H

#include "api/console/incidents/incident_sent.h"
#include "base/time/tz.h"

/* Returns whether a page that was sent at this time counts as one at night. */
bool kap_page_is_at_night(const struct kap_tz *zone, int64_t sent_ns);
/* Appends an object {"day", "name", "is-person", "pages", "at-night"} to the array `entries` for each day of `zone` and
 * each receiver. It covers the same members as kap_incident_count_sent(). */
void kap_pages_count(const struct kap_api *api, struct kap_request *rq, const struct sent_query *query,
                     const struct kap_tz *zone, json_t *entries);
/* Adds up such objects in `entries`, and ignores all others. Sets "days" in the response, with each day of the range,
 * and "receivers", with the most pages first. */
void kap_pages_summarize(const json_t *entries, int64_t from_ns, int64_t to_ns, const struct kap_tz *zone,
                         json_t *response);

#endif
