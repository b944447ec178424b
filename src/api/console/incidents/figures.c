/* Implements figures.h. Each alert, page and shift is added to the total, and to its row in each of the tables. */
#include "api/console/incidents/figures.h"

#include "api/console/incidents/page_counts.h"
#include "api/console/incidents/past_alerts.h"
#include "base/containers/map.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "oncall/oncall.h"
#include "tasks/outlines.h"

#include <stdlib.h>

/* Pages that become due within this time belong to one step, so the later person is no escalation. */
#define SAME_STEP_NS (2 * KAP_S)
enum { DAY_S = 86400, WEEK_S = 7 * DAY_S };
enum { FIRST_MONDAY_S = -3 * DAY_S }; /* 1969-12-29, from which weeks are numbered. */

enum table { TEAMS, RULES, PEOPLE, WEEKS, TABLES };

struct durations {
    int64_t *ns;
    size_t n, cap;
};

struct row {
    struct kap_str name;
    /* For a rule, the task whose backtest shows it. Otherwise it is empty. */
    struct kap_str task;
    uint64_t alerts, pages, pages_at_night, escalations;
    /* The time is in seconds, as the nanoseconds of a few hundred people would overflow. */
    int64_t on_call_s;
    struct durations to_acknowledge, to_resolve;
};

struct figures {
    const struct figures_query *query;
    struct kap_arena *arena;
    struct row total;
    /* Each maps a name to its struct row. */
    struct kap_map *tables[TABLES];
    /* The rows of the table WEEKS in their order, beginning with the week whose number is `first_week`. */
    struct row **weeks;
    size_t nweeks;
    int64_t first_week;
};

static struct row *ensure_row(const struct figures *f, enum table table, struct kap_str name)
{
    struct row *row = kap_map_get(f->tables[table], name);
    if (!row) {
        row = KAP_ARENA_NEW(f->arena, struct row);
        row->name = kap_arena_str(f->arena, name);
        (void)kap_map_put(f->tables[table], name, row);
    }
    return row;
}

static struct row *ensure_rule(const struct figures *f, const struct past_alert *alert)
{
    struct row *row = ensure_row(f, RULES, alert->rule);
    if (kap_str_cmp(alert->task, row->task.n ? row->task : KAP_STR("")) > 0) /* All members choose the same. */
        row->task = kap_arena_str(f->arena, alert->task);
    return row;
}

/* --- Weeks --- */

static int64_t get_week_number(const struct figures *f, int64_t time_s)
{
    const int64_t since_s = kap_tz_to_local(f->query->zone, time_s) - FIRST_MONDAY_S;
    return since_s / WEEK_S - (since_s % WEEK_S < 0);
}

static void add_weeks(struct figures *f)
{
    f->first_week = get_week_number(f, f->query->from_ns / KAP_S);
    const int64_t last_week = get_week_number(f, (f->query->to_ns - 1) / KAP_S);
    f->nweeks = (size_t)KAP_MAX(last_week - f->first_week, 0) + 1;
    f->weeks = KAP_ARENA_ARRAY(f->arena, struct row *, f->nweeks);
    for (size_t i = 0; i < f->nweeks; i++) {
        KAP_AUTO_BUF struct kap_buf monday = { 0 };
        kap_time_format(&monday, (FIRST_MONDAY_S + (f->first_week + (int64_t)i) * WEEK_S) * KAP_S,
                        KAP_STR("2006-01-02"));
        f->weeks[i] = ensure_row(f, WEEKS, kap_buf_str(&monday));
    }
}

static struct row *find_week(const struct figures *f, int64_t time_s)
{
    const int64_t i = get_week_number(f, time_s) - f->first_week;
    return f->weeks[KAP_MIN((size_t)KAP_MAX(i, 0), f->nweeks - 1)];
}

/* --- Alerts and pages --- */

