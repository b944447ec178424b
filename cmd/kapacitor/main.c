/* The entry point of `kapacitor`, the command-line client of the server's HTTP API. It parses the global flags, finds
 * the command by the forms in syntax.c, creates the HTTP client and runs the command. It also implements the
 * kap_command functions of commands.h that print a usage error, or a command's output as text or JSON. Those that
 * return an int return the program's exit code. */
#include "base/memory/mem.h"
#include "base/system/files.h"
#include "base/time/gotime.h"
#include "client/command_line/completion.h"
#include "client/command_line/help.h"
#include "client/ctl/ctl.h"
#include "client/names.h"
#include "client/output/terminal.h"
#include "commands.h"

#include <stdio.h>

bool kap_command_json;
/* The command line of this run, from the command's name on. */
static struct kap_invocation invocation;

int kap_command_usage_error(const char *what)
{
    kap_help_report_mistake(&invocation, what);
    return KAP_EXIT_ARGUMENTS;
}

int kap_command_report_mismatch(void)
{
    kap_help_report_mismatch(&invocation);
    return KAP_EXIT_ARGUMENTS;
}

int kap_command_missing_argument(const char *what)
{
    KAP_AUTO_FREE char *message = kap_asprintf("Error: %s", what);
    kap_help_report_mistake(&invocation, message);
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

static int print_help(char **words, size_t n)
{
    struct kap_invocation subject = kap_invocation_parse(&kap_command_line, words, n);
    const bool is_known = kap_help_print(&subject);
    if (!is_known)
        kap_help_report_mismatch(&subject);
    kap_invocation_done(&subject);
    return is_known ? 0 : KAP_EXIT_USAGE;
}

static int run_cluster_command(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return kap_command_usage_error(err.msg);
    const size_t nverbs = invocation.nspelled - 1;
    return kap_ctl_run(c, invocation.form->name, args + nverbs, n - nverbs);
}

/* Fills `args` with the arguments for the command, and returns their number. For `task list -json`, whose command is
 * `list`, these are "tasks" and "-json". `first` is that first argument of the form, or empty if it has none. */
static size_t translate_arguments(const struct kap_invocation *in, char *first, char **args)
{
    size_t n = 0;
    if (*first)
        args[n++] = first;
    for (size_t i = 1; i < in->nargs; i++)
        if (in->nspelled < 2 || in->args[i] != in->words[1])
            args[n++] = in->args[i];
    return n;
}

static int run_command(const struct kap_command *command, char **args, size_t n)
{
    struct kap_client *c;
    struct kap_error err;
    if (kap_flags_take_shared(kap_program_flags, command->flags, args, &n, &err) != KAP_OK)
        return kap_command_usage_error(err.msg);
    if (kap_program_connect_by_flags(&c, &err) != KAP_OK) {
        kap_program_report_error(&err);
        return KAP_EXIT_CLIENT;
    }
    const int code = (command->run ? command->run : run_cluster_command)(c, command, args, n);
    kap_names_suggest_after_failure(c, &invocation);
    kap_client_free(c);
    return code;
}

static int run_invocation(const struct kap_invocation *in)
{
    const char *target = in->form ? kap_syntax_get_target(in->form) : in->nwords ? in->words[0] : "";
    if (strcmp(target, "help") == 0)
        return print_help(in->words + 1, in->nwords - 1);
    if (in->nargs > 1 && kap_flags_is_help(in->args[in->nargs - 1]))
        return print_help(in->words, in->nwords);
    if (strcmp(target, "completion") == 0)
        return kap_completion_print_script(in);
    /* A command also gets a verb that no form has. It may know the verb, and else it chooses the exit code. */
    const struct kap_command *command = kap_cli_find_command(in->cli, target);
    if (!command || in->args[0] != in->words[0] || strchr(in->words[0], ' ') || (!in->form && !command->run)) {
        kap_help_report_mismatch(in);
        return KAP_EXIT_USAGE;
    }
    KAP_AUTO_FREE char *first = kap_strdup(kap_syntax_get_word(target, 1).p);
    char **args = KAP_ARRAY(char *, in->nargs + 1);
    const int code = run_command(command, args, translate_arguments(in, first, args));
    kap_free(args);
    return code;
}

int main(int argc, char **argv)
{
    size_t used;
    struct kap_error err;
    kap_open_standard_streams();
    kap_terminal_escape_output();
    if (argc > 1 && strcmp(argv[1], KAP_COMPLETION_COMMAND) == 0)
        return kap_completion_print_candidates(&kap_command_line, argv + 2, (size_t)argc - 2);
    if (argc == 2 && kap_flags_is_help(argv[1]))
        return print_help(NULL, 0);
    if (argc == 2 && (strcmp(argv[1], "--version") == 0 || strcmp(argv[1], "-version") == 0))
        argv[1] += strspn(argv[1], "-");
    if (kap_flags_parse(kap_program_flags, argv + 1, (size_t)argc - 1, &used, &err) != KAP_OK) {
        kap_help_report_mistake(&(struct kap_invocation){ &kap_command_line }, err.msg);
        return KAP_EXIT_ARGUMENTS;
    }
    invocation = kap_invocation_parse(&kap_command_line, argv + 1 + used, (size_t)argc - 1 - used);
    const int code = run_invocation(&invocation);
    kap_invocation_done(&invocation);
    return code;
}
