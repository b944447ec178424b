/* Accepted events that are not delivered to all their handlers yet, and the chains of their event IDs. */
#include "protocol/replicated_log/impl.h"

#include "base/small_alloc.h"

struct pending *pending_find(const struct kap_replog *d, struct kap_replog_key key)
{
    struct pending *e;
    for (size_t at = 0; (e = kap_table_match(&d->pending.by_key, key.lo, &at));)
        if (e->ev.key.lo == key.lo && e->ev.key.hi == key.hi)
            return e;
    return NULL;
}

struct target *target_find(const struct kap_replog *d, struct kap_replog_key key, const char *handler)
{
    struct pending *e = pending_find(d, key);
    for (size_t i = 0; e && i < e->ntargets; i++)
        if (e->targets[i].handler == handler)
            return &e->targets[i];
    return NULL;
}

static struct queue *queue_of(struct queues *all, const char *handler)
{
    for (size_t i = 0; all && i < all->n; i++)
        if (all->v[i].handler == handler)
            return &all->v[i];
    return NULL;
}

static struct queue *add_queue(struct chain *c, const char *handler)
{
    const struct queues *old = c->queues;
    const uint32_t n = old ? old->n : 0;
    struct queues *all = kap_small_alloc(sizeof *all + (n + 1) * sizeof *all->v);
    *all = (struct queues){ .npending = old ? old->npending : 0, .n = n + 1 };
    for (size_t i = 0; i < n; i++) {
        all->v[i] = old->v[i];
        if (!all->v[i].first)
            all->v[i].last = &all->v[i].first;
    }
    kap_small_free(c->queues);
    c->queues = all;
    struct queue *l = &all->v[n];
    *l = (struct queue){ .handler = handler, .last = &l->first };
    return l;
}

static void enqueue(struct chain *c, struct target *t)
{
    struct queue *l = queue_of(c->queues, t->handler);
    if (!l)
        l = add_queue(c, t->handler);
    *l->last = t;
    l->last = &t->next;
}

static void dequeue(struct chain *c, struct target *t)
{
    struct queue *l = queue_of(c->queues, t->handler);
    struct target **at = &l->first;
    while (*at != t)
        at = &(*at)->next;
    *at = t->next;
    if (!t->next)
        l->last = at;
}

static void release_form(struct kap_replog *d, struct pending *e)
{
    if (e->ev.form)
        d->io.release(d->io.ctx, e->ev.form);
    e->ev.form = NULL;
}

struct pending *pending_new(struct kap_replog *d, struct chain *c, const struct kap_replog_event *ev,
                            const struct report *report, uint64_t index, const char *const *handlers, size_t nhandlers)
{
    if (nhandlers > 0 && !pending_find(d, ev->key))
        return pending_add(d, c ? c : chain_of(d, ev->topic, ev->id), ev, report, index, handlers, nhandlers);
    if (ev->form)
        d->io.release(d->io.ctx, ev->form);
    return NULL;
}

static size_t bytes_of(size_t nhandlers, struct kap_str blob)
{
    return sizeof(struct pending) + nhandlers * sizeof(struct target) + blob.n;
}

struct pending *pending_add(struct kap_replog *d, struct chain *c, const struct kap_replog_event *ev,
                            const struct report *report, uint64_t index, const char *const *handlers, size_t nhandlers)
{
    if (nhandlers == 0) {
        if (ev->form)
            d->io.release(d->io.ctx, ev->form);
        return NULL;
    }
    struct pending *e = kap_free_list_take(&d->pending.spares, bytes_of(nhandlers, ev->blob));
    char *blob = (char *)&e->targets[nhandlers];
    *e = (struct pending){
        .ev = *ev, .index = index, .report = *report, .since = d->now, .ntargets = nhandlers, .left = nhandlers
    };
    e->ev.index = index;
    e->ev.note = KAP_STR("");
    memcpy(blob, ev->blob.p, ev->blob.n);
    e->ev.blob = kap_strn(blob, ev->blob.n);
    if (ev->form && d->io.set_previous)
        d->io.set_previous(d->io.ctx, ev, blob);
    e->chain = c;
    e->ev.topic = chain_topic(e->chain);
    e->ev.id = chain_id(e->chain);
    if (d->view.role != LEADS || d->pending.nforms >= FORMS_MAX)
        release_form(d, e);
    d->pending.nforms += e->ev.form != NULL;
    for (size_t i = 0; i < nhandlers; i++) {
        e->targets[i] = (struct target){ .pending = e, .handler = handlers[i], .since = d->now };
        enqueue(e->chain, &e->targets[i]);
    }
    e->chain->queues->npending++;
    e->prev = d->pending.newest;
    *(d->pending.newest ? &d->pending.newest->next : &d->pending.oldest) = e;
    d->pending.newest = e;
    if (!d->pending.unstored)
        d->pending.unstored = e;
    d->pending.nunstored++;
    kap_table_add(&d->pending.by_key, e->ev.key.lo, e);
    d->stats.pending++;
    d->stats.pending_bytes += ev->blob.n;
    return e;
}

