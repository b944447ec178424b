#include "protocol/members/rig.h"

static bool agree(const struct rig *r)
{
    for (int i = 1; i < r->n; i++)
        if (rig_digest(r, i) != rig_digest(r, 0))
            return false;
    return true;
}

static struct rig *three(void)
{
    struct rig *r = rig_new(3, false);
    rig_list_all(r);
    rig_run(r, KAP_S);
    return r;
}

TEST(a_definition_reaches_all_at_once)
{
    struct rig *r = three();
    rig_put(r, 0, "cpu", "v1");
    STR_EQ(rig_get(r, 0, "cpu"), "v1"); /* here before it is stored */
    rig_pump(r);
    for (int i = 0; i < 3; i++)
        STR_EQ(rig_get(r, i, "cpu"), "v1");
    assert_true(agree(r));
    rig_free(r);
}

TEST(a_store_in_progress_has_not_failed)
{
    struct rig *r = three();
    r->m[1].disk_fails = true;
    rig_put(r, 0, "cpu", "v1");
    assert_int_equal(kap_catalog_stats(r->m[0].catalog).unstored, 1);
    assert_int_equal(kap_catalog_stats(r->m[0].catalog).failed_stores, 0);
    rig_pump(r);
    assert_int_equal(kap_catalog_stats(r->m[1].catalog).failed_stores, 1);
    r->m[1].disk_fails = false;
    rig_run(r, 20 * KAP_S);
    assert_int_equal(kap_catalog_stats(r->m[1].catalog).failed_stores, 0);
    rig_free(r);
}

TEST(the_last_writer_wins_everywhere)
{
    struct rig *r = three();
    r->m[1].wall_off_ns = -30 * KAP_S; /* the one who writes later has the slower clock */
    rig_put(r, 0, "cpu", "v1");
    rig_pump(r);
    rig_put(r, 1, "cpu", "v2");
    rig_pump(r);
    for (int i = 0; i < 3; i++)
        STR_EQ(rig_get(r, i, "cpu"), "v2");
    rig_free(r);
}

TEST(writers_at_the_same_time_agree_on_one)
{
    struct rig *r = three();
    for (int i = 0; i < 3; i++)
        rig_put(r, i, "cpu", i == 0 ? "a" : i == 1 ? "b" : "c");
    rig_run(r, 2 * KAP_S);
    assert_true(agree(r));
    for (int i = 0; i < 3; i++)
        STR_EQ(rig_get(r, i, "cpu"), "c"); /* equal stamps: the larger member ID */
    rig_free(r);
}

TEST(lost_pushes_are_repaired)
{
    struct rig *r = three();
    r->lose_messages = true;
    rig_put(r, 0, "cpu", "v1");
    rig_put(r, 1, "mem", "v1");
    rig_run(r, 5 * KAP_S);
    STR_EQ(rig_get(r, 1, "cpu"), "-");
    r->lose_messages = false;
    rig_run(r, 20 * KAP_S);
    assert_true(agree(r));
    STR_EQ(rig_get(r, 2, "cpu"), "v1");
    STR_EQ(rig_get(r, 0, "mem"), "v1");
    rig_free(r);
}

/* What is a fault after half a minute is ordinary in the first seconds, also after a member was away. */
TEST(for_how_long_one_lacks_changes)
{
    struct rig *r = three();
    const struct kap_str other = kap_str(r->m[1].id);
    assert_int_equal(kap_catalog_lag_ns(r->m[0].catalog, other), 0);
    r->lose_messages = true;
    rig_put(r, 0, "cpu", "v1");
    rig_run(r, 20 * KAP_S);
    rig_put(r, 0, "mem", "v1");
    rig_run(r, 20 * KAP_S);
    assert_in_range(kap_catalog_lag_ns(r->m[0].catalog, other), 39 * KAP_S, 41 * KAP_S);
    rig_link(r, 0, 1, false);
    rig_link(r, 0, 1, true);
    assert_in_range(kap_catalog_lag_ns(r->m[0].catalog, other), 0, KAP_S);
    r->lose_messages = false;
    rig_run(r, 20 * KAP_S);
    assert_int_equal(kap_catalog_lag_ns(r->m[0].catalog, other), 0);
    rig_free(r);
}

