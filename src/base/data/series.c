/* Implements the series cache (base/data/series.h): a hash table of series under a read-write lock, eviction with the
 * second-chance clock algorithm, and the parser for series keys such as "cpu,host=a". A source is a database and
 * retention policy, and a family is all series of one measurement in a source.
 *
 * Code that uses series holds a pin, which keeps evicted series from being freed. Pins are counted by epoch, so that
 * readers need no reference count on each series. */
#include "base/data/series.h"

#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/memory/prefetch.h"
#include "base/memory/small_alloc.h"
#include "base/containers/table.h"
#include "base/data/name_limit.h"
#include "base/data/tags_private.h"
#include "base/threads/lock.h"

/* An epoch, which all pins taken during it share. An epoch ends when series are evicted. These series are freed once
 * neither this epoch nor an earlier one is pinned. */
struct kap_series_pin {
    /* Number of pins that have not been released. */
    _Atomic size_t holders;
    /* The series evicted at the end of this epoch, linked by `retired`. */
    struct kap_series *evicted;
    /* The next later epoch. */
    struct kap_series_pin *next;
};

enum { RECENT_IDS = 1024 };

struct kap_series_cache {
    /* Protects the tables, `ids`, `recent_ids`, `clock_hand` and the list of epochs. */
    kap_rwlock lock;
    struct kap_table series;
    /* The number of series at which eviction starts. */
    size_t max;
    struct kap_series_ids ids;
    uint32_t cap_ids;
    /* The IDs of recently added series, by the hash of the text of their tags. Series with equal tags usually arrive
     * together, so this suffices to find lenders. */
    uint32_t recent_ids[RECENT_IDS];
    /* The ID that the eviction clock has checked last. */
    uint32_t clock_hand;
    /* Memory of all series that have not been freed yet. */
    _Atomic size_t bytes;
    size_t max_names;
    /* The families, keyed by the addresses of their source and name. */
    struct kap_map *families;
    struct kap_series_hooks hooks;
    /* The first and last element of the list of epochs. */
    struct kap_series_pin *oldest, *current;
    /* Protects the stack of free IDs below, because any thread may free a series. */
    kap_mutex ids_lock;
    uint32_t *free_ids;
    uint32_t nfree_ids, cap_free_ids;
};

struct kap_series_cache *kap_series_cache_new(size_t max, const struct kap_series_hooks *hooks)
{
    struct kap_series_cache *c = KAP_NEW(struct kap_series_cache);
    /* This lock prefers writers. Parsers overlap all the time, so adding a series would wait forever if readers went
     * first. */
    kap_rwlock_init(&c->lock, "data/series");
    kap_mutex_init(&c->ids_lock, "data/series:ids");
    c->max = KAP_MAX(max, (size_t)16);
    c->families = kap_map_new();
    c->oldest = c->current = KAP_NEW(struct kap_series_pin);
    if (hooks)
        c->hooks = *hooks;
    return c;
}

static bool has_lender(const struct kap_series *s)
{
    return kap_series_get_tag_owner(s) != s;
}

static size_t series_bytes(const struct kap_series *s)
{
    return (has_lender(s) ? 0 : kap_tags_base_bytes(s->ntags)) + sizeof *s + s->nhead;
}

void kap_series_write_key(const struct kap_series *s, struct kap_buf *out)
{
    kap_buf_addn(out, s->head, s->nhead);
    kap_buf_add(out, kap_series_get_key_tail(s));
}

void kap_series_free(struct kap_series_cache *c, struct kap_series *s)
{
    atomic_fetch_sub(&c->bytes, series_bytes(s));
    kap_lock(&c->ids_lock);
    KAP_GROW(c->free_ids, c->cap_free_ids, c->nfree_ids + 1);
    c->free_ids[c->nfree_ids++] = s->id;
    kap_unlock(&c->ids_lock);
    const struct kap_tags *tags = s->tags;
    if (has_lender(s))
        kap_small_free(s);
    kap_tags_unref(tags);
}

