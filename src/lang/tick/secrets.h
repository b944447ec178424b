/* Hides the credentials in a TICKscript, so that the audit log, readers and exports can show the script. A string is
 * secret if it reaches, directly or through variables, a property or argument that is marked as secret or sensitive in
 * the tables that describe nodes and handlers (lang/pipeline/descriptor.h). The script is only parsed and not
 * evaluated, so this also works for templates, whose variables have no values. Threads: any. */
#ifndef KAP_LANG_TICK_SECRETS_H
#define KAP_LANG_TICK_SECRETS_H

#include "base/containers/buf.h"
#include "base/containers/map.h"
#include "lang/pipeline/graph.h"

/* Appends the script to `out` with each secret string replaced by '***'. Line numbers do not change. If the script
 * cannot be parsed, all strings are hidden, and the text from an invalid token on is left out.
 *
 * `vars` is a set of variable names, whose map values are unused. On entry it has the variables that are already known
 * to be secret, and those that this script uses as secrets are added. */
void kap_tick_hide_secrets(struct kap_str text, const struct kap_registry *registry, struct kap_map *vars,
                           struct kap_buf *out);

/* Appends a string of a script, or its replacement, to `out`. `literal` is the string with its quotes. */
typedef void kap_tick_string_fn(void *ctx, struct kap_str literal, bool is_secret, struct kap_buf *out);
/* Is like kap_tick_hide_secrets(), but lets `replace` write each string, whether it is secret or not. */
void kap_tick_replace_strings(struct kap_str text, const struct kap_registry *registry, struct kap_map *vars,
                              kap_tick_string_fn *replace, void *ctx, struct kap_buf *out);

bool kap_tick_has_triple_quotes(struct kap_str literal);
/* Appends the value of a valid string literal. */
void kap_tick_unquote_string(struct kap_str literal, struct kap_buf *out);
/* Appends a literal with this value, in the preferred quotes if they can hold it. Returns false if no quotes can. */
bool kap_tick_quote_string(struct kap_str value, bool prefers_triple, struct kap_buf *out);

#endif
