/* The ring against a plain list of copies: pushes and pops at random, read whole, by index, by column, and through
 * snapshots. */
#include "base/memory/mem.h"
#include "base/numbers/random.h"
#include "base/time/duration.h"
#include "stream/runtime/window_ring.h"
#include "test.h"

enum { POINTS_MAX = 400 };

struct model {
    struct kap_groups *groups;
    struct kap_group *group;
    const struct kap_tags *tags[2];
    struct kap_point *v[POINTS_MAX];
    size_t n;
};

static const struct kap_columns all = { .all = true, .tags = true };

static void model_init(struct model *m)
{
    m->groups = kap_groups_new();
    m->group = kap_groups_get(m->groups, &(struct kap_dims){ 0 }, kap_sym_empty, kap_tags_empty);
    for (int i = 0; i < 2; i++)
        m->tags[i] = kap_tags_new(&(struct kap_tag){ kap_sym_c("host"), kap_str(i ? "a" : "b") }, 1);
    m->n = 0;
}

static void model_pop(struct model *m, size_t n)
{
    for (size_t i = 0; i < n; i++)
        kap_point_free(m->groups, m->v[i]);
    memmove((void *)m->v, (void *)(m->v + n), (m->n - n) * sizeof *m->v);
    m->n -= n;
}

static void model_done(struct model *m)
{
    model_pop(m, m->n);
    kap_group_unref(m->groups, m->group);
    kap_groups_free(m->groups);
    kap_tags_unref(m->tags[0]);
    kap_tags_unref(m->tags[1]);
}

/* `order` 0: nothing but one float at equal distances; else fields, types, tags and times vary. */
static void push(struct model *m, struct kap_ring *r, struct kap_random *rnd, int order, int64_t *t_ns)
{
    struct kap_field f[3];
    uint32_t n = 0;
    *t_ns += order == 0 || kap_random_below(rnd, 10) ? 1000 : (int64_t)kap_random_below(rnd, 5000) - 2500;
    if (order == 0 || kap_random_below(rnd, 20))
        f[n++] = (struct kap_field){ kap_sym_c("v"), kap_value_f((double)kap_random_below(rnd, 100) / 8) };
    else
        f[n++] = (struct kap_field){ kap_sym_c("v"), kap_value_i((int64_t)kap_random_below(rnd, 100)) };
    if (order > 1 && kap_random_below(rnd, 3))
        f[n++] = (struct kap_field){ kap_sym_c("s"), kap_value_s(kap_str(kap_random_below(rnd, 2) ? "text" : "")) };
    if (order > 1 && kap_random_below(rnd, 3))
        f[n++] = (struct kap_field){ kap_sym_c("b"), kap_value_b(kap_random_below(rnd, 2) != 0) };
    const struct kap_point p = {
        .time_ns = *t_ns,
        .db = kap_sym_empty,
        .rp = kap_sym_empty,
        .name = kap_sym_empty,
        .group = m->group,
        .tags = m->tags[order > 1 && kap_random_below(rnd, 30) == 0],
        .fields = f,
        .nfields = n,
    };
    kap_ring_push(r, &p, &all);
    m->v[m->n++] = kap_point_copy(&p);
}

static void assert_same_point(const struct kap_point *got, const struct kap_point *want)
{
    assert_int_equal(got->time_ns, want->time_ns);
    assert_true(kap_tags_eq(got->tags, want->tags));
    assert_int_equal(got->nfields, want->nfields);
    for (uint32_t i = 0; i < want->nfields; i++) {
        const struct kap_value *v = kap_point_field(got, want->fields[i].key);
        assert_non_null(v);
        assert_true(kap_value_eq(v, &want->fields[i].v));
    }
}

