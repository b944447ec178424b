/* Packed points: a compact binary encoding of a batch of parsed points (base/data/line.h). Members use it to forward
 * writes to each other, and the engine to buffer input. It takes about a third of the bytes of line protocol, and no
 * numbers have to be parsed from text.
 *
 * A body is a sequence of points. Each series and each shape (a list of field names and types) is spelled out when it
 * first occurs, and is later referred to by its index in order of appearance.
 *
 *    point   head [key] [shape] [time] value...
 *    head    series << 2, plus 2 if a shape follows, plus 1 if a time follows; otherwise the previous point's apply
 *    series  0 for a new series, whose key follows ("cpu,host=a", as in line protocol). Otherwise 1 + the
 *            zigzag-encoded difference between its index and the previous point's series index + 1
 *    shape   0, the number of fields, and the name and type of each; or 1 + the index of an earlier shape
 *    time    the difference to the previous point's time, modulo 2^64
 *    value   the 8 bytes of a float, a signed varint, one byte for a boolean, or a string
 *
 * Varints and strings are encoded as in base/data/binary.h. A parser and a batch are each used by one thread at a
 * time. */
#ifndef KAP_BASE_DATA_PACKED_H
#define KAP_BASE_DATA_PACKED_H

#include "base/data/line.h"

/* Appends the batch to `out` as a complete body. */
void kap_packed_write(const struct kap_line_batch *b, struct kap_buf *out);
/* Decodes a body into `out`, as kap_line_parse() does for text. A point whose series or field names the cache rejects
 * is dropped and reported in the error, while the others are kept. If the body is damaged, the result is KAP_EINVAL and
 * the batch is empty. */
enum kap_status kap_packed_parse(struct kap_line_parser *lp, struct kap_series_cache *cache,
                                 const struct kap_source *source, struct kap_str body,
                                 const struct kap_line_options *opts, struct kap_line_batch *out,
                                 struct kap_error *err);

/* The encoder's state between the batches of one body. Initialize it with zeros. */
struct kap_packed_body {
    /* Number of shapes in the body so far. */
    size_t nshapes;
    /* Time of the body's last point. */
    int64_t time_ns;
};

/* Appends one more batch to a body that is built from several batches. `out` has the bytes of the body, and `body` the
 * state that the earlier calls have left. */
void kap_packed_append(struct kap_packed_body *body, const struct kap_line_batch *b, struct kap_buf *out);

#endif
