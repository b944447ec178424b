/* Passes the changes of levels from the control loop to a thread that may wait: for the history, the incidents and the
 * streams to web pages. The loop only appends to a queue. The thread, or a reader that needs them, reports them in order.
 * Ownership: changes are copied. Threads: all. */
#ifndef KAP_ALERTS_STATE_CHANGES_H
#define KAP_ALERTS_STATE_CHANGES_H

#include "alerts/state/list.h"

struct kap_alert_changes;

struct kap_alert_change {
    struct kap_listed_alert alert;   /* without results and escalations */
    struct kap_event *ev;            /* a reference, from which the alert borrows */
    void *texts;                     /* owned; has `by` and `note`. May be NULL */
    struct kap_listed_result result; /* with a handler: only this has changed, and of the alert only `id` is set */
    bool is_muted;                   /* no handler is notified */
    bool is_stored;                  /* the state was stored before the start, or is from another member */
};

struct kap_alert_changes_options {
    void *ctx;
    void (*changed)(void *ctx, const struct kap_alert_change *c); /* must not wait for the loop */
    /* All changes were reported. Called only on the thread and without locks, so it may wait. Returns the milliseconds
     * until the next call; 0: after the next change. May be NULL. */
    int64_t (*drained)(void *ctx);
};

struct kap_alert_changes *kap_alert_changes_new(const struct kap_alert_changes_options *opts);
void kap_alert_changes_free(struct kap_alert_changes *q); /* reports the rest; NULL is fine */

void kap_alert_changes_add(struct kap_alert_changes *q,
                           const struct kap_alert_change *c); /* takes its event and texts */
void kap_alert_changes_flush(struct kap_alert_changes *q);    /* returns when all earlier ones were reported */
void kap_alert_changes_wake(struct kap_alert_changes *q);     /* settled() is to be called soon; cheap */

#endif
