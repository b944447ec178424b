/* Formats the report of `kapacitor backtest` (format_backtest.h). A backtest runs an alerting rule over past data, and
 * may compare it with a second rule. An alert is "lost" if the tested rule does not raise it at the level that the
 * second rule does, and "new" in the opposite case. It is "long" if it lasts at least the duration given in the result.
 * In all functions, `r` is the backtest's JSON result. */
#include "client/output/format_backtest.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "client/output/table.h"

#include <inttypes.h>

#define KAP_DAY (24 * KAP_HOUR)
#define MAX_RULES 2 /* Maximum number of rules in a result: the tested rule, and the one that it is compared with. */

/* Appends an integer with thousands separators, as in 6,048,000. */
static void add_with_commas(struct kap_buf *b, int64_t n)
{
    char digits[32];
    const int len = snprintf(digits, sizeof digits, "%" PRId64, n);
    for (int i = 0; i < len; i++) {
        if (i && (len - i) % 3 == 0 && digits[i - 1] != '-')
            kap_buf_addc(b, ',');
        kap_buf_addc(b, digits[i]);
    }
}

/* --- The heading --- */

/* Appends a time range. A whole number of days or hours is written as "7 days until 2026-12-22 01:44 UTC", and any
 * other range as "2026-12-22 01:44:10 to 2026-12-22 03:12:50 UTC". */
static void add_range(struct kap_buf *b, int64_t from_ns, int64_t to_ns)
{
    const int64_t ns = to_ns - from_ns, unit_ns = ns % KAP_DAY == 0 && ns > KAP_DAY ? KAP_DAY : KAP_HOUR;
    if (ns > 0 && ns % unit_ns == 0) {
        kap_buf_addf(b, "%" PRId64 " %s%s until ", ns / unit_ns, unit_ns == KAP_DAY ? "day" : "hour",
                     ns == unit_ns ? "" : "s");
        kap_time_format(b, to_ns, KAP_STR("2006-01-02 15:04 UTC"));
        return;
    }
    kap_time_format(b, from_ns, KAP_STR("2006-01-02 15:04:05"));
    kap_buf_adds(b, " to ");
    kap_time_format(b, to_ns, KAP_STR("2006-01-02 15:04:05 UTC"));
}

/* Appends the time range, number and source of the tested points, with notes about missing data and unreadable
 * lines. */
static void add_heading(struct kap_buf *out, const json_t *r)
{
    int64_t from_ns = 0, to_ns = 0;
    (void)kap_time_parse_rfc3339(kap_str(kap_json_get_cstr(r, "from")), &from_ns, NULL);
    (void)kap_time_parse_rfc3339(kap_str(kap_json_get_cstr(r, "to")), &to_ns, NULL);
    int64_t data_ns = from_ns;
    if (json_object_get(r, "data-from"))
        (void)kap_time_parse_rfc3339(kap_json_get_str(r, "data-from"), &data_ns, NULL);
    add_range(out, data_ns, to_ns);
    kap_buf_adds(out, ", ");
    add_with_commas(out, kap_json_get_int(r, "points"));
    kap_buf_addf(out, " points of %s\n", kap_json_get_cstr(r, "source"));
    if (data_ns != from_ns) {
        kap_buf_adds(out, "There are data only for this part of ");
        add_range(out, from_ns, to_ns);
        kap_buf_addc(out, '\n');
    }
    if (kap_json_get_int(r, "bad-lines"))
        kap_buf_addf(out, "%lld lines could not be read\n", kap_json_get_int(r, "bad-lines"));
}

/* --- Comparison of the rules --- */

/* A table under construction, with one column of counts for each rule. */
struct comparison {
    struct kap_text_table *t;
    /* The results of the `n` rules, with the tested rule first. */
    const json_t *rules[MAX_RULES];
    size_t n;
};

/* Adds a row with a name, one value for each rule, and a remark. */
static void add_row(const struct comparison *s, const char *name, const int64_t *values, const char *remark)
{
    char cells[MAX_RULES][32];
    const char *row[MAX_RULES + 2] = { name };
    for (size_t i = 0; i < s->n; i++) {
        (void)snprintf(cells[i], sizeof cells[i], "%" PRId64, values[i]);
        row[i + 1] = cells[i];
    }
    row[s->n + 1] = remark;
    kap_text_table_add_row(s->t, row);
}

/* Adds a row with the count that each rule's result has under `key`. */
static void add_count_row(const struct comparison *s, const char *name, const char *key, const char *remark)
{
    int64_t values[MAX_RULES] = { 0 };
    for (size_t i = 0; i < s->n; i++)
        values[i] = kap_json_get_int(s->rules[i], key);
    add_row(s, name, values, remark);
}

