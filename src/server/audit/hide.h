/* Removes secrets from definitions and from free text before the audit records them. The property tables of handlers,
 * nodes and configuration sections say which options are secret. Thread-safe. */
#ifndef KAP_SERVER_AUDIT_HIDE_H
#define KAP_SERVER_AUDIT_HIDE_H

#include "config/config.h"
#include "config/definitions/definitions.h"

#include <jansson.h>

/* The text that replaces a secret. */
#define KAP_AUDIT_HIDDEN "***"

/* Replaces the secrets, in place, in the versions of a stored definition before and after a change. Either may be NULL.
 * What is secret in one version is hidden in both. A script keeps its number of lines. */
void kap_audit_hide_secrets(const struct kap_config *config, enum kap_definition_kind kind, struct kap_str id,
                            json_t *versions[2]);
/* Appends `text` without the credentials in its URLs, and without the values that follow names such as "token". This is
 * for text that no property table describes, such as URLs and comments. */
void kap_audit_redact(struct kap_str text, struct kap_buf *out);
/* Appends `text` with each URL reduced to its scheme, its host and the parts of its path that cannot be keys. */
void kap_audit_hide_urls(struct kap_str text, struct kap_buf *out);

#endif
