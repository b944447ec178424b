/* Formats the links of a notification (open, acknowledge, silence) in a service's markup, and appends them to a message
 * within its length limit. links.h describes the functions. */
#include "alerts/handlers/formatting/links.h"

#include "base/text/html.h"
#include "base/memory/mem.h"
#include "alerts/handlers/formatting/limits.h"
#include "alerts/handlers/formatting/markup.h"

void kap_link_write(struct kap_buf *out, const struct kap_link *l, enum kap_link_markup markup)
{
    switch (markup) {
    case KAP_LINKS_MARKDOWN: kap_buf_addf(out, "[%.*s](%.*s)", KAP_STR_ARG(l->text), KAP_STR_ARG(l->url)); return;
    case KAP_LINKS_ANGLES: kap_buf_addf(out, "<%.*s|%.*s>", KAP_STR_ARG(l->url), KAP_STR_ARG(l->text)); return;
    case KAP_LINKS_HTML:
        kap_buf_adds(out, "<a href=\"");
        kap_html_text(out, l->url);
        kap_buf_addf(out, "\">%.*s</a>", KAP_STR_ARG(l->text));
        return;
    case KAP_LINKS_PLAIN: kap_buf_addf(out, "%.*s: %.*s", KAP_STR_ARG(l->text), KAP_STR_ARG(l->url)); return;
    }
}

struct kap_str kap_links_line(const struct kap_handler_env *env, const struct kap_event *ev,
                              enum kap_link_markup markup, struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf line = { 0 };
    const struct kap_links links = kap_alert_links(env, ev, arena);
    const char *line_break = markup == KAP_LINKS_HTML ? "<br>\n" : "\n";
    for (size_t i = 0; i < links.n; i++) {
        kap_buf_adds(&line, i == 0 || markup == KAP_LINKS_PLAIN ? line_break : " \xc2\xb7 ");
        kap_link_write(&line, &links.all[i], markup);
    }
    return kap_arena_str(arena, kap_buf_str(&line));
}

/* Returns the message followed by `links`, with the message shortened so that both fit into `max_chars`. Links that
 * would need more than half of the space are omitted. */
static struct kap_str append_links(struct kap_str message, struct kap_str links, enum kap_markup markup,
                                   size_t max_chars, struct kap_arena *arena)
{
    if (links.n == 0 || links.n > max_chars / 2)
        return kap_cut_markup(message, max_chars, markup, arena);
    message = kap_cut_markup(message, max_chars - links.n, markup, arena);
    return kap_str(kap_arena_printf(arena, "%.*s%.*s", KAP_STR_ARG(message), KAP_STR_ARG(links)));
}

struct kap_str kap_with_links(const struct kap_handler_env *env, const struct kap_event *ev, struct kap_str message,
                              enum kap_link_markup markup, size_t max_chars, struct kap_arena *arena)
{
    return append_links(message, kap_links_line(env, ev, markup, arena),
                        markup == KAP_LINKS_HTML ? KAP_HTML : KAP_MARKDOWN, max_chars, arena);
}

struct kap_str kap_with_plain_link(const struct kap_handler_env *env, const struct kap_event *ev,
                                   struct kap_str message, size_t max_chars, struct kap_arena *arena)
{
    const struct kap_links links = kap_alert_links(env, ev, arena);
    if (links.n == 0 || links.single_url.n > max_chars / 2)
        return kap_cut(message, max_chars, arena);
    message = kap_cut(message, max_chars - links.single_url.n - 1, arena);
    return kap_str(kap_arena_printf(arena, "%.*s\n%.*s", KAP_STR_ARG(message), KAP_STR_ARG(links.single_url)));
}
