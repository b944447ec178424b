/* What the cluster guarantees to users: one scenario for each row of the table in docs/concepts/cluster.md. */
#include "members.h"

#include "../unit/test.h"
#include "base/memory/mem.h"
#include <stdarg.h>
#include <stdio.h>

enum { SOURCES = 20, LINK_BYTES = 3 << 19 };
#define EVERY (500 * KAP_MS)
#define RULE(name) (1U << KAP_REPLOG_##name)

/* What happens to members while events arrive. */
struct scenario {
    const char *name;
    void (*play)(struct members *m);
    int64_t pause_ns; /* the longest delay that is allowed */
    uint32_t needs;   /* rules without which the scenario fails */
    struct members_options options;
    bool may_repeat; /* Each side of a partition may send an event, also after the partition. */
};

/* Prints what is wrong with the input, unless a rule is disabled. */
static bool has_all_input(const struct members_verdict *v, bool is_quiet)
{
    const struct members_input_verdict *in = &v->input;
    const bool ok = members_count_once(in) && !in->disorder;
    if (!ok && !is_quiet)
        print_message("points: %d missing, %d twice, %d out of order, %d replicas differ, %d positions go back\n",
                      in->missing, in->twice, in->disorder, in->differ, in->backwards);
    return ok;
}

static struct members_verdict run_scenario(const struct scenario *s, uint32_t without, bool *ok)
{
    struct members_options o = s->options;
    o.members = o.members ? o.members : 3;
    o.without = without;
    struct members *m = members_new(getenv("KAP_SEED") ? sim_seed() : 1, &o);
    members_sim(m)->only = getenv("KAP_ONLY"); /* "1/11 " prints what happens to this point, and all faults */
    members_sim(m)->silent = without;
    members_run(m, 8 * KAP_S);
    assert_int_not_equal(members_leader(m), -1);
    const int64_t end_ns = members_sim(m)->now_ns + 40 * KAP_S;
    members_feed(m, SOURCES, EVERY, 40 * KAP_S);
    members_run(m, 5 * KAP_S);
    s->play(m);
    members_run(m, KAP_MAX(end_ns - members_sim(m)->now_ns, 0) + 20 * KAP_S);
    const struct members_verdict v = members_judge(m);
    *ok = has_all_input(&v, without) && v.events > 100 && !v.lost && (s->may_repeat || (!v.twice && !v.disorder)) &&
          !v.stale && !v.differ && v.link_bytes <= LINK_BYTES && v.pause_ns <= s->pause_ns;
    if (!*ok && !without)
        members_report(m);
    members_free(m);
    return v;
}

/* Events that were being delivered when a member failed may arrive again; nothing else does. */
static void play_scenario(void **state)
{
    const struct scenario *s = *state;
    bool ok;
    const struct members_verdict v = run_scenario(s, 0, &ok);
    print_message(
        "%-34s %5d events, %d lost, %d twice (and %d in flight), %d out of order, %d stale, pause %lld ms, %d states "
        "differ, at most %zu KB for others\n",
        s->name, v.events, v.lost, v.twice, v.repeated - v.twice, v.disorder, v.stale, (long long)(v.pause_ns / KAP_MS),
        v.differ, v.link_bytes >> 10);
    assert_true(ok);
}

static void calm(struct members *m)
{
    members_run(m, 35 * KAP_S);
}

static void rolling_restarts(struct members *m)
{
    for (int i = 0; i < 6; i++) {
        members_stop(m, i % 3);
        members_run(m, 2 * KAP_S);
        members_start(m, i % 3);
        members_run(m, 3 * KAP_S);
    }
}

/* As a configuration management tool does it. */
static void all_restarted(struct members *m)
{
    for (int i = 0; i < 3; i++) {
        members_stop(m, i);
        members_run(m, 2 * KAP_S);
    }
    for (int i = 0; i < 3; i++)
        members_start(m, i);
    members_run(m, 10 * KAP_S);
}

/* The member that was stopped last has the newest state, and is the last one to start. */
static void newest_started_last(struct members *m)
{
    for (int i = 0; i < 3; i++) {
        members_stop(m, i);
        members_run(m, 2 * KAP_S);
    }
    for (int i = 0; i < 3; i++) {
        members_start(m, i);
        members_run(m, 200 * KAP_MS);
    }
    members_run(m, 10 * KAP_S);
}

static void killed_and_back(struct members *m)
{
    const int leader = members_leader(m);
    members_kill(m, leader);
    members_run(m, 10 * KAP_S);
    members_start(m, leader);
    members_feed_again(m, leader, 4 * SOURCES); /* writers repeat writes that were not confirmed */
    members_run(m, 10 * KAP_S);
}

static void suspended(struct members *m)
{
    const int leader = members_leader(m);
    members_freeze(m, leader, true);
    members_run(m, 15 * KAP_S);
    members_freeze(m, leader, false);
    members_run(m, 10 * KAP_S);
}

static void cut_off(struct members *m)
{
    const int leader = members_leader(m);
    members_cut(m, leader, true);
    members_run(m, 20 * KAP_S);
    members_cut(m, leader, false);
    members_run(m, 10 * KAP_S);
}

/* The leader receives the data of this time late, in no order. */
static void short_cuts(struct members *m)
{
    for (int i = 0; i < 2; i++) {
        const int leader = members_leader(m);
        members_cut(m, leader, true);
        members_run(m, 3 * KAP_S);
        members_cut(m, leader, false);
        members_run(m, 12 * KAP_S);
    }
}

static void partition(struct members *m)
{
    members_partition(m, 1U << members_leader(m));
    members_run(m, 15 * KAP_S);
    members_partition(m, 0);
    members_run(m, 15 * KAP_S);
}

/* The smaller side misses the newest events. It delivers its own latest ones after the others have delivered those. */
static void sides_end_differently(struct members *m)
{
    const int leader = members_leader(m);
    members_run(m, 34 * KAP_S);
    members_partition(m, 1U << leader);
    members_run(m, 500 * KAP_MS);
    members_deafen(m, leader, true);
    members_run(m, 15 * KAP_S);
    members_partition(m, 0);
    members_run(m, 2 * KAP_S);
    members_deafen(m, leader, false);
}

/* The larger side gets the newest points only after the partition, when the smaller one has delivered their events. */
static void run_ahead(struct members *m, bool restarts)
{
    const int leader = members_leader(m);
    members_run(m, 20 * KAP_S);
    members_partition(m, 1U << leader);
    members_run(m, 13 * KAP_S);
    members_deafen(m, (leader + 1) % 3, true);
    members_deafen(m, (leader + 2) % 3, true);
    members_run(m, 3 * KAP_S);
    if (restarts)
        members_away(m, KILL, leader, KAP_S);
    members_partition(m, 0);
    members_run(m, 5 * KAP_S);
    members_deafen(m, (leader + 1) % 3, false);
    members_deafen(m, (leader + 2) % 3, false);
}

static void smaller_side_is_ahead(struct members *m)
{
    run_ahead(m, false);
}

static void smaller_side_is_ahead_and_restarts(struct members *m)
{
    run_ahead(m, true);
}

/* Two members do not reach each other; the third one reaches both. */
static void broken_connection(struct members *m)
{
    const int leader = members_leader(m);
    members_break(m, leader, (leader + 1) % 3, true);
    members_run(m, 15 * KAP_S);
    members_break(m, leader, (leader + 1) % 3, false);
    members_run(m, 15 * KAP_S);
}

static void endpoint_down(struct members *m)
{
    members_refuse(m, true);
    members_run(m, 10 * KAP_S);
    const int leader = members_leader(m);
    members_kill(m, leader);
    members_run(m, 5 * KAP_S);
    members_start(m, leader);
    members_run(m, 5 * KAP_S);
    members_refuse(m, false);
    members_run(m, 10 * KAP_S);
}

