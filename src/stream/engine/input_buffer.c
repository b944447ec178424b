/* Implements input buffers, which keep the input after a position for a task that is not running yet. input_buffer.h
 * explains them, and catch_up.h has the structures. The points normally stay in the input log. What the log lacks is
 * stored in one array of *kept entries*, which all buffers share. The engine's `order_lock` protects the buffers and
 * that array. */
#include "stream/engine/catch_up.h"

#include "base/data/packed.h"
#include "base/memory/mem.h"
#include "stream/runtime/point_set.h"

#include <assert.h>

/* --- Sets of measurements --- */

static struct kap_str make_key(const struct kap_measurement *m)
{
    return kap_strn((const char *)m, sizeof *m);
}

void kap_measurements_add(struct kap_map *set, const struct kap_input_buffer *h, int times)
{
    for (size_t i = 0; i < h->n; i++) {
        const struct kap_str key = make_key(&h->measurements[i]);
        const intptr_t count = (intptr_t)kap_map_get(set, key) + times;
        if (count)
            (void)kap_map_put(set, key, (void *)count);
        else
            (void)kap_map_del(set, key);
    }
}

bool kap_measurements_contain(const struct kap_map *set, struct kap_measurement m)
{
    return kap_map_get(set, make_key(&m)) || kap_map_get(set, make_key(&(struct kap_measurement){ m.db, NULL }));
}

/* --- Entries that are kept in memory --- */

/* Frees the oldest kept entry, and compacts the array once half of it is unused. */
static void drop_oldest(struct kap_input_buffers *all)
{
    struct kap_kept_entry *oldest = &all->kept[all->first++];
    all->bytes -= sizeof *oldest + oldest->bytes;
    kap_free(oldest->points);
    if (all->first * 2 < all->n)
        return;
    all->n -= all->first;
    memmove(all->kept, all->kept + all->first, all->n * sizeof *all->kept);
    all->first = 0;
    if (all->n == 0) {
        kap_free(KAP_STEAL(all->kept));
        all->cap = 0;
    }
}

/* Drops the entries that lie before all buffers. While the old task of a reload still runs, its buffer does not need
 * the entries that its worker has processed. */
static void drop_unneeded(struct kap_input_buffers *all)
{
    int64_t earliest_ns = INT64_MAX;
    for (const struct kap_input_buffer *h = all->list; h && all->n; h = h->next)
        earliest_ns = KAP_MIN(earliest_ns, h->running_on ? atomic_load(&h->running_on->logged_ns) : h->position_ns);
    while (all->n && all->kept[all->first].at.position_ns <= earliest_ns)
        drop_oldest(all);
}

/* Enforces `buffered_bytes`. The oldest entries are lost, unless a buffer applies backpressure; then `is_full` makes
 * writers wait. */
static void apply_limit(struct kap_engine *e)
{
    struct kap_input_buffers *all = &e->buffers;
    if (all->bytes > e->limits.buffered_bytes)
        drop_unneeded(all);
    while (all->n && all->nbackpressure == 0 && all->bytes > e->limits.buffered_bytes) {
        all->lost_ns = all->kept[all->first].at.position_ns;
        drop_oldest(all);
    }
    all->is_full = all->bytes > e->limits.buffered_bytes;
}

/* Stores in `to` those points of the input that some buffer selects, if there are any. */
static void pack_buffered_points(const struct kap_input *in, struct kap_kept_entry *to)
{
    KAP_AUTO_BUF struct kap_buf packed = { 0 };
    KAP_AUTO_FREE struct kap_line_point *points = KAP_ARRAY(struct kap_line_point, in->batch.n);
    struct kap_line_batch buffered = in->batch;
    buffered.points = points;
    buffered.n = 0;
    for (const struct kap_line_point *p = in->batch.points; p < in->batch.points + in->batch.n; p++)
        if (kap_measurements_contain(in->engine->buffers.measurements,
                                     (struct kap_measurement){ in->db, p->series->family->name }))
            points[buffered.n++] = *p;
    if (buffered.n == 0)
        return;
    kap_packed_write(&buffered, &packed);
    to->points = memcpy(kap_alloc(packed.n), packed.p, packed.n);
    to->bytes = packed.n;
}

/* An entry that is in the log needs a record only if it was resubmitted or has waited, or if its time cannot be
 * derived from its position, because the log stores none of these facts. */
