/* The two halves of kap_bind_set(), for calls whose messages differ. Internal to this module. */
#ifndef KAP_LANG_PIPELINE_PROPERTY_H
#define KAP_LANG_PIPELINE_PROPERTY_H

#include "lang/pipeline/bind.h"

/* `shown` names the object in the message. */
enum kap_status kap_property_check_count(const struct kap_prop *p, const char *shown, size_t nargs,
                                         struct kap_error *err);
enum kap_status kap_property_assign(void *config, struct kap_arena *arena, const struct kap_prop *p,
                                    const struct kap_arg *args, size_t nargs, struct kap_error *err);

#endif
