/* Inhibitions as definitions: {"source": ["severity=\"critical\""], "target": ["severity=\"warning\""], "equal": ["host"]}.
 * Ownership: trees and inhibitions are the caller's. Threads: as in definitions.h. */
#ifndef KAP_CONFIG_DEFINITIONS_INHIBITIONS_H
#define KAP_CONFIG_DEFINITIONS_INHIBITIONS_H

#include "alerts/state/inhibitions.h"
#include "config/definitions/definitions.h"

/* The body may repeat the ID, and may have one text in place of a list. */
enum kap_status kap_inhibition_read(struct kap_str id, const json_t *body, struct kap_inhibition **ret,
                                    struct kap_error *err);
/* Reads YAML or JSON. *ret has the form above, in which inhibitions are stored and compared. */
enum kap_status kap_inhibition_read_file(struct kap_str id, struct kap_str text, json_t **ret, struct kap_error *err);

struct kap_stored_inhibitions {
    struct kap_definitions *definitions;
    struct kap_topics *topics;
};

/* `st` is borrowed until kap_definitions_unregister(). */
enum kap_status kap_stored_inhibitions_register(struct kap_stored_inhibitions *st, struct kap_error *err);
/* Stores the inhibition of a text in YAML or JSON, unless it is stored already. */
enum kap_status kap_stored_inhibitions_put(const struct kap_stored_inhibitions *st, struct kap_str id,
                                           struct kap_str text, bool *ret_changed, struct kap_error *err);

#endif
