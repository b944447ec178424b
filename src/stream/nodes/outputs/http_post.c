/* The httpPost node: posts each point or batch to a URL. The callbacks are those of stream/runtime/node.h.
 *
 * The worker must not wait for a response. So each message is copied into a queue (stream/runtime/delayed_messages.h),
 * and its request runs as a background job. Without codeField() the message is passed on at once. With it, the message
 * is passed on when its response has arrived, with the status in that field. In a cluster a request is a *shared call*:
 * one replica of the task makes it, and all replicas get its status. */
#include <stdio.h>
#include <strings.h>

#include "alerts/notify/httppost.h"
#include "base/text/escape_data.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/text/text.h"
#include "base/network/url.h"
#include "stream/nodes/nodes.h"
#include "stream/runtime/delayed_messages.h"
#include "stream/runtime/instance.h"
#include "stream/runtime/util.h"
#include "lang/template/marks.h"

/* The argument and properties of the node. The table `props` documents the properties. */
struct config {
    struct kap_strings urls, endpoints;
    struct kap_keyed_values headers;
    struct kap_str code_field;
    int64_t timeout_ns;
    bool capture_response;
};

/* Node-wide state. */
struct state {
    /* The messages that wait for their requests. It must be the first member. */
    struct kap_delayed backlog;
    const struct config *cfg;
    /* The templates of the URL and of the body. `row` is NULL if the body is JSON. */
    struct kap_template *url, *row;
    /* The source text of the template `url`. */
    struct kap_str url_pattern;
    /* The header lines, each "Name: value" with a zero byte after it. */
    struct kap_buf headers;
    /* The field for the status of the response, or NULL without codeField(). */
    const struct kap_sym *code_field;
    /* Scratch buffer for the fields of an emitted point. */
    struct kap_field_buf fields;
    /* `arena` is reset for each request. `node_arena` holds the headers and `url_pattern`. */
    struct kap_arena *arena, *node_arena;
    /* Identifies this start of the node in shared calls. */
    uint64_t caller;
    /* The error of this member's latest failed attempt since the last response, or NULL. Owned. */
    char *last_error;
};

/* Group state. */
struct group {
    struct kap_batch batch; /* The batch that is arriving. */
};

static size_t start_request(struct kap_node *n, void *state, struct kap_delayed_message *m);
static bool finish_request(struct kap_node *n, void *state, struct kap_delayed_message *m);

static void close_post(struct kap_node *n, void *state)
{
    struct state *s = state;
    kap_delayed_done(n, &s->backlog);
    kap_buf_done(&s->headers);
    kap_free(s->last_error);
    kap_template_free(s->url);
    kap_template_free(s->row);
    kap_field_buf_done(&s->fields);
    kap_arena_free(s->arena);
    kap_arena_free(s->node_arena);
}

/* Builds `s->headers` from the endpoint's headers and credentials, the content type, and the script's headers. Later
 * ones replace earlier ones of the same name. `e` may be NULL. */
static void make_headers(struct state *s, const struct kap_httppost_endpoint *e)
{
    struct kap_headers all = { 0 };
    for (size_t i = 0; e && i < e->nheaders; i++)
        kap_headers_set(&all, s->node_arena, e->headers[i].name, e->headers[i].value);
    if (e && e->username.n && e->password.n) {
        KAP_AUTO_FREE char *value = kap_basic_auth(e->username, e->password);
        kap_headers_set(&all, s->node_arena, KAP_STR("Authorization"), kap_str(value));
    }
    if (!s->row)
        kap_headers_set(&all, s->node_arena, KAP_STR("Content-Type"), KAP_STR("application/json"));
    for (size_t i = 0; i < s->cfg->headers.n; i++)
        kap_headers_set(&all, s->node_arena, kap_sym_str(s->cfg->headers.v[i].key), s->cfg->headers.v[i].v.s);
    for (const char **line = kap_headers_lines(&all, s->node_arena); *line; line++)
        kap_buf_addn(&s->headers, *line, strlen(*line) + 1);
}

