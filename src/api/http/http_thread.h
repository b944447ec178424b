/* A thread that serves HTTP connections: libmicrohttpd's work, called by us.
 *
 * The library could run the thread by itself. But when exactly as many sockets are ready as it takes at a time (128 in
 * 0.9.75), it asks for more before it serves them, and waits: until another socket is ready, or one has been idle for
 * too long. Here it is only called when there is something to do, and then it never waits. */
#ifndef KAP_API_HTTP_HTTP_THREAD_H
#define KAP_API_HTTP_HTTP_THREAD_H

#include "base/error.h"

#include <microhttpd.h>

struct kap_http_thread;

/* Takes over `daemon`, which has epoll and no thread of its own, also when it fails (KAP_EIO). */
enum kap_status kap_http_thread_start(struct MHD_Daemon *daemon, struct kap_http_thread **ret, struct kap_error *err);

/* Ends the thread and closes its connections, none of which may be suspended. */
void kap_http_thread_stop(struct kap_http_thread *t);

/* The one that calls; NULL on any other thread. */
struct kap_http_thread *kap_http_thread_current(void);

/* On the thread itself: a client sends something, and had been silent for `idle_ns`. See http_thread.c. */
void kap_http_thread_note_client(int64_t idle_ns);

/* Any thread: MHD_resume_connection() for a connection of `t`. */
void kap_http_thread_resume(struct kap_http_thread *t, struct MHD_Connection *conn);

/* A function that the thread calls at intervals. Both functions are for the thread itself. */
struct kap_http_watch {
    void (*fn)(void *ctx);
    void *ctx;
    struct kap_http_watch *next, **at; /* at NULL: it is not called */
};
void kap_http_watch_begin(struct kap_http_thread *t, struct kap_http_watch *w);
void kap_http_watch_end(struct kap_http_watch *w); /* one that has not begun is fine */

struct kap_admission *kap_http_thread_get_admission(const struct kap_http_thread *t);

#endif
