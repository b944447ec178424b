/* Implements reduce.h: the node that runs an InfluxQL function (a *reducer*) on each group. It passes the values of one
 * field to the reducer's accumulator, and emits the results at the end of a batch, when the time of a stream changes,
 * or, for a transformation, after each point. A *selector* emits one of the input points instead of a computed value.
 *
 * Throughout the file, `g` is this node's state for a group, and `kg` is the group itself. */
#include "stream/nodes/aggregates/reduce.h"
#include "base/memory/mem.h"
#include "stream/nodes/aggregates/empty_sum.h"
#include "stream/runtime/columns.h"
#include "stream/runtime/successes.h"

#include <math.h>

/* Older versions are still read. Version 1 stored kept points one by one, 2 lacked the further fields and tags of top
 * and bottom, and 3 lacked the late points of elapsed. */
enum { SNAPSHOT_VERSION = 4 };

/* Reasons for dropped points, which are shown to users who ask why a node emits nothing. */
#define REASON_NAN "its value is NaN"
#define REASON_NO_RESULT "the function needs more points with earlier times"

/* The points that a selector stores for one group. */
struct kap_reduce_selection {
    /* The fields of a selector's chosen point. The next three members hold its string values, its tags (a reference, or
     * NULL if no point is chosen) and its time. */
    struct kap_field_buf chosen;
    struct kap_buf chosen_text;
    const struct kap_tags *chosen_tags;
    int64_t chosen_ns;
    /* All points so far, if the reducer has `keeps_points`. */
    struct kap_ring ring;
};

/* Returns the group's selection, and allocates it if necessary. */
static struct kap_reduce_selection *get_selection(struct kap_reduce_group *g)
{
    if (!g->selection)
        g->selection = KAP_NEW(struct kap_reduce_selection);
    return g->selection;
}

static void free_selection(struct kap_reduce_selection *selection)
{
    if (!selection)
        return;
    kap_field_buf_done(&selection->chosen);
    kap_buf_done(&selection->chosen_text);
    kap_tags_unref(selection->chosen_tags);
    kap_ring_done(&selection->ring);
    kap_free(selection);
}

void kap_results_add(struct kap_results *r, struct kap_reduce_result v)
{
    KAP_GROW(r->v, r->cap, r->n + 1);
    r->v[r->n++] = v;
}

enum kap_status kap_reduce_open(struct kap_node *n, void *state, struct kap_error *err)
{
    struct kap_reduce_state *s = state;
    s->cfg = kap_node_config(n);
    s->reducer = s->cfg->reducer;
    s->field = kap_sym(s->cfg->field);
    s->as = kap_sym(s->cfg->as);
    s->needs_type = s->reducer->has_typed_zero && kap_zero_needs_type(kap_node_graph(n));
    if (s->reducer->is_selector) {
        kap_columns_pass(kap_node_graph(n), &s->keep, s->as);
        kap_columns_add(&s->keep, s->field);
    }
    return KAP_OK;
}

void kap_reduce_close(struct kap_node *n, void *state)
{
    struct kap_reduce_state *s = state;
    kap_columns_done(&s->keep);
    kap_field_buf_done(&s->fields);
    kap_free(s->results.v);
}

void kap_reduce_group_close(struct kap_node *n, void *state, void *gs, struct kap_group *kg)
{
    const struct kap_reduce_state *s = state;
    struct kap_reduce_group *g = gs;
    free_selection(g->selection);
    if (s->reducer->done)
        s->reducer->done(g->acc);
}

/* Resets the accumulator for the type of `v`, the first value of a reduction. Reports an error and returns false if the
 * value is missing, or if the function does not accept its type. */
static bool init_accumulator(struct kap_node *n, struct kap_reduce_state *s, struct kap_reduce_group *g,
                             const struct kap_value *v, const struct kap_group *kg)
{
    if (!v || v->type == KAP_MISSING) {
        kap_node_error(n, kg, "failed to realize reduce context from fields: field \"%s\" missing from point",
                       s->field->s);
        return false;
    }
    if (!(s->reducer->accepts & KAP_ACCEPT(v->type))) {
        kap_node_error(n, kg,
                       "failed to realize reduce context from fields: invalid influxql func %s with field %s: "
                       "cannot apply %s to %s field",
                       s->reducer->name, s->field->s, s->reducer->name, kap_go_type(v->type));
        return false;
    }
    kap_node_note_success_after_failure(n);
    g->type = v->type;
    if (g->selection)
        kap_ring_done(&g->selection->ring);
    s->reducer->reset(g->acc, s->cfg, v->type);
    return true;
}

