/* Points have *waited* if their write lay unread or queued at its server for a second or longer, as during a pause, or
 * if the cluster's view changed before it was committed. Writes that arrived after it may have been processed first,
 * and the level that their newer points have given an alert must prevail. Any other old point is its sender's latest
 * word, and counts as such.
 *
 * Threads: the value belongs to the calling thread. node.c implements the functions. */
#ifndef KAP_STREAM_RUNTIME_WAITED_POINTS_H
#define KAP_STREAM_RUNTIME_WAITED_POINTS_H

#include <stdbool.h>

/* Returns whether the points that this thread is processing have waited. All replicas get the same result. */
bool kap_points_have_waited(void);
/* Sets that result until the next kap_pin_entry(). */
void kap_set_points_waited(bool have_waited);

#endif
