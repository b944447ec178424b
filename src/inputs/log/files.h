/* The segmented log (storage/seglog.h) under the input log: its segments are checked at the start, and end with a summary.
 * Internal to src/inputs/log. Ownership: embedded by value. Threads: as that log. */
#ifndef KAP_INPUTS_LOG_FILES_H
#define KAP_INPUTS_LOG_FILES_H

#include "inputs/log/entries.h"
#include "storage/seglog.h"

struct kap_log_files {
    struct kap_seglog log;
    struct kap_log_summary summary; /* of the segment that is written or checked */
    uint64_t last_index;
    int64_t last_ns, tick_ns;          /* of the newest entry and KAP_ENTRY_TICK at the start; 0: there was none */
    int64_t complete_after_ns;         /* at the start, see kap_input_log_stats; 0: there was no segment */
    struct kap_buf unfinished_queries; /* of that tick */
    bool has_bookmarks;                /* at the start */
    struct kap_buf bookmarks;
};

/* Seals what a crash has left open, without a torn end. Damage is reported (storage/damage.h), and costs the rest of its
 * segment. *ret needs kap_log_files_close() also after a failure. */
enum kap_status kap_log_files_open(const char *folder, uint64_t most_bytes, int64_t age_ns, struct kap_log_files *ret,
                                   struct kap_error *err);
void kap_log_files_close(struct kap_log_files *f);
/* Sets the checksums of the entries that were taken, and writes them. After a failure the rest of them is lost, and the
 * next entry must be a KAP_ENTRY_BEGIN. */
enum kap_status kap_log_files_write(struct kap_log_files *f, struct kap_error *err);

#endif
