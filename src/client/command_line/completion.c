/* The scripts that complete the clients in a shell, and the candidates that they offer (see completion.h). Candidates
 * may come from data, so the scripts never evaluate them. */
#include "client/command_line/completion.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/text/printable.h"
#include "client/command_line/help.h"
#include "client/names.h"
#include "client/program.h"

#include <stdio.h>

/* The exit code that makes the scripts offer file names. */
enum { EXIT_FILES = 10 };

/* In the scripts, PROGRAM stands for the name of the client. */
static const char bash_script[] =
    "# Completion of PROGRAM for bash: source it, or install it as bash-completion's completions/PROGRAM.\n"
    "_PROGRAM()\n"
    "{\n"
    "    local all=() i joins= found name typed=\n"
    "    for ((i = 1; i <= COMP_CWORD; i++)); do # Readline splits arguments at these characters.\n"
    "        if [[ -n $joins || (${COMP_WORDS[i]} = [:=@] && i -gt 1) ]]; then\n"
    "            all[${#all[@]}-1]+=${COMP_WORDS[i]}\n"
    "        else\n"
    "            all+=(\"${COMP_WORDS[i]}\")\n"
    "        fi\n"
    "        [[ ${COMP_WORDS[i]} = [:=@] ]] && joins=yes || joins=\n"
    "    done\n"
    "    local word=${all[${#all[@]}-1]//\\\\/}\n"
    "    all[${#all[@]}-1]=$word\n"
    "    COMPREPLY=()\n"
    "    found=$(PROGRAM " KAP_COMPLETION_COMMAND " \"${all[@]}\" 2>/dev/null)\n"
    "    if (($? == 10)); then\n"
    "        compopt -o filenames 2>/dev/null\n"
    "        mapfile -t COMPREPLY < <(compgen -f -- \"$word\")\n"
    "        return\n"
    "    fi\n"
    "    # Readline replaces only what follows the last colon or equals sign.\n"
    "    [[ $COMP_WORDBREAKS = *:* ]] && typed=${word%\"${word##*[:=]}\"}\n"
    "    while IFS= read -r name; do\n"
    "        [[ -n $name ]] || continue\n"
    "        name=${name%%$'\\t'*}\n"
    "        name=${name#\"$typed\"}\n"
    "        [[ -z $name ]] || printf -v name %q \"$name\"\n"
    "        COMPREPLY+=(\"$name\")\n"
    "    done <<<\"$found\"\n"
    "}\n"
    "complete -F _PROGRAM PROGRAM\n";

static const char zsh_script[] = "#compdef PROGRAM\n"
                                 "# Completion of PROGRAM for zsh: a file `_PROGRAM` in a folder of $fpath.\n"
                                 "_PROGRAM()\n"
                                 "{\n"
                                 "    local found\n"
                                 "    found=$(PROGRAM " KAP_COMPLETION_COMMAND
                                 " \"${(@Q)words[2,CURRENT]}\" 2>/dev/null)\n"
                                 "    if (($? == 10)); then\n"
                                 "        _files\n"
                                 "    else\n"
                                 "        compadd -- ${${(f)found}%%$'\\t'*}\n"
                                 "    fi\n"
                                 "}\n"
                                 "_PROGRAM \"$@\"\n";

static const char fish_script[] =
    "# Completion of PROGRAM for fish: a file `PROGRAM.fish` in a folder of $fish_complete_path.\n"
    "function __PROGRAM_complete\n"
    "    set -l before (commandline -opc)\n"
    "    set -l word (commandline -ct | string unescape)\n"
    "    PROGRAM " KAP_COMPLETION_COMMAND " $before[2..-1] \"$word\" 2>/dev/null\n"
    "    if test $status = 10\n"
    "        __fish_complete_path \"$word\"\n"
    "    end\n"
    "end\n"
    "complete -c PROGRAM -f -a '(__PROGRAM_complete)'\n";

int kap_completion_print_script(const struct kap_invocation *in)
{
    static const char *const scripts[][2] = { { "bash", bash_script }, { "zsh", zsh_script }, { "fish", fish_script } };
    for (size_t i = 0; in->nwords == 2 && i < KAP_COUNT(scripts); i++) {
        if (strcmp(in->words[1], scripts[i][0]) != 0)
            continue;
        KAP_AUTO_BUF struct kap_buf out = { 0 };
        const char *rest = scripts[i][1];
        for (const char *at; (at = strstr(rest, "PROGRAM")); rest = at + strlen("PROGRAM"))
            kap_buf_addf(&out, "%.*s%s", (int)(at - rest), rest, in->cli->program);
        kap_buf_adds(&out, rest);
        return kap_program_print(&out) ? 0 : KAP_EXIT_FAILED;
    }
    kap_help_report_mistake(in, "Must specify 'bash', 'zsh' or 'fish'");
    return KAP_EXIT_ARGUMENTS;
}

/* --- Candidates --- */

