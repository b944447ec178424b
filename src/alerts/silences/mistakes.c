/* Implements mistakes.h. A silence stores the terms of a filter as regular expressions, such as "(?i)db1", so the
 * checks work on the plain text with which a matcher's pattern begins. */
#include "alerts/silences/mistakes.h"

#include "base/memory/mem.h"
#include "base/text/spelling.h"

#include <ctype.h>
#include <strings.h>

#define IGNORE_CASE "(?i)"

/* The result of analysing a matcher's pattern. It has the plain text with which all matching values begin. */
struct pattern {
    const struct kap_matcher *matcher;
    /* The pattern without IGNORE_CASE. */
    struct kap_str text;
    /* Each value begins with `start`. With `is_literal`, there is no other value. */
    struct kap_str start;
    bool is_literal, ignores_case;
};

/* Appends the text with which all matches of a regular expression begin. Returns whether that is all of it. */
static bool read_regex_start(struct kap_str regex, struct kap_buf *out)
{
    if (memchr(regex.p, '|', regex.n))
        return false;
    for (size_t i = 0; i < regex.n; i++) {
        const bool is_escaped = regex.p[i] == '\\' && i + 1 < regex.n && ispunct((unsigned char)regex.p[i + 1]);
        i += is_escaped;
        const bool is_optional = i + 1 < regex.n && strchr("*?{", regex.p[i + 1]);
        /* A character beyond ASCII ends the text too, because its case and its length are not known here. */
        if (is_optional || (unsigned char)regex.p[i] >= 0x80 || (!is_escaped && strchr("\\.+*?^$()[]{}", regex.p[i])))
            return false;
        kap_buf_addc(out, regex.p[i]);
    }
    return true;
}

static struct pattern read_pattern(const struct kap_matcher *m, struct kap_arena *arena)
{
    const size_t skipped = m->regex && kap_str_has_prefix(m->value, KAP_STR(IGNORE_CASE)) ? strlen(IGNORE_CASE) : 0;
    struct pattern p = { .matcher = m,
                         .text = kap_arena_str(arena, kap_strn(m->value.p + skipped, m->value.n - skipped)),
                         .ignores_case = m->is_loose || skipped };
    if (m->regex) {
        KAP_AUTO_BUF struct kap_buf start = { 0 };
        p.is_literal = read_regex_start(p.text, &start);
        p.start = kap_arena_str(arena, kap_buf_str(&start));
    } else {
        p.start = kap_strn(p.text.p, m->is_loose ? strcspn(p.text.p, "*?") : p.text.n);
        p.is_literal = p.start.n == p.text.n;
    }
    return p;
}

/* Returns the name by which a filter addresses the matcher's label. */
static struct kap_str get_key(const struct kap_matcher *m)
{
    return kap_str_is(m->name, KAP_LEVEL_LABEL)   ? KAP_STR("level")
           : kap_str_is(m->name, KAP_TOPIC_LABEL) ? KAP_STR("topic")
           : kap_str_is(m->name, KAP_ID_LABEL)    ? KAP_STR("event")
                                                  : m->name;
}

/* --- Signs and quotes that have become a part of the value --- */

static bool describe_typo(const struct pattern *p, struct kap_buf *out)
{
    const struct kap_str text = p->text, key = get_key(p->matcher);
    const bool has_sign = text.n > 1 && text.p[0] == '=' && text.p[1] != '=';
    const bool has_quotes = text.n > 1 && text.p[0] && strchr("'\"`", text.p[0]) && text.p[text.n - 1] == text.p[0];
    if (!has_sign && !has_quotes)
        return false;
    const bool is_regex = p->matcher->regex && !p->is_literal;
    const struct kap_str whole = p->is_literal ? p->start : text;
    kap_buf_addf(out, "the %s a part of the value of %.*s; write %.*s%s%.*s", has_sign ? "second = is" : "quotes are",
                 KAP_STR_ARG(key), KAP_STR_ARG(key),
                 p->matcher->is_equal ? (is_regex ? "=~" : "=") : (is_regex ? "!~" : "!="),
                 KAP_STR_ARG(kap_strn(whole.p + 1, whole.n - 1 - has_quotes)));
    return true;
}

/* --- Misspelt keys --- */

/* Any name may be that of a tag. So only the value can show that "levle" was meant to be the alert's level. */
static bool describe_misspelt_level(const struct pattern *p, struct kap_arena *arena, struct kap_buf *out)
{
    const struct kap_str name = kap_arena_str(arena, p->matcher->name);
    enum kap_level level;
    const bool names_level = p->is_literal && p->start.n >= strlen("crit") && kap_level_parse(p->start, &level);
    if (!names_level || kap_str_is(name, "level") || !kap_is_misspelling(name.p, "level"))
        return false;
    kap_buf_addf(out, "this compares a tag named %s; did you mean level?", name.p);
    return true;
}

