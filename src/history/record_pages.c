/* Compares and transfers the journal records that cluster members copy to each other. record_pages.h describes the
 * functions and defines the terms: a key is the hash of a record or entry, a digest has the sum of the keys for each
 * bucket of ten minutes, and a page is one message of records. A "shared" record is a record in the form in which other
 * members get it. */
#include "history/record_pages.h"

#include "base/containers/map.h"
#include "base/data/binary.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

#include <stdlib.h>

/* The time that one checksum of a digest covers. */
#define BUCKET_NS (10 * KAP_MINUTE)
enum {
    /* A page ends with the record that brings it to this size. */
    PAGE_BYTES = 256 << 10,
    /* A larger record is not copied, because it might not fit into a message. */
    RECORD_BYTES = 640 << 10,
    /* Maximum number of buckets in a digest. Older ones are left out. */
    BUCKETS_MAX = 30000,
};

/* --- Sets of keys --- */

void record_keys_done(struct record_keys *k)
{
    kap_free(k->v);
    *k = (struct record_keys){ 0 };
}

/* Inserts a nonzero key into a table that has a free slot, and returns true if it is new. Keys are hashes already, so
 * their low bits are the index at which linear probing starts. 0 marks a free slot. */
static bool put_key(struct record_keys *k, uint64_t key)
{
    size_t i = key & (k->cap - 1);
    while (k->v[i] && k->v[i] != key)
        i = (i + 1) & (k->cap - 1);
    const bool is_new = k->v[i] == 0;
    k->v[i] = key;
    k->n += is_new;
    return is_new;
}

/* Adds a key to the struct record_keys `ctx`, which grows if necessary. Returns false if the set has it already. */
static bool add_key(void *ctx, uint64_t key)
{
    struct record_keys *k = ctx;
    if (4 * (k->n + 1) > 3 * k->cap) {
        struct record_keys larger = { .cap = KAP_MAX(2 * k->cap, (size_t)64) };
        larger.v = KAP_ARRAY(uint64_t, larger.cap);
        for (size_t i = 0; i < k->cap; i++)
            if (k->v[i])
                (void)put_key(&larger, k->v[i]);
        kap_free(k->v);
        *k = larger;
    }
    return put_key(k, key ? key : 1);
}

/* Replaces `out` with a record of those entries of `shared` whose keys `keep` accepts. Returns false if there are
 * none. */
static bool filter_record(const struct kap_record_set *s, struct kap_str shared, kap_record_key_fn keep, void *ctx,
                          struct kap_buf *out)
{
    kap_buf_reset(out);
    if (s->filter)
        return s->filter(shared, keep, ctx, out);
    if (!keep(ctx, kap_str_hash(shared)))
        return false;
    kap_buf_add(out, shared);
    return true;
}

/* --- Reading records in their shared form --- */

/* The state of reading a journal, whose records are passed to `fn`. */
struct shared_reader {
    const struct kap_record_set *set;
    /* The journal has this member's own records, which have to be converted. */
    bool is_own;
    kap_journal_fn fn;
    void *ctx;
    /* Scratch buffer for the converted record. */
    struct kap_buf shared;
};

/* Passes a record to the reader in its shared form. Skips it if it is not shared or is too large. */
static bool read_shared(void *ctx, int64_t time_ns, struct kap_str record)
{
    struct shared_reader *r = ctx;
    if (r->is_own && r->set->share) {
        kap_buf_reset(&r->shared);
        if (!r->set->share(r->set->ctx, record, &r->shared))
            return true;
        record = kap_buf_str(&r->shared);
    }
    return record.n > RECORD_BYTES || r->fn(r->ctx, time_ns, record);
}

/* Calls `fn` with the shared records of s->own or s->copies that follow *position. Returns true at the end of the
 * journal. If both are the same journal, it is read only as `own`. */
static bool read_journal(const struct kap_record_set *s, bool own, struct record_range range,
                         struct kap_journal_position *position, kap_journal_fn fn, void *ctx)
{
    struct shared_reader r = { s, own, fn, ctx };
    if (!own && s->copies == s->own)
        return true;
    const bool is_end = kap_journal_read_after(own ? s->own : s->copies, position, range.from_ns, range.to_ns,
                                               read_shared, &r);
    kap_buf_done(&r.shared);
    return is_end;
}

/* --- Digests --- */

/* The checksum of the records in one period of BUCKET_NS. */
struct bucket {
    int64_t number; /* The period, counted from the epoch. */
    uint64_t sum;   /* Sum of the keys, which does not depend on the order of the records. */
};

/* The state of computing a digest. */
struct digest_builder {
    const struct kap_record_set *set;
    /* Receives all keys; may be NULL. */
    struct record_keys *keys;
    /* Maps the number of a bucket to its index in `buckets` plus 1. */
    struct kap_map *bucket_index;
    struct bucket *buckets;
    size_t n, cap;
    /* Sum of the keys of the current record. */
    uint64_t sum;
    /* Receives the output of filter_record(), which is called only to list the keys. */
    struct kap_buf unused;
};

/* Adds a key to the current sum and to the set. Returns false, since no entry has to be kept. */
static bool sum_key(void *ctx, uint64_t key)
{
    struct digest_builder *d = ctx;
    d->sum += key;
    if (d->keys)
        (void)add_key(d->keys, key);
    return false;
}

