#include "cluster/input/known.h"

#include "base/mem.h"
#include "cluster/input/streams.h"

enum { RECORDS = 4095, AT_A_TIME = 256, PARTS = 64, SLOTS_MIN = 16, FETCH_AHEAD = 8 };

struct times { /* a range of data times; empty if min_ns > max_ns */
    int64_t min_ns, max_ns;
};
static const struct times no_times = { INT64_MAX, INT64_MIN };

struct records { /* of consecutive points */
    uint64_t first;
    int64_t latest_ns;  /* the position of its latest point */
    struct times times; /* of its points */
    uint32_t n;
    uint32_t indexed; /* the first so many are in the index */
    uint64_t hash[RECORDS];
};

struct slot {
    uint32_t high;   /* the upper half of the hash */
    uint32_t number; /* of the latest equal point; 0: the slot is free */
};

struct part { /* of the index; open addressing. One grows at a time, which is no long pause */
    struct slot *v;
    size_t used, slots;
};

struct head { /* what a copy has besides records and streams */
    uint64_t most_pieces;
    uint64_t next;                           /* number of the next point */
    int64_t since_ns;                        /* see kap_known_since() */
    int64_t forgotten_ns;                    /* the latest data time of points whose records are gone */
    uint64_t npieces, nstreams, streams_cap; /* only in a copy */
};

struct kap_known {
    struct head is;
    struct records **pieces; /* the oldest first; all but the last one are full */
    size_t npieces, pieces_cap;
    struct part index[PARTS]; /* by hash. Records are added when a late point may be among them */
    struct kap_streams streams;
};

/* ---- the index ---- */

/* A number as slots have it: never 0. */
static uint32_t short_number(uint64_t number)
{
    return (uint32_t)number ? (uint32_t)number : 1;
}

static uint64_t long_number(const struct kap_known *k, uint32_t number)
{
    return k->is.next - (uint32_t)((uint32_t)k->is.next - number);
}

static uint64_t hash_at(const struct kap_known *k, uint32_t short_one)
{
    const uint64_t number = long_number(k, short_one);
    const uint64_t first = k->npieces ? k->pieces[0]->first : number + 1;
    const size_t piece = number < first ? k->npieces : (size_t)((number - first) / RECORDS);
    return piece < k->npieces ? k->pieces[piece]->hash[(number - first) % RECORDS] : 0;
}

static struct part *part_of(const struct kap_known *k, uint64_t hash)
{
    return (struct part *)(uintptr_t)&k->index[(hash >> 1) % PARTS];
}

static size_t home_of(const struct part *p, uint32_t high)
{
    return (size_t)((uint64_t)(high * UINT32_C(0x9e3779b1)) * p->slots >> 32);
}

static size_t after(const struct part *p, size_t i)
{
    return i + 1 == p->slots ? 0 : i + 1;
}

static inline void fetch_slot(const struct kap_known *k, uint64_t hash)
{
    const struct part *p = part_of(k, hash);
    if (p->slots)
        __builtin_prefetch(&p->v[home_of(p, (uint32_t)(hash >> 32))], 1);
}

/* NULL: there are none yet. A free one: there is no such point. */
static struct slot *slot_of(const struct kap_known *k, uint64_t hash)
{
    const struct part *p = part_of(k, hash);
    const uint32_t high = (uint32_t)(hash >> 32);
    if (!p->slots)
        return NULL;
    size_t i = home_of(p, high);
    while (p->v[i].number && !(p->v[i].high == high && hash_at(k, p->v[i].number) == hash))
        i = after(p, i);
    return &p->v[i];
}

static void resize_part(struct part *p, size_t slots)
{
    struct slot *old = p->v;
    const size_t n = p->slots;
    p->v = KAP_ARRAY(struct slot, slots);
    p->slots = slots;
    for (size_t j = 0; j < n; j++) {
        size_t i = home_of(p, old[j].high);
        while (old[j].number && p->v[i].number)
            i = after(p, i);
        if (old[j].number)
            p->v[i] = old[j];
    }
    kap_free(old);
}

