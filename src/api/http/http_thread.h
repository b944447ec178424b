/* A connection thread of the HTTP server. It runs the event loop of one libmicrohttpd daemon, admits queued writes
 * (admission.h), and makes periodic calls for requests. httpd.c starts one or more of these threads.
 *
 * The library could run a thread by itself. But when exactly as many sockets are ready as it fetches at a time (128 in
 * 0.9.75), it polls for more before it serves them, and blocks until another socket is ready or one times out. Here our
 * own loop does the waiting, and the library never blocks. */
#ifndef KAP_API_HTTP_HTTP_THREAD_H
#define KAP_API_HTTP_HTTP_THREAD_H

#include "api/http/acceptor.h"
#include "base/error.h"

#include <microhttpd.h>
#include <stdbool.h>

struct kap_http_thread;

/* Starts a thread for `options->daemon`, which must use epoll and have no thread of its own. Takes ownership of that
 * daemon, even on failure (KAP_EIO). */
enum kap_status kap_http_thread_start(const struct kap_acceptor_options *options, struct kap_http_thread **ret,
                                      struct kap_error *err);

/* Stops the thread, closes its connections and frees `t`. No connection may be suspended. */
void kap_http_thread_stop(struct kap_http_thread *t);

/* Returns the calling connection thread, or NULL on any other thread. */
struct kap_http_thread *kap_http_thread_current(void);

/* The thread's record of the client of one connection. Initialize it with zeros. */
struct kap_client_pace {
    int64_t urgent_ns;   /* When the client has last prevented pauses, by the monotonic clock. */
    bool is_interactive; /* The client's next request ends a pause. */
    bool has_written;    /* The client has begun a write on this connection. */
    unsigned refusals;   /* How many of its writes in a row have got 503 (admission.c). */
    /* The unfinished TLS handshake (handshakes.h), or NULL. */
    struct kap_handshake *handshake;
};

/* Reports that a client has sent data after being idle for `idle_ns`; pass 0 for a new connection or a large body.
 * After a long idle time a busy thread may pause for up to 160 ms to gather small writes, and a short one prevents such
 * pauses (http_thread.c). Call it on the connection thread. */
void kap_http_thread_note_client(struct kap_client_pace *client, int64_t idle_ns);
/* Call this before the library clears the client's buffer (sparse_buffers.h). An agent's buffer then takes no memory
 * until its next request, except during an overload, when processor time matters more. */
void kap_http_thread_prepare_clearing(const struct kap_client_pace *client);
/* Reports whether a client is interactive, which means that its latest request was not a write. Such a client never
 * waits for a pause, or behind the writes of an overload. Call it on the connection thread. */
void kap_http_thread_classify_client(struct kap_client_pace *client, struct MHD_Connection *conn, bool is_interactive);
/* Reports a new connection. Call it on the connection thread. */
void kap_http_thread_note_open(struct kap_client_pace *client, struct MHD_Connection *conn);
/* Reports that the client's connection is closed. */
void kap_http_thread_note_close(struct kap_client_pace *client, struct MHD_Connection *conn);

/* Gathered writes form a burst (base/threads/wakeups.h), whose points go to the input log together at its end. A write
 * must not be acknowledged before that. This function makes the current burst end with this pass, and returns its
 * number, or 0 if there is none. Call it and the next one on the connection thread. */
uint64_t kap_http_thread_await_burst(struct kap_http_thread *t);
/* Returns true until the burst with this number has ended. */
bool kap_http_thread_is_in_burst(const struct kap_http_thread *t, uint64_t burst);

/* Resumes a suspended connection of `t`, and wakes the thread. Any thread may call it. */
void kap_http_thread_resume(struct kap_http_thread *t, struct MHD_Connection *conn);

/* A callback that the thread calls about every 200 ms, from kap_http_watch_begin() until kap_http_watch_end(). Call
 * both functions on that thread. */
struct kap_http_watch {
    void (*fn)(void *ctx);
    void *ctx;
    /* List links. `at` is the pointer that points to this watch, or NULL while the watch is inactive. */
    struct kap_http_watch *next, **at;
};
void kap_http_watch_begin(struct kap_http_thread *t, struct kap_http_watch *w);
void kap_http_watch_end(struct kap_http_watch *w); /* Does nothing if the watch is inactive. */

struct kap_admission *kap_http_thread_get_admission(const struct kap_http_thread *t);
const struct kap_acceptor *kap_http_thread_get_acceptor(const struct kap_http_thread *t);

#endif
