/* Lists what this build supports: the types of nodes and handlers that TICKscripts and handler files may use (a
 * registry), and further sections of the configuration. The server and the command-line clients share these lists,
 * which are constant and can be used by any thread. */
#ifndef KAP_SERVER_REGISTRY_H
#define KAP_SERVER_REGISTRY_H

#include "lang/pipeline/graph.h"

struct kap_config;
struct kap_section; /* Defined in config/config.h. */

/* All types of nodes and handlers, without user-defined functions. udf.h adds those. */
extern const struct kap_registry kap_daemon_registry;
/* The registry for clients that check scripts without a server. It accepts every name after @ as a user-defined
 * function. */
extern const struct kap_registry kap_client_registry;
/* The configuration sections that are defined outside of the config module, for kap_config_load(). The list ends with
 * NULL. */
extern const struct kap_section *const kap_daemon_sections[];

/* Returns the defaults that the configuration sets for nodes. The result borrows from `config`. */
struct kap_node_defaults kap_node_defaults_from_config(const struct kap_config *config);

#endif
