/* Implements offline_runner.h, which runs a task on its caller's thread for tests, replays and backfills. A runner is a
 * thin wrapper around a task instance (instance.h). It adds a simulated clock, a parser for line protocol, a queue of
 * loopback points, and output as text. */
#include "stream/runtime/offline_runner.h"

#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "base/data/line.h"
#include "lang/pipeline/prometheus_store.h"
#include "stream/runtime/instance.h"
#include "stream/runtime/util.h"

#include <stdatomic.h>
#include <inttypes.h>

/* A list element that owns the copy of a capture which is installed in a node. */
struct installed_capture {
    struct kap_capture capture;
    struct installed_capture *next;
};

/* A list element for a database and retention policy that points were written to. */
struct source {
    struct kap_source source;
    struct source *next;
};

/* A queued point that the task has written into its own input with kapacitorLoopback. */
struct loopback_point {
    struct kap_point *p;
    struct loopback_point *next;
};

struct kap_runner {
    struct kap_instance *instance;
    /* The simulated clock, which returns `now_ns`. */
    struct kap_clock clock;
    struct kap_services services;
    int64_t now_ns;
    /* The series cache and the parser for input in line protocol. */
    struct kap_series_cache *cache;
    struct kap_line_parser *parser;
    struct source *sources;
    uint32_t nsources;
    struct installed_capture *captures;
    /* The queue of loopback points: its first element, and the link at which the next one is appended. */
    struct loopback_point *first_loopback, **loopback_tail;
};

static int64_t read_simulated_clock(void *ctx)
{
    return ((struct kap_runner *)ctx)->now_ns;
}

/* --- Services that do nothing --- */

static bool no_restore(void *ctx, const struct kap_alert_lookup *who, struct kap_event_state *ret)
{
    return false;
}

static void no_collect(void *ctx, struct kap_event *ev)
{
}

static enum kap_status no_open(void *ctx, struct kap_str topic, const struct kap_graph_node *node,
                               struct kap_error *err)
{
    return KAP_OK;
}

static void no_close(void *ctx, struct kap_str topic, const struct kap_graph_node *node)
{
}

static void no_publish(void *ctx, struct kap_str task, struct kap_str endpoint, struct kap_str json, bool ok)
{
}

static void no_unpublish(void *ctx, struct kap_str task, struct kap_str endpoint)
{
}

static enum kap_status no_loopback(void *ctx, const struct kap_point *p, const struct kap_loop_origin *origin,
                                   struct kap_error *err)
{
    return KAP_OK;
}

static void no_http(void *ctx, const struct kap_http_request *req, struct kap_http_reply *ret, struct kap_arena *arena)
{
    *ret = (struct kap_http_reply){ .error = "there is no network in a test rig" };
}

static const struct kap_httppost_endpoint *no_endpoint(void *ctx, struct kap_str name)
{
    return NULL;
}

static enum kap_status no_influxdb_write(void *ctx, const struct kap_influxdb_lines *w, struct kap_error *err)
{
    return KAP_OK;
}

static enum kap_status no_influxdb_create(void *ctx, struct kap_str cluster, struct kap_str db, struct kap_str rp,
                                          struct kap_error *err)
{
    return KAP_OK;
}

static enum kap_status no_scale_check(void *ctx, const char *service, struct kap_str cluster, struct kap_error *err)
{
    return KAP_OK;
}

/* Reports that every target of an autoscale node has one copy. */
static enum kap_status report_one_copy(void *ctx, const struct kap_scale_target *what, int64_t *ret,
                                       struct kap_error *err)
{
    *ret = 1;
    return KAP_OK;
}

static enum kap_status no_scale_set(void *ctx, const struct kap_scale_target *what, int64_t copies,
                                    struct kap_error *err)
{
    return KAP_OK;
}

const struct kap_services kap_services_none = {
    .alert_restore = no_restore,
    .alert_collect = no_collect,
    .alert_open = no_open,
    .alert_close = no_close,
    .publish = no_publish,
    .unpublish = no_unpublish,
    .loopback = no_loopback,
    .http = no_http,
    .httppost_endpoint = no_endpoint,
    .influxdb_write = no_influxdb_write,
    .influxdb_create = no_influxdb_create,
    .scale_check = no_scale_check,
    .scale_get = report_one_copy,
    .scale_set = no_scale_set,
};

/* --- Creating and freeing a runner --- */

