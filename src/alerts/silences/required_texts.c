/* Implements required_texts.h. A pattern is read as a sequence of *atoms*: characters, classes and groups. Each run of
 * literal characters is required, and so is one text of each alternative of a group. The reading is cautious: a syntax
 * that it does not know requires nothing, which costs time but misses no event. */
#include "alerts/silences/required_texts.h"

#include "base/memory/mem.h"

#include <ctype.h>

/* Groups that are nested more deeply require nothing. */
enum { DEPTH_MAX = 4 };

struct finder {
    size_t (*rate)(void *ctx, struct kap_required_text text);
    void *ctx;
    struct kap_arena *arena;
};

/* Says whether a part of a pattern begins at the start of the value, and whether it reaches its end. */
struct anchors {
    bool is_at_start, is_at_end;
};

static struct kap_str skip_bytes(struct kap_str s, size_t n)
{
    return kap_strn(s.p + n, s.n - n);
}

static void keep_cheaper(struct kap_required_texts *best, struct kap_required_texts other)
{
    if (other.n && (best->n == 0 || other.cost < best->cost))
        *best = other;
}

/* Offers a run of literal characters, which may be empty, as a choice. */
static void offer_text(const struct finder *f, struct kap_str text, struct anchors at, struct kap_required_texts *best)
{
    if (text.n == 0)
        return;
    struct kap_required_text *one = KAP_ARENA_NEW(f->arena, struct kap_required_text);
    one->text = kap_arena_str(f->arena, text);
    one->place = !at.is_at_start ? KAP_TEXT_ANYWHERE : at.is_at_end ? KAP_TEXT_WHOLE : KAP_TEXT_AT_START;
    keep_cheaper(best, (struct kap_required_texts){ one, 1, f->rate(f->ctx, *one) });
}

/* Offers the runs between the wildcards of a glob, up to its first class or escape. */
static void offer_glob(const struct finder *f, struct kap_str glob, struct kap_required_texts *best)
{
    for (size_t from = 0, i = 0; i <= glob.n; i++) {
        if (i < glob.n && !strchr("*?[\\", glob.p[i]))
            continue;
        offer_text(f, kap_strn(glob.p + from, i - from), (struct anchors){ from == 0, i == glob.n }, best);
        if (i < glob.n && (glob.p[i] == '[' || glob.p[i] == '\\'))
            return;
        from = i + 1;
    }
}

/* --- Regular expressions --- */

/* Returns the length of the class with which the text begins, or 0 if it is not closed or has a nested bracket. */
static size_t measure_class(struct kap_str s)
{
    const size_t first = s.n > 1 && s.p[1] == '^' ? 2 : 1;
    for (size_t i = first; i < s.n && s.p[i] != '['; i += s.p[i] == '\\' ? 2 : 1)
        if (s.p[i] == ']' && i > first)
            return i + 1;
    return 0;
}

/* Returns the length of the first atom, or of the operator, with which the text begins. Returns 0 for an unknown
 * syntax, such as a flag, a numeric escape, or a parenthesis that closes the group of kap_matcher_compile(). */
static size_t measure_atom(struct kap_str s)
{
    size_t i = 0, depth = 0;
    do {
        const struct kap_str rest = skip_bytes(s, i);
        size_t n = rest.n ? 1 : 0;
        if (kap_str_has_prefix(rest, KAP_STR("\\")))
            n = rest.n > 1 && rest.p[1] && (ispunct((unsigned char)rest.p[1]) || strchr("dDsSwW", rest.p[1])) ? 2 : 0;
        else if (kap_str_has_prefix(rest, KAP_STR("[")))
            n = measure_class(rest);
        else if (kap_str_has_prefix(rest, KAP_STR("(?")))
            n = kap_str_has_prefix(rest, KAP_STR("(?:")) ? 3 : 0;
        if (n == 0 || (rest.p[0] == ')' && depth-- == 0))
            return 0;
        depth += rest.p[0] == '(';
        i += n;
    } while (depth > 0);
    return i;
}

/* Returns the character that an atom stands for, or 0 if it is no literal. Characters outside ASCII do not count,
 * because the index cannot ignore their case. */
