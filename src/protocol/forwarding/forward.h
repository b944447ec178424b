/* The order of forwarded writes between two members: each arrives once, and a loss is detected. Sans-I/O.
 *
 * Writes from one process to a member are numbered from 1, over all its links. The sender keeps each until the
 * member has acknowledged it or a later one. Writes that were in progress when a link broke, or were not
 * acknowledged, are sent again. The member takes them in order, each once. If the sender had to drop writes, the
 * number of the oldest one that it keeps shows the member that it missed some. Ownership: plain data. Threads: one
 * at a time. Failure: none. */
#ifndef KAP_PROTOCOL_FORWARDING_FORWARD_H
#define KAP_PROTOCOL_FORWARDING_FORWARD_H

#include <stdbool.h>
#include <stdint.h>

/* The side that sends: one for each other member. */
struct kap_forward_out {
    uint64_t made; /* number of the latest write */
    uint64_t done; /* of the latest one that is not kept any more */
    uint64_t sent; /* of the latest one that is under way; `done`: none is */
    bool linked;
};
void kap_forward_out_link(struct kap_forward_out *o, bool up);
uint64_t kap_forward_out_add(struct kap_forward_out *o); /* the number of a new write */
/* The write to be sent now, with at most `window` under way; 0: none. */
uint64_t kap_forward_out_next(struct kap_forward_out *o, uint64_t window);
/* The member has it, and with it all before it. */
void kap_forward_out_answered(struct kap_forward_out *o, uint64_t number);
/* It was not taken, or not answered: what is under way is sent again. */
void kap_forward_out_failed(struct kap_forward_out *o, uint64_t number);
/* The oldest one cannot be kept. */
void kap_forward_out_drop(struct kap_forward_out *o);

/* The side that receives: one for each other member. */
struct kap_forward_in {
    uint64_t origin, last;
};
enum kap_forward_verdict {
    KAP_FORWARD_NEW,
    KAP_FORWARD_REPEAT, /* known: to be answered and dropped */
    KAP_FORWARD_EARLY,  /* one before it is still to come: to be refused */
};
/* `origin`: the sending process; `oldest`: the oldest write that it keeps. *missed: an earlier one was lost. If one
 * of the two processes was just started, nothing was missed. */
enum kap_forward_verdict kap_forward_in_take(struct kap_forward_in *in, uint64_t origin, uint64_t number,
                                             uint64_t oldest, bool *missed);

#endif
