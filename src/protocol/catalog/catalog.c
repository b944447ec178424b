/* The core of the catalog, the replicated store of definitions: its entries, local and remote changes, the results of
 * stores, and the collection of tombstones. catalog.h explains the design and its terms, and catalog_sync.c exchanges
 * the messages. A change is visible at once, but enters the digests and is sent to other members only when it is
 * durable. Until then it can be undone. The exception is a silence, which stays in effect and is sent even if storing
 * it fails (survives_failed_store()).
 *
 * Each version of an entry has a stamp (a timestamp), and the higher one wins. A tombstone marks a deleted entry. The
 * watermark is the stamp up to which tombstones were removed ("collected"). The digests are hashes of the durable
 * entries, and two members "agree" if theirs are equal. An entry is "foreign" if this member had it before it was added
 * to its cluster, and "provisional" if a server can create it again from its configuration.
 *
 * catalog.h describes the kap_catalog_*() functions, which read and change entries. catalog_impl.h describes the
 * catalog_*() functions, by which the other files apply received entries and move the watermark. */
#include "protocol/catalog/catalog_impl.h"

#include <assert.h>
#include <stdlib.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

const char *kap_catalog_kind_name(enum kap_catalog_kind kind)
{
    static const char *const names[KAP_CATALOG_KINDS] = {
        [KAP_CATALOG_TASK] = "task",
        [KAP_CATALOG_TEMPLATE] = "template",
        [KAP_CATALOG_HANDLER] = "handler",
        [KAP_CATALOG_SILENCE] = "silence",
        [KAP_CATALOG_CONFIG] = "config",
        [KAP_CATALOG_MEMBER] = "member",
        [KAP_CATALOG_USER] = "user",
        [KAP_CATALOG_KEYRING] = "key ring",
        [KAP_CATALOG_DATABASE] = "database",
        [KAP_CATALOG_ON_CALL] = "on-call definition",
        [KAP_CATALOG_INHIBITION] = "inhibition",
        [KAP_CATALOG_RETIREMENT] = "retirement",
        [KAP_CATALOG_HEARTBEAT] = "heartbeat",
    };
    return kind < KAP_CATALOG_KINDS ? names[kind] : "unknown";
}

/* --- Entries --- */

/* Returns the hash that a version contributes to the digests. It is never 0. The blob is left out, as stamp and origin
 * identify the version. */
static uint64_t hash_version(const struct kap_catalog_entry *e)
{
    const uint64_t fixed[3] = { e->stamp, (uint64_t)e->kind, e->deleted };
    const uint64_t id = XXH3_64bits_withSeed(e->id.p, e->id.n, XXH3_64bits(fixed, sizeof fixed));
    const uint64_t h = XXH3_64bits_withSeed(e->origin.p, e->origin.n, id);
    return h ? h : 1;
}

bool catalog_is_newer(uint64_t stamp_a, struct kap_str origin_a, uint64_t stamp_b, struct kap_str origin_b)
{
    return stamp_a != stamp_b ? stamp_a > stamp_b : kap_str_cmp(origin_a, origin_b) > 0;
}

struct entry *catalog_find(const struct kap_catalog *c, unsigned kind, struct kap_str id)
{
    return kind < KAP_CATALOG_KINDS ? kap_map_get(c->kinds[kind], id) : NULL;
}

/* Replaces the owned string `to` by a copy of `s`, which may point into it. */
static void set_str(struct kap_str *to, struct kap_str s)
{
    const struct kap_str copy = { kap_strndup(s.p ? s.p : "", s.n), s.n };
    free((void *)(uintptr_t)to->p);
    *to = copy;
}

/* Replaces the entry's contribution to the digests by `hash`; 0 removes it. */
static void set_durable_hash(struct kap_catalog *c, struct entry *e, uint64_t hash)
{
    c->digest ^= e->durable_hash ^ hash;
    c->buckets[e->bucket] ^= e->durable_hash ^ hash;
    e->durable_hash = hash;
}

static struct entry *entry_new(struct kap_catalog *c, enum kap_catalog_kind kind, struct kap_str id)
{
    struct entry *e = KAP_NEW(struct entry);
    e->e.kind = kind;
    set_str(&e->e.id, id);
    set_str(&e->e.blob, KAP_STR(""));
    set_str(&e->e.origin, KAP_STR(""));
    e->bucket = (uint8_t)XXH3_64bits_withSeed(id.p, id.n, (uint64_t)kind);
    e->retry_store_at_ns = INT64_MAX;
    kap_map_put(c->kinds[kind], e->e.id, e);
    c->stats.entries++;
    return e;
}

static void entry_free(struct kap_catalog *c, struct entry *e)
{
    set_durable_hash(c, e, 0);
    c->failed_stores -= e->retry_store_at_ns != INT64_MAX;
    for (size_t i = 0; i < c->nstores; i++)
        if (c->stores[i].entry == e)
            c->stores[i].entry = NULL;
    c->stats.entries--;
    c->stats.tombstones -= e->e.deleted;
    free((void *)(uintptr_t)e->e.id.p);
    free((void *)(uintptr_t)e->e.blob.p);
    free((void *)(uintptr_t)e->e.origin.p);
    kap_free(e);
}

