/* /a/TOKEN: answers an alert without a login. The links are in notifications (alerts/notify/link.h). GET and HEAD change nothing, as
 * previews and scanners of mail open links too.
 *
 * A request states which state of the alert its sender has seen. If the alert was answered since, the request changes nothing:
 * it is a repetition, or another user was faster. */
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

#define NAME_COOKIE "kapacitor-name"
enum { NAME_BYTES = 200, FORM_BYTES = 4096 };

struct visit {
    const struct kap_api *api;
    struct kap_request *rq;
    struct kap_action_link link;
    struct answer_view view;
    json_t *topics; /* of the alert, as silences name alerts */
};

/* --- the alert --- */

struct search {
    uint64_t number;
    const struct kap_listed_alert *alert;
    const struct kap_sym *topic;
};

static void consider(void *ctx, const struct kap_listed_alert *a)
{
    struct search *s = ctx;
    for (size_t i = 0; i < a->ntopics; i++) {
        if ((s->alert && a->ended_ns) || kap_action_link_alert(kap_sym_str(a->topics[i]), a->id) != s->number)
            continue;
        s->alert = a;
        s->topic = a->topics[i];
    }
}

/* "a-0123456789abcdef": an alert has at most one silence that a link has made. */
static const char *silence_id(const struct visit *v)
{
    return kap_arena_printf(kap_request_arena(v->rq), "a-%016llx", (unsigned long long)v->link.alert);
}

static void look_for_silence(void *ctx, const struct kap_silence *s)
{
    struct visit *v = ctx;
    v->view.silenced |= kap_str_is(s->id, silence_id(v)) && kap_silence_holds_at(s, v->view.now_ns);
}

static void describe(struct visit *v, const struct alert_selection *s, const struct search *found)
{
    const struct kap_listed_alert *a = found->alert;
    const struct alert_item it = alert_item_of(s, a);
    struct kap_arena *arena = kap_request_arena(v->rq);
    v->view = (struct answer_view){ .topic = kap_sym_str(found->topic),
                                    .id = kap_arena_str(arena, a->id),
                                    .message = kap_arena_str(arena, a->message),
                                    .level = a->level,
                                    .state = it.state,
                                    .since_ns = a->ended_ns ? a->ended_ns : a->level_ns,
                                    .by = kap_arena_str(arena, it.by),
                                    .receiver = KAP_STR(""),
                                    .person = KAP_STR(""),
                                    .with_incident = v->link.covers_incident,
                                    .now_ns = s->now_ns };
    for (size_t i = 0; i < a->nresults; i++)
        if (kap_action_link_receiver(kap_sym_str(a->results[i].handler)) == v->link.receiver)
            v->view.receiver = kap_sym_str(a->results[i].handler);
    json_array_clear(v->topics);
    for (size_t i = 0; i < a->ntopics; i++) {
        json_t *entry = json_object();
        json_object_set_new(entry, "topic", json_string(kap_sym_str(a->topics[i]).p));
        json_object_set_new(entry, "event", json_stringn(a->id.p, a->id.n));
        json_array_append_new(v->topics, entry);
    }
}

struct receiver_search {
    const struct visit *v;
    struct kap_str id;
    bool is_ambiguous;
};

static void consider_receiver(void *ctx, const struct kap_topic_receiver *r)
{
    struct receiver_search *s = ctx;
    if (kap_action_link_receiver(r->id) != s->v->link.receiver)
        return;
    s->is_ambiguous |= s->id.n && !kap_str_eq(s->id, r->id);
    s->id = kap_arena_str(kap_request_arena(s->v->rq), r->id);
}

/* A member may not know yet who was notified, but it has the handlers and contacts of the alert. The token has only a short hash of
 * the receiver, so it names nobody if two of them have that hash. */
static void find_receiver(struct visit *v)
{
    struct receiver_search s = { v, v->view.receiver, false };
    for (size_t i = 0; i < json_array_size(v->topics); i++) {
        const char *topic = json_string_value(json_object_get(json_array_get(v->topics, i), "topic"));
        kap_topics_each_receiver(v->api->topics, kap_str(topic ? topic : ""), v->view.id, consider_receiver, &s);
    }
    v->view.receiver = s.is_ambiguous ? KAP_STR("") : s.id;
    const char *slash = memchr(v->view.receiver.p, '/', v->view.receiver.n); /* a contact is "ann/ntfy" */
    if (slash)
        v->view.person = kap_strn(v->view.receiver.p, (size_t)(slash - v->view.receiver.p));
}

static void take_first(void *ctx, const struct kap_listed_alert *a)
{
    struct search *s = ctx;
    if (s->alert->ended_ns)
        *s = (struct search){ kap_action_link_alert(kap_sym_str(a->topics[0]), a->id), a, a->topics[0] };
}

