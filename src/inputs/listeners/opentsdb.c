/* Converts OpenTSDB's "put" lines and HTTP requests to line protocol, and defines the [opentsdb] section of the
 * configuration (see opentsdb.h). Both formats arrive at the same port, so this file has a minimal HTTP parser of its
 * own. */
#include "inputs/listeners/opentsdb.h"

#include "base/encoding/gzip.h"
#include "base/encoding/json_repair.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

#include <jansson.h>
#include <math.h>
#include <stdio.h>
#include <strings.h>

enum { TAGS_MAX = 64, LINE_BYTES = 64 << 10, HEAD_BYTES = 64 << 10 };
#define BODY_BYTES ((size_t)32 << 20)

struct tags {
    struct kap_reading_tag v[TAGS_MAX];
    size_t n;
};

/* Counts an invalid data point, and keeps the error of the first one. */
static void count_invalid(struct kap_parsed_input *ret, const struct kap_error *err)
{
    if (ret->invalid++ == 0)
        ret->first_error = *err;
}

/* Sets the time of a reading from a number of seconds, or of milliseconds if it has more than 10 digits. */
static enum kap_status set_time(struct kap_reading *r, int64_t time, struct kap_error *err)
{
    const int64_t unit_ns = time < INT64_C(10000000000) ? KAP_S : KAP_MS;
    if (time < 0 || __builtin_mul_overflow(time, unit_ns, &r->time_ns))
        return kap_fail(err, KAP_EINVAL, "timestamp out of range: %lld", (long long)time);
    return KAP_OK;
}

/* Parses a time in seconds ("1500000000"), in milliseconds ("1500000000123") or with a fraction ("1500000000.123"). */
static enum kap_status read_time(struct kap_reading *r, struct kap_str text, struct kap_error *err)
{
    int64_t t, fraction = 0;
    const char *point = text.n ? memchr(text.p, '.', text.n) : NULL;
    const size_t whole = point ? (size_t)(point - text.p) : text.n, digits = point ? text.n - whole - 1 : 0;
    if (!kap_str_to_i64(kap_strn(text.p, whole), &t) || t < 0 || (point && (digits == 0 || digits > 9)) ||
        (point && (point[1] == '-' || point[1] == '+' || !kap_str_to_i64(kap_strn(point + 1, digits), &fraction))))
        return kap_fail(err, KAP_EINVAL, "malformed time '%.*s': it must have 10 or 13 digits", KAP_STR_ARG(text));
    KAP_TRY(set_time(r, t, err));
    for (size_t i = digits; i < 9; i++)
        fraction *= 10;
    r->time_ns += t < INT64_C(10000000000) ? fraction : fraction / 1000;
    return KAP_OK;
}

static enum kap_status write_reading(struct kap_reading *r, const struct tags *tags, struct kap_buf *lines,
                                     struct kap_error *err)
{
    if (r->name.n == 0)
        return kap_fail(err, KAP_EINVAL, "a point without a metric");
    if (!isfinite(r->value))
        return kap_fail(err, KAP_EINVAL, "the value of %.*s is no number", KAP_STR_ARG(r->name));
    r->field = KAP_STR("value");
    r->tags = tags->v;
    r->ntags = tags->n;
    kap_reading_write(lines, r);
    return KAP_OK;
}

static enum kap_status add_tag(struct tags *tags, struct kap_str key, struct kap_str value, struct kap_error *err)
{
    if (tags->n == TAGS_MAX)
        return kap_fail(err, KAP_ELIMIT, "a point has more than %d tags", TAGS_MAX);
    tags->v[tags->n++] = (struct kap_reading_tag){ key, value };
    return KAP_OK;
}

/* --- The line format --- */

static struct kap_str next_word(struct kap_str *line)
{
    *line = kap_str_trim(*line);
    size_t n = 0;
    while (n < line->n && line->p[n] != ' ' && line->p[n] != '\t')
        n++;
    const struct kap_str word = kap_strn(line->p, n);
    *line = kap_strn(line->p + n, line->n - n);
    return word;
}

