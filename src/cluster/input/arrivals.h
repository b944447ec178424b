/* Numbers the equal points that this member receives. The cluster counts a point as often as the member with the highest number.
 * So an equal point at the same member counts again, and one at another member is a copy. A write that its client will repeat
 * gives its numbers back.
 * Ownership: embedded by value; zeros are an empty table. Threads: one at a time. */
#ifndef KAP_CLUSTER_INPUT_ARRIVALS_H
#define KAP_CLUSTER_INPUT_ARRIVALS_H

#include "cluster/input/dedup_window.h"

#include <sys/queue.h>

struct kap_dedup_write { /* the points of one write; zeros: they get no numbers */
    struct kap_dedup_key *keys;
    struct kap_dedup_marker
        *markers; /* Before the numbering, `earlier` is the number at which to continue, if that is higher. */
    size_t n;
    bool (*has_client_left)(void *ctx); /* whether its client has stopped waiting; NULL: there is no client */
    void *ctx;

    uint64_t first_record; /* the number of its first record while it is open, else 0 */
    LIST_ENTRY(kap_dedup_write) link;
};

struct kap_arrivals {
    struct kap_dedup_window *table;
    LIST_HEAD(kap_dedup_writes, kap_dedup_write) open; /* Their clients have no response yet. */
    int64_t position_ns;                               /* of the latest ticket */
};

/* Whether this member has had one of the points. Closes the tickets with these points whose clients have left. */
bool kap_arrivals_find_repeats(struct kap_arrivals *a, const struct kap_dedup_write *t);
/* Sets the numbers of the marks. The writes must reach the log in the order of these calls. A ticket with a client is open afterwards. */
void kap_arrivals_number_points(struct kap_arrivals *a, struct kap_dedup_write *t, int64_t position_ns);
void kap_arrivals_close_write(struct kap_arrivals *a, struct kap_dedup_write *t, bool is_confirmed); /* if it is open */
void kap_dedup_write_done(struct kap_dedup_write *t);

#endif