/* --- Contradictions --- */

/* Returns whether `b` rejects every value that `a`, which is not negated, accepts. */
static bool contradicts(const struct pattern *a, const struct pattern *b)
{
    if (a->is_literal && (!a->ignores_case || b->ignores_case))
        return !kap_matcher_matches_value(b->matcher, a->start);
    return b->matcher->is_equal && strncasecmp(a->start.p, b->start.p, KAP_MIN(a->start.n, b->start.n)) != 0;
}

/* Appends the pattern as a regular expression. */
static void write_as_regex(const struct pattern *p, struct kap_buf *out)
{
    for (size_t i = 0; i < p->text.n; i++) {
        const char c = p->text.p[i];
        if (!p->matcher->regex && p->matcher->is_loose && (c == '*' || c == '?'))
            kap_buf_adds(out, c == '*' ? ".*" : ".");
        else
            kap_buf_addf(out, "%s%c", !p->matcher->regex && strchr("\\.+*?^$|()[]{}", c) ? "\\" : "", c);
    }
}

/* Appends that the conditions on the label of `m` contradict each other. Unless `m` is negated, it adds one term that
 * accepts the values of all of them. */
static void describe_contradiction(const struct pattern *all, size_t n, const struct kap_matcher *m,
                                   struct kap_buf *out)
{
    const struct kap_str key = get_key(m);
    kap_buf_addf(out, "no alert fulfils all conditions on %.*s", KAP_STR_ARG(key));
    if (!m->is_equal)
        return;
    kap_buf_addf(out, "; for any of these values, write '%.*s=~", KAP_STR_ARG(key));
    for (size_t i = 0, nwritten = 0; i < n; i++) {
        if (!all[i].matcher->is_equal || !kap_str_eq(all[i].matcher->name, m->name))
            continue;
        kap_buf_adds(out, nwritten++ ? "|" : "");
        write_as_regex(&all[i], out);
    }
    kap_buf_addc(out, '\'');
}

bool kap_matchers_describe_mistake(const struct kap_matcher *matchers, size_t n, struct kap_buf *out)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct pattern *all = KAP_ARENA_ARRAY(arena, struct pattern, n + 1);
    for (size_t i = 0; i < n; i++) {
        all[i] = read_pattern(&matchers[i], arena);
        if (describe_typo(&all[i], out) || describe_misspelt_level(&all[i], arena, out))
            return true;
    }
    for (size_t i = 0; i < n; i++) {
        for (size_t k = 0; k < n && matchers[i].is_equal; k++) {
            if (i == k || !kap_str_eq(matchers[i].name, matchers[k].name) || !contradicts(&all[i], &all[k]))
                continue;
            describe_contradiction(all, n, &matchers[k], out);
            return true;
        }
    }
    return false;
}

/* --- Silences --- */

bool kap_silence_describe_no_match(const struct kap_silence *s, struct kap_buf *out)
{
    return s->nalerts == 0 && kap_matchers_describe_mistake(s->matchers, s->nmatchers, out);
}

bool kap_silence_describe_match_all(const struct kap_silence *s, struct kap_buf *out)
{
    /* The names have several characters that no pattern spells out, and the alert has no tags. */
    const struct kap_str name = KAP_STR("\x01\x02\x03");
    const struct kap_event stranger = {
        .topic = name, .task = name, .id = name, .name = name, .node = KAP_STR("alert"), .level = KAP_LEVEL_CRITICAL
    };
    if (s->until_ok || s->nalerts || !kap_silence_matches(s, &stranger))
        return false;
    kap_buf_adds(out, "it mutes nearly all critical alerts, even those without any tags; add a condition that an alert "
                      "must have a certain tag, task or topic");
    return true;
}

bool kap_silence_describe_12_hour_window(const struct kap_silence *s, struct kap_buf *out)
{
    enum { HOUR = 60, NOON = 12 * HOUR };
    for (size_t i = 0; i < s->nwindows; i++) {
        const int from = s->windows[i].from_minute, to = s->windows[i].to_minute;
        if (from > NOON || to < HOUR || to >= from)
            continue;
        kap_buf_addf(out, "the window from %02d:%02d lasts until %02d:%02d of the next day: did you mean %02d:%02d?",
                     from / HOUR, from % HOUR, to / HOUR, to % HOUR, (to + NOON) / HOUR, to % HOUR);
        return true;
    }
    return false;
}
