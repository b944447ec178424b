/* Checkpoints: the state of running tasks in files, so that a restart loses no windows.
 *
 * Each task has a file DIRECTORY/NAME.checkpoint. It begins with a line of JSON (format, task, graph, version of
 * the writer, size and checksum of the state, its position in the input log, blanks up to a fixed length). Then comes the state as the engine
 * saves it; its parts have their own versions. NAME is the task's ID, where all characters except ASCII letters,
 * digits, '-' and '_' are written as %XX; a long ID is replaced by its beginning and a hash. A file is written
 * completely under another name, synced and renamed, so a reader finds either the old one or the new one.
 *
 * `graph` is a fingerprint of the script, its variables and the resulting graph. It shows whether the state belongs
 * to another graph. Ownership: strings are borrowed for the call. Threads: all. */
#ifndef KAP_TASKS_CHECKPOINT_H
#define KAP_TASKS_CHECKPOINT_H

#include "base/buf.h"

#include <stdbool.h>
#include <stdint.h>

enum { KAP_CHECKPOINT_FORMAT = 1 };

/* Makes the directory, parents too. KAP_EIO. */
enum kap_status kap_checkpoint_open(const char *dir, struct kap_error *err);
/* Files of replaced checkpoints, which later ones overwrite: creating and deleting a small file costs more than writing it.
 * A spare file is used only after a sync of the file system, as a power cut could give it its old name back until then.
 * Zeros: there are none. Threads: one at a time. */
struct kap_checkpoint_spares {
    char *paths[1024];
    size_t n, nusable; /* The usable ones come first. */
    bool are_wanted;   /* The latest sync was for many files. */
};
void kap_checkpoint_remove_spares(struct kap_checkpoint_spares *spares);
/* Writes piece by piece under a temporary name, which readers do not see. After a failure of add, and to give up, end
 * with kap_checkpoint_drop(). `spares` may be NULL, also for the sync. KAP_EIO. */
struct kap_checkpoint_writer;
enum kap_status kap_checkpoint_begin(const char *dir, struct kap_str task, uint64_t fingerprint,
                                     struct kap_checkpoint_spares *spares, struct kap_checkpoint_writer **ret,
                                     struct kap_error *err);
enum kap_status kap_checkpoint_add(struct kap_checkpoint_writer *w, struct kap_str piece, struct kap_error *err);
/* The writer is taken, also on failure. *temporary is owned. `position_ns`: see stream/engine/recovery.h; 0: not known. */
enum kap_status kap_checkpoint_end(struct kap_checkpoint_writer *w, int64_t position_ns, char **temporary,
                                   struct kap_error *err);
void kap_checkpoint_drop(struct kap_checkpoint_writer *w); /* NULL is fine */
/* Makes the contents of temporary files durable, which must precede their renaming. More than KAP_CHECKPOINT_FEW files share one
 * sync of their file system. */
enum { KAP_CHECKPOINT_FEW = 8 };
enum kap_status kap_checkpoint_sync(char *const *temporaries, size_t n, struct kap_checkpoint_spares *spares,
                                    struct kap_error *err);
/* All of that for a state that is there whole. */
enum kap_status kap_checkpoint_write(const char *dir, struct kap_str task, uint64_t fingerprint, struct kap_str state,
                                     int64_t position_ns, char **temporary, struct kap_error *err);
/* Replaces the checkpoint with the temporary file. A failure deletes the temporary file. A power cut may bring the previous
 * checkpoint back until the directory is synced. */
enum kap_status kap_checkpoint_rename(const char *dir, struct kap_str task, const char *temporary,
                                      struct kap_error *err);
/* The same, and syncs the directory. */
enum kap_status kap_checkpoint_commit(const char *dir, struct kap_str task, const char *temporary,
                                      struct kap_error *err);
/* As kap_checkpoint_rename(), but the file of the previous checkpoint may become a spare one. */
enum kap_status kap_checkpoint_exchange(const char *dir, struct kap_str task, const char *temporary,
                                        struct kap_checkpoint_spares *spares, struct kap_error *err);
void kap_checkpoint_abandon(const char *temporary);
/* Appends the state; *changed: it is of another graph. KAP_ENOTFOUND: there is none. KAP_EINVAL: it is damaged or of
 * another task; the text says which. */
enum kap_status kap_checkpoint_read(const char *dir, struct kap_str task, uint64_t fingerprint, struct kap_buf *state,
                                    bool *changed, struct kap_error *err);
/* When it was written, by the wall clock; 0: there is none. */
int64_t kap_checkpoint_time(const char *dir, struct kap_str task);
uint64_t kap_checkpoint_bytes(const char *dir, struct kap_str task); /* of its file; 0: there is none */
/* Its position in the input log; 0: it has none, or that is damaged. False: there is no checkpoint. */
bool kap_checkpoint_position(const char *dir, struct kap_str task, int64_t *ret_ns);
void kap_checkpoint_remove(const char *dir, struct kap_str task);
/* Removes what belongs to no task that is wanted, and what a crash left half-written. `wanted` NULL: only the latter. */
void kap_checkpoint_sweep(const char *dir, bool (*wanted)(void *ctx, struct kap_str task), void *ctx);

#endif
