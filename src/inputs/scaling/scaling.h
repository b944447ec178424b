/* Reads and sets the number of replicas of a workload in an external cluster: a Kubernetes resource, a Docker Swarm
 * service or an EC2 Auto Scaling group. The autoscale nodes of tasks use it through stream/runtime/services.h. Each
 * kind of cluster has a section in the configuration, and one file that defines its struct kap_scaler.
 *
 * The configuration is borrowed for the duration of a call. All functions are thread-safe, and all except
 * kap_scaling_check() block until the cluster responds. `err` must not be NULL. */
#ifndef KAP_INPUTS_SCALING_SCALING_H
#define KAP_INPUTS_SCALING_SCALING_H

#include "config/config.h"
#include "stream/runtime/services.h"

/* Fails unless the configuration has an enabled section with the ID `cluster`. `service` is the name of the section,
 * and must be "kubernetes", "swarm" or "ec2". */
enum kap_status kap_scaling_check(const struct kap_config *config, const char *service, struct kap_str cluster,
                                  struct kap_error *err);
/* Stores the target's desired number of replicas in `*ret`. */
enum kap_status kap_scaling_get(const struct kap_config *config, const struct kap_scale_target *target, int64_t *ret,
                                struct kap_error *err);
/* Sets the target's desired number of replicas. */
enum kap_status kap_scaling_set(const struct kap_config *config, const struct kap_scale_target *target,
                                int64_t replicas, struct kap_error *err);

/* The implementation for one kind of cluster. The `cluster` argument of its functions is one configured element of
 * `section`, which begins with a struct kap_discovery. */
struct kap_scaler {
    const struct kap_section *section;
    const char *display_name; /* Name of this kind of cluster in error messages. */
    enum kap_status (*get)(const void *cluster, const struct kap_scale_target *what, int64_t *ret,
                           struct kap_error *err);
    enum kap_status (*set)(const void *cluster, const struct kap_scale_target *what, int64_t copies,
                           struct kap_error *err);
};
extern const struct kap_scaler kap_scaler_kubernetes, kap_scaler_swarm, kap_scaler_ec2;

/* The [[swarm]] section. The sections for Kubernetes and EC2 are defined by the discovery of scrape targets
 * (inputs/scraping). */
extern const struct kap_section kap_swarm_section;
/* Tests whether the Swarm cluster with that ID responds. */
enum kap_status kap_swarm_test_connection(const struct kap_config *config, struct kap_str id, struct kap_error *err);

#endif
