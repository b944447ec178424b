/* A follower may ask the leader for only a part of each write: see kap_delivery_select(). */
#include "protocol/delivery/impl.h"

/* ---- the leader ---- */

void selection_on_part(struct kap_delivery *d, struct peer *from, struct reader *r)
{
    const uint64_t view = get_number(r);
    if (r->bad || d->view.role != LEADS || view != d->view.number)
        return;
    kap_buf_reset(&from->selection.bytes);
    kap_buf_add(&from->selection.bytes, r->in);
    from->selection.hash = kap_delivery_selection_hash(r->in);
}

void selection_forget(struct peer *p)
{
    kap_buf_done(&p->selection.bytes);
    p->selection = (struct peer_selection){ 0 };
}

struct kap_str selection_entry_for(struct kap_delivery *d, const struct peer *to, struct kap_str entry)
{
    struct kap_buf *partial = &d->selection.entry;
    struct reader r = { .in = entry };
    if (!to->selection.hash || !d->input.reader.select)
        return entry;
    const uint64_t index = get_number(&r);
    if (get_bytes(&r, 1).p[0] != LOG_INPUT)
        return entry;
    const struct kap_str write = input_write_of(r);
    kap_buf_reset(partial);
    put_number(partial, index);
    kap_buf_addc(partial, LOG_PARTIAL_INPUT);
    put_word(partial, to->selection.hash);
    kap_buf_addn(partial, r.in.p, r.in.n - write.n);
    return d->input.reader.select(d->input.reader.ctx, kap_buf_str(&to->selection.bytes), write, partial)
               ? kap_buf_str(partial)
               : entry;
}

/* ---- all members ---- */

uint64_t kap_delivery_selection_hash(struct kap_str selection)
{
    return selection.n ? kap_str_hash(selection) | 1 : 0;
}

void kap_delivery_select(struct kap_delivery *d, struct kap_str selection)
{
    delivery_input(d);
    struct peer *leader = view_leader(d);
    if (!leader)
        return;
    kap_buf_reset(&d->blob);
    put_number(&d->blob, d->view.number);
    kap_buf_add(&d->blob, selection);
    link_part(leader, PART_SELECT, kap_buf_str(&d->blob));
}

void selection_on_entry(struct kap_delivery *d, struct reader *r)
{
    const uint64_t hash = get_word(r);
    d->selection.has_partial = true;
    input_on_entry(d, r, hash);
}

/* The former leader may have been the only member with the whole of an entry. Such a write is not committed, so it is proposed
 * again, by its member or by its client. The log must not take it for one that it has. */
void selection_begin_view(struct kap_delivery *d, bool has_new_leader)
{
    for (size_t i = 0; i < d->npeers; i++)
        selection_forget(&d->peers[i]);
    if (!has_new_leader || !d->selection.has_partial)
        return;
    d->selection.has_partial = false;
    input_forget_log(d);
}

void selection_done(struct kap_delivery *d)
{
    kap_buf_done(&d->selection.entry);
}
