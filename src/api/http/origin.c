/* Protects the HTTP server from requests that foreign web pages make through a user's browser, by cross-site request
 * forgery or DNS rebinding. origin.h states the rules. They use only the request's headers, and the names by which this
 * server is known. */
#include "api/http/origin.h"

#include "base/memory/mem.h"
#include "base/network/address.h"
#include "base/network/url.h"
#include "lang/pipeline/descriptor.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <resolv.h>
#include <strings.h>
#include <unistd.h>

enum { NAME_BYTES = 256 };

/* The parts of a URL like "https://Example.org:443/x". The port is empty if it is the scheme's default. */
struct origin {
    struct kap_str scheme, host, port; /* In a configured origin, an empty scheme matches any. */
};

struct kap_origins {
    struct origin *known; /* The configured origins: the allowed ones, and those of console-url. */
    size_t nknown, known_cap;
    bool allows_any_page; /* The configuration has "*", which allows every page. */
    char *hostname;
    char machine_name[NAME_BYTES]; /* The result of gethostname(). `hostname` is the configured name. */
    struct __res_state resolver;   /* Used only for its list of search domains. */
    bool (*is_member)(void *ctx, struct kap_str address);
    void *ctx;
};

/* --- Parsing and comparing origins --- */

static bool equal_nocase(struct kap_str a, struct kap_str b)
{
    return a.n == b.n && (a.n == 0 || strncasecmp(a.p, b.p, a.n) == 0);
}

static bool is_default_port(struct kap_str scheme, struct kap_str port)
{
    return (kap_str_is_nocase(scheme, "http") && kap_str_is(port, "80")) ||
           (kap_str_is_nocase(scheme, "https") && kap_str_is(port, "443"));
}

/* Splits "host:port", in which the port is optional. A trailing dot of the host is removed. */
static void split_port(struct kap_str address, struct kap_str *ret_host, struct kap_str *ret_port)
{
    const struct kap_address a = kap_address_split_optional(address);
    *ret_host = a.name;
    *ret_port = a.port;
    if (ret_host->n > 1 && ret_host->p[ret_host->n - 1] == '.')
        ret_host->n--;
}

static struct origin read_origin(struct kap_str url)
{
    const struct kap_url parts = kap_url_split_at_slash(url);
    struct origin o = { .scheme = parts.scheme };
    split_port(parts.address, &o.host, &o.port);
    if (is_default_port(o.scheme, o.port))
        o.port = KAP_STR("");
    return o;
}

/* Returns whether `o` matches a configured origin. One that has neither scheme nor port matches any port of its
 * host. */
static bool matches_origin(const struct origin *known, const struct origin *o)
{
    return equal_nocase(known->host, o->host) &&
           (known->scheme.n == 0 ? known->port.n == 0 || kap_str_eq(known->port, o->port)
                                 : equal_nocase(known->scheme, o->scheme) && kap_str_eq(known->port, o->port));
}

/* --- Creation --- */

static void add_known(struct kap_origins *o, struct kap_str url)
{
    url = kap_str_trim(url);
    if (kap_str_is(url, "*")) {
        o->allows_any_page = true;
    } else if (url.n) {
        KAP_GROW(o->known, o->known_cap, o->nknown + 1);
        o->known[o->nknown++] = read_origin(url);
    }
}

struct kap_origins *kap_origins_new(const struct kap_origins_options *options)
{
    struct kap_origins *o = KAP_NEW(struct kap_origins);
    struct kap_str consoles = options->console_url;
    for (size_t i = 0; options->allowed && i < options->allowed->n; i++)
        add_known(o, options->allowed->v[i]);
    while (consoles.n)
        add_known(o, kap_str_item(&consoles));
    o->hostname = kap_strndup(options->hostname.p, options->hostname.n);
    if (gethostname(o->machine_name, sizeof o->machine_name - 1) != 0)
        o->machine_name[0] = '\0';
    (void)res_ninit(&o->resolver); /* Reads resolv.conf. Without that file there are no search domains. */
    o->is_member = options->is_member;
    o->ctx = options->ctx;
    return o;
}

