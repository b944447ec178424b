/* Implements base/system/file_stamp.h. */
#include "base/system/file_stamp.h"

#include "base/text/str.h"

#include <sys/stat.h>

uint64_t kap_stamp_file(const char *path)
{
    struct stat st;
    /* The times of a pipe or a device say nothing about what a reader would get. */
    if (stat(path, &st) != 0 || !S_ISREG(st.st_mode))
        return kap_str_hash(kap_str(path));
    const uint64_t facts[] = { kap_str_hash(kap_str(path)), st.st_ino, (uint64_t)st.st_size,
                               (uint64_t)st.st_ctim.tv_sec, (uint64_t)st.st_ctim.tv_nsec };
    return kap_str_hash(kap_strn((const char *)facts, sizeof facts));
}
