/* The join node: merges the points or batches of several parents that have the same time and group into one. This file
 * has the node's definition and its callbacks (stream/runtime/node.h), and join_impl.h lists the other files.
 *
 * The messages of one time and group wait in a *set*, until each parent has contributed or has moved past that time. An
 * *inner* join drops an incomplete set, and an *outer* join, which has fill(), completes it with fill values. With
 * on(), messages first pass through join_on.c. */
#include "stream/nodes/join/join_impl.h"

#include "base/memory/small_alloc.h"
#include "stream/nodes/nodes.h"

/* Version 2 added whether each parent has or has deleted a group, version 3 the progress of each parent for all groups,
 * and version 4 the flag `is_in_set` of queued messages. */
enum { SNAPSHOT_VERSION = 4 };

static int compare_names(const void *a, const void *b)
{
    return kap_sym_cmp(*(const struct kap_sym *const *)a, *(const struct kap_sym *const *)b);
}

/* Interprets the argument of fill(). */
static enum kap_status open_fill(struct state *s, struct kap_error *err)
{
    const struct kap_value *f = &s->cfg->fill;
    if (f->type == KAP_INT || f->type == KAP_FLOAT) {
        s->fill = FILL_NUMBER;
        s->fill_value = *f;
    } else if (f->type == KAP_STRING && kap_str_is(f->s, "null")) {
        s->fill = FILL_NULL;
        s->fill_value = (struct kap_value){ .type = KAP_MISSING };
    } else if (f->type == KAP_STRING && !kap_str_is(f->s, "none")) {
        return kap_fail(err, KAP_EINVAL, "unexpected fill option %.*s", KAP_STR_ARG(f->s));
    }
    return KAP_OK;
}

static enum kap_status open_join(struct kap_node *n, void *state, struct kap_error *err)
{
    struct state *s = state;
    s->cfg = kap_node_config(n);
    KAP_TRY(open_fill(s, err));
    s->nparents = kap_node_graph(n)->nparents;
    s->stream_name = s->cfg->stream_name.n ? kap_sym(s->cfg->stream_name) : NULL;
    s->on_groups = kap_map_new();
    s->has_reported = KAP_ARRAY(bool, s->nparents);
    s->arriving = KAP_ARRAY(struct kap_batch, s->nparents);
    s->names = KAP_ARRAY(struct names, s->nparents);
    s->columns = s->fill == FILL_NONE ? NULL : join_columns_new(s->nparents);
    s->near = KAP_ARRAY(struct set *, s->nparents);
    s->progress_ns = KAP_ARRAY(int64_t, s->nparents);
    for (size_t i = 0; i < s->nparents; i++)
        s->progress_ns[i] = JOIN_NEVER;
    s->idle_ns = kap_parent_idle_limit_ns(kap_node_graph(n), s->cfg->idle_ns);
    s->rounded_ns = kap_time_round(0, s->cfg->tolerance_ns);
    s->on = KAP_ARRAY(const struct kap_sym *, s->cfg->on.n + 1);
    for (size_t i = 0; i < s->cfg->on.n; i++)
        s->on[i] = kap_sym(s->cfg->on.v[i]);
    qsort(s->on, s->cfg->on.n, sizeof *s->on, compare_names);
    return KAP_OK;
}

static void close_join(struct kap_node *n, void *state)
{
    struct state *s = state;
    void *o;
    for (size_t i = 0; kap_map_next(s->on_groups, &i, NULL, &o);)
        join_on_free(n, s, o);
    kap_map_free(s->on_groups);
    for (size_t i = 0; i < s->nparents; i++) {
        kap_batch_clear(kap_node_groups(n), &s->arriving[i]);
        kap_free(s->names[i].v);
    }
    kap_free(s->names);
    join_columns_free(n, s->columns);
    kap_free(s->near);
    kap_free(s->progress_ns);
    kap_free(s->arriving);
    kap_free(s->has_reported);
    kap_free(s->on);
    kap_field_buf_done(&s->fields);
}