static void assert_columns(const struct model *m, const struct kap_ring *r)
{
    enum kap_type want = m->n ? m->v[0]->fields[0].v.type : KAP_MISSING;
    for (size_t i = 0; i < m->n; i++)
        if (m->v[i]->fields[0].v.type != want)
            want = KAP_MISSING;
    assert_int_equal(kap_ring_field_type(r, kap_sym_c("v")), want);
    assert_int_equal(kap_ring_field_type(r, kap_sym_c("none")), KAP_MISSING);
    if (want != KAP_FLOAT)
        return;
    size_t at = 0;
    for (struct kap_ring_span span = { 0 }; kap_ring_next_span(r, kap_sym_c("v"), &span);)
        for (uint32_t i = 0; i < span.n; i++, at++) {
            assert_true(span.v[i].f == m->v[at]->fields[0].v.f);
            assert_int_equal(kap_ring_span_time(&span, i), m->v[at]->time_ns);
        }
    assert_int_equal(at, m->n);
}

static void assert_same(const struct model *m, const struct kap_ring *r)
{
    struct kap_field_buf fields = { 0 };
    struct kap_point p = { .group = m->group };
    struct kap_ring_iter it = kap_ring_begin(r);
    assert_int_equal(r->n, m->n);
    for (size_t i = 0; i < m->n; i++) {
        assert_true(kap_ring_next(r, &it, &fields, &p));
        assert_same_point(&p, m->v[i]);
        struct kap_ring_iter there = kap_ring_at(r, i);
        assert_true(kap_ring_next(r, &there, &fields, &p));
        assert_same_point(&p, m->v[i]);
    }
    assert_false(kap_ring_next(r, &it, &fields, &p));
    if (m->n) {
        assert_int_equal(kap_ring_first_time(r), m->v[0]->time_ns);
        assert_int_equal(kap_ring_last_time(r), m->v[m->n - 1]->time_ns);
    }
    assert_columns(m, r);
    kap_field_buf_done(&fields);
}

static void through_a_snapshot(struct kap_ring *r)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_ring back = { 0 };
    struct kap_snap w = kap_snap_writer(&b, 2), in;
    struct kap_error err;
    kap_ring_save(r, &w);
    assert_int_equal(kap_snap_reader_since(&in, kap_buf_str(&b), 1, 2, &err), KAP_OK);
    kap_ring_load(&back, &in, &all);
    assert_int_equal(kap_snap_end(&in, &err), KAP_OK);
    kap_ring_done(r);
    assert_int_equal(r->bytes, 0);
    *r = back;
}

TEST(a_ring_is_a_list)
{
    for (uint64_t seed = 1; seed <= 60; seed++) {
        struct kap_random rnd;
        struct model m;
        struct kap_ring r = { 0 };
        int64_t t_ns = 1000000;
        kap_random_seed(&rnd, seed);
        model_init(&m);
        for (int step = 0; step < 60; step++) {
            for (uint64_t i = kap_random_below(&rnd, 20); i && m.n < POINTS_MAX; i--)
                push(&m, &r, &rnd, (int)(seed % 3), &t_ns);
            const size_t gone = m.n < 40 ? 0 : (size_t)kap_random_below(&rnd, step % 10 ? 20 : m.n + 1);
            kap_ring_pop(&r, gone);
            model_pop(&m, gone);
            assert_same(&m, &r);
            if (step % 15 == 14) {
                through_a_snapshot(&r);
                assert_same(&m, &r);
            }
        }
        kap_ring_done(&r);
        assert_int_equal(r.bytes, 0);
        model_done(&m);
    }
}

