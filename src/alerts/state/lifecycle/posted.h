/* Applies posted alerts (alerts/state/events/posted_event.h) to the alert table, on the leader.
 *
 * Programs such as Prometheus post their alerts repeatedly. Several of them may post the same alert, each with its own
 * start time. Each start is a *firing*, which is one source of the row, and the row is open while any firing is. A
 * resolved firing stays as a source with the level OK, because earlier posts of it may still be waiting at another
 * member. An open-ended alert has a single firing without a start time.
 *
 * Posts and closes count in the order of their arrival, even if they have *waited*: in a socket, which the receiving
 * member measures, or at a member that was absent (absence.h). The arrival of a request that has not waited is not
 * compared, so that a member with a slow clock can still open and close alerts. An end that a newer post has overtaken
 * shows that the present outage is a new one, which the old acknowledgement must not cover.
 *
 * A post's `startsAt` and `endsAt` are compared with those of earlier posts where possible, and not with this server's
 * clock, which may be wrong.
 *
 * Threads: the caller holds the lock of the topics, except where noted. A function that takes `effects` may release the
 * lock to run them, so pointers to rows are invalid afterwards. */
#ifndef KAP_ALERTS_STATE_POSTED_H
#define KAP_ALERTS_STATE_POSTED_H

#include "alerts/state/events/event.h"

struct kap_active_alert;
struct kap_effects;
struct kap_topics;

#define KAP_TASK_ALERTS_TOPIC "kapacitor" /* The topic of the alerts about the server's own problems. */

/* The number of open rows from which the API accepts no further open-ended alerts, which would never expire. */
enum { KAP_OPEN_ENDED_ROWS_MAX = 100000 };

/* A single post of an alert, with its `startsAt` and `endsAt`. `starts_ns` is 0 if the sender gave no start. */
struct kap_post {
    struct kap_event *ev;
    int64_t starts_ns, ends_ns;
    /* How long the post has waited at the member that received it, or 0. */
    int64_t waited_ns;
};

/* Opens, extends or resolves the post's firing. */
void kap_posted_apply(struct kap_topics *ts, const struct kap_post *p, struct kap_effects *effects);
/* Returns the `endsAt` of the row's latest event, or INT64_MAX if it has none. */
int64_t kap_posted_read_stated_end(struct kap_topics *ts, const struct kap_active_alert *o);

/* The statement that an open-ended alert is over. */
struct kap_close {
    struct kap_str id;
    /* When a member received the statement. */
    int64_t time_ns;
    /* The statement has waited at that member, or is repeated for the members that were absent (absence.h). */
    bool has_waited;
};

/* Resolves the open-ended alert in all topics to which it was posted, unless it was posted again after the close. */
void kap_posted_close(struct kap_topics *ts, const struct kap_close *c, struct kap_effects *effects);
/* Remembers a close if a member is absent. Only that member may have the alert, or may receive it again. */
void kap_posted_remember_close(struct kap_topics *ts, const struct kap_close *c);
/* Frees the remembered closes. Outside of an absence, those are the closes and resolutions that have found no open
 * alert. */
void kap_posted_forget_closes(struct kap_topics *ts);
/* Passes the remembered closes to the leader, and forgets them. Call it on the driver's thread, without the lock. */
void kap_posted_repeat_closes(struct kap_topics *ts);

/* --- For any thread, without the lock --- */

/* Like kap_command_post(), for a post that has waited. A leader of release 0.7.0 would ignore this command. */
void kap_command_waited_post(const struct kap_post *p, struct kap_buf *out);
/* Appends the command that calls kap_posted_close() on the leader. */
void kap_command_close(const struct kap_close *c, struct kap_buf *out);
/* Returns a topic in which an alert with this ID is open, or NULL if there is none. */
const struct kap_sym *kap_topics_find_open_alert(struct kap_topics *ts, struct kap_str id);
/* Returns the number of open rows in all topics. */
size_t kap_topics_count_open_rows(struct kap_topics *ts);
/* Returns the number of open rows in one topic. */
size_t kap_topics_count_open_in_topic(struct kap_topics *ts, struct kap_str topic);

#endif
