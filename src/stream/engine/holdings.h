/* Input that is held back for tasks that wait for their state: those that read the same databases share a hold.
 * Ownership: a holding is used until kap_holding_release(); nothing is held after the last one. Threads: any but workers. */
#ifndef KAP_STREAM_ENGINE_HOLDINGS_H
#define KAP_STREAM_ENGINE_HOLDINGS_H

#include "stream/engine/held_input.h"
#include "base/lock.h"

struct kap_holding;
struct kap_holdings {
    struct kap_engine *engine;
    kap_mutex lock;
    struct kap_holding *first;
    size_t n;
};

void kap_holdings_init(struct kap_holdings *all, struct kap_engine *engine);
void kap_holdings_done(struct kap_holdings *all); /* none is in use */
void kap_holdings_mark(struct kap_holdings *all); /* sets a mark in each */
struct kap_holding *kap_holding_use(struct kap_holdings *all, const struct kap_dbrp *dbrps, size_t n);
void kap_holding_release(struct kap_holding *k); /* NULL is fine */
const struct kap_hold *kap_holding_points(const struct kap_holding *k);
uint32_t kap_holding_mark(struct kap_holding *k); /* the latest */

#endif
