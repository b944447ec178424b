#include "storage/alert_db.h"

#include "dir.h"
#include "seeded.h"
#include "storage/blob_compression.h"
#include <sqlite3.h>

static char seen[4096];

static void add(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
static void add(const char *fmt, ...)
{
    const size_t n = strlen(seen);
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(seen + n, sizeof seen - n, fmt, ap);
    va_end(ap);
}

static void event(void *ctx, struct kap_alert_key key, struct kap_str meta, struct kap_str blob,
                  const struct kap_str *handlers, size_t nhandlers)
{
    add("event %llu %.*s %.*s:", (unsigned long long)key.lo, KAP_STR_ARG(meta), KAP_STR_ARG(blob));
    for (size_t i = 0; i < nhandlers; i++)
        add(" %.*s", KAP_STR_ARG(handlers[i]));
    add("\n");
}

static void topic_state(void *ctx, struct kap_str name, struct kap_str id, uint64_t stamp, struct kap_str blob)
{
    add("state %.*s %.*s %llu %.*s\n", KAP_STR_ARG(name), KAP_STR_ARG(id), (unsigned long long)stamp,
        KAP_STR_ARG(blob));
}

static void dead(void *ctx, const struct kap_alert_dead *letter)
{
    add("dead %llu %lld %.*s %.*s %.*s\n", (unsigned long long)letter->id, (long long)letter->time_ns,
        KAP_STR_ARG(letter->handler), KAP_STR_ARG(letter->error), KAP_STR_ARG(letter->blob));
}

static const struct kap_alert_db_loader loader = { .event = event, .state = topic_state, .dead = dead };

static struct kap_alert_db *open_db(void)
{
    struct kap_error err;
    struct kap_alert_db *db;
    assert_int_equal(kap_alert_db_open(test_dir, &db, &err), KAP_OK);
    return db;
}

static void load(struct kap_alert_db *db)
{
    struct kap_error err;
    seen[0] = '\0';
    assert_int_equal(kap_alert_db_load(db, &loader, &err), KAP_OK);
}

static const struct kap_str two[] = { { "h1", 2 }, { "h2", 2 } };

static struct kap_alert_key key(uint64_t lo)
{
    return (struct kap_alert_key){ UINT64_MAX, lo };
}

static int64_t now(void)
{
    struct timespec t;
    clock_gettime(CLOCK_REALTIME, &t);
    return t.tv_sec * 1000000000L + t.tv_nsec;
}

TEST_WITH(test_an_event_lives_until_it_is_complete, make_test_dir, drop_test_dir)
{
    struct kap_alert_db *db = open_db();
    kap_alert_db_put_event(db, key(1), KAP_STR("m1"), KAP_STR("b1"), two, 2, NULL, NULL, 0);
    kap_alert_db_put_event(db, key(2), KAP_STR("m2"), KAP_STR("b2"), two, 0, NULL, NULL, 0);
    kap_alert_db_mark_done(db, key(1), two[0], now(), NULL, NULL, 0);
    kap_alert_db_close(db);
    db = open_db();
    load(db);
    assert_string_equal(seen, "event 1 m1 b1: h2\nevent 2 m2 b2:\n");
    kap_alert_db_mark_done(db, key(1), two[1], now(), NULL, NULL, 0);
    kap_alert_db_drop(db, key(1), true);
    load(db);
    assert_string_equal(seen, "event 2 m2 b2:\n");
    kap_alert_db_close(db);
}

TEST_WITH(test_a_mark_may_come_before_its_event, make_test_dir, drop_test_dir)
{
    struct kap_alert_db *db = open_db();
    kap_alert_db_mark_done(db, key(1), two[0], now(), NULL, NULL, 0);
    kap_alert_db_put_event(db, key(1), KAP_STR("m1"), KAP_STR("b1"), two, 2, NULL, NULL, 0);
    load(db);
    assert_string_equal(seen, "event 1 m1 b1: h2\n");
    kap_alert_db_put_event(db, key(1), KAP_STR("m9"), KAP_STR("b9"), two + 1, 1, NULL, NULL, 0);
    load(db);
    assert_string_equal(seen, "event 1 m9 b9: h2\n");
    kap_alert_db_close(db);
}

/* What is undone before its turn to be written leaves nothing, and what came later is undone as well. */
static void events_that_end(bool written)
{
    struct kap_alert_db *db = open_db();
    struct kap_error err;
    for (uint64_t i = 1; i <= 4; i++) {
        kap_alert_db_put_event(db, key(i), KAP_STR("m"), KAP_STR("b"), two, 2, NULL, NULL, 0);
        if (written)
            assert_int_equal(kap_alert_db_flush(db, &err), KAP_OK);
    }
    kap_alert_db_put_event(db, key(2), KAP_STR("m2"), KAP_STR("b2"), two, 1, NULL, NULL, 0);
    kap_alert_db_put_event(db, key(4), KAP_STR("m4"), KAP_STR("b4"), two, 1, NULL, NULL, 0);
    kap_alert_db_mark_done(db, key(3), two[0], now(), NULL, NULL, 0);
    kap_alert_db_drop(db, key(1), false);
    kap_alert_db_drop(db, key(2), false);
    kap_alert_db_drop(db, key(3), true);
    load(db);
    assert_string_equal(seen, "event 4 m4 b4: h1\n");
    kap_alert_db_drop(db, key(4), true);
    kap_alert_db_put_event(db, key(5), KAP_STR("m"), KAP_STR("b"), two, 2, NULL, NULL, 0);
    if (written)
        load(db);
    kap_alert_db_mark_done(db, key(5), two[0], now(), NULL, NULL, 0);
    kap_alert_db_mark_done(db, key(5), two[1], now(), NULL, NULL, 0);
    if (written)
        load(db);
    kap_alert_db_drop(db, key(5), true);
    load(db);
    assert_string_equal(seen, "");
    kap_alert_db_put_event(db, key(6), KAP_STR("m"), KAP_STR("b"), two, 2, NULL, NULL, 0);
    kap_alert_db_mark_done(db, key(6), two[0], now(), NULL, NULL, 0);
    kap_alert_db_drop(db, key(6), true);
    kap_alert_db_close(db);
    db = open_db(); /* a place that is free again brings no deliveries of who had it before */
    kap_alert_db_put_event(db, key(7), KAP_STR("m"), KAP_STR("b"), two, 2, NULL, NULL, 0);
    load(db);
    assert_string_equal(seen, "event 7 m b: h1 h2\n");
    kap_alert_db_close(db);
}

TEST_WITH(test_events_that_end_early, make_test_dir, drop_test_dir)
{
    events_that_end(false);
}

TEST_WITH(test_events_that_end_late, make_test_dir, drop_test_dir)
{
    events_that_end(true);
}

/* Its row changes after it came to the file, before, or both. */
TEST_WITH(test_events_that_change_go, make_test_dir, drop_test_dir)
{
    struct kap_alert_db *db = open_db();
    for (unsigned i = 0; i < 8; i++) {
        for (unsigned change = 0; change < 3; change++) {
            kap_alert_db_put_event(db, key(i), KAP_STR("m"), KAP_STR("b"), two, 2, NULL, NULL, 0);
            if (i >> change & 1)
                load(db);
        }
        kap_alert_db_drop(db, key(i), i % 2);
    }
    load(db);
    assert_string_equal(seen, "");
    kap_alert_db_close(db);
}

TEST_WITH(test_dead_letters_stay_until_they_are_dropped, make_test_dir, drop_test_dir)
{
    struct kap_alert_db *db = open_db();
    struct kap_error err;
    for (uint64_t i = 1; i <= 2; i++) {
        const struct kap_alert_dead letter = {
            .id = i, .time_ns = 5, .handler = KAP_STR("h"), .error = KAP_STR("e"), .blob = KAP_STR("b")
        };
        kap_alert_db_put_dead(db, &letter);
    }
    kap_alert_db_close(db);
    db = open_db();
    KAP_AUTO_BUF struct kap_buf blob = { 0 };
    assert_int_equal(kap_alert_db_read_dead_event(db, 2, &blob, &err), KAP_OK);
    assert_string_equal(blob.p, "b");
    kap_alert_db_drop_dead(db, 1);
    assert_int_equal(kap_alert_db_read_dead_event(db, 1, &blob, &err), KAP_ENOTFOUND);
    load(db);
    assert_non_null(strstr(seen, "dead 2 5 h e b\n"));
    assert_null(strstr(seen, "dead 1"));
    kap_alert_db_drop_dead(db, 2);
    kap_alert_db_close(db);
}

/* As version 2 of its schema had it. */
TEST_WITH(test_older_files, make_test_dir, drop_test_dir)
{
    char path[256];
    sqlite3 *old;
    snprintf(path, sizeof path, "%s/alert.db", test_dir);
    assert_int_equal(sqlite3_open(path, &old), SQLITE_OK);
    const char *const sql =
        "CREATE TABLE event (place INTEGER PRIMARY KEY, hi INTEGER NOT NULL, lo INTEGER NOT NULL,"
        " meta BLOB NOT NULL, blob BLOB NOT NULL, handlers BLOB NOT NULL);"
        "CREATE TABLE delivered (place INTEGER NOT NULL, handler TEXT NOT NULL,"
        " PRIMARY KEY (place, handler)) WITHOUT ROWID;"
        "CREATE TABLE mark (seq INTEGER PRIMARY KEY, hi INTEGER NOT NULL, lo INTEGER NOT NULL,"
        " handler TEXT NOT NULL, time INTEGER NOT NULL);"
        "CREATE UNIQUE INDEX mark_key ON mark (hi, lo, handler);"
        "CREATE TABLE topic (name TEXT PRIMARY KEY, dropped INTEGER NOT NULL) WITHOUT ROWID;"
        "CREATE TABLE state (topic TEXT NOT NULL, id TEXT NOT NULL, stamp INTEGER NOT NULL, blob BLOB NOT NULL,"
        " PRIMARY KEY (topic, id)) WITHOUT ROWID;"
        "CREATE TABLE dead (id INTEGER PRIMARY KEY, time INTEGER NOT NULL, handler TEXT NOT NULL,"
        " error TEXT NOT NULL, blob BLOB NOT NULL);"
        "INSERT INTO event VALUES (3, -1, 1, 'm', 'b', x'683100683200683300');"
        "INSERT INTO delivered VALUES (3, 'h1'), (3, 'h2');"
        "INSERT INTO mark VALUES (1, -1, 8, 'all', 1e18 * 9), (2, -1, 1, 'h1', 1e18 * 9), (5, -1, 9, 'all', 1e18 * 9);"
        "PRAGMA user_version = 2";
    assert_int_equal(sqlite3_exec(old, sql, NULL, NULL, NULL), SQLITE_OK);
    sqlite3_close(old);
    struct kap_alert_db *db = open_db();
    load(db);
    assert_string_equal(seen, "event 1 m b: h3\n");
    kap_alert_db_drop(db, key(1), true);
    load(db);
    assert_string_equal(seen, "");
    kap_alert_db_close(db);
}

TEST_WITH(test_topic_states, make_test_dir, drop_test_dir)
{
    struct kap_alert_db *db = open_db();
    kap_alert_db_put_state(db, KAP_STR("t1"), KAP_STR("b"), 1, KAP_STR("x"));
    kap_alert_db_put_state(db, KAP_STR("t1"), KAP_STR("a"), 2, KAP_STR("y"));
    kap_alert_db_put_state(db, KAP_STR("t2"), KAP_STR("a"), 3, KAP_STR("z"));
    kap_alert_db_put_state(db, KAP_STR("t1"), KAP_STR("b"), 4, KAP_STR("w"));
    load(db);
    assert_string_equal(seen, "state t1 a 2 y\nstate t1 b 4 w\nstate t2 a 3 z\n");
    kap_alert_db_drop_topic(db, KAP_STR("t1"));
    load(db);
    assert_string_equal(seen, "state t2 a 3 z\n");
    /* Queued states are sorted, but stay on their side of the deletion of their topic. */
    kap_alert_db_put_state(db, KAP_STR("t2"), KAP_STR("c"), 5, KAP_STR("v"));
    kap_alert_db_drop_topic(db, KAP_STR("t2"));
    kap_alert_db_put_state(db, KAP_STR("t2"), KAP_STR("b"), 6, KAP_STR("u"));
    load(db);
    assert_string_equal(seen, "state t2 b 6 u\n");
    kap_alert_db_close(db);
}

/* --- Updates --- */

enum { MODEL_STATES = 6 };

/* The latest version of each state, which is a letter for its shape and one for its update. Without a stamp the state
 * does not exist. */
struct model {
    struct model_state {
        uint64_t stamp;
        char blob[2];
    } v[MODEL_STATES];
    size_t nloaded;
};

static struct kap_str get_model_topic(size_t i)
{
    return i % 2 ? KAP_STR("odd") : KAP_STR("even");
}

static bool replace_second_letter(struct kap_str blob, struct kap_str update, struct kap_buf *out)
{
    kap_buf_addc(out, blob.p[0]);
    kap_buf_add(out, update);
    return true;
}

static void compare_with_model(void *ctx, struct kap_str topic, struct kap_str id, uint64_t stamp, struct kap_str blob)
{
    struct model *m = ctx;
    if (topic.n == 0)
        return;
    const struct model_state *s = &m->v[id.p[0] - '0'];
    assert_int_equal(stamp, s->stamp);
    assert_true(kap_str_eq(blob, kap_strn(s->blob, sizeof s->blob)));
    m->nloaded++;
}

static void check_model(struct kap_alert_db *db, struct model *m)
{
    const struct kap_alert_db_loader comparer = { .state = compare_with_model,
                                                  .apply_update = replace_second_letter,
                                                  .ctx = m };
    struct kap_error err;
    m->nloaded = 0;
    assert_int_equal(kap_alert_db_load(db, &comparer, &err), KAP_OK);
    for (size_t i = 0; i < MODEL_STATES; i++)
        m->nloaded -= m->v[i].stamp != 0;
    assert_int_equal(m->nloaded, 0);
}

/* Makes one random change to the database and the model. Most are updates, and shapes often come back. */
static void change_model(struct kap_alert_db *db, struct model *m, struct kap_random *r, uint64_t stamp)
{
    const size_t i = kap_random_below(r, MODEL_STATES), action = kap_random_below(r, 40);
    struct model_state *s = &m->v[i];
    const struct kap_state_version v = { get_model_topic(i), kap_strn(&"012345"[i], 1), stamp,
                                         kap_strn(s->blob, sizeof s->blob) };
    if (action == 0) {
        kap_alert_db_drop_topic(db, v.topic);
        for (size_t k = i % 2; k < MODEL_STATES; k += 2)
            m->v[k].stamp = 0;
    } else if (action < 3) {
        kap_alert_db_drop_state(db, v.topic, v.id);
        s->stamp = 0;
    } else if (action < 12) {
        kap_alert_db_put_state(db, KAP_STR(""), KAP_STR(""), 0, KAP_STR("position"));
    } else {
        s->stamp = stamp;
        s->blob[0] = (char)(action < 16 ? 'B' : 'A');
        s->blob[1] = (char)('a' + kap_random_below(r, 3));
        if (action % 13 == 0)
            kap_alert_db_put_state(db, v.topic, v.id, stamp, v.blob);
        else
            kap_alert_db_update_state(db, &v, (uint64_t)s->blob[0], kap_strn(s->blob + 1, 1));
    }
}

static int64_t count_batches(void)
{
    char path[512];
    sqlite3 *db;
    sqlite3_stmt *count;
    snprintf(path, sizeof path, "%s/alert.db", test_dir);
    assert_int_equal(sqlite3_open(path, &db), SQLITE_OK);
    assert_int_equal(sqlite3_prepare_v2(db, "SELECT count(*) FROM batch", -1, &count, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_step(count), SQLITE_ROW);
    const int64_t n = sqlite3_column_int64(count, 0);
    sqlite3_finalize(count);
    sqlite3_close(db);
    return n;
}

static void check_random_updates(struct kap_random *r)
{
    struct model m = { 0 };
    struct kap_alert_db *db = open_db();
    kap_alert_db_drop_topic(db, get_model_topic(0));
    kap_alert_db_drop_topic(db, get_model_topic(1));
    for (uint64_t stamp = 1; stamp <= 400; stamp++) {
        if (stamp == 1 || kap_random_below(r, 50) == 0)
            check_model(db, &m);
        change_model(db, &m, r, stamp);
    }
    kap_alert_db_close(db);
    assert_in_range(count_batches(), 0, MODEL_STATES);
    db = open_db();
    check_model(db, &m);
    kap_alert_db_close(db);
}

TEST_WITH(test_updates_give_the_latest_states_and_leave_no_outdated_batch, make_test_dir, drop_test_dir)
{
    for_seeds(10, check_random_updates);
}

static void repeat_update(struct kap_alert_db *db, int times)
{
    struct kap_error err;
    for (int i = 0; i < times; i++) {
        kap_alert_db_update_state(db, &(struct kap_state_version){ KAP_STR("t"), KAP_STR("id"), 1, KAP_STR("Aa") }, 'A',
                                  KAP_STR("a"));
        kap_alert_db_put_state(db, KAP_STR(""), KAP_STR(""), 0, KAP_STR("position"));
        assert_int_equal(kap_alert_db_flush(db, &err), KAP_OK);
    }
}

TEST_WITH(test_an_outdated_batch_does_not_wait_for_the_database, make_test_dir, drop_test_dir)
{
    struct kap_alert_db *db = open_db();
    repeat_update(db, 2);
    const double usage = kap_alert_db_queue_usage(db);
    repeat_update(db, 10);
    assert_true(kap_alert_db_queue_usage(db) <= usage);
    kap_alert_db_close(db);
    assert_int_equal(count_batches(), 1);
}

static void check_compression(struct kap_random *r)
{
    KAP_AUTO_BUF struct kap_buf blob = { 0 }, compressed = { 0 }, expanded = { 0 };
    const size_t n = kap_random_below(r, 3000), nletters = 1 + kap_random_below(r, 2) * 255;
    kap_buf_adds(&blob, ONE_OF(r, "x", "\x89LZ4blob"));
    while (blob.n < n)
        kap_buf_addc(&blob, (char)kap_random_below(r, nletters));
    const struct kap_str stored = kap_blob_compress(kap_buf_str(&blob), &compressed);
    assert_true(kap_str_eq(kap_blob_expand(stored, &expanded), kap_buf_str(&blob)));
    if (n < 1000 || nletters > 1)
        return;
    assert_in_range(stored.n, 1, 100);
    assert_int_equal(kap_blob_expand(kap_strn(stored.p, stored.n - 1), &expanded).n, 0);
}

TEST(test_any_blob_comes_back_from_its_stored_form)
{
    for_seeds(200, check_compression);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
