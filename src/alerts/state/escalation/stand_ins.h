/* Sends the server's critical problems to a person while their topic, `kapacitor`, has no handler. A *stand-in* is a
 * handler of another topic, or an on-call schedule, that is borrowed for one problem. It is always of a kind that
 * reaches people, and its `match`, groups, texts and repetitions do not apply.
 *
 * The leader chooses one stand-in for each problem, and a further one only if that fails. The row records the choice,
 * so it outlasts a change of the leader or of the handlers:
 * - A handler becomes a pinned entry "TOPIC:HANDLER" of the notification log. Since the row's topic has no such
 *   handler, it is a former destination, to which every member can deliver, and which gets the recovery by the rules of
 *   due_notifications.h. A handler that is defined later with the same address takes the entry over.
 * - A schedule becomes an escalation of the row.
 *
 * Threads: the caller holds the lock of the topics, except where noted. */
#ifndef KAP_ALERTS_STATE_STAND_INS_H
#define KAP_ALERTS_STATE_STAND_INS_H

#include "alerts/state/topics/topics.h"

struct kap_active_alert;
struct kap_reconcile;

/* Returns whether the row is a critical alert in the topic of the server's problems, and that has no handler. */
bool kap_row_needs_stand_in(const struct kap_active_alert *o);
/* Returns the topics to which the alert nodes of a task send, in the arena. It loads the handlers of the task's script,
 * so the caller must not hold the lock. */
struct kap_strings kap_stand_ins_list_task_topics(struct kap_topics *ts, struct kap_str task, struct kap_arena *arena);
/* Returns the task that the row's problem is about, in the arena, or an empty string. */
struct kap_str kap_stand_ins_get_task(struct kap_topics *ts, const struct kap_active_alert *o, struct kap_arena *arena);
/* Gives the row a stand-in if it needs one and has none that works. Call it before the escalations are reconciled. */
void kap_stand_ins_reconcile(struct kap_reconcile *v);

/* Returns "TOPIC:HANDLER" if `id`, which has the form "NAME@ADDRESS", is the former destination of a stand-in.
 * Otherwise returns an empty string. */
struct kap_str kap_stand_in_get_name(struct kap_str id);
/* Returns the kind and options with which the stand-in `name` sends now, so that correcting a handler also helps the
 * problems that wait for it. Returns NULL if the handler is gone, or must close its incidents where it opened them. */
const struct kap_sym *kap_stand_in_get_present_options(struct kap_topics *ts, struct kap_str name);

/* Appends the stand-in for problems that concern no topic or task, as in "the handler db/chat". Returns
 * false if there is none, or if the topic of the problems has handlers. Any thread may call it, without the lock. */
bool kap_topics_describe_stand_in(struct kap_topics *ts, struct kap_buf *out);

#endif
