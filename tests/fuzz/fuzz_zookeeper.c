/* Each item that is parsed from a response of ZooKeeper lies within that response. */
#include "inputs/scraping/zookeeper_client.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_item(void *ctx, struct kap_str item)
{
    const struct kap_str *response = ctx;
    assert(item.p >= response->p && item.p + item.n <= response->p + response->n);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct kap_str response = kap_strn((const char *)data, size);
    (void)kap_zookeeper_parse_response(response, KAP_ZOOKEEPER_GET_DATA, check_item, &response, NULL);
    (void)kap_zookeeper_parse_response(response, KAP_ZOOKEEPER_GET_CHILDREN, check_item, &response, NULL);
    return 0;
}
