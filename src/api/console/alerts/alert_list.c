/* Builds one page of the alert list (alert_list.h). It selects the alerts, groups them into rows, sorts the rows, and
 * returns the page both as structs and as JSON. The list of one folded row also gets a curve of its open alerts over
 * time (alert_curve.h). */
#include "api/console/alerts/alert_list.h"

#include "api/console/alerts/alert_curve.h"
#include "api/console/alerts/alert_incident.h"
#include "api/v1/resource.h"
#include "base/time/duration.h"
#include "api/console/alerts/alert_texts.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "cluster/membership/cluster.h"

/* The default number of rows on a page, and the largest page whose rows have texts for people (alert_texts.h). */
enum { DEFAULT_LIMIT = 50, DESCRIBED_ROWS_MAX = 200 };

/* --- Making and sorting rows --- */

/* Returns the time by which a row is sorted: when its first alert ended, else when its incident began, else when the
 * alert reached its level. An alert that comes back thus does not move its incident to the front. */
static int64_t get_sort_time(const struct alert_row *r)
{
    const struct kap_listed_alert *a = r->items->alert;
    return a->ended_ns ? a->ended_ns : r->incident ? r->incident->begun_ns : a->level_ns;
}

/* Orders rows that are otherwise equal by their place in the selection, so that all pages agree on their order. */
static int compare_places(const struct alert_row *a, const struct alert_row *b)
{
    return (a->items > b->items) - (a->items < b->items);
}

/* Orders rows by state, then open ones by level (the highest first), then by time (the latest first). */
static int compare_rows(const void *x, const void *y)
{
    const struct alert_item *a = ((const struct alert_row *)x)->items, *b = ((const struct alert_row *)y)->items;
    if (a->state != b->state)
        return a->state < b->state ? -1 : 1;
    if (a->state != KAP_ALERT_ENDED && a->level != b->level)
        return a->level > b->level ? -1 : 1;
    const int64_t at = get_sort_time(x), bt = get_sort_time(y);
    if (at != bt)
        return at > bt ? -1 : 1;
    int order = kap_str_cmp(a->alert->id, b->alert->id);
    order = order ? order : kap_str_cmp(a->alert->task, b->alert->task);
    return order ? order : compare_places(x, y);
}

/* Orders the alerts within one folded row or incident by the time when they left OK, the latest first, whatever their
 * state. */
static int compare_open_times(const void *x, const void *y)
{
    const struct kap_listed_alert *a = ((const struct alert_row *)x)->items->alert,
                                  *b = ((const struct alert_row *)y)->items->alert;
    if (a->open_ns != b->open_ns)
        return a->open_ns > b->open_ns ? -1 : 1;
    const int order = kap_str_cmp(a->id, b->id);
    return order ? order : compare_places(x, y);
}

/* The indexes of the first row of a page, and of the first one after it. */
struct page_range {
    size_t from, to;
};

/* Moves the rows that come before the middle one to its left and the others to its right, and returns its new index. */
static size_t partition_rows(struct alert_row *v, size_t n, int (*compare)(const void *, const void *))
{
    const struct alert_row pivot = v[n / 2];
    size_t nbefore = 0;
    v[n / 2] = v[n - 1];
    for (size_t i = 0; i + 1 < n; i++) {
        const struct alert_row row = v[i];
        if (compare(&row, &pivot) > 0)
            continue;
        v[i] = v[nbefore];
        v[nbefore++] = row;
    }
    v[n - 1] = v[nbefore];
    v[nbefore] = pivot;
    return nbefore;
}

/* Moves the row that sorting would put at `index` there, with the earlier rows to its left (quickselect). After too
 * many unlucky partitions it sorts the rest, so that no order of the rows takes quadratic time. */
static void select_row(struct alert_row *v, size_t n, size_t index, int (*compare)(const void *, const void *))
{
    enum { MAX_PARTITIONS = 32 };
    if (index == 0 || index >= n)
        return;
    for (unsigned i = 0; i < MAX_PARTITIONS; i++) {
        const size_t at = partition_rows(v, n, compare), skipped = at < index ? at + 1 : 0;
        if (at == index)
            return;
        n = at < index ? n - skipped : at;
        v += skipped;
        index -= skipped;
    }
    qsort(v, n, sizeof *v, compare);
}

