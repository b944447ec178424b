/* Defines the TICKscript node swarmAutoscale(), which scales a service of Docker Swarm: its defaults, properties and
 * their validation. The run-time code is shared with the other autoscale nodes, and is explained in autoscale.h. */
#include "stream/nodes/autoscale/autoscale.h"
#include "stream/nodes/nodes.h"

static void init_config(void *config)
{
    *(struct kap_autoscale_config *)config = (struct kap_autoscale_config){ .target = { .service = "swarm" },
                                                                            .min = 1 };
}

static enum kap_status check_config(const struct kap_graph_node *node, struct kap_error *err)
{
    return kap_autoscale_check(node->config, "ServiceName", "ServiceNameTag", err);
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(STRING, struct kap_autoscale_config, target.cluster, "cluster", NULL,
                "The id of a [[swarm]] section of the configuration."),
    KAP_PROP_AT(STRING, struct kap_autoscale_config, target.name, "serviceName", NULL, "The name of the service."),
    KAP_PROP_AT(STRING, struct kap_autoscale_config, name_tag, "serviceNameTag", NULL,
                "A tag of the points that contains the name, instead of serviceName."),
    KAP_PROP_AT(STRING, struct kap_autoscale_config, to_name_tag, "outputServiceNameTag", NULL,
                "The tag of emitted points for the name; that of serviceNameTag by default."),
    KAP_AUTOSCALE_PROPS,
    { 0 },
};

const struct kap_node_type kap_node_swarm_autoscale = {
    .name = "swarmAutoscale",
    .kind = "swarm_autoscale",
    .doc = "Changes the number of replicas of a service in Docker Swarm, and emits a point for each change. If several "
           "members run the task, one of them does this.",
    .signature = "()",
    .wants = KAP_EDGE_ANY,
    .provides = KAP_EDGE_STREAM,
    .config_size = sizeof(struct kap_autoscale_config),
    .init = init_config,
    .props = props,
    .check = check_config,
    .run = &kap_autoscale_run,
};
