/* Implements the syncing of log files (storage/sync.h). After a failed fdatasync(), the file is rewritten and synced
 * again. */
#include "storage/sync.h"

#include "base/daemon/problems.h"
#include "base/logging/log.h"
#include "base/system/files.h"
#include "storage/stall.h"

#include <errno.h>
#include <unistd.h>

enum { ATTEMPTS = 2, BLOCK_BYTES = 1 << 20 };

/* Writes each block of the file over itself, so that the kernel marks all its pages as dirty again. Returns false after
 * an I/O error. */
static bool rewrite_file(int fd)
{
    KAP_AUTO_BUF struct kap_buf block = { 0 };
    for (uint64_t at = 0; kap_read_at(fd, at, BLOCK_BYTES, &block); at += block.n)
        if (block.n == 0 || !kap_write_at(fd, at, kap_buf_str(&block)))
            return block.n == 0;
    return false;
}

static void report_failure(const char *path, const char *error)
{
    kap_log_often(KAP_LOG_ERROR, "store", "a sync has failed, so the file is written again", kap_kv_s("file", path),
                  kap_kv_s("err", error));
    kap_problem_raise(KAP_PROBLEM_SYNC_FAILED, KAP_STR(""), "the disk has failed to store %s: %s", path, error);
}

bool kap_sync_log_file(int fd, const char *path, kap_mutex *writers)
{
    KAP_WATCH_DISK_CALL();
    bool is_written = true;
    for (int i = 0; i < ATTEMPTS && is_written; i++) {
        if (fdatasync(fd) == 0 || errno == EINVAL) /* EINVAL means that the file system does not support syncing. */
            return true;
        report_failure(path, strerror(errno));
        if (writers)
            kap_lock(writers);
        is_written = rewrite_file(fd);
        if (writers)
            kap_unlock(writers);
    }
    return false;
}
