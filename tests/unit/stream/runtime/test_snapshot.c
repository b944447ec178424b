/* A state that is saved at any point and loaded into a new task continues without a difference. */
#include "soak.h"
#include "stream/nodes/script.h"
#include "base/time/duration.h"
#include "stream/runtime/instance.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/supplements.h"

static const char script[] =
    "var s = stream|from().measurement('m').groupBy('g')\n"
    "var t = stream|from().measurement('k').groupBy('g')\n"
    "s|window().period(7u).every(3u).align()|log()\n"
    "s|window().period(19u).every(8u).align()|mean('v')\n"
    "s|window().period(16u).every(8u).align()|max('v')|log()\n"
    "s|window().periodCount(5).everyCount(2)|mean('v')\n"
    "s|derivative('v').unit(1u)\n"
    "s|difference('i')\n"
    "s|elapsed('v', 1ms)\n"
    "s|movingAverage('v', 4)\n"
    "s|cumulativeSum('v')\n"
    "s|max('v')|log()\n"
    "s|percentile('v', 60.0)|log()\n"
    "s|distinct('s')|log()\n"
    "s|top(2, 'v')|log()\n"
    "s|first('s')|log()\n"
    "s|changeDetect('s', 'i')|log()\n"
    "s|sample(3)|log()\n"
    "s|stateDuration(lambda: \"v\" > 5.0).unit(1u)|log()\n"
    "s|stateCount(lambda: sigma(\"v\") > 0.5)|log()\n"
    "s|where(lambda: count() % 3 == 0)|log()\n"
    "s|eval(lambda: spread(\"v\"), lambda: \"v\" + 1.0).as('x', 'y')|log()\n"
    "s|join(t).as('a', 'b').fill('null').tolerance(2u)|log()\n"
    "s|join(stream|from().measurement('k')).as('a', 'b').on('g')\n"
    "s|union(t).rename('u')|log()\n"
    "s|combine(lambda: \"v\" > 5.0, lambda: TRUE).as('l', 'r').tolerance(4u)|log()\n"
    "s|flatten().on('h').tolerance(4u)|log()\n"
    "s|window().periodCount(4).everyCount(3)|groupBy('h')|httpOut('batches')|log()\n"
    "s|httpOut('points')\n"
    "s|alert().id('{{ .Group }}').warn(lambda: \"v\" > 5.0).crit(lambda: \"v\" > 9.0)"
    ".warnReset(lambda: \"v\" < 3.0).stateChangesOnly(4u).levelField('l').durationField('d')|log()\n"
    "stream|from()|alert().id('{{ index .Tags \"g\" }}/{{ index .Tags \"h\" }}').crit(lambda: \"v\" > 5.0)"
    ".stateChangesOnly().flapping(0.2, 0.4).history(6).levelField('l')|log()\n"
    "s|alert().id('{{ .Group }}/{{ index .Tags \"h\" }}').crit(lambda: \"v\" > "
    "5.0).stateChangesOnly().levelField('l')|log()\n"
    "s|alert().crit(lambda: sigma(\"v\") > 1.0).critReset(lambda: count() % 2 == 0).levelField('l')|log()\n"
    "stream|from()|alert().crit(lambda: sigma(\"v\") > 1.0).levelField('l')|log()\n"
    "s|barrier().idle(2u)|window().period(9u).every(2u)|sum('v')|log()\n"
    "s|barrier().idle(5u).delete(TRUE)|cumulativeSum('v')|log()\n"
    "s|barrier().period(3u)|shift(1u)|log()\n"
    "s|stats(4u)|log()\n"
    "s|deadman(2.0, 5u)|log()\n"
    "s|barrier().idle(5u).delete(TRUE)|deadman(1.0, 7u)|log()\n";

enum { NODES_MAX = 100, POINTS = 300 };

