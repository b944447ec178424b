/* A member joins a view after a start, after it was cut off, or when its own view ends. The member and the leader
 * find the last log entry that they have in common. The member sends the leader its changes since then, and the
 * leader sends its own. */
#include "protocol/replicated_log/impl.h"

#define IN_FLIGHT_NS (3 * KAP_S) /* what a member has sent arrives within this time after its stop */

/* ---- the last log entry in common ---- */

static uint64_t end_of(const struct term *v, size_t n, size_t i, uint64_t last)
{
    return i + 1 < n ? v[i + 1].from - 1 : last;
}

static uint64_t in_common(const struct kap_replog *d, const struct term *v, size_t n, uint64_t last)
{
    for (size_t i = d->log.nterms; i-- > 0;)
        for (size_t k = n; k-- > 0;)
            if (d->log.terms[i].number == v[k].number && d->log.terms[i].leader == v[k].leader)
                return KAP_MIN(end_of(d->log.terms, d->log.nterms, i, d->log.last), end_of(v, n, k, last));
    return 0;
}

/* ---- items ---- */

void put_record(struct kap_buf *b, const struct source *s)
{
    const struct record *r = &s->record;
    put_key(b, s->key);
    put_signed(b, r->newest.time_ns);
    put_number(b, r->newest.n);
    put_signed(b, r->message_ns);
    put_signed(b, r->raised_ns);
    put_number(b, r->is_of_batch);
    put_number(b, r->is_loaded);
    put_signed(b, r->level);
    put_number(b, r->total);
}

struct source *get_record(struct kap_replog *d, struct reader *r, struct record *ret)
{
    const struct kap_replog_key key = get_key(r);
    *ret = (struct record){ .known = true };
    ret->newest.time_ns = get_signed(r);
    ret->newest.n = (uint32_t)get_number(r);
    ret->message_ns = get_signed(r);
    ret->raised_ns = get_signed(r);
    ret->is_of_batch = get_number(r) != 0;
    ret->is_loaded = get_number(r) != 0;
    ret->level = (int8_t)get_signed(r);
    ret->total = (uint32_t)get_number(r);
    return r->bad ? NULL : source_of(d, key);
}

/* ---- the joining member ----
 * A member that gets no answer in time asks again, so two answers may arrive. Both sides use only the latest
 * request; its number is in all messages that follow from it. */

/* For how long this member has delivered nothing, as it was down; 0: that is not known. */
static uint64_t down_ms(const struct kap_replog *d)
{
    const int64_t down_ns = kap_clock_wall(d->config.clock) - d->log.stopped_ns;
    return d->log.restarted && d->log.stopped_ns && down_ns > 0 ? (uint64_t)(down_ns / KAP_MS) : 0;
}

void join_ask(struct kap_replog *d, struct peer *leader)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_number(&b, d->log.last);
    put_terms(d, &b);
    put_number(&b, !d->log.restarted && !d->log.lacks_from);
    put_signed(&b, d->input.position_ns);
    put_number(&b, ++d->join.round);
    put_number(&b, d->log.restarted && d->config.persist_states);
    put_number(&b, down_ms(d));
    d->join.asked = leader->contact.process;
    d->join.asked_at = d->now;
    d->join.is_welcomed = false;
    sync_cancel(leader);
    link_part(leader, PART_JOIN, kap_buf_str(&b));
}

void join_cancel(struct kap_replog *d)
{
    d->join.asked = 0;
}

void join_note_progress(struct kap_replog *d)
{
    d->join.asked_at = d->now;
}

void join_on_send_changes(struct kap_replog *d, struct peer *from, struct reader *r)
{
    const uint64_t since = get_number(r);
    if (get_number(r) != d->join.round || r->bad || d->view.role != OUTSIDE || d->join.asked != from->contact.process)
        return;
    d->join.asked_at = d->now;
    /* A member may have been on a side of its own without knowing it, as it took silent members for ones without a view. */
    if (d->log.last > since && !d->log.restarted)
        input_note_apart(d);
    retraction_begin(d, from, since, get_signed(r));
    sync_begin(d, from, since);
}

