/* Common code of the command-line clients `kapacitor` and `kapacitor-ctl`: setting up the HTTP client from flags and
 * environment variables, reading input, printing output, and exit codes. It is used on the program's only thread. */
#ifndef KAP_CLIENT_PROGRAM_H
#define KAP_CLIENT_PROGRAM_H

#include "client/command_line/flags.h"
#include "client/http.h"

/* Exit codes: wrong usage, missing or invalid arguments, a failed command, failure to create the HTTP client, and an
 * unreachable server. All but the last are those of Kapacitor 1.5.7's client. */
enum { KAP_EXIT_USAGE = 1, KAP_EXIT_ARGUMENTS = 2, KAP_EXIT_FAILED = 3, KAP_EXIT_CLIENT = 4, KAP_EXIT_UNREACHABLE = 6 };

/* The value of the flag -timeout, which kap_program_connect() reads. If it is NULL, KAPACITOR_TIMEOUT applies, or else
 * one minute. */
extern const char *kap_program_timeout;
/* The flags of all commands: -url, -skipVerify, -timeout and -idempotency-key. */
extern const struct kap_flag kap_program_flags[];

/* Creates the HTTP client, which the caller frees with kap_client_free(). `url` and `skip_verify` come from the flags.
 * If they are NULL or false, KAPACITOR_URL and KAPACITOR_UNSAFE_SSL apply, and the default URL is
 * http://localhost:9092. The client also gets the token in KAPACITOR_TOKEN and the time limit. */
enum kap_status kap_program_connect(const char *url, bool skip_verify, struct kap_client **ret, struct kap_error *err);
/* Calls kap_program_connect() with the values of kap_program_flags. */
enum kap_status kap_program_connect_by_flags(struct kap_client **ret, struct kap_error *err);
/* Appends the text of a file to `out`. Fails if the file is larger than 16 MiB. */
enum kap_status kap_program_read_file(const char *path, struct kap_buf *out, struct kap_error *err);
/* Reads a secret such as a password into `ret`; as a command-line argument, other users could see it. On a terminal it
 * prints `question` and turns off the echo. Otherwise it reads one line of standard input. Returns false if the line is
 * missing or empty. */
bool kap_program_read_secret(const char *question, char *ret, size_t size);
/* Parses the value `text` of a flag as a time in UTC, and sets `*ret` in nanoseconds. It accepts "2026-12-20",
 * "2026-12-20 14:30", RFC 3339, and "14:30", which means the latest such time up to `now_ns`. `flag` is the flag's
 * name, for the error message. */
enum kap_status kap_program_parse_time(const char *flag, const char *text, int64_t now_ns, int64_t *ret,
                                       struct kap_error *err);
/* Prints "Error: .." to standard error, and returns the exit code: KAP_EXIT_UNREACHABLE for KAP_ETIMEOUT, and otherwise
 * KAP_EXIT_FAILED. */
int kap_program_report_error(const struct kap_error *err);
/* Returns the status of the last error that was reported in this way, or KAP_OK if there was none. */
enum kap_status kap_program_get_reported_status(void);
/* Writes the text to standard output and flushes it. Returns false if that fails, for example because the output is
 * closed or full. */
bool kap_program_print(const struct kap_buf *text);

#endif
