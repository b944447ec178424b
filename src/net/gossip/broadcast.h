/* A queue of gossip broadcasts, and a builder for the datagrams that carry them. A broadcast is a small message, such
 * as "member X is suspected", that the gossip core (swim.h) spreads by adding it to several outgoing datagrams.
 *
 * Each message is sent a limited number of times. The least often sent has priority, then the largest, then the newest.
 * A message with a key replaces the queued message with that key. If the queue is full, the message with the lowest
 * priority is dropped.
 *
 * Both structs are valid when zeroed, copy the bytes that they are given, and are not thread-safe. */
#ifndef KAP_NET_GOSSIP_BROADCAST_H
#define KAP_NET_GOSSIP_BROADCAST_H

#include "net/gossip/wire.h"

/* A datagram that is being assembled from several messages, its parts. */
struct kap_packet {
    /* The parts, concatenated. */
    struct kap_buf bytes;
    uint16_t lengths[KAP_WIRE_COMPOUND_MAX];
    /* Number of parts. */
    size_t n;
    /* Size limit of the datagram, including the header that lists the parts. */
    size_t max_bytes;
};

/* Empties the packet and sets its size limit. */
void kap_packet_start(struct kap_packet *p, size_t max_bytes);
/* Returns true if another part of `n_bytes` fits. */
bool kap_packet_fits(const struct kap_packet *p, size_t n_bytes);
/* Adds a part, even if it exceeds the size limit. The part is ignored if it is empty or has more than 65535 bytes, or
 * if the packet already has KAP_WIRE_COMPOUND_MAX parts. */
void kap_packet_add(struct kap_packet *p, struct kap_str part);
/* Appends the parts to `out` as a compound message (wire.h). A single part is written as it is, and an empty packet
 * appends nothing. */
void kap_packet_finish(const struct kap_packet *p, struct kap_buf *out);
void kap_packet_done(struct kap_packet *p);

struct kap_broadcast;

struct kap_broadcasts {
    /* The messages, highest priority first. */
    struct kap_broadcast **items;
    /* Number of messages, capacity of `items`, and the limit on the number (0 for no limit). */
    size_t n, cap, max;
    /* ID of the latest message, and the number of messages dropped because the queue was full. */
    uint64_t last_id, dropped;
};

void kap_broadcasts_done(struct kap_broadcasts *q);
/* Queues a message, and returns its ID for kap_broadcasts_has(). With an empty `key` it replaces nothing. */
uint64_t kap_broadcasts_put(struct kap_broadcasts *q, struct kap_str key, struct kap_str message);
/* Adds the messages that fit to the packet, by priority. Deletes those that have then been sent `limit` times. */
void kap_broadcasts_fill_packet(struct kap_broadcasts *q, struct kap_packet *p, unsigned limit);
/* Returns true if the message with this ID is still queued. */
bool kap_broadcasts_has(const struct kap_broadcasts *q, uint64_t id);

#endif
