#include "protocol/replicated_log/impl.h"

#define LISTEN_NS KAP_S /* in which a member that is back hears of another view */

void delivery_notice(struct kap_replog *d, enum kap_replog_notice_kind kind, struct kap_str member, const char *text)
{
    const struct kap_replog_notice n = { .kind = kind, .member = member, .text = text };
    d->stats.bad_messages += kind == KAP_REPLOG_BAD_MESSAGE;
    d->io.notice(d->io.ctx, &n);
}

const char *handler_name(struct kap_replog *d, struct kap_str name)
{
    if (d->latest_handler && kap_str_is(name, d->latest_handler))
        return d->latest_handler;
    char *known = kap_map_get(d->handlers, name);
    if (!known) {
        known = kap_strndup(name.n ? name.p : "", name.n);
        kap_map_put(d->handlers, name, known);
    }
    return d->latest_handler = known;
}

void delivery_enter(struct kap_replog *d)
{
    d->now = kap_clock_mono(d->config.clock);
    /* After a suspension the others may have continued without this member. The writes and commands that have waited in its
     * sockets would then raise events from an old state. */
    if (d->view.n > 1 && d->ticked_at && d->now - d->ticked_at > KAP_TAKEOVER_NS - KAP_S)
        d->listens_until = d->now + LISTEN_NS;
}

static void commit(struct kap_replog *d)
{
    d->unseen = false;
    lead_commit(d);
}

/* ---- messages ---- */

void delivery_part(struct kap_replog *d, struct peer *from, enum part part, struct kap_str bytes)
{
    struct reader r = { .in = bytes };
    switch (part) {
    case PART_LOG_ENTRY: log_on_entry(d, from, bytes); break;
    case PART_HAND_OVER: log_on_hand_over(d, &r); break;
    case PART_OFFER: lead_on_offer(d, from, &r); break;
    case PART_OLD: {
        const uint64_t serial = get_number(&r);
        const struct kap_replog_key source = get_key(&r);
        /* From a former leader the answer means nothing: its log with the event was not received here. */
        if (d->view.role == FOLLOWS && d->view.leader == from->contact.process && !r.bad)
            proposals_answered(d, source_of(d, source), serial);
        break;
    }
    case PART_CLAIM: view_on_claim(d, from, &r); break;
    case PART_TAIL: view_on_tail(d, from, &r); break;
    case PART_JOIN: join_on_request(d, from, &r); break;
    case PART_SEND_CHANGES: join_on_send_changes(d, from, &r); break;
    case PART_DELIVERED: lead_on_delivered(d, from, &r); break;
    case PART_TRY: route_on_try(d, from, &r); break;
    case PART_FAILED: route_on_failed(d, from, &r); break;
    case PART_COMMAND: commands_on_command(d, from, &r); break;
    case PART_EXECUTED: commands_on_executed(d, &r); break;
    case PART_WRITE: input_on_write(d, from, &r); break;
    case PART_WRITE_KNOWN: input_on_known(d, from, &r); break;
    case PART_SELECT: break;
    case PART_CALL:
    case PART_RESPONSE:
    case PART_CALL_MADE:
    case PART_CALL_FAILED:
    case PART_READ:
    case PART_DATA: calls_on_part(d, from, part, &r); break;
    default: join_on_item(d, from, part, &r);
    }
    if (r.bad)
        delivery_notice(d, KAP_REPLOG_BAD_MESSAGE, kap_str(from->id), "a part of a message cannot be read");
}

void kap_replog_message(struct kap_replog *d, struct kap_str member, struct kap_str bytes)
{
    delivery_enter(d);
    struct peer *p = peer_named(d, member);
    if (!p || !p->listed || bytes.n == 0)
        return;
    if (bytes.p[0] == MESSAGE_RELAYED)
        relay_receive(d, bytes);
    else
        delivery_receive(d, p, bytes, true);
    if (d->view.role == LEADS && !view_has(d, p->contact.process))
        view_look_for_rivals(d);
    commit(d);
}

/* ---- events ---- */

static struct report next_report(struct kap_replog *d, struct source *s, struct kap_replog_event *ev)
{
    const struct report report = source_report(d, s, ev);
    ev->nth = report.at.n - 1;
    ev->blob = KAP_STR("");
    d->stats.submitted++;
    d->unseen = true;
    return report;
}

