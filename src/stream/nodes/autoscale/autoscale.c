/* Runs the autoscale nodes, which autoscale.h explains. Points wait in a queue (stream/runtime/delayed_messages.h), and
 * are processed one at a time. A point may need two requests, which run in the background: one reads the number of
 * replicas of its resource if that is not known, and one sets the new number. */
#include "stream/nodes/autoscale/autoscale.h"

#include "base/containers/map.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "stream/runtime/delayed_messages.h"
#include "stream/runtime/snapshot.h"
#include "stream/runtime/util.h"

#define OUTDATED_NS KAP_MINUTE /* A point that has waited this long for earlier requests causes no change. */

enum direction { UP, DOWN, DIRECTIONS };

/* Indexes into `counters`. */
enum { INCREASES, DECREASES, COOLDOWN_DROPS };
static const char *const counters[] = { "increase_events", "decrease_events", "cooldown_drops", NULL };

/* What the node knows about one resource that it scales. */
struct resource {
    /* `copies` has been read or set by this member. The node assumes that no other program has changed it since. */
    bool is_count_known;
    /* The present number of replicas. */
    int64_t copies;
    /* By direction: there has been a change. */
    bool has_changed[DIRECTIONS];
    /* By direction: the time of the point that caused the latest change. */
    int64_t changed_ns[DIRECTIONS];
};

/* Node-wide state. */
struct state {
    /* The points that wait for a request. It must be the first member. */
    struct kap_delayed backlog;
    const struct kap_autoscale_config *cfg;
    struct kap_lambda *replicas;
    /* The interned `name_tag` and `current_field` of the configuration, or NULL if they are not set. */
    const struct kap_sym *name_tag, *current;
    /* The tags that emitted points get, or NULL for those that they do not get. */
    const struct kap_sym *to_namespace, *to_kind, *to_name;
    /* Maps the name of each resource to its struct resource. */
    struct kap_map *resources;
    /* Scratch buffer for the tags of an emitted point. */
    struct kap_tag_buf tags;
};

/* Group state: that of the replicas() expression. */
struct group {
    struct kap_lambda_state *replicas;
};

/* A background job that reads or sets the number of replicas of a resource. */
struct request {
    struct kap_node_job job;
    const struct kap_services *services;
    /* Owns the strings of `target`. */
    struct kap_arena *arena;
    struct kap_scale_target target;
    /* The request sets the number to `copies`. Otherwise it reads the number into `copies`. */
    bool is_change;
    int64_t copies;
    enum kap_status status;
    struct kap_error err;
};

static bool continue_point(struct kap_node *n, void *state, struct kap_delayed_message *m);

/* --- Opening and closing --- */

static void close_autoscale(struct kap_node *n, void *state)
{
    struct state *s = state;
    size_t i = 0;
    void *resource;
    while (s->resources && kap_map_next(s->resources, &i, NULL, &resource))
        kap_free(resource);
    kap_delayed_done(n, &s->backlog);
    kap_map_free(s->resources);
    kap_lambda_free(s->replicas);
    kap_tag_buf_done(&s->tags);
}

static const struct kap_sym *intern_or_null(struct kap_str name)
{
    return name.n ? kap_sym(name) : NULL;
}

static enum kap_status open_autoscale(struct kap_node *n, void *state, struct kap_error *err)
{
    struct state *s = state;
    const struct kap_services *services = kap_node_services(n);
    const struct kap_autoscale_config *c = s->cfg = kap_node_config(n);
    if (services->scale_check(services->ctx, c->target.service, c->target.cluster, err) != KAP_OK)
        return kap_wrap(err, "cannot use the %s node, could not create %s client", kap_node_graph(n)->type->name,
                        c->target.service);
    if (kap_lambda_new(c->replicas, NULL, &s->replicas, err) != KAP_OK)
        return kap_wrap(err, "invalid replicas expression");
    s->name_tag = intern_or_null(c->name_tag);
    s->current = intern_or_null(c->current_field);
    s->to_namespace = intern_or_null(c->to_namespace_tag);
    s->to_kind = intern_or_null(c->to_kind_tag);
    s->to_name = intern_or_null(c->to_name_tag.n || c->target.kind.n ? c->to_name_tag : c->name_tag);
    s->resources = kap_map_new();
    KAP_AUTO_FREE char *destination = kap_asprintf("%s %.*s", c->target.service, KAP_STR_ARG(c->target.cluster));
    s->backlog = (struct kap_delayed){ .finish = continue_point,
                                       .jobs = kap_jobs_new(n, kap_str_trim(kap_str(destination))) };
    return KAP_OK;
}

static void group_open(struct kap_node *n, void *state, void *gs, struct kap_group *kg)
{
    ((struct group *)gs)->replicas = kap_lambda_state_new(((struct state *)state)->replicas);
}

