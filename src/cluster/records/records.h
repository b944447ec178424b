/* Keeps the audit and the history on every member, and deletes their old files.
 *
 * A member sends its new records to each other one, from a position that advances when that one has confirmed them. When a
 * member appears, starts or leaves, the others compare digests with it or with each other, and fetch what they lack. So a
 * record lasts as long as one member has it. Writing a record to the member's own disk never waits for this.
 * Ownership: the options are borrowed. Threads: all functions from any; one of its own makes the calls and stores copies. */
#ifndef KAP_CLUSTER_RECORDS_RECORDS_H
#define KAP_CLUSTER_RECORDS_RECORDS_H

#include "base/clock.h"
#include "history/record_pages.h"

struct kap_peers; /* cluster/membership/peers.h */

struct kap_records_options {
    const char *self; /* the server's ID */
    const struct kap_clock *clock;
    struct kap_record_set sets[KAP_RECORD_KINDS];
};

struct kap_records *kap_records_new(const struct kap_records_options *options);
void kap_records_start(struct kap_records *r, struct kap_peers *peers);
/* Appends the response to a message of another member, and returns its HTTP status. */
int kap_records_handle_message(struct kap_records *r, struct kap_str message, struct kap_buf *out);
/* Sends the remaining records to the members that answer. NULL is fine, here and below. */
void kap_records_stop(struct kap_records *r);
void kap_records_free(struct kap_records *r);

/* The members have changed, or a record should be sent at once. Others are sent within a second. */
void kap_records_wake(struct kap_records *r);
/* Stores a record of another member, unless it is known. */
void kap_records_receive(struct kap_records *r, enum kap_record_kind kind, int64_t time_ns, struct kap_str record);

#endif