static void free_list(struct kap_series_cache *c, struct kap_series *list)
{
    while (list) {
        struct kap_series *next = list->retired;
        kap_series_free(c, list);
        list = next;
    }
}

static void free_family(struct kap_family *f)
{
    for (size_t i = 0; i < KAP_COUNT(f->sets); i++)
        kap_free(f->sets[i]);
    kap_free(f);
}

void kap_series_cache_free(struct kap_series_cache *c)
{
    if (!c)
        return;
    for (uint32_t id = 0; id < c->ids.n; id++)
        if (c->ids.v[id])
            kap_series_free(c, c->ids.v[id]);
    for (struct kap_series_pin *p = c->oldest, *next; p; p = next) {
        next = p->next;
        free_list(c, p->evicted);
        kap_free(p);
    }
    size_t i = 0;
    void *family;
    while (kap_map_next(c->families, &i, NULL, &family))
        free_family(family);
    kap_map_free(c->families);
    kap_table_done(&c->series);
    kap_free((void *)c->ids.v);
    kap_free(c->free_ids);
    kap_mutex_destroy(&c->ids_lock);
    kap_rwlock_destroy(&c->lock);
    kap_free(c);
}

size_t kap_series_cache_len(struct kap_series_cache *c)
{
    kap_series_lock(c);
    const size_t n = c->series.n;
    kap_series_unlock(c);
    return n;
}

size_t kap_series_cache_bytes(struct kap_series_cache *c)
{
    kap_series_lock(c);
    const size_t tables = c->series.nslots * sizeof *c->series.slots + c->cap_ids * sizeof *c->ids.v;
    kap_series_unlock(c);
    return tables + atomic_load(&c->bytes);
}

void kap_series_lock(struct kap_series_cache *c)
{
    kap_lock_read(&c->lock);
}

void kap_series_unlock(struct kap_series_cache *c)
{
    kap_unlock_rw(&c->lock);
}

struct kap_series_pin *kap_series_pin(struct kap_series_cache *c)
{
    kap_series_lock(c);
    struct kap_series_pin *p = c->current;
    atomic_fetch_add(&p->holders, 1);
    kap_series_unlock(c);
    return p;
}

/* Removes the oldest epochs that have ended and are not pinned, and returns their evicted series, which cannot be in
 * use. The caller holds the write lock. */
static struct kap_series *collect_unpinned(struct kap_series_cache *c)
{
    struct kap_series *list = NULL;
    while (c->oldest != c->current && atomic_load(&c->oldest->holders) == 0) {
        struct kap_series_pin *p = c->oldest;
        c->oldest = p->next;
        while (p->evicted) {
            struct kap_series *s = p->evicted;
            p->evicted = s->retired;
            s->retired = list;
            list = s;
        }
        kap_free(p);
    }
    return list;
}

/* Passes a list of series to the `retired` hook, or frees them if there is none. The caller holds no lock. */
static void retire_series(struct kap_series_cache *c, struct kap_series *list)
{
    if (!list)
        return;
    if (c->hooks.retired)
        c->hooks.retired(c->hooks.ctx, list);
    else
        free_list(c, list);
}

void kap_series_unpin(struct kap_series_cache *c, struct kap_series_pin *pin)
{
    kap_series_lock(c);
    const bool last = atomic_fetch_sub(&pin->holders, 1) == 1 && pin != c->current;
    kap_series_unlock(c);
    if (!last)
        return;
    kap_lock_write(&c->lock);
    struct kap_series *list = collect_unpinned(c);
    kap_unlock_rw(&c->lock);
    retire_series(c, list);
}

uint64_t kap_series_hash(const struct kap_source *source, struct kap_str key)
{
    return kap_str_hash(key) ^ (source->id * UINT64_C(0x9e3779b97f4a7c15));
}

const struct kap_series_ids *kap_series_ids(const struct kap_series_cache *c)
{
    return &c->ids;
}

