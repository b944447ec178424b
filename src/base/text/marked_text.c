/* Implements base/text/marked_text.h: texts that know which of their bytes came from data. */
#include "base/text/marked_text.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

static bool is_word_byte(char c)
{
    return isalnum((unsigned char)c);
}

bool kap_text_is_inside_word(struct kap_str text, size_t i)
{
    return i > 0 && i + 1 < text.n && is_word_byte(text.p[i - 1]) && is_word_byte(text.p[i + 1]);
}

/* Returns the index behind the entry of the NULL-terminated `list` that begins at index `i`, or 0 if none does. */
static size_t skip_one_of(struct kap_str text, size_t i, const char *const *list)
{
    for (; *list; list++)
        if (text.n - i >= strlen(*list) && strncasecmp(text.p + i, *list, strlen(*list)) == 0)
            return i + strlen(*list);
    return 0;
}

bool kap_text_has_channel_word(struct kap_str text, size_t i)
{
    static const char *const words[] = { "all", "channel", "here", "everyone", NULL };
    const size_t end = i > 0 && is_word_byte(text.p[i - 1]) ? 0 : skip_one_of(text, i, words);
    return end && (end == text.n || !is_word_byte(text.p[end]));
}

size_t kap_text_find_channel_mention(struct kap_str text, size_t i)
{
    static const char *const openings[] = { "@", "<!", "<users/", NULL };
    const size_t word = text.p[i] == '@' || text.p[i] == '<' ? skip_one_of(text, i, openings) : 0;
    return word && kap_text_has_channel_word(text, word) ? word : 0;
}

static void add_byte(struct kap_punctuation *set, struct kap_str text, size_t i)
{
    const unsigned char c = (unsigned char)text.p[i];
    if (ispunct(c) && (c != '_' || !kap_text_is_inside_word(text, i)))
        set->has[c] = true;
}

void kap_punctuation_add_text(struct kap_punctuation *set, struct kap_str text)
{
    for (size_t i = 0; i < text.n; i++)
        add_byte(set, text, i);
}

void kap_punctuation_add_marked(struct kap_punctuation *set, struct kap_marked_text m, bool is_data)
{
    for (size_t i = 0; i < m.text.n; i++)
        if (m.is_data[i] == is_data)
            add_byte(set, m.text, i);
}

struct kap_marked_text kap_text_mark_all(struct kap_str text, bool is_data, struct kap_arena *arena)
{
    return (struct kap_marked_text){ text.n ? text : kap_str(""),
                                     memset(kap_arena_raw(arena, text.n + 1), is_data, text.n + 1) };
}

struct kap_marked_text kap_text_mark_punctuation(struct kap_str text, const struct kap_punctuation *data,
                                                 struct kap_arena *arena)
{
    const struct kap_marked_text m = kap_text_mark_all(text, false, arena);
    for (size_t i = 0; i < text.n; i++)
        m.is_data[i] = data->has[(unsigned char)text.p[i]];
    return m;
}

void kap_marked_text_copy_marks(struct kap_marked_text m, struct kap_marked_text model)
{
    ptrdiff_t surplus[256] = { 0 };
    size_t next[256] = { 0 }; /* For each character, the index in the model at which the search continues. */
    for (size_t i = 0; i < m.text.n; i++)
        surplus[(unsigned char)m.text.p[i]]++;
    for (size_t i = 0; i < model.text.n; i++)
        surplus[(unsigned char)model.text.p[i]]--;
    for (size_t i = 0; i < m.text.n; i++) {
        const unsigned char c = (unsigned char)m.text.p[i];
        if (!ispunct(c) || surplus[c] != 0)
            continue;
        while (model.text.p[next[c]] != m.text.p[i])
            next[c]++;
        m.is_data[i] = model.is_data[next[c]++];
    }
}

struct kap_marked_text kap_marked_text_join(struct kap_marked_text a, struct kap_marked_text b, struct kap_arena *arena)
{
    const size_t n = a.text.n + b.text.n;
    char *text = kap_arena_alloc(arena, n + 1);
    bool *is_data = kap_arena_alloc(arena, n + 1);
    memcpy(mempcpy(text, a.text.p, a.text.n), b.text.p, b.text.n);
    memcpy(mempcpy(is_data, a.is_data, a.text.n), b.is_data, b.text.n);
    return (struct kap_marked_text){ kap_strn(text, n), is_data };
}

/* --- The table --- */

void kap_marked_texts_add(struct kap_marked_texts *all, struct kap_marked_text m, struct kap_arena *arena)
{
    all->v = KAP_ARENA_GROW(arena, all->v, all->n);
    all->v[all->n++] = m;
}

static int compare_texts(const void *a, const void *b)
{
    return kap_str_cmp(((const struct kap_marked_text *)a)->text, ((const struct kap_marked_text *)b)->text);
}

void kap_marked_texts_sort(struct kap_marked_texts *all)
{
    if (all->n == 0)
        return;
    qsort(all->v, all->n, sizeof *all->v, compare_texts);
    struct kap_marked_text *last = all->v;
    for (const struct kap_marked_text *m = all->v + 1; m < all->v + all->n; m++) {
        if (!kap_str_eq(m->text, last->text)) {
            *++last = *m;
            continue;
        }
        for (size_t i = 0; i < m->text.n; i++)
            last->is_data[i] |= m->is_data[i];
    }
    all->n = (size_t)(last - all->v) + 1;
}

void kap_marked_texts_set(struct kap_marked_texts *all, struct kap_marked_text m, struct kap_arena *arena)
{
    size_t at = 0;
    while (at < all->n && compare_texts(&all->v[at], &m) < 0)
        at++;
    if (at == all->n || !kap_str_eq(all->v[at].text, m.text)) {
        kap_marked_texts_add(all, m, arena);
        memmove(all->v + at + 1, all->v + at, (all->n - 1 - at) * sizeof m);
    }
    all->v[at] = m;
}

struct kap_marked_text kap_marked_texts_find(struct kap_marked_texts all, struct kap_str text, struct kap_arena *arena)
{
    const struct kap_marked_text key = { .text = text };
    const struct kap_marked_text *found = all.n && text.n ? bsearch(&key, all.v, all.n, sizeof key, compare_texts)
                                                          : NULL;
    return found ? *found : kap_text_mark_all(text, true, arena);
}
