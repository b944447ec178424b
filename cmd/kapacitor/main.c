/* The entry point of `kapacitor`, the command-line client of the server's HTTP API. It parses the global flags, finds
 * the command in the tables of the other files, creates the HTTP client and runs the command. It also implements the
 * kap_command functions of commands.h that print a command's help, a usage error, or its output as text or JSON. Those
 * that return an int return the program's exit code. */
#include "base/files.h"
#include "base/gotime.h"
#include "base/mem.h"
#include "commands.h"

#include <stdio.h>

static const char *url;
static bool skip_verify;
/* The global flags, which may be before or after the command's name. */
static const struct kap_flag flags[] = {
    { KAP_FLAG_STRING, "url", &url,
      "http(s)://host:port of the server. Default: KAPACITOR_URL, then http://localhost:9092." },
    { KAP_FLAG_BOOL, "skipVerify", &skip_verify, "Accept any certificate. Default: KAPACITOR_UNSAFE_SSL." },
    KAP_PROGRAM_TIMEOUT_FLAG,
    { 0 },
};

static const char exit_codes[] =
    "\nExit codes:\n\n"
    "  0  Success.\n"
    "  1  Unknown command. check, convert, test: errors or differences. backtest: invalid options, rule or data.\n"
    "  2  Invalid options or arguments. backtest: more notifications than -at-most allows.\n"
    "  3  The server refused, or the command failed. compare: the alerts differ. convert: settings are lost.\n"
    "  4  Invalid -url or -timeout.\n"
    "  6  The server cannot be reached, or does not respond in time.\n";

const struct kap_command *const kap_command_groups[] = {
    kap_define_commands,     kap_task_commands,    kap_check_commands,   kap_test_commands,    kap_backtest_commands,
    kap_apply_commands,      kap_export_commands,  kap_convert_commands, kap_show_commands,    kap_version_commands,
    kap_top_commands,        kap_explain_commands, kap_server_commands,  kap_silence_commands, kap_delivery_commands,
    kap_open_alert_commands, kap_replay_commands,  kap_service_commands, kap_user_commands,    kap_token_commands,
    kap_completion_commands, kap_compare_commands, kap_audit_commands,   kap_oncall_commands,  NULL,
};
bool kap_command_json;

/* Returns the command with this name, or NULL. */
static const struct kap_command *find_command(const char *name)
{
    for (size_t g = 0; kap_command_groups[g]; g++) {
        for (const struct kap_command *c = kap_command_groups[g]; c->name; c++) {
            if (strcmp(c->name, name) == 0)
                return c;
        }
    }
    return NULL;
}

static void print_usage(FILE *to)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_buf_adds(&b, "Usage: kapacitor [options] COMMAND [arguments]\n\nCommands:\n\n");
    for (size_t g = 0; kap_command_groups[g]; g++) {
        for (const struct kap_command *c = kap_command_groups[g]; c->name; c++)
            kap_buf_addf(&b, "  %-22s%s\n", c->name, c->summary);
    }
    kap_buf_addf(&b, "  %-22s%s\n\nOptions:\n\n", "help", "Explain a command.");
    kap_flags_print(flags, &b);
    kap_buf_adds(&b, exit_codes);
    fputs(b.p, to);
}

/* Reports an unknown command, with the most similar name and the list of commands. Returns the exit code. */
static int report_unknown_command(const char *name)
{
    const char *names[64];
    size_t n = 0;
    for (size_t g = 0; kap_command_groups[g]; g++) {
        for (const struct kap_command *c = kap_command_groups[g]; c->name && n < KAP_COUNT(names); c++)
            names[n++] = c->name;
    }
    const int closest = kap_closest(name, names, n);
    fprintf(stderr, "Unknown command %s", name);
    if (closest >= 0)
        fprintf(stderr, ", did you mean %s?", names[closest]);
    fputs("\n\n", stderr);
    print_usage(stderr);
    return KAP_EXIT_USAGE;
}