/* Snapshots of the first form are read: points one by one. */
TEST(the_first_form_is_read)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    struct kap_snap w = kap_snap_writer(&b, 1), in;
    struct kap_error err;
    struct model m;
    struct kap_ring r = { 0 };
    const struct kap_value v = kap_value_f(2.5);
    kap_snap_u64(&w, 1);
    kap_snap_i64(&w, 77);
    kap_snap_tags(&w, kap_tags_empty);
    kap_snap_u64(&w, 1);
    kap_snap_sym(&w, kap_sym_c("v"));
    kap_snap_value(&w, &v);
    assert_int_equal(kap_snap_reader_since(&in, kap_buf_str(&b), 1, 2, &err), KAP_OK);
    kap_ring_load(&r, &in, &all);
    assert_int_equal(kap_snap_end(&in, &err), KAP_OK);
    model_init(&m);
    const struct kap_field f = { kap_sym_c("v"), v };
    m.v[m.n++] = kap_point_copy(&(struct kap_point){ .time_ns = 77,
                                                     .db = kap_sym_empty,
                                                     .rp = kap_sym_empty,
                                                     .name = kap_sym_empty,
                                                     .group = m.group,
                                                     .tags = kap_tags_empty,
                                                     .fields = &f,
                                                     .nfields = 1 });
    assert_same(&m, &r);
    kap_ring_done(&r);
    model_done(&m);
}

TEST(one_number_at_equal_distances_takes_ten_bytes)
{
    struct kap_random rnd;
    struct model m;
    struct kap_ring r = { 0 };
    const struct kap_columns keep = { .names = (const struct kap_sym *[]){ kap_sym_c("v") }, .n = 1, .cap = 1 };
    kap_random_seed(&rnd, 1);
    model_init(&m);
    const struct kap_field f = { kap_sym_c("v"), kap_value_f(1) };
    for (int i = 0; i < 10 * KAP_RING_CHUNK; i++)
        kap_ring_push(
            &r,
            &(struct kap_point){ .time_ns = i * 1000, .tags = m.tags[0], .group = m.group, .fields = &f, .nfields = 1 },
            &keep);
    assert_true(r.bytes <= 10 * r.n);
    kap_ring_done(&r);
    model_done(&m);
}

/* Returns the bytes of a ring whose points are one or two units apart, and checks it while it slides. After the point
 * with the index `jump_at`, the time also advances by `jump_ns`. */
static size_t slide_with_uneven_times(int64_t unit_ns, int jump_at, int64_t jump_ns, size_t length,
                                      const struct kap_columns *keep)
{
    struct model m;
    struct kap_ring r = { 0 };
    const struct kap_field f = { kap_sym_c("v"), kap_value_f(1) };
    model_init(&m);
    struct kap_point p = { .time_ns = 7, .tags = kap_tags_empty, .group = m.group, .fields = &f, .nfields = 1 };
    for (int i = 0; i < 3 * KAP_RING_CHUNK; i++) {
        kap_ring_push(&r, &p, keep);
        m.v[m.n++] = kap_point_copy(&p);
        if (m.n > length) {
            kap_ring_pop(&r, 1);
            model_pop(&m, 1);
        }
        assert_same(&m, &r);
        p.time_ns += (1 + i % 2) * unit_ns + (i == jump_at ? jump_ns : 0);
    }
    const size_t bytes = r.bytes;
    through_a_snapshot(&r);
    assert_same(&m, &r);
    kap_ring_done(&r);
    model_done(&m);
    return bytes;
}

TEST(uneven_times_take_two_bytes_while_they_are_whole_seconds_apart)
{
    const struct kap_columns keep = { .all = true };
    const size_t points = (size_t)3 * KAP_RING_CHUNK;
    assert_int_equal(slide_with_uneven_times(KAP_MS, 0, 0, points, &keep) -
                         slide_with_uneven_times(KAP_S, 0, 0, points, &keep),
                     6 * points);
    const int64_t jumps_ns[] = { 1, -KAP_MINUTE, 32760 * KAP_S, -32770 * KAP_S, 65536 * KAP_S };
    for (size_t i = 0; i < KAP_COUNT(jumps_ns); i++)
        for (int at = 0; at < 40; at++)
            (void)slide_with_uneven_times(KAP_S, at, jumps_ns[i], at % 2 ? 5 : 50,
                                          &(struct kap_columns){ .all = true, .fold = KAP_FOLD_MAX });
}

