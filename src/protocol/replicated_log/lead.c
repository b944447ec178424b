/* The leader's work on alert events: it *accepts* an event by appending it to the replicated log, and starts a
 * *delivery* for each handler through the driver, which does the I/O. The end of a delivery is a log entry too.
 *
 * A delivery starts only when two entries are *committed*, which means that enough members have them: that of its
 * event, and the end of the alert's previous delivery. So a new leader neither sends an event twice nor an old one
 * after a newer one, except for an attempt that was in progress. Until then the *alert queue* (the undelivered events
 * of one topic and event ID) waits in a queue of scheduled checks, which lead_commit() works through.
 *
 * A *repetition* sends the current state of an alert to handlers again. A *late result* is the end of a delivery on a
 * member that does not lead, which it reports to the leader. A *view* is the list of members that share one leader and
 * log, and a *missing* member is outside of it but may be running. A *source* is one series with one event ID, and its
 * *record* describes its latest accepted event (output_id.h). A follower *offers* the leader those of its events that
 * the log lacks.
 *
 * internal/deliveries.h describes the lead_*() functions. They accept events, start and withdraw deliveries, handle
 * their results, and take over or give up the pending events with the lead. replog.h describes the kap_replog_*()
 * functions, by which the driver names the handlers of an event. */
#include "protocol/replicated_log/impl.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

void kap_replog_add_handler(struct kap_replog_handlers *to, struct kap_str handler)
{
    KAP_GROW(to->v, to->cap, to->n + 1);
    to->v[to->n++] = intern_handler(to->replog, handler);
}

void kap_replog_mark_muted(struct kap_replog_handlers *to)
{
    to->is_muted = true;
}

struct kap_buf *kap_replog_note_buffer(struct kap_replog_handlers *to)
{
    return to->replog->view.role == ROLE_LEADER && kap_replog_is_replicated(to->replog) ? &to->note : NULL;
}

struct kap_replog_key event_key(const struct kap_replog_event *ev)
{
    const int64_t parts[] = { (int64_t)ev->source.hi, (int64_t)ev->source.lo, ev->time_ns, ev->level, ev->nth };
    const XXH128_hash_t hash = XXH3_128bits(parts, sizeof parts);
    return (struct kap_replog_key){ hash.high64, hash.low64 };
}

/* --- Starting and ending deliveries --- */

/* Most alerts of the backlog that one call of lead_commit() checks. */
enum { BACKLOG_BATCH = 256 };

/* Schedules a check of an alert for when the log entry `index` is committed. First reclaims the queue's consumed front
 * if that has grown large. */
static void schedule_check(struct check_queue *q, struct alert_queue *aq, uint64_t index, int64_t scheduled_at)
{
    if (q->head > 1024 && q->head > q->n / 2) {
        q->n -= q->head;
        memmove(q->v, q->v + q->head, q->n * sizeof *q->v);
        q->head = 0;
    }
    KAP_GROW(q->v, q->cap, q->n + 1);
    q->v[q->n++] = (struct scheduled_check){ index, aq, scheduled_at };
}

bool lead_deliver(struct kap_replog *replog, struct pending_delivery *delivery)
{
    struct kap_replog_event *ev = &delivery->event->ev;
    if (!pending_decode(replog, delivery->event))
        return false;
    /* No task raises a repetition again after a kill, so only the stored state would show the missing members that it
     * may have arrived after their own deliveries. */
    if (ev->is_repetition && view_has_missing_peers(replog)) {
        store_through(replog, delivery->event);
        store_soon(replog);
    }
    delivery_start(replog, delivery, 0);
    ev->accepted_ns = delivery->event->accepted_at;
    ev->failures = delivery->failures;
    ev->passes_on_refusal = route_passes_on_refusal(replog, delivery);
    replog->io.deliver(replog->io.ctx, ev, kap_str(delivery->handler));
    return true;
}

/* The next delivery need not wait for missing members again, as it has waited as long as this one. */
void lead_schedule_next_delivery(struct kap_replog *replog, struct alert_queue *aq)
{
    if (aq->queues)
        schedule_check(&replog->lead.after_delivery, aq, replog->log.last, replog->now);
}

