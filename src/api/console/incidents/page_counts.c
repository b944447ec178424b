/* Implements page_counts.h. The deliveries are counted while the history is read, without being copied.
 * A page is at night from 22:00 to 07:00. */
#include "api/console/incidents/page_counts.h"

#include "alerts/notify/destination.h"
#include "api/v1/forwarding/merged_list.h"
#include "base/containers/map.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "history/history.h"

#include <stdlib.h>

enum { NIGHT_BEGINS_HOUR = 22, NIGHT_ENDS_HOUR = 7 };
#define DAY_NS (24 * KAP_HOUR)

static int64_t to_local_ns(const struct kap_tz *zone, int64_t time_ns)
{
    return time_ns + kap_tz_ahead_s(zone, time_ns) * KAP_S;
}

static void add_day(struct kap_buf *out, int64_t local_ns)
{
    kap_time_format(out, local_ns, KAP_STR("2006-01-02"));
}

static void add_pages(json_t *counts, json_int_t pages, json_int_t at_night)
{
    json_object_set_new(counts, "pages", json_integer(kap_json_get_int(counts, "pages") + pages));
    json_object_set_new(counts, "at-night", json_integer(kap_json_get_int(counts, "at-night") + at_night));
}

/* --- The pages of this member --- */

struct counter {
    const struct kap_api *api;
    const struct past_filter *filter;
    const struct kap_tz *zone;
    struct kap_arena *arena;
    /* Maps a contact's ID or "TOPIC/HANDLER" to the time at which its page that was counted last has ended. */
    struct kap_map *counted;
    /* Maps a handler, a topic and an event ID to struct service_page. */
    struct kap_map *service_pages;
    /* Maps a day and a receiver to their object, which is also in the array `entries`. */
    json_t *by_key, *entries;
};

/* The page that was counted last for one alert at a paging service. */
struct service_page {
    /* The object in which it is counted, or NULL if there is no such page. */
    json_t *entry;
    enum kap_level level;
    bool is_at_night;
};

static const struct kap_handler_type *find_type(const struct kap_api *api, struct kap_str kind)
{
    for (const struct kap_handler_type *const *t = api->handler_types; t && *t; t++)
        if (kap_str_is(kind, (*t)->kind))
            return *t;
    return NULL;
}

/* A paging service pages once for each level of an alert, but it is also sent acknowledgements and repetitions. The
 * history is read backwards, so this takes back the page that was counted for a later delivery with the same level.
 * Returns the state of the alert at this handler. */
static struct service_page *uncount_repetition(const struct counter *c, struct kap_str handler,
                                               const struct kap_recorded_delivery *d)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    kap_buf_addf(&key, "%.*s %.*s ", KAP_STR_ARG(handler), KAP_STR_ARG(d->topic));
    kap_buf_add(&key, d->event);
    struct service_page *later = kap_map_get(c->service_pages, kap_buf_str(&key));
    if (!later) {
        later = KAP_ARENA_NEW(c->arena, struct service_page);
        (void)kap_map_put(c->service_pages, kap_buf_str(&key), later);
    } else if (later->entry && later->level == d->level) {
        add_pages(later->entry, -1, -(json_int_t)later->is_at_night);
    }
    *later = (struct service_page){ 0 };
    return later;
}

/* Returns false if the delivery belongs to the same message as the handler's previous one, which ended with it. */
static bool begins_message(const struct counter *c, struct kap_str handler, int64_t ended_ns)
{
    int64_t *previous_ns = kap_map_get(c->counted, handler);
    if (previous_ns && *previous_ns == ended_ns)
        return false;
    if (!previous_ns) {
        previous_ns = KAP_ARENA_NEW(c->arena, int64_t);
        (void)kap_map_put(c->counted, handler, previous_ns);
    }
    *previous_ns = ended_ns;
    return true;
}

static json_t *ensure_entry(const struct counter *c, int64_t local_ns, struct kap_str name, bool is_person)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    add_day(&key, local_ns);
    const size_t day_bytes = key.n;
    kap_buf_add(&key, name);
    json_t *entry = json_object_getn(c->by_key, key.p, key.n);
    if (entry)
        return entry;
    entry = json_pack("{s:s%, s:s%, s:b}", "day", key.p, day_bytes, "name", name.p, name.n, "is-person", is_person);
    json_object_setn(c->by_key, key.p, key.n, entry);
    json_array_append_new(c->entries, entry);
    return entry;
}

