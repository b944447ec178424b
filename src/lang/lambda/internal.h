/* The internals of the compiler for lambda expressions such as "usage" > 90 (lambda.h). A "reference" is the name of a
 * field or tag in double quotes. Its type is only known when a point arrives, so an expression is compiled in two
 * steps:
 * - check.c turns the syntax tree into a checked tree (struct kap_lnode), once for each struct kap_lambda.
 * - specialise.c turns that into typed code (struct kap_code, a tree of function pointers) for the types that the
 *   references currently have. The result is a "specialisation" (struct kap_spec), of which a few are cached.
 *
 * The operators are in operators.c, and the functions in functions.c and functions_str.c. The code reads references and
 * constants from an array of values, in which each has an index called its "slot".
 *
 * Kapacitor 1.5.7 checks types before it computes values, but checks the operands of comparisons and logical operators
 * only when it evaluates them. To match that, a type error inside one of those becomes code that fails when it is
 * reached, so that an AND or OR can skip it. Every other type error fails the whole expression at once.
 *
 * Threads: one at a time for each struct kap_lambda. */
#ifndef KAP_LANG_LAMBDA_INTERNAL_H
#define KAP_LANG_LAMBDA_INTERNAL_H

#include "base/numbers/random.h"
#include "base/data/rows.h"
#include "lang/lambda/functions.h"
#include "lang/lambda/lambda.h"
#include "lang/lambda/regex.h"

#define KAP_TYPES 8 /* Number of values of enum kap_type. */
/* Stands for an unknown or invalid type where an int holds an enum kap_type. */
#define KAP_TYPE_NONE (-1)
/* Maximum number of arguments of a function. */
#define KAP_LAMBDA_ARGS 4
/* Number of specialisations that a lambda caches. */
#define KAP_LAMBDA_SPECS 4

/* A node of the checked tree. */
struct kap_lnode {
    /* The node of the syntax tree that it was made from. */
    const struct kap_expr *e;
    const struct kap_lnode *parent;
    /* Position among the arguments of the parent, counted from 1, or 0 if the parent is not a call. */
    int arg;
    struct kap_lnode *left, *right, **args;
    size_t nargs;
    /* The built-in function that is called, or NULL. */
    const struct kap_lambda_fn *fn;
    /* The caller-supplied function that is called, or NULL. */
    const struct kap_lambda_extra *extra;
    /* The slot of a reference or constant, and -1 for other nodes. */
    int slot;
    /* The result type if it is known without data, and otherwise KAP_TYPE_NONE. */
    int const_type;
    /* The result type depends on a reference or a call, so it is only checked during specialisation. */
    bool is_dynamic;
};

/* One distinct name that the expression refers to. */
struct kap_ref {
    const struct kap_sym *name;
    /* The name is "time", which means the point's timestamp. */
    bool is_time;
    /* The indexes at which the name was last found in the `fields`, `extra_fields` and `tags` of an environment. They
     * are tried first. */
    uint32_t field_hint, extra_field_hint, tag_hint;
};

/* The state of the stateful functions of one expression, for one group of points. */
struct kap_lambda_state {
    /* Hash of the expression, which keeps a saved state from being loaded for another one. */
    uint64_t expr_hash;
    /* The last result of count(). */
    int64_t count;
    /* For sigma(): the number of values, their mean, and the sum of their squared deviations. */
    double sigma_n, sigma_mean, sigma_m2;
    /* For spread(): the smallest and largest value so far. */
    double spread_min, spread_max;
    /* The generator of rand(). */
    struct kap_random random;
};

/* The context of one evaluation of typed code. */
struct kap_run {
    /* The value of each slot. */
    const struct kap_value *const *values;
    const struct kap_lambda_env *env;
    struct kap_lambda_state *state;
    struct kap_error *err;
    /* KAP_OK until the evaluation fails. Then `err` is set, and results are meaningless. */
    enum kap_status status;
    /* All failures so far are deferred type errors. */
    bool has_failed_by_types;
};

