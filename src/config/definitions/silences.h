/* Stores silences, which mute the notifications of matching alerts. The API and the load directory create and delete
 * them through this module. They are kept in the registry of definitions under their IDs, and every member of the
 * cluster adds them to its own struct kap_silences (alerts/silences/silences.h), which does the matching.
 *
 * All functions are thread-safe. Changes block until they are stored, so the control loop must not make them. */
#ifndef KAP_CONFIG_DEFINITIONS_SILENCES_H
#define KAP_CONFIG_DEFINITIONS_SILENCES_H

#include "alerts/silences/silences.h"
#include "config/definitions/definitions.h"

struct kap_stored_silences;

/* Creates the object, and adds all stored silences to `silences`. A damaged one is logged and skipped. `definitions`
 * and `silences` are borrowed. Free the result with kap_stored_silences_free(). */
enum kap_status kap_stored_silences_new(struct kap_definitions *definitions, struct kap_silences *silences,
                                        struct kap_stored_silences **ret, struct kap_error *err);
void kap_stored_silences_free(struct kap_stored_silences *s); /* Accepts NULL. */
/* Stores a silence and puts it into effect. Frees the content of `s`, also on failure. It also deletes the silences
 * that expired more than a day ago. Returns KAP_ELIMIT if there are KAP_SILENCES_MAX already, or for an
 * acknowledgement twice as many. */
enum kap_status kap_stored_silences_put(struct kap_stored_silences *st, struct kap_silence *s, int64_t now_ns,
                                        struct kap_error *err);
/* Deletes a silence. Returns KAP_ENOTFOUND if there is none. */
enum kap_status kap_stored_silences_drop(struct kap_stored_silences *st, struct kap_str id, struct kap_error *err);
/* Deletes each silence that lasts until its alerts are OK (`until_ok`), if has_ended() returns true for it. Returns how
 * many silences of that sort remain. */
size_t kap_stored_silences_sweep(struct kap_stored_silences *st,
                                 bool (*has_ended)(void *ctx, const struct kap_silence *s), void *ctx);
/* Returns the `silences` that were passed to kap_stored_silences_new(). */
struct kap_silences *kap_stored_silences_registry(struct kap_stored_silences *st);

#endif