enum kap_status kap_replog_submit(struct kap_replog *d, const struct kap_replog_event *given, struct kap_error *err)
{
    pending_expect(d, given);
    delivery_enter(d);
    struct kap_replog_event ev = *given;
    if (d->stats.pending + d->stats.proposals >= d->config.max_pending) {
        d->io.release(d->io.ctx, ev.form);
        d->stats.refused++;
        return kap_fail(err, KAP_ELIMIT, "%zu alert events are pending", d->stats.pending);
    }
    struct source *s = source_of(d, ev.source);
    const struct report report = next_report(d, s, &ev);
    proposal_new(d, s, &ev, &report);
    return KAP_OK;
}

void delivery_input(struct kap_replog *d)
{
    delivery_enter(d);
    d->unseen = true;
}

/* Begins an input that only a leader takes. */
static bool enter_as_leader(struct kap_replog *d, void *form)
{
    delivery_input(d);
    if (d->view.role != LEADS && form)
        d->io.release(d->io.ctx, form);
    return d->view.role == LEADS;
}

void kap_replog_accept(struct kap_replog *d, const struct kap_replog_event *given)
{
    struct kap_replog_event ev = *given;
    if (!enter_as_leader(d, ev.form))
        return;
    ev.is_single = true;
    struct source *s = source_of(d, ev.source);
    const struct report report = next_report(d, s, &ev);
    lead_accept(d, s, &ev, &report, 0, 0);
}

void kap_replog_notify(struct kap_replog *d, const struct kap_replog_event *ev, const struct kap_str *handlers,
                       size_t n)
{
    if (enter_as_leader(d, ev->form))
        lead_notify(d, ev, handlers, n);
}

void kap_replog_state_changed(struct kap_replog *d, struct kap_str topic, struct kap_str id, int64_t time_ns)
{
    if (!enter_as_leader(d, NULL))
        return;
    struct chain *c = chain_of(d, topic, id);
    lead_log_state(d, c, chain_latest_at(c, time_ns));
}

/* A leader that hands over leaves the states to its successor. */
bool kap_replog_decides(const struct kap_replog *d)
{
    return d->view.role == LEADS && !(d->view.leaving && d->view.n > 1) && !join_is_receiving(d) &&
           !view_awaits_rival(d) && !d->view.better_at && d->now >= d->listens_until;
}

bool kap_replog_has_pending(const struct kap_replog *d, struct kap_str topic, struct kap_str id)
{
    const struct chain *c = chain_find(d, topic, id);
    return c && c->queues;
}

void kap_replog_store_state(struct kap_replog *d, struct kap_str topic, struct kap_str id)
{
    chain_store(d, chain_of(d, topic, id));
}

bool kap_replog_outcome(struct kap_replog *d, struct kap_replog_key key, struct kap_str handler,
                        enum kap_delivery_verdict verdict)
{
    delivery_enter(d);
    d->unseen = true;
    return lead_outcome(d, key, handler_name(d, handler), verdict);
}

void kap_replog_note_late(struct kap_replog *d, struct kap_str topic, struct kap_str id)
{
    struct chain *c = chain_find(d, topic, id);
    if (c)
        c->delivered_late = true;
}

void kap_replog_note_carried(struct kap_replog *d, struct kap_str topic, struct kap_str id, struct kap_str carrier)
{
    struct chain *c = chain_find(d, topic, id), *by = chain_find(d, topic, carrier);
    if (by)
        by->is_carrier = true;
    if (!c || !by)
        return;
    c->delivered_before &= by->delivered_before;
    c->delivered = by->delivered;
    c->sent_apart |= by->sent_apart;
    chain_store(d, c);
}

void kap_replog_forget(struct kap_replog *d, struct kap_str topic, struct kap_str id)
{
    struct chain *c = chain_find(d, topic, id);
    if (c && !c->queues && !c->dirty && !lead_is_due(d) && !sync_is_under_way(d))
        chain_free(d, c);
}

void kap_replog_drop_topic(struct kap_replog *d, struct kap_str topic)
{
    delivery_enter(d);
    if (d->view.role == LEADS)
        log_append(d, LOG_TOPIC, topic);
    topic_forget(d, topic, d->log.last, true);
}

/* ---- members ---- */

static struct peer *free_place(struct kap_replog *d)
{
    if (d->npeers < KAP_COUNT(d->peers))
        return &d->peers[d->npeers++];
    for (size_t i = 0; i < d->npeers; i++)
        if (!d->peers[i].listed) {
            join_forget(&d->peers[i]);
            input_forget(&d->peers[i]);
            link_free(&d->peers[i].link);
            return &d->peers[i];
        }
    return NULL;
}

