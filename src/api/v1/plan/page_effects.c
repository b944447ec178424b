/* Implements page_effects.h. Hours, shifts and recurring silences make a route depend on the time. So each route is
 * predicted for a fixed series of *sample times* in the coming weeks, and not for the moment of the request. To keep
 * that cheap, alerts that match the same definitions form a *class*, of which only the first is routed. */
#include "api/v1/plan/page_effects.h"

#include "alerts/state/lifecycle/evaluators.h"
#include "alerts/state/topics/predicted_route.h"
#include "api/v1/plan/alert_entries.h"
#include "api/v1/plan/past_alerts.h"
#include "base/containers/map.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "oncall/draft.h"

#include <assert.h>

/* The sample times begin after the next midnight in UTC. The first week has one in each half hour, which covers all
 * hours and windows. Seven more weeks have one every seven hours, which covers the later shifts. */
#define FIRST_SAMPLE_NS (15 * KAP_MINUTE)
#define DENSE_STEP_NS (30 * KAP_MINUTE)
#define SPARSE_STEP_NS (7 * KAP_HOUR)
#define DAY_NS (24 * KAP_HOUR)
#define WEEK_NS (7 * DAY_NS)
enum { SAMPLED_WEEKS = 8 };
/* The most alerts that the response names for one effect, and the most handlers that one message names. */
enum { NAMED_ALERTS_MAX = 100, NAMED_HANDLERS_MAX = 5 };

/* How far an alert gets, in increasing order. */
enum reach {
    /* No handler is notified, or only a log. */
    REACHES_NOBODY,
    /* A message is sent that wakes nobody by itself, as to a chat or a webhook. */
    REACHES_CHANNEL,
    /* A person's contact, a phone or an incident service is notified. */
    REACHES_PAGER,
};

/* A loss or a gain of reach that the alerts of a class have at some sample times. */
struct effect {
    /* The number of these times, and the first of them. */
    size_t ntimes;
    int64_t first_ns;
    /* The higher of the two reaches at that time, and what makes the difference. */
    enum reach reach;
    const char *cause;
};

/* The alerts that have the same routes in both sites. */
struct class
{
    const struct kap_alert_entry *entry;
    const struct kap_event **alerts;
    size_t n;
    /* The first alert as it is raised in each site. The class owns the tags. */
    struct kap_event raised[KAP_PLAN_SIDES];
    bool depends_on_time;
    /* The numbers of sample times at which the class was routed, and at which it reached somebody before the change. */
    size_t ntimes, nreaching;
    /* At some time the class pages nobody after the change. */
    bool is_quiet;
    /* The names of the edited handlers that match the class before the change, as the keys of an owned object. */
    json_t *edited_handlers;
    struct effect lost, gained;
};

struct plan {
    struct kap_draft_site *sites[KAP_PLAN_SIDES];
    struct kap_alert_entries *entries;
    /* The sections that the changes list in "configures". */
    struct kap_strings configured;
    /* The classes by the keys of their routes. They and their texts are in the arena. */
    struct kap_map *classes;
    struct kap_arena *arena;
    /* The keys of this JSON object say what the plan cannot know. */
    json_t *unknown;
    /* The set of the tasks that have had a critical alert, or any alert of a Prometheus rule. */
    struct kap_map *tried_tasks;
    /* The other tasks that lose their pages, as an object like the alerts of a group (add_to_group()). */
    json_t *untried_losses;
    /* The names of the edited handlers that match any class after the change, as the keys of an object. */
    json_t *used_handlers;
    /* If inhibitions change, this is the same plan without any, and otherwise NULL. Its losses count too,
     * because an alert that is muted on both sides shows none. */
    struct plan *uninhibited;
};

/* --- Routing one alert --- */

static enum reach get_reach(const struct kap_handler *h)
{
    static const char *const phone_kinds[] = { "twilio", "pushover", "ntfy" };
    if (h->type->internal || strcmp(h->type->kind, "log") == 0)
        return REACHES_NOBODY;
    bool pages = h->type->escalates || h->type->deliver == KAP_DELIVER_INCIDENT ||
                 h->rules.deliver == KAP_DELIVER_INCIDENT;
    for (size_t i = 0; i < KAP_COUNT(phone_kinds); i++)
        pages |= strcmp(h->type->kind, phone_kinds[i]) == 0;
    return pages ? REACHES_PAGER : REACHES_CHANNEL;
}

