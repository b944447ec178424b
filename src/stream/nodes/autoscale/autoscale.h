/* The common implementation of the autoscale nodes, which change the number of running copies of a *resource*: a
 * workload of Kubernetes, a service of Docker Swarm, or an Auto Scaling group of EC2. In this module "replicas" means
 * those copies. The file of each node defines the properties that name the resource, and the scale functions of struct
 * kap_services make the requests.
 *
 * For each point an expression gives the desired number of replicas. If that differs, the node changes it, and emits a
 * point with the fields "old" and "new" and with tags that name the resource. There is no change during the cooldown
 * after the previous change in the same direction, measured by the times of the points. If several members run the
 * task, only one of them scales and emits.
 *
 * Threads: the worker of the task instance. Requests run as background jobs. */
#ifndef KAP_STREAM_NODES_AUTOSCALE_H
#define KAP_STREAM_NODES_AUTOSCALE_H

#include "stream/runtime/node.h"
#include "stream/runtime/services.h"

/* The properties of an autoscale node. */
struct kap_autoscale_config {
    /* The resource. Its name is "" if the tag `name_tag` of each point supplies it. */
    struct kap_scale_target target;
    /* The tag with the name of the resource, and the name by which the expression reads the present number. Each may be
     * "". */
    struct kap_str name_tag, current_field;
    /* The limits for the number of replicas. A `max` of 0 means no limit. */
    int64_t min, max;
    /* The expression for the desired number of replicas. */
    const struct kap_expr *replicas;
    int64_t increase_cooldown_ns, decrease_cooldown_ns;
    /* The tags of emitted points for the namespace, kind and name of the resource. Tags that are "" are left out,
     * except that the name of a resource without a kind then goes into `name_tag`. */
    struct kap_str to_namespace_tag, to_kind_tag, to_name_tag;
};

/* The entries that the property tables of all autoscale nodes have in common. */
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

/* Checks the common properties. The script must set exactly one of the resource's name and the tag that has the name.
 * `name` and `tag` are what the error message calls these two properties. */
enum kap_status kap_autoscale_check(const struct kap_autoscale_config *c, const char *name, const char *tag,
                                    struct kap_error *err);

/* The run-time callbacks of all autoscale nodes. */
extern const struct kap_node_run kap_autoscale_run;

#endif