static void add_duration(struct durations *d, int64_t from_ns, int64_t to_ns)
{
    int64_t ns;
    if (to_ns == INT64_MAX || from_ns > to_ns || __builtin_sub_overflow(to_ns, from_ns, &ns))
        return;
    KAP_GROW(d->ns, d->cap, d->n + 1);
    d->ns[d->n++] = ns;
}

/* Returns whether the alert has gone on to a further person after a page that became due at `due_ns`. */
static bool has_escalated_after(const struct past_alert *alert, int64_t due_ns)
{
    for (const struct first_page *page = alert->first_pages; page; page = page->next)
        if (page->due_ns - SAME_STEP_NS > due_ns)
            return true;
    return false;
}

static void count_in_row(struct row *row, const struct past_alert *alert, bool has_escalated)
{
    row->alerts++;
    row->escalations += has_escalated;
    add_duration(&row->to_resolve, alert->begun_ns, alert->ended_ns);
}

/* Counts the alert for each person whom it has paged. The time to acknowledge counts from a person's own page. */
static void count_for_people(const struct figures *f, const struct past_alert *alert)
{
    for (const struct first_page *page = alert->first_pages; page; page = page->next) {
        struct row *row = ensure_row(f, PEOPLE, page->person);
        count_in_row(row, alert, has_escalated_after(alert, page->due_ns));
        if (kap_str_eq(page->person, alert->acknowledged_by))
            add_duration(&row->to_acknowledge, page->sent_ns, alert->acknowledged_ns);
    }
}

/* An alert that was acknowledged before it notified anybody, as with its incident, has no time to acknowledge. */
static void count_alert(void *ctx, const struct past_alert *alert)
{
    struct figures *f = ctx;
    struct row *const rows[] = { &f->total, ensure_row(f, TEAMS, alert->team), ensure_rule(f, alert),
                                 find_week(f, alert->begun_ns / KAP_S) };
    const int64_t asked_ns = alert->paged_ns <= alert->acknowledged_ns ? alert->paged_ns : alert->notified_ns;
    bool has_escalated = false;
    for (const struct first_page *page = alert->first_pages; page; page = page->next)
        has_escalated |= has_escalated_after(alert, page->due_ns);
    for (size_t i = 0; i < KAP_COUNT(rows); i++) {
        count_in_row(rows[i], alert, has_escalated);
        add_duration(&rows[i]->to_acknowledge, asked_ns, alert->acknowledged_ns);
    }
    count_for_people(f, alert);
}

static void count_page(void *ctx, const struct past_page *page)
{
    struct figures *f = ctx;
    struct row *const rows[] = { &f->total, ensure_row(f, TEAMS, page->alert->team), ensure_rule(f, page->alert),
                                 find_week(f, page->sent_ns / KAP_S),
                                 page->person.n ? ensure_row(f, PEOPLE, page->person) : NULL };
    const bool is_at_night = kap_page_is_at_night(f->query->zone, page->sent_ns);
    for (size_t i = 0; i < KAP_COUNT(rows) && rows[i]; i++) {
        rows[i]->pages++;
        rows[i]->pages_at_night += is_at_night;
    }
}

/* --- Hours on call --- */

/* A time for which one person is on call in one schedule. */
struct duty {
    struct row *person;
    int64_t from_s, to_s;
};

struct duties {
    struct duty *v;
    size_t n, cap;
};

static int64_t read_time_s(const json_t *shift, const char *key)
{
    int64_t ns = 0;
    (void)kap_time_parse_rfc3339(kap_json_get_str(shift, key), &ns, NULL);
    return ns / KAP_S;
}

/* Adds the shifts of a schedule to the team of its name, and appends them to `duties`. Returns false if the schedule's
 * calendar cannot be read. */
