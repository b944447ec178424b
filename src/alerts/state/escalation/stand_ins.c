/* Chooses the stand-ins for the server's critical problems, and sends the problems to them. stand_ins.h explains the
 * mechanism, and enum drawback the choice. */
#include "alerts/state/escalation/stand_ins.h"

#include "alerts/notify/destination.h"
#include "alerts/notify/service.h"
#include "alerts/state/events/rule.h"
#include "alerts/state/lifecycle/posted.h"
#include "alerts/state/table/due_notifications.h"
#include "alerts/state/topics/routing.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

#include <assert.h>

/* A stand-in counts as failed when its attempts have failed for this long. */
#define FAILING_NS (20 * KAP_S)
/* How long a new leader waits before it chooses for an earlier problem. After a start, the tasks and the load directory
 * have yet to add their handlers. */
#define LOADING_NS (10 * KAP_S)
/* The most stand-ins of one problem. A service that returns after an outage gets all messages that have waited. */
enum { STAND_INS_MAX = 3 };

/* --- The stand-ins that a row has --- */

bool kap_row_needs_stand_in(const struct kap_active_alert *o)
{
    return o->level == KAP_LEVEL_CRITICAL && !kap_topic_handler_at(o->topic, 0) &&
           kap_str_is(kap_sym_str(o->topic->name), KAP_TASK_ALERTS_TOPIC);
}

/* No ID of a handler has a colon. */
static bool is_stand_in_name(struct kap_str name)
{
    return !kap_is_contact(name) && memchr(name.p, ':', name.n);
}

static bool is_stand_in(const struct kap_nflog_entry *r)
{
    return r->destination.options && is_stand_in_name(kap_sym_str(r->handler));
}

/* Returns whether the stand-in has refused the open problem, or keeps failing to take it. */
static bool has_failed(const struct kap_nflog_entry *r, int64_t now_ns)
{
    if (kap_nflog_is_pending(r))
        return kap_nflog_is_open(r) && r->listed_result == KAP_RESULT_RETRYING && now_ns - r->queued_ns >= FAILING_NS;
    return r->result == KAP_RESULT_REFUSED && r->listed_result == KAP_RESULT_REFUSED;
}

static const struct kap_handler_type *find_type(const struct kap_topics *ts, const struct kap_nflog_entry *r)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    return kap_topics_find_type(ts, kap_destination_kind(r->destination.options, arena));
}

/* Returns the options of the handler's definition, or NULL if it is in a script. */
static const json_t *find_given_options(const struct kap_topic *t, const struct kap_handler *h)
{
    for (size_t i = 0; i < t->ndefined; i++)
        if (t->defined[i].handler == h)
            return t->defined[i].spec.options;
    return NULL;
}

struct kap_str kap_stand_in_get_name(struct kap_str id)
{
    const char *at = id.n ? memrchr(id.p, '@', id.n) : NULL;
    return at && is_stand_in_name(id) ? kap_strn(id.p, (size_t)(at - id.p)) : KAP_STR("");
}

const struct kap_sym *kap_stand_in_get_present_options(struct kap_topics *ts, struct kap_str name)
{
    const char *colon = name.n ? memrchr(name.p, ':', name.n) : NULL;
    const size_t n = colon ? (size_t)(colon - name.p) : 0;
    const struct kap_topic *t = colon ? kap_topics_find(ts, kap_strn(name.p, n)) : NULL;
    const struct kap_handler *h = t ? kap_topic_find_handler(t, kap_sym(kap_strn(colon + 1, name.n - n - 1))) : NULL;
    if (!h || h->type->deliver != KAP_DELIVER_NEWEST || h->type->escalates)
        return NULL;
    return kap_destination_pin(h, find_given_options(t, h)).options;
}

/* --- Choosing a stand-in --- */

/* The drawbacks of a candidate. The one with the smallest sum wins, so each reason outweighs all that precede it.
 * Equal candidates are ordered by their topics and IDs. */
enum drawback {
    /* The handler has a `match`, so it is not the general channel of its topic. */
    IS_SELECTIVE = 1 << 0,
    /* The handler is in a script, or is a schedule that no handler names. */
    IS_UNDEFINED = 1 << 1,
    /* The handler's options are templates, which may need tags that a problem lacks. */
    HAS_TEMPLATES = 1 << 2,
    /* The handler calls or pages, instead of sending a message. */
    PAGES = 1 << 3,
    /* The problem is about a handler of its kind. */
    HAS_FAULTY_KIND = 1 << 4,
    /* The problem is not about its topic or task. */
    IS_UNCONCERNED = 1 << 5,
    /* A stand-in of its kind has refused the problem. */
    HAS_REFUSING_KIND = 1 << 6,
    /* The handler is outside its hours, so the problem has to wait. */
    IS_OFF = 1 << 7,
};

