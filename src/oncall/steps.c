/* Resolves the escalation steps of an on-call schedule, such as "notify who is on call", to actual people and their
 * contacts, which are the ways to reach them. A "plan" is a schedule together with its loaded calendar, and an
 * "override" puts a person on call for a limited time.
 *
 * No step has a person who is away while the schedule has another one. In an *open* shift, whose people are all away,
 * those of the next shift stand in.
 *
 * The alert table requests this through the callbacks of struct kap_schedules (alerts/notify/escalation_steps.h), which
 * oncall_make_callbacks() returns. impl.h declares that function and three more: oncall_resolve_steps() returns the
 * people of each step, oncall_find_next_on_call() those of the next shift, and oncall_each_person() visits everybody
 * whom a plan names. oncall.h declares kap_oncall_each_contact(), which lists the contacts of one person.
 *
 * The callbacks and kap_oncall_each_contact() take kap_oncall.lock. The functions that they call run with it held. */
#include "oncall/impl.h"

#include "base/memory/mem.h"
#include "base/time/duration.h"

#define SEARCH_AHEAD_NS (400 * 24 * KAP_HOUR) /* How far ahead to search for the next people on call. */

/* --- Finding people --- */

static bool are_same_people(const struct kap_str *a, size_t na, const struct kap_str *b, size_t nb)
{
    bool same = na == nb;
    for (size_t i = 0; same && i < na; i++)
        same = kap_str_eq(a[i], b[i]);
    return same;
}

/* Stores the people of the first shift after `time_ns` who are not away at `time_ns`, and returns their number, or 0 if
 * there are none. It skips a shift in which these are exactly the people of a list in `excluded`. */
static size_t find_next_present(const struct plan *p, struct kap_duties overrides, int64_t time_ns,
                                const struct kap_people excluded[2], struct kap_str ret[KAP_ON_CALL_PEOPLE])
{
    const struct kap_duties calendar = oncall_get_calendar_duties(p);
    for (int64_t at_ns = time_ns;;) {
        at_ns = kap_schedule_next_change(p->schedule, calendar, overrides, at_ns);
        if (at_ns >= time_ns + SEARCH_AHEAD_NS)
            return 0;
        const size_t nall = kap_schedule_at(p->schedule, calendar, overrides, at_ns, ret);
        size_t n = 0;
        for (size_t i = 0; i < nall; i++)
            if (!kap_schedule_is_away(overrides, ret[i], time_ns))
                ret[n++] = ret[i];
        if (n && !are_same_people(excluded[0].v, excluded[0].n, ret, n) &&
            !are_same_people(excluded[1].v, excluded[1].n, ret, n))
            return n;
    }
}

size_t oncall_find_on_call(const struct plan *p, struct kap_duties overrides, int64_t time_ns,
                           struct kap_str ret[KAP_ON_CALL_PEOPLE])
{
    static const struct kap_people nobody[2];
    struct kap_shift shift;
    kap_schedule_fill_shift(p->schedule, oncall_get_calendar_duties(p), overrides, time_ns, &shift);
    if (shift.n == 0 && shift.naway)
        return find_next_present(p, overrides, time_ns, nobody, ret);
    memcpy(ret, shift.people, shift.n * sizeof *ret);
    return shift.n;
}

size_t oncall_find_next_on_call(const struct plan *p, struct kap_duties overrides, int64_t time_ns,
                                int64_t *ret_from_ns, struct kap_str ret[KAP_ON_CALL_PEOPLE])
{
    struct kap_str now[KAP_ON_CALL_PEOPLE];
    const size_t n = oncall_find_on_call(p, overrides, time_ns, now);
    for (*ret_from_ns = time_ns;;) {
        *ret_from_ns = kap_schedule_next_change(p->schedule, oncall_get_calendar_duties(p), overrides, *ret_from_ns);
        if (*ret_from_ns >= time_ns + SEARCH_AHEAD_NS)
            return 0;
        const size_t next = oncall_find_on_call(p, overrides, *ret_from_ns, ret);
        if (next && !are_same_people(now, n, ret, next))
            return next;
    }
}

/* Finds the people for a step that notifies "next". It also skips the people whom an override replaces at `time_ns`,
 * even though the shift after the override is theirs. */
