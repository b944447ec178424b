/* Implements list.h. */
#include "alerts/list.h"

#include "alerts/state/listing/filter.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "client/output/table.h"

/* Warns if the terms of the filter contradict each other, as host=db1 and host=db2 do. */
static void warn_of_impossible_filter(struct kap_str text)
{
    KAP_AUTO_BUF struct kap_buf mistake = { 0 };
    struct kap_alert_filter *filter = NULL;
    struct kap_error err;
    if (kap_alert_filter_new(text, &filter, &err) == KAP_OK && kap_alert_filter_describe_mistake(filter, &mistake))
        fprintf(stderr, "warning: %s\n", mistake.p);
    kap_alert_filter_free(filter);
}

/* Returns the text that stands for the alert in a list. `names` is from kap_alerts_fetch_names(). */
static const char *get_label(const json_t *names, const json_t *alert)
{
    const char *id = kap_json_get_cstr(alert, "id"),
               *name = kap_json_get_cstr(json_object_get(alert, "identity"), "name");
    if (json_object_get(alert, "ended"))
        return names && *name ? name : id;
    return kap_alerts_get_name(names, kap_json_get_cstr(alert, "topic"), id, id);
}

/* Returns whether the alert's row has a name as its `label`, to which the message would add nothing. */
static bool repeats_name(const json_t *alert, const char *label)
{
    const struct kap_str id = kap_json_get_str(alert, "id"), message = kap_json_get_str(alert, "message");
    return !kap_str_is(id, label) && (kap_str_eq(message, id) || kap_str_has_prefix(kap_str(label), message));
}

/* Returns the alert's message with a note if it has no data. A default message is followed by the value and the limit,
 * except in the server's own alerts, which have advice. The message of an open-ended alert is followed by its subject,
 * unless that or `label`, which is the name or ID in its row, has it. The caller frees the result. */
static char *format_message(const json_t *alert, const char *label)
{
    const char *subject = kap_json_get_cstr(json_object_get(json_object_get(alert, "identity"), "subject"), "value");
    KAP_AUTO_BUF struct kap_buf time = { 0 }, text = { 0 };
    const char *since = kap_json_get_cstr(alert, "no-data-since"), *summary = kap_json_get_cstr(alert, "summary");
    const char *condition = kap_json_get_cstr(alert, "condition");
    if (*since)
        kap_buf_addf(&text, "(no data since %s) ", kap_command_shorten_time(since, &time));
    const json_t *handover = json_object_get(alert, "handover");
    const char *repeated = kap_json_get_cstr(alert, "last-repeated");
    if (handover)
        kap_buf_addf(&text, "(handed to %s by %s) ", kap_json_get_cstr(handover, "to"),
                     kap_json_get_cstr(handover, "by"));
    if (*repeated)
        kap_buf_addf(&text, "(repeated %s) ", kap_command_shorten_time(repeated, &time));
    if (json_is_true(json_object_get(alert, "expired")))
        kap_buf_adds(&text, "(no longer reported) ");
    kap_buf_adds(&text, repeats_name(alert, label) ? "" : kap_json_get_cstr(alert, "message"));
    if (json_object_get(alert, "origin") && !strstr(label, subject) &&
        !strstr(kap_json_get_cstr(alert, "message"), subject))
        kap_buf_addf(&text, " (%s)", subject);
    if (*summary && !json_object_get(alert, "advice"))
        kap_buf_addf(&text, " (%s%s%s)", summary, *condition ? "; " : "", condition);
    return kap_strdup(kap_buf_str(&text).p);
}

int kap_alerts_print_list(struct kap_client *c, struct kap_alert_search search)
{
    KAP_AUTO_BUF struct kap_buf since = { 0 }, out = { 0 };
    struct kap_error err;
    json_t *all = NULL, *alert;
    size_t i, total;
    if (kap_alerts_fetch(c, search, &all, &total, &err) != KAP_OK)
        return kap_program_report_error(&err);
    if (total == 0)
        warn_of_impossible_filter(kap_str(search.filter ? search.filter : ""));
    if (kap_command_json)
        return kap_command_print_json(all);
    json_auto_t *names = kap_alerts_fetch_names(c);
    bool has_only_ids = true;
    json_array_foreach(all, i, alert)
    {
        has_only_ids &= kap_str_is(kap_json_get_str(alert, "id"), get_label(names, alert));
    }
    const struct kap_text_column columns[] = {
        { .title = "Topic" }, { .title = has_only_ids ? "ID" : "Alert" },
        { .title = "Level" }, { .title = "Since" },
        { .title = "By" },    { .title = "Message" },
    };
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    json_array_foreach(all, i, alert)
    {
        const char *label = get_label(names, alert);
        KAP_AUTO_FREE char *message = format_message(alert, label);
        const json_t *who = json_object_get(alert, "by");
        const char *const cells[] = { kap_json_get_cstr(alert, "topic"),
                                      label,
                                      kap_json_get_cstr(alert, "level"),
                                      kap_command_shorten_time(kap_json_get_cstr(alert, "level-since"), &since),
                                      kap_json_get_cstr(who, "name"),
                                      message };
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
