#include "net/rpc/net.h"

#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/numbers/random.h"
#include "base/time/duration.h"
#include "base/version.h"
#include "test.h"
#include <stdarg.h>
#include <ctype.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

static const char *const ids[] = { "00000000-0000-4000-8000-000000000001", "00000000-0000-4000-8000-000000000002",
                                   "00000000-0000-4000-8000-000000000003" };
static const char *const cluster = "876ddfb4-1879-4f40-87e2-4080c04d3096";
static const char *const other_cluster = "876ddfb4-1879-4f40-87e2-4080c04d3097";

struct node {
    struct kap_rpc_net *net;
    struct kap_tls *tls;
    int number;
    const char *cluster_id;
    bool linked, went_hard, is_clone;
    int ups, downs, messages, requests;
    char last[64];
    char notice[256];
    enum kap_status status;
    char answer[KAP_ERROR_BYTES];
    bool answered, mute, refuse;
    uint64_t call; /* the latest request */
    int hellos;
    size_t heard_key;
    char answer_key[KAP_KEY_BYTES];
    size_t answer_key_n;
};

static uv_loop_t loop;
static char folder[TEMP_PATH_BYTES]; /* of the keys */
static struct kap_tls *keys[3];      /* the third is a thief's */
static int64_t keep_alive_ns;        /* 0: the default */

static enum kap_rpc_welcome on_hello(void *ctx, const struct kap_rpc_hello *hello)
{
    struct node *n = ctx;
    n->hellos++;
    n->heard_key = hello->key_n;
    if (n->refuse)
        return KAP_WELCOME_REFUSED;
    return strcmp(hello->cluster_id, n->cluster_id) == 0 ? KAP_WELCOME_MEMBER : KAP_WELCOME_STRANGER;
}

static void on_message(void *ctx, struct kap_str member, enum kap_rpc_channel channel, struct kap_str bytes)
{
    struct node *n = ctx;
    n->messages++;
    snprintf(n->last, sizeof n->last, "%d:%.*s", (int)channel, (int)KAP_MIN(bytes.n, (size_t)40), bytes.p);
}

static void on_request(void *ctx, struct kap_str from, enum kap_rpc_channel channel, uint64_t call,
                       struct kap_str bytes)
{
    struct node *n = ctx;
    struct kap_error err;
    n->requests++;
    n->call = call;
    if (n->mute)
        return;
    if (bytes.n && bytes.p[0] == '!')
        kap_rpc_net_reply(n->net, call, kap_fail(&err, KAP_ESTATE, "no, thank you"), KAP_STR(""), &err);
    else
        kap_rpc_net_reply(n->net, call, KAP_OK, bytes, NULL);
}

static void on_link(void *ctx, struct kap_str member, bool up, bool hard, const char *why)
{
    struct node *n = ctx;
    n->linked = up;
    n->went_hard |= !up && hard;
    n->ups += up;
    n->downs += !up;
}

static void on_notice(void *ctx, const char *text, struct kap_str peer)
{
    struct node *n = ctx;
    snprintf(n->notice, sizeof n->notice, "%s", text);
}

static void on_refused_as_clone(void *ctx, const char *other_ip)
{
    assert_string_equal(other_ip, "127.0.0.1");
    ((struct node *)ctx)->is_clone = true;
}

static void on_answer(void *ctx, enum kap_status status, struct kap_str bytes, const struct kap_error *err)
{
    struct node *n = ctx;
    n->status = status;
    n->answered = true;
    snprintf(n->answer, sizeof n->answer, "%.*s", status == KAP_OK ? (int)bytes.n : (int)strlen(err->msg),
             status == KAP_OK ? bytes.p : err->msg);
}

static void on_address_answer(void *ctx, enum kap_status status, struct kap_str key, struct kap_str bytes,
                              const struct kap_error *err)
{
    struct node *n = ctx;
    n->answer_key_n = key.n;
    if (key.n)
        memcpy(n->answer_key, key.p, key.n);
    on_answer(ctx, status, bytes, err);
}

static void node_open_with(struct node *n, int number, const char *cluster_id, struct kap_tls *tls)
{
    struct kap_error err;
    *n = (struct node){ .number = number, .cluster_id = cluster_id, .tls = tls };
    const struct kap_rpc_net_io io = { on_hello,  on_message, on_request, on_link,
                                       on_notice, NULL,       n,          on_refused_as_clone };
    const struct kap_rpc_net_config config = { .loop = &loop,
                                               .bind_address = KAP_STR("127.0.0.1:0"),
                                               .self = kap_str(ids[number]),
                                               .advertise = KAP_STR("127.0.0.1:1"),
                                               .keep_alive_ns = keep_alive_ns,
                                               .tls = n->tls };
    if (kap_rpc_net_new(&config, &io, &n->net, &err) != KAP_OK)
        fail_msg("%s", err.msg);
    kap_rpc_net_set_cluster_id(n->net, kap_str(cluster_id));
}

static void node_open(struct node *n, int number, const char *cluster_id)
{
    node_open_with(n, number, cluster_id, keys[number]);
}

static void know(struct node *n, const struct node *other)
{
    char address[32];
    snprintf(address, sizeof address, "127.0.0.1:%d", kap_rpc_net_port(other->net));
    const struct kap_rpc_peer p = { kap_str(ids[other->number]), kap_str(address),
                                    other->tls ? kap_tls_key(other->tls) : KAP_STR("") };
    kap_rpc_net_set_peers(n->net, &p, 1);
}

enum { PATIENCE_MS = 60000 }; /* for what comes at once on an idle machine */

static void run_until(const bool *done)
{
    for (int i = 0; i < PATIENCE_MS && !*done; i++) {
        uv_run(&loop, UV_RUN_NOWAIT);
        usleep(1000);
    }
    assert_true(*done);
}

