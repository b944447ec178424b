/* Substitutes for the functions that the C library has gained since glibc 2.28, for which the archive is built. A file
 * that calls one of them includes this header. With a newer C library, the header defines nothing. */
#ifndef KAP_BASE_COMPAT_LIBC_H
#define KAP_BASE_COMPAT_LIBC_H

#include <signal.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#if __GLIBC__ == 2 && __GLIBC_MINOR__ < 30
#define gettid() ((pid_t)syscall(SYS_gettid))
#define tgkill(process, thread, number) ((int)syscall(SYS_tgkill, process, thread, number))
#define getdents64(fd, entries, size) ((ssize_t)syscall(SYS_getdents64, fd, entries, size))
#endif

#if __GLIBC__ == 2 && __GLIBC_MINOR__ < 32
/* The older libraries export the table of names, but do not declare it. */
extern const char *const sys_sigabbrev[];
#define sigabbrev_np(number) (sys_sigabbrev[number])
#endif

#endif