/* Positions in our former log have no meaning in the log of the new leader. */
static void forget_places(struct kap_replog *d, uint64_t last)
{
    size_t i = 0;
    for (struct chain *c; (c = kap_table_next(&d->pending.chains, &i));) {
        c->delivered = 0;
        c->delivered_late = false;
        c->index = KAP_MIN(c->index, last);
    }
    i = 0;
    for (struct source *s; (s = kap_table_next(&d->sources.by_key, &i));) {
        if (retraction_covers_record(d, &s->record))
            source_set_record(s, &(struct record){ 0 }, 0);
        s->record.index = (uint32_t)KAP_MIN(record_index(&s->record, d->log.last), last);
    }
}

/* Events that were pending here are pending there, or were delivered. */
static void on_welcome(struct kap_replog *d, struct reader *r)
{
    struct term terms[TERMS_MAX];
    const uint64_t last = get_number(r);
    const size_t n = get_terms(r, terms);
    if (get_number(r) != d->join.round || r->bad)
        return;
    lead_keep_late(d);
    log_set_incomplete(d, true);
    if (d->config.persist_states)
        store_position(d); /* the disk must not show that the events are delivered */
    while (d->pending.oldest)
        pending_drop(d, d->pending.oldest);
    forget_places(d, last);
    log_restart_at(d, last); /* until all of it has arrived, nothing is known to be in common with others */
    memcpy(d->join.terms, terms, n * sizeof *terms);
    d->join.nterms = n;
    d->join.is_welcomed = true;
    d->join.asked_at = d->now;
}

bool join_may_follow(struct kap_replog *d, uint64_t number, const struct view_member *members, size_t n, uint64_t index)
{
    if (d->view.role != OUTSIDE || !d->join.is_welcomed)
        return true;
    for (size_t i = 0; i < n; i++) {
        if (members[i].process != d->process)
            continue;
        log_set_terms(d, d->join.terms, d->join.nterms, false);
        d->join.is_welcomed = false;
        return true;
    }
    terms_add(d->join.terms, &d->join.nterms, (struct term){ number, members[0].process, index });
    return false;
}

static void take_event(struct kap_replog *d, struct reader *r)
{
    struct kap_replog_event ev;
    struct report report;
    const uint64_t index = get_number(r);
    get_event(r, &ev, &report);
    const char *handlers[HANDLERS_MAX];
    const size_t n = get_handlers(d, r, handlers);
    if (!r->bad)
        pending_new(d, NULL, &ev, &report, index, handlers, n);
}

static void take_record(struct kap_replog *d, struct reader *r)
{
    struct record taken;
    struct source *s = get_record(d, r, &taken);
    if (s)
        source_set_record(s, &taken, d->log.last);
}

static void take_state(struct kap_replog *d, struct reader *r)
{
    const struct kap_str topic = get_text(r), id = get_text(r);
    const struct latest latest = get_latest(r);
    const struct kap_str blob = get_text(r);
    if (r->bad)
        return;
    struct chain *c = chain_of(d, topic, id);
    d->io.state_set(d->io.ctx, chain_topic(c), chain_id(c), blob);
    chain_changed(d, c, d->log.last, latest);
}

/* ---- the leader ---- */

void join_on_request(struct kap_replog *d, struct peer *from, struct reader *r)
{
    struct term terms[TERMS_MAX];
    const uint64_t last = get_number(r);
    const size_t n = get_terms(r, terms);
    from->join.kept_running = get_number(r) != 0;
    from->join.position_ns = get_signed(r);
    from->join.round = get_number(r);
    from->join.stored_all = get_number(r) != 0;
    const int64_t down_ns = (int64_t)(uint32_t)get_number(r) * KAP_MS;
    from->join.overlaps = log_last_at(d, d->now - down_ns + IN_FLIGHT_NS);
    from->join.incomplete = from->contact.status.incomplete;
    from->join.has_unknown_events = false;
    sync_cancel(from);
    if (r->bad || d->view.role != LEADS || (d->view.leaving && d->view.n > 1))
        return;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    from->join.since = in_common(d, terms, n, last);
    from->join.agreed = in_common(d, terms, n, UINT64_MAX);
    put_number(&b, from->join.since);
    put_number(&b, from->join.round);
    put_signed(&b, d->input.reader.judges_after ? d->input.reader.judges_after(d->input.reader.ctx) : 0);
    link_part(from, PART_SEND_CHANGES, kap_buf_str(&b));
}