/* False: the alert ended more than an hour ago. If the link is for its incident, an open alert of that takes its place. */
static bool look(struct visit *v)
{
    struct kap_silences *silences = kap_stored_silences_registry(v->api->silences);
    struct search found = { .number = v->link.alert };
    struct alert_selection s;
    if (alert_select(v->api, NULL, kap_request_arena(v->rq), &s, NULL) != KAP_OK)
        return false;
    kap_listing_each(s.listing, consider, &found);
    /* An alert that comes back within an hour continues its incident. A link from before that is about another problem. */
    if (found.alert &&
        found.alert->marks.began_ns / KAP_S > v->link.expires_s - KAP_ACTION_LINK_LASTS_S + KAP_LISTED_ENDED_S)
        found.alert = NULL;
    if (found.alert && v->link.covers_incident)
        alert_each_of_incident(&s, found.alert, take_first, &found);
    v->link.alert = found.number;
    if (found.alert)
        describe(v, &s, &found);
    alert_select_done(&s);
    if (!found.alert)
        return false;
    find_receiver(v);
    kap_silences_each(silences, look_for_silence, v);
    v->view.answers = kap_action_link_state(v->api->users, silences, v->api->topics, v->view.topic, v->view.id,
                                            v->view.now_ns);
    return true;
}

/* --- answers --- */

static void reply(struct visit *v, int status)
{
    kap_reply_header(v->rq, "Content-Security-Policy", answer_page_policy());
    kap_reply_header(v->rq, "Referrer-Policy", "no-referrer");
    kap_reply_header(v->rq, "Cache-Control", "no-store");
    kap_reply_body(v->rq, status, "text/html; charset=utf-8");
}

/* False: answered. */
static bool open_link(struct visit *v)
{
    const struct kap_config_alert *alert = kap_config_section(v->api->config, "alert");
    const struct kap_config_http *http = kap_config_section(v->api->config, "http");
    const int64_t now_s = kap_clock_wall(v->api->clock) / KAP_S;
    if (alert->answer_links && http->console_url.n &&
        kap_action_link_check(v->api->users, kap_request_tail(v->rq), now_s, &v->link) && look(v))
        return true;
    answer_page_ended(kap_request_out(v->rq));
    reply(v, 404);
    return false;
}

/* Who is logged in on this browser, else the person to whom the link was sent, else who has answered with this browser before. */
static struct kap_str known_name(struct visit *v)
{
    struct kap_str name;
    if (kap_session_user(v->api->users, v->rq, v->view.now_ns, &name))
        return name;
    if (v->view.person.n)
        return v->view.person;
    return kap_unescaped(v->rq, kap_request_cookie(v->rq, NAME_COOKIE));
}

static void show(void *ctx, struct kap_request *rq)
{
    struct visit v = { .api = ctx, .rq = rq, .topics = json_array() };
    if (open_link(&v)) {
        answer_page(&v.view, answer_action_of(kap_request_query(rq, "do")), known_name(&v), NULL, kap_request_out(rq));
        reply(&v, 200);
    }
    json_decref(v.topics);
}

/* --- changes --- */

static enum kap_status silence(const struct visit *v, struct kap_str by, struct kap_str note, struct kap_error *err)
{
    struct kap_silence s;
    json_t *json = json_pack("{s:s, s:O, s:s, s:s%, s:s%}", "id", silence_id(v), "alerts", v->topics, "duration", "2h",
                             "author", by.p, by.n, "comment", note.p, note.n);
    enum kap_status st = kap_silence_make(json, v->view.now_ns, &s, err);
    if (st == KAP_OK)
        st = kap_stored_silences_put(v->api->silences, &s, v->view.now_ns, err);
    json_decref(json);
    return st;
}

static enum kap_status change(const struct visit *v, enum answer_action what, struct kap_str by, struct kap_error *err)
{
    const struct answer_view *a = &v->view;
    const char *note = a->receiver.n ? kap_arena_printf(kap_request_arena(v->rq), "by a link that %.*s was sent",
                                                        KAP_STR_ARG(a->receiver))
                                     : "by a link";
    const struct kap_alert_choice which = { a->topic, a->id, a->with_incident };
    switch (what) {
    case ANSWER_TAKE: return kap_alert_take(v->api, which, by, kap_str(note), err);
    case ANSWER_RELEASE: return kap_alert_release(v->api, which, err);
    case ANSWER_SILENCE: return silence(v, by, kap_str(note), err);
    case ANSWER_END_SILENCE: return kap_stored_silences_drop(v->api->silences, kap_str(silence_id(v)), err);
    case ANSWER_NONE: break;
    }
    return KAP_EINVAL;
}

/* What the sender of the request saw: the page's form says it, a button in a notification has it in its link. */
static struct kap_action_link_state seen(const struct visit *v)
{
    unsigned taken, silenced;
    const struct kap_str form = kap_request_form(v->rq, "seen");
    if (form.n && sscanf(form.p, "%u.%u", &taken, &silenced) == 2) /* NOLINT(cert-err34-c): any number may come */
        return (struct kap_action_link_state){ (uint16_t)taken, (uint8_t)silenced };
    return v->link.state;
}

