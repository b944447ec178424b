/* Reads the responses of /api/v1/query and /api/v1/query_range. A response is read completely or not at all.
 *
 * Each series is a block with the float field "value". Its name is the label __name__, or KAP_PROMETHEUS_NAME, and its tags are
 * the other labels. The value of a native histogram is its count. Threads: pure functions. */
#ifndef KAP_NET_PROMETHEUS_RESPONSE_H
#define KAP_NET_PROMETHEUS_RESPONSE_H

#include "base/data/block.h"
#include "base/error.h"

struct kap_prometheus_result {
    struct kap_block **series; /* owned; a user may take one, and leave NULL */
    size_t n;
    bool is_matrix;
};

/* KAP_EIO: the response is partial, or no JSON. KAP_EINVAL: it has an error, or no series that can be read. */
enum kap_status kap_prometheus_read_result(struct kap_str body, struct kap_prometheus_result *ret,
                                           struct kap_error *err);
void kap_prometheus_result_done(struct kap_prometheus_result *r);
/* Returns KAP_EINVAL with the reason of a response whose status is not 200. */
enum kap_status kap_prometheus_read_error(long status, struct kap_str body, struct kap_error *err);

#endif
