/* What the process costs, from the kernel: the allocator would have to go through all its free pieces, while others wait for
 * it. Threads: all. */
#ifndef KAP_API_V1_PROCESS_H
#define KAP_API_V1_PROCESS_H

#include "base/buf.h"

struct kap_process_stats {
    int64_t memory_bytes; /* resident, and in no file */
    int64_t resident_bytes, virtual_bytes;
    int64_t threads, open_files, max_files;
    double cpu_s;        /* user and system */
    double start_time_s; /* since the Unix epoch; 0: unknown */
};

/* What cannot be read is 0. */
void kap_process_read_stats(struct kap_process_stats *ret);
/* Appends what a file of /proc says. */
void kap_process_read_file(const char *path, struct kap_buf *out);

#endif