/* A firewall blocks one member's path to the endpoint: a member that reaches it delivers, whichever leads. */
static void leader_without_endpoint(struct members *m)
{
    const int leader = members_leader(m);
    members_bar(m, leader, true);
    members_run(m, 10 * KAP_S);
    members_kill(m, (leader + 1) % 3);
    members_run(m, 5 * KAP_S);
    members_start(m, (leader + 1) % 3);
    members_run(m, 5 * KAP_S);
    members_bar(m, (leader + 2) % 3, true);
    members_run(m, 10 * KAP_S);
}

/* A member without data delivers old events when the others have delivered the newest ones. Only its disk shows that later. */
static void delivers_old_events_alone_and_restarts(struct members *m)
{
    const int member = (members_leader(m) + 1) % 3;
    members_run(m, 30 * KAP_S);
    members_refuse(m, true);
    members_run(m, 2 * KAP_S);
    members_deafen(m, member, true);
    members_run(m, 200 * KAP_MS);
    members_bar(m, member, true);
    members_partition(m, 1U << member);
    members_refuse(m, false);
    members_run(m, 15 * KAP_S);
    members_bar(m, member, false);
    members_run(m, 20 * KAP_S);
    members_kill(m, member);
    members_partition(m, 0);
    members_deafen(m, member, false);
    members_start(m, member);
}

/* Its stored position is before the events that it left to the others, and so before the view in which it left. */
static void starts_alone_after_a_stop_with_pending_events(struct members *m)
{
    const int member = (members_leader(m) + 1) % 3;
    members_refuse(m, true);
    members_run(m, 2 * KAP_S);
    members_stop(m, member);
    members_run(m, KAP_S);
    members_refuse(m, false);
    members_run(m, 5 * KAP_S);
    members_cut(m, member, true);
    members_start(m, member);
    members_run(m, 10 * KAP_S);
    members_cut(m, member, false);
    members_run(m, 10 * KAP_S);
}

/* The member that delivers for the leader is stopped in the middle of an attempt. */
static void stopped_while_it_delivers_for_the_leader(struct members *m)
{
    const int leader = members_leader(m);
    members_bar(m, leader, true);
    for (int i = 1; i <= 2; i++) {
        members_run(m, 8 * KAP_S);
        members_stop(m, (leader + i) % 3);
        members_run(m, 3 * KAP_S);
        members_start(m, (leader + i) % 3);
    }
    members_bar(m, leader, false);
    members_run(m, 10 * KAP_S);
}

/* The new members have had no data, so the leader need not wait long for their views to end. */
static void two_are_added(struct members *m)
{
    for (int i = 3; i < 5; i++) {
        members_add(m, i);
        members_run(m, 5 * KAP_S);
    }
}

static void all_replaced(struct members *m)
{
    for (int i = 0; i < 3; i++) {
        members_add(m, 3 + i);
        members_run(m, 3 * KAP_S);
        members_stop(m, i);
        members_run(m, 2 * KAP_S);
        members_remove(m, i);
        members_run(m, 2 * KAP_S);
    }
}

/* The first member was alone, and stops before those that were just added are in its view. */
static void leaves_as_others_are_added(struct members *m)
{
    members_run(m, 5 * KAP_S);
    members_add(m, 1);
    members_add(m, 2);
    members_run(m, 250 * KAP_MS);
    members_stop(m, 0);
    members_run(m, 10 * KAP_S);
    members_start(m, 0);
}

/* One member is sent no data for a while, then the data that were kept. */
static void late_data(struct members *m)
{
    for (int i = 0; i < 3; i++) {
        members_deafen(m, i, true);
        members_run(m, 5 * KAP_S);
        members_deafen(m, i, false);
        members_run(m, 3 * KAP_S);
    }
}

static void leader_killed_twice(struct members *m)
{
    for (int i = 0; i < 2; i++) {
        const int leader = members_leader(m);
        members_kill(m, leader);
        members_run(m, 5 * KAP_S);
        members_start(m, leader);
        members_run(m, 5 * KAP_S);
    }
}

/* One member finds that an event is dated far ahead of its clock, the other does not. */
static void clocks_differ(struct members *m)
{
    sim_set_wall_offset(members_sim(m), (members_leader(m) + 1) % 3, 4 * KAP_MINUTE);
    sim_set_wall_offset(members_sim(m), (members_leader(m) + 2) % 3, -3 * KAP_MINUTE);
    members_run(m, 5 * KAP_S);
    leader_killed_twice(m);
}

/* The events of a replica that has taken a state are new, also when they are dated before accepted ones. */
static void late_and_killed(struct members *m)
{
    for (int i = 0; i < 3; i++) {
        const int leader = members_leader(m);
        members_kill(m, leader);
        members_run(m, 4 * KAP_S);
        members_start(m, leader);
        members_run(m, 4 * KAP_S);
    }
}

static void after_a_wrong_date(struct members *m)
{
    members_run(m, 5 * KAP_S);
    leader_killed_twice(m);
}

static void power_cut(struct members *m)
{
    members_refuse(m, true);
    members_run(m, 5 * KAP_S);
    for (int i = 0; i < 3; i++)
        members_deafen(m, i, true); /* events of the last milliseconds are not on the disk */
    members_run(m, 300 * KAP_MS);
    for (int i = 0; i < 3; i++)
        members_kill(m, i);
    members_run(m, 5 * KAP_S);
    for (int i = 0; i < 3; i++)
        members_deafen(m, i, false);
    for (int i = 0; i < 3; i++)
        members_start(m, i);
    members_refuse(m, false);
    members_run(m, 10 * KAP_S);
}

/* All members are stopped, and started again in any order, while the endpoint is down. */
static void stopped_with_events_to_deliver(struct members *m)
{
    struct kap_random *r = members_random(m);
    int order[3] = { 0, 1, 2 };
    members_refuse(m, true);
    members_run(m, 5 * KAP_S);
    for (int i = 0; i < 3; i++) {
        members_stop(m, i);
        members_run(m, (int64_t)kap_random_below(r, 3000) * KAP_MS);
    }
    members_run(m, 10 * KAP_S);
    for (int i = 2; i >= 0; i--) {
        const int k = (int)kap_random_below(r, (uint64_t)i + 1), next = order[k];
        order[k] = order[i];
        members_start(m, next);
        members_run(m, (int64_t)kap_random_below(r, 400) * KAP_MS);
    }
    members_run(m, 10 * KAP_S);
    members_refuse(m, false);
    members_run(m, 10 * KAP_S);
}

/* A member that has just joined has heard only the leader. It leaves the lead to the next member of the view. */
/* One member is suspended with events to deliver. The leader delivers them, and restarts as that member continues. */
static void leader_restarts_as_one_resumes(struct members *m, bool learns_of_new_view)
{
    const int leader = members_leader(m), next = (leader + 1) % 3, other = (leader + 2) % 3;
    members_freeze(m, other, true);
    members_refuse(m, true);
    members_run(m, 7 * KAP_S);
    members_freeze(m, next, true);
    members_break(m, leader, next, !learns_of_new_view);
    members_refuse(m, false);
    members_run(m, 12 * KAP_S);
    members_deafen(m, leader, true); /* it loses no event with its process */
    members_run(m, 300 * KAP_MS);
    members_kill(m, leader);
    members_deafen(m, leader, false);
    members_break(m, leader, next, false);
    members_freeze(m, next, false);
    members_run(m, 1500 * KAP_MS);
    members_start(m, leader);
    members_run(m, 8 * KAP_S);
    members_kill(m, other);
    members_start(m, other);
}

static void resumes_and_leads(struct members *m)
{
    leader_restarts_as_one_resumes(m, false);
}

static void resumes_and_follows(struct members *m)
{
    leader_restarts_as_one_resumes(m, true);
}

