/* Times in a layout of Go. The input is the layout, a line break and the text. A parsed time survives RFC 3339. */
#include "base/time/gotime.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const char *layout = (const char *)data, *end = size ? memchr(data, '\n', size) : NULL;
    int64_t time_ns, again_ns;
    int ahead_s;
    if (!end)
        return 0;
    const size_t n = (size_t)(end - layout);
    if (!kap_time_parse_layout(kap_strn(layout, n), kap_strn(end + 1, size - n - 1), &time_ns, &ahead_s))
        return 0;
    kap_time_rfc3339nano(&text, time_ns + ahead_s * INT64_C(1000000000));
    if (kap_time_parse_rfc3339(kap_buf_str(&text), &again_ns, NULL) != KAP_OK ||
        (again_ns - time_ns) / 1000000000 != ahead_s)
        abort();
    return 0;
}
