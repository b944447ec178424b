/* The storage of the dedup window (dedup_window.h), which holds the hashes of the cluster's recent points. Each counted
 * point appends a record with its hash and a consecutive number to a list of blocks. A hash index is built only for the
 * blocks in which late points are looked up; a point is late unless it is newer than all others of its series. A note
 * holds the count of a record, if that is not 1, and other rare data. A position is the place of an entry in the
 * replicated log, expressed as a time. dedup_window_impl.h describes the layout. */
#include "cluster/input/dedup_window_impl.h"

#include "base/memory/mem.h"
#include "base/memory/prefetch.h"

#include <stdlib.h>

/* --- The index --- */

/* Returns a record number as a slot stores it: the lower half, but never 0, which marks a free slot. */
static uint32_t shorten_number(uint64_t number)
{
    return (uint32_t)number ? (uint32_t)number : 1;
}

/* Restores the full record number from the lower half in a slot. */
static uint64_t expand_number(const struct kap_dedup_window *k, uint32_t number)
{
    return k->head.next - (uint32_t)((uint32_t)k->head.next - number);
}

/* Returns the hash of the record to which a slot refers, or 0 if its block is gone. */
static uint64_t get_record_hash(const struct kap_dedup_window *k, uint32_t short_form)
{
    const uint64_t number = expand_number(k, short_form);
    const uint64_t first = k->nblocks ? k->blocks[0]->first : number + 1;
    const size_t block = number < first ? k->nblocks : (size_t)((number - first) / BLOCK_RECORDS);
    return block < k->nblocks ? k->blocks[block]->hash[(number - first) % BLOCK_RECORDS] : 0;
}

static struct index_part *get_part(const struct kap_dedup_window *k, uint64_t hash)
{
    return (struct index_part *)(uintptr_t)&k->index[(hash >> 1) % INDEX_PARTS];
}

/* Returns the slot at which the probing for a hash begins. */
static size_t get_home_slot(const struct index_part *p, uint32_t high)
{
    return (size_t)((uint64_t)(high * UINT32_C(0x9e3779b1)) * p->slots >> 32);
}

static size_t get_next_slot(const struct index_part *p, size_t i)
{
    return i + 1 == p->slots ? 0 : i + 1;
}

void dedup_window_prefetch_slot(const struct kap_dedup_window *k, uint64_t hash)
{
    const struct index_part *p = get_part(k, hash);
    if (p->slots)
        kap_prefetch(&p->v[get_home_slot(p, (uint32_t)(hash >> 32))]);
}

/* Returns the slot of a hash, or the free slot where it belongs. Returns NULL if that part of the index has no slots
 * yet. */
static struct slot *find_slot(const struct kap_dedup_window *k, uint64_t hash)
{
    const struct index_part *p = get_part(k, hash);
    const uint32_t high = (uint32_t)(hash >> 32);
    if (!p->slots)
        return NULL;
    size_t i = get_home_slot(p, high);
    while (p->v[i].number && !(p->v[i].high == high && get_record_hash(k, p->v[i].number) == hash))
        i = get_next_slot(p, i);
    return &p->v[i];
}

static void resize_part(struct index_part *p, size_t slots)
{
    struct slot *old = p->v;
    const size_t n = p->slots;
    p->v = KAP_ARRAY(struct slot, slots);
    p->slots = slots;
    for (size_t j = 0; j < n; j++) {
        size_t i = get_home_slot(p, old[j].high);
        while (old[j].number && p->v[i].number)
            i = get_next_slot(p, i);
        if (old[j].number)
            p->v[i] = old[j];
    }
    kap_free(old);
}

/* Adds a record to the index. For equal points the index keeps the latest record. */
static void index_put(struct kap_dedup_window *k, uint64_t hash, uint64_t number)
{
    struct index_part *p = get_part(k, hash);
    if (4 * (p->used + 1) > 3 * p->slots)
        resize_part(p, p->slots ? 2 * p->slots : SLOTS_MIN);
    struct slot *s = find_slot(k, hash);
    p->used += !s->number;
    if (!s->number || expand_number(k, s->number) < number)
        *s = (struct slot){ (uint32_t)(hash >> 32), shorten_number(number) };
}

