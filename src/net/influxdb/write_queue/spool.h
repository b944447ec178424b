/* A spool is the on-disk FIFO of one InfluxDB write queue (write_queue.h), which lets queued points survive an outage
 * and a restart. Each record has the lines of a write request. The spool is a segmented log (storage/seglog.h) plus its
 * "head", the position of the first record that is still needed. Segments before the head are deleted.
 *
 * The files in its folder, with little-endian numbers:
 *
 *    NUMBER.seg   A segment, named by 16 hex digits: a header, then records (spool_record.h). The header, by offset:
 *                    0  "kapqueue"
 *                    8  u32 format version (1)
 *                   12  u32 size of the header from offset 20 on
 *                   16  u32 CRC-32 of those bytes
 *                   20  about the previous segment: u64 number, u64 bytes, u64 points, i64 time of its oldest record
 *                   52  three texts, each after its u16 length: name of the InfluxDB, database, retention policy
 *    position     The head, in two slots that are written alternately. Each has: u64 sequence number, u64 segment,
 *                 u64 offset, u64 points of the segment before that offset, u32 CRC-32
 *
 * A record that a crash cut short is ignored, and a damaged one is skipped and counted. Neither affects other records.
 * Each process begins a new segment. Only the server's user can read the files.
 *
 * Arguments are copied. One thread at a time may use a spool. */
#ifndef KAP_NET_INFLUXDB_SPOOL_H
#define KAP_NET_INFLUXDB_SPOOL_H

#include "net/influxdb/write_queue/spool_record.h"
#include "storage/seglog.h"

struct kap_spool;

/* Where the points of a spool belong: the name of the InfluxDB, the database and the retention policy. */
struct kap_spool_names {
    struct kap_str cluster, db, rp;
};

/* Creates an empty spool. Its folder is created with the first append. */
struct kap_spool *kap_spool_new(const char *dir, const struct kap_spool_names *names, size_t segment_bytes);
/* Opens the spool in a folder. Returns KAP_ENOTFOUND if there is none, and KAP_EINVAL if a later version wrote it, in
 * which case it is left alone. `names` is used only if all segment headers are damaged. If it is NULL then, the result
 * is KAP_EIO. */
enum kap_status kap_spool_open(const char *dir, size_t segment_bytes, const struct kap_spool_names *names,
                               struct kap_spool **ret, struct kap_error *err);
/* Opens a spool only for reading, while another process or thread may be using it. The point count of kap_spool_stats()
 * is not valid for it. Fails like kap_spool_open(). */
enum kap_status kap_spool_open_read_only(const char *dir, struct kap_spool **ret, struct kap_error *err);
void kap_spool_close(struct kap_spool *s); /* Frees the spool and keeps its files. Accepts NULL. */
/* Returns the names, which are valid until the spool is closed. */
struct kap_spool_names kap_spool_names(const struct kap_spool *s);

/* Appends a record, and sets `*ret_at` to its position. */
enum kap_status kap_spool_append(struct kap_spool *s, const struct kap_spool_record *r,
                                 struct kap_seglog_position *ret_at, struct kap_error *err);
/* Makes the appended records survive a power cut. Without this call they survive only the end of the process. A failure
 * is not reported to the caller. */
void kap_spool_sync(struct kap_spool *s);

/* Returns the position of the first record that is still needed. */
struct kap_seglog_position kap_spool_head(const struct kap_spool *s);
struct kap_seglog_position kap_spool_tail(const struct kap_spool *s); /* Returns the position after the last record. */
/* Reads the next intact record from `*at` on, and advances `*at` past it. Returns false if there is none before `end`.
 * The record replaces the content of `text`, into which the slices in `ret` point. */
bool kap_spool_read(struct kap_spool *s, struct kap_seglog_position *at, struct kap_seglog_position end,
                    struct kap_buf *text, struct kap_spool_record *ret);
/* Moves the head forward to `until`, and deletes the segments before it. Does nothing if the head is already there or
 * beyond. Like an append, the new head survives the end of the process. */
void kap_spool_release(struct kap_spool *s, struct kap_seglog_position until);
/* Returns the position at which the second segment begins, or the tail if there is no second one. */
struct kap_seglog_position kap_spool_second_segment(const struct kap_spool *s);

struct kap_spool_stats {
    /* Number of points from the head on, and the time at which the oldest record of the first segment was queued (0
     * without points). The time is by the steady clock, which continues across restarts (base/time/steady_clock.h). */
    int64_t points, oldest_ns;
    /* Size of all segments. */
    uint64_t bytes;
    /* Bytes that could not be read and were skipped. */
    uint64_t damaged_bytes;
};
void kap_spool_stats(const struct kap_spool *s, struct kap_spool_stats *ret);

#endif
