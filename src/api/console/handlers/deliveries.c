/* The routes that show how notifications are delivered. A *delivery* is the sending of one event to one handler. It is
 * *pending* until it is sent or given up, and is then recorded in the history.
 *
 * - GET /alerts/deliveries lists the pending deliveries. With any parameter it also lists those that have ended.
 * - GET /alerts/handlers shows the health of each handler: its last attempt, its backlog and its counts of the last
 *   day.
 *
 * Each member knows its own deliveries. The member that receives a request merges the parts of all; an *inner* request,
 * which comes from another member, gets only the local part. The routes run in the `http call` pool and may wait. */
#include "api/console/handlers/deliveries.h"

#include "api/v1/forwarding/fan_out.h"
#include "api/v1/forwarding/merged_list.h"
#include "api/v1/forwarding/proxy.h"
#include "api/v1/validation.h"
#include "api/console/alerts/alert_texts.h"
#include "api/console/handlers/sent_texts.h"

#include "alerts/state/topics/topics.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "base/encoding/json_member.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "api/console/routes.h"
#include "cluster/alerts/alerts_api.h"
#include "cluster/membership/cluster_api.h"
#include "history/history.h"

#include <stdlib.h>

/* A handler whose last attempt took more than SLOW_S seconds is slow. Without parameters, a member lists at most
 * PENDING_SHOWN_MAX deliveries. */
enum { SLOW_S = 5, PENDING_SHOWN_MAX = 10000 };

/* Writes the result of an attempt: its duration, and the endpoint's HTTP status, response and error if there are
 * any. */
static void write_attempt_result(struct kap_json *j, const struct kap_attempt_result *l)
{
    KAP_AUTO_BUF struct kap_buf took = { 0 };
    kap_duration_format_go(&took, l->took_ns / KAP_MS * KAP_MS);
    kap_json_member_str(j, "duration", kap_buf_str(&took));
    if (l->status)
        kap_json_member_i64(j, "status", l->status);
    if (l->answer.n)
        kap_json_member_str(j, "answer", l->answer);
    if (l->error.n)
        kap_json_member_str(j, "error", l->error);
}

/* Opens the JSON object of a delivery, and writes the members that pending and ended deliveries have in common. */
static void begin_delivery(struct kap_json *j, const struct kap_recorded_delivery *d, struct kap_str state)
{
    kap_json_object(j);
    kap_json_member_str(j, "topic", d->topic);
    kap_json_member_str(j, "handler", d->handler);
    kap_json_member_str(j, "kind", d->kind);
    kap_json_member_str(j, "event", d->event);
    kap_json_member_cstr(j, "level", kap_level_name(d->level));
    kap_json_member_time(j, "time", d->time_ns);
    kap_json_member_time(j, "since", d->since_ns);
    kap_json_member_str(j, "state", state);
    kap_json_member_u64(j, "attempts", d->attempts);
}

/* --- Pending deliveries --- */

/* Most deliveries that a filter is applied to. The dispatcher is blocked meanwhile. */
enum { PENDING_SCAN_MAX = 100000 };

/* The list of pending deliveries while it is written. */
struct pending_list {
    /* The wanted topic, handler and event ID. */
    const struct kap_history_query *q;
    struct kap_json *j;
    /* The most deliveries to write, and the number of matches so far. */
    size_t limit, n;
};

/* Returns whether the text equals `wanted`, or nothing specific is wanted. */
static bool matches_text(struct kap_str wanted, struct kap_str text)
{
    return wanted.n == 0 || kap_str_eq(wanted, text);
}

static void write_pending(void *ctx, const struct kap_delivery_info *i)
{
    static const char *const states[] = {
        [KAP_DELIVERY_WAITING] = "waiting", [KAP_DELIVERY_RUNNING] = "running", [KAP_DELIVERY_RETRYING] = "retrying"
    };
    struct pending_list *w = ctx;
    struct kap_json *j = w->j;
    if (!matches_text(w->q->topic, i->topic) || !matches_text(w->q->handler, i->handler) ||
        !matches_text(w->q->event, i->event) || w->n++ >= w->limit)
        return;
    const struct kap_recorded_delivery d = { .topic = i->topic,
                                             .handler = i->handler,
                                             .kind = i->kind,
                                             .event = i->event,
                                             .level = i->level,
                                             .time_ns = i->time_ns,
                                             .since_ns = i->since_ns,
                                             .attempts = i->failed };
    begin_delivery(j, &d, kap_str(states[i->state]));
    kap_json_member_str(j, "error", kap_str(i->error));
    kap_json_object_end(j);
}

