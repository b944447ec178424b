/* Implements predicted_route.h, and kap_topics_write_routes() of routing.h. The conditions are those of
 * due_notifications.h and escalation.c, and topics_explain.c gives the same reasons once the alert exists.
 * tests/e2e/escalation/test_predicted_routes.py compares the three. */
#include "alerts/state/topics/predicted_route.h"

#include "alerts/notify/service.h"
#include "alerts/state/table/table_internal.h"
#include "alerts/state/topics/routing.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"

/* The state of a walk along a route. */
struct route {
    struct kap_topics *ts;
    const struct kap_route_query *q;
    /* The query's event in the present topic. */
    struct kap_event ev;
    int64_t wall_ns;
    const struct kap_topic *topic;
    /* Topics that the event reaches, each once. The list grows while `publish` handlers are visited. */
    const struct kap_topic **topics;
    size_t ntopics, cap;
    /* The results of kap_topics_make_route_key(). */
    struct kap_buf *key;
    bool depends_on_time;
};

/* Adds the topic to the route if it exists. That of a schedule is created, as the alert would do. */
static void add_topic(struct route *r, struct kap_str name)
{
    const struct kap_str schedule = kap_topic_get_schedule(name);
    const struct kap_topic *t = schedule.n && kap_escalation_get_steps(r->ts, schedule, r->wall_ns)
                                    ? kap_topics_find_or_add(r->ts, name)
                                    : kap_topics_find(r->ts, name);
    if (!t)
        return;
    for (size_t i = 0; i < r->ntopics; i++)
        if (r->topics[i] == t)
            return;
    KAP_GROW(r->topics, r->cap, r->ntopics + 1);
    r->topics[r->ntopics++] = t;
}

/* Appends why the service of a handler or contact cannot be used, and returns true. Returns false if it can. */
static bool explain_missing_service(const struct route *r, const struct kap_handler *h, struct kap_buf *out)
{
    struct kap_handler_env env;
    struct kap_error err;
    for (size_t i = 0; h->type->section && i < r->q->assumed_sections.n; i++)
        if (kap_str_is(r->q->assumed_sections.v[i], h->type->section))
            return false;
    kap_topics_get_env(r->ts, h->type, &env);
    if (kap_service_choose(h->type, h->options, &env, &err) == KAP_OK)
        return false;
    kap_buf_adds(out, err.msg);
    return true;
}

/* Returns the event in the topic that its alert node names, if the present topic has that node's inline handlers. The
 * silences of the named topic mute those too. */
static struct kap_event get_event_in_named_topic(const struct route *r)
{
    struct kap_event ev = kap_event_borrow(&r->ev);
    ev.topic = kap_sym_str(r->topic->named ? r->topic->named : r->topic->name);
    return ev;
}

/* Appends why a matching handler would still not be notified, and returns true. Returns false if nothing prevents it.
 * `out` must be empty. */
static bool explain_obstacle(const struct route *r, const struct kap_handler *h, struct kap_buf *out)
{
    /* An acknowledgement of an earlier alert with this ID does not apply to a new one. */
    unsigned mutes = kap_due_get_mutes(r->ts, NULL, &r->ev, r->wall_ns) & ~(unsigned)KAP_MUTED_ACKNOWLEDGED;
    if (r->topic->named) {
        const struct kap_event named = get_event_in_named_topic(r);
        mutes |= kap_due_get_mutes(r->ts, NULL, &named, r->wall_ns) & KAP_MUTED_SILENCE;
    }
    if (h->disabled)
        kap_buf_adds(out, "disable-handlers contains its kind");
    else if (kap_handler_drops_alerts(h))
        kap_buf_adds(out, "it drops the alert on purpose");
    else if (explain_missing_service(r, h, out))
        return true;
    else if (!kap_handler_is_in_hours(h, r->wall_ns))
        kap_buf_adds(out, "outside the hours of the handler");
    else if (mutes & KAP_MUTED_INHIBITED)
        kap_topics_explain_inhibition(r->ts, &r->ev, out);
    else if (kap_due_is_muted(h, mutes))
        kap_buf_adds(out, "a silence matches the alert");
    return out->n > 0;
}

/* Returns whether any contact of the person would be notified. Otherwise appends the reasons to `excluded`, as in
 * "; not ann: outside the hours of the contact", unless it has them already. */
