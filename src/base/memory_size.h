/* How much memory this process may use, and does use. Each call reads files. Threads: all. */
#ifndef KAP_BASE_MEMORY_SIZE_H
#define KAP_BASE_MEMORY_SIZE_H

#include <stddef.h>

/* The smallest of the machine's memory, the limit of the control group, and `ulimit -m`. */
size_t kap_read_memory_limit(void);
/* Without pages of files, which the kernel can take back. 0: it cannot be read. */
size_t kap_read_resident_bytes(void);

#endif
