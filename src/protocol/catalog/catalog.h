/* The catalog: definitions that every member has, as a sans-I/O state machine.
 *
 * An entry is (kind, id) with a blob or, when deleted, a tombstone, and a stamp of a hybrid logical clock. The last
 * writer wins; on equal stamps, the larger member ID. A change is sent to every listed member as soon as it is
 * durable here. Lost changes are found by comparing digests (256 buckets) when a link is established, while a
 * change is not acknowledged, and at every full-sync interval. Digests and acknowledgements contain only durable
 * entries.
 *
 * A tombstone is removed when every listed member was seen with the same durable content (never by age), so on a
 * single server within seconds; tombstones of members stay.
 * The watermark is the stamp up to which tombstones were removed. Changes always get stamps above
 * it. An entry below it is ignored if its sender does not know the watermark. catalog_return.c has the rules for a member
 * that has missed these tombstones.
 *
 * Inputs: kap_catalog_put/drop (this member's changes), _message (from peers), _stored (from the store), _members,
 * _link, _tick. Outputs are calls of struct kap_catalog_io while an input is handled; they must not call inputs.
 * Time: wall_ns for stamps, mono_ns for timers, both from the injected clock. Ownership: results of callbacks and
 * look-ups are borrowed until the next input; arguments are copied. Threads: one at a time. Failure: invalid
 * messages are counted and reported. Limits: KAP_CATALOG_BLOB_BYTES per blob, KAP_CATALOG_ENTRIES. */
#ifndef KAP_PROTOCOL_CATALOG_CATALOG_H
#define KAP_PROTOCOL_CATALOG_CATALOG_H

#include "base/buf.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/uuid.h"

struct kap_catalog;

enum { KAP_CATALOG_BLOB_BYTES = 4 << 20, KAP_CATALOG_ENTRIES = 1 << 20, KAP_CATALOG_ID_BYTES = 1024 };

enum kap_catalog_kind {
    KAP_CATALOG_TASK,
    KAP_CATALOG_TEMPLATE,
    KAP_CATALOG_HANDLER,
    KAP_CATALOG_SILENCE,
    KAP_CATALOG_CONFIG,
    KAP_CATALOG_MEMBER, /* written by protocol/members/member.h only */
    KAP_CATALOG_USER,
    KAP_CATALOG_KEYRING, /* written by protocol/members/keyring.h only; never dropped, stays behind when a member goes */
    KAP_CATALOG_DATABASE, /* whether writes to it are forwarded */
    KAP_CATALOG_ON_CALL,
    KAP_CATALOG_INHIBITION,
    KAP_CATALOG_KINDS,
};
const char *kap_catalog_kind_name(enum kap_catalog_kind kind); /* "task", "template", "handler", .. */

struct kap_catalog_entry {
    enum kap_catalog_kind kind;
    struct kap_str id, blob;
    bool deleted;    /* a tombstone; blob is empty */
    bool is_foreign; /* from before this member was added to its cluster, and not yet at all members */
    uint64_t stamp;  /* see hlc.h */
    /* The ID of the member that wrote it, or "<ID>" of the cluster from which a removed member has inherited it. '?' follows if
     * the entry is provisional. */
    struct kap_str origin;
};

enum kap_catalog_notice_kind {
    KAP_CATALOG_CLOCK_AHEAD,  /* a change of `member` was refused: no clock is that far ahead */
    KAP_CATALOG_CONFLICT,     /* at an add: `loser`, which this member brought along, was replaced */
    KAP_CATALOG_BAD_MESSAGE,  /* of `member`; text says why */
    KAP_CATALOG_STORE_FAILED, /* tried again */
    KAP_CATALOG_FULL,         /* an entry of a peer was refused: limit */
    KAP_CATALOG_IN_SYNC,      /* with `member`, after a difference */
    KAP_CATALOG_DISCARDED,    /* `loser` was deleted while this member was away */
};
struct kap_catalog_notice {
    enum kap_catalog_notice_kind kind;
    struct kap_str member;
    const char *text;
    const struct kap_catalog_entry *loser, *winner; /* CONFLICT: for the log and for a backup */
};

