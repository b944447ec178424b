/* Implements union_order.h, which orders a union's messages with equal times and tags by the rank of their parents. For
 * each *series* (set of tags) it records which parents have recently sent it, and keeps a list of its waiting messages.
 * A *link* is an index into the array of waiting messages, plus 1. */
#include "stream/nodes/join/union_order.h"

#include "base/memory/mem.h"
#include "stream/runtime/util.h"

enum {
    /* Flag in `parents`: the parent has sent the series at its latest time. */
    HAS_SENT = 0x80,
    /* A parent that has missed a series this many times in a row is not waited for. */
    MISSES_MAX = 8,
    /* The most sets of tag keys that are recorded for a parent. */
    KEYS_MAX = 8,
    /* Old series are removed when the table has doubled, and has grown by this many more. */
    SWEEP_SERIES = 1000
};

/* A series without messages for this long (ten minutes of the data's time) may be removed. */
#define SERIES_KEPT_NS INT64_C(600000000000)
/* The longest time that a message waits, by the node's clock. */
#define WAIT_NS INT64_C(1000000000)

/* What is known about one set of tags. */
struct series {
    /* The hash of the tags, and that of their keys alone. */
    uint64_t hash, keys;
    /* The latest time at which the series had a message. */
    int64_t time_ns;
    /* Link to the waiting message with the lowest rank; 0 if none waits. */
    size_t first;
    /* For each rank, either HAS_SENT or the number of consecutive times that the parent has missed. */
    uint8_t parents[];
};

/* The hashes of the sets of tag keys that one parent has sent. */
struct kap_union_order_keys {
    uint64_t v[KEYS_MAX];
    size_t n; /* Number of hashes. At KEYS_MAX the parent is assumed to send any keys. */
};

void kap_union_order_open(struct kap_union_order *t, struct kap_node *n, size_t nparents)
{
    t->node = n;
    t->nparents = nparents;
    t->time_ns = INT64_MIN;
    t->keys = KAP_ARRAY(struct kap_union_order_keys, nparents);
}

static size_t get_series_bytes(const struct kap_union_order *t)
{
    return sizeof(struct series) + t->nparents;
}

/* Removes a series from the table, and frees it. */
static void remove_series(struct kap_union_order *t, struct series *s)
{
    kap_table_remove(&t->series, s->hash, s);
    kap_free(s);
    kap_node_charge(t->node, -(int64_t)get_series_bytes(t));
}

void kap_union_order_close(struct kap_union_order *t)
{
    struct series *s;
    for (size_t i = 0; (s = kap_table_next(&t->series, &i));)
        remove_series(t, s);
    kap_table_done(&t->series);
    for (size_t i = 0; i < t->n; i++)
        kap_message_done(t->node, &t->v[i].m);
    kap_free(t->v);
    kap_free(t->keys);
}

/* --- Tracking series --- */

/* Returns a hash of the tag keys, without their values. */
static uint64_t hash_keys(const struct kap_tags *tags)
{
    uint64_t hash = tags->n;
    for (uint32_t i = 0; i < tags->n; i++)
        hash = (hash ^ (uintptr_t)tags->v[i].key) * UINT64_C(0x9e3779b97f4a7c15);
    return hash;
}

/* Returns whether the parent may send tags whose keys have this hash. */
static bool has_keys(const struct kap_union_order_keys *k, uint64_t keys)
{
    for (size_t i = 0; i < k->n; i++)
        if (k->v[i] == keys)
            return true;
    return k->n == KEYS_MAX;
}

/* Removes the series that have no waiting message, and have had none for SERIES_KEPT_NS. */
static void remove_old_series(struct kap_union_order *t)
{
    struct series *s;
    int64_t before_ns;
    if (__builtin_sub_overflow(t->time_ns, SERIES_KEPT_NS, &before_ns))
        return;
    for (size_t i = 0; (s = kap_table_next(&t->series, &i));)
        if (!s->first && s->time_ns < before_ns)
            remove_series(t, s);
    kap_table_fit(&t->series);
    t->series_after_sweep = t->series.n;
}

static struct series *new_series(struct kap_union_order *t, const struct kap_tags *tags)
{
    if (t->series.n > 2 * t->series_after_sweep + SWEEP_SERIES)
        remove_old_series(t);
    struct series *s = kap_calloc(1, get_series_bytes(t));
    s->hash = tags->hash;
    s->keys = hash_keys(tags);
    s->time_ns = t->time_ns;
    kap_table_add(&t->series, s->hash, s);
    kap_node_charge(t->node, (int64_t)get_series_bytes(t));
    return s;
}

static struct series *find_series(const struct kap_union_order *t, const struct kap_tags *tags)
{
    struct series *s;
    for (size_t at = 0; (s = kap_table_match(&t->series, tags->hash, &at));)
        if (s->hash == tags->hash)
            return s;
    return NULL;
}

/* Returns the series of these tags, and creates it if necessary. If the time has advanced since its last message,
 * counts a miss for each parent that did not send it then. */
static struct series *get_current_series(struct kap_union_order *t, const struct kap_tags *tags)
{
    struct series *s = find_series(t, tags);
    if (!s)
        return new_series(t, tags);
    for (size_t i = 0; s->time_ns != t->time_ns && i < t->nparents; i++)
        s->parents[i] = s->parents[i] & HAS_SENT ? 0 : (uint8_t)KAP_MIN(s->parents[i] + 1, MISSES_MAX);
    s->time_ns = t->time_ns;
    return s;
}

