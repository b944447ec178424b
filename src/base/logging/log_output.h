/* Writes the finished lines of the server's log (base/logging/log.h) to a file, a pipe, a socket or a terminal. Only
 * log.c writes through it.
 *
 * A slow or stalled reader of the output must not stall the server. So logging waits for the reader for at most a tenth
 * of the time, and beyond that drops lines and counts them. A regular file is written by a thread of its own
 * (log_relay.h), which counts as such a reader. A crash or an exit waits for that thread, so it loses no line. All
 * functions are thread-safe. */
#ifndef KAP_BASE_LOG_OUTPUT_H
#define KAP_BASE_LOG_OUTPUT_H

#include "base/logging/log.h"

/* Writes a line, which includes its line feed. Returns false if the line was dropped, and then raises the problem
 * LogLinesDropped (base/daemon/problems.h). */
bool kap_log_output_line(enum kap_log_level level, struct kap_str line);
/* Writes a line with the level "error" without taking a lock, so that a signal handler may call it. */
void kap_log_output_fatal(struct kap_str line);
/* Waits up to a second until all lines have reached the file. exit() does this by itself, but _exit() and exec do not.
 * A signal handler may call it. */
void kap_log_flush(void);
/* Returns the number of lines that were dropped since the start of the process. */
int64_t kap_log_count_dropped(void);

#endif
