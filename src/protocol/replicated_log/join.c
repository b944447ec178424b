/* How a member joins a *view* (the members that share one leader and log): after its start, after it was cut off, or
 * when its own view has lost against another. Both sides may have accepted and delivered alert events meanwhile, so
 * they merge:
 *
 * 1. The member sends PART_JOIN. The leader finds the last log entry that both have, and responds with
 *    PART_SEND_CHANGES.
 * 2. The member sends its later changes (sync.c): pending events, source records and states of alerts.
 * 3. The leader accepts the new events, drops those that the member has delivered, and merges the states. Where both
 *    sides have delivered events of one alert, it sends the newest again, so that this arrives last.
 * 4. The leader sends PART_WELCOME and its own changes, which replace the member's pending events.
 * 5. The leader appends a view that includes the member.
 *
 * A *pending* event is accepted but not yet delivered to all its handlers. A *source record* (output_id.h) describes
 * the latest accepted event of one series, and an *alert queue* has the pending events of one alert. A *repetition*
 * sends the current state of an alert to its handlers again. The losing side *retracts* (withdraws) the changes that
 * the winner computes itself (retraction.c).
 *
 * internal/join.h describes the exported functions. join_ask() takes step 1 and join_admit() step 5, and the
 * join_on_*() functions handle the messages in between. put_record() and get_record() encode and decode source
 * records. */
#include "protocol/replicated_log/impl.h"

/* An event that a member has sent arrives at most this long after the member stopped. */
#define IN_FLIGHT_NS (3 * KAP_S)

/* --- Finding the last common log entry --- */

/* Returns the last entry of term `i`, in a log with `n` terms that ends at `last`. A term is the part that one view
 * wrote. */
static uint64_t term_end(const struct term *v, size_t n, size_t i, uint64_t last)
{
    return i + 1 < n ? v[i + 1].first_index - 1 : last;
}

/* Returns the last entry that our log shares with one that has the terms `v` and ends at `last`, or 0 if there is
 * none. */
static uint64_t find_common_index(const struct kap_replog *replog, const struct term *v, size_t n, uint64_t last)
{
    for (size_t i = replog->log.nterms; i-- > 0;)
        for (size_t k = n; k-- > 0;)
            if (replog->log.terms[i].number == v[k].number && replog->log.terms[i].leader == v[k].leader)
                return KAP_MIN(term_end(replog->log.terms, replog->log.nterms, i, replog->log.last),
                               term_end(v, n, k, last));
    return 0;
}

/* Reports the deliveries that this member may have attempted on its own side of a partition before it was killed. The
 * disk lacks the result of such an attempt, and the other side may have sent the same event and later ones before it.
 * Only events up to the common entry need this, as a later one has changed the state of its alert. */
static void report_attempts_before_restart(struct kap_replog *replog, uint64_t common_index)
{
    if (!replog->io.note_running_attempt || !common_index || replog->log.stopped_view_index < common_index)
        return;
    for (struct pending_event *e = replog->pending.oldest; e; e = e->next)
        for (size_t i = 0; i < e->ndeliveries && e->report.is_loaded && e->index <= common_index; i++)
            if (e->deliveries[i].state != DELIVERY_DONE && pending_decode(replog, e))
                replog->io.note_running_attempt(replog->io.ctx, &e->ev, kap_str(e->deliveries[i].handler));
}

/* --- Encoding source records --- */

void put_record(struct kap_buf *b, const struct source *s)
{
    const struct source_record *r = &s->record;
    put_key(b, s->key);
    put_signed(b, r->newest_id.time_ns);
    put_number(b, r->newest_id.n);
    put_signed(b, r->message_ns);
    put_signed(b, r->raised_ns);
    put_number(b, r->is_of_batch);
    put_number(b, r->is_loaded);
    put_signed(b, r->level);
    put_number(b, r->total);
}

struct source *get_record(struct kap_replog *replog, struct reader *r, struct source_record *ret)
{
    const struct kap_replog_key key = get_key(r);
    *ret = (struct source_record){ .has_event = true };
    ret->newest_id.time_ns = get_signed(r);
    ret->newest_id.n = (uint32_t)get_number(r);
    ret->message_ns = get_signed(r);
    ret->raised_ns = get_signed(r);
    ret->is_of_batch = get_number(r) != 0;
    ret->is_loaded = get_number(r) != 0;
    ret->level = (int8_t)get_signed(r);
    ret->total = (uint32_t)get_number(r);
    return r->bad ? NULL : source_get(replog, key);
}

