/* Parses, completes and orders overrides. An override puts a person on call in one schedule for a limited time; its
 * "duty" is that person with the range of time. Where two overrides overlap, the one that was created later wins, so
 * the creation time is recorded. An absence, in which a person is away from all schedules, is read and ordered in the
 * same way.
 *
 * impl.h declares the exported functions. oncall_override_read() parses an override, oncall_override_complete()
 * validates a new one and adds what the user has omitted, and oncall_list_overrides() returns the duties of a
 * schedule's overrides, oldest first.
 *
 * The creation time of an override is encoded in a generated ID, which is a UUID of version 7 (RFC 9562). If the user
 * has chosen the ID, the time is stored under the key "made", but only if the override overlaps another. */
#include "oncall/impl.h"

#include "base/time/printed_time.h"
#include "base/time/time_input.h"
#include "oncall/read.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/numbers/uuid.h"

#include <inttypes.h>
#include <stdio.h>

/* The limit for a time in an ID. It lies in the year 2255, so that nanoseconds still fit into 64 bits. */
#define LATEST_MS INT64_C(9000000000000)
/* Offsets in the text of a UUID: the dash within the time, the end of the time, and the version digit. */
enum { TIME_DASH = 8, TIME_END = 13, VERSION = 14 };

/* --- Parsing --- */

static enum kap_status read_time(const json_t *json, const char *key, int64_t *ret, struct kap_error *err)
{
    if (kap_time_parse_rfc3339(kap_on_call_get_text(json_object_get(json, key)), ret, NULL) == KAP_OK)
        return KAP_OK;
    return kap_fail(err, KAP_EINVAL, "\"%s\" must be a time like \"2027-01-04 18:00\" or \"2027-01-04T18:00:00+01:00\"",
                    key);
}

/* Returns the time in a UUID of version 7, in milliseconds since 1970, or 0 if the ID is no such UUID. */
static int64_t get_time_from_id(struct kap_str id)
{
    int64_t ms = 0;
    if (id.n != KAP_UUID_LEN || id.p[TIME_DASH] != '-' || id.p[VERSION] != '7')
        return 0;
    for (size_t i = 0; i < TIME_END; i++) {
        if (i == TIME_DASH)
            continue;
        const int digit = kap_hex_digit(id.p[i]);
        if (digit < 0)
            return 0;
        ms = ms * 16 + digit;
    }
    return ms < LATEST_MS ? ms : 0;
}

/* Sets the creation time from the key "made", or else from the ID. */
static enum kap_status read_creation_time(const json_t *json, struct override *v, struct kap_error *err)
{
    int64_t created_ns = get_time_from_id(v->id) * KAP_MS;
    if (json_object_get(json, "made"))
        KAP_TRY(read_time(json, "made", &created_ns, err));
    v->created_ms = created_ns / KAP_MS;
    return KAP_OK;
}

enum kap_status oncall_override_read(enum kap_oncall_kind kind, const json_t *json, struct override **ret,
                                     struct kap_error *err)
{
    static const char *const of_override[] = { "id", "schedule", "person", "from", "to", "by", "made", "away", NULL };
    static const char *const of_absence[] = { "id", "person", "from", "to", "by", "made", NULL };
    const bool is_absence = kind == KAP_ONCALL_ABSENCE;
    struct kap_arena *arena = kap_arena_new_small();
    struct override *v = KAP_ARENA_NEW(arena, struct override);
    v->arena = arena;
    v->schedule = v->duty.person = v->away = KAP_STR("");
    enum kap_status st = kap_on_call_check_keys(json, is_absence ? of_absence : of_override, err);
    if (st == KAP_OK)
        st = kap_on_call_read_id(json_object_get(json, "id"), arena, &v->id, err);
    if (st == KAP_OK && !is_absence)
        st = kap_on_call_read_id(json_object_get(json, "schedule"), arena, &v->schedule, err);
    if (st == KAP_OK)
        st = kap_on_call_read_id(json_object_get(json, "person"), arena, is_absence ? &v->away : &v->duty.person, err);
    if (st == KAP_OK)
        st = read_time(json, "from", &v->duty.from_ns, err);
    if (st == KAP_OK)
        st = read_time(json, "to", &v->duty.to_ns, err);
    if (st == KAP_OK && v->duty.to_ns <= v->duty.from_ns)
        st = kap_fail(err, KAP_EINVAL, "\"to\" must be later than \"from\", whose default is now");
    if (st == KAP_OK)
        st = read_creation_time(json, v, err);
    if (st == KAP_OK && json_object_get(json, "away"))
        st = kap_on_call_read_id(json_object_get(json, "away"), arena, &v->away, err);
    v->by = kap_arena_str(arena, kap_on_call_get_text(json_object_get(json, "by")));
    if (st != KAP_OK) {
        kap_arena_free(arena);
        return kap_wrap(err, "%s", is_absence ? "absence" : "override");
    }
    *ret = v;
    return KAP_OK;
}

/* --- Ordering --- */