void kap_buffered_input_add_entry(const struct kap_input *in, bool is_in_log)
{
    struct kap_input_buffers *all = &in->engine->buffers;
    struct kap_kept_entry entry = { .at = in->at, .source = &in->db->source };
    entry.at.position_ns = in->logged_ns;
    if (!is_in_log)
        pack_buffered_points(in, &entry);
    const bool has_usual_time = !in->at.is_resubmitted && !in->at.has_waited &&
                                in->at.clock_ns == (all->are_positions_times ? in->logged_ns : 0);
    if (is_in_log ? has_usual_time : !entry.points)
        return;
    KAP_GROW(all->kept, all->cap, all->n + 1);
    all->kept[all->n++] = entry;
    all->bytes += sizeof entry + entry.bytes;
    apply_limit(in->engine);
}

bool kap_buffered_input_find_entry(struct kap_engine *e, int64_t after_ns, int64_t until_ns, struct kap_kept_entry *ret)
{
    const struct kap_input_buffers *all = &e->buffers;
    kap_lock(&e->order_lock);
    size_t low = all->first;
    for (size_t high = all->n; low < high;) {
        const size_t middle = (low + high) / 2;
        if (all->kept[middle].at.position_ns <= after_ns)
            low = middle + 1;
        else
            high = middle;
    }
    const bool is_found = low < all->n && all->kept[low].at.position_ns <= until_ns;
    if (is_found) {
        *ret = all->kept[low];
        ret->points = ret->points ? memcpy(kap_alloc(ret->bytes), ret->points, ret->bytes) : NULL;
    }
    kap_unlock(&e->order_lock);
    return is_found;
}

int64_t kap_buffered_input_lost_position(struct kap_engine *e)
{
    const int64_t in_log_ns = e->log.lost_position ? e->log.lost_position(e->log.ctx) : 0;
    return KAP_MAX(in_log_ns, atomic_load(&e->buffers.lost_ns));
}

/* --- Creating and freeing buffers --- */

/* Adds the buffer's measurements to the engine's set and counters (`times` is 1), or removes them (-1). The caller
 * holds the lock. */
static void count_measurements(const struct kap_input_buffer *h, int times)
{
    kap_measurements_add(h->engine->buffers.measurements, h, times);
    for (size_t i = 0; i < h->n; i++)
        h->measurements[i].db->nbuffered += times;
}

/* Allocates a copy of `model`, and registers it with the engine. */
static struct kap_input_buffer *add_buffer(struct kap_input_buffer model)
{
    struct kap_engine *e = model.engine;
    struct kap_input_buffers *all = &e->buffers;
    struct kap_input_buffer *h = KAP_NEW(struct kap_input_buffer);
    *h = model;
    kap_lock(&e->order_lock);
    if (h->position_ns == KAP_INPUT_BUFFER_NOW)
        h->position_ns = e->logged_ns;
    h->next = all->list;
    h->link = &all->list;
    if (h->next)
        h->next->link = &h->next;
    else
        all->are_positions_times = kap_engine_is_ordered(e);
    all->list = h;
    all->nbackpressure += h->has_backpressure;
    count_measurements(h, 1);
    kap_unlock(&e->order_lock);
    return h;
}

/* Creates a buffer for all measurements of these databases, from now on. For a reload, `running_on` is the worker of
 * the old task; otherwise it is NULL. */
static struct kap_input_buffer *buffer_databases(struct kap_engine *e, const struct kap_dbrp *dbrps, size_t n,
                                                 const struct kap_worker *running_on)
{
    struct kap_input_buffer model = { e, .position_ns = KAP_INPUT_BUFFER_NOW, .running_on = running_on, .n = n };
    model.is_of_reload = model.has_backpressure = running_on != NULL;
    model.measurements = KAP_ARRAY(struct kap_measurement, n + 1);
    for (size_t i = 0; i < n; i++)
        model.measurements[i].db = kap_ingress_db_get(e, dbrps[i].db, dbrps[i].rp, false);
    return add_buffer(model);
}

struct kap_input_buffer *kap_engine_buffer_input(struct kap_engine *e, const struct kap_dbrp *dbrps, size_t n)
{
    return buffer_databases(e, dbrps, n, NULL);
}

struct kap_input_buffer *kap_engine_buffer_input_after(struct kap_engine *e, struct kap_str id,
                                                       const struct kap_dbrp *dbrps, size_t n)
{
    (void)kap_engine_await_task(e, id, INT64_MAX);
    const struct kap_worker *w = kap_task_find_worker(e, id);
    if (!w)
        return NULL;
    struct kap_input_buffer *h = buffer_databases(e, dbrps, n, w);
    kap_lock(&e->tasks_lock);
    struct kap_task *t = kap_map_get(e->tasks, id);
    if (t)
        t->reload_buffer = h;
    kap_unlock(&e->tasks_lock);
    return h;
}

