/* Implements oncall/shift_changes.h. All overrides are validated and described before the first one is stored, because
 * the description names the people who are on call without them. */
#include "oncall/shift_changes.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/gotime.h"
#include "base/time/printed_time.h"
#include "oncall/impl.h"
#include "oncall/read.h"

/* The state while one override is described. */
struct description {
    const struct kap_oncall *o;
    struct kap_arena *arena;
    struct kap_shift_change *change;
    struct kap_buf *text;
    /* The people whom the text has named for this override. The first is the one who takes over. */
    const struct person *named[KAP_SHIFT_CHANGE_PEOPLE];
    size_t nnamed;
    /* One of the shifts is open without the override. */
    bool has_open_shift;
};

/* Adds a person to the text and to the people of the change, unless the person is unknown or there already. */
static void add_person(struct description *d, struct kap_str name)
{
    const struct person *p = oncall_find_person(d->o, name);
    struct kap_shift_change *change = d->change;
    bool is_new = p && d->nnamed < KAP_COUNT(d->named);
    for (size_t i = 0; i < d->nnamed; i++)
        is_new &= d->named[i] != p;
    if (!is_new)
        return;
    kap_buf_adds(d->text, d->nnamed == 0 ? "" : d->nnamed == 1 ? " instead of " : ", ");
    kap_buf_add(d->text, p->id);
    d->named[d->nnamed++] = p;
    for (size_t i = 0; i < change->npeople; i++)
        is_new &= !kap_str_eq(change->people[i], p->id);
    if (is_new && change->npeople < KAP_COUNT(change->people))
        change->people[change->npeople++] = kap_arena_str(d->arena, p->id);
}

static void add_shift_people(void *ctx, const struct kap_shift *shift)
{
    for (size_t i = 0; i < shift->n; i++)
        add_person(ctx, shift->people[i]);
    for (size_t i = 0; i < shift->naway; i++)
        add_person(ctx, shift->away[i]);
    ((struct description *)ctx)->has_open_shift |= shift->n == 0 && shift->naway > 0;
}

/* Appends who takes over from whom, and when. Takes the lock. */
static void describe_override(struct kap_oncall *o, const struct override *v, struct description *d)
{
    const int64_t now_ns = kap_clock_wall(o->opts.clock);
    kap_lock(&o->lock);
    const struct plan *p = kap_map_get(o->schedules, v->schedule);
    if (p) {
        add_person(d, v->duty.person);
        kap_schedule_each_shift(p->schedule, oncall_get_calendar_duties(p),
                                oncall_list_overrides(o, v->schedule, d->arena), v->duty.from_ns, v->duty.to_ns,
                                add_shift_people, d);
        kap_buf_adds(d->text, " from ");
        kap_format_zoned_time(d->text, v->duty.from_ns, p->schedule->tz,
                              kap_choose_time_layout(v->duty.from_ns, now_ns));
        kap_buf_adds(d->text, " to ");
        kap_format_zoned_time(d->text, v->duty.to_ns, p->schedule->tz, kap_choose_time_layout(v->duty.to_ns, now_ns));
    }
    kap_unlock(&o->lock);
}

static enum kap_status check_and_describe(struct kap_oncall *o, const json_t *json, struct description *d,
                                          struct kap_error *err)
{
    json_auto_t *complete = json_deep_copy(json);
    struct override *v;
    KAP_TRY(oncall_override_complete(o, KAP_ONCALL_OVERRIDE, complete, err));
    KAP_TRY(oncall_override_read(KAP_ONCALL_OVERRIDE, complete, &v, err));
    const bool is_too_long = (uint64_t)v->duty.to_ns - (uint64_t)v->duty.from_ns > (uint64_t)ONCALL_LONGEST_NS;
    if (!is_too_long)
        describe_override(o, v, d);
    kap_arena_free(v->arena);
    return is_too_long ? kap_fail(err, KAP_ELIMIT, "\"from\" and \"to\" may be a year apart at most") : KAP_OK;
}

