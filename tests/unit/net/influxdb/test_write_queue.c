#include "net/influxdb/write_queue/split_lines.h"
#include "net/influxdb/influxdb.h"
#include "net/influxdb/write_queue/write_queue.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/numbers/random.h"
#include "test.h"

#include <stdio.h>
#include <stdlib.h>
#include <zlib.h>

#define SECOND INT64_C(1000000000)

/* --- the table of answers, with InfluxDB's own texts --- */

TEST(answers_mean_what_the_table_says)
{
    static const struct {
        long status;
        int64_t retry_after_s;
        const char *text;
        enum kap_write_outcome fate;
        int missing;
        int64_t refused, pause_s;
    } rows[] = {
        { 204, 0, "", KAP_WRITE_ACCEPTED },
        { 200, 0, "", KAP_WRITE_ACCEPTED },
        { 0, 0, "connection refused", KAP_WRITE_RETRY },
        { 408, 0, "", KAP_WRITE_RETRY },
        { 429, 30, "", KAP_WRITE_RETRY, 0, 0, 30 },
        { 503, 86400, "", KAP_WRITE_RETRY, 0, 0, 900 },
        { 500, 0, "{\"error\":\"timeout\"}", KAP_WRITE_RETRY },
        { 500, 0, "{\"error\":\"hinted handoff queue not empty\"}", KAP_WRITE_ACCEPTED }, /* InfluxDB Enterprise */
        { 500, 0, "{\"error\":\"retention policy not found: one_week\"}", KAP_WRITE_NEEDS_OPERATOR,
          KAP_WRITE_NO_POLICY },
        { 404, 0, "{\"error\":\"database not found: \\\"d\\\"\"}", KAP_WRITE_NEEDS_OPERATOR, KAP_WRITE_NO_DATABASE },
        { 404, 0, "404 page not found", KAP_WRITE_NEEDS_OPERATOR },
        { 401, 0, "{\"error\":\"authorization failed\"}", KAP_WRITE_NEEDS_OPERATOR },
        { 403, 0, "", KAP_WRITE_NEEDS_OPERATOR },
        { 413, 0, "{\"error\":\"Request Entity Too Large\"}", KAP_WRITE_TOO_LARGE },
        { 400, 0, "{\"error\":\"partial write: field type conflict: input field \\\"v\\\" dropped=12\"}",
          KAP_WRITE_ACCEPTED, 0, 12 },
        { 400, 0, "{\"error\":\"partial write: unable to parse 'a': x\\nunable to parse 'b': x\"}", KAP_WRITE_ACCEPTED,
          0, 2 },
        { 400, 0, "{\"error\":\"partial write: unable to parse 'a': x\\nunable to parse 'b': x dropped=0\"}",
          KAP_WRITE_ACCEPTED, 0, 2 },
        { 400, 0, /* InfluxDB 3 */
          "{\"error\":\"partial write of line protocol occurred\",\"data\":[{\"original_line\":\"a\",\"line_number\":2,"
          "\"error_message\":\"x\"},{\"original_line\":\"b\",\"line_number\":7,\"error_message\":\"x\"}]}",
          KAP_WRITE_ACCEPTED, 0, 2 },
        { 400, 0, "{\"error\":\"unable to parse 'a': missing fields\"}", KAP_WRITE_REFUSED },
        { 422, 0, "", KAP_WRITE_REFUSED },
    };
    for (size_t i = 0; i < KAP_COUNT(rows); i++) {
        const struct kap_write_verdict v = kap_write_classify_response(rows[i].status, rows[i].retry_after_s,
                                                                       kap_str(rows[i].text));
        if (v.outcome != rows[i].fate || (int)v.missing != rows[i].missing || v.refused != rows[i].refused ||
            v.pause_ns != rows[i].pause_s * SECOND)
            fail_msg("%ld %s: fate %d, missing %d, refused %lld, pause %lld", rows[i].status, rows[i].text, v.outcome,
                     (int)v.missing, (long long)v.refused, (long long)v.pause_ns);
    }
}