/* Removes an entry from the store and from memory, without a tombstone. */
static void entry_forget(struct kap_catalog *c, struct entry *e)
{
    c->io.forget(c->io.ctx, e->e.kind, e->e.id);
    kap_map_del(c->kinds[e->e.kind], e->e.id);
    entry_free(c, e);
}

/* Counts a durable change, and returns its sequence number. Peers that have agreed so far begin to lag. */
static uint64_t count_durable_change(struct kap_catalog *c)
{
    for (size_t i = 0; i < c->npeers; i++)
        if (c->peers[i]->agreed_seq == c->durable_seq)
            c->peers[i]->lags_since_ns = catalog_now(c);
    return ++c->durable_seq;
}

/* Adds the current version of an entry to the digests, and sends it to the other members if it needs a push. */
static void mark_durable(struct kap_catalog *c, struct entry *e)
{
    e->token = 0;
    e->is_unstored = false;
    set_durable_hash(c, e, hash_version(&e->e));
    e->durable_seq = count_durable_change(c);
    if (e->needs_push)
        catalog_push(c, e);
    e->needs_push = false;
}

/* Records the state of an entry before a local change. `e` is NULL if the entry does not exist yet. */
static struct undo_record *undo_record_new(const struct entry *e)
{
    struct undo_record *was = KAP_NEW(struct undo_record);
    was->e.deleted = true;
    if (e) {
        *was = (struct undo_record){
            .e = { .deleted = e->e.deleted, .is_foreign = e->e.is_foreign, .stamp = e->e.stamp },
            .existed = true,
            .was_unstored = e->is_unstored,
            .needed_push = e->needs_push
        };
    }
    set_str(&was->e.blob, e ? e->e.blob : KAP_STR(""));
    set_str(&was->e.origin, e ? e->e.origin : KAP_STR(""));
    return was;
}

static void undo_record_free(struct undo_record *was)
{
    if (!was)
        return;
    free((void *)(uintptr_t)was->e.blob.p);
    free((void *)(uintptr_t)was->e.origin.p);
    kap_free(was);
}

/* Begins to store the current version of an entry. Takes ownership of `undo`, which may be NULL. */
static void store_change(struct kap_catalog *c, struct entry *e, uint64_t user_token, struct undo_record *undo)
{
    const uint64_t token = ++c->last_token;
    e->token = token;
    e->is_unstored = true;
    const bool is_retry = e->retry_store_at_ns != INT64_MAX;
    e->retry_store_at_ns = INT64_MAX;
    KAP_GROW(c->stores, c->stores_cap, c->nstores + 1);
    c->stores[c->nstores++] = (struct pending_store){
        .token = token, .user_token = user_token, .entry = e, .is_retry = is_retry, .undo = undo
    };
    c->io.store(c->io.ctx, &e->e, token);
    if (c->config.faults.no_durable_gate)
        mark_durable(c, e); /* Injected fault: does not wait for the store. */
}

/* Stores an entry for which no caller waits, so a failure is retried. */
static void entry_store(struct kap_catalog *c, struct entry *e)
{
    store_change(c, e, 0, NULL);
}

/* Copies the version `to` into an entry, in memory only. */
static void entry_set(struct kap_catalog *c, struct entry *e, const struct kap_catalog_entry *to)
{
    set_str(&e->e.blob, to->deleted && e->e.kind != KAP_CATALOG_MEMBER ? KAP_STR("") : to->blob);
    set_str(&e->e.origin, to->origin);
    c->stats.tombstones += (size_t)to->deleted - (size_t)e->e.deleted;
    e->e.deleted = to->deleted;
    e->e.is_foreign = to->is_foreign;
    e->e.stamp = to->stamp;
}

void catalog_store_version(struct kap_catalog *c, struct entry *e, uint64_t stamp, struct kap_str origin)
{
    e->e.stamp = stamp;
    set_str(&e->e.origin, origin);
    entry_store(c, e);
}

void catalog_discard(struct kap_catalog *c, struct kap_str member, struct entry *e, uint64_t watermark)
{
    c->io.notice(c->io.ctx, &(struct kap_catalog_notice){ KAP_CATALOG_DISCARDED, member, "deleted meanwhile", &e->e });
    entry_set(c, e, &(struct kap_catalog_entry){ .deleted = true, .stamp = watermark, .origin = member });
    c->io.changed(c->io.ctx, &e->e, false);
    entry_forget(c, e);
}

/* --- Creation and loading --- */

struct kap_catalog *kap_catalog_new(const struct kap_catalog_config *config, const struct kap_catalog_io *io)
{
    struct kap_catalog *c = KAP_NEW(struct kap_catalog);
    c->self = kap_strndup(config->self.p, config->self.n);
    c->config = *config;
    c->config.self = kap_str(c->self);
    if (!c->config.full_sync_ns)
        c->config.full_sync_ns = 5 * KAP_MINUTE;
    c->io = *io;
    for (int k = 0; k < KAP_CATALOG_KINDS; k++)
        c->kinds[k] = kap_map_new();
    c->full_sync_at_ns = catalog_now(c) + c->config.full_sync_ns;
    c->round_at_ns = catalog_now(c) + ROUND_NS;
    return c;
}

