/* The *figures* of a range of time answer a team's questions: how many alerts and pages there were, how fast people
 * answered, and who was on call for how long. They are added up from past_alerts.h and the on-call schedules, into a
 * table each for teams, rules, people and weeks. docs/reference/reports.md defines each figure.
 *
 * Threads: use it only on HTTP threads that may block. */
#ifndef KAP_API_CONSOLE_FIGURES_H
#define KAP_API_CONSOLE_FIGURES_H

#include "alerts/state/listing/filter.h"
#include "api/v1/api.h"
#include "base/time/tz.h"

struct figures_query {
    /* The range excludes `to_ns`. */
    int64_t from_ns, to_ns;
    /* NULL matches all alerts. */
    const struct kap_alert_filter *filter;
    /* The zone of nights and weeks. */
    const struct kap_tz *zone;
};

/* Sets "total" and the tables "teams", "rules", "people" and "weeks" in the response. Returns false if the figures are
 * incomplete, because there are too many alerts or a calendar cannot be read for this range. */
bool figures_compute(const struct kap_api *api, const struct figures_query *query, json_t *response);

#endif
