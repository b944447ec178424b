/* Writes incidents as JSON, for the routes of incidents.c. An incident is a group of alerts that probably have one
 * cause (alerts/incidents/incidents.h). Whether its alerts are open, acknowledged or silenced is not part of the
 * incident, so a *view* joins the incidents with the *listed* alerts: those that are open or ended within the last
 * hour.
 *
 * Ownership: everything is borrowed or in the arena, and valid until incident_view_done(). Threads: use it only on HTTP
 * threads that may block; a view is used by one thread. */
#ifndef KAP_API_CONSOLE_INCIDENT_JSON_H
#define KAP_API_CONSOLE_INCIDENT_JSON_H

#include "api/console/alerts/alert_incident.h"

/* All incidents together with the listed alerts. */
struct incident_view {
    /* All listed alerts. */
    struct alert_selection alerts;
    /* These alerts in one row for each incident, sorted by the pointer to the incident. */
    struct alert_row *rows;
    size_t nrows;
    /* All incidents, in the order in which they began. */
    const struct kap_incident *const *incidents;
    size_t nincidents;
};

/* Makes a view, and locks the incidents until incident_view_done(). Beforehand, alerts that have disappeared without a
 * recovery are marked as ended in their incidents. */
void incident_view_init(const struct kap_api *api, struct kap_arena *arena, struct incident_view *ret);
void incident_view_done(struct incident_view *v);

/* Returns the row with the incident's listed alerts, or NULL if none of them is listed. */
const struct alert_row *incident_find_row(const struct incident_view *v, const struct kap_incident *in);
/* Returns whether any listed alert of the incident is open. */
bool incident_is_open(const struct incident_view *v, const struct kap_incident *in);
/* Opens a JSON object, and writes the summary of the incident: "id", "name", "level", "state", "begun", "ended",
 * "alerts", "open", "times" and "by". The caller may add members, and must close the object. */
void incident_write_summary(const struct incident_view *v, const struct kap_incident *in, struct kap_json *j);
/* Writes the member "timeline": when the incident's alerts began and ended, followed by when users acknowledged
 * them. */
void incident_write_timeline(const struct incident_view *v, const struct kap_incident *in, struct kap_json *j);
/* Writes the member "curve": how many of the incident's alerts were open at evenly spaced times. */
void incident_write_curve(const struct incident_view *v, const struct kap_incident *in, struct kap_json *j);

#endif
