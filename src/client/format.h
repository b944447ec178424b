/* What the clients print about tasks, templates, topics and members, from the API's JSON: the column formats
 * that scripts of users parse. Ownership: writes into the caller's buffer. */
#ifndef KAP_CLIENT_FORMAT_H
#define KAP_CLIENT_FORMAT_H

#include "base/buf.h"

#include <jansson.h>

void kap_format_tasks(const json_t *tasks, struct kap_buf *out);           /* array; sorted by ID */
void kap_format_templates(const json_t *templates, struct kap_buf *out);   /* array; sorted by ID */
void kap_format_recordings(const json_t *recordings, struct kap_buf *out); /* array; in its order */
void kap_format_replays(const json_t *replays, struct kap_buf *out);       /* array; in its order */
void kap_format_topics(const json_t *topics, struct kap_buf *out);
void kap_format_service_tests(const json_t *services, struct kap_buf *out);
/* Array of {"topic", "id", "kind"}. */
void kap_format_topic_handlers(const json_t *handlers, struct kap_buf *out);
void kap_format_task(const json_t *task, struct kap_buf *out);
/* The cost of tasks between two requests (arrays with "id" and "cost"), the highest first. */
void kap_format_top(const json_t *before, const json_t *now, double seconds, struct kap_buf *out);
void kap_format_template(const json_t *tmpl, struct kap_buf *out);
void kap_format_topic(const json_t *topic, const json_t *events, const json_t *handlers, struct kap_buf *out);
void kap_format_topic_handler(const char *topic, const json_t *handler, struct kap_buf *out);
void kap_format_general_stats(const json_t *vars, struct kap_buf *out);
void kap_format_ingress_stats(const json_t *vars, struct kap_buf *out);
/* format_cluster.c: the whole of what kapacitor-ctl prints, from the API's answers. */
void kap_format_members(const json_t *cluster, struct kap_buf *out);
void kap_format_added_member(const json_t *member, struct kap_buf *out);
void kap_format_removed_member(const json_t *member, struct kap_buf *out); /* and whether it knows */
void kap_format_cluster_status(const json_t *status, struct kap_buf *out);
void kap_format_topic_owners(const json_t *response, struct kap_buf *out);
void kap_format_task_placement(const json_t *response, struct kap_buf *out);
void kap_format_databases(const json_t *response, struct kap_buf *out);
void kap_format_equal_points(const json_t *response, struct kap_buf *out);
/* format_queues.c */
void kap_format_queues(const json_t *response, struct kap_buf *out);
void kap_format_queue_details(const json_t *response, struct kap_buf *out);
void kap_format_gossip_key(const json_t *response, struct kap_buf *out);

#endif