/* A removed member drops its pending events. That does not mean that it has delivered them. */
static void removed_and_added_again(struct members *m)
{
    const int follower = (members_leader(m) + 1) % 3;
    members_refuse(m, true);
    members_run(m, 3 * KAP_S);
    members_remove(m, follower);
    members_run(m, 3 * KAP_S);
    members_add(m, follower);
    members_run(m, 3 * KAP_S);
    members_refuse(m, false);
}

/* The remaining member then raises events that it has already accepted from the removed one. */
static void removed_while_ahead(struct members *m)
{
    const int leader = members_leader(m);
    members_slow_reader(m, leader, 600 * KAP_MS);
    members_run(m, 2 * KAP_S);
    members_remove(m, 1 - leader);
    members_run(m, KAP_S);
    members_slow_reader(m, leader, 0);
}

static void killed_as_another_joins(struct members *m)
{
    const int leader = members_leader(m), next = (leader + 1) % 3, other = (leader + 2) % 3;
    members_kill(m, other);
    members_run(m, 3 * KAP_S);
    members_break(m, other, next, true);
    members_start(m, other);
    members_run(m, 20 * KAP_MS);
    members_kill(m, leader);
    members_run(m, KAP_S);
    members_break(m, other, next, false);
    members_run(m, 10 * KAP_S);
    members_start(m, leader);
}

static void part_from_all(struct members *m, int member, bool broken)
{
    for (int i = 0; i < 3; i++)
        if (i != member)
            members_break(m, member, i, broken);
}

/* It needs many messages to get everything: the others continue meanwhile. */
static void returns_without_its_disk(struct members *m)
{
    const int other = (members_leader(m) + 1) % 3;
    members_fill(m, 3000);
    members_run(m, 5 * KAP_S);
    members_stop(m, other);
    members_run(m, 2 * KAP_S);
    members_wipe(m, other);
    members_run(m, 3 * KAP_S);
    members_start(m, other);
    members_run(m, 10 * KAP_S);
}

/* The next leader has missed the present one for long and claims the lead. Then it reaches the third member, which
 * hears the leader. */
static void leader_returns(struct members *m)
{
    const int leader = members_leader(m), next = (leader + 1) % 3, other = (leader + 2) % 3;
    members_sim(m)->link.delay_ns = 100 * KAP_MS;
    members_run(m, KAP_S);
    sim_cut(members_sim(m), leader, next);
    members_run(m, 350 * KAP_MS); /* the next leader misses the leader a little longer than the leader misses it */
    members_break(m, leader, next, true);
    members_break(m, other, next, true);
    members_run(m, 3500 * KAP_MS);
    members_break(m, other, next, false);
    members_run(m, 2 * KAP_S);
    sim_heal(members_sim(m), leader, next);
    members_break(m, leader, next, false);
}

/* Only the leader reaches the endpoint. It has many events to deliver, and fails. */
static void fails_with_many_events(struct members *m)
{
    const int leader = members_leader(m);
    members_refuse(m, true);
    members_run(m, 5 * KAP_S);
    part_from_all(m, leader, true);
    members_refuse(m, false);
    members_run(m, 1400 * KAP_MS);
    members_kill(m, leader);
    part_from_all(m, leader, false);
    members_run(m, 10 * KAP_S);
    members_start(m, leader);
}

/* The leader has events that the others do not know of. It still hears them, and reaches the endpoint. */
static void fails_with_unknown_events(struct members *m)
{
    const int leader = members_leader(m);
    for (int i = 1; i < 3; i++)
        sim_cut(members_sim(m), leader, (leader + i) % 3);
    members_run(m, 600 * KAP_MS);
    members_kill(m, leader);
    sim_heal_all(members_sim(m));
    members_run(m, 10 * KAP_S);
    members_start(m, leader);
}

/* Only one member is sent some data. They are in the logs of this member and of the leader, which fails. */
static void next_lacks_log_entries(struct members *m)
{
    const int leader = members_leader(m), next = (leader + 1) % 3;
    members_deafen(m, leader, true);
    members_deafen(m, next, true);
    members_run(m, KAP_S);
    members_break(m, leader, next, true);
    members_run(m, 200 * KAP_MS); /* a third member would have them soon */
    members_kill(m, leader);
    members_break(m, leader, next, false);
    members_run(m, 3 * KAP_S);
    members_deafen(m, leader, false);
    members_deafen(m, next, false);
    members_run(m, 10 * KAP_S);
    members_start(m, leader);
}

/* Only one member is sent data. Data that are sent to it again after a restart are old. */
static void only_receiver_restarts(struct members *m)
{
    const int leader = members_leader(m), receiver = (leader + 1) % 3, third = (leader + 2) % 3;
    members_deafen(m, leader, true);
    members_deafen(m, third, true);
    members_run(m, 3 * KAP_S);
    members_kill(m, receiver);
    members_run(m, 2 * KAP_S);
    members_start(m, receiver);
    members_feed_again(m, receiver, 4 * SOURCES);
    members_run(m, 3 * KAP_S);
    members_deafen(m, leader, false);
    members_deafen(m, third, false);
}

/* A slow endpoint answers a member after others have taken the lead. The member cannot report this yet. */
static void answered_late(struct members *m)
{
    const int leader = members_leader(m);
    members_slow(m, 6 * KAP_S);
    members_run(m, 600 * KAP_MS);
    part_from_all(m, leader, true);
    members_run(m, 3500 * KAP_MS);
    members_refuse(m, true);
    members_run(m, KAP_S);
    part_from_all(m, leader, false);
    members_slow(m, 5 * KAP_MS);
    members_run(m, 10 * KAP_S);
    members_refuse(m, false);
}

/* The leader's replica takes a state that contains events which the others have not offered to it yet. */
static void state_ahead_of_log(struct members *m)
{
    const int leader = members_leader(m);
    for (int i = 0; i < 5; i++) {
        members_lag(m, leader, 400 * KAP_MS);
        members_run(m, KAP_S);
        members_renew(m, leader, (100 + 200 * i) * KAP_MS);
        members_run(m, 2 * KAP_S);
        members_lag(m, leader, 0);
        members_run(m, 3 * KAP_S);
    }
}

/* Answers take so long that a joining member asks again, while events wait for their endpoint. */
static void joins_twice(struct members *m)
{
    const int other = (members_leader(m) + 1) % 3;
    members_refuse(m, true);
    members_run(m, 5 * KAP_S);
    for (int i = 0; i < 4; i++) {
        members_break(m, other, (other + 1) % 3, true);
        members_break(m, other, (other + 2) % 3, true);
        members_run(m, 5 * KAP_S);
        members_sim(m)->link.delay_ns = (1100 + 200 * i) * KAP_MS;
        members_break(m, other, (other + 1) % 3, false);
        members_break(m, other, (other + 2) % 3, false);
        members_run(m, 9 * KAP_S);
        members_sim(m)->link.delay_ns = KAP_MS;
        members_run(m, 3 * KAP_S);
    }
    members_refuse(m, false);
    members_run(m, 30 * KAP_S);
}

/* Only the leader has the data, and its disk has their events. */
static void killed_before_its_position_is_stored(struct members *m)
{
    for (int ms = 10; ms < 50; ms += 10) {
        const int leader = members_leader(m), others[] = { (leader + 1) % 3, (leader + 2) % 3 };
        part_from_all(m, leader, true);
        members_refuse(m, true);
        members_run(m, 4500 * KAP_MS);
        for (size_t i = 0; i < KAP_COUNT(others); i++)
            members_deafen(m, others[i], true);
        members_run(m, EVERY + ms * KAP_MS);
        members_deafen(m, leader, true);
        members_run(m, 10 * KAP_MS); /* events are stored after 5 ms, and the position after 50 ms */
        members_kill(m, leader);
        for (size_t i = 0; i < KAP_COUNT(others); i++)
            members_miss_feed(m, others[i], leader);
        part_from_all(m, leader, false);
        members_start(m, leader);
        members_run(m, KAP_S); /* later points would overtake those that it brings along */
        for (int i = 0; i < 3; i++)
            members_deafen(m, i, false);
        members_refuse(m, false);
        members_run(m, 2 * KAP_S);
    }
}