bool pending_decode(struct kap_replog *d, struct pending *e)
{
    if (!e->ev.form) {
        e->ev.form = d->io.decode(d->io.ctx, &e->ev);
        d->pending.nforms += e->ev.form != NULL;
    }
    return e->ev.form != NULL;
}

void target_start(struct kap_replog *d, struct target *t, uint64_t by)
{
    t->state = UNDER_WAY;
    t->by = by;
    d->pending.under_way++;
}

void target_stop(struct kap_replog *d, struct target *t)
{
    t->state = WAITS;
    d->pending.under_way--;
}

void pending_is_stored(struct kap_replog *d, struct pending *e)
{
    d->pending.nunstored -= !e->stored;
    e->stored = true;
}

void pending_free(struct kap_replog *d, struct pending *e)
{
    struct chain *c = e->chain;
    for (size_t i = 0; i < e->ntargets; i++)
        if (e->targets[i].state != DONE)
            dequeue(c, &e->targets[i]);
    if (--c->queues->npending == 0) {
        kap_small_free(c->queues);
        c->queues = NULL;
    }
    if (d->pending.unstored == e)
        d->pending.unstored = e->next;
    d->pending.nunstored -= !e->stored;
    sync_skip(d, e);
    *(e->prev ? &e->prev->next : &d->pending.oldest) = e->next;
    *(e->next ? &e->next->prev : &d->pending.newest) = e->prev;
    kap_table_remove(&d->pending.by_key, e->ev.key.lo, e);
    d->stats.pending--;
    d->stats.pending_bytes -= e->ev.blob.n;
    d->pending.nforms -= e->ev.form != NULL;
    release_form(d, e);
    kap_free_list_give(&d->pending.spares, e, bytes_of(e->ntargets, e->ev.blob));
}

void pending_drop(struct kap_replog *d, struct pending *e)
{
    const struct kap_replog_store op = { .kind = KAP_REPLOG_STORE_DROP, .key = e->ev.key, .is_marked = true };
    if (e->stored)
        d->io.store(d->io.ctx, &op);
    pending_free(d, e);
}

/* The leader has the same states, and stores them sooner. */
static int64_t save_every_ns(const struct kap_replog *d)
{
    return d->view.role == FOLLOWS ? STORE_SHARED_AFTER_NS : SAVE_EVERY_NS;
}

static void schedule_save(struct kap_replog *d)
{
    if (d->pending.save_at == INT64_MAX && d->config.persist_states)
        d->pending.save_at = d->now + save_every_ns(d);
}

void pending_delivered(struct kap_replog *d, struct pending *e, const char *handler, uint64_t index,
                       enum kap_delivery_verdict verdict, int64_t wall_ns)
{
    struct target *t = NULL;
    for (size_t i = 0; i < e->ntargets; i++)
        if (e->targets[i].handler == handler && e->targets[i].state != DONE)
            t = &e->targets[i];
    if (!t)
        return;
    if (t->state == UNDER_WAY)
        d->pending.under_way--;
    if (verdict != KAP_DELIVERY_DROPPED)
        retraction_note_sent(d, t);
    dequeue(e->chain, t);
    t->state = DONE;
    const uint64_t view_from = d->log.nterms ? d->log.terms[d->log.nterms - 1].from : 0;
    e->chain->delivered_before = t->left_before && (e->chain->delivered_before || e->chain->delivered < view_from);
    e->chain->delivered = index;
    /* After a restart only the index of the state shows that this view has delivered an event of an earlier one. */
    if (d->view.role == LEADS && e->chain->index < view_from && !e->chain->delivered_before && view_misses_some(d)) {
        e->chain->index = index;
        chain_store(d, e->chain);
    }
    schedule_save(d);
    if (d->io.ended) {
        d->io.ended(d->io.ctx, &e->ev, kap_str(handler), verdict, wall_ns);
        chain_store(d, e->chain);
    }
    if (!e->ev.again) /* else it is the same event as before */
        e->chain->delivered_key = (uint32_t)e->ev.key.lo;
    struct kap_replog_store op = {
        .kind = KAP_REPLOG_STORE_DROP, .key = e->ev.key, .handler = kap_str(handler), .is_marked = e->ntargets > 1
    };
    if (--e->left > 0)
        op.kind = KAP_REPLOG_STORE_DONE;
    if (e->stored)
        d->io.store(d->io.ctx, &op);
    if (e->left == 0)
        pending_free(d, e);
}

