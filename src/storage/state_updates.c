/* Implements state_updates.h. A batch is a sequence of records. Each has the hash of a base as eight bytes, the stamp,
 * and the update with its length before it. */
#include "storage/state_updates.h"

#include "base/containers/map.h"
#include "base/containers/table.h"
#include "base/data/binary.h"
#include "base/memory/mem.h"
#include "base/memory/small_alloc.h"

#include <assert.h>

/* A batch ends when it reaches this size, so that it fits into a page of the database. An alert that is not repeated
 * any more therefore keeps at most one page from being deleted. */
enum { BATCH_BYTES = 3900 };

struct batch {
    int64_t number;
    /* The number of bases whose latest update is in this batch, plus one while the batch is being filled or loaded. */
    size_t nusers;
    /* The next batch in the list of loaded batches, or in that of outdated ones. */
    struct batch *next;
};

/* The facts about the base of a state. All numbers are hashes. */
struct base {
    uint64_t topic, name, version;
    /* The shape is 0 for a base that was loaded, whose next version is therefore stored whole. */
    uint64_t shape;
    /* The batch with the latest update, or NULL if there is none. */
    struct batch *batch;
};

struct loaded_update {
    struct batch *batch;
    uint64_t stamp;
    struct kap_str update;
};

struct kap_state_updates {
    struct kap_batch_store store;
    /* The items are struct base, by their `name`. */
    struct kap_table bases;
    int64_t last_number;
    /* The batch that is being filled or NULL, and its records. */
    struct batch *open;
    struct kap_buf records;
    /* The list of batches that the next flush deletes. */
    struct batch *outdated;
    struct {
        struct batch *batches;
        /* Maps the hash of a base to its latest struct loaded_update, which is in the arena. */
        struct kap_map *updates;
        struct kap_arena *arena;
    } loaded;
};

static uint64_t combine_hashes(uint64_t a, uint64_t b)
{
    const uint64_t both[] = { a, b };
    return kap_str_hash(kap_strn((const char *)both, sizeof both));
}

static uint64_t hash_name(struct kap_str topic, struct kap_str id)
{
    return combine_hashes(kap_str_hash(topic), kap_str_hash(id));
}

/* This hash is stored, so it must stay the same in later releases. */
static uint64_t hash_version(const struct kap_state_version *v)
{
    return combine_hashes(combine_hashes(hash_name(v->topic, v->id), v->stamp), kap_str_hash(v->blob));
}

/* --- Batches and bases --- */

static struct batch *make_batch(int64_t number)
{
    struct batch *b = KAP_NEW(struct batch);
    *b = (struct batch){ .number = number, .nusers = 1 };
    return b;
}

/* Accepts NULL. */
static void release_batch(struct kap_state_updates *all, struct batch *b)
{
    if (!b || --b->nusers > 0)
        return;
    b->next = all->outdated;
    all->outdated = b;
}

static void set_batch(struct kap_state_updates *all, struct base *base, struct batch *b)
{
    b->nusers++;
    release_batch(all, base->batch);
    base->batch = b;
}

static struct base *find_base(const struct kap_state_updates *all, uint64_t name)
{
    struct base *base;
    for (size_t at = 0; (base = kap_table_match(&all->bases, name, &at));)
        if (base->name == name)
            return base;
    return NULL;
}

static void remove_base(struct kap_state_updates *all, struct base *base)
{
    release_batch(all, base->batch);
    kap_table_remove(&all->bases, base->name, base);
    kap_small_free(base);
}

/* Makes the version the base of its state, in place of any earlier one. */
static struct base *set_base(struct kap_state_updates *all, const struct kap_state_version *v, uint64_t shape)
{
    kap_state_updates_forget(all, v->topic, v->id);
    struct base *base = kap_small_alloc(sizeof *base);
    *base = (struct base){ kap_str_hash(v->topic), hash_name(v->topic, v->id), hash_version(v), shape, NULL };
    kap_table_add(&all->bases, base->name, base);
    return base;
}

struct kap_state_updates *kap_state_updates_new(struct kap_batch_store store)
{
    struct kap_state_updates *all = KAP_NEW(struct kap_state_updates);
    all->store = store;
    return all;
}

