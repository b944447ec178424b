/* Internal structs and functions of the catalog, the replicated store of definitions. catalog.h explains it. A stamp is
 * the time of a change by a hybrid logical clock. A tombstone marks a deleted entry, and the watermark is the stamp up
 * to which tombstones were removed ("collected"). A digest is a hash of the durable entries, and two members "agree" if
 * theirs are equal. "The store" is the database of the driver, the code that does the I/O. An entry is "foreign" if
 * this member had it before it was added to its cluster. Only these files include this header:
 * - catalog.c: entries, local and remote changes, storing, and the collection of tombstones.
 * - catalog_sync.c: the messages by which members send changes and compare their content.
 * - catalog_return.c: a member that returns after it has missed deletions. */
#ifndef KAP_PROTOCOL_CATALOG_CATALOG_IMPL_H
#define KAP_PROTOCOL_CATALOG_CATALOG_IMPL_H

#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "protocol/catalog/catalog.h"
#include "protocol/catalog/hlc.h"

/* The number of buckets with a digest of their own, and the size at which a batch of entries is sent. */
enum { BUCKETS = 256, MESSAGE_BYTES = 1 << 20 };

/* The watermark of a member that has agreed with another one, before any tombstone is collected. A new member has 0. */
enum { NOTHING_COLLECTED = 1 };
enum {
    /* The stamp of an entry that a re-added member has kept from its former time in the cluster. Such an entry is never
     * sent, and waits to be replaced or discarded. */
    INHERITED_STAMP = 1,
    /* The stamp of the other entries of an added member. It is older than any change in the cluster. */
    FOREIGN_STAMP,
};

/* Delay before a failed store or a comparison is repeated. For comparisons it doubles up to RETRY_MAX_NS. */
#define RETRY_NS KAP_S
#define RETRY_MAX_NS (15 * KAP_S)
#define ROUND_NS (5 * KAP_S) /* Interval at which we compare digests with one peer, in rotation. */

/* An entry with its storage state. */
struct entry {
    /* The current version. Its strings are owned. */
    struct kap_catalog_entry e;
    /* Hash of the version that the digests contain, or 0 if none is durable. */
    uint64_t durable_hash;
    /* Value of the catalog's `durable_seq` when that version became durable. */
    uint64_t durable_seq;
    /* Token of the latest store, or 0 if it has succeeded or was undone. */
    uint64_t token;
    /* The current version is not durable. */
    bool is_unstored;
    /* The current version is to be sent to the other members when it is durable. */
    bool needs_push;
    /* Time at which a failed store is retried, or INT64_MAX. */
    int64_t retry_store_at_ns;
    /* Index of the digest bucket, from a hash of kind and ID. */
    uint8_t bucket;
};

/* The state of an entry before a local change, with which the change is undone if the store refuses it. */
struct undo_record {
    /* The previous version. `blob` and `origin` are owned; `kind` and `id` are not set. */
    struct kap_catalog_entry e;
    /* Whether the entry existed, even as a tombstone, and its previous flags. */
    bool existed, was_unstored, needed_push;
};

/* A call of `io.store` whose result has not been reported yet. */
struct pending_store {
    /* `token` identifies the store. `user_token` is passed to `io.done`, unless it is 0. */
    uint64_t token, user_token;
    /* NULL if the entry has been freed meanwhile. */
    struct entry *entry;
    /* An earlier store of the entry has failed, so later changes of other entries may be durable already. */
    bool is_retry;
    /* Owned. NULL if no caller waits for the result; a failed store is then retried instead of undone. */
    struct undo_record *undo;
};

