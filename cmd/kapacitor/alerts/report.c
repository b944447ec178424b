/* Implements `kapacitor alert report` (report.h). It fetches one JSON response, which covers the whole cluster, and
 * formats it as tables. An "incident" is a group of alerts that belong together. Times are read and printed in the zone
 * of -zone, or else in the user's. */
#include "alerts/report.h"

#include "alerts/figures.h"
#include "alerts/incidents.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "base/time/printed_time.h"
#include "base/time/zone_names.h"
#include "client/output/table.h"

/* The seconds of a day, and the length of the longest bar in the chart of days. */
enum { DAY_S = 86400, BAR_CHARS = 40 };

/* The zone and the present time, which decide how a time is printed. */
struct report_clock {
    const struct kap_tz *zone;
    int64_t now_ns;
};

/* --- Incidents --- */

/* Returns the RFC 3339 time under `key` in nanoseconds, or 0 if it is missing or invalid. */
static int64_t get_time(const json_t *object, const char *key)
{
    int64_t ns;
    return kap_time_parse_rfc3339(kap_str(kap_json_get_cstr(object, key)), &ns, NULL) == KAP_OK ? ns : 0;
}

static int64_t get_day(const struct report_clock *clock, int64_t time_ns)
{
    return (time_ns / KAP_S + kap_tz_ahead_s(clock->zone, time_ns)) / DAY_S;
}

/* Appends a time as "03:02" for today, as "Mon 03:02" within the last six days, and otherwise with its date. Outside
 * UTC it ends with its offset. So `alert why -at` reads each of these forms as the same time. The offset is written
 * as in "23:51 -0500", because "23:51-05:00" reads like a range. */
static void add_time(struct kap_buf *out, int64_t time_ns, const struct report_clock *clock)
{
    const int64_t days = get_day(clock, clock->now_ns) - get_day(clock, time_ns);
    const char *layout = time_ns > clock->now_ns || days > 6 ? "2006-01-02 15:04" : days ? "Mon 15:04" : "15:04";
    kap_format_zoned_time(out, time_ns, clock->zone, kap_str(layout));
    if (kap_tz_ahead_s(clock->zone, time_ns))
        kap_format_zoned_time(out, time_ns, clock->zone, KAP_STR(" -0700"));
}

/* Appends a count such as "1 page" or "2 pages" to a comma-separated list. */
static void add_count(struct kap_buf *out, json_int_t n, const char *what)
{
    kap_buf_addf(out, "%s%lld %s%s", out->n ? ", " : "", (long long)n, what, n == 1 ? "" : "s");
}

/* Appends a duration, rounded to seconds, minutes or hours. */
static void add_duration(struct kap_buf *out, int64_t ns)
{
    const int64_t s = KAP_MAX(ns, 0) / KAP_S;
    if (s < 90)
        kap_buf_addf(out, "%lld s", (long long)s);
    else if (s < 5400)
        kap_buf_addf(out, "%lld min", (long long)(s + 30) / 60);
    else
        kap_buf_addf(out, "%lld h", (long long)(s + 1800) / 3600);
}

/* Appends the incident's name, and how often it occurred if that is more than once. */
static void add_name(struct kap_buf *out, const json_t *incident)
{
    kap_buf_adds(out, kap_json_get_cstr(incident, "name"));
    if (kap_json_get_int(incident, "times") > 1)
        kap_buf_addf(out, " (%lld times)", (long long)kap_json_get_int(incident, "times"));
}

/* Appends who first acknowledged the incident, with their note ("ann: new disk is on its way") or else with the delay
 * ("ben after 2 min"). Appends "nobody" if it was not acknowledged, and "ann (1 of 7)" if only in part. */
static void add_acknowledger(struct kap_buf *out, const json_t *incident)
{
    const json_t *first = json_array_get(json_object_get(incident, "by"), 0);
    if (!first) {
        kap_buf_adds(out, "nobody");
        return;
    }
    kap_buf_adds(out, kap_json_get_cstr(first, "name"));
    const json_int_t count = kap_json_get_int(first, "count");
    if (count < kap_incident_count_unsilenced(incident))
        kap_buf_addf(out, " (%lld of %lld)", count, kap_incident_count_unsilenced(incident));
    if (*kap_json_get_cstr(first, "note")) {
        kap_buf_addf(out, ": %s", kap_json_get_cstr(first, "note"));
        return;
    }
    kap_buf_adds(out, " after ");
    add_duration(out, get_time(first, "since") - get_time(incident, "begun"));
}

