/* Expands one series of an on-call calendar (iCalendar, RFC 5545) into entries, one for each repetition. A series is
 * the events with one UID. Its main event lists the repetitions by RRULE and RDATE, and deletes some by EXDATE. A
 * change is an event with a RECURRENCE-ID, which replaces one repetition. Deletions and changes together are called
 * exceptions.
 *
 * A local time counts seconds since 1970 on the clocks of the main event's zone, and an instant counts them in UTC.
 * Steps are the units of a work budget, each about one day or time examined. A problem is a message for the user about
 * an event. event.h declares the entry point, series_add(), which adds the entries and problems of one series to the
 * calendar. */
#include "oncall/calendars/event.h"

#include "oncall/calendars/recurrence.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"

enum {
    /* The work budget of one series, so that one rule cannot use up that of the whole calendar. */
    SERIES_STEPS = 2000000,
    /* A margin that exceeds the difference between any two time zones. */
    SLACK_S = 2 * KAP_DAY_S,
};

/* A map key that identifies one repetition by the instant of its original start or, with `is_day`, all repetitions of a
 * local day by the day's number. */
struct key {
    int64_t is_day, value;
};

/* A repetition that is deleted or changed. */
struct exception {
    struct key key;
    /* The event that replaces the repetition, or NULL if the repetition is deleted. */
    struct event *change;
    /* The original start of the repetition, in local time. */
    int64_t local_s;
    /* The exception has matched a repetition of the main event. */
    bool has_matched;
};

/* A change that also applies to all later repetitions (RANGE=THISANDFUTURE). */
struct future_change {
    /* The local time from which the change applies, and the seconds by which it moves each repetition. */
    int64_t from_s, moves_s;
    struct event *change;
};

/* The state while one series is expanded. */
struct series {
    struct calendar_reader *r;
    struct kap_arena *arena;
    struct event *main;
    /* Map struct key to struct exception. */
    struct kap_map *deleted, *changed;
    /* The keys of the repetitions that were added, and of the days that have one. */
    struct kap_map *seen;
    /* Sorted by `from_s`. */
    struct future_change *futures;
    size_t nfutures;
    /* The range of local start times to expand. Repetitions outside it cannot overlap the calendar's range. */
    int64_t from_s, to_s;
    /* The remaining work budget. The series is omitted if it becomes negative. */
    int64_t steps_left;
    /* `is_full` is set when the calendar has reached its limit of entries. `is_current` is set unless the main event
     * ends before the range; only then are its problems reported. */
    bool is_full, is_current;
};

static struct kap_str key_as_str(const struct key *key)
{
    return kap_strn((const char *)key, sizeof *key);
}

static struct key day_key(int64_t local_s)
{
    return (struct key){ true, kap_floor_div(local_s, KAP_DAY_S) };
}

/* Converts a time from an exception or RDATE to local time.
 *
 * For an all-day event, Exchange identifies a repetition by its midnight in a zone, but other programs write that
 * instant in UTC. The writer's zone is then unknown. If the instant is not a midnight in the schedule's zone, the
 * nearest midnight is taken. */
static int64_t to_local_time(const struct series *s, struct moment m)
{
    const struct moment start = s->main->start;
    if (start.is_date && !m.zone) {
        const int64_t here_s = kap_tz_to_local(start.zone, m.local_s);
        return day_key(here_s % KAP_DAY_S == 0 ? here_s : m.local_s + KAP_DAY_S / 2).value * KAP_DAY_S;
    }
    if (start.is_date || m.is_date)
        return start.local_s + (day_key(m.local_s).value - day_key(start.local_s).value) * KAP_DAY_S;
    return m.is_floating || m.zone == start.zone ? m.local_s : kap_tz_to_local(start.zone, moment_instant_s(m));
}

/* Returns the key of the repetition that starts at this local time. */
static struct key make_key(const struct series *s, int64_t local_s)
{
    return s->main->start.is_date ? day_key(local_s)
                                  : (struct key){ false, kap_tz_to_utc(s->main->start.zone, local_s, KAP_TZ_RFC5545) };
}

static struct exception *new_exception(const struct series *s, struct moment m, struct event *change)
{
    struct exception *x = KAP_ARENA_NEW(s->arena, struct exception);
    x->local_s = to_local_time(s, m);
    x->key = m.is_date ? day_key(x->local_s) : make_key(s, x->local_s);
    x->change = change;
    return x;
}

