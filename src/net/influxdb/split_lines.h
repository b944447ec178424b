/* Line protocol in pieces: a newline ends a line unless it is part of a string. */
#ifndef KAP_NET_INFLUXDB_SPLIT_LINES_H
#define KAP_NET_INFLUXDB_SPLIT_LINES_H

#include "base/buf.h"

/* The bytes of the first lines that together have at most `most`, at least of one line. *ret_lines: how many they are. */
size_t kap_cut_lines(struct kap_str lines, size_t max_bytes, int64_t *ret_lines);
/* Removes the first line, and returns it with its newline. */
struct kap_str kap_take_line(struct kap_str *lines);
/* Appends lines whose times have that precision, with their times in nanoseconds. */
void kap_add_lines_in_ns(struct kap_buf *out, struct kap_str lines, struct kap_str precision);

#endif
