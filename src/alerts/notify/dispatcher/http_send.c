/* Sends the HTTP request of an alert handler with libcurl, and evaluates the response. It follows redirects itself, and
 * repeats a request at once if the response says how to correct it. Later retries are up to the dispatcher. http_send.h
 * describes the functions.
 *
 * A service such as PagerDuty or Opsgenie pages nobody for an event whose incident is acknowledged. If such an event
 * has to page, its attempt has two requests: a recovery closes the old incident, and the event then opens a new one. */
#include "alerts/notify/dispatcher/http_send.h"

#include "alerts/notify/content/event_template.h"
#include "alerts/notify/content/event_fixups.h"
#include "alerts/notify/content/sent_content.h"
#include "alerts/notify/service.h"
#include "alerts/state/table/incident_keys.h"
#include "alerts/state/table/table.h"
#include "base/encoding/json_repair.h"
#include "base/network/address.h"
#include "base/time/clock.h"
#include "base/network/http.h"
#include "base/time/duration.h"
#include "base/threads/lock.h"
#include "base/memory/mem.h"
#include "base/text/redact.h"
#include "base/daemon/shadow.h"
#include "base/daemon/timeouts.h"
#include "base/network/url.h"

#include <jansson.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <unistd.h>

/* libcurl's write callback. Keeps the beginning of the response's body, and discards the rest. */
static size_t on_body(char *p, size_t size, size_t n, void *ctx)
{
    struct kap_buf *b = ctx;
    const size_t space = KAP_HTTP_RESPONSE_BYTES - KAP_MIN(b->n, (size_t)KAP_HTTP_RESPONSE_BYTES);
    kap_buf_addn(b, p, KAP_MIN(size * n, space));
    return size * n;
}

/* The list `sockets` has the sockets that libcurl has open. libcurl does not report the socket of a request, only its
 * local port, so the socket is looked up there.
 *
 * The socket is needed to cancel a request, and to send TCP acknowledgements immediately. Some servers send headers and
 * body separately, and the body only after the headers were acknowledged. On a reused connection the kernel would delay
 * that acknowledgement by 40 ms. */

enum { SOCKETS_MAX = 256 }; /* Further sockets are not tracked, and use delayed acknowledgements. */

static struct {
    kap_mutex lock;
    int fds[SOCKETS_MAX];
    size_t n;
} sockets = { .lock = KAP_MUTEX("notify/http_send") };

/* libcurl's callback for opening a socket. Refuses blocked addresses, and adds the socket to `sockets`. */
static curl_socket_t open_socket(void *ctx, curlsocktype purpose, struct curl_sockaddr *a)
{
    struct kap_http_send *s = ctx;
    if (kap_blocked_refuses(s->easy, &a->addr, s->blocked))
        return CURL_SOCKET_BAD;
    const int fd = socket(a->family, a->socktype | SOCK_CLOEXEC, a->protocol);
    s->has_tried_to_connect = s->is_connecting = true;
    kap_lock(&sockets.lock);
    if (fd >= 0 && sockets.n < SOCKETS_MAX)
        sockets.fds[sockets.n++] = fd;
    kap_unlock(&sockets.lock);
    return fd;
}

static int close_socket(void *ctx, curl_socket_t fd)
{
    kap_lock(&sockets.lock);
    for (size_t i = 0; i < sockets.n; i++)
        if (sockets.fds[i] == fd)
            sockets.fds[i] = sockets.fds[--sockets.n];
    kap_unlock(&sockets.lock);
    return close(fd);
}

static int get_local_port(int fd)
{
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
    } a = { 0 };
    socklen_t size = sizeof a;
    if (getsockname(fd, &a.any, &size) < 0)
        return -1;
    return ntohs(a.any.sa_family == AF_INET6 ? a.v6.sin6_port : a.v4.sin_port);
}

/* libcurl's callback right before the request is sent. Finds the request's socket, and aborts the transfer if the event
 * must not be sent now. */