/* What we know about the catalog of another member. Times are monotonic. */
struct peer {
    char *id;
    /* Whether the peer is in the member list, and whether there is an RPC connection to it. */
    bool is_listed, is_linked;
    /* The peer may differ from us, so we compare digests at `compare_at_ns`. */
    bool needs_compare;
    /* A comparison has shown a difference, and we have not agreed since. */
    bool is_repairing;
    /* The peer has sent entries, which we acknowledge with our digest when all is durable. */
    bool is_digest_due;
    /* Time of the next comparison, and the growing delay before the one after it. */
    int64_t compare_at_ns, pause_ns;
    /* Our `durable_seq` when the peer last agreed with us, or 0 if it never has. */
    uint64_t agreed_seq;
    /* Time since which the peer has been linked and listed, and has lacked changes. */
    int64_t lags_since_ns;
    /* Its wall time minus our wall time, at its latest message. */
    int64_t ahead_ns;
    /* Its wall time minus our monotonic time, at its latest message. */
    int64_t wall_offset_ns;
    /* When its latest message on this link was sent, by its monotonic clock and by ours. The first is 0 if unknown. */
    int64_t sent_there_ns, sent_here_ns;
    /* `has_clock` is set if the peer has ever sent its time, and `has_link_clock` if it has done so on the current
     * link. */
    bool has_clock, has_link_clock;
    /* The peer may lack entries that were not deleted, according to its latest message. */
    bool is_partial;
};

struct kap_catalog {
    char *self;
    struct kap_catalog_config config;
    struct kap_catalog_io io;
    struct kap_hlc hlc;
    /* For each kind, a map from ID to struct entry. */
    struct kap_map *kinds[KAP_CATALOG_KINDS];
    /* The digest of each bucket, and that of the whole catalog. A digest is the XOR of the entries' `durable_hash`. */
    uint64_t buckets[BUCKETS], digest;
    /* Tombstones up to the stamp `watermark` are collected. `durable_seq` counts the changes that have become durable
     * in this process. `last_token` identifies the latest store. */
    uint64_t watermark, durable_seq, last_token;
    struct pending_store *stores;
    size_t nstores, stores_cap;
    /* Number of entries whose store has failed, and whose retry is scheduled or in progress. */
    size_t failed_stores;
    /* This member has not agreed with another one since it was created or added. */
    bool is_new;
    /* This member has lost or missed entries, and has not agreed with another one since. */
    bool lacks_entries;
    /* The highest watermark of a peer that we could not adopt, because we have missed deletions below it. */
    uint64_t missed_watermark;
    /* Our foreign entries win against the cluster's provisional ones, which a server can create again from its
     * configuration. */
    bool prefers_own;
    struct peer **peers;
    /* `next_peer` is the position in the rotation of periodic comparisons. */
    size_t npeers, peers_cap, next_peer;
    /* Times of the next comparison with all peers, and with the next peer in rotation. */
    int64_t full_sync_at_ns, round_at_ns;
    /* Time of the next check whether our wall clock was set, and our wall time minus our monotonic time at the last
     * check. */
    int64_t clock_check_at_ns, own_wall_offset_ns;
    struct kap_catalog_stats stats;
};

/* Returns the monotonic time in nanoseconds. */
static inline int64_t catalog_now(const struct kap_catalog *c)
{
    return kap_clock_mono(c->config.clock);
}
/* Returns true if all entries are durable. A failed store counts as pending: its entry is in no digest, so equal
 * digests would wrongly show that all members have it. */
static inline bool catalog_is_durable(const struct kap_catalog *c)
{
    return (c->nstores == 0 && c->failed_stores == 0) || c->config.faults.no_durable_gate;
}
/* Returns true if this member is "partial": it may lack entries that were not deleted. Peers must then not take the
 * absence of an entry for a deletion. */
static inline bool catalog_is_partial(const struct kap_catalog *c)
{
    return c->is_new || c->lacks_entries || c->missed_watermark > c->watermark;
}
/* Returns the wall time for new stamps, which is the median of the members' clocks. So changes on different members get
 * the right order despite a wrong clock, also while the members do not reach each other. */