void kap_catalog_free(struct kap_catalog *c)
{
    if (!c)
        return;
    for (int k = 0; k < KAP_CATALOG_KINDS; k++) {
        size_t i = 0;
        void *e;
        while (kap_map_next(c->kinds[k], &i, NULL, &e))
            entry_free(c, e);
        kap_map_free(c->kinds[k]);
    }
    for (size_t i = 0; i < c->npeers; i++) {
        kap_free(c->peers[i]->id);
        kap_free(c->peers[i]);
    }
    kap_free(c->peers);
    for (size_t i = 0; i < c->nstores; i++)
        undo_record_free(c->stores[i].undo);
    kap_free(c->stores);
    kap_free(c->self);
    kap_free(c);
}

void kap_catalog_load(struct kap_catalog *c, const struct kap_catalog_entry *from)
{
    if (from->kind >= KAP_CATALOG_KINDS ||
        (from->deleted && from->stamp <= c->watermark && from->kind != KAP_CATALOG_MEMBER))
        return;
    struct entry *e = catalog_find(c, from->kind, from->id);
    if (!e)
        e = entry_new(c, from->kind, from->id);
    entry_set(c, e, from);
    set_durable_hash(c, e, hash_version(&e->e));
    e->durable_seq = count_durable_change(c);
    if (from->stamp > c->hlc.last)
        c->hlc.last = from->stamp;
}

/* Loaded tombstones at or below the watermark are dropped, as they were collected before the restart. They exist if a
 * crash came between storing the watermark and removing them from the store. */
void kap_catalog_load_watermark(struct kap_catalog *c, uint64_t watermark)
{
    c->watermark = watermark;
    c->is_new = watermark == 0; /* The member has not yet agreed with another one, or learned a watermark. */
    c->hlc.last = KAP_MAX(c->hlc.last, watermark); /* New changes must be later than all collected tombstones. */
    for (int k = 0; k < KAP_CATALOG_KINDS; k++) {
        if (k == KAP_CATALOG_MEMBER)
            continue; /* The tombstones of members are never collected. */
        size_t i = 0;
        void *p;
        while (kap_map_next(c->kinds[k], &i, NULL, &p)) {
            struct entry *e = p;
            if (!e->e.deleted || e->e.stamp > watermark)
                continue;
            kap_map_del(c->kinds[k], e->e.id);
            entry_free(c, e);
        }
    }
}

/* --- Changes --- */

void catalog_report(struct kap_catalog *c, enum kap_catalog_notice_kind kind, struct kap_str member, const char *text)
{
    const struct kap_catalog_notice n = { .kind = kind, .member = member, .text = text };
    c->io.notice(c->io.ctx, &n);
}

/* Checks that an entry has a valid kind and ID, and is within the catalog's limits. */
static enum kap_status check_entry(const struct kap_catalog *c, unsigned kind, struct kap_str id, struct kap_str blob,
                                   struct kap_error *err)
{
    if (kind >= KAP_CATALOG_KINDS)
        return kap_fail(err, KAP_EINVAL, "unknown kind %u of definition", kind);
    if (id.n == 0 || id.n > KAP_CATALOG_ID_BYTES)
        return kap_fail(err, KAP_EINVAL, "the ID of a %s must have 1 to %d bytes", kap_catalog_kind_name(kind),
                        KAP_CATALOG_ID_BYTES);
    if (blob.n > KAP_CATALOG_BLOB_BYTES)
        return kap_fail(err, KAP_ELIMIT, "%s '%.*s' has %zu bytes, the limit is %d", kap_catalog_kind_name(kind),
                        KAP_STR_ARG(id), blob.n, KAP_CATALOG_BLOB_BYTES);
    /* People must still be able to acknowledge alerts and to replace members. Both kinds have limits of their own. */
    const bool is_exempt = kind == KAP_CATALOG_SILENCE || kind == KAP_CATALOG_MEMBER;
    if (c->stats.entries >= (size_t)KAP_CATALOG_ENTRIES * (is_exempt ? 2 : 1) && !catalog_find(c, kind, id))
        return kap_fail(err, KAP_ELIMIT, "the catalog holds %d entries, which is its limit", KAP_CATALOG_ENTRIES);
    return KAP_OK;
}

/* Makes a local change: applies the version `to`, begins to store it and reports it. Without a stamp it gets the
 * current time. */
static void change_locally(struct kap_catalog *c, struct kap_catalog_entry *to, uint64_t token)
{
    if (to->stamp == 0)
        to->stamp = kap_hlc_now(&c->hlc, catalog_median_wall(c));
    struct entry *e = catalog_find(c, to->kind, to->id);
    struct undo_record *undo = token ? undo_record_new(e) : NULL;
    if (!e)
        e = entry_new(c, to->kind, to->id);
    entry_set(c, e, to);
    e->needs_push = true;
    store_change(c, e, token, undo);
    c->io.changed(c->io.ctx, &e->e, true);
}

enum kap_status kap_catalog_put(struct kap_catalog *c, enum kap_catalog_kind kind, struct kap_str id,
                                struct kap_str blob, uint64_t token, struct kap_error *err)
{
    KAP_TRY(check_entry(c, kind, id, blob, err));
    struct kap_catalog_entry to = { .kind = kind, .id = id, .blob = blob, .origin = c->config.self };
    const struct entry *e = catalog_find(c, kind, id);
    if (e && kap_str_has_prefix(e->e.origin, KAP_STR("<")) && c->config.is_removing &&
        c->config.is_removing(c->io.ctx, kind))
        to.origin = e->e.origin;
    change_locally(c, &to, token);
    return KAP_OK;
}