static void group_close(struct kap_node *n, void *state, void *gs, struct kap_group *kg)
{
    kap_lambda_state_free(((struct group *)gs)->replicas);
}

/* --- Resources --- */

/* Returns the resource with this name, and creates it if it is new. */
static struct resource *get_resource(struct state *s, struct kap_str name)
{
    struct resource *x = kap_map_get(s->resources, name);
    if (!x) {
        x = KAP_NEW(struct resource);
        kap_map_put(s->resources, name, x);
    }
    return x;
}

/* Returns the name of a resource for log and error messages, in the node's scratch arena. */
static const char *format_target(struct kap_node *n, const struct kap_scale_target *target)
{
    struct kap_buf b = { 0 };
    if (target->kind.n)
        kap_buf_addf(&b, "%.*s/%.*s/", KAP_STR_ARG(target->namespace), KAP_STR_ARG(target->kind));
    kap_buf_add(&b, target->name);
    const char *text = kap_arena_str(kap_node_scratch(n), kap_buf_str(&b)).p;
    kap_buf_done(&b);
    return text;
}

/* Determines the resource that a point is about. Fails if neither the script nor the point's tag gives a name. */
static enum kap_status find_target(const struct state *s, const struct kap_point *p, struct kap_scale_target *ret,
                                   struct kap_error *err)
{
    *ret = s->cfg->target;
    const struct kap_str *tag = s->name_tag ? kap_tags_get(p->tags, s->name_tag) : NULL;
    if (tag)
        ret->name = *tag;
    return ret->name.n ? KAP_OK : kap_fail(err, KAP_EINVAL, "could not determine the name of the resource");
}

/* --- The desired number of replicas --- */

static bool has_field_or_tag(const struct kap_point *p, const struct kap_sym *name)
{
    for (uint32_t i = 0; i < p->nfields; i++)
        if (p->fields[i].key == name)
            return true;
    return kap_tags_get(p->tags, name) != NULL;
}

/* Evaluates replicas() for a point, and limits the result to min() and max(). `copies` is the present number, which the
 * expression reads under the name of currentField() unless the point has a field or tag of that name. */
static enum kap_status compute_desired_count(struct kap_node *n, struct state *s, struct group *g,
                                             const struct kap_point *p, int64_t copies, int64_t *ret,
                                             struct kap_error *err)
{
    struct kap_lambda_env env = kap_lambda_env_point(p);
    const struct kap_field current = { .key = s->current, .v = kap_value_i(copies) };
    struct kap_value v;
    env.clock = kap_node_services(n)->clock;
    env.scratch = kap_node_scratch(n);
    if (s->current && !has_field_or_tag(p, s->current)) {
        env.extra_fields = &current;
        env.nextra_fields = 1;
    }
    KAP_TRY(kap_lambda_eval(s->replicas, g->replicas, &env, &v, err));
    if (v.type != KAP_INT)
        return kap_fail(err, KAP_EINVAL, "TypeGuard: expression returned unexpected type %s, expected int",
                        kap_type_name(v.type));
    *ret = KAP_MAX(s->cfg->max > 0 ? KAP_MIN(v.i, s->cfg->max) : v.i, s->cfg->min);
    return KAP_OK;
}

static bool is_in_cooldown(const struct state *s, const struct resource *x, enum direction to, int64_t time_ns)
{
    const int64_t cooldown_ns = to == UP ? s->cfg->increase_cooldown_ns : s->cfg->decrease_cooldown_ns;
    return x->has_changed[to] && time_ns < x->changed_ns[to] + cooldown_ns;
}

/* --- Requests --- */

/* Makes the request, on a background thread. */
static bool send_request(struct kap_node_job *job, const _Atomic bool *cancel)
{
    struct request *r = (struct request *)(void *)job;
    r->status = r->is_change ? r->services->scale_set(r->services->ctx, &r->target, r->copies, &r->err)
                             : r->services->scale_get(r->services->ctx, &r->target, &r->copies, &r->err);
    return true;
}

static void free_request(struct kap_node_job *job)
{
    kap_arena_free(((struct request *)(void *)job)->arena);
    kap_free(job);
}

/* Starts a job that sets the number of replicas to *copies, or reads that number if `copies` is NULL. */
static struct kap_node_job *start_request(struct kap_node *n, struct state *s, const struct kap_scale_target *target,
                                          const int64_t *copies)
{
    struct request *r = KAP_NEW(struct request);
    struct kap_arena *a = kap_arena_new_small();
    *r = (struct request){ .job = { send_request, free_request },
                           .services = kap_node_services(n),
                           .arena = a,
                           .target = { target->service, kap_arena_str(a, target->cluster),
                                       kap_arena_str(a, target->namespace), kap_arena_str(a, target->kind),
                                       kap_arena_str(a, target->name) },
                           .is_change = copies != NULL,
                           .copies = copies ? *copies : 0 };
    kap_jobs_add(s->backlog.jobs, &r->job);
    return &r->job;
}

