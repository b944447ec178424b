/* The command `kapacitor completion`, which prints a shell script that completes commands, subcommands, flags and the
 * IDs that the server lists. This file generates the script for bash, and completion_shells.c those for zsh and fish.
 *
 * The script has a fixed head and tail. Between them is a `case` branch for each command, generated from the command
 * tables (commands.h), so new commands and their flags need no change here. Only the global flags (such as -url), and
 * the flags whose values are completed (such as -task), are listed by hand. */
#include "base/mem.h"
#include "commands.h"

/* The start of the bash script, up to the `case` over the command. Its function _kapacitor_offer offers those lines of
 * its input that begin with $word, the word being completed. The lines are untrusted, so they are quoted and never
 * evaluated. The part up to the last colon of $word is left out, because readline replaces only what follows that
 * colon. */
static const char bash_head[] =
    "# Completion of kapacitor for bash: source it, or install it as bash-completion's completions/kapacitor.\n"
    "_kapacitor_ids()\n"
    "{\n"
    "    kapacitor \"${server[@]}\" list \"$1\" 2>/dev/null | tail -n +2 | cut -d ' ' -f 1\n"
    "}\n"
    "\n"
    "# Offers the lines of its input that begin with the word. They may come from data: they are never evaluated, and "
    "quoted\n"
    "# for the command line. What stands before the last colon is on the line already, as readline ends a word there.\n"
    "_kapacitor_offer()\n"
    "{\n"
    "    local id there=\n"
    "    [[ $word = *:* && $COMP_WORDBREAKS = *:* ]] && there=${word%\"${word##*:}\"}\n"
    "    while IFS= read -r id; do\n"
    "        [[ -n $id && $id = \"$word\"* ]] || continue\n"
    "        printf -v id %q \"${id#\"$there\"}\"\n"
    "        COMPREPLY+=(\"$id\")\n"
    "    done\n"
    "}\n"
    "\n"
    "_kapacitor_files()\n"
    "{\n"
    "    compopt -o filenames 2>/dev/null # readline quotes them\n"
    "    mapfile -t COMPREPLY < <(compgen -f -- \"$word\")\n"
    "}\n"
    "\n"
    "_kapacitor()\n"
    "{\n"
    "    local all=() server=() i joins=\n"
    "    for ((i = 0; i <= COMP_CWORD; i++)); do # readline parts words at colons\n"
    "        if [[ -n $joins || (${COMP_WORDS[i]} = : && i -gt 1) ]]; then\n"
    "            all[${#all[@]}-1]+=${COMP_WORDS[i]}\n"
    "        else\n"
    "            all+=(\"${COMP_WORDS[i]}\")\n"
    "        fi\n"
    "        [[ ${COMP_WORDS[i]} = : ]] && joins=yes || joins=\n"
    "    done\n"
    "    local last=$((${#all[@]} - 1)) command= words= flags=\n"
    "    local word=${all[last]} before=${all[last-1]}\n"
    "    COMPREPLY=()\n"
    "    for ((i = 1; i < last; i++)); do\n"
    "        case ${all[i]} in\n"
    "            -url) server+=(-url \"${all[i+1]}\"); ((i++));;\n"
    "            -timeout) ((i++));;\n"
    "            -skipVerify) server+=(-skipVerify);;\n"
    "            -*) ;;\n"
    "            *) command=${all[i]}; break;;\n"
    "        esac\n"
    "    done\n"
    "    case $before in\n"
    "        -task) _kapacitor_offer < <(_kapacitor_ids tasks); return;;\n"
    "        -template) _kapacitor_offer < <(_kapacitor_ids templates); return;;\n"
    "        -recording) _kapacitor_offer < <(_kapacitor_ids recordings); return;;\n"
    "        -replay) _kapacitor_offer < <(_kapacitor_ids replays); return;;\n"
    "        -type) COMPREPLY=($(compgen -W 'stream batch' -- \"$word\")); return;;\n"
    "        -tick|-vars|-file) _kapacitor_files; return;;\n"
    "    esac\n"
    "    case $command in\n";
/* The end of the bash script, which offers the `words` or `flags` that the command's branch has set. */
static const char bash_tail[] =
    "    esac\n"
    "    if [[ $command = list || $command = delete ]] && ((last > i + 1)); then\n"
    "        words='<'${all[i+1]}'>'\n"
    "    fi\n"
    "    if [[ $word = -* ]]; then\n"
    "        COMPREPLY=($(compgen -W \"$flags\" -- \"$word\"))\n"
    "        return\n"
    "    fi\n"
    "    case $words in\n"
    "        '<files>') _kapacitor_files;;\n"
    "        '<topic-handlers>') _kapacitor_offer < <(_kapacitor_ids topics);;\n"
    "        '<'*'>') words=${words#<}; _kapacitor_offer < <(_kapacitor_ids \"${words%>}\");;\n"
    "        *) COMPREPLY=($(compgen -W \"$words\" -- \"$word\"));;\n"
    "    esac\n"
    "}\n"
    "complete -F _kapacitor kapacitor\n";

/* Appends the names of the flags as "-a -b". `flags` may be NULL. */
static void add_flag_names(struct kap_buf *out, const struct kap_flag *flags)
{
    for (const struct kap_flag *f = flags; f && f->kind != KAP_FLAG_END; f++)
        kap_buf_addf(out, "%s-%s", f == flags ? "" : " ", f->name);
}

/* Appends the `case` branches: one for a line without a command yet, one for `help`, and one for each command. */
static void add_command_branches(struct kap_buf *out)
{
    kap_buf_adds(out, "        '') flags='-url -skipVerify -timeout' words='help");
    for (size_t g = 0; kap_command_groups[g]; g++) {
        for (const struct kap_command *c = kap_command_groups[g]; c->name; c++)
            kap_buf_addf(out, " %s", c->name);
    }
    kap_buf_adds(out, "';;\n        help) words='");
    for (size_t g = 0; kap_command_groups[g]; g++) {
        for (const struct kap_command *c = kap_command_groups[g]; c->name; c++)
            kap_buf_addf(out, "%s ", c->name);
    }
    kap_buf_adds(out, "';;\n");
    for (size_t g = 0; kap_command_groups[g]; g++) {
        for (const struct kap_command *c = kap_command_groups[g]; c->name; c++) {
            kap_buf_addf(out, "        %s) words='%s' flags='", c->name, c->completions ? c->completions : "");
            add_flag_names(out, c->flags);
            kap_buf_adds(out, "';;\n");
        }
    }
}

static int run_completion(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    if (n == 1 && strcmp(args[0], "zsh") == 0) {
        kap_completion_zsh(&out);
    } else if (n == 1 && strcmp(args[0], "fish") == 0) {
        kap_completion_fish(&out);
    } else if (n == 1 && strcmp(args[0], "bash") == 0) {
        kap_buf_adds(&out, bash_head);
        add_command_branches(&out);
        kap_buf_adds(&out, bash_tail);
    } else {
        return kap_command_usage_error(self, "Must specify 'bash', 'zsh' or 'fish'");
    }
    return kap_command_print(&out);
}

const struct kap_command kap_completion_commands[] = {
    { "completion", "Print a script that completes commands in a shell: source <(kapacitor completion bash).",
      "bash|zsh|fish", NULL, run_completion, "bash zsh fish" },
    { 0 },
};