static void run_for(int ms)
{
    for (int i = 0; i < ms; i++) {
        uv_run(&loop, UV_RUN_NOWAIT);
        usleep(1000);
    }
}

static void link_up(struct node *a, struct node *b)
{
    know(a, b);
    know(b, a);
    run_until(&a->linked);
    run_until(&b->linked);
}

static void open_linked(struct node *a, struct node *b)
{
    node_open(a, 0, cluster);
    node_open(b, 1, cluster);
    link_up(a, b);
}

static int make_keys(void **state)
{
    struct kap_error err;
    char path[TEMP_PATH_BYTES];
    if (!mkdtemp(TEMP_PATH(folder, "kapacitor-rpc-XXXXXX")))
        return -1;
    for (size_t i = 0; i < KAP_COUNT(keys); i++) {
        snprintf(path, sizeof path, "%s/%zu.key", folder, i);
        if (kap_tls_new_self_signed(path, "test", &keys[i], &err) != KAP_OK)
            return -1;
    }
    return 0;
}

static int drop_keys(void **state)
{
    char path[TEMP_PATH_BYTES];
    for (size_t i = 0; i < KAP_COUNT(keys); i++) {
        kap_tls_free(keys[i]);
        snprintf(path, sizeof path, "%s/%zu.key", folder, i);
        unlink(path);
    }
    return rmdir(folder);
}

static int set_up(void **state)
{
    return uv_loop_init(&loop);
}

static int tear_down(void **state)
{
    for (int i = 0; i < PATIENCE_MS && uv_run(&loop, UV_RUN_NOWAIT); i++)
        usleep(1000);
    return uv_loop_close(&loop); /* busy: a handle was left open */
}

TEST_WITH(test_members_link_and_talk, set_up, tear_down)
{
    static struct node a, b;
    open_linked(&a, &b);
    run_for(300); /* both dialled: one connection is left, and the link was never down */
    struct kap_rpc_version other;
    assert_true(kap_rpc_net_version(a.net, kap_str(ids[1]), &other));
    assert_int_equal(other.protocol, KAP_RPC_PROTOCOL_MAX);
    assert_string_equal(other.program, KAP_VERSION);
    for (int i = 0; i < PATIENCE_MS && kap_rpc_net_stats(a.net).connections > 1; i++)
        run_for(1);
    assert_int_equal(a.downs + b.downs, 0);
    assert_int_equal(kap_rpc_net_stats(a.net).connections, 1);
    assert_true(kap_rpc_net_send(a.net, kap_str(ids[1]), KAP_RPC_REPLOG, KAP_STR("hello")));
    run_for(30);
    for (int i = 0; i < PATIENCE_MS && !b.last[0]; i++)
        run_for(1);
    assert_string_equal(b.last, "5:hello");
    kap_rpc_net_call(b.net, kap_str(ids[0]), KAP_RPC_CATALOG, KAP_STR("ping"), 5 * KAP_S, on_answer, &b);
    run_until(&b.answered);
    assert_string_equal(b.answer, "ping");
    b.answered = false;
    kap_rpc_net_call(b.net, kap_str(ids[0]), KAP_RPC_CATALOG, KAP_STR("!"), 5 * KAP_S, on_answer, &b);
    run_until(&b.answered);
    assert_int_equal(b.status, KAP_ESTATE);
    assert_string_equal(b.answer, "no, thank you");
    kap_rpc_net_close(a.net);
    for (int i = 0; i < PATIENCE_MS && b.linked; i++)
        run_for(1);
    assert_false(b.linked);
    kap_rpc_net_close(b.net);
}

/* The preferred connection is that which `a` dials. It waits in the queue of a listener that nobody serves, and is passed on later. */
TEST_WITH(test_a_call_outlives_the_replacement_of_its_connection, set_up, tear_down)
{
    static struct node a, b;
    node_open(&a, 0, cluster);
    node_open(&b, 1, cluster);
    struct sockaddr_in at = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    const int listener = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(listener, (struct sockaddr *)&at, sizeof at), 0);
    assert_int_equal(listen(listener, 1), 0);
    assert_int_equal(getsockname(listener, (struct sockaddr *)&at, &(socklen_t){ sizeof at }), 0);
    KAP_AUTO_FREE char *address = kap_asprintf("127.0.0.1:%d", ntohs(at.sin_port));
    kap_rpc_net_set_peers(a.net, &(struct kap_rpc_peer){ kap_str(ids[1]), kap_str(address), kap_tls_key(b.tls) }, 1);
    know(&b, &a);
    run_until(&a.linked);
    run_until(&b.linked);
    a.mute = true;
    kap_rpc_net_call(b.net, kap_str(ids[0]), KAP_RPC_CATALOG, KAP_STR("slow"), KAP_HOUR, on_answer, &b);

    const int ends[] = { accept(listener, NULL, NULL), socket(AF_INET, SOCK_STREAM, 0) };
    at.sin_port = htons((uint16_t)kap_rpc_net_port(b.net));
    assert_int_equal(connect(ends[1], (struct sockaddr *)&at, sizeof at), 0);
    for (int i = 0; i < 1000; i++) {
        char bytes[4096];
        const ssize_t n = recv(ends[i % 2], bytes, sizeof bytes, MSG_DONTWAIT);
        if (n > 0)
            (void)send(ends[1 - i % 2], bytes, (size_t)n, MSG_NOSIGNAL);
        run_for(1);
    }
    kap_rpc_net_reply(a.net, a.call, KAP_OK, KAP_STR("done"), NULL);
    run_until(&b.answered);
    assert_string_equal(b.answer, "done");
    kap_rpc_net_close(a.net);
    kap_rpc_net_close(b.net);
    close(ends[0]);
    close(ends[1]);
    close(listener);
}

