/* Runs one case of `kapacitor test` on an offline runner (a task instance without threads, whose clock follows the
 * data). The services that nodes call are replaced by functions that send nothing. They append alerts, writes, HTTP
 * requests and errors as text to the case's outputs, which task_test.c compares with the expectations. internal.h
 * describes the outputs and the exported functions. */
#include "tasks/offline/test/internal.h"

#include "alerts/state/events/event.h"
#include "alerts/state/topics/topics.h"
#include "base/time/gotime.h"
#include "base/time/duration.h"
#include "base/encoding/json.h"
#include "base/logging/log.h"
#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "base/data/line.h"
#include "stream/runtime/offline_runner.h"
#include "tasks/offline/services.h"

/* The state of one run of a case. */
struct run {
    struct kap_services services; /* This must be the first member (tasks/offline/services.h). */
    const struct kap_task_test_case *c;
    struct kap_graph *graph;
    struct kap_topics *topics; /* A private alert table, which only decides whether alerts are inhibited. */
    struct kap_task_test_outputs *out;
    struct kap_runner *runner;
    struct kap_field *fields; /* Scratch array of `cap` elements for the fields of a point, sorted by key. */
    size_t cap;
};

_Static_assert(offsetof(struct run, services) == 0, "one ctx stands for both");

/* --- Outputs --- */

static struct kap_task_test_output *find_or_add_output(struct kap_task_test_outputs *o, enum kap_task_test_kind kind,
                                                       struct kap_str key)
{
    for (size_t i = 0; i < o->n; i++)
        if (o->v[i].kind == kind && kap_str_eq(o->v[i].key, key))
            return &o->v[i];
    o->v = kap_realloc(o->v, (o->n + 1) * sizeof *o->v);
    o->v[o->n] = (struct kap_task_test_output){ .kind = kind, .key = kap_arena_str(o->arena, key) };
    return &o->v[o->n++];
}

static struct kap_buf *get_output_text(struct run *r, enum kap_task_test_kind kind, struct kap_str key)
{
    return &find_or_add_output(r->out, kind, key)->text;
}

void kap_task_test_outputs_done(struct kap_task_test_outputs *o)
{
    for (size_t i = 0; i < o->n; i++)
        kap_buf_done(&o->v[i].text);
    kap_free(o->v);
    kap_arena_free(o->arena);
    *o = (struct kap_task_test_outputs){ 0 };
}

/* Appends `s` with its control characters escaped, so that it stays on one line and is valid in YAML. */
static void add_escaped(struct kap_buf *b, struct kap_str s)
{
    for (size_t i = 0; i < s.n; i++) {
        const unsigned char c = (unsigned char)s.p[i];
        if (c == '\n')
            kap_buf_adds(b, "\\n");
        else if (c < 0x20 || c == 0x7f)
            kap_buf_addf(b, "\\x%02x", c);
        else
            kap_buf_addc(b, (char)c);
    }
}

/* Appends each line of `s`, indented and escaped. */
static void add_lines(struct kap_buf *b, const char *indent, struct kap_str s)
{
    while (s.n) {
        const char *end = memchr(s.p, '\n', s.n);
        const size_t n = end ? (size_t)(end - s.p) : s.n;
        kap_buf_adds(b, indent);
        add_escaped(b, kap_strn(s.p, n));
        kap_buf_addc(b, '\n');
        s = kap_strn(s.p + n + (end != NULL), s.n - n - (end != NULL));
    }
}

/* --- Points that nodes emit --- */

static int compare_field_keys(const void *a, const void *b)
{
    return kap_sym_cmp(((const struct kap_field *)a)->key, ((const struct kap_field *)b)->key);
}

/* Appends a point as line protocol, with its fields sorted by name and its time in RFC 3339. */
static void add_point(struct run *r, const char *indent, const struct kap_point *p, struct kap_buf *b)
{
    KAP_AUTO_BUF struct kap_buf line = { 0 };
    struct kap_point sorted = *p;
    KAP_GROW(r->fields, r->cap, p->nfields);
    for (uint32_t i = 0; i < p->nfields; i++)
        r->fields[i] = p->fields[i];
    if (p->nfields > 1)
        qsort(r->fields, p->nfields, sizeof *r->fields, compare_field_keys);
    sorted.fields = r->fields;
    kap_line_write(&line, &sorted, 1);
    const char *space = line.n ? memrchr(line.p, ' ', line.n) : NULL;
    kap_buf_adds(b, indent);
    if (space)
        add_escaped(b, kap_strn(line.p, (size_t)(space - line.p)));
    else
        kap_buf_addf(b, "%s (no fields)", p->name->s);
    kap_buf_addc(b, ' ');
    kap_time_rfc3339nano(b, p->time_ns);
    kap_buf_addc(b, '\n');
}

