/* Separates what a repeated post changes in a packed row (packed_row.c) from all the rest, so that only the former has
 * to be stored again. These *post times* are the post's arrival, the end that it states, and the expiry of each firing.
 * The functions are thread-safe. */
#ifndef KAP_ALERTS_STATE_POST_TIMES_H
#define KAP_ALERTS_STATE_POST_TIMES_H

#include "base/containers/buf.h"

/* Appends the post times of the row to `times`, and sets `*ret_shape` to a hash of the rest. Returns false unless the
 * row is an open alert that was posted in Alertmanager's format. */
bool kap_post_times_split(struct kap_str packed, struct kap_buf *times, uint64_t *ret_shape);
/* Appends the packed row with the post times of another row of the same shape. Returns false, and appends nothing, if
 * they do not fit. */
bool kap_post_times_apply(struct kap_str packed, struct kap_str times, struct kap_buf *out);

#endif
