/* Implements silence_index.h with two maps: one by whole values, and one by prefixes. A search looks up each of the
 * event's values, and its beginning at each length that a prefix in the index has. */
#include "alerts/silences/silence_index.h"

#include "base/containers/map.h"
#include "base/memory/mem.h"

#include <assert.h>

/* Longer prefixes are cut to this length, so that the set of lengths fits into one word. */
enum { PREFIX_MAX_BYTES = 63 };

/* A silence in one of the lists of the index. */
struct candidate {
    const struct kap_silence *s;
    const struct candidate *next;
};

struct kap_silence_index {
    /* Both maps lead from a required text to its first struct candidate. */
    struct kap_map *by_value, *by_prefix;
    /* Bit N is set if `by_prefix` has a key of N bytes. */
    uint64_t prefix_lengths;
    /* The silences that require no particular text. */
    const struct candidate *others;
    /* Storage for all candidates. */
    size_t n, capacity;
    struct candidate v[];
};

/* --- The text that a silence requires --- */

/* The text that a value must be, or begin with, to match a pattern. `text` is empty if nothing is known. */
struct requirement {
    struct kap_str text;
    bool is_prefix;
};

/* Returns the length of the text before the first of the `specials`. */
static size_t count_plain_bytes(struct kap_str pattern, const char *specials)
{
    size_t n = 0;
    while (n < pattern.n && !strchr(specials, pattern.p[n]))
        n++;
    return n;
}

static struct requirement read_glob(struct kap_str glob)
{
    const size_t n = count_plain_bytes(glob, "*?[\\");
    return (struct requirement){ kap_strn(glob.p, n), n < glob.n };
}

/* Returns whether the regular expression may match without its first characters: it has an alternative, or may close
 * the group in which kap_matcher_compile() encloses it. Escapes and classes could hide a parenthesis. */
static bool may_skip_beginning(struct kap_str regex)
{
    size_t depth = 0;
    bool is_depth_known = true;
    for (const char *c = regex.p; c < regex.p + regex.n; c++) {
        if (*c == '|' || (*c == ')' && (depth-- == 0 || !is_depth_known)))
            return true;
        depth += *c == '(';
        is_depth_known &= *c != '\\' && *c != '[';
    }
    return false;
}

static struct requirement read_matcher(const struct kap_matcher *m)
{
    if (!m->is_equal || m->is_loose || (m->regex && may_skip_beginning(m->value)))
        return (struct requirement){ 0 };
    size_t n = m->regex ? count_plain_bytes(m->value, "\\.+*?()[]{}^$") : m->value.n;
    const bool is_prefix = n < m->value.n;
    /* The last character may be optional, as in "abc?". A quantifier even reaches it across "\Q\E" and "(?i)". */
    const bool is_last_required = !is_prefix || strchr(".[+$", m->value.p[n]) ||
                                  (m->value.p[n] == '(' && m->value.p[n + 1] != '?');
    if (!is_last_required && n > 0)
        n = kap_utf8_cut(m->value, n - 1).n;
    return (struct requirement){ kap_strn(m->value.p, n), is_prefix };
}

/* Returns the requirement that probably fewer events meet: a whole value, or else the longer prefix. */
static struct requirement choose_stricter(struct requirement a, struct requirement b)
{
    if (a.text.n && !a.is_prefix)
        return a;
    return (b.text.n && !b.is_prefix) || b.text.n > a.text.n ? b : a;
}

/* The topic is the last choice, because many silences have the same one. */
static struct requirement find_requirement(const struct kap_silence *s)
{
    struct requirement best = read_glob(s->event);
    for (size_t i = 0; i < s->ntags; i++)
        best = choose_stricter(best, read_glob(s->tags[i].value));
    for (size_t i = s->nmatchers; i-- > 0;)
        best = choose_stricter(best, read_matcher(&s->matchers[i]));
    return best.text.n ? best : read_glob(s->topic);
}

/* --- Building --- */