TEST(a_deletion_wins_over_who_missed_it)
{
    struct rig *r = three();
    rig_put(r, 0, "cpu", "v1");
    rig_pump(r);
    rig_kill(r, 2);
    rig_drop(r, 0, "cpu");
    rig_run(r, 7 * 24 * KAP_HOUR / 1000); /* ten minutes of ticks; tombstones do not age */
    STR_EQ(rig_get(r, 1, "cpu"), "-");
    assert_true(kap_catalog_has_tombstone(r->m[0].catalog, KAP_CATALOG_TASK, KAP_STR("cpu")));
    rig_start(r, 2);
    STR_EQ(rig_get(r, 2, "cpu"), "v1"); /* its disk still has it */
    rig_list_all(r);
    rig_run(r, 20 * KAP_S);
    for (int i = 0; i < 3; i++)
        STR_EQ(rig_get(r, i, "cpu"), "-");
    rig_free(r);
}

TEST(a_single_server_removes_its_tombstones)
{
    struct rig *r = rig_new(2, false);
    rig_put(r, 0, "cpu", "v1");
    rig_put(r, 0, "mem", "v1");
    rig_pump(r);
    rig_drop(r, 0, "cpu");
    rig_run(r, 11 * KAP_S);
    assert_int_equal(kap_catalog_stats(r->m[0].catalog).tombstones, 0);
    assert_int_equal(kap_catalog_deadline(r->m[0].catalog), INT64_MAX);
    rig_kill(r, 0);
    rig_start(r, 0);
    assert_int_equal(kap_catalog_stats(r->m[0].catalog).tombstones, 0);
    rig_put(r, 1, "disk", "v1");
    rig_pump(r);
    kap_catalog_rebase(r->m[1].catalog,
                       KAP_STR("cluster")); /* A member that is added later gets the rest, and keeps its own. */
    rig_list_all(r);
    rig_run(r, 60 * KAP_S);
    assert_true(agree(r));
    STR_EQ(rig_get(r, 1, "cpu"), "-");
    STR_EQ(rig_get(r, 1, "mem"), "v1");
    STR_EQ(rig_get(r, 0, "disk"), "v1");
    rig_free(r);
}

TEST(a_tombstone_goes_when_all_have_seen_it)
{
    struct rig *r = three();
    rig_put(r, 0, "cpu", "v1");
    rig_pump(r);
    rig_drop(r, 0, "cpu");
    rig_run(r, 120 * KAP_S);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(kap_catalog_stats(r->m[i].catalog).tombstones, 0);
        assert_false(kap_catalog_has_tombstone(r->m[i].catalog, KAP_CATALOG_TASK, KAP_STR("cpu")));
    }
    assert_true(agree(r));
    rig_put(r, 1, "cpu", "again");
    rig_pump(r);
    STR_EQ(rig_get(r, 2, "cpu"), "again");
    rig_free(r);
}

TEST(a_deletion_counts_whose_clock_went_back_over_a_restart)
{
    struct rig *r = three();
    rig_put(r, 0, "old", "v1");
    rig_put(r, 0, "cpu", "v1");
    rig_pump(r);
    rig_run(r, 10 * KAP_S);
    rig_drop(r, 0, "cpu");
    rig_run(r, 120 * KAP_S); /* collected: nothing that is left is as new */
    rig_kill(r, 1);
    r->m[1].wall_off_ns = -300 * KAP_S;
    rig_start(r, 1);
    rig_drop(r, 1, "old"); /* before it is connected to others */
    rig_list_all(r);
    rig_run(r, 120 * KAP_S);
    for (int i = 0; i < 3; i++) {
        STR_EQ(rig_get(r, i, "old"), "-");
        assert_int_equal(kap_catalog_stats(r->m[i].catalog).tombstones, 0);
    }
    assert_true(agree(r));
    rig_free(r);
}

