#include "protocol/forwarding/forward.h"

void kap_forward_out_link(struct kap_forward_out *o, bool up)
{
    o->linked = up;
    o->sent = o->done;
}

uint64_t kap_forward_out_add(struct kap_forward_out *o)
{
    return ++o->made;
}

uint64_t kap_forward_out_next(struct kap_forward_out *o, uint64_t window)
{
    if (!o->linked || o->sent == o->made || o->sent - o->done >= window)
        return 0;
    return ++o->sent;
}

void kap_forward_out_answered(struct kap_forward_out *o, uint64_t number)
{
    if (number > o->done)
        o->done = number;
    if (o->sent < o->done)
        o->sent = o->done;
}

void kap_forward_out_failed(struct kap_forward_out *o, uint64_t number)
{
    if (number > o->done && number <= o->sent)
        o->sent = o->done;
}

void kap_forward_out_drop(struct kap_forward_out *o)
{
    kap_forward_out_answered(o, o->done + 1);
}

enum kap_forward_verdict kap_forward_in_take(struct kap_forward_in *in, uint64_t origin, uint64_t number,
                                             uint64_t oldest, bool *missed)
{
    if (in->origin != origin)
        *in = (struct kap_forward_in){ .origin = origin, .last = oldest - 1 };
    *missed = oldest > in->last + 1;
    if (*missed)
        in->last = oldest - 1;
    if (number <= in->last)
        return KAP_FORWARD_REPEAT;
    if (number > in->last + 1)
        return KAP_FORWARD_EARLY;
    in->last = number;
    return KAP_FORWARD_NEW;
}
