/* Validates heartbeats, as a part of the validation of definitions (internal.h). One that cannot be parsed is an error.
 * One whose alert would reach nobody gets a warning. */
#include "api/validation/internal.h"

#include "alerts/state/topics/routing.h"
#include "config/definitions/heartbeats.h"

void validation_check_heartbeat(struct validation *v, const json_t *body)
{
    struct kap_heartbeat_rule *rule;
    struct kap_error err;
    if (kap_heartbeat_rule_read(kap_str(v->subject.id), body, &rule, &err) != KAP_OK) {
        validation_refuse(v, "invalid", err.msg);
        return;
    }
    const struct kap_str topic = kap_arena_str(v->arena, rule->topic), schedule = kap_topic_get_schedule(topic);
    if (schedule.n || validation_has_schedule(v, topic))
        validation_require_schedule(v, schedule.n ? schedule : topic);
    else
        validation_require_handler(v, topic);
    kap_heartbeat_rule_free(rule);
}
