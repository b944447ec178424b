/* Implements kap_remote_write_convert_v2() of base/data/remote_write.h. It converts a Prometheus remote write request
 * of version 2.0 into one of version 1.0, so that one parser handles both. Only labels and samples are converted.
 * Histograms and exemplars are counted and dropped.
 *
 * Version 2.0 stores each string once in a symbol table, and labels refer to it by index. Version 1.0 repeats the
 * strings in every series. A small request can therefore become very large, which is why the output has a size limit.
 * The request is converted twice, and the first time its bytes are only counted, so a refusal takes no memory for them.
 * Functions that return bool return false for malformed input. */
#include "base/memory/mem.h"
#include "base/data/binary.h"
#include "base/data/protobuf.h"
#include "base/data/remote_write.h"

#include <endian.h>

/* Field keys from io/prometheus/write/v2/types.proto of Prometheus. */
enum { REQUEST_SYMBOL = KAP_PB_FIELD(4, KAP_PB_BYTES), REQUEST_SERIES = KAP_PB_FIELD(5, KAP_PB_BYTES) };
enum { SERIES_REFS = KAP_PB_FIELD(1, KAP_PB_BYTES), SERIES_REF = KAP_PB_FIELD(1, KAP_PB_NUMBER) };
enum { SERIES_SAMPLE = KAP_PB_FIELD(2, KAP_PB_BYTES), SERIES_HISTOGRAM = KAP_PB_FIELD(3, KAP_PB_BYTES) };
enum { SERIES_EXEMPLAR = KAP_PB_FIELD(4, KAP_PB_BYTES) };
enum { SAMPLE_VALUE = KAP_PB_FIELD(1, KAP_PB_EIGHT_BYTES), SAMPLE_TIME = KAP_PB_FIELD(2, KAP_PB_NUMBER) };

/* The state of one conversion. */
struct translation {
    struct kap_str body;
    /* For each symbol, the offset of its length prefix in `body`. Offsets keep this array small, as the symbols may be
     * most of the request. */
    uint32_t *symbols;
    size_t nsymbols, symbols_cap;
};

/* Where converted bytes go. If `buf` is NULL, they are only counted. */
struct output {
    struct kap_buf *buf;
    size_t bytes;
    struct kap_remote_write_counts counts;
};

static void write_raw(struct output *out, const void *p, size_t n)
{
    out->bytes += n;
    if (out->buf)
        kap_buf_addn(out->buf, p, n);
}

static void write_number(struct output *out, uint64_t number)
{
    char bytes[KAP_U64_BYTES];
    write_raw(out, bytes, (size_t)(kap_put_u64(bytes, number) - bytes));
}

/* Writes the key and the length of a length-delimited protobuf field, whose `n` bytes must follow. */
static void begin_field(struct output *out, unsigned field, size_t n)
{
    write_number(out, KAP_PB_FIELD(field, KAP_PB_BYTES));
    write_number(out, n);
}

/* Looks up a string in the symbol table. Returns false if the index is out of range. */
static bool get_symbol(const struct translation *t, uint64_t ref, struct kap_str *ret)
{
    uint64_t n;
    if (ref >= t->nsymbols)
        return false;
    struct kap_pb_message m = { t->body.p + t->symbols[ref], t->body.p + t->body.n, false };
    if (!kap_pb_read_varint(&m, &n))
        return false;
    *ret = kap_strn(m.p, n); /* read_symbols() has checked this length. */
    return true;
}

/* Records where each string of the symbol table is in the body. */
static bool read_symbols(struct translation *t)
{
    struct kap_pb_message request = { t->body.p, t->body.p + t->body.n, false };
    struct kap_pb_field f = { 0 };
    for (const char *at = request.p; kap_pb_next(&request, &f); at = request.p) {
        if (f.key != REQUEST_SYMBOL)
            continue;
        struct kap_pb_message key = { at, request.end, false };
        uint64_t number;
        if (!kap_pb_read_varint(&key, &number))
            return false;
        KAP_GROW(t->symbols, t->symbols_cap, t->nsymbols + 1);
        t->symbols[t->nsymbols++] = (uint32_t)(key.p - t->body.p);
    }
    return !request.is_broken;
}

/* A label whose symbol indices are being read. A series may spread its indices over several fields. */
struct label {
    struct kap_str name, value;
    bool has_name;
};

