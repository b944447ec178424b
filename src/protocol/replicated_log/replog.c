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

void replog_send_notice(struct kap_replog *replog, enum kap_replog_notice_kind kind, struct kap_str member,
                        const char *text)
{
    const struct kap_replog_notice n = { .kind = kind, .member = member, .text = text };
    replog->stats.bad_messages += kind == KAP_REPLOG_BAD_MESSAGE;
    replog->io.notice(replog->io.ctx, &n);
}

const char *intern_handler(struct kap_replog *replog, struct kap_str name)
{
    if (replog->latest_handler && kap_str_is(name, replog->latest_handler))
        return replog->latest_handler;
    char *known = kap_map_get(replog->handlers, name);
    if (!known) {
        known = kap_strndup(name.n ? name.p : "", name.n);
        kap_map_put(replog->handlers, name, known);
    }
    return replog->latest_handler = known;
}

void replog_enter(struct kap_replog *replog)
{
    replog->now = kap_clock_mono(replog->config.clock);
    /* A long gap between ticks means that this process was suspended, and the others may have continued without it. The
     * writes and commands that have waited in its sockets would then raise events from an old state, so it stays
     * passive for a moment. */
    if (replog->view.n > 1 && replog->ticked_at && replog->now - replog->ticked_at > KAP_TAKEOVER_NS - KAP_S)
        replog->passive_until = replog->now + PASSIVE_NS;
}

/* Starts the deliveries that the latest events, results and acknowledgements allow. */
static void commit_events(struct kap_replog *replog)
{
    replog->is_tick_due = false;
    lead_commit(replog);
}

/* --- Messages --- */

void replog_dispatch_part(struct kap_replog *replog, struct peer *from, enum part part, struct kap_str bytes)
{
    struct reader r = { .in = bytes };
    switch (part) {
    case PART_LOG_ENTRY: log_on_entry(replog, from, bytes); break;
    case PART_LEADER_TRANSFER: log_on_leader_transfer(replog, &r); break;
    case PART_OFFER: lead_on_offer(replog, from, &r); break;
    case PART_OFFER_REJECTED: {
        const uint64_t serial = get_number(&r);
        const struct kap_replog_key source = get_key(&r);
        /* Ignore a rejection by a former leader. The entry with which it had accepted the equal event may never have
         * reached us. */
        if (replog->view.role == ROLE_FOLLOWER && replog->view.leader == from->contact.process && !r.bad)
            proposals_remove_offered(replog, source_get(replog, source), serial);
        break;
    }
    case PART_CLAIM: view_on_claim(replog, from, &r); break;
    case PART_CLAIM_ACCEPTED: view_on_claim_accepted(replog, from, &r); break;
    case PART_JOIN: join_on_request(replog, from, &r); break;
    case PART_SEND_CHANGES: join_on_send_changes(replog, from, &r); break;
    case PART_DELIVERED: lead_on_delivered(replog, from, &r); break;
    case PART_DELIVER: route_on_deliver(replog, from, &r); break;
    case PART_DELIVERY_FAILED: route_on_failed(replog, from, &r); break;
    case PART_COMMAND: commands_on_command(replog, from, &r); break;
    case PART_EXECUTED: commands_on_executed(replog, &r); break;
    case PART_WRITE: input_on_write(replog, from, &r); break;
    case PART_WRITE_IN_LOG: input_on_write_in_log(replog, from, &r); break;
    case PART_PROBE: break;
    case PART_CALL:
    case PART_RESPONSE:
    case PART_CALL_MADE:
    case PART_CALL_FAILED:
    case PART_READ:
    case PART_DATA: calls_on_part(replog, from, part, &r); break;
    default: join_on_item(replog, from, part, &r);
    }
    if (r.bad)
        replog_send_notice(replog, KAP_REPLOG_BAD_MESSAGE, kap_str(from->id), "a part of a message cannot be read");
}