/* Parses the arguments of a put command, "METRIC TIME VALUE TAG=VALUE..", and appends the point to `lines`. */
static enum kap_status read_put(struct kap_str line, struct kap_buf *lines, struct kap_error *err)
{
    struct tags tags = { .n = 0 };
    struct kap_reading r = { .name = next_word(&line) };
    const struct kap_str time = next_word(&line), value = next_word(&line);
    const char *point = time.n ? memchr(time.p, '.', time.n) : NULL;
    const size_t whole = point ? (size_t)(point - time.p) : time.n;
    if (whole != 10 && whole != 13)
        return kap_fail(err, KAP_EINVAL, "malformed time '%.*s': it must have 10 or 13 digits", KAP_STR_ARG(time));
    KAP_TRY(read_time(&r, time, err));
    if (!kap_str_to_f64(value, &r.value))
        return kap_fail(err, KAP_EINVAL, "malformed value '%.*s'", KAP_STR_ARG(value));
    for (struct kap_str tag; (tag = next_word(&line)).n;) {
        const char *equals = memchr(tag.p, '=', tag.n);
        const size_t key = equals ? (size_t)(equals - tag.p) : 0;
        /* An incomplete tag such as "host=" or "host" is ignored, and the point is still accepted. */
        if (key > 0 && key + 1 < tag.n)
            KAP_TRY(add_tag(&tags, kap_strn(tag.p, key), kap_strn(equals + 1, tag.n - key - 1), err));
    }
    return write_reading(&r, &tags, lines, err);
}

static void read_line(struct kap_str line, struct kap_parsed_input *ret)
{
    struct kap_error err;
    const struct kap_str whole = line, command = next_word(&line);
    if (kap_str_is(command, "version")) {
        kap_buf_adds(&ret->response, "Kapacitor TSDB proxy\n");
    } else if (kap_str_is(command, "put")) {
        if (read_put(line, &ret->lines, &err) != KAP_OK)
            count_invalid(ret, &err);
    } else if (command.n) {
        (void)kap_fail(&err, KAP_EINVAL, "malformed line '%.*s'", (int)KAP_MIN(whole.n, (size_t)200), whole.p);
        count_invalid(ret, &err);
    }
}

static size_t parse_lines(struct kap_str in, struct kap_parsed_input *ret)
{
    size_t at = 0;
    for (const char *end; (end = memchr(in.p + at, '\n', in.n - at)) != NULL; at = (size_t)(end - in.p) + 1)
        read_line(kap_str_trim(kap_strn(in.p + at, (size_t)(end - in.p) - at)), ret);
    ret->should_close = at == 0 && in.n > LINE_BYTES;
    return at;
}

/* ---- HTTP ---- */

static struct kap_str get_json_string(const json_t *v)
{
    return kap_strn(json_string_value(v), json_string_length(v));
}

static enum kap_status read_json_time(struct kap_reading *r, const json_t *v, struct kap_error *err)
{
    char text[64];
    if (json_is_integer(v))
        return set_time(r, json_integer_value(v), err);
    if (json_is_string(v))
        return read_time(r, get_json_string(v), err);
    if (!json_is_real(v))
        return kap_fail(err, KAP_EINVAL, "a point without a timestamp");
    const int n = snprintf(text, sizeof text, "%.3f", json_real_value(v)); /* OpenTSDB keeps only milliseconds. */
    return read_time(r, kap_strn(text, (size_t)KAP_MIN(n, (int)sizeof text - 1)), err);
}

/* Converts the JSON object of one data point, and appends it to `lines`. */
static enum kap_status read_point(const json_t *p, struct kap_arena *arena, struct kap_buf *lines,
                                  struct kap_error *err)
{
    struct tags tags = { .n = 0 };
    const json_t *metric = json_object_get(p, "metric"), *value = json_object_get(p, "value"), *tag;
    struct kap_reading r = { .name = json_is_string(metric) ? get_json_string(metric) : KAP_STR("") };
    KAP_TRY(read_json_time(&r, json_object_get(p, "timestamp"), err));
    r.value = json_number_value(value);
    if (!json_is_number(value) && !(json_is_string(value) && kap_str_to_f64(get_json_string(value), &r.value)))
        return kap_fail(err, KAP_EINVAL, "the value of %.*s is no number", KAP_STR_ARG(r.name));
    const char *key;
    json_object_foreach((json_t *)(uintptr_t)json_object_get(p, "tags"), key, tag)
    {
        KAP_AUTO_FREE char *text = json_is_string(tag) ? NULL : json_dumps(tag, JSON_ENCODE_ANY);
        if (!json_is_null(tag))
            KAP_TRY(
                add_tag(&tags, kap_str(key), text ? kap_arena_str(arena, kap_str(text)) : get_json_string(tag), err));
    }
    return write_reading(&r, &tags, lines, err);
}

