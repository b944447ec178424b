/* The influxDBOut node: writes its input to InfluxDB. It formats points as line protocol, collects them by database and
 * retention policy, and *submits* them to the server's InfluxDB writer, which sends and retries them in the background.
 * The callbacks are those of stream/runtime/node.h.
 *
 * A request is complete when it has buffer() points or flushInterval() has passed. If the writer stores what it gets
 * safely (`influxdb_keeps` of the services), the node submits the lines of a request in earlier parts too, so that a
 * crash does not lose them. */
#include "base/daemon/cell_identity.h"
#include "base/memory/mem.h"
#include "base/threads/completion.h"
#include "base/data/line.h"
#include "base/threads/lock.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/services.h"
#include "stream/runtime/util.h"

/* The properties of the node. The table `props` documents them. */
struct config {
    struct kap_str cluster, database, retention_policy, measurement, precision, consistency;
    struct kap_keyed_values tags;
    int64_t buffer, flush_interval_ns;
    bool create, has_cell_tags;
};

/* Indexes into `counters`. */
enum { POINTS_WRITTEN, WRITE_ERRORS };
static const char *const counters[] = { "points_written", "write_errors", NULL };

/* IDs of the timers that complete the requests, and that submit the parts of incomplete ones. */
enum { FLUSH_TIMER = 1, PART_TIMER };

/* Lines are submitted after this time even if their request is not complete. */
#define PART_DELAY_NS INT64_C(300000000)

/* Receives the results of writes. The writer reports them on another thread, possibly after the node was closed, so
 * this struct is reference-counted through `completion`. */
struct write_results {
    struct kap_completion completion;
    /* Guards the following fields. */
    kap_mutex lock;
    /* The node to wake, or NULL once it is closed. */
    struct kap_node *node;
    /* Written points and errors that are not added to the node's counters yet. */
    int64_t written, errors;
};

/* The request that is being collected for one database and retention policy. */
struct target {
    const struct kap_sym *db, *rp;
    /* The lines that are not submitted yet. */
    struct kap_buf lines;
    /* The number of these lines, and their earliest and latest times. */
    int64_t n, first_ns, last_ns;
    /* Number of points of the same request that were submitted in earlier parts. */
    int64_t submitted;
};

/* The key of a field, and where the point has that field. */
struct column {
    const struct kap_sym *key;
    uint32_t index; /* Index in the fields of the point. */
};

/* Node-wide state. */
struct state {
    const struct config *cfg;
    /* The database, retention policy and measurement to write to. NULL stands for that of each point. */
    const struct kap_sym *db, *rp, *name;
    /* The precision of written times. */
    int64_t unit_ns;
    struct target *targets;
    size_t ntargets, cap;
    /* Which of the two timers are set. */
    bool is_flush_timer_set, is_part_timer_set;
    /* No other replica of the task makes these lines. After a crash one member replays its input log. The others make
     * no lines until that member has saved its state and they have received it. */
    bool is_single;
    /* Scratch buffer for the tags of a point. */
    struct kap_tag_buf tags;
    /* The fields of the latest point, sorted by key. */
    struct kap_field_buf fields;
    /* The origin of each of these fields. */
    struct column *columns;
    size_t columns_cap;
    struct write_results *results;
};

/* --- Results of writes --- */

/* Records the result of a write, and wakes the node. It is called on the writer's thread. */
static void on_write_result(struct kap_completion *r, int64_t done, int64_t errors)
{
    struct write_results *results = (struct write_results *)(void *)r;
    kap_lock(&results->lock);
    results->written += done;
    results->errors += errors;
    if (results->node)
        kap_node_wake(results->node);
    kap_unlock(&results->lock);
}

static void free_results(struct kap_completion *r)
{
    struct write_results *results = (struct write_results *)(void *)r;
    kap_mutex_destroy(&results->lock);
    kap_free(results);
}

static struct write_results *new_results(struct kap_node *n)
{
    struct write_results *results = KAP_NEW(struct write_results);
    *results = (struct write_results){ .completion = { .refs = 1, .on_result = on_write_result, .free = free_results },
                                       .node = n };
    kap_mutex_init(&results->lock, "nodes/influxdb_out");
    return results;
}

/* Adds the reported results to the node's counters. */
static bool on_wake(struct kap_node *n, void *state)
{
    struct write_results *results = ((struct state *)state)->results;
    kap_lock(&results->lock);
    const int64_t written = results->written, errors = results->errors;
    results->written = results->errors = 0;
    kap_unlock(&results->lock);
    kap_node_count(n, POINTS_WRITTEN, written);
    kap_node_count(n, WRITE_ERRORS, errors);
    return false;
}