TEST_WITH(test_large_messages_arrive_whole, set_up, tear_down)
{
    static struct node a, b;
    open_linked(&a, &b);
    const size_t n = 5 << 20;
    char *big = kap_alloc(n);
    memset(big, 'x', n);
    for (int i = 0; i < 3; i++)
        assert_true(kap_rpc_net_send(a.net, kap_str(ids[1]), KAP_RPC_CATALOG, kap_strn(big, n)));
    int sent = 3;
    while (kap_rpc_net_send(a.net, kap_str(ids[1]), KAP_RPC_CATALOG, kap_strn(big, n)))
        assert_true(++sent < 100); /* the queue has a limit */
    kap_free(big);
    for (int i = 0; i < PATIENCE_MS && b.messages < sent; i++)
        run_for(1);
    assert_int_equal(b.messages, sent);
    kap_rpc_net_close(a.net);
    kap_rpc_net_close(b.net);
}

TEST_WITH(test_strangers_only_reach_the_member_service, set_up, tear_down)
{
    static struct node a, b;
    char address[32];
    node_open(&a, 0, cluster);
    node_open(&b, 1, other_cluster);
    snprintf(address, sizeof address, "127.0.0.1:%d", kap_rpc_net_port(a.net));
    kap_rpc_net_call_address(b.net, kap_str(address), KAP_STR(""), KAP_RPC_MEMBER, KAP_STR("add me"), 5 * KAP_S,
                             on_address_answer, &b);
    run_until(&b.answered);
    assert_string_equal(b.answer, "add me");
    b.answered = false;
    kap_rpc_net_call_address(b.net, kap_str(address), KAP_STR(""), KAP_RPC_CATALOG, KAP_STR("tell me"), 5 * KAP_S,
                             on_address_answer, &b);
    run_until(&b.answered);
    assert_int_equal(b.status, KAP_ESTATE);
    assert_int_equal(a.requests, 1);
    know(&a, &b);
    know(&b, &a);
    run_for(800);
    assert_false(a.linked || b.linked);
    b.cluster_id = cluster; /* adopted: open connections become links */
    kap_rpc_net_set_cluster_id(b.net, kap_str(cluster));
    run_until(&a.linked);
    kap_rpc_net_close(a.net);
    kap_rpc_net_close(b.net);
}

TEST_WITH(test_failures_are_named, set_up, tear_down)
{
    static struct node a;
    struct kap_error err;
    struct kap_rpc_net *second;
    char address[32];
    node_open(&a, 0, cluster);
    snprintf(address, sizeof address, "127.0.0.1:%d", kap_rpc_net_port(a.net));
    const struct kap_rpc_net_io io = { on_hello, on_message, on_request, on_link, on_notice, NULL, &a };
    const struct kap_rpc_net_config config = { .loop = &loop,
                                               .bind_address = kap_str(address),
                                               .self = kap_str(ids[1]) };
    assert_int_equal(kap_rpc_net_new(&config, &io, &second, &err), KAP_EIO);
    assert_non_null(strstr(err.msg, address));
    assert_non_null(strstr(err.msg, "in use"));
    const struct {
        const char *address, *error;
    } cases[] = {
        /* The resolver refuses this name without asking a name server, whose response may take many seconds. */
        { "no-such..host:9091", "the name cannot be resolved on this machine (unknown host)" },
        { "127.0.0.1", "bad address" },
        { "127.0.0.1:1", "connection refused" },
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        a.answered = false;
        kap_rpc_net_call_address(a.net, kap_str(cases[i].address), KAP_STR(""), KAP_RPC_MEMBER, KAP_STR("x"), 5 * KAP_S,
                                 on_address_answer, &a);
        run_until(&a.answered);
        assert_int_not_equal(a.status, KAP_OK);
        assert_string_equal(a.answer, cases[i].error);
    }
    a.answered = false;
    a.mute = true;
    kap_rpc_net_call_address(a.net, kap_str(address), KAP_STR(""), KAP_RPC_MEMBER, KAP_STR("x"), 300 * KAP_MS,
                             on_address_answer, &a);
    run_until(&a.answered);
    assert_int_equal(a.status, KAP_ETIMEOUT);
    kap_rpc_net_close(a.net);
}

static void on_answer_again(void *ctx, enum kap_status status, struct kap_str bytes, const struct kap_error *err)
{
    struct node *n = ctx;
    on_answer(ctx, status, bytes, err);
    if (n->requests++ < 1000000)
        kap_rpc_net_call(n->net, kap_str(ids[1]), KAP_RPC_DAEMON, KAP_STR("x"), KAP_S, on_answer_again, ctx);
}

/* The loop does its other work between the calls. */
TEST_WITH(test_a_failed_call_is_repeated_at_once, set_up, tear_down)
{
    static struct node a;
    node_open(&a, 0, cluster);
    on_answer_again(&a, KAP_OK, KAP_STR(""), NULL);
    run_for(20);
    assert_string_equal(a.answer, "there is no connection to it");
    assert_in_range(a.requests, 2, 1000);
    a.requests = 1000000;
    kap_rpc_net_close(a.net);
}

