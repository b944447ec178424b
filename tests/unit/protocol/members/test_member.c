#include "rig.h"

#include "net/rpc/tls.h"
#include "protocol/members/member_impl.h"

static void add(struct rig *r, int by, int whom)
{
    kap_members_add(r->m[by].members, kap_str(r->m[whom].address), KAP_STR(""), 9);
    rig_run(r, 3 * KAP_S);
}

static void added(struct rig *r, int by, int whom)
{
    add(r, by, whom);
    assert_int_equal(r->m[by].finished_token, 9);
    if (r->m[by].finished_status != KAP_OK)
        fail_msg("%s", r->m[by].finished_text);
}

static void removed(struct rig *r, int by, int whom)
{
    r->m[by].finished_token = 0;
    kap_members_remove(r->m[by].members, kap_str(r->m[whom].id), 8);
    rig_run(r, 3 * KAP_S);
    assert_int_equal(r->m[by].finished_token, 8);
    assert_int_equal(r->m[by].finished_status, KAP_OK);
}

static size_t count(const struct rig *r, int member)
{
    return kap_members_count(r->m[member].members);
}

static bool together(const struct rig *r, int a, int b)
{
    return strcmp(r->m[a].cluster_id, r->m[b].cluster_id) == 0;
}

static struct rig *cluster_of(int n)
{
    struct rig *r = rig_new(RIG_MEMBERS, true);
    rig_run(r, KAP_S);
    for (int i = 1; i < n; i++)
        added(r, 0, i);
    return r;
}

TEST(alone_it_is_uninitialized)
{
    struct rig *r = cluster_of(1);
    assert_int_equal(count(r, 0), 1);
    assert_false(kap_members_is_initialized(r->m[0].members));
    assert_string_equal(kap_members_at(r->m[0].members, 0)->id, r->m[0].id);
    assert_null(kap_members_at(r->m[0].members, 1));
    rig_free(r);
}

TEST(an_add_makes_both_initialized_under_the_adders_id)
{
    struct rig *r = cluster_of(1);
    char adders[40];
    snprintf(adders, sizeof adders, "%s", r->m[0].cluster_id);
    added(r, 0, 1);
    for (int i = 0; i < 2; i++) {
        assert_string_equal(r->m[i].cluster_id, adders);
        assert_string_equal(kap_members_cluster_id(r->m[i].members), adders);
        assert_int_equal(count(r, i), 2);
        assert_true(kap_members_is_initialized(r->m[i].members));
    }
    STR_EQ(kap_members_at(r->m[1].members, 1)->rpc_address, "m0:9091");
    rig_free(r);
}

TEST(everybody_lists_everybody_in_the_order_of_the_adds)
{
    struct rig *r = cluster_of(1);
    added(r, 0, 2);
    added(r, 2, 1); /* any member may add */
    for (int i = 0; i < 3; i++)
        assert_int_equal(count(r, i), 3);
    assert_string_equal(kap_members_at(r->m[0].members, 1)->id, r->m[2].id);
    assert_string_equal(kap_members_at(r->m[0].members, 2)->id, r->m[1].id);
    assert_true(together(r, 0, 1) && together(r, 0, 2));
    rig_free(r);
}

TEST(definitions_meet_at_an_add)
{
    struct rig *r = cluster_of(1);
    rig_put(r, 0, "cpu", "cluster");
    rig_put(r, 1, "cpu", "brought");
    rig_put(r, 1, "own", "brought");
    rig_pump(r);
    added(r, 0, 1);
    rig_run(r, 20 * KAP_S);
    for (int i = 0; i < 2; i++) {
        STR_EQ(rig_get(r, i, "cpu"), "cluster");
        STR_EQ(rig_get(r, i, "own"), "brought");
    }
    assert_int_equal(r->m[1].conflicts, 1);
    assert_true(rig_digest(r, 0) == rig_digest(r, 1));
    rig_free(r);
}

