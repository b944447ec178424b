/* Encodes and decodes the records of a spool, the on-disk queue of writes for InfluxDB (spool.h). A record has the
 * lines of one write request. This is format version 1, by offset, with little-endian numbers:
 *
 *     0  "kqr1"
 *     4  u32  size of the record from offset 12 on
 *     8  u32  CRC-32 (as in zlib) of those bytes
 *    12  u32  number of points
 *    16  u32  size of the uncompressed lines
 *    20  i64  earliest timestamp of the points, in ns
 *    28  i64  latest timestamp of the points, in ns
 *    36  i64  time at which they were queued, by the steady clock
 *    44  u8   flags; 1 means that a missing database is to be created
 *    45  u8   length of the precision
 *    46  u8   length of the consistency
 *    47  u8   length of the note
 *    48  precision, consistency, note, and then the lines in gzip, ready to be sent to InfluxDB
 *
 * The functions are thread-safe. */
#ifndef KAP_NET_INFLUXDB_SPOOL_RECORD_H
#define KAP_NET_INFLUXDB_SPOOL_RECORD_H

#include "storage/segment.h"

/* Sizes in bytes: of the part before the checksummed bytes, of all fixed fields, and the limit of the checksummed
 * bytes. */
enum { KAP_SPOOL_RECORD_HEAD = 12, KAP_SPOOL_RECORD_FIXED = 48, KAP_SPOOL_RECORD_MAX = 256 << 20 };

/* A decoded record, with the fields of the format above. The steady clock of `queued_ns` counts from 1970, continues
 * across restarts and never jumps (base/time/steady_clock.h). */
struct kap_spool_record {
    uint32_t points, raw_bytes;
    int64_t first_ns, last_ns, queued_ns;
    bool creates_database;
    /* `note` is the reason why InfluxDB refused the points, and is empty for points that are still queued. */
    struct kap_str precision, consistency, note, gzipped;
};

/* Appends the encoded record. Precision, consistency and note are cut to 255 bytes each. */
void kap_spool_record_write(struct kap_buf *out, const struct kap_spool_record *r);
/* Returns the size that the record at the start of `text` declares, or 0 if no record begins there. */
size_t kap_spool_record_bytes(struct kap_str text);
/* Decodes the record at the start of `text`. The strings in `ret` point into `text`. Returns false if the record is
 * incomplete or damaged. */
bool kap_spool_record_read(struct kap_str text, struct kap_spool_record *ret);
/* Returns the size, time and number of points of a record for the segmented log, from its first 48 bytes. The checksum
 * is not verified. */
struct kap_segment_record kap_spool_record_describe(const char *fixed);

uint32_t kap_spool_checksum(struct kap_str s); /* Returns the CRC-32 that the files of a spool use. */

#endif
