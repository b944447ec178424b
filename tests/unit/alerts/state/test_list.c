/* The list of alerts, the changes that it reports, and filters. */
#include "bytes.h"
#include "driver.h"

#include "alerts/state/listing/filter.h"

#include <pthread.h>
#include <semaphore.h>

static struct kap_buf calls;
static const struct kap_sym *latest_topic;

static void changed(void *ctx, const struct kap_alert_change *c)
{
    const struct kap_listed_alert *a = &c->alert;
    latest_topic = a->topics[0];
    kap_buf_addf(&calls, "%.*s %s>%s%s%s,", KAP_STR_ARG(a->id), kap_level_name(a->previous), kap_level_name(a->level),
                 c->is_muted ? " silent" : "", c->is_stored ? " stored" : "");
}

static struct kap_listing *listing;

static int setup(void **cmocka_state)
{
    *cmocka_state = world_new(kap_alert_changes_new(&(struct kap_alert_changes_options){ .changed = changed }));
    return 0;
}

static int teardown(void **cmocka_state)
{
    kap_listing_free(KAP_STEAL(listing));
    world_free(*cmocka_state);
    kap_buf_done(&calls);
    return 0;
}

/* Valid until the next call. */
static const struct kap_listed_alert *find(struct world *w, const char *topic, const char *id)
{
    kap_listing_free(listing);
    listing = kap_listing_new(leader(w));
    const struct kap_listed_alert *a = kap_listing_find(listing, kap_str(topic), kap_str(id));
    assert_non_null(a);
    return a;
}

static const char *reported(struct world *w)
{
    kap_alert_changes_flush(w->changes);
    return calls.n ? calls.p : "";
}

/* Of a node with handlers of its own and the topic cpu, unless the topic is t. */
static struct kap_event *event_at(struct world *w, const char *topic, const char *id, enum kap_level level,
                                  int64_t after_s)
{
    struct kap_event *ev = event_now(w, topic, id, level);
    ev->time_ns = START_NS + after_s * KAP_S;
    if (strcmp(topic, "t") != 0)
        ev->rule = kap_rule_intern(&(struct kap_alert_rule){ ev->task, ev->node, ev->run, KAP_STR("cpu") });
    return ev;
}

static void raise_at(struct world *w, const char *topic, const char *id, enum kap_level level, int64_t after_s)
{
    submit(w, event_at(w, topic, id, level, after_s));
}

static void count(void *ctx, const struct kap_listed_alert *a)
{
    ++*(size_t *)ctx;
}

static size_t size_of(struct kap_topics *ts)
{
    size_t n = 0;
    struct kap_listing *l = kap_listing_new(ts);
    kap_listing_each(l, count, &n);
    kap_listing_free(l);
    return n;
}

static void note_address(void *ctx, const struct kap_listed_alert *a)
{
    *(const struct kap_listed_alert **)ctx = a;
}

/* Returns whether a new listing has the same copy of the alerts as `listing`. */
static bool is_list_reused(struct world *w)
{
    const struct kap_listed_alert *former = NULL, *present = NULL;
    struct kap_listing *l = kap_listing_new(leader(w));
    kap_listing_each(listing, note_address, (void *)&former);
    kap_listing_each(l, note_address, (void *)&present);
    kap_listing_free(l);
    return former == present;
}

WORLD_TEST_WITH(a_long_list_is_reused_while_a_client_reads_its_pages, setup, teardown)
{
    char id[16];
    for (int i = 0; i < 11000; i++) {
        snprintf(id, sizeof id, "h%d", i);
        raise_at(w, "t", id, KAP_LEVEL_WARNING, 0);
        w->nrows = 0; /* The world compares only a few rows between its members. */
    }
    listing = kap_listing_new(leader(w));
    assert_true(is_list_reused(w));
    advance(w, 1050 * KAP_MS);
    assert_true(is_list_reused(w));
    raise_at(w, "t", "new", KAP_LEVEL_WARNING, 0);
    assert_false(is_list_reused(w));
    assert_int_equal(size_of(leader(w)), 11001);
}

