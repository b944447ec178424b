/* Numbers and texts in messages; and a core that receives random bytes. */
#include "protocol/replicated_log/impl.h"
#include "protocol/replicated_log/wire.h"
#include "test.h"

#include "base/memory/mem.h"
#include "base/numbers/random.h"

TEST(what_is_written_is_read)
{
    const uint64_t numbers[] = { 0, 1, 127, 128, 16384, UINT64_MAX };
    const int64_t signed_numbers[] = { 0, -1, 1, INT64_MIN, INT64_MAX };
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    for (size_t i = 0; i < KAP_COUNT(numbers); i++)
        put_number(&b, numbers[i]);
    for (size_t i = 0; i < KAP_COUNT(signed_numbers); i++)
        put_signed(&b, signed_numbers[i]);
    put_word(&b, 42);
    put_text(&b, KAP_STR("topic"));
    struct reader r = { .in = kap_buf_str(&b) };
    for (size_t i = 0; i < KAP_COUNT(numbers); i++)
        assert_true(get_number(&r) == numbers[i]);
    for (size_t i = 0; i < KAP_COUNT(signed_numbers); i++)
        assert_true(get_signed(&r) == signed_numbers[i]);
    assert_int_equal(get_word(&r), 42);
    STR_EQ(get_text(&r), "topic");
    assert_false(r.bad);
    assert_int_equal(r.in.n, 0);
}

TEST(what_ends_too_early_is_bad)
{
    struct reader r = { .in = KAP_STR("\x05hell") };
    assert_int_equal(get_text(&r).n, 0);
    assert_true(r.bad);
    struct reader endless = { .in = KAP_STR("\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff") };
    get_number(&endless);
    assert_true(endless.bad);
}

/* ---- random bytes ---- */

static int64_t no_time(void *ctx)
{
    return 1;
}
static void no_send(void *ctx, struct kap_str member, struct kap_str bytes)
{
    struct kap_buf *sent = ctx;
    kap_buf_reset(sent);
    kap_buf_add(sent, bytes);
}
static void no_notice(void *ctx, const struct kap_replog_notice *n)
{
}
static void *no_accept(void *ctx, const struct kap_replog_event *ev, struct kap_replog_handlers *ret)
{
    return NULL;
}
static void no_state_set(void *ctx, struct kap_str topic, struct kap_str id, struct kap_str blob)
{
}
static bool no_state_get(void *ctx, struct kap_str topic, struct kap_str id, struct kap_buf *ret)
{
    return false;
}
static void no_topic_drop(void *ctx, struct kap_str topic)
{
}
static void no_store(void *ctx, const struct kap_replog_store *op)
{
}

/* Messages with a valid header and random parts: each is refused or harmless. */
TEST(a_core_survives_rubbish)
{
    const struct kap_clock clock = { no_time, no_time, NULL };
    KAP_AUTO_BUF struct kap_buf sent = { 0 };
    const struct kap_replog_io io = { .send = no_send,
                                      .send_ctx = &sent,
                                      .accept = no_accept,
                                      .notice = no_notice,
                                      .state_get = no_state_get,
                                      .state_set = no_state_set,
                                      .topic_drop = no_topic_drop,
                                      .store = no_store,
                                      .ctx = &sent };
    const struct kap_replog_config a = { .self = KAP_STR("a"), .clock = &clock, .seed = 1 };
    const struct kap_replog_config b = { .self = KAP_STR("b"), .clock = &clock, .seed = 2 };
    const struct kap_member_life members[] = { { KAP_STR("a"), KAP_LIFE_ALIVE }, { KAP_STR("b"), KAP_LIFE_ALIVE } };
    struct kap_replog *cores[] = { kap_replog_new(&a, &io), kap_replog_new(&b, &io) };
    struct kap_random random;
    kap_random_seed(&random, 7);
    for (int i = 0; i < 2; i++)
        kap_replog_set_members(cores[i], members, 2);
    for (int i = 0; i < 6; i++) { /* they learn each other's process */
        kap_replog_tick(cores[i % 2]);
        kap_replog_receive(cores[!(i % 2)], members[i % 2].id, kap_buf_str(&sent));
    }
    KAP_AUTO_BUF struct kap_buf message = { 0 };
    for (int i = 0; i < 20000; i++) {
        kap_buf_reset(&message);
        kap_buf_add(&message, kap_buf_str(&sent));
        for (uint64_t n = kap_random_below(&random, 6); n > 0 && message.n; n--)
            message.p[kap_random_below(&random, message.n)] = (char)kap_random_u64(&random);
        for (uint64_t n = kap_random_below(&random, 60); n > 0; n--)
            kap_buf_addc(&message, (char)kap_random_below(&random, kap_random_below(&random, 2) ? 16 : 256));
        kap_replog_receive(cores[0], KAP_STR("b"), kap_buf_str(&message));
    }
    assert_int_not_equal(kap_replog_stats(cores[0]).bad_messages, 0);
    assert_int_equal(kap_replog_stats(cores[0]).pending, 0);
    for (int i = 0; i < 2; i++)
        kap_replog_free(cores[i]);
}

