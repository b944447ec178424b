/* Implements page_counts.h. The deliveries are counted while the history is read, without being copied.
 * A page is at night from 22:00 to 07:00. */
#include "api/console/incidents/page_counts.h"

#include "alerts/notify/destination.h"
#include "api/console/incidents/page_finder.h"
#include "api/v1/forwarding/merged_list.h"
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

bool kap_page_is_at_night(const struct kap_tz *zone, int64_t sent_ns)
{
    const int hour = kap_civil(to_local_ns(zone, sent_ns)).hour;
    return hour >= NIGHT_BEGINS_HOUR || hour < NIGHT_ENDS_HOUR;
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
    const struct past_filter *filter;
    const struct kap_tz *zone;
    struct kap_page_finder *finder;
    /* Maps a day and a receiver to their object, which is also in the array `entries`. */
    json_t *by_key, *entries;
};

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

static void count_page(void *ctx, const struct kap_sent_page *page)
{
    const struct counter *c = ctx;
    const bool is_person = kap_is_contact(kap_sym_str(page->handler));
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    if (is_person)
        kap_buf_addn(&name, page->handler->s, strcspn(page->handler->s, "/"));
    else
        kap_buf_addf(&name, "%s/%s", page->topic->s, page->handler->s);
    add_pages(ensure_entry(c, to_local_ns(c->zone, page->sent_ns), kap_buf_str(&name), is_person), 1,
              kap_page_is_at_night(c->zone, page->sent_ns));
}

static bool examine_delivery(void *ctx, const struct kap_recorded_delivery *d)
{
    const struct counter *c = ctx;
    if (past_filter_matches(c->filter, kap_sym(d->topic), d->event, d->time_ns))
        kap_page_finder_add(c->finder, d);
    return true;
}

void kap_pages_count(const struct kap_api *api, struct kap_request *rq, const struct sent_query *query,
                     const struct kap_tz *zone, json_t *entries)
{
    struct kap_history_query q = { .from_ns = query->from_ns, .to_ns = query->to_ns };
    struct counter c = { .filter = query->filter, .zone = zone, .by_key = json_object(), .entries = entries };
    c.finder = kap_page_finder_new(api, count_page, &c);
    kap_merged_list_cover_absent(api, rq, &q);
    kap_history_read(api->history, &q, &c, NULL, examine_delivery);
    kap_page_finder_finish(c.finder);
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
