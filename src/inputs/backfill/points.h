/* A set of past points of many series, kept compactly (pack.h) and iterated in the order of time. InfluxDB responds
 * with one series after the other, but a task must get the points interleaved, as they originally arrived. reader.c
 * uses one set for each hour that it reads.
 *
 * One thread at a time may change a set. Once it is complete, several threads may iterate over it. */
#ifndef KAP_INPUTS_BACKFILL_POINTS_H
#define KAP_INPUTS_BACKFILL_POINTS_H

#include "base/data/block.h"
#include "inputs/backfill/pack.h"

struct kap_past_points;

struct kap_past_points *kap_past_points_new(void);
void kap_past_points_free(struct kap_past_points *p); /* Accepts NULL. */
/* Adds a copy of a block, which has the points of one series, with the database `db` and the retention policy `rp`.
 * Sorts the block first if necessary. Tags with an empty value are left out. */
void kap_past_points_add(struct kap_past_points *p, const struct kap_sym *db, const struct kap_sym *rp,
                         struct kap_block *b);
/* Sorts the points of a block by time. Points with equal times keep their order. */
void kap_past_points_sort(struct kap_block *b);
/* Like kap_past_points_add(), but adds only `n` points from the index `first` on. The block must be sorted. */
void kap_past_points_add_some(struct kap_past_points *p, const struct kap_sym *db, const struct kap_sym *rp,
                              const struct kap_block *b, size_t first, size_t n);
/* Adds a series from the input log, and takes ownership of the pack's contents. `of` gives its database, policy,
 * measurement and tags. If the same series is added later from another source, its points at times that this one also
 * has are skipped as copies. */
void kap_past_points_add_logged(struct kap_past_points *p, const struct kap_point *of, struct kap_pack *pack,
                                bool is_sorted);
/* Moves all series of `from` into `p`, and leaves `from` empty. */
void kap_past_points_move(struct kap_past_points *p, struct kap_past_points *from);
/* Returns the number of points in all series. */
size_t kap_past_points_count(const struct kap_past_points *p);

/* Appends the set in binary form for a file, without databases and policies. */
void kap_past_points_write(const struct kap_past_points *p, struct kap_buf *to);
/* Adds the points of that binary form to the set, with the given database and policy. Returns KAP_EINVAL if the bytes
 * are damaged. */
enum kap_status kap_past_points_read(struct kap_past_points *p, struct kap_str bytes, const struct kap_sym *db,
                                     const struct kap_sym *rp, struct kap_error *err);

/* Receives one point, which is valid only during the call. A failure ends the iteration. */
typedef enum kap_status (*kap_past_fn)(void *ctx, const struct kap_point *p, struct kap_error *err);
/* Calls fn() for each point in the order of time. Points with equal times come in the order in which their series were
 * added. */
enum kap_status kap_past_points_each(const struct kap_past_points *p, kap_past_fn fn, void *ctx, struct kap_error *err);

#endif
