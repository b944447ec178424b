/* Points of listeners: with write forwarding the other members get them first, in their order. */
#include "inputs/listeners/intake.h"

#include "base/log.h"
#include "stream/runtime/rig.h"
#include "test.h"

#include <stdatomic.h>
#include <time.h>

static struct kap_engine *engine;

struct others {
    struct kap_buf lines;
    atomic_int calls;
    bool wait; /* the test answers */
    void (*done)(void *ctx, bool taken);
    void *done_ctx;
};

static bool forwards(void *ctx, struct kap_str database)
{
    return kap_str_is(database, "forwarded");
}

static void forward(void *ctx, const struct kap_write *w, void (*done)(void *done_ctx, bool taken), void *done_ctx)
{
    struct others *o = ctx;
    assert_true(w->now_ns > 0);
    kap_buf_add(&o->lines, w->body);
    o->done = done;
    o->done_ctx = done_ctx;
    const bool answers = !o->wait;
    o->calls++;
    if (answers)
        done(done_ctx, true);
}

static struct kap_point_intake *open_intake(struct others *o)
{
    struct kap_point_intake *in;
    struct kap_error err;
    const struct kap_intake_options opts = { .engine = engine, .forwards = forwards, .forward = forward, .ctx = o };
    assert_int_equal(kap_intake_new(&opts, &in, &err), KAP_OK);
    return in;
}

static enum kap_status write_line(struct kap_point_intake *in, const char *db, const char *line, size_t *n)
{
    struct kap_error err;
    const struct kap_write w = {
        .db = kap_str(db), .rp = KAP_STR("autogen"), .precision = KAP_STR("n"), .body = kap_str(line)
    };
    return kap_intake_write(in, &w, n, &err);
}

TEST(other_members_get_all_points)
{
    struct others o = { .wait = true };
    struct kap_point_intake *in = open_intake(&o);
    KAP_AUTO_BUF struct kap_buf all = { 0 };
    size_t n;
    for (int i = 0; i < 200; i++) {
        char line[32];
        snprintf(line, sizeof line, "m v=%di %d", i, i + 1);
        assert_int_equal(write_line(in, "forwarded", line, &n), KAP_OK);
        assert_int_equal(n, 1);
        kap_buf_addf(&all, "%s\n", line);
    }
    while (o.calls == 0)
        nanosleep(&(struct timespec){ .tv_nsec = 1000000 }, NULL);
    o.wait = false;
    o.done(o.done_ctx, true);
    kap_intake_free(in);
    assert_true(kap_str_eq(kap_buf_str(&o.lines), kap_buf_str(&all)));
    assert_true(o.calls <= 3); /* what comes while the others are busy is sent together */
    kap_buf_done(&o.lines);
}

TEST(a_bad_line_costs_itself)
{
    struct others o = { 0 };
    struct kap_point_intake *in = open_intake(&o);
    size_t n;
    assert_int_equal(write_line(in, "forwarded", "m v=1 1\nm v= 2\nm v=3 3\n", &n), KAP_EINVAL);
    assert_int_equal(n, 2);
    kap_intake_free(in);
    assert_true(kap_str_is(kap_buf_str(&o.lines), "m v=1 1\nm v=3 3\n"));
    kap_buf_done(&o.lines);
}

TEST(other_databases_stay_here)
{
    struct others o = { 0 };
    struct kap_point_intake *in = open_intake(&o);
    size_t n;
    assert_int_equal(write_line(in, "other", "m v=1 1", &n), KAP_OK);
    kap_intake_free(in);
    assert_int_equal(o.calls, 0);
}

int main(void)
{
    struct kap_error err;
    const struct kap_engine_options o = { .workers = 1, .services = &kap_services_none };
    kap_log_set_level(KAP_LOG_OFF);
    if (kap_engine_new(&o, &engine, &err) != KAP_OK)
        return 1;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(other_members_get_all_points),
        cmocka_unit_test(a_bad_line_costs_itself),
        cmocka_unit_test(other_databases_stay_here),
    };
    const int failed = RUN_TESTS(tests);
    kap_engine_free(engine);
    return failed;
}