static bool has_key(const struct kap_series *s, struct kap_str key)
{
    return s->nkey == key.n && memcmp(s->head, key.p, s->nhead) == 0 &&
           kap_str_eq(kap_series_get_key_tail(s), kap_strn(key.p + s->nhead, key.n - s->nhead));
}

struct kap_series *kap_series_find(struct kap_series_cache *c, const struct kap_source *source, struct kap_str key,
                                   uint64_t hash)
{
    struct kap_series *s;
    for (size_t at = 0; (s = kap_table_match(&c->series, hash, &at));)
        if (s->family->source == source && has_key(s, key)) {
            kap_series_mark_used(s);
            return s;
        }
    return NULL;
}

void kap_series_prefetch(const struct kap_series_cache *c, const uint64_t *hashes, size_t n)
{
    enum { CACHE_LINE = 64, SERIES_LINES = 4 };
    for (size_t i = 0; i < n; i++)
        kap_table_prefetch(&c->series, hashes[i]);
    for (size_t i = 0; i < n; i++) {
        const uintptr_t series = (uintptr_t)kap_table_match(&c->series, hashes[i], &(size_t){ 0 });
        for (size_t line = 0; series && line < SERIES_LINES; line++)
            kap_prefetch((const void *)(series + line * CACHE_LINE));
    }
}

/* Advances the eviction clock by up to `steps` IDs, until only `keep` series are left. It evicts each series that was
 * not used since its last check. If any was evicted, a new epoch begins. The caller holds the write lock. */
static void advance_clock(struct kap_series_cache *c, size_t steps, size_t keep)
{
    const size_t before = c->series.n;
    for (; c->series.n > keep && steps > 0; steps--) {
        c->clock_hand = c->clock_hand + 1 < c->ids.n ? c->clock_hand + 1 : 0;
        struct kap_series *s = c->ids.v[c->clock_hand];
        if (!s || atomic_exchange_explicit(&s->was_used, false, memory_order_relaxed))
            continue;
        kap_table_remove(&c->series, s->hash, s);
        c->ids.v[s->id] = NULL;
        s->retired = c->current->evicted;
        c->current->evicted = s;
    }
    if (c->series.n == before)
        return;
    struct kap_series_pin *p = KAP_NEW(struct kap_series_pin);
    c->current->next = p;
    c->current = p;
}

/* Evicts an eighth of the series from the full cache. */
static void evict(struct kap_series_cache *c)
{
    advance_clock(c, 2 * (size_t)c->ids.n, c->max - c->max / 8);
}

void kap_series_age(struct kap_series_cache *c, size_t n)
{
    kap_lock_write(&c->lock);
    advance_clock(c, KAP_MIN(n, c->ids.n), 0);
    struct kap_series *unpinned = collect_unpinned(c);
    kap_unlock_rw(&c->lock);
    retire_series(c, unpinned);
}

static uint32_t allocate_id(struct kap_series_cache *c)
{
    kap_lock(&c->ids_lock);
    const bool reuse = c->nfree_ids > 0;
    const uint32_t id = reuse ? c->free_ids[--c->nfree_ids] : c->ids.n;
    kap_unlock(&c->ids_lock);
    if (!reuse) {
        KAP_GROW(c->ids.v, c->cap_ids, c->ids.n + 1);
        c->ids.v[c->ids.n++] = NULL;
    }
    return id;
}

/* --- Parsing a series key --- */

void kap_series_limit_names(struct kap_series_cache *c, size_t max_names)
{
    c->max_names = max_names;
}

/* Returns NULL if the name is new and the process has `max_names` names. 0 means no limit. */
static const struct kap_sym *intern_within(size_t max_names, struct kap_str name)
{
    if (max_names == 0)
        return kap_sym(name);
    const struct kap_sym *y = kap_sym_find(name);
    if (y)
        return y;
    /* Symbol IDs are consecutive, so the newest ID is the number of interned names. */
    static _Atomic uint32_t newest;
    if (atomic_load_explicit(&newest, memory_order_relaxed) >= max_names)
        return NULL;
    y = kap_sym(name);
    atomic_store_explicit(&newest, y->id, memory_order_relaxed);
    return y;
}