/* --- Random parts, and the invariants --- */

static int64_t read_time(void *now_ns)
{
    return *(const int64_t *)now_ns;
}

static void *accept_for_pager(void *ctx, const struct kap_replog_event *ev, struct kap_replog_handlers *ret)
{
    kap_replog_add_handler(ret, KAP_STR("pager"));
    return NULL;
}

static void *decode_anything(void *ctx, const struct kap_replog_event *ev)
{
    return ctx;
}

static void no_release(void *ctx, void *decoded)
{
}

static void no_deliver(void *ctx, const struct kap_replog_event *ev, struct kap_str handler)
{
}

static bool withdraw_always(void *ctx, const struct kap_replog_event *ev, struct kap_str handler)
{
    return true;
}

static struct kap_replog_event no_latest_event(void *ctx, struct kap_str topic, struct kap_str id)
{
    return (struct kap_replog_event){ 0 };
}

static void no_encode(void *ctx, const struct kap_replog_event *ev, struct kap_buf *ret)
{
    kap_buf_addc(ret, 'e');
}

/* Two members. The messages of each go straight to the other one. */
static struct kap_replog *pair[2];

static void send_to_other(void *ctx, struct kap_str member, struct kap_str bytes)
{
    const int to = member.p[0] - 'a';
    kap_replog_receive(pair[to], kap_str(to ? "a" : "b"), bytes);
}

/* Queues a part whose fields are mostly 0 or 1. Most such parts can be read, and refer to the same few events. */
static void queue_random_part(struct kap_replog *from, struct kap_random *random)
{
    KAP_AUTO_BUF struct kap_buf bytes = { 0 };
    const enum part part = kap_random_below(random, 4) ? (enum part)(1 + kap_random_below(random, PART_RETRACTED))
                                                       : PART_LOG_ENTRY;
    if (part == PART_LOG_ENTRY) {
        put_number(&bytes, from->peers[0].contact.status.last_index + 1);
        kap_buf_addc(&bytes, (char)(1 + kap_random_below(random, LOG_RESPONSE)));
    }
    const uint64_t rarity = 2 + kap_random_below(random, 30);
    for (uint64_t n = kap_random_below(random, 120); n > 0; n--)
        kap_buf_addc(&bytes, (char)(kap_random_below(random, rarity) ? 0 : kap_random_below(random, 3)));
    link_add_part(&from->peers[0], part, kap_buf_str(&bytes));
}

/* Each tick asserts the invariants of the log, in builds that have assertions. */
TEST(no_part_of_another_member_violates_an_invariant)
{
    int64_t now_ns = KAP_HOUR;
    const struct kap_clock clock = { read_time, read_time, &now_ns };
    const struct kap_replog_io io = { .send = send_to_other,
                                      .encode = no_encode,
                                      .accept = accept_for_pager,
                                      .decode = decode_anything,
                                      .latest_event = no_latest_event,
                                      .release = no_release,
                                      .deliver = no_deliver,
                                      .withdraw = withdraw_always,
                                      .state_get = no_state_get,
                                      .state_set = no_state_set,
                                      .topic_drop = no_topic_drop,
                                      .store = no_store,
                                      .notice = no_notice,
                                      .ctx = &now_ns };
    const struct kap_member_life members[] = { { KAP_STR("a"), KAP_LIFE_ALIVE }, { KAP_STR("b"), KAP_LIFE_ALIVE } };
    uint64_t nviews = 0, naccepted = 0;
    for (uint64_t seed = 1; seed <= 100; seed++) {
        struct kap_random random;
        kap_random_seed(&random, seed);
        for (int i = 0; i < 2; i++) {
            const struct kap_replog_config config = {
                .self = members[i].id, .clock = &clock, .seed = 2 * seed + (uint64_t)i, .persist_states = true
            };
            pair[i] = kap_replog_new(&config, &io);
            kap_replog_set_members(pair[i], members, 2);
        }
        for (int step = 0; step < 1000; step++, now_ns += 20 * KAP_MS) {
            queue_random_part(pair[step % 2], &random);
            kap_replog_tick(pair[step % 2]);
        }
        for (int i = 0; i < 2; i++) {
            nviews += kap_replog_stats(pair[i]).views;
            naccepted += kap_replog_stats(pair[i]).counted;
            kap_replog_free(pair[i]);
        }
    }
    assert_true(nviews > 500 && naccepted > 500);
}

