/* The routes of action links (/a/TOKEN). An action link is a signed link in a notification
 * (alerts/notify/content/action_link.h) that acknowledges, silences or ends an alert without a login. GET and HEAD only
 * show a page (action_page.h), because link previews and mail scanners open links too. POST performs the action.
 *
 * Each POST states which state of the alert its sender has seen. If the alert was acknowledged or silenced since, the
 * request changes nothing: it is a repetition, or another user was faster.
 *
 * linked_alerts.h finds the alerts of a link and its *receiver*, which is the handler or contact that the link was sent
 * to. The routes run in the `http call` pool. */
#include "api/v1/resource.h"
#include "api/v1/path_segments.h"
#include "api/v1/senders.h"
#include "base/time/duration.h"
#include "base/threads/lock.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/encoding/percent.h"
#include "base/text/text.h"
#include "api/console/alerts/alert_acknowledge.h"
#include "api/console/links/action_page.h"
#include "api/console/routes.h"
#include "cluster/alerts/alerts_api.h"
#include "config/definitions/action_links.h"
#include "config/definitions/silences.h"
#include "api/http/authentication/cookie.h"

#include <stdio.h>

/* The cookie that remembers the name that a user has typed into the form. */
#define NAME_COOKIE "kapacitor-name"
/* Maximum sizes of a user's name and of the body of a POST. */
enum { NAME_BYTES = 200, FORM_BYTES = 4096 };

/* One request to an action link. */
struct link_request {
    const struct kap_api *api;
    struct kap_request *rq;
    /* The current state of the link's alerts, as the page shows it. */
    struct action_page page;
};

/* Returns the ID of the silence that links create for this alert, such as "a-0123456789abcdef". The ID is fixed, so an
 * alert has at most one such silence. */
static const char *make_silence_id(const struct link_request *v)
{
    return kap_arena_printf(kap_request_arena(v->rq), "a-%016llx",
                            (unsigned long long)kap_action_link_get_subject(&v->page.alerts.link));
}

/* Notes in the page whether this silence is the link's own one and is active. */
static void check_link_silence(void *ctx, const struct kap_silence *s)
{
    struct link_request *v = ctx;
    v->page.is_silenced_by_link |= kap_str_is(s->id, make_silence_id(v)) &&
                                   kap_silence_is_active_at(s, v->page.alerts.now_ns);
}

/* Loads the current state of the link's alerts. Returns false if the link is not valid. */
static bool load_alerts(struct link_request *v)
{
    if (!linked_alerts_load(v->api, kap_request_tail(v->rq), false, kap_request_arena(v->rq), &v->page.alerts))
        return false;
    v->page.is_silenced_by_link = false;
    kap_silences_each(kap_stored_silences_registry(v->api->silences), check_link_silence, v);
    return true;
}

/* --- Showing the page --- */

/* Sends the HTML in the output buffer. The headers keep the secret address out of caches and referrers. */
static void reply_html(struct link_request *v, int status)
{
    kap_reply_header(v->rq, "Content-Security-Policy", action_page_get_policy());
    kap_reply_header(v->rq, "Referrer-Policy", "no-referrer");
    kap_reply_header(v->rq, "Cache-Control", "no-store");
    kap_reply_body(v->rq, status, "text/html; charset=utf-8");
}

/* Verifies the token and loads its alert. Responds with 404 and returns false if action links are turned off, the token
 * is invalid or has expired, or the alert is gone. */
static bool open_link(struct link_request *v)
{
    if (load_alerts(v))
        return true;
    action_page_write_expired(kap_request_out(v->rq));
    reply_html(v, 404);
    return false;
}

/* Returns the name of the visitor: the user who is logged in on this browser, else the person to whom the link was
 * sent, else the name that was last typed in this browser. Returns "" if none is known. */
static struct kap_str get_known_name(struct link_request *v)
{
    struct kap_str name;
    if (kap_session_user(v->api->users, v->rq, v->page.alerts.now_ns, &name))
        return name;
    if (v->page.alerts.person.n)
        return v->page.alerts.person;
    return kap_path_unescape(v->rq, kap_request_cookie(v->rq, NAME_COOKIE));
}

/* Handles GET and HEAD: shows the alert and the form. */
static void show_page(void *ctx, struct kap_request *rq)
{
    struct link_request v = { .api = ctx, .rq = rq };
    if (open_link(&v)) {
        action_page_write(&v.page, action_page_parse_action(kap_request_query(rq, "do")), get_known_name(&v), NULL,
                          kap_request_out(rq));
        reply_html(&v, 200);
    }
}

