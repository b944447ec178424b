/* The board of alerts, and filters. */
#include "test.h"
#include "bytes.h"
#include "sample.h"

#include "alerts/state/list.h"
#include "alerts/state/filter.h"

#include <pthread.h>
#include <semaphore.h>

static int64_t now_ns = 1000 * KAP_HOUR;

static int64_t wall(void *ctx)
{
    return now_ns;
}
static const struct kap_clock test_clock = { .wall_ns = wall, .mono_ns = wall };

struct calls {
    struct kap_buf text;
    const struct kap_sym *topic; /* of the latest */
};

static void changed(void *ctx, const struct kap_listed_alert *a, bool silenced, bool stored)
{
    struct calls *h = ctx;
    h->topic = a->topics[0];
    kap_buf_addf(&h->text, "%.*s %s>%s%s%s,", KAP_STR_ARG(a->id), kap_level_name(a->previous), kap_level_name(a->level),
                 silenced ? " silent" : "", stored ? " stored" : "");
}

static bool taken(void *ctx, struct kap_str topic, struct kap_str id, struct kap_arena *arena,
                  struct kap_board_taken *ret)
{
    *ret = (struct kap_board_taken){ kap_arena_str(arena, KAP_STR("ann")), kap_arena_str(arena, KAP_STR("a note")), 5 };
    return kap_str_is(id, "taken");
}

static struct kap_board *new_board(struct calls *h)
{
    return kap_board_new(
        &(struct kap_board_options){ .clock = &test_clock, .ctx = h, .taken = taken, .changed = changed });
}

struct sample {
    const char *topic, *id;
    enum kap_level before, level;
    int64_t after_s; /* since `now` */
};

static void raise_event(struct kap_board *b, struct sample s)
{
    struct kap_event *ev = sample_event(s.topic, s.id, s.level);
    ev->time_ns = now_ns + s.after_s * KAP_S;
    ev->previous = s.before;
    ev->duration_ns = 0;
    kap_board_event(b, ev, s.before, false, false);
    kap_event_unref(ev);
}

static void count(void *ctx, const struct kap_listed_alert *a)
{
    ++*(size_t *)ctx;
}

static size_t size_of(struct kap_board *b)
{
    size_t n = 0;
    kap_board_lock(b);
    kap_board_each(b, count, &n);
    kap_board_unlock(b);
    return n;
}

TEST(stores_start_and_worst_level)
{
    struct calls h = { 0 };
    struct kap_board *b = new_board(&h);
    raise_event(b, (struct sample){ "t", "x", KAP_LEVEL_OK, KAP_LEVEL_WARNING, 0 });
    raise_event(b, (struct sample){ "t", "x", KAP_LEVEL_WARNING, KAP_LEVEL_CRITICAL, 10 });
    raise_event(b, (struct sample){ "t", "x", KAP_LEVEL_CRITICAL, KAP_LEVEL_CRITICAL, 20 });
    raise_event(b, (struct sample){ "t", "x", KAP_LEVEL_CRITICAL, KAP_LEVEL_WARNING, 30 });
    raise_event(b, (struct sample){ "t", "x", KAP_LEVEL_WARNING, KAP_LEVEL_WARNING, 40 });
    kap_board_lock(b);
    const struct kap_listed_alert *a = kap_board_find(b, KAP_STR("t"), KAP_STR("x"));
    assert_non_null(a);
    assert_int_equal(a->open_ns, now_ns);
    assert_int_equal(a->level_ns, now_ns + 30 * KAP_S);
    assert_int_equal(a->time_ns, now_ns + 40 * KAP_S);
    assert_int_equal(a->worst, KAP_LEVEL_CRITICAL);
    assert_int_equal(a->previous, KAP_LEVEL_CRITICAL);
    STR_EQ(a->message, "x is WARNING");
    assert_int_equal(a->nfields, 4);
    STR_EQ(a->fields[2].v.s, "q");
    kap_board_unlock(b);
    assert_string_equal(h.text.p, "x OK>WARNING,x WARNING>CRITICAL,x CRITICAL>WARNING,");
    kap_board_free(b);
    kap_buf_done(&h.text);
}

