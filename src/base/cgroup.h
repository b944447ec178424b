/* The limits of a process's control group and the visible groups above it, of version 1 or 2. `process` is its folder in /proc.
 * Each call reads files. Threads: all. */
#ifndef KAP_BASE_CGROUP_H
#define KAP_BASE_CGROUP_H

#include <stdint.h>

/* The smallest quota, rounded up to whole processors. UINT_MAX: there is none, or none can be read. */
unsigned kap_read_processor_quota(const char *process);
/* The fewest bytes above which the process is killed or throttled. UINT64_MAX: likewise. */
uint64_t kap_read_memory_quota(const char *process);

#endif
