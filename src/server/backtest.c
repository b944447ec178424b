/* The child process that runs one backtest (backtest.h). It limits its own resources, reads the configuration and the
 * request from standard input, runs the backtest, and prints progress and result as lines of JSON. */
#include "server/backtest.h"

#include "api/v1/offline/backtest_process.h"
#include "tasks/offline/backtest/request.h"
#include "base/time/clock.h"
#include "base/time/cron.h"
#include "base/encoding/json.h"
#include "base/memory/mem.h"
#include "base/numbers/size.h"
#include "config/config.h"
#include "server/registry.h"
#include "server/services.h"
#include "alerts/handlers/handlers.h"
#include "inputs/backfill/hour_cache.h"
#include "lang/pipeline/handler.h"

#include <sched.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

/* Limits of the address space, the processor time, and the size of the input. */
#define MEMORY_BYTES ((rlim_t)1 << 30)
#define PROCESSOR_S 300
#define INPUT_BYTES (64 << 20)
#define NICENESS 10 /* Leaves the backtest about a tenth of a processor for which it competes with a live task. */
#define IOPRIO_IDLE (3 << 13) /* The idle I/O priority class of ioprio_set(2). */

/* What the process owns while it runs. */
struct backtest_process {
    /* The JSON object from standard input. */
    json_t *request;
    /* The [backtest] section of `config`. */
    const struct kap_config_backtest *settings;
    /* The server's configuration, parsed from the input. */
    struct kap_config *config;
    /* The client through which past data is read. */
    struct kap_influxdb *influxdb;
    /* The cause of a failure in one word (struct kap_backtest), or NULL. */
    const char *cause;
};

/* --- limits --- */

/* Lowers the processor and I/O priority of this process, so that live tasks come first. It does not use SCHED_IDLE,
 * because on a busy server the user who waits for the result would get almost no processor time. */
static void lower_priority(void)
{
    const struct sched_param none = { 0 };
    (void)sched_setscheduler(0, SCHED_BATCH, &none);
    (void)setpriority(PRIO_PROCESS, 0, NICENESS);
    (void)syscall(SYS_ioprio_set, 1, 0, IOPRIO_IDLE);
}

/* Limits processor time and memory, disables core files, and has the kernel kill this process when its parent ends. */
static void set_limits(void)
{
    const struct rlimit cpu = { PROCESSOR_S, PROCESSOR_S + 5 }, none = { 0, 0 };
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    (void)setrlimit(RLIMIT_CPU, &cpu);
    (void)setrlimit(RLIMIT_CORE, &none);
#ifndef __SANITIZE_ADDRESS__ /* The address sanitizer maps terabytes. */
    const struct rlimit memory = { MEMORY_BYTES, MEMORY_BYTES };
    (void)setrlimit(RLIMIT_AS, &memory);
#endif
}

/* --- input --- */

/* Parses all of standard input as JSON. The caller owns *ret. */
static enum kap_status read_input(json_t **ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { .max = INPUT_BYTES };
    char piece[16384];
    for (ssize_t n; (n = read(STDIN_FILENO, piece, sizeof piece)) > 0;)
        kap_buf_addn(&text, piece, (size_t)n);
    *ret = json_loadb(text.p ? text.p : "", text.n, 0, NULL);
    return *ret ? KAP_OK : kap_fail(err, KAP_EINVAL, "this command is for the server: use `kapacitor backtest`");
}

/* Parses the configuration from the JSON string `text`, through a file in memory. Environment variables are not
 * applied, because the server has already put their values into the text. */
static enum kap_status load_config(const json_t *text, struct kap_config **ret, struct kap_error *err)
{
    static const char *const no_env[] = { NULL };
    const int fd = memfd_create("kapacitor.conf", MFD_CLOEXEC);
    const size_t n = json_string_length(text);
    if (fd < 0 || write(fd, json_string_value(text), n) != (ssize_t)n)
        return kap_fail(err, KAP_EIO, "the configuration cannot be passed on");
    KAP_AUTO_FREE char *path = kap_asprintf("/proc/self/fd/%d", fd);
    const struct kap_config_args args = {
        .path = path, .env = no_env, .handlers = kap_handler_types, .sections = kap_daemon_sections
    };
    const enum kap_status st = kap_config_load(&args, ret, err);
    close(fd);
    return st;
}

