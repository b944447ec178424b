/* Runs the node rule() of rule.h, an alerting rule of Prometheus. An *instance* is one label set that is pending or
 * firing. The node collects the series of a query's response, and updates the instances when the response is complete:
 *
 *   the label set is new                        it becomes pending
 *   it has been present for `for`               it fires
 *   it is pending and missing                   it is forgotten
 *   it fires, and is missing for keepFiringFor  it ends, and its group is deleted
 *
 * For a while after an outage of the queried server, and while its responses are partial, a series may be missing by
 * mistake. A firing instance then stays as it is. A pending one is *paused* from the outage until its series returns:
 * it is kept, but that time does not count toward `for`. */
#include "stream/nodes/prometheus_rule/rule.h"

#include "alerts/state/events/labels.h"
#include "alerts/state/lifecycle/heartbeats.h"
#include "base/memory/mem.h"
#include "base/time/gotime.h"
#include "stream/nodes/prometheus_rule/rule_texts.h"
#include "stream/nodes/sources/query_prom.h"
#include "stream/runtime/instance.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/util.h"

#include <math.h>

#define SNAPSHOT_VERSION 1
/* The most series that a response may have, unless the script sets limit(). */
enum { DEFAULT_LIMIT = 10000 };

/* The response that is being collected. */
struct response {
    /* An instance for each series, by alert ID. NULL until the first series. */
    struct kap_map *instances;
    /* The evaluation time of the query, and the number of samples so far. */
    int64_t time_ns, nsamples;
    /* An alert ID that two samples have produced, which is an error; or NULL. */
    char *duplicate_id;
    /* The state's `incomplete_until_ns` before this response. */
    int64_t was_incomplete_until_ns;
};

/* The state of the running node. */
struct state {
    const struct kap_rule_config *cfg;
    /* The parsed templates. NULL until needed, as most rules never get a series. */
    struct kap_rule_texts *texts;
    /* The pending and firing instances (struct kap_rule_instance), by alert ID. */
    struct kap_map *instances;
    struct response response;
    /* Time of the latest response that was applied; 0 if none since the task started. */
    int64_t evaluated_ns;
    /* Responses up to this time may lack series because of an outage; 0 if there was none. */
    int64_t incomplete_until_ns;
    /* Reused buffer for the fields of an emitted point. */
    struct kap_field_buf fields;
};

/* --- Alert instances --- */

/* Returns a new pending instance that takes ownership of the point. Its memory is charged to the node. */
static struct kap_rule_instance *new_instance(struct kap_node *n, struct kap_point *p, double value)
{
    struct kap_rule_instance *a = KAP_NEW(struct kap_rule_instance);
    *a = (struct kap_rule_instance){ .point = p, .value = value, .active_ns = p->time_ns, .updated_ns = p->time_ns };
    kap_node_charge(n, (int64_t)(sizeof *a + kap_point_bytes(p)));
    return a;
}

static void free_instance(struct kap_node *n, struct kap_rule_instance *a)
{
    if (!a)
        return;
    kap_node_charge(n, -(int64_t)(sizeof *a + kap_point_bytes(a->point)));
    kap_point_free(kap_node_groups(n), a->point);
    kap_free(a);
}

static void free_instances(struct kap_node *n, struct kap_map *instances)
{
    void *a;
    for (size_t i = 0; instances && kap_map_next(instances, &i, NULL, &a);)
        free_instance(n, a);
    kap_map_free(instances);
}

/* Returns the alert ID for these labels, allocated in the node's scratch arena. */
static struct kap_str make_id(struct kap_node *n, const struct state *s, const struct kap_tags *labels)
{
    KAP_AUTO_BUF struct kap_buf id = { 0 };
    kap_labels_write_id(s->cfg->name, labels, KAP_STR(""), &id);
    return kap_arena_str(kap_node_scratch(n), kap_buf_str(&id));
}

/* Returns an owned copy of `p`, of which only the time, tags and fields must be set. The copy has the rule's name as
 * its measurement, and is grouped by all its tags. */