TEST(topics_share_an_alert)
{
    struct calls h = { 0 };
    struct kap_board *b = new_board(&h);
    kap_board_lock(b); /* so that both notes are applied together */
    raise_event(b, (struct sample){ "main:t:alert2", "x", KAP_LEVEL_OK, KAP_LEVEL_CRITICAL, 0 });
    raise_event(b, (struct sample){ "cpu", "x", KAP_LEVEL_OK, KAP_LEVEL_CRITICAL, 0 });
    kap_board_unlock(b);
    assert_int_equal(size_of(b), 1);
    STR_EQ(kap_sym_str(h.topic), "cpu");
    kap_board_lock(b);
    const struct kap_listed_alert *a = kap_board_find(b, KAP_STR("main:t:alert2"), KAP_STR("x"));
    assert_ptr_equal(a, kap_board_find(b, KAP_STR("cpu"), KAP_STR("x")));
    assert_int_equal(a->ntopics, 2);
    STR_EQ(kap_sym_str(a->topics[0]), "cpu"); /* the named topic */
    kap_board_unlock(b);
    kap_board_topic_gone(b, KAP_STR("cpu"));
    assert_int_equal(size_of(b), 1);
    kap_board_topic_gone(b, KAP_STR("main:t:alert2"));
    assert_int_equal(size_of(b), 0);
    assert_string_equal(h.text.p, "x OK>CRITICAL,");
    kap_board_free(b);
    kap_buf_done(&h.text);
}

TEST(ended_alerts_are_kept_for_an_hour_with_acknowledgement)
{
    struct calls h = { 0 };
    struct kap_board *b = new_board(&h);
    raise_event(b, (struct sample){ "t", "never", KAP_LEVEL_OK, KAP_LEVEL_OK, 0 });
    raise_event(b, (struct sample){ "t", "taken", KAP_LEVEL_OK, KAP_LEVEL_WARNING, 0 });
    raise_event(b, (struct sample){ "t", "taken", KAP_LEVEL_WARNING, KAP_LEVEL_OK, 60 });
    assert_int_equal(size_of(b), 1);
    kap_board_lock(b);
    const struct kap_listed_alert *a = kap_board_find(b, KAP_STR("t"), KAP_STR("taken"));
    assert_int_equal(a->ended_ns, now_ns + 60 * KAP_S);
    STR_EQ(a->by, "ann");
    STR_EQ(a->note, "a note");
    kap_board_unlock(b);
    raise_event(b, (struct sample){ "t", "taken", KAP_LEVEL_OK, KAP_LEVEL_INFO, 120 }); /* again */
    kap_board_lock(b);
    a = kap_board_find(b, KAP_STR("t"), KAP_STR("taken"));
    assert_int_equal(a->ended_ns, 0);
    assert_int_equal(a->worst, KAP_LEVEL_INFO);
    assert_int_equal(a->by.n, 0);
    kap_board_unlock(b);
    raise_event(b, (struct sample){ "t", "taken", KAP_LEVEL_INFO, KAP_LEVEL_OK, 130 });
    assert_int_equal(size_of(b), 1);
    now_ns += KAP_HOUR + KAP_S;
    assert_int_equal(size_of(b), 0);
    kap_board_free(b);
    kap_buf_done(&h.text);
}

TEST(lists_notifications_of_the_level)
{
    struct calls h = { 0 };
    struct kap_board *b = new_board(&h);
    struct kap_event *warn = sample_event("t", "x", KAP_LEVEL_WARNING),
                     *crit = sample_event("t", "x", KAP_LEVEL_CRITICAL);
    crit->time_ns++;
    kap_board_event(b, warn, KAP_LEVEL_OK, false, false);
    kap_board_told(b, warn, KAP_STR("chat"), KAP_RESULT_RETRYING);
    kap_board_told(b, warn, KAP_STR("chat"), KAP_RESULT_SENT);
    kap_board_told(b, warn, KAP_STR("chat"), KAP_RESULT_REFUSED); /* repeats a delivered notification */
    kap_board_lock(b);
    const struct kap_listed_alert *a = kap_board_find(b, KAP_STR("t"), KAP_STR("x"));
    assert_int_equal(a->nresults, 1);
    assert_int_equal(a->results[0].result, KAP_RESULT_SENT);
    kap_board_unlock(b);
    kap_board_event(b, crit, KAP_LEVEL_WARNING, false, false);
    kap_board_told(b, warn, KAP_STR("late"), KAP_RESULT_SENT);
    kap_board_lock(b);
    assert_int_equal(kap_board_find(b, KAP_STR("t"), KAP_STR("x"))->nresults, 0);
    kap_board_unlock(b);
    kap_event_unref(warn);
    kap_event_unref(crit);
    kap_board_free(b);
    kap_buf_done(&h.text);
}

