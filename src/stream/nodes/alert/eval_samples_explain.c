/* Writes the part of GET /explain that says why an alert was or was not raised. It chooses a series from the alert
 * node's samples (eval_samples.h), evaluates the conditions with its values at the requested time, and shows how far
 * they were from being true.
 *
 * A *measure* (measure.h) is the comparison that decides a condition, with its value and its limit. The *curve* is the
 * compared value over all samples of the series, which the console can draw with the limits. */
#include "stream/nodes/alert/eval_samples_impl.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "stream/nodes/alert/measure.h"
#include "stream/nodes/nodes.h"
#include "stream/nodes/transforms/state_tracking.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

/* The most event IDs that a response lists. */
enum { EVENTS_SHOWN = 200 };

/* One sample of a series, prepared for evaluating expressions. */
struct moment {
    const struct kap_eval_samples_store *r;
    const struct kap_eval_samples_series *s;
    /* The unpacked samples of the series, followed by its latest point. */
    const struct kap_eval_sample *samples;
    int64_t time_ns;
    /* The stored values of the sample, by column. */
    const float *row;
    enum kap_level level;
    /* The fields of the alert's input that the sample has. */
    struct kap_field fields[KAP_EVAL_SAMPLES_NAMES];
    size_t nfields;
    /* The environment for expressions, with these fields and the tags of the series. */
    struct kap_lambda_env point;
    /* Scratch memory for evaluations. */
    struct kap_arena *arena;
};

/* Converts a stored number back to the type of the i-th field. */
static struct kap_value restore_type(const struct kap_eval_samples_store *r, size_t i, double v)
{
    return r->types[i] == KAP_INT ? kap_value_i((int64_t)v) : kap_value_f(v);
}

/* Rounds to the decimal precision of a float, which gives 96.1 instead of 96.0999985. */
static double round_float(float v)
{
    char text[32];
    if (!isfinite(v))
        return (double)v;
    snprintf(text, sizeof text, "%.7g", (double)v);
    return strtod(text, NULL);
}

/* Loads the sample with this index into `m`. The index `s->n`, after the last sample, stands for the latest point. */
static void load_sample(struct moment *m, size_t sample)
{
    const struct kap_eval_samples_series *s = m->s;
    const bool is_last = sample == s->n;
    m->nfields = 0;
    m->time_ns = m->samples[sample].time_ns;
    m->level = m->samples[sample].level;
    m->row = m->samples[sample].row;
    for (size_t i = 0; i < m->r->nnames; i++) {
        const double v = is_last ? s->last[i] : round_float(m->row[i]);
        if (!isnan(v))
            m->fields[m->nfields++] = (struct kap_field){ m->r->columns[i].field, restore_type(m->r, i, v) };
    }
    m->point = (struct kap_lambda_env){
        .fields = m->fields, .nfields = m->nfields, .tags = s->tags, .time_ns = m->time_ns, .scratch = m->arena
    };
}

/* Loads the latest sample or point up to `at_ns`. If there is none, it loads the latest point and returns false. */
static bool find_moment(struct moment *m, int64_t at_ns)
{
    const struct kap_eval_samples_series *s = m->s;
    const bool is_last = s->last_ns <= at_ns;
    size_t n = 0;
    while (!is_last && n < s->n && m->samples[n].time_ns <= at_ns)
        n++;
    load_sample(m, n ? n - 1 : s->n);
    return is_last || n > 0;
}

/* Returns the first field of the moment that the expression reads, or NULL. */
static const struct kap_sym *find_field(const struct moment *m, const struct kap_expr *e)
{
    struct kap_columns read = { 0 };
    size_t i = 0;
    kap_columns_add_expr(&read, e);
    while (i < m->nfields && !kap_columns_has(&read, m->fields[i].key))
        i++;
    kap_columns_done(&read);
    return i < m->nfields ? m->fields[i].key : NULL;
}

/* Returns the measure of a level's condition, which is zero if the level has none. A condition on a stateDuration or
 * stateCount field is normally replaced by the condition of that node. The duration or count itself is shown if no
 * number that this node reads reaches the alert. */
static struct kap_measure measure_level(const struct moment *m, int level)
{
    if (!m->r->levels[level])
        return (struct kap_measure){ 0 };
    const struct kap_expr *condition = kap_lambda_expr(m->r->levels[level]);
    const struct kap_measure found = kap_measure_find(m->r->alert, &m->point, condition);
    if (found.comparison.e || find_field(m, found.condition))
        return found;
    return (struct kap_measure){ condition, kap_comparison_find(&m->point, condition) };
}