/* Writes an array of the first `limit` pending deliveries that match. Returns the number of matches. */
static size_t write_pending_list(struct kap_alerts *a, const struct kap_history_query *q, size_t limit,
                                 struct kap_json *j)
{
    const bool all = !q->topic.n && !q->handler.n && !q->event.n;
    struct pending_list w = { .q = q, .j = j, .limit = limit };
    kap_json_array(j);
    const size_t n = kap_alerts_each_pending(a, all ? limit : PENDING_SCAN_MAX, write_pending, &w);
    kap_json_array_end(j);
    return all ? n : w.n;
}

/* Responds to a request without parameters with the pending deliveries of all members, in the format that existing
 * clients expect. */
static void reply_pending(const struct kap_api *api, struct kap_request *rq)
{
    const struct kap_history_query all = { .topic = KAP_STR(""), .event = KAP_STR(""), .handler = KAP_STR("") };
    struct kap_json j;
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_link(&j, "link", "self", KAP_HTTP_BASE "/alerts/deliveries");
    kap_json_key(&j, "deliveries");
    (void)write_pending_list(api->alerts, &all, PENDING_SHOWN_MAX, &j);
    kap_json_object_end(&j);
    kap_reply_body(rq, 200, NULL);
    kap_proxy_append_lists(api, rq);
}

/* --- Deliveries that have ended --- */

/* This member's list of ended deliveries while it is written. */
struct listing {
    struct kap_json j;
    /* This member's ID. */
    kap_uuid self;
    /* The wanted result ("sent" or "given-up"), or empty for any. */
    struct kap_str result;
    /* Number of matches so far, and the most to write. */
    size_t n, limit;
    /* This member's dead letters (events that were given up and are kept for a replay) that have not been matched to a
     * delivery yet. */
    json_t *dead_letters;
};

/* Returns the RFC 3339 time under a key of the object in nanoseconds, or 0 if there is none. */
static int64_t get_json_time(const json_t *object, const char *key)
{
    int64_t ns = 0;
    return kap_time_parse_rfc3339(kap_json_get_str(object, key), &ns, NULL) == KAP_OK ? ns : 0;
}

static bool letter_matches(const json_t *letter, const struct kap_recorded_delivery *d)
{
    return kap_str_eq(kap_json_get_str(letter, "topic"), d->topic) &&
           kap_str_eq(kap_json_get_str(letter, "event"), d->event) &&
           kap_str_eq(kap_json_get_str(letter, "handler"), d->handler) &&
           kap_str_is(kap_json_get_str(letter, "level"), kap_level_name(d->level)) &&
           get_json_time(letter, "event-time") == d->time_ns;
}

/* Finds the dead letter that a given-up delivery became, removes it from `dead_letters` and returns its ID. Returns 0
 * if the letter was replayed or deleted since, or was already matched to a newer delivery of the same event. The latter
 * happens when a replay fails, which records a second delivery. */
static json_int_t claim_dead_letter(const struct listing *l, const struct kap_recorded_delivery *d)
{
    const json_t *v;
    size_t i;
    json_array_foreach(l->dead_letters, i, v)
    {
        if (!letter_matches(v, d))
            continue;
        const json_int_t id = kap_json_get_int(v, "id");
        (void)json_array_remove(l->dead_letters, i);
        return id;
    }
    return 0;
}

/* Writes a delivery from the history, if it has the wanted result and the page is not full. */
static bool write_ended(void *ctx, const struct kap_recorded_delivery *d)
{
    struct listing *l = ctx;
    struct kap_json *j = &l->j;
    const struct kap_str state = d->sent ? KAP_STR("sent") : KAP_STR("given-up");
    if ((l->result.n && !kap_str_eq(l->result, state)) || l->n++ >= l->limit)
        return true;
    const json_int_t letter = d->sent || d->member.n || d->attempts == 0 ? 0 : claim_dead_letter(l, d);
    begin_delivery(j, d, state);
    kap_json_member_str(j, "message", d->message);
    kap_json_member_time(j, "ended", d->last.at_ns);
    write_attempt_result(j, &d->last);
    kap_json_member_str(j, "member", d->member.n ? d->member : kap_str(l->self));
    if (letter)
        kap_json_member_i64(j, "dead-letter", letter);
    kap_json_object_end(j);
    return true;
}

