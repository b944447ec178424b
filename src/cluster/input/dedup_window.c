#include "cluster/input/dedup_window_impl.h"

#include "base/mem.h"

#include <stdlib.h>

/* ---- the index ---- */

/* A number as slots have it: never 0. */
static uint32_t short_number(uint64_t number)
{
    return (uint32_t)number ? (uint32_t)number : 1;
}

static uint64_t long_number(const struct kap_dedup_window *k, uint32_t number)
{
    return k->is.next - (uint32_t)((uint32_t)k->is.next - number);
}

static uint64_t hash_at(const struct kap_dedup_window *k, uint32_t short_one)
{
    const uint64_t number = long_number(k, short_one);
    const uint64_t first = k->npieces ? k->pieces[0]->first : number + 1;
    const size_t piece = number < first ? k->npieces : (size_t)((number - first) / RECORDS);
    return piece < k->npieces ? k->pieces[piece]->hash[(number - first) % RECORDS] : 0;
}

static struct part *part_of(const struct kap_dedup_window *k, uint64_t hash)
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

void known_fetch_slot(const struct kap_dedup_window *k, uint64_t hash)
{
    const struct part *p = part_of(k, hash);
    if (p->slots)
        __builtin_prefetch(&p->v[home_of(p, (uint32_t)(hash >> 32))], 1);
}

/* NULL: there are none yet. A free one: there is no such point. */
static struct slot *slot_of(const struct kap_dedup_window *k, uint64_t hash)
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
static void index_put(struct kap_dedup_window *k, uint64_t hash, uint64_t number)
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

static void index_piece(struct kap_dedup_window *k, struct records *p)
{
    for (; p->indexed < p->n; p->indexed++) {
        if (p->indexed + FETCH_AHEAD < p->n)
            known_fetch_slot(k, p->hash[p->indexed + FETCH_AHEAD]);
        index_put(k, p->hash[p->indexed], p->first + p->indexed);
    }
}

static void index_if_within(struct kap_dedup_window *k, struct records *p, struct times t)
{
    if (p->times.min_ns <= t.max_ns && t.min_ns <= p->times.max_ns)
        index_piece(k, p);
}

/* The range at least doubles, so a backlog of many times causes few passes over the pieces. */
static struct times widen_times(struct times t, int64_t time_ns)
{
    int64_t width_ns, end_ns;
    if (t.min_ns > t.max_ns)
        return (struct times){ time_ns, time_ns };
    if (__builtin_sub_overflow(t.max_ns, t.min_ns, &width_ns) ||
        __builtin_add_overflow(time_ns, time_ns < t.min_ns ? -width_ns : width_ns, &end_ns))
        return (struct times){ INT64_MIN, INT64_MAX };
    return (struct times){ KAP_MIN(t.min_ns, end_ns), KAP_MAX(t.max_ns, end_ns) };
}

/* Indexes all pieces that may have points of this time. */
static void index_time(struct kap_dedup_window *k, int64_t time_ns)
{
    if (time_ns < k->searched.min_ns || time_ns > k->searched.max_ns) {
        k->searched = widen_times(k->searched, time_ns);
        for (size_t i = 0; i + 1 < k->npieces; i++)
            index_if_within(k, k->pieces[i], k->searched);
    }
    if (k->npieces)
        index_if_within(k, k->pieces[k->npieces - 1], k->searched);
}

static void free_piece(struct records *p)
{
    kap_free(p->notes);
    kap_free(p);
}

static void drop_piece(struct kap_dedup_window *k)
{
    struct records *old = k->pieces[0];
    for (uint32_t i = 0; i < old->indexed; i++) {
        if (i + FETCH_AHEAD < old->indexed)
            known_fetch_slot(k, old->hash[i + FETCH_AHEAD]);
        struct part *p = part_of(k, old->hash[i]);
        const struct slot *s = slot_of(k, old->hash[i]);
        if (s && s->number == short_number(old->first + i))
            free_slot(p, (size_t)(s - p->v));
    }
    memmove(k->pieces, k->pieces + 1, --k->npieces * sizeof *k->pieces);
    k->is.since_ns = KAP_MAX(k->is.since_ns, old->latest_ns);
    free_piece(old);
}

/* ---- life ---- */

struct kap_dedup_window *kap_dedup_window_new(size_t most_points, int64_t since_ns)
{
    struct kap_dedup_window *k = KAP_NEW(struct kap_dedup_window);
    k->is = (struct head){
        .most_pieces = most_points / RECORDS + 1, .next = 1, .since_ns = since_ns, .forgotten_ns = INT64_MIN
    };
    return k;
}

void kap_dedup_window_free(struct kap_dedup_window *k)
{
    if (!k)
        return;
    for (size_t i = 0; i < k->npieces; i++)
        free_piece(k->pieces[i]);
    kap_free((void *)k->pieces);
    kap_newest_times_done(&k->streams);
    for (size_t i = 0; i < PARTS; i++)
        kap_free(k->index[i].v);
    kap_free(k);
}

int64_t kap_dedup_window_since(const struct kap_dedup_window *k)
{
    return k->is.since_ns;
}

void kap_dedup_window_note_gap(struct kap_dedup_window *k, int64_t position_ns)
{
    k->is.since_ns = KAP_MAX(k->is.since_ns, position_ns);
}

