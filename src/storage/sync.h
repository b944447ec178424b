/* Syncs a log. Linux reports a failed write-back once, and then takes the pages for clean, so the next sync would succeed
 * without them. After a failure the file is therefore written again from the page cache, and the problem SyncFailed is
 * raised. Threads: all. */
#ifndef KAP_STORAGE_SYNC_H
#define KAP_STORAGE_SYNC_H

#include "base/duration.h"
#include "base/lock.h"

#include <stdbool.h>

#define KAP_SYNC_AGAIN_NS KAP_S /* the pause after a failure */

/* `fd` is open for reading and writing, and `path` names it in messages. `writers` keeps other threads from writing to the
 * file; NULL: there are none. False: the contents are not durable, and a later call tries again. */
bool kap_sync_log_file(int fd, const char *path, kap_mutex *writers);

#endif
