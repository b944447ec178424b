/* What the history of alerts keeps comes back as it was, the newest first; records of earlier versions are read as well. */
#include "storage/dir.h"
#include "test.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "history/blocks.h"

#define NOW (20000 * 24 * KAP_HOUR)
enum { ALERTS = 3000, HOSTS = 40 };

static struct kap_journal *open_journal(void)
{
    struct kap_journal *j;
    struct kap_error err;
    const struct kap_journal_options opts = { .folder = test_dir, .max_bytes = 64 << 20 };
    OK(kap_journal_open(&opts, &j, &err), &err);
    return j;
}

/* The i-th alert: hosts in turn, each with other data. */
struct sample {
    char id[32], message[64];
    struct kap_field fields[2];
    const struct kap_tags *tags;
    const struct kap_sym *topic;
    struct kap_listed_alert alert;
};

static void make(struct sample *s, int i)
{
    snprintf(s->id, sizeof s->id, "host-%d", i % HOSTS);
    snprintf(s->message, sizeof s->message, "%s says %d", s->id, i);
    s->tags = kap_tags_new(&(struct kap_tag){ kap_sym_c("host"), kap_str(s->id) }, 1);
    s->topic = kap_sym_c("main:cpu:alert2");
    s->fields[0] = (struct kap_field){ kap_sym_c("value"), kap_value_f(i * 0.5) };
    s->fields[1] = (struct kap_field){ kap_sym_c("text"), kap_value_s(kap_str(s->message)) };
    s->alert = (struct kap_listed_alert){ .task = KAP_STR("cpu"),
                                          .node = KAP_STR("alert2"),
                                          .id = kap_str(s->id),
                                          .level = (enum kap_level)(i % 4),
                                          .previous = (enum kap_level)((i + 1) % 4),
                                          .worst = KAP_LEVEL_CRITICAL,
                                          .time_ns = NOW - KAP_HOUR + i * KAP_S,
                                          .open_ns = NOW - 2 * KAP_HOUR,
                                          .tags = s->tags,
                                          .name = KAP_STR("cpu_load"),
                                          .message = kap_str(s->message),
                                          .fields = s->fields,
                                          .nfields = 2,
                                          .topics = &s->topic,
                                          .ntopics = 1,
                                          .by = i % 7 ? KAP_STR("") : KAP_STR("ann"),
                                          .note = i % 7 ? KAP_STR("") : KAP_STR("looks at it"),
                                          .by_ns = i % 7 ? 0 : NOW - i };
}

static struct kap_recorded_delivery delivery(const struct sample *s, int i)
{
    return (struct kap_recorded_delivery){ .topic = KAP_STR("main:cpu:alert2"),
                                           .event = kap_str(s->id),
                                           .handler = i % 2 ? KAP_STR("log0") : KAP_STR("post1"),
                                           .kind = i % 2 ? KAP_STR("log") : KAP_STR("post"),
                                           .message = kap_str(s->message),
                                           .level = s->alert.level,
                                           .time_ns = s->alert.time_ns,
                                           .since_ns = NOW + i * KAP_MS - 3,
                                           .attempts = i % 2 ? 1 : 3,
                                           .sent = i % 5 != 0,
                                           .has_reopened = i >= 20 && i % 3 == 0, /* Old records lack it. */
                                           .last = { .at_ns = NOW + i * KAP_MS,
                                                     .took_ns = 17 + i,
                                                     .status = i % 2 ? 0 : 503,
                                                     .answer = i % 2 ? KAP_STR("") : KAP_STR("not now"),
                                                     .error = i % 5 ? KAP_STR("") : KAP_STR("gave up") } };
}

struct seen {
    int next, changes, deliveries, step;
};

static void same(struct kap_str a, struct kap_str b)
{
    assert_true(kap_str_eq(a, b));
}

static bool see_change(void *ctx, const struct kap_recorded_change *c)
{
    struct seen *seen = ctx;
    struct sample s;
    make(&s, seen->next);
    const struct kap_listed_alert *a = &c->alert, *want = &s.alert;
    assert_int_equal(c->at_ns, NOW + seen->next * KAP_MS);
    assert_int_equal(c->silenced, seen->next % 3 == 0);
    same(a->task, want->task);
    same(a->node, want->node);
    same(a->id, want->id);
    same(a->name, want->name);
    same(a->message, want->message);
    same(a->by, want->by);
    same(a->note, want->note);
    assert_true(a->level == want->level && a->previous == want->previous && a->worst == want->worst);
    assert_true(a->time_ns == want->time_ns && a->open_ns == want->open_ns && a->by_ns == want->by_ns);
    assert_true(a->ntopics == 1 && a->topics[0] == want->topics[0] && kap_tags_eq(a->tags, want->tags));
    assert_int_equal(a->nfields, 2);
    assert_true(a->fields[0].key == want->fields[0].key && a->fields[0].v.f == want->fields[0].v.f);
    same(a->fields[1].v.s, want->fields[1].v.s);
    kap_tags_unref(s.tags);
    seen->changes++;
    seen->next -= seen->step;
    return true;
}

