/* The routes of action links (/a/TOKEN). An action link is a signed link in a notification
 * (alerts/notify/action_link.h) that acknowledges or silences an alert without a login. GET and HEAD only show a page
 * (action_page.h), because link previews and mail scanners open links too. POST performs the action.
 *
 * Each POST states which state of the alert its sender has seen. If the alert was acknowledged or silenced since, the
 * request changes nothing: it is a repetition, or another user was faster.
 *
 * A token does not contain names, only hashes: one of the alert's topic and event ID, and one of the *receiver*, which
 * is the handler or contact that the link was sent to. The routes run in the `http call` pool. */
#include "alerts/state/topics.h"
#include "api/v1/resource.h"
#include "api/v1/path_segments.h"
#include "base/duration.h"
#include "base/lock.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/percent.h"
#include "base/text.h"
#include "config/config.h"
#include "api/console/alert_incident.h"
#include "api/console/alert_acknowledge.h"
#include "api/console/action_page.h"
#include "api/console/routes.h"
#include "config/definitions/action_links.h"
#include "config/definitions/silences.h"
#include "api/http/cookie.h"

#include <stdio.h>

/* The cookie that remembers the name that a user has typed into the form. */
#define NAME_COOKIE "kapacitor-name"
/* Maximum sizes of a user's name and of the body of a POST. */
enum { NAME_BYTES = 200, FORM_BYTES = 4096 };

/* One request to an action link. */
struct link_request {
    const struct kap_api *api;
    struct kap_request *rq;
    /* The contents of the verified token. */
    struct kap_action_link link;
    /* The current state of the alert, as the page shows it. */
    struct action_page page;
    /* One {"topic", "event"} object for each topic of the alert, which is how a silence names it. */
    json_t *topics;
};

/* --- Finding the alert of a link --- */

/* A search for the alert that a token names. */
struct alert_search {
    /* Hash of the topic and the event ID, from kap_action_link_alert(). */
    uint64_t hash;
    /* The alert that was found, or NULL. */
    const struct kap_listed_alert *alert;
    /* The topic of `alert` that gives the hash. */
    const struct kap_sym *topic;
};

/* Records the alert if one of its topics gives the wanted hash. An alert that has ended never replaces an earlier
 * match. */
static void match_alert(void *ctx, const struct kap_listed_alert *a)
{
    struct alert_search *s = ctx;
    for (size_t i = 0; i < a->ntopics; i++) {
        if ((s->alert && a->ended_ns) || kap_action_link_alert(kap_sym_str(a->topics[i]), a->id) != s->hash)
            continue;
        s->alert = a;
        s->topic = a->topics[i];
    }
}

/* Returns the ID of the silence that links create for this alert, such as "a-0123456789abcdef". The ID is fixed, so an
 * alert has at most one such silence. */
static const char *make_silence_id(const struct link_request *v)
{
    return kap_arena_printf(kap_request_arena(v->rq), "a-%016llx", (unsigned long long)v->link.alert);
}

/* Notes in the page whether this silence is the link's own one and is active. */
static void check_link_silence(void *ctx, const struct kap_silence *s)
{
    struct link_request *v = ctx;
    v->page.is_silenced_by_link |= kap_str_is(s->id, make_silence_id(v)) && kap_silence_is_active_at(s, v->page.now_ns);
}

/* Fills `page` and `topics` with the state of the alert that was found. Texts are copied, so they outlive the
 * selection. */
static void describe_alert(struct link_request *v, const struct alert_selection *s, const struct alert_search *found)
{
    const struct kap_listed_alert *a = found->alert;
    const struct alert_item it = alert_make_item(s, a);
    struct kap_arena *arena = kap_request_arena(v->rq);
    v->page = (struct action_page){ .topic = kap_sym_str(found->topic),
                                    .id = kap_arena_str(arena, a->id),
                                    .message = kap_arena_str(arena, a->message),
                                    .level = a->level,
                                    .state = it.state,
                                    .since_ns = a->ended_ns ? a->ended_ns : a->level_ns,
                                    .ack_by = kap_arena_str(arena, it.ack_by),
                                    .receiver = KAP_STR(""),
                                    .person = KAP_STR(""),
                                    .covers_incident = v->link.covers_incident,
                                    .now_ns = s->now_ns };
    for (size_t i = 0; i < a->nresults; i++)
        if (kap_action_link_receiver(kap_sym_str(a->results[i].handler)) == v->link.receiver)
            v->page.receiver = kap_sym_str(a->results[i].handler);
    json_array_clear(v->topics);
    for (size_t i = 0; i < a->ntopics; i++) {
        json_t *entry = json_object();
        json_object_set_new(entry, "topic", json_string(kap_sym_str(a->topics[i]).p));
        json_object_set_new(entry, "event", json_stringn(a->id.p, a->id.n));
        json_array_append_new(v->topics, entry);
    }
}

/* A search for the handler or contact whose ID has the hash that is in the token. */
struct receiver_search {
    const struct link_request *v;
    struct kap_str id;
    /* Several different IDs have that hash. */
    bool is_ambiguous;
};