/* --- The joining member ---
 *
 * A member that gets no response in time asks again, so two responses may arrive. Both sides use only the latest
 * request. Its number, the `round`, is in the messages that follow from it. */

/* Returns for how many milliseconds this member has delivered nothing because it was down, or 0 if that is not
 * known. */
static uint64_t downtime_ms(const struct kap_replog *replog)
{
    const int64_t down_ns = kap_clock_wall(replog->config.clock) - replog->log.stopped_ns;
    return replog->log.is_restarted && replog->log.stopped_ns && down_ns > 0 ? (uint64_t)(down_ns / KAP_MS) : 0;
}

void join_ask(struct kap_replog *replog, struct peer *leader)
{
    KAP_INVARIANT(replog->view.role == ROLE_OUTSIDE);
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_number(&b, replog->log.last);
    put_terms(replog, &b);
    put_number(&b, !replog->log.is_restarted && !replog->log.lacks_from);
    put_signed(&b, replog->input.position);
    put_number(&b, ++replog->join.round);
    put_number(&b, replog->log.is_restarted && replog->config.persist_states);
    put_number(&b, downtime_ms(replog));
    replog->join.asked_leader = leader->contact.process;
    replog->join.asked_at = replog->now;
    replog->join.is_welcomed = false;
    sync_cancel(leader);
    link_add_part(leader, PART_JOIN, kap_buf_str(&b));
}

void join_cancel(struct kap_replog *replog)
{
    replog->join.asked_leader = 0;
}

void join_note_progress(struct kap_replog *replog)
{
    replog->join.asked_at = replog->now;
}

void join_on_send_changes(struct kap_replog *replog, struct peer *from, struct reader *r)
{
    const uint64_t common_index = get_number(r);
    if (get_number(r) != replog->join.round || r->bad || replog->view.role != ROLE_OUTSIDE ||
        replog->join.asked_leader != from->contact.process)
        return;
    replog->join.asked_at = replog->now;
    /* Entries that the leader lacks show that this member was on its own side of a partition. It may not have noticed
     * that, if it took the silent members for ones without a view. */
    if (replog->log.last > common_index && !replog->log.is_restarted)
        input_note_partitioned(replog);
    report_attempts_before_restart(replog, common_index);
    retraction_begin(replog, from, common_index, get_signed(r));
    sync_begin(replog, from, common_index);
}

/* Adapts the indexes in alert queues and source records to the new leader's log, which ends at `last`, as those of our
 * former log mean nothing there. Also clears the records that this member has retracted, and old ones that the leader
 * may have deleted. It sends all that it still has. */
static void rebase_indexes(struct kap_replog *replog, uint64_t last)
{
    size_t i = 0;
    for (struct alert_queue *aq; (aq = kap_table_next(&replog->pending.alert_queues, &i));) {
        aq->delivered_index = 0;
        aq->was_sent_late = false;
        aq->index = KAP_MIN(aq->index, last);
    }
    i = 0;
    for (struct source *s; (s = kap_table_next(&replog->sources.by_key, &i));) {
        if (retraction_covers_record(replog, &s->record) ||
            (s->record.level && is_past_retention(replog, s->record.message_ns)))
            source_set_record(s, &(struct source_record){ 0 }, 0);
        s->record.index = (uint32_t)KAP_MIN(record_index(&s->record, replog->log.last), last);
    }
}

/* Discards a pending event, and the record of its source. The leader sends its records only after its events. If the
 * join is interrupted, a record without its event would make another view take that event for a delivered one. */
static void discard_pending(struct kap_replog *replog, struct pending_event *e)
{
    if (retraction_covers_event(replog, e))
        retracted_events_keep_pending(replog, e);
    if (!e->ev.is_repetition)
        source_set_record(source_get(replog, e->ev.source), &(struct source_record){ 0 }, 0);
    pending_drop(replog, e);
}

/* Discards our log and pending events when the leader begins to send its own. It has merged our changes, so each of
 * these events is pending there, was delivered, or is retracted. */
