/* Selects the configuration that an alert handler uses. A service, such as Slack, is configured in a section of
 * kapacitor.conf, which has its URL and credentials. Some sections may occur several times ([[slack]]). An option of
 * the handler, such as its workspace, then names one.
 *
 * Ownership: all data is borrowed. Threads: thread-safe. */
#ifndef KAP_ALERTS_NOTIFY_SERVICE_H
#define KAP_ALERTS_NOTIFY_SERVICE_H

#include "lang/pipeline/handler.h"

/* Returns the boolean option `key` of one configuration of the type's section, or false if the section has no such
 * option. */
bool kap_service_flag(const struct kap_handler_type *type, const void *config, const char *key);
/* Narrows `env` to the one configuration that the handler's options select: the one that they name, else the default
 * one, else the first. Returns KAP_ESTATE if there is none, or if it is not enabled. Does nothing if the section has no
 * option "enabled", because such types select their configuration themselves. */
enum kap_status kap_service_choose(const struct kap_handler_type *type, const void *options,
                                   struct kap_handler_env *env, struct kap_error *err);
/* Returns the workspace, broker, cluster or endpoint that the options name, or "" if they name none. */
struct kap_str kap_service_get_name(const struct kap_handler_type *type, const void *options);
/* Returns a made-up environment with just the configuration that the options name, enabled and with its defaults. It
 * serves to validate a handler without the server's configuration. The environment is empty if the section cannot occur
 * several times. */
struct kap_handler_env kap_service_assume(const struct kap_handler_type *type, const void *options,
                                          struct kap_arena *arena);

/* Sets the version of this server's configuration of a service: a hash of its settings, or 0 if it has none. Returns
 * whether it has changed. Only one thread may call this function. */
bool kap_service_set_version(const struct kap_handler_type *type, uint32_t version);
/* Returns that version, or 0 if it was never set. */
uint32_t kap_service_get_version(const struct kap_handler_type *type);
/* Sets the service's retry time, by the wall clock: refused notifications that were queued before it are sent again.
 * Does nothing unless the service's version has been set. */
void kap_service_set_retry_time(const struct kap_handler_type *type, int64_t wall_ns);
/* Returns that time, or 0 if it was never set. */
int64_t kap_service_get_retry_time(const struct kap_handler_type *type);

#endif
