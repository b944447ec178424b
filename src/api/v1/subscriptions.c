/* POST /subscriptions: updates this server's subscriptions at InfluxDB. A subscription makes InfluxDB send a copy of
 * each write to a database here; inputs/listeners/subscriptions/subscriptions.h manages them. This file also implements
 * kap_api_subscription_count() of resource.h. */
#include "api/v1/resource.h"
#include "inputs/listeners/subscriptions/subscriptions.h"

size_t kap_api_subscription_count(const struct kap_api *api)
{
    struct kap_subscriptions *all = api->subscriptions;
    return all ? kap_subscriptions_count(all) : 0;
}

/* Subscribes to new databases at once, instead of at the next periodic update. Does nothing while the inputs are not
 * running. */
static void link_subscriptions(void *ctx, struct kap_request *rq)
{
    struct kap_subscriptions *all = ((const struct kap_api *)ctx)->subscriptions;
    struct kap_error err;
    if (all && kap_subscriptions_sync(all, &err) != KAP_OK)
        kap_reply_error(rq, 500, "failed to link subscriptions: %s", err.msg);
    else
        kap_reply(rq, 204);
}

const struct kap_route kap_routes_subscriptions[] = {
    { "POST", "/subscriptions", link_subscriptions, KAP_FOR_API | KAP_ROUTE_WAITS, 0 },
    { 0 },
};
