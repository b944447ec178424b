/* Whose turn it is to be notified of an alert. */
#include "alerts/oncall/impl.h"

#include "base/duration.h"
#include "base/mem.h"

#define LOOK_NS (5 * KAP_S)           /* shifts may change, contacts may fail, somebody may let go of an alert */
#define FAILS_NS (20 * KAP_S)         /* a contact that was not reached for so long has failed */
#define NEXT_NS (400 * 24 * KAP_HOUR) /* how far ahead the next person is looked for */

/* ---- what is known of the alert; without the lock ---- */

struct facts {
    bool is_known;
    int64_t began_ns; /* wall clock: when the steps began */
    bool is_taken;    /* somebody has acknowledged it */
    struct kap_board_told *told;
    size_t ntold;
    int64_t now_ns;
};

static void note_taken(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a)
{
    *(enum kap_level *)ctx = a->level;
}

/* The highest level that is acknowledged; OK: none. An acknowledgement may arrive after its alert has got worse. */
static enum kap_level taken_up_to(const struct kap_oncall *o, struct kap_str topic, struct kap_str id, int64_t now_ns)
{
    enum kap_level level = KAP_LEVEL_OK;
    kap_silences_taken(o->opts.silences, topic, id, now_ns, note_taken, &level);
    return level;
}

/* The steps of an incident began when it first had an alert of this level. Later alerts follow them, unless somebody has
 * acknowledged one: then a further alert has steps of its own. Returns by how much earlier the incident began. */
static int64_t earlier_ns(const struct kap_oncall *o, const struct kap_board_alert *a, int64_t now_ns)
{
    int64_t most_ns = 0;
    if (!o->opts.incidents)
        return 0;
    kap_incidents_lock(o->opts.incidents);
    const struct kap_incident *in = kap_incidents_of(o->opts.incidents, a);
    for (const struct kap_problem *p = in ? in->first : NULL; p && most_ns >= 0; p = p->next) {
        if (p->ended_ns || kap_str_eq(p->id, a->id))
            continue;
        if (taken_up_to(o, kap_sym_str(p->topic), p->id, now_ns) != KAP_LEVEL_OK)
            most_ns = -1;
        else if (p->level >= a->level)
            most_ns = KAP_MAX(most_ns, a->level_ns - p->begun_ns);
    }
    kap_incidents_unlock(o->opts.incidents);
    return KAP_MAX(most_ns, 0);
}

static void read_facts(const struct kap_oncall *o, const struct kap_escalated *e, struct kap_arena *arena,
                       struct facts *ret)
{
    ret->now_ns = kap_clock_wall(o->opts.clock);
    kap_board_lock(o->opts.board);
    const struct kap_board_alert *a = kap_board_find(o->opts.board, e->topic, e->id);
    ret->is_known = a && a->level != KAP_LEVEL_OK;
    if (ret->is_known) {
        const int64_t open_for_ns = a->level > a->previous ? 0 : KAP_MAX(a->level_ns - a->open_ns, 0);
        ret->began_ns = a->changed_ns - open_for_ns - earlier_ns(o, a, ret->now_ns);
        ret->told = KAP_ARENA_ARRAY(arena, struct kap_board_told, a->ntold + 1);
        ret->ntold = a->ntold;
        for (size_t i = 0; i < a->ntold; i++)
            ret->told[i] = a->told[i];
        for (size_t i = 0; i < a->ntopics && !ret->is_taken; i++)
            ret->is_taken = taken_up_to(o, kap_sym_str(a->topics[i]), e->id, ret->now_ns) >= a->level;
    }
    kap_board_unlock(o->opts.board);
}

/* When somebody let go of the alert, who had acknowledged it: the steps begin again. 0: nobody has. With the lock held. */
static int64_t released_at(struct kap_oncall *o, const struct kap_escalated *e, const struct facts *f)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    kap_buf_addf(&key, "%.*s\n%.*s", KAP_STR_ARG(e->topic), KAP_STR_ARG(e->id));
    int64_t *at_ns = kap_map_get(o->released, kap_buf_str(&key));
    if (!at_ns && f->is_taken) {
        at_ns = KAP_NEW(int64_t);
        (void)kap_map_put(o->released, kap_buf_str(&key), at_ns);
    }
    if (!at_ns)
        return 0;
    if (f->is_taken)
        *at_ns = -1; /* not yet */
    else if (*at_ns < 0)
        *at_ns = f->now_ns;
    return *at_ns;
}

static void forget_released(struct kap_oncall *o, const struct kap_escalated *e)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    kap_buf_addf(&key, "%.*s\n%.*s", KAP_STR_ARG(e->topic), KAP_STR_ARG(e->id));
    kap_free(kap_map_del(o->released, kap_buf_str(&key)));
}

/* ---- people; with the lock held ---- */

