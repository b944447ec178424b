/* Prometheus rule files as definitions (definitions.h), for the commands `apply`, `check` and `export`.
 *
 * Each alerting rule of a file becomes one task with a generated TICKscript (tasks/prometheus_rules/rule_files.h). This
 * module adds those tasks to a set of definitions, has their PromQL checked, and restores rule files from a server's
 * generated tasks. A "finding" is an error or a warning of the validation (findings.h). The program has one thread. */
#ifndef KAP_CMD_KAPACITOR_RULES_H
#define KAP_CMD_KAPACITOR_RULES_H

#include "definitions/definitions.h"
#include "tasks/prometheus_rules/rule_files.h"

/* Adds the tasks and the warnings of a rule file to `all`. A broken file is added as one task with an error. Call
 * definitions_sort() after the last file. */
void rules_add_file(struct definitions *all, const char *path);
/* Returns true if the file looks like a rule file, even if its YAML is invalid. `text` is the content of the file at
 * `path`. This is for single files, whose folder does not show their kind. */
bool rules_recognize_file(const char *path, struct kap_str text);
/* Returns true if the definition is a task whose script was generated from a rule. */
bool rules_is_generated_task(const struct definition *d);
/* Returns true if any rule or rule file in `all` has an error. */
bool rules_have_error(const struct definitions *all);
/* Returns true if `all` has every rule of its directory: the rules folder exists, and none of its files is broken or in
 * a subfolder. */
bool rules_are_complete(const struct definitions *all);
/* Has the server check each PromQL expression in `all` that differs from the one in its own definitions, `server`. The
 * server passes them to its metrics store, such as Prometheus, which alone can parse them. Returns the findings, which
 * the caller owns, or NULL if no expression is new. With `checks_series`, new selectors without series get warnings. */
json_t *rules_check_expressions(struct kap_client *c, const struct definitions *all, const struct definitions *server,
                                bool checks_series);
/* Edits the findings about rules in place. Removes their line and character, which refer to the generated scripts, and
 * keeps only one copy of a warning that several rules share. */
void rules_shorten_findings(const struct definitions *all, json_t *findings);
/* Restores rule files from the generated tasks in `server`, and adds their texts to the JSON object `files` under their
 * paths below `dir`. Only enabled tasks whose script the file reproduces exactly are included, and an existing file is
 * never replaced. `present` has the definitions that are already in `dir`. Sets `is_rule` in each task that a new or
 * existing rule file covers, so that it needs no other file. */
void rules_collect_files(const char *dir, struct definitions *server, const struct definitions *present, json_t *files);

#endif
