/* A queue that passes the changes of alert levels from the control loop, which must never block, to the `alert history`
 * thread. That thread reports them in order to a callback, which feeds the history, the incidents and the live updates
 * of the web console. A reader that needs up-to-date data can flush the queue on its own thread.
 *
 * Ownership: the queue copies each change, and takes over its event and texts. Threads: any. */
#ifndef KAP_ALERTS_STATE_CHANGES_H
#define KAP_ALERTS_STATE_CHANGES_H

#include "alerts/state/listing/list.h"

struct kap_alert_changes;

/* A change of an alert's level, or of the result of its notification. */
struct kap_alert_change {
    /* The alert after the change, without its results and escalations. */
    struct kap_listed_alert alert;
    /* The first topics of the alert. The queue makes `alert.topics` point here when it reports the change. */
    const struct kap_sym *topics[8];
    /* Reference to the event whose data `alert` borrows. */
    struct kap_event *ev;
    /* Owned memory for further strings of `alert`, such as `by` and `note`. It may be NULL. */
    void *texts;
    /* If its `handler` is set, only this result has changed, and `alert` has only its `id`. */
    struct kap_listed_result result;
    /* The alert is muted, so no handler is notified. */
    bool is_muted;
    /* The change comes from a loaded row, which was stored before the start or sent by another member. */
    bool is_stored;
};

struct kap_alert_changes_options {
    void *ctx;
    /* Receives each change. It must not wait for the control loop. */
    void (*changed)(void *ctx, const struct kap_alert_change *c);
    /* Is called after all queued changes were reported, and may be NULL. It runs only on the queue's thread and without
     * locks, so it may block. Returns the milliseconds until its next call, or 0 to be called after the next change. */
    int64_t (*drained)(void *ctx);
};

/* Creates the queue and starts its thread. */
struct kap_alert_changes *kap_alert_changes_new(const struct kap_alert_changes_options *opts);
/* Stops the thread, reports the remaining changes and frees the queue. Accepts NULL. */
void kap_alert_changes_free(struct kap_alert_changes *q);

/* Appends a change, and takes ownership of its `ev` and `texts`. */
void kap_alert_changes_add(struct kap_alert_changes *q, const struct kap_alert_change *c);
/* Reports the queued changes on the calling thread. All earlier changes have been reported when it returns. */
void kap_alert_changes_flush(struct kap_alert_changes *q);
/* Makes the thread call drained() soon, even without a change. It is cheap. */
void kap_alert_changes_wake(struct kap_alert_changes *q);

#endif