/* As after a cut that was healed: what was dialled before hangs, and the next attempt would come after a pause. */
TEST_WITH(test_who_was_seen_is_dialled_anew, set_up, tear_down)
{
    static struct node a;
    const struct sockaddr_in any = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    struct sockaddr_in at;
    socklen_t n = sizeof at;
    const int silent = socket(AF_INET, SOCK_STREAM, 0), first = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    assert_int_equal(bind(silent, (const struct sockaddr *)&any, sizeof any), 0);
    assert_int_equal(listen(silent, 0), 0);
    assert_int_equal(getsockname(silent, (struct sockaddr *)&at, &n), 0);
    (void)connect(first, (const struct sockaddr *)&at, sizeof at); /* the only place: others get no answer */
    node_open(&a, 0, cluster);
    char address[32];
    snprintf(address, sizeof address, "127.0.0.1:%d", ntohs(at.sin_port));
    const struct kap_rpc_peer p = { kap_str(ids[1]), kap_str(address), kap_tls_key(keys[1]) };
    kap_rpc_net_set_peers(a.net, &p, 1);
    for (int i = 0; i < PATIENCE_MS && kap_rpc_net_stats(a.net).reconnects < 1; i++)
        run_for(1);
    const uint64_t nudged_ns = uv_hrtime();
    kap_rpc_net_redial(a.net, kap_str(ids[1]));
    run_for(20);
    assert_int_equal(kap_rpc_net_stats(a.net).reconnects, 2);
    kap_rpc_net_redial(a.net, kap_str(ids[1]));                       /* that attempt has had no time yet */
    const bool was_delayed = uv_hrtime() - nudged_ns >= 250 * KAP_MS; /* then it has */
    run_for(300);
    const uint64_t attempts = kap_rpc_net_stats(a.net).reconnects;
    assert_in_range(attempts, 2, was_delayed ? 3 : 2);
    kap_rpc_net_redial(a.net, kap_str(ids[1]));
    run_for(20);
    assert_int_equal(kap_rpc_net_stats(a.net).reconnects, attempts + 1);
    kap_rpc_net_close(a.net);
    close(first);
    close(silent);
}

TEST_WITH(test_other_protocols_are_cut_off, set_up, tear_down)
{
    static struct node a;
    node_open(&a, 0, cluster);
    uv_os_sock_t s = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in to;
    uv_ip4_addr("127.0.0.1", kap_rpc_net_port(a.net), &to);
    assert_int_equal(connect(s, (struct sockaddr *)&to, sizeof to), 0);
    const char http[] = "GET / HTTP/1.1\r\nHost: x\r\n\r\n";
    assert_int_equal(write(s, http, sizeof http - 1), sizeof http - 1);
    for (int i = 0; i < PATIENCE_MS && !a.notice[0]; i++)
        run_for(1);
    assert_non_null(strstr(a.notice, "RPC port"));
    assert_int_equal(kap_rpc_net_stats(a.net).connections, 0);
    close(s);
    kap_rpc_net_close(a.net);
}

TEST_WITH(test_a_member_that_comes_back_is_linked_again, set_up, tear_down)
{
    static struct node a, b;
    open_linked(&a, &b);
    kap_rpc_net_close(b.net);
    for (int i = 0; i < PATIENCE_MS && !a.went_hard; i++) /* dialling again is refused */
        run_for(1);
    assert_false(a.linked);
    assert_true(a.went_hard);
    node_open(&b, 1, cluster);
    know(&b, &a);
    run_until(&a.linked);
    run_until(&b.linked);
    kap_rpc_net_close(a.net);
    kap_rpc_net_close(b.net);
}

TEST_WITH(a_clone_is_refused_and_the_original_keeps_its_link, set_up, tear_down)
{
    static struct node a, b, clone;
    open_linked(&a, &b);
    node_open(&clone, 1, cluster);
    know(&clone, &a);
    run_until(&clone.is_clone);
    assert_false(b.is_clone);
    assert_int_equal(a.ups, 1);
    assert_int_equal(a.downs + b.downs, 0);
    kap_rpc_net_call(a.net, kap_str(ids[1]), KAP_RPC_CATALOG, KAP_STR("who"), KAP_MINUTE, on_answer, &a);
    run_until(&a.answered);
    assert_int_equal(b.requests, 1);
    kap_rpc_net_close(a.net);
    kap_rpc_net_close(b.net);
    kap_rpc_net_close(clone.net);
}

static int dial_node(const struct node *n)
{
    const int s = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    struct sockaddr_in to;
    uv_ip4_addr("127.0.0.1", kap_rpc_net_port(n->net), &to);
    assert_int_equal(connect(s, (struct sockaddr *)&to, sizeof to), 0);
    return s;
}

TEST_WITH(test_only_the_listed_key_is_a_member, set_up, tear_down)
{
    static struct node a, b;
    node_open(&a, 0, cluster);
    node_open_with(&b, 1, cluster, keys[2]); /* a thief at the member's address, with its ID */
    struct node listed = b;
    listed.tls = keys[1];
    know(&a, &listed);
    for (int i = 0; i < PATIENCE_MS && !a.notice[0]; i++)
        run_for(1);
    assert_non_null(strstr(a.notice, "that was vouched for"));
    assert_int_equal(a.hellos, 0); /* no message was exchanged */
    a.refuse = true;
    know(&b, &a); /* the thief dials: the list decides, see kap_members_handle_hello() */
    for (int i = 0; i < PATIENCE_MS && !a.hellos; i++)
        run_for(1);
    assert_true(a.heard_key > 0);
    run_for(50);
    assert_false(a.linked || b.linked);
    kap_rpc_net_close(a.net);
    kap_rpc_net_close(b.net);
}

TEST_WITH(test_a_call_can_demand_a_key, set_up, tear_down)
{
    static struct node a, b;
    char address[32];
    node_open(&a, 0, cluster);
    node_open(&b, 1, other_cluster);
    snprintf(address, sizeof address, "127.0.0.1:%d", kap_rpc_net_port(a.net));
    kap_rpc_net_call_address(b.net, kap_str(address), kap_tls_key(keys[2]), KAP_RPC_MEMBER, KAP_STR("x"), 5 * KAP_S,
                             on_address_answer, &b);
    run_until(&b.answered);
    assert_int_equal(b.status, KAP_EIO);
    assert_non_null(strstr(b.answer, "vouched for"));
    assert_int_equal(a.requests, 0);
    b.answered = false;
    kap_rpc_net_call_address(b.net, kap_str(address), kap_tls_key(keys[0]), KAP_RPC_MEMBER, KAP_STR("x"), 5 * KAP_S,
                             on_address_answer, &b);
    run_until(&b.answered);
    assert_int_equal(b.status, KAP_OK);
    assert_true(kap_str_eq(kap_strn(b.answer_key, b.answer_key_n), kap_tls_key(keys[0])));
    kap_rpc_net_close(a.net);
    kap_rpc_net_close(b.net);
}

