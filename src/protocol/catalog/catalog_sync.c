/* How catalogs find out what they lack: digest, buckets, versions, entries. */
#include "protocol/catalog/catalog_impl.h"

#include "net/rpc/rpc.pb-c.h"
#include "net/rpc/wire.h"
#include <stdlib.h>

/* ---- peers ---- */

static struct peer *peer_find(const struct kap_catalog *c, struct kap_str id)
{
    for (size_t i = 0; i < c->npeers; i++)
        if (kap_str_is(id, c->peers[i]->id))
            return c->peers[i];
    return NULL;
}

static struct peer *peer_get(struct kap_catalog *c, struct kap_str id)
{
    struct peer *p = peer_find(c, id);
    if (p)
        return p;
    p = KAP_NEW(struct peer);
    p->id = kap_strndup(id.p, id.n);
    p->sync_at = INT64_MAX;
    p->pause_ns = RETRY_NS;
    p->lags_at = catalog_now(c);
    KAP_GROW(c->peers, c->peers_cap, c->npeers + 1);
    c->peers[c->npeers++] = p;
    return p;
}

static void peer_compare_at(struct peer *p, int64_t at)
{
    p->sync_at = p->behind ? KAP_MIN(p->sync_at, at) : at;
    p->behind = true;
}

void kap_catalog_members(struct kap_catalog *c, const struct kap_str *ids, size_t n)
{
    for (size_t i = 0; i < c->npeers; i++) {
        if (!c->peers[i]->listed)
            c->peers[i]->lags_at = catalog_now(c);
        c->peers[i]->listed = false;
    }
    for (size_t i = 0; i < n; i++) {
        if (kap_str_eq(ids[i], c->config.self))
            continue;
        struct peer *p = peer_get(c, ids[i]);
        p->listed = true;
    }
    size_t kept = 0;
    for (size_t i = 0; i < c->npeers; i++) {
        struct peer *p = c->peers[i];
        if (p->listed || p->linked) {
            if (!p->listed)
                p->equal_seq = 0;
            c->peers[kept++] = p;
            continue;
        }
        kap_free(p->id);
        kap_free(p);
    }
    c->npeers = kept;
    for (size_t i = 0; i < c->npeers; i++)
        if (c->peers[i]->listed && c->peers[i]->linked && !c->peers[i]->equal_seq)
            peer_compare_at(c->peers[i], catalog_now(c));
}

void kap_catalog_link(struct kap_catalog *c, struct kap_str member, bool up)
{
    if (kap_str_eq(member, c->config.self))
        return;
    struct peer *p = peer_get(c, member);
    p->linked = up;
    p->has_lead &= up;
    p->pause_ns = RETRY_NS;
    p->lags_at = catalog_now(c);
    if (up)
        peer_compare_at(p, catalog_now(c));
}

/* ---- clocks ---- */

#define NO_MATTER_NS (2 * KAP_S) /* a message may be under way that long */
#define CLOCK_CHECK_NS KAP_S