struct candidates {
    /* The beginning of the argument that is being completed. */
    const char *prefix;
    /* Maps each candidate to its description, which may be empty. */
    json_t *found;
};

static void offer_name(struct candidates *all, struct kap_str name, const char *description)
{
    KAP_AUTO_BUF struct kap_buf line = { 0 };
    kap_add_printable(&line, name);
    if (line.n && kap_str_has_prefix(kap_buf_str(&line), kap_str(all->prefix)) && !json_object_get(all->found, line.p))
        json_object_set_new(all->found, line.p, json_string(description));
}

static void offer_flag(struct candidates *all, const struct kap_flag *f)
{
    KAP_AUTO_FREE char *name = kap_asprintf("%s%s", all->prefix[1] == '-' ? "--" : "-", f->name);
    offer_name(all, kap_str(name), f->doc);
}

static void offer_flags(struct candidates *all, const struct kap_invocation *in)
{
    const struct kap_flag *f;
    for (size_t i = 0; in->form && (f = kap_syntax_get_flag(in->cli, in->form, i)); i++)
        offer_flag(all, f);
    for (f = kap_program_flags; f->kind != KAP_FLAG_END; f++)
        offer_flag(all, f);
}

/* Offers the next word of each form that begins with the words so far. Classic spellings, such as `show-topic`, are
 * offered only if nothing else fits. */
static void offer_commands(struct candidates *all, const struct kap_invocation *in)
{
    const struct kap_syntax *form;
    for (size_t i = 0; in->nwords < 2 && (form = kap_cli_get_form(in->cli, i)); i++)
        offer_name(all,
                   kap_syntax_get_word(in->nwords ? kap_syntax_find_spelling(in->cli, form, in->words[0]) : form->name,
                                       in->nwords),
                   form->summary);
    if (json_object_size(all->found))
        return;
    for (size_t i = 0; (form = kap_cli_get_form(in->cli, i)); i++) {
        const char *classic = kap_syntax_get_classic_spelling(in->cli, form);
        size_t n = 0;
        while (n < in->nwords && kap_str_is(kap_syntax_get_word(classic, n), in->words[n]))
            n++;
        if (n == in->nwords)
            offer_name(all, kap_syntax_get_word(classic, n), "");
    }
}

/* Offers the names of this kind, from the server that the command line or the environment selects. */
static void offer_server_names(struct candidates *all, const struct kap_invocation *in, struct kap_str kind)
{
    struct kap_client *c;
    size_t n = in->nargs;
    kap_program_timeout = "10s"; /* The shell is blocked meanwhile. */
    if (kap_flags_take_shared(kap_program_flags, NULL, in->args, &n, NULL) != KAP_OK ||
        kap_program_connect_by_flags(&c, NULL) != KAP_OK)
        return;
    json_t *names = kap_names_fetch(c, kind, in->nwords > in->nspelled ? in->words[in->nspelled] : "");
    for (void *it = json_object_iter(names); it; it = json_object_iter_next(names, it))
        offer_name(all, kap_str(json_object_iter_key(it)), "");
    json_decref(names);
    kap_client_free(c);
}

/* Offers what the next argument can be. Returns the exit code. */
static int offer_values(struct candidates *all, const struct kap_invocation *in)
{
    const struct kap_str values = in->open_flag ? kap_names_get_flag_values(in->open_flag)
                                                : kap_invocation_get_values(in, in->nwords);
    if (kap_str_is(values, "<files>"))
        return EXIT_FILES;
    if (kap_str_has_prefix(values, KAP_STR("<")))
        offer_server_names(all, in, values);
    else if (values.n || in->open_flag)
        for (size_t i = 0; i < values.n; i += strcspn(values.p + i, "| ") + 1)
            offer_name(all, kap_strn(values.p + i, strcspn(values.p + i, "| ")), "");
    else
        offer_commands(all, in);
    return 0;
}

int kap_completion_print_candidates(const struct kap_cli *cli, char **args, size_t n)
{
    if (n == 0)
        return KAP_EXIT_ARGUMENTS;
    const bool is_help = n > 1 && strcmp(args[0], "help") == 0;
    struct candidates all = { args[n - 1], json_object() };
    struct kap_invocation in = kap_invocation_parse(cli, args + is_help, n - 1 - is_help);
    int code = 0;
    if (is_help)
        offer_commands(&all, &in);
    else if (all.prefix[0] == '-' && !in.open_flag)
        offer_flags(&all, &in);
    else
        code = offer_values(&all, &in);
    for (void *it = json_object_iter(all.found); it; it = json_object_iter_next(all.found, it)) {
        const struct kap_str description = kap_json_text(json_object_iter_value(it));
        printf("%s%s%.*s\n", json_object_iter_key(it), description.n ? "\t" : "", KAP_STR_ARG(description));
    }
    json_decref(all.found);
    kap_invocation_done(&in);
    return code;
}
