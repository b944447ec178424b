/* Parses and stores the declarations of heartbeats, which alert when a job or a Prometheus has not pinged them in time.
 * A heartbeat is stored under its name in this form, in which the last four members are optional:
 *   {"interval": "25h", "topic": "db", "level": "WARNING", "message": "The backup has not run",
 *    "labels": {"team": "db"}, "match": ["alertname=\"Watchdog\""]}
 * Instead of "interval" it may have "cron": "0 2 * * 1-5", an optional "zone": "Europe/Berlin", and "grace": "1h".
 *
 * Every member passes the stored heartbeats to its alert table, which watches them
 * (alerts/state/lifecycle/heartbeats.h). All functions are thread-safe, but storing blocks and must not be done on the
 * control loop. */
#ifndef KAP_CONFIG_DEFINITIONS_HEARTBEATS_H
#define KAP_CONFIG_DEFINITIONS_HEARTBEATS_H

#include "alerts/state/lifecycle/heartbeats.h"
#include "config/definitions/definitions.h"

/* Parses a heartbeat from a JSON object, which may repeat the name as "id". The caller frees *ret with
 * kap_heartbeat_rule_free(). */
enum kap_status kap_heartbeat_rule_read(struct kap_str name, const json_t *body, struct kap_heartbeat_rule **ret,
                                        struct kap_error *err);
/* Parses YAML or JSON text, and sets *ret to the canonical form shown above, in which heartbeats are stored and
 * compared. The caller owns *ret. */
enum kap_status kap_heartbeat_rule_read_file(struct kap_str name, struct kap_str text, json_t **ret,
                                             struct kap_error *err);

/* Connects the registry of definitions to the topics, whose alert table watches the heartbeats. */
struct kap_stored_heartbeats {
    struct kap_definitions *definitions;
    struct kap_topics *topics;
};

/* Applies the stored heartbeats, and from then on their changes. `st` is borrowed until
 * kap_definitions_unregister(). */
enum kap_status kap_stored_heartbeats_register(struct kap_stored_heartbeats *st, struct kap_error *err);
/* Parses and stores a heartbeat in YAML or JSON. If an equal one is stored already, it does nothing and sets
 * *ret_changed to false. A new heartbeat is refused if there are KAP_HEARTBEATS_MAX. */
enum kap_status kap_stored_heartbeats_put(const struct kap_stored_heartbeats *st, struct kap_str name,
                                          struct kap_str text, bool *ret_changed, struct kap_error *err);

#endif
