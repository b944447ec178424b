#include "seeded.h"

#include "base/daemon/problems.h"
#include "base/data/binary.h"
#include "base/encoding/snappy.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/version.h"
#include "stream/engine/engine.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/instance.h"
#include "tasks/checkpoints/checkpoint.h"
#include "tasks/failing.h"
#include "tasks/task.h"

#include <dirent.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

static bool changed; /* result of the latest read */
static char dir[TEMP_PATH_BYTES];

static int remove_all(const char *path)
{
    KAP_AUTO_FREE char *command = kap_asprintf("rm -rf '%s'", path);
    return system(command); /* NOLINT: a path of this test */
}

static int make_dir(void **state)
{
    TEMP_PATH(dir, "kap-test-checkpoint-XXXXXX");
    return mkdtemp(dir) ? 0 : -1;
}

static int drop_dir(void **state)
{
    return remove_all(dir);
}

#define POSITION_NS INT64_C(1700000000123456789)

static void put(const char *task, uint64_t graph, struct kap_str state)
{
    struct kap_error err;
    KAP_AUTO_FREE char *temporary = NULL;
    OK(kap_checkpoint_write(dir, kap_str(task), graph, state, POSITION_NS, &temporary, &err), &err);
    OK(kap_checkpoint_commit(dir, kap_str(task), temporary, &err), &err);
}

static size_t count_files(void)
{
    size_t n = 0;
    DIR *d = opendir(dir);
    for (const struct dirent *e; (e = readdir(d));)
        n += e->d_name[0] != '.';
    closedir(d);
    return n;
}

/* --- the files --- */

enum { MANY = KAP_CHECKPOINT_FEW + 1 };

/* The tasks are "a", "b", and so on. Their states are different beginnings of `text`. */
static void save_and_check_round(struct kap_checkpoint_spares *spares, size_t n, const char *text)
{
    struct kap_error err;
    char *temporaries[MANY];
    for (size_t i = 0; i < n; i++) {
        struct kap_checkpoint_writer *w;
        const char id[] = { (char)('a' + i), '\0' };
        OK(kap_checkpoint_begin(dir, kap_str(id), 1, spares, &w, &err), &err);
        OK(kap_checkpoint_add(w, kap_strn(text, strlen(text) - i), &err), &err);
        OK(kap_checkpoint_end(w, POSITION_NS, &temporaries[i], &err), &err);
    }
    OK(kap_checkpoint_sync(temporaries, n, spares, &err), &err);
    for (size_t i = 0; i < n; i++) {
        KAP_AUTO_BUF struct kap_buf state = { 0 };
        const char id[] = { (char)('a' + i), '\0' };
        OK(kap_checkpoint_exchange(dir, kap_str(id), temporaries[i], spares, &err), &err);
        OK(kap_checkpoint_read(dir, kap_str(id), 1, &state, &changed, &err), &err);
        assert_true(kap_str_eq(kap_buf_str(&state), kap_strn(text, strlen(text) - i)));
        kap_free(temporaries[i]);
    }
}

TEST_WITH(a_replaced_file_is_used_again_only_after_a_sync_and_without_other_links, make_dir, drop_dir)
{
    struct kap_checkpoint_spares spares = { 0 };
    KAP_AUTO_FREE char *first = kap_asprintf("%s/a.checkpoint", dir), *copy = kap_asprintf("%s/.copy", dir);
    struct stat before, after;
    save_and_check_round(&spares, MANY, "the state of the first round");
    assert_int_equal(link(first, copy), 0);
    assert_int_equal(stat(copy, &before), 0);
    save_and_check_round(&spares, MANY, "the second one");
    save_and_check_round(&spares, 1, "this round syncs only its own file");
    assert_int_equal(count_files(), 2 * MANY);
    save_and_check_round(&spares, MANY, "this round needs new files");
    assert_int_equal(count_files(), 3 * MANY);
    save_and_check_round(&spares, MANY, "shorter state");
    save_and_check_round(&spares, MANY, "a state that is longer than the one in the spare file");
    assert_int_equal(count_files(), 3 * MANY);
    assert_int_equal(stat(copy, &after), 0);
    assert_int_equal(after.st_size, before.st_size);
    kap_checkpoint_remove_spares(&spares);
    assert_int_equal(count_files(), MANY);
}