static int on_before_request(void *ctx, char *remote, char *local, int remote_port, int local_port)
{
    struct kap_http_send *s = ctx;
    s->is_connecting = false;
    s->fd = -1;
    kap_lock(&sockets.lock);
    for (size_t i = 0; i < sockets.n && s->fd < 0; i++)
        if (get_local_port(sockets.fds[i]) == local_port)
            s->fd = sockets.fds[i];
    kap_unlock(&sockets.lock);
    s->cleared_ns = kap_clock_mono(&kap_clock_system);
    const bool may_send = kap_may_send(&s->env);
    s->is_late |= kap_http_send_has_closed(s) && !may_send; /* Another leader may have sent newer events. */
    return may_send || kap_http_send_has_closed(s) ? CURL_PREREQFUNC_OK : CURL_PREREQFUNC_ABORT;
}

bool kap_http_send_cancel(const struct kap_http_send *s)
{
    /* With this, closing the connection drops the data that was not acknowledged. */
    const struct linger none = { .l_onoff = 1 };
    int unsent = 0;
    return s->fd >= 0 && ioctl(s->fd, SIOCOUTQ, &unsent) == 0 && unsent > 0 &&
           setsockopt(s->fd, SOL_SOCKET, SO_LINGER, &none, sizeof none) == 0;
}

/* The process may be suspended between the permission to send and the write, and the kernel goes on sending while it is
 * suspended. So only the kernel knows when the request was really sent. */
void kap_http_send_check_late(struct kap_http_send *s)
{
    struct tcp_info info;
    socklen_t size = sizeof info;
    const int64_t waited_ns = kap_clock_mono(&kap_clock_system) - s->cleared_ns;
    s->is_late |= waited_ns > KAP_LATE_NS && s->fd >= 0 &&
                  getsockopt(s->fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
                  waited_ns - info.tcpi_last_data_sent * KAP_MS > KAP_LATE_NS;
}

/* libcurl's header callback. At the end of the headers, records the status and acknowledges them at once. */
static size_t on_header(char *p, size_t size, size_t n, void *ctx)
{
    struct kap_http_send *s = ctx;
    const int on = 1;
    long status = 0;
    if (size * n > 2)
        return size * n;
    /* This is the empty line after the headers. */
    curl_easy_getinfo(s->easy, CURLINFO_RESPONSE_CODE, &status);
    if (status >= 200) /* Lower statuses precede the final response. */
        s->status = status;
    kap_http_send_check_late(s);
    if (s->fd >= 0)
        setsockopt(s->fd, IPPROTO_TCP, TCP_QUICKACK, &on, sizeof on);
    return size * n;
}

/* Returns a header that identifies the event, so that an endpoint can detect a repetition
 * (draft-ietf-httpapi-idempotency-key-header). */
static const char *make_idempotency_header(const struct kap_event *ev, struct kap_arena *arena)
{
    char key[KAP_EVENT_KEY_LEN + 1];
    kap_event_format_key(ev, key);
    return kap_arena_printf(arena, "Idempotency-Key: %s", key);
}

/* Sets the URL and the body, which may change when the request is repeated. */
static void set_url_and_body(struct kap_http_send *s)
{
    const struct kap_http_out *o = &s->out;
    s->blocked[0] = '\0';
    s->has_tried_to_connect = false;
    kap_http_url(s->easy, o->url);
    curl_easy_setopt(s->easy, CURLOPT_OPENSOCKETFUNCTION, open_socket);
    curl_easy_setopt(s->easy, CURLOPT_OPENSOCKETDATA, s);
    kap_http_allow_slow_reader(s->easy, o->body.n);
    curl_easy_setopt(s->easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)o->body.n);
    curl_easy_setopt(s->easy, CURLOPT_POSTFIELDS, o->body.n ? o->body.p : "");
}