static bool collect_duties(struct figures *f, struct kap_oncall *oncall, struct kap_str schedule, struct duties *duties)
{
    struct kap_json_tree tree;
    struct kap_json j;
    struct kap_error err;
    kap_json_tree_init(&j, &tree);
    kap_json_object(&j);
    const enum kap_status status = kap_oncall_shifts_json(oncall, schedule, f->query->from_ns, f->query->to_ns, &j,
                                                          &err);
    kap_json_object_end(&j);
    json_auto_t *response = kap_json_tree_done(&j);
    const json_t *shifts = json_object_get(response, "shifts");
    for (size_t i = 0; i < json_array_size(shifts); i++) {
        const json_t *shift = json_array_get(shifts, i), *people = json_object_get(shift, "people");
        const int64_t from_s = KAP_MAX(read_time_s(shift, "from"), f->query->from_ns / KAP_S);
        const int64_t to_s = KAP_MIN(read_time_s(shift, "to"), f->query->to_ns / KAP_S);
        for (size_t k = 0; k < json_array_size(people) && from_s < to_s; k++) {
            KAP_GROW(duties->v, duties->cap, duties->n + 1);
            duties->v[duties->n++] = (struct duty){ ensure_row(f, PEOPLE, kap_json_text(json_array_get(people, k))),
                                                    from_s, to_s };
            ensure_row(f, TEAMS, schedule)->on_call_s += to_s - from_s;
        }
    }
    return status == KAP_OK || status == KAP_ENOTFOUND;
}

static int compare_duties(const void *left, const void *right)
{
    const struct duty *a = left, *b = right;
    const int order = kap_str_cmp(a->person->name, b->person->name);
    return order ? order : (a->from_s > b->from_s) - (a->from_s < b->from_s);
}

/* Adds a time on call to its person, to the total, and to each week that it touches. */
static void count_duty(struct figures *f, struct duty d)
{
    while (d.from_s < d.to_s) {
        const int64_t next_monday_s = FIRST_MONDAY_S + (get_week_number(f, d.from_s) + 1) * WEEK_S;
        const int64_t week_end_s = kap_tz_to_utc(f->query->zone, next_monday_s, KAP_TZ_REACHED);
        const int64_t length_s = KAP_MIN(d.to_s, KAP_MAX(week_end_s, d.from_s + 1)) - d.from_s;
        find_week(f, d.from_s)->on_call_s += length_s;
        d.person->on_call_s += length_s;
        f->total.on_call_s += length_s;
        d.from_s += length_s;
    }
}

/* Counts the hours on call. An hour in which a person is on call in two schedules counts once for that person. */
static bool count_hours(struct figures *f, struct kap_oncall *oncall)
{
    json_auto_t *schedules = kap_oncall_list_ids(oncall, KAP_ONCALL_SCHEDULE);
    struct duties duties = { 0 };
    bool is_complete = true;
    for (void *it = json_object_iter(schedules); it; it = json_object_iter_next(schedules, it))
        is_complete &= collect_duties(f, oncall, kap_str(json_object_iter_key(it)), &duties);
    if (duties.n)
        qsort(duties.v, duties.n, sizeof *duties.v, compare_duties);
    int64_t counted_until_s = 0;
    for (size_t i = 0; i < duties.n; i++) {
        struct duty d = duties.v[i];
        if (i > 0 && d.person == duties.v[i - 1].person)
            d.from_s = KAP_MAX(d.from_s, counted_until_s);
        counted_until_s = KAP_MAX(d.from_s, d.to_s);
        count_duty(f, d);
    }
    kap_free(duties.v);
    return is_complete;
}

/* --- Writing the tables --- */

static int compare_durations(const void *left, const void *right)
{
    const int64_t a = *(const int64_t *)left, b = *(const int64_t *)right;
    return (a > b) - (a < b);
}

/* Returns a percentile of sorted durations in whole seconds. It interpolates as PERCENTILE() in spreadsheets does. */
static json_int_t get_percentile_s(const struct durations *d, size_t percent)
{
    const size_t below = (d->n - 1) * percent / 100, above = KAP_MIN(below + 1, d->n - 1);
    const double share = (double)((d->n - 1) * percent % 100) / 100;
    return (json_int_t)(((double)d->ns[below] * (1 - share) + (double)d->ns[above] * share) / (double)KAP_S + 0.5);
}