/* ---- event IDs ---- */

static uint64_t chain_hash(struct kap_str topic, struct kap_str id)
{
    return kap_str_hash(id) ^ kap_str_hash(topic) << 1;
}

static struct chain *find(const struct kap_replog *d, uint64_t hash, struct kap_str topic, struct kap_str id)
{
    struct chain *c;
    for (size_t at = 0; (c = kap_table_match(&d->pending.chains, hash, &at));)
        if (kap_str_eq(chain_id(c), id) && kap_str_eq(chain_topic(c), topic))
            return c;
    return NULL;
}

void pending_expect(const struct kap_replog *d, const struct kap_replog_event *ev)
{
    kap_table_expect(&d->sources.by_key, ev->source.lo);
    kap_table_expect(&d->pending.by_key, ev->key.lo);
    kap_table_expect(&d->pending.chains, chain_hash(ev->topic, ev->id));
}

struct chain *chain_find(const struct kap_replog *d, struct kap_str topic, struct kap_str id)
{
    return find(d, chain_hash(topic, id), topic, id);
}

struct chain *chain_of(struct kap_replog *d, struct kap_str topic, struct kap_str id)
{
    const uint64_t hash = chain_hash(topic, id);
    struct chain *c = find(d, hash, topic, id);
    if (c)
        return c;
    c = kap_small_alloc(KAP_MAX(sizeof *c, offsetof(struct chain, id) + id.n));
    *c = (struct chain){ .topic = kap_sym(topic)->id, .id_n = (uint32_t)id.n };
    memcpy(c->id, id.p, id.n);
    kap_table_add(&d->pending.chains, hash, c);
    return c;
}

void chain_free(struct kap_replog *d, struct chain *c)
{
    kap_table_remove(&d->pending.chains, chain_hash(chain_topic(c), chain_id(c)), c);
    kap_small_free(c);
}

void chains_fit(struct kap_replog *d)
{
    kap_table_fit(&d->pending.chains);
}

void chain_changed(struct kap_replog *d, struct chain *c, uint64_t index, struct latest latest)
{
    c->index = index;
    c->time_ns = latest.time_ns;
    c->output = latest.output;
    c->held_back = false;
    chain_store(d, c);
}

void chain_store(struct kap_replog *d, struct chain *c)
{
    if (c->dirty || !d->config.persist_states)
        return;
    c->dirty = true;
    KAP_GROW(d->pending.dirty, d->pending.dirty_cap, d->pending.ndirty + 1);
    d->pending.dirty[d->pending.ndirty++] = c;
    schedule_save(d);
}

/* ---- the disk ---- */

static void store_event(struct kap_replog *d, struct pending *e)
{
    KAP_AUTO_BUF struct kap_buf meta = { 0 };
    kap_buf_addc(&meta, META_VERSION);
    put_number(&meta, e->index);
    put_number(&meta, e->report.at.n);
    put_number(&meta, e->report.ordinal);
    if (e->report.at.time_ns != e->ev.time_ns)
        put_signed(&meta, e->report.at.time_ns);
    struct kap_str *handlers = KAP_ARRAY(struct kap_str, e->ntargets);
    size_t n = 0;
    for (size_t i = 0; i < e->ntargets; i++)
        if (e->targets[i].state != DONE)
            handlers[n++] = kap_str(e->targets[i].handler);
    const struct kap_replog_store op = { .kind = KAP_REPLOG_STORE_EVENT,
                                         .key = e->ev.key,
                                         .meta = kap_buf_str(&meta),
                                         .blob = e->ev.blob,
                                         .handlers = handlers,
                                         .nhandlers = n };
    pending_is_stored(d, e);
    d->io.store(d->io.ctx, &op);
    kap_free(handlers);
}

enum { DIRTY_KEPT = 1024 }; /* the array keeps room for this many */

