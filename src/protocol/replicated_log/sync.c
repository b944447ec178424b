/* Sends a member the changes that it lacks, in parts, as the link has room. The other members continue meanwhile.
 *
 * The leader sends pending events, then the log entries since the sync began, which are followed by new ones as
 * they are written. Between them it sends records, states and responses as they are at that moment. They are never older than
 * the entries before them, so the member has everything after the last part. */
#include "protocol/replicated_log/impl.h"

enum { PLACES = 4096 }; /* positions of a table that are examined for one part */

static size_t waiting(const struct pending *e)
{
    size_t n = 0;
    for (size_t i = 0; i < e->ntargets; i++)
        n += e->targets[i].state != DONE && !e->targets[i].ended;
    return n;
}

static void send_event(struct peer *to, const struct pending *e)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_number(&b, e->index);
    put_event(&b, &e->ev, &e->report);
    put_number(&b, waiting(e));
    for (size_t i = 0; i < e->ntargets; i++)
        if (e->targets[i].state != DONE && !e->targets[i].ended)
            put_text(&b, kap_str(e->targets[i].handler));
    link_part(to, PART_EVENT, kap_buf_str(&b));
}

static void send_record(struct peer *to, const struct source *s)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_record(&b, s);
    link_part(to, PART_RECORD, kap_buf_str(&b));
}

/* The log entry after which both sides had separate views. Deliveries before it were made under a lease, so they
 * arrived before all later ones of other members. */
uint64_t sync_apart_from(const struct kap_replog *d, uint64_t since)
{
    for (size_t i = 0; i < d->log.nterms; i++)
        if (d->log.terms[i].from > since)
            return d->log.terms[i].from;
    return UINT64_MAX;
}

static void send_state(struct kap_replog *d, struct peer *to, const struct chain *c)
{
    const uint64_t since = to->sync.since, apart = sync_apart_from(d, since);
    /* Deliveries before a restart are not known: any event of this ID may have been delivered. */
    const bool was_delivered = (c->delivered >= apart && !c->delivered_before) ||
                               (c->delivered_late && !to->sync.admits) ||
                               (d->log.restarted && c->index >= apart && c->index <= d->log.last);
    const bool has_result = to->sync.admits && d->io.ended && c->delivered > since; /* which is part of the state */
    if (c->index <= since && !was_delivered && !has_result && since > 0)
        return;
    kap_buf_reset(&d->blob);
    /* The leader also sends the deletion of a state, as an empty one. */
    if (!d->io.state_get(d->io.ctx, chain_topic(c), chain_id(c), &d->blob) && !(to->sync.admits && c->index > since))
        return;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_text(&b, chain_topic(c));
    put_text(&b, chain_id(c));
    put_latest(&b, chain_latest(c));
    put_text(&b, kap_buf_str(&d->blob));
    put_number(&b, was_delivered);
    put_number(&b, c->delivered_key);
    put_number(&b, c->index);
    put_number(&b, c->held_back);
    link_part(to, PART_STATE, kap_buf_str(&b));
}

static void send_retraction(struct peer *to, const struct chain *c)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_text(&b, chain_topic(c));
    put_text(&b, chain_id(c));
    link_part(to, PART_RETRACTED, kap_buf_str(&b));
}

/* ---- one item after the other ---- */

static void next_step(struct sync *g)
{
    g->step++;
    g->place = g->rebuilt = 0;
}

/* For events that both sides know, the joining member sends only the keys. If some handlers have received the event
 * there, it sends the others' names too. */
static void next_event(struct kap_replog *d, struct peer *p)
{
    struct sync *g = &p->sync;
    const struct pending *e = g->event;
    if (!e || e->index > g->upto) {
        if (g->admits)
            log_send_after(d, p, PART_LOG_ENTRY, g->upto);
        next_step(g);
        return;
    }
    g->event = e->next;
    if (!g->admits && e->index <= g->since && waiting(e) == e->ntargets)
        link_part(p, PART_PENDING, key_text(&e->ev.key));
    else if (!retraction_covers_event(d, e))
        send_event(p, e);
}

/* NULL: there are no more. A table that was rebuilt has its items at other positions, and is read again. */
static const void *next_item(const struct kap_table *t, struct sync *g)
{
    if (g->rebuilt != t->rebuilt) {
        g->rebuilt = t->rebuilt;
        g->place = 0;
    }
    const void *item = kap_table_next(t, &g->place);
    if (!item)
        next_step(g);
    return item;
}

