/* The file format of the input log, which stores the points that this server has received (log.h). The log is a folder
 * of numbered *segment* files (storage/segment.h), and each segment is a sequence of *entries*. Internal to
 * src/inputs/log. The functions have no shared state.
 *
 *     FOLDER/NUMBER.open   is being written, or was when the process ended
 *     FOLDER/NUMBER.log    is sealed, and no longer changes
 *
 *     file    "kapacitor log 4\n" entry... [summary]
 *     entry   CRC-32C of all that follows (4 bytes), size of the body (4), index (8), term (8), time (8),
 *             kind (1), body
 *
 * Numbers are little-endian; signed ones in a body are encoded by base/data/binary.h. The index increases by 1 with
 * each entry. The term is always 1, because each member writes its own log. The time of an entry with points is their
 * *position*, which orders all input.
 *
 * Earlier versions are read too. They have earlier versions of the blocks of points (base/data/logged.h), and up to
 * version 2 no compressed blocks of names.
 *
 * The *summary* lets readers skip a sealed segment without scanning it. It is an entry of kind 0 and index 0 that does
 * not count as part of the log. Its body ends with its own size (4 bytes), so it can be found from the end of the file.
 *
 * Points refer to a dictionary of names, which starts empty in each segment. KAP_ENTRY_BEGIN marks that, so the entries
 * alone are enough to write the same segments again. */
#ifndef KAP_INPUTS_LOG_ENTRIES_H
#define KAP_INPUTS_LOG_ENTRIES_H

#include "base/data/logged.h"
#include "storage/segment.h"

#define KAP_LOG_FIRST_LINE "kapacitor log 4\n"
enum { KAP_LOG_FIRST_LINE_BYTES = sizeof KAP_LOG_FIRST_LINE - 1, KAP_ENTRY_HEAD_BYTES = 33, KAP_ENTRY_SUMMARY = 0 };

/* Describes this format to storage/segment.h. */
extern const struct kap_segment_format kap_log_format;

/* The kinds of entries. The numbers are stored, so they must not change. Readers skip unknown kinds. */
enum kap_log_kind {
    /* The first entry of a segment. It has no body. */
    KAP_ENTRY_BEGIN = 1,
    /* Additions to the dictionary of names (base/data/logged.h). */
    KAP_ENTRY_NAMES = 2,
    /* A block of points (base/data/logged.h). */
    KAP_ENTRY_POINTS = 3,
    /* A block of points of a database that no task of this member was reading. */
    KAP_ENTRY_UNREAD = 4,
    /* The checkpoints of all tasks contain the earlier entries. It has no body. */
    KAP_ENTRY_STOP = 5,
    /* The time up to which batch tasks have made their queries, as a signed number, and then the list of the unfinished
     * queries. */
    KAP_ENTRY_TICK = 6,
    /* The response to a task's request: the request's key (8 bytes), and the result code (base/daemon/shared_call.h) as
     * a signed number. */
    KAP_ENTRY_RESPONSE = 7,
    /* A position, as a signed number: the log has the responses to the requests for all points from there on. It
     * applies only within its segment. */
    KAP_ENTRY_RESPONSES_FROM = 8,
    /* A position, as a signed number: the log has all points of the cluster after it. It applies only within its
     * segment. */
    KAP_ENTRY_COMPLETE_AFTER = 9,
    /* The list of all bookmarks (bookmarks.h). Each segment repeats it. */
    KAP_ENTRY_BOOKMARKS = 10,
    /* One bookmark, which is valid only together with the next entry, which has its points. */
    KAP_ENTRY_NEXT_BOOKMARK = 11,
    /* The points of the following entry have waited at their server (stream/runtime/waited_points.h). It has the same
     * time as that entry, and no body. */
    KAP_ENTRY_WAITED = 12,
    /* Points were left out directly before or after this entry. It has no body. */
    KAP_ENTRY_LEFT_OUT = 16,
};

/* A decoded entry. `body` points into the encoded bytes. */
struct kap_entry {
    uint64_t index, term;
    int64_t time_ns;
    uint8_t kind;
    struct kap_str body;
};

/* Appends the head of an entry, without its checksum. The caller then appends the `e->body.n` bytes of the body. */
void kap_entry_put_head(struct kap_buf *out, const struct kap_entry *e);
size_t kap_entry_finish(char *at); /* Sets the checksum of the encoded entry at `at`, and returns its size in bytes. */
struct kap_entry kap_entry_at(const char *at); /* Decodes the entry at `at` without checking it. */
/* Reads the next entry of a segment. Returns false at the end of the intact entries. */
bool kap_entry_next(struct kap_segment_reader *from, struct kap_entry *ret);

static inline bool kap_entry_has_points(const struct kap_entry *e)
{
    return e->kind == KAP_ENTRY_POINTS || e->kind == KAP_ENTRY_UNREAD;
}

/* What a segment contains. It starts zeroed, and is released with kap_log_summary_done(). A time of 0 means that there
 * is no such entry. */
struct kap_log_summary {
    uint64_t last_index;
    /* Times of the first and the latest entry. */
    int64_t first_ns, last_ns;
    /* Time of the last KAP_ENTRY_STOP. */
    int64_t stop_ns;
    /* The time in the body of the last KAP_ENTRY_TICK. */
    int64_t tick_ns;
    /* The position in the last KAP_ENTRY_COMPLETE_AFTER. A stored summary lacks it, so it is 0 unless the entries were
     * read. */
    int64_t complete_after_ns;
    /* The rest of the last KAP_ENTRY_TICK, which lists the unfinished queries. It is stored at the end of the summary's
     * body. */
    struct kap_buf unfinished_queries;
    /* The segment has bookmarks. A stored summary lacks them, so this is false unless the entries were read. */
    bool has_bookmarks;
    /* The latest list, and a KAP_ENTRY_NEXT_BOOKMARK whose points have not followed yet. */
    struct kap_buf bookmarks, next_bookmark;
    /* Number and time range of the points of each measurement, indexed by its number in the dictionary. Those without
     * points have a count of 0. */
    struct kap_logged_span *spans;
    /* File offsets of the KAP_ENTRY_NAMES entries. */
    uint64_t *names;
    size_t nspans, spans_cap, nnames, names_cap;
};

/* Updates the summary with the entry at the file offset `at`. */
void kap_log_summary_add(struct kap_log_summary *s, uint64_t at, const struct kap_entry *e);
/* Appends the summary as the entry that ends a segment. */
void kap_log_summary_put(const struct kap_log_summary *s, struct kap_buf *out);
/* Reads the stored summary from the end of a segment. Returns false if there is no intact one. After a success, `from`
 * is at the first entry. */
bool kap_log_summary_read(struct kap_segment_reader *from, struct kap_log_summary *ret);
/* Builds the summary by reading the entries of a segment. Returns the offset at which the intact entries end, which
 * excludes a stored summary. */
uint64_t kap_log_summary_scan(struct kap_segment_reader *from, struct kap_log_summary *ret);
void kap_log_summary_done(struct kap_log_summary *s);

#endif
