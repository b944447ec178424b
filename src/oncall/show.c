/* Writes people, on-call schedules and their shifts as JSON or as a calendar feed, for the API. It also finds the
 * problems of a schedule, which are messages for the user about such things as unknown people and times when nobody is
 * on call.
 *
 * oncall.h declares the exported functions. kap_oncall_json() writes the overview of all people and schedules, and
 * kap_oncall_problems_json() the problems of one schedule. kap_oncall_shifts_json() and kap_oncall_write_feed() write
 * its shifts, and kap_oncall_write_preview() the effect of a change.
 *
 * A "plan" is a schedule together with its loaded calendar (impl.h). Its "roster" lists the duties from that calendar,
 * where a "duty" is one person with a range of time. An "override" puts a person on call for a limited time.
 *
 * The exported functions take kap_oncall.lock. A static function that is passed a plan or person runs with it held. One
 * that looks them up takes the lock itself. */
#include "oncall/impl.h"

#include "alerts/state/lifecycle/heartbeats.h"
#include "alerts/state/topics/routing.h"
#include "oncall/calendars/feed.h"
#include "oncall/read.h"
#include "oncall/shift_changes.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"

/* How far ahead a schedule is checked for times when nobody is on call. */
#define GAP_CHECK_NS (30 * 24 * KAP_HOUR)
/* The most problems of one kind that are written for a schedule: of gaps and mistakes, and of harmless entries. */
enum { MAX_PROBLEMS = 20, MAX_REMARKS = 5 };

static void write_people(struct kap_json *j, const char *key, const struct kap_str *v, size_t n)
{
    kap_json_member_array(j, key);
    for (size_t i = 0; i < n; i++)
        kap_json_str(j, v[i]);
    kap_json_array_end(j);
}

static void write_shift(void *ctx, const struct kap_shift *s)
{
    struct kap_json *j = ctx;
    kap_json_object(j);
    kap_json_member_time(j, "from", s->from_ns);
    kap_json_member_time(j, "to", s->to_ns);
    write_people(j, "people", s->people, s->n);
    if (s->naway)
        write_people(j, "away", s->away, s->naway);
    kap_json_object_end(j);
}

/* --- Problems of a schedule --- */

/* The state while the problems of one schedule are written. */
struct problem_writer {
    const struct kap_oncall *o;
    const struct plan *plan;
    struct kap_json *j;
    /* The unknown people who have been reported. */
    struct kap_map *seen;
    /* Number of problems of the present kind, including those beyond `limit`, which are not written. */
    size_t n, limit;
};

static void add_problem(struct problem_writer *p, struct kap_str text)
{
    if (p->n++ < p->limit)
        kap_json_str(p->j, text);
}

/* Ends a kind of problems with a message that counts those beyond the limit. `kind` describes them in the plural.
 * Returns how many messages the kind has got. */
static size_t end_kind(struct problem_writer *p, const char *kind)
{
    const size_t n = p->n;
    p->n = 0;
    if (n <= p->limit)
        return n;
    KAP_AUTO_FREE char *text = kap_asprintf("further %s: %zu", kind, n - p->limit);
    kap_json_cstr(p->j, text);
    return p->limit + 1;
}

/* Appends a time like "2027-01-04 09:00", in the schedule's zone. */
static void append_local_time(struct kap_buf *b, const struct kap_schedule *s, int64_t time_ns)
{
    kap_time_format(b, time_ns + kap_tz_ahead_s(s->tz, time_ns) * KAP_S, KAP_STR("2006-01-02 15:04"));
}

/* Adds a problem if nobody is on call in the shift. */
static void report_if_gap(void *ctx, const struct kap_shift *shift)
{
    struct problem_writer *p = ctx;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    if (shift->n)
        return;
    if (shift->naway)
        kap_buf_addf(&b, "%.*s is away, and nobody covers the shift from ", KAP_STR_ARG(shift->away[0]));
    else
        kap_buf_adds(&b, "nobody is on call from ");
    append_local_time(&b, p->plan->schedule, shift->from_ns);
    kap_buf_adds(&b, " to ");
    append_local_time(&b, p->plan->schedule, shift->to_ns);
    add_problem(p, kap_buf_str(&b));
}

