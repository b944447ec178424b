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
/* Removes the silences that last until their alerts are OK, if has_ended() says so. Returns how many of them are left. */
size_t kap_stored_silences_sweep(struct kap_stored_silences *st,
                                 bool (*has_ended)(void *ctx, const struct kap_silence *s), void *ctx);
struct kap_silences *kap_stored_silences_registry(struct kap_stored_silences *st);

#endif
