/* Prometheus' rule files and PrometheusRule resources. Each alerting rule becomes the batch task FILE.ALERT.
 * rule_files.c reads and checks a file; rule_scripts.c converts between rules and scripts. Threads: no state. */
#ifndef KAP_TASKS_RULE_FILES_H
#define KAP_TASKS_RULE_FILES_H

#include "base/arena.h"
#include "base/buf.h"

#include <jansson.h>

#define KAP_RULES_FOLDER "rules"
#define KAP_RULES_EXTENSION ".rules" /* besides those of YAML and JSON */

struct kap_registry;

struct kap_rule_task {
    const char *id, *alert;
    struct kap_str script;
    size_t line;
    const char *severity; /* These two tell rules with equal names apart. */
    uint64_t labels_hash;
};

struct kap_rule_warning {
    size_t line;
    const char *text;
    bool is_harmless; /* the alerts of the file are not affected */
};

struct kap_rule_file { /* The arena owns everything. */
    struct kap_arena *arena;
    struct kap_rule_task *tasks;
    struct kap_rule_warning *warnings;
    size_t ntasks, nwarnings;
};

/* One mistake refuses the whole file, with "PATH:LINE: cause"; *ret is empty then. */
enum kap_status kap_rule_file_read(const char *path, struct kap_str text, struct kap_rule_file *ret,
                                   struct kap_error *err);
void kap_rule_file_done(struct kap_rule_file *f);
bool kap_rule_file_has_extension(const char *path);

json_t *kap_rule_merge_labels(const json_t *group, const json_t *rule); /* a new object */
/* Appends the script of a valid rule of a group; all their scalars are strings. `file` is a name without folders. */
void kap_rule_script_write(const char *file, const json_t *group, const json_t *rule, struct kap_buf *out);
bool kap_rule_script_is_generated(struct kap_str script);
/* Returns {"file": NAME, "group": a group without rules, "rule": ..}, or NULL if the script is not generated. The result is
 * incomplete if somebody has edited the script. */
json_t *kap_rule_script_read(struct kap_str script, const struct kap_registry *registry);

#endif
