/* The commands `kapacitor alert` and `kapacitor incident`: their flags, the choice of the subcommand, and the actions
 * that people take on alerts. `ack` acknowledges alerts, `unack` withdraws that, `escalate` escalates them, and `end`
 * ends them. `end-links` revokes all links in notifications that acknowledge or silence an alert without a login.
 *
 * The other subcommands are in list.c, why.c, retire.c, routes.c, report.c and incidents.c. Each calls the API below
 * /alerts of the member that -url names, and its function returns the exit code. */
#include "alerts/alert_names.h"
#include "alerts/incidents.h"
#include "alerts/list.h"
#include "alerts/report.h"
#include "alerts/retire.h"
#include "alerts/routes.h"
#include "alerts/state/listing/filter.h"
#include "alerts/why.h"
#include "base/encoding/json_member.h"
#include "base/time/duration.h"

/* The values of the flags. Each is NULL if the flag is not given. `by` is required for `ack` if the server has no
 * authentication. */
static const char *by, *to, *ack_duration, *note, *state, *at, *last;
static const char *raised_level, *details;
static const char *report_from, *report_zone;
static bool no_data, dry_run, is_csv;
static const struct kap_flag flags[] = {
    { KAP_FLAG_STRING, "by", &by, "Your name. Required if you have no login.", "ack" },
    { KAP_FLAG_STRING, "by", &by, "Your name.", "raise end retire" },
    { KAP_FLAG_STRING, "by", &by, "Adds the range up by team, rule, person or week.", "report" },
    { KAP_FLAG_STRING, "to", &to, "Hands the alerts over to this person, who is notified.", "ack" },
    { KAP_FLAG_STRING, "to", &to, "The end. Default: now.", "report" },
    { KAP_FLAG_STRING, "for", &ack_duration, "The escalation begins again after this time. Default: never.", "ack" },
    { KAP_FLAG_STRING, "for", &ack_duration, "Points within this time do not bring the host back. Default: 10m.",
      "retire" },
    { KAP_FLAG_STRING, "for", &ack_duration, "With -no-data: the least time without data.", "list end" },
    { KAP_FLAG_STRING, "note", &note, "A note that everybody sees." },
    { KAP_FLAG_STRING, "state", &state,
      "unacknowledged, acknowledged, silenced or ended, separated by commas. Default: "
      "the first two." },
    { KAP_FLAG_STRING, "at", &at, "The state at this time (UTC), such as 03:05. Default: now." },
    { KAP_FLAG_STRING, "last", &last, "Also list the incidents that have ended in this time.", "list" },
    { KAP_FLAG_STRING, "last", &last, "The length of the range. Default: 12h.", "report" },
    { KAP_FLAG_STRING, "level", &raised_level, "info, warning or critical. Default: critical." },
    { KAP_FLAG_STRING, "details", &details, "A longer text, which follows the message." },
    { KAP_FLAG_STRING, "from", &report_from, "The beginning, such as 'mon 09:00' or 2027-01-04, instead of -last." },
    { KAP_FLAG_STRING, "zone", &report_zone,
      "Such as Europe/Berlin. Default: yours for times, and UTC for days and nights." },
    { KAP_FLAG_BOOL, "csv", &is_csv, "Prints the table of -by for a spreadsheet. Default: that of teams." },
    { KAP_FLAG_BOOL, "no-data", &no_data, "Selects all alerts whose data have stopped. The arguments are a filter." },
    { KAP_FLAG_BOOL, "dry-run", &dry_run, "Only shows what would be retired." },
    KAP_JSON_FLAG,
    { 0 },
};

/* Warns if an age for -no-data is given in a way that has no effect. */
static void warn_of_ignored_age(char **words, size_t n)
{
    int64_t age_ns;
    if (ack_duration && !no_data)
        fprintf(stderr, "warning: -for is ignored without -no-data\n");
    for (size_t i = 0; no_data && i < n; i++)
        if (kap_duration_parse_influx(kap_str(words[i]), &age_ns, NULL) == KAP_OK)
            fprintf(stderr, "warning: \"%s\" is searched for as a text; an age is written -for %s\n", words[i],
                    words[i]);
}

