/* The entry points of the replicated log, which replog.h explains. Most begin with replog_enter(), which reads the
 * clock, and pass the work on to another file of this folder. This file also keeps the list of peers (the other
 * members), dispatches the parts of received messages, runs the tick, computes the lease, and restores the state from
 * disk. impl.h defines the terms and the state.
 *
 * A *view* is the list of members that reach each other, and its first member is the leader. The *lease* is the time
 * until which a member may send events, as no other can have taken over. The *driver* is the code that calls these
 * functions and does the I/O. A *source* is one series with one event ID. Its event is a *proposal* until the leader
 * accepts it, and then *pending* until it is delivered. An *alert queue* has the pending events of one topic and event
 * ID.
 *
 * impl.h describes the replog_*() functions and intern_handler(), which the other files call. */
#include "protocol/replicated_log/impl.h"

/* How long a member stays passive after a suspension or a network cut: it appends no input, and its driver does not act
 * on alert states. Messages of another view arrive within this time. */
#define PASSIVE_NS KAP_S

void replog_send_notice(struct kap_replog *d, enum kap_replog_notice_kind kind, struct kap_str member, const char *text)
{
    const struct kap_replog_notice n = { .kind = kind, .member = member, .text = text };
    d->stats.bad_messages += kind == KAP_REPLOG_BAD_MESSAGE;
    d->io.notice(d->io.ctx, &n);
}

const char *intern_handler(struct kap_replog *d, struct kap_str name)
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

void replog_enter(struct kap_replog *d)
{
    d->now = kap_clock_mono(d->config.clock);
    /* A long gap between ticks means that this process was suspended, and the others may have continued without it. The
     * writes and commands that have waited in its sockets would then raise events from an old state, so it stays
     * passive for a moment. */
    if (d->view.n > 1 && d->ticked_at && d->now - d->ticked_at > KAP_TAKEOVER_NS - KAP_S)
        d->passive_until = d->now + PASSIVE_NS;
}

/* Starts the deliveries that the latest events, results and acknowledgements allow. */
static void commit_events(struct kap_replog *d)
{
    d->is_tick_due = false;
    lead_commit(d);
}

/* --- Messages --- */

