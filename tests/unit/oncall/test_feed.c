/* A schedule as a calendar to subscribe to. */
#include "test.h"

#include "oncall/calendars/calendar.h"
#include "oncall/calendars/feed.h"
#include "base/time/duration.h"
#include "base/memory/mem.h"

#define START_NS (INT64_C(1798761600) * KAP_S) /* 2027-01-01 */
#define DAY_NS (24 * KAP_HOUR)
#define LONG_NAME "äääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääääää"

static struct kap_calendar *subscribe(const struct kap_schedule *s, int64_t now_ns)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const struct kap_duties none = { 0 };
    struct kap_calendar *c;
    struct kap_error err;
    struct kap_calendar_feed feed = kap_feed_begin(&text, s->id, now_ns);
    kap_schedule_each_shift(s, none, none, feed.from_ns, feed.to_ns, kap_feed_add, &feed);
    kap_feed_end(&feed);
    for (const char *line = text.p; *line; line = strstr(line, "\r\n") + 2)
        assert_true(strcspn(line, "\r") <= 75 && (line[1] & 0xc0) != 0x80);
    OK(kap_calendar_read(kap_buf_str(&text), NULL, 0, now_ns + 400 * DAY_NS, &c, &err), &err);
    assert_int_equal(c->nproblems, 0);
    return c;
}

/* The UID of an entry is made of its beginning. */
static void check_days(const char *rotation)
{
    KAP_AUTO_FREE char *text = kap_asprintf("{\"id\":\"" LONG_NAME "\",\"rotations\":[%s]}", rotation);
    json_t *json = json_loads(text, 0, NULL);
    struct kap_schedule *s;
    struct kap_error err;
    OK(kap_schedule_read(json, &s, &err), &err);
    struct kap_calendar *before = subscribe(s, START_NS);
    for (int64_t now_ns = START_NS; now_ns < START_NS + 200 * DAY_NS; now_ns += 61 * KAP_HOUR) {
        struct kap_calendar *c = subscribe(s, now_ns);
        size_t k = 0;
        assert_true(c->v[0].from_ns <= now_ns - 28 * DAY_NS && c->v[c->n - 1].to_ns >= now_ns + 60 * DAY_NS);
        while (k < before->n && before->v[k].from_ns != c->v[0].from_ns)
            k++;
        assert_true(k < before->n);
        for (size_t i = 0; k + i < before->n; i++) {
            assert_int_equal(c->v[i].from_ns, before->v[k + i].from_ns);
            assert_true(i == 0 || c->v[i].from_ns == c->v[i - 1].to_ns);
            STR_EQ(c->labels[c->v[i].label].title, before->labels[before->v[k + i].label].title.p);
        }
        kap_calendar_free(before);
        before = c;
    }
    kap_calendar_free(before);
    kap_schedule_free(s);
    json_decref(json);
}

TEST(shifts_keep_their_beginnings)
{
    check_days("{\"people\":[\"ann\",\"" LONG_NAME "\"],\"change\":\"mon 09:00\"}");
    check_days("{\"people\":[\"ann\",\"ben\"],\"change\":\"mon 09:00\",\"every\":11}");
    check_days("{\"people\":\"ann\"}");
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