struct kap_catalog_io {
    /* Sends to a member's catalog; may lose it. */
    void (*send)(void *ctx, struct kap_str member, struct kap_str bytes);
    /* Makes it durable, then kap_catalog_store_done(token, ok). Entries are stored in the order of the calls. */
    void (*store)(void *ctx, const struct kap_catalog_entry *e, uint64_t token);
    /* Removes a tombstone that is no longer needed; no answer. */
    void (*forget)(void *ctx, enum kap_catalog_kind kind, struct kap_str id);
    void (*set_watermark)(void *ctx, uint64_t watermark); /* to be kept with the entries */
    /* After the change can be read. Called for every real change, not for a repetition. `local`: put or drop
     * here, or the undoing of one. */
    void (*changed)(void *ctx, const struct kap_catalog_entry *e, bool local);
    /* The change made here with this token is durable (KAP_OK), or was refused and is undone (KAP_EIO). A silence
     * that the store refuses holds in memory (KAP_OK). */
    void (*done)(void *ctx, uint64_t token, enum kap_status status);
    void (*notice)(void *ctx, const struct kap_catalog_notice *n);
    void *ctx;
};

struct kap_catalog_config {
    struct kap_str self; /* member ID */
    const struct kap_clock *clock;
    int64_t full_sync_ns; /* 0: 5 minutes */
    /* At an add the adder's definitions win, but for those of the added member that this keeps: `theirs` (it may be a
     * tombstone) would end what runs. Called with io.ctx; NULL: none. */
    bool (*should_keep_own)(void *ctx, const struct kap_catalog_entry *mine, const struct kap_catalog_entry *theirs);
    /* Whether changes of this kind are now made by the removal of this member, so entries stay inherited. NULL: never. */
    bool (*is_removing)(void *ctx, enum kap_catalog_kind kind);
    struct kap_catalog_faults { /* rules switched off by tests, to show that tests notice */
        bool no_tombstones, no_durable_gate, no_repair;
    } faults;
};

struct kap_catalog *kap_catalog_new(const struct kap_catalog_config *config, const struct kap_catalog_io *io);
void kap_catalog_free(struct kap_catalog *c);

/* At start, before any input: what the store holds. No callbacks. */
void kap_catalog_load(struct kap_catalog *c, const struct kap_catalog_entry *e);
void kap_catalog_load_watermark(struct kap_catalog *c, uint64_t watermark);
void kap_catalog_note_loss(struct kap_catalog *c); /* The store has lost entries. */

/* Changes made here. Visible at once; `token` (0: none) comes back in io.done when durable. If the store
 * refuses it, a change with a token is undone, and one without is stored again later.
 * KAP_ELIMIT: too large or too many; KAP_EINVAL: bad id. Dropping what is not there: KAP_OK, done is called.
 */
enum kap_status kap_catalog_put(struct kap_catalog *c, enum kap_catalog_kind kind, struct kap_str id,
                                struct kap_str blob, uint64_t token, struct kap_error *err);
/* What a server with [cluster] join defines from its configuration, and can define again. When servers join, such an
 * entry contradicts no other one (outline.h), and yields to it. A provisional user of a server that was never in a
 * cluster is deleted when the server is added, as the cluster may have deleted it before. */
enum kap_status kap_catalog_put_provisional(struct kap_catalog *c, enum kap_catalog_kind kind, struct kap_str id,
                                            struct kap_str blob, uint64_t token, struct kap_error *err);
bool kap_catalog_is_provisional(const struct kap_catalog_entry *e);
enum kap_status kap_catalog_drop(struct kap_catalog *c, enum kap_catalog_kind kind, struct kap_str id, uint64_t token,
                                 struct kap_error *err);