TEST(the_start_loads_times_of_levels)
{
    struct calls h = { 0 };
    struct kap_board *b = new_board(&h);
    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_CRITICAL);
    ev->time_ns = now_ns;
    ev->duration_ns = 100 * KAP_S;
    ev->previous = KAP_LEVEL_CRITICAL; /* a repeat */
    kap_board_event(b, ev, KAP_LEVEL_OK, false, true);
    kap_event_unref(ev);
    struct kap_listed_alert change = { .topics = { kap_sym_c("t") },
                                       .id = KAP_STR("other"),
                                       .level = KAP_LEVEL_CRITICAL,
                                       .previous = KAP_LEVEL_WARNING,
                                       .time_ns = now_ns - 10 * KAP_S,
                                       .open_ns = now_ns - 100 * KAP_S };
    kap_board_lock(b);
    assert_int_equal(kap_board_find(b, KAP_STR("t"), KAP_STR("x"))->level_ns, now_ns - 100 * KAP_S);
    assert_int_equal(kap_board_recall(b, &change), 1);
    change.id = KAP_STR("x");
    assert_int_equal(kap_board_recall(b, &change), 0);
    assert_int_equal(kap_board_find(b, KAP_STR("t"), KAP_STR("x"))->level_ns, now_ns - 10 * KAP_S);
    assert_int_equal(kap_board_find(b, KAP_STR("t"), KAP_STR("x"))->previous, KAP_LEVEL_WARNING);
    kap_board_unlock(b);
    kap_board_free(b);
    kap_buf_done(&h.text);
}

/* As a clock that is set back, or a batch query, gives them: each event has an older time than the one before. */
TEST(events_count_in_the_order_of_their_topic)
{
    static const enum kap_level levels[] = { KAP_LEVEL_OK, KAP_LEVEL_CRITICAL, KAP_LEVEL_OK, KAP_LEVEL_WARNING,
                                             KAP_LEVEL_OK };
    struct calls h = { 0 };
    struct kap_board *b = new_board(&h);
    for (size_t i = 1; i < KAP_COUNT(levels); i++) {
        const int64_t after_s = -10 * (int64_t)i;
        raise_event(b, (struct sample){ "main:t:alert2", "x", levels[i - 1], levels[i], after_s });
        raise_event(b, (struct sample){ "cpu", "x", levels[i - 1], levels[i], after_s });
        struct kap_event *late = sample_event("published", "x", KAP_LEVEL_CRITICAL); /* copies of the first event */
        late->time_ns = now_ns - 10 * KAP_S;
        late->published = 1;
        kap_board_event(b, late, KAP_LEVEL_OK, false, false);
        kap_board_event_of_others(b, late);
        kap_event_unref(late);
        kap_board_lock(b);
        const struct kap_listed_alert *a = kap_board_find(b, KAP_STR("published"), KAP_STR("x"));
        assert_int_equal(a->level, levels[i]);
        assert_int_equal(a->ended_ns, levels[i] == KAP_LEVEL_OK ? a->open_ns : 0);
        kap_board_unlock(b);
    }
    assert_string_equal(h.text.p, "x OK>CRITICAL,x CRITICAL>OK,x OK>WARNING,x WARNING>OK,");
    kap_board_free(b);
    kap_buf_done(&h.text);
}

TEST(a_topic_that_lags_repeats_no_change)
{
    static const char *const topics[] = { "main:t:alert2", "cpu" };
    struct calls h = { 0 };
    struct kap_board *b = new_board(&h);
    for (size_t i = 0; i < KAP_COUNT(topics); i++) {
        raise_event(b, (struct sample){ topics[i], "x", KAP_LEVEL_OK, KAP_LEVEL_CRITICAL, 0 });
        raise_event(b, (struct sample){ topics[i], "x", KAP_LEVEL_CRITICAL, KAP_LEVEL_OK, 10 });
    }
    assert_int_equal(size_of(b), 1);
    assert_string_equal(h.text.p, "x OK>CRITICAL,x CRITICAL>OK,");
    kap_board_free(b);
    kap_buf_done(&h.text);
}