static void group_open(struct kap_node *n, void *state, void *gs, struct kap_group *kg)
{
    struct state *s = state;
    struct group *g = gs;
    const size_t ntimes = s->cfg->tolerance_ns ? 2 * s->nparents : s->nparents, ncolumns = s->columns ? s->nparents : 0;
    s->ngroups++;
    g->latest_ns = kap_small_calloc(ntimes * sizeof *g->latest_ns + ncolumns * sizeof *g->columns + s->nparents);
    g->latest_exact_ns = s->cfg->tolerance_ns ? g->latest_ns + s->nparents : NULL;
    uint16_t *columns = (uint16_t *)(void *)(g->latest_ns + ntimes);
    g->columns = s->columns ? columns : NULL;
    g->stays = (uint8_t *)(columns + ncolumns);
    for (size_t i = 0; i < ntimes; i++)
        g->latest_ns[i] = JOIN_NEVER;
}

static void group_close(struct kap_node *n, void *state, void *gs, struct kap_group *kg)
{
    struct state *s = state;
    struct group *g = gs;
    while (g->first)
        join_set_pop(n, state, g);
    for (size_t i = 0; g->columns && i < s->nparents; i++)
        join_columns_release(n, s->columns, i, &g->columns[i]);
    s->ngroups--;
    join_trim_spare_sets(n, s);
    kap_small_free(g->latest_ns);
}

/* --- Processing messages --- */

/* Takes over a message from parent `in`, and passes it to the matching of on() or to its set. */
static void accept_message(struct kap_node *n, struct state *s, struct group *g, int in, struct kap_message m)
{
    g->stays[in] = KAP_GROUP_ACTIVE;
    if (s->cfg->on.n)
        join_on_match(n, s, (size_t)in, m);
    else
        join_collect(n, s, g, (size_t)in, kap_time_round(kap_message_time(&m), s->cfg->tolerance_ns), m);
}

/* Completes the oldest set with a point, which is all that it lacks, and emits the set. The point is only borrowed,
 * which saves a copy. */
static void complete_oldest_set(struct kap_node *n, struct state *s, struct group *g, const struct kap_point *p,
                                size_t in)
{
    struct set *set = g->first;
    set->v[in] = (struct kap_message){ .kind = KAP_MESSAGE_POINT, .point = (struct kap_point *)(uintptr_t)p };
    set->first = KAP_MIN(set->first, in);
    set->size++;
    join_set_emit(n, s, g, set);
    set->v[in].kind = KAP_MESSAGE_NONE;
    join_set_pop(n, s, g);
    join_release_sets(n, s, g, false);
}

static void on_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct state *s = state;
    struct group *g = gs;
    if (s->cfg->on.n) {
        accept_message(n, s, g, in, kap_message_point(n, p));
        return;
    }
    const int64_t t_ns = join_round(s, p->time_ns);
    const struct set *set = g->first;
    g->stays[in] = KAP_GROUP_ACTIVE;
    if (set && set->time_ns == t_ns && set->size + 1 == s->nparents && set->v[in].kind == KAP_MESSAGE_NONE) {
        join_note_time(s, g, (size_t)in, p->time_ns);
        complete_oldest_set(n, s, g, p, (size_t)in);
    } else {
        join_collect(n, s, g, (size_t)in, t_ns, kap_message_point(n, p));
    }
}

static void on_batch_begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct state *s = state;
    kap_batch_clear(kap_node_groups(n), &s->arriving[in]);
    s->arriving[in].begin = *b;
}

static void on_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    kap_batch_add(&((struct state *)state)->arriving[in], p);
}

static void on_batch_end(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct state *s = state;
    kap_batch_sort(&s->arriving[in]);
    accept_message(n, s, gs, in, kap_message_batch(n, &s->arriving[in]));
}

/* Handles the progress of parent `src` in one group, to the rounded time `t_ns`. Emits the sets that no longer have to
 * wait. `g` may be NULL. */
