/* The command `kapacitor incident list` (see incidents.h), which lists the open incidents of the whole cluster, and
 * with -last also those that have ended. An "incident" is a group of alerts that belong together. */
#include "alerts/incidents.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "client/output/table.h"

json_int_t kap_incident_count_unsilenced(const json_t *incident)
{
    return kap_json_get_int(incident, "open") - kap_json_get_int(incident, "silenced");
}

/* Appends the incident's state in the words of `alert list`, or "1 of 7 acknowledged". */
static void add_state(struct kap_buf *out, const json_t *incident)
{
    const char *state = kap_json_get_cstr(incident, "state");
    const json_int_t acknowledged = kap_json_get_int(incident, "acknowledged");
    if (acknowledged > 0 && acknowledged < kap_incident_count_unsilenced(incident))
        kap_buf_addf(out, "%lld of %lld acknowledged", acknowledged, kap_incident_count_unsilenced(incident));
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

int kap_alerts_list_incidents(struct kap_client *c, const char *last)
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
                                      get_current_level(incident),
                                      kap_command_shorten_time(begun, &since),
                                      kap_buf_str(&state).p,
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