static bool is_same(const struct kap_str *a, size_t na, const struct kap_str *b, size_t nb)
{
    bool same = na == nb;
    for (size_t i = 0; same && i < na; i++)
        same = kap_str_eq(a[i], b[i]);
    return same;
}

size_t oncall_next(const struct plan *p, struct kap_duties overrides, int64_t time_ns, int64_t *ret_from_ns,
                   struct kap_str ret[KAP_ON_CALL_PEOPLE])
{
    const struct kap_duties calendar = oncall_calendar_of(p);
    struct kap_str now[KAP_ON_CALL_PEOPLE];
    const size_t n = kap_schedule_at(p->schedule, calendar, overrides, time_ns, now);
    for (int64_t at_ns = time_ns; at_ns < time_ns + NEXT_NS;) {
        at_ns = kap_schedule_next_change(p->schedule, calendar, overrides, at_ns);
        const size_t next = at_ns < time_ns + NEXT_NS ? kap_schedule_at(p->schedule, calendar, overrides, at_ns, ret)
                                                      : 0;
        *ret_from_ns = at_ns;
        if (next && !is_same(now, n, ret, next))
            return next;
    }
    return 0;
}

static void each_of(struct kap_people people, void (*fn)(void *ctx, struct kap_str person), void *ctx)
{
    for (size_t i = 0; i < people.n; i++)
        fn(ctx, people.v[i]);
}

void oncall_everybody(const struct plan *p, void (*fn)(void *ctx, struct kap_str person), void *ctx)
{
    for (size_t i = 0; i < p->schedule->nrotations; i++)
        each_of(p->schedule->rotations[i].people, fn, ctx);
    each_of(oncall_roster_of(p)->people, fn, ctx);
    for (size_t i = 0; i < p->schedule->nsteps; i++)
        each_of(p->schedule->steps[i].people, fn, ctx);
}

/* ---- contacts ---- */

struct turns {
    const struct kap_oncall *o;
    const struct kap_escalated *e;
    const struct facts *f;
    struct kap_map *seen; /* people of this step */
    int64_t start_ns;     /* of the step */
    int64_t since_ns, again_ns;
    bool reaches; /* somebody whose contacts have not all failed */
    void (*fn)(void *ctx, struct kap_str contact, int64_t since_ns);
    void *ctx;
};

/* A service that is down is tried with one alert at a time, so many others may have had no attempt of their own. */
static bool has_failed(const struct turns *t, const struct contact *c)
{
    const struct facts *f = t->f;
    for (size_t i = 0; i < f->ntold; i++)
        if (kap_str_eq(kap_sym_str(f->told[i].handler), c->id))
            return f->told[i].result == KAP_TOLD_GIVEN_UP ||
                   (f->told[i].result == KAP_TOLD_RETRYING && f->now_ns - f->told[i].time_ns > FAILS_NS);
    return t->e->failing_ns(t->e->ctx, t->e->topic, c->id) > FAILS_NS;
}

static void notify(void *ctx, struct kap_str name)
{
    struct turns *t = ctx;
    const struct person *p = oncall_person(t->o, name);
    if (!p || kap_map_put(t->seen, p->id, t))
        return;
    int64_t at_ns = t->start_ns;
    for (size_t i = 0; i < p->n; i++) {
        const struct contact *c = &p->contacts[i];
        at_ns = i && has_failed(t, &p->contacts[i - 1]) ? at_ns : t->start_ns + c->after_ns;
        if (at_ns > t->f->now_ns) {
            t->again_ns = KAP_MIN(t->again_ns, at_ns);
            t->reaches = true;
            return;
        }
        t->reaches |= !has_failed(t, c);
        t->fn(t->ctx, c->id, t->since_ns);
    }
}

static void notify_step(struct turns *t, const struct plan *p, const struct kap_step *step, struct kap_arena *arena)
{
    if (step->who == KAP_STEP_SCHEDULE)
        p = kap_map_get(t->o->schedules, step->schedule);
    if (!p)
        return;
    const struct kap_duties overrides = oncall_overrides_of(t->o, p->schedule->id, arena);
    struct kap_str people[KAP_ON_CALL_PEOPLE];
    size_t n = 0;
    int64_t from_ns;
    if (step->who == KAP_STEP_ON_CALL || step->who == KAP_STEP_SCHEDULE)
        n = kap_schedule_at(p->schedule, oncall_calendar_of(p), overrides, t->f->now_ns, people);
    else if (step->who == KAP_STEP_NEXT)
        n = oncall_next(p, overrides, t->start_ns, &from_ns, people);
    else if (step->who == KAP_STEP_EVERYBODY)
        oncall_everybody(p, notify, t);
    else
        each_of(step->people, notify, t);
    for (size_t i = 0; i < n; i++)
        notify(t, people[i]);
}

