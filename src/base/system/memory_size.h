/* Reports how much memory this process may use, and how much it does use. Each call reads files of the kernel.
 * Thread-safe. */
#ifndef KAP_BASE_MEMORY_SIZE_H
#define KAP_BASE_MEMORY_SIZE_H

#include <stddef.h>

/* Returns the limit in bytes: the smallest of the machine's memory, the limit of the control group, and `ulimit -m`. */
size_t kap_read_memory_limit(void);
/* Returns the bytes of resident memory, without file-backed pages, which the kernel can reclaim. Returns 0 if the
 * number cannot be read. */
size_t kap_read_resident_bytes(void);

#endif