static size_t find_next_available(const struct plan *p, struct kap_duties overrides, int64_t time_ns,
                                  struct kap_str ret[KAP_ON_CALL_PEOPLE])
{
    struct kap_str now[KAP_ON_CALL_PEOPLE], replaced[KAP_ON_CALL_PEOPLE];
    const size_t n = oncall_find_on_call(p, overrides, time_ns, now);
    const size_t nreplaced = kap_schedule_at(p->schedule, oncall_get_calendar_duties(p), (struct kap_duties){ 0 },
                                             time_ns, replaced);
    return find_next_present(p, overrides, time_ns, (struct kap_people[]){ { now, n }, { replaced, nreplaced } }, ret);
}

static void each_person_in(struct kap_people people, void (*fn)(void *ctx, struct kap_str person), void *ctx)
{
    for (size_t i = 0; i < people.n; i++)
        fn(ctx, people.v[i]);
}

void oncall_each_person(const struct plan *p, void (*fn)(void *ctx, struct kap_str person), void *ctx)
{
    for (size_t i = 0; i < p->schedule->nrotations; i++)
        each_person_in(p->schedule->rotations[i].people, fn, ctx);
    each_person_in(oncall_get_roster(p)->people, fn, ctx);
    for (size_t i = 0; i < p->schedule->nsteps; i++)
        each_person_in(p->schedule->steps[i].people, fn, ctx);
}

/* --- Resolving steps --- */

/* The state while one step is resolved. `step` is the element of `steps` that receives the people. */
struct step_builder {
    const struct kap_oncall *o;
    struct kap_steps *steps;
    struct kap_step_people *step;
    int64_t now_ns;
    bool ignores_absences;
    /* The overrides and absences of the schedule that the step is about. */
    struct kap_duties overrides;
};

/* Adds a person with all contacts to the step, unless the person is unknown, away or already in it. */
static void add_person(void *ctx, struct kap_str name)
{
    const struct step_builder *a = ctx;
    const struct person *p = oncall_find_person(a->o, name);
    struct kap_arena *arena = a->steps->arena;
    for (size_t i = 0; p && i < a->step->n; i++)
        if (kap_str_eq(a->step->v[i].id, p->id))
            return;
    if (!p || kap_schedule_is_away(a->overrides, p->id, a->now_ns))
        return;
    struct kap_step_contact *contacts = KAP_ARENA_ARRAY(arena, struct kap_step_contact, p->ncontacts);
    for (size_t i = 0; i < p->ncontacts; i++)
        contacts[i] = (struct kap_step_contact){ kap_handler_ref(p->contacts[i].handler), p->contacts[i].after_ns };
    a->step->v = KAP_ARENA_GROW(arena, a->step->v, a->step->n);
    a->step->v[a->step->n++] = (struct kap_step_person){ kap_arena_str(arena, p->id), contacts, p->ncontacts };
}

/* Gives the builder the overrides and absences of the plan. The resolved steps are then valid only until the plan's
 * next change. */
static void load_overrides(struct step_builder *a, const struct plan *p)
{
    const struct kap_duties all = oncall_list_overrides(a->o, p->schedule->id, a->steps->arena);
    const int64_t change_ns = kap_schedule_next_change(p->schedule, oncall_get_calendar_duties(p), all, a->now_ns);
    a->steps->until_ns = KAP_MIN(a->steps->until_ns, change_ns);
    a->overrides = all;
    if (!a->ignores_absences)
        return;
    struct kap_duty *covers = KAP_ARENA_ARRAY(a->steps->arena, struct kap_duty, all.n + 1);
    a->overrides = (struct kap_duties){ covers, 0 };
    for (size_t i = 0; i < all.n; i++)
        if (!all.v[i].is_away)
            covers[a->overrides.n++] = all.v[i];
}

/* Adds the people who are on call in the plan or, with `is_next`, those of the next shift. */
static void add_shift_people(struct step_builder *a, const struct plan *p, bool is_next)
{
    struct kap_str people[KAP_ON_CALL_PEOPLE];
    const size_t n = is_next ? find_next_available(p, a->overrides, a->now_ns, people)
                             : oncall_find_on_call(p, a->overrides, a->now_ns, people);
    a->step->selection = is_next ? KAP_PEOPLE_NEXT : KAP_PEOPLE_ON_CALL;
    each_person_in((struct kap_people){ people, n }, add_person, a);
}

