/* Writes the lines of the log (base/log.h) to a file, a pipe, a socket or a terminal. A reader that stalls or is slow gets a tenth of
 * the time at most; then lines are dropped and counted. Nothing is buffered, so a crash loses no line. Threads: all. */
#ifndef KAP_BASE_LOG_OUTPUT_H
#define KAP_BASE_LOG_OUTPUT_H

#include "base/log.h"

/* False: the line was dropped. */
bool kap_log_output_line(enum kap_log_level level, struct kap_str line);
/* The same without a lock, for signal handlers. */
void kap_log_output_fatal(struct kap_str line);
/* Since the start of the process. */
int64_t kap_log_count_dropped(void);

#endif
