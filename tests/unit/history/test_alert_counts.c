/* What tasks have alerted is known after a start, however much of the history is gone. */
#include "test.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "history/alert_counts.h"

#define DAY (24 * KAP_HOUR)
#define NOW (20000 * DAY + KAP_HOUR)

struct parts {
    struct kap_buf all[16];
    size_t n;
};

static void keep(void *ctx, struct kap_str part)
{
    struct parts *p = ctx;
    kap_buf_add(&p->all[p->n++], part);
}

struct found {
    struct kap_str task;
    struct kap_history_task past;
    size_t n;
};

static void find(void *ctx, const struct kap_history_task *p)
{
    struct found *f = ctx;
    if (kap_str_eq(p->task, f->task))
        f->past = *p;
    f->n++;
}

TEST(numbers_outlive_the_history)
{
    struct kap_alert_counts *p = kap_alert_counts_new();
    struct parts parts = { .n = 0 };
    char name[16];
    for (int i = 0; i < 1200; i++) { /* several parts */
        snprintf(name, sizeof name, "task-%d", i);
        kap_alert_counts_add_change(p, kap_str(name), KAP_LEVEL_CRITICAL, NOW - 9 * DAY, 0);
        kap_alert_counts_add_change(p, kap_str(name), KAP_LEVEL_WARNING, NOW - DAY, 0);
        kap_alert_counts_add_change(p, kap_str(name), KAP_LEVEL_OK, NOW, KAP_MINUTE);
        kap_alert_counts_add_message(p, kap_str(name), NOW - DAY);
        kap_alert_counts_add_message(p, kap_str(name), NOW);
    }
    kap_alert_counts_write(p, NOW, keep, &parts);
    kap_alert_counts_free(p);
    assert_int_equal(parts.n, 3);

    /* As a start reads: what came after, then the parts, the latest first. */
    p = kap_alert_counts_new();
    kap_alert_counts_add_change(p, KAP_STR("task-7"), KAP_LEVEL_INFO, NOW + KAP_MINUTE, 0);
    assert_true(kap_alert_counts_read(p, kap_buf_str(&parts.all[2])));
    assert_true(kap_alert_counts_read(p, kap_buf_str(&parts.all[1])));
    assert_false(kap_alert_counts_read(p, kap_buf_str(&parts.all[0])));
    struct found f = { .task = KAP_STR("task-7") };
    kap_alert_counts_each(p, find, &f);
    assert_int_equal(f.n, 1200);
    assert_int_equal(f.past.alerts, 3);
    assert_int_equal(f.past.last_ns, NOW + KAP_MINUTE);
    uint32_t alerts = 0, brief = 0, messages = 0;
    for (size_t i = 0; i < KAP_HISTORY_DAYS; i++) {
        alerts += f.past.days[i].number > NOW / DAY - KAP_HISTORY_DAYS ? f.past.days[i].alerts : 0;
        brief += f.past.days[i].brief;
        messages += f.past.days[i].messages;
    }
    assert_int_equal(alerts, 2); /* of this week */
    assert_int_equal(brief, 1);
    assert_int_equal(messages, 2);
    kap_alert_counts_free(p);
    for (size_t i = 0; i < parts.n; i++)
        kap_buf_done(&parts.all[i]);
}

TEST(what_was_known_before_is_an_alert)
{
    struct kap_alert_counts *p = kap_alert_counts_new();
    struct found f = { .task = KAP_STR("old") };
    kap_alert_counts_add_existing(p, KAP_STR("old"), NOW - 100 * DAY);
    kap_alert_counts_add_existing(p, KAP_STR("old"), NOW - 200 * DAY);
    kap_alert_counts_add_existing(p, KAP_STR(""), NOW); /* an event that no task made */
    kap_alert_counts_each(p, find, &f);
    assert_int_equal(f.n, 1);
    assert_int_equal(f.past.alerts, 1);
    assert_int_equal(f.past.last_ns, NOW - 100 * DAY);
    assert_false(kap_alert_counts_is_save_due(p, NOW));
    assert_true(kap_alert_counts_is_save_due(p, NOW + 2 * DAY));
    kap_alert_counts_free(p);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
