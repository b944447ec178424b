#include "protocol/forwarding/forwarder_impl.h"

enum { WINDOW = 32, KEPT_BYTES = 64 << 20 };

/* ---- writes of clients ---- */

static void unref(struct kap_forwarder *f, struct own *w)
{
    if (w->body && w->queued == 0) /* it is not sent again */
        f->io.drop(f->io.ctx, KAP_STEAL(w->body));
    if (--w->refs == 0)
        kap_free(w);
}

void forwarder_answer(struct kap_forwarder *f, struct own *w, bool taken, int64_t now_ns)
{
    if (!w->client)
        return;
    w->refused = !taken;
    w->answered_ns = now_ns;
    f->stats.refused += !taken;
    f->io.answer(f->io.ctx, KAP_STEAL(w->client), taken);
}

static void see_whether_ready(struct kap_forwarder *f, struct own *w, int64_t now_ns)
{
    if (w->client && !(w->waits & ~f->without))
        forwarder_answer(f, w, true, now_ns);
}

void forwarder_answer_ready(struct kap_forwarder *f, int64_t now_ns)
{
    for (struct own *w = f->first; w; w = w->next)
        see_whether_ready(f, w, now_ns);
}

/* Those whose clients have their answer for sure. */
static void forget_settled(struct kap_forwarder *f, int64_t now_ns)
{
    while (f->first && !f->first->client && f->first->answered_ns + SETTLED_NS < now_ns) {
        struct own *w = f->first;
        f->settled = w->serial;
        f->first = w->next;
        if (!f->first)
            f->end = &f->first;
        unref(f, w);
    }
}

/* ---- what others have to get ---- */

static void pop(struct kap_forwarder *f, struct forwarder_peer *p)
{
    struct waiting *at = p->first;
    struct own *w = at->what;
    p->first = at->next;
    if (!p->first)
        p->last = NULL;
    if (--w->queued == 0)
        f->kept_bytes -= w->bytes;
    unref(f, w);
    kap_free(at);
}

static void push(struct kap_forwarder *f, struct forwarder_peer *p, struct own *w)
{
    struct waiting *at = KAP_NEW(struct waiting);
    *at = (struct waiting){ .what = w };
    *(p->last ? &p->last->next : &p->first) = at;
    p->last = at;
    w->refs++;
    if (w->queued++ == 0)
        f->kept_bytes += w->bytes;
    (void)kap_forward_out_add(&p->out);
    f->stats.sent++;
}

static void send_more(struct kap_forwarder *f, struct forwarder_peer *p, int64_t now_ns)
{
    for (uint64_t number; (number = kap_forward_out_next(&p->out, p->failed ? 1 : WINDOW));) {
        const struct waiting *at = p->first;
        for (uint64_t i = p->out.done + 1; i < number; i++)
            at = at->next;
        const struct own *w = at->what;
        const struct kap_forward_head head = {
            .origin = f->origin,
            .number = number,
            .oldest = p->out.done + 1,
            .serial = w->serial,
            .settled = f->settled,
            .step = f->step,
            .your_step = p->step,
            .behind = p->behind,
            .empty = w->refused,
            .open = w->client,
            .age_ns = now_ns - w->since_ns,
            .sent_ns = now_ns,
        };
        p->settled = f->settled;
        f->io.write(f->io.ctx, p->id, &head, w->body);
    }
}

/* Drops the oldest writes of the member that has most. A member that is away for so long takes a state. */
static void drop_some(struct kap_forwarder *f, int64_t now_ns)
{
    for (;;) {
        struct forwarder_peer *most = NULL;
        for (int i = 0; i < f->nfellows; i++) {
            struct forwarder_peer *p = &f->peers[i];
            if (!p->first)
                continue;
            if (p->first->what->since_ns + KEEP_NS < now_ns ||
                (f->kept_bytes > KEPT_BYTES && (!most || p->out.made - p->out.done > most->out.made - most->out.done)))
                most = p;
        }
        if (!most)
            return;
        most->first->what->waits &= ~forwarder_bit(f, most);
        see_whether_ready(f, most->first->what, now_ns);
        kap_forward_out_drop(&most->out);
        pop(f, most);
    }
}

bool forwarder_awaited(const struct kap_forwarder *f, const struct forwarder_peer *p, int64_t before_ns)
{
    const struct waiting *at = p->first;
    while (at && (!at->what->client || at->what->doubtful))
        at = at->next;
    return at && KAP_MAX(at->what->since_ns, p->wait_ns) < before_ns;
}

