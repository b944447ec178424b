/* Reports how much memory this process may use, and how much it does use. Each call reads files of the kernel.
 * Thread-safe. */
#ifndef KAP_BASE_MEMORY_SIZE_H
#define KAP_BASE_MEMORY_SIZE_H

#include <stddef.h>

/* Returns the limit in bytes: the smallest of the machine's memory, the limit of the control group, and `ulimit -m`. */
size_t kap_read_memory_limit(void);
/* Returns the bytes of resident memory, or 0 if the number cannot be read. They include the code of the program and its
 * libraries, about 20 MiB: a limit counts those pages too, and a server that has to give them up stalls. */
size_t kap_read_resident_bytes(void);

#endif
