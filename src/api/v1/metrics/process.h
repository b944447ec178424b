/* Reads the resource usage of this process from the kernel (/proc), for the server's statistics and metrics. Memory is
 * not measured by the allocator, which would have to walk all its free chunks while other threads wait for it. All
 * functions are thread-safe. */
#ifndef KAP_API_V1_PROCESS_H
#define KAP_API_V1_PROCESS_H

#include "base/containers/buf.h"

struct kap_process_stats {
    /* The resident memory that is not backed by a file. */
    int64_t memory_bytes;
    int64_t resident_bytes, virtual_bytes;
    /* The numbers of threads and of open file descriptors, and the limit of the latter. */
    int64_t threads, open_files, max_files;
    /* The processor time used, in user and system mode together. */
    double cpu_s;
    /* The start of the process in seconds since 1970, or 0 if it is unknown. */
    double start_time_s;
};

/* Fills `ret` with the current usage. Values that cannot be read are 0. */
void kap_process_read_stats(struct kap_process_stats *ret);
/* Appends the contents of a file in /proc to `out`. Appends nothing if the file cannot be opened. */
void kap_process_read_file(const char *path, struct kap_buf *out);

#endif
