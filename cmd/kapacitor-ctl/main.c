/* kapacitor-ctl: the command-line tool that forms, grows and shrinks a cluster and shows its state. It is an HTTP
 * client of the member (a server of the cluster) that -url names.
 *
 * A command is a noun, usually a verb, and at most one argument, as in "member add HOST:PORT". The table `commands`
 * drives both the dispatch and the help. This file also implements the short commands; ctl.h declares the others. It
 * exports ctl_show(), which prints and releases a response, and ctl_print_success() for commands without a result.
 *
 * In this file, "member list", "status", "topic owners" and "task placement" show the members, the cluster's health,
 * who delivers alerts, and where tasks run. "gossip-key show" prints the asked member's gossip key. The others concern
 * the whole cluster: "member remove" removes a member, and "gossip-key rotate" replaces the key. "forwarding" lists or
 * sets the databases whose writes a member refuses while it is in a minority, and "equal-points" lists or sets how
 * often equal points count in a database. */
#include "base/files.h"
#include "ctl.h"

#include "base/clock.h"
#include "base/duration.h"
#include "base/json_member.h"
#include "base/mem.h"
#include "base/version.h"
#include "client/format.h"
#include "client/member.h"
#include "client/program.h"

#include <stdio.h>
#include <time.h>

/* The exit code when "status" finds a problem. client/program.h has the other codes. */
enum { EXIT_DEGRADED = 5 };

/* How long "gossip-key rotate" waits for the rotation to complete. */
#define ROTATION_WAIT_NS (60 * KAP_S)

static const char usage_text[] = "Usage: kapacitor-ctl [options] COMMAND [arguments]\n"
                                 "\n"
                                 "Commands, carried out by the member that -url names:\n"
                                 "\n";

static const char exit_codes[] = "\nExit codes:\n\n"
                                 "  0  Success.\n"
                                 "  1  Unknown command or option.\n"
                                 "  2  Invalid arguments.\n"
                                 "  3  The server refused, or the command failed.\n"
                                 "  4  Invalid -url or -timeout.\n"
                                 "  5  status found a problem.\n"
                                 "  6  The server cannot be reached, or does not respond in time.\n";

/* Additional text for "help NOUN", which is printed after the noun's commands. */
static const struct {
    const char *noun, *text;
} noun_help[] = {
    { "queue",
      "Points for an unavailable InfluxDB are queued on disk and sent, in order, when it responds again: an\n"
      "outage needs no command. The states of queue list:\n"
      "\n"
      "  ok       all is sent; a few points may wait until their request is full\n"
      "  behind   it accepts no points, or is catching up; the last response says why. It is tried again every 15 s "
      "at\n"
      "           the latest: queue retry does it now\n"
      "  waiting  for you: it misses a database, a retention policy or a password, which the last response names.\n"
      "           What waits is sent when that is there\n"
      "  paused   by queue pause\n"
      "\n"
      "Points are lost only past queue-max-size (10g) or queue-max-age (168h) of the [[influxdb]] section: then the\n"
      "oldest go, the log says how many, and 'Points dropped' of queue show counts them.\n" },
};

static const char *url;
static bool skip_verify, as_json;
static const struct kap_flag flags[] = {
    { KAP_FLAG_STRING, "url", &url,
      "http(s)://host:port of a member's API. Default: KAPACITOR_URL, then http://localhost:9092." },
    { KAP_FLAG_BOOL, "skipVerify", &skip_verify, "Accept any certificate. Default: KAPACITOR_UNSAFE_SSL." },
    KAP_PROGRAM_TIMEOUT_FLAG,
    { KAP_FLAG_STRING, "fingerprint", &ctl_member_flags.fingerprint,
      "With member add: the fingerprint that the key of the member must have. Default: the first key is trusted, and "
      "its fingerprint is shown." },
    { KAP_FLAG_STRING, "token-file", &ctl_member_flags.token_file,
      "With member add: a file with the join token of a member that has an admin; - is standard input. Default: "
      "KAPACITOR_JOIN_TOKEN; at a terminal it is asked for." },
    { KAP_FLAG_BOOL, "json", &as_json, "Print the response as JSON." },
    { KAP_FLAG_STRING, "database", &ctl_queue_flags.database, "With queue: only what goes to this database." },
    { KAP_FLAG_STRING, "policy", &ctl_queue_flags.policy, "With queue: only what goes to this retention policy." },
    { KAP_FLAG_STRING, "before", &ctl_queue_flags.before,
      "With queue drop: only what came before this time, such as 2026-01-31T12:00:00Z." },
    { KAP_FLAG_BOOL, "refused", &ctl_queue_flags.refused, "With queue drop and export: what InfluxDB refused." },
    { 0 },
};

