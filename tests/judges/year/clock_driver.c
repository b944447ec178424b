/* Lets the judge move the simulated clock (clock.h), and wait until the work that this has caused is done. A case has a
 * process namespace of its own, so its work is done when all threads in /proc sleep. Only one thread may wait at a time. */
#define _GNU_SOURCE
#include "clock.h"

#include <dirent.h>
#include <limits.h>
#include <linux/futex.h>
#include <stdbool.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>

enum { PROCESSES_MAX = 64, CACHED_FILES = 512, SHORTEST_PAUSE_US = 500, LONGEST_PAUSE_US = 5000 };

static struct shared_clock *shared;

void open_clock(const char *path)
{
    shared = map_clock(path);
}

double read_clock(void)
{
    return (double)shared->now_ns / SECOND_NS;
}

void move_clock(double seconds)
{
    shared->now_ns += (int64_t)(seconds * SECOND_NS);
    shared->moves++;
    syscall(SYS_futex, &shared->moves, FUTEX_WAKE, INT_MAX);
}

/* Returns the next process or thread in a folder of /proc, or 0 at its end. */
static int read_next_id(DIR *folder)
{
    for (const struct dirent *entry; (entry = readdir(folder));) {
        const long id = strtol(entry->d_name, NULL, 10);
        if (id > 0)
            return (int)id;
    }
    return 0;
}

/* Returns whether a thread runs, or waits for a processor or a disk. Its file stays open, as opening costs most. */
static bool is_busy(int thread)
{
    static int threads[CACHED_FILES], files[CACHED_FILES];
    const int slot = thread % CACHED_FILES;
    char text[64] = "";
    if (threads[slot] != thread) {
        char path[64];
        if (threads[slot])
            close(files[slot]);
        snprintf(path, sizeof path, "/proc/%d/task/%d/stat", thread, thread);
        files[slot] = open(path, O_RDONLY | O_CLOEXEC);
        threads[slot] = thread;
    }
    const char *name_end = pread(files[slot], text, sizeof text - 1, 0) > 0 ? strrchr(text, ')') : NULL;
    return name_end && (name_end[2] == 'R' || name_end[2] == 'D');
}

/* Returns a busy thread of the process other than the caller, or 0. */
static int find_busy_thread(int process)
{
    char path[64];
    snprintf(path, sizeof path, "/proc/%d/task", process);
    DIR *folder = opendir(path);
    if (!folder)
        return 0;
    const int self = gettid();
    int thread = read_next_id(folder);
    while (thread && (thread == self || !is_busy(thread)))
        thread = read_next_id(folder);
    closedir(folder);
    return thread;
}

/* Returns the processor time that these processes have used, without that of the judge. */
static int64_t sum_processor_ns(const int *processes, size_t n)
{
    int64_t sum_ns = 0;
    for (size_t i = 0; i < n; i++) {
        clockid_t id;
        struct timespec used;
        if (processes[i] != getpid() && clock_getcpuclockid(processes[i], &id) == 0 && clock_gettime(id, &used) == 0)
            sum_ns += used.tv_sec * SECOND_NS + used.tv_nsec;
    }
    return sum_ns;
}

/* Stores the IDs of the case's processes, and returns their number. */
static size_t list_processes(int ret[PROCESSES_MAX])
{
    size_t n = 0;
    DIR *folder = opendir("/proc");
    if (!folder)
        abort();
    while (n < PROCESSES_MAX && (ret[n] = read_next_id(folder)))
        n++;
    closedir(folder);
    return n;
}

/* Waits until all other threads of the case sleep. Returns false if they do not within `limit_s` real seconds.
 *
 * Examining all threads is costly, so it waits for a pause in which no processor time was used. That time is compared
 * again afterwards, because a thread could wake one that was already examined, and then fall asleep. */
bool wait_until_idle(int limit_s)
{
    int processes[PROCESSES_MAX] = { 0 }, busy_thread = 0;
    size_t n = list_processes(processes);
    useconds_t pause_us = SHORTEST_PAUSE_US;
    for (int64_t waited_us = 0; waited_us < limit_s * INT64_C(1000000); waited_us += pause_us) {
        const int64_t used_ns = sum_processor_ns(processes, n);
        usleep(pause_us);
        pause_us += pause_us < LONGEST_PAUSE_US ? pause_us / 4 : 0;
        if (sum_processor_ns(processes, n) != used_ns || (busy_thread && is_busy(busy_thread)))
            continue;
        n = list_processes(processes);
        busy_thread = 0;
        for (size_t i = 0; i < n && !busy_thread; i++)
            busy_thread = find_busy_thread(processes[i]);
        if (!busy_thread && sum_processor_ns(processes, n) == used_ns)
            return true;
    }
    return false;
}