void kap_origins_free(struct kap_origins *o)
{
    if (!o)
        return;
    kap_free(o->known);
    kap_free(o->hostname);
    res_nclose(&o->resolver);
    kap_free(o);
}

/* --- Checking the page's origin --- */

static bool is_known(const struct kap_origins *o, const char *origin)
{
    const struct origin from = read_origin(kap_str(origin));
    bool found = o->allows_any_page;
    for (size_t i = 0; i < o->nknown && !found; i++)
        found = matches_origin(&o->known[i], &from);
    return found && from.host.n > 0;
}

/* Returns whether `address` is the host or API address of a cluster member. */
static bool is_member_address(const struct kap_origins *o, struct kap_str address)
{
    return o->is_member && address.n > 0 && o->is_member(o->ctx, address);
}

/* Returns "host:9092" for "http://host:9092", or an empty string if `origin` is not just a scheme and an address. */
static struct kap_str get_authority(const char *origin)
{
    const struct kap_url url = kap_url_split(kap_str(origin));
    return url.has_scheme && !url.login.n && !url.rest.n ? url.address : KAP_STR("");
}

bool kap_origins_may_read(const struct kap_origins *o, const char *origin)
{
    return is_known(o, origin) || is_member_address(o, get_authority(origin));
}

/* Returns whether the page was loaded from this server. Its origin must have the port of the Host header, and either
 * that host or the configured hostname. */
static bool is_of_this_server(const struct kap_origins *o, const struct kap_browser_call *c)
{
    const struct origin from = read_origin(kap_str(c->origin));
    struct kap_str host, port;
    split_port(kap_str(c->host ? c->host : ""), &host, &port);
    const bool same_port = kap_str_eq(from.port, is_default_port(from.scheme, port) ? KAP_STR("") : port);
    return from.scheme.n && from.host.n && same_port &&
           (equal_nocase(from.host, host) || equal_nocase(from.host, kap_str(o->hostname)));
}

/* Returns whether a browser would send this modifying request to another origin only after a preflight request. */
static bool needs_preflight(const struct kap_browser_call *c)
{
    const char *type = c->content_type ? c->content_type : "";
    return strcmp(c->method, "POST") != 0 ||
           kap_str_is_nocase(kap_str_trim(kap_strn(type, strcspn(type, ";"))), "application/json");
}

/* Returns whether the page may send a request that changes something. Sec-Fetch-Site decides for an origin that is not
 * configured. Browsers send that header only to HTTPS and local addresses, so Origin is the fallback. */
static bool may_change(const struct kap_origins *o, const struct kap_browser_call *c)
{
    if (c->origin && is_known(o, c->origin))
        return true;
    if (c->site)
        return strcasecmp(c->site, "same-origin") == 0 || strcasecmp(c->site, "none") == 0;
    return !c->origin || is_of_this_server(o, c) || (c->forwarded_for && (c->for_proxied_pages || needs_preflight(c)));
}

/* --- Checking the Host header --- */

static bool is_ip(struct kap_str host)
{
    char text[INET6_ADDRSTRLEN];
    struct in6_addr address;
    if (host.n == 0 || host.n >= sizeof text)
        return false;
    memcpy(text, host.p, host.n);
    text[host.n] = '\0';
    return inet_pton(AF_INET, text, &address) == 1 || inet_pton(AF_INET6, text, &address) == 1;
}

/* Returns whether `host` is a subdomain of `domain`. */
static bool is_subdomain(struct kap_str host, struct kap_str domain)
{
    while (domain.n && domain.p[domain.n - 1] == '.') /* The line "search ." in resolv.conf names no domain. */
        domain.n--;
    return domain.n > 0 && host.n > domain.n + 1 && host.p[host.n - domain.n - 1] == '.' &&
           equal_nocase(kap_strn(host.p + host.n - domain.n, domain.n), domain);
}