struct watched_node { /* The context for capturing the points that one node emits. */
    struct run *r;
    struct kap_str node;
};

static void on_point(void *ctx, const struct kap_point *p)
{
    const struct watched_node *w = ctx;
    add_point(w->r, "", p, get_output_text(w->r, KAP_TASK_TEST_POINTS, w->node));
}

static void on_batch_begin(void *ctx, const struct kap_batch_begin *begin)
{
    const struct watched_node *w = ctx;
    struct kap_buf *b = get_output_text(w->r, KAP_TASK_TEST_POINTS, w->node);
    kap_buf_adds(b, "batch ");
    kap_time_rfc3339nano(b, begin->time_ns);
    kap_buf_addf(b, " %s", begin->name->s);
    const struct kap_tags *tags = begin->group->tags;
    for (uint32_t i = 0; i < tags->n; i++) {
        kap_buf_addf(b, ",%s=", tags->v[i].key->s);
        add_escaped(b, tags->v[i].val);
    }
    kap_buf_addc(b, '\n');
}

static void on_batch_point(void *ctx, const struct kap_point *p)
{
    const struct watched_node *w = ctx;
    add_point(w->r, "  ", p, get_output_text(w->r, KAP_TASK_TEST_POINTS, w->node));
}

/* Captures the points of the named node as an output. Fails if there is no such node. */
static enum kap_status watch_node(struct run *r, struct kap_str node, struct kap_error *err)
{
    KAP_AUTO_FREE char *name = kap_strndup(node.p, node.n);
    if (!kap_runner_node(r->runner, name))
        return kap_fail(err, KAP_EINVAL, "expect: points: there is no node %s", name);
    struct watched_node *w = KAP_ARENA_NEW(r->out->arena, struct watched_node);
    *w = (struct watched_node){ r, node };
    const struct kap_capture capture = {
        .ctx = w, .point = on_point, .begin = on_batch_begin, .batch_point = on_batch_point
    };
    kap_runner_capture(r->runner, name, &capture);
    return KAP_OK;
}

/* Captures the points of each node for which the case has an expectation. */
static enum kap_status watch_expected_nodes(struct run *r, struct kap_error *err)
{
    for (size_t i = 0; i < r->c->nexpect; i++)
        if (r->c->expect[i].kind == KAP_TASK_TEST_POINTS)
            KAP_TRY(watch_node(r, r->c->expect[i].key, err));
    return KAP_OK;
}

/* --- Alerts --- */

/* Appends an indented line "NAME: TEXT" below an alert. */
static void add_alert_property(struct kap_buf *b, const char *name, struct kap_str text)
{
    kap_buf_addf(b, "  %s: ", name);
    add_escaped(b, text);
    kap_buf_addc(b, '\n');
}

static void add_data(struct kap_buf *b, const struct kap_event *ev)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_json j;
    kap_json_init(&j, &text, false);
    kap_event_data_json(ev, &j);
    add_alert_property(b, "data", kap_buf_str(&text));
}

/* Reports one global handler for every alert node. A node without handlers would emit no events, and a test should show
 * its alerts too. */
static size_t count_global_handlers(void *ctx, const struct kap_graph_node *node, bool *changes_only)
{
    return 1;
}

/* Applies the event to the alert table, and returns true if another alert inhibits it. The table gets a copy, so that
 * the output shows the levels as the node has set them. */
static bool apply_and_check_inhibited(struct run *r, struct kap_event *ev)
{
    struct kap_event *copy = kap_event_derive(ev, ev->topic);
    struct kap_decision decision = { 0 };
    kap_topics_apply(r->topics, copy, 0, &decision);
    const bool is_inhibited = decision.is_muted;
    kap_decision_done(&decision);
    kap_event_unref(copy);
    return is_inhibited;
}

/* Appends an event to the output "alerts", unless it is inhibited or causes no notification. For a node with .topic(),
 * the same event arrives a second time for that topic, with `origin` set. That one adds at most the name of the
 * topic. */
