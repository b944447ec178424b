/* Decides which partition of a topic is read next, and how far each one lags.
 *
 * The oldest message goes first. Otherwise one partition would run minutes ahead after an outage, and close the windows over
 * several hosts early. The lag does not depend on the times of messages: a *probe* asks the brokers for the end of each partition,
 * and a reader that has reached this end has all messages from before the probe.
 * No I/O. Times are monotonic, except for those of messages. */
#ifndef KAP_INPUTS_KAFKA_PARTITIONS_H
#define KAP_INPUTS_KAFKA_PARTITIONS_H

#include "base/duration.h"

#define KAP_PARTITION_SILENT_NS (2500 * KAP_MS) /* without a response to a probe; then it is unreachable */
#define KAP_PARTITION_WAIT_NS (5 * KAP_S)       /* for its next message; then the others go on without it */
#define KAP_PARTITION_LAG_NS (10 * KAP_S)       /* from which it is behind */

struct kap_probe {
    int64_t end, time_ns; /* time 0: there was none */
};

struct kap_partition { /* zeroed at first */
    int32_t id;
    int64_t next;        /* the offset of the next message */
    int64_t fetched_end; /* its end according to the latest fetch */
    bool has_head;       /* The next message has arrived. */
    int64_t head_ns;     /* the time by which that message is merged */

    struct kap_probe latest, awaited;
    int64_t complete_ns;       /* the time of the latest probe whose end was reached; 0: there is none */
    int64_t blocking_since_ns; /* since when other partitions wait for it; 0: they do not */
};

/* `message_ns` and `wall_ns` are times of the wall clock. */
void kap_partition_set_head(struct kap_partition *p, int64_t message_ns, int64_t wall_ns);
/* Also with an unchanged probe, when the tasks have got the messages before `next`. */
void kap_partition_note_probe(struct kap_partition *p, struct kap_probe probe);
bool kap_partition_is_reachable(const struct kap_partition *p, int64_t now_ns);
bool kap_partition_is_current(const struct kap_partition *p, int64_t now_ns);
/* The partition whose head is next. NULL: there is no message, or an older one may be on its way. */
struct kap_partition *kap_partitions_choose_next(struct kap_partition *v, size_t n, int64_t now_ns);

#endif