static void advance_group(struct kap_node *n, struct state *s, struct group *g, const struct kap_progress *p,
                          size_t src, int64_t t_ns)
{
    if (s->cfg->on.n) {
        struct kap_group *on = join_on_get_group(n, s, p->group, p->group->dims->name);
        struct on_group *o = kap_map_get(s->on_groups, kap_strn((const char *)&on, sizeof on));
        if (o)
            join_on_advance(n, s, o, src, t_ns);
        kap_group_unref(kap_node_groups(n), on);
    }
    if (!g || g->latest_ns[src] >= t_ns)
        return;
    join_note_time(s, g, src, p->time_ns);
    join_release_sets(n, s, g, false);
}

/* Returns the time that all parents have reached in the group, apart from idle ones. It is no later than a set that
 * still waits for messages within the tolerance. Returns JOIN_NEVER if an inner join still waits for the first message
 * of a parent. `o` may be NULL. */
static int64_t compute_reached_time(const struct state *s, const struct group *g, const struct on_group *o)
{
    int64_t reached_ns = join_find_near_wait(s, g), idle_ns = JOIN_NEVER;
    if (__builtin_sub_overflow(join_find_latest_time(s, g), s->idle_ns, &idle_ns))
        idle_ns = JOIN_NEVER;
    for (size_t i = 0; i < s->nparents; i++) {
        int64_t head_ns = KAP_MAX(g->latest_ns[i], s->progress_ns[i]);
        if (o)
            head_ns = KAP_MAX(head_ns, o->latest_ns[i]);
        if (head_ns != JOIN_NEVER || s->fill != FILL_NONE)
            head_ns = KAP_MAX(head_ns, idle_ns);
        reached_ns = KAP_MIN(reached_ns, head_ns);
    }
    return reached_ns;
}

/* Advances the time of parent `in`. A barrier is emitted only if the time that all parents have reached has
 * advanced. */
static void on_barrier(struct kap_node *n, void *state, void *gs, const struct kap_barrier *b, int in)
{
    struct state *s = state;
    struct group *g = gs;
    struct kap_groups *groups = kap_node_groups(n);
    const int64_t t_ns = kap_time_round(b->time_ns, s->cfg->tolerance_ns);
    struct kap_group *on = s->cfg->on.n ? join_on_get_group(n, s, b->group, b->group->dims->name) : NULL;
    struct on_group *o = on ? kap_map_get(s->on_groups, kap_strn((const char *)&on, sizeof on)) : NULL;
    const int64_t before_ns = compute_reached_time(s, g, o);
    if (o)
        join_on_advance(n, s, o, (size_t)in, t_ns);
    join_note_time(s, g, (size_t)in, b->time_ns);
    join_release_sets(n, s, g, false);
    const int64_t now_ns = compute_reached_time(s, g, o);
    if (now_ns > before_ns && on != b->group) { /* With on(), a coarse group has no output, and so gets no barrier. */
        struct kap_group *below = kap_group_renamed(n, b->group, s->stream_name);
        kap_emit_barrier(n, &(struct kap_barrier){ KAP_MIN(now_ns, b->time_ns), below });
        kap_group_unref(groups, below);
    }
    if (on)
        kap_group_unref(groups, on);
}

/* Handles the progress of parent `src` in all groups, to the rounded time `t_ns`. Emits the sets that no longer have to
 * wait. */
static void advance_all_groups(struct kap_node *n, struct state *s, size_t src, int64_t t_ns)
{
    void *o;
    for (size_t i = 0; kap_map_next(s->on_groups, &i, NULL, &o);)
        join_on_drop_outdated(n, s, o, src);
    s->progress_ns[src] = t_ns;
    for (size_t i = 0; kap_map_next(s->on_groups, &i, NULL, &o);)
        join_on_advance(n, s, o, src, t_ns);
    void *v;
    struct kap_group *kg;
    for (uint32_t i = 0; kap_node_next_group(n, &i, &kg, &v);)
        if (((struct group *)v)->first)
            join_release_sets(n, s, kap_node_group_state(n, kg), false);
}

/* Advances the time of parent `in`, and reports to the children the time before which the join will emit nothing
 * more. */