TEST(lines_are_cut_where_they_end)
{
    const struct kap_str all = KAP_STR("m,t=\" v=\"a\nb\" 1\n"
                                       "m\\ \\\" s=\"\\\"\n\" 2\n"
                                       "m v=1 3\n");
    int64_t n;
    assert_int_equal(kap_cut_lines(all, 1, &n), 16);
    assert_int_equal(n, 1);
    assert_int_equal(kap_cut_lines(all, 31, &n), 16);
    assert_int_equal(kap_cut_lines(all, 32, &n), 32);
    assert_int_equal(n, 2);
    assert_int_equal(kap_cut_lines(all, 1000, &n), all.n);
    assert_int_equal(n, 3);
}

/* --- a queue and what its server answers --- */

struct count {
    struct kap_completion receipt;
    int64_t done, errors;
};

static void told(struct kap_completion *r, int64_t done, int64_t errors)
{
    struct count *c = (struct count *)(void *)r;
    c->done += done;
    c->errors += errors;
}

static void keep(struct kap_completion *r)
{
}

static struct count count;
static struct kap_write_queue *queue;
static int64_t now_ns;
static char *folder; /* of a queue that is kept on disk; NULL: it is not */

static int set_up(void **state)
{
    count = (struct count){ .receipt = { .refs = 1, .on_result = told, .free = keep } };
    queue = kap_write_queue_new(KAP_STR("one"), kap_sym_c("d"), kap_sym_c("rp"));
    now_ns = 1000 * SECOND;
    return 0;
}

static int tear_down(void **state)
{
    kap_write_queue_free(queue);
    return 0;
}

/* A request of one line for each letter. */
static struct kap_write_entry *request(const char *letters)
{
    struct kap_write_entry *e = KAP_NEW(struct kap_write_entry);
    e->db = kap_sym_c("d");
    e->rp = kap_sym_c("rp");
    e->precision = kap_sym_c("ns");
    e->consistency = kap_sym_empty;
    e->completion = kap_completion_ref(&count.receipt);
    e->queued_mono_ns = now_ns;
    e->queued_ns = now_ns;
    for (; *letters; letters++) {
        kap_buf_addf(&e->lines, "%c v=1 1\n", *letters);
        e->range.points++;
    }
    return e;
}

static void add(const char *letters)
{
    kap_write_queue_add(queue, request(letters));
}

/* As InfluxDB 3.0 to 3.6 reads a request: its first gzip member. */
static void unpack(struct kap_str packed, struct kap_buf *to)
{
    z_stream z = { .next_in = (Bytef *)(uintptr_t)packed.p, .avail_in = (uInt)packed.n };
    assert_int_equal(inflateInit2(&z, 15 + 16), Z_OK);
    for (int status = Z_OK; status != Z_STREAM_END;) {
        char piece[256];
        z.next_out = (Bytef *)piece;
        z.avail_out = sizeof piece;
        status = inflate(&z, Z_NO_FLUSH);
        assert_true(status == Z_OK || status == Z_STREAM_END);
        kap_buf_addn(to, piece, sizeof piece - z.avail_out);
    }
    inflateEnd(&z);
}

/* The next request must be for these points; it gets this answer. */
static void answers(const char *letters, long status, const char *text)
{
    struct kap_write_attempt a;
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    char got[64] = "";
    size_t n = 0;
    if (!kap_write_queue_begin_attempt(queue, now_ns, folder != NULL, &a))
        fail_msg("nothing is sent, want %s", letters);
    if (a.is_gzipped) {
        unpack(a.lines, &lines);
        a.lines = kap_buf_str(&lines);
    }
    if (a.kind == KAP_ATTEMPT_WRITE) {
        for (const char *at = a.lines.p; at < a.lines.p + a.lines.n; at = strchr(at, '\n') + 1)
            got[n++] = *at;
    } else {
        snprintf(got, sizeof got, "%s", a.kind == KAP_ATTEMPT_CREATE_DATABASE ? "make database" : "make policy");
    }
    assert_string_equal(got, letters);
    assert_false(kap_write_queue_begin_attempt(queue, now_ns, false, &a)); /* one at a time */
    kap_write_queue_end_attempt(queue, status, 0, kap_str(text), now_ns);
}

