/* Internal header of the files that implement the functions and methods which templates can call, such as `len` or
 * `.Format`. functions.c and methods.c look them up by name, and exec.c calls them on the thread that renders the
 * template.
 *
 * An implementation gets the call's context `c` and the arguments `a`. It stores its result in `*ret` and returns true,
 * or records an error in `c` and returns false. */
#ifndef KAP_LANG_TEMPLATE_FUNCTIONS_H
#define KAP_LANG_TEMPLATE_FUNCTIONS_H

#include "lang/template/internal.h"

/* Records a formatted error message in `c`. Always returns false. */
bool kap_t_fail(struct kap_tcall *c, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Sets `*ret` to a copy of the buffer's text in the call's arena, and frees the buffer. Fails if the buffer has
 * exceeded its limit. */
bool kap_t_return_text(struct kap_tcall *c, struct kap_buf *b, struct kap_tvalue *ret);

static inline struct kap_tvalue kap_t_bool(bool b)
{
    return (struct kap_tvalue){ .kind = KAP_T_BOOL, .b = b };
}

static inline struct kap_tvalue kap_t_float(double f)
{
    return (struct kap_tvalue){ .kind = KAP_T_FLOAT, .f = f };
}
/* Fails unless the name of the value's Go type is `type`. */
bool kap_t_require_type(struct kap_tcall *c, struct kap_tvalue v, const char *type);

/* The tables of the functions of Prometheus and Alertmanager. Each ends with an entry whose name is NULL. */
extern const struct kap_tfn kap_t_string_functions[], kap_t_humanize_functions[], kap_t_prometheus_functions[],
    kap_t_alertmanager_functions[];

/* Begins the definition of a method. `self` is the value on which it is called. */
#define KAP_T_METHOD(name) \
    static bool name(struct kap_tcall *c, struct kap_tvalue self, const struct kap_tvalue *a, struct kap_tvalue *ret)
/* Declares a function, or begins its definition. `n` is the number of arguments. */
#define KAP_T_FN(name) bool name(struct kap_tcall *c, const struct kap_tvalue *a, size_t n, struct kap_tvalue *ret)
/* Go's built-in functions for logic and comparison (compare.c). */
KAP_T_FN(kap_fn_and);
KAP_T_FN(kap_fn_or);
KAP_T_FN(kap_fn_not);
KAP_T_FN(kap_fn_eq);
KAP_T_FN(kap_fn_ne);
KAP_T_FN(kap_fn_lt);
KAP_T_FN(kap_fn_le);
KAP_T_FN(kap_fn_gt);
KAP_T_FN(kap_fn_ge);
/* Go's built-in functions that format or escape text, and Kapacitor's json and jsonCompact (functions_text.c). */
KAP_T_FN(kap_fn_print);
KAP_T_FN(kap_fn_println);
KAP_T_FN(kap_fn_printf);
KAP_T_FN(kap_fn_html);
KAP_T_FN(kap_fn_js);
KAP_T_FN(kap_fn_urlquery);
KAP_T_FN(kap_fn_json);
KAP_T_FN(kap_fn_json_compact);

#endif
