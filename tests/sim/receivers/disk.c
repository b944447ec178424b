/* Implements disk.h. Dead letters are not stored, because nobody replays them in the simulation. */
#include "disk.h"

#include "base/memory/arena.h"
#include "base/memory/mem.h"

#include <assert.h>

enum { HANDLERS_MAX = 16 };

struct stored_event {
    struct kap_alert_key key;
    struct kap_str meta, blob, handlers[HANDLERS_MAX];
    size_t nhandlers;
};

struct stored_state {
    struct kap_str topic, id, blob;
    uint64_t stamp, shape;
    struct kap_str update;
};

struct kap_alert_db {
    bool is_mounted;
    /* Holds all strings, also those that were replaced. */
    struct kap_arena *arena;
    /* The events are in the order in which they were stored, and the states in that of their topics and IDs. */
    struct stored_event *events;
    struct stored_state *states;
    size_t nevents, events_cap, nstates, states_cap;
};

static struct kap_alert_db *mounted;

struct kap_alert_db *disk_new(void)
{
    struct kap_alert_db *db = KAP_NEW(struct kap_alert_db);
    db->arena = kap_arena_new();
    return db;
}

void disk_free(struct kap_alert_db *db)
{
    kap_arena_free(db->arena);
    kap_free(db->events);
    kap_free(db->states);
    kap_free(db);
}

void disk_mount(struct kap_alert_db *db)
{
    db->is_mounted = true;
    mounted = db;
}

void disk_unmount(struct kap_alert_db *db)
{
    db->is_mounted = false;
}

enum kap_status kap_alert_db_open(const char *data_dir, struct kap_alert_db **ret, struct kap_error *err)
{
    *ret = mounted;
    return KAP_OK;
}

void kap_alert_db_close(struct kap_alert_db *db)
{
}

enum kap_status kap_alert_db_load(struct kap_alert_db *db, const struct kap_alert_db_loader *loader,
                                  struct kap_error *err)
{
    for (size_t i = 0; i < db->nevents; i++) {
        const struct stored_event e = db->events[i];
        loader->event(loader->ctx, e.key, e.meta, e.blob, e.handlers, e.nhandlers);
    }
    for (size_t i = 0; i < db->nstates; i++) {
        const struct stored_state s = db->states[i];
        KAP_AUTO_BUF struct kap_buf updated = { 0 };
        const bool is_updated = s.update.n && loader->apply_update(s.blob, s.update, &updated);
        assert(is_updated == (s.update.n > 0));
        loader->state(loader->ctx, s.topic, s.id, s.stamp, is_updated ? kap_buf_str(&updated) : s.blob);
    }
    return KAP_OK;
}

/* --- Events --- */

static struct stored_event *find_event(struct kap_alert_db *db, struct kap_alert_key key)
{
    for (size_t i = 0; i < db->nevents && db->is_mounted; i++)
        if (db->events[i].key.hi == key.hi && db->events[i].key.lo == key.lo)
            return &db->events[i];
    return NULL;
}

void kap_alert_db_drop(struct kap_alert_db *db, struct kap_alert_key key, bool is_marked)
{
    struct stored_event *e = find_event(db, key);
    if (e)
        memmove(e, e + 1, (size_t)(db->events + --db->nevents - e) * sizeof *e);
}

void kap_alert_db_put_event(struct kap_alert_db *db, struct kap_alert_key key, struct kap_str meta, struct kap_str blob,
                            const struct kap_str *handlers, size_t nhandlers, kap_db_done_fn done, void *ctx,
                            uint64_t token)
{
    if (!db->is_mounted)
        return;
    kap_alert_db_drop(db, key, true);
    KAP_GROW(db->events, db->events_cap, db->nevents + 1);
    struct stored_event *e = &db->events[db->nevents++];
    *e = (struct stored_event){ key, kap_arena_str(db->arena, meta), kap_arena_str(db->arena, blob) };
    assert(nhandlers <= HANDLERS_MAX);
    for (; e->nhandlers < nhandlers; e->nhandlers++)
        e->handlers[e->nhandlers] = kap_arena_str(db->arena, handlers[e->nhandlers]);
}

void kap_alert_db_mark_done(struct kap_alert_db *db, struct kap_alert_key key, struct kap_str handler, int64_t wall_ns,
                            kap_db_done_fn done, void *ctx, uint64_t token)
{
    struct stored_event *e = find_event(db, key);
    for (size_t i = 0; e && i < e->nhandlers; i++)
        if (kap_str_eq(e->handlers[i], handler))
            e->handlers[i] = e->handlers[--e->nhandlers];
}

/* --- States --- */

static int compare_state(const struct stored_state *s, struct kap_str topic, struct kap_str id)
{
    const int order = kap_str_cmp(s->topic, topic);
    return order ? order : kap_str_cmp(s->id, id);
}

static void remove_state(struct kap_alert_db *db, size_t i)
{
    memmove(&db->states[i], &db->states[i + 1], (--db->nstates - i) * sizeof *db->states);
}

void kap_alert_db_drop_state(struct kap_alert_db *db, struct kap_str topic, struct kap_str id)
{
    for (size_t i = db->nstates; i-- > 0 && db->is_mounted;)
        if (compare_state(&db->states[i], topic, id) == 0)
            remove_state(db, i);
}

void kap_alert_db_drop_topic(struct kap_alert_db *db, struct kap_str topic)
{
    for (size_t i = db->nstates; i-- > 0 && db->is_mounted;)
        if (kap_str_eq(db->states[i].topic, topic))
            remove_state(db, i);
}

void kap_alert_db_put_state(struct kap_alert_db *db, struct kap_str topic, struct kap_str id, uint64_t stamp,
                            struct kap_str blob)
{
    if (!db->is_mounted)
        return;
    kap_alert_db_drop_state(db, topic, id);
    KAP_GROW(db->states, db->states_cap, db->nstates + 1);
    size_t i = db->nstates++;
    for (; i > 0 && compare_state(&db->states[i - 1], topic, id) > 0; i--)
        db->states[i] = db->states[i - 1];
    db->states[i] = (struct stored_state){ kap_arena_str(db->arena, topic), kap_arena_str(db->arena, id),
                                           kap_arena_str(db->arena, blob), stamp };
}

void kap_alert_db_update_state(struct kap_alert_db *db, const struct kap_state_version *v, uint64_t shape,
                               struct kap_str update)
{
    size_t i = 0;
    while (i < db->nstates && compare_state(&db->states[i], v->topic, v->id) < 0)
        i++;
    if (!db->is_mounted)
        return;
    if (i == db->nstates || compare_state(&db->states[i], v->topic, v->id) != 0 || db->states[i].shape != shape)
        kap_alert_db_put_state(db, v->topic, v->id, v->stamp, v->blob);
    else
        db->states[i].update = kap_arena_str(db->arena, update);
    db->states[i].stamp = v->stamp;
    db->states[i].shape = shape;
}

/* --- The rest --- */

void kap_alert_db_put_dead(struct kap_alert_db *db, const struct kap_alert_dead *letter)
{
}

void kap_alert_db_drop_dead(struct kap_alert_db *db, uint64_t id)
{
}

bool kap_alert_db_is_failing(const struct kap_alert_db *db)
{
    return false;
}

double kap_alert_db_queue_usage(const struct kap_alert_db *db)
{
    return 0;
}