/* Logs and applies the end of a delivery, and schedules the alert's next one. It may free the event. */
static void end_pending_delivery(struct kap_replog *replog, struct pending_event *e, const char *handler,
                                 enum kap_delivery_verdict verdict)
{
    struct alert_queue *aq = e->alert_queue;
    const int64_t wall_ns = kap_clock_wall(replog->config.clock);
    struct kap_buf *entry = log_begin_entry(replog, LOG_DELIVERED);
    if (entry) {
        put_key(entry, e->ev.key);
        put_text(entry, kap_str(handler));
        put_number(entry, verdict);
        put_word(entry, (uint64_t)wall_ns);
        log_end_entry(replog);
    }
    pending_end_delivery(replog, e, handler, replog->log.last, verdict, wall_ns);
    lead_schedule_next_delivery(replog, aq);
}

static void end_delivery(struct kap_replog *replog, struct kap_replog_key key, const char *handler,
                         enum kap_delivery_verdict verdict)
{
    struct pending_event *e = pending_find(replog, key);
    if (e)
        end_pending_delivery(replog, e, handler, verdict);
}

/* Returns whether an older event is still pending under the handler's former name. After a rename, the new event would
 * otherwise overtake one that is being retried. */
static bool waits_for_former_name(const struct kap_replog *replog, const struct alert_queue *aq,
                                  const struct pending_delivery *delivery)
{
    for (size_t i = 0; i < aq->queues->n && replog->io.is_successor; i++) {
        const struct pending_delivery *other = aq->queues->v[i].first;
        if (other && other->event->index < delivery->event->index &&
            replog->io.is_successor(replog->io.ctx, alert_queue_topic(aq), kap_str(delivery->handler),
                                    kap_str(other->handler)))
            return true;
    }
    return false;
}

/* Starts the first delivery of each handler of an alert, if the members have its event and know that the previous
 * delivery has ended. A new leader then repeats only deliveries that were in progress. `wait_for_others_ns` is the time
 * that is left to missing members to deliver first. */
static void begin_attempts(struct kap_replog *replog, struct alert_queue *aq, int64_t wait_for_others_ns)
{
    bool is_early = false; /* Some delivery still has to wait for missing members. */
    for (size_t i = 0; aq->queues && i < aq->queues->n && !view_is_draining(replog); i++) {
        struct pending_delivery *delivery = aq->queues->v[i].first;
        if (!delivery || delivery->state != DELIVERY_WAITING ||
            (delivery->event->index > replog->lead.committed_index && has_rule(replog, KAP_REPLOG_COMMIT)) ||
            (aq->delivered_index > replog->lead.committed_index && has_rule(replog, KAP_REPLOG_IN_ORDER)))
            continue;
        if (replog->now - delivery->waiting_since < wait_for_others_ns) {
            is_early = true;
            continue;
        }
        if (delivery->is_sent_elsewhere) {
            end_delivery(replog, delivery->event->ev.key, delivery->handler, KAP_DELIVERY_DROPPED);
            return; /* The end of the delivery has scheduled this alert again. */
        }
        if (!waits_for_former_name(replog, aq, delivery) && !route_delegate(replog, delivery))
            lead_deliver(replog, delivery);
    }
    if (is_early)
        schedule_check(&replog->lead.after_commit, aq, replog->log.last, replog->now);
}

/* Computes up to which entry all followers have the log, and up to which it is committed. A commit does not wait for a
 * member that has just joined and is still busy with its start, that lags, or that is beyond the configured
 * redundancy. */
static void update_committed(struct kap_replog *replog)
{
    const size_t required = replog->config.redundancy ? replog->config.redundancy : replog->view.n;
    const uint64_t previous_index = replog->lead.committed_index;
    replog->lead.stable_index = replog->lead.committed_index = replog->log.last;
    for (size_t i = 0; i < replog->view.n; i++) {
        struct peer *p = peer_by_process(replog, replog->view.members[i].process);
        if (!p)
            continue;
        const uint64_t index = peer_last_index(replog, p);
        join_note_index(p, index);
        replog->lead.stable_index = KAP_MIN(replog->lead.stable_index, index);
        if (i < required && !p->join.admission_index && !view_is_peer_lagging(replog, p))
            replog->lead.committed_index = KAP_MIN(replog->lead.committed_index, index);
    }
    if (replog->lead.committed_index > previous_index || replog->lead.committed_index == replog->log.last)
        replog->lead.committed_at = replog->now;
}

/* Runs at most `limit` checks from the front of a queue, as far as their entries are committed and they are at least
 * `min_age_ns` old. If a test disables `rule`, the commit is not awaited. */