/* NULL: not there. Tombstones are not there. */
const struct kap_catalog_entry *kap_catalog_get(struct kap_catalog *c, enum kap_catalog_kind kind, struct kap_str id);
/* It was added to a cluster and has not agreed with another member since, or was never in one. */
bool kap_catalog_is_new(const struct kap_catalog *c);
/* Is there a tombstone? */
bool kap_catalog_has_tombstone(struct kap_catalog *c, enum kap_catalog_kind kind, struct kap_str id);
/* In byte order of the IDs; false from fn ends the walk. */
void kap_catalog_each(struct kap_catalog *c, enum kap_catalog_kind kind,
                      bool (*fn)(void *ctx, const struct kap_catalog_entry *e), void *ctx);

void kap_catalog_receive(struct kap_catalog *c, struct kap_str member, struct kap_str bytes);
void kap_catalog_store_done(struct kap_catalog *c, uint64_t token, bool ok);
/* Is the present version of an entry durable here and at this member, as far as we know? */
bool kap_catalog_is_durable_at(const struct kap_catalog *c, enum kap_catalog_kind kind, struct kap_str id,
                               struct kap_str member);
/* Changes made durable here since this member was last seen with the same content; 0: none, or no such member. */
uint64_t kap_catalog_lag(const struct kap_catalog *c, struct kap_str member);
/* For how many ns that has not been 0 since the member was linked and listed. */
int64_t kap_catalog_lag_ns(const struct kap_catalog *c, struct kap_str member);
/* All listed members, ourselves included or not; whether they are up does not matter. */
void kap_catalog_set_members(struct kap_catalog *c, const struct kap_str *ids, size_t n);
/* A link to a member came up or went down. */
void kap_catalog_set_link(struct kap_catalog *c, struct kap_str member, bool up);
void kap_catalog_tick(struct kap_catalog *c);
int64_t kap_catalog_deadline(const struct kap_catalog *c); /* mono_ns; INT64_MAX: none */

/* This member is being added to a cluster: what it holds becomes `is_foreign`, older than anything the adder has
 * (the adder's wins unless config.should_keep_own() says no; the loser is reported as CONFLICT), and its tombstones and members go. Everything is
 * stored again. A key ring goes as well. What it has inherited from that cluster, and not changed, stays only if the cluster has it. */
void kap_catalog_rebase(struct kap_catalog *c, struct kap_str cluster);
/* After rebase, if this member has asked to be added: provisional entries of the adder yield to its own. */
void kap_catalog_prefer_own(struct kap_catalog *c);
/* An entry that this member received while it is being added; any other version replaces it. After rebase. */
void kap_catalog_seed(struct kap_catalog *c, enum kap_catalog_kind kind, struct kap_str id, struct kap_str blob);
/* This member was removed: definitions stay, tombstones, the key ring and all members but `self` go. */
void kap_catalog_detach(struct kap_catalog *c, struct kap_str cluster);

/* A listed member that is linked has been seen with the same definitions as we have. */
bool kap_catalog_has_agreed_peer(const struct kap_catalog *c);

/* How far the clock of a member is ahead of that of most members; negative: behind. Of two, the earlier is taken for right.
 * Ourselves: our own ID. 0 as well while nothing is known of it. */
int64_t kap_catalog_clock_ahead_ns(const struct kap_catalog *c, struct kap_str member);

/* The median of the members' clocks is our own clock, kept between two clocks of other members. These are held as their leads over
 * our monotonic clock, so they stay right when our wall clock is set. Zeros: no other clock is known. */
struct kap_median_bounds {
    bool has_low, has_high;
    int64_t low_ns, high_ns;
};
struct kap_median_bounds kap_catalog_get_median_bounds(const struct kap_catalog *c);
/* How far the median is ahead of our wall clock, whose lead is `own_ns`. Any thread. */
int64_t kap_median_find_offset(struct kap_median_bounds bounds, int64_t own_ns);

struct kap_catalog_stats {
    size_t entries, tombstones, unstored, peers_behind;
    uint64_t pushes, repairs, refused, bad_messages, collected;
    uint64_t digest; /* of all durable content: equal digests, equal content */
};
struct kap_catalog_stats kap_catalog_stats(const struct kap_catalog *c);

#endif
