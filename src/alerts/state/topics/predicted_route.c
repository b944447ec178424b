/* Predicts who would be notified of a new alert, without sending anything. It implements kap_topics_write_routes() of
 * routing.h. The conditions are those of due_notifications.h and escalation.c, and topics_explain.c gives the same
 * reasons once the alert exists. tests/e2e/escalation/test_predicted_routes.py compares the three. */
#include "alerts/state/topics/routing.h"

#include "alerts/notify/service.h"
#include "alerts/state/table/table_internal.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"

/* The state of writing a route. `ev` has the topic that is being written. */
struct route {
    struct kap_topics *ts;
    struct kap_event ev;
    struct kap_json *j;
    int64_t wall_ns;
    /* Topics that the event reaches, each once. The list grows while `publish` handlers are written. */
    const struct kap_topic **topics;
    size_t ntopics, cap;
    /* A handler other than `publish` would be notified. */
    bool reaches_somebody;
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
    kap_topics_get_env(r->ts, h->type, &env);
    if (kap_service_choose(h->type, h->options, &env, &err) == KAP_OK)
        return false;
    kap_buf_adds(out, err.msg);
    return true;
}

/* Appends why a matching handler would still not be notified, and returns true. Returns false if nothing prevents it.
 * `out` must be empty. */
static bool explain_obstacle(const struct route *r, const struct kap_handler *h, struct kap_buf *out)
{
    /* An acknowledgement of an earlier alert with this ID does not apply to a new one. */
    const unsigned mutes = kap_due_get_mutes(r->ts, NULL, &r->ev, r->wall_ns) & ~(unsigned)KAP_MUTED_ACKNOWLEDGED;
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

/* Writes one element of "receivers", and adds the topics that the handler publishes to. `match` is the text of its
 * expression. */
static void write_receiver(struct route *r, const struct kap_topic *t, const struct kap_handler *h, const char *match)
{
    KAP_AUTO_BUF struct kap_buf detail = { 0 };
    const struct kap_strings targets = kap_handler_get_targets(h);
    const bool is_notified = !kap_topic_explain_mismatch(t, h, match, &r->ev, &detail) &&
                             !explain_obstacle(r, h, &detail) &&
                             (!h->type->escalates || write_people(r, *(const struct kap_str *)h->options, &detail));
    for (size_t i = 0; is_notified && i < targets.n; i++) {
        kap_buf_addf(&detail, "%s%.*s", i ? ", " : "publishes to ", KAP_STR_ARG(targets.v[i]));
        add_topic(r, targets.v[i]);
    }
    if (detail.n == 0 && h->rules.is_fallback)
        kap_buf_adds(&detail, "no other handler matches");
    r->reaches_somebody |= is_notified && !h->type->passes_states;
    kap_json_object(r->j);
    kap_json_member_str(r->j, "topic", r->ev.topic);
    kap_json_member_str(r->j, "handler", h->id);
    kap_json_member_cstr(r->j, "kind", h->type->kind);
    kap_json_member_bool(r->j, "notified", is_notified);
    kap_json_member_str(r->j, "detail", kap_buf_str(&detail));
    kap_json_object_end(r->j);
}

void kap_topics_write_route(struct kap_topics *ts, const struct kap_event *ev, struct kap_json *j)
{
    kap_topics_write_routes(ts, ev, &ev->topic, 1, j);
}

void kap_topics_write_routes(struct kap_topics *ts, const struct kap_event *ev, const struct kap_str *topics, size_t n,
                             struct kap_json *j)
{
    struct route r = { .ts = ts, .ev = kap_event_borrow(ev), .j = j, .wall_ns = kap_clock_wall(ts->opts.clock) };
    kap_json_member_array(j, "receivers");
    kap_lock(&ts->lock);
    for (size_t i = 0; i < n; i++)
        add_topic(&r, topics[i]);
    for (size_t i = 0; i < r.ntopics; i++) {
        const struct kap_topic *t = r.topics[i];
        r.ev.topic = kap_sym_str(t->name);
        for (size_t k = 0; k < t->ninlines; k++)
            write_receiver(&r, t, t->inlines[k], "");
        for (size_t k = 0; k < t->ndefined; k++)
            write_receiver(&r, t, t->defined[k].handler, t->defined[k].spec.match);
    }
    kap_unlock(&ts->lock);
    kap_json_array_end(j);
    kap_json_member_bool(j, "reaches-somebody", r.reaches_somebody);
    kap_free(r.topics);
}