/* Compiles the endpoint's template for the body, if it has one. */
static enum kap_status open_row_template(struct state *s, const struct kap_httppost_endpoint *e, struct kap_error *err)
{
    if (e->row_template.n)
        return kap_template_new("row", e->row_template, KAP_TEMPLATE_JSON, &s->row, err);
    if (!e->row_template_file.n)
        return KAP_OK;
    KAP_AUTO_FREE char *path = kap_strndup(e->row_template_file.p, e->row_template_file.n);
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    if (kap_text_read_file(path, KAP_HTTPPOST_TEMPLATE_BYTES, &text, err) != KAP_OK)
        return kap_wrap(err, "failed to read row template file");
    return kap_template_new("row", kap_buf_str(&text), KAP_TEMPLATE_JSON, &s->row, err);
}

/* Looks up the endpoint, compiles the templates, and creates the queue of requests. */
static enum kap_status configure_node(struct kap_node *n, struct state *s, struct kap_error *err)
{
    const struct kap_services *services = kap_node_services(n);
    const struct config *c = s->cfg;
    const struct kap_httppost_endpoint *e = NULL;
    if (c->endpoints.n) {
        e = services->httppost_endpoint(services->ctx, c->endpoints.v[0]);
        if (!e)
            return kap_fail(err, KAP_EINVAL, "endpoint '%.*s' does not exist", KAP_STR_ARG(c->endpoints.v[0]));
        KAP_TRY(open_row_template(s, e, err));
    }
    s->url_pattern = kap_arena_str(s->node_arena, e ? e->url : c->urls.v[0]);
    if (kap_template_new("url", s->url_pattern, KAP_TEMPLATE_JSON, &s->url, err) != KAP_OK)
        return kap_wrap(err, "error in url templating");
    make_headers(s, e);
    s->backlog = (struct kap_delayed){ start_request, finish_request,
                                       kap_jobs_new(n, kap_url_find_public_address(s->url_pattern)) };
    return KAP_OK;
}

static enum kap_status open_post(struct kap_node *n, void *state, struct kap_error *err)
{
    static _Atomic uint64_t starts;
    struct state *s = state;
    s->caller = ++starts;
    s->cfg = kap_node_config(n);
    s->code_field = s->cfg->code_field.n ? kap_sym(s->cfg->code_field) : NULL;
    s->arena = kap_arena_new();
    s->node_arena = kap_arena_new_small();
    const enum kap_status status = configure_node(n, s, err);
    if (status != KAP_OK)
        close_post(n, state);
    return status;
}

/* Writes the body of a request: the rendered template, whose data are `dot`, or else the row as JSON. */
static enum kap_status make_body(struct state *s, const struct kap_row *row, struct kap_tvalue dot,
                                 struct kap_buf *body, struct kap_error *err)
{
    if (s->row) {
        if (kap_template_render(s->row, dot, s->arena, body, err) != KAP_OK)
            return kap_wrap(err, "failed to execute template");
        return KAP_OK;
    }
    struct kap_json j;
    kap_json_init(&j, body, false);
    kap_json_object(&j);
    kap_json_member_array(&j, "series");
    const bool ok = kap_row_json(row, &j);
    kap_json_array_end(&j);
    kap_json_object_end(&j);
    kap_buf_addc(body, '\n');
    return ok ? KAP_OK : kap_fail(err, KAP_EINVAL, "failed to marshal row data json: json: unsupported value: NaN");
}

/* Appends the URL with the values from the data escaped, so that no tag or field can redirect the request. */
static enum kap_status render_url(const struct state *s, struct kap_tvalue dot, struct kap_buf *out,
                                  struct kap_error *err)
{
    struct kap_marked_text url;
    if (!kap_is_url_template(s->url_pattern))
        return kap_template_render(s->url, dot, s->arena, out, err);
    KAP_TRY(kap_template_render_marked(s->url, dot, (struct kap_marked_texts){ 0 }, s->arena, &url, err));
    kap_buf_add(out, kap_escape_data_in_url(url, s->arena));
    return KAP_OK;
}

/* A background job that makes one request. */
struct request {
    struct kap_node_job job;
    const struct kap_services *services;
    /* Identifies the request among those of all replicas. */
    struct kap_request_origin origin;
    struct kap_str url, body, headers;
    int64_t timeout_ns;
    /* The HTTP status of the response, or 0 if there was none. */
    int status;
    /* The beginning of the response body or the error text, or NULL if the status is 2xx. Owned. */
    char *error_text;
    /* Storage for the strings of `origin`, `url`, `body` and `headers`. */
    char texts[];
};

