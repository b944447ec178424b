/* Implements past_alerts.h. It collects the alerts from the changes of their levels, and then assigns the deliveries
 * and the acknowledgements to them. Those name an alert only by its topic, its event ID and a time. */
#include "api/console/incidents/past_alerts.h"

#include "alerts/notify/destination.h"
#include "alerts/state/events/identity.h"
#include "alerts/state/listing/listed_event.h"
#include "alerts/state/topics/routing.h"
#include "api/console/incidents/page_finder.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "history/history.h"

#include <stdlib.h>

/* The most alerts that are read, and how many with the same event ID are searched for the right topic. */
enum { ALERTS_MAX = 500000, LOOK_BACK = 256 };
/* Changes are read from this long before the range, because the data's times may be ahead of the clock. */
#define MARGIN_NS KAP_HOUR

/* The alerts that share an event ID. Once all are collected, they are sorted by their beginning. */
struct namesakes {
    struct past_alert **v;
    size_t n;
};

struct reader {
    const struct past_alerts_query *query;
    struct kap_arena *arena;
    /* Maps the key of make_key() to its struct past_alert, and an event ID to its struct namesakes. */
    struct kap_map *by_key, *by_id;
    /* Maps a name to its only copy in the arena. */
    struct kap_map *names;
    struct kap_buf key;
    const struct kap_sym *team_tag;
    struct kap_page_finder *finder;
};

static struct kap_str keep_name(const struct reader *r, struct kap_str name)
{
    struct kap_str *kept = kap_map_get(r->names, name);
    if (!kept) {
        kept = KAP_ARENA_NEW(r->arena, struct kap_str);
        *kept = kap_arena_str(r->arena, name);
        (void)kap_map_put(r->names, name, kept);
    }
    return *kept;
}

/* An alert for a team may be in both the team's topic and that of its schedule. This makes them one. */
static struct kap_str strip_schedule_prefix(struct kap_str topic)
{
    const struct kap_str schedule = kap_topic_get_schedule(topic);
    return schedule.n ? schedule : topic;
}

static struct kap_str get_team_of_topic(struct kap_str topic)
{
    return kap_topic_is_anonymous(topic) ? KAP_STR("") : strip_schedule_prefix(topic);
}

/* --- Collecting the alerts --- */

static struct kap_str make_key(struct reader *r, const struct kap_listed_alert *a, struct kap_str topic)
{
    kap_buf_reset(&r->key);
    kap_buf_addn(&r->key, &a->open_ns, sizeof a->open_ns);
    kap_buf_add(&r->key, topic);
    kap_buf_addc(&r->key, '\0');
    kap_buf_add(&r->key, a->id);
    return kap_buf_str(&r->key);
}

static struct past_alert *ensure_alert(struct reader *r, const struct kap_listed_alert *a)
{
    const struct kap_str topic = strip_schedule_prefix(kap_sym_str(a->topics[0])), key = make_key(r, a, topic);
    struct past_alert *alert = kap_map_get(r->by_key, key);
    if (alert)
        return alert;
    alert = KAP_ARENA_NEW(r->arena, struct past_alert);
    *alert = (struct past_alert){ .topic = keep_name(r, topic),
                                  .begun_ns = a->open_ns,
                                  .ended_ns = INT64_MAX,
                                  .opened_at_ns = a->open_ns,
                                  .closed_at_ns = INT64_MAX,
                                  .notified_ns = INT64_MAX,
                                  .paged_ns = INT64_MAX,
                                  .acknowledged_ns = INT64_MAX };
    (void)kap_map_put(r->by_key, key, alert);
    struct namesakes *all = kap_map_get(r->by_id, a->id);
    if (!all) {
        all = KAP_ARENA_NEW(r->arena, struct namesakes);
        (void)kap_map_put(r->by_id, a->id, all);
    }
    all->v = KAP_ARENA_GROW(r->arena, all->v, all->n);
    all->v[all->n++] = alert;
    return alert;
}

static void note_acknowledgement(const struct reader *r, struct past_alert *alert, struct kap_str by, int64_t at_ns)
{
    if (at_ns >= alert->acknowledged_ns)
        return;
    alert->acknowledged_ns = at_ns;
    alert->acknowledged_by = keep_name(r, by);
}

/* Notes one state of an alert. The states come newest first, so the oldest decides the team and the rule. The
 * filter sees the highest level that the alert has had. */