/* --- Processing points --- */

static void add_tag(struct kap_tag_buf *b, const struct kap_sym *key, struct kap_str value)
{
    if (key)
        kap_tag_buf_set(b, key, value);
}

/* Emits the point that reports a change from `before` to `now` replicas. */
static void emit_change(struct kap_node *n, struct state *s, const struct kap_point *p,
                        const struct kap_scale_target *target, int64_t before, int64_t now)
{
    struct kap_field fields[] = { { .key = kap_sym_c("new"), .v = kap_value_i(now) },
                                  { .key = kap_sym_c("old"), .v = kap_value_i(before) } };
    s->tags.n = 0;
    for (uint32_t i = 0; i < p->group->dims->n; i++) {
        const struct kap_str *v = kap_tags_get(p->tags, p->group->dims->names[i]);
        kap_tag_buf_set(&s->tags, p->group->dims->names[i], v ? *v : KAP_STR(""));
    }
    add_tag(&s->tags, s->to_namespace, target->namespace);
    add_tag(&s->tags, s->to_kind, target->kind);
    add_tag(&s->tags, s->to_name, target->name);
    const struct kap_tags *tags = kap_tag_buf_tags(&s->tags);
    struct kap_group *group = kap_regroup(n, p->group, p->name, tags);
    const struct kap_point q = { .time_ns = p->time_ns,
                                 .db = kap_sym_empty,
                                 .rp = kap_sym_empty,
                                 .name = p->name,
                                 .tags = tags,
                                 .group = group,
                                 .nfields = KAP_COUNT(fields),
                                 .fields = fields };
    kap_emit_point(n, &q);
    kap_group_unref(kap_node_groups(n), group);
    kap_tags_unref(tags);
}

/* Returns true if this member is the one that scales, among those that run the task. */
static bool is_scaling_member(struct kap_node *n)
{
    const struct kap_services *services = kap_node_services(n);
    return !services->is_responsible || services->is_responsible(services->ctx, kap_node_task(n));
}

/* Decides whether the point changes the number of replicas. Sets `m->job` if a request is needed to read or set the
 * number. Members that do not scale evaluate the expression too, but ignore the result. */
static enum kap_status scale_for_point(struct kap_node *n, struct state *s, struct kap_delayed_message *m,
                                       struct kap_error *err)
{
    const struct kap_point *p = m->point;
    struct kap_scale_target target;
    int64_t copies = 0;
    KAP_TRY(find_target(s, p, &target, err));
    struct resource *x = get_resource(s, target.name);
    const bool is_responsible = is_scaling_member(n);
    if (is_responsible && !x->is_count_known) {
        m->job = start_request(n, s, &target, NULL);
        return KAP_OK;
    }
    x->is_count_known = is_responsible;
    if (compute_desired_count(n, s, kap_node_group_state(n, p->group), p, x->copies, &copies, err) != KAP_OK)
        return kap_wrap(err, "failed to evaluate the replicas expression");
    if (!is_responsible || copies == x->copies)
        return KAP_OK;
    if (is_in_cooldown(s, x, copies > x->copies ? UP : DOWN, p->time_ns)) {
        kap_node_count(n, COOLDOWN_DROPS, 1);
        return KAP_OK;
    }
    kap_log(KAP_LOG_INFO, "kapacitor", "setting replicas", kap_kv_n("task", kap_node_task(n)),
            kap_kv_s("resource", format_target(n, &target)), kap_kv_i("old", x->copies), kap_kv_i("new", copies));
    m->job = start_request(n, s, &target, &copies);
    return KAP_OK;
}

/* Handles a finished request. After a read it decides on the point again. After a change it begins the cooldown and
 * emits a point. */
static enum kap_status handle_response(struct kap_node *n, struct state *s, const struct request *r,
                                       struct kap_delayed_message *m, struct kap_error *err)
{
    kap_delayed_report_result(&s->backlog, r->status == KAP_OK ? NULL : r->err.msg);
    if (r->status != KAP_OK)
        return kap_fail(err, r->status, "%s for \"%s\": %s",
                        r->is_change ? "failed to apply scaling event: failed to set new replica count"
                                     : "could not determine initial scale",
                        format_target(n, &r->target), r->err.msg);
    struct resource *x = get_resource(s, r->target.name);
    const int64_t before = x->copies;
    x->is_count_known = true;
    x->copies = r->copies;
    if (!r->is_change)
        return scale_for_point(n, s, m, err);
    const enum direction to = r->copies > before ? UP : DOWN;
    x->has_changed[to] = true;
    x->changed_ns[to] = m->point->time_ns;
    kap_node_count(n, to == UP ? INCREASES : DECREASES, 1);
    emit_change(n, s, m->point, &r->target, before, r->copies);
    return KAP_OK;
}