/* The progress of a joining member in a source. An event up to that position that is pending here, and not there,
 * was delivered there. */
struct progress {
    struct record record; /* known = false: the member sent none */
    struct report waits;  /* the first of its pending events that is not known here; at.n 0: there is none */
    struct pending
        *before; /* the last pending event here before that one: it may be the same, seen at another data time */
};

static struct progress *progress_of(struct peer *from, struct kap_replog_key source)
{
    if (!from->join.progress)
        from->join.progress = kap_map_new();
    struct progress *g = kap_map_get(from->join.progress, key_text(&source));
    if (!g) {
        g = KAP_NEW(struct progress);
        kap_map_put(from->join.progress, key_text(&source), g);
    }
    return g;
}

static void note_waits(struct peer *from, struct kap_replog_key key)
{
    if (!from->join.pending_there)
        from->join.pending_there = kap_map_new();
    kap_map_put(from->join.pending_there, key_text(&key), from);
}

void join_forget(struct peer *p)
{
    size_t i = 0;
    void *place;
    while (p->join.progress && kap_map_next(p->join.progress, &i, NULL, &place))
        kap_free(place);
    kap_map_free(p->join.progress);
    p->join.progress = NULL;
    kap_map_free(p->join.pending_there);
    p->join.pending_there = NULL;
    sync_cancel(p);
}

bool join_is_receiving(const struct kap_replog *d)
{
    for (size_t i = 0; i < d->npeers; i++) {
        const struct peer *p = &d->peers[i];
        if ((p->join.progress || p->join.pending_there) &&
            kap_liveness_by_time(p->contact.heard_at, d->now) != KAP_SILENT)
            return true;
    }
    return false;
}

/* An accepted event that is not pending there was delivered. The disk of Kapacitor 0.1.0 may lack such events. */
static bool knows_deliveries(const struct peer *p)
{
    return p->join.kept_running || p->join.stored_all;
}

/* The last event before the first pending one there may be the same event, unless its level differs. */
static void settle_delivered(struct kap_replog *d, struct peer *from, struct pending *e, uint64_t since)
{
    /* The newest state is pending, was delivered there, or is held back. */
    if (e->ev.again && e->ev.time_ns < e->chain->time_ns) {
        lead_settled(d, e, NULL, 0);
        return;
    }
    const bool pending_there = from->join.pending_there && kap_map_get(from->join.pending_there, key_text(&e->ev.key));
    if (pending_there || (e->index <= since && !knows_deliveries(from)))
        return;
    if (e->index <= since) {
        lead_settled(d, e, NULL, 0);
        return;
    }
    struct progress *g = progress_of(from, e->ev.source);
    const bool some_wait = g->waits.at.n > 0;
    if (!record_knows(&g->record, &e->report) || (some_wait && !output_is_before(e->report.at, g->waits.at)))
        return;
    struct pending *before = KAP_STEAL(g->before);
    if (before)
        lead_settled(d, before, NULL, 0);
    if (some_wait && e->report.level == g->waits.level)
        g->before = e;
    else
        lead_settled(d, e, NULL, 0);
}

static void drop_delivered(struct kap_replog *d, struct peer *from, uint64_t since)
{
    for (struct pending *e = has_rule(d, KAP_REPLOG_SETTLED) && !from->join.incomplete ? d->pending.oldest : NULL,
                        *next;
         e; e = next) {
        next = e->next;
        settle_delivered(d, from, e, since);
    }
}

static void merge_pending(struct peer *from, struct reader *r)
{
    while (r->in.n && !r->bad)
        note_waits(from, get_key(r));
}

