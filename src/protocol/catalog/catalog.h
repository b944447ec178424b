/* The catalog: the replicated key-value store of a cluster. It contains the definitions (tasks, handlers, users and so
 * on), the member list and the gossip keys, and every member has all of it. This module is a state machine without I/O.
 * Its driver (cluster/membership/cluster_catalog.c) supplies the network, the database ("the store") and the clock.
 *
 * Entries. The key of an entry is its kind and ID, and its value is an opaque blob. A deleted entry remains as a
 * tombstone. Each version has a stamp, which is a timestamp of a hybrid logical clock (hlc.h). The higher stamp wins;
 * on equal stamps, the larger member ID.
 *
 * Replication. A change is sent to every listed member (one that is in the member list) as soon as it is durable here.
 * To find lost changes, members compare digests, which are hashes of their entries in 256 buckets. They do so when an
 * RPC connection (a "link") is established, while a change is not acknowledged, and at every full-sync interval.
 * Digests and acknowledgements cover only durable entries. Two members "agree" when their digests are equal.
 *
 * Tombstones. A tombstone is removed ("collected") when every listed member has agreed since it was stored, never by
 * age. On a single server that takes seconds. Tombstones of members are permanent. The watermark is the stamp up to
 * which tombstones were collected, and new changes always get stamps above it. An unknown entry below the watermark is
 * ignored if its sender does not know that watermark, as it may have been deleted. catalog_return.c has the rules for a
 * member that has missed collected tombstones.
 *
 * Usage. The inputs are kap_catalog_put() and kap_catalog_drop() for local changes, kap_catalog_receive(),
 * kap_catalog_store_done(), kap_catalog_set_members(), kap_catalog_set_link() and kap_catalog_tick(). While it handles
 * an input, the catalog calls the functions of struct kap_catalog_io, which must not call inputs. Stamps use the wall
 * time of the configured clock, and timers its monotonic time. Invalid messages are counted and reported as notices.
 *
 * Ownership: arguments are copied. What callbacks and look-ups provide is borrowed until the next input.
 *
 * Threads: not thread-safe. The server uses it on the control loop. */
#ifndef KAP_PROTOCOL_CATALOG_CATALOG_H
#define KAP_PROTOCOL_CATALOG_CATALOG_H

#include "base/containers/buf.h"
#include "base/error.h"
#include "base/numbers/uuid.h"
#include "base/time/clock.h"

struct kap_catalog;

/* Limits: the size of a blob, the number of entries including tombstones, and the length of an ID. */
enum { KAP_CATALOG_BLOB_BYTES = 4 << 20, KAP_CATALOG_ENTRIES = 1 << 20, KAP_CATALOG_ID_BYTES = 1024 };

enum kap_catalog_kind {
    KAP_CATALOG_TASK,
    KAP_CATALOG_TEMPLATE,
    KAP_CATALOG_HANDLER,
    KAP_CATALOG_SILENCE,
    KAP_CATALOG_CONFIG,
    /* The member list. Only protocol/members/member.h writes it. */
    KAP_CATALOG_MEMBER,
    KAP_CATALOG_USER,
    /* The gossip keys. Only protocol/members/keyring.h writes them. The entry is never dropped, and a removed member
     * does not keep it. */
    KAP_CATALOG_KEYRING,
    /* Says whether writes to a database are forwarded. */
    KAP_CATALOG_DATABASE,
    KAP_CATALOG_ON_CALL,
    KAP_CATALOG_INHIBITION,
    KAP_CATALOG_RETIREMENT,
    KAP_CATALOG_HEARTBEAT,
    KAP_CATALOG_KINDS,
};
const char *kap_catalog_kind_name(enum kap_catalog_kind kind); /* Returns a name for messages, such as "task". */

/* One version of an entry. */
struct kap_catalog_entry {
    enum kap_catalog_kind kind;
    struct kap_str id, blob;
    /* The entry is a tombstone. Its `blob` is empty, except after kap_catalog_suspend_member(). */
    bool deleted;
    /* This member had the entry before it was added to its cluster, and not all members have it yet. */
    bool is_foreign;
    /* Time of the change, by the hybrid logical clock (hlc.h). */
    uint64_t stamp;
    /* The ID of the member that wrote this version. On a removed member, an entry that it has kept ("inherited") from
     * its former cluster has "<CLUSTER-ID>" instead. One that was restored on a new server has
     * "<MEMBER-ID,MEMBER-ID>", with members of the backup. A '?' follows if the entry is provisional
     * (kap_catalog_put_provisional()). */
    struct kap_str origin;
};

