/* Parses the JSON responses of Prometheus' /api/v1/query and /api/v1/query_range into blocks of points. A response is
 * accepted completely or not at all.
 *
 * Each series becomes a block with the float field "value". Its name is the label __name__, or KAP_PROMETHEUS_NAME
 * without that label, and its tags are the other labels. The value of a native histogram is its count. The functions
 * are thread-safe. */
#ifndef KAP_NET_PROMETHEUS_RESPONSE_H
#define KAP_NET_PROMETHEUS_RESPONSE_H

#include "base/data/block.h"
#include "base/error.h"

struct kap_prometheus_result {
    /* The result owns the blocks. A caller may take one, and leave NULL in its slot. */
    struct kap_block **series;
    size_t n;
    /* The series have a range of samples, and not just one. */
    bool is_matrix;
    /* Why the response may lack series, in the store's words, or NULL if it is complete. The result owns the text. */
    char *partial_reason;
};

/* Parses the body of a response with status 200. The caller frees `ret` with kap_prometheus_result_done(). Returns
 * KAP_EIO if the response is not JSON, and KAP_EINVAL if it contains an error or its series cannot be
 * read. */
enum kap_status kap_prometheus_read_result(struct kap_str body, struct kap_prometheus_result *ret,
                                           struct kap_error *err);
void kap_prometheus_result_done(struct kap_prometheus_result *r);
/* Sets `err` to the status and the reason of an error response. Always returns KAP_EINVAL. */
enum kap_status kap_prometheus_read_error(long status, struct kap_str body, struct kap_error *err);
/* Returns whether a response of /api/v1/status/flags is that of a Prometheus with no receiver of samples enabled. */
bool kap_prometheus_flags_exclude_receivers(struct kap_str body);

#endif