/* Of equal points the index has the latest one. */
static void index_put(struct kap_known *k, uint64_t hash, uint64_t number)
{
    struct part *p = part_of(k, hash);
    if (4 * (p->used + 1) > 3 * p->slots)
        resize_part(p, p->slots ? 2 * p->slots : SLOTS_MIN);
    struct slot *s = slot_of(k, hash);
    p->used += !s->number;
    if (!s->number || long_number(k, s->number) < number)
        *s = (struct slot){ (uint32_t)(hash >> 32), short_number(number) };
}

/* Moves the slots behind it up, so that each can be found. */
static void free_slot(struct part *p, size_t hole)
{
    for (size_t i = after(p, hole); p->v[i].number; i = after(p, i)) {
        const size_t home = home_of(p, p->v[i].high);
        const bool stays = hole < i ? hole < home && home <= i : hole < home || home <= i;
        if (stays)
            continue;
        p->v[hole] = p->v[i];
        hole = i;
    }
    p->v[hole].number = 0;
    p->used--;
    if (p->slots > SLOTS_MIN && 8 * p->used < p->slots)
        resize_part(p, p->slots / 2);
}

static void index_piece(struct kap_known *k, struct records *p)
{
    for (; p->indexed < p->n; p->indexed++) {
        if (p->indexed + FETCH_AHEAD < p->n)
            fetch_slot(k, p->hash[p->indexed + FETCH_AHEAD]);
        index_put(k, p->hash[p->indexed], p->first + p->indexed);
    }
}

/* Indexes all pieces that may have points of these times. */
static void index_times(struct kap_known *k, struct times t)
{
    for (size_t i = 0; i < k->npieces; i++) {
        struct records *p = k->pieces[i];
        if (p->times.min_ns <= t.max_ns && t.min_ns <= p->times.max_ns)
            index_piece(k, p);
    }
}

static void drop_piece(struct kap_known *k)
{
    struct records *old = k->pieces[0];
    for (uint32_t i = 0; i < old->indexed; i++) {
        if (i + FETCH_AHEAD < old->indexed)
            fetch_slot(k, old->hash[i + FETCH_AHEAD]);
        struct part *p = part_of(k, old->hash[i]);
        const struct slot *s = slot_of(k, old->hash[i]);
        if (s && s->number == short_number(old->first + i))
            free_slot(p, (size_t)(s - p->v));
    }
    memmove(k->pieces, k->pieces + 1, --k->npieces * sizeof *k->pieces);
    kap_free(old);
}

/* ---- life ---- */

struct kap_known *kap_known_new(size_t most_points, int64_t since_ns)
{
    struct kap_known *k = KAP_NEW(struct kap_known);
    k->is = (struct head){
        .most_pieces = most_points / RECORDS + 1, .next = 1, .since_ns = since_ns, .forgotten_ns = INT64_MIN
    };
    return k;
}

void kap_known_free(struct kap_known *k)
{
    if (!k)
        return;
    for (size_t i = 0; i < k->npieces; i++)
        kap_free(k->pieces[i]);
    kap_free((void *)k->pieces);
    kap_streams_done(&k->streams);
    for (size_t i = 0; i < PARTS; i++)
        kap_free(k->index[i].v);
    kap_free(k);
}

int64_t kap_known_since(const struct kap_known *k)
{
    return k->is.since_ns;
}

void kap_known_note_gap(struct kap_known *k, int64_t position_ns)
{
    k->is.since_ns = KAP_MAX(k->is.since_ns, position_ns);
}

size_t kap_known_bytes(const struct kap_known *k)
{
    size_t bytes = k->npieces * sizeof **k->pieces + kap_streams_bytes(&k->streams);
    for (size_t i = 0; i < PARTS; i++)
        bytes += k->index[i].slots * sizeof *k->index[i].v;
    return bytes;
}

/* ---- points ---- */