enum kap_status kap_runner_new(struct kap_graph *g, const struct kap_runner_options *opts, struct kap_runner **ret,
                               struct kap_error *err)
{
    struct kap_runner *runner = KAP_NEW(struct kap_runner);
    runner->loopback_tail = &runner->first_loopback;
    runner->now_ns = opts->now_ns;
    runner->clock = (struct kap_clock){ read_simulated_clock, read_simulated_clock, runner };
    runner->services = opts->services ? *opts->services : kap_services_none;
    if (!runner->services.clock)
        runner->services.clock = &runner->clock;
    runner->cache = kap_series_cache_new(1 << 20, NULL);
    runner->parser = kap_line_parser_new();
    const struct kap_str task = opts->task.n ? opts->task : KAP_STR("test");
    const enum kap_status st = kap_instance_new(g, task, &runner->services, &runner->instance, err);
    if (st != KAP_OK) {
        kap_runner_free(runner);
        return st;
    }
    runner->instance->run = opts->run.p ? opts->run : KAP_STR("");
    *ret = runner;
    return KAP_OK;
}

/* Removes the first loopback point from the queue, which must not be empty. The caller frees the point. */
static struct kap_point *pop_loopback_point(struct kap_runner *runner)
{
    struct loopback_point *l = runner->first_loopback;
    struct kap_point *p = l->p;
    runner->first_loopback = l->next;
    if (!runner->first_loopback)
        runner->loopback_tail = &runner->first_loopback;
    kap_free(l);
    return p;
}

void kap_runner_free(struct kap_runner *runner)
{
    if (!runner)
        return;
    while (runner->first_loopback)
        kap_point_free(kap_runner_groups(runner), pop_loopback_point(runner));
    kap_instance_free(runner->instance);
    kap_series_cache_free(runner->cache);
    kap_line_parser_free(runner->parser);
    for (struct source *s = runner->sources, *next; s; s = next) {
        next = s->next;
        kap_free(s);
    }
    for (struct installed_capture *h = runner->captures, *next; h; h = next) {
        next = h->next;
        kap_free(h);
    }
    kap_free(runner);
}

/* The root nodes for kap_runner_new_node(). They have no callbacks, so they pass all messages on. */
static const struct kap_node_run root_run = { 0 };
static const struct kap_node_type stream_root = {
    .name = "stream", .kind = "stream", .wants = KAP_EDGE_NONE, .provides = KAP_EDGE_STREAM, .run = &root_run
};
static const struct kap_node_type batch_root = {
    .name = "batch", .kind = "batch", .wants = KAP_EDGE_NONE, .provides = KAP_EDGE_BATCH, .run = &root_run
};

enum kap_status kap_runner_new_node(const struct kap_node_type *type, enum kap_edge edge,
                                    void (*setup)(void *config, struct kap_graph_node *node, void *ctx), void *ctx,
                                    const struct kap_runner_options *opts, struct kap_runner **ret,
                                    struct kap_error *err)
{
    const bool batch = edge == KAP_EDGE_BATCH;
    struct kap_graph *g = kap_graph_new(batch ? KAP_TASK_BATCH : KAP_TASK_STREAM);
    struct kap_graph_node *root, *node;
    enum kap_status st = kap_graph_add(g, NULL, batch ? &batch_root : &stream_root, &root, err);
    if (st == KAP_OK)
        st = kap_graph_add(g, root, type, &node, err);
    if (st == KAP_OK) {
        if (setup)
            setup(node->config, node, ctx);
        st = kap_graph_check(g, NULL, err);
    }
    if (st == KAP_OK)
        st = kap_runner_new(g, opts, ret, err);
    kap_graph_unref(g);
    return st;
}

struct kap_node *kap_runner_node(struct kap_runner *runner, const char *name)
{
    return name && *name ? kap_instance_find_node(runner->instance, name) : &runner->instance->nodes[0];
}

struct kap_groups *kap_runner_groups(struct kap_runner *runner)
{
    return runner->instance->groups;
}

struct kap_instance *kap_runner_instance(struct kap_runner *runner)
{
    return runner->instance;
}

/* --- Feeding input --- */