/* Makes `s->out` the request of the transfer, in place of any earlier one. */
static void set_request(struct kap_http_send *s)
{
    CURL *e = s->easy;
    const struct kap_http_out *o = &s->out;
    s->first_url = o->url;
    s->amendments = s->redirects = 0;
    set_url_and_body(s);
    curl_slist_free_all(s->headers);
    /* With the key in both requests, an endpoint could drop the event as a repetition of the recovery. */
    s->headers = s->closing == KAP_CLOSING_RUNS ? NULL : curl_slist_append(NULL, s->idempotency_header);
    if (o->method)
        curl_easy_setopt(e, CURLOPT_CUSTOMREQUEST, o->method);
    for (size_t i = 0; o->headers && o->headers[i]; i++)
        s->headers = kap_http_header(s->headers, o->headers[i]);
    s->headers = curl_slist_append(s->headers, "Expect:");
    /* Suppresses libcurl's default type, which is that of a form. */
    s->headers = curl_slist_append(s->headers, "Content-Type:");
    curl_easy_setopt(e, CURLOPT_HTTPHEADER, s->headers);
    if (o->username && *o->username) {
        curl_easy_setopt(e, CURLOPT_HTTPAUTH, (long)CURLAUTH_BASIC);
        curl_easy_setopt(e, CURLOPT_USERNAME, o->username);
        curl_easy_setopt(e, CURLOPT_PASSWORD, o->password ? o->password : "");
    }
    const int64_t timeout_ns = o->timeout_ns > 0 ? o->timeout_ns : KAP_HTTP_TIMEOUT_NS;
    curl_easy_setopt(e, CURLOPT_TIMEOUT_MS, (long)KAP_MAX(timeout_ns / 1000000, 1));
    kap_http_set_up(e, (struct kap_http_tls){ .ca_file = o->ca_file,
                                              .cert_file = o->cert_file,
                                              .key_file = o->key_file,
                                              .skip_verify = o->skip_verify });
}

/* Sets the callbacks and the connection options, which do not depend on the request's contents. */
static void set_transport(struct kap_http_send *s)
{
    CURL *e = s->easy;
    kap_http_limit_silence(e);
    curl_easy_setopt(e, CURLOPT_ERRORBUFFER, s->error);
    curl_easy_setopt(e, CURLOPT_WRITEFUNCTION, on_body);
    curl_easy_setopt(e, CURLOPT_WRITEDATA, &s->body);
    curl_easy_setopt(e, CURLOPT_HEADERFUNCTION, on_header);
    curl_easy_setopt(e, CURLOPT_HEADERDATA, s);
    curl_easy_setopt(e, CURLOPT_CLOSESOCKETFUNCTION, close_socket);
    curl_easy_setopt(e, CURLOPT_PREREQFUNCTION, on_before_request);
    curl_easy_setopt(e, CURLOPT_PREREQDATA, s);
    /* An old connection may not work any more. */
    curl_easy_setopt(e, CURLOPT_FRESH_CONNECT, s->env.must_verify_connection ? 1L : 0L);
    /* The headers of a proxy are not part of the response. */
    curl_easy_setopt(e, CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L);
}

/* A body above this size gets a shorter alternative. A proxy in front of a service may reject large requests with 413,
 * even if the service itself has no limit. */
#define LARGE_BYTES ((size_t)100 << 10)

/* Lets the handler build the request. If its body is large, also builds one without the event's series data, and uses
 * that at once if the service would refuse the full one. */
static enum kap_status build_request(const struct kap_handler_type *type, const void *options,
                                     const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_http_send *s, struct kap_error *err)
{
    const struct kap_event sendable = type->requires_message ? kap_event_with_text(ev, s->arena) : kap_event_borrow(ev);
    const struct kap_event bare = kap_event_without_data(&sendable);
    struct kap_http_out without_data = { 0 };
    KAP_TRY(type->build(options, env, &sendable, s->arena, &s->out, err));
    if (s->out.body.n <= LARGE_BYTES)
        return KAP_OK;
    KAP_TRY(type->build(options, env, &bare, s->arena, &without_data, err));
    if (type->max_body_bytes && s->out.body.n > type->max_body_bytes)
        s->out.body = without_data.body;
    s->short_body = without_data.body;
    return KAP_OK;
}