/* A node of typed code. `eval` computes the node's value, and `type` says which member of that union is valid. */
struct kap_code {
    union {
        double (*f)(const struct kap_code *c, struct kap_run *r);
        /* For ints, times and durations. */
        int64_t (*i)(const struct kap_code *c, struct kap_run *r);
        bool (*b)(const struct kap_code *c, struct kap_run *r);
        struct kap_str (*s)(const struct kap_code *c, struct kap_run *r);
        const struct kap_regex *(*re)(const struct kap_code *c, struct kap_run *r);
        void (*any)(void);
    } eval;
    /* The slot of a reference or constant, which is read without calling `eval`. It is -1 for other nodes. */
    int slot;
    enum kap_type type;
    const struct kap_code *left, *right, **args;
    size_t nargs;
    /* The C function behind a call with one float argument, or NULL. */
    double (*math)(double);
    /* The C function behind a call with two float arguments, or NULL. */
    double (*math2)(double, double);
    /* The rule of a binary operator, or NULL. */
    const struct kap_operator_rule *rule;
    /* The node of the checked tree that it was made from. */
    const struct kap_lnode *node;
    /* The message of a node that fails when it is reached, or NULL. */
    const char *error;
};

/* Applies a binary operator to the columns `a` and `b` of several points (base/data/rows.h), and writes the column
 * `ret`. Returns how many of the first `n` points of `r->at` precede the first one for which it fails, or `n` if it
 * fails for none. */
typedef uint32_t kap_rows_op(const struct kap_rows *r, uint32_t n, const union kap_cell *a, const union kap_cell *b,
                             union kap_cell *ret);

/* Defines a binary operator for one pair of operand types. */
struct kap_operator_rule {
    enum kap_op op;
    enum kap_type left, right, ret;
    /* The function for one point. Its real type is that of the member of kap_code.eval for the result type `ret`. */
    void (*eval)(void);
    /* The function for columns, or NULL if the operator only works point by point. */
    kap_rows_op *rows;
};

/* A specialisation: the typed code for one combination of the types of the references. */
struct kap_spec {
    /* The enum kap_type of each reference. NULL while this cache entry is unused. */
    int8_t *types;
    struct kap_arena *arena;
    /* The code, or NULL if the expression is invalid for these types. Then `error` says why. */
    const struct kap_code *root;
    /* The type of the result. */
    enum kap_type type;
    const char *error;
    /* Every node can be evaluated on whole columns. */
    bool over_columns;
    /* The evaluation fails for some values. */
    bool may_fail;
    /* `ncodes` is the number of nodes. `nstateful` is the number of calls other than if() and plain math, which include
     * all calls of stateful functions. */
    uint32_t ncodes, nstateful;
};

/* A compiled expression. */
struct kap_lambda {
    struct kap_arena *arena;
    const struct kap_expr *expr;
    /* The functions that the caller has added to the built-in ones, or NULL. */
    const struct kap_lambda_extra *extra;
    struct kap_lnode *root;
    /* The distinct references. The index of each is its slot. */
    struct kap_ref *refs;
    size_t nrefs, refs_cap;
    /* The names of the references, except "time". */
    const struct kap_sym **names;
    size_t nnames;
    /* Storage for each slot: first for the references, used when they are not fields, and then for the constants. */
    struct kap_value *values;
    size_t nvalues, values_cap;
    /* Points to the current value of each slot, which is in `values` or, for a field, in the point itself. */
    const struct kap_value **value_ptrs;
    /* What kap_lambda_stateful() and kap_lambda_pure() return. */
    bool stateful, pure;
    /* Hash of the expression's text. */
    uint64_t hash;
    struct kap_spec specs[KAP_LAMBDA_SPECS];
    /* The entry of `specs` that the last evaluation used. */
    struct kap_spec *spec;
    /* Index of the entry of `specs` that is replaced next. */
    unsigned next_spec;
    /* The result of kap_lambda_has_failed_by_types(). */
    bool has_failed_by_types;
};