static void run_checks(struct kap_replog *replog, struct check_queue *q, enum kap_replog_rule rule,
                       int64_t wait_for_others_ns, int64_t min_age_ns, size_t limit)
{
    for (size_t n = 0; n < limit && q->head < q->n &&
                       (q->v[q->head].index <= replog->lead.committed_index || !has_rule(replog, rule)) &&
                       replog->now - q->v[q->head].scheduled_at >= min_age_ns;
         n++)
        begin_attempts(replog, q->v[q->head++].alert_queue, wait_for_others_ns);
}

static bool has_checks(const struct check_queue *q)
{
    return q->head < q->n;
}

bool lead_has_checks(const struct kap_replog *replog)
{
    return has_checks(&replog->lead.after_commit) || has_checks(&replog->lead.after_delivery) ||
           has_checks(&replog->lead.backlog);
}

static void clear_checks(struct kap_replog *replog)
{
    struct check_queue *const all[] = { &replog->lead.after_commit, &replog->lead.after_delivery,
                                        &replog->lead.backlog };
    for (size_t i = 0; i < KAP_COUNT(all); i++)
        all[i]->head = all[i]->n = 0;
}

int64_t lead_deadline(const struct kap_replog *replog)
{
    const int64_t wait_for_others_ns = view_delivery_delay_ns(replog);
    if (replog->view.role != ROLE_LEADER || !has_checks(&replog->lead.backlog) || wait_for_others_ns == INT64_MAX)
        return INT64_MAX;
    const struct scheduled_check *first = &replog->lead.backlog.v[replog->lead.backlog.head];
    return first->index <= replog->lead.committed_index ? first->scheduled_at + wait_for_others_ns : INT64_MAX;
}

void lead_commit(struct kap_replog *replog)
{
    if (replog->view.role != ROLE_LEADER)
        return;
    update_committed(replog);
    log_trim(replog, sync_limit_trim(replog, replog->lead.stable_index));
    if (!lead_has_checks(replog))
        return;
    const int64_t wait_for_others_ns = view_delivery_delay_ns(replog);
    if (wait_for_others_ns == INT64_MAX)
        return;
    run_checks(replog, &replog->lead.after_delivery, KAP_REPLOG_IN_ORDER, wait_for_others_ns, 0, SIZE_MAX);
    run_checks(replog, &replog->lead.after_commit, KAP_REPLOG_COMMIT, wait_for_others_ns, wait_for_others_ns, SIZE_MAX);
    run_checks(replog, &replog->lead.backlog, KAP_REPLOG_COMMIT, wait_for_others_ns, wait_for_others_ns, BACKLOG_BATCH);
}

/* Returns whether this member leads and has delegated the delivery to a follower. */
static bool is_delegated(const struct kap_replog *replog, const struct pending_delivery *delivery)
{
    return delivery->peer_process && replog->view.role == ROLE_LEADER;
}

bool lead_withdraw(struct kap_replog *replog, struct pending_delivery *delivery)
{
    if (delivery->state != DELIVERY_IN_PROGRESS || is_delegated(replog, delivery) ||
        !replog->io.withdraw(replog->io.ctx, &delivery->event->ev, kap_str(delivery->handler)))
        return false;
    delivery_stop(replog, delivery);
    return true;
}

void lead_take_back(struct kap_replog *replog, struct pending_delivery *delivery)
{
    delivery_stop(replog, delivery);
    delivery->peer_process = 0;
    delivery->waiting_since = replog->now;
    schedule_check(&replog->lead.after_commit, delivery->event->alert_queue, replog->log.last, replog->now);
}

void lead_pause(struct kap_replog *replog)
{
    for (struct pending_event *e = replog->pending.oldest; e; e = e->next)
        for (size_t i = 0; i < e->ndeliveries; i++)
            lead_withdraw(replog, &e->deliveries[i]);
}

void lead_resume(struct kap_replog *replog)
{
    for (const struct pending_event *e = replog->pending.oldest; e; e = e->next)
        schedule_check(&replog->lead.backlog, e->alert_queue, replog->log.last, replog->now);
}

void lead_split(struct kap_replog *replog)
{
    for (struct pending_event *e = replog->pending.nin_progress ? replog->pending.oldest : NULL; e; e = e->next)
        for (size_t i = 0; i < e->ndeliveries; i++) {
            struct pending_delivery *delivery = &e->deliveries[i];
            if (lead_withdraw(replog, delivery))
                schedule_check(&replog->lead.backlog, e->alert_queue, replog->log.last, replog->now);
            else
                delivery->was_sent_before_view = delivery->state == DELIVERY_IN_PROGRESS;
        }
}