/* Returns whether the value is a NaN that must be skipped. A single one would make all sums and bounds of its window
 * undefined, so that no alert could be raised from them. */
static bool is_skipped_nan(const struct kap_reduce_state *s, const struct kap_value *v)
{
    return v && v->type == KAP_FLOAT && isnan(v->f) && !s->reducer->ignores_values;
}

/* Stores a copy of `p`, including its strings, as the selector's chosen point. The text buffer is reserved first, so
 * that it does not move while pointers into it are made. */
static void store_chosen_point(struct kap_reduce_selection *selection, const struct kap_point *p)
{
    size_t text_bytes = 0;
    for (uint32_t i = 0; i < p->nfields; i++)
        if (p->fields[i].v.type == KAP_STRING)
            text_bytes += p->fields[i].v.s.n;
    kap_field_buf_copy(&selection->chosen, p->fields, p->nfields);
    kap_buf_reset(&selection->chosen_text);
    (void)kap_buf_reserve(&selection->chosen_text, text_bytes);
    for (uint32_t i = 0; i < selection->chosen.n; i++) {
        struct kap_value *v = &selection->chosen.v[i].v;
        if (v->type != KAP_STRING)
            continue;
        const size_t at = selection->chosen_text.n;
        kap_buf_add(&selection->chosen_text, v->s);
        v->s.p = selection->chosen_text.p ? selection->chosen_text.p + at : "";
    }
    kap_tags_ref(p->tags);
    kap_tags_unref(selection->chosen_tags);
    selection->chosen_tags = p->tags;
    selection->chosen_ns = p->time_ns;
}

/* Converts the accumulator and `v` to floats when a field has both integers and floats. Returns false if either type is
 * not a number. */
static bool promote_to_floats(const struct kap_reducer *r, struct kap_reduce_group *g, struct kap_value *v)
{
    if ((v->type != KAP_INT && v->type != KAP_FLOAT) || (g->type != KAP_INT && g->type != KAP_FLOAT))
        return false;
    if (g->type == KAP_INT && r->to_floats)
        r->to_floats(g->acc);
    g->type = KAP_FLOAT;
    *v = kap_as_float(*v);
    return true;
}

/* Passes a value to the reducer, and stores its point if the selector needs it. A missing value or a wrong type is
 * reported as an error that begins with `error_prefix`. */
static void add_value(struct kap_node *n, struct kap_reduce_state *s, struct kap_reduce_group *g,
                      const struct kap_value *given, const struct kap_point *p, const char *error_prefix)
{
    struct kap_value copy, *v = NULL;
    if (given) {
        copy = *given;
        v = &copy;
    }
    if (!v) {
        kap_node_error(n, p->group, "%s: field %s missing from point cannot aggregate", error_prefix, s->field->s);
    } else if (v->type != g->type && !promote_to_floats(s->reducer, g, v)) {
        kap_node_error(n, p->group, "%s: field %s has wrong type: got %s exp %s", error_prefix, s->field->s,
                       kap_go_type(v->type), kap_go_type(g->type));
    } else {
        if (s->reducer->add(g->acc, s->cfg, *v, p) == KAP_REDUCE_CHOOSE)
            store_chosen_point(get_selection(g), p);
        if (s->reducer->keeps_points)
            kap_ring_push(&get_selection(g)->ring, p, &s->keep);
    }
}

/* Returns the time to emit a result with: its own `time_ns` if it has one and the function or usePointTimes() calls for
 * it, and otherwise the time of the batch. */
static int64_t get_result_time(const struct kap_reduce_state *s, const struct kap_reduce_group *g, bool has_time,
                               int64_t time_ns)
{
    const bool uses_own_time = s->cfg->point_times || s->reducer->is_transform || s->reducer->keeps_own_times;
    return uses_own_time && has_time ? time_ns : g->time_ns;
}

