/* Renders the alert list as HTML, for browsers that have not run the console's script (console_list.h). The markup and
 * the class names follow those of web/src/alerts/list/alert_rows.tsx. */
#include "api/console/page/console_list.h"

#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "base/text/html.h"
#include "base/encoding/percent.h"

/* Event IDs and messages are cut to this length, to keep the page small. The script shows the rest. */
enum { MESSAGE_BYTES = 160 };

/* Appends the icon of a level. The icons differ in shape too, so that the meaning does not depend on colour alone. */
static void write_level_icon(struct kap_buf *out, enum kap_level level)
{
    static const char *const shapes[] = {
        [KAP_LEVEL_OK] = "OK\"><circle class=\"fill-OK\" cx=\"8\" cy=\"8\" r=\"5\"/>",
        [KAP_LEVEL_INFO] = "info\"><circle class=\"fill-INFO\" cx=\"8\" cy=\"8\" r=\"5.2\"/>",
        [KAP_LEVEL_WARNING] = "warning\"><path class=\"fill-WARNING\" d=\"M8 1.6 15 14.4H1z\"/>",
        [KAP_LEVEL_CRITICAL] =
            ("critical\"><rect class=\"fill-CRITICAL\" x=\"1\" y=\"1\" width=\".9rem\" height=\".9rem\" rx=\"1.5\"/>"
             "<path class=\"exclamation-mark\" d=\"M8 4v5M8 11v1.6\"/>"),
    };
    kap_buf_addf(out,
                 "<svg class=\"level-icon\" width=\".9rem\" height=\".9rem\" viewBox=\"0 0 16 16\" role=\"img\" "
                 "aria-label=\"%s</svg>",
                 shapes[level]);
}

/* Appends the last column of a row. It has the highest level and the duration of an alert that has ended, else who
 * acknowledged the alert and how long ago, else the handler that was last notified. */
static void write_status(struct kap_buf *out, const struct kap_alert_row *r, int64_t now_ns)
{
    if (r->state == KAP_ALERT_ENDED) {
        kap_buf_adds(out, r->worst == KAP_LEVEL_CRITICAL  ? "critical for "
                          : r->worst == KAP_LEVEL_WARNING ? "warning for "
                                                          : "info for ");
        kap_html_duration(out, r->ended_ns - r->open_ns);
    } else if (r->ack_by.n) {
        kap_html_text(out, r->ack_by);
        kap_buf_adds(out, ", ");
        kap_html_duration(out, now_ns - r->ack_ns);
    } else if (r->notified_handler.n) {
        kap_html_text(out, r->notified_handler);
        kap_buf_adds(out, ", ");
        kap_html_duration(out, now_ns - r->notified_ns);
        kap_buf_adds(out, " ago");
    }
}

/* Appends one row, which links to its alert or incident. */
static void write_row(struct kap_buf *out, const struct kap_alert_row *r, const char *root, int64_t now_ns)
{
    kap_buf_adds(out, "<li class=\"row\">");
    write_level_icon(out, r->level);
    kap_buf_addf(out, "<a class=\"item-name%s\" href=\"", r->incident.n ? " incident-name" : "");
    if (r->incident.n) {
        kap_buf_addf(out, "%s?fold=", root);
        kap_url_escape_part(out, r->incident);
    } else {
        kap_buf_addf(out, "%salerts/", root);
        kap_url_escape_part(out, r->topic);
        kap_buf_addc(out, '/');
        kap_url_escape_part(out, r->id);
    }
    kap_buf_adds(out, "\">");
    kap_html_text(out, r->incident.n ? r->incident_name : kap_utf8_cut(r->title, MESSAGE_BYTES));
    kap_buf_adds(out, "</a>");
    if (!r->incident.n) {
        kap_buf_adds(out, "<span class=\"message\">");
        kap_html_text(out, kap_utf8_cut(r->summary, MESSAGE_BYTES));
        kap_buf_adds(out, "</span>");
    }
    kap_buf_adds(out, "<span class=\"sparkline\"></span><span class=\"row-age\">");
    kap_html_duration(out, now_ns - (r->state == KAP_ALERT_ENDED ? r->ended_ns : r->open_ns));
    kap_buf_adds(out, "</span><span class=\"row-status\">");
    write_status(out, r, now_ns);
    kap_buf_adds(out, "</span></li>");
}

/* Appends the headline, which is about the highest open level: "3 critical alerts, 2 not acknowledged". The wording is
 * that of web/src/alerts/list/headline.ts. */
static void write_headline(struct kap_buf *out, const struct kap_alert_list *list, const char *empty_text)
{
    static const char *const names[] = { "", "notice", "warning", "critical alert" };
    size_t all = 0, unacknowledged = 0;
    enum kap_level worst = KAP_LEVEL_CRITICAL;
    for (; worst > KAP_LEVEL_OK; worst--) {
        unacknowledged = list->counts[KAP_ALERT_UNACKNOWLEDGED][worst];
        all = unacknowledged + list->counts[KAP_ALERT_ACKNOWLEDGED][worst];
        if (all)
            break;
    }
    if (all == 0) {
        kap_buf_adds(out, empty_text);
        return;
    }
    kap_buf_addf(out, "%zu %s%s, ", all, names[worst], all == 1 ? "" : "s");
    if (unacknowledged && unacknowledged < all)
        kap_buf_addf(out, "%zu ", unacknowledged);
    kap_buf_adds(out, unacknowledged ? "not acknowledged" : "acknowledged");
}

void kap_console_write_list(struct kap_buf *out, const struct kap_alert_list *list, const char *root,
                            const char *empty_text, int64_t now_ns)
{
    static const char *const sections[] = { [KAP_ALERT_UNACKNOWLEDGED] = "Not acknowledged",
                                            [KAP_ALERT_ACKNOWLEDGED] = "Acknowledged",
                                            [KAP_ALERT_ENDED] = "Resolved",
                                            [KAP_ALERT_SILENCED] = "Silenced" };
    kap_buf_adds(out, "<main><div class=\"screen-header\"><h1>");
    write_headline(out, list, empty_text);
    kap_buf_adds(out, "</h1></div>");
    for (size_t i = 0; i < list->n; i++) {
        const struct kap_alert_row *r = &list->rows[i];
        if (i == 0 || r->state != list->rows[i - 1].state)
            kap_buf_addf(out, "%s<div class=\"section-header\"><h2>%s</h2></div><ul class=\"rows\">", i ? "</ul>" : "",
                         sections[r->state]);
        write_row(out, r, root, now_ns);
    }
    kap_buf_addf(out, "%s", list->n ? "</ul>" : "");
    if (list->total > list->n)
        kap_buf_addf(out, "<p class=\"padded\">%zu more</p>", list->total - list->n);
    kap_buf_adds(out, "</main>");
}
