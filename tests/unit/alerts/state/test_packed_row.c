/* Rows that come from elsewhere: those of version 2, those with stored post times, and those of the other side of a partition. */
#include "driver.h"
#include "seeded.h"

#include "alerts/state/conversions/conversions.h"
#include "alerts/state/events/posted_event.h"
#include "alerts/state/table/post_times.h"
#include "alerts/state/topics/topics_internal.h"
#include "base/encoding/json_member.h"

#define X row_of("t", "x")

/* --- version 2 --- */

/* Takes the event. Release 0.2.0 has marked it as quiet if handlers were not sent it. */
static void load_old(struct world *w, struct kap_event *ev)
{
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    kap_event_pack_row(ev, &packed);
    assert_int_equal(packed.p[0], 2);
    note_row(w, (struct kap_row_name){ ev->topic, ev->id });
    for (size_t i = 0; i < MEMBERS; i++)
        kap_topics_load_row(w->members[i], (struct kap_row_name){ ev->topic, ev->id }, kap_buf_str(&packed), true);
    kap_event_unref(ev);
}

static void convert_contact(struct world *w, const char *contact, int64_t ago_ns)
{
    for (size_t i = 0; i < MEMBERS; i++)
        assert_true(
            kap_topics_convert_contact(w->members[i], X, kap_str(contact), KAP_LEVEL_CRITICAL, w->now_ns - ago_ns));
}

WORLD_TEST(converted_rows_notify_nobody)
{
    add_handler(w, "chat", "");
    add_handler(w, "log", "");
    add_handler(w, "pager", "");
    for (enum kap_level previous = KAP_LEVEL_OK; previous <= KAP_LEVEL_CRITICAL; previous++)
        for (enum kap_level level = KAP_LEVEL_OK; level <= KAP_LEVEL_CRITICAL; level++) {
            KAP_AUTO_FREE char *id = kap_asprintf("%d to %d", (int)previous, (int)level);
            struct kap_event *ev = event_now(w, "t", id, level);
            ev->previous = previous;
            load_old(w, ev);
            assert_int_equal(listed(leader(w), row_of("t", id)).level, level);
        }
    settle(w);
    restart(w, w->leader);
    change_leader(w);
    jump(w, 48 * KAP_HOUR);
    SENT(w, "");
    undefine(w, "t", "pager");
    submit(w, event_now(w, "t", "0 to 3", KAP_LEVEL_OK));
    SENT(w, "chat:OK log:OK pager:OK");
}

WORLD_TEST(an_event_may_come_before_the_first_review)
{
    add_handler(w, "pager", "");
    load_old(w, event_now(w, "t", "x", KAP_LEVEL_CRITICAL));
    raise_level(w, KAP_LEVEL_OK);
    SENT(w, "pager:OK");
}

WORLD_TEST(what_a_silence_has_held_back_is_sent_after_it)
{
    add_handler(w, "chat", "");
    silence(w, "{id: s, topic: t, duration: 1h}");
    for (int ended = 0; ended < 2; ended++) {
        struct kap_event *ev = event_now(w, "t", ended ? "y" : "x", ended ? KAP_LEVEL_OK : KAP_LEVEL_CRITICAL);
        ev->previous = KAP_LEVEL_WARNING;
        ev->is_quiet = true;
        load_old(w, ev);
        w->now_ns += KAP_S;
    }
    settle(w);
    SENT(w, "");
    drop_silence(w, "s");
    SENT(w, "chat:CRITICAL chat:OK");
}

WORLD_TEST(an_acknowledgement_outlasts_the_conversion)
{
    add_handler(w, "oncall", "");
    silence(w, "{id: a, kind: on-it, until: ok, author: ann, alerts: [{topic: t, event: x, level: CRITICAL}]}");
    load_old(w, event_now(w, "t", "x", KAP_LEVEL_CRITICAL));
    convert_contact(w, "ann/chat", KAP_MINUTE);
    settle(w);
    jump(w, KAP_HOUR);
    SENT(w, "");
}

