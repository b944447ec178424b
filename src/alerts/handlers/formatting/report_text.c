/* Makes the text of an event for chats and push services (report_text.h). Most of the file writes a report, the
 * generated description of an event, as lines in a service's markup. Any string of a report may come from tags or
 * fields, so all are escaped, except for the Slack links and mentions that the author of an alert wrote. */
#include "alerts/handlers/formatting/report_text.h"

#include "alerts/handlers/formatting/limits.h"
#include "alerts/handlers/formatting/links.h"
#include "alerts/notify/content/event_marks.h"
#include "alerts/state/escalation/announcement_event.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"

/* The most alerts that a chat lists, and the most that it lists with their descriptions. */
enum { LISTED_MAX = 20, DESCRIBED_MAX = 3 };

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

/* The state of writing one report. */
struct writer {
    struct kap_buf out;
    enum kap_text_style style;
    /* For Slack, the set of the links and mentions in angle brackets that the alerts' authors wrote. Otherwise NULL. */
    struct kap_map *markup;
};

/* Returns the link or mention in Slack's form that begins at the index `at`, or an empty string. */
static struct kap_str match_slack_markup(struct kap_str text, size_t at)
{
    const struct kap_str rest = kap_strn(text.p + at, text.n - at);
    if (rest.n < 3 || rest.p[0] != '<' || !(strchr("!@#", rest.p[1]) || kap_str_has_prefix(rest, KAP_STR("<http"))))
        return KAP_STR("");
    size_t end = 1;
    while (end < rest.n && !strchr("<>\n", rest.p[end]))
        end++;
    return kap_strn(rest.p, end < rest.n && rest.p[end] == '>' ? end + 1 : 0);
}

/* Returns a new set for `markup`. */
static struct kap_map *collect_slack_markup(const struct kap_handler_env *env, const struct kap_event *ev,
                                            struct kap_arena *arena)
{
    const struct kap_marked_texts all = env->links.nevents > 1
                                            ? kap_events_mark_texts((const struct kap_event *const *)env->links.events,
                                                                    env->links.nevents, env, arena)
                                            : kap_event_get_marks(ev, env, arena);
    struct kap_map *set = kap_map_new();
    for (size_t k = 0; k < all.n; k++)
        for (size_t i = 0; i < all.v[k].text.n; i++) {
            const struct kap_str markup = match_slack_markup(all.v[k].text, i);
            if (markup.n && !all.v[k].is_data[i] && (markup.p[1] == 'h' || !all.v[k].is_data[i + 1]))
                (void)kap_map_put(set, markup, set);
        }
    return set;
}

static void add_text(struct writer *w, struct kap_str text)
{
    size_t done = 0;
    for (size_t i = 0; w->markup && i < text.n; i++) {
        const struct kap_str markup = match_slack_markup(text, i);
        if (markup.n == 0 || !kap_map_get(w->markup, markup))
            continue;
        add_escaped(&w->out, kap_strn(text.p + done, i - done), w->style);
        kap_buf_add(&w->out, markup);
        done = i + markup.n;
    }
    if (done < text.n)
        add_escaped(&w->out, kap_strn(text.p + done, text.n - done), w->style);
}

/* Appends a line break, unless the output is still empty. */
static void begin_line(struct writer *w)
{
    if (w->out.n)
        kap_buf_adds(&w->out, styles[w->style].line_break);
}

/* Appends a line for each alert until the output has `max_bytes`, and then the number of the others. */
static void add_alerts(struct writer *w, const struct kap_report *r, size_t max_bytes, struct kap_arena *arena)
{
    size_t n = 0;
    for (; n < KAP_MIN(r->nalerts, (size_t)LISTED_MAX) && w->out.n < max_bytes; n++) {
        const struct kap_report_alert *a = &r->alerts[n];
        begin_line(w);
        kap_buf_addf(&w->out, "%s: ", a->state);
        add_text(w, a->headline);
        kap_buf_adds(&w->out, a->value.n ? ", " : "");
        add_escaped(&w->out, a->value, w->style);
        if (a->description.n && r->nalerts <= DESCRIBED_MAX) {
            begin_line(w);
            add_text(w, kap_cut(a->description, max_bytes / (DESCRIBED_MAX + 1), arena));
        }
    }
    if (n < r->nalerts + r->nunlisted) {
        begin_line(w);
        kap_buf_addf(&w->out, "and %zu more", r->nalerts + r->nunlisted - n);
    }
}

/* Writes everything below the report's title: the description, alerts, facts, links and tags. The tags are last,
 * because a service with short messages cuts off the end. Plain text omits the link to the source, whose URL is too
 * long to show. */
static void write_body(struct writer *w, const struct kap_report *r, size_t max_chars, struct kap_arena *arena)
{
    add_text(w, kap_cut(r->description, max_chars / (r->nalerts ? 8 : 2), arena));
    add_alerts(w, r, max_chars / 2, arena);
    for (size_t i = 0; i < r->facts.n; i++) {
        begin_line(w);
        add_escaped(&w->out, r->facts.v[i].name, w->style);
        kap_buf_adds(&w->out, ": ");
        add_text(w, r->facts.v[i].text);
    }
    for (size_t i = 0; i < r->nlinks; i++) {
        if (w->style == KAP_STYLE_PLAIN && kap_str_is(r->links[i].text, "Source"))
            continue;
        if (i == 0 || w->style == KAP_STYLE_PLAIN)
            begin_line(w);
        else
            kap_buf_adds(&w->out, " \xc2\xb7 ");
        kap_link_write(&w->out, &r->links[i], styles[w->style].links);
    }
    for (size_t i = 0; i < r->tags.n; i++) {
        if (i == 0)
            kap_buf_addf(&w->out, "%s%s: ", styles[w->style].line_break, r->tags_name);
        else
            kap_buf_adds(&w->out, ", ");
        add_escaped(&w->out, r->tags.v[i].name, w->style);
        kap_buf_addc(&w->out, '=');
        add_escaped(&w->out, r->tags.v[i].text, w->style);
    }
}

struct kap_chat_text kap_chat_text_make(const struct kap_handler_env *env, const struct kap_event *ev,
                                        enum kap_text_style style, const struct kap_markup_escape *escapes,
                                        size_t max_chars, struct kap_arena *arena)
{
    const struct kap_report r = kap_report_make(env, ev, KAP_REPORT_MESSAGE, arena);
    struct kap_chat_text ret = { .is_report = r.replaces != 0 };
    if (!ret.is_report) {
        ret.whole = escapes ? kap_event_escape_text(ev, env, ev->message, escapes, arena) : ev->message;
        return ret;
    }
    /* An announcement must not repeat the mentions of its alert. */
    const bool keeps_markup = style == KAP_STYLE_SLACK && !kap_event_is_announcement(ev);
    struct writer w = { .style = style, .markup = keeps_markup ? collect_slack_markup(env, ev, arena) : NULL };
    add_text(&w, r.title);
    ret.title = kap_arena_str(arena, kap_buf_str(&w.out));
    kap_buf_reset(&w.out);
    write_body(&w, &r, max_chars, arena);
    ret.body = kap_arena_str(arena, kap_buf_str(&w.out));
    ret.whole = kap_str(kap_arena_printf(arena, "%s%s%s", ret.title.p, styles[style].line_break, ret.body.p));
    kap_buf_done(&w.out);
    kap_map_free(w.markup);
    return ret;
}
