/* Turns the JSON responses of the server's HTTP API into the text that the command-line clients `kapacitor` and
 * `kapacitor-ctl` print. Users' scripts parse this output, so its columns must stay stable. Each function only reads
 * the JSON, and appends to `out`. The functions are not thread-safe; the clients have one thread. */
#ifndef KAP_CLIENT_FORMAT_H
#define KAP_CLIENT_FORMAT_H

#include "base/containers/buf.h"

#include <jansson.h>

/* Appends a table of an array of tasks, sorted by ID. */
void kap_format_tasks(const json_t *tasks, struct kap_buf *out);
/* Appends a table of an array of task templates, sorted by ID. */
void kap_format_templates(const json_t *templates, struct kap_buf *out);
/* These four append a table of an array, in the array's order. */
void kap_format_recordings(const json_t *recordings, struct kap_buf *out);
void kap_format_replays(const json_t *replays, struct kap_buf *out);
void kap_format_topics(const json_t *topics, struct kap_buf *out);
void kap_format_service_tests(const json_t *services, struct kap_buf *out);
/* Appends a table of handlers, from an array of objects with "topic", "id" and "kind". */
void kap_format_topic_handlers(const json_t *handlers, struct kap_buf *out);
/* Appends the details of one task: its status, script, variables, graph, and use of memory and CPU. */
void kap_format_task(const json_t *task, struct kap_buf *out);
/* Appends the table of `kapacitor top`: the memory of each running task and its CPU use between two samples, highest
 * CPU use first. `before` and `now` are arrays of tasks with "id" and "cost", fetched `seconds` apart. */
void kap_format_top(const json_t *before, const json_t *now, double seconds, struct kap_buf *out);
/* Appends the details of one task template. */
void kap_format_template(const json_t *tmpl, struct kap_buf *out);
/* Appends the details of one topic. `events` and `handlers` are the arrays of its events and handlers. */
void kap_format_topic(const json_t *topic, const json_t *events, const json_t *handlers, struct kap_buf *out);
/* Appends the details of one handler of the topic named `topic`. */
void kap_format_topic_handler(const char *topic, const json_t *handler, struct kap_buf *out);
/* These two append statistics from the response of /debug/vars: the server's IDs, version and counts, or the points
 * received for each measurement. */
void kap_format_general_stats(const json_t *vars, struct kap_buf *out);
void kap_format_ingress_stats(const json_t *vars, struct kap_buf *out);
/* --- The cluster, for kapacitor-ctl (format_cluster.c) --- */
/* Appends the cluster's state and a table of its members, from GET /cluster. */
void kap_format_members(const json_t *cluster, struct kap_buf *out);
/* Appends the confirmation that a member was added. */
void kap_format_added_member(const json_t *member, struct kap_buf *out);
/* Appends the confirmation that a member was removed, and whether it could be notified of that. */
void kap_format_removed_member(const json_t *member, struct kap_buf *out);
/* Appends the cluster's health, members, problems and warnings, from GET /cluster/status. */
void kap_format_cluster_status(const json_t *status, struct kap_buf *out);
/* Formats the response of GET /definitions/check, with one line for each hint. */
void kap_format_hints(const json_t *response, struct kap_buf *out);
/* Appends a table of the members that own each topic, from GET /cluster/topics. */
void kap_format_topic_owners(const json_t *response, struct kap_buf *out);
/* Appends a table of the members that run each task, from GET /cluster/tasks. */
void kap_format_task_placement(const json_t *response, struct kap_buf *out);
/* Appends the names of the databases that have write forwarding turned on, from GET /cluster/databases. */
void kap_format_databases(const json_t *response, struct kap_buf *out);
/* Appends the databases whose rule for counting identical points is not the default, from GET /cluster/databases. */
void kap_format_equal_points(const json_t *response, struct kap_buf *out);
/* --- Queues of writes to InfluxDB (format_queues.c), and the gossip key --- */
/* Appends a table with one row for each queue, from GET /influxdb/queues. */
void kap_format_queues(const json_t *response, struct kap_buf *out);
/* Appends a paragraph with all counters for each queue, from the same response. */
void kap_format_queue_details(const json_t *response, struct kap_buf *out);
/* Appends the keys that encrypt the gossip between members, and the stage of their rotation, from GET
 * /cluster/gossip-key. */
void kap_format_gossip_key(const json_t *response, struct kap_buf *out);

#endif