/* Gives a type of handler its section of the configuration. */
static void get_handler_env(void *ctx, const struct kap_handler_type *type, struct kap_handler_env *ret)
{
    const struct backtest_process *w = ctx;
    if (type->section)
        ret->config = kap_config_elements(w->config, type->section, &ret->nconfigs);
}

/* --- output --- */

/* Writes `line` to standard output as one line of JSON, and releases it. */
static void print_line(json_t *line)
{
    char *text = json_dumps(line, JSON_COMPACT);
    if (text)
        puts(text);
    fflush(stdout);
    free(text);
    json_decref(line);
}

/* Prints which fraction of the time range is done, and the number of points so far. */
static void show_progress(void *ctx, int64_t done_ns, uint64_t points)
{
    const struct kap_backtest *b = ctx;
    const double part = (double)(done_ns - b->from_ns) / (double)(b->to_ns - b->from_ns);
    print_line(
        json_pack("{s:{s:f,s:I}}", "progress", "done", KAP_MIN(KAP_MAX(part, 0.0), 1.0), "points", (json_int_t)points));
}

/* --- running the backtest --- */

/* Runs the backtest that the request describes, trims the cache to its configured size, and prints the result. */
static enum kap_status run_backtest(struct backtest_process *w, struct kap_error *err)
{
    struct kap_backtest_request parsed;
    json_t *result = NULL;
    uint64_t cache_bytes = 0;
    struct kap_registry registry = kap_client_registry;
    registry.defaults = kap_node_defaults_from_config(w->config);
    struct kap_backtest b = { .registry = &registry,
                              .env = get_handler_env,
                              .env_ctx = w,
                              .zone = &kap_tz_local,
                              .now_ns = kap_clock_wall(&kap_clock_system),
                              .progress = show_progress,
                              .ctx = &b,
                              .ret_cause = &w->cause };
    (void)kap_size_parse(w->settings->cache_size, &cache_bytes);
    const char *folder = json_string_value(json_object_get(w->request, "folder"));
    b.cache_folder = cache_bytes ? folder : NULL;
    const struct kap_config_root *root = kap_config_section(w->config, "");
    const struct kap_config_alert *alert = kap_config_section(w->config, "alert");
    b.cache_bytes = cache_bytes;
    b.hostname = root->hostname;
    b.single_messages = (unsigned)KAP_MIN(KAP_MAX(alert->single_messages, 0), INT32_MAX);
    b.input_log = json_string_value(json_object_get(w->request, "log"));
    b.influxdb = w->influxdb;
    enum kap_status st = kap_backtest_read_request(w->request, &parsed, &b, err);
    if (st == KAP_OK)
        st = kap_backtest_run(&b, &result, err);
    if (folder)
        kap_hour_cache_limit(folder, cache_bytes);
    kap_backtest_request_done(&parsed);
    if (st == KAP_OK)
        print_line(json_pack("{s:o}", "result", result));
    return st;
}

static enum kap_status prepare_and_run(struct backtest_process *w, struct kap_error *err)
{
    KAP_TRY(read_input(&w->request, err));
    KAP_TRY(load_config(json_object_get(w->request, "config"), &w->config, err));
    w->settings = kap_config_section(w->config, "backtest");
    if (w->settings->low_priority)
        lower_priority();
    w->influxdb = kap_daemon_influxdb_new(w->config);
    return run_backtest(w, err);
}

int kap_daemon_backtest(void)
{
    struct backtest_process w = { 0 };
    struct kap_error err;
    set_limits();
    const enum kap_status st = prepare_and_run(&w, &err);
    if (st != KAP_OK)
        print_line(json_pack("{s:s, s:s*}", "error", err.msg, "cause", w.cause));
    kap_influxdb_free(w.influxdb);
    kap_config_free(w.config);
    json_decref(w.request);
    return st == KAP_OK ? 0 : KAP_BACKTEST_FAILED;
}