static struct kap_point *make_instance_point(struct kap_node *n, const struct state *s, struct kap_point p)
{
    struct kap_dims dims = { .n = p.tags->n };
    dims.names = KAP_ARENA_ARRAY(kap_node_scratch(n), const struct kap_sym *, dims.n + 1);
    for (uint32_t i = 0; i < dims.n; i++)
        dims.names[i] = p.tags->v[i].key;
    p.db = p.rp = kap_sym_empty;
    p.name = kap_sym(s->cfg->name);
    p.group = kap_groups_get(kap_node_groups(n), &dims, p.name, p.tags);
    /* The group's own tag set is used, because nodes below cache by the address of the tags. */
    if (kap_tags_eq(p.tags, p.group->tags))
        p.tags = p.group->tags;
    struct kap_point *copy = kap_point_copy(&p);
    kap_group_unref(kap_node_groups(n), p.group);
    return copy;
}

/* Returns the time from which `for` counts if the instance's series is present at `time_ns`. A pause postpones it. */
static int64_t find_active_time(const struct kap_rule_instance *a, int64_t time_ns)
{
    int64_t paused_ns, active_ns;
    if (a->is_firing || !a->is_missing || a->missing_ns >= time_ns ||
        __builtin_sub_overflow(time_ns, a->missing_ns, &paused_ns) ||
        __builtin_add_overflow(a->active_ns, paused_ns, &active_ns))
        return a->active_ns;
    return active_ns;
}

static const struct kap_rule_texts *get_texts(const struct kap_node *n, struct state *s)
{
    if (!s->texts)
        s->texts = kap_rule_texts_new(kap_node_graph(n));
    return s->texts;
}

/* --- Collecting a response --- */

/* Discards what was collected, and starts an empty response for this evaluation time. */
static void begin_response(struct kap_node *n, struct state *s, int64_t time_ns)
{
    free_instances(n, s->response.instances);
    kap_free(s->response.duplicate_id);
    s->response = (struct response){ .time_ns = time_ns };
}

static int64_t get_limit(const struct state *s)
{
    return s->cfg->limit ? s->cfg->limit : DEFAULT_LIMIT;
}

/* Handles the beginning of a batch, which is one series. A different time means that a new response has begun. */
static void begin_series(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct state *s = state;
    if (b->time_ns != s->response.time_ns)
        begin_response(n, s, b->time_ns);
    if (!s->response.instances)
        s->response.instances = kap_map_new();
}

/* Expands the labels and annotations for a sample, and adds the instance to the response. Once the response has
 * exceeded the limit or has a duplicate, samples are only counted. */
static void collect_sample(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct state *s = state;
    struct response *r = &s->response;
    if (++r->nsamples > get_limit(s) || r->duplicate_id)
        return;
    const struct kap_value *v = kap_point_field(p, kap_sym_c("value"));
    const double value = v && v->type == KAP_FLOAT ? v->f : v && v->type == KAP_INT ? (double)v->i : (double)NAN;
    struct kap_arena *scratch = kap_node_scratch(n);
    struct kap_rule_data data = kap_rule_texts_make_data(get_texts(n, s), p, value, scratch);
    struct kap_point alert = { .time_ns = r->time_ns,
                               .tags = kap_rule_texts_expand_labels(s->texts, p->tags, &data, scratch) };
    const struct kap_str id = make_id(n, s, alert.tags);
    const struct kap_rule_instance *old = kap_map_get(s->instances, id);
    data.active_ns = old ? KAP_MIN(r->time_ns, find_active_time(old, r->time_ns)) : r->time_ns;
    data.alert_id = (int64_t)(kap_str_hash(id) >> 1);
    kap_rule_texts_expand_annotations(s->texts, &data, scratch, &alert);
    if (kap_map_get(r->instances, id))
        r->duplicate_id = kap_strndup(id.p, id.n);
    else
        (void)kap_map_put(r->instances, id, new_instance(n, make_instance_point(n, s, alert), value));
    kap_tags_unref(alert.tags);
}

