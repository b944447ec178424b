/* Links in notifications: to the alert on the console, and to the page on which it is answered without a login.
 *
 * A link that was sent cannot follow when its member fails. So notifications have one for each URL of `console-url`, and
 * where a service takes only one, that of a member that runs.
 * Ownership: results are in the arena. Threads: none of its own. */
#ifndef KAP_ALERTS_NOTIFY_LINK_H
#define KAP_ALERTS_NOTIFY_LINK_H

#include "alerts/state/event.h"
#include "lang/pipeline/handler.h"

enum { KAP_CONSOLES_MAX = 8 };

/* The URLs in `console-url`, which are separated by commas. At most KAP_CONSOLES_MAX. */
struct kap_strings kap_console_urls(struct kap_str console_url, struct kap_arena *arena);
/* Reads one of them into `arena`; without a scheme it gets http://. KAP_EINVAL: no path can be appended to it. */
enum kap_status kap_console_url_read(struct kap_str item, struct kap_arena *arena, struct kap_str *ret,
                                     struct kap_error *err);
/* CONSOLE/alerts/TOPIC/ID, each part escaped. */
void kap_alert_link(struct kap_str console_url, struct kap_str topic, struct kap_str id, struct kap_buf *out);
/* Whether a template may contain {{ .Link }}. The link is generated only for those. */
bool kap_template_has_link(struct kap_str text);

struct kap_link {
    struct kap_str text, url;
};

struct kap_links {
    struct kap_str page;       /* the alert on the console; "": there are no links */
    struct kap_link *all;      /* for people, beginning with the page */
    size_t n, nactions;        /* nanswers: of those behind the page; a POST to their URL is the answer itself */
    struct kap_str single_url; /* the one link for services that take no more */
};

struct kap_links kap_alert_links(const struct kap_handler_env *env, const struct kap_event *ev,
                                 struct kap_arena *arena);

#endif