static void rests(int64_t seconds)
{
    struct kap_write_attempt a;
    now_ns += seconds * SECOND - 1;
    assert_false(kap_write_queue_begin_attempt(queue, now_ns, false, &a));
    now_ns++;
}

TEST_WITH(requests_go_as_they_came_while_all_is_well, set_up, tear_down)
{
    add("ab");
    add("c");
    answers("ab", 204, "");
    answers("c", 204, "");
    assert_int_equal(count.done, 3);
    assert_int_equal(kap_write_queue_due(queue), INT64_MAX);
    assert_int_equal(kap_write_queue_bytes(queue), 0);
}

TEST_WITH(they_are_joined_behind_a_failure_in_their_order, set_up, tear_down)
{
    add("a");
    add("b");
    add("cd");
    answers("a", 0, "connection refused");
    now_ns += SECOND;
    answers("a", 204, "");
    answers("bcd", 204, "");
    add("e");
    add("f");
    answers("e", 204, "");
    answers("f", 204, "");
    assert_int_equal(count.done, 6);
    assert_int_equal(count.errors, 0);
}

TEST_WITH(the_pause_that_a_server_asks_for_is_kept, set_up, tear_down)
{
    struct kap_write_attempt a;
    add("a");
    assert_true(kap_write_queue_begin_attempt(queue, now_ns, false, &a));
    kap_write_queue_end_attempt(queue, 503, 30, KAP_STR(""), now_ns);
    rests(30);
    answers("a", 204, "");
}

TEST_WITH(what_is_too_large_is_cut, set_up, tear_down)
{
    add("abcd");
    answers("abcd", 413, "");
    answers("ab", 413, "");
    answers("a", 204, "");
    answers("b", 413, "too large even alone");
    answers("c", 204, "");
    answers("d", 204, "");
    assert_int_equal(count.done, 3);
    assert_int_equal(count.errors, 1);
    add("ef");
    answers("e", 204, ""); /* what was learned stays */
    answers("f", 204, "");
}

TEST_WITH(a_partial_write_costs_the_refused_points_alone, set_up, tear_down)
{
    struct kap_write_queue_stats st;
    add("abc");
    answers("abc", 400, "partial write: field type conflict dropped=1");
    kap_write_queue_stats(queue, &st);
    assert_int_equal(st.written, 2);
    assert_int_equal(st.refused, 1);
    assert_int_equal(count.done, 2);
}

TEST_WITH(a_refusal_costs_no_other_request, set_up, tear_down)
{
    add("a");
    add("b");
    add("c");
    add("d");
    answers("a", 503, "");
    now_ns += SECOND;
    answers("a", 204, "");
    answers("bcd", 400, "unable to parse");
    answers("b", 204, "");
    answers("c", 400, "unable to parse");
    answers("d", 204, "");
    assert_int_equal(count.done, 3);
    assert_int_equal(count.errors, 1);
}

TEST_WITH(a_server_that_fails_at_one_request_gets_the_next, set_up, tear_down)
{
    add("a");
    add("b");
    for (int i = 0; i < 5; i++, now_ns += 20 * SECOND)
        answers("a", 500, "panic");
    answers("b", 204, "");
    assert_int_equal(count.done, 1);
    assert_int_equal(count.errors, 1);
    assert_int_equal(kap_write_queue_bytes(queue), 0);
}

TEST_WITH(one_that_fails_at_all_loses_nothing, set_up, tear_down)
{
    add("a");
    add("b");
    for (int i = 0; i < 5; i++, now_ns += 20 * SECOND)
        answers("a", 500, "engine is closed");
    answers("b", 500, "engine is closed");
    now_ns += 20 * SECOND;
    answers("ab", 204, "");
    assert_int_equal(count.done, 2);
}

TEST_WITH(a_failing_request_is_repeated_if_the_next_one_is_refused, set_up, tear_down)
{
    add("a");
    add("b");
    for (int i = 0; i < 5; i++, now_ns += 20 * SECOND)
        answers("a", 500, "engine is closed");
    answers("b", 400, "unable to parse 'b': missing fields");
    answers("a", 204, "");
    assert_int_equal(count.done, 1);
    assert_int_equal(count.errors, 1);
}