void replog_dispatch_part(struct kap_replog *d, struct peer *from, enum part part, struct kap_str bytes)
{
    struct reader r = { .in = bytes };
    switch (part) {
    case PART_LOG_ENTRY: log_on_entry(d, from, bytes); break;
    case PART_LEADER_TRANSFER: log_on_leader_transfer(d, &r); break;
    case PART_OFFER: lead_on_offer(d, from, &r); break;
    case PART_OFFER_REJECTED: {
        const uint64_t serial = get_number(&r);
        const struct kap_replog_key source = get_key(&r);
        /* Ignore a rejection by a former leader. The entry with which it had accepted the equal event may never have
         * reached us. */
        if (d->view.role == ROLE_FOLLOWER && d->view.leader == from->contact.process && !r.bad)
            proposals_remove_offered(d, source_get(d, source), serial);
        break;
    }
    case PART_CLAIM: view_on_claim(d, from, &r); break;
    case PART_CLAIM_ACCEPTED: view_on_claim_accepted(d, from, &r); break;
    case PART_JOIN: join_on_request(d, from, &r); break;
    case PART_SEND_CHANGES: join_on_send_changes(d, from, &r); break;
    case PART_DELIVERED: lead_on_delivered(d, from, &r); break;
    case PART_DELIVER: route_on_deliver(d, from, &r); break;
    case PART_DELIVERY_FAILED: route_on_failed(d, from, &r); break;
    case PART_COMMAND: commands_on_command(d, from, &r); break;
    case PART_EXECUTED: commands_on_executed(d, &r); break;
    case PART_WRITE: input_on_write(d, from, &r); break;
    case PART_WRITE_IN_LOG: input_on_write_in_log(d, from, &r); break;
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
        replog_send_notice(d, KAP_REPLOG_BAD_MESSAGE, kap_str(from->id), "a part of a message cannot be read");
}

void kap_replog_receive(struct kap_replog *d, struct kap_str member, struct kap_str bytes)
{
    replog_enter(d);
    struct peer *p = peer_by_id(d, member);
    if (!p || !p->is_listed || bytes.n == 0)
        return;
    if (bytes.p[0] == MESSAGE_RELAYED)
        relay_receive(d, bytes);
    else
        link_receive(d, p, bytes, true);
    if (d->view.role == ROLE_LEADER && !view_has(d, p->contact.process))
        view_check_rivals(d);
    commit_events(d);
}

/* --- Events and alert states --- */

/* Numbers a new event of this member, and returns the facts by which the leader decides whether it is a duplicate. */
static struct event_report number_event(struct kap_replog *d, struct source *s, struct kap_replog_event *ev)
{
    const struct event_report report = source_make_report(d, s, ev);
    ev->nth = report.output_id.n - 1;
    ev->encoded = KAP_STR("");
    d->stats.submitted++;
    d->is_tick_due = true;
    return report;
}

enum kap_status kap_replog_submit(struct kap_replog *d, const struct kap_replog_event *given, struct kap_error *err)
{
    pending_prefetch(d, given);
    replog_enter(d);
    struct kap_replog_event ev = *given;
    if (d->stats.pending + d->stats.proposals >= d->config.max_pending) {
        d->io.release(d->io.ctx, ev.decoded);
        d->stats.refused++;
        return kap_fail(err, KAP_ELIMIT, "%zu alert events are pending", d->stats.pending);
    }
    struct source *s = source_get(d, ev.source);
    const struct event_report report = number_event(d, s, &ev);
    proposal_new(d, s, &ev, &report);
    return KAP_OK;
}

void replog_enter_with_work(struct kap_replog *d)
{
    replog_enter(d);
    d->is_tick_due = true;
}

/* Begins an entry point that only a leader handles. Returns false on other members, and then releases `decoded` unless
 * it is NULL. */
static bool enter_as_leader(struct kap_replog *d, void *decoded)
{
    replog_enter_with_work(d);
    if (d->view.role != ROLE_LEADER && decoded)
        d->io.release(d->io.ctx, decoded);
    return d->view.role == ROLE_LEADER;
}

void kap_replog_accept(struct kap_replog *d, const struct kap_replog_event *given)
{
    struct kap_replog_event ev = *given;
    if (!enter_as_leader(d, ev.decoded))
        return;
    ev.is_single = true;
    struct source *s = source_get(d, ev.source);
    const struct event_report report = number_event(d, s, &ev);
    lead_accept(d, s, &ev, &report, 0, 0);
}

void kap_replog_notify(struct kap_replog *d, const struct kap_replog_event *ev, const struct kap_str *handlers,
                       size_t n)
{
    if (enter_as_leader(d, ev->decoded))
        lead_notify(d, ev, handlers, n);
}

void kap_replog_state_changed(struct kap_replog *d, struct kap_str topic, struct kap_str id, int64_t time_ns)
{
    if (!enter_as_leader(d, NULL))
        return;
    struct alert_queue *aq = alert_queue_get(d, topic, id);
    lead_log_state(d, aq, alert_queue_latest_at(aq, time_ns));
}

/* A leader that is transferring the lead leaves the states to its successor. */
bool kap_replog_may_decide(const struct kap_replog *d)
{
    return d->view.role == ROLE_LEADER && !view_is_passing_lead(d) && !join_is_receiving(d) && !view_awaits_rival(d) &&
           !d->view.stronger_since && d->now >= d->passive_until;
}

bool kap_replog_has_pending(const struct kap_replog *d, struct kap_str topic, struct kap_str id)
{
    const struct alert_queue *aq = alert_queue_find(d, topic, id);
    return aq && aq->queues;
}

void kap_replog_store_state(struct kap_replog *d, struct kap_str topic, struct kap_str id)
{
    alert_queue_mark_dirty(d, alert_queue_get(d, topic, id));
}

bool kap_replog_report_outcome(struct kap_replog *d, struct kap_replog_key key, struct kap_str handler,
                               enum kap_delivery_verdict verdict)
{
    replog_enter(d);
    d->is_tick_due = true;
    return lead_handle_outcome(d, key, intern_handler(d, handler), verdict);
}

void kap_replog_pass_on_refusal(struct kap_replog *d, struct kap_replog_key key, struct kap_str handler)
{
    replog_enter(d);
    d->is_tick_due = true;
    route_note_refusal(d, key, handler);
}

void kap_replog_note_late(struct kap_replog *d, struct kap_str topic, struct kap_str id)
{
    struct alert_queue *aq = alert_queue_find(d, topic, id);
    if (aq)
        aq->was_sent_late = true;
}

void kap_replog_note_grouped(struct kap_replog *d, struct kap_str topic, struct kap_str id, struct kap_str group_id)
{
    struct alert_queue *aq = alert_queue_find(d, topic, id), *group = alert_queue_find(d, topic, group_id);
    if (group)
        group->is_group = true;
    if (!aq || !group)
        return;
    aq->was_sent_before_view &= group->was_sent_before_view;
    aq->delivered_index = group->delivered_index;
    aq->was_sent_partitioned |= group->was_sent_partitioned;
    alert_queue_mark_dirty(d, aq);
}

void kap_replog_forget(struct kap_replog *d, struct kap_str topic, struct kap_str id)
{
    struct alert_queue *aq = alert_queue_find(d, topic, id);
    if (aq && !aq->queues && !aq->is_dirty && !lead_has_checks(d) && !sync_is_running(d))
        alert_queue_free(d, aq);
}

void kap_replog_drop_topic(struct kap_replog *d, struct kap_str topic)
{
    replog_enter(d);
    if (d->view.role == ROLE_LEADER)
        log_append(d, LOG_TOPIC, topic);
    log_drop_topic(d, topic, d->log.last, true);
}

/* --- The list of members --- */

/* Returns an unused slot in `peers`, or else reclaims that of a former member. Returns NULL if all are in use. */
static struct peer *find_free_slot(struct kap_replog *d)
{
    if (d->npeers < KAP_COUNT(d->peers))
        return &d->peers[d->npeers++];
    for (size_t i = 0; i < d->npeers; i++)
        if (!d->peers[i].is_listed) {
            join_forget(&d->peers[i]);
            input_forget(&d->peers[i]);
            link_free(&d->peers[i].link);
            return &d->peers[i];
        }
    return NULL;
}

/* Marks a member as listed, and creates its peer if necessary. Returns NULL if there is no slot for it. */
static struct peer *list_peer(struct kap_replog *d, struct kap_str id)
{
    struct peer *p = peer_by_id(d, id);
    if (!p && (p = find_free_slot(d))) {
        *p = (struct peer){ .id_hash = kap_str_hash(id) };
        snprintf(p->id, sizeof p->id, "%.*s", KAP_STR_ARG(id));
        link_reset(&p->link);
    }
    if (p && !p->is_listed) {
        p->is_listed = true;
        p->listed_at = d->now;
        link_schedule_header(p);
    }
    return p;
}

void kap_replog_set_members(struct kap_replog *d, const struct kap_member_life *members, size_t n)
{
    replog_enter(d);
    bool is_still_listed[KAP_MEMBERS_MAX] = { false };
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
        is_still_listed[p - d->peers] = true;
        d->nlisted++;
        kap_failure_report_update(&p->failure, &members[i], d->now);
        /* The connection to a missing member is back, so stay passive until its view is known. New definitions, such as
         * the end of a silence, may arrive before the first message of that view, and the driver would act on outdated
         * states. */
        if (members[i].linked && !p->is_connected && view_is_peer_missing(d, p) && view_is_cut_off(d) &&
            p->contact.process)
            d->passive_until = d->now + PASSIVE_NS;
        p->is_connected = members[i].linked;
        p->is_gossiping = members[i].gossips;
    }
    for (size_t i = 0; i < d->npeers; i++)
        d->peers[i].is_listed = is_still_listed[i];
    d->has_definitions = d->has_definitions || is_defined;
    view_tick(d);
    standing_back_tick(d);
    commit_events(d);
}

