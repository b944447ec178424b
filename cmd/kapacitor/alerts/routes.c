/* Implements routes.h. In the server's responses, a "receiver" is a handler that an alert is routed to. */
#include "alerts/routes.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "client/names.h"
#include "client/output/table.h"

#include <stdio.h>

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
}

int kap_alerts_show_route(struct kap_client *c, const char *topic, char **labels, size_t n)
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
    if (!reaches_somebody)
        kap_buf_addf(&out, "Nobody would be notified of this %s alert.\n", kap_json_get_cstr(response, "level"));
    const int code = kap_command_json ? kap_command_print_json(json_incref(response)) : kap_command_print(&out);
    json_decref(response);
    if (!reaches_somebody && !kap_command_json)
        (void)kap_names_suggest(c, KAP_STR("<topics>"), "", topic);
    return reaches_somebody ? code : KAP_EXIT_FAILED;
}

/* Adds the argument TAG=VALUE to the request. As in `alert route`, level=LEVEL is not a label. Returns false if the
 * argument has another form. */
static bool add_label(json_t *body, const char *argument)
{
    const char *equals = strchr(argument, '=');
    if (!equals || equals == argument)
        return false;
    const struct kap_str name = kap_strn(argument, (size_t)(equals - argument));
    json_t *object = kap_str_is(name, "level") ? body : json_object_get(body, "labels");
    return json_object_setn_new(object, name.p, name.n, kap_json_tree_str(kap_str(equals + 1))) == 0;
}

static void set_optional_text(json_t *body, const char *key, const char *text)
{
    if (text)
        json_object_set_new(body, key, kap_json_tree_str(kap_str(text)));
}

int kap_alerts_raise(struct kap_client *c, char **args, size_t n, struct kap_raise_flags flags)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    json_auto_t *body = json_pack("{s:{}}", "labels"), *response = NULL;
    struct kap_error err;
    set_optional_text(body, "topic", args[0]);
    set_optional_text(body, "message", args[1]);
    set_optional_text(body, "by", flags.by);
    set_optional_text(body, "level", flags.level);
    set_optional_text(body, "details", flags.details);
    for (size_t i = 2; i < n; i++)
        if (!add_label(body, args[i]))
            return kap_command_usage_error("Put the message in quotes. Only labels, as TAG=VALUE, may follow it");
    if (kap_client_call_json(c, "POST", "/alerts/raise", body, &response, &err) != KAP_OK)
        return kap_program_report_error(&err);
    const char *topic = kap_json_get_cstr(response, "topic");
    const bool reaches_somebody = json_is_true(json_object_get(response, "reaches-somebody"));
    const bool is_confirmed = json_is_true(json_object_get(response, "confirmed"));
    kap_buf_addf(&out, "Raised %s/%s. It stays open until somebody ends it.\n", topic,
                 kap_json_get_cstr(response, "id"));
    format_route(response, topic, &out);
    const int code = kap_command_json ? kap_command_print_json(json_incref(response)) : kap_command_print(&out);
    if (!reaches_somebody)
        fputs("Error: nobody is notified of this alert\n", stderr);
    else if (!is_confirmed)
        fputs("Error: the cluster has no leader at present, so the alert waits at this member\n", stderr);
    return reaches_somebody && is_confirmed ? code : KAP_EXIT_FAILED;
}
