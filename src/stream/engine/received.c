#include "stream/engine/received.h"

#include "base/mem.h"
#include "base/random.h"
#include "base/lock.h"

#include <string.h>

enum { RECORDS = 4095, HISTORIES_MAX = 8, IN_A_BUCKET = 4, PARTS = 64, SLOTS_MIN = 16, FETCH_AHEAD = 8 };

struct times { /* a range of data times; empty if min_ns > max_ns */
    int64_t min_ns, max_ns;
};
static const struct times no_times = { INT64_MAX, INT64_MIN };

struct records { /* a piece of the own ones */
    uint64_t first;
    int64_t latest_ns;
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

struct entry {
    uint64_t hash;
    uint32_t number; /* where it was recorded */
};

struct history {
    struct history *next;
    struct kap_history_id id;
    int64_t until_ns;
    uint32_t upto;   /* number of the last point in states that were taken from there */
    uint64_t first;  /* number of the first point that came to that member itself, as far as is known */
    struct entry *v; /* in buckets by the upper bits of the hash; there in order of their numbers */
    uint32_t n;
    uint32_t *starts; /* of buckets, and the end */
    unsigned shift;
};

struct kap_received {
    size_t max_bytes;
    uint64_t origin;         /* of these records: another one after each start */
    uint64_t next;           /* number */
    struct records **pieces; /* the oldest first; all but the last one are full */
    size_t npieces, pieces_cap;
    struct part index[PARTS];  /* of the own records, by their hash */
    struct history *histories; /* the newest first */
    struct kap_newest newest;
    uint64_t loaded; /* records up to this number are from before the start: their times are not known */
    uint32_t last_id;
};

/* ---- the index ---- */

/* A number as slots have it: never 0. */
static uint32_t short_number(uint64_t number)
{
    return (uint32_t)number ? (uint32_t)number : 1;
}

static uint64_t long_number(const struct kap_received *r, uint32_t number)
{
    return r->next - (uint32_t)((uint32_t)r->next - number);
}

static uint64_t hash_at(const struct kap_received *r, uint32_t short_one)
{
    const uint64_t number = long_number(r, short_one);
    const uint64_t first = r->npieces ? r->pieces[0]->first : number + 1;
    const size_t piece = number < first ? r->npieces : (size_t)((number - first) / RECORDS);
    return piece < r->npieces ? r->pieces[piece]->hash[(number - first) % RECORDS] : 0;
}

static struct part *part_of(const struct kap_received *r, uint64_t hash)
{
    return (struct part *)(uintptr_t)&r->index[(hash >> 1) % PARTS];
}

static size_t home_of(const struct part *p, uint32_t high)
{
    return (size_t)((uint64_t)(high * UINT32_C(0x9e3779b1)) * p->slots >> 32);
}

static size_t after(const struct part *p, size_t i)
{
    return i + 1 == p->slots ? 0 : i + 1;
}

static inline void fetch_slot(const struct kap_received *r, uint64_t hash)
{
    const struct part *p = part_of(r, hash);
    if (p->slots)
        __builtin_prefetch(&p->v[home_of(p, (uint32_t)(hash >> 32))], 1);
}

/* NULL: there are none yet. A free one: there is no such point. */
static struct slot *slot_of(const struct kap_received *r, uint64_t hash)
{
    const struct part *p = part_of(r, hash);
    const uint32_t high = (uint32_t)(hash >> 32);
    if (!p->slots)
        return NULL;
    size_t i = home_of(p, high);
    while (p->v[i].number && !(p->v[i].high == high && hash_at(r, p->v[i].number) == hash))
        i = after(p, i);
    return &p->v[i];
}

static void resize_part(struct part *p, size_t slots)
{
    struct slot *old = p->v;
    const size_t n = p->slots;
    p->v = KAP_ARRAY(struct slot, slots);
    p->slots = slots;
    for (size_t k = 0; k < n; k++) {
        size_t i = home_of(p, old[k].high);
        while (old[k].number && p->v[i].number)
            i = after(p, i);
        if (old[k].number)
            p->v[i] = old[k];
    }
    kap_free(old);
}

/* Returns the number of the latest equal point; 0: there is none. */
static uint64_t index_put(struct kap_received *r, uint64_t hash, uint64_t number)
{
    struct part *p = part_of(r, hash);
    if (4 * (p->used + 1) > 3 * p->slots)
        resize_part(p, p->slots ? 2 * p->slots : SLOTS_MIN);
    struct slot *s = slot_of(r, hash);
    const uint64_t before = s->number ? long_number(r, s->number) : 0;
    p->used += !before;
    *s = (struct slot){ (uint32_t)(hash >> 32), short_number(number) };
    return before;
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

static void index_piece(struct kap_received *r, struct records *p)
{
    for (; p->indexed < p->n; p->indexed++) {
        if (p->indexed + FETCH_AHEAD < p->n)
            fetch_slot(r, p->hash[p->indexed + FETCH_AHEAD]);
        (void)index_put(r, p->hash[p->indexed], p->first + p->indexed);
    }
}

/* Indexes the last piece, and all that may have points of these times. */
static void index_times(struct kap_received *r, struct times t)
{
    for (size_t i = 0; i < r->npieces; i++) {
        struct records *p = r->pieces[i];
        if (i + 1 == r->npieces || (p->times.min_ns <= t.max_ns && t.min_ns <= p->times.max_ns))
            index_piece(r, p);
    }
}

static void drop_piece(struct kap_received *r)
{
    struct records *old = r->pieces[0];
    for (uint32_t i = 0; i < old->indexed; i++) {
        if (i + FETCH_AHEAD < old->indexed)
            fetch_slot(r, old->hash[i + FETCH_AHEAD]);
        struct part *p = part_of(r, old->hash[i]);
        const struct slot *s = old->hash[i] ? slot_of(r, old->hash[i]) : NULL;
        if (s && s->number == short_number(old->first + i))
            free_slot(p, (size_t)(s - p->v));
    }
    memmove(r->pieces, r->pieces + 1, --r->npieces * sizeof *r->pieces);
    kap_free(old);
}

/* ---- life ---- */

static void history_free(struct history *h)
{
    if (!h)
        return;
    kap_free(h->v);
    kap_free(h->starts);
    kap_free(h);
}

struct kap_received *kap_received_new(size_t max_bytes)
{
    struct kap_received *r = KAP_NEW(struct kap_received);
    *r = (struct kap_received){
        .max_bytes = max_bytes, .origin = kap_random_system_seed() | 1, .next = 1, .last_id = KAP_HISTORY_KEPT
    };
    return r;
}

void kap_received_free(struct kap_received *r)
{
    if (!r)
        return;
    for (size_t i = 0; i < r->npieces; i++)
        kap_free(r->pieces[i]);
    for (struct history *h = r->histories, *next; h; h = next) {
        next = h->next;
        history_free(h);
    }
    kap_free(r->pieces);
    kap_newest_done(&r->newest);
    for (size_t i = 0; i < PARTS; i++)
        kap_free(r->index[i].v);
    kap_free(r);
}

size_t kap_received_bytes(const struct kap_received *r)
{
    size_t bytes = r->npieces * sizeof **r->pieces + kap_newest_bytes(&r->newest);
    for (size_t i = 0; i < PARTS; i++)
        bytes += r->index[i].slots * sizeof *r->index[i].v;
    for (const struct history *h = r->histories; h; h = h->next)
        bytes += h->n * (sizeof *h->v + sizeof *h->starts / IN_A_BUCKET);
    return bytes;
}

/* ---- histories ---- */

/* The first equal point there. */
static const struct entry *find(const struct history *h, uint64_t hash)
{
    const size_t bucket = hash >> h->shift;
    for (uint32_t i = h->starts[bucket]; i < h->starts[bucket + 1]; i++)
        if (h->v[i].hash == hash)
            return &h->v[i];
    return NULL;
}

/* For find() of two later points: where the bucket of the further one starts, and the bucket of the nearer one. */
static inline void fetch_bucket(const struct history *h, uint64_t further, uint64_t nearer)
{
    __builtin_prefetch(&h->starts[further >> h->shift]);
    __builtin_prefetch(&h->v[h->starts[nearer >> h->shift]]);
}

/* Others are not in any state here unless they came here. */
static bool in_states(const struct history *h, const struct entry *e)
{
    return (int32_t)(h->upto - e->number) >= 0;
}

bool kap_received_had(const struct kap_received *r, const struct kap_contains *c, uint64_t hash, uint64_t before)
{
    if (before && kap_contains(c, &(struct kap_repeat){ .number = before }))
        return true;
    for (const struct history *h = r->histories; h; h = h->next) {
        const struct entry *e = find(h, hash);
        if (e && kap_contains(c, &(struct kap_repeat){ .history = h->id.id, .number = e->number }))
            return true;
    }
    return false;
}

static void drop_old(struct kap_received *r, int64_t now_ns)
{
    struct history **at = &r->histories;
    for (unsigned i = 0; *at; i++) {
        struct history *h = *at;
        if (i < HISTORIES_MAX && h->until_ns > now_ns) {
            at = &h->next;
            continue;
        }
        *at = h->next;
        history_free(h);
    }
    while (r->npieces &&
           (r->npieces * sizeof **r->pieces > r->max_bytes || r->pieces[0]->latest_ns + KAP_RECEIVED_NS < now_ns))
        drop_piece(r);
}

/* ---- arriving points ---- */

/* The piece that has room for the next record. */
static struct records *last_piece(struct kap_received *r, int64_t now_ns)
{
    struct records *last = r->npieces ? r->pieces[r->npieces - 1] : NULL;
    if (!last || last->n == RECORDS) {
        drop_old(r, now_ns);
        last = kap_alloc(sizeof *last);
        last->first = r->next;
        last->times = no_times;
        last->n = last->indexed = 0;
        KAP_GROW(r->pieces, r->pieces_cap, r->npieces + 1);
        r->pieces[r->npieces++] = last;
    }
    last->latest_ns = now_ns;
    return last;
}

/* Appends and indexes a record; the last piece is indexed. Returns the number of its previous arrival; 0: none. */
static uint64_t record(struct kap_received *r, uint64_t hash, int64_t now_ns)
{
    struct records *last = last_piece(r, now_ns);
    const uint64_t before = hash ? index_put(r, hash, r->next) : 0;
    last->hash[last->n++] = hash;
    last->indexed++;
    r->next++;
    return before;
}

static struct times including(struct times t, int64_t time_ns)
{
    return (struct times){ KAP_MIN(t.min_ns, time_ns), KAP_MAX(t.max_ns, time_ns) };
}

/* Appends records of points that are certainly new. */
static void append(struct kap_received *r, const struct kap_arrival *points, size_t n, int64_t now_ns)
{
    while (n > 0) {
        struct records *last = last_piece(r, now_ns);
        const uint32_t some = (uint32_t)KAP_MIN(n, (size_t)(RECORDS - last->n));
        struct times times = last->times;
        for (uint32_t i = 0; i < some; i++) {
            last->hash[last->n + i] = points[i].hash;
            times = including(times, points[i].time_ns);
        }
        last->times = times;
        last->n += some;
        r->next += some;
        points += some;
        n -= some;
    }
}

/* The times of those points that may have arrived before. */
static struct times late_times(struct kap_received *r, const struct kap_arrival *points, size_t n)
{
    enum { AT_A_TIME = 1024 }; /* so that the table grows with the streams, not with the points */
    const uint64_t oldest = r->npieces ? r->pieces[0]->first : r->next;
    struct times late = no_times;
    for (size_t i = 0; i < n;) {
        const size_t end = KAP_MIN(n, i + AT_A_TIME);
        kap_newest_reserve(&r->newest, end - i, (uint32_t)oldest);
        while ((i += kap_newest_advance(&r->newest, points + i, end - i, (uint32_t)(r->next + i))) < end)
            late = including(late, points[i++].time_ns);
    }
    for (size_t i = 0; i < n && oldest <= r->loaded; i++)
        late = including(late, points[i].time_ns);
    return late;
}

static void add_repeat(struct kap_repeats *repeats, size_t i, uint32_t history, uint64_t number)
{
    KAP_GROW(repeats->v, repeats->cap, repeats->n + 1);
    repeats->v[repeats->n++] = (struct kap_repeat){ (uint32_t)i, history, number };
}

/* Appends and indexes the record of a point that may be known. Returns the number of its previous arrival; 0: none. */
static uint64_t record_late(struct kap_received *r, const struct kap_arrival *point, int64_t now_ns)
{
    const uint64_t before = record(r, point->hash, now_ns);
    struct records *last = r->pieces[r->npieces - 1];
    last->times = including(last->times, point->time_ns);
    return before;
}

void kap_received_add_part(struct kap_received *r, const struct kap_arrival *points, size_t n, size_t offset,
                           int64_t now_ns, struct kap_repeats *repeats)
{
    if (r->histories)
        drop_old(r, now_ns);
    const struct times late = late_times(r, points, n);
    const bool some_are_late = late.min_ns <= late.max_ns;
    if (some_are_late)
        index_times(r, late);
    else
        append(r, points, n, now_ns);
    for (size_t i = 0; i < n && (some_are_late || r->histories); i++) {
        if (some_are_late && i + FETCH_AHEAD < n)
            fetch_slot(r, points[i + FETCH_AHEAD].hash);
        const uint64_t before = some_are_late ? record_late(r, &points[i], now_ns) : 0;
        if (before)
            add_repeat(repeats, offset + i, 0, before);
        for (const struct history *h = r->histories; h; h = h->next) {
            if (i + FETCH_AHEAD < n)
                fetch_bucket(h, points[i + FETCH_AHEAD].hash, points[i + FETCH_AHEAD / 2].hash);
            const struct entry *e = find(h, points[i].hash);
            if (e)
                add_repeat(repeats, offset + i, h->id.id, e->number);
        }
    }
}

uint64_t kap_received_add(struct kap_received *r, const struct kap_arrival *points, size_t n, int64_t now_ns,
                          struct kap_repeats *repeats)
{
    const uint64_t first = r->next;
    repeats->n = 0;
    kap_received_add_part(r, points, n, 0, now_ns, repeats);
    return first;
}

uint64_t kap_received_next(const struct kap_received *r)
{
    return r->next;
}

/* ---- giving ----
 * The head, entries of histories, and the own records in order: 8 bytes each, in the order of this machine. */

struct head {
    uint64_t origin;
    uint64_t since;  /* the number behind which it goes on; 0: it is complete */
    uint64_t first;  /* number of the first own record */
    uint64_t before; /* entries of histories */
};

static bool in_newer(const struct kap_received *r, const struct history *h, uint64_t hash)
{
    for (const struct history *newer = r->histories; newer != h; newer = newer->next) {
        const struct entry *e = find(newer, hash);
        if (e && in_states(newer, e))
            return true;
    }
    return false;
}

/* False also for records that are not indexed. */
static bool came_here(const struct kap_received *r, uint64_t hash)
{
    const struct slot *s = slot_of(r, hash);
    return s && s->number;
}

/* `missing`: only what did not come here. */
static uint64_t give_histories(const struct kap_received *r, bool missing, struct kap_buf *out)
{
    uint64_t n = 0;
    for (const struct history *h = r->histories; h; h = h->next) {
        for (uint32_t i = 0; i < h->n; i++) {
            const uint64_t hash = h->v[i].hash;
            if (!in_states(h, &h->v[i]) || in_newer(r, h, hash) || (missing && came_here(r, hash)))
                continue;
            kap_buf_addn(out, &hash, sizeof hash);
            n++;
        }
    }
    return n;
}

void kap_received_give(struct kap_received *r, uint64_t origin, uint64_t last, struct kap_buf *out)
{
    const size_t at = out->n;
    struct head head = { .origin = r->origin, .first = r->npieces ? r->pieces[0]->first : r->next };
    const bool goes_on = origin == r->origin && last > 0 && last + 1 >= head.first && last < r->next;
    kap_buf_addn(out, &head, sizeof head);
    if (goes_on)
        head.first = (head.since = last) + 1;
    else
        head.before = give_histories(r, false, out);
    for (size_t k = 0; k < r->npieces; k++) {
        const struct records *p = r->pieces[k];
        const size_t skipped = head.first > p->first ? (size_t)KAP_MIN(head.first - p->first, (uint64_t)p->n) : 0;
        kap_buf_addn(out, p->hash + skipped, (p->n - skipped) * sizeof *p->hash);
    }
    if (!out->failed)
        memcpy(out->p + at, &head, sizeof head);
}

/* ---- taking ---- */

static struct history *history_new(size_t max)
{
    struct history *h = KAP_NEW(struct history);
    unsigned bits = 1;
    while (bits < 30 && ((size_t)IN_A_BUCKET << bits) < max)
        bits++;
    h->shift = 64 - bits;
    h->starts = KAP_ARRAY(uint32_t, ((size_t)1 << bits) + 1);
    h->v = KAP_ARRAY(struct entry, max + 1);
    return h;
}

/* Brings entries into buckets, in which their order stays. */
static void sort_in(struct history *h, const struct entry *v, size_t n)
{
    const size_t buckets = (size_t)1 << (64 - h->shift);
    uint32_t *at = KAP_ARRAY(uint32_t, buckets + 1);
    for (size_t i = 0; i < n; i++)
        at[(v[i].hash >> h->shift) + 1]++;
    for (size_t i = 0; i < buckets; i++)
        at[i + 1] += at[i];
    memcpy(h->starts, at, (buckets + 1) * sizeof *at);
    for (size_t i = 0; i < n; i++)
        h->v[at[v[i].hash >> h->shift]++] = v[i];
    h->n = (uint32_t)n;
    kap_free(at);
}

/* What came to that member before it took its state, and was not in that. */
static size_t drop_missing(struct entry *v, size_t n, uint64_t first, uint64_t from)
{
    size_t left = 0;
    for (size_t i = 0; i < n; i++)
        if (!from || (int32_t)(v[i].number - (uint32_t)first) < 0 || (int32_t)(v[i].number - (uint32_t)from) >= 0)
            v[left++] = v[i];
    return left;
}

/* Of an origin; NULL: there is none. */
static struct history **place_of(struct kap_received *r, uint64_t origin)
{
    struct history **at = &r->histories;
    while (*at && (*at)->id.origin != origin)
        at = &(*at)->next;
    return at;
}

/* Version 0.1 marks some hashes in their lowest bit. */
static size_t read_hashes(const struct head *head, struct kap_str hashes, struct entry *v)
{
    size_t n = 0;
    for (size_t i = 0; i < hashes.n / sizeof(uint64_t); i++) {
        uint64_t hash;
        memcpy(&hash, hashes.p + i * sizeof hash, sizeof hash);
        const uint64_t number = i < head->before ? head->first - 1 : head->first + (i - head->before);
        if (hash)
            v[n++] = (struct entry){ .hash = hash & ~UINT64_C(1), .number = (uint32_t)number };
    }
    return n;
}

/* From then on what comes is looked for there. */
static void publish(struct kap_received *r, struct history *h)
{
    struct history **at = place_of(r, h->id.origin), *old = *at;
    if (old) {
        h->id.id = old->id.id;
        *at = old->next;
        history_free(old);
    } else {
        h->id.id = ++r->last_id;
    }
    h->next = r->histories;
    r->histories = h;
}

enum kap_status kap_received_adopt(struct kap_received *r, kap_mutex *lock, struct kap_str records,
                                   struct kap_span in_states, int64_t now_ns, struct kap_history_id *ret,
                                   struct kap_error *err)
{
    struct head head;
    if (records.n < sizeof head || (records.n - sizeof head) % sizeof(uint64_t) != 0)
        return kap_fail(err, KAP_EINVAL, "a list of points is cut short");
    memcpy(&head, records.p, sizeof head);
    const struct kap_str hashes = kap_strn(records.p + sizeof head, records.n - sizeof head);
    const size_t n = hashes.n / sizeof(uint64_t);
    if (head.before > n || head.first == 0 || n > UINT32_MAX / 2)
        return kap_fail(err, KAP_EINVAL, "a list of points is damaged");
    kap_lock(lock);
    const struct history *old = head.since ? *place_of(r, head.origin) : NULL;
    if (head.since && (!old || old->id.last != head.since)) {
        kap_unlock(lock);
        return kap_fail(err, KAP_ENOTFOUND, "the points before those on the list are not known any more");
    }
    const uint64_t first = old ? old->first : head.first;
    size_t known = old ? old->n : 0;
    struct entry *v = KAP_ARRAY(struct entry, known + n + 1);
    if (old)
        memcpy(v, old->v, known * sizeof *v);
    kap_unlock(lock);
    known += read_hashes(&head, hashes, v + known);
    known = drop_missing(v, known, first, in_states.from);
    struct history *h = history_new(known);
    sort_in(h, v, known);
    kap_free(v);
    h->id.origin = head.origin;
    h->id.last = head.first + (n - head.before) - 1;
    h->until_ns = now_ns + KAP_RECEIVED_NS;
    h->upto = (uint32_t)in_states.upto;
    h->first = first;
    kap_lock(lock);
    publish(r, h);
    *ret = h->id;
    kap_unlock(lock);
    return KAP_OK;
}

/* ---- across a restart ----
 * The data are a header, entries of histories that have not arrived here, and this member's records in parts with their
 * age. After a restart they continue as before. Version 0.1 appends `since` more entries to the first ones; they are
 * also among the records. */

void kap_received_save(const struct kap_received *r, int64_t now_ns, struct kap_buf *out)
{
    const size_t at = out->n;
    struct head head = { .origin = r->origin, .first = r->npieces ? r->pieces[0]->first : r->next };
    kap_buf_addn(out, &head, sizeof head);
    head.before = give_histories(r, true, out);
    for (size_t k = 0; k < r->npieces; k++) {
        const struct records *p = r->pieces[k];
        const int64_t age_ns = now_ns - p->latest_ns;
        const uint64_t n = p->n;
        kap_buf_addn(out, &age_ns, sizeof age_ns);
        kap_buf_addn(out, &n, sizeof n);
        kap_buf_addn(out, p->hash, p->n * sizeof *p->hash);
    }
    if (!out->failed)
        memcpy(out->p + at, &head, sizeof head);
}

static bool read_u64(struct kap_str *s, uint64_t *ret)
{
    if (s->n < sizeof *ret)
        return false;
    memcpy(ret, s->p, sizeof *ret);
    *s = kap_strn(s->p + sizeof *ret, s->n - sizeof *ret);
    return true;
}

static bool load_records(struct kap_received *r, struct kap_str s, int64_t now_ns)
{
    while (s.n) {
        uint64_t age_ns, n, hash;
        if (!read_u64(&s, &age_ns) || !read_u64(&s, &n) || n > s.n / sizeof hash)
            return false;
        while (n-- > 0 && read_u64(&s, &hash))
            (void)record(r, hash & ~UINT64_C(1), now_ns - (int64_t)age_ns);
    }
    r->loaded = r->next - 1;
    return true;
}

/* In states that were kept here. */
static void load_history(struct kap_received *r, const struct head *head, struct kap_str hashes, int64_t now_ns)
{
    struct history *h = history_new(head->before);
    struct entry *v = KAP_ARRAY(struct entry, head->before + 1);
    sort_in(h, v, read_hashes(head, hashes, v));
    kap_free(v);
    h->id.id = KAP_HISTORY_KEPT;
    h->until_ns = now_ns + KAP_RECEIVED_NS;
    h->upto = (uint32_t)head->first - 1;
    h->next = r->histories;
    r->histories = h;
}

enum kap_status kap_received_load(struct kap_received *r, struct kap_str saved, int64_t now_ns, int64_t away_ns,
                                  struct kap_error *err)
{
    struct head head;
    if (saved.n < sizeof head)
        return kap_fail(err, KAP_EINVAL, "it is cut short");
    memcpy(&head, saved.p, sizeof head);
    struct kap_str rest = kap_strn(saved.p + sizeof head, saved.n - sizeof head);
    const size_t most = rest.n / sizeof(uint64_t);
    if (head.before > most || head.since > most - head.before)
        return kap_fail(err, KAP_EINVAL, "it is damaged");
    if (head.before > 0)
        load_history(r, &head, kap_strn(rest.p, head.before * sizeof(uint64_t)), now_ns);
    const size_t bytes = (head.before + head.since) * sizeof(uint64_t);
    if (!load_records(r, kap_strn(rest.p + bytes, rest.n - bytes), now_ns - away_ns))
        return kap_fail(err, KAP_EINVAL, "it is damaged");
    drop_old(r, now_ns);
    return KAP_OK;
}
