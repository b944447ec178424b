/* Parses InfluxQL responses in MessagePack, for the streaming parser struct kap_result (query.h). They have the same
 * structure as in JSON, but preserve types: InfluxDB 1 and 2 write floats with 64 bits, and integers in their shortest
 * form.
 *
 * result_impl.h declares the exported functions. kap_result_feed_msgpack() buffers input until a document is complete,
 * and then adds its rows to one block of points for each series. kap_result_end_msgpack() parses the rest, and fails if
 * it is incomplete. kap_result_find_msgpack_error() returns the text of an error response. */
#include "net/influxdb/result_impl.h"

#include "base/memory/mem.h"
#include "base/data/msgpack.h"

static enum kap_status fail_as_damaged(struct kap_error *err)
{
    return kap_fail(err, KAP_EINVAL, "failed to decode MessagePack: the response is damaged");
}

static const struct kap_tags *read_tags(struct kap_msgpack_reader *m)
{
    const uint32_t n = kap_msgpack_map(m);
    struct kap_tag *v = NULL;
    size_t used = 0, cap = 0;
    for (uint32_t i = 0; i < n && m->state == KAP_MSGPACK_OK; i++) {
        const struct kap_str key = kap_msgpack_raw(m), value = kap_msgpack_raw(m);
        if (m->state != KAP_MSGPACK_OK)
            break;
        KAP_GROW(v, cap, used + 1);
        v[used++] = (struct kap_tag){ kap_sym(key), value };
    }
    const struct kap_tags *tags = kap_tags_new(v, used);
    kap_free(v);
    return tags;
}

static void read_columns(struct kap_msgpack_reader *m, struct kap_result_columns *c)
{
    const uint32_t n = kap_msgpack_array(m);
    /* Each name takes at least a byte, so a damaged count cannot cause a huge allocation. */
    const bool fits = n <= m->n - m->at;
    kap_result_columns_init(c, fits ? n : 0);
    for (size_t i = 0; i < c->n && m->state == KAP_MSGPACK_OK; i++)
        kap_result_set_column(c, i, kap_msgpack_raw(m));
}

static void read_row(struct kap_msgpack_reader *m, struct kap_block *b, const struct kap_result_columns *c)
{
    int64_t time_ns = 0;
    size_t n = 0;
    if (kap_msgpack_array(m) != c->n)
        m->state = KAP_MSGPACK_BAD;
    for (size_t i = 0; i < c->n && m->state == KAP_MSGPACK_OK; i++) {
        const struct kap_value v = kap_msgpack_value(m);
        if (!c->names[i])
            time_ns = v.i;
        else if (v.type != KAP_MISSING)
            c->row[n++] = (struct kap_field){ c->names[i], v };
    }
    if (m->state == KAP_MSGPACK_OK)
        kap_result_add_row(b, time_ns, c->row, n);
}

/* The members of one series. All but the name are still encoded, because the tags are needed first and may come after
 * the rows. */
struct series {
    struct kap_str name, tags, columns, values;
};

/* Decodes one series, and adds its rows to the open block or to a new one. */
static enum kap_status read_series(struct kap_result *r, int64_t statement, const struct series *s,
                                   struct kap_error *err)
{
    struct kap_msgpack_reader tags = kap_msgpack_reader(s->tags), columns = kap_msgpack_reader(s->columns),
                              values = kap_msgpack_reader(s->values);
    const struct kap_tags *series_tags = s->tags.n ? read_tags(&tags) : kap_tags_ref(kap_tags_empty);
    const enum kap_status st = kap_result_select_series(r, statement, s->name, series_tags, err);
    kap_tags_unref(series_tags);
    KAP_TRY(st);
    struct kap_result_columns c = { 0 };
    read_columns(&columns, &c);
    const uint32_t n = s->values.n ? kap_msgpack_array(&values) : 0;
    for (uint32_t i = 0; i < n && values.state == KAP_MSGPACK_OK; i++)
        read_row(&values, r->open_series, &c);
    kap_result_columns_done(&c);
    return values.state == KAP_MSGPACK_OK && columns.state == KAP_MSGPACK_OK && tags.state == KAP_MSGPACK_OK
               ? KAP_OK
               : fail_as_damaged(err);
}

/* Reads the encoded array "series" of one result. */
static enum kap_status read_all_series(struct kap_result *r, int64_t statement, struct kap_str list,
                                       struct kap_error *err)
{
    struct kap_msgpack_reader m = kap_msgpack_reader(list);
    const uint32_t n = list.n ? kap_msgpack_array(&m) : 0;
    for (uint32_t i = 0; i < n; i++) {
        struct series s = { 0 };
        for (uint32_t k = kap_msgpack_map(&m); k > 0 && m.state == KAP_MSGPACK_OK; k--) {
            const struct kap_str key = kap_msgpack_raw(&m);
            if (kap_str_is(key, "name"))
                s.name = kap_msgpack_raw(&m);
            else if (kap_str_is(key, "tags"))
                s.tags = kap_msgpack_skip(&m);
            else if (kap_str_is(key, "columns"))
                s.columns = kap_msgpack_skip(&m);
            else if (kap_str_is(key, "values"))
                s.values = kap_msgpack_skip(&m);
            else
                (void)kap_msgpack_skip(&m);
        }
        if (m.state != KAP_MSGPACK_OK)
            return fail_as_damaged(err);
        KAP_TRY(read_series(r, statement, &s, err));
    }
    return KAP_OK;
}