static bool see_delivery(void *ctx, const struct kap_recorded_delivery *d)
{
    struct seen *seen = ctx;
    struct sample s;
    make(&s, seen->next);
    const struct kap_recorded_delivery want = delivery(&s, seen->next);
    same(d->topic, want.topic);
    same(d->event, want.event);
    same(d->handler, want.handler);
    same(d->kind, want.kind);
    same(d->message, want.message);
    same(d->last.answer, want.last.answer);
    same(d->last.error, want.last.error);
    assert_true(d->level == want.level && d->sent == want.sent && d->has_reopened == want.has_reopened &&
                d->attempts == want.attempts);
    assert_true(d->time_ns == want.time_ns && d->since_ns == want.since_ns && d->last.at_ns == want.last.at_ns);
    assert_true(d->last.took_ns == want.last.took_ns && d->last.status == want.last.status);
    kap_tags_unref(s.tags);
    seen->deliveries++;
    seen->next -= seen->step;
    return true;
}

static struct seen look(struct kap_history_blocks *h, struct kap_history_query q, int last, int step, bool deliveries)
{
    struct seen seen = { .next = last, .step = step };
    q.to_ns = q.to_ns ? q.to_ns : INT64_MAX;
    kap_history_blocks_read(
        h, &(struct kap_history_reader){ &q, &seen, deliveries ? NULL : see_change, deliveries ? see_delivery : NULL });
    return seen;
}

TEST_WITH(all_of_it_comes_back_the_newest_first, make_test_dir, drop_test_dir)
{
    struct kap_journal *j = open_journal();
    struct kap_history_blocks *h = kap_history_blocks_new(j, NULL, "");
    struct sample s;
    for (int i = 0; i < ALERTS; i++) {
        make(&s, i);
        const struct kap_recorded_delivery d = delivery(&s, i);
        kap_history_blocks_add_change(h, &s.alert, i % 3 == 0, d.last.at_ns);
        kap_history_blocks_add_delivery(h, &d);
        (void)kap_history_blocks_tick(h, d.last.at_ns); /* several chapters */
        kap_tags_unref(s.tags);
    }
    for (int start = 0; start < 2; start++) {
        assert_int_equal(look(h, (struct kap_history_query){ 0 }, ALERTS - 1, 1, false).changes, ALERTS);
        assert_int_equal(look(h, (struct kap_history_query){ 0 }, ALERTS - 1, 1, true).deliveries, ALERTS);
        const struct kap_history_query one = { .event = KAP_STR("host-3"), .topic = KAP_STR("main:cpu:alert2") };
        assert_int_equal(look(h, one, ALERTS - HOSTS + 3, HOSTS, false).changes, ALERTS / HOSTS);
        assert_int_equal(look(h, one, ALERTS - HOSTS + 3, HOSTS, true).deliveries, ALERTS / HOSTS);
        const struct kap_history_query some = { .from_ns = NOW + 100 * KAP_MS, .to_ns = NOW + 1000 * KAP_MS };
        assert_int_equal(look(h, some, 999, 1, false).changes, 900);
        assert_int_equal(look(h, some, 999, 1, true).deliveries, 900);
        const struct kap_history_query none = { .task = KAP_STR("mem"), .handler = KAP_STR("slack0") };
        assert_int_equal(look(h, none, 0, 1, false).changes + look(h, none, 0, 1, true).deliveries, 0);
        kap_history_blocks_free(h);
        kap_journal_close(j);
        j = open_journal();
        h = kap_history_blocks_new(j, NULL, "");
    }
    kap_history_blocks_free(h);
    kap_journal_close(j);
}

/* --- versions 1 and 2 --- */

static void text(struct kap_snap *w, struct kap_str s)
{
    if (w->version == 1) {
        kap_snap_bytes(w, s);
        return;
    }
    kap_snap_byte(w, (uint8_t)s.n);
    kap_buf_add(w->out, s);
}