/* Returns this member's dead letters as a JSON array, which the caller owns. */
static json_t *get_dead_letters(const struct kap_api *api)
{
    struct kap_json_tree tree;
    struct kap_json j;
    kap_json_tree_init(&j, &tree);
    kap_alerts_write_dead_letters(api->alerts, &j);
    return kap_json_tree_done(&j);
}

/* Inserts this member's pending deliveries in front of the ended ones in the response, and adds them to its "total". */
static void prepend_pending(const struct kap_api *api, const struct kap_history_query *q, const struct listing *l,
                            json_t *response)
{
    struct kap_json_tree tree;
    struct kap_json j;
    json_t *v;
    size_t i;
    kap_json_tree_init(&j, &tree);
    const size_t n = write_pending_list(api->alerts, q, l->limit, &j);
    json_t *all = kap_json_tree_done(&j);
    json_array_foreach(all, i, v) json_object_set_new(v, "member", json_string(l->self));
    json_array_extend(all, json_object_get(response, "deliveries"));
    json_object_set_new(response, "deliveries", all);
    json_object_set_new(response, "total", json_integer((json_int_t)l->n + (json_int_t)n));
}

/* Returns whether the request has any parameter other than the credentials "u" and "p". Such a request gets ended
 * deliveries too. */
static bool has_own_parameters(const struct kap_request *rq)
{
    struct kap_str name, value;
    for (size_t i = 0; kap_request_query_at(rq, i, &name, &value); i++)
        if (!kap_str_is(name, "u") && !kap_str_is(name, "p"))
            return true;
    return false;
}

/* Handles GET /alerts/deliveries. With body=true it adds the texts that were sent, except for users who may only
 * read. */
static void list_deliveries(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    if (!has_own_parameters(rq)) {
        reply_pending(api, rq);
        return;
    }
    struct kap_history_query q = { .event = kap_request_query(rq, "event"),
                                   .handler = kap_request_query(rq, "handler"),
                                   .topic = kap_request_query(rq, "topic") };
    struct kap_merged_list merge = { .list_key = "deliveries", .time_key = "ended" };
    struct listing l = { .result = kap_request_query(rq, "result") };
    kap_uuid cluster;
    bool done, body;
    if (!kap_query_range(api, rq, &q.from_ns, &q.to_ns) || !kap_merged_list_read_page(rq, KAP_HISTORY_PAGE, &merge) ||
        !kap_query_word(rq, "done", "false", "true", &done) || !kap_query_word(rq, "body", "false", "true", &body))
        return;
    kap_cluster_get_ids(api->cluster, cluster, l.self);
    kap_merged_list_cover_absent(api, rq, &q);
    struct kap_json_tree tree;
    l.limit = merge.offset + merge.limit;
    l.dead_letters = get_dead_letters(api);
    kap_json_tree_init(&l.j, &tree);
    kap_json_object(&l.j);
    kap_json_link(&l.j, "link", "self", KAP_HTTP_BASE "/alerts/deliveries");
    kap_json_member_array(&l.j, "deliveries");
    q.with_receipts = true;
    kap_history_read(api->history, &q, &l, NULL, write_ended);
    kap_json_array_end(&l.j);
    kap_json_member_u64(&l.j, "total", l.n);
    kap_json_object_end(&l.j);
    json_t *response = kap_json_tree_done(&l.j);
    if (l.result.n == 0)
        prepend_pending(api, &q, &l, response);
    if (body)
        kap_sent_texts_add(api, &q, json_object_get(response, "deliveries"));
    kap_merged_list_merge_page(api, rq, &merge, response);
    alert_add_names(api, json_object_get(response, "deliveries"));
    if (kap_request_is_reader(rq))
        kap_sent_texts_remove(json_object_get(response, "deliveries"));
    kap_reply_tree(rq, response);
    json_decref(response);
    json_decref(l.dead_letters);
}

/* --- The health of handlers --- */

