/* Keeps copies of the events that this member has retracted after a partition (retraction.c), until the winner has the
 * points from which it can raise them again.
 *
 * The member may be left alone before that. Its tasks then continue with their own state, which is already past these
 * points, so nobody would raise the events. The member therefore accepts the copies into its log, as if the partition
 * had not ended. It can retract them again when it next joins a view.
 *
 * internal/join.h describes the exported functions. */
#include "protocol/replicated_log/impl.h"

#include <assert.h>

/* Each copy consists of the event, its kind, and then the remaining handlers of a pending event or the note of a
 * proposal. */
enum copy_kind { COPY_OF_PENDING_EVENT, COPY_OF_PROPOSAL };

void retracted_events_keep_pending(struct kap_replog *replog, const struct pending_event *e)
{
    if (e->ev.is_repetition)
        return;
    put_event(&replog->retracted_events, &e->ev, &e->report);
    put_number(&replog->retracted_events, COPY_OF_PENDING_EVENT);
    put_remaining_handlers(&replog->retracted_events, e);
}

void retracted_events_keep_proposal(struct kap_replog *replog, const struct proposal *p)
{
    KAP_AUTO_BUF struct kap_buf encoded = { 0 };
    struct kap_replog_event ev = p->ev;
    replog->io.encode(replog->io.ctx, &ev, &encoded);
    ev.encoded = kap_buf_str(&encoded);
    put_event(&replog->retracted_events, &ev, &p->report);
    put_number(&replog->retracted_events, COPY_OF_PROPOSAL);
    put_text(&replog->retracted_events, ev.note);
}

/* Reads one copy, and accepts it unless the log has the same event or a later one. */
static void restore_event(struct kap_replog *replog, struct reader *r)
{
    struct kap_replog_event ev;
    struct event_report report;
    KAP_AUTO_FREE const char **handlers = NULL;
    size_t nhandlers = 0;
    get_event(r, &ev, &report);
    if (get_number(r) == COPY_OF_PENDING_EVENT)
        handlers = get_handlers(replog, r, &nhandlers);
    else
        ev.note = get_text(r);
    assert(!r->bad);
    struct source *s = source_get(replog, ev.source);
    if (source_is_event_old(replog, s, &ev, &report) ||
        (replog->io.is_superseded && replog->io.is_superseded(replog->io.ctx, &ev, true)))
        return;
    if (handlers)
        lead_accept_for(replog, s, &ev, &report, handlers, nhandlers);
    else
        lead_accept(replog, s, &ev, &report, 0, 0);
}

void retracted_events_restore(struct kap_replog *replog)
{
    assert(replog->view.role == ROLE_LEADER);
    struct reader r = { .in = kap_buf_str(&replog->retracted_events) };
    while (r.in.n)
        restore_event(replog, &r);
    retracted_events_discard(replog);
}

void retracted_events_discard(struct kap_replog *replog)
{
    kap_buf_done(&replog->retracted_events);
}

/* Returns whether the view has committed all points that this member had to resubmit. */
static bool has_winner_all_points(const struct kap_replog *replog)
{
    if (replog->view.role == ROLE_OUTSIDE || replog->retraction.is_active)
        return false;
    for (const struct kap_replog_write *w = replog->input.first; w; w = w->next)
        if (w->is_resubmitted)
            return false;
    return true;
}

void retracted_events_tick(struct kap_replog *replog)
{
    if (replog->retracted_events.n && has_winner_all_points(replog))
        retracted_events_discard(replog);
}
