/* Applies posted alerts (alerts/state/events/posted_event.h) to the alert table, on the leader.
 *
 * Programs such as Prometheus post their alerts repeatedly. Several of them may post the same alert, each with its own
 * start time. Each start is a *firing*, which is one source of the row, and the row is open while any firing is. A
 * resolved firing stays as a source with the level OK, because earlier posts of it may still be waiting at another
 * member. An open-ended alert has a single firing without a start time.
 *
 * Threads: the caller holds the lock of the topics, except where noted. A function that takes `effects` may release the
 * lock to run them, so pointers to rows are invalid afterwards. */
#ifndef KAP_ALERTS_STATE_POSTED_H
#define KAP_ALERTS_STATE_POSTED_H

#include "alerts/state/events/event.h"

struct kap_effects;
struct kap_topics;

/* The number of open rows from which the API accepts no further open-ended alerts, which would never expire. */
enum { KAP_OPEN_ENDED_ROWS_MAX = 100000 };

/* A single post of an alert, with its `startsAt` and `endsAt`. `starts_ns` is 0 if the sender gave no start. */
struct kap_post {
    struct kap_event *ev;
    int64_t starts_ns, ends_ns;
};

/* Opens, extends or resolves the post's firing. */
void kap_posted_apply(struct kap_topics *ts, const struct kap_post *p, struct kap_effects *effects);
/* Resolves the open-ended alert with this ID in all topics to which it was posted. */
void kap_posted_close(struct kap_topics *ts, struct kap_str id, struct kap_effects *effects);

/* --- For any thread, without the lock --- */

/* Appends the command that calls kap_posted_close() on the leader. */
void kap_command_close(struct kap_str id, struct kap_buf *out);
/* Returns a topic in which an alert with this ID is open, or NULL if there is none. */
const struct kap_sym *kap_topics_find_open_alert(struct kap_topics *ts, struct kap_str id);
/* Returns the number of open rows in all topics. */
size_t kap_topics_count_open_rows(struct kap_topics *ts);
/* Returns the number of open rows in one topic. */
size_t kap_topics_count_open_in_topic(struct kap_topics *ts, struct kap_str topic);

#endif
