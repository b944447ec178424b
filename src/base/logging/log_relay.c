/* Implements base/logging/log_relay.h. It takes no lock, so that a crash can be logged whatever the other threads
 * hold. */
#include "base/logging/log_relay.h"

#include "base/system/files.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "base/time/duration.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdatomic.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* The capacity of the pipe, which is the most that Linux grants by default. */
enum { PIPE_BYTES = 1 << 20 };

static int pipe_ends[2] = { -1, -1 };
static int progress_fd = -1; /* An eventfd that becomes readable when `stored_bytes` has grown. */
static void (*store_text)(struct kap_str text);
static _Atomic uint64_t added_bytes, stored_bytes;

static void *run_relay(void *arg)
{
    char text[65536];
    for (;;) {
        const ssize_t n = read(pipe_ends[0], text, sizeof text);
        if (n < 0 && errno == EINTR)
            continue;
        if (n <= 0)
            return NULL;
        store_text(kap_strn(text, (size_t)n));
        stored_bytes += (uint64_t)n;
        (void)eventfd_write(progress_fd, 1);
    }
}

int kap_log_relay_start(void (*store)(struct kap_str text))
{
    pthread_t thread;
    if (pipe_ends[1] >= 0)
        return pipe_ends[1];
    store_text = store;
    progress_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (progress_fd < 0 || pipe2(pipe_ends, O_CLOEXEC) != 0 || kap_thread_start(&thread, "log", run_relay, NULL) != 0) {
        kap_close(&progress_fd);
        kap_close(&pipe_ends[0]);
        kap_close(&pipe_ends[1]);
        return -1;
    }
    pthread_detach(thread);
    (void)fcntl(pipe_ends[1], F_SETPIPE_SZ, PIPE_BYTES); /* A smaller pipe only drops lines sooner. */
    return pipe_ends[1];
}

void kap_log_relay_add_bytes(size_t bytes)
{
    added_bytes += bytes;
}

/* Each wait is short, because another waiting thread may reset the eventfd first. */
bool kap_log_relay_drain(int64_t *left_ns)
{
    const uint64_t wanted_bytes = added_bytes;
    while (*left_ns > 0 && stored_bytes < wanted_bytes) {
        struct pollfd p = { .fd = progress_fd, .events = POLLIN };
        const int64_t began_ns = kap_clock_mono(&kap_clock_system);
        eventfd_t count;
        if (poll(&p, 1, 2) > 0)
            (void)eventfd_read(progress_fd, &count);
        *left_ns -= kap_clock_mono(&kap_clock_system) - began_ns;
    }
    return stored_bytes >= wanted_bytes;
}
