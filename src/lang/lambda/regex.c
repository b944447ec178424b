/* Implements regular expressions with Go's behaviour (regex.h) on top of RE2 (linear.h). The syntax of a pattern is
 * checked at once. It is compiled only at its first match, because that can take a second and a script is parsed
 * several times. A "pair" is the start and end offset of a match or of one of its capture groups. */
#include "lang/lambda/regex.h"
#include "base/threads/lock.h"
#include "base/memory/mem.h"
#include "base/text/text.h"
#include "lang/lambda/linear.h"
#include "lang/lambda/regex_scan.h"
#include <stdatomic.h>

#define MAX_PATTERN_BYTES (256 * 1024)

struct kap_regex {
    _Atomic uint32_t refs;
    /* The compiled pattern, or NULL before the first match. */
    _Atomic(struct kap_linear *) linear;
    /* RE2 has failed to compile the pattern within its memory budget, so it is not tried again. */
    _Atomic bool is_too_large;
    /* Number of capture groups. */
    size_t ngroups;
    /* The name of each group by its number, or NULL for a group without a name. */
    char **names;
    /* Length of `pattern` in bytes. */
    size_t n;
    char pattern[];
};

static enum kap_status fail_invalid_pattern(const char *fault, struct kap_str part, struct kap_error *err)
{
    return kap_fail(err, KAP_EINVAL, "error parsing regexp: %s: `%.*s`", fault, KAP_STR_ARG(part));
}

/* Checks the syntax of the pattern with RE2, and records its groups. */
static enum kap_status parse_pattern(struct kap_regex *re, struct kap_error *err)
{
    const struct kap_str pattern = kap_regex_pattern(re);
    KAP_AUTO_BUF struct kap_buf translated = { 0 };
    if (!kap_utf8_is_valid(pattern))
        return fail_invalid_pattern("invalid UTF-8", pattern, err);
    if (!kap_regex_translate_for_re2(pattern, &translated))
        return fail_invalid_pattern("invalid escape sequence", KAP_STR("\\C"), err);
    struct kap_linear *parsed = kap_linear_parse(kap_buf_str(&translated).p, translated.n);
    const char *part, *fault = kap_linear_get_error(parsed, &part);
    /* The invalid part is quoted only if the user wrote it so, and it does not result from the translation for RE2. */
    const bool quotable = part && strstr(re->pattern, part);
    const enum kap_status status = fault ? fail_invalid_pattern(fault, quotable ? kap_str(part) : pattern, err)
                                         : KAP_OK;
    re->ngroups = fault ? 0 : kap_linear_count_groups(parsed);
    re->names = KAP_ARRAY(char *, re->ngroups + 1);
    for (size_t i = 1; i <= re->ngroups; i++) {
        const char *name = kap_linear_get_group_name(parsed, i);
        re->names[i] = name ? kap_strdup(name) : NULL;
    }
    kap_linear_free(parsed);
    return status;
}

/* Compiles a pattern with valid syntax and sets `re->linear`, unless another thread has set it first. Fails if the
 * pattern is too large. */
static enum kap_status compile_pattern(struct kap_regex *re, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf translated = { 0 };
    if (!re->is_too_large && kap_regex_translate_for_re2(kap_regex_pattern(re), &translated)) {
        struct kap_linear *none = NULL, *fresh = kap_linear_new(kap_buf_str(&translated).p, translated.n);
        const char *part;
        if (kap_linear_get_error(fresh, &part))
            re->is_too_large = true;
        if (re->is_too_large || !atomic_compare_exchange_strong(&re->linear, &none, fresh))
            kap_linear_free(fresh);
    }
    return re->linear ? KAP_OK : fail_invalid_pattern("expression too large", kap_regex_pattern(re), err);
}

static enum kap_status create_regex(struct kap_str pattern, struct kap_regex **ret, struct kap_error *err)
{
    if (pattern.n > MAX_PATTERN_BYTES)
        return kap_fail(err, KAP_ELIMIT, "regular expression is longer than %d bytes", MAX_PATTERN_BYTES);
    struct kap_regex *re = kap_calloc(1, sizeof *re + pattern.n + 1);
    atomic_init(&re->refs, 1);
    re->n = pattern.n;
    if (pattern.n)
        memcpy(re->pattern, pattern.p, pattern.n);
    const enum kap_status status = parse_pattern(re, err);
    if (status != KAP_OK) {
        kap_regex_unref(re);
        return status;
    }
    *ret = re;
    return KAP_OK;
}

/* The latest costly patterns stay compiled, and their users share them. The handlers of a converted route tree each
 * exclude the same long lists of earlier routes, which would otherwise be compiled and stored once for each handler. A
 * template creates its regex at each call, and one with a Unicode class can take a tenth of a second to compile. */