static enum kap_status print_text(const struct kap_buf *text, struct kap_error *err)
{
    return kap_program_print(text) ? KAP_OK : kap_fail(err, KAP_EIO, "cannot write to standard output");
}

enum kap_status ctl_show(json_t *response, void (*format)(const json_t *answer, struct kap_buf *out),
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
    return ctl_show(response, format, err);
}

enum kap_status ctl_print_success(struct kap_error *err)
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
    if (st != KAP_OK && st != KAP_ENOTFOUND) /* An unknown name is passed on, and the server rejects it. */
        return st;
    kap_buf_adds(&path, "/cluster/members/");
    kap_client_escape(&path, id.n ? id.p : name);
    kap_buf_adds(&path, "?report=true");
    KAP_TRY(kap_client_call_json(c, "DELETE", path.p, NULL, &removed, err));
    /* An older server responds without a body. */
    return removed ? ctl_show(removed, kap_format_removed_member, err) : ctl_print_success(err);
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
    return ctl_show(response, kap_format_cluster_status, err);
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
            return ctl_print_success(err);
        nanosleep(&(struct timespec){ .tv_nsec = 100 * KAP_MS }, NULL);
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
    return st == KAP_OK ? ctl_print_success(err) : st;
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

/* All commands, in the order of the help. */
static const struct command {
    /* The words of the command. `verb` is NULL if the noun is the whole command. */
    const char *noun, *verb;
    enum kap_status (*run)(struct kap_client *c, const char *argument, struct kap_error *err);
    /* Describes the argument in error messages; NULL if the command takes none. */
    const char *argument;
    /* The argument may be left out. */
    bool is_argument_optional;
    /* The argument's placeholder and the command's description in the help. `doc` may contain line breaks. */
    const char *placeholder, *doc;
} commands[] = {
    { "member", "list", member_list, NULL, false, "", "show the cluster and its members" },
    { "member", "add", ctl_member_add, "the RPC address of one member (host:port)", false, "RPC-ADDRESS",
      "add a server to this cluster, by its host:port (usually port 9091)" },
    { "member", "token", ctl_member_token, NULL, false, "",
      "make a join token of this server, with which another cluster may add it, once and\nwithin an hour; for admins" },
    { "member", "remove", member_remove, "the ID, an address or the host of one member (see member list)", false,
      "MEMBER",
      "remove a member, named by its ID, an address or its host; it becomes a cluster of\nits own, with its tasks "
      "disabled" },
    { "status", NULL, show_status, NULL, false, "", "show the health of the cluster and its problems" },
    { "crash", "list", ctl_crash_list, NULL, false, "", "the crashes of all members, and what is quarantined" },
    { "crash", "retry", ctl_crash_retry, "the name of what is quarantined (see crash list)", false, "NAME",
      "try a quarantined task, handler, delivery, definition or file again; for admins" },
    { "topic", "owners", topic_owners, "one topic, or none for all", true, "[TOPIC]",
      "the members that deliver the alerts of topics, the leader first" },
    { "task", "placement", task_placement, "one task, or none for all", true, "[TASK]",
      "the members that run tasks, the preferred one first" },
    { "forwarding", "list", forwarding_list, NULL, false, "", "the databases whose clients can use another member" },
    { "forwarding", "on", forwarding_on, "the name of one database", false, "DATABASE",
      "a member in a minority refuses writes, so clients use another one" },
    { "forwarding", "off", forwarding_off, "the name of one database", false, "DATABASE",
      "a member in a minority accepts writes" },
    { "equal-points", "list", list_equal_points, NULL, false, "", "the databases that are set to each or once" },
    { "equal-points", "auto", set_equal_points_auto, "the name of one database", false, "DB",
      "an equal point counts again at the member that has confirmed it; the default" },
    { "equal-points", "each", set_equal_points_each, "the name of one database", false, "DB",
      "each write counts, as for events behind a load balancer" },
    { "equal-points", "once", set_equal_points_once, "the name of one database", false, "DB",
      "equal points count once, also lines without a time that are written to all members" },
    { "queue", "list", ctl_queue_list, NULL, false, "", "the points that are queued for InfluxDB, on all members" },
    { "queue", "show", ctl_queue_show, "the name of one [[influxdb]] section (see queue list)", false, "NAME",
      "details of the queues of one [[influxdb]] section" },
    { "queue", "retry", ctl_queue_retry, "the name of one [[influxdb]] section (see queue list)", false, "NAME",
      "send queued and refused points now" },
    { "queue", "pause", ctl_queue_pause, "the name of one [[influxdb]] section (see queue list)", false, "NAME",
      "stop sending, for example while InfluxDB restores a backup" },
    { "queue", "resume", ctl_queue_resume, "the name of one [[influxdb]] section (see queue list)", false, "NAME",
      "continue sending" },
    { "queue", "drop", ctl_queue_drop, "the name of one [[influxdb]] section (see queue list)", false, "NAME",
      "delete the queued points; with -refused the refused ones" },
    { "queue", "export", ctl_queue_export, "the name of one [[influxdb]] section (see queue list)", false, "NAME",
      "print this member's queued points as line protocol; with -refused the refused ones" },
    { "gossip-key", "show", key_show, NULL, false, "",
      "print the gossip key as options of a serf agent; on the member itself only" },
    { "gossip-key", "rotate", key_rotate, NULL, false, "", "replace the gossip key" },
};

