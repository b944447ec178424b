/* Reads the resource usage of this process from the files in /proc/self (process.h). The manual page proc(5) describes
 * their formats. */
#include "api/v1/metrics/process.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

/* Sets `memory_bytes` from /proc/self/statm, whose numbers are counts of pages. */
static void read_memory(struct kap_process_stats *p)
{
    char text[128] = "";
    FILE *f = fopen("/proc/self/statm", "re");
    if (f == NULL)
        return;
    char *at = fgets(text, sizeof text, f) ? text : NULL;
    fclose(f);
    if (at == NULL)
        return;
    strtoll(at, &at, 10); /* Skip the size of the whole address space. */
    const int64_t resident = strtoll(at, &at, 10);
    const int64_t shared = strtoll(at, &at, 10);
    p->memory_bytes = (resident - shared) * sysconf(_SC_PAGESIZE);
}

/* Returns field `n` of /proc/self/stat, counted from 1, or 0 if it is missing. `rest` points to the parenthesis that
 * ends field 2. */
static int64_t get_stat_field(const char *rest, int n)
{
    for (int i = 2; i < n && rest; i++)
        rest = strchr(rest + 1, ' ');
    return rest ? strtoll(rest, NULL, 10) : 0;
}

/* Reads fields 20, 22, 23 and 24 of /proc/self/stat: the number of threads, the start time in clock ticks since boot,
 * and the virtual and resident sizes. Field 2 is the program's name in parentheses and may contain any character, so
 * counting starts at the last ')'. */
static void read_stat(struct kap_process_stats *p)
{
    char text[1024];
    FILE *f = fopen("/proc/self/stat", "re");
    if (f == NULL)
        return;
    text[fread(text, 1, sizeof text - 1, f)] = '\0';
    fclose(f);
    const char *rest = strrchr(text, ')');
    if (rest == NULL)
        return;
    p->threads = get_stat_field(rest, 20);
    p->virtual_bytes = get_stat_field(rest, 23);
    p->resident_bytes = get_stat_field(rest, 24) * sysconf(_SC_PAGESIZE);
    struct timespec boot, wall;
    clock_gettime(CLOCK_BOOTTIME, &boot);
    clock_gettime(CLOCK_REALTIME, &wall);
    p->start_time_s = (double)(wall.tv_sec - boot.tv_sec) +
                      (double)get_stat_field(rest, 22) / (double)sysconf(_SC_CLK_TCK);
}

/* Sets the number of open file descriptors and their limit. */
static void count_open_files(struct kap_process_stats *p)
{
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) == 0 && files.rlim_cur != RLIM_INFINITY)
        p->max_files = (int64_t)files.rlim_cur;
    DIR *dir = opendir("/proc/self/fd");
    if (dir == NULL)
        return;
    while (readdir(dir))
        p->open_files++;
    closedir(dir);
    p->open_files -= 3; /* Do not count ".", ".." and the descriptor of the folder itself. */
}

void kap_process_read_file(const char *path, struct kap_buf *out)
{
    char block[4096];
    FILE *f = fopen(path, "re");
    for (size_t n; f && (n = fread(block, 1, sizeof block, f)) > 0;)
        kap_buf_addn(out, block, n);
    if (f)
        fclose(f);
}

void kap_process_read_stats(struct kap_process_stats *ret)
{
    struct kap_process_stats p = { 0 };
    struct timespec cpu = { 0 };
    read_memory(&p);
    read_stat(&p);
    count_open_files(&p);
    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &cpu);
    p.cpu_s = (double)cpu.tv_sec + (double)cpu.tv_nsec / 1e9;
    *ret = p;
}