/* The outcome of one HTTP request. */
struct result {
    size_t success, failed;
    json_t *errors; /* The invalid data points with their errors, in the format of OpenTSDB's response. */
    struct kap_error first_error;
};

/* Converts one data point, and records its success or failure in `result`. */
static void add_point(json_t *point, struct kap_parsed_input *ret, struct result *result)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct kap_error err;
    if (read_point(point, arena, &ret->lines, &err) == KAP_OK) {
        result->success++;
        return;
    }
    if (result->failed++ == 0)
        result->first_error = err;
    json_array_append_new(result->errors, json_pack("{s:O, s:s}", "datapoint", point, "error", err.msg));
    count_invalid(ret, &err);
}

/* Parses a JSON body with one data point or an array of them. */
static void read_points(struct kap_str body, struct kap_parsed_input *ret, struct result *result)
{
    struct kap_error why = { .msg = "" };
    json_auto_t *json = NULL;
    (void)kap_json_read_leniently(body, &json, &why);
    if (json_is_object(json))
        add_point(json, ret, result);
    for (size_t i = 0; i < json_array_size(json); i++)
        add_point(json_array_get(json, i), ret, result);
    if (!json_is_array(json) && !json_is_object(json)) {
        (void)kap_fail(&result->first_error, KAP_EINVAL, "json object/array expected: %s", why.msg);
        count_invalid(ret, &result->first_error);
        result->failed++;
    }
}

/* Returns the value of a header field in the head of a request, or "" if it is missing. */
static struct kap_str find_header(struct kap_str head, const char *name)
{
    const size_t n = strlen(name);
    for (const char *line; (line = memchr(head.p, '\n', head.n)) != NULL;) {
        head = kap_strn(line + 1, head.n - (size_t)(line + 1 - head.p));
        if (head.n <= n || head.p[n] != ':' || strncasecmp(head.p, name, n) != 0)
            continue;
        const char *end = memchr(head.p, '\r', head.n);
        return kap_str_trim(kap_strn(head.p + n + 1, (size_t)(end ? end - head.p : (ptrdiff_t)head.n) - n - 1));
    }
    return KAP_STR("");
}

static void respond_empty(struct kap_parsed_input *ret, const char *status)
{
    kap_buf_addf(&ret->response, "HTTP/1.1 %s\r\nContent-Length: 0\r\n\r\n", status);
}

/* Writes a response with a JSON body. Takes ownership of `json`. */
static void respond_json(struct kap_parsed_input *ret, const char *status, json_t *json)
{
    KAP_AUTO_FREE char *text = json_dumps(json, JSON_COMPACT);
    kap_buf_addf(&ret->response,
                 "HTTP/1.1 %s\r\nContent-Type: application/json; charset=UTF-8\r\nContent-Length: %zu\r\n\r\n%s",
                 status, strlen(text), text);
    json_decref(json);
}

/* Handles POST /api/put. `target` is the request line, which may ask for a "summary" or "details" in the response. See
 * http://opentsdb.net/docs/build/html/api_http/put.html */
