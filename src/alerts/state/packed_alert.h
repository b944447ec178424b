/* The compact form in which the board keeps ended alerts. It takes a quarter of the memory. Data that alerts of one
 * node have in common are stored once. Ownership: it owns copies of the data and a reference to the tags. Threads: one
 * at a time. */
#ifndef KAP_ALERTS_STATE_PACKED_ALERT_H
#define KAP_ALERTS_STATE_PACKED_ALERT_H

#include "alerts/state/board.h"

struct kap_packed_alert {
    const struct kap_sym *common;
    const struct kap_tags *tags;
    int64_t changed_ns;
    uint32_t n;
    char bytes[];
};

struct kap_packed_alert *kap_packed_alert_new(const struct kap_board_alert *a);
void kap_packed_alert_free(struct kap_packed_alert *p); /* NULL is fine */
/* Unpacks the alert into the arena; the tags are borrowed. */
struct kap_board_alert *kap_packed_alert_read(const struct kap_packed_alert *p, struct kap_arena *arena);

#endif