static struct times including(struct times t, int64_t time_ns)
{
    return (struct times){ KAP_MIN(t.min_ns, time_ns), KAP_MAX(t.max_ns, time_ns) };
}

static void drop_old(struct kap_known *k, int64_t position_ns)
{
    while (k->npieces && (k->npieces >= k->is.most_pieces || k->pieces[0]->latest_ns < position_ns - KAP_KNOWN_NS)) {
        const struct records *old = k->pieces[0];
        /* A point that is dated far ahead says nothing about the times of the others. */
        k->is.forgotten_ns = KAP_MAX(k->is.forgotten_ns, KAP_MIN(old->times.max_ns, old->latest_ns));
        k->is.since_ns = KAP_MAX(k->is.since_ns, old->latest_ns);
        drop_piece(k);
    }
}

static struct records *add_piece(struct kap_known *k)
{
    KAP_GROW(k->pieces, k->pieces_cap, k->npieces + 1);
    return k->pieces[k->npieces++] = kap_alloc(sizeof **k->pieces);
}

/* The piece that has room for the next record. */
static struct records *last_piece(struct kap_known *k, int64_t position_ns)
{
    struct records *last = k->npieces ? k->pieces[k->npieces - 1] : NULL;
    if (!last || last->n == RECORDS) {
        drop_old(k, position_ns);
        last = add_piece(k);
        last->first = k->is.next;
        last->times = no_times;
        last->n = last->indexed = 0;
    }
    last->latest_ns = position_ns;
    return last;
}

static void append(struct kap_known *k, const struct kap_arrival *points, size_t n, int64_t position_ns)
{
    while (n > 0) {
        struct records *last = last_piece(k, position_ns);
        const uint32_t some = (uint32_t)KAP_MIN(n, (size_t)(RECORDS - last->n));
        struct times times = last->times;
        for (uint32_t i = 0; i < some; i++) {
            last->hash[last->n + i] = points[i].hash;
            times = including(times, points[i].time_ns);
        }
        last->times = times;
        last->n += some;
        k->is.next += some;
        points += some;
        n -= some;
    }
}

static struct times times_of(const struct kap_arrival *points, size_t n)
{
    struct times t = no_times;
    for (size_t i = 0; i < n; i++)
        t = including(t, points[i].time_ns);
    return t;
}

static uint64_t oldest_number(const struct kap_known *k)
{
    return k->npieces ? k->pieces[0]->first : k->is.next;
}

/* After index_times(). Only records with a number below `before` count. */
static bool is_known(const struct kap_known *k, const struct kap_arrival *p, uint64_t before)
{
    const struct slot *slot = slot_of(k, p->hash);
    if (slot && slot->number)
        return long_number(k, slot->number) < before;
    const struct kap_stream *s = p->time_ns <= k->is.forgotten_ns ? kap_streams_find(&k->streams, p->stream) : NULL;
    return s && kap_stream_covers(s, p->time_ns, oldest_number(k));
}

struct part_of_batch {
    struct kap_line_batch *b;
    size_t at, n; /* of its points in the batch */
    size_t kept;  /* points of the batch that stay, so far */
    struct kap_arrival points[AT_A_TIME];
};

/* In parts, so that the hashes stay in the processor's first cache. False: the batch has ended. */
static bool next_part(struct part_of_batch *p)
{
    struct kap_line_batch part = *p->b;
    p->at += p->n;
    if (p->at == p->b->n) {
        p->b->n = p->kept;
        return false;
    }
    part.points += p->at;
    part.n = p->n = KAP_MIN(part.n - p->at, (size_t)AT_A_TIME);
    kap_hash_points(&part, p->points);
    return true;
}

static void keep(struct part_of_batch *p, size_t i, size_t n)
{
    if (p->kept != p->at + i)
        memmove(p->b->points + p->kept, p->b->points + p->at + i, n * sizeof *p->b->points);
    p->kept += n;
}

