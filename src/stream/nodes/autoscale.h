/* What the nodes share that change how many copies of something run: of a workload of Kubernetes, a service of Docker
 * Swarm, an Auto Scaling group of EC2. The node's file says how what is scaled is named; services->scale_* do it.
 *
 * For each point the expression says how many copies there are to be. A change comes out as a point with the fields old
 * and new, tagged with what was scaled; unless the last one in that direction was less than its cooldown ago, by the time
 * of the points. Of the members that run the task, one does all this: the others let nothing out.
 * Threads: the shard's worker. */
#ifndef KAP_STREAM_NODES_AUTOSCALE_H
#define KAP_STREAM_NODES_AUTOSCALE_H

#include "stream/runtime/node.h"
#include "stream/runtime/services.h"

struct kap_autoscale_config {
    struct kap_scale_target target; /* its name is "": a tag has it */
    struct kap_str name_tag, current_field;
    int64_t min, max; /* max 0: none */
    const struct kap_expr *replicas;
    int64_t increase_cooldown_ns, decrease_cooldown_ns;
    /* Of points that come out; "": none. What has no kind is named by name_tag then. */
    struct kap_str to_namespace_tag, to_kind_tag, to_name_tag;
};

#define KAP_AUTOSCALE_PROPS \
    KAP_PROP_AT(STRING, struct kap_autoscale_config, current_field, "currentField", NULL, \
                "The name of the present number of replicas, an int, in the expression of replicas()."), \
        KAP_PROP_AT(INT, struct kap_autoscale_config, max, "max", NULL, \
                    "The largest number of replicas; 0, the default, is no limit."), \
        KAP_PROP_AT(INT, struct kap_autoscale_config, min, "min", NULL, \
                    "The smallest number of replicas; 1 by default, and at least."), \
        KAP_PROP_AT(LAMBDA, struct kap_autoscale_config, replicas, "replicas", NULL, \
                    "An expression for the wanted number of replicas, an int. Required."), \
        KAP_PROP_AT(DURATION, struct kap_autoscale_config, increase_cooldown_ns, "increaseCooldown", NULL, \
                    "The time after an increase in which there is no other increase."), \
        KAP_PROP_AT(DURATION, struct kap_autoscale_config, decrease_cooldown_ns, "decreaseCooldown", NULL, \
                    "The time after a decrease in which there is no other decrease.")

/* For check(): `name` and `tag` are how messages call the properties of which there is to be one. */
enum kap_status kap_autoscale_check(const struct kap_autoscale_config *c, const char *name, const char *tag,
                                    struct kap_error *err);

extern const struct kap_node_run kap_autoscale_run;

#endif
