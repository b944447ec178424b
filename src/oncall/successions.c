/* Implements successions.h, and the two functions about successions that impl.h declares. "The lock" is
 * kap_oncall.lock. */
#include "oncall/successions.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/gotime.h"
#include "oncall/impl.h"
#include "oncall/read.h"

/* How far ahead a person's shifts are searched, and how many are listed for one schedule. */
#define SHIFTS_AHEAD_NS (90 * 24 * KAP_HOUR)
enum { LISTED_SHIFTS = 3 };

/* --- Stored successions --- */

enum kap_status oncall_succession_read(const json_t *json, struct succession **ret, struct kap_error *err)
{
    static const char *const known[] = { "id", "successor", "names", NULL };
    const json_t *names = json_object_get(json, "names");
    struct kap_arena *arena = kap_arena_new_small();
    struct succession *s = KAP_ARENA_NEW(arena, struct succession);
    s->arena = arena;
    s->names.v = KAP_ARENA_ARRAY(arena, struct kap_str, json_array_size(names) + 1);
    for (; s->names.n < json_array_size(names); s->names.n++)
        s->names.v[s->names.n] = kap_arena_str(arena, kap_json_text(json_array_get(names, s->names.n)));
    if (kap_on_call_check_keys(json, known, err) != KAP_OK ||
        kap_on_call_read_id(json_object_get(json, "id"), arena, &s->id, err) != KAP_OK ||
        kap_on_call_read_id(json_object_get(json, "successor"), arena, &s->successor, err) != KAP_OK) {
        kap_arena_free(arena);
        return kap_wrap(err, "succession");
    }
    *ret = s;
    return KAP_OK;
}

/* The number of steps is limited, because two removals on different members can name each other as successors. */
const struct person *oncall_find_person_or_successor(const struct kap_oncall *o, struct kap_str id)
{
    for (size_t steps = 0; steps <= kap_map_len(o->successions); steps++) {
        const struct person *person = oncall_find_person(o, id);
        const struct succession *s = kap_map_get(o->successions, id);
        if (person || !s)
            return person;
        id = s->successor;
    }
    return NULL;
}

/* --- What depends on a person (with the lock held) --- */

struct own_shifts {
    const struct kap_oncall *o;
    const struct person *person;
    json_t *found;
};

static void add_if_own(void *ctx, const struct kap_shift *shift)
{
    const struct own_shifts *search = ctx;
    bool is_own = false;
    for (size_t i = 0; i < shift->n + shift->naway; i++)
        is_own |= oncall_find_person(search->o, i < shift->n ? shift->people[i] : shift->away[i - shift->n]) ==
                  search->person;
    if (!is_own || json_array_size(search->found) == LISTED_SHIFTS)
        return;
    json_t *one = json_object();
    kap_json_set_time(one, "from", shift->from_ns);
    kap_json_set_time(one, "to", shift->to_ns);
    json_array_append_new(search->found, one);
}

/* Appends the plan to the array `schedules` if it or one of its overrides names the person. */
static void describe_schedule(const struct plan *p, const struct person *person, json_t *schedules)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const struct kap_schedule *s = p->schedule;
    const int64_t now_ns = kap_clock_wall(p->owner->opts.clock);
    const struct kap_duties overrides = oncall_list_overrides(p->owner, s->id, arena);
    bool is_named = oncall_names_person(p, person, now_ns);
    for (const struct kap_duty *d = overrides.v; d < overrides.v + overrides.n; d++)
        is_named |= !d->is_away && d->to_ns > now_ns && oncall_find_person(p->owner, d->person) == person;
    if (!is_named)
        return;
    struct own_shifts search = { p->owner, person, json_array() };
    kap_schedule_each_shift(s, oncall_get_calendar_duties(p), overrides, now_ns, now_ns + SHIFTS_AHEAD_NS, add_if_own,
                            &search);
    json_array_append_new(schedules, json_pack("{s:s, s:s, s:o}", "id", s->id.p, "zone", s->zone.n ? s->zone.p : "UTC",
                                               "shifts", search.found));
}

json_t *kap_oncall_describe_duties(struct kap_oncall *o, struct kap_str id)
{
    json_auto_t *schedules = json_array(), *predecessors = json_array();
    struct kap_str former;
    void *p;
    kap_lock(&o->lock);
    const struct person *person = kap_map_get(o->people, id);
    for (size_t i = 0; person && kap_map_next(o->schedules, &i, NULL, &p);)
        describe_schedule(p, person, schedules);
    for (size_t i = 0; person && kap_map_next(o->successions, &i, &former, NULL);)
        if (!oncall_find_person(o, former) && oncall_find_person_or_successor(o, former) == person)
            json_array_append_new(predecessors, kap_json_tree_str(former));
    kap_unlock(&o->lock);
    return person ? json_pack("{s:O, s:O}", "schedules", schedules, "predecessors", predecessors) : NULL;
}

/* --- Removing a person (without the lock) --- */

struct removal {
    struct kap_oncall *o;
    struct kap_str id, successor;
};

/* Returns whether the JSON string names the person who is removed. */
static bool is_removed(const struct removal *r, const json_t *name)
{
    kap_lock(&r->o->lock);
    const struct person *person = oncall_find_person(r->o, kap_json_text(name));
    const bool is_same = person && kap_str_eq(person->id, r->id);
    kap_unlock(&r->o->lock);
    return is_same;
}

