/* A *sync* sends a peer the changes that it lacks, while a member joins a *view*, which is the list of members that
 * share one leader and log (join.c). First the joining member syncs to the leader, and then the leader to that member.
 * The changes are those after the last log entry that both have. They are sent in portions as the link has capacity, so
 * the other members continue meanwhile.
 *
 * The steps are: pending (undelivered) events, source records (the latest accepted event of each series, see
 * output_id.h), states of alerts, and responses of shared calls (requests that one replica makes for all). After the
 * events the leader also sends the log entries written since the sync began, and from then on each new one. Records,
 * states and responses are sent as they are at that moment. So they are never older than the entries before them, and
 * the member has everything after the last part. What a joining member *retracts*, because the leader's side computes
 * it again (retraction.c), is left out.
 *
 * internal/join.h describes struct sync and the sync_*() functions. sync_begin() starts a sync, sync_tick() sends its
 * next portion, and sync_cancel() ends it early. By the others, the rest of the log avoids freeing what a sync still
 * needs. */
#include "protocol/replicated_log/impl.h"

enum { ITEMS_PER_TICK = 4096 }; /* Most items that one tick examines for one peer. */

/* Returns the number of handlers that still need the event. */
static size_t count_remaining(const struct pending_event *e)
{
    size_t n = 0;
    for (size_t i = 0; i < e->ndeliveries; i++)
        n += e->deliveries[i].state != DELIVERY_DONE && !e->deliveries[i].has_ended;
    return n;
}

void put_remaining_handlers(struct kap_buf *b, const struct pending_event *e)
{
    put_number(b, count_remaining(e));
    for (size_t i = 0; i < e->ndeliveries; i++)
        if (e->deliveries[i].state != DELIVERY_DONE && !e->deliveries[i].has_ended)
            put_text(b, kap_str(e->deliveries[i].handler));
}

/* Sends a pending event with the handlers that still need it. */
static void send_event(struct peer *to, const struct pending_event *e)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_number(&b, e->index);
    put_event(&b, &e->ev, &e->report);
    put_remaining_handlers(&b, e);
    link_add_part(to, PART_EVENT, kap_buf_str(&b));
}

static void send_record(struct peer *to, const struct source *s)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_record(&b, s);
    link_add_part(to, PART_RECORD, kap_buf_str(&b));
}

/* Returns the log entry at which our side of a partition began, or UINT64_MAX. Deliveries before that entry were made
 * while both sides had one leader. So they arrived before all later deliveries of other members. The last
 * common entry counts too, as it may be the view that has left the other member out. */
uint64_t sync_partition_index(const struct kap_replog *replog, uint64_t common_index)
{
    for (size_t i = 0; i < replog->log.nterms; i++)
        if (replog->log.terms[i].first_index >= common_index)
            return replog->log.terms[i].first_index;
    return UINT64_MAX;
}

/* Makes the leader send its own state of an alert, or the deletion if it has none. With `only_if_deleted`, it sends
 * only the deletion. */
static void send_retraction(struct peer *to, const struct alert_queue *aq, bool only_if_deleted)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_text(&b, alert_queue_topic(aq));
    put_text(&b, alert_queue_id(aq));
    put_number(&b, only_if_deleted);
    link_add_part(to, PART_RETRACTED, kap_buf_str(&b));
}

/* Returns whether the alert is open here, but may have ended so long ago that the leader has deleted its state. */
static bool may_have_ended_unnoticed(const struct kap_replog *replog, const struct alert_queue *aq)
{
    return is_past_retention(replog, aq->time_ns) && replog->io.is_open &&
           replog->io.is_open(replog->io.ctx, alert_queue_topic(aq), alert_queue_id(aq));
}

/* Returns whether the alert's latest event was muted, so that it is not pending although no handler was sent it. */
static bool is_muted(const struct kap_replog *replog, const struct alert_queue *aq)
{
    return aq->is_muted || (replog->io.is_held_back &&
                            replog->io.is_held_back(replog->io.ctx, alert_queue_topic(aq), alert_queue_id(aq)));
}

/* Sends the state of an alert if it has changed since the common entry, or if this side has delivered an event of
 * it. */