TEST_WITH(test_plain_text_and_tls_do_not_mix, set_up, tear_down)
{
    static struct node a, b, c;
    char address[32];
    node_open(&a, 0, cluster);
    node_open_with(&b, 1, cluster, NULL);
    node_open_with(&c, 2, cluster, NULL);
    snprintf(address, sizeof address, "127.0.0.1:%d", kap_rpc_net_port(a.net));
    kap_rpc_net_call_address(b.net, kap_str(address), KAP_STR(""), KAP_RPC_MEMBER, KAP_STR("x"), 5 * KAP_S,
                             on_address_answer, &b);
    run_until(&b.answered);
    assert_int_not_equal(b.status, KAP_OK);
    assert_non_null(strstr(a.notice, "does not use TLS"));
    snprintf(address, sizeof address, "127.0.0.1:%d", kap_rpc_net_port(b.net));
    kap_rpc_net_call_address(a.net, kap_str(address), KAP_STR(""), KAP_RPC_MEMBER, KAP_STR("x"), 5 * KAP_S,
                             on_address_answer, &a);
    run_until(&a.answered);
    assert_int_not_equal(a.status, KAP_OK);
    assert_non_null(strstr(b.notice, "it uses TLS"));
    /* Two that both ask for it talk. */
    c.answered = false;
    kap_rpc_net_call_address(c.net, kap_str(address), KAP_STR(""), KAP_RPC_MEMBER, KAP_STR("hi"), 5 * KAP_S,
                             on_address_answer, &c);
    run_until(&c.answered);
    assert_string_equal(c.answer, "hi");
    assert_int_equal(c.answer_key_n, 0);
    kap_rpc_net_close(a.net);
    kap_rpc_net_close(b.net);
    kap_rpc_net_close(c.net);
}

TEST_WITH(test_strangers_do_not_keep_members_out, set_up, tear_down)
{
    static struct node a, b;
    int idle[200];
    node_open(&a, 0, cluster);
    for (size_t i = 0; i < KAP_COUNT(idle); i++) {
        idle[i] = dial_node(&a); /* half of them begin a handshake and stop */
        const char half[] = { 0x16, 3, 1, 2, 0, 1 };
        if (i % 2)
            assert_int_equal(write(idle[i], half, sizeof half), sizeof half);
        run_for(1);
    }
    assert_true(kap_rpc_net_stats(a.net).connections <= 129);
    assert_true(kap_rpc_net_stats(a.net).refused >= 70);
    node_open(&b, 1, cluster);
    link_up(&a, &b);
    for (size_t i = 0; i < KAP_COUNT(idle); i++)
        close(idle[i]);
    kap_rpc_net_close(a.net);
    kap_rpc_net_close(b.net);
}

static void say_hello(int s, uint32_t from, uint32_t to)
{
    KAP_AUTO_BUF struct kap_buf body = { 0 }, frame = { 0 };
    struct kap_rpc_hello hello = { .version_min = from, .version_max = to, .program = "1.2.3" };
    snprintf(hello.member_id, sizeof hello.member_id, "%s", ids[1]);
    snprintf(hello.cluster_id, sizeof hello.cluster_id, "%s", cluster);
    kap_rpc_hello_put(&body, &hello);
    kap_rpc_frame_put(&frame, KAP_RPC_HELLO, KAP_RPC_NONE, 0, kap_buf_str(&body));
    assert_int_equal(write(s, frame.p, frame.n), frame.n);
}

/* Skips frames until one of this type; its body is in `bytes`. */
static struct kap_rpc_frame read_until(int s, uint8_t type, struct kap_buf *bytes)
{
    size_t at = 0;
    for (int i = 0; i < 3000; i++) {
        char piece[4096];
        struct kap_rpc_frame f;
        struct kap_error err;
        run_for(1);
        const ssize_t n = recv(s, piece, sizeof piece, MSG_DONTWAIT);
        if (n > 0)
            kap_buf_addn(bytes, piece, (size_t)n);
        int64_t used;
        while (at < bytes->n && (used = kap_rpc_frame_get(kap_strn(bytes->p + at, bytes->n - at), &f, &err)) > 0) {
            at += (size_t)used;
            if (f.type == type)
                return f;
        }
    }
    fail_msg("no frame of type %d", type);
    return (struct kap_rpc_frame){ 0 };
}

