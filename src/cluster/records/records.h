/* Replicates the records of the audit log and of the alert history to every member, and deletes their old files. The
 * records are kept in journals, which are series of append-only files.
 *
 * A member sends its new records to each other one, from a position in its journal that advances when the other has
 * confirmed them. Kinds that every member records itself are not sent. When a member appears, restarts or leaves, the
 * members compare checksums of their records, and fetch those that they lack. So a record lasts as long as one member
 * has it. Writing a record to the local disk never waits for this.
 *
 * Ownership: the options are borrowed. Threads: any. A timer in the background pool makes the calls, and stores the
 * records of other members. */
#ifndef KAP_CLUSTER_RECORDS_RECORDS_H
#define KAP_CLUSTER_RECORDS_RECORDS_H

#include "base/time/clock.h"
#include "history/record_pages.h"

struct kap_peers; /* Defined in cluster/membership/peers.h. */

struct kap_records_options {
    /* The ID of this server. */
    const char *self;
    const struct kap_clock *clock;
    /* The journals and callbacks for each kind of record. */
    struct kap_record_set sets[KAP_RECORD_KINDS];
};

/* Creates the service. It sends nothing before kap_records_start(). */
struct kap_records *kap_records_new(const struct kap_records_options *options);
/* Starts the timer, whose rounds exchange records with the members that `peers` lists. */
void kap_records_start(struct kap_records *r, struct kap_peers *peers);
/* Handles a message of another member: appends the response, and returns its HTTP status. */
int kap_records_handle_message(struct kap_records *r, struct kap_str message, struct kap_buf *out);
/* Stops the timer, and sends the remaining records to the members that respond. This function and the following ones
 * accept NULL. */
void kap_records_stop(struct kap_records *r);
/* Calls kap_records_stop(), stores the queued records of other members, and frees the service. */
void kap_records_free(struct kap_records *r);

/* Begins a round at once, because the members have changed or a record is urgent. Otherwise records are sent within a
 * second. */
void kap_records_wake(struct kap_records *r);
/* Queues a record of another member, which is stored unless this member has it already. The record is dropped if the
 * queue is full, or the server is stopping. */
void kap_records_receive(struct kap_records *r, enum kap_record_kind kind, int64_t time_ns, struct kap_str record);

#endif
