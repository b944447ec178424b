/* Implements why.h. In the server's response, a "receiver" is a handler that the alert is routed to. */
#include "alerts/why.h"

#include "alerts/state/lifecycle/no_data.h"
#include "alerts/state/lifecycle/succession.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/text/printable.h"
#include "base/time/clock.h"
#include "base/time/gotime.h"
#include "client/output/table.h"

#include <unistd.h>

/* Returns the member `named_key` of the object if it has one and the output is a terminal. Scripts, which read from a
 * pipe, get the member `key`, which has IDs in place of names. */
static const char *choose_text(const json_t *object, const char *named_key, const char *key)
{
    return kap_json_get_cstr(object, isatty(STDOUT_FILENO) && json_object_get(object, named_key) ? named_key : key);
}

/* Appends a line that ends with a text from the server. A sender or a user may have written that, so its control
 * characters are escaped. */
static void add_line(struct kap_buf *out, const char *start, const char *text)
{
    kap_buf_adds(out, start);
    kap_add_printable(out, kap_str(text));
    kap_buf_addc(out, '\n');
}

/* Appends the alert's message if it gives a decision of the server. That of a recovery without a point is "ID:
 * REASON". */
static void add_decision(const json_t *response, struct kap_buf *out)
{
    KAP_AUTO_FREE char *prefix = kap_asprintf("%s: ", kap_json_get_cstr(response, "id"));
    const char *message = kap_json_get_cstr(response, "message");
    const bool has_ended = kap_str_is(kap_json_get_str(response, "level"), "OK");
    if (has_ended ? kap_str_has_prefix(kap_str(message), kap_str(prefix)) || strstr(message, KAP_NO_ROWS_NOTE)
                  : strstr(message, KAP_TAKEOVER_NOTE) != NULL)
        add_line(out, "", message);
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

/* Prints for each handler when it was sent the alert's state, or why it was not. */
static int explain_notifications(struct kap_client *c, const char *topic, const char *id, const char *at)
{
    static const struct kap_text_column columns[] = {
        { "Topic", 0, false, false },  { "Handler", 0, false, false },     { "Kind", 0, false, false },
        { "Result", 0, false, false }, { "When or why", 0, false, false },
    };
    KAP_AUTO_BUF struct kap_buf path = { 0 }, out = { 0 };
    struct kap_error err;
    json_t *response, *receiver;
    size_t i;
    kap_buf_adds(&path, "/alerts/why/");
    kap_client_escape(&path, topic);
    kap_buf_addc(&path, '/');
    kap_client_escape(&path, id);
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
    kap_buf_addf(&out, "%s since %s", kap_json_get_cstr(response, "level"),
                 kap_command_shorten_time(kap_json_get_cstr(response, "level-since"), &when));
    add_line(&out, *muted_by ? ", held back by " : "", muted_by);
    if (*kap_json_get_cstr(response, "end-held-by"))
        add_line(&out, "Its end is held back: ", kap_json_get_cstr(response, "end-held-by"));
    if (*kap_json_get_cstr(response, "no-data-since"))
        kap_buf_addf(&out, "It has had no data since %s, and stays open until its data return or you end it.\n",
                     kap_command_shorten_time(kap_json_get_cstr(response, "no-data-since"), &when));
    if (json_is_true(json_object_get(response, "expired")))
        kap_buf_adds(&out, "It has expired, because its sender no longer reports it. The problem may still exist.\n");
    add_decision(response, &out);
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    json_array_foreach(json_object_get(response, "receivers"), i, receiver)
    {
        const bool has_time = *kap_command_shorten_time(kap_json_get_cstr(receiver, "time"), &when);
        add_endpoint_response(c, receiver, json_object_get(response, "id"), &when);
        const char *const cells[] = { kap_json_get_cstr(receiver, "topic"),
                                      choose_text(receiver, "handler-name", "handler"),
                                      kap_json_get_cstr(receiver, "kind"), kap_json_get_cstr(receiver, "result"),
                                      has_time ? kap_buf_str(&when).p
                                               : choose_text(receiver, "named-reason", "reason") };
        kap_text_table_add_row(t, cells);
    }
    kap_text_table_print(t, &out);
    kap_text_table_free(t);
    json_decref(response);
    return kap_command_print(&out);
}

int kap_alerts_explain(struct kap_client *c, char *name, const char *at)
{
    json_auto_t *alerts = json_array();
    json_auto_t *incidents = json_array();
    const int code = kap_alerts_resolve_short_name(c, name, alerts, incidents);
    const json_t *alert = json_array_get(alerts, 0);
    if (!alert)
        return code ? code : kap_command_usage_error("Must specify one of the alerts that 'incident show' lists");
    return explain_notifications(c, kap_json_get_cstr(alert, "topic"), kap_json_get_cstr(alert, "id"), at);
}
