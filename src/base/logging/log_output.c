/* Implements base/logging/log_output.h, which writes log lines without letting a slow reader stall the server, and
 * kap_log_open() of base/logging/log.h, which selects the output. A regular file is written through the pipe of
 * log_relay.h. The output is polled before each write, within a budget of waiting time that all threads share. */
#include "base/logging/log_output.h"

#include "base/daemon/problems.h"
#include "base/logging/log_relay.h"
#include "base/memory/mem.h"
#include "base/system/files.h"
#include "base/threads/lock.h"
#include "base/time/clock.h"
#include "base/time/duration.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

/* All threads together wait for the reader for at most WAIT_NS in each PERIOD_NS. */
#define WAIT_NS (100 * KAP_MS)
#define PERIOD_NS KAP_S
/* So many lines in each period are in the file when their call returns, and so survive SIGKILL. Waiting for each line
 * of a busy access log would slow the server. */
enum { AWAITED_LINES = 100 };

/* Flags for the traits of the output. IS_KNOWN means that they have been determined, IS_FILE a regular file, and
 * IS_JOURNAL systemd's journal. */
enum { IS_KNOWN = 1, IS_FILE = 2, IS_JOURNAL = 4 };

/* The descriptor of the output, and its cached traits, which are 0 until they have been determined. */
static _Atomic int log_fd = STDERR_FILENO, known_traits;
/* The pipe through which a regular file is written, or -1 until kap_log_open() has opened such a file. */
static _Atomic int relay_fd = -1;
static atomic_bool is_file_failing; /* The relay's latest write to the file has failed. */
static atomic_bool is_file_hanging; /* kap_log_flush() has waited in vain, and the relay has stored nothing since. */
/* Number of lines dropped since the start of the process. */
static _Atomic int64_t dropped;
static atomic_bool is_stalled; /* The latest line was dropped, so the next one does not wait for the reader. */
/* The output ends in the middle of a line, so the next line must begin with a line feed. */
static atomic_bool is_line_unfinished;
/* Protects the variables below, and keeps other threads from using up the space that poll() has found. */
static kap_mutex lock = KAP_MUTEX("base/log_output");
/* The end of the current period, and the waiting time that is left in it. */
static int64_t period_end_ns, wait_left_ns;
static int64_t period_lines; /* The number of lines in the current period. */

/* Returns whether `fd` leads to systemd's journal, by comparing it with $JOURNAL_STREAM as described in
 * systemd.exec(5). The journal reads the priority of a line from a prefix such as "<3>". */
static bool is_journal(int fd)
{
    const char *journal = getenv("JOURNAL_STREAM");
    char own[48];
    struct stat st;
    if (!journal || fstat(fd, &st) != 0)
        return false;
    snprintf(own, sizeof own, "%llu:%llu", (unsigned long long)st.st_dev, (unsigned long long)st.st_ino);
    return strcmp(journal, own) == 0;
}

/* Returns the traits of the output, which are determined on first use. */
static int find_traits(int fd)
{
    struct stat st;
    int traits = known_traits;
    if (!traits) {
        traits = IS_KNOWN | (fstat(fd, &st) == 0 && S_ISREG(st.st_mode) ? IS_FILE : 0) |
                 (is_journal(fd) ? IS_JOURNAL : 0);
        known_traits = traits;
    }
    return traits;
}

/* Appends text from the relay to the file, and counts the lines that a full disk refuses. */
static void write_to_file(struct kap_str text)
{
    static bool ends_within_line;
    size_t done = 0;
    if (is_file_failing && ends_within_line && write(log_fd, "\n", 1) == 1)
        ends_within_line = false;
    for (ssize_t n; done < text.n && (n = write(log_fd, text.p + done, text.n - done)) > 0;)
        done += (size_t)n;
    if (done)
        ends_within_line = text.p[done - 1] != '\n';
    is_file_failing = done < text.n;
    is_file_hanging = false;
    for (; done < text.n; done++)
        dropped += text.p[done] == '\n';
}

void kap_log_flush(void)
{
    int64_t left_ns = is_file_hanging ? 0 : KAP_S;
    is_file_hanging = !kap_log_relay_drain(&left_ns);
}

/* Works like open(), but does not wait for the reader of a named pipe. If there is none, the pipe is opened for reading
 * too, and keeps its lines for the next one until it is full. */
static int open_without_waiting(const char *path)
{
    const int flags = O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK;
    int fd = open(path, O_WRONLY | flags, 0640);
    if (fd < 0 && errno == ENXIO)
        fd = open(path, O_RDWR | flags, 0640);
    if (fd >= 0)
        (void)fcntl(fd, F_SETFL, O_APPEND);
    return fd;
}

