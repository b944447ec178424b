/* The setup of the daemon (daemon_impl.h), which creates the definitions that come from the configuration: its
 * users, and the tasks, templates and handlers in the [load] directory. It runs on a timer, at the start and after each
 * SIGHUP.
 *
 * A server with [cluster] join waits until it has received the definitions of its cluster. Otherwise its own
 * definitions would be newer and would replace them. */
#include "server/daemon_impl.h"

#include "base/daemon/actor.h"
#include "base/daemon/problems.h"
#include "base/memory/mem.h"
#include "cluster/membership/cluster_api.h"
#include "config/definitions/tokens.h"
#include "config/section_sso.h"
#include "server/admin_reset.h"
#include "server/configured_users.h"
#include "server/systemd_notify.h"
#include "tasks/load_directory/load.h"

/* Raises or ends the problem that says that the load directory has errors. `err` is NULL if the directory could be
 * read. The error of a single file may quote a secret, so it appears only in the server's log. */
static void report_failures(const struct kap_load_options *options, const struct kap_error *err, size_t failed)
{
    if (err)
        kap_problem_raise(KAP_PROBLEM_LOAD_FAILS, KAP_STR(""), "the load directory cannot be used: %s", err->msg);
    else if (failed)
        kap_problem_raise(KAP_PROBLEM_LOAD_FAILS, KAP_STR(""),
                          "%zu of the files in %s cannot be loaded: the log names the causes", failed, options->dir);
    else
        kap_problem_end(KAP_PROBLEM_LOAD_FAILS, KAP_STR(""));
}

/* Applies the files of the load directory, and logs the outcome. Returns the number of files that failed. */
static size_t load_directory(const struct kap_load_options *options)
{
    const struct kap_actor actor = { KAP_STR("(load directory)"), KAP_STR(""), .is_configuration = true };
    struct kap_load_counts counts = { 0 };
    struct kap_error err;
    kap_actor_set(&actor);
    const enum kap_status st = kap_load(options, &counts, &err);
    report_failures(options, st == KAP_OK ? NULL : &err, counts.failed);
    if (st != KAP_OK)
        kap_log(KAP_LOG_ERROR, "load", "the load directory cannot be used", kap_kv_s("err", err.msg));
    else
        kap_log(counts.failed ? KAP_LOG_WARN : KAP_LOG_INFO, "load", "load directory read",
                kap_kv_s("dir", options->dir), kap_kv_i("loaded", (int64_t)counts.loaded),
                kap_kv_i("unchanged", (int64_t)counts.unchanged), kap_kv_i("removed", (int64_t)counts.removed),
                kap_kv_i("failed", (int64_t)counts.failed));
    kap_actor_set(NULL);
    return counts.failed;
}

/* Lets `systemctl start` return, if the start has left that to the setup. A script logs in next, so this waits for the
 * first admin. It must not wait for other members, which that script may start later. systemd ignores a repetition. */
static void report_start(const struct kap_daemon *d)
{
    if (d->is_setting_up)
        kap_systemd_notify("READY=1");
}

/* Moves senders' tokens of earlier releases to the site. After a failure, the next start or SIGHUP tries again. */
static void convert_tokens(struct kap_daemon *d)
{
    const struct kap_config_sso *sso = kap_config_section(d->config, "sso");
    struct kap_error err;
    if (kap_tokens_convert_senders(d->users, kap_clock_wall(&kap_clock_system), sso->enabled ? sso->max_token_ns : 0,
                                   &err) != KAP_OK)
        kap_log(KAP_LOG_ERROR, "auth", "the tokens of senders could not be moved to the site",
                kap_kv_s("err", err.msg));
}

/* Runs the setup. This is a timer in the background, because writing a definition waits for the control loop. */
static int64_t run_setup(void *ctx)
{
    struct kap_daemon *d = ctx;
    /* A reinstalled machine that its former cluster calls is not ready until it has tasks, which the files may give it.
     */
    const bool is_on_its_own = !kap_cluster_is_initialized(d->cluster) && !kap_cluster_has_join(d->cluster);
    if (!is_on_its_own && kap_cluster_readiness(d->cluster, NULL) != KAP_CLUSTER_WORKS) {
        report_start(d);
        return KAP_TIMER_IDLE; /* kap_daemon_on_ready() schedules the next run. */
    }
    const bool is_start = !atomic_exchange(&d->has_loaded, true);
    const struct kap_config_load *load = kap_config_section(d->config, "load");
    KAP_AUTO_FREE char *state_file = kap_asprintf("%s/load.json", d->data_dir);
    const struct kap_load_options options = {
        .definitions = d->definitions,
        .dir = load->dir.p,
        .manifest_path = state_file,
        /* A start leaves disabled tasks disabled. Members are routinely restarted and replaced, and that must not undo
         * what an operator has done. The tasks of a removed server run in its former cluster. */
        .keeps_disabled = kap_cluster_is_removed(d->cluster) ||
                          (is_start && (d->has_set_up || kap_cluster_is_initialized(d->cluster))),
    };
    kap_tasks_await_changes(d->tasks);
    if (is_start)
        kap_configured_users_create(d->config, d->users, !is_on_its_own && !kap_cluster_has_join(d->cluster));
    convert_tokens(d);
    kap_admin_reset_apply(d->data_dir, d->users);
    report_start(d);
    if (load->enabled)
        d->load_errors = load_directory(&options);
    d->is_setting_up = false;
    d->has_set_up = true;
    return KAP_TIMER_IDLE;
}

/* Timer callback after SIGHUP: reloads the sources of `sideload` nodes on all members. */
static int64_t reload_sideloads(void *daemon)
{
    struct kap_error err;
    if (kap_cluster_input_reload_sideloads(((struct kap_daemon *)daemon)->cluster_input, &err) != KAP_OK)
        kap_log(KAP_LOG_ERROR, "run", "the sources of sideload were not all reloaded", kap_kv_s("err", err.msg));
    return KAP_TIMER_IDLE;
}

void kap_daemon_start_setup(struct kap_daemon *d)
{
    kap_timer_start(&d->setup_timer, "loader", run_setup, d, 0);
    kap_timer_start(&d->sideload_timer, "sideload", reload_sideloads, d, KAP_TIMER_IDLE);
}

void kap_daemon_on_ready(void *ctx)
{
    struct kap_daemon *d = ctx;
    if (d->is_stopping)
        return;
    d->has_loaded = false;
    kap_timer_within(&d->setup_timer, 0);
}
