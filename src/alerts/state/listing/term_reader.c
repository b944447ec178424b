/* Implements term_reader.h. Each function whose name begins with "take" removes what it has read from its text. */
#include "alerts/state/listing/term_reader.h"

#include "alerts/state/events/event.h"
#include "base/memory/mem.h"

#include <ctype.h>
#include <strings.h>

static struct kap_str take_bytes(struct kap_str *s, size_t n)
{
    const struct kap_str taken = kap_strn(s->p, n);
    *s = kap_strn(s->p + n, s->n - n);
    return taken;
}

static bool take_prefix(struct kap_str *s, const char *prefix)
{
    const bool has_it = kap_str_has_prefix(*s, kap_str(prefix));
    (void)take_bytes(s, has_it ? strlen(prefix) : 0);
    return has_it;
}

static void skip_spaces(struct kap_str *s)
{
    while (s->n && isspace((unsigned char)s->p[0]))
        (void)take_bytes(s, 1);
}

static bool is_name_byte(char c, bool is_first)
{
    const unsigned char byte = (unsigned char)c;
    return isalpha(byte) || byte >= 0x80 || c == '_' || (!is_first && (isdigit(byte) || (c && strchr(".-/:", c))));
}

/* Takes the name and the operator of a term. Returns the operator, or NULL if the text does not begin with a term.
 * `allows_any_name` also accepts tags such as 5xx or @source, which would make a definition's match ambiguous. */
static const char *take_name_and_operator(struct kap_str *s, bool allows_any_name, struct kap_str *name)
{
    static const char *const operators[] = { "=~", "!~", "!=", ">=", "=" };
    size_t n = 0;
    while (n < s->n && (allows_any_name ? !strchr(" \t\r\n=!<>\"',{", s->p[n]) : is_name_byte(s->p[n], n == 0)))
        n++;
    *name = take_bytes(s, n);
    skip_spaces(s);
    for (size_t i = 0; n && i < KAP_COUNT(operators) && !kap_str_has_prefix(*s, KAP_STR("==")); i++)
        if (take_prefix(s, operators[i]))
            return operators[i];
    return NULL;
}

static bool begins_with_term(struct kap_str s)
{
    struct kap_str name;
    skip_spaces(&s);
    return take_name_and_operator(&s, false, &name) != NULL;
}

static struct kap_str strip_braces(struct kap_str text)
{
    text = kap_str_trim(text);
    const bool has_braces = text.n > 1 && text.p[0] == '{' && text.p[text.n - 1] == '}';
    return has_braces ? kap_str_trim(kap_strn(text.p + 1, text.n - 2)) : text;
}

struct kap_str kap_term_peek_name(struct kap_str text)
{
    struct kap_str rest = strip_braces(text), name;
    return take_name_and_operator(&rest, false, &name) ? name : KAP_STR("");
}

/* --- Values --- */

/* Takes a value in quotes, and appends it without them. Returns false if the closing quote is missing. */
static bool take_quoted_value(struct kap_str *s, struct kap_buf *value)
{
    const char quote = take_bytes(s, 1).p[0];
    while (s->n && s->p[0] != quote) {
        if (quote == '"' && s->n > 1 && s->p[0] == '\\' && (s->p[1] == '"' || s->p[1] == '\\'))
            (void)take_bytes(s, 1);
        kap_buf_add(value, take_bytes(s, 1));
    }
    return s->n && take_bytes(s, 1).n;
}

/* Takes a value without quotes. It ends at a space, or at a comma that ends the text or precedes another term. With
 * `may_be_id`, a comma after = belongs to the value, because event IDs look like cpu:cpu=total,host=a. */
static struct kap_str take_bare_value(struct kap_str *s, bool may_be_id)
{
    bool is_id = false;
    size_t n = 0;
    for (; n < s->n && !isspace((unsigned char)s->p[n]); n++) {
        is_id |= may_be_id && s->p[n] == '=';
        if (s->p[n] == ',' && (n + 1 == s->n || (!is_id && begins_with_term(kap_strn(s->p + n + 1, s->n - n - 1)))))
            break;
    }
    return take_bytes(s, n);
}

/* Takes the value of a term, and refuses one that probably does not mean what it would match. */
static enum kap_status take_value(struct kap_term_reader *r, struct kap_str name, const char *op, struct kap_buf *value,
                                  struct kap_error *err)
{
    struct kap_str *s = &r->rest;
    const bool has_space = s->n && isspace((unsigned char)s->p[0]);
    skip_spaces(s);
    if (s->n && (s->p[0] == '"' || s->p[0] == '\''))
        return take_quoted_value(s, value)
                   ? KAP_OK
                   : kap_fail(err, KAP_EINVAL, "the value of %.*s lacks its closing quote", KAP_STR_ARG(name));
    const struct kap_str bare = has_space && begins_with_term(*s) ? KAP_STR("") : take_bare_value(s, r->is_for_list);
    if (bare.n == 0 && !r->is_for_list)
        return kap_fail(err, KAP_EINVAL, "%.*s%s has no value; an empty one is written \"\"", KAP_STR_ARG(name), op);
    if (op[1] == '~' && bare.n > 2 && bare.p[0] == '/' && bare.p[bare.n - 1] == '/')
        return kap_fail(err, KAP_EINVAL,
                        "the regular expression of a term has no slashes around it, and matches the whole value, as in "
                        "host=~db.*; if the slashes belong to the value of %.*s, put it in quotes",
                        KAP_STR_ARG(name));
    kap_buf_add(value, bare);
    return KAP_OK;
}

