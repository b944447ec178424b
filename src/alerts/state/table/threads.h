/* Keeps the messages about one episode of an alert in one thread. A mail names its thread itself, by a hash that every
 * member can compute. Slack assigns the ID when it accepts the first message. That ID is stored in the notification log
 * of each alert in the message (active_alert.h), so it survives a restart and a change of the leader.
 *
 * Threads of execution: any, without the lock of the topics unless a comment says otherwise. */
#ifndef KAP_ALERTS_STATE_THREADS_H
#define KAP_ALERTS_STATE_THREADS_H

#include "alerts/state/table/table.h"
#include "lang/pipeline/handler.h"

struct kap_active_alert;

/* Appends the command by which the leader stores the thread of a message that the handler has sent. */
void kap_command_set_thread(const struct kap_event *ev, struct kap_str handler, uint64_t thread, struct kap_buf *out);
/* Stores a thread for the handler, and returns false if the alert has one already. `group` is the address of the
 * message's group, or 0. The caller holds the lock. */
bool kap_thread_set(struct kap_active_alert *alert, struct kap_str handler, uint64_t group, uint64_t thread);
/* Returns the thread to which the message that `env` is sending belongs, or 0 if it begins a new one. A burst is a
 * reply only if all its alerts are in the same thread. A new alert of a group joins the thread of the others. */
uint64_t kap_thread_find(const struct kap_handler_env *env);
/* Stores a hash of the episode of each alert in that message in `ret`, at most `max`, and returns their number. */
size_t kap_thread_hash_episodes(const struct kap_handler_env *env, uint64_t *ret, size_t max);

#endif
