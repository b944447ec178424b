/* Fetches alerts, and finds those that a user names on the command line. The program has one thread. */
#ifndef KAP_CMD_KAPACITOR_ALERT_NAMES_H
#define KAP_CMD_KAPACITOR_ALERT_NAMES_H

#include "commands.h"

#define KAP_OPEN_STATES "unacknowledged,acknowledged,silenced"

/* Selects alerts by a filter, a list of states, the ID of an incident, and an ID or name. Each may be NULL. */
struct kap_alert_search {
    const char *filter, *states, *incident, *name;
};

/* Fetches all pages of the selected alerts into one array, which the caller owns. `*ret_total` is the server's count,
 * which is greater than the array's size if the list changed while it was read. */
enum kap_status kap_alerts_fetch(struct kap_client *c, struct kap_alert_search search, json_t **ret, size_t *ret_total,
                                 struct kap_error *err);
/* Fetches the names of the open alerts for kap_alerts_get_name(), if the standard output is a terminal. Returns NULL
 * otherwise, because scripts get IDs, and if the request fails. The caller owns the result.
 *
 * A name is the one that the server has sent. If several open alerts have it, it is followed by the values of the tags
 * in which they differ, even if a list shows only one of them. If that does not help either, it is the ID. */
json_t *kap_alerts_fetch_names(struct kap_client *c);
/* Returns the name of an open alert, or `fallback` if it is not among the `names`, which may be NULL. */
const char *kap_alerts_get_name(const json_t *names, const char *topic, const char *id, const char *fallback);
/* Returns whether the words are a filter. That is so if one of them is a term such as host=db1, and no alert has that
 * term as its ID or name. */
enum kap_status kap_alerts_is_filter(struct kap_client *c, char **words, size_t n, bool *ret, struct kap_error *err);
/* Appends {"topic": .., "id": ..} to the array `alerts` for each of the `n` names that is TOPIC/ID, or an ID, name or
 * title that only one alert has. Appends the IDs of incidents to `incidents`. Returns 0, or else reports the failure
 * and returns the exit code. */
int kap_alerts_resolve_names(struct kap_client *c, char **names, size_t n, json_t *alerts, json_t *incidents);
/* Does the same for one name, which may also be the first words of only one alert's name, such as "DiskFull" for
 * "DiskFull on db1". That suits only commands that change nothing, as the user may mean an alert that has ended. */
int kap_alerts_resolve_short_name(struct kap_client *c, const char *name, json_t *alerts, json_t *incidents);
/* Returns KAP_OK if the server has an incident with this ID. */
enum kap_status kap_alerts_probe_incident(struct kap_client *c, const char *id, struct kap_error *err);

#endif
