/* One order of input for all members. Writes become entries of the replicated log (protocol/replicated_log/input.h). A thread
 * reads the entries, leaves out the copies of known points (cluster/input/dedup_window.h), and passes the others to the engine.
 * A server without other members does not use any of this.
 * Ownership: owned by the daemon; options are borrowed. Threads: as each function says. */
#ifndef KAP_CLUSTER_INPUT_CLUSTER_INPUT_H
#define KAP_CLUSTER_INPUT_CLUSTER_INPUT_H

#include "cluster/alerts/alerts.h"
#include "cluster/input/writes.h"
#include "cluster/transfer/transfer.h"
#include "config/definitions/definitions.h"

struct kap_cluster_input;

struct kap_cluster_input_options {
    const char *self; /* the member's ID */
    struct kap_loop *loop;
    struct kap_peers *peers;
    struct kap_alerts *alerts; /* has the replicated log */
    struct kap_engine *engine;
    struct kap_standby_service *standby;
    const struct kap_services *services;
    const char *data_dir;
    struct kap_input_log *log; /* NULL: there is none */
    /* With stored responses, tasks make all missing outputs after a crash. This needs stored alerts, or they would be sent again. */
    bool stores_responses;
    int64_t task_redundancy;
    struct kap_definitions *definitions;
    const struct kap_clock *clock, *median_clock;
};

/* Sets *ret also when it fails. */
enum kap_status kap_cluster_input_new(const struct kap_cluster_input_options *options, struct kap_cluster_input **ret,
                                      struct kap_error *err);
/* Before any input arrives, on the loop's thread. */
enum kap_status kap_cluster_input_start(struct kap_cluster_input *o, struct kap_transfer *state_transfer,
                                        struct kap_error *err);
/* Waits for a moment until the writes so far are committed. No entry reaches the engine afterwards. Not on a running loop. */
void kap_cluster_input_stop(struct kap_cluster_input *o);
void kap_cluster_input_refuse_writes(
    struct kap_cluster_input *o);                          /* all writes, also those that wait; the loop's thread */
void kap_cluster_input_close(struct kap_cluster_input *o); /* the loop's thread; NULL is fine */
void kap_cluster_input_free(struct kap_cluster_input *o);  /* after the loop has drained; NULL is fine */

/* Before the replicated log gets the same list. The loop's thread. */
void kap_cluster_input_set_members(struct kap_cluster_input *o, const struct kap_member_life *members, size_t n);

/* The rest may be called on any thread. */
struct kap_transfer_feed kap_cluster_input_get_feed(struct kap_cluster_input *o);
/* Appends why this member is not ready. Returns false if it is ready. */
bool kap_cluster_input_is_not_ready(struct kap_cluster_input *o, struct kap_buf *why);
void kap_cluster_input_write_stats(struct kap_cluster_input *o, struct kap_stat_writer *w);

#endif