static void on_progress(struct kap_node *n, void *state, void *gs, const struct kap_progress *p, int in)
{
    struct state *s = state;
    struct kap_progress out = *p;
    const int64_t t_ns = kap_time_round(p->time_ns, s->cfg->tolerance_ns);
    if (p->group)
        advance_group(n, s, gs, p, (size_t)in, t_ns);
    else if (s->progress_ns[in] < t_ns)
        advance_all_groups(n, s, (size_t)in, t_ns);
    if (!kap_node_progress_wanted(n))
        return;
    for (size_t i = 0; i < s->nparents; i++) {
        const int64_t head_ns = gs ? ((struct group *)gs)->latest_ns[i] : JOIN_NEVER;
        out.time_ns = KAP_MIN(out.time_ns, KAP_MAX(head_ns, s->progress_ns[i]));
    }
    if (out.time_ns == JOIN_NEVER)
        return;
    void *g;
    if (gs)
        out.time_ns = KAP_MIN(out.time_ns, join_find_near_wait(s, gs));
    for (uint32_t i = 0; !p->group && s->cfg->tolerance_ns && kap_node_next_group(n, &i, NULL, &g);)
        out.time_ns = KAP_MIN(out.time_ns, join_find_near_wait(s, g));
    if (p->group)
        out.group = kap_group_renamed(n, p->group, s->stream_name);
    kap_emit_progress(n, &out);
    kap_group_unref(kap_node_groups(n), out.group);
}

/* Handles the deletion of a group by parent `in`. The group stays until all its parents have deleted it, unless
 * deleteAll() is set. Then its waiting sets are emitted or dropped. */
static bool on_delete_group(struct kap_node *n, void *state, void *gs, struct kap_group *kg, int in)
{
    struct state *s = state;
    struct group *g = gs;
    if (g && !s->cfg->delete_all) {
        g->stays[in] = KAP_GROUP_ENDED;
        if (!kap_group_has_ended(n, g->stays, kg)) {
            g->latest_ns[in] = INT64_MAX; /* This parent is no longer waited for. */
            join_release_sets(n, s, g, false);
            return false;
        }
    }
    if (s->cfg->on.n)
        join_on_end_group(n, s, kg);
    if (g)
        join_release_sets(n, s, g, true);
    struct kap_group *below = kap_group_renamed(n, kg, s->stream_name);
    kap_emit_delete_group(n, below);
    kap_group_unref(kap_node_groups(n), below);
    return true;
}

/* Emits or drops all waiting sets once the input of every parent has ended. */
static void on_finish(struct kap_node *n, void *state, int in)
{
    struct state *s = state;
    if (++s->nfinished < s->nparents)
        return;
    void *g;
    for (uint32_t i = 0; kap_node_next_group(n, &i, NULL, &g);)
        join_release_sets(n, s, g, true);
}

/* --- Snapshots --- */

/* Returns the amount that is subtracted from the latest time of a parent in snapshots. That time is saved without
 * rounding, so that a restored join decides in the same way. The format stores all times that round to R in the range
 * (R - tolerance, R], and the shift moves them there. */
static int64_t get_snapshot_shift(const struct state *s)
{
    return s->cfg->tolerance_ns ? (s->cfg->tolerance_ns + 1) / 2 - 1 : 0;
}

/* Returns the latest time of a parent in the group, in the form that snapshots have. */
static int64_t encode_parent_time(const struct state *s, const struct group *g, size_t src)
{
    int64_t time_ns = g->latest_ns[src];
    if (g->latest_exact_ns && time_ns != JOIN_NEVER && time_ns != INT64_MAX &&
        __builtin_sub_overflow(g->latest_exact_ns[src], get_snapshot_shift(s), &time_ns))
        time_ns = g->latest_ns[src];
    return time_ns;
}

