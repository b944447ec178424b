/* Parses Prometheus remote write requests of version 1.0 into points (base/data/remote_write.h). The labels of a series
 * are rewritten as a series key of line protocol ("metric,label=value"), which is looked up in the series cache.
 * Senders repeat their series in the same order, so the labels are first compared with the series that the parser
 * predicts, which usually saves that work. */
#include "base/data/remote_write.h"

#include "base/time/duration.h"
#include "base/memory/mem.h"
#include "base/numbers/number.h"
#include "base/data/line_private.h"
#include "base/data/protobuf.h"

#include <endian.h>
#include <math.h>

/* --- Protobuf messages, from prompb/remote.proto and types.proto of Prometheus --- */

enum { REQUEST_SERIES = KAP_PB_FIELD(1, KAP_PB_BYTES) };
enum { SERIES_LABEL = KAP_PB_FIELD(1, KAP_PB_BYTES), SERIES_SAMPLE = KAP_PB_FIELD(2, KAP_PB_BYTES) };
enum { SERIES_HISTOGRAM = KAP_PB_FIELD(4, KAP_PB_BYTES) };
enum { LABEL_NAME = KAP_PB_FIELD(1, KAP_PB_BYTES), LABEL_VALUE = KAP_PB_FIELD(2, KAP_PB_BYTES) };
enum { SAMPLE_VALUE = KAP_PB_FIELD(1, KAP_PB_EIGHT_BYTES), SAMPLE_TIME = KAP_PB_FIELD(2, KAP_PB_NUMBER) };

struct label {
    struct kap_str name, value;
};

/* Reads the next label of a series. Returns false if there is none left or the message is malformed. */
static bool next_label(struct kap_pb_message *series, struct label *ret)
{
    struct kap_pb_field f = { 0 }, part = { 0 };
    while (kap_pb_next(series, &f)) {
        if (f.key != SERIES_LABEL)
            continue;
        *ret = (struct label){ KAP_STR(""), KAP_STR("") };
        while (kap_pb_next(&f.bytes, &part))
            if (part.key == LABEL_NAME)
                ret->name = kap_pb_text(&part.bytes);
            else if (part.key == LABEL_VALUE)
                ret->value = kap_pb_text(&part.bytes);
        series->is_broken = f.bytes.is_broken;
        return !series->is_broken;
    }
    return false;
}

/* The timestamp of the previous sample, encoded and decoded. Most samples of a request have the same time, which is
 * then decoded only once. */
struct sample_time {
    struct kap_str bytes;
    int64_t ms;
};

/* Reads a sample in the form that all senders write: the value and then the time, in a message of less than 128 bytes.
 * Returns false, and consumes nothing, if the next field has another form. */
static inline bool read_usual_sample(struct kap_pb_message *series, double *value, struct sample_time *time)
{
    enum { AT_TIME = 11 }; /* Offset of the time's key, after two keys, a length and the value. */
    const char *p = series->p;
    const size_t left = (size_t)(series->end - p);
    uint64_t bits, ms;
    if (left < AT_TIME + 2 || p[0] != SERIES_SAMPLE || p[1] < AT_TIME || (size_t)p[1] + 2 > left ||
        p[2] != SAMPLE_VALUE || p[AT_TIME] != SAMPLE_TIME)
        return false;
    const struct kap_str bytes = kap_strn(p + AT_TIME + 1, (size_t)p[1] + 1 - AT_TIME);
    if (bytes.n != time->bytes.n || memcmp(bytes.p, time->bytes.p, bytes.n) != 0) {
        struct kap_pb_message m = { bytes.p, bytes.p + bytes.n, false };
        if (!kap_pb_read_varint(&m, &ms) || m.p != m.end)
            return false;
        *time = (struct sample_time){ bytes, (int64_t)ms };
    }
    memcpy(&bits, p + 3, sizeof bits);
    bits = le64toh(bits);
    memcpy(value, &bits, sizeof bits);
    series->p = bytes.p + bytes.n;
    return true;
}

