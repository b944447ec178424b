/* A thin wrapper around libzip that writes and reads ZIP archives in pieces. brpl.c uses it for batch recordings. An
 * archive has at most 65,535 members (files in it), which are stored or deflated. Errors say what is damaged.
 *
 * Ownership: the caller owns all handles. Threads: one at a time for an archive and its streams. */
#ifndef KAP_TASKS_OFFLINE_REPLAY_ZIP_H
#define KAP_TASKS_OFFLINE_REPLAY_ZIP_H

#include "base/containers/buf.h"

struct kap_zip_writer;

/* Creates the file and returns a writer in *ret. The file is not a valid archive before kap_zip_finish(). */
enum kap_status kap_zip_create(const char *path, struct kap_zip_writer **ret, struct kap_error *err);
/* Ends the current member, if any, and begins a new one. */
enum kap_status kap_zip_begin_member(struct kap_zip_writer *z, const char *name, struct kap_error *err);
/* Appends data, less than 4 GiB at a time, to the current member, which must exist. */
enum kap_status kap_zip_write(struct kap_zip_writer *z, struct kap_str data, struct kap_error *err);
/* Turns the file into an archive, which briefly needs twice its size on disk. Frees `z` even on failure. Accepts
 * NULL. */
enum kap_status kap_zip_finish(struct kap_zip_writer *z, struct kap_error *err);

/* An archive that is open for reading. Its members are numbered from 0 in the order of its directory. */
struct kap_zip;
/* Opens the archive at `path`. Fails if it cannot be read, is damaged, or has too many members. */
enum kap_status kap_zip_open(const char *path, struct kap_zip **ret, struct kap_error *err);
void kap_zip_close(struct kap_zip *z); /* Accepts NULL. Close the archive's streams first. */
/* Returns the number of members. */
size_t kap_zip_count(const struct kap_zip *z);

struct kap_zip_stream;
/* Opens the member with this index for reading. Several streams may be open at once. */
enum kap_status kap_zip_stream_open(const struct kap_zip *z, size_t member, struct kap_zip_stream **ret,
                                    struct kap_error *err);
/* Reads up to `n` decompressed bytes into `p`, and sets *got to their number. It is 0 at the end of the member, when
 * the checksum has been verified. */
enum kap_status kap_zip_read(struct kap_zip_stream *s, char *p, size_t n, size_t *got, struct kap_error *err);
void kap_zip_stream_close(struct kap_zip_stream *s); /* Accepts NULL. */

#endif
