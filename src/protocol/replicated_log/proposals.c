/* Proposals: alert events that a replica on this member has raised, and that the leader has not accepted into the
 * replicated log.
 *
 * The replicas on other members raise the same events, so a follower waits a moment. Usually the log then gets the
 * event from another replica, and the proposal is dropped. Otherwise the follower *offers* it to the leader. The leader
 * accepts its own events at once. Each proposal is in two lists in the order of raising: that of its *source* (one
 * series with one event ID, see output_id.h) and that of all proposals. A proposal is *old* if the log already has its
 * event or a later one. It is *retracted* if the winning side of a partition computes it again (retraction.c).
 *
 * internal/events.h describes the exported functions. proposal_new() takes in an event. proposals_resolve() and
 * proposals_tick() drop, accept or offer the waiting proposals, and proposals_take() removes the one that has appeared
 * in the log. */
#include "protocol/replicated_log/impl.h"

/* Wait before an offer if the leader's own replica supplied the source's previous event. That replica probably only
 * lags. */
#define LEADER_LAGS_NS (300 * KAP_MS)

/* Whose replica supplied the latest accepted event of a source: another follower's, the leader's or ours. */
enum reporter { BY_ANOTHER, BY_LEADER, BY_THIS_MEMBER };

void proposal_free(struct kap_replog *d, struct proposal *p)
{
    struct source *s = p->source;
    if (s->first == p) {
        if ((s->first = p->next))
            s->first->last = p->last;
    } else {
        struct proposal *before = s->first;
        while (before->next != p)
            before = before->next;
        before->next = p->next;
        if (!p->next)
            s->first->last = before;
    }
    if (d->proposals.unsent == p)
        d->proposals.unsent = p->newer;
    *(p->older ? &p->older->newer : &d->proposals.first) = p->newer;
    *(p->newer ? &p->newer->older : &d->proposals.last) = p->older;
    if (p->ev.decoded)
        d->io.release(d->io.ctx, p->ev.decoded);
    d->stats.proposals--;
    kap_free_list_give(&d->proposals.free_list, p, sizeof *p);
}

/* Returns whether it is time to offer a proposal. The replica that supplied the source's previous event is likely to
 * supply this one too, so the wait depends on which that was. Waiting only saves messages, and is not needed for
 * correctness. */
static bool is_offer_due(const struct kap_replog *d, const struct proposal *p)
{
    const enum reporter reporter = p->source->counter.reporter;
    if (p->report.is_derived)
        return false;
    if (d->view.is_leaving || reporter == BY_THIS_MEMBER)
        return true;
    const int64_t wait_ns = KAP_MIN(reporter == BY_LEADER ? LEADER_LAGS_NS : OFFER_AFTER_NS, d->config.delay_ns);
    /* Another replica that keeps supplying earlier events is only lagging. Offers would give its member even more
     * work. */
    if (d->now - d->proposals.matched_at < wait_ns && d->proposals.matched_submitted_at < p->submitted_at + wait_ns)
        return false;
    return d->now - p->submitted_at >= wait_ns;
}

static void send_offer(struct kap_replog *d, struct proposal *p)
{
    p->serial = ++d->proposals.serial;
    kap_buf_reset(&d->scratch);
    d->io.encode(d->io.ctx, &p->ev, &d->scratch);
    struct kap_replog_event ev = p->ev;
    ev.encoded = kap_buf_str(&d->scratch);
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_number(&b, p->serial);
    put_event(&b, &ev, &p->report);
    put_number(&b, d->view.number);
    put_text(&b, ev.note);
    link_add_part(view_leader(d), PART_OFFER, kap_buf_str(&b));
    d->stats.offered++;
}

/* Offers the unsent proposals up to `last`, or all if it is NULL. They go in the order in which they were raised,
 * because several sources may share an event ID. Derived events are skipped, as the leader makes them itself. */
static void offer_through(struct kap_replog *d, const struct proposal *last)
{
    for (struct proposal *p; (p = d->proposals.unsent) && view_leader(d);) {
        d->proposals.unsent = p->newer;
        if (!p->report.is_derived)
            send_offer(d, p);
        if (p == last)
            return;
    }
}

static void accept_proposal(struct kap_replog *d, struct proposal *p)
{
    struct kap_replog_event ev = p->ev;
    const struct event_report report = p->report;
    struct source *s = p->source;
    p->ev.decoded = NULL;
    proposal_free(d, p);
    lead_accept(d, s, &ev, &report, 0, 0);
}