/* The result of routing an alert through one site. */
struct routing {
    struct plan *plan;
    const struct kap_draft_site *site;
    enum reach reach;
    /* A JSON object that receives {"reach", "notified", "detail"} for each handler by "TOPIC/ID", or NULL. */
    json_t *receivers;
};

/* A schedule whose calendar has not been read is assumed to have somebody on call. */
static bool is_notified(const struct routing *routing, const struct kap_predicted_receiver *r)
{
    if (!r->lacks_people)
        return r->is_notified;
    const struct kap_str schedule = *(const struct kap_str *)r->handler->options;
    if (!kap_oncall_draft_lacks_calendar(routing->site->oncall, schedule))
        return false;
    KAP_AUTO_FREE char *text = kap_asprintf("who is on call in the schedule %.*s, whose calendar has not been read yet",
                                            KAP_STR_ARG(schedule));
    json_object_set_new(routing->plan->unknown, text, json_true());
    return true;
}

static void add_receiver(void *ctx, const struct kap_predicted_receiver *r)
{
    struct routing *routing = ctx;
    const bool notified = is_notified(routing, r);
    const enum reach reach = notified ? get_reach(r->handler) : REACHES_NOBODY;
    routing->reach = KAP_MAX(routing->reach, reach);
    if (!routing->receivers)
        return;
    KAP_AUTO_FREE char *name = kap_asprintf("%.*s/%.*s", KAP_STR_ARG(r->topic), KAP_STR_ARG(r->handler->id));
    json_object_set_new(routing->receivers, name,
                        json_pack("{s:i, s:b, s:o}", "reach", (int)reach, "notified", notified, "detail",
                                  kap_json_tree_str(r->detail)));
}

/* Returns the query for an alert in one site. It borrows `*ev`, which is from kap_alert_entry_make_event(). */
static struct kap_route_query make_query(const struct plan *p, const struct kap_entry_side *entry,
                                         const struct kap_event *ev, int64_t wall_ns)
{
    return (struct kap_route_query){
        ev, entry->topics, entry->ntopics, wall_ns, .follows_aggregates = true, .assumed_sections = p->configured
    };
}

/* Returns how far the class gets in one site at that time. `receivers` is as in struct routing. */
static enum reach route_class(struct plan *p, const struct class *c, enum kap_plan_side side, int64_t wall_ns,
                              json_t *receivers)
{
    struct routing routing = { p, p->sites[side], REACHES_NOBODY, receivers };
    struct kap_route_query query = make_query(p, &c->entry->sides[side], &c->raised[side], wall_ns);
    query.wants_details = receivers != NULL;
    query.fn = add_receiver;
    query.ctx = &routing;
    kap_topics_predict_route(p->sites[side]->topics, &query);
    return routing.reach;
}

/* --- Comparing the two sites --- */

static void classify_alert(struct plan *p, const struct kap_event *alert, const struct kap_alert_entry *entry,
                           int64_t wall_ns)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    bool depends_on_time = false;
    if (entry->evaluator.n)
        kap_map_put(p->tried_tasks, entry->evaluator, p);
    if (entry->sides[KAP_PLAN_BEFORE].ntopics + entry->sides[KAP_PLAN_AFTER].ntopics == 0)
        return;
    if (alert->level == KAP_LEVEL_CRITICAL || entry->sides[KAP_PLAN_BEFORE].rule)
        kap_map_put(p->tried_tasks, alert->task, p);
    const struct kap_event raised[KAP_PLAN_SIDES] = { kap_alert_entry_make_event(entry, KAP_PLAN_BEFORE, alert),
                                                      kap_alert_entry_make_event(entry, KAP_PLAN_AFTER, alert) };
    kap_buf_addc(&key, raised[KAP_PLAN_BEFORE].level == KAP_LEVEL_INFO ? 'i' : 'w');
    if (entry->is_edited)
        kap_buf_add(&key, alert->task);
    for (enum kap_plan_side side = 0; side < KAP_PLAN_SIDES; side++) {
        const struct kap_route_query query = make_query(p, &entry->sides[side], &raised[side], wall_ns);
        kap_buf_addf(&key, "|%s|", entry->sides[side].absence ? entry->sides[side].absence : "");
        depends_on_time |= kap_topics_make_route_key(p->sites[side]->topics, &query, &key);
    }
    struct class *c = kap_map_get(p->classes, kap_buf_str(&key));
    if (!c) {
        c = KAP_ARENA_NEW(p->arena, struct class);
        *c = (struct class){ entry, .depends_on_time = depends_on_time, .edited_handlers = json_object() };
        memcpy(c->raised, raised, sizeof raised);
        kap_map_put(p->classes, kap_buf_str(&key), c);
    } else {
        kap_tags_unref(raised[KAP_PLAN_BEFORE].tags);
        kap_tags_unref(raised[KAP_PLAN_AFTER].tags);
    }
    c->alerts = KAP_ARENA_GROW(p->arena, c->alerts, c->n);
    c->alerts[c->n++] = alert;
}