static bool check_person(const struct route *r, const struct kap_step_person *p, struct kap_buf *excluded)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_buf_addf(&text, "; not %.*s: %s", KAP_STR_ARG(p->id), p->n ? "" : "there is no contact");
    for (size_t i = 0; i < p->n; i++) {
        const struct kap_handler *contact = p->contacts[i].handler;
        kap_buf_adds(&text, i ? ", and " : "");
        if (!kap_contact_explain_exclusion(contact, &r->ev, r->wall_ns, &text) &&
            !explain_missing_service(r, contact, &text))
            return true;
    }
    if (!strstr(kap_buf_str(excluded).p, text.p))
        kap_buf_add(excluded, kap_buf_str(&text));
    return false;
}

/* Appends the people of a schedule who would be notified, as in "schedule ops: ann, then ben, eva", and why the others
 * would not. Returns false if nobody would, or if the schedule does not exist. */
static bool write_people(const struct route *r, struct kap_str schedule, struct kap_buf *out)
{
    KAP_AUTO_BUF struct kap_buf excluded = { 0 };
    const struct kap_steps *steps = kap_escalation_get_steps(r->ts, schedule, r->wall_ns);
    const char *separator = ": ";
    bool has_people = false;
    kap_buf_addf(out, "schedule %.*s", KAP_STR_ARG(schedule));
    for (size_t i = 0; steps && i < steps->n; i++) {
        for (size_t k = 0; k < steps->v[i].n; k++) {
            if (!check_person(r, &steps->v[i].v[k], &excluded))
                continue;
            if (!r->q->wants_details)
                return true;
            kap_buf_addf(out, "%s%.*s", separator, KAP_STR_ARG(steps->v[i].v[k].id));
            separator = ", ";
            has_people = true;
        }
        separator = has_people ? ", then " : separator;
    }
    if (!has_people)
        kap_buf_adds(out, !steps ? " does not exist" : excluded.n ? " reaches nobody" : " has nobody on call");
    kap_buf_add(out, kap_buf_str(&excluded));
    return has_people;
}

/* Returns the topics to which an internal handler passes the alert. */
static struct kap_strings get_next_topics(const struct route *r, const struct kap_handler *h)
{
    if (!r->q->follows_aggregates || !h->type->internal || h->type->passes_states)
        return kap_handler_get_targets(h);
    const struct kap_prop *p = h->type->props;
    while (!p->name || strcmp(p->name, "topic") != 0)
        p++;
    return (struct kap_strings){ .v = (struct kap_str *)((uintptr_t)h->options + p->offset), .n = 1 };
}

/* Calls `fn` for each handler of the route's topics, to which it may add. `match` is the text of the handler's
 * expression. */
static void walk_route(struct route *r, void (*fn)(struct route *r, const struct kap_handler *h, const char *match))
{
    kap_lock(&r->ts->lock);
    for (size_t i = 0; i < r->q->ntopics; i++)
        add_topic(r, r->q->topics[i]);
    for (size_t i = 0; i < r->ntopics; i++) {
        const struct kap_topic *t = r->topic = r->topics[i];
        const struct kap_handler *h;
        r->ev.topic = kap_sym_str(t->name);
        for (size_t k = 0; (h = kap_topic_handler_at(t, k)); k++)
            if (r->q->wants_details || !kap_match_excludes_tags(h->match, &r->ev))
                fn(r, h, k < t->ninlines ? "" : t->defined[k - t->ninlines].spec.match);
    }
    kap_unlock(&r->ts->lock);
    kap_free(r->topics);
}

/* Passes one handler to the query's callback, and adds the topics that it publishes to. */
static void predict_receiver(struct route *r, const struct kap_handler *h, const char *match)
{
    KAP_AUTO_BUF struct kap_buf detail = { 0 };
    const struct kap_strings targets = get_next_topics(r, h);
    const bool is_matching = !kap_topic_explain_mismatch(r->topic, h, match, &r->ev, &detail);
    const bool is_due = is_matching && !explain_obstacle(r, h, &detail);
    const bool is_notified = is_due &&
                             (!h->type->escalates || write_people(r, *(const struct kap_str *)h->options, &detail));
    for (size_t i = 0; is_notified && i < targets.n; i++) {
        kap_buf_addf(&detail, "%s%.*s", i ? ", " : "publishes to ", KAP_STR_ARG(targets.v[i]));
        add_topic(r, targets.v[i]);
    }
    if (detail.n == 0 && h->rules.is_fallback)
        kap_buf_adds(&detail, "no other handler matches");
    KAP_AUTO_BUF struct kap_buf ignored = { 0 };
    const bool is_broken = is_matching && !is_notified &&
                           (is_due || h->disabled || explain_missing_service(r, h, &ignored));
    r->q->fn(r->q->ctx, &(struct kap_predicted_receiver){ r->ev.topic, h, is_notified, is_due && !is_notified,
                                                          kap_buf_str(&detail), is_matching, is_broken });
}