static int by_time(const void *a, const void *b)
{
    const int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

static int64_t read_own_lead(const struct kap_catalog *c)
{
    return kap_clock_wall(c->config.clock) - catalog_now(c);
}

/* When our clock is set, that of a member without a link is assumed to be set with it. */
static int64_t find_lead(const struct kap_catalog *c, const struct peer *p)
{
    return p->has_lead ? p->lead_ns : p->ahead_ns + read_own_lead(c);
}

static struct kap_median_bounds find_bounds(const struct kap_catalog *c, bool only_linked)
{
    KAP_AUTO_FREE int64_t *v = KAP_ARRAY(int64_t, c->npeers + 1);
    size_t n = 0;
    for (size_t i = 0; i < c->npeers; i++)
        if (c->peers[i]->listed && (only_linked ? c->peers[i]->has_lead : c->peers[i]->has_clock))
            v[n++] = find_lead(c, c->peers[i]);
    qsort(v, n, sizeof *v, by_time);
    return (struct kap_median_bounds){ n > 1, n > 0, n > 1 ? v[n / 2 - 1] : 0, v[n / 2] };
}

struct kap_median_bounds kap_catalog_get_median_bounds(const struct kap_catalog *c)
{
    return find_bounds(c, true);
}

int64_t kap_median_find_offset(struct kap_median_bounds bounds, int64_t own_ns)
{
    if (bounds.has_low && own_ns < bounds.low_ns)
        return bounds.low_ns - own_ns;
    return bounds.has_high && own_ns > bounds.high_ns ? bounds.high_ns - own_ns : 0;
}

/* The middle one of all clocks that are known, as an offset to ours. */
static int64_t middle_clock(const struct kap_catalog *c)
{
    const int64_t middle = kap_median_find_offset(find_bounds(c, false), read_own_lead(c));
    return middle > -NO_MATTER_NS && middle < NO_MATTER_NS ? 0 : middle;
}

int64_t catalog_wall(const struct kap_catalog *c)
{
    return kap_clock_wall(c->config.clock) + middle_clock(c);
}

int64_t kap_catalog_clock_ahead(const struct kap_catalog *c, struct kap_str member)
{
    const struct peer *p = kap_str_eq(member, c->config.self) ? NULL : peer_find(c, member);
    const int64_t ahead = p ? find_lead(c, p) - read_own_lead(c) : 0;
    return p && !p->has_clock ? 0 : ahead - middle_clock(c);
}

/* ---- sending ---- */

static void send_message(struct kap_catalog *c, const struct peer *p, Kap__Rpc__CatalogMessage *m)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    m->digest = c->failed_stores ? ~c->root : c->root; /* differs from all others: an entry is missing */
    m->watermark = c->watermark;
    m->is_partial = catalog_is_partial(c);
    m->is_storing = !catalog_is_durable(c);
    m->wall_ns = kap_clock_wall(c->config.clock);
    kap_rpc_pack(&b, &m->base);
    c->io.send(c->io.ctx, kap_str(p->id), kap_buf_str(&b));
}

static void send_digest(struct kap_catalog *c, struct peer *p, bool answer)
{
    Kap__Rpc__CatalogMessage m = KAP__RPC__CATALOG_MESSAGE__INIT;
    m.answer = answer;
    p->digest_due = false;
    send_message(c, p, &m);
}

static Kap__Rpc__CatalogEntry entry_message(const struct kap_catalog_entry *e, bool with_blob)
{
    Kap__Rpc__CatalogEntry m = KAP__RPC__CATALOG_ENTRY__INIT;
    m.kind = (uint32_t)e->kind;
    m.id = kap_pb(e->id);
    if (with_blob)
        m.blob = kap_pb(e->blob);
    m.deleted = e->deleted;
    m.stamp = e->stamp;
    m.origin = kap_pb(e->origin);
    return m;
}

/* A list of entries under way, sent whenever it is large enough. */
struct batch {
    struct kap_catalog *c;
    const struct peer *to;
    enum { BATCH_ENTRIES, BATCH_WANTED } what;
    Kap__Rpc__CatalogEntry *items;
    Kap__Rpc__CatalogEntry **refs;
    size_t n, cap, refs_cap, bytes;
    ProtobufCBinaryData *also_to;
    size_t nalso_to;
    bool is_passed_on;
};

static void batch_send(struct batch *b)
{
    if (b->n == 0)
        return;
    KAP_GROW(b->refs, b->refs_cap, b->n);
    for (size_t i = 0; i < b->n; i++)
        b->refs[i] = &b->items[i];
    Kap__Rpc__CatalogMessage m = KAP__RPC__CATALOG_MESSAGE__INIT;
    if (b->what == BATCH_ENTRIES) {
        m.n_entries = b->n;
        m.entries = b->refs;
        m.n_also_to = b->nalso_to;
        m.also_to = b->also_to;
        m.is_passed_on = b->is_passed_on;
    } else {
        m.n_wanted = b->n;
        m.wanted = b->refs;
    }
    send_message(b->c, b->to, &m);
    b->n = b->bytes = 0;
}

static void batch_add(struct batch *b, const struct kap_catalog_entry *e)
{
    KAP_GROW(b->items, b->cap, b->n + 1);
    b->items[b->n++] = entry_message(e, b->what == BATCH_ENTRIES);
    b->bytes += e->id.n + e->blob.n + 64;
    if (b->bytes >= MESSAGE_BYTES)
        batch_send(b);
}

static void batch_done(struct batch *b)
{
    batch_send(b);
    kap_free(b->items);
    kap_free(b->refs);
}