TEST_WITH(a_dropped_database_is_made_again, set_up, tear_down)
{
    struct kap_write_entry *e = request("a");
    e->creates_database = true;
    kap_write_queue_add(queue, e);
    answers("a", 404, "database not found: \"d\"");
    answers("make database", 200, "");
    answers("a", 500, "retention policy not found: rp");
    now_ns += 15 * SECOND;
    answers("make policy", 200, "");
    answers("a", 204, "");
}

TEST_WITH(what_nobody_makes_is_waited_for, set_up, tear_down)
{
    add("a");
    answers("a", 404, "database not found: \"d\"");
    rests(15);
    answers("a", 401, "authorization failed");
    kap_write_queue_skip_backoff(queue); /* a new password */
    answers("a", 204, "");
}

TEST_WITH(the_oldest_points_go_first, set_up, tear_down)
{
    struct kap_write_queue_stats st;
    add("a");
    add("b");
    add("c");
    kap_write_queue_drop(queue, 9, "too much is waiting");
    kap_write_queue_stats(queue, &st);
    assert_int_equal(st.dropped, 2);
    answers("c", 204, "");
}

TEST_WITH(parts_of_a_request_go_together, set_up, tear_down)
{
    struct kap_write_attempt a;
    struct kap_write_entry *e = request("a");
    e->has_more = true;
    kap_write_queue_add(queue, e);
    assert_false(kap_write_queue_begin_attempt(queue, now_ns, false, &a));
    kap_write_queue_add(queue, request("b"));
    answers("ab", 204, "");
    assert_int_equal(count.done, 2);
}

static void count_reported(void *points, const struct kap_influxdb_write *w, int64_t ready_ns)
{
    *(int64_t *)points += w->points;
}

TEST_WITH(a_request_is_reported_if_other_replicas_hold_any_of_its_parts, set_up, tear_down)
{
    for (int shared = 0; shared < 4; shared++) {
        int64_t reported = 0;
        struct kap_write_entry *first = request("a"), *second = request("b");
        first->has_more = true;
        first->is_shared = shared & 1;
        second->is_shared = shared & 2;
        kap_write_queue_on_end(queue, count_reported, &reported);
        kap_write_queue_add(queue, first);
        kap_write_queue_add(queue, second);
        answers("ab", 204, "");
        assert_int_equal(reported, shared ? 2 : 0);
    }
}

/* --- on disk --- */

static const struct kap_spool_folder *place(void)
{
    static struct kap_spool_folder f = { .segment_bytes = 1000 };
    f.dir = folder;
    return &f;
}

static int set_up_disk(void **state)
{
    static char dir[TEMP_PATH_BYTES];
    TEMP_PATH(dir, "kap-queue-XXXXXX");
    assert_non_null(mkdtemp(dir));
    folder = kap_asprintf("%s/q", dir);
    set_up(state);
    kap_write_queue_attach_spool(queue, place(), NULL);
    return 0;
}

static int tear_down_disk(void **state)
{
    KAP_AUTO_FREE char *command = kap_asprintf("rm -rf %.*s", (int)(strlen(folder) - 2), folder);
    tear_down(state);
    kap_free(KAP_STEAL(folder));
    return system(command);
}

/* What another process finds; the queue was saved or not. */
static void restart(void)
{
    struct kap_spool *waiting = NULL;
    kap_write_queue_free(queue);
    queue = kap_write_queue_new(KAP_STR("one"), kap_sym_c("d"), kap_sym_c("rp"));
    if (kap_spool_open(folder, 1000, NULL, &waiting, NULL) != KAP_OK)
        waiting = NULL;
    kap_write_queue_attach_spool(queue, place(), waiting);
}

static void tick(void)
{
    now_ns += SECOND;
    (void)kap_write_queue_tick(queue, now_ns, true);
}

static int64_t waits(void)
{
    struct kap_write_queue_stats st;
    kap_write_queue_stats(queue, &st);
    return st.points;
}

TEST_WITH(a_crash_costs_the_last_moment, set_up_disk, tear_down_disk)
{
    struct kap_write_entry *e = request("c");
    e->has_more = true;
    add("a");
    add("b");
    kap_write_queue_add(queue, e);
    tick();
    add("d");
    restart();
    answers("abc", 204, "");
    assert_int_equal(waits(), 0);
    restart();
    assert_int_equal(kap_write_queue_due(queue), INT64_MAX);
}