/* Its host is overloaded: the others do not wait for it. */
static void one_is_slow(struct members *m)
{
    const int slow = (members_leader(m) + 1) % 3;
    members_lag(m, slow, 1500 * KAP_MS);
    members_run(m, 30 * KAP_S);
    members_lag(m, slow, 0);
}

/* Connections stall: members miss each other, and hear each other again a moment later. */
static void connections_lose(struct members *m)
{
    members_lose(m, 30);
    members_run(m, 30 * KAP_S);
    members_lose(m, 0);
}

static void one_connection_loses(struct members *m)
{
    const int leader = members_leader(m);
    members_lose_between(m, leader, (leader + 1) % 3, 30);
    members_run(m, 30 * KAP_S);
    members_lose(m, 0);
}

static const struct scenario scenarios[] = {
    { "calm", calm, 100 * KAP_MS },
    { "one member", calm, 20 * KAP_MS, .options = { .members = 1 } },
    { "an alert at each point", calm, 100 * KAP_MS, .options = { .repeats = true } },
    { "rolling restarts", rolling_restarts, KAP_S, RULE(HAND_OVER) },
    { "all restarted within seconds", all_restarted, 8 * KAP_S },
    { "all restarted, the newest state last", newest_started_last, 8 * KAP_S },
    { "killed, back after 10 s", killed_and_back, 2 * KAP_S },
    { "suspended for 15 s", suspended, 8 * KAP_S },
    { "cut off for 20 s", cut_off, 8 * KAP_S },
    { "cut off for 3 s, and late data", short_cuts, 6 * KAP_S, RULE(LATE_DATA), { .feed = MEMBERS_SUBSCRIPTION } },
    { "partition for 15 s", partition, 8 * KAP_S, RULE(ONE_VIEW) },
    { "a partition whose sides end differently", sides_end_differently, 8 * KAP_S, RULE(NEWEST_AGAIN) },
    { "the smaller side is ahead, with equal times", smaller_side_is_ahead, 8 * KAP_S,
      .options = { .unit_ns = 30 * KAP_S } },
    { "the smaller side is ahead, with late times", smaller_side_is_ahead, 8 * KAP_S,
      .options = { .late_ns = 30 * KAP_S } },
    /* The disk has no output IDs, so the larger side sends these events too. The newest one still arrives last. */
    { "it is ahead and restarts, with equal times", smaller_side_is_ahead_and_restarts, 8 * KAP_S,
      .options = { .unit_ns = 30 * KAP_S }, .may_repeat = true },
    { "it is ahead and restarts, with late times", smaller_side_is_ahead_and_restarts, 8 * KAP_S,
      .options = { .late_ns = 30 * KAP_S }, .may_repeat = true },
    { "two members do not reach each other", broken_connection, 2 * KAP_S, RULE(RELAY) },
    { "the endpoint is down", endpoint_down, 2 * KAP_S },
    { "only one member reaches the endpoint", leader_without_endpoint, 3 * KAP_S, RULE(OTHER_ROUTE) },
    { "stopped while it delivers for the leader", stopped_while_it_delivers_for_the_leader, 8 * KAP_S,
      .options = { .endpoint_ns = 200 * KAP_MS } },
    { "starts alone after a stop with pending events", starts_alone_after_a_stop_with_pending_events, 8 * KAP_S },
    { "delivers old events alone, and restarts", delivers_old_events_alone_and_restarts, 8 * KAP_S },
    { "killed before its position is stored", killed_before_its_position_is_stored, 20 * KAP_S },
    { "two members are added", two_are_added, 200 * KAP_MS, .options = { .spares = 2 } },
    { "all members replaced", all_replaced, KAP_S, .options = { .spares = 3 } },
    { "a single server leaves as others are added", leaves_as_others_are_added, 2 * KAP_S,
      .options = { .members = 1, .spares = 2, .endpoint_ns = 400 * KAP_MS } },
    { "some members are sent data late", late_data, KAP_S },
    { "hosts share an event ID", leader_killed_twice, 2 * KAP_S, .options = { .shares_id = true } },
    /* A batch task queries at different moments on each member: replicas see a change at different data times. */
    { "replicas query at different moments", killed_and_back, 2 * KAP_S, RULE(LEVEL), { .phase_ns = 100 * KAP_MS } },
    { "clocks differ by minutes", clocks_differ, 2 * KAP_S, .options = { .ahead_ns = 12 * KAP_MINUTE } },
    { "data are late, in no order", late_and_killed, 2 * KAP_S, RULE(RESUME), { .late_ns = 15 * KAP_MINUTE } },
    { "a host's clock is corrected", after_a_wrong_date, 2 * KAP_S, .options = { .ahead_ns = 5 * KAP_MINUTE } },
    { "all are killed at once", power_cut, 8 * KAP_S, RULE(OUTPUT_ID) },
    { "all stopped with events to deliver", stopped_with_events_to_deliver, 10 * KAP_S },
    { "resumes, and leads the restarted leader", resumes_and_leads, 8 * KAP_S, RULE(WAIT_FOR_OTHERS) | RULE(SETTLED) },
    { "resumes, and follows the restarted leader", resumes_and_follows, 8 * KAP_S, RULE(STATE_GAP) },
    { "removed and added again", removed_and_added_again, 8 * KAP_S },
    { "one of two is removed while it is ahead", removed_while_ahead, 4 * KAP_S, .options = { .members = 2 } },
    { "it is removed, with equal times", removed_while_ahead, 4 * KAP_S,
      .options = { .members = 2, .unit_ns = 30 * KAP_S } },
    { "it is removed, with late times", removed_while_ahead, 4 * KAP_S,
      .options = { .members = 2, .late_ns = 30 * KAP_S } },
    { "killed as another member joins", killed_as_another_joins, 2 * KAP_S },
    { "a large state, and a lost disk", returns_without_its_disk, 300 * KAP_MS, .options = { .state_bytes = 2000 } },
    { "the leader is back as another one takes over", leader_returns, 8 * KAP_S, RULE(ONE_LEADER) },
    { "the leader fails with many events to deliver",
      fails_with_many_events,
      8 * KAP_S,
      RULE(IN_ORDER),
      { .endpoint_ns = 200 * KAP_MS } },
    { "the leader fails with unknown events", fails_with_unknown_events, 8 * KAP_S, RULE(COMMIT) },
    { "the next leader lacks log entries", next_lacks_log_entries, 2 * KAP_S, RULE(CLAIM_ANSWERS) },
    { "the only member with a writer is restarted", only_receiver_restarts, 8 * KAP_S },
    { "a transferred state is ahead of the log", state_ahead_of_log, 4 * KAP_S, RULE(STATE_GAP) },
    { "a joining member asks twice", joins_twice, 8 * KAP_S, .options = { .event_bytes = 2000 } },
    { "connections lose 30 %", connections_lose, (30 + 8) * KAP_S }, /* the loss, and a takeover */
    { "one member answers late", one_is_slow, 4 * KAP_S },
    { "one connection loses 30 %", one_connection_loses, KAP_S, RULE(RELAY) },
    { "an endpoint answers a former leader", answered_late, 20 * KAP_S, RULE(LATE_OUTCOME) | RULE(RESEND) },
};

/* ---- random runs ---- */

struct run {
    struct members *m;
    int n;
    int64_t up_at[MEMBERS_MAX], thaws_at[MEMBERS_MAX], bright_at[MEMBERS_MAX];
    int64_t whole_at; /* since when all members are in one view */
    int faults;       /* each may repeat deliveries that were in progress */
    /* The next fault may begin before a woken member has met the others. That may repeat events, but must lose none. */
    bool may_overlap;
};