/* This callback and delete_series() do nothing, so that the input's batches and group deletions are not passed on. */
static void end_series(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
}

static bool delete_series(struct kap_node *n, void *state, void *gs, struct kap_group *g, int in)
{
    return true;
}

/* --- Alerts that are already open when the task starts ---
 *
 * The server's alert table may have open alerts that the node's state lacks, because the task was disabled, or the
 * server crashed before a checkpoint. These fire without waiting for `for` again, and end if their series is missing.
 * An alert that Prometheus or another task has opened is adopted only if the response has its series. */

/* Builds an instance from the event of an open alert. It counts as active since `for` before the alert began. */
static struct kap_rule_instance *restore_instance(struct kap_node *n, struct state *s, const struct kap_event *ev)
{
    struct kap_field *fields = KAP_ARENA_ARRAY(kap_node_scratch(n), struct kap_field, ev->nfields + 1);
    struct kap_point p = { .time_ns = ev->time_ns, .tags = ev->tags, .fields = fields };
    for (size_t i = 0; i < ev->nfields; i++)
        if (ev->fields[i].v.type == KAP_STRING && !kap_str_is(kap_sym_str(ev->fields[i].key), KAP_RULE_LINK))
            fields[p.nfields++] = ev->fields[i];
    struct kap_rule_instance *a = new_instance(n, make_instance_point(n, s, p), NAN);
    if (__builtin_sub_overflow(ev->time_ns - ev->duration_ns, s->cfg->for_ns, &a->active_ns))
        a->active_ns = ev->time_ns;
    return a;
}

/* Marks the instance of an open alert as firing, and creates it if necessary. `is_own` is true if this task has raised
 * the alert. */
static void adopt_alert(void *node, const struct kap_event *ev, bool is_own)
{
    struct kap_node *n = node;
    struct state *s = n->state;
    const struct kap_str id = make_id(n, s, ev->tags);
    const bool is_present = s->response.instances && kap_map_get(s->response.instances, id);
    const int64_t since_ns = ev->time_ns - ev->duration_ns;
    /* An own alert that began after this response is skipped: a replica that is ahead has opened it at a later
     * evaluation. */
    if (is_own ? since_ns > s->response.time_ns : !is_present)
        return;
    struct kap_rule_instance *a = kap_map_get(s->instances, id);
    if (!a) {
        a = restore_instance(n, s, ev);
        (void)kap_map_put(s->instances, id, a);
    }
    n->instance->needs_checkpoint |= !a->is_firing;
    a->is_firing = true;
}

/* --- Applying a response --- */

/* Emits the point of an instance, with the time of the response. `is_firing` is false in the point that ends the
 * alert. */
static void emit_instance(struct kap_node *n, struct state *s, const struct kap_rule_instance *a, bool is_firing)
{
    const struct kap_str link = kap_rule_texts_get_link(get_texts(n, s));
    struct kap_point p = *a->point;
    kap_field_buf_copy(&s->fields, p.fields, p.nfields);
    if (link.n && !kap_point_field(&p, kap_sym_c(KAP_RULE_LINK)))
        kap_field_buf_set(&s->fields, kap_sym_c(KAP_RULE_LINK), kap_value_s(link));
    kap_field_buf_set(&s->fields, kap_sym_c(KAP_RULE_VALUE), kap_value_f(a->value));
    kap_field_buf_set(&s->fields, kap_sym_c(KAP_RULE_UPDATED), kap_value_i(a->updated_ns));
    kap_field_buf_set(&s->fields, kap_sym_c(KAP_RULE_FIRING), kap_value_b(is_firing));
    p.time_ns = s->response.time_ns;
    p.fields = s->fields.v;
    p.nfields = (uint32_t)s->fields.n;
    kap_emit_point(n, &p);
}

