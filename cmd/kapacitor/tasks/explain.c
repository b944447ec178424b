/* The commands `kapacitor task trace` and `task explain`, which show what a running task does with its points, and why
 * it drops them. They show the task on the member that -url names, or on another member if it does not run there.
 *
 * A "trace" is the path of one point or batch through the task's nodes, which the server streams as one line of JSON.
 * Its "steps" are the outputs of nodes, its "ends" say where and why it went no further, and its "errors" what failed.
 * `trace` prints traces as they arrive. `explain` prints the counters of each node, with the last output that it saw in
 * a short period of tracing. */
#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "base/time/duration.h"
#include "commands.h"

#include <stdio.h>

/* The values of the flags. Each is NULL if the flag is not given. */
static const char *wait_for, *every, *limit, *only_node, *count;

/* --- Formatting points --- */

static void add_value(struct kap_buf *b, const json_t *v)
{
    if (json_is_real(v)) {
        kap_number_json(b, json_real_value(v));
        return;
    }
    KAP_AUTO_FREE char *text = json_dumps(v, JSON_ENCODE_ANY);
    kap_buf_adds(b, text ? text : "null");
}

/* Appends the point of a trace or step, as in "cpu,host=a usage=3 2020-01-01T00:00:01Z". For a batch, appends the word
 * "batch" and the name, tags and time of the batch. */
static void add_message(struct kap_buf *b, const json_t *step)
{
    json_t *point = json_object_get(step, "point"), *batch = json_object_get(step, "batch"), *v;
    const json_t *m = point ? point : batch;
    const char *key, *between = " ";
    kap_buf_addf(b, "%s%s", point ? "" : "batch ", json_string_value(json_object_get(m, "name")));
    json_object_foreach(json_object_get(m, "tags"), key, v) kap_buf_addf(b, ",%s=%s", key, json_string_value(v));
    json_object_foreach(json_object_get(m, "fields"), key, v)
    {
        kap_buf_addf(b, "%s%s=", between, key);
        add_value(b, v);
        between = ",";
    }
    kap_buf_addf(b, " %s", json_string_value(json_object_get(m, "time")));
}

/* --- Reading the stream of traces --- */

/* The state of splitting the streamed response into traces. */
struct trace_reader {
    /* The part of the current line that has arrived. */
    struct kap_buf line;
    /* Receives each trace, and returns false to end the stream. */
    bool (*fn)(void *ctx, json_t *trace);
    void *ctx;
};

/* Splits a chunk of the response into lines, and passes each trace to the callback. Returns false to end the stream. */
static bool on_response_chunk(void *ctx, struct kap_str chunk)
{
    struct trace_reader *f = ctx;
    while (chunk.n > 0) {
        const char *newline = memchr(chunk.p, '\n', chunk.n);
        const size_t n = newline ? (size_t)(newline - chunk.p) + 1 : chunk.n;
        kap_buf_addn(&f->line, chunk.p, n);
        chunk = kap_strn(chunk.p + n, chunk.n - n);
        if (!newline)
            return true;
        json_t *trace = json_loadb(f->line.p, f->line.n, 0, NULL);
        kap_buf_reset(&f->line);
        const bool more = trace == NULL || f->fn(f->ctx, trace);
        json_decref(trace);
        if (!more)
            return false;
    }
    return true;
}

/* Streams the traces of a task to `fn` for `for_ns`. If that is 0, continues until `fn`, the server or the user ends
 * the stream. `query` is the URL's query, with its '?'. */
static enum kap_status follow_traces(struct kap_client *c, const char *task, const char *query, int64_t for_ns,
                                     bool (*fn)(void *ctx, json_t *trace), void *ctx, struct kap_error *err)
{
    struct trace_reader f = { .fn = fn, .ctx = ctx };
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    kap_buf_adds(&path, "/kapacitor/v1/trace/");
    kap_client_escape(&path, task);
    kap_buf_adds(&path, query);
    const enum kap_status st = kap_client_follow(c, path.p, for_ns, on_response_chunk, &f, err);
    kap_buf_done(&f.line);
    return st;
}

/* --- The command `trace` --- */

/* Returns true if the trace involves the node in -node, or if that flag is not given. */
static bool matches_node_flag(const json_t *trace)
{
    if (!only_node)
        return true;
    const char *const parts[] = { "steps", "ends", "errors" };
    for (size_t p = 0; p < KAP_COUNT(parts); p++) {
        size_t i;
        json_t *one;
        json_array_foreach(json_object_get(trace, parts[p]), i,
                           one) if (strcmp(json_string_value(json_object_get(one, "node")), only_node) ==
                                    0) return true;
    }
    return false;
}

