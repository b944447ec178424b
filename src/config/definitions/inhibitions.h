/* Parses and stores inhibitions. An inhibition mutes the alerts that match `target` while an alert that matches
 * `source` is open, if both have the same values for the labels in `equal`. It is stored in the registry of definitions
 * in this form:
 *   {"source": ["severity=\"critical\""], "target": ["severity=\"warning\""], "equal": ["host"]}
 *
 * Every member passes the stored inhibitions to its alert table, which evaluates them
 * (alerts/state/inhibition/inhibitions.h). All functions are thread-safe, but storing blocks and must not be done on
 * the control loop. */
#ifndef KAP_CONFIG_DEFINITIONS_INHIBITIONS_H
#define KAP_CONFIG_DEFINITIONS_INHIBITIONS_H

#include "alerts/state/inhibition/inhibitions.h"
#include "config/definitions/definitions.h"

/* Parses an inhibition from a JSON object. The object may repeat `id`, and may have a single string in place of a list.
 * The caller frees *ret with kap_inhibition_free(). */
enum kap_status kap_inhibition_read(struct kap_str id, const json_t *body, struct kap_inhibition **ret,
                                    struct kap_error *err);
/* Parses YAML or JSON text, and sets *ret to the canonical form shown above, in which inhibitions are stored and
 * compared. The caller owns *ret. */
enum kap_status kap_inhibition_read_file(struct kap_str id, struct kap_str text, json_t **ret, struct kap_error *err);

/* Connects the registry of definitions to the topics in which the inhibitions take effect. */
struct kap_stored_inhibitions {
    struct kap_definitions *definitions;
    struct kap_topics *topics;
};

/* Applies the stored inhibitions, and from then on their changes. `st` is borrowed until
 * kap_definitions_unregister(). */
enum kap_status kap_stored_inhibitions_register(struct kap_stored_inhibitions *st, struct kap_error *err);
/* Parses and stores an inhibition in YAML or JSON. If an equal one is stored already, it does nothing and sets
 * *ret_changed to false. */
enum kap_status kap_stored_inhibitions_put(const struct kap_stored_inhibitions *st, struct kap_str id,
                                           struct kap_str text, bool *ret_changed, struct kap_error *err);

#endif