void kap_replog_receive(struct kap_replog *replog, struct kap_str member, struct kap_str bytes)
{
    replog_enter(replog);
    struct peer *p = peer_by_id(replog, member);
    if (!p || !p->is_listed || bytes.n == 0)
        return;
    if (bytes.p[0] == MESSAGE_RELAYED)
        relay_receive(replog, bytes);
    else
        link_receive(replog, p, bytes, true);
    if (replog->view.role == ROLE_LEADER && !view_has(replog, p->contact.process))
        view_check_rivals(replog);
    commit_events(replog);
}

/* --- Events and alert states --- */

/* Numbers a new event of this member, and returns the facts by which the leader decides whether it is a duplicate. */
static struct event_report number_event(struct kap_replog *replog, struct source *s, struct kap_replog_event *ev)
{
    const struct event_report report = source_make_report(replog, s, ev);
    ev->nth = report.output_id.n - 1;
    ev->encoded = KAP_STR("");
    replog->stats.submitted++;
    replog->is_tick_due = true;
    return report;
}

enum kap_status kap_replog_submit(struct kap_replog *replog, const struct kap_replog_event *given,
                                  struct kap_error *err)
{
    pending_prefetch(replog, given);
    replog_enter(replog);
    struct kap_replog_event ev = *given;
    /* A flood of repeated levels for one failing handler must not displace the new alerts of all others. */
    const size_t limit = replog->config.max_pending * (ev.level == ev.previous ? 1 : 2);
    if (replog->stats.pending + replog->stats.proposals >= limit) {
        replog->io.release(replog->io.ctx, ev.decoded);
        replog->stats.refused++;
        return kap_fail(err, KAP_ELIMIT, "%zu alert events are pending", replog->stats.pending);
    }
    struct source *s = source_get(replog, ev.source);
    const struct event_report report = number_event(replog, s, &ev);
    proposal_new(replog, s, &ev, &report);
    return KAP_OK;
}

void replog_enter_with_work(struct kap_replog *replog)
{
    replog_enter(replog);
    replog->is_tick_due = true;
}

/* Begins an entry point that only a leader handles. Returns false on other members, and then releases `decoded` unless
 * it is NULL. */
static bool enter_as_leader(struct kap_replog *replog, void *decoded)
{
    replog_enter_with_work(replog);
    if (replog->view.role != ROLE_LEADER && decoded)
        replog->io.release(replog->io.ctx, decoded);
    return replog->view.role == ROLE_LEADER;
}

void kap_replog_accept(struct kap_replog *replog, const struct kap_replog_event *given)
{
    struct kap_replog_event ev = *given;
    if (!enter_as_leader(replog, ev.decoded))
        return;
    ev.is_single = true;
    struct source *s = source_get(replog, ev.source);
    const struct event_report report = number_event(replog, s, &ev);
    lead_accept(replog, s, &ev, &report, 0, 0);
}

void kap_replog_notify(struct kap_replog *replog, const struct kap_replog_event *ev, const struct kap_str *handlers,
                       size_t n)
{
    if (enter_as_leader(replog, ev->decoded))
        lead_notify(replog, ev, handlers, n);
}

void kap_replog_state_changed(struct kap_replog *replog, struct kap_str topic, struct kap_str id, int64_t time_ns)
{
    if (!enter_as_leader(replog, NULL))
        return;
    struct alert_queue *aq = alert_queue_get(replog, topic, id);
    lead_log_state(replog, aq, alert_queue_latest_at(aq, time_ns));
}

/* A leader that is transferring the lead leaves the states to its successor. */
bool kap_replog_may_decide(const struct kap_replog *replog)
{
    return replog->view.role == ROLE_LEADER && !view_is_passing_lead(replog) && !join_is_receiving(replog) &&
           !view_awaits_rival(replog) && !replog->view.stronger_since && replog->now >= replog->passive_until;
}

