/* Impairs a server, for end-to-end tests and judges. It is loaded by LD_PRELOAD. Each impairment lasts while a file with its name
 * exists in the folder KAP_IMPAIRMENTS. */
#include <errno.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static bool is_impaired(const char *name)
{
    char path[4096];
    const char *folder = getenv("KAP_IMPAIRMENTS");
    snprintf(path, sizeof path, "%s/%s", folder ? folder : ".", name);
    return access(path, F_OK) == 0;
}

static bool is_thread(const char *prefix)
{
    char name[16] = "";
    return prctl(PR_GET_NAME, name) == 0 && strncmp(name, prefix, strlen(prefix)) == 0;
}

static void wait_for_disk(void)
{
    while (is_impaired("stalled-disk"))
        usleep(100000);
}

/* The server uses this call only for the files of its stores. */
ssize_t pwrite64(int fd, const void *buf, size_t n, off64_t offset)
{
    wait_for_disk();
    return syscall(SYS_pwrite64, fd, buf, n, offset);
}

int fsync(int fd)
{
    wait_for_disk();
    return (int)syscall(SYS_fsync, fd);
}

/* Returns whether the file's path contains the text of the impairment "stalled-sync". */
static bool is_sync_stalled(int fd)
{
    char name[4096], text[100] = "", path[4096] = "";
    if (!is_impaired("stalled-sync"))
        return false;
    snprintf(name, sizeof name, "%s/stalled-sync", getenv("KAP_IMPAIRMENTS"));
    FILE *f = fopen(name, "re");
    if (!f)
        return false;
    const bool has_text = fgets(text, sizeof text, f) != NULL;
    fclose(f);
    snprintf(name, sizeof name, "/proc/self/fd/%d", fd);
    return has_text && readlink(name, path, sizeof path - 1) > 0 && strstr(path, text);
}

/* Only the thread `log` writes the log file. */
ssize_t write(int fd, const void *buf, size_t n)
{
    while (is_thread("log") && is_impaired("stalled-log"))
        usleep(100000);
    return syscall(SYS_write, fd, buf, n);
}

int fdatasync(int fildes)
{
    wait_for_disk();
    while (is_sync_stalled(fildes))
        usleep(10000);
    if (!is_impaired("failing-sync"))
        return (int)syscall(SYS_fdatasync, fildes);
    errno = EIO;
    return -1;
}

/* Keeps the thread that applies the cluster's input asleep, as a busy machine may. It holds no lock meanwhile. */
int pthread_cond_wait(pthread_cond_t *restrict cond, pthread_mutex_t *restrict mutex)
{
    (void)pthread_cond_timedwait(cond, mutex, &(struct timespec){ .tv_sec = INT32_MAX });
    while (is_thread("cluster input") && is_impaired("stalled-input")) {
        pthread_mutex_unlock(mutex);
        usleep(10000);
        pthread_mutex_lock(mutex);
    }
    return 0;
}

int clock_gettime(clockid_t clock_id, struct timespec *tp)
{
    static _Thread_local time_t ahead_s, jumped_at;
    while (is_thread("hand-over") && is_impaired("no-transfers"))
        usleep(100000);
    const int result = (int)syscall(SYS_clock_gettime, clock_id, tp);
    if (clock_id != CLOCK_BOOTTIME || !is_thread("worker"))
        return result;
    if (tp->tv_sec != jumped_at && is_impaired("fast-workers")) /* Each second is a day for them. */
        ahead_s += (time_t)24 * 3600;
    jumped_at = tp->tv_sec;
    tp->tv_sec += ahead_s;
    return result;
}
