/* The messages by which the catalogs of the members become equal (catalog.h), and the median of the members' clocks,
 * whose times these messages carry.
 *
 * A local change is pushed to all linked peers, which acknowledge it with their digest. A repair finds the changes that
 * were lost:
 * 1. A sends its digest, the hash of all its durable entries, and asks B to compare it.
 * 2. If the digests differ, B sends the digests of its 256 buckets.
 * 3. A lists the versions in the buckets that differ, without their blobs.
 * 4. B sends the entries that A lacks, and requests those that it lacks itself.
 * 5. A sends the requested entries.
 *
 * A peer is "listed" if it is in the member list, and "linked" if there is an RPC connection to it. It "agrees" with us
 * if its digest equals ours. A tombstone marks a deleted entry, and the watermark is the stamp (timestamp) up to which
 * tombstones were removed.
 *
 * catalog.h describes the kap_*() functions, which take in the member list, links and messages, and report on the
 * clocks. catalog_impl.h describes the catalog_*() functions, which push changes, send acknowledgements and start the
 * comparisons that are due. */
#include "protocol/catalog/catalog_impl.h"

#include "net/rpc/rpc.pb-c.h"
#include "net/rpc/wire.h"
#include <stdlib.h>

/* --- Peers --- */

static struct peer *peer_find(const struct kap_catalog *c, struct kap_str id)
{
    for (size_t i = 0; i < c->npeers; i++)
        if (kap_str_is(id, c->peers[i]->id))
            return c->peers[i];
    return NULL;
}

/* Returns the peer with this ID, which is created if necessary. */
static struct peer *peer_find_or_add(struct kap_catalog *c, struct kap_str id)
{
    struct peer *p = peer_find(c, id);
    if (p)
        return p;
    p = KAP_NEW(struct peer);
    p->id = kap_strndup(id.p, id.n);
    p->compare_at_ns = INT64_MAX;
    p->pause_ns = RETRY_NS;
    p->lags_since_ns = catalog_now(c);
    KAP_GROW(c->peers, c->peers_cap, c->npeers + 1);
    c->peers[c->npeers++] = p;
    return p;
}

/* Schedules a comparison of digests with a peer, unless an earlier one is scheduled. */
static void schedule_compare(struct peer *p, int64_t at)
{
    p->compare_at_ns = p->needs_compare ? KAP_MIN(p->compare_at_ns, at) : at;
    p->needs_compare = true;
}

void kap_catalog_set_members(struct kap_catalog *c, const struct kap_str *ids, size_t n)
{
    for (size_t i = 0; i < c->npeers; i++) {
        if (!c->peers[i]->is_listed)
            c->peers[i]->lags_since_ns = catalog_now(c);
        c->peers[i]->is_listed = false;
    }
    for (size_t i = 0; i < n; i++) {
        if (kap_str_eq(ids[i], c->config.self))
            continue;
        struct peer *p = peer_find_or_add(c, ids[i]);
        p->is_listed = true;
    }
    size_t kept = 0;
    for (size_t i = 0; i < c->npeers; i++) {
        struct peer *p = c->peers[i];
        if (p->is_listed || p->is_linked) {
            if (!p->is_listed)
                p->agreed_seq = 0;
            c->peers[kept++] = p;
            continue;
        }
        kap_free(p->id);
        kap_free(p);
    }
    c->npeers = kept;
    for (size_t i = 0; i < c->npeers; i++)
        if (c->peers[i]->is_listed && c->peers[i]->is_linked && !c->peers[i]->agreed_seq)
            schedule_compare(c->peers[i], catalog_now(c));
}

void kap_catalog_set_link(struct kap_catalog *c, struct kap_str member, bool up)
{
    if (kap_str_eq(member, c->config.self))
        return;
    struct peer *p = peer_find_or_add(c, member);
    p->is_linked = up;
    p->has_link_clock &= up;
    p->sent_there_ns = 0;
    p->pause_ns = RETRY_NS;
    p->lags_since_ns = catalog_now(c);
    if (up)
        schedule_compare(p, catalog_now(c));
}

