/* The segmented log: records in the numbered files of a folder (storage/segment.h). It grows at its end, and loses whole
 * segments. The input log, the journals and the queues for InfluxDB are such logs. Only this user can read the files.
 *
 * Records are added to `waiting`, taken from there in batches, and written. So one who adds never waits for the disk.
 * Ownership: embedded by value; users read its members. Threads: one at a time for `waiting`, and one at a time for the
 * rest. The options never change, and any thread may use them. */
#ifndef KAP_STORAGE_SEGLOG_H
#define KAP_STORAGE_SEGLOG_H

#include "base/error.h"
#include "base/steady_clock.h"
#include "storage/segment.h"

enum { KAP_SEGMENT_INDEX_MAX = 32 };

struct kap_segment {
    uint64_t number, bytes;
    int64_t items, oldest_ns, newest_ns; /* of its records */
    size_t nindex;
    struct kap_segment_index_entry { /* a border between two records, so that a reader can begin there */
        uint64_t offset;
        int64_t newest_ns; /* of all records before it */
    } index[KAP_SEGMENT_INDEX_MAX];
};

static inline bool kap_segment_is_empty(const struct kap_segment *s)
{
    return s->oldest_ns > s->newest_ns;
}

/* An offset before which all records are older than `from_ns`. */
uint64_t kap_segment_find(const struct kap_segment *s, int64_t from_ns);

struct kap_seglog_options {
    const struct kap_segment_format *format;
    uint64_t max_bytes, segment_bytes; /* of all segments; at which one is full */
    int64_t span_ns;                   /* of the times in a segment, so that a record is deleted near its own; 0: any */
    bool reserves_disk_space;          /* on the disk, for files that are more important */
    bool syncs_full_segments; /* so that kap_seglog_sync() covers all records; sealed segments are always synced */
    /* These may be NULL. They append the head of a new segment, learn of each record that the disk has
     * taken, and append the end of a segment that is sealed. */
    void (*write_head)(void *ctx, struct kap_buf *head);
    void (*on_written)(void *ctx, uint64_t offset, struct kap_str record);
    void (*write_trailer)(void *ctx, struct kap_buf *end);
    void *ctx;
};

struct kap_seglog {
    struct kap_seglog_options opts;
    char *folder;
    struct kap_segment *v; /* by number */
    size_t n, cap;
    uint64_t last_number;     /* of all segments so far, also of those that are not listed */
    int fd;                   /* of the last one; -1: the next record begins a segment */
    bool has_new_name;        /* that is not durable yet */
    uint64_t unchecked_bytes; /* written since the free space was looked at */
    struct kap_buf waiting, writing;
};

void kap_seglog_init(struct kap_seglog *log, const char *folder, const struct kap_seglog_options *opts); /* no I/O */
void kap_seglog_done(struct kap_seglog *log); /* ends the last segment; what is not written is lost */
enum kap_status kap_seglog_make_folder(const struct kap_seglog *log, struct kap_error *err);
uint64_t kap_seglog_bytes(const struct kap_seglog *log);

/* --- the start --- */

/* Finds the segments and their sizes. They count as empty until they are scanned, or the user has set their figures. */
enum kap_status kap_seglog_list(struct kap_seglog *log, struct kap_error *err);
/* Sets the figures of a segment from the records that the reader has left. */
void kap_seglog_scan(const struct kap_seglog *log, struct kap_segment *s, struct kap_segment_reader *r);
/* Cuts off the end of a segment, and seals it if the format does that. False: the file has stayed as it was. */
bool kap_seglog_cut(const struct kap_seglog *log, struct kap_segment *s, uint64_t bytes);
void kap_seglog_continue(struct kap_seglog *log); /* the last segment gets further records while it is not full */

/* --- writing --- */

bool kap_seglog_is_full(const struct kap_seglog *log, uint64_t bytes, uint64_t span_ns); /* is such a segment? */
/* Moves what is waiting to `writing`, if that is empty. It counts as a use of both. */
void kap_seglog_take_waiting(struct kap_seglog *log);
/* Writes the records of `writing`, and keeps the limit of size. Those that the disk does not take stay there, and leave
 * nothing in the file. */
enum kap_status kap_seglog_write(struct kap_seglog *log, struct kap_error *err);
bool kap_seglog_sync(struct kap_seglog *log);        /* true: what the last segment has survives a power cut */
void kap_seglog_end_segment(struct kap_seglog *log); /* closes the last segment, and seals it if the format does that */

/* --- deleting --- */

/* When the segments have their figures. */
struct kap_retention kap_seglog_begin_retention(const struct kap_seglog *log, const struct kap_clock *clock,
                                                int64_t age_ns);
/* Deletes the oldest segments while all have more than `most_bytes`, or while its records are all before `before_ns`. The
 * one that is written to stays. */
void kap_seglog_trim(struct kap_seglog *log, uint64_t most_bytes, int64_t before_ns);
void kap_seglog_drop(struct kap_seglog *log, size_t i);
void kap_seglog_forget(struct kap_seglog *log, size_t i); /* its file stays */

/* --- reading --- */

struct kap_seglog_position { /* a border between two records; zero: the beginning of the log */
    uint64_t segment, offset;
    int64_t items; /* of the segment, before it */
};
int kap_seglog_position_cmp(struct kap_seglog_position a, struct kap_seglog_position b);
struct kap_seglog_position kap_seglog_tail(const struct kap_seglog *log); /* behind the last record */

/* Puts a reader, open or not, at an offset of a segment; 0 is its beginning. It reads up to s->bytes. `s` may be a copy, so
 * that reading needs no lock. False: the file is gone. */
bool kap_seglog_read(const struct kap_seglog *log, const struct kap_segment *s, uint64_t offset,
                     struct kap_segment_reader *r);

struct kap_seglog_walk { /* zeroed at first; its reader needs kap_segment_close() */
    struct kap_segment_reader in;
    uint64_t damaged; /* bytes that were passed over */
};
/* The first record of `s` between `at` and `end`, borrowed until the next call. `at` moves behind it, or else behind `s` or
 * to `end`. So calls with each segment in turn give the records of the log. */
bool kap_seglog_next(const struct kap_seglog *log, const struct kap_segment *s, struct kap_seglog_position *at,
                     struct kap_seglog_position end, struct kap_seglog_walk *w, struct kap_segment_record *ret);

#endif
