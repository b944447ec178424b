/* The command `kapacitor test`, which runs task tests from local files, without a server. A test file (NAME.test.yaml)
 * has cases with sample data and the expected results. This file finds the test files, has
 * tasks/offline/test/task_test.h or route_tests.h run each of them, and prints the summary. */
#include "base/time/clock.h"
#include "base/memory/mem.h"
#include "client/output/terminal.h"
#include "commands.h"
#include "config/config.h"
#include "server/registry.h"
#include "server/udf.h"
#include "alerts/handlers/handlers.h"
#include "site_config.h"
#include "tasks/offline/test/task_test.h"
#include "tasks/route_tests.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* The most entries that are read from one folder. */
#define FILES_MAX 10000

static struct kap_task_test_options options;
/* The value of -config. If it is NULL, scripts cannot use UDFs (user-defined functions). */
static const char *config_path;

/* A growing array of paths, which it owns. */
struct paths {
    char **v;
    size_t n, cap;
};

static void add_path(struct paths *p, char *path)
{
    KAP_GROW(p->v, p->cap, p->n + 1);
    p->v[p->n++] = path;
}

static bool is_test_file(const char *name)
{
    const struct kap_str s = kap_str(name);
    return kap_str_has_extension(s, ".test.yaml") || kap_str_has_extension(s, ".test.yml");
}