TEST_WITH(state_comes_back_whatever_the_task_is_called, make_dir, drop_dir)
{
    char long_name[400];
    memset(long_name, 'x', sizeof long_name - 1);
    long_name[sizeof long_name - 1] = '\0';
    const char *names[] = { "cpu", "..", ".", "a.b", "\xe6\x97\xa5\xe6\x9c\xac", "CPU", long_name };
    for (size_t i = 0; i < KAP_COUNT(names); i++) {
        KAP_AUTO_FREE char *state = kap_asprintf("state %zu\n{}\n", i);
        put(names[i], 7, kap_str(state));
    }
    assert_int_equal(count_files(), KAP_COUNT(names));
    for (size_t i = 0; i < KAP_COUNT(names); i++) {
        KAP_AUTO_FREE char *want = kap_asprintf("state %zu\n{}\n", i);
        KAP_AUTO_BUF struct kap_buf got = { 0 };
        struct kap_error err;
        OK(kap_checkpoint_read(dir, kap_str(names[i]), 7, &got, &changed, &err), &err);
        STR_EQ(kap_buf_str(&got), want);
        kap_checkpoint_remove(dir, kap_str(names[i]));
        assert_int_equal(kap_checkpoint_read(dir, kap_str(names[i]), 7, &got, &changed, &err), KAP_ENOTFOUND);
    }
    assert_int_equal(count_files(), 0);
}

TEST_WITH(a_new_state_replaces_the_old_one_or_leaves_it, make_dir, drop_dir)
{
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf got = { 0 };
    KAP_AUTO_FREE char *temporary = NULL;
    put("a", 7, KAP_STR("old"));
    OK(kap_checkpoint_write(dir, KAP_STR("a"), 7, KAP_STR("half"), 0, &temporary, &err), &err);
    OK(kap_checkpoint_read(dir, KAP_STR("a"), 7, &got, &changed, &err), &err);
    STR_EQ(kap_buf_str(&got), "old");
    kap_checkpoint_abandon(temporary);
    put("a", 7, KAP_STR("new"));
    kap_buf_reset(&got);
    OK(kap_checkpoint_read(dir, KAP_STR("a"), 7, &got, &changed, &err), &err);
    STR_EQ(kap_buf_str(&got), "new");
    assert_int_equal(count_files(), 1);
}

TEST_WITH(what_does_not_fit_is_refused, make_dir, drop_dir)
{
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf got = { 0 };
    put("a", 7, KAP_STR("state"));
    OK(kap_checkpoint_read(dir, KAP_STR("a"), 7, &got, &changed, &err), &err);
    assert_false(changed);
    kap_buf_reset(&got);
    OK(kap_checkpoint_read(dir, KAP_STR("a"), 8, &got, &changed, &err), &err);
    assert_true(changed);
    kap_buf_reset(&got);
    KAP_AUTO_FREE char *of_a = kap_asprintf("%s/a.checkpoint", dir);
    KAP_AUTO_FREE char *of_b = kap_asprintf("%s/b.checkpoint", dir);
    assert_int_equal(rename(of_a, of_b), 0);
    FAILS(kap_checkpoint_read(dir, KAP_STR("b"), 7, &got, &changed, &err), &err, "it is of another task");
    assert_int_equal(got.n, 0);
}