bool kap_reduce_replaces_batch_time(const struct kap_graph_node *node)
{
    return node->type->run->open == kap_reduce_open && ((const struct kap_reduce_config *)node->config)->point_times &&
           node->parents[0]->edge == KAP_EDGE_BATCH;
}

/* Emits a selector's point, whose fields the caller has put into `s->fields`. The selected field is renamed to
 * `s->as`. */
static void emit_chosen(struct kap_node *n, struct kap_reduce_state *s, const struct kap_reduce_group *g,
                        struct kap_group *kg, const struct kap_tags *tags, int64_t time_ns)
{
    if (s->as != s->field) {
        const struct kap_value *v = kap_field_buf_get(&s->fields, s->field);
        if (v) {
            kap_field_buf_set(&s->fields, s->as, *v);
            kap_field_buf_del(&s->fields, s->field);
        }
    }
    const struct kap_point q = {
        .time_ns = get_result_time(s, g, true, time_ns),
        .db = kap_sym_empty,
        .rp = kap_sym_empty,
        .name = g->name,
        .tags = tags,
        .group = kg,
        .nfields = s->fields.n,
        .fields = s->fields.v,
    };
    kap_emit_point(n, &q);
}

/* Emits the point at `index` of the ring as the selector's result. Returns false if there is no such point. */
static bool emit_indexed(struct kap_node *n, struct kap_reduce_state *s, const struct kap_reduce_group *g,
                         struct kap_group *kg, const struct kap_ring *ring, size_t index)
{
    struct kap_point p = { .group = kg, .name = g->name };
    struct kap_ring_iter it = kap_ring_at(ring, index);
    if (!kap_ring_next(ring, &it, &s->fields, &p))
        return false;
    emit_chosen(n, s, g, kg, p.tags, p.time_ns);
    return true;
}

/* Emits the point that a selector has chosen, if any, and releases the stored points. */
static void emit_selected(struct kap_node *n, struct kap_reduce_state *s, struct kap_reduce_group *g,
                          struct kap_group *kg)
{
    struct kap_reduce_selection *selection = get_selection(g);
    if (s->reducer->keeps_points) {
        size_t index;
        if (!s->reducer->choose(g->acc, s->cfg, &index) || !emit_indexed(n, s, g, kg, &selection->ring, index))
            return;
    } else {
        if (!selection->chosen_tags)
            return;
        kap_field_buf_copy(&s->fields, selection->chosen.v, selection->chosen.n);
        emit_chosen(n, s, g, kg, selection->chosen_tags, selection->chosen_ns);
        kap_tags_unref(selection->chosen_tags);
        selection->chosen_tags = NULL;
    }
    kap_ring_done(&selection->ring);
}

/* Returns a new reference to `tags`, completed by those tags of the group that they lack. `tags` may be NULL. */
static const struct kap_tags *merge_tags(const struct kap_tags *group, const struct kap_tags *tags)
{
    if (!tags || tags->n == 0)
        return kap_tags_ref(group);
    bool has_all_group_tags = true;
    for (uint32_t i = 0; i < group->n && has_all_group_tags; i++)
        has_all_group_tags = kap_tags_get(tags, group->v[i].key) != NULL;
    if (has_all_group_tags)
        return kap_tags_ref(tags);
    struct kap_tag_buf b = { 0 };
    kap_tag_buf_copy(&b, group);
    for (uint32_t i = 0; i < tags->n; i++)
        kap_tag_buf_set(&b, tags->v[i].key, tags->v[i].val);
    const struct kap_tags *ret = kap_tag_buf_tags(&b);
    kap_tag_buf_done(&b);
    return ret;
}

/* Returns a point with the group's tags and the result as its only field. It borrows `s->fields`. */
static struct kap_point make_result_point(struct kap_reduce_state *s, const struct kap_reduce_group *g,
                                          struct kap_group *kg, const struct kap_reduce_result *r)
{
    s->fields.n = 0;
    kap_field_buf_add(&s->fields, s->as, r->v);
    return (struct kap_point){
        .time_ns = get_result_time(s, g, r->has_time, r->time_ns),
        .db = kap_sym_empty,
        .rp = kap_sym_empty,
        .name = g->name,
        .tags = kg->tags,
        .group = kg,
        .nfields = s->fields.n,
        .fields = s->fields.v,
    };
}