TEST(what_runs_is_not_ended_by_an_add)
{
    struct rig *r = cluster_of(2);
    rig_put(r, 0, "cpu", "run 1");
    rig_put(r, 0, "mem", "run 1");
    rig_run(r, 5 * KAP_S);
    removed(r, 0, 1);
    rig_put(r, 1, "cpu", "off"); /* as it is done with the tasks of a removed member */
    rig_drop(r, 1, "mem");
    rig_put(r, 1, "disk", "run 2");
    rig_put(r, 0, "disk", "run 1");
    rig_pump(r);
    added(r, 1, 0);
    rig_run(r, 20 * KAP_S);
    for (int i = 0; i < 2; i++) {
        STR_EQ(rig_get(r, i, "cpu"), "run 1");
        STR_EQ(rig_get(r, i, "mem"), "run 1");
        STR_EQ(rig_get(r, i, "disk"), "run 2");
    }
    rig_put(r, 1, "cpu", "off"); /* later it is an edit as any other */
    rig_run(r, 5 * KAP_S);
    STR_EQ(rig_get(r, 0, "cpu"), "off");
    assert_true(rig_digest(r, 0) == rig_digest(r, 1));
    rig_free(r);
}

TEST(an_added_server_replaces_only_a_failed_member_that_its_name_identifies)
{
    static const struct {
        const char *adder, *others; /* The configured addresses. */
        bool has_failed, is_replaced;
    } cases[] = { { "", "db:9091", true, true },
                  { "", "db:9091", false, false },
                  { "", "localhost:9091", true, false },
                  { "ubuntu:9091", "ubuntu:9091", true, false } };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        struct rig *r = cluster_of(1);
        for (int k = 0; k < 3; k++) {
            rig_kill(r, k);
            snprintf(r->m[k].says, sizeof r->m[k].says, "%s", k ? cases[i].others : cases[i].adder);
            rig_start(r, k);
        }
        added(r, 0, 1);
        if (cases[i].has_failed)
            rig_kill(r, 1);
        added(r, 0, 2);
        assert_int_equal(rig_lists(r, 2, 1), !cases[i].is_replaced);
        removed(r, 0, 1);
        rig_free(r);
    }
}

/* Returns a cluster of the members 0, 1 and 3. Member 3 has replaced member 2, which is down. */
static struct rig *replace_member(void)
{
    struct rig *r = cluster_of(2);
    for (int i = 2; i <= 3; i++) {
        rig_kill(r, i);
        strcpy(r->m[i].says, "db:9091");
        rig_start(r, i);
    }
    added(r, 0, 2);
    rig_kill(r, 2);
    added(r, 0, 3);
    for (int i = 0; i <= 1; i++) { /* What they know of member 2 must be on their disks. */
        rig_kill(r, i);
        rig_start(r, i);
    }
    rig_run(r, 3 * KAP_S);
    assert_false(rig_lists(r, 0, 2) || rig_lists(r, 1, 2));
    return r;
}

TEST(a_replaced_member_that_returns_is_listed_again_at_its_present_address)
{
    for (int has_moved = 0; has_moved <= 1; has_moved++) {
        struct rig *r = replace_member();
        rig_put(r, 0, "cpu", "defined meanwhile");
        rig_run(r, KAP_S);
        rig_kill(r, 0); /* Any member lists it again, not only the one that has replaced it. */
        if (has_moved) {
            strcpy(r->m[2].address, "moved:9091");
            r->m[2].says[0] = '\0';
        }
        rig_start(r, 2);
        rig_run(r, 5 * KAP_S);
        rig_start(r, 0);
        rig_run(r, 5 * KAP_S);
        for (int i = 0; i < RIG_MEMBERS; i++) {
            assert_int_equal(count(r, i), 4);
            assert_true(together(r, i, 0));
            STR_EQ(rig_get(r, i, "cpu"), "defined meanwhile");
            STR_EQ(kap_members_find(r->m[i].members, kap_str(r->m[2].id))->rpc_address, r->m[2].address);
        }
        rig_free(r);
    }
}