TEST_WITH(what_was_taken_does_not_come_again, set_up_disk, tear_down_disk)
{
    add("a");
    add("b");
    add("c");
    tick();
    answers("a", 204, "");
    answers("b", 204, "");
    restart();
    assert_int_equal(waits(), 1);
    answers("c", 204, "");
}

TEST_WITH(behind_a_failure_memory_is_empty, set_up_disk, tear_down_disk)
{
    struct kap_write_queue_stats st;
    add("a");
    answers("a", 503, "");
    for (char c[] = "b"; c[0] < 'k'; c[0]++) {
        add(c);
        tick();
    }
    kap_write_queue_stats(queue, &st);
    assert_int_equal(st.points, 10);
    assert_in_range(st.memory_bytes, 1, 8); /* what is tried again */
    answers("a", 204, "");
    answers("bcdefghij", 204, "");
    assert_int_equal(count.done, 10);
    add("k");
    answers("k", 204, "");
    assert_int_equal(waits(), 0);
}

TEST_WITH(an_end_saves_all, set_up_disk, tear_down_disk)
{
    struct kap_write_attempt a;
    struct kap_write_entry *e = request("d");
    e->has_more = true;
    add("a");
    add("b");
    answers("a", 0, "");
    now_ns += SECOND;
    assert_true(kap_write_queue_begin_attempt(queue, now_ns, false, &a));
    add("c");
    kap_write_queue_add(queue, e);
    kap_write_queue_abort(queue);
    assert_true(kap_write_queue_save(queue));
    restart();
    answers("abcd", 204, "");
}

TEST_WITH(what_is_on_disk_is_cut_and_refused_as_well, set_up_disk, tear_down_disk)
{
    struct kap_write_queue_stats st;
    add("abcd");
    assert_true(kap_write_queue_save(queue));
    restart();
    answers("abcd", 413, "");
    answers("ab", 204, "");
    answers("cd", 400, "unable to parse");
    kap_write_queue_stats(queue, &st);
    assert_int_equal(st.rejected_on_disk, 2);
    restart();
    assert_int_equal(kap_write_queue_retry_rejected(queue), 2);
    answers("cd", 204, "");
    kap_write_queue_stats(queue, &st);
    assert_int_equal(st.rejected_on_disk, 0);
    assert_int_equal(st.points, 0);
}

#define SECOND_LINE "{\"error\":\"line protocol parsing error\",\"data\":{\"line_number\":2}}"

TEST_WITH(only_the_lines_that_a_refusal_names_are_set_aside, set_up_disk, tear_down_disk)
{
    add("abcdefgh");
    answers("abcdefgh", 413, "");
    answers("abcd", 400, SECOND_LINE);
    answers("acde", 204, "");
    answers("fgh", 400, SECOND_LINE);
    answers("fh", 503, "");
    now_ns += SECOND;
    answers("fh", 204, "");
    assert_int_equal(count.done, 6);
    restart();
    assert_int_equal(kap_write_queue_retry_rejected(queue), 2);
    answers("b", 204, "");
    answers("g", 204, "");
}

TEST_WITH(stored_times_are_sent_in_a_precision_that_all_versions_know, set_up_disk, tear_down_disk)
{
    static const char *const cases[][3] = {
        { "n", "ns", "a v=1 1\n" }, { "u", "ns", "a v=1 1000\n" },        { "ms", "ms", "a v=1 1\n" },
        { "s", "s", "a v=1 1\n" },  { "m", "ns", "a v=1 60000000000\n" }, { "h", "ns", "a v=1 3600000000000\n" }
    };
    for (size_t i = 0; i < KAP_COUNT(cases); i++) {
        struct kap_write_entry *e = request("a");
        e->precision = kap_sym_c(cases[i][0]);
        kap_write_queue_add(queue, e);
        assert_true(kap_write_queue_save(queue));
        restart();
        for (int is_refused = 1; is_refused >= 0;
             is_refused--) { /* A line that was set aside is not converted twice. */
            KAP_AUTO_BUF struct kap_buf lines = { 0 };
            struct kap_write_attempt a;
            assert_true(kap_write_queue_begin_attempt(queue, now_ns, true, &a));
            if (a.is_gzipped)
                unpack(a.lines, &lines);
            STR_EQ(kap_sym_str(a.precision), cases[i][1]);
            STR_EQ(a.is_gzipped ? kap_buf_str(&lines) : a.lines, cases[i][2]);
            kap_write_queue_end_attempt(queue, is_refused ? 400 : 204, 0, KAP_STR(""), now_ns);
            assert_int_equal(kap_write_queue_retry_rejected(queue), is_refused);
        }
    }
}