WORLD_TEST_WITH(stores_start_and_worst_level, setup, teardown)
{
    raise_at(w, "t", "x", KAP_LEVEL_WARNING, 0);
    raise_at(w, "t", "x", KAP_LEVEL_CRITICAL, 10);
    raise_at(w, "t", "x", KAP_LEVEL_CRITICAL, 20);
    raise_at(w, "t", "x", KAP_LEVEL_WARNING, 30);
    raise_at(w, "t", "x", KAP_LEVEL_WARNING, 40);
    assert_string_equal(reported(w), "x OK>WARNING,x WARNING>CRITICAL,x CRITICAL>WARNING,");
    for (int restarts = 0; restarts < 2; restarts++) {
        const struct kap_listed_alert *a = find(w, "t", "x");
        assert_int_equal(a->open_ns, START_NS);
        assert_int_equal(a->level_ns, START_NS + 30 * KAP_S);
        assert_int_equal(a->time_ns, START_NS + 40 * KAP_S);
        assert_int_equal(a->worst, KAP_LEVEL_CRITICAL);
        assert_int_equal(a->previous, KAP_LEVEL_CRITICAL);
        STR_EQ(a->message, "x is WARNING");
        assert_int_equal(a->nfields, 4);
        STR_EQ(a->fields[2].v.s, "q");
        restart(w, 0);
    }
}

WORLD_TEST_WITH(changes_say_whether_they_are_held_or_stored, setup, teardown)
{
    silence(w, "{id: s, topic: t, duration: 1h}");
    raise_level(w, KAP_LEVEL_WARNING);
    restart(w, 0);
    assert_string_equal(reported(w), "x OK>WARNING silent,x OK>WARNING stored,");
}

WORLD_TEST_WITH(topics_share_an_alert, setup, teardown)
{
    raise_at(w, "main:t:alert2", "x", KAP_LEVEL_CRITICAL, 0);
    raise_at(w, "cpu", "x", KAP_LEVEL_CRITICAL, 0);
    assert_int_equal(size_of(leader(w)), 1);
    STR_EQ(kap_sym_str(latest_topic), "cpu");
    for (int own = 0; own < 2; own++) {
        const struct kap_listed_alert *a = find(w, own ? "main:t:alert2" : "cpu", "x");
        assert_int_equal(a->ntopics, 2);
        STR_EQ(kap_sym_str(a->topics[0]), "cpu"); /* the named topic */
    }
    kap_topics_delete(leader(w), KAP_STR("cpu"));
    assert_int_equal(size_of(leader(w)), 1);
    kap_topics_delete(leader(w), KAP_STR("main:t:alert2"));
    assert_int_equal(size_of(leader(w)), 0);
    assert_string_equal(reported(w), "x OK>CRITICAL,");
}

/* Posts the alert x to the topic, with the topic's name as its message. */
static void post_part(struct world *w, const char *topic, enum kap_level level, int64_t after_s)
{
    struct kap_event *ev = event_at(w, "t", "x", level, after_s);
    ev->topic = ev->message = kap_arena_str(ev->arena, kap_str(topic));
    submit(w, ev);
}

WORLD_TEST_WITH(an_alert_shows_its_worst_part, setup, teardown)
{
    post_part(w, "db", KAP_LEVEL_WARNING, 0);
    post_part(w, "web", KAP_LEVEL_CRITICAL, 10);
    post_part(w, "app", KAP_LEVEL_INFO, 20);
    assert_int_equal(size_of(leader(w)), 1);
    const struct kap_listed_alert *a = find(w, "db", "x");
    assert_int_equal(a->level, KAP_LEVEL_CRITICAL);
    assert_int_equal(a->open_ns, START_NS);
    assert_int_equal(a->nworst_parts, 1);
    STR_EQ(a->message, "web");
    post_part(w, "db", KAP_LEVEL_CRITICAL, 30);
    assert_int_equal(find(w, "web", "x")->nworst_parts, 2);
    STR_EQ(find(w, "web", "x")->message, "db");
    post_part(w, "db", KAP_LEVEL_OK, 40);
    post_part(w, "web", KAP_LEVEL_OK, 40);
    a = find(w, "db", "x");
    assert_int_equal(a->ended_ns, 0);
    STR_EQ(a->message, "app");
    post_part(w, "app", KAP_LEVEL_OK, 50);
    assert_int_equal(find(w, "app", "x")->worst, KAP_LEVEL_CRITICAL);
}

