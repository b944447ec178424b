/* Tasks that continue on another member (stream/engine/held_input.h, stream/engine/received.h): each point counts once in a
 * task's state, however often and on whatever path it arrives. */
#include "test.h"

#include "base/mem.h"
#include "base/random.h"
#include "stream/engine/engine.h"
#include "stream/engine/held_input.h"
#include "stream/engine/received.h"
#include "stream/runtime/run.h"

#include <stdio.h>

/* A node whose state is how often it saw each time. */
enum { TIMES = 4000 };
struct bag {
    uint32_t seen[TIMES];
};

static void bag_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct bag *b = gs;
    assert_in_range(p->time_ns, 0, TIMES - 1);
    b->seen[p->time_ns]++;
}

static void bag_save(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_buf *out)
{
    if (gs)
        kap_buf_addn(out, gs, sizeof(struct bag));
}

static enum kap_status bag_load(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_str data,
                                struct kap_error *err)
{
    assert_int_equal(data.n, sizeof(struct bag));
    memcpy(gs, data.p, data.n);
    return KAP_OK;
}

/* All points are of one group. */
static enum kap_wanted bag_route(struct kap_node *n, void *state, const struct kap_point *series,
                                 struct kap_group **group)
{
    const struct kap_dims dims = { 0 };
    *group = kap_groups_get(kap_node_groups(n), &dims, series->name, series->tags);
    return KAP_WANTED;
}

static const struct kap_node_run bag_run = {
    .route = bag_route, .group_size = sizeof(struct bag), .point = bag_point, .save = bag_save, .load = bag_load
};
static const struct kap_node_type bag_type = {
    .name = "from", .kind = "from", .wants = KAP_EDGE_STREAM, .provides = KAP_EDGE_STREAM, .run = &bag_run
};
static const struct kap_node_run root_run = { 0 };
static const struct kap_node_type root_type = {
    .name = "stream", .kind = "stream", .wants = KAP_EDGE_NONE, .provides = KAP_EDGE_STREAM, .run = &root_run
};

static struct kap_graph *bag_graph(void)
{
    struct kap_graph *g = kap_graph_new(KAP_TASK_STREAM);
    struct kap_graph_node *root, *from;
    struct kap_error err;
    OK(kap_graph_add(g, NULL, &root_type, &root, &err), &err);
    OK(kap_graph_add(g, root, &bag_type, &from, &err), &err);
    OK(kap_graph_check(g, NULL, &err), &err);
    return g;
}

static const struct kap_dbrp db_rp[] = { { { "db", 2 }, { "rp", 2 } } };

static void put(struct kap_engine *e, const char *rp, const char *lines)
{
    struct kap_error err;
    const struct kap_write w = {
        .db = KAP_STR("db"), .rp = kap_str(rp), .precision = KAP_STR("n"), .body = kap_str(lines)
    };
    OK(kap_engine_write(e, &w, NULL, &err), &err);
}

static struct kap_engine *make(void)
{
    static const struct kap_services services = { .clock = &kap_clock_system };
    struct kap_engine *e;
    struct kap_error err;
    OK(kap_engine_new(&(struct kap_engine_options){ .workers = 2, .services = &services }, &e, &err), &err);
    kap_engine_note_points(e, true);
    return e;
}

static void start(struct kap_engine *e, const char *id, struct kap_str state, struct kap_held held)
{
    struct kap_error err;
    struct kap_graph *g = bag_graph();
    const struct kap_task_options opts = { .id = kap_str(id),
                                           .graph = g,
                                           .dbrps = db_rp,
                                           .ndbrps = 1,
                                           .run = KAP_STR("a run"),
                                           .snapshot = state,
                                           .held = held };
    OK(kap_engine_start(e, &opts, &err), &err);
    kap_graph_unref(g);
}

/* How often a task saw each time. */
static struct bag bag_of(struct kap_engine *e, const char *id)
{
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    struct kap_error err;
    struct bag ret = { 0 };
    kap_engine_drain(e);
    OK(kap_engine_task_save(e, kap_str(id), &state, &err), &err);
    if (state.n >= sizeof ret) /* the one group stands last */
        memcpy(&ret, state.p + state.n - sizeof ret, sizeof ret);
    return ret;
}