void lead_end(struct kap_replog *replog)
{
    lead_pause(replog);
    for (struct pending_event *e = replog->pending.oldest; e; e = e->next)
        for (size_t i = 0; i < e->ndeliveries; i++)
            if (e->deliveries[i].state == DELIVERY_IN_PROGRESS) {
                retraction_note_sent(replog, &e->deliveries[i]);
                if (replog->io.note_running_attempt)
                    replog->io.note_running_attempt(replog->io.ctx, &e->ev, kap_str(e->deliveries[i].handler));
                /* The attempt may still succeed. Its result is then reported to the next leader. */
                delivery_stop(replog, &e->deliveries[i]);
            }
    clear_checks(replog);
}

static void note_late(struct kap_replog *replog, struct kap_replog_key key, const char *handler, bool gave_up)
{
    KAP_GROW(replog->lead.late, replog->lead.late_cap, replog->lead.nlate + 1);
    replog->lead.late[replog->lead.nlate++] = (struct late_result){ key, handler, gave_up };
}

void lead_begin(struct kap_replog *replog)
{
    replog->stats.take_overs += replog->stats.pending;
    clear_checks(replog);
    for (struct pending_event *e = replog->pending.oldest; e; e = e->next) {
        /* After a start, the events on disk may have indexes beyond the stored end of the log. */
        e->index = KAP_MIN(e->index, replog->log.last);
        e->alert_queue->delivered_index = KAP_MIN(e->alert_queue->delivered_index, replog->log.last);
        for (size_t i = 0; i < e->ndeliveries; i++) {
            e->deliveries[i].waiting_since = replog->now;
            /* A delivery that the former leader has delegated to this member becomes its own. */
            e->deliveries[i].peer_process = 0;
            e->deliveries[i].next_follower = 0;
        }
        schedule_check(&replog->lead.backlog, e->alert_queue, replog->log.last, replog->now);
    }
    proposals_offer_again(replog);
    lead_save_late(replog);
    for (size_t i = 0; i < replog->lead.nlate; i++)
        end_delivery(replog, replog->lead.late[i].key, replog->lead.late[i].handler,
                     replog->lead.late[i].was_given_up ? KAP_DELIVERY_GAVE_UP : KAP_DELIVERY_SENT);
    replog->lead.nlate = 0;
}

void lead_send_result(struct peer *leader, struct kap_replog_key key, const char *handler, bool gave_up)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_key(&b, key);
    put_text(&b, kap_str(handler));
    put_number(&b, gave_up);
    link_add_part(leader, PART_DELIVERED, kap_buf_str(&b));
}

/* Reports a late result to the leader, which would otherwise repeat the delivery. Without a leader, it is kept for the
 * next. */
static void report_late_result(struct kap_replog *replog, struct kap_replog_key key, const char *handler, bool gave_up)
{
    struct peer *leader = view_leader(replog);
    if (!has_rule(replog, KAP_REPLOG_LATE_OUTCOME))
        return;
    if (!leader) {
        note_late(replog, key, handler, gave_up);
        return;
    }
    lead_send_result(leader, key, handler, gave_up);
}

void lead_save_late(struct kap_replog *replog)
{
    for (struct pending_event *e = replog->pending.oldest; e; e = e->next)
        for (size_t i = 0; i < e->ndeliveries; i++)
            if (e->deliveries[i].has_ended)
                note_late(replog, e->ev.key, e->deliveries[i].handler, e->deliveries[i].was_given_up);
}

void lead_report_late(struct kap_replog *replog)
{
    lead_save_late(replog);
    const size_t n = replog->lead.nlate;
    replog->lead.nlate = 0;
    for (size_t i = 0; i < n; i++)
        report_late_result(replog, replog->lead.late[i].key, replog->lead.late[i].handler,
                           replog->lead.late[i].was_given_up);
}

void lead_on_delivered(struct kap_replog *replog, const struct peer *from, struct reader *r)
{
    const struct kap_replog_key key = get_key(r);
    const char *handler = intern_handler(replog, get_text(r));
    const bool gave_up = get_number(r);
    struct pending_delivery *delivery = delivery_find(replog, key, handler);
    if (r->bad || !delivery || replog->view.role != ROLE_LEADER)
        return;
    if (!gave_up)
        route_note_peer_reached(replog, from, delivery);
    if (delivery->state == DELIVERY_WAITING || is_delegated(replog, delivery) || lead_withdraw(replog, delivery))
        end_delivery(replog, key, handler, gave_up ? KAP_DELIVERY_GAVE_UP : KAP_DELIVERY_SENT);
    else
        delivery->is_sent_elsewhere = true;
}

