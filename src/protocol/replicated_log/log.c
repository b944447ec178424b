/* The entries of the replicated log. The leader writes them, and the other members of its *view* (the members that
 * reach each other) apply them in the same order. An entry is its index, its type (enum log_kind) and a body.
 * It may change the source records (the latest accepted event of each series, see output_id.h), the undelivered events,
 * the states of alerts or the view, or carry input for the tasks.
 *
 * Entries are kept only in memory, and only until all members have them, as the next leader may have to send them. What
 * remains is the list of *terms*: for each recent view, the index at which it began. By these a joining member and a
 * leader find where their logs diverge.
 *
 * internal/log.h describes the exported functions, except kap_replog_is_replicated() of replog.h. log_append() and
 * log_begin_entry() write an entry on the leader, and log_on_entry() applies a received one. The other log_*()
 * functions resend, trim and reset the log, and note what it lacks. The put_*() and get_*() functions encode and decode
 * terms and events. A *pending* event is not yet delivered to all its handlers, and a *proposal* is an event of this
 * member that the leader has not accepted yet. */
#include "protocol/replicated_log/impl.h"

/* --- Terms --- */

void terms_add(struct term *terms, size_t *n, struct term term)
{
    /* After a start, the log ends at the stored index, which may be before the latest terms. If this member continues
     * the log by itself, those terms have no entries here. */
    for (size_t i = 0; i < *n; i++)
        terms[i].first_index = KAP_MIN(terms[i].first_index, term.first_index);
    if (*n == TERMS_MAX)
        memmove(terms, terms + 1, --*n * sizeof *terms);
    terms[(*n)++] = term;
}

void put_terms(const struct kap_replog *replog, struct kap_buf *b)
{
    put_number(b, replog->log.nterms);
    for (size_t i = 0; i < replog->log.nterms; i++) {
        put_number(b, replog->log.terms[i].number);
        put_word(b, replog->log.terms[i].leader);
        put_number(b, replog->log.terms[i].first_index);
    }
}

size_t get_terms(struct reader *r, struct term *ret)
{
    const uint64_t n = get_number(r);
    size_t have = 0;
    for (uint64_t i = 0; i < n && !r->bad; i++) {
        const uint64_t number = get_number(r), leader = get_word(r);
        terms_add(ret, &have, (struct term){ number, leader, get_number(r) });
    }
    return have;
}

void log_begin_term(struct kap_replog *replog, struct term term)
{
    terms_add(replog->log.terms, &replog->log.nterms, term);
    replog->log.is_restarted = false;
    if (replog->view.n > 1 && view_has(replog, replog->process))
        replog->log.lacks_from = 0;
}

void log_set_terms(struct kap_replog *replog, const struct term *terms, size_t n, bool incomplete)
{
    memcpy(replog->log.terms, terms, n * sizeof *terms);
    replog->log.nterms = n;
    replog->log.is_incomplete = incomplete;
}

/* --- What this member may lack --- */

void log_set_incomplete(struct kap_replog *replog, bool incomplete)
{
    replog->log.is_incomplete = incomplete;
}

void log_note_restart(struct kap_replog *replog)
{
    replog->log.is_restarted = true;
}

void log_note_stop(struct kap_replog *replog, int64_t wall_ns, uint64_t view_index)
{
    replog->log.stopped_ns = wall_ns;
    replog->log.stopped_view_index = view_index;
}

void log_drop_pending(struct kap_replog *replog)
{
    lead_end(replog); /* Even a follower may be making an attempt, which the leader has delegated to it. */
    if (replog->pending.oldest)
        replog->log.lacks_from = replog->pending.oldest->index;
    while (replog->pending.oldest)
        pending_drop(replog, replog->pending.oldest);
}

/* --- When entries were written --- */

void log_tick(struct kap_replog *replog)
{
    const struct log_sample *latest = &replog->log.samples[(replog->log.nsamples + LOG_SAMPLES - 1) % LOG_SAMPLES];
    if (replog->log.nsamples == 0 || replog->now - latest->at >= KAP_S)
        replog->log.samples[replog->log.nsamples++ % LOG_SAMPLES] = (struct log_sample){ replog->now,
                                                                                         replog->log.last };
}

