#include "net/influxdb/write_queue/standby.h"

#include "base/memory/mem.h"
#include "base/threads/completion.h"
#include "test.h"

#include <stdarg.h>
#include <stddef.h>

#define S INT64_C(1000000000)

static struct kap_buf written;
static int64_t points, arrived;

static void write_lines(void *ctx, const struct kap_influxdb_write *w)
{
    kap_buf_addf(&written, "%.*s/%.*s: ", KAP_STR_ARG(w->cluster), KAP_STR_ARG(w->db));
    kap_buf_add(&written, w->lines);
    points += w->points;
}

static void told(struct kap_completion *r, int64_t done, int64_t errors)
{
    arrived += done;
}

static void keep(struct kap_completion *r)
{
}

static struct kap_completion receipt = { .refs = 1, .on_result = told, .free = keep };

static struct kap_influxdb_write some(const char *cluster, const char *lines, int64_t n)
{
    return (struct kap_influxdb_write){ .cluster = kap_str(cluster),
                                        .db = KAP_STR("d"),
                                        .rp = KAP_STR(""),
                                        .consistency = KAP_STR(""),
                                        .precision = KAP_STR("ns"),
                                        .lines = kap_str(lines),
                                        .points = n,
                                        .completion = &receipt };
}

static void say_late(struct kap_standby *s, const char *cluster, const char *lines, int64_t late_ns, int64_t now_ns)
{
    KAP_AUTO_BUF struct kap_buf hashes = { 0 };
    const struct kap_influxdb_write w = some(cluster, lines, 0);
    kap_standby_hash_lines(&w, &hashes);
    kap_standby_add_report(s, kap_buf_str(&hashes), late_ns, now_ns);
}

static void say(struct kap_standby *s, const char *cluster, const char *lines, int64_t now_ns)
{
    say_late(s, cluster, lines, 0, now_ns);
}

static void hold(struct kap_standby *s, const char *task, const char *cluster, const char *lines, int64_t n,
                 int64_t until_ns)
{
    const struct kap_influxdb_write w = some(cluster, lines, n);
    kap_standby_buffer(s, kap_str(task), &w, until_ns);
}

static struct kap_standby *begin(size_t max_bytes)
{
    kap_buf_reset(&written);
    kap_buf_adds(&written, "");
    points = arrived = 0;
    return kap_standby_new(&(struct kap_standby_options){ .write = write_lines, .max_bytes = max_bytes });
}

static void end(struct kap_standby *s)
{
    kap_standby_free(s);
    kap_buf_done(&written);
    assert_int_equal(receipt.refs, 1);
}

/* The word may come first, in other pieces, and more often than the points; equal points are counted. */
TEST(only_what_did_not_arrive_is_written)
{
    struct kap_standby *s = begin(1 << 20);
    say(s, "one", "m v=1 1\nm v=3 3\n", 0);
    hold(s, "t", "one", "m v=1 1\nm v=2 2\nm v=3 3\nm v=3 3\n", 4, 5 * S);
    hold(s, "t", "two", "m v=1 1\n", 1, 6 * S);
    assert_int_equal(kap_standby_tick(s, 4 * S, NULL, NULL), 5 * S);
    assert_int_equal(written.n, 0);
    assert_int_equal(kap_standby_tick(s, 5 * S, NULL, NULL), 6 * S);
    assert_string_equal(written.p, "one/d: m v=2 2\nm v=3 3\n");
    assert_int_equal(points, 2);
    assert_int_equal(arrived, 2);
    say(s, "two", "m v=1 1", 5 * S);
    assert_int_equal(kap_standby_tick(s, 6 * S, NULL, NULL), INT64_MAX);
    assert_int_equal(points, 2);
    assert_int_equal(arrived, 3);
    end(s);
}

static bool is_mine(void *ctx, struct kap_str task)
{
    return kap_str_is(task, "mine");
}