/* Appends what has become of a handler that was notified before the change. `now` is its result after the change, or
 * NULL if it is no longer on the route. */
static void explain_lost_handler(const struct plan *p, const char *name, const json_t *now, struct kap_buf *out)
{
    if (now)
        kap_buf_addf(out, "%s is not notified: %s", name, kap_json_get_cstr(now, "detail"));
    else if (json_is_null(kap_plan_find_change(p->sites[KAP_PLAN_AFTER]->changes, "handlers", kap_str(name))))
        kap_buf_addf(out, "%s is removed", name);
    else
        kap_buf_addf(out, "%s is no longer on the route", name);
}

/* Returns a text about the handlers that give the class its higher reach on one side at that time. */
static const char *find_cause(struct plan *p, const struct class *c, enum kap_plan_side higher, int64_t wall_ns)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    json_auto_t *notified = json_object(), *after = json_object();
    const enum reach reach = route_class(p, c, higher, wall_ns, notified);
    (void)route_class(p, c, KAP_PLAN_AFTER, wall_ns, after);
    if (higher == KAP_PLAN_BEFORE && c->entry->sides[KAP_PLAN_AFTER].absence)
        return c->entry->sides[KAP_PLAN_AFTER].absence;
    const char *name;
    const json_t *r;
    size_t n = 0;
    json_object_foreach(notified, name, r)
    {
        if (kap_json_get_int(r, "reach") != reach || n++ >= NAMED_HANDLERS_MAX)
            continue;
        const json_t *now = json_object_get(after, name);
        kap_buf_adds(&text, text.n ? "; " : "");
        if (higher == KAP_PLAN_AFTER)
            kap_buf_addf(&text, "%s is notified", name);
        else if (json_is_true(json_object_get(now, "notified")))
            kap_buf_addf(&text, "%s is of another kind", name);
        else
            explain_lost_handler(p, name, now, &text);
    }
    assert(n > 0);
    return kap_arena_strdup(p->arena, text.p);
}

/* Counts a sample time at which the class gets further on the side `higher`. */
static void record_effect(struct plan *p, struct class *c, enum kap_plan_side higher, enum reach reach, int64_t wall_ns)
{
    struct effect *e = higher == KAP_PLAN_BEFORE ? &c->lost : &c->gained;
    if (reach > e->reach)
        *e = (struct effect){ 0, wall_ns, reach, find_cause(p, c, higher, wall_ns) };
    e->ntimes += reach == e->reach;
}

/* An alert with the level INFO needs nobody's attention, so only a page of it can be lost. */
static void compare_sites(struct plan *p, struct class *c, int64_t wall_ns)
{
    const enum reach before = route_class(p, c, KAP_PLAN_BEFORE, wall_ns, NULL),
                     after = route_class(p, c, KAP_PLAN_AFTER, wall_ns, NULL);
    c->ntimes++;
    c->is_quiet |= after != REACHES_PAGER;
    c->nreaching += before != REACHES_NOBODY;
    if (after < before && (before == REACHES_PAGER || c->raised[KAP_PLAN_BEFORE].level > KAP_LEVEL_INFO))
        record_effect(p, c, KAP_PLAN_BEFORE, before, wall_ns);
    else if (after > before && after == REACHES_PAGER)
        record_effect(p, c, KAP_PLAN_AFTER, after, wall_ns);
}

/* The time is in the outer loop, because a site caches the people of each schedule until the next shift. */
static void compare_at_sample_times(struct plan *p, int64_t first_ns)
{
    void *c;
    for (int64_t at_ns = first_ns; at_ns < first_ns + SAMPLED_WEEKS * WEEK_NS;
         at_ns += at_ns < first_ns + WEEK_NS ? DENSE_STEP_NS : SPARSE_STEP_NS)
        for (size_t i = 0; kap_map_next(p->classes, &i, NULL, &c);)
            if (at_ns == first_ns || ((struct class *)c)->depends_on_time)
                compare_sites(p, c, at_ns);
}

