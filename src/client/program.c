/* Implements the common code of the command-line clients `kapacitor` and `kapacitor-ctl`: settings from the
 * environment, reading files, secrets and times, and printing. program.h describes the functions. */
#include "client/program.h"

#include "base/memory/mem.h"
#include "base/text/text.h"
#include "base/time/duration.h"
#include "base/time/printed_time.h"

#include <stdio.h>
#include <termios.h>
#include <unistd.h>

#define DEFAULT_URL "http://localhost:9092"
/* This must be longer than the server takes to remove a cluster member that does not respond. */
#define DEFAULT_TIMEOUT_NS KAP_MINUTE
#define MAX_FILE_BYTES (16 << 20)

const char *kap_program_timeout;
static const char *url_flag, *key_flag;
static bool skip_verify_flag;
static enum kap_status reported_status = KAP_OK;

const struct kap_flag kap_program_flags[] = {
    { KAP_FLAG_STRING, "url", &url_flag,
      "http(s)://host:port of the server. Default: KAPACITOR_URL, then " DEFAULT_URL "." },
    { KAP_FLAG_BOOL, "skipVerify", &skip_verify_flag, "Accept any certificate. Default: KAPACITOR_UNSAFE_SSL." },
    { KAP_FLAG_STRING, "timeout", &kap_program_timeout,
      "Time limit of a request, or of connecting if it streams; 0: none. Default: KAPACITOR_TIMEOUT, then 1m." },
    { KAP_FLAG_STRING, "idempotency-key", &key_flag,
      "Repeat a command whose outcome is unknown. Its error has the key." },
    { 0 },
};

/* Returns the time limit of requests in `*ret_ns`: from the flag -timeout, else from KAPACITOR_TIMEOUT, else the
 * default. */
static enum kap_status read_timeout(int64_t *ret_ns, struct kap_error *err)
{
    const bool is_flag = kap_program_timeout != NULL;
    const struct kap_str text = kap_str_trim(kap_str(is_flag ? kap_program_timeout : getenv("KAPACITOR_TIMEOUT")));
    *ret_ns = DEFAULT_TIMEOUT_NS;
    if ((is_flag || text.n) && (kap_duration_parse_go(text, ret_ns, NULL) != KAP_OK || *ret_ns < 0))
        return kap_fail(err, KAP_EINVAL, "%s must be a duration such as 30s or 5m, or 0 for no limit, not \"%.*s\"",
                        is_flag ? "-timeout" : "KAPACITOR_TIMEOUT", KAP_STR_ARG(text));
    return KAP_OK;
}

/* Returns the token in KAPACITOR_TOKEN, which may be empty, without a byte order mark or surrounding white space. Fails
 * if it contains spaces, quotes or control characters. */
static enum kap_status read_token(struct kap_str *ret, struct kap_error *err)
{
    const char *value = getenv("KAPACITOR_TOKEN");
    const struct kap_str text = kap_str(value ? value : "");
    const size_t bom_bytes = kap_utf8_bom_length(text);
    *ret = kap_str_trim(kap_strn(text.p + bom_bytes, text.n - bom_bytes));
    for (size_t i = 0; i < ret->n; i++)
        if ((unsigned char)ret->p[i] <= ' ' || ret->p[i] == '"' || ret->p[i] == '\'')
            return kap_fail(err, KAP_EINVAL,
                            "KAPACITOR_TOKEN must be the token alone, without spaces, quotes or further lines");
    return KAP_OK;
}

enum kap_status kap_program_connect(const char *url, bool skip_verify, struct kap_client **ret, struct kap_error *err)
{
    const char *unsafe = getenv("KAPACITOR_UNSAFE_SSL"), *env = getenv("KAPACITOR_URL");
    if (unsafe && *unsafe && !skip_verify && !kap_flags_parse_bool(unsafe, &skip_verify))
        return kap_fail(err, KAP_EINVAL, "KAPACITOR_UNSAFE_SSL must be true or false, not \"%s\"", unsafe);
    if (url == NULL || *url == '\0')
        url = env && *env ? env : DEFAULT_URL;
    int64_t timeout_ns;
    struct kap_str token;
    KAP_TRY(read_token(&token, err));
    KAP_TRY(read_timeout(&timeout_ns, err));
    KAP_TRY(kap_client_new(url, skip_verify, ret, err));
    kap_client_set_token(*ret, token);
    kap_client_set_timeout(*ret, timeout_ns);
    const enum kap_status status = key_flag ? kap_client_set_idempotency_key(*ret, key_flag, err) : KAP_OK;
    if (status != KAP_OK)
        kap_client_free(KAP_STEAL(*ret));
    return status;
}

enum kap_status kap_program_connect_by_flags(struct kap_client **ret, struct kap_error *err)
{
    return kap_program_connect(url_flag, skip_verify_flag, ret, err);
}

enum kap_status kap_program_read_file(const char *path, struct kap_buf *out, struct kap_error *err)
{
    return kap_text_read_file(path, MAX_FILE_BYTES, out, err);
}

bool kap_program_read_secret(const char *question, char *ret, size_t size)
{
    struct termios saved, no_echo;
    const bool is_terminal = tcgetattr(STDIN_FILENO, &saved) == 0;
    if (is_terminal) {
        fputs(question, stderr);
        no_echo = saved;
        no_echo.c_lflag &= ~(tcflag_t)ECHO;
        tcsetattr(STDIN_FILENO, TCSAFLUSH, &no_echo);
    }
    const bool has_line = fgets(ret, (int)size, stdin) != NULL;
    if (is_terminal) {
        tcsetattr(STDIN_FILENO, TCSAFLUSH, &saved);
        fputc('\n', stderr);
    }
    if (has_line)
        ret[strcspn(ret, "\r\n")] = '\0';
    return has_line && ret[0];
}

enum kap_status kap_program_parse_time(const char *flag, const char *text, int64_t now_ns, int64_t *ret,
                                       struct kap_error *err)
{
    if (kap_parse_past_time(kap_str(text), NULL, now_ns, ret))
        return KAP_OK;
    return kap_fail(err, KAP_EINVAL,
                    "-%s: \"%s\" is no time: use 14:30, 2026-12-20, \"2026-12-20 14:30\" or 2026-12-20T14:30:00Z", flag,
                    text);
}

enum kap_status kap_program_get_reported_status(void)
{
    return reported_status;
}

int kap_program_report_error(const struct kap_error *err)
{
    reported_status = err->status;
    fprintf(stderr, "Error: %s\n", err->msg);
    return err->status == KAP_ETIMEOUT ? KAP_EXIT_UNREACHABLE : KAP_EXIT_FAILED;
}

bool kap_program_print(const struct kap_buf *text)
{
    return fwrite(text->n ? text->p : "", 1, text->n, stdout) == text->n && fflush(stdout) == 0;
}