TEST(what_is_not_stored_is_not_reported)
{
    struct rig *r = three();
    struct kap_error err;
    const uint64_t before = rig_digest(r, 0);
    r->m[0].disk_fails = true;
    OK(kap_catalog_put(r->m[0].catalog, KAP_CATALOG_TASK, KAP_STR("cpu"), KAP_STR("v1"), 0, &err), &err);
    rig_pump(r);
    assert_int_equal(r->m[0].store_failed, 1);
    assert_true(rig_digest(r, 0) == before);
    STR_EQ(rig_get(r, 1, "cpu"), "-");
    r->m[0].disk_fails = false; /* it is tried again */
    rig_run(r, 5 * KAP_S);
    STR_EQ(rig_get(r, 1, "cpu"), "v1");
    assert_true(agree(r));
    rig_free(r);
}

TEST(a_refused_change_is_undone)
{
    struct rig *r = three();
    struct kap_catalog *c = r->m[0].catalog;
    struct kap_error err;
    rig_put(r, 0, "changed", "v1");
    rig_put(r, 0, "dropped", "v1");
    rig_run(r, 5 * KAP_S);
    const uint64_t before = rig_digest(r, 0);
    r->m[0].disk_fails = true;
    OK(kap_catalog_put(c, KAP_CATALOG_TASK, KAP_STR("new"), KAP_STR("v2"), 74, &err), &err);
    OK(kap_catalog_put(c, KAP_CATALOG_TASK, KAP_STR("changed"), KAP_STR("v2"), 75, &err), &err);
    OK(kap_catalog_put(c, KAP_CATALOG_TASK, KAP_STR("changed"), KAP_STR("v3"), 76, &err), &err);
    OK(kap_catalog_drop(c, KAP_CATALOG_TASK, KAP_STR("dropped"), 77, &err), &err);
    rig_pump(r);
    assert_int_equal(r->m[0].done_token, 77);
    assert_int_equal(r->m[0].done_status, KAP_EIO);
    r->m[0].disk_fails = false;
    rig_run(r, 5 * KAP_S);
    for (int i = 0; i < 3; i++) {
        STR_EQ(rig_get(r, i, "new"), "-");
        STR_EQ(rig_get(r, i, "changed"), "v1");
        STR_EQ(rig_get(r, i, "dropped"), "v1");
    }
    assert_true(rig_digest(r, 0) == before && agree(r));
    rig_free(r);
}

TEST(done_comes_when_it_is_durable)
{
    struct rig *r = rig_new(1, false);
    struct kap_error err;
    OK(kap_catalog_put(r->m[0].catalog, KAP_CATALOG_TASK, KAP_STR("cpu"), KAP_STR("v1"), 5, &err), &err);
    assert_int_equal(r->m[0].done_token, 0);
    rig_pump(r);
    assert_int_equal(r->m[0].done_token, 5);
    assert_int_equal(r->m[0].done_status, KAP_OK);
    OK(kap_catalog_drop(r->m[0].catalog, KAP_CATALOG_TASK, KAP_STR("none"), 6, &err), &err);
    assert_int_equal(r->m[0].done_token, 6); /* nothing to do is done */
    rig_free(r);
}

TEST(a_restart_finds_what_was_stored)
{
    struct rig *r = three();
    rig_put(r, 0, "cpu", "v1");
    rig_put(r, 0, "mem", "v1");
    rig_pump(r);
    r->lose_messages = true;
    rig_drop(r, 0, "mem");
    rig_pump(r);
    rig_put(r, 0, "disk", "v1"); /* not stored in time */
    const uint64_t digest = rig_digest(r, 0);
    rig_kill(r, 0);
    rig_pump(r);
    r->lose_messages = false;
    rig_start(r, 0);
    assert_true(rig_digest(r, 0) == digest);
    STR_EQ(rig_get(r, 0, "cpu"), "v1");
    STR_EQ(rig_get(r, 0, "disk"), "-");
    assert_true(kap_catalog_has_tombstone(r->m[0].catalog, KAP_CATALOG_TASK, KAP_STR("mem")));
    rig_put(r, 0, "cpu", "v2"); /* newer than all that was loaded */
    rig_list_all(r);
    rig_run(r, 20 * KAP_S);
    STR_EQ(rig_get(r, 1, "cpu"), "v2");
    STR_EQ(rig_get(r, 1, "mem"), "-");
    assert_true(agree(r));
    rig_free(r);
}

