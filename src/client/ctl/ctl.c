/* Dispatches the cluster commands (ctl.h), and implements the short ones.
 *
 * In this file, "member list", "status", "topic owners" and "task placement" show the members, the cluster's health,
 * who delivers alerts, and where tasks run. "gossip-key show" prints the asked member's gossip key. The others concern
 * the whole cluster: "member remove" removes a member, and "gossip-key rotate" replaces the key. "forwarding" lists or
 * sets the databases whose writes a member refuses while it is in a minority, and "equal-points" lists or sets how
 * often equal points count in a database. */
#include "client/ctl/ctl.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/numbers/uuid.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "client/member.h"
#include "client/output/format.h"
#include "client/program.h"

#include <assert.h>
#include <stdio.h>

/* The exit code when "status" finds a problem. client/program.h has the other codes. */
enum { EXIT_DEGRADED = 5 };

/* How long "gossip-key rotate" waits for the rotation to complete. */
#define ROTATION_WAIT_NS (60 * KAP_S)

static bool as_json;
static const struct kap_flag flags[] = {
    { KAP_FLAG_STRING, "fingerprint", &kap_ctl_member_flags.fingerprint,
      "The fingerprint that the key of the member must have. Default: the first key is trusted, and "
      "its fingerprint is shown." },
    { KAP_FLAG_STRING, "token-file", &kap_ctl_member_flags.token_file,
      "A file with the join token of the server to be added; - is standard input. Default: "
      "KAPACITOR_JOIN_TOKEN; at a terminal it is asked for." },
    { KAP_FLAG_BOOL, "json", &as_json, "Print the response as JSON." },
    { KAP_FLAG_STRING, "database", &kap_ctl_queue_flags.database, "Only what goes to this database." },
    { KAP_FLAG_STRING, "policy", &kap_ctl_queue_flags.policy, "Only what goes to this retention policy." },
    { KAP_FLAG_STRING, "before", &kap_ctl_queue_flags.before,
      "Only what came before this time, such as 2026-01-31T12:00:00Z." },
    { KAP_FLAG_BOOL, "refused", &kap_ctl_queue_flags.refused, "Act on the points that InfluxDB has refused." },
    { 0 },
};

static enum kap_status print_text(const struct kap_buf *text, struct kap_error *err)
{
    return kap_program_print(text) ? KAP_OK : kap_fail(err, KAP_EIO, "cannot write to standard output");
}

enum kap_status kap_ctl_show(json_t *response, void (*format)(const json_t *answer, struct kap_buf *out),
                             struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    if (as_json) {
        char *text = json_dumps(response ? response : json_null(), JSON_INDENT(2) | JSON_ENCODE_ANY);
        kap_buf_adds(&out, text ? text : "null");
        kap_buf_addc(&out, '\n');
        free(text);
    } else {
        format(response, &out);
    }
    json_decref(response);
    return print_text(&out, err);
}

/* Sends a GET request, and prints the response. */
static enum kap_status get_and_show(struct kap_client *c, const char *path,
                                    void (*format)(const json_t *, struct kap_buf *), struct kap_error *err)
{
    json_t *response = NULL;
    KAP_TRY(kap_client_call_json(c, "GET", path, NULL, &response, err));
    return kap_ctl_show(response, format, err);
}

enum kap_status kap_ctl_print_success(struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    kap_buf_adds(&out, as_json ? "{}\n" : "");
    return print_text(&out, err);
}

static enum kap_status member_list(struct kap_client *c, const char *argument, struct kap_error *err)
{
    (void)argument;
    return get_and_show(c, "/cluster", kap_format_members, err);
}

static enum kap_status member_remove(struct kap_client *c, const char *name, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 }, id = { 0 };
    json_t *removed = NULL;
    const enum kap_status st = kap_client_resolve_member(c, name, &id, err);
    /* An unlisted ID is passed on, because the server still knows a member that was replaced. */
    if (st == KAP_ENOTFOUND && !kap_uuid_valid(kap_str(name)))
        return kap_fail(err, st, "no member has the ID, the address or the host '%s'; 'member list' shows the members",
                        name);
    if (st != KAP_OK && st != KAP_ENOTFOUND)
        return st;
    kap_buf_adds(&path, "/cluster/members/");
    kap_client_escape(&path, id.n ? id.p : name);
    kap_buf_adds(&path, "?report=true");
    KAP_TRY(kap_client_call_json(c, "DELETE", path.p, NULL, &removed, err));
    return kap_ctl_show(removed, kap_format_removed_member, err);
}

/* Prints the hints about the stored definitions to standard error. They are only advice, so a server that cannot give
 * them is no failure. */
static void print_hints(struct kap_client *c)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    json_auto_t *response = NULL;
    struct kap_error ignored;
    fflush(stdout);
    if (kap_client_call_json(c, "GET", "/definitions/check", NULL, &response, &ignored) == KAP_OK)
        kap_format_hints(response, &out);
    fputs(kap_buf_str(&out).p, stderr);
}

