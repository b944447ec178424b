/* Folders and files on disk. What the server keeps holds passwords, tokens and users' data: it is for the server's own
 * user alone, also where an older version or another umask left it open. Threads: all. */
#ifndef KAP_BASE_FILES_H
#define KAP_BASE_FILES_H

#include "base/buf.h"

#include <stdio.h>

/* Makes a folder with this mode and, with the usual one, those above it. One that is there stays as it is. */
enum kap_status kap_make_folder(const char *path, unsigned mode, struct kap_error *err);
/* Takes the rights of group and others from a file or a folder of ours; a folder that is meant for all, as /tmp, and what
 * does not exist stay as they are. */
void kap_make_private(const char *path);
/* What root makes in a folder of the server's user, as `kapacitord restore` may, is for that user. */
void kap_chown_like_folder(int fd, const char *path);
/* The file that a path leads to, for one that is written beside it and then takes its place: a symbolic link stays one. The
 * caller's. NULL: there is a device, a pipe or a folder, which nothing may take the place of. */
char *kap_resolve_file_to_replace(const char *path);
/* For the start of a program: where standard input or output are closed, the next file or connection would be taken for them. */
void kap_open_standard_streams(void);
/* Creates an empty file that only this user can read. NULL: see errno. */
FILE *kap_create_private(const char *path);
/* Gives a private file these contents, wholly or not at all, also across a power cut. */
enum kap_status kap_file_replace(const char *path, struct kap_str bytes, struct kap_error *err);
/* Copies into a private file, whose contents are on disk afterwards. A failure leaves no file. */
enum kap_status kap_file_copy(const char *from, const char *to, struct kap_error *err);
/* Makes the names in a folder durable, as is needed after a file was created or renamed. */
enum kap_status kap_folder_sync(const char *folder, struct kap_error *err);

bool kap_write_at(int fd, uint64_t at, struct kap_str bytes); /* false: see errno; a part may be written */
/* Replaces the contents of `to` by n bytes, or by as many as the file has. False: a read has failed. */
bool kap_read_at(int fd, uint64_t at, size_t n, struct kap_buf *to);
void kap_close(int *fd); /* unless it is -1, which it is afterwards */

#endif
