/* Reads and writes checkpoints: files with the state of running tasks, so that a restart of the server does not lose
 * the contents of their windows. task_checkpoints.c decides when they are written.
 *
 * Each task has one file, DIRECTORY/NAME.checkpoint. NAME is the task's ID, with all characters except ASCII letters,
 * digits, '-' and '_' written as %XX. A long ID is replaced by its beginning and a hash.
 *
 * The file begins with a line of JSON, padded with blanks to a fixed length. It has the format, the task, the
 * fingerprint ("graph"), the version of the writer, the size and checksum of the state, and the position. The state
 * follows as the engine saves it; its parts have their own versions.
 * - The fingerprint is a hash of the task's script, variables and graph. It shows whether the task has changed since.
 * - The position is the time of the latest entry of the input log that the state contains, or 0 if that is unknown.
 *
 * That is format 1. A state of 4 KiB or more has format 3, in which it is cut into blocks of 256 KiB. Each is
 * compressed with Zstandard, and follows its compressed size (4 bytes, little-endian). The header's "bytes" and "sum"
 * then describe what is stored, and "state_bytes" is the size of the state itself. Format 2, which releases up to 0.7.0
 * wrote, is the same with Snappy.
 *
 * A file is written under a temporary name, synced and renamed, so a reader finds either the old checkpoint or the new
 * one. Strings are borrowed for the call. Thread-safe. */
#ifndef KAP_TASKS_CHECKPOINT_H
#define KAP_TASKS_CHECKPOINT_H

#include "base/containers/buf.h"

#include <stdbool.h>
#include <stdint.h>

/* Creates the directory and its parents, with access for the owner only. Fails with KAP_EIO. */
enum kap_status kap_checkpoint_open(const char *dir, struct kap_error *err);
/* Spare files: replaced checkpoints that later ones overwrite, because creating and deleting a small file costs more
 * than writing it. A spare file is usable only after a sync of the file system, as a power cut could give it its old
 * name back until then. A zeroed struct is empty. One thread at a time may use it. */
struct kap_checkpoint_spares {
    char *paths[1024];
    size_t n, nusable; /* The first `nusable` of the `n` files are usable. */
    bool are_wanted;   /* The latest sync covered the whole file system, so it is worth collecting spare files. */
};

/* Deletes all spare files. */
void kap_checkpoint_remove_spares(struct kap_checkpoint_spares *spares);
/* Writes one checkpoint piece by piece under a temporary name, which readers do not see. Its functions fail with
 * KAP_EIO. */
struct kap_checkpoint_writer;
/* Opens a temporary file, or reuses one of `spares`, which may be NULL. */
enum kap_status kap_checkpoint_begin(const char *dir, struct kap_str task, uint64_t fingerprint,
                                     struct kap_checkpoint_spares *spares, struct kap_checkpoint_writer **ret,
                                     struct kap_error *err);
/* Appends a piece of the state. After a failure, call kap_checkpoint_drop(). */
enum kap_status kap_checkpoint_add(struct kap_checkpoint_writer *w, struct kap_str piece, struct kap_error *err);
/* Writes the header and frees the writer, also on failure. Sets *temporary to the file's path, which the caller
 * frees. */
enum kap_status kap_checkpoint_end(struct kap_checkpoint_writer *w, int64_t position_ns, char **temporary,
                                   struct kap_error *err);
/* Gives up: deletes the file and frees the writer. Accepts NULL. */
void kap_checkpoint_drop(struct kap_checkpoint_writer *w);
/* Up to this many files are synced one by one. More share one sync of their file system. */
enum { KAP_CHECKPOINT_FEW = 8 };

/* Makes the contents of temporary files durable, which must happen before they are renamed. `spares` may be NULL. */
enum kap_status kap_checkpoint_sync(char *const *temporaries, size_t n, struct kap_checkpoint_spares *spares,
                                    struct kap_error *err);
/* Writes and syncs a temporary file for a state that is in memory as a whole. The caller frees *temporary. */
enum kap_status kap_checkpoint_write(const char *dir, struct kap_str task, uint64_t fingerprint, struct kap_str state,
                                     int64_t position_ns, char **temporary, struct kap_error *err);
/* Replaces the task's checkpoint with the temporary file, or deletes that file on failure. Until the directory is
 * synced, a power cut may bring the previous checkpoint back. */
enum kap_status kap_checkpoint_rename(const char *dir, struct kap_str task, const char *temporary,
                                      struct kap_error *err);
/* Like kap_checkpoint_rename(), and then syncs the directory. */
enum kap_status kap_checkpoint_commit(const char *dir, struct kap_str task, const char *temporary,
                                      struct kap_error *err);
/* Like kap_checkpoint_rename(), but the previous checkpoint may become a spare file. */
enum kap_status kap_checkpoint_exchange(const char *dir, struct kap_str task, const char *temporary,
                                        struct kap_checkpoint_spares *spares, struct kap_error *err);
/* Deletes a temporary file that will not become a checkpoint. */
void kap_checkpoint_abandon(const char *temporary);
/* Appends the saved state to `state`, and sets *changed if it was saved with another fingerprint. Returns KAP_ENOTFOUND
 * if there is no checkpoint, and KAP_EINVAL if it is damaged, has another format or belongs to another task. */
enum kap_status kap_checkpoint_read(const char *dir, struct kap_str task, uint64_t fingerprint, struct kap_buf *state,
                                    bool *changed, struct kap_error *err);
/* Returns the wall-clock time at which the checkpoint was written, or 0 if there is none. */
int64_t kap_checkpoint_time(const char *dir, struct kap_str task);
/* Returns the size of the checkpoint's file, or of its decompressed state if that is larger. Returns 0 if there is no
 * checkpoint. */
uint64_t kap_checkpoint_bytes(const char *dir, struct kap_str task);
/* Sets *ret_ns to the checkpoint's position, or to 0 if that is unknown or damaged. Returns false if there is no
 * checkpoint. */
bool kap_checkpoint_position(const char *dir, struct kap_str task, int64_t *ret_ns);
/* Deletes the task's checkpoint, if there is one. Errors are ignored. */
void kap_checkpoint_remove(const char *dir, struct kap_str task);
/* Cleans up the directory: deletes the temporary files that a crash has left, and the checkpoints of tasks for which
 * wanted() returns false, and moves damaged ones away. If `wanted` is NULL, only temporary files are deleted. */
void kap_checkpoint_sweep(const char *dir, bool (*wanted)(void *ctx, struct kap_str task), void *ctx);

#endif
