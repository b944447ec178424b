/* The built-in functions of lambda expressions, such as abs() and strContains(). One table has their names, signatures,
 * implementations and documentation. The lambda compiler looks functions up in it, and docs/reference/lambda.md is
 * generated from it. Threads: the table is constant. */
#ifndef KAP_LANG_LAMBDA_FUNCTIONS_H
#define KAP_LANG_LAMBDA_FUNCTIONS_H

#include "base/error.h"
#include "base/data/value.h"

struct kap_run;
struct kap_lambda_state;
union kap_cell;

/* Implements a function: computes `*ret` from arguments that match one of its signatures. Returns false and sets `err`
 * if it fails. */
typedef bool (*kap_lambda_call_fn)(struct kap_run *r, const struct kap_value *args, size_t nargs, struct kap_value *ret,
                                   struct kap_error *err);

enum kap_lambda_fn_flags {
    /* The function keeps a state for each expression and group of points. */
    KAP_FN_STATE = 1,
    /* The result depends on more than the arguments, as that of now() does. */
    KAP_FN_IMPURE = 2,
    /* The function is if(), which returns its second or third argument depending on the first. */
    KAP_FN_CHOICE = 4,
    /* The function never fails. Those with `math` or `math2` never fail either, and need no flag. */
    KAP_FN_NEVER_FAILS = 8,
};

/* Describes one function. */
struct kap_lambda_fn {
    const char *name;
    /* The heading under which the documentation lists the function. */
    const char *group;
    /* The signatures, separated by spaces. Each is "ARGUMENTS:RESULT" with one letter for each type: f float, i int, s
     * string, b boolean, t time, d duration, r regex, m missing. So "sii:s" takes a string and two ints, and returns a
     * string. */
    const char *signatures;
    const char *doc;
    /* The implementation. NULL if `math` is set. */
    kap_lambda_call_fn call;
    /* The implementation of a function with the signature "f:f". */
    double (*math)(double);
    /* Bits of enum kap_lambda_fn_flags. */
    unsigned flags;
    /* A faster alternative to `call` for the signature "ff:f". */
    double (*math2)(double, double);
    /* An alternative to `call` for a stateful function that never fails, used on columns of points. Updates the state
     * with the argument `x`, if the function has one, and returns the result. */
    union kap_cell (*step)(struct kap_lambda_state *s, union kap_cell x);
};

/* All functions, in the order of the documentation. An entry with a NULL name ends the table. */
extern const struct kap_lambda_fn kap_lambda_fns[];

const struct kap_lambda_fn *kap_lambda_fn_find(struct kap_str name); /* Returns NULL if there is no such function. */
/* Returns the enum kap_type of the result for arguments of these types, or -1 if no signature matches. */
int kap_lambda_fn_result(const struct kap_lambda_fn *fn, const enum kap_type *args, size_t nargs);
/* Like kap_lambda_fn_result(), for sets of possible types with the bits 1 << kap_type. Returns 0 if no signature
 * matches. */
unsigned kap_lambda_fn_results(const struct kap_lambda_fn *fn, const unsigned *args, size_t nargs);
struct kap_buf;
/* Appends the argument types of all signatures for a message, such as "[(float), (int)]". */
void kap_lambda_fn_signatures(struct kap_buf *b, const struct kap_lambda_fn *fn);

#endif
