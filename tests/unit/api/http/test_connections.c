#include "test.h"

#include "api/http/connections.h"

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#define MS INT64_C(1000000)

static struct kap_connections *w;
static struct kap_connection *c;
static int pair[2]; /* the server's side, the client's */

static void open_pair(const struct kap_connection_limits *limits)
{
    struct kap_error err;
    OK(kap_connections_new(limits, &w, &err), &err);
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair), 0);
    c = kap_connection_open(w, pair[0]);
    assert_int_equal(kap_connections_count(w), 1);
}

static void close_pair(void)
{
    kap_connection_close(c);
    close(pair[0]);
    close(pair[1]);
    assert_int_equal(kap_connections_count(w), 0);
    kap_connections_free(w);
}

/* The client's side reads the end of the stream, or nothing at all. */
static bool is_cut(int timeout_ms)
{
    struct pollfd p = { .fd = pair[1], .events = POLLIN | POLLRDHUP };
    return poll(&p, 1, timeout_ms) == 1;
}

/* The server's side was shut down, although the client said so first. */
static bool is_shut(int timeout_ms)
{
    struct pollfd p = { .fd = pair[0], .events = 0 };
    return poll(&p, 1, timeout_ms) == 1 && p.revents & POLLHUP;
}

static const struct kap_connection_limits patient = {
    .idle_ns = 3600000 * MS, .head_ns = 3600000 * MS, .silence_ns = 3600000 * MS, .hung_up_ns = 0
};

TEST(half_a_request_whose_sender_hung_up_is_cut)
{
    open_pair(&patient);
    kap_connection_set_stage(c, KAP_CONNECTION_BODY, NULL);
    shutdown(pair[1], SHUT_WR);
    assert_true(is_shut(10000));
    close_pair();
}

TEST(what_was_not_read_yet_is_waited_for)
{
    open_pair(&patient);
    assert_int_equal(write(pair[1], "x", 1), 1);
    shutdown(pair[1], SHUT_WR);
    assert_false(is_shut(1300)); /* two looks */
    char byte;
    assert_int_equal(read(pair[0], &byte, 1), 1);
    assert_true(is_shut(10000));
    close_pair();
}

TEST(a_whole_request_of_a_sender_that_half_closed_is_left_alone)
{
    open_pair(&patient);
    kap_connection_set_stage(c, KAP_CONNECTION_BUSY, NULL);
    shutdown(pair[1], SHUT_WR);
    assert_false(is_shut(1300));
    kap_connection_set_stage(c, KAP_CONNECTION_IDLE, NULL);
    assert_true(is_shut(10000));
    close_pair();
}

static void dawdle(enum kap_connection_stage stage, const struct kap_connection_limits *limits)
{
    open_pair(limits);
    kap_connection_set_stage(c, KAP_CONNECTION_HEAD, NULL);
    kap_connection_set_stage(c, stage, NULL);
    assert_true(is_cut(10000));
    close_pair();
}

TEST(headers_and_bodies_that_do_not_get_on_are_cut)
{
    struct kap_connection_limits l = patient;
    l.head_ns = 0;
    dawdle(KAP_CONNECTION_HEAD, &l);
    l = patient;
    l.silence_ns = 0;
    dawdle(KAP_CONNECTION_BODY, &l);
}

TEST(connections_with_nothing_wrong_stay)
{
    open_pair(&patient);
    kap_connection_set_stage(c, KAP_CONNECTION_BODY, NULL);
    assert_false(is_cut(1300));
    close_pair();
    const struct kap_connection_limits hasty = { .idle_ns = patient.idle_ns }; /* it is idle for a moment */
    open_pair(&hasty);
    kap_connection_set_stage(c, KAP_CONNECTION_BUSY, NULL);
    assert_false(is_cut(1300));
    close_pair();
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