/* Stores the overrides. If one fails, those before it are deleted again. */
static enum kap_status store_overrides(struct kap_oncall *o, const json_t *overrides, struct kap_arena *arena,
                                       struct kap_shift_change *change, struct kap_error *err)
{
    enum kap_status st = KAP_OK;
    while (st == KAP_OK && change->nids < json_array_size(overrides)) {
        KAP_AUTO_BUF struct kap_buf id = { 0 };
        st = kap_oncall_put(o, KAP_ONCALL_OVERRIDE, json_array_get(overrides, change->nids),
                            (struct kap_host_access){ .right = KAP_HOST_NOTHING }, &id, err);
        if (st == KAP_OK)
            change->ids[change->nids++] = kap_arena_str(arena, kap_buf_str(&id));
    }
    for (size_t i = 0; st != KAP_OK && i < change->nids; i++)
        (void)kap_oncall_drop(o, KAP_ONCALL_OVERRIDE, change->ids[i], NULL);
    return st;
}

enum kap_status kap_oncall_change_shifts(struct kap_oncall *o, struct kap_str schedule, struct kap_str by,
                                         const char *id, const json_t *overrides, struct kap_arena *arena,
                                         struct kap_shift_change *ret, struct kap_error *err)
{
    static const char *const known[] = { "person", "from", "to", "away", NULL };
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const size_t n = json_array_size(overrides);
    *ret = (struct kap_shift_change){ 0 };
    if (n == 0 || n > KAP_SHIFT_CHANGE_OVERRIDES)
        return kap_fail(err, KAP_EINVAL, "\"overrides\" must be a list of one override, or of two for a swap");
    json_auto_t *all = json_deep_copy(overrides);
    kap_buf_addf(&text, "On call for %.*s: ", KAP_STR_ARG(schedule));
    for (size_t i = 0; i < n; i++) {
        json_t *one = json_array_get(all, i);
        if (kap_on_call_check_keys(one, known, err) != KAP_OK)
            return kap_wrap(err, "override %zu", i + 1);
        json_object_set_new(one, "schedule", json_stringn(schedule.p, schedule.n));
        if (*id)
            json_object_set_new(one, "id", json_sprintf("%s%s", id, i ? "-2" : ""));
        if (by.n)
            json_object_set_new(one, "by", json_stringn(by.p, by.n));
        kap_buf_adds(&text, i ? "; " : "");
        KAP_TRY(check_and_describe(o, one, &(struct description){ o, arena, ret, &text }, err));
    }
    ret->text = kap_arena_str(arena, kap_buf_str(&text));
    return store_overrides(o, all, arena, ret, err);
}

enum kap_status kap_oncall_end_override(struct kap_oncall *o, struct kap_str id, struct kap_arena *arena,
                                        struct kap_shift_change *ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    json_auto_t *stored = kap_oncall_get(o, KAP_ONCALL_OVERRIDE, id);
    struct description d = { o, arena, ret, &text };
    struct override *v;
    KAP_TRY(kap_oncall_drop(o, KAP_ONCALL_OVERRIDE, id, err));
    *ret = (struct kap_shift_change){ .ids = { kap_arena_str(arena, id) }, .nids = 1, .text = KAP_STR("") };
    if (oncall_override_read(KAP_ONCALL_OVERRIDE, stored, &v, NULL) != KAP_OK)
        return KAP_OK;
    /* Only the remaining time concerns anybody, and only an override that is no shift change can last longer. */
    v->duty.from_ns = KAP_MAX(v->duty.from_ns, kap_clock_wall(o->opts.clock));
    if (v->duty.to_ns > v->duty.from_ns) {
        v->duty.to_ns = v->duty.from_ns + KAP_MIN(v->duty.to_ns - v->duty.from_ns, ONCALL_LONGEST_NS);
        kap_buf_addf(&text, "On call for %.*s, no longer valid: ", KAP_STR_ARG(v->schedule));
        describe_override(o, v, &d);
        kap_buf_adds(&text, d.has_open_shift ? ". The absence stays, so the shift needs another cover" : "");
        ret->text = kap_arena_str(arena, kap_buf_str(&text));
    }
    kap_arena_free(v->arena);
    return KAP_OK;
}

/* --- Absences --- */

/* A search for the shifts of one schedule that the absence of `person` leaves open. */
struct open_shifts {
    const struct kap_oncall *o;
    struct kap_str person, schedule;
    json_t *found;
};

