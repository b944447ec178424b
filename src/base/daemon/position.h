/* The types of two identifiers that members of a cluster exchange. Both are derived from a time in nanoseconds, but
 * neither can be compared with a clock. */
#ifndef KAP_BASE_DAEMON_POSITION_H
#define KAP_BASE_DAEMON_POSITION_H

#include <stdint.h>

/* The place of an entry in the cluster's input. It increases with each entry, at about the pace of the wall clock, so
 * the difference of two positions is roughly a duration. The value 0 is before all entries. */
typedef int64_t kap_position;

/* Identifies one run of a task, which lasts from when the task is enabled or changed until its next change. */
typedef int64_t kap_run_id;

#endif
