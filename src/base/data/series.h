/* The series cache, which lets the parsers of incoming points skip the measurement and tags of a series that they have
 * seen before. It maps a series key ("cpu,host=a,dc=x", byte for byte as it arrived) in a database and retention policy
 * to one object with the parsed measurement and tag set. Series have small IDs that are reused, so the engine can keep
 * its own data for them in arrays.
 *
 * When the cache is full, series that were not used recently are evicted with the second-chance clock algorithm. An
 * evicted series comes back as a new object when it is seen again. A user of series holds a pin from before the lookup
 * until after the last use. An evicted series is freed, or passed to the `retired` hook, only when all pins from before
 * its eviction have been released.
 *
 * The cache is thread-safe. Lookups run in parallel under a read lock, which the caller takes once for many of them. */
#ifndef KAP_BASE_DATA_SERIES_H
#define KAP_BASE_DATA_SERIES_H

#include "base/containers/buf.h"
#include "base/error.h"
#include "base/data/tags.h"

#include <pthread.h>
#include <stdatomic.h>

/* A database and retention policy to which points are written. The engine owns it, and it must live as long as the
 * cache. */
struct kap_source {
    const struct kap_sym *db, *rp;
    uint32_t id; /* Distinguishes the sources in the hash of a series. */
};

/* A family is all series of one measurement in one source. It lives as long as the cache. */
struct kap_family {
    const struct kap_source *source;
    /* The measurement. */
    const struct kap_sym *name;
    /* A pointer for the use of the cache's owner, which sets it in the `family_added` hook. */
    void *user;
    /* Hash of the tag keys of the first series, or 0 until there is one. */
    uint64_t keys_hash;
    /* A later series has had other tag keys than the first. */
    _Atomic bool has_varied_keys;
    /* The same fields have arrived in different orders, so the parser sorts them by name (base/data/line_sorted.h). */
    _Atomic bool is_shuffled;
    /* Counts the entries written to the ring `orders`. */
    _Atomic uint8_t norders;
    /* Sorted sets of fields that points share. Points with further sets are sorted one by one. */
    struct kap_field_set *_Atomic sets[16];
    /* Recent lists of field names. Each entry has a hash of the set in its upper half, and a hash of the order in its
     * lower half. */
    _Atomic uint64_t orders[4];
};

/* One series. There may be millions, so it is kept small: it lies directly after its tag set in one allocation, and the
 * tag values point into its key. But the measurements of a host or container often have the same tags. Such a series
 * has a small allocation of its own, and uses the tag set and the end of the key of the first one, its *lender*. */
struct kap_series {
    const struct kap_family *family;
    const struct kap_tags *tags;
    union {
        /* Hash of the key and source, while the series is in the cache. */
        uint32_t hash;
        /* Next in a list of evicted series, after the eviction. */
        struct kap_series *retired;
    };
    uint32_t id;
    /* ID of the series that followed this one in the input last time. The parser uses it as a prediction. */
    _Atomic uint32_t next_id;
    /* The number of tags, by which they can be prefetched, and the lender be found, without reading them. */
    uint16_t ntags;
    /* The length of the key, and that of `head`. */
    uint16_t nkey, nhead;
    /* The series was used since the eviction clock last checked it. */
    _Atomic bool was_used;
    /* The key contains a newline, or two backslashes before a space. Only the parser's slow path finds the end of such
     * a line correctly. */
    bool needs_slow_path;
    /* The whole key, or only the measurement if the series has a lender. It is not terminated. */
    char head[];
};

/* Returns the tag set of the series. The series holds a reference to it, and the caller gets none. */
static inline const struct kap_tags *kap_series_tags(const struct kap_series *s)
{
    return s->tags;
}

/* Returns the series in whose allocation the tags are, which is `s` or its lender. That may have been evicted. */
static inline const struct kap_series *kap_series_get_tag_owner(const struct kap_series *s)
{
    return (const struct kap_series *)(const void *)(s->tags->v + s->ntags);
}

/* Returns the part of the key that follows `head`. */
static inline struct kap_str kap_series_get_key_tail(const struct kap_series *s)
{
    const struct kap_series *owner = kap_series_get_tag_owner(s);
    const size_t n = (size_t)s->nkey - s->nhead;
    return kap_strn(owner->head + owner->nkey - n, n);
}

