/* Events of this member's replicas that are not accepted yet. Either the log shows that they are old, or they are
 * offered to the leader. */
#include "protocol/delivery/impl.h"

void proposal_free(struct kap_delivery *d, struct proposal *p)
{
    struct source *s = p->source;
    if (s->first == p) {
        if ((s->first = p->next)) {
            s->first->last = p->last;
            s->first->waits = p->waits;
        }
    } else {
        struct proposal *before = s->first;
        while (before->next != p)
            before = before->next;
        before->next = p->next;
        if (!p->next)
            s->first->last = before;
    }
    *(p->older ? &p->older->newer : &d->proposals.first) = p->newer;
    *(p->newer ? &p->newer->older : &d->proposals.last) = p->older;
    if (p->ev.form)
        d->io.release(d->io.ctx, p->ev.form);
    d->stats.proposals--;
    kap_spares_give(&d->proposals.spares, p, sizeof *p);
}

static bool is_alone(const struct kap_delivery *d)
{
    return d->nlisted == 0;
}

static bool is_primary(const struct kap_delivery *d, const struct source *s)
{
    return primary_of(d, s) == d->replica || (is_alone(d) && d->view.role == LEADS);
}

/* `counts` is the latest accepted event: marks the proposals before it. */
static void mark_earlier(struct source *s, const struct proposal *counts)
{
    for (struct proposal *p = s->first; p != counts; p = p->next)
        p->is_before = true;
}

/* This member's replica raised it after the latest accepted event. */
static bool goes_on(const struct source *s, const struct proposal *p)
{
    return s->record.reached && !p->is_before;
}

/* Has it waited long enough for the primary? */
static bool is_due(const struct kap_delivery *d, const struct source *s, const struct proposal *p)
{
    const bool lives = view_has_replica(d, primary_of(d, s));
    if (p->report.derived && d->view.role == FOLLOWS)
        return false;
    if (d->view.leaving)
        return true;
    if (transfer_is_ahead(d) || (lives && goes_on(s, p) && record_has(&s->record, &p->report)))
        return false; /* data times went backwards: for the leader it is old as long as the primary runs */
    const int64_t wait_ns = has_rule(d, KAP_DELIVERY_WAIT_FOR_PRIMARY)
                                ? record_wait_ns(&s->record, lives, d->config.delay_ns)
                                : 0;
    /* A primary that keeps raising earlier events is only behind. Offers would give its member even more work. */
    if (d->now - d->proposals.taken_at < wait_ns && d->proposals.taken_since < p->since + wait_ns)
        return false;
    return d->now - p->since >= KAP_MAX(wait_ns, d->view.role == LEADS ? 0 : OFFER_AFTER_NS);
}

static void offer(struct kap_delivery *d, struct proposal *p)
{
    struct peer *leader = view_leader(d);
    if (!leader)
        return;
    p->serial = ++d->proposals.serial;
    kap_buf_reset(&d->blob);
    d->io.encode(d->io.ctx, &p->ev, &d->blob);
    struct kap_delivery_event ev = p->ev;
    ev.blob = kap_buf_str(&d->blob);
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_number(&b, p->serial);
    put_event(&b, &ev, &p->report);
    put_number(&b, d->view.number);
    put_number(&b, goes_on(p->source, p) ? p->source->record.latest : 0);
    put_text(&b, ev.note);
    link_part(leader, PART_OFFER, kap_buf_str(&b));
    d->stats.offered++;
}

static void accept(struct kap_delivery *d, struct proposal *p)
{
    struct kap_delivery_event ev = p->ev;
    const struct report report = p->report;
    struct source *s = p->source;
    p->ev.form = NULL;
    proposal_free(d, p);
    lead_accept(d, s, &ev, &report, d->replica, 0, 0);
}

/* While an earlier event is undecided, only the position shows whether this one is old. A member that leaves
 * cannot wait for the events of others, and decides with what it knows. */
static bool is_old(const struct kap_delivery *d, const struct source *s, const struct proposal *p)
{
    if (!has_rule(d, KAP_DELIVERY_POSITION) || goes_on(s, p))
        return false;
    const bool knows_all = p == s->first && (!transfer_is_ahead(d) || d->view.leaving);
    return knows_all ? source_knows(d, s, &p->ev, &p->report) : record_has(&s->record, &p->report);
}

/* A follower offers events that may be new: the leader decides. */
static bool corrects(const struct kap_delivery *d, const struct source *s, const struct proposal *p)
{
    if (lead_corrects(d, s, &p->report))
        return true;
    return d->view.role != LEADS &&
           (record_may_be_ahead(&s->record, &p->report) || (p != s->first && s->first->report.corrects));
}