static void add_if_open(void *ctx, const struct kap_shift *shift)
{
    const struct open_shifts *search = ctx;
    const struct kap_schedule *s = ((const struct plan *)kap_map_get(search->o->schedules, search->schedule))->schedule;
    bool is_own = false;
    for (size_t i = 0; i < shift->naway; i++)
        is_own |= oncall_find_person(search->o, shift->away[i]) == oncall_find_person(search->o, search->person);
    if (shift->n || !is_own)
        return;
    json_t *one = json_pack("{s:s, s:s}", "schedule", s->id.p, "zone", s->zone.n ? s->zone.p : "UTC");
    kap_json_set_time(one, "from", shift->from_ns);
    kap_json_set_time(one, "to", shift->to_ns);
    json_array_append_new(search->found, one);
}

enum kap_status kap_oncall_list_open_shifts(struct kap_oncall *o, struct kap_str absence, json_t *shifts,
                                            struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct open_shifts search = { o, .found = shifts };
    int64_t from_ns = kap_clock_wall(o->opts.clock), to_ns = 0;
    const struct override *v;
    kap_lock(&o->lock);
    for (size_t at = 0; (v = oncall_next_absence(o, &at));)
        if (kap_str_eq(v->id, absence)) {
            search.person = kap_arena_str(arena, v->away);
            from_ns = KAP_MAX(from_ns, v->duty.from_ns);
            to_ns = v->duty.to_ns;
        }
    kap_unlock(&o->lock);
    if (search.person.n == 0)
        return kap_fail(err, KAP_ENOTFOUND, "there is no absence \"%.*s\"", KAP_STR_ARG(absence));
    if (to_ns <= from_ns)
        return KAP_OK;
    to_ns = from_ns + KAP_MIN(to_ns - from_ns, ONCALL_LONGEST_NS);
    json_auto_t *schedules = kap_oncall_list_ids(o, KAP_ONCALL_SCHEDULE);
    for (void *it = json_object_iter(schedules); it; it = json_object_iter_next(schedules, it)) {
        search.schedule = kap_str(json_object_iter_key(it));
        if (oncall_each_shift(o, search.schedule, from_ns, to_ns, add_if_open, &search, err) != KAP_OK)
            return kap_wrap(err, "schedule %s", search.schedule.p);
    }
    return KAP_OK;
}

/* Fails if the person of a new override is away during it. The override would win, and wake somebody on holiday. */
static enum kap_status check_substitute(struct kap_oncall *o, const json_t *json, struct kap_error *err)
{
    int64_t from_ns = 0, to_ns = 0;
    const struct kap_str name = kap_json_get_str(json, "person");
    const struct override *v;
    bool is_away = false;
    (void)kap_time_parse_rfc3339(kap_json_get_str(json, "from"), &from_ns, NULL);
    (void)kap_time_parse_rfc3339(kap_json_get_str(json, "to"), &to_ns, NULL);
    kap_lock(&o->lock);
    const struct person *person = oncall_find_person(o, name);
    for (size_t at = 0; person && (v = oncall_next_absence(o, &at));)
        is_away |= oncall_find_person(o, v->away) == person && v->duty.from_ns < to_ns && from_ns < v->duty.to_ns;
    kap_unlock(&o->lock);
    return is_away ? kap_fail(err, KAP_EINVAL, "%.*s is away during one of these shifts", KAP_STR_ARG(name)) : KAP_OK;
}

