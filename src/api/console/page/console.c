/* Serves the web page of the console (console.h) and its scripts, which are compiled into the program (console_page.h).
 * The same page is served at / and at the address of each screen. It contains a list of alerts that the server renders,
 * so it is useful before its script has run.
 *
 * Only requests that accept text/html get the page; API clients get a 404 at these addresses. The name of a script
 * changes with its content, so browsers cache it permanently. */
#include "api/console/page/console.h"

#include "api/console/page/console_list.h"
#include "api/console/page/console_page.h"
#include "base/encoding/gzip.h"
#include "base/memory/mem.h"
#include "cluster/membership/cluster_api.h"
#include "config/definitions/users.h"
#include "tasks/task.h"

#include <ctype.h>

/* No more addresses of members are added once the Content-Security-Policy is this long. */
enum { POLICY_BYTES = 1500 };

/* Returns whether the request has the header, and its value contains `what`. */
static bool header_contains(const struct kap_request *rq, const char *header, const char *what)
{
    const char *value = kap_request_header(rq, header);
    return value && strstr(value, what);
}

/* Appends the alert list as HTML. At /alerts/TOPIC/EVENT it has only that alert, and otherwise it follows the query's
 * filter, so that such links work without a script. `root` is the relative address of the console's root. */
static void write_alert_list(const struct kap_api *api, struct kap_request *rq, const char *root, struct kap_buf *out)
{
    struct kap_alert_query q = { .state = KAP_STR("free,taken,ended"), .fold = KAP_STR("incident") };
    struct kap_alert_list list;
    struct kap_error err;
    const struct kap_str tail = kap_request_tail(rq);
    const char *slash = tail.n ? memchr(tail.p, '/', tail.n) : NULL;
    q.filter = kap_request_query(rq, "filter");
    q.level = kap_request_query(rq, "level");
    if (kap_request_query(rq, "fold").n)
        q.fold = kap_request_query(rq, "fold");
    if (slash && !memchr(slash, '"', tail.n - (size_t)(slash - tail.p))) {
        q.filter = kap_str(kap_arena_printf(kap_request_arena(rq), "topic=\"%.*s\" event=\"%.*s\"",
                                            (int)(slash - tail.p), tail.p, (int)(tail.n - (size_t)(slash + 1 - tail.p)),
                                            slash + 1));
        q.fold = KAP_STR("");
    }
    const char *empty_text = q.filter.n || q.level.n                   ? "No open alert matches"
                             : kap_tasks_count(api->tasks).enabled > 0 ? "Nothing is wrong"
                                                                       : "No rule is running, so nothing can alert";
    if (kap_alert_list(api, &q, kap_request_arena(rq), &list, &err) == KAP_OK)
        kap_console_write_list(out, &list, root, empty_text, kap_clock_wall(api->clock));
    else
        kap_buf_adds(out, "<noscript><p>This page needs JavaScript.</p></noscript>");
}

/* Allows the page to connect to a member, by appending its API address to the policy. The page asks other members to
 * show whether they see the same, and when this member does not reach them. */
static void allow_member_address(void *ctx, const struct kap_listed_member *m)
{
    struct kap_buf *policy = ctx;
    for (size_t i = 0; i < m->api_address.n; i++)
        if (!isalnum((unsigned char)m->api_address.p[i]) && !strchr(".-:", m->api_address.p[i]))
            return; /* A policy has no syntax for IPv6 addresses. */
    if (m->api_address.n && policy->n < POLICY_BYTES)
        kap_buf_addf(policy, " %.*s", KAP_STR_ARG(m->api_address));
}

/* Sets the Content-Security-Policy header. Only a user who may read gets the addresses of the members. */
static void set_policy_header(const struct kap_api *api, struct kap_request *rq, bool may_read)
{
    KAP_AUTO_BUF struct kap_buf policy = { 0 };
    kap_buf_adds(&policy, kap_console_page.policy);
    if (kap_console_page.nscripts)
        kap_buf_adds(&policy, "; connect-src 'self'");
    if (kap_console_page.nscripts && may_read)
        kap_cluster_each_member(api->cluster, allow_member_address, &policy);
    kap_reply_header(rq, "Content-Security-Policy", policy.p);
}

