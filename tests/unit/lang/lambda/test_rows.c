/* Expressions over columns against the same point by point: random ones, to the last bit, with the same failures. */
#include "parse.h"
#include "test.h"

#include "base/memory/mem.h"
#include "base/numbers/random.h"
#include "base/data/rows.h"
#include "lang/lambda/lambda.h"

#include <math.h>

enum { EXPRESSIONS = 20000, FIELDS = 6, TEXT = 2000 };

/* --- expressions --- */

struct writer {
    struct kap_random random;
    struct kap_buf text;
};

static unsigned below(struct writer *w, unsigned n)
{
    return (unsigned)kap_random_below(&w->random, n);
}

static const char *one_of(struct writer *w, const char *const *v, unsigned n)
{
    return v[below(w, n)];
}
#define ONE_OF(w, ...) \
    one_of(w, (const char *const[]){ __VA_ARGS__ }, KAP_COUNT(((const char *const[]){ __VA_ARGS__ })))

static void write_value(struct writer *w, char type, int depth);

static void write_call(struct writer *w, const char *name, const char *types, int depth)
{
    kap_buf_addf(&w->text, "%s(", name);
    for (const char *t = types; *t; t++) {
        kap_buf_adds(&w->text, t == types ? "" : ", ");
        write_value(w, *t, depth);
    }
    kap_buf_addc(&w->text, ')');
}

static void write_operator(struct writer *w, char left, const char *op, char right, int depth)
{
    kap_buf_addc(&w->text, '(');
    write_value(w, left, depth);
    kap_buf_addf(&w->text, " %s ", op);
    write_value(w, right, depth);
    kap_buf_addc(&w->text, ')');
}

static void write_leaf(struct writer *w, char type)
{
    switch (type) {
    case 'f': kap_buf_adds(&w->text, ONE_OF(w, "\"f\"", "\"g\"", "2.0", "0.5", "0.0")); return;
    case 'i': kap_buf_adds(&w->text, ONE_OF(w, "\"i\"", "\"j\"", "3", "1", "0")); return;
    case 's': kap_buf_adds(&w->text, ONE_OF(w, "\"s\"", "\"tag\"", "'a'", "''")); return;
    default: kap_buf_adds(&w->text, ONE_OF(w, "\"b\"", "TRUE", "FALSE", "isPresent(\"f\")", "isPresent(\"none\")"));
    }
}

static void write_float(struct writer *w, int depth)
{
    switch (below(w, 7)) {
    case 0: write_call(w, ONE_OF(w, "abs", "sqrt", "floor", "log"), "f", depth); return;
    case 1: write_call(w, ONE_OF(w, "pow", "max", "atan2"), "ff", depth); return;
    case 2: write_call(w, "if", "bff", depth); return;
    case 3: write_call(w, "float", "i", depth); return;
    case 4: write_call(w, ONE_OF(w, "sigma", "spread"), "f", depth); return;
    default: write_operator(w, 'f', ONE_OF(w, "+", "-", "*", "/"), 'f', depth);
    }
}

static void write_boolean(struct writer *w, int depth)
{
    const char *compare = ONE_OF(w, "<", "<=", ">", ">=", "==", "!=");
    switch (below(w, 7)) {
    case 0:
    case 1: write_operator(w, 'b', ONE_OF(w, "AND", "OR"), 'b', depth); return;
    case 2: write_operator(w, 'i', compare, 'f', depth); return;
    case 3: write_operator(w, 'f', compare, 'i', depth); return;
    case 4: write_operator(w, 's', compare, 's', depth); return;
    case 5: write_operator(w, 'i', compare, 'i', depth); return;
    default: write_operator(w, 'f', compare, 'f', depth);
    }
}

static void write_value(struct writer *w, char type, int depth)
{
    if (below(w, 20) == 0)
        type = "fisb"[below(w, 4)]; /* which may be an error */
    if (depth == 0 || below(w, 4) == 0) {
        write_leaf(w, type);
    } else if (type == 'f') {
        write_float(w, depth - 1);
    } else if (type == 'b') {
        write_boolean(w, depth - 1);
    } else if (type == 's') {
        write_operator(w, 's', "+", 's', depth - 1);
    } else if (below(w, 6) == 0) {
        write_call(w, "int", "f", depth - 1);
    } else if (below(w, 12) == 0) {
        kap_buf_adds(&w->text, "count()");
    } else {
        write_operator(w, 'i', ONE_OF(w, "+", "-", "*", "/", "%"), 'i', depth - 1);
    }
}

/* --- points --- */

struct points {
    struct kap_str strings[KAP_ROWS_MAX][FIELDS];
    union kap_cell cells[KAP_ROWS_MAX][FIELDS];
    const union kap_cell *each[KAP_ROWS_MAX];
    const struct kap_tags *tags[KAP_ROWS_MAX];
    struct kap_group *groups[KAP_ROWS_MAX]; /* none */
    int64_t time_ns[KAP_ROWS_MAX];
    uint8_t at[KAP_ROWS_MAX];
    struct kap_rows_field own[FIELDS];
    const union kap_cell *loaded[FIELDS];
    struct kap_rows_memory room;
    struct kap_row_points all;
    struct kap_rows rows;
};

static struct kap_value random_value(struct writer *w, char type)
{
    static const double floats[] = { 0, -1.5, 2, 1e300, 0.1, 7 };
    static const int64_t integers[] = { 0, -1, 2, INT64_MIN, 10, 7 };
    static const char *const texts[] = { "", "a", "b", "ab", "tag", "1" };
    const unsigned i = below(w, KAP_COUNT(floats));
    return type == 'f'   ? kap_value_f(floats[i])
           : type == 'i' ? kap_value_i(integers[i])
           : type == 's' ? kap_value_s(kap_str(texts[i]))
                         : kap_value_b(i % 2);
}