/* The command "status" has found a problem. This sets the exit code. */
static bool is_degraded;
static enum kap_status show_status(struct kap_client *c, const char *argument, struct kap_error *err)
{
    (void)argument;
    json_t *response = NULL;
    KAP_TRY(kap_client_call_json(c, "GET", "/cluster/status", NULL, &response, err));
    const char *health = json_string_value(json_object_get(response, "health"));
    is_degraded = !health || strcmp(health, "ok") != 0;
    KAP_TRY(kap_ctl_show(response, kap_format_cluster_status, err));
    if (!as_json)
        print_hints(c);
    return KAP_OK;
}

/* Prints the list of topics or tasks at `path`, or only the entry `name` if that is not NULL. */
static enum kap_status show_placement(struct kap_client *c, const char *path, const char *name,
                                      void (*format)(const json_t *, struct kap_buf *), struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_adds(&b, path);
    if (name) {
        kap_buf_adds(&b, strcmp(path, "/cluster/topics") == 0 ? "?topic=" : "?task=");
        kap_client_escape(&b, name);
    }
    return get_and_show(c, b.p, format, err);
}

static enum kap_status topic_owners(struct kap_client *c, const char *topic, struct kap_error *err)
{
    return show_placement(c, "/cluster/topics", topic, kap_format_topic_owners, err);
}

static enum kap_status task_placement(struct kap_client *c, const char *task, struct kap_error *err)
{
    return show_placement(c, "/cluster/tasks", task, kap_format_task_placement, err);
}

static enum kap_status key_show(struct kap_client *c, const char *argument, struct kap_error *err)
{
    (void)argument;
    return get_and_show(c, "/cluster/gossip-key", kap_format_gossip_key, err);
}

/* Starts the rotation of the key that encrypts the members' gossip messages, and polls until the old key is no longer
 * in use. Fails after ROTATION_WAIT_NS. */
static enum kap_status key_rotate(struct kap_client *c, const char *argument, struct kap_error *err)
{
    const int64_t end = kap_clock_mono(&kap_clock_system) + ROTATION_WAIT_NS;
    (void)argument;
    KAP_TRY(kap_client_call(c, "POST", "/cluster/gossip-key/rotate", NULL, NULL, err));
    do {
        json_t *response = NULL;
        KAP_TRY(kap_client_call_json(c, "GET", "/cluster/status", NULL, &response, err));
        const char *stage = json_string_value(json_object_get(response, "gossip-key-stage"));
        const bool steady = stage && strcmp(stage, "steady") == 0;
        json_decref(response);
        if (steady)
            return kap_ctl_print_success(err);
        kap_sleep(100 * KAP_MS);
    } while (kap_clock_mono(&kap_clock_system) < end);
    return kap_fail(err, KAP_ETIMEOUT,
                    "the rotation has begun and is not complete after a minute; 'status' shows the missing members");
}

static enum kap_status forwarding_list(struct kap_client *c, const char *argument, struct kap_error *err)
{
    (void)argument;
    return get_and_show(c, "/cluster/databases", kap_format_databases, err);
}

/* Returns whether no task reads the database. Returns false if the tasks cannot be listed. */
static bool is_database_unused(struct kap_client *c, const char *database)
{
    struct kap_error ignored;
    json_t *response = NULL;
    bool is_unused = kap_client_call_json(c, "GET", "/tasks?fields=dbrps&limit=1000000", NULL, &response, &ignored) ==
                     KAP_OK;
    const json_t *tasks = json_object_get(response, "tasks");
    for (size_t i = 0; is_unused && i < json_array_size(tasks); i++) {
        const json_t *dbrps = json_object_get(json_array_get(tasks, i), "dbrps");
        for (size_t k = 0; is_unused && k < json_array_size(dbrps); k++)
            is_unused = !kap_str_is(kap_json_get_str(json_array_get(dbrps, k), "db"), database);
    }
    json_decref(response);
    return is_unused;
}

/* Changes one setting of a database in the cluster. Takes ownership of `value`. */
static enum kap_status set_database(struct kap_client *c, const char *database, const char *key, json_t *value,
                                    struct kap_error *err)
{
    json_t *body = json_pack("{s:s, s:o}", "name", database, key, value);
    if (body == NULL)
        return kap_fail(err, KAP_EINVAL, "the name is not valid UTF-8");
    const enum kap_status st = kap_client_call_json(c, "POST", "/cluster/databases", body, NULL, err);
    json_decref(body);
    return st == KAP_OK ? kap_ctl_print_success(err) : st;
}

static enum kap_status forwarding_on(struct kap_client *c, const char *database, struct kap_error *err)
{
    return set_database(c, database, "forward", json_true(), err);
}