/* Sorts only the rows of the page into their places. A client reads a long list in several pages, and the console only
 * its first rows, so sorting all rows for each request would be most of its work. */
static void sort_page(const struct kap_alert_query *q, struct alert_row *rows, size_t n, struct page_range page)
{
    int (*const compare)(const void *, const void *) = alert_is_row_key(q->fold) ? compare_open_times : compare_rows;
    select_row(rows, n, page.to, compare);
    select_row(rows, page.to, page.from, compare);
    qsort(rows + page.from, page.to - page.from, sizeof *rows, compare);
}

/* Groups the selected alerts as the query's `fold` says, and returns the rows and their number. */
static enum kap_status make_rows(const struct kap_alert_query *q, struct alert_selection *s, struct alert_row **ret,
                                 size_t *n, struct kap_error *err)
{
    if (q->incident.n)
        KAP_TRY(alert_keep_incident(s, q->incident, err));
    if (kap_str_is(q->fold, "true")) {
        *ret = alert_fold_items(s->items, s->n, s->arena, n);
    } else if (kap_str_is(q->fold, "incident")) {
        *ret = alert_group_by_incident(s, n);
    } else {
        if (alert_is_incident_id(q->fold))
            KAP_TRY(alert_keep_incident(s, q->fold, err));
        else if (alert_is_row_key(q->fold))
            KAP_TRY(alert_fold_keep_matching(q->fold, s->items, &s->n, s->arena, err));
        *ret = KAP_ARENA_ARRAY(s->arena, struct alert_row, s->n + 1);
        for (*n = 0; *n < s->n; ++*n)
            (*ret)[*n] = (struct alert_row){ .items = &s->items[*n], .n = 1 };
    }
    return KAP_OK;
}

/* --- Describing rows and counts --- */

/* Returns the public form of a row, without its title and summary. Its texts stay valid after alert_select_done(). */
static struct kap_alert_row describe_row(const struct alert_selection *s, const struct alert_row *row)
{
    const struct alert_item *it = &row->items[0];
    const struct kap_listed_alert *a = it->alert;
    struct kap_alert_row r = { .state = it->state,
                               .level = alert_find_open_level(row),
                               .worst = a->worst,
                               .topic = kap_sym_str(a->topics[0]),
                               .id = kap_arena_str(s->arena, a->id),
                               .task = kap_arena_str(s->arena, a->task),
                               .message = kap_arena_str(s->arena, a->message),
                               .open_ns = a->open_ns,
                               .level_ns = a->level_ns,
                               .ended_ns = a->ended_ns,
                               .ack_by = kap_arena_str(s->arena, it->ack_by),
                               .ack_note = kap_arena_str(s->arena, it->ack_note),
                               .ack_ns = it->ack_ns,
                               .notified_handler = KAP_STR(""),
                               .count = row->n,
                               .incident = KAP_STR(""),
                               .incident_name = KAP_STR("") };
    for (size_t i = 0; i < a->nresults; i++) {
        if (a->results[i].result != KAP_RESULT_SENT || a->results[i].time_ns < r.notified_ns)
            continue;
        r.notified_handler = alert_make_receiver_name(s->api, kap_sym_str(a->results[i].topic),
                                                      kap_sym_str(a->results[i].handler), s->arena);
        r.notified_ns = a->results[i].time_ns;
    }
    if (row->n > 1 && row->incident) {
        KAP_AUTO_BUF struct kap_buf name = { 0 };
        kap_incident_name(s->api->incidents, row->incident, &name);
        r.incident_name = kap_arena_str(s->arena, kap_buf_str(&name));
        r.incident = kap_arena_str(s->arena, kap_str(row->incident->id));
    }
    return r;
}

static void write_counts(const struct alert_selection *s, struct kap_json *j)
{
    static const char *const states[] = { "free", "taken", "ended", "silenced" };
    kap_json_member_object(j, "counts");
    for (size_t i = 0; i < KAP_COUNT(states); i++) {
        kap_json_member_object(j, states[i]);
        for (int l = KAP_LEVEL_CRITICAL; l > KAP_LEVEL_OK; l--)
            kap_json_member_u64(j, kap_level_name((enum kap_level)l), s->counts[i][l]);
        kap_json_object_end(j);
    }
    kap_json_object_end(j);
}

/* --- The response --- */

