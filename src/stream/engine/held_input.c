#include "stream/engine/held_input.h"

#include "base/mem.h"
#include "stream/engine/core.h"
#include "stream/runtime/point_set.h"

/* Lines are parsed again in pieces of about this size. */
#define PIECE_BYTES (256u << 10)

struct held {
    const struct kap_source *source;
    size_t at;
    uint32_t n;
    uint32_t mark; /* the latest one before it */
    uint32_t name; /* hash of the measurement's */
    bool is_brought;
    int64_t position_ns, clock_ns; /* of its entry; 0: it has none */
    uint64_t key;                  /* see stream/runtime/point_set.h */
};

/* What one worker gets; all but `worker` and `tap` is its thread's own. */
struct part {
    struct kap_engine *engine;
    struct kap_worker *worker;
    uint64_t tap;
    size_t max_bytes;
    bool is_early;       /* the task that is being replaced still gets the points */
    bool brakes;         /* when it is full, input waits and nothing is dropped */
    uint32_t mark, lost; /* points were dropped that are behind the mark `lost` */
    int64_t lost_ns;     /* the position of the latest one of them */
    struct kap_buf text;
    struct held *v;
    size_t n, cap;
};

struct kap_hold {
    struct kap_engine *engine;
    uint32_t mark;
    struct kap_worker *only; /* NULL: all workers hold points */
    int64_t began_ns;    /* with `only`: the time of the last entry that the replaced task has had; 0: it had none */
    struct part parts[]; /* one for each worker */
};

static uint32_t name_hash(const struct kap_sym *name)
{
    return (uint32_t)kap_str_hash(kap_sym_str(name));
}

/* No answer is wrong but a false one: what the task does not want is not let into it. */
static bool may_read(const struct kap_task *t, uint32_t name)
{
    for (size_t i = 0; i < t->nbranches && !t->all_names; i++)
        if (name_hash(t->branches[i]->key.name) == name)
            return true;
    return t->all_names;
}

/* So many at a time that what moves stays small beside what comes. */
static void drop_older_half(struct part *p)
{
    const size_t gone = (p->n + 1) / 2, at = gone < p->n ? p->v[gone].at : p->text.n;
    p->lost = p->v[gone - 1].mark;
    p->lost_ns = p->v[gone - 1].position_ns;
    p->n -= gone;
    memmove(p->v, p->v + gone, p->n * sizeof *p->v);
    for (size_t i = 0; i < p->n; i++)
        p->v[i].at -= at;
    p->text.n -= at;
    if (p->text.n)
        memmove(p->text.p, p->text.p + at, p->text.n);
}

static void on_point(void *ctx, const struct kap_point *point)
{
    struct part *p = ctx;
    if (p->is_early)
        return;
    const size_t at = p->text.n;
    kap_line_write(&p->text, point, 1);
    const struct kap_str line = kap_strn(p->text.p + at, p->text.n - at);
    if (line.n == 0)
        return; /* no fields: no task can use it */
    KAP_GROW(p->v, p->cap, p->n + 1);
    p->v[p->n++] = (struct held){
        /* Entrances live as long as the engine, and each has the one source that its points' symbols are of. */
        .source = &kap_ingress_db_get(p->engine, kap_sym_str(point->db), kap_sym_str(point->rp), false)->source,
        .at = at,
        .n = (uint32_t)line.n,
        .mark = p->mark,
        .name = name_hash(point->name),
        .is_brought = p->worker->at.is_brought,
        .position_ns = p->worker->at.position_ns,
        .clock_ns = p->worker->at.clock_ns,
        .key = kap_point_key(point),
    };
    if (p->text.n + p->n * sizeof *p->v <= p->max_bytes)
        return;
    if (p->brakes)
        atomic_store(&p->worker->hold_is_full, true);
    else
        drop_older_half(p);
}

static struct kap_hold *hold_new(struct kap_engine *e, size_t max_bytes)
{
    struct kap_hold *h = kap_calloc(1, sizeof *h + e->nworkers * sizeof h->parts[0]);
    h->engine = e;
    for (unsigned i = 0; i < e->nworkers; i++)
        h->parts[i] = (struct part){ .engine = e, .worker = &e->workers[i], .max_bytes = max_bytes };
    return h;
}

struct kap_hold *kap_engine_hold(struct kap_engine *e, const struct kap_dbrp *dbrps, size_t n, size_t max_bytes)
{
    struct kap_hold *h = hold_new(e, max_bytes);
    for (unsigned i = 0; i < e->nworkers; i++)
        h->parts[i].tap = kap_engine_tap_on(e, &e->workers[i], dbrps, n, on_point, &h->parts[i]);
    return h;
}

/* Workers get the writes of several clients in different orders. So only the task's own worker knows which points come
 * after the task's last one, and the successor runs there too. */
struct kap_hold *kap_engine_hold_after(struct kap_engine *e, struct kap_str id, const struct kap_dbrp *dbrps, size_t n,
                                       size_t max_bytes)
{
    struct kap_worker *w = kap_task_worker(e, id);
    if (!w)
        return NULL;
    struct kap_hold *h = hold_new(e, max_bytes);
    struct part *p = &h->parts[w->number];
    h->only = w;
    h->mark = p->mark = 1;
    p->is_early = p->brakes = true;
    p->tap = kap_engine_tap_on(e, w, dbrps, n, on_point, p);
    kap_lock(&e->tasks_lock);
    struct kap_task *t = kap_map_get(e->tasks, id);
    if (t)
        t->hold_after = h;
    kap_unlock(&e->tasks_lock);
    return h;
}

void kap_hold_begin(struct kap_hold *h)
{
    h->parts[h->only->number].is_early = false;
    h->began_ns = h->only->at.clock_ns;
}

