/* Finds out whether the RPC port admits strangers (open_port.h). That changes while the server runs, as it gets its
 * first admin, and joins or leaves a cluster. */
#include "cluster/membership/open_port.h"

#include "base/daemon/problems.h"
#include "base/logging/log.h"
#include "cluster/membership/cluster_impl.h"

/* Returns whether another cluster needs a join token or the shared secret to add this server. The admin of the
 * configuration counts, although it is created a moment after the start. */
static bool requires_consent(const struct kap_cluster *c)
{
    const struct kap_config_cluster *cluster = kap_config_section(c->opts.config, "cluster");
    const struct kap_config_http *http = kap_config_section(c->opts.config, "http");
    const struct kap_config_auth *auth = kap_config_section(c->opts.config, "auth");
    return cluster->shared_secret.n || (http->auth_enabled && auth->first_admin.n) || c->io.has_admin(c->io.ctx);
}

/* Returns the text of the warning, or NULL if the port is closed to strangers. */
static const char *find_warning(struct kap_cluster *c)
{
    const struct kap_config_rpc *rpc = kap_config_section(c->opts.config, "rpc");
    if (kap_rpc_net_is_on_loopback(c->rpc) || rpc->tls_ca.n)
        return NULL;
    if (rpc->plain_text)
        return "the RPC port is open to other machines, and does not verify who is a member: remove [rpc] plain-text, "
               "or write a secure configuration with `kapacitord init`";
    if (requires_consent(c) || kap_cluster_is_initialized(c))
        return NULL;
    return "the RPC port is open to other machines, so they can add this server to their cluster and control it: "
           "write a secure configuration with `kapacitord init`, or set [cluster] shared-secret, or an [rpc] "
           "bind-address on 127.0.0.1";
}

void kap_cluster_check_open_port(struct kap_cluster *c)
{
    const struct kap_str subject = KAP_STR("rpc");
    const char *warning = find_warning(c);
    if (!warning) {
        kap_problem_end(KAP_PROBLEM_API_IS_OPEN, subject);
        return;
    }
    /* While the server has logins but no admin, nobody can read its status, so the log must have the warning too. */
    if (!kap_problem_is_open(KAP_PROBLEM_API_IS_OPEN, subject))
        kap_log(KAP_LOG_WARN, "cluster", warning, kap_kv_i("port", kap_rpc_net_port(c->rpc)));
    kap_problem_raise(KAP_PROBLEM_API_IS_OPEN, subject, "%s", warning);
}