/* A handler with its topic, or a schedule without them. */
struct candidate {
    const struct kap_topic *topic;
    const struct kap_handler *handler;
    /* The schedule that it pages, or an empty string. */
    struct kap_str schedule;
    unsigned drawbacks;
};

struct search {
    struct kap_topics *ts;
    int64_t now_ns;
    struct kap_arena *arena;
    /* The row of the problem, or NULL in a search for any problem. */
    const struct kap_active_alert *alert;
    /* The topics that the problem is about. */
    const struct kap_topic **concerned;
    size_t nconcerned;
    /* The handler and the schedule whose failure the problem reports. They may be NULL and empty. */
    const struct kap_handler *faulty_handler;
    struct kap_str faulty_schedule;
    struct candidate best;
    bool has_best;
};

/* Programs get every event, except for Alertmanager and the top of a site of cells. */
static bool reaches_people(const struct kap_handler *h)
{
    return h->type->deliver >= KAP_DELIVER_NEWEST && !h->type->forwards && !h->disabled;
}

static int compare_candidates(const struct candidate *a, const struct candidate *b)
{
    if (a->drawbacks != b->drawbacks)
        return a->drawbacks < b->drawbacks ? -1 : 1;
    if (!a->handler || !b->handler)
        return a->handler ? -1 : b->handler ? 1 : kap_str_cmp(a->schedule, b->schedule);
    const int order = kap_str_cmp(kap_sym_str(a->topic->name), kap_sym_str(b->topic->name));
    return order ? order : kap_str_cmp(a->handler->id, b->handler->id);
}

static bool can_page_schedule(const struct search *s, struct kap_str schedule)
{
    return !kap_str_eq(schedule, s->faulty_schedule) && !(s->alert && kap_escalation_find(s->alert, schedule)) &&
           s->ts->schedules.steps && kap_escalation_get_steps(s->ts, schedule, s->now_ns);
}

static bool is_service_enabled(struct kap_topics *ts, const struct kap_handler *h)
{
    struct kap_handler_env env;
    struct kap_error ignored;
    kap_topics_get_env(ts, h->type, &env);
    return kap_service_choose(h->type, h->options, &env, &ignored) == KAP_OK;
}

static void offer_candidate(struct search *s, const struct candidate *c)
{
    if (s->has_best && compare_candidates(c, &s->best) >= 0)
        return;
    if (c->handler && c->schedule.n == 0 ? !is_service_enabled(s->ts, c->handler) : !can_page_schedule(s, c->schedule))
        return;
    s->best = *c;
    s->has_best = true;
}

/* Compares the candidate with the stand-ins that have failed. Returns false if it has the address of one, or if a
 * message waits for its service already. */
static bool weigh_failures(const struct search *s, struct candidate *c)
{
    for (size_t i = 0; s->alert && i < s->alert->nflog_count; i++) {
        const struct kap_nflog_entry *r = &s->alert->nflog[i];
        if (!is_stand_in(r) || !has_failed(r, s->now_ns) || find_type(s->ts, r) != c->handler->type)
            continue;
        if (kap_nflog_is_pending(r) || r->destination.address == c->handler->destination.address)
            return false;
        c->drawbacks |= HAS_REFUSING_KIND;
    }
    return true;
}

static void offer_handlers(struct search *s, const struct kap_topic *t, unsigned drawbacks)
{
    const struct kap_handler *h, *faulty = s->faulty_handler;
    for (size_t i = 0; (h = kap_topic_handler_at(t, i)); i++) {
        if (!reaches_people(h) || (faulty && faulty->destination.address == h->destination.address))
            continue;
        const bool pages = h->type->escalates || h->type->deliver == KAP_DELIVER_INCIDENT || kap_handler_uses_phone(h);
        struct candidate c = { t, h, kap_handler_get_schedule(h), drawbacks };
        c.drawbacks |= h->match && !h->rules.is_fallback ? IS_SELECTIVE : 0;
        c.drawbacks |= i < t->ninlines ? IS_UNDEFINED : 0;
        c.drawbacks |= h->has_option_templates ? HAS_TEMPLATES : 0;
        c.drawbacks |= pages ? PAGES : 0;
        c.drawbacks |= faulty && faulty->type == h->type ? HAS_FAULTY_KIND : 0;
        c.drawbacks |= kap_handler_is_in_hours(h, s->now_ns) ? 0 : IS_OFF;
        if (weigh_failures(s, &c))
            offer_candidate(s, &c);
    }
}