WORLD_TEST(an_escalation_continues_at_the_step_that_its_contacts_show)
{
    add_handler(w, "oncall", "");
    load_old(w, event_now(w, "t", "x", KAP_LEVEL_CRITICAL));
    convert_contact(w, "ann/chat", 15 * KAP_MINUTE);
    convert_contact(w, "ann/pager", 13 * KAP_MINUTE);
    convert_contact(w, "bob/chat", 5 * KAP_MINUTE);
    convert_contact(w, "bob/pager", 3 * KAP_MINUTE);
    advance(w, 5 * KAP_MINUTE - KAP_S);
    SENT(w, "");
    advance(w, 2 * KAP_S);
    SENT(w, "dan/chat:CRITICAL");
    raise_level(w, KAP_LEVEL_OK);
    SENT(w, "dan/chat:OK bob/pager:OK bob/chat:OK ann/pager:OK ann/chat:OK");
}

WORLD_TEST(a_converted_posted_alert_keeps_its_expiry)
{
    struct kap_event *ev = event_now(w, "t", "x", KAP_LEVEL_CRITICAL);
    add_handler(w, "log", "");
    ev->node = ev->run = KAP_STR(KAP_POSTED_RUN);
    load_old(w, ev);
    assert_true(kap_topics_convert_expiry(leader(w), X, w->now_ns + 10 * KAP_MINUTE));
    advance(w, 10 * KAP_MINUTE - KAP_S);
    SENT(w, "");
    advance(w, KAP_S);
    SENT(w, "log:OK");
}

/* --- partitions --- */

/* The other side, with the same handlers, rows and time. */
static struct world *split(struct world *w)
{
    struct world *other = world_new(NULL);
    for (size_t i = 0; i < w->nhandlers; i++)
        add_handler(other, w->handlers[i].kind, "");
    other->now_ns = w->now_ns;
    other->nth = w->nth;
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    (void)kap_topics_pack_row(leader(w), X, &packed);
    for (size_t i = 0; i < MEMBERS; i++)
        kap_topics_load_row(other->members[i], X, kap_buf_str(&packed), false);
    kap_buf_reset(&w->sent);
    return other;
}

/* Forgets what was sent before. */
static bool merge_as(struct world *w, const struct world *other, struct kap_row_merge how)
{
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    kap_buf_reset(&w->sent);
    w->now_ns = KAP_MAX(w->now_ns, other->now_ns);
    assert_true(kap_topics_pack_row(leader(other), X, &packed));
    const bool differs = kap_topics_merge_row(leader(w), X, kap_buf_str(&packed), how);
    log_row(w, X, 0);
    settle(w);
    return differs;
}

static bool merge(struct world *w, const struct world *other, bool is_newer, bool both_changed)
{
    return merge_as(w, other, (struct kap_row_merge){ is_newer, both_changed, true, both_changed });
}

WORLD_TEST(what_only_the_other_side_has_done_is_not_done_again)
{
    add_handler(w, "pager", "");
    raise_level(w, KAP_LEVEL_WARNING);
    struct world *other = split(w);
    assert_false(merge(w, other, false, false));
    raise_level(other, KAP_LEVEL_CRITICAL);
    assert_true(merge(w, other, true, false));
    SENT(w, "");
    assert_int_equal(listed(leader(w), X).level, KAP_LEVEL_CRITICAL);
    world_free(other);
}