/* Appends the filter that consists of `words` and the flag -no-data. */
static void write_filter(char **words, size_t n, struct kap_buf *filter)
{
    warn_of_ignored_age(words, n);
    if (no_data)
        kap_buf_addf(filter, "no-data=%s", ack_duration ? ack_duration : "true");
    for (size_t i = 0; i < n; i++)
        kap_buf_addf(filter, "%s%s", filter->n ? " " : "", words[i]);
}

static int list_alerts(struct kap_client *c, char **words, size_t n)
{
    KAP_AUTO_BUF struct kap_buf filter = { 0 };
    write_filter(words, n, &filter);
    return kap_alerts_print_list(c, (struct kap_alert_search){ .filter = filter.p, .states = state });
}

/* Ends the listed alerts by the route that responders may call, which serves only alerts that were raised by hand or
 * through Opsgenie's API. Returns whether that has ended all of them. If one is not open, `err` is replaced. */
static bool end_as_responder(struct kap_client *c, const json_t *body, struct kap_error *err)
{
    const size_t count = json_array_size(json_object_get(body, "alerts"));
    json_auto_t *response = NULL;
    struct kap_error failure;
    if (count == 0)
        return false;
    const enum kap_status status = kap_client_call_json(c, "POST", "/alerts/end-raised", body, &response, &failure);
    if (status == KAP_ENOTFOUND && strstr(failure.msg, "no open alert"))
        *err = failure;
    return status == KAP_OK && (size_t)kap_json_get_int(response, "alerts") == count;
}

/* Posts an action to `path`, with the flags. `key` is "alerts" or "incident", and `target` is borrowed. */
static int post_action(struct kap_client *c, const char *path, const char *key, json_t *target)
{
    struct kap_error err;
    json_t *body = json_pack("{s:O}", key, target);
    if (by)
        json_object_set_new(body, "by", json_string(by));
    if (to)
        json_object_set_new(body, "to", json_string(to));
    if (ack_duration)
        json_object_set_new(body, "for", json_string(ack_duration));
    if (note)
        json_object_set_new(body, "note", json_string(note));
    enum kap_status st = kap_client_call_json(c, "POST", path, body, NULL, &err);
    if (st != KAP_OK && st != KAP_ENOTFOUND && strcmp(path, "/alerts/end") == 0 && end_as_responder(c, body, &err))
        st = KAP_OK;
    json_decref(body);
    if (st != KAP_OK && strstr(err.msg, "\"by\" is missing"))
        (void)kap_fail(&err, st, "\"by\" is missing: add -by NAME to say who acknowledges");
    return st == KAP_OK ? 0 : kap_program_report_error(&err);
}

/* Posts an action, such as an acknowledgement, for the named alerts and incidents. An incident is passed on as a whole,
 * so that its acknowledgement also covers the alerts that join it later. */
static int change_alerts(struct kap_client *c, const char *path, char **names, size_t n)
{
    json_auto_t *alerts = json_array();
    json_auto_t *incidents = json_array();
    int code = kap_alerts_resolve_names(c, names, n, alerts, incidents);
    if (code == 0 && json_array_size(alerts))
        code = post_action(c, path, "alerts", alerts);
    for (size_t i = 0; code == 0 && i < json_array_size(incidents); i++)
        code = post_action(c, path, "incident", json_array_get(incidents, i));
    return code;
}

/* Returns whether the filter selects all alerts that lack its tags, as team!=db does. */
static bool matches_untagged(struct kap_str text)
{
    struct kap_alert_filter *filter = NULL;
    struct kap_error err;
    const bool matches = kap_alert_filter_new(text, &filter, &err) == KAP_OK &&
                         kap_alert_filter_matches_untagged(filter);
    kap_alert_filter_free(filter);
    return matches;
}

/* Prints how many alerts match the filter, but stay open because `alert list` hides them by default. */
static void warn_of_muted_alerts(struct kap_client *c, const char *filter)
{
    json_auto_t *muted = NULL;
    struct kap_error err;
    size_t total = 0;
    if (kap_alerts_fetch(c, (struct kap_alert_search){ .filter = filter, .states = "silenced" }, &muted, &total,
                         &err) == KAP_OK &&
        total)
        fprintf(stderr, "warning: this leaves %zu silenced or inhibited %s open; -state silenced selects those\n",
                total, total == 1 ? "alert" : "alerts");
}

