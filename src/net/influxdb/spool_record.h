/* A request as it lies on disk, format version 1; numbers are little-endian:
 *
 *    0  "kqr1"
 *    4  u32  bytes that follow at 12
 *    8  u32  CRC-32 (zlib's) of these
 *   12  u32  points              16  u32  bytes of the lines, unpacked
 *   20  i64  time of the first point, in ns    28  i64  of the last one
 *   36  i64  when they came
 *   44  u8   flags: 1: the database is to be made when it is not there
 *   45  u8   bytes of the precision    46  u8   of the consistency    47  u8   of the note
 *   48  precision, consistency, note, then the lines as gzip, which InfluxDB gets as they are
 *
 * Ownership: what is read are slices of the text. Threads: pure functions. */
#ifndef KAP_NET_INFLUXDB_SPOOL_RECORD_H
#define KAP_NET_INFLUXDB_SPOOL_RECORD_H

#include "storage/segment.h"

enum { KAP_SPOOL_RECORD_HEAD = 12, KAP_SPOOL_RECORD_FIXED = 48, KAP_SPOOL_RECORD_MAX = 256 << 20 };

struct kap_spool_record {
    uint32_t points, raw_bytes;
    int64_t first_ns, last_ns, queued_ns;
    bool creates_database;
    struct kap_str precision, consistency, note, gzipped;
};

void kap_spool_record_write(struct kap_buf *out, const struct kap_spool_record *r); /* texts are cut to 255 bytes */
/* The bytes that the record at the beginning of a text takes, as its head says; 0: none begins here. */
size_t kap_spool_record_bytes(struct kap_str text);
/* Reads it; false: it is not whole, or damaged. */
bool kap_spool_record_read(struct kap_str text, struct kap_spool_record *ret);
struct kap_segment_record kap_spool_record_describe(const char *fixed); /* from its first 48 bytes */

uint32_t kap_spool_checksum(struct kap_str s); /* the checksum of this format */

#endif