static char get_literal(struct kap_str atom)
{
    if (atom.p[0] == '\\')
        return (char)(ispunct((unsigned char)atom.p[1]) ? atom.p[1] : '\0');
    return (char)((unsigned char)atom.p[0] >= 0x80 || strchr(".+*?()[]{}^$", atom.p[0]) ? '\0' : atom.p[0]);
}

static struct kap_required_texts read_alternatives(const struct finder *f, struct kap_str regex, struct anchors at,
                                                   unsigned depth);

/* Returns the cheapest choice of a regular expression without alternatives, all of whose atoms are known. */
static struct kap_required_texts read_sequence(const struct finder *f, struct kap_str rest, struct anchors at,
                                               unsigned depth)
{
    KAP_AUTO_BUF struct kap_buf run = { 0 };
    struct kap_required_texts best = { 0 };
    bool is_in_count = false; /* The digits of a{2,3} are no literals. */
    rest = skip_bytes(rest, kap_str_has_prefix(rest, KAP_STR("^")));
    while (rest.n && !kap_str_is(rest, "$")) {
        const struct kap_str atom = kap_strn(rest.p, measure_atom(rest));
        rest = skip_bytes(rest, atom.n);
        is_in_count = atom.p[0] == '{' || (is_in_count && atom.p[0] != '}');
        const bool is_once = !is_in_count && !(rest.n && strchr("?*+{", rest.p[0]));
        if (is_once && get_literal(atom)) {
            kap_buf_addc(&run, get_literal(atom));
            continue;
        }
        offer_text(f, kap_buf_str(&run), (struct anchors){ at.is_at_start, false }, &best);
        if (is_once && atom.p[0] == '(' && depth < DEPTH_MAX) {
            const size_t head = atom.p[1] == '?' ? 3 : 1;
            const struct anchors inner = { at.is_at_start && run.n == 0, at.is_at_end && rest.n == 0 };
            keep_cheaper(&best, read_alternatives(f, kap_strn(atom.p + head, atom.n - head - 1), inner, depth + 1));
        }
        kap_buf_reset(&run);
        at.is_at_start = false;
    }
    offer_text(f, kap_buf_str(&run), at, &best);
    return best;
}

/* Returns the texts of all alternatives together, or none if one of the alternatives requires nothing. */
static struct kap_required_texts read_alternatives(const struct finder *f, struct kap_str regex, struct anchors at,
                                                   unsigned depth)
{
    struct kap_required_texts all = { 0 };
    for (size_t from = 0, i = 0, n; i <= regex.n; i += n) {
        n = i < regex.n ? measure_atom(skip_bytes(regex, i)) : 1;
        if (n == 0)
            return (struct kap_required_texts){ 0 };
        if (i < regex.n && regex.p[i] != '|')
            continue;
        const struct kap_required_texts one = read_sequence(f, kap_strn(regex.p + from, i - from), at, depth);
        if (one.n == 0)
            return one;
        for (size_t k = 0; k < one.n; k++) {
            all.v = KAP_ARENA_GROW(f->arena, all.v, all.n);
            all.v[all.n++] = one.v[k];
        }
        all.cost = KAP_MAX(all.cost, one.cost);
        from = i + 1;
    }
    return all;
}

static void offer_matcher(const struct finder *f, const struct kap_matcher *m, struct kap_required_texts *best)
{
    const struct kap_str flag = KAP_STR("(?i)");
    const struct anchors whole = { true, true };
    if (!m->is_equal || m->is_loose)
        return;
    if (m->regex)
        keep_cheaper(best, read_alternatives(f, skip_bytes(m->value, kap_str_has_prefix(m->value, flag) ? flag.n : 0),
                                             whole, 0));
    else
        offer_text(f, m->value, whole, best);
}

/* Among equal costs the first choice wins, so the topic, which many events share, is offered last. */
struct kap_required_texts kap_silence_find_required_texts(const struct kap_silence *s,
                                                          size_t (*rate)(void *ctx, struct kap_required_text text),
                                                          void *ctx, struct kap_arena *arena)
{
    const struct finder f = { rate, ctx, arena };
    struct kap_required_texts best = { 0 };
    offer_glob(&f, s->event, &best);
    for (size_t i = 0; i < s->ntags; i++)
        offer_glob(&f, s->tags[i].value, &best);
    for (size_t i = 0; i < s->nmatchers; i++)
        offer_matcher(&f, &s->matchers[i], &best);
    offer_glob(&f, s->topic, &best);
    return best;
}