void kap_state_updates_free(struct kap_state_updates *all)
{
    if (!all)
        return;
    kap_state_updates_finish_loading(all);
    struct base *base;
    for (size_t i = 0; (base = kap_table_next(&all->bases, &i));)
        remove_base(all, base);
    release_batch(all, all->open);
    for (struct batch *b = all->outdated, *next; b; b = next) {
        next = b->next;
        kap_free(b);
    }
    kap_table_done(&all->bases);
    kap_buf_done(&all->records);
    kap_free(all);
}

/* --- Storing --- */

static void store_open_batch(struct kap_state_updates *all)
{
    all->store.put(all->store.ctx, all->open->number, kap_buf_str(&all->records));
    kap_buf_reset(&all->records);
    release_batch(all, KAP_STEAL(all->open));
}

bool kap_state_updates_add(struct kap_state_updates *all, const struct kap_state_version *v, uint64_t shape,
                           struct kap_str update)
{
    assert(update.n > 0);
    struct base *base = find_base(all, hash_name(v->topic, v->id));
    if (!base || base->shape != shape || shape == 0) {
        (void)set_base(all, v, shape);
        return false;
    }
    if (!all->open)
        all->open = make_batch(++all->last_number);
    kap_add_le64(&all->records, base->version);
    kap_add_u64(&all->records, v->stamp);
    kap_add_str(&all->records, update);
    set_batch(all, base, all->open);
    if (all->records.n >= BATCH_BYTES)
        store_open_batch(all);
    return true;
}

void kap_state_updates_forget(struct kap_state_updates *all, struct kap_str topic, struct kap_str id)
{
    struct base *base = all->bases.n ? find_base(all, hash_name(topic, id)) : NULL;
    if (base)
        remove_base(all, base);
}

void kap_state_updates_forget_topic(struct kap_state_updates *all, struct kap_str topic)
{
    const uint64_t hash = kap_str_hash(topic);
    struct base *base;
    for (size_t i = 0; (base = kap_table_next(&all->bases, &i));)
        if (base->topic == hash)
            remove_base(all, base);
}

void kap_state_updates_flush(struct kap_state_updates *all)
{
    if (all->open)
        store_open_batch(all);
    for (struct batch *b = KAP_STEAL(all->outdated), *next; b; b = next) {
        next = b->next;
        all->store.drop(all->store.ctx, b->number);
        kap_free(b);
    }
}

/* --- Loading --- */

void kap_state_updates_load_batch(struct kap_state_updates *all, int64_t number, struct kap_str batch)
{
    if (!all->loaded.updates) {
        all->loaded.updates = kap_map_new();
        all->loaded.arena = kap_arena_new();
    }
    struct batch *b = make_batch(number);
    b->next = all->loaded.batches;
    all->loaded.batches = b;
    all->last_number = KAP_MAX(all->last_number, number);
    for (struct kap_reader r = { .in = batch }; r.in.n && !r.bad;) {
        const uint64_t version = kap_get_le64(&r, "base");
        struct loaded_update *u = KAP_ARENA_NEW(all->loaded.arena, struct loaded_update);
        u->batch = b;
        u->stamp = kap_get_u64(&r, "stamp");
        u->update = kap_get_str(&r, all->loaded.arena, "update");
        if (!r.bad && u->update.n)
            (void)kap_map_put(all->loaded.updates, kap_strn((const char *)&version, sizeof version), u);
    }
}

struct kap_str kap_state_updates_load_state(struct kap_state_updates *all, struct kap_state_version *base)
{
    if (!all->loaded.updates)
        return KAP_STR("");
    const uint64_t version = hash_version(base);
    const struct loaded_update *u = kap_map_get(all->loaded.updates, kap_strn((const char *)&version, sizeof version));
    if (!u)
        return KAP_STR("");
    set_batch(all, set_base(all, base, 0), u->batch);
    base->stamp = u->stamp;
    return u->update;
}

void kap_state_updates_finish_loading(struct kap_state_updates *all)
{
    for (struct batch *b = KAP_STEAL(all->loaded.batches), *next; b; b = next) {
        next = b->next;
        release_batch(all, b);
    }
    kap_map_free(KAP_STEAL(all->loaded.updates));
    kap_arena_free(KAP_STEAL(all->loaded.arena));
}
