/* A small client for the Kubernetes API (https://kubernetes.io/docs/reference/using-api/), used to discover scrape
 * targets and to scale workloads. It is thread-safe. */
#ifndef KAP_INPUTS_SCRAPING_KUBERNETES_H
#define KAP_INPUTS_SCRAPING_KUBERNETES_H

#include "inputs/scraping/discovery.h"

/* One [[kubernetes]] section of the configuration. discovery_kubernetes.c describes its options. */
struct kap_kubernetes {
    struct kap_discovery head;
    bool in_cluster;
    struct kap_strings api_servers;
    struct kap_str token, ca_path, namespace, resource;
};

/* Sends a GET request for `path` or, if `patch` is not empty, applies it as a JSON merge patch (RFC 7386). Tries the
 * API servers in turn until one succeeds, and blocks until then or until `cancel` (which may be NULL) is set. The
 * caller owns the JSON response in `*ret`.
 *
 * KAP_ETIMEOUT stands for the HTTP status 410 (Gone). Then no further server is tried, since all would respond
 * alike. */
enum kap_status kap_kubernetes_call(const struct kap_kubernetes *k, const char *path, struct kap_str patch,
                                    const _Atomic bool *cancel, json_t **ret, struct kap_error *err);

#endif
