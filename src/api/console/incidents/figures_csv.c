/* Implements figures_csv.h. */
#include "api/console/incidents/figures_csv.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"

/* Excel reads a file without this mark in the machine's legacy encoding. */
#define BYTE_ORDER_MARK "\xef\xbb\xbf"

/* Returns whether a spreadsheet could take the text for a formula, a number or a date, as it does with "=A1", "007" and
 * "3-4" even in quotes. Of the other scripts, only spaces, symbols and the full-width forms of ASCII are suspect. */
static bool may_be_evaluated(struct kap_str text)
{
    uint32_t first = 0;
    if (kap_utf8_decode(text.p, text.n, &first) == 0)
        return false;
    if (first < 0xc0)
        return (first | 0x20) < 'a' || (first | 0x20) > 'z';
    return (first >= 0x2000 && first <= 0x3000) || (first >= 0xfe00 && first <= 0xffff);
}

static void add_text(struct kap_str text, struct kap_buf *out)
{
    kap_buf_adds(out, may_be_evaluated(text) ? "\"'" : "\"");
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] == '"')
            kap_buf_addc(out, '"');
        if (text.p[i] != '\0')
            kap_buf_addc(out, text.p[i]);
    }
    kap_buf_addc(out, '"');
}

/* Appends a cell for each key. It is empty if `object` is NULL. */
static void add_numbers(const json_t *object, const char *const *keys, size_t n, struct kap_buf *out)
{
    for (size_t i = 0; i < n; i++) {
        kap_buf_addc(out, ',');
        if (object)
            kap_buf_addf(out, "%lld", (long long)kap_json_get_int(object, keys[i]));
    }
}

void figures_write_csv(const char *by, const json_t *rows, struct kap_buf *out)
{
    static const char *const counts[] = { "alerts", "pages", "at-night", "escalations" };
    static const char *const durations[] = { "count", "median-seconds", "p90-seconds" };
    kap_buf_addf(out,
                 BYTE_ORDER_MARK "%s,alerts,pages,pages at night,escalations,"
                                 "acknowledged,median seconds to acknowledge,p90 seconds to acknowledge,"
                                 "resolved,median seconds to resolve,p90 seconds to resolve,hours on call\r\n",
                 by);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        const json_t *row = json_array_get(rows, i);
        if (strcmp(by, "week") == 0)
            kap_buf_add(out, kap_json_get_str(row, "name"));
        else
            add_text(kap_json_get_str(row, "name"), out);
        add_numbers(row, counts, KAP_COUNT(counts), out);
        add_numbers(json_object_get(row, "to-acknowledge"), durations, KAP_COUNT(durations), out);
        add_numbers(json_object_get(row, "to-resolve"), durations, KAP_COUNT(durations), out);
        kap_buf_addf(out, ",%.2f\r\n", (double)kap_json_get_int(row, "on-call-seconds") / 3600);
    }
}
