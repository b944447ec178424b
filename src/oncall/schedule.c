/* Parses and validates the JSON definition of an on-call schedule: its rotations, in which people take turns, and its
 * escalation steps. schedule.h shows the format. */
#include "oncall/schedule.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "base/time/zone_names.h"
#include "oncall/read.h"

#include <stdio.h>

#define DEFAULT_REPEAT_NS (30 * KAP_MINUTE)

/* --- Rotations --- */

/* Reads one ID, or a list of 1 to `max_people` IDs. */
static enum kap_status read_people(const json_t *v, struct kap_arena *arena, size_t max_people, struct kap_people *ret,
                                   struct kap_error *err)
{
    const size_t n = json_is_string(v) ? 1 : json_array_size(v);
    if (n == 0 || n > max_people)
        return kap_fail(err, KAP_EINVAL, "must name 1 to %zu people", max_people);
    *ret = (struct kap_people){ KAP_ARENA_ARRAY(arena, struct kap_str, n), n };
    for (size_t i = 0; i < n; i++)
        KAP_TRY(kap_on_call_read_id(json_is_string(v) ? v : json_array_get(v, i), arena, &ret->v[i], err));
    return KAP_OK;
}

/* Parses a date like "2027-01-04" into days since 1970-01-01. */
static enum kap_status read_day(const json_t *v, int64_t *ret, struct kap_error *err)
{
    const struct kap_str text = kap_on_call_get_text(v);
    char whole[32];
    int64_t time_ns;
    snprintf(whole, sizeof whole, "%.*sT00:00:00Z", (int)KAP_MIN(text.n, (size_t)11), text.n ? text.p : "");
    if (text.n != 10 || kap_time_parse_rfc3339(kap_str(whole), &time_ns, NULL) != KAP_OK)
        return kap_fail(err, KAP_EINVAL, "must be a day like \"2027-01-04\"");
    *ret = time_ns / (24 * KAP_HOUR);
    return KAP_OK;
}

/* Reads a rotation's "change", the weekly times at which a turn can end. Changes at the same time of day are merged
 * into one, so that none counts twice. */
static enum kap_status read_changes(const json_t *v, struct kap_rotation *ret, struct kap_error *err)
{
    struct kap_window given[KAP_WINDOWS_MAX];
    size_t n;
    KAP_TRY(kap_windows_read(v, KAP_TIMES_MOMENTS, given, &n, err));
    for (size_t i = 0; i < n; i++) {
        size_t k = 0;
        if (n > 1 && given[i].from_minute == 24 * 60)
            return kap_fail(err, KAP_EINVAL, "write 00:00 of the next day instead of 24:00");
        while (k < ret->nchanges && ret->changes[k].from_minute != given[i].from_minute)
            k++;
        ret->changes[k].from_minute = given[i].from_minute;
        ret->changes[k].days |= given[i].days;
        ret->nchanges += k == ret->nchanges;
    }
    return KAP_OK;
}

static enum kap_status read_rotation(const json_t *json, struct kap_arena *arena, struct kap_rotation *ret,
                                     struct kap_error *err)
{
    enum { FIRST_MONDAY = 4 /* 1970-01-05 */ };
    static const char *const known[] = { "people", "change", "every", "from", "hours", NULL };
    const json_t *change = json_object_get(json, "change"), *hours = json_object_get(json, "hours"),
                 *every = json_object_get(json, "every"), *from = json_object_get(json, "from");
    *ret = (struct kap_rotation){ .every = 1, .from_day = FIRST_MONDAY };
    KAP_TRY(kap_on_call_check_keys(json, known, err));
    if (read_people(json_object_get(json, "people"), arena, KAP_ROTATION_PEOPLE, &ret->people, err) != KAP_OK)
        return KAP_WRAP_KEY(err, "people");
    if (change && read_changes(change, ret, err) != KAP_OK)
        return KAP_WRAP_KEY(err, "change");
    if (ret->people.n > 1 && ret->nchanges == 0)
        return KAP_FAIL_AT_KEY(err, "change", "\"change\" is missing: when the next person begins, like \"mon 09:00\"");
    if (hours && kap_windows_read(hours, KAP_TIMES_OPEN_RANGES, ret->hours, &ret->nhours, err) != KAP_OK)
        return KAP_WRAP_KEY(err, "hours");
    if (hours && ret->nhours == 0)
        return KAP_FAIL_AT_KEY(err, "hours", "\"hours\" must not be an empty list");
    if (from && read_day(from, &ret->from_day, err) != KAP_OK)
        return KAP_WRAP_KEY(err, "from");
    if (every && (json_integer_value(every) < 1 || json_integer_value(every) > 1000))
        return KAP_FAIL_AT_KEY(
            err, "every",
            "\"every\" must be a number from 1 to 1000 without quotes: with 2, a person stays for two shifts");
    ret->every = every ? (unsigned)json_integer_value(every) : 1;
    return KAP_OK;
}