/* --- Performing an action --- */

/* Returns the open alerts as a silence names them, with one object for each topic. The caller owns the array. */
static json_t *list_open_alerts(const struct linked_alerts *all)
{
    json_t *ret = json_array();
    for (const struct linked_alert *a = all->v; a < all->v + all->nopen; a++)
        for (size_t i = 0; i < a->topics.n; i++)
            json_array_append_new(
                ret, json_pack("{s:s, s:s%}", "topic", a->topics.v[i].p, "event", a->row.id.p, a->row.id.n));
    return ret;
}

/* Silences the alerts for two hours. */
static enum kap_status create_silence(const struct link_request *v, struct kap_str by, struct kap_str note,
                                      struct kap_error *err)
{
    struct kap_silence s;
    json_auto_t *json = json_pack("{s:s, s:o, s:s, s:s%, s:s%}", "id", make_silence_id(v), "alerts",
                                  list_open_alerts(&v->page.alerts), "duration", "2h", "author", by.p, by.n, "comment",
                                  note.p, note.n);
    enum kap_status st = kap_silence_make(json, v->page.alerts.now_ns, &s, err);
    if (st == KAP_OK)
        st = kap_stored_silences_put(v->api->silences, &s, v->page.alerts.now_ns, err);
    return st;
}

/* Limits a choice of all open alerts to those that `by` has acknowledged, if there are any. A user without any releases
 * those of others, which the page has named. */
static void keep_own_alerts(const struct linked_alerts *all, struct kap_str by, struct kap_alert_choice *which)
{
    size_t n = 0;
    for (size_t i = 0; i < all->nopen; i++)
        if (kap_str_eq(all->v[i].ack_by, by))
            which->rows[n++] = all->v[i].row;
    which->n = n ? n : which->n;
}

/* Performs the action in the name of `by`. */
static enum kap_status apply_action(const struct link_request *v, enum link_action what, struct kap_str by,
                                    struct kap_error *err)
{
    const struct linked_alerts *a = &v->page.alerts;
    const char *note = a->receiver.n ? kap_arena_printf(kap_request_arena(v->rq), "by a link that %.*s was sent",
                                                        KAP_STR_ARG(a->receiver))
                                     : "by a link";
    /* What others have acknowledged stays theirs, unless nothing else is left and so the user takes it over. */
    const bool with_acknowledged = what != ACTION_ACKNOWLEDGE || a->nacknowledged == a->nopen;
    struct kap_alert_choice which = linked_alerts_choose(a, KAP_LEVEL_CRITICAL, with_acknowledged,
                                                         kap_request_arena(v->rq));
    if (what == ACTION_UNACKNOWLEDGE)
        keep_own_alerts(a, by, &which);
    switch (what) {
    case ACTION_ACKNOWLEDGE: return kap_alert_acknowledge(v->api, v->rq, which, by, kap_str(note), err);
    case ACTION_UNACKNOWLEDGE: return kap_alert_unacknowledge(v->api, v->rq, which, err);
    case ACTION_SILENCE: return create_silence(v, by, kap_str(note), err);
    case ACTION_END_SILENCE: return kap_stored_silences_drop(v->api->silences, kap_str(make_silence_id(v)), err);
    case ACTION_END:
    case ACTION_NONE: break;
    }
    return KAP_EINVAL;
}

/* Returns the state of the alert that the sender of the request has seen. The page's form sends it as the field "seen".
 * A button in a notification has no form, so the state in its token counts. */
static struct kap_action_link_state get_seen_state(const struct link_request *v)
{
    unsigned taken, silenced;
    const struct kap_str form = kap_request_form(v->rq, "seen");
    if (form.n && sscanf(form.p, "%u.%u", &taken, &silenced) == 2) /* NOLINT(cert-err34-c): any number may come */
        return (struct kap_action_link_state){ (uint16_t)taken, (uint8_t)silenced };
    return v->page.alerts.link.state;
}

/* Returns whether the state that the action would change has changed since the sender saw it. */
static bool is_outdated(const struct link_request *v, enum link_action what)
{
    const struct kap_action_link_state s = get_seen_state(v);
    return what == ACTION_SILENCE || what == ACTION_END_SILENCE ? s.silence_count != v->page.alerts.state.silence_count
                                                                : s.ack_hash != v->page.alerts.state.ack_hash;
}

