/* How many processors this process can keep busy. In a container these are often far fewer than the machine has. Threads: all. */
#ifndef KAP_BASE_PROCESSORS_H
#define KAP_BASE_PROCESSORS_H

/* The smaller of the affinity and the quota of the control group; at least 1. Each call reads files. */
unsigned kap_count_processors(void);

/* The smallest quota of a process's control group and the visible groups above it, of version 1 or 2, rounded up to whole
 * processors. `process` is its folder in /proc. UINT_MAX: there is no quota, or none can be read. */
unsigned kap_read_processor_quota(const char *process);

#endif
