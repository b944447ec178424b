/* Groups messages to people when many alerts arrive at once. The first few are sent one by one. Further ones are
 * combined into one message, and later ones again after growing pauses. With a limit of 3, 200 alerts within a second
 * cause one message, and 200 within a minute cause four. Ownership: plain values. Time: the caller's clock. */
#ifndef KAP_ALERTS_NOTIFY_BURST_H
#define KAP_ALERTS_NOTIFY_BURST_H

#include "alerts/state/event.h"

enum {
    KAP_BURST_SINGLES = 32, /* the highest limit */
    KAP_BURST_TASKS = 8,
};

struct kap_burst {
    int64_t single_ns[KAP_BURST_SINGLES]; /* when the latest messages about one alert were sent */
    unsigned nsingles;
    int64_t pause_ns, until_ns;      /* after a combined message */
    uint64_t tasks[KAP_BURST_TASKS]; /* hashes of the first ones that have had alerts in this burst */
    unsigned ntasks;
};

/* Returns when the next message may be sent; *ret is the number of waiting alerts that it may contain. `oldest_ns`:
 * when the first waiting alert arrived. `limit`: messages about a single alert in ten seconds. */
int64_t kap_burst_next(const struct kap_burst *b, unsigned limit, size_t waiting, int64_t oldest_ns, int64_t now_ns,
                       size_t *ret);
/* Notes an alert that has to be sent. True: it is the first one of its task, and comes during a pause. It probably has another
 * cause, so it is sent by itself at once. */
bool kap_burst_should_send_alone(struct kap_burst *b, struct kap_str task, bool others_wait, int64_t now_ns);
void kap_burst_note_sent(struct kap_burst *b, size_t alerts, int64_t oldest_ns, int64_t now_ns);

/* One event for all of them. Its message begins with the title, if that is not empty, and has their number by level, and
 * their IDs. Owned. */
struct kap_event *kap_burst_summary(struct kap_event *const *events, size_t n, struct kap_str title);

#endif