const struct kap_sym *kap_series_intern_name(struct kap_series_cache *c, struct kap_str name)
{
    return intern_within(c->max_names, name);
}

static _Atomic size_t max_logged_names;

void kap_limit_logged_names(size_t max_names)
{
    max_logged_names = max_names;
}

size_t kap_get_logged_name_limit(void)
{
    return max_logged_names;
}

const struct kap_sym *kap_intern_logged_name(struct kap_str name)
{
    return intern_within(max_logged_names, name);
}

/* Measurements and tag keys have the reserves that name_limit.h explains. That of tag keys is the larger one, because
 * only they can cost a point of a measurement that a task names. */
static const struct kap_sym *intern_measurement(const struct kap_series_cache *c, struct kap_str name)
{
    return intern_within(c->max_names + c->max_names / 128, name);
}

static const struct kap_sym *intern_tag_key(const struct kap_series_cache *c, struct kap_str name)
{
    return intern_within(c->max_names + c->max_names / 64, name);
}

/* Returns the index of the first unescaped `stop` from `i` on, or the length of `s`. */
static size_t scan_to(struct kap_str s, size_t i, char stop)
{
    while (i < s.n && !(s.p[i] == stop && (i == 0 || s.p[i - 1] != '\\')))
        i++;
    return i;
}

/* Removes the backslash before a comma, an equals sign or a space, and with `quotes` also before a quote. Other
 * backslashes stay. The result is `s` itself, or points into `buf`. */
static struct kap_str unescape(struct kap_str s, bool quotes, struct kap_buf *buf)
{
    if (!memchr(s.p, '\\', s.n))
        return s;
    kap_buf_reset(buf);
    for (size_t i = 0; i < s.n; i++) {
        if (s.p[i] == '\\' && i + 1 < s.n &&
            (s.p[i + 1] == ',' || s.p[i + 1] == '=' || s.p[i + 1] == ' ' || (quotes && s.p[i + 1] == '"')))
            i++;
        kap_buf_addc(buf, s.p[i]);
    }
    return kap_buf_str(buf);
}

/* A tag as it is written in the key, with its escapes. */
struct raw_tag {
    struct kap_str key, val;
};

static int raw_cmp(const void *a, const void *b)
{
    return kap_str_cmp(((const struct raw_tag *)a)->key, ((const struct raw_tag *)b)->key);
}

/* The `n` tags of a key, before and after unescaping. */
struct key_parts {
    struct raw_tag *raw;
    struct kap_tag *tags;
    size_t n, cap;
    /* Buffers for the unescaped values, which `tags` may point into. One more serves as scratch space for the keys. */
    struct kap_buf *vals;
};

/* Splits the key from index `i` on into `k->raw`. */
static void split_tags(struct kap_str key, size_t i, struct key_parts *k)
{
    while (i < key.n) {
        const size_t eq = scan_to(key, i, '=');
        const size_t end = KAP_MIN(eq, key.n) < key.n ? scan_to(key, eq + 1, ',') : key.n;
        if (k->n == k->cap)
            KAP_GROW(k->raw, k->cap, k->n + 1);
        k->raw[k->n++] = (struct raw_tag){ kap_strn(key.p + i, eq - i),
                                           kap_strn(key.p + KAP_MIN(eq + 1, key.n), end - KAP_MIN(eq + 1, end)) };
        i = end + 1;
    }
}

static enum kap_status fail_too_many_names(struct kap_error *err)
{
    return kap_fail(err, KAP_ELIMIT, "too many distinct names of measurements, tags and fields");
}

