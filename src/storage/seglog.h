/* A segmented log is an append-only sequence of records in the numbered files (segments) of one folder. It grows at its
 * end, and shrinks by deleting whole segments. The input log, the journals and the spools of points for InfluxDB are
 * built on it, each with its own record format (storage/segment.h). Some formats seal a finished segment: it gets a
 * trailer, is synced, and is renamed. Only the server's user can read the files.
 *
 * A producer appends encoded records to the buffer `waiting`. The writer swaps that buffer with `writing` and writes it
 * out, so a producer never waits for the disk.
 *
 * The owner embeds the struct, reads its fields directly, and does the locking: one thread at a time may use `waiting`,
 * and one thread at a time the rest. The options never change, and any thread may read them. */
#ifndef KAP_STORAGE_SEGLOG_H
#define KAP_STORAGE_SEGLOG_H

#include "base/error.h"
#include "base/time/steady_clock.h"
#include "storage/segment.h"

/* Most entries in the time index of a segment. */
enum { KAP_SEGMENT_INDEX_MAX = 32 };

/* What is known in memory about one segment. */
struct kap_segment {
    /* The number in the file's name, and the file's size. */
    uint64_t number, bytes;
    /* The total of its records' `items`, and the range of their times. */
    int64_t items, oldest_ns, newest_ns;
    size_t nindex;
    /* An entry of the sparse time index: a boundary between two records, at which a reader can begin. */
    struct kap_segment_index_entry {
        uint64_t offset;
        /* The newest time of all records before `offset`. */
        int64_t newest_ns;
    } index[KAP_SEGMENT_INDEX_MAX];
};

static inline bool kap_segment_is_empty(const struct kap_segment *s)
{
    return s->oldest_ns > s->newest_ns;
}

/* Returns an offset before which all records are older than `from_ns`, so that a reader can skip them. It is 0 if the
 * index has no such entry. */
uint64_t kap_segment_find(const struct kap_segment *s, int64_t from_ns);

struct kap_seglog_options {
    const struct kap_segment_format *format;
    /* The size limit of the whole log, and the size at which a segment is full. */
    uint64_t max_bytes, segment_bytes;
    /* A segment is also full when its times span more than this, so that records are deleted soon after they expire. 0
     * means no limit. */
    int64_t span_ns;
    /* Old segments are deleted, or writes fail, to keep some of the disk free for more important files. */
    bool reserves_disk_space;
    /* A full segment is synced before the next one begins, so that kap_seglog_sync() covers all records. Sealed
     * segments are always synced. */
    bool syncs_full_segments;
    /* Optional callbacks. `write_head` appends to the header of a new segment, `on_written` receives each record after
     * it was written, and `write_trailer` appends the trailer of a segment that is being sealed. */
    void (*write_head)(void *ctx, struct kap_buf *head);
    void (*on_written)(void *ctx, uint64_t offset, struct kap_str record);
    void (*write_trailer)(void *ctx, struct kap_buf *end);
    void *ctx;
};

struct kap_seglog {
    struct kap_seglog_options opts;
    char *folder;
    /* The segments, sorted by number. */
    struct kap_segment *v;
    size_t n, cap;
    /* The highest segment number so far, including segments that are not in `v`. */
    uint64_t last_number;
    /* The last segment while it is open for appending, or -1 if the next record begins a new segment. */
    int fd;
    /* A segment was created, and the folder has not been synced since. */
    bool has_new_name;
    /* Bytes written since the free space of the disk was last checked. */
    uint64_t unchecked_bytes;
    /* Encoded records that producers have appended, and those that the writer has taken but not written yet. */
    struct kap_buf waiting, writing;
};

/* Does no I/O. */
void kap_seglog_init(struct kap_seglog *log, const char *folder, const struct kap_seglog_options *opts);
/* Closes the last segment and frees the memory. Records that have not been written are lost. */
void kap_seglog_done(struct kap_seglog *log);
/* Creates the log's folder if it is missing, and restricts access to its owner. */
enum kap_status kap_seglog_make_folder(const struct kap_seglog *log, struct kap_error *err);
/* Returns the total size of all segments. */
uint64_t kap_seglog_bytes(const struct kap_seglog *log);

