/* The pending events of the replicated log: those that the leader has accepted, and whose *deliveries* (one for each
 * handler) have not all ended. Every member keeps them, so that it can take over from the leader.
 *
 * The *alert queue* of a topic and event ID has a queue of deliveries for each handler, and notes when the alert's
 * state last changed. This file also decides when events, states and the progress of the log are passed to the driver
 * for writing to disk. Events are stored after a short delay, so that most are delivered first and never written. The
 * *driver* is the code that does the I/O, and a *view* is the list of members that share one leader and log.
 *
 * internal/pending.h describes the structs and the exported functions, except kap_replog_save() of replog.h. The
 * pending_*() and delivery_*() functions add, find and end events and deliveries. The alert_queue_*() functions keep
 * the alert queues, and the store_*() functions pass what is due to the driver. */
#include "protocol/replicated_log/impl.h"

#include "base/memory/small_alloc.h"

struct pending_event *pending_find(const struct kap_replog *replog, struct kap_replog_key key)
{
    struct pending_event *e;
    for (size_t at = 0; (e = kap_table_match(&replog->pending.by_key, key.lo, &at));)
        if (e->ev.key.lo == key.lo && e->ev.key.hi == key.hi)
            return e;
    return NULL;
}

struct pending_delivery *delivery_find(const struct kap_replog *replog, struct kap_replog_key key, const char *handler)
{
    struct pending_event *e = pending_find(replog, key);
    for (size_t i = 0; e && i < e->ndeliveries; i++)
        if (e->deliveries[i].handler == handler)
            return &e->deliveries[i];
    return NULL;
}

/* Returns the delivery queue of an interned handler, or NULL. `all` may be NULL. */
static struct delivery_queue *find_queue(struct delivery_queues *all, const char *handler)
{
    for (size_t i = 0; all && i < all->n; i++)
        if (all->v[i].handler == handler)
            return &all->v[i];
    return NULL;
}

/* Adds an empty delivery queue for a handler. The array is reallocated, so the tail pointers of empty queues, which
 * point into it, are set again. */
static struct delivery_queue *add_queue(struct alert_queue *aq, const char *handler)
{
    const struct delivery_queues *old = aq->queues;
    const uint32_t n = old ? old->n : 0;
    struct delivery_queues *all = kap_small_alloc(sizeof *all + (n + 1) * sizeof *all->v);
    *all = (struct delivery_queues){ .npending = old ? old->npending : 0, .n = n + 1 };
    for (size_t i = 0; i < n; i++) {
        all->v[i] = old->v[i];
        if (!all->v[i].first)
            all->v[i].last = &all->v[i].first;
    }
    kap_small_free(aq->queues);
    aq->queues = all;
    struct delivery_queue *queue = &all->v[n];
    *queue = (struct delivery_queue){ .handler = handler, .last = &queue->first };
    return queue;
}

static void enqueue_delivery(struct alert_queue *aq, struct pending_delivery *delivery)
{
    struct delivery_queue *queue = find_queue(aq->queues, delivery->handler);
    if (!queue)
        queue = add_queue(aq, delivery->handler);
    *queue->last = delivery;
    queue->last = &delivery->next;
}

static void dequeue_delivery(struct alert_queue *aq, struct pending_delivery *delivery)
{
    struct delivery_queue *queue = find_queue(aq->queues, delivery->handler);
    struct pending_delivery **at = &queue->first;
    while (*at != delivery)
        at = &(*at)->next;
    *at = delivery->next;
    if (!delivery->next)
        queue->last = at;
}

static void release_decoded(struct kap_replog *replog, struct pending_event *e)
{
    if (e->ev.decoded)
        replog->io.release(replog->io.ctx, e->ev.decoded);
    e->ev.decoded = NULL;
}

