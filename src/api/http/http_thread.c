/* The event loop of an HTTP connection thread (http_thread.h). In each pass new clients are accepted (acceptor.h),
 * libmicrohttpd serves the ready sockets, the periodic callbacks (watches) run, and queued writes are admitted
 * (admission.h). Then the thread waits in poll(). */
#include "api/http/http_thread.h"

#include "api/http/admission.h"
#include "api/http/handshakes.h"
#include "api/http/library_calls.h"
#include "api/http/sparse_buffers.h"
#include "base/memory/mem.h"
#include "base/threads/thread.h"
#include "base/threads/wakeups.h"
#include "base/time/clock.h"
#include "base/time/duration.h"

#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdbool.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* The interval of the watches, and the longest sleep while there are watches or queued writes. */
enum { WATCH_MS = 200 };
/* The thread takes this many events at a time from an epoll set. */
enum { EVENTS_PER_PASS = 64 };

/* Small writes are gathered. Agents such as Telegraf keep their connections open and write every few seconds. Waking
 * threads and cluster members for each such write, and loading each task into the processor's caches, costs more than
 * processing one host's points.
 *
 * So a thread with MANY_CONNECTIONS (32) or more reads its connections only once in PERIOD_NS. Together with the wait
 * in stream/engine/worker.c, that delays a point by up to 0.2 s. The thread does not pause:
 * - for NO_PAUSE_NS after it has read from a client that is new, sends a large body, or was idle for less than
 *   AGENT_IDLE_NS (0.9 s), as when it sends one request after another. That time ends when all these clients have
 *   closed their connections, as health checks do;
 * - while writes are queued for admission, or are a backlog in the kernel.
 *
 * Only agents wait. A pause ends as soon as a client connects, or sends data on a connection whose latest request was
 * not a write. */
#define PERIOD_NS (160 * KAP_MS)
#define NO_PAUSE_NS (200 * KAP_MS)
#define AGENT_IDLE_NS (900 * KAP_MS)
enum { MANY_CONNECTIONS = 32 };

struct kap_http_thread {
    struct MHD_Daemon *daemon;
    struct kap_acceptor *acceptor;
    struct kap_handshakes *handshakes;
    pthread_t thread;
    /* An eventfd that interrupts the thread's poll(). */
    int wake;
    /* An epoll set of the sockets that end a pause, and go before a backlog. It is edge-triggered, so a socket that the
     * library leaves unread causes no busy loop. Its events point to the library's connections. */
    int interactive_sockets;
    _Atomic bool is_stopping;
    /* The thread had MANY_CONNECTIONS or more after its latest pass. */
    bool has_many_connections;
    /* The latest pass has left ready sockets for the following ones. */
    bool has_backlog;
    /* The list of active watches, and when they were last called. */
    struct kap_http_watch *watches;
    int64_t watched_ns;
    /* The end of the current pause, or 0, and the time before which no pause may begin. Both use the monotonic
     * clock. */
    int64_t pause_until_ns, no_pause_until_ns;
    /* When the current time without pauses began, and how many open connections have prolonged it. */
    int64_t no_pause_since_ns;
    unsigned urgent_clients;
    /* The number of the latest burst, whether it is still open, and whether a response waits for its end. */
    uint64_t burst;
    bool is_in_burst, is_burst_awaited;
    struct kap_admission *admission;
};

static _Thread_local struct kap_http_thread *current;

/* Returns the milliseconds until the library must run again, or -1 if it has no timeout, as poll() expects them. */
static int get_timeout_ms(struct MHD_Daemon *daemon)
{
    MHD_UNSIGNED_LONG_LONG ms;
    if (MHD_get_timeout(daemon, &ms) == MHD_NO)
        return -1;
    return ms < INT_MAX ? (int)ms : INT_MAX;
}

/* Interrupts the thread's poll(). The library only wakes threads that it runs itself. */
static void wake_thread(struct kap_http_thread *t)
{
    const uint64_t one = 1;
    (void)!write(t->wake, &one, sizeof one);
}