WORLD_TEST_WITH(an_acknowledgement_covers_a_lower_part_that_came_later, setup, teardown)
{
    define(w, "db", "chat", "chat", "db", ", repeat: 10m");
    post_part(w, "web", KAP_LEVEL_CRITICAL, 0);
    post_part(w, "db", KAP_LEVEL_WARNING, 10);
    acknowledge(w, row_of("web", "x"), "ann", (struct kap_silence_alert){ 0 });
    advance(w, 11 * KAP_MINUTE);
    SENT(w, "db:WARNING");
}

WORLD_TEST_WITH(a_lower_part_that_gets_worse_after_the_acknowledgement_is_sent, setup, teardown)
{
    define(w, "db", "chat", "chat", "db", ", repeat: 10m");
    post_part(w, "web", KAP_LEVEL_CRITICAL, 0);
    post_part(w, "db", KAP_LEVEL_WARNING, 10);
    acknowledge(w, row_of("web", "x"), "ann", (struct kap_silence_alert){ 0 });
    SENT(w, "db:WARNING");
    post_part(w, "db", KAP_LEVEL_CRITICAL, 20);
    SENT(w, "db:CRITICAL");
}

WORLD_TEST_WITH(a_list_keeps_no_details, setup, teardown)
{
    enum { ALERTS = 200, DETAILS_BYTES = 60000 };
    static char details[DETAILS_BYTES];
    struct kap_decision d = { 0 };
    memset(details, 'd', sizeof details);
    for (int i = 0; i < ALERTS; i++) {
        char id[16];
        snprintf(id, sizeof id, "job-%d", i);
        struct kap_event *ev = event_now(w, "t", id, KAP_LEVEL_CRITICAL);
        ev->details = kap_strn(details, sizeof details);
        kap_topics_apply(follower(w), ev, w->now_ns, &d);
        kap_event_unref(ev);
    }
    kap_decision_done(&d);
    const size_t before = ALLOCATED_BYTES();
    assert_int_equal(size_of(follower(w)), ALERTS); /* The table caches the list. */
    assert_true(ALLOCATED_BYTES() < before + ALERTS * DETAILS_BYTES / 10);
}

WORLD_TEST_WITH(ended_alerts_are_kept_for_an_hour_with_acknowledgement, setup, teardown)
{
    raise_at(w, "t", "never", KAP_LEVEL_OK, 0);
    raise_at(w, "t", "taken", KAP_LEVEL_WARNING, 0);
    acknowledge(w, row_of("t", "taken"), "ann", (struct kap_silence_alert){ 0 });
    raise_at(w, "t", "taken", KAP_LEVEL_OK, 60);
    drop_silence(w, "t-taken");
    assert_int_equal(size_of(leader(w)), 1);
    const struct kap_listed_alert *a = find(w, "t", "taken");
    assert_int_equal(a->ended_ns, START_NS + 60 * KAP_S);
    STR_EQ(a->by, "ann");
    STR_EQ(a->note, "a note");
    raise_at(w, "t", "taken", KAP_LEVEL_INFO, 120); /* again */
    a = find(w, "t", "taken");
    assert_int_equal(a->ended_ns, 0);
    assert_int_equal(a->worst, KAP_LEVEL_INFO);
    assert_int_equal(a->by.n, 0);
    raise_at(w, "t", "taken", KAP_LEVEL_OK, 130);
    advance(w, KAP_HOUR - KAP_S);
    assert_int_equal(size_of(leader(w)), 1);
    advance(w, 2 * KAP_S);
    assert_int_equal(size_of(leader(w)), 0);
}

static void note_over(void *ctx, const struct kap_silence *s)
{
    struct world *w = ctx;
    if (kap_topics_is_silence_over(leader(w), s))
        kap_buf_add(&w->sent, s->id);
}

