/* Validates heartbeats, as a part of the validation of definitions (internal.h). One that cannot be parsed is an error.
 * One whose alert would reach nobody gets a warning. */
#include "api/validation/internal.h"

#include "alerts/state/topics/recipients.h"
#include "alerts/state/topics/routing.h"
#include "config/definitions/heartbeats.h"

/* Returns the ID of a proposed definition of this kind that is like `name`, or NULL if there is none. */
static const char *find_proposed(const struct validation *v, const char *kind, struct kap_str name)
{
    json_t *all = json_object_get(v->proposal, kind);
    for (void *it = json_object_iter(all); it; it = json_object_iter_next(all, it))
        if (kap_names_are_alike(name, kap_str(json_object_iter_key(it))))
            return json_object_iter_key(it);
    return NULL;
}

/* Warns unless somebody will get the alerts for `name` after the proposal. */
static void check_recipient(struct validation *v, struct kap_str name)
{
    const struct kap_str named = kap_topic_get_schedule(name), team = named.n ? named : name;
    const char *proposed = find_proposed(v, "schedules", team);
    if (kap_schedule_is_personal(team))
        return;
    if (validation_has_schedule(v, team))
        validation_require_schedule(v, team);
    else if (proposed)
        validation_require_schedule(v, kap_str(proposed));
    else if (named.n)
        validation_require_schedule(v, named);
    else if (!find_proposed(v, "people", name))
        validation_require_handler(v, name);
}

void validation_check_heartbeat(struct validation *v, const json_t *body)
{
    struct kap_heartbeat_rule *rule;
    struct kap_error err;
    if (kap_heartbeat_rule_read(kap_str(v->subject.id), body, &rule, &err) != KAP_OK) {
        validation_refuse(v, "invalid", err.msg);
        return;
    }
    struct kap_recipient to = { .n = 0 };
    if (v->site->topics)
        to = kap_topics_find_recipient(v->site->topics, rule->topic, KAP_LOOKUP_TEAM_OR_PERSON, v->arena);
    if (to.ambiguity)
        validation_warn(v, "unknown-name", "the topic is ambiguous, because it could mean %s", to.ambiguity);
    else if (to.n == 0)
        check_recipient(v, kap_arena_str(v->arena, rule->topic));
    for (size_t i = 0; i < to.n; i++)
        check_recipient(v, to.topics[i]);
    validation_check_matchers(v, "match", &rule->match);
    validation_check_zone(v, rule->zone_name);
    kap_heartbeat_rule_free(rule);
}