static int compare_paths(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* Adds the test files in the folder, and in up to `depth` levels of subfolders, in order of their names. Hidden entries
 * are skipped. */
static enum kap_status add_folder(struct paths *p, const char *folder, int depth, struct kap_error *err)
{
    struct paths found = { 0 };
    enum kap_status st = KAP_OK;
    DIR *dir = opendir(folder);
    if (!dir)
        return kap_fail(err, KAP_EIO, "open %s: %s", folder, strerror(errno));
    for (const struct dirent *e; (e = readdir(dir)) != NULL && found.n < FILES_MAX;)
        if (e->d_name[0] != '.')
            add_path(&found, kap_asprintf("%s/%s", folder, e->d_name));
    closedir(dir);
    if (found.n)
        qsort(found.v, found.n, sizeof *found.v, compare_paths);
    for (size_t i = 0; i < found.n; i++) {
        struct stat s;
        if (st == KAP_OK && depth > 0 && stat(found.v[i], &s) == 0 && S_ISDIR(s.st_mode))
            st = add_folder(p, found.v[i], depth - 1, err);
        if (is_test_file(found.v[i]))
            add_path(p, KAP_STEAL(found.v[i]));
        kap_free(found.v[i]);
    }
    kap_free(found.v);
    return st;
}

/* Collects the files in the arguments, and the test files in the folders among them. Fails if there are none. */
static enum kap_status find_files(char **args, size_t n, struct paths *ret, struct kap_error *err)
{
    for (size_t i = 0; i < n; i++) {
        struct stat s;
        if (stat(args[i], &s) == 0 && S_ISDIR(s.st_mode))
            KAP_TRY(add_folder(ret, args[i], 16, err));
        else
            add_path(ret, kap_strdup(args[i]));
    }
    if (ret->n == 0)
        return kap_fail(err, KAP_ENOTFOUND, "there are no files *.test.yaml");
    return KAP_OK;
}

static const char *plural(size_t n)
{
    return n == 1 ? "" : "s";
}

/* Runs the cases of one file with the configuration in -config, or else with the settings of the file's site. */
static enum kap_status run_cases(const char *path, struct kap_buf *out, struct kap_task_test_result *ret,
                                 struct kap_error *err)
{
    struct kap_registry registry = *options.registry;
    struct kap_task_test_options for_file = options;
    if (route_tests_recognize_file(path))
        return route_tests_run_file(path, &options, out, ret, err);
    if (!config_path) {
        struct site_config site;
        KAP_TRY(site_config_find(path, &site, err));
        registry.defaults = site.defaults;
        for_file.registry = &registry;
    }
    return kap_task_test_run_file(path, &for_file, out, ret, err);
}

/* Runs the cases of one file, prints the outcome, and adds the counts to `total`. Returns false if the file itself is
 * broken, as opposed to having cases that fail. */
static bool run_test_file(const char *path, struct kap_task_test_result *total)
{
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    struct kap_task_test_result r = { 0 };
    struct kap_error err;
    const int64_t began_ns = kap_clock_mono(&kap_clock_system);
    const enum kap_status st = run_cases(path, &out, &r, &err);
    fputs(kap_buf_str(&out).p, stdout);
    fflush(stdout);
    total->passed += r.passed;
    total->failed += r.failed;
    total->updated += r.updated;
    if (st != KAP_OK)
        fprintf(stderr, "Error: %s\n", err.msg);
    else if (r.failed == 0 && r.passed > 0)
        printf("ok   %s: %zu case%s, %.1f ms\n", path, r.passed, plural(r.passed),
               (double)(kap_clock_mono(&kap_clock_system) - began_ns) / 1e6);
    return st == KAP_OK;
}

/* Prints the summary and returns the exit code. `broken` is the number of files that could not be run. */
static int print_summary(const struct kap_task_test_result *total, size_t broken)
{
    const size_t cases = total->failed + total->passed;
    if (total->updated)
        printf("%zu expectation%s written anew\n", total->updated, plural(total->updated));
    if (cases == 0 && broken == 0) {
        fprintf(stderr, "Error: no case has a name like %s\n", options.run);
        return 1;
    }
    if (total->failed)
        printf("FAILED: %zu of %zu cases\n", total->failed, cases);
    if (broken)
        printf("FAILED: %zu file%s could not be tried\n", broken, plural(broken));
    return total->failed || broken;
}

/* Chooses the node types that scripts may use. With -config, loads the configuration and its UDFs, which the caller
 * frees. */
static enum kap_status open_udfs(struct kap_config **config, struct kap_udfs **ret, struct kap_error *err)
{
    const struct kap_config_args args = { .path = config_path,
                                          .handlers = kap_handler_types,
                                          .sections = kap_daemon_sections };
    options.registry = &kap_daemon_registry;
    if (!config_path)
        return KAP_OK;
    KAP_TRY(kap_config_load(&args, config, err));
    KAP_TRY(kap_udfs_new(*config, NULL, ret, err));
    options.registry = kap_udfs_registry(*ret);
    return KAP_OK;
}

static int run_tests(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    struct paths paths = { 0 };
    struct kap_task_test_result total = { 0 };
    struct kap_error err;
    size_t broken = 0;
    if (kap_flags_take(self->flags, args, &n, &err) != KAP_OK)
        return kap_command_usage_error(err.msg);
    if (n == 0)
        return kap_command_usage_error("Must provide at least one file or folder.");
    options.color = isatty(STDOUT_FILENO) && !getenv("NO_COLOR");
    if (options.color)
        kap_terminal_allow_colors();
    struct kap_config *config = NULL;
    struct kap_udfs *udfs = NULL;
    enum kap_status st = open_udfs(&config, &udfs, &err);
    if (st == KAP_OK)
        st = find_files(args, n, &paths, &err);
    for (size_t i = 0; st == KAP_OK && i < paths.n; i++)
        broken += !run_test_file(paths.v[i], &total);
    for (size_t i = 0; i < paths.n; i++)
        kap_free(paths.v[i]);
    kap_free(paths.v);
    kap_udfs_free(udfs);
    kap_config_free(config);
    return st == KAP_OK ? print_summary(&total, broken) : kap_program_report_error(&err);
}

static const struct kap_flag flags[] = {
    { KAP_FLAG_STRING, "config", &config_path,
      "A kapacitor.conf: the scripts may use its UDFs, and its [task] and [alert] apply. Without it, those "
      "of the nearest kapacitor.conf do." },
    { KAP_FLAG_STRING, "run", &options.run, "Only the cases whose names match this pattern (shell style)." },
    { KAP_FLAG_BOOL, "show", &options.show, "Print the results of each case, in the form of 'expect'." },
    { KAP_FLAG_BOOL, "update", &options.update, "Replace the expectations in the files by the results." },
    { KAP_FLAG_BOOL, "v", &options.verbose, "Also list the cases that pass." },
    { 0 },
};

const struct kap_command kap_test_commands[] = {
    { "test", flags, run_tests },
    { 0 },
};
