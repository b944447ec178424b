/* Implements acceptor.h, which decides in which order new HTTP connections are served. */
#include "api/http/acceptor.h"

#include "api/http/connections.h"
#include "base/daemon/problems.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/text/str.h"
#include "base/time/clock.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

/* After a lack of descriptors or memory, the next attempt to accept follows after this time. */
enum { RETRY_MS = 200 };
/* Deferring connections is a problem once it has lasted this long, which the agents after a restart do not need. */
#define PROBLEM_AFTER_NS KAP_MINUTE

/* A bit for each hash of an address, which is set if its latest client was an agent. All threads share it. With 150,000
 * agents, one in fifty other clients is taken for an agent, until it has made a request. */
static _Atomic uint8_t agent_addresses[1 << 20];

/* Deferred connections, oldest first, in the form in which poll() finds those that their clients have left. */
struct deferred_list {
    struct pollfd *sockets;
    size_t n, capacity;
};

struct kap_acceptor {
    struct kap_acceptor_options options;
    /* The deferred connections from the addresses of agents, and from all others. */
    struct deferred_list agents, others;
    /* The monotonic time since which connections have been deferred without a break. */
    int64_t deferring_since_ns;
    /* The monotonic time at which all deferred connections were last checked for clients that have left. */
    int64_t checked_ns;
    /* The monotonic time at which to accept again after a shortage, or 0 if there is none. */
    int64_t retry_at_ns;
};

static int64_t read_mono(void)
{
    return kap_clock_mono(&kap_clock_system);
}

static void report_waiting(const char *text)
{
    if (!kap_problem_is_open(KAP_PROBLEM_CONNECTIONS_WAIT, KAP_STR("")))
        kap_log(KAP_LOG_WARN, "http", text);
    kap_problem_raise(KAP_PROBLEM_CONNECTIONS_WAIT, KAP_STR(""), "%s", text);
}

static size_t count_deferred(const struct kap_acceptor *a)
{
    return a->agents.n + a->others.n;
}

/* Returns how many further connections the thread may have. */
static size_t count_free_places(const struct kap_acceptor *a)
{
    const size_t used = count_deferred(a) +
                        MHD_get_daemon_info(a->options.daemon, MHD_DAEMON_INFO_CURRENT_CONNECTIONS)->num_connections;
    return used < a->options.max_connections ? a->options.max_connections - used : 0;
}

/* --- The addresses of agents --- */

/* Returns the number of the address's bit in `agent_addresses`. */
static size_t find_address_bit(const void *address)
{
    const struct sockaddr_in *v4 = address;
    const struct sockaddr_in6 *v6 = address;
    const struct kap_str bytes = ((const struct sockaddr *)address)->sa_family == AF_INET6
                                     ? kap_strn((const char *)&v6->sin6_addr, sizeof v6->sin6_addr)
                                     : kap_strn((const char *)&v4->sin_addr, sizeof v4->sin_addr);
    return kap_str_hash(bytes) % (8 * sizeof agent_addresses);
}

static bool is_agent_address(const struct sockaddr_storage *address)
{
    const size_t bit = find_address_bit(address);
    return agent_addresses[bit / 8] >> bit % 8 & 1;
}