/* Returns the level to explain, which is normally the present one. For OK it is the lowest level with a numeric limit,
 * or else the highest level with a condition. */
static enum kap_level choose_level(const struct moment *m, const struct kap_measure *measures)
{
    int chosen = (int)m->level;
    if (measures[chosen].condition)
        return m->level;
    for (int l = KAP_LEVEL_INFO; l <= KAP_LEVEL_CRITICAL && !measures[chosen].comparison.e; l++)
        if (measures[l].condition)
            chosen = l;
    return (enum kap_level)chosen;
}

/* --- Writing the response --- */

static void write_expression(struct kap_json *j, const char *key, const struct kap_expr *e)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_expr_format(&b, e);
    kap_json_member_str(j, key, kap_buf_str(&b));
}

static void write_op(struct kap_json *j, enum kap_op op)
{
    kap_json_member_cstr(j, "op", op == KAP_OP_LT ? "<" : op == KAP_OP_LE ? "<=" : op == KAP_OP_GT ? ">" : ">=");
}

/* Writes the members "values" and "tags" of the moment. */
static void write_fields(const struct moment *m, struct kap_json *j)
{
    kap_json_member_object(j, "values");
    for (size_t i = 0; i < m->nfields; i++) {
        kap_json_keyn(j, kap_sym_str(m->fields[i].key));
        if (m->fields[i].v.type == KAP_INT)
            kap_json_i64(j, m->fields[i].v.i);
        else
            kap_json_f64(j, m->fields[i].v.f);
    }
    kap_json_object_end(j);
    kap_json_member_object(j, "tags");
    for (uint32_t i = 0; i < m->s->tags->n; i++)
        kap_json_member_str(j, kap_sym_str(m->s->tags->v[i].key).p, m->s->tags->v[i].val);
    kap_json_object_end(j);
}

/* Writes the member "operands": the fields that the condition reads, with their values. */
static void write_operands(const struct moment *m, const struct kap_lambda *l, struct kap_json *j)
{
    const struct kap_sym *const *refs;
    const size_t n = kap_lambda_refs(l, &refs);
    kap_json_member_array(j, "operands");
    for (size_t i = 0; i < n; i++)
        for (size_t k = 0; k < m->nfields; k++) {
            if (m->fields[k].key != refs[i])
                continue;
            KAP_AUTO_FREE char *name = kap_asprintf("\"%s\"", refs[i]->s);
            kap_json_object(j);
            kap_json_member_str(j, "text", kap_str(name));
            kap_json_member_f64(j, "value",
                                m->fields[k].v.type == KAP_INT ? (double)m->fields[k].v.i : m->fields[k].v.f);
            kap_json_object_end(j);
        }
    kap_json_array_end(j);
}

/* Writes the object for one level: the text of its condition, whether that is true, its operands, and the comparison
 * that decides it. */
static void write_condition(const struct moment *m, enum kap_level level, struct kap_json *j)
{
    const struct kap_lambda *l = m->r->levels[level];
    const struct kap_comparison nearest = kap_comparison_find(&m->point, kap_lambda_expr(l)), *n = &nearest;
    struct kap_value v;
    kap_json_object(j);
    kap_json_member_str(j, "level", kap_str(kap_level_name(level)));
    write_expression(j, "text", kap_lambda_expr(l));
    if (kap_measure_evaluate(&m->point, kap_lambda_expr(l), &v) && v.type == KAP_BOOL)
        kap_json_member_bool(j, "holds", v.b);
    write_operands(m, l, j);
    if (n->e) {
        kap_json_member_object(j, "nearest");
        write_expression(j, "text", n->e);
        kap_json_member_f64(j, "value", n->value);
        write_op(j, n->op);
        kap_json_member_f64(j, "limit", n->limit);
        kap_json_member_f64(j, "short", n->distance);
        kap_json_object_end(j);
    }
    kap_json_object_end(j);
}

/* Writes a summary such as "used was 84: WARNING needs more than 85", if a comparison of numbers decides the
 * condition. */
