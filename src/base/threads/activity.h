/* Tracks what each thread is working on, and whether it makes progress. A crash report names the work of the crashed
 * thread (server/crash/signals.h), so that work which crashes the server repeatedly can be quarantined, that is, not
 * run again (base/daemon/quarantine.h). The watchdog (server/crash/watchdog.h) reads the progress to detect threads
 * that hang.
 *
 * Any thread may call these functions. Recording work and progress costs a few instructions and takes no lock. */
#ifndef KAP_BASE_ACTIVITY_H
#define KAP_BASE_ACTIVITY_H

#include "base/text/str.h"

#include <pthread.h>
#include <stdatomic.h>

/* The kinds of work. Each comment says what the `parts` and the `version` of struct kap_work hold. */
enum kap_work_kind {
    /* An HTTP request. Parts: method and route. */
    KAP_WORK_REQUEST,
    /* A task. Parts: its ID. */
    KAP_WORK_TASK,
    /* Loading a task's state. Parts: task ID. Version: hash of the state. */
    KAP_WORK_STATE,
    /* An alert handler. Parts: topic and handler. */
    KAP_WORK_HANDLER,
    /* Sending an event to a handler. Parts: topic, handler and event ID. Version: time of the event. */
    KAP_WORK_DELIVERY,
    /* A stored definition, such as that of a task or a user. Parts: its kind and ID. Version: hash of the content. */
    KAP_WORK_DEFINITION,
    /* An entry of the log through which a cluster replicates written points. Parts: database. Version: hash of the
     * entry. */
    KAP_WORK_ENTRY,
    /* A file. Parts: its name in the data directory. */
    KAP_WORK_FILE,
};

/* Size of a buffer for kap_work_name(), including the terminating NUL. */
enum { KAP_WORK_NAME_BYTES = 256 };

/* One piece of work. It lives on the stack of the thread that does it; declare it with KAP_WORK_ON(). */
struct kap_work {
    enum kap_work_kind kind;
    /* Texts that identify the work, borrowed while it lasts. */
    struct kap_str parts[3];
    /* Identifies the content, or is 0 if the work has no version. */
    uint64_t version;
    /* The enclosing work of the same thread, or NULL. */
    const struct kap_work *outer;
};

/* Writes the name of the work, such as "task/cpu" or "delivery/ops/mail/web1@17f0a3". The name is the same on all
 * members of a cluster, and has no spaces, quotes, backslashes or invalid UTF-8. A name that is too long is truncated
 * and ends with a hash. May be called in a signal handler. */
void kap_work_name(const struct kap_work *w, char ret[KAP_WORK_NAME_BYTES]);
/* Returns whether a name from kap_work_name() belongs to work of this kind. */
bool kap_work_name_is(const char *name, enum kap_work_kind kind);

/* The activity of one thread. Each thread has its own in the variable `kap_activity`. */
struct kap_activity {
    /* The innermost work, or NULL. Only the thread itself reads it. */
    const struct kap_work *work;
    /* Counter that increases with each step. The watchdog reads it. */
    _Atomic uint64_t progress;
    /* The thread is waiting for work, for another thread or for a peer. */
    _Atomic bool is_waiting;
};
extern _Thread_local struct kap_activity kap_activity;

/* Shows the watchdog that the calling thread is not hanging. Long loops call this in each round. */
static inline void kap_progress_made(void)
{
    const uint64_t before = atomic_load_explicit(&kap_activity.progress, memory_order_relaxed);
    atomic_store_explicit(&kap_activity.progress, before + 1, memory_order_relaxed);
}

/* Makes `w` the current work of this thread. The fences keep the list consistent for a signal handler on the same
 * thread. */
static inline void kap_work_begin(struct kap_work *w)
{
    w->outer = kap_activity.work;
    atomic_signal_fence(memory_order_seq_cst);
    kap_activity.work = w;
    atomic_signal_fence(memory_order_seq_cst);
    kap_progress_made();
}

/* Makes the work that encloses `w` current again. */
static inline void kap_work_end(const struct kap_work *w)
{
    atomic_signal_fence(memory_order_seq_cst);
    kap_activity.work = w->outer;
}

/* Declares a struct kap_work and makes it the thread's current work until the end of the block. For example:
 * KAP_WORK_ON(work, KAP_WORK_TASK, { id }). */
#define KAP_WORK_ON(variable, ...) \
    __attribute__((cleanup(kap_work_end))) struct kap_work variable = { __VA_ARGS__ }; \
    kap_work_begin(&(variable))

/* Every blocking wait must be enclosed in these two calls. `what` names the thing that is awaited. The watchdog does
 * not count a waiting thread as hanging, because any fault then lies with the thing that it waits for.
 *
 * The control loop (the event loop of the main thread) must never wait, because the other threads and the other members
 * depend on it. On that loop kap_wait_begin() aborts, also in release builds, so that such a bug shows as a stack trace
 * and not as a silent hang. */
void kap_wait_begin(const char *what);
void kap_wait_end(void);

/* Prints the formatted reason and aborts the process. The crash report includes the reason. */
_Noreturn void kap_abort(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/* Returns the reason that this thread gave to kap_abort(), or "" if it gave none. */
const char *kap_abort_reason(void);

/* --- Threads that the watchdog monitors --- */

enum { KAP_HANG_S = 5 }; /* Seconds without progress after which a watched thread counts as hanging. */

/* Registers a thread with the watchdog. The thread sets `name` and `fatal_s`. */
struct kap_watched_thread {
    /* Name for messages, such as "a worker". */
    const char *name;
    /* Seconds without progress after which the process has to end. */
    unsigned fatal_s;
    /* The remaining fields are private to activity.c. */
    struct kap_watched_thread *next;
    struct kap_activity *activity;
    pthread_t thread;
    /* The thread's progress counter at the previous tick. */
    uint64_t progress;
    /* Seconds (ticks) since the thread last made progress or waited. */
    unsigned stalled_s;
};

/* Begin and end the monitoring of the calling thread. `w` must stay valid between the two calls. */
void kap_watched_begin(struct kap_watched_thread *w);
void kap_watched_end(struct kap_watched_thread *w);

/* Checks all watched threads. The watchdog calls this once a second. Time is counted in these calls and not by a clock,
 * so that a suspended process does not appear to hang when it resumes. Returns true if a thread has made no progress
 * for its `fatal_s`, and copies that thread's struct to *ret. */
bool kap_watched_tick(struct kap_watched_thread *ret);
/* Returns the name of a thread that was hanging at the latest tick, or NULL if none was. Takes no lock. */
const char *kap_hanging_thread(void);

#endif
