/* Implements services.h, the services that backtests and `kapacitor test` have in common. */
#include "tasks/offline/services.h"

#include "alerts/state/events/event.h"
#include "alerts/state/table/table.h"
#include "stream/runtime/offline_runner.h"

void kap_offline_init_services(struct kap_services *s)
{
    *s = kap_services_none;
    s->ctx = s;
    s->hostname = KAP_STR("localhost");
    s->server_id = s->cluster_id = KAP_STR("00000000-0000-4000-8000-000000000000");
    s->alert_end_group = kap_offline_end_group;
}

void kap_offline_collect_recovery(void *ctx, struct kap_event *ev)
{
    const struct kap_services *s = ctx;
    struct kap_event *passed = kap_topic_is_anonymous(ev->topic) ? kap_event_ref(ev) : kap_event_derive(ev, ev->topic);
    s->alert_collect(ctx, passed);
    kap_event_unref(passed);
}

void kap_offline_end_group(void *ctx, const struct kap_alert_lookup *who, int64_t last_ns, const char *reason)
{
    const struct kap_services *s = ctx;
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    kap_command_end_group(who, last_ns, reason, &command);
    s->alert_command(ctx, kap_buf_str(&command));
}
