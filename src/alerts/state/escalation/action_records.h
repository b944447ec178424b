/* Records that a person's action has advanced an escalation, so that a repetition of the request does not advance it
 * again. An *action* is named by a text that each repetition derives in the same way (api/http/idempotency.h), and that
 * contains a colon. An empty name is never recorded.
 *
 * The record is a row with the level OK in the unlisted topic KAP_PINGS_TOPIC, where no heartbeat has a colon in its
 * name. So it is replicated together with the step, and is forgotten like any row that is OK. */
#ifndef KAP_ALERTS_STATE_ACTION_RECORDS_H
#define KAP_ALERTS_STATE_ACTION_RECORDS_H

#include "base/containers/buf.h"

struct kap_effects;
struct kap_topics;

/* Adds the name of its action to a command of kap_command_escalate(), which then takes effect at most once. */
void kap_command_add_action(struct kap_str action, struct kap_buf *escalate);
/* Returns whether the action has taken effect. Any thread may call it, without the lock of the topics. */
bool kap_topics_has_action(struct kap_topics *ts, struct kap_str action);

/* --- For the leader, with the lock of the topics held --- */

/* Returns whether the action has taken effect. */
bool kap_action_is_recorded(struct kap_topics *ts, struct kap_str action);
/* Adds the effect that records the action. */
void kap_action_record(struct kap_topics *ts, struct kap_str action, struct kap_effects *effects);

#endif
