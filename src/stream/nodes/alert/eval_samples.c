/* Records the recent input of an alert node for GET /explain (see eval_samples.h). Each sample of a series has a *row*
 * of floats. Its first columns are the fields that the alert's conditions read, and the others are outputs of the nodes
 * above. eval_samples_impl.h has the structs. */
#include "stream/nodes/alert/eval_samples_impl.h"

#include "base/memory/mem.h"
#include "base/memory/prefetch.h"
#include "base/time/duration.h"
#include "stream/nodes/alert/measure.h"
#include "stream/runtime/window_ring.h"

#include <math.h>

/* The period of data time in which at most POINTS_MAX points are sampled. */
#define PERIOD_NS KAP_MINUTE
/* The limits for the recorded fields of each node above, the sampled points in a period, and
 * the series of a node. */
enum { FIELDS_MAX = 4, POINTS_MAX = 2048, SERIES_MAX = 4096 };

/* Causes are recorded for this many of the sampled points in a period. */
enum { CAUSES_MAX = 256 };

enum { CACHE_LINE = 64, USUAL_SERIES_BYTES = 3 * CACHE_LINE, GROUPS_AHEAD = 4 };
enum { RING_POINTS_MAX = 1024 }; /* Larger batches are not searched for their lowest and highest values. */

static struct kap_eval_samples_series *find_series(const struct kap_eval_samples_store *r, const struct kap_group *g)
{
    struct kap_eval_samples_series *s;
    for (size_t at = 0; (s = kap_table_match(&r->series, g->index, &at));)
        if (s->group == g)
            return s;
    return NULL;
}

/* --- Opening and closing --- */

/* Adds a column for a field of the alert's input, unless it has one or there are too many. */
static void add_name(struct kap_eval_samples_store *r, const struct kap_sym *name)
{
    size_t k = 0;
    while (k < r->nnames && r->columns[k].field != name)
        k++;
    if (k == r->nnames && k < KAP_EVAL_SAMPLES_NAMES)
        r->columns[r->nnames++].field = name;
}

/* Adds columns for the fields that a condition reads. If such a field is written by a stateDuration or stateCount node,
 * the fields in the condition of that node are added too. */
static void add_names(struct kap_eval_samples_store *r, const struct kap_lambda *l)
{
    const struct kap_sym *const *refs;
    const size_t n = l ? kap_lambda_refs(l, &refs) : 0;
    struct kap_columns timed = { 0 };
    for (size_t i = 0; i < n; i++) {
        const struct kap_expr *condition = kap_measure_find_timer_condition(r->alert, kap_sym_str(refs[i]));
        add_name(r, refs[i]);
        if (condition)
            kap_columns_add_expr(&timed, condition);
    }
    for (size_t i = 0; i < timed.n; i++)
        add_name(r, timed.names[i]);
    kap_columns_done(&timed);
    r->ncolumns = r->nnames;
}

void kap_eval_samples_open(struct kap_eval_samples *samples, struct kap_lambda *const levels[KAP_EVAL_SAMPLES_LEVELS],
                           const struct kap_graph_node *node)
{
    struct kap_eval_samples_store *r = KAP_NEW(struct kap_eval_samples_store);
    r->alert = node;
    r->levels = levels;
    for (int l = KAP_LEVEL_CRITICAL; l > KAP_LEVEL_OK; l--)
        add_names(r, levels[l]);
    samples->store = r;
    samples->from_ns = r->nnames ? INT64_MIN : INT64_MAX;
}

void kap_eval_samples_close(struct kap_eval_samples *samples)
{
    if (!samples->store)
        return;
    struct kap_eval_samples_series *s;
    for (size_t at = 0; (s = kap_table_next(&samples->store->series, &at));)
        kap_eval_samples_series_free(s);
    kap_table_done(&samples->store->series);
    for (size_t i = 0; i < samples->store->nabove; i++)
        kap_columns_done(&samples->store->above[i].reads);
    kap_free(samples->store);
    *samples = (struct kap_eval_samples){ .from_ns = INT64_MAX };
}

/* Returns true if the node may have another series. */
static bool has_space(const struct kap_eval_samples_store *r)
{
    return !kap_eval_samples_is_memory_full() && r->series.n < SERIES_MAX;
}

bool kap_eval_samples_needs_id(const struct kap_eval_samples *samples, const struct kap_group *g)
{
    return !find_series(samples->store, g) && has_space(samples->store);
}

void kap_eval_samples_forget(struct kap_eval_samples *samples, const struct kap_group *g)
{
    struct kap_eval_samples_store *r = samples->store;
    struct kap_eval_samples_series *s = r ? find_series(r, g) : NULL;
    if (!s)
        return;
    kap_table_remove(&r->series, g->index, s);
    kap_eval_samples_series_free(s);
}

/* --- Filling a row --- */

