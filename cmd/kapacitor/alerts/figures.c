/* Implements figures.h. */
#include "alerts/figures.h"

#include "base/encoding/json_member.h"
#include "base/memory/arena.h"
#include "base/memory/mem.h"
#include "client/output/table.h"

enum { NOISIEST_RULES = 5 };

static const struct table {
    const char *by, *key, *title;
} tables[] = { { "team", "teams", "Team" },
               { "rule", "rules", "Rule" },
               { "person", "people", "Person" },
               { "week", "weeks", "Week of" } };

static const struct table *find_table(const char *by)
{
    for (size_t i = 0; i < KAP_COUNT(tables); i++)
        if (strcmp(by, tables[i].by) == 0)
            return &tables[i];
    return NULL;
}

bool kap_figures_have_table(const char *by)
{
    return find_table(by) != NULL;
}

static const char *format_count(const json_t *row, const char *key, struct kap_arena *arena)
{
    return kap_arena_printf(arena, "%lld", (long long)kap_json_get_int(row, key));
}

/* Returns a duration with its two largest units, such as "4m10s" or "26h5m". */
static const char *format_seconds(long long s, struct kap_arena *arena)
{
    if (s < 60)
        return kap_arena_printf(arena, "%llds", s);
    return s < 3600 ? kap_arena_printf(arena, "%lldm%llds", s / 60, s % 60)
                    : kap_arena_printf(arena, "%lldh%lldm", s / 3600, s / 60 % 60);
}

static const char *format_percentiles(const json_t *durations, struct kap_arena *arena)
{
    if (!durations)
        return "-";
    return kap_arena_printf(arena, "%s / %s", format_seconds(kap_json_get_int(durations, "median-seconds"), arena),
                            format_seconds(kap_json_get_int(durations, "p90-seconds"), arena));
}

static const char *get_name(const json_t *row)
{
    return *kap_json_get_cstr(row, "name") ? kap_json_get_cstr(row, "name") : "(none)";
}

static void add_row(struct kap_text_table *t, const char *name, const json_t *row, struct kap_arena *arena)
{
    const json_int_t on_call_s = kap_json_get_int(row, "on-call-seconds");
    const char *const cells[] = { name,
                                  format_count(row, "alerts", arena),
                                  format_count(row, "pages", arena),
                                  format_count(row, "at-night", arena),
                                  format_count(row, "escalations", arena),
                                  format_percentiles(json_object_get(row, "to-acknowledge"), arena),
                                  format_percentiles(json_object_get(row, "to-resolve"), arena),
                                  on_call_s ? kap_arena_printf(arena, "%.1f", (double)on_call_s / 3600) : "-" };
    kap_text_table_add_row(t, cells);
}

static void add_table(const json_t *response, const struct table *table, struct kap_arena *arena, struct kap_buf *out)
{
    const struct kap_text_column columns[] = { { table->title }, { "Alerts" },       { "Pages" },
                                               { "At night" },   { "Escalations" },  { "To acknowledge" },
                                               { "To resolve" }, { "Hours on call" } };
    const json_t *rows = json_object_get(response, table->key);
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    for (size_t i = 0; i < json_array_size(rows); i++)
        add_row(t, get_name(json_array_get(rows, i)), json_array_get(rows, i), arena);
    add_row(t, "Total", json_object_get(response, "total"), arena);
    kap_text_table_print(t, out);
    kap_text_table_free(t);
}

static void add_noisiest_rules(const json_t *rules, struct kap_arena *arena, struct kap_buf *out)
{
    static const struct kap_text_column columns[] = { { "Noisiest rules" }, { "Alerts" }, { "Pages" }, { "Backtest" } };
    if (json_array_size(rules) == 0)
        return;
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    for (size_t i = 0; i < KAP_MIN(json_array_size(rules), (size_t)NOISIEST_RULES); i++) {
        const json_t *rule = json_array_get(rules, i);
        const char *task = kap_json_get_cstr(rule, "task");
        const char *const cells[] = { get_name(rule), format_count(rule, "alerts", arena),
                                      format_count(rule, "pages", arena),
                                      *task ? kap_arena_printf(arena, "kapacitor backtest %s -last 7d", task) : "-" };
        kap_text_table_add_row(t, cells);
    }
    kap_buf_addc(out, '\n');
    kap_text_table_print(t, out);
    kap_text_table_free(t);
}

void kap_figures_format(const json_t *response, const char *by, struct kap_buf *out)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    add_table(response, find_table(by), arena, out);
    kap_buf_adds(out, "Each time is the median / the 90th percentile.\n");
    add_noisiest_rules(json_object_get(response, "rules"), arena, out);
}
