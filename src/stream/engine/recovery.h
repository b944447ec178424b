/* Recovery of tasks from a journal of the input.
 *
 * While the engine records received points (stream/engine/received.h), it also passes each new point to a journal. A record
 * of the journal has a time, which increases with each write. The state of a task contains the records up to such a
 * time: its *position*. A task that starts again gets the points of the journal that its state lacks:
 *  - with its own checkpoint, those after the position of the checkpoint;
 *  - with the state of another member, those of the last KAP_UNSHARED_NS that the other member has not received.
 * These points change the states of nodes. Only alert nodes have output for them: see enum kap_recovery_phase.
 *
 * Ownership: a recovery is counted, and is released before its engine. Threads: any except workers; it is filled by
 * one thread. Limits: see the constants. */
#ifndef KAP_STREAM_ENGINE_RECOVERY_H
#define KAP_STREAM_ENGINE_RECOVERY_H

#include "base/duration.h"
#include "stream/engine/engine.h"

#define KAP_JOURNAL_BYTES_A_SECOND (1 << 20) /* while the input is above this average, no journal is written.. */
#define KAP_JOURNAL_BURST_BYTES (16 << 20)   /* ..except for a burst of this size */
#define KAP_JOURNAL_PAUSE_NS KAP_MINUTE      /* the longest time after a larger burst until it is written again */
#define KAP_UNSHARED_NS (15 * KAP_S)         /* a client has written a point to all members within this time */

/* `add` is called with a lock of the engine held, and must not wait for the disk. NULL: there is no journal any more.
 * `latest_ns`: the time of the newest record that the journal has. */
void kap_engine_set_journal(struct kap_engine *e, void (*add)(void *ctx, int64_t time_ns, struct kap_str record),
                            void *ctx, int64_t latest_ns);

struct kap_recovery *kap_recovery_new(struct kap_engine *e);
/* Records are added newest first. False: the recovery is full, and older records are not wanted. */
bool kap_recovery_add(struct kap_recovery *r, int64_t time_ns, struct kap_str record);
/* After the last record, and before input is held for the tasks: the points count as received now. Returns their number.
 * `is_start`: no input has arrived yet. */
size_t kap_recovery_finish(struct kap_recovery *r, bool is_start);
struct kap_recovery *kap_recovery_ref(struct kap_recovery *r); /* NULL is fine */
void kap_recovery_unref(struct kap_recovery *r);               /* NULL is fine */

#endif