/* Returns the relative address that leads up `depth` folders. All addresses in the page are relative, because a reverse
 * proxy may serve the console below a path. */
static const char *make_parent_path(size_t depth, struct kap_arena *arena)
{
    const char *root = "./";
    while (depth-- > 0)
        root = kap_arena_printf(arena, "%s../", root);
    return root;
}

/* Appends the address of the entry script, and returns the relative address of the console's root.
 *
 * An event ID in the page's address may contain slashes, either because a user typed them or because nginx unescaped
 * them. The server cannot tell at which depth the browser is, so it then writes a script element for each of the two
 * possibilities. */
static const char *write_script_address(const struct kap_request *rq, struct kap_arena *arena, struct kap_buf *out)
{
    enum { DEEPEST = 2 }; /* The depth of /alerts/TOPIC/EVENT. */
    const char *name = kap_console_page.nscripts ? kap_console_page.scripts[0].name : NULL, *p = kap_request_target(rq);
    size_t depth = 0;
    for (p += *p == '/'; *p && *p != '?'; p++)
        depth += *p == '/';
    const char *root = make_parent_path(KAP_MIN(depth, (size_t)DEEPEST), arena);
    if (name)
        kap_buf_addf(out, "%sconsole/%s", root, name);
    if (name && depth > DEEPEST)
        kap_buf_addf(out, "\"></script>\n<script type=\"module\" src=\"%sconsole/%s", make_parent_path(depth, arena),
                     name);
    return root;
}

/* Sets a Link header for the scripts that the first screen needs, so that the browser fetches them together with the
 * entry script instead of after it. */
static void set_preload_header(struct kap_request *rq, const char *root)
{
    KAP_AUTO_BUF struct kap_buf links = { 0 };
    for (size_t i = 1; i < kap_console_page.nscripts; i++)
        if (kap_console_page.scripts[i].should_preload)
            kap_buf_addf(&links, "%s<%sconsole/%s>; rel=\"modulepreload\"", links.n ? ", " : "", root,
                         kap_console_page.scripts[i].name);
    if (links.n)
        kap_reply_header(rq, "Link", links.p);
}

/* Serves the page. Alerts are included only if the user may read them. The status is 401 for wrong credentials, and 404
 * for an address that is no screen. */
static void serve_page(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_buf *out = kap_request_out(rq);
    const bool may_read = kap_request_has_permission(rq, KAP_PERMIT_READ);
    const char *refusal = kap_request_refusal(rq);
    const bool is_unknown_page = kap_request_flags(rq) & KAP_ROUTE_NO_PAGE && kap_request_tail(rq).n;
    if (!header_contains(rq, "Accept", "text/html")) {
        kap_reply_error(rq, refusal ? 401 : 404, "%s", refusal ? refusal : "Not Found");
        return;
    }
    kap_buf_adds(out, kap_console_page.start);
    const char *root = write_script_address(rq, kap_request_arena(rq), out);
    kap_buf_adds(out, kap_console_page.before);
    if (is_unknown_page)
        kap_buf_adds(out, "<main><h1>There is no page at this address</h1></main>");
    else if (may_read)
        write_alert_list(api, rq, root, out);
    else
        kap_buf_addf(out, "%s<noscript><p>To sign in needs JavaScript.</p></noscript>",
                     refusal ? "<p role=\"alert\">The name, password or token that came with this request is wrong.</p>"
                             : "");
    kap_buf_adds(out, kap_console_page.after);
    set_policy_header(api, rq, may_read);
    set_preload_header(rq, root);
    kap_reply_header(rq, "Referrer-Policy", "no-referrer");
    kap_reply_header(rq, "Cache-Control", "private, no-cache");
    kap_reply_header(rq, "Vary", "Accept, Accept-Encoding, Cookie");
    kap_reply_body(rq, refusal ? 401 : is_unknown_page ? 404 : 200, "text/html; charset=utf-8");
}