int64_t catalog_median_wall(const struct kap_catalog *c);
/* Reports a notice without entries to the driver. `member` is the ID of the member concerned. */
void catalog_report(struct kap_catalog *c, enum kap_catalog_notice_kind kind, struct kap_str member, const char *text);
/* Applies an entry that `member` has sent, if it is newer than ours. `watermark` is that of the sender when it sent the
 * entry. */
void catalog_apply(struct kap_catalog *c, struct kap_str member, const struct kap_catalog_entry *e, uint64_t watermark);
/* Adopts the watermark of a peer if it is higher than ours, unless we have missed deletions below it. Returns true if
 * it was adopted. */
bool catalog_adopt_watermark(struct kap_catalog *c, uint64_t watermark);
/* Records that another member has the same digest. This member is then no longer new, and lacks no entries. */
void catalog_note_agreement(struct kap_catalog *c);
/* Returns the entry, which may be a tombstone, or NULL. */
struct entry *catalog_find(const struct kap_catalog *c, unsigned kind, struct kap_str id);
/* Returns true if version a wins against version b: it has the higher stamp, or the same stamp and the larger origin
 * (the ID of the member that wrote it). */
bool catalog_is_newer(uint64_t stamp_a, struct kap_str origin_a, uint64_t stamp_b, struct kap_str origin_b);

/* Sets and stores the watermark if it is higher than the current one, and removes the tombstones up to it. */
void catalog_raise_watermark(struct kap_catalog *c, uint64_t watermark);
/* Gives an entry another stamp and origin, and stores it. Its blob stays. */
void catalog_store_version(struct kap_catalog *c, struct entry *e, uint64_t stamp, struct kap_str origin);
/* Removes an entry that was deleted while this member was away, as `member` has shown. It reports the deletion with
 * that member's `watermark` as its stamp, and leaves no tombstone. */
void catalog_discard(struct kap_catalog *c, struct kap_str member, struct entry *e, uint64_t watermark);

/* --- catalog_return.c --- */
/* Returns true if a peer with this watermark may have collected tombstones that we have never had. */
bool catalog_has_missed_deletions(const struct kap_catalog *c, uint64_t watermark);
/* Returns true if we need to know which entries a peer with this watermark has, to find our entries that were deleted
 * meanwhile. */
bool catalog_needs_versions(const struct kap_catalog *c, uint64_t watermark);
/* Returns true if we must conclude that `e` was deleted, given that a peer with this watermark lacks it and is not
 * partial. */
bool catalog_was_deleted(const struct kap_catalog *c, const struct entry *e, uint64_t watermark);
/* Adopts a peer's watermark that catalog_adopt_watermark() has refused because we had missed deletions, and ignores any
 * other. The caller has discarded the entries that were deleted below it. */
void catalog_adopt_missed_watermark(struct kap_catalog *c, uint64_t watermark);
/* If all listed peers are partial (catalog_is_partial()), keeps the entries that wait to be checked for deletion, and
 * adopts the missed watermark. */
void catalog_keep_if_all_partial(struct kap_catalog *c);
/* Clears `is_foreign` on all entries once every listed member has them. */
void catalog_clear_foreign(struct kap_catalog *c);

/* --- catalog_sync.c --- */
/* Sends an entry to all listed and linked peers, and schedules a comparison in case they do not acknowledge it. */
void catalog_push(struct kap_catalog *c, const struct entry *e);
/* Starts the comparisons that are due. */
void catalog_sync_tick(struct kap_catalog *c, int64_t now);
/* Sends the digests that acknowledge received entries. Call it when all entries are durable. */
void catalog_send_due_digests(struct kap_catalog *c);
/* Removes the tombstones that all listed members have, by raising the watermark. This function and the next are in
 * catalog.c. */
void catalog_collect_tombstones(struct kap_catalog *c);
/* Returns true if there are tombstones to collect and no other members. A timer must then collect them, as no peer's
 * digest will trigger that. */
bool catalog_must_collect_alone(const struct kap_catalog *c);

#endif