struct pending_event *pending_new(struct kap_replog *replog, struct alert_queue *aq, const struct kap_replog_event *ev,
                                  const struct event_report *report, uint64_t index, const char *const *handlers,
                                  size_t nhandlers)
{
    if (nhandlers > 0 && !pending_find(replog, ev->key))
        return pending_add(replog, aq ? aq : alert_queue_get(replog, ev->topic, ev->id), ev, report, index, handlers,
                           nhandlers);
    if (ev->decoded)
        replog->io.release(replog->io.ctx, ev->decoded);
    return NULL;
}

/* Returns the size of the one allocation that holds an event, its deliveries and its encoding. */
static size_t event_size(size_t nhandlers, struct kap_str encoded)
{
    return sizeof(struct pending_event) + nhandlers * sizeof(struct pending_delivery) + encoded.n;
}

struct pending_event *pending_add(struct kap_replog *replog, struct alert_queue *aq, const struct kap_replog_event *ev,
                                  const struct event_report *report, uint64_t index, const char *const *handlers,
                                  size_t nhandlers)
{
    if (nhandlers == 0) {
        if (ev->decoded)
            replog->io.release(replog->io.ctx, ev->decoded);
        return NULL;
    }
    struct pending_event *e = kap_free_list_take(&replog->pending.free_list, event_size(nhandlers, ev->encoded));
    char *encoded = (char *)&e->deliveries[nhandlers];
    *e = (struct pending_event){ .ev = *ev,
                                 .index = index,
                                 .report = *report,
                                 .accepted_at = replog->now,
                                 .ndeliveries = nhandlers,
                                 .nremaining = nhandlers };
    e->ev.index = index;
    e->ev.note = KAP_STR("");
    memcpy(encoded, ev->encoded.p, ev->encoded.n);
    e->ev.encoded = kap_strn(encoded, ev->encoded.n);
    if (ev->decoded && replog->io.set_previous)
        replog->io.set_previous(replog->io.ctx, ev, encoded);
    e->alert_queue = aq;
    e->ev.topic = alert_queue_topic(e->alert_queue);
    e->ev.id = alert_queue_id(e->alert_queue);
    if (replog->view.role != ROLE_LEADER || replog->pending.ndecoded >= DECODED_MAX)
        release_decoded(replog, e);
    replog->pending.ndecoded += e->ev.decoded != NULL;
    for (size_t i = 0; i < nhandlers; i++) {
        e->deliveries[i] = (struct pending_delivery){ .event = e,
                                                      .handler = handlers[i],
                                                      .waiting_since = replog->now };
        enqueue_delivery(e->alert_queue, &e->deliveries[i]);
    }
    e->alert_queue->queues->npending++;
    e->prev = replog->pending.newest;
    *(replog->pending.newest ? &replog->pending.newest->next : &replog->pending.oldest) = e;
    replog->pending.newest = e;
    if (!replog->pending.unstored)
        replog->pending.unstored = e;
    replog->pending.nunstored++;
    kap_table_add(&replog->pending.by_key, e->ev.key.lo, e);
    replog->stats.pending++;
    replog->stats.pending_bytes += ev->encoded.n;
    return e;
}

bool pending_decode(struct kap_replog *replog, struct pending_event *e)
{
    if (!e->ev.decoded) {
        e->ev.decoded = replog->io.decode(replog->io.ctx, &e->ev);
        replog->pending.ndecoded += e->ev.decoded != NULL;
    }
    return e->ev.decoded != NULL;
}

void delivery_start(struct kap_replog *replog, struct pending_delivery *delivery, uint64_t peer_process)
{
    KAP_INVARIANT(delivery->state == DELIVERY_WAITING && replog->view.role != ROLE_OUTSIDE);
    delivery->state = DELIVERY_IN_PROGRESS;
    delivery->peer_process = peer_process;
    replog->pending.nin_progress++;
}

