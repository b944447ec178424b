#include "alerts/state/sample.h"

#include "alerts/notify/dispatcher/dispatch.h"
#include "alerts/notify/dispatcher/http_send.h"
#include "base/logging/log.h"
#include "http_sink.h"
#include "soak.h"
#include "test.h"

#include <stdarg.h>

/* Two kinds of handlers: one posts the event's ID and sequence to a port, one blocks for a while. */

struct options {
    int64_t port, wait_ms;
};

static const struct kap_prop props[] = {
    KAP_PROP_AT(INT, struct options, port, NULL, "port", "Port."),
    KAP_PROP_AT(INT, struct options, wait_ms, NULL, "wait", "How long to block."),
    { .kind = KAP_PROP_END },
};

static enum kap_status build(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                             struct kap_arena *arena, struct kap_http_out *ret, struct kap_error *err)
{
    if (kap_str_is(ev->id, "unbuildable"))
        return kap_fail(err, KAP_EINVAL, "no such thing");
    ret->url = kap_str(
        kap_arena_printf(arena, "http://127.0.0.1:%d/x?token=secret", (int)((const struct options *)options)->port));
    ret->body = kap_str(kap_arena_printf(arena, "%.*s %llu", KAP_STR_ARG(ev->id), (unsigned long long)ev->sequence));
    return KAP_OK;
}

static _Atomic int blocked;
static _Atomic bool is_stuck; /* the attempts of handlers that have a wait do not end */

static enum kap_verdict block(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                              struct kap_error *err)
{
    const struct options *o = options;
    usleep((useconds_t)o->wait_ms * 1000);
    while (o->wait_ms && is_stuck)
        usleep(1000);
    blocked++;
    return KAP_SENT;
}

/* Accepts several events in one attempt; the one with the ID "bad" is given up. */
static size_t together[64];
static _Atomic int calls;
static _Atomic bool is_held; /* an attempt at one event does not end */
static char taken[64];       /* their IDs, of one letter */

static void note(const struct kap_event *ev)
{
    const size_t n = strlen(taken);
    if (n + 1 < sizeof taken)
        taken[n] = ev->id.p[0];
}

static enum kap_verdict take_one(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                 struct kap_error *err)
{
    note(ev);
    together[calls++] = 1;
    while (is_held)
        usleep(1000);
    return KAP_SENT;
}

static void take_many(const void *options, const struct kap_handler_env *env, struct kap_event *const *evs, size_t n,
                      enum kap_verdict *verdicts, struct kap_error *err)
{
    together[calls++] = n;
    for (size_t i = 0; i < n; i++) {
        note(evs[i]);
        verdicts[i] = kap_str_is(evs[i]->id, "bad") ? KAP_GIVE_UP : KAP_SENT;
        if (verdicts[i] != KAP_SENT)
            (void)kap_fail(err, KAP_EINVAL, "not this one");
    }
}

/* Connects to its endpoint, and waits there until the test continues. */
static _Atomic int at_endpoint, left, stopped;
static _Atomic bool goes_on;

static enum kap_verdict ask_first(const void *options, const struct kap_handler_env *env, const struct kap_event *ev,
                                  struct kap_error *err)
{
    at_endpoint++;
    while (!goes_on)
        usleep(1000);
    if (!kap_may_send(env)) {
        stopped++;
        return KAP_RETRY;
    }
    left++;
    return KAP_SENT;
}

static const struct kap_handler_type http_type = {
    .kind = "http", .options_size = sizeof(struct options), .props = props, .build = build
};
static const struct kap_handler_type block_type = {
    .kind = "block", .options_size = sizeof(struct options), .props = props, .send = block
};
static const struct kap_handler_type many_type = {
    .kind = "many", .options_size = sizeof(struct options), .props = props, .send = take_one, .send_many = take_many
};
static const struct kap_handler_type asks_type = {
    .kind = "asks", .options_size = sizeof(struct options), .props = props, .send = ask_first
};
static const struct kap_handler_type *const types[] = { &http_type, &block_type, &many_type, &asks_type, NULL };

struct rig {
    struct kap_topics *topics;
    struct kap_dispatch *d;
    _Atomic int sent, retried, given_up;
    char error[256];
};