TEST_WITH(test_other_versions_are_understood_or_refused_clearly, set_up, tear_down)
{
    static struct node a;
    struct kap_error err;
    node_open_with(&a, 0, cluster, NULL);
    const struct kap_rpc_peer listed = { kap_str(ids[1]), KAP_STR("127.0.0.1:1"), KAP_STR("") };
    struct kap_rpc_version known;
    kap_rpc_net_set_peers(a.net, &listed, 1);
    assert_false(kap_rpc_net_version(a.net, kap_str(ids[1]), &known));
    const struct {
        uint32_t from, to, common;
        const char *refusal; /* NULL: understood */
    } cases[] = {
        { 6, 9, 9, NULL }, /* the versions of Kapacitor 0.7.0 */
        { 1, 10, KAP_RPC_PROTOCOL_MAX, NULL },
        { 11, 12, 0,
          "no common protocol version: Kapacitor 1.2.3 supports 11 to 12, Kapacitor " KAP_VERSION
          " supports 9 to 10; see docs/operation/upgrade.md" },
        { 3, 2, 0, "hello has a bad identity" },
        { 6, 8, 0,
          "no common protocol version: Kapacitor 1.2.3 supports 6 to 8, Kapacitor " KAP_VERSION
          " supports 9 to 10; upgrade member by member to 0.7.0 first, or stop all members and upgrade them together; "
          "see docs/operation/upgrade.md" },
    };
    const char *const told = cases[2].refusal; /* for the log */
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        KAP_AUTO_BUF struct kap_buf bytes = { 0 };
        const int s = dial_node(&a);
        const int hellos = a.hellos;
        say_hello(s, cases[i].from, cases[i].to);
        if (cases[i].refusal) {
            const struct kap_rpc_frame f = read_until(s, KAP_RPC_GOODBYE, &bytes);
            kap_rpc_failure_get(f.body, &err);
            assert_string_equal(err.msg, cases[i].refusal);
            assert_int_equal(a.hellos, hellos);
        } else {
            read_until(s, KAP_RPC_HELLO, &bytes);
            for (int k = 0; k < 1000 && a.hellos == hellos; k++)
                run_for(1);
            assert_int_equal(a.hellos, hellos + 1);
        }
        assert_string_equal(a.notice, i < 2 ? "" : i < 4 ? told : cases[i].refusal);
        if (cases[i].from <= cases[i].to) {
            assert_true(kap_rpc_net_version(a.net, kap_str(ids[1]), &known));
            assert_int_equal(known.protocol, cases[i].common);
            assert_int_equal(known.max, cases[i].to);
            assert_string_equal(known.program, "1.2.3");
        }
        close(s);
        run_for(20);
    }
    kap_rpc_net_close(a.net);
}

TEST_WITH(test_only_the_log_is_compressed, set_up, tear_down)
{
    static struct node a;
    static const char zeros[4000];
    const struct {
        enum kap_rpc_channel channel;
        enum kap_rpc_type type;
    } cases[] = { { KAP_RPC_CATALOG, KAP_RPC_MESSAGE }, { KAP_RPC_REPLOG, KAP_RPC_COMPRESSED_MESSAGE } };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        KAP_AUTO_BUF struct kap_buf bytes = { 0 };
        node_open_with(&a, 0, cluster, NULL);
        kap_rpc_net_set_peers(a.net, &(struct kap_rpc_peer){ kap_str(ids[1]), KAP_STR("no port"), KAP_STR("") }, 1);
        const int s = dial_node(&a);
        say_hello(s, 2, KAP_RPC_PROTOCOL_MIN);
        run_until(&a.linked);
        assert_true(kap_rpc_net_send(a.net, kap_str(ids[1]), cases[i].channel, kap_strn(zeros, sizeof zeros)));
        assert_int_equal(read_until(s, cases[i].type, &bytes).body.n == sizeof zeros, cases[i].type == KAP_RPC_MESSAGE);
        close(s);
        kap_rpc_net_close(a.net);
    }
}

TEST_WITH(test_the_version_of_a_member_that_is_listed_after_its_hello_is_known, set_up, tear_down)
{
    static struct node a;
    struct kap_rpc_version known;
    node_open_with(&a, 0, cluster, NULL);
    const int s = dial_node(&a);
    say_hello(s, 2, KAP_RPC_PROTOCOL_MIN);
    for (int i = 0; i < PATIENCE_MS && !a.hellos; i++)
        run_for(1);
    assert_int_equal(a.hellos, 1);
    assert_false(kap_rpc_net_version(a.net, kap_str(ids[1]), &known));
    char address[32]; /* It is linked at once, so this address is not dialled. */
    snprintf(address, sizeof address, "127.0.0.1:%d", kap_rpc_net_port(a.net));
    kap_rpc_net_set_peers(a.net, &(struct kap_rpc_peer){ kap_str(ids[1]), kap_str(address), KAP_STR("") }, 1);
    assert_true(a.linked);
    assert_true(kap_rpc_net_version(a.net, kap_str(ids[1]), &known));
    assert_int_equal(known.protocol, KAP_RPC_PROTOCOL_MIN);
    assert_int_equal(known.min, 2);
    close(s);
    kap_rpc_net_close(a.net);
}

/* A member that the test itself simulates. */
static int link_by_hand(struct node *a)
{
    const struct kap_rpc_peer p = { kap_str(ids[1]), KAP_STR("127.0.0.1:1"), KAP_STR("") };
    kap_rpc_net_set_peers(a->net, &p, 1);
    const int s = dial_node(a);
    say_hello(s, 1, KAP_RPC_PROTOCOL_MIN);
    run_until(&a->linked);
    return s;
}

static void say(int s, uint8_t type, uint16_t channel, uint64_t id, const char *body)
{
    KAP_AUTO_BUF struct kap_buf frame = { 0 };
    kap_rpc_frame_put(&frame, (enum kap_rpc_type)type, (enum kap_rpc_channel)channel, id, kap_str(body));
    assert_int_equal(write(s, frame.p, frame.n), frame.n);
}

