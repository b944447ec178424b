/* Generates the completion scripts for zsh and fish that `kapacitor completion` prints (the command is in
 * completion.c). Each script has fixed parts, and lines that are generated from the command tables. commands.h declares
 * those tables, and also kap_completion_zsh() and kap_completion_fish(), which append the whole script to a buffer. */
#include "commands.h"

/* --- zsh --- */

/* The start of the zsh script, up to the `case` over the command. */
static const char zsh_head[] =
    "#compdef kapacitor\n"
    "# Completion of kapacitor for zsh: a file `_kapacitor` in a folder of $fpath.\n"
    "_kapacitor_ids()\n"
    "{\n"
    "    compadd -- ${(f)\"$(kapacitor $server list $1 2>/dev/null | tail -n +2 | cut -d ' ' -f 1)\"}\n"
    "}\n"
    "\n"
    "_kapacitor()\n"
    "{\n"
    "    local -a server after flags\n"
    "    local command= i\n"
    "    for ((i = 2; i < CURRENT; i++)); do\n"
    "        case ${words[i]} in\n"
    "            -url) server+=(-url ${words[i+1]}); ((i++));;\n"
    "            -timeout) ((i++));;\n"
    "            -skipVerify) server+=(-skipVerify);;\n"
    "            -*) ;;\n"
    "            *) command=${words[i]}; break;;\n"
    "        esac\n"
    "    done\n"
    "    case ${words[CURRENT-1]} in\n"
    "        -task) _kapacitor_ids tasks; return;;\n"
    "        -template) _kapacitor_ids templates; return;;\n"
    "        -recording) _kapacitor_ids recordings; return;;\n"
    "        -replay) _kapacitor_ids replays; return;;\n"
    "        -type) compadd stream batch; return;;\n"
    "        -tick|-vars|-file) _files; return;;\n"
    "    esac\n"
    "    case $command in\n";
/* The end of the zsh script, which offers the words (`after`) or `flags` that the command's branch has set. */
static const char zsh_tail[] =
    "    esac\n"
    "    if [[ ${words[CURRENT]} = -* ]]; then\n"
    "        compadd -- $flags\n"
    "    elif [[ ($command = list || $command = delete) && $CURRENT -gt $((i + 1)) ]]; then\n"
    "        _kapacitor_ids ${words[i+1]}\n"
    "    elif [[ $after = '<files>' ]]; then\n"
    "        _files\n"
    "    elif [[ $after = '<'* ]]; then\n"
    "        _kapacitor_ids ${${after#<}%>}\n"
    "    else\n"
    "        compadd -- $after\n"
    "    fi\n"
    "}\n"
    "_kapacitor \"$@\"\n";

static void add_flag_names(struct kap_buf *out, const struct kap_flag *flags)
{
    for (const struct kap_flag *f = flags; f && f->kind != KAP_FLAG_END; f++)
        kap_buf_addf(out, "%s-%s", f == flags ? "" : " ", f->name);
}

static void for_each_command(struct kap_buf *out, void (*fn)(struct kap_buf *out, const struct kap_command *c))
{
    for (size_t g = 0; kap_command_groups[g]; g++) {
        for (const struct kap_command *c = kap_command_groups[g]; c->name; c++)
            fn(out, c);
    }
}

static void add_name(struct kap_buf *out, const struct kap_command *c)
{
    kap_buf_addf(out, " %s", c->name);
}

/* Appends the command's `case` branch. A placeholder such as <tasks> is quoted, so that zsh does not read it as a
 * redirection. */
static void add_zsh_command(struct kap_buf *out, const struct kap_command *c)
{
    const bool is_placeholder = c->completions && c->completions[0] == '<';
    kap_buf_addf(out, "        %s) after=(%s%s%s) flags=(", c->name, is_placeholder ? "'" : "",
                 c->completions ? c->completions : "", is_placeholder ? "'" : "");
    add_flag_names(out, c->flags);
    kap_buf_adds(out, ");;\n");
}

void kap_completion_zsh(struct kap_buf *out)
{
    kap_buf_adds(out, zsh_head);
    kap_buf_adds(out, "        '') flags=(-url -skipVerify -timeout) after=(help");
    for_each_command(out, add_name);
    kap_buf_adds(out, ");;\n        help) after=(");
    for_each_command(out, add_name);
    kap_buf_adds(out, ");;\n");
    for_each_command(out, add_zsh_command);
    kap_buf_adds(out, zsh_tail);
}

/* --- fish --- */

/* The start of the fish script: the function that lists IDs, and the flags that all commands have. */
static const char fish_head[] =
    "# Completion of kapacitor for fish: a file `kapacitor.fish` in a folder of $fish_complete_path.\n"
    "function __kapacitor_ids\n"
    "    kapacitor list $argv[1] 2>/dev/null | tail -n +2 | cut -d ' ' -f 1\n"
    "end\n"
    "complete -c kapacitor -f\n"
    "complete -c kapacitor -n __fish_use_subcommand -o url -r -d 'Where the server is.'\n"
    "complete -c kapacitor -n __fish_use_subcommand -o timeout -r -d 'Time limit of a request.'\n"
    "complete -c kapacitor -n __fish_use_subcommand -o skipVerify -d 'Do not check its certificate.'\n";

/* Appends `text`, escaped for use inside a single-quoted string of fish. */
static void add_escaped(struct kap_buf *out, const char *text)
{
    for (; *text; text++) {
        if (*text == '\'' || *text == '\\')
            kap_buf_addc(out, '\\');
        kap_buf_addc(out, *text);
    }
}

/* Appends the `complete` lines for the command's name, its flags and its arguments. */
static void add_fish_command(struct kap_buf *out, const struct kap_command *c)
{
    kap_buf_addf(out, "complete -c kapacitor -n __fish_use_subcommand -a %s -d '", c->name);
    add_escaped(out, c->summary);
    kap_buf_adds(out, "'\n");
    for (const struct kap_flag *f = c->flags; f && f->kind != KAP_FLAG_END; f++) {
        kap_buf_addf(out, "complete -c kapacitor -n '__fish_seen_subcommand_from %s' -o %s%s -d '", c->name, f->name,
                     f->kind == KAP_FLAG_BOOL ? "" : " -r");
        add_escaped(out, f->doc);
        kap_buf_adds(out, "'\n");
    }
    if (!c->completions)
        return;
    kap_buf_addf(out, "complete -c kapacitor -n '__fish_seen_subcommand_from %s' ", c->name);
    if (strcmp(c->completions, "<files>") == 0)
        kap_buf_adds(out, "-F\n");
    else if (c->completions[0] == '<')
        kap_buf_addf(out, "-a '(__kapacitor_ids %.*s)'\n", (int)strlen(c->completions) - 2, c->completions + 1);
    else
        kap_buf_addf(out, "-a '%s'\n", c->completions);
}

void kap_completion_fish(struct kap_buf *out)
{
    kap_buf_adds(out, fish_head);
    for_each_command(out, add_fish_command);
}
