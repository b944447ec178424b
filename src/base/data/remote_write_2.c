/* Implements kap_remote_write_convert_v2() of base/data/remote_write.h. It converts a Prometheus remote write request
 * of version 2.0 into one of version 1.0, so that one parser handles both. Only labels and samples are converted.
 * Histograms and exemplars are counted and dropped.
 *
 * Version 2.0 stores each string once in a symbol table, and labels refer to it by index. Version 1.0 repeats the
 * strings in every series. A small request can therefore become very large, which is why the output has a size limit.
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
    /* The symbol indices of the current series: label names and values in turn. */
    uint32_t *refs;
    size_t nrefs, refs_cap;
    /* The current series, and its current label or sample, encoded as version 1.0. */
    struct kap_buf series, part;
    struct kap_remote_write_counts counts;
};

/* Appends a length-delimited protobuf field. */
static void write_bytes(struct kap_buf *b, unsigned field, struct kap_str s)
{
    kap_add_u64(b, KAP_PB_FIELD(field, KAP_PB_BYTES));
    kap_add_str(b, s);
}

/* Looks up a string in the symbol table. Returns false if the index is out of range. */
static bool get_symbol(const struct translation *t, uint32_t ref, struct kap_str *ret)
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

static bool add_ref(struct translation *t, uint64_t ref)
{
    KAP_GROW(t->refs, t->refs_cap, t->nrefs + 1);
    t->refs[t->nrefs++] = ref < t->nsymbols ? (uint32_t)ref : UINT32_MAX;
    return ref < t->nsymbols;
}

/* Reads a packed list of symbol indices. */
static bool add_refs(struct translation *t, struct kap_pb_message *packed)
{
    uint64_t ref;
    while (packed->p < packed->end)
        if (!kap_pb_read_varint(packed, &ref) || !add_ref(t, ref))
            return false;
    return true;
}

/* Appends the labels in `refs` to the current series, with their strings spelled out. */
static bool write_labels(struct translation *t)
{
    struct kap_str name, value;
    if (t->nrefs % 2)
        return false;
    for (size_t i = 0; i < t->nrefs && !t->series.failed; i += 2) {
        if (!get_symbol(t, t->refs[i], &name) || !get_symbol(t, t->refs[i + 1], &value))
            return false;
        kap_buf_reset(&t->part);
        write_bytes(&t->part, 1, name);
        write_bytes(&t->part, 2, value);
        write_bytes(&t->series, 1, kap_buf_str(&t->part));
    }
    return true;
}

/* Appends a sample to the current series. It always writes both value and time, although senders omit a field that is
 * 0. */
static bool write_sample(struct translation *t, struct kap_pb_message *sample)
{
    uint64_t value = 0, time_ms = 0;
    struct kap_pb_field f = { 0 };
    while (kap_pb_next(sample, &f))
        if (f.key == SAMPLE_VALUE)
            value = f.number;
        else if (f.key == SAMPLE_TIME)
            time_ms = f.number;
    kap_buf_reset(&t->part);
    kap_add_u64(&t->part, SAMPLE_VALUE);
    kap_buf_addn(&t->part, &value, sizeof value); /* The bytes are still in wire order. */
    kap_add_u64(&t->part, SAMPLE_TIME);
    kap_add_u64(&t->part, time_ms);
    write_bytes(&t->series, 2, kap_buf_str(&t->part));
    t->counts.samples++;
    return !sample->is_broken;
}

/* Converts the labels and samples of one series into `t->series`, and counts the samples. Its histograms and exemplars
 * are only counted, and are dropped. */
static bool write_series(struct translation *t, const struct kap_pb_message *series)
{
    struct kap_pb_message labels = *series, samples = *series;
    struct kap_pb_field f = { 0 };
    kap_buf_reset(&t->series);
    t->nrefs = 0;
    while (kap_pb_next(&labels, &f))
        if ((f.key == SERIES_REFS && !add_refs(t, &f.bytes)) || (f.key == SERIES_REF && !add_ref(t, f.number)))
            return false;
    if (labels.is_broken || !write_labels(t))
        return false;
    while (kap_pb_next(&samples, &f)) {
        if (f.key == SERIES_SAMPLE && !write_sample(t, &f.bytes))
            return false;
        t->counts.histograms += f.key == SERIES_HISTOGRAM;
        t->counts.exemplars += f.key == SERIES_EXEMPLAR;
    }
    return true;
}

static enum kap_status translate(struct translation *t, struct kap_buf *out, struct kap_error *err)
{
    struct kap_pb_message request = { t->body.p, t->body.p + t->body.n, false };
    struct kap_pb_field f = { 0 };
    bool ok = t->body.n < UINT32_MAX && read_symbols(t);
    while (ok && !out->failed && kap_pb_next(&request, &f))
        if (f.key == REQUEST_SERIES) {
            ok = write_series(t, &f.bytes);
            write_bytes(out, 1, kap_buf_str(&t->series));
            out->failed = out->failed || t->series.failed;
        }
    if (!ok)
        return kap_fail(err, KAP_EINVAL, "the body is no io.prometheus.write.v2.Request of Prometheus");
    if (out->failed)
        return kap_fail(err, KAP_ELIMIT, "the labels of the request have more than %zu bytes", out->max);
    return KAP_OK;
}

enum kap_status kap_remote_write_convert_v2(struct kap_str body, struct kap_buf *out,
                                            struct kap_remote_write_counts *ret, struct kap_error *err)
{
    struct translation t = { .body = body, .series = { .max = out->max } };
    const enum kap_status st = translate(&t, out, err);
    *ret = t.counts;
    kap_buf_done(&t.series);
    kap_buf_done(&t.part);
    kap_free(t.symbols);
    kap_free(t.refs);
    return st;
}