void kap_acceptor_note_client(const struct kap_acceptor *a, struct MHD_Connection *conn, bool is_agent)
{
    if (!a->options.uses_tls)
        return;
    const size_t bit = find_address_bit(MHD_get_connection_info(conn, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr);
    const uint8_t mask = (uint8_t)(1U << bit % 8);
    if (is_agent)
        agent_addresses[bit / 8] |= mask;
    else
        agent_addresses[bit / 8] &= (uint8_t)~mask;
}

/* --- Deferred connections --- */

static void defer_connection(struct kap_acceptor *a, struct deferred_list *list, int fd)
{
    if (count_deferred(a) == 0)
        a->deferring_since_ns = read_mono();
    KAP_GROW(list->sockets, list->capacity, list->n + 1);
    list->sockets[list->n++] = (struct pollfd){ .fd = fd, .events = POLLRDHUP };
}

/* Closes the deferred connections whose clients have left. Without a handshake, these have sent no request. */
static void close_abandoned_connections(struct deferred_list *list)
{
    if (list->n == 0 || poll(list->sockets, list->n, 0) <= 0)
        return;
    size_t kept = 0;
    for (size_t i = 0; i < list->n; i++) {
        if (list->sockets[i].revents)
            close(list->sockets[i].fd);
        else
            list->sockets[kept++] = list->sockets[i];
    }
    list->n = kept;
}

static void free_deferred_list(struct deferred_list *list)
{
    for (size_t i = 0; i < list->n; i++)
        close(list->sockets[i].fd);
    kap_free(list->sockets);
}

/* Passes the newest connection of a list to the library, as its client is the most likely one to wait for the end.
 * Those whose clients have left are closed instead. */
static void resume_newest_connection(struct kap_acceptor *a, struct deferred_list *list)
{
    while (list->n > 0) {
        struct pollfd *newest = &list->sockets[--list->n];
        struct sockaddr_storage address;
        socklen_t size = sizeof address;
        if (poll(newest, 1, 0) <= 0 && getpeername(newest->fd, (struct sockaddr *)&address, &size) == 0) {
            (void)MHD_add_connection(a->options.daemon, newest->fd, (struct sockaddr *)&address, size);
            return;
        }
        close(newest->fd);
    }
}

/* --- New connections --- */

static void note_failed_accept(struct kap_acceptor *a, int error)
{
    if (error != EMFILE && error != ENFILE && error != ENOMEM && error != ENOBUFS)
        return;
    a->retry_at_ns = read_mono() + RETRY_MS * KAP_MS;
    report_waiting("new HTTP connections have had to wait, because the server lacked file descriptors or memory: "
                   "raise the limit of open files (LimitNOFILE, ulimit -n)");
}

/* Takes connections from the listen queue, and returns how many of them the library has got. */
static unsigned accept_connections(struct kap_acceptor *a)
{
    unsigned passed = 0;
    a->retry_at_ns = 0;
    for (size_t places = count_free_places(a); places > 0 && passed < KAP_ACCEPTS_PER_PASS; places--) {
        struct sockaddr_storage address;
        socklen_t size = sizeof address;
        const int fd = accept4(a->options.listener, (struct sockaddr *)&address, &size, SOCK_CLOEXEC | SOCK_NONBLOCK);
        if (fd < 0) {
            note_failed_accept(a, errno);
            break;
        }
        if (a->options.uses_tls && is_agent_address(&address)) {
            defer_connection(a, &a->agents, fd);
        } else if (a->options.uses_tls && kap_socket_get_data_age(fd) >= KAP_CONNECTION_PATIENCE_NS) {
            defer_connection(a, &a->others, fd);
        } else {
            /* The library closes the socket, also after a failure. */
            (void)MHD_add_connection(a->options.daemon, fd, (struct sockaddr *)&address, size);
            passed++;
        }
    }
    return passed;
}

void kap_acceptor_run_pass(struct kap_acceptor *a, bool is_listener_idle)
{
    const bool should_accept = a->retry_at_ns ? read_mono() >= a->retry_at_ns : !is_listener_idle;
    unsigned passed = should_accept ? accept_connections(a) : 0;
    if (count_deferred(a) == 0)
        return;
    if (read_mono() - a->deferring_since_ns >= PROBLEM_AFTER_NS)
        report_waiting("more HTTPS clients connect than the server can complete TLS handshakes for: use a certificate "
                       "with an ECDSA key, let clients keep their connections, or add processors");
    if (read_mono() - a->checked_ns >= KAP_CONNECTION_PATIENCE_NS) {
        a->checked_ns = read_mono();
        close_abandoned_connections(&a->others);
        close_abandoned_connections(&a->agents);
    }
    /* A person or a sender may share an agent's address, so these never wait for all others. But only one of them is
     * resumed in a pass. More would make everybody wait for each pass, and the connected agents give up too. */
    if (a->agents.n > 0) {
        resume_newest_connection(a, &a->agents);
        passed++;
    }
    for (; passed < KAP_ACCEPTS_PER_PASS && a->others.n > 0; passed++)
        resume_newest_connection(a, &a->others);
}

int kap_acceptor_get_descriptor(const struct kap_acceptor *a)
{
    return a->retry_at_ns || count_free_places(a) == 0 ? -1 : a->options.listener;
}

int kap_acceptor_get_timeout_ms(const struct kap_acceptor *a)
{
    return count_deferred(a) ? 0 : a->retry_at_ns ? RETRY_MS : -1;
}

bool kap_acceptor_is_overloaded(const struct kap_acceptor *a)
{
    return count_deferred(a) && read_mono() - a->deferring_since_ns >= KAP_CONNECTION_PATIENCE_NS;
}

struct kap_acceptor *kap_acceptor_new(const struct kap_acceptor_options *options)
{
    struct kap_acceptor *a = KAP_NEW(struct kap_acceptor);
    a->options = *options;
    return a;
}

void kap_acceptor_free(struct kap_acceptor *a)
{
    free_deferred_list(&a->agents);
    free_deferred_list(&a->others);
    kap_free(a);
}