/* Emits all of `s->results` as one batch, whose time is no earlier than that of any result. */
static void emit_batch(struct kap_node *n, struct kap_reduce_state *s, struct kap_reduce_group *g, struct kap_group *kg)
{
    struct kap_batch_begin b = {
        .time_ns = g->time_ns, .name = g->name, .group = kg, .size_hint = (uint32_t)s->results.n
    };
    for (size_t i = 0; i < s->results.n; i++) {
        const int64_t t_ns = get_result_time(s, g, s->results.v[i].has_time, s->results.v[i].time_ns);
        b.time_ns = KAP_MAX(b.time_ns, t_ns);
    }
    kap_emit_begin(n, &b);
    for (size_t i = 0; i < s->results.n; i++) {
        struct kap_point q = make_result_point(s, g, kg, &s->results.v[i]);
        q.tags = merge_tags(kg->tags, s->results.v[i].tags);
        kap_emit_batch_point(n, &q);
        kap_tags_unref(q.tags);
    }
    kap_emit_end(n, &b);
}

/* Emits `s->results`: as a batch for functions such as top(), and otherwise as a single point. */
static void emit_results(struct kap_node *n, struct kap_reduce_state *s, struct kap_reduce_group *g,
                         struct kap_group *kg)
{
    if (kap_node_graph(n)->edge == KAP_EDGE_BATCH && !s->reducer->is_transform) {
        emit_batch(n, s, g, kg);
    } else if (s->results.n == 1) {
        const struct kap_point q = make_result_point(s, g, kg, &s->results.v[0]);
        kap_emit_point(n, &q);
    } else if (s->reducer->is_transform) {
        kap_node_note_dropped(n, 1, REASON_NO_RESULT);
    }
}

/* Gets the results from the reducer, and emits them. A failure of the reducer ends the task. */
static void compute_and_emit(struct kap_node *n, struct kap_reduce_state *s, struct kap_reduce_group *g,
                             struct kap_group *kg)
{
    if (s->reducer->is_selector) {
        emit_selected(n, s, g, kg);
        return;
    }
    s->results.n = s->results.unused_points = 0;
    if (!s->results.failure)
        s->reducer->emit(g->acc, s->cfg, &s->results);
    if (s->results.failure)
        kap_node_fail(n, "%s", s->results.failure);
    if (s->results.unused_points)
        kap_node_note_dropped(n, s->results.unused_points,
                              "it is no further step of the series, or the series is too short or long");
    emit_results(n, s, g, kg);
}

/* Begins a new reduction at this time. The accumulator itself is reset by the first usable value. */
static void reset_group(struct kap_reduce_group *g, int64_t time_ns)
{
    g->time_ns = time_ns;
    g->type = KAP_MISSING;
    g->has_batch_points = false;
    if (g->selection)
        kap_tags_unref(KAP_STEAL(g->selection->chosen_tags));
}

/* Sets the group's measurement and time, if this is its first message. */
static void start_group(struct kap_reduce_group *g, const struct kap_sym *name, int64_t time_ns)
{
    if (g->is_started)
        return;
    g->is_started = true;
    g->name = name;
    g->time_ns = time_ns;
}

void kap_reduce_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct kap_reduce_state *s = state;
    struct kap_reduce_group *g = gs;
    start_group(g, p->name, p->time_ns);
    if (!s->reducer->is_transform && p->time_ns != g->time_ns) {
        if (g->type != KAP_MISSING)
            compute_and_emit(n, s, g, p->group);
        reset_group(g, p->time_ns);
        g->name = p->name;
    }
    const struct kap_value *v = kap_point_field(p, s->field);
    if (is_skipped_nan(s, v)) {
        kap_node_note_dropped(n, 1, REASON_NAN);
        return;
    }
    if (g->type == KAP_MISSING && !init_accumulator(n, s, g, v, p->group))
        return;
    add_value(n, s, g, v, p, "failed to aggregate point");
    if (s->reducer->is_transform)
        compute_and_emit(n, s, g, p->group);
}