/* Returns whether at least `ns` lie between `since_ns` and `time_ns`. */
static bool has_lasted(int64_t since_ns, int64_t time_ns, int64_t ns)
{
    return (uint64_t)time_ns - (uint64_t)since_ns >= (uint64_t)ns;
}

static bool may_be_incomplete(const struct state *s, int64_t time_ns)
{
    return s->incomplete_until_ns && time_ns <= s->incomplete_until_ns;
}

/* Stops the `for` of a pending instance at `time_ns`, unless it is paused already. */
static void pause_instance(struct kap_node *n, struct kap_rule_instance *a, int64_t time_ns)
{
    if (a->is_firing || a->is_missing)
        return;
    a->is_missing = true;
    a->missing_ns = time_ns;
    n->instance->needs_checkpoint = true;
}

/* Pauses the pending instances from the first evaluation that an outage has prevented. */
static void pause_for_outage(struct kap_node *n, const struct state *s)
{
    const int64_t interval_ns = kap_query_prom_get_interval(kap_node_graph(n)->parents[0]);
    void *instance;
    for (size_t i = 0; kap_map_next(s->instances, &i, NULL, &instance);) {
        struct kap_rule_instance *a = instance;
        const int64_t seen_ns = a->point->time_ns;
        if (seen_ns < s->response.time_ns && has_lasted(seen_ns + 1, s->response.time_ns, interval_ns))
            pause_instance(n, a, seen_ns + interval_ns);
    }
}

/* Updates an instance whose series the response lacks, and emits its point if it was firing. Returns false if the
 * instance has ended; the caller then frees it. Nothing is emitted while responses may be incomplete. */
static bool update_missing_instance(struct kap_node *n, struct state *s, struct kap_rule_instance *a)
{
    const int64_t time_ns = s->response.time_ns;
    /* If the previous response had the series in spite of the store's trouble, that trouble does not explain why it is
     * gone. Pausing such an instance would add up separate spikes until they satisfy `for`. */
    const bool has_ceased = !a->is_firing && !a->is_missing && a->point->time_ns <= s->response.was_incomplete_until_ns;
    if (may_be_incomplete(s, time_ns) && !has_ceased) {
        pause_instance(n, a, time_ns);
        return true;
    }
    /* The minimum is taken because the clock may have been set back. */
    a->missing_ns = a->is_missing ? KAP_MIN(a->missing_ns, time_ns) : time_ns;
    const bool is_kept = a->is_firing && !has_lasted(a->missing_ns, time_ns, s->cfg->keep_firing_ns);
    n->instance->needs_checkpoint |= !a->is_missing || !is_kept;
    a->is_missing = true;
    if (a->is_firing)
        emit_instance(n, s, a, is_kept);
    if (a->is_firing && !is_kept)
        kap_emit_delete_group(n, a->point->group);
    return is_kept;
}

static bool have_equal_annotations(const struct kap_point *a, const struct kap_point *b)
{
    for (uint32_t i = 0; i < a->nfields; i++) {
        const struct kap_value *v = kap_point_field(b, a->fields[i].key);
        if (!v || !kap_str_eq(v->s, a->fields[i].v.s))
            return false;
    }
    return a->nfields == b->nfields;
}

/* Updates the instance `a`, which comes from the response and replaces `old` (NULL if it is new). Emits its point if it
 * fires. */
static void update_present_instance(struct kap_node *n, struct state *s, struct kap_rule_instance *a,
                                    const struct kap_rule_instance *old)
{
    if (old)
        a->active_ns = KAP_MIN(a->active_ns, find_active_time(old, s->response.time_ns));
    if (old && have_equal_annotations(a->point, old->point))
        a->updated_ns = old->updated_ns;
    a->is_firing = (old && old->is_firing) || has_lasted(a->active_ns, s->response.time_ns, s->cfg->for_ns);
    n->instance->needs_checkpoint |= !old || old->is_missing || old->is_firing != a->is_firing;
    if (a->is_firing)
        emit_instance(n, s, a, true);
}