bool kap_replog_has_pending(const struct kap_replog *replog, struct kap_str topic, struct kap_str id)
{
    const struct alert_queue *aq = alert_queue_find(replog, topic, id);
    return aq && aq->queues;
}

bool kap_replog_has_pending_for(const struct kap_replog *replog, struct kap_str topic, struct kap_str id,
                                struct kap_str handler)
{
    const struct alert_queue *aq = alert_queue_find(replog, topic, id);
    for (uint32_t i = 0; aq && aq->queues && i < aq->queues->n; i++)
        if (aq->queues->v[i].first && kap_str_is(handler, aq->queues->v[i].handler))
            return true;
    return false;
}

void kap_replog_store_state(struct kap_replog *replog, struct kap_str topic, struct kap_str id)
{
    alert_queue_mark_dirty(replog, alert_queue_get(replog, topic, id));
}

bool kap_replog_report_outcome(struct kap_replog *replog, struct kap_replog_key key, struct kap_str handler,
                               enum kap_delivery_verdict verdict)
{
    replog_enter(replog);
    replog->is_tick_due = true;
    return lead_handle_outcome(replog, key, intern_handler(replog, handler), verdict);
}

void kap_replog_pass_on_refusal(struct kap_replog *replog, struct kap_replog_key key, struct kap_str handler)
{
    replog_enter(replog);
    replog->is_tick_due = true;
    route_note_refusal(replog, key, handler);
}

void kap_replog_note_late(struct kap_replog *replog, struct kap_str topic, struct kap_str id)
{
    struct alert_queue *aq = alert_queue_find(replog, topic, id);
    if (aq)
        aq->was_sent_late = true;
}

void kap_replog_note_grouped(struct kap_replog *replog, struct kap_str topic, struct kap_str id,
                             struct kap_str group_id)
{
    struct alert_queue *aq = alert_queue_find(replog, topic, id), *group = alert_queue_find(replog, topic, group_id);
    if (group)
        group->is_group = true;
    if (!aq || !group)
        return;
    aq->was_sent_before_view &= group->was_sent_before_view;
    aq->delivered_index = group->delivered_index;
    aq->was_sent_partitioned |= group->was_sent_partitioned;
    alert_queue_note_delivery(replog, aq);
    alert_queue_mark_dirty(replog, aq);
    if (replog->view.role == ROLE_LEADER)
        lead_schedule_next_delivery(replog, aq);
}

void kap_replog_forget(struct kap_replog *replog, struct kap_str topic, struct kap_str id)
{
    struct alert_queue *aq = alert_queue_find(replog, topic, id);
    if (aq && !aq->queues && !aq->is_dirty && !lead_has_checks(replog) && !sync_is_running(replog))
        alert_queue_free(replog, aq);
}

void kap_replog_drop_topic(struct kap_replog *replog, struct kap_str topic)
{
    replog_enter(replog);
    if (replog->view.role == ROLE_LEADER)
        log_append(replog, LOG_TOPIC, topic);
    log_drop_topic(replog, topic, replog->log.last, true);
}

/* --- The list of members --- */

/* Returns an unused slot in `peers`, or else reclaims that of a former member. Returns NULL if all are in use. */
static struct peer *find_free_slot(struct kap_replog *replog)
{
    if (replog->npeers < KAP_COUNT(replog->peers))
        return &replog->peers[replog->npeers++];
    for (size_t i = 0; i < replog->npeers; i++)
        if (!replog->peers[i].is_listed) {
            join_forget(&replog->peers[i]);
            input_forget(&replog->peers[i]);
            link_free(&replog->peers[i].link);
            return &replog->peers[i];
        }
    return NULL;
}

