/* The commands "kapacitor-ctl crash list" and "crash retry", whose functions ctl.h declares. A server records its
 * crashes with the "work" that it was doing, such as a task, a handler or a file. Work that makes it crash is
 * "quarantined", which means that it is not run any more. "list" shows the crashes and the quarantined work of the
 * whole cluster, and "retry" lifts the quarantine of one piece of work. */
#include "client/ctl/ctl.h"

#include "base/memory/mem.h"
#include "base/threads/activity.h"
#include "client/output/table.h"

#include <stdio.h>

/* Returns the text of a JSON string, or "" for any other value or NULL. */
static const char *get_text(const json_t *v)
{
    return json_is_string(v) ? json_string_value(v) : "";
}

/* Appends a table of the crashes, followed by the names of the quarantined work. */
static void format_crashes(const json_t *response, struct kap_buf *out)
{
    static const struct kap_text_column columns[] = { { "Time" }, { "Host" }, { "Version" }, { "Work" }, { "Cause" } };
    const json_t *crashes = json_object_get(response, "crashes"),
                 *quarantined = json_object_get(response, "quarantined");
    if (json_array_size(crashes) == 0) {
        kap_buf_adds(out, "No member has crashed.\n");
        return;
    }
    struct kap_text_table *table = kap_text_table_new(columns, KAP_COUNT(columns));
    for (size_t i = 0; i < json_array_size(crashes); i++) {
        const json_t *crash = json_array_get(crashes, i);
        kap_text_table_add_row(table, (const char *[]){ get_text(json_object_get(crash, "time")),
                                                        get_text(json_object_get(crash, "host")),
                                                        get_text(json_object_get(crash, "version")),
                                                        get_text(json_array_get(json_object_get(crash, "work"), 0)),
                                                        get_text(json_object_get(crash, "cause")) });
    }
    kap_text_table_print(table, out);
    kap_text_table_free(table);
    kap_buf_adds(out, json_array_size(quarantined) ? "\nQuarantined:\n" : "\nNothing is quarantined.\n");
    for (size_t i = 0; i < json_array_size(quarantined); i++)
        kap_buf_addf(out, "  %s\n", get_text(json_array_get(quarantined, i)));
}

enum kap_status kap_ctl_crash_list(struct kap_client *c, const char *argument, struct kap_error *err)
{
    json_t *response = NULL;
    KAP_TRY(kap_client_call_json(c, "GET", "/crashes", NULL, &response, err));
    return kap_ctl_show(response, format_crashes, err);
}

enum kap_status kap_ctl_crash_retry(struct kap_client *c, const char *work, struct kap_error *err)
{
    json_t *body = json_pack("{s:s}", "work", work);
    if (!body)
        return kap_fail(err, KAP_EINVAL, "the name is not UTF-8; see crash list");
    const enum kap_status st = kap_client_call_json(c, "POST", "/crashes/retry", body, NULL, err);
    json_decref(body);
    if (st == KAP_OK && kap_work_name_is(work, KAP_WORK_FILE))
        fputs("The server uses the file again at its next start.\n", stderr);
    return st == KAP_OK ? kap_ctl_print_success(err) : st;
}