/* Conditions that the catalog reports to its driver. The names in backticks are fields of struct kap_catalog_notice. */
enum kap_catalog_notice_kind {
    /* A change from `member` was refused, as its stamp is over a century ahead. */
    KAP_CATALOG_CLOCK_AHEAD,
    /* Two versions of an entry met after a member was added, and `winner` has replaced `loser`. */
    KAP_CATALOG_CONFLICT,
    /* A message from `member` is invalid; `text` says why. */
    KAP_CATALOG_BAD_MESSAGE,
    /* An entry could not be stored. The store will be retried. */
    KAP_CATALOG_STORE_FAILED,
    /* An entry from `member` was refused, as it exceeds a limit. */
    KAP_CATALOG_FULL,
    /* We agree with `member` again, after a difference. */
    KAP_CATALOG_IN_SYNC,
    /* `loser` is discarded, as it was deleted while this member was away. */
    KAP_CATALOG_DISCARDED,
};
struct kap_catalog_notice {
    enum kap_catalog_notice_kind kind;
    struct kap_str member;
    const char *text;
    /* The versions concerned, for the server's log and for a backup. KAP_CATALOG_CONFLICT sets both, and
     * KAP_CATALOG_DISCARDED sets `loser`. */
    const struct kap_catalog_entry *loser, *winner;
};

/* The outputs of the catalog, which its driver implements. */
struct kap_catalog_io {
    /* Sends a message to the catalog of another member. The message may be lost. */
    void (*send)(void *ctx, struct kap_str member, struct kap_str bytes);
    /* Begins to store an entry. The driver reports the result later with kap_catalog_store_done() and `token`. Entries
     * must be stored in the order of the calls. */
    void (*store)(void *ctx, const struct kap_catalog_entry *e, uint64_t token);
    /* Removes an entry from the store, usually a collected tombstone. No result is reported. */
    void (*forget)(void *ctx, enum kap_catalog_kind kind, struct kap_str id);
    /* Stores the watermark together with the entries. */
    void (*set_watermark)(void *ctx, uint64_t watermark);
    /* Reports a change of an entry, which can be read already. A repetition of a known version is not reported. `local`
     * is true for a put or drop on this member, and for the undoing of one. */
    void (*changed)(void *ctx, const struct kap_catalog_entry *e, bool local);
    /* Reports the result of the local change with this token: KAP_OK if it is durable, or KAP_EIO if the store refused
     * it and it was undone. A silence that the store refuses stays in effect in memory, and gets KAP_OK. */
    void (*done)(void *ctx, uint64_t token, enum kap_status status);
    /* Reports one of the conditions of enum kap_catalog_notice_kind. */
    void (*notice)(void *ctx, const struct kap_catalog_notice *n);
    void *ctx;
};

struct kap_catalog_config {
    /* ID of this member. */
    struct kap_str self;
    const struct kap_clock *clock;
    /* Interval at which digests are compared with all members. 0 selects 5 minutes. */
    int64_t full_sync_ns;
    /* When this member is added to a cluster, the cluster's version of a definition normally wins. This function
     * returns true if `mine` must win instead, because `theirs` (which may be a tombstone) would stop something that
     * runs. It is called with `io.ctx`, and may be NULL. */
    bool (*should_keep_own)(void *ctx, const struct kap_catalog_entry *mine, const struct kap_catalog_entry *theirs);
    /* Returns true while changes of this kind result from the removal of this member, such as the disabling of its
     * tasks. An inherited entry keeps its `origin` through such a change. May be NULL. */
    bool (*is_removing)(void *ctx, enum kap_catalog_kind kind);
    /* Tests disable these rules, to show that they detect the resulting errors. With `no_tombstones`, a drop leaves no
     * tombstone. With `no_durable_gate`, a change counts as durable before it is stored. With `no_repair`, a digest
     * that differs starts no exchange of entries. */
    struct kap_catalog_faults {
        bool no_tombstones, no_durable_gate, no_repair;
    } faults;
};

/* Creates an empty catalog. Both structs are copied; the clock must outlive the catalog. */
struct kap_catalog *kap_catalog_new(const struct kap_catalog_config *config, const struct kap_catalog_io *io);
/* Frees the catalog, without calling `io.done` for unfinished changes. Accepts NULL. */
void kap_catalog_free(struct kap_catalog *c);

/* Loads a stored entry or tombstone at the start, before any input. It invokes no callbacks. */
void kap_catalog_load(struct kap_catalog *c, const struct kap_catalog_entry *e);
/* Loads the value that `io.set_watermark` has stored, or 0 if there is none, and drops the loaded tombstones that it
 * covers. Call it after loading the entries. It invokes no callbacks. */