/* --- Loading an existing log --- */

/* Finds the segments in the folder, and their sizes. They count as empty until kap_seglog_scan() or the owner sets
 * their items and times. */
enum kap_status kap_seglog_list(struct kap_seglog *log, struct kap_error *err);
/* Sets the items, times and index of a segment from the remaining records of the reader. */
void kap_seglog_scan(const struct kap_seglog *log, struct kap_segment *s, struct kap_segment_reader *r);
/* Truncates a segment to `bytes`, and seals it if the format uses sealing. Returns false if the file is unchanged. */
bool kap_seglog_cut(const struct kap_seglog *log, struct kap_segment *s, uint64_t bytes);
/* Reopens the last segment, so that further records are appended to it until it is full. */
void kap_seglog_continue(struct kap_seglog *log);

/* --- Writing --- */

/* Returns whether a segment of this size and time span is full. */
bool kap_seglog_is_full(const struct kap_seglog *log, uint64_t bytes, uint64_t span_ns);
/* Moves the records in `waiting` to `writing`, if that is empty. The caller needs exclusive access to both. */
void kap_seglog_take_waiting(struct kap_seglog *log);
/* Writes the records in `writing`, begins new segments as needed, and deletes old ones to keep the size limit. After a
 * failure, the unwritten records stay in `writing`, and no part of them remains in the file. */
enum kap_status kap_seglog_write(struct kap_seglog *log, struct kap_error *err);
/* Syncs the open segment. Returns true if its content will survive a power failure. */
bool kap_seglog_sync(struct kap_seglog *log);
/* Closes the last segment, and seals it if the format uses sealing. The next record begins a new segment. */
void kap_seglog_end_segment(struct kap_seglog *log);

/* --- Deleting --- */

/* Returns a tracker for the age limit (base/time/steady_clock.h) that knows the times of the stored records. Call it
 * after the segments have been scanned. */
struct kap_retention kap_seglog_begin_retention(const struct kap_seglog *log, const struct kap_clock *clock,
                                                int64_t age_ns);
/* Deletes the oldest segment as long as the log is larger than `most_bytes`, or all records of that segment are older
 * than `before_ns`. The open segment is never deleted. */
void kap_seglog_trim(struct kap_seglog *log, uint64_t most_bytes, int64_t before_ns);
/* Deletes the segment v[i] and its file. */
void kap_seglog_drop(struct kap_seglog *log, size_t i);
void kap_seglog_forget(struct kap_seglog *log, size_t i); /* Removes v[i] from the list, but keeps its file. */

/* --- Reading --- */

/* A position between two records: a segment number and an offset in that file. A zeroed one is the beginning of the
 * log. */
struct kap_seglog_position {
    uint64_t segment, offset;
    int64_t items; /* The total of the `items` in this segment before the offset. */
};
/* Returns -1, 0 or 1 if `a` is before, at or after `b`. `items` is not compared. */
int kap_seglog_position_cmp(struct kap_seglog_position a, struct kap_seglog_position b);
/* Returns the position after the last written record. */
struct kap_seglog_position kap_seglog_tail(const struct kap_seglog *log);

/* Positions a reader at `offset` in a segment, where 0 means the first record, and opens the file if necessary. The
 * reader stops at `s->bytes`. `s` may be a copy, so that reading needs no lock. Returns false if the file is gone. */
bool kap_seglog_read(const struct kap_seglog *log, const struct kap_segment *s, uint64_t offset,
                     struct kap_segment_reader *r);

/* The state of kap_seglog_next(). Initialize it with zeros, and finally close `in` with kap_segment_close(). */
struct kap_seglog_walk {
    struct kap_segment_reader in;
    uint64_t damaged; /* Number of damaged or unreadable bytes that were skipped. */
};
/* Reads the first record of segment `s` between *at and `end`, and advances *at past it. The record is valid until the
 * next call. If there is none, it returns false and advances *at past the segment or to `end`. Calling it for each
 * segment in turn therefore yields all records of the log. */
bool kap_seglog_next(const struct kap_seglog *log, const struct kap_segment *s, struct kap_seglog_position *at,
                     struct kap_seglog_position end, struct kap_seglog_walk *w, struct kap_segment_record *ret);

#endif