static int64_t soon(struct run *c, int64_t most_ms)
{
    return members_sim(c->m)->now_ns + (int64_t)kap_random_below(members_random(c->m), (uint64_t)most_ms) * KAP_MS;
}

static void end_faults(struct run *c, bool all)
{
    const int64_t now = members_sim(c->m)->now_ns;
    for (int i = 0; i < c->n; i++) {
        if (c->thaws_at[i] && (all || c->thaws_at[i] <= now)) {
            members_freeze(c->m, i, false);
            c->thaws_at[i] = 0;
        }
        if (c->bright_at[i] && (all || c->bright_at[i] <= now)) {
            members_cut(c->m, i, false);
            c->bright_at[i] = 0;
        }
        if (!members_is_up(c->m, i) && !c->up_at[i])
            c->up_at[i] = soon(c, 8000);
        if (c->up_at[i] && (all || c->up_at[i] <= now)) {
            members_start(c->m, i);
            c->up_at[i] = 0;
        }
    }
}

/* One member at a time has a fault: data that several members lose at once are lost. */
static bool is_whole(struct run *c)
{
    const int64_t now = members_sim(c->m)->now_ns;
    bool whole = c->may_overlap ? members_seem_whole(c->m) : members_are_whole(c->m);
    for (int i = 0; i < c->n; i++)
        whole &= !c->thaws_at[i] && !c->bright_at[i];
    c->whole_at = !whole ? 0 : c->whole_at ? c->whole_at : now;
    return whole && now - c->whole_at >= 2 * KAP_S;
}

static void disturb(struct run *c)
{
    struct kap_random *r = members_random(c->m);
    const int i = (int)kap_random_below(r, (uint64_t)c->n);
    if (!is_whole(c))
        return;
    c->faults++;
    c->whole_at = 0;
    switch (kap_random_below(r, 5)) {
    case 0: members_kill(c->m, i); break;
    case 1: members_stop(c->m, i); break;
    case 2:
        members_freeze(c->m, i, true);
        c->thaws_at[i] = soon(c, 20000);
        break;
    case 3:
        members_cut(c->m, i, true);
        c->bright_at[i] = soon(c, 20000);
        break;
    default: members_refuse(c->m, kap_random_below(r, 2)); break;
    }
}

static bool run_once(uint64_t seed, const struct members_options *more, bool verbose)
{
    struct kap_random r;
    kap_random_seed(&r, seed);
    const struct members_options o = { .members = 2 + (int)kap_random_below(&r, 3),
                                       .flush_ns = (1 + (int64_t)kap_random_below(&r, 300)) * KAP_MS,
                                       .endpoint_ns = (1 + (int64_t)kap_random_below(&r, 30)) * KAP_MS,
                                       .shares_id = seed % 4 == 0,
                                       .phase_ns = seed % 4 == 1 ? 100 * KAP_MS : 0,
                                       .slow_states = seed % 8 >= 4,
                                       .redundancy = seed % 7 == 3 ? 2 : 0,
                                       .silences = more->silences,
                                       .without = more->without,
                                       .leaves_at_once = more->leaves_at_once };
    struct run c = { .m = members_new(seed, &o), .n = o.members, .may_overlap = o.silences };
    members_sim(c.m)->only = verbose ? getenv("KAP_ONLY") : NULL;
    members_sim(c.m)->silent = !verbose;
    members_run(c.m, 8 * KAP_S);
    const int fast = seed % 8 >= 6 ? 5 : 1; /* fewer hosts that change as much more often */
    members_feed(c.m, SOURCES / fast, EVERY / fast, 120 * KAP_S);
    for (int step = 0; step < 60; step++) {
        members_run(c.m, (int64_t)kap_random_below(&r, 4000) * KAP_MS);
        end_faults(&c, false);
        disturb(&c);
        for (int i = 0; i < 3 && o.silences; i++)
            members_silence(c.m, o.shares_id ? 0 : (int)kap_random_below(&r, SOURCES),
                            (int64_t)kap_random_below(&r, 15000) * KAP_MS);
    }
    members_refuse(c.m, false);
    for (int i = 0; i < 3; i++) {
        end_faults(&c, true);
        members_run(c.m, 15 * KAP_S);
    }
    for (int i = 0; i < 60 && members_stats(c.m, members_leader(c.m)).pending; i++)
        members_run(c.m, 10 * KAP_S); /* events of one ID are delivered one after the other */
    const struct members_verdict v = members_judge(c.m);
    /* Overlapping faults can leave points only on a stopped member. They count when it returns, after newer ones. */
    const bool has_input = c.may_overlap && v.input.has_gap ? members_count_once(&v.input)
                                                            : has_all_input(&v, o.without);
    /* One of these points may then report a change of level in the place of a newer point (docs/internals/cluster.md). */
    const int replaced = c.may_overlap && v.input.has_gap ? v.unraised : 0;
    /* What a silence held back may be sent again after a change of the leader. */
    const bool ok = has_input && v.events > 1000 && v.lost == replaced && !v.stale && !v.differ &&
                    (o.silences || (v.twice == 0 && v.disorder == 0));
    if (!ok || verbose)
        print_message("run %llu: %d members, %d faults, %d events, %d lost, %d twice, %d out of order, %d stale, %d "
                      "states differ\n",
                      (unsigned long long)seed, c.n, c.faults, v.events, v.lost, v.twice, v.disorder, v.stale,
                      v.differ);
    if (!ok && verbose)
        members_report(c.m);
    members_free(c.m);
    return ok;
}

static void run_many(bool (*run)(uint64_t seed, bool verbose))
{
    const char *text = getenv("KAP_SEEDS");
    const int n = text ? (int)strtol(text, NULL, 10) : 10;
    const uint64_t first = getenv("KAP_SEED") ? sim_seed() : 1000;
    int broken = 0;
    for (int i = 0; i < n; i++)
        broken += !run(first + (uint64_t)i, n == 1);
    assert_int_equal(broken, 0);
}

static bool run_random(uint64_t seed, bool verbose)
{
    return run_once(seed, &(struct members_options){ 0 }, verbose);
}

TEST(random_runs)
{
    run_many(run_random);
}

/* After silences, failures of members and of the endpoint, the latest state of each event ID was sent last. */
static bool run_silenced(uint64_t seed, bool verbose)
{
    return run_once(seed, &(struct members_options){ .silences = true }, verbose);
}

TEST(silenced_runs)
{
    run_many(run_silenced);
}

/* Somebody restarts some servers, or all of them, within seconds and in any order, while the endpoint is down now and
 * then. */
static void restart_some(struct members *m, struct kap_random *r, int n)
{
    int64_t stop_at[MEMBERS_MAX], start_at[MEMBERS_MAX];
    int left = 0;
    for (int i = 0; i < n; i++) {
        stop_at[i] = kap_random_below(r, 4) ? (int64_t)kap_random_below(r, 3000) : INT64_MAX;
        start_at[i] = INT64_MAX;
        left += stop_at[i] < INT64_MAX;
    }
    for (int64_t ms = 0; left > 0; ms += 10) {
        for (int i = 0; i < n; i++) {
            if (stop_at[i] <= ms) {
                members_stop(m, i);
                stop_at[i] = INT64_MAX;
                start_at[i] = -1;
            } else if (start_at[i] < 0 && !members_is_up(m, i)) { /* it has left */
                start_at[i] = ms + (int64_t)kap_random_below(r, kap_random_below(r, 2) ? 200 : 4000);
            } else if (start_at[i] >= 0 && start_at[i] <= ms) {
                members_start(m, i);
                start_at[i] = INT64_MAX;
                left--;
            }
        }
        members_run(m, 10 * KAP_MS);
    }
}

