/* The commands `kapacitor deliveries` and `dead-letters`, for notifications that have not arrived.
 *
 * A "delivery" is the sending of one alert event to one handler; `deliveries` lists those that are pending. A "dead
 * letter" is a delivery that has failed permanently; `dead-letters` lists them, replays them (sends them again) or
 * deletes them. Both commands cover all members of a cluster, through the member that -url names. */
#include "base/memory/mem.h"
#include "base/encoding/json_member.h"
#include "client/output/table.h"
#include "commands.h"

static const struct kap_flag json_flags[] = { KAP_JSON_FLAG, { 0 } };

enum { MAX_COLUMNS = 8 }; /* The most columns that list_as_table() supports. */

/* Warns about each member of the cluster that did not respond, and whose entries the list `name` therefore lacks. */
static void warn_about_missing_members(const json_t *response, const char *name)
{
    const json_t *missing = json_object_get(response, "missing");
    for (size_t i = 0; i < json_array_size(missing); i++)
        fprintf(stderr, "warning: the %s of member %s are left out until it answers: %s\n", name,
                kap_json_get_cstr(json_array_get(missing, i), "member"),
                kap_json_get_cstr(json_array_get(missing, i), "error"));
}

/* Fetches the list /alerts/`name` and prints it as JSON or as a table, in which each of the `n` columns shows the field
 * in `keys` at its index. Returns the exit code. */
static int list_as_table(struct kap_client *c, const char *name, const struct kap_text_column *columns,
                         const char *const *keys, size_t n)
{
    struct kap_error err;
    json_t *response = NULL, *item;
    size_t i;
    KAP_AUTO_FREE char *path = kap_asprintf("/alerts/%s", name);
    if (kap_client_call_json(c, "GET", path, NULL, &response, &err) != KAP_OK)
        return kap_program_report_error(&err);
    warn_about_missing_members(response, name);
    if (kap_command_json) {
        json_t *all = json_incref(json_object_get(response, name));
        json_decref(response);
        return kap_command_print_json(all);
    }
    struct kap_text_table *t = kap_text_table_new(columns, n);
    json_array_foreach(json_object_get(response, name), i, item)
    {
        char numbers[MAX_COLUMNS][24];
        KAP_AUTO_BUF struct kap_buf time = { 0 };
        const char *cells[MAX_COLUMNS];
        for (size_t k = 0; k < n; k++) {
            const json_t *v = json_object_get(item, keys[k]);
            snprintf(numbers[k], sizeof numbers[k], "%lld", (long long)json_integer_value(v));
            cells[k] = json_is_string(v) ? json_string_value(v) : json_is_integer(v) ? numbers[k] : "";
            if (strcmp(keys[k], "time") == 0 || strcmp(keys[k], "since") == 0)
                cells[k] = kap_command_shorten_time(cells[k], &time);
        }
        kap_text_table_add_row(t, cells);
    }
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    kap_text_table_print(t, &out);
    kap_text_table_free(t);
    json_decref(response);
    return kap_command_print(&out);
}

static int list_dead_letters(struct kap_client *c)
{
    static const struct kap_text_column columns[] = {
        { "ID", 0, false, false },      { "Time", 0, false, false },  { "Topic", 0, false, false },
        { "Handler", 0, false, false }, { "Event", 0, false, false }, { "Level", 0, false, false },
        { "Error", 0, false, false },
    };
    static const char *const keys[] = { "id", "time", "topic", "handler", "event", "level", "error" };
    return list_as_table(c, "dead-letters", columns, keys, KAP_COUNT(columns));
}

static int run_deliveries(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    static const struct kap_text_column columns[] = {
        { "Topic", 0, false, false },    { "Handler", 0, false, false }, { "Event", 0, false, false },
        { "Level", 0, false, false },    { "State", 0, false, false },   { "Since", 0, false, false },
        { "Attempts", 0, false, false }, { "Error", 0, false, false },
    };
    static const char *const keys[] = { "topic", "handler", "event", "level", "state", "since", "attempts", "error" };
    struct kap_error err;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return kap_command_usage_error(err.msg);
    return n ? kap_command_usage_error("Takes no arguments")
             : list_as_table(c, "deliveries", columns, keys, KAP_COUNT(columns));
}

/* Replays the dead letter with the ID `letter` if `replay` is set, and otherwise deletes it. */
static enum kap_status replay_or_delete(struct kap_client *c, const char *letter, bool replay, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    kap_buf_adds(&path, "/alerts/dead-letters/");
    kap_client_escape(&path, letter);
    kap_buf_adds(&path, replay ? "/replay" : "");
    return kap_client_call_json(c, replay ? "POST" : "DELETE", path.p, NULL, NULL, err);
}

/* Replays or deletes all dead letters, except those that are being replayed. Stops at the first failure. */
static enum kap_status replay_or_delete_all(struct kap_client *c, bool replay, struct kap_error *err)
{
    json_t *response = NULL, *letter;
    size_t i;
    KAP_TRY(kap_client_call_json(c, "GET", "/alerts/dead-letters", NULL, &response, err));
    warn_about_missing_members(response, "dead-letters");
    enum kap_status st = KAP_OK;
    json_array_foreach(json_object_get(response, "dead-letters"), i, letter)
    {
        KAP_AUTO_FREE char *number = kap_asprintf("%lld", (long long)json_integer_value(json_object_get(letter, "id")));
        if (st == KAP_OK && !json_is_true(json_object_get(letter, "replaying")))
            st = replay_or_delete(c, number, replay, err);
    }
    json_decref(response);
    return st;
}

static int run_dead_letters(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return kap_command_usage_error(err.msg);
    if (n == 1 && strcmp(args[0], "list") == 0)
        return list_dead_letters(c);
    const bool replay = n > 1 && strcmp(args[0], "replay") == 0;
    if (!replay && !(n > 1 && strcmp(args[0], "delete") == 0))
        return kap_command_report_mismatch();
    enum kap_status st = KAP_OK;
    if (n == 2 && strcmp(args[1], "all") == 0)
        st = replay_or_delete_all(c, replay, &err);
    else
        for (size_t i = 1; i < n && st == KAP_OK; i++)
            st = replay_or_delete(c, args[i], replay, &err);
    return st == KAP_OK ? 0 : kap_program_report_error(&err);
}

const struct kap_command kap_delivery_commands[] = {
    { "deliveries", json_flags, run_deliveries },
    { "dead-letters", json_flags, run_dead_letters },
    { 0 },
};
