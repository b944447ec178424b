/* Logging for a process that is crashing. The lines go to the same output as the server's ordinary log
 * (base/logging/log.h), but are written in a way that is safe in a signal handler. Implemented in base/logging/log.c.
 * Thread-safe. */
#ifndef KAP_BASE_LOG_FATAL_H
#define KAP_BASE_LOG_FATAL_H

/* Writes one line with the level "error", whatever level is configured. `fields` has alternating keys and values, and
 * ends with NULL. The function takes no lock and allocates nothing, so a signal handler may call it. */
void kap_log_fatal(const char *msg, const char *const *fields);

#endif