static struct kap_graph *graph(void)
{
    struct kap_tick_script *s;
    struct kap_graph *g = NULL;
    struct kap_error err;
    if (kap_tick_parse(kap_str(script), &s, &err) != KAP_OK ||
        kap_tick_eval(s, &(struct kap_tick_options){ .registry = &script_registry, .type = KAP_TASK_INVALID }, &g, NULL,
                      NULL, &err) != KAP_OK)
        fail_msg("%s", err.msg);
    kap_tick_script_free(s);
    return g;
}

static struct kap_runner *rig_at(struct kap_graph *g, struct kap_buf *out, int64_t now_ns)
{
    struct kap_runner *rig;
    struct kap_error err;
    kap_log_set_level(KAP_LOG_OFF);
    if (kap_runner_new(g, &(struct kap_runner_options){ .now_ns = now_ns }, &rig, &err) != KAP_OK)
        fail_msg("%s", err.msg);
    assert_true(g->n <= NODES_MAX);
    for (size_t i = 0; i < g->n; i++)
        kap_runner_collect(rig, g->nodes[i]->name, &out[i]);
    return rig;
}

static struct kap_runner *rig_of(struct kap_graph *g, struct kap_buf *out)
{
    return rig_at(g, out, 1000);
}

/* Points of a few groups. Times repeat, advance and sometimes go backwards; fields appear, disappear and change
 * their type. */
