/* Formats a report, the generated description of an event, as plain text and as HTML for a mail (report_mail.h). The
 * HTML has one column and inline styles, because mail programs remove style sheets. It loads no external resources. */
#include "alerts/handlers/mail/report_mail.h"

#include "alerts/handlers/formatting/links.h"
#include "base/memory/mem.h"
#include "base/text/html.h"

/* Pieces of CSS: for breaking long words, for a table and its cells, for secondary text, and for a heading. */
#define CSS_WRAP "overflow-wrap:anywhere;word-break:break-word"
#define CSS_TABLE "width:100%;table-layout:fixed;border-collapse:collapse"
#define CSS_CELL "padding:6px 8px 6px 0;border-top:1px solid #e1e4e8;vertical-align:top;"
#define CSS_GREY "color:#565d68"
#define CSS_HEADING "margin:12px 0 6px;font-size:15px"

/* So many alerts are listed above the buttons, which should be in reach on a phone. The others follow at the end. */
enum { ALERTS_ABOVE_BUTTONS = 6 };

static const char *const level_colors[] = { "#1a7340", "#1d5fc2", "#965a00", "#b3261e" };

/* --- Plain text --- */

static void add_plain_alerts(struct kap_buf *out, const struct kap_report *r)
{
    for (size_t i = 0; i < r->nalerts; i++) {
        const struct kap_report_alert *a = &r->alerts[i];
        kap_buf_addf(out, "%s: %s%s%s\n", a->state, a->headline.p, a->value.n ? ", " : "", a->value.p);
        if (a->description.n)
            kap_buf_addf(out, "  %s\n", a->description.p);
    }
    if (r->nunlisted)
        kap_buf_addf(out, "and %zu more\n", r->nunlisted);
    if (r->nalerts)
        kap_buf_addc(out, '\n');
}

static void add_plain_rows(struct kap_buf *out, struct kap_report_rows rows, const char *indent)
{
    for (size_t i = 0; i < rows.n; i++)
        kap_buf_addf(out, "%s%.*s: %.*s\n", indent, KAP_STR_ARG(rows.v[i].name), KAP_STR_ARG(rows.v[i].text));
}

static void add_plain_links(struct kap_buf *out, const struct kap_link *links, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        kap_buf_addc(out, '\n');
        kap_link_write(out, &links[i], KAP_LINKS_PLAIN);
    }
}

struct kap_str kap_report_write_plain(const struct kap_report *r, const struct kap_links *links,
                                      struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    if (!kap_str_has_prefix(r->headline, kap_str(r->state)))
        kap_buf_addf(&out, "%s: ", r->state);
    kap_buf_addf(&out, "%.*s%s%s\n\n", KAP_STR_ARG(r->headline), r->value.n ? ", " : "", r->value.p);
    if (r->description.n)
        kap_buf_addf(&out, "%.*s\n\n", KAP_STR_ARG(r->description));
    add_plain_alerts(&out, r);
    add_plain_rows(&out, r->facts, "");
    if (r->tags.n)
        kap_buf_addf(&out, "\n%s:\n", r->tags_name);
    add_plain_rows(&out, r->tags, "  ");
    add_plain_links(&out, r->links, r->nlinks);
    add_plain_links(&out, links->all, links->n);
    return kap_arena_str(arena, kap_buf_str(&out));
}

/* --- HTML --- */

/* Appends an element with an inline style. The text is escaped, and its line breaks become <br>. */
static void add_element(struct kap_buf *out, const char *tag, const char *style, struct kap_str text)
{
    kap_buf_addf(out, "<%s style=\"%s\">", tag, style);
    for (size_t i = 0; i < text.n; i++)
        if (text.p[i] == '\n')
            kap_buf_adds(out, "<br>\n");
        else
            kap_html_text(out, kap_strn(text.p + i, 1));
    kap_buf_addf(out, "</%s>\n", tag);
}

/* Appends a table with two columns, for the names and the values. */
static void add_table(struct kap_buf *out, struct kap_report_rows rows)
{
    kap_buf_adds(out, "<table style=\"" CSS_TABLE ";margin:0 0 12px\">\n");
    for (size_t i = 0; i < rows.n; i++) {
        kap_buf_adds(out, "<tr>");
        add_element(out, "th", CSS_CELL "width:27%;text-align:left;font-weight:400;" CSS_GREY, rows.v[i].name);
        add_element(out, "td", CSS_CELL CSS_WRAP, rows.v[i].text);
        kap_buf_adds(out, "</tr>\n");
    }
    kap_buf_adds(out, "</table>\n");
}

