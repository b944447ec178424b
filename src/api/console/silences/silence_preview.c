/* Matches a silence against alerts, and previews a silence that is not stored yet (silence_preview.h). The preview
 * lists the open alerts that the silence matches, and those that it matches except for their level ("loud" in the
 * response). It also counts the notifications of the last day that the silence would have prevented ("kept-back"), from
 * the history of all members. */
#include "api/console/silences/silence_preview.h"

#include "api/console/alerts/alert_texts.h"
#include "api/v1/forwarding/fan_out.h"
#include "api/v1/forwarding/merged_list.h"
#include "api/v1/resource.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "config/definitions/silences.h"
#include "base/time/duration.h"
#include "history/history.h"

/* The most alerts in each of the preview's two lists of open alerts. */
enum { OPEN_SHOWN_MAX = 200 };

const struct kap_alert_query silence_all_open = { .state = { "free,taken,silenced",
                                                             sizeof "free,taken,silenced" - 1 } };

/* --- Matching a silence against an alert --- */

/* How well a silence matches an alert. A better match has a higher value. */
enum match { MATCH_NONE, MATCH_EXCEPT_LEVEL, MATCH_FULL };

/* Matches a silence that lists its alerts, each with the highest level that it silences, against one topic of an
 * alert. */
static enum match match_named_alert(const struct kap_silence *s, const struct kap_listed_alert *a,
                                    const struct kap_sym *topic)
{
    for (size_t i = 0; i < s->nalerts; i++)
        if (kap_str_eq(s->alerts[i].event, a->id) && kap_str_eq(s->alerts[i].topic, kap_sym_str(topic)))
            return a->level <= s->alerts[i].level && (s->levels == 0 || s->levels >> a->level & 1) ? MATCH_FULL
                                                                                                   : MATCH_EXCEPT_LEVEL;
    return MATCH_NONE;
}

/* Returns the best match of the silence in any topic of the alert. */
static enum match match_alert(const struct kap_silence *s, const struct kap_listed_alert *a)
{
    enum match best = MATCH_NONE;
    for (size_t i = 0; i < a->ntopics && best != MATCH_FULL; i++) {
        const struct kap_event ev = alert_as_event(a, a->topics[i]);
        const enum match match = s->nalerts                               ? match_named_alert(s, a, a->topics[i])
                                 : !kap_silence_matches_any_level(s, &ev) ? MATCH_NONE
                                 : kap_silence_matches(s, &ev)            ? MATCH_FULL
                                                                          : MATCH_EXCEPT_LEVEL;
        best = KAP_MAX(best, match);
    }
    return best;
}

/* --- The hits of all silences --- */

/* The hits of one silence. */
struct hit_count {
    size_t n;
    /* The alert that was counted last. A silence may match it in several topics. */
    const struct kap_listed_alert *last;
};

/* The context of count_hit(). */
struct hit_counter {
    /* Maps the ID of a silence to its struct hit_count, which is in the arena. */
    struct kap_map *hits;
    struct kap_arena *arena;
    const struct kap_listed_alert *alert;
};

static void count_hit(void *ctx, const struct kap_silence *s)
{
    const struct hit_counter *counter = ctx;
    struct hit_count *count = kap_map_get(counter->hits, s->id);
    if (!count)
        (void)kap_map_put(counter->hits, s->id, count = KAP_ARENA_NEW(counter->arena, struct hit_count));
    count->n += count->last != counter->alert;
    count->last = counter->alert;
}

struct kap_map *silence_count_hits(const struct alert_selection *open)
{
    struct kap_silences *all = kap_stored_silences_registry(open->api->silences);
    struct hit_counter counter = { .hits = kap_map_new(), .arena = open->arena };
    for (size_t i = 0; i < open->n; i++) {
        counter.alert = open->items[i].alert;
        for (size_t t = 0; t < counter.alert->ntopics; t++) {
            const struct kap_event ev = alert_as_event(counter.alert, counter.alert->topics[t]);
            kap_silences_each_hitting(all, &ev, open->now_ns, count_hit, &counter);
        }
    }
    return counter.hits;
}