static bool is_one_of(const char *name, const char *const *v, size_t n)
{
    for (size_t i = 0; i < n; i++)
        if (v[i] == name)
            return true;
    return false;
}

void lead_drop_deliveries(struct kap_replog *replog, struct pending_event *e, const char *const *but, size_t nbut)
{
    const struct kap_replog_key key = e->ev.key;
    KAP_AUTO_FREE const char **names = KAP_ARRAY(const char *, e->ndeliveries);
    size_t n = 0;
    for (size_t i = 0; i < e->ndeliveries; i++) {
        struct pending_delivery *delivery = &e->deliveries[i];
        if (is_one_of(delivery->handler, but, nbut))
            continue;
        lead_withdraw(replog, delivery);
        if (delivery->state == DELIVERY_WAITING)
            names[n++] = delivery->handler;
        else
            delivery->is_sent_elsewhere = true;
    }
    for (size_t i = 0; i < n; i++)
        end_delivery(replog, key, names[i], KAP_DELIVERY_DROPPED);
    replog->stats.settled += n;
}

static struct pending_delivery *first_delivery(const struct alert_queue *aq, const char *handler)
{
    for (size_t i = 0; aq->queues && i < aq->queues->n; i++)
        if (aq->queues->v[i].handler == handler)
            return aq->queues->v[i].first;
    return NULL;
}

/* Returns whether the endpoint was sent the open alert before this delivery's event, as far as the events show. */
static bool has_sent_open_alert(const struct pending_delivery *delivery)
{
    return delivery->replaces_earlier ? delivery->was_alert_sent
                                      : delivery->event->ev.is_repetition || delivery->event->report.previous != 0;
}

/* Returns whether the event is a recovery that an incident handler does not need, as it never got the open alert. */
static bool is_needless(const struct pending_delivery *delivery, enum kap_delivery_keeps keeps)
{
    return keeps == KAP_DELIVERY_KEEPS_INCIDENT && !delivery->event->ev.is_repetition &&
           delivery->event->report.level == 0 && !has_sent_open_alert(delivery);
}

/* Ends the first delivery of a handler in favour of the next one, if there is one. Returns false if its attempt is in
 * progress, and may still succeed. */
static bool drop_delivery(struct kap_replog *replog, struct pending_delivery *delivery)
{
    if (delivery->state != DELIVERY_WAITING && !lead_withdraw(replog, delivery))
        return false;
    if (delivery->next) {
        /* The newer event continues the count of failed attempts. */
        delivery->next->failures = KAP_MAX(delivery->failures, delivery->next->failures);
        delivery->next->was_alert_sent = has_sent_open_alert(delivery);
        delivery->next->replaces_earlier = true;
    }
    end_pending_delivery(replog, delivery->event, delivery->handler, KAP_DELIVERY_DROPPED);
    return true;
}

/* Returns whether the delivery waits for a pause between messages, and the next one replaces it. A recovery does not
 * replace an alert that the endpoint has not been sent, so that a brief outage is still reported. */
static bool is_outdated_in_pause(const struct kap_replog *replog, const struct pending_delivery *delivery)
{
    if (!delivery || !delivery->next || !replog->io.is_replaceable_in_pause)
        return false;
    const struct pending_event *own = delivery->event, *next = delivery->next->event;
    return (own->report.level == 0 || next->report.level != 0 || has_sent_open_alert(delivery)) &&
           replog->io.is_replaceable_in_pause(replog->io.ctx, &own->ev, &next->ev, kap_str(delivery->handler));
}

/* Drops a handler's older events of an alert if the handler only needs the newest, and the first one has failed or
 * waits for a pause. If an attempt in progress stays and then ends, this function is called again. */
static void keep_newest(struct kap_replog *replog, struct alert_queue *aq, const char *handler)
{
    struct pending_delivery *delivery = first_delivery(aq, handler);
    while (is_outdated_in_pause(replog, delivery) && drop_delivery(replog, delivery))
        delivery = first_delivery(aq, handler);
    if (!delivery || !delivery->failures || !replog->io.keep_policy)
        return;
    const enum kap_delivery_keeps keeps = replog->io.keep_policy(replog->io.ctx, alert_queue_topic(aq),
                                                                 alert_queue_id(aq), kap_str(handler));
    while (delivery && keeps != KAP_DELIVERY_KEEPS_ALL && (delivery->next || is_needless(delivery, keeps)) &&
           drop_delivery(replog, delivery))
        delivery = first_delivery(aq, handler);
}

