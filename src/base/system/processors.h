/* Reports how many processors this process can keep busy. In a container that is often far fewer than the machine has.
 * Thread-safe. */
#ifndef KAP_BASE_PROCESSORS_H
#define KAP_BASE_PROCESSORS_H

/* Returns the number of processors in the process's CPU affinity or the CPU quota of its control group, whichever is
 * smaller, and at least 1. Each call reads files. */
unsigned kap_count_processors(void);

#endif