/* Returns the exception for this repetition, or else the one for its whole day, or NULL. */
static struct exception *find_exception(const struct kap_map *exceptions, struct key key, int64_t local_s)
{
    const struct key day = day_key(local_s);
    struct exception *x = kap_map_get(exceptions, key_as_str(&key));
    return x ? x : kap_map_get(exceptions, key_as_str(&day));
}

/* --- Entries --- */

/* Adds an entry with the title and attendees of `named_by`, unless it is empty or outside the calendar's range. Returns
 * false if the calendar has reached its limit of entries. */
static bool add_entry(struct calendar_reader *r, struct event *named_by, struct moment start, struct length length)
{
    struct kap_calendar *c = r->calendar;
    const int64_t from_s = moment_instant_s(start), to_s = event_end_s(start, length);
    if (to_s <= from_s || to_s <= r->from_s || from_s >= r->to_s)
        return true;
    if (c->n == KAP_CALENDAR_ENTRIES)
        return false;
    KAP_GROW(c->v, c->cap, c->n + 1);
    c->v[c->n++] = (struct kap_calendar_entry){ kap_instant_ns(from_s), kap_instant_ns(to_s),
                                                event_get_label(r, named_by) };
    return true;
}

/* Counts the event as omitted because the calendar is full, and makes that its problem. */
static void omit_as_full(struct calendar_reader *r, struct event *e)
{
    r->calendar->left_out++;
    e->problem.n = 0;
    event_set_problem(r, e, "it is left out, because a calendar may have at most %d repetitions", KAP_CALENDAR_ENTRIES);
}

/* Returns the event whose title and attendees a changed repetition gets. A change that has neither only moves the
 * repetition, which then keeps those of the main event. The placeholder for a missing main event has none to give. */
static struct event *choose_label_event(struct event *change, struct event *main)
{
    return change->has_names || !main->source ? change : main;
}

/* Returns the latest THISANDFUTURE change that applies at this local time, or NULL. */
static const struct future_change *find_future_change(const struct series *s, int64_t local_s)
{
    size_t low = 0, high = s->nfutures;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if (s->futures[middle].from_s <= local_s)
            low = middle + 1;
        else
            high = middle;
    }
    return low ? &s->futures[low - 1] : NULL;
}

/* Adds the entry for one repetition of the main event, unless it is deleted, changed or already added. `own` is the
 * duration from an RDATE with a period, or NULL. */
static void add_repetition(struct series *s, int64_t local_s, const struct length *own)
{
    const struct key key = make_key(s, local_s), day = day_key(local_s);
    struct exception *deleted = find_exception(s->deleted, key, local_s),
                     *changed = find_exception(s->changed, key, local_s);
    if (deleted)
        deleted->has_matched = true;
    if (changed)
        changed->has_matched = true;
    if (deleted || changed || kap_map_put(s->seen, key_as_str(&key), s))
        return;
    kap_map_put(s->seen, key_as_str(&day), s);
    const struct future_change *f = find_future_change(s, local_s);
    struct event *e = f ? f->change : s->main;
    struct moment start = { .local_s = local_s + (f ? f->moves_s : 0), .zone = s->main->start.zone };
    if (e->has_times && !add_entry(s->r, f ? choose_label_event(e, s->main) : e, start, own ? *own : e->length))
        s->is_full = true;
    /* A repetition costs more steps than a skipped day. A full calendar exhausts the budget, which stops the
     * expansion. */
    s->steps_left -= s->is_full ? SERIES_STEPS : 4;
}

/* --- Exceptions --- */

static bool is_newer(const struct event *a, const struct event *b)
{
    if (a->sequence != b->sequence)
        return a->sequence > b->sequence;
    return a->stamp_s != b->stamp_s ? a->stamp_s > b->stamp_s : a->position > b->position;
}

static void read_exdates(struct series *s)
{
    struct event *e = s->main;
    struct moment m;
    for (const struct kap_ical_property *p = e->source->properties; (p = kap_ical_find(p, "EXDATE")); p = p->next)
        for (struct kap_str list = p->value; list.n && --s->r->steps_left >= 0;) {
            if (!event_parse_moment(s->r, e, p, kap_str_item(&list), &m))
                continue;
            struct exception *x = new_exception(s, m, NULL);
            kap_map_put(s->deleted, key_as_str(&x->key), x);
        }
    if (kap_ical_find(e->source->properties, "EXRULE"))
        event_set_problem(s->r, e, "EXRULE is ignored: RFC 5545 no longer has it");
}