/* Of the points that were held a task gets those that are not in the state it starts with; later it gets those that are
 * not there either. Equal points are one. */
TEST(test_a_task_goes_on_elsewhere)
{
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    KAP_AUTO_BUF struct kap_buf points = { 0 };
    struct kap_history_id history = { 0 };
    struct kap_span has;
    struct kap_engine *from = make(), *to = make();
    start(from, "t", KAP_STR(""), (struct kap_held){ 0 });
    put(from, "rp", "cpu,host=a v=1 1\n");
    struct kap_hold *hold = kap_engine_hold(to, db_rp, 1, 100000);
    put(to, "rp", "cpu,host=a v=1 1000\n");
    const uint32_t since = kap_hold_mark(hold);
    put(from, "rp", "cpu,host=a v=1,w=2i 2\ncpu,host=a v=1 3\ncpu,host=a v=1 7\ncpu,host=a v=1 7\n");
    put(from, "other", "cpu,host=a v=1 4\n"); /* not the task's */
    put(to, "rp", "cpu,host=a w=2i,v=1.0 2\ncpu,host=a v=1.0 3\ncpu,host=a v=1 3\nmem v=1 9\n");
    put(to, "rp", "cpu,host=a v=1,s=\"a b\\\"c\" 4\n");
    FAILS(kap_engine_take(from, KAP_STR("u"), &state, &has, &err), &err, "task u is not executing");
    OK(kap_engine_take(from, KAP_STR("t"), &state, &has, &err), &err);
    put(from, "rp", "cpu,host=a v=1 8\n"); /* after the state */
    kap_engine_points(from, 0, 0, &points);
    OK(kap_engine_learn_points(to, kap_buf_str(&points), has, &history, &err), &err);
    assert_true(kap_hold_complete(hold, since));
    start(to, "t", kap_buf_str(&state),
          (struct kap_held){ .hold = hold, .since = since, .contains = { history.id, (uint32_t)has.upto } });
    kap_hold_free(hold);

    put(to, "rp", "cpu,host=a v=1 1\ncpu,host=a v=1 5\ncpu,host=a v=1 7\ncpu,host=a v=1 8\n");
    put(to, "rp", "cpu,host=a v=2 7\ncpu,host=b v=1 7\n"); /* other points */
    put(to, "rp", "cpu,host=a v=1 7\ncpu,host=a v=1 7\n"); /* known */
    const struct bag b = bag_of(to, "t");
    const uint32_t expected[] = { 0, 1, 1, 1, 1, 1, 0, 3, 1, 1 };
    for (size_t i = 0; i < KAP_COUNT(expected); i++)
        if (b.seen[i] != expected[i])
            fail_msg("time %zu was seen %u times, not %u", i, b.seen[i], expected[i]);
    assert_int_equal(b.seen[1000], 0);

    kap_buf_reset(&points);
    kap_buf_adds(&points, "no list");
    FAILS(kap_engine_learn_points(to, kap_buf_str(&points), has, &history, &err), &err,
          "a list of points is cut short");
    kap_engine_free(from);
    kap_engine_free(to);
}

TEST(test_what_is_sent_once_more_counts_once)
{
    struct kap_engine *e = make();
    start(e, "t", KAP_STR(""), (struct kap_held){ 0 });
    put(e, "rp", "cpu v=1 1\ncpu v=1 2\n");
    put(e, "rp", "cpu v=1 1\ncpu v=2 1\n");
    put(e, "rp", "cpu v=1 1\ncpu v=1 2\ncpu v=1 3\n");
    const struct bag b = bag_of(e, "t");
    assert_int_equal(b.seen[1], 2); /* a second point of that time */
    assert_int_equal(b.seen[2], 1);
    assert_int_equal(b.seen[3], 1);
    kap_engine_free(e);
}