/* Returns a NULL-terminated array of pointers to the zero-terminated lines in `all`. */
static const char **split_headers(struct kap_str all, struct kap_arena *arena)
{
    size_t n = 0;
    for (size_t i = 0; i < all.n; i++)
        n += all.p[i] == '\0';
    const char **lines = KAP_ARENA_ARRAY(arena, const char *, n + 1);
    for (size_t i = 0; i < n; i++)
        lines[i] = i ? lines[i - 1] + strlen(lines[i - 1]) + 1 : all.p;
    lines[n] = NULL;
    return lines;
}

/* Makes the request, on a background thread. Returns false if it was cancelled. */
static bool send_request(struct kap_node_job *job, const _Atomic bool *cancel)
{
    enum { REPLY_BYTES = 512 };
    struct request *r = (struct request *)(void *)job;
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    const struct kap_http_request req = { "POST",        r->url,          r->body, split_headers(r->headers, arena),
                                          r->timeout_ns, .cancel = cancel };
    struct kap_http_reply reply = { 0 };
    if (r->services->http_shared)
        r->services->http_shared(r->services->ctx, &r->origin, &req, &reply, arena);
    else
        r->services->http(r->services->ctx, &req, &reply, arena);
    const struct kap_str text = reply.status ? reply.body : kap_str(reply.error ? reply.error : "");
    r->status = reply.status;
    if (reply.status / 100 != 2)
        r->error_text = kap_strndup(text.n ? text.p : "", KAP_MIN(text.n, (size_t)REPLY_BYTES));
    return !reply.is_cancelled;
}

static void free_request(struct kap_node_job *job)
{
    kap_free(((struct request *)(void *)job)->error_text);
    kap_free(job);
}

/* Returns a copy of the request that owns its strings, and its size in *ret_bytes. The strings of `r` then point into
 * the copy too. */
static struct kap_node_job *copy_request(struct request *r, size_t *ret_bytes)
{
    struct kap_str *const texts[] = { &r->origin.task, &r->origin.name, &r->url, &r->body, &r->headers };
    *ret_bytes = sizeof *r;
    for (size_t i = 0; i < KAP_COUNT(texts); i++)
        *ret_bytes += texts[i]->n + 1;
    struct request *copy = kap_calloc(1, *ret_bytes);
    char *to = copy->texts;
    for (size_t i = 0; i < KAP_COUNT(texts); to += texts[i++]->n + 1)
        texts[i]->p = texts[i]->n ? memcpy(to, texts[i]->p, texts[i]->n) : to;
    memcpy(copy, r, sizeof *r);
    return &copy->job;
}

/* Renders the request for a message, and starts it as `m->job`. Returns the bytes of the job, or 0 if rendering
 * failed. */
static size_t queue_request(struct kap_node *n, struct state *s, struct kap_row *row, struct kap_delayed_message *m)
{
    KAP_AUTO_BUF struct kap_buf url = { 0 }, body = { 0 }, name = { 0 };
    struct kap_error err;
    struct kap_str constant;
    size_t bytes;
    kap_arena_reset(s->arena);
    const bool plain = !s->row && kap_template_is_constant(s->url, &constant);
    struct kap_tvalue dot = { 0 };
    if (!plain)
        dot = kap_t_row(s->arena, row);
    if (make_body(s, row, dot, &body, &err) != KAP_OK || render_url(s, dot, &url, &err) != KAP_OK) {
        kap_node_error(n, m->batch.begin.group, "failed to POST data: %s", err.msg);
        return 0;
    }
    kap_buf_addf(&name, "%s %s %lld %llx %s", kap_node_name(n), m->run->s, (long long)m->batch.begin.time_ns,
                 (unsigned long long)row->tags->hash, row->name ? row->name->s : "");
    struct request r = {
        .job = { send_request, free_request },
        .services = kap_node_services(n),
        .origin = { kap_node_task(n), kap_buf_str(&name), s->caller },
        .url = kap_buf_str(&url),
        .body = kap_buf_str(&body),
        .headers = kap_buf_str(&s->headers),
        .timeout_ns = s->cfg->timeout_ns,
    };
    m->job = copy_request(&r, &bytes);
    kap_jobs_add(s->backlog.jobs, m->job);
    return bytes;
}

/* Returns true if the message is replayed from the input log and its request may already have been made. Such a message
 * gets no request and no status. It is queued nevertheless, so that it does not overtake the messages that wait. */
static bool may_have_been_posted(const struct kap_node *n)
{
    return kap_node_is_replaying(n) && (n->instance->recovery != KAP_RECOVERY_MOVED || n->instance->replay.has_gap);
}

