/* Implements shadow_services.h. In shadow mode a server runs tasks without affecting other systems, so the services
 * with side effects are replaced by stubs. */
#include "stream/runtime/shadow_services.h"

#include "stream/runtime/offline_runner.h"

/* Reports the status 200 without sending the request. */
static void accept_request(void *ctx, const struct kap_request_origin *origin, const struct kap_http_request *req,
                           struct kap_http_reply *ret, struct kap_arena *arena)
{
    *ret = (struct kap_http_reply){ .status = 200 };
}

void kap_services_set_shadow_mode(struct kap_services *s)
{
    s->http_shared = accept_request;
    s->influxdb_write = kap_services_none.influxdb_write;
    s->influxdb_create = kap_services_none.influxdb_create;
    s->scale_set = kap_services_none.scale_set;
}