void delivery_stop(struct kap_replog *replog, struct pending_delivery *delivery)
{
    KAP_INVARIANT(delivery->state == DELIVERY_IN_PROGRESS);
    delivery->state = DELIVERY_WAITING;
    replog->pending.nin_progress--;
}

void pending_mark_stored(struct kap_replog *replog, struct pending_event *e)
{
    replog->pending.nunstored -= !e->is_stored;
    e->is_stored = true;
}

void pending_free(struct kap_replog *replog, struct pending_event *e)
{
    struct alert_queue *aq = e->alert_queue;
    for (size_t i = 0; i < e->ndeliveries; i++)
        if (e->deliveries[i].state != DELIVERY_DONE)
            dequeue_delivery(aq, &e->deliveries[i]);
    if (--aq->queues->npending == 0) {
        kap_small_free(aq->queues);
        aq->queues = NULL;
    }
    if (replog->pending.unstored == e)
        replog->pending.unstored = e->next;
    replog->pending.nunstored -= !e->is_stored;
    sync_skip(replog, e);
    *(e->prev ? &e->prev->next : &replog->pending.oldest) = e->next;
    *(e->next ? &e->next->prev : &replog->pending.newest) = e->prev;
    kap_table_remove(&replog->pending.by_key, e->ev.key.lo, e);
    replog->stats.pending--;
    replog->stats.pending_bytes -= e->ev.encoded.n;
    replog->pending.ndecoded -= e->ev.decoded != NULL;
    release_decoded(replog, e);
    kap_free_list_give(&replog->pending.free_list, e, event_size(e->ndeliveries, e->ev.encoded));
}

void pending_drop(struct kap_replog *replog, struct pending_event *e)
{
    const struct kap_replog_store op = { .kind = KAP_REPLOG_STORE_DROP, .key = e->ev.key, .is_marked = true };
    for (size_t i = 0; i < e->ndeliveries && replog->io.delivery_discarded; i++)
        if (e->deliveries[i].state != DELIVERY_DONE)
            replog->io.delivery_discarded(replog->io.ctx, &e->ev, kap_str(e->deliveries[i].handler));
    if (e->is_stored)
        replog->io.store(replog->io.ctx, &op);
    pending_free(replog, e);
}

/* Returns the delay before changed states are stored. It is longer on a follower, as the leader has the same states and
 * stores them sooner. */
static int64_t save_every_ns(const struct kap_replog *replog)
{
    return replog->view.role == ROLE_FOLLOWER ? STORE_SHARED_AFTER_NS : SAVE_EVERY_NS;
}

static void schedule_save(struct kap_replog *replog)
{
    if (replog->pending.save_at == INT64_MAX && replog->config.persist_states)
        replog->pending.save_at = replog->now + save_every_ns(replog);
}

/* Returns the index of the first entry of the present view. */
static uint64_t get_view_start(const struct kap_replog *replog)
{
    return replog->log.nterms ? replog->log.terms[replog->log.nterms - 1].first_index : 0;
}

/* If this side of a partition has delivered a state from an earlier view, its index is raised. After a restart, only
 * that shows the other side that a delivery was made here. */
void alert_queue_note_delivery(struct kap_replog *replog, struct alert_queue *aq)
{
    if (replog->view.role != ROLE_LEADER || aq->index >= get_view_start(replog) || aq->was_sent_before_view ||
        !view_has_missing_peers(replog))
        return;
    aq->index = aq->delivered_index;
    alert_queue_mark_dirty(replog, aq);
}

