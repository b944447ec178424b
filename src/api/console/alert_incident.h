/* Alerts that are one incident as one row. The incidents are locked from alert_group_by_incident() until
 * alert_select_done().
 * Ownership: everything is in the caller's arena, or borrowed. Threads: none of its own. */
#ifndef KAP_API_CONSOLE_ALERT_INCIDENT_H
#define KAP_API_CONSOLE_ALERT_INCIDENT_H

#include "api/console/alert_select.h"
#include "alerts/incidents/incidents.h"

/* Sorts the items, and returns the rows, which are parts of them: the first alert of a row is the one that needs
 * attention most. Rows are in the order of their incidents' addresses. */
struct alert_row *alert_group_by_incident(struct alert_selection *s, size_t *ret_n);

/* Calls fn with each open alert of the listing that is `of` or belongs to its incident. */
void alert_each_of_incident(struct alert_selection *s, const struct kap_listed_alert *alert,
                            void (*fn)(void *ctx, const struct kap_listed_alert *a), void *ctx);

/* Whether a text has the form of an incident's ID; the keys of other rows are longer. */
bool alert_is_incident_id(struct kap_str key);
/* Leaves the items that are part of the incident. KAP_ENOTFOUND: there is none with this ID. */
enum kap_status alert_keep_incident(struct alert_selection *s, struct kap_str id, struct kap_error *err);

#endif
