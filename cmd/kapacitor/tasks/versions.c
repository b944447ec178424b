/* The command `kapacitor task versions`, which lists the stored versions of a task: who changed it, when and why. With
 * -script it prints the script of one version, and with -restore it makes an earlier version the current one, on all
 * members of a cluster. */
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/gotime.h"
#include "client/output/table.h"
#include "commands.h"

static struct {
    const char *script, *restore, *note;
} options;

/* Appends an RFC 3339 time in UTC and without seconds, as in "2026-12-22 10:04". */
static void add_time(struct kap_buf *out, const char *time)
{
    int64_t time_ns;
    if (kap_time_parse_rfc3339(kap_str(time), &time_ns, NULL) == KAP_OK)
        kap_time_format(out, time_ns, KAP_STR("2006-01-02 15:04"));
}

/* Prints the list of versions, releases `response`, and returns the exit code. */
static int print_list(json_t *response)
{
    static const struct kap_text_column columns[] = { { "Version", 8, false, false },
                                                      { "Since (UTC)", 17, false, false },
                                                      { "Who", 3, false, false },
                                                      { "Why", 0, false, false } };
    if (kap_command_json)
        return kap_command_print_json(response);
    const json_t *versions = json_object_get(response, "versions");
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    for (size_t i = 0; i < json_array_size(versions); i++) {
        const json_t *v = json_array_get(versions, i);
        KAP_AUTO_BUF struct kap_buf number = { 0 };
        KAP_AUTO_BUF struct kap_buf time = { 0 };
        kap_buf_addf(&number, "%lld", (long long)json_integer_value(json_object_get(v, "version")));
        add_time(&time, kap_json_get_cstr(v, "time"));
        const char *who = *kap_json_get_cstr(v, "user") ? kap_json_get_cstr(v, "user")
                                                        : kap_json_get_cstr(v, "program");
        kap_text_table_add_row(
            t, (const char *const[]){ number.p, kap_buf_str(&time).p, who, kap_json_get_cstr(v, "note") });
    }
    kap_text_table_print(t, &out);
    kap_text_table_free(t);
    json_decref(response);
    return kap_command_print(&out);
}

/* Prints the script of a version, releases `version`, and returns the exit code. */
static int print_script(json_t *version)
{
    if (kap_command_json)
        return kap_command_print_json(version);
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    kap_buf_adds(&out, kap_json_get_cstr(version, "script"));
    if (out.n && out.p[out.n - 1] != '\n')
        kap_buf_addc(&out, '\n');
    json_decref(version);
    return kap_command_print(&out);
}

/* Restores the version in -restore for the task at the API path `path`, and reloads the task. This creates a new
 * version. */
static enum kap_status restore_version(struct kap_client *c, const char *path, struct kap_error *err)
{
    char *end;
    const long number = strtol(options.restore, &end, 10);
    if (*end || number <= 0)
        return kap_fail(err, KAP_EINVAL, "-restore wants the number of a version, not \"%s\"", options.restore);
    json_t *body = json_pack("{s:I, s:b, s:s}", "restore-version", (json_int_t)number, "reload", 1, "note",
                             options.note ? options.note : "");
    if (!options.note)
        json_object_set_new(body, "note", json_sprintf("version %ld again", number));
    const enum kap_status st = kap_client_call_json(c, "PATCH", path, body, NULL, err);
    json_decref(body);
    return st;
}

static int run_versions(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    json_t *response = NULL;
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return kap_command_usage_error(err.msg);
    if (n != 1)
        return kap_command_usage_error("Must specify one task ID");
    if (options.note && !options.restore)
        return kap_command_usage_error("-note goes with -restore.");
    kap_buf_adds(&path, "/tasks/");
    kap_client_escape(&path, args[0]);
    if (options.restore && restore_version(c, path.p, &err) != KAP_OK)
        return kap_program_report_error(&err);
    kap_buf_adds(&path, "/versions");
    if (options.script) {
        kap_buf_addc(&path, '/');
        kap_client_escape(&path, options.script);
    }
    if (kap_client_call_json(c, "GET", path.p, NULL, &response, &err) != KAP_OK)
        return kap_program_report_error(&err);
    return options.script ? print_script(response) : print_list(response);
}

static const struct kap_flag flags[] = {
    { KAP_FLAG_STRING, "script", &options.script, "Print the script of this version." },
    { KAP_FLAG_STRING, "restore", &options.restore, "Use this version again. It becomes a new version." },
    { KAP_FLAG_STRING, "note", &options.note, "With -restore: the reason." },
    KAP_JSON_FLAG,
    { 0 },
};

const struct kap_command kap_version_commands[] = {
    { "versions", flags, run_versions },
    { 0 },
};