/* Sorts the raw tags, rejects duplicates, and unescapes them into `k->tags`. */
static enum kap_status make_tags(struct kap_series_cache *c, struct key_parts *k, struct kap_error *err)
{
    if (k->n == 0)
        return KAP_OK;
    size_t ascending = 1; /* Agents send their tags sorted. */
    while (ascending < k->n && raw_cmp(&k->raw[ascending - 1], &k->raw[ascending]) < 0)
        ascending++;
    if (ascending < k->n)
        qsort(k->raw, k->n, sizeof *k->raw, raw_cmp);
    for (size_t i = 1; ascending < k->n && i < k->n; i++)
        if (kap_str_eq(k->raw[i - 1].key, k->raw[i].key))
            return kap_fail(err, KAP_EINVAL, "duplicate tags");
    k->tags = KAP_ARRAY(struct kap_tag, k->n);
    k->vals = KAP_ARRAY(struct kap_buf, k->n + 1);
    for (size_t i = 0; i < k->n; i++) {
        k->tags[i].key = intern_tag_key(c, unescape(k->raw[i].key, false, &k->vals[k->n]));
        if (!k->tags[i].key)
            return fail_too_many_names(err);
        k->tags[i].val = unescape(k->raw[i].val, false, &k->vals[i]);
    }
    return KAP_OK;
}

static void parts_done(struct key_parts *k)
{
    for (size_t i = 0; k->vals && i < k->n + 1; i++)
        kap_buf_done(&k->vals[i]);
    kap_free(k->vals);
    kap_free(k->tags);
    kap_free(k->raw);
}

static enum kap_status parse_key(struct kap_series_cache *c, struct kap_str key, const struct kap_sym **name,
                                 struct key_parts *k, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf buf = { 0 };
    const size_t i = scan_to(key, 1, ',');
    *name = intern_measurement(c, unescape(kap_strn(key.p, i), true, &buf));
    if (!*name)
        return fail_too_many_names(err);
    split_tags(key, i + 1, k);
    return make_tags(c, k, err);
}

/* Returns whether `part` points into the memory of `of`. */
static bool points_into(struct kap_str part, struct kap_str of)
{
    return part.p >= of.p && part.p + part.n <= of.p + of.n;
}

/* Allocates a series with this layout: the tag set, the struct, the key, and the tag values that had to be unescaped.
 * All other values point into the key. */
static struct kap_series *new_series_with_tags(struct kap_str key, const struct key_parts *k)
{
    size_t unescaped = 0;
    for (size_t i = 0; i < k->n; i++)
        unescaped += points_into(k->tags[i].val, key) ? 0 : k->tags[i].val.n;
    const size_t tags_bytes = kap_tags_base_bytes(k->n);
    char *memory = kap_small_alloc(tags_bytes + sizeof(struct kap_series) + key.n + unescaped);
    struct kap_series *s = (struct kap_series *)(void *)(memory + tags_bytes);
    *s = (struct kap_series){ .ntags = (uint16_t)k->n, .nhead = (uint16_t)key.n };
    memcpy(s->head, key.p, key.n);
    char *more = s->head + key.n;
    for (size_t i = 0; i < k->n; i++) {
        struct kap_str *val = &k->tags[i].val;
        if (points_into(*val, key)) {
            val->p = s->head + (val->p - key.p);
            continue;
        }
        memcpy(more, val->p, val->n);
        val->p = more;
        more += val->n;
    }
    s->tags = kap_tags_init_in_place(memory, k->tags, k->n);
    return s;
}

/* Allocates a series that stores only `head`. Its reference to the tags keeps the lender's key in memory too. */
static struct kap_series *new_series_with_lender(struct kap_str head, const struct kap_series *lender)
{
    struct kap_series *s = kap_small_alloc(sizeof *s + head.n);
    *s = (struct kap_series){ .tags = kap_tags_ref(lender->tags), .ntags = lender->ntags, .nhead = (uint16_t)head.n };
    memcpy(s->head, head.p, head.n);
    return s;
}

/* Returns the part of a key after the measurement. */
static struct kap_str get_tag_text(struct kap_str key)
{
    const size_t from = KAP_MIN(scan_to(key, 1, ','), key.n);
    return kap_strn(key.p + from, key.n - from);
}

