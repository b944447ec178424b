/* The command `kapacitor alerts`, which acts on the alerts of the whole cluster through the member that -url names.
 * `list` lists open alerts. `ack` acknowledges alerts, `unack` withdraws that, `escalate` escalates them, and `end`
 * ends them. `retire` removes hosts from all rules. `why` explains who was notified of an alert, and `route` who would be. `end-links` revokes all links in
 * notifications that acknowledge or silence an alert without a login.
 *
 * Each subcommand calls the API below /alerts, and its function returns the exit code. The subcommands `report` and
 * `incidents` are in incidents.c. In the server's responses, a "receiver" is a handler that an alert is routed to. */
#include "base/clock.h"
#include "base/gotime.h"
#include "base/json_member.h"
#include "base/mem.h"
#include "client/table.h"
#include "incidents.h"
#include "alerts/state/succession.h"

/* The values of the flags. Each is NULL if the flag is not given. `by` is required for `ack` if the server has no
 * authentication. */
static const char *by, *to, *ack_duration, *note, *state, *at, *last;
static const struct kap_flag flags[] = {
    { KAP_FLAG_STRING, "by", &by, "With ack, end and retire: who does it. ack needs it without authentication." },
    { KAP_FLAG_STRING, "to", &to, "With ack: hands the alerts over to this person, who is notified." },
    { KAP_FLAG_STRING, "for", &ack_duration,
      "With ack: the escalation begins again after this time. Default: never. With retire: points within this time do "
      "not bring the host back. Default: 10m." },
    { KAP_FLAG_STRING, "note", &note, "With ack: a note that everybody sees." },
    { KAP_FLAG_STRING, "state", &state,
      "With list: unacknowledged, acknowledged, silenced or ended, separated by commas. Default: "
      "the first two." },
    { KAP_FLAG_STRING, "at", &at, "With why: the state at this time (UTC), such as 03:05. Default: now." },
    { KAP_FLAG_STRING, "last", &last,
      "With report: the time that it covers. Default: 12h. With incidents: also those that ended in this time." },
    KAP_JSON_FLAG,
    { 0 },
};

/* Fetches all pages of the alerts that match the filter and -state into one array, which the caller owns. `*ret_total`
 * is the server's count, which is greater than the array's size if the list changed while it was read. */
static enum kap_status fetch_alerts(struct kap_client *c, const char *filter, json_t **ret, size_t *ret_total,
                                    struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    json_t *all = json_array(), *response;
    size_t total = 0, before;
    do {
        before = json_array_size(all);
        kap_buf_reset(&path);
        kap_buf_addf(&path, "/alerts/events?limit=1000&offset=%zu&filter=", before);
        kap_client_escape(&path, filter);
        if (state) {
            kap_buf_adds(&path, "&state=");
            kap_client_escape(&path, state);
        }
        const enum kap_status st = kap_client_call_json(c, "GET", path.p, NULL, &response, err);
        if (st != KAP_OK) {
            json_decref(all);
            return st;
        }
        json_array_extend(all, json_object_get(response, "events"));
        total = (size_t)json_integer_value(json_object_get(response, "total"));
        json_decref(response);
    } while (json_array_size(all) < total && json_array_size(all) > before);
    *ret = all;
    *ret_total = total;
    return KAP_OK;
}

/* Lists the alerts that match the filter made of `words`. */
static int list_alerts(struct kap_client *c, char **words, size_t n)
{
    static const struct kap_text_column columns[] = {
        { "Topic", 0, false, false }, { "ID", 0, false, false }, { "Level", 0, false, false },
        { "Since", 0, false, false }, { "By", 0, false, false }, { "Message", 0, false, false },
    };
    KAP_AUTO_BUF struct kap_buf filter = { 0 }, since = { 0 }, out = { 0 };
    struct kap_error err;
    json_t *all = NULL, *alert;
    size_t i, total;
    for (i = 0; i < n; i++)
        kap_buf_addf(&filter, "%s%s", i ? " " : "", words[i]);
    if (fetch_alerts(c, filter.n ? filter.p : "", &all, &total, &err) != KAP_OK)
        return kap_program_report_error(&err);
    if (kap_command_json)
        return kap_command_print_json(all);
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    json_array_foreach(all, i, alert)
    {
        const json_t *who = json_object_get(alert, "by");
        const char *const cells[] = { kap_json_get_cstr(alert, "topic"),
                                      kap_json_get_cstr(alert, "id"),
                                      kap_json_get_cstr(alert, "level"),
                                      kap_command_shorten_time(kap_json_get_cstr(alert, "level-since"), &since),
                                      kap_json_get_cstr(who, "name"),
                                      kap_json_get_cstr(alert, "message") };
        kap_text_table_add_row(t, cells);
    }
    kap_text_table_print(t, &out);
    kap_text_table_free(t);
    if (json_array_size(all) < total)
        kap_buf_addf(&out, "These are %zu of %zu alerts: the list has changed while it was read.\n",
                     json_array_size(all), total);
    json_decref(all);
    return kap_command_print(&out);
}