void kap_http_thread_note_client(struct kap_client_pace *client, int64_t idle_ns)
{
    struct kap_http_thread *t = current;
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    if (idle_ns < AGENT_IDLE_NS) {
        if (now_ns >= t->no_pause_until_ns) {
            t->no_pause_since_ns = now_ns;
            t->urgent_clients = 0;
        }
        t->urgent_clients += client->urgent_ns < t->no_pause_since_ns;
        client->urgent_ns = now_ns;
        t->no_pause_until_ns = now_ns + NO_PAUSE_NS;
        t->pause_until_ns = 0;
    } else if (now_ns >= t->no_pause_until_ns && now_ns >= t->pause_until_ns) {
        /* Pauses end at multiples of the period by the wall clock, so that all threads and members wake together. */
        t->pause_until_ns = now_ns + PERIOD_NS - kap_clock_wall(&kap_clock_system) % PERIOD_NS;
    }
}

void kap_http_thread_prepare_clearing(const struct kap_client_pace *client)
{
    kap_sparse_buffers_set_releasing(current && !kap_admission_is_strict(current->admission) &&
                                     kap_clock_mono(&kap_clock_system) - client->urgent_ns >= AGENT_IDLE_NS);
}

/* Adds the client's socket to the interactive ones, or removes it. The kernel may refuse the former. */
static void set_client_interactive(struct kap_client_pace *client, struct MHD_Connection *conn, bool is_interactive)
{
    if (client->is_interactive == is_interactive)
        return;
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(conn, MHD_CONNECTION_INFO_CONNECTION_FD);
    struct epoll_event event = { .events = EPOLLIN | EPOLLET, .data.ptr = conn };
    const int operation = is_interactive ? EPOLL_CTL_ADD : EPOLL_CTL_DEL;
    if (info && epoll_ctl(current->interactive_sockets, operation, info->connect_fd, &event) == 0)
        client->is_interactive = is_interactive;
}

void kap_http_thread_note_close(struct kap_client_pace *client, struct MHD_Connection *conn)
{
    struct kap_http_thread *t = current;
    kap_handshake_end(client->handshake);
    if (t == NULL)
        return;
    /* Closing would not remove the socket while a child process that is being started still has a copy of it. */
    set_client_interactive(client, conn, false);
    if (client->urgent_ns >= t->no_pause_since_ns && --t->urgent_clients == 0)
        t->no_pause_until_ns = 0;
}

void kap_http_thread_classify_client(struct kap_client_pace *client, struct MHD_Connection *conn, bool is_interactive)
{
    if (is_interactive || client->is_interactive)
        kap_acceptor_note_client(current->acceptor, conn, !is_interactive);
    set_client_interactive(client, conn, is_interactive);
}

void kap_http_thread_note_open(struct kap_client_pace *client, struct MHD_Connection *conn)
{
    kap_http_thread_note_client(client, 0);
    set_client_interactive(client, conn, true);
    kap_handshake_begin(current->handshakes, conn, &client->handshake);
}

static unsigned count_connections(const struct kap_http_thread *t)
{
    return MHD_get_daemon_info(t->daemon, MHD_DAEMON_INFO_CURRENT_CONNECTIONS)->num_connections;
}

/* Returns for how many more milliseconds the thread should leave its sockets unread to gather writes, or 0. */
static int compute_pause_ms(const struct kap_http_thread *t)
{
    const int64_t left_ns = t->pause_until_ns ? t->pause_until_ns - kap_clock_mono(&kap_clock_system) : 0;
    if (left_ns <= 0 || !t->has_many_connections)
        return 0;
    return (int)(left_ns / KAP_MS) + 1;
}

static void begin_burst(struct kap_http_thread *t)
{
    kap_wakeups_hold();
    t->burst++;
    t->is_in_burst = true;
}

static void end_burst(struct kap_http_thread *t)
{
    kap_wakeups_release();
    t->is_in_burst = t->is_burst_awaited = false;
}

uint64_t kap_http_thread_await_burst(struct kap_http_thread *t)
{
    t->is_burst_awaited = t->is_in_burst;
    return t->is_in_burst ? t->burst : 0;
}

bool kap_http_thread_is_in_burst(const struct kap_http_thread *t, uint64_t burst)
{
    return t->is_in_burst && t->burst == burst;
}

