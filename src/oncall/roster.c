/* Builds a roster, the list of who is on call when, from a calendar (roster.h). An "entry" is one repetition of a
 * calendar's event, and a "label" is the title and attendees that the event's entries share. A "duty" is one person
 * with a range of time, and a "problem" is a message for the user.
 *
 * The people of each label are first looked up in the directory, which maps names to people. Then the entries are swept
 * in order of time. Between two consecutive starts or ends, the open duties with the highest priority form a shift. */
#include "oncall/roster.h"

#include "base/containers/map.h"
#include "base/memory/arena.h"
#include "base/memory/mem.h"

/* Limits for the duties that are open at once, and for a title quoted in a message. */
enum { MAX_OPEN_DUTIES = 256, MAX_QUOTED_BYTES = 80 };

/* The state while a roster is built. */
struct roster_builder {
    struct kap_roster *roster;
    /* Maps a person's ID to the roster's copy of it, so that people can be compared by pointer. */
    struct kap_map *people;
    /* Maps the text of a problem to its index in the roster. */
    struct kap_map *problems;
    /* The duties that have begun and not ended, in order of their start. */
    struct kap_duty open[MAX_OPEN_DUTIES];
    size_t nopen;
    /* Index in the roster of the first duty of the latest shift. */
    size_t last_shift;
};

/* Adds a problem to the roster, or extends the time of the one with the same text. */
static void add_problem(struct roster_builder *m, enum kap_roster_problem_kind kind, struct kap_str text,
                        int64_t until_ns)
{
    struct kap_roster *r = m->roster;
    size_t *number = kap_map_get(m->problems, text);
    if (!number) {
        r->problems = KAP_ARENA_GROW(r->arena, r->problems, r->nproblems);
        r->problems[r->nproblems] = (struct kap_roster_problem){ kap_arena_str(r->arena, text), until_ns, kind };
        number = KAP_ARENA_NEW(r->arena, size_t);
        *number = r->nproblems++;
        kap_map_put(m->problems, text, number);
    }
    r->problems[*number].until_ns = KAP_MAX(r->problems[*number].until_ns, until_ns);
}

static void report_too_many_people(struct roster_builder *m, int64_t until_ns)
{
    _Static_assert(KAP_ON_CALL_PEOPLE == 16, "the message has the number");
    add_problem(m, KAP_ROSTER_MISTAKE,
                KAP_STR("the calendar has more than 16 people on call at the same time; the others are left out"),
                until_ns);
}

/* --- People --- */

/* Returns the roster's copy of a person's ID. The first call adds the person to the roster. */
static struct kap_str intern_person(struct roster_builder *m, struct kap_str person)
{
    struct kap_roster *r = m->roster;
    struct kap_str *own = kap_map_get(m->people, person);
    if (own)
        return *own;
    own = KAP_ARENA_NEW(r->arena, struct kap_str);
    *own = kap_arena_str(r->arena, person);
    kap_map_put(m->people, person, own);
    r->people.v = KAP_ARENA_GROW(r->arena, r->people.v, r->people.n);
    r->people.v[r->people.n++] = *own;
    return *own;
}

/* The people whom a label names, and the priority of their duties. */
struct label_people {
    struct kap_people people;
    int priority;
};

/* Adds a problem that lasts until `until_ns` if the label is an absence, has an unknown name or is no clear duty. */
static void report_label(struct roster_builder *m, const struct kap_calendar_label *label,
                         const struct kap_named *named, int64_t until_ns)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const struct kap_str title = kap_utf8_cut(label->title, MAX_QUOTED_BYTES);
    enum kap_roster_problem_kind kind = KAP_ROSTER_OTHER_ENTRY;
    if (named->is_absence) {
        kind = KAP_ROSTER_ABSENCE;
        kap_buf_addf(&text, "calendar entry \"%.*s\" is an absence or is cancelled: it puts nobody on call",
                     KAP_STR_ARG(title));
    } else if (named->has_unknown) {
        /* Several words, as in "Release 3.0", are probably a name only in an entry that is a shift. */
        if (named->is_duty || named->n || !named->unknown.n || !memchr(named->unknown.p, ' ', named->unknown.n))
            kind = KAP_ROSTER_MISTAKE;
        kap_buf_addf(&text, "there is no person \"%.*s\": this name in the calendar is left out",
                     KAP_STR_ARG(kap_utf8_cut(named->unknown, MAX_QUOTED_BYTES)));
    } else if (named->is_guess) {
        kap_buf_addf(&text,
                     "calendar entry \"%.*s\" is not clearly a shift: its guests are on call only if nobody else is",
                     KAP_STR_ARG(title));
    }
    if (text.n)
        add_problem(m, kind, kap_buf_str(&text), until_ns);
}

/* Returns the people whom a label names, and reports its problem, which lasts until `until_ns`. */
static struct label_people resolve_label(struct roster_builder *m, const struct kap_directory *directory,
                                         const struct kap_calendar_label *label, int64_t until_ns,
                                         struct kap_arena *arena)
{
    struct kap_named named;
    kap_directory_find(directory, label, &named);
    const struct kap_people people = { KAP_ARENA_ARRAY(arena, struct kap_str, named.n + 1), named.n };
    for (size_t i = 0; i < named.n; i++)
        people.v[i] = intern_person(m, named.people[i]);
    report_label(m, label, &named, until_ns);
    return (struct label_people){ people, named.is_guess ? KAP_DUTY_GUESSED : label->priority };
}