/* Returns the source for a database and retention policy, and creates it at the first use. */
static const struct kap_source *get_source(struct kap_runner *runner, const char *db, const char *rp)
{
    const struct kap_sym *d = kap_sym_c(db), *r = kap_sym_c(rp);
    for (struct source *s = runner->sources; s; s = s->next)
        if (s->source.db == d && s->source.rp == r)
            return &s->source;
    struct source *s = KAP_NEW(struct source);
    s->source = (struct kap_source){ d, r, runner->nsources++ };
    s->next = runner->sources;
    runner->sources = s;
    return &s->source;
}

static enum kap_status parse_lines(struct kap_runner *runner, const char *db, const char *rp, const char *lines,
                                   struct kap_line_batch *b, struct kap_error *err)
{
    const struct kap_line_options opts = { .unit_ns = 1, .now_ns = runner->now_ns };
    return kap_line_parse(runner->parser, runner->cache, get_source(runner, db, rp), kap_str(lines), &opts, b, err);
}

enum kap_status kap_runner_write(struct kap_runner *runner, const char *db, const char *rp, const char *lines,
                                 struct kap_error *err)
{
    struct kap_line_batch b = { 0 };
    const enum kap_status st = parse_lines(runner, db, rp, lines, &b, err);
    for (size_t i = 0; st == KAP_OK && i < b.n; i++) {
        struct kap_line_field_buf room;
        struct kap_point p;
        kap_line_batch_point(&b, i, &room, &p);
        kap_runner_point(runner, NULL, &p);
    }
    kap_line_batch_done(&b);
    return st;
}

void kap_runner_point(struct kap_runner *runner, const char *node, const struct kap_point *p)
{
    struct kap_node *to = kap_runner_node(runner, node);
    if (p->group || to->gn->nparents == 0) {
        kap_instance_point(runner->instance, to, p);
        return;
    }
    const struct kap_dims none = { 0 };
    struct kap_point grouped = *p;
    grouped.group = kap_groups_get(runner->instance->groups, &none, p->name, p->tags);
    kap_instance_point(runner->instance, to, &grouped);
    kap_group_unref(runner->instance->groups, grouped.group);
}

void kap_runner_queue_loopback(struct kap_runner *runner, const struct kap_point *p)
{
    struct loopback_point *l = KAP_NEW(struct loopback_point);
    l->p = kap_point_copy(p);
    *runner->loopback_tail = l;
    runner->loopback_tail = &l->next;
}

enum kap_status kap_runner_flush_loopback(struct kap_runner *runner, struct kap_error *err)
{
    while (runner->first_loopback) {
        struct kap_point *p = pop_loopback_point(runner);
        kap_runner_point(runner, NULL, p);
        kap_point_free(kap_runner_groups(runner), p);
    }
    return kap_runner_has_failed(runner, err) ? runner->instance->failure->status : KAP_OK;
}

enum kap_status kap_runner_check(struct kap_runner *runner, struct kap_error *err)
{
    struct kap_error why;
    return kap_runner_flush_loopback(runner, &why) == KAP_OK
               ? KAP_OK
               : kap_fail(err, why.status, "the task failed: %s", why.msg);
}

void kap_runner_batch(struct kap_runner *runner, const char *node, const struct kap_batch *b)
{
    kap_instance_batch(runner->instance, kap_runner_node(runner, node), b);
}

void kap_runner_block(struct kap_runner *runner, const char *node, const struct kap_block *b)
{
    if (b->n == 0 && kap_str_is(kap_sym_str(b->name), KAP_PROMETHEUS_END))
        kap_runner_end_response(runner, node, b->time_ns);
    else
        kap_instance_block(runner->instance, kap_runner_node(runner, node), b);
}

static int compare_syms(const void *a, const void *b)
{
    return kap_sym_cmp(*(const struct kap_sym *const *)a, *(const struct kap_sym *const *)b);
}

/* Parses a comma-separated list of at most `max` tag names into the sorted dimensions `ret`, which use `names` as their
 * storage. */
static void parse_dims(const char *text, const struct kap_sym **names, size_t max, struct kap_dims *ret)
{
    *ret = (struct kap_dims){ .names = names };
    while (*text && ret->n < max) {
        const size_t n = strcspn(text, ",");
        names[ret->n++] = kap_sym(kap_strn(text, n));
        text += n + (text[n] == ',');
    }
    qsort((void *)names, ret->n, sizeof *names, compare_syms);
}

