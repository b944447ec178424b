#include "alerts/state/filter.h"

#include "base/arena.h"
#include "base/mem.h"
#include "lang/lambda/regex.h"

#include <ctype.h>

enum subject { ANY, TASK, TOPIC, LEVEL, EVENT, TAG };

struct term {
    enum subject subject;
    const struct kap_sym *tag;
    struct kap_str pattern;
    const struct kap_regex *regex; /* must match the whole value; NULL: `pattern` is used */
    bool is_equal;
};

struct kap_alert_filter {
    struct kap_arena *arena;
    struct term terms[KAP_FILTER_WORDS];
    size_t n;
};

/* --- strings --- */

static char lower(char c)
{
    return (char)tolower((unsigned char)c);
}

bool kap_text_fits(struct kap_str p, struct kap_str s)
{
    size_t pi = 0, si = 0, star = SIZE_MAX, mark = 0;
    while (si < s.n) {
        if (pi < p.n && p.p[pi] == '*') {
            star = ++pi;
            mark = si;
        } else if (pi < p.n && (p.p[pi] == '?' || lower(p.p[pi]) == lower(s.p[si]))) {
            pi++;
            si++;
        } else if (star != SIZE_MAX) {
            pi = star;
            si = ++mark;
        } else {
            return false;
        }
    }
    while (pi < p.n && p.p[pi] == '*')
        pi++;
    return pi == p.n;
}

/* `what` is in lower case. */
static bool contains(struct kap_str s, struct kap_str what)
{
    for (size_t i = 0; i + what.n <= s.n; i++) {
        size_t k = 0;
        while (k < what.n && lower(s.p[i + k]) == what.p[k])
            k++;
        if (k == what.n)
            return true;
    }
    return false;
}

/* --- reading --- */

/* Reads the next term without its quotes. `quoted_at`: the start of its first quoted part. False: there is none. */
static bool next_term(struct kap_str *rest, struct kap_arena *arena, struct kap_str *ret, size_t *quoted_at)
{
    while (rest->n && isspace((unsigned char)rest->p[0]))
        *rest = kap_strn(rest->p + 1, rest->n - 1);
    char *to = kap_arena_alloc(arena, rest->n + 1);
    size_t n = 0, i = 0;
    bool quoted = false;
    *quoted_at = SIZE_MAX;
    for (; i < rest->n && (quoted || !isspace((unsigned char)rest->p[i])); i++) {
        if (rest->p[i] == '"') {
            quoted = !quoted;
            if (*quoted_at == SIZE_MAX)
                *quoted_at = n;
        } else {
            if (quoted && rest->p[i] == '\\' && i + 1 < rest->n && strchr("\"\\", rest->p[i + 1]))
                i++;
            to[n++] = rest->p[i];
        }
    }
    *rest = kap_strn(rest->p + i, rest->n - i);
    *ret = kap_strn(to, n);
    return i > 0;
}

static enum subject subject_of(struct kap_str key)
{
    static const char *const names[] = { [TASK] = "task", [TOPIC] = "topic", [LEVEL] = "level", [EVENT] = "event" };
    for (enum subject s = TASK; s <= EVENT; s++)
        if (kap_str_is(key, names[s]))
            return s;
    return TAG;
}

static enum kap_status read_regex(struct term *w, struct kap_str value, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf whole = { 0 };
    struct kap_regex *regex;
    kap_buf_addf(&whole, "(?i)^(?:%.*s)$", KAP_STR_ARG(value));
    if (kap_regex_new(kap_buf_str(&whole), &regex, err) != KAP_OK)
        return kap_wrap(err, "filter: \"%.*s\"", KAP_STR_ARG(value));
    w->regex = regex;
    return KAP_OK;
}

