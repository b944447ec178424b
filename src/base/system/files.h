/* Helpers for files and folders: creating them with safe permissions, and writing them durably. All functions are
 * thread-safe.
 *
 * The server's files contain passwords, tokens and users' data. They must therefore be private, which means accessible
 * only to the server's own user, even if an older version or another umask left them open. */
#ifndef KAP_BASE_FILES_H
#define KAP_BASE_FILES_H

#include "base/containers/buf.h"

#include <stdio.h>

/* Creates a folder with `mode`, and any missing parent folders with the mode 0755. Existing folders are left
 * unchanged. */
enum kap_status kap_make_folder(const char *path, unsigned mode, struct kap_error *err);
/* Removes the permissions of group and others from a file or folder that this user owns. Does nothing if the path does
 * not exist or has the sticky bit, as shared folders like /tmp do. */
void kap_make_private(const char *path);
/* If the process runs as root, gives the open file `fd` at `path` the same owner as its folder, unless that is a shared
 * folder like /tmp. This keeps files that root creates, as in `kapacitord restore`, usable for the server's user. */
void kap_chown_like_folder(int fd, const char *path);
/* Returns the path of the file that `path` leads to, which the caller frees. A caller that replaces a file by renaming
 * uses this, so that a symbolic link stays a link. A path that does not exist is returned as it is. Returns NULL for a
 * device, a pipe or a folder, which must not be replaced. */
char *kap_resolve_file_to_replace(const char *path);
/* Opens /dev/null in place of any closed standard stream. Call it at the start of a program, because otherwise the next
 * file or connection would get the descriptor of that stream. */
void kap_open_standard_streams(void);
/* Creates or truncates a private file, and opens it for writing. Returns NULL and sets errno on failure. */
FILE *kap_create_private(const char *path);
/* Atomically replaces the file at `path` with a private file that contains `bytes`. Even after a power failure it has
 * either the old or the new contents. The temporary file is PATH.new, so only one thread at a time may replace a given
 * path. If only the final sync of the folder fails, the error is returned although the file has been replaced. */
enum kap_status kap_file_replace(const char *path, struct kap_str bytes, struct kap_error *err);
/* Copies a file into a private file, and syncs the copy to disk. A failure leaves no partial copy. */
enum kap_status kap_file_copy(const char *from, const char *to, struct kap_error *err);
/* Syncs a folder to disk, which is needed to make the creation or renaming of a file in it durable. */
enum kap_status kap_folder_sync(const char *folder, struct kap_error *err);

/* Writes all bytes at the offset `at`. Returns false and sets errno on failure, after which a part may have been
 * written. */
bool kap_write_at(int fd, uint64_t at, struct kap_str bytes);
/* Replaces the contents of `to` with `n` bytes from the offset `at`, or with fewer if the file ends before. Returns
 * false if a read fails or `n` exceeds the buffer's limit. */
bool kap_read_at(int fd, uint64_t at, size_t n, struct kap_buf *to);
void kap_close(int *fd); /* Closes *fd unless it is -1, and sets it to -1. */

#endif
