/* The history of alerts: changes of levels, and ended deliveries. They are written in chapters. A chapter is one record
 * of a journal, with the entries of a quarter of a second. Names that several entries have in common are stored once in
 * a chapter. The deliveries of other members are *copies*: their chapters, with the member's ID in front.
 * Ownership: the journal is borrowed; arguments are copied. Threads: all. */
#ifndef KAP_HISTORY_BLOCKS_H
#define KAP_HISTORY_BLOCKS_H

#include "history/entries.h"
#include "stream/runtime/snapshot.h"
#include "history/record_pages.h"

struct kap_history_blocks;

/* `self`: the ID of this member, copied. `copies` may be NULL. */
struct kap_history_blocks *kap_history_blocks_new(struct kap_journal *journal, struct kap_journal *copies,
                                                  const char *self);
void kap_history_blocks_free(struct kap_history_blocks *h); /* writes the last chapter to the journal; NULL is fine */

/* `at_ns`: wall clock. */
void kap_history_blocks_add_change(struct kap_history_blocks *h, const struct kap_listed_alert *a, bool silenced,
                                   int64_t at_ns);
void kap_history_blocks_add_delivery(struct kap_history_blocks *h, const struct kap_recorded_delivery *d);
/* Writes the present chapter to the journal. */
void kap_history_blocks_end_block(struct kap_history_blocks *h);
/* The same if it is due. Returns the milliseconds until it is due; 0: the chapter is empty. */
int64_t kap_history_blocks_tick(struct kap_history_blocks *h, int64_t now_ns);

struct kap_history_reader {
    const struct kap_history_query *q;
    void *ctx;
    /* Each may be NULL. They return false to stop reading. */
    bool (*change)(void *ctx, const struct kap_recorded_change *c);
    bool (*delivery)(void *ctx, const struct kap_recorded_delivery *d);
};
/* Reads the history, newest first. */
void kap_history_blocks_read(struct kap_history_blocks *h, const struct kap_history_reader *rd);
/* Reads one record of the journal in the same way. Other kinds of records are skipped. False: the reader has
 * stopped. */
bool kap_history_read_record(const struct kap_history_reader *rd, int64_t time_ns, struct kap_str record);

/* The changes, and the deliveries, as members copy them from each other. */
struct kap_record_set kap_history_blocks_changes(struct kap_history_blocks *h);
struct kap_record_set kap_history_blocks_deliveries(struct kap_history_blocks *h);

/* legacy_records.c: reads records of versions 1 and 2, which have one entry each, and strings in such records. */
struct kap_str kap_history_read_string(struct kap_snap *r);
bool kap_history_read_legacy(const struct kap_history_reader *rd, int64_t time_ns, struct kap_str record);
static inline bool kap_history_matches(struct kap_str filter, struct kap_str text)
{
    return filter.n == 0 || kap_str_eq(filter, text);
}

#endif
