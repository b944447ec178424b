/* The commands of the client. Each gets its arguments (without its name) and returns the program's exit code.
 */
#ifndef KAP_CMD_KAPACITOR_COMMANDS_H
#define KAP_CMD_KAPACITOR_COMMANDS_H

#include "client/format.h"
#include "client/program.h"

struct kap_command {
    const char *name;
    const char *summary;
    const char *usage;            /* arguments and what they mean */
    const struct kap_flag *flags; /* NULL: none */
    int (*run)(struct kap_client *c, const struct kap_command *self, char **args, size_t n);
    /* For completion: the words that may come next, with blanks between them; "<tasks>" stands for IDs that a server
     * lists, "<files>" for files. NULL: none. */
    const char *completions;
};

extern const struct kap_command kap_define_commands[], kap_task_commands[], kap_check_commands[], kap_test_commands[],
    kap_backtest_commands[], kap_apply_commands[], kap_show_commands[], kap_top_commands[], kap_explain_commands[],
    kap_server_commands[], kap_delivery_commands[], kap_open_alert_commands[], kap_replay_commands[],
    kap_service_commands[], kap_completion_commands[], kap_user_commands[], kap_token_commands[],
    kap_compare_commands[], kap_audit_commands[], kap_version_commands[], kap_oncall_commands[], kap_export_commands[],
    kap_silence_commands[];
extern const struct kap_command kap_convert_commands[];
/* For `kapacitor completion`. */
void kap_completion_zsh(struct kap_buf *out);
void kap_completion_fish(struct kap_buf *out);
/* All tables; ends with NULL. */
extern const struct kap_command *const kap_command_groups[];

/* Says what is missing and how the command is used; returns KAP_EXIT_ARGUMENTS. */
int kap_command_usage_error(const struct kap_command *self, const char *what);
void kap_command_help(const struct kap_command *self, struct kap_buf *out);
/* Shows the error in a script: the line that the message or the script itself names, with a caret, and a
 * suggestion. The script is evaluated here again; if a server found another error, its message counts. */
void kap_command_show_script_error(struct kap_str script, const char *message, bool is_template);
/* The same where the stock client ends with 3: how it is used, and "Error: ..". */
int kap_command_missing_argument(const struct kap_command *self, const char *what);
/* For flags: { KAP_FLAG_BOOL, "json", .. } */
extern bool kap_command_json;
#define KAP_JSON_FLAG \
    { \
        KAP_FLAG_BOOL, "json", &kap_command_json, "Print JSON instead of a table." \
    }
/* Prints the value as JSON, as a whole, and ends the command; takes it. */
int kap_command_print_json(json_t *value);
/* For tables: a time of the API without its fraction of a second, in `out`. Another text is returned as it is. */
const char *kap_command_shorten_time(const char *text, struct kap_buf *out);
/* Prints and ends the command. */
int kap_command_print(const struct kap_buf *out);

/* All objects of a list ("/tasks", "tasks") that fit one of the patterns (none: all), page by page; `query`
 * is
 * "&fields=.." or "". Owned array. */
enum kap_status kap_command_list(struct kap_client *c, const char *path, const char *list_key, char **patterns,
                                 size_t n, const char *query, json_t **ret, struct kap_error *err);
/* To be called after a PATCH of the task at `path` with "reload". Kapacitor 1.x ignores that field, and has no versions
 * of tasks: there the task is disabled and enabled. */
enum kap_status kap_command_finish_reload(struct kap_client *c, const char *path, struct kap_error *err);

/* Sets "vars" of the body from a file of vars or a task file, JSON or YAML. */
enum kap_status kap_command_put_vars(json_t *body, const char *path, struct kap_error *err);

#endif
