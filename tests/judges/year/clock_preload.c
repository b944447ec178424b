/* Is preloaded into each member, and replaces its clocks by the simulated one in the file $YEAR_CLOCK (clock.h).
 *
 * A wait with a timeout becomes one without, and is put on a list. After each move of the clock, a thread of this library
 * wakes the waiters whose deadlines have passed. So a member uses no processor time between two moves. A wakeup that
 * comes just before its thread sleeps is lost, and is repeated at the next move. */
#define _GNU_SOURCE
#include "clock.h"

#include <errno.h>
#include <linux/futex.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <sys/epoll.h>
#include <sys/queue.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>

#define MILLISECOND_NS INT64_C(1000000)
/* The time of day at which the monotonic clock is 0. It is in 2049, shortly before the year begins. */
#define BOOT_NS (INT64_C(2520000000) * SECOND_NS)
#define WAKE_SIGNAL (SIGRTMAX - 3)

struct waiter {
    LIST_ENTRY(waiter) link;
    int64_t deadline_ns;
    pthread_t thread;
    /* The condition on which the thread waits, or NULL if it is in a system call, which WAKE_SIGNAL interrupts. */
    pthread_cond_t *condition;
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* Protects `waiters`. */
static LIST_HEAD(, waiter) waiters;

/* The constructors of other libraries may read the clock before that of this one has run. */
static struct shared_clock *get_clock(void)
{
    static struct shared_clock *shared;
    if (!shared)
        shared = map_clock(getenv("YEAR_CLOCK"));
    return shared;
}

/* Each reading takes a microsecond, so that a loop which spins until a deadline comes to an end. */
static int64_t read_clock(void)
{
    return get_clock()->now_ns += 1000;
}

static int64_t get_epoch_ns(clockid_t id)
{
    return id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE ? 0 : BOOT_NS;
}

/* --- Waking --- */

static void *wake_waiters(void *unused)
{
    struct shared_clock *shared = get_clock();
    for (;;) {
        const uint32_t moves = shared->moves;
        pthread_mutex_lock(&lock);
        for (struct waiter *w = LIST_FIRST(&waiters); w; w = LIST_NEXT(w, link)) {
            if (w->deadline_ns > shared->now_ns)
                continue;
            if (w->condition)
                pthread_cond_broadcast(w->condition);
            else
                pthread_kill(w->thread, WAKE_SIGNAL);
        }
        pthread_mutex_unlock(&lock);
        syscall(SYS_futex, &shared->moves, FUTEX_WAIT, moves, NULL);
    }
    return NULL;
}

static void ignore_signal(int number)
{
}

/* The new thread takes no signals, and the others take WAKE_SIGNAL only while they wait. */
__attribute__((constructor)) static void start_waking(void)
{
    sigset_t all, former;
    pthread_t thread;
    (void)get_clock();
    signal(WAKE_SIGNAL, ignore_signal);
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &former);
    if (pthread_create(&thread, NULL, wake_waiters, NULL) != 0)
        abort();
    sigaddset(&former, WAKE_SIGNAL);
    pthread_sigmask(SIG_SETMASK, &former, NULL);
}

static void begin_wait(struct waiter *w, int64_t deadline_ns, pthread_cond_t *condition)
{
    *w = (struct waiter){ .deadline_ns = deadline_ns, .thread = pthread_self(), .condition = condition };
    pthread_mutex_lock(&lock);
    LIST_INSERT_HEAD(&waiters, w, link);
    pthread_mutex_unlock(&lock);
}

/* Returns whether the deadline has passed. */
static bool end_wait(struct waiter *w)
{
    pthread_mutex_lock(&lock);
    LIST_REMOVE(w, link);
    pthread_mutex_unlock(&lock);
    return read_clock() >= w->deadline_ns;
}

static sigset_t make_wait_mask(void)
{
    sigset_t mask;
    pthread_sigmask(SIG_SETMASK, NULL, &mask);
    sigdelset(&mask, WAKE_SIGNAL);
    return mask;
}

