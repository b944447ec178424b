/* Resolves the escalation steps of an on-call schedule, such as "notify who is on call", to actual people and their
 * contacts, which are the ways to reach them. A "plan" is a schedule together with its loaded calendar, and an
 * "override" puts a person on call for a limited time.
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

/* Finds the first shift after `time_ns` whose people are neither the same as those on call at that time nor the same as
 * `excluded`. Stores its people and its start, and returns their number, or 0 if there is no such shift. */
static size_t find_next_except(const struct plan *p, struct kap_duties overrides, int64_t time_ns,
                               struct kap_people excluded, int64_t *ret_from_ns, struct kap_str ret[KAP_ON_CALL_PEOPLE])
{
    const struct kap_duties calendar = oncall_get_calendar_duties(p);
    struct kap_str now[KAP_ON_CALL_PEOPLE];
    const size_t n = kap_schedule_at(p->schedule, calendar, overrides, time_ns, now);
    for (int64_t at_ns = time_ns; at_ns < time_ns + SEARCH_AHEAD_NS;) {
        at_ns = kap_schedule_next_change(p->schedule, calendar, overrides, at_ns);
        const size_t next = at_ns < time_ns + SEARCH_AHEAD_NS
                                ? kap_schedule_at(p->schedule, calendar, overrides, at_ns, ret)
                                : 0;
        *ret_from_ns = at_ns;
        if (next && !are_same_people(now, n, ret, next) && !are_same_people(excluded.v, excluded.n, ret, next))
            return next;
    }
    return 0;
}

size_t oncall_find_next_on_call(const struct plan *p, struct kap_duties overrides, int64_t time_ns,
                                int64_t *ret_from_ns, struct kap_str ret[KAP_ON_CALL_PEOPLE])
{
    return find_next_except(p, overrides, time_ns, (struct kap_people){ 0 }, ret_from_ns, ret);
}

/* Finds the people for a step that notifies "next". It skips the people whom an override replaces at `time_ns`: they
 * are away, even though the shift after the override is theirs. */
static size_t find_next_available(const struct plan *p, struct kap_duties overrides, int64_t time_ns,
                                  struct kap_str ret[KAP_ON_CALL_PEOPLE])
{
    struct kap_str replaced[KAP_ON_CALL_PEOPLE];
    const size_t n = kap_schedule_at(p->schedule, oncall_get_calendar_duties(p), (struct kap_duties){ 0 }, time_ns,
                                     replaced);
    int64_t from_ns;
    return find_next_except(p, overrides, time_ns, (struct kap_people){ replaced, n }, &from_ns, ret);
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
};

/* Adds a person with all contacts to the step, unless the person is unknown or already in it. */
static void add_person(void *ctx, struct kap_str name)
{
    const struct step_builder *a = ctx;
    const struct person *p = oncall_find_person(a->o, name);
    struct kap_arena *arena = a->steps->arena;
    for (size_t i = 0; p && i < a->step->n; i++)
        if (kap_str_eq(a->step->v[i].id, p->id))
            return;
    if (!p)
        return;
    struct kap_step_contact *contacts = KAP_ARENA_ARRAY(arena, struct kap_step_contact, p->ncontacts);
    for (size_t i = 0; i < p->ncontacts; i++)
        contacts[i] = (struct kap_step_contact){ kap_handler_ref(p->contacts[i].handler), p->contacts[i].after_ns };
    a->step->v = KAP_ARENA_GROW(arena, a->step->v, a->step->n);
    a->step->v[a->step->n++] = (struct kap_step_person){ kap_arena_str(arena, p->id), contacts, p->ncontacts };
}

/* Adds the people who are on call in the plan at `now_ns` or, with `is_next`, those of the next shift. The resolved
 * steps are then valid only until the plan's next change of shift. */
static void add_shift_people(struct step_builder *a, const struct plan *p, bool is_next, int64_t now_ns)
{
    const struct kap_duties calendar = oncall_get_calendar_duties(p);
    const struct kap_duties overrides = oncall_list_overrides(a->o, p->schedule->id, a->steps->arena);
    struct kap_str people[KAP_ON_CALL_PEOPLE];
    size_t n = kap_schedule_at(p->schedule, calendar, overrides, now_ns, people);
    if (is_next)
        n = find_next_available(p, overrides, now_ns, people);
    a->steps->until_ns = KAP_MIN(a->steps->until_ns,
                                 kap_schedule_next_change(p->schedule, calendar, overrides, now_ns));
    a->step->selection = is_next ? KAP_PEOPLE_NEXT : KAP_PEOPLE_ON_CALL;
    each_person_in((struct kap_people){ people, n }, add_person, a);
}

