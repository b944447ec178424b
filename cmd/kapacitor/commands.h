/* The commands of `kapacitor`, the command-line client of the server's HTTP API, and the helpers that they share.
 *
 * Each source file exports a table of its commands. syntax.c says how users spell them, and has their help. The program
 * has one thread and runs one command. */
#ifndef KAP_CMD_KAPACITOR_COMMANDS_H
#define KAP_CMD_KAPACITOR_COMMANDS_H

#include "client/command_line/syntax.h"
#include "client/output/format.h"
#include "client/program.h"

/* The command tables of the source files. Each ends with an entry whose name is NULL. */
extern const struct kap_command kap_define_commands[], kap_task_commands[], kap_check_commands[], kap_test_commands[],
    kap_backtest_commands[], kap_apply_commands[], kap_show_commands[], kap_top_commands[], kap_explain_commands[],
    kap_server_commands[], kap_delivery_commands[], kap_open_alert_commands[], kap_replay_commands[],
    kap_service_commands[], kap_user_commands[], kap_token_commands[], kap_compare_commands[], kap_audit_commands[],
    kap_version_commands[], kap_oncall_commands[], kap_export_commands[], kap_silence_commands[];
extern const struct kap_command kap_convert_commands[], kap_heartbeat_commands[];
/* The forms of the command line, with all command tables. */
extern const struct kap_cli kap_command_line;

/* Prints the complaint `what` and the usage of the running command to standard error. Returns the exit code
 * KAP_EXIT_ARGUMENTS. */
int kap_command_usage_error(const char *what);
/* Does the same for an unknown verb or a wrong number of arguments, and derives the complaint from the syntax. */
int kap_command_report_mismatch(void);
/* Prints the line of a TICKscript that the error `message` refers to, with a caret and a suggestion, to standard error.
 * The script is evaluated again to get the suggestion, which is dropped if the local error is not the one in `message`.
 * `is_template` says that the script is that of a template, not of a task. */
void kap_command_show_script_error(struct kap_str script, const char *message, bool is_template);
/* Prints "Error: `what`" and the usage to standard error, and returns the exit code KAP_EXIT_FAILED. Commands
 * use it instead of kap_command_usage_error() where the client of Kapacitor 1.5.7 exits with that code. */
int kap_command_missing_argument(const char *what);
/* Set by the flag -json. A command offers that flag by putting KAP_JSON_FLAG into its table of flags. */
extern bool kap_command_json;
#define KAP_JSON_FLAG \
    { \
        KAP_FLAG_BOOL, "json", &kap_command_json, "Print JSON instead of a table." \
    }
/* Prints `value` as indented JSON to standard output, and releases the reference to it. Returns the exit code. */
int kap_command_print_json(json_t *value);
/* Formats an RFC 3339 time without its fraction of a second, for tables. Replaces the content of `out` and returns its
 * text. If `text` is not such a time, returns `text` itself. */
const char *kap_command_shorten_time(const char *text, struct kap_buf *out);
/* Writes `out` to standard output. Returns the exit code, which is 0 unless writing fails. */
int kap_command_print(const struct kap_buf *out);

/* Fetches all pages of the list at `path`, such as "/tasks". `list_key` is the key of the array in the response, such
 * as "tasks". Only objects that match one of the `n` patterns are returned, or all if `n` is 0. `query` is appended to
 * the URL, and is "&fields=.." or "". The caller owns the array in `*ret`. */
enum kap_status kap_command_list(struct kap_client *c, const char *path, const char *list_key, char **patterns,
                                 size_t n, const char *query, json_t **ret, struct kap_error *err);
/* Completes the reload of the task at the API path `path`, after a PATCH with the field "reload". Kapacitor 1.x ignores
 * that field, so there the task is disabled and enabled again. Such a server is recognized by its 404 response to GET
 * `path`/versions. */
enum kap_status kap_command_finish_reload(struct kap_client *c, const char *path, struct kap_error *err);

/* Sets "vars" in `body` from the JSON or YAML file at `path`, and replaces references to secrets (secrets.h) by their
 * values. The file is either the vars themselves, or a task file that has them under "vars". */
enum kap_status kap_command_put_vars(json_t *body, const char *path, struct kap_error *err);

/* Warns of the alerts that would no longer page after a change (definitions/apply_pages.c). Call it before making that
 * change. `kinds` is a word such as "handlers", and `definitions` maps IDs to new bodies, or to null for a deletion.
 * Takes ownership of `definitions`. It prints nothing if the server cannot check the change. */
void kap_command_warn_of_lost_pages(struct kap_client *c, const char *kinds, json_t *definitions);

#endif