/* --- Opening, submitting and closing --- */

static const struct kap_sym *intern_or_null(struct kap_str s)
{
    return s.n ? kap_sym(s) : NULL;
}

static enum kap_status open_out(struct kap_node *n, void *state, struct kap_error *err)
{
    struct state *s = state;
    const struct kap_services *services = kap_node_services(n);
    const struct config *c = s->cfg = kap_node_config(n);
    if (!services->influxdb_write || !services->influxdb_create)
        return kap_fail(err, KAP_EINVAL, "no InfluxDB cluster configured cannot use the InfluxDBOutNode");
    if (services->influxdb_check && services->influxdb_check(services->ctx, c->cluster, err) != KAP_OK)
        return kap_wrap(err, "failed to get InfluxDB client");
    s->db = intern_or_null(c->database);
    s->rp = intern_or_null(c->retention_policy);
    s->name = intern_or_null(c->measurement);
    s->unit_ns = KAP_MAX(kap_line_precision(c->precision), 1); /* An unknown precision means nanoseconds. */
    s->results = new_results(n);
    struct kap_error create_err;
    if (c->create &&
        services->influxdb_create(services->ctx, c->cluster, c->database, c->retention_policy, &create_err) != KAP_OK)
        kap_node_error(n, NULL, "failed to create database: %s", create_err.msg);
    return KAP_OK;
}

/* Submits the target's lines to the writer. `more` says that further lines of the same request will follow. Otherwise
 * the request is completed, even if all its lines were submitted before. */
static void submit_lines(struct kap_node *n, struct state *s, struct target *t, bool more)
{
    const struct kap_services *services = kap_node_services(n);
    const struct config *c = s->cfg;
    struct kap_error err;
    if (t->n == 0 && (more || t->submitted == 0))
        return;
    (void)on_wake(n, s);
    const struct kap_influxdb_lines lines = { .task = kap_node_task(n),
                                              .flush_ns = c->flush_interval_ns,
                                              .cluster = c->cluster,
                                              .db = kap_sym_str(t->db),
                                              .rp = kap_sym_str(t->rp),
                                              .consistency = c->consistency,
                                              .precision = c->precision.n ? kap_str(kap_line_precision_name(s->unit_ns))
                                                                          : KAP_STR("ns"),
                                              .lines = kap_buf_str(&t->lines),
                                              .points = t->n,
                                              .first_ns = t->first_ns,
                                              .last_ns = t->last_ns,
                                              .create = c->create,
                                              .has_more_parts = more,
                                              .is_only_writer = s->is_single,
                                              .completion = &s->results->completion };
    if (services->influxdb_write(services->ctx, &lines, &err) != KAP_OK) {
        kap_node_count(n, WRITE_ERRORS, 1);
        kap_node_error(n, NULL, "failed to write points to InfluxDB: %s", err.msg);
    }
    kap_node_charge(n, -(int64_t)t->lines.n);
    kap_buf_reset(&t->lines);
    t->submitted = more ? t->submitted + t->n : 0;
    t->n = 0;
}

static void submit_all_lines(struct kap_node *n, struct state *s, bool more)
{
    for (size_t i = 0; i < s->ntargets; i++)
        submit_lines(n, s, &s->targets[i], more);
}

static void close_out(struct kap_node *n, void *state)
{
    struct state *s = state;
    submit_all_lines(n, s, false);
    kap_lock(&s->results->lock);
    s->results->node = NULL;
    kap_unlock(&s->results->lock);
    kap_completion_unref(&s->results->completion);
    for (size_t i = 0; i < s->ntargets; i++)
        kap_buf_done(&s->targets[i].lines);
    kap_free(s->targets);
    kap_tag_buf_done(&s->tags);
    kap_field_buf_done(&s->fields);
    kap_free(s->columns);
}

static void on_timer(struct kap_node *n, void *state, uint64_t id, int64_t now_ns)
{
    struct state *s = state;
    if (id == PART_TIMER)
        s->is_part_timer_set = false;
    else
        s->is_flush_timer_set = false;
    submit_all_lines(n, s, id == PART_TIMER);
}

/* Submits all lines before a snapshot is taken, because a task that continues from that snapshot will not make them
 * again. */
static bool prepare_saving(struct kap_node *n, void *state)
{
    struct state *s = state;
    if (kap_node_services(n)->influxdb_keeps_parts)
        submit_all_lines(n, s, true);
    s->is_single = false;
    return true;
}