enum kap_status kap_catalog_put_provisional(struct kap_catalog *c, enum kap_catalog_kind kind, struct kap_str id,
                                            struct kap_str blob, uint64_t token, struct kap_error *err)
{
    KAP_TRY(check_entry(c, kind, id, blob, err));
    KAP_AUTO_FREE char *origin = kap_asprintf("%s?", c->self);
    struct kap_catalog_entry to = { .kind = kind, .id = id, .blob = blob, .origin = kap_str(origin) };
    change_locally(c, &to, token);
    return KAP_OK;
}

bool kap_catalog_is_provisional(const struct kap_catalog_entry *e)
{
    return kap_str_has_suffix(e->origin, KAP_STR("?"));
}

enum kap_status kap_catalog_drop(struct kap_catalog *c, enum kap_catalog_kind kind, struct kap_str id, uint64_t token,
                                 struct kap_error *err)
{
    struct entry *e = catalog_find(c, kind, id);
    if (!e || (e->e.deleted && e->e.blob.n == 0)) {
        if (token)
            c->io.done(c->io.ctx, token, KAP_OK);
        return KAP_OK;
    }
    if (c->config.faults.no_tombstones) {
        entry_forget(c, e);
        if (token)
            c->io.done(c->io.ctx, token, KAP_OK);
        return KAP_OK;
    }
    struct kap_catalog_entry to = { .kind = kind, .id = id, .deleted = true, .origin = c->config.self };
    change_locally(c, &to, token);
    return KAP_OK;
}

void kap_catalog_suspend_member(struct kap_catalog *c, struct kap_str id)
{
    const struct kap_catalog_entry *listed = kap_catalog_get(c, KAP_CATALOG_MEMBER, id);
    assert(listed);
    struct kap_catalog_entry to = {
        .kind = KAP_CATALOG_MEMBER, .id = id, .blob = listed->blob, .deleted = true, .origin = c->config.self
    };
    change_locally(c, &to, 0);
}

void kap_catalog_resume_member(struct kap_catalog *c, struct kap_str id, struct kap_str blob)
{
    const struct kap_catalog_entry *tombstone = kap_catalog_get_tombstone(c, KAP_CATALOG_MEMBER, id);
    assert(tombstone && tombstone->blob.n);
    struct kap_catalog_entry to = {
        .kind = KAP_CATALOG_MEMBER, .id = id, .blob = blob, .stamp = tombstone->stamp + 1, .origin = c->config.self
    };
    c->hlc.last = KAP_MAX(c->hlc.last, to.stamp);
    change_locally(c, &to, 0);
}

static void report_conflict(struct kap_catalog *c, struct kap_str member, const struct kap_catalog_entry *loser,
                            const struct kap_catalog_entry *winner)
{
    const struct kap_catalog_notice n = { .kind = KAP_CATALOG_CONFLICT,
                                          .member = member,
                                          .loser = loser,
                                          .winner = winner,
                                          .text = "replaced by the cluster's" };
    c->io.notice(c->io.ctx, &n);
}

/* Returns true if `e` is not a member's entry, and this member has collected the tombstones up to its stamp. */
static bool is_under_watermark(const struct kap_catalog *c, const struct kap_catalog_entry *e)
{
    return e->stamp <= c->watermark && e->kind != KAP_CATALOG_MEMBER;
}

/* Returns true if our foreign version of an entry must win against the version of the cluster to which we were
 * added. */
static bool should_keep_own(const struct kap_catalog *c, const struct kap_catalog_entry *mine,
                            const struct kap_catalog_entry *theirs)
{
    return (c->prefers_own && kap_catalog_is_provisional(theirs)) ||
           (c->config.should_keep_own && c->config.should_keep_own(c->io.ctx, mine, theirs));
}

/* Returns true if replacing `mine` by `theirs` is a conflict: this member had its version before it was added, and the
 * author of the other version has not seen it. */
static bool is_contested(const struct kap_catalog *c, const struct kap_catalog_entry *mine,
                         const struct kap_catalog_entry *theirs)
{
    return mine->is_foreign || (!c->is_new && theirs->stamp == FOREIGN_STAMP && mine->stamp == FOREIGN_STAMP &&
                                kap_str_eq(mine->origin, c->config.self) && mine->kind != KAP_CATALOG_MEMBER &&
                                mine->kind != KAP_CATALOG_KEYRING);
}