static void add_part(struct kap_known *k, struct part_of_batch *p, uint64_t first, int64_t position_ns)
{
    bool is_indexed = false;
    kap_streams_reserve(&k->streams, p->n, (uint32_t)oldest_number(k));
    for (size_t i = 0; i < p->n; i++) {
        const size_t in_order = kap_streams_advance(&k->streams, p->points + i, p->n - i, k->is.next);
        append(k, p->points + i, in_order, position_ns);
        keep(p, i, in_order);
        if ((i += in_order) == p->n)
            return;
        if (!is_indexed)
            index_times(k, times_of(p->points + i, p->n - i));
        is_indexed = true;
        if (i + FETCH_AHEAD < p->n)
            fetch_slot(k, p->points[i + FETCH_AHEAD].hash);
        if (!is_known(k, &p->points[i], first)) {
            append(k, &p->points[i], 1, position_ns);
            keep(p, i, 1);
        }
    }
}

void kap_known_add(struct kap_known *k, struct kap_line_batch *b, int64_t position_ns)
{
    const uint64_t first = k->is.next;
    for (struct part_of_batch p = { .b = b }; next_part(&p);)
        add_part(k, &p, first, position_ns);
}

void kap_known_remove_from(struct kap_known *k, struct kap_line_batch *b)
{
    for (struct part_of_batch p = { .b = b }; next_part(&p);) {
        index_times(k, times_of(p.points, p.n));
        for (size_t i = 0; i < p.n; i++)
            if (!is_known(k, &p.points[i], UINT64_MAX))
                keep(&p, i, 1);
    }
}

/* ---- copies: the head, the pieces and the streams as they are in memory ---- */

void kap_known_write(const struct kap_known *k, struct kap_buf *out)
{
    struct head head = k->is;
    head.npieces = k->npieces;
    head.nstreams = k->streams.n;
    head.streams_cap = k->streams.cap;
    kap_buf_addn(out, &head, sizeof head);
    for (size_t i = 0; i < k->npieces; i++)
        kap_buf_addn(out, k->pieces[i], offsetof(struct records, hash) + k->pieces[i]->n * sizeof(uint64_t));
    kap_buf_addn(out, k->streams.v, k->streams.n * sizeof *k->streams.v);
}

static bool take(struct kap_str *from, void *to, size_t n)
{
    if (from->n < n)
        return false;
    memcpy(to, from->p, n);
    *from = kap_strn(from->p + n, from->n - n);
    return true;
}

static bool read_pieces(struct kap_known *k, struct kap_str *from)
{
    while (k->npieces < k->is.npieces) {
        struct records *p = add_piece(k);
        const bool is_last = k->npieces == k->is.npieces;
        if (!take(from, p, offsetof(struct records, hash)) || p->n > RECORDS || (!is_last && p->n < RECORDS) ||
            p->first != k->pieces[0]->first + (k->npieces - 1) * RECORDS ||
            (is_last && p->first + p->n != k->is.next) || !take(from, p->hash, p->n * sizeof *p->hash))
            return false;
        p->indexed = 0;
    }
    return true;
}

static bool read_streams(struct kap_known *k, struct kap_str from)
{
    const size_t n = from.n / sizeof(struct kap_stream);
    if (from.n % sizeof(struct kap_stream) || n != k->is.nstreams || n > k->is.streams_cap ||
        k->is.streams_cap > 2 * (n + AT_A_TIME))
        return false;
    KAP_AUTO_FREE struct kap_stream *v = KAP_ARRAY(struct kap_stream, n + 1);
    memcpy(v, from.p, from.n);
    kap_streams_set(&k->streams, v, n, k->is.streams_cap);
    return true;
}

struct kap_known *kap_known_read(struct kap_str bytes)
{
    struct kap_known *k = KAP_NEW(struct kap_known);
    if (take(&bytes, &k->is, sizeof k->is) && read_pieces(k, &bytes) && read_streams(k, bytes))
        return k;
    kap_known_free(k);
    return NULL;
}