static void on_welcome(struct kap_replog *replog, struct reader *r)
{
    struct term terms[TERMS_MAX];
    const uint64_t last = get_number(r);
    const size_t n = get_terms(r, terms);
    r->bad |= last > LOG_INDEX_MAX;
    if (get_number(r) != replog->join.round || r->bad)
        return;
    presence_take_absences(replog, r);
    lead_save_late(replog);
    log_set_incomplete(replog, true);
    if (replog->config.persist_states)
        /* Store the flag first. After a crash, the dropped events must not look as if they had been delivered. */
        store_progress(replog);
    while (replog->pending.oldest)
        discard_pending(replog, replog->pending.oldest);
    rebase_indexes(replog, last);
    /* The log has no terms until all changes have arrived, so an interrupted join leaves nothing in common with
     * others. */
    log_restart_at(replog, last);
    memcpy(replog->join.terms, terms, n * sizeof *terms);
    replog->join.nterms = n;
    replog->join.is_welcomed = true;
    replog->join.asked_at = replog->now;
}

bool join_may_follow(struct kap_replog *replog, uint64_t number, const struct view_member *members, size_t n,
                     uint64_t index)
{
    if (replog->view.role != ROLE_OUTSIDE || !replog->join.is_welcomed)
        return true;
    for (size_t i = 0; i < n; i++) {
        if (members[i].process != replog->process)
            continue;
        const struct peer *leader = peer_by_process(replog, replog->join.asked_leader);
        log_set_terms(replog, replog->join.terms, replog->join.nterms, leader && leader->contact.status.is_incomplete);
        replog->join.is_welcomed = false;
        return true;
    }
    terms_add(replog->join.terms, &replog->join.nterms, (struct term){ number, members[0].process, index });
    return false;
}

/* Adds a pending event of the leader. The next two functions likewise apply its records and states. */
static void receive_event(struct kap_replog *replog, struct reader *r)
{
    struct kap_replog_event ev;
    struct event_report report;
    const uint64_t index = get_number(r);
    get_event(r, &ev, &report);
    size_t n;
    KAP_AUTO_FREE const char **handlers = get_handlers(replog, r, &n);
    if (!r->bad)
        pending_new(replog, NULL, &ev, &report, index, handlers, n);
}

static void receive_record(struct kap_replog *replog, struct reader *r)
{
    struct source_record taken;
    struct source *s = get_record(replog, r, &taken);
    if (s)
        source_set_record(s, &taken, replog->log.last);
}

static void receive_state(struct kap_replog *replog, struct reader *r)
{
    const struct kap_str topic = get_text(r), id = get_text(r);
    const struct latest_event_state latest = get_latest(r);
    const struct kap_str blob = get_text(r);
    if (r->bad)
        return;
    struct alert_queue *aq = alert_queue_get(replog, topic, id);
    replog->io.state_set(replog->io.ctx, alert_queue_topic(aq), alert_queue_id(aq), blob);
    alert_queue_note_change(replog, aq, replog->log.last, latest);
}

/* --- The leader --- */

void join_on_request(struct kap_replog *replog, struct peer *from, struct reader *r)
{
    struct term terms[TERMS_MAX];
    const uint64_t last = get_number(r);
    const size_t n = get_terms(r, terms);
    from->join.has_kept_running = get_number(r) != 0;
    from->join.position = get_signed(r);
    from->join.round = get_number(r);
    from->join.has_stored_all = get_number(r) != 0;
    const int64_t down_ns = (int64_t)(uint32_t)get_number(r) * KAP_MS;
    from->join.overlap_index = log_last_at(replog, replog->now - down_ns + IN_FLIGHT_NS);
    from->join.is_incomplete = from->contact.status.is_incomplete;
    from->join.has_unknown_events = false;
    sync_cancel(from);
    if (r->bad || replog->view.role != ROLE_LEADER || (replog->view.is_leaving && replog->view.n > 1))
        return;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    from->join.common_index = find_common_index(replog, terms, n, last);
    from->join.agreed_index = find_common_index(replog, terms, n, UINT64_MAX);
    report_attempts_before_restart(replog, from->join.common_index);
    put_number(&b, from->join.common_index);
    put_number(&b, from->join.round);
    put_signed(&b, replog->input.reader.evaluates_after ? replog->input.reader.evaluates_after(replog->input.reader.ctx)
                                                        : 0);
    link_add_part(from, PART_SEND_CHANGES, kap_buf_str(&b));
}