/* --- Handlers that lose all their alerts, as through a mistyped match --- */

struct handler_search {
    const json_t *changes;
    json_t *names;
};

static void add_edited_handler(void *ctx, const struct kap_predicted_receiver *r)
{
    const struct handler_search *search = ctx;
    if (!r->is_matching)
        return;
    KAP_AUTO_FREE char *name = kap_asprintf("%.*s/%.*s", KAP_STR_ARG(r->topic), KAP_STR_ARG(r->handler->id));
    if (json_is_object(kap_plan_find_change(search->changes, "handlers", kap_str(name))))
        json_object_set_new(search->names, name, json_true());
}

/* Fills in `edited_handlers` of the class, and adds to `used_handlers` of the plan. */
static void find_edited_handlers(struct plan *p, struct class *c, int64_t wall_ns)
{
    for (enum kap_plan_side side = 0; side < KAP_PLAN_SIDES; side++) {
        struct handler_search search = { p->sites[side]->changes,
                                         side == KAP_PLAN_BEFORE ? c->edited_handlers : p->used_handlers };
        struct kap_route_query query = make_query(p, &c->entry->sides[side], &c->raised[side], wall_ns);
        query.fn = add_edited_handler;
        query.ctx = &search;
        kap_topics_predict_route(p->sites[side]->topics, &query);
    }
}

/* Returns the name of an edited handler that matches the class before the change and nothing afterwards, or NULL. */
static const char *find_abandoned_handler(const struct plan *p, const struct class *c)
{
    for (void *it = json_object_iter(c->edited_handlers); it; it = json_object_iter_next(c->edited_handlers, it))
        if (!json_object_get(p->used_handlers, json_object_iter_key(it)))
            return json_object_iter_key(it);
    return NULL;
}

/* --- Rules that have not fired --- */

/* Records whether the handlers on a route could page for an alert or pass it on, regardless of their conditions. */
struct possibilities {
    bool has_pager;
    /* A handler passes some alerts on to topics that were not visited. */
    bool leads_further;
};

static void add_possibility(void *ctx, const struct kap_predicted_receiver *r)
{
    struct possibilities *found = ctx;
    found->has_pager |= get_reach(r->handler) == REACHES_PAGER;
    found->leads_further |= r->handler->type->internal && !r->is_notified;
}

/* Adds an alert with only the labels that a Prometheus rule itself sets. It stands for those that have not occurred. */
static void add_sample_alert(struct plan *p, const struct kap_alert_entry *entry, const struct kap_event *any)
{
    struct kap_event *sample = KAP_ARENA_NEW(p->arena, struct kap_event);
    *sample = kap_event_borrow(any);
    sample->tags = kap_tags_empty;
    sample->id = kap_str(kap_arena_printf(p->arena, "any alert of the task %.*s", KAP_STR_ARG(any->task)));
    const struct kap_event raised = kap_alert_entry_make_event(entry, KAP_PLAN_BEFORE, sample);
    sample->level = raised.level;
    kap_tags_unref(raised.tags);
    classify_alert(p, sample, entry, kap_clock_wall(p->sites[KAP_PLAN_BEFORE]->api->clock));
}

/* The tags of an alert that has not occurred are unknown. Its page is still lost if the edit takes it away from all
 * handlers that page. */
static void compare_untried_rule(void *ctx, const struct kap_alert_entry *entry, const struct kap_event *any)
{
    struct plan *p = ctx;
    struct possibilities sides[KAP_PLAN_SIDES] = { 0 };
    if (kap_map_get(p->tried_tasks, any->task))
        return;
    if (entry->sides[KAP_PLAN_BEFORE].rule) {
        add_sample_alert(p, entry, any);
        return;
    }
    for (enum kap_plan_side side = 0; side < KAP_PLAN_SIDES; side++) {
        const struct kap_event ev = kap_alert_entry_make_event(entry, side, any);
        struct kap_route_query query = make_query(p, &entry->sides[side], &ev,
                                                  kap_clock_wall(p->sites[side]->api->clock));
        query.wants_details = true;
        query.fn = add_possibility;
        query.ctx = &sides[side];
        kap_topics_predict_route(p->sites[side]->topics, &query);
        kap_tags_unref(ev.tags);
    }
    if (!sides[KAP_PLAN_BEFORE].has_pager || sides[KAP_PLAN_AFTER].has_pager || sides[KAP_PLAN_AFTER].leads_further)
        return;
    KAP_AUTO_FREE char *id = kap_asprintf("any alert of the task %.*s", KAP_STR_ARG(any->task));
    json_object_set_new_nocheck(p->untried_losses, id, json_integer(any->level));
}