/* Returns whether the event has to page, but the service may merge it into an incident of an earlier outage. That may
 * have been left open on purpose, or because a recovery was sent without knowledge of the key's suffix. */
static bool may_find_old_incident(const struct kap_handler_type *type, const void *options,
                                  const struct kap_handler_env *env, const struct kap_event *ev)
{
    return (env->key_suffix || (type->leaves_incident_open && type->leaves_incident_open(options, env->config))) &&
           kap_topics_opens_incident(env->topics, ev, env->links.handler);
}

/* Puts a recovery before the event's request, which closes the incident whose key has this suffix. */
static void prepare_closing(const struct kap_handler_type *type, const void *options, struct kap_handler_env env,
                            const struct kap_event *ev, uint32_t key_suffix, struct kap_http_send *s)
{
    struct kap_event recovery = type->requires_message ? kap_event_with_text(ev, s->arena) : kap_event_borrow(ev);
    struct kap_http_out closing = { 0 };
    struct kap_error ignored;
    recovery.level = KAP_LEVEL_OK;
    env.must_close_incident = true;
    env.key_suffix = key_suffix;
    if (type->build(options, &env, &recovery, s->arena, &closing, &ignored) != KAP_OK)
        return;
    s->event_request = s->out;
    s->out = closing;
    s->closing = KAP_CLOSING_RUNS;
}

enum kap_status kap_http_send_new(const struct kap_handler_type *type, const void *options,
                                  const struct kap_handler_env *env, const struct kap_event *ev, CURL **spare,
                                  struct kap_http_send **ret, struct kap_error *err)
{
    struct kap_handler_env chosen = *env;
    struct kap_http_send *s = KAP_NEW(struct kap_http_send);
    s->arena = kap_arena_new();
    s->fd = -1;
    const struct kap_incident_key key = type->has_account_wide_keys
                                            ? kap_incident_key_find(env->topics, ev, env->links.handler)
                                            : (struct kap_incident_key){ 0 };
    chosen.key_suffix = key.suffix;
    const void *rendered;
    enum kap_status status = kap_options_render(type, options, ev, env, s->arena, &rendered, err);
    if (status == KAP_OK)
        status = kap_service_choose(type, rendered, &chosen, err);
    if (status == KAP_OK)
        status = build_request(type, rendered, &chosen, ev, s, err);
    if (status == KAP_OK)
        s->secrets = kap_sent_secrets(type, rendered, &chosen, s->arena);
    if (status != KAP_OK) {
        kap_http_send_free(s);
        return status;
    }
    if (spare && *spare) {
        s->easy = *spare;
        *spare = NULL;
        curl_easy_reset(s->easy);
    } else {
        s->easy = curl_easy_init();
    }
    if (!s->easy) {
        kap_http_send_free(s);
        return kap_fail(err, KAP_EINTERNAL, "cannot start an HTTP request");
    }
    s->env = *env;
    s->idempotency_header = make_idempotency_header(ev, s->arena);
    const bool has_incidents = type->deliver == KAP_DELIVER_INCIDENT && !type->alert_per_level;
    s->replaces_incident = has_incidents && kap_topics_needs_new_incident(env->topics, ev, env->links.handler);
    if (ev->level == KAP_LEVEL_OK
            ? key.has_plain_too
            : s->replaces_incident || (has_incidents && may_find_old_incident(type, rendered, &chosen, ev)))
        prepare_closing(type, rendered, chosen, ev, ev->level == KAP_LEVEL_OK ? 0 : key.suffix, s);
    set_transport(s);
    set_request(s);
    *ret = s;
    return KAP_OK;
}

