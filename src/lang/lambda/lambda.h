/* Compiles and evaluates lambda expressions, the formulas and conditions of TICKscript such as "usage" > 90. Nodes of
 * tasks evaluate them for each point, and handlers use them as match conditions. A name in double quotes is a
 * "reference" to a field or tag of the point. An expression is compiled once, specialised for the types that its
 * references turn out to have, and then evaluated quickly: apart from some string functions and error messages, that
 * needs no heap allocation.
 *
 * A struct kap_lambda caches its specialisations, so each node of each running task needs its own. The state of the
 * stateful functions (sigma, count, spread, rand) is separate, with one struct kap_lambda_state for each group of
 * points.
 *
 * Ownership: the caller frees lambdas and states. Threads: one at a time for each of them. */
#ifndef KAP_LANG_LAMBDA_LAMBDA_H
#define KAP_LANG_LAMBDA_LAMBDA_H

#include "base/time/clock.h"
#include "base/error.h"
#include "base/data/point.h"
#include "lang/lambda/expr.h"

struct kap_lambda;
struct kap_lambda_state;

/* The input of one evaluation. References are looked up in the fields and tags, and a name that is in both is an error.
 * The reference "time" is `time_ns`. A null, which a join() has filled in, counts as missing. */
struct kap_lambda_env {
    const struct kap_field *fields;
    size_t nfields;
    /* Further fields, such as the results of earlier expressions. Their names differ from those in `fields`. If a name
     * is repeated, the last entry counts. Entries with a NULL key are ignored. */
    const struct kap_field *extra_fields;
    size_t nextra_fields;
    const struct kap_tags *tags;
    /* The caller guarantees that no tag has the name of a referenced field, so that check is skipped. */
    bool has_distinct_names;
    int64_t time_ns;
    /* The clock for now(). If NULL, now() returns the Unix epoch. */
    const struct kap_clock *clock;
    /* The arena in which computed strings are allocated. */
    struct kap_arena *scratch;
    /* Passed to the functions of struct kap_lambda_extra. */
    const void *ctx;
};

/* A function that the caller adds to the built-in ones, such as changed(), level() or name() in the match conditions of
 * handlers. It takes no arguments and returns a value of `type`. */
struct kap_lambda_extra {
    const char *name;
    enum kap_type type;
    struct kap_value (*fn)(const void *ctx);
};

/* Compiles `e`, which is copied. `extra` is NULL, or an array that ends with a NULL name and outlives the lambda. Fails
 * with the message of Kapacitor 1.5.7 for the errors that it finds at compile time: operators on operands whose types
 * are wrong regardless of the data. Fails with KAP_ELIMIT if `e` is deeper than KAP_LAMBDA_DEPTH. An unknown function
 * fails only in the evaluation. */
enum kap_status kap_lambda_new(const struct kap_expr *e, const struct kap_lambda_extra *extra, struct kap_lambda **ret,
                               struct kap_error *err);
/* Like kap_lambda_new(), but without the copy. The tree must outlive the lambda, as a tree in a task's graph does. */
enum kap_status kap_lambda_borrow(const struct kap_expr *e, const struct kap_lambda_extra *extra,
                                  struct kap_lambda **ret, struct kap_error *err);
void kap_lambda_free(struct kap_lambda *l);
/* Returns the lambda's expression tree, borrowed. */
const struct kap_expr *kap_lambda_expr(const struct kap_lambda *l);

/* Returns true if the expression calls a stateful function. */
bool kap_lambda_stateful(const struct kap_lambda *l);
/* Returns a new state, or NULL if `l` is not stateful. All functions here accept that NULL as the state. */
struct kap_lambda_state *kap_lambda_state_new(const struct kap_lambda *l);
void kap_lambda_state_free(struct kap_lambda_state *s);
/* Makes the state as it was when new. Its sequence of random numbers also begins again. */
void kap_lambda_state_reset(struct kap_lambda_state *s);
/* Appends a snapshot of the state, with a format version and a hash of the expression. Appends nothing if `s` is
 * NULL. */