TEST(a_replaced_member_that_returns_replaces_its_failed_successor_unless_it_has_moved)
{
    for (int has_moved = 0; has_moved <= 1; has_moved++) {
        struct rig *r = replace_member();
        rig_kill(r, 3);
        if (has_moved) {
            strcpy(r->m[2].address, "moved:9091");
            r->m[2].says[0] = '\0';
        }
        rig_start(r, 2);
        rig_run(r, 5 * KAP_S);
        for (int i = 0; i <= 2; i++) {
            assert_true(rig_lists(r, i, 2) && together(r, i, 0));
            assert_int_equal(rig_lists(r, i, 3), has_moved);
        }
        rig_free(r);
    }
}

TEST(a_replaced_member_stays_out_if_an_operator_has_removed_it_or_its_key_is_wrong)
{
    for (int is_removed = 0; is_removed <= 1; is_removed++) {
        struct rig *r = replace_member();
        if (is_removed)
            removed(r, 1, 2);
        else
            strcpy(r->m[2].key, "another key");
        rig_start(r, 2);
        rig_run(r, 5 * KAP_S);
        assert_false(rig_lists(r, 0, 2) || rig_lists(r, 1, 2) || rig_lists(r, 3, 2) || together(r, 0, 2));
        rig_free(r);
    }
}

TEST(a_member_that_has_missed_a_second_add_does_not_undo_it)
{
    struct rig *r = cluster_of(3);
    removed(r, 0, 2);
    rig_kill(r, 1);
    added(r, 0, 2);
    rig_kill(r, 0);
    rig_start(r, 1);
    rig_run(r, 5 * KAP_S);
    assert_true(together(r, 1, 2));
    rig_start(r, 0);
    rig_run(r, 5 * KAP_S);
    for (int i = 0; i < 3; i++)
        assert_int_equal(count(r, i), 3);
    removed(r, 1, 2); /* A new removal still counts. */
    assert_false(together(r, 1, 2));
    rig_free(r);
}

TEST(a_full_cluster_refuses_a_server_until_a_member_is_removed)
{
    struct rig *r = cluster_of(2);
    struct kap_member_info absent = { .rpc_address = KAP_STR("absent:9091") };
    for (int i = 2; i < KAP_MEMBERS_MAX - 1; i++) {
        kap_uuid_random(&r->m[0].random, absent.id);
        members_put(r->m[0].members, &absent, (uint64_t)i);
    }
    rig_run(r, 3 * KAP_S);
    added(r, 0, 2);
    for (int by = 0; by <= 2; by++) {
        add(r, by, 3);
        assert_int_equal(r->m[by].finished_status, KAP_ELIMIT);
        assert_string_equal(r->m[by].finished_text, "a cluster has at most 128 members");
        assert_int_equal(count(r, by), KAP_MEMBERS_MAX);
    }
    rig_put(r, 0, "cpu", "v1");
    removed(r, 0, 1);
    added(r, 0, 3);
    rig_run(r, 20 * KAP_S);
    assert_int_equal(count(r, 3), KAP_MEMBERS_MAX);
    STR_EQ(rig_get(r, 3, "cpu"), "v1");
    rig_free(r);
}

TEST(adding_again_changes_nothing)
{
    struct rig *r = cluster_of(2);
    added(r, 0, 1);
    added(r, 1, 0);
    assert_int_equal(count(r, 0), 2);
    assert_true(together(r, 0, 1));
    rig_free(r);
}

TEST(a_member_of_another_cluster_is_refused)
{
    struct rig *r = cluster_of(2);
    added(r, 2, 3);
    add(r, 0, 3);
    assert_int_equal(r->m[0].finished_status, KAP_ESTATE);
    assert_non_null(strstr(r->m[0].finished_text, "belongs to cluster"));
    assert_non_null(strstr(r->m[0].finished_text, "kapacitor member remove"));
    assert_int_equal(count(r, 0), 2);
    assert_int_equal(count(r, 3), 2);
    assert_false(together(r, 0, 3));
    rig_free(r);
}

