/* The binary operators of lambda expressions: one function for each operator and pair of operand types, and the table
 * of rules in which the compiler finds them (internal.h). The suffix of a function's name gives the operand types, so
 * lt_fi() is float < int.
 *
 * Most operators exist twice: NAME() evaluates one point, and NAME_rows() whole columns of points (base/data/rows.h).
 * Operands are evaluated from left to right, because functions in them may keep state.
 *
 * internal.h declares the exported functions. kap_operator_rule_find() returns the rule for an operator and two types,
 * or NULL, and kap_operator_rules() the whole table. kap_op_explain_mismatch() appends the error message for types that
 * have no rule. */
#include "base/containers/buf.h"
#include "lang/lambda/internal.h"

/* The macros below take types as letters: F float, I integer, N an integer converted to float, B boolean, S string. For
 * each letter, TYPE_ is the C type, CODE_ evaluates an operand, CELL_ reads a cell of a column, and CELL_.._OF makes a
 * cell. */

#define TYPE_F double
#define TYPE_I int64_t
#define TYPE_N double
#define TYPE_B bool
#define TYPE_S struct kap_str
#define CODE_F(code, r) kap_code_f(code, r)
#define CODE_I(code, r) kap_code_i(code, r)
#define CODE_N(code, r) (double)kap_code_i(code, r)
#define CODE_B(code, r) kap_code_b(code, r)
#define CODE_S(code, r) kap_code_s(code, r)
#define CELL_F(cell) (cell).f
#define CELL_I(cell) (cell).i
#define CELL_N(cell) (double)(cell).i
#define CELL_B(cell) ((cell).i != 0)
#define CELL_S(cell) *(cell).s
#define CELL_F_OF(value) \
    (union kap_cell) \
    { \
        .f = (value) \
    }
#define CELL_I_OF(value) \
    (union kap_cell) \
    { \
        .i = (value) \
    }
#define CELL_B_OF(value) \
    (union kap_cell) \
    { \
        .i = (value) \
    }

/* Defines name() and name_rows() for an operator that cannot fail. `expr` computes the result from `x` and `y`. */
#define BINARY(name, ret, left_type, right_type, expr) \
    static TYPE_##ret name(const struct kap_code *c, struct kap_run *r) \
    { \
        const TYPE_##left_type x = CODE_##left_type(c->left, r); \
        const TYPE_##right_type y = CODE_##right_type(c->right, r); \
        return expr; \
    } \
    static uint32_t name##_rows(const struct kap_rows *r, uint32_t n, const union kap_cell *restrict a, \
                                const union kap_cell *restrict b, union kap_cell *restrict v) \
    { \
        for (uint32_t i = 0, all = r->points->n; i < all; i++) { \
            const TYPE_##left_type x = CELL_##left_type(a[i]); \
            const TYPE_##right_type y = CELL_##right_type(b[i]); \
            v[i] = CELL_##ret##_OF(expr); \
        } \
        return n; \
    }

