/* Writes the summary, the timeline and the curve of an incident as JSON (incident_json.h). The times at which its
 * alerts began and ended come from the incident. Their current state comes from the view's rows, which have the alerts
 * that are open or ended within the last hour. */
#include "api/console/incidents/incident_json.h"

#include "api/console/alerts/alert_texts.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

/* The most users that are listed for an incident, the most alerts that a line of the timeline names, the number of
 * points of a curve, and the most lines of a timeline (the latest are kept). */
enum { PEOPLE_MAX = 16, NAMED_ALERTS_MAX = 3, CURVE_POINTS = 61, LINES_MAX = 200 };
#define LINE_SPAN_NS KAP_MINUTE /* Alerts that begin or end within this time share a line for each level. */

/* Writes a time, or nothing if it is 0. */
static void write_optional_time(struct kap_json *j, const char *key, int64_t time_ns)
{
    if (time_ns == 0)
        return;
    kap_json_member_time(j, key, time_ns);
}

/* --- The view --- */

/* Returns whether an alert of an incident is open in the listing `ctx`. */
static bool is_alert_open(void *ctx, const struct kap_incident_alert *p)
{
    return kap_listing_is_open(ctx, kap_sym_str(p->topic), p->id);
}

void incident_view_init(const struct kap_api *api, struct kap_arena *arena, struct incident_view *ret)
{
    const struct kap_alert_query every = { .state = KAP_STR("free,taken,ended,silenced") };
    *ret = (struct incident_view){ .nincidents = 0 };
    (void)alert_select(api, &every, arena, &ret->alerts, NULL); /* This cannot fail, because the query is valid. */
    kap_incidents_check(api->incidents, is_alert_open, ret->alerts.listing, ret->alerts.now_ns);
    ret->rows = alert_group_by_incident(&ret->alerts, &ret->nrows);
    ret->incidents = kap_incidents_all(api->incidents, &ret->nincidents);
}

void incident_view_done(struct incident_view *v)
{
    alert_select_done(&v->alerts);
}

const struct alert_row *incident_find_row(const struct incident_view *v, const struct kap_incident *in)
{
    size_t low = 0, high = v->nrows;
    while (low < high) {
        const size_t middle = low + (high - low) / 2;
        if ((uintptr_t)v->rows[middle].incident < (uintptr_t)in)
            low = middle + 1;
        else
            high = middle;
    }
    return low < v->nrows && v->rows[low].incident == in ? &v->rows[low] : NULL;
}

bool incident_is_open(const struct incident_view *v, const struct kap_incident *in)
{
    const struct alert_row *row = incident_find_row(v, in);
    return row && row->items[0].state != KAP_ALERT_ENDED;
}

/* --- Users who acknowledged the alerts --- */

/* The distinct users who have acknowledged alerts of an incident. */
struct people {
    struct person {
        struct kap_str name, note;
        /* When the user first acknowledged one. */
        int64_t since_ns;
    } v[PEOPLE_MAX];
    size_t n;
};

/* Adds a user, or updates the entry with an earlier time or a new note. Does nothing if `since_ns` is 0, which means
 * that the alert was not acknowledged, or if there is no space for another user. */
static void add_person(struct people *p, struct kap_str name, struct kap_str note, int64_t since_ns)
{
    size_t i = 0;
    while (i < p->n && !kap_str_eq(p->v[i].name, name))
        i++;
    if (since_ns == 0 || i == PEOPLE_MAX)
        return;
    if (i == p->n)
        p->v[p->n++] = (struct person){ name, note, since_ns };
    p->v[i].since_ns = KAP_MIN(p->v[i].since_ns, since_ns);
    p->v[i].note = note.n ? note : p->v[i].note;
}

static int compare_people(const void *x, const void *y)
{
    const struct person *a = x, *b = y;
    return (a->since_ns > b->since_ns) - (a->since_ns < b->since_ns);
}

/* Collects the users from the incident's ended alerts and from its listed ones, the earliest first. */
static void find_people(const struct incident_view *v, const struct kap_incident *in, struct people *ret)
{
    const struct alert_row *row = incident_find_row(v, in);
    ret->n = 0;
    for (const struct kap_incident_alert *p = in->first; p; p = p->next)
        add_person(ret, p->by, p->note, p->by_ns);
    for (size_t i = 0; row && i < row->n; i++)
        add_person(ret, row->items[i].ack_by, row->items[i].ack_note, row->items[i].ack_ns);
    qsort(ret->v, ret->n, sizeof *ret->v, compare_people);
}