void kap_reduce_begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    const struct kap_reduce_state *s = state;
    struct kap_reduce_group *g = gs;
    start_group(g, b->name, b->time_ns);
    g->previous_type = g->type;
    reset_group(g, b->time_ns);
    if (s->reducer->is_transform) {
        g->name = b->name; /* After a union, the batches of a group may have different measurements. */
        struct kap_batch_begin nb = *b;
        nb.size_hint = 0;
        kap_emit_begin(n, &nb);
    }
}

void kap_reduce_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct kap_reduce_state *s = state;
    struct kap_reduce_group *g = gs;
    const struct kap_value *v = kap_point_field(p, s->field);
    if (is_skipped_nan(s, v)) {
        kap_node_note_dropped(n, 1, REASON_NAN);
        return;
    }
    if (g->type == KAP_MISSING && !init_accumulator(n, s, g, v, p->group))
        return;
    add_value(n, s, g, v, p,
              s->reducer->is_transform ? "failed to aggregate batch point" : "failed to aggregate point in batch");
    g->has_batch_points = true;
    if (!s->reducer->is_transform)
        return;
    s->results.n = 0;
    s->reducer->emit(g->acc, s->cfg, &s->results);
    if (s->results.n != 1) {
        kap_node_note_dropped(n, 1, REASON_NO_RESULT);
        return;
    }
    const struct kap_point q = make_result_point(s, g, p->group, &s->results.v[0]);
    kap_emit_batch_point(n, &q);
}

/* Emits the result of a batch without values. If that has to have the field's type, the type is taken from the group's
 * previous batch, or else from the window above. */
static void emit_empty(struct kap_node *n, struct kap_reduce_state *s, struct kap_reduce_group *g, struct kap_group *kg)
{
    g->type = s->reducer->has_typed_zero ? g->previous_type : KAP_FLOAT;
    if (g->type == KAP_MISSING)
        g->type = kap_zero_find_type(n, kg, s->field);
    if (g->type == KAP_MISSING && s->needs_type) {
        kap_node_note_dropped(n, 1, "the batch is empty, and the type of its 0 for InfluxDB is not known yet");
        return;
    }
    s->reducer->reset(g->acc, s->cfg, g->type == KAP_MISSING ? KAP_FLOAT : g->type);
    compute_and_emit(n, s, g, kg);
}

void kap_reduce_end(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct kap_reduce_state *s = state;
    struct kap_reduce_group *g = gs;
    if (s->reducer->is_transform) {
        kap_emit_end(n, b);
        return;
    }
    if (!g->has_batch_points && !s->reducer->has_empty_result)
        return;
    if (g->type == KAP_MISSING) {
        emit_empty(n, s, g, b->group);
        return;
    }
    compute_and_emit(n, s, g, b->group);
}

/* Begins a batch that is processed as a whole column. Returns false, without any change, if the column's type or a NaN
 * requires processing point by point. */
static bool begin_column(const struct kap_reduce_state *s, struct kap_reduce_group *g, const struct kap_batch_begin *b,
                         const struct kap_reduce_column *col)
{
    if (col->type == KAP_MISSING || !(s->reducer->column_accepts & KAP_ACCEPT(col->type)) ||
        (kap_ring_has_nan(col->ring) && !s->reducer->ignores_values))
        return false;
    start_group(g, b->name, b->time_ns);
    reset_group(g, b->time_ns);
    if (g->selection)
        kap_ring_done(&g->selection->ring);
    if (s->reducer->has_typed_zero) { /* The type is kept for an empty batch that may follow, also across a snapshot. */
        g->type = col->type;
        s->reducer->reset(g->acc, s->cfg, col->type);
    }
    return true;
}

bool kap_reduce_batch_ring(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b,
                           const struct kap_ring *ring, int in)
{
    struct kap_reduce_state *s = state;
    struct kap_reduce_group *g = gs;
    const struct kap_reduce_column col = { ring, s->field, kap_ring_field_type(ring, s->field) };
    if ((!s->reducer->column && !s->reducer->pick_column) || !begin_column(s, g, b, &col))
        return false;
    s->results.n = 0;
    if (s->reducer->column) {
        s->reducer->column(g->acc, s->cfg, &col, &s->results);
        emit_results(n, s, g, b->group);
        return true;
    }
    size_t index;
    if (s->reducer->pick_column(g->acc, s->cfg, &col, &index))
        (void)emit_indexed(n, s, g, b->group, ring, index);
    return true;
}