static struct past_alert *note_state(struct reader *r, const struct kap_listed_alert *a)
{
    struct past_alert *alert = ensure_alert(r, a);
    const struct kap_event ev = kap_listed_alert_as_event(a);
    const struct kap_str *team = a->tags ? kap_tags_get(a->tags, r->team_tag) : NULL;
    const struct kap_str rule = kap_identity_get_rule(&ev);
    const enum kap_origin origin = kap_identity_get_origin(&ev);
    alert->team = keep_name(r, team && team->n ? *team : get_team_of_topic(ev.topic));
    alert->rule = keep_name(r, rule.n                         ? rule
                               : origin == KAP_FROM_HEARTBEAT ? a->id
                                                              : kap_str(kap_origin_get_name(origin)));
    alert->task = kap_event_is_posted(&ev) ? KAP_STR("") : keep_name(r, a->task);
    if (!alert->matches_filter) {
        struct kap_listed_alert at_worst = *a;
        at_worst.level = KAP_MAX(a->level, a->worst);
        alert->matches_filter = !r->query->filter || kap_alert_filter_matches(r->query->filter, &at_worst);
    }
    if (a->by_ns)
        note_acknowledgement(r, alert, a->by, a->by_ns);
    return alert;
}

/* An alert that has been open since before the range may have no change in it, and still page. */
static void note_open_alert(void *ctx, const struct kap_listed_alert *a)
{
    struct reader *r = ctx;
    if (a->level != KAP_LEVEL_OK && a->ntopics && a->open_ns < r->query->from_ns)
        (void)note_state(r, a);
}

static bool has_room(const struct reader *r)
{
    return kap_map_len(r->by_key) < ALERTS_MAX;
}

static bool note_change(void *ctx, const struct kap_recorded_change *c)
{
    struct reader *r = ctx;
    if (c->alert.open_ns >= r->query->to_ns)
        return true;
    struct past_alert *alert = note_state(r, &c->alert);
    if (c->alert.level != KAP_LEVEL_OK) {
        alert->opened_at_ns = c->alert.previous == KAP_LEVEL_OK ? c->at_ns : alert->opened_at_ns;
    } else if (alert->ended_ns == INT64_MAX) {
        alert->ended_ns = KAP_MAX(c->alert.time_ns, alert->begun_ns);
        alert->closed_at_ns = c->at_ns;
    }
    return has_room(r);
}

static int compare_alerts(const void *left, const void *right)
{
    const struct past_alert *a = *(struct past_alert *const *)left, *b = *(struct past_alert *const *)right;
    return a->begun_ns != b->begun_ns ? (a->begun_ns > b->begun_ns ? 1 : -1) : kap_str_cmp(a->topic, b->topic);
}

static void collect_alerts(const struct kap_api *api, struct reader *r)
{
    const struct kap_history_query q = { .from_ns = r->query->from_ns - MARGIN_NS, .to_ns = INT64_MAX };
    struct kap_listing *listing = kap_listing_new(api->topics);
    void *value;
    kap_listing_each(listing, note_open_alert, r);
    kap_listing_free(listing);
    kap_history_read(api->history, &q, r, note_change, NULL);
    for (size_t i = 0; kap_map_next(r->by_id, &i, NULL, &value);) {
        struct namesakes *all = value;
        qsort(all->v, all->n, sizeof *all->v, compare_alerts);
    }
}

/* --- Finding an alert --- */

enum timeline { BY_DATA, BY_WALL_CLOCK };

static int64_t get_beginning(const struct past_alert *alert, enum timeline timeline)
{
    return timeline == BY_DATA ? alert->begun_ns : alert->opened_at_ns;
}

/* Returns whether the topic is the alert's main one, or that of the handlers in its script, such as "main:cpu:alert2".
 */
static bool has_topic(const struct past_alert *alert, struct kap_str topic)
{
    const char *colon = kap_topic_is_anonymous(topic) ? memchr(topic.p, ':', topic.n) : NULL;
    if (!colon)
        return kap_str_eq(alert->topic, strip_schedule_prefix(topic));
    const struct kap_str rest = kap_strn(colon + 1, topic.n - (size_t)(colon + 1 - topic.p));
    return rest.n > alert->task.n && kap_str_has_prefix(rest, alert->task) && rest.p[alert->task.n] == ':';
}

/* Returns the alert with this event ID that was open at a time, or NULL. It prefers one with this topic, but the
 * history does not know the topics to which a handler has published an alert. */
static struct past_alert *find_alert(const struct reader *r, struct kap_str topic, struct kap_str id, int64_t time_ns,
                                     enum timeline timeline)
{
    const struct namesakes *all = kap_map_get(r->by_id, id);
    struct past_alert *in_other_topic = NULL;
    size_t end = 0;
    for (size_t high = all ? all->n : 0; end < high;) {
        const size_t middle = end + (high - end) / 2;
        if (get_beginning(all->v[middle], timeline) <= time_ns)
            end = middle + 1;
        else
            high = middle;
    }
    for (size_t i = end; i > 0 && end - i < LOOK_BACK; i--) {
        struct past_alert *alert = all->v[i - 1];
        if (time_ns > (timeline == BY_DATA ? alert->ended_ns : alert->closed_at_ns))
            continue;
        if (has_topic(alert, topic))
            return alert;
        in_other_topic = in_other_topic ? in_other_topic : alert;
    }
    return in_other_topic;
}