/* Keeps the joining member's record of a source until the end of its changes. */
static void keep_record(struct peer *from, struct kap_replog_key source, const struct source_record *record)
{
    if (!from->join.records)
        from->join.records = kap_map_new();
    kap_free(kap_map_del(from->join.records, key_as_str(&source)));
    struct source_record *copy = KAP_NEW(struct source_record);
    *copy = *record;
    kap_map_put(from->join.records, key_as_str(&source), copy);
}

/* Notes that the peer may not have delivered the event with this key, or some event of the source with this key. */
static void note_undelivered(struct peer *from, struct kap_replog_key key)
{
    if (!from->join.undelivered)
        from->join.undelivered = kap_map_new();
    kap_map_put(from->join.undelivered, key_as_str(&key), from);
}

/* Returns whether note_undelivered() was called for the key of an event or a source. */
static bool is_undelivered(const struct peer *from, struct kap_replog_key key)
{
    return from->join.undelivered && kap_map_get(from->join.undelivered, key_as_str(&key));
}

void join_forget(struct peer *p)
{
    size_t i = 0;
    void *record;
    while (p->join.records && kap_map_next(p->join.records, &i, NULL, &record))
        kap_free(record);
    kap_map_free(KAP_STEAL(p->join.records));
    kap_map_free(KAP_STEAL(p->join.undelivered));
    sync_cancel(p);
}

bool join_is_receiving(const struct kap_replog *replog)
{
    for (size_t i = 0; i < replog->npeers; i++) {
        const struct peer *p = &replog->peers[i];
        if ((p->join.records || p->join.undelivered) && !congestion_blocks_link(replog, p) &&
            kap_liveness_by_time(p->contact.received_at, replog->now) != KAP_SILENT)
            return true;
    }
    return false;
}

/* Returns whether an accepted event that is not pending at the peer must have been delivered. That does not hold after
 * every restart: the disk may lack undelivered events. */
static bool knows_deliveries(const struct peer *p)
{
    return p->join.has_kept_running || p->join.has_stored_all;
}

/* Returns whether our record covers an event of the joining member. An incomplete log has not counted all events, so an
 * equal level does not show that both sides have seen the same change. */
static bool is_covered(const struct kap_replog *replog, const struct peer *from, const struct source_record *record,
                       const struct event_report *report)
{
    const bool are_counts_known = !replog->log.is_incomplete && !from->join.is_incomplete;
    return are_counts_known ? record_covers(record, report) : record_has_event(record, report);
}

/* Returns the joining member's record of the event's source, or NULL if it has sent none. */
static const struct source_record *find_their_record(const struct peer *from, const struct pending_event *e)
{
    return from->join.records ? kap_map_get(from->join.records, key_as_str(&e->ev.source)) : NULL;
}

/* Returns whether the joining member has delivered one of our pending events. Up to the common entry it had the same
 * events. After that the sides may have got different points, so its record proves only its newest event. */
static bool has_delivered(const struct peer *from, const struct pending_event *e, uint64_t common_index)
{
    if (!knows_deliveries(from) || is_undelivered(from, e->ev.key))
        return false;
    if (e->index <= common_index)
        return true;
    const struct source_record *theirs = find_their_record(from, e);
    return theirs && record_is_of_event(theirs, &e->report) && !is_undelivered(from, e->ev.source);
}

/* Finds the sources in which the joining member is past an event that is pending only here. It is not known whether the
 * member has delivered that event or skipped it. All our events of such a source stay pending, and the newest event of
 * the alert is sent last. */
static void note_skipped_events(struct kap_replog *replog, struct peer *from, uint64_t common_index)
{
    for (const struct pending_event *e = replog->pending.oldest; e; e = e->next) {
        const struct source_record *theirs = find_their_record(from, e);
        if (e->index <= common_index || !theirs || is_undelivered(from, e->ev.key) ||
            !output_is_before(e->report.output_id, theirs->newest_id))
            continue;
        note_undelivered(from, e->ev.source);
        e->alert_queue->needs_repetition = true;
    }
}

