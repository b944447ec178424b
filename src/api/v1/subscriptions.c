/* /subscriptions: the subscriptions at InfluxDB. */
#include "api/v1/resource.h"

size_t kap_api_subscription_count(const struct kap_api *api)
{
    return api->subscriptions ? api->subscriptions->count(api->subscriptions->ctx) : 0;
}

/* Looks for new databases now, instead of at the next interval. */
static void link_subscriptions(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_error err;
    if (api->subscriptions && api->subscriptions->link(api->subscriptions->ctx, &err) != KAP_OK)
        kap_reply_error(rq, 500, "failed to link subscriptions: %s", err.msg);
    else
        kap_reply(rq, 204);
}

const struct kap_route kap_routes_subscriptions[] = {
    { "POST", "/subscriptions", link_subscriptions, KAP_FOR_API | KAP_ROUTE_WAITS, 0 },
    { 0 },
};
