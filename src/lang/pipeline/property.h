/* The two steps of kap_bind_set(), which sets one property of a config struct from the arguments of a method call.
 * bind.c calls them separately, because it words their errors differently. Internal to lang/pipeline. The functions
 * have no state of their own. */
#ifndef KAP_LANG_PIPELINE_PROPERTY_H
#define KAP_LANG_PIPELINE_PROPERTY_H

#include "lang/pipeline/bind.h"

/* Fails if the property takes exactly one argument and `nargs` is not 1. `shown` is the object's type name for the
 * message. */
enum kap_status kap_property_check_count(const struct kap_prop *p, const char *shown, size_t nargs,
                                         struct kap_error *err);
/* Checks the types of `args` and stores them in the member of `config` that `p` describes. Strings are copied to
 * `arena`. kap_property_check_count() must have succeeded first. */
enum kap_status kap_property_assign(void *config, struct kap_arena *arena, const struct kap_prop *p,
                                    const struct kap_arg *args, size_t nargs, struct kap_error *err);

#endif
