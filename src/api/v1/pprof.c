/* /debug/pprof: where the processor's time goes, for `pprof` and `go tool pprof`, which read the format of gperftools:
 *     pprof kapacitord http://localhost:9092/kapacitor/v1/debug/pprof/profile?seconds=10
 * A timer of the process interrupts whatever thread runs, a hundred times for each second of processor time; the interrupt
 * notes the calls that it finds. One profile at a time. What is of Go's runtime (heap, goroutines, trace) is not here. */
#include "api/v1/process.h"
#include "api/v1/resource.h"
#include "base/duration.h"
#include "base/mem.h"
#include "base/processors.h"
#include "base/thread.h"
#include "config/config.h"

#include <errno.h>
#include <execinfo.h>
#include <signal.h>
#include <stdio.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

enum { HZ = 100, MAX_SECONDS = 120, MAX_FRAMES = 64, HANDLER_FRAMES = 2 };

struct sample {
    uintptr_t n, frames[MAX_FRAMES];
};

/* The interrupt has no argument. */
static struct {
    struct sample *v;
    size_t cap;
    _Atomic size_t n; /* asked for, may be more than cap */
    _Atomic int nrunning_handlers;
    _Atomic bool is_sampling, is_busy;
} profile;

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

/* False: the system has no such timer. The handler stays: a late signal would end the process without it. */
static bool set_timer(bool on)
{
    const struct sigaction action = { .sa_handler = take_sample, .sa_flags = SA_RESTART };
    const struct timeval interval = { .tv_usec = on ? 1000000 / HZ : 0 };
    profile.is_sampling = on;
    return (!on || sigaction(SIGPROF, &action, NULL) == 0) &&
           setitimer(ITIMER_PROF, &(struct itimerval){ interval, interval }, NULL) == 0;
}

/* Words, little-endian: a header, each sample with its count, an end; then the mappings as text. */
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

static void take_profile(struct kap_request *rq, int64_t seconds)
{
    void *frame;
    (void)backtrace(&frame, 1); /* its first call loads a library, which an interrupt must not */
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