static void done(void *ctx, const struct kap_dispatch_outcome *outcomes, size_t n)
{
    struct rig *r = ctx;
    for (size_t i = 0; i < n; i++) {
        const struct kap_dispatch_outcome *o = &outcomes[i];
        if (o->error)
            snprintf(r->error, sizeof r->error, "%s", o->error);
        if (o->verdict == KAP_SENT)
            r->sent++;
        else if (o->verdict == KAP_RETRY)
            r->retried++;
        else
            r->given_up++;
    }
}

static void define(struct rig *r, const char *id, const char *kind, int port, int wait_ms)
{
    struct kap_handler_spec spec = { (char *)(uintptr_t) "t", (char *)(uintptr_t)id, (char *)(uintptr_t)kind,
                                     (char *)(uintptr_t) "",
                                     .options = json_pack("{s:i,s:i}", "port", port, "wait", wait_ms) };
    struct kap_error err;
    assert_int_equal(kap_topics_put_handler(r->topics, &spec, &err), KAP_OK);
    json_decref(spec.options);
}

static void rig_open(struct rig *r, int64_t backoff_ns)
{
    memset(r, 0, sizeof *r);
    kap_log_set_level(KAP_LOG_OFF);
    const struct kap_topics_options topics = { .types = types };
    r->topics = kap_topics_new(&topics);
    const struct kap_dispatch_options opts = { .topics = r->topics,
                                               .seed = 1,
                                               .done = done,
                                               .ctx = r,
                                               .backoff_min_ns = backoff_ns,
                                               .backoff_max_ns = 4 * backoff_ns,
                                               .grace_ns = 200 * KAP_MS };
    r->d = kap_dispatch_new(&opts);
}

static _Atomic int64_t still_ns;

static int64_t still(void *ctx)
{
    return still_ns;
}

/* The dispatcher's clock moves only when the test moves it. */
static void rig_open_still(struct rig *r, bool confirm)
{
    static const struct kap_clock clock = { still, still, NULL };
    rig_open(r, 20 * KAP_MS);
    kap_dispatch_free(r->d);
    still_ns = KAP_HOUR;
    const struct kap_dispatch_options opts = {
        .topics = r->topics, .clock = &clock, .done = done, .ctx = r, .confirms_outcomes = confirm
    };
    r->d = kap_dispatch_new(&opts);
}

static void rig_close(struct rig *r)
{
    kap_dispatch_free(r->d);
    kap_topics_free(r->topics);
}

static void send_one(struct rig *r, const char *handler, const char *id, uint64_t sequence)
{
    struct kap_event *ev = sample_event("t", id, KAP_LEVEL_CRITICAL);
    ev->sequence = sequence;
    kap_dispatch_send(r->d, ev, kap_str(handler), 0);
    kap_event_unref(ev);
}

static bool wait_for(_Atomic int *v, int n)
{
    for (int i = 0; i < 20000 && *v < n; i++)
        usleep(1000);
    return *v >= n;
}

/* They are more than the pool has threads. */
TEST(handlers_of_a_server_that_hangs_leave_threads_to_others)
{
    struct rig r;
    rig_open(&r, 20 * KAP_MS);
    is_stuck = true;
    for (int i = 0; i < 600; i++) {
        KAP_AUTO_FREE char *id = kap_asprintf("h%d", i);
        define(&r, id, "block", 0, 1);
        send_one(&r, id, "a", 1);
    }
    define(&r, "other", "many", 0, 0);
    send_one(&r, "other", "a", 1);
    const bool has_passed = wait_for(&r.sent, 1);
    is_stuck = false;
    assert_true(has_passed);
    assert_true(wait_for(&r.sent, 601));
    rig_close(&r);
    blocked = calls = 0;
    taken[0] = '\0';
}

TEST(sends)
{
    struct rig r;
    rig_open(&r, 20 * KAP_MS);
    struct http_sink *s = sink_open(0);
    define(&r, "h", "http", s->port, 0);
    send_one(&r, "h", "a", 7);
    assert_true(sink_wait(s, 1));
    assert_true(wait_for(&r.sent, 1));
    assert_string_equal(s->bodies[0], "a 7");
    assert_non_null(strstr(s->heads[0], "POST /x?token=secret HTTP/1.1"));
    rig_close(&r);
    sink_close(s);
}