/* tag=a, tag!=a, tag=~a, tag!~a; with quotes before the operator it is a text to search for. */
static enum kap_status read_term(struct term *w, struct kap_str text, size_t quoted_at, struct kap_error *err)
{
    size_t at = 0;
    while (at < text.n && text.p[at] != '=' && text.p[at] != '!')
        at++;
    const char second = at + 1 < text.n && at + 1 < quoted_at ? text.p[at + 1] : 0;
    const bool negated = at < text.n && text.p[at] == '!';
    if (at == 0 || at == text.n || at >= quoted_at || (negated && second != '=' && second != '~')) {
        char *small = (char *)(uintptr_t)text.p; /* the term's own copy */
        for (size_t i = 0; i < text.n; i++)
            small[i] = lower(small[i]);
        *w = (struct term){ .subject = ANY, .pattern = text, .is_equal = true };
        return KAP_OK;
    }
    const size_t past = at + 1 + (negated || second == '~');
    const struct kap_str key = kap_strn(text.p, at), value = kap_strn(text.p + past, text.n - past);
    *w = (struct term){ .subject = subject_of(key), .pattern = value, .is_equal = !negated };
    if (w->subject == TAG)
        w->tag = kap_sym_find(key); /* NULL: no such tag exists */
    if (w->subject == TAG && !w->tag && key.n > 4 && memcmp(key.p, "tag.", 4) == 0)
        w->tag = kap_sym_find(kap_strn(key.p + 4, key.n - 4));
    return second == '~' ? read_regex(w, value, err) : KAP_OK;
}

enum kap_status kap_alert_filter_new(struct kap_str text, struct kap_alert_filter **ret, struct kap_error *err)
{
    struct kap_alert_filter *f = KAP_NEW(struct kap_alert_filter);
    struct kap_str term;
    size_t quoted_at;
    enum kap_status st = KAP_OK;
    f->arena = kap_arena_new();
    while (st == KAP_OK && next_term(&text, f->arena, &term, &quoted_at)) {
        if (f->n == KAP_FILTER_WORDS)
            st = kap_fail(err, KAP_ELIMIT, "filter: at most %d terms", KAP_FILTER_WORDS);
        else
            st = read_term(&f->terms[f->n++], term, quoted_at, err);
    }
    if (st == KAP_OK)
        *ret = f;
    else
        kap_alert_filter_free(f);
    return st;
}

void kap_alert_filter_free(struct kap_alert_filter *f)
{
    if (!f)
        return;
    for (size_t i = 0; i < f->n; i++)
        kap_regex_unref(f->terms[i].regex);
    kap_arena_free(f->arena);
    kap_free(f);
}

/* --- matching --- */

static bool value_fits(const struct term *w, struct kap_str value)
{
    bool fits = false;
    if (!w->regex)
        return kap_text_fits(w->pattern, value);
    return kap_regex_match(w->regex, value, &fits, NULL) == KAP_OK && fits;
}

static bool is_anywhere(const struct term *w, const struct kap_listed_alert *a)
{
    if (contains(a->id, w->pattern) || contains(a->message, w->pattern) || contains(a->task, w->pattern))
        return true;
    for (uint32_t i = 0; i < a->tags->n; i++)
        if (contains(a->tags->v[i].val, w->pattern))
            return true;
    return false;
}

static bool holds(const struct term *w, const struct kap_listed_alert *a)
{
    const struct kap_str *tag;
    switch (w->subject) {
    case ANY: return is_anywhere(w, a);
    case TASK: return value_fits(w, a->task);
    case EVENT: return value_fits(w, a->id);
    case LEVEL: return value_fits(w, kap_str(kap_level_name(a->ended_ns ? a->worst : a->level)));
    case TOPIC:
        for (size_t i = 0; i < a->ntopics; i++)
            if (value_fits(w, kap_sym_str(a->topics[i])))
                return true;
        return false;
    case TAG: break;
    }
    tag = w->tag ? kap_tags_get(a->tags, w->tag) : NULL;
    return value_fits(w, tag ? *tag : KAP_STR(""));
}

bool kap_alert_filter_fits(const struct kap_alert_filter *f, const struct kap_listed_alert *a)
{
    for (size_t i = 0; i < f->n; i++)
        if (holds(&f->terms[i], a) != f->terms[i].is_equal)
            return false;
    return true;
}