/* The newest are kept: what came after a mark is complete again once older ones have made room. */
TEST(test_repeats_are_found_anywhere_in_a_long_write)
{
    KAP_AUTO_BUF struct kap_buf some = { 0 };
    KAP_AUTO_BUF struct kap_buf all = { 0 };
    struct kap_engine *e = make();
    start(e, "t", KAP_STR(""), (struct kap_held){ 0 });
    for (int i = 0; i < TIMES; i++) {
        if (i % 7 == 3 && i < TIMES / 2)
            kap_buf_addf(&some, "cpu,host=h%d v=1 %d\n", i % 5, i);
        kap_buf_addf(&all, "cpu,host=h%d v=1 %d\n", i % 5, i);
        if (i >= TIMES / 2 && i % 600 == 0) /* a point of the same write */
            kap_buf_addf(&all, "cpu,host=h%d v=1 %d\n", (i - 301) % 5, i - 301);
    }
    put(e, "rp", some.p);
    put(e, "rp", all.p);
    const struct bag bag = bag_of(e, "t");
    for (int i = 0; i < TIMES; i++)
        assert_int_equal(bag.seen[i], 1);
    kap_engine_free(e);
}

TEST(test_a_hold_has_a_limit)
{
    struct kap_engine *e = make();
    struct kap_hold *hold = kap_engine_hold(e, db_rp, 1, 400);
    const uint32_t first = kap_hold_mark(hold);
    put(e, "rp", "cpu,host=a v=1 11\n");
    assert_true(kap_hold_complete(hold, first));
    for (int i = 0; i < 10; i++)
        put(e, "rp", "cpu,host=a v=1 11\n");
    assert_false(kap_hold_complete(hold, first));
    const uint32_t second = kap_hold_mark(hold);
    put(e, "rp", "cpu,host=a v=1 11\n");
    assert_true(kap_hold_complete(hold, second));
    kap_hold_free(hold);
    kap_engine_free(e);
}

/* ---- members that come and go, and a feed for each, which keeps what it could not deliver ----
 * Points come late and to each member in another order. What the tasks hold in the end is what they would on a single server
 * that got everything once. */

enum { MEMBERS = 3, TASKS = 2, STEPS = 60 };

struct member {
    struct kap_engine *e; /* NULL: away */
    size_t got;           /* lines that it took: all up to here */
    size_t highest;       /* and some up to here */
    bool took[TIMES];
    struct kap_buf points, states[TASKS];
    bool kept; /* these are of its last moment */
};

struct play {
    struct kap_random random;
    struct member members[MEMBERS];
    char (*lines)[64];
    size_t n;
    struct bag expected;
    bool shuffled; /* points come to each member in another order */
    bool kills;    /* members lose what they know, too */
    bool joined;   /* equal points arrive together: else they cannot be distinguished in either case */
};

static const char *const task_names[TASKS] = { "t0", "t1" };

static size_t below(struct play *p, size_t n)
{
    return (size_t)kap_random_below(&p->random, n);
}

/* One in so many of the lines that it did not take yet, in any order. */
static void send(struct play *p, struct member *m, size_t end, size_t one_in)
{
    KAP_AUTO_BUF struct kap_buf body = { 0 };
    size_t *v = KAP_ARRAY(size_t, end - KAP_MIN(m->got, end) + 1), n = 0;
    bool taken = false;
    one_in = p->shuffled ? one_in : 1;
    for (size_t i = m->got; i < end; i++) {
        const bool joined = p->joined && i > m->got && strcmp(p->lines[i], p->lines[i - 1]) == 0;
        taken = !m->took[i] && (joined ? taken || m->took[i - 1] : below(p, one_in) == 0);
        if (!taken)
            continue;
        const size_t at = p->shuffled ? below(p, ++n) : n++;
        v[n - 1] = v[at];
        v[at] = i;
    }
    for (size_t i = 0; i < n; i++) {
        kap_buf_adds(&body, p->lines[v[i]]);
        m->took[v[i]] = true;
        m->highest = KAP_MAX(m->highest, v[i] + 1);
    }
    while (m->got < m->highest && m->took[m->got])
        m->got++;
    kap_free(v);
    kap_buf_addc(&body, '\0');
    if (body.n > 1)
        put(m->e, "rp", body.p);
}

static void flush_to(struct play *p, struct member *m, size_t end)
{
    send(p, m, end, 1);
}

