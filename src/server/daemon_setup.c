/* What the configuration defines: the first admin and the load directory. A server with [cluster] join does this when it has
 * the definitions of its cluster, because its own would be newer and replace them. */
#include "server/daemon_impl.h"

#include "api/http/first_admin.h"
#include "base/mem.h"

static bool may_run(void *ctx)
{
    const struct kap_daemon *d = ctx;
    return kap_cluster_standing(d->cluster, NULL) == KAP_CLUSTER_WORKS;
}

/* On the loader's thread. */
static void run(void *ctx, bool is_start)
{
    struct kap_daemon *d = ctx;
    const struct kap_config_load *load = kap_config_section(d->config, "load");
    KAP_AUTO_FREE char *memory = kap_asprintf("%s/load.json", d->data_dir);
    const struct kap_load_options options = {
        .tasks = d->tasks,
        .handlers = d->handlers,
        .others = { d->oncall, kap_oncall_load, kap_oncall_unload },
        .dir = load->dir.p,
        .memory = memory,
        /* Members restart and are replaced as a matter of course, which must not undo what an operator has done. */
        .keeps_disabled = is_start && d->api_cluster.initialized(d->api_cluster.ctx),
    };
    kap_tasks_catch_up(d->tasks);
    if (is_start)
        kap_first_admin_make(d->config, d->users);
    if (load->enabled)
        d->load_errors = kap_loader_run(&options);
    d->is_setting_up = false;
}

enum kap_status kap_daemon_set_up(struct kap_daemon *d, struct kap_error *err)
{
    return kap_loader_new(&(struct kap_loader_options){ may_run, run, d }, &d->loader, err);
}

void kap_daemon_began_work(void *ctx)
{
    struct kap_daemon *d = ctx;
    if (!d->stopping)
        kap_loader_again(d->loader, true);
}

bool kap_daemon_waits(void *ctx, bool for_data, struct kap_buf *why)
{
    const struct kap_daemon *d = ctx;
    const enum kap_cluster_standing standing = kap_cluster_standing(d->cluster, NULL);
    if (standing == KAP_CLUSTER_WORKS && !d->is_setting_up)
        return false;
    const bool is_passing = standing == KAP_CLUSTER_WORKS || standing == KAP_CLUSTER_JOINS;
    if (for_data && is_passing && kap_engine_count(d->engine) > 0)
        return false; /* tasks that run here already get their data meanwhile */
    if (kap_cluster_standing(d->cluster, why) == KAP_CLUSTER_WORKS)
        kap_buf_adds(why, "this server applies its configuration");
    return true;
}
