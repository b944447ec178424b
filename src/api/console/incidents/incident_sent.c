/* Counts the messages that were sent about each incident (incident_sent.h). It first copies the deliveries from the
 * history. Then it assigns each to the incident that its alert belonged to at that time, and sums them up by incident
 * and handler. */
#include "api/console/incidents/incident_sent.h"

#include "api/console/incidents/page_finder.h"
#include "api/console/alerts/alert_texts.h"
#include "api/v1/forwarding/merged_list.h"
#include "alerts/state/topics/topics.h"
#include "base/encoding/json_member.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "alerts/incidents/incidents.h"
#include "history/history.h"

/* The most deliveries that are read, beginning with the latest, and the most entries of all members together. */
enum { DELIVERIES_MAX = 100000, SENT_MAX = 100000 };

/* One delivery from the history: an event that was sent to a handler, or given up. */
struct notification {
    /* The event ID. */
    struct kap_str event;
    const struct kap_sym *topic, *handler;
    /* The kind of the handler. */
    const char *kind;
    /* The time of the event's data, and when the last attempt ended. */
    int64_t time_ns, ended_ns;
    /* The delivery succeeded. */
    bool is_sent;
};

/* The deliveries that have been read, newest first. */
struct notification_list {
    struct kap_arena *arena;
    const struct past_filter *filter;
    struct notification *v;
    size_t n, cap;
    /* Finds the deliveries that are pages, which are stored in `pages`. */
    struct kap_page_finder *finder;
    struct kap_sent_page *pages;
    size_t npages, pages_cap;
};

static void copy_page(void *ctx, const struct kap_sent_page *page)
{
    struct notification_list *r = ctx;
    KAP_GROW(r->pages, r->pages_cap, r->npages + 1);
    r->pages[r->npages] = *page;
    r->pages[r->npages++].event = kap_arena_str(r->arena, page->event);
}

static bool copy_delivery(void *ctx, const struct kap_recorded_delivery *d)
{
    struct notification_list *r = ctx;
    if (d->attempts == 0 && d->sent) /* A receipt counts only if it reports a failure. */
        return true;
    if (!past_filter_matches(r->filter, kap_sym(d->topic), d->event, d->time_ns))
        return true;
    kap_page_finder_add(r->finder, d);
    KAP_GROW(r->v, r->cap, r->n + 1);
    r->v[r->n++] = (struct notification){ .event = kap_arena_str(r->arena, d->event),
                                          .topic = kap_sym(d->topic),
                                          .handler = kap_sym(d->handler),
                                          .kind = kap_sym(d->kind)->s,
                                          .time_ns = d->time_ns,
                                          .ended_ns = d->last.at_ns,
                                          .is_sent = d->sent };
    return r->n < DELIVERIES_MAX;
}

/* The counts for one incident and one handler. */
struct entry {
    /* The latest delivery, which supplies the topic, the handler and its kind. */
    const struct notification *latest;
    /* The ID of the incident. */
    char incident[KAP_INCIDENT_ID_LEN + 1];
    /* When the first and the last successful delivery ended. */
    int64_t first_ns, last_ns;
    /* Number of messages sent, of pages among them, of distinct alerts in them, and of deliveries that were given up.
     */
    size_t messages, pages, alerts, failed;
};

static struct kap_str make_key(struct kap_buf *key, const struct kap_incident *in, const struct kap_sym *topic,
                               const struct kap_sym *handler)
{
    kap_buf_addf(key, "%s %u %u", in->id, topic->id, handler->id);
    return kap_buf_str(key);
}

/* Returns the entry for the incident and the delivery's handler, which is created on first use. */
static struct entry *ensure_entry(struct kap_map *all, struct kap_arena *arena, const struct kap_incident *in,
                                  const struct notification *n)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    struct entry *e = kap_map_get(all, make_key(&key, in, n->topic, n->handler));
    if (e)
        return e;
    e = KAP_ARENA_NEW(arena, struct entry);
    *e = (struct entry){ .latest = n };
    memcpy(e->incident, in->id, sizeof e->incident);
    (void)kap_map_put(all, kap_buf_str(&key), e);
    return e;
}

/* Adds a delivery to an entry. Deliveries come newest first, and consecutive ones that ended at the same time were one
 * message. `counted` has the alerts that all entries have counted so far. */
static void count_notification(struct entry *e, const struct notification *n, struct kap_map *counted)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    e->failed += !n->is_sent;
    if (!n->is_sent)
        return;
    e->messages += e->messages == 0 || e->first_ns != n->ended_ns;
    kap_buf_addf(&key, "%s %u %u %.*s", e->incident, n->topic->id, n->handler->id, KAP_STR_ARG(n->event));
    e->alerts += !kap_map_put(counted, kap_buf_str(&key), e);
    e->first_ns = n->ended_ns;
    e->last_ns = e->last_ns ? e->last_ns : n->ended_ns;
}

/* Adds a page to the entry of its incident, if that is counted. A page about several incidents belongs to only one, so
 * that the incidents add up to the pages of the report. The caller holds the lock of the incidents. */
static void count_page(const struct kap_api *api, const struct kap_map *all, const struct kap_sent_page *page)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    const struct kap_incident *in = kap_incidents_at(api->incidents, page->event, page->time_ns);
    struct entry *e = in ? kap_map_get(all, make_key(&key, in, page->topic, page->handler)) : NULL;
    if (e)
        e->pages++;
}

/* Returns whom a handler notifies: "people", "on-call" or "programs". This follows from the handler's current delivery
 * rule, or from the default of its kind if the handler was deleted. */