void pending_end_delivery(struct kap_replog *replog, struct pending_event *e, const char *handler, uint64_t index,
                          enum kap_delivery_verdict verdict, int64_t wall_ns)
{
    struct pending_delivery *delivery = NULL;
    for (size_t i = 0; i < e->ndeliveries; i++)
        if (e->deliveries[i].handler == handler && e->deliveries[i].state != DELIVERY_DONE)
            delivery = &e->deliveries[i];
    if (!delivery)
        return;
    if (delivery->state == DELIVERY_IN_PROGRESS)
        replog->pending.nin_progress--;
    if (verdict != KAP_DELIVERY_DROPPED)
        retraction_note_sent(replog, delivery);
    dequeue_delivery(e->alert_queue, delivery);
    delivery->state = DELIVERY_DONE;
    e->alert_queue->was_sent_before_view = delivery->was_sent_before_view &&
                                           (e->alert_queue->was_sent_before_view ||
                                            e->alert_queue->delivered_index < get_view_start(replog));
    e->alert_queue->delivered_index = index;
    /* The stored event may be the only record of its alert. If a kill lost the state that replaces it, the receiver
     * would get no recovery. */
    if (e->is_stored && e->alert_queue->is_dirty && replog->view.n == 1)
        store_soon(replog);
    alert_queue_note_delivery(replog, e->alert_queue);
    schedule_save(replog);
    if (replog->io.delivery_ended) {
        replog->io.delivery_ended(replog->io.ctx, &e->ev, kap_str(handler), verdict, wall_ns);
        alert_queue_mark_dirty(replog, e->alert_queue);
    }
    if (!e->ev.is_repetition) /* A repetition has a key of its own, but stands for the same event as before. */
        e->alert_queue->delivered_key = (uint32_t)e->ev.key.lo;
    struct kap_replog_store op = {
        .kind = KAP_REPLOG_STORE_DROP, .key = e->ev.key, .handler = kap_str(handler), .is_marked = e->ndeliveries > 1
    };
    if (--e->nremaining > 0)
        op.kind = KAP_REPLOG_STORE_DONE;
    if (e->is_stored)
        replog->io.store(replog->io.ctx, &op);
    if (e->nremaining == 0)
        pending_free(replog, e);
}

/* --- Alert queues --- */

static uint64_t hash_alert(struct kap_str topic, struct kap_str id)
{
    return kap_str_hash(id) ^ kap_str_hash(topic) << 1;
}

static struct alert_queue *find_alert_queue(const struct kap_replog *replog, uint64_t hash, struct kap_str topic,
                                            struct kap_str id)
{
    struct alert_queue *aq;
    for (size_t at = 0; (aq = kap_table_match(&replog->pending.alert_queues, hash, &at));)
        if (kap_str_eq(alert_queue_id(aq), id) && kap_str_eq(alert_queue_topic(aq), topic))
            return aq;
    return NULL;
}

void pending_prefetch(const struct kap_replog *replog, const struct kap_replog_event *ev)
{
    kap_table_prefetch(&replog->sources.by_key, ev->source.lo);
    kap_table_prefetch(&replog->pending.by_key, ev->key.lo);
    kap_table_prefetch(&replog->pending.alert_queues, hash_alert(ev->topic, ev->id));
}

struct alert_queue *alert_queue_find(const struct kap_replog *replog, struct kap_str topic, struct kap_str id)
{
    return find_alert_queue(replog, hash_alert(topic, id), topic, id);
}

struct alert_queue *alert_queue_get(struct kap_replog *replog, struct kap_str topic, struct kap_str id)
{
    const uint64_t hash = hash_alert(topic, id);
    struct alert_queue *aq = find_alert_queue(replog, hash, topic, id);
    if (aq)
        return aq;
    aq = kap_small_alloc(KAP_MAX(sizeof *aq, offsetof(struct alert_queue, id) + id.n));
    *aq = (struct alert_queue){ .topic = kap_sym(topic)->id, .id_n = (uint32_t)id.n };
    memcpy(aq->id, id.p, id.n);
    kap_table_add(&replog->pending.alert_queues, hash, aq);
    return aq;
}

void alert_queue_free(struct kap_replog *replog, struct alert_queue *aq)
{
    KAP_INVARIANT(!aq->queues && !aq->is_dirty);
    kap_table_remove(&replog->pending.alert_queues, hash_alert(alert_queue_topic(aq), alert_queue_id(aq)), aq);
    kap_small_free(aq);
}

