/* The setup of the daemon (daemon_impl.h), which creates the definitions that come from the configuration: its
 * users, and the tasks, templates and handlers in the [load] directory. It runs on a timer, at the start and at each
 * requested reload. In between, that timer checks whether files have changed, as daemon_reload.c describes.
 *
 * A server with [cluster] join waits until it has received the definitions of its cluster. Otherwise its own
 * definitions would be newer and would replace them. */
#include "server/daemon_impl.h"

#include "base/daemon/actor.h"
#include "base/daemon/problems.h"
#include "base/memory/mem.h"
#include "base/system/file_stamp.h"
#include "base/threads/lock.h"
#include "cluster/membership/cluster_api.h"
#include "config/definitions/references.h"
#include "config/definitions/tokens.h"
#include "config/section_sso.h"
#include "server/admin_reset.h"
#include "server/configured_users.h"
#include "server/systemd_notify.h"
#include "tasks/load_directory/load.h"

/* The time between two checks for changed files. A change applies when it has been unchanged for that long. */
#define CHECK_INTERVAL_NS (5 * KAP_S)
/* The longest time for which a request waits for the setup. */
#define AWAIT_NS (30 * KAP_S)
/* The subject of the problem LoadFails while files of the load directory are missing. */
#define LIST_OF_FILES "list of loaded files"

/* The next two fields announce a change of `served_requests`. */
static kap_mutex served_lock = KAP_MUTEX("server/setup");
KAP_STATIC_COND(served_changed);

/* Raises or ends the problem that says that the load directory has errors. `err` is NULL if the directory could be
 * read. The error of a single file may quote a secret, so it appears only in the server's log. */
static void report_failures(const struct kap_load_options *options, const struct kap_error *err, size_t failed)
{
    if (err)
        kap_problem_raise(KAP_PROBLEM_LOAD_FAILS, KAP_STR(KAP_LOAD_DIRECTORY), "the load directory cannot be used: %s",
                          err->msg);
    else if (failed)
        kap_problem_raise(KAP_PROBLEM_LOAD_FAILS, KAP_STR(KAP_LOAD_DIRECTORY),
                          "%zu of the files in %s cannot be loaded: the log names the causes", failed, options->dir);
    else
        kap_problem_end(KAP_PROBLEM_LOAD_FAILS, KAP_STR(KAP_LOAD_DIRECTORY));
}

/* Raises or ends the problem that says that an automatic load has kept definitions whose files are missing. */
static void report_missing_files(const char *dir, size_t kept)
{
    if (kept)
        kap_problem_raise(KAP_PROBLEM_LOAD_FAILS, KAP_STR(LIST_OF_FILES),
                          "%s lacks the files of %zu of its definitions, which stay in effect until you send SIGHUP",
                          dir, kept);
    else
        kap_problem_end(KAP_PROBLEM_LOAD_FAILS, KAP_STR(LIST_OF_FILES));
}

