/* Defines the lists of node types, handler types and configuration sections that this build supports (registry.h). A
 * module that defines its own configuration section has to be added to kap_daemon_sections. */
#include "server/registry.h"

#include "config/config.h"
#include "server/udf.h"
#include "inputs/kafka/section.h"
#include "inputs/listeners/collectd.h"
#include "inputs/scraping/discovery.h"
#include "inputs/listeners/graphite.h"
#include "inputs/listeners/opentsdb.h"
#include "inputs/scraping/scraper.h"
#include "alerts/handlers/handlers.h"
#include "stream/nodes/nodes.h"
#include "inputs/scaling/scaling.h"

const struct kap_registry kap_daemon_registry = { .nodes = kap_node_types, .handlers = kap_handler_types };
const struct kap_registry kap_client_registry = { .nodes = kap_node_types,
                                                  .handlers = kap_handler_types,
                                                  .udf = kap_udf_get_generic_type };
const struct kap_section *const kap_daemon_sections[] = {
    &kap_udf_section,
    &kap_graphite_section,
    &kap_collectd_section,
    &kap_opentsdb_section,
    &kap_kafka_input_section,
    &kap_scraper_section,
    &kap_swarm_section,
#define DISCOVERY(kind) &kap_discoverer_##kind.section,
    KAP_DISCOVERERS(DISCOVERY)
#undef DISCOVERY
        NULL,
};

struct kap_node_defaults kap_node_defaults_from_config(const struct kap_config *config)
{
    const struct kap_config_task *task = kap_config_section(config, "task");
    struct kap_node_defaults d = { .forget_groups_ns = task->forget_groups_after_ns };
    d.prometheus = kap_config_elements(config, "prometheus", &d.nprometheus);
    return d;
}
