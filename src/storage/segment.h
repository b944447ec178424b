/* One file (segment) of a segmented log (storage/seglog.h): how it is named, and how its records are read. A segment is
 * named by its number, and has a header followed by records. Each user of the log describes their layout in a struct
 * kap_segment_format. Some formats seal a finished segment, which gives its name another suffix.
 *
 * The caller owns a reader. Any number of threads and processes may read a segment, each with its own reader. A reader
 * sees the records that were complete when it opened the file. */
#ifndef KAP_STORAGE_SEGMENT_H
#define KAP_STORAGE_SEGMENT_H

#include "base/containers/buf.h"

struct kap_segment_record {
    struct kap_str bytes; /* The whole record, including its header. */
    int64_t time_ns;
    uint32_t items;      /* How many items the record counts as, such as its number of points. */
    bool is_garbage;     /* The header is invalid. */
    bool begins_segment; /* In an ordered format, the record must be the first of a segment. */
};

struct kap_segment_reader;

/* Describes the files and records of one kind of log. */
struct kap_segment_format {
    /* The endings of file names. `sealed_suffix` is NULL if segments are never sealed. */
    const char *suffix, *sealed_suffix;
    /* Names have 16 hexadecimal digits instead of 8 decimal ones. */
    bool is_hex;
    /* The line that begins each file, or "" for none. It ends with a version of one digit and a newline. */
    const char *first_line;
    /* Optional. Returns the offset of the first record, for files whose header is not just `first_line`. */
    size_t (*head_bytes)(struct kap_segment_reader *r);
    /* Records depend on earlier ones. Then the records decide where segments begin, damage loses the rest of its
     * segment, and segments are deleted in order. Otherwise damage loses only the records that it touches. */
    bool is_ordered;
    /* The size of a record's header. */
    size_t record_head_bytes;
    /* Describes a record, including its total size, from its header alone. */
    struct kap_segment_record (*describe)(const char *record_head);
    /* Verifies the checksum of a whole record. */
    bool (*is_intact)(struct kap_str record);
    /* Files whose first line has a lower version are read too. */
    bool reads_earlier_versions;
};

/* --- File names --- */

/* Returns the path of a segment under its sealed or unsealed name. The caller frees it. */
char *kap_segment_path(const struct kap_segment_format *f, const char *folder, uint64_t number, bool is_sealed);
/* Returns the numbers of the segments in the folder, ascending and without duplicates. The caller frees the array. If
 * the folder cannot be read, it returns NULL with errno set, and *ret_n is 0. */
uint64_t *kap_segment_list(const struct kap_segment_format *f, const char *folder, size_t *ret_n);
/* Deletes a segment under both of its possible names. */
void kap_segment_remove(const struct kap_segment_format *f, const char *folder, uint64_t number);
/* Opens a segment like open(2), under whichever name it has at present. */
int kap_segment_open_file(const struct kap_segment_format *f, const char *folder, uint64_t number, int flags,
                          bool *ret_is_sealed);

/* --- Reading --- */

/* Whether a reader can continue, and if not, why. */
enum kap_segment_end {
    /* More records may follow. */
    KAP_SEGMENT_CONTINUES,
    /* The file ends after a complete record. */
    KAP_SEGMENT_ENDS,
    /* The file ends within a record, or within the first line. */
    KAP_SEGMENT_IS_TORN,
    /* Only zeros follow, within one page. A power cut leaves them if the file's size was synced before its data. */
    KAP_SEGMENT_IS_UNWRITTEN,
    KAP_SEGMENT_IS_DAMAGED,
    /* The first line names another version of the format. */
    KAP_SEGMENT_IS_FOREIGN,
};

struct kap_segment_reader {
    /* NULL if the reader is closed. */
    const struct kap_segment_format *format;
    uint64_t number;
    int fd;
    /* Whether the file has its sealed name, and whether it begins with the format's first line. */
    bool is_sealed, has_first_line;
    /* A read has failed, and the file is treated as ending there. */
    bool has_failed;
    /* The offset at which reading stops, and that of the next record. */
    uint64_t bytes, at;
    /* Number of damaged bytes that were skipped before intact records. */
    uint64_t skipped;
    /* What was found at the offset `at`. */
    enum kap_segment_end end;
    /* A read buffer with the file's bytes from the offset `window_at` on. */
    struct kap_buf window;
    uint64_t window_at;
};

/* Opens a reader at the first record of a segment. Returns false if the file is gone or cannot be opened. */
bool kap_segment_open(const struct kap_segment_format *f, const char *folder, uint64_t number,
                      struct kap_segment_reader *ret);
void kap_segment_close(struct kap_segment_reader *r); /* Accepts a closed or zeroed reader. */
/* Moves the reader to the record at this offset. An offset outside the file's records sets `end` to
 * KAP_SEGMENT_IS_DAMAGED. */
void kap_segment_seek(struct kap_segment_reader *r, uint64_t at);
/* Extends the reader to what has been appended to the file meanwhile. Returns false if the file has not grown. */
bool kap_segment_follow(struct kap_segment_reader *r);
/* Reads the next intact record, which is valid until the next call. Returns false if there is none, and `r->end` then
 * says why. */
bool kap_segment_next(struct kap_segment_reader *r, struct kap_segment_record *ret);
/* Returns `n` bytes of the file from offset `at` on, or fewer at its end. They are valid until the next call. */
struct kap_str kap_segment_bytes(struct kap_segment_reader *r, uint64_t at, size_t n);

#endif
