/* Implements struct kap_result, the streaming parser of InfluxQL responses, and the extraction of error texts; query.h
 * declares both. A response is a sequence of documents, whose rows are collected in one block of points for each
 * series. This file detects the format and reads JSON; result_packed.c reads MessagePack.
 *
 * Both formats use the helpers here that name the columns, select the block of a series and add a row to it.
 * result_impl.h declares those. */
#include "net/influxdb/result_impl.h"

#include "base/encoding/json_repair.h"
#include "base/memory/mem.h"
#include "base/time/gotime.h"

/* Longest plain-text reason that an error message quotes. */
#define REASON_BYTES 500

struct kap_result *kap_result_new(bool by_name, kap_result_fn fn, void *ctx)
{
    struct kap_result *r = KAP_NEW(struct kap_result);
    r->by_name = by_name;
    r->fn = fn;
    r->ctx = ctx;
    r->split.max_bytes = r->unparsed.max = KAP_RESULT_CHUNK_BYTES;
    return r;
}

void kap_result_keep_types(struct kap_result *r, bool in_json)
{
    r->keeps_types = true;
    r->keeps_json_types = in_json;
}

bool kap_result_lacks_keys(const struct kap_result *r)
{
    return r->lacks_keys;
}

void kap_result_free(struct kap_result *r)
{
    if (!r)
        return;
    kap_block_free(r->open_series);
    kap_json_split_done(&r->split);
    kap_buf_done(&r->unparsed);
    kap_free(r);
}

static struct kap_str get_json_text(const json_t *v)
{
    return kap_strn(json_string_value(v), json_string_length(v));
}

static const struct kap_tags *read_tags(json_t *object)
{
    const size_t n = json_object_size(object);
    struct kap_tag *v = KAP_ARRAY(struct kap_tag, n + 1);
    size_t used = 0;
    const char *key;
    json_t *value;
    json_object_foreach(object, key, value) if (json_is_string(value))
        v[used++] = (struct kap_tag){ kap_sym_c(key), get_json_text(value) };
    const struct kap_tags *tags = kap_tags_new(v, used);
    kap_free(v);
    return tags;
}

/* Converts a JSON value to a field value. An integer becomes a float unless `typed` is set. */
static struct kap_value read_value(const json_t *v, bool typed)
{
    switch (json_typeof(v)) {
    case JSON_STRING: return kap_value_s(get_json_text(v));
    case JSON_INTEGER:
        if (typed)
            return kap_value_i(json_integer_value(v));
        __attribute__((fallthrough));
    case JSON_REAL: return kap_value_f(json_number_value(v));
    case JSON_TRUE:
    case JSON_FALSE: return kap_value_b(json_is_true(v));
    default: return (struct kap_value){ .type = KAP_MISSING };
    }
}

/* Reads a timestamp, which is either nanoseconds or an RFC 3339 string. */
static enum kap_status read_time(const json_t *v, int64_t *ret, struct kap_error *err)
{
    if (json_is_integer(v)) {
        *ret = json_integer_value(v);
        return KAP_OK;
    }
    if (!json_is_string(v)) {
        KAP_AUTO_FREE char *shown = json_dumps(v, JSON_ENCODE_ANY);
        return kap_fail(err, KAP_EINVAL, "unexpected time value: %s", shown ? shown : "null");
    }
    if (kap_time_parse_rfc3339(get_json_text(v), ret, err) == KAP_OK)
        return KAP_OK;
    kap_wrap(err, "unexpected time format");
    return KAP_EINVAL;
}

void kap_result_columns_done(struct kap_result_columns *c)
{
    kap_free((void *)c->names);
    kap_free(c->row);
}

void kap_result_columns_init(struct kap_result_columns *c, size_t n)
{
    *c = (struct kap_result_columns){ n, KAP_ARRAY(const struct kap_sym *, n + 1), KAP_ARRAY(struct kap_field, n + 1) };
}

void kap_result_set_column(struct kap_result_columns *c, size_t i, struct kap_str name)
{
    c->names[i] = kap_str_is(name, "time") ? NULL : kap_sym(name.p ? name : KAP_STR(""));
}

void kap_result_add_row(struct kap_block *b, int64_t time_ns, const struct kap_field *row, size_t n)
{
    if (n == 0)
        return;
    if (!b->has_time || time_ns > b->time_ns)
        b->time_ns = time_ns;
    b->has_time = true;
    kap_block_add(b, time_ns, NULL, row, n);
}

