/* Implements base/threads/activity.h: the names of work for crash reports, the marking of waits, and the list of
 * threads that the watchdog checks for hangs. */
#include "base/threads/activity.h"

#include "base/memory/mem.h"
#include "base/threads/thread.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

_Thread_local struct kap_activity kap_activity;

/* --- Names of work --- */

static const char *const kind_names[] = {
    [KAP_WORK_REQUEST] = "request", [KAP_WORK_TASK] = "task",         [KAP_WORK_STATE] = "state",
    [KAP_WORK_HANDLER] = "handler", [KAP_WORK_DELIVERY] = "delivery", [KAP_WORK_DEFINITION] = "definition",
    [KAP_WORK_ENTRY] = "entry",     [KAP_WORK_FILE] = "file",
};

/* Bytes of a name that the kind and the parts may use. The rest is reserved for a hash and a version. */
enum { TEXT_BYTES = KAP_WORK_NAME_BYTES - 48 };

/* Appends '/' and the part to `name`, whose length is *n. Percent-encodes bytes that would be awkward in a log line or
 * a shell command. Returns false if the part had to be truncated. */
static bool add_part(char *name, size_t *n, struct kap_str part)
{
    name[(*n)++] = '/';
    for (size_t i = 0; i < part.n;) {
        if (*n >= TEXT_BYTES)
            return false;
        uint32_t rune;
        const size_t bytes = kap_utf8_decode(part.p + i, part.n - i, &rune);
        if (bytes == 0 || rune <= ' ' || rune == '"' || rune == '\\' || rune == '%' || (rune >= 0x7f && rune <= 0xa0)) {
            *n += (size_t)snprintf(name + *n, 4, "%%%02X", (unsigned char)part.p[i++]);
            continue;
        }
        memcpy(name + *n, part.p + i, bytes);
        *n += bytes;
        i += bytes;
    }
    return true;
}

void kap_work_name(const struct kap_work *w, char ret[KAP_WORK_NAME_BYTES])
{
    size_t n = (size_t)snprintf(ret, KAP_WORK_NAME_BYTES, "%s", kind_names[w->kind]);
    bool is_whole = true;
    uint64_t hash = 0;
    for (size_t i = 0; i < KAP_COUNT(w->parts); i++) {
        if (w->parts[i].n == 0)
            continue;
        is_whole = is_whole && add_part(ret, &n, w->parts[i]);
        hash = hash * 31 + kap_str_hash(w->parts[i]);
    }
    ret[n] = '\0';
    if (!is_whole)
        n += (size_t)snprintf(ret + n, KAP_WORK_NAME_BYTES - n, "~%" PRIx64, hash);
    if (w->version)
        snprintf(ret + n, KAP_WORK_NAME_BYTES - n, "@%" PRIx64, w->version);
}

bool kap_work_name_is(const char *name, enum kap_work_kind kind)
{
    const size_t n = strlen(kind_names[kind]);
    return strncmp(name, kind_names[kind], n) == 0 && name[n] == '/';
}

/* --- Waits and aborts --- */

static _Thread_local char abort_reason[200];

void kap_abort(const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(abort_reason, sizeof abort_reason, fmt, ap);
    va_end(ap);
    fprintf(stderr, "%s\n", abort_reason);
    abort();
}

const char *kap_abort_reason(void)
{
    return abort_reason;
}

void kap_wait_begin(const char *what)
{
    if (kap_on_loop())
        kap_abort("the control loop must not wait, but waits for %s", what);
    atomic_store_explicit(&kap_activity.is_waiting, true, memory_order_relaxed);
}

void kap_wait_end(void)
{
    kap_progress_made();
    atomic_store_explicit(&kap_activity.is_waiting, false, memory_order_relaxed);
}

/* --- Threads that the watchdog monitors --- */

/* Protects the list `watched` and the private fields of its elements. */
static kap_mutex watched_lock = KAP_MUTEX("base/activity");
static struct kap_watched_thread *watched;
/* Name of the thread that had been hanging longest at the latest tick, or NULL. */
static _Atomic(const char *) hanging_name;

void kap_watched_begin(struct kap_watched_thread *w)
{
    w->activity = &kap_activity;
    w->thread = pthread_self();
    w->stalled_s = 0;
    kap_lock(&watched_lock);
    w->next = watched;
    watched = w;
    kap_unlock(&watched_lock);
}

void kap_watched_end(struct kap_watched_thread *w)
{
    kap_lock(&watched_lock);
    struct kap_watched_thread **at = &watched;
    while (*at != w)
        at = &(*at)->next;
    *at = w->next;
    kap_unlock(&watched_lock);
}

bool kap_watched_tick(struct kap_watched_thread *ret)
{
    const struct kap_watched_thread *longest = NULL;
    bool is_fatal = false;
    kap_lock(&watched_lock);
    for (struct kap_watched_thread *w = watched; w; w = w->next) {
        const uint64_t progress = atomic_load_explicit(&w->activity->progress, memory_order_relaxed);
        const bool is_healthy = progress != w->progress ||
                                atomic_load_explicit(&w->activity->is_waiting, memory_order_relaxed);
        w->progress = progress;
        w->stalled_s = is_healthy ? 0 : w->stalled_s + 1;
        if (w->stalled_s >= KAP_HANG_S && (!longest || w->stalled_s > longest->stalled_s))
            longest = w;
        if (w->stalled_s >= w->fatal_s && (!is_fatal || w->stalled_s > ret->stalled_s)) {
            *ret = *w;
            is_fatal = true;
        }
    }
    hanging_name = longest ? longest->name : NULL;
    kap_unlock(&watched_lock);
    return is_fatal;
}

const char *kap_hanging_thread(void)
{
    return hanging_name;
}