void alert_queues_shrink(struct kap_replog *replog)
{
    kap_table_fit(&replog->pending.alert_queues);
}

void alert_queue_note_change(struct kap_replog *replog, struct alert_queue *aq, uint64_t index,
                             struct latest_event_state latest)
{
    aq->index = index;
    aq->time_ns = latest.time_ns;
    aq->output_id = latest.output_id;
    aq->is_muted = false;
    alert_queue_mark_dirty(replog, aq);
}

void alert_queue_mark_dirty(struct kap_replog *replog, struct alert_queue *aq)
{
    if (aq->is_dirty || !replog->config.persist_states)
        return;
    aq->is_dirty = true;
    KAP_GROW(replog->pending.dirty, replog->pending.dirty_cap, replog->pending.ndirty + 1);
    replog->pending.dirty[replog->pending.ndirty++] = aq;
    schedule_save(replog);
}

/* --- Writing to disk --- */

/* Passes an event to the driver for storing, with its remaining handlers. kap_replog_load_event() reads the
 * metadata. */
static void store_event(struct kap_replog *replog, struct pending_event *e)
{
    KAP_AUTO_BUF struct kap_buf meta = { 0 };
    kap_buf_addc(&meta, META_VERSION);
    put_number(&meta, e->index);
    put_number(&meta, e->report.output_id.n);
    put_number(&meta, e->report.ordinal);
    if (e->report.output_id.time_ns != e->ev.time_ns)
        put_signed(&meta, e->report.output_id.time_ns);
    struct kap_str *handlers = KAP_ARRAY(struct kap_str, e->ndeliveries);
    size_t n = 0;
    for (size_t i = 0; i < e->ndeliveries; i++)
        if (e->deliveries[i].state != DELIVERY_DONE)
            handlers[n++] = kap_str(e->deliveries[i].handler);
    const struct kap_replog_store op = { .kind = KAP_REPLOG_STORE_EVENT,
                                         .key = e->ev.key,
                                         .meta = kap_buf_str(&meta),
                                         .blob = e->ev.encoded,
                                         .handlers = handlers,
                                         .nhandlers = n };
    pending_mark_stored(replog, e);
    replog->io.store(replog->io.ctx, &op);
    kap_free(handlers);
}

/* The array of dirty alerts is freed when it is empty and has a larger capacity than this. */
enum { DIRTY_KEPT = 1024 };

/* Returns the last log entry up to which the disk has all undelivered events. After a restart, the other members send
 * the events that follow it. */
static uint64_t stored_until(const struct kap_replog *replog)
{
    const uint64_t last = replog->pending.unstored ? KAP_MIN(replog->log.last, replog->pending.unstored->index - 1)
                                                   : replog->log.last;
    return replog->log.lacks_from ? KAP_MIN(last, replog->log.lacks_from - 1) : last;
}

void store_progress(struct kap_replog *replog)
{
    KAP_AUTO_BUF struct kap_buf progress = { 0 };
    put_number(&progress, stored_until(replog));
    put_terms(replog, &progress);
    put_number(&progress, replog->log.is_incomplete);
    put_signed(&progress, kap_clock_wall(replog->config.clock));
    const struct kap_replog_store op = { .kind = KAP_REPLOG_STORE_POSITION, .blob = kap_buf_str(&progress) };
    replog->io.store(replog->io.ctx, &op);
}

/* Returns whether the alert may have pending events that are not on disk. Its state must not be stored before them:
 * after a restart, an alert node does not raise an event again that the stored state contains, so the event would be
 * lost. */
static bool has_unstored_events(const struct kap_replog *replog, const struct alert_queue *aq)
{
    return aq->queues && replog->pending.unstored && aq->index >= replog->pending.unstored->index;
}