WORLD_TEST_WITH(a_silence_until_ok_is_over_when_all_of_its_alerts_have_ended, setup, teardown)
{
    raise_at(w, "t", "x", KAP_LEVEL_WARNING, 0);
    raise_at(w, "t", "y", KAP_LEVEL_WARNING, 0);
    silence(w, "{id: a, until: ok, alerts: [{topic: t, event: x}, {topic: t, event: 'y'}]}");
    raise_at(w, "t", "x", KAP_LEVEL_OK, 1);
    raise_at(w, "t", "x", KAP_LEVEL_WARNING, 2); /* another occurrence */
    silence(w, "{id: b, until: ok, alerts: [{topic: t, event: z}]}");
    advance(w, KAP_S);
    raise_at(w, "t", "z", KAP_LEVEL_WARNING, 2); /* or the same one, which a joining member has brought */
    kap_silences_each(w->silences, note_over, w);
    SENT(w, "");
    drop_silence(w, "b");
    advance(w, 11 * KAP_S);
    kap_silences_each(w->silences, note_over, w);
    SENT(w, "");
    raise_at(w, "t", "y", KAP_LEVEL_OK, 3);
    kap_silences_each(w->silences, note_over, w);
    SENT(w, "a");
}

WORLD_TEST_WITH(lists_notifications_of_the_level, setup, teardown)
{
    add_handler(w, "chat", "");
    w->failing = "chat";
    raise_level(w, KAP_LEVEL_WARNING);
    const struct notification warning = w->last;
    assert_int_equal(find(w, "t", "x")->results[0].result, KAP_RESULT_RETRYING);
    w->failing = NULL;
    settle(w);
    w->refusing = "chat";
    raise_level(w, KAP_LEVEL_WARNING); /* repeats a delivered notification */
    const struct kap_listed_alert *a = find(w, "t", "x");
    assert_int_equal(a->nresults, 1);
    assert_int_equal(a->results[0].result, KAP_RESULT_SENT);
    w->is_stalled = true;
    raise_level(w, KAP_LEVEL_CRITICAL);
    report(w, &warning, KAP_RESULT_SENT);
    assert_int_equal(find(w, "t", "x")->nresults, 0);
}

WORLD_TEST_WITH(a_state_without_cells_has_its_level_since_it_began, setup, teardown)
{
    struct kap_event *ev = event_at(w, "t", "x", KAP_LEVEL_CRITICAL, 0);
    ev->duration_ns = 100 * KAP_S;
    ev->previous = KAP_LEVEL_CRITICAL; /* a repeat */
    kap_topics_load_event(leader(w), ev->topic, ev);
    kap_event_unref(ev);
    assert_int_equal(find(w, "t", "x")->level_ns, START_NS - 100 * KAP_S);
}

/* As a clock that is set back, or a batch query, gives them: each event has an older time than the one before. */
WORLD_TEST_WITH(events_count_in_the_order_of_their_topic, setup, teardown)
{
    static const enum kap_level levels[] = { KAP_LEVEL_CRITICAL, KAP_LEVEL_OK, KAP_LEVEL_WARNING, KAP_LEVEL_OK };
    for (size_t i = 0; i < KAP_COUNT(levels); i++) {
        const int64_t after_s = -10 * (int64_t)i;
        raise_at(w, "main:t:alert2", "x", levels[i], after_s);
        raise_at(w, "cpu", "x", levels[i], after_s);
        struct kap_event *late = event_at(w, "published", "x", KAP_LEVEL_CRITICAL, 0); /* copies of the first event */
        late->publish_count = 1;
        submit(w, late);
        const struct kap_listed_alert *a = find(w, "published", "x");
        assert_int_equal(a->level, levels[i]);
        assert_int_equal(a->ended_ns, levels[i] == KAP_LEVEL_OK ? a->open_ns : 0);
    }
    assert_string_equal(reported(w), "x OK>CRITICAL,x CRITICAL>OK,x OK>WARNING,x WARNING>OK,");
}

