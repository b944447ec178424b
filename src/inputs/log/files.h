/* The segments of the input log as their writer sees them: repaired at the start, appended to, sealed and deleted.
 * Internal to src/inputs/log. Ownership: embedded by value. Threads: one at a time. */
#ifndef KAP_INPUTS_LOG_FILES_H
#define KAP_INPUTS_LOG_FILES_H

#include "inputs/log/entries.h"

struct kap_log_file {
    unsigned number;
    uint64_t bytes;
    int64_t first_ns, last_ns;
};

struct kap_log_files {
    char *folder;
    uint64_t most_bytes;
    struct kap_log_file *v; /* the oldest first */
    size_t n, cap;
    unsigned last_number;
    uint64_t last_index;
    int64_t last_ns;
    int64_t tick_ns;                /* of the newest KAP_ENTRY_TICK at the start; 0: there was none */
    int fd;                         /* of the last one; -1: it is sealed */
    struct kap_log_summary summary; /* of the last one, while it is open */
    uint64_t looked_at_bytes;       /* its size when the free space was looked at */
};

/* Seals what a crash has left open, without a torn end. Damage is reported (storage/damage.h), and costs the rest of its
 * segment. *ret needs kap_log_files_close() also after a failure. */
enum kap_status kap_log_files_open(const char *folder, uint64_t most_bytes, struct kap_log_files *ret,
                                   struct kap_error *err);
void kap_log_files_close(struct kap_log_files *f);
/* Sets the checksums of the entries and writes them. After a failure the next entry must be a KAP_ENTRY_BEGIN. */
enum kap_status kap_log_files_append(struct kap_log_files *f, struct kap_buf *entries, struct kap_error *err);
void kap_log_files_seal(struct kap_log_files *f); /* the next entry must be a KAP_ENTRY_BEGIN */
/* Deletes sealed segments while the log is too large, and those whose entries are all older than that. */
void kap_log_files_limit(struct kap_log_files *f, int64_t oldest_ns);
uint64_t kap_log_files_bytes(const struct kap_log_files *f);

#endif
