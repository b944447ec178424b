/* Asks the server for the names of its objects, to complete them in a shell and to correct mistyped ones. A "kind" is
 * written as in the forms of syntax.h: "<tasks>". A set of names is a JSON object that has them as its keys. */
#ifndef KAP_CLIENT_NAMES_H
#define KAP_CLIENT_NAMES_H

#include "client/command_line/syntax.h"

/* Returns a new set with the names of this kind, which is empty if the kind is unknown or the request fails. `topic` is
 * used only for "<handlers>". */
json_t *kap_names_fetch(struct kap_client *c, struct kap_str kind, const char *topic);
/* Returns the name in the set that is most similar to `name`, borrowed, or NULL if none is close. */
const char *kap_names_find_closest(json_t *names, const char *name);
/* Returns what the value of a flag can be, in the notation of `values` in syntax.h, or "" if that is not known. */
struct kap_str kap_names_get_flag_values(const struct kap_flag *flag);
/* If the server has no object of this kind and name, but a similar one, suggests that on standard error. Returns
 * whether it did. */
bool kap_names_suggest(struct kap_client *c, struct kap_str kind, const char *topic, const char *name);
/* If the command has failed with an error that a wrong name can cause, suggests a correction of one name. */
void kap_names_suggest_after_failure(struct kap_client *c, const struct kap_invocation *in);

#endif