static enum kap_status forwarding_off(struct kap_client *c, const char *database, struct kap_error *err)
{
    return set_database(c, database, "forward", json_false(), err);
}

static enum kap_status list_equal_points(struct kap_client *c, const char *argument, struct kap_error *err)
{
    (void)argument;
    return get_and_show(c, "/cluster/databases", kap_format_equal_points, err);
}

/* Sets how the cluster counts equal points of a database: `rule` is "each" to count every write, or "once" to count
 * only the first. Warns if no task reads that database, which suggests a wrong name. */
static enum kap_status set_equal_points(struct kap_client *c, const char *database, const char *rule,
                                        struct kap_error *err)
{
    KAP_TRY(set_database(c, database, "equal-points", json_string(rule), err));
    if (is_database_unused(c, database))
        fprintf(stderr, "warning: no task reads a database \"%s\"%s\n", database,
                strchr(database, '.') ? ": name it without its retention policy" : "");
    return KAP_OK;
}

static enum kap_status set_equal_points_auto(struct kap_client *c, const char *database, struct kap_error *err)
{
    return set_database(c, database, "equal-points", json_string("auto"), err);
}

static enum kap_status set_equal_points_each(struct kap_client *c, const char *database, struct kap_error *err)
{
    return set_equal_points(c, database, "each", err);
}

static enum kap_status set_equal_points_once(struct kap_client *c, const char *database, struct kap_error *err)
{
    return set_equal_points(c, database, "once", err);
}

static const struct action {
    /* The name of the form in ctl_syntax.c. */
    const char *name;
    enum kap_status (*run)(struct kap_client *c, const char *argument, struct kap_error *err);
    /* Describes the argument in error messages. It is NULL if the command takes none. */
    const char *argument;
    bool is_argument_optional;
} actions[] = {
    { "member list", member_list },
    { "member add", kap_ctl_member_add, "the RPC address of one member (host:port)" },
    { "member token", kap_ctl_member_token },
    { "member remove", member_remove, "the ID, an address or the host of one member (see member list)" },
    { "status", show_status },
    { "crash list", kap_ctl_crash_list },
    { "crash retry", kap_ctl_crash_retry, "the name of what is quarantined (see crash list)" },
    { "topic owners", topic_owners, "one topic, or none for all", true },
    { "task placement", task_placement, "one task, or none for all", true },
    { "forwarding list", forwarding_list },
    { "forwarding on", forwarding_on, "the name of one database" },
    { "forwarding off", forwarding_off, "the name of one database" },
    { "equal-points list", list_equal_points },
    { "equal-points auto", set_equal_points_auto, "the name of one database" },
    { "equal-points each", set_equal_points_each, "the name of one database" },
    { "equal-points once", set_equal_points_once, "the name of one database" },
    { "queue list", kap_ctl_queue_list },
    { "queue show", kap_ctl_queue_show, "the name of one [[influxdb]] section (see queue list)" },
    { "queue retry", kap_ctl_queue_retry, "the name of one [[influxdb]] section (see queue list)" },
    { "queue pause", kap_ctl_queue_pause, "the name of one [[influxdb]] section (see queue list)" },
    { "queue resume", kap_ctl_queue_resume, "the name of one [[influxdb]] section (see queue list)" },
    { "queue drop", kap_ctl_queue_drop, "the name of one [[influxdb]] section (see queue list)" },
    { "queue export", kap_ctl_queue_export, "the name of one [[influxdb]] section (see queue list)" },
    { "gossip-key show", key_show },
    { "gossip-key rotate", key_rotate },
};

static int run_action(struct kap_client *c, const struct action *action, char **args, size_t n)
{
    struct kap_error err;
    if (n > (action->argument ? 1U : 0U) || (n == 0 && action->argument && !action->is_argument_optional)) {
        fprintf(stderr, "Error: %s %s %s\n", action->name, action->argument ? "needs" : "takes",
                action->argument ? action->argument : "no arguments");
        return KAP_EXIT_ARGUMENTS;
    }
    if (action->run(c, n ? args[0] : NULL, &err) != KAP_OK)
        return kap_program_report_error(&err);
    return is_degraded ? EXIT_DEGRADED : 0;
}

int kap_ctl_run(struct kap_client *c, const char *name, char **args, size_t n)
{
    size_t i = 0;
    while (i + 1 < KAP_COUNT(actions) && strcmp(actions[i].name, name) != 0)
        i++;
    assert(strcmp(actions[i].name, name) == 0);
    return run_action(c, &actions[i], args, n);
}

const struct kap_command kap_ctl_commands[] = {
    { "member", flags },     { "status", flags },       { "crash", flags }, { "topic", flags },      { "task", flags },
    { "forwarding", flags }, { "equal-points", flags }, { "queue", flags }, { "gossip-key", flags }, { 0 },
};