/* --- The response --- */

/* Adds the alerts of a class to the group for their effect. `groups` has the groups by their messages. Until
 * list_groups(), a group has its alerts in an object by their IDs. */
static void add_to_group(json_t *groups, const struct class *c, const struct effect *e, const char *verb)
{
    KAP_AUTO_BUF struct kap_buf message = { 0 };
    kap_buf_adds(&message, verb);
    if (e->ntimes < c->ntimes) {
        kap_buf_adds(&message, " at some times, such as ");
        kap_time_format(&message, e->first_ns, KAP_STR("Mon Jan 2 15:04 UTC"));
    }
    kap_buf_addf(&message, ": %s", e->cause);
    json_t *alerts = json_object_get(groups, message.p);
    if (!alerts)
        json_object_set_new_nocheck(groups, message.p, alerts = json_object());
    for (size_t i = 0; i < c->n; i++) {
        const struct kap_event *ev = c->alerts[i];
        const json_t *known = json_object_getn(alerts, ev->id.p, ev->id.n);
        if (json_integer_value(known) < ev->level)
            json_object_setn_new_nocheck(alerts, ev->id.p, ev->id.n, json_integer(ev->level));
    }
}

/* Appends the groups to `list` as the API shows them. `blocks_apply` says that their alerts lose their last person or
 * incident service although their rules stay. */
static void list_groups(json_t *groups, bool blocks_apply, json_t *list)
{
    json_t *alerts;
    const char *message;
    json_object_foreach(groups, message, alerts)
    {
        json_t *named = json_array();
        const size_t n = json_object_size(alerts);
        for (void *it = json_object_iter(alerts); it && json_array_size(named) < NAMED_ALERTS_MAX;
             it = json_object_iter_next(alerts, it)) {
            const enum kap_level level = (enum kap_level)json_integer_value(json_object_iter_value(it));
            json_array_append_new(named,
                                  json_pack("{s:o, s:s}", "id", kap_json_tree_str(kap_str(json_object_iter_key(it))),
                                            "level", kap_level_name(level)));
        }
        KAP_AUTO_FREE char *text = kap_asprintf("%zu alert%s would %s", n, n == 1 ? "" : "s", message);
        json_array_append_new(list, json_pack("{s:o, s:I, s:o, s:b}", "message", kap_json_tree_str(kap_str(text)),
                                              "count", (json_int_t)n, "alerts", named, "blocks-apply", blocks_apply));
    }
}

/* Adds the plan's classes to the three sets of groups, as in add_to_group(). */
static void group_classes(const struct plan *p, json_t *blocking, json_t *lost, json_t *gained)
{
    void *value;
    for (size_t i = 0; kap_map_next(p->classes, &i, NULL, &value);) {
        const struct class *c = value;
        if (c->lost.ntimes)
            add_to_group(c->lost.reach == REACHES_PAGER && !c->entry->is_rule_gone ? blocking : lost, c, &c->lost,
                         c->lost.reach == REACHES_PAGER ? "no longer page" : "no longer notify anybody");
        const char *abandoned = c->lost.ntimes ? NULL : find_abandoned_handler(p, c);
        if (abandoned)
            add_to_group(lost, c, &(struct effect){ c->ntimes, .cause = abandoned },
                         "leave an edited handler, which then matches no known alert");
        if (c->gained.ntimes)
            add_to_group(gained, c, &c->gained, "newly page");
        if (c->entry->is_edited && c->nreaching && !c->lost.ntimes)
            json_object_set_new(p->unknown,
                                kap_arena_printf(p->arena,
                                                 "whether the edited task %.*s still fires, and with the same tags",
                                                 KAP_STR_ARG(c->alerts[0]->task)),
                                json_true());
    }
}

