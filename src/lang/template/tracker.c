/* Implements tracker.h. One rule serves all template functions: a punctuation character in a result is data if the data
 * in the arguments have that character. The author may have written the same one, as in `printf "<%s>" .Host` for a
 * host with a '<'. Then the function is called again with the data masked, which shows where the author's ones are. */
#include "lang/template/tracker.h"

#include "base/containers/map.h"
#include "lang/template/functions.h"

#include <assert.h>
#include <ctype.h>

static bool is_string(struct kap_tvalue v)
{
    return kap_t_basic(v) == KAP_T_BASIC_STRING;
}

static struct kap_str make_key(const struct kap_str *s)
{
    return kap_strn((const char *)s, sizeof *s);
}

static struct kap_marked_text find_marks(struct kap_tracker *t, struct kap_str s)
{
    bool *is_data = kap_map_get(t->strings, make_key(&s));
    if (!is_data) {
        is_data = kap_marked_texts_find(t->known, s, t->arena).is_data;
        (void)kap_map_put(t->strings, make_key(&s), is_data);
    }
    return (struct kap_marked_text){ s, is_data };
}

/* The punctuation in some values, by its origin. */
struct origins {
    struct kap_punctuation data, author;
};

/* The first letter of a word such as "here" is tracked like punctuation, because it turns an author's "@" into a
 * mention of the whole channel. Both cases are added, as a function may change the case. */
static void add_channel_words(struct kap_marked_text m, struct origins *all)
{
    for (size_t i = 0; i < m.text.n; i++) {
        struct kap_punctuation *set = m.is_data[i] ? &all->data : &all->author;
        if (kap_text_has_channel_word(m.text, i))
            set->has[tolower((unsigned char)m.text.p[i])] = set->has[toupper((unsigned char)m.text.p[i])] = true;
    }
}

static void add_origins(struct kap_tracker *t, struct kap_tvalue v, struct origins *all)
{
    if (is_string(v)) {
        const struct kap_marked_text m = find_marks(t, v.s);
        kap_punctuation_add_marked(&all->data, m, true);
        kap_punctuation_add_marked(&all->author, m, false);
        add_channel_words(m, all);
    }
    for (size_t i = 0; v.kind == KAP_T_LIST && i < v.list->n; i++)
        add_origins(t, v.list->v[i], all);
    for (size_t i = 0; v.kind == KAP_T_STRUCT && i < v.st->n; i++)
        add_origins(t, v.st->v[i].v, all);
    for (size_t i = 0; v.kind == KAP_T_MAP && i < v.map->n; i++) {
        kap_punctuation_add_text(&all->data, v.map->v[i].key);
        add_origins(t, v.map->v[i].v, all);
    }
}

/* Stores and returns the marks of a result. It is copied first, because it may have the address of an argument. */
static struct kap_marked_text mark_result(struct kap_tracker *t, struct kap_tvalue *result,
                                          const struct kap_punctuation *data)
{
    result->s = kap_arena_str(t->arena, result->s);
    const struct kap_marked_text m = kap_text_mark_punctuation(result->s, data, t->arena);
    (void)kap_map_put(t->strings, make_key(&result->s), m.is_data);
    return m;
}

/* Copies the arguments to `ret`, and replaces the data by a letter where the author has used the same character.
 * Returns false if there is no such character, or if an argument is a collection. */
static bool mask_arguments(struct kap_tracker *t, const struct kap_tvalue *args, size_t n, const struct origins *all,
                           struct kap_tvalue *ret)
{
    bool has_masked = false;
    for (size_t k = 0; k < n; k++) {
        ret[k] = args[k];
        if (args[k].kind == KAP_T_LIST || args[k].kind == KAP_T_MAP || args[k].kind == KAP_T_STRUCT)
            return false;
        if (!is_string(args[k]))
            continue;
        const struct kap_marked_text m = find_marks(t, args[k].s);
        char *masked = kap_arena_alloc(t->arena, m.text.n + 1);
        for (size_t i = 0; i < m.text.n; i++) {
            const bool masks = m.is_data[i] && all->author.has[(unsigned char)m.text.p[i]];
            masked[i] = (char)(masks ? 'x' : m.text.p[i]);
            has_masked |= masks;
        }
        ret[k].s.p = masked;
    }
    return has_masked;
}

