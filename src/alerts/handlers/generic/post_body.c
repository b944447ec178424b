/* Renders the body of a `post` handler with the escapes of its media type, as post_body.h describes. */
#include "alerts/handlers/generic/post_body.h"

#include "alerts/handlers/util.h"
#include "base/encoding/percent.h"
#include "base/text/html.h"
#include "lang/template/printer.h"

#include <ctype.h>

#define FORM_TYPE "application/x-www-form-urlencoded"

enum syntax { SYNTAX_TEXT, SYNTAX_JSON, SYNTAX_FORM, SYNTAX_XML };

/* The state of rendering one body. */
struct body_printer {
    enum syntax syntax;
    struct kap_arena *arena;
    /* For JSON: how many bytes of the output were examined, and whether they end inside a string. */
    size_t nscanned;
    bool is_in_string;
};

/* Removes the space and the actions at the beginning of a template, such as {{ $host := .Tags.host }}. */
static struct kap_str skip_leading_actions(struct kap_str text)
{
    const char *end;
    text = kap_str_trim(text);
    while (kap_str_has_prefix(text, KAP_STR("{{")) && (end = memmem(text.p, text.n, "}}", 2)))
        text = kap_str_trim(kap_strn(end + 2, text.n - (size_t)(end + 2 - text.p)));
    return text;
}

struct kap_str kap_post_body_guess_type(struct kap_str text)
{
    size_t name = 0;
    text = skip_leading_actions(text);
    /* A text such as "[{{ .Level }}] disk" is not an array. */
    if (text.n && (text.p[0] == '{' || (text.p[0] == '[' && text.p[text.n - 1] == ']')))
        return KAP_STR("application/json");
    if (text.n && text.p[0] == '<')
        return KAP_STR("application/xml");
    while (name < text.n && (isalnum((unsigned char)text.p[name]) || strchr("_-.%[]", text.p[name])))
        name++;
    return name && name < text.n && text.p[name] == '=' ? KAP_STR(FORM_TYPE) : KAP_STR("text/plain; charset=utf-8");
}

static enum syntax find_syntax(const char *content_type)
{
    if (strcasestr(content_type, "json"))
        return SYNTAX_JSON;
    if (strcasestr(content_type, FORM_TYPE))
        return SYNTAX_FORM;
    return strcasestr(content_type, "xml") ? SYNTAX_XML : SYNTAX_TEXT;
}

/* Within quotes, appends the value's `text` with escapes. Elsewhere it appends the value as JSON. */
static void print_json(struct body_printer *p, struct kap_buf *out, struct kap_tvalue v, struct kap_str text,
                       const char *function)
{
    KAP_AUTO_BUF struct kap_buf quoted = { 0 };
    for (; p->nscanned < out->n; p->nscanned += out->p[p->nscanned] == '\\' ? 2 : 1)
        p->is_in_string ^= out->p[p->nscanned] == '"';
    if (p->is_in_string) {
        kap_json_escape(&quoted, text, false);
        kap_buf_addn(out, quoted.p + 1, quoted.n - 2);
    } else if (strcasestr(function, "json")) { /* The functions json, jsonCompact and toJson return JSON. */
        kap_buf_add(out, text);
    } else {
        (void)kap_t_json(v, out);
    }
}

/* A missing tag or field is printed as nothing. A value that the template has escaped itself is not escaped twice. */
static void print_value(void *ctx, struct kap_buf *out, struct kap_tvalue v, const char *function)
{
    struct body_printer *p = ctx;
    KAP_AUTO_BUF struct kap_buf printed = { 0 };
    if (v.kind != KAP_T_NIL && v.kind != KAP_T_NONE)
        kap_t_print(&printed, &v, 1);
    const struct kap_str text = kap_buf_str(&printed);
    if (p->syntax == SYNTAX_JSON)
        print_json(p, out, v, text, function);
    else if (p->syntax == SYNTAX_FORM && strcmp(function, "urlquery") == 0)
        kap_url_escape_part(out, kap_percent_decode(p->arena, text, KAP_PERCENT_FORM));
    else if (p->syntax == SYNTAX_FORM)
        kap_url_escape_part(out, text);
    else if (p->syntax == SYNTAX_XML && strcmp(function, "html") != 0)
        kap_html_text(out, text);
    else
        kap_buf_add(out, text);
}

/* Encodes what the author has written into a form without escapes: spaces, letters outside ASCII, and the plus of a
 * phone number, which would otherwise arrive as a space. */
static struct kap_str encode_form_literals(struct kap_str form, struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    kap_percent_encode(&out, kap_str_trim(form), KAP_URL_UNRESERVED "&=", KAP_PERCENT_KEEP_ESCAPES);
    return kap_arena_str(arena, kap_buf_str(&out));
}

/* The message does not quote the body, which may contain a key. */
static enum kap_status check_json(struct kap_str body, struct kap_error *err)
{
    json_error_t why;
    json_auto_t *tree = json_loadb(body.p, body.n, JSON_DECODE_ANY | JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL, &why);
    if (!tree)
        return kap_fail(err, KAP_EINVAL, "the rendered body is not valid JSON at line %d column %d", why.line,
                        why.column);
    return KAP_OK;
}

enum kap_status kap_post_body_render(struct kap_str text, struct kap_str content_type, const struct kap_event *ev,
                                     const struct kap_handler_env *env, struct kap_arena *arena, struct kap_str *ret,
                                     struct kap_error *err)
{
    const char *type = kap_cstr(arena, content_type);
    struct body_printer p = { .syntax = find_syntax(type), .arena = arena };
    KAP_TRY(kap_event_render_with("body", text, ev, env, &(struct kap_template_printer){ &p, print_value }, arena, ret,
                                  err));
    if (p.syntax == SYNTAX_FORM)
        *ret = encode_form_literals(*ret, arena);
    /* Other types, such as application/x-ndjson, may have several documents. */
    return strcasestr(type, "/json") ? check_json(*ret, err) : KAP_OK;
}
