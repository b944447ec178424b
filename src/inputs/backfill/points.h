/* Points of many series, packed (inputs/backfill/pack.h), and handed out in the order of their times. An answer of InfluxDB has one series
 * after the other; a task gets them as they came.
 * Ownership: the caller's. Threads: one at a time; once all points are in, each reader may have its own. */
#ifndef KAP_INPUTS_BACKFILL_POINTS_H
#define KAP_INPUTS_BACKFILL_POINTS_H

#include "base/data/block.h"
#include "inputs/backfill/pack.h"

struct kap_past_points;

struct kap_past_points *kap_past_points_new(void);
void kap_past_points_free(struct kap_past_points *p); /* NULL is fine */
/* Points of one series from one database. They are sorted here when they are not; tags without a value are left out. */
void kap_past_points_add(struct kap_past_points *p, const struct kap_sym *db, const struct kap_sym *rp,
                         struct kap_block *b);
void kap_past_points_sort(struct kap_block *b);
/* Only those from one on; the block is sorted. */
void kap_past_points_add_some(struct kap_past_points *p, const struct kap_sym *db, const struct kap_sym *rp,
                              const struct kap_block *b, size_t first, size_t n);
/* The points of a series from the input log; `of` has its names and tags, and the pack is taken. Series that are added later in
 * other ways are copies: their points at times at which this one has a point are not handed out. */
void kap_past_points_add_logged(struct kap_past_points *p, const struct kap_point *of, struct kap_pack *pack,
                                bool is_sorted);
/* Moves all series of another one, which is empty then. */
void kap_past_points_move(struct kap_past_points *p, struct kap_past_points *from);
size_t kap_past_points_count(const struct kap_past_points *p);

/* To and from bytes, for files. What is read is added. KAP_EINVAL: the bytes are damaged. */
void kap_past_points_write(const struct kap_past_points *p, struct kap_buf *to);
enum kap_status kap_past_points_read(struct kap_past_points *p, struct kap_str bytes, const struct kap_sym *db,
                                     const struct kap_sym *rp, struct kap_error *err);

/* Calls fn for each point, those of one time in the order in which their series were added. A failure of fn ends it. */
typedef enum kap_status (*kap_past_fn)(void *ctx, const struct kap_point *p, struct kap_error *err);
enum kap_status kap_past_points_each(const struct kap_past_points *p, kap_past_fn fn, void *ctx, struct kap_error *err);

#endif
