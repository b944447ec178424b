/* Creates the first admin user from the configuration (first_admin.h). If none is configured although authentication
 * needs one, it logs how to create one by hand. */
#include "api/http/authentication/first_admin.h"

#include "base/daemon/actor.h"
#include "base/logging/log.h"
#include "config/definitions/users.h"
#include "config/section_sso.h"

void kap_first_admin_make(const struct kap_config *config, struct kap_users *users)
{
    const struct kap_config_auth *auth = kap_config_section(config, "auth");
    const struct kap_config_http *http = kap_config_section(config, "http");
    const struct kap_actor actor = { KAP_STR("(configuration)"), KAP_STR(""), .is_configuration = true };
    const struct kap_user user = { .name = auth->first_admin, .admin = true };
    struct kap_error err;
    if (kap_users_has_admin(users))
        return;
    if (user.name.n == 0) {
        if (http->auth_enabled && !kap_config_has_sso_admins(config))
            kap_log(KAP_LOG_INFO, "auth",
                    "there is no admin yet: create one from this machine with kapacitor user add NAME -type admin");
        return;
    }
    kap_actor_set(&actor);
    const enum kap_status st = kap_users_create(users, &user, auth->first_admin_password, &err);
    kap_actor_set(NULL);
    if (st == KAP_OK)
        kap_log(KAP_LOG_INFO, "auth", "the first admin was created", kap_kv_n("user", user.name));
    else
        kap_log(KAP_LOG_ERROR, "auth", "the first admin could not be created", kap_kv_n("user", user.name),
                kap_kv_s("err", err.msg));
}