static void match_receiver(void *ctx, const struct kap_topic_receiver *r)
{
    struct receiver_search *s = ctx;
    if (kap_action_link_receiver(r->id) != s->v->link.receiver)
        return;
    s->is_ambiguous |= s->id.n && !kap_str_eq(s->id, r->id);
    s->id = kap_arena_str(kap_request_arena(s->v->rq), r->id);
}

/* Finds the receiver of the link among the handlers and contacts of the alert, and the person if the receiver is a
 * contact. This works even if this member does not know yet who was notified. The hash in the token is short, so the
 * receiver stays unknown if two of them have it. */
static void find_receiver(struct link_request *v)
{
    struct receiver_search s = { v, v->page.receiver, false };
    for (size_t i = 0; i < json_array_size(v->topics); i++) {
        const char *topic = json_string_value(json_object_get(json_array_get(v->topics, i), "topic"));
        kap_topics_each_receiver(v->api->topics, kap_str(topic ? topic : ""), v->page.id, match_receiver, &s);
    }
    v->page.receiver = s.is_ambiguous ? KAP_STR("") : s.id;
    /* The ID of a contact is PERSON/NAME, such as "ann/ntfy". */
    const char *slash = memchr(v->page.receiver.p, '/', v->page.receiver.n);
    if (slash)
        v->page.person = kap_strn(v->page.receiver.p, (size_t)(slash - v->page.receiver.p));
}

/* Replaces a found alert that has ended by this open alert of its incident. */
static void prefer_open_alert(void *ctx, const struct kap_listed_alert *a)
{
    struct alert_search *s = ctx;
    if (s->alert->ended_ns)
        *s = (struct alert_search){ kap_action_link_alert(kap_sym_str(a->topics[0]), a->id), a, a->topics[0] };
}

/* Finds the alert of the link and loads its current state into `v`. If the alert has ended and the link covers its
 * incident, an open alert of that incident is used instead. Returns false if there is no such alert, as when it ended
 * more than an hour ago. */
static bool load_alert(struct link_request *v)
{
    struct kap_silences *silences = kap_stored_silences_registry(v->api->silences);
    struct alert_search found = { .hash = v->link.alert };
    struct alert_selection s;
    if (alert_select(v->api, NULL, kap_request_arena(v->rq), &s, NULL) != KAP_OK)
        return false;
    kap_listing_each(s.listing, match_alert, &found);
    /* An alert that comes back within an hour continues its incident. Reject an alert that began more than an hour
     * after the link was made, because the link was about an earlier failure. */
    if (found.alert &&
        found.alert->timestamps.began_ns / KAP_S > v->link.expires_s - KAP_ACTION_LINK_VALID_S + KAP_LISTED_ENDED_S)
        found.alert = NULL;
    if (found.alert && v->link.covers_incident)
        alert_each_of_incident(&s, found.alert, prefer_open_alert, &found);
    v->link.alert = found.hash;
    if (found.alert)
        describe_alert(v, &s, &found);
    alert_select_done(&s);
    if (!found.alert)
        return false;
    find_receiver(v);
    kap_silences_each(silences, check_link_silence, v);
    v->page.link_state = kap_action_link_get_state(v->api->users, silences, v->api->topics, v->page.topic, v->page.id,
                                                   v->page.now_ns);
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
    const struct kap_config_alert *alert = kap_config_section(v->api->config, "alert");
    const struct kap_config_http *http = kap_config_section(v->api->config, "http");
    const int64_t now_s = kap_clock_wall(v->api->clock) / KAP_S;
    if (alert->answer_links && http->console_url.n &&
        kap_action_link_check(v->api->users, kap_request_tail(v->rq), now_s, &v->link) && load_alert(v))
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
    if (kap_session_user(v->api->users, v->rq, v->page.now_ns, &name))
        return name;
    if (v->page.person.n)
        return v->page.person;
    return kap_path_unescape(v->rq, kap_request_cookie(v->rq, NAME_COOKIE));
}

/* Handles GET and HEAD: shows the alert and the form. */
static void show_page(void *ctx, struct kap_request *rq)
{
    struct link_request v = { .api = ctx, .rq = rq, .topics = json_array() };
    if (open_link(&v)) {
        action_page_write(&v.page, action_page_parse_action(kap_request_query(rq, "do")), get_known_name(&v), NULL,
                          kap_request_out(rq));
        reply_html(&v, 200);
    }
    json_decref(v.topics);
}

/* --- Performing an action --- */

/* Silences the alert for two hours. */
static enum kap_status create_silence(const struct link_request *v, struct kap_str by, struct kap_str note,
                                      struct kap_error *err)
{
    struct kap_silence s;
    json_t *json = json_pack("{s:s, s:O, s:s, s:s%, s:s%}", "id", make_silence_id(v), "alerts", v->topics, "duration",
                             "2h", "author", by.p, by.n, "comment", note.p, note.n);
    enum kap_status st = kap_silence_make(json, v->page.now_ns, &s, err);
    if (st == KAP_OK)
        st = kap_stored_silences_put(v->api->silences, &s, v->page.now_ns, err);
    json_decref(json);
    return st;
}