static enum kap_status add_row(struct kap_block *b, const struct kap_result_columns *c, const json_t *row, bool typed,
                               struct kap_error *err)
{
    if (json_array_size(row) != c->n)
        return kap_fail(err, KAP_EINVAL, "a row of series %s has %zu values for %zu columns", b->name->s,
                        json_array_size(row), c->n);
    int64_t time_ns = 0;
    size_t n = 0;
    for (size_t i = 0; i < c->n; i++) {
        const json_t *v = json_array_get(row, i);
        if (!c->names[i])
            KAP_TRY(read_time(v, &time_ns, err));
        else if (!json_is_null(v))
            c->row[n++] = (struct kap_field){ c->names[i], read_value(v, typed) };
    }
    kap_result_add_row(b, time_ns, c->row, n);
    return KAP_OK;
}

static enum kap_status add_rows(struct kap_block *b, const json_t *series, bool typed, struct kap_error *err)
{
    const json_t *columns = json_object_get(series, "columns"), *values = json_object_get(series, "values");
    struct kap_result_columns c;
    kap_result_columns_init(&c, json_array_size(columns));
    for (size_t i = 0; i < c.n; i++)
        kap_result_set_column(&c, i, get_json_text(json_array_get(columns, i)));
    enum kap_status st = KAP_OK;
    for (size_t i = 0; st == KAP_OK && i < json_array_size(values); i++)
        st = add_row(b, &c, json_array_get(values, i), typed, err);
    kap_result_columns_done(&c);
    return st;
}

/* Passes the open series, if there is one, to the callback. */
static enum kap_status close_series(struct kap_result *r, struct kap_error *err)
{
    struct kap_block *b = KAP_STEAL(r->open_series);
    return b ? r->fn(r->ctx, b, err) : KAP_OK;
}

/* A series ends where the next one begins. We cannot rely on the member "partial": InfluxDB 1 marks the parts of a long
 * series with it, but InfluxDB 3 does not. */
enum kap_status kap_result_select_series(struct kap_result *r, int64_t statement, struct kap_str text,
                                         const struct kap_tags *tags, struct kap_error *err)
{
    const struct kap_sym *name = kap_sym(text.p ? text : KAP_STR(""));
    if (r->open_series && r->statement == statement && r->open_series->name == name &&
        kap_tags_eq(r->open_series->tags, tags))
        return KAP_OK;
    KAP_TRY(close_series(r, err));
    r->statement = statement;
    r->open_series = kap_block_new(name, tags, r->by_name);
    return KAP_OK;
}

static enum kap_status open_series(struct kap_result *r, int64_t statement, const json_t *series, struct kap_error *err)
{
    const struct kap_tags *tags = read_tags(json_object_get(series, "tags"));
    const enum kap_status st = kap_result_select_series(r, statement, get_json_text(json_object_get(series, "name")),
                                                        tags, err);
    kap_tags_unref(tags);
    return st;
}

/* Fails with the text of the object's member "error", if it has one. */
static enum kap_status check_error_member(const json_t *object, struct kap_error *err)
{
    const struct kap_str text = get_json_text(json_object_get(object, "error"));
    return text.n ? kap_fail(err, KAP_EIO, "%.*s", KAP_STR_ARG(text)) : KAP_OK;
}

/* Reads the series of all results in one document. */
static enum kap_status read_root(struct kap_result *r, const json_t *root, struct kap_error *err)
{
    if (!json_is_object(root))
        return kap_fail(err, KAP_EINVAL, "failed to decode JSON: the response is no object");
    KAP_TRY(check_error_member(root, err));
    size_t i, k;
    json_t *result, *series;
    json_array_foreach(json_object_get(root, "results"), i, result)
    {
        KAP_TRY(check_error_member(result, err));
        const json_t *id = json_object_get(result, "statement_id"); /* Older versions of InfluxDB send no ID. */
        const int64_t statement = id ? (int64_t)json_number_value(id) : (int64_t)i;
        json_array_foreach(json_object_get(result, "series"), k, series)
        {
            KAP_TRY(open_series(r, statement, series, err));
            KAP_TRY(add_rows(r->open_series, series, r->keeps_json_types, err));
        }
    }
    return KAP_OK;
}

/* Parses one document. If types are wanted, integers are decoded exactly, which the timestamps need then. If a number
 * is too large for that, all numbers are decoded as floats. */