/* Returns an array with the people of each label. A label that has no entries, because they were omitted, gets none. */
static struct label_people *resolve_labels(struct roster_builder *m, const struct kap_calendar *c,
                                           const struct kap_directory *directory, struct kap_arena *arena)
{
    struct label_people *people = KAP_ARENA_ARRAY(arena, struct label_people, c->nlabels + 1);
    int64_t *until_ns = KAP_ARENA_ARRAY(arena, int64_t, c->nlabels + 1);
    for (size_t i = 0; i < c->n; i++)
        until_ns[c->v[i].label] = KAP_MAX(until_ns[c->v[i].label], c->v[i].to_ns);
    for (size_t i = 0; i < c->n; i++) {
        const size_t label = c->v[i].label;
        if (!people[label].people.v)
            people[label] = resolve_label(m, directory, &c->labels[label], until_ns[label], arena);
    }
    return people;
}

/* --- Shifts --- */

/* Adds a duty to the open ones, or extends the one with the same person and priority. */
static void open_duty(struct roster_builder *m, struct kap_duty duty)
{
    for (size_t i = 0; i < m->nopen; i++)
        if (m->open[i].person.p == duty.person.p && m->open[i].priority == duty.priority) {
            m->open[i].to_ns = KAP_MAX(m->open[i].to_ns, duty.to_ns);
            return;
        }
    if (m->nopen < MAX_OPEN_DUTIES)
        m->open[m->nopen++] = duty;
    else
        report_too_many_people(m, duty.to_ns);
}

/* Removes the open duties that have ended by `time_ns`. Returns when the first of the remaining ones ends, or
 * INT64_MAX. */
static int64_t close_duties(struct roster_builder *m, int64_t time_ns)
{
    int64_t next_ns = INT64_MAX;
    size_t n = 0;
    for (size_t i = 0; i < m->nopen; i++)
        if (m->open[i].to_ns > time_ns) {
            next_ns = KAP_MIN(next_ns, m->open[i].to_ns);
            m->open[n++] = m->open[i];
        }
    m->nopen = n;
    return next_ns;
}

/* Appends the open duties with the highest priority as a shift. If the previous shift ends at `from_ns` and has the
 * same people, that one is extended instead. */
static void add_shift(struct roster_builder *m, int64_t from_ns, int64_t to_ns)
{
    struct kap_roster *r = m->roster;
    const size_t first = r->n;
    int highest = KAP_DUTY_GUESSED;
    for (size_t i = 0; i < m->nopen; i++)
        highest = KAP_MAX(highest, m->open[i].priority);
    for (size_t i = 0; i < m->nopen; i++) {
        if (m->open[i].priority != highest)
            continue;
        if (r->n - first == KAP_ON_CALL_PEOPLE) {
            report_too_many_people(m, to_ns);
            break;
        }
        KAP_GROW(r->v, r->cap, r->n + 1);
        r->v[r->n++] = (struct kap_duty){ m->open[i].person, from_ns, to_ns, highest };
    }
    const size_t n = r->n - first;
    bool continues = n == first - m->last_shift;
    for (size_t i = 0; i < n && continues; i++)
        continues = r->v[m->last_shift + i].to_ns == from_ns &&
                    (r->v[m->last_shift + i].priority == KAP_DUTY_GUESSED) == (highest == KAP_DUTY_GUESSED) &&
                    r->v[m->last_shift + i].person.p == r->v[first + i].person.p;
    for (size_t i = 0; i < n && continues; i++)
        r->v[m->last_shift + i].to_ns = to_ns;
    if (continues)
        r->n = first;
    else
        m->last_shift = first;
}

/* Sweeps through the calendar's entries and appends all shifts. `people` is indexed by label. */
static void add_shifts(struct roster_builder *m, const struct kap_calendar *c, const struct label_people *people)
{
    size_t next = 0;
    for (int64_t time_ns = c->n ? c->v[0].from_ns : INT64_MAX; time_ns < INT64_MAX;) {
        for (; next < c->n && c->v[next].from_ns == time_ns; next++) {
            const struct kap_calendar_entry *e = &c->v[next];
            const struct label_people *named = &people[e->label];
            for (size_t i = 0; i < named->people.n; i++)
                open_duty(m, (struct kap_duty){ named->people.v[i], time_ns, e->to_ns, named->priority });
        }
        const int64_t ends_ns = close_duties(m, time_ns), begins_ns = next < c->n ? c->v[next].from_ns : INT64_MAX;
        add_shift(m, time_ns, KAP_MIN(ends_ns, begins_ns));
        time_ns = KAP_MIN(ends_ns, begins_ns);
    }
}

struct kap_roster *kap_roster_new(const struct kap_calendar *calendar, const struct kap_directory *directory)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct roster_builder m = { .roster = KAP_NEW(struct kap_roster),
                                .people = kap_map_new(),
                                .problems = kap_map_new() };
    m.roster->arena = kap_arena_new_small();
    add_shifts(&m, calendar, resolve_labels(&m, calendar, directory, arena));
    kap_map_free(m.people);
    kap_map_free(m.problems);
    return m.roster;
}

void kap_roster_free(struct kap_roster *r)
{
    if (!r)
        return;
    kap_free(r->v);
    kap_arena_free(r->arena);
    kap_free(r);
}