/* Adds a problem if the person is not defined, once for each name. */
static void report_if_unknown(void *ctx, struct kap_str person)
{
    struct problem_writer *p = ctx;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    if (oncall_find_person(p->o, person) || kap_map_put(p->seen, person, ctx))
        return;
    kap_buf_addf(&b, "there is no person \"%.*s\"", KAP_STR_ARG(person));
    add_problem(p, kap_buf_str(&b));
}

static void add_unknown_schedules(struct problem_writer *p)
{
    for (size_t i = 0; i < p->plan->schedule->nsteps; i++) {
        const struct kap_step *step = &p->plan->schedule->steps[i];
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        if (step->who != KAP_STEP_SCHEDULE || kap_map_get(p->o->schedules, step->schedule))
            continue;
        kap_buf_addf(&b, "step %zu: there is no schedule \"%.*s\"", i + 1, KAP_STR_ARG(step->schedule));
        add_problem(p, kap_buf_str(&b));
    }
}

static void add_roster_problems(struct problem_writer *p, enum kap_roster_problem_kind kind, int64_t now_ns)
{
    const struct kap_roster *roster = oncall_get_roster(p->plan);
    for (size_t i = 0; i < roster->nproblems; i++)
        if (roster->problems[i].kind == kind && roster->problems[i].until_ns > now_ns)
            add_problem(p, roster->problems[i].text);
}

/* Adds the problems of the calendar's entries. Each kind has its own limit, so that none hides another. */
static void add_calendar_problems(struct problem_writer *p, int64_t now_ns)
{
    const struct kap_calendar *calendar = p->plan->calendar;
    _Static_assert((int)KAP_CALENDAR_PROBLEMS == (int)MAX_PROBLEMS, "the omitted problems are those beyond the limit");
    if (!calendar)
        return;
    add_roster_problems(p, KAP_ROSTER_MISTAKE, now_ns);
    (void)end_kind(p, "unknown names in the calendar");
    for (size_t i = 0; i < calendar->nproblems; i++)
        add_problem(p, calendar->problems[i]);
    p->n += calendar->nomitted_problems;
    (void)end_kind(p, "invalid calendar entries");
    p->limit = MAX_REMARKS;
    add_roster_problems(p, KAP_ROSTER_OTHER_ENTRY, now_ns);
    (void)end_kind(p, "calendar entries that are not clearly the shift of a known person");
    add_roster_problems(p, KAP_ROSTER_ABSENCE, now_ns);
    (void)end_kind(p, "absences and cancelled entries in the calendar");
    p->limit = MAX_PROBLEMS;
}

/* Writes the key "problems" with the messages for one schedule, and in "gaps" how many at its end are about times when
 * nobody is on call. */
static void write_problems(const struct kap_oncall *o, const struct plan *plan, struct kap_duties overrides,
                           int64_t now_ns, struct kap_json *j)
{
    struct problem_writer p = { o, plan, j, kap_map_new(), .limit = MAX_PROBLEMS };
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_json_member_array(j, "problems");
    for (size_t i = 0; i < json_array_size(plan->problems); i++)
        add_problem(&p, kap_on_call_get_text(json_array_get(plan->problems, i)));
    if (plan->calendar_error) {
        kap_buf_addf(&b, "the calendar cannot be read: %s", plan->calendar_error);
        add_problem(&p, kap_buf_str(&b));
    }
    oncall_each_person(plan, report_if_unknown, &p);
    for (size_t i = 0; i < overrides.n; i++)
        if (overrides.v[i].to_ns > now_ns)
            report_if_unknown(&p, overrides.v[i].person);
    add_unknown_schedules(&p);
    (void)end_kind(&p, "mistakes in the schedule");
    add_calendar_problems(&p, now_ns);
    kap_schedule_each_shift(plan->schedule, oncall_get_calendar_duties(plan), overrides, now_ns, now_ns + GAP_CHECK_NS,
                            report_if_gap, &p);
    const size_t ngaps = end_kind(&p, "times when nobody is on call");
    kap_json_array_end(j);
    kap_json_member_u64(j, "gaps", ngaps);
    kap_map_free(p.seen);
}

