/* Describes the change of a definition (a task, handler, user and so on) as text without secrets, for the audit. Each
 * changed JSON field gets a line "NAME: OLD -> NEW". A value of several lines, such as a script, gets a diff with - and
 * + in front of the lines. Thread-safe. */
#ifndef KAP_SERVER_AUDIT_DIFFERENCE_H
#define KAP_SERVER_AUDIT_DIFFERENCE_H

#include "config/config.h"
#include "config/definitions/definitions.h"

/* Appends the difference between two versions of the definition `id`. `before` and `after` are the stored JSON, and are
 * empty if the definition was created or deleted. Appends nothing if only the server's bookkeeping, such as timestamps,
 * differs. */
void kap_audit_write_difference(const struct kap_config *config, enum kap_definition_kind kind, struct kap_str id,
                                struct kap_str before, struct kap_str after, struct kap_buf *out);

#endif