/* Posts an action, such as an acknowledgement, for the named alerts to `path`. Each name is TOPIC/ID and is split at
 * its first slash, so the ID may contain slashes. */
static int change_alerts(struct kap_client *c, const struct kap_command *self, const char *path, char **names, size_t n)
{
    struct kap_error err;
    json_t *body = json_object(), *alerts = json_array();
    for (size_t i = 0; i < n; i++) {
        const char *slash = strchr(names[i], '/');
        if (!slash) {
            json_decref(body);
            json_decref(alerts);
            return kap_command_usage_error(self, "Alerts are named by TOPIC/ID");
        }
        json_t *name = json_object();
        json_object_set_new(name, "topic", json_stringn(names[i], (size_t)(slash - names[i])));
        json_object_set_new(name, "id", json_string(slash + 1));
        json_array_append_new(alerts, name);
    }
    json_object_set_new(body, "alerts", alerts);
    if (by)
        json_object_set_new(body, "by", json_string(by));
    if (to)
        json_object_set_new(body, "to", json_string(to));
    if (ack_duration)
        json_object_set_new(body, "for", json_string(ack_duration));
    if (note)
        json_object_set_new(body, "note", json_string(note));
    const enum kap_status st = kap_client_call_json(c, "POST", path, body, NULL, &err);
    json_decref(body);
    return st == KAP_OK ? 0 : kap_program_report_error(&err);
}

/* Retires the hosts, and warns of those that no task knows, as their names may be misspelled. */
static int retire_hosts(struct kap_client *c, char **names, size_t n)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    json_t *hosts = json_array(), *response;
    for (size_t i = 0; i < n; i++)
        json_array_append_new(hosts, kap_json_tree_str(kap_str(names[i])));
    json_t *body = json_pack("{s:o, s:s*, s:s*}", "hosts", hosts, "by", by, "for", ack_duration);
    const enum kap_status st = kap_client_call_json(c, "POST", "/alerts/retire", body, &response, &err);
    json_decref(body);
    if (st != KAP_OK)
        return kap_program_report_error(&err);
    if (kap_command_json)
        return kap_command_print_json(response);
    const json_t *unknown = json_object_get(response, "unknown");
    for (size_t i = 0; i < json_array_size(unknown); i++)
        kap_buf_addf(&out, "No task on this member has a group whose tag host is \"%.*s\". Is the name right?\n",
                     KAP_STR_ARG(kap_json_text(json_array_get(unknown, i))));
    json_decref(response);
    return out.n ? kap_command_print(&out) : 0;
}

/* Appends the alert's message if it gives a decision of the server. That of a recovery without a point is "ID: REASON". */
static void add_decision(const json_t *response, struct kap_buf *out)
{
    KAP_AUTO_FREE char *prefix = kap_asprintf("%s: ", kap_json_get_cstr(response, "id"));
    const char *message = kap_json_get_cstr(response, "message");
    const bool has_ended = kap_str_is(kap_json_get_str(response, "level"), "OK");
    if (has_ended ? kap_str_has_prefix(kap_str(message), kap_str(prefix)) : strstr(message, KAP_TAKEOVER_NOTE) != NULL)
        kap_buf_addf(out, "%s\n", message);
}

/* Appends the endpoint's last response if the delivery to the receiver was refused or is being retried. The response is
 * looked up in the dead letters (the permanently failed deliveries) or in the pending deliveries. */