/* The state while the step "everybody" is resolved. */
struct everybody {
    struct step_builder *builder;
    /* The IDs of the people who are left out. */
    struct kap_map *away;
};

static void add_unless_away(void *ctx, struct kap_str name)
{
    const struct everybody *e = ctx;
    const struct person *p = oncall_find_person(e->builder->o, name);
    if (p && !kap_map_get(e->away, p->id))
        add_person(e->builder, name);
}

/* Adds all people of the plan, except those who are away according to one of its overrides. Somebody who is on call
 * anyway, because of a newer override, is not away. */
static void add_everybody(struct step_builder *a, const struct plan *p, int64_t now_ns)
{
    struct everybody e = { a, kap_map_new() };
    struct kap_str on_call[KAP_ON_CALL_PEOPLE];
    void *value;
    for (size_t i = 0; kap_map_next(a->o->overrides, &i, NULL, &value);) {
        const struct override *v = value;
        if (v->away.n == 0 || v->duty.to_ns <= now_ns || !kap_str_eq(v->schedule, p->schedule->id))
            continue;
        struct person *person = oncall_find_person(a->o, v->away);
        const bool has_begun = v->duty.from_ns <= now_ns;
        a->steps->until_ns = KAP_MIN(a->steps->until_ns, has_begun ? v->duty.to_ns : v->duty.from_ns);
        if (person && has_begun)
            kap_map_put(e.away, person->id, person);
    }
    if (kap_map_len(e.away)) {
        const struct kap_duties calendar = oncall_get_calendar_duties(p);
        const struct kap_duties overrides = oncall_list_overrides(a->o, p->schedule->id, a->steps->arena);
        a->steps->until_ns = KAP_MIN(a->steps->until_ns,
                                     kap_schedule_next_change(p->schedule, calendar, overrides, now_ns));
        for (size_t i = kap_schedule_at(p->schedule, calendar, overrides, now_ns, on_call); i-- > 0;) {
            const struct person *person = oncall_find_person(a->o, on_call[i]);
            if (person)
                kap_map_del(e.away, person->id);
        }
    }
    oncall_each_person(p, add_unless_away, &e);
    kap_map_free(e.away);
}

static void add_step(struct step_builder *a, const struct plan *p, const struct kap_step *step, int64_t now_ns)
{
    if (step->who == KAP_STEP_SCHEDULE)
        p = kap_map_get(a->o->schedules, step->schedule);
    a->step->after_ns = step->after_ns;
    if (step->who == KAP_STEP_PEOPLE)
        each_person_in(step->people, add_person, a);
    else if (step->who == KAP_STEP_EVERYBODY)
        add_everybody(a, p, now_ns);
    else if (p)
        add_shift_people(a, p, step->who == KAP_STEP_NEXT, now_ns);
}

struct kap_steps *oncall_resolve_steps(const struct plan *p, int64_t now_ns)
{
    struct kap_steps *ret = kap_steps_new();
    ret->repeat_ns = p->schedule->repeat_ns;
    for (size_t i = 0; i < p->schedule->nsteps; i++) {
        struct step_builder a = { p->owner, ret, &ret->v[ret->n++] };
        add_step(&a, p, &p->schedule->steps[i], now_ns);
    }
    return ret;
}

/* Returns a single step that has this person, or nobody if the person is unknown. */
static struct kap_steps *get_person_step(void *ctx, struct kap_str id)
{
    struct kap_oncall *o = ctx;
    struct kap_steps *ret = kap_steps_new();
    kap_lock(&o->lock);
    add_person(&(struct step_builder){ o, ret, &ret->v[ret->n++] }, id);
    kap_unlock(&o->lock);
    return ret;
}

/* Returns the resolved steps of a schedule, which may be a personal one, or NULL if it does not exist. */
static struct kap_steps *get_schedule_steps(void *ctx, struct kap_str schedule, int64_t now_ns)
{
    struct kap_oncall *o = ctx;
    if (kap_schedule_is_personal(schedule)) {
        struct kap_steps *own = get_person_step(o, kap_strn(schedule.p + 1, schedule.n - 1));
        if (own->v[0].n)
            return own;
        kap_steps_free(own);
        return NULL;
    }
    kap_lock(&o->lock);
    const struct plan *p = kap_map_get(o->schedules, schedule);
    struct kap_steps *ret = p ? oncall_resolve_steps(p, now_ns) : NULL;
    kap_unlock(&o->lock);
    return ret;
}

/* Calls fn() with the ID of each schedule, and with each name of each person. */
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
    if (kap_schedule_is_personal(schedule))
        list_contacts(&l, kap_strn(schedule.p + 1, schedule.n - 1));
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