TEST(what_an_operator_gets_wrong)
{
    struct rig *r = cluster_of(1);
    kap_members_add(r->m[0].members, KAP_STR("serverB"), KAP_STR(""), 1);
    assert_string_equal(r->m[0].finished_text, "'serverB' is not an RPC address: give host:port, e.g. serverB:9091");
    add(r, 0, 0);
    assert_string_equal(r->m[0].finished_text, "m0:9091 is this member itself");
    static const struct {
        const char *typed, *told;
    } mistakes[] = {
        { "http://m1:9092",
          "'http://m1:9092' is a URL: give the member's RPC address as host:port, e.g. serverB:9091" },
        { "m1:90911", "'90911' is not a port (1 to 65535): the RPC port is usually 9091, as in m1:9091" },
        { "m1:rpc", "'rpc' is not a port (1 to 65535): the RPC port is usually 9091, as in m1:9091" },
        { "fd00::2:9091", "'fd00::2:9091': write an IPv6 address in brackets, e.g. [fd00::2]:9091" },
        { "m1:9090",
          "m1:9090: connection refused; 9090 is the port of gossip: members are added by their RPC port, m1:9091" },
        { "m1:9092", "m1:9092: connection refused; 9092 is the port of the HTTP API: members are added by their RPC "
                     "port, m1:9091" },
        { "m1:8080", "m1:8080: connection refused; is it the RPC port of a member? That is usually m1:9091" },
    };
    for (size_t i = 0; i < sizeof mistakes / sizeof mistakes[0]; i++) {
        kap_members_add(r->m[0].members, kap_str(mistakes[i].typed), KAP_STR(""), 2);
        rig_pump(r);
        assert_string_equal(r->m[0].finished_text, mistakes[i].told);
    }
    kap_members_add(r->m[0].members, KAP_STR("nobody:9091"), KAP_STR(""), 2);
    rig_pump(r);
    assert_string_equal(r->m[0].finished_text, "nobody:9091: connection refused");
    kap_members_remove(r->m[0].members, kap_str(r->m[1].id), 3);
    assert_int_equal(r->m[0].finished_status, KAP_ENOTFOUND);
    kap_members_remove(r->m[0].members, kap_str(r->m[0].id), 4);
    assert_string_equal(r->m[0].finished_text, "this member is alone; there is no cluster to remove it from");
    assert_int_equal(count(r, 0), 1);
    rig_free(r);
}

TEST(a_member_removes_itself_through_any_member_that_it_reaches)
{
    for (int i = 0; i < 4; i++) {
        struct rig *r = cluster_of(3);
        const int unreachable = i % 2, other = 1 - unreachable;
        if (i < 2)
            rig_kill(r, unreachable);
        else
            r->m[unreachable].no_calls = true; /* It is not known to be gone. */
        removed(r, 2, 2);
        assert_int_equal(count(r, 2), 1);
        assert_int_equal(count(r, other), 2);
        rig_free(r);
    }
}

TEST(a_member_that_reaches_no_other_one_stays_and_says_why)
{
    struct rig *r = cluster_of(3);
    r->m[0].no_calls = r->m[1].no_calls = true;
    kap_members_remove(r->m[2].members, kap_str(r->m[2].id), 8);
    rig_pump(r);
    assert_int_not_equal(r->m[2].finished_status, KAP_OK);
    assert_non_null(strstr(r->m[2].finished_text, "no other member has removed this one"));
    rig_kill(r, 0);
    rig_kill(r, 1);
    kap_members_remove(r->m[2].members, kap_str(r->m[2].id), 9);
    assert_int_not_equal(r->m[2].finished_status, KAP_OK);
    assert_non_null(strstr(r->m[2].finished_text, "this member reaches no other member"));
    assert_int_equal(count(r, 2), 3);
    rig_free(r);
}