/* Ends all deliveries that the joining member has made. Nothing can be concluded from an incomplete log. */
static void drop_delivered(struct kap_replog *replog, struct peer *from, uint64_t common_index)
{
    note_skipped_events(replog, from, common_index);
    if (from->join.is_incomplete || !has_rule(replog, KAP_REPLOG_SETTLED))
        return;
    for (struct pending_event *e = replog->pending.oldest, *next; e; e = next) {
        next = e->next;
        /* The alert's newer state is pending, was delivered by the member, or is muted. */
        const bool is_outdated = e->ev.is_repetition && e->ev.time_ns < e->alert_queue->time_ns;
        if (is_outdated || has_delivered(from, e, common_index))
            lead_drop_deliveries(replog, e, NULL, 0);
    }
}

/* Reads keys of events that both sides know, and that the joining member has not delivered. */
static void merge_pending(struct peer *from, struct reader *r)
{
    while (r->in.n && !r->bad)
        note_undelivered(from, get_key(r));
}

/* Merges a pending event of the joining member, which lists the handlers that still need it. The event is accepted only
 * if it is new here. */
static void merge_event(struct kap_replog *replog, struct peer *from, struct reader *r)
{
    struct kap_replog_event ev;
    struct event_report report;
    get_number(r); /* Skip the event's index in the other log. */
    get_event(r, &ev, &report);
    size_t n;
    KAP_AUTO_FREE const char **handlers = get_handlers(replog, r, &n);
    struct pending_event *known = r->bad ? NULL : pending_find(replog, ev.key);
    if (known) {
        note_undelivered(from, known->ev.key);
        lead_drop_deliveries(replog, known, handlers, n);
    }
    if (r->bad || known)
        return;
    if (ev.is_repetition) {
        struct alert_queue *aq = alert_queue_get(replog, ev.topic, ev.id);
        /* A repetition is not accepted as it is: the alert's newest event is sent again at the end of the join. That is
         * not needed if both sides had queued the same notification, such as the end of a silence, and ours has been
         * delivered. */
        const bool has_arrived = aq->delivered_index >= sync_partition_index(replog, from->join.common_index) &&
                                 ev.time_ns == aq->time_ns;
        aq->needs_repetition |= !ev.stays_due && !has_arrived;
        return;
    }
    struct source *s = source_get(replog, ev.source);
    if (is_covered(replog, from, &s->record, &report)) {
        note_undelivered(from, ev.source); /* Our event with this output ID must not be dropped as well. */
        return;
    }
    /* Drop an event of an outdated run of the task, which only one side has changed. */
    if (replog->io.is_superseded && replog->io.is_superseded(replog->io.ctx, &ev, true))
        return;
    /* Only the listed handlers get the event, as the member's deliveries to all others have ended. */
    lead_accept_for(replog, s, &ev, &report, handlers, n);
    if ((known = pending_find(replog, ev.key)))
        note_undelivered(from, known->ev.key);
    proposals_resolve(replog, s);
}

/* Returns whether the joining member was down for so many views that the logs have nothing in common any more, and an
 * event with this time is so old that we may have forgotten its recovery. Such a member sends all its states, as a
 * server with alerts of its own does when it is added. */
static bool is_from_forgotten_past(const struct kap_replog *replog, const struct peer *from, int64_t time_ns)
{
    return from->join.common_index == 0 && replog->log.nterms == TERMS_MAX && !from->join.has_kept_running &&
           is_past_retention(replog, time_ns);
}

/* Merges a source record of the joining member. If it is further than ours, it is logged for the followers too. */
static void merge_record(struct kap_replog *replog, struct peer *from, struct reader *r)
{
    struct source_record theirs;
    struct source *s = get_record(replog, r, &theirs);
    if (s && is_from_forgotten_past(replog, from, theirs.message_ns))
        return;
    if (s && knows_deliveries(from))
        keep_record(from, s->key, &theirs);
    const bool is_behind = s && record_is_behind(&s->record, &theirs);
    if (!s || (!is_behind && theirs.total <= s->record.total))
        return;
    if (is_behind) {
        from->join.has_unknown_events = true;
        source_set_record(s, &theirs, replog->log.last);
    } else {
        s->record.total = theirs.total;
    }
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_record(&b, s);
    log_append(replog, LOG_RECORD, kap_buf_str(&b));
    s->record.index = (uint32_t)replog->log.last;
    proposals_resolve(replog, s);
}