/* Every cut and every changed bit is found. */
TEST_WITH(damage_is_refused, make_dir, drop_dir)
{
    char whole[512], path[128];
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf got = { 0 };
    put("a", 7, KAP_STR("some state of a task"));
    snprintf(path, sizeof path, "%s/a.checkpoint", dir);
    FILE *f = fopen(path, "rb");
    const size_t n = fread(whole, 1, sizeof whole, f);
    fclose(f);
    for (size_t i = 0; i < 2 * n; i++) {
        const size_t at = i / 2;
        const bool cut = i % 2 == 0;
        whole[at] ^= cut ? 0 : 4;
        f = fopen(path, "wb");
        assert_int_equal(fwrite(whole, 1, cut ? at : n, f), cut ? at : n);
        fclose(f);
        whole[at] ^= cut ? 0 : 4;
        const enum kap_status st = kap_checkpoint_read(dir, KAP_STR("a"), 7, &got, &changed, &err);
        /* the writer's version is for people, and a changed name of a key is no key */
        const char *version = memmem(whole, n, "\"version\":\"" KAP_VERSION, sizeof "\"version\":\"" KAP_VERSION - 1);
        const size_t from = (size_t)(version - whole);
        const bool reported_only = !cut && at >= from && at < from + sizeof "\"version\":\"" KAP_VERSION;
        int64_t position_ns = 0;
        (void)kap_checkpoint_position(dir, KAP_STR("a"), &position_ns);
        assert_true(position_ns == POSITION_NS || position_ns == 0);
        /* of another graph: the nodes themselves compare */
        if (!reported_only && st != KAP_EINVAL && !(st == KAP_OK && changed))
            fail_msg("%s at %zu was taken", cut ? "cut" : "bit", at);
        kap_buf_reset(&got);
    }
}

/* The sizes lie around the multiples of a block, and the pieces end anywhere. */
static void check_large_state(struct kap_random *r)
{
    enum { BLOCK = 256 << 10 };
    KAP_AUTO_BUF struct kap_buf state = { 0 }, got = { 0 };
    KAP_AUTO_FREE char *temporary = NULL, *path = kap_asprintf("%s/a.checkpoint", dir);
    struct kap_checkpoint_writer *w;
    struct kap_error err;
    const size_t blocks = 1 + kap_random_below(r, 3), size = blocks * BLOCK - 1 + kap_random_below(r, 3);
    while (state.n < size)
        kap_buf_addf(&state, "dc=east,role=database,host=%d", (int)kap_random_below(r, 100));
    state.n = size;
    OK(kap_checkpoint_begin(dir, KAP_STR("a"), 7, NULL, &w, &err), &err);
    for (size_t at = 0, n; at < size; at += n) {
        n = kap_random_below(r, size - at + 1);
        OK(kap_checkpoint_add(w, kap_strn(state.p + at, n), &err), &err);
    }
    OK(kap_checkpoint_end(w, POSITION_NS, &temporary, &err), &err);
    OK(kap_checkpoint_rename(dir, KAP_STR("a"), temporary, &err), &err);
    OK(kap_checkpoint_read(dir, KAP_STR("a"), 7, &got, &changed, &err), &err);
    assert_true(kap_str_eq(kap_buf_str(&got), kap_buf_str(&state)));
    assert_in_range(kap_checkpoint_bytes(dir, KAP_STR("a")), size, size + 512);
    FILE *f = fopen(path, "r+b");
    assert_true(f && fseek(f, 0, SEEK_END) == 0);
    assert_true((size_t)ftell(f) < size / 10);
    assert_true(fseek(f, 512 + (long)kap_random_below(r, 5000), SEEK_SET) == 0 && fputs("damage", f) >= 0 &&
                fclose(f) == 0);
    assert_int_equal(kap_checkpoint_read(dir, KAP_STR("a"), 7, &got, &changed, &err), KAP_EINVAL);
    assert_int_equal(got.n, size);
}

TEST_WITH(large_states_are_compressed, make_dir, drop_dir)
{
    for_seeds(30, check_large_state);
}

TEST_WITH(a_state_of_a_few_pages_is_compressed, make_dir, drop_dir)
{
    KAP_AUTO_BUF struct kap_buf state = { 0 }, got = { 0 };
    KAP_AUTO_FREE char *path = kap_asprintf("%s/a.checkpoint", dir);
    struct kap_error err;
    struct stat info;
    for (int host = 0; host < 300; host++)
        kap_buf_addf(&state, "dc=east,role=database,host=%d", host);
    put("a", 7, kap_buf_str(&state));
    assert_true(stat(path, &info) == 0 && info.st_size <= 4096);
    assert_int_equal(kap_checkpoint_bytes(dir, KAP_STR("a")), state.n);
    OK(kap_checkpoint_read(dir, KAP_STR("a"), 7, &got, &changed, &err), &err);
    assert_true(kap_str_eq(kap_buf_str(&got), kap_buf_str(&state)));
}