static void make_lines(struct play *p)
{
    for (size_t n = below(p, 4) + 1; n > 0 && p->n < TIMES - 1; n--) {
        const size_t equal = below(p, p->joined ? 8 : 4) == 0 && p->n > 0
                                 ? p->n - 1 - below(p, KAP_MIN(p->n, (size_t)9))
                                 : p->n;
        if (equal < p->n && p->joined)
            continue;
        const int times = p->joined && below(p, 4) == 0 ? 2 : 1;
        for (int i = 0; i < times; i++, p->n++) {
            if (equal < p->n && !i)
                memcpy(p->lines[p->n], p->lines[equal], sizeof p->lines[0]);
            else
                snprintf(p->lines[p->n], sizeof p->lines[0], "cpu,host=h%zu v=%zu %zu\n", equal % 5, equal % 3, equal);
            p->expected.seen[strtoul(strrchr(p->lines[p->n], ' '), NULL, 10)] = 1;
        }
    }
}

static struct member *somebody(struct play *p, const struct member *but)
{
    const size_t from = below(p, MEMBERS);
    for (size_t i = 0; i < MEMBERS; i++) {
        struct member *m = &p->members[(from + i) % MEMBERS];
        if (m != but && m->e)
            return m;
    }
    return NULL;
}

static void go(struct play *p, struct member *m)
{
    struct kap_error err;
    m->kept = !(p->kills && below(p, 2) && somebody(p, m));
    kap_engine_drain(m->e);
    for (size_t i = 0; i < TASKS; i++) {
        kap_buf_reset(&m->states[i]);
        OK(kap_engine_stop_saving(m->e, kap_str(task_names[i]), &m->states[i], NULL, &err), &err);
    }
    kap_buf_reset(&m->points);
    if (m->kept)
        kap_engine_save_points(m->e, &m->points);
    kap_engine_free(m->e);
    m->e = NULL;
}

static void a_moment(struct play *p, struct member *m, struct member *donor)
{
    if (below(p, 2))
        make_lines(p);
    if (below(p, 3) == 0)
        send(p, m, p->n, 1 + below(p, 3));
    if (donor && below(p, 3) == 0)
        send(p, donor, p->n, 1 + below(p, 3));
}

static void come(struct play *p, struct member *m)
{
    struct kap_error err;
    struct member *donor = somebody(p, m);
    if (!donor && !m->kept)
        return;
    m->e = make();
    if (m->kept)
        OK(kap_engine_load_points(m->e, kap_buf_str(&m->points), 0, &err), &err);
    struct kap_hold *hold = kap_engine_hold(m->e, db_rp, 1, 1 << 20);
    struct kap_held held[TASKS] = { 0 };
    struct kap_span latest = { 0 };
    a_moment(p, m, donor);
    if (donor)
        flush_to(p, donor, m->highest); /* data written to all reach all soon */
    for (size_t i = 0; i < TASKS; i++) {
        struct kap_span has = { 0 };
        held[i].hold = hold;
        if (donor) {
            kap_buf_reset(&m->states[i]);
            OK(kap_engine_take(donor->e, kap_str(task_names[i]), &m->states[i], &has, &err), &err);
        }
        held[i].contains.upto = (uint32_t)has.upto;
        latest = has;
        if (!p->shuffled)
            a_moment(p, m, donor);
    }
    if (donor) {
        KAP_AUTO_BUF struct kap_buf points = { 0 };
        struct kap_history_id id = { 0 };
        kap_engine_points(donor->e, 0, 0, &points);
        OK(kap_engine_learn_points(m->e, kap_buf_str(&points), latest, &id, &err), &err);
        held[0].contains.history = held[1].contains.history = id.id;
    }
    for (size_t i = 0; i < TASKS; i++) {
        start(m->e, task_names[i], kap_buf_str(&m->states[i]), held[i]);
        a_moment(p, m, donor);
    }
    kap_hold_free(hold);
    if (donor && !p->shuffled) /* what is in one state and not in the other cannot be given on before it came here */
        flush_to(p, m, donor->highest);
}

static void compare(struct play *p, uint64_t seed)
{
    for (size_t i = 0; i < MEMBERS; i++) {
        struct member *m = &p->members[i];
        if (!m->e)
            come(p, m);
        flush_to(p, m, p->n);
        for (size_t t = 0; t < TASKS; t++) {
            const struct bag b = bag_of(m->e, task_names[t]);
            for (size_t k = 0; k < TIMES; k++)
                if (b.seen[k] != p->expected.seen[k])
                    fail_msg("seed %llu: member %zu, task %s: point %zu counts %u times, not %u",
                             (unsigned long long)seed, i, task_names[t], k, b.seen[k], p->expected.seen[k]);
        }
    }
}

