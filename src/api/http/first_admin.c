#include "api/http/first_admin.h"

#include "base/actor.h"
#include "base/duration.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "config/definitions/users.h"

#include <stdatomic.h>
#include <time.h>

struct kap_first_admin {
    struct kap_first_admin_options opts;
    const struct kap_config_auth *config;
    _Atomic bool ends;
    pthread_t thread;
};

/* The cluster that this server joins may have an admin. */
static bool is_needed(struct kap_first_admin *a)
{
    const struct kap_first_admin_options *o = &a->opts;
    while (o->joins && o->joins(o->ctx) && !a->ends)
        kap_sleep(100 * KAP_MS);
    return !a->ends && !kap_users_has_admin(o->users);
}

static void *make(void *arg)
{
    struct kap_first_admin *a = arg;
    const struct kap_actor actor = { KAP_STR("(configuration)"), KAP_STR("") };
    const struct kap_user user = { .name = a->config->first_admin, .admin = true };
    struct kap_error err;
    if (!is_needed(a))
        return NULL;
    kap_actor_set(&actor);
    const enum kap_status st = kap_users_create(a->opts.users, &user, a->config->first_admin_password, &err);
    kap_actor_set(NULL);
    if (st == KAP_OK)
        kap_log(KAP_LOG_INFO, "auth", "the first admin was created", kap_kv_n("user", user.name));
    else
        kap_log(KAP_LOG_ERROR, "auth", "the first admin could not be created", kap_kv_n("user", user.name),
                kap_kv_s("err", err.msg));
    return NULL;
}

void kap_first_admin_make(const struct kap_first_admin_options *options, struct kap_first_admin **ret)
{
    const struct kap_config_auth *auth = kap_config_section(options->config, "auth");
    const struct kap_config_http *http = kap_config_section(options->config, "http");
    if (kap_users_has_admin(options->users))
        return;
    if (auth->first_admin.n == 0) {
        if (http->auth_enabled)
            kap_log(KAP_LOG_INFO, "auth",
                    "there is no admin yet: create one from this machine with kapacitor user add NAME -type admin");
        return;
    }
    struct kap_first_admin *a = KAP_NEW(struct kap_first_admin);
    a->opts = *options;
    a->config = auth;
    if (kap_thread_start(&a->thread, "first admin", make, a) == 0) {
        *ret = a;
        return;
    }
    kap_log(KAP_LOG_ERROR, "auth", "the first admin could not be created: no thread could be started");
    kap_free(a);
}

void kap_first_admin_free(struct kap_first_admin *a)
{
    if (!a)
        return;
    a->ends = true;
    kap_thread_join(a->thread);
    kap_free(a);
}