static void add_endpoint_response(struct kap_client *c, const json_t *receiver, const json_t *event,
                                  struct kap_buf *out)
{
    const struct kap_str result = kap_json_get_str(receiver, "result");
    const char *name = kap_str_is(result, "refused") ? "dead-letters" : "deliveries", *response = "";
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    json_t *list = NULL, *one;
    size_t i;
    kap_buf_addf(&path, "/alerts/%s", name);
    if ((!kap_str_is(result, "refused") && !kap_str_is(result, "retrying")) ||
        kap_client_call_json(c, "GET", path.p, NULL, &list, NULL) != KAP_OK)
        return;
    json_array_foreach(json_object_get(list, name), i, one)
    {
        if (json_equal(json_object_get(one, "event"), event) && kap_json_get_str(one, "error").n &&
            json_equal(json_object_get(one, "topic"), json_object_get(receiver, "topic")) &&
            json_equal(json_object_get(one, "handler"), json_object_get(receiver, "handler")))
            response = kap_json_get_cstr(one, "error");
    }
    kap_buf_addf(out, "%s%s", *response ? ": " : "", response);
    json_decref(list);
}

/* Prints for each handler when it was sent the alert's state, or why it was not. With -at, this is for the state at
 * that past time. */
static int explain_notifications(struct kap_client *c, const struct kap_command *self, const char *name)
{
    static const struct kap_text_column columns[] = {
        { "Topic", 0, false, false },  { "Handler", 0, false, false },     { "Kind", 0, false, false },
        { "Result", 0, false, false }, { "When or why", 0, false, false },
    };
    KAP_AUTO_BUF struct kap_buf path = { 0 }, out = { 0 };
    struct kap_error err;
    json_t *response, *receiver;
    size_t i;
    const char *slash = strchr(name, '/');
    if (!slash)
        return kap_command_usage_error(self, "Alerts are named by TOPIC/ID");
    KAP_AUTO_FREE char *topic = kap_strndup(name, (size_t)(slash - name));
    kap_buf_adds(&path, "/alerts/why/");
    kap_client_escape(&path, topic);
    kap_buf_addc(&path, '/');
    kap_client_escape(&path, slash + 1);
    if (at) {
        int64_t at_ns;
        if (kap_program_parse_time("at", at, kap_clock_wall(&kap_clock_system), &at_ns, &err) != KAP_OK)
            return kap_program_report_error(&err);
        kap_buf_adds(&path, "?at=");
        kap_time_rfc3339nano(&path, at_ns);
    }
    if (kap_client_call_json(c, "GET", path.p, NULL, &response, &err) != KAP_OK)
        return kap_program_report_error(&err);
    if (kap_command_json)
        return kap_command_print_json(response);
    KAP_AUTO_BUF struct kap_buf when = { 0 };
    const char *muted_by = kap_json_get_cstr(response, "held-by");
    kap_buf_addf(&out, "%s since %s%s%s\n", kap_json_get_cstr(response, "level"),
                 kap_command_shorten_time(kap_json_get_cstr(response, "level-since"), &when),
                 *muted_by ? ", held back by " : "", muted_by);
    if (*kap_json_get_cstr(response, "end-held-by"))
        kap_buf_addf(&out, "Its end is held back: %s\n", kap_json_get_cstr(response, "end-held-by"));
    add_decision(response, &out);
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    json_array_foreach(json_object_get(response, "receivers"), i, receiver)
    {
        const bool has_time = *kap_command_shorten_time(kap_json_get_cstr(receiver, "time"), &when);
        add_endpoint_response(c, receiver, json_object_get(response, "id"), &when);
        const char *const cells[] = { kap_json_get_cstr(receiver, "topic"), kap_json_get_cstr(receiver, "handler"),
                                      kap_json_get_cstr(receiver, "kind"), kap_json_get_cstr(receiver, "result"),
                                      has_time ? kap_buf_str(&when).p : kap_json_get_cstr(receiver, "reason") };
        kap_text_table_add_row(t, cells);
    }
    kap_text_table_print(t, &out);
    kap_text_table_free(t);
    json_decref(response);
    return kap_command_print(&out);
}

/* Appends a table that says for each handler whether it would be notified. */
static void format_route(const json_t *response, const char *topic, struct kap_buf *out)
{
    static const struct kap_text_column columns[] = { { .title = "Topic" },
                                                      { .title = "Handler" },
                                                      { .title = "Kind" },
                                                      { .title = "Notified" },
                                                      { .title = "Detail" } };
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    const json_t *receivers = json_object_get(response, "receivers"), *r;
    size_t i;
    json_array_foreach(receivers, i, r)
    {
        const char *const cells[] = { kap_json_get_cstr(r, "topic"), kap_json_get_cstr(r, "handler"),
                                      kap_json_get_cstr(r, "kind"),
                                      json_is_true(json_object_get(r, "notified")) ? "yes" : "no",
                                      kap_json_get_cstr(r, "detail") };
        kap_text_table_add_row(t, cells);
    }
    if (json_array_size(receivers))
        kap_text_table_print(t, out);
    else
        kap_buf_addf(out, "The topic %s has no handler.\n", topic);
    kap_text_table_free(t);
    if (!json_is_true(json_object_get(response, "reaches-somebody")))
        kap_buf_addf(out, "Nobody would be notified of this %s alert.\n", kap_json_get_cstr(response, "level"));
}