/* Ends the alerts that `alert list` shows for the filter made of `words`, and prints their number. */
static int end_matching_alerts(struct kap_client *c, char **words, size_t n)
{
    enum { BATCH_ALERTS = 200 };
    KAP_AUTO_BUF struct kap_buf filter = { 0 }, out = { 0 };
    json_auto_t *all = NULL, *batch = json_array();
    struct kap_error err;
    size_t total, count = 0;
    int code = 0;
    if (ack_duration)
        return kap_command_usage_error("-for needs -no-data; without that, the filter would also end alerts with data");
    write_filter(words, n, &filter);
    if (matches_untagged(kap_buf_str(&filter)))
        return kap_command_usage_error("This filter would end all alerts that lack its tags: add a term such as TAG=?* "
                                       "to require a tag, or topic=NAME");
    if (!state)
        warn_of_muted_alerts(c, filter.p);
    if (kap_alerts_fetch(c, (struct kap_alert_search){ .filter = filter.p, .states = state }, &all, &total, &err) !=
        KAP_OK)
        return kap_program_report_error(&err);
    for (size_t i = 0; i < json_array_size(all) && code == 0; i++) {
        const json_t *alert = json_array_get(all, i);
        if (!json_object_get(alert, "ended"))
            json_array_append_new(batch, json_pack("{s:O, s:O}", "topic", json_object_get(alert, "topic"), "id",
                                                   json_object_get(alert, "id")));
        if (json_array_size(batch) == BATCH_ALERTS || (json_array_size(batch) && i + 1 == json_array_size(all))) {
            code = post_action(c, "/alerts/end", "alerts", batch);
            count += code == 0 ? json_array_size(batch) : 0;
            json_array_clear(batch);
        }
    }
    if (count == 0 && code == 0) {
        kap_buf_addf(&out, "There is no alert with the name \"%s\", and 'alert list' shows none for it as a filter",
                     filter.p);
        return kap_command_usage_error(out.p);
    }
    if (count == 0)
        return code;
    kap_buf_addf(&out, "Ended %zu %s.\n", count, count == 1 ? "alert" : "alerts");
    const int print_code = kap_command_print(&out);
    return code ? code : print_code;
}

/* Ends the alerts that the words name, or select as a filter. */
static int end_alerts(struct kap_client *c, char **words, size_t n)
{
    struct kap_error err;
    bool is_filter;
    if (kap_alerts_is_filter(c, words, n, &is_filter, &err) != KAP_OK)
        return kap_program_report_error(&err);
    return is_filter ? end_matching_alerts(c, words, n) : change_alerts(c, "/alerts/end", words, n);
}

/* Ends all alerts without data that match the filter made of `words`, and prints their number. */
static int end_alerts_without_data(struct kap_client *c, char **words, size_t n)
{
    KAP_AUTO_BUF struct kap_buf filter = { 0 }, out = { 0 };
    struct kap_error err;
    write_filter(words, n, &filter);
    json_auto_t *body = json_pack("{s:b, s:o, s:s*, s:s*}", "no-data", true, "filter",
                                  kap_json_tree_str(kap_buf_str(&filter)), "state", state, "by", by);
    json_auto_t *response = NULL;
    if (kap_client_call_json(c, "POST", "/alerts/end", body, &response, &err) != KAP_OK)
        return kap_program_report_error(&err);
    const long long count = json_integer_value(json_object_get(response, "alerts"));
    kap_buf_addf(&out, "Ended %lld %s without data.\n", count, count == 1 ? "alert" : "alerts");
    return kap_command_print(&out);
}

/* Invalidates all action links, which are the signed links in notifications that acknowledge or silence an alert
 * without a login. */
static int revoke_action_links(struct kap_client *c)
{
    struct kap_error err;
    return kap_client_call_json(c, "DELETE", "/alerts/links", NULL, NULL, &err) == KAP_OK
               ? 0
               : kap_program_report_error(&err);
}