static bool run_restarts(uint64_t seed, bool verbose)
{
    struct kap_random r;
    kap_random_seed(&r, seed);
    const struct members_options o = { .members = 2 + (int)kap_random_below(&r, 3),
                                       .flush_ns = (1 + (int64_t)kap_random_below(&r, 300)) * KAP_MS,
                                       .slow_states = seed % 2 };
    struct members *m = members_new(seed, &o);
    members_sim(m)->only = verbose ? getenv("KAP_ONLY") : NULL;
    members_sim(m)->silent = !verbose;
    members_run(m, 8 * KAP_S);
    members_feed(m, SOURCES, EVERY, 120 * KAP_S);
    for (int step = 0; step < 10; step++) {
        members_refuse(m, kap_random_below(&r, 2));
        members_run(m, (int64_t)kap_random_below(&r, 4000) * KAP_MS);
        restart_some(m, &r, o.members);
        members_run(m, 8 * KAP_S);
    }
    members_refuse(m, false);
    members_run(m, 60 * KAP_S);
    const struct members_verdict v = members_judge(m);
    const bool ok = has_all_input(&v, false) && v.events > 1000 && !v.lost && !v.stale && !v.differ && !v.twice &&
                    !v.disorder;
    if (!ok || verbose)
        print_message(
            "run %llu: %d members, %d events, %d lost, %d twice, %d out of order, %d stale, %d states differ\n",
            (unsigned long long)seed, o.members, v.events, v.lost, v.twice, v.disorder, v.stale, v.differ);
    if (!ok && verbose)
        members_report(m);
    members_free(m);
    return ok;
}

TEST(restarted_runs)
{
    run_many(run_restarts);
}

/* Connections stall for seconds, again and again, and some are closed. The data end after `feed_s` seconds. */
static bool run_stalled_with_feed(uint64_t seed, int feed_s, bool verbose)
{
    struct kap_random r;
    kap_random_seed(&r, seed);
    const struct members_options o = { .members = 3 + (int)kap_random_below(&r, 2),
                                       .flush_ns = seed % 4 ? 10 * KAP_S : 50 * KAP_MS,
                                       .event_bytes = 600 };
    struct members *m = members_new(seed, &o);
    members_sim(m)->only = verbose ? getenv("KAP_ONLY") : NULL;
    members_sim(m)->silent = !verbose;
    members_run(m, 8 * KAP_S);
    members_feed(m, SOURCES, KAP_S, feed_s * KAP_S);
    const int64_t end_ns = members_sim(m)->now_ns + 100 * KAP_S;
    for (int i = 0; i < 30; i++) {
        const int from = (int)kap_random_below(&r, (uint64_t)o.members);
        for (int to = 0; to < o.members; to++)
            members_stall(m, from, to, (int64_t)kap_random_below(&r, 6000) * KAP_MS);
        members_refuse(m, kap_random_below(&r, 2));
        members_run(m, (int64_t)kap_random_below(&r, 3000) * KAP_MS);
    }
    members_refuse(m, false);
    members_run(m, KAP_MAX(end_ns - members_sim(m)->now_ns, 40 * KAP_S));
    const struct members_verdict v = members_judge(m);
    /* Each side of a partition delivers its own events. A member that is left out before its merge sees points with a gap. */
    const bool ok = members_count_once(&v.input) && v.events > 10 * feed_s && v.lost == v.overtaken && !v.stale &&
                    !v.differ;
    if (!ok || verbose)
        print_message(
            "stalled run %llu: %d members, %d events, %d lost, %d twice, %d out of order, %d stale, %d states "
            "differ\n",
            (unsigned long long)seed, o.members, v.events, v.lost, v.twice, v.disorder, v.stale, v.differ);
    if (!ok && verbose)
        members_report(m);
    members_free(m);
    return ok;
}

static bool run_stalled(uint64_t seed, bool verbose)
{
    return run_stalled_with_feed(seed, 60, verbose);
}

/* A member retracts events and is then left alone. The only other member that has these events joins it. */
TEST(events_are_not_retracted_for_an_incomplete_leader)
{
    assert_true(run_stalled_with_feed(27010596, 12, false));
}

/* The same member raises later events before the other one joins it, or the data end just before the join. */
TEST(a_member_that_is_left_alone_sends_its_retracted_events)
{
    static const int feeds_s[] = { 13, 14, 16, 20, 60 };
    for (size_t i = 0; i < KAP_COUNT(feeds_s); i++)
        assert_true(run_stalled_with_feed(27010596, feeds_s[i], false));
}

/* A member discards its undelivered events for a join, which is then interrupted. It joins a third view instead. */
TEST(an_interrupted_join_does_not_make_events_count_as_delivered)
{
    assert_true(run_stalled(27120747, false));
    assert_true(run_stalled(27120813, false));
}

/* Two members lose their events in this way, and form a view. Its follower is the first to join the complete view. */
TEST(the_follower_of_an_incomplete_leader_is_incomplete_too)
{
    assert_true(run_stalled(27120078, false));
    assert_true(run_stalled(27120087, false));
}

/* A member receives the view that leaves it out. It then sends old events, after the leader has sent the newest. */
TEST(the_newest_event_is_repeated_after_a_member_was_left_out)
{
    assert_true(run_stalled(27120245, false));
}

/* A member has missed events, so it has counted fewer than the other side, whose own events ended earlier. */
TEST(an_incomplete_log_loses_no_event_with_the_level_of_the_other_side)
{
    assert_true(run_stalled(27120026, false));
    assert_true(run_stalled(27131332, false));
}

/* Two members of different views each still find the other in its own, when one of them needs a state. */
TEST(a_state_is_taken_only_from_the_own_view)
{
    assert_true(run_stalled(27132737, false));
}

/* An unplugged member retracts the events of its own agent, and stalls before it has resubmitted their points. The
 * agent's newer points must not overtake these, or the events would never be raised again. */
TEST(the_points_of_a_slow_merge_are_not_overtaken)
{
    struct members *m = members_new(1, &(struct members_options){ .members = 3 });
    members_run(m, 8 * KAP_S);
    const int unplugged = (members_leader(m) + 1) % 3;
    members_feed(m, 1, KAP_S, 50 * KAP_S);
    members_feed_locally(m, unplugged, 1, KAP_S);
    members_run(m, 5 * KAP_S);
    members_away(m, DARK, unplugged, 20 * KAP_S);
    members_slow_reader(m, unplugged, 2500 * KAP_MS);
    members_run(m, 5 * KAP_S);
    members_slow_reader(m, unplugged, 0);
    members_run(m, 50 * KAP_S);
    const struct members_verdict v = members_judge(m);
    assert_true(v.events >= 80);
    assert_int_equal(v.lost, 0);
    members_free(m);
}

/* In a partition, the data first reach only the smaller side, and then only the larger one, which cannot send.
 * The order is not checked: unlike an `alert` node, the simulated task also alerts on old resubmitted points. */
TEST(later_events_with_the_level_of_a_joining_member_are_delivered)
{
    struct members *m = members_new(1, &(struct members_options){ .members = 3, .feed = MEMBERS_SUBSCRIPTION });
    members_run(m, 8 * KAP_S);
    members_partition(m, 1U << 2);
    members_run(m, 10 * KAP_S);
    members_feed(m, 1, KAP_S, 20 * KAP_S);
    for (int i = 0; i < 3; i++) {
        members_deafen(m, i, i != 2);
        members_bar(m, i, i != 2);
    }
    members_run(m, 9500 * KAP_MS);
    for (int i = 0; i < 3; i++)
        members_deafen(m, i, i == 2);
    members_run(m, 12 * KAP_S);
    members_bar(m, 2, true);
    members_partition(m, 0);
    members_run(m, 10 * KAP_S);
    for (int i = 0; i < 3; i++)
        members_bar(m, i, false);
    members_run(m, 10 * KAP_S);
    const struct members_verdict v = members_judge(m);
    assert_true(v.events >= 20);
    assert_int_equal(v.lost, 0);
    members_free(m);
}

