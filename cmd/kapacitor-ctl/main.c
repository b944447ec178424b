/* The entry point of `kapacitor-ctl`, which forms, grows and shrinks a cluster and shows its state. It offers only the
 * cluster commands (client/ctl/ctl.h), which `kapacitor` has too. Here all flags may also come before the command, and
 * an unknown flag gives the exit code 1. */
#include "base/memory/mem.h"
#include "base/system/files.h"
#include "base/version.h"
#include "client/command_line/completion.h"
#include "client/command_line/help.h"
#include "client/ctl/ctl.h"
#include "client/names.h"
#include "client/output/terminal.h"
#include "client/program.h"

#include <stdio.h>

static const struct kap_syntax_group groups[] = {
    { "Commands, carried out by the member that -url names", kap_ctl_forms },
    { "This client", kap_ctl_client_forms },
    { 0 },
};
static const struct kap_command *const commands[] = { kap_ctl_commands, NULL };
static const struct kap_cli cli = {
    "kapacitor-ctl",
    groups,
    commands,
    .lists_verbs = true,
    .epilogue = "Exit codes:\n"
                "  0  Success.\n"
                "  1  Unknown command or option.\n"
                "  2  Invalid arguments.\n"
                "  3  The server refused, or the command failed.\n"
                "  4  Invalid -url or -timeout.\n"
                "  5  status found a problem.\n"
                "  6  The server cannot be reached, or does not respond in time.\n\n"
                "-json prints the response as JSON. For the arguments, options and an example of a command, run "
                "'kapacitor-ctl help COMMAND [VERB]'.",
};

/* Prints the help for the words, or the overview if they are unknown. Returns the exit code. */
static int print_help(char **words, size_t n)
{
    struct kap_invocation subject = kap_invocation_parse(&cli, words, n);
    if (!kap_help_print(&subject))
        (void)kap_help_print(&(struct kap_invocation){ &cli });
    kap_invocation_done(&subject);
    return 0;
}

/* Sets the flags, and moves the words to the front of `args`. A "--" makes only the next argument a word. */
static enum kap_status take_flags(char **args, size_t *n, struct kap_error *err)
{
    enum { FLAGS_MAX = 16 };
    const struct kap_flag *const tables[] = { kap_program_flags, kap_ctl_commands[0].flags };
    struct kap_flag all[FLAGS_MAX + 1] = { 0 };
    size_t nflags = 0, nwords = 0, used;
    for (size_t i = 0; i < KAP_COUNT(tables); i++)
        for (const struct kap_flag *f = tables[i]; f->kind != KAP_FLAG_END && nflags < FLAGS_MAX; f++)
            all[nflags++] = *f;
    for (size_t i = 0; i < *n; i += used + 1) {
        KAP_TRY(kap_flags_parse(all, args + i, *n - i, &used, err));
        if (i + used < *n)
            args[nwords++] = args[i + used];
    }
    *n = nwords;
    return KAP_OK;
}

static int run_cluster_command(const struct kap_invocation *in, char **args, size_t n)
{
    struct kap_client *c;
    struct kap_error err;
    if (kap_program_connect_by_flags(&c, &err) != KAP_OK) {
        kap_program_report_error(&err);
        return KAP_EXIT_CLIENT;
    }
    const int code = kap_ctl_run(c, in->form->name, args, n);
    kap_names_suggest_after_failure(c, in);
    kap_client_free(c);
    return code;
}

static int run_invocation(const struct kap_invocation *in)
{
    struct kap_error err;
    char **args = in->args;
    size_t n = in->nargs;
    if (n > 0 && kap_flags_is_help(args[n - 1]))
        return print_help(in->words, in->nwords);
    if (take_flags(args, &n, &err) != KAP_OK) {
        (void)kap_wrap(&err, "Error");
        kap_help_report_mistake(in, err.msg);
        return KAP_EXIT_USAGE;
    }
    if (!in->form && n > 1 && strcmp(args[1], "help") == 0 && kap_help_print(in))
        return 0;
    if (!in->form || n < in->nspelled) {
        kap_help_report_mismatch(in);
        return KAP_EXIT_USAGE;
    }
    if (strcmp(in->form->name, "help") == 0)
        return print_help(args + 1, n - 1);
    if (strcmp(in->form->name, "completion") == 0)
        return kap_completion_print_script(in);
    if (strcmp(in->form->name, "version") != 0)
        return run_cluster_command(in, args + in->nspelled, n - in->nspelled);
    printf("kapacitor-ctl %s\n", KAP_VERSION);
    return 0;
}

int main(int argc, char **argv)
{
    kap_open_standard_streams();
    kap_terminal_escape_output();
    if (argc > 1 && strcmp(argv[1], KAP_COMPLETION_COMMAND) == 0)
        return kap_completion_print_candidates(&cli, argv + 2, (size_t)argc - 2);
    if (argc == 2 && (strcmp(argv[1], "--version") == 0 || strcmp(argv[1], "-version") == 0))
        argv[1] += strspn(argv[1], "-");
    struct kap_invocation in = kap_invocation_parse(&cli, argv + 1, (size_t)argc - 1);
    const int code = run_invocation(&in);
    kap_invocation_done(&in);
    return code;
}