/* Adds a row with the number of notifications for each handler that occurs in either rule. */
static void add_handler_rows(const struct comparison *s)
{
    for (size_t i = 0; i < s->n; i++) {
        const char *key;
        json_t *count;
        json_object_foreach(json_object_get(s->rules[i], "handlers"), key, count)
        {
            const json_t *first = json_object_get(s->rules[0], "handlers");
            if (i > 0 && json_object_get(first, key))
                continue;
            int64_t values[MAX_RULES];
            for (size_t k = 0; k < s->n; k++)
                values[k] = kap_json_get_int(json_object_get(s->rules[k], "handlers"), key);
            KAP_AUTO_FREE char *name = kap_asprintf("  %s", key);
            add_row(s, name, values, "");
        }
    }
}

/* Returns a remark such as "  12 fewer", which compares the tested rule's notifications with the other's, or "". The
 * caller frees it. */
static char *describe_difference(const struct comparison *s)
{
    const int64_t more = s->n < 2 ? 0
                                  : kap_json_get_int(s->rules[0], "notifications") -
                                        kap_json_get_int(s->rules[1], "notifications");
    return more ? kap_asprintf("  %" PRId64 " %s", more < 0 ? -more : more, more < 0 ? "fewer" : "more")
                : kap_strdup("");
}

/* Appends the table with the numbers of notifications and alerts of each rule. */
static void add_comparison_table(struct kap_buf *out, const json_t *r)
{
    struct comparison s = { .n = json_array_size(json_object_get(r, "rules")) };
    struct kap_text_column columns[MAX_RULES + 2] = { { .title = "" } };
    s.n = KAP_MIN(s.n, (size_t)MAX_RULES);
    for (size_t i = 0; i < s.n; i++) {
        s.rules[i] = json_array_get(json_object_get(r, "rules"), i);
        const char *name = kap_json_get_cstr(s.rules[i], "name");
        columns[i + 1] = (struct kap_text_column){ .title = name,
                                                   .width = KAP_MAX((int)strlen(name), 8),
                                                   .is_right_aligned = true };
    }
    columns[s.n + 1] = (struct kap_text_column){ .title = "" };
    s.t = kap_text_table_new(columns, s.n + 2);
    KAP_AUTO_FREE char *remark = describe_difference(&s);
    add_count_row(&s, "notifications", "notifications", remark);
    add_handler_rows(&s);
    if (json_object_size(json_object_get(s.rules[0], "handlers")) == 0)
        add_count_row(&s, "events", "events", "");
    add_count_row(&s, "alerts", "alerts", "");
    KAP_AUTO_FREE char *name = kap_asprintf("  %s or longer", kap_json_get_cstr(r, "long"));
    KAP_AUTO_FREE char *lost = kap_asprintf("  %lld lost", kap_json_get_int(r, "long-lost"));
    add_count_row(&s, name, "long", s.n < 2 ? "" : kap_json_get_int(r, "long-lost") ? lost : "  none is lost");
    kap_text_table_print(s.t, out);
    kap_text_table_free(s.t);
}

/* Appends each rule's errors, and the parts of the task that the backtest left out. */
static void add_errors(struct kap_buf *out, const json_t *r)
{
    size_t i;
    json_t *rule, *omission;
    json_array_foreach(json_object_get(r, "rules"), i, rule)
    {
        if (kap_json_get_int(rule, "errors") || *kap_json_get_cstr(rule, "error"))
            kap_buf_addf(out, "%s has %lld errors, the first one: %s\n", kap_json_get_cstr(rule, "name"),
                         kap_json_get_int(rule, "errors"), kap_json_get_cstr(rule, "error"));
    }
    json_array_foreach(json_object_get(r, "left-out"), i, omission)
    {
        if (kap_json_get_int(omission, "line"))
            kap_buf_addf(out, "line %lld, ", kap_json_get_int(omission, "line"));
        kap_buf_addf(out, "%s: %s\n", kap_json_get_cstr(omission, "node"), kap_json_get_cstr(omission, "why"));
    }
}

/* Appends how many of the alerts that the server really raised were reproduced, which shows whether the backtest can be
 * trusted. */
static void add_reproduced_count(struct kap_buf *out, const json_t *r)
{
    const json_t *found = json_object_get(r, "found-again");
    if (found)
        kap_buf_addf(out, "%" PRId64 " of %" PRId64 " alerts that the server has raised are found again\n",
                     (int64_t)json_integer_value(json_array_get(found, 0)),
                     (int64_t)json_integer_value(json_array_get(found, 1)));
}

/* Appends a sentence about the number of lost or new alerts, if there are any. `key` is "lost" or "new", and `verb`
 * says what happens to them. */
static void add_change(struct kap_buf *out, const json_t *r, const char *key, const char *verb)
{
    KAP_AUTO_FREE char *longest = kap_asprintf("longest-%s", key);
    const int64_t n = kap_json_get_int(r, key);
    if (n)
        kap_buf_addf(out, "%" PRId64 " alert%s would %s, none longer than %s (-show %s)\n", n, n == 1 ? "" : "s", verb,
                     kap_json_get_cstr(r, longest), key);
}

/* --- Alternative values of a variable --- */

