/* What each thread works on, and whether it makes progress. A crash report names the work (server/crash/signals.h), and
 * the watchdog reads the progress (server/crash/watchdog.h). Both cost a few instructions and no lock. */
#ifndef KAP_BASE_ACTIVITY_H
#define KAP_BASE_ACTIVITY_H

#include "base/str.h"

#include <pthread.h>
#include <stdatomic.h>

enum kap_work_kind {
    KAP_WORK_REQUEST,    /* method, route */
    KAP_WORK_TASK,       /* ID */
    KAP_WORK_STATE,      /* task; version: a hash of the state that is being loaded */
    KAP_WORK_HANDLER,    /* topic, handler */
    KAP_WORK_DELIVERY,   /* topic, handler, event ID; version: the time of the event */
    KAP_WORK_DEFINITION, /* kind, ID; version: a hash of the content */
    KAP_WORK_ENTRY,      /* database; version: a hash of this entry of the cluster's input */
    KAP_WORK_FILE,       /* a name in the data directory */
};

enum { KAP_WORK_NAME_BYTES = 256 };

struct kap_work {
    enum kap_work_kind kind;
    struct kap_str parts[3]; /* borrowed while the work lasts */
    uint64_t version;        /* 0: none */
    const struct kap_work *outer;
};

/* Writes a name such as "task/cpu" or "delivery/ops/mail/web1@17f0a3". It is the same on all members, and has no spaces,
 * quotes, backslashes or invalid UTF-8. A long name ends with a hash. May be called in a signal handler. */
void kap_work_name(const struct kap_work *w, char ret[KAP_WORK_NAME_BYTES]);
bool kap_work_name_is(const char *name, enum kap_work_kind kind);

struct kap_activity {
    const struct kap_work *work; /* the innermost; only the thread itself reads it */
    _Atomic uint64_t progress;
    _Atomic bool is_waiting; /* for work, for another thread or for a peer */
};
extern _Thread_local struct kap_activity kap_activity;

static inline void kap_progress_made(void)
{
    const uint64_t before = atomic_load_explicit(&kap_activity.progress, memory_order_relaxed);
    atomic_store_explicit(&kap_activity.progress, before + 1, memory_order_relaxed);
}

static inline void kap_work_begin(struct kap_work *w)
{
    w->outer = kap_activity.work;
    atomic_signal_fence(memory_order_seq_cst);
    kap_activity.work = w;
    atomic_signal_fence(memory_order_seq_cst);
    kap_progress_made();
}

static inline void kap_work_end(const struct kap_work *w)
{
    atomic_signal_fence(memory_order_seq_cst);
    kap_activity.work = w->outer;
}

/* The thread works on this until the end of the block: KAP_WORK_ON(work, KAP_WORK_TASK, { id }). */
#define KAP_WORK_ON(variable, ...) \
    __attribute__((cleanup(kap_work_end))) struct kap_work variable = { __VA_ARGS__ }; \
    kap_work_begin(&(variable))

/* Around everything that waits. A thread that waits does not hang: if something is wrong, it is what the thread waits for.
 *
 * The control loop never waits, because the other threads and the other members wait for it. On the loop
 * kap_wait_begin() aborts, also in release builds, so that such a fault shows as a stack and not as a silent hang. */
void kap_wait_begin(const char *what);
void kap_wait_end(void);

/* Ends the process as a crash whose report has this reason. */
_Noreturn void kap_abort(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
const char *kap_abort_reason(void); /* of this thread; "": none */

/* ---- watched threads ---- */

enum { KAP_HANG_S = 5 }; /* without progress, after which a watched thread hangs */

struct kap_watched_thread {
    const char *name; /* "a worker" */
    unsigned fatal_s; /* without progress, after which the process has to end */
    /* Private: */
    struct kap_watched_thread *next;
    struct kap_activity *activity;
    pthread_t thread;
    uint64_t progress;
    unsigned stalled_s;
};

/* The calling thread is watched between these calls. `w` is borrowed meanwhile. */
void kap_watched_begin(struct kap_watched_thread *w);
void kap_watched_end(struct kap_watched_thread *w);

/* To be called once a second. Time is counted in these calls and not by a clock, so that a suspended process does not hang
 * when it continues. True: *ret is a copy of a thread that has made no progress for its `fatal_s`. */
bool kap_watched_tick(struct kap_watched_thread *ret);
/* The name of a thread that hung at the latest tick; NULL: none did. Any thread; takes no lock. */
const char *kap_hanging_thread(void);

#endif
