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
    link_release(&p->link);
}

/* False: that member gets the whole entry. */
static bool make_partial(struct kap_delivery *d, const struct peer *to, struct kap_str entry, struct kap_buf *partial)
{
    struct reader r = { .in = entry };
    if (!to->selection.hash || !d->input.reader.select)
        return false;
    const uint64_t index = get_number(&r);
    if (get_bytes(&r, 1).p[0] != LOG_INPUT)
        return false;
    const struct kap_str write = input_write_of(r);
    kap_buf_reset(partial);
    put_number(partial, index);
    kap_buf_addc(partial, LOG_PARTIAL_INPUT);
    put_word(partial, to->selection.hash);
    kap_buf_addn(partial, r.in.p, r.in.n - write.n);
    return d->input.reader.select(d->input.reader.ctx, kap_buf_str(&to->selection.bytes), write, partial);
}

/* If the leader failed after it had sent only parts of an entry, no member could give the others their parts. They would get these
 * points later, when the write is repeated, and replicas would differ. So the whole entry goes ahead. */
void selection_send(struct kap_delivery *d, struct peer *to, struct kap_str entry)
{
    const bool is_partial = make_partial(d, to, entry, &d->selection.entry);
    if (is_partial)
        link_hold(&to->link, d->log.last);
    link_part(to, PART_LOG_ENTRY, is_partial ? kap_buf_str(&d->selection.entry) : entry);
}

/* One copy is enough if the others hang. A follower that has just stopped selecting may itself wait for this entry. */
bool selection_is_copied(const struct kap_delivery *d, uint64_t index)
{
    size_t followers = 0, copies = 0;
    for (const struct peer *p = d->peers; p < d->peers + d->npeers; p++) {
        if (p->selection.hash || p->link.held_for >= index || !view_has(d, p->contact.process))
            continue;
        followers++;
        if (last_entry_of(d, p) >= index)
            copies++;
        else if (input_awaits(d, p))
            return false;
    }
    return copies > 0 || followers == 0;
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

/* All members with the whole of an entry may have failed together. If its write is not committed, it is proposed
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
