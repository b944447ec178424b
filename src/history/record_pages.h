/* One kind of records that members copy from each other, and the messages about it. A *page* has records with their times.
 * A *digest* has a checksum for each ten minutes, by which two members find the times in which their records differ.
 * Each record is known by keys, so one that arrives twice or by two ways is stored once.
 * Ownership: journals are borrowed. Threads: all, but only one stores pages. */
#ifndef KAP_HISTORY_RECORD_PAGES_H
#define KAP_HISTORY_RECORD_PAGES_H

#include "storage/journal.h"

/* The numbers are part of the messages. */
enum kap_record_kind {
    KAP_RECORDS_AUDIT,
    KAP_RECORDS_DELIVERIES,
    KAP_RECORDS_TEXTS,
    KAP_RECORDS_CHANGES,
    KAP_RECORDS_LOCATIONS,
    KAP_RECORD_KINDS
};

typedef bool (*kap_record_key_fn)(void *ctx, uint64_t key);

struct kap_record_set {
    struct kap_journal *own;    /* NULL: this member keeps no such records */
    struct kap_journal *copies; /* where those of the others are stored; may be `own` */
    /* Each member records the same events itself, so it needs copies only for times at which it was away. */
    bool is_recorded_by_all;
    void *ctx;
    /* The functions may be NULL. This one adds to `own` what is still in memory. */
    void (*write_pending)(void *ctx);
    /* Appends what the others get of a record of `own`; false: nothing. Without it they get the record. */
    bool (*share)(void *ctx, struct kap_str record, struct kap_buf *out);
    /* Calls `keep` with the key of each entry of a shared record, and appends a record of those that it accepts. False:
     * it has accepted none. Without it a record has one key, its hash. */
    bool (*filter)(struct kap_str shared, kap_record_key_fn keep, void *keep_ctx, struct kap_buf *out);
    /* It is called with each record of another member that was stored. */
    void (*on_stored)(void *stored_ctx, int64_t time_ns, struct kap_str record);
    void *stored_ctx;
};

struct record_keys { /* a set; zero is an empty one */
    uint64_t *v;
    size_t n, cap;
};
void record_keys_done(struct record_keys *k);

struct record_range {
    int64_t from_ns, to_ns; /* both are part of it */
};

/* Appends the digest of a range, and adds the keys of its records to `keys`. Each may be NULL. */
void record_make_digest(const struct kap_record_set *s, struct record_range range, struct kap_buf *digest,
                        struct record_keys *keys);
/* The ranges in which `theirs` has records and differs from `ours`, the newest first. Returns their number; owned. */
size_t record_compare_digests(struct kap_str ours, struct kap_str theirs, struct record_range **ret);

/* Appends a page of the records behind `position` in `own`, or else in `copies`. True: it is the last page. */
bool record_page_read(const struct kap_record_set *s, bool own, struct record_range range,
                      struct kap_journal_position *position, struct kap_buf *page);
/* Stores what a page has beyond `known`, and adds the keys. `known` NULL: the keys are looked up at the times of the
 * page. */
void record_page_store(const struct kap_record_set *s, struct kap_str page, struct record_keys *stored_keys);
void record_page_add(struct kap_buf *page, int64_t time_ns, struct kap_str record);

#endif
