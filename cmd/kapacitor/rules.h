/* Rule files as definitions: the tasks of a file, and the files of a server's tasks. */
#ifndef KAP_CMD_KAPACITOR_RULES_H
#define KAP_CMD_KAPACITOR_RULES_H

#include "definitions.h"
#include "tasks/rule_files.h"

/* Adds the tasks and warnings of a file, or one broken task. definitions_sort() must follow. */
void rules_add_file(struct definitions *all, const char *path);
/* For a file outside of a directory: does it look like a rule file, even if its YAML is invalid? */
bool rules_recognize_file(const char *path, struct kap_str text);
bool rules_is_generated_task(const struct definition *d);
bool rules_have_error(const struct definitions *all);
/* False if the directory has no rules folder, or a file that was not read may define any rule. */
bool rules_are_complete(const struct definitions *all);
/* Lets the server's store check the expressions that are new. Returns the findings, which are the caller's, or NULL. */
json_t *rules_check_expressions(struct kap_client *c, const struct definitions *all, const struct definitions *server);
/* Marks the rule as broken, and the other rules of its file as held. */
void rules_refuse_file(const struct definitions *all, struct definition *rule, const char *message);
/* Findings about rules lose their places in the generated scripts, and a warning that many rules share is kept once. */
void rules_shorten_findings(const struct definitions *all, json_t *findings);
/* Sets the texts of rule files in `files`, by path, and is_rule in the tasks of `server` that need no other file. */
void rules_collect_files(const char *dir, struct definitions *server, const struct definitions *present, json_t *files);

#endif