static void old_change(struct kap_journal *j, uint8_t version, int i)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_snap w = kap_snap_writer(&out, version);
    struct sample s;
    make(&s, i);
    const struct kap_listed_alert *a = &s.alert;
    kap_snap_byte(&w, 1);
    const struct kap_str names[] = { kap_sym_str(a->topics[0]), a->id, a->task, a->node };
    for (size_t k = 0; k < KAP_COUNT(names); k++)
        text(&w, names[k]);
    const uint8_t levels[] = { a->level, a->previous, a->worst, i % 3 == 0 };
    for (size_t k = 0; k < KAP_COUNT(levels); k++)
        kap_snap_byte(&w, levels[k]);
    kap_snap_i64(&w, a->time_ns);
    kap_snap_i64(&w, a->open_ns);
    text(&w, a->name);
    text(&w, a->message);
    if (version == 1) {
        kap_snap_tags(&w, a->tags);
        kap_snap_u64(&w, a->nfields);
    } else {
        kap_snap_byte(&w, 1);
        text(&w, kap_sym_str(a->tags->v[0].key));
        text(&w, a->tags->v[0].val);
        kap_snap_byte(&w, (uint8_t)a->nfields);
    }
    for (size_t k = 0; k < a->nfields; k++) {
        text(&w, kap_sym_str(a->fields[k].key));
        kap_snap_value(&w, &a->fields[k].v);
    }
    kap_snap_i64(&w, a->by_ns);
    text(&w, a->by);
    text(&w, a->note);
    kap_journal_add(j, NOW + i * KAP_MS, kap_buf_str(&out));
    kap_tags_unref(s.tags);
}

static void old_delivery(struct kap_journal *j, uint8_t version, int i)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_snap w = kap_snap_writer(&out, version);
    struct sample s;
    make(&s, i);
    const struct kap_recorded_delivery d = delivery(&s, i);
    kap_snap_byte(&w, 2);
    const struct kap_str names[] = { d.topic, d.event, d.handler, d.kind };
    for (size_t k = 0; k < KAP_COUNT(names); k++)
        text(&w, names[k]);
    kap_snap_byte(&w, (uint8_t)d.level);
    kap_snap_byte(&w, d.sent);
    const int64_t numbers[] = { d.time_ns, d.since_ns, d.last.took_ns, (int64_t)d.attempts, d.last.status };
    for (size_t k = 0; k < KAP_COUNT(numbers); k++)
        kap_snap_i64(&w, numbers[k]);
    text(&w, d.message);
    text(&w, d.last.answer);
    text(&w, d.last.error);
    kap_journal_add(j, d.last.at_ns, kap_buf_str(&out));
    kap_tags_unref(s.tags);
}

TEST_WITH(records_of_earlier_versions_are_read, make_test_dir, drop_test_dir)
{
    struct kap_journal *j = open_journal();
    for (int i = 0; i < 20; i++) {
        old_change(j, i < 10 ? 1 : 2, i);
        old_delivery(j, i < 10 ? 1 : 2, i);
    }
    struct kap_history_blocks *h = kap_history_blocks_new(j, NULL, "");
    struct sample s;
    make(&s, 20);
    kap_history_blocks_add_change(h, &s.alert, false, NOW + 20 * KAP_MS);
    kap_tags_unref(s.tags);
    assert_int_equal(look(h, (struct kap_history_query){ 0 }, 20, 1, false).changes, 21);
    assert_int_equal(look(h, (struct kap_history_query){ 0 }, 19, 1, true).deliveries, 20);
    kap_history_blocks_free(h);
    kap_journal_close(j);
}

/* What is cut off or makes no sense is passed over. */
TEST_WITH(damaged_records_end_nothing, make_test_dir, drop_test_dir)
{
    struct kap_journal *j = open_journal();
    struct kap_history_blocks *h = kap_history_blocks_new(j, NULL, "");
    struct sample s;
    make(&s, 1);
    kap_history_blocks_add_change(h, &s.alert, false, NOW + KAP_MS);
    kap_tags_unref(s.tags);
    kap_history_blocks_end_block(h);
    const char bad[] = { 3, 2, 2, 5, 9, 1, 1, 1, 1 };
    for (size_t n = 0; n <= sizeof bad; n++)
        kap_journal_add(j, NOW + 2 * KAP_MS, kap_strn(bad, n));
    assert_int_equal(look(h, (struct kap_history_query){ 0 }, 1, 1, false).changes, 1);
    kap_history_blocks_free(h);
    kap_journal_close(j);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
