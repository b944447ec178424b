#include "base/thread.h"

#include "base/duration.h"
#include "base/mem.h"

#include <errno.h>
#include <execinfo.h>
#include <signal.h>
#include <stdio.h>
#include <time.h>

/* Signals for a thread's own faults: blocked, they would end the process without a message. And the timer of a
 * profile, which interrupts the running thread. */
static const int own_signals[] = { SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGABRT, SIGPROF };

struct start {
    void *(*fn)(void *arg);
    void *arg;
    char name[16]; /* as the kernel has them */
};

/* The thread names itself, which is one call; for others it would take a file of /proc. */
static void *begin(void *arg)
{
    const struct start s = *(const struct start *)arg;
    kap_free(arg);
    pthread_setname_np(pthread_self(), s.name);
    return s.fn(s.arg);
}

int kap_thread_start(pthread_t *ret, const char *name, void *(*fn)(void *arg), void *arg)
{
    sigset_t all, before;
    sigfillset(&all);
    for (size_t i = 0; i < sizeof own_signals / sizeof own_signals[0]; i++)
        sigdelset(&all, own_signals[i]);
    struct start *s = KAP_NEW(struct start);
    s->fn = fn;
    s->arg = arg;
    snprintf(s->name, sizeof s->name, "%s", name);
    pthread_sigmask(SIG_BLOCK, &all, &before); /* inherited by the new thread */
    const int rc = pthread_create(ret, NULL, begin, s);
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

void kap_assert_may_wait(const char *what)
{
    FILE *f = on_loop ? fopen("/tmp/kapacitor-loop-waits", "ae") : NULL;
    if (f) {
        void *stack[12];
        fprintf(f, "%s\n", what);
        fflush(f);
        backtrace_symbols_fd(stack, backtrace(stack, KAP_COUNT(stack)), fileno(f));
        fclose(f);
    }
}

void kap_thread_join(pthread_t thread)
{
    kap_assert_may_wait("a thread");
    pthread_join(thread, NULL);
}

void kap_sem_wait(sem_t *sem)
{
    kap_assert_may_wait("a semaphore");
    while (sem_wait(sem) != 0)
        continue;
}

void kap_sleep(int64_t ns)
{
    kap_assert_may_wait("some time");
    struct timespec left = { .tv_sec = ns / KAP_S, .tv_nsec = ns % KAP_S };
    while (nanosleep(&left, &left) != 0 && errno == EINTR)
        continue;
}