TEST(a_removed_one_is_alone_with_a_fresh_id)
{
    struct rig *r = cluster_of(3);
    char old[40];
    snprintf(old, sizeof old, "%s", r->m[0].cluster_id);
    rig_put(r, 0, "cpu", "v1");
    rig_pump(r);
    removed(r, 0, 2);
    assert_int_equal(r->m[2].times_removed, 1);
    assert_int_equal(count(r, 2), 1);
    assert_string_not_equal(r->m[2].cluster_id, old);
    assert_true(kap_uuid_valid(kap_str(r->m[2].cluster_id)));
    STR_EQ(rig_get(r, 2, "cpu"), "v1");
    for (int i = 0; i < 2; i++) {
        assert_int_equal(count(r, i), 2);
        assert_string_equal(r->m[i].cluster_id, old);
    }
    added(r, 1, 2); /* and may come back */
    for (int i = 0; i < 3; i++)
        assert_int_equal(count(r, i), 3);
    assert_string_equal(r->m[2].cluster_id, old);
    rig_free(r);
}

TEST(a_member_can_remove_itself)
{
    struct rig *r = cluster_of(3);
    removed(r, 2, 2);
    assert_int_equal(count(r, 2), 1);
    assert_int_equal(count(r, 0), 2);
    assert_false(together(r, 0, 2));
    rig_free(r);
}

TEST(removed_while_it_was_down)
{
    struct rig *r = cluster_of(3);
    rig_kill(r, 2);
    removed(r, 0, 2);
    assert_string_equal(r->m[0].finished_text, "connection refused"); /* it does not know yet */
    assert_int_equal(count(r, 1), 2);
    rig_run(r, 200 * KAP_S);
    rig_start(r, 2);
    assert_int_equal(count(r, 2), 3); /* it does not know yet */
    rig_run(r, 5 * KAP_S);
    assert_int_equal(r->m[2].times_removed, 1);
    assert_int_equal(count(r, 2), 1);
    assert_false(together(r, 0, 2));
    assert_int_equal(count(r, 0), 2);
    assert_int_equal(count(r, 1), 2);
    rig_free(r);
}

TEST(the_last_one_left_keeps_the_cluster_id)
{
    struct rig *r = cluster_of(2);
    char old[40];
    snprintf(old, sizeof old, "%s", r->m[0].cluster_id);
    removed(r, 1, 0); /* not the first one, either */
    assert_string_equal(r->m[1].cluster_id, old);
    assert_string_not_equal(r->m[0].cluster_id, old);
    assert_int_equal(count(r, 1), 1);
    assert_false(kap_members_is_initialized(r->m[1].members));
    added(r, 1, 3);
    assert_string_equal(r->m[3].cluster_id, old);
    rig_free(r);
}

TEST(a_restart_with_a_new_address_is_the_same_member)
{
    struct rig *r = cluster_of(3);
    rig_kill(r, 1);
    snprintf(r->m[1].address, sizeof r->m[1].address, "elsewhere:1");
    rig_run(r, 5 * KAP_S);
    rig_start(r, 1);
    rig_run(r, 20 * KAP_S);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(count(r, i), 3);
        STR_EQ(kap_members_find(r->m[i].members, kap_str(r->m[1].id))->rpc_address, "elsewhere:1");
    }
    assert_true(together(r, 0, 1));
    rig_free(r);
}