/* Marks a member as listed, and creates its peer if necessary. Returns NULL if there is no slot for it. */
static struct peer *list_peer(struct kap_replog *replog, struct kap_str id)
{
    struct peer *p = peer_by_id(replog, id);
    if (!p && (p = find_free_slot(replog))) {
        *p = (struct peer){ .id_hash = kap_str_hash(id) };
        snprintf(p->id, sizeof p->id, "%.*s", KAP_STR_ARG(id));
        link_reset(&p->link);
    }
    if (p && !p->is_listed) {
        p->is_listed = true;
        p->listed_at = replog->now;
        presence_note_listed(replog, p);
        standing_back_forget_beacons(p);
        link_schedule_header(p);
    }
    return p;
}

void kap_replog_set_members(struct kap_replog *replog, const struct kap_member_life *members, size_t n)
{
    replog_enter(replog);
    bool is_still_listed[KAP_MEMBERS_MAX] = { false };
    bool is_defined = true;
    const bool had_peers = replog->nlisted > 0;
    replog->nlisted = 0;
    for (size_t i = 0; i < n; i++) {
        if (kap_str_eq(members[i].id, replog->config.self)) {
            is_defined = members[i].life != KAP_LIFE_UNKNOWN;
            continue;
        }
        struct peer *p = list_peer(replog, members[i].id);
        if (!p)
            continue;
        is_still_listed[p - replog->peers] = true;
        replog->nlisted++;
        kap_failure_report_update(&p->failure, &members[i], replog->now);
        /* The connection to a missing member is back, so stay passive until its view is known. New definitions, such as
         * the end of a silence, may arrive before the first message of that view, and the driver would act on outdated
         * states. */
        if (members[i].linked && !p->is_connected && view_is_peer_missing(replog, p) && view_is_cut_off(replog) &&
            p->contact.process)
            replog->passive_until = replog->now + PASSIVE_NS;
        p->is_connected = members[i].linked;
        p->is_gossiping = members[i].gossips;
    }
    for (size_t i = 0; i < replog->npeers; i++)
        replog->peers[i].is_listed = is_still_listed[i];
    replog->has_definitions = replog->has_definitions || is_defined;
    if (replog->nlisted == 0)
        health_note_alone(replog);
    if (replog->nlisted == 0 && had_peers)
        replog->left_alone_at = replog->now;
    view_tick(replog);
    standing_back_tick(replog);
    commit_events(replog);
}

bool kap_replog_has_peers(const struct kap_replog *replog)
{
    return replog->nlisted > 0;
}

void kap_replog_leave(struct kap_replog *replog)
{
    replog_enter(replog);
    view_begin_leaving(replog);
    proposals_flush(replog);
    view_tick(replog);
}

uint64_t kap_replog_flush(struct kap_replog *replog)
{
    if (!replog->proposals.first || !has_rule(replog, KAP_REPLOG_STATE_GAP))
        return 0;
    replog_enter_with_work(replog);
    proposals_flush(replog);
    const uint64_t number = kap_replog_send_command(replog, KAP_STR(""));
    return number ? number : UINT64_MAX;
}

void kap_replog_cancel_leave(struct kap_replog *replog)
{
    replog_enter(replog);
    view_cancel_leaving(replog);
}

void kap_replog_detach(struct kap_replog *replog)
{
    replog_enter(replog);
    log_drop_pending(replog);
    retracted_events_discard(replog);
    while (replog->proposals.first)
        proposal_free(replog, replog->proposals.first);
}

void kap_replog_forget_history(struct kap_replog *replog)
{
    replog_enter(replog);
    /* If this server leads after it is added, its deletions must not count as later than the cluster's states. */
    struct alert_queue *aq;
    for (size_t i = 0; (aq = kap_table_next(&replog->pending.alert_queues, &i));)
        aq->index = aq->delivered_index = 0;
    if (replog->log.nterms == 0)
        return;
    const struct term own = replog->log.terms[replog->log.nterms - 1];
    log_set_terms(replog, &own, 1, replog->log.is_incomplete);
    store_soon(replog);
}

/* --- Ticks, the lease and statistics --- */

/* Returns whether all members have responded as our followers since this member became passive. There is no other view
 * then. */