/* Resolves one step. The builder is a copy, because a step may be about another schedule. */
static void add_step(struct step_builder a, const struct plan *p, const struct kap_step *step)
{
    a.step = &a.steps->v[a.steps->n++];
    a.step->after_ns = step->after_ns;
    if (step->who == KAP_STEP_SCHEDULE) {
        p = kap_map_get(a.o->schedules, step->schedule);
        if (!p)
            return;
        load_overrides(&a, p);
    }
    if (step->who == KAP_STEP_PEOPLE)
        each_person_in(step->people, add_person, &a);
    else if (step->who == KAP_STEP_EVERYBODY)
        oncall_each_person(p, add_person, &a);
    else
        add_shift_people(&a, p, step->who == KAP_STEP_NEXT);
}

/* Resolves all steps. The caller frees the `steps` of the result. */
static struct step_builder build_steps(const struct plan *p, int64_t now_ns, bool ignores_absences)
{
    struct step_builder a = { p->owner, kap_steps_new(), .now_ns = now_ns, .ignores_absences = ignores_absences };
    a.steps->repeat_ns = p->schedule->repeat_ns;
    load_overrides(&a, p);
    for (size_t i = 0; i < p->schedule->nsteps; i++)
        add_step(a, p, &p->schedule->steps[i]);
    return a;
}

static bool have_people(const struct kap_steps *steps)
{
    for (size_t i = 0; i < steps->n; i++)
        if (steps->v[i].n)
            return true;
    return false;
}

/* If absences leave all steps empty, the first one gets the remaining people of the schedule. If there are none, the
 * absences do not count, because a holiday must not lose a page. */
struct kap_steps *oncall_resolve_steps(const struct plan *p, int64_t now_ns)
{
    struct step_builder present = build_steps(p, now_ns, false);
    if (have_people(present.steps))
        return present.steps;
    struct kap_steps *regardless = build_steps(p, now_ns, true).steps;
    present.step = &present.steps->v[0];
    if (have_people(regardless))
        oncall_each_person(p, add_person, &present);
    const bool has_others = have_people(present.steps);
    kap_steps_free(has_others ? regardless : present.steps);
    return has_others ? present.steps : regardless;
}

/* Returns a single step that has this person even during an absence, or nobody if the person is unknown. */
static struct kap_steps *make_person_step(const struct kap_oncall *o, struct kap_str id)
{
    struct kap_steps *ret = kap_steps_new();
    add_person(&(struct step_builder){ o, ret, &ret->v[ret->n++] }, id);
    return ret;
}

static struct kap_steps *get_person_step(void *ctx, struct kap_str id)
{
    struct kap_oncall *o = ctx;
    kap_lock(&o->lock);
    struct kap_steps *ret = make_person_step(o, id);
    kap_unlock(&o->lock);
    return ret;
}

/* Returns whom a personal schedule such as "@ann" notifies, or NULL if it does not exist or is not personal. */
static const struct person *find_owner(const struct kap_oncall *o, struct kap_str schedule)
{
    return kap_schedule_is_personal(schedule)
               ? oncall_find_person_or_successor(o, kap_strn(schedule.p + 1, schedule.n - 1))
               : NULL;
}

/* Returns the resolved steps of a schedule, which may be a personal one, or NULL if it does not exist. */
static struct kap_steps *get_schedule_steps(void *ctx, struct kap_str schedule, int64_t now_ns)
{
    struct kap_oncall *o = ctx;
    kap_lock(&o->lock);
    const struct plan *p = kap_map_get(o->schedules, schedule);
    const struct person *owner = find_owner(o, schedule);
    struct kap_steps *ret = p ? oncall_resolve_steps(p, now_ns) : owner ? make_person_step(o, owner->id) : NULL;
    kap_unlock(&o->lock);
    return ret;
}

/* Calls fn() with the ID of each schedule, and with each name of each person. The names of a removed person keep
 * leading to that person's own schedule, so that its open alerts stay in their topic. */