/* Returns the target for a database and retention policy, and creates it if it is new. */
static struct target *get_target(struct state *s, const struct kap_sym *db, const struct kap_sym *rp)
{
    for (size_t i = 0; i < s->ntargets; i++)
        if (s->targets[i].db == db && s->targets[i].rp == rp)
            return &s->targets[i];
    KAP_GROW(s->targets, s->cap, s->ntargets + 1);
    struct target *t = &s->targets[s->ntargets++];
    *t = (struct target){ .db = db, .rp = rp };
    return t;
}

static int compare_columns(const void *a, const void *b)
{
    const struct column *x = a, *y = b;
    return kap_sym_cmp(x->key, y->key);
}

/* Returns true if the point has the same field keys in the same order as the previous one. */
static bool has_same_keys(const struct state *s, const struct kap_point *p)
{
    bool same = s->fields.n == p->nfields;
    for (uint32_t i = 0; i < p->nfields && same; i++)
        same = p->fields[s->columns[i].index].key == s->columns[i].key;
    return same;
}

/* Copies the fields of the point to `s->fields`, in the order of their keys. Most points have the keys of the previous
 * one, and need no new sort. */
static void sort_fields(struct state *s, const struct kap_point *p)
{
    if (!has_same_keys(s, p)) {
        KAP_GROW(s->columns, s->columns_cap, p->nfields);
        for (uint32_t i = 0; i < p->nfields; i++)
            s->columns[i] = (struct column){ p->fields[i].key, i };
        if (p->nfields > 1)
            qsort(s->columns, p->nfields, sizeof *s->columns, compare_columns);
        kap_field_buf_copy(&s->fields, p->fields, p->nfields);
    }
    for (uint32_t i = 0; i < p->nfields; i++)
        s->fields.v[i] = p->fields[s->columns[i].index];
}

/* Appends the line of a point to its target, and returns that target. */
static struct target *write_point(struct kap_node *n, struct state *s, const struct kap_point *p)
{
    s->is_single |= kap_node_is_replaying(n);
    sort_fields(s, p);
    struct kap_point q = kap_point_with(p, &s->fields);
    struct target *t = get_target(s, s->db ? s->db : p->db, s->rp ? s->rp : p->rp);
    q.name = s->name ? s->name : p->name;
    const bool adds_tags = s->cfg->tags.n || s->cfg->has_cell_tags;
    if (adds_tags) {
        kap_tag_buf_copy(&s->tags, p->tags);
        if (s->cfg->has_cell_tags) {
            kap_tag_buf_set(&s->tags, kap_sym_c(KAP_CELL_KEY), kap_str(kap_cell_identity_get()->number));
            kap_tag_buf_set(&s->tags, kap_sym_c(KAP_CELLS_KEY), kap_str(kap_cell_identity_get()->count));
        }
        for (size_t i = 0; i < s->cfg->tags.n; i++)
            kap_tag_buf_set(&s->tags, s->cfg->tags.v[i].key, s->cfg->tags.v[i].v.s);
        q.tags = kap_tag_buf_tags(&s->tags);
    }
    const size_t before = t->lines.n;
    kap_line_write(&t->lines, &q, s->unit_ns);
    if (adds_tags)
        kap_tags_unref(q.tags);
    kap_node_charge(n, (int64_t)(t->lines.n - before));
    if (t->lines.n > before) { /* A point that has only null fields gives no line. */
        t->first_ns = t->n ? KAP_MIN(t->first_ns, p->time_ns) : p->time_ns;
        t->last_ns = t->n ? KAP_MAX(t->last_ns, p->time_ns) : p->time_ns;
        t->n++;
    } else {
        kap_node_note_dropped(n, 1, "it has no field with a value");
    }
    return t;
}

/* Completes the target's request if it is full, and otherwise sets the timers. */
static void flush_or_set_timers(struct kap_node *n, struct state *s, struct target *t)
{
    const struct kap_services *services = kap_node_services(n);
    if (t->submitted + t->n >= s->cfg->buffer) {
        submit_lines(n, s, t, false);
    } else if (t->n && !services->is_fast_forward) {
        if (!s->is_flush_timer_set)
            kap_node_set_timer(n, FLUSH_TIMER, kap_node_now(n) + s->cfg->flush_interval_ns);
        if (!s->is_part_timer_set && services->influxdb_keeps_parts && s->cfg->flush_interval_ns > PART_DELAY_NS)
            kap_node_set_timer(n, PART_TIMER, kap_node_now(n) + PART_DELAY_NS);
        s->is_flush_timer_set = s->is_part_timer_set = true;
    }
}

static void on_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct state *s = state;
    flush_or_set_timers(n, s, write_point(n, s, p));
}

static void on_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    write_point(n, state, p);
}

/* Checks the size of the requests only at the end of a batch, so that a batch is not split. */
static void on_batch_end(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct state *s = state;
    for (size_t i = 0; i < s->ntargets; i++)
        flush_or_set_timers(n, s, &s->targets[i]);
}

