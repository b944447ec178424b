/* Reads the files of a running daemon (daemon_impl.h) again: the configuration, its secrets and the certificates. A
 * file that cannot be used leaves the previous state in effect, and raises a problem.
 *
 * A reload is either requested, by SIGHUP or POST /-/reload, or automatic. For the latter the setup timer compares the
 * stamps of the files (base/system/file_stamp.h) at each check. Polling also works for links that are swapped and for
 * network file systems. A change counts only once two checks have seen the same, so that a certificate and its key are
 * taken together, and a file is not read while it is being written.
 *
 * A change of kapacitor.conf alone starts no reload, because operators edit it in steps, or for the next restart. */
#include "server/daemon_impl.h"

#include "base/daemon/problems.h"
#include "base/system/file_stamp.h"
#include "config/secret_files.h"
#include "server/reload.h"

/* The subjects of the problem LoadFails, besides those of the load directory. */
#define CONFIGURATION "configuration"
#define HTTPS_CERTIFICATE "HTTPS certificate"
#define RPC_CERTIFICATE "RPC certificate"

/* The daemon that POST /-/reload addresses. Like a signal, that request is for the process. */
static struct kap_daemon *running_daemon;

/* --- The stamps of the files --- */

bool kap_watched_files_need_reading(struct kap_watched_files *w, uint64_t stamp)
{
    const bool is_steady = stamp == w->seen_stamp;
    w->seen_stamp = stamp;
    return is_steady && stamp != w->read_stamp;
}

static uint64_t stamp_certificates(const struct kap_daemon *d)
{
    const struct kap_config_http *http = kap_config_section(d->config, "http");
    const struct kap_config_rpc *rpc = kap_config_section(d->config, "rpc");
    const struct kap_str files[] = { http->https_enabled ? http->https_certificate : KAP_STR(""),
                                     http->https_enabled ? http->https_private_key : KAP_STR(""), rpc->tls_ca,
                                     rpc->tls_cert, rpc->tls_key };
    uint64_t stamp = 0;
    for (size_t i = 0; i < KAP_COUNT(files); i++)
        stamp += files[i].n ? kap_stamp_file(files[i].p) : 0;
    return stamp;
}

static uint64_t stamp_secrets(const struct kap_daemon *d)
{
    uint64_t stamp = 0;
    for (const struct kap_secret_file *f = kap_config_get_secret_files(d->reload.config); f; f = f->next)
        stamp += kap_stamp_file(f->path);
    return stamp;
}

static uint64_t stamp_config_file(const struct kap_daemon *d)
{
    const char *path = kap_config_path(d->config);
    return path ? kap_stamp_file(path) : 0;
}

/* --- Reading the files, on the control loop --- */

/* Ends or raises the problem about one kind of file. An error may quote a secret, so only the log has it. */
static void report_result(const char *subject, bool is_applied)
{
    if (is_applied)
        kap_problem_end(KAP_PROBLEM_LOAD_FAILS, kap_str(subject));
    else
        kap_problem_raise(KAP_PROBLEM_LOAD_FAILS, kap_str(subject),
                          "the files of the %s cannot be used, so the previous one stays in effect: the log names "
                          "the cause",
                          subject);
}

static void reload_certificates(void *daemon)
{
    struct kap_daemon *d = daemon;
    struct kap_error err;
    if (d->is_stopping)
        return;
    d->reload.certificates.read_stamp = stamp_certificates(d);
    const bool has_https = kap_httpd_reload_certificate(d->httpd, &err) == KAP_OK;
    if (has_https)
        kap_certificates_record(&d->certificates, KAP_CERTIFICATE_HTTPS);
    else
        kap_log(KAP_LOG_ERROR, "http", "keeping the previous certificate", kap_kv_s("err", err.msg));
    report_result(HTTPS_CERTIFICATE, has_https);
    const bool has_rpc = kap_cluster_renew_certificate(d->cluster, &err) == KAP_OK;
    if (has_rpc) {
        kap_certificates_record(&d->certificates, KAP_CERTIFICATE_RPC);
        kap_certificates_record(&d->certificates, KAP_CERTIFICATE_RPC_CA);
    } else {
        kap_log(KAP_LOG_ERROR, "rpc", "keeping the previous certificate", kap_kv_s("err", err.msg));
    }
    report_result(RPC_CERTIFICATE, has_rpc);
}

