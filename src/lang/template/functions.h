/* What the files of template functions and methods share. Internal to them. */
#ifndef KAP_LANG_TEMPLATE_FUNCTIONS_H
#define KAP_LANG_TEMPLATE_FUNCTIONS_H

#include "lang/template/internal.h"

/* call.c */
bool kap_t_fail(struct kap_tcall *c, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Gives the buffer's text back, and frees it. */
bool kap_t_return_text(struct kap_tcall *c, struct kap_buf *b, struct kap_tvalue *ret);

static inline struct kap_tvalue kap_t_bool(bool b)
{
    return (struct kap_tvalue){ .kind = KAP_T_BOOL, .b = b };
}

static inline struct kap_tvalue kap_t_float(double f)
{
    return (struct kap_tvalue){ .kind = KAP_T_FLOAT, .f = f };
}
/* Fails unless the value has this type of Go. */
bool kap_t_require_type(struct kap_tcall *c, struct kap_tvalue v, const char *type);

/* The functions of Prometheus and Alertmanager. Each table ends with an entry without a name. */
extern const struct kap_tfn kap_t_string_functions[], kap_t_humanize_functions[], kap_t_prometheus_functions[],
    kap_t_alertmanager_functions[];

#define KAP_T_METHOD(name) \
    static bool name(struct kap_tcall *c, struct kap_tvalue self, const struct kap_tvalue *a, struct kap_tvalue *ret)
#define KAP_T_FN(name) bool name(struct kap_tcall *c, const struct kap_tvalue *a, size_t n, struct kap_tvalue *ret)
/* compare.c */
KAP_T_FN(kap_fn_and);
KAP_T_FN(kap_fn_or);
KAP_T_FN(kap_fn_not);
KAP_T_FN(kap_fn_eq);
KAP_T_FN(kap_fn_ne);
KAP_T_FN(kap_fn_lt);
KAP_T_FN(kap_fn_le);
KAP_T_FN(kap_fn_gt);
KAP_T_FN(kap_fn_ge);
/* functions_text.c */
KAP_T_FN(kap_fn_print);
KAP_T_FN(kap_fn_println);
KAP_T_FN(kap_fn_printf);
KAP_T_FN(kap_fn_html);
KAP_T_FN(kap_fn_js);
KAP_T_FN(kap_fn_urlquery);
KAP_T_FN(kap_fn_json);
KAP_T_FN(kap_fn_json_compact);

#endif
