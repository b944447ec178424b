/* How many processors this process can keep busy. In a container these are often far fewer than the machine has. Threads: all. */
#ifndef KAP_BASE_PROCESSORS_H
#define KAP_BASE_PROCESSORS_H

/* The smaller of the affinity and the quota of the control group; at least 1. Each call reads files. */
unsigned kap_count_processors(void);

#endif
