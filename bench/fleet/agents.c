/* Thousands of Telegraf agents on one thread, which write to servers on the loopback interface. agents.py loads this
 * file as a library.
 *
 * An agent behaves as the output `influxdb` of Telegraf with its default settings. It collects one round of lines in
 * each interval. A flush sends the buffer in batches, oldest first, on a connection that stays open. A batch that gets
 * no 204 within 5 s goes to the next server. If no server accepts it, the flush ends, and the batch stays in the
 * buffer until the next one. A full buffer drops its oldest round. With HTTPS each connection makes a full handshake,
 * because Go's client resumes no session by default. The agents do not verify the certificate.
 *
 * Making and compressing the lines of each host would take as long as the server needs for them. So the hosts of a
 * group share their values, and the compressed template of each round (templates.h). */
#define _GNU_SOURCE
#include "templates.h"

#include <arpa/inet.h>
#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/queue.h>
#include <time.h>
#include <unistd.h>

enum { LINES = 48, BATCH_ROUNDS = 1000 / LINES, BUFFER_ROUNDS = 10000 / LINES };
enum { MAX_SERVERS = 5, CHUNK_BYTES = 240, SPARE_FILES = 500 };
/* The thread wakes so often, and then serves all agents that are due. */
enum { STEP_US = 10000 };
#define TIMEOUT_S 5.0

/* The class Counts in agents.py has the same fields, and explains them. */
struct counts {
    long points, accepted, refused, refused_without_retry_after, other_statuses, timeouts, broken, dropped_points,
        new_hosts;
    double longest_acceptance_s, longest_refusal_s;
};

struct agent {
    unsigned host;
    /* The buffer, oldest round first. A round may arrive while the buffer is full and a batch is being sent. */
    struct round_template *buffer[BUFFER_ROUNDS + 1];
    /* The rounds in the buffer, and how many of them the current batch has. The latter is 0 between flushes. */
    unsigned rounds, batch_rounds;
    /* How many servers have failed to accept the current batch. */
    unsigned failures;
    /* The time for a flush has come while the previous one was running. */
    bool is_flush_due;
    /* A server has accepted one of its writes. */
    bool is_known;
    struct connection {
        struct agent *agent;
        int fd; /* It is -1 while the connection is closed. */
        SSL *tls;
    } connections[MAX_SERVERS];
    /* The connection of the current or latest request. */
    struct connection *current;
    /* The current request: how much of it was sent, whether that is all, and when it began. */
    size_t sent_bytes;
    bool is_sent;
    double began_s;
    TAILQ_ENTRY(agent) waiting_link;
};

struct fleet {
    _Atomic bool is_stopping;
    /* Protects the counts and the agents. */
    pthread_mutex_t lock;
    struct counts counts;
    int epoll;
    unsigned size, servers;
    uint16_t ports[MAX_SERVERS];
    /* With HTTPS, the settings of the connections and the header line with the token. Otherwise NULL and empty. */
    SSL_CTX *tls;
    char authorization[256];
    /* The limit of open files allows each agent a connection to every server, as Telegraf has. */
    bool keeps_connections;
    /* The agents with a request in progress, oldest first. */
    TAILQ_HEAD(, agent) waiting;
    struct agent agents[];
};

