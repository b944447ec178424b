/* Implements silence_index.h with one map for each place that a key can have in a value. A search looks up each value
 * of the event, and its parts at each length that a key has. */
#include "alerts/silences/silence_index.h"

#include "alerts/silences/required_texts.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"

#include <assert.h>
#include <ctype.h>

/* Longer parts are cut to this length, so that the set of lengths fits into one word. */
enum { PART_MAX_BYTES = 63 };

/* A silence in one of the lists of the index. */
struct candidate {
    const struct kap_silence *s;
    /* The number of the silence in the index, and the length of the list from here on. */
    size_t number, length;
    const struct candidate *next;
};

struct kap_silence_index {
    /* Holds the candidates. */
    struct kap_arena *arena;
    /* For each place, maps a key to its first struct candidate. */
    struct kap_map *lists[KAP_TEXT_PLACES];
    /* For each place but the whole value, bit N is set if it has a key of N bytes. */
    uint64_t lengths[KAP_TEXT_PLACES];
    /* Says which bytes begin a key that may be anywhere, so that a search skips most positions. */
    bool begins_key[256];
    /* The silences that require no particular text. */
    const struct candidate *others;
    /* Number of silences. */
    size_t n;
};

/* Replaces the contents of `out` by the text with the case of ASCII letters removed. A regular expression that ignores
 * case also takes the Kelvin sign for k, and the long s for s. */
static struct kap_str fold_case(struct kap_str text, struct kap_buf *out)
{
    kap_buf_reset(out);
    kap_buf_add(out, text);
    size_t n = 0;
    for (size_t i = 0; i < text.n; i++) {
        const struct kap_str rest = kap_strn(text.p + i, text.n - i);
        const bool is_ascii = (unsigned char)text.p[i] < 0x80;
        const bool is_kelvin = !is_ascii && kap_str_has_prefix(rest, KAP_STR("\xe2\x84\xaa"));
        const bool is_long_s = !is_ascii && kap_str_has_prefix(rest, KAP_STR("\xc5\xbf"));
        out->p[n++] = (char)(is_kelvin ? 'k' : is_long_s ? 's' : tolower((unsigned char)text.p[i]));
        i += is_kelvin ? 2 : is_long_s;
    }
    return kap_strn(n ? out->p : "", n);
}

/* --- Building --- */

/* Returns the key under which a required text is filed. It points into `buffer`. */
static struct kap_str make_key(struct kap_required_text required, struct kap_buf *buffer)
{
    const struct kap_str key = fold_case(required.text, buffer);
    return required.place == KAP_TEXT_WHOLE ? key : kap_strn(key.p, KAP_MIN(key.n, (size_t)PART_MAX_BYTES));
}

/* Returns the cost of filing a silence under the text: the length of its list, and among equal ones the effort of its
 * search. So a text that many silences share, such as "critical", gets no more of them than any other. */
static size_t rate_text(void *ctx, struct kap_required_text required)
{
    const struct kap_silence_index *x = ctx;
    KAP_AUTO_BUF struct kap_buf buffer = { 0 };
    const struct candidate *first = kap_map_get(x->lists[required.place], make_key(required, &buffer));
    return (first ? first->length : 0) * KAP_TEXT_PLACES + required.place;
}

static const struct candidate *prepend_candidate(struct kap_silence_index *x, const struct kap_silence *s,
                                                 const struct candidate *next)
{
    struct candidate *c = KAP_ARENA_NEW(x->arena, struct candidate);
    *c = (struct candidate){ s, x->n, next ? next->length + 1 : 1, next };
    return c;
}

struct kap_silence_index *kap_silence_index_new(void)
{
    struct kap_silence_index *x = KAP_NEW(struct kap_silence_index);
    x->arena = kap_arena_new_small();
    for (size_t place = 0; place < KAP_TEXT_PLACES; place++)
        x->lists[place] = kap_map_new();
    return x;
}

void kap_silence_index_free(struct kap_silence_index *x)
{
    if (!x)
        return;
    for (size_t place = 0; place < KAP_TEXT_PLACES; place++)
        kap_map_free(x->lists[place]);
    kap_arena_free(x->arena);
    kap_free(x);
}

