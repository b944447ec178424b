/* Implements base/text/html.h: escaping of text, and short rounded durations, for the HTML that the server
 * generates. */
#include "base/text/html.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"

void kap_html_text(struct kap_buf *out, struct kap_str s)
{
    for (size_t i = 0; i < s.n; i++) {
        switch (s.p[i]) {
        case '&': kap_buf_adds(out, "&amp;"); break;
        case '<': kap_buf_adds(out, "&lt;"); break;
        case '>': kap_buf_adds(out, "&gt;"); break;
        case '"': kap_buf_adds(out, "&quot;"); break;
        case '\'': kap_buf_adds(out, "&#39;"); break;
        default: kap_buf_addc(out, s.p[i]);
        }
    }
}

void kap_html_duration(struct kap_buf *out, int64_t ns)
{
    const int64_t s = KAP_MAX(ns, 0) / KAP_S;
    if (s < 60)
        kap_buf_addf(out, "%lld s", (long long)s);
    else if (s < 90 * 60)
        kap_buf_addf(out, "%lld min", (long long)(s + 30) / 60);
    else if (s < 84600)
        kap_buf_addf(out, "%lld h", (long long)(s + 1800) / 3600);
    else
        kap_buf_addf(out, "%lld d", (long long)(s + 43200) / 86400);
}