/* 400 events of 20 IDs at an endpoint that is down, then back: all arrive, each ID in order. */
TEST(events_survive_an_outage_of_the_endpoint)
{
    struct rig r;
    rig_open(&r, 10 * KAP_MS);
    struct http_sink *s = sink_open(0);
    const int port = s->port;
    define(&r, "h", "http", port, 0);
    s->status = 503;
    for (uint64_t i = 0; i < 400; i++) {
        char id[16];
        snprintf(id, sizeof id, "id%d", (int)(i % 20));
        send_one(&r, "h", id, i / 20);
    }
    assert_true(wait_for(&r.retried, 8));
    sink_close(s);
    usleep(50000);
    s = sink_open(port);
    assert_true(wait_for(&r.sent, 400));
    assert_int_equal(r.given_up, 0);
    assert_int_equal(s->n, 400);
    int next[20] = { 0 };
    for (size_t i = 0; i < s->n; i++) {
        int id, n;
        assert_int_equal(sscanf(s->bodies[i], "id%d %d", &id, &n), 2);
        assert_int_equal(n, next[id]++);
    }
    rig_close(&r);
    sink_close(s);
}

static void count_open(void *ctx, const struct kap_dispatch_stats *s)
{
    int *open = ctx;
    *open += s->is_down;
    if (kap_str_is(s->handler, "bad")) {
        assert_true(s->pending + s->running > 0);
        assert_true(s->failed > 0);
        assert_non_null(strstr(s->error, "127.0.0.1"));
        assert_null(strstr(s->error, "secret"));
    }
}

/* One handler never answers, one rejects events, one blocks its threads. Another one is not delayed. */
TEST(slow_handlers_do_not_delay_others)
{
    struct rig r;
    rig_open(&r, 20 * KAP_MS);
    struct http_sink *hanging = sink_open(0), *refusing = sink_open(0), *good = sink_open(0);
    hanging->status = 0;
    refusing->status = 500;
    define(&r, "hang", "http", hanging->port, 0);
    define(&r, "bad", "http", refusing->port, 0);
    define(&r, "good", "http", good->port, 0);
    define(&r, "block", "block", 0, 300);
    define(&r, "quick", "block", 0, 0);
    blocked = 0;
    is_stuck = true;
    for (uint64_t i = 0; i < 100; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", (int)i);
        send_one(&r, "hang", id, i);
        send_one(&r, "bad", id, i);
        send_one(&r, "block", id, i);
    }
    const int64_t began = kap_clock_mono(&kap_clock_system);
    for (uint64_t i = 0; i < 100; i++) {
        char id[16];
        snprintf(id, sizeof id, "%d", (int)i);
        send_one(&r, "good", id, i);
        send_one(&r, "quick", id, i);
    }
    const bool have_arrived = sink_wait(good, 100) && wait_for(&blocked, 100);
    is_stuck = false;
    assert_true(have_arrived);
    assert_true(is_in_time(kap_clock_mono(&kap_clock_system) - began, 3 * KAP_S));
    assert_true(wait_for(&r.retried, 20));
    int open = 0;
    kap_dispatch_each_stats(r.d, count_open, &open);
    assert_int_equal(open, 1);
    rig_close(&r);
    sink_close(hanging);
    sink_close(refusing);
    sink_close(good);
}

static void is_open(void *ctx, const struct kap_dispatch_stats *s)
{
    *(bool *)ctx = s->is_down;
}

/* Two events that the endpoint rejects or never answers are retried; others are delivered meanwhile. */
TEST(rejected_events_delay_their_own_id_only)
{
    for (int hangs = 0; hangs < 2; hangs++) {
        struct rig r;
        rig_open(&r, 2 * KAP_MS);
        struct http_sink *s = sink_open(0);
        s->bad_status = hangs ? -1 : 500;
        define(&r, "h", "http", s->port, 0);
        for (uint64_t i = 0; i < 4; i++)
            send_one(&r, "h", i % 2 ? "bad1" : "bad0", i);
        if (!hangs) {
            assert_true(wait_for(&r.retried, 20));
            bool open;
            kap_dispatch_each_stats(r.d, is_open, &open);
            assert_false(open);
        }
        for (uint64_t i = 0; i < 20; i++)
            send_one(&r, "h", i % 2 ? "good1" : "good0", i);
        assert_true(wait_for(&r.sent, 20));
        s->bad_status = 0;
        if (!hangs) {
            assert_true(wait_for(&r.sent, 24));
            assert_string_equal(s->bodies[23][3] == '0' ? "bad0 2" : "bad1 3", s->bodies[23]);
        }
        rig_close(&r);
        sink_close(s);
    }
}