/* Applies the files of the load directory, and logs the outcome. `options` needs only its flags. */
static void load_directory(struct kap_daemon *d, struct kap_load_options options)
{
    const struct kap_actor actor = { KAP_STR("(load directory)"), KAP_STR(""), .is_configuration = true };
    const struct kap_config_load *load = kap_config_section(d->config, "load");
    KAP_AUTO_FREE char *manifest_path = kap_asprintf("%s/load.json", d->data_dir);
    struct kap_load_counts counts = { 0 };
    struct kap_error err;
    options.definitions = d->definitions;
    options.dir = load->dir.p;
    options.manifest_path = manifest_path;
    /* Each stamp is taken before its file is read, so that a change during the load causes another one. */
    uint64_t stamp = kap_load_stamp_files(&options);
    json_decref(d->reload.load_secrets);
    json_t *secrets = d->reload.load_secrets = json_object();
    kap_references_record_files(secrets);
    kap_actor_set(&actor);
    const enum kap_status st = kap_load(&options, &counts, &err);
    kap_actor_set(NULL);
    kap_references_record_files(NULL);
    for (void *it = json_object_iter(secrets); it; it = json_object_iter_next(secrets, it))
        stamp += (uint64_t)json_integer_value(json_object_iter_value(it));
    d->reload.load_directory.read_stamp = stamp;
    d->load_errors = counts.failed;
    report_failures(&options, st == KAP_OK ? NULL : &err, counts.failed);
    report_missing_files(options.dir, counts.kept);
    if (st != KAP_OK)
        kap_log(KAP_LOG_ERROR, "load", "the load directory cannot be used", kap_kv_s("err", err.msg));
    else
        kap_log(counts.failed ? KAP_LOG_WARN : KAP_LOG_INFO, "load", "load directory read",
                kap_kv_s("dir", options.dir), kap_kv_i("loaded", (int64_t)counts.loaded),
                kap_kv_i("unchanged", (int64_t)counts.unchanged), kap_kv_i("removed", (int64_t)counts.removed),
                kap_kv_i("failed", (int64_t)counts.failed));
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

/* Returns whether the server neither has a cluster nor is to join one. */
static bool is_on_its_own(const struct kap_daemon *d)
{
    return !kap_cluster_is_initialized(d->cluster) && !kap_cluster_has_join(d->cluster);
}

/* Returns whether the server may store definitions from its files. A reinstalled machine that its former cluster calls
 * is not ready until it has tasks, which the files may give it. */
static bool can_set_up(const struct kap_daemon *d)
{
    return is_on_its_own(d) || kap_cluster_readiness(d->cluster, NULL) == KAP_CLUSTER_WORKS;
}

static void run_setup(struct kap_daemon *d)
{
    const bool may_lack_admins = !is_on_its_own(d) && !kap_cluster_has_join(d->cluster);
    if (!can_set_up(d)) {
        report_start(d);
        return; /* kap_daemon_on_ready() requests the next run. */
    }
    const bool is_start = !atomic_exchange(&d->has_loaded, true);
    const struct kap_config_load *load = kap_config_section(d->config, "load");
    /* A start leaves disabled tasks disabled. Members are routinely restarted and replaced, and that must not undo what
     * an operator has done. The tasks of a removed server run in its former cluster. */
    const bool keeps_disabled = kap_cluster_is_removed(d->cluster) ||
                                (is_start && (d->has_set_up || kap_cluster_is_initialized(d->cluster)));
    kap_tasks_await_changes(d->tasks);
    if (is_start)
        kap_configured_users_create(d->config, d->users, may_lack_admins);
    convert_tokens(d);
    kap_admin_reset_apply(d->data_dir, d->users);
    report_start(d);
    if (load->enabled)
        load_directory(d, (struct kap_load_options){ .keeps_disabled = keeps_disabled });
    d->is_setting_up = false;
    d->has_set_up = true;
}

/* Loads the directory if its files, or the secrets that they refer to, have changed. Returns false if the server has no
 * load directory. */
static bool check_load_directory(struct kap_daemon *d)
{
    const struct kap_config_load *load = kap_config_section(d->config, "load");
    /* A new definition would make a removed server work again, beside its former cluster. */
    if (!load->enabled || !d->has_loaded || !can_set_up(d) || kap_cluster_is_removed(d->cluster))
        return load->enabled;
    uint64_t stamp = kap_load_stamp_files(
        &(struct kap_load_options){ .definitions = d->definitions, .dir = load->dir.p });
    json_t *secrets = d->reload.load_secrets;
    for (void *it = json_object_iter(secrets); it; it = json_object_iter_next(secrets, it))
        stamp += kap_stamp_file(json_object_iter_key(it));
    if (kap_watched_files_need_reading(&d->reload.load_directory, stamp)) {
        kap_tasks_await_changes(d->tasks);
        load_directory(d, (struct kap_load_options){ .keeps_disabled = true, .is_automatic = true });
    }
    return true;
}

/* Runs the setup if it was requested, and checks the files when that is due. This is a timer in the background, because
 * writing a definition waits for the control loop. */
static int64_t on_setup_timer(void *ctx)
{
    struct kap_daemon *d = ctx;
    const uint64_t requests = d->reload.setup_requests;
    if (requests != d->reload.served_requests) {
        run_setup(d);
        kap_lock(&served_lock);
        d->reload.served_requests = requests;
        pthread_cond_broadcast(&served_changed);
        kap_unlock(&served_lock);
    }
    const int64_t wait_ns = d->reload.next_check_ns - kap_clock_mono(&kap_clock_system);
    if (wait_ns > 0)
        return wait_ns;
    const bool has_files = kap_daemon_check_files(d), has_directory = check_load_directory(d);
    d->reload.next_check_ns = kap_clock_mono(&kap_clock_system) + CHECK_INTERVAL_NS;
    return has_files || has_directory ? CHECK_INTERVAL_NS : KAP_TIMER_IDLE;
}

void kap_daemon_request_setup(struct kap_daemon *d)
{
    d->reload.setup_requests++;
    kap_timer_within(&d->setup_timer, 0);
}

bool kap_daemon_await_setup(struct kap_daemon *d)
{
    const uint64_t requests = d->reload.setup_requests;
    const int64_t until_ns = kap_clock_mono(&kap_clock_system) + AWAIT_NS;
    kap_lock(&served_lock);
    while (d->reload.served_requests < requests && kap_clock_mono(&kap_clock_system) < until_ns)
        kap_cond_wait_for(&served_changed, &served_lock, until_ns - kap_clock_mono(&kap_clock_system));
    kap_unlock(&served_lock);
    return d->reload.served_requests >= requests && d->has_loaded && can_set_up(d);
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
    d->reload.setup_requests++;
    kap_timer_start(&d->setup_timer, "loader", on_setup_timer, d, 0);
    kap_timer_start(&d->sideload_timer, "sideload", reload_sideloads, d, KAP_TIMER_IDLE);
}

void kap_daemon_on_ready(void *ctx)
{
    struct kap_daemon *d = ctx;
    if (d->is_stopping)
        return;
    d->has_loaded = false;
    kap_daemon_request_setup(d);
}
