/* An announcement tells a chat who has acknowledged an alert (announcements.h). Its event is that of the alert, with
 * `nth` set to KAP_NTH_ACKNOWLEDGEMENT and three further fields at the end. A handover has a fourth one before them.
 *
 * Ownership and threads are as for any event (event.h). */
#ifndef KAP_ALERTS_STATE_ANNOUNCEMENT_EVENT_H
#define KAP_ALERTS_STATE_ANNOUNCEMENT_EVENT_H

#include "alerts/state/events/event.h"

struct kap_announcement {
    /* The author and the comment of the acknowledgement. Both may be empty. */
    struct kap_str by, note;
    /* Number of further alerts that the announcement stands for. */
    size_t nmore;
    /* Somebody else has handed the alerts over to `by`. */
    bool is_handover;
};

/* Returns a new event that announces the acknowledgement of `alert`. The caller owns it. */
struct kap_event *kap_announcement_make_event(struct kap_event *alert, const struct kap_announcement *a);
bool kap_event_is_announcement(const struct kap_event *ev);
/* Reads an event that is an announcement. The result points into it. */
struct kap_announcement kap_announcement_read(const struct kap_event *ev);

#endif