bool kap_reduce_ring_value(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b,
                           const struct kap_ring *ring, struct kap_ring_value *ret)
{
    struct kap_reduce_state *s = state;
    struct kap_reduce_group *g = gs;
    const struct kap_reduce_column col = { ring, s->field, kap_ring_field_type(ring, s->field) };
    if (!s->reducer->column || kap_node_graph(n)->edge != KAP_EDGE_STREAM || !begin_column(s, g, b, &col))
        return false;
    s->results.n = 0;
    s->reducer->column(g->acc, s->cfg, &col, &s->results);
    const struct kap_reduce_result *r = s->results.n == 1 ? &s->results.v[0]
                                                          : &(struct kap_reduce_result){ .v.type = KAP_MISSING };
    *ret = (struct kap_ring_value){ get_result_time(s, g, r->has_time, r->time_ns), g->name, s->as, r->v };
    return r->v.type == KAP_FLOAT || r->v.type == KAP_INT || r->v.type == KAP_MISSING;
}

static bool has_stream_input(const struct kap_node *n)
{
    return kap_node_graph(n)->parents[0]->edge == KAP_EDGE_STREAM;
}

/* Emits the pending result of a stream's group if `time_ns` is later than its points, as no more of them can follow. */
static void advance_time(struct kap_node *n, void *state, void *gs, struct kap_group *kg, int64_t time_ns)
{
    struct kap_reduce_state *s = state;
    struct kap_reduce_group *g = gs;
    if (s->reducer->is_transform || g->type == KAP_MISSING || time_ns <= g->time_ns)
        return;
    compute_and_emit(n, s, g, kg);
    reset_group(g, g->time_ns);
}

void kap_reduce_barrier(struct kap_node *n, void *state, void *gs, const struct kap_barrier *b, int in)
{
    if (has_stream_input(n))
        advance_time(n, state, gs, b->group, b->time_ns);
    kap_emit_barrier(n, b);
}

void kap_reduce_progress(struct kap_node *n, void *state, void *gs, const struct kap_progress *p, int in)
{
    const struct kap_reduce_state *s = state;
    const bool is_stream = has_stream_input(n);
    if (is_stream)
        kap_progress_groups(n, state, gs, p, advance_time);
    /* Progress is withheld if results of batches keep their points' times, which may be older than the batch. */
    if (is_stream || !s->cfg->point_times)
        kap_emit_progress(n, p);
}

void kap_reduce_save(struct kap_node *n, void *state, void *gs, struct kap_group *kg, struct kap_buf *out)
{
    const struct kap_reduce_state *s = state;
    const struct kap_reduce_group *g = gs;
    if (!kg || !g->is_started)
        return;
    struct kap_snap w = kap_snap_writer(out, SNAPSHOT_VERSION);
    kap_snap_sym(&w, g->name);
    kap_snap_i64(&w, g->time_ns);
    kap_snap_u64(&w, g->type);
    if (g->type == KAP_MISSING)
        return;
    s->reducer->save(g->acc, &w);
    static const struct kap_reduce_selection none;
    const struct kap_reduce_selection *selection = g->selection ? g->selection : &none;
    kap_ring_save(&selection->ring, &w);
    kap_snap_u64(&w, selection->chosen_tags != NULL);
    if (!selection->chosen_tags)
        return;
    const struct kap_point p = {
        .time_ns = selection->chosen_ns,
        .name = g->name,
        .tags = selection->chosen_tags,
        .group = kg,
        .fields = selection->chosen.v,
        .nfields = selection->chosen.n,
    };
    kap_snap_point(&w, &p);
}

