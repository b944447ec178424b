/* Splits InfluxDB line protocol into lines without parsing it fully. A newline ends a line unless it is inside a string
 * field. The write queue uses this to cut large requests and to single out rejected lines. The functions are
 * thread-safe. */
#ifndef KAP_NET_INFLUXDB_SPLIT_LINES_H
#define KAP_NET_INFLUXDB_SPLIT_LINES_H

#include "base/containers/buf.h"

/* Returns the size of the longest run of leading lines that fits in `max_bytes`, but at least that of one line. Sets
 * `*ret_lines` to their number. */
size_t kap_cut_lines(struct kap_str lines, size_t max_bytes, int64_t *ret_lines);
/* Removes the first line from `lines`, and returns it with its newline. */
struct kap_str kap_take_line(struct kap_str *lines);
/* Appends `lines` to `out`, with their timestamps converted from `precision` to nanoseconds. A line without a
 * timestamp, or whose timestamp would overflow, is copied unchanged. */
void kap_add_lines_in_ns(struct kap_buf *out, struct kap_str lines, struct kap_str precision);

#endif