/* A step that reaches nobody makes it the next one's turn at once. */
static void notify_steps(struct turns *t, const struct plan *p, int64_t began_ns, struct kap_arena *arena)
{
    t->reaches = true;
    for (size_t i = 0; i < p->schedule->nsteps; i++) {
        const struct kap_step *step = &p->schedule->steps[i];
        if (t->reaches)
            t->start_ns = began_ns + step->after_ns;
        if (t->start_ns > t->f->now_ns) {
            t->again_ns = KAP_MIN(t->again_ns, t->start_ns);
            return;
        }
        t->reaches = false;
        t->seen = kap_map_new();
        notify_step(t, p, step, arena);
        kap_map_free(t->seen);
    }
}

static int64_t turns(void *ctx, const struct kap_escalated *e,
                     void (*fn)(void *fn_ctx, struct kap_str contact, int64_t since_ns), void *fn_ctx)
{
    struct kap_oncall *o = ctx;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct facts f = { 0 };
    read_facts(o, e, arena, &f);
    struct turns t = { .o = o, .e = e, .f = &f, .again_ns = f.now_ns + LOOK_NS, .fn = fn, .ctx = fn_ctx };
    kap_lock(&o->lock);
    const struct plan *p = kap_map_get(o->schedules, e->schedule);
    t.since_ns = released_at(o, e, &f);
    if (p && f.is_known && !f.is_taken)
        notify_steps(&t, p, KAP_MAX(f.began_ns, t.since_ns), arena);
    kap_unlock(&o->lock);
    return f.is_known ? t.again_ns : f.now_ns + KAP_S;
}

struct listing {
    const struct kap_oncall *o;
    struct kap_map *seen;
    void (*fn)(void *ctx, struct kap_str contact);
    void *ctx;
};

static void list_contacts(void *ctx, struct kap_str name)
{
    const struct listing *l = ctx;
    const struct person *p = oncall_person(l->o, name);
    if (!p || kap_map_put(l->seen, p->id, ctx))
        return;
    for (size_t i = 0; i < p->n; i++)
        l->fn(l->ctx, p->contacts[i].id);
}

static void list_schedule(struct listing *l, struct kap_str schedule)
{
    const struct plan *p = kap_map_get(l->o->schedules, schedule);
    void *v;
    if (p)
        oncall_everybody(p, list_contacts, l);
    for (size_t i = 0; p && kap_map_next(l->o->overrides, &i, NULL, &v);)
        if (kap_str_eq(((const struct override *)v)->schedule, schedule))
            list_contacts(l, ((const struct override *)v)->duty.person);
}

static void contacts(void *ctx, struct kap_str schedule, void (*fn)(void *fn_ctx, struct kap_str contact), void *fn_ctx)
{
    struct kap_oncall *o = ctx;
    struct listing l = { o, kap_map_new(), fn, fn_ctx };
    kap_lock(&o->lock);
    const struct plan *p = kap_map_get(o->schedules, schedule);
    list_schedule(&l, schedule);
    for (size_t i = 0; p && i < p->schedule->nsteps; i++)
        if (p->schedule->steps[i].who == KAP_STEP_SCHEDULE)
            list_schedule(&l, p->schedule->steps[i].schedule);
    kap_unlock(&o->lock);
    kap_map_free(l.seen);
}

bool kap_oncall_contacts(struct kap_oncall *o, struct kap_str person, void (*fn)(void *ctx, struct kap_str contact),
                         void *ctx)
{
    kap_lock(&o->lock);
    const struct person *p = oncall_person(o, person);
    for (size_t i = 0; p && i < p->n; i++)
        fn(ctx, p->contacts[i].id);
    kap_unlock(&o->lock);
    return p;
}

static struct kap_handler *contact(void *ctx, struct kap_str id)
{
    struct kap_oncall *o = ctx;
    const char *slash = memchr(id.p, '/', id.n);
    struct kap_handler *h = NULL;
    kap_lock(&o->lock);
    const struct person *p = slash ? kap_map_get(o->people, kap_strn(id.p, (size_t)(slash - id.p))) : NULL;
    for (size_t i = 0; p && i < p->n && !h; i++)
        if (kap_str_eq(p->contacts[i].id, id))
            h = kap_handler_ref(p->contacts[i].handler);
    kap_unlock(&o->lock);
    return h;
}

static void over(void *ctx, const struct kap_escalated *e)
{
    struct kap_oncall *o = ctx;
    kap_lock(&o->lock);
    forget_released(o, e);
    kap_unlock(&o->lock);
}

/* ---- life ---- */

void oncall_turns_init(struct kap_oncall *o)
{
    o->released = kap_map_new();
    o->escalation = (struct kap_escalation){
        .ctx = o, .contact = contact, .contacts = contacts, .turns = turns, .over = over
    };
}

void oncall_turns_done(struct kap_oncall *o)
{
    void *at;
    for (size_t i = 0; kap_map_next(o->released, &i, NULL, &at);)
        kap_free(at);
    kap_map_free(o->released);
}
