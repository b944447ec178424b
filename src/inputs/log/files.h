/* The files of the input log. This is a thin layer over the segmented log of storage/seglog.h. It checks and repairs
 * the segments at the start, recovers what the previous process had recorded in them, and ends each segment with a
 * summary (entries.h). Only log.c uses it.
 *
 * The struct is embedded by value. Threads: one at a time for `log.waiting`, and one at a time for the rest. */
#ifndef KAP_INPUTS_LOG_FILES_H
#define KAP_INPUTS_LOG_FILES_H

#include "inputs/log/entries.h"
#include "storage/seglog.h"

struct kap_log_files {
    struct kap_seglog log;
    /* Summary of the segment that is being written, or being checked at the start. */
    struct kap_log_summary summary;
    /* Index of the newest entry in the files. */
    uint64_t last_index;
    /* This field and the following ones are what was found at the start. These two are the time of the newest entry,
     * and the time in the newest KAP_ENTRY_TICK, or 0 if there was none. */
    int64_t last_ns, tick_ns;
    /* The log had all points of the cluster after this position. INT64_MAX if there is no such position, and 0 if there
     * was no segment. */
    int64_t complete_after_ns;
    /* The batch queries that were unfinished at that tick. */
    struct kap_buf unfinished_queries;
    /* A list of bookmarks was found. It may be empty. */
    bool has_bookmarks;
    struct kap_buf bookmarks;
};

/* Opens the folder, and seals the segments that a crash has left open, after cutting off an incomplete last entry.
 * Damage is reported (storage/damage.h), and the rest of a damaged segment is lost. `*ret` needs kap_log_files_close()
 * even after a failure. */
enum kap_status kap_log_files_open(const char *folder, uint64_t most_bytes, int64_t age_ns, struct kap_log_files *ret,
                                   struct kap_error *err);
void kap_log_files_close(struct kap_log_files *f);
/* Sets the checksums of the entries in `log.writing`, where kap_seglog_take_waiting() has moved them, and writes them.
 * After a failure the unwritten ones are lost, and the next entry must be a KAP_ENTRY_BEGIN. */
enum kap_status kap_log_files_write(struct kap_log_files *f, struct kap_error *err);

#endif