static json_t *make_response(const struct plan *p, const struct kap_past_alerts *alerts)
{
    json_auto_t *blocking = json_object(), *lost = json_object(), *gained = json_object();
    json_t *unknown = json_array(), *lost_list = json_array(), *gained_list = json_array();
    group_classes(p, blocking, lost, gained);
    if (p->uninhibited)
        group_classes(p->uninhibited, blocking, lost, gained);
    if (json_object_size(p->untried_losses))
        json_object_set(blocking, "no longer page: no handler that pages is on the new route", p->untried_losses);
    if (alerts->is_cut)
        json_object_set_new(p->unknown, "the effect on older alerts, because the history has too many", json_true());
    for (void *it = json_object_iter(p->unknown); it; it = json_object_iter_next(p->unknown, it))
        json_array_append_new(unknown, json_string(json_object_iter_key(it)));
    list_groups(blocking, true, lost_list);
    list_groups(lost, false, lost_list);
    list_groups(gained, false, gained_list);
    json_t *response = json_pack("{s:I, s:o, s:o, s:o}", "examined", (json_int_t)alerts->n, "lost", lost_list, "gained",
                                 gained_list, "unknown", unknown);
    kap_json_set_time(response, "since", alerts->since_ns);
    return response;
}

static struct kap_strings read_configured_sections(const json_t *changes, struct kap_arena *arena)
{
    const json_t *list = json_object_get(changes, "configures");
    struct kap_str *names = KAP_ARENA_ARRAY(arena, struct kap_str, json_array_size(list) + 1);
    for (size_t i = 0; i < json_array_size(list); i++)
        names[i] = kap_json_text(json_array_get(list, i));
    return (struct kap_strings){ .v = names, .n = json_array_size(list) };
}

/* Returns a new array with the changed tasks whose open alerts a Prometheus also posts, whatever becomes of them. */
static json_t *list_tasks_with_posts(const struct kap_api *api, const json_t *changes)
{
    struct kap_map *tasks = kap_map_new();
    json_t *list = json_array();
    struct kap_str id;
    if (json_object_size(json_object_get(changes, "tasks")))
        kap_topics_list_tasks_with_posts(api->topics, tasks);
    for (size_t i = 0; kap_map_next(tasks, &i, &id, NULL);)
        if (kap_plan_find_change(changes, "tasks", id))
            json_array_append_new(list, kap_json_tree_str(id));
    kap_map_free(tasks);
    return list;
}

/* --- The plan --- */

/* Creates the two sites, in which the `nopen` events are open. The caller calls finish_plan(). */
static void begin_plan(struct plan *p, const struct kap_api *api, json_t *changes, const struct kap_event *open,
                       size_t nopen, bool is_for_reader)
{
    *p = (struct plan){ .classes = kap_map_new(),
                        .arena = kap_arena_new(),
                        .unknown = json_object(),
                        .tried_tasks = kap_map_new(),
                        .untried_losses = json_object(),
                        .used_handlers = json_object() };
    p->configured = read_configured_sections(changes, p->arena);
    for (enum kap_plan_side side = 0; side < KAP_PLAN_SIDES; side++)
        p->sites[side] = kap_draft_site_new(api, changes, side, open, nopen);
    p->entries = kap_alert_entries_new(p->sites, is_for_reader);
}

static void finish_plan(struct plan *p)
{
    void *value;
    for (size_t i = 0; kap_map_next(p->classes, &i, NULL, &value);) {
        struct class *c = value;
        json_decref(c->edited_handlers);
        for (enum kap_plan_side side = 0; side < KAP_PLAN_SIDES; side++)
            kap_tags_unref(c->raised[side].tags);
    }
    kap_map_free(p->classes);
    kap_alert_entries_free(p->entries);
    for (enum kap_plan_side side = 0; side < KAP_PLAN_SIDES; side++)
        kap_draft_site_free(p->sites[side]);
    kap_map_free(p->tried_tasks);
    json_decref(p->untried_losses);
    json_decref(p->used_handlers);
    json_decref(p->unknown);
    kap_arena_free(p->arena);
}