/* After an outage the endpoint accepts all but ten events. The others are delivered between retries of these. */
TEST(retries_alternate)
{
    struct rig r;
    rig_open(&r, 2 * KAP_MS);
    struct http_sink *s = sink_open(0);
    s->status = 503;
    s->bad_status = 500;
    define(&r, "h", "http", s->port, 0);
    for (uint64_t i = 0; i < 40; i++) {
        char id[16];
        snprintf(id, sizeof id, "%s%d", i % 4 ? "good" : "bad", (int)i);
        send_one(&r, "h", id, i);
    }
    assert_true(wait_for(&r.retried, 60));
    bool open;
    kap_dispatch_each_stats(r.d, is_open, &open);
    assert_true(open);
    s->status = 200;
    assert_true(wait_for(&r.sent, 30));
    rig_close(&r);
    sink_close(s);
}

TEST(permanent_failures_are_given_up)
{
    struct rig r;
    rig_open_still(&r, false);
    struct http_sink *s = sink_open(0);
    s->status = 404;
    define(&r, "h", "http", s->port, 0);
    send_one(&r, "h", "a", 1);
    assert_true(wait_for(&r.given_up, 1));
    assert_non_null(strstr(r.error, "answered 404"));
    send_one(&r, "h", "unbuildable", 1);
    assert_true(wait_for(&r.given_up, 2));
    assert_string_equal(r.error, "no such thing");
    send_one(&r, "gone", "a", 1); /* retried, as the handler may be defined later */
    assert_true(wait_for(&r.retried, 1));
    still_ns += KAP_HOUR;
    assert_true(wait_for(&r.given_up, 3));
    assert_string_equal(r.error, "handler \"gone\" of topic \"t\" does not exist");
    rig_close(&r);
    sink_close(s);
}

/* Pending events of a removed handler are delivered. If its endpoint fails, they are given up after some time. */
TEST(removed_handlers_get_pending_events)
{
    struct rig r;
    rig_open(&r, 20 * KAP_MS);
    struct http_sink *s = sink_open(0);
    s->status = 500;
    define(&r, "slow", "block", 0, 50);
    define(&r, "bad", "http", s->port, 0);
    blocked = 0;
    for (uint64_t i = 0; i < 12; i++)
        send_one(&r, "slow", i % 2 ? "a" : "b", i);
    send_one(&r, "bad", "a", 0);
    assert_true(wait_for(&r.retried, 1));
    kap_topics_delete_handler(r.topics, KAP_STR("t"), KAP_STR("slow"));
    kap_topics_delete_handler(r.topics, KAP_STR("t"), KAP_STR("bad"));
    assert_true(wait_for(&r.sent, 12));
    assert_int_equal(blocked, 12);
    assert_true(wait_for(&r.given_up, 1));
    assert_non_null(strstr(r.error, "answered 500"));
    rig_close(&r);
    sink_close(s);
}

static void add_delivery(void *ctx, const struct kap_delivery_info *i)
{
    static const char *const states[] = { "waiting", "running", "retrying" };
    assert_true(i->since_ns > 0);
    STR_EQ(i->kind, "http");
    kap_buf_addf(ctx, "%.*s %s %d%s\n", KAP_STR_ARG(i->event), states[i->state], i->failed > 0,
                 strstr(i->error, "answered 500") ? " 500" : i->error);
}