/* Orders overrides by creation time. An override has none if its ID does not encode it and it lacks the key "made".
 * Overrides without one come first, and are ordered by their start, because most began when they were created. */
static int compare_by_creation(const void *left, const void *right)
{
    const struct override *a = left, *b = right;
    if (a->created_ms != b->created_ms)
        return a->created_ms < b->created_ms ? -1 : 1;
    if (a->duty.from_ns != b->duty.from_ns)
        return a->duty.from_ns < b->duty.from_ns ? -1 : 1;
    return kap_str_cmp(a->id, b->id);
}

const struct override *oncall_next_absence(const struct kap_oncall *o, size_t *at)
{
    /* Positions in the map of overrides follow those in the map of absences. */
    const size_t first_override = SIZE_MAX / 2;
    void *p;
    if (*at < first_override && kap_map_next(o->absences, at, NULL, &p))
        return p;
    for (size_t i = *at < first_override ? 0 : *at - first_override; kap_map_next(o->overrides, &i, NULL, &p);) {
        *at = first_override + i;
        if (((const struct override *)p)->away.n)
            return p;
    }
    return NULL;
}

static bool has_namesake(const struct kap_oncall *o, const struct person *person)
{
    struct kap_str id;
    void *other;
    for (size_t i = 0; kap_map_next(o->people, &i, &id, &other);)
        if (other != person && kap_str_is_nocase(id, person->id.p))
            return true;
    return false;
}

struct kap_duties oncall_list_overrides(const struct kap_oncall *o, struct kap_str schedule, struct kap_arena *arena)
{
    struct override *own = NULL;
    size_t n = 0;
    void *p;
    for (size_t i = 0; kap_map_next(o->overrides, &i, NULL, &p);) {
        const struct override *cover = p;
        if (!kap_str_eq(cover->schedule, schedule))
            continue;
        own = KAP_ARENA_GROW(arena, own, n);
        own[n++] = *cover;
    }
    const struct override *v;
    for (size_t at = 0; (v = oncall_next_absence(o, &at));) {
        const struct person *person = oncall_find_person(o, v->away);
        if (!person)
            continue;
        own = KAP_ARENA_GROW(arena, own, n);
        own[n] = *v;
        own[n++].duty = (struct kap_duty){ person->id, v->duty.from_ns, v->duty.to_ns, .is_away = true,
                                           .has_namesake = has_namesake(o, person) };
    }
    if (own)
        qsort(own, n, sizeof *own, compare_by_creation);
    struct kap_duty *duties = KAP_ARENA_ARRAY(arena, struct kap_duty, n + 1);
    for (size_t i = 0; i < n; i++)
        duties[i] = own[i].duty;
    return (struct kap_duties){ duties, n };
}

/* --- Completing a new override --- */

const struct kap_schedule *oncall_find_home_schedule(const struct kap_oncall *o, const struct person *person)
{
    const int64_t now_ns = kap_clock_wall(o->opts.clock);
    const struct kap_schedule *home = NULL;
    struct kap_str id;
    void *p;
    for (size_t i = 0; person && kap_map_next(o->schedules, &i, &id, &p);)
        if ((!home || kap_str_cmp(id, home->id) < 0) && oncall_names_person(p, person, now_ns))
            home = ((const struct plan *)p)->schedule;
    return home;
}

/* Sets "id" to a random UUID of version 7 that contains the creation time. */
static void set_id(json_t *json, int64_t created_ms)
{
    kap_uuid random;
    kap_uuid_new(random);
    json_object_set_new(
        json, "id",
        json_sprintf("%08" PRIx64 "-%04" PRIx64 "-7%s", created_ms >> 16, created_ms & 0xffff, random + VERSION + 1));
}

/* Rewrites a time like "2027-01-04 18:00" or "Mon 4 Jan 18:00 CET" in RFC 3339 format. It is interpreted in `tz`, the
 * schedule's zone. */
static void complete_time(const struct kap_tz *tz, int64_t now_ns, json_t *json, const char *key)
{
    int64_t time_ns;
    if (kap_parse_printed_time(kap_on_call_get_text(json_object_get(json, key)), tz, now_ns, &time_ns))
        kap_json_set_time(json, key, time_ns);
}

/* Rewrites a "to" that is a duration, such as "8h", as the time that long after "from". */
static void complete_duration(json_t *json)
{
    int64_t from_ns, length_ns, to_ns;
    if (kap_parse_typed_duration(kap_json_get_str(json, "to"), &length_ns, NULL) == KAP_OK &&
        read_time(json, "from", &from_ns, NULL) == KAP_OK && !__builtin_add_overflow(from_ns, length_ns, &to_ns))
        kap_json_set_time(json, "to", to_ns);
}

/* Records the creation time of the new override `v` in `json`. The time is made later than that of every override and
 * absence that it overlaps and may contradict, so that the new one wins even if another member's clock is ahead. */