void kap_topics_predict_route(struct kap_topics *ts, const struct kap_route_query *q)
{
    walk_route(&(struct route){ ts, q, kap_event_borrow(q->ev), q->wall_ns }, predict_receiver);
}

/* --- The key of a route, which consists of the addresses of all that matches the alert --- */

static void add_address(struct kap_buf *key, const void *address)
{
    kap_buf_add(key, kap_strn((const char *)&address, sizeof address));
}

static void add_silence_to_key(void *ctx, const struct kap_silence *s)
{
    struct route *r = ctx;
    add_address(r->key, s);
    r->depends_on_time = true;
}

static void collect_contact(void *ids, struct kap_str id)
{
    kap_map_put(ids, id, ids);
}

/* Adds the matching contacts of all people who may be on call in the schedule at some time. */
static void add_contacts_to_key(struct route *r, struct kap_str schedule)
{
    const struct kap_schedules *all = &r->ts->schedules;
    if (!all->contacts)
        return;
    struct kap_map *ids = kap_map_new();
    struct kap_str id;
    all->contacts(all->ctx, schedule, collect_contact, ids);
    for (size_t i = 0; kap_map_next(ids, &i, &id, NULL);) {
        struct kap_handler *contact = all->contact(all->ctx, id);
        if (contact && contact->match && kap_match_try_event(contact->match, &r->ev))
            add_address(r->key, contact);
        kap_handler_unref(contact);
    }
    kap_map_free(ids);
}

static void add_handler_to_key(struct route *r, const struct kap_handler *h, const char *match)
{
    KAP_AUTO_BUF struct kap_buf ignored = { 0 };
    if (kap_topic_explain_mismatch(r->topic, h, match, &r->ev, &ignored))
        return;
    add_address(r->key, h);
    kap_buf_addc(r->key, kap_inhibitors_mute_event(r->ts, &r->ev) ? 'i' : '-');
    if (r->ts->opts.silences) {
        const struct kap_event named = get_event_in_named_topic(r);
        kap_silences_each_hitting(r->ts->opts.silences, &r->ev, r->wall_ns, add_silence_to_key, r);
        if (r->topic->named)
            kap_silences_each_hitting(r->ts->opts.silences, &named, r->wall_ns, add_silence_to_key, r);
    }
    r->depends_on_time |= h->rules.nhours || h->type->escalates;
    if (h->type->escalates)
        add_contacts_to_key(r, *(const struct kap_str *)h->options);
    const struct kap_strings targets = get_next_topics(r, h);
    for (size_t i = 0; i < targets.n; i++)
        add_topic(r, targets.v[i]);
}

bool kap_topics_make_route_key(struct kap_topics *ts, const struct kap_route_query *q, struct kap_buf *key)
{
    struct route r = { ts, q, kap_event_borrow(q->ev), q->wall_ns, .key = key };
    walk_route(&r, add_handler_to_key);
    return r.depends_on_time;
}

/* --- The route as JSON --- */

struct route_writer {
    struct kap_json *j;
    /* A handler other than `publish` would be notified. */
    bool reaches_somebody;
};

static void write_receiver(void *ctx, const struct kap_predicted_receiver *r)
{
    struct route_writer *w = ctx;
    w->reaches_somebody |= r->is_notified && !r->handler->type->passes_states;
    kap_json_object(w->j);
    kap_json_member_str(w->j, "topic", r->topic);
    kap_json_member_str(w->j, "handler", r->handler->id);
    kap_json_member_cstr(w->j, "kind", r->handler->type->kind);
    kap_json_member_bool(w->j, "notified", r->is_notified);
    kap_json_member_str(w->j, "detail", r->detail);
    kap_json_member_bool(w->j, "matches", r->is_matching);
    kap_json_member_bool(w->j, "broken", r->is_broken);
    if (r->handler->rules.receiver)
        kap_json_member_str(w->j, "receiver", kap_sym_str(r->handler->rules.receiver));
    kap_json_object_end(w->j);
}

void kap_topics_write_route(struct kap_topics *ts, const struct kap_event *ev, struct kap_json *j)
{
    kap_topics_write_routes(ts, ev, &ev->topic, 1, j);
}

void kap_topics_write_routes(struct kap_topics *ts, const struct kap_event *ev, const struct kap_str *topics, size_t n,
                             struct kap_json *j)
{
    struct route_writer w = { j, false };
    const struct kap_route_query q = {
        ev, topics, n, kap_clock_wall(ts->opts.clock), .wants_details = true, .fn = write_receiver, .ctx = &w
    };
    kap_json_member_array(j, "receivers");
    kap_topics_predict_route(ts, &q);
    kap_json_array_end(j);
    kap_json_member_bool(j, "reaches-somebody", w.reaches_somebody);
}