size_t silence_get_hits(const struct kap_map *hits, const struct kap_silence *s)
{
    const struct hit_count *count = kap_map_get(hits, s->id);
    return count ? count->n : 0;
}

/* --- Silences that last until their alerts are OK --- */

enum kap_status silence_name_alerts(const struct kap_api *api, const struct kap_silence *s, json_t *json,
                                    struct kap_arena *arena, struct kap_error *err)
{
    struct alert_selection open;
    KAP_TRY(alert_select(api, &silence_all_open, arena, &open, err));
    json_t *list = json_array();
    for (size_t i = 0; i < open.n; i++)
        if (match_alert(s, open.items[i].alert) == MATCH_FULL)
            kap_listed_alert_add_to_silence(open.items[i].alert, (struct kap_silence_alert){ 0 }, list);
    alert_select_done(&open);
    const size_t n = json_array_size(list);
    json_object_set_new(json, "alerts", list);
    if (n == 0)
        return kap_fail(err, KAP_ESTATE, "no open alert is hit that could become OK: say for how long instead");
    if (n > KAP_SILENCE_ALERTS)
        return kap_fail(err, KAP_ELIMIT,
                        "it would hold until %zu alerts are OK, at most %d can be named: say for how long "
                        "instead",
                        n, KAP_SILENCE_ALERTS);
    return KAP_OK;
}

/* --- Open alerts in the preview --- */

/* Orders alerts as the alert list does: the highest level first, and then the latest. */
static int compare_items(const void *x, const void *y)
{
    const struct alert_item *a = x, *b = y;
    if (a->level != b->level)
        return a->level > b->level ? -1 : 1;
    if (a->alert->level_ns != b->alert->level_ns)
        return a->alert->level_ns > b->alert->level_ns ? -1 : 1;
    return kap_str_cmp(a->alert->id, b->alert->id);
}

/* Moves the open alerts that the silence matches at any level to the front, in the order of the list. Returns their
 * number. */
static size_t sort_matching_first(const struct kap_silence *s, struct alert_selection *open)
{
    size_t n = 0;
    for (size_t i = 0; i < open->n; i++) {
        if (match_alert(s, open->items[i].alert) == MATCH_NONE)
            continue;
        const struct alert_item item = open->items[i];
        open->items[i] = open->items[n];
        open->items[n++] = item;
    }
    if (n)
        qsort(open->items, n, sizeof *open->items, compare_items);
    return n;
}

/* Writes those of the first `nmatching` open alerts that have exactly this kind of match as an array under `rows_key`,
 * and their full number under `count_key`. */
static void write_rows(const struct kap_silence *s, struct alert_selection *open, size_t nmatching, enum match match,
                       const char *count_key, const char *rows_key, struct kap_json *j)
{
    size_t n = 0;
    kap_json_member_array(j, rows_key);
    for (size_t i = 0; i < nmatching; i++) {
        if (match_alert(s, open->items[i].alert) != match)
            continue;
        if (n++ < OPEN_SHOWN_MAX) {
            const struct alert_row row = { .items = &open->items[i], .n = 1 };
            alert_write_row(open, &row, NULL, j);
        }
    }
    kap_json_array_end(j);
    kap_json_member_u64(j, count_key, n);
}

/* --- Notifications of the last day that the silence would have prevented --- */

/* The number of half hours in the day's histogram, and the most alerts that are listed with it. */
enum { HALF_HOURS = 48, PREVENTED_SHOWN_MAX = 20 };

/* Counts of the notifications that a silence would have prevented. */
struct prevented {
    const struct kap_silence *silence;
    /* The beginning of the day that is examined. */
    int64_t from_ns;
    /* Number of notifications: in total, by level, and by half hour. */
    size_t count, levels[KAP_LEVEL_CRITICAL + 1], half_hours[HALF_HOURS];
    /* The alerts that the silence matches, each with its "count" of notifications, under the key "topic\nid". */
    json_t *alerts;
};