void catalog_apply(struct kap_catalog *c, struct kap_str member, const struct kap_catalog_entry *from,
                   uint64_t watermark)
{
    if (check_entry(c, from->kind, from->id, from->blob, NULL) != KAP_OK) {
        catalog_report(c, KAP_CATALOG_FULL, member, "an entry is over a limit");
        return;
    }
    if (!kap_hlc_observe(&c->hlc, from->stamp, kap_clock_wall(c->config.clock))) {
        c->stats.refused++;
        catalog_report(c, KAP_CATALOG_CLOCK_AHEAD, member, "its stamp is more than a century ahead of our clock");
        return;
    }
    struct entry *e = catalog_find(c, from->kind, from->id);
    if (e && !catalog_is_newer(from->stamp, from->origin, e->e.stamp, e->e.origin))
        return;
    /* A delayed message may contain an entry that was deleted since, and whose tombstone is collected. If the entry
     * still exists, the peer sends it again when it knows the watermark. */
    const bool is_unknown = !e || e->e.stamp <= FOREIGN_STAMP;
    if (is_unknown && is_under_watermark(c, from) && (from->deleted || watermark < c->watermark))
        return;
    if (e && c->is_new && e->e.is_foreign && !e->e.deleted && should_keep_own(c, &e->e, from)) {
        if (!from->deleted)
            report_conflict(c, member, from, &e->e);
        e->e.stamp = kap_hlc_now(&c->hlc, catalog_median_wall(c));
        e->needs_push = true;
        entry_store(c, e);
        return;
    }
    struct kap_catalog_entry restamped = *from;
    /* A clock that is far behind has stamped this deletion at or below the watermark. No member would keep such a
     * tombstone, so it gets a new stamp. */
    if (from->deleted && is_under_watermark(c, from)) {
        restamped.stamp = kap_hlc_now(&c->hlc, catalog_median_wall(c));
        restamped.origin = c->config.self;
        from = &restamped;
    }
    if (e && is_contested(c, &e->e, from) && !e->e.deleted && (from->deleted || !kap_str_eq(e->e.blob, from->blob)))
        report_conflict(c, member, &e->e, from);
    const bool has_changed = !e || e->e.deleted != from->deleted || !kap_str_eq(e->e.blob, from->blob);
    const bool was_live = e && !e->e.deleted;
    if (!e)
        e = entry_new(c, from->kind, from->id);
    entry_set(c, e, from);
    e->needs_push = from == &restamped;
    entry_store(c, e);
    if (has_changed && (was_live || !from->deleted))
        c->io.changed(c->io.ctx, &e->e, false);
}

/* --- Results of stores --- */

/* Reverts a local change that the store has refused. The entry may return to an older stamp, because only durable
 * versions are sent, so no other member has seen the change. If a remote version was ignored meanwhile as older than
 * the change, the next comparison of digests finds it. */
static void undo_change(struct kap_catalog *c, struct entry *e, const struct undo_record *was)
{
    entry_set(c, e, &was->e);
    e->token = 0;
    e->is_unstored = false;
    e->needs_push = was->needed_push;
    const bool is_gone = !was->existed || (e->e.deleted && is_under_watermark(c, &e->e));
    if (!is_gone && was->was_unstored)
        entry_store(c, e);
    c->io.changed(c->io.ctx, &e->e, true);
    if (is_gone)
        entry_forget(c, e);
}

/* Moves the undo record of a refused change to the next pending store of the same entry. If that is refused too, the
 * entry returns to its state before both changes. `from` is the index of the first pending store after the refused
 * one. */
static void pass_on_undo_record(struct kap_catalog *c, struct pending_store *refused, size_t from)
{
    while (from < c->nstores && c->stores[from].entry != refused->entry)
        from++;
    if (from == c->nstores || !c->stores[from].undo)
        return;
    undo_record_free(c->stores[from].undo);
    c->stores[from].undo = KAP_STEAL(refused->undo);
}

/* Returns true if a change of this entry stays in effect although it cannot be stored. People must be able to
 * acknowledge and silence alerts on a full disk. Such a change is sent to the other members after each failed store.
 * Digests do not contain it, so it cannot cause a tombstone to be collected. */
static bool survives_failed_store(const struct entry *e)
{
    return e->e.kind == KAP_CATALOG_SILENCE;
}

void kap_catalog_store_done(struct kap_catalog *c, uint64_t token, bool ok)
{
    size_t i = 0;
    while (i < c->nstores && c->stores[i].token != token)
        i++;
    if (i == c->nstores)
        return;
    struct pending_store s = c->stores[i];
    memmove(&c->stores[i], &c->stores[i + 1], (c->nstores - i - 1) * sizeof s);
    c->nstores--;
    c->failed_stores -= s.is_retry;
    /* False if a later version of the entry is being stored. */
    const bool is_latest = s.entry && s.entry->token == token;
    const bool survives_failure = s.entry && survives_failed_store(s.entry);
    if (is_latest && ok) {
        mark_durable(c, s.entry);
    } else if (is_latest && s.undo && !survives_failure) {
        undo_change(c, s.entry, s.undo);
    } else if (is_latest) {
        s.entry->retry_store_at_ns = catalog_now(c) + RETRY_NS;
        c->failed_stores++;
        if (survives_failure && s.entry->needs_push)
            catalog_push(c, s.entry);
        catalog_report(c, KAP_CATALOG_STORE_FAILED, c->config.self, "a definition could not be stored");
    } else if (!ok && s.entry && s.undo) {
        pass_on_undo_record(c, &s, i);
    }
    undo_record_free(s.undo);
    if (s.user_token)
        c->io.done(c->io.ctx, s.user_token, ok || survives_failure ? KAP_OK : KAP_EIO);
    if (catalog_is_durable(c))
        catalog_send_due_digests(c);
}

void kap_catalog_abandon_stores(struct kap_catalog *c)
{
    for (size_t left = c->nstores; left > 0 && c->nstores > 0; left--) {
        if (c->stores[0].undo)
            c->stores[0].undo->was_unstored = true;
        kap_catalog_store_done(c, c->stores[0].token, false);
    }
}

