/* The command `kapacitor audit list`, which lists the server's audit log: who changed which definition, when, and how.
 * Members copy each other's records, so the log covers the whole cluster. The flags become parameters of GET /audit. */
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/text/printable.h"
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "commands.h"

#include <stdio.h>

/* The default of -last: how far back changes are listed. */
#define DEFAULT_LAST_NS (7 * 24 * KAP_HOUR)

/* The values of the flags. Each is NULL if the flag is not given. */
static const char *last, *user, *kind, *id, *limit;
static const struct kap_flag flags[] = {
    { KAP_FLAG_STRING, "last", &last, "How far back changes are listed. Default: 7d." },
    { KAP_FLAG_STRING, "user", &user, "Only changes by this user." },
    { KAP_FLAG_STRING, "kind", &kind,
      "Only changes of this kind: task, template, handler, silence, inhibition, heartbeat, retirement, config, user, "
      "database, "
      "on-call, or "
      "the first part "
      "of a request's path, such as cluster or storage." },
    { KAP_FLAG_STRING, "id", &id, "Only changes of this ID." },
    { KAP_FLAG_STRING, "limit", &limit, "How many changes are listed, the newest first. Default: 100." },
    KAP_JSON_FLAG,
    { 0 },
};

/* Appends a query parameter to `path`, unless `value` is NULL. */
static void add_parameter(struct kap_buf *path, const char *name, const char *value)
{
    if (!value)
        return;
    kap_buf_addf(path, "&%s=", name);
    kap_client_escape(path, value);
}

/* Appends one line that describes the change, followed by the indented lines of its diff. */
static void write_change(const json_t *change, struct kap_buf *out)
{
    const char *who = kap_json_get_cstr(change, "user"), *from = kap_json_get_cstr(change, "address");
    KAP_AUTO_BUF struct kap_buf time = { 0 }, head = { 0 };
    kap_buf_addf(&head, "%s %s%s%s %s by %s%s%s at %s",
                 kap_command_shorten_time(kap_json_get_cstr(change, "time"), &time), kap_json_get_cstr(change, "kind"),
                 *kap_json_get_cstr(change, "id") ? " " : "", kap_json_get_cstr(change, "id"),
                 kap_json_get_cstr(change, "change"), *who ? who : "(unknown)", *from ? " from " : "", from,
                 kap_json_get_cstr(change, "host"));
    kap_add_printable(out, kap_buf_str(&head));
    for (const char *line = kap_json_get_cstr(change, "difference"); *line;) {
        const size_t n = strcspn(line, "\n");
        kap_buf_adds(out, "\n    ");
        kap_add_printable(out, kap_strn(line, n));
        line += n + (line[n] != '\0');
    }
    kap_buf_addc(out, '\n');
}

static int run_audit(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 }, out = { 0 };
    struct kap_error err;
    int64_t last_ns = DEFAULT_LAST_NS;
    json_t *response, *change;
    size_t i;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return kap_command_usage_error(err.msg);
    if (n > 0)
        return kap_command_usage_error("Takes no arguments");
    if (last && (kap_duration_parse_influx(kap_str(last), &last_ns, NULL) != KAP_OK || last_ns <= 0))
        return kap_command_usage_error("-last must be a duration like 24h or 7d");
    kap_buf_adds(&path, "/audit?from=");
    kap_time_rfc3339nano(&path, kap_clock_wall(&kap_clock_system) - last_ns);
    add_parameter(&path, "user", user);
    add_parameter(&path, "kind", kind);
    add_parameter(&path, "id", id);
    add_parameter(&path, "limit", limit);
    if (kap_client_call_json(c, "GET", path.p, NULL, &response, &err) != KAP_OK)
        return kap_program_report_error(&err);
    json_array_foreach(json_object_get(response, "missing"), i, change)
    {
        fprintf(stderr, "warning: the latest records of member %s may be missing: %s\n",
                kap_json_get_cstr(change, "member"), kap_json_get_cstr(change, "error"));
    }
    if (kap_command_json) {
        json_t *all = json_incref(json_object_get(response, "changes"));
        json_decref(response);
        return kap_command_print_json(all);
    }
    json_array_foreach(json_object_get(response, "changes"), i, change) write_change(change, &out);
    json_decref(response);
    return kap_command_print(&out);
}

const struct kap_command kap_audit_commands[] = {
    { "audit", flags, run_audit },
    { 0 },
};
