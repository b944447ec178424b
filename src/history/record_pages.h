/* Lets the members of a cluster copy journal records (the audit log and the alert history) to each other. This module
 * compares and encodes the records; cluster/records/records.c exchanges the messages.
 *
 * - A record set describes one kind of record, and the journals that store it.
 * - A key is a hash that identifies a record, or an entry in it. A record that arrives twice, or from two members, is
 *   thus stored only once.
 * - A digest has a checksum of the keys for each ten minutes. Two members compare digests to find the times in which
 *   their records differ.
 * - A page is a sequence of records with their times, which fits into one message.
 *
 * Ownership: the journals are borrowed. Threads: any, but only one thread may store pages. */
#ifndef KAP_HISTORY_RECORD_PAGES_H
#define KAP_HISTORY_RECORD_PAGES_H

#include "storage/journal.h"

/* The kinds of record sets. The values are sent to other members, so they must not change. */
enum kap_record_kind {
    /* The audit log. */
    KAP_RECORDS_AUDIT,
    /* Ended deliveries of events to handlers. */
    KAP_RECORDS_DELIVERIES,
    /* The texts of notifications. */
    KAP_RECORDS_TEXTS,
    /* Changes of alert levels. */
    KAP_RECORDS_CHANGES,
    /* The locations of the hosts of alerts. */
    KAP_RECORDS_LOCATIONS,
    KAP_RECORD_KINDS
};

/* Returns true to keep the entry with this key. */
typedef bool (*kap_record_key_fn)(void *ctx, uint64_t key);

struct kap_record_set {
    /* The journal with this member's records, or NULL if it keeps none of this kind. */
    struct kap_journal *own;
    /* The journal for the records of other members. It may be the same as `own`. */
    struct kap_journal *copies;
    /* Every member records the same events itself, and needs copies only for the times at which it was absent. */
    bool is_recorded_by_all;
    /* The context of `write_pending` and `share`. Each of the callbacks below may be NULL. */
    void *ctx;
    /* Adds the records that are still being assembled in memory to `own`. */
    void (*write_pending)(void *ctx);
    /* Appends to `out` the form in which other members get a record of `own`, or returns false if they do not get it.
     * By default they get it unchanged. */
    bool (*share)(void *ctx, struct kap_str record, struct kap_buf *out);
    /* Calls `keep` with the key of each entry of a shared record, and appends a record with the accepted entries to
     * `out`. Returns false if there are none. By default a record has a single key, which is its hash. */
    bool (*filter)(struct kap_str shared, kap_record_key_fn keep, void *keep_ctx, struct kap_buf *out);
    /* Called with each record of another member after it was stored. */
    void (*on_stored)(void *stored_ctx, int64_t time_ns, struct kap_str record);
    void *stored_ctx;
};

struct record_keys { /* A hash set of `n` keys. A zeroed struct is an empty set. */
    uint64_t *v;
    size_t n, cap;
};
void record_keys_done(struct record_keys *k);

struct record_range {
    int64_t from_ns, to_ns; /* Both ends are inclusive. */
};

/* Appends the digest of the own and copied records in `range` to `digest`, and adds their keys to `keys`. Either may be
 * NULL. */
void record_make_digest(const struct kap_record_set *s, struct record_range range, struct kap_buf *digest,
                        struct record_keys *keys);
/* Compares two digests, and finds the time ranges in which `theirs` has records and differs from `ours`. Returns their
 * number, and the ranges in *ret, newest first. The caller frees *ret. */
size_t record_compare_digests(struct kap_str ours, struct kap_str theirs, struct record_range **ret);

/* Appends a page of the records in `range` that follow *position, and advances *position. It reads s->own if `own` is
 * true, and s->copies otherwise. Returns true if this is the last page. */
bool record_page_read(const struct kap_record_set *s, bool own, struct record_range range,
                      struct kap_journal_position *position, struct kap_buf *page);
/* Stores in s->copies the records of a page whose keys are not in `stored_keys`, and adds their keys to that set.
 * Records that are too old for that journal are skipped. If `stored_keys` is NULL, the keys are looked up in the
 * journals, for the times that the page covers. */
void record_page_store(const struct kap_record_set *s, struct kap_str page, struct record_keys *stored_keys);
/* Appends one record to a page. */
void record_page_add(struct kap_buf *page, int64_t time_ns, struct kap_str record);

#endif