TEST(an_adoption_that_got_lost_is_repeated)
{
    struct rig *r = cluster_of(1);
    kap_members_add(r->m[0].members, kap_str(r->m[1].address), KAP_STR(""), 9);
    rig_handle(r, &r->queue[r->head]); /* its own entry is stored or the call arrives: step by step */
    while (!rig_lists(r, 0, 1)) {
        kap_buf_done(&r->queue[r->head].bytes);
        rig_row_done(&r->queue[r->head].row);
        r->head++;
        rig_handle(r, &r->queue[r->head]);
    }
    kap_buf_done(&r->queue[r->head].bytes);
    rig_row_done(&r->queue[r->head].row);
    r->head++;
    r->cut[0][1] = r->cut[1][0] = true; /* the adoption is on its way */
    rig_run(r, 5 * KAP_S);
    assert_int_equal(r->m[0].finished_status, KAP_EIO);
    assert_non_null(strstr(r->m[0].finished_text, "it joins as soon as it can be reached"));
    assert_int_equal(count(r, 0), 2);
    assert_int_equal(count(r, 1), 1);
    r->cut[0][1] = r->cut[1][0] = false;
    rig_run(r, 5 * KAP_S);
    assert_int_equal(count(r, 1), 2);
    assert_true(together(r, 0, 1));
    rig_free(r);
}

static struct kap_str address_of(const struct rig *r, int at, int of)
{
    return kap_members_find(r->m[at].members, kap_str(r->m[of].id))->rpc_address;
}

static void says(struct rig *r, int member, const char *address)
{
    rig_kill(r, member);
    snprintf(r->m[member].says, sizeof r->m[member].says, "%s", address);
    rig_start(r, member);
}

TEST(who_knows_itself_as_localhost_is_listed_as_others_reach_it)
{
    struct rig *r = cluster_of(1);
    for (int i = 0; i < 3; i++)
        says(r, i, "localhost:9091");
    added(r, 0, 1);
    added(r, 1, 2);
    for (int at = 0; at < 3; at++)
        for (int of = 0; of < 3; of++)
            STR_EQ(address_of(r, at, of), r->m[of].address);
    for (int i = 0; i < 3; i++) { /* and a restart changes nothing */
        rig_kill(r, i);
        rig_start(r, i);
    }
    rig_run(r, 5 * KAP_S);
    for (int at = 0; at < 3; at++)
        for (int of = 0; of < 3; of++)
            STR_EQ(address_of(r, at, of), r->m[of].address);
    says(r, 1, "m1:9091"); /* its operator has named it */
    rig_run(r, 20 * KAP_S);
    STR_EQ(address_of(r, 0, 1), "m1:9091");
    rig_free(r);
}

TEST(adding_again_mends_addresses)
{
    struct rig *r = cluster_of(1);
    for (int i = 0; i < 3; i++)
        says(r, i, "localhost:9091");
    added(r, 0, 1);
    added(r, 0, 2);
    for (int i = 0; i < 3; i++) { /* the machines get new addresses: members do not find each other */
        rig_kill(r, i);
        snprintf(r->m[i].address, sizeof r->m[i].address, "new%d:9091", i);
        rig_start(r, i);
    }
    STR_EQ(address_of(r, 0, 1), "m1:9091");
    added(r, 0, 1);
    added(r, 0, 2);
    rig_run(r, 20 * KAP_S);
    for (int at = 0; at < 3; at++)
        for (int of = 0; of < 3; of++)
            STR_EQ(address_of(r, at, of), r->m[of].address);
    kap_members_set_own_ip(r->m[2].members, KAP_STR("fd00::2"));
    STR_EQ(address_of(r, 2, 2), "[fd00::2]:9091");
    rig_free(r);
}

TEST(who_cannot_be_reached_from_the_other_side_is_reported_what_to_set)
{
    struct rig *r = cluster_of(1);
    r->m[0].no_calls = true;
    add(r, 0, 1);
    assert_int_equal(r->m[0].finished_status, KAP_ESTATE);
    assert_non_null(strstr(r->m[0].finished_text, "cannot reach this one, tried m0:9091 (connection refused)"));
    assert_non_null(strstr(r->m[0].finished_text, "hostname"));
    assert_int_equal(count(r, 0), 1);
    assert_int_equal(count(r, 1), 1);
    rig_free(r);
}

