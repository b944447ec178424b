/* The last readable copy of each schedule's calendar, in DATA_DIR/calendars/SCHEDULE.ics. The first line of a copy has a
 * hash of the calendar's address, so that it never stands for another address.
 * Ownership: buffers are the caller's. Threads: one writes, any read. */
#ifndef KAP_ONCALL_CALENDAR_COPIES_H
#define KAP_ONCALL_CALENDAR_COPIES_H

#include "base/buf.h"

/* Reads a regular file of at most KAP_CALENDAR_BYTES. Messages do not name the path. */
enum kap_status kap_calendar_file_read(const char *path, struct kap_buf *out, struct kap_error *err);

/* False: there is no copy of this address. */
bool kap_calendar_copy_read(const char *data_dir, struct kap_str schedule, struct kap_str address, struct kap_buf *out);
enum kap_status kap_calendar_copy_write(const char *data_dir, struct kap_str schedule, struct kap_str address,
                                        struct kap_str text, struct kap_error *err);
void kap_calendar_copy_remove(const char *data_dir, struct kap_str schedule);
/* For the start. Removes the copies of schedules for which address_of() returns an empty text. A copy of an earlier
 * version, which names no address, gets the present one of its schedule. */
void kap_calendar_copies_tidy(const char *data_dir, struct kap_str (*address_of)(void *ctx, struct kap_str schedule),
                              void *ctx);

#endif