/* Appends a table with the state and the texts of `n` alerts, and a last row for `nmore` further ones. */
static void add_alerts(struct kap_buf *out, const struct kap_report_alert *alerts, size_t n, size_t nmore)
{
    kap_buf_adds(out, "<table style=\"" CSS_TABLE "\">\n");
    for (const struct kap_report_alert *a = alerts; a < alerts + n; a++) {
        kap_buf_addf(out,
                     "<tr><th style=\"" CSS_CELL
                     "width:27%%;text-align:left;white-space:nowrap;color:%s\">%s</th>\n<td style=\"" CSS_CELL "\">",
                     level_colors[a->level], a->state);
        kap_html_text(out, a->headline);
        if (a->value.n)
            add_element(out, "div", CSS_GREY, a->value);
        if (a->description.n)
            add_element(out, "div", CSS_GREY, a->description);
        kap_buf_adds(out, "</td></tr>\n");
    }
    if (nmore)
        kap_buf_addf(out, "<tr><td colspan=\"2\" style=\"" CSS_CELL CSS_GREY "\">and %zu more</td></tr>\n", nmore);
    kap_buf_adds(out, "</table>\n");
}

/* Appends a link that looks like a button. The main button is dark. */
static void add_button(struct kap_buf *out, const struct kap_link *link, bool is_main)
{
    kap_buf_adds(out, "<a href=\"");
    kap_html_text(out, link->url);
    kap_buf_addf(out,
                 "\" style=\"display:inline-block;margin:0 4px 8px 0;padding:10px 12px;border:1px solid #80868f;"
                 "border-radius:6px;text-decoration:none;%s\">",
                 is_main ? "background:#16181d;color:#ffffff" : "color:#16181d");
    kap_html_text(out, link->text);
    kap_buf_adds(out, "</a>\n");
}

/* Appends the buttons: first the action links (acknowledge, silence), then the alert's page, then the report's own
 * links. Links to the consoles of other cluster members follow as small text, since they are needed only when a member
 * is down. */
static void add_buttons(struct kap_buf *out, const struct kap_report *r, const struct kap_links *links)
{
    kap_buf_adds(out, "<div>\n");
    for (size_t i = 1; i <= links->nactions; i++)
        add_button(out, &links->all[i], i == 1);
    if (links->n)
        add_button(out, &links->all[0], false);
    for (size_t i = 0; i < r->nlinks; i++)
        add_button(out, &r->links[i], false);
    kap_buf_adds(out, "</div>\n");
    for (size_t i = 1 + links->nactions; i < links->n; i++) {
        kap_buf_adds(out,
                     i == 1 + links->nactions ? "<p style=\"margin:4px 0;font-size:14px;" CSS_GREY "\">Also " : ", ");
        kap_link_write(out, &links->all[i], KAP_LINKS_HTML);
        kap_buf_adds(out, i + 1 == links->n ? "</p>\n" : "");
    }
}

struct kap_str kap_report_write_html(const struct kap_report *r, const struct kap_links *links, struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    kap_buf_addf(&out,
                 "<!DOCTYPE html>\n<html lang=\"en\"><head><meta charset=\"utf-8\">"
                 "<meta name=\"viewport\" content=\"width=device-width,initial-scale=1\"></head>\n"
                 "<body style=\"margin:0\"><div style=\"max-width:600px;background:#ffffff;color:#16181d;"
                 "font:15px/1.45 -apple-system,'Segoe UI',Roboto,Arial,sans-serif;" CSS_WRAP "\">\n"
                 "<div style=\"padding:10px 16px;background:%s;color:#ffffff;font-weight:700\">",
                 level_colors[r->level]);
    kap_html_text(&out, kap_str(r->state));
    kap_buf_adds(&out, "</div>\n<div style=\"padding:16px\">\n");
    add_element(&out, "h1", "margin:0 0 12px;font-size:20px;line-height:1.3", r->headline);
    if (r->value.n)
        add_element(&out, "p", "margin:0 0 12px;font-size:18px", r->value);
    if (r->description.n)
        add_element(&out, "p", "margin:0 0 12px", r->description);
    const size_t nabove = KAP_MIN(r->nalerts, (size_t)ALERTS_ABOVE_BUTTONS), nbelow = r->nalerts - nabove;
    if (nabove)
        add_alerts(&out, r->alerts, nabove, nbelow + r->nunlisted);
    add_table(&out, r->facts);
    add_buttons(&out, r, links);
    if (r->tags.n) {
        add_element(&out, "h2", CSS_HEADING, kap_str(r->tags_name));
        add_table(&out, r->tags);
    }
    if (nbelow) {
        add_element(&out, "h2", CSS_HEADING, KAP_STR("More alerts"));
        add_alerts(&out, r->alerts + nabove, nbelow, r->nunlisted);
    }
    kap_buf_adds(&out, "</div></div></body></html>\n");
    return kap_arena_str(arena, kap_buf_str(&out));
}
