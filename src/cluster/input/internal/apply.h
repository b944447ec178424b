/* The apply thread: the way from the replicated log to the tasks.
 *
 * The control loop queues each entry of the log and each change of the view as an item. apply.c owns that queue, and
 * the thread that passes the points to the engine in the same order. */
#ifndef KAP_CLUSTER_INPUT_INTERNAL_APPLY_H
#define KAP_CLUSTER_INPUT_INTERNAL_APPLY_H

#include "cluster/input/internal/entries.h"

/* An item in the queue from the control loop to the apply thread. */
struct cluster_input_item {
    struct cluster_input_item *next;
    /* The kinds of items:
     * - ITEM_ENTRY: an entry of the replicated log.
     * - ITEM_COMMITTED: a write of this member was committed, and is to be acknowledged.
     * - ITEM_BEGAN_VIEW: this member has begun a view of its own, which needs no merge.
     * - ITEM_JOINED_VIEW: this member has joined a view or dropped entries, and has to merge.
     * - ITEM_HAS_MEMBERS: the server has got other members, so it needs a dedup window.
     * - ITEM_ALONE: the server has no other members any more.
     * - ITEM_RESPONSE: the response to a task's request is to be added to the input log after the entries so far. */
    enum {
        ITEM_ENTRY,
        ITEM_COMMITTED,
        ITEM_BEGAN_VIEW,
        ITEM_JOINED_VIEW,
        ITEM_HAS_MEMBERS,
        ITEM_ALONE,
        ITEM_RESPONSE,
    } kind;
    /* Position and time of an entry. ITEM_HAS_MEMBERS has only a position. */
    struct kap_entry_time at;
    /* Hash of an entry's write, as the replicated log reports it. */
    uint64_t digest;
    /* The epoch that begins with ITEM_BEGAN_VIEW or ITEM_JOINED_VIEW. */
    unsigned epoch;
    /* The write of ITEM_COMMITTED, which the item owns. */
    struct cluster_input_write *committed;
    /* The request of ITEM_RESPONSE, and its result. */
    struct {
        uint64_t key;
        int64_t code;
    } response;
    /* The size and the content of an entry. */
    size_t n;
    char bytes[];
};

/* --- apply.c: the apply thread --- */
/* Allocates an item with a copy of `bytes`. `kind` is one of the ITEM_ constants. */
struct cluster_input_item *cluster_input_item_new(int kind, struct kap_str bytes);
/* Passes an item to the apply thread, and takes ownership of it. Runs on the control loop. */
void cluster_input_queue_item(struct kap_cluster_input *input, struct cluster_input_item *item);
/* The main function of the apply thread. */
void *cluster_input_run_apply_thread(void *cluster_input);
/* Removes the copies from an entry, and passes it to the engine. `digest` is the hash of its write, and `at` its
 * position and time. Blocks while the engine has no space. */
void cluster_input_apply_entry(struct kap_cluster_input *input, struct kap_str bytes, uint64_t digest,
                               const struct kap_entry_time *at);
/* Sleeps for `ns`. Returns false if the apply thread is to end. */
bool cluster_input_pause(struct kap_cluster_input *input, int64_t ns);

#endif