void kap_forwarder_write(struct kap_forwarder *f, kap_forward_set needs, void *body, size_t bytes, void *client,
                         int64_t now_ns)
{
    forwarder_time(f, now_ns);
    forwarder_resume(f, now_ns);
    struct own *w = KAP_NEW(struct own);
    *w = (struct own){
        .refs = 2, .serial = ++f->serial, .since_ns = now_ns, .bytes = bytes, .body = body, .client = client
    };
    *f->end = w;
    f->end = &w->next;
    if (!kap_forwarder_ready(f)) {
        forwarder_answer(f, w, false, now_ns);
        unref(f, w);
        return;
    }
    for (int i = 0; i < f->nfellows; i++) {
        struct forwarder_peer *p = &f->peers[i];
        if (!p->listed || !(needs & forwarder_bit(f, p)))
            continue;
        w->waits |= forwarder_bit(f, p);
        push(f, p, w);
        send_more(f, p, now_ns);
    }
    if (f->kept_bytes > KEPT_BYTES)
        drop_some(f, now_ns);
    see_whether_ready(f, w, now_ns);
    unref(f, w);
    forwarder_see_to_steps(f, now_ns);
    forwarder_send_status(f, now_ns);
}

void kap_forwarder_answered(struct kap_forwarder *f, const char *member, uint64_t number, enum kap_forward_answer how,
                            int64_t now_ns)
{
    const int place = kap_forwarder_place(f, kap_str(member));
    if (place < 0)
        return;
    struct forwarder_peer *p = &f->peers[place];
    forwarder_time(f, now_ns);
    p->failed = how != KAP_FORWARD_TAKEN;
    if (how == KAP_FORWARD_TAKEN) {
        forwarder_sign(f, p);
        const uint64_t done = p->out.done;
        kap_forward_out_answered(&p->out, number);
        for (uint64_t i = done; i < p->out.done; i++) {
            struct own *w = p->first->what;
            w->waits &= ~forwarder_bit(f, p);
            see_whether_ready(f, w, now_ns);
            pop(f, p);
        }
        send_more(f, p, now_ns);
    } else {
        kap_forward_out_failed(&p->out, number);
        if (how == KAP_FORWARD_STALE)
            p->heard = 0;
        if (how == KAP_FORWARD_REFUSED && f->state >= IN_STEP && !p->behind)
            forwarder_set_behind(f, p, true, now_ns);
    }
    forwarder_send_status(f, now_ns);
}

/* ---- what comes from others ---- */

void forwarder_settle(struct forwarder_peer *p, uint64_t settled)
{
    p->settled_there = KAP_MAX(p->settled_there, settled);
}

static enum kap_forward_answer take(struct kap_forwarder *f, struct forwarder_peer *p,
                                    const struct kap_forward_head *head, bool *fresh, int64_t now_ns)
{
    if (p->behind && head->step <= p->step)
        return KAP_FORWARD_STALE;
    if (f->state == LEAVING)
        return KAP_FORWARD_REFUSED;
    if (head->behind && forwarder_report_behind(f, p, head->your_step, now_ns))
        return KAP_FORWARD_RESEND;
    if (f->state == FALLEN)
        return KAP_FORWARD_RESEND;
    bool missed;
    if (p->in.origin != head->origin)
        p->came = p->lost = p->settled_there = 0;
    forwarder_settle(p, head->settled);
    const enum kap_forward_verdict v = kap_forward_in_take(&p->in, head->origin, head->number, head->oldest, &missed);
    f->stats.gaps += missed;
    f->stats.repeated += v == KAP_FORWARD_REPEAT;
    *fresh = v == KAP_FORWARD_NEW && !head->empty;
    if (v == KAP_FORWARD_NEW)
        p->came = head->serial;
    return v == KAP_FORWARD_EARLY ? KAP_FORWARD_RESEND : KAP_FORWARD_TAKEN;
}

enum kap_forward_answer kap_forwarder_take(struct kap_forwarder *f, struct kap_str from,
                                           const struct kap_forward_head *head, void *body, bool *fresh, int64_t now_ns)
{
    const int place = kap_forwarder_place(f, from);
    enum kap_forward_answer how = KAP_FORWARD_REFUSED;
    *fresh = false;
    forwarder_time(f, now_ns);
    if (place >= 0) {
        struct forwarder_peer *p = &f->peers[place];
        forwarder_sign(f, p);
        how = take(f, p, head, fresh, now_ns);
    }
    f->io.drop(f->io.ctx, body);
    forwarder_send_status(f, now_ns);
    return how;
}

/* ---- members, and time ---- */

int kap_forwarder_place(const struct kap_forwarder *f, struct kap_str member)
{
    for (int i = 0; i < f->nfellows; i++)
        if (f->peers[i].listed && kap_str_is(member, f->peers[i].id))
            return i;
    return -1;
}

kap_forward_set kap_forwarder_unreached(const struct kap_forwarder *f)
{
    kap_forward_set set = 0;
    for (int i = 0; i < f->nfellows; i++)
        if (f->peers[i].listed && !f->peers[i].linked)
            set |= forwarder_bit(f, &f->peers[i]);
    return set;
}

kap_forward_set kap_forwarder_behind(const struct kap_forwarder *f)
{
    kap_forward_set set = 0;
    for (int i = 0; i < f->nfellows; i++)
        if (f->peers[i].listed && f->peers[i].behind)
            set |= forwarder_bit(f, &f->peers[i]);
    return set;
}