static bool have_all_responded(const struct kap_replog *replog)
{
    for (size_t i = 0; i < replog->npeers; i++)
        if (replog->peers[i].is_listed && replog->peers[i].contact.echoed_at < replog->passive_until - PASSIVE_NS)
            return false;
    return replog->view.role == ROLE_LEADER;
}

/* Empties the free lists of events once a second. After a burst their items are spread over the heap, and each keeps a
 * page in memory. */
static void trim_free_lists(struct kap_replog *replog)
{
    if (replog->now < replog->trim_free_lists_at)
        return;
    replog->trim_free_lists_at = replog->now + KAP_S;
    kap_free_list_free(&replog->pending.free_list);
    kap_free_list_free(&replog->proposals.free_list);
}

static int64_t free_lists_deadline(const struct kap_replog *replog)
{
    return replog->pending.free_list.n || replog->proposals.free_list.n ? replog->trim_free_lists_at : INT64_MAX;
}

void kap_replog_tick(struct kap_replog *replog)
{
    replog_enter(replog);
    if (replog->now < replog->passive_until && have_all_responded(replog))
        replog->passive_until = 0;
    link_tick(replog);
    health_tick(replog);
    view_tick(replog);
    standing_back_tick(replog);
    weight_tick(replog);
    input_tick(replog);
    retraction_tick(replog);
    retracted_events_tick(replog);
    commands_tick(replog);
    calls_tick(replog);
    proposals_tick(replog);
    commit_events(replog);
    log_tick(replog);
    store_tick(replog);
    sources_expire(replog);
    trim_free_lists(replog);
    sync_tick(replog);
    link_flush(replog);
    congestion_tick(replog);
    replog->ticked_at = replog->now;
    replog_check_invariants(replog);
    if (replog->input.reader.on_tick)
        replog->input.reader.on_tick(replog->input.reader.ctx);
}

int64_t kap_replog_deadline(const struct kap_replog *replog)
{
    const int64_t times[] = { link_deadline(replog),  view_deadline(replog),  proposals_deadline(replog),
                              store_deadline(replog), sync_deadline(replog),  lead_deadline(replog),
                              input_deadline(replog), calls_deadline(replog), free_lists_deadline(replog) };
    int64_t at = replog->is_tick_due            ? replog->now
                 : replog->config.forget_ns > 0 ? replog->sources.sweep_at
                                                : INT64_MAX;
    for (size_t i = 0; i < KAP_COUNT(times); i++)
        at = KAP_MIN(at, times[i]);
    return at;
}

/* Returns until when this member may send events. On the leader that is the earliest time at which a follower could
 * take over. Returns 0 if it may send none. */
static int64_t lease_end(const struct kap_replog *replog)
{
    int64_t until = INT64_MAX;
    /* A follower needs a lease for the deliveries that the leader delegates to it. A later view may have removed it,
     * and its deliveries are then outdated. */
    if (replog->view.role == ROLE_FOLLOWER)
        for (size_t i = 0; i < replog->npeers; i++)
            if (replog->peers[i].contact.process == replog->view.leader &&
                replog->peers[i].contact.status.view_number <= replog->view.number)
                return replog->peers[i].contact.echoed_at + KAP_LEASE_NS;
    if (replog->view.role != ROLE_LEADER || view_delivery_delay_ns(replog) == INT64_MAX)
        return 0;
    for (size_t i = 0; i < replog->npeers; i++)
        if (view_has(replog, replog->peers[i].contact.process))
            until = KAP_MIN(until, view_lease_until(replog, &replog->peers[i]));
    return until;
}

struct kap_replog_lease kap_replog_lease(const struct kap_replog *replog)
{
    const int64_t careful_ns = view_is_cut_off(replog) ? KAP_HEARD_AGAIN_NS : 0;
    const int64_t until_ns = has_rule(replog, KAP_REPLOG_LEASE) ? lease_end(replog) : INT64_MAX;
    return (struct kap_replog_lease){ until_ns, careful_ns, careful_ns ? replog->view.changed_at : 0 };
}