static void each_name(void *ctx, kap_name_fn *fn, void *fn_ctx)
{
    struct kap_oncall *o = ctx;
    struct kap_str id;
    void *value;
    kap_lock(&o->lock);
    for (size_t i = 0; kap_map_next(o->schedules, &i, &id, NULL);)
        fn(fn_ctx, id, id, KAP_NAME_KIND_TEAM);
    for (size_t i = 0; kap_map_next(o->people, &i, &id, &value);) {
        const struct person *p = value;
        fn(fn_ctx, id, id, KAP_NAME_KIND_PERSON);
        for (size_t k = 0; k < p->names.n; k++)
            fn(fn_ctx, p->names.v[k], id, KAP_NAME_KIND_ALIAS);
        for (size_t k = 0; k < p->addresses.n; k++)
            fn(fn_ctx, p->addresses.v[k], id, KAP_NAME_KIND_ADDRESS);
    }
    for (size_t i = 0; kap_map_next(o->successions, &i, &id, &value);) {
        const struct succession *s = value;
        for (size_t k = 0; k <= s->names.n; k++) {
            const struct kap_str name = k < s->names.n ? s->names.v[k] : id;
            if (kap_directory_is_former_name(oncall_get_directory(o), name))
                fn(fn_ctx, name, id, KAP_NAME_KIND_ADDRESS);
        }
    }
    kap_unlock(&o->lock);
}

/* --- Listing contacts --- */

/* The state while contacts are passed to `fn`. `seen` has the people whose contacts were already passed. */
struct listing {
    const struct kap_oncall *o;
    struct kap_map *seen;
    void (*fn)(void *ctx, struct kap_str contact);
    void *ctx;
};

static void list_contacts(void *ctx, struct kap_str name)
{
    const struct listing *l = ctx;
    const struct person *p = oncall_find_person(l->o, name);
    if (!p || kap_map_put(l->seen, p->id, ctx))
        return;
    for (size_t i = 0; i < p->ncontacts; i++)
        l->fn(l->ctx, p->contacts[i].id);
}

/* Lists the contacts of everybody whom the schedule or one of its overrides names. */
static void list_schedule(struct listing *l, struct kap_str schedule)
{
    const struct plan *p = kap_map_get(l->o->schedules, schedule);
    void *v;
    if (p)
        oncall_each_person(p, list_contacts, l);
    for (size_t i = 0; p && kap_map_next(l->o->overrides, &i, NULL, &v);)
        if (kap_str_eq(((const struct override *)v)->schedule, schedule))
            list_contacts(l, ((const struct override *)v)->duty.person);
}

/* Calls fn() with the contacts of all people in the schedule, and in the other schedules that its steps name. */
static void each_schedule_contact(void *ctx, struct kap_str schedule, void (*fn)(void *fn_ctx, struct kap_str contact),
                                  void *fn_ctx)
{
    struct kap_oncall *o = ctx;
    struct listing l = { o, kap_map_new(), fn, fn_ctx };
    kap_lock(&o->lock);
    const struct plan *p = kap_map_get(o->schedules, schedule);
    list_schedule(&l, schedule);
    const struct person *owner = find_owner(o, schedule);
    if (owner)
        list_contacts(&l, owner->id);
    for (size_t i = 0; p && i < p->schedule->nsteps; i++)
        if (p->schedule->steps[i].who == KAP_STEP_SCHEDULE)
            list_schedule(&l, p->schedule->steps[i].schedule);
    kap_unlock(&o->lock);
    kap_map_free(l.seen);
}

bool kap_oncall_each_contact(struct kap_oncall *o, struct kap_str person, void (*fn)(void *ctx, struct kap_str contact),
                             void *ctx)
{
    kap_lock(&o->lock);
    const struct person *p = oncall_find_person(o, person);
    for (size_t i = 0; p && i < p->ncontacts; i++)
        fn(ctx, p->contacts[i].id);
    kap_unlock(&o->lock);
    return p;
}

/* Returns a new reference to the handler of a contact like "ann/ntfy", or NULL if it does not exist. */
static struct kap_handler *get_contact_handler(void *ctx, struct kap_str id)
{
    struct kap_oncall *o = ctx;
    const char *slash = memchr(id.p, '/', id.n);
    struct kap_handler *h = NULL;
    kap_lock(&o->lock);
    const struct person *p = slash ? kap_map_get(o->people, kap_strn(id.p, (size_t)(slash - id.p))) : NULL;
    for (size_t i = 0; p && i < p->ncontacts && !h; i++)
        if (kap_str_eq(p->contacts[i].id, id))
            h = kap_handler_ref(p->contacts[i].handler);
    kap_unlock(&o->lock);
    return h;
}

static uint64_t get_revision(void *ctx)
{
    return ((struct kap_oncall *)ctx)->revision;
}

struct kap_schedules oncall_make_callbacks(struct kap_oncall *o)
{
    return (struct kap_schedules){
        o, get_revision, get_schedule_steps, get_person_step, get_contact_handler, each_schedule_contact, each_name
    };
}
