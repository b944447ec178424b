/* [[kubernetes]]: how a cluster's API is reached, for the discovery of targets and for scaling.
 * https://kubernetes.io/docs/reference/using-api/ Threads: all; a call waits for its answer. */
#ifndef KAP_INPUTS_SCRAPING_KUBERNETES_H
#define KAP_INPUTS_SCRAPING_KUBERNETES_H

#include "inputs/scraping/discovery.h"

struct kap_kubernetes {
    struct kap_discovery head;
    bool in_cluster;
    struct kap_strings api_servers;
    struct kap_str token, ca_path, namespace, resource;
};

/* Asks the first server that answers for `path`, or has `patch` merged into what is there (RFC 7386) unless that is "".
 * *ret is owned. KAP_ETIMEOUT: the status is 410, which all servers would answer. */
enum kap_status kap_kubernetes_call(const struct kap_kubernetes *k, const char *path, struct kap_str patch,
                                    const _Atomic bool *cancel, json_t **ret, struct kap_error *err);

#endif
