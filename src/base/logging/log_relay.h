/* A pipe in front of a log file, and the thread that copies from one to the other. A write to a regular file cannot be
 * given a time limit, so only this thread blocks when the file's disk hangs. There is one relay in a process, and it
 * lasts until the process ends. Only log_output.c uses it. */
#ifndef KAP_BASE_LOG_RELAY_H
#define KAP_BASE_LOG_RELAY_H

#include "base/text/str.h"

/* Starts the relay unless it is running, and returns the writing end of its pipe, or -1 after a failure. The relay's
 * thread calls `store` with whatever it has read. Only one thread at a time may call this. */
int kap_log_relay_start(void (*store)(struct kap_str text));
/* Records that `bytes` were written to the pipe. A signal handler may call this and the next function. */
void kap_log_relay_add_bytes(size_t bytes);
/* Waits at most *left_ns until all of these bytes have been stored, and subtracts the time spent. Returns whether they
 * have been. */
bool kap_log_relay_drain(int64_t *left_ns);

#endif
