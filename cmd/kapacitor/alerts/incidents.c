/* The subcommands `kapacitor alerts report` and `alerts incidents` (see incidents.h). `report` summarizes the incidents
 * and notifications of a recent period, and `incidents` lists the open incidents, with -last also those that have
 * ended. Both cover the whole cluster. Each fetches one JSON response from the server and formats it as tables. An
 * "incident" is a group of alerts that belong together. */
#include "alerts/incidents.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "client/output/table.h"

/* Returns the RFC 3339 time under `key` in nanoseconds, or 0 if it is missing or invalid. */
static int64_t get_time(const json_t *object, const char *key)
{
    int64_t ns;
    return kap_time_parse_rfc3339(kap_str(kap_json_get_cstr(object, key)), &ns, NULL) == KAP_OK ? ns : 0;
}

/* Appends a time in the user's time zone, as "03:02", or as "Mon 03:02" if it is not on the day of `now_ns`. */
static void add_time(struct kap_buf *out, int64_t time_ns, int64_t now_ns)
{
    const bool same_day = kap_local_civil(time_ns).yday == kap_local_civil(now_ns).yday;
    kap_local_format(out, time_ns, same_day ? KAP_STR("15:04") : KAP_STR("Mon 15:04"));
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

static json_int_t count_unsilenced(const json_t *incident)
{
    return kap_json_get_int(incident, "open") - kap_json_get_int(incident, "silenced");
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
    const json_t *count = json_object_get(first, "count"); /* Servers up to 0.4.0 do not send it. */
    if (count && json_integer_value(count) < count_unsilenced(incident))
        kap_buf_addf(out, " (%lld of %lld)", json_integer_value(count), count_unsilenced(incident));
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
static void add_section(struct kap_buf *out, const char *title, const json_t *incidents, int64_t now_ns)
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
        add_time(&when, get_time(incident, "begun"), now_ns);
        if (ended_ns) {
            kap_buf_addc(&when, '-');
            add_time(&when, ended_ns, now_ns);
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

int kap_alerts_print_report(struct kap_client *c, const char *last)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 }, out = { 0 };
    struct kap_error err;
    json_t *response;
    last = last ? last : "12h";
    kap_buf_adds(&path, "/alerts/report?last=");
    kap_client_escape(&path, last);
    if (kap_client_call_json(c, "GET", path.p, NULL, &response, &err) != KAP_OK)
        return kap_program_report_error(&err);
    if (kap_command_json)
        return kap_command_print_json(response);
    const int64_t now_ns = get_time(response, "to");
    const json_t *open = json_object_get(response, "open"), *ended = json_object_get(response, "ended");
    add_section(&out, "Open", open, now_ns);
    add_section(&out, "Ended", ended, now_ns);
    if (json_array_size(open) + json_array_size(ended) == 0)
        kap_buf_addf(&out, "No alerts in the last %s.\n", last);
    kap_buf_addf(&out, "Failed notifications: %lld.  Silences that end in the next %s: %lld.\n",
                 (long long)kap_json_get_int(response, "failed"), last,
                 (long long)kap_json_get_int(response, "silences-ending"));
    const json_t *missing;
    size_t i;
    json_array_foreach(json_object_get(response, "missing"), i, missing) kap_buf_addf(
        &out, "Without the notifications of member %s, which does not answer.\n", kap_json_get_cstr(missing, "member"));
    json_decref(response);
    return kap_command_print(&out);
}

/* Appends the incident's state in the words of `alert list`, or "1 of 7 acknowledged". */
static void add_state(struct kap_buf *out, const json_t *incident)
{
    const char *state = kap_json_get_cstr(incident, "state");
    const json_int_t acknowledged = kap_json_get_int(incident, "acknowledged");
    if (acknowledged > 0 && acknowledged < count_unsilenced(incident))
        kap_buf_addf(out, "%lld of %lld acknowledged", acknowledged, count_unsilenced(incident));
    else if (strcmp(state, "free") == 0)
        kap_buf_adds(out, "unacknowledged");
    else
        kap_buf_adds(out, strcmp(state, "taken") == 0 ? "acknowledged" : state);
}

/* Returns the highest level of the open alerts, as the console shows it, or of all alerts if none is open. */
static const char *get_current_level(const json_t *incident)
{
    const char *level = kap_json_get_cstr(incident, "open-level");
    return *level && kap_json_get_int(incident, "open") ? level : kap_json_get_cstr(incident, "level");
}

int kap_alerts_list_incidents(struct kap_client *c, const char *last, bool has_api_states)
{
    static const struct kap_text_column columns[] = {
        { "ID", 0, false, false },    { "Level", 0, false, false }, { "Since", 0, false, false },
        { "State", 0, false, false }, { "Open", 0, false, false },  { "Name", 0, false, false },
    };
    KAP_AUTO_BUF struct kap_buf path = { 0 }, out = { 0 };
    struct kap_error err;
    json_t *response;
    const json_t *incident;
    size_t i;
    kap_buf_adds(&path, "/alerts/incidents?limit=1000&last=");
    kap_client_escape(&path, last ? last : "");
    if (kap_client_call_json(c, "GET", path.p, NULL, &response, &err) != KAP_OK)
        return kap_program_report_error(&err);
    if (kap_command_json)
        return kap_command_print_json(response);
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    json_array_foreach(json_object_get(response, "incidents"), i, incident)
    {
        KAP_AUTO_FREE char *open = kap_asprintf("%lld of %lld", (long long)kap_json_get_int(incident, "open"),
                                                (long long)kap_json_get_int(incident, "alerts"));
        KAP_AUTO_BUF struct kap_buf state = { 0 }, since = { 0 };
        const char *begun = kap_json_get_cstr(incident, "begun");
        add_state(&state, incident);
        const char *const cells[] = { kap_json_get_cstr(incident, "id"),
                                      has_api_states ? kap_json_get_cstr(incident, "level")
                                                     : get_current_level(incident),
                                      has_api_states ? begun : kap_command_shorten_time(begun, &since),
                                      has_api_states ? kap_json_get_cstr(incident, "state") : kap_buf_str(&state).p,
                                      open,
                                      kap_json_get_cstr(incident, "name") };
        kap_text_table_add_row(t, cells);
    }
    kap_text_table_print(t, &out);
    kap_text_table_free(t);
    const json_int_t total = kap_json_get_int(response, "total");
    if (total > (json_int_t)i)
        kap_buf_addf(&out, "and %lld more\n", (long long)(total - (json_int_t)i));
    json_decref(response);
    return kap_command_print(&out);
}