void kap_catalog_load_watermark(struct kap_catalog *c, uint64_t watermark);
/* Records that the store has lost entries, so that other members do not take their absence for a deletion. */
void kap_catalog_note_loss(struct kap_catalog *c);

/* Creates or replaces an entry, which can be read at once. `io.done` reports the result with `token`, unless that is 0.
 * If the store refuses the change, one with a token is undone, and one without is stored again later. Returns
 * KAP_ELIMIT if the blob is too large or the catalog is full, and KAP_EINVAL for an invalid ID. */
enum kap_status kap_catalog_put(struct kap_catalog *c, enum kap_catalog_kind kind, struct kap_str id,
                                struct kap_str blob, uint64_t token, struct kap_error *err);
/* Like kap_catalog_put(), but marks the entry as provisional. A server with [cluster] join uses this for definitions
 * that come from its configuration, which it can create again. When servers join, a provisional entry counts as no
 * conflict (outline.h), and loses against the other version. A provisional user of a server that was never in a cluster
 * is deleted when the server is added, as the cluster may have deleted that user before. */
enum kap_status kap_catalog_put_provisional(struct kap_catalog *c, enum kap_catalog_kind kind, struct kap_str id,
                                            struct kap_str blob, uint64_t token, struct kap_error *err);
/* Returns true if this version of an entry was written by kap_catalog_put_provisional(). */
bool kap_catalog_is_provisional(const struct kap_catalog_entry *e);
/* Replaces an entry by an empty tombstone; `token` works as in kap_catalog_put(). If the entry does not exist, it
 * succeeds and calls `io.done` at once. */
enum kap_status kap_catalog_drop(struct kap_catalog *c, enum kap_catalog_kind kind, struct kap_str id, uint64_t token,
                                 struct kap_error *err);
/* Replaces the entry of a listed member by a tombstone that keeps its blob, so that the member can be listed again.
 * kap_catalog_drop() makes the deletion final. */
void kap_catalog_suspend_member(struct kap_catalog *c, struct kap_str id);
/* Replaces the tombstone of a suspended member by an entry. That gets the stamp right after the tombstone's, so it
 * loses against what the member itself or an operator has written since, even if that has not arrived here yet. */
void kap_catalog_resume_member(struct kap_catalog *c, struct kap_str id, struct kap_str blob);
/* Returns the entry, or NULL if it does not exist or is a tombstone. */
const struct kap_catalog_entry *kap_catalog_get(struct kap_catalog *c, enum kap_catalog_kind kind, struct kap_str id);
/* Returns true if this member was never in a cluster, or has not agreed with another member since it was added. */
bool kap_catalog_is_new(const struct kap_catalog *c);
/* Returns the entry if it is a tombstone, and otherwise NULL. */
const struct kap_catalog_entry *kap_catalog_get_tombstone(struct kap_catalog *c, enum kap_catalog_kind kind,
                                                          struct kap_str id);
/* Returns true if the entry is a tombstone. */
bool kap_catalog_has_tombstone(struct kap_catalog *c, enum kap_catalog_kind kind, struct kap_str id);
/* Calls `fn` for each entry of a kind except tombstones, in byte order of the IDs, until `fn` returns false. */
void kap_catalog_each(struct kap_catalog *c, enum kap_catalog_kind kind,
                      bool (*fn)(void *ctx, const struct kap_catalog_entry *e), void *ctx);
/* Like kap_catalog_each(), for the tombstones of a kind. */
void kap_catalog_each_tombstone(struct kap_catalog *c, enum kap_catalog_kind kind,
                                bool (*fn)(void *ctx, const struct kap_catalog_entry *e), void *ctx);

/* Handles a message from the catalog of another member. It is ignored if that member is not listed. */
void kap_catalog_receive(struct kap_catalog *c, struct kap_str member, struct kap_str bytes);
/* Reports the result of the `io.store` call with this token. */
void kap_catalog_store_done(struct kap_catalog *c, uint64_t token, bool ok);
/* Counts all stores in progress as failed, because the disk does not respond. Their results are ignored if they still
 * arrive. A refused change may yet reach the disk, so the previous version is stored again after it. */
void kap_catalog_abandon_stores(struct kap_catalog *c);
/* Returns true if the current version of an entry is durable here, and is known to be durable at `member`. */
bool kap_catalog_is_durable_at(const struct kap_catalog *c, enum kap_catalog_kind kind, struct kap_str id,
                               struct kap_str member);
/* Returns the number of changes that have become durable here since `member` last agreed with us, or 0 if it is not
 * listed. */
uint64_t kap_catalog_lag(const struct kap_catalog *c, struct kap_str member);
/* Returns for how many nanoseconds kap_catalog_lag() has been above 0. Time before the member was linked and listed
 * does not count. */