/* Starts the request of a message that was just queued or loaded. Returns the bytes of its job, or 0 if it has none. */
static size_t start_request(struct kap_node *n, void *state, struct kap_delayed_message *m)
{
    if (may_have_been_posted(n))
        return 0;
    struct kap_row *row = m->point ? kap_row_from_point(m->point) : kap_row_from_batch(&m->batch);
    const size_t bytes = queue_request(n, state, row, m);
    kap_row_free(row);
    return bytes;
}

/* Reports a failed request as an error of the node, and as a problem of the server. With codeField() any status is a
 * result that the task deals with, so only a missing response is a problem then. */
static void report_response(struct kap_node *n, struct state *s, const struct request *r, const struct kap_group *kg)
{
    char status[32];
    snprintf(status, sizeof status, "status %d", r->status);
    /* A failure on another member arrives without a cause, and leaves the known one in place. */
    if (r->status || r->error_text[0]) {
        kap_free(s->last_error);
        s->last_error = r->status ? NULL : kap_strndup(r->error_text, strlen(r->error_text));
    }
    if (r->status == 0) {
        const char *cause = s->last_error ? s->last_error : "another member got no response, and its log has the cause";
        kap_node_error(n, kg, "failed to POST data: %s", cause);
        kap_delayed_report_result(&s->backlog, cause);
        return;
    }
    if (r->error_text)
        kap_node_error(n, kg, "POST returned non 2xx status code: %s (code %d)",
                       s->cfg->capture_response ? r->error_text
                                                : "unknown error, use .captureResponse() to capture the HTTP response",
                       r->status);
    kap_delayed_report_result(&s->backlog, r->error_text && !s->code_field ? status : NULL);
}

/* Returns a copy of the point with the status field. Its fields are valid until the next call. */
static struct kap_point add_status_field(struct state *s, const struct kap_point *p, int code)
{
    kap_field_buf_copy(&s->fields, p->fields, p->nfields);
    kap_field_buf_set(&s->fields, s->code_field, kap_value_i(code));
    return kap_point_with(p, &s->fields);
}

/* Handles the oldest queued message once its request is done. With codeField() it passes the message on. */
static bool finish_request(struct kap_node *n, void *state, struct kap_delayed_message *m)
{
    struct state *s = state;
    const struct request *r = (const struct request *)(const void *)m->job;
    const int code = r ? r->status : 0;
    if (r)
        report_response(n, s, r, m->batch.begin.group);
    if (!s->code_field)
        return true;
    if (m->point) {
        const struct kap_point q = may_have_been_posted(n) ? *m->point : add_status_field(s, m->point, code);
        kap_emit_point(n, &q);
        return true;
    }
    kap_emit_begin(n, &m->batch.begin);
    for (size_t i = 0; i < m->batch.n; i++) {
        const struct kap_point q = may_have_been_posted(n) ? *m->batch.points[i]
                                                           : add_status_field(s, m->batch.points[i], code);
        kap_emit_batch_point(n, &q);
    }
    kap_emit_end(n, &m->batch.begin);
    return true;
}

static void on_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    struct state *s = state;
    kap_delayed_add_point(n, &s->backlog, p);
    if (!s->code_field)
        kap_emit_point(n, p);
}

static void group_close(struct kap_node *n, void *state, void *gs, struct kap_group *kg)
{
    kap_batch_clear(kap_node_groups(n), &((struct group *)gs)->batch);
}

static void on_batch_begin(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct group *g = gs;
    kap_batch_clear(kap_node_groups(n), &g->batch);
    g->batch.begin = *b;
}

static void on_batch_point(struct kap_node *n, void *state, void *gs, const struct kap_point *p, int in)
{
    kap_batch_add(&((struct group *)gs)->batch, p);
}

static void on_batch_end(struct kap_node *n, void *state, void *gs, const struct kap_batch_begin *b, int in)
{
    struct state *s = state;
    struct group *g = gs;
    if (!s->code_field)
        kap_emit_batch(n, &g->batch);
    kap_delayed_add_batch(n, &s->backlog, &g->batch);
}

static enum kap_status parse_args(void *config, struct kap_graph_node *node, struct kap_arena *arena,
                                  const struct kap_arg *args, size_t nargs, struct kap_error *err)
{
    return kap_args_strings(&((struct config *)config)->urls, arena, args, nargs, "httpPost", err);
}