TEST(a_published_copy_is_not_the_main_topic_after_a_start)
{
    struct calls h = { 0 };
    struct kap_board *b = new_board(&h);
    struct kap_event *ev = sample_event("main:t:alert2", "x", KAP_LEVEL_CRITICAL),
                     *copy = sample_event("d", "x", KAP_LEVEL_CRITICAL);
    copy->published = 1;
    kap_board_event(b, copy, KAP_LEVEL_OK, false, true);
    assert_int_equal(size_of(b), 1);
    kap_board_event(b, ev, KAP_LEVEL_OK, false, true);
    kap_board_lock(b);
    STR_EQ(kap_sym_str(kap_board_find(b, KAP_STR("d"), KAP_STR("x"))->topics[0]), "main:t:alert2");
    kap_board_unlock(b);
    kap_event_unref(ev);
    kap_event_unref(copy);
    kap_board_free(b);
    kap_buf_done(&h.text);
}

struct settling {
    pthread_t reader;
    _Atomic int by_reader, changes, settled_changes;
    sem_t called;
};

static void count_change(void *ctx, const struct kap_listed_alert *a, bool silenced, bool stored)
{
    ((struct settling *)ctx)->changes++;
}

static int64_t note_settled(void *ctx)
{
    struct settling *s = ctx;
    s->by_reader += pthread_equal(pthread_self(), s->reader) != 0;
    s->settled_changes = s->changes;
    sem_post(&s->called);
    return 0;
}

/* The reader may be the control loop, for which settled() waits. */
TEST(notes_that_a_reader_applies_are_settled_by_the_thread)
{
    struct settling s = { .reader = pthread_self() };
    sem_init(&s.called, 0, 0);
    struct kap_board *b = kap_board_new(&(struct kap_board_options){
        .clock = &test_clock, .ctx = &s, .changed = count_change, .settled = note_settled });
    for (int i = 1; i <= 6; i++) {
        raise_event(b, (struct sample){ "t", "x", KAP_LEVEL_OK, i % 2 ? KAP_LEVEL_WARNING : KAP_LEVEL_CRITICAL, i });
        assert_int_equal(size_of(b), 1);
        while (s.settled_changes < i)
            sem_wait(&s.called);
    }
    kap_board_free(b);
    assert_int_equal(s.by_reader, 0);
    sem_destroy(&s.called);
}

/* --- alerts are packed after their end --- */

static void describe(void *ctx, const struct kap_listed_alert *a)
{
    struct kap_buf *b = ctx;
    kap_buf_addf(b, "%.*s|%.*s|%.*s|%.*s|%.*s|", KAP_STR_ARG(a->task), KAP_STR_ARG(a->node), KAP_STR_ARG(a->id),
                 KAP_STR_ARG(a->name), KAP_STR_ARG(a->message));
    kap_buf_addf(b, "%d %d %d|", (int)a->level, (int)a->previous, (int)a->worst);
    const int64_t times[] = { a->time_ns, a->open_ns, a->level_ns, a->ended_ns, a->changed_ns, a->by_ns };
    for (size_t i = 0; i < KAP_COUNT(times); i++)
        kap_buf_addf(b, "%lld ", (long long)times[i]);
    kap_buf_addf(b, "|%.*s|%.*s", KAP_STR_ARG(a->by), KAP_STR_ARG(a->note));
    for (uint32_t i = 0; i < a->tags->n; i++)
        kap_buf_addf(b, "|%s=%.*s", a->tags->v[i].key->s, KAP_STR_ARG(a->tags->v[i].val));
    for (size_t i = 0; i < a->nfields; i++) {
        const struct kap_value *v = &a->fields[i].v;
        kap_buf_addf(b, "|%s %d ", a->fields[i].key->s, (int)v->type);
        if (v->type == KAP_STRING)
            kap_buf_add(b, v->s);
        else
            kap_buf_addf(b, "%lld", v->type == KAP_BOOL ? v->b : (long long)v->i);
    }
    for (size_t i = 0; i < a->ntopics; i++)
        kap_buf_addf(b, "|%s", a->topics[i]->s);
    for (size_t i = 0; i < a->nresults; i++)
        kap_buf_addf(b, "|%s %s %d %lld %d", a->results[i].topic->s, a->results[i].handler->s,
                     (int)a->results[i].result, (long long)a->results[i].time_ns, a->results[i].by_others);
    kap_buf_addc(b, '\n');
}

