/* What the leader does: it accepts events and starts their deliveries. */
#include "protocol/replicated_log/impl.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

void kap_replog_add_handler(struct kap_replog_handlers *to, struct kap_str handler)
{
    KAP_GROW(to->v, to->cap, to->n + 1);
    to->v[to->n++] = handler_name(to->d, handler);
}

void kap_replog_hold_back(struct kap_replog_handlers *to)
{
    to->held_back = true;
}

struct kap_buf *kap_replog_note(struct kap_replog_handlers *to)
{
    return to->d->view.role == LEADS && kap_replog_is_read(to->d) ? &to->note : NULL;
}

struct kap_replog_key event_key(const struct kap_replog_event *ev)
{
    const int64_t parts[] = { (int64_t)ev->source.hi, (int64_t)ev->source.lo, ev->time_ns, ev->level, ev->nth };
    const XXH128_hash_t t = XXH3_128bits(parts, sizeof parts);
    return (struct kap_replog_key){ t.high64, t.low64 };
}

/* ---- attempts ---- */

enum { BACKLOG_PART = 256 };

static void add_due(struct due_queue *q, struct chain *c, uint64_t index, int64_t since)
{
    if (q->at > 1024 && q->at > q->n / 2) {
        q->n -= q->at;
        memmove(q->v, q->v + q->at, q->n * sizeof *q->v);
        q->at = 0;
    }
    KAP_GROW(q->v, q->cap, q->n + 1);
    q->v[q->n++] = (struct due){ index, c, since };
}

bool lead_deliver(struct kap_replog *d, struct target *t)
{
    struct kap_replog_event *ev = &t->pending->ev;
    if (!pending_decode(d, t->pending))
        return false;
    target_start(d, t, 0);
    ev->since_ns = t->pending->since;
    ev->failed = t->failed;
    d->io.deliver(d->io.ctx, ev, kap_str(t->handler));
    return true;
}

static void end_pending_delivery(struct kap_replog *d, struct pending *e, const char *handler,
                                 enum kap_delivery_verdict verdict)
{
    struct chain *c = e->chain;
    const int64_t wall_ns = kap_clock_wall(d->config.clock);
    struct kap_buf *entry = log_begin_entry(d, LOG_DELIVERED);
    if (entry) {
        put_key(entry, e->ev.key);
        put_text(entry, kap_str(handler));
        put_number(entry, verdict);
        put_word(entry, (uint64_t)wall_ns);
        log_end_entry(d);
    }
    pending_delivered(d, e, handler, d->log.last, verdict, wall_ns);
    if (c->queues) /* the next one has waited for missing members as long as this one */
        add_due(&d->lead.next, c, d->log.last, d->now);
}

static void end_delivery(struct kap_replog *d, struct kap_replog_key key, const char *handler,
                         enum kap_delivery_verdict verdict)
{
    struct pending *e = pending_find(d, key);
    if (e)
        end_pending_delivery(d, e, handler, verdict);
}

/* An event for a renamed handler would overtake an older one that is still retried under the former name. */
static bool waits_for_former_name(const struct kap_replog *d, const struct chain *c, const struct target *t)
{
    for (size_t i = 0; i < c->queues->n && d->io.succeeds; i++) {
        const struct target *other = c->queues->v[i].first;
        if (other && other->pending->index < t->pending->index &&
            d->io.succeeds(d->io.ctx, chain_topic(c), kap_str(t->handler), kap_str(other->handler)))
            return true;
    }
    return false;
}

/* A delivery starts when the members have the event, and know that the previous delivery has ended. A new leader
 * then repeats only deliveries that were in progress. */
static void begin_attempts(struct kap_replog *d, struct chain *c, int64_t wait_for_others_ns)
{
    bool is_early = false; /* members are missed since a moment ago */
    for (size_t i = 0; c->queues && i < c->queues->n && !d->view.leaving; i++) {
        struct target *t = c->queues->v[i].first;
        if (!t || t->state != WAITS || (t->pending->index > d->lead.committed && has_rule(d, KAP_REPLOG_COMMIT)) ||
            (c->delivered > d->lead.committed && has_rule(d, KAP_REPLOG_IN_ORDER)))
            continue;
        if (d->now - t->since < wait_for_others_ns) {
            is_early = true;
            continue;
        }
        if (t->settled) {
            end_delivery(d, t->pending->ev.key, t->handler, KAP_DELIVERY_DROPPED);
            return; /* the delivery's end makes this chain due again */
        }
        if (!waits_for_former_name(d, c, t) && !route_elsewhere(d, t))
            lead_deliver(d, t);
    }
    if (is_early)
        add_due(&d->lead.due, c, d->log.last, d->now);
}