static void next_record(struct kap_replog *d, struct peer *p)
{
    struct sync *g = &p->sync;
    const uint64_t since = g->admits ? 0 : g->since; /* a restarted member has none */
    const struct source *s = next_item(&d->sources.by_key, g);
    if (s && s->record.known && (since == 0 || record_index(&s->record, d->log.last) > since) &&
        !retraction_covers_record(d, &s->record))
        send_record(p, s);
}

static void next_state(struct kap_replog *d, struct peer *p)
{
    const struct chain *c = next_item(&d->pending.chains, &p->sync);
    if (c && retraction_covers_state(d, c))
        send_retraction(p, c);
    else if (c)
        send_state(d, p, c);
}

/* Either side may lead later, and would repeat a request whose response it lacks. A query may be repeated, so rows are not sent. */
static void next_response(struct kap_replog *d, struct peer *p)
{
    const struct response *r = next_item(&d->responses.by_key, &p->sync);
    if (r && r->step == LOGGED && r->size == 0)
        calls_send_response(p, r);
}

static void send_collected(void *to, struct kap_str item)
{
    link_part(to, PART_COLLECTED, item);
}

static void end(struct kap_replog *d, struct peer *p)
{
    p->sync.step = SYNC_NONE;
    if (p->sync.admits) {
        if (d->io.each_collected) /* at once: the next log entry changes them */
            d->io.each_collected(d->io.ctx, send_collected, p);
        join_admit(d, p);
        return;
    }
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_number(&b, p->sync.since);
    put_number(&b, d->join.round);
    link_part(p, PART_CHANGES_SENT, kap_buf_str(&b));
}

static void send_next(struct kap_replog *d, struct peer *p)
{
    switch (p->sync.step) {
    case SYNC_NONE: break;
    case SYNC_EVENTS: next_event(d, p); break;
    case SYNC_RECORDS: next_record(d, p); break;
    case SYNC_STATES: next_state(d, p); break;
    case SYNC_RESPONSES: next_response(d, p); break;
    case SYNC_END: end(d, p); break;
    }
}

/* ---- in parts ---- */

void sync_begin(struct kap_replog *d, struct peer *to, uint64_t since)
{
    /* The disk of a member that was killed may have events after the last stored position of its log. */
    to->sync = (struct sync){ .step = SYNC_EVENTS,
                              .admits = d->view.role == LEADS,
                              .since = since,
                              .upto = d->view.role == LEADS ? d->log.last : UINT64_MAX,
                              .event = d->pending.oldest };
}

void sync_cancel(struct peer *p)
{
    p->sync.step = SYNC_NONE;
}

static bool is_wanted(const struct kap_replog *d, const struct peer *p)
{
    if (!p->listed || kap_liveness_by_time(p->contact.heard_at, d->now) == KAP_SILENT)
        return false;
    if (p->sync.admits)
        return d->view.role == LEADS && !(d->view.leaving && d->view.n > 1);
    return d->view.role == OUTSIDE && d->join.asked == p->contact.process;
}

void sync_tick(struct kap_replog *d)
{
    for (size_t i = 0; i < d->npeers; i++) {
        struct peer *p = &d->peers[i];
        if (!p->sync.step)
            continue;
        if (!is_wanted(d, p)) {
            p->sync.step = SYNC_NONE;
            continue;
        }
        if (!p->sync.admits)
            join_note_progress(d); /* the other side has not received everything yet, so it cannot answer */
        const size_t enough = p->link.waits + PACKET_BYTES;
        for (int n = 0; n < PLACES && p->sync.step && link_has_room(p) && p->link.waits + p->link.out.n < enough; n++)
            send_next(d, p);
    }
}

int64_t sync_deadline(const struct kap_replog *d)
{
    for (size_t i = 0; i < d->npeers; i++)
        if (d->peers[i].sync.step && link_has_room(&d->peers[i]))
            return d->now;
    return INT64_MAX;
}

/* ---- what other files have to consider ---- */

bool sync_is_under_way(const struct kap_replog *d)
{
    for (size_t i = 0; i < d->npeers; i++)
        if (d->peers[i].sync.step)
            return true;
    return false;
}

bool sync_takes_log(const struct peer *p)
{
    return p->sync.admits && p->sync.step > SYNC_EVENTS;
}

uint64_t sync_needs_after(const struct kap_replog *d, uint64_t index)
{
    for (size_t i = 0; i < d->npeers; i++)
        if (d->peers[i].sync.admits && d->peers[i].sync.step == SYNC_EVENTS)
            index = KAP_MIN(index, d->peers[i].sync.upto);
    return index;
}

void sync_skip(struct kap_replog *d, const struct pending *e)
{
    for (struct peer *p = d->peers; p < d->peers + d->npeers; p++)
        if (p->sync.event == e)
            p->sync.event = e->next;
}