static void line(struct kap_random *r, int groups, struct kap_buf *b, int64_t *t_ns)
{
    const uint64_t dice = kap_random_below(r, 10);
    *t_ns += dice < 3 ? 0 : dice < 9 ? (int64_t)kap_random_below(r, 3000) : -(int64_t)kap_random_below(r, 2000);
    kap_buf_reset(b);
    kap_buf_addf(b, "%s,g=%c", kap_random_below(r, 3) ? "m" : "k", (char)('a' + kap_random_below(r, (uint64_t)groups)));
    if (kap_random_below(r, 5))
        kap_buf_addf(b, ",h=%c", (char)('x' + kap_random_below(r, 2)));
    if (kap_random_below(r, 12))
        kap_buf_addf(b, " v=%g", (double)kap_random_below(r, 100) / 8);
    else
        kap_buf_adds(b, kap_random_below(r, 2) ? " v=\"odd\"" : " z=1");
    if (kap_random_below(r, 6))
        kap_buf_addf(b, ",i=%di", (int)kap_random_below(r, 4));
    if (kap_random_below(r, 6))
        kap_buf_addf(b, ",s=\"%c\"", (char)('p' + kap_random_below(r, 3)));
    kap_buf_addf(b, " %lld\n", (long long)*t_ns);
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* Below a union() late points, and those of different tags, may change places. */
static void sort_lines(struct kap_buf *b)
{
    KAP_AUTO_BUF struct kap_buf text = *b;
    *b = (struct kap_buf){ 0 };
    char **lines = NULL, *rest = text.p;
    size_t n = 0, cap = 0;
    for (char *line; rest && (line = strtok_r(rest, "\n", &rest));) {
        KAP_GROW(lines, cap, n + 1);
        lines[n++] = line;
    }
    qsort((void *)lines, n, sizeof *lines, by_text);
    for (size_t i = 0; i < n; i++)
        kap_buf_addf(b, "%s\n", lines[i]);
    kap_free(lines);
}

TEST(a_run_that_is_cut_equals_one_that_is_not)
{
    struct kap_graph *g = graph();
    for (uint64_t seed = 1; seed <= short_or_long(4, 12); seed++) {
        struct kap_random r;
        struct kap_buf whole_out[NODES_MAX] = { 0 }, cut_out[NODES_MAX] = { 0 };
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        struct kap_runner *whole = rig_of(g, whole_out), *cut = rig_of(g, cut_out);
        struct kap_error err;
        int64_t t_ns = 10000;
        kap_random_seed(&r, seed);
        for (int i = 0; i < POINTS; i++) {
            line(&r, 3, &b, &t_ns);
            script_write(whole, b.p);
            script_write(cut, b.p);
            const int64_t now_ns = kap_runner_now(whole) + (int64_t)kap_random_below(&r, 3000);
            kap_runner_advance(whole, now_ns);
            kap_runner_advance(cut, now_ns);
            if (kap_random_below(&r, 25))
                continue;
            KAP_AUTO_BUF struct kap_buf snapshot = { 0 };
            kap_runner_save(cut, &snapshot);
            kap_runner_free(cut);
            cut = rig_at(g, cut_out, now_ns);
            if (kap_runner_load(cut, kap_buf_str(&snapshot), &err) != KAP_OK)
                fail_msg("seed %d: %s", (int)seed, err.msg);
        }
        kap_runner_finish(whole);
        kap_runner_finish(cut);
        size_t emitted = 0;
        for (size_t i = 0; i < g->n; i++) {
            if (strncmp(g->nodes[i]->name, "union", 5) == 0 ||
                (g->nodes[i]->nparents && strncmp(g->nodes[i]->parents[0]->name, "union", 5) == 0)) {
                sort_lines(&whole_out[i]);
                sort_lines(&cut_out[i]);
            }
            const char *want = whole_out[i].p ? whole_out[i].p : "", *got = cut_out[i].p ? cut_out[i].p : "";
            size_t at = 0, line = 0;
            for (; want[at] && want[at] == got[at]; at++)
                line = want[at] == '\n' ? at + 1 : line;
            if (want[at] != got[at])
                fail_msg("seed %d, node %s\ngot  %.200s\nwant %.200s", (int)seed, g->nodes[i]->name, got + line,
                         want + line);
            emitted += whole_out[i].n > 0;
            kap_buf_done(&whole_out[i]);
            kap_buf_done(&cut_out[i]);
        }
        assert_true(emitted > g->n / 2);
        kap_runner_free(whole);
        kap_runner_free(cut);
    }
    kap_graph_unref(g);
}

/* What a fresh rig that has loaded the snapshot would save. */
static void resaved(struct kap_graph *g, struct kap_buf *out, const struct kap_buf *snapshot, struct kap_buf *ret)
{
    struct kap_error err;
    struct kap_runner *rig = rig_of(g, out);
    if (kap_runner_load(rig, kap_buf_str(snapshot), &err) != KAP_OK)
        fail_msg("%s", err.msg);
    kap_runner_save(rig, ret);
    kap_runner_free(rig);
}

/* Two snapshots of the same state may list their groups in different orders, so they are loaded and saved again. */
static void assert_same_state(struct kap_graph *g, const struct kap_buf *expected, const struct kap_buf *actual)
{
    struct kap_buf out[NODES_MAX] = { 0 };
    KAP_AUTO_BUF struct kap_buf want = { 0 }, got = { 0 };
    resaved(g, out, expected, &want);
    resaved(g, out, actual, &got);
    assert_int_equal(got.n, want.n);
    assert_memory_equal(got.p, want.p, want.n);
    for (size_t i = 0; i < g->n; i++)
        kap_buf_done(&out[i]);
}

/* A snapshot that is taken in parts, while points continue to arrive, is the state at its beginning. */
TEST(parts_make_the_state_of_the_beginning)
{
    struct kap_graph *g = graph();
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct kap_random r;
        struct kap_buf out[NODES_MAX] = { 0 };
        KAP_AUTO_BUF struct kap_buf b = { 0 }, at_once = { 0 }, parts = { 0 };
        struct kap_runner *rig = rig_of(g, out);
        int64_t t_ns = 10000;
        int lines = 0;
        kap_random_seed(&r, seed);
        for (int i = 0; i < POINTS; i++) {
            line(&r, 20, &b, &t_ns);
            script_write(rig, b.p);
        }
        kap_runner_save(rig, &at_once);
        kap_runner_save_begin(rig);
        do {
            for (uint64_t n = kap_random_below(&r, 3); n; n--, lines++) {
                line(&r, 20, &b, &t_ns);
                script_write(rig, b.p);
            }
        } while (!kap_runner_save_part(rig, &parts));
        assert_true(lines > 10);
        assert_same_state(g, &at_once, &parts);
        kap_runner_free(rig);
        for (size_t i = 0; i < g->n; i++)
            kap_buf_done(&out[i]);
    }
    kap_graph_unref(g);
}

