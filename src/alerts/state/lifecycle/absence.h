/* Keeps the alert table from drawing conclusions from silence while it may have missed something.
 *
 * A *statement* is what a sender or a person has said: a post, a close, a ping or an `alert end`. A *conclusion* is
 * what the leader derives from the lack of one: an expiry, an overdue heartbeat or the next step of an escalation.
 * Statements count in the order in which they were made, and a conclusion never overrules a member that has received a
 * statement.
 *
 * An *absence* is a time in which another member may be running, but is out of reach. It may receive statements then
 * that this member lacks. The server's own downtime or pause has the same effect. This file records them, and delays
 * conclusions accordingly. statements.h applies the rule when the members meet again.
 *
 * Threads: the driver's thread. The caller holds the lock of the topics, except where noted. */
#ifndef KAP_ALERTS_STATE_ABSENCE_H
#define KAP_ALERTS_STATE_ABSENCE_H

#include "base/time/duration.h"

#include <stdbool.h>

struct kap_active_alert;
struct kap_alert_source;
struct kap_reconcile;
struct kap_topics;

/* The longest time that a sender gets to repeat what the server has missed. Prometheus repeats its alerts each
 * minute. */
#define KAP_REPOST_GRACE_NS (2 * KAP_MINUTE)

/* Records the periods in which the alert table may have missed statements, which are the time before the start of this
 * server and the latest absence of another member. All fields are wall-clock times. */
struct kap_absence {
    /* The start of this server, or 0 if the driver has not reported one. */
    int64_t started_ns;
    /* The start and the end of the latest absence, or 0. The end is INT64_MAX while the absence lasts. */
    int64_t from_ns, until_ns;
    /* The end of the latest pause of this server, or 0. The second field is monotonic, and identifies that pause. */
    int64_t resumed_ns, resumed_mono_ns;
};

/* --- For the driver, without the lock --- */

/* Reports that the server has started, and has loaded its rows. */
void kap_topics_note_start(struct kap_topics *ts);
/* Reports that a member is absent, and has been for `for_ns`. Further calls during the absence change nothing. */
void kap_topics_note_absence(struct kap_topics *ts, int64_t for_ns);
/* Reports that no member is absent. At the end of an absence this passes commands to the leader. */
void kap_topics_note_presence(struct kap_topics *ts);

/* --- For the table --- */

/* Records that this server did not listen between these wall-clock times. The caller must not hold the lock. */
void kap_absence_note_pause(struct kap_topics *ts, int64_t from_ns, int64_t until_ns);
/* Calls kap_absence_note_pause() if the server's process was paused since the previous call (base/time/pauses.h). */
void kap_absence_follow_pauses(struct kap_topics *ts);

static inline bool kap_absence_lasts(const struct kap_absence *a)
{
    return a->until_ns == INT64_MAX;
}

/* Returns whether a statement that was made at `time_ns` has waited at a member that has only returned since. */
bool kap_absence_has_delayed(const struct kap_topics *ts, int64_t time_ns);
/* Returns until when the sender of an open firing may repeat it after the latest absence or pause. While the absence
 * lasts, that time keeps moving. Returns 0 if there has been neither, or if the alert is about the server itself. */
int64_t kap_absence_get_grace_end(const struct kap_topics *ts, const struct kap_active_alert *o,
                                  const struct kap_alert_source *firing);
/* Returns when an open firing expires. That is later than its sender has said if it fell due during an absence or
 * pause. */
int64_t kap_absence_get_expiry(const struct kap_topics *ts, const struct kap_active_alert *o,
                               const struct kap_alert_source *firing);
/* Returns true if the row must not be reconciled yet. This applies for some seconds after a start without the other
 * members, because the alert may have ended or been acknowledged long ago. */
bool kap_absence_defers_row(const struct kap_reconcile *v);
/* Returns true if a request from before the start may be in the outbox of a member that has yet to start, as when all
 * members restart. That wait is as long as the one above, and the function sets the row's timer for its end. */
bool kap_absence_awaits_outbox(struct kap_reconcile *v, int64_t queued_ns);

#endif
