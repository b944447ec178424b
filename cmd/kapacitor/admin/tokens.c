/* The command `kapacitor token`, which lists, adds, extends, rotates and revokes API tokens. A token is a named
 * credential of a user or of the site, which programs use instead of a password. It is valid on all members of a
 * cluster. Each subcommand calls the API below /tokens, and its function returns the exit code. */
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "client/output/table.h"
#include "client/program.h"
#include "commands.h"

#include <stdio.h>
#include <unistd.h>

static struct {
    struct kap_flag_list permissions;
    const char *user, *duration, *overlap;
} options;

static const struct kap_flag flags[] = {
    { KAP_FLAG_STRING, "for", &options.duration,
      "How long the token is valid from now. Default: 90d, or forever if it only writes or posts." },
    { KAP_FLAG_LIST, "permission", &options.permissions,
      "Required: write_points, post_alerts, api, backup, admin, or another of 'user add'; may be given several "
      "times." },
    { KAP_FLAG_STRING, "overlap", &options.overlap,
      "How long the old secret stays valid; 0 ends it now. Default: 1d." },
    { KAP_FLAG_STRING, "user", &options.user, "For admins: the user who has or has created the tokens." },
    KAP_JSON_FLAG,
    { 0 },
};

static bool is_for_writer(const json_t *token)
{
    const json_t *list = json_object_get(token, "permissions");
    for (size_t i = 0; i < json_array_size(list); i++)
        if (kap_str_is(kap_json_text(json_array_get(list, i)), "write_points"))
            return strcmp(kap_json_get_cstr(token, "user"), "(site)") == 0;
    return false;
}

/* Prints a token's new secret, which the server shows only this once. Standard output has nothing else, so that a
 * script can capture it. The lines for Telegraf have the secret only on a terminal, because standard error often goes
 * to a log. */
static int print_secret(const struct kap_client *c, json_t *token)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    const char *secret = kap_json_get_cstr(token, "token"), *expiry = kap_json_get_cstr(token, "expires");
    if (kap_command_json)
        return kap_command_print_json(json_incref(token));
    fprintf(stderr, "The token is shown only now, and %s%s. ", *expiry ? "expires at " : "does not expire", expiry);
    if (is_for_writer(token))
        fprintf(stderr,
                "Add these lines to telegraf.conf, with a URL at which Telegraf reaches the server:\n\n"
                "[[outputs.influxdb_v2]]\n"
                "  urls = [\"%s\"]\n"
                "  token = \"%s\"\n"
                "  organization = \"any\"\n"
                "  bucket = \"telegraf/autogen\"\n\n",
                kap_client_get_url(c), isatty(STDOUT_FILENO) && isatty(STDERR_FILENO) ? secret : "TOKEN");
    else
        fputs("The clients read it from KAPACITOR_TOKEN.\n", stderr);
    kap_buf_addf(&out, "%s\n", secret);
    return kap_command_print(&out);
}

static int add_token(struct kap_client *c, const char *name)
{
    json_auto_t *token = NULL;
    struct kap_error err;
    if (options.permissions.n == 0)
        return kap_command_usage_error(
            "a token needs -permission, such as write_points, post_alerts, api, backup or admin");
    json_t *permissions = json_array();
    for (size_t i = 0; i < options.permissions.n; i++)
        json_array_append_new(permissions, json_string(options.permissions.v[i]));
    json_t *body = json_pack("{s:s, s:s*, s:s*, s:o}", "name", name, "user", options.user, "duration", options.duration,
                             "permissions", permissions);
    const enum kap_status st = body ? kap_client_call_json(c, "POST", "/tokens", body, &token, &err)
                                    : kap_fail(&err, KAP_EINVAL, "an argument is not valid UTF-8");
    json_decref(body);
    return st == KAP_OK ? print_secret(c, token) : kap_program_report_error(&err);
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

static int rotate_token(struct kap_client *c, const char *name)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    json_auto_t *body = json_object(), *token = NULL;
    struct kap_error err;
    if (options.overlap)
        json_object_set_new(body, "overlap", kap_json_tree_str(kap_str(options.overlap)));
    write_path(name, &path);
    if (kap_client_call_json(c, "POST", path.p, body, &token, &err) != KAP_OK)
        return kap_program_report_error(&err);
    if (!options.overlap && !kap_command_json)
        fputs("The old secret stays valid for a day.\n", stderr);
    return print_secret(c, token);
}

static int extend_token(struct kap_client *c, const char *name)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 }, out = { 0 };
    json_auto_t *body = json_object(), *token = NULL;
    struct kap_error err;
    if (options.duration)
        json_object_set_new(body, "duration", kap_json_tree_str(kap_str(options.duration)));
    write_path(name, &path);
    if (kap_client_call_json(c, "PATCH", path.p, body, &token, &err) != KAP_OK)
        return kap_program_report_error(&err);
    if (kap_command_json)
        return kap_command_print_json(json_incref(token));
    if (!json_object_get(token, "expires"))
        kap_buf_addf(&out, "The token %s does not expire.\n", name);
    else
        kap_buf_addf(&out, "The token %s expires at %s.\n", name, kap_json_get_cstr(token, "expires"));
    return kap_command_print(&out);
}

static void add_row(struct kap_text_table *table, const json_t *token)
{
    KAP_AUTO_BUF struct kap_buf user = { 0 }, name = { 0 }, permissions = { 0 };
    const char *maker = kap_json_get_cstr(token, "created-by"), *expiry = kap_json_get_cstr(token, "expires");
    kap_buf_addf(&user, "%s%s%s", kap_json_get_cstr(token, "user"), *maker ? " by " : "", maker);
    kap_buf_addf(&name, "%s%s", kap_json_get_cstr(token, "name"),
                 json_object_get(token, "replaced") ? " (old secret)" : "");
    const json_t *list = json_object_get(token, "permissions");
    for (size_t i = 0; i < json_array_size(list); i++)
        kap_buf_addf(&permissions, "%s%s", i ? "," : "", kap_json_text(json_array_get(list, i)).p);
    const char *const cells[] = {
        user.p,
        name.p,
        json_is_true(json_object_get(token, "expired")) ? "expired"
        : *expiry                                       ? expiry
                                                        : "never",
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
        return extend_token(c, args[1]);
    if (n == 2 && strcmp(args[0], "rotate") == 0)
        return rotate_token(c, args[1]);
    if (n > 1 && strcmp(args[0], "revoke") == 0)
        return revoke_tokens(c, args + 1, n - 1);
    return kap_command_report_mismatch();
}

const struct kap_command kap_token_commands[] = {
    { "token", flags, run_command },
    { 0 },
};
