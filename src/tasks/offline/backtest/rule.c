/* Runs one rule of a backtest, and records what it would have sent. A rule is a compiled script on its own offline
 * runner (a task instance without threads, whose clock follows the data). This file replaces the services that the
 * nodes call: events go to in-memory topics (topics.h), HTTP requests get an empty response, and logged errors are
 * captured. From these it builds the rule's alerts and the number of messages of each handler. internal.h describes the
 * exported functions. */
#include "tasks/offline/backtest/internal.h"

#include "tasks/offline/backtest/curve.h"
#include "tasks/offline/backtest/messages.h"
#include "tasks/offline/backtest/topics.h"
#include "tasks/offline/services.h"
#include "base/logging/log.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/offline_runner.h"
#include "stream/runtime/instance.h"
#include "alerts/state/table/table.h"

struct handler_queue { /* The simulated queue of a handler that combines bursts of alerts into one message. */
    struct kap_messages *messages;
    size_t handler; /* Index in kap_rule.handlers. */
};

/* A node that has not yet processed any message without an error. If it is still a suspect at the end and has received
 * messages, it fails for every point. */
struct suspect {
    const struct kap_node *node;
    /* The node's counts of messages, errors and successes (stream/runtime/successes.h) at the last check. */
    int64_t received, errors, successes;
    /* The node has received at least one message, and failed on it. */
    bool has_failed;
};

struct kap_rule {
    struct kap_services services; /* This must be the first member (tasks/offline/services.h). */
    const struct kap_backtest *b;
    struct kap_graph *graph;
    struct kap_rule_topics *topics;
    struct kap_runner *runner;
    struct kap_rule_curve *curve;
    /* Memory for the strings of the result. */
    struct kap_arena *arena;
    /* All alerts, in the order of their start. */
    struct kap_rule_alert *alerts;
    size_t nalerts, alerts_cap;
    /* Maps the ID of each open alert to its index in `alerts` plus 1. */
    struct kap_map *open_alerts;
    /* Index plus 1 of the alert that recovered last, or 0. */
    size_t last_recovered;
    struct kap_rule_handler *handlers;
    size_t nhandlers, handlers_cap;
    /* The notifications that the result lists one by one. */
    struct kap_rule_notification *listed;
    /* Capacity of `listed`. Its length is result.nlisted. */
    size_t listed_cap;
    /* Maps "TOPIC/HANDLER-ID" to struct handler_queue. */
    struct kap_map *queues;
    struct suspect *suspects;
    size_t nsuspects;
    /* Number of errors of all nodes before the range, which is the tested period. */
    uint64_t errors_before_range;
    /* result.error dates from before the range, and the next error replaces it. */
    bool is_error_old;
    struct kap_rule_result result;
    /* Handle of the subscription to the process-wide log. */
    int log_subscription;
};

_Static_assert(offsetof(struct kap_rule, services) == 0, "one ctx stands for both");

/* The rule whose nodes are executing, or NULL. All rules subscribe to the same log, and this says which one an error
 * belongs to. */
static struct kap_rule *running_rule;

/* --- Alerts and notifications --- */

static struct kap_rule_alert *find_open_alert(const struct kap_rule *r, struct kap_str id)
{
    const uintptr_t number = (uintptr_t)kap_map_get(r->open_alerts, id);
    return number ? &r->alerts[number - 1] : NULL;
}

static struct kap_rule_alert *begin_alert(struct kap_rule *r, const struct kap_event *ev)
{
    KAP_GROW(r->alerts, r->alerts_cap, r->nalerts + 1);
    struct kap_rule_alert *a = &r->alerts[r->nalerts++];
    *a = (struct kap_rule_alert){ .id = kap_arena_str(r->arena, ev->id), .begin_ns = ev->time_ns, .is_open = true };
    a->group = kap_arena_str(r->arena, ev->group);
    kap_map_put(r->open_alerts, a->id, (void *)(uintptr_t)r->nalerts);
    return a;
}