/* Replaces the ring with one that is loaded from its snapshot. A copy of that with a changed byte must be refused, or
 * be readable. */
static void reload_packed(struct kap_ring *ring, const struct kap_columns *keep, const struct model *m,
                          struct kap_random *r)
{
    KAP_AUTO_BUF struct kap_buf saved = { 0 };
    struct kap_snap w = kap_snap_writer(&saved, 6), in;
    kap_ring_save_packed(ring, keep, &w);
    kap_ring_done(ring);
    assert_int_equal(kap_snap_reader(&in, kap_buf_str(&saved), 6, NULL), KAP_OK);
    assert_true(kap_ring_load_packed(ring, &in, keep));
    assert_int_equal(kap_snap_end(&in, NULL), KAP_OK);

    struct kap_ring damaged = { 0 };
    struct kap_field_buf fields = { 0 };
    struct kap_point p = { .group = m->group };
    saved.p[1 + kap_random_below(r, saved.n - 1)] = (char)kap_random_below(r, 256);
    assert_int_equal(kap_snap_reader(&in, kap_buf_str(&saved), 6, NULL), KAP_OK);
    (void)kap_ring_load_packed(&damaged, &in, keep);
    size_t points = 0;
    for (struct kap_ring_iter it = kap_ring_begin(&damaged); kap_ring_next(&damaged, &it, &fields, &p);)
        points++;
    assert_true(in.bad || points == ring->n);
    kap_field_buf_done(&fields);
    kap_ring_done(&damaged);
    assert_int_equal(damaged.bytes, 0);
}

/* The fields change by amounts of all sizes, and some points lack a field or have another type. Every other run goes
 * through snapshots. */
TEST(a_selectors_ring_keeps_the_other_fields)
{
    static const int64_t numbers[] = { 0, 1, -1, 4096, -8192, INT64_MAX, INT64_MIN, INT64_MAX / 2 + 2 };
    static const char text[3000] = "text";
    const struct kap_columns keep = { .all = true, .tags = true, .selected = kap_sym_c("v") };
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct model m;
        struct kap_ring ring = { 0 };
        struct kap_field_buf fields = { 0 };
        struct kap_random r;
        model_init(&m);
        kap_random_seed(&r, seed);
        for (int i = 0; i < POINTS_MAX; i++) {
            const int64_t number = numbers[kap_random_below(&r, KAP_COUNT(numbers))];
            const struct kap_field f[] = {
                { kap_sym_c("i"), kap_value_i(number) },
                { keep.selected, kap_value_f(i) },
                { kap_sym_c("f"), i % 17 == 16 ? kap_value_i(1) : kap_value_f((double)number) },
                { kap_sym_c("b"), kap_value_b(kap_random_below(&r, 2) != 0) },
                { kap_sym_c("s"), kap_value_s(kap_strn(text, i % 50 ? kap_random_below(&r, 4) : sizeof text)) },
            };
            const struct kap_point p = { .time_ns = i * (int64_t)seed * KAP_S,
                                         .tags = m.tags[0],
                                         .fields = f,
                                         .nfields = kap_random_below(&r, 9) ? 5 : 4 };
            kap_ring_push(&ring, &p, &keep);
            m.v[m.n++] = kap_point_copy(&p);
            const size_t popped = i % 40 ? 0 : kap_random_below(&r, m.n);
            kap_ring_pop(&ring, popped);
            model_pop(&m, popped);
            if (seed % 2 && i % 7 == 0)
                reload_packed(&ring, &keep, &m, &r);
        }
        struct kap_point got = { .group = m.group };
        struct kap_ring_iter it = kap_ring_begin(&ring);
        for (size_t i = 0; i < m.n; i++) {
            assert_true(kap_ring_next(&ring, &it, &fields, &got));
            assert_same_point(&got, m.v[i]);
        }
        kap_field_buf_done(&fields);
        kap_ring_done(&ring);
        assert_int_equal(ring.bytes, 0);
        model_done(&m);
    }
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