enum kap_status kap_reduce_load(struct kap_node *n, void *state, void *gs, struct kap_group *kg, struct kap_str data,
                                struct kap_error *err)
{
    struct kap_reduce_state *s = state;
    struct kap_reduce_group *g = gs;
    if (!kg || !data.n)
        return KAP_OK;
    struct kap_snap r;
    KAP_TRY(kap_snap_reader_since(&r, data, 1, SNAPSHOT_VERSION, err));
    g->name = kap_snap_get_sym(&r);
    g->time_ns = kap_snap_get_i64(&r);
    const uint64_t type = kap_snap_get_u64(&r);
    g->is_started = g->name != NULL;
    if (r.bad || type > KAP_BOOL || (type != KAP_MISSING && !(s->reducer->accepts & KAP_ACCEPT(type))))
        return kap_fail(err, KAP_EINVAL, "snapshot of %s is damaged", s->reducer->name);
    g->type = (enum kap_type)type;
    if (g->type == KAP_MISSING)
        return kap_snap_end(&r, err);
    s->reducer->reset(g->acc, s->cfg, g->type);
    s->reducer->load(g->acc, &r);
    kap_ring_load(&get_selection(g)->ring, &r, &s->keep);
    if (kap_snap_get_u64(&r)) {
        struct kap_point *p = kap_snap_get_point(&r, kap_node_groups(n));
        if (p)
            store_chosen_point(get_selection(g), p);
        kap_point_free(kap_node_groups(n), p);
    }
    if (!s->reducer->is_selector)
        free_selection(KAP_STEAL(g->selection));
    return kap_snap_end(&r, err);
}

void kap_reduce_needed_columns(const struct kap_graph_node *node, struct kap_columns *c)
{
    const struct kap_reduce_config *cfg = node->config;
    if (cfg->reducer->is_selector)
        kap_columns_pass(node, c, kap_sym(cfg->as));
    kap_columns_add(c, kap_sym(cfg->field));
    for (size_t i = 0; i < cfg->fields_and_tags.n; i++)
        kap_columns_add(c, kap_sym(cfg->fields_and_tags.v[i]));
    c->tags |= cfg->reducer->reads_tags;
}

void kap_reduce_note_selector(const struct kap_graph_node *window, struct kap_columns *c)
{
    const struct kap_graph_node *child = window->nchildren == 1 ? window->children[0] : NULL;
    if (!child || !child->type->run || child->type->run->needed_columns != kap_reduce_needed_columns)
        return;
    const struct kap_reduce_config *cfg = child->config;
    if (cfg->reducer->is_selector && c->all) {
        c->selected = kap_sym(cfg->field);
        c->rank = cfg->reducer->rank;
    }
}

void kap_reduce_note_fold(const struct kap_graph_node *window, struct kap_columns *c)
{
    enum kap_fold fold = KAP_FOLD_NONE;
    const struct kap_sym *field = NULL;
    for (size_t i = 0; i < window->nchildren; i++) {
        const struct kap_graph_node *child = window->children[i];
        if (!child->type->run || child->type->run->open != kap_reduce_open)
            return;
        const struct kap_reduce_config *cfg = child->config;
        if (cfg->reducer->fold == KAP_FOLD_NONE || (cfg->reducer->is_selector && window->nchildren > 1) ||
            (field && field != kap_sym(cfg->field)))
            return;
        field = kap_sym(cfg->field);
        fold = fold == KAP_FOLD_SUM ? fold : cfg->reducer->fold;
    }
    c->fold = fold;
    c->folded = field;
}

/* Only a stream needs past data, because each batch begins with a new accumulator. */
void kap_reduce_lookback(const struct kap_graph_node *node, struct kap_node_lookback *ret)
{
    const struct kap_reduce_config *cfg = node->config;
    if (cfg->reducer->lookback && node->parents[0]->edge == KAP_EDGE_STREAM)
        cfg->reducer->lookback(cfg, ret);
}

int64_t kap_reduce_latest(const void *state, const void *gs)
{
    const struct kap_reducer *r = ((const struct kap_reduce_state *)state)->reducer;
    const struct kap_reduce_group *g = gs;
    return r->latest_ns && g->type != KAP_MISSING ? r->latest_ns(g->acc) : INT64_MIN;
}

void kap_reduce_init(void *config, const struct kap_reducer *r)
{
    struct kap_reduce_config *c = config;
    c->reducer = r;
    c->as = kap_str(r->name);
}

