/* Records the recent input of an alert node for GET /explain (see eval_samples.h). Each sample of a series has a *row*
 * of floats. Its first columns are the fields that the alert's conditions read, and the others are outputs of the nodes
 * above. eval_samples_impl.h has the structs. */
#include "stream/nodes/eval_samples_impl.h"

#include "base/duration.h"
#include "base/mem.h"
#include "base/small_alloc.h"
#include "stream/nodes/measure.h"
#include "stream/runtime/window_ring.h"

#include <math.h>
#include <stdatomic.h>

/* The span of data time that the samples of a series should cover. */
#define SPAN_NS (2 * KAP_HOUR)
/* The period of data time in which at most POINTS_MAX points are sampled. */
#define PERIOD_NS KAP_MINUTE
/* The limits for the samples of a series, the recorded fields of each node above, the sampled points in a period, and
 * the series of a node. */
enum { SAMPLES_MAX = 128, FIELDS_MAX = 4, POINTS_MAX = 2048, SERIES_MAX = 4096 };

/* Causes are recorded for this many of the sampled points in a period. */
enum { CAUSES_MAX = 256 };

/* Each series gets space for LEAST_SAMPLES whatever the memory use. A series that is not OK may grow until
 * ALERTING_FACTOR times the memory limit is used. */
enum { LEAST_SAMPLES = 8, ALERTING_FACTOR = 3 };
enum { RING_POINTS_MAX = 1024 }; /* Larger batches are not searched for their lowest and highest values. */
/* The least time between two samples with the same level. */
#define SAMPLE_GAP_NS (SPAN_NS / SAMPLES_MAX)

static _Atomic size_t total_bytes; /* The memory that the samples of all nodes use. */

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
                           struct kap_str task, const struct kap_graph_node *node)
{
    struct kap_eval_samples_store *r = KAP_NEW(struct kap_eval_samples_store);
    r->task = kap_strndup(task.p, task.n);
    r->node = kap_strdup(node->name);
    r->alert = node;
    r->levels = levels;
    for (int l = KAP_LEVEL_CRITICAL; l > KAP_LEVEL_OK; l--)
        add_names(r, levels[l]);
    samples->store = r;
    samples->from_ns = r->nnames ? INT64_MIN : INT64_MAX;
}

/* Returns the memory for `cap` samples with `width` values each, including the extra row of the latest point. */
static size_t compute_bytes(size_t cap, size_t width)
{
    return cap * sizeof(struct kap_eval_sample) + (cap + 1) * width * sizeof(float);
}

void kap_eval_samples_series_free(struct kap_eval_samples_series *s)
{
    total_bytes -= sizeof *s + compute_bytes(s->cap, s->width);
    kap_tags_unref(s->tags);
    kap_small_free(s->ring);
    kap_small_free(s->rows);
    kap_small_free(s);
}

void kap_eval_samples_close(struct kap_eval_samples *samples)
{
    if (!samples->store)
        return;
    if (samples->store->first && *samples->store->task)
        kap_eval_samples_retain(samples->store);
    kap_free(samples->store->task);
    kap_free(samples->store->node);
    for (struct kap_eval_samples_series *s = samples->store->first, *next; s; s = next) {
        next = s->next;
        kap_eval_samples_series_free(s);
    }
    kap_table_done(&samples->store->series);
    for (size_t i = 0; i < samples->store->nabove; i++)
        kap_columns_done(&samples->store->above[i].reads);
    kap_free(samples->store);
    *samples = (struct kap_eval_samples){ .from_ns = INT64_MAX };
}

bool kap_eval_samples_has_series(const struct kap_eval_samples *samples, const struct kap_group *g)
{
    return find_series(samples->store, g) != NULL;
}

