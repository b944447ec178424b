/* Syncs a log file to the disk, and recovers from a failed sync. Linux reports a failed write-back only once and then
 * treats the pages as clean, so a second sync would succeed without writing them. After a failure, the file is
 * therefore written again from the page cache, and the problem SyncFailed is raised for the operator. Any thread may
 * call this. */
#ifndef KAP_STORAGE_SYNC_H
#define KAP_STORAGE_SYNC_H

#include "base/threads/lock.h"
#include "base/time/duration.h"

#include <stdbool.h>

#define KAP_SYNC_AGAIN_NS KAP_S /* How long a caller should wait before it retries a failed sync. */

/* Makes the content of a file durable. `fd` must be open for reading and writing, and `path` names it in messages.
 * `writers` is locked while the file is rewritten, to keep other threads from writing to it. It may be NULL if there
 * are none. Returns false if the content is not durable, and the caller should then try again later. */
bool kap_sync_log_file(int fd, const char *path, kap_mutex *writers);

#endif