uint64_t log_last_at(const struct kap_replog *replog, int64_t at)
{
    uint64_t last = UINT64_MAX;
    for (size_t i = 0; i < KAP_MIN(replog->log.nsamples, (size_t)LOG_SAMPLES); i++)
        if (replog->log.samples[i].at >= at)
            last = KAP_MIN(last, replog->log.samples[i].last);
    return last;
}

/* --- Keeping and sending entries --- */

/* Usual size of a block of entries. A larger entry gets a block of its own. */
enum { BLOCK_BYTES = 16 << 10 };

/* Keeps a copy of an entry in the newest block. */
static void keep_entry(struct kap_replog *replog, uint64_t index, struct kap_str entry)
{
    struct log_block *b = replog->log.newest;
    if (!b || b->entries.n + NUMBER_BYTES + entry.n >= BLOCK_BYTES) {
        b = KAP_NEW(struct log_block);
        kap_buf_reserve(&b->entries, BLOCK_BYTES - 1);
        *(replog->log.newest ? &replog->log.newest->next : &replog->log.oldest) = b;
        replog->log.newest = b;
    }
    put_text(&b->entries, entry);
    b->last = index;
}

void log_trim(struct kap_replog *replog, uint64_t upto)
{
    while (replog->log.oldest && replog->log.oldest->last <= upto) {
        struct log_block *b = replog->log.oldest;
        replog->log.oldest = b->next;
        kap_buf_done(&b->entries);
        kap_free(b);
    }
    if (!replog->log.oldest)
        replog->log.newest = NULL;
}

void log_restart_at(struct kap_replog *replog, uint64_t last)
{
    KAP_INVARIANT(replog->view.role == ROLE_OUTSIDE);
    log_trim(replog, UINT64_MAX);
    replog->log.last = last;
    replog->log.nterms = replog->log.nsamples = 0;
    replog->log.lacks_from = 0;
}

void log_skip(struct kap_replog *replog)
{
    replog->log.last++;
}

void log_send_after(struct kap_replog *replog, struct peer *to, enum part part, uint64_t index)
{
    for (const struct log_block *b = replog->log.oldest; b; b = b->next)
        for (struct reader r = { .in = kap_buf_str(&b->entries) }; b->last > index && r.in.n;) {
            const struct kap_str entry = get_text(&r);
            if (get_number(&(struct reader){ .in = entry }) > index)
                link_add_part(to, part, entry);
        }
}

bool kap_replog_is_replicated(const struct kap_replog *replog)
{
    bool has_reader = replog->view.n > 1 || sync_is_running(replog);
    for (size_t i = 0; i < replog->npeers && !has_reader; i++)
        has_reader = congestion_wants_probes(replog, &replog->peers[i]);
    return has_reader;
}

struct kap_buf *log_begin_entry(struct kap_replog *replog, enum log_kind kind)
{
    KAP_INVARIANT(replog->view.role == ROLE_LEADER || (replog->view.role == ROLE_CANDIDATE && kind == LOG_VIEW));
    replog->log.last++;
    if (!kap_replog_is_replicated(replog))
        return NULL;
    kap_buf_reset(&replog->log.entry);
    put_number(&replog->log.entry, replog->log.last);
    kap_buf_addc(&replog->log.entry, (char)kind);
    return &replog->log.entry;
}

void log_end_entry(struct kap_replog *replog)
{
    const struct kap_str entry = kap_buf_str(&replog->log.entry);
    keep_entry(replog, replog->log.last, entry);
    for (size_t i = 0; i < replog->npeers; i++)
        if (view_has(replog, replog->peers[i].contact.process) || sync_receives_log(&replog->peers[i]))
            link_add_part(&replog->peers[i], PART_LOG_ENTRY, entry);
        else if (congestion_wants_probes(replog, &replog->peers[i]))
            link_add_part(&replog->peers[i], PART_PROBE, entry);
}

void log_append(struct kap_replog *replog, enum log_kind kind, struct kap_str body)
{
    struct kap_buf *entry = log_begin_entry(replog, kind);
    if (!entry)
        return;
    kap_buf_add(entry, body);
    log_end_entry(replog);
}

/* --- Encoding and applying entries --- */

enum {
    /* The flags of an encoded event, which mirror fields of struct kap_replog_event and struct event_report. */
    REPORTS_CHANGES = 1,
    IS_REPETITION = 2,
    IS_OF_BATCH = 4,
    IS_DECIDED = 8,
    IS_MUTED = 16,
    STAYS_DUE = 32
};

