/* Handles the signals of the daemon (daemon_impl.h) on the control loop. SIGHUP reloads the configuration and other
 * files. SIGTERM and SIGINT begin an orderly stop (daemon_stop.c), and a second one ends the process at once. */
#include "server/daemon_impl.h"
#include "base/logging/log_output.h"
#include "server/systemd_notify.h"
#include <signal.h>
#include <unistd.h>

/* A second signal within this time is ignored. One request may arrive twice, because programs such as `timeout` signal
 * both the process and its group. */
#define DUPLICATE_SIGNAL_NS INT64_C(1000000000)

/* The server is stopping in order to start again. A stop signal clears this. */
static bool wants_restart;

/* Appends a changed configuration key to the list in `ctx` of those that need a restart. [logging] and [http]
 * shared-secret are left out, because a reload applies them. */
static void add_restart_key(void *ctx, const char *section, const char *key)
{
    struct kap_buf *out = ctx;
    if (strcmp(section, "logging") != 0 && !(strcmp(section, "http") == 0 && strcmp(key, "shared-secret") == 0))
        kap_buf_addf(out, "%s%s%s%s", out->n ? ", " : "", section, section[0] && key[0] ? "." : "", key);
}

/* Reads the TLS certificates for HTTPS and RPC again. One that cannot be loaded leaves the previous one in use. */
static void reload_certificates(struct kap_daemon *d)
{
    struct kap_error err;
    if (kap_httpd_reload_certificate(d->httpd, &err) == KAP_OK)
        kap_certificates_record(&d->certificates, KAP_CERTIFICATE_HTTPS);
    else
        kap_log(KAP_LOG_ERROR, "http", "keeping the previous certificate", kap_kv_s("err", err.msg));
    if (kap_cluster_renew_certificate(d->cluster, &err) != KAP_OK) {
        kap_log(KAP_LOG_ERROR, "rpc", "keeping the previous certificate", kap_kv_s("err", err.msg));
        return;
    }
    kap_certificates_record(&d->certificates, KAP_CERTIFICATE_RPC);
    kap_certificates_record(&d->certificates, KAP_CERTIFICATE_RPC_CA);
}

/* Reads the configuration again, applies what can change while the server runs, and logs the keys that cannot. */
static void reload_config(struct kap_daemon *d)
{
    struct kap_config *fresh;
    struct kap_error err;
    if (d->reload_fn(d->reload_ctx, &fresh, &err) != KAP_OK) {
        kap_log(KAP_LOG_ERROR, "run", "invalid configuration: nothing was changed", kap_kv_s("err", err.msg));
        return;
    }
    KAP_AUTO_BUF struct kap_buf restart_keys = { 0 };
    kap_config_each_difference(d->config, fresh, add_restart_key, &restart_keys);
    if (kap_overrides_rebase(d->overrides, fresh, &err) != KAP_OK)
        kap_log(KAP_LOG_ERROR, "run", "the configuration could not be applied", kap_kv_s("err", err.msg));
    kap_auth_set_secret(d->auth, &((const struct kap_config_http *)kap_config_section(fresh, "http"))->shared_secret);
    reload_certificates(d);
    if (restart_keys.n)
        kap_log(KAP_LOG_WARN, "run", "some configuration changes need a restart", kap_kv_s("keys", restart_keys.p));
}

/* Handles SIGHUP. Sideload sources and the load directory are read on their timers, because that may block. */
static void handle_sighup(struct kap_daemon *d)
{
    if (d->is_stopping)
        return;
    kap_log(KAP_LOG_INFO, "run",
            "SIGHUP received: reading the configuration, certificates, the load directory and files of sideload again");
    reload_config(d);
    kap_timer_within(&d->sideload_timer, 0);
    kap_timer_within(&d->setup_timer, 0);
}

static void on_signal(uv_signal_t *handle, int signum)
{
    struct kap_daemon *d = handle->data;
    if (signum == SIGHUP) {
        handle_sighup(d);
        return;
    }
    wants_restart = false;
    if (d->is_stopping && kap_clock_mono(&kap_clock_system) - d->stop_began_ns < DUPLICATE_SIGNAL_NS)
        return;
    if (d->is_stopping) {
        kap_log(KAP_LOG_WARN, "run", "second signal received, stopping at once");
        kap_log_flush();
        _exit(1);
    }
    d->is_stopping = true;
    d->stop_began_ns = kap_clock_mono(&kap_clock_system);
    kap_log(KAP_LOG_INFO, "run", "signal received, initializing clean shutdown...");
    kap_systemd_notify("STOPPING=1");
    kap_daemon_stop_begin(d);
}

/* The service manager is not notified of this stop, because it would wait for the process to end. */
void kap_daemon_restart(void *daemon)
{
    struct kap_daemon *d = daemon;
    if (d->is_stopping)
        return;
    d->is_stopping = wants_restart = true;
    d->stop_began_ns = kap_clock_mono(&kap_clock_system);
    kap_daemon_stop_begin(d);
}

bool kap_daemon_wants_restart(void)
{
    return wants_restart;
}

void kap_daemon_watch_signals(struct kap_daemon *d)
{
    static const int wanted[] = { SIGTERM, SIGINT, SIGHUP };
    signal(SIGPIPE, SIG_IGN);
    for (size_t i = 0; i < KAP_COUNT(wanted); i++) {
        uv_signal_init(kap_loop_uv(d->loop), &d->signals[i]);
        d->signals[i].data = d;
        d->nsignals++;
        uv_signal_start(&d->signals[i], on_signal, wanted[i]);
    }
}