/* Appends a line for each item of the trace's array `part`, with its node and its field `text_key`. */
static void add_lines(struct kap_buf *b, const json_t *trace, const char *part, const char *text_key)
{
    size_t i;
    json_t *one;
    json_array_foreach(json_object_get(trace, part), i, one)
        kap_buf_addf(b, "    %-16s %s: %s\n", json_string_value(json_object_get(one, "node")), part,
                     json_string_value(json_object_get(one, text_key)));
}

/* Prints one trace. `ctx` points to the number of traces still to print, which is negative without a limit. Returns
 * false when that is used up or the output fails. */
static bool print_trace(void *ctx, json_t *trace)
{
    int64_t *left = ctx;
    if (!matches_node_flag(trace))
        return true;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    if (kap_command_json) {
        KAP_AUTO_FREE char *text = json_dumps(trace, JSON_COMPACT);
        kap_buf_addf(&b, "%s\n", text);
    } else {
        size_t i;
        json_t *step;
        add_message(&b, trace);
        kap_buf_addf(&b, " at %s\n", json_string_value(json_object_get(trace, "at")));
        json_array_foreach(json_object_get(trace, "steps"), i, step)
        {
            kap_buf_addf(&b, "    %-16s -> ", json_string_value(json_object_get(step, "node")));
            add_message(&b, step);
            kap_buf_addc(&b, '\n');
        }
        const json_int_t more = json_integer_value(json_object_get(trace, "more"));
        if (more > 0)
            kap_buf_addf(&b, "    and %lld more\n", (long long)more);
        add_lines(&b, trace, "errors", "error");
        add_lines(&b, trace, "ends", "why");
    }
    return kap_program_print(&b) && (*left < 0 || --*left > 0);
}

/* Fails if the task has no node with the name in -node. Otherwise the command would wait forever without printing
 * anything. */
static enum kap_status check_node(struct kap_client *c, const char *task, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    KAP_AUTO_BUF struct kap_buf names = { 0 };
    json_t *response = NULL, *node;
    size_t i;
    bool found = false;
    kap_buf_adds(&path, "/explain/");
    kap_client_escape(&path, task);
    KAP_TRY(kap_client_call_json(c, "GET", path.p, NULL, &response, err));
    json_array_foreach(json_object_get(response, "nodes"), i, node)
    {
        const char *name = json_string_value(json_object_get(node, "node"));
        found |= strcmp(name, only_node) == 0;
        kap_buf_addf(&names, "%s%s", i ? ", " : "", name);
    }
    json_decref(response);
    return found ? KAP_OK
                 : kap_fail(err, KAP_EINVAL, "the task has no node %s; it has %s", only_node, kap_buf_str(&names).p);
}

static int run_trace(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    int64_t left = -1;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return kap_command_usage_error(err.msg);
    if (n != 1)
        return kap_command_usage_error("Must specify one task ID");
    if (count && (!kap_str_to_i64(kap_str(count), &left) || left < 1))
        return kap_command_usage_error("-count is a number from 1 on");
    if (only_node && check_node(c, args[0], &err) != KAP_OK)
        return kap_program_report_error(&err);
    KAP_AUTO_BUF struct kap_buf query = { 0 };
    kap_buf_adds(&query, "?every=");
    kap_client_escape(&query, every ? every : "1");
    kap_buf_adds(&query, "&limit=");
    kap_client_escape(&query, limit ? limit : "20");
    const enum kap_status st = follow_traces(c, args[0], query.p, 0, print_trace, &left, &err);
    return st == KAP_OK ? 0 : kap_program_report_error(&err);
}

/* --- The command `explain` --- */

/* Stores each step of the trace in the JSON object `ctx` under its node's name, so that the latest step of each node
 * remains. */
static bool remember_last_steps(void *ctx, json_t *trace)
{
    size_t i;
    json_t *step;
    json_array_foreach(json_object_get(trace, "steps"), i, step)
        json_object_set(ctx, json_string_value(json_object_get(step, "node")), step);
    return true;
}

/* Appends a line "COUNT `what`: REASON" for each item of the list. `text_key` is the field with the reason. */
static void add_reasons(struct kap_buf *b, const json_t *list, const char *what, const char *text_key)
{
    size_t i;
    json_t *one;
    json_array_foreach(list, i, one)
        kap_buf_addf(b, "    %lld %s: %s\n", (long long)json_integer_value(json_object_get(one, "count")), what,
                     json_string_value(json_object_get(one, text_key)));
}

