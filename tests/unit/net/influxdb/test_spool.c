#include "net/influxdb/write_queue/spool.h"
#include "base/memory/mem.h"
#include "base/numbers/random.h"
#include "test.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

static char dir[TEMP_PATH_BYTES], *folder;
static const struct kap_spool_names names = { { "one", 3 }, { "d\"b", 3 }, { "", 0 } };

static void clear(void)
{
    KAP_AUTO_FREE char *command = kap_asprintf("rm -rf %s", folder);
    assert_int_equal(system(command), 0);
}

static int set_up(void **state)
{
    assert_non_null(mkdtemp(TEMP_PATH(dir, "kap-spool-XXXXXX")));
    folder = kap_asprintf("%s/q", dir);
    return 0;
}

static int tear_down(void **state)
{
    clear();
    rmdir(dir);
    kap_free(folder);
    return 0;
}

/* Point i is its number. */
static struct kap_seglog_position append(struct kap_spool *s, int64_t i)
{
    char text[64];
    struct kap_error err;
    struct kap_seglog_position at;
    snprintf(text, sizeof text, "record %lld of many", (long long)i);
    const struct kap_spool_record r = { .points = 1,
                                        .raw_bytes = 7,
                                        .first_ns = i,
                                        .last_ns = -i,
                                        .queued_ns = 1000 + i,
                                        .creates_database = i % 2,
                                        .precision = KAP_STR("ms"),
                                        .consistency = KAP_STR("quorum"),
                                        .note = KAP_STR("why"),
                                        .gzipped = kap_str(text) };
    OK(kap_spool_append(s, &r, &at, &err), &err);
    return at;
}

static struct kap_spool *reopen(struct kap_spool *s, size_t segment_bytes)
{
    struct kap_error err;
    kap_spool_close(s);
    OK(kap_spool_open(folder, segment_bytes, NULL, &s, &err), &err);
    return s;
}

/* The numbers of all that is needed, "0 1 2 ". */
static void holds(struct kap_spool *s, const char *want)
{
    KAP_AUTO_BUF struct kap_buf got = { 0 };
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_spool_record r;
    for (struct kap_seglog_position at = kap_spool_head(s); kap_spool_read(s, &at, kap_spool_tail(s), &text, &r);)
        kap_buf_addf(&got, "%lld ", (long long)r.first_ns);
    assert_string_equal(got.n ? got.p : "", want);
}

TEST(records_come_back_as_they_were)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_spool_record r;
    struct kap_spool *s = kap_spool_new(folder, &names, 1 << 20);
    holds(s, "");
    append(s, 0);
    append(s, 1);
    s = reopen(s, 1 << 20);
    struct kap_seglog_position at = kap_spool_head(s);
    assert_true(kap_spool_read(s, &at, kap_spool_tail(s), &text, &r));
    assert_true(kap_spool_read(s, &at, kap_spool_tail(s), &text, &r));
    assert_int_equal(r.points, 1);
    assert_int_equal(r.raw_bytes, 7);
    assert_int_equal(r.last_ns, -1);
    assert_int_equal(r.queued_ns, 1001);
    assert_true(r.creates_database);
    STR_EQ(r.precision, "ms");
    STR_EQ(r.consistency, "quorum");
    STR_EQ(r.note, "why");
    STR_EQ(r.gzipped, "record 1 of many");
    STR_EQ(kap_spool_names(s).db, "d\"b");
    kap_spool_close(s);
    clear();
}

TEST(what_is_done_stays_done)
{
    struct kap_spool_stats f;
    struct kap_spool *s = kap_spool_new(folder, &names, 200); /* a record or two for each segment */
    for (int i = 0; i < 10; i++)
        append(s, i);
    kap_spool_stats(s, &f);
    assert_int_equal(f.points, 10);
    assert_int_equal(f.oldest_ns, 1000);
    const struct kap_seglog_position seven = append(s, 10);
    kap_spool_release(s, seven);
    holds(s, "10 ");
    s = reopen(s, 200);
    holds(s, "10 ");
    kap_spool_stats(s, &f);
    assert_int_equal(f.points, 1);
    kap_spool_release(s, kap_spool_tail(s));
    kap_spool_close(s);
    for (int i = 11; i < 20; i++) { /* each process finds what the one before left, and no more */
        struct kap_error err;
        if (kap_spool_open(folder, 200, NULL, &s, &err) != KAP_OK)
            s = kap_spool_new(folder, &names, 200);
        char want[16];
        append(s, i);
        snprintf(want, sizeof want, "%d ", i);
        holds(s, want);
        s = reopen(s, 200);
        holds(s, want);
        kap_spool_release(s, kap_spool_tail(s));
        kap_spool_close(s);
    }
    clear();
}

static char *only_segment(void)
{
    return kap_asprintf("%s/0000000000000001.seg", folder);
}

/* A crash may leave any part of what was being written. */
TEST(a_record_that_was_cut_short_is_not_there)
{
    struct kap_spool *s = kap_spool_new(folder, &names, 1 << 20);
    append(s, 0);
    const uint64_t last = append(s, 1).offset;
    const uint64_t end = kap_spool_tail(s).offset;
    kap_spool_close(s);
    KAP_AUTO_FREE char *path = only_segment();
    for (uint64_t n = end - 1; n >= last; n--) {
        assert_int_equal(truncate(path, (off_t)n), 0);
        struct kap_spool_stats f;
        s = reopen(NULL, 1 << 20);
        holds(s, "0 ");
        kap_spool_stats(s, &f);
        assert_int_equal(f.damaged_bytes, 0);
        assert_int_equal(f.points, 1);
        append(s, 2);
        holds(s, "0 2 ");
        kap_spool_close(s);
        KAP_AUTO_FREE char *second = kap_asprintf("%s/0000000000000002.seg", folder);
        unlink(second);
    }
    clear();
}

