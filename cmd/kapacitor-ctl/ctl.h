/* What the files of kapacitor-ctl share. */
#ifndef KAP_CMD_CTL_H
#define KAP_CMD_CTL_H

#include "client/http.h"

/* Prints an answer as JSON (-json), or for people. `answer` is given away. */
enum kap_status ctl_show(json_t *response, void (*format)(const json_t *answer, struct kap_buf *out),
                         struct kap_error *err);
enum kap_status ctl_print_success(struct kap_error *err); /* nothing to say but that it worked */

/* crash.c */
enum kap_status ctl_crash_list(struct kap_client *c, const char *argument, struct kap_error *err);
enum kap_status ctl_crash_retry(struct kap_client *c, const char *work, struct kap_error *err);

/* member.c */
extern struct ctl_member_flags {
    const char *fingerprint, *token_file;
} ctl_member_flags;
enum kap_status ctl_member_add(struct kap_client *c, const char *address, struct kap_error *err);
enum kap_status ctl_member_token(struct kap_client *c, const char *argument, struct kap_error *err);

/* queue.c */
extern struct ctl_queue_flags {
    const char *database, *policy, *before;
    bool refused;
} ctl_queue_flags;
enum kap_status ctl_queue_list(struct kap_client *c, const char *argument, struct kap_error *err);
enum kap_status ctl_queue_show(struct kap_client *c, const char *name, struct kap_error *err);
enum kap_status ctl_queue_retry(struct kap_client *c, const char *name, struct kap_error *err);
enum kap_status ctl_queue_pause(struct kap_client *c, const char *name, struct kap_error *err);
enum kap_status ctl_queue_resume(struct kap_client *c, const char *name, struct kap_error *err);
enum kap_status ctl_queue_drop(struct kap_client *c, const char *name, struct kap_error *err);
enum kap_status ctl_queue_export(struct kap_client *c, const char *name, struct kap_error *err);

#endif