enum kap_status kap_runner_write_batch(struct kap_runner *runner, const char *node, const char *name, int64_t time_ns,
                                       const char *dims, const char *lines, struct kap_error *err)
{
    const struct kap_sym *names[16];
    struct kap_dims by;
    parse_dims(dims, names, KAP_COUNT(names), &by);
    struct kap_line_batch lb = { 0 };
    KAP_TRY(parse_lines(runner, "", "", lines, &lb, err));
    struct kap_batch b = { .begin = { .time_ns = time_ns, .name = kap_sym_c(name), .size_hint = (uint32_t)lb.n } };
    struct kap_groups *gs = runner->instance->groups;
    for (size_t i = 0; i < lb.n; i++) {
        struct kap_line_field_buf room;
        struct kap_point p;
        kap_line_batch_point(&lb, i, &room, &p);
        if (!b.begin.group)
            b.begin.group = kap_groups_get(gs, &by, b.begin.name, p.tags);
        p.group = b.begin.group;
        kap_batch_add(&b, &p);
    }
    if (!b.begin.group)
        b.begin.group = kap_groups_get(gs, &by, b.begin.name, kap_tags_empty);
    kap_runner_batch(runner, node, &b);
    kap_batch_clear(gs, &b);
    kap_group_unref(gs, b.begin.group);
    kap_line_batch_done(&lb);
    return KAP_OK;
}

void kap_runner_barrier(struct kap_runner *runner, const char *node, const struct kap_barrier *b)
{
    kap_instance_barrier(runner->instance, kap_runner_node(runner, node), b);
}

void kap_runner_end_response(struct kap_runner *runner, const char *node, int64_t time_ns)
{
    struct kap_node *query = kap_runner_node(runner, node);
    if (query)
        kap_instance_end_response(runner->instance, query, time_ns);
}

void kap_runner_progress(struct kap_runner *runner, const char *node, int64_t time_ns)
{
    kap_instance_progress(runner->instance, kap_runner_node(runner, node),
                          &(struct kap_progress){ .time_ns = time_ns });
}

void kap_runner_delete_group(struct kap_runner *runner, const char *node, struct kap_group *g)
{
    kap_instance_delete_group(runner->instance, kap_runner_node(runner, node), g);
}

void kap_runner_finish(struct kap_runner *runner)
{
    kap_instance_finish(runner->instance);
}

/* --- The simulated clock --- */

int64_t kap_runner_now(const struct kap_runner *runner)
{
    return runner->now_ns;
}

void kap_runner_advance(struct kap_runner *runner, int64_t to_ns)
{
    for (;;) {
        const int64_t next_ns = kap_instance_next_timer(runner->instance);
        if (next_ns == 0 || next_ns > to_ns)
            break;
        runner->now_ns = KAP_MAX(runner->now_ns, next_ns);
        (void)kap_instance_fire_timers(runner->instance, runner->now_ns);
    }
    runner->now_ns = KAP_MAX(runner->now_ns, to_ns);
}

void kap_runner_advance_if_later(struct kap_runner *runner, int64_t ns)
{
    if (ns > runner->now_ns)
        kap_runner_advance(runner, ns);
}

int64_t kap_runner_clock_at(int64_t time_ns, int64_t next_ns)
{
    const bool ahead = time_ns > next_ns && (uint64_t)time_ns - (uint64_t)next_ns > KAP_AHEAD_NS;
    return ahead ? next_ns : time_ns;
}

/* --- Output as text, errors and snapshots --- */

static int compare_field_keys(const void *a, const void *b)
{
    return kap_sym_cmp(((const struct kap_field *)a)->key, ((const struct kap_field *)b)->key);
}

static void format_value(struct kap_buf *out, const struct kap_value *v)
{
    switch (v->type) {
    case KAP_FLOAT: kap_number_format(out, v->f, 'g', -1); break;
    case KAP_INT: kap_buf_addf(out, "%" PRId64 "i", v->i); break;
    case KAP_STRING: kap_buf_addf(out, "\"%.*s\"", KAP_STR_ARG(v->s)); break;
    case KAP_BOOL: kap_buf_adds(out, v->b ? "true" : "false"); break;
    case KAP_TIME:
    case KAP_DURATION: kap_buf_addf(out, "%" PRId64 "ns", v->i); break;
    case KAP_MISSING:
    case KAP_REGEX: kap_buf_adds(out, "null"); break;
    }
}