/* Appends the report about one node. `last` maps the names of nodes to their latest steps. */
static void add_node(struct kap_buf *b, const json_t *node, const json_t *last)
{
    const char *name = json_string_value(json_object_get(node, "node"));
    const json_t *parents = json_object_get(node, "parents");
    kap_buf_addf(b, "%s", name);
    for (size_t i = 0; i < json_array_size(parents); i++)
        kap_buf_addf(b, "%s%s", i ? ", " : " after ", json_string_value(json_array_get(parents, i)));
    kap_buf_addf(b, "\n    %lld in, %lld out", (long long)json_integer_value(json_object_get(node, "in")),
                 (long long)json_integer_value(json_object_get(node, "out")));
    const json_int_t groups = json_integer_value(json_object_get(node, "groups"));
    if (groups > 0)
        kap_buf_addf(b, ", %lld groups", (long long)groups);
    kap_buf_addc(b, '\n');
    add_reasons(b, json_object_get(node, "dropped"), "dropped", "why");
    add_reasons(b, json_object_get(node, "late"), "late", "why");
    add_reasons(b, json_object_get(node, "errors"), "errors", "error");
    const char *key;
    json_t *v;
    json_object_foreach(json_object_get(node, "counters"), key, v)
        kap_buf_addf(b, "    %s: %lld\n", key, (long long)json_integer_value(v));
    const json_int_t in = json_integer_value(json_object_get(node, "in"));
    const char *buffering_reason = json_string_value(json_object_get(node, "holds"));
    if (buffering_reason && in > 0 && json_integer_value(json_object_get(node, "out")) == 0)
        kap_buf_addf(b, "    nothing yet: %s\n", buffering_reason);
    const json_t *step = json_object_get(last, name);
    if (step) {
        kap_buf_adds(b, "    last: ");
        add_message(b, step);
        kap_buf_addc(b, '\n');
    }
}

static int run_explain(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct kap_error err;
    int64_t wait_ns = 2 * KAP_S;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return kap_command_usage_error(err.msg);
    if (n != 1)
        return kap_command_usage_error("Must specify one task ID");
    if (wait_for && (kap_duration_parse_go(kap_str(wait_for), &wait_ns, NULL) != KAP_OK || wait_ns < 0))
        return kap_command_usage_error("-wait is a duration such as 10s");
    json_t *last = json_object(), *response = NULL;
    KAP_AUTO_BUF struct kap_buf path = { 0 };
    kap_buf_adds(&path, "/explain/");
    kap_client_escape(&path, args[0]);
    if (wait_ns > 0)
        (void)follow_traces(c, args[0], "?limit=1000", wait_ns, remember_last_steps, last, &err);
    const enum kap_status st = kap_client_call_json(c, "GET", path.p, NULL, &response, &err);
    if (st == KAP_OK && kap_command_json) {
        json_object_set(response, "last", last);
        json_decref(last);
        return kap_command_print_json(response);
    }
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    size_t i;
    json_t *node;
    const char *filled_from = json_string_value(json_object_get(response, "filled_from"));
    if (filled_from)
        kap_buf_addf(&out, "filled from %s on\n", filled_from);
    json_array_foreach(json_object_get(response, "nodes"), i, node) add_node(&out, node, last);
    json_array_foreach(json_object_get(response, "warnings"), i, node)
        kap_buf_addf(&out, "warning: %s\n", json_string_value(node));
    json_decref(response);
    json_decref(last);
    return st == KAP_OK ? kap_command_print(&out) : kap_program_report_error(&err);
}

static const struct kap_flag explain_flags[] = {
    { KAP_FLAG_STRING, "wait", &wait_for, "How long to wait for the last values of the nodes. Default: 2s." },
    KAP_JSON_FLAG,
    { 0 },
};
static const struct kap_flag trace_flags[] = {
    { KAP_FLAG_STRING, "count", &count, "End after this number of points. Default: no limit." },
    { KAP_FLAG_STRING, "every", &every, "Follow one of N points. Default: 1." },
    { KAP_FLAG_STRING, "limit", &limit, "Most points in a second. Default: 20." },
    { KAP_FLAG_STRING, "node", &only_node, "Only points that reach this node." },
    KAP_JSON_FLAG,
    { 0 },
};

const struct kap_command kap_explain_commands[] = {
    { "explain", explain_flags, run_explain },
    { "trace", trace_flags, run_trace },
    { 0 },
};
