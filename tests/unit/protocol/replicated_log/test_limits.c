/* Goes just past the limits of waiting commands and of pending events. What is beyond them is refused, nothing that was
 * accepted is lost, changes of level still have room, and the member recovers by itself. */
#include "protocol/replicated_log/replog.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "soak.h"
#include "test.h"

enum { COMMANDS = 100000, EVENTS = 1000000, CRITICAL = 3 };

/* The driver of one member. It begins deliveries, and leaves it to the test to end them. */
struct driver {
    struct kap_replog *replog;
    struct kap_clock clock;
    int64_t now_ns;
    struct kap_replog_key *delivering;
    size_t ndelivering, cap;
    size_t nchanges; /* The number of begun deliveries whose event changes a level. */
};

static int64_t read_clock(void *driver)
{
    return ((const struct driver *)driver)->now_ns;
}

static void *accept_for_pager(void *ctx, const struct kap_replog_event *ev, struct kap_replog_handlers *ret)
{
    kap_replog_add_handler(ret, KAP_STR("pager"));
    return ev->decoded;
}

static void encode_event(void *ctx, const struct kap_replog_event *ev, struct kap_buf *ret)
{
    kap_buf_addc(ret, 'e');
}

static void *decode_event(void *ctx, const struct kap_replog_event *ev)
{
    return ctx;
}

static struct kap_replog_event find_no_event(void *ctx, struct kap_str topic, struct kap_str id)
{
    return (struct kap_replog_event){ 0 };
}

static void release_nothing(void *ctx, void *decoded)
{
}

static void begin_delivery(void *driver, const struct kap_replog_event *ev, struct kap_str handler)
{
    struct driver *d = driver;
    KAP_GROW(d->delivering, d->cap, d->ndelivering + 1);
    d->delivering[d->ndelivering++] = ev->key;
    d->nchanges += kap_str_is(ev->id, "new");
}

static void ignore_store(void *ctx, const struct kap_replog_store *op)
{
}

static void ignore_notice(void *ctx, const struct kap_replog_notice *notice)
{
}

static void open_driver(struct driver *d, size_t max_pending)
{
    *d = (struct driver){ .clock = { read_clock, read_clock, d }, .now_ns = KAP_S };
    const struct kap_replog_io io = { .accept = accept_for_pager,
                                      .encode = encode_event,
                                      .decode = decode_event,
                                      .latest_event = find_no_event,
                                      .release = release_nothing,
                                      .deliver = begin_delivery,
                                      .store = ignore_store,
                                      .notice = ignore_notice,
                                      .ctx = d };
    d->replog = kap_replog_new(
        &(struct kap_replog_config){ .self = KAP_STR("a"), .clock = &d->clock, .max_pending = max_pending }, &io);
}

static void close_driver(struct driver *d)
{
    kap_replog_free(d->replog);
    kap_free(d->delivering);
}

static void become_leader(struct driver *d)
{
    kap_replog_set_members(d->replog, &(struct kap_member_life){ .id = KAP_STR("a") }, 1);
    assert_true(kap_replog_stats(d->replog).leads);
}

/* Submits a critical event of the alert "new", which was OK before, or of the alert "old", which repeats its level. */
static enum kap_status submit_event(struct driver *d, bool is_change)
{
    struct kap_error err;
    d->now_ns += KAP_MS;
    const struct kap_replog_event ev = { .source = { 1, 1 + is_change },
                                         .topic = KAP_STR("cpu"),
                                         .id = kap_str(is_change ? "new" : "old"),
                                         .time_ns = d->now_ns,
                                         .raised_ns = d->now_ns,
                                         .level = CRITICAL,
                                         .previous = is_change ? 0 : CRITICAL,
                                         .decoded = d };
    const enum kap_status status = kap_replog_submit(d->replog, &ev, &err);
    kap_replog_tick(d->replog);
    return status;
}

/* Lets all deliveries succeed, and returns their number. */
static size_t finish_deliveries(struct driver *d)
{
    size_t n = 0;
    for (; d->ndelivering; n++) {
        const struct kap_replog_key key = d->delivering[--d->ndelivering];
        assert_true(kap_replog_report_outcome(d->replog, key, KAP_STR("pager"), KAP_DELIVERY_SENT));
        kap_replog_tick(d->replog);
    }
    return n;
}

TEST(commands_beyond_the_limit_are_refused_until_there_is_a_leader)
{
    struct driver d;
    open_driver(&d, 0);
    for (uint64_t i = 1; i <= COMMANDS; i++)
        assert_int_equal(kap_replog_send_command(d.replog, kap_strn((const char *)&i, sizeof i)), i);
    assert_int_equal(kap_replog_send_command(d.replog, KAP_STR("beyond")), 0);
    become_leader(&d);
    struct kap_str command;
    for (uint64_t i = 1; i <= COMMANDS; i++) {
        assert_true(kap_replog_next_command(d.replog, &command));
        assert_memory_equal(command.p, &i, sizeof i);
        kap_replog_command_done(d.replog);
    }
    assert_false(kap_replog_next_command(d.replog, &command));
    assert_int_equal(kap_replog_send_command(d.replog, KAP_STR("again")), COMMANDS + 1);
    close_driver(&d);
}

TEST(repeated_levels_give_way_to_a_new_alert_until_the_handler_works)
{
    struct driver d;
    const size_t limit = short_or_long(10000, EVENTS);
    open_driver(&d, limit == EVENTS ? 0 : limit);
    become_leader(&d);
    for (size_t i = 0; i < limit; i++)
        assert_int_equal(submit_event(&d, false), KAP_OK);
    assert_int_equal(submit_event(&d, false), KAP_ELIMIT);
    assert_int_equal(submit_event(&d, true), KAP_OK);
    assert_int_equal(d.nchanges, 1);
    assert_int_equal(finish_deliveries(&d), limit + 1);
    assert_int_equal(submit_event(&d, false), KAP_OK);
    close_driver(&d);
}

TEST(changes_of_level_have_twice_the_room)
{
    struct driver d;
    open_driver(&d, 10);
    become_leader(&d);
    for (int i = 0; i < 20; i++)
        assert_int_equal(submit_event(&d, true), KAP_OK);
    assert_int_equal(submit_event(&d, true), KAP_ELIMIT);
    assert_int_equal(finish_deliveries(&d), 20);
    close_driver(&d);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