/* Returns whether the log already has the event or a later one. The level counts only for a source's first proposal:
 * while an earlier event is undecided, only the output ID can show that. */
static bool is_old(const struct kap_replog *d, const struct proposal *p)
{
    const struct source *s = p->source;
    return p == s->first ? source_is_event_old(d, s, &p->ev, &p->report) : record_has_event(&s->record, &p->report);
}

/* Drops a proposal that is old or retracted, accepts it if this member leads, or offers it if it is due. Returns true
 * if the proposal was freed, and false if it stays. */
static bool resolve_proposal(struct kap_replog *d, struct proposal *p)
{
    const bool is_known = is_old(d, p);
    if (is_known || retraction_covers_proposal(d, &p->ev)) {
        if (!is_known)
            retracted_events_keep_proposal(d, p);
        d->stats.old++;
        proposal_free(d, p);
    } else if (d->view.role == ROLE_LEADER) {
        accept_proposal(d, p);
    } else {
        if (!p->serial && is_offer_due(d, p))
            offer_through(d, p);
        return false;
    }
    return true;
}

void proposals_resolve(struct kap_replog *d, struct source *s)
{
    while (s->first && resolve_proposal(d, s->first))
        continue;
}

void proposal_new(struct kap_replog *d, struct source *s, const struct kap_replog_event *ev,
                  const struct event_report *report)
{
    if (!s->first && d->view.role == ROLE_LEADER && !source_is_event_old(d, s, ev, report)) {
        struct kap_replog_event accepted = *ev;
        lead_accept(d, s, &accepted, report, 0, 0);
        return;
    }
    struct proposal *p = kap_free_list_take(&d->proposals.free_list, sizeof *p);
    *p = (struct proposal){
        .source = s, .ev = *ev, .report = *report, .submitted_at = d->now, .older = d->proposals.last
    };
    p->ev.key = event_key(ev);
    if (s->first)
        s->first->last->next = p;
    else
        s->first = p;
    s->first->last = p;
    *(d->proposals.last ? &d->proposals.last->newer : &d->proposals.first) = p;
    d->proposals.last = p;
    if (!d->proposals.unsent)
        d->proposals.unsent = p;
    d->stats.proposals++;
    (void)resolve_proposal(d, p);
}

void proposals_flush(struct kap_replog *d)
{
    d->proposals.check_at = d->now;
    proposals_tick(d);
    offer_through(d, NULL);
}

void proposals_offer_again(struct kap_replog *d)
{
    for (struct proposal *p = d->proposals.first; p; p = p->newer)
        p->serial = 0;
    d->proposals.unsent = d->proposals.first;
    proposals_flush(d);
}

void proposals_tick(struct kap_replog *d)
{
    if (d->now < d->proposals.check_at || !d->proposals.first)
        return;
    d->proposals.check_at = d->now + OFFER_AFTER_NS;
    for (struct proposal *p = d->proposals.first, *next; p; p = next) {
        next = p->newer;
        (void)resolve_proposal(d, p);
    }
}

int64_t proposals_deadline(const struct kap_replog *d)
{
    return d->proposals.first ? KAP_MAX(d->proposals.check_at, d->proposals.first->submitted_at + OFFER_AFTER_NS)
                              : INT64_MAX;
}

void proposals_remove_offered(struct kap_replog *d, const struct source *s, uint64_t serial)
{
    for (struct proposal *p = s->first; p; p = p->next)
        if (p->serial == serial) {
            proposal_free(d, p);
            return;
        }
}

static bool is_same_event(const struct event_report *a, const struct event_report *b)
{
    return a->output_id.time_ns == b->output_id.time_ns && a->output_id.n == b->output_id.n &&
           a->message_ns == b->message_ns && a->level == b->level;
}

void *proposals_take(struct kap_replog *d, struct source *s, const struct event_report *report, uint64_t from)
{
    struct proposal *p = s->first;
    s->counter.reporter = !from ? BY_LEADER : from == d->process ? BY_THIS_MEMBER : BY_ANOTHER;
    while (p && !is_same_event(&p->report, report))
        p = p->next;
    if (!p)
        return NULL;
    if (!p->serial) {
        d->proposals.matched_at = d->now;
        d->proposals.matched_submitted_at = p->submitted_at;
    }
    void *decoded = KAP_STEAL(p->ev.decoded);
    proposal_free(d, p);
    return decoded;
}
