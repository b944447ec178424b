/* The format of the input log's segments (storage/segment.h). Internal to src/inputs/log.
 *
 *     FOLDER/NUMBER.open   is being written, or was when the process ended
 *     FOLDER/NUMBER.log    is sealed
 *
 *     file    "kapacitor log 1\n" entry... [summary]
 *     entry   CRC-32C of all that follows (4 bytes), size of the body (4), index (8), term (8), time (8), kind (1), body
 *
 * Numbers are little-endian; signed ones in a body are those of base/data/binary.h. The index of an entry is that of the
 * previous one + 1, and the term names the leader that made it. The summary is an entry of kind 0 and index 0 that is not part
 * of the log. Its body ends with its own size (4 bytes), so it is found from the end of the file.
 *
 * The dictionary of names begins anew with each segment. An entry marks that, so a copy of the entries has all that is
 * needed to write the same segments. */
#ifndef KAP_INPUTS_LOG_ENTRIES_H
#define KAP_INPUTS_LOG_ENTRIES_H

#include "base/data/logged.h"
#include "storage/segment.h"

#define KAP_LOG_FIRST_LINE "kapacitor log 1\n"
enum { KAP_LOG_FIRST_LINE_BYTES = sizeof KAP_LOG_FIRST_LINE - 1, KAP_ENTRY_HEAD_BYTES = 33, KAP_ENTRY_SUMMARY = 0 };

extern const struct kap_segment_format kap_log_format;

/* Stored numbers. Readers skip kinds that they do not know. */
enum kap_log_kind {
    KAP_ENTRY_BEGIN = 1,  /* the first one of a segment; no body */
    KAP_ENTRY_NAMES = 2,  /* see base/data/logged.h */
    KAP_ENTRY_POINTS = 3, /* see there */
    KAP_ENTRY_UNREAD = 4, /* the same, of a database that no task of this member was reading */
    KAP_ENTRY_STOP = 5,   /* the checkpoints of all tasks contain the entries before it; no body */
    KAP_ENTRY_TICK = 6,   /* a signed number, and the rest: see kap_input_log_note_tick() */
    KAP_ENTRY_RESPONSE =
        7, /* to a request of a task: its key (8 bytes), and its code (base/shared_call.h), a signed number */
    /* A position, a signed number: see kap_input_log_note_responses_from(). It holds within its segment. */
    KAP_ENTRY_RESPONSES_FROM = 8,
    KAP_ENTRY_COMPLETE_AFTER = 9, /* likewise: see kap_input_log_stats.complete_after_ns */
    KAP_ENTRY_BOOKMARKS = 10,     /* their list (bookmarks.h). Each segment repeats it */
    KAP_ENTRY_NEXT_BOOKMARK = 11, /* one that holds only with the next entry, which has its points */
    KAP_ENTRY_LEFT_OUT = 16,      /* points were left out directly before or after it; no body */
};

struct kap_entry {
    uint64_t index, term;
    int64_t time_ns;
    uint8_t kind;
    struct kap_str body;
};

/* Appends the head of an entry without its checksum. The caller appends the body, of e->body.n bytes. */
void kap_entry_put_head(struct kap_buf *out, const struct kap_entry *e);
size_t kap_entry_finish(char *at);             /* sets the checksum of the entry there; returns its bytes */
struct kap_entry kap_entry_at(const char *at); /* without any check */
bool kap_entry_next(struct kap_segment_reader *from, struct kap_entry *ret); /* as kap_segment_next() */

static inline bool kap_entry_has_points(const struct kap_entry *e)
{
    return e->kind == KAP_ENTRY_POINTS || e->kind == KAP_ENTRY_UNREAD;
}

struct kap_log_summary { /* zeroed at first */
    uint64_t last_index;
    int64_t first_ns, last_ns; /* of its entries; 0: it has none */
    int64_t stop_ns;           /* of its last KAP_ENTRY_STOP; 0: it has none */
    int64_t tick_ns;           /* of its last KAP_ENTRY_TICK; 0: it has none */
    int64_t complete_after_ns; /* of its last KAP_ENTRY_COMPLETE_AFTER; 0: it has none, or its entries were not read */
    struct kap_buf unfinished_queries; /* the rest of that entry, and of the summary's body */
    bool has_bookmarks;                /* False also if its entries were not read. */
    struct kap_buf bookmarks, next_bookmark;
    struct kap_logged_span *spans; /* by family; those without points are zeroed */
    uint64_t *names;               /* where its KAP_ENTRY_NAMES begin */
    size_t nspans, spans_cap, nnames, names_cap;
};

void kap_log_summary_add(struct kap_log_summary *s, uint64_t at, const struct kap_entry *e);
void kap_log_summary_put(const struct kap_log_summary *s, struct kap_buf *out); /* as the end of a segment */
/* From the end of the segment. False: it has no intact summary. The next entry is the first one afterwards. */
bool kap_log_summary_read(struct kap_segment_reader *from, struct kap_log_summary *ret);
/* From the entries of the segment. Returns where they end, without a summary. */
uint64_t kap_log_summary_scan(struct kap_segment_reader *from, struct kap_log_summary *ret);
void kap_log_summary_done(struct kap_log_summary *s);

#endif