/* Appends a changed configuration key to the list in `ctx` of those that need a restart. [logging] and [http]
 * shared-secret are left out, because a reload applies them. */
static void add_restart_key(void *ctx, const char *section, const char *key)
{
    struct kap_buf *out = ctx;
    if (strcmp(section, "logging") != 0 && !(strcmp(section, "http") == 0 && strcmp(key, "shared-secret") == 0))
        kap_buf_addf(out, "%s%s%s%s", out->n ? ", " : "", section, section[0] && key[0] ? "." : "", key);
}

/* Returns the path of a file that had a secret for `old`, and has none for `fresh`. Returns NULL if there is none. */
static const char *find_emptied_file(const struct kap_config *old, const struct kap_config *fresh)
{
    for (const struct kap_secret_file *now = kap_config_get_secret_files(fresh); now; now = now->next)
        for (const struct kap_secret_file *was = kap_config_get_secret_files(old); was && now->is_empty;
             was = was->next)
            if (!was->is_empty && strcmp(was->path, now->path) == 0)
                return was->path;
    return NULL;
}

/* Reads the configuration. An automatic reload refuses a secret that has become empty, which is what `fetch >FILE`
 * leaves behind when it fails. The caller owns *ret. */
static enum kap_status read_config(struct kap_daemon *d, bool is_automatic, struct kap_config **ret,
                                   struct kap_error *err)
{
    struct kap_config *fresh;
    /* The stamps are taken first, so that a change during the reading causes another one. */
    d->reload.secrets.read_stamp = stamp_secrets(d);
    d->reload.config_file.read_stamp = stamp_config_file(d);
    KAP_TRY(d->reload_fn(d->reload_ctx, &fresh, err));
    const char *emptied = is_automatic ? find_emptied_file(d->reload.config, fresh) : NULL;
    if (emptied) {
        kap_config_free(fresh);
        return kap_fail(err, KAP_EINVAL, "%s is empty", emptied);
    }
    *ret = fresh;
    return KAP_OK;
}

/* Reads the configuration again, applies what can change while the server runs, and logs the keys that cannot. Returns
 * false if it is invalid. */
static bool reload_config(struct kap_daemon *d, bool is_automatic)
{
    struct kap_config *fresh = NULL;
    struct kap_error err;
    if (read_config(d, is_automatic, &fresh, &err) != KAP_OK) {
        kap_log(KAP_LOG_ERROR, "run", "invalid configuration: nothing was changed", kap_kv_s("err", err.msg));
        report_result(CONFIGURATION, false);
        return false;
    }
    KAP_AUTO_BUF struct kap_buf restart_keys = { 0 };
    kap_config_each_difference(d->config, fresh, add_restart_key, &restart_keys);
    const bool is_applied = kap_overrides_rebase(d->overrides, fresh, &err) == KAP_OK;
    if (!is_applied)
        kap_log(KAP_LOG_ERROR, "run", "the configuration could not be applied", kap_kv_s("err", err.msg));
    report_result(CONFIGURATION, is_applied);
    d->reload.config = fresh;
    kap_auth_set_secret(d->auth, &((const struct kap_config_http *)kap_config_section(fresh, "http"))->shared_secret);
    if (restart_keys.n)
        kap_log(KAP_LOG_WARN, "run", "some configuration changes need a restart", kap_kv_s("keys", restart_keys.p));
    return true;
}

static void reload_config_automatically(void *daemon)
{
    struct kap_daemon *d = daemon;
    if (!d->is_stopping)
        reload_config(d, true);
}