/* Waiting, running and failed deliveries, including a cancelled one that will be queued again. */
TEST(pending_deliveries_are_listed)
{
    struct rig r;
    rig_open(&r, 20 * KAP_S);
    struct http_sink *s = sink_open(0);
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    s->status = 0;
    s->bad_status = 500;
    define(&r, "h", "http", s->port, 0);
    struct kap_event *bad = sample_event("t", "bad", KAP_LEVEL_CRITICAL);
    kap_dispatch_send(r.d, bad, KAP_STR("h"), 0);
    assert_true(wait_for(&r.retried, 1));
    send_one(&r, "h", "slow", 0);
    assert_true(sink_wait(s, 1));
    send_one(&r, "h", "slow", 1);
    static const char all[] = "bad retrying 1 500\nslow running 0\nslow waiting 0\n";
    assert_int_equal(kap_dispatch_each(r.d, 10, add_delivery, &out), 3);
    assert_string_equal(out.p, all);
    assert_true(kap_dispatch_cancel(r.d, bad, KAP_STR("h")));
    kap_buf_reset(&out);
    assert_int_equal(kap_dispatch_each(r.d, 2, add_delivery, &out), 3);
    assert_memory_equal(out.p, all, out.n);
    kap_dispatch_note_ended(r.d, KAP_STR("t"), KAP_STR("h"), KAP_STR("bad"), false);
    kap_dispatch_note_ended(r.d, KAP_STR("t"), KAP_STR("h"), KAP_STR("slow"), false);
    kap_buf_reset(&out);
    assert_int_equal(kap_dispatch_each(r.d, 10, add_delivery, &out), 2);
    assert_string_equal(out.p, "slow running 0\nslow waiting 0\n");
    kap_event_unref(bad);
    rig_close(&r);
    sink_close(s);
}

static void copy_stats(void *ret, const struct kap_dispatch_stats *s)
{
    if (kap_str_is(s->handler, "h"))
        *(struct kap_dispatch_stats *)ret = *s;
}

static void assert_failing(struct rig *r, size_t n, int64_t oldest_ns)
{
    struct kap_dispatch_stats stats = { 0 };
    kap_dispatch_each_stats(r->d, copy_stats, &stats);
    assert_int_equal(stats.failing, n);
    assert_int_equal(stats.oldest_failure_ns, oldest_ns);
}

/* Lets one attempt fail, and takes the delivery back as if another member were to make the next one. */
static void fail_once(struct rig *r, struct kap_event *ev, const char *handler)
{
    const int before = r->retried;
    const struct kap_dispatch_delivery v = { .ev = ev, .handler = kap_str(handler), .arrived_ns = KAP_HOUR };
    kap_dispatch_send_all(r->d, &v, 1, NULL, 0);
    assert_true(wait_for(&r->retried, before + 1));
    assert_true(kap_dispatch_cancel(r->d, ev, v.handler));
}

TEST(failing_deliveries_are_counted_until_they_end)
{
    struct rig r;
    rig_open_still(&r, false);
    struct kap_event *a = sample_event("t", "a", KAP_LEVEL_CRITICAL), *b = sample_event("t", "b", KAP_LEVEL_CRITICAL);
    fail_once(&r, a, "h"); /* The handlers are not defined, so each attempt fails. */
    fail_once(&r, a, "other");
    still_ns += 4 * KAP_S;
    fail_once(&r, b, "h");
    still_ns += 11 * KAP_S;
    fail_once(&r, a, "h");
    assert_failing(&r, 2, 15 * KAP_S);
    kap_dispatch_note_ended(r.d, a->topic, KAP_STR("other"), a->id, false);
    assert_failing(&r, 2, 15 * KAP_S);
    kap_dispatch_note_ended(r.d, a->topic, KAP_STR("h"), a->id, true);
    assert_failing(&r, 1, 11 * KAP_S);
    still_ns += 10 * KAP_MINUTE; /* The other failure expires without a further one. */
    assert_failing(&r, 0, 0);
    kap_event_unref(a);
    kap_event_unref(b);
    rig_close(&r);
}