/* Returns the value as a double, or NAN if it is missing or not a number. */
static double to_number(const struct kap_value *v)
{
    return !v ? NAN : v->type == KAP_FLOAT ? v->f : v->type == KAP_INT ? (double)v->i : NAN;
}

/* Stores an output value of a node above in the row, and adds a column for it if necessary. The value is dropped if it
 * is NAN or there are too many columns. */
static void put_value(struct kap_eval_samples_store *r, float *row, const struct kap_graph_node *node,
                      const struct kap_sym *field, enum kap_explanation_kind kind, double v)
{
    size_t i = r->nnames;
    while (i < r->ncolumns &&
           (r->columns[i].node != node || r->columns[i].field != field || r->columns[i].kind != kind))
        i++;
    if (i == KAP_EVAL_SAMPLES_COLUMNS || isnan(v))
        return;
    if (i == r->ncolumns)
        r->columns[r->ncolumns++] = (struct kap_eval_samples_column){ node, field, kind };
    row[i] = (float)v;
}

/* Returns the entry of a node above the alert, and creates it if it is new. Returns NULL if there are too many such
 * nodes. */
static struct kap_eval_samples_above *get_node_above(struct kap_eval_samples_store *r,
                                                     const struct kap_graph_node *node)
{
    for (size_t i = 0; i < r->nabove; i++)
        if (r->above[i].node == node)
            return &r->above[i];
    if (r->nabove == KAP_EVAL_SAMPLES_ABOVE)
        return NULL;
    struct kap_eval_samples_above *a = &r->above[r->nabove++];
    a->node = node;
    kap_columns_below(node, &a->reads);
    /* A window reads all fields on behalf of the nodes below it, so the search continues with those. */
    while (a->reads.all && node->nchildren > 0) {
        node = node->children[0];
        kap_columns_done(&a->reads);
        kap_columns_below(node, &a->reads);
    }
    a->reads.all = a->reads.all || a->reads.n == 0;
    return a;
}

/* Stores the first fields of a point that a node above has emitted, preferring those that are read below it. */
static void put_fields(struct kap_eval_samples_store *r, float *row, const struct kap_eval_samples_above *a,
                       const struct kap_point *p)
{
    const size_t n = KAP_MIN(a->reads.all ? p->nfields : a->reads.n, (size_t)FIELDS_MAX);
    for (size_t i = 0; i < n; i++) {
        const struct kap_sym *field = a->reads.all ? p->fields[i].key : a->reads.names[i];
        put_value(r, row, a->node, field, KAP_EXPLANATION_FIELD, to_number(kap_point_field(p, field)));
    }
}

/* Stores the lowest and the highest value of each field of a batch that is read below the node. */
static void put_ranges(struct kap_eval_samples_store *r, float *row, const struct kap_eval_samples_above *a,
                       const struct kap_ring *ring)
{
    for (size_t i = 0; !a->reads.all && i < KAP_MIN(a->reads.n, (size_t)FIELDS_MAX); i++) {
        const struct kap_sym *field = a->reads.names[i];
        const enum kap_type type = kap_ring_field_type(ring, field);
        struct kap_ring_span span = { 0 };
        double low = INFINITY, high = -INFINITY;
        while ((type == KAP_FLOAT || type == KAP_INT) && kap_ring_next_span(ring, field, &span))
            for (uint32_t k = 0; k < span.n; k++) {
                const double v = type == KAP_FLOAT ? span.v[k].f : (double)span.v[k].i;
                low = v < low ? v : low;
                high = v > high ? v : high;
            }
        if (low <= high) {
            put_value(r, row, a->node, field, KAP_EXPLANATION_LOWEST, low);
            put_value(r, row, a->node, field, KAP_EXPLANATION_HIGHEST, high);
        }
    }
}

/* Stores the outputs of the nodes above that led to the `evaluated` point. If the alert evaluates a batch, that is one
 * of its points. */
static void put_causes(struct kap_eval_samples_store *r, float *row, const struct kap_point *evaluated,
                       const struct kap_message_cause *cause)
{
    for (const struct kap_message_cause *s = cause; s; s = s->previous) {
        struct kap_eval_samples_above *a = s->from && s->from->nparents ? get_node_above(r, s->from) : NULL;
        if (!a)
            continue;
        a->has_alert_fields = a->has_alert_fields || s == cause || (s->point && s->point->fields == evaluated->fields);
        if (s->ring && s->ring->n <= RING_POINTS_MAX)
            put_ranges(r, row, a, s->ring);
        if (s->batch && s->batch->size_hint)
            put_value(r, row, a->node, NULL, KAP_EXPLANATION_FIELD, s->batch->size_hint);
        else if (s->point && !a->has_alert_fields)
            put_fields(r, row, a, s->point);
    }
}

/* --- Taking samples --- */

bool kap_eval_samples_needs_causes(const struct kap_eval_samples *samples)
{
    return samples->from_ns == INT64_MIN && samples->store->points < CAUSES_MAX;
}

