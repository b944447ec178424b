/* What the alert service adds to notifications, and records about them.
 *
 * alerts_links.c owns the links to the console. alerts_remote_handlers.c loads the handlers of tasks that run only
 * on other members. alerts_changes.c owns the queue to the history thread, which does the work that waits for the
 * disk. */
#ifndef KAP_CLUSTER_ALERTS_INTERNAL_NOTIFICATIONS_H
#define KAP_CLUSTER_ALERTS_INTERNAL_NOTIFICATIONS_H

#include "cluster/alerts/internal/inbox.h"

/* --- alerts_links.c --- */
/* Initializes the fields `links` and `scripts`, with the console URLs from the configuration. */
void alerts_links_new(struct kap_alerts *a);
/* Looks up what a notification says about the rule in the script of the event's task. May be called on any thread. */
void alerts_find_rule_facts(void *ctx, const struct kap_event *ev, struct kap_arena *arena, struct kap_rule_facts *ret);
/* Releases what alerts_links_new() has set up. */
void alerts_links_free(struct kap_alerts *a);
/* Updates which consoles are down, after members have failed or returned. */
void alerts_links_update_members(struct kap_alerts *a);
/* Sets the console URLs and the maker of action links for a type of handler. May be called on any thread. */
void alerts_links_fill_env(struct kap_alerts *a, const struct kap_handler_type *type, struct kap_handler_env *ret);
/* Stores new keys of action links. The caller holds `stored_lock`. Returns in how many milliseconds to try again, or 0
 * if there is no need. */
int64_t alerts_links_store(struct kap_alerts *a);

/* --- alerts_remote_handlers.c --- */
/* Remembers the topic of an encoded event from the outbox, so that kap_alerts_set_tasks() loads its handlers. */
void alerts_note_pending(struct kap_alerts *a, struct kap_str packed);
/* Loads the handlers of a task's topic from the task's script. This is for a task that does not run here. */
enum kap_status alerts_load_script_handlers(struct kap_alerts *a, struct kap_str topic, struct kap_error *err);
/* Calls alerts_load_script_handlers() for the topic of an event, if that topic lacks its handlers. */
void alerts_ensure_script_handlers(struct kap_alerts *a, const struct kap_event *ev);

/* --- alerts_changes.c --- */
/* Creates the queue to the history thread. */
void alerts_changes_new(struct kap_alerts *a);
/* Frees the queue to the history thread, and discards the acknowledgements that are still queued. */
void alerts_changes_free(struct kap_alerts *a);
/* Queues the acknowledgement of the alert `row`, which has joined an acknowledged incident (a group of related alerts).
 * `by`, `note` and `expires_ns` are its author, comment and time of expiry. */
void alerts_queue_incident_ack(void *ctx, struct kap_row_name row, struct kap_str by, struct kap_str note,
                               struct kap_str sent_to, struct kap_str filter, int64_t expires_ns);
/* Records a delivery attempt in the history. Runs on a thread of the dispatcher. */
void alerts_record_attempt(void *ctx, const struct kap_dispatch_attempt *t);
/* Appends the names of the incidents of the events. Returns true if those that are not OK belong to one incident. Runs
 * on a thread of the dispatcher. */
bool alerts_describe_incidents(void *ctx, struct kap_event *const *events, size_t n, struct kap_buf *out);

#endif