TEST(old_events_are_given_up)
{
    struct rig r;
    rig_open(&r, 2 * KAP_MS);
    kap_dispatch_free(r.d);
    const struct kap_dispatch_options opts = {
        .topics = r.topics, .done = done, .ctx = &r, .backoff_min_ns = 2 * KAP_MS, .give_up_after_ns = KAP_HOUR
    };
    r.d = kap_dispatch_new(&opts);
    struct http_sink *s = sink_open(0);
    s->status = 503;
    define(&r, "h", "http", s->port, 0);
    struct kap_event *old = sample_event("t", "old", KAP_LEVEL_CRITICAL);
    const struct kap_dispatch_delivery v = { .ev = old,
                                             .handler = KAP_STR("h"),
                                             .arrived_ns = kap_clock_mono(&kap_clock_system) - 2 * KAP_HOUR };
    kap_dispatch_send_all(r.d, &v, 1, NULL, 0);
    assert_true(wait_for(&r.given_up, 1));
    assert_int_equal(r.retried, 0);
    send_one(&r, "h", "new", 1);
    assert_true(wait_for(&r.retried, 3));
    assert_int_equal(r.given_up, 1);
    kap_event_unref(old);
    rig_close(&r);
    sink_close(s);
}

/* Ten attempts a second: the first ten at once, the next five take half a second. */
TEST(rate_limit)
{
    struct rig r;
    rig_open(&r, 20 * KAP_MS);
    struct http_sink *s = sink_open(0);
    struct kap_handler_spec spec = { (char *)(uintptr_t) "t",
                                     (char *)(uintptr_t) "h",
                                     (char *)(uintptr_t) "http",
                                     (char *)(uintptr_t) "",
                                     .options = json_pack("{s:i,s:i}", "port", s->port, "wait", 0),
                                     .rate_limit = 10,
                                     .concurrency = 1 };
    struct kap_error err;
    assert_int_equal(kap_topics_put_handler(r.topics, &spec, &err), KAP_OK);
    json_decref(spec.options);
    const int64_t start = kap_clock_mono(&kap_clock_system);
    for (uint64_t i = 0; i < 15; i++)
        send_one(&r, "h", i % 2 ? "a" : "b", i);
    assert_true(wait_for(&r.sent, 15));
    const int64_t took = kap_clock_mono(&kap_clock_system) - start;
    assert_true(took >= 450 * KAP_MS);
    assert_true(is_in_time(took, 5 * KAP_S));
    rig_close(&r);
    sink_close(s);
}

TEST(cancelled_deliveries_are_not_made)
{
    struct rig r;
    rig_open(&r, 100 * KAP_MS);
    struct http_sink *s = sink_open(0);
    s->status = 503;
    define(&r, "h", "http", s->port, 0);
    struct kap_event *a = sample_event("t", "x", KAP_LEVEL_CRITICAL), *b = sample_event("t", "x", KAP_LEVEL_OK);
    a->sequence = 1;
    b->sequence = 2;
    kap_dispatch_send(r.d, a, KAP_STR("h"), 0);
    kap_dispatch_send(r.d, b, KAP_STR("h"), 0);
    assert_true(wait_for(&r.retried, 1));
    for (int i = 0; i < 20000 && !kap_dispatch_cancel(r.d, a, KAP_STR("h")); i++)
        usleep(1000);
    assert_false(kap_dispatch_cancel(r.d, a, KAP_STR("h")));
    s->status = 200;
    assert_true(wait_for(&r.sent, 1));
    assert_int_equal(s->n, 1);
    assert_string_equal(s->bodies[0], "x 2");
    kap_event_unref(a);
    kap_event_unref(b);
    rig_close(&r);
    sink_close(s);
}

/* A member that leads again queues its deliveries anew, and may not have read yet that an attempt has failed. */
TEST(a_delivery_that_is_queued_again_between_attempts_is_made_once)
{
    struct rig r;
    rig_open(&r, 100 * KAP_MS);
    struct http_sink *s = sink_open(0);
    s->status = 503;
    define(&r, "h", "http", s->port, 0);
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_CRITICAL);
    ev->sequence = 1;
    kap_dispatch_send(r.d, ev, KAP_STR("h"), 0);
    assert_true(wait_for(&r.retried, 1));
    kap_dispatch_send(r.d, ev, KAP_STR("h"), 0);
    send_one(&r, "h", "x", 2);
    s->status = 200;
    assert_true(wait_for(&r.sent, 2));
    assert_string_equal(s->bodies[0], "x 1");
    assert_string_equal(s->bodies[1], "x 2");
    kap_event_unref(ev);
    rig_close(&r);
    sink_close(s);
}