static void send_state(struct kap_replog *replog, struct peer *to, const struct alert_queue *aq)
{
    const uint64_t common_index = to->sync.common_index, partition_index = sync_partition_index(replog, common_index);
    const bool was_delivered = (aq->delivered_index >= partition_index && !aq->was_sent_before_view) ||
                               (aq->was_sent_late && !to->sync.is_from_leader);
    /* The result of a delivery is part of the state, so the leader sends the state for that too. */
    const bool has_result = to->sync.is_from_leader && replog->io.delivery_ended && aq->delivered_index > common_index;
    if (aq->index <= common_index && !was_delivered && !has_result && common_index > 0) {
        if (!to->sync.is_from_leader && may_have_ended_unnoticed(replog, aq))
            send_retraction(to, aq, true);
        return;
    }
    kap_buf_reset(&replog->scratch);
    /* The leader also sends the deletion of a state, as an empty state. */
    if (!replog->io.state_get(replog->io.ctx, alert_queue_topic(aq), alert_queue_id(aq), &replog->scratch) &&
        !(to->sync.is_from_leader && aq->index > common_index))
        return;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_text(&b, alert_queue_topic(aq));
    put_text(&b, alert_queue_id(aq));
    put_latest(&b, alert_queue_latest(aq));
    put_text(&b, kap_buf_str(&replog->scratch));
    put_number(&b, was_delivered);
    put_number(&b, aq->delivered_key);
    put_number(&b, aq->index);
    put_number(&b, is_muted(replog, aq));
    link_add_part(to, PART_STATE, kap_buf_str(&b));
}

/* --- The steps, one item at a time --- */

static void next_step(struct sync *cursor)
{
    cursor->step++;
    cursor->slot = cursor->rebuilds = 0;
}

/* Sends the next pending event. For one that both sides know, a joining member sends only the key, unless some handlers
 * have already received it there. After the last event, the leader sends the log entries written meanwhile. */
static void send_next_event(struct kap_replog *replog, struct peer *p)
{
    struct sync *cursor = &p->sync;
    const struct pending_event *e = cursor->event;
    if (!e || e->index > cursor->upto) {
        if (cursor->is_from_leader)
            log_send_after(replog, p, PART_LOG_ENTRY, cursor->upto);
        next_step(cursor);
        return;
    }
    cursor->event = e->next;
    if (!cursor->is_from_leader && e->index <= cursor->common_index && count_remaining(e) == e->ndeliveries)
        link_add_part(p, PART_PENDING, key_as_str(&e->ev.key));
    else if (!retraction_covers_event(replog, e))
        send_event(p, e);
}

/* Returns the next item of a hash table. At the end it returns NULL, and advances to the next step. A table that was
 * rebuilt meanwhile has its items in other slots, so it is read again from the start. */
static const void *next_item(const struct kap_table *t, struct sync *cursor)
{
    if (cursor->rebuilds != t->rebuilt) {
        cursor->rebuilds = t->rebuilt;
        cursor->slot = 0;
    }
    const void *item = kap_table_next(t, &cursor->slot);
    if (!item)
        next_step(cursor);
    return item;
}

static void send_next_record(struct kap_replog *replog, struct peer *p)
{
    struct sync *cursor = &p->sync;
    /* The leader sends all records, as a restarted member may have none. */
    const uint64_t common_index = cursor->is_from_leader ? 0 : cursor->common_index;
    const struct source *s = next_item(&replog->sources.by_key, cursor);
    if (s && s->record.has_event && (common_index == 0 || record_index(&s->record, replog->log.last) > common_index) &&
        !retraction_covers_record(replog, &s->record))
        send_record(p, s);
}

static void send_next_state(struct kap_replog *replog, struct peer *p)
{
    const struct alert_queue *aq = next_item(&replog->pending.alert_queues, &p->sync);
    if (aq && retraction_covers_state(replog, aq))
        send_retraction(p, aq, false);
    else if (aq)
        send_state(replog, p, aq);
}

/* Sends the next response of a shared call. Either side may lead later, and would repeat a request whose response it
 * lacks. Responses with data are left out, as a query may safely be repeated. */
static void send_next_response(struct kap_replog *replog, struct peer *p)
{
    const struct response *r = next_item(&replog->responses.by_key, &p->sync);
    if (r && r->state == RESPONSE_LOGGED && r->size == 0)
        calls_send_response(p, r);
}

static void send_collected(void *to, struct kap_str item)
{
    link_add_part(to, PART_COLLECTED, item);
}