static void handle_put(struct kap_str target, struct kap_str body, struct kap_parsed_input *ret)
{
    struct result r = { .errors = json_array() };
    read_points(body, ret, &r);
    const char *status = r.failed && r.success == 0 ? "400 Bad Request" : "200 OK";
    const bool details = memmem(target.p, target.n, "details", 7) != NULL;
    if (details || memmem(target.p, target.n, "summary", 7)) {
        json_t *summary = json_pack("{s:I, s:I}", "success", (json_int_t)r.success, "failed", (json_int_t)r.failed);
        if (details)
            json_object_set(summary, "errors", r.errors);
        respond_json(ret, status, summary);
    } else if (r.failed && r.success == 0) {
        respond_json(ret, status, json_pack("{s:{s:i, s:s}}", "error", "code", 400, "message", r.first_error.msg));
    } else {
        respond_empty(ret, "204 No Content");
    }
    json_decref(r.errors);
}

static void handle_request(struct kap_str head, struct kap_str body, struct kap_parsed_input *ret)
{
    KAP_AUTO_BUF struct kap_buf plain = { 0 };
    const char *end = memchr(head.p, '\r', head.n);
    const bool is_gzipped = kap_str_is(find_header(head, "Content-Encoding"), "gzip");
    if (kap_str_has_prefix(head, KAP_STR("GET /api/metadata/put ")) ||
        kap_str_has_prefix(head, KAP_STR("POST /api/metadata/put "))) {
        respond_empty(ret, "204 No Content");
    } else if (!kap_str_has_prefix(head, KAP_STR("POST /api/put ")) &&
               !kap_str_has_prefix(head, KAP_STR("POST /api/put?"))) {
        respond_empty(ret, "404 Not Found");
    } else if (is_gzipped && !kap_gunzip(body, BODY_BYTES, &plain)) {
        respond_empty(ret, "400 Bad Request");
    } else {
        handle_put(kap_strn(head.p, end ? (size_t)(end - head.p) : head.n), is_gzipped ? kap_buf_str(&plain) : body,
                   ret);
    }
}

/* How much of a request's body has arrived. */
enum body_state { BODY_COMPLETE, BODY_INCOMPLETE, BODY_INVALID };

/* Decodes a body with chunked transfer encoding into `body`, or only checks it if `body` is NULL. If it is complete,
 * `*used` receives its encoded length. */
static enum body_state read_chunks(struct kap_str in, struct kap_buf *body, size_t *used)
{
    size_t at = 0, total = 0;
    for (;;) {
        const char *end = memmem(in.p + at, in.n - at, "\r\n", 2);
        char *last;
        if (!end)
            return in.n - at > HEAD_BYTES ? BODY_INVALID : BODY_INCOMPLETE;
        const unsigned long n = strtoul(in.p + at, &last, 16);
        if (last == in.p + at || n > BODY_BYTES || (total += n) > BODY_BYTES)
            return BODY_INVALID;
        at = (size_t)(end - in.p) + 2;
        if (in.n - at < n + 2)
            return BODY_INCOMPLETE;
        if (body)
            kap_buf_addn(body, in.p + at, n);
        at += n + 2;
        if (n == 0) { /* This is the last chunk. Trailers are not supported, as no known client sends them. */
            *used = at;
            return BODY_COMPLETE;
        }
    }
}

/* Finds the body in `rest`, the bytes after the head. If it is complete, `*body` points into `rest` or into the buffer
 * `chunks`, and `*used` is the number of bytes that it occupies in `rest`. */
static enum body_state read_body(struct kap_str head, struct kap_str rest, struct kap_buf *chunks, struct kap_str *body,
                                 size_t *used)
{
    const struct kap_str length = find_header(head, "Content-Length"),
                         encoding = find_header(head, "Transfer-Encoding");
    int64_t n = 0;
    if (encoding.n) {
        enum body_state a = kap_str_is(encoding, "chunked") ? read_chunks(rest, NULL, used) : BODY_INVALID;
        if (a == BODY_COMPLETE)
            a = read_chunks(rest, chunks, used);
        *body = kap_buf_str(chunks);
        return a;
    }
    if ((length.n && !kap_str_to_i64(length, &n)) || n < 0 || n > (int64_t)BODY_BYTES)
        return BODY_INVALID;
    if (rest.n < (size_t)n)
        return BODY_INCOMPLETE;
    *body = kap_strn(rest.p, (size_t)n);
    *used = (size_t)n;
    return BODY_COMPLETE;
}

/* Handles the HTTP request at the start of `in`. Returns the number of bytes consumed, or 0 if the request is
 * incomplete. */