static void write_sentence(enum kap_level level, const struct kap_measure *measure, struct kap_json *j)
{
    const struct kap_comparison *c = &measure->comparison;
    if (!c->e)
        return;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    kap_comparison_write_name(c, &b);
    kap_buf_adds(&b, " was ");
    kap_measure_write_number(c->value, c->limit, &b);
    kap_buf_addf(&b, ": %s needs ", kap_level_name(level));
    kap_comparison_write_limit(c, &b);
    kap_measure_write_timer(measure, &b);
    kap_json_member_str(j, "sentence", kap_buf_str(&b));
}

/* Returns the number of samples, plus 1 if the latest point has another time than the newest of them. */
static size_t count_shown(const struct kap_eval_samples_series *s)
{
    return (size_t)s->n + (s->sample_ns != s->last_ns);
}

/* Writes an array with a column's value in each sample, and in the latest point if that is not a sample. */
static void write_column(const struct moment *m, size_t column, const char *key, struct kap_json *j)
{
    kap_json_member_array(j, key);
    for (size_t i = 0; i < count_shown(m->s); i++) {
        const double v = column < m->r->ncolumns ? round_float(m->samples[i].row[column]) : NAN;
        if (isnan(v))
            kap_json_null(j);
        else
            kap_json_f64(j, v);
    }
    kap_json_array_end(j);
}

/* Returns the column that best shows the original input: the lowest values of a field in a batch, or else a field of
 * the farthest node above. Returns NULL if there is none. */
static const struct kap_eval_samples_column *find_input(const struct kap_eval_samples_store *r)
{
    const struct kap_eval_samples_column *found = NULL;
    for (size_t a = 0; a < r->nabove; a++)
        for (size_t c = r->nnames; c < r->ncolumns; c++) {
            if (r->columns[c].kind == KAP_EXPLANATION_LOWEST)
                return &r->columns[c];
            if (r->columns[c].node == r->above[a].node && r->columns[c].field &&
                (!found || found->node != r->above[a].node))
                found = &r->columns[c];
        }
    return found;
}

/* Returns true if the values of the node's output reach the alert unchanged. */
static bool passes_unchanged(const struct kap_graph_node *node, const struct kap_graph_node *alert)
{
    const struct kap_graph_node *n = alert->nparents ? alert->parents[0] : NULL;
    while (n && n != node && (n->type->run == &kap_tracking_run || n->type == &kap_node_where))
        n = n->parents[0];
    return n == node;
}

/* Writes the member "came": the original input from which the alert's values were computed. It is left out if it would
 * repeat the curve. */
static void write_input(const struct moment *m, struct kap_json *j)
{
    const struct kap_eval_samples_column *c = find_input(m->r);
    if (!c || (c->kind == KAP_EXPLANATION_FIELD && passes_unchanged(c->node, m->r->alert)))
        return;
    const size_t i = (size_t)(c - m->r->columns);
    kap_json_member_object(j, "came");
    kap_json_member_str(j, "node", kap_str(c->node->name));
    kap_json_member_str(j, "field", kap_sym_str(c->field));
    if (c->kind == KAP_EXPLANATION_LOWEST) {
        write_column(m, i, "lowest", j);
        /* The column of the highest values directly follows that of the lowest. */
        write_column(m, i + 1, "highest", j);
    } else {
        write_column(m, i, "values", j);
    }
    kap_json_object_end(j);
}

/* Writes the name of the curve, and its values for the first n samples. Without a comparison of numbers, the curve
 * shows a field. */
static void write_curve(const struct moment *m, const struct kap_measure *shown, size_t n, struct kap_json *j)
{
    const struct kap_sym *read = shown->condition ? find_field(m, shown->condition) : NULL;
    const struct kap_expr field = { .kind = KAP_EXPR_REFERENCE,
                                    .name = kap_sym_str(read ? read : m->r->columns[0].field) };
    const struct kap_comparison curve = { .measured = shown->comparison.e ? shown->comparison.measured : &field };
    struct moment sample = { .r = m->r, .s = m->s, .samples = m->samples, .arena = m->arena };
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    kap_comparison_write_name(&curve, &name);
    kap_json_member_str(j, "field", kap_buf_str(&name));
    kap_json_member_array(j, "values");
    for (size_t i = 0; i < n; i++) {
        double v;
        load_sample(&sample, i);
        if (kap_measure_evaluate_number(&sample.point, curve.measured, &v))
            kap_json_f64(j, v);
        else
            kap_json_null(j);
    }
    kap_json_array_end(j);
}

