/* Handles the signals of the daemon (daemon_impl.h) on the control loop. SIGHUP reloads the configuration and other
 * files (daemon_reload.c). SIGTERM and SIGINT begin an orderly stop (daemon_stop.c), and a second one ends the process
 * at once. */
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

static void handle_sighup(struct kap_daemon *d)
{
    if (d->is_stopping)
        return;
    kap_log(KAP_LOG_INFO, "run",
            "SIGHUP received: reading the configuration, certificates, the load directory and files of sideload again");
    kap_daemon_reload(d);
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