static void on_alert(void *ctx, struct kap_event *ev)
{
    struct run *r = ctx;
    if (apply_and_check_inhibited(r, ev) || ev->is_quiet)
        return;
    struct kap_buf *b = get_output_text(r, KAP_TASK_TEST_ALERTS, KAP_STR(""));
    if (ev->origin) {
        if (r->c->alerts_with & KAP_TASK_TEST_TOPIC)
            add_alert_property(b, "topic", ev->topic);
        return;
    }
    kap_time_rfc3339nano(b, ev->time_ns);
    kap_buf_addf(b, " %s ", kap_level_name(ev->level));
    add_escaped(b, ev->id);
    kap_buf_adds(b, ": ");
    add_escaped(b, ev->message);
    kap_buf_addc(b, '\n');
    if (r->c->alerts_with & KAP_TASK_TEST_NODE)
        add_alert_property(b, "node", ev->node);
    if (r->c->alerts_with & KAP_TASK_TEST_PREVIOUS)
        add_alert_property(b, "previous", kap_str(kap_level_name(ev->previous)));
    if (r->c->alerts_with & KAP_TASK_TEST_DURATION) {
        KAP_AUTO_BUF struct kap_buf d = { 0 };
        kap_duration_format_go(&d, ev->duration_ns);
        add_alert_property(b, "duration", kap_buf_str(&d));
    }
    if (r->c->alerts_with & KAP_TASK_TEST_DETAILS) {
        KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new();
        add_alert_property(b, "details", kap_event_get_details(ev, arena));
    }
    if (r->c->alerts_with & KAP_TASK_TEST_DATA)
        add_data(b, ev);
}

static int64_t read_clock(void *ctx)
{
    const struct run *r = ctx;
    return r->runner ? kap_runner_now(r->runner) : 0;
}

static void execute_command(void *ctx, struct kap_str command)
{
    kap_topics_execute(((const struct run *)ctx)->topics, command);
}

/* Ends the alerts of a group that is gone. The output of a test has no recovery for a group that a node deletes. */
static void end_group(void *ctx, const struct kap_alert_lookup *who, int64_t last_ns, const char *reason)
{
    if (reason)
        kap_offline_end_group(ctx, who, last_ns, reason);
}

/* --- httpOut, writes, requests and errors --- */

static void add_json(struct kap_buf *b, const json_t *v)
{
    if (json_is_real(v)) { /* Print the fewest digits that identify the number. */
        kap_number_json(b, json_real_value(v));
        return;
    }
    KAP_AUTO_FREE char *text = json_dumps(v, JSON_ENCODE_ANY | JSON_COMPACT);
    kap_buf_adds(b, text ? text : "null");
}

/* Appends each row of a series of an httpOut result as a point, such as "cpu,host=a mean=3.5 2020-01-01T00:00:10Z". */
static void add_series(struct kap_buf *b, json_t *series)
{
    const json_t *columns = json_object_get(series, "columns");
    size_t i, k;
    json_t *row, *v;
    json_array_foreach(json_object_get(series, "values"), i, row)
    {
        const json_t *time = NULL;
        const char *key, *separator = " ";
        json_t *tag;
        const char *name = json_string_value(json_object_get(series, "name"));
        add_escaped(b, kap_str(name ? name : ""));
        json_object_foreach(json_object_get(series, "tags"), key, tag)
        {
            kap_buf_addf(b, ",%s=", key);
            add_escaped(b, kap_str(json_string_value(tag)));
        }
        json_array_foreach(row, k, v)
        {
            const char *column = json_string_value(json_array_get(columns, k));
            if (column && strcmp(column, "time") == 0) {
                time = v;
                continue;
            }
            kap_buf_addf(b, "%s%s=", separator, column ? column : "");
            add_json(b, v);
            separator = ",";
        }
        if (time)
            kap_buf_addf(b, " %s", json_string_value(time));
        kap_buf_addc(b, '\n');
    }
}

/* Stores the result of an httpOut node as the output for its endpoint. */
static void on_publish(void *ctx, struct kap_str task, struct kap_str endpoint, struct kap_str json, bool ok)
{
    struct run *r = ctx;
    struct kap_buf *b = get_output_text(r, KAP_TASK_TEST_HTTP_OUT, endpoint);
    json_auto_t *tree = ok ? json_loadb(json.p, json.n, 0, NULL) : NULL;
    size_t i;
    json_t *series;
    kap_buf_reset(b); /* Only the latest result is kept. */
    if (!tree)
        kap_buf_adds(b, "(cannot be shown as JSON)\n");
    json_array_foreach(json_object_get(tree, "series"), i, series) add_series(b, series);
}