/* Types and channels of later versions: what wants an answer gets one, the rest is skipped, the link stays. */
TEST_WITH(test_what_a_newer_member_says_does_no_harm, set_up, tear_down)
{
    static struct node a;
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf bytes = { 0 };
    node_open_with(&a, 0, cluster, NULL);
    const int s = link_by_hand(&a);
    say(s, 77, KAP_RPC_REPLOG, 0, "a type to come");
    say(s, KAP_RPC_MESSAGE, 99, 0, "a channel to come");
    say(s, KAP_RPC_REQUEST, 99, 5, "a question to come");
    const struct kap_rpc_frame f = read_until(s, KAP_RPC_ERROR, &bytes);
    assert_int_equal(f.id, 5);
    assert_int_equal(kap_rpc_failure_get(f.body, &err), KAP_EINVAL);
    assert_string_equal(err.msg, "unknown channel; is this member older than you?");
    say(s, KAP_RPC_MESSAGE, KAP_RPC_REPLOG, 0, "known");
    for (int i = 0; i < 3000 && !a.messages; i++)
        run_for(1);
    assert_string_equal(a.last, "5:known");
    assert_int_equal(a.messages, 1);
    assert_true(a.linked);
    close(s);
    kap_rpc_net_close(a.net);
}

/* After a power failure the old connection stays open, so the restarted member looks like a clone at first. */
TEST_WITH(a_restarted_member_replaces_the_link_to_its_silent_process, set_up, tear_down)
{
    static struct node a, restarted;
    keep_alive_ns = KAP_HOUR;
    node_open_with(&a, 0, cluster, NULL);
    keep_alive_ns = 0;
    const int s = link_by_hand(&a);
    a.linked = false;
    node_open_with(&restarted, 1, cluster, NULL);
    know(&restarted, &a);
    run_until(&a.linked);
    assert_false(restarted.is_clone);
    close(s);
    kap_rpc_net_close(a.net);
    kap_rpc_net_close(restarted.net);
}

/* A machine that lost its power resets no connection. */
TEST_WITH(test_a_member_that_falls_silent_is_given_up, set_up, tear_down)
{
    static struct node a;
    keep_alive_ns = 400 * KAP_MS; /* a tick that is up to 250 ms late counts as silence */
    node_open_with(&a, 0, cluster, NULL);
    keep_alive_ns = 0;
    const int s = link_by_hand(&a);
    KAP_AUTO_BUF struct kap_buf bytes = { 0 };
    kap_rpc_net_call(a.net, kap_str(ids[1]), KAP_RPC_CATALOG, KAP_STR("anybody?"), KAP_MINUTE, on_answer, &a);
    for (int i = 0; i < 3; i++) { /* answered in time it stays */
        bytes.n = 0;
        const struct kap_rpc_frame ping = read_until(s, KAP_RPC_PING, &bytes);
        say(s, KAP_RPC_PONG, KAP_RPC_NONE, ping.id, "");
    }
    assert_true(a.linked);
    run_until(&a.answered); /* long before its deadline */
    assert_int_equal(a.status, KAP_EIO);
    assert_string_equal(a.answer, "no sign of life");
    for (int i = 0; i < 3000 && a.linked; i++)
        run_for(1);
    assert_false(a.linked);
    close(s);
    kap_rpc_net_close(a.net);
}

TEST_WITH(test_what_is_too_large_is_refused_before_it_is_sent, set_up, tear_down)
{
    static struct node a;
    node_open_with(&a, 0, cluster, NULL);
    const int s = link_by_hand(&a);
    const size_t n = KAP_RPC_FRAME_BYTES + 1;
    char *big = kap_calloc(n, 1);
    assert_false(kap_rpc_net_send(a.net, kap_str(ids[1]), KAP_RPC_CATALOG, kap_strn(big, n)));
    kap_rpc_net_call(a.net, kap_str(ids[1]), KAP_RPC_CATALOG, kap_strn(big, n), KAP_MINUTE, on_answer, &a);
    run_until(&a.answered);
    assert_int_equal(a.status, KAP_EIO);
    assert_string_equal(a.answer, "too much is queued for it");
    assert_true(a.linked);
    kap_free(big);
    close(s);
    kap_rpc_net_close(a.net);
}

TEST_WITH(test_one_that_asks_and_does_not_read_is_cut_off, set_up, tear_down)
{
    static struct node a;
    node_open_with(&a, 0, other_cluster, NULL);
    const int s = dial_node(&a);
    KAP_AUTO_BUF struct kap_buf frame = { 0 };
    char *big = kap_alloc(256 << 10);
    memset(big, 'x', 256 << 10);
    say_hello(s, 2, KAP_RPC_PROTOCOL_MIN);
    kap_rpc_frame_put(&frame, KAP_RPC_REQUEST, KAP_RPC_MEMBER, 1, kap_strn(big, 256 << 10));
    kap_free(big);
    bool gone = false;
    for (int i = 0; i < 400 && !gone; i++) { /* all of it is sent back, and never read */
        for (size_t at = 0; at < frame.n && !gone;) {
            const ssize_t n = send(s, frame.p + at, frame.n - at, MSG_NOSIGNAL | MSG_DONTWAIT);
            at += n > 0 ? (size_t)n : 0;
            run_for(1);
            gone = kap_rpc_net_stats(a.net).connections == 0;
        }
    }
    assert_true(gone);
    close(s);
    kap_rpc_net_close(a.net);
}

/* A client of ours without the rest: shakes hands over a socket that does not block. */
static struct kap_tls_stream *shake_hands(int s, struct kap_tls *tls)
{
    struct kap_tls_stream *stream = kap_tls_stream_new(tls, true);
    KAP_AUTO_BUF struct kap_buf plain = { 0 }, wire = { 0 };
    struct kap_str got = KAP_STR("");
    char bytes[16384];
    for (int i = 0; i < PATIENCE_MS && !kap_tls_stream_is_ready(stream); i++) {
        assert_int_equal(kap_tls_stream_decrypt(stream, got, &plain, &wire, NULL), KAP_OK);
        if (wire.n)
            assert_int_equal(send(s, wire.p, wire.n, MSG_NOSIGNAL), wire.n);
        kap_buf_reset(&wire);
        ssize_t n = -1;
        for (int k = 0; k < 3000 && n <= 0 && !kap_tls_stream_is_ready(stream); k++) {
            run_for(1);
            n = recv(s, bytes, sizeof bytes, MSG_DONTWAIT);
        }
        got = kap_strn(bytes, n > 0 ? (size_t)n : 0);
    }
    assert_true(kap_tls_stream_is_ready(stream));
    return stream;
}

