/* Implements terms.h. It reverses kap_alert_filter_add_matchers(). */
#include "alerts/silences/terms.h"

#include "base/memory/mem.h"

#include <ctype.h>

/* A filter's regular expressions begin with this flag, and that of a negated topic ends with this alternative. */
#define IGNORE_CASE "(?i)"
#define ANONYMOUS_TOPICS "|main:.*"

/* Appends a value, in quotes if a filter would otherwise split it or take its beginning for a part of the operator. */
static void write_value(struct kap_str value, struct kap_buf *out)
{
    bool needs_quotes = value.n == 0 || strchr("~'=", value.p[0]);
    for (size_t i = 0; i < value.n; i++)
        needs_quotes |= value.p[i] == '"' || value.p[i] == ',' || isspace((unsigned char)value.p[i]);
    if (!needs_quotes) {
        kap_buf_add(out, value);
        return;
    }
    kap_buf_addc(out, '"');
    for (size_t i = 0; i < value.n; i++) {
        if (value.p[i] == '"' || value.p[i] == '\\')
            kap_buf_addc(out, '\\');
        kap_buf_addc(out, value.p[i]);
    }
    kap_buf_addc(out, '"');
}

/* Returns whether a filter takes this name for a property of the alert, while a silence takes it for a tag. */
static bool is_property(struct kap_str name)
{
    return kap_str_is(name, "task") || kap_str_is(name, "level") || kap_str_is(name, "event") ||
           kap_str_is(name, "no-data");
}

void kap_term_write_pattern(const char *key, struct kap_str glob, struct kap_buf *out)
{
    kap_buf_addf(out, "%s=", key);
    write_value(glob, out);
}

void kap_term_write_tag(struct kap_str tag, struct kap_str glob, struct kap_buf *out)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    kap_buf_adds(out, is_property(tag) ? "tag." : "");
    kap_buf_add(out, kap_tag_label(tag, arena));
    kap_buf_addc(out, '=');
    write_value(glob, out);
}

/* Appends the name by which a filter addresses a label. */
static void write_key(struct kap_str label, struct kap_buf *out)
{
    static const char *const keys[][2] = {
        { KAP_LEVEL_LABEL, "level" }, { KAP_TOPIC_LABEL, "topic" }, { KAP_ID_LABEL, "event" }, { "alertname", "task" }
    };
    for (size_t i = 0; i < KAP_COUNT(keys); i++) {
        if (kap_str_is(label, keys[i][0])) {
            kap_buf_adds(out, keys[i][1]);
            return;
        }
    }
    kap_buf_adds(out, is_property(label) ? "tag." : "");
    kap_buf_add(out, label);
}

/* Appends the pattern with the wildcards * and ? that means the same as a regular expression. Returns false if there
 * is none. */
static bool convert_to_wildcards(struct kap_str regex, struct kap_buf *out)
{
    static const char escaped[] = "\\.+^$|()[]{}";
    for (size_t i = 0; i < regex.n; i++) {
        const char c = regex.p[i], next = (char)(i + 1 < regex.n ? regex.p[i + 1] : '\0');
        if (c == '.') {
            kap_buf_addc(out, next == '*' ? '*' : '?');
            i += next == '*';
        } else if (c == '\\' && next && strchr(escaped, next)) {
            kap_buf_addc(out, regex.p[++i]);
        } else if (c == '*' || c == '?' || strchr(escaped, c)) {
            return false;
        } else {
            kap_buf_addc(out, c);
        }
    }
    return true;
}

/* Returns the level of the term level>=LEVEL that has this regular expression, or NULL. */
static const char *find_lowest_level(struct kap_str regex)
{
    return kap_str_is(regex, "warning|critical")        ? "warning"
           : kap_str_is(regex, "info|warning|critical") ? "info"
                                                        : NULL;
}

void kap_term_write_matcher(const struct kap_matcher *m, bool is_regex, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf wildcards = { 0 };
    struct kap_str value = m->value;
    write_key(m->name, out);
    if (is_regex && kap_str_has_prefix(value, KAP_STR(IGNORE_CASE))) {
        value = kap_strn(value.p + strlen(IGNORE_CASE), value.n - strlen(IGNORE_CASE));
        if (!m->is_equal && kap_str_is(m->name, KAP_TOPIC_LABEL) &&
            kap_str_has_suffix(value, KAP_STR(ANONYMOUS_TOPICS)))
            value.n -= strlen(ANONYMOUS_TOPICS);
        if (m->is_equal && kap_str_is(m->name, KAP_LEVEL_LABEL) && find_lowest_level(value)) {
            kap_buf_addf(out, ">=%s", find_lowest_level(value));
            return;
        }
        is_regex = !convert_to_wildcards(value, &wildcards);
        value = is_regex ? value : kap_buf_str(&wildcards);
    }
    kap_buf_adds(out, m->is_equal ? (is_regex ? "=~" : "=") : (is_regex ? "!~" : "!="));
    write_value(value, out);
}

/* Passes the term to `fn`, and empties its buffer. */
static void pass_term(struct kap_buf *term, void (*fn)(void *ctx, struct kap_str term), void *ctx)
{
    fn(ctx, kap_buf_str(term));
    kap_buf_reset(term);
}

void kap_silence_each_term(const struct kap_silence *s, void (*fn)(void *ctx, struct kap_str term), void *ctx)
{
    KAP_AUTO_BUF struct kap_buf term = { 0 };
    if (s->topic.n) {
        kap_term_write_pattern("topic", s->topic, &term);
        pass_term(&term, fn, ctx);
    }
    if (s->event.n) {
        kap_term_write_pattern("event", s->event, &term);
        pass_term(&term, fn, ctx);
    }
    for (size_t i = 0; i < s->ntags; i++) {
        kap_term_write_tag(s->tags[i].key, s->tags[i].value, &term);
        pass_term(&term, fn, ctx);
    }
    for (size_t i = 0; i < s->nmatchers; i++) {
        kap_term_write_matcher(&s->matchers[i], s->matchers[i].regex != NULL, &term);
        pass_term(&term, fn, ctx);
    }
}