void kap_http_send_free(struct kap_http_send *s)
{
    if (!s)
        return;
    curl_easy_cleanup(s->easy);
    curl_slist_free_all(s->headers);
    kap_buf_done(&s->body);
    kap_arena_free(s->arena);
    kap_free(s);
}

/* --- Evaluating the response --- */

/* Returns the usual verdict for a status. 303 means that the event was accepted, and names a page with more
 * information. A 4xx with Retry-After is a temporary rejection. 407 comes from a proxy, not from the endpoint. */
static enum kap_verdict evaluate_status(long status, bool has_retry_after)
{
    if (status / 100 == 2 || status == 303)
        return KAP_SENT;
    const bool is_temporary = status == 407 || status == 408 || status == 425 || status == 429 || status / 100 == 5;
    return is_temporary || (status / 100 == 4 && has_retry_after) ? KAP_RETRY : KAP_GIVE_UP;
}

/* Returns the member of a JSON tree at a path such as "a.b", or NULL if there is none. */
static const json_t *find_member(const json_t *tree, const char *path)
{
    while (tree && *path) {
        const size_t n = strcspn(path, ".");
        tree = json_object_getn(tree, path, n);
        path += n + (path[n] == '.');
    }
    return tree;
}

/* Appends a JSON value as text: strings unchanged, the items of lists separated by commas, and other values as JSON. */
static void add_values(const json_t *v, struct kap_buf *b)
{
    for (size_t i = 0; i < json_array_size(v); i++) {
        kap_buf_adds(b, i ? ", " : "");
        add_values(json_array_get(v, i), b);
    }
    if (json_is_string(v)) {
        kap_buf_adds(b, json_string_value(v));
    } else if (v && !json_is_array(v) && !json_is_null(v)) {
        char *text = json_dumps(v, JSON_COMPACT | JSON_ENCODE_ANY);
        kap_buf_adds(b, text ? text : "");
        free(text);
    }
}

/* Returns whether one of a handler type's rules for responses applies. A rule's status below 10 stands for a class,
 * such as 4 for 4xx. */
static bool rule_matches(const struct kap_http_rule *r, long status, const json_t *tree, struct kap_str body)
{
    if (r->status && r->status != (r->status < 10 ? status / 100 : status))
        return false;
    if (!r->member)
        return !r->value || memmem(body.p, body.n, r->value, strlen(r->value));
    const json_t *v = find_member(tree, r->member);
    KAP_AUTO_BUF struct kap_buf text = { .max = 4096 };
    add_values(v, &text);
    return v && (!r->value || kap_str_is(kap_buf_str(&text), r->value));
}

/* Returns the first rule of the handler's type that matches the response. Without one the status decides, except that a
 * web page from a service that responds with JSON is a failure. */
static struct kap_http_rule choose_rule(const struct kap_http_send *s, const struct kap_handler_type *type,
                                        const json_t *tree, struct kap_str body)
{
    for (const struct kap_http_rule *r = type->rules; r && (r->status || r->member || r->value); r++)
        if (rule_matches(r, s->status, tree, body))
            return *r;
    if (s->status / 100 == 2 && type->error_member && kap_http_is_page(body))
        return (struct kap_http_rule){ .verdict = KAP_GIVE_UP };
    curl_off_t after_s = 0;
    curl_easy_getinfo(s->easy, CURLINFO_RETRY_AFTER, &after_s);
    return (struct kap_http_rule){ .verdict = evaluate_status(s->status, after_s > 0) };
}

/* Returns the pause before the next request: at least `min_s` seconds, and at most a day. The endpoint may ask for it
 * in the header Retry-After, as seconds or as a date, or in the body. */
static int64_t get_requested_pause(const struct kap_http_send *s, const struct kap_handler_type *type,
                                   const json_t *tree, int min_s)
{
    curl_off_t after_s = 0;
    curl_easy_getinfo(s->easy, CURLINFO_RETRY_AFTER, &after_s);
    const double in_body = type->pause_member ? json_number_value(find_member(tree, type->pause_member)) : 0;
    const double longest = KAP_MAX(KAP_MAX((double)after_s, in_body), (double)min_s);
    return (int64_t)(KAP_MIN(longest, 24 * 3600.0) * (double)KAP_S);
}

