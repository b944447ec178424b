/* What scripts, handler files and configurations of this build may use. */
#ifndef KAP_SERVER_REGISTRY_H
#define KAP_SERVER_REGISTRY_H

#include "lang/pipeline/graph.h"

struct kap_config;
struct kap_section; /* config/config.h */

extern const struct kap_registry kap_daemon_registry;
/* For clients that check scripts without a server: every name after @ counts as a UDF that the server knows. */
extern const struct kap_registry kap_client_registry;
extern const struct kap_section *const kap_daemon_sections[]; /* for kap_config_load() */

struct kap_node_defaults kap_node_defaults_from_config(const struct kap_config *config);

#endif