/* Defines the six comparisons for one pair of types. */
#define COMPARE(suffix, left_type, right_type) \
    BINARY(eq_##suffix, B, left_type, right_type, x == y) \
    BINARY(ne_##suffix, B, left_type, right_type, x != y) \
    BINARY(lt_##suffix, B, left_type, right_type, x < y) \
    BINARY(le_##suffix, B, left_type, right_type, x <= y) \
    BINARY(gt_##suffix, B, left_type, right_type, x > y) \
    BINARY(ge_##suffix, B, left_type, right_type, x >= y)

COMPARE(ff, F, F)
COMPARE(ii, I, I)
COMPARE(fi, F, N)
COMPARE(if, N, F)

/* Returns true if two strings are equal. The length or the first byte decides most comparisons without memcmp(). */
static inline bool are_strings_equal(struct kap_str x, struct kap_str y)
{
    return x.n == y.n && (x.n == 0 || (x.p[0] == y.p[0] && (x.n == 1 || memcmp(x.p, y.p, x.n) == 0)));
}
BINARY(eq_ss, B, S, S, are_strings_equal(x, y))
BINARY(ne_ss, B, S, S, !are_strings_equal(x, y))
BINARY(lt_ss, B, S, S, kap_str_cmp(x, y) < 0)
BINARY(le_ss, B, S, S, kap_str_cmp(x, y) <= 0)
BINARY(gt_ss, B, S, S, kap_str_cmp(x, y) > 0)
BINARY(ge_ss, B, S, S, kap_str_cmp(x, y) >= 0)
BINARY(eq_bb, B, B, B, x == y)
BINARY(ne_bb, B, B, B, x != y)

/* Defines the four operators with a float result for one pair of types. */
#define CALCULATE(suffix, left_type, right_type) \
    BINARY(add_##suffix, F, left_type, right_type, x + y) \
    BINARY(sub_##suffix, F, left_type, right_type, x - y) \
    BINARY(mul_##suffix, F, left_type, right_type, x *y) \
    BINARY(div_##suffix, F, left_type, right_type, x / y)

CALCULATE(ff, F, F)
CALCULATE(fn, F, N)
CALCULATE(nf, N, F)

/* Integers wrap around on overflow, as in Go. */
BINARY(add_ii, I, I, I, (int64_t)((uint64_t)x + (uint64_t)y))
BINARY(sub_ii, I, I, I, (int64_t)((uint64_t)x - (uint64_t)y))
BINARY(mul_ii, I, I, I, (int64_t)((uint64_t)x *(uint64_t)y))
BINARY(mul_if, I, I, F, kap_float_to_int((double)x *y))
BINARY(mul_fi, I, F, I, kap_float_to_int(x *(double)y))
BINARY(div_if, I, I, F, kap_float_to_int((double)x / y))

/* Fails the evaluation, unless it has already failed. Returns 0 as a placeholder. */
static int64_t fail_division_by_zero(struct kap_run *r)
{
    if (r->status == KAP_OK)
        r->status = kap_fail(r->err, KAP_EINVAL, "runtime error: integer divide by zero");
    return 0;
}

/* Returns true if both numbers fit into 32 unsigned bits, which many processors divide faster than 64 bits. */
static inline bool fit_in_32_bits(int64_t x, int64_t y)
{
    return ((uint64_t)x | (uint64_t)y) <= UINT32_MAX;
}

/* Returns x / y, where y is not 0. A divisor of -1 is handled separately, because INT64_MIN / -1 would trap. */
static inline int64_t quotient(int64_t x, int64_t y)
{
    if (fit_in_32_bits(x, y))
        return (uint32_t)x / (uint32_t)y;
    return y == -1 ? (int64_t)(0 - (uint64_t)x) : x / y;
}
static inline int64_t remainder_of(int64_t x, int64_t y)
{
    if (fit_in_32_bits(x, y))
        return (uint32_t)x % (uint32_t)y;
    return y == -1 ? 0 : x % y;
}

/* Defines name() and name_rows() for an integer operator that fails if the divisor is 0. */
#define DIVISION(name, function) \
    static int64_t name(const struct kap_code *c, struct kap_run *r) \
    { \
        const int64_t x = kap_code_i(c->left, r); \
        const int64_t y = kap_code_i(c->right, r); \
        return y == 0 ? fail_division_by_zero(r) : function(x, y); \
    } \
    static uint32_t name##_rows(const struct kap_rows *r, uint32_t n, const union kap_cell *a, \
                                const union kap_cell *b, union kap_cell *v) \
    { \
        for (uint32_t k = 0; k < n; k++) { \
            const uint8_t i = r->at[k]; \
            if (b[i].i == 0) \
                return k; \
            v[i].i = function(a[i].i, b[i].i); \
        } \
        return n; \
    }
DIVISION(div_ii, quotient)
DIVISION(mod_ii, remainder_of)

static struct kap_str add_ss(const struct kap_code *c, struct kap_run *r);

/* Returns true if the node is a concatenation of strings. */
static inline bool is_concatenation(const struct kap_code *c)
{
    return c->slot < 0 && c->eval.s == add_ss;
}

/* Concatenates a + b + c.. into the scratch arena at once, without copying each intermediate result. */
static struct kap_str concatenate_all(const struct kap_code *c, struct kap_run *r)
{
    size_t n = 1, bytes = 0;
    for (const struct kap_code *at = c; is_concatenation(at); at = at->left)
        n++;
    const struct kap_code **parts = KAP_ARENA_ARRAY(r->env->scratch, const struct kap_code *, n);
    struct kap_str *texts = KAP_ARENA_ARRAY(r->env->scratch, struct kap_str, n);
    for (size_t i = n; i-- > 1; c = c->left)
        parts[i] = c->right;
    parts[0] = c;
    for (size_t i = 0; i < n; i++) {
        texts[i] = kap_code_s(parts[i], r);
        bytes += texts[i].n;
    }
    char *text = kap_arena_raw(r->env->scratch, bytes + 1), *to = text;
    for (size_t i = 0; i < n; i++)
        to = texts[i].n ? mempcpy(to, texts[i].p, texts[i].n) : to;
    *to = 0;
    return kap_strn(text, bytes);
}

/* Concatenates two strings into the scratch arena. */
static struct kap_str add_ss(const struct kap_code *c, struct kap_run *r)
{
    if (is_concatenation(c->left))
        return concatenate_all(c, r);
    const struct kap_str x = kap_code_s(c->left, r);
    const struct kap_str y = kap_code_s(c->right, r);
    char *p = kap_arena_raw(r->env->scratch, x.n + y.n + 1);
    if (x.n)
        memcpy(p, x.p, x.n);
    if (y.n)
        memcpy(p + x.n, y.p, y.n);
    p[x.n + y.n] = 0;
    return kap_strn(p, x.n + y.n);
}

static bool and_bb(const struct kap_code *c, struct kap_run *r)
{
    return kap_code_b(c->left, r) && r->status == KAP_OK && kap_code_b(c->right, r);
}

static bool or_bb(const struct kap_code *c, struct kap_run *r)
{
    return kap_code_b(c->left, r) || (r->status == KAP_OK && kap_code_b(c->right, r));
}

/* AND and OR on columns do not short-circuit. They are used only if both operands can be computed for all points, so
 * that the results are the same. */
static uint32_t and_bb_rows(const struct kap_rows *r, uint32_t n, const union kap_cell *a, const union kap_cell *b,
                            union kap_cell *v)
{
    for (uint32_t i = 0; i < r->points->n; i++)
        v[i].i = a[i].i & b[i].i;
    return n;
}

static uint32_t or_bb_rows(const struct kap_rows *r, uint32_t n, const union kap_cell *a, const union kap_cell *b,
                           union kap_cell *v)
{
    for (uint32_t i = 0; i < r->points->n; i++)
        v[i].i = a[i].i | b[i].i;
    return n;
}

static bool match(const struct kap_code *c, struct kap_run *r)
{
    const struct kap_str s = kap_code_s(c->left, r);
    const struct kap_regex *re = kap_code_re(c->right, r);
    bool matched = false;
    if (r->status != KAP_OK)
        return false;
    struct kap_error err;
    const enum kap_status status = kap_regex_match(re, s, &matched, &err);
    if (status != KAP_OK)
        kap_run_fail(r, c->node, status, err.msg);
    return matched;
}

static bool not_match(const struct kap_code *c, struct kap_run *r)
{
    return !match(c, r);
}

/* --- The table of operators --- */

/* A rule for an operator that only works point by point. */
#define POINT_RULE(op, l, r, ret, fn) \
    { \
        KAP_OP_##op, KAP_##l, KAP_##r, KAP_##ret, (void (*)(void))(fn), NULL \
    }

/* A rule for an operator that also works on columns. */
#define RULE(op, l, r, ret, fn) \
    { \
        KAP_OP_##op, KAP_##l, KAP_##r, KAP_##ret, (void (*)(void))(fn), fn##_rows \
    }
#define COMPARISONS(l, r, suffix) \
    RULE(EQ, l, r, BOOL, eq_##suffix), RULE(NE, l, r, BOOL, ne_##suffix), RULE(LT, l, r, BOOL, lt_##suffix), \
        RULE(LE, l, r, BOOL, le_##suffix), RULE(GT, l, r, BOOL, gt_##suffix), RULE(GE, l, r, BOOL, ge_##suffix)
#define CALCULATIONS(l, r, suffix) \
    RULE(ADD, l, r, FLOAT, add_##suffix), RULE(SUB, l, r, FLOAT, sub_##suffix), RULE(MUL, l, r, FLOAT, mul_##suffix), \
        RULE(DIV, l, r, FLOAT, div_##suffix)

static const struct kap_operator_rule rules[] = {
    RULE(AND, BOOL, BOOL, BOOL, and_bb),
    RULE(OR, BOOL, BOOL, BOOL, or_bb),
    RULE(EQ, BOOL, BOOL, BOOL, eq_bb),
    RULE(NE, BOOL, BOOL, BOOL, ne_bb),
    COMPARISONS(FLOAT, FLOAT, ff),
    COMPARISONS(INT, INT, ii),
    COMPARISONS(FLOAT, INT, fi),
    COMPARISONS(INT, FLOAT, if),
    COMPARISONS(STRING, STRING, ss),
    COMPARISONS(DURATION, DURATION, ii),
    POINT_RULE(MATCH, STRING, REGEX, BOOL, match),
    POINT_RULE(NOT_MATCH, STRING, REGEX, BOOL, not_match),
    CALCULATIONS(FLOAT, FLOAT, ff),
    CALCULATIONS(FLOAT, INT, fn),
    CALCULATIONS(INT, FLOAT, nf),
    RULE(ADD, INT, INT, INT, add_ii),
    RULE(SUB, INT, INT, INT, sub_ii),
    RULE(MUL, INT, INT, INT, mul_ii),
    RULE(DIV, INT, INT, INT, div_ii),
    RULE(MOD, INT, INT, INT, mod_ii),
    RULE(ADD, DURATION, DURATION, DURATION, add_ii),
    RULE(SUB, DURATION, DURATION, DURATION, sub_ii),
    RULE(MUL, DURATION, INT, DURATION, mul_ii),
    RULE(MUL, INT, DURATION, DURATION, mul_ii),
    RULE(MUL, DURATION, FLOAT, DURATION, mul_if),
    RULE(MUL, FLOAT, DURATION, DURATION, mul_fi),
    RULE(DIV, DURATION, INT, DURATION, div_ii),
    RULE(DIV, DURATION, FLOAT, DURATION, div_if),
    RULE(DIV, DURATION, DURATION, INT, div_ii),
    POINT_RULE(ADD, STRING, STRING, STRING, add_ss),
};

const struct kap_operator_rule *kap_operator_rules(size_t *n)
{
    *n = sizeof rules / sizeof *rules;
    return rules;
}

const struct kap_operator_rule *kap_operator_rule_find(enum kap_op op, int left, int right)
{
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++)
        if (rules[i].op == op && (int)rules[i].left == left && (int)rules[i].right == right)
            return &rules[i];
    return NULL;
}

bool kap_op_is_math(enum kap_op op)
{
    return op >= KAP_OP_ADD && op <= KAP_OP_MOD;
}

bool kap_op_is_logical(enum kap_op op)
{
    return op == KAP_OP_AND || op == KAP_OP_OR;
}

/* Returns true if any rule for the operator has this type on either side. */
static bool type_has_op(int type, enum kap_op op)
{
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++)
        if (rules[i].op == op && ((int)rules[i].left == type || (int)rules[i].right == type))
            return true;
    return false;
}

static const char *type_name(int type)
{
    return type == KAP_TYPE_NONE ? "invalid type" : kap_type_name((enum kap_type)type);
}

void kap_op_explain_mismatch(struct kap_buf *b, enum kap_op op, int left, int right)
{
    const char *kind = kap_op_is_math(op) ? "math" : kap_op_is_logical(op) ? "logical" : "comparison";
    if (left != KAP_TYPE_NONE && !type_has_op(left, op))
        kap_buf_addf(b, "invalid %s operator %s for type %s", kind, kap_op_text(op), type_name(left));
    else
        kap_buf_addf(b,
                     "mismatched type to binary operator. got %s %s %s. see bool(), int(), float(), string(), "
                     "duration()",
                     type_name(left), kap_op_text(op), type_name(right));
}
