/* Parses and writes lists of label matchers, such as {severity=~"warning|info", team = db} (see matcher_list.h). The
 * syntax is Alertmanager's classic one, plus the quoted and UTF-8 names of its newer one. Where the two disagree about
 * a value, the classic reading applies, as it does in Alertmanager. */
#include "alerts/silences/matcher_list.h"

#define RESERVED " \t\r\n{}!=~,\\\"'`" /* A name with one of these characters needs quotes. */

static bool is_reserved(char c)
{
    return strchr(RESERVED, c) != NULL;
}

static struct kap_str skip_bytes(struct kap_str s, size_t n)
{
    return kap_strn(s.p + n, s.n - n);
}

/* Unescapes and appends the text up to the first quote that is not escaped. Returns the rest, which begins with that
 * quote. Unknown escapes stay as they are. */
static struct kap_str unescape_text(struct kap_str s, struct kap_buf *out)
{
    while (s.n && s.p[0] != '"') {
        const bool is_escape = s.p[0] == '\\' && s.n > 1 && (s.p[1] == 'n' || s.p[1] == '"' || s.p[1] == '\\');
        kap_buf_addc(out, (char)(is_escape && s.p[1] == 'n' ? '\n' : s.p[is_escape]));
        s = skip_bytes(s, is_escape ? 2 : 1);
    }
    return s;
}

static bool cut_prefix(struct kap_str *s, const char *prefix)
{
    const bool has_it = kap_str_has_prefix(*s, kap_str(prefix));
    *s = skip_bytes(*s, has_it ? strlen(prefix) : 0);
    return has_it;
}

/* Moves a label's name, quoted or not, from the beginning of `s` to `name`. Returns false if there is none, or its
 * quote is not closed. */
static bool cut_name(struct kap_str *s, struct kap_buf *name)
{
    if (cut_prefix(s, "\"")) {
        *s = unescape_text(*s, name);
        return cut_prefix(s, "\"");
    }
    for (; s->n && !is_reserved(s->p[0]); *s = skip_bytes(*s, 1))
        kap_buf_addc(name, s->p[0]);
    return name->n > 0;
}

/* Reads all of `s` as a value, quoted or not. Returns false if a quote is missing or stray. */
static bool read_value(struct kap_str s, struct kap_buf *value)
{
    const bool is_quoted = cut_prefix(&s, "\"");
    return unescape_text(s, value).n == (is_quoted ? 1 : 0);
}

enum kap_status kap_matcher_list_add(struct kap_matcher_list *list, const struct kap_matcher *m, bool is_regex,
                                     struct kap_arena *arena, struct kap_error *err)
{
    struct kap_matcher made;
    KAP_TRY(kap_matcher_make(m->name, m->value, is_regex, m->is_equal, arena, &made, err));
    list->v = KAP_ARENA_GROW(arena, list->v, list->n);
    list->v[list->n++] = made;
    return KAP_OK;
}

static enum kap_status parse_matcher(struct kap_matcher_list *list, struct kap_str text, struct kap_arena *arena,
                                     struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 }, value = { 0 };
    struct kap_str rest = text;
    const bool has_name = cut_name(&rest, &name);
    rest = kap_str_trim(rest);
    const bool is_equal = kap_str_has_prefix(rest, KAP_STR("="));
    const bool is_regex = cut_prefix(&rest, "=~") || cut_prefix(&rest, "!~");
    if (!has_name || !(is_regex || cut_prefix(&rest, "=") || cut_prefix(&rest, "!=")))
        return kap_fail(err, KAP_EINVAL, "'%.*s' is no matcher, such as severity=\"critical\"", KAP_STR_ARG(text));
    if (!read_value(kap_str_trim(rest), &value))
        return kap_fail(err, KAP_EINVAL, "the matcher '%.*s' has a stray or a missing quote", KAP_STR_ARG(text));
    const struct kap_matcher m = { kap_buf_str(&name), kap_buf_str(&value), is_equal };
    return kap_matcher_list_add(list, &m, is_regex, arena, err);
}

/* Returns the index of the first comma outside quotes, or the length if there is none. */
static size_t find_comma(struct kap_str s)
{
    bool is_quoted = false, is_escaped = false;
    size_t i = 0;
    for (; i < s.n && (s.p[i] != ',' || is_quoted); i++) {
        is_quoted ^= s.p[i] == '"' && !is_escaped;
        is_escaped = s.p[i] == '\\' && !is_escaped;
    }
    return i;
}

enum kap_status kap_matcher_list_parse(struct kap_matcher_list *list, struct kap_str text, struct kap_arena *arena,
                                       struct kap_error *err)
{
    text = kap_str_trim(text);
    (void)cut_prefix(&text, "{");
    text.n -= kap_str_has_suffix(text, KAP_STR("}"));
    while (kap_str_trim(text).n) {
        const size_t n = find_comma(text);
        KAP_TRY(parse_matcher(list, kap_str_trim(kap_strn(text.p, n)), arena, err));
        text = skip_bytes(text, n + (n < text.n));
    }
    return KAP_OK;
}

void kap_matcher_list_done(struct kap_matcher_list *list)
{
    for (size_t i = 0; i < list->n; i++)
        kap_matcher_done(&list->v[i]);
}

bool kap_matcher_list_matches(const struct kap_matcher_list *list, const struct kap_event *ev)
{
    for (size_t i = 0; i < list->n; i++)
        if (!kap_matcher_matches(&list->v[i], ev))
            return false;
    return true;
}

static void write_quoted(struct kap_buf *out, struct kap_str s)
{
    kap_buf_addc(out, '"');
    for (size_t i = 0; i < s.n; i++) {
        if (s.p[i] == '"' || s.p[i] == '\\' || s.p[i] == '\n')
            kap_buf_addc(out, '\\');
        kap_buf_addc(out, (char)(s.p[i] == '\n' ? 'n' : s.p[i]));
    }
    kap_buf_addc(out, '"');
}

json_t *kap_matcher_list_to_json(const struct kap_matcher_list *list)
{
    static const char *const operators[2][2] = { { "!=", "=" }, { "!~", "=~" } };
    json_t *texts = json_array();
    for (size_t i = 0; i < list->n; i++) {
        const struct kap_matcher *m = &list->v[i];
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        if (strcspn(m->name.p, RESERVED) < m->name.n)
            write_quoted(&text, m->name);
        else
            kap_buf_add(&text, m->name);
        kap_buf_adds(&text, operators[m->regex != NULL][m->is_equal]);
        write_quoted(&text, m->value);
        json_array_append_new(texts, json_stringn_nocheck(text.p, text.n));
    }
    return texts;
}