/* Appends the key to `out`. */
void kap_series_write_key(const struct kap_series *s, struct kap_buf *out);

struct kap_series_cache;
struct kap_series_pin;

/* Optional callbacks to the owner of the cache. */
struct kap_series_hooks {
    void *ctx;
    /* Called under the write lock when a family is created, before other threads can see it. */
    void (*family_added)(void *ctx, struct kap_family *f);
    /* Receives evicted series that are no longer in use, linked by `retired`. The owner must free each with
     * kap_series_free(), at any time and from any thread. It is called without the cache's lock. */
    void (*retired)(void *ctx, struct kap_series *list);
};

/* Creates a cache for up to `max` series, but at least 16. `hooks` may be NULL. */
struct kap_series_cache *kap_series_cache_new(size_t max, const struct kap_series_hooks *hooks);
void kap_series_cache_free(struct kap_series_cache *c); /* All pins must have been released. */
/* Returns the number of cached series. Takes the read lock itself. */
size_t kap_series_cache_len(struct kap_series_cache *c);
/* Returns the bytes of memory that the series and their tables use. Takes the read lock itself. */
size_t kap_series_cache_bytes(struct kap_series_cache *c);
/* Frees a series that was passed to the `retired` hook, and makes its ID available again. */
void kap_series_free(struct kap_series_cache *c, struct kap_series *s);

/* Returns a pin. No series that is in the cache now or later is freed until the pin is released. Pinning and unpinning
 * take the lock themselves. */
struct kap_series_pin *kap_series_pin(struct kap_series_cache *c);
/* Releases a pin. Evicted series that no other pin protects are then freed or passed to the `retired` hook. */
void kap_series_unpin(struct kap_series_cache *c, struct kap_series_pin *pin);

void kap_series_lock(struct kap_series_cache *c); /* Takes the read lock, which lookups need. */
void kap_series_unlock(struct kap_series_cache *c);
/* Returns the hash that kap_series_find() and kap_series_add() expect. */
uint64_t kap_series_hash(const struct kap_source *source, struct kap_str key);
/* Returns the series and marks it as used, or returns NULL if it is not in the cache. `hash` is from kap_series_hash().
 * The caller holds the read lock. */
struct kap_series *kap_series_find(struct kap_series_cache *c, const struct kap_source *source, struct kap_str key,
                                   uint64_t hash);
/* Prefetches what kap_series_find() will read for each of `n` hashes. The caller holds the read lock. */
void kap_series_prefetch(const struct kap_series_cache *c, const uint64_t *hashes, size_t n);
/* All cached series by ID, with NULL for unused IDs. Read it only under the read lock. The address of this struct never
 * changes. */
struct kap_series_ids {
    struct kap_series **v;
    uint32_t n;
};
/* Returns the cache's array of series by ID, which the cache owns. */
const struct kap_series_ids *kap_series_ids(const struct kap_series_cache *c);
/* Marks a series as used, which protects it from eviction. Call it for a series that was found by its ID. */
static inline void kap_series_mark_used(struct kap_series *s)
{
    if (!atomic_load_explicit(&s->was_used, memory_order_relaxed))
        atomic_store_explicit(&s->was_used, true, memory_order_relaxed);
}
/* Parses the key and adds its series, or returns the series that another thread has just added. The caller holds a pin
 * and the read lock. The lock is released for a moment to take the write lock. Fails on duplicate tags and on too many
 * distinct names, and otherwise assumes that the key is well-formed. */
enum kap_status kap_series_add(struct kap_series_cache *c, const struct kap_source *source, struct kap_str key,
                               uint64_t hash, struct kap_series **ret, struct kap_error *err);
/* Checks the next `n` IDs, and evicts the series that were not used since their last check. If the calls cover all
 * series every few minutes, the cache holds only the active series, and not all that ever existed. */
void kap_series_age(struct kap_series_cache *c, size_t n);
/* Keeps input from creating new names of measurements, tags and fields once the process has about `max_names` interned
 * names (struct kap_sym) of any origin, because those are never freed. 0 means no limit. */
void kap_series_limit_names(struct kap_series_cache *c, size_t max_names);
/* Interns a name from the input. Returns NULL if the name is new and the limit is reached. */
const struct kap_sym *kap_series_intern_name(struct kap_series_cache *c, struct kap_str name);

#endif
