/* Responses of Prometheus' query API: each series has a sample, and a failure leaves no series. */
#include "net/prometheus/response.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct kap_prometheus_result r;
    struct kap_error err;
    if (kap_prometheus_read_result(kap_strn((const char *)data, size), &r, &err) != KAP_OK && r.n)
        abort();
    for (size_t i = 0; i < r.n; i++)
        if (r.series[i]->n == 0 || (!r.is_matrix && r.series[i]->n > 1))
            abort();
    kap_prometheus_result_done(&r);
    (void)kap_prometheus_flags_exclude_receivers(kap_strn((const char *)data, size));
    return 0;
}