void kap_replog_leave(struct kap_replog *d)
{
    replog_enter(d);
    view_begin_leaving(d);
    proposals_flush(d);
    view_tick(d);
}

uint64_t kap_replog_flush(struct kap_replog *d)
{
    if (!d->proposals.first || !has_rule(d, KAP_REPLOG_STATE_GAP))
        return 0;
    replog_enter_with_work(d);
    proposals_flush(d);
    const uint64_t number = kap_replog_send_command(d, KAP_STR(""));
    return number ? number : UINT64_MAX;
}

void kap_replog_cancel_leave(struct kap_replog *d)
{
    replog_enter(d);
    view_cancel_leaving(d);
}

void kap_replog_detach(struct kap_replog *d)
{
    replog_enter(d);
    log_drop_pending(d);
    retracted_events_discard(d);
    while (d->proposals.first)
        proposal_free(d, d->proposals.first);
}

/* --- Ticks, the lease and statistics --- */

/* Returns whether all members have responded as our followers since this member became passive. There is no other view
 * then. */
static bool have_all_responded(const struct kap_replog *d)
{
    for (size_t i = 0; i < d->npeers; i++)
        if (d->peers[i].is_listed && d->peers[i].contact.echoed_at < d->passive_until - PASSIVE_NS)
            return false;
    return d->view.role == ROLE_LEADER;
}