/* Appends a table of the outcome for each tested value of a script variable, if the backtest tried several. */
static void add_values(struct kap_buf *out, const json_t *r)
{
    const struct kap_text_column columns[] = {
        { .title = kap_json_get_cstr(r, "var"), .width = 8 },
        { .title = "notifications", .width = 13, .is_right_aligned = true },
        { .title = "alerts", .width = 9, .is_right_aligned = true },
        { .title = "lost", .width = 9, .is_right_aligned = true },
        { .title = "of them long", .width = 13, .is_right_aligned = true },
        { .title = "" },
    };
    size_t i;
    json_t *v;
    if (json_array_size(json_object_get(r, "values")) == 0)
        return;
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    json_array_foreach(json_object_get(r, "values"), i, v)
    {
        static const char *const keys[] = { "notifications", "alerts", "lost", "long-lost" };
        const json_t *value = json_object_get(v, "value");
        KAP_AUTO_FREE char *value_text = json_is_string(value) ? kap_strdup(json_string_value(value))
                                                               : kap_asprintf("%.12g", json_number_value(value));
        char cells[KAP_COUNT(keys)][32];
        for (size_t k = 0; k < KAP_COUNT(keys); k++)
            (void)snprintf(cells[k], sizeof cells[k], "%lld", kap_json_get_int(v, keys[k]));
        const char *row[] = {
            value_text, cells[0], cells[1],
            cells[2],   cells[3], json_is_true(json_object_get(v, "present")) ? "  the script's" : ""
        };
        kap_text_table_add_row(t, row);
    }
    kap_buf_addc(out, '\n');
    kap_text_table_print(t, out);
    kap_text_table_free(t);
}

/* --- Individual alerts --- */

/* Appends a table of the alerts that `show` selects: "lost", "new" or "all". */
static void add_alerts(struct kap_buf *out, const json_t *r, const char *show)
{
    const struct kap_text_column columns[] = { { .title = "begin (UTC)" }, { .title = "duration" },
                                               { .title = "level" },       { .title = "" },
                                               { .title = "id" },          { .title = "message" } };
    size_t i;
    json_t *a;
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    json_array_foreach(json_object_get(r, "alerts"), i, a)
    {
        KAP_AUTO_BUF struct kap_buf begin = { 0 };
        int64_t ns = 0;
        if (strcmp(show, "all") != 0 && strcmp(show, kap_json_get_cstr(a, "change")) != 0)
            continue;
        (void)kap_time_parse_rfc3339(kap_str(kap_json_get_cstr(a, "begin")), &ns, NULL);
        kap_time_format(&begin, ns, KAP_STR("2006-01-02 15:04:05"));
        const char *row[] = { begin.p,
                              kap_json_get_cstr(a, "duration"),
                              kap_json_get_cstr(a, "level"),
                              kap_json_get_cstr(a, "change"),
                              kap_json_get_cstr(a, "id"),
                              kap_json_get_cstr(a, "message") };
        kap_text_table_add_row(t, row);
    }
    kap_buf_addc(out, '\n');
    kap_text_table_print(t, out);
    kap_text_table_free(t);
}

void kap_format_backtest(const json_t *result, const char *show, struct kap_buf *out)
{
    add_heading(out, result);
    kap_buf_addc(out, '\n');
    add_comparison_table(out, result);
    add_change(out, result, "lost", "not come or not reach the same level");
    add_change(out, result, "new", "come in addition or reach a higher level");
    add_reproduced_count(out, result);
    add_errors(out, result);
    add_values(out, result);
    if (show)
        add_alerts(out, result, show);
}

void kap_format_backtests(json_t *results, struct kap_buf *out)
{
    static const char *const keys[] = { "alerts", "long", "notifications" };
    const struct kap_text_column columns[] = { { .title = "rule" },
                                               { .title = keys[0], .width = 8, .is_right_aligned = true },
                                               { .title = keys[1], .width = 8, .is_right_aligned = true },
                                               { .title = keys[2], .width = 14, .is_right_aligned = true },
                                               { .title = "" } };
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    const json_t *result;
    const char *id;
    json_object_foreach(results, id, result)
    {
        const json_t *rules = json_object_get(result, "rules");
        KAP_AUTO_FREE char *change = kap_asprintf("  changed: %lld lost, %lld new", kap_json_get_int(result, "lost"),
                                                  kap_json_get_int(result, "new"));
        char cells[KAP_COUNT(keys)][32];
        for (size_t k = 0; k < KAP_COUNT(keys); k++)
            (void)snprintf(cells[k], sizeof cells[k], "%lld", kap_json_get_int(json_array_get(rules, 0), keys[k]));
        const char *row[] = { id, cells[0], cells[1], cells[2], json_array_size(rules) > 1 ? change : "" };
        kap_text_table_add_row(t, row);
    }
    kap_text_table_print(t, out);
    kap_text_table_free(t);
    json_object_foreach(results, id, result) add_errors(out, result);
}