TEST_WITH(a_state_that_release_0_7_has_compressed_is_read, make_dir, drop_dir)
{
    KAP_AUTO_BUF struct kap_buf block = { 0 }, stored = { 0 }, got = { 0 };
    KAP_AUTO_FREE char *path = kap_asprintf("%s/a.checkpoint", dir);
    struct kap_error err;
    kap_snappy_compress(KAP_STR("state"), &block);
    for (int i = 0; i < 2; i++) {
        kap_add_le32(&stored, (uint32_t)block.n);
        kap_buf_add(&stored, kap_buf_str(&block));
    }
    FILE *f = fopen(path, "wb");
    assert_non_null(f);
    fprintf(f,
            "{\"format\":2,\"task\":\"a\",\"graph\":\"0000000000000007\",\"version\":\"0.7.0\",\"bytes\":%zu,"
            "\"state_bytes\":10,\"sum\":\"%016llx\"}\n",
            stored.n, (unsigned long long)kap_str_hash(kap_buf_str(&stored)));
    assert_true(fwrite(stored.p, 1, stored.n, f) == stored.n && fclose(f) == 0);
    OK(kap_checkpoint_read(dir, KAP_STR("a"), 7, &got, &changed, &err), &err);
    STR_EQ(kap_buf_str(&got), "statestate");
}

static bool only_b(void *ctx, struct kap_str task)
{
    return kap_str_is(task, "b");
}

TEST_WITH(leftovers_are_swept, make_dir, drop_dir)
{
    struct kap_error err;
    KAP_AUTO_FREE char *temporary = NULL, *mine = kap_asprintf("%s/notes", dir);
    put("a", 7, KAP_STR("x"));
    put("b", 7, KAP_STR("x"));
    OK(kap_checkpoint_write(dir, KAP_STR("b"), 7, KAP_STR("y"), 0, &temporary, &err), &err);
    fclose(fopen(mine, "w"));
    kap_checkpoint_sweep(dir, only_b, NULL);
    assert_int_equal(count_files(), 2);
    KAP_AUTO_BUF struct kap_buf got = { 0 };
    OK(kap_checkpoint_read(dir, KAP_STR("b"), 7, &got, &changed, &err), &err);
}

TEST_WITH(a_directory_that_cannot_be_made_is_named, make_dir, drop_dir)
{
    struct kap_error err;
    KAP_AUTO_FREE char *deep = kap_asprintf("%s/x/y", dir), *file = kap_asprintf("%s/file", dir),
                       *below = kap_asprintf("%s/file/z", dir);
    OK(kap_checkpoint_open(deep, &err), &err);
    OK(kap_checkpoint_open(deep, &err), &err);
    fclose(fopen(file, "w"));
    assert_int_equal(kap_checkpoint_open(below, &err), KAP_EIO);
    assert_non_null(strstr(err.msg, "/file"));
}

/* --- tasks --- */

static const struct kap_handler_type *const no_handlers[] = { NULL };
static const struct kap_registry registry = { .nodes = kap_node_types, .handlers = no_handlers };

struct server {
    struct kap_definitions *definitions;
    struct kap_services services;
    struct kap_engine *engine;
    struct kap_tasks *tasks;
    int64_t interval_ns;
    _Atomic bool events_wait, is_waiting; /* see store_outputs() */
    pthread_mutex_t lock;
    struct kap_buf seen; /* under the lock: the latest result of httpOut */
};

static void publish(void *ctx, struct kap_str task, struct kap_str endpoint, struct kap_str json, bool ok)
{
    struct server *s = ctx;
    pthread_mutex_lock(&s->lock);
    kap_buf_reset(&s->seen);
    kap_buf_add(&s->seen, json);
    pthread_mutex_unlock(&s->lock);
}

static void unpublish(void *ctx, struct kap_str task, struct kap_str endpoint)
{
}

/* The system's, which the tests can put forward. */
static _Atomic int64_t ahead_ns;
/* Each reading of the monotonic clock puts it forward by so much, so that all work seems to be slow. */
static _Atomic int64_t step_ns;

static int64_t wall(void *ctx)
{
    return kap_clock_wall(&kap_clock_system) + ahead_ns;
}