static bool is_outdated(const struct visit *v, enum answer_action what)
{
    const struct kap_action_link_state s = seen(v);
    return what == ANSWER_SILENCE || what == ANSWER_END_SILENCE ? s.silenced != v->view.answers.silenced
                                                                : s.taken != v->view.answers.taken;
}

/* Whether the alert is in the state that the request is for. */
static bool is_done(const struct answer_view *v, enum answer_action what, struct kap_str by)
{
    switch (what) {
    case ANSWER_TAKE: return kap_str_eq(v->by, by);
    case ANSWER_RELEASE: return v->by.n == 0;
    case ANSWER_SILENCE: return v->state == KAP_ALERT_SILENCED || v->silenced;
    case ANSWER_END_SILENCE: return !v->silenced;
    case ANSWER_NONE: break;
    }
    return false;
}

/* A notification's button sends no name: if none is known, it is that of the handler. */
static struct kap_str name_of(struct visit *v)
{
    KAP_AUTO_BUF struct kap_buf valid = { 0 };
    kap_text_add_valid(&valid, kap_utf8_cut(kap_str_trim(kap_request_form(v->rq, "by")), NAME_BYTES));
    struct kap_str by = kap_arena_str(kap_request_arena(v->rq), kap_buf_str(&valid));
    if (by.n == 0)
        by = known_name(v);
    return by.n ? by : v->view.receiver.n ? v->view.receiver : KAP_STR("a link");
}

static void remember(struct visit *v, struct kap_str by)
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

/* People see the page, a notification's button a line of text. */
static void reply_outcome(struct visit *v, enum answer_action what, struct kap_str by, int status, const char *outcome)
{
    const char *accept = kap_request_header(v->rq, "Accept");
    if (accept && strstr(accept, "text/html")) {
        answer_page(&v->view, what, by, outcome, kap_request_out(v->rq));
        reply(v, status);
        return;
    }
    kap_buf_addf(kap_request_out(v->rq), "%s\n", outcome);
    kap_reply_body(v->rq, status, "text/plain; charset=utf-8");
}

static void conclude(struct visit *v, enum answer_action what, struct kap_str by, bool changed)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const bool good = changed || v->view.state == KAP_ALERT_ENDED || is_done(&v->view, what, by);
    kap_buf_adds(&text, good ? "Done: " : "Nothing was changed: ");
    answer_sentence(&v->view, &text);
    kap_buf_addc(&text, '.');
    reply_outcome(v, what, by, good ? 200 : 409, text.p);
}

static void act(struct visit *v, enum answer_action what)
{
    const struct kap_str by = name_of(v);
    const bool silences = what == ANSWER_SILENCE || what == ANSWER_END_SILENCE;
    struct kap_error err;
    if (what == ANSWER_NONE) {
        kap_reply_error(v->rq, 400, "do must be take, release, silence or end-silence");
        return;
    }
    remember(v, by);
    if (v->view.state == KAP_ALERT_ENDED || is_outdated(v, what)) {
        conclude(v, what, by, false);
        return;
    }
    const enum kap_status st = change(v, what, by, &err);
    if (st != KAP_OK) {
        kap_reply_failure(v->rq, st, &err);
        return;
    }
    /* The count only serves to recognise a repeated request, so the answer holds without it, as on a full disk. */
    if (kap_action_link_count(v->api->users, v->link.alert, silences, v->view.now_ns / KAP_S, &err) != KAP_OK)
        kap_log_often(KAP_LOG_WARN, "alert", "cannot count the use of a link", kap_kv_s("err", err.msg));
    kap_log(KAP_LOG_INFO, "alert", "an alert was answered by a link", kap_kv_n("topic", v->view.topic),
            kap_kv_n("event", v->view.id), kap_kv_n("by", by), kap_kv_n("handler", v->view.receiver));
    (void)look(v);
    conclude(v, what, by, true);
}

static void answer(void *ctx, struct kap_request *rq)
{
    /* the second of two equal requests finds the first one's change */
    static kap_mutex lock = KAP_MUTEX("console/answers");
    struct visit v = { .api = ctx, .rq = rq, .topics = json_array() };
    if (open_link(&v)) {
        kap_lock(&lock);
        (void)look(&v);
        act(&v, answer_action_of(kap_request_form(rq, "do")));
        kap_unlock(&lock);
    }
    json_decref(v.topics);
}

/* --- their end --- */

static void end_links(void *ctx, struct kap_request *rq)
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
    { "GET", "/" KAP_ACTION_LINK_PATH, show, KAP_FOR_LINKS, 0, "do" },
    { "HEAD", "/" KAP_ACTION_LINK_PATH, show, KAP_FOR_LINKS, 0, "do" },
    { "POST", "/" KAP_ACTION_LINK_PATH, answer, KAP_FOR_LINKS, FORM_BYTES, "do seen by" },
    { "DELETE", "/alerts/links", end_links, KAP_FOR_API, 0 },
    { 0 },
};