size_t kap_dedup_window_bytes(const struct kap_dedup_window *k)
{
    size_t bytes = k->npieces * sizeof **k->pieces + kap_newest_times_bytes(&k->streams);
    for (size_t i = 0; i < PARTS; i++)
        bytes += k->index[i].slots * sizeof *k->index[i].v;
    for (size_t i = 0; i < k->npieces; i++)
        bytes += k->pieces[i]->notes_cap * sizeof(struct note);
    return bytes;
}

/* ---- points ---- */

static struct times including(struct times t, int64_t time_ns)
{
    return (struct times){ KAP_MIN(t.min_ns, time_ns), KAP_MAX(t.max_ns, time_ns) };
}

void kap_dedup_window_forget_before(struct kap_dedup_window *k, int64_t position_ns)
{
    while (k->npieces && k->pieces[0]->latest_ns < position_ns)
        drop_piece(k);
}

static void drop_old(struct kap_dedup_window *k, int64_t position_ns)
{
    while (k->npieces && k->npieces >= k->is.most_pieces)
        drop_piece(k);
    kap_dedup_window_forget_before(k, position_ns - KAP_DEDUP_WINDOW_NS);
}

struct records *known_add_piece(struct kap_dedup_window *k)
{
    struct records *p = kap_alloc(sizeof *p);
    p->notes = NULL;
    p->nnotes = p->notes_cap = 0;
    k->searched = NO_TIMES;
    KAP_GROW(k->pieces, k->pieces_cap, k->npieces + 1);
    return k->pieces[k->npieces++] = p;
}

/* The piece that has room for the next record. */
static struct records *last_piece(struct kap_dedup_window *k, int64_t position_ns)
{
    struct records *last = k->npieces ? k->pieces[k->npieces - 1] : NULL;
    if (!last || last->n == RECORDS) {
        drop_old(k, position_ns);
        last = known_add_piece(k);
        last->first = k->is.next;
        last->times = NO_TIMES;
        last->n = last->indexed = 0;
    }
    last->latest_ns = position_ns;
    return last;
}

static void append(struct kap_dedup_window *k, const struct kap_arrival *points, size_t n, int64_t position_ns)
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

uint64_t known_get_oldest_number(const struct kap_dedup_window *k)
{
    return k->npieces ? k->pieces[0]->first : k->is.next;
}

uint64_t kap_dedup_window_get_next_number(const struct kap_dedup_window *k)
{
    return k->is.next;
}

static int compare_notes(const void *a, const void *b)
{
    return ((const struct note *)a)->index - ((const struct note *)b)->index;
}

/* NULL: the record has none. In a series of equal lines it is the last one. */
static const struct note *find_note(const struct records *p, uint16_t index)
{
    if (p->nnotes == 0)
        return NULL;
    if (p->notes[p->nnotes - 1].index == index)
        return &p->notes[p->nnotes - 1];
    return bsearch(&(struct note){ .index = index }, p->notes, p->nnotes, sizeof *p->notes, compare_notes);
}

struct kap_tally kap_dedup_window_find(struct kap_dedup_window *k, const struct kap_arrival *p)
{
    const struct kap_newest_time *stream = kap_newest_times_find(&k->streams, p->stream);
    if (!stream || p->time_ns > stream->newest_ns)
        return (struct kap_tally){ 0 };
    index_time(k, p->time_ns);
    const struct slot *slot = slot_of(k, p->hash);
    const uint64_t number = slot && slot->number ? long_number(k, slot->number) : 0;
    const uint64_t oldest = known_get_oldest_number(k);
    if (!number || number < oldest || number >= k->is.next)
        return (struct kap_tally){ 0 };
    const struct records *piece = k->pieces[(number - oldest) / RECORDS];
    const struct note *note = find_note(piece, (uint16_t)(number - piece->first));
    return note ? (struct kap_tally){ number, note->position_ns, note->count, note->has_origin }
                : (struct kap_tally){ number, .count = 1 };
}

size_t kap_dedup_window_put_newest(struct kap_dedup_window *k, const struct kap_arrival *points, size_t n,
                                   int64_t position_ns)
{
    size_t done = 0;
    for (size_t newest = AT_A_TIME; done < n && newest == AT_A_TIME; done += newest) {
        const size_t some = KAP_MIN(n - done, (size_t)AT_A_TIME);
        kap_newest_times_reserve(&k->streams, some, (uint32_t)known_get_oldest_number(k));
        newest = kap_newest_times_advance(&k->streams, points + done, some, k->is.next);
        append(k, points + done, newest, position_ns);
    }
    return done;
}

void kap_dedup_window_put(struct kap_dedup_window *k, const struct kap_arrival *p, struct kap_tally tally)
{
    if (kap_dedup_window_put_newest(k, p, 1, tally.position_ns) == 0)
        append(k, p, 1, tally.position_ns);
    if (tally.count == 1 && !tally.has_origin)
        return;
    struct records *last = k->pieces[k->npieces - 1];
    KAP_GROW(last->notes, last->notes_cap, last->nnotes + 1);
    last->notes[last->nnotes++] = (struct note){ tally.position_ns, tally.count, (uint16_t)(last->n - 1),
                                                 tally.has_origin };
}