struct kap_silence_index *kap_silence_index_new(size_t capacity)
{
    struct kap_silence_index *x = kap_calloc(1, sizeof *x + capacity * sizeof *x->v);
    x->by_value = kap_map_new();
    x->by_prefix = kap_map_new();
    x->capacity = capacity;
    return x;
}

void kap_silence_index_free(struct kap_silence_index *x)
{
    if (!x)
        return;
    kap_map_free(x->by_value);
    kap_map_free(x->by_prefix);
    kap_free(x);
}

void kap_silence_index_add(struct kap_silence_index *x, const struct kap_silence *s)
{
    assert(x->n < x->capacity && s->nalerts == 0);
    struct candidate *c = &x->v[x->n++];
    const struct requirement required = find_requirement(s);
    c->s = s;
    if (required.text.n == 0) {
        c->next = x->others;
        x->others = c;
    } else if (required.is_prefix) {
        const size_t n = KAP_MIN(required.text.n, (size_t)PREFIX_MAX_BYTES);
        c->next = kap_map_put(x->by_prefix, kap_strn(required.text.p, n), c);
        x->prefix_lengths |= UINT64_C(1) << n;
    } else {
        c->next = kap_map_put(x->by_value, required.text, c);
    }
}

/* --- Searching --- */

/* The arguments of kap_silence_index_search(). */
struct search {
    const struct kap_event *ev;
    int64_t now_ns;
    void (*fn)(void *ctx, const struct kap_silence *s);
    void *ctx;
};

static void search_list(const struct search *q, const struct candidate *c)
{
    for (; c; c = c->next)
        if (q->now_ns < c->s->expires_ns && kap_silence_matches(c->s, q->ev))
            q->fn(q->ctx, c->s);
}

/* Number of an event's values that are not tags. */
enum { BUILTIN_VALUES = 4 };

/* Returns value number `i` of those by which the index is searched: the event's ID, topic, alert name and level, and
 * then its tag values. They must include every value that a matcher can see (matcher.c). */
static struct kap_str get_event_value(const struct kap_event *ev, size_t i)
{
    const struct kap_str builtin[BUILTIN_VALUES] = { ev->id, ev->topic, *kap_event_get_alertname(ev),
                                                     kap_level_label(ev->level) };
    return i < BUILTIN_VALUES ? builtin[i] : ev->tags->v[i - BUILTIN_VALUES].val;
}

/* Searches the list that value number `i` leads to. Several values may lead to one list, which is searched only for the
 * first of them. */
static void search_key(const struct search *q, const struct kap_map *map, size_t i, struct requirement key)
{
    const struct candidate *c = key.text.n ? kap_map_get(map, key.text) : NULL;
    for (size_t k = 0; c && k < i; k++) {
        const struct kap_str earlier = get_event_value(q->ev, k);
        if (key.is_prefix ? kap_str_has_prefix(earlier, key.text) : kap_str_eq(earlier, key.text))
            return;
    }
    search_list(q, c);
}

void kap_silence_index_search(const struct kap_silence_index *x, const struct kap_event *ev, int64_t now_ns,
                              void (*fn)(void *ctx, const struct kap_silence *s), void *ctx)
{
    const struct search q = { ev, now_ns, fn, ctx };
    const bool has_keys = kap_map_len(x->by_value) || x->prefix_lengths;
    const size_t nvalues = has_keys ? BUILTIN_VALUES + (ev->tags ? ev->tags->n : 0) : 0;
    search_list(&q, x->others);
    for (size_t i = 0; i < nvalues; i++) {
        const struct kap_str value = get_event_value(ev, i);
        search_key(&q, x->by_value, i, (struct requirement){ value, false });
        for (uint64_t lengths = x->prefix_lengths; lengths; lengths &= lengths - 1) {
            const size_t n = (size_t)__builtin_ctzll(lengths);
            if (n <= value.n)
                search_key(&q, x->by_prefix, i, (struct requirement){ kap_strn(value.p, n), true });
        }
    }
}