/* A connection may have broken unnoticed. So each member also passes a task on to the one before it: see pass_on(). */
void catalog_push(struct kap_catalog *c, const struct entry *e)
{
    KAP_AUTO_FREE ProtobufCBinaryData *also_to = KAP_ARRAY(ProtobufCBinaryData, c->npeers + 1);
    size_t n = 0, before = 0;
    for (size_t i = 0; i < c->npeers; i++) {
        if (c->peers[i]->listed && c->peers[i]->linked)
            before = i;
        else if (c->peers[i]->listed)
            also_to[n++] = kap_pb(kap_str(c->peers[i]->id));
    }
    for (size_t i = 0; i < c->npeers; i++) {
        struct peer *p = c->peers[i];
        if (!p->listed || !p->linked)
            continue;
        struct batch b = { .c = c, .to = p, .what = BATCH_ENTRIES, .also_to = also_to, .nalso_to = n };
        if (e->e.kind == KAP_CATALOG_TASK && before != i)
            also_to[b.nalso_to++] = kap_pb(kap_str(c->peers[before]->id));
        before = i;
        batch_add(&b, &e->e);
        batch_done(&b);
        peer_compare_at(p, catalog_now(c) + RETRY_NS);
        c->stats.pushes++;
    }
}

static void send_buckets(struct kap_catalog *c, const struct peer *p)
{
    Kap__Rpc__CatalogMessage m = KAP__RPC__CATALOG_MESSAGE__INIT;
    m.n_buckets = BUCKETS;
    m.buckets = c->buckets;
    send_message(c, p, &m);
}

static bool in_buckets(const bool *which, const struct entry *e)
{
    return which[e->bucket] && !e->unstored;
}

/* The complete contents of some buckets, without blobs; in one message. */
static void send_versions(struct kap_catalog *c, const struct peer *p, const bool *which)
{
    uint32_t listed[BUCKETS];
    size_t n_listed = 0, n = 0, cap = 0, refs_cap = 0;
    for (uint32_t i = 0; i < BUCKETS; i++)
        if (which[i])
            listed[n_listed++] = i;
    Kap__Rpc__CatalogEntry *items = NULL, **refs = NULL;
    for (int k = 0; k < KAP_CATALOG_KINDS; k++) {
        size_t i = 0;
        void *e;
        while (kap_map_next(c->kinds[k], &i, NULL, &e)) {
            if (!in_buckets(which, e) || ((struct entry *)e)->e.stamp == INHERITED_STAMP)
                continue;
            KAP_GROW(items, cap, n + 1);
            items[n++] = entry_message(&((struct entry *)e)->e, false);
        }
    }
    KAP_GROW(refs, refs_cap, n + 1);
    for (size_t i = 0; i < n; i++)
        refs[i] = &items[i];
    Kap__Rpc__CatalogMessage m = KAP__RPC__CATALOG_MESSAGE__INIT;
    m.n_listed_buckets = n_listed;
    m.listed_buckets = listed;
    m.n_versions = n;
    m.versions = refs;
    send_message(c, p, &m);
    kap_free(items);
    kap_free(refs);
}

/* ---- receiving ---- */

static struct kap_catalog_entry read_entry(const Kap__Rpc__CatalogEntry *m)
{
    return (struct kap_catalog_entry){
        .kind = m->kind < KAP_CATALOG_KINDS ? (enum kap_catalog_kind)m->kind : KAP_CATALOG_KINDS,
        .id = kap_pb_str(m->id),
        .blob = kap_pb_str(m->blob),
        .deleted = m->deleted != 0,
        .stamp = m->stamp,
        .origin = kap_pb_str(m->origin),
    };
}

static void got_buckets(struct kap_catalog *c, const struct peer *p, const Kap__Rpc__CatalogMessage *m)
{
    bool which[BUCKETS];
    size_t n = 0;
    for (size_t i = 0; i < BUCKETS; i++)
        n += which[i] = m->buckets[i] != c->buckets[i];
    if (n)
        send_versions(c, p, which);
}

/* Whatever exists is among its versions. */
static bool lists_all(const Kap__Rpc__CatalogMessage *m)
{
    return !m->is_partial && !m->is_storing;
}

