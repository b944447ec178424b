/* The last lines of a process in its log (base/log.h). */
#ifndef KAP_BASE_LOG_FATAL_H
#define KAP_BASE_LOG_FATAL_H

/* Writes a line of the level error, whatever the level of the log. `fields` has keys and values in turn, and ends with NULL.
 * It takes no lock and allocates nothing, so a signal handler may call it. */
void kap_log_fatal(const char *msg, const char *const *fields);

#endif