/* At any moment of the other's add. */
TEST(two_that_add_each_other_are_joined)
{
    for (int64_t later_ns = 0; later_ns < 60 * KAP_MS; later_ns += KAP_MS) {
        struct rig *r = cluster_of(1);
        kap_members_add(r->m[0].members, kap_str(r->m[1].address), KAP_STR(""), 5);
        rig_run(r, later_ns);
        kap_members_add(r->m[1].members, kap_str(r->m[0].address), KAP_STR(""), 6);
        rig_run(r, 5 * KAP_S);
        for (int i = 0; i < 2; i++) {
            assert_int_equal(r->m[i].finished_token, 5 + i);
            if (r->m[i].finished_status != KAP_OK)
                fail_msg("%lld ms later: %s", (long long)(later_ns / KAP_MS), r->m[i].finished_text);
            assert_int_equal(count(r, i), 2);
        }
        assert_true(together(r, 0, 1));
        assert_true(r->m[0].linked[1]);
        rig_free(r);
    }
}

TEST(all_show_the_same_order)
{
    struct rig *r = cluster_of(1);
    added(r, 1, 3);
    added(r, 3, 0);
    added(r, 0, 2);
    for (int i = 0; i < 4; i++) {
        static const int want[] = { 1, 3, 0, 2 };
        size_t order[KAP_MEMBERS_MAX];
        kap_members_get_order(r->m[i].members, order);
        for (size_t k = 0; k < 4; k++)
            assert_string_equal(kap_members_at(r->m[i].members, order[k])->id, r->m[want[k]].id);
    }
    rig_free(r);
}

TEST(two_adders_at_once_do_not_share_one)
{
    struct rig *r = cluster_of(1);
    kap_members_add(r->m[0].members, kap_str(r->m[2].address), KAP_STR(""), 9);
    kap_members_add(r->m[1].members, kap_str(r->m[2].address), KAP_STR(""), 9);
    rig_run(r, 10 * KAP_S);
    const int winner = together(r, 0, 2) ? 0 : 1, loser = 1 - winner;
    assert_int_equal(r->m[winner].finished_status, KAP_OK);
    assert_int_equal(r->m[loser].finished_status, KAP_ESTATE);
    assert_non_null(strstr(r->m[loser].last_notice, "is removed from the list, because it refused to join: "));
    assert_int_equal(count(r, winner), 2);
    assert_int_equal(count(r, 2), 2);
    assert_int_equal(count(r, loser), 1);
    assert_false(together(r, 0, 1));
    rig_free(r);
}

TEST(strangers_get_nothing)
{
    struct rig *r = cluster_of(2);
    assert_int_equal(kap_members_handle_hello(r->m[0].members, kap_str(r->m[2].id), kap_str(r->m[2].cluster_id),
                                              kap_str(r->m[2].address), kap_str(r->m[2].key)),
                     KAP_WELCOME_STRANGER);
    /* It claims our cluster, but was never added. */
    assert_int_equal(kap_members_handle_hello(r->m[0].members, kap_str(r->m[2].id), kap_str(r->m[0].cluster_id),
                                              kap_str(r->m[2].address), kap_str(r->m[2].key)),
                     KAP_WELCOME_STRANGER);
    /* A second process with our own ID. */
    assert_int_equal(kap_members_handle_hello(r->m[0].members, kap_str(r->m[0].id), kap_str(r->m[0].cluster_id),
                                              kap_str(r->m[2].address), kap_str(r->m[2].key)),
                     KAP_WELCOME_STRANGER);
    kap_members_handle_call(r->m[0].members, KAP_STR("x"), KAP_STR(""), 2ull << 32, KAP_STR("\xff\xff"));
    kap_members_handle_response(r->m[0].members, 4711, KAP_OK, KAP_STR(""), KAP_STR("\xff"), NULL);
    assert_int_equal(count(r, 0), 2);
    rig_free(r);
}

