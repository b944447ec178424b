/* Hides the secrets in tasks and templates, for the audit log, for plans, and for users who may only read. A "rule" is
 * a JSON object with the "script" and "vars" of a task or template. Either member may be missing. Thread-safe. */
#ifndef KAP_TASKS_SECRETS_H
#define KAP_TASKS_SECRETS_H

#include "base/containers/buf.h"

#include <jansson.h>

/* Appends `text` with each URL reduced to its scheme, its host and the parts of its path that cannot be keys. */
void kap_text_hide_urls(struct kap_str text, struct kap_buf *out);
/* Appends `text` without the credentials in its URLs, and without the values that follow names such as "token". This is
 * for text that no property table describes, such as URLs and comments. */
void kap_text_hide_secrets(struct kap_str text, struct kap_buf *out);

/* Replaces, in place, the strings and vars that reach a secret property (lang/tick/secrets.h) in two versions of a
 * rule. Either may be NULL. What is secret in one is hidden in both. A script keeps its number of lines. */
void kap_rule_hide_secret_properties(json_t *versions[2]);
/* Does that for one rule, which may be NULL, and also hides what kap_text_hide_secrets() would in its strings and
 * comments. A valid script stays valid. */
void kap_rule_hide_secrets(json_t *rule);

#endif
