/* What clients are answered as a member is removed from its cluster, and how long bodies are kept. All else: tests/sim/feeds.c. */
#include "protocol/forwarding/forwarder.h"
#include "test.h"

#define SELF "00000000-0000-0000-0000-000000000001"
#define OTHER "00000000-0000-0000-0000-000000000002"

struct client {
    int answers;
    bool taken;
};

static int sent;

static void send_write(void *ctx, const char *member, const struct kap_forward_head *head, void *body)
{
    sent++;
}

static struct kap_forward_status asked; /* step 0: nothing */

static void send_status(void *ctx, const char *member, const struct kap_forward_status *status)
{
    asked = *status;
}

static void answer(void *ctx, void *client, bool taken)
{
    struct client *c = client;
    c->answers++;
    c->taken = taken;
}

static int dropped;

static void drop(void *ctx, void *body)
{
    dropped++;
}

static void ignore(void *ctx)
{
}

static const struct kap_forwarder_io io = {
    .write = send_write, .status = send_status, .answer = answer, .drop = drop, .fall_behind = ignore
};

static int64_t run(struct kap_forwarder *f, int64_t now_ns, int64_t for_ns)
{
    for (const int64_t until_ns = now_ns + for_ns; now_ns < until_ns;) {
        kap_forwarder_tick(f, now_ns += KAP_FORWARDER_TICK_NS);
        const struct kap_forward_status agrees = { .step = 1, .your_step = asked.step, .group = 1 };
        if (asked.step)
            kap_forwarder_status_answered(f, OTHER, &agrees, now_ns);
        asked.step = 0;
    }
    return now_ns;
}

TEST(a_removed_member_refuses_writes_that_reach_nobody)
{
    int64_t now_ns = KAP_S;
    struct kap_forwarder *f = kap_forwarder_new(SELF, 1, &io, now_ns);
    const struct kap_member_life other = { .id = KAP_STR(OTHER), .linked = true };
    struct client waits = { 0 }, late = { 0 }, alone = { 0 };
    kap_forwarder_members(f, &other, 1, now_ns);
    now_ns = run(f, now_ns, 6 * KAP_S);
    assert_true(kap_forwarder_ready(f));
    kap_forwarder_write(f, 1, "body", 4, &waits, now_ns);
    assert_int_equal(waits.answers, 0);
    assert_true(kap_forwarder_has_clients(f));
    kap_forwarder_leave(f, now_ns);
    kap_forwarder_members(f, NULL, 0, now_ns);
    assert_int_equal(waits.answers, 1);
    assert_false(waits.taken);
    assert_false(kap_forwarder_has_clients(f));
    kap_forwarder_write(f, 0, "body", 4, &late, now_ns = run(f, now_ns, 60 * KAP_S));
    assert_int_equal(late.answers, 1);
    assert_false(late.taken);

    kap_forwarder_stay(f, now_ns); /* it runs tasks again */
    kap_forwarder_write(f, 0, "body", 4, &alone, now_ns = run(f, now_ns, 6 * KAP_S));
    assert_int_equal(alone.answers, 1);
    assert_true(alone.taken);
    kap_forwarder_free(f);
}

TEST(nothing_is_sent_to_a_member_that_was_removed)
{
    int64_t now_ns = KAP_S;
    struct kap_forwarder *f = kap_forwarder_new(SELF, 1, &io, now_ns);
    const struct kap_member_life other = { .id = KAP_STR(OTHER), .linked = true };
    struct client waits = { 0 };
    kap_forwarder_members(f, &other, 1, now_ns);
    now_ns = run(f, now_ns, 6 * KAP_S);
    sent = 0;
    kap_forwarder_write(f, 1, "body", 4, &waits, now_ns);
    assert_int_equal(sent, 1);
    kap_forwarder_answered(f, OTHER, 1, KAP_FORWARD_REFUSED, now_ns);
    kap_forwarder_members(f, NULL, 0, now_ns);
    (void)run(f, now_ns, 6 * KAP_S);
    assert_int_equal(waits.answers, 1);
    kap_forwarder_free(f);
}

TEST(a_body_is_kept_only_until_the_members_have_it)
{
    int64_t now_ns = KAP_S;
    struct kap_forwarder *f = kap_forwarder_new(SELF, 1, &io, now_ns);
    const struct kap_member_life other = { .id = KAP_STR(OTHER), .linked = true };
    struct client first = { 0 }, second = { 0 };
    kap_forwarder_members(f, &other, 1, now_ns);
    now_ns = run(f, now_ns, 6 * KAP_S);
    dropped = 0;
    kap_forwarder_write(f, 1, "body", 4, &first, now_ns);
    kap_forwarder_answered(f, OTHER, 1, KAP_FORWARD_RESEND, now_ns);
    assert_int_equal(dropped, 0);
    kap_forwarder_answered(f, OTHER, 1, KAP_FORWARD_TAKEN, now_ns);
    assert_int_equal(dropped, 1);
    kap_forwarder_write(f, 0, "no member needs it", 18, &second, now_ns);
    assert_int_equal(dropped, 2);
    kap_forwarder_free(f);
    assert_int_equal(dropped, 2);
}

/* The monotonic clock begins at the boot of the machine. */
TEST(a_member_that_was_never_reached_is_not_waited_for_after_a_boot)
{
    struct kap_forwarder *f = kap_forwarder_new(SELF, 1, &io, KAP_S);
    const struct kap_member_life other = { .id = KAP_STR(OTHER), .silent = true };
    kap_forwarder_members(f, &other, 1, KAP_S);
    assert_false(kap_forwarder_others_live(f, run(f, KAP_S, 6 * KAP_S)));
    kap_forwarder_free(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_removed_member_refuses_writes_that_reach_nobody),
        cmocka_unit_test(nothing_is_sent_to_a_member_that_was_removed),
        cmocka_unit_test(a_body_is_kept_only_until_the_members_have_it),
        cmocka_unit_test(a_member_that_was_never_reached_is_not_waited_for_after_a_boot),
    };
    return RUN_TESTS(tests);
}
