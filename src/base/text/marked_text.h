/* A marked text is a text that knows which of its bytes came from data, such as tag values, and which a template's
 * author wrote. Templates produce such texts (lang/template/marks.h), and base/text/escape_data.h escapes their data
 * for a destination. All markup consists of ASCII punctuation, so the marks of other bytes have no meaning in a
 * finished text.
 *
 * Ownership: texts are borrowed, and marks are in the given arena. Threads: the functions only touch their
 * arguments. */
#ifndef KAP_BASE_MARKED_TEXT_H
#define KAP_BASE_MARKED_TEXT_H

#include "base/memory/arena.h"

struct kap_marked_text {
    struct kap_str text;
    /* One flag for each byte of the text. */
    bool *is_data;
};

/* A set of punctuation characters, which is initially zero. */
struct kap_punctuation {
    bool has[256];
};

/* Returns whether the byte at index `i` has a letter or digit on both sides, as in "used_percent". */
bool kap_text_is_inside_word(struct kap_str text, size_t i);
/* Returns whether a word by which chats address a whole channel, such as "here", begins at index `i`. */
bool kap_text_has_channel_word(struct kap_str text, size_t i);
/* If a mention of a whole channel begins at index `i`, such as "@all" or "<!here>", returns the index of its word.
 * Otherwise returns 0. */
size_t kap_text_find_channel_mention(struct kap_str text, size_t i);
/* Adds the punctuation of a text to the set, except for a '_' inside a word, which is never markup. */
void kap_punctuation_add_text(struct kap_punctuation *set, struct kap_str text);
/* Does the same for those bytes of a text whose mark equals `is_data`. */
void kap_punctuation_add_marked(struct kap_punctuation *set, struct kap_marked_text m, bool is_data);

/* Gives all bytes of the text the same mark. */
struct kap_marked_text kap_text_mark_all(struct kap_str text, bool is_data, struct kap_arena *arena);
/* Marks the characters of the set as data, wherever they are in the text. */
struct kap_marked_text kap_text_mark_punctuation(struct kap_str text, const struct kap_punctuation *data,
                                                 struct kap_arena *arena);
/* Copies the marks of `model` to `m` in order, for each punctuation character that both have equally often. So the
 * model may differ in its words and numbers. */
void kap_marked_text_copy_marks(struct kap_marked_text m, struct kap_marked_text model);
/* Returns the concatenation of two texts, copied into the arena. */
struct kap_marked_text kap_marked_text_join(struct kap_marked_text a, struct kap_marked_text b,
                                            struct kap_arena *arena);

/* A table in which the marks of a whole text can be looked up. It is initially zero. */
struct kap_marked_texts {
    struct kap_marked_text *v;
    size_t n;
};

/* Adds a text. Call kap_marked_texts_sort() after the last one. */
void kap_marked_texts_add(struct kap_marked_texts *all, struct kap_marked_text m, struct kap_arena *arena);
/* Prepares the table for lookups. Equal texts are merged, and a byte is data if it is that in any of them. */
void kap_marked_texts_sort(struct kap_marked_texts *all);
/* Adds a text to a sorted table, which stays sorted. It replaces the marks of an equal text. */
void kap_marked_texts_set(struct kap_marked_texts *all, struct kap_marked_text m, struct kap_arena *arena);
/* Returns the text with its marks from the table. A text that is not in the table is all data. */
struct kap_marked_text kap_marked_texts_find(struct kap_marked_texts all, struct kap_str text, struct kap_arena *arena);

#endif