/* Performs the action in the name of `by`. */
static enum kap_status apply_action(const struct link_request *v, enum link_action what, struct kap_str by,
                                    struct kap_error *err)
{
    const struct action_page *a = &v->page;
    const char *note = a->receiver.n ? kap_arena_printf(kap_request_arena(v->rq), "by a link that %.*s was sent",
                                                        KAP_STR_ARG(a->receiver))
                                     : "by a link";
    const struct kap_alert_choice which = { a->topic, a->id, a->covers_incident };
    switch (what) {
    case ACTION_ACKNOWLEDGE: return kap_alert_acknowledge(v->api, which, by, kap_str(note), err);
    case ACTION_UNACKNOWLEDGE: return kap_alert_unacknowledge(v->api, which, err);
    case ACTION_SILENCE: return create_silence(v, by, kap_str(note), err);
    case ACTION_END_SILENCE: return kap_stored_silences_drop(v->api->silences, kap_str(make_silence_id(v)), err);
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
    return v->link.state;
}

/* Returns whether the state that the action would change has changed since the sender saw it. */
static bool is_outdated(const struct link_request *v, enum link_action what)
{
    const struct kap_action_link_state s = get_seen_state(v);
    return what == ACTION_SILENCE || what == ACTION_END_SILENCE ? s.silence_count != v->page.link_state.silence_count
                                                                : s.ack_hash != v->page.link_state.ack_hash;
}

/* Returns whether the alert is already in the state that the action would produce. */
static bool is_in_requested_state(const struct action_page *v, enum link_action what, struct kap_str by)
{
    switch (what) {
    case ACTION_ACKNOWLEDGE: return kap_str_eq(v->ack_by, by);
    case ACTION_UNACKNOWLEDGE: return v->ack_by.n == 0;
    case ACTION_SILENCE: return v->state == KAP_ALERT_SILENCED || v->is_silenced_by_link;
    case ACTION_END_SILENCE: return !v->is_silenced_by_link;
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
    return by.n ? by : v->page.receiver.n ? v->page.receiver : KAP_STR("a link");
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
    const bool is_success = changed || v->page.state == KAP_ALERT_ENDED || is_in_requested_state(&v->page, what, by);
    kap_buf_adds(&text, is_success ? "Done: " : "Nothing was changed: ");
    action_page_write_status(&v->page, &text);
    kap_buf_addc(&text, '.');
    reply_outcome(v, what, by, is_success ? 200 : 409, text.p);
}

/* Performs the action unless the request is outdated or the alert has ended, and responds. */
static void perform_action(struct link_request *v, enum link_action what)
{
    const struct kap_str by = get_author(v);
    const bool is_silence_action = what == ACTION_SILENCE || what == ACTION_END_SILENCE;
    struct kap_error err;
    if (what == ACTION_NONE) {
        kap_reply_error(v->rq, 400, "do must be take, release, silence or end-silence");
        return;
    }
    remember_name(v, by);
    if (v->page.state == KAP_ALERT_ENDED || is_outdated(v, what)) {
        reply_with_state(v, what, by, false);
        return;
    }
    const enum kap_status st = apply_action(v, what, by, &err);
    if (st != KAP_OK) {
        kap_reply_failure(v->rq, st, &err);
        return;
    }
    /* The count only serves to recognize a repeated request. The action stays in effect if the count cannot be stored,
     * for example on a full disk. */
    if (kap_action_link_count_use(v->api->users, v->link.alert, is_silence_action, v->page.now_ns / KAP_S, &err) !=
        KAP_OK)
        kap_log_often(KAP_LOG_WARN, "alert", "cannot count the use of a link", kap_kv_s("err", err.msg));
    kap_log(KAP_LOG_INFO, "alert", "an alert was answered by a link", kap_kv_n("topic", v->page.topic),
            kap_kv_n("event", v->page.id), kap_kv_n("by", by), kap_kv_n("handler", v->page.receiver));
    (void)load_alert(v);
    reply_with_state(v, what, by, true);
}

/* Handles POST: performs the action that the field "do" names. */
static void handle_action(void *ctx, struct kap_request *rq)
{
    /* Actions run one at a time and reload the alert, so the second of two equal requests sees the change of the
     * first. */
    static kap_mutex lock = KAP_MUTEX("console/answers");
    struct link_request v = { .api = ctx, .rq = rq, .topics = json_array() };
    if (open_link(&v)) {
        kap_lock(&lock);
        (void)load_alert(&v);
        perform_action(&v, action_page_parse_action(kap_request_form(rq, "do")));
        kap_unlock(&lock);
    }
    json_decref(v.topics);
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
    { "POST", "/" KAP_ACTION_LINK_PATH, handle_action, KAP_FOR_LINKS, FORM_BYTES, "do seen by" },
    { "DELETE", "/alerts/links", revoke_links, KAP_FOR_API, 0 },
    { 0 },
};
