/* Replaces an acknowledged incident by a new one, as new_incident.h describes. */
#include "alerts/handlers/incident_services/new_incident.h"

#include "alerts/state/table/table.h"

enum kap_status kap_new_incident_prepare(const struct kap_handler_type *type, const void *options,
                                         const struct kap_handler_env *env, const struct kap_event *ev,
                                         struct kap_arena *arena, struct kap_http_out *out, struct kap_error *err)
{
    if (!kap_topics_needs_new_incident(env->topics, ev, env->links.handler))
        return KAP_OK;
    struct kap_event recovery = kap_event_borrow(ev);
    struct kap_http_out resolve = { 0 };
    recovery.level = KAP_LEVEL_OK;
    KAP_TRY(type->build(options, env, &recovery, arena, &resolve, err));
    out->next_body = out->body;
    out->body = resolve.body;
    return KAP_OK;
}

bool kap_new_incident_trigger(struct kap_http_out *out, long status, struct kap_str answer, struct kap_arena *arena)
{
    if (out->next_body.n == 0 || status / 100 != 2)
        return false;
    out->body = out->next_body;
    out->next_body = KAP_STR("");
    return true;
}