/* Appends the numbers of the incident's notifications, as in "; 1 page, 2 messages, 1 failed". */
static void add_notification_counts(struct kap_buf *out, const json_t *incident)
{
    KAP_AUTO_BUF struct kap_buf sent = { 0 };
    if (kap_json_get_int(incident, "pages"))
        add_count(&sent, kap_json_get_int(incident, "pages"), "page");
    if (kap_json_get_int(incident, "messages"))
        add_count(&sent, kap_json_get_int(incident, "messages"), "message");
    if (kap_json_get_int(incident, "failed"))
        kap_buf_addf(&sent, "%s%lld failed", sent.n ? ", " : "", (long long)kap_json_get_int(incident, "failed"));
    if (sent.n)
        kap_buf_addf(out, "; %s", sent.p);
}

/* Appends the lines of a table without the spaces that pad their ends. */
static void add_trimmed(struct kap_buf *out, const struct kap_buf *table)
{
    for (const char *line = table->p; line && *line;) {
        const size_t all = strcspn(line, "\n");
        size_t n = all;
        while (n > 0 && line[n - 1] == ' ')
            n--;
        kap_buf_addf(out, "%.*s\n", (int)n, line);
        line += all + (line[all] != '\0');
    }
}

/* Appends a table with one line for each incident under `title`, or nothing if there are no incidents. */
static void add_section(struct kap_buf *out, const char *title, const json_t *incidents,
                        const struct report_clock *clock)
{
    const struct kap_text_column columns[] = {
        { title, 0, false, false }, { "", 0, false, false }, { "", 0, false, false }, { "", 0, false, false }
    };
    const json_t *incident;
    size_t i;
    if (json_array_size(incidents) == 0)
        return;
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    json_array_foreach(incidents, i, incident)
    {
        KAP_AUTO_BUF struct kap_buf level = { 0 }, name = { 0 }, when = { 0 }, who = { 0 };
        const int64_t ended_ns = get_time(incident, "ended");
        kap_buf_addf(&level, "  %s ", kap_json_get_cstr(incident, "level"));
        add_name(&name, incident);
        kap_buf_addc(&name, ' ');
        kap_buf_adds(&when, ended_ns ? "" : "since ");
        add_time(&when, get_time(incident, "begun"), clock);
        if (ended_ns) {
            kap_buf_adds(&when, kap_tz_ahead_s(clock->zone, ended_ns) || strchr(when.p, '-') ? " to " : "-");
            add_time(&when, ended_ns, clock);
        }
        kap_buf_addc(&when, ' ');
        add_acknowledger(&who, incident);
        add_notification_counts(&who, incident);
        const char *const cells[] = { level.p, name.p, when.p, who.p };
        kap_text_table_add_row(t, cells);
    }
    KAP_AUTO_BUF struct kap_buf table = { 0 };
    kap_text_table_print(t, &table);
    kap_text_table_free(t);
    add_trimmed(out, &table);
}

/* --- Pages --- */

/* Appends a bar for the pages of a day, in which '#' stands for those at night. A bar has `most` pages at most. */
static void add_bar(struct kap_buf *out, const json_t *day, json_int_t most)
{
    const json_int_t scale = KAP_MAX(most, BAR_CHARS);
    const json_int_t length = (kap_json_get_int(day, "pages") * BAR_CHARS + scale - 1) / scale;
    const json_int_t at_night = (kap_json_get_int(day, "at-night") * BAR_CHARS + scale - 1) / scale;
    for (json_int_t i = 0; i < KAP_MIN(length, BAR_CHARS); i++)
        kap_buf_addc(out, i < at_night ? '#' : '=');
}