/* Appends the help of a command, with its description aligned in a column. */
static void add_command(struct kap_buf *out, const struct command *c)
{
    enum { COLUMN = 27 };
    const size_t start = out->n;
    kap_buf_addf(out, "  %s%s%s%s%s", c->noun, c->verb ? " " : "", c->verb ? c->verb : "", *c->placeholder ? " " : "",
                 c->placeholder);
    kap_buf_addf(out, "%*s", COLUMN - (int)(out->n - start), "");
    for (const char *p = c->doc; *p; p++)
        if (*p == '\n')
            kap_buf_addf(out, "\n%*s", COLUMN, "");
        else
            kap_buf_addc(out, *p);
    kap_buf_addc(out, '\n');
}

/* Returns whether the help of `noun` shows this flag; for NULL it shows all. The description of a flag that belongs to
 * one noun begins with that noun, as in "With queue: ..". */
static bool is_flag_of_noun(const struct kap_flag *f, const char *noun)
{
    const struct kap_str with = KAP_STR("With ");
    return !noun || strncmp(f->doc, with.p, with.n) != 0 || strncmp(f->doc + with.n, noun, strlen(noun)) == 0;
}

/* Prints the help for the commands of one noun, or the complete help if `noun` is NULL. */
static void print_usage(FILE *to, const char *noun)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_flag chosen[KAP_COUNT(flags)] = { 0 };
    size_t n = 0;
    kap_buf_adds(&b, usage_text);
    for (size_t i = 0; i < KAP_COUNT(commands); i++)
        if (!noun || strcmp(noun, commands[i].noun) == 0)
            add_command(&b, &commands[i]);
    if (!noun)
        kap_buf_adds(&b, "  help [COMMAND]           this, or more about one: kapacitor-ctl help queue\n  version\n");
    for (size_t i = 0; noun && i < KAP_COUNT(noun_help); i++)
        if (strcmp(noun, noun_help[i].noun) == 0)
            kap_buf_addf(&b, "\n%s", noun_help[i].text);
    kap_buf_adds(&b, "\nOptions, before or after the command:\n\n");
    for (size_t i = 0; i + 1 < KAP_COUNT(flags); i++)
        if (is_flag_of_noun(&flags[i], noun))
            chosen[n++] = flags[i];
    kap_flags_print(chosen, &b);
    if (!noun)
        kap_buf_adds(&b, exit_codes);
    fputs(b.p, to);
}

/* Returns the word if it is the noun of a command, else NULL. */
static const char *find_noun(const char *word)
{
    for (size_t i = 0; i < KAP_COUNT(commands); i++)
        if (strcmp(word, commands[i].noun) == 0)
            return commands[i].noun;
    return NULL;
}

