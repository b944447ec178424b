/* Reloads the sources (sideload_source.h) of all running sideload nodes of the process. Each node registers as a *user*
 * of its source.
 *
 * A reload has two steps. First each member of the cluster reads the sources, and then all members apply what they have
 * read. So no worker thread waits for a file or a URL, and all replicas of a task switch values between the same two
 * points. A list of *failures* names the sources that could not be read. It is a byte string; lists may be
 * concatenated, and sent to other members.
 *
 * The functions are thread-safe, but only one thread at a time may use a given user. */
#ifndef KAP_STREAM_NODES_SIDELOAD_RELOAD_H
#define KAP_STREAM_NODES_SIDELOAD_RELOAD_H

#include "base/time/duration.h"
#include "stream/nodes/sideload/sideload_source.h"

/* How long a reload waits for the sources to be read. */
#define KAP_SIDELOAD_READ_NS (15 * KAP_S)

struct kap_sideload_user;

/* Loads the source at `location` for a node of `task`, and registers its use. In a cluster, the values of a folder may
 * come from another member. Blocks while it reads. */
enum kap_status kap_sideload_add_user(const struct kap_services *services, struct kap_str task, struct kap_str location,
                                      struct kap_sideload_user **ret, struct kap_error *err);
void kap_sideload_remove_user(struct kap_sideload_user *u); /* Unregisters and frees a user. Accepts NULL. */
/* Returns the values for the message that the node is processing, borrowed until the next call. It switches to reloaded
 * values when they are due, and reports a failed reload as an error of the node. */
const struct kap_sideload_source *kap_sideload_get_values(struct kap_sideload_user *u, struct kap_node *n);
/* Reports that the node cannot convert the value of `key` in `path` to `type`. The server shows that as a problem until
 * the next reload. */
void kap_sideload_report_wrong_type(struct kap_sideload_user *u, struct kap_str path, const char *key,
                                    const char *type);

/* Returns a new reference to the newest values that running tasks have for a folder, preferably those of `task`.
 * Returns NULL if no task uses the folder. */
struct kap_sideload_source *kap_sideload_find_values(struct kap_str folder, struct kap_str task, bool *ret_is_of_task);
/* Records the hash of the values that have just been read from this member's files in a folder. */
void kap_sideload_note_files(struct kap_str folder, uint64_t files_hash);
/* Calls `fn` once for each folder that running tasks use, with a lock held. `files_hash` is that of this member's own
 * files when they were last read, or 0 if they could not be. */
void kap_sideload_each_folder(void (*fn)(void *ctx, const struct kap_sideload_source *source, uint64_t files_hash),
                              void *ctx);

/* The first step of a reload. Reads each distinct source that was opened with the http() function of `services`, and
 * appends those that fail to `failures`. Blocks for at most KAP_SIDELOAD_READ_NS. */
void kap_sideload_read_sources(const struct kap_services *services, struct kap_buf *failures);
/* The second step of a reload. The values that were read apply to input with a time later than `after_ns`, or to all
 * input if that is 0. Sources in `failures` keep their previous values. */
void kap_sideload_apply_sources(int64_t after_ns, struct kap_str failures);
/* Returns KAP_OK if the list of failures is empty, and otherwise an error that describes the first one. */
enum kap_status kap_sideload_check_failures(struct kap_str failures, struct kap_error *err);

#endif