static void write_groups(struct kap_runner *rig, int first, int end, int64_t time_ns)
{
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    for (int i = first; i < end; i++)
        kap_buf_addf(&lines, "m,g=%d v=%d,i=1i,s=\"p\" %lld\n", i, i % 5, (long long)time_ns);
    script_write(rig, lines.p);
}

/* A large state is saved in pieces. Those of groups that change during the saving wait in a queue. */
static void check_many_pieces(bool has_older_reader)
{
    enum { GROUPS = 600, LEAST_BYTES = 1 << 20 };
    struct kap_graph *g = graph();
    struct kap_buf out[NODES_MAX] = { 0 };
    KAP_AUTO_BUF struct kap_buf at_once = { 0 }, parts = { 0 };
    struct kap_runner *rig = rig_of(g, out);
    kap_saving_set_has_older_reader(has_older_reader);
    write_groups(rig, 0, GROUPS, 10000);
    kap_runner_save(rig, &at_once);
    assert_true(at_once.n > LEAST_BYTES);
    kap_runner_save_begin(rig);
    write_groups(rig, GROUPS / 4, GROUPS, 11000);
    while (!kap_runner_save_part(rig, &parts))
        continue;
    kap_saving_set_has_older_reader(false);
    /* The size of short records depends a little on their order. */
    assert_in_range(parts.n, at_once.n, at_once.n + (has_older_reader ? 0 : at_once.n / 100));
    assert_same_state(g, &at_once, &parts);
    kap_runner_free(rig);
    for (size_t i = 0; i < g->n; i++)
        kap_buf_done(&out[i]);
    kap_graph_unref(g);
}

TEST(a_state_of_many_pieces_is_complete)
{
    check_many_pieces(true);
    check_many_pieces(false);
}

static size_t count_occurrences(const struct kap_buf *snapshot, const char *text)
{
    size_t count = 0;
    for (size_t at = 0; at + strlen(text) <= snapshot->n; at++)
        count += memcmp(snapshot->p + at, text, strlen(text)) == 0;
    return count;
}

/* The group has a state in three nodes and in the group tracker, and a supplement for sigma(). */
TEST(a_group_is_named_once_unless_a_member_runs_the_previous_release)
{
    KAP_AUTO_BUF struct kap_buf snapshot = { 0 }, for_older = { 0 };
    struct kap_runner *rig = script_rig("stream|from().groupBy('host')|derivative('v')|difference('v').as('v')"
                                        "|alert().crit(lambda: sigma(\"v\") > 9.0)");
    script_write(rig, "m,host=server01 v=1 1\nm,host=server01 v=2 2\nm,host=server01 v=4 3\nm,host=server01 v=8 4\n");
    kap_runner_save(rig, &snapshot);
    kap_saving_set_has_older_reader(true);
    kap_runner_save(rig, &for_older);
    kap_saving_set_has_older_reader(false);
    assert_int_equal(count_occurrences(&snapshot, "server01"), 1);
    assert_int_equal(count_occurrences(&for_older, "server01"), 5);
    kap_runner_free(rig);
}

/* Gives the annex of the node with this number an unknown version, so that it is skipped. */
static void hide_annex(struct kap_buf *snapshot, uint8_t number)
{
    enum { VERSION_AT = 29 };
    const char head[] = { 'G', 0, 0, 0, 0, (char)number, 0, 0, 0x40 };
    char *record = memmem(snapshot->p, snapshot->n, head, sizeof head);
    assert_non_null(record);
    record[VERSION_AT] = 99;
}