/* A member that has just joined and is still busy with its start, or that lags, is not waited for. */
static void look_how_far(struct kap_replog *d)
{
    const size_t most = d->config.redundancy ? d->config.redundancy : d->view.n;
    d->lead.stable = d->lead.committed = d->log.last;
    for (size_t i = 0; i < d->view.n; i++) {
        struct peer *p = peer_of_process(d, d->view.members[i].process);
        if (!p)
            continue;
        const uint64_t index = last_entry_of(d, p);
        join_note_index(p, index);
        d->lead.stable = KAP_MIN(d->lead.stable, index);
        if (i < most && !p->join.admitted && !view_lags(d, p))
            d->lead.committed = KAP_MIN(d->lead.committed, index);
    }
}

static void begin_due(struct kap_replog *d, struct due_queue *q, enum kap_replog_rule rule, int64_t wait_for_others_ns,
                      int64_t wait, size_t most)
{
    for (size_t n = 0; n < most && q->at < q->n && (q->v[q->at].index <= d->lead.committed || !has_rule(d, rule)) &&
                       d->now - q->v[q->at].since >= wait;
         n++)
        begin_attempts(d, q->v[q->at++].chain, wait_for_others_ns);
}

static bool has_due(const struct due_queue *q)
{
    return q->at < q->n;
}

bool lead_is_due(const struct kap_replog *d)
{
    return has_due(&d->lead.due) || has_due(&d->lead.next) || has_due(&d->lead.backlog);
}

static void nothing_is_due(struct kap_replog *d)
{
    struct due_queue *const all[] = { &d->lead.due, &d->lead.next, &d->lead.backlog };
    for (size_t i = 0; i < KAP_COUNT(all); i++)
        all[i]->at = all[i]->n = 0;
}

int64_t lead_deadline(const struct kap_replog *d)
{
    const int64_t wait_for_others_ns = view_wait_ns(d);
    if (d->view.role != LEADS || !has_due(&d->lead.backlog) || wait_for_others_ns == INT64_MAX)
        return INT64_MAX;
    const struct due *first = &d->lead.backlog.v[d->lead.backlog.at];
    return first->index <= d->lead.committed ? first->since + wait_for_others_ns : INT64_MAX;
}

void lead_commit(struct kap_replog *d)
{
    if (d->view.role != LEADS)
        return;
    look_how_far(d);
    log_trim(d, sync_needs_after(d, d->lead.stable));
    if (!lead_is_due(d))
        return;
    const int64_t wait_for_others_ns = view_wait_ns(d);
    if (wait_for_others_ns == INT64_MAX)
        return;
    begin_due(d, &d->lead.next, KAP_REPLOG_IN_ORDER, wait_for_others_ns, 0, SIZE_MAX);
    begin_due(d, &d->lead.due, KAP_REPLOG_COMMIT, wait_for_others_ns, wait_for_others_ns, SIZE_MAX);
    begin_due(d, &d->lead.backlog, KAP_REPLOG_COMMIT, wait_for_others_ns, wait_for_others_ns, BACKLOG_PART);
}

static bool is_elsewhere(const struct kap_replog *d, const struct target *t)
{
    return t->by && d->view.role == LEADS;
}

bool lead_withdraw(struct kap_replog *d, struct target *t)
{
    if (t->state != UNDER_WAY || is_elsewhere(d, t) || !d->io.withdraw(d->io.ctx, &t->pending->ev, kap_str(t->handler)))
        return false;
    target_stop(d, t);
    return true;
}

void lead_take_back(struct kap_replog *d, struct target *t)
{
    target_stop(d, t);
    t->by = 0;
    t->since = d->now;
    add_due(&d->lead.due, t->pending->chain, d->log.last, d->now);
}

void lead_pause(struct kap_replog *d)
{
    for (struct pending *e = d->pending.oldest; e; e = e->next)
        for (size_t i = 0; i < e->ntargets; i++)
            lead_withdraw(d, &e->targets[i]);
}