static void make_points(struct writer *w, struct points *p)
{
    static const char *const names[FIELDS] = { "f", "g", "i", "j", "s", "b" };
    static const char types[] = "ffiisb";
    const uint32_t n = 1 + below(w, KAP_ROWS_MAX);
    p->rows = (struct kap_rows){ &p->all, p->at, 0, FIELDS, p->own };
    for (uint32_t i = 0; i < n; i++) {
        const struct kap_tag tag = { kap_sym_c("tag"), random_value(w, 's').s };
        for (size_t f = 0; f < FIELDS; f++) {
            const struct kap_value v = random_value(w, types[f]);
            p->strings[i][f] = v.type == KAP_STRING ? v.s : kap_strn("", 0);
            if (v.type == KAP_STRING)
                p->cells[i][f].s = &p->strings[i][f];
            else
                p->cells[i][f].i = v.type == KAP_BOOL ? v.b : v.i;
        }
        p->each[i] = p->cells[i];
        p->tags[i] = kap_tags_new(&tag, 1);
        p->time_ns[i] = i;
        p->at[p->rows.n] = (uint8_t)i;
        p->rows.n += below(w, 3) > 0;
    }
    for (uint32_t f = 0; f < FIELDS; f++) {
        p->own[f] = (struct kap_rows_field){ kap_sym_c(names[f]), random_value(w, types[f]).type, f, NULL };
        p->loaded[f] = NULL;
    }
    p->room.used = 0;
    p->all = (struct kap_row_points){ .n = n,
                                      .nfields = FIELDS,
                                      .time_ns = p->time_ns,
                                      .tags = p->tags,
                                      .groups = p->groups,
                                      .cells = p->each,
                                      .original_fields = p->own,
                                      .loaded = p->loaded,
                                      .memory = &p->room };
}

static void free_points(struct points *p)
{
    for (uint32_t i = 0; i < p->all.n; i++)
        kap_tags_unref(p->tags[i]);
}

/* --- comparison --- */

struct tally {
    size_t same, failures, left; /* left: to point by point, as a whole */
};

static bool same_value(const struct kap_value *a, const struct kap_value *b)
{
    if (a->type != b->type)
        return false;
    if (a->type == KAP_FLOAT && isnan(a->f) && isnan(b->f))
        return true;
    return a->type == KAP_STRING ? kap_str_eq(a->s, b->s) : a->type == KAP_BOOL ? a->b == b->b : a->i == b->i;
}

static void compare(struct kap_lambda *l, const struct points *p, const char *text, struct kap_arena *scratch,
                    struct tally *tally)
{
    struct kap_lambda_rows form;
    struct kap_lambda_state *states[KAP_ROWS_MAX], *one = kap_lambda_state_new(l), *other = kap_lambda_state_new(l);
    struct kap_lambda_env env = { .scratch = scratch };
    struct kap_error err;
    const union kap_cell *cells = NULL;
    for (uint32_t k = 0; k < p->rows.n; k++)
        states[k] = one;
    if (p->rows.n == 0 || !kap_lambda_prepare_rows(l, &p->rows, &form)) {
        tally->left++;
    } else {
        const uint32_t done = kap_lambda_rows_eval(l, &p->rows, states, &env, &cells);
        for (uint32_t k = 0; k <= done && k < p->rows.n; k++) {
            struct kap_point point;
            struct kap_field fields[FIELDS];
            struct kap_value want = { 0 };
            kap_rows_point(&p->rows, p->at[k], fields, &point);
            env = kap_lambda_env_point(&point);
            env.scratch = scratch;
            const bool ok = kap_lambda_eval(l, other, &env, &want, &err) == KAP_OK;
            const struct kap_value got = k < done ? kap_cell_value(form.type, cells[p->at[k]]) : want;
            if (k < done && (!ok || !same_value(&got, &want)))
                fail_msg("%s: point %u differs (%s)", text, k, ok ? "value" : err.msg);
            if (!ok && !form.may_fail)
                fail_msg("%s: fails, which was not foreseen: %s", text, err.msg);
            tally->same += k < done;
            tally->failures += !ok;
        }
    }
    kap_lambda_state_free(one);
    kap_lambda_state_free(other);
}

TEST(test_random_expressions)
{
    struct writer w = { 0 };
    struct tally tally = { 0 };
    struct points *p = KAP_NEW(struct points);
    struct kap_arena *a = kap_arena_new(), *scratch = kap_arena_new();
    kap_random_seed(&w.random, 4);
    for (int i = 0; i < EXPRESSIONS; i++) {
        struct kap_lambda *l;
        struct kap_error err;
        kap_buf_reset(&w.text);
        write_value(&w, "fisb"[i % 4], 4);
        const struct kap_expr *e = w.text.n < TEXT ? parse_lambda(a, kap_buf_str(&w.text).p) : NULL;
        if (e && kap_lambda_new(e, NULL, &l, &err) == KAP_OK) {
            make_points(&w, p);
            compare(l, p, w.text.p, scratch, &tally);
            free_points(p);
            kap_lambda_free(l);
        }
        kap_arena_reset(a);
        kap_arena_reset(scratch);
    }
    assert_true(tally.same > 100000);
    assert_true(tally.failures > 100);
    assert_true(tally.left > 100 && tally.left < EXPRESSIONS / 2);
    kap_arena_free(a);
    kap_arena_free(scratch);
    kap_buf_done(&w.text);
    kap_free(p);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