struct kap_worker *kap_hold_worker(const struct kap_hold *h)
{
    return h ? h->only : NULL;
}

static void release_brake(struct kap_worker *w, void *ctx)
{
    struct kap_hold *h = ctx;
    h->parts[w->number].brakes = false;
    atomic_store(&w->hold_is_full, false);
}

void kap_hold_release_brake(struct kap_hold *h)
{
    kap_worker_call(h->only, release_brake, h);
    kap_engine_room(h->engine);
}

bool kap_hold_is_of_reload(const struct kap_hold *h)
{
    return h && h->only;
}

struct listing {
    const struct kap_hold *h;
    struct kap_point_set *to;
};

static void list_keys(struct kap_worker *w, void *ctx)
{
    const struct listing *l = ctx;
    const struct part *p = &l->h->parts[w->number];
    for (size_t i = 0; i < p->n; i++)
        kap_point_set_add(l->to, p->v[i].key);
}

void kap_hold_keys(const struct kap_hold *h, struct kap_point_set *to)
{
    kap_worker_call(h->only, list_keys, &(struct listing){ h, to });
}

void kap_hold_free(struct kap_hold *h)
{
    if (!h)
        return;
    for (unsigned i = 0; i < h->engine->nworkers; i++) {
        kap_engine_untap(h->engine, h->parts[i].tap);
        kap_buf_done(&h->parts[i].text);
        kap_free(h->parts[i].v);
    }
    kap_free(h);
}

static void set_mark(struct kap_worker *w, void *ctx)
{
    struct kap_hold *h = ctx;
    h->parts[w->number].mark = h->mark;
}

uint32_t kap_hold_mark(struct kap_hold *h)
{
    h->mark++;
    for (unsigned i = 0; i < h->engine->nworkers; i++)
        kap_worker_call(h->parts[i].worker, set_mark, h);
    return h->mark;
}

struct look {
    const struct kap_held *held;
    bool has_lost;
};

static void look(struct kap_worker *w, void *ctx)
{
    struct look *l = ctx;
    const struct part *p = &l->held->hold->parts[w->number];
    l->has_lost |= p->lost >= l->held->since && (!l->held->after_ns || p->lost_ns > l->held->after_ns);
}

bool kap_hold_complete(const struct kap_held *held)
{
    const struct kap_hold *h = held->hold;
    struct look l = { .held = held };
    for (unsigned i = 0; i < h->engine->nworkers; i++)
        if (h->parts[i].tap)
            kap_worker_call(h->parts[i].worker, look, &l);
    return !l.has_lost;
}

/* A task that was filled skips the points that it has read, and `stats` nodes have not counted those. */
int64_t kap_held_complete_after(const struct kap_task *t, const struct kap_held *held)
{
    if (!held->hold || held->read)
        return 0;
    const int64_t after_ns = held->hold->only ? held->hold->began_ns : kap_recovery_complete_after(t, held);
    return after_ns && kap_hold_complete(held) ? after_ns : 0;
}

/* Where the points behind a mark begin. */
static size_t first_behind(const struct part *p, uint32_t mark)
{
    size_t low = 0, high = p->n;
    while (low < high) {
        const size_t mid = (low + high) / 2;
        if (p->v[mid].mark < mark)
            low = mid + 1;
        else
            high = mid;
    }
    return low;
}

/* The number of distinct names has a limit, at which single lines are refused. The task gets the others. */
static void feed_piece(struct kap_worker *w, struct kap_task *t, const struct kap_source *source, struct kap_str lines)
{
    struct kap_line_parser *parser = kap_line_parser_new();
    struct kap_line_batch batch = { 0 };
    const struct kap_line_options opts = { .unit_ns = 1 };
    (void)kap_line_parse(parser, w->engine->cache, source, lines, &opts, &batch, NULL);
    if (batch.n > 0)
        kap_worker_feed(w, t, &batch);
    kap_line_batch_done(&batch);
    kap_line_parser_free(parser);
}

/* Whether the state that the task starts with has the point. */
static bool is_contained(const struct kap_held *held, const struct held *v)
{
    return (held->after_ns && v->position_ns <= held->after_ns) ||
           (held->read && kap_point_set_has(held->read, v->key));
}

/* In a cluster the task gets each point at the time of its entry, and its timers fire between the same points as those of
 * the other replicas. */
void kap_hold_feed(struct kap_worker *w, struct kap_task *t, const struct kap_held *held)
{
    const struct part *p = &held->hold->parts[w->number];
    KAP_AUTO_BUF struct kap_buf lines = { 0 };
    size_t first = first_behind(p, held->since);
    while (first < p->n && is_contained(held, &p->v[first]))
        first++;
    kap_recovery_feed(w, t, held, first < p->n ? p->v[first].clock_ns : w->at.clock_ns);
    for (size_t i = first; i < p->n; i++) {
        const struct held *v = &p->v[i];
        if (may_read(t, v->name) && !is_contained(held, v)) {
            if (lines.n == 0)
                kap_worker_fire_until(w, v->clock_ns);
            kap_buf_addn(&lines, p->text.p + v->at, v->n);
        }
        const bool ends = i + 1 == p->n || v[1].source != v->source || lines.n >= PIECE_BYTES ||
                          v[1].clock_ns != v->clock_ns || v[1].is_brought != v->is_brought;
        if (!ends || lines.n == 0)
            continue;
        kap_pin_entry(v->clock_ns, v->is_brought);
        feed_piece(w, t, v->source, kap_buf_str(&lines));
        kap_pin_entry(0, false);
        kap_buf_reset(&lines);
    }
}