void kap_silence_index_add(struct kap_silence_index *x, const struct kap_silence *s)
{
    assert(s->nalerts == 0);
    KAP_AUTO_ARENA struct kap_arena *scratch = kap_arena_new_small();
    KAP_AUTO_BUF struct kap_buf buffer = { 0 };
    const struct kap_required_texts required = kap_silence_find_required_texts(s, rate_text, x, scratch);
    if (required.n == 0)
        x->others = prepend_candidate(x, s, x->others);
    for (size_t i = 0; i < required.n; i++) {
        const enum kap_text_place place = required.v[i].place;
        const struct kap_str key = make_key(required.v[i], &buffer);
        assert(key.n > 0);
        const struct candidate *first = prepend_candidate(x, s, kap_map_get(x->lists[place], key));
        (void)kap_map_put(x->lists[place], key, (void *)(uintptr_t)first);
        if (place != KAP_TEXT_WHOLE)
            x->lengths[place] |= UINT64_C(1) << key.n;
        x->begins_key[(unsigned char)key.p[0]] |= place == KAP_TEXT_ANYWHERE;
    }
    x->n++;
}

/* --- Searching --- */

struct search {
    const struct kap_silence_index *index;
    const struct kap_event *ev;
    int64_t now_ns;
    void (*fn)(void *ctx, const struct kap_silence *s);
    void *ctx;
    /* One bit for each silence that has been compared, as several keys may lead to it. NULL until the first one. */
    uint8_t *compared;
    /* Holds the value that is being searched. */
    struct kap_buf folded;
};

static void search_list(struct search *q, const struct candidate *c)
{
    if (c && !q->compared)
        q->compared = kap_calloc(q->index->n / 8 + 1, 1);
    for (; c; c = c->next) {
        const uint8_t bit = (uint8_t)(1U << c->number % 8);
        if (q->compared[c->number / 8] & bit)
            continue;
        q->compared[c->number / 8] |= bit;
        if (q->now_ns < c->s->expires_ns && kap_silence_matches(c->s, q->ev))
            q->fn(q->ctx, c->s);
    }
}

/* Searches the lists of all keys of this place with which the text begins. */
static void search_beginnings(struct search *q, enum kap_text_place place, struct kap_str text)
{
    for (uint64_t lengths = q->index->lengths[place]; lengths; lengths &= lengths - 1) {
        const size_t n = (size_t)__builtin_ctzll(lengths);
        if (n <= text.n)
            search_list(q, kap_map_get(q->index->lists[place], kap_strn(text.p, n)));
    }
}

static void search_value(struct search *q, struct kap_str raw)
{
    const struct kap_str value = fold_case(raw, &q->folded);
    search_list(q, kap_map_get(q->index->lists[KAP_TEXT_WHOLE], value));
    search_beginnings(q, KAP_TEXT_AT_START, value);
    for (size_t i = 0; q->index->lengths[KAP_TEXT_ANYWHERE] && i < value.n; i++)
        if (q->index->begins_key[(unsigned char)value.p[i]])
            search_beginnings(q, KAP_TEXT_ANYWHERE, kap_strn(value.p + i, value.n - i));
}

/* Searches every value that a matcher can see (matcher.c). */
static void search_values(struct search *q)
{
    const struct kap_event *ev = q->ev;
    struct kap_str team;
    search_value(q, ev->id);
    search_value(q, ev->topic);
    search_value(q, ev->task);
    search_value(q, kap_level_label(ev->level));
    if (ev->from_labels)
        search_value(q, *kap_event_get_alertname(ev));
    if (kap_event_find_second_value(ev, KAP_STR("team"), &team))
        search_value(q, team);
    for (uint32_t i = 0; ev->tags && i < ev->tags->n; i++)
        search_value(q, ev->tags->v[i].val);
}

void kap_silence_index_search(const struct kap_silence_index *x, const struct kap_event *ev, int64_t now_ns,
                              void (*fn)(void *ctx, const struct kap_silence *s), void *ctx)
{
    struct search q = { x, ev, now_ns, fn, ctx };
    search_list(&q, x->others);
    if (x->n > (x->others ? x->others->length : 0))
        search_values(&q);
    kap_free(q.compared);
    kap_buf_done(&q.folded);
}
