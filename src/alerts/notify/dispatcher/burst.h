/* Decides when alerts are combined into one message, so that a burst of alerts does not flood the people who receive
 * them. The dispatcher keeps one struct kap_burst for each handler.
 *
 * The first few alerts are sent singly. If there are more, they are combined into one message. A pause follows, in
 * which further alerts are collected for the next message, and each pause is twice as long as the previous one. With a
 * limit of 3 single messages, 200 alerts within a second cause one message, and 200 within a minute cause four.
 *
 * Ownership: plain values, initially zero. Threads: the caller serialises access. Times are by the caller's clock. */
#ifndef KAP_ALERTS_NOTIFY_BURST_H
#define KAP_ALERTS_NOTIFY_BURST_H

#include "alerts/state/events/event.h"
#include "base/time/duration.h"

#define KAP_BURST_GATHER_NS KAP_S /* How long a new alert waits for further ones. */

enum {
    /* The highest allowed limit of single messages. */
    KAP_BURST_SINGLES = 32,
    /* Number of tasks that one burst remembers. */
    KAP_BURST_TASKS = 8,
};

/* The length and the end of a pause between two messages. */
struct kap_burst_pause {
    int64_t length_ns, until_ns;
};

struct kap_burst {
    /* A ring of the times of the latest single messages. */
    int64_t single_ns[KAP_BURST_SINGLES];
    /* Number of all single messages so far. */
    unsigned nsingles;
    /* The latest pause, which is zero before the first one. */
    struct kap_burst_pause pause;
    /* Hashes of the IDs of the first tasks that had alerts in this burst. */
    uint64_t tasks[KAP_BURST_TASKS];
    unsigned ntasks;
    /* The highest level of the alerts in this burst. */
    enum kap_level level;
};

/* Returns whether the time is before the end of the latest pause. */
bool kap_burst_is_paused(const struct kap_burst *b, int64_t time_ns);
/* Returns when the next message may be sent, and sets `ret` to how many of the `waiting` alerts it should contain.
 * `oldest_ns` is when the first of them arrived. `limit` is the number of single messages that are allowed in ten
 * seconds. */
int64_t kap_burst_next(const struct kap_burst *b, unsigned limit, size_t waiting, int64_t oldest_ns, int64_t now_ns,
                       size_t *ret);
/* Records an alert that has to be sent, and returns whether it should be sent at once in a message of its own. That is
 * so for the first alert of a task during a pause, because it probably has another cause than the burst. `others_wait`
 * says that other alerts are waiting. An alert that is worse than all others of the burst ends the pause instead. */
bool kap_burst_should_send_alone(struct kap_burst *b, const struct kap_event *ev, bool others_wait, int64_t now_ns);
/* Records that a message with that many `alerts` is being sent, which may begin a pause. `oldest_ns` is as in
 * kap_burst_next(). */
void kap_burst_note_sent(struct kap_burst *b, size_t alerts, int64_t oldest_ns, int64_t now_ns);
/* Records that the message of `sent_ns` has reached nobody. If it began the present pause, the `former` one applies
 * again, so that failures do not delay the messages after them. */
void kap_burst_note_unsent(struct kap_burst *b, struct kap_burst_pause former, int64_t sent_ns);

/* Returns a new event that summarises all `events`. Its message has the title, which may be empty, the number of events
 * at each level, and the first IDs. The caller owns the reference. With `uses_classic_texts`, the details omit the IDs
 * of alerts with labels. Mail and chats show these texts only where no report (report.h) replaces them. */
struct kap_event *kap_burst_summary(struct kap_event *const *events, size_t n, struct kap_str title,
                                    bool uses_classic_texts);

#endif