struct schedule_names {
    struct kap_arena *arena;
    struct kap_strings all;
};

static void add_string(struct kap_strings *all, struct kap_str text, struct kap_arena *arena)
{
    all->v = KAP_ARENA_GROW(arena, all->v, all->n);
    all->v[all->n++] = kap_arena_str(arena, text);
}

static void add_schedule_name(void *ctx, struct kap_str name, struct kap_str id, enum kap_name_kind kind)
{
    struct schedule_names *names = ctx;
    if (kind == KAP_NAME_KIND_TEAM)
        add_string(&names->all, id, names->arena);
}

/* Senders can page a schedule that no handler names. The names are collected first, because names() holds the lock of
 * the schedules while it calls back. */
static void offer_schedules(struct search *s)
{
    struct schedule_names names = { s->arena };
    if (s->ts->schedules.names)
        s->ts->schedules.names(s->ts->schedules.ctx, add_schedule_name, &names);
    for (size_t i = 0; i < names.all.n; i++)
        offer_candidate(
            s, &(struct candidate){ .schedule = names.all.v[i], .drawbacks = IS_UNCONCERNED | PAGES | IS_UNDEFINED });
}

/* Returns whether the topic's handlers stand in for any problem. Those of replays and stopped tasks do not. */
static bool serves_site(const struct kap_topic *t)
{
    return t->ndefined || (kap_topic_is_anonymous(kap_sym_str(t->name)) && !t->is_closed);
}

/* Sets the best candidate of the search, and returns whether there is one. */
static bool find_best_candidate(struct search *s)
{
    void *t;
    for (size_t i = 0; i < s->nconcerned; i++)
        offer_handlers(s, s->concerned[i], 0);
    for (size_t i = 0; kap_map_next(s->ts->topics, &i, NULL, &t);)
        if (serves_site(t))
            offer_handlers(s, t, IS_UNCONCERNED);
    offer_schedules(s);
    return s->has_best;
}

bool kap_topics_describe_stand_in(struct kap_topics *ts, struct kap_buf *out)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct search s = { ts, kap_clock_wall(ts->opts.clock), arena };
    kap_lock(&ts->lock);
    const struct kap_topic *own = kap_topics_find(ts, KAP_STR(KAP_TASK_ALERTS_TOPIC));
    const bool has_one = !(own && kap_topic_handler_at(own, 0)) && find_best_candidate(&s);
    if (has_one && s.best.schedule.n)
        kap_buf_addf(out, "the schedule %.*s", KAP_STR_ARG(s.best.schedule));
    else if (has_one)
        kap_buf_addf(out, "the handler %s/%s", s.best.topic->name->s, s.best.handler->name->s);
    kap_unlock(&ts->lock);
    return has_one;
}

/* --- What a problem is about --- */

/* server/monitor/monitor.c sets the labels, and base/daemon/problem_kinds.h names them. */
static struct kap_str get_label(const struct kap_event *ev, const char *name)
{
    const struct kap_str *value = kap_tags_get(ev->tags, kap_sym_c(name));
    return value ? *value : KAP_STR("");
}

struct kap_str kap_stand_ins_get_task(struct kap_topics *ts, const struct kap_active_alert *o, struct kap_arena *arena)
{
    struct kap_event *ev = kap_row_decode_event(o, kap_row_get_representative(ts, o));
    const struct kap_str task = kap_arena_str(arena, get_label(ev, "task"));
    kap_event_unref(ev);
    return task;
}

struct kap_strings kap_stand_ins_list_task_topics(struct kap_topics *ts, struct kap_str task, struct kap_arena *arena)
{
    const struct kap_alert_table_driver *d = &ts->opts.driver;
    struct kap_strings topics = { 0 };
    struct kap_task_facts facts;
    struct kap_graph *g = d->get_task && d->get_task(d->ctx, task, &facts) ? d->get_graph(d->ctx, task) : NULL;
    for (size_t i = 0; g && i < g->n; i++) {
        const struct kap_graph_node *node = g->nodes[i];
        if (strcmp(node->type->kind, "alert") != 0)
            continue;
        add_string(&topics, kap_rule_get_topic(node), arena);
        add_string(&topics, kap_str(kap_arena_printf(arena, "main:%.*s:%s", KAP_STR_ARG(task), node->name)), arena);
        if (node->nhandlers && d->load_inlines && !kap_topics_has_handlers(ts, topics.v[topics.n - 1]))
            d->load_inlines(d->ctx, topics.v[topics.n - 1]);
    }
    kap_graph_unref(g);
    return topics;
}