static void merge_event(struct kap_replog *d, struct peer *from, struct reader *r)
{
    struct kap_replog_event ev;
    struct report report;
    get_number(r); /* its position in the other log */
    get_event(r, &ev, &report);
    const char *handlers[HANDLERS_MAX];
    const size_t n = get_handlers(d, r, handlers);
    struct pending *known = r->bad ? NULL : pending_find(d, ev.key);
    if (known) {
        note_waits(from, known->ev.key);
        lead_settled(d, known, handlers, n);
    }
    if (r->bad || known)
        return;
    if (ev.again) {
        struct chain *c = chain_of(d, ev.topic, ev.id);
        /* Both sides have queued the same notification, such as the end of a silence, and it has arrived from this one. */
        const bool has_arrived = c->delivered >= sync_apart_from(d, from->join.since) && ev.time_ns == c->time_ns;
        c->both_delivered |= !ev.is_owed && !has_arrived;
        return;
    }
    struct source *s = source_of(d, ev.source);
    if (record_knows(&s->record, &report)) {
        struct progress *g = progress_of(from, ev.source);
        if (!g->waits.at.n)
            g->waits = report;
        return;
    }
    if (d->io.is_superseded && d->io.is_superseded(d->io.ctx, &ev, true)) /* Only one side has changed the task. */
        return;
    lead_accept_for(d, s, &ev, &report, handlers, n); /* the deliveries to the other handlers have ended */
    if ((known = pending_find(d, ev.key)))
        note_waits(from, known->ev.key);
    proposals_settle(d, s);
}

static void merge_record(struct kap_replog *d, struct peer *from, struct reader *r)
{
    struct record theirs;
    struct source *s = get_record(d, r, &theirs);
    if (s && knows_deliveries(from))
        progress_of(from, s->key)->record = theirs;
    const bool is_behind = s && record_knows_less(&s->record, &theirs);
    if (!s || (!is_behind && theirs.total <= s->record.total))
        return;
    if (is_behind) {
        from->join.has_unknown_events = true;
        source_set_record(s, &theirs, d->log.last);
    } else {
        s->record.total = theirs.total;
    }
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_record(&b, s);
    log_append(d, LOG_RECORD, kap_buf_str(&b));
    s->record.index = (uint32_t)d->log.last;
    proposals_settle(d, s);
}

/* A silence held the latest event back there. It is pending here, so it was delivered nowhere. */
static void note_held_back(struct peer *from, const struct chain *c, int64_t time_ns)
{
    for (uint32_t i = 0; c->queues && i < c->queues->n; i++)
        for (const struct target *t = c->queues->v[i].first; t; t = t->next)
            if (t->pending->ev.time_ns >= time_ns)
                note_waits(from, t->pending->ev.key);
}

/* The state of the later event is kept. If hosts with different clocks share an ID, data times do not show which
 * one is later. But if the event, or all events of the other member, were accepted here, the one accepted last is
 * also delivered last. */
static void merge_state(struct kap_replog *d, struct peer *from, struct reader *r)
{
    const struct kap_str topic = get_text(r), id = get_text(r);
    const struct latest latest = get_latest(r);
    const struct kap_str blob = get_text(r);
    const bool was_delivered = get_number(r);
    const uint32_t delivered_key = (uint32_t)get_number(r);
    const uint64_t index = get_number(r);
    const bool held_back = get_number(r);
    if (r->bad)
        return;
    struct chain *c = chain_of(d, topic, id);
    if (held_back)
        note_held_back(from, c, latest.time_ns);
    const bool theirs_is_later = output_is_before(c->output, latest.output);
    const bool ours_arrived_last = c->delivered > from->join.overlaps && !theirs_is_later;
    const bool has_ours_too = c->delivered_late || c->delivered >= sync_apart_from(d, from->join.since);
    c->both_delivered |= was_delivered && !ours_arrived_last && has_ours_too && c->delivered_key != delivered_key;
    const bool has_changed = index > from->join.agreed;
    const struct kap_replog_merge how = {
        .is_newer = !c->index ||
                    (has_changed && theirs_is_later && (!from->join.kept_running || from->join.has_unknown_events)),
        .both_changed = c->index > from->join.agreed,
        .has_delivered = was_delivered && from->join.kept_running,
    };
    if (how.is_newer && was_delivered)
        c->delivered_key = delivered_key;
    bool differs = how.is_newer;
    if (d->io.state_merge && (how.is_newer || has_changed || was_delivered))
        differs |= d->io.state_merge(d->io.ctx, chain_topic(c), chain_id(c), blob, how);
    else if (how.is_newer)
        d->io.state_set(d->io.ctx, chain_topic(c), chain_id(c), blob);
    if (differs)
        lead_log_state(d, c, how.is_newer ? latest : chain_latest(c));
}

