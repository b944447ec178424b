/* The input log: the points that this server has received, in the order in which its tasks got them. A start continues
 * from it (stream/engine/recovery.h), and backtests and filling read it (inputs/log/reader.h).
 *
 * Points are encoded by the thread that adds them, which never waits for the disk. A thread writes them within a
 * millisecond, and syncs a segment only when it is sealed: they survive a crash of the process, and the kernel decides
 * how many survive a power cut. Points above the rate, or that the disk does not take, are left out and counted.
 * Ownership: the caller's. Threads: any but the control loop. */
#ifndef KAP_INPUTS_LOG_LOG_H
#define KAP_INPUTS_LOG_LOG_H

#include "base/clock.h"
#include "base/data/line.h"

enum {
    KAP_INPUT_LOG_POINTS_PER_SECOND = 200000, /* while the input is above this average, none is logged.. */
    KAP_INPUT_LOG_BURST_POINTS = 1500000,     /* ..except for a burst of this size */
};

struct kap_input_log;

struct kap_input_log_options {
    const char *folder;  /* made if need be */
    uint64_t most_bytes; /* of all segments; not 0 */
    int64_t age_ns;      /* by the time of arrival; 0: any */
    const struct kap_clock *clock;
};

/* Repairs the folder, and converts the input journal of version 0.2.0 if it has one. */
enum kap_status kap_input_log_open(const struct kap_input_log_options *opts, struct kap_input_log **ret,
                                   struct kap_error *err);
void kap_input_log_close(struct kap_input_log *log); /* NULL is fine */
const char *kap_input_log_folder(const struct kap_input_log *log);

/* False: points that come now are left out, so their fields need not be kept. */
bool kap_input_log_is_accepting(struct kap_input_log *log);
/* `time_ns`: when they arrived; it never decreases. `is_read`: a task reads their database. */
void kap_input_log_add(struct kap_input_log *log, int64_t time_ns, const struct kap_line_batch *points, bool is_read);
/* The same for points that a waiting task is going to read from the log, so the rate does not apply. False: that task must not rely
 * on the log, as the disk fails or is slow, or the log's limits are tiny. */
bool kap_input_log_add_buffered(struct kap_input_log *log, int64_t time_ns, const struct kap_line_batch *points);
void kap_input_log_leave_out(struct kap_input_log *log, size_t points); /* that were not wanted */
/* Records that the checkpoints of all tasks contain the points so far. */
void kap_input_log_note_stop(struct kap_input_log *log);
/* Before any input arrives: no task is to replay the entries so far. */
void kap_input_log_skip_replay(struct kap_input_log *log);
/* Records that batch tasks have made their queries up to this tick, except for some: see struct kap_batches_options.
 * `time_ns` is on the clock of the positions. */
void kap_input_log_note_tick(struct kap_input_log *log, int64_t time_ns, int64_t tick_ns,
                             struct kap_str unfinished_queries);
struct kap_str
kap_input_log_unfinished_queries(const struct kap_input_log *log); /* as the previous process has recorded them last */
/* The next two are short, so the control loop may call them. The first one promises that the log is given the responses to the
 * requests for all points from this position on. 0 takes that back. */
void kap_input_log_note_responses_from(struct kap_input_log *log, int64_t position_ns);
void kap_input_log_add_response(struct kap_input_log *log, uint64_t key, int64_t code);
/* The input up to this position may have a gap. Without one of these two calls the log counts as incomplete. */
void kap_input_log_note_gap(struct kap_input_log *log, int64_t position_ns);
/* Before any points are added: the next ones follow the last ones of the previous process, so its position holds again. */
void kap_input_log_resume(struct kap_input_log *log);
/* Returns when readers find what was added before the call, as far as the disk takes it. */
void kap_input_log_flush(struct kap_input_log *log);
bool kap_input_log_sync(struct kap_input_log *log); /* The same. True: it survives a power cut. */

/* Adds a bookmark (inputs/log/bookmarks.h) with its points, which may be none. The rate does not apply: their reader slows down
 * while kap_input_log_is_congested(). For held points *ret_is_promised is the result of kap_input_log_add_buffered(); else it is NULL. */
void kap_input_log_add_bookmark(struct kap_input_log *log, struct kap_str bookmark, int64_t time_ns,
                                const struct kap_line_batch *points, bool is_read, bool *ret_is_promised);
bool kap_input_log_is_congested(struct kap_input_log *log);
void kap_input_log_forget_bookmarks(struct kap_input_log *log); /* The tasks get input that this log lacks. */
void kap_input_log_copy_bookmarks(struct kap_input_log *log, struct kap_buf *ret_list);
/* True: the bookmarks that were added before the call survive a power cut. Costs nothing unless they have changed. */
bool kap_input_log_sync_bookmarks(struct kap_input_log *log);

struct kap_input_log_stats {
    uint64_t points, left_out; /* since the start */
    uint64_t bytes, segments;
    uint64_t written_bytes; /* since the start */
    uint64_t most_bytes;    /* its limits, with the next */
    int64_t age_ns;
    bool is_full; /* Its size limits how far it reaches back. */
    /* Positions; 0: there is none. The entries up to the first were deleted. Those up to the second may be gone although
     * kap_input_log_add_buffered() has returned true. The third is that of kap_input_log_skip_replay(). */
    int64_t deleted_ns, lost_ns, skipped_ns;
    int64_t first_ns, last_ns; /* when its oldest and newest entries were added; 0: it has none */
    int64_t tick_ns;           /* see kap_input_log_note_tick(); 0: it has none */
    /* It has all points of its cluster after this position, and their positions are their times of arrival. INT64_MAX: there is
     * no such position. */
    int64_t complete_after_ns;
    int64_t was_complete_after_ns; /* the same at the end of the previous process; 0: it has left no entries */
};
struct kap_input_log_stats kap_input_log_stats(struct kap_input_log *log);
/* Appends why points were left out in the last minute. False: none were. */
bool kap_input_log_get_warning(struct kap_input_log *log, struct kap_buf *ret);

#endif
