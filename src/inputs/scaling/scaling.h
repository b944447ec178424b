/* How many copies of something a cluster of the configuration runs, and is to run. One file for each kind of cluster, with
 * one descriptor.
 * Ownership: the configuration is borrowed for the call. Threads: all; get and set wait for the cluster's answer. */
#ifndef KAP_INPUTS_SCALING_SCALING_H
#define KAP_INPUTS_SCALING_SCALING_H

#include "config/config.h"
#include "stream/runtime/services.h"

/* Is there such a cluster, and is it enabled? */
enum kap_status kap_scaling_check(const struct kap_config *config, const char *service, struct kap_str cluster,
                                  struct kap_error *err);
enum kap_status kap_scaling_get(const struct kap_config *config, const struct kap_scale_target *target, int64_t *ret,
                                struct kap_error *err);
enum kap_status kap_scaling_set(const struct kap_config *config, const struct kap_scale_target *target,
                                int64_t replicas, struct kap_error *err);

struct kap_scaler { /* `cluster`: an element of the section, which begins with a struct kap_discovery */
    const struct kap_section *section;
    const char *display_name; /* in messages */
    enum kap_status (*get)(const void *cluster, const struct kap_scale_target *what, int64_t *ret,
                           struct kap_error *err);
    enum kap_status (*set)(const void *cluster, const struct kap_scale_target *what, int64_t copies,
                           struct kap_error *err);
};
extern const struct kap_scaler kap_scaler_kubernetes, kap_scaler_swarm, kap_scaler_ec2;

extern const struct kap_section kap_swarm_section; /* the other two are those of discoveries */
/* Does it answer? */
enum kap_status kap_swarm_test_connection(const struct kap_config *config, struct kap_str id, struct kap_error *err);

#endif