static void with_a_clock_off(int members, int64_t off_ns)
{
    struct rig *r = rig_new(members, false);
    r->m[0].wall_off_ns = off_ns;
    rig_list_all(r);
    rig_run(r, 20 * KAP_S);
    rig_put(r, 0, "cpu", "first");
    rig_pump(r);
    STR_EQ(rig_get(r, 1, "cpu"), "first"); /* it does not vanish */
    rig_put(r, 1, "cpu", "second");
    rig_pump(r);
    STR_EQ(rig_get(r, 0, "cpu"), "second");
    const int64_t apart = kap_catalog_clock_ahead_ns(r->m[1].catalog, kap_str(r->m[0].id)) -
                          kap_catalog_clock_ahead_ns(r->m[1].catalog, kap_str(r->m[1].id));
    assert_true(apart == off_ns);

    /* Changes that do not know of each other: the later one wins, on whichever side it is made. */
    for (int later = 0; later < 2; later++) {
        rig_link(r, 0, 1, false);
        if (members > 2)
            rig_link(r, 0, 2, false);
        rig_put(r, 1 - later, "cpu", "older");
        rig_run(r, 30 * KAP_S);
        rig_put(r, later, "cpu", "newer");
        r->m[0].wall_off_ns = later ? 0 : off_ns; /* also when the clock was corrected meanwhile */
        rig_pump(r);
        rig_list_all(r);
        rig_run(r, 20 * KAP_S);
        for (int i = 0; i < members; i++)
            STR_EQ(rig_get(r, i, "cpu"), "newer");
    }
    rig_free(r);
}

static int64_t read_median_error(struct rig *r, int i, int64_t right_lead_ns)
{
    const int64_t off_ns = r->m[i].wall_off_ns;
    return off_ns + kap_median_find_offset(kap_catalog_get_median_bounds(r->m[i].catalog), right_lead_ns + off_ns);
}

TEST(the_median_ignores_one_clock_that_is_set_and_follows_all)
{
    struct rig *r = rig_new(3, false);
    rig_list_all(r);
    rig_run(r, 20 * KAP_S);
    const int64_t lead_ns = kap_catalog_get_median_bounds(r->m[0].catalog).low_ns;
    for (int sign = -1; sign <= 1; sign += 2) {
        r->m[0].wall_off_ns = sign * KAP_HOUR;
        assert_int_equal(read_median_error(r, 0, lead_ns), 0); /* before any message */
        rig_run(r, 20 * KAP_S);
        for (int i = 0; i < 3; i++)
            assert_int_equal(read_median_error(r, i, lead_ns), 0);
    }
    for (int i = 0; i < 3; i++)
        r->m[i].wall_off_ns = -KAP_MINUTE;
    rig_run(r, 11 * KAP_S);
    for (int i = 0; i < 3; i++)
        assert_int_equal(read_median_error(r, i, lead_ns), -KAP_MINUTE);
    rig_free(r);
}

TEST(a_clock_that_is_off_changes_nothing)
{
    for (int members = 2; members <= 3; members++) {
        with_a_clock_off(members, 5 * KAP_MINUTE);
        with_a_clock_off(members, -5 * KAP_MINUTE);
        with_a_clock_off(members, 40 * 365 * 24 * KAP_HOUR);
    }
}