enum kap_status kap_oncall_cover_absence(struct kap_oncall *o, struct kap_str absence, struct kap_str person,
                                         struct kap_str by, struct kap_arena *arena, struct kap_shift_change *ret,
                                         struct kap_error *err)
{
    enum { DESCRIBED = 3 }; /* The text has to fit into an SMS. */
    KAP_AUTO_BUF struct kap_buf text = { 0 }, omitted = { 0 };
    json_auto_t *all = json_array();
    *ret = (struct kap_shift_change){ 0 };
    KAP_TRY(kap_oncall_list_open_shifts(o, absence, all, err));
    const size_t n = json_array_size(all);
    if (n > KAP_COVER_OVERRIDES)
        return kap_fail(err, KAP_EINVAL,
                        "the absence leaves %zu shifts open, and a cover has at most %d: change the rotation instead",
                        n, KAP_COVER_OVERRIDES);
    for (size_t i = 0; i < n; i++) {
        json_t *one = json_array_get(all, i);
        struct kap_buf *out = i < DESCRIBED ? &text : &omitted;
        json_object_del(one, "zone");
        json_object_set_new(one, "person", kap_json_tree_str(person));
        if (by.n)
            json_object_set_new(one, "by", kap_json_tree_str(by));
        kap_buf_addf(out, "%s for %s: ", i ? ";" : "On call", kap_json_get_cstr(one, "schedule"));
        KAP_TRY(check_substitute(o, one, err));
        KAP_TRY(check_and_describe(o, one, &(struct description){ o, arena, ret, out }, err));
    }
    if (n > DESCRIBED)
        kap_buf_addf(&text, "; %zu shifts in all", n);
    ret->text = kap_arena_str(arena, n ? kap_buf_str(&text) : KAP_STR("The absence leaves no shift open"));
    return store_overrides(o, all, arena, ret, err);
}

/* --- The beginnings of shifts --- */

bool kap_oncall_takes_notices(const struct kap_handler *h)
{
    return !h->disabled && !h->type->internal && !h->type->escalates && !kap_handler_makes_calls(h) &&
           h->type->deliver != KAP_DELIVER_INCIDENT;
}

struct kap_handler *kap_oncall_find_announcing_handler(struct kap_oncall *o, struct kap_str name)
{
    const char *slash = memchr(name.p, '/', name.n);
    const size_t n = slash ? (size_t)(slash - name.p) : 0;
    struct kap_handler *h = n ? kap_topics_find_handler(o->opts.topics, kap_strn(name.p, n),
                                                        kap_strn(slash + 1, name.n - n - 1))
                              : NULL;
    if (h && !kap_oncall_takes_notices(h))
        kap_handler_unref(KAP_STEAL(h));
    return h;
}

/* Returns a new object whose keys are the IDs of the people on call at one time. Unknown names are left out. */
static json_t *find_crew(const struct plan *p, struct kap_duties overrides, int64_t time_ns)
{
    struct kap_str names[KAP_ON_CALL_PEOPLE];
    json_t *crew = json_object();
    const size_t n = oncall_find_on_call(p, overrides, time_ns, names);
    for (size_t i = 0; i < n; i++) {
        const struct person *person = oncall_find_person(p->owner, names[i]);
        if (person)
            json_object_setn_new(crew, person->id.p, person->id.n, json_true());
    }
    return crew;
}

/* Describes in `*ret` how the people at `time_ns` differ from the crew `before`, and leaves its key to the caller.
 * Returns false and leaves it unchanged if nobody is new. */
static bool describe_start(const struct plan *p, struct kap_duties overrides, const json_t *before, int64_t time_ns,
                           struct kap_arena *arena, struct kap_shift_start *ret)
{
    const struct kap_schedule *s = p->schedule;
    json_auto_t *after = find_crew(p, overrides, time_ns);
    struct kap_str *people = KAP_ARENA_ARRAY(arena, struct kap_str, json_object_size(after) + 1);
    struct kap_str next[KAP_ON_CALL_PEOPLE];
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    size_t n = 0;
    int64_t until_ns;
    kap_buf_addf(&text, "On call for %.*s:", KAP_STR_ARG(s->id));
    for (void *it = json_object_iter(after); it; it = json_object_iter_next(after, it)) {
        const char *id = json_object_iter_key(it);
        if (!json_object_get(before, id))
            people[n++] = kap_arena_str(arena, kap_str(id));
        kap_buf_addf(&text, "%s %s", it == json_object_iter(after) ? "" : ",", id);
    }
    if (n == 0)
        return false;
    if (oncall_find_next_on_call(p, overrides, time_ns, &until_ns, next)) {
        kap_buf_adds(&text, ". The next shift begins ");
        kap_format_zoned_time(&text, until_ns, s->tz, kap_choose_time_layout(until_ns, time_ns));
    }
    *ret = (struct kap_shift_start){ .schedule = kap_arena_str(arena, s->id),
                                     .people = people,
                                     .npeople = s->announces_to_people ? n : 0,
                                     .handler = kap_arena_str(arena, s->announcing_handler),
                                     .text = kap_arena_str(arena, kap_buf_str(&text)) };
    return true;
}