static const struct kap_console_script *find_script(struct kap_str name)
{
    for (size_t i = 0; i < kap_console_page.nscripts; i++)
        if (kap_str_is(name, kap_console_page.scripts[i].name))
            return &kap_console_page.scripts[i];
    return NULL;
}

/* Handles GET /console/NAME. */
static void serve_script(void *ctx, struct kap_request *rq)
{
    struct kap_buf *out = kap_request_out(rq);
    const struct kap_console_script *s = find_script(kap_request_tail(rq));
    if (!s) {
        kap_reply_error(rq, 404, "Not Found");
        return;
    }
    if (header_contains(rq, "Accept-Encoding", "gzip")) {
        kap_buf_addn(out, s->bytes, s->n);
        kap_reply_header(rq, "Content-Encoding", "gzip");
    } else if (!kap_gunzip(kap_strn((const char *)s->bytes, s->n), s->uncompressed_n, out)) {
        kap_reply_error(rq, 500, "the script cannot be unpacked");
        return;
    }
    kap_reply_header(rq, "Cache-Control", "public, max-age=31536000, immutable");
    kap_reply_header(rq, "Vary", "Accept-Encoding");
    kap_reply_body(rq, 200, "text/javascript; charset=utf-8");
}

/* A leading "//" stands for the root of the server. Anybody may call these routes, because the page itself asks for a
 * login. */
static const struct kap_route routes[] = {
    { "GET", "//", serve_page, KAP_FOR_ANYBODY | KAP_FOR_LOGIN | KAP_ROUTE_NO_PAGE, 0, "*" },
    { "GET", "//alerts/", serve_page, KAP_FOR_ANYBODY | KAP_FOR_LOGIN, 0, "*" },
    { "GET", "//silences", serve_page, KAP_FOR_ANYBODY | KAP_FOR_LOGIN, 0, "*" },
    { "GET", "//silences/new", serve_page, KAP_FOR_ANYBODY | KAP_FOR_LOGIN, 0, "*" },
    { "GET", "//heartbeats", serve_page, KAP_FOR_ANYBODY | KAP_FOR_LOGIN, 0, "*" },
    { "GET", "//timeline", serve_page, KAP_FOR_ANYBODY | KAP_FOR_LOGIN, 0, "*" },
    { "GET", "//tasks", serve_page, KAP_FOR_ANYBODY | KAP_FOR_LOGIN, 0, "*" },
    { "GET", "//tasks/", serve_page, KAP_FOR_ANYBODY | KAP_FOR_LOGIN, 0, "*" },
    { "GET", "//rules", serve_page, KAP_FOR_ANYBODY | KAP_FOR_LOGIN, 0, "*" },
    { "GET", "//rules/", serve_page, KAP_FOR_ANYBODY | KAP_FOR_LOGIN, 0, "*" },
    { "GET", "//setup", serve_page, KAP_FOR_ANYBODY | KAP_FOR_LOGIN, 0, "*" },
    { "GET", "//notifications", serve_page, KAP_FOR_ANYBODY | KAP_FOR_LOGIN, 0, "*" },
    { "GET", "//new", serve_page, KAP_FOR_ANYBODY | KAP_FOR_LOGIN, 0, "*" },
    { "GET", "//deliveries", serve_page, KAP_FOR_ANYBODY | KAP_FOR_LOGIN, 0, "*" },
    { "GET", "//oncall", serve_page, KAP_FOR_ANYBODY | KAP_FOR_LOGIN, 0, "*" },
    { "GET", "//account", serve_page, KAP_FOR_ANYBODY | KAP_FOR_LOGIN, 0, "*" },
    { "GET", "//cluster", serve_page, KAP_FOR_ANYBODY | KAP_FOR_LOGIN, 0, "*" },
    { "GET", "//console/", serve_script, KAP_FOR_ANYBODY | KAP_FOR_LOGIN | KAP_ROUTE_INLINE | KAP_ROUTE_NO_GZIP, 0 },
    { 0 },
};

void kap_console_add_routes(struct kap_httpd *h, const struct kap_api *api)
{
    kap_httpd_add(h, routes, (void *)(uintptr_t)api);
}