/* Applies an event to the alert with its ID: begins the alert, raises its level, or ends it. */
static void update_alert(struct kap_rule *r, const struct kap_event *ev)
{
    struct kap_rule_alert *a = find_open_alert(r, ev->id);
    if (!a && ev->level == KAP_LEVEL_OK)
        return;
    if (!a)
        a = begin_alert(r, ev);
    a->end_ns = KAP_MAX(a->begin_ns, ev->time_ns);
    if (ev->level > a->level) {
        a->level = ev->level;
        a->message = kap_arena_str(r->arena, ev->message);
    }
    if (ev->level != KAP_LEVEL_OK)
        return;
    a->is_open = false;
    r->last_recovered = (size_t)(a - r->alerts) + 1;
    kap_map_del(r->open_alerts, ev->id);
}

/* Returns the index of the handler in r->handlers, and adds it if it is new. */
static size_t find_or_add_handler(struct kap_rule *r, const struct kap_rule_receiver *to)
{
    size_t i = 0;
    while (i < r->nhandlers && !kap_str_eq(r->handlers[i].name, to->name))
        i++;
    if (i == r->nhandlers) {
        KAP_GROW(r->handlers, r->handlers_cap, i + 1);
        r->handlers[r->nhandlers++] = (struct kap_rule_handler){ .name = kap_arena_str(r->arena, to->name),
                                                                 .is_oncall = to->is_oncall };
    }
    return i;
}

static void count_messages(struct kap_rule *r, size_t handler, uint64_t n)
{
    r->handlers[handler].notifications += n;
    r->result.notifications += n;
}

static struct handler_queue *find_or_add_queue(struct kap_rule *r, const struct kap_rule_receiver *to, size_t handler)
{
    KAP_AUTO_FREE char *key = kap_asprintf("%.*s/%.*s", KAP_STR_ARG(to->topic), KAP_STR_ARG(to->id));
    struct handler_queue *l = kap_map_get(r->queues, kap_str(key));
    if (!l) {
        l = KAP_NEW(struct handler_queue);
        *l = (struct handler_queue){ kap_messages_new(r->b->single_messages), handler };
        kap_map_put(r->queues, kap_str(key), l);
    }
    return l;
}

/* Counts the messages that all handler queues send up to `until_ns`. */
static void send_messages(struct kap_rule *r, int64_t until_ns)
{
    void *queue;
    for (size_t i = 0; kap_map_next(r->queues, &i, NULL, &queue);) {
        const struct handler_queue *l = queue;
        count_messages(r, l->handler, kap_messages_send(l->messages, until_ns));
    }
}

static void list_notification(struct kap_rule *r, const struct kap_event *ev, size_t handler)
{
    if (!r->b->lists_notifications || r->result.nlisted == KAP_BACKTEST_LISTED)
        return;
    KAP_GROW(r->listed, r->listed_cap, r->result.nlisted + 1);
    r->listed[r->result.nlisted++] = (struct kap_rule_notification){ .handler = r->handlers[handler].name,
                                                                     .id = kap_arena_str(r->arena, ev->id),
                                                                     .message = kap_arena_str(r->arena, ev->message),
                                                                     .time_ns = ev->time_ns,
                                                                     .duration_ns = ev->duration_ns,
                                                                     .level = ev->level };
}

/* Counts an event that reaches a handler, either as one message or through the handler's queue. If `ev` is NULL, the
 * handler is only added to the result. */
static void on_notification(void *ctx, const struct kap_event *ev, const struct kap_rule_receiver *to)
{
    struct kap_rule *r = ctx;
    const size_t handler = find_or_add_handler(r, to);
    if (!ev)
        return;
    list_notification(r, ev, handler);
    struct kap_rule_alert *a = find_open_alert(r, ev->id);
    /* A recovery reaches the node's named topic after the alert was ended. */
    if (!a && r->last_recovered && kap_str_eq(r->alerts[r->last_recovered - 1].id, ev->id))
        a = &r->alerts[r->last_recovered - 1];
    if (a)
        a->notifications++;
    if (!to->combines_alerts) {
        count_messages(r, handler, 1);
        return;
    }
    const struct handler_queue *l = find_or_add_queue(r, to, handler);
    count_messages(r, handler, kap_messages_send(l->messages, kap_runner_now(r->runner)));
    kap_messages_add(l->messages, ev->id, kap_runner_now(r->runner));
}

/* Receives an event from an alert node, updates the alert, and passes the event to the topics. For a node with
 * .topic(), the same event arrives a second time for that topic, with `origin` set; only the first is counted. A
 * recovery ends the alert after the handlers were called, so that their notifications count for it. */