/* --- Parts and entries that name handlers --- */

static const struct kap_replog_event sample = {
    .key = { 1, 2 }, .topic = { "t", 1 }, .id = { "x", 1 }, .encoded = { "e", 1 }
};

/* Returns a member that follows the process of `leader`. */
static struct kap_replog *new_follower(const struct peer *leader)
{
    static const struct kap_clock clock = { no_time, no_time, NULL };
    const struct kap_replog_io io = { .accept = no_accept, .notice = no_notice, .store = no_store };
    struct kap_replog *d = kap_replog_new(&(struct kap_replog_config){ .self = KAP_STR("b"), .clock = &clock }, &io);
    d->view.role = ROLE_FOLLOWER;
    d->view.leader = leader->contact.process;
    return d;
}

TEST(a_follower_repeats_the_whole_result_of_an_ended_delivery)
{
    struct peer leader = { .contact.process = 7 };
    struct kap_replog *d = new_follower(&leader);
    kap_replog_load_event(d, &sample, KAP_STR(""), &KAP_STR("pager"), 1);
    d->pending.oldest->deliveries[0].has_ended = d->pending.oldest->deliveries[0].was_given_up = true;
    KAP_AUTO_BUF struct kap_buf request = { 0 };
    put_key(&request, sample.key);
    put_text(&request, KAP_STR("pager"));
    replog_dispatch_part(d, &leader, PART_DELIVER, kap_buf_str(&request));

    struct reader sent = { .in = kap_buf_str(&leader.link.out) };
    assert_int_equal(get_number(&sent), PART_DELIVERED);
    struct reader result = { .in = get_text(&sent) };
    assert_int_equal(get_key(&result).lo, sample.key.lo);
    STR_EQ(get_text(&result), "pager");
    assert_int_equal(get_number(&result), true);
    assert_false(result.bad);
    kap_buf_done(&leader.link.out);
    kap_replog_free(d);
}

enum { MANY_HANDLERS = 300 };

static const char *name_handler(struct kap_replog *d, size_t number)
{
    KAP_AUTO_FREE char *name = kap_asprintf("handler%zu", number);
    return intern_handler(d, kap_str(name));
}

TEST(a_follower_keeps_all_handlers_of_an_event)
{
    const struct peer leader = { .contact.process = 7 };
    struct kap_replog *d = new_follower(&leader);
    KAP_AUTO_BUF struct kap_buf entry = { 0 };
    put_number(&entry, d->log.last + 1);
    kap_buf_addc(&entry, LOG_EVENT);
    put_event(&entry, &sample, &(struct event_report){ .output_id.n = 1 });
    put_word(&entry, leader.contact.process);
    put_number(&entry, 0); /* The serial number of the offer. */
    put_number(&entry, MANY_HANDLERS);
    for (size_t i = 0; i < MANY_HANDLERS; i++)
        put_text(&entry, kap_str(name_handler(d, i)));
    put_text(&entry, KAP_STR("")); /* The note. */
    log_on_entry(d, &leader, kap_buf_str(&entry));
    assert_non_null(d->pending.oldest);
    assert_int_equal(d->pending.oldest->ndeliveries, MANY_HANDLERS);
    kap_replog_free(d);
}

TEST(a_stored_event_keeps_all_its_handlers)
{
    struct kap_replog *d = new_follower(&(struct peer){ 0 });
    struct kap_str handlers[MANY_HANDLERS];
    for (size_t i = 0; i < MANY_HANDLERS; i++)
        handlers[i] = kap_str(name_handler(d, i));
    kap_replog_load_event(d, &sample, KAP_STR(""), handlers, MANY_HANDLERS);
    assert_int_equal(d->pending.oldest->ndeliveries, MANY_HANDLERS);
    kap_replog_free(d);
}

TEST(a_joining_member_may_have_delivered_to_many_handlers)
{
    struct kap_replog *d = new_follower(&(struct peer){ 0 });
    const char *handlers[MANY_HANDLERS];
    for (size_t i = 0; i < MANY_HANDLERS; i++)
        handlers[i] = name_handler(d, i);
    struct pending_event *e = pending_new(d, NULL, &sample, &(struct event_report){ 0 }, 0, handlers, MANY_HANDLERS);
    d->view.role = ROLE_LEADER;
    lead_drop_deliveries(d, e, handlers, 1);
    assert_int_equal(e->nremaining, 1);
    assert_int_equal(e->deliveries[0].state, DELIVERY_WAITING);
    kap_replog_free(d);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
