/* Stores the two main kinds of entries of the alert history: changes of alert levels, and deliveries (of one event to
 * one handler) that have ended. history.c is its only user.
 *
 * Entries are collected in a history block, which covers a quarter of a second and becomes one record of a journal
 * (storage/journal.h). Names that several entries share are stored only once in a block. The deliveries of other
 * cluster members are kept in a second journal as copies: their blocks, prefixed with the member's ID.
 *
 * Ownership: the journals are borrowed, and other arguments are copied. Threads: thread-safe. */
#ifndef KAP_HISTORY_BLOCKS_H
#define KAP_HISTORY_BLOCKS_H

#include "history/entries.h"
#include "stream/runtime/snapshot.h"
#include "history/record_pages.h"

struct kap_history_blocks;

/* `self` is the ID of this member. `copies` is the journal for the deliveries of other members, and may be NULL. */
struct kap_history_blocks *kap_history_blocks_new(struct kap_journal *journal, struct kap_journal *copies,
                                                  const char *self);
/* Adds the current block to the journal, and frees `h`. Accepts NULL. */
void kap_history_blocks_free(struct kap_history_blocks *h);

/* Adds a change of an alert's level at the wall-clock time `at_ns`. `silenced` says that no notification was sent. */
void kap_history_blocks_add_change(struct kap_history_blocks *h, const struct kap_listed_alert *a, bool silenced,
                                   int64_t at_ns);
/* Adds a delivery with the result of its last attempt, at the time of that attempt. */
void kap_history_blocks_add_delivery(struct kap_history_blocks *h, const struct kap_recorded_delivery *d);
/* Adds the current block to the journal, unless it is empty. */
void kap_history_blocks_end_block(struct kap_history_blocks *h);
/* Adds the current block to the journal if it is a quarter of a second old. Returns the milliseconds until it will be,
 * or 0 if no entries are waiting. */
int64_t kap_history_blocks_tick(struct kap_history_blocks *h, int64_t now_ns);

/* A query, and the callbacks that receive the matching entries. */
struct kap_history_reader {
    const struct kap_history_query *q;
    void *ctx;
    /* Either callback may be NULL. They return false to stop reading. */
    bool (*change)(void *ctx, const struct kap_recorded_change *c);
    bool (*delivery)(void *ctx, const struct kap_recorded_delivery *d);
};
/* Passes the entries that match the query to the reader, newest first. This includes those of the current block. */
void kap_history_blocks_read(struct kap_history_blocks *h, const struct kap_history_reader *rd);
/* Passes the matching entries of one journal record, whose time is `time_ns`, to the reader. Skips records that have
 * neither changes nor deliveries. Returns false if a callback has stopped the reading. */
bool kap_history_read_record(const struct kap_history_reader *rd, int64_t time_ns, struct kap_str record);

/* Return the descriptions by which members copy the changes, and the deliveries, to each other (record_pages.h). */
struct kap_record_set kap_history_blocks_changes(struct kap_history_blocks *h);
struct kap_record_set kap_history_blocks_deliveries(struct kap_history_blocks *h);

/* Reads a string as records of versions 1 and 2 encode it (legacy_records.c). The result points into the record. */
struct kap_str kap_history_read_string(struct kap_snap *r);
/* Does the work of kap_history_read_record() for a record of version 1 or 2, which has a single entry
 * (legacy_records.c). */
bool kap_history_read_legacy(const struct kap_history_reader *rd, int64_t time_ns, struct kap_str record);
/* Returns true if `text` passes a filter of a query. An empty filter matches everything. */
static inline bool kap_history_matches(struct kap_str filter, struct kap_str text)
{
    return filter.n == 0 || kap_str_eq(filter, text);
}

#endif