enum kap_status kap_log_open(const char *path, struct kap_error *err)
{
    int fd = STDERR_FILENO;
    if (strcmp(path, "STDOUT") == 0) {
        fd = STDOUT_FILENO;
    } else if (strcmp(path, "STDERR") != 0 && path[0] != '\0') {
        fd = open_without_waiting(path);
        if (fd < 0 && errno == ENOENT) {
            const char *name = strrchr(path, '/');
            KAP_AUTO_FREE char *folder = kap_strndup(path, name ? (size_t)(name - path) : 0);
            if (folder[0])
                KAP_TRY(kap_make_folder(folder, 0755, err));
            fd = open_without_waiting(path);
        }
        if (fd < 0)
            return kap_fail(err, KAP_EIO, "cannot open log file %s: %s", path, strerror(errno));
    }
    kap_log_flush();
    const int old = atomic_exchange(&log_fd, fd);
    atomic_store(&known_traits, 0);
    if (old > STDERR_FILENO && old != fd)
        close(old);
    if (relay_fd < 0 && find_traits(fd) & IS_FILE) {
        relay_fd = kap_log_relay_start(write_to_file);
        (void)atexit(kap_log_flush);
    }
    return KAP_OK;
}

/* Waits at most *left_ns until `fd` is writable, and subtracts the time spent. If it returns true, a pipe or socket
 * accepts PIPE_BUF bytes without blocking. O_NONBLOCK is not used, because it would also affect other processes that
 * share this output. */
static bool wait_until_writable(int fd, int64_t *left_ns)
{
    struct pollfd p = { .fd = fd, .events = POLLOUT };
    int ready = poll(&p, 1, 0);
    while (ready <= 0 && *left_ns >= KAP_MS && !is_stalled) {
        const int64_t began_ns = kap_clock_mono(&kap_clock_system);
        ready = poll(&p, 1, (int)(*left_ns / KAP_MS));
        *left_ns -= kap_clock_mono(&kap_clock_system) - began_ns;
    }
    return ready > 0;
}

static bool is_relayed(void)
{
    return relay_fd >= 0 && find_traits(log_fd) & IS_FILE;
}

/* Writes a line, with a priority prefix if the output is the journal. `left_ns` is the waiting time that is left.
 * Returns false, and counts the line as dropped, unless all of it was written. */
static bool write_line(enum kap_log_level level, struct kap_str line, int64_t *left_ns)
{
    const bool uses_relay = is_relayed();
    const int fd = uses_relay ? relay_fd : log_fd;
    static const char priorities[] = { '7', '6', '4', '3' }; /* The syslog priority of each log level. */
    char head[] = { '\n', '<', priorities[level], '>' };
    const size_t from = is_line_unfinished ? 0 : 1, to = find_traits(log_fd) & IS_JOURNAL ? sizeof head : 1;
    size_t head_bytes = to - from, done = 0;
    while (done < line.n && wait_until_writable(fd, left_ns)) {
        const size_t piece = KAP_MIN(line.n - done, PIPE_BUF - sizeof head);
        const struct iovec parts[] = { { head + from, head_bytes }, { (void *)(uintptr_t)(line.p + done), piece } };
        const ssize_t n = writev(fd, parts, 2);
        if (uses_relay && n > 0)
            kap_log_relay_add_bytes((size_t)n);
        if (n <= (ssize_t)head_bytes)
            break;
        done += (size_t)n - head_bytes;
        head_bytes = 0;
    }
    if (done)
        is_line_unfinished = done < line.n;
    is_stalled = done < line.n;
    dropped += done < line.n;
    return done == line.n;
}

/* Writes a line within the waiting time of the current period. Returns false if the line was dropped. */
static bool write_within_budget(enum kap_log_level level, struct kap_str line)
{
    kap_lock(&lock);
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    if (now_ns >= period_end_ns) {
        period_end_ns = now_ns + PERIOD_NS;
        wait_left_ns = WAIT_NS;
        period_lines = 0;
    }
    const bool is_written = write_line(level, line, &wait_left_ns);
    if (is_written && period_lines++ < AWAITED_LINES)
        (void)kap_log_relay_drain(&wait_left_ns);
    kap_unlock(&lock);
    return is_written && !(is_relayed() && is_file_failing);
}

bool kap_log_output_line(enum kap_log_level level, struct kap_str line)
{
    if (write_within_budget(level, line))
        return true;
    kap_problem_raise(KAP_PROBLEM_LOG_LINES_DROPPED, KAP_STR(""), "lines of the log are dropped, as %s",
                      find_traits(log_fd) & IS_FILE ? "its file cannot be written" : "its reader does not take them");
    return false;
}

void kap_log_output_fatal(struct kap_str line)
{
    int64_t left_ns = WAIT_NS;
    (void)write_line(KAP_LOG_ERROR, line, &left_ns);
    kap_log_flush();
}

int64_t kap_log_count_dropped(void)
{
    return dropped;
}