static enum kap_status on_write(void *ctx, const struct kap_influxdb_lines *w, struct kap_error *err)
{
    struct kap_buf *b = get_output_text(ctx, KAP_TASK_TEST_WRITES, KAP_STR(""));
    kap_buf_addf(b, "%.*s%s%.*s.%.*s:\n", KAP_STR_ARG(w->cluster), w->cluster.n ? "/" : "", KAP_STR_ARG(w->db),
                 KAP_STR_ARG(w->rp));
    add_lines(b, "  ", w->lines);
    return KAP_OK;
}

/* Appends a request to the output "http". Responds with status 200 and the body that the case gives for the URL, if
 * any. */
static void on_http(void *ctx, const struct kap_http_request *req, struct kap_http_reply *ret, struct kap_arena *arena)
{
    struct run *r = ctx;
    struct kap_buf *b = get_output_text(r, KAP_TASK_TEST_HTTP, KAP_STR(""));
    kap_buf_addf(b, "%s ", req->method);
    add_escaped(b, req->url);
    kap_buf_addc(b, '\n');
    add_lines(b, "  ", req->body);
    KAP_AUTO_FREE char *url = kap_strndup(req->url.p, req->url.n);
    const char *body = json_string_value(json_object_get(r->c->answers, url));
    *ret = (struct kap_http_reply){ .status = 200, .body = kap_str(body ? body : "") };
}

/* Passes a point of kapacitorLoopback back into the task's own input. */
static enum kap_status on_loopback(void *ctx, const struct kap_point *p, const struct kap_loop_origin *origin,
                                   struct kap_error *err)
{
    kap_runner_queue_loopback(((const struct run *)ctx)->runner, p);
    return KAP_OK;
}

/* Appends an error that a node has logged to the output "errors", in the form "mean2: MESSAGE". */
static void on_log(void *ctx, enum kap_log_level level, int64_t time_ns, const char *service, const char *msg,
                   const struct kap_kv *kvs, struct kap_str line)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    if (level != KAP_LOG_ERROR)
        return;
    struct kap_buf *b = get_output_text(ctx, KAP_TASK_TEST_ERRORS, KAP_STR(""));
    kap_runner_error_text(msg, kvs, &text);
    add_escaped(b, kap_buf_str(&text));
    kap_buf_addc(b, '\n');
}

/* --- Running a case --- */

static void set_services(struct run *r)
{
    kap_offline_init_services(&r->services);
    r->services.alert_collect = on_alert;
    r->services.alert_command = execute_command;
    r->services.alert_end_group = end_group;
    r->services.alert_globals = count_global_handlers;
    r->services.publish = on_publish;
    r->services.influxdb_write = on_write;
    r->services.http = on_http;
    r->services.loopback = on_loopback;
}

/* Starts the task, feeds it the data of the case, and ends its input. */
static enum kap_status run_task(struct run *r, struct kap_error *err)
{
    int64_t start_ns;
    KAP_TRY(kap_task_test_find_start(r->c, &start_ns, err));
    const struct kap_runner_options o = { .services = &r->services, .now_ns = start_ns };
    if (kap_runner_new(r->graph, &o, &r->runner, err) != KAP_OK)
        return kap_wrap(err, "the task cannot start");
    KAP_TRY(watch_expected_nodes(r, err));
    KAP_TRY(kap_task_test_feed(r->c, r->graph, r->runner, start_ns, err));
    kap_runner_finish(r->runner);
    return kap_runner_check(r->runner, err);
}

enum kap_status kap_task_test_run(const struct kap_task_test_case *c, struct kap_graph *graph,
                                  struct kap_task_test_outputs *ret, struct kap_error *err)
{
    struct run r = { .c = c, .graph = graph, .out = ret };
    const struct kap_clock clock = { read_clock, read_clock, &r };
    r.topics = kap_topics_new(&(struct kap_topics_options){
        .clock = &clock, .driver = { .ctx = &r, .raise = kap_offline_collect_recovery } });
    *ret = (struct kap_task_test_outputs){ .arena = kap_arena_new() };
    for (size_t i = 0; i < c->nexpect; i++)
        (void)find_or_add_output(ret, c->expect[i].kind, c->expect[i].key);
    set_services(&r);
    const int handle = kap_log_subscribe(on_log, &r);
    const enum kap_status st = run_task(&r, err);
    kap_runner_free(KAP_STEAL(r.runner));
    kap_log_unsubscribe(handle);
    kap_topics_free(r.topics);
    kap_free(r.fields);
    return st;
}