/* Returns whether a function can turn data into any character, so that all of its result counts as data. */
static bool is_decoder(const struct kap_tfn *fn)
{
    return strcmp(fn->name, "urlUnescape") == 0 || strcmp(fn->name, "base64decode") == 0;
}

void kap_tracker_note_constant(struct kap_tracker *t, struct kap_tvalue v)
{
    if (is_string(v) && !kap_map_get(t->strings, make_key(&v.s)))
        (void)kap_map_put(t->strings, make_key(&v.s), kap_text_mark_all(v.s, false, t->arena).is_data);
}

void kap_tracker_note_function(struct kap_tracker *t, const struct kap_tfn *fn, struct kap_tcall *call,
                               const struct kap_tvalue *args, size_t n, struct kap_tvalue *result)
{
    /* `index` selects a value, which keeps its own marks. */
    if (!is_string(*result) || strcmp(fn->name, "index") == 0)
        return;
    struct origins all = { 0 };
    for (size_t i = 0; i < n && result->content == KAP_T_PLAIN; i++)
        add_origins(t, args[i], &all);
    if (fn->call == kap_fn_urlquery) /* Its escapes must not be escaped again. */
        all.data.has['%'] = false;
    if (is_decoder(fn) && !kap_str_eq(result->s, args[0].s)) {
        all = (struct origins){ 0 };
        kap_punctuation_add_text(&all.data, result->s);
    }
    const struct kap_marked_text m = mark_result(t, result, &all.data);
    struct kap_tvalue *masked = KAP_ARENA_ARRAY(t->arena, struct kap_tvalue, n + 1), second;
    if (!mask_arguments(t, args, n, &all, masked) || !fn->call(call, masked, n, &second) || !is_string(second) ||
        second.s.n != m.text.n)
        return;
    for (size_t i = 0; i < m.text.n; i++)
        if (second.s.p[i] == m.text.p[i] && all.author.has[(unsigned char)m.text.p[i]])
            m.is_data[i] = false;
}

void kap_tracker_note_method(struct kap_tracker *t, struct kap_tvalue self, const struct kap_tvalue *args, size_t n,
                             struct kap_tvalue *result)
{
    if (!is_string(*result))
        return;
    struct origins all = { 0 };
    add_origins(t, self, &all);
    for (size_t i = 0; i < n; i++)
        add_origins(t, args[i], &all);
    (void)mark_result(t, result, &all.data);
}

void kap_tracker_note_output(struct kap_tracker *t, struct kap_tvalue v, struct kap_str output, size_t start)
{
    assert(t->output.n <= start && start <= output.n);
    const struct kap_str printed = kap_strn(output.p + start, output.n - start);
    for (size_t i = t->output.n; i < start; i++) /* This is the literal text since the previous action. */
        kap_buf_addc(&t->output, false);
    if (is_string(v) && kap_str_eq(v.s, printed)) {
        kap_buf_addn(&t->output, find_marks(t, v.s).is_data, printed.n);
        return;
    }
    struct origins all = { 0 };
    add_origins(t, v, &all);
    kap_buf_addn(&t->output, kap_text_mark_punctuation(printed, &all.data, t->arena).is_data, printed.n);
}

struct kap_marked_text kap_tracker_finish_output(struct kap_tracker *t, struct kap_str output)
{
    assert(t->output.n <= output.n);
    const struct kap_marked_text m = kap_text_mark_all(kap_arena_str(t->arena, output), false, t->arena);
    memcpy(m.is_data, kap_buf_str(&t->output).p, t->output.n);
    kap_buf_done(&t->output);
    for (size_t i = 0; i < m.text.n; i++) {
        const size_t word = kap_text_find_channel_mention(m.text, i);
        const bool is_address = m.text.p[i] == '@' && kap_text_is_inside_word(m.text, i);
        m.is_data[i] |= word && m.is_data[word] && !is_address;
    }
    return m;
}