/* Indexes the changes by the repetition that they replace. Of several for one repetition, the newest wins. */
static void read_changes(struct series *s, struct event *changes, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct exception *x = new_exception(s, changes[i].recurrence_id, &changes[i]);
        const struct exception *other = kap_map_get(s->changed, key_as_str(&x->key));
        if (!other || is_newer(x->change, other->change))
            kap_map_put(s->changed, key_as_str(&x->key), x);
    }
}

static int compare_by_start(const void *left, const void *right)
{
    const struct future_change *a = left, *b = right;
    return (a->from_s > b->from_s) - (a->from_s < b->from_s);
}

/* Widens the range to expand, so that it includes each repetition that overlaps the calendar's range when it is moved
 * by `moves_s` and has this duration. */
static void widen_range(struct series *s, int64_t moves_s, struct length length)
{
    s->from_s = KAP_MIN(s->from_s, s->r->from_s - moves_s - length.local_s - length.exact_s - SLACK_S);
    s->to_s = KAP_MAX(s->to_s, s->r->to_s - moves_s + SLACK_S);
}

/* Collects and sorts the THISANDFUTURE changes. */
static void list_future_changes(struct series *s)
{
    const struct kap_tz *zone = s->main->start.zone;
    void *v;
    for (size_t i = 0; kap_map_next(s->changed, &i, NULL, &v);) {
        const struct exception *x = v;
        struct event *e = x->change;
        if (!e->changes_future)
            continue;
        const bool is_local = e->start.is_date || e->start.zone == zone;
        const int64_t start_s = is_local ? e->start.local_s : kap_tz_to_local(zone, moment_instant_s(e->start));
        const struct future_change f = { x->local_s, e->has_times ? start_s - x->local_s : 0, e };
        s->futures = KAP_ARENA_GROW(s->arena, s->futures, s->nfutures);
        s->futures[s->nfutures++] = f;
        widen_range(s, f.moves_s, e->length);
    }
    if (s->futures)
        qsort(s->futures, s->nfutures, sizeof *s->futures, compare_by_start);
}

/* --- Repetitions --- */

/* Adds the repetition for one value of RDATE. That is a start like "20270104T090000Z", or a period like
 * "20270104T090000Z/PT8H" or "20270104T090000Z/20270104T170000Z". */
static void add_rdate(struct series *s, const struct kap_ical_property *p, struct kap_str value)
{
    const char *slash = memchr(value.p, '/', value.n);
    const struct kap_str first = kap_strn(value.p, slash ? (size_t)(slash - value.p) : value.n);
    const struct kap_str second = slash ? kap_strn(slash + 1, value.n - first.n - 1) : KAP_STR("");
    struct kap_ical_duration d = { 0 };
    struct moment start, end;
    if (!event_parse_moment(s->r, s->main, p, first, &start))
        return;
    const bool has_end = slash && !kap_ical_duration(second, &d);
    if (has_end && !event_parse_moment(s->r, s->main, p, second, &end))
        return;
    const struct moment here = { .local_s = to_local_time(s, start), .zone = s->main->start.zone };
    if (has_end && end.is_floating)
        end.zone = here.zone;
    const struct length own = has_end ? event_compute_length(here, end)
                                      : (struct length){ d.days * KAP_DAY_S, d.exact_s };
    s->is_current |= here.local_s >= s->from_s;
    if (slash && own.local_s + own.exact_s <= 0)
        event_set_problem(s->r, s->main, "a period of RDATE does not end after it begins");
    add_repetition(s, here.local_s, slash ? &own : NULL);
}

static void add_by_rule(void *ctx, int64_t local_s)
{
    add_repetition(ctx, local_s, NULL);
}

/* Converts a rule's UNTIL to the last local time at which a repetition may start. */
static int64_t convert_until(const struct series *s, struct kap_ical_time until)
{
    const struct moment start = s->main->start;
    if (until.is_date)
        return until.local_s + KAP_DAY_S - 1;
    if (!until.is_utc)
        return until.local_s;
    if (!start.is_date)
        return kap_tz_to_local(start.zone, until.local_s);
    /* For an all-day event, programs write either a zone's last midnight or the end of the last day, in UTC. */
    const bool is_midnight = until.local_s % 60 == 0;
    return is_midnight ? to_local_time(s, (struct moment){ .local_s = until.local_s })
                       : until.local_s - KAP_DAY_S / 2 + 1;
}