static void on_alert(void *ctx, struct kap_event *ev)
{
    struct kap_rule *r = ctx;
    const bool is_recovery = ev->level == KAP_LEVEL_OK;
    const bool is_counted = !ev->origin && !kap_rule_topics_is_inhibited(r->topics, ev);
    r->result.events += is_counted;
    if (is_counted && !is_recovery)
        update_alert(r, ev);
    kap_rule_topics_collect(r->topics, ev, kap_runner_now(r->runner));
    if (!ev->origin && is_recovery)
        update_alert(r, ev);
}

static void execute_command(void *ctx, struct kap_str command)
{
    const struct kap_rule *r = ctx;
    kap_rule_topics_execute(r->topics, command, kap_runner_now(r->runner), kap_offline_collect_recovery);
}

/* Returns the number of global handlers of an alert node, but at least 1. A node without any handler would emit no
 * events, and its alerts would be missing from the result. */
static size_t alert_globals(void *ctx, const struct kap_graph_node *node, bool *changes_only)
{
    const size_t n = kap_rule_topics_globals(((const struct kap_rule *)ctx)->topics, node, changes_only);
    return KAP_MAX(n, 1);
}

static enum kap_status alert_open(void *ctx, struct kap_str topic, const struct kap_graph_node *node,
                                  struct kap_error *err)
{
    return kap_rule_topics_open(((const struct kap_rule *)ctx)->topics, topic, node, err);
}

static void alert_close(void *ctx, struct kap_str topic, const struct kap_graph_node *node)
{
    kap_rule_topics_close(((const struct kap_rule *)ctx)->topics, topic);
}

/* --- HTTP requests and logged errors --- */

/* Responds to a node's HTTP request without sending it. httpPost gets an empty body and continues. sideload, which uses
 * GET, gets "{}", which means no values in both JSON and YAML. */
static void simulate_http(void *ctx, const struct kap_http_request *req, struct kap_http_reply *ret,
                          struct kap_arena *arena)
{
    *ret = (struct kap_http_reply){ .status = 200,
                                    .body = strcmp(req->method, "GET") == 0 ? KAP_STR("{}") : KAP_STR("") };
}

/* A type error of a lambda expression advises a conversion even if an operand is missing, where none can help. */
static struct kap_str correct_advice(struct kap_arena *arena, struct kap_str error)
{
    const char *advice = strstr(error.p, ". see bool()");
    if (!advice || !(strstr(error.p, "got missing ") || strstr(error.p, " missing. see bool()")))
        return kap_arena_str(arena, error);
    return kap_str(kap_arena_printf(arena, "%.*s. The point lacks a field that the expression reads",
                                    (int)(advice - error.p), error.p));
}

/* Keeps the first error that a node of this rule logs. The first one within the range replaces one from before it. */
static void on_log(void *ctx, enum kap_log_level level, int64_t time_ns, const char *service, const char *msg,
                   const struct kap_kv *kvs, struct kap_str line)
{
    struct kap_rule *r = ctx;
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    if (level != KAP_LOG_ERROR || running_rule != r || (r->result.error.n && !r->is_error_old))
        return;
    kap_runner_error_text(msg, kvs, &text);
    r->is_error_old = false;
    r->result.error = correct_advice(r->arena, kap_buf_str(&text));
}

/* --- Detecting nodes that always fail --- */

/* Returns the number of messages that the parents of a node have sent to it. */
static int64_t count_received(const struct kap_node *n)
{
    int64_t sum = 0;
    for (size_t i = 0; i < n->gn->nparents; i++) {
        const struct kap_node *parent = &n->instance->nodes[n->gn->parents[i]->index];
        for (size_t k = 0; k < parent->nout; k++)
            sum += parent->out[k].to == n ? kap_counter_get(&parent->out[k].count) : 0;
    }
    return sum;
}

static struct suspect read_suspect(const struct kap_node *n)
{
    return (struct suspect){ n, count_received(n), kap_counter_get(&n->errors), kap_counter_get(&n->successes) };
}

/* Makes every node that has a parent a suspect, with its current counts. */
static void reset_suspects(struct kap_rule *r)
{
    const struct kap_instance *s = kap_runner_instance(r->runner);
    r->suspects = kap_realloc(r->suspects, (s->n + 1) * sizeof *r->suspects);
    r->nsuspects = 0;
    for (size_t i = 0; i < s->n; i++) {
        const struct kap_node *n = &s->nodes[i];
        if (n->gn->nparents)
            r->suspects[r->nsuspects++] = read_suspect(n);
    }
}

