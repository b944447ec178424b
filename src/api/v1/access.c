#include "api/v1/access.h"

#include "alerts/state/topics.h"
#include "config/definitions/users.h"

bool kap_api_may_configure(const struct kap_api *api, const struct kap_request *rq)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    struct kap_user user;
    struct kap_error err;
    return kap_request_is_admin(rq) || (kap_users_get(api->users, kap_request_user(rq), arena, &user, &err) == KAP_OK &&
                                        user.permissions & KAP_PERMIT_CONFIG);
}

static const void *find_config(void *topics, const struct kap_handler_type *type)
{
    struct kap_handler_env env;
    kap_topics_env(topics, type, &env);
    return env.nconfigs ? env.config : NULL;
}

struct kap_host_access kap_api_get_access(const struct kap_api *api, const struct kap_request *rq)
{
    return (struct kap_host_access){ .right = kap_request_host_right(rq),
                                     .find_guarded_config = kap_api_may_configure(api, rq) ? NULL : find_config,
                                     .ctx = api->topics };
}