/* Keeps our pending events from `time_ns` on from counting as delivered. A silence muted the alert's latest event on
 * the joining member, so it is not pending there although it was never sent. */
static void note_muted(struct peer *from, const struct alert_queue *aq, int64_t time_ns)
{
    for (uint32_t i = 0; aq->queues && i < aq->queues->n; i++)
        for (const struct pending_delivery *delivery = aq->queues->v[i].first; delivery; delivery = delivery->next)
            if (delivery->event->ev.time_ns >= time_ns)
                note_undelivered(from, delivery->event->ev.key);
}

/* Merges the joining member's state of an alert, and notes whether both sides have delivered its events.
 *
 * The state with the later event is kept. If hosts with different clocks share an event ID, data times do not show
 * which is later. So ours is also kept if all events of the member were accepted here, as the one accepted last is
 * delivered last. */
static void merge_state(struct kap_replog *replog, struct peer *from, struct reader *r)
{
    const struct kap_str topic = get_text(r), id = get_text(r);
    const struct latest_event_state latest = get_latest(r);
    const struct kap_str blob = get_text(r);
    const bool was_delivered = get_number(r);
    const uint32_t delivered_key = (uint32_t)get_number(r);
    const uint64_t index = get_number(r);
    const bool is_muted = get_number(r);
    if (r->bad)
        return;
    struct alert_queue *aq = alert_queue_get(replog, topic, id);
    if (!aq->index && is_from_forgotten_past(replog, from, latest.time_ns)) {
        lead_log_state(replog, aq, alert_queue_latest(aq)); /* This makes the member delete its state. */
        return;
    }
    if (is_muted)
        note_muted(from, aq, latest.time_ns);
    const bool theirs_is_later = output_is_before(aq->output_id, latest.output_id);
    const bool ours_arrived_last = aq->delivered_index > from->join.overlap_index && !theirs_is_later;
    const bool we_delivered_too = aq->was_sent_late ||
                                  aq->delivered_index >= sync_partition_index(replog, from->join.common_index);
    aq->needs_repetition |= was_delivered && !ours_arrived_last && we_delivered_too &&
                            aq->delivered_key != delivered_key;
    const bool has_changed = index > from->join.agreed_index;
    const int order = has_changed && replog->io.state_compare
                          ? replog->io.state_compare(replog->io.ctx, topic, id, blob)
                          : 0;
    const bool has_later_event = theirs_is_later && (!from->join.has_kept_running || from->join.has_unknown_events);
    const struct kap_replog_merge how = {
        .is_newer = !aq->index || (has_changed && (order ? order > 0 : has_later_event)),
        .both_changed = aq->index > from->join.agreed_index || we_delivered_too,
        .has_member_sent = was_delivered,
        .has_leader_sent = we_delivered_too,
    };
    if (how.is_newer && was_delivered)
        aq->delivered_key = delivered_key;
    bool differs = how.is_newer;
    if (replog->io.state_merge && (how.is_newer || has_changed || was_delivered))
        differs |= replog->io.state_merge(replog->io.ctx, alert_queue_topic(aq), alert_queue_id(aq), blob, how);
    else if (how.is_newer)
        replog->io.state_set(replog->io.ctx, alert_queue_topic(aq), alert_queue_id(aq), blob);
    if (!differs)
        return;
    lead_log_state(replog, aq, how.is_newer ? latest : alert_queue_latest(aq));
    /* The member's deliveries are now those of this side, which matters if a third side joins it, or is joined. */
    if (was_delivered) {
        aq->delivered_index = replog->log.last;
        aq->was_sent_before_view = false;
        lead_schedule_next_delivery(replog, aq);
    }
}

/* Handles a joining member's retraction of its changes of an alert. Logs our state, or its absence, again, so that it
 * is among the changes which the member is sent. */
static void restore_retracted(struct kap_replog *replog, const struct peer *from, struct reader *r)
{
    const struct kap_str topic = get_text(r), id = get_text(r);
    const bool only_if_deleted = get_number(r);
    struct alert_queue *aq = r->bad ? NULL : alert_queue_get(replog, topic, id);
    if (aq && aq->index <= (only_if_deleted ? 0 : from->join.common_index))
        lead_log_state(replog, aq, alert_queue_latest(aq));
}