/* --- Escalation steps --- */

/* Reads a step's "notify" of the form {"schedule": "secondary"}. */
static enum kap_status read_other_schedule(const json_t *notify, struct kap_arena *arena, struct kap_step *ret,
                                           struct kap_error *err)
{
    static const char *const known[] = { "schedule", NULL };
    ret->who = KAP_STEP_SCHEDULE;
    KAP_TRY(kap_on_call_check_keys(notify, known, err));
    return kap_on_call_read_id(json_object_get(notify, "schedule"), arena, &ret->schedule, err);
}

static enum kap_status read_step(const json_t *json, struct kap_arena *arena, struct kap_step *ret,
                                 struct kap_error *err)
{
    static const char *const known[] = { "notify", "after", NULL };
    static const char *const words[] = {
        [KAP_STEP_ON_CALL] = "on-call", [KAP_STEP_NEXT] = "next", [KAP_STEP_EVERYBODY] = "everybody"
    };
    const json_t *notify = json_object_get(json, "notify");
    *ret = (struct kap_step){ .who = KAP_STEP_PEOPLE };
    KAP_TRY(kap_on_call_check_keys(json, known, err));
    KAP_TRY(kap_on_call_read_after(json_object_get(json, "after"), &ret->after_ns, err));
    for (size_t i = 0; i < KAP_COUNT(words); i++)
        if (kap_str_is(kap_on_call_get_text(notify), words[i])) {
            ret->who = i;
            return KAP_OK;
        }
    const enum kap_status st = json_is_object(notify)
                                   ? read_other_schedule(notify, arena, ret, err)
                                   : read_people(notify, arena, KAP_ON_CALL_PEOPLE, &ret->people, err);
    return st == KAP_OK ? KAP_OK : KAP_WRAP_KEY(err, "notify");
}

/* Sets the steps of a schedule that defines none. */
static void set_default_steps(struct kap_schedule *s)
{
    static const struct kap_step usual[] = { { .who = KAP_STEP_ON_CALL },
                                             { .who = KAP_STEP_NEXT, .after_ns = 5 * KAP_MINUTE },
                                             { .who = KAP_STEP_EVERYBODY, .after_ns = 10 * KAP_MINUTE } };
    s->nsteps = KAP_COUNT(usual);
    s->steps = KAP_ARENA_ARRAY(s->arena, struct kap_step, s->nsteps);
    memcpy(s->steps, usual, sizeof usual);
}

static enum kap_status read_steps(struct kap_schedule *s, const json_t *list, struct kap_error *err)
{
    const size_t n = json_array_size(list);
    if (!list) {
        set_default_steps(s);
        return KAP_OK;
    }
    if (n == 0 || n > KAP_SCHEDULE_STEPS)
        return KAP_FAIL_AT_KEY(err, "steps", "\"steps\" must be a list of 1 to %d steps", KAP_SCHEDULE_STEPS);
    s->steps = KAP_ARENA_ARRAY(s->arena, struct kap_step, n);
    for (; s->nsteps < n; s->nsteps++) {
        struct kap_step *step = &s->steps[s->nsteps];
        if (read_step(json_array_get(list, s->nsteps), s->arena, step, err) != KAP_OK) {
            kap_error_add_element(err, "steps", s->nsteps);
            return kap_wrap(err, "step %zu", s->nsteps + 1);
        }
        if (s->nsteps && step->after_ns < step[-1].after_ns)
            return kap_fail(err, KAP_EINVAL, "step %zu is before the previous one: \"after\" counts from the beginning",
                            s->nsteps + 1);
    }
    return KAP_OK;
}

/* --- The whole schedule --- */

static enum kap_status read_rotations(struct kap_schedule *s, const json_t *list, struct kap_error *err)
{
    const size_t n = json_array_size(list);
    if (list && (n == 0 || n > KAP_SCHEDULE_ROTATIONS))
        return KAP_FAIL_AT_KEY(err, "rotations", "\"rotations\" must be a list of 1 to %d rotations",
                               KAP_SCHEDULE_ROTATIONS);
    if (n == 0 && s->calendar.n == 0)
        return kap_fail(err, KAP_EINVAL, "\"rotations\" or \"calendar\" must say who is on call");
    s->rotations = KAP_ARENA_ARRAY(s->arena, struct kap_rotation, n + 1);
    for (; s->nrotations < n; s->nrotations++)
        if (read_rotation(json_array_get(list, s->nrotations), s->arena, &s->rotations[s->nrotations], err) != KAP_OK) {
            kap_error_add_element(err, "rotations", s->nrotations);
            return kap_wrap(err, "rotation %zu", s->nrotations + 1);
        }
    return KAP_OK;
}