/* The last log entry up to which the disk has all events that are not delivered. After a start, other members send the
 * events that follow it. */
static uint64_t stored_until(const struct kap_replog *d)
{
    const uint64_t last = d->pending.unstored ? KAP_MIN(d->log.last, d->pending.unstored->index - 1) : d->log.last;
    return d->log.lacks_from ? KAP_MIN(last, d->log.lacks_from - 1) : last;
}

void store_position(struct kap_replog *d)
{
    KAP_AUTO_BUF struct kap_buf position = { 0 };
    put_number(&position, stored_until(d));
    put_terms(d, &position);
    put_number(&position, d->log.incomplete);
    put_signed(&position, kap_clock_wall(d->config.clock));
    const struct kap_replog_store op = { .kind = KAP_REPLOG_STORE_POSITION, .blob = kap_buf_str(&position) };
    d->io.store(d->io.ctx, &op);
}

/* After a restart an alert node raises no event that the stored state of its ID contains. So a state waits until its
 * events are delivered or stored. */
static bool has_unstored_events(const struct kap_replog *d, const struct chain *c)
{
    return c->queues && d->pending.unstored && c->index >= d->pending.unstored->index;
}

static void store_states(struct kap_replog *d)
{
    size_t left = 0;
    for (size_t i = 0; i < d->pending.ndirty; i++) {
        struct chain *c = d->pending.dirty[i];
        if (has_unstored_events(d, c)) {
            d->pending.dirty[left++] = c;
            continue;
        }
        c->dirty = false;
        kap_buf_reset(&d->blob);
        if (!d->io.state_get(d->io.ctx, chain_topic(c), chain_id(c), &d->blob))
            continue;
        const struct kap_replog_store op = { .kind = KAP_REPLOG_STORE_STATE,
                                             .topic = chain_topic(c),
                                             .id = chain_id(c),
                                             .index = c->index,
                                             .blob = kap_buf_str(&d->blob) };
        d->io.store(d->io.ctx, &op);
    }
    d->pending.ndirty = left;
    if (left == 0 && d->pending.dirty_cap > DIRTY_KEPT) {
        kap_free((void *)KAP_STEAL(d->pending.dirty));
        d->pending.dirty_cap = 0;
    }
    store_position(d);
    d->pending.save_at = left ? d->now + save_every_ns(d) : INT64_MAX;
}

void store_through(struct kap_replog *d, const struct pending *e)
{
    for (; !e->stored && d->pending.unstored; d->pending.unstored = d->pending.unstored->next)
        if (!d->pending.unstored->stored)
            store_event(d, d->pending.unstored);
}

void kap_replog_save(struct kap_replog *d)
{
    for (; d->pending.unstored; d->pending.unstored = d->pending.unstored->next)
        if (!d->pending.unstored->stored)
            store_event(d, d->pending.unstored);
    store_states(d);
}

static int64_t store_at(const struct kap_replog *d, const struct pending *e)
{
    const bool is_shared = d->view.role == FOLLOWS ||
                           (d->view.role == LEADS && d->view.n > 1 && e->index <= d->lead.committed);
    return e->since + (is_shared ? STORE_SHARED_AFTER_NS : STORE_AFTER_NS);
}

void store_soon(struct kap_replog *d)
{
    if (d->config.persist_states)
        d->pending.save_at = d->now;
}

void store_tick(struct kap_replog *d)
{
    while (d->pending.unstored && (d->pending.unstored->stored || d->now >= store_at(d, d->pending.unstored))) {
        if (!d->pending.unstored->stored)
            store_event(d, d->pending.unstored);
        d->pending.unstored = d->pending.unstored->next;
    }
    if (d->pending.save_at <= d->now)
        store_states(d);
}

int64_t store_deadline(const struct kap_replog *d)
{
    return KAP_MIN(d->pending.save_at, d->pending.unstored ? store_at(d, d->pending.unstored) : INT64_MAX);
}

/* ---- life ---- */

void pending_init(struct kap_replog *d)
{
    d->pending.save_at = INT64_MAX;
}

void pending_done(struct kap_replog *d)
{
    while (d->pending.oldest)
        pending_free(d, d->pending.oldest);
    struct chain *c;
    for (size_t i = 0; (c = kap_table_next(&d->pending.chains, &i));)
        kap_small_free(c);
    kap_table_done(&d->pending.chains);
    kap_table_done(&d->pending.by_key);
    kap_free_list_free(&d->pending.spares);
    kap_free((void *)d->pending.dirty);
}