static void set_creation_time(const struct kap_oncall *o, const struct override *v, bool has_own_id, int64_t now_ns,
                              json_t *json)
{
    int64_t created_ms = now_ns / KAP_MS;
    bool overlaps = false;
    void *p;
    const struct kap_map *const maps[] = { o->overrides, o->absences };
    for (size_t m = 0; m < KAP_COUNT(maps); m++)
        for (size_t i = 0; kap_map_next(maps[m], &i, NULL, &p);) {
            const struct override *other = p;
            const bool may_contradict = kap_str_eq(other->schedule, v->schedule) || v->away.n || other->away.n;
            if (may_contradict && !kap_str_eq(other->id, v->id) && other->duty.from_ns < v->duty.to_ns &&
                v->duty.from_ns < other->duty.to_ns) {
                overlaps = true;
                created_ms = KAP_MAX(created_ms, other->created_ms + 1);
            }
        }
    if (!has_own_id)
        set_id(json, created_ms);
    else if (overlaps)
        kap_json_set_time(json, "made", created_ms * KAP_MS);
}

static enum kap_status check_override(const struct kap_oncall *o, const struct override *v, struct kap_error *err)
{
    if (!kap_map_get(o->schedules, v->schedule))
        return kap_fail(err, KAP_ENOTFOUND, "there is no schedule \"%.*s\"", KAP_STR_ARG(v->schedule));
    if (!oncall_find_person(o, v->duty.person))
        return kap_fail(err, KAP_ENOTFOUND, "there is no person \"%.*s\"", KAP_STR_ARG(v->duty.person));
    if (v->away.n && !oncall_find_person(o, v->away))
        return kap_fail(err, KAP_ENOTFOUND, "there is no person \"%.*s\"", KAP_STR_ARG(v->away));
    if (oncall_find_person(o, v->away) == oncall_find_person(o, v->duty.person))
        return kap_fail(err, KAP_EINVAL, "override: %.*s cannot both take over and be away", KAP_STR_ARG(v->away));
    return KAP_OK;
}

/* The length is limited, so that a mistyped year does not end a person's pages for good. */
static enum kap_status check_absence(const struct kap_oncall *o, const struct override *v, struct kap_error *err)
{
    if (!oncall_find_person(o, v->away))
        return kap_fail(err, KAP_ENOTFOUND, "there is no person \"%.*s\"", KAP_STR_ARG(v->away));
    if ((uint64_t)v->duty.to_ns - (uint64_t)v->duty.from_ns > (uint64_t)ONCALL_LONGEST_NS)
        return kap_fail(err, KAP_EINVAL, "absence: \"from\" and \"to\" may be a year apart at most");
    return KAP_OK;
}

/* Returns the zone in which the times of a new override or absence are read. */
static const struct kap_tz *find_zone(const struct kap_oncall *o, enum kap_oncall_kind kind, const json_t *json)
{
    const struct plan *p = kap_map_get(o->schedules, kap_json_get_str(json, "schedule"));
    const struct kap_schedule *s = p ? p->schedule : NULL;
    if (kind == KAP_ONCALL_ABSENCE)
        s = oncall_find_home_schedule(o, oncall_find_person(o, kap_json_get_str(json, "person")));
    return s ? s->tz : NULL;
}

/* Does the work of oncall_override_complete(). The caller holds the lock. */
static enum kap_status complete_override(const struct kap_oncall *o, enum kap_oncall_kind kind, json_t *json,
                                         int64_t now_ns, struct kap_error *err)
{
    const struct kap_tz *zone = find_zone(o, kind, json);
    const json_t *from = json_object_get(json, "from");
    const bool has_own_id = json_object_get(json, "id"), is_absence = kind == KAP_ONCALL_ABSENCE;
    struct override *v;
    if (!from || json_is_null(from) || (json_is_string(from) && json_string_length(from) == 0))
        kap_json_set_time(json, "from", now_ns);
    complete_time(zone, now_ns, json, "from");
    complete_time(zone, now_ns, json, "to");
    complete_duration(json);
    json_object_del(json, "made");
    if (!has_own_id)
        set_id(json, now_ns / KAP_MS);
    KAP_TRY(oncall_override_read(kind, json, &v, err));
    enum kap_status st = is_absence ? check_absence(o, v, err) : check_override(o, v, err);
    if (st == KAP_OK && v->duty.to_ns <= now_ns)
        st = kap_fail(err, KAP_EINVAL, "%s: its end, %s, is in the past", is_absence ? "absence" : "override",
                      kap_json_get_cstr(json, "to"));
    if (st == KAP_OK)
        set_creation_time(o, v, has_own_id, now_ns, json);
    kap_arena_free(v->arena);
    return st;
}

enum kap_status oncall_override_complete(struct kap_oncall *o, enum kap_oncall_kind kind, json_t *json,
                                         struct kap_error *err)
{
    const int64_t now_ns = kap_clock_wall(o->opts.clock);
    kap_lock(&o->lock);
    const enum kap_status st = complete_override(o, kind, json, now_ns, err);
    kap_unlock(&o->lock);
    return st;
}