/* --- Deliveries and acknowledgements --- */

static struct kap_str get_person(struct kap_str handler)
{
    const char *slash = kap_is_contact(handler) ? memchr(handler.p, '/', handler.n) : NULL;
    return slash ? kap_strn(handler.p, (size_t)(slash - handler.p)) : KAP_STR("");
}

static void note_first_page(const struct reader *r, struct past_alert *alert, struct kap_str person,
                            const struct kap_recorded_delivery *d)
{
    struct first_page *page = alert->first_pages;
    while (page && !kap_str_eq(page->person, person))
        page = page->next;
    if (!page) {
        page = KAP_ARENA_NEW(r->arena, struct first_page);
        *page = (struct first_page){ alert->first_pages, keep_name(r, person), INT64_MAX, INT64_MAX };
        alert->first_pages = page;
    }
    page->due_ns = KAP_MIN(page->due_ns, d->since_ns);
    page->sent_ns = KAP_MIN(page->sent_ns, d->last.at_ns);
    alert->paged_ns = KAP_MIN(alert->paged_ns, d->last.at_ns);
}

static bool note_delivery(void *ctx, const struct kap_recorded_delivery *d)
{
    const struct reader *r = ctx;
    struct past_alert *alert = find_alert(r, d->topic, d->event, d->time_ns, BY_DATA);
    if (alert && d->sent && d->level != KAP_LEVEL_OK) {
        alert->notified_ns = KAP_MIN(alert->notified_ns, d->last.at_ns);
        if (kap_is_contact(d->handler))
            note_first_page(r, alert, get_person(d->handler), d);
    }
    if (!r->query->filter || (alert && alert->matches_filter))
        kap_page_finder_add(r->finder, d);
    return true;
}

static void report_page(void *ctx, const struct kap_sent_page *sent)
{
    const struct reader *r = ctx;
    const struct kap_str topic = kap_sym_str(sent->topic);
    const struct past_alert unknown = { .team = get_team_of_topic(topic), .rule = KAP_STR(""), .task = KAP_STR("") };
    struct past_alert *alert = find_alert(r, topic, sent->event, sent->time_ns, BY_DATA);
    if (alert)
        alert->paged_ns = KAP_MIN(alert->paged_ns, sent->sent_ns);
    if (sent->sent_ns < r->query->to_ns)
        r->query->on_page(r->query->ctx, &(struct past_page){ alert ? alert : &unknown,
                                                              get_person(kap_sym_str(sent->handler)), sent->sent_ns });
}

static void note_response(void *ctx, const struct kap_silence *s)
{
    const struct reader *r = ctx;
    for (const struct kap_silence_alert *a = s->alerts; a < s->alerts + s->nalerts; a++) {
        struct past_alert *alert = a->handed_by.n ? NULL
                                                  : find_alert(r, a->topic, a->event, s->created_ns, BY_WALL_CLOCK);
        if (alert)
            note_acknowledgement(r, alert, s->author, s->created_ns);
    }
}

/* What follows the range is read too, because an alert that began in it may be acknowledged or end later. */
bool past_alerts_read(const struct kap_api *api, const struct past_alerts_query *query)
{
    const struct kap_history_query of_all_members = { .from_ns = query->from_ns,
                                                      .to_ns = INT64_MAX,
                                                      .with_absent = true };
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct reader r = { .query = query,
                        .arena = arena,
                        .by_key = kap_map_new(),
                        .by_id = kap_map_new(),
                        .names = kap_map_new(),
                        .team_tag = kap_sym(KAP_STR("team")) };
    void *value;
    collect_alerts(api, &r);
    r.finder = kap_page_finder_new(api, report_page, &r);
    kap_history_read(api->history, &of_all_members, &r, NULL, note_delivery);
    kap_page_finder_finish(r.finder);
    kap_history_each_response(api->history, query->from_ns, note_response, &r);
    for (size_t i = 0; kap_map_next(r.by_key, &i, NULL, &value);) {
        const struct past_alert *alert = value;
        if (alert->matches_filter && alert->begun_ns >= query->from_ns)
            query->on_alert(query->ctx, alert);
    }
    const bool is_complete = has_room(&r);
    kap_map_free(r.by_key);
    kap_map_free(r.by_id);
    kap_map_free(r.names);
    kap_buf_done(&r.key);
    return is_complete;
}
