/* Decides which web pages may call this server. A browser sends requests for any page that its user has open, from the
 * user's network and with the user's login. Its headers show the page's origin. The HTTP server applies these rules
 * before all routes, whatever the credentials:
 * - A request that may change something must come from a page of this server, of `console-url`, or of an allowed
 *   origin.
 * - A browser that uses plain HTTP must name this server in its Host header. Otherwise a foreign name that points to
 *   this server (DNS rebinding) could read data.
 * - CORS lets pages of cluster members, of `console-url` and of allowed origins read responses. Preflight requests of
 *   other pages are refused.
 *
 * Requests without a browser's headers (curl, Telegraf, the command line) always pass. Chronograf and Grafana forward
 * the browser's headers and add X-Forwarded-For. A reverse proxy does the same for foreign pages. So that header admits
 * only requests that a foreign page could not send without a preflight request, which is refused.
 *
 * The strings in the options are borrowed. All functions are thread-safe. */
#ifndef KAP_API_HTTP_ORIGIN_H
#define KAP_API_HTTP_ORIGIN_H

#include "base/containers/buf.h"

#include <stdbool.h>

struct kap_strings; /* Defined in lang/pipeline/descriptor.h. */
struct kap_origins;

struct kap_origins_options {
    /* The allowed origins: "https://host:port", "host", or "*" for every page. May be NULL. */
    const struct kap_strings *allowed;
    /* The configured URLs of the web console, separated by commas, and the configured name of this server. */
    struct kap_str console_url, hostname;
    /* Returns whether `address` is the API address ("host:port") or the host of a cluster member. It must not block,
     * and may be NULL. */
    bool (*is_member)(void *ctx, struct kap_str address);
    void *ctx;
};

/* The parts of a request that the rules examine. A header that was not sent is NULL. */
struct kap_browser_call {
    const char *method, *host, *origin;
    /* The headers Sec-Fetch-Site and Sec-Fetch-Mode. */
    const char *site, *mode;
    /* The header Accept-Language. */
    const char *language;
    const char *forwarded_for, *connection, *content_type;
    /* The route has KAP_FOR_PROXIED_PAGES, so a page behind a proxy may POST any Content-Type. */
    bool for_proxied_pages;
    /* The route has KAP_FOR_LINKS, so any page may call it. */
    bool for_links;
    /* The header Access-Control-Request-Method, which marks a preflight request. */
    const char *preflight_method;
};

/* The caller frees the result. */
struct kap_origins *kap_origins_new(const struct kap_origins_options *options);
void kap_origins_free(struct kap_origins *o); /* Accepts NULL. */
/* Returns whether the request may proceed. If not, appends to `ret_why` a sentence that names the configuration key to
 * set. */
bool kap_origins_admit(const struct kap_origins *o, const struct kap_browser_call *call, struct kap_buf *ret_why);
/* Returns whether CORS should let a page of this origin read responses. */
bool kap_origins_may_read(const struct kap_origins *o, const char *origin);

#endif