static int64_t mono(void *ctx)
{
    return kap_clock_mono(&kap_clock_system) + (ahead_ns += step_ns);
}
static const struct kap_clock clock_of_test = { wall, mono, NULL };

/* The nodes' clock shows this second, unless it is 0. */
static _Atomic int64_t held_s;

static int64_t get_time_of_nodes(void *ctx)
{
    const int64_t s = held_s;
    return s ? s * KAP_S : kap_clock_wall(&kap_clock_system);
}

static int64_t get_system_mono(void *ctx)
{
    return kap_clock_mono(&kap_clock_system);
}
static const struct kap_clock clock_of_nodes = { get_time_of_nodes, get_system_mono, NULL };

static void store_outputs(void *server)
{
    struct server *s = server;
    while ((s->is_waiting = s->events_wait))
        usleep(1000);
}

static void open_tasks(struct server *s)
{
    struct kap_error err;
    s->services = (struct kap_services){ .ctx = s,
                                         .clock = &clock_of_nodes,
                                         .hostname = KAP_STR("h"),
                                         .server_id = KAP_STR("s"),
                                         .cluster_id = KAP_STR("c"),
                                         .publish = publish,
                                         .unpublish = unpublish };
    const struct kap_engine_options options = { .workers = 1, .services = &s->services };
    OK(kap_engine_new(&options, &s->engine, &err), &err);
    const struct kap_tasks_options opt = { .definitions = s->definitions,
                                           .engine = s->engine,
                                           .registry = &registry,
                                           .clock = &clock_of_test,
                                           .store_outputs = store_outputs,
                                           .cluster_ctx = s,
                                           .checkpoint_dir = dir,
                                           .checkpoint_interval_ns = s->interval_ns };
    OK(kap_tasks_new(&opt, &s->tasks, &err), &err);
    kap_tasks_start(s->tasks);
}

/* As SIGKILL would, when `clean` is false: what was written so far is all there is. */
static void restart(struct server *s, bool clean)
{
    KAP_AUTO_FREE char *copy = kap_asprintf("%s.copy", dir);
    /* Not with cp, which fails if the next checkpoint is committed meanwhile. */
    KAP_AUTO_FREE char *keep = kap_asprintf("mkdir %s && cat %s/a.checkpoint > %s/a.checkpoint", copy, dir, copy);
    KAP_AUTO_FREE char *back = kap_asprintf("rm -rf %s && mv %s %s", dir, copy, dir);
    if (!clean)
        assert_int_equal(system(keep), 0); /* NOLINT: paths of this test */
    kap_tasks_free(s->tasks);
    kap_engine_free(s->engine);
    if (!clean)
        assert_int_equal(system(back), 0); /* NOLINT */
    open_tasks(s);
}

static int setup(void **state)
{
    struct server *s = KAP_NEW(struct server);
    kap_log_set_level(KAP_LOG_OFF);
    pthread_mutex_init(&s->lock, NULL);
    s->definitions = kap_definitions_memory_new();
    if (make_dir(state) != 0)
        return -1;
    open_tasks(s);
    *state = s;
    return 0;
}

static int teardown(void **state)
{
    struct server *s = *state;
    kap_tasks_free(s->tasks);
    kap_engine_free(s->engine);
    kap_definitions_memory_free(s->definitions);
    kap_buf_done(&s->seen);
    pthread_mutex_destroy(&s->lock);
    kap_free(s);
    return drop_dir(state);
}

#define DBRP "\"dbrps\": [{\"db\": \"db\", \"rp\": \"rp\"}], "
#define SUMS(field) "\"script\": \"stream|from()|eval(lambda: count() * \\\"" field "\\\").as('n')|httpOut('out')\""

static void create(struct server *s, const char *body)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    OK(kap_task_create(s->tasks, kap_str(body), true, &out, &err), &err);
}

static void update(struct server *s, const char *body)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_error err;
    OK(kap_task_update(s->tasks, KAP_STR("a"), kap_str(body), true, &out, &err), &err);
}