/* --- Waiting messages --- */

/* Returns whether a message of this rank must wait, because a parent of lower rank may still send the series at the
 * current time. */
static bool must_wait(const struct kap_union_order *t, const struct series *s, size_t rank)
{
    for (size_t i = 0; i < rank; i++)
        if (s->parents[i] < MISSES_MAX && has_keys(&t->keys[i], s->keys) && t->may_send(t->ctx, i, t->time_ns))
            return true;
    return false;
}

static void start_timer(struct kap_union_order *t, int64_t due_ns)
{
    t->has_timer = true;
    kap_node_set_timer(t->node, KAP_UNION_ORDER_TIMER, due_ns);
}

/* Takes ownership of a message, and inserts it into the list of its series, which is sorted by rank and then by
 * arrival. The first message of each rank links to the last one, so that the search takes one step for each rank. */
static void add_waiting_message(struct kap_union_order *t, struct series *s, size_t rank, const struct kap_message *m)
{
    if (t->n == 0) {
        t->since_ns = kap_node_now(t->node);
        if (!t->has_timer)
            start_timer(t, t->since_ns + WAIT_NS);
    }
    KAP_GROW(t->v, t->cap, t->n + 1);
    const size_t new_link = t->n + 1;
    size_t *next = &s->first;
    while (*next && t->v[*next - 1].rank <= rank) {
        struct kap_union_waiting *first = &t->v[*next - 1];
        next = &t->v[first->last - 1].next;
        if (first->rank == rank)
            first->last = new_link;
    }
    t->v[t->n++] = (struct kap_union_waiting){ .m = *m, .rank = rank, .next = *next, .last = new_link };
    *next = new_link;
}

/* Removes the first waiting message of the series, and emits it. */
static void emit_first(struct kap_union_order *t, struct series *s)
{
    struct kap_union_waiting *first = &t->v[s->first - 1];
    struct kap_message m = first->m;
    first->m = (struct kap_message){ 0 };
    s->first = first->next;
    if (s->first && t->v[s->first - 1].rank == first->rank)
        t->v[s->first - 1].last = first->last;
    s->parents[first->rank] = HAS_SENT;
    t->emit(t->node, t->ctx, first->rank, &m);
}

/* Emits the waiting messages of the series up to the first one that must still wait. */
static void emit_ready(struct kap_union_order *t, struct series *s)
{
    while (s->first && !must_wait(t, s, t->v[s->first - 1].rank))
        emit_first(t, s);
}

static const struct kap_tags *get_message_tags(const struct kap_message *m)
{
    return m->kind == KAP_MESSAGE_POINT ? m->point->tags : m->batch->begin.group->tags;
}

void kap_union_order_recheck(struct kap_union_order *t)
{
    for (size_t i = 0; i < t->n; i++)
        if (t->v[i].m.kind != KAP_MESSAGE_NONE)
            emit_ready(t, get_current_series(t, get_message_tags(&t->v[i].m)));
}

void kap_union_order_flush(struct kap_union_order *t)
{
    for (size_t i = 0; i < t->n; i++) {
        if (t->v[i].m.kind == KAP_MESSAGE_NONE)
            continue;
        struct series *s = get_current_series(t, get_message_tags(&t->v[i].m));
        while (s->first)
            emit_first(t, s);
    }
    t->n = 0;
}

void kap_union_order_start_timer(struct kap_union_order *t)
{
    start_timer(t, kap_node_now(t->node) + WAIT_NS);
}

void kap_union_order_timer(struct kap_union_order *t, int64_t now_ns)
{
    t->has_timer = false;
    t->since_ns = KAP_MIN(t->since_ns, now_ns); /* The clock may have been set back. */
    if (t->n && now_ns < t->since_ns + WAIT_NS)
        start_timer(t, t->since_ns + WAIT_NS);
    else
        kap_union_order_flush(t);
}

void kap_union_order_add(struct kap_union_order *t, size_t rank, struct kap_message *m)
{
    const int64_t time_ns = kap_message_time(m);
    const bool has_tags = m->kind == KAP_MESSAGE_POINT || m->kind == KAP_MESSAGE_BATCH;
    if (m->kind == KAP_MESSAGE_DELETE) {
        kap_union_order_flush(t);
        struct series *ended = find_series(t, m->barrier.group->tags);
        if (ended)
            remove_series(t, ended);
    } else if (time_ns > t->time_ns || kap_was_far_ahead(t->node, t->time_ns, time_ns)) {
        kap_union_order_flush(t);
        t->time_ns = time_ns;
    }
    if (!has_tags || time_ns != t->time_ns) { /* Late messages, barriers and deletions do not wait. */
        t->emit(t->node, t->ctx, rank, m);
        return;
    }
    struct series *s = get_current_series(t, get_message_tags(m));
    if (!has_keys(&t->keys[rank], s->keys))
        t->keys[rank].v[t->keys[rank].n++] = s->keys;
    if (must_wait(t, s, rank)) {
        add_waiting_message(t, s, rank, m);
        return;
    }
    s->parents[rank] = HAS_SENT;
    t->emit(t->node, t->ctx, rank, m);
    emit_ready(t, s);
}
