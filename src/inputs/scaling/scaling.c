/* Implements scaling.h, which reads and sets the number of replicas of a workload. Each function finds the scaler for
 * the kind of cluster (Kubernetes, Swarm or EC2) and the cluster's section in the configuration, and passes the call
 * on. */
#include "inputs/scaling/scaling.h"

#include "inputs/scraping/discovery.h"

static const struct kap_scaler *const scalers[] = { &kap_scaler_kubernetes, &kap_scaler_swarm, &kap_scaler_ec2 };

/* Returns the scaler whose configuration section has that name, which must exist. */
static const struct kap_scaler *find_scaler(const char *service)
{
    size_t i = 0;
    while (strcmp(scalers[i]->section->name, service) != 0)
        i++;
    return scalers[i];
}

/* Returns the scaler's configuration section with that ID. Returns NULL and sets `err` if it is missing or disabled. */
static const void *find_cluster(const struct kap_config *config, const struct kap_scaler *s, struct kap_str id,
                                struct kap_error *err)
{
    size_t n;
    const char *all = kap_config_elements(config, s->section->name, &n);
    for (size_t i = 0; i < n; i++) {
        const struct kap_discovery *c = (const void *)(all + i * s->section->size);
        if (!kap_str_eq(c->id, id))
            continue;
        if (c->enabled)
            return c;
        kap_fail(err, KAP_ESTATE, "service is not enabled");
        return NULL;
    }
    kap_fail(err, KAP_ENOTFOUND, "unknown %s \"%.*s\", cannot get client", s->display_name, KAP_STR_ARG(id));
    return NULL;
}

enum kap_status kap_scaling_check(const struct kap_config *config, const char *service, struct kap_str cluster,
                                  struct kap_error *err)
{
    return find_cluster(config, find_scaler(service), cluster, err) ? KAP_OK : err->status;
}

enum kap_status kap_scaling_get(const struct kap_config *config, const struct kap_scale_target *target, int64_t *ret,
                                struct kap_error *err)
{
    const struct kap_scaler *s = find_scaler(target->service);
    const void *cluster = find_cluster(config, s, target->cluster, err);
    return cluster ? s->get(cluster, target, ret, err) : err->status;
}

enum kap_status kap_scaling_set(const struct kap_config *config, const struct kap_scale_target *target,
                                int64_t replicas, struct kap_error *err)
{
    const struct kap_scaler *s = find_scaler(target->service);
    const void *cluster = find_cluster(config, s, target->cluster, err);
    return cluster ? s->set(cluster, target, replicas, err) : err->status;
}
