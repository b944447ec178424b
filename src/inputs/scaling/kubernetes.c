/* Reads and sets the number of replicas of a Kubernetes workload through its scale subresource, for the k8sAutoscale
 * node. This is one of the scalers of scaling.h; its `cluster` argument is a [[kubernetes]] section of the
 * configuration (struct kap_kubernetes).
 * https://kubernetes.io/docs/reference/kubernetes-api/workload-resources/deployment-v1/ */
#include "inputs/scaling/scaling.h"

#include "base/encoding/percent.h"
#include "base/memory/mem.h"
#include "inputs/scraping/kubernetes.h"

/* Gets the target's scale subresource, or patches it if `patch` is not empty. The caller owns the JSON response in
 * `*ret`. */
static enum kap_status request_scale(const struct kap_kubernetes *k, const struct kap_scale_target *target,
                                     struct kap_str patch, json_t **ret, struct kap_error *err)
{
    const char *group = kap_str_is(target->kind, "replicationcontrollers") ? "api/v1" : "apis/apps/v1";
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    kap_buf_addf(&path, "/%s/namespaces/%.*s/%.*s/", group, KAP_STR_ARG(target->namespace), KAP_STR_ARG(target->kind));
    kap_url_escape(&path, target->name); /* The name may come from a tag of a point. */
    kap_buf_adds(&path, "/scale");
    return kap_kubernetes_call(k, path.p, patch, NULL, ret, err);
}

/* Reads `spec.replicas`. Kubernetes omits that field if it is 0, so a missing one counts as 0. */
static enum kap_status get_replicas(const void *cluster, const struct kap_scale_target *target, int64_t *ret,
                                    struct kap_error *err)
{
    json_t *scale;
    KAP_TRY(request_scale(cluster, target, KAP_STR(""), &scale, err));
    *ret = json_integer_value(json_object_get(json_object_get(scale, "spec"), "replicas"));
    json_decref(scale);
    return KAP_OK;
}

static enum kap_status set_replicas(const void *cluster, const struct kap_scale_target *target, int64_t replicas,
                                    struct kap_error *err)
{
    json_t *scale;
    KAP_AUTO_FREE char *patch = kap_asprintf("{\"spec\":{\"replicas\":%lld}}", (long long)replicas);
    KAP_TRY(request_scale(cluster, target, kap_str(patch), &scale, err));
    json_decref(scale);
    return KAP_OK;
}

const struct kap_scaler kap_scaler_kubernetes = { .section = &kap_discoverer_kubernetes.section,
                                                  .display_name = "kubernetes cluster",
                                                  .get = get_replicas,
                                                  .set = set_replicas };
