/* /debug/pprof: a sampling CPU profiler. Its output has the format of gperftools, which `pprof` and `go tool pprof`
 * read:
 *
 *     pprof kapacitord http://localhost:9092/kapacitor/v1/debug/pprof/profile?seconds=10
 *
 * A timer sends SIGPROF to whichever thread is running, a hundred times for each second of processor time, and the
 * signal handler records the call stack. Only one profile can be taken at a time. The profiles that Kapacitor 1.5.7
 * gets from Go's runtime (heap, goroutines, trace) do not exist here. */
#include "api/v1/metrics/process.h"
#include "api/v1/resource.h"
#include "base/memory/mem.h"
#include "base/system/processors.h"
#include "base/threads/thread.h"
#include "base/time/duration.h"
#include "config/config.h"

#include <errno.h>
#include <execinfo.h>
#include <signal.h>
#include <stdio.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

/* The samples per second of processor time, the longest profile, the deepest recorded stack, and the number of stack
 * frames that the signal handler itself adds. */
enum { HZ = 100, MAX_SECONDS = 120, MAX_FRAMES = 64, HANDLER_FRAMES = 2 };

/* One call stack of `n` addresses, laid out as in the output format. */
struct sample {
    uintptr_t n, frames[MAX_FRAMES];
};

/* The profile that is being taken. It is global because a signal handler has no context argument. */
static struct {
    struct sample *v;
    size_t cap;
    /* The number of slots of `v` that were claimed. It can exceed `cap`, and the excess samples are dropped. */
    _Atomic size_t n;
    /* The number of signal handlers that are running. `v` must not be read or freed until it is 0. */
    _Atomic int nrunning_handlers;
    /* `is_sampling` lets the handler record samples. `is_busy` is set while a request uses this struct. */
    _Atomic bool is_sampling, is_busy;
} profile;

/* The SIGPROF handler: records the call stack of the interrupted thread. */
static void take_sample(int signal_number)
{
    (void)signal_number;
    const int saved_errno = errno;
    profile.nrunning_handlers++;
    if (profile.is_sampling) {
        void *frames[MAX_FRAMES + HANDLER_FRAMES];
        const int n = backtrace(frames, KAP_COUNT(frames));
        const size_t at = n > HANDLER_FRAMES ? profile.n++ : profile.cap;
        if (at < profile.cap) {
            profile.v[at].n = (uintptr_t)(n - HANDLER_FRAMES);
            memcpy(profile.v[at].frames, frames + HANDLER_FRAMES, profile.v[at].n * sizeof *frames);
        }
    }
    profile.nrunning_handlers--;
    errno = saved_errno;
}

/* Starts or stops the sampling. Returns false if the system has no profiling timer. The handler stays installed
 * afterwards, because a late SIGPROF would otherwise terminate the process. */
static bool set_timer(bool on)
{
    const struct sigaction action = { .sa_handler = take_sample, .sa_flags = SA_RESTART };
    const struct timeval interval = { .tv_usec = on ? 1000000 / HZ : 0 };
    profile.is_sampling = on;
    return (!on || sigaction(SIGPROF, &action, NULL) == 0) &&
           setitimer(ITIMER_PROF, &(struct itimerval){ interval, interval }, NULL) == 0;
}

/* Appends the profile. It consists of little-endian machine words (a header, each sample preceded by a count of 1, and
 * an end marker), followed by the memory mappings of the process as text. */
static void write_profile(struct kap_buf *out)
{
    const uintptr_t header[] = { 0, 3, 0, 1000000 / HZ, 0 }, end[] = { 0, 1, 0 }, once = 1;
    const size_t n = KAP_MIN((size_t)profile.n, profile.cap);
    kap_buf_addn(out, header, sizeof header);
    for (size_t i = 0; i < n; i++) {
        const struct sample *s = &profile.v[i];
        kap_buf_addn(out, &once, sizeof once);
        kap_buf_addn(out, s, (1 + s->n) * sizeof(uintptr_t));
    }
    kap_buf_addn(out, end, sizeof end);
    kap_process_read_file("/proc/self/maps", out);
}

/* Samples for `seconds`, or until the server stops, and responds with the profile. */
static void take_profile(struct kap_request *rq, int64_t seconds)
{
    void *frame;
    /* The first call of backtrace() loads a library, which must not happen in a signal handler. */
    (void)backtrace(&frame, 1);
    profile.cap = (size_t)(seconds * HZ * kap_count_processors());
    profile.v = kap_calloc(profile.cap, sizeof *profile.v);
    profile.n = 0;
    const bool ok = set_timer(true);
    for (int64_t ms = 0; ok && ms < seconds * 1000 && !kap_request_is_stopping(rq); ms += 100)
        kap_sleep(100 * KAP_MS);
    (void)set_timer(false);
    while (profile.nrunning_handlers > 0)
        kap_sleep(KAP_MS);
    if (ok) {
        write_profile(kap_request_out(rq));
        kap_reply_body(rq, 200, "application/octet-stream");
    } else {
        kap_reply_error(rq, 500, "no profile can be taken: %s", strerror(errno));
    }
    kap_free(profile.v);
}

/* Returns true if [http] pprof-enabled is set. Otherwise responds with 403 and returns false. */
static bool check_enabled(const struct kap_api *api, struct kap_request *rq)
{
    const struct kap_config_http *http = kap_config_section(api->config, "http");
    if (!http->pprof_enabled)
        kap_reply_error(rq, 403, "profiles are switched off, see pprof-enabled in section [http] of the configuration");
    return http->pprof_enabled;
}

static void show_profile(void *ctx, struct kap_request *rq)
{
    int64_t seconds = 30;
    if (!check_enabled(ctx, rq) || !kap_query_int(rq, "seconds", &seconds))
        return;
    if (seconds < 1 || seconds > MAX_SECONDS) {
        kap_reply_error(rq, 400, "invalid seconds parameter: must be from 1 to %d", MAX_SECONDS);
        return;
    }
    if (atomic_exchange(&profile.is_busy, true)) {
        kap_reply_error(rq, 409, "a profile is being taken already");
        return;
    }
    take_profile(rq, seconds);
    profile.is_busy = false;
}

static void show_cmdline(void *ctx, struct kap_request *rq)
{
    if (!check_enabled(ctx, rq))
        return;
    kap_process_read_file("/proc/self/cmdline", kap_request_out(rq));
    kap_reply_body(rq, 200, "text/plain; charset=utf-8");
}

const struct kap_route kap_routes_pprof[] = {
    { "GET", "/debug/pprof/profile", show_profile, KAP_FOR_API | KAP_ROUTE_WAITS, 0, "seconds" },
    { "GET", "/debug/pprof/cmdline", show_cmdline, KAP_FOR_API, 0 },
    { 0 },
};
