/* Reads the input log by measurement and by the time of the data or of their arrival. It only reads files, so it works
 * in any process, while the server writes. A segment that has been deleted meanwhile is skipped, as is the rest of a damaged one.
 * Ownership: the caller's. Threads: one at a time. */
#ifndef KAP_INPUTS_LOG_READER_H
#define KAP_INPUTS_LOG_READER_H

#include "base/data/logged.h"

struct kap_log_reader;

struct kap_log_query {
    struct kap_series_cache *cache; /* gets the series that are read */
    /* NULL: the points of this measurement are not wanted. */
    const struct kap_source *(*source_of)(void *ctx, const struct kap_logged_family *f);
    void *ctx;              /* also of the function that gets the result */
    int64_t from_ns, to_ns; /* of the data, with both ends. Other points of the same writes may come too */
    int64_t after_ns;       /* only what has arrived later */
    int64_t until_ns;       /* and not later than this; 0: any */
    uint64_t most_bytes;    /* only the newest segments, until they have so many; 0: all */
};

struct kap_log_reader *kap_log_reader_open(const char *folder); /* a missing folder is an empty log */
void kap_log_reader_close(struct kap_log_reader *r);            /* NULL is fine */
/* The points up to this time of arrival are in the checkpoints of a clean stop; 0: there was none. */
int64_t kap_log_reader_last_stop(const struct kap_log_reader *r);

/* Calls fn with the points of each entry, in the order of their arrival. It may take the batch, and leave a zeroed one; its series
 * then need a pin from before this call. False ends the call. */
void kap_log_reader_each_batch(const struct kap_log_reader *r, const struct kap_log_query *q,
                               bool (*fn)(void *ctx, int64_t arrived_ns, struct kap_line_batch *points));
/* Calls fn with the names of each segment, the newest first, and with its points by family. Reads no points. */
void kap_log_reader_each_segment(const struct kap_log_reader *r, const struct kap_log_query *q,
                                 bool (*fn)(void *ctx, struct kap_logged_names *names,
                                            const struct kap_logged_span *spans, size_t nspans));

/* A cursor reads entry by entry, and follows the log while that grows. It ignores `until_ns` and `most_bytes` of the query. */
struct kap_log_cursor;
struct kap_log_entry_info {
    int64_t arrived_ns;
    bool is_read;   /* a task was reading the database */
    int64_t gap_ns; /* the latest time of arrival so far next to which points are missing; 0: there is none */
};
struct kap_log_cursor *kap_log_cursor_open(const char *folder, const struct kap_log_query *q); /* borrows the folder */
/* Replaces the points of the batch, whose series need a pin from before this call. False: the files have no further entry up to
 * that time of arrival. *ret is set in both cases. */
bool kap_log_cursor_read(struct kap_log_cursor *c, int64_t until_ns, struct kap_line_batch *points,
                         struct kap_log_entry_info *ret);
void kap_log_cursor_close(struct kap_log_cursor *c);

struct kap_logged_responses {
    struct kap_logged_response {
        uint64_t key;
        int64_t code;
        int64_t after_ns; /* the time of the entry before it */
    } * v;                /* the oldest first; the caller frees it */
    size_t n;
    int64_t
        from_ns; /* they answer all requests that were made for points from this position on; 0: that is not known */
};
/* The newest responses, `most` at most. Uses only `after_ns` and `most_bytes` of the query. */
struct kap_logged_responses kap_log_reader_responses(const struct kap_log_reader *r, const struct kap_log_query *q,
                                                     size_t max_count);

#endif