WORLD_TEST(a_pager_is_sent_the_state_again_if_the_other_side_was_behind)
{
    add_handler(w, "pager", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    struct world *other = split(w);
    raise_level(other, KAP_LEVEL_OK);
    raise_level(w, KAP_LEVEL_OK);
    struct kap_event *ev = event_now(w, "t", "x", KAP_LEVEL_WARNING);
    other->is_stalled = true;
    submit(other, kap_event_derive(ev, ev->topic));
    submit(w, ev);
    SENT(w, "pager:OK pager:WARNING");
    assert_true(merge(w, other, false, true));
    SENT(w, "pager:WARNING");
    world_free(other);
}

WORLD_TEST(a_pager_is_not_sent_the_state_again_if_the_other_side_has_sent_nothing)
{
    struct kap_decision d = { 0 };
    add_handler(w, "pager", "");
    raise_level(w, KAP_LEVEL_WARNING);
    struct world *other = split(w);
    struct kap_event *ev = event_now(w, "t", "x", KAP_LEVEL_CRITICAL), *again = kap_event_derive(ev, ev->topic);
    other->is_stalled = true;
    submit(other, kap_event_derive(ev, ev->topic));
    submit(w, ev);
    SENT(w, "pager:CRITICAL");
    assert_true(merge_as(w, other, (struct kap_row_merge){ .both_changed = true, .have_we_sent = true }));
    kap_topics_repeat(leader(w), again, &d);
    log_row(w, X, 0);
    settle(w);
    SENT(w, "");
    kap_event_unref(again);
    kap_decision_done(&d);
    world_free(other);
}

WORLD_TEST(steps_that_a_side_could_not_send_wake_nobody_for_the_next_occurrence)
{
    add_handler(w, "oncall", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    advance(w, 3 * KAP_MINUTE);
    struct world *other = split(w);
    other->is_stalled = true;
    advance(other, STEP_NS - 2 * KAP_MINUTE);
    SENT(other, "bob/chat:CRITICAL");
    raise_level(w, KAP_LEVEL_OK);
    advance(w, STEP_NS - 5 * KAP_MINUTE);
    raise_level(w, KAP_LEVEL_WARNING);
    advance(w, 3 * KAP_MINUTE);
    assert_true(merge_as(w, other, (struct kap_row_merge){ .both_changed = true, .have_we_sent = true }));
    SENT(w, "");
    advance(w, STEP_NS - 3 * KAP_MINUTE);
    SENT(w, "bob/chat:WARNING");
    world_free(other);
}

WORLD_TEST(what_both_sides_have_sent_is_not_sent_again)
{
    add_handler(w, "chat", "");
    add_handler(w, "oncall", "");
    struct world *other = split(w);
    struct kap_event *ev = event_now(w, "t", "x", KAP_LEVEL_CRITICAL);
    other->now_ns += 3 * KAP_S;
    submit(other, kap_event_derive(ev, ev->topic));
    submit(w, ev);
    assert_true(merge(w, other, false, true));
    SENT(w, "");
    world_free(other);
}

/* The other side of a partition lacks data. It takes the alert for over after this side has found it critical, but its
 * event has the earlier time. */
static struct world *split_with_false_recovery(struct world *w, const char *kind, bool is_recovery_sent)
{
    add_handler(w, kind, "");
    raise_level(w, KAP_LEVEL_WARNING);
    struct world *other = split(w);
    struct kap_event *recovery = event_now(other, "t", "x", KAP_LEVEL_OK);
    jump(w, KAP_S);
    raise_level(w, KAP_LEVEL_CRITICAL);
    jump(other, 2 * KAP_S);
    other->is_stalled = !is_recovery_sent;
    submit(other, recovery);
    return other;
}

/* Does what the replicated log does at a join in which both sides have delivered events: it merges the rows, and
 * repeats the latest event before the table runs. */
static void merge_and_repeat(struct world *w, const struct world *other)
{
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    struct kap_decision d = { 0 };
    struct kap_event *ev;
    kap_buf_reset(&w->sent);
    w->now_ns = other->now_ns;
    assert_true(kap_topics_pack_row(leader(other), X, &packed));
    assert_true(
        kap_topics_merge_row(leader(w), X, kap_buf_str(&packed), (struct kap_row_merge){ false, true, true, true }));
    kap_buf_reset(&packed);
    assert_true(kap_topics_get_encoded_event(leader(w), X.topic, X.id, &packed));
    assert_int_equal(kap_event_decode(kap_buf_str(&packed), &ev, NULL), KAP_OK);
    kap_topics_repeat(leader(w), ev, &d);
    for (size_t i = 0; i < d.n; i++)
        enqueue(w, ev, d.ids[i], true);
    log_row(w, X, 0);
    kap_event_unref(ev);
    kap_decision_done(&d);
}

static void add_aggregate(struct world *w)
{
    struct kap_handler_spec spec = spec_of(
        "{topic: t, id: sum, kind: aggregate, options: {id: sum, topic: sums, interval: 3600000000000}}");
    struct kap_error err;
    for (size_t i = 0; i < MEMBERS; i++)
        OK(kap_topics_put_handler(w->members[i], &spec, &err), &err);
    kap_handler_spec_done(&spec);
    settle(w);
}

static void add_collected_level(void *levels, const struct kap_event *ev, int64_t began_ns)
{
    kap_buf_addf(levels, "%s,", kap_level_name(ev->level));
}

/* Checks the events that the handler of add_aggregate() has collected on each member. */
static void check_aggregated(struct world *w, const char *expected)
{
    for (size_t i = 0; i < MEMBERS; i++) {
        KAP_AUTO_BUF struct kap_buf levels = { 0 };
        struct kap_handler *h = kap_topics_find_handler(w->members[i], KAP_STR("t"), KAP_STR("sum"));
        h->type->each_collected(h->options, h->state, add_collected_level, &levels);
        kap_handler_unref(h);
        STR_EQ(kap_buf_str(&levels), expected);
    }
}

WORLD_TEST(aggregate_does_not_count_an_event_twice_after_a_merge)
{
    struct world *other = split(w);
    add_aggregate(w);
    add_aggregate(other);
    raise_level(other, KAP_LEVEL_WARNING);
    jump(w, KAP_S);
    raise_level(w, KAP_LEVEL_CRITICAL);
    other->now_ns = w->now_ns;
    merge_and_repeat(w, other);
    advance(w, KAP_MINUTE);
    check_aggregated(w, "CRITICAL,");
    world_free(other);
}

WORLD_TEST(an_internal_handler_gets_the_level_that_it_lacks_after_a_merge)
{
    struct world *other = split(w);
    add_aggregate(w);
    add_aggregate(other);
    raise_level(other, KAP_LEVEL_INFO);
    jump(w, KAP_S);
    raise_level(w, KAP_LEVEL_WARNING);
    silence(w, "{id: s, topic: t, duration: 10m}");
    raise_level(w, KAP_LEVEL_CRITICAL);
    other->now_ns = w->now_ns;
    merge_and_repeat(w, other);
    advance(w, KAP_MINUTE);
    check_aggregated(w, "WARNING,");
    drop_silence(w, "s");
    advance(w, KAP_MINUTE);
    check_aggregated(w, "WARNING,CRITICAL,");
    world_free(other);
}

WORLD_TEST(an_alert_that_a_merge_repeats_does_not_count_as_unreached)
{
    struct world *other = split_with_false_recovery(w, "log", true);
    merge_and_repeat(w, other);
    UNREACHED(w, "");
    settle(w);
    SENT(w, "log:CRITICAL");
    UNREACHED(w, "");
    world_free(other);
}

WORLD_TEST(an_alert_whose_repetition_is_refused_counts_as_unreached)
{
    struct world *other = split_with_false_recovery(w, "log", true);
    w->refusing = "log";
    merge_and_repeat(w, other);
    settle(w);
    UNREACHED(w, "handler log has refused the open alert x in topic t");
    world_free(other);
}

WORLD_TEST(a_recovery_that_the_other_side_could_not_send_leaves_the_alert_reached)
{
    struct world *other = split_with_false_recovery(w, "chat", false);
    assert_true(merge_as(w, other, (struct kap_row_merge){ .both_changed = true, .have_we_sent = true }));
    SENT(w, "");
    UNREACHED(w, "");
    world_free(other);
}

/* The alert begins and ends in a silence. The other side has neither the silence nor the end, and sends the alert. */
WORLD_TEST(a_handler_that_only_the_other_side_has_sent_the_alert_gets_the_recovery)
{
    add_handler(w, "log", "");
    silence(w, "{id: s, topic: t, duration: 1h}");
    raise_level(w, KAP_LEVEL_CRITICAL);
    struct world *other = split(w);
    jump(w, KAP_S);
    raise_level(w, KAP_LEVEL_OK);
    jump(other, 2 * KAP_S);
    SENT(other, "log:CRITICAL");
    drop_silence(w, "s");
    SENT(w, "");
    assert_true(merge(w, other, false, true));
    SENT(w, "log:OK");
    world_free(other);
}

WORLD_TEST(a_handler_that_the_other_side_has_left_with_a_recovery_gets_the_open_alert)
{
    struct world *other = split_with_false_recovery(w, "log", true);
    assert_true(merge(w, other, false, true));
    SENT(w, "log:CRITICAL");
    UNREACHED(w, "");
    world_free(other);
}

WORLD_TEST(an_alert_that_neither_side_has_sent_counts_as_unreached_after_a_merge)
{
    add_handler(w, "log", ", match: '\"team\" == 1'");
    struct world *other = world_new(NULL);
    add_handler(other, "log", ", match: '\"team\" == 1'");
    raise_level(other, KAP_LEVEL_WARNING);
    jump(w, KAP_S);
    raise_level(w, KAP_LEVEL_CRITICAL);
    merge_and_repeat(w, other);
    settle(w);
    SENT(w, "");
    UNREACHED(w, "no handler has matched the latest event of the open alert x in topic t");
    world_free(other);
}

/* Both sides hold a problem back. The silence ends here, and the pager gets the problem. */
static struct world *split_in_a_silence(struct world *w)
{
    static const char *const work = "{id: work, topic: t, duration: 1h, comment: work}";
    add_handler(w, "pager", "");
    silence(w, work);
    raise_level(w, KAP_LEVEL_CRITICAL);
    struct world *other = world_new(NULL);
    add_handler(other, "pager", "");
    silence(other, work);
    raise_level(other, KAP_LEVEL_CRITICAL);
    drop_silence(w, "work");
    SENT(w, "pager:CRITICAL");
    return other;
}

WORLD_TEST(the_end_of_a_silence_is_sent_once_if_the_other_side_has_not_seen_it)
{
    struct world *other = split_in_a_silence(w);
    assert_true(merge_as(w, other, (struct kap_row_merge){ .both_changed = true, .have_we_sent = true }));
    SENT(w, "");
    world_free(other);
}

WORLD_TEST(the_end_of_a_silence_is_sent_once_if_the_other_side_could_not_send_it)
{
    struct world *other = split_in_a_silence(w);
    other->is_stalled = true;
    jump(other, KAP_S);
    drop_silence(other, "work");
    SENT(other, "pager:CRITICAL");
    assert_true(merge_as(w, other, (struct kap_row_merge){ .both_changed = true, .have_we_sent = true }));
    change_leader(w);
    SENT(w, "");
    world_free(other);
}

WORLD_TEST(a_destination_that_may_have_another_level_gets_the_present_one)
{
    add_handler(w, "pager", "");
    raise_level(w, KAP_LEVEL_WARNING);
    struct world *other = split(w);
    raise_level(other, KAP_LEVEL_CRITICAL);
    jump(w, KAP_S);
    raise_level(w, KAP_LEVEL_OK);
    assert_true(merge(w, other, false, true));
    SENT(w, "pager:OK");
    change_leader(w);
    SENT(w, "");
    world_free(other);
}

WORLD_TEST(people_whom_only_the_other_side_has_notified_get_the_end)
{
    add_handler(w, "oncall", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    struct world *other = split(w);
    jump(other, STEP_NS);
    raise_level(w, KAP_LEVEL_OK);
    assert_true(merge(w, other, false, true));
    SENT(w, "bob/chat:OK ann/pager:OK ann/chat:OK");
    world_free(other);
}

WORLD_TEST(the_further_step_counts_on_either_side)
{
    add_handler(w, "oncall", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    struct world *ahead = split(w), *behind = split(w);
    jump(ahead, STEP_NS);
    (void)merge(w, ahead, false, true);
    (void)merge(ahead, behind, false, true);
    SENT(w, "");
    SENT(ahead, "");
    const struct kap_listed_escalation ours = listed(leader(w), X).escalation,
                                       theirs = listed(leader(ahead), X).escalation;
    assert_int_equal(ours.step, 1);
    assert_int_equal(theirs.step, 1);
    assert_int_equal(ours.step_ns / KAP_S, theirs.step_ns / KAP_S);
    world_free(ahead);
    world_free(behind);
}

WORLD_TEST(the_steps_of_another_occurrence_are_dropped)
{
    add_handler(w, "oncall", "");
    raise_level(w, KAP_LEVEL_CRITICAL);
    struct world *other = split(w);
    jump(other, STEP_NS);
    raise_level(w, KAP_LEVEL_OK);
    jump(w, STEP_NS);
    raise_level(w, KAP_LEVEL_CRITICAL);
    (void)merge(w, other, false, true);
    assert_int_equal(listed(leader(w), X).escalation.step, 0);
    world_free(other);
}

/* --- Backups --- */

static void submit_for_group(struct world *w, const char *group, enum kap_level level)
{
    struct kap_event *ev = event_now(w, "t", "x", level);
    ev->group = kap_str(group);
    submit(w, ev);
    advance(w, KAP_S);
}

static void count_row(void *ctx, struct kap_row_name row, struct kap_str packed)
{
    ++*(int *)ctx;
}

static int count_open_rows(struct world *w)
{
    int n = 0;
    kap_topics_pack_open_rows(leader(w), count_row, &n);
    return n;
}

WORLD_TEST(a_row_is_packed_as_open_until_all_its_groups_have_recovered)
{
    submit_for_group(w, "host=a", KAP_LEVEL_CRITICAL);
    submit_for_group(w, "host=b", KAP_LEVEL_CRITICAL);
    submit_for_group(w, "host=b", KAP_LEVEL_OK);
    assert_int_equal(listed(leader(w), X).level, KAP_LEVEL_CRITICAL);
    assert_int_equal(count_open_rows(w), 1);
    submit_for_group(w, "host=a", KAP_LEVEL_OK);
    assert_int_equal(count_open_rows(w), 0);
}

/* --- Compaction --- */

/* The topic cannot get another pattern. The event differs from the last one by a prefix, whose length makes the
 * difference reach exactly its size limit before the end of the event. */
WORLD_TEST(compaction_keeps_an_event_that_barely_resembles_the_pattern)
{
    const char *const shared = "abcdefghijklmnopqrs";
    struct kap_topics *ts = leader(w);
    struct kap_forgotten forgotten = { 0 };
    kap_lock(&ts->lock);
    struct kap_topic *t = kap_topics_find_or_add(ts, KAP_STR("compacted"));
    t->patterns = KAP_ARRAY(struct kap_state *, PATTERNS_MAX);
    while (t->npatterns < PATTERNS_MAX)
        t->patterns[t->npatterns++] = kap_state_new(KAP_STR("p"), kap_str(shared), 0);
    KAP_AUTO_FREE char *event = kap_asprintf("%047d%s", 0, shared);
    kap_state_put(t, kap_state_new(KAP_STR("x"), kap_str(event), 0));
    kap_compaction_schedule(ts);
    for (int round = 1; round <= 3; round++)
        kap_compaction_tick(ts, w->now_ns + round * KAP_MINUTE, &forgotten);
    const bool is_intact = kap_str_is(kap_state_get_event(ts, t, kap_state_find(t, KAP_STR("x"))), event);
    kap_unlock(&ts->lock);
    assert_true(is_intact);
}

/* Posts "DiskFull" with random times, which changes the rest of its row only if the summary or the start is new. */
static void post_at_random(struct world *w, struct kap_random *r, const char *summary, int64_t starts_ns)
{
    struct kap_buf command = { 0 };
    advance(w, 1 + (int64_t)kap_random_below(r, KAP_MINUTE));
    const int64_t lasts_ns = KAP_HOUR + (int64_t)kap_random_below(r, KAP_HOUR);
    json_auto_t *alert = json_pack("{s:{s:s}}", "annotations", "summary", summary);
    struct kap_event *ev = kap_event_new();
    kap_json_set_time(alert, "endsAt", w->now_ns + lasts_ns);
    ev->topic = KAP_STR("t");
    ev->task = ev->name = KAP_STR("DiskFull");
    ev->node = ev->run = KAP_STR(KAP_POSTED_RUN);
    ev->level = KAP_LEVEL_CRITICAL;
    ev->time_ns = w->now_ns;
    ev->duration_ns = w->now_ns - starts_ns;
    kap_posted_event_set_labels(ev, NULL);
    kap_posted_event_set_fields(ev, alert);
    kap_command_post(ev, starts_ns, w->now_ns + lasts_ns, &command);
    kap_event_unref(ev);
    execute(w, &command);
}

static void check_post_times(struct kap_random *r)
{
    struct world *w = world_new(NULL);
    KAP_AUTO_BUF struct kap_buf base = { 0 };
    const int64_t began_ns = w->now_ns;
    uint64_t base_shape = 0, shape;
    for (int i = 0; i < 12; i++) {
        KAP_AUTO_BUF struct kap_buf packed = { 0 }, times = { 0 }, restored = { 0 };
        post_at_random(w, r, i < 4 ? "97 %" : "98 %", began_ns - (i >= 8 && i % 2 == 0 ? KAP_S : 0));
        assert_true(kap_topics_pack_row(follower(w), row_of("t", "DiskFull"), &packed));
        assert_true(kap_post_times_split(kap_buf_str(&packed), &times, &shape));
        assert_int_equal(shape != base_shape, i % 4 == 0);
        if (shape != base_shape) {
            kap_buf_reset(&base);
            kap_buf_add(&base, kap_buf_str(&packed));
            base_shape = shape;
        }
        assert_false(kap_post_times_apply(kap_buf_str(&base), kap_strn(times.p, times.n - 1), &restored));
        assert_true(kap_post_times_apply(kap_buf_str(&base), kap_buf_str(&times), &restored));
        assert_true(kap_str_eq(kap_buf_str(&restored), kap_buf_str(&packed)));
    }
    world_free(w);
}

TEST(test_the_post_times_restore_the_exact_row_until_a_text_or_a_sender_is_new)
{
    for_seeds(20, check_post_times);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