/* The state, or its absence, becomes a change that the joining member lacks. */
static void restore_retracted(struct kap_replog *d, const struct peer *from, struct reader *r)
{
    const struct kap_str topic = get_text(r), id = get_text(r);
    struct chain *c = r->bad ? NULL : chain_of(d, topic, id);
    if (c && c->index <= from->join.since)
        lead_log_state(d, c, chain_latest(c));
}

static void send_newest_again(struct kap_replog *d)
{
    size_t i = 0;
    for (struct chain *c; (c = kap_table_next(&d->pending.chains, &i));) {
        if (c->both_delivered && has_rule(d, KAP_REPLOG_NEWEST_AGAIN))
            lead_repeat(d, c);
        c->both_delivered = c->delivered_late = false;
    }
}

/* The joining member has sent its changes: the leader sends its own. */
static void welcome(struct kap_replog *d, struct peer *to, struct reader *r)
{
    const uint64_t since = get_number(r);
    if (get_number(r) != to->join.round || r->bad)
        return;
    drop_delivered(d, to, since);
    send_newest_again(d);
    join_forget(to);
    /* The member may have left the view unnoticed. It would take the next entry of a view for its admission, and lack the changes. */
    view_remove(d, to);
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_number(&b, d->log.last);
    put_terms(d, &b);
    put_number(&b, to->join.round);
    link_part(to, PART_WELCOME, kap_buf_str(&b));
    for (size_t i = 0; i < d->log.ndropped; i++)
        if (d->log.dropped[i].index > since)
            link_part(to, PART_TOPIC, kap_str(d->log.dropped[i].name));
    sync_begin(d, to, since);
}

void join_admit(struct kap_replog *d, struct peer *to)
{
    struct view_member members[KAP_MEMBERS_MAX];
    const size_t n = view_without(d, to->id, members);
    if (n == KAP_COUNT(members))
        return;
    members[n].process = to->contact.process;
    snprintf(members[n].id, sizeof members[n].id, "%s", to->id);
    view_confirm(d, to);
    d->stats.joins++;
    view_append(d, members, n + 1);
    to->join.admitted = d->log.last;
    input_admit(d, to->join.position_ns);
    route_member_joined(d, to);
}

void join_note_index(struct peer *p, uint64_t index)
{
    if (index >= p->join.admitted)
        p->join.admitted = 0;
}

void join_on_item(struct kap_replog *d, struct peer *from, enum part part, struct reader *r)
{
    const bool is_joining = d->view.role == OUTSIDE && d->join.asked == from->contact.process;
    if (is_joining)
        d->join.asked_at = d->now;
    if (is_joining && part == PART_WELCOME)
        on_welcome(d, r);
    else if (is_joining && d->join.is_welcomed && part == PART_EVENT)
        take_event(d, r);
    else if (is_joining && d->join.is_welcomed && part == PART_RECORD)
        take_record(d, r);
    else if (is_joining && d->join.is_welcomed && part == PART_STATE)
        take_state(d, r);
    else if (is_joining && d->join.is_welcomed && part == PART_TOPIC)
        topic_forget(d, r->in, d->log.last, false);
    else if (is_joining && d->join.is_welcomed && part == PART_COLLECTED)
        r->bad = d->io.take_collected && !d->io.take_collected(d->io.ctx, r->in);
    else if (d->view.role == LEADS && part == PART_PENDING)
        merge_pending(from, r);
    else if (d->view.role == LEADS && part == PART_EVENT)
        merge_event(d, from, r);
    else if (d->view.role == LEADS && part == PART_RECORD)
        merge_record(d, from, r);
    else if (d->view.role == LEADS && part == PART_STATE)
        merge_state(d, from, r);
    else if (d->view.role == LEADS && part == PART_RETRACTED)
        restore_retracted(d, from, r);
    else if (d->view.role == LEADS && part == PART_CHANGES_SENT)
        welcome(d, from, r);
}