WORLD_TEST_WITH(a_topic_that_lags_repeats_no_change, setup, teardown)
{
    static const char *const topics[] = { "main:t:alert2", "cpu" };
    for (size_t i = 0; i < KAP_COUNT(topics); i++) {
        raise_at(w, topics[i], "x", KAP_LEVEL_CRITICAL, 0);
        raise_at(w, topics[i], "x", KAP_LEVEL_OK, 10);
    }
    assert_int_equal(size_of(leader(w)), 1);
    assert_string_equal(reported(w), "x OK>CRITICAL,x CRITICAL>OK,");
}

static void check_only_result(struct world *w, enum kap_send_result result)
{
    const struct kap_listed_alert *a = find(w, "t", "x");
    assert_int_equal(a->nresults, result != KAP_RESULT_NONE);
    assert_int_equal(a->nresults ? a->results[0].result : KAP_RESULT_NONE, result);
}

WORLD_TEST_WITH(the_result_of_a_handler_is_that_of_its_present_address, setup, teardown)
{
    add_handler(w, "pager", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    silence(w, "{id: s, topic: t, duration: 1h}");
    define(w, "t", "pager", "pager", "wrong", "");
    check_only_result(w, KAP_RESULT_NONE);
    w->refusing = "wrong";
    drop_silence(w, "s");
    check_only_result(w, KAP_RESULT_REFUSED);
    add_handler(w, "pager", "");
    check_only_result(w, KAP_RESULT_SENT);
}

static void add_mismatch(void *text, const struct kap_topic_receiver *r)
{
    kap_buf_adds(text, r->mismatch);
}

WORLD_TEST_WITH(a_handler_for_every_event_has_no_result_at_its_new_address_until_the_next_one, setup, teardown)
{
    KAP_AUTO_BUF struct kap_buf reason = { 0 };
    add_handler(w, "log", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    define(w, "t", "log", "log", "other", "");
    check_only_result(w, KAP_RESULT_NONE);
    kap_topics_each_receiver(follower(w), KAP_STR("t"), KAP_STR("x"), add_mismatch, &reason);
    STR_EQ(kap_buf_str(&reason), "it was sent to the handler's former address");
    raise_level(w, KAP_LEVEL_CRITICAL);
    check_only_result(w, KAP_RESULT_SENT);
}

WORLD_TEST_WITH(the_result_of_a_group_is_that_of_its_present_address, setup, teardown)
{
    add_handler(w, "pager", ", group: {by: [], wait: 0s}");
    raise_level(w, KAP_LEVEL_CRITICAL);
    check_only_result(w, KAP_RESULT_SENT);
    w->refusing = "wrong";
    define(w, "t", "pager", "pager", "wrong", ", group: {by: [], wait: 0s}");
    check_only_result(w, KAP_RESULT_REFUSED);
}

WORLD_TEST_WITH(a_published_copy_is_not_the_main_topic_after_a_start, setup, teardown)
{
    struct kap_event *ev = sample_event("main:t:alert2", "x", KAP_LEVEL_CRITICAL),
                     *copy = sample_event("d", "x", KAP_LEVEL_CRITICAL);
    copy->publish_count = 1;
    kap_topics_load_event(leader(w), copy->topic, copy);
    assert_int_equal(size_of(leader(w)), 1);
    kap_topics_load_event(leader(w), ev->topic, ev);
    STR_EQ(kap_sym_str(find(w, "d", "x")->topics[0]), "main:t:alert2");
    kap_event_unref(ev);
    kap_event_unref(copy);
}

struct settling {
    pthread_t reader;
    _Atomic int by_reader, changes, settled_changes;
    sem_t called;
};

static void count_change(void *ctx, const struct kap_alert_change *c)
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
TEST(changes_that_a_reader_reports_are_settled_by_the_thread)
{
    struct settling s = { .reader = pthread_self() };
    sem_init(&s.called, 0, 0);
    struct world *w = world_new(
        kap_alert_changes_new(&(struct kap_alert_changes_options){ &s, count_change, note_settled }));
    for (int i = 1; i <= 6; i++) {
        raise_level(w, i % 2 ? KAP_LEVEL_WARNING : KAP_LEVEL_CRITICAL);
        assert_int_equal(size_of(leader(w)), 1);
        while (s.settled_changes < i)
            sem_wait(&s.called);
    }
    world_free(w);
    assert_int_equal(s.by_reader, 0);
    sem_destroy(&s.called);
}

/* --- the events of alerts are compressed after their end --- */

static void describe(struct kap_buf *b, const struct kap_listed_alert *a)
{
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
        kap_buf_addf(b, "|%s %s %d %lld", a->results[i].topic->s, a->results[i].handler->s, (int)a->results[i].result,
                     (long long)a->results[i].time_ns);
    kap_buf_addc(b, '\n');
}

static void compress(struct kap_topics *ts, int64_t now_ns)
{
    while (now_ns != INT64_MAX)
        now_ns = kap_topics_tick(ts, now_ns);
}

WORLD_TEST_WITH(compressed_alerts_are_unchanged, setup, teardown)
{
    static const char *const ids[] = { "taken", "x", "" };
    KAP_AUTO_BUF struct kap_buf before = { 0 }, after = { 0 };
    add_handler(w, "chat", "");
    for (size_t i = 0; i < KAP_COUNT(ids); i++) {
        raise_at(w, "t", ids[i], KAP_LEVEL_WARNING, 0);
        raise_at(w, "t", ids[i], KAP_LEVEL_CRITICAL, 10);
        if (i == 0)
            acknowledge(w, row_of("t", ids[i]), "ann", (struct kap_silence_alert){ 0 });
        raise_at(w, "t", ids[i], KAP_LEVEL_OK, 60);
        describe(&before, find(w, "t", ids[i]));
    }
    const size_t bytes = kap_topics_count_bytes(leader(w));
    compress(leader(w), w->now_ns);
    assert_true(kap_topics_count_bytes(leader(w)) < bytes);
    assert_int_equal(size_of(leader(w)), KAP_COUNT(ids));
    for (size_t i = 0; i < KAP_COUNT(ids); i++)
        describe(&after, find(w, "t", ids[i]));
    assert_string_equal(before.p, after.p);

    raise_at(w, "t", "taken", KAP_LEVEL_INFO, 120); /* again */
    const struct kap_listed_alert *a = find(w, "t", "taken");
    assert_int_equal(a->ended_ns, 0);
    assert_int_equal(a->worst, KAP_LEVEL_INFO);
    assert_int_equal(a->by.n, 0);
    STR_EQ(a->message, "taken is INFO");
    kap_topics_delete(leader(w), KAP_STR("t"));
    assert_int_equal(size_of(leader(w)), 0);
}

/* What the list needs beside the states of the topic, which stay when it has forgotten the alerts. */
WORLD_TEST_WITH(ended_alerts_use_little_memory, setup, teardown)
{
    enum { ALERTS = 5000, BYTES = 240 };
    struct kap_topics *ts = follower(w); /* it reports no changes */
    struct kap_decision d = { 0 };
    add_handler(w, "chat", "");
    for (int i = 0; i < 2 * ALERTS; i++) {
        char id[24];
        snprintf(id, sizeof id, "cpu:host=pod-%05d", i / 2);
        struct kap_event *ev = event_now(w, "t", id, i % 2 ? KAP_LEVEL_OK : KAP_LEVEL_CRITICAL);
        kap_topics_apply(ts, ev, w->now_ns, &d);
        kap_event_unref(ev);
    }
    kap_decision_done(&d);
    assert_int_equal(size_of(ts), ALERTS);
    jump(w, 5 * KAP_S);
    const size_t listed_bytes = ALLOCATED_BYTES();
    jump(w, KAP_HOUR);
    const size_t heads = 4 * 16; /* small allocations have headers with the sanitizer */
    assert_in_range((listed_bytes - ALLOCATED_BYTES()) / ALERTS, 0, BYTES + heads);
    assert_int_equal(size_of(ts), 0);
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
                                  .topics = (const struct kap_sym *[]){ kap_sym_c("disk") },
                                  .ntopics = 1 };
    struct kap_alert_filter *f;
    struct kap_error err;
    a.tags = kap_tags_new(tags, KAP_COUNT(tags));
    OK(kap_alert_filter_new(kap_str(text), &f, &err), &err);
    const bool fit = kap_alert_filter_matches(f, &a);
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
    return run_all_tests(NULL, NULL);
}