static bool begins_period(const struct kap_eval_samples_store *r, int64_t time_ns)
{
    return time_ns < r->period_start_ns || (uint64_t)time_ns - (uint64_t)r->period_start_ns >= PERIOD_NS;
}

/* Counts a sampled point. After POINTS_MAX of them, no more are sampled until the period has passed. */
static void count_point(struct kap_eval_samples *samples, int64_t time_ns)
{
    struct kap_eval_samples_store *r = samples->store;
    if (begins_period(r, time_ns)) {
        r->period_start_ns = time_ns;
        r->points = 0;
    }
    samples->from_ns = ++r->points < POINTS_MAX ? INT64_MIN : r->period_start_ns + PERIOD_NS;
}

static struct kap_eval_samples_series *add_series(struct kap_eval_samples_store *r, const struct kap_point *p,
                                                  struct kap_str id)
{
    struct kap_eval_samples_series *s = kap_eval_samples_series_new(p, id, r->nnames);
    s->number = r->created++;
    kap_table_add(&r->series, p->group->index, s);
    return s;
}

/* Stores the i-th field of the alert's input as that of the latest point, and returns its value for the row. `v` may be
 * NULL. */
static float put_input(struct kap_eval_samples_store *r, struct kap_eval_samples_series *s, size_t i,
                       const struct kap_value *v)
{
    s->last[i] = to_number(v);
    if (v && !isnan(s->last[i]))
        r->types[i] = v->type;
    return (float)s->last[i];
}

void kap_eval_samples_add_point(struct kap_eval_samples *samples, const struct kap_point *p, struct kap_str id,
                                enum kap_level level, const struct kap_message_cause *cause)
{
    struct kap_eval_samples_store *r = samples->store;
    count_point(samples, p->time_ns);
    struct kap_eval_samples_series *s = find_series(r, p->group);
    if (!s && id.p && has_space(r))
        s = add_series(r, p, id);
    if (!s)
        return;
    struct kap_eval_sample point = { p->time_ns, level };
    for (size_t i = 0; i < KAP_EVAL_SAMPLES_COLUMNS; i++)
        point.row[i] = NAN;
    for (size_t i = 0; i < r->nnames; i++)
        point.row[i] = put_input(r, s, i, kap_point_field(p, r->columns[i].field));
    put_causes(r, point.row, p, cause);
    (void)kap_eval_samples_series_add(&r->series, s, &point, r->ncolumns);
}

/* Records the row at the position `at`. `fields` has the index among the rows' fields of each name, or -1. */
static void add_row(struct kap_eval_samples_store *r, struct kap_eval_samples_series *s, const struct kap_rows *rows,
                    const int *fields, uint8_t at, enum kap_level level)
{
    struct kap_eval_sample point = { rows->points->time_ns[at], level };
    for (size_t i = 0; i < r->nnames; i++) {
        struct kap_value v = { .type = KAP_MISSING };
        const struct kap_rows_field *f = fields[i] < 0 ? NULL : &rows->fields[fields[i]];
        if (f)
            v = kap_cell_value(f->type, f->v ? f->v[at] : rows->points->cells[at][f->source]);
        point.row[i] = put_input(r, s, i, &v);
    }
    (void)kap_eval_samples_series_add(&r->series, s, &point, r->nnames);
}

void kap_eval_samples_prefetch(const struct kap_eval_samples *samples, uint32_t group_index)
{
    if (!samples->store || samples->from_ns != INT64_MIN)
        return;
    /* Hosts write in about the order of their groups, so this slot is needed a few points later. */
    kap_table_prefetch(&samples->store->series, (uint64_t)group_index + GROUPS_AHEAD);
    const char *s = kap_table_match(&samples->store->series, group_index, &(size_t){ 0 });
    for (size_t offset = 0; s && offset < USUAL_SERIES_BYTES; offset += CACHE_LINE)
        kap_prefetch(s + offset);
}

uint32_t kap_eval_samples_add_rows(struct kap_eval_samples *samples, const struct kap_rows *rows, const uint8_t *levels)
{
    struct kap_eval_samples_store *r = samples->store;
    int fields[KAP_EVAL_SAMPLES_NAMES] = { 0 };
    for (size_t i = 0; i < r->nnames; i++)
        fields[i] = kap_rows_find(rows, r->columns[i].field);
    for (uint32_t k = 0; k < rows->n; k++) {
        const uint8_t at = rows->at[k];
        const int64_t time_ns = rows->points->time_ns[at];
        if (time_ns < samples->from_ns)
            continue;
        struct kap_eval_samples_series *s = find_series(r, rows->points->groups[at]);
        if (r->points < CAUSES_MAX || begins_period(r, time_ns) || (!s && has_space(r)))
            return k;
        count_point(samples, time_ns);
        if (s)
            add_row(r, s, rows, fields, at, (enum kap_level)levels[at]);
    }
    return rows->n;
}
