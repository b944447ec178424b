/* Groups and filters a selection of alerts (alert_select.h) by incident. An incident is a group of alerts that probably
 * have one cause (alerts/incidents/incidents.h). The alert list can show it as one row, and users can acknowledge it as
 * a whole.
 *
 * Each function that takes a selection locks the incidents. They stay locked until alert_select_done() or
 * alert_unlock_incidents().
 *
 * Ownership: results are in the selection's arena, or borrowed. Threads: a selection is used by one thread. */
#ifndef KAP_API_CONSOLE_ALERT_INCIDENT_H
#define KAP_API_CONSOLE_ALERT_INCIDENT_H

#include "api/console/alerts/alert_select.h"
#include "alerts/incidents/incidents.h"

/* Returns one row for each incident, and one for each alert without an incident. Reorders the selection's items, so
 * that each row is a contiguous part of them and begins with its most urgent alert. The rows are sorted by the pointers
 * to their incidents, which allows a binary search. */
struct alert_row *alert_group_by_incident(struct alert_selection *s, size_t *ret_n);

/* Returns the highest level among the open alerts of a row, or OK if it has none. Silenced alerts count only if all
 * open ones are silenced. */
enum kap_level alert_find_open_level(const struct alert_row *row);
/* Writes the members "open", "acknowledged", "silenced", "open-level" and "last-opened" of a row, which may be empty.
 * The list and the routes of incidents share this, so that their numbers agree. */
void alert_write_tally(const struct alert_row *row, struct kap_json *j);

/* Calls `fn` with each open alert that is `alert` itself or belongs to its incident, whether or not the query has
 * selected it. */
void alert_each_of_incident(struct alert_selection *s, const struct kap_listed_alert *alert,
                            void (*fn)(void *ctx, const struct kap_listed_alert *a), void *ctx);

/* Returns whether a text has the form of an incident's ID. The keys of folded rows (alert_fold.h) are longer, so the
 * two cannot be confused. */
bool alert_is_incident_id(struct kap_str key);
/* Keeps only the selected items that belong to the incident. Returns KAP_ENOTFOUND if no incident has this ID. */
enum kap_status alert_keep_incident(struct alert_selection *s, struct kap_str id, struct kap_error *err);

#endif
