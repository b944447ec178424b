/* Times as people type them. A parsed time is printed in a form that is read as the same second. */
#include "base/time/duration.h"
#include "base/time/printed_time.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const int64_t now_ns = INT64_C(1800000000) * KAP_S;
    int64_t time_ns, again_ns;
    if (!kap_parse_past_time(kap_strn((const char *)data, size), NULL, now_ns, &time_ns) || time_ns < 0 ||
        time_ns > 4 * now_ns)
        return 0;
    kap_format_zoned_time(&text, time_ns, NULL, KAP_STR("Mon 2 Jan 2006 15:04:05 MST"));
    if (!kap_parse_printed_time(kap_buf_str(&text), NULL, now_ns, &again_ns) || again_ns != time_ns - time_ns % KAP_S)
        abort();
    return 0;
}