/* --- The replaced functions of the C library --- */

int clock_gettime(clockid_t id, struct timespec *ret)
{
    if (id < 0 || id == CLOCK_PROCESS_CPUTIME_ID || id == CLOCK_THREAD_CPUTIME_ID)
        return (int)syscall(SYS_clock_gettime, id, ret);
    const int64_t ns = read_clock() - get_epoch_ns(id);
    *ret = (struct timespec){ ns / SECOND_NS, ns % SECOND_NS };
    return 0;
}

time_t time(time_t *ret)
{
    const time_t seconds = read_clock() / SECOND_NS;
    if (ret)
        *ret = seconds;
    return seconds;
}

int gettimeofday(struct timeval *restrict ret, void *restrict zone)
{
    const int64_t ns = read_clock();
    *ret = (struct timeval){ ns / SECOND_NS, ns % SECOND_NS / 1000 };
    return 0;
}

int pthread_cond_clockwait(pthread_cond_t *condition, pthread_mutex_t *mutex, clockid_t id,
                           const struct timespec *until)
{
    struct waiter w;
    const bool is_endless = until->tv_sec >= (INT64_MAX - BOOT_NS) / SECOND_NS;
    begin_wait(&w, is_endless ? INT64_MAX : get_epoch_ns(id) + until->tv_sec * SECOND_NS + until->tv_nsec, condition);
    if (read_clock() < w.deadline_ns)
        pthread_cond_wait(condition, mutex);
    return end_wait(&w) ? ETIMEDOUT : 0;
}

/* A condition does not tell which clock it uses, but only the time of day is that large. */
int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *until)
{
    return pthread_cond_clockwait(condition, mutex,
                                  until->tv_sec > BOOT_NS / SECOND_NS ? CLOCK_REALTIME : CLOCK_MONOTONIC, until);
}

int nanosleep(const struct timespec *length, struct timespec *left)
{
    struct waiter w;
    const sigset_t mask = make_wait_mask();
    begin_wait(&w, read_clock() + length->tv_sec * SECOND_NS + length->tv_nsec, NULL);
    while (read_clock() < w.deadline_ns)
        sigsuspend(&mask);
    (void)end_wait(&w);
    return 0;
}

int poll(struct pollfd *files, nfds_t count, int timeout_ms)
{
    if (timeout_ms <= 0)
        return ppoll(files, count, timeout_ms ? NULL : &(struct timespec){ 0 }, NULL);
    struct waiter w;
    const sigset_t mask = make_wait_mask();
    begin_wait(&w, read_clock() + timeout_ms * MILLISECOND_NS, NULL);
    const int ready = ppoll(files, count, NULL, &mask);
    return end_wait(&w) && ready < 0 && errno == EINTR ? 0 : ready;
}

/* Some versions of libuv call this one, and others epoll_wait(). */
int epoll_pwait(int fd, struct epoll_event *events, int count, int timeout_ms, const sigset_t *given_mask)
{
    if (timeout_ms <= 0)
        return (int)syscall(SYS_epoll_pwait, fd, events, count, timeout_ms, given_mask, _NSIG / 8);
    struct waiter w;
    const sigset_t mask = make_wait_mask();
    begin_wait(&w, read_clock() + timeout_ms * MILLISECOND_NS, NULL);
    const int ready = (int)syscall(SYS_epoll_pwait, fd, events, count, -1, &mask, _NSIG / 8);
    return end_wait(&w) && ready < 0 && errno == EINTR ? 0 : ready;
}

int epoll_wait(int fd, struct epoll_event *events, int count, int timeout_ms)
{
    return epoll_pwait(fd, events, count, timeout_ms, NULL);
}

/* The server takes the age of a checkpoint from its file, which the kernel dates by the real clock. */
int rename(const char *from, const char *to)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    utimensat(AT_FDCWD, from, (struct timespec[]){ now, now }, 0);
    return renameat(AT_FDCWD, from, AT_FDCWD, to);
}