static bool says_never(const json_t *repeat)
{
    return kap_str_is(kap_on_call_get_text(repeat), "never");
}

static enum kap_status read_repeat(struct kap_schedule *s, const json_t *v, struct kap_error *err)
{
    if (!v)
        s->repeat_ns = DEFAULT_REPEAT_NS;
    else if (says_never(v))
        s->repeat_ns = 0;
    else if (kap_on_call_read_after(v, &s->repeat_ns, err) != KAP_OK || s->repeat_ns < KAP_S)
        return KAP_FAIL_AT_KEY(err, "repeat",
                               "\"repeat\" must be \"never\" or a duration like \"30m\", of one second at least");
    return KAP_OK;
}

/* Reads a value like {"people": true, "handler": "ops/chat"}. The values of a file are all strings. */
static enum kap_status read_announce(struct kap_schedule *s, const json_t *v, struct kap_error *err)
{
    static const char *const known[] = { "people", "handler", NULL };
    const json_t *people = json_object_get(v, "people");
    if (!v)
        return KAP_OK;
    KAP_TRY(kap_on_call_check_keys(v, known, err));
    KAP_TRY(kap_on_call_read_text(v, "handler", s->arena, &s->announcing_handler, err));
    const bool is_on = json_is_true(people) || kap_str_is_nocase(kap_on_call_get_text(people), "true");
    if (people && !is_on && !json_is_false(people) && !kap_str_is_nocase(kap_on_call_get_text(people), "false"))
        return kap_fail(err, KAP_EINVAL, "\"people\" must be true or false");
    if (s->announcing_handler.n && !strchr(s->announcing_handler.p, '/'))
        return kap_fail(err, KAP_EINVAL, "\"handler\" must be the topic and the ID of a handler, like \"ops/chat\"");
    s->announces_to_people = is_on;
    return KAP_OK;
}

static enum kap_status read_schedule_keys(struct kap_schedule *s, const json_t *json, struct kap_error *err)
{
    static const char *const known[] = { "id",        "schedule", "zone",   "calendar", "user-agent",
                                         "rotations", "steps",    "repeat", "announce", NULL };
    const json_t *id = json_object_get(json, "schedule");
    KAP_TRY(kap_on_call_check_keys(json, known, err));
    if (kap_on_call_read_id(id ? id : json_object_get(json, "id"), s->arena, &s->id, err) != KAP_OK)
        return KAP_WRAP_KEY(err, "id");
    KAP_TRY(kap_on_call_read_text(json, "zone", s->arena, &s->zone, err));
    KAP_TRY(kap_on_call_read_text(json, "calendar", s->arena, &s->calendar, err));
    KAP_TRY(kap_on_call_read_text(json, "user-agent", s->arena, &s->user_agent, err));
    if (kap_zone_load_typed(s->zone, &s->tz, err) != KAP_OK)
        return KAP_WRAP_KEY(err, "zone");
    KAP_TRY(read_rotations(s, json_object_get(json, "rotations"), err));
    KAP_TRY(read_repeat(s, json_object_get(json, "repeat"), err));
    if (read_announce(s, json_object_get(json, "announce"), err) != KAP_OK)
        return KAP_WRAP_KEY(err, "announce");
    return read_steps(s, json_object_get(json, "steps"), err);
}

enum kap_status kap_schedule_read(const json_t *json, struct kap_schedule **ret, struct kap_error *err)
{
    struct kap_arena *arena = kap_arena_new_small();
    struct kap_schedule *s = KAP_ARENA_NEW(arena, struct kap_schedule);
    s->arena = arena;
    if (read_schedule_keys(s, json, err) != KAP_OK) {
        kap_schedule_free(s);
        return kap_wrap(err, "schedule");
    }
    *ret = s;
    return KAP_OK;
}

/* Moves the members that release 0.7.0 would refuse from one object to another. */
static void move_new_members(json_t *from, json_t *to)
{
    if (says_never(json_object_get(from, "repeat")) &&
        json_object_set(to, "repeat", json_object_get(from, "repeat")) == 0)
        json_object_del(from, "repeat");
    if (json_object_set(to, "announce", json_object_get(from, "announce")) == 0)
        json_object_del(from, "announce");
}

void kap_schedule_encode_stored(json_t *definition)
{
    json_auto_t *about = json_object();
    move_new_members(definition, about);
    if (json_object_size(about))
        json_object_set(definition, "about", about);
}

void kap_schedule_decode_stored(json_t *definition)
{
    json_t *about = json_object_get(definition, "about");
    const size_t n = json_object_size(about);
    move_new_members(about, definition);
    if (json_object_size(about) < n)
        json_object_del(definition, "about");
}

void kap_schedule_free(struct kap_schedule *s)
{
    if (!s)
        return;
    kap_tz_free(s->tz);
    kap_arena_free(s->arena);
}
