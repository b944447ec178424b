/* The command `kapacitor heartbeat`, which lists, pings and deletes heartbeats. `kapacitor apply` declares them. Each
 * function returns the exit code. */
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "client/output/table.h"
#include "commands.h"

static const struct kap_flag flags[] = { KAP_JSON_FLAG, { 0 } };

/* Returns the heartbeat's interval, or a text in `out` such as "1h after 0 2 * * * Europe/Berlin". */
static const char *describe_interval(const json_t *heartbeat, struct kap_buf *out)
{
    const char *zone = kap_json_get_cstr(heartbeat, "zone");
    if (!json_object_get(heartbeat, "cron"))
        return kap_json_get_cstr(heartbeat, "interval");
    kap_buf_reset(out);
    kap_buf_addf(out, "%s after %s %s", kap_json_get_cstr(heartbeat, "grace"), kap_json_get_cstr(heartbeat, "cron"),
                 *zone ? zone : "UTC");
    return out->p;
}

static int list_heartbeats(struct kap_client *c)
{
    static const struct kap_text_column columns[] = { { "Name" },  { "State" },     { "Interval" },
                                                      { "Topic" }, { "Last ping" }, { "Due" } };
    KAP_AUTO_BUF struct kap_buf interval = { 0 }, pinged = { 0 }, due = { 0 }, out = { 0 };
    json_auto_t *response = NULL;
    struct kap_error err;
    if (kap_client_call_json(c, "GET", "/alerts/heartbeats", NULL, &response, &err) != KAP_OK)
        return kap_program_report_error(&err);
    json_t *all = json_object_get(response, "heartbeats");
    if (kap_command_json)
        return kap_command_print_json(json_incref(all));
    struct kap_text_table *table = kap_text_table_new(columns, KAP_COUNT(columns));
    for (size_t i = 0; i < json_array_size(all); i++) {
        const json_t *heartbeat = json_array_get(all, i);
        const char *const cells[] = {
            kap_json_get_cstr(heartbeat, "id"),
            kap_json_get_cstr(heartbeat, "state"),
            describe_interval(heartbeat, &interval),
            kap_json_get_cstr(heartbeat, "topic"),
            json_object_get(heartbeat, "pinged")
                ? kap_command_shorten_time(kap_json_get_cstr(heartbeat, "pinged"), &pinged)
                : "never",
            kap_command_shorten_time(kap_json_get_cstr(heartbeat, "due"), &due),
        };
        kap_text_table_add_row(table, cells);
    }
    kap_text_table_print(table, &out);
    kap_text_table_free(table);
    return kap_command_print(&out);
}

/* Calls the route `prefix` for each of the names, also after a failure. */
static int call_for_each_name(struct kap_client *c, const char *method, const char *prefix, char **names, size_t n)
{
    int code = 0;
    for (size_t i = 0; i < n; i++) {
        KAP_AUTO_BUF struct kap_buf path = { 0 };
        struct kap_error err;
        kap_buf_adds(&path, prefix);
        kap_client_escape(&path, names[i]);
        if (kap_client_call_json(c, method, path.p, NULL, NULL, &err) != KAP_OK)
            code = kap_program_report_error(&err);
    }
    return code;
}

static int delete_heartbeats(struct kap_client *c, char **names, size_t n)
{
    json_t *deleted = json_object();
    for (size_t i = 0; i < n; i++)
        json_object_set_new(deleted, names[i], json_null());
    kap_command_warn_of_lost_pages(c, "heartbeats", deleted);
    return call_for_each_name(c, "DELETE", "/alerts/heartbeats/", names, n);
}

static int run_heartbeat(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return kap_command_usage_error(err.msg);
    if (n == 1 && strcmp(args[0], "list") == 0)
        return list_heartbeats(c);
    if (n > 1 && strcmp(args[0], "ping") == 0)
        return call_for_each_name(c, "POST", "/alerts/ping/", args + 1, n - 1);
    if (n > 1 && strcmp(args[0], "delete") == 0)
        return delete_heartbeats(c, args + 1, n - 1);
    return kap_command_report_mismatch();
}

const struct kap_command kap_heartbeat_commands[] = {
    { "heartbeat", flags, run_heartbeat },
    { 0 },
};