/* Routes the alerts, and the rules that have not fired, through both sites. */
static void compare_alerts(struct plan *p, const struct kap_past_alerts *alerts)
{
    const struct kap_draft_site *after = p->sites[KAP_PLAN_AFTER];
    const int64_t now_ns = kap_clock_wall(after->api->clock);
    void *c;
    /* A short silence is usually added during an outage, when the comparison would take longest. */
    for (size_t i = 0; after->is_changed && i < alerts->n; i++) {
        const struct kap_event *alert = &alerts->v[i];
        const struct kap_alert_entry *left = i < alerts->nopen ? kap_alert_entries_find_left_behind(p->entries, alert)
                                                               : NULL;
        classify_alert(p, alert, kap_alert_entries_find(p->entries, alert), now_ns);
        if (left)
            classify_alert(p, alert, left, now_ns);
    }
    kap_alert_entries_each_affected(p->entries, compare_untried_rule, p);
    compare_at_sample_times(p, (now_ns / DAY_NS + 1) * DAY_NS + FIRST_SAMPLE_NS);
    for (size_t i = 0; json_object_get(after->changes, "handlers") && kap_map_next(p->classes, &i, NULL, &c);)
        find_edited_handlers(p, c, now_ns);
}

/* The events with which a plan tries the inhibitions that change. The list owns their tags. */
struct sources {
    struct kap_event *v;
    size_t n, cap;
    /* The set of their event IDs. */
    struct kap_map *ids;
};

/* Adds the event and takes over its tags, unless the list has its alert. */
static void add_source(struct sources *list, struct kap_event ev)
{
    if (kap_map_put(list->ids, ev.id, list)) {
        kap_tags_unref(ev.tags);
        return;
    }
    KAP_GROW(list->v, list->cap, list->n + 1);
    list->v[list->n++] = ev;
}

/* Adds the alerts that do not always page in `trial`, which is a plan without inhibitions. Muting a page while another
 * alert pages is the purpose of an inhibition. But if its source wakes nobody, the outage has no page at all. */
static void add_quiet_sources(struct sources *list, const struct plan *trial)
{
    void *value;
    for (size_t i = 0; kap_map_next(trial->classes, &i, NULL, &value);) {
        const struct class *c = value;
        for (size_t k = 0; c->is_quiet && k < c->n; k++) {
            const struct kap_alert_entry *entry = kap_alert_entries_find(trial->entries, c->alerts[k]);
            const struct kap_entry_side *after = &entry->sides[KAP_PLAN_AFTER];
            if (after->ntopics == 0)
                continue;
            struct kap_event ev = kap_alert_entry_make_event(entry, KAP_PLAN_AFTER, c->alerts[k]);
            ev.topic = after->topics[after->ntopics - 1];
            add_source(list, ev);
        }
    }
}

/* Like begin_plan(), with the open alerts and those that page nobody as the sources of inhibitions. */
static void begin_plan_with_sources(struct plan *p, const struct kap_api *api, json_t *changes,
                                    const struct kap_past_alerts *alerts, bool is_for_reader)
{
    struct sources list = { .ids = kap_map_new() };
    struct plan *uninhibited = KAP_NEW(struct plan);
    for (size_t i = 0; i < alerts->nopen; i++) {
        kap_map_put(list.ids, alerts->v[i].id, &list);
        KAP_GROW(list.v, list.cap, list.n + 1);
        list.v[list.n] = kap_event_borrow(&alerts->v[i]);
        list.v[list.n++].tags = kap_tags_ref(alerts->v[i].tags);
    }
    begin_plan(uninhibited, api, changes, NULL, 0, is_for_reader);
    compare_alerts(uninhibited, alerts);
    add_quiet_sources(&list, uninhibited);
    begin_plan(p, api, changes, list.v, list.n, is_for_reader);
    for (size_t i = 0; i < list.n; i++)
        kap_tags_unref(list.v[i].tags);
    kap_free(list.v);
    kap_map_free(list.ids);
    p->uninhibited = uninhibited;
}

json_t *kap_plan_find_page_effects(const struct kap_api *api, json_t *changes, bool is_for_reader)
{
    struct kap_past_alerts alerts;
    struct plan p;
    kap_past_alerts_collect(api, &alerts);
    if (json_object_size(json_object_get(changes, "inhibitions")))
        begin_plan_with_sources(&p, api, changes, &alerts, is_for_reader);
    else
        begin_plan(&p, api, changes, NULL, 0, is_for_reader);
    compare_alerts(&p, &alerts);
    json_t *response = make_response(&p, &alerts);
    json_object_set_new(response, "also-posted", list_tasks_with_posts(api, changes));
    if (p.uninhibited)
        finish_plan(p.uninhibited);
    kap_free(p.uninhibited);
    finish_plan(&p);
    kap_past_alerts_done(&alerts);
    return response;
}