/* The response of GET /alerts/handlers while it is collected. */
struct handlers {
    json_t *all;             /* The entry of each handler, under the key "topic\nhandler". */
    json_int_t dead_letters; /* Number of dead letters on all members. */
};

/* Returns the entry of a handler, which is created on first use and owned by `h`. */
static json_t *ensure_entry(const struct handlers *h, struct kap_str topic, struct kap_str handler)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    kap_buf_addf(&key, "%.*s\n%.*s", KAP_STR_ARG(topic), KAP_STR_ARG(handler));
    json_t *e = json_object_get(h->all, key.p);
    if (e)
        return e;
    e = json_pack("{s:s%, s:s%, s:i, s:{s:i, s:i, s:[]}}", "topic", topic.p, topic.n, "handler", handler.p, handler.n,
                  "waiting", 0, "day", "sent", 0, "given-up", 0, "hours");
    json_object_set_new(h->all, key.p, e);
    return e;
}

/* Records the kind of a handler. An entry has a kind only if its handler is still defined. */
static void add_defined(void *ctx, struct kap_str topic, struct kap_str id, const char *kind)
{
    json_object_set_new(ensure_entry(ctx, topic, id), "kind", json_string(kind));
}

static void add_fault(void *ctx, struct kap_str topic, struct kap_str id, const char *reason)
{
    json_object_set_new(ensure_entry(ctx, topic, id), "fault", json_string(reason));
}

static void add_to_count(json_t *object, const char *key, uint64_t more)
{
    json_object_set_new(object, key, json_integer(json_integer_value(json_object_get(object, key)) + (json_int_t)more));
}

/* Adds to the counts of sent and given-up notifications: those of hour `i`, and the totals of the day. */
static void add_hour(json_t *day, size_t i, uint64_t sent, uint64_t given_up)
{
    json_t *hours = json_object_get(day, "hours");
    while (json_array_size(hours) <= i)
        json_array_append_new(hours, json_pack("[i, i]", 0, 0));
    json_t *hour = json_array_get(hours, i);
    json_array_set_new(hour, 0, json_integer(json_integer_value(json_array_get(hour, 0)) + (json_int_t)sent));
    json_array_set_new(hour, 1, json_integer(json_integer_value(json_array_get(hour, 1)) + (json_int_t)given_up));
    add_to_count(day, "sent", sent);
    add_to_count(day, "given-up", given_up);
}

/* Adds a handler's hourly counts to its entry, and its last attempt unless the entry has a later one. */
static void add_health(void *ctx, const struct kap_handler_health *health)
{
    json_t *e = ensure_entry(ctx, health->topic, health->handler), *day = json_object_get(e, "day");
    struct kap_json_tree last;
    struct kap_json j;
    kap_json_tree_init(&j, &last);
    kap_json_object(&j);
    kap_json_member_time(&j, "time", health->last.at_ns);
    kap_json_member_i64(&j, "took-ms", health->last.took_ns / KAP_MS);
    write_attempt_result(&j, &health->last);
    if (health->failing_since_ns)
        kap_json_member_time(&j, "failing-since", health->failing_since_ns);
    kap_json_object_end(&j);
    json_t *attempt = kap_json_tree_done(&j);
    if (health->last.at_ns >= get_json_time(json_object_get(e, "last"), "time"))
        json_object_set(e, "last", attempt);
    json_decref(attempt);
    for (size_t i = 0; i < KAP_HISTORY_HOURS; i++)
        add_hour(day, i, health->hours[i].sent, health->hours[i].given_up);
}

static void add_waiting(void *ctx, const struct kap_stuck_handler *s)
{
    add_to_count(ensure_entry(ctx, s->topic, s->handler), "waiting", s->waiting);
}

/* Merges the response of another member into the entries. The later of the two last attempts is kept, and hourly counts
 * are added. For the pending events the larger count is kept, because several members may know the same event after
 * having tried it in turn. */
