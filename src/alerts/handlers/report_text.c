/* Makes the text of an event for chats and push services (report_text.h). Most of the file writes a report, the
 * generated description of an event, as lines in a service's markup. Any string of a report may come from tags or
 * fields, so all are escaped. */
#include "alerts/handlers/report_text.h"

#include "alerts/handlers/limits.h"
#include "alerts/handlers/links.h"
#include "base/mem.h"

/* How each enum kap_text_style writes line breaks and links. */
static const struct {
    const char *line_break;
    enum kap_link_markup links;
} styles[] = {
    [KAP_STYLE_PLAIN] = { "\n", KAP_LINKS_PLAIN },     [KAP_STYLE_SLACK] = { "\n", KAP_LINKS_ANGLES },
    [KAP_STYLE_GOOGLE] = { "\n", KAP_LINKS_ANGLES },   [KAP_STYLE_MARKDOWN] = { "\n", KAP_LINKS_MARKDOWN },
    [KAP_STYLE_CARD] = { "\n\n", KAP_LINKS_MARKDOWN }, [KAP_STYLE_HTML] = { "<br>\n", KAP_LINKS_HTML },
};

/* Returns whether the character at `i` is a '_' or '@' within a word, as in "used_percent" or "ann@example.org". No
 * service treats that as markup, so it needs no escape. */
static bool is_inside_word(struct kap_str text, size_t i)
{
    return (text.p[i] == '_' || text.p[i] == '@') && kap_text_is_inside_word(text, i);
}

/* Appends a character so that it does not act as Markdown. A backslash works in all services only before the marks of
 * emphasis and code. So links, mentions and spoilers ("||") are broken up with a zero-width space instead. */
static void add_markdown_character(struct kap_buf *out, char c, char next)
{
    if (strchr("\\*_~`", c))
        kap_buf_addc(out, '\\');
    kap_buf_addc(out, c);
    if (c == '@' || (c == ']' && (next == '(' || next == ':')) || (c == '|' && next == '|'))
        kap_buf_adds(out, KAP_ZERO_WIDTH_SPACE);
}

/* Appends text with the style's line breaks, and escapes all that the style would treat as markup. */
static void add_escaped(struct kap_buf *out, struct kap_str text, enum kap_text_style style)
{
    const bool has_entities = style == KAP_STYLE_SLACK || style == KAP_STYLE_HTML;
    for (size_t i = 0; i < text.n; i++) {
        const char c = text.p[i], next = (char)(i + 1 < text.n ? text.p[i + 1] : ' ');
        if (c == '\r' || c == '\0')
            continue;
        if (c == '\n')
            kap_buf_adds(out, styles[style].line_break);
        else if (has_entities && strchr("&<>", c))
            kap_buf_adds(out, c == '&' ? "&amp;" : c == '<' ? "&lt;" : "&gt;");
        else if (has_entities || style == KAP_STYLE_PLAIN || is_inside_word(text, i))
            kap_buf_addc(out, c);
        /* These services also accept <url|text> and have no escape for it, so use a similar quotation mark. */
        else if (c == '<' && next != ' ' && next != '=')
            kap_buf_adds(out, "\xe2\x80\xb9");
        else if (style == KAP_STYLE_GOOGLE)
            kap_buf_addf(out, "%s%c", strchr("*_~`", c) ? KAP_ZERO_WIDTH_SPACE : "", c);
        else
            add_markdown_character(out, c, next);
    }
}

/* Appends a line break, unless the output is still empty. */
static void begin_line(struct kap_buf *out, enum kap_text_style style)
{
    if (out->n)
        kap_buf_adds(out, styles[style].line_break);
}

static void add_row(struct kap_buf *out, const struct kap_report_row *row, const char *separator,
                    enum kap_text_style style)
{
    add_escaped(out, row->name, style);
    kap_buf_adds(out, separator);
    add_escaped(out, row->text, style);
}

/* Writes everything below the report's title: the description, facts, links and tags. The tags are last, because a
 * service with short messages cuts off the end. Plain text omits the link to the source, whose URL is too long to
 * show. */
static void write_body(struct kap_buf *out, const struct kap_report *r, enum kap_text_style style)
{
    add_escaped(out, r->description, style);
    for (size_t i = 0; i < r->facts.n; i++) {
        begin_line(out, style);
        add_row(out, &r->facts.v[i], ": ", style);
    }
    for (size_t i = 0; i < r->nlinks; i++) {
        if (style == KAP_STYLE_PLAIN && kap_str_is(r->links[i].text, "Source"))
            continue;
        if (i == 0 || style == KAP_STYLE_PLAIN)
            begin_line(out, style);
        else
            kap_buf_adds(out, " \xc2\xb7 ");
        kap_link_write(out, &r->links[i], styles[style].links);
    }
    for (size_t i = 0; i < r->tags.n; i++) {
        if (i == 0)
            kap_buf_addf(out, "%s%s: ", styles[style].line_break, r->tags_name);
        else
            kap_buf_adds(out, ", ");
        add_row(out, &r->tags.v[i], "=", style);
    }
}

struct kap_chat_text kap_chat_text_make(const struct kap_handler_env *env, const struct kap_event *ev,
                                        enum kap_text_style style, const struct kap_markup_escape *escapes,
                                        size_t max_chars, struct kap_arena *arena)
{
    struct kap_report r = kap_report_make(env, ev, KAP_REPORT_MESSAGE, arena);
    struct kap_chat_text ret = { .is_report = r.replaces != 0 };
    if (!ret.is_report) {
        ret.whole = escapes ? kap_event_escape_text(ev, env, ev->message, escapes, arena) : ev->message;
        return ret;
    }
    KAP_AUTO_BUF struct kap_buf title = { 0 }, body = { 0 };
    r.description = kap_cut(r.description, max_chars / 2, arena);
    add_escaped(&title, r.title, style);
    write_body(&body, &r, style);
    ret.title = kap_arena_str(arena, kap_buf_str(&title));
    ret.body = kap_arena_str(arena, kap_buf_str(&body));
    ret.whole = kap_str(kap_arena_printf(arena, "%s%s%s", ret.title.p, styles[style].line_break, ret.body.p));
    return ret;
}