/* Reports an evaluation with firing alerts to the alert table, where it pings the heartbeats that match them. */
static void report_firing(struct kap_node *n, const struct state *s)
{
    const struct kap_services *sv = kap_node_services(n);
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    if (!sv->alert_command || kap_node_is_recovering(n))
        return;
    kap_command_firing_rule(&(struct kap_firing_rule){ kap_node_task(n), s->cfg->name, s->response.time_ns }, &command);
    sv->alert_command(sv->ctx, kap_buf_str(&command));
}

/* Merges the complete response into the instances: first those that are missing, then those that are present. The first
 * response after a start also adopts the open alerts. */
static void apply_response(struct kap_node *n, struct state *s)
{
    const struct kap_services *sv = kap_node_services(n);
    struct kap_str id;
    void *a;
    bool is_firing = false;
    if (!s->evaluated_ns && sv->alert_each_open)
        sv->alert_each_open(sv->ctx, kap_node_task(n), s->cfg->name, adopt_alert, n);
    struct kap_map *present = KAP_STEAL(s->response.instances);
    for (size_t i = 0; kap_map_next(s->instances, &i, &id, &a);)
        if (!(present && kap_map_get(present, id)) && !update_missing_instance(n, s, a))
            free_instance(n, kap_map_del(s->instances, id));
    for (size_t i = 0; present && kap_map_next(present, &i, &id, &a);) {
        struct kap_rule_instance *old = kap_map_put(s->instances, id, a);
        update_present_instance(n, s, a, old);
        is_firing |= ((const struct kap_rule_instance *)a)->is_firing;
        free_instance(n, old);
    }
    kap_map_free(present);
    if (is_firing)
        report_firing(n, s);
    s->evaluated_ns = s->response.time_ns;
    kap_counter_add(&n->successes, 1);
    kap_node_set_cardinality(n, (int64_t)kap_map_len(s->instances));
}

/* Is called when all series of a successful response have arrived. Applies the response, unless it has a duplicate
 * alert or too many series, which is an error and changes no instance. */
static void end_response(struct kap_node *n, void *state, int64_t time_ns)
{
    struct state *s = state;
    if (time_ns != s->response.time_ns)
        begin_response(n, s, time_ns);
    if (time_ns < s->evaluated_ns) /* The clock was set back, so the stored end of the outage no longer applies. */
        s->incomplete_until_ns = 0;
    s->response.was_incomplete_until_ns = s->incomplete_until_ns;
    if (n->instance->incomplete_until_ns > s->incomplete_until_ns) {
        s->incomplete_until_ns = n->instance->incomplete_until_ns;
        n->instance->needs_checkpoint |= kap_map_len(s->instances) > 0;
        pause_for_outage(n, s);
    }
    if (s->response.duplicate_id)
        kap_node_error(n, NULL, "several samples give the same alert: %s", s->response.duplicate_id);
    else if (s->response.nsamples > get_limit(s))
        kap_node_error(n, NULL, "exceeded limit of %lld with %lld alerts", (long long)get_limit(s),
                       (long long)s->response.nsamples);
    else
        apply_response(n, s);
    begin_response(n, s, time_ns);
}

/* --- Snapshots --- */

static void save_rule(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_buf *out)
{
    const struct state *s = state;
    void *instance;
    if (kap_map_len(s->instances) == 0)
        return;
    struct kap_snap w = kap_snap_writer(out, SNAPSHOT_VERSION);
    kap_snap_i64(&w, s->incomplete_until_ns);
    kap_snap_u64(&w, kap_map_len(s->instances));
    for (size_t i = 0; kap_map_next(s->instances, &i, NULL, &instance);) {
        const struct kap_rule_instance *a = instance;
        kap_snap_point(&w, a->point);
        kap_snap_f64(&w, a->value);
        kap_snap_i64(&w, a->active_ns);
        kap_snap_i64(&w, a->updated_ns);
        kap_snap_i64(&w, a->missing_ns);
        kap_snap_byte(&w, a->is_firing);
        kap_snap_byte(&w, a->is_missing);
    }
}