void kap_eval_samples_forget(struct kap_eval_samples *samples, const struct kap_group *g)
{
    struct kap_eval_samples_store *r = samples->store;
    struct kap_eval_samples_series *s = r ? find_series(r, g) : NULL;
    if (!s)
        return;
    kap_table_remove(&r->series, g->index, s);
    *(s->prev ? &s->prev->next : &r->first) = s->next;
    *(s->next ? &s->next->prev : &r->last) = s->prev;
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

void kap_eval_samples_resize(struct kap_eval_samples_series *s, size_t cap, size_t width)
{
    float *rows = kap_small_alloc((cap + 1) * width * sizeof *rows);
    struct kap_eval_sample *ring = kap_small_alloc(cap * sizeof *ring);
    for (size_t i = 0; i < (cap + 1) * width; i++)
        rows[i] = NAN;
    for (size_t i = 0; s->rows && i <= s->cap; i++)
        memcpy(rows + i * width, s->rows + i * s->width, s->width * sizeof *rows);
    total_bytes += compute_bytes(cap, width) - compute_bytes(s->cap, s->width);
    if (s->n)
        memcpy(ring, s->ring, s->n * sizeof *ring);
    kap_small_free(s->rows);
    kap_small_free(s->ring);
    s->rows = rows;
    s->ring = ring;
    s->cap = cap;
    s->width = width;
}

/* Returns true if the series may get space for more samples. A few are always allowed, because the many series of a
 * large site would use up the memory with their first samples. */
static bool may_grow(const struct kap_eval_samples_series *s)
{
    const size_t most_bytes = (size_t)KAP_EVAL_SAMPLES_BYTES * (s->level == KAP_LEVEL_OK ? 1 : ALERTING_FACTOR);
    return s->cap < LEAST_SAMPLES || (s->cap < SAMPLES_MAX && total_bytes <= most_bytes);
}

/* Adds a sample with the values of the latest point. If the ring is full and may not grow, the oldest sample is
 * replaced. */
static void add_sample(struct kap_eval_samples_series *s)
{
    if (s->n == s->cap && s->first == 0 && may_grow(s))
        kap_eval_samples_resize(s, 2 * s->cap, s->width);
    size_t at = s->n;
    if (s->n < s->cap) {
        s->n++;
    } else {
        at = s->first;
        s->first = (s->first + 1) % s->cap;
    }
    s->ring[at] = (struct kap_eval_sample){ s->last_ns, (uint8_t)s->level };
    memcpy(s->rows + (at + 1) * s->width, s->rows, s->width * sizeof *s->rows);
}

bool kap_eval_samples_needs_causes(const struct kap_eval_samples *samples)
{
    return samples->from_ns == INT64_MIN && samples->store->points < CAUSES_MAX;
}

/* Counts a sampled point. After POINTS_MAX of them, no more are sampled until the period has passed. */
static void count_point(struct kap_eval_samples *samples, int64_t time_ns)
{
    struct kap_eval_samples_store *r = samples->store;
    if (time_ns - r->period_start_ns >= PERIOD_NS || time_ns < r->period_start_ns) {
        r->period_start_ns = time_ns;
        r->points = 0;
    }
    samples->from_ns = ++r->points < POINTS_MAX ? INT64_MIN : r->period_start_ns + PERIOD_NS;
}

/* Returns the series of the point's group, and creates it if it is new. Returns NULL if there are too many series, or
 * no memory is left. */
static struct kap_eval_samples_series *get_series(struct kap_eval_samples_store *r, const struct kap_point *p,
                                                  struct kap_str id)
{
    const struct kap_group *g = p->group;
    struct kap_eval_samples_series *s = find_series(r, g);
    if (!s && total_bytes > KAP_EVAL_SAMPLES_BYTES)
        kap_eval_samples_drop_retained();
    if (s || total_bytes > KAP_EVAL_SAMPLES_BYTES || r->series.n >= SERIES_MAX)
        return s;
    s = kap_small_calloc(sizeof *s + id.n + 1);
    total_bytes += sizeof *s;
    memcpy(s->id, id.p, id.n);
    s->group = g;
    s->tags = kap_tags_ref(p->tags);
    kap_eval_samples_resize(s, 2, r->ncolumns);
    kap_table_add(&r->series, g->index, s);
    s->prev = r->last;
    *(r->last ? &r->last->next : &r->first) = s;
    r->last = s;
    if (*r->task)
        kap_eval_samples_continue(r, s);
    return s;
}

void kap_eval_samples_add_point(struct kap_eval_samples *samples, const struct kap_point *p, struct kap_str id,
                                enum kap_level level, const struct kap_message_cause *cause)
{
    struct kap_eval_samples_store *r = samples->store;
    float row[KAP_EVAL_SAMPLES_COLUMNS];
    count_point(samples, p->time_ns);
    struct kap_eval_samples_series *s = get_series(r, p, id);
    if (!s)
        return;
    for (size_t i = 0; i < KAP_EVAL_SAMPLES_COLUMNS; i++)
        row[i] = NAN;
    for (size_t i = 0; i < r->nnames; i++) {
        const struct kap_value *v = kap_point_field(p, r->columns[i].field);
        s->last[i] = to_number(v);
        row[i] = (float)s->last[i];
        r->types[i] = v && !isnan(s->last[i]) ? v->type : r->types[i];
    }
    put_causes(r, row, p, cause);
    if (s->width < r->ncolumns)
        kap_eval_samples_resize(s, s->cap, r->ncolumns);
    memcpy(s->rows, row, s->width * sizeof *row);
    s->last_ns = p->time_ns;
    s->level = level;
    const struct kap_eval_sample *latest = s->n ? kap_eval_sample(s, s->n - 1) : NULL;
    if (!latest || latest->level != (uint8_t)level || p->time_ns - latest->time_ns >= SAMPLE_GAP_NS)
        add_sample(s);
}