/* Returns the owner of the tags of the series with this ID, or NULL unless that exists and has this text of tags. */
static const struct kap_series *find_lender(const struct kap_series_cache *c, uint32_t id, struct kap_str tag_text)
{
    const struct kap_series *owner = id < c->ids.n && c->ids.v[id] ? kap_series_get_tag_owner(c->ids.v[id]) : NULL;
    return owner && kap_str_eq(get_tag_text(kap_strn(owner->head, owner->nkey)), tag_text) ? owner : NULL;
}

/* Returns the family of a measurement, and creates it if necessary. The caller holds the write lock. */
static struct kap_family *get_family(struct kap_series_cache *c, const struct kap_source *source,
                                     const struct kap_sym *name)
{
    const void *const both[] = { source, name };
    const struct kap_str key = kap_strn((const char *)both, sizeof both);
    struct kap_family *f = kap_map_get(c->families, key);
    if (f)
        return f;
    f = KAP_NEW(struct kap_family);
    *f = (struct kap_family){ .source = source, .name = name };
    kap_map_put(c->families, key, f);
    if (c->hooks.family_added)
        c->hooks.family_added(c->hooks.ctx, f);
    return f;
}

/* Records whether all series of the family have the same tag keys. */
static void track_tag_keys(struct kap_family *f, const struct kap_tags *tags)
{
    uint64_t hash = 0;
    for (uint32_t i = 0; i < tags->n; i++)
        hash += tags->v[i].key->hash;
    if (!f->keys_hash)
        f->keys_hash = hash | 1;
    else if (f->keys_hash != (hash | 1) && !f->has_varied_keys)
        f->has_varied_keys = true;
}

/* Creates a series and enters it into the cache. The caller holds the write lock. */
static struct kap_series *insert_series(struct kap_series_cache *c, struct kap_family *f, struct kap_str key,
                                        uint64_t hash, const struct key_parts *k)
{
    const struct kap_str tag_text = get_tag_text(key);
    uint32_t *recent_id = &c->recent_ids[kap_str_hash(tag_text) % RECENT_IDS];
    const struct kap_series *lender = find_lender(c, *recent_id, tag_text);
    struct kap_series *s = lender ? new_series_with_lender(kap_strn(key.p, key.n - tag_text.n), lender)
                                  : new_series_with_tags(key, k);
    s->family = f;
    s->hash = (uint32_t)hash;
    s->nkey = (uint16_t)key.n;
    s->needs_slow_path = memmem(key.p, key.n, "\\\\ ", 3) != NULL || memchr(key.p, '\n', key.n);
    atomic_init(&s->next_id, UINT32_MAX);
    atomic_init(&s->was_used, true);
    track_tag_keys(f, s->tags);
    s->id = *recent_id = allocate_id(c);
    c->ids.v[s->id] = s;
    kap_table_add(&c->series, hash, s);
    atomic_fetch_add(&c->bytes, series_bytes(s));
    return s;
}

enum kap_status kap_series_add(struct kap_series_cache *c, const struct kap_source *source, struct kap_str key,
                               uint64_t hash, struct kap_series **ret, struct kap_error *err)
{
    const struct kap_sym *name = NULL;
    struct key_parts k = { 0 };
    const enum kap_status st = parse_key(c, key, &name, &k, err);
    if (st != KAP_OK) {
        parts_done(&k);
        return st;
    }
    kap_series_unlock(c);

    struct kap_series *unpinned = NULL;
    kap_lock_write(&c->lock);
    struct kap_series *s = kap_series_find(c, source, key, hash);
    if (!s) {
        if (c->series.n >= c->max)
            evict(c);
        unpinned = collect_unpinned(c);
        s = insert_series(c, get_family(c, source, name), key, hash, &k);
    }
    kap_unlock_rw(&c->lock);
    parts_done(&k);
    retire_series(c, unpinned);
    kap_series_lock(c);
    *ret = s;
    return KAP_OK;
}