struct kap_input_buffer *kap_input_buffer_for_task(struct kap_engine *e, const struct kap_task *t, int64_t position_ns)
{
    struct kap_input_buffer model = { e, .position_ns = position_ns, .has_backpressure = true };
    model.measurements = KAP_ARRAY(struct kap_measurement, t->ningress_dbs * t->nbranches + 1);
    for (size_t i = 0; i < t->ningress_dbs; i++)
        for (size_t k = 0; k < t->nbranches; k++)
            model.measurements[model.n++] = (struct kap_measurement){ t->ingress_dbs[i], t->branches[k]->key.name };
    return add_buffer(model);
}

void kap_input_buffer_select(struct kap_input_buffer *h, const struct kap_buffered_input_measurement *v, size_t n)
{
    struct kap_measurement *selected = KAP_ARRAY(struct kap_measurement, n + 1);
    for (size_t i = 0; i < n; i++)
        selected[i] = (struct kap_measurement){ kap_ingress_db_get(h->engine, v[i].db, v[i].rp, false),
                                                v[i].name.n ? kap_sym(v[i].name) : NULL };
    kap_lock(&h->engine->order_lock);
    const struct kap_input_buffer former = *h;
    h->measurements = selected;
    h->n = n;
    count_measurements(h, 1);
    count_measurements(&former, -1);
    kap_unlock(&h->engine->order_lock);
    kap_free(former.measurements);
}

void kap_input_buffer_begin(struct kap_input_buffer *h, const struct kap_worker *w)
{
    assert(kap_worker_self() == w);
    struct kap_engine *e = h->engine;
    kap_lock(&e->order_lock);
    h->position_ns = KAP_MAX(h->position_ns, atomic_load(&w->logged_ns));
    h->began_ns = w->at.clock_ns;
    h->running_on = NULL;
    apply_limit(e);
    kap_unlock(&e->order_lock);
}

void kap_input_buffer_unblock_writers(struct kap_input_buffer *h)
{
    struct kap_engine *e = h->engine;
    kap_lock(&e->order_lock);
    e->buffers.nbackpressure -= h->has_backpressure;
    h->has_backpressure = false;
    h->running_on = NULL;
    apply_limit(e);
    kap_unlock(&e->order_lock);
    kap_engine_wake_writers(e);
}

void kap_input_buffer_free(struct kap_input_buffer *h)
{
    if (!h)
        return;
    kap_lock(&h->engine->order_lock);
    *h->link = h->next;
    if (h->next)
        h->next->link = h->link;
    count_measurements(h, -1);
    drop_unneeded(&h->engine->buffers);
    kap_unlock(&h->engine->order_lock);
    if (h->has_backpressure)
        kap_input_buffer_unblock_writers(h);
    kap_free(h->measurements);
    kap_free(h);
}

/* --- The contents of a buffer --- */

int64_t kap_input_buffer_position(const struct kap_input_buffer *h)
{
    return h->position_ns;
}

bool kap_input_buffer_is_of_reload(const struct kap_input_buffer *h)
{
    return h && h->is_of_reload;
}

bool kap_input_buffer_has_input(const struct kap_input_buffer *h)
{
    for (size_t i = 0; i < h->n; i++)
        if (h->measurements[i].db->logged_ns > h->position_ns)
            return true;
    return false;
}

static void add_key(void *set, const struct kap_point *p)
{
    kap_point_set_add(set, kap_point_key(p));
}

void kap_input_buffer_collect_keys(const struct kap_input_buffer *h, struct kap_point_set *to)
{
    kap_past_input_each_point(h, h->position_ns, kap_engine_position(h->engine), add_key, to);
}

bool kap_input_buffer_is_complete(const struct kap_buffered_input *buffered)
{
    const struct kap_input_buffer *h = buffered->buffer;
    return !kap_input_buffer_has_input(h) ||
           kap_buffered_input_lost_position(h->engine) <= KAP_MAX(h->position_ns, buffered->after_ns);
}

/* A backfilled task never has complete input: it skips the points that backfilling has read, and stats() nodes have not
 * counted those. */
int64_t kap_buffered_input_complete_after(const struct kap_task *t, const struct kap_buffered_input *buffered)
{
    if (!buffered->buffer || buffered->backfilled)
        return 0;
    const int64_t after_ns = buffered->buffer->is_of_reload ? buffered->buffer->began_ns
                                                            : kap_recovery_complete_after(t, buffered);
    return after_ns && kap_input_buffer_is_complete(buffered) ? after_ns : 0;
}