/* Appends a table of the pages of each day or receiver in `rows`. Days also get a bar. */
static void add_page_table(struct kap_buf *out, const char *title, const json_t *rows)
{
    const struct kap_text_column columns[] = { { title, 0, false, false },
                                               { "Pages", 0, false, false },
                                               { "At night", 0, false, false },
                                               { "", 0, false, false } };
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    KAP_AUTO_BUF struct kap_buf table = { 0 };
    json_int_t most = 0;
    const json_t *row;
    size_t i;
    json_array_foreach(rows, i, row) most = KAP_MAX(most, kap_json_get_int(row, "pages"));
    json_array_foreach(rows, i, row)
    {
        KAP_AUTO_BUF struct kap_buf bar = { 0 };
        KAP_AUTO_FREE char *pages = kap_asprintf("%lld", (long long)kap_json_get_int(row, "pages"));
        KAP_AUTO_FREE char *at_night = kap_asprintf("%lld", (long long)kap_json_get_int(row, "at-night"));
        const bool is_day = json_object_get(row, "day");
        if (is_day)
            add_bar(&bar, row, most);
        const char *const cells[] = { kap_json_get_cstr(row, is_day ? "day" : "name"), pages, at_night,
                                      kap_buf_str(&bar).p };
        kap_text_table_add_row(t, cells);
    }
    kap_text_table_print(t, &table);
    kap_text_table_free(t);
    kap_buf_addc(out, '\n');
    add_trimmed(out, &table);
}

/* --- The whole report --- */

/* Appends the remarks about what the report lacks. */
static void add_gaps(struct kap_buf *out, const json_t *response, const struct kap_report_flags *flags,
                     const struct report_clock *clock)
{
    const json_t *missing;
    size_t i;
    json_array_foreach(json_object_get(response, "missing"), i, missing) kap_buf_addf(
        out, "Without the notifications of member %s, which does not answer.\n", kap_json_get_cstr(missing, "member"));
    if (json_is_true(json_object_get(response, "is-incomplete")))
        kap_buf_adds(out, "This range has too many alerts, so the oldest are missing. Choose a shorter one.\n");
    const int64_t from_ns = get_time(response, "from"), since_ns = get_time(response, "known-since");
    const bool is_review = flags->from || flags->to || clock->now_ns - from_ns > 7 * (int64_t)DAY_S * KAP_S;
    if (is_review && since_ns > from_ns) {
        kap_buf_adds(out, "The history begins at ");
        kap_format_zoned_time(out, since_ns, clock->zone, KAP_STR("2006-01-02 15:04 MST"));
        kap_buf_adds(out, ".\n");
    }
}

/* Appends the range as the server has understood it, since -from and -to may be relative times such as "mon 09:00". */
static void add_range(struct kap_buf *out, const json_t *response, const struct kap_tz *zone)
{
    const struct kap_str layout = KAP_STR("2006-01-02 15:04 MST");
    kap_buf_adds(out, "From ");
    kap_format_zoned_time(out, get_time(response, "from"), zone, layout);
    kap_buf_adds(out, " to ");
    kap_format_zoned_time(out, get_time(response, "to"), zone, layout);
    kap_buf_adds(out, "\n");
}

static void format_report(const json_t *response, const struct kap_report_flags *flags, const struct kap_tz *zone,
                          struct kap_buf *out)
{
    const char *last = flags->last ? flags->last : "12h";
    const bool ends_now = !flags->from && !flags->to;
    const struct report_clock clock = { zone, get_time(response, "time") };
    const json_t *open = json_object_get(response, "open"), *ended = json_object_get(response, "ended");
    if (!ends_now)
        add_range(out, response, zone);
    add_section(out, "Open", open, &clock);
    add_section(out, "Ended", ended, &clock);
    if (json_array_size(open) + json_array_size(ended) == 0)
        kap_buf_addf(out, "No %salerts in %s%s.\n", flags->filter ? "matching " : "",
                     ends_now ? "the last " : "this range", ends_now ? last : "");
    kap_buf_addf(out, "Failed notifications: %lld.", (long long)kap_json_get_int(response, "failed"));
    if (ends_now)
        kap_buf_addf(out, "  Silences that end in the next %s: %lld.", last,
                     (long long)kap_json_get_int(response, "silences-ending"));
    kap_buf_addc(out, '\n');
    add_gaps(out, response, flags, &clock);
    if (json_array_size(json_object_get(response, "receivers"))) {
        add_page_table(out, "Day", json_object_get(response, "days"));
        add_page_table(out, "Person or handler", json_object_get(response, "receivers"));
        kap_buf_addf(out, "\nDays and nights are those of %s. Night (#) is from 22:00 to 07:00.\n",
                     flags->zone ? flags->zone : "UTC");
    }
}

