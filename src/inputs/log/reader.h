/* Reads the input log, which stores the points that this server has received (log.h). Points are selected by
 * measurement, by their timestamps and by their time of arrival. There are two ways:
 * - A *reader* sees the segment files as they were when it was opened, and uses their summaries to skip what a query
 *   does not need.
 * - A *cursor* reads entry by entry, and follows the log while that grows.
 *
 * Both only read files, so they work in any process while the server writes. A segment that has been deleted meanwhile
 * is skipped, as is the rest of a damaged one. A *family* is one measurement of one database and retention policy.
 *
 * The caller owns readers and cursors. One thread at a time may use each. */
#ifndef KAP_INPUTS_LOG_READER_H
#define KAP_INPUTS_LOG_READER_H

#include "base/data/logged.h"

struct kap_log_reader;

/* Selects the points to read. */
struct kap_log_query {
    /* The cache in which the series of the points are interned. */
    struct kap_series_cache *cache;
    /* Returns the source (database and retention policy) for the points of a family, or NULL to skip them. */
    const struct kap_source *(*source_of)(void *ctx, const struct kap_logged_family *f);
    /* Passed to `source_of`, and to the function that receives the results. */
    void *ctx;
    /* The range of timestamps, including both ends. Other points of the same writes may be returned too. */
    int64_t from_ns, to_ns;
    /* Only points that arrived after this time are read. */
    int64_t after_ns;
    /* Only points that arrived up to this time are read. 0 means no limit. */
    int64_t until_ns;
    /* Only the newest segments are read, until their sizes add up to this. 0 means all. */
    uint64_t most_bytes;
    /* A cursor returns the points without their fields, which is much faster. */
    bool skips_fields;
};

/* Opens a reader. A missing folder counts as an empty log. */
struct kap_log_reader *kap_log_reader_open(const char *folder);
void kap_log_reader_close(struct kap_log_reader *r); /* Accepts NULL. */
/* Returns the time of arrival up to which a clean stop has saved all points in checkpoints, or 0 if the log records no
 * such stop. */
int64_t kap_log_reader_last_stop(const struct kap_log_reader *r);

/* Calls `fn` with the points of each matching entry in the order of arrival, until it returns false. `fn` may keep the
 * batch and leave a zeroed one in its place. Its series then stay valid only with a pin (kap_series_pin()) from before
 * this call. */
void kap_log_reader_each_batch(const struct kap_log_reader *r, const struct kap_log_query *q,
                               bool (*fn)(void *ctx, int64_t arrived_ns, struct kap_line_batch *points));
/* Calls `fn` for each segment with matching points, the newest first, until it returns false. `fn` gets the segment's
 * dictionary of names, and the number and time range of the points of each family. No points are read. */
void kap_log_reader_each_segment(const struct kap_log_reader *r, const struct kap_log_query *q,
                                 bool (*fn)(void *ctx, struct kap_logged_names *names,
                                            const struct kap_logged_span *spans, size_t nspans));

/* A cursor ignores `until_ns` and `most_bytes` of its query. */
struct kap_log_cursor;
/* Describes the entry that a cursor has read last. */
struct kap_log_entry_info {
    int64_t arrived_ns;
    bool is_read;      /* A task was reading the database when the points arrived. */
    int64_t gap_ns;    /* The latest time of arrival so far next to which points are missing, or 0. */
    int64_t waited_ns; /* The latest time of arrival so far of points that had waited at their server, or 0. */
};

/* Opens a cursor before the first entry that arrived after `q->after_ns`. `folder` is borrowed until the cursor is
 * closed. */
struct kap_log_cursor *kap_log_cursor_open(const char *folder, const struct kap_log_query *q);
/* Replaces the contents of `points` with the next matching entry. The shapes belong to the cursor. The series stay
 * valid only with a pin from before this call. Returns false if the files have no further entry that arrived up to
 * `until_ns`. `*ret` is set in both cases. */
bool kap_log_cursor_read(struct kap_log_cursor *c, int64_t until_ns, struct kap_line_batch *points,
                         struct kap_log_entry_info *ret);
/* Closes the cursor's file, and frees the cursor. */
void kap_log_cursor_close(struct kap_log_cursor *c);

/* The logged results of requests that tasks have made, such as those of httpPost nodes. Each has the key of its request
 * and a result code (base/daemon/shared_call.h). */
struct kap_logged_responses {
    struct kap_logged_response {
        uint64_t key;
        int64_t code;
        /* Time of the entry before this response. */
        int64_t after_ns;
        /* The oldest is first. The caller frees the array. */
    } * v;
    size_t n;
    /* The array has the responses to all requests for points from this position on. 0 if no such position is known. */
    int64_t from_ns;
};
/* Returns the newest responses, at most `max_count` of them. Only `after_ns` and `most_bytes` of the query apply. */
struct kap_logged_responses kap_log_reader_responses(const struct kap_log_reader *r, const struct kap_log_query *q,
                                                     size_t max_count);

#endif