void lead_split(struct kap_replog *d)
{
    for (struct pending *e = d->pending.under_way ? d->pending.oldest : NULL; e; e = e->next)
        for (size_t i = 0; i < e->ntargets; i++) {
            struct target *t = &e->targets[i];
            if (lead_withdraw(d, t))
                add_due(&d->lead.backlog, e->chain, d->log.last, d->now);
            else
                t->left_before = t->state == UNDER_WAY;
        }
}

void lead_end(struct kap_replog *d)
{
    lead_pause(d);
    for (struct pending *e = d->pending.oldest; e; e = e->next)
        for (size_t i = 0; i < e->ntargets; i++)
            if (e->targets[i].state == UNDER_WAY) {
                retraction_note_sent(d, &e->targets[i]);
                target_stop(d, &e->targets[i]); /* the next leader learns its outcome */
            }
    nothing_is_due(d);
}

static void note_late(struct kap_replog *d, struct kap_replog_key key, const char *handler, bool gave_up)
{
    KAP_GROW(d->lead.late, d->lead.late_cap, d->lead.nlate + 1);
    d->lead.late[d->lead.nlate++] = (struct late){ key, handler, gave_up };
}

void lead_begin(struct kap_replog *d)
{
    d->stats.take_overs += d->stats.pending;
    nothing_is_due(d);
    for (struct pending *e = d->pending.oldest; e; e = e->next) {
        /* after a start, events on the disk may be ahead of the stored position */
        e->index = KAP_MIN(e->index, d->log.last);
        e->chain->delivered = KAP_MIN(e->chain->delivered, d->log.last);
        for (size_t i = 0; i < e->ntargets; i++) {
            e->targets[i].since = d->now;
            e->targets[i].by = 0; /* a delivery that the former leader asked this member for is now its own */
        }
        add_due(&d->lead.backlog, e->chain, d->log.last, d->now);
    }
    proposals_again(d);
    lead_keep_late(d);
    for (size_t i = 0; i < d->lead.nlate; i++)
        end_delivery(d, d->lead.late[i].key, d->lead.late[i].handler,
                     d->lead.late[i].gave_up ? KAP_DELIVERY_GAVE_UP : KAP_DELIVERY_SENT);
    d->lead.nlate = 0;
}

/* A delivery ended after this member had stopped leading: the leader must know. */
static void report_later(struct kap_replog *d, struct kap_replog_key key, const char *handler, bool gave_up)
{
    struct peer *leader = view_leader(d);
    if (!has_rule(d, KAP_REPLOG_LATE_OUTCOME))
        return;
    if (!leader) {
        note_late(d, key, handler, gave_up);
        return;
    }
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_key(&b, key);
    put_text(&b, kap_str(handler));
    put_number(&b, gave_up);
    link_part(leader, PART_DELIVERED, kap_buf_str(&b));
}

void lead_keep_late(struct kap_replog *d)
{
    for (struct pending *e = d->pending.oldest; e; e = e->next)
        for (size_t i = 0; i < e->ntargets; i++)
            if (e->targets[i].ended)
                note_late(d, e->ev.key, e->targets[i].handler, e->targets[i].gave_up);
}

void lead_report_late(struct kap_replog *d)
{
    lead_keep_late(d);
    const size_t n = d->lead.nlate;
    d->lead.nlate = 0;
    for (size_t i = 0; i < n; i++)
        report_later(d, d->lead.late[i].key, d->lead.late[i].handler, d->lead.late[i].gave_up);
}

void lead_on_delivered(struct kap_replog *d, const struct peer *from, struct reader *r)
{
    const struct kap_replog_key key = get_key(r);
    const char *handler = handler_name(d, get_text(r));
    const bool gave_up = get_number(r);
    struct target *t = target_find(d, key, handler);
    if (r->bad || !t || d->view.role != LEADS)
        return;
    route_succeeded(d, from, t);
    if (t->state == WAITS || is_elsewhere(d, t) || lead_withdraw(d, t))
        end_delivery(d, key, handler, gave_up ? KAP_DELIVERY_GAVE_UP : KAP_DELIVERY_SENT);
    else
        t->settled = true;
}

static bool is_one_of(const char *name, const char *const *v, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (v[i] == name)
            return true;
    return false;
}