static void merge_member_response(struct handlers *h, const json_t *response)
{
    const json_t *v;
    size_t i;
    h->dead_letters += kap_json_get_int(response, "dead-letters");
    json_array_foreach(json_object_get(response, "handlers"), i, v)
    {
        json_t *e = ensure_entry(h, kap_json_get_str(v, "topic"), kap_json_get_str(v, "handler")),
               *last = json_object_get(v, "last");
        const json_t *hours = json_object_get(json_object_get(v, "day"), "hours"), *hour;
        size_t k;
        const json_int_t ours = kap_json_get_int(e, "waiting"), theirs = kap_json_get_int(v, "waiting");
        json_object_set_new(e, "waiting", json_integer(KAP_MAX(ours, theirs)));
        json_array_foreach(hours, k, hour)
            add_hour(json_object_get(e, "day"), k, (uint64_t)json_integer_value(json_array_get(hour, 0)),
                     (uint64_t)json_integer_value(json_array_get(hour, 1)));
        if (!json_object_get(e, "kind") && json_object_get(v, "kind"))
            json_object_set(e, "kind", json_object_get(v, "kind"));
        if (last && get_json_time(last, "time") > get_json_time(json_object_get(e, "last"), "time"))
            json_object_set(e, "last", last);
    }
}

/* A request reads at most this many of the latest deliveries. That is about a day at one delivery per second. */
enum { ABSENT_READ_MAX = 100000 };

/* The health of a handler, computed from the deliveries of members that are down or removed. */
struct absent_handler {
    struct kap_handler_health health;
    /* A successful delivery has been read, so older failures are not part of the current series of failures. */
    bool has_sent;
};

/* A scan of the history for the deliveries of such members. */
struct absent_deliveries {
    struct kap_arena *arena;
    /* Maps "topic\nhandler" to a struct absent_handler. */
    struct kap_map *handlers;
    /* This member's ID. */
    kap_uuid self;
    /* The first hour that is counted, in hours since 1970. */
    int64_t first_hour;
    /* Number of deliveries read so far. */
    size_t nread;
};

/* Adds a delivery of another member to the health of its handler. Deliveries arrive newest first. */
static bool count_absent_delivery(void *ctx, const struct kap_recorded_delivery *d)
{
    struct absent_deliveries *all = ctx;
    if (d->member.n == 0 || kap_str_is(d->member, all->self))
        return ++all->nread < ABSENT_READ_MAX;
    KAP_AUTO_FREE char *key = kap_asprintf("%.*s\n%.*s", KAP_STR_ARG(d->topic), KAP_STR_ARG(d->handler));
    struct absent_handler *h = kap_map_get(all->handlers, kap_str(key));
    if (!h) {
        h = KAP_ARENA_NEW(all->arena, struct absent_handler);
        h->health = (struct kap_handler_health){ kap_arena_str(all->arena, d->topic),
                                                 kap_arena_str(all->arena, d->handler), d->last };
        h->health.last.answer = kap_arena_str(all->arena, d->last.answer);
        h->health.last.error = kap_arena_str(all->arena, d->last.error);
        kap_map_put(all->handlers, kap_str(key), h);
    }
    h->has_sent |= d->sent;
    if (!h->has_sent)
        h->health.failing_since_ns = d->last.at_ns;
    const int64_t hour = d->last.at_ns / KAP_HOUR - all->first_hour;
    if (hour >= 0 && hour < KAP_HISTORY_HOURS) {
        h->health.hours[hour].sent += d->sent;
        h->health.hours[hour].given_up += !d->sent;
    }
    return ++all->nread < ABSENT_READ_MAX;
}

/* Adds what members that are down or removed have delivered, from this member's copies of their history. */
static void add_absent_members(const struct kap_api *api, struct kap_request *rq, struct handlers *h)
{
    if (kap_request_is_from_member(rq))
        return;
    struct absent_deliveries all = { .arena = kap_request_arena(rq),
                                     .handlers = kap_map_new(),
                                     .first_hour = kap_clock_wall(api->clock) / KAP_HOUR - KAP_HISTORY_HOURS + 1 };
    struct kap_history_query q = { .from_ns = all.first_hour * KAP_HOUR, .to_ns = INT64_MAX };
    kap_uuid cluster;
    void *one;
    kap_cluster_get_ids(api->cluster, cluster, all.self);
    kap_merged_list_cover_absent(api, rq, &q);
    if (kap_cluster_is_initialized(api->cluster))
        kap_history_read(api->history, &q, &all, NULL, count_absent_delivery);
    for (size_t i = 0; kap_map_next(all.handlers, &i, NULL, &one);)
        add_health(h, &((const struct absent_handler *)one)->health);
    kap_map_free(all.handlers);
}