static const char *get_audience(const struct kap_api *api, const struct notification *n)
{
    struct kap_handler *h = kap_topics_find_handler(api->topics, kap_sym_str(n->topic), kap_sym_str(n->handler));
    enum kap_deliver deliver = h ? h->rules.deliver : KAP_DELIVER_ALL;
    for (const struct kap_handler_type *const *t = api->handler_types; t && *t && !h; t++)
        deliver = strcmp((*t)->kind, n->kind) == 0 ? (*t)->deliver : deliver;
    kap_handler_unref(h);
    return deliver == KAP_DELIVER_NEWEST ? "people" : deliver == KAP_DELIVER_INCIDENT ? "on-call" : "programs";
}

static void write_entry(struct kap_json *j, const struct kap_api *api, const struct entry *e)
{
    const struct {
        const char *key, *text;
    } texts[] = { { "incident", e->incident },
                  { "topic", e->latest->topic->s },
                  { "handler", e->latest->handler->s },
                  { "kind", e->latest->kind },
                  { "to", get_audience(api, e->latest) } };
    const struct {
        const char *key;
        size_t n;
    } numbers[] = {
        { "messages", e->messages }, { "pages", e->pages }, { "alerts", e->alerts }, { "failed", e->failed }
    };
    kap_json_object(j);
    for (size_t i = 0; i < KAP_COUNT(texts); i++)
        kap_json_member_cstr(j, texts[i].key, texts[i].text);
    kap_json_member_time(j, "first", e->messages ? e->first_ns : e->latest->ended_ns);
    kap_json_member_time(j, "last", e->messages ? e->last_ns : e->latest->ended_ns);
    for (size_t i = 0; i < KAP_COUNT(numbers); i++)
        kap_json_member_u64(j, numbers[i].key, numbers[i].n);
    kap_json_object_end(j);
}

json_t *kap_incident_count_sent(const struct kap_api *api, struct kap_request *rq, const struct sent_query *query)
{
    const struct kap_str incident_id = query->incident_id;
    struct kap_history_query q = { .from_ns = query->from_ns,
                                   .to_ns = query->to_ns,
                                   .event = KAP_STR(""),
                                   .topic = KAP_STR(""),
                                   .task = KAP_STR(""),
                                   .handler = KAP_STR("") };
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct notification_list r = { .arena = arena, .filter = query->filter };
    struct kap_map *all = kap_map_new(), *counted = kap_map_new();
    struct kap_json_tree tree;
    struct kap_json j;
    void *e;
    q.with_receipts = true;
    kap_merged_list_cover_absent(api, rq, &q);
    r.finder = kap_page_finder_new(api, copy_page, &r);
    kap_history_read(api->history, &q, &r, NULL, copy_delivery);
    kap_page_finder_finish(r.finder);
    kap_incidents_lock(api->incidents); /* Lock only after the history has been read, which may take long. */
    const struct kap_incident *wanted = incident_id.n ? kap_incidents_find(api->incidents, incident_id) : NULL;
    for (size_t i = 0; i < r.n; i++) {
        const struct kap_incident *in = kap_incidents_at(api->incidents, r.v[i].event, r.v[i].time_ns);
        if (in && (incident_id.n == 0 || in == wanted))
            count_notification(ensure_entry(all, arena, in, &r.v[i]), &r.v[i], counted);
    }
    for (size_t i = 0; i < r.npages; i++)
        count_page(api, all, &r.pages[i]);
    kap_incidents_unlock(api->incidents);
    kap_json_tree_init(&j, &tree);
    kap_json_array(&j);
    for (size_t i = 0; kap_map_next(all, &i, NULL, &e);)
        write_entry(&j, api, e);
    kap_json_array_end(&j);
    kap_map_free(all);
    kap_map_free(counted);
    kap_free(r.v);
    kap_free(r.pages);
    json_t *sent = kap_json_tree_done(&j);
    if (incident_id.n)
        alert_add_names(api, sent);
    if (r.n == DELIVERIES_MAX && incident_id.n == 0)
        json_array_append_new(sent, json_pack("{s:b}", "is-incomplete", true));
    return sent;
}

void kap_incident_reply_sent(struct kap_request *rq, json_t *sent)
{
    json_auto_t *response = json_pack("{s:o}", "sent", sent);
    kap_reply_tree(rq, response);
}

void kap_incident_gather_sent(const struct kap_api *api, struct kap_request *rq, const struct sent_query *query,
                              json_t *sent, json_t *response)
{
    const struct kap_merged_list merge = {
        .list_key = "sent", .time_key = "last", .limit = SENT_MAX, .may_be_unknown = query->incident_id.n > 0
    };
    json_object_set_new(response, "total", json_integer((json_int_t)json_array_size(sent)));
    json_object_set_new(response, "sent", sent);
    kap_merged_list_merge_page(api, rq, &merge, response);
    json_object_del(response, "total");
}

static void add_number(json_t *object, const char *key, json_int_t n)
{
    json_object_set_new(object, key, json_integer(kap_json_get_int(object, key) + n));
}

void kap_incident_add_sent(json_t *totals, const json_t *entry)
{
    const struct kap_str receiver = kap_json_get_str(entry, "to");
    if (receiver.n == 0) /* The report has the pages of each day in the same array. */
        return;
    if (kap_str_is(receiver, "people"))
        add_number(totals, "messages", kap_json_get_int(entry, "messages"));
    const json_int_t pages = kap_json_get_int(entry, "pages");
    if (pages || kap_str_is(receiver, "on-call"))
        add_number(totals, "pages", pages);
    add_number(totals, "failed", kap_json_get_int(entry, "failed"));
}