/* Writes the member "series": the curve, with the time and the level of each sample. */
static void write_series(const struct moment *m, const struct kap_measure *shown, struct kap_json *j)
{
    kap_json_member_object(j, "series");
    write_curve(m, shown, count_shown(m->s), j);
    kap_json_member_time(j, "from", m->samples[0].time_ns);
    kap_json_member_array(j, "times");
    for (size_t i = 0; i < count_shown(m->s); i++)
        kap_json_i64(j, m->samples[i].time_ns / KAP_MS);
    kap_json_array_end(j);
    kap_json_member_array(j, "levels");
    for (size_t i = 0; i < count_shown(m->s); i++)
        kap_json_i64(j, m->samples[i].level);
    kap_json_array_end(j);
    write_input(m, j);
    kap_json_object_end(j);
}

/* Returns true if both comparisons test the same expression against their limits. */
static bool have_same_value(const struct kap_comparison *a, const struct kap_comparison *b)
{
    KAP_AUTO_BUF struct kap_buf first = { 0 }, second = { 0 };
    if (!a->e || !b->e)
        return false;
    kap_comparison_write_name(a, &first);
    kap_comparison_write_name(b, &second);
    return kap_str_eq(kap_buf_str(&first), kap_buf_str(&second));
}

/* Writes the member "limits" with the limit of each level that tests the value of the curve. */
static void write_limits(const struct kap_measure *measures, const struct kap_measure *shown, struct kap_json *j)
{
    kap_json_member_array(j, "limits");
    for (int l = KAP_LEVEL_INFO; l <= KAP_LEVEL_CRITICAL; l++) {
        const struct kap_comparison *c = &measures[l].comparison;
        if (!have_same_value(c, &shown->comparison))
            continue;
        kap_json_object(j);
        kap_json_member_str(j, "level", kap_str(kap_level_name((enum kap_level)l)));
        write_op(j, c->op);
        kap_json_member_f64(j, "value", c->limit);
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

/* Writes the member "events": the event IDs of the node's series. */
static void write_events(const struct kap_eval_samples_series *const *list, struct kap_json *j)
{
    KAP_AUTO_BUF struct kap_buf id = { 0 };
    kap_json_member_array(j, "events");
    for (size_t i = 0; i < EVENTS_SHOWN && list[i]; i++)
        kap_json_str(j, kap_eval_samples_get_id(list[i], &id));
    kap_json_array_end(j);
}

/* --- Choosing the series --- */

static int compare_numbers(const void *a, const void *b)
{
    const struct kap_eval_samples_series *const *x = a, *const *y = b;
    return (*x)->number < (*y)->number ? -1 : (*x)->number > (*y)->number;
}

/* Returns the node's series in order of creation, followed by NULL. */
static const struct kap_eval_samples_series **list_series(const struct kap_eval_samples_store *r,
                                                          struct kap_arena *arena)
{
    const struct kap_eval_samples_series **list = KAP_ARENA_ARRAY(arena, const struct kap_eval_samples_series *,
                                                                  r->series.n + 1);
    for (size_t i = 0, at = 0; i < r->series.n; i++)
        list[i] = kap_table_next(&r->series, &at);
    qsort((void *)list, r->series.n, sizeof *list, compare_numbers);
    return list;
}

/* Returns how far the series is from the limit of its lowest level. The result is negative for series that are not OK,
 * so they come first, and the highest level before the others. */
static double compute_distance(const struct kap_eval_samples_store *r, const struct kap_eval_samples_series *s,
                               struct kap_arena *arena)
{
    struct kap_eval_sample samples[KAP_EVAL_SAMPLES_MAX + 1];
    struct moment m = { .r = r, .s = s, .samples = samples, .arena = arena };
    if (s->level != KAP_LEVEL_OK)
        return -(double)s->level;
    kap_eval_samples_series_unpack(s, samples);
    for (int l = KAP_LEVEL_INFO; l <= KAP_LEVEL_CRITICAL && find_moment(&m, INT64_MAX); l++) {
        const struct kap_comparison n = measure_level(&m, l).comparison;
        if (n.e)
            return n.distance;
    }
    return INFINITY;
}

/* Returns the series of the list that is nearest to an alert, or NULL if the list is empty. */
static const struct kap_eval_samples_series *find_nearest(const struct kap_eval_samples_store *r,
                                                          const struct kap_eval_samples_series *const *list,
                                                          struct kap_arena *arena)
{
    enum { SEARCHED_MAX = 500 }; /* The search is limited, because the task is blocked meanwhile. */
    const struct kap_eval_samples_series *best = NULL;
    double least = INFINITY;
    for (size_t i = 0; i < SEARCHED_MAX && list[i]; i++) {
        const double d = compute_distance(r, list[i], arena);
        if (!best || d < least) {
            best = list[i];
            least = d;
        }
    }
    return best;
}

/* Returns the oldest series with this event ID, or NULL. */
static const struct kap_eval_samples_series *find_event(const struct kap_eval_samples_store *r, struct kap_str event)
{
    const struct kap_eval_samples_series *found = NULL, *s;
    KAP_AUTO_BUF struct kap_buf id = { 0 };
    for (size_t at = 0; (s = kap_table_next(&r->series, &at));)
        if (kap_str_eq(event, kap_eval_samples_get_id(s, &id)) && (!found || s->number < found->number))
            found = s;
    return found;
}

const struct kap_group *kap_eval_samples_find_group(const struct kap_eval_samples *samples, struct kap_str event)
{
    const struct kap_eval_samples_series *s = samples->store ? find_event(samples->store, event) : NULL;
    return s ? s->group : NULL;
}

static void add_value(struct kap_explanation_values *values, const struct kap_eval_samples_column *c, double v)
{
    if (values->n < KAP_EXPLANATION_VALUES && !isnan(v))
        values->v[values->n++] = (struct kap_explanation_value){ c->node, c->field, c->kind, v };
}

/* Adds the outputs that the nodes above had at that moment. */
static void add_values(const struct moment *m, struct kap_explanation_values *values)
{
    const struct kap_eval_samples_store *r = m->r;
    for (size_t a = 0; a < r->nabove; a++)
        for (size_t i = 0; i < m->nfields && r->above[a].has_alert_fields; i++) {
            const struct kap_value *v = &m->fields[i].v;
            const struct kap_eval_samples_column c = { r->above[a].node, m->fields[i].key, KAP_EXPLANATION_FIELD };
            add_value(values, &c, v->type == KAP_INT ? (double)v->i : v->f);
        }
    for (size_t c = r->nnames; c < r->ncolumns; c++)
        add_value(values, &r->columns[c], round_float(m->row[c]));
}

bool kap_eval_samples_explain(const struct kap_eval_samples *samples, const struct kap_explanation *q,
                              struct kap_explanation_values *values, struct kap_json *out)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
    struct kap_measure measures[KAP_EVAL_SAMPLES_LEVELS] = { 0 };
    const struct kap_eval_samples_store *r = samples->store;
    if (!r)
        return false;
    const struct kap_eval_samples_series **list = list_series(r, arena);
    struct kap_eval_sample unpacked[KAP_EVAL_SAMPLES_MAX + 1];
    struct moment m = { .r = r, .samples = unpacked, .arena = arena };
    m.s = q->event.n ? find_event(r, q->event) : find_nearest(r, list, arena);
    if (!m.s)
        return false;
    kap_eval_samples_series_unpack(m.s, unpacked);
    KAP_AUTO_BUF struct kap_buf id = { 0 };
    kap_json_member_str(out, "event", kap_eval_samples_get_id(m.s, &id));
    write_events(list, out);
    const bool has_sample = find_moment(&m, q->at_ns);
    for (int l = KAP_LEVEL_INFO; l <= KAP_LEVEL_CRITICAL; l++)
        measures[l] = measure_level(&m, l);
    const enum kap_level shown = choose_level(&m, measures);
    write_series(&m, &measures[shown], out);
    if (!has_sample)
        return true; /* There was no sample at the requested time, so only the curve is shown. */
    kap_json_member_time(out, "at", m.time_ns);
    kap_json_member_str(out, "level", kap_str(kap_level_name(m.level)));
    write_fields(&m, out);
    add_values(&m, values);
    kap_json_member_array(out, "conditions");
    for (int l = KAP_LEVEL_CRITICAL; l > KAP_LEVEL_OK; l--)
        if (r->levels[l])
            write_condition(&m, (enum kap_level)l, out);
    kap_json_array_end(out);
    write_limits(measures, &measures[shown], out);
    write_sentence(shown, &measures[shown], out);
    return true;
}