/* Handles a failed attempt. The driver retries by itself, unless the delivery is dropped, delegated or withdrawn
 * here. */
static void handle_failure(struct kap_replog *replog, struct pending_delivery *delivery, bool is_unreached)
{
    struct alert_queue *aq = delivery->event->alert_queue;
    const char *handler = delivery->handler;
    delivery->failures++;
    /* Store the event at once: it will be pending for a while, and the driver's callback `store` gets the end of stored
     * events only. */
    store_through(replog, delivery->event);
    if (replog->view.role == ROLE_LEADER && !view_is_draining(replog) && !delivery->is_sent_elsewhere)
        keep_newest(replog, aq, handler);
    if (first_delivery(aq, handler) != delivery)
        return; /* The delivery was dropped, and may have been freed. */
    if (replog->view.role != ROLE_LEADER)
        route_return_to_leader(replog, delivery);
    else if (!view_is_draining(replog) && !delivery->is_sent_elsewhere)
        route_note_failure(replog, delivery, is_unreached);
    else if (lead_withdraw(replog, delivery))
        schedule_check(&replog->lead.after_commit, delivery->event->alert_queue, replog->log.last, replog->now);
}

bool lead_handle_outcome(struct kap_replog *replog, struct kap_replog_key key, const char *handler,
                         enum kap_delivery_verdict verdict)
{
    struct pending_delivery *delivery = delivery_find(replog, key, handler);
    if (delivery && delivery->state != DELIVERY_IN_PROGRESS)
        delivery = NULL;
    if (verdict == KAP_DELIVERY_FAILED || verdict == KAP_DELIVERY_UNREACHED) {
        replog->stats.failed++;
        if (delivery)
            handle_failure(replog, delivery, verdict == KAP_DELIVERY_UNREACHED);
        return delivery != NULL;
    }
    if (delivery && replog->view.role == ROLE_LEADER)
        route_note_reached(replog, delivery);
    replog->stats.delivered += verdict == KAP_DELIVERY_SENT;
    replog->stats.gave_up += verdict == KAP_DELIVERY_GAVE_UP;
    if (delivery && replog->view.role == ROLE_LEADER) {
        struct alert_queue *aq = delivery->event->alert_queue;
        const bool has_backlog = delivery->next && delivery->next->next;
        end_pending_delivery(replog, delivery->event, handler, verdict);
        if (has_backlog && !view_is_draining(replog))
            keep_newest(replog, aq, handler);
    } else if (verdict == KAP_DELIVERY_DROPPED) {
        if (delivery)
            route_return_dropped(replog, delivery);
    } else {
        if (delivery) {
            delivery->has_ended = true;
            delivery->was_given_up = verdict == KAP_DELIVERY_GAVE_UP;
        }
        report_late_result(replog, key, handler, verdict == KAP_DELIVERY_GAVE_UP);
    }
    return delivery != NULL;
}

/* --- Accepting events --- */

/* Sets `nth` and the key of an event, such that no pending event has the same key. */
static void assign_key(const struct kap_replog *replog, const struct source_record *r, struct kap_replog_event *ev,
                       const struct event_report *report)
{
    ev->nth = record_nth(r, report, ev->time_ns);
    while (pending_find(replog, ev->key = event_key(ev)))
        ev->nth++;
}

/* Appends the log entry of an event, with the handlers in `replog->named`. `from` and `serial` identify a follower's
 * offer. */
static void write_event(struct kap_replog *replog, const struct kap_replog_event *ev, const struct event_report *report,
                        uint64_t from, uint64_t serial)
{
    struct kap_buf *entry = log_begin_entry(replog, LOG_EVENT);
    if (!entry)
        return;
    put_event(entry, ev, report);
    put_word(entry, from);
    put_number(entry, serial);
    put_number(entry, replog->named.n);
    for (size_t i = 0; i < replog->named.n; i++)
        put_text(entry, kap_str(replog->named.v[i]));
    put_text(entry, ev->note);
    log_end_entry(replog);
}

/* Removes from `replog->named` the handlers to which a joining member has already delivered the event. */
static void restrict_handlers(struct kap_replog *replog)
{
    size_t n = 0;
    for (size_t i = 0; i < replog->named.n; i++)
        if (is_one_of(replog->named.v[i], replog->lead.only_handlers, replog->lead.nonly))
            replog->named.v[n++] = replog->named.v[i];
    replog->named.n = n;
}

/* Has the driver apply an event and decide which handlers get it and whether a silence mutes it. The result is in
 * `replog->named`. */
