/* Implements configured_users.h. */
#include "server/configured_users.h"

#include "base/daemon/actor.h"
#include "base/logging/log.h"
#include "config/definitions/users.h"
#include "config/section_sso.h"

static bool has_admin(const struct kap_config *config, struct kap_users *users)
{
    return kap_config_has_sso_admins(config) || kap_users_has_admin(users);
}

static bool asks_for_open_site(const struct kap_config *config)
{
    return !((const struct kap_config_http *)kap_config_section(config, "http"))->auth_enabled;
}

bool kap_configured_users_announce(const struct kap_config *config, struct kap_users *users)
{
    kap_users_await_anonymous(users, asks_for_open_site(config) && !has_admin(config, users));
    const struct kap_config_auth *auth = kap_config_section(config, "auth");
    return !kap_users_has_admin(users) && (auth->first_admin.n || asks_for_open_site(config));
}

/* Lets `anonymous` send data, read, respond, and define tasks and handlers, as Chronograf does. */
static void open_site(struct kap_users *users)
{
    const struct kap_user user = { KAP_STR(KAP_ANONYMOUS), .permissions = KAP_PERMIT_API | KAP_PERMIT_WRITE };
    const unsigned present = kap_users_get_anonymous_permissions(users);
    struct kap_error err;
    if (present == user.permissions)
        return;
    const enum kap_status st = present ? kap_users_update(users, user.name,
                                                          &(struct kap_user_change){ .permissions = &user.permissions },
                                                          &err)
                                       : kap_users_create(users, &user, KAP_STR(""), &err);
    if (st != KAP_OK)
        kap_log(KAP_LOG_ERROR, "auth", "the user anonymous could not be stored", kap_kv_s("err", err.msg));
}

static void create_first_admin(const struct kap_config_auth *auth, struct kap_users *users)
{
    const struct kap_user user = { .name = auth->first_admin, .admin = true };
    struct kap_error err;
    if (kap_users_create(users, &user, auth->first_admin_password, &err) == KAP_OK)
        kap_log(KAP_LOG_INFO, "auth", "the first admin was created", kap_kv_n("user", user.name));
    else
        kap_log(KAP_LOG_ERROR, "auth", "the first admin could not be created", kap_kv_n("user", user.name),
                kap_kv_s("err", err.msg));
}

void kap_configured_users_create(const struct kap_config *config, struct kap_users *users, bool may_lack_admins)
{
    const struct kap_config_auth *auth = kap_config_section(config, "auth");
    const struct kap_actor actor = { KAP_STR("(configuration)"), KAP_STR(""), .is_configuration = true };
    kap_actor_set(&actor);
    if (asks_for_open_site(config) && !has_admin(config, users) &&
        (!may_lack_admins || kap_users_get_anonymous_permissions(users)))
        open_site(users);
    kap_users_await_anonymous(users, false);
    if (auth->first_admin.n && !kap_users_has_admin(users))
        create_first_admin(auth, users);
    kap_actor_set(NULL);
    if (!has_admin(config, users))
        kap_log(KAP_LOG_INFO, "auth",
                "there is no admin yet: to log in from another machine, or from outside this container, run here: "
                "kapacitor user add NAME -type admin; if the server does not listen on localhost: kapacitord "
                "reset-admin NAME, and SIGHUP");
}