/* Ends a sync. The leader adds the peer to the view, and a joining member reports that it has sent all its changes. */
static void finish_sync(struct kap_replog *replog, struct peer *p)
{
    p->sync.step = SYNC_NONE;
    if (p->sync.is_from_leader) {
        /* What internal handlers have collected is sent all at once, as the next log entry may change it. */
        if (replog->io.each_collected)
            replog->io.each_collected(replog->io.ctx, send_collected, p);
        join_admit(replog, p);
        return;
    }
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_number(&b, p->sync.common_index);
    put_number(&b, replog->join.round);
    link_add_part(p, PART_CHANGES_SENT, kap_buf_str(&b));
}

static void send_next(struct kap_replog *replog, struct peer *p)
{
    switch (p->sync.step) {
    case SYNC_NONE: break;
    case SYNC_EVENTS: send_next_event(replog, p); break;
    case SYNC_RECORDS: send_next_record(replog, p); break;
    case SYNC_STATES: send_next_state(replog, p); break;
    case SYNC_RESPONSES: send_next_response(replog, p); break;
    case SYNC_END: finish_sync(replog, p); break;
    }
}

/* --- Starting and running syncs --- */

void sync_begin(struct kap_replog *replog, struct peer *to, uint64_t common_index)
{
    KAP_INVARIANT(replog->view.role == ROLE_LEADER || replog->view.role == ROLE_OUTSIDE);
    /* A joining member sends all its pending events. If it was killed, its disk may have events beyond the stored end
     * of its log. */
    to->sync = (struct sync){ .step = SYNC_EVENTS,
                              .is_from_leader = replog->view.role == ROLE_LEADER,
                              .common_index = common_index,
                              .upto = replog->view.role == ROLE_LEADER ? replog->log.last : UINT64_MAX,
                              .event = replog->pending.oldest };
}

void sync_cancel(struct peer *p)
{
    p->sync.step = SYNC_NONE;
}

/* Returns whether the sync should go on: the peer is alive and keeps up, and this member still has its role in the
 * join. */
static bool should_continue(const struct kap_replog *replog, const struct peer *p)
{
    if (!p->is_listed || p->congestion.is_congested ||
        kap_liveness_by_time(p->contact.received_at, replog->now) == KAP_SILENT)
        return false;
    if (p->sync.is_from_leader)
        return replog->view.role == ROLE_LEADER && !(replog->view.is_leaving && replog->view.n > 1);
    return replog->view.role == ROLE_OUTSIDE && replog->join.asked_leader == p->contact.process;
}

void sync_tick(struct kap_replog *replog)
{
    for (size_t i = 0; i < replog->npeers; i++) {
        struct peer *p = &replog->peers[i];
        if (!p->sync.step)
            continue;
        if (!should_continue(replog, p)) {
            p->sync.step = SYNC_NONE;
            continue;
        }
        if (!p->sync.is_from_leader)
            /* The leader cannot respond before it has received everything, so the request to join must not time out. */
            join_note_progress(replog);
        const size_t limit_bytes = p->link.unacked_bytes + PACKET_BYTES;
        for (int n = 0; n < ITEMS_PER_TICK && p->sync.step && link_has_capacity(p) &&
                        p->link.unacked_bytes + p->link.out.n < limit_bytes;
             n++)
            send_next(replog, p);
    }
}

int64_t sync_deadline(const struct kap_replog *replog)
{
    for (size_t i = 0; i < replog->npeers; i++)
        if (replog->peers[i].sync.step && link_has_capacity(&replog->peers[i]))
            return replog->now;
    return INT64_MAX;
}

/* --- Queries and notifications from the other files --- */

bool sync_is_running(const struct kap_replog *replog)
{
    for (size_t i = 0; i < replog->npeers; i++)
        if (replog->peers[i].sync.step)
            return true;
    return false;
}

bool sync_receives_log(const struct peer *p)
{
    return p->sync.is_from_leader && p->sync.step > SYNC_EVENTS;
}

uint64_t sync_limit_trim(const struct kap_replog *replog, uint64_t index)
{
    for (size_t i = 0; i < replog->npeers; i++)
        if (replog->peers[i].sync.is_from_leader && replog->peers[i].sync.step == SYNC_EVENTS)
            index = KAP_MIN(index, replog->peers[i].sync.upto);
    return index;
}

void sync_skip(struct kap_replog *replog, const struct pending_event *e)
{
    for (struct peer *p = replog->peers; p < replog->peers + replog->npeers; p++)
        if (p->sync.event == e)
            p->sync.event = e->next;
}
