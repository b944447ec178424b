/* The interface between the files of `kapacitor apply`, which makes a server's definitions equal to the files of a
 * directory.
 *
 * apply.c has the command and applies templates, tasks, handlers, inhibitions and silences. apply_access.c applies the
 * configuration, users and on-call definitions. apply_report.c collects and prints the results, and apply_sources.h
 * knows what was applied before. The commands `check` and `export` reuse one function each. The program has one
 * thread. */
#ifndef KAP_CMD_KAPACITOR_APPLY_H
#define KAP_CMD_KAPACITOR_APPLY_H

#include "commands.h"
#include "definitions/apply_sources.h"
#include "definitions/definitions.h"

/* What happens to a definition. APPLY_KEPT means that only the server has it, and that it is not removed. APPLY_EDITED
 * means that a change on the server stays, because the file is unchanged. APPLY_CHANGE_KINDS is the number of
 * values. */
enum apply_change { APPLY_ADDED, APPLY_CHANGED, APPLY_REMOVED, APPLY_EDITED, APPLY_KEPT, APPLY_CHANGE_KINDS };

/* The options and the accumulated results of one run of `apply`. */
struct apply_run {
    /* Changes are only reported, not made, because of -plan or because they are refused. */
    bool is_plan;
    /* The run has -prune or -prune-all, and it has -markdown. */
    bool prunes, prints_markdown;
    /* The files as they were last applied. */
    struct sources sources;
    /* The files of config/ and users/ (apply_access.c). */
    struct access_file *access_files;
    size_t naccess_files, access_files_cap;
    /* What a file in config/ or users/ omits is reset to its default (-prune-all). */
    bool prunes_options;
    /* A handler file is invalid, so it is not known which handlers the directory defines. */
    bool has_broken_handler_file;
    /* The numbers of unchanged definitions and of failures. */
    size_t unchanged, failed;
    /* The number of definitions that a blind plan (apply_sources.h) could compare only in part. */
    size_t uncompared;
    /* The report as JSON arrays, which -json prints as they are. */
    json_t *changes, *errors, *warnings;
    /* Maps the ID of each task on the server to the file that it was applied from. It is NULL with -plan, and if the
     * server does not store these files or they could not be fetched. */
    json_t *task_files;
    /* Arrays with the names of the configuration sections whose files are new or have changed. The second has those
     * whose files switch their service off. */
    json_t *changed_sections, *disabled_sections;
    /* What alertmanager.yml would define without the routes that this run adds. It is empty if it adds none. */
    struct definitions without_new_routes;
    /* The set of the IDs of handlers whose `match` changes only to leave alerts to these routes, or NULL. They are
     * stored, but reported as unchanged, because their own routes are. */
    json_t *yielding_handlers;
    /* The server's response about the alerts that stop or start paging, or NULL if there are none. */
    json_t *pages;
    /* Another directory has applied a definition of this one. */
    bool has_conflict;
    /* The changes are refused: there is a conflict, some alerts stop paging, or the server has not checked that. */
    bool is_refused;
};

/* --- The report (apply_report.c) --- */

/* Adds a change to the report. `kind` is a word such as "task". `difference` is "", or lines that each
 * end with a newline. */
void apply_report(struct apply_run *r, enum apply_change change, const char *kind, const char *id,
                  const char *difference);
/* Reports a definition that this run adds or changes, and says so if that undoes a change on the server. */
void apply_report_update(struct apply_run *r, bool is_new, const char *kind, const char *id,
                         const struct source_history *history, const char *difference);
/* Reports that a change on the server stays. `difference` is what the file would do to it. */
void apply_report_edit(struct apply_run *r, const char *kind, const char *id, const struct source_history *history,
                       const char *difference);
/* Counts a failure of the definition with this kind and ID, adds it to the JSON report, and prints it to standard
 * error. `path` is the definition's file, or NULL. */
void apply_report_failure(struct apply_run *r, const char *kind, const char *id, const char *path, const char *message);
/* Returns true if a failure was already reported for a definition of this kind and ID. */
bool apply_has_failed(const struct apply_run *r, const struct definition *d);
/* Prints the report, and returns the exit code. */
int apply_print_report(const struct apply_run *r);
/* The line of a difference that a blind plan knows only from the applied record. */
#define APPLY_HIDDEN_DIFFERENCE "      (a part that this login may not see)\n"

/* Prints the alerts that would stop or start paging after `changes`, which is a body for POST /definitions/plan, and
 * sets `r->pages` (apply_pages.c). Returns KAP_ENOTFOUND if the server is too old for that. */
enum kap_status apply_show_page_effects(struct kap_client *c, const json_t *changes, struct apply_run *r,
                                        struct kap_error *err);
/* Appends the lines about lost and gained pages in such a response, which may be NULL. */
void apply_format_page_effects(const json_t *response, struct kap_buf *out);
/* Returns whether alerts in the response lose their last person or incident service, although their rules stay. */
bool apply_loses_pages(const json_t *response);

/* apply_read_access() reads the files of the configuration and the users into `r`, and apply_free_access() frees them.
 * apply_access() adds and updates these, and apply_people_and_schedules() the rest. Both record the results in `r`, and
 * remove nothing.
 *
 *      DIR/config/SECTION.yaml, SECTION@ELEMENT.yaml    options of a section that the configuration API can change
 *      DIR/users/NAME.yaml                              type, permissions, password or password-file
 *      DIR/people/NAME.yaml, DIR/schedules/NAME.yaml    people who can be on call, and their schedules */
void apply_read_access(const char *dir, const struct definitions *wanted, struct apply_run *r);
void apply_free_access(struct apply_run *r);
void apply_access(struct kap_client *c, const struct definitions *wanted, struct apply_run *r);
void apply_people_and_schedules(struct kap_client *c, const struct definitions *wanted, struct apply_run *r);
/* Fails the files of the configuration and the users that belong to other directories, and blocks the definitions of
 * alertmanager.yml if one of its sections has failed. Call it after sources_compare(). */
void apply_check_access(const struct definitions *wanted, struct apply_run *r);
/* Fills in the two arrays of sections. Call it after sources_compare(). */
void apply_list_changed_sections(struct apply_run *r);
/* Validates the YAML or JSON file at `path` without a server, and without reading the secrets that it refers to.
 * `folder` says what the file defines, and is "config" or "users". The file's name must have an extension. */
enum kap_status apply_check_file(const char *folder, const char *path, struct kap_error *err);
/* Parses a command's flags and its one directory argument, which may be before or after them. Returns the directory. On
 * a usage error, prints it, sets `*code` to the exit code and returns NULL. */
const char *apply_parse_arguments(const struct kap_command *self, char **args, size_t n, int *code);

struct kap_config;
struct kap_section;
/* Finds the descriptor of the section that `id`, which is SECTION or SECTION@ELEMENT, names, by loading a default
 * configuration. The caller frees `*ret_config`, which owns `*ret`, also after a failure. */
enum kap_status apply_find_section(const char *id, struct kap_config **ret_config, const struct kap_section **ret,
                                   struct kap_error *err);

#endif