TEST(a_window_without_saved_arrivals_takes_the_time_of_its_newest_point)
{
    enum { WINDOW = 2, WRITTEN_S = 2000, LOADED_S = 3000 };
    static const char windowed[] = "stream|from()|window().period(1h).every(1h)|mean('v')";
    for (int has_annex = 0; has_annex <= 1; has_annex++) {
        KAP_AUTO_BUF struct kap_buf snapshot = { 0 };
        struct kap_runner *first, *second;
        struct kap_error err;
        OK(script_open(windowed, WRITTEN_S * KAP_S, &first, &err), &err);
        OK(script_open(windowed, LOADED_S * KAP_S, &second, &err), &err);
        script_write(first, "m v=1 1000000000000\n");
        kap_runner_save(first, &snapshot);
        if (!has_annex)
            hide_annex(&snapshot, WINDOW);
        OK(kap_instance_load(kap_runner_instance(second), kap_buf_str(&snapshot), false, &err), &err);
        assert_int_equal(kap_runner_instance(second)->nodes[WINDOW].arrivals_s[0], has_annex ? WRITTEN_S : 1000);
        kap_runner_free(first);
        kap_runner_free(second);
    }
}

/* Damaged snapshots are errors, never worse. */
TEST(damage_is_an_error)
{
    struct kap_graph *g = graph();
    struct kap_buf out[NODES_MAX] = { 0 };
    struct kap_runner *rig = rig_of(g, out);
    struct kap_random r;
    KAP_AUTO_BUF struct kap_buf b = { 0 }, snapshot = { 0 };
    struct kap_error err;
    int64_t t_ns = 10000;
    kap_random_seed(&r, 99);
    for (int i = 0; i < 100; i++) {
        line(&r, 3, &b, &t_ns);
        script_write(rig, b.p);
    }
    kap_runner_save(rig, &snapshot);
    kap_runner_free(rig);
    for (int i = 0; i < 300; i++) {
        KAP_AUTO_FREE char *copy = kap_strndup(snapshot.p, snapshot.n);
        size_t n = snapshot.n;
        if (i % 3 == 0)
            n = kap_random_below(&r, n);
        else
            copy[kap_random_below(&r, n)] ^= (char)(1 << kap_random_below(&r, 8));
        rig = rig_of(g, out);
        (void)kap_runner_load(rig, kap_strn(copy, n), &err);
        kap_runner_free(rig);
    }
    for (size_t i = 0; i < g->n; i++)
        kap_buf_done(&out[i]);
    kap_graph_unref(g);
}

TEST(values_come_back)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_snap w = kap_snap_writer(&b, 3), rd;
    struct kap_error err;
    const struct kap_value v[] = { kap_value_f(-0.0),
                                   kap_value_i(INT64_MIN),
                                   kap_value_b(true),
                                   kap_value_s(KAP_STR("a\0b")),
                                   { .type = KAP_MISSING } };
    for (size_t i = 0; i < KAP_COUNT(v); i++)
        kap_snap_value(&w, &v[i]);
    kap_snap_sym(&w, NULL);
    kap_snap_sym(&w, kap_sym_c("name"));
    assert_int_equal(kap_snap_reader(&rd, kap_buf_str(&b), 2, &err), KAP_EINVAL);
    assert_string_equal(err.msg, "snapshot has version 3, this node reads 2");
    assert_int_equal(kap_snap_reader(&rd, kap_buf_str(&b), 3, &err), KAP_OK);
    for (size_t i = 0; i < KAP_COUNT(v); i++) {
        const struct kap_value got = kap_snap_get_value(&rd);
        assert_int_equal(got.type, v[i].type);
        if (got.type != KAP_MISSING)
            assert_true(kap_value_eq(&got, &v[i]));
    }
    assert_null(kap_snap_get_sym(&rd));
    assert_ptr_equal(kap_snap_get_sym(&rd), kap_sym_c("name"));
    assert_int_equal(kap_snap_end(&rd, &err), KAP_OK);
    (void)kap_snap_get_u64(&rd);
    assert_int_equal(kap_snap_end(&rd, &err), KAP_EINVAL);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