/* Sets the member `key` unless there are no durations. It sorts and frees them. */
static void write_durations(json_t *object, const char *key, struct durations *d)
{
    if (d->n == 0)
        return;
    qsort(d->ns, d->n, sizeof *d->ns, compare_durations);
    json_object_set_new(object, key,
                        json_pack("{s:I, s:I, s:I}", "count", (json_int_t)d->n, "median-seconds",
                                  get_percentile_s(d, 50), "p90-seconds", get_percentile_s(d, 90)));
    kap_free(d->ns);
    *d = (struct durations){ 0 };
}

/* Returns the row as a new JSON object, and frees its durations. */
static json_t *write_row(struct row *row)
{
    json_t *object = json_pack("{s:o, s:I, s:I, s:I, s:I, s:I}", "name", kap_json_tree_str(row->name), "alerts",
                               (json_int_t)row->alerts, "pages", (json_int_t)row->pages, "at-night",
                               (json_int_t)row->pages_at_night, "escalations", (json_int_t)row->escalations,
                               "on-call-seconds", (json_int_t)row->on_call_s);
    write_durations(object, "to-acknowledge", &row->to_acknowledge);
    write_durations(object, "to-resolve", &row->to_resolve);
    if (row->task.n)
        json_object_set_new(object, "task", kap_json_tree_str(row->task));
    return object;
}

static json_t *write_rows(struct row *const *rows, size_t n)
{
    json_t *array = json_array();
    for (size_t i = 0; i < n; i++)
        json_array_append_new(array, write_row(rows[i]));
    return array;
}

static int compare_noisiest_first(const void *left, const void *right)
{
    const struct row *a = *(struct row *const *)left, *b = *(struct row *const *)right;
    if (a->pages != b->pages)
        return a->pages < b->pages ? 1 : -1;
    return a->alerts != b->alerts ? (a->alerts < b->alerts ? 1 : -1) : kap_str_cmp(a->name, b->name);
}

static json_t *write_sorted_table(const struct figures *f, enum table table)
{
    struct row **rows = KAP_ARENA_ARRAY(f->arena, struct row *, kap_map_len(f->tables[table]) + 1);
    size_t n = 0;
    void *row;
    for (size_t i = 0; kap_map_next(f->tables[table], &i, NULL, &row);)
        rows[n++] = row;
    qsort(rows, n, sizeof *rows, compare_noisiest_first);
    return write_rows(rows, n);
}

/* A task that was deleted has no backtest. */
static void forget_deleted_tasks(const struct figures *f, struct kap_tasks *tasks)
{
    void *value;
    for (size_t i = 0; kap_map_next(f->tables[RULES], &i, NULL, &value);) {
        struct row *row = value;
        json_auto_t *task = row->task.n ? kap_tasks_get_rule(tasks, KAP_DEFINITION_TASK, row->task) : NULL;
        if (!task)
            row->task = KAP_STR("");
    }
}

bool figures_compute(const struct kap_api *api, const struct figures_query *query, json_t *response)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct figures f = { .query = query, .arena = arena, .total.name = KAP_STR("") };
    for (size_t i = 0; i < TABLES; i++)
        f.tables[i] = kap_map_new();
    add_weeks(&f);
    const bool has_all_alerts = past_alerts_read(
        api, &(struct past_alerts_query){ query->from_ns, query->to_ns, query->filter, &f, count_alert, count_page });
    const bool has_all_hours = !api->oncall || count_hours(&f, api->oncall);
    forget_deleted_tasks(&f, api->tasks);
    json_object_set_new(response, "total", write_row(&f.total));
    json_object_set_new(response, "teams", write_sorted_table(&f, TEAMS));
    json_object_set_new(response, "rules", write_sorted_table(&f, RULES));
    json_object_set_new(response, "people", write_sorted_table(&f, PEOPLE));
    json_object_set_new(response, "weeks", write_rows(f.weeks, f.nweeks));
    for (size_t i = 0; i < TABLES; i++)
        kap_map_free(f.tables[i]);
    return has_all_alerts && has_all_hours;
}