static struct peer *list_peer(struct kap_replog *d, struct kap_str id)
{
    struct peer *p = peer_named(d, id);
    if (!p && (p = free_place(d))) {
        *p = (struct peer){ .id_hash = kap_str_hash(id) };
        snprintf(p->id, sizeof p->id, "%.*s", KAP_STR_ARG(id));
        link_reset(&p->link);
    }
    if (p && !p->listed) {
        p->listed = true;
        p->listed_at = d->now;
        link_greet(p);
    }
    return p;
}

void kap_replog_members(struct kap_replog *d, const struct kap_member_life *members, size_t n)
{
    delivery_enter(d);
    bool still[KAP_MEMBERS_MAX] = { false };
    bool is_defined = true;
    d->nlisted = 0;
    for (size_t i = 0; i < n; i++) {
        if (kap_str_eq(members[i].id, d->config.self)) {
            is_defined = members[i].life != KAP_LIFE_UNKNOWN;
            continue;
        }
        struct peer *p = list_peer(d, members[i].id);
        if (!p)
            continue;
        still[p - d->peers] = true;
        d->nlisted++;
        kap_failure_report_update(&p->failure, &members[i], d->now);
        /* New definitions, such as the end of a silence, may arrive before the first message of the other view. */
        if (members[i].linked && !p->linked && view_misses(d, p) && view_is_cut_off(d) && p->contact.process)
            d->listens_until = d->now + LISTEN_NS;
        p->linked = members[i].linked;
    }
    for (size_t i = 0; i < d->npeers; i++)
        d->peers[i].listed = still[i];
    d->defined = d->defined || is_defined;
    view_tick(d);
    commit(d);
}

void kap_replog_leave(struct kap_replog *d)
{
    delivery_enter(d);
    view_begin_leaving(d);
    proposals_flush(d);
    view_tick(d);
}

uint64_t kap_replog_flush(struct kap_replog *d)
{
    if (!d->proposals.first || !has_rule(d, KAP_REPLOG_STATE_GAP))
        return 0;
    delivery_input(d);
    proposals_flush(d);
    const uint64_t number = kap_replog_command(d, KAP_STR(""));
    return number ? number : UINT64_MAX;
}

void kap_replog_stay(struct kap_replog *d)
{
    delivery_enter(d);
    view_stay(d);
}

void kap_replog_detach(struct kap_replog *d)
{
    delivery_enter(d);
    log_drop_pending(d);
    while (d->proposals.first)
        proposal_free(d, d->proposals.first);
}

/* ---- time ---- */

/* All members have answered as its followers since it began to listen, so there is no other view. */
static bool has_heard_all(const struct kap_replog *d)
{
    for (size_t i = 0; i < d->npeers; i++)
        if (d->peers[i].listed && d->peers[i].contact.answered_at < d->listens_until - LISTEN_NS)
            return false;
    return d->view.role == LEADS;
}

/* After a burst the spare events are spread over the heap, and each keeps a page in memory. */
static void free_spares(struct kap_replog *d)
{
    if (d->now < d->frees_spares_at)
        return;
    d->frees_spares_at = d->now + KAP_S;
    kap_free_list_free(&d->pending.spares);
    kap_free_list_free(&d->proposals.spares);
}

static int64_t spares_deadline(const struct kap_replog *d)
{
    return d->pending.spares.n || d->proposals.spares.n ? d->frees_spares_at : INT64_MAX;
}

void kap_replog_tick(struct kap_replog *d)
{
    delivery_enter(d);
    if (d->now < d->listens_until && has_heard_all(d))
        d->listens_until = 0;
    link_tick(d);
    view_tick(d);
    weight_tick(d);
    input_tick(d);
    retraction_tick(d);
    commands_tick(d);
    calls_tick(d);
    proposals_tick(d);
    commit(d);
    log_tick(d);
    store_tick(d);
    sources_forget(d);
    free_spares(d);
    sync_tick(d);
    link_flush(d);
    d->ticked_at = d->now;
    delivery_check(d);
    if (d->input.reader.ticked)
        d->input.reader.ticked(d->input.reader.ctx);
}