/* In the order of IDs. */
static struct kap_buf description(struct kap_board *b, const char *const *ids, size_t n)
{
    struct kap_buf text = { 0 };
    kap_board_lock(b);
    for (size_t i = 0; i < n; i++)
        describe(&text, kap_board_find(b, KAP_STR("t"), kap_str(ids[i])));
    kap_board_unlock(b);
    return text;
}

static void raise_and_end(struct kap_board *b, const char *id)
{
    struct kap_event *ev = sample_event("t", id, KAP_LEVEL_OK);
    raise_event(b, (struct sample){ "t", id, KAP_LEVEL_OK, KAP_LEVEL_WARNING, 0 });
    raise_event(b, (struct sample){ "cpu", id, KAP_LEVEL_OK, KAP_LEVEL_WARNING, 0 });
    raise_event(b, (struct sample){ "t", id, KAP_LEVEL_WARNING, KAP_LEVEL_CRITICAL, 10 });
    ev->time_ns = now_ns + 60 * KAP_S;
    ev->duration_ns = 50 * KAP_S;
    ev->previous = KAP_LEVEL_CRITICAL;
    kap_board_event(b, ev, KAP_LEVEL_CRITICAL, false, false);
    kap_board_told(b, ev, KAP_STR("chat"), KAP_RESULT_SENT);
    kap_event_unref(ev);
}

TEST(packed_alerts_are_unchanged)
{
    static const char *const ids[] = { "taken", "x", "" };
    struct calls h = { 0 };
    struct kap_board *b = new_board(&h);
    for (size_t i = 0; i < KAP_COUNT(ids); i++)
        raise_and_end(b, ids[i]);
    struct kap_buf before = description(b, ids, KAP_COUNT(ids));
    now_ns += 5 * KAP_S;
    assert_int_equal(size_of(b), KAP_COUNT(ids));
    struct kap_buf after = description(b, ids, KAP_COUNT(ids));
    assert_string_equal(before.p, after.p);

    struct kap_event *ev = sample_event("t", "x", KAP_LEVEL_OK);
    kap_board_told(b, ev, KAP_STR("late"), KAP_RESULT_SENT);
    kap_event_unref(ev);
    kap_board_lock(b);
    assert_int_equal(kap_board_find(b, KAP_STR("t"), KAP_STR("x"))->nresults, 2);
    kap_board_unlock(b);
    raise_event(b, (struct sample){ "t", "taken", KAP_LEVEL_OK, KAP_LEVEL_INFO, 120 }); /* again */
    kap_board_lock(b);
    const struct kap_listed_alert *a = kap_board_find(b, KAP_STR("t"), KAP_STR("taken"));
    assert_int_equal(a->ended_ns, 0);
    assert_int_equal(a->worst, KAP_LEVEL_INFO);
    assert_int_equal(a->by.n, 0);
    STR_EQ(a->message, "taken is INFO");
    kap_board_unlock(b);
    kap_board_topic_gone(b, KAP_STR("cpu"));
    assert_int_equal(size_of(b), KAP_COUNT(ids));
    kap_board_topic_gone(b, KAP_STR("t"));
    assert_int_equal(size_of(b), 0);
    kap_board_free(b);
    kap_buf_done(&before);
    kap_buf_done(&after);
    kap_buf_done(&h.text);
}

