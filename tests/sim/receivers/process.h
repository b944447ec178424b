/* The process of a simulated member: the server's real alert service (cluster/alerts), with its replicated log, alert
 * table, escalations, handlers and dispatcher, on one thread and a virtual clock.
 *
 * The program defines what that service calls for I/O: the control loop, threads and the history in process.c, the disk
 * in disk.c, and libcurl in http.c. The dynamic linker prefers these definitions to those of the libraries. */
#ifndef KAP_TESTS_SIM_RECEIVERS_PROCESS_H
#define KAP_TESTS_SIM_RECEIVERS_PROCESS_H

#include "disk.h"
#include "http.h"

#include "base/threads/activity.h"
#include "cluster/alerts/alerts_impl.h"

struct process;

struct process_options {
    /* The member's node in the simulated network. Its ID is "m" and that number. */
    int node;
    struct kap_alert_db *disk;
    const struct kap_config *config;
    struct http_network network;
};

/* Creates a process that has loaded its disk. It begins to work at the first process_run(). */
struct process *process_new(const struct process_options *options);
/* Ends the process as SIGKILL does, and frees it. */
void process_kill(struct process *p);
struct kap_alerts *process_get_alerts(struct process *p);
/* Passes a message of the member with this node to the replicated log. Call process_run() afterwards. */
void process_receive(struct process *p, int from, struct kap_str bytes);
/* Does all work that is due, and sets the node's next wake-up. */
void process_run(struct process *p);

#endif