/* An event that follows from the end of an attempt is queued late, but is sent first. */
TEST(order_across_event_ids)
{
    struct rig r;
    rig_open_still(&r, true);
    struct http_sink *s = sink_open(0);
    define(&r, "h", "http", s->port, 0);
    struct kap_event *ev[3];
    for (int i = 0; i < 3; i++) {
        ev[i] = sample_event("t", i < 2 ? "a" : "b", KAP_LEVEL_CRITICAL);
        ev[i]->sequence = (uint64_t)i;
    }
    kap_dispatch_send(r.d, ev[0], KAP_STR("h"), 1);
    kap_dispatch_send(r.d, ev[2], KAP_STR("h"), 3);
    assert_true(wait_for(&r.sent, 1));
    kap_dispatch_send(r.d, ev[1], KAP_STR("h"), 2);
    for (int i = 0; i < 3; i++) {
        assert_true(wait_for(&r.sent, i + 1));
        kap_dispatch_send_all(r.d, NULL, 0, &(struct kap_dispatch_outcome){ .ev = ev[i], .handler = KAP_STR("h") }, 1);
    }
    assert_string_equal(s->bodies[0], "a 0");
    assert_string_equal(s->bodies[1], "a 1");
    assert_string_equal(s->bodies[2], "b 2");
    for (int i = 0; i < 3; i++)
        kap_event_unref(ev[i]);
    rig_close(&r);
    sink_close(s);
}

/* During the first attempt further events are queued. They are then sent in one attempt, and each has its own
 * verdict. */
TEST(waiting_events_are_combined)
{
    struct rig r;
    rig_open(&r, 20 * KAP_MS);
    define(&r, "h", "many", 0, 0);
    is_held = true;
    send_one(&r, "h", "first", 0);
    assert_true(wait_for(&calls, 1));
    for (int i = 0; i < 40; i++) {
        char id[16];
        snprintf(id, sizeof id, i == 7 ? "bad" : "id%d", i);
        send_one(&r, "h", id, 0);
    }
    is_held = false;
    assert_true(wait_for(&r.sent, 40));
    assert_true(wait_for(&r.given_up, 1));
    assert_int_equal(calls, 2);
    assert_int_equal(together[1], 40);
    assert_string_equal(r.error, "not this one");
    rig_close(&r);
}

static void send_at(struct rig *r, const char *id, uint64_t order)
{
    struct kap_event *ev = sample_event("t", id, KAP_LEVEL_CRITICAL);
    kap_dispatch_send(r->d, ev, KAP_STR("many"), order);
    kap_event_unref(ev);
}

/* The second event of "a" is queued when the first one is delivered; "b" and "c" have later positions. An announced
 * event that is not queued, as another member delivers it, delays the others for a short time only. */
TEST(events_are_sent_in_order)
{
    struct rig r;
    rig_open_still(&r, false);
    define(&r, "many", "many", 0, 0);
    memset(taken, 0, sizeof taken);
    for (uint64_t order = 1; order <= 6; order++)
        kap_dispatch_announce(r.d, &(struct kap_dispatch_position){ KAP_STR("t"), KAP_STR("many"), order }, 1);
    send_at(&r, "b", 3);
    send_at(&r, "a", 1);
    assert_true(wait_for(&r.sent, 1));
    send_at(&r, "c", 4);
    assert_string_equal(taken, "a");
    send_at(&r, "a", 2);
    assert_true(wait_for(&r.sent, 4));
    assert_string_equal(taken, "aabc");
    send_at(&r, "d", 6);
    assert_string_equal(taken, "aabc");
    still_ns += KAP_S;
    send_at(&r, "e", 7);
    assert_true(wait_for(&r.sent, 6));
    assert_string_equal(taken, "aabcde");
    rig_close(&r);
}

static const struct kap_reachability_rule none;

static void begin_asking(struct rig *r)
{
    rig_open(r, 20 * KAP_MS);
    define(r, "h", "asks", 0, 0);
    at_endpoint = left = stopped = 0;
    goes_on = false;
}