/* False: it waits, and so do the later ones of its source. */
static bool settle(struct kap_delivery *d, struct proposal *p)
{
    struct source *s = p->source;
    p->report.corrects = corrects(d, s, p);
    if (d->view.role == LEADS && goes_on(s, p) && !transfer_is_ahead(d) && !view_has_replica(d, primary_of(d, s)))
        s->record.primary = replica_number(d, d->replica);
    if (!is_primary(d, s) && is_old(d, s, p)) {
        if (record_is_latest(&s->record, &p->report)) {
            mark_earlier(s, p);
            s->record.reached = true;
            if (d->view.role == LEADS && !transfer_is_ahead(d))
                s->record.primary = replica_number(d, d->replica);
        }
        d->stats.old++;
        proposal_free(d, p);
        return true;
    }
    if (d->view.role != LEADS && (p->serial || !view_leader(d)))
        return true;
    if (!is_primary(d, s) && !is_due(d, s, p))
        return false;
    if (d->view.role == LEADS)
        accept(d, p);
    else
        offer(d, p);
    return true;
}

void proposals_settle(struct kap_delivery *d, struct source *s)
{
    for (struct proposal *p = s->first, *next; p; p = next) {
        next = p->next;
        if (!settle(d, p))
            return;
    }
}

static bool is_earlier(const struct proposal *p, const struct report *report)
{
    return p && place_is_before(p->report.at, report->at);
}

/* The leader is about to accept an event of a replica that is not the primary. Earlier events of its own replica would
 * then count as old. The last of them may be the same event, with another data time, unless its level differs. */
void proposals_accept_earlier(struct kap_delivery *d, struct source *s, const struct report *report)
{
    for (struct proposal *p; (p = s->first) && primary_of(d, s) == d->replica && is_earlier(p, report);) {
        if (is_old(d, s, p) || (!is_earlier(p->next, report) && p->report.level == report->level))
            return;
        accept(d, p);
    }
}

void proposal_new(struct kap_delivery *d, struct source *s, const struct kap_delivery_event *ev,
                  const struct report *report)
{
    if (!s->first && d->view.role == LEADS && is_primary(d, s)) { /* the usual case: it is accepted without waiting */
        struct kap_delivery_event accepted = *ev;
        lead_accept(d, s, &accepted, report, d->replica, 0, 0);
        return;
    }
    struct proposal *p = kap_spares_take(&d->proposals.spares, sizeof *p);
    *p = (struct proposal){ .source = s,
                            .ev = *ev,
                            .report = *report,
                            .since = d->now,
                            .number = ++d->proposals.number,
                            .older = d->proposals.last };
    p->ev.key = event_key(ev);
    if (s->first)
        s->first->last->next = p;
    else
        s->first = p;
    s->first->last = p;
    *(d->proposals.last ? &d->proposals.last->newer : &d->proposals.first) = p;
    d->proposals.last = p;
    d->stats.proposals++;
    proposals_settle(d, s);
}

void proposals_hurry(struct kap_delivery *d)
{
    d->proposals.due_at = d->now;
}

void proposals_again(struct kap_delivery *d)
{
    for (struct proposal *p = d->proposals.first; p; p = p->newer)
        p->serial = 0;
    proposals_hurry(d);
    proposals_tick(d);
}

void proposals_tick(struct kap_delivery *d)
{
    if (d->now < d->proposals.due_at || !d->proposals.first)
        return;
    d->proposals.due_at = d->now + OFFER_AFTER_NS;
    /* In the order in which they were raised: several sources may share an event ID. */
    d->proposals.pass++;
    for (struct proposal *p = d->proposals.first, *next; p; p = next) {
        struct source *s = p->source;
        next = p->newer;
        if (s->first->waits != d->proposals.pass && !settle(d, p))
            s->first->waits = d->proposals.pass;
    }
}

int64_t proposals_deadline(const struct kap_delivery *d)
{
    return d->proposals.first ? KAP_MAX(d->proposals.due_at, d->proposals.first->since + OFFER_AFTER_NS) : INT64_MAX;
}

void proposals_answered(struct kap_delivery *d, const struct source *s, uint64_t serial)
{
    for (struct proposal *p = s->first; p; p = p->next)
        if (p->serial == serial) {
            proposal_free(d, p);
            return;
        }
}

void proposals_compare(struct source *s)
{
    s->record.reached = record_is_reached(&s->record, &s->own);
    if (s->record.reached)
        mark_earlier(s, NULL);
}

bool proposals_take(struct kap_delivery *d, struct source *s, const struct report *report, void **form)
{
    struct proposal *p = s->first;
    while (p && (p->report.at.time_ns != report->at.time_ns || p->report.at.n != report->at.n ||
                 p->report.level != report->level))
        p = p->next;
    if (!p)
        return false;
    mark_earlier(s, p);
    if (!p->serial) {
        d->proposals.taken_at = d->now;
        d->proposals.taken_since = p->since;
    }
    *form = KAP_STEAL(p->ev.form);
    proposal_free(d, p);
    return true;
}