/* One more point; the task has then counted `want`. */
static void count_on(struct server *s, int want)
{
    static int time_ns;
    struct kap_error err;
    KAP_AUTO_FREE char *line = kap_asprintf("m v=1i,w=1i %d\n", ++time_ns);
    const struct kap_write w = {
        .db = KAP_STR("db"), .rp = KAP_STR("rp"), .precision = KAP_STR("n"), .body = kap_str(line)
    };
    OK(kap_engine_write(s->engine, &w, NULL, &err), &err);
    kap_engine_drain(s->engine);
    KAP_AUTO_FREE char *end = kap_asprintf(",%d]]}]}", want);
    for (int i = 0; i < 20000; i++, usleep(1000)) { /* results are published several times a second */
        pthread_mutex_lock(&s->lock);
        const bool found = s->seen.p && strstr(s->seen.p, end);
        pthread_mutex_unlock(&s->lock);
        if (found)
            return;
    }
    fail_msg("want %s, got %s", end, s->seen.p ? s->seen.p : "nothing");
}

TEST_WITH(a_restart_goes_on_where_it_stopped, setup, teardown)
{
    struct server *s = *cmocka_state;
    create(s, "{\"id\": \"a\", " DBRP SUMS("v") ", \"status\": \"enabled\"}");
    count_on(s, 1);
    count_on(s, 2);
    restart(s, true);
    count_on(s, 3);
    restart(s, true);
    restart(s, true);
    count_on(s, 4);
    assert_int_equal(count_files(), 1);
}

/* The checkpoint has the present state. */
/* Returns whether the checkpoint has the present state. A state contains the second in which it was saved, so each
 * second from `since_s` on is tried. */
static bool is_saved(struct server *s, int64_t since_s)
{
    KAP_AUTO_BUF struct kap_buf saved = { 0 };
    struct kap_error err;
    bool is_equal = false;
    if (kap_checkpoint_read(dir, KAP_STR("a"), 0, &saved, &changed, &err) != KAP_OK)
        return false;
    for (int64_t at_s = since_s; !is_equal && at_s <= kap_clock_wall(&kap_clock_system) / KAP_S; at_s++) {
        KAP_AUTO_BUF struct kap_buf present = { 0 };
        held_s = at_s;
        const enum kap_status st = kap_engine_task_save(s->engine, KAP_STR("a"), &present, &err);
        held_s = 0;
        OK(st, &err);
        is_equal = kap_str_eq(kap_buf_str(&saved), kap_buf_str(&present));
    }
    return is_equal;
}

/* Checkpoints go on being written, so a second comparison could meet one that is being replaced. */
static void await_checkpoint(struct server *s)
{
    const int64_t since_s = kap_clock_wall(&kap_clock_system) / KAP_S - 20;
    for (int i = 0; !is_saved(s, since_s); i++) {
        assert_true(i < 10000);
        usleep(1000);
    }
}

TEST_WITH(a_crash_goes_on_from_the_last_checkpoint, setup, teardown)
{
    struct server *s = *cmocka_state;
    s->interval_ns = 1000000;
    restart(s, true);
    create(s, "{\"id\": \"a\", " DBRP SUMS("v") ", \"status\": \"enabled\"}");
    count_on(s, 1);
    count_on(s, 2);
    await_checkpoint(s);
    s->interval_ns = 0;
    restart(s, false);
    count_on(s, 3);
    restart(s, false); /* since then nothing was written */
    count_on(s, 3);
}

TEST_WITH(an_overload_slows_checkpoints_but_does_not_stop_them, setup, teardown)
{
    struct server *s = *cmocka_state;
    s->interval_ns = KAP_MS;
    restart(s, true);
    create(s, "{\"id\": \"a\", " DBRP SUMS("v") ", \"status\": \"enabled\"}");
    count_on(s, 1);
    await_checkpoint(s);
    const int64_t began_ns = kap_clock_mono(&kap_clock_system);
    step_ns = 500 * KAP_MS;
    kap_problem_raise(KAP_PROBLEM_WRITES_REFUSED, KAP_STR("db"), "writes are refused");
    count_on(s, 2);
    await_checkpoint(s);
    step_ns = 0;
    kap_problem_end(KAP_PROBLEM_WRITES_REFUSED, KAP_STR("db"));
    assert_true(kap_clock_mono(&kap_clock_system) - began_ns >= 500 * KAP_MS);
}

