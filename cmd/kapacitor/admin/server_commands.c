/* The commands of `kapacitor` that concern the one server that -url names, even in a cluster: `level` sets its log
 * level, `stats` prints a part of its statistics, `vars` prints all of them as JSON, and `logs` follows its log.
 * `watch` follows the log lines of one task, which come from another member if the task does not run on that server.
 * `version` prints the version of the client. */
#include "base/memory/mem.h"
#include "base/version.h"
#include "commands.h"
#include "commit.h"

#include <signal.h>
#include <stdio.h>
#include <unistd.h>

static int run_level(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    if (n != 1)
        return kap_command_usage_error("Must specify one level: debug, info or error");
    struct kap_error err;
    json_t *body = json_pack("{s:s}", "level", args[0]);
    const enum kap_status st = kap_client_call_json(c, "POST", "/loglevel", body, NULL, &err);
    json_decref(body);
    return st == KAP_OK ? 0 : kap_program_report_error(&err);
}

static const struct kap_flag stats_flags[] = { KAP_JSON_FLAG, { 0 } };

/* Returns a new object with the fields that `stats general` shows. `vars` is the response of /debug/vars. */
static json_t *general_stats_to_json(const json_t *vars)
{
    static const char *const keys[] = { "cluster_id",        "server_id",         "host",     "num_tasks",
                                        "num_enabled_tasks", "num_subscriptions", "platform", "version" };
    json_t *out = json_object();
    for (size_t i = 0; i < KAP_COUNT(keys); i++)
        json_object_set(out, keys[i], json_object_get(vars, keys[i]));
    return out;
}

/* Returns a new array for `stats ingress`, with the number of received points for each database, retention policy and
 * measurement. */
static json_t *ingress_stats_to_json(const json_t *vars)
{
    json_t *out = json_array(), *stat;
    const char *key;
    json_object_foreach(json_object_get(vars, "kapacitor"), key, stat)
    {
        const char *name = json_string_value(json_object_get(stat, "name"));
        json_t *tags = json_object_get(stat, "tags");
        if (name == NULL || strcmp(name, "ingress") != 0)
            continue;
        json_array_append_new(out, json_pack("{s:O?, s:O?, s:O?, s:O?}", "database", json_object_get(tags, "database"),
                                             "retention_policy", json_object_get(tags, "retention_policy"),
                                             "measurement", json_object_get(tags, "measurement"), "points_received",
                                             json_object_get(json_object_get(stat, "values"), "points_received")));
    }
    return out;
}

static int run_stats(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return kap_command_usage_error(err.msg);
    const bool general = n == 1 && strcmp(args[0], "general") == 0;
    if (n != 1)
        return kap_command_missing_argument("must provide a stats category");
    if (!general && strcmp(args[0], "ingress") != 0)
        return kap_command_usage_error("Must specify 'general' or 'ingress'");
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    json_t *vars = NULL;
    if (kap_client_call_json(c, "GET", "/debug/vars", NULL, &vars, &err) != KAP_OK)
        return kap_program_report_error(&err);
    if (kap_command_json) {
        json_t *shown = general ? general_stats_to_json(vars) : ingress_stats_to_json(vars);
        json_decref(vars);
        return kap_command_print_json(shown);
    }
    if (general)
        kap_format_general_stats(vars, &out);
    else
        kap_format_ingress_stats(vars, &out);
    json_decref(vars);
    return kap_command_print(&out);
}

static int run_vars(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    if (kap_client_call(c, "GET", "/debug/vars", NULL, &out, &err) != KAP_OK)
        return kap_program_report_error(&err);
    kap_buf_addc(&out, '\n');
    return kap_command_print(&out);
}

/* Prints a chunk of the streamed log at once. Returns false to end the stream if the output fails. */
static bool print_chunk(void *ctx, struct kap_str chunk)
{
    return fwrite(chunk.p, 1, chunk.n, stdout) == chunk.n && fflush(stdout) == 0;
}

/* Appends NAME=VALUE arguments to `path` as query parameters. */
static enum kap_status add_filters(char **args, size_t n, struct kap_buf *path, struct kap_error *err)
{
    for (size_t i = 0; i < n; i++) {
        const char *equals = strchr(args[i], '=');
        if (equals == NULL || strchr(equals + 1, '='))
            return kap_fail(err, KAP_EINVAL, "bad keyvalue pair: '%s'", args[i]);
        KAP_AUTO_FREE char *name = kap_strndup(args[i], (size_t)(equals - args[i]));
        kap_buf_addc(path, strchr(path->p, '?') ? '&' : '?');
        kap_client_escape(path, name);
        kap_buf_addc(path, '=');
        kap_client_escape(path, equals + 1);
    }
    return KAP_OK;
}

/* Exits successfully on a signal, which is the usual way to stop following a log. No output is lost, because each chunk
 * was flushed. */
static void on_interrupt(int signum)
{
    _exit(0);
}

/* Prints the log stream at `path`, filtered by the NAME=VALUE arguments, until it ends or is interrupted. Returns the
 * exit code. */
static int follow_log(struct kap_client *c, struct kap_buf *path, char **args, size_t n)
{
    struct kap_error err;
    signal(SIGINT, on_interrupt);
    signal(SIGTERM, on_interrupt);
    enum kap_status st = add_filters(args, n, path, &err);
    if (st == KAP_OK)
        st = kap_client_follow(c, path->p, 0, print_chunk, NULL, &err);
    return st == KAP_OK ? 0 : kap_program_report_error(&err);
}

static int run_logs(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    kap_buf_adds(&path, "/kapacitor/v1preview/logs");
    return follow_log(c, &path, args, n);
}

static int run_watch(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    if (n == 0)
        return kap_command_missing_argument("must provide task ID.");
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    kap_buf_adds(&path, "/tasks/");
    kap_client_escape(&path, args[0]);
    if (kap_client_call_json(c, "GET", path.p, NULL, NULL, NULL) == KAP_ENOTFOUND)
        fprintf(stderr, "warning: there is no task \"%s\" yet\n", args[0]);
    kap_buf_reset(&path);
    kap_buf_adds(&path, "/kapacitor/v1preview/logs?task=");
    kap_client_escape(&path, args[0]);
    return follow_log(c, &path, args + 1, n - 1);
}

static int run_version(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    kap_buf_addf(&out, "Kapacitor OSS %s (git: HEAD %s)\n", KAP_VERSION, KAP_COMMIT);
    return kap_command_print(&out);
}

const struct kap_command kap_server_commands[] = {
    { "level", NULL, run_level },
    { "stats", stats_flags, run_stats },
    { "vars", NULL, run_vars },
    { "logs", NULL, run_logs },
    { "watch", NULL, run_watch },
    { "version", NULL, run_version },
    { 0 },
};