static json_t *parse_document(const struct kap_result *r, struct kap_str text, json_error_t *why)
{
    const size_t usual = JSON_ALLOW_NUL | JSON_DECODE_ANY;
    json_t *root = r->keeps_types ? kap_json_load_leniently(text, usual, why) : NULL;
    return root ? root : kap_json_load_leniently(text, usual | JSON_DECODE_INT_AS_REAL, why);
}

static enum kap_status read_document(void *ctx, struct kap_str text, struct kap_error *err)
{
    json_error_t why;
    json_auto_t *root = parse_document(ctx, text, &why);
    if (!root)
        return kap_fail(err, KAP_EINVAL, "failed to decode JSON: %s at byte %d", why.text, why.position);
    return read_root(ctx, root, err);
}

/* Returns true if the response is MessagePack. The first byte decides: JSON begins with an ASCII character, and a
 * MessagePack map or array does not. */
static bool detect_msgpack(struct kap_result *r, struct kap_str piece)
{
    if (r->keeps_types && !r->is_format_known && piece.n) {
        const unsigned char first = (unsigned char)piece.p[0];
        r->is_format_known = true;
        r->is_msgpack = first >= 0x80;
        r->lacks_keys = (first & 0xf0) == 0x90 || first == 0xdc || first == 0xdd;
    }
    return r->is_msgpack;
}

enum kap_status kap_result_feed(struct kap_result *r, struct kap_str piece, struct kap_error *err)
{
    if (detect_msgpack(r, piece))
        return r->lacks_keys ? kap_fail(err, KAP_EINVAL, "failed to decode MessagePack: the response has no keys")
                             : kap_result_feed_msgpack(r, piece, err);
    if (kap_json_split_feed(&r->split, piece, read_document, r, err) == KAP_OK)
        return KAP_OK;
    return err ? err->status : KAP_EINVAL;
}

enum kap_status kap_result_end(struct kap_result *r, struct kap_error *err)
{
    if (r->is_msgpack) {
        KAP_TRY(kap_result_end_msgpack(r, err));
        return close_series(r, err);
    }
    if (kap_json_split_end(&r->split, read_document, r, err) != KAP_OK) {
        if (r->split.depth > 0)
            kap_wrap(err, "failed to decode JSON");
        return KAP_EINVAL;
    }
    return close_series(r, err);
}

enum kap_status kap_result_check(struct kap_str response, struct kap_error *err)
{
    json_error_t why;
    json_auto_t *root = kap_json_load_leniently(response, JSON_ALLOW_NUL, &why);
    if (!root)
        return kap_fail(err, KAP_EINVAL, "failed to decode JSON: %s at byte %d", why.text, why.position);
    enum kap_status st = check_error_member(root, err);
    size_t i;
    json_t *result;
    json_array_foreach(json_object_get(root, "results"), i, result)
    {
        if (st == KAP_OK)
            st = check_error_member(result, err);
    }
    return st;
}

/* Returns the first line of a plain-text body. Returns "" for the HTML page of a proxy, for JSON and for binary
 * data. */
static struct kap_str find_plain_reason(struct kap_str body)
{
    struct kap_str line = kap_str_trim(body);
    size_t n = 0;
    while (n < line.n && (unsigned char)line.p[n] >= ' ')
        n++;
    const bool is_line = n == line.n || line.p[n] == '\n' || line.p[n] == '\r';
    if (n == 0 || !is_line || strchr("<{", line.p[0]) || (unsigned char)line.p[0] >= 0x80)
        return KAP_STR("");
    return kap_utf8_cut(kap_strn(line.p, n), REASON_BYTES);
}

/* InfluxDB 1.x sends {"error":".."} in the requested format, InfluxDB 2 sends {"code":"..","message":".."}, and
 * InfluxDB 3.0 to 3.6 mostly send plain text. */
enum kap_status kap_result_read_error(long status, struct kap_str body, struct kap_error *err)
{
    json_t *root = kap_json_load_leniently(body, JSON_ALLOW_NUL, NULL);
    enum kap_status st = check_error_member(root, err);
    const struct kap_str message = root ? get_json_text(json_object_get(root, "message"))
                                        : kap_result_find_msgpack_error(body);
    if (st == KAP_OK && message.n)
        st = kap_fail(err, KAP_EIO, "%.*s", KAP_STR_ARG(message));
    json_decref(root);
    const struct kap_str reason = find_plain_reason(body);
    if (st == KAP_OK)
        st = kap_fail(err, KAP_EIO, "invalid response: code %ld%s%.*s", status, reason.n ? ": " : "",
                      KAP_STR_ARG(reason));
    return st;
}
