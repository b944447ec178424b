/* Follows data through one rendering, for kap_template_render_marked() (marks.h). exec.c reports each constant, call
 * and printed value to the tracker. Strings stay at their address during a rendering, so the tracker keeps their marks
 * by address, and template values need no room for them. Only the rendering thread uses a tracker. */
#ifndef KAP_LANG_TEMPLATE_TRACKER_H
#define KAP_LANG_TEMPLATE_TRACKER_H

#include "base/text/marked_text.h"
#include "lang/template/internal.h"

struct kap_tracker {
    struct kap_arena *arena;
    /* The marks of the strings in the dot that are not only data. */
    struct kap_marked_texts known;
    /* Maps the address and length of each string that was seen to its marks. The creator owns the map. */
    struct kap_map *strings;
    /* One mark for each byte of the output, up to the end of the latest action. */
    struct kap_buf output;
};

/* Records that the template's author wrote this value. */
void kap_tracker_note_constant(struct kap_tracker *t, struct kap_tvalue v);
/* Derives the marks of a function's result from its `n` arguments. A string result is replaced by a copy. */
void kap_tracker_note_function(struct kap_tracker *t, const struct kap_tfn *fn, struct kap_tcall *call,
                               const struct kap_tvalue *args, size_t n, struct kap_tvalue *result);
/* Does the same for a method of the value `self`. */
void kap_tracker_note_method(struct kap_tracker *t, struct kap_tvalue self, const struct kap_tvalue *args, size_t n,
                             struct kap_tvalue *result);
/* Records that an action has printed `v` as the part of the output that begins at the index `start`. */
void kap_tracker_note_output(struct kap_tracker *t, struct kap_tvalue v, struct kap_str output, size_t start);
/* Returns a copy of the complete output with its marks, and frees the tracker's buffer. */
struct kap_marked_text kap_tracker_finish_output(struct kap_tracker *t, struct kap_str output);

#endif