static void format_point(struct kap_buf *out, const char *indent, const struct kap_point *p)
{
    kap_buf_addf(out, "%spoint %s %.*s {", indent, p->name->s,
                 KAP_STR_ARG(p->group ? kap_group_id(p->group) : KAP_STR("-")));
    for (uint32_t i = 0; i < p->tags->n; i++)
        kap_buf_addf(out, "%s%s=%.*s", i ? "," : "", p->tags->v[i].key->s, KAP_STR_ARG(p->tags->v[i].val));
    kap_buf_adds(out, "} {");
    struct kap_field *f = KAP_ARRAY(struct kap_field, p->nfields + 1);
    if (p->nfields)
        memcpy(f, p->fields, p->nfields * sizeof *f);
    qsort(f, p->nfields, sizeof *f, compare_field_keys);
    for (uint32_t i = 0; i < p->nfields; i++) {
        kap_buf_addf(out, "%s%s=", i ? "," : "", f[i].key->s);
        format_value(out, &f[i].v);
    }
    kap_free(f);
    kap_buf_addf(out, "} %" PRId64 "\n", p->time_ns);
}

/* The capture callbacks of kap_runner_collect(). Each appends one line to the struct kap_buf `ctx`. */
static void print_point(void *ctx, const struct kap_point *p)
{
    format_point((struct kap_buf *)ctx, "", p);
}

static void print_begin(void *ctx, const struct kap_batch_begin *b)
{
    kap_buf_addf((struct kap_buf *)ctx, "begin %s %.*s %" PRId64 "\n", b->name->s, KAP_STR_ARG(kap_group_id(b->group)),
                 b->time_ns);
}

static void print_batch_point(void *ctx, const struct kap_point *p)
{
    format_point((struct kap_buf *)ctx, "  ", p);
}

static void print_end(void *ctx, const struct kap_batch_begin *b)
{
    kap_buf_adds((struct kap_buf *)ctx, "end\n");
}

static void print_barrier(void *ctx, const struct kap_barrier *b)
{
    kap_buf_addf((struct kap_buf *)ctx, "barrier %.*s %" PRId64 "\n", KAP_STR_ARG(kap_group_id(b->group)), b->time_ns);
}

static void print_delete_group(void *ctx, struct kap_group *g)
{
    kap_buf_addf((struct kap_buf *)ctx, "delete %.*s\n", KAP_STR_ARG(kap_group_id(g)));
}

void kap_runner_capture(struct kap_runner *runner, const char *node, const struct kap_capture *capture)
{
    struct installed_capture *h = KAP_NEW(struct installed_capture);
    h->capture = *capture;
    h->next = runner->captures;
    runner->captures = h;
    kap_runner_node(runner, node)->capture = &h->capture;
}

void kap_runner_collect(struct kap_runner *runner, const char *node, struct kap_buf *out)
{
    const struct kap_capture text = { print_point,        print_begin, print_batch_point, print_end, print_barrier,
                                      print_delete_group, out };
    kap_runner_capture(runner, node, &text);
}

bool kap_runner_has_failed(const struct kap_runner *runner, struct kap_error *err)
{
    if (!atomic_load(&runner->instance->has_failed))
        return false;
    if (err)
        *err = *runner->instance->failure;
    return true;
}

void kap_runner_error_text(const char *msg, const struct kap_kv *kvs, struct kap_buf *out)
{
    struct kap_str node = KAP_STR(""), why = kap_str(msg);
    for (; kvs->key; kvs++) {
        if (strcmp(kvs->key, "node") == 0)
            node = kvs->s;
        else if (strcmp(kvs->key, "err") == 0)
            why = kvs->s;
    }
    kap_buf_addf(out, "%.*s%s", KAP_STR_ARG(node), node.n ? ": " : "");
    kap_buf_add(out, why);
}

void kap_runner_stats(const struct kap_runner *runner, struct kap_task_stats *ret)
{
    kap_instance_stats(runner->instance, ret);
}

void kap_runner_save(struct kap_runner *runner, struct kap_buf *out)
{
    kap_instance_save(runner->instance, out);
}

void kap_runner_save_begin(struct kap_runner *runner)
{
    kap_instance_save_begin(runner->instance);
}

bool kap_runner_save_part(struct kap_runner *runner, struct kap_buf *out)
{
    const bool all = kap_instance_save_part(runner->instance, 0, out);
    if (all)
        kap_instance_save_end(runner->instance);
    return all;
}

enum kap_status kap_runner_load(struct kap_runner *runner, struct kap_str data, struct kap_error *err)
{
    return kap_instance_load(runner->instance, data, false, err);
}
