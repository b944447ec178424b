/* Substitutes for the functions that the C library has gained since glibc 2.28, for which the archive is built. A file
 * that calls one of them includes this header. With a newer C library, the header defines nothing. */
#ifndef KAP_BASE_COMPAT_LIBC_H
#define KAP_BASE_COMPAT_LIBC_H

#include <malloc.h>
#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#if __GLIBC__ == 2 && __GLIBC_MINOR__ < 30
#define gettid() ((pid_t)syscall(SYS_gettid))
#define tgkill(process, thread, number) ((int)syscall(SYS_tgkill, process, thread, number))
#define getdents64(fd, entries, size) ((ssize_t)syscall(SYS_getdents64, fd, entries, size))

/* The address of this function is NULL unless the program runs with a newer C library than it was built for. */
__attribute__((weak)) int pthread_cond_clockwait(pthread_cond_t *, pthread_mutex_t *, clockid_t,
                                                 const struct timespec *);

/* Waits until a time of `clock`. All timed waits for one condition variable must use the same clock.
 *
 * Converting the time to the wall clock would stop all timers for an hour when that clock is set back by an hour. So
 * this function changes the clock of the variable instead. In glibc 2.28 and 2.29 the clock is a flag in an atomic
 * word, and the only bit that is set in a new variable. It is copied from there, as vendors have changed the layout. */
static inline int kap_compat_wait_on_clock(pthread_cond_t *cond, pthread_mutex_t *mutex, clockid_t clock,
                                           const struct timespec *until)
{
    if (pthread_cond_clockwait)
        return pthread_cond_clockwait(cond, mutex, clock, until);
    union {
        pthread_cond_t cond;
        unsigned words[sizeof(pthread_cond_t) / sizeof(unsigned)];
    } model;
    pthread_condattr_t attributes;
    pthread_condattr_init(&attributes);
    pthread_condattr_setclock(&attributes, clock);
    pthread_cond_init(&model.cond, &attributes);
    for (size_t i = 0; i < sizeof model.words / sizeof *model.words; i++)
        if (model.words[i])
            __atomic_fetch_or((unsigned *)cond + i, model.words[i], __ATOMIC_RELAXED);
    pthread_cond_destroy(&model.cond);
    pthread_condattr_destroy(&attributes);
    return pthread_cond_timedwait(cond, mutex, until);
}
#define pthread_cond_clockwait kap_compat_wait_on_clock
#endif

#if __GLIBC__ == 2 && __GLIBC_MINOR__ < 32
/* The older libraries export the table of names, but do not declare it. */
extern const char *const sys_sigabbrev[];
#define sigabbrev_np(number) (sys_sigabbrev[number])
#endif

#if __GLIBC__ == 2 && __GLIBC_MINOR__ < 33
struct mallinfo2 {
    size_t arena, ordblks, smblks, hblks, hblkhd, usmblks, fsmblks, uordblks, fordblks, keepcost;
};

__attribute__((weak)) struct mallinfo2 mallinfo2(void);

/* Returns the allocator's statistics. An older library yields only the used and the free bytes, modulo 4 GiB. */
static inline struct mallinfo2 kap_compat_measure_heap(void)
{
    if (mallinfo2)
        return mallinfo2();
    const struct mallinfo old = mallinfo();
    return (struct mallinfo2){ .hblkhd = (unsigned)old.hblkhd,
                               .uordblks = (unsigned)old.uordblks,
                               .fordblks = (unsigned)old.fordblks };
}
#define mallinfo2() kap_compat_measure_heap()
#endif

#endif