/* Repeats the newest event of each alert for which both sides have delivered events, so that it arrives last. */
static void send_newest_again(struct kap_replog *replog)
{
    size_t i = 0;
    for (struct alert_queue *aq; (aq = kap_table_next(&replog->pending.alert_queues, &i));) {
        if (aq->needs_repetition && has_rule(replog, KAP_REPLOG_NEWEST_AGAIN))
            lead_repeat(replog, aq);
        aq->needs_repetition = aq->was_sent_late = false;
    }
}

/* Completes the merge when the joining member has sent all its changes, and begins to send the leader's own. */
static void on_changes_sent(struct kap_replog *replog, struct peer *to, struct reader *r)
{
    const uint64_t common_index = get_number(r);
    if (get_number(r) != to->join.round || r->bad)
        return;
    retraction_drop_refuted(replog, common_index);
    drop_delivered(replog, to, common_index);
    send_newest_again(replog);
    join_forget(to);
    /* The member may have left our view unnoticed, so remove it. Otherwise it would mistake the next view entry for its
     * admission, and lack the changes. */
    view_remove(replog, to);
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_number(&b, replog->log.last);
    put_terms(replog, &b);
    put_number(&b, to->join.round);
    presence_put_absences(replog, &b);
    link_add_part(to, PART_WELCOME, kap_buf_str(&b));
    for (size_t i = 0; i < replog->log.ndropped; i++)
        if (replog->log.dropped[i].index > common_index)
            link_add_part(to, PART_TOPIC, kap_str(replog->log.dropped[i].name));
    sync_begin(replog, to, common_index);
}

void join_admit(struct kap_replog *replog, struct peer *to)
{
    struct view_member members[KAP_MEMBERS_MAX];
    const size_t n = view_list_without(replog, to->id, members);
    if (n == KAP_COUNT(members))
        return;
    members[n].process = to->contact.process;
    snprintf(members[n].id, sizeof members[n].id, "%s", to->id);
    view_confirm(replog, to);
    replog->stats.joins++;
    /* The peer may be handed the lead later. If that view had the number of one that it has led before, a follower that
     * is still in the earlier view would take it for its own, and never join again. */
    view_raise_number(replog, to->contact.status.view_number);
    view_append(replog, members, n + 1);
    to->join.admission_index = replog->log.last;
    input_admit(replog, to->join.position);
    route_member_joined(replog, to);
}

void join_note_index(struct peer *p, uint64_t index)
{
    if (index >= p->join.admission_index)
        p->join.admission_index = 0;
}

void join_on_item(struct kap_replog *replog, struct peer *from, enum part part, struct reader *r)
{
    const bool is_joining = replog->view.role == ROLE_OUTSIDE && replog->join.asked_leader == from->contact.process;
    if (is_joining)
        replog->join.asked_at = replog->now;
    if (is_joining && part == PART_WELCOME)
        on_welcome(replog, r);
    else if (is_joining && replog->join.is_welcomed && part == PART_EVENT)
        receive_event(replog, r);
    else if (is_joining && replog->join.is_welcomed && part == PART_RECORD)
        receive_record(replog, r);
    else if (is_joining && replog->join.is_welcomed && part == PART_STATE)
        receive_state(replog, r);
    else if (is_joining && replog->join.is_welcomed && part == PART_TOPIC)
        log_drop_topic(replog, r->in, replog->log.last, false);
    else if (is_joining && replog->join.is_welcomed && part == PART_COLLECTED)
        r->bad = replog->io.receive_collected && !replog->io.receive_collected(replog->io.ctx, r->in);
    else if (replog->view.role == ROLE_LEADER && part == PART_PENDING)
        merge_pending(from, r);
    else if (replog->view.role == ROLE_LEADER && part == PART_EVENT)
        merge_event(replog, from, r);
    else if (replog->view.role == ROLE_LEADER && part == PART_RECORD)
        merge_record(replog, from, r);
    else if (replog->view.role == ROLE_LEADER && part == PART_STATE)
        merge_state(replog, from, r);
    else if (replog->view.role == ROLE_LEADER && part == PART_RETRACTED)
        restore_retracted(replog, from, r);
    else if (replog->view.role == ROLE_LEADER && part == PART_CHANGES_SENT)
        on_changes_sent(replog, from, r);
}
