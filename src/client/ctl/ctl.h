/* The cluster commands, such as "status" and "member add", which both `kapacitor` and `kapacitor-ctl` offer. They use
 * the HTTP API of one server of the cluster, a "member". ctl_syntax.c has their help, ctl.c dispatches them, and the
 * larger ones are in the other ctl_ files.
 *
 * All command functions have the same signature. They get the client for the member and the command's one argument
 * (NULL if there is none), and print their result. The program has a single thread. */
#ifndef KAP_CLIENT_CTL_H
#define KAP_CLIENT_CTL_H

#include "client/command_line/syntax.h"

/* The forms of the cluster commands, and those of "help", "completion" and "version". */
extern const struct kap_syntax kap_ctl_forms[], kap_ctl_client_forms[];
/* The nouns of the cluster commands, which all have the same flags. Their `run` is NULL; use kap_ctl_run(). */
extern const struct kap_command kap_ctl_commands[];
/* Runs the form of kap_ctl_forms with this name, after its flags have been parsed. `args` are the `n` words after the
 * name. Returns the exit code. */
int kap_ctl_run(struct kap_client *c, const char *name, char **args, size_t n);

/* Prints a response to standard output: as JSON with the flag -json, else as the text that `format` makes. Takes
 * ownership of `response`. */
enum kap_status kap_ctl_show(json_t *response, void (*format)(const json_t *answer, struct kap_buf *out),
                             struct kap_error *err);
/* Reports the success of a command that has no result: prints "{}" with the flag -json, and otherwise nothing. */
enum kap_status kap_ctl_print_success(struct kap_error *err);

/* The command "crash list" (ctl_crash.c) lists the crashes of all members, and the "work", such as a task or a handler,
 * that is quarantined: it is no longer run because it caused them. */
enum kap_status kap_ctl_crash_list(struct kap_client *c, const char *argument, struct kap_error *err);
/* The command "crash retry NAME" (ctl_crash.c) lets the quarantined work with that name run again. */
enum kap_status kap_ctl_crash_retry(struct kap_client *c, const char *work, struct kap_error *err);

/* The flags of "member add". */
extern struct kap_ctl_member_flags {
    /* The fingerprint that the new member's key must have, and the file with its join token. NULL if not given. */
    const char *fingerprint, *token_file;
} kap_ctl_member_flags;
/* Adds the server at the RPC address "host:port" to the cluster (ctl_member.c). */
enum kap_status kap_ctl_member_add(struct kap_client *c, const char *address, struct kap_error *err);
/* Prints a new join token, with which an admin permits another cluster to add this server (ctl_member.c). */
enum kap_status kap_ctl_member_token(struct kap_client *c, const char *argument, struct kap_error *err);

/* The flags of the "queue" commands, whose functions are below and in ctl_queue.c. They are about the points that are
 * queued for InfluxDB, and `name` is that of an [[influxdb]] section of the configuration. */
extern struct kap_ctl_queue_flags {
    /* Restrict the command to a database or a retention policy, and "drop" to the points that arrived before a time.
     * Each is NULL if not given. */
    const char *database, *policy, *before;
    /* Makes "drop" and "export" act on the points that InfluxDB has rejected, instead of the queued ones. */
    bool refused;
} kap_ctl_queue_flags;
/* Prints an overview of the queues of all members. */
enum kap_status kap_ctl_queue_list(struct kap_client *c, const char *argument, struct kap_error *err);
/* Prints the details of the section's queues. Returns KAP_ENOTFOUND if no queue matches. */
enum kap_status kap_ctl_queue_show(struct kap_client *c, const char *name, struct kap_error *err);
/* Makes the section's queues send their queued and rejected points at once. */
enum kap_status kap_ctl_queue_retry(struct kap_client *c, const char *name, struct kap_error *err);
/* Makes the section's queues stop sending until kap_ctl_queue_resume(). */
enum kap_status kap_ctl_queue_pause(struct kap_client *c, const char *name, struct kap_error *err);
/* Makes the section's paused queues continue sending. */
enum kap_status kap_ctl_queue_resume(struct kap_client *c, const char *name, struct kap_error *err);
/* Deletes the section's queued points, or with -refused its rejected ones. */
enum kap_status kap_ctl_queue_drop(struct kap_client *c, const char *name, struct kap_error *err);
/* Prints this member's queued points for the section, or with -refused its rejected ones, as line protocol. */
enum kap_status kap_ctl_queue_export(struct kap_client *c, const char *name, struct kap_error *err);

#endif