TEST(the_cluster_wins_at_an_add)
{
    struct rig *r = rig_new(2, false);
    rig_put(r, 1, "cpu", "theirs");
    rig_put(r, 1, "own", "theirs");
    rig_put(r, 1, "same", "equal");
    rig_put(r, 1, "gone", "theirs");
    rig_drop(r, 1, "gone");
    rig_put(r, 0, "same", "equal");
    rig_put(r, 0, "gone", "cluster");
    rig_pump(r);
    r->m[0].wall_off_ns = -KAP_HOUR; /* older, and wins all the same */
    rig_put(r, 0, "cpu", "cluster");
    kap_catalog_rebase(r->m[1].catalog, KAP_STR("cluster"));
    rig_list_all(r);
    rig_run(r, 20 * KAP_S);
    for (int i = 0; i < 2; i++) {
        STR_EQ(rig_get(r, i, "cpu"), "cluster");
        STR_EQ(rig_get(r, i, "own"), "theirs");
        STR_EQ(rig_get(r, i, "same"), "equal");
        STR_EQ(rig_get(r, i, "gone"), "cluster");
    }
    assert_int_equal(r->m[1].conflicts, 1);
    assert_string_equal(r->m[1].loser, "theirs");
    assert_string_equal(r->m[1].winner, "cluster");
    assert_int_equal(r->m[0].conflicts, 0);
    assert_true(agree(r));
    rig_free(r);
}

TEST(a_new_one_does_not_undo_what_was_changed_after_it)
{
    struct rig *r = rig_new(2, false);
    kap_catalog_rebase(r->m[1].catalog, KAP_STR("cluster"));
    rig_list_all(r);
    r->m[1].linked[0] = false; /* it is connected to no other member */
    rig_put(r, 1, "cpu", "v1");
    rig_pump(r);
    rig_drop(r, 1, "cpu");
    rig_run(r, 20 * KAP_S);
    assert_int_equal(kap_catalog_stats(r->m[0].catalog).tombstones, 0); /* seen at both */
    rig_put(r, 0, "cpu", "again");
    rig_pump(r);
    r->m[1].linked[0] = true;
    rig_run(r, 60 * KAP_S);
    for (int i = 0; i < 2; i++)
        STR_EQ(rig_get(r, i, "cpu"), "again");
    rig_free(r);
}

TEST(a_removed_one_keeps_definitions_and_loses_tombstones)
{
    struct rig *r = three();
    rig_put(r, 0, "cpu", "v1");
    rig_put(r, 0, "mem", "v1");
    rig_pump(r);
    rig_drop(r, 1, "mem");
    rig_pump(r);
    kap_catalog_detach(r->m[2].catalog, KAP_STR("cluster"));
    STR_EQ(rig_get(r, 2, "cpu"), "v1");
    assert_int_equal(kap_catalog_stats(r->m[2].catalog).tombstones, 0);
    rig_put(r, 0, "cpu", "v2"); /* it does not listen any more */
    rig_run(r, 70 * KAP_S);
    STR_EQ(rig_get(r, 2, "cpu"), "v1");
    rig_free(r);
}

TEST(limits)
{
    struct rig *r = three();
    struct kap_error err;
    struct kap_catalog *c = r->m[0].catalog;
    char *big = kap_alloc(KAP_CATALOG_BLOB_BYTES + 1);
    memset(big, 'x', KAP_CATALOG_BLOB_BYTES + 1);
    FAILS(kap_catalog_put(c, KAP_CATALOG_TASK, KAP_STR(""), KAP_STR("v"), 0, &err), &err,
          "the ID of a task must have 1 to 1024 bytes");
    FAILS(kap_catalog_put(c, KAP_CATALOG_HANDLER, kap_strn(big, 1025), KAP_STR("v"), 0, &err), &err,
          "the ID of a handler must have 1 to 1024 bytes");
    FAILS(kap_catalog_put(c, KAP_CATALOG_TASK, KAP_STR("t"), kap_strn(big, KAP_CATALOG_BLOB_BYTES + 1), 0, &err), &err,
          "task 't' has 4194305 bytes, the limit is 4194304");
    FAILS(kap_catalog_put(c, KAP_CATALOG_KINDS, KAP_STR("t"), KAP_STR("v"), 0, &err), &err,
          "unknown kind 13 of definition");
    OK(kap_catalog_put(c, KAP_CATALOG_TASK, kap_strn(big, 1024), kap_strn(big, KAP_CATALOG_BLOB_BYTES), 0, &err), &err);
    rig_pump(r);
    assert_true(agree(r));
    assert_int_equal(kap_catalog_stats(r->m[2].catalog).entries, 1);
    kap_free(big);
    rig_free(r);
}

