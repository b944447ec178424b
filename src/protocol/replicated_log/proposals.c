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

void proposal_free(struct kap_replog *replog, struct proposal *p)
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
    if (replog->proposals.unsent == p)
        replog->proposals.unsent = p->newer;
    *(p->older ? &p->older->newer : &replog->proposals.first) = p->newer;
    *(p->newer ? &p->newer->older : &replog->proposals.last) = p->older;
    if (p->ev.decoded)
        replog->io.release(replog->io.ctx, p->ev.decoded);
    replog->stats.proposals--;
    kap_free_list_give(&replog->proposals.free_list, p, sizeof *p);
}

/* Returns whether it is time to offer a proposal. The replica that supplied the source's previous event is likely to
 * supply this one too, so the wait depends on which that was. Waiting only saves messages, and is not needed for
 * correctness. */
static bool is_offer_due(const struct kap_replog *replog, const struct proposal *p)
{
    const enum reporter reporter = p->source->counter.reporter;
    if (p->report.is_derived)
        return false;
    if (replog->view.is_leaving || reporter == BY_THIS_MEMBER)
        return true;
    const int64_t wait_ns = KAP_MIN(reporter == BY_LEADER ? LEADER_LAGS_NS : OFFER_AFTER_NS, replog->config.delay_ns);
    /* Another replica that keeps supplying earlier events is only lagging. Offers would give its member even more
     * work. */
    if (replog->now - replog->proposals.matched_at < wait_ns &&
        replog->proposals.matched_submitted_at < p->submitted_at + wait_ns)
        return false;
    return replog->now - p->submitted_at >= wait_ns;
}

static void send_offer(struct kap_replog *replog, struct proposal *p)
{
    p->serial = ++replog->proposals.serial;
    kap_buf_reset(&replog->scratch);
    replog->io.encode(replog->io.ctx, &p->ev, &replog->scratch);
    struct kap_replog_event ev = p->ev;
    ev.encoded = kap_buf_str(&replog->scratch);
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_number(&b, p->serial);
    put_event(&b, &ev, &p->report);
    put_number(&b, replog->view.number);
    put_text(&b, ev.note);
    link_add_part(view_leader(replog), PART_OFFER, kap_buf_str(&b));
    replog->stats.offered++;
}

/* Offers the unsent proposals up to `last`, or all if it is NULL. They go in the order in which they were raised,
 * because several sources may share an event ID. Derived events are skipped, as the leader makes them itself. */
static void offer_through(struct kap_replog *replog, const struct proposal *last)
{
    for (struct proposal *p; (p = replog->proposals.unsent) && view_leader(replog);) {
        replog->proposals.unsent = p->newer;
        if (!p->report.is_derived)
            send_offer(replog, p);
        if (p == last)
            return;
    }
}

static void accept_proposal(struct kap_replog *replog, struct proposal *p)
{
    struct kap_replog_event ev = p->ev;
    const struct event_report report = p->report;
    struct source *s = p->source;
    p->ev.decoded = NULL;
    proposal_free(replog, p);
    lead_accept(replog, s, &ev, &report, 0, 0);
}

/* Returns whether the log already has the event or a later one. The level counts only for a source's first proposal:
 * while an earlier event is undecided, only the output ID can show that. */
static bool is_old(const struct kap_replog *replog, const struct proposal *p)
{
    const struct source *s = p->source;
    return p == s->first ? source_is_event_old(replog, s, &p->ev, &p->report)
                         : record_has_event(&s->record, &p->report);
}

/* Drops a proposal that is old or retracted, accepts it if this member leads, or offers it if it is due. Returns true
 * if the proposal was freed, and false if it stays. */
static bool resolve_proposal(struct kap_replog *replog, struct proposal *p)
{
    const bool is_known = is_old(replog, p);
    if (is_known || retraction_covers_proposal(replog, &p->ev)) {
        if (!is_known)
            retracted_events_keep_proposal(replog, p);
        replog->stats.old++;
        proposal_free(replog, p);
    } else if (replog->view.role == ROLE_LEADER) {
        accept_proposal(replog, p);
    } else {
        if (!p->serial && is_offer_due(replog, p))
            offer_through(replog, p);
        return false;
    }
    return true;
}

void proposals_resolve(struct kap_replog *replog, struct source *s)
{
    while (s->first && resolve_proposal(replog, s->first))
        continue;
}

void proposal_new(struct kap_replog *replog, struct source *s, const struct kap_replog_event *ev,
                  const struct event_report *report)
{
    if (!s->first && replog->view.role == ROLE_LEADER && !source_is_event_old(replog, s, ev, report)) {
        struct kap_replog_event accepted = *ev;
        lead_accept(replog, s, &accepted, report, 0, 0);
        return;
    }
    struct proposal *p = kap_free_list_take(&replog->proposals.free_list, sizeof *p);
    *p = (struct proposal){
        .source = s, .ev = *ev, .report = *report, .submitted_at = replog->now, .older = replog->proposals.last
    };
    p->ev.key = event_key(ev);
    if (s->first)
        s->first->last->next = p;
    else
        s->first = p;
    s->first->last = p;
    *(replog->proposals.last ? &replog->proposals.last->newer : &replog->proposals.first) = p;
    replog->proposals.last = p;
    if (!replog->proposals.unsent)
        replog->proposals.unsent = p;
    replog->stats.proposals++;
    (void)resolve_proposal(replog, p);
}

void proposals_flush(struct kap_replog *replog)
{
    replog->proposals.check_at = replog->now;
    proposals_tick(replog);
    offer_through(replog, NULL);
}

void proposals_offer_again(struct kap_replog *replog)
{
    for (struct proposal *p = replog->proposals.first; p; p = p->newer)
        p->serial = 0;
    replog->proposals.unsent = replog->proposals.first;
    proposals_flush(replog);
}

void proposals_tick(struct kap_replog *replog)
{
    if (replog->now < replog->proposals.check_at || !replog->proposals.first)
        return;
    replog->proposals.check_at = replog->now + OFFER_AFTER_NS;
    for (struct proposal *p = replog->proposals.first, *next; p; p = next) {
        next = p->newer;
        (void)resolve_proposal(replog, p);
    }
}

int64_t proposals_deadline(const struct kap_replog *replog)
{
    return replog->proposals.first
               ? KAP_MAX(replog->proposals.check_at, replog->proposals.first->submitted_at + OFFER_AFTER_NS)
               : INT64_MAX;
}

void proposals_remove_offered(struct kap_replog *replog, const struct source *s, uint64_t serial)
{
    for (struct proposal *p = s->first; p; p = p->next)
        if (p->serial == serial) {
            proposal_free(replog, p);
            return;
        }
}

static bool is_same_event(const struct event_report *a, const struct event_report *b)
{
    return a->output_id.time_ns == b->output_id.time_ns && a->output_id.n == b->output_id.n &&
           a->message_ns == b->message_ns && a->level == b->level;
}

void *proposals_take(struct kap_replog *replog, struct source *s, const struct event_report *report, uint64_t from)
{
    struct proposal *p = s->first;
    s->counter.reporter = !from ? BY_LEADER : from == replog->process ? BY_THIS_MEMBER : BY_ANOTHER;
    while (p && !is_same_event(&p->report, report))
        p = p->next;
    if (!p)
        return NULL;
    if (!p->serial) {
        replog->proposals.matched_at = replog->now;
        replog->proposals.matched_submitted_at = p->submitted_at;
    }
    void *decoded = KAP_STEAL(p->ev.decoded);
    proposal_free(replog, p);
    return decoded;
}
