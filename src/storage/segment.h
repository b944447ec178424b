/* One file of a segmented log (storage/seglog.h): its name, and the walk over its records. A file is named by its number,
 * and has a head and then records. What these look like is the format, which each user of the log describes.
 * Ownership: the caller's. Threads and processes: all; a reader sees the records that were complete when it opened the file. */
#ifndef KAP_STORAGE_SEGMENT_H
#define KAP_STORAGE_SEGMENT_H

#include "base/buf.h"

struct kap_segment_record {
    struct kap_str bytes; /* with its head */
    int64_t time_ns;
    uint32_t items;      /* what the user counts, such as points */
    bool is_garbage;     /* no record has such a head */
    bool begins_segment; /* it is the first one of a segment of an ordered format */
};

struct kap_segment_reader;

struct kap_segment_format {
    const char *suffix, *sealed_suffix;                 /* The second is NULL if segments are not sealed. */
    bool is_hex;                                        /* names have 16 hexadecimal digits instead of 8 decimal ones */
    const char *first_line;                             /* It ends with the version, one digit. "": there is none. */
    size_t (*head_bytes)(struct kap_segment_reader *r); /* of a file that has another head; may be NULL */
    /* Records depend on earlier ones. So they say where segments begin, damage costs the rest of its segment, and
     * segments are deleted in their order. Otherwise damage costs only the records that it touches. */
    bool is_ordered;
    size_t record_head_bytes;
    struct kap_segment_record (*describe)(const char *record_head); /* It reads nothing but the head. */
    bool (*is_intact)(struct kap_str record);
};

/* --- names --- */

char *kap_segment_path(const struct kap_segment_format *f, const char *folder, uint64_t number, bool is_sealed);
/* The numbers of the segments, ascending and each once; owned. NULL: errno says why the folder cannot be read, and
 * *ret_n is 0. */
uint64_t *kap_segment_list(const struct kap_segment_format *f, const char *folder, size_t *ret_n);
void kap_segment_remove(const struct kap_segment_format *f, const char *folder, uint64_t number);
/* As open(2), under the name that the segment has now. */
int kap_segment_open_file(const struct kap_segment_format *f, const char *folder, uint64_t number, int flags,
                          bool *ret_is_sealed);

/* --- reading --- */

enum kap_segment_end {
    KAP_SEGMENT_CONTINUES,
    KAP_SEGMENT_ENDS,    /* behind a record */
    KAP_SEGMENT_IS_TORN, /* within a record, or within the first line */
    KAP_SEGMENT_IS_DAMAGED,
    KAP_SEGMENT_IS_FOREIGN, /* it has the format of another version */
};

struct kap_segment_reader {
    const struct kap_segment_format *format; /* NULL: it is closed */
    uint64_t number;
    int fd;
    bool is_sealed, has_first_line;
    bool has_failed;          /* a read has failed, and the file was taken to end there */
    uint64_t bytes, at;       /* where reading ends; where the next record begins */
    uint64_t skipped;         /* damaged bytes in front of the records that were found */
    enum kap_segment_end end; /* what is at `at` */
    struct kap_buf window;
    uint64_t window_at;
};

/* False: the file is gone, or cannot be opened. */
bool kap_segment_open(const struct kap_segment_format *f, const char *folder, uint64_t number,
                      struct kap_segment_reader *ret);
void kap_segment_close(struct kap_segment_reader *r); /* A closed or zeroed one is fine. */
void kap_segment_seek(struct kap_segment_reader *r, uint64_t at);
bool kap_segment_follow(
    struct kap_segment_reader *r); /* Lets it read what was appended meanwhile. False: nothing was. */
/* The next intact record, which is borrowed until the next call. False: r->end says why there is none. */
bool kap_segment_next(struct kap_segment_reader *r, struct kap_segment_record *ret);
/* Any n bytes, or fewer at the end of the file. They are borrowed until the next call. */
struct kap_str kap_segment_bytes(struct kap_segment_reader *r, uint64_t at, size_t n);

#endif