/* Stores the dirty states that need not wait for their events, and then the progress of the log. */
static void store_states(struct kap_replog *replog)
{
    size_t nwaiting = 0;
    for (size_t i = 0; i < replog->pending.ndirty; i++) {
        struct alert_queue *aq = replog->pending.dirty[i];
        if (has_unstored_events(replog, aq)) {
            replog->pending.dirty[nwaiting++] = aq;
            continue;
        }
        aq->is_dirty = false;
        kap_buf_reset(&replog->scratch);
        if (!replog->io.state_get(replog->io.ctx, alert_queue_topic(aq), alert_queue_id(aq), &replog->scratch))
            continue;
        const struct kap_replog_store op = { .kind = KAP_REPLOG_STORE_STATE,
                                             .topic = alert_queue_topic(aq),
                                             .id = alert_queue_id(aq),
                                             .index = aq->index,
                                             .blob = kap_buf_str(&replog->scratch) };
        replog->io.store(replog->io.ctx, &op);
    }
    replog->pending.ndirty = nwaiting;
    if (nwaiting == 0 && replog->pending.dirty_cap > DIRTY_KEPT) {
        kap_free((void *)KAP_STEAL(replog->pending.dirty));
        replog->pending.dirty_cap = 0;
    }
    store_progress(replog);
    replog->pending.save_at = nwaiting ? replog->now + save_every_ns(replog) : INT64_MAX;
}

void store_through(struct kap_replog *replog, const struct pending_event *e)
{
    for (; !e->is_stored && replog->pending.unstored; replog->pending.unstored = replog->pending.unstored->next)
        if (!replog->pending.unstored->is_stored)
            store_event(replog, replog->pending.unstored);
}

void kap_replog_save(struct kap_replog *replog)
{
    for (; replog->pending.unstored; replog->pending.unstored = replog->pending.unstored->next)
        if (!replog->pending.unstored->is_stored)
            store_event(replog, replog->pending.unstored);
    store_states(replog);
}

/* Returns when an event is due to be stored, which is later if another member has it too. */
static int64_t store_at(const struct kap_replog *replog, const struct pending_event *e)
{
    const bool is_shared = replog->view.role == ROLE_FOLLOWER ||
                           (replog->view.role == ROLE_LEADER && replog->view.n > 1 &&
                            e->index <= replog->lead.committed_index);
    return e->accepted_at + (is_shared ? STORE_SHARED_AFTER_NS : STORE_AFTER_NS);
}

void store_soon(struct kap_replog *replog)
{
    if (replog->config.persist_states)
        replog->pending.save_at = replog->now;
}

void store_tick(struct kap_replog *replog)
{
    while (replog->pending.unstored &&
           (replog->pending.unstored->is_stored || replog->now >= store_at(replog, replog->pending.unstored))) {
        if (!replog->pending.unstored->is_stored)
            store_event(replog, replog->pending.unstored);
        replog->pending.unstored = replog->pending.unstored->next;
    }
    if (replog->pending.save_at <= replog->now)
        store_states(replog);
}

int64_t store_deadline(const struct kap_replog *replog)
{
    return KAP_MIN(replog->pending.save_at,
                   replog->pending.unstored ? store_at(replog, replog->pending.unstored) : INT64_MAX);
}

/* --- Setup and cleanup --- */

void pending_init(struct kap_replog *replog)
{
    replog->pending.save_at = INT64_MAX;
}

void pending_done(struct kap_replog *replog)
{
    while (replog->pending.oldest)
        pending_free(replog, replog->pending.oldest);
    struct alert_queue *aq;
    for (size_t i = 0; (aq = kap_table_next(&replog->pending.alert_queues, &i));)
        kap_small_free(aq);
    kap_table_done(&replog->pending.alert_queues);
    kap_table_done(&replog->pending.by_key);
    kap_free_list_free(&replog->pending.free_list);
    kap_free((void *)replog->pending.dirty);
}