enum kap_status kap_reduce_args_n(struct kap_reduce_config *c, struct kap_arena *arena, const struct kap_arg *args,
                                  size_t nargs, size_t n, struct kap_error *err)
{
    KAP_TRY(kap_arg_check(args, nargs, 0, KAP_STRING, c->reducer->name, err));
    if (nargs != n)
        return kap_fail(err, KAP_EINVAL, "%s expects %zu argument%s, got %zu", c->reducer->name, n, n == 1 ? "" : "s",
                        nargs);
    c->field = kap_arena_str(arena, args[0].value.s);
    return KAP_OK;
}

enum kap_status kap_reduce_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    return kap_reduce_args_n(config, arena, args, nargs, 1, err);
}

const struct kap_prop kap_reduce_props[] = {
    KAP_PROP_AT(STRING, struct kap_reduce_config, as, "as", NULL, "The name of the resulting field."),
    KAP_PROP_AT(FLAG, struct kap_reduce_config, point_times, "usePointTimes", NULL,
                "A selector, such as max, gives the chosen point's time instead of the window's end."),
    { 0 },
};

void kap_samples_reset(void *samples, const struct kap_reduce_config *c, enum kap_type type)
{
    struct kap_samples *s = samples;
    s->n = 0;
    s->type = type;
}

enum kap_reduce_choice kap_samples_add(void *samples, const struct kap_reduce_config *c, struct kap_value v,
                                       const struct kap_point *p)
{
    struct kap_samples *s = samples;
    KAP_GROW(s->v, s->cap, s->n + 1);
    s->v[s->n].time_ns = p->time_ns;
    if (s->type == KAP_INT)
        s->v[s->n++].i = v.i;
    else
        s->v[s->n++].f = v.f;
    return KAP_REDUCE_PASS;
}

void kap_samples_fill(struct kap_samples *s, const struct kap_reduce_column *col)
{
    s->n = 0;
    s->type = col->type;
    KAP_GROW(s->v, s->cap, col->ring->n);
    for (struct kap_ring_span span = { 0 }; kap_ring_next_span(col->ring, col->key, &span);)
        for (uint32_t i = 0; i < span.n; i++)
            s->v[s->n++] = (struct kap_sample){ .time_ns = kap_ring_span_time(&span, i), .i = span.v[i].i };
}

void kap_samples_to_floats(void *samples)
{
    struct kap_samples *s = samples;
    s->type = KAP_FLOAT;
    for (size_t i = 0; i < s->n; i++)
        s->v[i].f = (double)s->v[i].i;
}

void kap_samples_done(void *samples)
{
    struct kap_samples *s = samples;
    kap_free(s->v);
    *s = (struct kap_samples){ 0 };
}

void kap_samples_save(const void *samples, struct kap_snap *w)
{
    const struct kap_samples *s = samples;
    kap_snap_u64(w, s->n);
    for (size_t i = 0; i < s->n; i++) {
        kap_snap_i64(w, s->v[i].time_ns);
        kap_snap_i64(w, s->v[i].i);
    }
}

void kap_samples_load(void *samples, struct kap_snap *r)
{
    struct kap_samples *s = samples;
    for (size_t left = kap_snap_get_count(r); left && !r->bad; left--) {
        KAP_GROW(s->v, s->cap, s->n + 1);
        s->v[s->n].time_ns = kap_snap_get_i64(r);
        s->v[s->n++].i = kap_snap_get_i64(r);
    }
}

double kap_sample_f(const struct kap_samples *s, size_t i)
{
    return s->type == KAP_INT ? (double)s->v[i].i : s->v[i].f;
}

static int compare_ints(const void *a, const void *b)
{
    const struct kap_sample *x = a, *y = b;
    return x->i < y->i ? -1 : x->i > y->i;
}

static int compare_floats(const void *a, const void *b)
{
    const struct kap_sample *x = a, *y = b;
    return x->f < y->f ? -1 : x->f > y->f;
}

void kap_samples_sort(struct kap_samples *s)
{
    kap_sort_stable(s->v, s->n, sizeof *s->v, s->type == KAP_INT ? compare_ints : compare_floats);
}
