/* Orders the messages of a union() node that have the same time and the same tags. They are emitted by the *rank* of
 * their parents (0 first), whichever arrived first, so that the output does not depend on timing.
 *
 * A message waits while a parent of lower rank may still send one with its time and tags. That is expected of parents
 * that have recently sent these tags, and for new tags of all parents that have sent the same tag keys. A message waits
 * until the time of the data advances, and for at most one second of the node's clock. A *series* is one set of tags.
 *
 * The struct owns the waiting messages. Only the task's worker thread uses it. */
#ifndef KAP_STREAM_NODES_UNION_ORDER_H
#define KAP_STREAM_NODES_UNION_ORDER_H

#include "base/containers/table.h"
#include "stream/nodes/join/parent_queue.h"

/* A union with more parents than this does not use this ordering. */
enum { KAP_UNION_ORDER_PARENTS = 16 };

/* The ID of the node's timer, for which the node must call kap_union_order_timer(). */
enum { KAP_UNION_ORDER_TIMER = 1 };

struct kap_union_waiting;
struct kap_union_order_keys;

struct kap_union_order {
    struct kap_node *node;
    /* Number of parents; 0 until the struct is opened. */
    size_t nparents;
    /* Emits a message, and takes ownership of it. */
    void (*emit)(struct kap_node *n, void *ctx, size_t rank, struct kap_message *m);
    /* Returns whether the parent with this rank may still send a message with this time. */
    bool (*may_send)(void *ctx, size_t rank, int64_t time_ns);
    /* Passed to both callbacks. */
    void *ctx;
    /* The current time of the data, which all waiting messages have. */
    int64_t time_ns;
    /* The waiting messages, in the order of arrival. One that has been emitted has the kind KAP_MESSAGE_NONE. */
    struct kap_union_waiting *v;
    /* Used and allocated elements of `v`. */
    size_t n, cap;
    /* When the first element of `v` arrived, by the node's clock. */
    int64_t since_ns;
    /* The node's timer is set. */
    bool has_timer;
    /* The recent series, by the hash of their tags. */
    struct kap_table series;
    /* Number of series that remained after old ones were last removed. */
    size_t series_after_sweep;
    /* For each rank, the sets of tag keys that the parent has sent. */
    struct kap_union_order_keys *keys;
};

/* A waiting message. Those of a series form a list sorted by rank. Links are indexes into `v` of struct
 * kap_union_order, plus 1. */
struct kap_union_waiting {
    struct kap_message m;
    size_t rank;
    size_t next; /* Link to the next message of the series; 0 at the end. */
    size_t last; /* In the first message of a rank: link to the last one of that rank. */
};

/* Initializes a zeroed struct. The caller then sets `emit`, `may_send` and `ctx`. */
void kap_union_order_open(struct kap_union_order *t, struct kap_node *n, size_t nparents);
/* Frees all memory, including the waiting messages, which are not emitted. */
void kap_union_order_close(struct kap_union_order *t);
/* Takes ownership of a message whose time all parents have reached, and emits it at once or lets it wait. */
void kap_union_order_add(struct kap_union_order *t, size_t rank, struct kap_message *m);
/* Emits all waiting messages. Call it when the time of the data advances. */
void kap_union_order_flush(struct kap_union_order *t);
/* Emits the messages that no longer have to wait. Call it when may_send() has become false for a parent. */
void kap_union_order_recheck(struct kap_union_order *t);
/* Starts the timer. Call it after loading a snapshot, whose messages may have been waiting. */
void kap_union_order_start_timer(struct kap_union_order *t);
/* Handles the timer: emits all waiting messages if the first has waited for a second, and otherwise sets the timer
 * again. */
void kap_union_order_timer(struct kap_union_order *t, int64_t now_ns);

#endif