/* Empties the free lists of events once a second. After a burst their items are spread over the heap, and each keeps a
 * page in memory. */
static void trim_free_lists(struct kap_replog *d)
{
    if (d->now < d->trim_free_lists_at)
        return;
    d->trim_free_lists_at = d->now + KAP_S;
    kap_free_list_free(&d->pending.free_list);
    kap_free_list_free(&d->proposals.free_list);
}

static int64_t free_lists_deadline(const struct kap_replog *d)
{
    return d->pending.free_list.n || d->proposals.free_list.n ? d->trim_free_lists_at : INT64_MAX;
}

void kap_replog_tick(struct kap_replog *d)
{
    replog_enter(d);
    if (d->now < d->passive_until && have_all_responded(d))
        d->passive_until = 0;
    link_tick(d);
    health_tick(d);
    view_tick(d);
    standing_back_tick(d);
    weight_tick(d);
    input_tick(d);
    retraction_tick(d);
    retracted_events_tick(d);
    commands_tick(d);
    calls_tick(d);
    proposals_tick(d);
    commit_events(d);
    log_tick(d);
    store_tick(d);
    sources_expire(d);
    trim_free_lists(d);
    sync_tick(d);
    link_flush(d);
    d->ticked_at = d->now;
    replog_check_invariants(d);
    if (d->input.reader.on_tick)
        d->input.reader.on_tick(d->input.reader.ctx);
}

int64_t kap_replog_deadline(const struct kap_replog *d)
{
    const int64_t times[] = { link_deadline(d),  view_deadline(d),  proposals_deadline(d),
                              store_deadline(d), sync_deadline(d),  lead_deadline(d),
                              input_deadline(d), calls_deadline(d), free_lists_deadline(d) };
    int64_t at = d->is_tick_due ? d->now : d->config.forget_ns > 0 ? d->sources.sweep_at : INT64_MAX;
    for (size_t i = 0; i < KAP_COUNT(times); i++)
        at = KAP_MIN(at, times[i]);
    return at;
}

/* Returns until when this member may send events. On the leader that is the earliest time at which a follower could
 * take over. Returns 0 if it may send none. */
static int64_t lease_end(const struct kap_replog *d)
{
    int64_t until = INT64_MAX;
    /* A follower needs a lease for the deliveries that the leader delegates to it. */
    if (d->view.role == ROLE_FOLLOWER)
        for (size_t i = 0; i < d->npeers; i++)
            if (d->peers[i].contact.process == d->view.leader)
                return d->peers[i].contact.echoed_at + KAP_LEASE_NS;
    if (d->view.role != ROLE_LEADER || view_delivery_delay_ns(d) == INT64_MAX)
        return 0;
    for (size_t i = 0; i < d->npeers; i++)
        if (view_has(d, d->peers[i].contact.process))
            until = KAP_MIN(until, view_lease_until(d, &d->peers[i]));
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
    s.states = d->pending.alert_queues.n;
    for (size_t i = 0; i < d->npeers; i++)
        s.link_bytes += d->peers[i].link.unacked_bytes;
    s.at_risk = d->view.n > 1 ? 0 : d->pending.nunstored;
    s.backlog = d->view.n < 2 ? 0 : s.pending + (d->view.role == ROLE_LEADER ? 0 : s.proposals);
    s.unconfirmed = d->view.role == ROLE_LEADER ? d->log.last - d->lead.stable_index : s.proposals;
    s.busy = d->pending.nin_progress + (d->view.is_leaving && (!d->view.has_left || link_is_busy(d)));
    s.leads = d->view.role == ROLE_LEADER;
    s.will_store = store_deadline(d) != INT64_MAX;
    s.view = d->view.number;
    return s;
}

/* --- Creation, cleanup and loading from disk --- */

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
    replog_enter(d);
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

static void free_map_and_values(struct kap_map *m)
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
    kap_free_list_free(&d->proposals.free_list);
    pending_done(d);
    log_done(d);
    for (size_t i = 0; i < d->npeers; i++) {
        join_forget(&d->peers[i]);
        link_free(&d->peers[i].link);
    }
    lead_done(d);
    standing_back_done(d);
    retracted_events_discard(d);
    sources_done(d);
    commands_done(d);
    calls_done(d);
    input_done(d);
    kap_free((void *)d->named.v);
    kap_buf_done(&d->named.note);
    free_map_and_values(d->handlers);
    free_map_and_values(d->routes);
    kap_buf_done(&d->scratch);
    kap_buf_done(&d->message_scratch);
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
    /* Kapacitor 0.1.0 stored neither this flag nor the time that follows it. */
    const bool incomplete = r.in.n > 0 && get_number(&r) > 0;
    log_note_stop(d, r.in.n > 0 ? get_signed(&r) : 0);
    log_restart_at(d, last);
    log_set_terms(d, terms, n, incomplete);
    log_note_restart(d);
    view_raise_number(d, n ? terms[n - 1].number : 0);
}