static void send_what_they_lack(struct kap_catalog *c, const struct peer *p, const Kap__Rpc__CatalogMessage *m,
                                const bool *which)
{
    struct kap_map *theirs = kap_map_new();
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    for (size_t i = 0; i < m->n_versions; i++) {
        kap_buf_reset(&key);
        kap_buf_addc(&key, (char)m->versions[i]->kind);
        kap_buf_add(&key, kap_pb_str(m->versions[i]->id));
        kap_map_put(theirs, kap_buf_str(&key), m->versions[i]);
    }
    struct batch b = { .c = c, .to = p, .what = BATCH_ENTRIES };
    for (int k = 0; k < KAP_CATALOG_KINDS; k++) {
        size_t i = 0;
        void *it;
        while (kap_map_next(c->kinds[k], &i, NULL, &it)) {
            struct entry *e = it;
            if (!in_buckets(which, e))
                continue;
            kap_buf_reset(&key);
            kap_buf_addc(&key, (char)k);
            kap_buf_add(&key, e->e.id);
            const Kap__Rpc__CatalogEntry *t = kap_map_get(theirs, kap_buf_str(&key));
            if (!t && lists_all(m) && catalog_was_deleted(c, e, m->watermark))
                catalog_discard(c, kap_str(p->id), e, m->watermark);
            else if (e->e.stamp != INHERITED_STAMP &&
                     (!t || catalog_newer(e->e.stamp, e->e.origin, t->stamp, kap_pb_str(t->origin))))
                batch_add(&b, &e->e);
        }
    }
    batch_done(&b);
    kap_map_free(theirs);
}

static void got_versions(struct kap_catalog *c, const struct peer *p, const Kap__Rpc__CatalogMessage *m)
{
    bool which[BUCKETS] = { false };
    for (size_t i = 0; i < m->n_listed_buckets; i++)
        if (m->listed_buckets[i] < BUCKETS)
            which[m->listed_buckets[i]] = true;
    send_what_they_lack(c, p, m, which);
    if (lists_all(m))
        catalog_end_return(c, m->watermark);
    struct batch wanted = { .c = c, .to = p, .what = BATCH_WANTED };
    for (size_t i = 0; i < m->n_versions; i++) {
        const struct kap_catalog_entry e = read_entry(m->versions[i]);
        const struct entry *mine = catalog_find(c, e.kind, e.id);
        if (!mine || catalog_newer(e.stamp, e.origin, mine->e.stamp, mine->e.origin))
            batch_add(&wanted, &e);
    }
    batch_done(&wanted);
}

static void got_wanted(struct kap_catalog *c, const struct peer *p, const Kap__Rpc__CatalogMessage *m)
{
    struct batch b = { .c = c, .to = p, .what = BATCH_ENTRIES };
    for (size_t i = 0; i < m->n_wanted; i++) {
        const struct entry *e = catalog_find(c, m->wanted[i]->kind, kap_pb_str(m->wanted[i]->id));
        if (e && !e->unstored && e->e.stamp != INHERITED_STAMP)
            batch_add(&b, &e->e);
    }
    batch_done(&b);
}

/* The next comparison would bring the change too, but replicas of a changed task wait only a second for each other. */
static void pass_on(struct kap_catalog *c, const Kap__Rpc__CatalogMessage *m, const struct kap_catalog_entry *e)
{
    const struct entry *mine = m->n_also_to ? catalog_find(c, e->kind, e->id) : NULL;
    for (size_t i = 0; mine && mine->e.stamp == e->stamp && i < m->n_also_to; i++) {
        struct batch b = {
            .c = c, .to = peer_find(c, kap_pb_str(m->also_to[i])), .what = BATCH_ENTRIES, .is_passed_on = true
        };
        if (b.to && b.to->listed && b.to->linked)
            batch_add(&b, e);
        batch_done(&b);
    }
}

/* Entries of a repair are not pushed, and another member may not reach the one that they came from. */
static void compare_with_others(struct kap_catalog *c, const struct peer *repaired)
{
    for (size_t i = 0; i < c->npeers; i++)
        if (c->peers[i] != repaired && c->peers[i]->equal_seq != c->durable_seq)
            peer_compare_at(c->peers[i], catalog_now(c));
}

static void got_digest(struct kap_catalog *c, struct peer *p, const Kap__Rpc__CatalogMessage *m)
{
    if (m->digest == c->root && catalog_is_durable(c)) {
        const bool was_repairing = p->repairing;
        catalog_end_return(c, m->watermark);
        catalog_has_agreed(c);
        p->equal_seq = c->durable_seq;
        p->behind = p->repairing = false;
        p->pause_ns = RETRY_NS;
        if (was_repairing) {
            catalog_notice(c, KAP_CATALOG_IN_SYNC, kap_str(p->id), "definitions agree");
            compare_with_others(c, p);
        }
        catalog_settle_foreign(c);
        catalog_collect(c);
    } else if (!c->config.faults.no_repair) {
        p->repairing = true;
        if (m->answer || (lists_all(m) && catalog_needs_versions(c, m->watermark)))
            send_buckets(c, p);
        peer_compare_at(p, catalog_now(c) + p->pause_ns);
    }
    if (m->answer || m->watermark < c->watermark)
        send_digest(c, p, false);
}