/* The library calls this instead of epoll_wait(), again and again while it gets `max` events. It then reads once from
 * each ready socket, and a new client needs about seven such passes. With thousands of agents waiting, each would take
 * seconds. So during an overload the library gets as few events as the thread takes from its own sets. The others stay
 * in the kernel as a backlog, in their order. */
static int take_ready_sockets(int epoll, struct epoll_event *events, int max, int timeout_ms)
{
    struct kap_http_thread *t = current;
    if (t == NULL || max <= EVENTS_PER_PASS || !kap_admission_is_strict(t->admission))
        return epoll_wait(epoll, events, max, timeout_ms);
    const int n = epoll_wait(epoll, events, EVENTS_PER_PASS, timeout_ms);
    t->has_backlog = n == EVENTS_PER_PASS;
    return n;
}

static void bind_library(void)
{
    kap_library_call_bind("epoll_wait", (uintptr_t)take_ready_sockets);
}

/* Makes the library read the ready interactive sockets in its next pass, and returns whether there are any. During an
 * overload their events may be behind a backlog, but the library regards a resumed connection as ready without one. */
static bool prefer_interactive_sockets(const struct kap_http_thread *t)
{
    struct epoll_event events[EVENTS_PER_PASS];
    const int n = epoll_wait(t->interactive_sockets, events, KAP_COUNT(events), 0);
    for (int i = 0; i < n && kap_admission_is_strict(t->admission); i++) {
        struct MHD_Connection *conn = events[i].data.ptr;
        if (MHD_get_connection_info(conn, MHD_CONNECTION_INFO_CONNECTION_SUSPENDED)->suspended)
            continue;
        MHD_suspend_connection(conn);
        MHD_resume_connection(conn);
    }
    return n > 0;
}

/* Returns the shorter of two timeouts of poll(), of which -1 is endless. */
static int choose_shorter_timeout(int a_ms, int b_ms)
{
    return a_ms < 0 || (b_ms >= 0 && b_ms < a_ms) ? b_ms : a_ms;
}

/* Sleeps until a socket is ready, a timeout is due or the thread is woken. `library_fd` is the library's epoll
 * descriptor, which is ignored during a pause. Returns true if it has found that no new client waits. */
static bool wait_for_work(struct kap_http_thread *t, int library_fd, bool has_queued_writes, int pause_ms)
{
    struct pollfd fds[] = { { .fd = library_fd, .events = POLLIN },
                            { .fd = t->wake, .events = POLLIN },
                            { .fd = kap_acceptor_get_descriptor(t->acceptor), .events = POLLIN },
                            { .fd = kap_handshakes_get_descriptor(t->handshakes), .events = POLLIN } };
    int ms = choose_shorter_timeout(get_timeout_ms(t->daemon), kap_acceptor_get_timeout_ms(t->acceptor));
    if (t->watches || has_queued_writes)
        ms = choose_shorter_timeout(ms, WATCH_MS);
    if (pause_ms && ms != 0) {
        ms = pause_ms;
        fds[0].fd = t->interactive_sockets;
    }
    if (ms == 0) /* This is much cheaper than an accept() that fails, for which the kernel first makes a socket. */
        return poll(&fds[2], 1, 0) == 0;
    if (poll(fds, KAP_COUNT(fds), ms) < 0)
        return false;
    if (pause_ms && fds[0].revents != 0 && prefer_interactive_sockets(t))
        t->pause_until_ns = kap_clock_mono(&kap_clock_system);
    uint64_t count;
    if (fds[1].revents != 0)
        (void)!read(t->wake, &count, sizeof count);
    return fds[2].revents == 0;
}

void kap_http_watch_begin(struct kap_http_thread *t, struct kap_http_watch *w)
{
    w->next = t->watches;
    if (w->next)
        w->next->at = &w->next;
    w->at = &t->watches;
    t->watches = w;
}

void kap_http_watch_end(struct kap_http_watch *w)
{
    if (!w->at)
        return;
    if (w->next)
        w->next->at = w->at;
    *w->at = w->next;
    w->at = NULL;
}

/* Calls all watches if their interval has passed. Requests end only within MHD_run(), so the list does not change
 * during these calls. */