static size_t parse_request(struct kap_str in, struct kap_parsed_input *ret)
{
    const char *end = memmem(in.p, in.n, "\r\n\r\n", 4);
    if (!end) {
        ret->should_close = in.n > HEAD_BYTES;
        return 0;
    }
    KAP_AUTO_BUF struct kap_buf chunks = { 0 };
    const struct kap_str head = kap_strn(in.p, (size_t)(end - in.p) + 2), rest = kap_strn(end + 4, in.n - head.n - 2);
    struct kap_str body;
    size_t used = 0;
    const enum body_state state = read_body(head, rest, &chunks, &body, &used);
    if (state == BODY_INVALID) {
        respond_empty(ret, "413 Payload Too Large");
        ret->should_close = true;
        return in.n;
    }
    if (state == BODY_INCOMPLETE) {
        /* Without this interim response, curl waits a second before it sends the body. */
        if (rest.n == 0 && find_header(head, "Expect").n)
            kap_buf_adds(&ret->response, "HTTP/1.1 100 Continue\r\n\r\n");
        return 0;
    }
    handle_request(head, body, ret);
    ret->should_close = kap_str_is(find_header(head, "Connection"), "close");
    return head.n + 2 + used;
}

/* The first letter tells the formats apart: commands are in lower case, and HTTP methods in upper case. */
size_t kap_opentsdb_parse(const void *protocol, struct kap_str in, int64_t now_ns, struct kap_parsed_input *ret)
{
    if (in.n == 0)
        return 0;
    return in.p[0] >= 'A' && in.p[0] <= 'Z' ? parse_request(in, ret) : parse_lines(in, ret);
}

/* --- The [opentsdb] section --- */

static void set_defaults(void *config)
{
    *(struct kap_opentsdb_config *)config = (struct kap_opentsdb_config){
        .log_point_errors = true,
        .bind_address = KAP_STR(":4242"),
        .database = KAP_STR("opentsdb"),
        .retention_policy = KAP_STR(""),
        .consistency = KAP_STR("one"),
        .certificate = KAP_STR("/etc/ssl/influxdb.pem"),
        .batch_size = 1000,
        .batch_pending = 5,
        .batch_timeout_ns = KAP_S,
    };
}

static enum kap_status check_section(const void *config, struct kap_error *err)
{
    const struct kap_opentsdb_config *c = config;
    if (c->enabled && c->tls_enabled)
        return kap_fail(err, KAP_EINVAL, "tls-enabled is not supported: put a proxy in front, or leave it off");
    return KAP_OK;
}

#define AT(kind, member, option, text) KAP_PROP_AT(kind, struct kap_opentsdb_config, member, NULL, option, text)
#define UNUSED_OPTION_DOC "Accepted, without effect: points are processed as they arrive."
static const struct kap_prop props[] = {
    AT(BOOL, enabled, "enabled", "Receive this protocol."),
    AT(STRING, bind_address, "bind-address", "Address that receives lines and HTTP requests."),
    AT(STRING, database, "database", "Database of the points."),
    AT(STRING, retention_policy, "retention-policy", "Retention policy of the points."),
    AT(STRING, consistency, "consistency-level", "Accepted, without effect."),
    AT(BOOL, tls_enabled, "tls-enabled", "Must be false: TLS is not supported here."),
    AT(STRING, certificate, "certificate", "Accepted, without effect."),
    AT(BOOL, log_point_errors, "log-point-errors", "Log lines that are not valid."),
    AT(INT, batch_size, "batch-size", UNUSED_OPTION_DOC),
    AT(INT, batch_pending, "batch-pending", UNUSED_OPTION_DOC),
    AT(DURATION, batch_timeout_ns, "batch-timeout", UNUSED_OPTION_DOC),
    { .kind = KAP_PROP_END },
};

const struct kap_section kap_opentsdb_section = { .name = "opentsdb",
                                                  .doc = "Points in OpenTSDB's telnet and HTTP formats.",
                                                  .size = sizeof(struct kap_opentsdb_config),
                                                  .init = set_defaults,
                                                  .props = props,
                                                  .check = check_section };