size_t kap_replog_view(const struct kap_replog *replog, struct kap_str *ret, size_t max)
{
    const size_t n = KAP_MIN(replog->view.n, max);
    for (size_t i = 0; i < n; i++)
        ret[i] = kap_str(replog->view.members[i].id);
    return n;
}

struct kap_replog_stats kap_replog_stats(const struct kap_replog *replog)
{
    struct kap_replog_stats s = replog->stats;
    s.records = replog->sources.by_key.n;
    s.states = replog->pending.alert_queues.n;
    for (size_t i = 0; i < replog->npeers; i++)
        s.link_bytes += replog->peers[i].link.unacked_bytes;
    s.at_risk = replog->view.n > 1 ? 0 : replog->pending.nunstored;
    s.backlog = replog->view.n < 2 ? 0 : s.pending + (replog->view.role == ROLE_LEADER ? 0 : s.proposals);
    s.unconfirmed = replog->view.role == ROLE_LEADER ? replog->log.last - replog->lead.stable_index : s.proposals;
    s.busy = replog->pending.nin_progress +
             (replog->view.is_leaving && (!replog->view.has_left || link_is_busy(replog)));
    s.leads = replog->view.role == ROLE_LEADER;
    s.will_store = store_deadline(replog) != INT64_MAX;
    s.view = replog->view.number;
    return s;
}

/* --- Creation, cleanup and loading from disk --- */

struct kap_replog *kap_replog_new(const struct kap_replog_config *config, const struct kap_replog_io *io)
{
    struct kap_replog *replog = KAP_NEW(struct kap_replog);
    replog->config = *config;
    replog->io = *io;
    snprintf(replog->self, sizeof replog->self, "%.*s", KAP_STR_ARG(config->self));
    replog->config.self = kap_str(replog->self);
    replog->config.delay_ns = config->delay_ns ? config->delay_ns : 10 * KAP_S;
    replog->config.max_pending = config->max_pending ? config->max_pending : 1000000;
    kap_random_seed(&replog->random, config->seed);
    replog->process = kap_random_u64(&replog->random) | 1;
    replog_enter(replog);
    replog->started_at = replog->ticked_at = replog->now;
    replog->named.replog = replog;
    view_init(replog);
    pending_init(replog);
    sources_init(replog);
    input_init(replog);
    replog->handlers = kap_map_new();
    replog->routes = kap_map_new();
    return replog;
}

static void free_map_and_values(struct kap_map *m)
{
    size_t i = 0;
    void *value;
    while (kap_map_next(m, &i, NULL, &value))
        kap_free(value);
    kap_map_free(m);
}

void kap_replog_free(struct kap_replog *replog)
{
    if (!replog)
        return;
    while (replog->proposals.first)
        proposal_free(replog, replog->proposals.first);
    kap_free_list_free(&replog->proposals.free_list);
    pending_done(replog);
    log_done(replog);
    for (size_t i = 0; i < replog->npeers; i++) {
        join_forget(&replog->peers[i]);
        link_free(&replog->peers[i].link);
    }
    lead_done(replog);
    standing_back_done(replog);
    retracted_events_discard(replog);
    sources_done(replog);
    commands_done(replog);
    calls_done(replog);
    input_done(replog);
    kap_free((void *)replog->named.v);
    kap_buf_done(&replog->named.note);
    free_map_and_values(replog->handlers);
    free_map_and_values(replog->routes);
    kap_buf_done(&replog->scratch);
    kap_buf_done(&replog->message_scratch);
    kap_free(replog);
}