int64_t kap_catalog_lag_ns(const struct kap_catalog *c, struct kap_str member);
/* Sets the IDs of all listed members, whether they run or not. Our own ID may be among them. */
void kap_catalog_set_members(struct kap_catalog *c, const struct kap_str *ids, size_t n);
/* Reports that the link to a member was established or lost. */
void kap_catalog_set_link(struct kap_catalog *c, struct kap_str member, bool up);
/* Runs the timers that are due: retries of failed stores, and comparisons of digests. */
void kap_catalog_tick(struct kap_catalog *c);
/* Returns the monotonic time at which kap_catalog_tick() is due, or INT64_MAX if no timer runs. */
int64_t kap_catalog_deadline(const struct kap_catalog *c);

/* Marks the entries that were restored from a backup with this member as inherited from the member's cluster. Call it
 * for each member of that cluster before kap_catalog_rebase(). */
void kap_catalog_inherit_restored(struct kap_catalog *c, struct kap_str member, struct kap_str cluster);
/* Prepares the catalog when this member is added to the cluster with the ID `cluster`. Its tombstones, member list and
 * gossip keys are removed. Its definitions become older than all of the cluster's, and are stored again. They also
 * become foreign (`is_foreign`), unless they are provisional or inherited from that cluster. So the cluster's versions
 * win unless `config.should_keep_own` objects, and each loser is reported as KAP_CATALOG_CONFLICT. A definition that it
 * has inherited from that same cluster, and has not changed, stays only if the cluster still has it. */
void kap_catalog_rebase(struct kap_catalog *c, struct kap_str cluster);
/* Lets this member's definitions win against provisional entries of the cluster. Call it after kap_catalog_rebase() if
 * this member has itself asked to be added. */
void kap_catalog_prefer_own(struct kap_catalog *c);
/* Inserts an entry with so low a stamp that any later change replaces it. An existing entry is left alone. It is used
 * after kap_catalog_rebase(), for the entries that a member receives while it is being added. */
void kap_catalog_seed(struct kap_catalog *c, enum kap_catalog_kind kind, struct kap_str id, struct kap_str blob);
/* Adapts the catalog when this member was removed from the cluster with the ID `cluster`. Definitions stay, and all but
 * the foreign ones are marked as inherited (see `origin`). Tombstones, the gossip keys and all other members are
 * removed. */
void kap_catalog_detach(struct kap_catalog *c, struct kap_str cluster);

/* Returns true if a member that is listed and linked has agreed with us at least once. */
bool kap_catalog_has_agreed_peer(const struct kap_catalog *c);

/* Returns by how many nanoseconds the clock of a member is ahead of the median of all members' clocks; the result is
 * negative if it is behind. Of two clocks, the earlier one is the median. `member` may be our own ID. Returns 0 while
 * the member's clock is unknown. Our own clock counts as the median if it is within 2 s of it. */
int64_t kap_catalog_clock_ahead_ns(const struct kap_catalog *c, struct kap_str member);

/* Catalog messages carry the wall time of their sender, so the catalog also knows the median of the members' clocks.
 * That median equals our own clock, clamped between the two middle clocks of the other members, which are these bounds.
 * Each bound is a wall time minus our monotonic time, so it stays valid when our wall clock is set. The struct is all
 * zeros if no other clock is known. */
struct kap_median_bounds {
    bool has_low, has_high;
    int64_t low_ns, high_ns;
};

/* Returns the bounds that result from the clocks of the linked members. */
struct kap_median_bounds kap_catalog_get_median_bounds(const struct kap_catalog *c);
/* Returns by how many nanoseconds the median is ahead of our wall clock. `own_ns` is our wall time minus our monotonic
 * time. Thread-safe. */
int64_t kap_median_find_offset(struct kap_median_bounds bounds, int64_t own_ns);

struct kap_catalog_stats {
    /* Current numbers of live entries, tombstones, versions that are not durable yet, and members with which a
     * comparison is pending. */
    size_t entries, tombstones, unstored, peers_behind;
    /* The number of `unstored` versions that the store has refused. The others are still being written. */
    size_t failed_stores;
    /* Totals: changes sent to members, comparisons because a member may differ, changes refused for their stamp,
     * invalid messages, and collected tombstones. */
    uint64_t pushes, repairs, refused, bad_messages, collected;
    /* Hash of all durable entries. Members with equal digests have equal content. */
    uint64_t digest;
};
/* Returns the current sizes, the totals since the start, and the digest. */
struct kap_catalog_stats kap_catalog_stats(const struct kap_catalog *c);

#endif