/* Who sent them has died; too much is held; the end. */
TEST(nothing_is_held_longer_than_it_must)
{
    struct kap_standby *s = begin(200);
    hold(s, "mine", "a", "m v=1 1\n", 1, 5 * S);
    hold(s, "other", "b", "m v=1 1\n", 1, 5 * S);
    (void)kap_standby_tick(s, 0, is_mine, NULL);
    assert_string_equal(written.p, "a/d: m v=1 1\n");
    for (int i = 0; i < 20; i++)
        hold(s, "other", "b", "m v=2 2\n", 1, 5 * S);
    (void)kap_standby_tick(s, 0, is_mine, NULL);
    assert_true(points > 5 && points < 21);
    kap_standby_free(s);
    assert_int_equal(points, 22);
    end(NULL);
}

/* After some minutes it is forgotten. */
TEST(old_word_is_forgotten)
{
    struct kap_standby *s = begin(1 << 20);
    say(s, "a", "m v=1 1\n", 100 * S);
    say(s, "a", "m v=2 2\n", 200 * S);
    say(s, "a", "m v=3 3\n", 300 * S);
    hold(s, "t", "a", "m v=1 1\nm v=2 2\nm v=3 3\n", 3, 301 * S);
    (void)kap_standby_tick(s, 301 * S, NULL, NULL);
    assert_string_equal(written.p, "a/d: m v=1 1\n");
    end(s);
}

/* As long as points arrive, though late, the others wait as well; not when they stop. */
TEST(a_slow_influxdb_is_waited_for)
{
    struct kap_standby *s = begin(1 << 20);
    hold(s, "t", "a", "m v=1 1\n", 1, 10 * S);
    say_late(s, "a", "m v=0 0\n", 20 * S, 9 * S);
    assert_int_equal(kap_standby_tick(s, 10 * S, NULL, NULL), 30 * S);
    say_late(s, "a", "m v=0 0\n", 20 * S, 26 * S);
    assert_int_equal(kap_standby_tick(s, 29 * S, NULL, NULL), 30 * S);
    assert_int_equal(points, 0);
    hold(s, "t", "a", "m v=2 2\n", 1, 15 * S);
    assert_int_equal(kap_standby_tick(s, 30 * S, NULL, NULL), 35 * S);
    assert_int_equal(points, 1);
    assert_int_equal(kap_standby_tick(s, 31 * S, NULL, NULL), INT64_MAX);
    assert_int_equal(points, 2);
    end(s);
}

TEST(doubted_points_wait_until_they_are_trusted_dropped_or_too_old)
{
    static const char *const tasks[] = { "old", "lost", "won" }, *const lines[] = { "a\n", "b\n", "c\n" };
    KAP_AUTO_BUF struct kap_buf cluster = { 0 };
    struct kap_standby *s = begin(1 << 20);
    for (int i = 0; i < 3; i++) {
        const struct kap_influxdb_write w = some("x", lines[i], 1);
        kap_standby_buffer_doubted(s, kap_str(tasks[i]), &w, S, (10 + i) * S);
    }
    hold(s, "lost", "x", "d\n", 1, 10 * S);
    assert_int_equal(kap_standby_tick(s, 9 * S, NULL, NULL), 10 * S);
    assert_string_equal(written.p, "");
    assert_int_equal(kap_standby_drop_doubted(s, KAP_STR("lost")), 1);
    (void)kap_standby_tick(s, 10 * S, NULL, NULL);
    assert_string_equal(written.p, "x/d: a\nx/d: d\n");
    assert_true(kap_standby_find_doubted(s, &cluster));
    assert_string_equal(cluster.p, "x");
    kap_standby_trust_doubted(s);
    assert_int_equal(kap_standby_tick(s, 10 * S, NULL, NULL), INT64_MAX);
    assert_string_equal(written.p, "x/d: a\nx/d: d\nx/d: c\n");
    end(s);
}

TEST(a_newline_in_a_string_field_does_not_end_the_point)
{
    struct kap_standby *s = begin(1 << 20);
    say(s, "one", "m s=\"a\nb\" 1\n", 0);
    hold(s, "t", "one", "m s=\"a\nc\" 2\nm s=\"a\nb\" 1\n", 2, S);
    (void)kap_standby_tick(s, S, NULL, NULL);
    assert_string_equal(written.p, "one/d: m s=\"a\nc\" 2\n");
    assert_int_equal(points, 1);
    assert_int_equal(arrived, 1);
    end(s);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