static void call_watches(struct kap_http_thread *t)
{
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    if (now_ns - t->watched_ns < WATCH_MS * KAP_MS)
        return;
    t->watched_ns = now_ns;
    for (const struct kap_http_watch *w = t->watches; w; w = w->next)
        w->fn(w->ctx);
}

static void *run_event_loop(void *arg)
{
    struct kap_http_thread *t = current = arg;
    const int library_fd = MHD_get_daemon_info(t->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd;
    bool is_listener_idle = false;
    while (!t->is_stopping) {
        const int64_t pause_until_ns = t->pause_until_ns;
        if (pause_until_ns && t->has_many_connections && !t->is_in_burst)
            begin_burst(t);
        kap_admission_begin_pass(t->admission);
        kap_acceptor_run_pass(t->acceptor, is_listener_idle);
        kap_handshakes_resume_ready(t->handshakes);
        if (t->has_backlog)
            (void)prefer_interactive_sockets(t);
        t->has_backlog = false;
        MHD_run(t->daemon);
        kap_handshakes_suspend_waiting(t->handshakes);
        t->has_many_connections = count_connections(t) >= MANY_CONNECTIONS;
        if (t->watches)
            call_watches(t);
        const bool has_queued_writes = kap_admission_end_pass(t->admission);
        const int pause_ms = has_queued_writes || t->has_backlog ? 0 : compute_pause_ms(t);
        const bool has_held_responses = t->is_burst_awaited;
        /* A pass that interrupts a pause to send responses also reads the writes that have arrived so far. These wait
         * for the rest of the pause, so that a cluster replicates them together with the next ones. */
        if (has_held_responses || !pause_ms || t->pause_until_ns != pause_until_ns)
            end_burst(t);
        is_listener_idle = !has_held_responses && wait_for_work(t, library_fd, has_queued_writes, pause_ms);
    }
    end_burst(t);
    kap_handshakes_resume_all(t->handshakes);
    return NULL;
}

static void thread_free(struct kap_http_thread *t)
{
    kap_acceptor_free(t->acceptor);
    MHD_stop_daemon(t->daemon);
    kap_handshakes_free(t->handshakes);
    kap_admission_free(t->admission);
    if (t->wake >= 0)
        close(t->wake);
    if (t->interactive_sockets >= 0)
        close(t->interactive_sockets);
    kap_free(t);
}

enum kap_status kap_http_thread_start(const struct kap_acceptor_options *options, struct kap_http_thread **ret,
                                      struct kap_error *err)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, bind_library);
    struct kap_http_thread *t = KAP_NEW(struct kap_http_thread);
    t->daemon = options->daemon;
    t->acceptor = kap_acceptor_new(options);
    t->admission = kap_admission_new();
    t->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    t->interactive_sockets = epoll_create1(EPOLL_CLOEXEC);
    t->handshakes = kap_handshakes_new();
    const bool is_ready = t->wake >= 0 && t->interactive_sockets >= 0 && t->handshakes;
    const int error = is_ready ? kap_thread_start(&t->thread, "http", run_event_loop, t) : errno;
    if (error != 0) {
        thread_free(t);
        return kap_fail(err, KAP_EIO, "cannot start a thread for HTTP: %s", strerror(error));
    }
    *ret = t;
    return KAP_OK;
}

void kap_http_thread_stop(struct kap_http_thread *t)
{
    t->is_stopping = true;
    wake_thread(t);
    kap_thread_join(t->thread);
    thread_free(t);
}

struct kap_http_thread *kap_http_thread_current(void)
{
    return current;
}

struct kap_admission *kap_http_thread_get_admission(const struct kap_http_thread *t)
{
    return t->admission;
}

const struct kap_acceptor *kap_http_thread_get_acceptor(const struct kap_http_thread *t)
{
    return t->acceptor;
}

void kap_http_thread_resume(struct kap_http_thread *t, struct MHD_Connection *conn)
{
    if (t == current) /* The response of the next pass may acknowledge points of this burst. */
        (void)kap_http_thread_await_burst(t);
    MHD_resume_connection(conn);
    wake_thread(t);
}