void put_latest(struct kap_buf *b, struct latest_event_state latest)
{
    put_signed(b, latest.time_ns);
    put_number(b, (uint64_t)latest.output_id.time_ns - (uint64_t)latest.time_ns);
    put_number(b, latest.output_id.n);
}

struct latest_event_state get_latest(struct reader *r)
{
    struct latest_event_state latest = { .time_ns = get_signed(r) };
    latest.output_id.time_ns = (int64_t)((uint64_t)latest.time_ns + get_number(r));
    latest.output_id.n = (uint32_t)get_number(r);
    return latest;
}

void put_event(struct kap_buf *b, const struct kap_replog_event *ev, const struct event_report *report)
{
    put_key(b, ev->source);
    put_key(b, ev->key);
    put_text(b, ev->topic);
    put_text(b, ev->id);
    put_signed(b, ev->time_ns);
    put_number(b, (uint64_t)report->output_id.time_ns - (uint64_t)ev->time_ns);
    put_number(b, (uint64_t)report->message_ns - (uint64_t)ev->time_ns);
    put_number(b, report->output_id.n);
    put_word(b, (uint64_t)report->raised_ns);
    put_number(b, ev->nth);
    put_signed(b, report->level);
    put_signed(b, report->previous);
    put_number(b, (report->reports_changes ? REPORTS_CHANGES : 0) | (ev->is_repetition ? IS_REPETITION : 0) |
                      (report->is_of_batch ? IS_OF_BATCH : 0) | (ev->is_decided ? IS_DECIDED : 0) |
                      (ev->is_muted ? IS_MUTED : 0) | (ev->stays_due ? STAYS_DUE : 0));
    put_number(b, report->ordinal);
    put_text(b, ev->encoded);
}

void get_event(struct reader *r, struct kap_replog_event *ev, struct event_report *report)
{
    *ev = (struct kap_replog_event){ .source = get_key(r) };
    ev->key = get_key(r);
    ev->topic = get_text(r);
    ev->id = get_text(r);
    ev->time_ns = get_signed(r);
    *report = (struct event_report){ .output_id.time_ns = (int64_t)((uint64_t)ev->time_ns + get_number(r)) };
    report->message_ns = (int64_t)((uint64_t)ev->time_ns + get_number(r));
    report->output_id.n = (uint32_t)get_number(r);
    report->raised_ns = (int64_t)get_word(r);
    ev->nth = (uint32_t)get_number(r);
    report->level = ev->level = (int32_t)get_signed(r);
    report->previous = ev->previous = (int32_t)get_signed(r);
    const uint64_t flags = get_number(r);
    report->reports_changes = ev->reports_changes = flags & REPORTS_CHANGES;
    ev->is_repetition = flags & IS_REPETITION;
    ev->stays_due = flags & STAYS_DUE;
    report->is_of_batch = flags & IS_OF_BATCH;
    ev->is_decided = flags & IS_DECIDED;
    ev->is_muted = flags & IS_MUTED;
    report->ordinal = (uint32_t)get_number(r);
    ev->encoded = get_text(r);
}

const char **get_handlers(struct kap_replog *replog, struct reader *r, size_t *ret_n)
{
    const uint64_t count = get_number(r);
    r->bad |= count > r->in.n; /* Each name takes at least one byte. */
    const char **names = KAP_ARRAY(const char *, r->bad ? 1 : count + 1);
    for (*ret_n = 0; *ret_n < count && !r->bad; ++*ret_n)
        names[*ret_n] = intern_handler(replog, get_text(r));
    return names;
}

/* Applies an accepted event on a follower: updates its source and the alert's state, makes it pending, and drops our
 * own proposal of the same event. A repetition only adds deliveries. */
