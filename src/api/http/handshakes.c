/* Implements handshakes.h, which suspends HTTPS connections while their handshakes wait for the clients. */
#include "api/http/handshakes.h"

#include "base/memory/mem.h"

#include <assert.h>
#include <gnutls/gnutls.h>
#include <stdbool.h>
#include <sys/epoll.h>
#include <sys/queue.h>
#include <unistd.h>

struct kap_handshake {
    LIST_ENTRY(kap_handshake) link;
    /* The owner's pointer to this handshake. */
    struct kap_handshake **handle;
    struct MHD_Connection *conn;
    gnutls_session_t session;
    int fd;
};

struct kap_handshakes {
    /* The library serves the `running` handshakes. The sockets of the `suspended` ones are in `epoll`. */
    LIST_HEAD(handshake_list, kap_handshake) running, suspended;
    int epoll;
};

struct kap_handshakes *kap_handshakes_new(void)
{
    const int epoll = epoll_create1(EPOLL_CLOEXEC);
    if (epoll < 0)
        return NULL;
    struct kap_handshakes *all = KAP_NEW(struct kap_handshakes);
    all->epoll = epoll;
    return all;
}

void kap_handshakes_free(struct kap_handshakes *all)
{
    if (all == NULL)
        return;
    assert(LIST_EMPTY(&all->running) && LIST_EMPTY(&all->suspended));
    close(all->epoll);
    kap_free(all);
}

void kap_handshake_begin(struct kap_handshakes *all, struct MHD_Connection *conn, struct kap_handshake **handle)
{
    const union MHD_ConnectionInfo *info = MHD_get_connection_info(conn, MHD_CONNECTION_INFO_GNUTLS_SESSION);
    if (info == NULL)
        return;
    struct kap_handshake *h = *handle = KAP_NEW(struct kap_handshake);
    *h = (struct kap_handshake){ .handle = handle, .conn = conn, .session = info->tls_session };
    h->fd = MHD_get_connection_info(conn, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
    LIST_INSERT_HEAD(&all->running, h, link);
}

void kap_handshake_end(struct kap_handshake *h)
{
    if (h == NULL)
        return;
    *h->handle = NULL;
    LIST_REMOVE(h, link);
    kap_free(h);
}

/* GnuTLS describes a session only after its handshake. */
static bool is_finished(const struct kap_handshake *h)
{
    char *description = gnutls_session_get_desc(h->session);
    const bool exists = description != NULL;
    gnutls_free(description);
    return exists;
}

/* If the kernel cannot watch the socket, the handshake stays with the library, which only costs processor time. */
static void suspend_handshake(struct kap_handshakes *all, struct kap_handshake *h)
{
    struct epoll_event event = { .events = gnutls_record_get_direction(h->session) ? EPOLLOUT : EPOLLIN,
                                 .data.ptr = h };
    if (epoll_ctl(all->epoll, EPOLL_CTL_ADD, h->fd, &event) != 0)
        return;
    LIST_REMOVE(h, link);
    LIST_INSERT_HEAD(&all->suspended, h, link);
    MHD_suspend_connection(h->conn);
}

static void resume_handshake(struct kap_handshakes *all, struct kap_handshake *h)
{
    (void)epoll_ctl(all->epoll, EPOLL_CTL_DEL, h->fd, NULL);
    LIST_REMOVE(h, link);
    LIST_INSERT_HEAD(&all->running, h, link);
    MHD_resume_connection(h->conn);
}

void kap_handshakes_suspend_waiting(struct kap_handshakes *all)
{
    for (struct kap_handshake *h = LIST_FIRST(&all->running), *next; h; h = next) {
        next = LIST_NEXT(h, link);
        if (is_finished(h))
            kap_handshake_end(h);
        else
            suspend_handshake(all, h);
    }
}

void kap_handshakes_resume_ready(struct kap_handshakes *all)
{
    struct epoll_event events[64];
    const int n = LIST_EMPTY(&all->suspended) ? 0 : epoll_wait(all->epoll, events, KAP_COUNT(events), 0);
    for (int i = 0; i < n; i++)
        resume_handshake(all, events[i].data.ptr);
}

void kap_handshakes_resume_all(struct kap_handshakes *all)
{
    while (!LIST_EMPTY(&all->suspended))
        resume_handshake(all, LIST_FIRST(&all->suspended));
}

int kap_handshakes_get_descriptor(const struct kap_handshakes *all)
{
    return LIST_EMPTY(&all->suspended) ? -1 : all->epoll;
}