/* Hides in a text what the service has quoted of the request's secrets. */
static void redact_response(const struct kap_http_send *s, struct kap_buf *text)
{
    kap_sent_redact_request(text, &s->out);
    if (s->redirects)
        kap_redact_url(text, s->first_url);
    kap_sent_redact_error(text, s->secrets);
}

struct kap_str kap_http_send_show_response(struct kap_http_send *s)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    if (s->body.n <= strlen("ok")) /* The usual responses need no search. */
        return kap_buf_str(&s->body);
    kap_buf_add(&text, kap_sent_cut(kap_buf_str(&s->body)));
    redact_response(s, &text);
    return kap_arena_str(s->arena, kap_buf_str(&text));
}

/* Returns the service's error message from its JSON response, or else the beginning of the body, without secrets. The
 * result points into the empty buffer `why`. */
static struct kap_str read_error_message(const struct kap_http_send *s, const struct kap_handler_type *type,
                                         const json_t *tree, struct kap_buf *why)
{
    for (const char *p = type->error_member; p && *p;) {
        const size_t n = strcspn(p, ",");
        KAP_AUTO_FREE char *path = kap_strndup(p, n);
        const json_t *v = find_member(tree, path);
        if (v && why->n)
            kap_buf_adds(why, ": ");
        add_values(v, why);
        p += n + (p[n] == ',');
    }
    const size_t shown_bytes = why->n ? 512 : 256;
    if (why->n == 0)
        kap_buf_add(why, kap_http_error_text(kap_buf_str(&s->body)));
    why->n = kap_sent_cut(kap_buf_str(why)).n;
    redact_response(s, why);
    return kap_utf8_cut(kap_buf_str(why), shown_bytes);
}

/* Returns whether the whole request was sent, and then timed out without a response. */
static bool may_have_arrived(const struct kap_http_send *s, CURLcode code)
{
    curl_off_t sent = 0;
    long request = 0;
    curl_easy_getinfo(s->easy, CURLINFO_SIZE_UPLOAD_T, &sent);
    curl_easy_getinfo(s->easy, CURLINFO_REQUEST_SIZE, &request);
    return code == CURLE_OPERATION_TIMEDOUT && !s->is_connecting && request > 0 && (size_t)sent >= s->out.body.n;
}

enum kap_verdict kap_http_send_evaluate(struct kap_http_send *s, const struct kap_handler_type *type, CURLcode code,
                                        struct kap_error *err)
{
    kap_http_note_result(s->easy, code);
    const struct kap_url url = kap_url_split_leniently(s->out.url);
    const struct kap_str host = url.has_scheme ? url.address : KAP_STR("(no URL)");
    if (s->status == 0 && s->blocked[0] && !s->has_tried_to_connect && code == CURLE_COULDNT_CONNECT) {
        kap_fail(err, KAP_EIO, "%.*s: %s", KAP_STR_ARG(host), s->blocked);
        return KAP_GIVE_UP;
    }
    if (s->status == 0) { /* Once there is a status, a later error of the transfer does not matter. */
        kap_fail(err, KAP_EIO, "%.*s: %s", KAP_STR_ARG(host), s->error[0] ? s->error : curl_easy_strerror(code));
        if (code == CURLE_URL_MALFORMAT || code == CURLE_UNSUPPORTED_PROTOCOL)
            return KAP_GIVE_UP;
        return may_have_arrived(s, code) ? KAP_UNSURE : KAP_RETRY;
    }
    const struct kap_str body = kap_buf_str(&s->body);
    json_auto_t *tree = kap_json_load_leniently(body, 0, NULL);
    struct kap_http_rule rule = choose_rule(s, type, tree, body);
    if (s->closing ==
        KAP_CLOSING_RUNS) /* The event itself was not sent, even if a broken response has a good status. */
        rule.verdict = KAP_RETRY;
    if (rule.verdict == KAP_SENT && s->closing == KAP_CLOSING_REFUSED) {
        kap_fail(err, KAP_EIO, "%.*s has refused to close an incident that pages nobody any more", KAP_STR_ARG(host));
        return KAP_RETRY;
    }
    if (rule.verdict != KAP_SENT) {
        KAP_AUTO_BUF struct kap_buf text = { 0 };
        const struct kap_str why = read_error_message(s, type, tree, &text);
        s->pause_ns = rule.verdict == KAP_RETRY ? get_requested_pause(s, type, tree, rule.pause_s) : 0;
        kap_fail(err, KAP_EIO, "%.*s answered %ld%s%.*s", KAP_STR_ARG(host), s->status, why.n ? ": " : "",
                 KAP_STR_ARG(why));
    }
    return rule.verdict;
}

