/* Points of listeners: in a cluster they go to its log, and else to the engine. */
#include "inputs/listeners/intake.h"

#include "base/logging/log.h"
#include "stream/runtime/offline_runner.h"
#include "test.h"

static struct kap_engine *engine;

struct cluster {
    bool has_members, refuses;
    struct kap_buf lines;
};

static bool has_members(void *ctx)
{
    return ((const struct cluster *)ctx)->has_members;
}

static enum kap_status send_lines(void *ctx, const struct kap_write *w, bool may_wait, struct kap_error *err)
{
    struct cluster *c = ctx;
    assert_true(may_wait);
    STR_EQ(w->db, "db");
    STR_EQ(w->rp, "autogen");
    if (c->refuses)
        return kap_fail(err, KAP_ELIMIT, "no room");
    kap_buf_add(&c->lines, w->body);
    return KAP_OK;
}

static enum kap_status write_lines(struct cluster *c, const char *lines, size_t *n)
{
    struct kap_error err;
    const struct kap_write w = {
        .db = KAP_STR("db"), .rp = KAP_STR("autogen"), .precision = KAP_STR("n"), .body = kap_str(lines)
    };
    return kap_intake_write(&(struct kap_point_intake){ engine, c, has_members, send_lines }, &w, n, &err);
}

static int64_t points_in_engine(void)
{
    struct kap_engine_stats stats;
    kap_engine_stats(engine, &stats);
    return (int64_t)stats.points;
}

TEST(points_of_a_member_go_only_to_the_cluster)
{
    struct cluster c = { .has_members = true };
    const int64_t before = points_in_engine();
    size_t n;
    assert_int_equal(write_lines(&c, "m v=1i 1\nm v=2i 2\n", &n), KAP_OK);
    assert_int_equal(n, 2);
    assert_int_equal(write_lines(&c, "m v=3i 3\n", &n), KAP_OK);
    STR_EQ(kap_buf_str(&c.lines), "m v=1i 1\nm v=2i 2\nm v=3i 3\n");
    assert_int_equal(points_in_engine(), before);
    kap_buf_done(&c.lines);
}

TEST(a_bad_line_costs_itself)
{
    struct cluster c = { .has_members = true };
    size_t n;
    assert_int_equal(write_lines(&c, "m v=1 1\nm v= 2\nm v=3 3\n", &n), KAP_EINVAL);
    assert_int_equal(n, 2);
    assert_int_equal(write_lines(&c, "m v= 4\n", &n), KAP_EINVAL);
    STR_EQ(kap_buf_str(&c.lines), "m v=1 1\nm v=3 3\n");
    kap_buf_done(&c.lines);
}

TEST(a_refusal_of_the_cluster_is_returned)
{
    struct cluster c = { .has_members = true, .refuses = true };
    size_t n;
    assert_int_equal(write_lines(&c, "m v=1 1", &n), KAP_ELIMIT);
}

TEST(points_of_a_single_server_go_to_its_engine)
{
    struct cluster c = { 0 };
    const int64_t before = points_in_engine();
    size_t n;
    assert_int_equal(write_lines(&c, "m v=1 1", &n), KAP_OK);
    assert_int_equal(c.lines.n, 0);
    assert_int_equal(points_in_engine(), before + 1);
}

int main(void)
{
    struct kap_error err;
    const struct kap_engine_options o = { .workers = 1, .services = &kap_services_none };
    kap_log_set_level(KAP_LOG_OFF);
    if (kap_engine_new(&o, &engine, &err) != KAP_OK)
        return 1;
    const int failed = run_all_tests(NULL, NULL);
    kap_engine_free(engine);
    return failed;
}