/* The states of a handler, the worst first. A handler without any attempt is idle. */
static const char *const states[] = { "failing", "slow", "works", "idle" };

/* Returns the state of an entry as an index into `states`. */
static size_t get_state_index(const json_t *e)
{
    const json_t *last = json_object_get(e, "last");
    if (json_object_get(e, "fault") || json_object_get(last, "failing-since"))
        return 0;
    if (!last)
        return 3;
    return kap_json_get_int(last, "took-ms") > SLOW_S * 1000 ? 1 : 2;
}

static int compare_worst_first(const void *x, const void *y)
{
    const json_t *a = *(json_t *const *)x, *b = *(json_t *const *)y;
    const size_t s = get_state_index(a), t = get_state_index(b);
    if (s != t)
        return s < t ? -1 : 1;
    const int c = kap_str_cmp(kap_json_get_str(a, "handler"), kap_json_get_str(b, "handler"));
    return c ? c : kap_str_cmp(kap_json_get_str(a, "topic"), kap_json_get_str(b, "topic"));
}

/* Returns the entries as a new array, the worst first, and sets the "state" of each. The fields that only serve for
 * merging are removed, unless the response is for another member. */
static json_t *make_sorted_list(const struct handlers *h, bool is_inner)
{
    KAP_AUTO_FREE json_t **v = KAP_ARRAY(json_t *, json_object_size(h->all) + 1);
    json_t *list = json_array(), *e;
    const char *key;
    size_t i = 0;
    json_object_foreach(h->all, key, e)
    {
        /* The handler is not defined any more, and has nothing left to send. */
        const bool is_gone = !json_object_get(e, "kind") && !kap_json_get_int(e, "waiting");
        if (is_inner || !is_gone)
            v[i++] = e;
    }
    const size_t n = i;
    qsort(v, n, sizeof *v, compare_worst_first);
    for (i = 0; i < n; i++) {
        json_t *last = json_object_get(v[i], "last");
        json_object_set_new(v[i], "state", json_string(states[get_state_index(v[i])]));
        if (json_object_get(last, "failing-since"))
            json_object_set(v[i], "failing-since", json_object_get(last, "failing-since"));
        if (!is_inner) {
            json_object_del(last, "took-ms");
            json_object_del(last, "failing-since");
        }
        json_array_append(list, v[i]);
    }
    return list;
}

json_t *kap_handlers_gather_health(const struct kap_api *api, struct kap_request *rq)
{
    const struct kap_validation_site site = kap_api_get_validation_site(api);
    struct handlers h = { .all = json_object() };
    h.dead_letters = (json_int_t)kap_alerts_count_dead_letters(api->alerts);
    kap_topics_each_handler(api->topics, add_defined, &h);
    if (!kap_request_is_from_member(rq))
        kap_validate_stored_handlers(&site, add_fault, &h);
    kap_history_each_handler(api->history, add_health, &h);
    kap_alerts_each_stuck_handler(api->alerts, add_waiting, &h);
    KAP_AUTO_RESPONSES struct kap_member_responses others = kap_fan_out(
        api, rq, KAP_STR(KAP_HTTP_BASE "/alerts/handlers"), KAP_STR(""));
    for (size_t i = 0; i < others.n; i++)
        merge_member_response(&h, others.v[i].json);
    add_absent_members(api, rq, &h);
    json_t *response = json_object();
    json_object_set_new(response, "handlers", make_sorted_list(&h, kap_request_is_from_member(rq)));
    json_object_set_new(response, "dead-letters", json_integer(h.dead_letters));
    json_decref(h.all);
    return response;
}

/* Handles GET /alerts/handlers. */
static void list_handlers(void *ctx, struct kap_request *rq)
{
    json_auto_t *response = kap_handlers_gather_health(ctx, rq);
    kap_reply_tree(rq, response);
}

const struct kap_route kap_routes_deliveries[] = {
    { "GET", "/alerts/deliveries", list_deliveries, KAP_FOR_API | KAP_ROUTE_WAITS, 0,
      "done event handler topic result body from to offset limit" },
    { "GET", "/alerts/handlers", list_handlers, KAP_FOR_API | KAP_ROUTE_WAITS, 0 },
    { 0 },
};
