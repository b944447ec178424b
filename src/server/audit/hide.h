/* Removes secrets from definitions before the audit records them. The property tables of handlers,
 * nodes and configuration sections say which options are secret. Thread-safe. */
#ifndef KAP_SERVER_AUDIT_HIDE_H
#define KAP_SERVER_AUDIT_HIDE_H

#include "config/config.h"
#include "config/definitions/definitions.h"
#include "tasks/secrets.h"

#include <jansson.h>

/* The text that replaces a secret. */
#define KAP_AUDIT_HIDDEN "***"

/* Replaces the secrets, in place, in the versions of a stored definition before and after a change. Either may be NULL.
 * What is secret in one version is hidden in both. A script keeps its number of lines. */
void kap_audit_hide_secrets(const struct kap_config *config, enum kap_definition_kind kind, struct kap_str id,
                            json_t *versions[2]);

#endif
