/* The simulated clock, which is a file that the judge (clock_driver.c) and the members (clock_preload.c) map into their
 * memory. It stands still until the judge moves it. */
#ifndef YEAR_CLOCK_H
#define YEAR_CLOCK_H

#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#define SECOND_NS INT64_C(1000000000)

struct shared_clock {
    /* The time of day, since 1970. */
    _Atomic int64_t now_ns;
    /* Counts the moves of the clock. The members wait on it as a futex. */
    _Atomic uint32_t moves;
};

/* Maps the clock's file, and creates it if needed. Aborts the process on a failure. */
static inline struct shared_clock *map_clock(const char *path)
{
    const int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    struct shared_clock *mapped = mmap(NULL, sizeof *mapped, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (mapped == MAP_FAILED || ftruncate(fd, sizeof *mapped) != 0) {
        perror(path);
        abort();
    }
    close(fd);
    return mapped;
}

#endif