/* --- Immediate retries --- */

/* Returns whether a redirect to `url` may keep the credentials. They are sent only to the same host, and never from
 * HTTPS to plain HTTP. */
static bool is_trusted(const struct kap_http_send *s, struct kap_str url)
{
    const struct kap_url before = kap_url_split(kap_str_trim(s->out.url)), after = kap_url_split(url);
    const struct kap_str from = kap_address_split(before.address).host, to = kap_address_split(after.address).host;
    const bool loses_tls = kap_str_is_nocase(before.scheme, "https") && !kap_str_is_nocase(after.scheme, "https");
    return before.has_scheme && from.n == to.n && strncasecmp(from.p, to.p, to.n) == 0 && !loses_tls;
}

static void drop_credentials(struct kap_http_send *s)
{
    struct curl_slist *kept = NULL;
    for (const struct curl_slist *h = s->headers; h; h = h->next)
        if (strncasecmp(h->data, "Authorization:", 14) != 0 && strncasecmp(h->data, "Cookie:", 7) != 0)
            kept = curl_slist_append(kept, h->data);
    curl_easy_setopt(s->easy, CURLOPT_HTTPHEADER, kept);
    curl_easy_setopt(s->easy, CURLOPT_USERNAME, NULL);
    curl_easy_setopt(s->easy, CURLOPT_PASSWORD, NULL);
    curl_slist_free_all(s->headers);
    s->headers = kept;
}

/* Changes the URL and returns true if the response is a redirect, which means that the event was not accepted yet. */
static bool follow_redirect(struct kap_http_send *s)
{
    enum { MOST = 10 };
    char *to = NULL;
    if (s->status != 301 && s->status != 302 && s->status != 307 && s->status != 308)
        return false;
    curl_easy_getinfo(s->easy, CURLINFO_REDIRECT_URL, &to);
    if (!to || s->redirects == MOST)
        return false;
    const struct kap_str url = kap_arena_str(s->arena, kap_str(to));
    if (!is_trusted(s, url))
        drop_credentials(s);
    s->out.url = url;
    s->redirects++;
    return true;
}

/* Changes the request as the response requires, and returns whether it should be sent again. */
static bool amend_request(struct kap_http_send *s, const struct kap_handler_type *type)
{
    enum { MOST = 3 }; /* Enough to remove markup, then use a chat's new ID, and make one more change. */
    if (s->amendments == MOST)
        return false;
    s->amendments++;
    if (s->status == 413 && s->closing != KAP_CLOSING_RUNS && s->short_body.n && s->out.body.n > s->short_body.n) {
        s->out.body = s->short_body;
        return true;
    }
    if (s->status == 421 && !s->has_reconnected) { /* The connection leads to another server. */
        curl_easy_setopt(s->easy, CURLOPT_FRESH_CONNECT, 1L);
        s->has_reconnected = true;
        return true;
    }
    return type->amend && type->amend(&s->out, s->status, kap_buf_str(&s->body), s->arena);
}