/* Fails with InfluxDB's error text, which is the next value of the reader. */
static enum kap_status fail_with_server_error(struct kap_msgpack_reader *m, struct kap_error *err)
{
    const struct kap_str text = kap_msgpack_raw(m);
    return kap_fail(err, KAP_EIO, "%.*s", KAP_STR_ARG(text));
}

struct kap_str kap_result_find_msgpack_error(struct kap_str body)
{
    struct kap_msgpack_reader m = kap_msgpack_reader(body);
    for (uint32_t k = kap_msgpack_map(&m); k > 0 && m.state == KAP_MSGPACK_OK; k--) {
        if (kap_str_is(kap_msgpack_raw(&m), "error"))
            return kap_msgpack_raw(&m);
        (void)kap_msgpack_skip(&m);
    }
    return KAP_STR("");
}

/* Reads the result of one statement: {"statement_id":0,"series":[..]} or {"error":".."}. */
static enum kap_status read_result(struct kap_result *r, struct kap_msgpack_reader *m, struct kap_error *err)
{
    struct kap_str series = { 0 };
    int64_t statement = 0;
    for (uint32_t k = kap_msgpack_map(m); k > 0 && m->state == KAP_MSGPACK_OK; k--) {
        const struct kap_str key = kap_msgpack_raw(m);
        if (kap_str_is(key, "error"))
            return fail_with_server_error(m, err);
        if (kap_str_is(key, "series"))
            series = kap_msgpack_skip(m);
        else if (kap_str_is(key, "statement_id"))
            statement = kap_msgpack_int(m);
        else
            (void)kap_msgpack_skip(m);
    }
    return m->state == KAP_MSGPACK_OK ? read_all_series(r, statement, series, err) : fail_as_damaged(err);
}

/* Reads one complete document: {"results":[..]} or {"error":".."}. */
static enum kap_status read_document(struct kap_result *r, struct kap_str text, struct kap_error *err)
{
    struct kap_msgpack_reader m = kap_msgpack_reader(text);
    for (uint32_t k = kap_msgpack_map(&m); k > 0 && m.state == KAP_MSGPACK_OK; k--) {
        const struct kap_str key = kap_msgpack_raw(&m);
        if (kap_str_is(key, "error"))
            return fail_with_server_error(&m, err);
        if (!kap_str_is(key, "results")) {
            (void)kap_msgpack_skip(&m);
            continue;
        }
        for (uint32_t n = kap_msgpack_array(&m); n > 0 && m.state == KAP_MSGPACK_OK; n--)
            KAP_TRY(read_result(r, &m, err));
    }
    return m.state == KAP_MSGPACK_OK ? KAP_OK : fail_as_damaged(err);
}

/* Reads all complete documents in the buffer, and leaves the incomplete rest there. */
static enum kap_status read_complete_documents(struct kap_result *r, struct kap_error *err)
{
    struct kap_msgpack_reader m = kap_msgpack_reader(kap_buf_str(&r->unparsed));
    size_t read = 0;
    while (read < r->unparsed.n) {
        const struct kap_str document = kap_msgpack_skip(&m);
        if (m.state == KAP_MSGPACK_BAD)
            return fail_as_damaged(err);
        if (m.state == KAP_MSGPACK_MORE)
            break;
        KAP_TRY(read_document(r, document, err));
        read = m.at;
    }
    if (read)
        memmove(r->unparsed.p, r->unparsed.p + read, r->unparsed.n - read);
    r->unparsed.n -= read;
    return KAP_OK;
}

/* Each attempt scans an incomplete document from its start. To avoid quadratic time, the next attempt waits until the
 * buffer has grown by a quarter. */
enum kap_status kap_result_feed_msgpack(struct kap_result *r, struct kap_str piece, struct kap_error *err)
{
    kap_buf_add(&r->unparsed, piece);
    if (r->unparsed.failed)
        return kap_fail(err, KAP_ELIMIT, "a part of the response has more than %d MiB", KAP_RESULT_CHUNK_BYTES >> 20);
    if (r->unparsed.n < r->parse_at_bytes)
        return KAP_OK;
    KAP_TRY(read_complete_documents(r, err));
    r->parse_at_bytes = r->unparsed.n + r->unparsed.n / 4;
    return KAP_OK;
}

enum kap_status kap_result_end_msgpack(struct kap_result *r, struct kap_error *err)
{
    KAP_TRY(read_complete_documents(r, err));
    return r->unparsed.n ? kap_fail(err, KAP_EINVAL, "failed to decode MessagePack: the response is cut short")
                         : KAP_OK;
}