TEST_WITH(a_checkpoint_counts_only_when_its_events_are_stored, setup, teardown)
{
    struct server *s = *cmocka_state;
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    struct kap_error err;
    s->interval_ns = 1000000;
    s->events_wait = true;
    restart(s, true);
    create(s, "{\"id\": \"a\", " DBRP SUMS("v") ", \"status\": \"enabled\"}");
    count_on(s, 1);
    for (int i = 0; i < 10000 && !s->is_waiting; i++)
        usleep(1000);
    const bool has_waited = s->is_waiting &&
                            kap_checkpoint_read(dir, KAP_STR("a"), 0, &state, &changed, &err) != KAP_OK;
    s->events_wait = false;
    assert_true(has_waited);
    await_checkpoint(s);
}

#define SCRIPT(text) "\"script\": \"stream|from()" text "|httpOut('out')\""
#define RELOADED ", \"status\": \"enabled\", \"reload\": true}"

TEST_WITH(what_did_not_change_in_a_task_goes_on_with_its_state, setup, teardown)
{
    struct server *s = *cmocka_state;
    create(s, "{\"id\": \"a\", " DBRP SCRIPT("|eval(lambda: count()).as('n')") ", \"status\": \"enabled\"}");
    count_on(s, 1);
    count_on(s, 2);
    /* a node comes below it, and one beside it that moves all numbers */
    update(s, "{" SCRIPT("|eval(lambda: count()).as('n')|eval(lambda: \\\"n\\\" + 100).as('n')") RELOADED);
    count_on(s, 103);
    update(s, "{\"script\": \"var x = stream|from().where(lambda: FALSE)|log()\\nstream|from()"
              "|eval(lambda: count()).as('n')|httpOut('out')\"" RELOADED);
    count_on(s, 4);
    /* the node itself changes, then one above it */
    update(s, "{" SCRIPT("|eval(lambda: count() * 1).as('n')") RELOADED);
    count_on(s, 1);
    update(s, "{" SCRIPT(".measurement('m')|eval(lambda: count() * 1).as('n')") RELOADED);
    count_on(s, 1);
    count_on(s, 2);
    restart(s, true);
    count_on(s, 3);
    /* without `reload` a running task keeps its old script */
    update(s, "{" SCRIPT("|eval(lambda: count()).as('n')") "}");
    count_on(s, 4);
}

TEST_WITH(a_reload_keeps_state_and_disabling_loses_it, setup, teardown)
{
    struct server *s = *cmocka_state;
    create(s, "{\"id\": \"a\", " DBRP SUMS("v") ", \"status\": \"enabled\"}");
    count_on(s, 1);
    update(s, "{\"status\": \"disabled\", \"reload\": true}");
    update(s, "{\"status\": \"enabled\"}");
    count_on(s, 2);
    update(s, "{\"status\": \"disabled\"}");
    assert_int_equal(count_files(), 0);
    update(s, "{\"status\": \"enabled\"}");
    count_on(s, 1);
    /* a reload that was never finished is a task that is disabled */
    update(s, "{\"status\": \"disabled\", \"reload\": true}");
    assert_int_equal(count_files(), 1);
    restart(s, true);
    assert_int_equal(count_files(), 0);
}

TEST_WITH(state_is_of_the_script_that_ran, setup, teardown)
{
    struct server *s = *cmocka_state;
    create(s, "{\"id\": \"a\", " DBRP SUMS("v") ", \"status\": \"enabled\"}");
    count_on(s, 1);
    update(s, "{" SUMS("w") "}");
    count_on(s, 2); /* the old one continues */
    restart(s, true);
    count_on(s, 1);
    restart(s, true);
    count_on(s, 2);
}

TEST_WITH(a_deleted_task_leaves_nothing, setup, teardown)
{
    struct server *s = *cmocka_state;
    struct kap_error err;
    create(s, "{\"id\": \"a\", " DBRP SUMS("v") ", \"status\": \"enabled\"}");
    count_on(s, 1);
    restart(s, true);
    assert_int_equal(count_files(), 1);
    OK(kap_task_delete(s->tasks, KAP_STR("a"), &err), &err);
    assert_int_equal(count_files(), 0);
    create(s, "{\"id\": \"a\", " DBRP SUMS("v") ", \"status\": \"enabled\"}");
    count_on(s, 1);
}

