/* The command `kapacitor user`, which lists, adds, changes and removes the users of a server. All members of a cluster
 * share the users. Each subcommand calls the API below /users, and its function returns the exit code. */
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "client/names.h"
#include "client/output/table.h"
#include "client/program.h"
#include "commands.h"

#include <stdio.h>
#include <string.h>

#define MAX_PASSWORD_BYTES 512

static struct {
    struct kap_flag_list permissions;
    const char *type;
    bool password;
} options;

static const struct kap_flag flags[] = {
    { KAP_FLAG_STRING, "type", &options.type, "normal or admin. An admin may do everything." },
    { KAP_FLAG_LIST, "permission", &options.permissions,
      "api, respond_api, read_api, post_alerts, exec_api, file_api, config_api, write_points, backup, all or none; "
      "may be given several times. Replaces the previous permissions." },
    { KAP_FLAG_BOOL, "password", &options.password, "Ask for a new password. Each user may change their own." },
    KAP_JSON_FLAG,
    { 0 },
};

/* Reads a password from the terminal or from standard input, and sets it in `body`. */
static enum kap_status put_password(json_t *body, struct kap_error *err)
{
    char password[MAX_PASSWORD_BYTES];
    if (!kap_program_read_secret("Password: ", password, sizeof password))
        return kap_fail(err, KAP_EINVAL, "no password: type one, or give it on standard input");
    const bool valid = json_object_set_new(body, "password", json_string(password)) == 0;
    explicit_bzero(password, sizeof password);
    if (!valid)
        return kap_fail(err, KAP_EINVAL, "the password is not valid UTF-8");
    return KAP_OK;
}

/* Fills `body` with the type and the permissions from the flags, and asks for a password if `with_password` is set. */
static enum kap_status build_body(json_t *body, bool with_password, struct kap_error *err)
{
    if (options.type)
        json_object_set_new(body, "type", json_string(options.type));
    if (options.permissions.n > 0) {
        json_t *list = json_array();
        for (size_t i = 0; i < options.permissions.n; i++)
            json_array_append_new(list, json_string(options.permissions.v[i]));
        json_object_set_new(body, "permissions", list);
    }
    return with_password ? put_password(body, err) : KAP_OK;
}

/* Returns true if a user who is not an admin changes only their own password, which needs the endpoint /me/password.
 * Returns false for Kapacitor 1.x, which has no /me. */
static bool changes_own_password(struct kap_client *c, const char *name)
{
    json_t *me = NULL;
    struct kap_error ignored; /* A failure is reported by the request for the change itself. */
    const bool is_own = options.password && !options.type && !options.permissions.n &&
                        kap_client_call_json(c, "GET", "/me", NULL, &me, &ignored) == KAP_OK &&
                        kap_str_is(kap_json_get_str(me, "name"), name) && !json_is_true(json_object_get(me, "admin"));
    json_decref(me);
    return is_own;
}

/* Creates the user if `is_new` is set, and otherwise changes it. */
static int save_user(struct kap_client *c, const char *name, bool is_new)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    struct kap_error err;
    json_t *body = json_object();
    kap_buf_adds(&path, "/users");
    if (is_new) {
        json_object_set_new(body, "name", json_string(name));
    } else {
        kap_buf_addc(&path, '/');
        kap_client_escape(&path, name);
    }
    enum kap_status st = build_body(body, (is_new && strcmp(name, "anonymous") != 0) || options.password, &err);
    if (st == KAP_OK && !is_new && changes_own_password(c, name))
        st = kap_client_call_json(c, "POST", "/me/password", body, NULL, &err);
    else if (st == KAP_OK)
        st = kap_client_call_json(c, is_new ? "POST" : "PATCH", path.p, body, NULL, &err);
    json_decref(body);
    return st == KAP_OK ? 0 : kap_program_report_error(&err);
}

static void format_users(const json_t *all, struct kap_buf *out)
{
    static const struct kap_text_column columns[] = { { "Name", 0, false, false },
                                                      { "Type", 0, false, false },
                                                      { "Permissions", 0, false, false } };
    struct kap_text_table *t = kap_text_table_new(columns, KAP_COUNT(columns));
    for (size_t i = 0; i < json_array_size(all); i++) {
        const json_t *user = json_array_get(all, i), *list = json_object_get(user, "permissions");
        const char *name = json_string_value(json_object_get(user, "name"));
        const char *type = json_string_value(json_object_get(user, "type"));
        KAP_AUTO_BUF struct kap_buf permissions = { 0 };
        for (size_t k = 0; k < json_array_size(list); k++)
            kap_buf_addf(&permissions, "%s%s", k ? "," : "", json_string_value(json_array_get(list, k)));
        kap_text_table_add_row(
            t, (const char *const[]){ name ? name : "", type ? type : "", permissions.n ? permissions.p : "" });
    }
    kap_text_table_print(t, out);
    kap_text_table_free(t);
}

static int list_users(struct kap_client *c, char **patterns, size_t n)
{
    struct kap_error err;
    json_t *all;
    if (kap_command_list(c, "/users", "users", patterns, n, "", &all, &err) != KAP_OK)
        return kap_program_report_error(&err);
    if (kap_command_json)
        return kap_command_print_json(all);
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    format_users(all, &out);
    json_decref(all);
    return kap_command_print(&out);
}

/* Deletes the named users. One that does not exist causes a warning. */
static int remove_users(struct kap_client *c, char **names, size_t n)
{
    struct kap_error err;
    for (size_t i = 0; i < n; i++) {
        KAP_AUTO_BUF struct kap_buf path = { 0 };
        kap_buf_adds(&path, "/users/");
        kap_client_escape(&path, names[i]);
        if (kap_client_call_json(c, "GET", path.p, NULL, NULL, &err) == KAP_ENOTFOUND) {
            fprintf(stderr, "warning: there is no user \"%s\"\n", names[i]);
            (void)kap_names_suggest(c, KAP_STR("<users>"), "", names[i]);
        }
        if (kap_client_call_json(c, "DELETE", path.p, NULL, NULL, &err) != KAP_OK)
            return kap_program_report_error(&err);
    }
    return 0;
}

static int run_user(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return kap_command_usage_error(err.msg);
    if (n > 0 && strcmp(args[0], "list") == 0)
        return list_users(c, args + 1, n - 1);
    if (n == 2 && strcmp(args[0], "add") == 0)
        return save_user(c, args[1], true);
    if (n == 2 && strcmp(args[0], "change") == 0)
        return save_user(c, args[1], false);
    if (n > 1 && strcmp(args[0], "remove") == 0)
        return remove_users(c, args + 1, n - 1);
    return kap_command_report_mismatch();
}

const struct kap_command kap_user_commands[] = {
    { "user", flags, run_user },
    { 0 },
};