/* Restores the record of a source, which says what its latest accepted event is, from the stored state of its alert.
 *
 * After a restart, a member is sent the points again that others received while it was down. If all members were
 * restarted, only the disk shows that the resulting events are old. Events after the stored end of the log may have
 * been lost, so they get no record, and are accepted again. */
static void restore_record(struct kap_replog *d, const struct kap_replog_event *latest, uint64_t index)
{
    if (latest->is_derived || d->log.nterms == 0 || index == 0 || index > d->log.last)
        return;
    const struct source_record record = { .message_ns = latest->time_ns,
                                          .raised_ns = latest->raised_ns,
                                          .newest_id = { latest->time_ns, 1 },
                                          .level = (int8_t)latest->level,
                                          .has_event = true,
                                          .is_loaded = true };
    source_set_record(source_get(d, latest->source), &record, index);
}

void kap_replog_load_state(struct kap_replog *d, const struct kap_replog_event *latest, uint64_t index,
                           struct kap_str blob)
{
    struct alert_queue *aq = alert_queue_get(d, latest->topic, latest->id);
    restore_record(d, latest, index);
    log_note_restart(d);
    d->io.state_set(d->io.ctx, alert_queue_topic(aq), alert_queue_id(aq), blob);
    aq->index = d->log.nterms ? KAP_MIN(index, d->log.last + 1) : 0; /* Data of earlier formats have no log indexes. */
    aq->time_ns = latest->time_ns;
    aq->output_id = (struct output_id){ latest->time_ns, 1 };
}

void kap_replog_load_event(struct kap_replog *d, const struct kap_replog_event *ev, struct kap_str meta,
                           const struct kap_str *handlers, size_t nhandlers)
{
    struct reader r = { .in = meta };
    uint64_t index = d->log.last;
    log_note_restart(d);
    struct event_report report = { .output_id = { ev->time_ns, ev->nth + 1 },
                                   .message_ns = ev->time_ns,
                                   .raised_ns = ev->raised_ns,
                                   .level = ev->level,
                                   .previous = ev->previous,
                                   .reports_changes = ev->reports_changes,
                                   .is_loaded = true };
    if (meta.n && get_bytes(&r, 1).p[0] == META_VERSION) {
        index = get_number(&r);
        report.output_id.n = (uint32_t)get_number(&r);
        report.ordinal = r.in.n ? (uint32_t)get_number(&r) : 0;
        report.output_id.time_ns = r.in.n ? get_signed(&r) : ev->time_ns;
    }
    KAP_AUTO_FREE const char **names = KAP_ARRAY(const char *, nhandlers);
    for (size_t i = 0; i < nhandlers; i++)
        names[i] = intern_handler(d, handlers[i]);
    struct pending_event *e = pending_new(d, NULL, ev, &report, index, names, nhandlers);
    if (e)
        pending_mark_stored(d, e);
}

/* An event may be on disk without the state that it led to, and an alert node would then raise it again. So the state
 * is made from the event. The source's record is updated too: with the level from before this event, the next one would
 * count as no change. */
void kap_replog_finish_loading(struct kap_replog *d)
{
    for (const struct pending_event *e = d->pending.oldest; e && d->config.persist_states && d->io.state_from_event;
         e = e->next) {
        struct alert_queue *aq = e->alert_queue;
        const bool is_later = aq->index ? e->index >= aq->index && e->ev.time_ns > aq->time_ns : e->index > d->log.last;
        if (!is_later)
            continue;
        d->io.state_from_event(d->io.ctx, &e->ev);
        alert_queue_note_change(d, aq, KAP_MIN(e->index, d->log.last + 1),
                                (struct latest_event_state){ e->ev.time_ns, e->report.output_id });
        if (e->ev.is_derived)
            continue;
        struct source *s = source_get(d, e->ev.source);
        struct source_record record = s->record;
        record_accept(&record, &e->report, 0);
        source_set_record(s, &record, KAP_MIN(e->index, d->log.last));
    }
}