/* Returns whether `host` is a name that nobody outside this network can register. Such a name is below a search domain
 * of the resolver, below a private top-level domain (RFC 6762 with appendix G, RFC 8375), or below the domain of
 * services in Kubernetes. */
static bool is_of_this_network(const struct kap_origins *o, struct kap_str host)
{
    static const char *const private[] = { "corp",  "home",      "home.arpa",   "internal", "intranet", "lan",
                                           "local", "localhost", "localdomain", "private",  "svc" };
    bool found = false;
    for (char *const *domain = o->resolver.dnsrch; *domain && !found; domain++)
        found = is_subdomain(host, kap_str(*domain));
    for (size_t i = 0; i < KAP_COUNT(private) && !found; i++)
        found = is_subdomain(host, kap_str(private[i]));
    return found;
}

/* Returns whether the Host header has a name that browsers may use for this server. A name without a dot, such as that
 * of a container or an nginx upstream, is local, and an outsider cannot point it here. */
static bool is_our_name(const struct kap_origins *o, const char *header)
{
    struct kap_str host, port;
    split_port(kap_str(header), &host, &port);
    bool ours = host.n > 0 &&
                (o->allows_any_page || !memchr(host.p, '.', host.n) || is_ip(host) ||
                 equal_nocase(host, kap_str(o->hostname)) || equal_nocase(host, kap_str(o->machine_name)) ||
                 is_of_this_network(o, host) || is_member_address(o, host));
    for (size_t i = 0; i < o->nknown && !ours; i++)
        ours = equal_nocase(host, o->known[i].host);
    return ours;
}

/* Returns whether a browser sent the request. A page that calls its own origin sends no Origin with a GET, and no
 * Sec-Fetch-Site over plain HTTP, but always Accept-Language. The fetch() of Node.js sends a language too, but with
 * Sec-Fetch-Mode and no Sec-Fetch-Site, which no browser does. */
static bool is_browser(const struct kap_browser_call *c)
{
    return c->origin || c->site || (c->language && !c->mode);
}

/* Returns whether a proxy forwarded the request. A script could set X-Forwarded-For itself. But every browser sends
 * "Connection: keep-alive", which no script can change and proxies do not forward. */
static bool came_through_proxy(const struct kap_browser_call *c)
{
    return c->forwarded_for && !(c->connection && strcasestr(c->connection, "keep-alive"));
}

/* Returns whether a page may have sent the request to a foreign name that points to this server (DNS rebinding). That
 * is ruled out with Sec-Fetch-Site, because over TLS the certificate would not match. It is also ruled out for a proxy
 * like Chronograf, which calls the server by a name from its own configuration instead of the page's. */
static bool may_be_rebound(const struct kap_origins *o, const struct kap_browser_call *c)
{
    if (c->site || (c->host && is_our_name(o, c->host)))
        return false;
    return !came_through_proxy(c) || (c->origin && is_of_this_server(o, c));
}

static bool only_reads(const char *method)
{
    return strcmp(method, "GET") == 0 || strcmp(method, "HEAD") == 0;
}

bool kap_origins_admit(const struct kap_origins *o, const struct kap_browser_call *c, struct kap_buf *why)
{
    if (c->for_links || !is_browser(c))
        return true;
    if (may_be_rebound(o, c)) {
        kap_buf_addf(
            why,
            "Host \"%.200s\" is no name of this server that browsers may use: add it to [http] allowed-origins, "
            "or set hostname",
            c->host ? c->host : "");
        return false;
    }
    const bool is_options = strcmp(c->method, "OPTIONS") == 0;
    if (only_reads(c->method) ||
        (is_options ? !c->preflight_method || !c->origin || kap_origins_may_read(o, c->origin) : may_change(o, c)))
        return true;
    kap_buf_addf(
        why, "a page of another origin (%.200s) may not change anything: [http] allowed-origins lists those that may",
        c->origin ? c->origin : "not named");
    return false;
}