void kap_replog_load_position(struct kap_replog *replog, struct kap_str blob)
{
    struct reader r = { .in = blob };
    const uint64_t last = get_number(&r);
    struct term terms[TERMS_MAX];
    const size_t n = get_terms(&r, terms);
    /* The oldest stored form ends here, and is not used. Its position also covers the pending events that the member
     * gave up when it stopped. They would count as delivered when another member brings them. */
    if (r.bad || r.in.n == 0)
        return;
    const bool incomplete = get_number(&r) > 0;
    log_note_stop(replog, r.in.n > 0 ? get_signed(&r) : 0, n ? terms[n - 1].first_index : 0);
    log_restart_at(replog, last);
    log_set_terms(replog, terms, n, incomplete);
    log_note_restart(replog);
    view_raise_number(replog, n ? terms[n - 1].number : 0);
}

/* Restores the record of a source, which says what its latest accepted event is, from the stored state of its alert.
 *
 * After a restart, a member is sent the points again that others received while it was down. If all members were
 * restarted, only the disk shows that the resulting events are old. Events after the stored end of the log may have
 * been lost, so they get no record, and are accepted again. */
static void restore_record(struct kap_replog *replog, const struct kap_replog_event *latest, uint64_t index)
{
    if (latest->is_derived || replog->log.nterms == 0 || index == 0 || index > replog->log.last)
        return;
    const struct source_record record = { .message_ns = latest->time_ns,
                                          .raised_ns = latest->raised_ns,
                                          .newest_id = { latest->time_ns, 1 },
                                          .level = (int8_t)latest->level,
                                          .has_event = true,
                                          .is_loaded = true };
    source_set_record(source_get(replog, latest->source), &record, index);
}

void kap_replog_load_state(struct kap_replog *replog, const struct kap_replog_event *latest, uint64_t index,
                           struct kap_str blob)
{
    struct alert_queue *aq = alert_queue_get(replog, latest->topic, latest->id);
    restore_record(replog, latest, index);
    log_note_restart(replog);
    replog->io.state_set(replog->io.ctx, alert_queue_topic(aq), alert_queue_id(aq), blob);
    aq->index = replog->log.nterms ? KAP_MIN(index, replog->log.last + 1)
                                   : 0; /* Data of earlier formats have no log indexes. */
    /* The deliveries are not stored, so the event may have been delivered. */
    aq->delivered_index = aq->index <= replog->log.last ? aq->index : 0;
    aq->time_ns = latest->time_ns;
    aq->output_id = (struct output_id){ latest->time_ns, 1 };
}

void kap_replog_load_event(struct kap_replog *replog, const struct kap_replog_event *ev, struct kap_str meta,
                           const struct kap_str *handlers, size_t nhandlers)
{
    struct reader r = { .in = meta };
    uint64_t index = replog->log.last;
    log_note_restart(replog);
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
        names[i] = intern_handler(replog, handlers[i]);
    struct pending_event *e = pending_new(replog, NULL, ev, &report, index, names, nhandlers);
    if (e)
        pending_mark_stored(replog, e);
}

/* An event may be on disk without the state that it led to, and an alert node would then raise it again. So the state
 * is made from the event. The source's record is updated too: with the level from before this event, the next one would
 * count as no change. */
void kap_replog_finish_loading(struct kap_replog *replog)
{
    for (const struct pending_event *e = replog->pending.oldest;
         e && replog->config.persist_states && replog->io.state_from_event; e = e->next) {
        struct alert_queue *aq = e->alert_queue;
        const bool is_later = aq->index ? e->index >= aq->index && e->ev.time_ns > aq->time_ns
                                        : e->index > replog->log.last;
        if (!is_later)
            continue;
        replog->io.state_from_event(replog->io.ctx, &e->ev);
        alert_queue_note_change(replog, aq, KAP_MIN(e->index, replog->log.last + 1),
                                (struct latest_event_state){ e->ev.time_ns, e->report.output_id });
        if (e->ev.is_derived)
            continue;
        struct source *s = source_get(replog, e->ev.source);
        struct source_record record = s->record;
        record_accept(&record, &e->report, 0);
        source_set_record(s, &record, KAP_MIN(e->index, replog->log.last));
    }
}