void lead_settled(struct kap_replog *d, struct pending *e, const char *const *but, size_t nbut)
{
    const struct kap_replog_key key = e->ev.key;
    const char *names[HANDLERS_MAX];
    size_t n = 0;
    for (size_t i = 0; i < e->ntargets; i++) {
        struct target *t = &e->targets[i];
        if (is_one_of(t->handler, but, nbut))
            continue;
        lead_withdraw(d, t);
        if (t->state == WAITS)
            names[n++] = t->handler;
        else
            t->settled = true;
    }
    for (size_t i = 0; i < n; i++)
        end_delivery(d, key, names[i], KAP_DELIVERY_DROPPED);
    d->stats.settled += n;
}

static struct target *first_target(const struct chain *c, const char *handler)
{
    for (size_t i = 0; c->queues && i < c->queues->n; i++)
        if (c->queues->v[i].handler == handler)
            return c->queues->v[i].first;
    return NULL;
}

static bool knows_problem(const struct target *t)
{
    return t->replaces ? t->knows_problem : t->pending->ev.again || t->pending->report.previous != 0;
}

static bool is_needless(const struct target *t, enum kap_delivery_keeps keeps)
{
    return keeps == KAP_DELIVERY_KEEPS_INCIDENT && !t->pending->ev.again && t->pending->report.level == 0 &&
           !knows_problem(t);
}

/* After a failed attempt at the first event that is pending for the handler: drops earlier events if the handler is only
 * sent the newest one. An attempt that is running may still succeed; if it fails, this function is called again. */
static void keep_newest(struct kap_replog *d, struct chain *c, const char *handler)
{
    struct target *t = d->io.keeps ? first_target(c, handler) : NULL;
    if (!t || !t->failed)
        return;
    const enum kap_delivery_keeps keeps = d->io.keeps(d->io.ctx, chain_topic(c), chain_id(c), kap_str(handler));
    while (t && keeps != KAP_DELIVERY_KEEPS_ALL && (t->next || is_needless(t, keeps))) {
        if (t->state != WAITS && !lead_withdraw(d, t))
            return;
        if (t->next) {
            t->next->failed = KAP_MAX(t->failed, t->next->failed); /* its attempts continue those at this event */
            t->next->knows_problem = knows_problem(t);
            t->next->replaces = true;
        }
        end_pending_delivery(d, t->pending, handler, KAP_DELIVERY_DROPPED);
        t = first_target(c, handler);
    }
}

static void failed(struct kap_replog *d, struct target *t, bool is_unreached)
{
    struct chain *c = t->pending->chain;
    const char *handler = t->handler;
    t->failed++;
    store_through(d, t->pending); /* it will wait; and the driver learns the end of stored events only */
    if (d->view.role == LEADS && !d->view.leaving && !t->settled)
        keep_newest(d, c, handler);
    if (first_target(c, handler) != t)
        return; /* it was dropped */
    if (d->view.role != LEADS)
        route_give_back(d, t);
    else if (!d->view.leaving && !t->settled)
        route_failed(d, t, is_unreached);
    else if (lead_withdraw(d, t))
        add_due(&d->lead.due, t->pending->chain, d->log.last, d->now);
}

bool lead_outcome(struct kap_replog *d, struct kap_replog_key key, const char *handler,
                  enum kap_delivery_verdict verdict)
{
    struct target *t = target_find(d, key, handler);
    if (t && t->state != UNDER_WAY)
        t = NULL;
    if (verdict == KAP_DELIVERY_FAILED || verdict == KAP_DELIVERY_UNREACHED) {
        d->stats.failed++;
        if (t)
            failed(d, t, verdict == KAP_DELIVERY_UNREACHED);
        return t != NULL;
    }
    if (t && d->view.role == LEADS)
        route_worked(d, t);
    *(verdict == KAP_DELIVERY_SENT ? &d->stats.delivered : &d->stats.gave_up) += 1;
    if (t && d->view.role == LEADS) {
        end_pending_delivery(d, t->pending, handler, verdict);
    } else {
        if (t) {
            t->ended = true;
            t->gave_up = verdict == KAP_DELIVERY_GAVE_UP;
        }
        report_later(d, key, handler, verdict == KAP_DELIVERY_GAVE_UP);
    }
    return t != NULL;
}

/* ---- events ---- */

static void name_event(const struct kap_replog *d, const struct record *r, struct kap_replog_event *ev,
                       const struct report *report)
{
    ev->nth = record_nth(r, report, ev->time_ns);
    while (pending_find(d, ev->key = event_key(ev)))
        ev->nth++;
}