/* Returns whether the alert is already in the state that the action would produce. */
static bool is_in_requested_state(const struct action_page *v, enum link_action what, struct kap_str by)
{
    switch (what) {
    case ACTION_ACKNOWLEDGE: return kap_str_eq(v->alerts.ack_by, by);
    case ACTION_UNACKNOWLEDGE: return v->alerts.nacknowledged == 0;
    case ACTION_SILENCE: return v->alerts.nsilenced == v->alerts.nopen || v->is_silenced_by_link;
    case ACTION_END_SILENCE: return !v->is_silenced_by_link;
    case ACTION_END:
    case ACTION_NONE: break;
    }
    return false;
}

/* Returns the name under which the action is recorded: the one in the form, else get_known_name(). A button in a
 * notification sends no name, so the last resorts are the ID of the receiver and "a link". */
static struct kap_str get_author(struct link_request *v)
{
    KAP_AUTO_BUF struct kap_buf valid = { 0 };
    kap_text_add_valid(&valid, kap_utf8_cut(kap_str_trim(kap_request_form(v->rq, "by")), NAME_BYTES));
    struct kap_str by = kap_arena_str(kap_request_arena(v->rq), kap_buf_str(&valid));
    if (by.n == 0)
        by = get_known_name(v);
    return by.n ? by : v->page.alerts.receiver.n ? v->page.alerts.receiver : KAP_STR("a link");
}

/* Stores the name in a cookie for a year, if it came from the form. */
static void remember_name(struct link_request *v, struct kap_str by)
{
    KAP_AUTO_BUF struct kap_buf cookie = { 0 };
    if (kap_request_form(v->rq, "by").n == 0)
        return;
    kap_buf_adds(&cookie, NAME_COOKIE "=");
    for (size_t i = 0; i < by.n; i++)
        kap_percent_encode_byte(&cookie, by.p[i]);
    kap_buf_adds(&cookie, "; Max-Age=31536000; HttpOnly; SameSite=Lax");
    kap_reply_cookie(v->rq, kap_arena_str(kap_request_arena(v->rq), kap_buf_str(&cookie)).p);
}

/* Responds with the outcome: as a page to a browser, and as a line of text to a button in a notification. */
static void reply_outcome(struct link_request *v, enum link_action what, struct kap_str by, int status,
                          const char *outcome)
{
    const char *accept = kap_request_header(v->rq, "Accept");
    if (accept && strstr(accept, "text/html")) {
        action_page_write(&v->page, what, by, outcome, kap_request_out(v->rq));
        reply_html(v, status);
        return;
    }
    kap_buf_addf(kap_request_out(v->rq), "%s\n", outcome);
    kap_reply_body(v->rq, status, "text/plain; charset=utf-8");
}

/* Responds with the state of the alert. The status is 409 only if nothing was changed, the alert is open, and it is not
 * in the requested state. */
static void reply_with_state(struct link_request *v, enum link_action what, struct kap_str by, bool changed)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const bool is_success = changed || v->page.alerts.nopen == 0 || is_in_requested_state(&v->page, what, by);
    kap_buf_adds(&text, is_success ? "Done: " : "Nothing was changed: ");
    action_page_write_status(&v->page, &text);
    kap_buf_addc(&text, '.');
    reply_outcome(v, what, by, is_success ? 200 : 409, text.p);
}

/* Ends the one alert that the field "alert" names, if it is unchanged and will not end by itself, and responds. */
static void end_alert(struct link_request *v, struct kap_str by)
{
    const struct linked_alerts *all = &v->page.alerts;
    const uint64_t wanted = strtoull(kap_arena_str(kap_request_arena(v->rq), kap_request_form(v->rq, "alert")).p, NULL,
                                     16);
    const struct linked_alert *a = all->v;
    while (a < all->v + all->nopen && !(a->can_be_ended && action_page_identify_alert(a) == wanted))
        a++;
    if (a == all->v + all->nopen) {
        reply_with_state(v, ACTION_END, by, false);
        return;
    }
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    kap_command_end(a->row, a->changed_ns, by, &command);
    kap_alerts_send_command(v->api->alerts, kap_buf_str(&command));
    kap_log(KAP_LOG_INFO, "alert", "an alert was ended by a link", kap_kv_n("topic", a->row.topic),
            kap_kv_n("event", a->row.id), kap_kv_n("by", by), kap_kv_n("handler", all->receiver));
    const bool is_done = kap_alerts_await_commands(v->api->alerts);
    struct kap_error err;
    (void)load_alerts(v);
    if (kap_alert_check_answers_count(v->api, &err) != KAP_OK) {
        reply_outcome(v, ACTION_END, by, 503, err.msg);
        return;
    }
    reply_outcome(v, ACTION_END, by, is_done ? 200 : 202,
                  is_done ? "Done: the alert has ended." : "The alert will end as soon as the cluster has a leader.");
}