/* The JSON object of a row while it is still open. */
struct open_row {
    struct kap_buf text;
    struct kap_json j;
};

/* Writes the first `list->n` rows into an array, and fills `list->rows`. The first pass reads the incidents. The second
 * adds the texts for people, for which the lock of the incidents has to be released. */
static void write_rows(struct alert_selection *s, const struct alert_row *rows, struct kap_alert_list *list,
                       struct kap_json *j)
{
    KAP_AUTO_FREE struct open_row *open = KAP_ARRAY(struct open_row, list->n + 1);
    for (size_t i = 0; i < list->n; i++) {
        list->rows[i] = describe_row(s, &rows[i]);
        kap_json_init(&open[i].j, &open[i].text, false);
        alert_begin_row(s, &rows[i], NULL, &open[i].j);
    }
    alert_unlock_incidents(s);
    for (size_t i = 0; i < list->n; i++) {
        struct kap_alert_row *r = &list->rows[i];
        const struct alert_texts texts = list->n <= DESCRIBED_ROWS_MAX ? alert_make_texts(s, &rows[i])
                                                                       : (struct alert_texts){ 0 };
        const struct kap_listed_alert *a = rows[i].items[0].alert;
        r->title = texts.title.n && !a->origin ? texts.title : alert_make_name(a, s->arena);
        r->summary = texts.summary.n ? texts.summary : r->message;
        alert_write_texts(&texts, &open[i].j);
        kap_json_object_end(&open[i].j);
        kap_json_raw(j, kap_buf_str(&open[i].text));
        kap_buf_done(&open[i].text);
    }
}

/* Writes the response. The JSON object is left open, so that the curve can be added. */
static void write_response(struct alert_selection *s, const struct alert_row *rows, struct kap_alert_list *list,
                           struct kap_json *j)
{
    kap_json_object(j);
    kap_json_link(j, "link", "self", KAP_HTTP_BASE "/alerts/events");
    kap_json_member_time(j, "time", s->now_ns);
    write_counts(s, j);
    kap_json_member_u64(j, "total", list->total);
    KAP_AUTO_BUF struct kap_buf mistake = { 0 };
    if (list->total == 0 && kap_alert_filter_describe_mistake(s->filter, &mistake))
        kap_json_member_str(j, "warning", kap_buf_str(&mistake));
    kap_json_member_array(j, "events");
    write_rows(s, rows, list, j);
    kap_json_array_end(j);
}

enum kap_status kap_alert_list(const struct kap_api *api, const struct kap_alert_query *q, struct kap_arena *arena,
                               struct kap_alert_list *ret, struct kap_error *err)
{
    struct alert_selection s;
    struct alert_row *rows;
    KAP_AUTO_BUF struct kap_buf json = { 0 };
    struct kap_json j;
    struct alert_curve curve;
    size_t total;
    KAP_TRY(alert_select(api, q, arena, &s, err));
    const enum kap_status st = make_rows(q, &s, &rows, &total, err);
    const bool has_curve = st == KAP_OK && alert_is_row_key(q->fold) && !alert_is_incident_id(q->fold) &&
                           alert_curve_begin(&curve, &s, q->fold);
    kap_json_init(&j, &json, false);
    if (st == KAP_OK) {
        const size_t from = KAP_MIN(q->offset, total), limit = q->limit ? q->limit : DEFAULT_LIMIT;
        *ret = (struct kap_alert_list){ .n = KAP_MIN(total - from, KAP_MIN(limit, (size_t)KAP_ALERT_PAGE_ROWS)),
                                        .total = total };
        sort_page(q, rows, total, (struct page_range){ from, from + ret->n });
        memcpy(ret->counts, s.counts, sizeof ret->counts);
        ret->rows = KAP_ARENA_ARRAY(arena, struct kap_alert_row, ret->n + 1);
        write_response(&s, &rows[from], ret, &j);
        if (api->cluster && kap_cluster_is_removed(api->cluster))
            kap_json_member_bool(&j, "removed", true);
    }
    alert_select_done(&s);
    if (has_curve)
        alert_curve_write(&curve, api, &j);
    if (st != KAP_OK)
        return st;
    kap_json_object_end(&j);
    ret->json = kap_arena_str(arena, kap_buf_str(&json));
    return KAP_OK;
}