/* Adds the repetitions of one RRULE. Returns the local time after which the rule has none, which is INT64_MAX if it has
 * no UNTIL or is invalid. */
static int64_t expand_rule(struct series *s, struct kap_str text)
{
    const struct kap_ical_time start = { .local_s = s->main->start.local_s, .is_date = s->main->start.is_date };
    struct kap_recurrence rule;
    struct kap_error err;
    if (kap_recurrence_parse(text, start, &rule, &err) != KAP_OK) {
        event_set_problem(s->r, s->main, "its RRULE is ignored: %s", err.msg);
        s->is_current = true;
        return INT64_MAX;
    }
    const int64_t last_s = rule.has_until ? convert_until(s, rule.until) : INT64_MAX;
    s->is_current |= last_s >= s->from_s;
    (void)kap_recurrence_each(&rule, s->from_s, KAP_MIN(s->to_s, last_s), &s->steps_left, add_by_rule, s);
    return last_s;
}

/* Adds all repetitions of the main event. RDATE comes first, so that the duration of a period wins over the same
 * repetition from a rule. The start itself is a repetition, unless all rules end before it: such a series was deleted
 * from its first repetition on. */
static void add_repetitions(struct series *s)
{
    const struct kap_ical_property *properties = s->main->source->properties;
    bool has_start = !s->main->has_rule;
    for (const struct kap_ical_property *p = properties; (p = kap_ical_find(p, "RDATE")); p = p->next)
        for (struct kap_str list = p->value; list.n && s->steps_left >= 0 && s->r->steps_left >= 0;)
            add_rdate(s, p, kap_str_item(&list));
    for (const struct kap_ical_property *p = properties; (p = kap_ical_find(p, "RRULE")); p = p->next)
        has_start |= p->value.n == 0 || expand_rule(s, p->value) >= s->main->start.local_s;
    if (has_start)
        add_repetition(s, s->main->start.local_s, NULL);
}

/* --- The whole series --- */

/* Records a problem for an exception that matches no repetition, if its day has another one. That repetition was
 * probably meant, and its person stays on call. On a day without a repetition the exception is harmless. */
static void check_unmatched_exception(struct series *s, const struct exception *x)
{
    const struct key day = day_key(x->local_s);
    const struct kap_date date = kap_day_to_date(day.value);
    if (!x->has_matched && x->local_s >= s->from_s + SLACK_S && kap_map_get(s->seen, key_as_str(&day)))
        event_set_problem(s->r, s->main, "%s of %04d-%02d-%02d does not have the time of that day's repetition",
                          x->change ? "the RECURRENCE-ID" : "the EXDATE", date.year, date.month, date.day);
}

/* Returns whether a change is really an obsolete version of the main event: it matches no repetition, has a lower
 * SEQUENCE, and has a rule of its own. */
static bool is_outdated(const struct series *s, const struct exception *x)
{
    return !x->has_matched && x->change->sequence < s->main->sequence && x->change->has_rule;
}

/* Adds the entry of a change, and reports its problem unless the change lies in the past. */
static void add_change(struct calendar_reader *r, struct event *e, struct event *main)
{
    if (e->has_times && !add_entry(r, choose_label_event(e, main), e->start, e->length))
        omit_as_full(r, e);
    const bool has_ended = e->recurrence_id.local_s < r->from_s - SLACK_S && !e->changes_future &&
                           (!e->has_times || event_end_s(e->start, e->length) < r->from_s);
    if (!has_ended)
        event_report_problem(r, e);
}

/* Adds the entries of all changes that are neither deleted nor obsolete, and checks for exceptions that matched
 * nothing. */
static void add_changes(struct series *s)
{
    void *v;
    for (size_t i = 0; kap_map_next(s->changed, &i, NULL, &v);) {
        const struct exception *x = v;
        if (find_exception(s->deleted, x->key, x->local_s) || is_outdated(s, x))
            continue;
        check_unmatched_exception(s, x);
        add_change(s->r, x->change, s->main);
    }
    for (size_t i = 0; kap_map_next(s->deleted, &i, NULL, &v);)
        check_unmatched_exception(s, v);
}

