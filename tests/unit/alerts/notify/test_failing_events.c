/* Events with failed deliveries are listed until these have ended. */
#include "test.h"

#include "alerts/notify/dispatcher/failing_events.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

static struct kap_event *event(uint64_t key)
{
    struct kap_event *ev = kap_event_new();
    ev->topic = KAP_STR("t");
    ev->key[0] = key;
    return ev;
}

TEST(events_are_listed_until_delivered)
{
    struct kap_failing *f = kap_failing_new();
    struct kap_event *a = event(1), *b = event(2);
    const struct kap_str t = KAP_STR("t"), post = KAP_STR("post"), mail = KAP_STR("mail");
    int64_t since_ns = 0;
    kap_failing_add(f, a, post, 5 * KAP_S);
    kap_failing_add(f, a, post, 20 * KAP_S);
    kap_failing_add(f, a, mail, 7 * KAP_S);
    kap_failing_add(f, b, post, 9 * KAP_S);
    assert_int_equal(kap_failing_count(f, t, post, 30 * KAP_S, &since_ns), 2);
    assert_int_equal(since_ns, 5 * KAP_S);
    kap_failing_end(f, a->key, post);
    assert_int_equal(kap_failing_count(f, t, post, 30 * KAP_S, &since_ns), 1);
    assert_int_equal(since_ns, 9 * KAP_S);
    assert_int_equal(kap_failing_count(f, t, mail, 30 * KAP_S, &since_ns), 1);
    assert_int_equal(kap_failing_count(f, KAP_STR("other"), mail, 30 * KAP_S, &since_ns), 0);
    assert_int_equal(kap_failing_count(f, t, post, 10 * KAP_MINUTE, &since_ns),
                     0); /* expired without a further failure */
    kap_failing_end(f, b->key, KAP_STR(""));
    kap_failing_end(f, b->key, KAP_STR(""));
    assert_int_equal(kap_failing_count(f, t, post, 30 * KAP_S, &since_ns), 0);
    kap_event_unref(a);
    kap_event_unref(b);
    kap_failing_free(f);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
