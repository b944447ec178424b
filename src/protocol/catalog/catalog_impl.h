/* What the files of the catalog share. Private to cluster/catalog*.c. */
#ifndef KAP_PROTOCOL_CATALOG_CATALOG_IMPL_H
#define KAP_PROTOCOL_CATALOG_CATALOG_IMPL_H

#include "base/duration.h"
#include "base/map.h"
#include "base/mem.h"
#include "protocol/catalog/catalog.h"
#include "protocol/catalog/hlc.h"

enum { BUCKETS = 256, MESSAGE_BYTES = 1 << 20 };

enum { NOTHING_COLLECTED = 1 }; /* the watermark of a member that is known to others */
enum {
    INHERITED_STAMP = 1, /* of a former member's copy, which waits to be replaced or discarded. It is never sent */
    FOREIGN_STAMP,       /* older than anything that a cluster has */
};

#define RETRY_NS KAP_S /* store again, compare again */
#define RETRY_MAX_NS (15 * KAP_S)
#define ROUND_NS (5 * KAP_S) /* one peer in turn is compared with */

struct entry {
    struct kap_catalog_entry e; /* strings owned */
    uint64_t durable_hash;      /* of the version that is durable; 0: none */
    uint64_t durable_seq;       /* when it became so, in our own count */
    uint64_t token;             /* of the latest store, 0: it was answered */
    bool is_unstored;           /* the latest version is not durable */
    bool needs_push;            /* send it to the others then */
    int64_t retry_store_at_ns;  /* INT64_MAX: not due */
    uint8_t bucket;
};

/* What an entry was before a change of this member, so that the change can be undone. */
struct undo_record {
    struct kap_catalog_entry e; /* blob and origin are owned; kind and ID are not set */
    bool existed, was_unstored, needed_push;
};

/* A store that was not answered yet. */
struct pending_store {
    uint64_t token, user_token;
    struct entry *entry;      /* NULL: the entry is gone */
    bool is_retry;            /* it has failed before, so that later changes may be durable already */
    struct undo_record *undo; /* owned; NULL: nobody is told of a failure, so it is stored again instead of undone */
};

struct peer {
    char *id;
    bool is_listed, is_linked;
    bool needs_compare; /* compare at sync_at */
    bool is_repairing;  /* a difference was seen */
    bool is_digest_due; /* send our digest when all is durable */
    int64_t compare_at_ns, pause_ns;
    uint64_t agreed_seq;            /* our count when its content was last seen equal to ours */
    int64_t lags_since_ns;          /* since when there is more, and it is linked and listed */
    int64_t ahead_ns;               /* its clock, of ours, when it was heard last */
    int64_t wall_offset_ns;         /* the same of our monotonic clock */
    bool has_clock, has_link_clock; /* it was heard at all; on the present link */
    bool is_partial;                /* see catalog_is_partial() */
};

struct kap_catalog {
    char *self;
    struct kap_catalog_config config;
    struct kap_catalog_io io;
    struct kap_hlc hlc;
    struct kap_map *kinds[KAP_CATALOG_KINDS];
    uint64_t buckets[BUCKETS], digest;
    uint64_t watermark, durable_seq, last_token;
    struct pending_store *stores;
    size_t nstores, stores_cap;
    size_t failed_stores;      /* entries with store_again_at, and those that are being stored again */
    bool is_new;               /* was added, and has not agreed with another member since */
    bool lacks_entries;        /* It has lost or missed some, and has not agreed with another member since. */
    uint64_t missed_watermark; /* the highest one of a peer that it could not adopt */
    bool prefers_own;          /* see kap_catalog_prefer_own() */
    struct peer **peers;
    size_t npeers, peers_cap, next_peer;
    int64_t full_sync_at_ns, round_at_ns;
    int64_t clock_check_at_ns,
        own_wall_offset_ns; /* when our clock is checked for a step, and its lead at the last check */
    struct kap_catalog_stats stats;
};

static inline int64_t catalog_now(const struct kap_catalog *c)
{
    return kap_clock_mono(c->config.clock);
}
/* Not while a store has failed either: what is in no digest would count as seen by all. */
static inline bool catalog_is_durable(const struct kap_catalog *c)
{
    return (c->nstores == 0 && c->failed_stores == 0) || c->config.faults.no_durable_gate;
}
/* An entry that it lacks need not have been deleted. */
static inline bool catalog_is_partial(const struct kap_catalog *c)
{
    return c->is_new || c->lacks_entries || c->missed_watermark > c->watermark;
}
/* The time for stamps: that of most members, so that changes here and elsewhere have the right order, also while
 * members do not reach each other. */
int64_t catalog_median_wall(const struct kap_catalog *c);
void catalog_report(struct kap_catalog *c, enum kap_catalog_notice_kind kind, struct kap_str member, const char *text);
/* What a peer sent: applied if it is newer. `watermark`: the peer's when it sent it. */
void catalog_apply(struct kap_catalog *c, struct kap_str member, const struct kap_catalog_entry *e, uint64_t watermark);
bool catalog_adopt_watermark(struct kap_catalog *c, uint64_t watermark); /* of a peer; true: it is new */
void catalog_note_agreement(struct kap_catalog *c);                      /* with another member */
struct entry *catalog_find(const struct kap_catalog *c, unsigned kind, struct kap_str id);
/* Does a come after b? */
bool catalog_is_newer(uint64_t stamp_a, struct kap_str origin_a, uint64_t stamp_b, struct kap_str origin_b);

void catalog_raise_watermark(struct kap_catalog *c, uint64_t watermark);
void catalog_store_version(struct kap_catalog *c, struct entry *e, uint64_t stamp, struct kap_str origin);
void catalog_discard(struct kap_catalog *c, struct kap_str member, struct entry *e, uint64_t watermark);

/* catalog_return.c */
bool catalog_has_missed_deletions(const struct kap_catalog *c, uint64_t watermark);
/* Whether a list of the versions of a peer with that watermark may show deleted entries. */
bool catalog_needs_versions(const struct kap_catalog *c, uint64_t watermark);
/* `watermark`: of a peer that lacks the entry, and is not partial. */
bool catalog_was_deleted(const struct kap_catalog *c, const struct entry *e, uint64_t watermark);
void catalog_end_return(struct kap_catalog *c, uint64_t watermark); /* The deleted entries are discarded. */
void catalog_keep_if_all_partial(struct kap_catalog *c);
void catalog_clear_foreign(struct kap_catalog *c);

/* catalog_sync.c */
void catalog_push(struct kap_catalog *c, const struct entry *e);
void catalog_sync_tick(struct kap_catalog *c, int64_t now);
void catalog_send_due_digests(struct kap_catalog *c); /* nothing is being stored: sends the digests that are due */
void catalog_collect_tombstones(struct kap_catalog *c);
/* There are tombstones to remove, and no other member whose digest would cause that. */
bool catalog_must_collect_alone(const struct kap_catalog *c);

#endif