static void apply_event(struct kap_replog *replog, struct reader *r, uint64_t index)
{
    struct kap_replog_event ev;
    struct event_report report;
    get_event(r, &ev, &report);
    pending_prefetch(replog, &ev);
    const uint64_t from = get_word(r), serial = get_number(r);
    size_t n;
    KAP_AUTO_FREE const char **handlers = get_handlers(replog, r, &n);
    ev.note = get_text(r);
    if (r->bad)
        return;
    if (ev.is_repetition) {
        if (replog->io.accept_repetition)
            replog->io.accept_repetition(replog->io.ctx, &ev, handlers, n);
        struct alert_queue *aq = alert_queue_get(replog, ev.topic, ev.id);
        alert_queue_note_change(replog, aq, index, alert_queue_latest_at(aq, ev.time_ns));
        aq->is_muted = ev.is_muted;
        pending_new(replog, aq, &ev, &report, index, handlers, n);
        return;
    }
    struct source *s = source_get(replog, ev.source);
    struct alert_queue *aq = alert_queue_get(replog, ev.topic, ev.id);
    ev.topic = alert_queue_topic(aq);
    ev.id = alert_queue_id(aq);
    ev.decoded = proposals_take(replog, s, &report, from);
    replog->stats.received++;
    replog->stats.counted++;
    record_accept(&s->record, &report, index);
    sources_note_recovery(replog, &ev, &report, index);
    replog->named.n = 0;
    ev.index = index;
    ev.decoded = replog->io.accept(replog->io.ctx, &ev, &replog->named);
    alert_queue_note_change(replog, aq, index, (struct latest_event_state){ ev.time_ns, report.output_id });
    aq->is_muted = ev.is_muted;
    pending_new(replog, aq, &ev, &report, index, handlers, n);
    if (from == replog->process)
        proposals_remove_offered(replog, s, serial);
    proposals_resolve(replog, s);
}

static void apply_delivered(struct kap_replog *replog, struct reader *r, uint64_t index)
{
    const struct kap_replog_key key = get_key(r);
    kap_table_prefetch(&replog->pending.by_key, key.lo);
    const char *handler = intern_handler(replog, get_text(r));
    const uint64_t verdict = get_number(r);
    const int64_t wall_ns = (int64_t)get_word(r);
    struct pending_event *e = pending_find(replog, key);
    if (e)
        pending_end_delivery(replog, e, handler, index,
                             (enum kap_delivery_verdict)KAP_MIN(verdict, (uint64_t)KAP_DELIVERY_DROPPED), wall_ns);
}

/* Forwards the entry of a leadership transfer to the next leader, which may get the original later than this member.
 * Until then it would drop our writes, commands and responses, which are sent to each leader only once. The forwarded
 * entry arrives ahead of them. The next leader forwards it to all followers, which would otherwise drop its first
 * entries. */
static void forward_leader_transfer(struct kap_replog *replog, uint64_t next_leader, struct kap_str entry)
{
    if (replog->view.role != ROLE_FOLLOWER || next_leader == replog->view.leader)
        return;
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    put_word(&b, replog->view.leader);
    put_number(&b, replog->view.number);
    put_number(&b, replog->log.last);
    kap_buf_add(&b, entry);
    for (size_t i = 1; i < replog->view.n; i++) {
        struct peer *to = peer_by_process(replog, replog->view.members[i].process);
        if (to && (next_leader == replog->process || next_leader == to->contact.process))
            link_add_part(to, PART_LEADER_TRANSFER, kap_buf_str(&b));
    }
}

static void apply_view(struct kap_replog *replog, struct reader *r, uint64_t index, struct kap_str entry)
{
    struct view_member members[KAP_MEMBERS_MAX] = { 0 };
    const uint64_t number = get_number(r), n = get_number(r);
    if (n > KAP_COUNT(members))
        r->bad = true;
    for (uint64_t i = 0; i < n && !r->bad; i++) {
        const struct kap_str id = get_text(r);
        snprintf(members[i].id, sizeof members[i].id, "%.*s", KAP_STR_ARG(id));
        members[i].process = get_word(r);
    }
    if (r->bad || !join_may_follow(replog, number, members, (size_t)n, index))
        return;
    forward_leader_transfer(replog, members[0].process, entry);
    view_set(replog, number, members, (size_t)n, index);
}

/* Applies a state that has changed without an event. The alert stays muted if its latest event is still the same. */
static void apply_state(struct kap_replog *replog, struct reader *r, uint64_t index)
{
    const struct kap_str topic = get_text(r), id = get_text(r);
    const struct latest_event_state latest = get_latest(r);
    const struct kap_str blob = get_text(r);
    if (r->bad)
        return;
    struct alert_queue *aq = alert_queue_get(replog, topic, id);
    const bool is_muted = aq->is_muted && latest.time_ns == aq->time_ns;
    replog->io.state_set(replog->io.ctx, alert_queue_topic(aq), alert_queue_id(aq), blob);
    alert_queue_note_change(replog, aq, index, latest);
    aq->is_muted = is_muted;
}

