/* The number of messages to people when many alerts arrive at once. */
#include "alerts/state/sample.h"

#include "alerts/notify/dispatcher/burst.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "test.h"

#include <stdarg.h>

enum { LIMIT = 3, ALERTS_MAX = 1000 };

struct world {
    struct kap_burst burst;
    int64_t waiting[ALERTS_MAX], now_ns;
    size_t first, n, messages, singles;
    int64_t longest_ns; /* from an alert to its message */
};

/* Sends the messages that may be sent until then. */
static void run_until(struct world *w, int64_t until_ns)
{
    while (w->first < w->n) {
        size_t take;
        const int64_t oldest_ns = w->waiting[w->first],
                      at_ns = kap_burst_next(&w->burst, LIMIT, w->n - w->first, oldest_ns, w->now_ns, &take);
        if (at_ns > until_ns)
            break;
        if (at_ns > w->now_ns) {
            w->now_ns = at_ns; /* further alerts may have arrived until then */
            continue;
        }
        kap_burst_note_sent(&w->burst, take, oldest_ns, w->now_ns);
        w->longest_ns = KAP_MAX(w->longest_ns, w->now_ns - oldest_ns);
        w->first += take;
        w->messages++;
        w->singles += take == 1;
    }
    w->now_ns = until_ns;
}

static struct world send(size_t alerts, int64_t every_ns)
{
    struct world w = { .now_ns = KAP_HOUR };
    for (size_t i = 0; i < alerts; i++) {
        run_until(&w, w.now_ns + every_ns);
        w.waiting[w.n++] = w.now_ns;
    }
    run_until(&w, w.now_ns + KAP_HOUR);
    assert_int_equal(w.first, alerts);
    return w;
}

TEST(number_of_messages)
{
    const struct world one = send(1, KAP_S), few = send(3, KAP_MS), rare = send(100, KAP_MINUTE),
                       second = send(200, 5 * KAP_MS), minute = send(200, 300 * KAP_MS);
    assert_int_equal(one.messages, 1);
    assert_true(one.longest_ns <= KAP_S);
    assert_int_equal(few.singles, 3);
    assert_int_equal(rare.singles, 100);
    assert_true(rare.longest_ns <= KAP_S);
    assert_int_equal(second.messages, 1);
    assert_in_range(minute.messages, 3, 6);
    assert_true(minute.longest_ns <= 41 * KAP_S);
}

TEST(summary_lists_the_alerts)
{
    struct kap_event *events[12];
    for (size_t i = 0; i < KAP_COUNT(events); i++) {
        KAP_AUTO_FREE char *id = kap_asprintf("web-%zu<b>", i);
        events[i] = sample_event("t", id, i ? KAP_LEVEL_CRITICAL : KAP_LEVEL_OK);
    }
    struct kap_event *few = kap_burst_summary(events, 2, KAP_STR(""), false),
                     *all = kap_burst_summary(events, KAP_COUNT(events), KAP_STR("ping: 12 hosts in <ams>"), false);
    assert_true(kap_str_is(few->message, "2 alerts (1 CRITICAL, 1 OK): web-0<b>, web-1<b>"));
    assert_non_null(memmem(all->message.p, all->message.n, " and 2 more", 11));
    assert_true(kap_str_has_prefix(all->message, KAP_STR("ping: 12 hosts in <ams>. 12 alerts (11 CRITICAL, 1 OK): ")));
    assert_null(memmem(all->details.p, all->details.n, "<b>", 3));
    assert_int_equal(all->level, KAP_LEVEL_CRITICAL);
    kap_event_unref(few);
    kap_event_unref(all);
    for (size_t i = 0; i < KAP_COUNT(events); i++)
        kap_event_unref(events[i]);
}

TEST(only_a_worse_alert_ends_the_pause)
{
    struct kap_burst burst = { 0 };
    struct kap_event ev = { .task = KAP_STR("disk"), .level = KAP_LEVEL_WARNING };
    size_t n;
    (void)kap_burst_should_send_alone(&burst, &ev, false, KAP_S);
    kap_burst_note_sent(&burst, 5, KAP_S, 2 * KAP_S);
    assert_false(kap_burst_should_send_alone(&burst, &ev, false, 3 * KAP_S));
    assert_int_equal(kap_burst_next(&burst, LIMIT, 1, 3 * KAP_S, 3 * KAP_S, &n), 12 * KAP_S);
    ev.level = KAP_LEVEL_CRITICAL;
    assert_false(kap_burst_should_send_alone(&burst, &ev, true, 5 * KAP_S));
    assert_int_equal(kap_burst_next(&burst, LIMIT, 2, 3 * KAP_S, 5 * KAP_S, &n), 5 * KAP_S);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
