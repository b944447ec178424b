/* Services: selects the configuration section that a handler uses for its endpoint. Ownership: all data are borrowed.
 * Threads: none of its own. */
#ifndef KAP_ALERTS_NOTIFY_SERVICE_H
#define KAP_ALERTS_NOTIFY_SERVICE_H

#include "lang/pipeline/handler.h"

/* A boolean option of a configuration of the type's section; false if the section has no such option. */
bool kap_service_flag(const struct kap_handler_type *type, const void *config, const char *key);
/* Reduces env to the configuration that the options select: the one they name, else the default one, else the only one.
 * Types whose section has no "enabled" select their own. KAP_ESTATE: there is none, or it is not enabled. */
enum kap_status kap_service_choose(const struct kap_handler_type *type, const void *options,
                                   struct kap_handler_env *env, struct kap_error *err);
/* The workspace, broker, cluster or endpoint that the options name; "": none. */
struct kap_str kap_service_get_name(const struct kap_handler_type *type, const void *options);
/* An environment that has just that configuration, enabled and with its defaults. */
struct kap_handler_env kap_service_assume(const struct kap_handler_type *type, const void *options,
                                          struct kap_arena *arena);

#endif