/* Returns the time of the earliest retry of a failed store, or INT64_MAX. */
static int64_t find_next_retry(const struct kap_catalog *c)
{
    int64_t at = INT64_MAX;
    for (int k = 0; k < KAP_CATALOG_KINDS; k++) {
        size_t i = 0;
        void *p;
        while (kap_map_next(c->kinds[k], &i, NULL, &p))
            at = KAP_MIN(at, ((struct entry *)p)->retry_store_at_ns);
    }
    return at;
}

static void retry_failed_stores(struct kap_catalog *c, int64_t now)
{
    for (int k = 0; k < KAP_CATALOG_KINDS; k++) {
        size_t i = 0;
        void *p;
        while (kap_map_next(c->kinds[k], &i, NULL, &p)) {
            struct entry *e = p;
            if (e->retry_store_at_ns <= now)
                entry_store(c, e);
        }
    }
}

void kap_catalog_tick(struct kap_catalog *c)
{
    const int64_t now = catalog_now(c);
    if (c->failed_stores)
        retry_failed_stores(c, now);
    catalog_sync_tick(c, now);
}

/* --- Tombstones and the watermark --- */

void catalog_raise_watermark(struct kap_catalog *c, uint64_t watermark)
{
    if (watermark <= c->watermark)
        return;
    c->watermark = watermark;
    c->io.set_watermark(c->io.ctx, watermark);
    for (int k = 0; k < KAP_CATALOG_KINDS; k++) {
        if (k == KAP_CATALOG_MEMBER)
            continue;
        size_t i = 0;
        void *p;
        while (kap_map_next(c->kinds[k], &i, NULL, &p)) {
            struct entry *e = p;
            if (!e->e.deleted || e->e.stamp > watermark)
                continue;
            c->stats.collected++;
            entry_forget(c, e);
        }
    }
}

/* Moves the changes that this member made between its addition and its first contact to just above the cluster's
 * watermark. Otherwise the others would ignore them if its clock was far behind. The new stamp is still below the
 * others' later changes, which may have been made with knowledge of ours. */
static void restamp_own_changes(struct kap_catalog *c, uint64_t watermark)
{
    c->hlc.last = KAP_MAX(c->hlc.last, watermark + 1);
    for (int k = 0; k < KAP_CATALOG_KINDS; k++) {
        size_t i = 0;
        void *p;
        if (k == KAP_CATALOG_MEMBER || k == KAP_CATALOG_KEYRING)
            continue; /* Members and gossip keys keep their stamps. */
        while (kap_map_next(c->kinds[k], &i, NULL, &p)) {
            struct entry *e = p;
            if (e->e.stamp <= FOREIGN_STAMP || e->e.stamp > watermark || !kap_str_eq(e->e.origin, c->config.self))
                continue;
            e->e.stamp = watermark + 1;
            e->needs_push = true;
            entry_store(c, e);
        }
    }
}

/* The agreement is stored as a watermark below all stamps, so that the member is not new after a restart. The others
 * know its changes from here on, so these keep their stamps. */
void catalog_note_agreement(struct kap_catalog *c)
{
    if (c->is_new)
        catalog_raise_watermark(c, NOTHING_COLLECTED);
    c->is_new = c->lacks_entries = false;
}

bool catalog_adopt_watermark(struct kap_catalog *c, uint64_t watermark)
{
    if (watermark <= KAP_MAX(c->watermark, NOTHING_COLLECTED) ||
        !kap_hlc_observe(&c->hlc, watermark, kap_clock_wall(c->config.clock)))
        return false;
    if (!c->is_new && catalog_has_missed_deletions(c, watermark)) {
        c->missed_watermark = KAP_MAX(c->missed_watermark, watermark);
        return false;
    }
    if (c->is_new)
        restamp_own_changes(c, watermark);
    catalog_raise_watermark(c, watermark);
    return true;
}

/* Returns the stamp up to which tombstones may be collected, because every listed member has all of them durably. */
static uint64_t find_collectable_stamp(const struct kap_catalog *c)
{
    uint64_t seen = c->durable_seq;
    for (size_t i = 0; i < c->npeers; i++)
        if (c->peers[i]->is_listed)
            seen = KAP_MIN(seen, c->peers[i]->agreed_seq);
    uint64_t acknowledged = 0, first_unacknowledged = UINT64_MAX;
    for (int k = 0; k < KAP_CATALOG_KINDS; k++) {
        size_t i = 0;
        void *p;
        if (k == KAP_CATALOG_MEMBER)
            continue;
        while (kap_map_next(c->kinds[k], &i, NULL, &p)) {
            const struct entry *e = p;
            if (!e->e.deleted)
                continue;
            if (!e->is_unstored && e->durable_seq <= seen)
                acknowledged = KAP_MAX(acknowledged, e->e.stamp);
            else
                first_unacknowledged = KAP_MIN(first_unacknowledged, e->e.stamp);
        }
    }
    /* These tombstones return if the store refuses the change that replaced them. */
    for (size_t i = 0; i < c->nstores; i++) {
        const struct undo_record *was = c->stores[i].undo;
        if (was && was->existed && was->e.deleted)
            first_unacknowledged = KAP_MIN(first_unacknowledged, was->e.stamp);
    }
    return KAP_MIN(acknowledged, first_unacknowledged - 1);
}