/* Prints the help of the command in `args[0]`, or the list of commands if none is named. Returns the exit code. */
static int run_help(char **args, size_t n)
{
    if (n == 0 || kap_flags_is_help(args[0])) {
        print_usage(stdout);
        return 0;
    }
    const struct kap_command *c = find_command(args[0]);
    if (c == NULL)
        return report_unknown_command(args[0]);
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_command_help(c, &b);
    return kap_command_print(&b);
}

void kap_command_help(const struct kap_command *self, struct kap_buf *out)
{
    kap_buf_addf(out, "Usage: kapacitor %s %s\n\n%s\n", self->name, self->usage, self->summary);
    if (self->flags) {
        kap_buf_adds(out, "\nOptions:\n\n");
        kap_flags_print(self->flags, out);
    }
}

int kap_command_usage_error(const struct kap_command *self, const char *what)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_command_help(self, &b);
    fprintf(stderr, "%s\n\n%s", what, b.p);
    return KAP_EXIT_ARGUMENTS;
}

int kap_command_missing_argument(const struct kap_command *self, const char *what)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_command_help(self, &b);
    fprintf(stderr, "%s\nError: %s\n", b.p, what);
    return KAP_EXIT_FAILED;
}

int kap_command_print_json(json_t *value)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    char *text = json_dumps(value, JSON_INDENT(4) | JSON_ENCODE_ANY);
    kap_buf_addf(&out, "%s\n", text ? text : "null");
    free(text);
    json_decref(value);
    return kap_command_print(&out);
}

int kap_command_print(const struct kap_buf *out)
{
    if (kap_program_print(out))
        return 0;
    fputs("Error: cannot write to standard output\n", stderr);
    return KAP_EXIT_FAILED;
}

const char *kap_command_shorten_time(const char *text, struct kap_buf *out)
{
    int64_t time_ns;
    if (kap_time_parse_rfc3339(kap_str(text), &time_ns, NULL) != KAP_OK)
        return text;
    kap_buf_reset(out);
    kap_time_format(out, time_ns, KAP_STR("2006-01-02T15:04:05Z07:00"));
    return out->p;
}

int main(int argc, char **argv)
{
    size_t used;
    struct kap_error err;
    kap_open_standard_streams();
    if (argc == 2 && kap_flags_is_help(argv[1]))
        return run_help(NULL, 0);
    if (argc == 2 && (strcmp(argv[1], "--version") == 0 || strcmp(argv[1], "-version") == 0))
        argv[1] += strspn(argv[1], "-");
    if (kap_flags_parse(flags, argv + 1, (size_t)argc - 1, &used, &err) != KAP_OK) {
        fprintf(stderr, "%s\n\n", err.msg);
        print_usage(stderr);
        return KAP_EXIT_ARGUMENTS;
    }
    char **args = argv + 1 + used;
    const size_t n = (size_t)argc - 1 - used;
    if (n == 0) {
        fputs("Error: Must pass a command.\n\n", stderr);
        print_usage(stderr);
        return KAP_EXIT_USAGE;
    }
    if (strcmp(args[0], "help") == 0)
        return run_help(args + 1, n - 1);
    const struct kap_command *command = find_command(args[0]);
    if (command == NULL)
        return report_unknown_command(args[0]);
    if (n > 1 && kap_flags_is_help(args[n - 1]))
        return run_help(args, 1);
    size_t rest = n - 1;
    if (kap_flags_take_shared(flags, command->flags, args + 1, &rest, &err) != KAP_OK)
        return kap_command_usage_error(command, err.msg);
    struct kap_client *c;
    if (kap_program_connect(url, skip_verify, &c, &err) != KAP_OK) {
        kap_program_report_error(&err);
        return KAP_EXIT_CLIENT;
    }
    const int code = command->run(c, command, args + 1, rest);
    kap_client_free(c);
    return code;
}