TEST(a_full_catalog_takes_changes_acknowledgements_and_members_and_recovers)
{
    struct rig *r = rig_new(1, false);
    struct kap_catalog *c = r->m[0].catalog;
    struct kap_error err;
    rig_list_all(r);
    for (int i = 1; i < KAP_CATALOG_ENTRIES; i++) {
        char id[16];
        snprintf(id, sizeof id, "%x", i);
        kap_catalog_load(c, &(struct kap_catalog_entry){ KAP_CATALOG_TASK, kap_str(id), KAP_STR("v1"), .stamp = 1,
                                                         .origin = kap_str(r->m[0].id) });
    }
    rig_put(r, 0, "last", "v1");
    FAILS(kap_catalog_put(c, KAP_CATALOG_TASK, KAP_STR("new"), KAP_STR("v1"), 0, &err), &err,
          "the catalog holds 1048576 entries, which is its limit");
    rig_put(r, 0, "last", "v2");
    OK(kap_catalog_put(c, KAP_CATALOG_SILENCE, KAP_STR("acknowledgement"), KAP_STR("v1"), 0, &err), &err);
    OK(kap_catalog_put(c, KAP_CATALOG_MEMBER, KAP_STR("member"), KAP_STR("v1"), 0, &err), &err);
    OK(kap_catalog_drop(c, KAP_CATALOG_MEMBER, KAP_STR("member"), 0, &err), &err);
    for (const char *id = "123"; *id; id++)
        OK(kap_catalog_drop(c, KAP_CATALOG_TASK, kap_strn(id, 1), 0, &err), &err);
    rig_run(r, 11 * KAP_S); /* The tombstones are collected. */
    rig_put(r, 0, "new", "v1");
    rig_free(r);
}

TEST(what_cannot_be_read_costs_a_counter)
{
    struct rig *r = three();
    kap_catalog_receive(r->m[0].catalog, kap_str(r->m[1].id), KAP_STR("\xff\xff\xff"));
    assert_int_equal(r->m[0].bad, 1);
    assert_int_equal(kap_catalog_stats(r->m[0].catalog).bad_messages, 1);
    kap_catalog_receive(r->m[0].catalog, KAP_STR("stranger"), KAP_STR("\xff\xff\xff"));
    assert_int_equal(r->m[0].bad, 1); /* messages of other processes are not read */
    kap_catalog_store_done(r->m[0].catalog, 12345, true);
    rig_free(r);
}

static bool collect(void *ctx, const struct kap_catalog_entry *e)
{
    kap_buf_add(ctx, e->id);
    return !kap_str_eq(e->id, KAP_STR("c"));
}

TEST(walks_go_by_id_and_skip_what_was_dropped)
{
    struct rig *r = rig_new(1, false);
    KAP_AUTO_BUF struct kap_buf seen = { 0 };
    const char *const ids[] = { "d", "b", "a", "x", "c" };
    for (size_t i = 0; i < KAP_COUNT(ids); i++)
        rig_put(r, 0, ids[i], "v");
    rig_drop(r, 0, "b");
    kap_catalog_each(r->m[0].catalog, KAP_CATALOG_TASK, collect, &seen);
    STR_EQ(kap_buf_str(&seen), "ac"); /* and ends when the callback returns false */
    rig_free(r);
}

TEST(many_definitions_are_repaired_in_one_go)
{
    struct rig *r = three();
    char id[16];
    r->lose_messages = true;
    for (int i = 0; i < 3000; i++) {
        snprintf(id, sizeof id, "task%d", i);
        rig_put(r, i % 3, id, "definition");
        if (i % 100 == 0)
            rig_pump(r);
    }
    rig_pump(r);
    r->lose_messages = false;
    rig_run(r, 60 * KAP_S);
    assert_true(agree(r));
    for (int i = 0; i < 3; i++)
        assert_int_equal(kap_catalog_stats(r->m[i].catalog).entries, 3000);
    rig_free(r);
}