static void apply_record(struct kap_replog *replog, struct reader *r, uint64_t index)
{
    struct source_record taken;
    struct source *s = get_record(replog, r, &taken);
    if (!s)
        return;
    source_set_record(s, &taken, index);
    proposals_resolve(replog, s);
}

void log_drop_topic(struct kap_replog *replog, struct kap_str topic, uint64_t index, bool is_ours)
{
    const struct kap_replog_store op = { .kind = KAP_REPLOG_STORE_TOPIC, .topic = topic, .index = index };
    size_t i = 0;
    while (i < replog->log.ndropped && !kap_str_is(topic, replog->log.dropped[i].name))
        i++;
    if (i == replog->log.ndropped) {
        KAP_GROW(replog->log.dropped, replog->log.dropped_cap, i + 1);
        replog->log.dropped[replog->log.ndropped++].name = kap_strndup(topic.p, topic.n);
    }
    replog->log.dropped[i].index = index;
    if (!is_ours)
        replog->io.topic_drop(replog->io.ctx, topic);
    replog->io.store(replog->io.ctx, &op);
}

/* Appends a received entry to our log and applies it. After a gap this member has to join again. */
static void apply_entry(struct kap_replog *replog, struct kap_str bytes)
{
    struct reader r = { .in = bytes };
    const uint64_t index = get_number(&r);
    const struct kap_str kind = get_bytes(&r, 1);
    if (r.bad || index <= replog->log.last)
        /* The entry is a duplicate. A member that claims the lead receives the same entries from several others. */
        return;
    if (index != replog->log.last + 1) {
        view_abandon(replog, "log entries are missing");
        return;
    }
    replog->log.last = index;
    keep_entry(replog, index, bytes);
    switch ((enum log_kind)kind.p[0]) {
    case LOG_EVENT: apply_event(replog, &r, index); break;
    case LOG_DELIVERED: apply_delivered(replog, &r, index); break;
    case LOG_VIEW: apply_view(replog, &r, index, bytes); break;
    case LOG_TOPIC: log_drop_topic(replog, r.in, index, false); break;
    case LOG_STATE: apply_state(replog, &r, index); break;
    case LOG_INPUT: input_on_entry(replog, &r); break;
    case LOG_RECORD: apply_record(replog, &r, index); break;
    case LOG_CALL: calls_on_owner(replog, &r); break;
    case LOG_RESPONSE: calls_on_response(replog, &r); break;
    default: r.bad = true;
    }
    if (r.bad)
        replog_send_notice(replog, KAP_REPLOG_BAD_MESSAGE, KAP_STR(""), "a log entry cannot be read");
}

void log_on_entry(struct kap_replog *replog, const struct peer *from, struct kap_str log_entry)
{
    const bool is_joining = replog->view.role == ROLE_OUTSIDE && replog->join.is_welcomed &&
                            replog->join.asked_leader == from->contact.process;
    if (is_joining)
        join_note_progress(replog);
    if (is_joining || (replog->view.role == ROLE_FOLLOWER && replog->view.leader == from->contact.process) ||
        (replog->view.role == ROLE_CANDIDATE && view_has(replog, from->contact.process)))
        apply_entry(replog, log_entry);
}

void log_on_leader_transfer(struct kap_replog *replog, struct reader *r)
{
    const uint64_t leader = get_word(r), number = get_number(r), index = get_number(r);
    if (!r->bad && replog->view.role == ROLE_FOLLOWER && replog->view.leader == leader &&
        replog->view.number == number && index == replog->log.last + 1)
        apply_entry(replog, r->in);
}

/* --- Cleanup --- */

void log_done(struct kap_replog *replog)
{
    log_trim(replog, UINT64_MAX);
    kap_buf_done(&replog->log.entry);
    for (size_t i = 0; i < replog->log.ndropped; i++)
        kap_free(replog->log.dropped[i].name);
    kap_free(replog->log.dropped);
}