static int print_report(struct kap_client *c, char **words, size_t n)
{
    KAP_AUTO_BUF struct kap_buf filter = { 0 };
    write_filter(words, n, &filter);
    return kap_alerts_print_report(
        c, &(struct kap_report_flags){ last, report_from, to, report_zone, filter.n ? filter.p : NULL, by, is_csv });
}

static int run_alerts(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return kap_command_usage_error(err.msg);
    if (dry_run && (n == 0 || strcmp(args[0], "retire") != 0))
        return kap_command_usage_error("Only 'alert retire' has -dry-run");
    if ((raised_level || details) && (n == 0 || strcmp(args[0], "raise") != 0))
        return kap_command_usage_error(
            "Only 'alert raise' has -level and -details; a filter is written level=critical");
    if (n > 0 && strcmp(args[0], "list") == 0)
        return list_alerts(c, args + 1, n - 1);
    if (n > 1 && (strcmp(args[0], "ack") == 0 || strcmp(args[0], "take") == 0))
        return change_alerts(c, "/alerts/take", args + 1, n - 1);
    if (n > 1 && (strcmp(args[0], "unack") == 0 || strcmp(args[0], "release") == 0))
        return change_alerts(c, "/alerts/release", args + 1, n - 1);
    if (n > 1 && strcmp(args[0], "escalate") == 0)
        return change_alerts(c, "/alerts/escalate", args + 1, n - 1);
    if (n > 0 && no_data && strcmp(args[0], "end") == 0)
        return end_alerts_without_data(c, args + 1, n - 1);
    if (n > 1 && strcmp(args[0], "end") == 0)
        return end_alerts(c, args + 1, n - 1);
    if (n > 1 && strcmp(args[0], "retire") == 0)
        return kap_alerts_retire(c, args + 1, n - 1, (struct kap_retire_flags){ by, ack_duration, dry_run, no_data });
    if (n == 2 && strcmp(args[0], "why") == 0)
        return kap_alerts_explain(c, args[1], at);
    if (n > 2 && strcmp(args[0], "why") == 0)
        return kap_command_usage_error("Must specify ALERT and no further argument; put a name with spaces in quotes");
    if (n > 1 && strcmp(args[0], "route") == 0)
        return kap_alerts_show_route(c, args[1], args + 2, n - 2);
    if (n > 2 && strcmp(args[0], "raise") == 0)
        return kap_alerts_raise(c, args + 1, n - 1, (struct kap_raise_flags){ by, raised_level, details });
    if (n == 1 && strcmp(args[0], "end-links") == 0)
        return revoke_action_links(c);
    if (n > 0 && strcmp(args[0], "report") == 0)
        return print_report(c, args + 1, n - 1);
    if (n == 1 && strcmp(args[0], "incidents") == 0)
        return kap_alerts_list_incidents(c, last);
    return kap_command_report_mismatch();
}

static int show_incident(struct kap_client *c, const char *id)
{
    struct kap_error err;
    if (kap_alerts_probe_incident(c, id, &err) != KAP_OK)
        return kap_program_report_error(&err);
    KAP_AUTO_BUF struct kap_buf filter = { 0 };
    write_filter(NULL, 0, &filter);
    return kap_alerts_print_list(
        c, (struct kap_alert_search){ .filter = filter.p, .states = KAP_OPEN_STATES ",ended", .incident = id });
}

static int run_incident(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return kap_command_usage_error(err.msg);
    if (n == 1 && strcmp(args[0], "list") == 0)
        return kap_alerts_list_incidents(c, last);
    if (n == 2 && strcmp(args[0], "show") == 0)
        return show_incident(c, args[1]);
    if (n > 1 && strcmp(args[0], "ack") == 0)
        return change_alerts(c, "/alerts/take", args + 1, n - 1);
    if (n > 1 && strcmp(args[0], "unack") == 0)
        return change_alerts(c, "/alerts/release", args + 1, n - 1);
    return kap_command_report_mismatch();
}

const struct kap_command kap_open_alert_commands[] = {
    { "incident", flags, run_incident },
    { "alerts", flags, run_alerts },
    { 0 },
};