/* Frees a slot, and moves later slots back into the hole so that probing still finds them. A sparse part shrinks. */
static void free_slot(struct index_part *p, size_t hole)
{
    for (size_t i = get_next_slot(p, hole); p->v[i].number; i = get_next_slot(p, i)) {
        const size_t home = get_home_slot(p, p->v[i].high);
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

/* Adds those records of a block to the index that are not in it yet. */
static void index_block(struct kap_dedup_window *k, struct record_block *p)
{
    for (; p->indexed < p->n; p->indexed++) {
        if (p->indexed + FETCH_AHEAD < p->n)
            dedup_window_prefetch_slot(k, p->hash[p->indexed + FETCH_AHEAD]);
        index_put(k, p->hash[p->indexed], p->first + p->indexed);
    }
}

/* Indexes a block if its times overlap the range. */
static void index_if_within(struct kap_dedup_window *k, struct record_block *p, struct time_range t)
{
    if (p->times.min_ns <= t.max_ns && t.min_ns <= p->times.max_ns)
        index_block(k, p);
}

/* Widens a range to include a time. The range at least doubles, so a backlog with many times causes few passes over the
 * blocks. */
static struct time_range widen_times(struct time_range t, int64_t time_ns)
{
    int64_t width_ns, end_ns;
    if (t.min_ns > t.max_ns)
        return (struct time_range){ time_ns, time_ns };
    if (__builtin_sub_overflow(t.max_ns, t.min_ns, &width_ns) ||
        __builtin_add_overflow(time_ns, time_ns < t.min_ns ? -width_ns : width_ns, &end_ns))
        return (struct time_range){ INT64_MIN, INT64_MAX };
    return (struct time_range){ KAP_MIN(t.min_ns, end_ns), KAP_MAX(t.max_ns, end_ns) };
}

/* Indexes all blocks that may have points of this time. */
static void index_time(struct kap_dedup_window *k, int64_t time_ns)
{
    if (time_ns < k->indexed_times.min_ns || time_ns > k->indexed_times.max_ns) {
        k->indexed_times = widen_times(k->indexed_times, time_ns);
        for (size_t i = 0; i + 1 < k->nblocks; i++)
            index_if_within(k, k->blocks[i], k->indexed_times);
    }
    if (k->nblocks)
        index_if_within(k, k->blocks[k->nblocks - 1], k->indexed_times);
}

static void free_block(struct record_block *p)
{
    kap_free(p->notes);
    kap_free(p);
}

/* Drops the oldest block, and removes its records from the index. */
static void drop_oldest_block(struct kap_dedup_window *k)
{
    struct record_block *old = k->blocks[0];
    for (uint32_t i = 0; i < old->indexed; i++) {
        if (i + FETCH_AHEAD < old->indexed)
            dedup_window_prefetch_slot(k, old->hash[i + FETCH_AHEAD]);
        struct index_part *p = get_part(k, old->hash[i]);
        const struct slot *s = find_slot(k, old->hash[i]);
        if (s && s->number == shorten_number(old->first + i))
            free_slot(p, (size_t)(s - p->v));
    }
    memmove(k->blocks, k->blocks + 1, --k->nblocks * sizeof *k->blocks);
    k->head.start_position = KAP_MAX(k->head.start_position, old->latest_position);
    free_block(old);
}

/* --- Creation and properties --- */

struct kap_dedup_window *kap_dedup_window_new(size_t max_points, kap_position start_position)
{
    struct kap_dedup_window *k = KAP_NEW(struct kap_dedup_window);
    k->head = (struct head){ .max_blocks = max_points / BLOCK_RECORDS + 1,
                             .next = 1,
                             .start_position = start_position,
                             .forgotten_ns = INT64_MIN };
    return k;
}

void kap_dedup_window_free(struct kap_dedup_window *k)
{
    if (!k)
        return;
    for (size_t i = 0; i < k->nblocks; i++)
        free_block(k->blocks[i]);
    kap_free((void *)k->blocks);
    kap_newest_times_done(&k->newest_times);
    for (size_t i = 0; i < INDEX_PARTS; i++)
        kap_free(k->index[i].v);
    kap_free(k);
}

kap_position kap_dedup_window_since(const struct kap_dedup_window *k)
{
    return k->head.start_position;
}

size_t kap_dedup_window_bytes(const struct kap_dedup_window *k)
{
    size_t bytes = k->nblocks * sizeof **k->blocks + kap_newest_times_bytes(&k->newest_times);
    for (size_t i = 0; i < INDEX_PARTS; i++)
        bytes += k->index[i].slots * sizeof *k->index[i].v;
    for (size_t i = 0; i < k->nblocks; i++)
        bytes += k->blocks[i]->notes_cap * sizeof(struct note);
    return bytes;
}

/* --- Adding and finding records --- */

static struct time_range include_time(struct time_range t, int64_t time_ns)
{
    return (struct time_range){ KAP_MIN(t.min_ns, time_ns), KAP_MAX(t.max_ns, time_ns) };
}

void kap_dedup_window_forget_before(struct kap_dedup_window *k, kap_position position)
{
    while (k->nblocks && k->blocks[0]->latest_position < position)
        drop_oldest_block(k);
}

/* Makes space for a new block, and drops the blocks that have expired by that position. */
static void drop_old_blocks(struct kap_dedup_window *k, kap_position position)
{
    while (k->nblocks && k->nblocks >= k->head.max_blocks)
        drop_oldest_block(k);
    kap_dedup_window_forget_before(k, position - KAP_DEDUP_WINDOW_NS);
}

struct record_block *dedup_window_add_block(struct kap_dedup_window *k)
{
    struct record_block *p = kap_alloc(sizeof *p);
    p->notes = NULL;
    p->nnotes = p->notes_cap = 0;
    k->indexed_times = NO_TIMES;
    KAP_GROW(k->blocks, k->blocks_cap, k->nblocks + 1);
    return k->blocks[k->nblocks++] = p;
}

/* Returns the block that has space for the next record, and begins a new one if the last is full. */
static struct record_block *get_open_block(struct kap_dedup_window *k, kap_position position)
{
    struct record_block *last = k->nblocks ? k->blocks[k->nblocks - 1] : NULL;
    if (!last || last->n == BLOCK_RECORDS) {
        drop_old_blocks(k, position);
        last = dedup_window_add_block(k);
        last->first = k->head.next;
        last->times = NO_TIMES;
        last->n = last->indexed = 0;
    }
    last->latest_position = position;
    return last;
}

static void append_records(struct kap_dedup_window *k, const struct kap_dedup_key *points, size_t n,
                           kap_position position)
{
    while (n > 0) {
        struct record_block *last = get_open_block(k, position);
        const uint32_t some = (uint32_t)KAP_MIN(n, (size_t)(BLOCK_RECORDS - last->n));
        struct time_range times = last->times;
        for (uint32_t i = 0; i < some; i++) {
            last->hash[last->n + i] = points[i].hash;
            times = include_time(times, points[i].time_ns);
        }
        last->times = times;
        last->n += some;
        k->head.next += some;
        points += some;
        n -= some;
    }
}

uint64_t dedup_window_get_oldest_number(const struct kap_dedup_window *k)
{
    return k->nblocks ? k->blocks[0]->first : k->head.next;
}

uint64_t kap_dedup_window_get_next_number(const struct kap_dedup_window *k)
{
    return k->head.next;
}

static int compare_notes(const void *a, const void *b)
{
    return ((const struct note *)a)->index - ((const struct note *)b)->index;
}

/* Returns the note of the record at `index` in a block, or NULL. The last note is tried first, as a run of equal lines
 * always needs that one. */
static const struct note *find_note(const struct record_block *p, uint16_t index)
{
    if (p->nnotes == 0)
        return NULL;
    if (p->notes[p->nnotes - 1].index == index)
        return &p->notes[p->nnotes - 1];
    return bsearch(&(struct note){ .index = index }, p->notes, p->nnotes, sizeof *p->notes, compare_notes);
}

struct kap_dedup_record kap_dedup_window_find(struct kap_dedup_window *k, const struct kap_dedup_key *p)
{
    const struct kap_newest_time *newest = kap_newest_times_find(&k->newest_times, p->series_hash);
    if (!newest || p->time_ns > newest->newest_ns)
        return (struct kap_dedup_record){ 0 };
    index_time(k, p->time_ns);
    const struct slot *slot = find_slot(k, p->hash);
    const uint64_t number = slot && slot->number ? expand_number(k, slot->number) : 0;
    const uint64_t oldest = dedup_window_get_oldest_number(k);
    if (!number || number < oldest || number >= k->head.next)
        return (struct kap_dedup_record){ 0 };
    const struct record_block *block = k->blocks[(number - oldest) / BLOCK_RECORDS];
    const struct note *note = find_note(block, (uint16_t)(number - block->first));
    return note ? (struct kap_dedup_record){ number, note->position, note->count, note->has_own_key }
                : (struct kap_dedup_record){ number, .count = 1 };
}

size_t kap_dedup_window_put_newest(struct kap_dedup_window *k, const struct kap_dedup_key *points, size_t n,
                                   kap_position position)
{
    size_t done = 0;
    for (size_t newest = POINTS_PER_CHUNK; done < n && newest == POINTS_PER_CHUNK; done += newest) {
        const size_t some = KAP_MIN(n - done, (size_t)POINTS_PER_CHUNK);
        kap_newest_times_reserve(&k->newest_times, some, (uint32_t)dedup_window_get_oldest_number(k));
        newest = kap_newest_times_advance(&k->newest_times, points + done, some, k->head.next);
        append_records(k, points + done, newest, position);
    }
    return done;
}

void kap_dedup_window_put(struct kap_dedup_window *k, const struct kap_dedup_key *p, struct kap_dedup_record record)
{
    if (kap_dedup_window_put_newest(k, p, 1, record.position) == 0)
        append_records(k, p, 1, record.position);
    if (record.count == 1 && !record.has_own_key)
        return;
    struct record_block *last = k->blocks[k->nblocks - 1];
    KAP_GROW(last->notes, last->notes_cap, last->nnotes + 1);
    last->notes[last->nnotes++] = (struct note){ record.position, record.count, (uint16_t)(last->n - 1),
                                                 record.has_own_key };
}