static bool count_delivery(void *ctx, const struct kap_recorded_delivery *d)
{
    const struct counter *c = ctx;
    const struct kap_handler_type *type = find_type(c->api, d->kind);
    const bool is_person = kap_is_contact(d->handler), is_service = type && type->deliver == KAP_DELIVER_INCIDENT;
    if (!d->sent || !(is_person || is_service || (type && type->makes_calls)) ||
        !past_filter_matches(c->filter, kap_sym(d->topic), d->event, d->time_ns))
        return true;
    KAP_AUTO_BUF struct kap_buf handler = { 0 };
    if (!is_person)
        kap_buf_addf(&handler, "%.*s/", KAP_STR_ARG(d->topic));
    kap_buf_add(&handler, d->handler);
    struct service_page *page = is_service ? uncount_repetition(c, kap_buf_str(&handler), d) : NULL;
    if (d->level == KAP_LEVEL_OK || !begins_message(c, kap_buf_str(&handler), d->last.at_ns))
        return true;
    const struct kap_str name = kap_strn(handler.p, is_person ? strcspn(handler.p, "/") : handler.n);
    const int64_t local_ns = to_local_ns(c->zone, d->last.at_ns);
    const int hour = kap_civil(local_ns).hour;
    const bool is_at_night = hour >= NIGHT_BEGINS_HOUR || hour < NIGHT_ENDS_HOUR;
    json_t *entry = ensure_entry(c, local_ns, name, is_person);
    add_pages(entry, 1, is_at_night);
    if (page)
        *page = (struct service_page){ entry, d->level, is_at_night };
    return true;
}

void kap_pages_count(const struct kap_api *api, struct kap_request *rq, const struct sent_query *query,
                     const struct kap_tz *zone, json_t *entries)
{
    struct kap_history_query q = { .from_ns = query->from_ns, .to_ns = query->to_ns };
    struct counter c = { .api = api,
                         .filter = query->filter,
                         .zone = zone,
                         .arena = kap_request_arena(rq),
                         .counted = kap_map_new(),
                         .service_pages = kap_map_new(),
                         .by_key = json_object(),
                         .entries = entries };
    kap_merged_list_cover_absent(api, rq, &q);
    kap_history_read(api->history, &q, &c, NULL, count_delivery);
    kap_map_free(c.counted);
    kap_map_free(c.service_pages);
    json_decref(c.by_key);
}

/* --- The sums of all members --- */

/* Returns a new array with a zero count for each day of the range, and adds its objects to `by_day`. */
static json_t *list_days(int64_t from_ns, int64_t to_ns, const struct kap_tz *zone, json_t *by_day)
{
    json_t *days = json_array();
    const int64_t last_ns = to_local_ns(zone, KAP_MAX(from_ns, to_ns - 1));
    for (int64_t ns = kap_time_truncate(to_local_ns(zone, from_ns), DAY_NS); ns <= last_ns; ns += DAY_NS) {
        KAP_AUTO_BUF struct kap_buf day = { 0 };
        add_day(&day, ns);
        json_t *counts = json_pack("{s:s, s:i, s:i}", "day", day.p, "pages", 0, "at-night", 0);
        json_object_set(by_day, day.p, counts);
        json_array_append_new(days, counts);
    }
    return days;
}

static int compare_receivers(const void *left, const void *right)
{
    const json_t *a = *(json_t *const *)left, *b = *(json_t *const *)right;
    const json_int_t more = kap_json_get_int(b, "pages") - kap_json_get_int(a, "pages");
    return more ? (more > 0) - (more < 0) : kap_str_cmp(kap_json_get_str(a, "name"), kap_json_get_str(b, "name"));
}

/* Returns the values of `by_name` as a new, sorted array. */
static json_t *sort_receivers(json_t *by_name)
{
    KAP_AUTO_FREE json_t **all = KAP_ARRAY(json_t *, json_object_size(by_name) + 1);
    json_t *sorted = json_array();
    size_t n = 0;
    for (void *it = json_object_iter(by_name); it; it = json_object_iter_next(by_name, it))
        all[n++] = json_object_iter_value(it);
    qsort(all, n, sizeof *all, compare_receivers);
    for (size_t i = 0; i < n; i++)
        json_array_append(sorted, all[i]);
    return sorted;
}

void kap_pages_summarize(const json_t *entries, int64_t from_ns, int64_t to_ns, const struct kap_tz *zone,
                         json_t *response)
{
    json_auto_t *by_day = json_object(), *by_name = json_object();
    json_object_set_new(response, "days", list_days(from_ns, to_ns, zone, by_day));
    for (size_t i = 0; i < json_array_size(entries); i++) {
        const json_t *entry = json_array_get(entries, i);
        const json_int_t pages = kap_json_get_int(entry, "pages"), at_night = kap_json_get_int(entry, "at-night");
        const char *name = kap_json_get_cstr(entry, "name");
        json_t *day = json_object_get(by_day, kap_json_get_cstr(entry, "day"));
        if (!day)
            continue;
        if (!json_object_get(by_name, name))
            json_object_set_new(
                by_name, name,
                json_pack("{s:s, s:b}", "name", name, "is-person", json_is_true(json_object_get(entry, "is-person"))));
        add_pages(day, pages, at_night);
        add_pages(json_object_get(by_name, name), pages, at_night);
    }
    json_object_set_new(response, "receivers", sort_receivers(by_name));
}