/* Reads the next sample that has a finite value. Returns false if there is none left or the message is malformed. */
static inline bool next_sample(struct kap_pb_message *series, double *value, struct sample_time *time)
{
    struct kap_pb_field f = { 0 }, part = { 0 };
    while (read_usual_sample(series, value, time))
        if (isfinite(*value))
            return true;
    while (kap_pb_next(series, &f)) {
        uint64_t bits = 0;
        if (f.key != SERIES_SAMPLE)
            continue;
        *time = (struct sample_time){ KAP_STR(""), 0 };
        while (kap_pb_next(&f.bytes, &part))
            if (part.key == SAMPLE_VALUE)
                bits = le64toh(part.number);
            else if (part.key == SAMPLE_TIME)
                time->ms = (int64_t)part.number;
        series->is_broken = f.bytes.is_broken;
        memcpy(value, &bits, sizeof bits);
        if (series->is_broken || isfinite(*value))
            return !series->is_broken;
    }
    return false;
}

/* --- Series keys in line protocol --- */

/* Sets `key` to the measurement and tags of a series, followed by a space. Returns false if the series has no metric
 * name or is malformed. */
static bool write_key(struct kap_pb_message *series, struct kap_buf *key)
{
    struct kap_pb_message labels = *series;
    struct label l = { KAP_STR(""), KAP_STR("") };
    kap_buf_reset(key);
    while (!kap_str_eq(l.name, KAP_STR("__name__"))) /* The name is usually the first label. */
        if (!next_label(&labels, &l)) {
            series->is_broken = labels.is_broken;
            return false;
        }
    if (!kap_line_has_name(l.value))
        return false;
    kap_line_write_name(key, l.value, KAP_LINE_MEASUREMENT);
    for (labels = *series; next_label(&labels, &l);) {
        if (kap_str_eq(l.name, KAP_STR("__name__")) || !kap_line_has_name(l.name) || !kap_line_has_name(l.value))
            continue;
        kap_buf_addc(key, ',');
        kap_line_write_name(key, l.name, KAP_LINE_TAG);
        kap_buf_addc(key, '=');
        kap_line_write_name(key, l.value, KAP_LINE_TAG);
    }
    kap_buf_addc(key, ' ');
    series->is_broken = labels.is_broken;
    return !series->is_broken;
}

uint64_t kap_remote_write_count_histograms(struct kap_str body)
{
    struct kap_pb_message request = { body.p, body.p + body.n, false };
    struct kap_pb_field series = { 0 }, f = { 0 };
    uint64_t n = 0;
    while (kap_pb_next(&request, &series))
        while (series.key == REQUEST_SERIES && kap_pb_next(&series.bytes, &f))
            n += f.key == SERIES_HISTOGRAM;
    return n;
}

/* Returns an error if the request was malformed. */
static enum kap_status check_request(const struct kap_pb_message *request, struct kap_error *err)
{
    return request->is_broken ? kap_fail(err, KAP_EINVAL, "the body is no WriteRequest of Prometheus") : KAP_OK;
}

/* --- Fast path: comparing the labels with the predicted series --- */

/* Consumes the next field if it is a label with this name and value, in a message of less than 128 bytes. Returns
 * whether it was. */
static inline bool consume_label(struct kap_pb_message *m, struct kap_str name, struct kap_str value)
{
    const size_t n = name.n + value.n + 4;
    const char *p = m->p;
    if (n > 127 || (size_t)(m->end - p) < n + 2 || p[0] != SERIES_LABEL || (size_t)p[1] != n || p[2] != LABEL_NAME ||
        (size_t)p[3] != name.n || p[name.n + 4] != LABEL_VALUE || (size_t)p[name.n + 5] != value.n ||
        !kap_line_bytes_equal(name, p + 4) || !kap_line_bytes_equal(value, p + name.n + 6))
        return false;
    m->p = p + n + 2;
    return true;
}

/* Consumes the labels of `series` if they are exactly the measurement and tags of `s`. Returns whether they were. */
static bool consume_labels_of(const struct kap_series *s, struct kap_pb_message *series)
{
    const struct kap_tags *tags = kap_series_tags(s);
    struct kap_pb_message m = *series;
    if (!consume_label(&m, KAP_STR("__name__"), kap_sym_str(s->family->name)))
        return false;
    for (uint32_t i = 0; i < tags->n; i++)
        if (!consume_label(&m, kap_sym_str(tags->v[i].key), tags->v[i].val))
            return false;
    if (m.p < m.end && *m.p == SERIES_LABEL) /* The series has further labels. */
        return false;
    *series = m;
    return true;
}