TEST(members_added_by_different_ones_trust_each_other)
{
    struct rig *r = cluster_of(2);
    added(r, 1, 2);
    rig_run(r, 5 * KAP_S);
    assert_true(r->m[0].linked[2]);
    for (int i = 0; i < 3; i++)
        for (int k = 0; k < 3; k++)
            STR_EQ(kap_members_find(r->m[i].members, kap_str(r->m[k].id))->key, r->m[k].key);
    rig_free(r);
}

TEST(an_operator_may_demand_a_fingerprint)
{
    struct rig *r = cluster_of(1);
    char right[KAP_FINGERPRINT_BYTES];
    kap_key_fingerprint(kap_str(r->m[1].key), right);
    kap_members_add(r->m[0].members, kap_str(r->m[1].address), KAP_STR("0123-4567"), 5);
    rig_run(r, 3 * KAP_S);
    assert_int_equal(r->m[0].finished_status, KAP_ESTATE);
    assert_non_null(strstr(r->m[0].finished_text, right));
    assert_int_equal(count(r, 0), 1);
    assert_int_equal(count(r, 1), 1);
    kap_members_add(r->m[0].members, kap_str(r->m[1].address), kap_str(right), 6);
    rig_run(r, 3 * KAP_S);
    assert_int_equal(r->m[0].finished_status, KAP_OK);
    assert_string_equal(r->m[0].finished_member, r->m[1].id);
    assert_int_equal(count(r, 1), 2);
    assert_non_null(strstr(r->m[1].last_notice, kap_key_fingerprint(kap_str(r->m[0].key), right)));
    rig_free(r);
}

TEST(a_member_with_another_key_is_refused_and_named)
{
    struct rig *r = cluster_of(2);
    char shown[KAP_FINGERPRINT_BYTES];
    snprintf(r->m[1].key, sizeof r->m[1].key, "stolen");
    assert_int_equal(kap_members_handle_hello(r->m[0].members, kap_str(r->m[1].id), kap_str(r->m[0].cluster_id),
                                              kap_str(r->m[1].address), kap_str(r->m[1].key)),
                     KAP_WELCOME_REFUSED);
    assert_non_null(strstr(r->m[0].last_notice, kap_key_fingerprint(kap_str("stolen"), shown)));
    /* Nor is it added again under the new key. */
    add(r, 0, 1);
    assert_int_equal(r->m[0].finished_status, KAP_ESTATE);
    assert_non_null(strstr(r->m[0].finished_text, "remove the member first"));
    rig_free(r);
}

TEST(whom_nobody_vouched_for_removes_nobody)
{
    struct rig *r = cluster_of(3);
    struct rig_member *liar = &r->m[3]; /* knows the IDs of all */
    snprintf(liar->id, sizeof liar->id, "%s", r->m[0].id);
    snprintf(liar->cluster_id, sizeof liar->cluster_id, "%s", r->m[0].cluster_id);
    rig_kill(r, 3);
    rig_start(r, 3);
    /* Its list is forged as well: the others are members of its cluster. */
    struct kap_error err;
    for (int i = 1; i < 3; i++)
        OK(kap_catalog_put(liar->catalog, KAP_CATALOG_MEMBER, kap_str(r->m[i].id),
                           kap_catalog_get(r->m[0].catalog, KAP_CATALOG_MEMBER, kap_str(r->m[i].id))->blob, 0, &err),
           &err);
    rig_pump(r);
    kap_members_remove(liar->members, kap_str(r->m[1].id), 7);
    rig_pump(r);
    assert_int_equal(r->m[1].times_removed, 0);
    assert_int_equal(count(r, 1), 3);
    kap_members_remove(liar->members, kap_str(liar->id), 7); /* asks another to do it */
    rig_pump(r);
    assert_int_equal(r->m[0].times_removed, 0);
    assert_int_equal(count(r, 2), 3);
    rig_free(r);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
