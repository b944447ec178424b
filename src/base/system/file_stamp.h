/* Stamps, by which the server notices that a file has changed without reading it. The stamp of a set of files is the
 * sum of their stamps. Any thread that may block can call this. */
#ifndef KAP_BASE_FILE_STAMP_H
#define KAP_BASE_FILE_STAMP_H

#include <stdint.h>

/* Returns a hash of the path, and of the inode, size and times of the file that it leads to. It changes when the file
 * is written, replaced, removed or given other permissions, and when a link in the path is swapped. */
uint64_t kap_stamp_file(const char *path);

#endif
