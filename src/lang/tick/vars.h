/* Converts between the two forms of a TICKscript variable. struct kap_tick_var is the form in which the API lists the
 * variables of a script and a task supplies values for them. struct kap_arg is the form of a value while the script is
 * evaluated. Internal to lang/tick. The functions have no state of their own. */
#ifndef KAP_LANG_TICK_VARS_H
#define KAP_LANG_TICK_VARS_H

#include "lang/tick/tick.h"

/* Stores the variable type of a value in `ret`. Returns false if it has none, as for a node or time(). */
bool kap_tick_arg_type(const struct kap_arg *a, enum kap_var_type *ret);
/* Returns the name of a type in error messages, such as "boolean". */
const char *kap_tick_type_name(enum kap_var_type t);
/* Returns the name of a type in scripts and JSON, such as "bool". */
const char *kap_tick_type_keyword(enum kap_var_type t);
/* Looks a type up by its name in scripts and JSON. Returns false if there is none. */
bool kap_tick_type_find(struct kap_str declared, enum kap_var_type *ret);

/* Adds a declared variable with `value` as its default, or without a default if that is NULL. Strings are copied, but
 * the tree of a lambda must stay valid until kap_tick_vars_finish(). */
void kap_tick_vars_add(struct kap_tick_vars *vars, struct kap_str name, struct kap_str description,
                       enum kap_var_type type, const struct kap_arg *value);
/* Appends a shallow copy of `var`, without sorting. */
void kap_tick_vars_append(struct kap_tick_vars *vars, const struct kap_tick_var *var);
/* Compares two struct kap_tick_var by name, for qsort(). */
int kap_tick_vars_compare_names(const void *a, const void *b);
/* Completes a set after the last kap_tick_vars_add(). Sorts it by name, keeps only the last of variables with the same
 * name, and replaces the trees of lambdas by their text. */
void kap_tick_vars_finish(struct kap_tick_vars *vars);
/* Converts a supplied variable to a value. A regex is compiled and a lambda is parsed, which may fail. The graph `g`
 * owns the results. */
enum kap_status kap_tick_var_value(const struct kap_tick_var *v, struct kap_graph *g, struct kap_arg *ret,
                                   struct kap_error *err);
/* Returns the placeholder for a template's variable that has a type but no value: zero, empty, or the lambda TRUE. */
struct kap_arg kap_tick_zero_value(enum kap_var_type type, struct kap_graph *g);

#endif
