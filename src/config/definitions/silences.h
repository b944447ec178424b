/* Silences kept in the definitions store under their IDs, and registered here and on every other member. Ownership:
 * borrowed services. Threads: all. */
#ifndef KAP_CONFIG_DEFINITIONS_SILENCES_H
#define KAP_CONFIG_DEFINITIONS_SILENCES_H

#include "alerts/silences/silences.h"
#include "config/definitions/definitions.h"

struct kap_stored_silences;

/* Registers all that are stored; a damaged one is logged and left out. Owned. */
enum kap_status kap_stored_silences_new(struct kap_definitions *definitions, struct kap_silences *silences,
                                        struct kap_stored_silences **ret, struct kap_error *err);
void kap_stored_silences_free(struct kap_stored_silences *s); /* NULL is fine */
/* Stores it and applies it here; takes the content of `s`, also on failure. Silences that expired more than a day
 * ago are deleted then. KAP_ELIMIT: there are KAP_SILENCES_MAX already. */
enum kap_status kap_stored_silences_put(struct kap_stored_silences *st, struct kap_silence *s, int64_t now_ns,
                                        struct kap_error *err);
/* KAP_ENOTFOUND: there is none. */
enum kap_status kap_stored_silences_drop(struct kap_stored_silences *st, struct kap_str id, struct kap_error *err);
/* Takes those away that were to hold until alerts are OK, which all of them are. Returns when to look again, in milliseconds; 0: not before
 * something has happened. */
int64_t kap_stored_silences_sweep(struct kap_stored_silences *st, int64_t now_ns);
struct kap_silences *kap_stored_silences_registry(struct kap_stored_silences *st);

#endif