static void reply_unavailable(struct link_request *v, enum link_action what, struct kap_str by,
                              const struct kap_error *err)
{
    reply_outcome(v, what, by, 503, kap_arena_printf(kap_request_arena(v->rq), "Nothing was changed: %s.", err->msg));
}

/* Performs the action unless the request is outdated or the alert has ended, and responds. */
static void perform_action(struct link_request *v, enum link_action what)
{
    const struct kap_str by = get_author(v);
    const bool is_silence_action = what == ACTION_SILENCE || what == ACTION_END_SILENCE;
    struct kap_error err;
    if (what == ACTION_NONE) {
        kap_reply_error(v->rq, 400, "do must be take, release, silence, end-silence or end");
        return;
    }
    if (kap_alert_check_answers_count(v->api, &err) != KAP_OK ||
        kap_api_check_no_pause(v->api, v->rq, &err) != KAP_OK) {
        reply_unavailable(v, what, by, &err);
        return;
    }
    remember_name(v, by);
    if (what == ACTION_END) {
        end_alert(v, by);
        return;
    }
    if (v->page.alerts.nopen == 0 || is_outdated(v, what)) {
        reply_with_state(v, what, by, false);
        return;
    }
    const enum kap_status st = apply_action(v, what, by, &err);
    if (st == KAP_ESTATE) {
        reply_unavailable(v, what, by, &err);
        return;
    }
    if (st != KAP_OK) {
        kap_reply_failure(v->rq, st, &err);
        return;
    }
    /* The count only serves to recognize a repeated request. The action stays in effect if the count cannot be stored,
     * for example on a full disk. */
    if (kap_action_link_count_use(v->api->users, kap_action_link_get_subject(&v->page.alerts.link), is_silence_action,
                                  v->page.alerts.now_ns / KAP_S, &err) != KAP_OK)
        kap_log_often(KAP_LOG_WARN, "alert", "cannot count the use of a link", kap_kv_s("err", err.msg));
    kap_log(KAP_LOG_INFO, "alert", "an alert was answered by a link", kap_kv_n("topic", v->page.alerts.v[0].row.topic),
            kap_kv_n("event", v->page.alerts.v[0].row.id), kap_kv_n("by", by),
            kap_kv_n("handler", v->page.alerts.receiver));
    (void)load_alerts(v);
    reply_with_state(v, what, by, true);
}

/* Handles POST: performs the action that the field "do" names. */
static void handle_action(void *ctx, struct kap_request *rq)
{
    /* Actions run one at a time and reload the alert, so the second of two equal requests sees the change of the
     * first. */
    static kap_mutex lock = KAP_MUTEX("console/answers");
    struct link_request v = { .api = ctx, .rq = rq };
    if (open_link(&v)) {
        kap_lock(&lock);
        (void)load_alerts(&v);
        perform_action(&v, action_page_parse_action(kap_request_form(rq, "do")));
        kap_unlock(&lock);
    }
}

/* --- Revoking all links --- */

/* Handles DELETE /alerts/links: deletes the signing keys, which invalidates all links that were sent. */
static void revoke_links(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_error err;
    const enum kap_status st = kap_action_link_keys_drop(api->users, &err);
    if (st == KAP_OK)
        kap_reply(rq, 204);
    else
        kap_reply_failure(rq, st, &err);
}

const struct kap_route kap_routes_action_links[] = {
    { "GET", "/" KAP_ACTION_LINK_PATH, show_page, KAP_FOR_LINKS, 0, "do" },
    { "HEAD", "/" KAP_ACTION_LINK_PATH, show_page, KAP_FOR_LINKS, 0, "do" },
    { "POST", "/" KAP_ACTION_LINK_PATH, handle_action, KAP_FOR_LINKS, FORM_BYTES, "do seen by alert" },
    { "DELETE", "/alerts/links", revoke_links, KAP_FOR_API, 0 },
    { 0 },
};
