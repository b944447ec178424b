/* What a change of a definition changed, as text without secrets: a line for each member, lines with - and + in front for
 * longer texts. Threads: any. */
#ifndef KAP_SERVER_AUDIT_DIFFERENCE_H
#define KAP_SERVER_AUDIT_DIFFERENCE_H

#include "config/config.h"
#include "config/definitions/definitions.h"

/* `before` and `after` are JSON as it is stored; empty: there was, or is, none. Nothing is appended if only times differ. */
void kap_audit_write_difference(const struct kap_config *config, enum kap_definition_kind kind, struct kap_str id,
                                struct kap_str before, struct kap_str after, struct kap_buf *out);

#endif