void kap_oncall_problems_json(struct kap_oncall *o, struct kap_str schedule, struct kap_json *j)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    kap_lock(&o->lock);
    const struct plan *p = kap_map_get(o->schedules, schedule);
    const bool is_read = p && (p->schedule->calendar.n == 0 || p->calendar || p->calendar_error);
    if (is_read)
        write_problems(o, p, oncall_list_overrides(o, schedule, arena), kap_clock_wall(o->opts.clock), j);
    kap_unlock(&o->lock);
}

/* --- Overview of people and schedules --- */

/* Writes the key "overrides" with those of the schedule that have not ended. */
static void write_overrides(const struct kap_oncall *o, struct kap_str schedule, int64_t now_ns, struct kap_json *j)
{
    void *p;
    kap_json_member_array(j, "overrides");
    for (size_t i = 0; kap_map_next(o->overrides, &i, NULL, &p);) {
        const struct override *v = p;
        if (!kap_str_eq(v->schedule, schedule) || v->duty.to_ns <= now_ns)
            continue;
        kap_json_object(j);
        kap_json_member_str(j, "id", v->id);
        kap_json_member_str(j, "person", v->duty.person);
        kap_json_member_time(j, "from", v->duty.from_ns);
        kap_json_member_time(j, "to", v->duty.to_ns);
        kap_json_member_str(j, "by", v->by);
        if (v->away.n)
            kap_json_member_str(j, "away", v->away);
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

/* Writes the key "steps". In each step, "names" is what the definition says, and "people" is who would be notified at
 * `now_ns`. */
static void write_steps(const struct plan *p, int64_t now_ns, struct kap_json *j)
{
    static const char *const names[] = { [KAP_STEP_ON_CALL] = "on-call",
                                         [KAP_STEP_NEXT] = "next",
                                         [KAP_STEP_EVERYBODY] = "everybody",
                                         [KAP_STEP_PEOPLE] = "people",
                                         [KAP_STEP_SCHEDULE] = "schedule" };
    const struct kap_schedule *s = p->schedule;
    struct kap_steps *resolved = oncall_resolve_steps(p, now_ns);
    kap_json_member_array(j, "steps");
    for (size_t i = 0; i < s->nsteps; i++) {
        const struct kap_step *step = &s->steps[i];
        kap_json_object(j);
        kap_json_member_cstr(j, "notify", names[step->who]);
        if (step->who == KAP_STEP_SCHEDULE)
            write_people(j, "names", &step->schedule, 1);
        else
            write_people(j, "names", step->people.v, step->people.n);
        kap_json_member_array(j, "people");
        for (size_t k = 0; k < resolved->v[i].n; k++)
            kap_json_str(j, resolved->v[i].v[k].id);
        kap_json_array_end(j);
        kap_json_member_f64(j, "after-seconds", (double)step->after_ns / KAP_S);
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
    kap_steps_free(resolved);
}

/* Writes the keys "on-call" and "next", and "until" if somebody is next. */
static void write_who_is_on_call(const struct plan *p, struct kap_duties overrides, int64_t now_ns, struct kap_json *j)
{
    struct kap_str people[KAP_ON_CALL_PEOPLE];
    int64_t from_ns = 0;
    size_t n = oncall_find_on_call(p, overrides, now_ns, people);
    write_people(j, "on-call", people, n);
    n = oncall_find_next_on_call(p, overrides, now_ns, &from_ns, people);
    write_people(j, "next", people, n);
    if (n)
        kap_json_member_time(j, "until", from_ns);
}

static void write_schedule(const struct kap_oncall *o, const struct plan *p, int64_t now_ns, struct kap_json *j)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const struct kap_duties overrides = oncall_list_overrides(o, p->schedule->id, arena);
    kap_json_object(j);
    kap_json_member_str(j, "id", p->schedule->id);
    kap_json_member_str(j, "zone", p->schedule->zone.n ? p->schedule->zone : KAP_STR("UTC"));
    write_who_is_on_call(p, overrides, now_ns, j);
    struct kap_shift shift;
    kap_schedule_fill_shift(p->schedule, oncall_get_calendar_duties(p), overrides, now_ns, &shift);
    if (shift.naway)
        write_people(j, "away", shift.away, shift.naway);
    write_steps(p, now_ns, j);
    write_overrides(o, p->schedule->id, now_ns, j);
    write_problems(o, p, overrides, now_ns, j);
    kap_json_object_end(j);
}

static void write_person(const struct person *p, struct kap_json *j)
{
    kap_json_object(j);
    kap_json_member_str(j, "id", p->id);
    kap_json_member_array(j, "contacts");
    for (size_t i = 0; i < p->ncontacts; i++)
        kap_json_str(j, p->contacts[i].id);
    kap_json_array_end(j);
    kap_json_member_array(j, "problems");
    for (size_t i = 0; i < json_array_size(p->problems); i++)
        kap_json_str(j, kap_on_call_get_text(json_array_get(p->problems, i)));
    kap_json_array_end(j);
    kap_json_object_end(j);
}

/* Writes the key "absences" with those that have not ended, in no particular order. */
static void write_absences(const struct kap_oncall *o, int64_t now_ns, struct kap_json *j)
{
    const struct override *v;
    kap_json_member_array(j, "absences");
    for (size_t at = 0; (v = oncall_next_absence(o, &at));) {
        const struct person *person = oncall_find_person(o, v->away);
        if (!person || v->duty.to_ns <= now_ns)
            continue;
        const struct kap_schedule *home = oncall_find_home_schedule(o, person);
        kap_json_object(j);
        kap_json_member_str(j, "id", v->id);
        kap_json_member_str(j, "person", person->id);
        kap_json_member_time(j, "from", v->duty.from_ns);
        kap_json_member_time(j, "to", v->duty.to_ns);
        kap_json_member_str(j, "zone", home && home->zone.n ? home->zone : KAP_STR("UTC"));
        kap_json_member_str(j, "by", v->by);
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

/* Writes the key "successions" with each removed person whose pages somebody gets. */
static void write_successions(const struct kap_oncall *o, struct kap_json *j)
{
    struct kap_str id;
    kap_json_member_array(j, "successions");
    for (size_t i = 0; kap_map_next(o->successions, &i, &id, NULL);) {
        const struct person *successor = oncall_find_person_or_successor(o, id);
        if (!successor || oncall_find_person(o, id))
            continue;
        kap_json_object(j);
        kap_json_member_str(j, "id", id);
        kap_json_member_str(j, "successor", successor->id);
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

/* The handlers of the kind "oncall", collected from all topics. */
struct handlers {
    struct kap_arena *arena;
    struct kap_str (*v)[2]; /* The topic and ID of each handler. */
    size_t n;
};

static void collect_oncall_handler(void *ctx, struct kap_str topic, struct kap_str id, const char *kind)
{
    struct handlers *all = ctx;
    if (strcmp(kind, "oncall") != 0 || kap_topic_get_schedule(topic).n) /* No user has defined the latter. */
        return;
    all->v = KAP_ARENA_GROW(all->arena, all->v, all->n);
    all->v[all->n][0] = kap_arena_str(all->arena, topic);
    all->v[all->n++][1] = kap_arena_str(all->arena, id);
}

/* Appends the other schedules whose steps name `schedule` to a list with commas. */
static void add_dependent_schedules(struct kap_oncall *o, struct kap_str schedule, struct kap_buf *text)
{
    void *v;
    kap_lock(&o->lock);
    for (size_t i = 0; kap_map_next(o->schedules, &i, NULL, &v);) {
        const struct kap_schedule *s = ((const struct plan *)v)->schedule;
        bool is_named = false;
        for (size_t k = 0; k < s->nsteps; k++)
            is_named |= s->steps[k].who == KAP_STEP_SCHEDULE && kap_str_eq(s->steps[k].schedule, schedule);
        if (is_named && !kap_str_eq(s->id, schedule))
            kap_buf_addf(text, "%sschedule %.*s", text->n ? ", " : "", KAP_STR_ARG(s->id));
    }
    kap_unlock(&o->lock);
}

/* A search for the heartbeats that page a schedule directly. */
struct heartbeat_search {
    struct kap_str schedule;
    struct kap_buf *text;
};

static void add_dependent_heartbeat(void *ctx, struct kap_str name, struct kap_str topic, bool is_unheard)
{
    const struct heartbeat_search *search = ctx;
    if (kap_str_eq(kap_topic_get_schedule(topic), search->schedule))
        kap_buf_addf(search->text, "%sheartbeat %.*s", search->text->n ? ", " : "", KAP_STR_ARG(name));
}

char *kap_oncall_list_dependents(struct kap_oncall *o, struct kap_str schedule)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct handlers all = { .arena = arena };
    kap_topics_each_handler(o->opts.topics, collect_oncall_handler, &all);
    for (size_t i = 0; i < all.n; i++) {
        struct kap_handler *h = kap_topics_find_handler(o->opts.topics, all.v[i][0], all.v[i][1]);
        if (h && h->type->escalates && kap_str_eq(*(const struct kap_str *)h->options, schedule))
            kap_buf_addf(&text, "%shandler %.*s of topic %.*s", text.n ? ", " : "", KAP_STR_ARG(h->id),
                         KAP_STR_ARG(all.v[i][0]));
        kap_handler_unref(h);
    }
    kap_topics_each_heartbeat(o->opts.topics, add_dependent_heartbeat, &(struct heartbeat_search){ schedule, &text });
    add_dependent_schedules(o, schedule, &text);
    return text.n ? kap_strdup(text.p) : NULL;
}

/* Writes a message for each schedule that announces its shifts through a handler that does not exist. */
static void write_announcement_problems(struct kap_oncall *o, struct kap_arena *arena, struct kap_json *j)
{
    json_auto_t *names = json_object();
    struct kap_str id;
    void *v;
    kap_lock(&o->lock);
    for (size_t i = 0; kap_map_next(o->schedules, &i, &id, &v);)
        if (((const struct plan *)v)->schedule->announcing_handler.n)
            json_object_setn_new(names, id.p, id.n,
                                 kap_json_tree_str(((const struct plan *)v)->schedule->announcing_handler));
    kap_unlock(&o->lock);
    for (void *it = json_object_iter(names); it; it = json_object_iter_next(names, it)) {
        const struct kap_str name = kap_json_text(json_object_iter_value(it));
        struct kap_handler *h = kap_oncall_find_announcing_handler(o, name);
        if (!h)
            kap_json_cstr(j, kap_arena_printf(arena, "%s: \"announce\": there is no handler \"%s\" that sends messages",
                                              json_object_iter_key(it), name.p));
        kap_handler_unref(h);
    }
}

/* Writes the key "problems" with a message for each on-call handler whose schedule does not exist. The caller must not
 * hold the lock, because the lock of the topics has to be taken before it. */
static void write_handler_problems(struct kap_oncall *o, struct kap_json *j)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct handlers all = { .arena = arena };
    kap_topics_each_handler(o->opts.topics, collect_oncall_handler, &all);
    kap_json_member_array(j, "problems");
    for (size_t i = 0; i < all.n; i++) {
        struct kap_handler *h = kap_topics_find_handler(o->opts.topics, all.v[i][0], all.v[i][1]);
        const struct kap_str *schedule = h && h->type->escalates ? h->options : NULL;
        kap_lock(&o->lock);
        const bool is_missing = schedule && !kap_map_get(o->schedules, *schedule);
        kap_unlock(&o->lock);
        if (is_missing)
            kap_json_cstr(j, kap_arena_printf(arena, "handler %.*s of topic %.*s: there is no schedule \"%.*s\"",
                                              KAP_STR_ARG(h->id), KAP_STR_ARG(all.v[i][0]), KAP_STR_ARG(*schedule)));
        kap_handler_unref(h);
    }
    write_announcement_problems(o, arena, j);
    kap_json_array_end(j);
}

static void write_exhausted(void *j, const struct kap_unreached_alerts *u)
{
    if (u->why != KAP_UNREACHED_EXHAUSTED)
        return;
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_unreached_write_text(u, &text);
    kap_json_str(j, kap_buf_str(&text));
}

void kap_oncall_json(struct kap_oncall *o, struct kap_json *j)
{
    const int64_t now_ns = kap_clock_wall(o->opts.clock);
    void *v;
    kap_lock(&o->lock);
    kap_json_object(j);
    kap_json_member_array(j, "people");
    for (size_t i = 0; kap_map_next(o->people, &i, NULL, &v);)
        write_person(v, j);
    kap_json_array_end(j);
    kap_json_member_array(j, "schedules");
    for (size_t i = 0; kap_map_next(o->schedules, &i, NULL, &v);)
        write_schedule(o, v, now_ns, j);
    kap_json_array_end(j);
    write_absences(o, now_ns, j);
    write_successions(o, j);
    kap_unlock(&o->lock);
    write_handler_problems(o, j);
    kap_json_member_array(j, "warnings");
    kap_topics_each_unreached(o->opts.topics, write_exhausted, j);
    kap_json_array_end(j);
    kap_json_object_end(j);
}

/* --- The effect of a change --- */

static void write_preview_side(const char *key, const struct plan *p, int64_t now_ns, struct kap_json *j)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    kap_json_member_object(j, key);
    write_who_is_on_call(p, oncall_list_overrides(p->owner, p->schedule->id, arena), now_ns, j);
    kap_json_object_end(j);
}

static void write_preview_shifts(const struct plan *p, int64_t from_ns, int64_t to_ns, struct kap_json *j)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    kap_json_member_array(j, "shifts");
    kap_schedule_each_shift(p->schedule, oncall_get_calendar_duties(p),
                            oncall_list_overrides(p->owner, p->schedule->id, arena), from_ns, to_ns, write_shift, j);
    kap_json_array_end(j);
}

void kap_oncall_write_preview(struct kap_oncall *o, struct kap_schedule *proposed, int64_t shifts_ns,
                              struct kap_json *j)
{
    const int64_t now_ns = kap_clock_wall(o->opts.clock);
    kap_lock(&o->lock);
    const struct plan *stored = kap_map_get(o->schedules, proposed->id);
    struct plan changed = { .owner = o, .schedule = proposed };
    bool keeps_calendar = false;
    if (stored) {
        keeps_calendar = kap_str_eq(stored->schedule->calendar, proposed->calendar);
        changed.calendar = keeps_calendar ? stored->calendar : NULL;
        write_preview_side("before", stored, now_ns, j);
    }
    if (keeps_calendar || proposed->calendar.n == 0) {
        write_preview_side("after", &changed, now_ns, j);
        if (shifts_ns)
            write_preview_shifts(&changed, now_ns, now_ns + shifts_ns, j);
    }
    kap_unlock(&o->lock);
}

/* --- Shifts --- */

enum kap_status oncall_each_shift(struct kap_oncall *o, struct kap_str schedule, int64_t from_ns, int64_t to_ns,
                                  void (*fn)(void *ctx, const struct kap_shift *s), void *ctx, struct kap_error *err)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct kap_calendar *beyond;
    KAP_TRY(oncall_read_calendar_range(o, schedule, from_ns, to_ns, &beyond, err));
    kap_lock(&o->lock);
    const struct plan *p = kap_map_get(o->schedules, schedule);
    struct kap_roster *roster = p && beyond ? kap_roster_new(beyond, oncall_get_directory(o)) : NULL;
    if (p)
        kap_schedule_each_shift(p->schedule,
                                roster ? (struct kap_duties){ roster->v, roster->n } : oncall_get_calendar_duties(p),
                                oncall_list_overrides(o, schedule, arena), from_ns, to_ns, fn, ctx);
    kap_unlock(&o->lock);
    kap_roster_free(roster);
    kap_calendar_free(beyond);
    return p ? KAP_OK : kap_fail(err, KAP_ENOTFOUND, "there is no schedule \"%.*s\"", KAP_STR_ARG(schedule));
}

enum kap_status kap_oncall_shifts_json(struct kap_oncall *o, struct kap_str schedule, int64_t from_ns, int64_t to_ns,
                                       struct kap_json *j, struct kap_error *err)
{
    kap_json_member_array(j, "shifts");
    const enum kap_status st = oncall_each_shift(o, schedule, from_ns, to_ns, write_shift, j, err);
    kap_json_array_end(j);
    return st;
}

enum kap_status kap_oncall_write_feed(struct kap_oncall *o, struct kap_str schedule, struct kap_buf *out,
                                      struct kap_error *err)
{
    if (!kap_id_valid(schedule))
        return kap_fail(err, KAP_ENOTFOUND, "there is no schedule \"%.*s\"", KAP_STR_ARG(schedule));
    struct kap_calendar_feed feed = kap_feed_begin(out, schedule, kap_clock_wall(o->opts.clock));
    KAP_TRY(oncall_each_shift(o, schedule, feed.from_ns, feed.to_ns, kap_feed_add, &feed, err));
    kap_feed_end(&feed);
    return KAP_OK;
}
