/* Helpers for the functions and methods that templates can call, declared in functions.h. `c` is the context of the
 * call. kap_t_fail() records an error in it and returns false. kap_t_return_text() makes the text of a buffer the
 * call's result, and frees the buffer. kap_t_require_type() fails unless an argument has the named Go type. */
#include "lang/template/functions.h"

bool kap_t_fail(struct kap_tcall *c, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    kap_vfail(c->err, KAP_EINVAL, fmt, ap);
    va_end(ap);
    return false;
}

bool kap_t_return_text(struct kap_tcall *c, struct kap_buf *b, struct kap_tvalue *ret)
{
    const bool failed = b->failed;
    *ret = kap_t_str(kap_arena_str(c->arena, kap_buf_str(b)));
    kap_buf_done(b);
    return failed ? kap_t_fail(c, "the result is longer than %zu bytes", KAP_T_MAX_OUTPUT) : true;
}

bool kap_t_require_type(struct kap_tcall *c, struct kap_tvalue v, const char *type)
{
    return strcmp(kap_t_type_name(v), type) == 0 ||
           kap_t_fail(c, "wrong type for value; expected %s; got %s", type, kap_t_type_name(v));
}