/* Does the next step for the oldest queued point. Returns true if the point is done, and false if it waits for a new
 * request. */
static bool continue_point(struct kap_node *n, void *state, struct kap_delayed_message *m)
{
    struct kap_node_job *done = KAP_STEAL(m->job);
    struct kap_error err;
    enum kap_status st;
    if (done)
        st = handle_response(n, state, (const struct request *)(const void *)done, m, &err);
    else if (kap_clock_mono(&kap_clock_system) - m->since_ns > OUTDATED_NS)
        st = kap_fail(&err, KAP_ETIMEOUT, "it has waited over a minute for earlier requests");
    else
        st = scale_for_point(n, state, m, &err);
    if (st != KAP_OK)
        kap_node_error(n, m->point->group, "error handling point: %s", err.msg);
    kap_jobs_release_job(done);
    return m->job == NULL;
}

static void on_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    kap_delayed_add_point(n, state, p);
}

/* These two empty callbacks keep the limits of a batch from being passed on, since the output is a stream. */
static void ignore_begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
}

static void ignore_end(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
}

/* --- Snapshots --- */

/* Saves a group's expression state, or the times of the latest changes, which nothing else knows. The numbers of
 * replicas are not saved, since they can be read again. */
static void save_state(struct kap_node *n, void *state, void *gs, struct kap_group *kg, struct kap_buf *out)
{
    const struct state *s = state;
    struct kap_snap w = kap_snap_writer(out, 1);
    size_t i = 0;
    struct kap_str name;
    void *v;
    if (kg) {
        kap_snap_lambda(&w, ((const struct group *)gs)->replicas);
        return;
    }
    kap_snap_u64(&w, kap_map_len(s->resources));
    while (kap_map_next(s->resources, &i, &name, &v)) {
        const struct resource *x = v;
        kap_snap_bytes(&w, name);
        for (int to = 0; to < DIRECTIONS; to++) {
            kap_snap_byte(&w, x->has_changed[to]);
            kap_snap_i64(&w, x->changed_ns[to]);
        }
    }
}

static enum kap_status load_state(struct kap_node *n, void *state, void *gs, struct kap_group *kg, struct kap_str data,
                                  struct kap_error *err)
{
    struct kap_snap r;
    if (!data.n)
        return KAP_OK;
    KAP_TRY(kap_snap_reader(&r, data, 1, err));
    if (kg) {
        KAP_TRY(kap_snap_get_lambda(&r, ((struct group *)gs)->replicas, err));
        return kap_snap_end(&r, err);
    }
    for (size_t left = kap_snap_get_count(&r); left && !r.bad; left--) {
        struct resource *x = get_resource(state, kap_snap_get_bytes(&r));
        for (int to = 0; to < DIRECTIONS; to++) {
            x->has_changed[to] = kap_snap_get_byte(&r) != 0;
            x->changed_ns[to] = kap_snap_get_i64(&r);
        }
    }
    return kap_snap_end(&r, err);
}

/* --- Node definition --- */

enum kap_status kap_autoscale_check(const struct kap_autoscale_config *c, const char *name, const char *tag,
                                    struct kap_error *err)
{
    if ((c->target.name.n != 0) == (c->name_tag.n != 0))
        return kap_fail(err, KAP_EINVAL, "must specify exactly one of %s or %s", name, tag);
    if (c->min < 1)
        return kap_fail(err, KAP_EINVAL, "min must be >= 1, got %lld", (long long)c->min);
    if (!c->replicas)
        return kap_fail(err, KAP_EINVAL, "must provide a replicas lambda expression");
    return KAP_OK;
}

const struct kap_node_run kap_autoscale_run = {
    .on_past = KAP_PAST_STOPS,
    .progress = kap_stop_progress,
    .drop_reason = "there are as many copies as are wanted, or another member sees to it",
    .counters = counters,
    .state_size = sizeof(struct state),
    .group_size = sizeof(struct group),
    .open = open_autoscale,
    .close = close_autoscale,
    .group_open = group_open,
    .group_close = group_close,
    .point = on_point,
    .begin = ignore_begin,
    .batch_point = on_point,
    .end = ignore_end,
    .barrier = kap_delayed_pass_barrier,
    .delete_group = kap_delayed_delete_group,
    .wake = kap_delayed_wake,
    .drain = kap_delayed_drain,
    .prepare_save = kap_delayed_prepare,
    .save = save_state,
    .load = load_state,
};