/* In a partition, only the smaller side can send, and it misses some points in the middle. If it `restarts`
 * before the sides meet, only its disk shows how far it has got. */
static void check_skipped_events(bool restarts)
{
    struct members *m = members_new(1, &(struct members_options){ .members = 3, .feed = MEMBERS_SUBSCRIPTION });
    members_run(m, 8 * KAP_S);
    members_partition(m, 1U << 2);
    members_run(m, 10 * KAP_S);
    for (int i = 0; i < 2; i++)
        members_bar(m, i, true);
    members_feed(m, 1, KAP_S, 20 * KAP_S);
    members_run(m, 5500 * KAP_MS);
    members_deafen(m, 2, true);
    members_run(m, 4 * KAP_S);
    members_deafen(m, 2, false);
    members_run(m, 12 * KAP_S);
    if (restarts)
        members_away(m, KILL, 2, 2 * KAP_S);
    members_partition(m, 0);
    members_run(m, 10 * KAP_S);
    for (int i = 0; i < 2; i++)
        members_bar(m, i, false);
    members_run(m, 40 * KAP_S);
    const struct members_verdict v = members_judge(m);
    assert_true(v.events >= 20);
    assert_int_equal(v.lost, 0);
    assert_int_equal(v.stale, 0);
    members_free(m);
}

TEST(events_that_a_joining_member_has_skipped_are_delivered)
{
    check_skipped_events(false);
}

TEST(events_that_a_restarted_member_has_skipped_are_delivered)
{
    check_skipped_events(true);
}

/* In a partition, the larger side gets the first points and cannot send. The smaller side alone gets the later ones,
 * which are a few more. So it has counted as many events as the winner, but none of the same. The order is not checked,
 * as the simulated task also alerts on old resubmitted points. If the smaller side `keeps_last_event`, the winner
 * accepts that event at the join. */
static void check_sides_that_take_turns(bool keeps_last_event)
{
    struct members *m = members_new(1, &(struct members_options){ .members = 3, .feed = MEMBERS_SUBSCRIPTION });
    members_run(m, 8 * KAP_S);
    members_partition(m, 1U << 2);
    members_run(m, 10 * KAP_S);
    for (int i = 0; i < 2; i++)
        members_bar(m, i, true);
    members_feed(m, 1, KAP_S, 34 * KAP_S);
    members_deafen(m, 2, true);
    members_run(m, 15500 * KAP_MS);
    for (int i = 0; i < 3; i++)
        members_deafen(m, i, i != 2);
    members_run(m, 17 * KAP_S);
    members_bar(m, 2, keeps_last_event);
    members_run(m, 2 * KAP_S);
    members_partition(m, 0);
    members_run(m, 10 * KAP_S);
    for (int i = 0; i < 3; i++)
        members_bar(m, i, false);
    members_run(m, 40 * KAP_S);
    const struct members_verdict v = members_judge(m);
    assert_true(v.events >= 30);
    assert_int_equal(v.lost, 0);
    members_free(m);
}

TEST(events_are_delivered_if_a_joining_member_has_sent_as_many_others)
{
    check_sides_that_take_turns(false);
}

TEST(events_are_delivered_if_a_joining_member_brings_a_later_one)
{
    check_sides_that_take_turns(true);
}

/* One side skips two points, and gets two old ones. Both sides then have equally many events, and the same last one. */
TEST(equal_counts_do_not_make_events_count_as_delivered)
{
    assert_true(run_stalled(27170013, false));
}

TEST(stalled_runs)
{
    run_many(run_stalled);
}

/* Members are cut off for some seconds. The points of this time reach them late, in no order. */
static bool run_cuts_without(uint64_t seed, uint32_t without, bool verbose)
{
    struct kap_random r;
    kap_random_seed(&r, seed);
    const struct members_options o = { .members = 2 + (int)kap_random_below(&r, 3),
                                       .feed = MEMBERS_SUBSCRIPTION,
                                       .without = without };
    struct members *m = members_new(seed, &o);
    members_sim(m)->only = verbose ? getenv("KAP_ONLY") : NULL;
    members_sim(m)->silent = !verbose;
    members_run(m, 8 * KAP_S);
    members_feed(m, SOURCES, KAP_S, 60 * KAP_S);
    members_run(m, 5 * KAP_S);
    for (int i = 0; i < 2; i++) {
        const int member = kap_random_below(&r, 4) ? members_leader(m) : (int)kap_random_below(&r, (uint64_t)o.members);
        members_cut(m, member, true);
        members_run(m, (300 + (int64_t)kap_random_below(&r, 7700)) * KAP_MS);
        members_cut(m, member, false);
        members_run(m, 15 * KAP_S);
    }
    members_run(m, 40 * KAP_S);
    const struct members_verdict v = members_judge(m);
    const bool ok = has_all_input(&v, without) && v.events > 500 && !v.lost && !v.stale && !v.twice && !v.disorder &&
                    !v.differ;
    if (!ok || verbose)
        print_message("cut run %llu: %d members, %d events, %d lost, %d twice, %d out of order, %d stale, %d states "
                      "differ\n",
                      (unsigned long long)seed, o.members, v.events, v.lost, v.twice, v.disorder, v.stale, v.differ);
    if (!ok && verbose)
        members_report(m);
    members_free(m);
    return ok;
}

static bool run_cuts(uint64_t seed, bool verbose)
{
    return run_cuts_without(seed, 0, verbose);
}

TEST(cut_runs)
{
    run_many(run_cuts);
}

/* One of two members loses power, and nothing refuses connections to it. The other one waits once for its events. */
TEST(few_alerts_beside_a_silent_member)
{
    static const int64_t every_ns[] = { 300 * KAP_MS, 2 * KAP_S, 5 * KAP_S, 20 * KAP_S };
    for (size_t i = 0; i < 2 * KAP_COUNT(every_ns); i++) {
        const int64_t every = every_ns[i / 2];
        struct members *m = members_new(1 + i, &(struct members_options){ .members = 2 });
        members_run(m, 8 * KAP_S);
        members_cut(m, (int)i % 2, true);
        members_run(m, 700 * KAP_MS);
        members_feed(m, 1, every, 5 * KAP_MINUTE);
        members_run(m, 6 * KAP_MINUTE);
        const struct members_verdict v = members_judge(m);
        print_message("an event every %5lld ms: %d events, %d delayed, pause %lld ms\n", (long long)(every / KAP_MS),
                      v.events, v.delayed, (long long)(v.pause_ns / KAP_MS));
        assert_true(v.events >= 15);
        assert_int_equal(v.lost, 0);
        assert_true(v.pause_ns <= 8 * KAP_S);
        assert_true(v.delayed <= 1 + 8 * KAP_S / every); /* only the first ones are shown */
        members_free(m);
    }
}

/* Both sides of a partition deliver. Then one is killed, and returns after `down_ns`. */
static uint64_t repeated_after_return(int64_t down_ns)
{
    struct members *m = members_new(1, &(struct members_options){ .members = 2 });
    members_run(m, 8 * KAP_S);
    members_feed(m, SOURCES, EVERY, 14 * KAP_S + down_ns);
    members_partition(m, 1);
    members_run(m, 14 * KAP_S);
    members_kill(m, 0);
    members_partition(m, 0);
    members_run(m, down_ns + KAP_S);
    members_start(m, 0);
    members_run(m, 20 * KAP_S);
    const struct members_verdict v = members_judge(m);
    const uint64_t repeated = members_stats(m, 0).repeated + members_stats(m, 1).repeated;
    assert_int_equal(v.lost + v.stale + v.differ, 0);
    members_free(m);
    return repeated;
}

TEST(newest_again_only_if_the_order_is_unknown)
{
    assert_true(repeated_after_return(KAP_S) > 0);
    assert_int_equal(repeated_after_return(10 * KAP_S), 0);
}

