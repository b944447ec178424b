/* Renders a template into a marked text (base/text/marked_text.h), so that the data in the output of each action can be
 * escaped for the destination. The template's literal text, its string constants, numbers and times count as written by
 * the author. Strings of the dot are data, whatever functions are applied to them, except for safeHtml and safeUrl.
 *
 * Ownership: results are in the arena. Threads: as for kap_template_render(). */
#ifndef KAP_LANG_TEMPLATE_MARKS_H
#define KAP_LANG_TEMPLATE_MARKS_H

#include "base/text/marked_text.h"
#include "lang/template/template.h"

/* Works like kap_template_render(), and sets `ret` to the partial output after a failure too. `known` has the marks of
 * those strings of the dot that are not only data, such as a message that another template has produced. */
enum kap_status kap_template_render_marked(const struct kap_template *t, struct kap_tvalue dot,
                                           struct kap_marked_texts known, struct kap_arena *arena,
                                           struct kap_marked_text *ret, struct kap_error *err);

#endif
