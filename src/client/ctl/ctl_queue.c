/* The commands of "kapacitor-ctl queue", whose functions ctl.h declares. The members of a cluster queue points on disk
 * while InfluxDB is unavailable, and keep the points that it has rejected. Each member has its own queues. The argument
 * `name` is that of an [[influxdb]] section of the configuration, and flags can narrow each command except "list" to
 * one database or retention policy.
 *
 * "list" prints an overview of the queues, and "show" their details. "retry" sends the queued and rejected points at
 * once, "pause" stops sending, and "resume" continues it. "drop" deletes the queued points, and "export" prints them as
 * line protocol; with the flag -refused, these two act on the rejected points instead. "export" covers only the member
 * that -url names, and the other commands cover all members. */
#include "client/ctl/ctl.h"

#include "client/output/format.h"

#include <stdio.h>
#include <string.h>

struct kap_ctl_queue_flags kap_ctl_queue_flags;

/* Appends a query parameter to the path, unless `value` is NULL. */
static void add_parameter(struct kap_buf *path, const char *name, const char *value)
{
    if (!value)
        return;
    kap_buf_addf(path, "%c%s=", strchr(path->p, '?') ? '&' : '?', name);
    kap_client_escape(path, value);
}

/* Builds /influxdb/queues/NAME, followed by `suffix` and the parameters for -database and -policy. */
static void build_path(const char *name, const char *suffix, struct kap_buf *path)
{
    kap_buf_adds(path, "/influxdb/queues/");
    kap_client_escape(path, name);
    kap_buf_adds(path, suffix);
    add_parameter(path, "database", kap_ctl_queue_flags.database);
    add_parameter(path, "retention-policy", kap_ctl_queue_flags.policy);
}

enum kap_status kap_ctl_queue_list(struct kap_client *c, const char *argument, struct kap_error *err)
{
    json_t *response = NULL;
    (void)argument;
    KAP_TRY(kap_client_call_json(c, "GET", "/influxdb/queues", NULL, &response, err));
    return kap_ctl_show(response, kap_format_queues, err);
}

/* Returns whether the queue's JSON member `key` equals `value`. A NULL value matches any queue. */
static bool has_value(const json_t *queue, const char *key, const char *value)
{
    const char *actual = json_string_value(json_object_get(queue, key));
    return !value || (actual && strcmp(actual, value) == 0);
}

enum kap_status kap_ctl_queue_show(struct kap_client *c, const char *name, struct kap_error *err)
{
    json_t *response = NULL, *queue, *chosen = json_array();
    size_t i;
    enum kap_status st = kap_client_call_json(c, "GET", "/influxdb/queues", NULL, &response, err);
    json_array_foreach(json_object_get(response, "queues"), i, queue)
    {
        if (has_value(queue, "cluster", name) && has_value(queue, "database", kap_ctl_queue_flags.database) &&
            has_value(queue, "retention-policy", kap_ctl_queue_flags.policy))
            json_array_append(chosen, queue);
    }
    json_decref(response);
    if (st == KAP_OK && json_array_size(chosen) == 0)
        st = kap_fail(err, KAP_ENOTFOUND, "nothing was written to an InfluxDB of the name '%s'; see queue list", name);
    if (st == KAP_OK)
        return kap_ctl_show(json_pack("{s:o}", "queues", chosen), kap_format_queue_details, err);
    json_decref(chosen);
    return st;
}

/* Posts an action ("retry", "pause" or "resume") to the chosen queues. */
static enum kap_status post_action(struct kap_client *c, const char *name, const char *action, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    json_t *body = json_pack("{s:s}", "action", action);
    build_path(name, "", &path);
    const enum kap_status st = kap_client_call_json(c, "POST", path.p, body, NULL, err);
    json_decref(body);
    return st == KAP_OK ? kap_ctl_print_success(err) : st;
}

enum kap_status kap_ctl_queue_retry(struct kap_client *c, const char *name, struct kap_error *err)
{
    return post_action(c, name, "retry", err);
}

enum kap_status kap_ctl_queue_pause(struct kap_client *c, const char *name, struct kap_error *err)
{
    return post_action(c, name, "pause", err);
}

enum kap_status kap_ctl_queue_resume(struct kap_client *c, const char *name, struct kap_error *err)
{
    return post_action(c, name, "resume", err);
}

enum kap_status kap_ctl_queue_drop(struct kap_client *c, const char *name, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    build_path(name, "", &path);
    add_parameter(&path, "before", kap_ctl_queue_flags.before);
    add_parameter(&path, "refused", kap_ctl_queue_flags.refused ? "true" : NULL);
    KAP_TRY(kap_client_call(c, "DELETE", path.p, NULL, NULL, err));
    return kap_ctl_print_success(err);
}

/* Writes a piece of a streamed response to standard output. Returns false on failure. */
static bool print_piece(void *ctx, struct kap_str piece)
{
    (void)ctx;
    return fwrite(piece.p, 1, piece.n, stdout) == piece.n;
}

enum kap_status kap_ctl_queue_export(struct kap_client *c, const char *name, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    build_path(name, "/lines", &path);
    add_parameter(&path, "refused", kap_ctl_queue_flags.refused ? "true" : NULL);
    KAP_TRY(kap_client_follow(c, path.p, 0, print_piece, NULL, err));
    return fflush(stdout) == 0 ? KAP_OK : kap_fail(err, KAP_EIO, "cannot write to standard output");
}