/* Continues with the event's request after the response to the closing of its old incident, and returns whether it did.
 * After a temporary failure both requests are retried later. A refusal, as for an incident that somebody has deleted,
 * must not keep the event from being sent. But if that may have gone into an acknowledged incident, both are retried.
 */
static bool continue_with_event(struct kap_http_send *s, const struct kap_handler_type *type)
{
    if (s->closing != KAP_CLOSING_RUNS)
        return false;
    const struct kap_str body = kap_buf_str(&s->body);
    json_auto_t *tree = kap_json_load_leniently(body, 0, NULL);
    const enum kap_verdict verdict = choose_rule(s, type, tree, body).verdict;
    if (verdict == KAP_RETRY)
        return false;
    s->closing = verdict != KAP_SENT && s->replaces_incident ? KAP_CLOSING_REFUSED : KAP_CLOSING_DONE;
    s->out = s->event_request;
    set_request(s);
    return true;
}

bool kap_http_send_again(struct kap_http_send *s, const struct kap_handler_type *type, CURLcode code)
{
    if (code != CURLE_OK || (!follow_redirect(s) && !amend_request(s, type) && !continue_with_event(s, type)))
        return false;
    kap_buf_reset(&s->body);
    s->status = 0;
    set_url_and_body(s);
    return true;
}

/* Sends the event with a handler that does not use HTTP. */
static enum kap_verdict attempt_without_http(const struct kap_handler_type *type, const void *options,
                                             const struct kap_handler_env *env, const struct kap_event *ev,
                                             struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct kap_handler_env chosen = *env;
    const void *rendered;
    if (kap_options_render(type, options, ev, env, arena, &rendered, err) != KAP_OK ||
        kap_service_choose(type, rendered, &chosen, err) != KAP_OK)
        return KAP_GIVE_UP;
    struct kap_error failure = { 0 };
    const enum kap_verdict verdict = type->send(rendered, &chosen, ev, &failure);
    if (verdict != KAP_SENT) {
        KAP_AUTO_BUF struct kap_buf why = { 0 };
        kap_buf_adds(&why, failure.msg);
        kap_sent_redact_lists(&why, type, rendered);
        kap_sent_redact_error(&why, kap_sent_secrets(type, rendered, &chosen, arena));
        kap_fail(err, failure.status, "%.*s", KAP_STR_ARG(kap_buf_str(&why)));
    }
    return verdict;
}

enum kap_verdict kap_handler_attempt(const struct kap_handler_type *type, const void *options,
                                     const struct kap_handler_env *env, const struct kap_event *ev,
                                     struct kap_error *err)
{
    if (!type->build && !type->send) { /* The event was pending when the kind of its handler was changed. */
        kap_fail(err, KAP_ESTATE, "the handler was changed to the kind %s, which sends nothing itself", type->kind);
        return KAP_GIVE_UP;
    }
    if (env->disabled) { /* This is retried, because another member may have another setting. */
        kap_fail(err, KAP_ESTATE, "handler '%s' is disabled here by disable-handlers", type->kind);
        return KAP_RETRY;
    }
    if (kap_is_shadow()) {
        kap_fail(err, KAP_ESTATE, "not sent: this server runs in shadow mode");
        return KAP_GIVE_UP;
    }
    if (!type->build)
        return attempt_without_http(type, options, env, ev, err);
    struct kap_http_send *s;
    const enum kap_status status = kap_http_send_new(type, options, env, ev, NULL, &s, err);
    if (status != KAP_OK)
        return status == KAP_ENOTFOUND ? KAP_SENT : KAP_GIVE_UP;
    CURLcode code = kap_http_perform(s->easy, NULL);
    while (kap_http_send_again(s, type, code))
        code = kap_http_perform(s->easy, NULL);
    const enum kap_verdict verdict = kap_http_send_evaluate(s, type, code, err);
    kap_http_send_free(s);
    return verdict;
}
