/* Defines the TICKscript node k8sAutoscale(), which scales a Kubernetes workload: its defaults, properties and their
 * validation. The run-time code is shared with the other autoscale nodes, and is explained in autoscale.h. */
#include "stream/nodes/autoscale/autoscale.h"

#include "base/memory/mem.h"
#include "stream/nodes/nodes.h"

/* The kinds of workloads that can be scaled. */
static const char *const kinds[] = { "deployments", "replicasets", "replicationcontrollers" };

static void init_config(void *config)
{
    *(struct kap_autoscale_config *)config = (struct kap_autoscale_config){
        .target = { .service = "kubernetes", .namespace = KAP_STR("default"), .kind = KAP_STR("deployments") },
        .min = 1,
        .to_namespace_tag = KAP_STR("namespace"),
        .to_kind_tag = KAP_STR("kind"),
        .to_name_tag = KAP_STR("resource"),
    };
}

/* Validates the properties. Unless exactly one of resourceName and resourceNameTag is set, that error is reported
 * before an invalid kind. */
static enum kap_status check_config(const struct kap_graph_node *node, struct kap_error *err)
{
    const struct kap_autoscale_config *c = node->config;
    size_t i = 0;
    if ((c->target.name.n != 0) == (c->name_tag.n != 0))
        return kap_autoscale_check(c, "ResourceName", "ResourceNameTag", err);
    while (i < KAP_COUNT(kinds) && !kap_str_is(c->target.kind, kinds[i]))
        i++;
    if (i == KAP_COUNT(kinds))
        return kap_fail(err, KAP_EINVAL,
                        "invalid Kind, must be 'deployments', 'replicasets' or 'replicationcontrollers', got %.*s",
                        KAP_STR_ARG(c->target.kind));
    return kap_autoscale_check(c, "ResourceName", "ResourceNameTag", err);
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(STRING, struct kap_autoscale_config, target.cluster, "cluster", NULL,
                "The id of a [[kubernetes]] section of the configuration."),
    KAP_PROP_AT(STRING, struct kap_autoscale_config, target.namespace, "namespace", NULL,
                "The namespace of the workload; \"default\" by default."),
    KAP_PROP_AT(STRING, struct kap_autoscale_config, target.kind, "kind", NULL,
                "The kind of the workload: deployments (the default), replicasets or replicationcontrollers."),
    KAP_PROP_AT(STRING, struct kap_autoscale_config, target.name, "resourceName", NULL, "Its name."),
    KAP_PROP_AT(STRING, struct kap_autoscale_config, name_tag, "resourceNameTag", NULL,
                "A tag of the points that contains the name, instead of resourceName."),
    KAP_AUTOSCALE_PROPS,
    KAP_PROP_AT(STRING, struct kap_autoscale_config, to_namespace_tag, "namespaceTag", NULL,
                "The tag of emitted points for the namespace; '' for none, namespace by default."),
    KAP_PROP_AT(STRING, struct kap_autoscale_config, to_kind_tag, "kindTag", NULL,
                "The tag of emitted points for the kind; '' for none, kind by default."),
    KAP_PROP_AT(STRING, struct kap_autoscale_config, to_name_tag, "resourceTag", NULL,
                "The tag of emitted points for the name; '' for none, resource by default."),
    { 0 },
};

const struct kap_node_type kap_node_k8s_autoscale = {
    .name = "k8sAutoscale",
    .kind = "k8s_autoscale",
    .doc = "Changes the number of replicas of a workload in Kubernetes, and emits a point for each change. If several "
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
