/* The ec2Autoscale node, which changes the desired capacity of an Auto Scaling group of AWS. This file defines only its
 * properties. The run-time code is common to all autoscale nodes (autoscale.h). */
#include "stream/nodes/autoscale/autoscale.h"
#include "stream/nodes/nodes.h"

static void init_config(void *config)
{
    *(struct kap_autoscale_config *)config = (struct kap_autoscale_config){ .target = { .service = "ec2" }, .min = 1 };
}

static enum kap_status check_config(const struct kap_graph_node *node, struct kap_error *err)
{
    return kap_autoscale_check(node->config, "GroupName", "GroupNameTag", err);
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(STRING, struct kap_autoscale_config, target.cluster, "cluster", NULL,
                "The id of a [[ec2]] section of the configuration."),
    KAP_PROP_AT(STRING, struct kap_autoscale_config, target.name, "groupName", NULL,
                "The name of the Auto Scaling group."),
    KAP_PROP_AT(STRING, struct kap_autoscale_config, name_tag, "groupNameTag", NULL,
                "A tag of the points that contains the name, instead of groupName."),
    KAP_PROP_AT(STRING, struct kap_autoscale_config, to_name_tag, "outputGroupNameTag", NULL,
                "The tag of emitted points for the name; that of groupNameTag by default."),
    KAP_AUTOSCALE_PROPS,
    { 0 },
};

const struct kap_node_type kap_node_ec2_autoscale = {
    .name = "ec2Autoscale",
    .kind = "ec2_autoscale",
    .doc = "Changes the desired capacity of an Auto Scaling group of AWS, and emits a point for each change. If "
           "several members run the task, one of them does this.",
    .signature = "()",
    .wants = KAP_EDGE_ANY,
    .provides = KAP_EDGE_STREAM,
    .config_size = sizeof(struct kap_autoscale_config),
    .init = init_config,
    .props = props,
    .check = check_config,
    .run = &kap_autoscale_run,
};
