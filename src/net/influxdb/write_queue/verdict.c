/* Classifies InfluxDB's response to a write (verdict.h). The versions of InfluxDB use different statuses for the same
 * problem, so known phrases in the body take precedence over an error status. */
#include "net/influxdb/write_queue/verdict.h"

#include "base/memory/mem.h"

#include <ctype.h>

/* The longest Retry-After that is obeyed. */
#define RETRY_AFTER_MAX_S 900

static const char *find_phrase(struct kap_str text, const char *words)
{
    return text.n ? memmem(text.p, text.n, words, strlen(words)) : NULL;
}

static int64_t count_phrase(struct kap_str text, const char *words)
{
    int64_t n = 0;
    for (const char *at; (at = find_phrase(text, words)); n++)
        text = kap_strn(at + strlen(words), (size_t)(text.p + text.n - at) - strlen(words));
    return n;
}

/* Returns the number of points that a partial write left out. That is the number in "partial write: field type
 * conflict: .. dropped=2", plus the lines that could not be parsed. Each of those has its own message, or in InfluxDB 3
 * its own JSON object. */
static int64_t count_refused_points(struct kap_str text)
{
    static const char dropped[] = "dropped=";
    const char *end = text.p + text.n, *at = find_phrase(text, dropped);
    int64_t n = 0;
    for (at = at ? at + sizeof dropped - 1 : end; at < end && isdigit((unsigned char)*at) && n < INT32_MAX; at++)
        n = 10 * n + (*at - '0');
    return n + KAP_MAX(count_phrase(text, "unable to parse"), count_phrase(text, "\"line_number\""));
}

/* Returns true if nothing was written because of some bad lines. This is checked before the other phrases, because the
 * response may quote lines that contain them. */
static bool reports_bad_lines(struct kap_str text)
{
    /* InfluxDB 3.6 sends the last of these phrases with status 500. */
    return find_phrase(text, "\"unable to parse '") || find_phrase(text, "\"line protocol parsing error\"") ||
           find_phrase(text, "\"parsing failed for write_lp endpoint\"") ||
           kap_str_has_prefix(text, KAP_STR("body content is not valid utf8"));
}

struct kap_write_verdict kap_write_classify_response(long status, int64_t retry_after_s, struct kap_str text)
{
    struct kap_write_verdict v = { .outcome = KAP_WRITE_REFUSED };
    const int64_t pause_ns = KAP_MIN(KAP_MAX(retry_after_s, 0), RETRY_AFTER_MAX_S) * INT64_C(1000000000);
    if (status / 100 == 2) {
        v.outcome = KAP_WRITE_ACCEPTED;
    } else if (reports_bad_lines(text)) {
        v.outcome = KAP_WRITE_REFUSED;
    } else if (find_phrase(text, "hinted handoff queue not empty")) {
        /* InfluxDB Enterprise has queued the points for another of its nodes. */
        v.outcome = KAP_WRITE_ACCEPTED;
    } else if (find_phrase(text, "partial write")) {
        v.outcome = KAP_WRITE_ACCEPTED;
        v.refused = count_refused_points(text);
    } else if (find_phrase(text, "retention policy not found")) { /* InfluxDB sends this with status 500. */
        v.outcome = KAP_WRITE_NEEDS_OPERATOR;
        v.missing = KAP_WRITE_NO_POLICY;
    } else if (status == 404 || status == 401 || status == 403) {
        v.outcome = KAP_WRITE_NEEDS_OPERATOR;
        v.missing = find_phrase(text, "database not found") ? KAP_WRITE_NO_DATABASE : KAP_WRITE_NOTHING_MISSING;
    } else if (status == 413) {
        v.outcome = KAP_WRITE_TOO_LARGE;
    } else if (status == 0 || status == 408 || status == 429 || status >= 500) {
        v.outcome = KAP_WRITE_RETRY;
        v.pause_ns = pause_ns;
        v.is_server_error = status == 500;
    }
    return v;
}
