/* Parses sizes in bytes as people write them, such as "10g", "512 MB" or "65536". The units k, m, g and t are powers of
 * 1024, and may be in any case and be followed by "B" or "iB". Thread-safe. */
#ifndef KAP_BASE_SIZE_H
#define KAP_BASE_SIZE_H

#include "base/text/str.h"

/* Parses the whole of `s` into *ret_bytes. Returns false if it is not a whole number with an optional unit, or is too
 * large. */
bool kap_size_parse(struct kap_str s, uint64_t *ret_bytes);

#endif