static void decide_handlers(struct kap_replog *replog, struct kap_replog_event *ev)
{
    replog->named.n = 0;
    replog->named.is_muted = ev->is_decided = ev->is_muted = false;
    kap_buf_reset(&replog->named.note);
    ev->decoded = replog->io.accept(replog->io.ctx, ev, &replog->named);
    ev->note = kap_buf_str(&replog->named.note);
    ev->is_decided = true;
    ev->is_muted = replog->named.is_muted;
}

void lead_accept(struct kap_replog *replog, struct source *s, struct kap_replog_event *ev,
                 const struct event_report *report, uint64_t from, uint64_t serial)
{
    struct alert_queue *aq = alert_queue_get(replog, ev->topic, ev->id);
    struct event_report accepted = *report;
    accepted.ordinal = KAP_MAX(s->record.total + 1, report->ordinal);
    assign_key(replog, &s->record, ev, &accepted);
    if (!ev->encoded.n) {
        kap_buf_reset(&replog->scratch);
        replog->io.encode(replog->io.ctx, ev, &replog->scratch);
        ev->encoded = kap_buf_str(&replog->scratch);
    }
    ev->index = replog->log.last + 1;
    decide_handlers(replog, ev);
    if (replog->lead.only_handlers)
        restrict_handlers(replog);
    /* The driver may have replaced the decoded event, into which the topic and the ID pointed. */
    ev->topic = alert_queue_topic(aq);
    ev->id = alert_queue_id(aq);
    write_event(replog, ev, &accepted, from, serial);
    record_accept(&s->record, &accepted, replog->log.last);
    sources_note_recovery(replog, ev, &accepted, replog->log.last);
    alert_queue_note_change(replog, aq, replog->log.last,
                            (struct latest_event_state){ ev->time_ns, accepted.output_id });
    aq->is_muted = ev->is_muted;
    const bool has_earlier = aq->queues;
    if (pending_add(replog, aq, ev, &accepted, replog->log.last, replog->named.v, replog->named.n))
        schedule_check(&replog->lead.after_commit, aq, replog->log.last, replog->now);
    for (size_t i = 0; i < replog->named.n && has_earlier; i++)
        keep_newest(replog, aq, replog->named.v[i]);
    replog->stats.counted++;
}

void lead_accept_for(struct kap_replog *replog, struct source *s, struct kap_replog_event *ev,
                     const struct event_report *report, const char *const *handlers, size_t n)
{
    replog->lead.only_handlers = handlers;
    replog->lead.nonly = n;
    lead_accept(replog, s, ev, report, 0, 0);
    replog->lead.only_handlers = NULL;
}

/* Returns whether the handler's last pending delivery has the alert's current state, or a later event. */
static bool is_latest_pending(const struct alert_queue *aq, const char *handler)
{
    const struct pending_delivery *delivery = first_delivery(aq, handler);
    while (delivery && delivery->next)
        delivery = delivery->next;
    if (!delivery)
        return false;
    const struct pending_event *last = delivery->event;
    return last->ev.is_repetition ? last->ev.time_ns >= aq->time_ns
                                  : !output_is_before(last->report.output_id, aq->output_id);
}

/* Makes an event a repetition of the alert's state: gives it a random source, and so a key of its own, and encodes it
 * into `encoded`. */
static void prepare_repetition(struct kap_replog *replog, const struct alert_queue *aq, struct kap_replog_event *ev,
                               struct kap_buf *encoded)
{
    ev->source = (struct kap_replog_key){ kap_random_u64(&replog->random), kap_random_u64(&replog->random) };
    ev->topic = alert_queue_topic(aq);
    ev->id = alert_queue_id(aq);
    ev->time_ns = aq->time_ns;
    ev->is_repetition = true;
    ev->key = event_key(ev);
    replog->io.encode(replog->io.ctx, ev, encoded);
    ev->encoded = kap_buf_str(encoded);
}

/* Logs a repetition, and schedules its deliveries to the handlers in `replog->named`. */
static void accept_repetition(struct kap_replog *replog, struct alert_queue *aq, const struct kap_replog_event *ev)
{
    const struct event_report report = { .output_id = { aq->time_ns, 1 }, .level = ev->level };
    write_event(replog, ev, &report, 0, 0);
    alert_queue_note_change(replog, aq, replog->log.last, alert_queue_latest(aq));
    aq->is_muted = ev->is_muted;
    if (pending_new(replog, aq, ev, &report, replog->log.last, replog->named.v, replog->named.n))
        schedule_check(&replog->lead.after_commit, aq, replog->log.last, replog->now);
    replog->stats.repeated += replog->named.n > 0;
}