/* The catalog's own member entries are checked besides the peers, because at a start they are loaded before
 * kap_catalog_set_members() is called. */
bool catalog_must_collect_alone(const struct kap_catalog *c)
{
    size_t i = 0, member_tombstones = 0;
    void *p;
    if (c->stats.tombstones == 0)
        return false;
    for (size_t k = 0; k < c->npeers; k++)
        if (c->peers[k]->is_listed)
            return false;
    while (kap_map_next(c->kinds[KAP_CATALOG_MEMBER], &i, NULL, &p)) {
        const struct entry *e = p;
        if (!e->e.deleted && !kap_str_eq(e->e.id, c->config.self))
            return false;
        member_tombstones += e->e.deleted;
    }
    return c->stats.tombstones > member_tombstones;
}

void catalog_collect_tombstones(struct kap_catalog *c)
{
    if (c->stats.tombstones)
        catalog_raise_watermark(c, find_collectable_stamp(c));
}

/* --- Addition to a cluster, and removal from it --- */

void kap_catalog_rebase(struct kap_catalog *c, struct kap_str cluster)
{
    KAP_AUTO_FREE char *inherited = kap_asprintf("<%.*s>", KAP_STR_ARG(cluster));
    for (int k = 0; k < KAP_CATALOG_KINDS; k++) {
        size_t i = 0;
        void *p;
        while (kap_map_next(c->kinds[k], &i, NULL, &p)) {
            struct entry *e = p;
            const bool is_provisional = kap_catalog_is_provisional(&e->e);
            if (is_provisional && k == KAP_CATALOG_USER && c->is_new) {
                entry_set(c, e, &(struct kap_catalog_entry){ .deleted = true, .origin = c->config.self });
                c->io.changed(c->io.ctx, &e->e, false);
            }
            if (e->e.deleted || k == KAP_CATALOG_MEMBER || k == KAP_CATALOG_KEYRING) {
                entry_forget(c, e);
                continue;
            }
            const bool is_inherited = kap_str_has_prefix(e->e.origin, kap_str(inherited));
            e->e.is_foreign = !is_provisional && !is_inherited;
            e->needs_push &= !is_inherited;
            catalog_store_version(c, e, is_inherited ? INHERITED_STAMP : FOREIGN_STAMP,
                                  is_inherited ? e->e.origin : c->config.self);
        }
    }
    c->is_new = true;
    c->prefers_own = false;
    c->watermark = c->missed_watermark = 0;
    c->io.set_watermark(c->io.ctx, 0);
    for (size_t i = 0; i < c->npeers; i++)
        c->peers[i]->agreed_seq = 0;
}

void kap_catalog_prefer_own(struct kap_catalog *c)
{
    c->prefers_own = true;
}

void kap_catalog_seed(struct kap_catalog *c, enum kap_catalog_kind kind, struct kap_str id, struct kap_str blob)
{
    if (catalog_find(c, kind, id) || check_entry(c, kind, id, blob, NULL) != KAP_OK)
        return;
    const struct kap_catalog_entry to = {
        .kind = kind, .id = id, .blob = blob, .stamp = FOREIGN_STAMP, .origin = c->config.self
    };
    struct entry *e = entry_new(c, kind, id);
    entry_set(c, e, &to);
    entry_store(c, e);
    c->io.changed(c->io.ctx, &e->e, false);
}

/* Sets the origin of an entry to "<CLUSTER-ID>", by which kap_catalog_rebase() recognizes it if this member is added to
 * that cluster again. */
static void mark_inherited(struct kap_catalog *c, struct entry *e, struct kap_str cluster)
{
    KAP_AUTO_FREE char *origin = kap_asprintf("<%.*s>%s", KAP_STR_ARG(cluster),
                                              kap_catalog_is_provisional(&e->e) ? "?" : "");
    catalog_store_version(c, e, KAP_MAX(e->e.stamp, (uint64_t)FOREIGN_STAMP), kap_str(origin));
}

void kap_catalog_inherit_restored(struct kap_catalog *c, struct kap_str member, struct kap_str cluster)
{
    for (int k = 0; k < KAP_CATALOG_KINDS; k++) {
        size_t i = 0;
        void *p;
        while (kap_map_next(c->kinds[k], &i, NULL, &p)) {
            struct entry *e = p;
            const struct kap_str origin = e->e.origin;
            if (kap_str_has_prefix(origin, KAP_STR("<")) && memmem(origin.p, origin.n, member.p, member.n))
                mark_inherited(c, e, cluster);
        }
    }
}

void kap_catalog_detach(struct kap_catalog *c, struct kap_str cluster)
{
    c->missed_watermark = 0;
    for (int k = 0; k < KAP_CATALOG_KINDS; k++) {
        size_t i = 0;
        void *p;
        while (kap_map_next(c->kinds[k], &i, NULL, &p)) {
            struct entry *e = p;
            if (e->e.deleted || k == KAP_CATALOG_KEYRING ||
                (k == KAP_CATALOG_MEMBER && !kap_str_eq(e->e.id, c->config.self)))
                entry_forget(c, e);
            else if (k != KAP_CATALOG_MEMBER && !e->e.is_foreign)
                mark_inherited(c, e, cluster);
        }
    }
    kap_catalog_set_members(c, NULL, 0);
}