void kap_lambda_state_save(const struct kap_lambda_state *s, struct kap_buf *out);
/* Restores a snapshot. Fails if it is damaged, has another version, or belongs to another expression. */
enum kap_status kap_lambda_state_load(struct kap_lambda_state *s, struct kap_str data, struct kap_error *err);

/* Finds the errors that do not depend on the data: unknown functions, wrong numbers of arguments, and impossible types.
 * Calls found() for each, with its position and a suggestion or NULL. Returns the set of types that the result may
 * have, as the bits 1 << kap_type. */
unsigned kap_lambda_types(const struct kap_expr *e, const struct kap_lambda_extra *extra,
                          void (*found)(void *ctx, const struct kap_expr *at, const char *message, const char *hint),
                          void *ctx);
/* Appends a set of types as text, such as "float or int". */
void kap_lambda_types_text(struct kap_buf *b, unsigned types);

/* Points `ret` at the distinct referenced names other than "time", and returns their number. They belong to `l`.
 * Callers use them to drop unused columns and to route points. */
size_t kap_lambda_refs(const struct kap_lambda *l, const struct kap_sym *const **ret);
/* Returns true if the result depends only on the referenced fields and tags, and not on a state, now(), "time" or an
 * extra function. */
bool kap_lambda_pure(const struct kap_lambda *l);

/* Evaluates the expression for one point, with `s` as the state of its group. A string result points into the input,
 * the expression or `env->scratch`. Fails if the result is missing, a time or a regex, because a field cannot hold
 * these. */
enum kap_status kap_lambda_eval(struct kap_lambda *l, struct kap_lambda_state *s, const struct kap_lambda_env *env,
                                struct kap_value *ret, struct kap_error *err);
/* Like kap_lambda_eval() for a condition. Fails with the message of Kapacitor 1.5.7 if the result is not a boolean. */
enum kap_status kap_lambda_eval_bool(struct kap_lambda *l, struct kap_lambda_state *s, const struct kap_lambda_env *env,
                                     bool *ret, struct kap_error *err);
/* --- Evaluation for many points at once, whose values are in columns (base/data/rows.h) --- */
struct kap_rows;
union kap_cell;
/* What is known about the results before they are computed. */
struct kap_lambda_rows {
    /* The type of the results. */
    enum kap_type type;
    /* The evaluation may fail for some points. A caller that then evaluates points again must not let a state advance
     * twice. */
    bool may_fail;
};

/* Prepares `l` for the column types of `r`, and describes the results in `ret`. Returns false if the points must be
 * evaluated one by one with kap_lambda_eval(). The columns of fields need not be computed yet (KAP_ROWS_LATER). */
bool kap_lambda_prepare_rows(struct kap_lambda *l, const struct kap_rows *r, struct kap_lambda_rows *ret);
/* Evaluates the rows for which kap_lambda_prepare_rows() has just succeeded, and points `ret` at a column with the
 * results that kap_lambda_eval() would give. `states` has one state for each of the `r->n` points, or is NULL if `l` is
 * not stateful. Returns the number of points before the first one for which the evaluation fails. Only their results
 * are valid. Pass the failing point to kap_lambda_eval() to get its error. The fields and tags in `env` are not
 * used. */
uint32_t kap_lambda_rows_eval(struct kap_lambda *l, const struct kap_rows *r, struct kap_lambda_state *const *states,
                              const struct kap_lambda_env *env, const union kap_cell **ret);
/* Returns the environment for a point. The caller still sets `clock` and `scratch`. */
static inline struct kap_lambda_env kap_lambda_env_point(const struct kap_point *p)
{
    return (
        struct kap_lambda_env){ .fields = p->fields, .nfields = p->nfields, .tags = p->tags, .time_ns = p->time_ns };
}

#endif
