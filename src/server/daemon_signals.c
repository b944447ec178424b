/* Signals: SIGHUP reads the configuration again, SIGTERM and SIGINT stop the server: input first, then tasks, then what they
 * left behind. */
#include "server/daemon_impl.h"
#include "base/thread.h"
#include "server/notify.h"
#include "stream/nodes/sideload.h"
#include <signal.h>
#include <unistd.h>

/* A signal may come to the process and to its group, as `timeout` sends it. */
#define TWICE_NS INT64_C(1000000000)
/* For others to take what runs here. */
#define LEAVE_NS (5 * INT64_C(1000000000))
/* For attempts in progress; the others are informed of the results. */
#define STOP_DRAIN_NS (2 * INT64_C(1000000000))

static void stop_loop(void *ctx)
{
    struct kap_daemon *d = ctx;
    kap_loop_stop(d->loop);
}

static void leave(void *ctx)
{
    struct kap_daemon *d = ctx;
    kap_cluster_leave(d->cluster, stop_loop, d);
}

static void drain(void *ctx)
{
    struct kap_daemon *d = ctx;
    kap_alerts_drain(d->alerts, STOP_DRAIN_NS, leave, d);
}

/* On a thread of its own: what it waits for may need the loop. */
static void *stop_input(void *arg)
{
    struct kap_daemon *d = arg;
    const struct kap_config_http *http = kap_config_section(d->config, "http");
    kap_handover_leave(d->handover, LEAVE_NS);
    kap_forwarding_leave(d->forwarding);
    kap_proxy_stop(d->proxy);
    kap_inputs_stop(atomic_load(&d->inputs));
    kap_httpd_stop(d->httpd, http->shutdown_timeout_ns);
    kap_loader_free(KAP_STEAL(d->loader));
    kap_first_admin_free(KAP_STEAL(d->first_admin));
    kap_stats_service_free(KAP_STEAL(d->stats));
    kap_heartbeat_free(KAP_STEAL(d->heartbeat));
    kap_task_alerts_free(KAP_STEAL(d->task_alerts));
    kap_alerts_store_silences(d->alerts, NULL);
    kap_replays_free(d->replays); /* their events need the loop */
    d->replays = NULL;
    kap_handover_stop(d->handover);
    kap_forwarding_stop(d->forwarding);
    kap_tasks_stop(d->tasks);
    kap_standby_service_stop(d->services.standby);
    kap_handover_keep(d->handover);
    kap_audit_stop(d->audit);
    kap_peers_stop(d->peers);
    kap_loop_post(d->loop, drain, d);
    return NULL;
}

/* A key that a running server does not apply. */
static void add_difference(void *ctx, const char *section, const char *key)
{
    struct kap_buf *out = ctx;
    if (strcmp(section, "logging") != 0 && !(strcmp(section, "http") == 0 && strcmp(key, "shared-secret") == 0))
        kap_buf_addf(out, "%s%s%s%s", out->n ? ", " : "", section, section[0] && key[0] ? "." : "", key);
}

static void reload_config(struct kap_daemon *d)
{
    struct kap_config *fresh;
    struct kap_error err;
    if (d->again(d->again_ctx, &fresh, &err) != KAP_OK) {
        kap_log(KAP_LOG_ERROR, "run", "invalid configuration: nothing was changed", kap_kv_s("err", err.msg));
        return;
    }
    KAP_AUTO_BUF struct kap_buf waits = { 0 };
    kap_config_differences(d->config, fresh, add_difference, &waits);
    if (kap_overrides_rebase(d->overrides, fresh, &err) != KAP_OK)
        kap_log(KAP_LOG_ERROR, "run", "the configuration could not be applied", kap_kv_s("err", err.msg));
    if (d->auth)
        kap_auth_secret(d->auth, &((const struct kap_config_http *)kap_config_section(fresh, "http"))->shared_secret);
    if (kap_httpd_renew(d->httpd, &err) != KAP_OK)
        kap_log(KAP_LOG_ERROR, "http", "keeping the previous certificate", kap_kv_s("err", err.msg));
    if (waits.n)
        kap_log(KAP_LOG_WARN, "run", "some configuration changes need a restart", kap_kv_s("keys", waits.p));
}

static void reload(struct kap_daemon *d)
{
    if (d->stopping)
        return;
    kap_log(KAP_LOG_INFO, "run",
            "SIGHUP received: reading the configuration, certificates, the load directory and files of sideload again");
    reload_config(d);
    kap_sideload_reload();
    if (d->loader)
        kap_loader_again(d->loader);
}

static void on_signal(uv_signal_t *handle, int signum)
{
    struct kap_daemon *d = handle->data;
    if (signum == SIGHUP) {
        reload(d);
        return;
    }
    if (d->stopping && kap_clock_mono(&kap_clock_system) - d->stopping_ns < TWICE_NS)
        return;
    if (d->stopping) {
        kap_log(KAP_LOG_WARN, "run", "second signal received, stopping at once");
        _exit(1);
    }
    d->stopping = true;
    d->stopping_ns = kap_clock_mono(&kap_clock_system);
    kap_log(KAP_LOG_INFO, "run", "signal received, initializing clean shutdown...");
    kap_notify("STOPPING=1");
    if (kap_thread_start(&d->stopper, "shutdown", stop_input, d) != 0)
        _exit(1);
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
