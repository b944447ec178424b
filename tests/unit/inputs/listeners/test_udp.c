#include "inputs/listeners/udp.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "stream/runtime/offline_runner.h"
#include "test.h"

#include <arpa/inet.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

static struct kap_engine *engine;
static struct kap_point_intake intake;

static void send_to(int port, const char *text)
{
    const struct sockaddr_in at = { .sin_family = AF_INET,
                                    .sin_port = htons((uint16_t)port),
                                    .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    const int fd = socket(AF_INET, SOCK_DGRAM, 0);
    assert_int_equal(sendto(fd, text, strlen(text), 0, (const struct sockaddr *)&at, sizeof at), strlen(text));
    close(fd);
}

static void copy_stats(void *ctx, const struct kap_udp_stats *s)
{
    *(struct kap_udp_stats *)ctx = *s;
}

static struct kap_udp_stats wait_for(struct kap_udp *u, int64_t points, int64_t failures)
{
    struct kap_udp_stats s = { 0 };
    for (int i = 0; i < 20000; i++) {
        kap_udp_visit_stats(u, copy_stats, &s);
        if (s.points_tx == points && s.points_parse_fail == failures)
            return s;
        nanosleep(&(struct timespec){ .tv_nsec = 1000000 }, NULL);
    }
    fail_msg("%lld points, %lld failures", (long long)s.points_tx, (long long)s.points_parse_fail);
    return s;
}

static void count(void *ctx, struct kap_str db, struct kap_str rp, struct kap_str measurement, int64_t points)
{
    if (kap_str_is(db, "d") && kap_str_is(rp, "r") && kap_str_is(measurement, "m"))
        *(int64_t *)ctx += points;
}

TEST(bad_lines_of_a_datagram_cost_themselves)
{
    struct kap_udp *u;
    struct kap_udp_socket *s;
    struct kap_error err;
    const struct kap_udp_options o = {
        .bind = KAP_STR("127.0.0.1:0"), .db = KAP_STR("d"), .rp = KAP_STR("r"), .read_buffer_bytes = 65536
    };
    OK(kap_udp_new(&intake, &u, &err), &err);
    OK(kap_udp_open(u, &o, &s, &err), &err);
    send_to(kap_udp_port(s), "m v=1 1\nm v=2 2\n");
    send_to(kap_udp_port(s), "m v=3 3\nnonsense\n");
    send_to(kap_udp_port(s), "m v=4 4");
    const struct kap_udp_stats stats = wait_for(u, 4, 1);
    assert_int_equal(stats.bytes_rx, 16 + 17 + 7);
    kap_engine_drain(engine);
    int64_t points = 0;
    kap_engine_each_ingress(engine, count, &points);
    assert_int_equal(points, 4);
    kap_udp_close(u, s);
    kap_udp_free(u);
}

/* Room for two: the socket is left alone and taken up again, many times. */
/* ":8089" is any address, of IPv6 as well: some hosts have no other. */
TEST(an_address_without_a_host_takes_both_families)
{
    struct kap_udp *u;
    struct kap_udp_socket *s;
    struct kap_error err;
    OK(kap_udp_new(&intake, &u, &err), &err);
    OK(kap_udp_open(u, &(struct kap_udp_options){ .bind = KAP_STR(":0"), .db = KAP_STR("d"), .rp = KAP_STR("r") }, &s,
                    &err),
       &err);
    send_to(kap_udp_port(s), "m v=1 1");
    const struct sockaddr_in6 at = { .sin6_family = AF_INET6,
                                     .sin6_port = htons((uint16_t)kap_udp_port(s)),
                                     .sin6_addr = in6addr_loopback };
    const int fd = socket(AF_INET6, SOCK_DGRAM, 0); /* a machine may be without IPv6 */
    const bool sent = fd >= 0 && sendto(fd, "m v=2 2", 7, 0, (const struct sockaddr *)&at, sizeof at) == 7;
    wait_for(u, sent ? 2 : 1, 0);
    close(fd);
    kap_udp_free(u);
}

TEST(a_full_buffer_is_waited_for)
{
    struct kap_udp *u;
    struct kap_udp_socket *s;
    struct kap_error err;
    const struct kap_udp_options o = {
        .bind = KAP_STR("127.0.0.1:0"), .db = KAP_STR("d"), .rp = KAP_STR("r"), .buffer = 2
    };
    OK(kap_udp_new(&intake, &u, &err), &err);
    OK(kap_udp_open(u, &o, &s, &err), &err);
    for (int i = 0; i < 100; i++)
        send_to(kap_udp_port(s), "m v=1 1");
    (void)wait_for(u, 100, 0);
    kap_udp_close(u, s);
    kap_udp_free(u);
}

TEST(a_port_in_use_is_named)
{
    struct kap_udp *u;
    struct kap_udp_socket *s, *again;
    struct kap_error err;
    OK(kap_udp_new(&intake, &u, &err), &err);
    OK(kap_udp_open(u, &(struct kap_udp_options){ .bind = KAP_STR("127.0.0.1:0") }, &s, &err), &err);
    KAP_AUTO_FREE char *bind = kap_asprintf("127.0.0.1:%d", kap_udp_port(s));
    KAP_AUTO_FREE char *message = kap_asprintf("listen udp %s: Address already in use", bind);
    FAILS(kap_udp_open(u, &(struct kap_udp_options){ .bind = kap_str(bind) }, &again, &err), &err, message);
    FAILS(kap_udp_open(u, &(struct kap_udp_options){ .bind = KAP_STR("nowhere") }, &again, &err), &err,
          "address nowhere: missing port in address");
    kap_udp_close(u, s);
    OK(kap_udp_open(u, &(struct kap_udp_options){ .bind = kap_str(bind) }, &again, &err), &err);
    kap_udp_free(u); /* closes it */
}

int main(void)
{
    struct kap_error err;
    const struct kap_engine_options o = { .workers = 1, .services = &kap_services_none };
    kap_log_set_level(KAP_LOG_OFF);
    if (kap_engine_new(&o, &engine, &err) != KAP_OK)
        return 1;
    intake.engine = engine;
    const int failed = run_all_tests(NULL, NULL);
    kap_engine_free(engine);
    return failed;
}