/* All that was said is read, and what comes back as well: closing earlier would reset the connection. */
static void wait_for_its_end(int s)
{
    char bytes[4096];
    ssize_t n = 1;
    shutdown(s, SHUT_WR);
    for (int i = 0; i < 3000 && (n > 0 || (n < 0 && errno == EAGAIN)); i++) {
        run_for(1);
        n = recv(s, bytes, sizeof bytes, MSG_DONTWAIT);
    }
}

/* A client with a new key completes the handshake, and can do nothing else. */
TEST_WITH(test_garbage_inside_tls_costs_a_counter, set_up, tear_down)
{
    static struct node a;
    struct kap_random random;
    node_open(&a, 0, cluster);
    kap_random_seed(&random, 7);
    for (int i = 0; i < 60; i++) {
        const int s = dial_node(&a);
        KAP_AUTO_BUF struct kap_buf plain = { 0 }, wire = { 0 };
        struct kap_tls_stream *stream = shake_hands(s, keys[2]);
        for (int k = 0; k < 3000 && kap_rpc_net_stats(a.net).handshakes <= (uint64_t)i; k++)
            run_for(1);
        const size_t n = 1 + kap_random_below(&random, 3000);
        for (size_t k = 0; k < n; k++)
            kap_buf_addc(&plain, (char)kap_random_u64(&random));
        if (i % 3 == 0) /* a frame that is said to be huge; or a small one of a strange type */
            memcpy(plain.p, "\x7f\xff\xff\xff", KAP_MIN(n, (size_t)4));
        assert_int_equal(kap_tls_stream_encrypt(stream, kap_buf_str(&plain), &wire, NULL), KAP_OK);
        if (i % 4 == 1) /* not even TLS any more */
            wire.p[wire.n / 2] ^= 1;
        send(s, wire.p, wire.n, MSG_NOSIGNAL);
        wait_for_its_end(s);
        kap_tls_stream_free(stream);
        close(s);
    }
    for (int i = 0; i < PATIENCE_MS && kap_rpc_net_stats(a.net).connections > 0; i++)
        run_for(1);
    const struct kap_rpc_net_stats stats = kap_rpc_net_stats(a.net);
    assert_int_equal(stats.connections, 0);
    assert_true(stats.handshakes >= 60);
    assert_true(stats.bad_frames >= 30);
    assert_int_equal(a.requests + a.messages, 0);
    kap_rpc_net_close(a.net);
}

TEST_WITH(test_keys_are_kept_and_guarded, set_up, tear_down)
{
    struct kap_tls *again;
    struct kap_error err;
    char path[TEMP_PATH_BYTES], shown[KAP_FINGERPRINT_BYTES];
    struct stat st;
    snprintf(path, sizeof path, "%s/0.key", folder);
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 0777, 0600);
    assert_int_equal(kap_tls_new_self_signed(path, "test", &again, &err), KAP_OK);
    assert_true(kap_str_eq(kap_tls_key(again), kap_tls_key(keys[0])));
    kap_key_fingerprint(kap_tls_key(again), shown);
    assert_int_equal(strlen(shown), 39);
    assert_true(kap_key_has_fingerprint(kap_tls_key(again), kap_str(shown)));
    for (char *c = shown; *c; c++)
        *c = (char)toupper(*c);
    assert_true(kap_key_has_fingerprint(kap_tls_key(again), kap_str(shown)));
    assert_false(kap_key_has_fingerprint(kap_tls_key(again), kap_strn(shown, 20)));
    assert_false(kap_key_has_fingerprint(kap_tls_key(again), KAP_STR("")));
    kap_tls_free(again);
    assert_int_equal(chmod(path, 0644), 0);
    assert_int_equal(kap_tls_new_self_signed(path, "test", &again, &err), KAP_EINVAL);
    assert_non_null(strstr(err.msg, path));
    assert_int_equal(chmod(path, 0600), 0);
}

static void collect_warning(void *ctx, enum kap_log_level level, int64_t time_ns, const char *service, const char *msg,
                            const struct kap_kv *kvs, struct kap_str line)
{
    if (level == KAP_LOG_WARN)
        kap_buf_add(ctx, line);
}

/* Listens on the address for a moment, and returns whether a warning has named it. */
static bool warns_about_address(const char *address)
{
    static struct node a;
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf warnings = { 0 };
    const struct kap_rpc_net_io io = { on_hello, on_message, on_request, on_link, on_notice, NULL, &a };
    const struct kap_rpc_net_config config = {
        .loop = &loop, .bind_address = kap_str(address), .self = kap_str(ids[0]), .tls = keys[0]
    };
    const int subscription = kap_log_subscribe(collect_warning, &warnings);
    const enum kap_status status = kap_rpc_net_new(&config, &io, &a.net, &err);
    kap_log_unsubscribe(subscription);
    OK(status, &err);
    assert_true(kap_rpc_net_port(a.net) > 0);
    kap_rpc_net_close(a.net);
    return warnings.n && strstr(warnings.p, address);
}

TEST_WITH(a_bind_address_that_the_machine_lacks_causes_a_warning, set_up, tear_down)
{
    assert_false(warns_about_address("127.0.0.1:0"));
    assert_false(warns_about_address(":0"));
    assert_true(warns_about_address("203.0.113.9:0")); /* This address is reserved for documentation. */
}

int main(void)
{
    signal(SIGPIPE, SIG_IGN); /* as the server does */
    return run_all_tests(make_keys, drop_keys);
}