/* A delivery that is cancelled during the connection is not sent and not reported. */
TEST(attempts_can_be_cancelled_before_sending)
{
    struct rig r;
    begin_asking(&r);
    struct kap_event *ev = sample_event("t", "a", KAP_LEVEL_CRITICAL);
    kap_dispatch_send(r.d, ev, KAP_STR("h"), 0);
    assert_true(wait_for(&at_endpoint, 1));
    assert_true(kap_dispatch_cancel(r.d, ev, KAP_STR("h")));
    assert_false(kap_dispatch_cancel(r.d, ev, KAP_STR("h")));
    send_one(&r, "h", "a", 1);
    goes_on = true;
    assert_true(wait_for(&r.sent, 1)); /* the next one */
    assert_int_equal(stopped, 1);
    assert_int_equal(left, 1);
    assert_int_equal(r.retried, 0);
    /* A delivery that is cancelled and queued again during an attempt continues with that attempt. */
    goes_on = false;
    kap_dispatch_send(r.d, ev, KAP_STR("h"), 0);
    assert_true(wait_for(&at_endpoint, 3));
    assert_true(kap_dispatch_cancel(r.d, ev, KAP_STR("h")));
    kap_dispatch_send(r.d, ev, KAP_STR("h"), 0);
    goes_on = true;
    assert_true(wait_for(&r.sent, 2));
    assert_int_equal(left, 2);
    kap_event_unref(ev);
    rig_close(&r);
}

TEST(no_event_is_sent_without_a_lease)
{
    struct rig r;
    begin_asking(&r);
    send_one(&r, "h", "a", 0);
    assert_true(wait_for(&at_endpoint, 1));
    kap_dispatch_set_lease(r.d, 0, &none);
    goes_on = true;
    assert_true(wait_for(&stopped, 1));
    assert_int_equal(left, 0);
    kap_dispatch_set_lease(r.d, INT64_MAX, &none);
    assert_true(wait_for(&r.sent, 1));
    assert_int_equal(r.retried, 0);
    rig_close(&r);
}

static bool allow_only_first_request(void *nrequests)
{
    return ++*(int *)nrequests == 1;
}

/* An acknowledged incident is replaced by two requests. The lease ends between them. */
TEST(the_event_follows_the_closing_of_its_incident_without_a_lease)
{
    struct http_sink *sink = sink_open(0);
    struct kap_event *ev = sample_event("t", "a", KAP_LEVEL_CRITICAL);
    int nrequests = 0;
    const struct kap_handler_env env = { .may_send = allow_only_first_request, .attempt = &nrequests };
    const struct options options = { .port = sink->port };
    struct kap_http_send *send;
    struct kap_error err;
    assert_int_equal(kap_http_send_new(&http_type, &options, &env, ev, NULL, &send, &err), KAP_OK);
    send->event_request = send->out;
    send->closing = KAP_CLOSING_RUNS;
    assert_true(kap_http_send_again(send, &http_type, curl_easy_perform(send->easy)));
    assert_int_equal(curl_easy_perform(send->easy), CURLE_OK);
    assert_true(sink_wait(sink, 2));
    assert_true(send->is_late);
    kap_http_send_free(send);
    kap_event_unref(ev);
    sink_close(sink);
}

/* Other members are unreachable: the event is sent when the endpoint has been reachable for some time. */
TEST(isolated_members_wait_for_a_stable_network)
{
    struct rig r;
    rig_open_still(&r, false);
    const struct kap_reachability_rule caution = { 20 * KAP_MS, still_ns };
    kap_dispatch_set_lease(r.d, INT64_MAX, &caution);
    struct http_sink *s = sink_open(0);
    define(&r, "h", "http", s->port, 0);
    send_one(&r, "h", "a", 0);
    for (int i = 0; i < 10000 && !sink_connected(s); i++)
        usleep(1000);
    assert_true(sink_connected(s) > 0);
    int steps = 0;
    for (; steps < 1000 && r.sent == 0; steps++) {
        still_ns += KAP_MS;
        usleep(5000);
    }
    assert_in_range(steps, 20, 999);
    assert_true(sink_connected(s) > 1); /* The first connection was not used for the event. */
    assert_int_equal(sink_count(s), 1);
    assert_int_equal(r.retried, 0);
    rig_close(&r);
    sink_close(s);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