/* --- Queries --- */

const struct kap_catalog_entry *kap_catalog_get(struct kap_catalog *c, enum kap_catalog_kind kind, struct kap_str id)
{
    const struct entry *e = catalog_find(c, kind, id);
    return e && !e->e.deleted ? &e->e : NULL;
}

const struct kap_catalog_entry *kap_catalog_get_tombstone(struct kap_catalog *c, enum kap_catalog_kind kind,
                                                          struct kap_str id)
{
    const struct entry *e = catalog_find(c, kind, id);
    return e && e->e.deleted ? &e->e : NULL;
}

bool kap_catalog_has_tombstone(struct kap_catalog *c, enum kap_catalog_kind kind, struct kap_str id)
{
    return kap_catalog_get_tombstone(c, kind, id) != NULL;
}

static int compare_ids(const void *a, const void *b)
{
    const struct entry *const *x = a, *const *y = b;
    return kap_str_cmp((*x)->e.id, (*y)->e.id);
}

/* Calls `fn` for either the tombstones or the other entries of a kind, in the order of their IDs. */
static void visit_sorted(struct kap_catalog *c, enum kap_catalog_kind kind, bool wants_tombstones,
                         bool (*fn)(void *ctx, const struct kap_catalog_entry *e), void *ctx)
{
    const size_t most = kap_map_len(c->kinds[kind]);
    struct entry **sorted = KAP_ARRAY(struct entry *, most + 1);
    size_t n = 0, i = 0;
    void *p;
    while (kap_map_next(c->kinds[kind], &i, NULL, &p))
        if (((struct entry *)p)->e.deleted == wants_tombstones)
            sorted[n++] = p;
    qsort(sorted, n, sizeof(struct entry *), compare_ids);
    for (i = 0; i < n && fn(ctx, &sorted[i]->e); i++)
        ;
    kap_free(sorted);
}

void kap_catalog_each(struct kap_catalog *c, enum kap_catalog_kind kind,
                      bool (*fn)(void *ctx, const struct kap_catalog_entry *e), void *ctx)
{
    visit_sorted(c, kind, false, fn, ctx);
}

void kap_catalog_each_tombstone(struct kap_catalog *c, enum kap_catalog_kind kind,
                                bool (*fn)(void *ctx, const struct kap_catalog_entry *e), void *ctx)
{
    visit_sorted(c, kind, true, fn, ctx);
}

int64_t kap_catalog_deadline(const struct kap_catalog *c)
{
    int64_t at = c->failed_stores ? find_next_retry(c) : INT64_MAX;
    bool any = false;
    if (catalog_must_collect_alone(c))
        return KAP_MIN(at, c->round_at_ns);
    for (size_t i = 0; i < c->npeers; i++) {
        const struct peer *p = c->peers[i];
        if (!p->is_listed || !p->is_linked)
            continue;
        any = true;
        at = KAP_MIN(at, c->clock_check_at_ns);
        if (p->needs_compare)
            at = KAP_MIN(at, p->compare_at_ns);
    }
    return any ? KAP_MIN(at, KAP_MIN(c->full_sync_at_ns, c->round_at_ns)) : at;
}

bool kap_catalog_is_new(const struct kap_catalog *c)
{
    return c->is_new;
}

bool kap_catalog_has_agreed_peer(const struct kap_catalog *c)
{
    for (size_t i = 0; i < c->npeers; i++)
        if (c->peers[i]->is_listed && c->peers[i]->is_linked && c->peers[i]->agreed_seq)
            return true;
    return false;
}

struct kap_catalog_stats kap_catalog_stats(const struct kap_catalog *c)
{
    struct kap_catalog_stats s = c->stats;
    s.entries -= s.tombstones;
    s.unstored = s.failed_stores = c->failed_stores;
    for (size_t i = 0; i < c->nstores; i++)
        s.unstored += !c->stores[i].is_retry;
    s.digest = c->digest;
    for (size_t i = 0; i < c->npeers; i++)
        s.peers_behind += c->peers[i]->is_listed && c->peers[i]->needs_compare;
    return s;
}

static const struct peer *find_peer(const struct kap_catalog *c, struct kap_str member)
{
    for (size_t i = 0; i < c->npeers; i++)
        if (kap_str_is(member, c->peers[i]->id))
            return c->peers[i];
    return NULL;
}

bool kap_catalog_is_durable_at(const struct kap_catalog *c, enum kap_catalog_kind kind, struct kap_str id,
                               struct kap_str member)
{
    const struct entry *e = catalog_find(c, kind, id);
    const struct peer *p = find_peer(c, member);
    return e && p && !e->is_unstored && e->durable_seq <= p->agreed_seq;
}

uint64_t kap_catalog_lag(const struct kap_catalog *c, struct kap_str member)
{
    const struct peer *p = find_peer(c, member);
    return p && p->is_listed && p->agreed_seq < c->durable_seq ? c->durable_seq - p->agreed_seq : 0;
}

int64_t kap_catalog_lag_ns(const struct kap_catalog *c, struct kap_str member)
{
    return kap_catalog_lag(c, member) ? catalog_now(c) - find_peer(c, member)->lags_since_ns : 0;
}