static void write_event(struct kap_replog *d, const struct kap_replog_event *ev, const struct report *report,
                        uint64_t from, uint64_t serial)
{
    struct kap_buf *entry = log_begin_entry(d, LOG_EVENT);
    if (!entry)
        return;
    put_event(entry, ev, report);
    put_word(entry, from);
    put_number(entry, serial);
    put_number(entry, d->named.n);
    for (size_t i = 0; i < d->named.n; i++)
        put_text(entry, kap_str(d->named.v[i]));
    put_text(entry, ev->note);
    log_end_entry(d);
}

/* For an event of a joining member that was delivered to some handlers there. */
static void keep_only(struct kap_replog *d)
{
    size_t n = 0;
    for (size_t i = 0; i < d->named.n; i++)
        if (is_one_of(d->named.v[i], d->lead.only, d->lead.nonly))
            d->named.v[n++] = d->named.v[i];
    d->named.n = n;
}

/* The driver says which handlers get the event, and whether a silence holds it back. */
static void decide(struct kap_replog *d, struct kap_replog_event *ev)
{
    d->named.n = 0;
    d->named.held_back = ev->is_decided = ev->held_back = false;
    kap_buf_reset(&d->named.note);
    ev->form = d->io.accept(d->io.ctx, ev, &d->named);
    ev->note = kap_buf_str(&d->named.note);
    ev->is_decided = true;
    ev->held_back = d->named.held_back;
}

void lead_accept(struct kap_replog *d, struct source *s, struct kap_replog_event *ev, const struct report *report,
                 uint64_t from, uint64_t serial)
{
    struct chain *c = chain_of(d, ev->topic, ev->id);
    struct report accepted = *report;
    accepted.ordinal = KAP_MAX(s->record.total + 1, report->ordinal);
    name_event(d, &s->record, ev, &accepted);
    if (!ev->blob.n) {
        kap_buf_reset(&d->blob);
        d->io.encode(d->io.ctx, ev, &d->blob);
        ev->blob = kap_buf_str(&d->blob);
    }
    ev->index = d->log.last + 1;
    decide(d, ev);
    if (d->lead.only)
        keep_only(d);
    ev->topic = chain_topic(c); /* the form may have been replaced */
    ev->id = chain_id(c);
    write_event(d, ev, &accepted, from, serial);
    record_accept(&s->record, &accepted, d->log.last);
    sources_note_end(d, ev, &accepted, d->log.last);
    chain_changed(d, c, d->log.last, (struct latest){ ev->time_ns, accepted.at });
    c->held_back = ev->held_back;
    const bool has_earlier = c->queues;
    if (pending_add(d, c, ev, &accepted, d->log.last, d->named.v, d->named.n))
        add_due(&d->lead.due, c, d->log.last, d->now);
    for (size_t i = 0; i < d->named.n && has_earlier; i++)
        keep_newest(d, c, d->named.v[i]);
    d->stats.counted++;
}

void lead_accept_for(struct kap_replog *d, struct source *s, struct kap_replog_event *ev, const struct report *report,
                     const char *const *handlers, size_t n)
{
    d->lead.only = handlers;
    d->lead.nonly = n;
    lead_accept(d, s, ev, report, 0, 0);
    d->lead.only = NULL;
}

/* Whether the handler is going to be sent the state of the chain, or a later event. */
static bool is_latest_pending(const struct chain *c, const char *handler)
{
    const struct target *t = first_target(c, handler);
    while (t && t->next)
        t = t->next;
    if (!t)
        return false;
    const struct pending *last = t->pending;
    return last->ev.again ? last->ev.time_ns >= c->time_ns : !output_is_before(last->report.at, c->output);
}

/* Gives an event that repeats the state of its chain a key of its own, and its binary form in `blob`. */
static void name_repetition(struct kap_replog *d, const struct chain *c, struct kap_replog_event *ev,
                            struct kap_buf *blob)
{
    ev->source = (struct kap_replog_key){ kap_random_u64(&d->random), kap_random_u64(&d->random) };
    ev->topic = chain_topic(c);
    ev->id = chain_id(c);
    ev->time_ns = c->time_ns;
    ev->again = true;
    ev->key = event_key(ev);
    d->io.encode(d->io.ctx, ev, blob);
    ev->blob = kap_buf_str(blob);
}