static enum kap_status load_rule(struct kap_node *n, void *state, void *gs, struct kap_group *g, struct kap_str data,
                                 struct kap_error *err)
{
    struct state *s = state;
    struct kap_snap r;
    struct kap_point *p;
    KAP_TRY(kap_snap_reader(&r, data, SNAPSHOT_VERSION, err));
    s->incomplete_until_ns = kap_snap_get_i64(&r);
    for (size_t left = kap_snap_get_count(&r); left && (p = kap_snap_get_point(&r, kap_node_groups(n))); left--) {
        struct kap_rule_instance *a = new_instance(n, p, kap_snap_get_f64(&r));
        a->active_ns = kap_snap_get_i64(&r);
        a->updated_ns = kap_snap_get_i64(&r);
        a->missing_ns = kap_snap_get_i64(&r);
        a->is_firing = kap_snap_get_byte(&r) != 0;
        a->is_missing = kap_snap_get_byte(&r) != 0;
        for (uint32_t i = 0; i < p->nfields; i++)
            r.bad |= p->fields[i].v.type != KAP_STRING;
        free_instance(n, r.bad ? a : kap_map_put(s->instances, make_id(n, s, p->tags), a));
    }
    return kap_snap_end(&r, err);
}

/* --- Opening and closing the node --- */

static enum kap_status open_rule(struct kap_node *n, void *state, struct kap_error *err)
{
    *(struct state *)state = (struct state){ .cfg = kap_node_config(n), .instances = kap_map_new() };
    return KAP_OK;
}

static void close_rule(struct kap_node *n, void *state)
{
    struct state *s = state;
    begin_response(n, s, 0);
    free_instances(n, s->instances);
    kap_rule_texts_free(s->texts);
    kap_field_buf_done(&s->fields);
}

/* Reports that the state depends on the past `for` plus `keepFiringFor`, and that the node requests its own
 * checkpoints. */
static void get_lookback(const struct kap_graph_node *node, struct kap_node_lookback *ret)
{
    const struct kap_rule_config *c = node->config;
    ret->ns = c->for_ns + KAP_MIN(c->keep_firing_ns, INT64_MAX - c->for_ns);
    ret->requests_checkpoints = true;
}

int64_t kap_rule_visit_instances(const struct kap_node *n, void (*fn)(void *ctx, const struct kap_rule_instance *a),
                                 void *ctx)
{
    const struct state *s = n->state;
    void *a;
    for (size_t i = 0; kap_map_next(s->instances, &i, NULL, &a);)
        fn(ctx, a);
    return s->evaluated_ns;
}

void kap_rule_explain_delayed_end(const struct kap_node *n, const struct kap_tags *labels, struct kap_buf *out)
{
    const struct state *s = n->state;
    KAP_AUTO_BUF struct kap_buf id = { 0 };
    kap_labels_write_id(s->cfg->name, labels, KAP_STR(""), &id);
    const struct kap_rule_instance *a = kap_map_get(s->instances, kap_buf_str(&id));
    if (!a || !a->is_firing || a->point->time_ns >= s->evaluated_ns)
        return;
    if (!may_be_incomplete(s, s->evaluated_ns)) {
        kap_buf_adds(out, "the series is gone, but keep_firing_for has not passed");
        return;
    }
    kap_buf_adds(
        out,
        "the series is gone, but the store has failed or sent a partial response, and its settle-time lasts until ");
    kap_time_rfc3339nano(out, s->incomplete_until_ns / KAP_S * KAP_S);
}

const struct kap_node_run kap_rule_run = {
    .state_size = sizeof(struct state),
    .open = open_rule,
    .close = close_rule,
    .begin = begin_series,
    .batch_point = collect_sample,
    .end = end_series,
    .delete_group = delete_series,
    .end_response = end_response,
    .save = save_rule,
    .load = load_rule,
    .lookback = get_lookback,
    .wait_reason = "its alerts are pending",
};