static void save_state(struct kap_node *n, void *state, void *gs, struct kap_group *kg, struct kap_buf *out)
{
    const struct state *s = state;
    struct kap_snap w = kap_snap_writer(out, SNAPSHOT_VERSION);
    kap_snap_u64(&w, s->nparents);
    if (!kg) {
        join_on_save(n, s, &w);
        return;
    }
    const struct group *g = gs;
    for (size_t i = 0; i < s->nparents; i++) {
        kap_snap_i64(&w, encode_parent_time(s, g, i));
        kap_snap_byte(&w, g->stays[i]);
    }
    size_t values = 0;
    for (const struct set *set = g->first; set; set = set->next)
        values += set->size;
    kap_snap_u64(&w, values);
    for (const struct set *set = g->first; set; set = set->next)
        for (size_t i = 0; i < s->nparents; i++)
            if (set->v[i].kind != KAP_MESSAGE_NONE) {
                kap_snap_i64(&w, (int64_t)i);
                kap_snap_byte(&w, false);
                kap_snap_message(&w, &set->v[i]);
            }
}

/* Restores the latest time of a parent from the result of encode_parent_time(). */
static void decode_parent_time(struct state *s, struct group *g, size_t src, int64_t time_ns)
{
    if (time_ns == JOIN_NEVER || time_ns == INT64_MAX ||
        __builtin_add_overflow(time_ns, get_snapshot_shift(s), &time_ns))
        g->latest_ns[src] = time_ns;
    else
        join_note_time(s, g, src, time_ns);
}

static enum kap_status load_state(struct kap_node *n, void *state, void *gs, struct kap_group *kg, struct kap_str data,
                                  struct kap_error *err)
{
    struct state *s = state;
    if (!data.n)
        return KAP_OK;
    struct kap_snap r;
    KAP_TRY(kap_snap_reader_since(&r, data, 1, SNAPSHOT_VERSION, err));
    if (kap_snap_get_u64(&r) != s->nparents)
        return kap_fail(err, KAP_EINVAL, "snapshot of a join with other parents");
    if (!kg) {
        join_on_load(n, s, &r);
        return kap_snap_end(&r, err);
    }
    struct group *g = gs;
    for (size_t i = 0; i < s->nparents; i++) {
        decode_parent_time(s, g, i, kap_snap_get_i64(&r));
        g->stays[i] = r.version > 1                   ? kap_snap_get_byte(&r)
                      : g->latest_ns[i] == JOIN_NEVER ? KAP_GROUP_UNSEEN
                                                      : KAP_GROUP_ACTIVE;
    }
    join_columns_load_group(n, s->columns, kg, g, g->stays);
    for (size_t i = 0; i < s->nparents; i++)
        g->stays[i] &= (1 << JOIN_STAY_BITS) - 1;
    struct queue values = { 0 };
    join_load_queue(&r, n, s, &values);
    for (size_t i = 0; i < values.n; i++) {
        const size_t src = (size_t)values.v[i].src;
        /* The temporary queue has counted these bytes, and join_set_put() counts them again. */
        s->buffered_bytes -= (int64_t)values.v[i].m.bytes;
        join_set_put(s, join_set_find(n, s, g, join_queued_time(s, &values.v[i]), src), src, values.v[i].m);
    }
    kap_free(values.v);
    return kap_snap_end(&r, err);
}

/* --- Node definition --- */

static void init_config(void *config)
{
    ((struct config *)config)->delimiter = KAP_STR(".");
}

static enum kap_status parse_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                  const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    return kap_link_nodes(node, args, nargs, err);
}

static enum kap_status set_fill(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                struct kap_error *err)
{
    struct config *c = config;
    if (nargs != 1 || args[0].kind != KAP_ARG_VALUE)
        return kap_fail(err, KAP_EINVAL, "fill expects 'null', 'none' or a number");
    c->fill = args[0].value;
    if (c->fill.type == KAP_STRING)
        c->fill.s = kap_arena_str(arena, c->fill.s);
    return KAP_OK;
}

static bool contains(struct kap_str s, struct kap_str part)
{
    return part.n == 0 || memmem(s.p, s.n, part.p, part.n) != NULL;
}