/* Adds the entries of the main event, and charges the steps to the calendar's budget. If a limit is exceeded, all of
 * these entries are removed again. */
static void expand_main_event(struct series *s)
{
    struct calendar_reader *r = s->r;
    const size_t before = r->calendar->n;
    widen_range(s, 0, s->main->length);
    list_future_changes(s);
    s->is_current = s->main->start.local_s >= s->from_s;
    read_exdates(s);
    add_repetitions(s);
    r->steps_left -= SERIES_STEPS - s->steps_left - (s->is_full ? SERIES_STEPS : 0);
    if (s->is_full) {
        omit_as_full(r, s->main);
    } else if (s->steps_left < 0) {
        r->calendar->left_out++;
        s->main->problem.n = 0;
        event_set_problem(r, s->main, "it is left out, because its rules take more than %d steps", SERIES_STEPS);
    }
    if (s->steps_left < 0)
        r->calendar->n = before;
}

/* Returns whether an event whose times cannot be read may overlap the calendar's range, so that its problem is worth
 * reporting. The event is assumed to last less than a year. */
static bool may_be_current(const struct calendar_reader *r, const struct event *e)
{
    struct kap_ical_time start;
    return !kap_ical_time(kap_ical_value(e->source, "DTSTART"), &start) ||
           start.local_s > r->from_s - 366 * (int64_t)KAP_DAY_S || e->has_rule ||
           kap_ical_find(e->source->properties, "RDATE");
}

/* Adds the entries of one main event and its changes. If `main` is NULL or unreadable, the changes are still added, as
 * for an invitation to a single repetition. */
static void add_one_series(struct calendar_reader *r, struct event *main, struct event *changes, size_t nchanges)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    /* A placeholder for the main event, whose start is needed to compute the keys of the changes. */
    struct event none = { 0 };
    if (nchanges)
        none.start = changes->recurrence_id;
    const bool has_main = main && main->has_times;
    struct series s = { r,
                        arena,
                        has_main ? main : &none,
                        kap_map_new(),
                        kap_map_new(),
                        kap_map_new(),
                        .from_s = r->from_s,
                        .to_s = r->to_s,
                        .steps_left = SERIES_STEPS };
    read_changes(&s, changes, nchanges);
    if (has_main)
        expand_main_event(&s);
    add_changes(&s);
    if (main && (has_main ? s.is_current || s.steps_left < 0 : may_be_current(r, main)))
        event_report_problem(r, main);
    kap_map_free(s.deleted);
    kap_map_free(s.changed);
    kap_map_free(s.seen);
}

/* Orders main events before changes. Within each kind the highest SEQUENCE comes first, then the earliest start, and
 * then the latest modification. */
static int compare_by_version(const void *left, const void *right)
{
    const struct event *a = left, *b = right;
    if (a->is_change != b->is_change)
        return a->is_change ? 1 : -1;
    if (a->sequence != b->sequence)
        return a->sequence > b->sequence ? -1 : 1;
    if (a->start.local_s != b->start.local_s)
        return a->start.local_s < b->start.local_s ? -1 : 1;
    if (a->stamp_s != b->stamp_s)
        return a->stamp_s > b->stamp_s ? -1 : 1;
    return (a->position > b->position) - (a->position < b->position);
}

/* Of several main events, those with the highest SEQUENCE count. There may be more than one, because some programs give
 * different events the same UID. */
void series_add(struct calendar_reader *r, struct event *events, size_t n)
{
    size_t nmain = 0;
    qsort(events, n, sizeof *events, compare_by_version);
    while (nmain < n && !events[nmain].is_change)
        nmain++;
    struct event *changes = nmain < n ? &events[nmain] : NULL;
    const struct event *latest = NULL; /* The most recently modified main event among those with the current start. */
    if (nmain == 0)
        add_one_series(r, NULL, changes, n);
    for (size_t i = 0; i < nmain && events[i].sequence == events[0].sequence && r->steps_left >= 0; i++) {
        if (!latest || latest->start.local_s != events[i].start.local_s)
            latest = &events[i];
        r->steps_left -= (int64_t)(n - nmain);
        if (!events[i].is_cancelled && events[i].stamp_s == latest->stamp_s)
            add_one_series(r, &events[i], changes, n - nmain);
    }
}
