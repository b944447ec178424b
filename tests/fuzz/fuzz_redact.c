/* The first line is a secret, a header and a URL, and the rest is a response. Hiding a long secret never makes that longer. */
#include "base/memory/mem.h"
#include "base/text/redact.h"

#include <assert.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const uint8_t *end = size ? memchr(data, '\n', KAP_MIN(size, 256)) : NULL;
    if (!end)
        return 0;
    KAP_AUTO_FREE char *secret = kap_strndup((const char *)data, (size_t)(end - data));
    kap_buf_addn(&text, end, size - (size_t)(end - data));
    const size_t before = text.n;
    kap_redact_header(&text, secret);
    kap_redact_url(&text, kap_str(secret));
    kap_redact_value(&text, kap_str(secret));
    assert(text.n <= before);
    return 0;
}