static enum kap_status check_config(const struct kap_graph_node *node, struct kap_error *err)
{
    const struct config *c = node->config;
    if (c->as.n == 0)
        return kap_fail(err, KAP_EINVAL, "a call to join.as() is required to specify the output stream prefixes.");
    if (c->as.n != node->nparents)
        return kap_fail(err, KAP_EINVAL,
                        "number of prefixes specified by join.as() must match the number of joined streams");
    for (size_t i = 0; i < c->as.n; i++) {
        if (c->as.v[i].n == 0)
            return kap_fail(err, KAP_EINVAL, "must provide a prefix name for the join node, see .as() property method");
        if (c->delimiter.n > 0 && contains(c->as.v[i], c->delimiter))
            return kap_fail(err, KAP_EINVAL,
                            "cannot use name %.*s as field prefix, it contains the delimiter \"%.*s\"\t",
                            KAP_STR_ARG(c->as.v[i]), KAP_STR_ARG(c->delimiter));
        for (size_t k = 0; k < i; k++)
            if (kap_str_eq(c->as.v[k], c->as.v[i]))
                return kap_fail(err, KAP_EINVAL, "cannot use the same prefix name see .as() property method");
    }
    return KAP_OK;
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(STRINGS, struct config, as, "as", NULL,
                "The prefixes of the fields, one for each parent in the order of the script. Required; they must "
                "differ and not contain the delimiter."),
    KAP_PROP_AT(STRINGS, struct config, on, "on", NULL,
                "The tags to join on, if one parent is grouped by more tags than the other. Each point of the parent "
                "with fewer tags is joined with those of all groups that it matches."),
    KAP_PROP_AT(STRING, struct config, stream_name, "streamName", NULL,
                "The measurement of the result; by default that of the first parent with a point."),
    KAP_PROP_AT(STRING, struct config, delimiter, "delimiter", NULL,
                "The text between prefix and field name; \".\" by default."),
    KAP_PROP_AT(DURATION, struct config, tolerance_ns, "tolerance", NULL,
                "Points whose times differ by less than this are joined; 0s by default. Points whose times round to "
                "the same multiple of it are joined first, then the remaining ones. The result has the rounded time."),
    KAP_PROP_AT(DURATION, struct config, idle_ns, "idle", NULL,
                "With fill(), a side without data is filled when the time of the other side is further ahead than "
                "this. The default is a minute, plus the intervals of windows and queries above. Without fill() the "
                "points of the other side wait in up to 64 MiB. Beyond that they are dropped and counted as errors."),
    { .kind = KAP_PROP_CALL,
      .name = "fill",
      .signature = "(value 'null', 'none' or number)",
      .set = set_fill,
      .doc = "The fields of a side that has no point, once all sides have passed that time. 'null' sets the fields "
             "that the side has sent before to null. A number replaces numeric fields, in their types, and others "
             "become null. A side that has not sent anything yet gets the field names of the other one. With 'none', "
             "the default, points without a match are dropped." },
    KAP_PROP_AT(BOOL, struct config, delete_all, "deleteAll", NULL,
                "Deletes a group when one side has deleted it; by default when all sides have."),
    { 0 },
};

static const struct kap_node_run run = {
    .wait_reason = "the other side has not come yet",
    .state_size = sizeof(struct state),
    .group_size = sizeof(struct group),
    .open = open_join,
    .close = close_join,
    .group_open = group_open,
    .group_close = group_close,
    .point = on_point,
    .begin = on_batch_begin,
    .batch_point = on_batch_point,
    .end = on_batch_end,
    .barrier = on_barrier,
    .progress = on_progress,
    .delete_group = on_delete_group,
    .finish = on_finish,
    .save = save_state,
    .load = load_state,
};

const struct kap_node_type kap_node_join = {
    .name = "join",
    .kind = "join",
    .doc = "Joins points of several nodes that have the same time and group.",
    .signature = "(nodes ...node)",
    .wants = KAP_EDGE_ANY,
    .provides = KAP_EDGE_SAME,
    .config_size = sizeof(struct config),
    .init = init_config,
    .args = parse_args,
    .props = props,
    .check = check_config,
    .run = &run,
};