/* Removes the suspects that have received messages without a new error. It is called after each input: comparing the
 * totals at the end would not work, because one message may cause several errors. */
static void update_suspects(struct kap_rule *r)
{
    size_t left = 0;
    for (size_t i = 0; i < r->nsuspects; i++) {
        const struct suspect was = r->suspects[i];
        struct suspect now = read_suspect(was.node);
        now.has_failed = was.has_failed || now.received > was.received;
        if (now.successes == was.successes && (now.received == was.received || now.errors > was.errors))
            r->suspects[left++] = now;
    }
    r->nsuspects = left;
}

/* Looks for the node at which all data of the rule have ended. */
static void find_dropping_node(struct kap_rule *r)
{
    const struct kap_instance *s = kap_runner_instance(r->runner);
    for (size_t i = 0; i < s->n && !r->result.dropping_node; i++) {
        const struct kap_node *n = &s->nodes[i];
        const char *reason = n->reasons ? n->reasons[KAP_REASONS_DROPPED].text : NULL;
        if (!reason || n->nout == 0)
            continue;
        const int64_t emitted = kap_counter_get(&n->out[0].count);
        const bool joins_batches = n->gn->type == &kap_node_join && n->gn->edge == KAP_EDGE_BATCH;
        const int64_t passed = joins_batches ? kap_counter_get(&n->successes) : emitted;
        if (2 * passed <= emitted) {
            r->result.has_passed_some = passed > 0;
            r->result.dropping_node = n->gn;
            r->result.drop_reason = kap_arena_str(r->arena, kap_str(reason)).p;
        }
    }
}

/* --- Creation and destruction --- */

static void set_services(struct kap_rule *r)
{
    kap_offline_init_services(&r->services);
    if (r->b->hostname.n)
        r->services.hostname = r->b->hostname;
    r->services.is_fast_forward = true;
    r->services.alert_collect = on_alert;
    r->services.alert_command = execute_command;
    r->services.alert_globals = alert_globals;
    r->services.alert_open = alert_open;
    r->services.alert_close = alert_close;
    r->services.http = simulate_http;
}

enum kap_status kap_rule_new(const struct kap_backtest *b, const struct kap_muted_registry *q, struct kap_graph *graph,
                             struct kap_str task, int64_t start_ns, struct kap_rule **ret, struct kap_error *err)
{
    struct kap_rule *r = KAP_NEW(struct kap_rule);
    r->b = b;
    r->queues = kap_map_new();
    r->graph = kap_graph_ref(graph);
    r->arena = kap_arena_new();
    r->open_alerts = kap_map_new();
    r->log_subscription = kap_log_subscribe(on_log, r);
    set_services(r);
    const struct kap_runner_options options = { .task = task, .services = &r->services, .now_ns = start_ns };
    enum kap_status st = kap_rule_topics_new(b, q->list, on_notification, r, &r->topics, err);
    running_rule = r;
    if (st == KAP_OK)
        st = kap_runner_new(graph, &options, &r->runner, err);
    running_rule = NULL;
    if (st != KAP_OK) {
        kap_rule_free(r);
        return st;
    }
    kap_rule_topics_list(r->topics);
    reset_suspects(r);
    *ret = r;
    return KAP_OK;
}

void kap_rule_free(struct kap_rule *r)
{
    if (!r)
        return;
    kap_runner_free(r->runner);
    kap_rule_curve_free(r->curve);
    kap_rule_topics_free(r->topics);
    kap_log_unsubscribe(r->log_subscription);
    kap_graph_unref(r->graph);
    void *queue;
    for (size_t i = 0; kap_map_next(r->queues, &i, NULL, &queue);) {
        kap_messages_free(((struct handler_queue *)queue)->messages);
        kap_free(queue);
    }
    kap_map_free(r->queues);
    kap_free(r->suspects);
    kap_map_free(r->open_alerts);
    kap_free(r->alerts);
    kap_free(r->handlers);
    kap_free(r->listed);
    kap_arena_free(r->arena);
    kap_free(r);
}

/* --- Feeding data --- */

void kap_rule_record_curve(struct kap_rule *r)
{
    r->curve = kap_rule_curve_new(r->b, r->graph, r->runner);
}

