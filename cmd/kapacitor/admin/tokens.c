/* The command `kapacitor token`, which lists, adds, extends, hands over and revokes API tokens. A token is a named,
 * expiring credential of a user, which programs use instead of a password. It is valid on all members of a cluster.
 * Each subcommand calls the API below /tokens, and its function returns the exit code. */
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "client/output/table.h"
#include "client/program.h"
#include "commands.h"

#include <stdio.h>

static struct {
    struct kap_flag_list permissions;
    const char *user, *duration;
} options;

static const struct kap_flag flags[] = {
    { KAP_FLAG_STRING, "for", &options.duration, "How long the token is valid from now. Default: 90d." },
    { KAP_FLAG_LIST, "permission", &options.permissions,
      "Limit the token to this permission; may be given several times. Default: all of its user." },
    { KAP_FLAG_STRING, "user", &options.user, "For admins: the user whose tokens are meant." },
    KAP_JSON_FLAG,
    { 0 },
};

/* Creates a token and prints it. The server shows its value only this once. */
static int add_token(struct kap_client *c, const char *name)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    json_t *token = NULL, *permissions = options.permissions.n ? json_array() : NULL;
    for (size_t i = 0; i < options.permissions.n; i++)
        json_array_append_new(permissions, json_string(options.permissions.v[i]));
    json_t *body = json_pack("{s:s, s:s*, s:s*, s:o*}", "name", name, "user", options.user, "duration",
                             options.duration, "permissions", permissions);
    const enum kap_status st = body ? kap_client_call_json(c, "POST", "/tokens", body, &token, &err)
                                    : kap_fail(&err, KAP_EINVAL, "an argument is not valid UTF-8");
    json_decref(body);
    if (st != KAP_OK)
        return kap_program_report_error(&err);
    if (kap_command_json)
        return kap_command_print_json(token);
    fprintf(stderr, "The token is shown only now, and expires at %s. The clients read it from KAPACITOR_TOKEN.\n",
            kap_json_get_cstr(token, "expires"));
    kap_buf_addf(&out, "%s\n", kap_json_get_cstr(token, "token"));
    json_decref(token);
    return kap_command_print(&out);
}

/* Appends the API path of the token `name`, or of the list if `name` is NULL, for the user in -user. */
static void write_path(const char *name, struct kap_buf *path)
{
    kap_buf_adds(path, name ? "/tokens/" : "/tokens");
    if (name)
        kap_client_escape(path, name);
    if (options.user) {
        kap_buf_adds(path, "?user=");
        kap_client_escape(path, options.user);
    }
}

/* Extends the token, or gives it to `owner` unless that is NULL. */
static int change_token(struct kap_client *c, const char *name, const char *owner)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 }, out = { 0 };
    json_auto_t *body = json_object(), *token = NULL;
    struct kap_error err;
    if (options.duration)
        json_object_set_new(body, "duration", kap_json_tree_str(kap_str(options.duration)));
    if (owner)
        json_object_set_new(body, "owner", kap_json_tree_str(kap_str(owner)));
    write_path(name, &path);
    if (kap_client_call_json(c, "PATCH", path.p, body, &token, &err) != KAP_OK)
        return kap_program_report_error(&err);
    if (kap_command_json)
        return kap_command_print_json(json_incref(token));
    if (owner)
        kap_buf_addf(&out, "The token %s belongs to %s.\n", name, kap_json_get_cstr(token, "user"));
    else
        kap_buf_addf(&out, "The token %s expires at %s.\n", name, kap_json_get_cstr(token, "expires"));
    return kap_command_print(&out);
}

static void add_row(struct kap_text_table *table, const json_t *token)
{
    KAP_AUTO_BUF struct kap_buf permissions = { 0 };
    const json_t *list = json_object_get(token, "permissions");
    for (size_t i = 0; i < json_array_size(list); i++)
        kap_buf_addf(&permissions, "%s%s", i ? "," : "", kap_json_text(json_array_get(list, i)).p);
    const char *const cells[] = {
        kap_json_get_cstr(token, "user"),
        kap_json_get_cstr(token, "name"),
        json_is_true(json_object_get(token, "expired")) ? "expired" : kap_json_get_cstr(token, "expires"),
        json_is_true(json_object_get(token, "admin")) ? "admin" : kap_buf_str(&permissions).p,
    };
    kap_text_table_add_row(table, cells);
}

static int list_tokens(struct kap_client *c)
{
    static const struct kap_text_column columns[] = { { "User" }, { "Name" }, { "Expires" }, { "Permissions" } };
    KAP_AUTO_BUF struct kap_buf path = { 0 }, out = { 0 };
    struct kap_error err;
    json_t *response;
    write_path(NULL, &path);
    if (kap_client_call_json(c, "GET", path.p, NULL, &response, &err) != KAP_OK)
        return kap_program_report_error(&err);
    json_t *tokens = json_incref(json_object_get(response, "tokens"));
    json_decref(response);
    if (kap_command_json)
        return kap_command_print_json(tokens);
    struct kap_text_table *table = kap_text_table_new(columns, KAP_COUNT(columns));
    for (size_t i = 0; i < json_array_size(tokens); i++)
        add_row(table, json_array_get(tokens, i));
    kap_text_table_print(table, &out);
    kap_text_table_free(table);
    json_decref(tokens);
    return kap_command_print(&out);
}

/* Revokes the named tokens. It continues after a failure, so that one wrong name does not leave the other tokens
 * valid. */
static int revoke_tokens(struct kap_client *c, char **names, size_t n)
{
    int code = 0;
    for (size_t i = 0; i < n; i++) {
        KAP_AUTO_BUF struct kap_buf path = { 0 };
        struct kap_error err;
        write_path(names[i], &path);
        if (kap_client_call_json(c, "DELETE", path.p, NULL, NULL, &err) != KAP_OK)
            code = kap_program_report_error(&err);
    }
    return code;
}

static int run_command(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return kap_command_usage_error(err.msg);
    if (n == 1 && strcmp(args[0], "list") == 0)
        return list_tokens(c);
    if (n == 2 && strcmp(args[0], "add") == 0)
        return add_token(c, args[1]);
    if (n == 2 && strcmp(args[0], "extend") == 0)
        return change_token(c, args[1], NULL);
    if (n == 3 && strcmp(args[0], "give") == 0)
        return change_token(c, args[1], args[2]);
    if (n > 1 && strcmp(args[0], "revoke") == 0)
        return revoke_tokens(c, args + 1, n - 1);
    return kap_command_report_mismatch();
}

const struct kap_command kap_token_commands[] = {
    { "token", flags, run_command },
    { 0 },
};