void kap_daemon_reload(struct kap_daemon *d)
{
    if (reload_config(d, false))
        reload_certificates(d);
    /* Sideload sources and the load directory are read on their timers, because that may block. */
    kap_timer_within(&d->sideload_timer, 0);
    kap_daemon_request_setup(d);
}

/* --- Noticing changes --- */

void kap_daemon_stamp_files(struct kap_daemon *d)
{
    running_daemon = d;
    d->reload.config = d->config;
    d->reload.certificates.read_stamp = stamp_certificates(d);
    d->reload.secrets.read_stamp = stamp_secrets(d);
}

bool kap_daemon_check_files(struct kap_daemon *d)
{
    const uint64_t certificates = stamp_certificates(d), secrets = stamp_secrets(d);
    if (kap_watched_files_need_reading(&d->reload.certificates, certificates)) {
        kap_log(KAP_LOG_INFO, "run", "a certificate has changed: reading the certificates again");
        kap_loop_call(d->loop, reload_certificates, d);
    }
    /* kapacitor.conf is read together with the secrets, so it must be at rest too. After a failure, its correction is
     * enough for another attempt. */
    const bool has_failed = kap_problem_is_open(KAP_PROBLEM_LOAD_FAILS, KAP_STR(CONFIGURATION));
    const uint64_t config_file = stamp_config_file(d);
    const bool is_steady = config_file == d->reload.config_file.seen_stamp && secrets == d->reload.secrets.seen_stamp;
    const bool has_new_secrets = kap_watched_files_need_reading(&d->reload.secrets, secrets);
    const bool has_new_file = kap_watched_files_need_reading(&d->reload.config_file, config_file);
    if (is_steady && (has_new_secrets || (has_failed && has_new_file))) {
        kap_log(KAP_LOG_INFO, "run", "a file of the configuration has changed: reading the configuration again");
        kap_loop_call(d->loop, reload_config_automatically, d);
    }
    return certificates || secrets || has_failed;
}

/* --- POST /-/reload --- */

/* The argument of begin_requested_reload(). */
struct request {
    struct kap_daemon *daemon;
    bool has_begun;
};

static void begin_requested_reload(void *arg)
{
    struct request *r = arg;
    r->has_begun = !r->daemon->is_stopping;
    if (!r->has_begun)
        return;
    kap_log(
        KAP_LOG_INFO, "run",
        "reload requested: reading the configuration, certificates, the load directory and files of sideload again");
    kap_daemon_reload(r->daemon);
}

/* Returns the name of the first kind of file that the latest reload could not use, or NULL. */
static const char *find_failure(void)
{
    static const char *const subjects[] = { CONFIGURATION, HTTPS_CERTIFICATE, RPC_CERTIFICATE, KAP_LOAD_DIRECTORY };
    for (size_t i = 0; i < KAP_COUNT(subjects); i++)
        if (kap_problem_is_open(KAP_PROBLEM_LOAD_FAILS, kap_str(subjects[i])))
            return subjects[i];
    return NULL;
}

static void serve_reload(void *ctx, struct kap_request *rq)
{
    struct request r = { .daemon = running_daemon };
    if (r.daemon)
        kap_loop_call(r.daemon->loop, begin_requested_reload, &r);
    if (!r.has_begun || !kap_daemon_await_setup(r.daemon)) {
        kap_reply_text(rq, 503, "the reload has not finished, because the server is not ready or is busy");
        return;
    }
    const char *failure = find_failure();
    if (failure)
        kap_reply_text(rq, 500, "failed to reload config: the %s has an error, which the server's log names", failure);
    else
        kap_reply(rq, 200);
}

const struct kap_route kap_routes_reload[] = {
    { "POST", "//-/reload", serve_reload, KAP_FOR_CONFIG | KAP_ROUTE_WAITS, 0 },
    { 0 },
};