/* While the leader is suspended, the other member mutes the last events, and is killed. The leader raises them after the
 * silences have ended, and the endpoint refuses them. When the killed member returns, it has nothing pending, which must
 * not be mistaken for a delivery. */
TEST(events_that_a_restarted_member_had_muted_are_still_sent)
{
    struct members *m = members_new(sim_seed(), &(struct members_options){ .members = 2, .silences = true });
    members_run(m, 8 * KAP_S);
    const int leader = members_leader(m), other = 1 - leader;
    members_feed(m, SOURCES, EVERY, 10 * KAP_S);
    members_run(m, 2 * KAP_S);
    members_freeze(m, leader, true);
    for (int id = 0; id < SOURCES; id++)
        members_silence(m, id, 12 * KAP_S);
    members_run(m, 10 * KAP_S);
    members_kill(m, other);
    members_run(m, 3 * KAP_S);
    members_refuse(m, true);
    members_freeze(m, leader, false);
    members_run(m, 8 * KAP_S);
    members_start(m, other);
    members_run(m, 5 * KAP_S);
    members_refuse(m, false);
    members_run(m, 60 * KAP_S);
    const struct members_verdict v = members_judge(m);
    assert_int_equal(v.stale, 0);
    assert_int_equal(v.lost + v.differ, 0);
    members_free(m);
}

static uint64_t messages_of_ten_seconds(struct members *m)
{
    const uint64_t before = members_messages(m);
    members_run(m, 10 * KAP_S);
    return members_messages(m) - before;
}

/* A message that is relayed as well costs three. */
TEST(relays_end_after_a_stall)
{
    struct members *m = members_new(sim_seed(), &(struct members_options){ .members = 3 });
    members_run(m, 8 * KAP_S);
    members_feed(m, SOURCES, EVERY, 40 * KAP_S);
    const uint64_t calm = messages_of_ten_seconds(m);
    const int leader = members_leader(m);
    members_stall(m, leader, (leader + 1) % 3, KAP_S);
    members_run(m, 5 * KAP_S);
    assert_in_range(messages_of_ten_seconds(m), 1, calm + calm / 4);
    members_run(m, 20 * KAP_S); /* The sources of points are freed at their end. */
    members_free(m);
}

/* Runs that failed once:
 *  - Two members join at the same time while thousands of events wait.
 *  - A suspended member has raised the events of hosts that share an ID in another order than they were accepted.
 *  - A killed member has stored a state, but not all events up to it.
 *  - Members are missed just when an event is due.
 *  - A member with late data stops. Its replica has raised accepted events at other data times. */
TEST(earlier_failures)
{
    static const uint64_t seeds[] = { 30029655, 95001528, 160008356, 410002253, 1231865 };
    for (size_t i = 0; i < KAP_COUNT(seeds); i++)
        assert_true(run_once(seeds[i], &(struct members_options){ 0 }, false));
    /* More of them:
     *  - An offer arrives when the leader has left the view, and the next one when it leads again.
     *  - A member is cut off while it joins, and continues alone.
     *  - A member that was asked to deliver leaves the view and returns.
     *  - The answers to two requests to join arrive at once.
     *  - The new leader lacks events that a joining member knows, so its number of events is too low.
     *  - A new write of a joining member is ready before the points that it brings along.
     *  - So it is if that member has not noticed that it was on a side of its own.
     *  - Two members join at once, while the leader still has them in its view.
     *  - A member is cut off before it has merged, and leads the larger view.
     *  - A member is cut off again before the log has the events that it has retracted.
     *  - A member merges with a leader whose last entries the next leader lacks. */
    static const uint64_t stalled[] = { 109,      114,      211,      346,      1278,       21690,
                                        26134416, 26714080, 26714380, 26714560, 2083688824, 2083687485 };
    for (size_t i = 0; i < KAP_COUNT(stalled); i++)
        assert_true(run_stalled(stalled[i], false));
    /* A member that was cut off leads, and has an event of its own that is later than those of a joining member. */
    assert_true(run_cuts(30725, false));
    /* A silence holds an event back in one view, and it is pending in the other one. */
    assert_true(run_silenced(102043, false));
    /* The leader stops while a woken member joins, which so lacks points whose events it has. */
    assert_true(run_silenced(270104298, false));
}

/* Without each rule, a scenario that needs it fails, or one of some random runs. */
TEST(each_rule_is_needed)
{
    if (!SIM_MANY_RUNS)
        skip();
    static const char *const rules[] = {
        [KAP_REPLOG_OUTPUT_ID] = "IDs of outputs",
        [KAP_REPLOG_LEVEL] = "levels",
        [KAP_REPLOG_RESUME] = "continuing the IDs of the log",
        [KAP_REPLOG_STATE_GAP] = "waiting before a state transfer",
        [KAP_REPLOG_LATE_DATA] = "waiting with late data",
        [KAP_REPLOG_COMMIT] = "members that have an event",
        [KAP_REPLOG_IN_ORDER] = "members that know the end of the previous delivery",
        [KAP_REPLOG_LEASE] = "the lease",
        [KAP_REPLOG_WAIT_FOR_OTHERS] = "waiting for members of another view",
        [KAP_REPLOG_ONE_VIEW] = "one view of two",
        [KAP_REPLOG_CLAIM_ANSWERS] = "log entries from the others for a new leader",
        [KAP_REPLOG_ONE_LEADER] = "followers that refuse others while they hear the leader",
        [KAP_REPLOG_HAND_OVER] = "handing over the lead",
        [KAP_REPLOG_SETTLED] = "joining members' deliveries",
        [KAP_REPLOG_NEWEST_AGAIN] = "the newest event once more",
        [KAP_REPLOG_LATE_OUTCOME] = "late outcomes",
        [KAP_REPLOG_OTHER_ROUTE] = "deliveries by another member",
        [KAP_REPLOG_RELAY] = "relays",
        [KAP_REPLOG_RESEND] = "repeated messages",
        [KAP_REPLOG_RULES] = "the check when an endpoint is reached",
    };
    enum { MOST = 400 };
    int unnoticed = 0;
    for (uint32_t rule = 0; rule < KAP_COUNT(rules); rule++) {
        const struct members_options o = { .without = rule < KAP_REPLOG_RULES ? 1U << rule : 0,
                                           .leaves_at_once = rule == KAP_REPLOG_RULES };
        const char *broken = NULL;
        for (size_t i = 0; i < KAP_COUNT(scenarios) && !broken; i++) {
            bool ok = true;
            if (scenarios[i].needs & o.without)
                run_scenario(&scenarios[i], o.without, &ok);
            broken = ok ? NULL : scenarios[i].name;
        }
        int n = 0;
        while (!broken && n < MOST &&
               (rule == KAP_REPLOG_LATE_DATA ? run_cuts_without(1000 + (uint64_t)n, o.without, false)
                                             : run_once(1000 + (uint64_t)n, &o, false)))
            n++;
        print_message("without %s: %s\n", rules[rule],
                      broken     ? broken
                      : n < MOST ? "a random run"
                                 : "NOTHING GOES WRONG");
        unnoticed += !broken && n == MOST;
    }
    assert_int_equal(unnoticed, 0);
}

int main(int argc, char **argv)
{
    for (size_t i = 0; i < KAP_COUNT(scenarios); i++)
        add_test(0, (struct CMUnitTest){ .name = scenarios[i].name,
                                         .test_func = play_scenario,
                                         .initial_state = (void *)(uintptr_t)&scenarios[i] });
    if (argc > 1)
        cmocka_set_test_filter(argv[1]);
    else if (!getenv("KAP_SOAK")) /* it tests the simulator, and takes longer than all the others together */
        cmocka_set_skip_filter("each_rule_is_needed");
    return run_all_tests(NULL, NULL);
}