/* Three members that lack one of the rules: what the tests above rest on. */
static struct rig *three_without(struct kap_catalog_faults faults)
{
    struct rig *r = rig_new(3, false);
    r->faults = faults;
    for (int i = 0; i < 3; i++) {
        rig_kill(r, i);
        rig_start(r, i);
    }
    rig_list_all(r);
    rig_run(r, KAP_S);
    return r;
}

TEST(without_tombstones_the_dead_come_back)
{
    struct rig *r = three_without((struct kap_catalog_faults){ .no_tombstones = true });
    rig_put(r, 0, "cpu", "v1");
    rig_pump(r);
    rig_kill(r, 2);
    for (int i = 0; i < 2; i++)
        rig_drop(r, i, "cpu");
    rig_run(r, 5 * KAP_S);
    STR_EQ(rig_get(r, 0, "cpu"), "-");
    rig_start(r, 2);
    rig_list_all(r);
    rig_run(r, 20 * KAP_S);
    STR_EQ(rig_get(r, 0, "cpu"), "v1");
    rig_free(r);
}

TEST(without_repair_what_is_lost_stays_lost)
{
    struct rig *r = three_without((struct kap_catalog_faults){ .no_repair = true });
    r->lose_messages = true;
    rig_put(r, 0, "cpu", "v1");
    rig_run(r, 2 * KAP_S);
    r->lose_messages = false;
    rig_run(r, 200 * KAP_S);
    STR_EQ(rig_get(r, 1, "cpu"), "-");
    assert_false(agree(r));
    rig_free(r);
}

/* The store has such tombstones after a crash between storing the watermark and removing them. */
TEST(loading_the_watermark_drops_collected_tombstones_of_all_kinds)
{
    struct rig *r = rig_new(1, false);
    struct kap_catalog *c = r->m[0].catalog;
    for (enum kap_catalog_kind kind = 0; kind < KAP_CATALOG_KINDS; kind++) {
        struct kap_catalog_entry tombstone = {
            .kind = kind, .id = KAP_STR("old"), .deleted = true, .stamp = 1000, .origin = KAP_STR("a")
        };
        kap_catalog_load(c, &tombstone);
        tombstone.id = KAP_STR("new");
        tombstone.stamp++;
        kap_catalog_load(c, &tombstone);
    }
    kap_catalog_load_watermark(c, 1000);
    for (enum kap_catalog_kind kind = 0; kind < KAP_CATALOG_KINDS; kind++) {
        assert_int_equal(kap_catalog_has_tombstone(c, kind, KAP_STR("old")), kind == KAP_CATALOG_MEMBER);
        assert_true(kap_catalog_has_tombstone(c, kind, KAP_STR("new")));
    }
    rig_free(r);
}

TEST(a_delayed_message_is_not_taken_for_a_clock_that_is_behind)
{
    struct rig *r = rig_new(2, false);
    const struct kap_str self = kap_str(r->m[0].id);
    rig_list_all(r);
    rig_run(r, 10 * KAP_S);
    r->now_ns += 5 * KAP_S;
    kap_catalog_tick(r->m[1].catalog);
    assert_int_equal(r->tail, 1);
    r->now_ns += 40 * KAP_S;
    rig_handle(r, &r->queue[0]);
    assert_int_equal(kap_catalog_clock_ahead_ns(r->m[0].catalog, self), 0);
    rig_pump(r);
    r->m[1].wall_off_ns = -40 * KAP_S;
    rig_run(r, 2 * KAP_S);
    assert_int_equal(kap_catalog_clock_ahead_ns(r->m[0].catalog, self), 40 * KAP_S);
    rig_free(r);
}

int main(void)
{
    if (!getenv("KAP_SOAK")) /* It needs much memory. */
        cmocka_set_skip_filter("a_full_catalog_*");
    return run_all_tests(NULL, NULL);
}