TEST(ended_alerts_use_little_memory)
{
    enum { ALERTS = 5000, BYTES = 240 };
    struct calls h = { 0 };
    struct kap_board *b = new_board(&h);
    const size_t before = ALLOCATED_BYTES();
    for (int i = 0; i < ALERTS; i++) {
        char id[24];
        snprintf(id, sizeof id, "cpu:host=pod-%05d", i);
        raise_and_end(b, id);
        if (i % 100 == 0) /* waits for the board's thread: its queue would grow on a busy machine */
            assert_int_equal(size_of(b), i + 1);
        kap_buf_reset(&h.text);
    }
    now_ns += 5 * KAP_S;
    assert_int_equal(size_of(b), ALERTS);
    /* In this test each alert has its own tags, which are shared with the series otherwise. Small allocations have
     * headers with the sanitizer. */
    const size_t tags = sizeof(struct kap_tags) + sizeof(struct kap_tag) + 2, heads = 3 * 16;
    assert_in_range((ALLOCATED_BYTES() - before) / ALERTS, 0, BYTES + tags + heads);
    kap_board_free(b);
    kap_buf_done(&h.text);
}

/* --- filters --- */

static bool fits(const char *text)
{
    const struct kap_tag tags[] = { { kap_sym_c("host"), KAP_STR("DB-07") },
                                    { kap_sym_c("path"), KAP_STR("/var/log") },
                                    { kap_sym_c("topic"), KAP_STR("orders") } };
    struct kap_listed_alert a = { .task = KAP_STR("disk_filling"),
                                  .id = KAP_STR("db-07:/var"),
                                  .message = KAP_STR("96 % used"),
                                  .level = KAP_LEVEL_CRITICAL,
                                  .topics = { kap_sym_c("disk") },
                                  .ntopics = 1 };
    struct kap_alert_filter *f;
    struct kap_error err;
    a.tags = kap_tags_new(tags, KAP_COUNT(tags));
    OK(kap_alert_filter_new(kap_str(text), &f, &err), &err);
    const bool fit = kap_alert_filter_fits(f, &a);
    kap_alert_filter_free(f);
    kap_tags_unref(a.tags);
    return fit;
}

TEST(filters)
{
    static const char *const good[] = { "",
                                        "  ",
                                        "USED",
                                        "host=db-*",
                                        "host=db-?7",
                                        "path=/*",
                                        "host!=web*",
                                        "host=~db-0[1-7]",
                                        "host!~db-0[1-6]",
                                        "level=critical",
                                        "task=disk*",
                                        "topic=DISK",
                                        "event=db*",
                                        "\"% used\"",
                                        "nosuch=",
                                        "\"96 % used\" host=db-07",
                                        "team!=shop",
                                        "path=\"/var/log\"",
                                        "tag.topic=~o.*s",
                                        "tag.host=db*",
                                        "path!=\"~/.*\"" };
    static const char *const bad[] = { "free",        "host=db",     "host!=db-07", "host=~db",  "\"used 96\"",
                                       "used nosuch", "level=warn*", "team=shop",   "topic=net", "\"host=db-07\"" };
    for (size_t i = 0; i < KAP_COUNT(good); i++)
        if (!fits(good[i]))
            fail_msg("%s does not fit", good[i]);
    for (size_t i = 0; i < KAP_COUNT(bad); i++)
        if (fits(bad[i]))
            fail_msg("%s fits", bad[i]);
    struct kap_alert_filter *f;
    struct kap_error err;
    assert_int_not_equal(kap_alert_filter_new(KAP_STR("host=~("), &f, &err), KAP_OK);
    assert_non_null(strstr(err.msg, "filter: \"(\""));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(stores_start_and_worst_level),
        cmocka_unit_test(topics_share_an_alert),
        cmocka_unit_test(ended_alerts_are_kept_for_an_hour_with_acknowledgement),
        cmocka_unit_test(lists_notifications_of_the_level),
        cmocka_unit_test(the_start_loads_times_of_levels),
        cmocka_unit_test(notes_that_a_reader_applies_are_settled_by_the_thread),
        cmocka_unit_test(events_count_in_the_order_of_their_topic),
        cmocka_unit_test(a_topic_that_lags_repeats_no_change),
        cmocka_unit_test(a_published_copy_is_not_the_main_topic_after_a_start),
        cmocka_unit_test(packed_alerts_are_unchanged),
        cmocka_unit_test(ended_alerts_use_little_memory),
        cmocka_unit_test(filters),
    };
    return RUN_TESTS(tests);
}
