/* What the two client programs share: the server's address from flags and environment, reading files,
 * leaving. Exit codes are those of the stock client: 0 fine, 1 usage, 2 arguments missing, 3 the command
 * failed, 4 no client; and 6, the server cannot be reached. */
#ifndef KAP_CLIENT_PROGRAM_H
#define KAP_CLIENT_PROGRAM_H

#include "client/flags.h"
#include "client/http.h"

enum { KAP_EXIT_USAGE = 1, KAP_EXIT_ARGUMENTS = 2, KAP_EXIT_FAILED = 3, KAP_EXIT_CLIENT = 4, KAP_EXIT_UNREACHABLE = 6 };

/* The value of -timeout, for kap_program_connect(). NULL: KAPACITOR_TIMEOUT, then one minute. */
extern const char *kap_program_timeout;
#define KAP_PROGRAM_TIMEOUT_FLAG \
    { \
        KAP_FLAG_STRING, "timeout", &kap_program_timeout, \
            "Time limit of a request, or of connecting if it streams; 0: none. Default: KAPACITOR_TIMEOUT, then 1m." \
    }

/* `url` and `skip_verify` as the flags gave them (NULL, false: not given), then KAPACITOR_URL and
 * KAPACITOR_UNSAFE_SSL, then http://localhost:9092. */
enum kap_status kap_program_connect(const char *url, bool skip_verify, struct kap_client **ret, struct kap_error *err);
/* Appends a file's text; at most 16 MiB. */
enum kap_status kap_program_read_file(const char *path, struct kap_buf *out, struct kap_error *err);
/* What must not stand in an argument, where others could see it: asked for at the terminal, without an echo; else the first line of
 * standard input. False: there is none. */
bool kap_program_read_secret(const char *question, char *ret, size_t size);
/* The time that a flag was given, in UTC: "2026-12-20", "2026-12-20 14:30", RFC 3339, or "14:30" for the last one before
 * `now_ns`. */
enum kap_status kap_program_parse_time(const char *flag, const char *text, int64_t now_ns, int64_t *ret,
                                       struct kap_error *err);
/* "Error: .." on standard error; returns KAP_EXIT_FAILED, or KAP_EXIT_UNREACHABLE for KAP_ETIMEOUT. */
int kap_program_report_error(const struct kap_error *err);
/* Writes to standard output; false: it is closed or full. */
bool kap_program_print(const struct kap_buf *text);

#endif
