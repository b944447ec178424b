/* Renders a template whose actions the caller prints, so that it can escape their values for a format such as JSON.
 *
 * Ownership and threads are as for kap_template_render(). */
#ifndef KAP_LANG_TEMPLATE_PRINTER_H
#define KAP_LANG_TEMPLATE_PRINTER_H

#include "lang/template/template.h"

struct kap_template_printer {
    void *ctx;
    /* Appends the value of an action to `out`, which has all output so far. `function` is the name of the function that
     * the action calls last, or "". */
    void (*print)(void *ctx, struct kap_buf *out, struct kap_tvalue v, const char *function);
};

/* Works like kap_template_render(), but lets `printer` write the values, unless it is NULL. */
enum kap_status kap_template_render_with(const struct kap_template *t, struct kap_tvalue dot,
                                         const struct kap_template_printer *printer, struct kap_arena *scratch,
                                         struct kap_buf *out, struct kap_error *err);

#endif
