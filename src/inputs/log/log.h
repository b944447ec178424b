/* The input log stores the points that this server has received on its local disk, in the order in which its tasks got
 * them. Tasks replay it after a crash (stream/engine/recovery.h), and backtests and backfilling read it
 * (inputs/log/reader.h). Each entry has a *position*, which is its time of arrival and never decreases. The log also
 * records what else a restart needs: the progress of batch queries, the responses to the requests of tasks, and
 * bookmarks.
 *
 * The thread that adds points encodes them, and never waits for the disk. A background thread writes them within a
 * millisecond, and syncs a segment file only when it is sealed. So points survive a crash of the process, but the
 * kernel decides how many survive a power cut. Points that the disk does not take are *left out* and counted; tasks
 * still get them.
 *
 * Threads: any except the control loop, unless a comment says otherwise. */
#ifndef KAP_INPUTS_LOG_LOG_H
#define KAP_INPUTS_LOG_LOG_H

#include "base/data/line.h"
#include "base/time/clock.h"

struct kap_input_log;

struct kap_input_log_options {
    const char *folder;  /* Created if it does not exist. */
    uint64_t most_bytes; /* Size limit of all segments together. Must not be 0. */
    int64_t age_ns;      /* Points are deleted this long after their arrival. 0 means no limit. */
    const struct kap_clock *clock;
};

/* Opens the log, which the caller owns, and starts its thread. Repairs the folder, and converts an input journal of
 * version 0.2.0 if there is one. */
enum kap_status kap_input_log_open(const struct kap_input_log_options *opts, struct kap_input_log **ret,
                                   struct kap_error *err);
/* Writes the remaining entries, and frees the log. Accepts NULL. */
void kap_input_log_close(struct kap_input_log *log);
const char *kap_input_log_folder(const struct kap_input_log *log);

/* Returns false if points that arrive now would be left out, so the caller need not keep their fields for the log. */
bool kap_input_log_is_accepting(struct kap_input_log *log);
/* Appends points, or leaves them out. `time_ns` is their position, and must never decrease. `is_read` says that a task
 * reads their database. */
void kap_input_log_add(struct kap_input_log *log, int64_t time_ns, const struct kap_line_batch *points, bool is_read);
/* Like kap_input_log_add(), for points that a starting task is going to read from the log. Returns false if that task
 * must not rely on the log, because the disk fails or is slow, or because the log's limits are very low. */
bool kap_input_log_add_buffered(struct kap_input_log *log, int64_t time_ns, const struct kap_line_batch *points);
/* Records that the points which will be added at this position have waited at their server. */
void kap_input_log_note_wait(struct kap_input_log *log, int64_t time_ns);
/* Counts points that the caller did not add because kap_input_log_is_accepting() returned false. */
void kap_input_log_leave_out(struct kap_input_log *log, size_t points);
/* Records that the checkpoints of all tasks contain the points so far, as after a clean stop. */
void kap_input_log_note_stop(struct kap_input_log *log);
/* Records that no task is to replay the entries so far. Must be called before any input arrives. */
void kap_input_log_skip_replay(struct kap_input_log *log);
/* Records that batch tasks have made their queries up to the time `tick_ns`, except for those that `unfinished_queries`
 * lists (in the form of `kap_batches_options`). `time_ns` is the current time on the clock of the positions. */
void kap_input_log_note_tick(struct kap_input_log *log, int64_t time_ns, int64_t tick_ns,
                             struct kap_str unfinished_queries);
/* Returns the list of unfinished queries that the previous process recorded last. It is borrowed from the log. */
struct kap_str kap_input_log_unfinished_queries(const struct kap_input_log *log);
/* Records that the log will be given the responses to the requests of tasks for all points from this position on. 0
 * withdraws that. This function and the next are quick, so the control loop may call them. */
void kap_input_log_note_responses_from(struct kap_input_log *log, int64_t position_ns);
/* Records the result `code` of the request `key`, so that a replay does not make the request again. */
void kap_input_log_add_response(struct kap_input_log *log, uint64_t key, int64_t code);
/* Records that the cluster's input up to this position may have a gap. The log counts as incomplete until this function
 * or kap_input_log_resume() is called. */
void kap_input_log_note_gap(struct kap_input_log *log, int64_t position_ns);
/* Declares that the next points directly follow the last ones of the previous process, so the `complete_after_ns` of
 * that process applies again. Must be called before any points are added. */
void kap_input_log_resume(struct kap_input_log *log);
/* Writes all entries that were added before the call, so that readers find them, unless the disk fails. */
void kap_input_log_flush(struct kap_input_log *log);
/* Flushes the log and syncs it. Returns true if the entries will survive a power cut. */
bool kap_input_log_sync(struct kap_input_log *log);

/* Appends a bookmark (inputs/log/bookmarks.h) together with its points, of which there may be none. The caller slows
 * down while kap_input_log_is_congested(). If a starting task needs the points, pass `ret_is_promised`, which is set
 * like the result of kap_input_log_add_buffered(). Otherwise pass NULL. */
void kap_input_log_add_bookmark(struct kap_input_log *log, struct kap_str bookmark, int64_t time_ns,
                                const struct kap_line_batch *points, bool is_read, bool *ret_is_promised);
/* Returns true if much data is queued for the disk, but not yet so much that points are left out. */
bool kap_input_log_is_congested(struct kap_input_log *log);
/* Deletes all bookmarks. Called when the tasks get input that this log lacks, which makes the bookmarks wrong. */
void kap_input_log_forget_bookmarks(struct kap_input_log *log);
/* Appends the current list of bookmarks to `ret_list`. */
void kap_input_log_copy_bookmarks(struct kap_input_log *log, struct kap_buf *ret_list);
/* Syncs the log if the bookmarks have changed since the last such sync. Returns true if the bookmarks that were added
 * before the call will survive a power cut. */
bool kap_input_log_sync_bookmarks(struct kap_input_log *log);

struct kap_input_log_stats {
    /* Points that were written, and left out, since the start. */
    uint64_t points, left_out;
    /* Current size, and number of files. */
    uint64_t bytes, segments;
    /* Bytes written since the start. */
    uint64_t written_bytes;
    /* The size limit from the options. */
    uint64_t most_bytes;
    /* The age limit from the options. */
    int64_t age_ns;
    /* The size limit determines how far the log reaches back. */
    bool is_full;
    /* Three positions, each 0 if there is none:
     * - The entries up to `deleted_ns` were deleted.
     * - Those up to `lost_ns` may be gone although kap_input_log_add_buffered() returned true.
     * - Those up to `skipped_ns` are excluded from replays by kap_input_log_skip_replay(). */
    int64_t deleted_ns, lost_ns, skipped_ns;
    /* Positions of the oldest and newest entries. 0 if the log is empty. */
    int64_t first_ns, last_ns;
    /* The time up to which batch tasks have made their queries. 0 if none is recorded. */
    int64_t tick_ns;
    /* After this position the log has all points of its cluster, and their positions equal the times of their entries.
     * INT64_MAX if there is no such position. */
    int64_t complete_after_ns;
    /* The same at the end of the previous process. 0 if that left no entries. */
    int64_t was_complete_after_ns;
};
struct kap_input_log_stats kap_input_log_stats(struct kap_input_log *log);
/* Appends a warning that says why points were left out in the last minute. Returns false if none were. */
bool kap_input_log_get_warning(struct kap_input_log *log, struct kap_buf *ret);

#endif