int64_t kap_replog_deadline(const struct kap_replog *d)
{
    const int64_t times[] = { link_deadline(d),  view_deadline(d),  proposals_deadline(d),
                              store_deadline(d), sync_deadline(d),  lead_deadline(d),
                              input_deadline(d), calls_deadline(d), spares_deadline(d) };
    int64_t at = d->unseen ? d->now : d->config.forget_ns > 0 ? d->sources.forget_at : INT64_MAX;
    for (size_t i = 0; i < KAP_COUNT(times); i++)
        at = KAP_MIN(at, times[i]);
    return at;
}

static int64_t lease_end(const struct kap_replog *d)
{
    int64_t until = INT64_MAX;
    if (d->view.role == FOLLOWS) /* for deliveries that the leader asks this member for */
        for (size_t i = 0; i < d->npeers; i++)
            if (d->peers[i].contact.process == d->view.leader)
                return d->peers[i].contact.answered_at + KAP_LEASE_NS;
    if (d->view.role != LEADS || view_wait_ns(d) == INT64_MAX)
        return 0;
    for (size_t i = 0; i < d->npeers; i++)
        if (view_has(d, d->peers[i].contact.process))
            until = KAP_MIN(until, view_trusts_until(d, &d->peers[i]));
    return until;
}

struct kap_replog_lease kap_replog_lease(const struct kap_replog *d)
{
    const int64_t careful_ns = view_is_cut_off(d) ? KAP_HEARD_AGAIN_NS : 0;
    const int64_t until_ns = has_rule(d, KAP_REPLOG_LEASE) ? lease_end(d) : INT64_MAX;
    return (struct kap_replog_lease){ until_ns, careful_ns, careful_ns ? d->view.changed_at : 0 };
}

size_t kap_replog_view(const struct kap_replog *d, struct kap_str *ret, size_t max)
{
    const size_t n = KAP_MIN(d->view.n, max);
    for (size_t i = 0; i < n; i++)
        ret[i] = kap_str(d->view.members[i].id);
    return n;
}

struct kap_replog_stats kap_replog_stats(const struct kap_replog *d)
{
    struct kap_replog_stats s = d->stats;
    s.records = d->sources.by_key.n;
    s.states = d->pending.chains.n;
    for (size_t i = 0; i < d->npeers; i++)
        s.link_bytes += d->peers[i].link.waits;
    s.at_risk = d->view.n > 1 ? 0 : d->pending.nunstored;
    s.backlog = d->view.n < 2 ? 0 : s.pending + (d->view.role == LEADS ? 0 : s.proposals);
    s.unconfirmed = d->view.role == LEADS ? d->log.last - d->lead.stable : s.proposals;
    s.busy = d->pending.under_way + (d->view.leaving && (!d->view.left || link_is_busy(d)));
    s.leads = d->view.role == LEADS;
    s.will_store = store_deadline(d) != INT64_MAX;
    s.view = d->view.number;
    return s;
}

/* ---- life ---- */

struct kap_replog *kap_replog_new(const struct kap_replog_config *config, const struct kap_replog_io *io)
{
    struct kap_replog *d = KAP_NEW(struct kap_replog);
    d->config = *config;
    d->io = *io;
    snprintf(d->self, sizeof d->self, "%.*s", KAP_STR_ARG(config->self));
    d->config.self = kap_str(d->self);
    d->config.delay_ns = config->delay_ns ? config->delay_ns : 10 * KAP_S;
    d->config.max_pending = config->max_pending ? config->max_pending : 1000000;
    kap_random_seed(&d->random, config->seed);
    d->process = kap_random_u64(&d->random) | 1;
    delivery_enter(d);
    d->started_at = d->ticked_at = d->now;
    d->named.d = d;
    view_init(d);
    pending_init(d);
    sources_init(d);
    input_init(d);
    d->handlers = kap_map_new();
    d->routes = kap_map_new();
    return d;
}

static void free_all(struct kap_map *m)
{
    size_t i = 0;
    void *value;
    while (kap_map_next(m, &i, NULL, &value))
        kap_free(value);
    kap_map_free(m);
}

void kap_replog_free(struct kap_replog *d)
{
    if (!d)
        return;
    while (d->proposals.first)
        proposal_free(d, d->proposals.first);
    kap_free_list_free(&d->proposals.spares);
    pending_done(d);
    log_done(d);
    for (size_t i = 0; i < d->npeers; i++) {
        join_forget(&d->peers[i]);
        link_free(&d->peers[i].link);
    }
    lead_done(d);
    sources_done(d);
    commands_done(d);
    calls_done(d);
    input_done(d);
    kap_free((void *)d->named.v);
    kap_buf_done(&d->named.note);
    free_all(d->handlers);
    free_all(d->routes);
    kap_buf_done(&d->blob);
    kap_buf_done(&d->text);
    kap_free(d);
}

