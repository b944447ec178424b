/* Requests on disk, in their order: a segmented log (storage/seglog.h) whose segments are deleted when they are no longer
 * needed, and the position of the first record that is needed.
 *
 *   NUMBER.seg   16 hex digits; a header, then records (net/influxdb/spool_record.h). Header, numbers little-endian:
 *                  0 "kapqueue"  8 u32 format version, 1  12 u32 bytes that follow at 20  16 u32 CRC-32 of these
 *                 20 of the previous segment: u64 number, u64 bytes, u64 points, i64 time of its oldest record
 *                 52 u16 and text, three times: InfluxDB's name, database, retention policy
 *   position     two copies of: u64 turn, u64 segment, u64 offset, u64 points of the segment before it, u32 CRC-32
 *
 * A record that was cut short by a crash is ignored; a damaged one is skipped and counted. Neither affects others.
 * Each process begins a new segment. Only this user can read the files.
 * Ownership: options are copied. Threads: one at a time. */
#ifndef KAP_NET_INFLUXDB_SPOOL_H
#define KAP_NET_INFLUXDB_SPOOL_H

#include "net/influxdb/spool_record.h"
#include "storage/seglog.h"

struct kap_spool;

struct kap_spool_names {
    struct kap_str cluster, db, rp;
};

/* A new one; the folder is made when something comes. */
struct kap_spool *kap_spool_new(const char *dir, const struct kap_spool_names *names, size_t segment_bytes);
/* What a folder has. KAP_ENOTFOUND: nothing; KAP_EINVAL: it is of a later version, and left alone. `names`: for one whose
 * segments do not say them, as they are damaged; NULL: they are not known, and such a folder is KAP_EIO. */
enum kap_status kap_spool_open(const char *dir, size_t segment_bytes, const struct kap_spool_names *names,
                               struct kap_spool **ret, struct kap_error *err);
/* The same for one who only reads, while another process or thread works with it. */
enum kap_status kap_spool_open_read_only(const char *dir, struct kap_spool **ret, struct kap_error *err);
void kap_spool_close(struct kap_spool *s); /* NULL is fine */
struct kap_spool_names kap_spool_names(const struct kap_spool *s);

enum kap_status kap_spool_append(struct kap_spool *s, const struct kap_spool_record *r,
                                 struct kap_seglog_position *ret_at, struct kap_error *err);
void kap_spool_sync(struct kap_spool *s); /* survives a power cut; without it, the end of the process */

struct kap_seglog_position kap_spool_head(const struct kap_spool *s); /* the first that is needed */
struct kap_seglog_position kap_spool_tail(const struct kap_spool *s); /* behind the last one */
/* The record at a place, which moves behind it; false: there is none up to `end`. `text` holds it. */
bool kap_spool_read(struct kap_spool *s, struct kap_seglog_position *at, struct kap_seglog_position end,
                    struct kap_buf *text, struct kap_spool_record *ret);
/* Nothing before `until` is needed any more; kept durable as what is appended is. */
void kap_spool_release(struct kap_spool *s, struct kap_seglog_position until);
/* Where the segment after the first one begins; the tail when there is none. */
struct kap_seglog_position kap_spool_second_segment(const struct kap_spool *s);

struct kap_spool_stats {
    int64_t points, oldest_ns; /* waiting; when the first segment's oldest record came, 0: nothing waits */
    uint64_t bytes;            /* on disk */
    uint64_t damaged_bytes;    /* bytes that were passed over */
};
void kap_spool_stats(const struct kap_spool *s, struct kap_spool_stats *ret);

#endif
