/* Line protocol in pieces: a newline ends a line unless it is part of a string. */
#ifndef KAP_NET_INFLUXDB_CUT_H
#define KAP_NET_INFLUXDB_CUT_H

#include "base/str.h"

/* The bytes of the first lines that together have at most `most`, at least of one line. *ret_lines: how many they are. */
size_t kap_cut_lines(struct kap_str lines, size_t most, int64_t *ret_lines);

#endif