/* Builds the checked tree of `l->expr` and assigns the slots. Fails for errors that are certain without data. */
enum kap_status kap_lambda_check(struct kap_lambda *l, struct kap_error *err);
/* Appends the expression of a node for an error message, as Kapacitor 1.5.7 prints it. */
void kap_lnode_format(struct kap_buf *b, const struct kap_lnode *n);
/* Returns the rule for a binary operator on these types, or NULL if there is none. */
const struct kap_operator_rule *kap_operator_rule_find(enum kap_op op, int left, int right);
/* Returns the table of all rules, and its length in `n`. */
const struct kap_operator_rule *kap_operator_rules(size_t *n);
/* Returns whether the operator is arithmetic: one from KAP_OP_ADD to KAP_OP_MOD. */
bool kap_op_is_math(enum kap_op op);
/* Returns whether the operator is AND or OR. It is false for the negation. */
bool kap_op_is_logical(enum kap_op op);
/* Appends the error message for an operator that has no rule for these types. */
void kap_op_explain_mismatch(struct kap_buf *b, enum kap_op op, int left, int right);
/* Generates the code of `spec` for the types in `spec->types`, or sets `spec->error`. */
void kap_lambda_specialise(const struct kap_lambda *l, struct kap_spec *spec);
/* Points `l->spec` at the specialisation for the types of the current values, and generates it if it is not cached. */
void kap_lambda_select_spec(struct kap_lambda *l);
/* Sets `over_columns`, `may_fail`, `ncodes` and `nstateful` from the code of `spec`. */
void kap_spec_analyse(struct kap_spec *spec);
/* Appends the error message for the node `n`, whose result has `type` where a boolean is needed. */
void kap_lnode_explain_not_bool(struct kap_buf *b, const struct kap_lnode *n, int type);
/* Fails the evaluation at the node `n`, unless it has already failed. `text` gets the prefix of
 * kap_lnode_add_error_prefix(). */
void kap_run_fail(struct kap_run *r, const struct kap_lnode *n, enum kap_status status, const char *text);
/* Appends "Failed to handle N argument: " for each call that encloses `n`, outermost first. */
void kap_lnode_add_error_prefix(struct kap_buf *b, const struct kap_lnode *n);
/* Evaluates the arguments of a call node, and then calls its function. A failure is recorded in `r`. */
struct kap_value kap_code_call(const struct kap_code *c, struct kap_run *r);

/* Each of these five evaluates a node whose type is known: float; int, time or duration; bool; string; regex. */
static inline double kap_code_f(const struct kap_code *c, struct kap_run *r)
{
    return c->slot >= 0 ? r->values[c->slot]->f : c->eval.f(c, r);
}
static inline int64_t kap_code_i(const struct kap_code *c, struct kap_run *r)
{
    return c->slot >= 0 ? r->values[c->slot]->i : c->eval.i(c, r);
}
static inline bool kap_code_b(const struct kap_code *c, struct kap_run *r)
{
    return c->slot >= 0 ? r->values[c->slot]->b : c->eval.b(c, r);
}
static inline struct kap_str kap_code_s(const struct kap_code *c, struct kap_run *r)
{
    return c->slot >= 0 ? r->values[c->slot]->s : c->eval.s(c, r);
}
static inline const struct kap_regex *kap_code_re(const struct kap_code *c, struct kap_run *r)
{
    return c->slot >= 0 ? r->values[c->slot]->re : c->eval.re(c, r);
}

/* Evaluates a node of any type. */
struct kap_value kap_code_value(const struct kap_code *c, struct kap_run *r);

/* Converts a float to int64 as Go does on amd64, where NaN and values out of range give the smallest integer. */
static inline int64_t kap_float_to_int(double f)
{
    return f >= -9223372036854775808.0 && f < 9223372036854775808.0 ? (int64_t)f : INT64_MIN;
}

#endif