/* Returns how many open alerts of the row the user has acknowledged. The row may be NULL. */
static size_t count_acknowledged_by(const struct alert_row *row, struct kap_str name)
{
    size_t n = 0;
    for (size_t i = 0; row && i < row->n; i++)
        n += row->items[i].state == KAP_ALERT_ACKNOWLEDGED && kap_str_eq(row->items[i].ack_by, name);
    return n;
}

/* --- The summary --- */

void incident_write_summary(const struct incident_view *v, const struct kap_incident *in, struct kap_json *j)
{
    static const char *const states[] = { "free", "taken", "ended", "silenced" };
    const struct alert_row *row = incident_find_row(v, in);
    const bool is_open = row && incident_is_open(v, in);
    const enum kap_alert_state row_state = row ? row->items[0].state : KAP_ALERT_ENDED;
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    struct people people;
    const struct alert_row empty = { .n = 0 };
    kap_incident_name(v->alerts.api->incidents, in, &name);
    kap_json_object(j);
    kap_json_member_str(j, "id", kap_str(in->id));
    kap_json_member_str(j, "name", kap_buf_str(&name));
    /* A problem of the server has a headline, which says more than the name. */
    if (row && in->nalerts == 1 && kap_str_is(kap_sym_str(row->items[0].alert->topics[0]), "kapacitor")) {
        const struct alert_texts texts = alert_make_texts(&v->alerts, row);
        if (texts.title.n)
            kap_json_member_str(j, "title", texts.title);
    }
    kap_json_member_str(j, "level", kap_str(kap_level_name(in->level)));
    kap_json_member_str(j, "state", kap_str(states[is_open ? row_state : KAP_ALERT_ENDED]));
    write_optional_time(j, "begun", in->begun_ns);
    write_optional_time(j, "ended", is_open ? 0 : in->ended_ns);
    kap_json_member_u64(j, "alerts", in->nalerts);
    alert_write_tally(row ? row : &empty, j);
    kap_json_member_u64(j, "times", in->times);
    find_people(v, in, &people);
    kap_json_member_array(j, "by");
    for (size_t i = 0; i < people.n; i++) {
        kap_json_object(j);
        kap_json_member_str(j, "name", people.v[i].name);
        write_optional_time(j, "since", people.v[i].since_ns);
        kap_json_member_u64(j, "count", count_acknowledged_by(row, people.v[i].name));
        if (people.v[i].note.n)
            kap_json_member_str(j, "note", people.v[i].note);
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

/* --- The timeline --- */

/* The beginning or the end of one alert. */
struct transition {
    int64_t time_ns;
    /* The alert's highest level for a beginning, and KAP_LEVEL_OK for an end. */
    enum kap_level level;
    /* The alert's event ID. */
    struct kap_str id;
};

/* Orders transitions by time. At the same time, beginnings come before ends. */
static int compare_transitions(const void *x, const void *y)
{
    const struct transition *a = x, *b = y;
    const bool a_ends = a->level == KAP_LEVEL_OK, b_ends = b->level == KAP_LEVEL_OK;
    if (a->time_ns != b->time_ns)
        return a->time_ns < b->time_ns ? -1 : 1;
    return a_ends != b_ends ? (a_ends ? 1 : -1) : kap_str_cmp(a->id, b->id);
}

/* Writes the line of the timeline for those of the `n` transitions that have this level, if there are any. */
static void write_timeline_line(const struct transition *v, size_t n, enum kap_level level, struct kap_json *j)
{
    const struct transition *named[NAMED_ALERTS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < n; i++) {
        if (v[i].level == level && count < NAMED_ALERTS_MAX)
            named[count] = &v[i];
        count += v[i].level == level;
    }
    if (count == 0)
        return;
    kap_json_object(j);
    write_optional_time(j, "time", named[0]->time_ns);
    kap_json_member_str(j, "what", kap_str(level == KAP_LEVEL_OK ? "ended" : "began"));
    kap_json_member_str(j, "level", kap_str(kap_level_name(level)));
    kap_json_member_u64(j, "count", count);
    kap_json_member_array(j, "alerts");
    for (size_t i = 0; i < KAP_MIN(count, (size_t)NAMED_ALERTS_MAX); i++)
        kap_json_str(j, named[i]->id);
    kap_json_array_end(j);
    kap_json_object_end(j);
}

/* Returns how many transitions share their lines with `v[0]`: the consecutive ones of the same kind within LINE_SPAN_NS
 * of it. */
static size_t count_together(const struct transition *v, size_t n)
{
    size_t i = 1;
    while (i < n && (v[i].level == KAP_LEVEL_OK) == (v[0].level == KAP_LEVEL_OK) &&
           v[i].time_ns - v[0].time_ns <= LINE_SPAN_NS)
        i++;
    return i;
}

static void write_people(const struct people *people, struct kap_json *j)
{
    for (size_t i = 0; i < people->n; i++) {
        kap_json_object(j);
        write_optional_time(j, "time", people->v[i].since_ns);
        kap_json_member_str(j, "what", KAP_STR("taken"));
        kap_json_member_str(j, "by", people->v[i].name);
        if (people->v[i].note.n)
            kap_json_member_str(j, "note", people->v[i].note);
        kap_json_object_end(j);
    }
}

void incident_write_timeline(const struct incident_view *v, const struct kap_incident *in, struct kap_json *j)
{
    KAP_AUTO_FREE struct transition *all = KAP_ARRAY(struct transition, 2 * in->nepisodes);
    struct people people;
    size_t n = 0, lines = 0;
    for (const struct kap_incident_alert *p = in->first; p; p = p->next) {
        all[n++] = (struct transition){ p->begun_ns, p->level, p->id };
        if (p->ended_ns)
            all[n++] = (struct transition){ p->ended_ns, KAP_LEVEL_OK, p->id };
    }
    qsort(all, n, sizeof *all, compare_transitions);
    for (size_t i = 0; i < n; i += count_together(&all[i], n - i))
        lines++;
    kap_json_member_array(j, "timeline");
    for (size_t i = 0, count; i < n; i += count, lines--) {
        count = count_together(&all[i], n - i);
        for (enum kap_level level = KAP_LEVEL_OK; level <= KAP_LEVEL_CRITICAL && lines <= LINES_MAX; level++)
            write_timeline_line(&all[i], count, level, j);
    }
    find_people(v, in, &people);
    write_people(&people, j);
    kap_json_array_end(j);
}

/* --- The curve --- */

struct curve {
    /* The time of the first point, and the distance between points. */
    int64_t from_ns, step_ns;
    /* For each point, the change in the number of open alerts since the point before. The extra last element collects
     * changes after the end of the curve. */
    int64_t changes[CURVE_POINTS + 1];
};

/* Adds a change to the first point at or after its time. */
static void add_change(struct curve *c, int64_t time_ns, int64_t change)
{
    const int64_t i = (time_ns - c->from_ns + c->step_ns - 1) / c->step_ns;
    c->changes[KAP_MIN(KAP_MAX(i, 0), (int64_t)CURVE_POINTS)] += change;
}

/* The curve begins a tenth of the incident's duration before the incident, and covers at least a minute. */
void incident_write_curve(const struct incident_view *v, const struct kap_incident *in, struct kap_json *j)
{
    const int64_t to_ns = KAP_MAX(in->ended_ns ? in->ended_ns : v->alerts.now_ns, in->begun_ns);
    struct curve c = { .step_ns = KAP_MAX((to_ns - in->begun_ns) / 10 * 11, KAP_MINUTE) / (CURVE_POINTS - 1) };
    int64_t open = 0;
    c.from_ns = to_ns - c.step_ns * (CURVE_POINTS - 1);
    for (const struct kap_incident_alert *p = in->first; p; p = p->next) {
        add_change(&c, p->begun_ns, 1);
        if (p->ended_ns)
            add_change(&c, p->ended_ns, -1);
    }
    kap_json_member_object(j, "curve");
    write_optional_time(j, "from", c.from_ns);
    write_optional_time(j, "to", to_ns);
    kap_json_member_array(j, "counts");
    for (size_t i = 0; i < CURVE_POINTS; i++)
        kap_json_i64(j, open += c.changes[i]);
    kap_json_array_end(j);
    kap_json_object_end(j);
}