/* When two members have delivered events of an alert independently, it is not known which one arrived last. Handlers
 * that still have the newest event pending need no repetition. */
void lead_repeat(struct kap_replog *replog, struct alert_queue *aq)
{
    KAP_AUTO_BUF struct kap_buf encoded = { 0 };
    struct kap_replog_event ev = replog->io.latest_event(replog->io.ctx, alert_queue_topic(aq), alert_queue_id(aq));
    if (!ev.decoded)
        return;
    prepare_repetition(replog, aq, &ev, &encoded);
    decide_handlers(replog, &ev);
    size_t n = 0;
    for (size_t i = 0; i < replog->named.n; i++)
        if (!is_latest_pending(aq, replog->named.v[i]))
            replog->named.v[n++] = replog->named.v[i];
    replog->named.n = n;
    if (n > 0 || ev.is_muted || ev.note.n)
        accept_repetition(replog, aq, &ev);
    else if (ev.decoded)
        replog->io.release(replog->io.ctx, ev.decoded);
}

void lead_notify(struct kap_replog *replog, const struct kap_replog_event *given, const struct kap_str *handlers,
                 size_t n)
{
    KAP_AUTO_BUF struct kap_buf encoded = { 0 };
    struct alert_queue *aq = alert_queue_get(replog, given->topic, given->id);
    struct kap_replog_event ev = *given;
    ev.is_decided = true;
    prepare_repetition(replog, aq, &ev, &encoded);
    replog->named.n = 0;
    for (size_t i = 0; i < n; i++)
        kap_replog_add_handler(&replog->named, handlers[i]);
    accept_repetition(replog, aq, &ev);
}

void lead_log_state(struct kap_replog *replog, struct alert_queue *aq, struct latest_event_state latest)
{
    const bool is_muted = aq->is_muted && latest.time_ns == aq->time_ns;
    struct kap_buf *entry = log_begin_entry(replog, LOG_STATE);
    if (entry) {
        kap_buf_reset(&replog->scratch);
        (void)replog->io.state_get(replog->io.ctx, alert_queue_topic(aq), alert_queue_id(aq), &replog->scratch);
        put_text(entry, alert_queue_topic(aq));
        put_text(entry, alert_queue_id(aq));
        put_latest(entry, latest);
        put_text(entry, kap_buf_str(&replog->scratch));
        log_end_entry(replog);
    }
    alert_queue_note_change(replog, aq, replog->log.last, latest);
    aq->is_muted = is_muted;
}

/* Returns whether an offered event is from an outdated run of its task. A member that was suspended while the task was
 * changed processes its backlog with the old script, although another member has processed these points meanwhile.
 * Comparing the times first spares most offers the lookup of the state. */
static bool is_superseded(const struct kap_replog *replog, const struct kap_replog_event *ev)
{
    const struct alert_queue *aq = alert_queue_find(replog, ev->topic, ev->id);
    return aq && aq->time_ns >= ev->time_ns && replog->io.is_superseded &&
           replog->io.is_superseded(replog->io.ctx, ev, false);
}

void lead_on_offer(struct kap_replog *replog, struct peer *from, struct reader *r)
{
    const uint64_t serial = get_number(r);
    struct kap_replog_event ev;
    struct event_report report;
    get_event(r, &ev, &report);
    const uint64_t view = get_number(r);
    ev.note = get_text(r);
    if (r->bad || replog->view.role != ROLE_LEADER || report.output_id.n == 0)
        return;
    if (view < replog->view.leads_from)
        /* The offer was sent before this member began to lead. The follower offers all its events again, in their
         * order. */
        return;
    struct source *s = source_get(replog, ev.source);
    if (source_is_event_old(replog, s, &ev, &report) || is_superseded(replog, &ev)) {
        KAP_AUTO_BUF struct kap_buf b = { 0 };
        put_number(&b, serial);
        put_key(&b, ev.source);
        link_add_part(from, PART_OFFER_REJECTED, kap_buf_str(&b));
        return;
    }
    lead_accept(replog, s, &ev, &report, from->contact.process, serial);
    proposals_resolve(replog, s);
}

void lead_done(struct kap_replog *replog)
{
    kap_free(replog->lead.after_commit.v);
    kap_free(replog->lead.after_delivery.v);
    kap_free(replog->lead.backlog.v);
    kap_free(replog->lead.late);
}