enum { CACHED_REGEXES = 64, CACHED_MIN_BYTES = 128, CACHED_MAX_BYTES = 4096 };
static kap_mutex cache_lock = KAP_MUTEX("lambda/regex");
static struct kap_regex *cache[CACHED_REGEXES]; /* Each has a reference. The most recently used one is first. */

/* Puts `re` first in the cache, and shifts the entries before the index `vacated`. The lock must be held. */
static void put_first(struct kap_regex *re, size_t vacated)
{
    for (size_t i = vacated; i > 0; i--)
        cache[i] = cache[i - 1];
    cache[0] = re;
}

/* Returns a new reference to the cached regex with this pattern, or NULL. */
static struct kap_regex *find_cached(struct kap_str pattern)
{
    struct kap_regex *re = NULL;
    kap_lock(&cache_lock);
    for (size_t i = 0; i < CACHED_REGEXES && cache[i] && !re; i++)
        if (kap_str_eq(kap_regex_pattern(cache[i]), pattern)) {
            re = kap_regex_ref(cache[i]);
            put_first(re, i);
        }
    kap_unlock(&cache_lock);
    return re;
}

static bool is_worth_caching(struct kap_str pattern)
{
    if (pattern.n >= CACHED_MIN_BYTES)
        return pattern.n <= CACHED_MAX_BYTES;
    return pattern.n > 0 && (memmem(pattern.p, pattern.n, "\\p", 2) || memmem(pattern.p, pattern.n, "\\P", 2));
}

enum kap_status kap_regex_new(struct kap_str pattern, struct kap_regex **ret, struct kap_error *err)
{
    if (!is_worth_caching(pattern))
        return create_regex(pattern, ret, err);
    *ret = find_cached(pattern);
    if (*ret)
        return KAP_OK;
    KAP_TRY(create_regex(pattern, ret, err));
    kap_lock(&cache_lock);
    const struct kap_regex *oldest = cache[CACHED_REGEXES - 1];
    put_first(kap_regex_ref(*ret), CACHED_REGEXES - 1);
    kap_unlock(&cache_lock);
    kap_regex_unref(oldest);
    return KAP_OK;
}

/* Casts away const. A regex never changes, except for its atomic members. */
static struct kap_regex *drop_const(const struct kap_regex *re)
{
    union {
        const struct kap_regex *c;
        struct kap_regex *m;
    } u = { .c = re };
    return u.m;
}

struct kap_regex *kap_regex_ref(const struct kap_regex *re)
{
    struct kap_regex *m = drop_const(re);
    atomic_fetch_add_explicit(&m->refs, 1, memory_order_relaxed);
    return m;
}

void kap_regex_unref(const struct kap_regex *re)
{
    if (!re)
        return;
    struct kap_regex *m = drop_const(re);
    if (atomic_fetch_sub_explicit(&m->refs, 1, memory_order_acq_rel) != 1)
        return;
    kap_linear_free(m->linear);
    for (size_t i = 1; i <= m->ngroups; i++)
        kap_free(m->names[i]);
    kap_free(m->names);
    kap_free(m);
}

struct kap_str kap_regex_pattern(const struct kap_regex *re)
{
    return kap_strn(re->pattern, re->n);
}

/* Go reads each invalid byte of a text as U+FFFD, while RE2 would match no character there. So RE2 gets a repaired
 * copy of such a text. */
static bool match_repaired(const struct kap_regex *re, struct kap_str text)
{
    KAP_AUTO_BUF struct kap_buf copy = { 0 };
    kap_text_add_valid(&copy, text);
    return kap_linear_match(re->linear, copy.p, copy.n, 0, NULL, 0);
}

enum kap_status kap_regex_match(const struct kap_regex *re, struct kap_str text, bool *ret, struct kap_error *err)
{
    if (!re->linear)
        KAP_TRY(compile_pattern(drop_const(re), err));
    *ret = kap_utf8_is_valid(text) ? kap_linear_match(re->linear, text.p ? text.p : "", text.n, 0, NULL, 0)
                                   : match_repaired(re, text);
    return KAP_OK;
}

/* --- Replacement --- */

/* Returns an array that maps each offset in `repaired`, including its end, to the offset in `text`, of which it is the
 * repaired copy. Only offsets between characters are set. The caller frees the array. */
static size_t *map_offsets(struct kap_str repaired, struct kap_str text)
{
    size_t *offsets = KAP_ARRAY(size_t, repaired.n + 1);
    for (size_t from = 0, to = 0; from < repaired.n; offsets[from] = to) {
        uint32_t rune;
        const size_t width = kap_utf8_decode(text.p + to, text.n - to, &rune);
        from += width ? width : strlen("\ufffd");
        to += width ? width : 1;
    }
    return offsets;
}

