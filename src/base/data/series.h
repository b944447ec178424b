/* The series cache: for each distinct key part of a line ("cpu,host=a,dc=x", as its bytes arrived) of a
 * database and policy one object with all that is worked out from it once: measurement, tag set, and whatever
 * the engine hangs on it. It is a cache: when it is full the least used series leave (second-chance clock)
 * and come back as new objects when they are seen again. Ids are dense and are reused, so that arrays can be
 * indexed by them.
 *
 * Life time: who uses series holds a pin from before the look-up until after the last use. A series that left
 * the cache is handed to `retired` (or freed) when all pins of its time are gone. Threads: all. Look-ups of
 * known series run in parallel under a read lock that the caller takes for many of them. */
#ifndef KAP_BASE_DATA_SERIES_H
#define KAP_BASE_DATA_SERIES_H

#include "base/error.h"
#include "base/data/tags.h"

#include <pthread.h>
#include <stdatomic.h>

/* The source of points: a database and a policy. Owned by the engine; lives as long as the cache. */
struct kap_source {
    const struct kap_sym *db, *rp;
    uint32_t id; /* part of the look-up key */
};

/* What all series of one measurement of one source have in common. */
struct kap_family {
    const struct kap_source *source;
    const struct kap_sym *name;
    void *user;                   /* the engine's */
    uint64_t keys_hash;           /* of the tag keys of its first series; 0: it has none yet */
    _Atomic bool has_varied_keys; /* a later series has had other tag keys */
    /* See base/data/line_sorted.h. Points of further sets of fields are sorted one by one. */
    _Atomic bool is_shuffled;
    _Atomic uint8_t norders;
    struct kap_field_set *_Atomic sets[16];
    _Atomic uint64_t orders[4]; /* hashes of the latest sets of names, and of their order */
};

/* There may be millions, so they are small: a series stands right behind its tags, in one piece with them, and the values
 * of the tags are parts of its key. */
struct kap_series {
    const struct kap_family *family;
    union {
        uint32_t hash;              /* while it is in the cache */
        struct kap_series *retired; /* list, once it has left */
    };
    uint32_t id;
    _Atomic uint32_t next_id; /* of the series that followed it last time: a guess */
    uint32_t tags_offset;     /* bytes from its tags to it */
    uint16_t nkey;
    _Atomic bool was_used; /* since the clock's hand last came by */
    bool
        needs_slow_path; /* two backslashes before a space, or a newline: where such a line ends is for the careful parser */
    char key[];
};

static inline const struct kap_tags *kap_series_tags(const struct kap_series *s) /* the series has one reference */
{
    return (const struct kap_tags *)(const void *)((const char *)s - s->tags_offset);
}

struct kap_series_cache;
struct kap_series_pin;

struct kap_series_hooks {
    void *ctx;
    /* The first series of a family was added, and is not visible to others yet; under the write lock. */
    void (*family_added)(void *ctx, struct kap_family *f);
    /* Series that are not in use any more, linked by `retired`: free each with kap_series_free(), at any time and
     * from any thread. No lock is held. */
    void (*retired)(void *ctx, struct kap_series *list);
};

/* hooks may be NULL. */
struct kap_series_cache *kap_series_cache_new(size_t max, const struct kap_series_hooks *hooks);
void kap_series_cache_free(struct kap_series_cache *c); /* no pins are left */
size_t kap_series_cache_len(struct kap_series_cache *c);
size_t kap_series_cache_bytes(struct kap_series_cache *c);
void kap_series_free(struct kap_series_cache *c, struct kap_series *s);

struct kap_series_pin *kap_series_pin(struct kap_series_cache *c);
void kap_series_unpin(struct kap_series_cache *c, struct kap_series_pin *pin);

void kap_series_lock(struct kap_series_cache *c); /* for look-ups; many may hold it */
void kap_series_unlock(struct kap_series_cache *c);
uint64_t kap_series_hash(const struct kap_source *source, struct kap_str key);
/* With the lock held. NULL: not known. */
struct kap_series *kap_series_find(struct kap_series_cache *c, const struct kap_source *source, struct kap_str key,
                                   uint64_t hash);
/* With the lock held: all series by their ids, with holes. The list itself stays where it is. */
struct kap_series_ids {
    struct kap_series **v;
    uint32_t n;
};
const struct kap_series_ids *kap_series_ids(const struct kap_series_cache *c);
/* For who finds a series there. */
static inline void kap_series_mark_used(struct kap_series *s)
{
    if (!atomic_load_explicit(&s->was_used, memory_order_relaxed))
        atomic_store_explicit(&s->was_used, true, memory_order_relaxed);
}
/* With the lock held, which it gives up for a moment. Fails
 * on duplicate tags and on too many names; the key is otherwise taken to be well-formed. */
enum kap_status kap_series_add(struct kap_series_cache *c, const struct kap_source *source, struct kap_str key,
                               uint64_t hash, struct kap_series **ret, struct kap_error *err);
/* Checks the next `n` series and removes those that were not used since the last check. If it reaches all series
 * every few minutes, the cache contains the active series, not all that ever existed. */
void kap_series_age(struct kap_series_cache *c, size_t n);
/* Bounds the number of distinct names (kap_sym) that input may make; 0: no bound. */
void kap_series_limit_names(struct kap_series_cache *c, size_t max_names);
/* Interns a name of the input under that bound; NULL: it would pass it. */
const struct kap_sym *kap_series_intern_name(struct kap_series_cache *c, struct kap_str name);

#endif