/* Marks the rule as running, and advances the clocks of its runner and its topics to `ns`. Follow it with
 * end_step(). */
static void begin_step(struct kap_rule *r, int64_t ns)
{
    running_rule = r;
    kap_runner_advance_if_later(r->runner, ns);
    kap_rule_topics_tick(r->topics, ns);
}

/* Completes the processing of one input. Fails if a node has ended the task with an error. */
static enum kap_status end_step(struct kap_rule *r, struct kap_error *err)
{
    update_suspects(r);
    running_rule = NULL;
    return kap_runner_check(r->runner, err);
}

enum kap_status kap_rule_feed_point(struct kap_rule *r, const struct kap_point *p, int64_t clock_ns,
                                    struct kap_error *err)
{
    begin_step(r, clock_ns);
    kap_runner_point(r->runner, NULL, p);
    return end_step(r, err);
}

enum kap_status kap_rule_feed_block(struct kap_rule *r, const char *node, const struct kap_block *b,
                                    struct kap_error *err)
{
    begin_step(r, b->time_ns);
    kap_runner_block(r->runner, node, b);
    return end_step(r, err);
}

enum kap_status kap_rule_end_response(struct kap_rule *r, const char *node, int64_t time_ns, int64_t batch_ns,
                                      struct kap_error *err)
{
    begin_step(r, time_ns);
    kap_runner_end_response(r->runner, node, batch_ns);
    kap_runner_progress(r->runner, node, batch_ns + 1); /* With offset(), batches are older than their ticks. */
    return end_step(r, err);
}

static uint64_t count_errors(const struct kap_rule *r)
{
    const struct kap_instance *s = kap_runner_instance(r->runner);
    uint64_t n = 0;
    for (size_t i = 0; i < s->n; i++)
        n += (uint64_t)kap_counter_get(&s->nodes[i].errors);
    return n;
}

/* Keeps only the open alerts, and resets their counts of notifications. */
static void drop_ended_alerts(struct kap_rule *r)
{
    size_t n = 0;
    for (size_t i = 0; i < r->nalerts; i++) {
        if (!r->alerts[i].is_open)
            continue;
        r->alerts[n] = r->alerts[i];
        r->alerts[n].notifications = 0;
        kap_map_put(r->open_alerts, r->alerts[n].id, (void *)(uintptr_t)(n + 1));
        n++;
    }
    r->nalerts = n;
    r->last_recovered = 0;
}

enum kap_status kap_rule_count_from(struct kap_rule *r, int64_t time_ns, struct kap_error *err)
{
    begin_step(r, KAP_MAX(time_ns - 1, kap_runner_now(r->runner)));
    KAP_TRY(end_step(r, err));
    send_messages(r, time_ns);
    drop_ended_alerts(r);
    for (size_t i = 0; i < r->nhandlers; i++)
        r->handlers[i].notifications = 0;
    r->result = (struct kap_rule_result){ .error = r->result.error };
    r->errors_before_range = count_errors(r);
    r->is_error_old = true;
    reset_suspects(r);
    return KAP_OK;
}

enum kap_status kap_rule_finish(struct kap_rule *r, int64_t end_ns, struct kap_error *err)
{
    begin_step(r, end_ns);
    kap_runner_finish(r->runner);
    KAP_TRY(end_step(r, err));
    send_messages(r, INT64_MAX);
    for (size_t i = 0; i < r->nalerts; i++)
        if (r->alerts[i].is_open)
            r->alerts[i].end_ns = KAP_MAX(r->alerts[i].begin_ns, end_ns);
    r->result.errors = count_errors(r) - r->errors_before_range;
    if (r->is_error_old && r->result.errors == 0)
        r->result.error = KAP_STR("");
    for (size_t i = 0; i < r->nsuspects && !r->result.failing_node; i++)
        if (r->suspects[i].has_failed)
            r->result.failing_node = r->suspects[i].node->gn;
    find_dropping_node(r);
    return KAP_OK;
}

void kap_rule_get_result(const struct kap_rule *r, struct kap_rule_result *ret)
{
    *ret = r->result;
    ret->alerts = r->alerts;
    ret->nalerts = r->nalerts;
    ret->listed = r->listed;
    ret->handlers = r->handlers;
    ret->nhandlers = r->nhandlers;
    ret->curve = r->curve;
}
