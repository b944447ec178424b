/* The points of a write in binary form, as members forward them. It takes a third of the bytes of line protocol, and no
 * numbers have to be parsed.
 *
 *   point   head [key] [shape] [time] value...
 *   head    series << 2 | 2 if a shape follows | 1 if a time follows; else they are those of the previous point
 *   series  0: a new one, whose key follows ("cpu,host=a", as in a line). Else 1 + the zigzag distance from the series
 *           after the previous point's, in the order of their first points
 *   shape   0, the number of fields, and the name and type of each; or 1 + the index of an earlier shape
 *   time    the difference to the previous time, modulo 2^64
 *   value   8 bytes of a float; a signed number; a byte of a boolean; the bytes of a string
 *
 * Numbers and bytes are those of base/data/binary.h. Ownership and threads: as in base/data/line.h. */
#ifndef KAP_BASE_DATA_PACKED_H
#define KAP_BASE_DATA_PACKED_H

#include "base/data/line.h"

void kap_packed_write(const struct kap_line_batch *b, struct kap_buf *out); /* appends */
/* As kap_line_parse(). A point with a name beyond the limit costs itself alone; of a damaged body nothing is taken. */
enum kap_status kap_packed_parse(struct kap_line_parser *lp, struct kap_series_cache *cache,
                                 const struct kap_source *source, struct kap_str body,
                                 const struct kap_line_options *opts, struct kap_line_batch *out,
                                 struct kap_error *err);

struct kap_packed_body { /* what further points of a body refer to; zeroed at first */
    size_t nshapes;
    int64_t time_ns;
};

/* As kap_packed_write(), for a body that is made of several batches. */
void kap_packed_append(struct kap_packed_body *body, const struct kap_line_batch *b, struct kap_buf *out);

#endif