TEST_WITH(the_oldest_segment_goes_when_the_disk_is_full, set_up_disk, tear_down_disk)
{
    struct kap_write_queue_stats st;
    add("a");
    answers("a", 503, "");
    for (char c[] = "b"; c[0] <= 'z'; c[0]++) {
        add(c);
        tick();
    }
    assert_true(kap_write_queue_drop_segment(queue, "the disk is full"));
    kap_write_queue_stats(queue, &st);
    assert_in_range(st.dropped, 5, 15);
    assert_int_equal(st.points + st.dropped, 26);
    while (kap_write_queue_drop_segment(queue, "the disk is full"))
        continue;
    kap_write_queue_stats(queue, &st);
    assert_int_equal(st.dropped, 26);
    assert_int_equal(count.errors > 0, true);
    add("n");
    now_ns += 20 * SECOND;
    answers("n", 204, "");
}

TEST_WITH(what_is_too_old_goes, set_up_disk, tear_down_disk)
{
    add("a");
    answers("a", 503, "");
    tick();
    add("b");
    tick();
    const int64_t then_ns = now_ns;
    add("c");
    tick();
    assert_int_equal(kap_write_queue_expire(queue, then_ns, "too old"), 2);
    now_ns += 20 * SECOND;
    answers("c", 204, "");
}

/* The next request goes out and gets an answer; the last number that was taken is moved. */
static bool answer_any(uint64_t dice, char *taken)
{
    struct kap_write_attempt a;
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    now_ns += 20 * SECOND;
    if (!kap_write_queue_begin_attempt(queue, now_ns, dice & 4, &a))
        return false;
    if (a.is_gzipped) {
        unpack(a.lines, &lines);
        a.lines = kap_buf_str(&lines);
    }
    const bool is_taken = dice & 1, is_one = a.lines.n == strlen("! v=1 1\n");
    for (const char *at = a.lines.p; is_taken && at < a.lines.p + a.lines.n; at = strchr(at + 1, '\n') + 1) {
        if (*at - ' ' > *taken + 1)
            fail_msg("got %d after %d", *at - ' ', *taken);
        *taken = KAP_MAX(*taken, (char)(*at - ' '));
    }
    kap_write_queue_end_attempt(queue, is_taken ? 204 : dice & 2 && !is_one ? 413 : 503, 0, KAP_STR(""), now_ns);
    return true;
}

/* With any answers and restarts, what comes out is what went in, in its order; only what was cut may come twice. */
TEST_WITH(nothing_is_lost_whatever_happens, set_up_disk, tear_down_disk)
{
    struct kap_random random;
    kap_random_seed(&random, 11);
    for (int round = 0; round < 30; round++) {
        char sent = 0, taken = 0; /* the last of each; letters are numbers here */
        for (int step = 0; step < 200; step++) {
            const uint64_t dice = kap_random_below(&random, 64);
            if (dice % 8 == 0) {
                tick();
            } else if (dice % 8 == 1) {
                assert_true(kap_write_queue_save(queue));
                restart();
            } else if (dice % 8 < 4 && sent < 90) {
                add((char[]){ (char)(' ' + ++sent), 0 });
            } else {
                (void)answer_any(dice / 8, &taken);
            }
        }
        while (answer_any(5, &taken))
            continue;
        assert_int_equal(taken, sent);
        assert_int_equal(waits(), 0);
        kap_write_queue_skip_backoff(queue);
    }
}

int main(void)
{
    kap_log_set_level(KAP_LOG_OFF);
    return run_all_tests(NULL, NULL);
}
