/* Implements smtp_plain_login.h. The file has the name of the recorded host, and is empty if there is none. */
#include "alerts/handlers/mail/smtp_plain_login.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/system/files.h"
#include "base/text/text.h"
#include "base/threads/lock.h"

enum { HOST_BYTES_MAX = 1024 };

/* Protects the variables below. It is not held while the file is read or written. */
static kap_mutex lock = KAP_MUTEX("handlers/smtp_plain_login");
/* The path of the file, and the recorded host. The latter is NULL if there is none. */
static char *record_path, *recorded_host;

/* A failure is only logged, so that a server with a full disk still starts and sends. */
static void write_record(const char *path, struct kap_str host)
{
    struct kap_error err;
    if (kap_file_replace(path, host, &err) != KAP_OK)
        kap_log(KAP_LOG_WARN, "alert", "cannot record which mail server may get a password without TLS",
                kap_kv_s("err", err.msg));
}

void kap_plain_login_open_record(const char *data_dir, struct kap_str host)
{
    KAP_AUTO_BUF struct kap_buf stored = { 0 };
    struct kap_error ignored;
    char *path = kap_asprintf("%s/plain-login-host", data_dir);
    kap_make_private(path);
    if (kap_data_read_file(path, HOST_BYTES_MAX, &stored, &ignored) == KAP_OK)
        host = kap_str_trim(kap_buf_str(&stored));
    else
        write_record(path, host);
    kap_lock(&lock);
    kap_free(record_path);
    kap_free(recorded_host);
    record_path = path;
    recorded_host = host.n ? kap_strndup(host.p, host.n) : NULL;
    kap_unlock(&lock);
}

bool kap_plain_login_is_recorded(struct kap_str host)
{
    kap_lock(&lock);
    const bool is_recorded = recorded_host && kap_str_is_nocase(host, recorded_host);
    kap_unlock(&lock);
    return is_recorded;
}

void kap_plain_login_forget_host(struct kap_str host)
{
    KAP_AUTO_FREE char *path = NULL;
    kap_lock(&lock);
    if (recorded_host && kap_str_is_nocase(host, recorded_host)) {
        kap_free(KAP_STEAL(recorded_host));
        path = kap_strdup(record_path);
    }
    kap_unlock(&lock);
    if (path)
        write_record(path, KAP_STR(""));
}