static bool is_name_char(char c)
{
    return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_';
}

/* Parses the group reference that follows a '$' in a replacement: "name", "1" or "{name}". Returns its length in bytes,
 * or 0 if it is malformed. */
static size_t parse_group_reference(struct kap_str s, struct kap_str *name)
{
    const bool brace = s.n > 0 && s.p[0] == '{';
    size_t i = brace;
    while (i < s.n && is_name_char(s.p[i]))
        i++;
    *name = kap_strn(s.p + brace, i - brace);
    if (name->n == 0 || (brace && (i == s.n || s.p[i] != '}')))
        return 0;
    return i + brace;
}

/* Returns the number of the group that a name or number refers to. A number is not checked against the number of
 * groups. Of several groups with the same name it takes the first that matched, and returns SIZE_MAX if none did. */
static size_t find_group(const struct kap_regex *re, struct kap_str name, const size_t *pairs, size_t npairs)
{
    size_t index = 0;
    bool number = true;
    for (size_t i = 0; i < name.n && number; i++) {
        number = name.p[i] >= '0' && name.p[i] <= '9' && index < 100000000;
        index = index * 10 + (size_t)(name.p[i] - '0');
    }
    if (number && (name.p[0] != '0' || name.n == 1))
        return index;
    for (size_t i = 1; i <= re->ngroups && i < npairs; i++)
        if (kap_str_is(name, re->names[i]) && pairs[2 * i] != SIZE_MAX)
            return i;
    return SIZE_MAX;
}

/* Appends the replacement `with` for one match in `s`, with its $ references replaced by the texts of the groups. */
static void expand_replacement(const struct kap_regex *re, struct kap_str s, struct kap_str with, const size_t *pairs,
                               size_t npairs, struct kap_buf *out)
{
    while (with.n) {
        const char *dollar = memchr(with.p, '$', with.n);
        const size_t before = dollar ? (size_t)(dollar - with.p) : with.n;
        kap_buf_addn(out, with.p, before);
        if (!dollar)
            return;
        with = kap_strn(dollar + 1, with.n - before - 1);
        if (with.n && with.p[0] == '$') {
            kap_buf_addc(out, '$');
            with = kap_strn(with.p + 1, with.n - 1);
            continue;
        }
        struct kap_str name;
        const size_t used = parse_group_reference(with, &name);
        if (used == 0) {
            kap_buf_addc(out, '$');
            continue;
        }
        const size_t g = find_group(re, name, pairs, npairs);
        if (g < npairs && pairs[2 * g] != SIZE_MAX)
            kap_buf_addn(out, s.p + pairs[2 * g], pairs[2 * g + 1] - pairs[2 * g]);
        with = kap_strn(with.p + used, with.n - used);
    }
}

enum kap_status kap_regex_replace(const struct kap_regex *re, struct kap_str text, struct kap_str with,
                                  struct kap_buf *out, struct kap_error *err)
{
    if (!re->linear)
        KAP_TRY(compile_pattern(drop_const(re), err));
    if (!text.p)
        text = KAP_STR("");
    KAP_AUTO_BUF struct kap_buf copy = { 0 };
    if (!kap_utf8_is_valid(text))
        kap_text_add_valid(&copy, text);
    const struct kap_str s = copy.n ? kap_buf_str(&copy) : text;
    KAP_AUTO_FREE size_t *offsets = copy.n ? map_offsets(s, text) : NULL;
    size_t copied = 0; /* Number of bytes of `text` that are already processed. */
    /* RE2 is faster if it need not find the groups. */
    const size_t npairs = with.n && memchr(with.p, '$', with.n) ? re->ngroups + 1 : 1;
    KAP_AUTO_FREE size_t *pairs = KAP_ARRAY(size_t, 2 * npairs);
    for (size_t pos = 0; pos <= s.n && kap_linear_match(re->linear, s.p, s.n, pos, pairs, npairs);) {
        const size_t end = pairs[1];
        for (size_t i = 0; offsets && i < 2 * npairs; i++)
            if (pairs[i] != SIZE_MAX)
                pairs[i] = offsets[pairs[i]];
        kap_buf_addn(out, text.p + copied, pairs[0] - copied);
        /* As in Go, an empty match directly after another match is not replaced. */
        if (pairs[1] > copied || pairs[0] == 0)
            expand_replacement(re, text, with, pairs, npairs, out);
        copied = pairs[1];
        uint32_t rune;
        const size_t width = kap_utf8_decode(s.p + pos, s.n - pos, &rune);
        pos = KAP_MAX(pos + KAP_MAX(width, 1), end);
    }
    kap_buf_addn(out, text.p + copied, text.n - copied);
    return KAP_OK;
}
