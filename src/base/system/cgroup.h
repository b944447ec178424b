/* Reads the CPU and memory limits that Linux control groups (cgroups, version 1 or 2) put on a process, as in a
 * container. The result is the tightest limit of the process's own group and of its visible ancestors.
 *
 * `process` is the process's folder in /proc, such as "/proc/self". Each call reads files. Thread-safe. */
#ifndef KAP_BASE_CGROUP_H
#define KAP_BASE_CGROUP_H

#include <stdint.h>

/* Returns the CPU quota, rounded up to whole processors. Returns UINT_MAX if there is no quota or it cannot be read. */
unsigned kap_read_processor_quota(const char *process);
/* Returns the bytes of memory above which the process is killed or throttled. Returns UINT64_MAX if there is no limit
 * or it cannot be read. */
uint64_t kap_read_memory_quota(const char *process);

#endif