/* Describes the latest shift that has begun by the clock within the range. Returns false if there is none. */
static bool find_timed_start(const struct plan *p, struct kap_duties overrides, int64_t from_ns, int64_t to_ns,
                             struct kap_arena *arena, struct kap_shift_start *ret)
{
    const struct kap_duties calendar = oncall_get_calendar_duties(p);
    bool has_begun = false;
    for (int64_t at_ns = from_ns;
         (at_ns = kap_schedule_next_change(p->schedule, calendar, overrides, at_ns)) <= to_ns;) {
        json_auto_t *before = find_crew(p, overrides, at_ns - 1);
        if (!describe_start(p, overrides, before, at_ns, arena, ret))
            continue;
        ret->key = kap_str(kap_arena_printf(arena, "%s/%lld", ret->schedule.p, (long long)at_ns));
        has_begun = true;
    }
    return has_begun;
}

/* Returns a new object with the crew at one time, and the overrides and absences that have led to it. */
static json_t *describe_state(const struct plan *p, struct kap_duties overrides, int64_t time_ns)
{
    json_t *spans = json_array();
    for (const struct kap_duty *v = overrides.v; v < overrides.v + overrides.n; v++)
        if (v->from_ns <= time_ns && time_ns < v->to_ns)
            json_array_append_new(spans, json_pack("[I, I]", (json_int_t)v->from_ns, (json_int_t)v->to_ns));
    return json_pack("{s:o, s:o}", "crew", find_crew(p, overrides, time_ns), "spans", spans);
}

/* Describes a shift that has begun through an edit between the two results of describe_state(). Members notice an edit
 * at different times, so the key depends only on these states. A schedule whose calendar is being read for the first
 * time has had nobody, and is not announced. */
static bool find_edited_start(const struct plan *p, struct kap_duties overrides, const json_t *before,
                              const json_t *after, int64_t time_ns, struct kap_arena *arena,
                              struct kap_shift_start *ret)
{
    const json_t *crew = json_object_get(before, "crew");
    if (!crew || (json_object_size(crew) == 0 && p->schedule->calendar.n) ||
        !describe_start(p, overrides, crew, time_ns, arena, ret))
        return false;
    KAP_AUTO_FREE char *from = json_dumps(before, JSON_COMPACT), *to = json_dumps(after, JSON_COMPACT);
    ret->key = kap_str(kap_arena_printf(arena, "%s/%llx-%llx", ret->schedule.p,
                                        (unsigned long long)kap_str_hash(kap_str(from)),
                                        (unsigned long long)kap_str_hash(kap_str(to))));
    return true;
}

size_t kap_oncall_list_shift_starts(struct kap_oncall *o, int64_t from_ns, int64_t to_ns, json_t *seen,
                                    struct kap_arena *arena, struct kap_shift_start **ret)
{
    json_auto_t *former = json_copy(seen);
    size_t n = 0;
    void *value;
    json_object_clear(seen);
    kap_lock(&o->lock);
    *ret = KAP_ARENA_ARRAY(arena, struct kap_shift_start, kap_map_len(o->schedules) + 1);
    for (size_t i = 0; kap_map_next(o->schedules, &i, NULL, &value);) {
        const struct plan *p = value;
        const char *id = p->schedule->id.p;
        if (!p->schedule->announces_to_people && p->schedule->announcing_handler.n == 0)
            continue;
        const struct kap_duties overrides = oncall_list_overrides(o, p->schedule->id, arena);
        json_t *state = describe_state(p, overrides, to_ns);
        n += find_timed_start(p, overrides, from_ns, to_ns, arena, &(*ret)[n]) ||
             find_edited_start(p, overrides, json_object_get(former, id), state, to_ns, arena, &(*ret)[n]);
        json_object_set_new(seen, id, state);
    }
    kap_unlock(&o->lock);
    return n;
}