/* Each bit of a file, one after the other: the others' records are there. */
TEST(damage_costs_one_record)
{
    struct kap_spool *s = kap_spool_new(folder, &names, 1 << 20);
    const uint64_t places[] = { append(s, 0).offset, append(s, 1).offset, append(s, 2).offset,
                                kap_spool_tail(s).offset };
    kap_spool_close(s);
    KAP_AUTO_FREE char *path = only_segment();
    const int fd = open(path, O_RDWR);
    for (uint64_t at = 0; at < places[3]; at++) {
        char c, bad;
        assert_int_equal(pread(fd, &c, 1, (off_t)at), 1);
        bad = (char)(c ^ (1 << at % 8));
        assert_int_equal(pwrite(fd, &bad, 1, (off_t)at), 1);
        if (at < places[0]) { /* the head: it may name another queue, or none */
            if (kap_spool_open(folder, 1 << 20, NULL, &s, NULL) == KAP_OK) {
                holds(s, "0 1 2 ");
                kap_spool_close(s);
            }
        } else {
            s = reopen(NULL, 1 << 20);
            holds(s, at < places[1] ? "1 2 " : at < places[2] ? "0 2 " : "0 1 ");
            kap_spool_close(s);
        }
        assert_int_equal(ftruncate(fd, (off_t)places[3]), 0);
        assert_int_equal(pwrite(fd, &c, 1, (off_t)at), 1);
        if (at >= places[2]) { /* a last record that cannot be read is cut off */
            close(fd);
            break;
        }
    }
    clear();
}

TEST(a_later_format_is_left_alone)
{
    struct kap_error err;
    struct kap_spool *s = kap_spool_new(folder, &names, 1 << 20);
    append(s, 0);
    kap_spool_close(s);
    KAP_AUTO_FREE char *path = only_segment();
    const int fd = open(path, O_WRONLY);
    assert_int_equal(pwrite(fd, "\2", 1, 8), 1);
    close(fd);
    assert_int_equal(kap_spool_open(folder, 1 << 20, NULL, &s, &err), KAP_EINVAL);
    assert_non_null(strstr(err.msg, "later version"));
    assert_int_equal(access(path, F_OK), 0);
    clear();
}

/* The disk was full, or the server was killed, when the only segment began. */
TEST(a_segment_without_a_whole_head_is_no_obstacle)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error err;
    struct kap_spool *s = kap_spool_new(folder, &names, 1 << 20);
    append(s, 0);
    kap_spool_close(s);
    KAP_AUTO_FREE char *path = only_segment();
    for (off_t bytes = 0; bytes < 60; bytes += 19) {
        assert_int_equal(truncate(path, bytes), 0);
        assert_int_equal(kap_spool_open(folder, 1 << 20, &names, &s, &err), KAP_ENOTFOUND);
        s = kap_spool_new(folder, &names, 1 << 20);
        append(s, 1);
        s = reopen(s, 1 << 20);
        holds(s, "1 ");
        kap_spool_close(s);
    }
    const int fd = open(path, O_WRONLY); /* the head is damaged, and what follows is not */
    assert_int_equal(pwrite(fd, "?", 1, 0), 1);
    close(fd);
    assert_int_equal(kap_spool_open(folder, 1 << 20, NULL, &s, &err), KAP_EIO);
    OK(kap_spool_open(folder, 1 << 20, &names, &s, &err), &err);
    holds(s, "1 ");
    assert_true(kap_str_eq(kap_spool_names(s).db, names.db));
    append(s, 2);
    holds(s, "1 2 ");
    kap_spool_close(s);
    clear();
}

/* Against a list, with restarts in between. */
TEST(any_order_of_work_gives_what_a_list_gives)
{
    struct kap_random random;
    kap_random_seed(&random, 7);
    for (int round = 0; round < 20; round++) {
        const size_t segment_bytes = 100 + kap_random_below(&random, 2000);
        struct kap_seglog_position places[200];
        int64_t first = 0, n = 0;
        struct kap_spool *s = kap_spool_new(folder, &names, segment_bytes);
        for (int step = 0; step < 150; step++) {
            KAP_AUTO_BUF struct kap_buf want = { 0 };
            switch (kap_random_below(&random, 6)) {
            case 0:
                if (first < n) {
                    first += 1 + (int64_t)kap_random_below(&random, (uint64_t)(n - first));
                    kap_spool_release(s, first < n ? places[first] : kap_spool_tail(s));
                }
                break;
            case 1:
                if (first < n)
                    s = reopen(s, segment_bytes);
                break;
            default: places[n] = append(s, n); n++;
            }
            for (int64_t i = first; i < n; i++)
                kap_buf_addf(&want, "%lld ", (long long)i);
            holds(s, want.n ? want.p : "");
            struct kap_spool_stats f;
            kap_spool_stats(s, &f);
            assert_int_equal(f.points, n - first);
        }
        kap_spool_close(s);
        clear();
    }
}

int main(void)
{
    return run_all_tests(set_up, tear_down);
}