static double read_clock(void)
{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static void require(bool has_succeeded, const char *what)
{
    if (has_succeeded)
        return;
    fprintf(stderr, "agents: %s: %s\n", what, strerror(errno));
    abort();
}

/* --- Bodies --- */

static void remove_oldest_rounds(struct agent *a, unsigned count)
{
    assert(count <= a->rounds);
    for (unsigned i = 0; i < count; i++)
        release_template(a->buffer[i]);
    a->rounds -= count;
    memmove(a->buffer, a->buffer + count, a->rounds * sizeof(struct round_template *));
}

/* Returns the request for the agent's batch, which is valid until the next call. */
static const char *format_request(const struct fleet *f, const struct agent *a, size_t *bytes)
{
    static uint8_t gzip[(BATCH_ROUNDS + 1) * MAX_ROUND_BYTES];
    static char request[2 * sizeof gzip];
    const uint8_t *end = put_gzip(gzip, a->buffer, a->batch_rounds, a->host);
    char *to = stpcpy(request, "POST /write?db=telegraf HTTP/1.1\r\nHost: 127.0.0.1\r\nUser-Agent: Telegraf\r\n"
                               "Transfer-Encoding: chunked\r\nContent-Encoding: gzip\r\n"
                               "Content-Type: text/plain; charset=utf-8\r\nAccept-Encoding: gzip\r\n");
    to = stpcpy(stpcpy(to, f->authorization), "\r\n");
    for (const uint8_t *p = gzip; p < end; p += CHUNK_BYTES) {
        const size_t n = end - p < CHUNK_BYTES ? (size_t)(end - p) : CHUNK_BYTES;
        *to++ = "0123456789abcdef"[n / 16];
        *to++ = "0123456789abcdef"[n % 16];
        to = stpcpy(mempcpy(stpcpy(to, "\r\n"), p, n), "\r\n");
    }
    *bytes = (size_t)(stpcpy(to, "0\r\n\r\n") - request);
    return request;
}

/* --- Connections --- */

static void close_connection(struct connection *c)
{
    SSL_free(c->tls);
    c->tls = NULL;
    if (c->fd >= 0)
        close(c->fd);
    c->fd = -1;
}

/* Each agent has its own loopback address, so the kernel need not search for a free port. A failure to connect shows
 * as an event of the socket. */
static void open_connection(struct fleet *f, struct agent *a)
{
    const int on = 1;
    const uint32_t own_address = (127U << 24 | 1U << 16) + 1 + a->host;
    const struct sockaddr_in own = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(own_address) };
    const struct sockaddr_in server = { .sin_family = AF_INET,
                                        .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
                                        .sin_port = htons(f->ports[a->current - a->connections]) };
    struct epoll_event event = { .events = EPOLLIN | EPOLLOUT | EPOLLET, .data.ptr = a->current };
    a->current->fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    require(a->current->fd >= 0, "socket");
    setsockopt(a->current->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    setsockopt(a->current->fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &on, sizeof on);
    require(bind(a->current->fd, (const struct sockaddr *)&own, sizeof own) == 0, "bind");
    (void)connect(a->current->fd, (const struct sockaddr *)&server, sizeof server);
    require(epoll_ctl(f->epoll, EPOLL_CTL_ADD, a->current->fd, &event) == 0, "epoll_ctl");
    if (!f->tls)
        return;
    a->current->tls = SSL_new(f->tls);
    require(a->current->tls && SSL_set_fd(a->current->tls, a->current->fd), "SSL_new");
    SSL_set_connect_state(a->current->tls);
}

/* Works like recv(), and continues the handshake if that is incomplete. */
static ssize_t receive_bytes(struct connection *c, char *to, size_t bytes)
{
    if (!c->tls)
        return recv(c->fd, to, bytes, 0);
    ERR_clear_error();
    int n = 0, last;
    while ((last = SSL_read(c->tls, to + n, (int)bytes - n)) > 0)
        n += last;
    const int error = SSL_get_error(c->tls, last);
    errno = error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE ? EAGAIN : ECONNRESET;
    return n ? n : -1;
}

/* Sends as much of the request as the socket takes, once the handshake is complete. An error shows as an event of the socket. */
static void send_request(const struct fleet *f, struct agent *a)
{
    if (a->current->tls && SSL_do_handshake(a->current->tls) != 1)
        return;
    size_t bytes;
    const char *request = format_request(f, a, &bytes) + a->sent_bytes;
    const size_t rest = bytes - a->sent_bytes;
    const ssize_t n = a->current->tls ? SSL_write(a->current->tls, request, (int)rest)
                                      : send(a->current->fd, request, rest, MSG_NOSIGNAL);
    a->sent_bytes += n > 0 ? (size_t)n : 0;
    a->is_sent = a->sent_bytes == bytes;
}

/* --- Flushes --- */

/* Sends the batch to the agent's own server, or after failures to the following ones. */
static void begin_request(struct fleet *f, struct agent *a)
{
    struct connection *next = &a->connections[(a->host + a->failures) % f->servers];
    if (next != a->current && !f->keeps_connections)
        close_connection(a->current);
    a->current = next;
    a->sent_bytes = 0;
    a->is_sent = false;
    a->began_s = read_clock();
    TAILQ_INSERT_TAIL(&f->waiting, a, waiting_link);
    if (a->current->fd < 0)
        open_connection(f, a);
    else
        send_request(f, a);
}

/* Begins the next batch, or ends the flush if the buffer is empty. */
static void begin_batch(struct fleet *f, struct agent *a)
{
    if (a->rounds > BUFFER_ROUNDS) {
        remove_oldest_rounds(a, 1);
        f->counts.dropped_points += LINES;
    }
    a->batch_rounds = a->rounds < BATCH_ROUNDS ? a->rounds : BATCH_ROUNDS;
    a->failures = 0;
    a->is_flush_due = false;
    if (a->batch_rounds)
        begin_request(f, a);
}

static void end_request(struct fleet *f, struct agent *a, bool is_accepted)
{
    TAILQ_REMOVE(&f->waiting, a, waiting_link);
    if (is_accepted) {
        remove_oldest_rounds(a, a->batch_rounds);
        f->counts.points += (long)a->batch_rounds * LINES;
        f->counts.new_hosts += !a->is_known;
        a->is_known = true;
    }
    if (!is_accepted && ++a->failures < f->servers)
        begin_request(f, a);
    else if (is_accepted || a->is_flush_due)
        begin_batch(f, a);
    else
        a->batch_rounds = 0;
}

static void count_response(struct counts *counts, const char *response, long status, double waited_s)
{
    counts->accepted += status == 204;
    counts->refused += status == 503;
    counts->refused_without_retry_after += status == 503 && !strcasestr(response, "\r\nRetry-After:");
    counts->other_statuses += status != 204 && status != 503;
    double *longest_s = status == 204 ? &counts->longest_acceptance_s : &counts->longest_refusal_s;
    if (waited_s > *longest_s)
        *longest_s = waited_s;
}

/* Ends the request if its response has arrived or its connection is lost, and returns whether it did. The server sends
 * the head of a response in one piece. With HTTPS its body may arrive later, and is then skipped. */
static bool read_response(struct fleet *f, struct connection *c)
{
    struct agent *a = c->agent;
    char data[4096];
    const ssize_t n = receive_bytes(c, data, sizeof data - 1);
    if (n < 0 && errno == EAGAIN)
        return false;
    data[n > 0 ? n : 0] = 0;
    const char *response = strstr(data, "HTTP/1.1 ");
    if (n > 0 && !response)
        return false;
    const long status = response ? strtol(response + 9, NULL, 10) : 0;
    if (!status || !a->is_sent || strcasestr(response, "\r\nConnection: close"))
        close_connection(c);
    if (!a->batch_rounds || c != a->current)
        return false;
    if (status)
        count_response(&f->counts, response, status, read_clock() - a->began_s);
    else
        f->counts.broken++;
    end_request(f, a, status == 204);
    return true;
}

/* A response that has arrived still counts, because a real agent would not have had to wait for this thread. */
static void end_late_requests(struct fleet *f, double now_s)
{
    for (struct agent *a; (a = TAILQ_FIRST(&f->waiting)) && now_s >= a->began_s + TIMEOUT_S;) {
        if (read_response(f, a->current))
            continue;
        f->counts.timeouts++;
        close_connection(a->current);
        end_request(f, a, false);
    }
}

static void serve_sockets(struct fleet *f)
{
    struct epoll_event events[256];
    for (int n = 256; n == 256;) {
        n = epoll_wait(f->epoll, events, 256, 0);
        for (int i = 0; i < n; i++) {
            struct connection *c = events[i].data.ptr;
            struct agent *a = c->agent;
            const bool has_ended = events[i].events & (EPOLLIN | EPOLLERR | EPOLLHUP) && read_response(f, c);
            if (!has_ended && a->batch_rounds && !a->is_sent && c == a->current)
                send_request(f, a);
        }
    }
}

static void flush_agent(struct fleet *f, struct agent *a, struct round_template *round)
{
    if (round && a->rounds > BUFFER_ROUNDS)
        f->counts.dropped_points += LINES;
    else if (round)
        a->buffer[a->rounds++] = retain_template(round);
    if (a->batch_rounds)
        a->is_flush_due = true;
    else
        begin_batch(f, a);
}

/* --- The interface for agents.py --- */

struct fleet *create_fleet(unsigned size, const uint16_t *ports, unsigned servers)
{
    assert(servers > 0 && servers <= MAX_SERVERS);
    struct fleet *f = calloc(1, sizeof *f + size * sizeof *f->agents);
    require(f, "calloc");
    f->epoll = epoll_create1(EPOLL_CLOEXEC);
    require(f->epoll >= 0, "epoll_create1");
    pthread_mutex_init(&f->lock, NULL);
    f->size = size;
    f->servers = servers;
    memcpy(f->ports, ports, servers * sizeof *ports);
    TAILQ_INIT(&f->waiting);
    f->keeps_connections = size * servers + SPARE_FILES < sysconf(_SC_OPEN_MAX);
    for (struct agent *a = f->agents; a < f->agents + size; a++) {
        a->host = (unsigned)(a - f->agents);
        a->current = a->connections;
        for (unsigned i = 0; i < MAX_SERVERS; i++)
            a->connections[i] = (struct connection){ a, -1, NULL };
    }
    return f;
}

/* Makes the agents write by HTTPS, with this token. Call it before the first round. */
void secure_fleet(struct fleet *f, const char *token)
{
    f->tls = SSL_CTX_new(TLS_client_method());
    require(f->tls, "SSL_CTX_new");
    /* Go's client uses this curve. With P-384, which a system may prefer, this thread makes 200 handshakes a second. */
    require(SSL_CTX_set1_groups_list(f->tls, "X25519"), "SSL_CTX_set1_groups_list");
    SSL_CTX_set_read_ahead(f->tls, 1);
    snprintf(f->authorization, sizeof f->authorization, "Authorization: Token %s\r\n", token);
}

/* Makes each agent's first handshake, one after the other. On a busy machine, all of them within the first round would
 * delay this thread for so long that hosts would really be silent. Call it after secure_fleet(). */
void connect_fleet(struct fleet *f)
{
    for (struct agent *a = f->agents; a < f->agents + f->size; a++) {
        a->current = &a->connections[a->host % f->servers];
        open_connection(f, a);
        fcntl(a->current->fd, F_SETFL, 0);
        require(SSL_do_handshake(a->current->tls) == 1, "SSL_do_handshake");
        fcntl(a->current->fd, F_SETFL, O_NONBLOCK);
    }
}

void free_fleet(struct fleet *f)
{
    for (struct agent *a = f->agents; a < f->agents + f->size; a++) {
        for (unsigned i = 0; i < MAX_SERVERS; i++)
            close_connection(&a->connections[i]);
        remove_oldest_rounds(a, a->rounds);
    }
    SSL_CTX_free(f->tls);
    close(f->epoll);
    free(f);
}

/* Plays the round from `begin_s` to `end_s`, by the wall clock. The agents in `order` flush one after the other within
 * `spread_s`. `rounds` has the template of each host, or NULL if it collects nothing. */
void play_round(struct fleet *f, const unsigned *order, struct round_template *const *rounds, double begin_s,
                double spread_s, double end_s)
{
    for (unsigned next = 0; !f->is_stopping && (next < f->size || read_clock() < end_s); usleep(STEP_US)) {
        pthread_mutex_lock(&f->lock);
        for (const double now_s = read_clock(); next < f->size && begin_s + spread_s * next / f->size <= now_s; next++)
            flush_agent(f, &f->agents[order[next]], rounds[order[next]]);
        serve_sockets(f);
        end_late_requests(f, read_clock());
        pthread_mutex_unlock(&f->lock);
    }
}

/* Makes play_round() return. Any thread may call this function and the following ones. */
void stop_fleet(struct fleet *f)
{
    f->is_stopping = true;
}

/* Stores the counts since the previous call. */
void take_counts(struct fleet *f, struct counts *ret)
{
    pthread_mutex_lock(&f->lock);
    *ret = f->counts;
    f->counts = (struct counts){ 0 };
    pthread_mutex_unlock(&f->lock);
}

/* Returns the number of agents that have more than so many rounds in their buffers. */
unsigned count_agents_behind(struct fleet *f, unsigned rounds)
{
    unsigned behind = 0;
    pthread_mutex_lock(&f->lock);
    for (unsigned i = 0; i < f->size; i++)
        behind += f->agents[i].rounds > rounds;
    pthread_mutex_unlock(&f->lock);
    return behind;
}