/* --- Clocks --- */

/* Smaller differences between clocks are ignored, as a message may take this long. */
#define CLOCK_TOLERANCE_NS (2 * KAP_S)
/* Interval at which we check whether our wall clock was set. */
#define CLOCK_CHECK_NS KAP_S

static int compare_times(const void *a, const void *b)
{
    const int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

/* Returns our wall time minus our monotonic time. The difference changes when the wall clock is set. */
static int64_t read_own_wall_offset(const struct kap_catalog *c)
{
    return kap_clock_wall(c->config.clock) - catalog_now(c);
}

/* Returns a peer's wall time minus our monotonic time. If the peer has no link, its clock is assumed to be set whenever
 * ours is. */
static int64_t find_wall_offset(const struct kap_catalog *c, const struct peer *p)
{
    return p->has_link_clock ? p->wall_offset_ns : p->ahead_ns + read_own_wall_offset(c);
}

/* Records a peer's clock from its message. On a full link a message waits for seconds, which must not look like a clock
 * that is behind. The peer's monotonic clock shows how long after the previous message this one was sent. A tenth is
 * added to that, because NTP may slow a clock nearly so much. */
static void note_peer_clock(const struct kap_catalog *c, struct peer *p, const Kap__Rpc__CatalogMessage *m)
{
    int64_t sent_ns = catalog_now(c);
    if (p->sent_there_ns > 0 && m->mono_ns >= p->sent_there_ns) {
        const int64_t interval_ns = KAP_MIN(m->mono_ns - p->sent_there_ns, sent_ns - p->sent_here_ns);
        sent_ns = KAP_MIN(sent_ns, p->sent_here_ns + interval_ns + interval_ns / 10);
    }
    p->sent_there_ns = m->mono_ns;
    p->sent_here_ns = sent_ns;
    p->has_clock = p->has_link_clock = m->wall_ns != 0;
    p->wall_offset_ns = m->wall_ns - sent_ns;
    p->ahead_ns = p->wall_offset_ns - read_own_wall_offset(c);
}

/* Returns the two middle clocks of the listed peers. With `only_linked`, only peers that have sent their time on the
 * current link count. */
static struct kap_median_bounds find_median_bounds(const struct kap_catalog *c, bool only_linked)
{
    KAP_AUTO_FREE int64_t *v = KAP_ARRAY(int64_t, c->npeers + 1);
    size_t n = 0;
    for (size_t i = 0; i < c->npeers; i++)
        if (c->peers[i]->is_listed && (only_linked ? c->peers[i]->has_link_clock : c->peers[i]->has_clock))
            v[n++] = find_wall_offset(c, c->peers[i]);
    qsort(v, n, sizeof *v, compare_times);
    return (struct kap_median_bounds){ n > 1, n > 0, n > 1 ? v[n / 2 - 1] : 0, v[n / 2] };
}

struct kap_median_bounds kap_catalog_get_median_bounds(const struct kap_catalog *c)
{
    return find_median_bounds(c, true);
}

int64_t kap_median_find_offset(struct kap_median_bounds bounds, int64_t own_ns)
{
    if (bounds.has_low && own_ns < bounds.low_ns)
        return bounds.low_ns - own_ns;
    return bounds.has_high && own_ns > bounds.high_ns ? bounds.high_ns - own_ns : 0;
}

/* Returns how far the median of all known clocks is ahead of our wall clock, or 0 if that is within
 * CLOCK_TOLERANCE_NS. */
static int64_t find_median_offset(const struct kap_catalog *c)
{
    const int64_t middle = kap_median_find_offset(find_median_bounds(c, false), read_own_wall_offset(c));
    return middle > -CLOCK_TOLERANCE_NS && middle < CLOCK_TOLERANCE_NS ? 0 : middle;
}

int64_t catalog_median_wall(const struct kap_catalog *c)
{
    return kap_clock_wall(c->config.clock) + find_median_offset(c);
}

int64_t kap_catalog_clock_ahead_ns(const struct kap_catalog *c, struct kap_str member)
{
    const struct peer *p = kap_str_eq(member, c->config.self) ? NULL : peer_find(c, member);
    const int64_t ahead = p ? find_wall_offset(c, p) - read_own_wall_offset(c) : 0;
    return p && !p->has_clock ? 0 : ahead - find_median_offset(c);
}

/* --- Sending --- */

/* Adds the fields that every message has, and sends it. */
static void send_message(struct kap_catalog *c, const struct peer *p, Kap__Rpc__CatalogMessage *m)
{
    KAP_AUTO_BUF struct kap_buf b = { 0 };
    /* After a failed store, the digest lacks an entry. It is inverted so that no peer agrees with it. */
    m->digest = c->failed_stores ? ~c->digest : c->digest;
    m->watermark = c->watermark;
    m->is_partial = catalog_is_partial(c);
    m->is_storing = !catalog_is_durable(c);
    m->wall_ns = kap_clock_wall(c->config.clock);
    m->mono_ns = catalog_now(c);
    kap_rpc_pack(&b, &m->base);
    c->io.send(c->io.ctx, kap_str(p->id), kap_buf_str(&b));
}

/* Sends our digest. With `needs_response`, the peer compares it and responds with its own. */
static void send_digest(struct kap_catalog *c, struct peer *p, bool needs_response)
{
    Kap__Rpc__CatalogMessage m = KAP__RPC__CATALOG_MESSAGE__INIT;
    m.answer = needs_response;
    p->is_digest_due = false;
    send_message(c, p, &m);
}

static Kap__Rpc__CatalogEntry make_entry_message(const struct kap_catalog_entry *e, bool with_blob)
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

/* Collects entries for one peer, and sends them whenever they reach MESSAGE_BYTES. The strings of the entries are
 * borrowed. */
struct batch {
    struct kap_catalog *c;
    const struct peer *to;
    /* Whether the batch contains whole entries, or requests them from the peer. */
    enum { BATCH_ENTRIES, BATCH_WANTED } what;
    Kap__Rpc__CatalogEntry *items;
    /* Pointers to `items`, as protobuf-c needs them. */
    Kap__Rpc__CatalogEntry **refs;
    size_t n, cap, refs_cap, bytes;
    /* IDs of the members to which the peer is to forward the entries. */
    ProtobufCBinaryData *also_to;
    size_t nalso_to;
    /* We forward these entries for another member, and expect no acknowledgement. */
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
    b->items[b->n++] = make_entry_message(e, b->what == BATCH_ENTRIES);
    b->bytes += e->id.n + e->blob.n + 64;
    if (b->bytes >= MESSAGE_BYTES)
        batch_send(b);
}

/* Sends the remaining entries, and frees the batch's memory. */
static void batch_done(struct batch *b)
{
    batch_send(b);
    kap_free(b->items);
    kap_free(b->refs);
}

/* Each receiver forwards the entry to the members to which we have no link. A link may also have broken unnoticed, so
 * the receiver of a task also forwards it to the previous linked peer in the list. See forward_entry(). */
void catalog_push(struct kap_catalog *c, const struct entry *e)
{
    KAP_AUTO_FREE ProtobufCBinaryData *also_to = KAP_ARRAY(ProtobufCBinaryData, c->npeers + 1);
    size_t n = 0, previous = 0;
    for (size_t i = 0; i < c->npeers; i++) {
        if (c->peers[i]->is_listed && c->peers[i]->is_linked)
            previous = i;
        else if (c->peers[i]->is_listed)
            also_to[n++] = kap_pb(kap_str(c->peers[i]->id));
    }
    for (size_t i = 0; i < c->npeers; i++) {
        struct peer *p = c->peers[i];
        if (!p->is_listed || !p->is_linked)
            continue;
        struct batch b = { .c = c, .to = p, .what = BATCH_ENTRIES, .also_to = also_to, .nalso_to = n };
        if (e->e.kind == KAP_CATALOG_TASK && previous != i)
            also_to[b.nalso_to++] = kap_pb(kap_str(c->peers[previous]->id));
        previous = i;
        batch_add(&b, &e->e);
        batch_done(&b);
        schedule_compare(p, catalog_now(c) + RETRY_NS);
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

/* Returns true if an entry is durable and belongs to one of the selected buckets. */
static bool is_in_buckets(const bool *selected, const struct entry *e)
{
    return selected[e->bucket] && !e->is_unstored;
}

/* Sends the versions of all durable entries in the selected buckets, without blobs. They must be in one message, as the
 * peer concludes from a missing version that we lack the entry. */
static void send_versions(struct kap_catalog *c, const struct peer *p, const bool *selected)
{
    uint32_t listed[BUCKETS];
    size_t n_listed = 0, n = 0, cap = 0, refs_cap = 0;
    for (uint32_t i = 0; i < BUCKETS; i++)
        if (selected[i])
            listed[n_listed++] = i;
    Kap__Rpc__CatalogEntry *items = NULL, **refs = NULL;
    for (int k = 0; k < KAP_CATALOG_KINDS; k++) {
        size_t i = 0;
        void *e;
        while (kap_map_next(c->kinds[k], &i, NULL, &e)) {
            if (!is_in_buckets(selected, e) || ((struct entry *)e)->e.stamp == INHERITED_STAMP)
                continue;
            KAP_GROW(items, cap, n + 1);
            items[n++] = make_entry_message(&((struct entry *)e)->e, false);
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

/* --- Receiving --- */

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

/* Compares a peer's bucket digests with ours, and sends it our versions in the buckets that differ. */
static void handle_buckets(struct kap_catalog *c, const struct peer *p, const Kap__Rpc__CatalogMessage *m)
{
    bool selected[BUCKETS];
    size_t n = 0;
    for (size_t i = 0; i < BUCKETS; i++)
        n += selected[i] = m->buckets[i] != c->buckets[i];
    if (n)
        send_versions(c, p, selected);
}

/* Returns true if the sender has and lists every entry that exists, so that the absence of an entry can prove its
 * deletion. */
static bool is_sender_complete(const Kap__Rpc__CatalogMessage *m)
{
    return !m->is_partial && !m->is_storing;
}

/* Sends the entries of the selected buckets that the peer lacks or has in an older version. An entry that the peer
 * lacks because it was deleted while we were away is discarded instead. */
static void send_missing_entries(struct kap_catalog *c, const struct peer *p, const Kap__Rpc__CatalogMessage *m,
                                 const bool *selected)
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
            if (!is_in_buckets(selected, e))
                continue;
            kap_buf_reset(&key);
            kap_buf_addc(&key, (char)k);
            kap_buf_add(&key, e->e.id);
            const Kap__Rpc__CatalogEntry *t = kap_map_get(theirs, kap_buf_str(&key));
            if (!t && is_sender_complete(m) && catalog_was_deleted(c, e, m->watermark))
                catalog_discard(c, kap_str(p->id), e, m->watermark);
            else if (e->e.stamp != INHERITED_STAMP &&
                     (!t || catalog_is_newer(e->e.stamp, e->e.origin, t->stamp, kap_pb_str(t->origin))))
                batch_add(&b, &e->e);
        }
    }
    batch_done(&b);
    kap_map_free(theirs);
}

/* Handles a peer's list of versions: sends the entries that it lacks, and requests those that we lack. */
static void handle_versions(struct kap_catalog *c, const struct peer *p, const Kap__Rpc__CatalogMessage *m)
{
    bool selected[BUCKETS] = { false };
    for (size_t i = 0; i < m->n_listed_buckets; i++)
        if (m->listed_buckets[i] < BUCKETS)
            selected[m->listed_buckets[i]] = true;
    send_missing_entries(c, p, m, selected);
    if (is_sender_complete(m))
        catalog_adopt_missed_watermark(c, m->watermark);
    struct batch wanted = { .c = c, .to = p, .what = BATCH_WANTED };
    for (size_t i = 0; i < m->n_versions; i++) {
        const struct kap_catalog_entry e = read_entry(m->versions[i]);
        const struct entry *mine = catalog_find(c, e.kind, e.id);
        if (!mine || catalog_is_newer(e.stamp, e.origin, mine->e.stamp, mine->e.origin))
            batch_add(&wanted, &e);
    }
    batch_done(&wanted);
}

/* Sends the entries that a peer has requested. */
static void handle_wanted(struct kap_catalog *c, const struct peer *p, const Kap__Rpc__CatalogMessage *m)
{
    struct batch b = { .c = c, .to = p, .what = BATCH_ENTRIES };
    for (size_t i = 0; i < m->n_wanted; i++) {
        const struct entry *e = catalog_find(c, m->wanted[i]->kind, kap_pb_str(m->wanted[i]->id));
        if (e && !e->is_unstored && e->e.stamp != INHERITED_STAMP)
            batch_add(&b, &e->e);
    }
    batch_done(&b);
}

/* Forwards a received entry to the members that its sender may not reach, unless we have a version with another stamp.
 * The next comparison would deliver the change too, but the replicas of a changed task wait only a second for each
 * other. */
static void forward_entry(struct kap_catalog *c, const Kap__Rpc__CatalogMessage *m, const struct kap_catalog_entry *e)
{
    const struct entry *mine = m->n_also_to ? catalog_find(c, e->kind, e->id) : NULL;
    for (size_t i = 0; mine && mine->e.stamp == e->stamp && i < m->n_also_to; i++) {
        struct batch b = {
            .c = c, .to = peer_find(c, kap_pb_str(m->also_to[i])), .what = BATCH_ENTRIES, .is_passed_on = true
        };
        if (b.to && b.to->is_listed && b.to->is_linked)
            batch_add(&b, e);
        batch_done(&b);
    }
}

/* Schedules comparisons with the other peers after a repair. Entries from a repair are not pushed, and another member
 * may not reach the peer from which they came. */
static void compare_with_others(struct kap_catalog *c, const struct peer *repaired)
{
    for (size_t i = 0; i < c->npeers; i++)
        if (c->peers[i] != repaired && c->peers[i]->agreed_seq != c->durable_seq)
            schedule_compare(c->peers[i], catalog_now(c));
}

/* Handles a peer's digest. If it equals ours, the peer has all our changes, and tombstones may be collected. Otherwise
 * a repair begins. */
static void handle_digest(struct kap_catalog *c, struct peer *p, const Kap__Rpc__CatalogMessage *m)
{
    if (m->digest == c->digest && catalog_is_durable(c)) {
        const bool was_repairing = p->is_repairing;
        catalog_adopt_missed_watermark(c, m->watermark);
        catalog_note_agreement(c);
        p->agreed_seq = c->durable_seq;
        p->needs_compare = p->is_repairing = false;
        p->pause_ns = RETRY_NS;
        if (was_repairing) {
            catalog_report(c, KAP_CATALOG_IN_SYNC, kap_str(p->id), "definitions agree");
            compare_with_others(c, p);
        }
        catalog_clear_foreign(c);
        catalog_collect_tombstones(c);
    } else if (!c->config.faults.no_repair) {
        p->is_repairing = true;
        if (m->answer || (is_sender_complete(m) && catalog_needs_versions(c, m->watermark)))
            send_buckets(c, p);
        schedule_compare(p, catalog_now(c) + p->pause_ns);
    }
    if (m->answer || m->watermark < c->watermark)
        send_digest(c, p, false);
}

void kap_catalog_receive(struct kap_catalog *c, struct kap_str member, struct kap_str bytes)
{
    struct peer *p = peer_find(c, member);
    if (!p || !p->is_listed)
        return; /* The sender is not listed, or not yet. Later comparisons recover what it has sent. */
    Kap__Rpc__CatalogMessage *m = kap__rpc__catalog_message__unpack(NULL, bytes.n, (const uint8_t *)bytes.p);
    if (!m || (m->n_buckets && m->n_buckets != BUCKETS)) {
        c->stats.bad_messages++;
        catalog_report(c, KAP_CATALOG_BAD_MESSAGE, member, "it cannot be read");
        if (m)
            kap__rpc__catalog_message__free_unpacked(m, NULL);
        return;
    }
    note_peer_clock(c, p, m);
    if (catalog_adopt_watermark(c, m->watermark) && c->is_new)
        schedule_compare(p, catalog_now(c)); /* Entries that we sent before we knew the watermark were ignored. */
    p->is_partial = m->is_partial;
    if (p->is_partial)
        catalog_keep_if_all_partial(c);
    for (size_t i = 0; i < m->n_entries; i++) {
        const struct kap_catalog_entry e = read_entry(m->entries[i]);
        p->is_digest_due |= !m->is_passed_on;
        catalog_apply(c, member, &e, m->watermark);
        forward_entry(c, m, &e);
    }
    if (m->n_buckets)
        handle_buckets(c, p, m);
    if (m->n_listed_buckets)
        handle_versions(c, p, m);
    if (m->n_wanted)
        handle_wanted(c, p, m);
    if (!m->n_entries && !m->n_buckets && !m->n_listed_buckets && !m->n_wanted)
        handle_digest(c, p, m);
    kap__rpc__catalog_message__free_unpacked(m, NULL);
    if (catalog_is_durable(c))
        catalog_send_due_digests(c);
}

void catalog_send_due_digests(struct kap_catalog *c)
{
    for (size_t i = 0; i < c->npeers; i++)
        if (c->peers[i]->is_digest_due)
            send_digest(c, c->peers[i], false);
}

/* --- Timers --- */

/* Starts a comparison with the next linked peer in rotation. */
static void compare_with_next_peer(struct kap_catalog *c)
{
    for (size_t i = 0; i < c->npeers; i++) {
        struct peer *p = c->peers[c->next_peer++ % c->npeers];
        if (!p->is_listed || !p->is_linked)
            continue;
        send_digest(c, p, true);
        return;
    }
}

/* If our wall clock was set, schedules a message to all peers at once. Batch queries follow the median of the clocks,
 * so the peers must not learn of the step only at their next regular comparison. */
static void announce_clock_step(struct kap_catalog *c, int64_t now)
{
    const int64_t offset_ns = read_own_wall_offset(c);
    if (c->own_wall_offset_ns && llabs(offset_ns - c->own_wall_offset_ns) >= CLOCK_TOLERANCE_NS)
        c->full_sync_at_ns = now;
    c->own_wall_offset_ns = offset_ns;
    c->clock_check_at_ns = now + CLOCK_CHECK_NS;
}

void catalog_sync_tick(struct kap_catalog *c, int64_t now)
{
    announce_clock_step(c, now);
    for (size_t i = 0; i < c->npeers; i++) {
        struct peer *p = c->peers[i];
        if (!p->is_listed || !p->is_linked)
            continue;
        if (p->needs_compare && p->compare_at_ns <= now) {
            c->stats.repairs++;
            p->compare_at_ns = now + p->pause_ns;
            p->pause_ns = KAP_MIN(2 * p->pause_ns, RETRY_MAX_NS);
            send_digest(c, p, true);
        } else if (c->full_sync_at_ns <= now) {
            send_digest(c, p, true);
        }
    }
    if (c->full_sync_at_ns <= now)
        c->full_sync_at_ns = now + c->config.full_sync_ns;
    if (c->round_at_ns <= now) {
        c->round_at_ns = now + ROUND_NS;
        compare_with_next_peer(c);
        if (catalog_must_collect_alone(c))
            catalog_collect_tombstones(c);
    }
}
