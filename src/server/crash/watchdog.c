/* The watchdog thread, which ends the process when a watched thread hangs (watchdog.h). base/threads/activity.h counts
 * the progress of each thread. A timer on the control loop counts as progress too, so that an idle loop is not taken
 * for a hanging one. */
#include "server/crash/watchdog.h"

#include "base/logging/log.h"
#include "base/logging/log_fatal.h"
#include "base/memory/mem.h"
#include "base/threads/activity.h"
#include "base/threads/thread.h"
#include "base/time/duration.h"
#include "base/time/pauses.h"
#include "server/crash/signals.h"
#include "server/systemd_notify.h"

enum {
    /* Seconds without progress of the control loop after which the process ends. */
    LOOP_FATAL_S = 30,
    /* The same limit during the start, when converting large files of an earlier release may take long. The systemd
     * unit allows five minutes for a start. */
    START_FATAL_S = 240,
    /* Interval of the timer that shows the progress of the loop. */
    PROGRESS_INTERVAL_MS = 1000,
};

struct kap_watchdog {
    /* The entry of the main thread among the watched threads, in use while `watches_main_thread` is true. */
    struct kap_watched_thread main_thread;
    bool watches_main_thread;
    /* The timer that shows the progress of the loop. */
    uv_timer_t progress_timer;
    /* The watchdog's own thread. */
    pthread_t thread;
    /* Protects `should_stop`, whose change `changed` signals. */
    kap_mutex lock;
    pthread_cond_t changed;
    bool should_stop;
};

/* Logs that a hang has begun or ended. The arguments name the hanging thread at the previous and the current check, or
 * are NULL. The beginning is logged without locks, because the hanging thread may hold a lock of the log. */
static void log_change(const char *before, const char *now)
{
    if (now && !before)
        kap_log_fatal("a thread makes no progress: /health and /ready fail",
                      (const char *const[]){ "thread", now, NULL });
    else if (before && !now)
        kap_log(KAP_LOG_INFO, "run", "all threads make progress again");
}

/* Checks all watched threads, and ends the process if one has exceeded its limit. */
static void check_threads(void)
{
    struct kap_watched_thread hung;
    const char *before = kap_hanging_thread();
    if (kap_watched_tick(&hung))
        kap_crash_abort_hung_thread(&hung);
    log_change(before, kap_hanging_thread());
}

/* Returns the interval in nanoseconds for keep-alive messages to the service manager, or INT64_MAX if it expects none.
 * The interval is half of the limit after which the service manager ends the process, in case the watchdog cannot do
 * that itself. */
static int64_t read_report_interval(void)
{
    int64_t limit_us;
    if (!kap_str_to_i64(kap_str(getenv("WATCHDOG_USEC")), &limit_us) || limit_us <= 0)
        return INT64_MAX;
    return KAP_MIN(limit_us, KAP_HOUR / 1000) * 1000 / 2;
}

/* The watchdog thread: checks the threads once a second, and sends keep-alive messages. It counts time in completed
 * waits and not by a clock, so that a suspension of the process is not taken for a hang. */
static void *run_watchdog(void *arg)
{
    struct kap_watchdog *w = arg;
    const int64_t interval_ns = read_report_interval();
    int64_t to_check_ns = KAP_S, to_report_ns = interval_ns == INT64_MAX ? INT64_MAX : KAP_MIN(interval_ns, KAP_S);
    kap_pauses_note_running();
    kap_lock(&w->lock);
    while (!w->should_stop) {
        const int64_t wait_ns = KAP_MIN(to_check_ns, to_report_ns);
        if (kap_cond_wait_for(&w->changed, &w->lock, wait_ns) == 0)
            continue;
        kap_unlock(&w->lock);
        to_check_ns -= wait_ns;
        to_report_ns -= wait_ns;
        if (to_check_ns == 0) {
            kap_pauses_note_running();
            check_threads();
            to_check_ns = KAP_S;
        }
        if (to_report_ns == 0) {
            kap_systemd_notify("WATCHDOG=1");
            to_report_ns = interval_ns;
        }
        kap_lock(&w->lock);
    }
    kap_unlock(&w->lock);
    return NULL;
}

static void free_watchdog(struct kap_watchdog *w)
{
    pthread_cond_destroy(&w->changed);
    kap_mutex_destroy(&w->lock);
    kap_free(w);
}

enum kap_status kap_watchdog_new(struct kap_watchdog **ret, struct kap_error *err)
{
    struct kap_watchdog *w = KAP_NEW(struct kap_watchdog);
    kap_mutex_init(&w->lock, "crash/watchdog");
    kap_cond_init(&w->changed);
    if (kap_thread_start(&w->thread, "watchdog", run_watchdog, w) != 0) {
        free_watchdog(w);
        return kap_fail(err, KAP_ELIMIT, "cannot start the thread of the watchdog");
    }
    w->main_thread = (struct kap_watched_thread){ .name = "the start of the server", .fatal_s = START_FATAL_S };
    w->watches_main_thread = true;
    kap_watched_begin(&w->main_thread);
    *ret = w;
    return KAP_OK;
}

static void on_progress_timer(uv_timer_t *timer)
{
    kap_progress_made();
}

void kap_watchdog_run_loop(struct kap_watchdog *w, struct kap_loop *loop)
{
    kap_watched_end(&w->main_thread);
    w->main_thread = (struct kap_watched_thread){ .name = "the control loop", .fatal_s = LOOP_FATAL_S };
    kap_watched_begin(&w->main_thread);
    uv_timer_init(kap_loop_uv(loop), &w->progress_timer);
    uv_timer_start(&w->progress_timer, on_progress_timer, PROGRESS_INTERVAL_MS, PROGRESS_INTERVAL_MS);
    kap_loop_run(loop);
    uv_close((uv_handle_t *)&w->progress_timer, NULL);
    kap_watched_end(&w->main_thread);
    w->watches_main_thread = false;
}

void kap_watchdog_free(struct kap_watchdog *w)
{
    if (!w)
        return;
    if (w->watches_main_thread)
        kap_watched_end(&w->main_thread);
    kap_lock(&w->lock);
    w->should_stop = true;
    pthread_cond_signal(&w->changed);
    kap_unlock(&w->lock);
    kap_thread_join(w->thread);
    free_watchdog(w);
}