/* Adds the keys of a record to the bucket of its time. */
static bool sum_record(void *ctx, int64_t time_ns, struct kap_str shared)
{
    struct digest_builder *d = ctx;
    const int64_t number = time_ns / BUCKET_NS;
    const struct kap_str map_key = kap_strn((const char *)&number, sizeof number);
    size_t slot = (uintptr_t)kap_map_get(d->bucket_index, map_key);
    if (!slot) {
        KAP_GROW(d->buckets, d->cap, d->n + 1);
        d->buckets[d->n] = (struct bucket){ number, 0 };
        slot = ++d->n;
        (void)kap_map_put(d->bucket_index, map_key, (void *)(uintptr_t)slot);
    }
    d->sum = 0;
    (void)filter_record(d->set, shared, sum_key, d, &d->unused);
    d->buckets[slot - 1].sum += d->sum;
    return true;
}

static int compare_newest_first(const void *a, const void *b)
{
    const int64_t x = ((const struct bucket *)a)->number, y = ((const struct bucket *)b)->number;
    return (x < y) - (x > y);
}

/* A digest lists its buckets newest first. If it has BUCKETS_MAX of them, record_compare_digests() treats the last one
 * and all earlier times as different. */
void record_make_digest(const struct kap_record_set *s, struct record_range range, struct kap_buf *digest,
                        struct record_keys *keys)
{
    struct digest_builder d = { .set = s, .keys = keys, .bucket_index = kap_map_new() };
    for (int own = 0; own < 2; own++)
        (void)read_journal(s, own, range, &(struct kap_journal_position){ 0 }, sum_record, &d);
    if (d.n)
        qsort(d.buckets, d.n, sizeof *d.buckets, compare_newest_first);
    for (size_t i = 0; digest && i < KAP_MIN(d.n, (size_t)BUCKETS_MAX); i++) {
        kap_add_i64(digest, d.buckets[i].number);
        kap_add_u64(digest, d.buckets[i].sum);
    }
    kap_buf_done(&d.unused);
    kap_map_free(d.bucket_index);
    kap_free(d.buckets);
}

static bool next_bucket(struct kap_reader *r, struct bucket *ret)
{
    ret->number = kap_get_i64(r, "bucket");
    ret->sum = kap_get_u64(r, "sum");
    return !r->bad && ret->number >= 0 && ret->number < INT64_MAX / BUCKET_NS;
}

size_t record_compare_digests(struct kap_str ours, struct kap_str theirs, struct record_range **ret)
{
    struct kap_reader own = { .in = ours }, other = { .in = theirs };
    struct bucket mine, bucket;
    size_t n = 0, cap = 0, buckets = 0;
    bool has_mine = next_bucket(&own, &mine), previous_differs = false;
    *ret = NULL;
    while (next_bucket(&other, &bucket)) {
        while (has_mine && mine.number > bucket.number)
            has_mine = next_bucket(&own, &mine);
        const bool is_last_allowed = ++buckets == BUCKETS_MAX;
        const bool differs = is_last_allowed || !has_mine || mine.number != bucket.number || mine.sum != bucket.sum;
        if (differs && !previous_differs) {
            KAP_GROW(*ret, cap, n + 1);
            (*ret)[n++].to_ns = (bucket.number + 1) * BUCKET_NS - 1;
        }
        if (differs)
            (*ret)[n - 1].from_ns = is_last_allowed ? 0 : bucket.number * BUCKET_NS;
        previous_differs = differs;
    }
    return n;
}

/* --- Pages --- */

void record_page_add(struct kap_buf *page, int64_t time_ns, struct kap_str record)
{
    kap_add_i64(page, time_ns);
    kap_add_str(page, record);
}

static bool fill_page(void *ctx, int64_t time_ns, struct kap_str shared)
{
    struct kap_buf *page = ctx;
    record_page_add(page, time_ns, shared);
    return page->n < PAGE_BYTES;
}

bool record_page_read(const struct kap_record_set *s, bool own, struct record_range range,
                      struct kap_journal_position *position, struct kap_buf *page)
{
    return read_journal(s, own, range, position, fill_page, page);
}

static bool next_record(struct kap_reader *r, int64_t *ret_time_ns, struct kap_str *ret)
{
    *ret_time_ns = kap_get_i64(r, "time");
    *ret = kap_get_bytes(r, "record");
    return !r->bad;
}

/* Returns the range from the earliest to the latest time in a page. */
static struct record_range get_page_range(struct kap_str page)
{
    struct record_range range = { INT64_MAX, INT64_MIN };
    struct kap_str record;
    int64_t time_ns;
    for (struct kap_reader r = { .in = page }; next_record(&r, &time_ns, &record);)
        range = (struct record_range){ KAP_MIN(range.from_ns, time_ns), KAP_MAX(range.to_ns, time_ns) };
    return range;
}

void record_page_store(const struct kap_record_set *s, struct kap_str page, struct record_keys *stored_keys)
{
    KAP_AUTO(record_keys_done) struct record_keys nearby = { 0 };
    KAP_AUTO_BUF struct kap_buf new_entries = { 0 };
    struct kap_str record;
    int64_t time_ns;
    if (!stored_keys)
        record_make_digest(s, get_page_range(page), NULL, stored_keys = &nearby);
    const int64_t horizon_ns = kap_journal_horizon(s->copies);
    for (struct kap_reader r = { .in = page }; next_record(&r, &time_ns, &record);) {
        if (time_ns < horizon_ns || !filter_record(s, record, add_key, stored_keys, &new_entries))
            continue;
        (void)kap_journal_add(s->copies, time_ns, kap_buf_str(&new_entries));
        if (s->on_stored)
            s->on_stored(s->stored_ctx, time_ns, kap_buf_str(&new_entries));
    }
    (void)kap_journal_flush(s->copies, NULL); /* What cannot be written now stays in the journal's memory. */
}