void kap_catalog_message(struct kap_catalog *c, struct kap_str member, struct kap_str bytes)
{
    struct peer *p = peer_find(c, member);
    if (!p || !p->listed)
        return; /* not a member, or not yet known as one: what it says is repeated */
    Kap__Rpc__CatalogMessage *m = kap__rpc__catalog_message__unpack(NULL, bytes.n, (const uint8_t *)bytes.p);
    if (!m || (m->n_buckets && m->n_buckets != BUCKETS)) {
        c->stats.bad_messages++;
        catalog_notice(c, KAP_CATALOG_BAD_MESSAGE, member, "it cannot be read");
        if (m)
            kap__rpc__catalog_message__free_unpacked(m, NULL);
        return;
    }
    p->has_clock = p->has_lead = m->wall_ns != 0;
    p->ahead_ns = m->wall_ns - kap_clock_wall(c->config.clock);
    p->lead_ns = m->wall_ns - catalog_now(c);
    if (catalog_hear_watermark(c, m->watermark) && c->is_new)
        peer_compare_at(p, catalog_now(c)); /* what it was sent before did not count */
    p->is_partial = m->is_partial;
    if (p->is_partial)
        catalog_keep_if_unopposed(c);
    for (size_t i = 0; i < m->n_entries; i++) {
        const struct kap_catalog_entry e = read_entry(m->entries[i]);
        p->digest_due |= !m->is_passed_on;
        catalog_apply(c, member, &e, m->watermark);
        pass_on(c, m, &e);
    }
    if (m->n_buckets)
        got_buckets(c, p, m);
    if (m->n_listed_buckets)
        got_versions(c, p, m);
    if (m->n_wanted)
        got_wanted(c, p, m);
    if (!m->n_entries && !m->n_buckets && !m->n_listed_buckets && !m->n_wanted)
        got_digest(c, p, m);
    kap__rpc__catalog_message__free_unpacked(m, NULL);
    if (catalog_is_durable(c))
        catalog_all_durable(c);
}

void catalog_all_durable(struct kap_catalog *c)
{
    for (size_t i = 0; i < c->npeers; i++)
        if (c->peers[i]->digest_due)
            send_digest(c, c->peers[i], false);
}

/* ---- time ---- */

static void compare_in_turn(struct kap_catalog *c)
{
    for (size_t i = 0; i < c->npeers; i++) {
        struct peer *p = c->peers[c->round++ % c->npeers];
        if (!p->listed || !p->linked)
            continue;
        send_digest(c, p, true);
        return;
    }
}

/* Queries follow the median of the clocks, so the others must not learn of a step only in their turn. */
static void announce_clock_step(struct kap_catalog *c, int64_t now)
{
    const int64_t lead_ns = read_own_lead(c);
    if (c->own_lead_ns && llabs(lead_ns - c->own_lead_ns) >= NO_MATTER_NS)
        c->full_at = now;
    c->own_lead_ns = lead_ns;
    c->clock_at = now + CLOCK_CHECK_NS;
}

void catalog_sync_tick(struct kap_catalog *c, int64_t now)
{
    announce_clock_step(c, now);
    for (size_t i = 0; i < c->npeers; i++) {
        struct peer *p = c->peers[i];
        if (!p->listed || !p->linked)
            continue;
        if (p->behind && p->sync_at <= now) {
            c->stats.repairs++;
            p->sync_at = now + p->pause_ns;
            p->pause_ns = KAP_MIN(2 * p->pause_ns, RETRY_MAX_NS);
            send_digest(c, p, true);
        } else if (c->full_at <= now) {
            send_digest(c, p, true);
        }
    }
    if (c->full_at <= now)
        c->full_at = now + c->config.full_sync_ns;
    if (c->round_at <= now) {
        c->round_at = now + ROUND_NS;
        compare_in_turn(c);
        if (catalog_collects_alone(c))
            catalog_collect(c);
    }
}