/* Counts a delivery if it was sent, is about one of the matched alerts, and has a level that the silence covers. */
static bool count_prevented(void *ctx, const struct kap_recorded_delivery *d)
{
    struct prevented *k = ctx;
    const size_t at = (size_t)KAP_MIN((d->last.at_ns - k->from_ns) / (30 * KAP_MINUTE), HALF_HOURS - 1);
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    kap_buf_addf(&key, "%.*s\n%.*s", KAP_STR_ARG(d->topic), KAP_STR_ARG(d->event));
    json_t *entry = json_object_get(k->alerts, key.p);
    if (!d->sent || !entry || !(k->silence->levels == 0 || k->silence->levels >> d->level & 1))
        return true;
    k->count++;
    k->levels[d->level]++;
    k->half_hours[at]++;
    json_object_set_new(entry, "count", json_integer(kap_json_get_int(entry, "count") + 1));
    return true;
}

/* Adds the alert of a level change to `alerts` if the silence matches it at any level. This needs its own pass over the
 * history, because level changes have the tags and deliveries do not. */
static bool collect_matching_alert(void *ctx, const struct kap_recorded_change *c)
{
    struct prevented *k = ctx;
    if (match_alert(k->silence, &c->alert) == MATCH_NONE)
        return true;
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    const struct kap_str topic = kap_sym_str(c->alert.topics[0]);
    kap_buf_addf(&key, "%.*s\n%.*s", KAP_STR_ARG(topic), KAP_STR_ARG(c->alert.id));
    if (json_object_get(k->alerts, key.p))
        return true;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    json_object_set_new(k->alerts, key.p,
                        json_pack("{s:s%, s:s%, s:o, s:s%, s:i}", "topic", topic.p, topic.n, "id", c->alert.id.p,
                                  c->alert.id.n, "name", kap_json_tree_str(alert_make_name(&c->alert, arena)),
                                  "message", c->alert.message.p, c->alert.message.n, "count", 0));
    return true;
}

/* Adds the counts from the response of another member. Each member counts the deliveries that it has made. */
static void add_member_counts(struct prevented *k, const json_t *theirs)
{
    const json_t *levels = json_object_get(theirs, "levels"), *halves = json_object_get(theirs, "half-hours"), *v;
    size_t i;
    k->count += (size_t)kap_json_get_int(theirs, "count");
    for (int l = KAP_LEVEL_OK; l <= KAP_LEVEL_CRITICAL; l++)
        k->levels[l] += (size_t)json_integer_value(json_object_get(levels, kap_level_name((enum kap_level)l)));
    for (i = 0; i < HALF_HOURS; i++)
        k->half_hours[i] += (size_t)json_integer_value(json_array_get(halves, i));
    json_array_foreach(json_object_get(theirs, "alerts"), i, v)
    {
        KAP_AUTO_BUF struct kap_buf key = { 0 };
        const char *topic = json_string_value(json_object_get(v, "topic"));
        const char *id = json_string_value(json_object_get(v, "id"));
        kap_buf_addf(&key, "%s\n%s", topic ? topic : "", id ? id : "");
        json_t *entry = json_object_get(k->alerts, key.p);
        const json_int_t n = kap_json_get_int(entry, "count");
        if (!entry)
            json_object_set_new(k->alerts, key.p, json_deep_copy(v));
        else
            json_object_set_new(entry, "count", json_integer(n + kap_json_get_int(v, "count")));
    }
}

/* Sends the same request to the other members, and adds their counts. */
static void add_other_members(const struct kap_api *api, struct kap_request *rq, struct prevented *k)
{
    KAP_AUTO_RESPONSES struct kap_member_responses all = kap_fan_out(
        api, rq, KAP_STR(KAP_HTTP_BASE "/alerts/silences?preview=true"), kap_request_body(rq));
    for (size_t i = 0; i < all.n; i++)
        add_member_counts(k, json_object_get(all.v[i].json, "kept-back"));
}

static int compare_counts(const void *x, const void *y)
{
    const json_int_t a = json_integer_value(json_object_get(*(json_t *const *)x, "count")),
                     b = json_integer_value(json_object_get(*(json_t *const *)y, "count"));
    return (a < b) - (a > b);
}

