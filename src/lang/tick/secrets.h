/* The credentials in a script: the strings that reach a property or an argument which its descriptor marks as secret or
 * sensitive, directly or through vars. The script is not evaluated, so a template is treated like a task.
 * Threads: all. */
#ifndef KAP_LANG_TICK_SECRETS_H
#define KAP_LANG_TICK_SECRETS_H

#include "base/buf.h"
#include "base/map.h"
#include "lang/pipeline/graph.h"

/* Appends the script with *** in place of these strings. Each line stays where it is. `vars` has the names of vars that
 * are known to be secret, and gets those that this script makes so; its values mean nothing. Of a script that cannot be
 * parsed all strings are hidden. */
void kap_tick_hide_secrets(struct kap_str text, const struct kap_registry *registry, struct kap_map *vars,
                           struct kap_buf *out);

#endif