static void add_concerned_topic(struct search *s, struct kap_str name)
{
    const struct kap_topic *t = kap_topics_find(s->ts, name);
    for (size_t i = 0; t && i < s->nconcerned; i++)
        if (s->concerned[i] == t)
            return;
    if (!t)
        return;
    s->concerned = KAP_ARENA_GROW(s->arena, s->concerned, s->nconcerned);
    s->concerned[s->nconcerned++] = t;
}

/* Sets the faulty handler and schedule of the search, and the topics concerned, with all that their alerts go on to. */
static void read_problem(struct search *s, struct kap_reconcile *v)
{
    const struct kap_event *ev = kap_reconcile_get_representative(v);
    const struct kap_handler *h;
    add_concerned_topic(s, get_label(ev, "of"));
    if (s->nconcerned)
        s->faulty_handler = kap_topic_find_handler(s->concerned[0], kap_sym(get_label(ev, "handler")));
    s->faulty_schedule = get_label(ev, "schedule");
    for (size_t i = 0; i < v->task_topics.n; i++)
        add_concerned_topic(s, v->task_topics.v[i]);
    for (size_t i = 0; i < s->nconcerned; i++) {
        if (s->concerned[i]->named)
            add_concerned_topic(s, kap_sym_str(s->concerned[i]->named));
        for (size_t k = 0; (h = kap_topic_handler_at(s->concerned[i], k)); k++) {
            const struct kap_strings targets = kap_handler_get_targets(h);
            for (size_t n = 0; n < targets.n; n++)
                add_concerned_topic(s, targets.v[n]);
        }
    }
}

/* --- Sending --- */

/* Sends the problem to the best candidate, if there is one that is within its hours. */
static void add_stand_in(struct kap_reconcile *v)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct search s = { v->ts, v->now_ns, arena, v->alert };
    read_problem(&s, v);
    if (!find_best_candidate(&s) || s.best.drawbacks & IS_OFF)
        return;
    if (s.best.schedule.n) {
        (void)kap_escalation_add(v->alert, kap_sym(s.best.schedule));
        return;
    }
    const struct kap_handler *h = s.best.handler;
    assert(h);
    const struct kap_sym *name = kap_sym_c(kap_arena_printf(arena, "%s:%s", s.best.topic->name->s, h->name->s));
    const struct kap_destination to = kap_destination_pin(h, find_given_options(s.best.topic, h));
    struct kap_nflog_entry *r = kap_nflog_find(v->alert, name, to.address);
    kap_due_send(v, r ? r : kap_nflog_add(v->alert, name, to), NULL, NULL);
}

/* Returns whether a stand-in is sent the problem again, because it may lack it or its service has been corrected. */
static bool is_due_again(const struct kap_reconcile *v, const struct kap_nflog_entry *r)
{
    if (kap_nflog_is_pending(r))
        return false;
    if (!has_failed(r, v->now_ns))
        return kap_nflog_is_uncertain(r);
    const struct kap_handler_type *type = find_type(v->ts, r);
    return type && kap_service_get_retry_time(type) > r->queued_ns;
}

void kap_stand_ins_reconcile(struct kap_reconcile *v)
{
    struct kap_active_alert *o = v->alert;
    size_t nworking = 0, nfailed = 0;
    bool has_arrived = false;
    if (!kap_row_needs_stand_in(o) || !kap_event_is_posted(kap_reconcile_get_representative(v)))
        return;
    const bool is_muted = kap_reconcile_get_mutes(v);
    for (size_t i = 0; i < o->nflog_count; i++) {
        struct kap_nflog_entry *r = &o->nflog[i];
        if (!is_stand_in(r))
            continue;
        if (!is_muted && is_due_again(v, r))
            kap_due_send(v, r, NULL, NULL);
        nfailed += has_failed(r, v->now_ns);
        nworking += kap_nflog_is_open(r) && !has_failed(r, v->now_ns);
        has_arrived |= kap_nflog_is_open(r) && r->result == KAP_RESULT_SENT && !kap_nflog_is_uncertain(r);
    }
    for (size_t i = 0; i < o->nescalations; i++) {
        nfailed += o->escalations[i].reached_nobody;
        nworking += !o->escalations[i].reached_nobody;
    }
    const int64_t leads_since_ns = v->ts->table.inherited_until_ns;
    const bool is_loading = kap_alert_timestamps_latest(&o->timestamps) < leads_since_ns &&
                            v->now_ns < leads_since_ns + LOADING_NS;
    if (!is_muted && !is_loading && nworking == 0 && nfailed < STAND_INS_MAX)
        add_stand_in(v);
    if (!has_arrived) /* Changes in other topics set no timer of this row. */
        kap_reconcile_again(v, v->now_ns + KAP_ROW_POLL_NS);
}
