/* Incidents as JSON, with what the board and silences know of their alerts.
 * Ownership: everything is borrowed or in the arena. Threads: those of routes that may wait. */
#ifndef KAP_API_CONSOLE_INCIDENT_JSON_H
#define KAP_API_CONSOLE_INCIDENT_JSON_H

#include "api/console/alert_incident.h"

struct incident_view {
    struct alert_selection alerts; /* all that are listed */
    struct alert_row *rows;        /* an incident each */
    size_t nrows;
    const struct kap_incident *const *incidents;
    size_t nincidents;
};

/* Between these two the board and the incidents are locked. */
void incident_view_init(const struct kap_api *api, struct kap_arena *arena, struct incident_view *ret);
void incident_view_done(struct incident_view *v);

/* NULL: none of its alerts is on the board. */
const struct alert_row *incident_find_row(const struct incident_view *v, const struct kap_incident *in);
bool incident_is_open(const struct incident_view *v, const struct kap_incident *in);
/* An object that stays open: id, name, level, state, begun, ended, alerts, open, times, by. */
void incident_write_summary(const struct incident_view *v, const struct kap_incident *in, struct kap_json *j);
/* The member "timeline": when alerts began and ended, and when people took them. */
void incident_write_timeline(const struct incident_view *v, const struct kap_incident *in, struct kap_json *j);
/* The member "curve": how many alerts were open, at equal distances of time. */
void incident_write_curve(const struct incident_view *v, const struct kap_incident *in, struct kap_json *j);

#endif