static enum kap_status set_header(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                  struct kap_error *err)
{
    return kap_keyed_set_string(&((struct config *)config)->headers, arena, args, nargs, "header", err);
}

static enum kap_status check_config(const struct kap_graph_node *node, struct kap_error *err)
{
    const struct config *c = node->config;
    if (c->urls.n >= 2)
        return kap_fail(err, KAP_EINVAL, "httpPost expects 0 or 1 arguments, got %zu", c->urls.n);
    if (c->endpoints.n > 1)
        return kap_fail(err, KAP_EINVAL, "httpPost expects 0 or 1 endpoints, got %zu", c->endpoints.n);
    if (c->urls.n == 0 && c->endpoints.n == 0)
        return kap_fail(err, KAP_EINVAL, "must provide url or endpoint");
    if (c->urls.n && c->endpoints.n)
        return kap_fail(err, KAP_EINVAL, "only one endpoint and url may be specified");
    for (size_t i = 0; i < c->headers.n; i++)
        if (strcasecmp(c->headers.v[i].key->s, "authenticate") == 0)
            return kap_fail(err, KAP_EINVAL, "cannot set 'authenticate' header");
    return KAP_OK;
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(STRINGS_ADD, struct config, endpoints, "endpoint", NULL,
                "The name of a [[httppost]] section of the configuration. Its URL, headers and templates are used "
                "instead of the URL in the call."),
    { .kind = KAP_PROP_CALL,
      .sensitive = true,
      .name = "header",
      .signature = "(name string, value string)",
      .set = set_header,
      .doc = "A header of the requests; may be given several times. It replaces a header of the same name in the "
             "endpoint's section." },
    KAP_PROP_AT(STRING, struct config, code_field, "codeField", NULL,
                "The name of an integer field that gets the HTTP status of the response, or 0 without a connection. "
                "Points then wait for their responses. Without this option they are passed on at once, unchanged."),
    KAP_PROP_AT(FLAG, struct config, capture_response, "captureResponse", NULL,
                "Logs the beginning of the response if its status is not 2xx. Without it only the status is logged."),
    KAP_PROP_AT(
        DURATION, struct config, timeout_ns, "timeout", NULL,
        "The time limit of a request. A request that exceeds it counts as an error. 0s, the default, stands for 10s."),
    { 0 },
};

static struct kap_str get_response_field(const struct kap_graph_node *node)
{
    return ((const struct config *)node->config)->code_field;
}

/* The callbacks and flags that the node has both with and without codeField(). */
#define COMMON_RUN \
    .response_field = get_response_field, .on_past = KAP_PAST_PASSES, .may_repeat = true, \
    .state_size = sizeof(struct state), .group_size = sizeof(struct group), .open = open_post, .close = close_post, \
    .group_close = group_close, .point = on_point, .begin = on_batch_begin, .batch_point = on_batch_point, \
    .end = on_batch_end, .wake = kap_delayed_wake, .drain = kap_delayed_drain, .prepare_save = kap_delayed_prepare, \
    .save = kap_delayed_save, .load = kap_delayed_load

/* With codeField() the output is delayed, so barriers, progress and deletions of groups have to pass through the queue
 * too. */
static const struct kap_node_run run_with_code = {
    COMMON_RUN,
    .runs_in_recovery = true,
    .barrier = kap_delayed_pass_barrier,
    .progress = kap_delayed_pass_progress,
    .delete_group = kap_delayed_delete_group,
};

static const struct kap_node_run *choose_run(const struct kap_graph_node *node)
{
    return get_response_field(node).n ? &run_with_code : node->type->run;
}

static const struct kap_node_run run = { COMMON_RUN, .variant = choose_run };

const struct kap_node_type kap_node_http_post = {
    .name = "httpPost",
    .kind = "http_post",
    .shown = "HTTPPostNode",
    .doc =
        "Posts each point or batch to a URL, as JSON in the form of an InfluxDB query result or by the endpoint's row "
        "template, and passes it on. A request that fails is logged, and is not repeated. Requests are made one at a "
        "time. "
        "Up to 32 MiB of them wait as part of the task's state, and further ones are dropped and counted as errors.",
    .signature = "(url ...string)",
    .wants = KAP_EDGE_ANY,
    .provides = KAP_EDGE_SAME,
    .config_size = sizeof(struct config),
    .args = parse_args,
    .props = props,
    .check = check_config,
    .run = &run,
};