static void on_finish(struct kap_node *n, void *state, int in)
{
    submit_all_lines(n, state, false);
}

static void init_config(void *config)
{
    struct config *c = config;
    c->buffer = 1000;
    c->flush_interval_ns = 10 * INT64_C(1000000000);
}

static enum kap_status set_tag(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                               struct kap_error *err)
{
    return kap_keyed_set_string(&((struct config *)config)->tags, arena, args, nargs, "tag", err);
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(STRING, struct config, cluster, "cluster", NULL,
                "The name of an [[influxdb]] section of the configuration; by default the default section."),
    KAP_PROP_AT(STRING, struct config, database, "database", NULL,
                "The database to write to; by default that of the point."),
    KAP_PROP_AT(STRING, struct config, retention_policy, "retentionPolicy", NULL,
                "The retention policy to write to; by default that of the point."),
    KAP_PROP_AT(STRING, struct config, measurement, "measurement", NULL,
                "The measurement of the points; by default they keep theirs."),
    KAP_PROP_AT(STRING, struct config, consistency, "writeConsistency", NULL,
                "The number of members of an InfluxDB Enterprise cluster that must accept a write: any, one, quorum or "
                "all. By default InfluxDB decides."),
    KAP_PROP_AT(STRING, struct config, precision, "precision", NULL,
                "The precision of written times: n, u, ms, s, m or h; n by default. Times are truncated to it."),
    KAP_PROP_AT(INT, struct config, buffer, "buffer", NULL,
                "The largest number of points in a request; 1000 by default."),
    KAP_PROP_AT(DURATION, struct config, flush_interval_ns, "flushInterval", NULL,
                "The longest time that points wait until there are enough for a request; 10s by default."),
    KAP_PROP_AT(FLAG, struct config, create, "create", NULL,
                "Creates the database, and the retention policy with its defaults, when the task starts, and again if "
                "they are dropped. Without it, points wait until the database exists."),
    { .kind = KAP_PROP_CALL,
      .name = "tag",
      .signature = "(key string, value string)",
      .set = set_tag,
      .doc = "A tag to add to each point; it replaces a tag of the same name. May be given for several tags." },
    KAP_PROP_AT(FLAG, struct config, has_cell_tags, "cellTags", NULL,
                "Adds the tags cell and cells, with the values of these keys in [[kafka-input]]."),
    { 0 },
};

static const struct kap_node_run run = {
    .on_past = KAP_PAST_PASSES,
    .may_repeat = true,
    .is_idempotent = true, /* InfluxDB stores a repeated point only once. */
    .state_size = sizeof(struct state),
    .open = open_out,
    .close = close_out,
    .point = on_point,
    .batch_point = on_batch_point,
    .end = on_batch_end,
    .finish = on_finish,
    .timer = on_timer,
    .wake = on_wake,
    .prepare_save = prepare_saving,
    .counters = counters,
};

/* Reports a precision or write consistency that InfluxDB does not know. */
static enum kap_status precheck(const struct kap_graph_node *node, struct kap_error *err)
{
    static const char *const consistencies[] = { "", "any", "one", "quorum", "all" };
    const struct config *c = node->config;
    if (c->precision.n && kap_line_precision(c->precision) <= 0)
        return kap_fail(err, KAP_EINVAL,
                        "unknown precision '%.*s', so nanoseconds are written: use n, u, ms, s, m or h",
                        KAP_STR_ARG(c->precision));
    if (c->precision.n > strlen("ms"))
        return kap_fail(err, KAP_EINVAL, "InfluxDB has no precision '%.*s'; it is taken as '%s'",
                        KAP_STR_ARG(c->precision), kap_line_precision_name(kap_line_precision(c->precision)));
    for (size_t i = 0; i < KAP_COUNT(consistencies); i++)
        if (kap_str_is_nocase(c->consistency, consistencies[i]))
            return KAP_OK;
    return kap_fail(err, KAP_EINVAL, "unknown write consistency '%.*s': use any, one, quorum or all",
                    KAP_STR_ARG(c->consistency));
}

const struct kap_node_type kap_node_influxdb_out = {
    .name = "influxDBOut",
    .kind = "influxdb_out",
    .shown = "InfluxDBOutNode",
    .doc = "Writes data to InfluxDB.",
    .signature = "()",
    .wants = KAP_EDGE_ANY,
    .provides = KAP_EDGE_NONE,
    .config_size = sizeof(struct config),
    .init = init_config,
    .props = props,
    .precheck = precheck,
    .no_children = true,
    .run = &run,
};