static void play(uint64_t seed)
{
    struct play p = { .kills = seed % 2, .shuffled = seed % 4 > 1, .joined = seed % 4 > 0 };
    p.lines = kap_calloc(TIMES, sizeof *p.lines);
    kap_random_seed(&p.random, seed);
    for (size_t i = 0; i < MEMBERS; i++) {
        p.members[i].e = make();
        for (size_t t = 0; t < TASKS; t++)
            start(p.members[i].e, task_names[t], KAP_STR(""), (struct kap_held){ 0 });
    }
    for (int step = 0; step < STEPS; step++) {
        struct member *m = &p.members[below(&p, MEMBERS)];
        make_lines(&p);
        if (m->e && below(&p, 3) == 0)
            go(&p, m);
        else if (m->e)
            send(&p, m, p.n, 1 + below(&p, 4));
        else
            come(&p, m);
    }
    for (size_t i = 0; i < MEMBERS && !somebody(&p, NULL); i++)
        come(&p, &p.members[i]);
    compare(&p, seed);
    for (size_t i = 0; i < MEMBERS; i++) {
        kap_engine_free(p.members[i].e);
        kap_buf_done(&p.members[i].points);
        for (size_t t = 0; t < TASKS; t++)
            kap_buf_done(&p.members[i].states[t]);
    }
    kap_free(p.lines);
}

TEST(test_each_point_counts_once_whoever_was_away)
{
    const char *first = getenv("KAP_SEED"), *number = getenv("KAP_SEEDS");
    const uint64_t seed = first ? strtoull(first, NULL, 10) : 1, n = number ? strtoull(number, NULL, 10) : 30;
    for (uint64_t i = 0; i < n; i++)
        play(seed + i);
}

static bool is_accepted(struct kap_engine *e, int time_ns)
{
    struct kap_error err;
    struct kap_input *in;
    size_t n;
    KAP_AUTO_FREE char *line = kap_asprintf("cpu v=1 %d\n", time_ns);
    const struct kap_write w = { .db = KAP_STR("db"), .rp = KAP_STR("rp"), .body = kap_str(line) };
    OK(kap_engine_parse(e, &w, &in, &n, &err), &err);
    const bool accepted = kap_engine_submit(e, in, NULL, NULL);
    if (!accepted)
        kap_input_free(in);
    kap_engine_drain(e);
    return accepted;
}

TEST(test_input_waits_while_a_task_is_replaced)
{
    struct kap_error err;
    KAP_AUTO_BUF struct kap_buf state = { 0 };
    struct kap_engine *e = make();
    kap_engine_note_points(e, false);
    assert_null(kap_engine_hold_after(e, KAP_STR("t"), db_rp, 1, 1000));
    start(e, "other", KAP_STR(""), (struct kap_held){ 0 });
    start(e, "t", KAP_STR(""), (struct kap_held){ 0 });
    OK(kap_engine_stop(e, KAP_STR("other"), false, &err), &err); /* The task's worker is not the first idle one. */
    struct kap_hold *hold = kap_engine_hold_after(e, KAP_STR("t"), db_rp, 1, 1000);
    int n = 0;
    while (n < 100)
        assert_true(is_accepted(e, n++));
    OK(kap_engine_stop_saving(e, KAP_STR("t"), &state, NULL, &err), &err);
    while (n < 200 && is_accepted(e, n))
        n++;
    assert_in_range(n, 101, 199);
    assert_true(kap_hold_complete(hold, 1));
    start(e, "t", kap_buf_str(&state), (struct kap_held){ .hold = hold, .since = 1 });
    kap_hold_release_brake(hold);
    kap_hold_free(hold);
    assert_true(is_accepted(e, n++));
    const struct bag bag = bag_of(e, "t");
    for (int i = 0; i < TIMES; i++)
        assert_int_equal(bag.seen[i], i < n);
    kap_engine_free(e);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_task_goes_on_elsewhere),
        cmocka_unit_test(test_what_is_sent_once_more_counts_once),
        cmocka_unit_test(test_repeats_are_found_anywhere_in_a_long_write),
        cmocka_unit_test(test_a_hold_has_a_limit),
        cmocka_unit_test(test_input_waits_while_a_task_is_replaced),
        cmocka_unit_test(test_each_point_counts_once_whoever_was_away),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
