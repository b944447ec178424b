/* Preloaded into the judge and its members by --cores: one clock for all, which can run slower than the real one.
 * $SITE_CLOCK is a file of zeros. The kernel's timers for TCP stay real. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define S INT64_C(1000000000)
#define MS INT64_C(1000000)
#define REAL(name) \
    ({ \
        static __typeof__(name) *real; \
        real ? real : (real = dlsym(RTLD_NEXT, #name)); \
    })

static struct {
    _Atomic int64_t version, since, behind; /* odd version: it is being changed */
    _Atomic double loss;                    /* 1 - speed */
} unused, *pace = &unused;

__attribute__((constructor)) static void begin(void)
{
    const int fd = getenv("SITE_CLOCK") ? open(getenv("SITE_CLOCK"), O_RDWR) : -1;
    if (fd < 0)
        return;
    pace = mmap(NULL, sizeof *pace, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    close(fd);
}

static int64_t ns(const struct timespec *t)
{
    return t->tv_sec * S + t->tv_nsec;
}
static struct timespec spec(int64_t t)
{
    return (struct timespec){ t / S, t % S };
}

static int64_t real_now(clockid_t id)
{
    struct timespec t;
    REAL(clock_gettime)(id, &t);
    return ns(&t);
}

static int64_t now(clockid_t id)
{
    static _Atomic int64_t epoch;
    for (int64_t before; !epoch;) { /* again if this thread was interrupted between the clocks */
        before = real_now(CLOCK_MONOTONIC);
        const int64_t wall = real_now(CLOCK_REALTIME);
        if (real_now(CLOCK_MONOTONIC) - before < MS / 100)
            epoch = wall - before;
    }
    for (;; sched_yield()) {
        const int64_t version = pace->version, real = real_now(CLOCK_MONOTONIC);
        const int64_t t = real - pace->behind - (int64_t)((real - pace->since) * pace->loss);
        if (version % 2 == 0 && version == pace->version)
            return id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE ? t + epoch : t;
    }
}

void set_speed(double speed)
{
    pace->version++;
    const int64_t real = real_now(CLOCK_MONOTONIC);
    pace->behind += (int64_t)((real - pace->since) * pace->loss);
    pace->since = real;
    pace->loss = 1 - speed;
    pace->version++;
}

/* The real time to wait. It ends at most 50 ms late if the clock speeds up meanwhile. */
static int64_t span(clockid_t id, int64_t until)
{
    const int64_t left = until - now(id), slowed = left / (1 - pace->loss);
    return left <= 0 ? 0 : slowed < left + 50 * MS ? slowed : left + 50 * MS;
}

int clock_gettime(clockid_t id, struct timespec *t)
{
    if (id < 0 || id == CLOCK_PROCESS_CPUTIME_ID || id == CLOCK_THREAD_CPUTIME_ID || id == CLOCK_MONOTONIC_RAW)
        return REAL(clock_gettime)(id, t);
    *t = spec(now(id));
    return 0;
}

int pthread_cond_clockwait(pthread_cond_t *c, pthread_mutex_t *m, clockid_t id, const struct timespec *until)
{
    const struct timespec t = spec(real_now(id) + span(id, ns(until)));
    const int rc = REAL(pthread_cond_clockwait)(c, m, id, &t);
    return rc == ETIMEDOUT && now(id) < ns(until) ? 0 : rc;
}

int pthread_cond_timedwait(pthread_cond_t *c, pthread_mutex_t *m, const struct timespec *until)
{
    return pthread_cond_clockwait(c, m, until->tv_sec > S ? CLOCK_REALTIME : CLOCK_MONOTONIC, until);
}

int sem_clockwait(sem_t *s, clockid_t id, const struct timespec *until)
{
    const struct timespec t = spec(real_now(id) + span(id, ns(until)));
    return REAL(sem_clockwait)(s, id, &t);
}

int nanosleep(const struct timespec *length, struct timespec *left)
{
    for (const int64_t until = now(CLOCK_MONOTONIC) + ns(length); now(CLOCK_MONOTONIC) < until;) {
        const struct timespec t = spec(span(CLOCK_MONOTONIC, until));
        REAL(nanosleep)(&t, NULL);
    }
    return 0;
}

int clock_nanosleep(clockid_t id, int flags, const struct timespec *t, struct timespec *left)
{
    const struct timespec length = flags & TIMER_ABSTIME ? spec(ns(t) - now(id)) : *t;
    return nanosleep(&length, left);
}

/* The server takes the age of a checkpoint from its file. */
int rename(const char *from, const char *to)
{
    const struct timespec t = spec(now(CLOCK_REALTIME));
    utimensat(AT_FDCWD, from, (struct timespec[]){ t, t }, 0);
    return REAL(rename)(from, to);
}

#define WAIT(name, ms, ...) \
    if (ms <= 0) \
        return REAL(name)(__VA_ARGS__, ms); \
    for (const int64_t until = now(CLOCK_MONOTONIC) + ms * MS;;) { \
        const int ready = REAL(name)(__VA_ARGS__, (span(CLOCK_MONOTONIC, until) + MS - 1) / MS); \
        if (ready || now(CLOCK_MONOTONIC) >= until) \
            return ready; \
    }

int poll(struct pollfd *v, nfds_t n, int ms)
{
    WAIT(poll, ms, v, n)
}
int epoll_wait(int fd, struct epoll_event *v, int n, int ms)
{
    WAIT(epoll_wait, ms, fd, v, n)
}
