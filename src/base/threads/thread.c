/* Implements base/threads/thread.h on top of pthreads. Each new thread starts in run_thread(), which names it and gives
 * it an alternate signal stack for crash reports. */
#include "base/threads/thread.h"

#include "base/memory/mem.h"
#include "base/threads/activity.h"
#include "base/time/duration.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <time.h>

/* The signals that threads do not block. A fault would end the process without a message if its signal were blocked,
 * and the profiler's SIGPROF must interrupt whichever thread is running. */
static const int unblocked_signals[] = { SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT, SIGPROF };

/* The arguments for a new thread, which frees this struct. */
struct thread_args {
    void *(*fn)(void *arg);
    void *arg;
    char name[16]; /* The kernel allows 15 characters and a NUL. */
};

enum { SIGNAL_STACK_BYTES = 128 << 10 };

/* Gives the calling thread an alternate stack for signal handlers, and returns its memory. The pages are not touched
 * before a crash. Returns NULL on failure, or if the thread already has such a stack, as with a sanitizer. */
static void *add_signal_stack(void)
{
    stack_t present;
    if (sigaltstack(NULL, &present) != 0 || !(present.ss_flags & SS_DISABLE))
        return NULL;
    void *pages = mmap(NULL, SIGNAL_STACK_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (pages == MAP_FAILED)
        return NULL;
    (void)sigaltstack(&(stack_t){ .ss_sp = pages, .ss_size = SIGNAL_STACK_BYTES }, NULL);
    return pages;
}

void kap_thread_signal_stack(void)
{
    (void)add_signal_stack();
}

/* The entry point of every new thread. The thread sets its own name, which takes one system call; naming another thread
 * would mean writing a file in /proc. */
static void *run_thread(void *arg)
{
    const struct thread_args s = *(const struct thread_args *)arg;
    kap_free(arg);
    pthread_setname_np(pthread_self(), s.name);
    void *signal_stack = add_signal_stack();
    void *result = s.fn(s.arg);
    if (signal_stack) {
        (void)sigaltstack(&(stack_t){ .ss_flags = SS_DISABLE }, NULL);
        munmap(signal_stack, SIGNAL_STACK_BYTES);
    }
    return result;
}

int kap_thread_start(pthread_t *ret, const char *name, void *(*fn)(void *arg), void *arg)
{
    sigset_t all, before;
    sigfillset(&all);
    for (size_t i = 0; i < sizeof unblocked_signals / sizeof unblocked_signals[0]; i++)
        sigdelset(&all, unblocked_signals[i]);
    sigdelset(&all, KAP_SIGNAL_STACK);
    struct thread_args *s = KAP_NEW(struct thread_args);
    s->fn = fn;
    s->arg = arg;
    snprintf(s->name, sizeof s->name, "%s", name);
    pthread_sigmask(SIG_BLOCK, &all, &before); /* The new thread inherits this mask. */
    const int rc = pthread_create(ret, NULL, run_thread, s);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (rc != 0)
        kap_free(s);
    return rc;
}

static _Thread_local bool on_loop;

void kap_set_on_loop(bool on)
{
    on_loop = on;
}

bool kap_on_loop(void)
{
    return on_loop;
}

void kap_thread_join(pthread_t thread)
{
    kap_wait_begin("a thread");
    pthread_join(thread, NULL);
    kap_wait_end();
}

void kap_sem_wait(sem_t *sem)
{
    kap_wait_begin("a semaphore");
    while (sem_wait(sem) != 0)
        continue;
    kap_wait_end();
}

void kap_sleep(int64_t ns)
{
    kap_wait_begin("some time");
    struct timespec left = { .tv_sec = ns / KAP_S, .tv_nsec = ns % KAP_S };
    while (nanosleep(&left, &left) != 0 && errno == EINTR)
        continue;
    kap_wait_end();
}