/* For the handlers in d->named. */
static void accept_repetition(struct kap_replog *d, struct chain *c, const struct kap_replog_event *ev)
{
    const struct report report = { .at = { c->time_ns, 1 }, .level = ev->level };
    write_event(d, ev, &report, 0, 0);
    chain_changed(d, c, d->log.last, chain_latest(c));
    c->held_back = ev->held_back;
    if (pending_new(d, c, ev, &report, d->log.last, d->named.v, d->named.n))
        add_due(&d->lead.due, c, d->log.last, d->now);
    d->stats.repeated += d->named.n > 0;
}

/* Two members delivered events of this ID independently, so it is not known which one arrived last. The newest is
 * delivered once more to handlers without a pending event. */
void lead_repeat(struct kap_replog *d, struct chain *c)
{
    KAP_AUTO_BUF struct kap_buf blob = { 0 };
    struct kap_replog_event ev = { .form = d->io.latest(d->io.ctx, chain_topic(c), chain_id(c)) };
    if (!ev.form)
        return;
    name_repetition(d, c, &ev, &blob);
    decide(d, &ev);
    size_t n = 0;
    for (size_t i = 0; i < d->named.n; i++)
        if (!is_latest_pending(c, d->named.v[i]))
            d->named.v[n++] = d->named.v[i];
    d->named.n = n;
    if (n > 0 || ev.held_back || ev.note.n)
        accept_repetition(d, c, &ev);
    else if (ev.form)
        d->io.release(d->io.ctx, ev.form);
}

void lead_notify(struct kap_replog *d, const struct kap_replog_event *given, const struct kap_str *handlers, size_t n)
{
    KAP_AUTO_BUF struct kap_buf blob = { 0 };
    struct chain *c = chain_of(d, given->topic, given->id);
    struct kap_replog_event ev = *given;
    ev.is_decided = true;
    name_repetition(d, c, &ev, &blob);
    d->named.n = 0;
    for (size_t i = 0; i < n; i++)
        kap_replog_add_handler(&d->named, handlers[i]);
    accept_repetition(d, c, &ev);
}

void lead_log_state(struct kap_replog *d, struct chain *c, struct latest latest)
{
    const bool held_back = c->held_back && latest.time_ns == c->time_ns;
    struct kap_buf *entry = log_begin_entry(d, LOG_STATE);
    if (entry) {
        kap_buf_reset(&d->blob);
        (void)d->io.state_get(d->io.ctx, chain_topic(c), chain_id(c), &d->blob);
        put_text(entry, chain_topic(c));
        put_text(entry, chain_id(c));
        put_latest(entry, latest);
        put_text(entry, kap_buf_str(&d->blob));
        log_end_entry(d);
    }
    chain_changed(d, c, d->log.last, latest);
    c->held_back = held_back;
}

/* A member that was suspended while its task was changed reads its backlog with the old script. Another member has got these
 * points meanwhile. The time of the chain spares most offers the lookup of their state. */
static bool is_superseded(const struct kap_replog *d, const struct kap_replog_event *ev)
{
    const struct chain *c = chain_find(d, ev->topic, ev->id);
    return c && c->time_ns >= ev->time_ns && d->io.is_superseded && d->io.is_superseded(d->io.ctx, ev, false);
}

void lead_on_offer(struct kap_replog *d, struct peer *from, struct reader *r)
{
    const uint64_t serial = get_number(r);
    struct kap_replog_event ev;
    struct report report;
    get_event(r, &ev, &report);
    const uint64_t view = get_number(r);
    ev.note = get_text(r);
    if (r->bad || d->view.role != LEADS || report.at.n == 0)
        return;
    if (view < d->view.leads_from)
        return; /* this member did not lead then: all events are offered again, in their order */
    struct source *s = source_of(d, ev.source);
    if (source_knows(d, s, &ev, &report) || is_superseded(d, &ev)) {
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        put_number(&b, serial);
        put_key(&b, ev.source);
        link_part(from, PART_OLD, kap_buf_str(&b));
        return;
    }
    lead_accept(d, s, &ev, &report, from->contact.process, serial);
    proposals_settle(d, s);
}

void lead_done(struct kap_replog *d)
{
    kap_free(d->lead.due.v);
    kap_free(d->lead.next.v);
    kap_free(d->lead.backlog.v);
    kap_free(d->lead.late);
}