/* Writes "alerts": the alerts with the most prevented notifications. */
static void write_top_alerts(const struct prevented *k, struct kap_json *j)
{
    KAP_AUTO_FREE json_t **v = KAP_ARRAY(json_t *, json_object_size(k->alerts) + 1);
    size_t n = 0;
    const char *key;
    json_t *one;
    json_object_foreach(k->alerts, key, one)
    {
        if (kap_json_get_int(one, "count"))
            v[n++] = one;
    }
    qsort(v, n, sizeof *v, compare_counts);
    kap_json_member_array(j, "alerts");
    for (size_t i = 0; i < KAP_MIN(n, (size_t)PREVENTED_SHOWN_MAX); i++) {
        char *text = json_dumps(v[i], JSON_COMPACT);
        kap_json_raw(j, kap_str(text));
        free(text);
    }
    kap_json_array_end(j);
}

/* Counts the prevented notifications on all members, and writes them as "kept-back". */
static void write_prevented(const struct kap_api *api, struct kap_request *rq, const struct kap_silence *s,
                            struct kap_json *j)
{
    const int64_t now_ns = kap_clock_wall(api->clock);
    struct prevented k = { .silence = s, .from_ns = now_ns - 24 * KAP_HOUR, .alerts = json_object() };
    struct kap_history_query q = { .from_ns = k.from_ns, .to_ns = INT64_MAX };
    kap_merged_list_cover_absent(api, rq, &q);
    kap_history_read(api->history, &q, &k, collect_matching_alert, NULL);
    if (json_object_size(k.alerts))
        kap_history_read(api->history, &q, &k, NULL, count_prevented);
    add_other_members(api, rq, &k);
    kap_json_member_object(j, "kept-back");
    kap_json_member_time(j, "from", k.from_ns);
    kap_json_member_u64(j, "count", k.count);
    kap_json_member_object(j, "levels");
    for (int l = KAP_LEVEL_CRITICAL; l >= KAP_LEVEL_OK; l--)
        kap_json_member_u64(j, kap_level_name((enum kap_level)l), k.levels[l]);
    kap_json_object_end(j);
    kap_json_member_array(j, "half-hours");
    for (size_t i = 0; i < HALF_HOURS; i++)
        kap_json_u64(j, k.half_hours[i]);
    kap_json_array_end(j);
    write_top_alerts(&k, j);
    kap_json_object_end(j);
    json_decref(k.alerts);
}

/* Adds a duration to a definition without an end, to make it valid. The end does not affect the preview. */
static void add_default_duration(json_t *json)
{
    if (json_is_object(json) && !json_object_get(json, "expires") && !json_object_get(json, "duration"))
        json_object_set_new(json, "duration", json_string("1h"));
}

void silence_reply_preview(const struct kap_api *api, struct kap_request *rq, json_t *json)
{
    struct kap_silence s;
    struct alert_selection open;
    struct kap_error err;
    struct kap_json j;
    add_default_duration(json);
    if (kap_silence_make(json, kap_clock_wall(api->clock), &s, &err) != KAP_OK) {
        kap_reply_error(rq, 400, "%s", err.msg);
        return;
    }
    if (alert_select(api, &silence_all_open, kap_request_arena(rq), &open, &err) == KAP_OK) {
        const size_t nmatching = sort_matching_first(&s, &open);
        kap_reply_json(rq, &j);
        kap_json_object(&j);
        write_rows(&s, &open, nmatching, MATCH_FULL, "hits", "events", &j);
        write_rows(&s, &open, nmatching, MATCH_EXCEPT_LEVEL, "loud", "loud-events", &j);
        kap_json_member_u64(&j, "others", open.n - nmatching);
        alert_select_done(&open);
        write_prevented(api, rq, &s, &j);
        if (!kap_request_is_from_member(rq))
            silence_write_misses(api, &s, kap_request_arena(rq), &j);
        kap_json_object_end(&j);
        kap_reply_body(rq, 200, NULL);
    } else {
        kap_reply_failure(rq, err.status, &err);
    }
    kap_silence_done(&s);
}