/* Shows which handlers would be notified of an alert with these labels in the topic. Fails if nobody would be, so that
 * it can be used in CI. */
static int show_route(struct kap_client *c, const char *topic, char **labels, size_t n)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 }, out = { 0 };
    struct kap_error err;
    json_t *response;
    kap_buf_adds(&path, "/alerts/route/");
    kap_client_escape(&path, topic);
    for (size_t i = 0; i < n; i++) {
        kap_buf_adds(&path, i ? "&label=" : "?label=");
        kap_client_escape(&path, labels[i]);
    }
    if (kap_client_call_json(c, "GET", path.p, NULL, &response, &err) != KAP_OK)
        return kap_program_report_error(&err);
    const bool reaches_somebody = json_is_true(json_object_get(response, "reaches-somebody"));
    format_route(response, topic, &out);
    const int code = kap_command_json ? kap_command_print_json(json_incref(response)) : kap_command_print(&out);
    json_decref(response);
    return reaches_somebody ? code : KAP_EXIT_FAILED;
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

static int run_alerts(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return kap_command_usage_error(self, err.msg);
    if (n > 0 && strcmp(args[0], "list") == 0)
        return list_alerts(c, args + 1, n - 1);
    if (n > 1 && (strcmp(args[0], "ack") == 0 || strcmp(args[0], "take") == 0))
        return change_alerts(c, self, "/alerts/take", args + 1, n - 1);
    if (n > 1 && (strcmp(args[0], "unack") == 0 || strcmp(args[0], "release") == 0))
        return change_alerts(c, self, "/alerts/release", args + 1, n - 1);
    if (n > 1 && strcmp(args[0], "escalate") == 0)
        return change_alerts(c, self, "/alerts/escalate", args + 1, n - 1);
    if (n > 1 && strcmp(args[0], "end") == 0)
        return change_alerts(c, self, "/alerts/end", args + 1, n - 1);
    if (n > 1 && strcmp(args[0], "retire") == 0)
        return retire_hosts(c, args + 1, n - 1);
    if (n == 2 && strcmp(args[0], "why") == 0)
        return explain_notifications(c, self, args[1]);
    if (n > 1 && strcmp(args[0], "route") == 0)
        return show_route(c, args[1], args + 2, n - 2);
    if (n == 1 && strcmp(args[0], "end-links") == 0)
        return revoke_action_links(c);
    if (n == 1 && strcmp(args[0], "report") == 0)
        return kap_alerts_print_report(c, last);
    if (n == 1 && strcmp(args[0], "incidents") == 0)
        return kap_alerts_list_incidents(c, last);
    return kap_command_usage_error(
        self, "Must specify 'list', 'incidents', 'report' or 'end-links', or 'ack', 'unack', "
              "'escalate', 'end' or 'why' with alerts, or 'route' with a topic, or 'retire' with hosts");
}

const struct kap_command kap_open_alert_commands[] = {
    { "alerts", "List, acknowledge, end and explain open alerts.",
      "list [options] [FILTER...]\n       kapacitor alerts ack [-by NAME | -to PERSON] [-for DURATION] [-note "
      "TEXT] TOPIC/ID...\n       "
      "kapacitor "
      "alerts unack|escalate|end "
      "TOPIC/ID...\n       kapacitor alerts retire [-by NAME] [-for DURATION] HOST...\n       kapacitor alerts why "
      "[-at TIME] TOPIC/ID\n       kapacitor alerts route TOPIC "
      "[TAG=VALUE...] [level=LEVEL] [task=ID]\n       kapacitor alerts incidents [-last "
      "DURATION]\n       kapacitor alerts report [-last DURATION]\n       kapacitor alerts end-links\n\n       "
      "kapacitor alerts list host=db-* level=critical",
      flags, run_alerts, "list ack unack escalate end retire why route incidents report end-links" },
    { 0 },
};