/* --- Terms --- */

static enum kap_status check_term(const struct kap_term_reader *r, struct kap_str name, const char *op,
                                  struct kap_str value, struct kap_error *err)
{
    enum kap_level level;
    const bool is_level = kap_str_is(name, "level");
    const bool is_pattern = op[1] == '~' || memchr(value.p, '*', value.n) || memchr(value.p, '?', value.n);
    if (kap_str_is(name, "no-data") && !r->is_for_list)
        return kap_fail(err, KAP_EINVAL, "only lists can select alerts by no-data");
    if (op[0] == '>' && !is_level)
        return kap_fail(err, KAP_EINVAL,
                        "only level has the operator >=; a number needs an expression, such as \"%.*s\" >= 90",
                        KAP_STR_ARG(name));
    if (is_level && (!is_pattern || op[0] == '>') && !kap_level_parse(value, &level))
        return kap_fail(err, KAP_EINVAL,
                        "the level is info, warning or critical, not \"%.*s\"; a tag is written tag.level",
                        KAP_STR_ARG(value));
    return KAP_OK;
}

/* Takes a text to search for, or says why it is probably a mistake. */
static enum kap_status take_word(struct kap_term_reader *r, struct kap_buf *value, struct kap_error *err)
{
    if (r->is_for_list && kap_str_has_prefix(r->rest, KAP_STR("\"")))
        return take_quoted_value(&r->rest, value) ? KAP_OK
                                                  : kap_fail(err, KAP_EINVAL, "a text lacks its closing quote");
    size_t n = 0;
    while (n < r->rest.n && !isspace((unsigned char)r->rest.p[n]))
        n++;
    const struct kap_str word = r->is_for_list ? take_bytes(&r->rest, n) : take_bare_value(&r->rest, false);
    if (word.n == 2 && strncasecmp(word.p, "OR", 2) == 0 && (r->follows_condition || !r->is_for_list))
        return kap_fail(err, KAP_EINVAL, "terms have no OR; for one of several values, write team=~db|web");
    if (!r->is_for_list)
        return kap_fail(err, KAP_EINVAL,
                        "\"%.*s\" is not a term such as team=db or level=critical; a value with spaces needs quotes, "
                        "and terms cannot be mixed with an expression",
                        KAP_STR_ARG(word));
    if (memmem(word.p, word.n, "==", 2) || word.p[0] == '=' || word.p[0] == '{')
        return kap_fail(err, KAP_EINVAL,
                        "\"%.*s\" is not a term such as team=db; to search for this text, put it in quotes",
                        KAP_STR_ARG(word));
    kap_buf_add(value, word);
    return KAP_OK;
}

/* Skips the comma or the AND after a term. */
static void skip_separator(struct kap_term_reader *r)
{
    skip_spaces(&r->rest);
    const bool has_comma = take_prefix(&r->rest, ",");
    if (!has_comma && r->rest.n > 3 && strncasecmp(r->rest.p, "AND", 3) == 0 && isspace((unsigned char)r->rest.p[3]))
        (void)take_bytes(&r->rest, 3);
    skip_spaces(&r->rest);
    r->is_only_terms |= !has_comma && begins_with_term(r->rest);
}

struct kap_term_reader kap_term_reader_make(struct kap_str text, bool is_for_list)
{
    return (struct kap_term_reader){ .rest = strip_braces(text), .is_for_list = is_for_list };
}

enum kap_status kap_term_read(struct kap_term_reader *r, struct kap_arena *arena, struct kap_term *ret,
                              struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf value = { 0 };
    struct kap_str after_operator = r->rest, name;
    const char *op = take_name_and_operator(&after_operator, r->is_for_list, &name);
    if (op) {
        r->rest = after_operator;
        KAP_TRY(take_value(r, name, op, &value, err));
        r->is_only_terms |= op[0] == '>' && kap_str_is(name, "level");
        skip_separator(r);
        KAP_TRY(check_term(r, name, op, kap_buf_str(&value), err));
    } else {
        KAP_TRY(take_word(r, &value, err));
        skip_spaces(&r->rest);
    }
    r->follows_condition = op != NULL;
    *ret = (struct kap_term){ op, name, kap_arena_str(arena, kap_buf_str(&value)) };
    return KAP_OK;
}