static void format_figures(const json_t *response, const struct kap_report_flags *flags, const struct kap_tz *zone,
                           struct kap_buf *out)
{
    add_range(out, response, zone);
    add_gaps(out, response, flags, &(struct report_clock){ zone, get_time(response, "time") });
    kap_figures_format(response, flags->by, out);
    kap_buf_addf(out, "\nWeeks and nights are those of %s. Night is from 22:00 to 07:00.\n",
                 flags->zone ? flags->zone : "UTC");
}

static void add_parameter(struct kap_buf *path, const char *name, const char *value)
{
    if (!value)
        return;
    kap_buf_addf(path, "%c%s=", strchr(path->p, '?') ? '&' : '?', name);
    kap_client_escape(path, value);
}

/* Appends the parameter for -from or -to, unless `text` is NULL. */
static enum kap_status add_time_parameter(struct kap_buf *path, const char *name, const char *text,
                                          const struct kap_tz *zone, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf time = { 0 };
    int64_t time_ns;
    if (!text)
        return KAP_OK;
    if (!kap_parse_past_time(kap_str(text), zone, kap_clock_wall(&kap_clock_system), &time_ns))
        return kap_fail(err, KAP_EINVAL, "-%s: \"%s\" is no time: use 'mon 09:00', 2026-12-20 or '2026-12-20 14:30'",
                        name, text);
    kap_time_rfc3339nano(&time, time_ns);
    add_parameter(path, name, time.p);
    return KAP_OK;
}

static int print_report(struct kap_client *c, const struct kap_report_flags *flags, const struct kap_tz *zone)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 }, out = { 0 };
    struct kap_error err;
    json_t *response;
    kap_buf_adds(&path, flags->by || flags->is_csv ? "/alerts/report/figures" : "/alerts/report");
    if (flags->is_csv)
        add_parameter(&path, "csv", flags->by ? flags->by : "team");
    add_parameter(&path, "last", flags->last);
    add_parameter(&path, "filter", flags->filter);
    add_parameter(&path, "zone", flags->zone);
    if (add_time_parameter(&path, "from", flags->from, zone, &err) != KAP_OK ||
        add_time_parameter(&path, "to", flags->to, zone, &err) != KAP_OK)
        return kap_command_usage_error(err.msg);
    if (flags->is_csv)
        return kap_client_call(c, "GET", path.p, NULL, &out, &err) == KAP_OK ? kap_command_print(&out)
                                                                             : kap_program_report_error(&err);
    if (kap_client_call_json(c, "GET", path.p, NULL, &response, &err) != KAP_OK)
        return kap_program_report_error(&err);
    if (kap_command_json)
        return kap_command_print_json(response);
    if (flags->by)
        format_figures(response, flags, zone, &out);
    else
        format_report(response, flags, zone, &out);
    json_decref(response);
    return kap_command_print(&out);
}

int kap_alerts_print_report(struct kap_client *c, const struct kap_report_flags *flags)
{
    struct kap_tz *zone = NULL;
    struct kap_error err;
    if (flags->by && !kap_figures_have_table(flags->by))
        return kap_command_usage_error("-by must be team, rule, person or week");
    if (flags->is_csv && kap_command_json)
        return kap_command_usage_error("only one of -csv and -json can be given");
    if (flags->zone && kap_zone_load_typed(kap_str(flags->zone), &zone, &err) != KAP_OK)
        return kap_command_usage_error(err.msg);
    const int code = print_report(c, flags, zone ? zone : &kap_tz_local);
    kap_tz_free(zone);
    return code;
}
