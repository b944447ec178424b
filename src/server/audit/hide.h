/* Definitions without their secrets. The descriptors of handlers, nodes and sections say what is secret. Threads: any. */
#ifndef KAP_SERVER_AUDIT_HIDE_H
#define KAP_SERVER_AUDIT_HIDE_H

#include "config/config.h"
#include "config/definitions/definitions.h"

#include <jansson.h>

#define KAP_AUDIT_HIDDEN "***"

/* Replaces the secrets in two versions of a stored definition; each may be NULL. What is secret in one version is
 * hidden in both. Scripts keep the number of their lines. */
void kap_audit_hide_secrets(const struct kap_config *config, enum kap_definition_kind kind, struct kap_str id,
                            json_t *versions[2]);
/* For text that no descriptor describes, such as URLs and comments. Appends it without the credentials of its URLs and
 * without values after names such as "token". */
void kap_audit_redact(struct kap_str text, struct kap_buf *out);

#endif
