/* Builds the links in alert notifications: to the alert's page on the web console, and the action links that
 * acknowledge or silence it without a login (action_link.h). Handlers call these functions while they format a message.
 *
 * A link that was sent stops working when its member of the cluster fails. So a notification has a link for each URL in
 * the setting `console-url`. Where a service takes only one link, it gets that of a running member.
 *
 * Ownership: results are in the arena. Threads: thread-safe. */
#ifndef KAP_ALERTS_NOTIFY_LINK_H
#define KAP_ALERTS_NOTIFY_LINK_H

#include "alerts/state/events/event.h"
#include "lang/pipeline/handler.h"

enum { KAP_CONSOLES_MAX = 8 };

/* Returns the valid URLs in the comma-separated setting `console-url`, at most KAP_CONSOLES_MAX. */
struct kap_strings kap_console_urls(struct kap_str console_url, struct kap_arena *arena);
/* Reads one of these URLs into the arena, and adds http:// if it has no scheme. Returns KAP_EINVAL if no path can be
 * appended to it. */
enum kap_status kap_console_url_read(struct kap_str item, struct kap_arena *arena, struct kap_str *ret,
                                     struct kap_error *err);
/* Returns the URL of this path on each console, with those of running members first. */
struct kap_strings kap_console_make_urls(const struct kap_link_env *env, const char *path, struct kap_arena *arena);
/* Appends the URL of an alert's page, CONSOLE/alerts/TOPIC/ID, with the topic and the ID escaped. */
void kap_alert_link(struct kap_str console_url, struct kap_str topic, struct kap_str id, struct kap_buf *out);
/* Returns whether a template may contain {{ .Link }}. The link is generated only for those that do. */
bool kap_template_has_link(struct kap_str text);

struct kap_link {
    struct kap_str text, url;
};

/* The links of one notification. */
struct kap_links {
    /* URL of the alert's page on the console. Empty if there are no links. */
    struct kap_str page;
    /* The links to show: the page, then the action links, then one for each further console. */
    struct kap_link *all;
    /* Number of all links, and of the action links among them. A POST to the URL of an action link performs the
     * action. */
    size_t n, nactions;
    /* The URL for services that take only one: the page with the actions if there is one, and otherwise `page`. */
    struct kap_str single_url;
};

/* Returns the links for an event. There are action links only if it is about at least one open alert. */
struct kap_links kap_alert_links(const struct kap_handler_env *env, const struct kap_event *ev,
                                 struct kap_arena *arena);

#endif
