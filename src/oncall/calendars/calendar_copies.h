/* Stores the last valid text of each on-call schedule's calendar in DATA_DIR/calendars/SCHEDULE.ics. The copy is used
 * after a restart, and while the calendar cannot be fetched.
 *
 * A calendar's address is its URL or path. The first line of a copy has a hash of the address, so that the copy is not
 * used after the schedule has changed to another calendar.
 *
 * One thread writes copies, and any thread may read them. Buffers belong to the caller. */
#ifndef KAP_ONCALL_CALENDAR_COPIES_H
#define KAP_ONCALL_CALENDAR_COPIES_H

#include "base/containers/buf.h"

/* Reads a calendar from a regular file of at most KAP_CALENDAR_BYTES into `out`. Error messages do not contain the
 * path. */
enum kap_status kap_calendar_file_read(const char *path, struct kap_buf *out, struct kap_error *err);

/* Reads the schedule's copy, without its first line, into the empty buffer `out`. Returns false if there is no readable
 * copy for this address; the content of `out` is then undefined. */
bool kap_calendar_copy_read(const char *data_dir, struct kap_str schedule, struct kap_str address, struct kap_buf *out);
/* Replaces the schedule's copy with `text`, unless it is unchanged. */
enum kap_status kap_calendar_copy_write(const char *data_dir, struct kap_str schedule, struct kap_str address,
                                        struct kap_str text, struct kap_error *err);
/* Deletes the schedule's copy, if there is one. Errors are ignored. */
void kap_calendar_copy_remove(const char *data_dir, struct kap_str schedule);
/* Cleans up the folder at startup. address_of() returns the address of a schedule's calendar, or an empty string if
 * there is none, and then the copy is removed. A copy that an earlier release wrote without a hash gets the hash of its
 * schedule's current address. */
void kap_calendar_copies_tidy(const char *data_dir, struct kap_str (*address_of)(void *ctx, struct kap_str schedule),
                              void *ctx);

#endif