/* A header that fits in front of a state that does not. */
TEST_WITH(damaged_state_starts_empty, setup, teardown)
{
    struct server *s = *cmocka_state;
    create(s, "{\"id\": \"a\", " DBRP SUMS("v") ", \"status\": \"enabled\"}");
    count_on(s, 1);
    restart(s, true);
    KAP_AUTO_FREE char *path = kap_asprintf("%s/a.checkpoint", dir);
    kap_tasks_stop(s->tasks);
    FILE *f = fopen(path, "r+b");
    fseek(f, -1, SEEK_END);
    fputc('!', f);
    fclose(f);
    kap_tasks_start(s->tasks);
    count_on(s, 1);
}

static void fail_node(struct kap_instance *s, void *ctx)
{
    kap_node_fail(&s->nodes[0], "a failure of the test");
}

static void crash(struct server *s)
{
    struct kap_error err;
    for (int i = 0; i < 10000 && !kap_engine_is_executing(s->engine, KAP_STR("a"));
         i++) /* it may have been set aside */
        usleep(1000);
    OK(kap_engine_with_task(s->engine, KAP_STR("a"), fail_node, NULL, &err), &err);
    assert_false(kap_engine_is_executing(s->engine, KAP_STR("a")));
}

/* Past the pause before the next start. */
static void pass_time(struct server *s)
{
    ahead_ns += 10 * KAP_S;
    kap_tasks_update_placement(s->tasks); /* wakes the thread that waits */
    usleep(5000);
}

static void wait_for_restart(struct server *s)
{
    for (int i = 0; i < 10000 && !kap_engine_is_executing(s->engine, KAP_STR("a")); i++)
        pass_time(s);
    assert_true(kap_engine_is_executing(s->engine, KAP_STR("a")));
}

TEST_WITH(a_task_that_failed_goes_on_from_the_last_checkpoint, setup, teardown)
{
    struct server *s = *cmocka_state;
    create(s, "{\"id\": \"a\", " DBRP SUMS("v") ", \"status\": \"enabled\"}");
    count_on(s, 1);
    count_on(s, 2);
    restart(s, true);
    crash(s);
    wait_for_restart(s);
    count_on(s, 3);
    crash(s);
    restart(s, true); /* while it waits */
    count_on(s, 3);
    crash(s);
    update(s, "{\"status\": \"enabled\"}");
    count_on(s, 3);
    for (int i = 0; i < 3; i++) { /* its state may be the cause */
        crash(s);
        wait_for_restart(s);
    }
    count_on(s, 1);
}

static void note_failures(void *ctx, const struct kap_task_failing *f)
{
    *(unsigned *)ctx = f->failures;
}

static void write_values(const char *text)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s.values/a.yml", dir);
    FILE *f = fopen(path, "we");
    assert_non_null(f);
    fputs(text, f);
    fclose(f);
}

TEST_WITH(failed_starts_cost_no_state, setup, teardown)
{
    struct server *s = *cmocka_state;
    unsigned failures = 0;
    KAP_AUTO_FREE char *values = kap_asprintf("%s.values", dir);
    KAP_AUTO_FREE char *task = kap_asprintf(
        "{\"id\": \"a\", " DBRP "\"status\": \"enabled\", \"script\": \"stream|from()|eval(lambda: count()).as('n')"
        "|sideload().source('file://%s').order('a.yml').field('a', 1)|httpOut('out')\"}",
        values);
    assert_int_equal(mkdir(values, 0700), 0);
    write_values("a: 1");
    create(s, task);
    count_on(s, 1);
    count_on(s, 2);
    write_values("a: [");
    restart(s, true);
    for (int i = 0; i < 10000 && failures < 6; i++) {
        pass_time(s);
        kap_tasks_each_failing(s->tasks, note_failures, &failures);
    }
    assert_true(failures >= 6);
    restart(s, true);
    write_values("a: 1");
    wait_for_restart(s);
    count_on(s, 3);
    assert_int_equal(remove_all(values), 0);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
