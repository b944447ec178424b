/* Implements body_values.h. */
#include "api/http/body_values.h"

#include "api/http/request.h"
#include "base/encoding/yaml.h"
#include "base/memory/mem.h"
#include "base/system/memory_size.h"

enum {
    /* The memory of the most expensive value, an empty object, in a tree. */
    VALUE_BYTES = 256,
    /* A body up to this size is not examined, so that ordinary alerts and pings never depend on the budget. */
    UNCOUNTED_BYTES = 64 << 10,
    /* A body up to this size has no limit of values, as a ping may carry any output of its job. */
    UNLIMITED_BYTES = 1 << 20,
};

/* Returns about the number of values in a JSON object or array, or 0 if the text is something else. The text need not
 * be valid. */
static size_t count_values(struct kap_str text)
{
    const size_t mark_bytes = kap_utf8_bom_length(text);
    text = kap_str_trim(kap_strn(text.p + mark_bytes, text.n - mark_bytes));
    if (text.n == 0 || (text.p[0] != '{' && text.p[0] != '['))
        return 0;
    size_t count = 1;
    bool is_in_string = false;
    char previous = 0; /* The latest character outside of strings that is not white space. */
    for (size_t i = 0; i < text.n; i++) {
        const char c = text.p[i];
        if (is_in_string) {
            i += c == '\\';
            is_in_string = c != '"';
        } else if ((unsigned char)c > ' ') {
            count += c == ',' || ((previous == '{' || previous == '[') && c != '}' && c != ']');
            is_in_string = c == '"';
            previous = c;
        }
    }
    return count;
}

bool kap_request_admit_values(struct kap_request *rq)
{
    const struct kap_str body = kap_request_body(rq);
    const size_t count = body.n > UNCOUNTED_BYTES && !(rq->route->flags & KAP_ROUTE_LARGE) ? count_values(body) : 0;
    if (count == 0)
        return true;
    /* Some handlers hold two trees, so one may take a quarter of the memory. */
    const size_t most = KAP_MIN(kap_read_memory_limit() / 4 / VALUE_BYTES, (size_t)KAP_YAML_VALUES);
    if (count > most && body.n > UNLIMITED_BYTES) {
        kap_reply_error(rq, 413, "request body has too many values, the limit is %zu", most);
        return false;
    }
    if (kap_request_charge_memory(rq, count * VALUE_BYTES))
        return true;
    kap_reply_header(rq, "Retry-After", "1");
    kap_reply_error(rq, 503, KAP_HTTP_NO_MEMORY);
    return false;
}