void kap_replog_load_position(struct kap_replog *d, struct kap_str blob)
{
    struct reader r = { .in = blob };
    const uint64_t last = get_number(&r);
    struct term terms[TERMS_MAX];
    const size_t n = get_terms(&r, terms);
    if (r.bad)
        return;
    const bool incomplete = r.in.n > 0 && get_number(&r) > 0; /* Kapacitor 0.1.0 stores neither this nor the time */
    log_note_stop(d, r.in.n > 0 ? get_signed(&r) : 0);
    log_restart_at(d, last);
    log_set_terms(d, terms, n, incomplete);
    log_note_restart(d);
    view_restore(d, n ? terms[n - 1].number : 0);
}

/* Data that members received while others were down are sent to those again after a restart. If all members were
 * restarted, only the disk shows that these events are old. Events after the stored position may be lost, and are
 * accepted again. */
static void recall_record(struct kap_replog *d, const struct kap_replog_event *latest, uint64_t index)
{
    if (latest->derived || d->log.nterms == 0 || index == 0 || index > d->log.last)
        return;
    const struct record record = { .message_ns = latest->time_ns,
                                   .raised_ns = latest->raised_ns,
                                   .newest = { latest->time_ns, 1 },
                                   .level = (int8_t)latest->level,
                                   .known = true,
                                   .is_loaded = true };
    source_set_record(source_of(d, latest->source), &record, index);
}

void kap_replog_load_state(struct kap_replog *d, const struct kap_replog_event *latest, uint64_t index,
                           struct kap_str blob)
{
    struct chain *c = chain_of(d, latest->topic, latest->id);
    recall_record(d, latest, index);
    log_note_restart(d);
    d->io.state_set(d->io.ctx, chain_topic(c), chain_id(c), blob);
    c->index = d->log.nterms ? KAP_MIN(index, d->log.last + 1) : 0; /* earlier formats have no positions in a log */
    c->time_ns = latest->time_ns;
    c->output = (struct output_id){ latest->time_ns, 1 };
}

void kap_replog_load_event(struct kap_replog *d, const struct kap_replog_event *ev, struct kap_str meta,
                           const struct kap_str *handlers, size_t nhandlers)
{
    struct reader r = { .in = meta };
    uint64_t index = d->log.last;
    log_note_restart(d);
    struct report report = { .at = { ev->time_ns, ev->nth + 1 },
                             .message_ns = ev->time_ns,
                             .raised_ns = ev->raised_ns,
                             .level = ev->level,
                             .previous = ev->previous,
                             .tells_changes = ev->tells_changes,
                             .is_loaded = true };
    if (meta.n && get_bytes(&r, 1).p[0] == META_VERSION) {
        index = get_number(&r);
        report.at.n = (uint32_t)get_number(&r);
        report.ordinal = r.in.n ? (uint32_t)get_number(&r) : 0;
        report.at.time_ns = r.in.n ? get_signed(&r) : ev->time_ns;
    }
    const char *names[HANDLERS_MAX];
    const size_t n = KAP_MIN(nhandlers, KAP_COUNT(names));
    for (size_t i = 0; i < n; i++)
        names[i] = handler_name(d, handlers[i]);
    struct pending *e = pending_new(d, NULL, ev, &report, index, names, n);
    if (e)
        pending_is_stored(d, e);
}

/* An event may be on the disk without the state that it led to. An alert node would then raise it again. The record follows
 * the state: with the level before this event, the next one would count as no change. */
void kap_replog_loaded(struct kap_replog *d)
{
    for (const struct pending *e = d->pending.oldest; e && d->config.persist_states && d->io.state_from_event;
         e = e->next) {
        struct chain *c = e->chain;
        const bool is_later = c->index ? e->index >= c->index && e->ev.time_ns > c->time_ns : e->index > d->log.last;
        if (!is_later)
            continue;
        d->io.state_from_event(d->io.ctx, &e->ev);
        chain_changed(d, c, KAP_MIN(e->index, d->log.last + 1), (struct latest){ e->ev.time_ns, e->report.at });
        if (e->ev.derived)
            continue;
        struct source *s = source_of(d, e->ev.source);
        struct record record = s->record;
        record_accept(&record, &e->report, 0);
        source_set_record(s, &record, KAP_MIN(e->index, d->log.last));
    }
}