/* Replaces the person in the member `key` of `object`, which is an ID or a list of IDs. Returns whether it has changed.
 * The successor gets the same position, so that the turns of all others stay. */
static bool replace_in_list(const struct removal *r, json_t *object, const char *key)
{
    json_t *people = json_object_get(object, key);
    bool has_changed = is_removed(r, people);
    if (has_changed)
        return json_object_set_new(object, key, json_pack("[o]", kap_json_tree_str(r->successor))) == 0;
    for (size_t i = 0; i < json_array_size(people); i++)
        if (is_removed(r, json_array_get(people, i)))
            has_changed = json_array_set_new(people, i, kap_json_tree_str(r->successor)) == 0;
    return has_changed;
}

static enum kap_status hand_over_schedule(const struct removal *r, struct kap_str id, struct kap_error *err)
{
    json_auto_t *schedule = kap_oncall_get(r->o, KAP_ONCALL_SCHEDULE, id);
    const json_t *rotations = json_object_get(schedule, "rotations"), *steps = json_object_get(schedule, "steps");
    bool has_changed = false;
    for (size_t i = 0; i < json_array_size(rotations); i++)
        has_changed |= replace_in_list(r, json_array_get(rotations, i), "people");
    for (size_t i = 0; i < json_array_size(steps); i++) {
        const struct kap_str word = kap_json_get_str(json_array_get(steps, i), "notify");
        if (!kap_str_is(word, "on-call") && !kap_str_is(word, "next") && !kap_str_is(word, "everybody"))
            has_changed |= replace_in_list(r, json_array_get(steps, i), "notify");
    }
    return has_changed ? oncall_store_definition(r->o, KAP_ONCALL_SCHEDULE, id, schedule, err) : KAP_OK;
}

/* An override that has ended stays as it is. Any other keeps its ID and creation time, and so its precedence. If it has
 * covered an absence of the successor, that shift is open again. */
static enum kap_status hand_over_override(const struct removal *r, struct kap_str id, struct kap_error *err)
{
    json_auto_t *override = kap_oncall_get(r->o, KAP_ONCALL_OVERRIDE, id);
    int64_t to_ns = 0;
    (void)kap_time_parse_rfc3339(kap_json_get_str(override, "to"), &to_ns, NULL);
    if (to_ns <= kap_clock_wall(r->o->opts.clock) || !is_removed(r, json_object_get(override, "person")))
        return KAP_OK;
    if (kap_str_is_nocase(kap_json_get_str(override, "away"), r->successor.p))
        return kap_oncall_drop(r->o, KAP_ONCALL_OVERRIDE, id, err);
    json_object_set_new(override, "person", kap_json_tree_str(r->successor));
    return oncall_store_definition(r->o, KAP_ONCALL_OVERRIDE, id, override, err);
}

static enum kap_status drop_own_absence(const struct removal *r, struct kap_str id, struct kap_error *err)
{
    json_auto_t *absence = kap_oncall_get(r->o, KAP_ONCALL_ABSENCE, id);
    return is_removed(r, json_object_get(absence, "person")) ? kap_oncall_drop(r->o, KAP_ONCALL_ABSENCE, id, err)
                                                             : KAP_OK;
}

/* Calls change() with the ID of each definition of a kind, until it fails. */
static enum kap_status change_each(const struct removal *r, enum kap_oncall_kind kind,
                                   enum kap_status (*change)(const struct removal *r, struct kap_str id,
                                                             struct kap_error *err),
                                   struct kap_error *err)
{
    json_auto_t *ids = kap_oncall_list_ids(r->o, kind);
    for (void *it = json_object_iter(ids); it; it = json_object_iter_next(ids, it))
        KAP_TRY(change(r, kap_str(json_object_iter_key(it)), err));
    return KAP_OK;
}

static enum kap_status store_succession(const struct removal *r, struct kap_error *err)
{
    json_t *names = json_array();
    json_auto_t *succession = json_pack("{s:o, s:o, s:o}", "id", kap_json_tree_str(r->id), "successor",
                                        kap_json_tree_str(r->successor), "names", names);
    kap_lock(&r->o->lock);
    const struct person *p = kap_map_get(r->o->people, r->id);
    for (size_t i = 0; p && i < p->names.n + p->addresses.n; i++)
        json_array_append_new(names,
                              kap_json_tree_str(i < p->names.n ? p->names.v[i] : p->addresses.v[i - p->names.n]));
    kap_unlock(&r->o->lock);
    return oncall_store_definition(r->o, KAP_ONCALL_SUCCESSION, r->id, succession, err);
}

enum kap_status kap_oncall_pass_duties(struct kap_oncall *o, struct kap_str id, struct kap_str successor,
                                       struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const struct removal r = { o, id, kap_arena_str(arena, successor) };
    if (successor.n) {
        KAP_TRY(store_succession(&r, err));
        KAP_TRY(change_each(&r, KAP_ONCALL_SCHEDULE, hand_over_schedule, err));
        KAP_TRY(change_each(&r, KAP_ONCALL_OVERRIDE, hand_over_override, err));
    }
    return change_each(&r, KAP_ONCALL_ABSENCE, drop_own_absence, err);
}