/* --- Making points --- */

/* Sets *ret to the cached series for these labels, or to NULL if the series has no metric name or is malformed. After
 * an error, the rejected key is in `lp->scratch`. */
static enum kap_status find_series(struct kap_line_parser *lp, struct kap_pb_message *series, struct kap_series **ret,
                                   struct kap_error *err)
{
    *ret = lp->next;
    if (*ret && (*ret)->family->source == lp->source && consume_labels_of(*ret, series)) {
        kap_line_advance_series(lp, *ret);
        return KAP_OK;
    }
    *ret = NULL;
    if (!write_key(series, &lp->scratch))
        return KAP_OK;
    const struct kap_str key = kap_strn(lp->scratch.p, lp->scratch.n - 1);
    if (key.n > KAP_LINE_KEY_MAX)
        return kap_fail(err, KAP_EINVAL, "max key length exceeded: %zu > %d", key.n, KAP_LINE_KEY_MAX);
    return kap_line_get_series(lp, key, ret, err);
}

/* A timestamp in milliseconds of a smaller magnitude is always valid, and needs no further check. */
#define SAFE_TIME_MS INT64_C(9000000000000)

/* Appends a point for each sample of a series. A rejected series, or a sample whose time is out of range, is reported
 * and does not affect the others. */
static void add_series_points(struct kap_line_parser *lp, struct kap_pb_message *series,
                              const struct kap_line_shape *shape, struct sample_time *time)
{
    struct kap_line_batch *b = lp->out;
    struct kap_series *s;
    struct kap_error why;
    double value;
    int64_t time_ns;
    if (find_series(lp, series, &s, &why) != KAP_OK) {
        kap_line_reject(lp, kap_strn(lp->scratch.p, lp->scratch.n - 1), &why);
        return;
    }
    while (s && next_sample(series, &value, time)) {
        if (time->ms > -SAFE_TIME_MS && time->ms < SAFE_TIME_MS) {
            time_ns = time->ms * KAP_MS;
        } else if (kap_line_convert_time(time->ms, KAP_MS, &time_ns, &why) != KAP_OK) {
            KAP_AUTO_BUF struct kap_buf rejected = { 0 };
            kap_series_write_key(s, &rejected);
            kap_line_reject(lp, kap_buf_str(&rejected), &why);
            continue;
        }
        KAP_GROW(b->cells, b->cap_cells, b->ncells + 1);
        b->cells[b->ncells].f = value;
        KAP_GROW(b->points, b->cap, b->n + 1);
        b->points[b->n++] = (struct kap_line_point){ s, time_ns, shape, (uint32_t)b->ncells, s->id };
        b->ncells += shape->n;
    }
}

/* Appends the points of all series. Returns an error only if the request is malformed. */
static enum kap_status add_all_points(struct kap_line_parser *lp, struct kap_str body, struct kap_error *err)
{
    struct kap_line_shape *one = kap_line_shape_new(lp->out, 1);
    one->fields[0] = (struct kap_field){ kap_sym_c("value"), { .type = KAP_FLOAT } };
    const struct kap_line_shape *shape = lp->opts->discard ? &kap_line_no_fields : one;
    struct kap_pb_message request = { body.p, body.p + body.n, false };
    struct sample_time time = { .ms = 0 };
    struct kap_pb_field f = { 0 };
    while (kap_pb_next(&request, &f)) {
        if (f.key != REQUEST_SERIES)
            continue;
        add_series_points(lp, &f.bytes, shape, &time);
        request.is_broken = f.bytes.is_broken;
    }
    return check_request(&request, err);
}

enum kap_status kap_remote_write_parse(struct kap_line_parser *lp, struct kap_series_cache *cache,
                                       const struct kap_source *source, struct kap_str body,
                                       const struct kap_line_options *opts, struct kap_line_batch *out,
                                       struct kap_error *err)
{
    kap_line_begin(lp, cache, source, opts, out);
    lp->failures.err = err;
    const enum kap_status request_status = add_all_points(lp, body, err), points_status = kap_line_finish(lp);
    if (request_status != KAP_OK)
        kap_line_batch_clear(out);
    return request_status != KAP_OK ? request_status : points_status;
}
