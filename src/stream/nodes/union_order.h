/* union(): the order of messages with the same time and the same tags. They are ordered by the rank of their
 * parents, whichever arrived first. A message waits while a parent of lower rank may still have one. That is
 * expected of parents that have recently sent such tags; for new tags, of all parents that have the same keys. A
 * message waits until time advances, at most a second of the node's clock.
 * Ownership: waiting messages belong to it. Threads: the shard's worker. */
#ifndef KAP_STREAM_NODES_UNION_ORDER_H
#define KAP_STREAM_NODES_UNION_ORDER_H

#include "base/table.h"
#include "stream/nodes/parent_queue.h"

/* With more parents, none is waited for. */
enum { KAP_UNION_ORDER_PARENTS = 16 };
enum { KAP_UNION_ORDER_TIMER = 1 }; /* ID of the node's timer that ends in kap_union_order_timer() */

struct kap_union_waiting;
struct kap_union_order_keys;

struct kap_union_order {
    struct kap_node *node;
    size_t nparents;
    void (*emit)(struct kap_node *n, void *ctx, size_t rank, struct kap_message *m); /* takes the message */
    bool (*may_send)(void *ctx, size_t rank, int64_t time_ns);                       /* more of that time */
    void *ctx;
    int64_t time_ns; /* the present one */
    struct kap_union_waiting *v;
    size_t n, cap;    /* what waits, in the order in which it came; KAP_MESSAGE_NONE: it is gone */
    int64_t since_ns; /* when the first of them came, by the node's clock */
    bool has_timer;
    struct kap_table series;
    size_t series_after_sweep;         /* series that were left when old ones were last forgotten */
    struct kap_union_order_keys *keys; /* by rank */
};

struct kap_union_waiting {
    struct kap_message m;
    size_t rank;
    size_t next; /* place + 1 in kap_union_order.v of the next one of the series; 0: none */
    size_t last; /* of the first one of its rank in the series: place + 1 of the last one of that rank */
};

void kap_union_order_open(struct kap_union_order *t, struct kap_node *n, size_t nparents);
void kap_union_order_close(struct kap_union_order *t);
/* A message whose time has come at all parents. Takes it. */
void kap_union_order_add(struct kap_union_order *t, size_t rank, struct kap_message *m);
void kap_union_order_flush(struct kap_union_order *t); /* time advances: waiting messages are emitted */
/* may_send() has become false for a parent: emits what waited for it only. */
void kap_union_order_recheck(struct kap_union_order *t);
void kap_union_order_start_timer(struct kap_union_order *t); /* for messages of a snapshot, which may have waited */
void kap_union_order_timer(struct kap_union_order *t, int64_t now_ns);

#endif
