/* Which web pages may call this server. A browser sends requests for any page that its user has open, from the
 * user's network and with the user's login; its headers show the page's origin. One check before all routes,
 * whatever the credentials:
 *
 *  - A request that may change something must come from a page of this server, of `console-url`, or of an allowed
 *    origin.
 *  - A browser that uses plain HTTP must name this server as its Host, so that a foreign name that points to it
 *    (DNS rebinding) cannot read anything.
 *  - CORS permits pages of members, `console-url` and allowed origins to read answers. Preflight requests of others
 *    are refused.
 *
 * Requests without headers of a browser (curl, Telegraf, the command line) pass. Chronograf and Grafana forward the
 * headers of the browser and add X-Forwarded-For. A reverse proxy does so for foreign pages too, so the header
 * counts only with requests that a foreign page could send only after a preflight request, which is refused.
 * Ownership: options are borrowed. Threads: all. */
#ifndef KAP_API_HTTP_ORIGIN_H
#define KAP_API_HTTP_ORIGIN_H

#include "base/buf.h"

#include <stdbool.h>

struct kap_strings; /* lang/pipeline/descriptor.h */
struct kap_origins;

struct kap_origins_options {
    const struct kap_strings *allowed;    /* "https://host:port", "host", or "*" for every page; may be NULL */
    struct kap_str console_url, hostname; /* the first is a list with commas */
    /* Is "host:port" the API address of a member, or "host" its host? Must not wait. May be NULL. */
    bool (*is_member)(void *ctx, struct kap_str address);
    void *ctx;
};

/* Headers of a request; NULL: not sent. */
struct kap_browser_call {
    const char *method, *host, *origin;
    const char *site, *mode; /* Sec-Fetch-Site, Sec-Fetch-Mode */
    const char *language;    /* Accept-Language */
    const char *forwarded_for, *connection, *content_type;
    bool for_proxied_pages;       /* its route is KAP_FOR_PROXIED_PAGES */
    bool for_links;               /* its route is KAP_FOR_LINKS: any page may call */
    const char *preflight_method; /* Access-Control-Request-Method: a preflight */
};

/* Owned. */
struct kap_origins *kap_origins_new(const struct kap_origins_options *options);
void kap_origins_free(struct kap_origins *o); /* NULL is fine */
/* False: `ret_why` gets a sentence that names the key to set. */
bool kap_origins_admit(const struct kap_origins *o, const struct kap_browser_call *call, struct kap_buf *ret_why);
/* May a page of this origin read answers? */
bool kap_origins_may_read(const struct kap_origins *o, const char *origin);

#endif
