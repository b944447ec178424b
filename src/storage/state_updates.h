/* Lets alert.db (alert_db.h) store a few bytes instead of a whole state, if only its times have changed. Prometheus
 * repeats each open alert every minute, and a row of SQLite would write kilobytes for each.
 *
 * The caller splits a state into its *update*, which has the times, and its *shape*, which is a hash of all the rest.
 * The version of a state that was last stored whole is its *base*. While the shape stays that of the base, updates are
 * appended to a *batch*, which is one row of the database. Each names its base by a hash, so the order in which
 * batches and states reach the database does not matter. A batch is deleted when all its updates are outdated.
 *
 * This module only keeps the books, and does no I/O. One thread at a time may use it. */
#ifndef KAP_STORAGE_STATE_UPDATES_H
#define KAP_STORAGE_STATE_UPDATES_H

#include "base/containers/buf.h"

struct kap_state_updates;

/* One version of the state of an event ID. `stamp` is the caller's version number for it. */
struct kap_state_version {
    struct kap_str topic, id;
    uint64_t stamp;
    struct kap_str blob;
};

/* The database that has the batches. */
struct kap_batch_store {
    void (*put)(void *ctx, int64_t number, struct kap_str batch);
    void (*drop)(void *ctx, int64_t number);
    void *ctx;
};

/* Returns empty books. The stored batches must be loaded before an update is added. */
struct kap_state_updates *kap_state_updates_new(struct kap_batch_store store);
/* Frees the books without storing anything. Accepts NULL. */
void kap_state_updates_free(struct kap_state_updates *all);

/* Appends the update to the next batch and returns true, if the state's base has this shape. Otherwise the caller must
 * store this version whole, as it becomes the base. */
bool kap_state_updates_add(struct kap_state_updates *all, const struct kap_state_version *v, uint64_t shape,
                           struct kap_str update);
/* Forgets the base and the update of a state that is deleted, or is stored whole without a shape. */
void kap_state_updates_forget(struct kap_state_updates *all, struct kap_str topic, struct kap_str id);
/* Does the same for all states of a topic. */
void kap_state_updates_forget_topic(struct kap_state_updates *all, struct kap_str topic);
/* Stores the updates that were added since the last call, and then deletes the outdated batches. */
void kap_state_updates_flush(struct kap_state_updates *all);

/* --- Loading, into new books: all batches in the order of their numbers, then all states --- */

/* Reads a batch. The rest of a damaged one is ignored. */
void kap_state_updates_load_batch(struct kap_state_updates *all, int64_t number, struct kap_str batch);
/* Returns the latest update of a stored base and sets `base->stamp` to its stamp, or returns an empty text if there is
 * none. The result is valid until kap_state_updates_finish_loading(). */
struct kap_str kap_state_updates_load_state(struct kap_state_updates *all, struct kap_state_version *base);
/* Marks the batches as outdated that no state has used. Do not call it if some states could not be read. */
void kap_state_updates_finish_loading(struct kap_state_updates *all);

#endif