static void write_label_fields(struct output *out, const struct label *label)
{
    begin_field(out, 1, label->name.n);
    write_raw(out, label->name.p, label->name.n);
    begin_field(out, 2, label->value.n);
    write_raw(out, label->value.p, label->value.n);
}

/* Takes the next symbol index of a series. Names and values alternate, and each value completes a label, which is
 * written with its strings spelled out. */
static bool add_ref(const struct translation *t, uint64_t ref, struct label *label, struct output *out)
{
    if (!get_symbol(t, ref, label->has_name ? &label->value : &label->name))
        return false;
    label->has_name = !label->has_name;
    if (label->has_name)
        return true;
    struct output size = { 0 };
    write_label_fields(&size, label);
    begin_field(out, 1, size.bytes);
    write_label_fields(out, label);
    return true;
}

static bool write_labels(const struct translation *t, struct kap_pb_message series, struct output *out)
{
    struct label label = { 0 };
    struct kap_pb_field f = { 0 };
    while (kap_pb_next(&series, &f)) {
        if (f.key == SERIES_REF && !add_ref(t, f.number, &label, out))
            return false;
        while (f.key == SERIES_REFS && f.bytes.p < f.bytes.end) {
            uint64_t ref;
            if (!kap_pb_read_varint(&f.bytes, &ref) || !add_ref(t, ref, &label, out))
                return false;
        }
    }
    return !series.is_broken && !label.has_name;
}

/* Writes a sample, always with both value and time, although senders omit a field that is 0. */
static bool write_sample(struct kap_pb_message sample, struct output *out)
{
    uint64_t value = 0, time_ms = 0;
    struct kap_pb_field f = { 0 };
    while (kap_pb_next(&sample, &f))
        if (f.key == SAMPLE_VALUE)
            value = f.number;
        else if (f.key == SAMPLE_TIME)
            time_ms = f.number;
    char bytes[2 + sizeof value + KAP_U64_BYTES], *end = kap_put_u64(bytes, SAMPLE_VALUE);
    end = kap_put_bytes(end, (const char *)&value, sizeof value); /* The bytes are still in wire order. */
    end = kap_put_u64(kap_put_u64(end, SAMPLE_TIME), time_ms);
    begin_field(out, 2, (size_t)(end - bytes));
    write_raw(out, bytes, (size_t)(end - bytes));
    out->counts.samples++;
    return !sample.is_broken;
}

/* Writes the labels and samples of one series. Its histograms and exemplars are only counted, and are dropped. */
static bool write_series_fields(const struct translation *t, struct kap_pb_message series, struct output *out)
{
    struct kap_pb_field f = { 0 };
    if (!write_labels(t, series, out))
        return false;
    while (kap_pb_next(&series, &f)) {
        if (f.key == SERIES_SAMPLE && !write_sample(f.bytes, out))
            return false;
        out->counts.histograms += f.key == SERIES_HISTOGRAM;
        out->counts.exemplars += f.key == SERIES_EXEMPLAR;
    }
    return true;
}

static bool write_request(const struct translation *t, struct output *out)
{
    struct kap_pb_message request = { t->body.p, t->body.p + t->body.n, false };
    struct kap_pb_field f = { 0 };
    while (kap_pb_next(&request, &f)) {
        struct output size = { 0 };
        if (f.key != REQUEST_SERIES)
            continue;
        if (!write_series_fields(t, f.bytes, &size))
            return false;
        begin_field(out, 1, size.bytes);
        if (out->buf)
            (void)write_series_fields(t, f.bytes, out);
        else
            out->bytes += size.bytes;
    }
    return true;
}

enum kap_status kap_remote_write_convert_v2(struct kap_str body, struct kap_buf *out,
                                            struct kap_remote_write_counts *ret, struct kap_error *err)
{
    struct translation t = { .body = body };
    struct output size = { 0 }, converted = { .buf = out };
    enum kap_status st = KAP_OK;
    if (body.n >= UINT32_MAX || !read_symbols(&t) || !write_request(&t, &size))
        st = kap_fail(err, KAP_EINVAL, "the body is no io.prometheus.write.v2.Request of Prometheus");
    else if (!kap_buf_reserve(out, size.bytes))
        st = kap_fail(err, KAP_ELIMIT, "the labels of the request have more than %zu bytes", out->max);
    else
        (void)write_request(&t, &converted);
    *ret = converted.counts;
    kap_free(t.symbols);
    return st;
}