/* Prints an error and the help to standard error, and returns the exit code for a wrong command line. */
static int report_usage_error(const char *what, const char *noun)
{
    fprintf(stderr, "Error: %s\n\n", what);
    print_usage(stderr, noun);
    return KAP_EXIT_USAGE;
}

/* Returns the error message for a missing or unknown verb, such as "crash needs a command: list or retry". The text is
 * in a static buffer. */
static const char *describe_verb_error(const char *noun, bool has_verb)
{
    static char text[256];
    const char *last = NULL;
    size_t named = 0, n = (size_t)snprintf(text, sizeof text,
                                           has_verb ? "unknown %s command; it is " : "%s needs a command: ", noun);
    for (size_t i = 0; i < KAP_COUNT(commands); i++) {
        if (strcmp(noun, commands[i].noun) != 0)
            continue;
        if (last && n < sizeof text)
            n += (size_t)snprintf(text + n, sizeof text - n, "%s%s", named++ ? ", " : "", last);
        last = commands[i].verb;
    }
    if (n < sizeof text)
        snprintf(text + n, sizeof text - n, "%s%s", named ? " or " : "", last ? last : "");
    return text;
}

/* Returns the command that the first words name. If there is none, returns NULL and sets `*ret_why` to the message for
 * the user. */
static const struct command *find_command(char **words, size_t n, const char **ret_why)
{
    *ret_why = "unknown command";
    for (size_t i = 0; i < KAP_COUNT(commands); i++) {
        const struct command *c = &commands[i];
        if (strcmp(words[0], c->noun) != 0)
            continue;
        if (!c->verb || (n > 1 && strcmp(words[1], c->verb) == 0))
            return c;
        *ret_why = describe_verb_error(c->noun, n > 1);
    }
    return NULL;
}

/* Checks the number of arguments, runs the command, and returns the exit code. `words` begins with the command's own
 * words. */
static int run_command(const struct command *command, char **words, size_t n)
{
    const size_t ncommand_words = command->verb ? 2 : 1;
    if (n > ncommand_words + (command->argument != NULL) ||
        (n == ncommand_words && command->argument && !command->is_argument_optional)) {
        fprintf(stderr, "Error: %s%s%s %s %s\n", command->noun, command->verb ? " " : "",
                command->verb ? command->verb : "", command->argument ? "needs" : "takes",
                command->argument ? command->argument : "no arguments");
        return KAP_EXIT_ARGUMENTS;
    }
    struct kap_client *c;
    struct kap_error err;
    if (kap_program_connect(url, skip_verify, &c, &err) != KAP_OK) {
        kap_program_report_error(&err);
        return KAP_EXIT_CLIENT;
    }
    const enum kap_status st = command->run(c, n > ncommand_words ? words[ncommand_words] : NULL, &err);
    kap_client_free(c);
    return st != KAP_OK ? kap_program_report_error(&err) : is_degraded ? EXIT_DEGRADED : 0;
}

int main(int argc, char **argv)
{
    char *words[16];
    size_t n = 0, used;
    struct kap_error err;
    kap_open_standard_streams();
    if (argc > 1 && kap_flags_is_help(argv[argc - 1])) {
        print_usage(stdout, find_noun(argv[1]));
        return 0;
    }
    for (size_t i = 1; i < (size_t)argc;) { /* Collect the words; flags may come anywhere between them. */
        if (kap_flags_parse(flags, argv + i, (size_t)argc - i, &used, &err) != KAP_OK)
            return report_usage_error(err.msg, NULL);
        i += used;
        if (i < (size_t)argc && n == KAP_COUNT(words))
            return report_usage_error("too many arguments", NULL);
        if (i < (size_t)argc)
            words[n++] = argv[i++];
    }
    const char *why = "must pass a command";
    const struct command *command = n > 0 ? find_command(words, n, &why) : NULL;
    if (command)
        return run_command(command, words, n);
    if (n > 0 && (strcmp(words[0], "help") == 0 || (n > 1 && strcmp(words[1], "help") == 0 && find_noun(words[0])))) {
        print_usage(stdout, find_noun(strcmp(words[0], "help") == 0 && n > 1 ? words[1] : words[0]));
        return 0;
    }
    if (n > 0 && strcmp(words[0], "version") == 0) {
        printf("kapacitor-ctl %s\n", KAP_VERSION);
        return 0;
    }
    return report_usage_error(why, n > 0 ? find_noun(words[0]) : NULL);
}
