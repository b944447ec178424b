/* Derives from a request what its user's definitions may do with the server's files, programs and configured secrets
 * (access.h). */
#include "api/v1/accounts/access.h"

#include "alerts/state/topics/topics.h"
#include "base/daemon/author.h"
#include "base/encoding/json_member.h"
#include "config/definitions/users.h"

/* Returns the configuration section of a kind of handler, whose secrets must be guarded. Returns NULL if that kind is
 * not configured. */
static const void *find_config(void *topics, const struct kap_handler_type *type)
{
    struct kap_handler_env env;
    kap_topics_get_env(topics, type, &env);
    return env.nconfigs ? env.config : NULL;
}

struct kap_host_access kap_api_get_access(const struct kap_api *api, const struct kap_request *rq)
{
    return (struct kap_host_access){ .right = kap_request_host_right(rq),
                                     .find_guarded_config = kap_request_has_permission(rq, KAP_PERMIT_CONFIG)
                                                                ? NULL
                                                                : find_config,
                                     .ctx = api->topics };
}

bool kap_api_refuse_anonymous_change(struct kap_request *rq)
{
    if (kap_request_is_reader(rq))
        kap_reply_error(rq, 403, "this definition may have keys, so changing it needs a login with the permission api");
    return kap_request_is_reader(rq);
}

void kap_api_set_author(const struct kap_request *rq, json_t *definition, const char *key, bool is_acknowledgement)
{
    KAP_AUTO_BUF struct kap_buf author = { 0 };
    const struct kap_str user = kap_request_user(rq);
    if (user.n == 0 || (kap_request_is_admin(rq) && json_object_get(definition, key)))
        return;
    kap_author_format(&author, user, is_acknowledgement ? user : kap_json_get_str(definition, key));
    json_object_set_new(definition, key, json_stringn(author.p, author.n));
}
