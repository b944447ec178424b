/* The files of a log that grows at its end and is deleted from its beginning: the input log, the journals and the queues for
 * InfluxDB. A file is named by its number, begins with a head, and is private. Its records are the caller's subject.
 * Threads: all, but one at a time for a file. */
#ifndef KAP_BASE_NUMBERED_FILES_H
#define KAP_BASE_NUMBERED_FILES_H

#include "base/error.h"
#include "base/str.h"

struct kap_numbering {
    const char *suffix;
    bool is_hex; /* 16 hexadecimal digits instead of 8 decimal ones */
};

char *kap_numbered_path(const char *folder, struct kap_numbering names, uint64_t number); /* owned */
/* The numbers of the files that are named in one of `n` ways, ascending and each once; owned. NULL: errno says why the
 * folder cannot be read, and *ret_n is 0. */
uint64_t *kap_numbered_list(const char *folder, const struct kap_numbering *names, size_t n, size_t *ret_n);
bool kap_numbered_remove(const char *folder, struct kap_numbering names, uint64_t number);

/* Opens a new file that has the head. After a failure there is no file, and *ret_fd is -1. */
enum kap_status kap_numbered_create(const char *folder, struct kap_numbering names, uint64_t number,
                                    struct kap_str head, int *ret_fd, struct kap_error *err);
/* Writes behind the `size` bytes of a file, wholly or not at all. If a torn end cannot be cut off, the file must not be
 * continued: it is closed, and *fd is -1. */
enum kap_status kap_numbered_append(const char *folder, int *fd, uint64_t size, struct kap_str bytes,
                                    struct kap_error *err);

#endif