void kap_forwarder_set_idle(struct kap_forwarder *f, bool is_idle)
{
    f->is_idle = is_idle;
}

bool kap_forwarder_has_clients(const struct kap_forwarder *f)
{
    const struct own *w = f->first;
    while (w && !w->client)
        w = w->next;
    return w != NULL;
}

/* This member was removed: no other member accepts the writes that its clients wait for. */
static void refuse_all(struct kap_forwarder *f, int64_t now_ns)
{
    for (struct own *w = f->first; w; w = w->next)
        forwarder_answer(f, w, false, now_ns);
}

static void forget_peer(struct kap_forwarder *f, struct forwarder_peer *p, int64_t now_ns)
{
    p->listed = p->linked = false;
    for (struct own *w = f->first; w; w = w->next)
        w->waits &= ~forwarder_bit(f, p);
    while (p->first)
        pop(f, p);
    p->out = (struct kap_forward_out){ 0 };
    forwarder_answer_ready(f, now_ns);
}

static struct forwarder_peer *new_peer(struct kap_forwarder *f, struct kap_str id)
{
    int place = 0;
    while (place < f->nfellows && f->peers[place].listed)
        place++;
    if (place == KAP_MEMBERS_MAX)
        return NULL;
    f->nfellows = KAP_MAX(f->nfellows, place + 1);
    struct forwarder_peer *p = &f->peers[place];
    *p = (struct forwarder_peer){ .listed = true, .trip_ns = INT64_MAX };
    memcpy(p->id, id.p, KAP_MIN(id.n, (size_t)KAP_UUID_LEN));
    return p;
}

static void set_linked(struct kap_forwarder *f, struct forwarder_peer *p, bool linked, int64_t now_ns)
{
    p->linked = linked;
    if (linked)
        forwarder_sign(f, p);
    p->failed = p->asked = p->cut_off = false;
    p->heard = p->agreed = 0;
    p->wait_ns = now_ns;
    p->trip_ns = INT64_MAX;
    p->sign_ns = 0;
    kap_forward_out_link(&p->out, linked);
    if (linked)
        send_more(f, p, now_ns);
}

void kap_forwarder_members(struct kap_forwarder *f, const struct kap_member_life *members, size_t n, int64_t now_ns)
{
    bool still[KAP_MEMBERS_MAX] = { false };
    forwarder_time(f, now_ns);
    for (size_t i = 0; i < n; i++) {
        const int place = kap_forwarder_place(f, members[i].id);
        struct forwarder_peer *p = place < 0 ? new_peer(f, members[i].id) : &f->peers[place];
        if (!p)
            continue;
        still[p - f->peers] = true;
        if (members[i].silent && p->linked && !members[i].linked)
            p->lost_ns = now_ns;
        p->silent = members[i].silent && !members[i].linked;
        if (p->linked != members[i].linked)
            set_linked(f, p, members[i].linked, now_ns);
    }
    if (n == 0 && f->state == LEAVING)
        refuse_all(f, now_ns);
    for (int i = 0; i < f->nfellows; i++)
        if (f->peers[i].listed && !still[i])
            forget_peer(f, &f->peers[i], now_ns);
    forwarder_see_to_steps(f, now_ns);
    forwarder_send_status(f, now_ns);
}

bool kap_forwarder_tick(struct kap_forwarder *f, int64_t now_ns)
{
    forwarder_time(f, now_ns);
    forget_settled(f, now_ns);
    drop_some(f, now_ns);
    bool busy = f->first || f->state != IN_STEP;
    for (int i = 0; i < f->nfellows; i++) {
        struct forwarder_peer *p = &f->peers[i];
        send_more(f, p, now_ns);
        busy = busy || p->first;
    }
    forwarder_see_to_steps(f, now_ns);
    forwarder_send_status(f, now_ns);
    return busy;
}

/* ---- life ---- */

struct kap_forwarder *kap_forwarder_new(const char *self, uint64_t origin, const struct kap_forwarder_io *io,
                                        int64_t now_ns)
{
    struct kap_forwarder *f = KAP_NEW(struct kap_forwarder);
    f->io = *io;
    f->origin = origin;
    f->step = f->version = 1;
    f->end = &f->first;
    f->state = JOINING;
    f->since_ns = f->ticked_ns = now_ns;
    memcpy(f->id, self, KAP_UUID_LEN);
    return f;
}

void kap_forwarder_free(struct kap_forwarder *f)
{
    if (!f)
        return;
    for (int i = 0; i < f->nfellows; i++) {
        struct forwarder_peer *p = &f->peers[i];
        while (p->first)
            pop(f, p);
    }
    while (f->first) {
        struct own *w = f->first;
        f->first = w->next;
        forwarder_answer(f, w, false, 0);
        unref(f, w);
    }
    kap_free(f);
}

struct kap_forwarder_stats kap_forwarder_stats(const struct kap_forwarder *f)
{
    return f->stats;
}
