/* What the files of `apply` share. */
#ifndef KAP_CMD_KAPACITOR_APPLY_H
#define KAP_CMD_KAPACITOR_APPLY_H

#include "commands.h"

enum apply_change { APPLY_ADDED, APPLY_CHANGED, APPLY_REMOVED, APPLY_KEPT, APPLY_CHANGE_KINDS };

struct apply_run {
    bool is_plan;          /* nothing is changed */
    bool rewrites_secrets; /* those that are set are written again */
    size_t counts[APPLY_CHANGE_KINDS], unchanged, failed;
    struct kap_buf out;                  /* the report as text */
    json_t *changes, *errors, *warnings; /* and as JSON */
    json_t *task_files;                  /* the "file" of the server's tasks, by ID; NULL: the server stores none */
    json_t *changed_sections;            /* of the configuration that change */
};

/* `difference`: lines, each with its end; or "". */
void apply_report(struct apply_run *r, enum apply_change change, const char *kind, const char *id,
                  const char *difference);
void apply_report_failure(struct apply_run *r, const char *kind, const char *id, const char *path, const char *message);

/* Adds and changes users, configuration, people and schedules:
 *
 *     DIR/config/SECTION.yaml, SECTION@ELEMENT.yaml    options of a section that the configuration API can change
 *     DIR/users/NAME.yaml                              type, permissions, password or password-file
 *     DIR/people/NAME.yaml, DIR/schedules/NAME.yaml    who may be on call, and who is
 */
void apply_access(struct kap_client *c, const char *dir, struct apply_run *r);
/* Validates one file of the folder "config" or "users" without a server. */
enum kap_status apply_check_file(const char *folder, const char *path, struct kap_error *err);
/* The directory stands before or behind the flags. NULL: *code is the exit code. */
const char *apply_parse_arguments(const struct kap_command *self, char **args, size_t n, int *code);

#endif
