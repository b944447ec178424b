/* kapacitord: the server program. This file parses the command line, loads the configuration, opens the log, and calls
 * server/daemon.h, which does the work. The command "run", the default, runs the server. "config" prints the effective
 * configuration, and "version" the version. "init" writes a secure configuration (init.h).
 *
 * Three commands change the local data folder of a stopped server. "restore" replaces its definitions by a backup.
 * "accept-loss" lets it start without the definitions that were lost through damage. "import" makes it import the store
 * of Kapacitor 1.x at its next start. */
#include "base/daemon/problems.h"
#include "base/logging/log_output.h"
#include "base/system/files.h"
#include "client/command_line/flags.h"
#include "commit.h"
#include "base/memory/mem.h"
#include "base/version.h"
#include "config/config.h"
#include "environment.h"
#include "init.h"
#include "server/admin_reset.h"
#include "server/backtest.h"
#include "server/backup/restore_access.h"
#include "server/crash/signals.h"
#include "server/daemon.h"
#include "server/registry.h"
#include "alerts/handlers/handlers.h"

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

/* The parsed command line. */
struct arguments {
    /* The values of the options in `usage`, and in `file` the positional argument. NULL if not given. */
    const char *config, *hostname, *pidfile, *log_file, *log_level, *disable_handlers, *blacklist_cidrs, *file;
    /* The flags -strict and -shadow. `takes_file` is set before parsing, if the command accepts a file. */
    bool strict, shadow, takes_file;
};

static const char usage[] = "kapacitord: processes streams and batches of data, and alerts on them.\n"
                            "\n"
                            "usage: kapacitord [COMMAND] [options] [arguments]\n"
                            "\n"
                            "Commands:\n"
                            "  run             Run the server. This is the default.\n"
                            "  init HOST...    Write a configuration for a cluster of these machines, with\n"
                            "                  logins, an admin, a secret and HTTPS. Nothing is overwritten.\n"
                            "  config          Print the effective configuration.\n"
                            "  restore BACKUP  Replace the definitions by a backup.\n"
                            "  accept-loss     Continue without the definitions that damage has destroyed.\n"
                            "  import [FILE]   At the next start, import the store of Kapacitor 1.5 to 1.8,\n"
                            "                  even if this server has definitions. Default: the\n"
                            "                  kapacitor.db that [storage] names.\n"
                            "  reset-admin NAME\n"
                            "                  Print a new password for this admin, who is created if\n"
                            "                  necessary. It applies after SIGHUP or the next start.\n"
                            "  version         Print the version.\n"
                            "  help            Print this help.\n"
                            "\n"
                            "Options of run, config, restore, accept-loss, import and reset-admin:\n"
                            "  -config FILE         The configuration. Default: KAPACITOR_CONFIG_PATH, then\n"
                            "                       ~/.kapacitor/kapacitor.conf, then\n"
                            "                       /etc/kapacitor/kapacitor.conf.\n"
                            "\n"
                            "Options of run and config:\n"
                            "  -hostname NAME       Overrides hostname of the configuration.\n"
                            "  -disable-handlers KIND,..\n"
                            "                       Handlers that do nothing here, such as exec,log.\n"
                            "  -blacklist-cidrs CIDR,..\n"
                            "                       Addresses that HTTP requests of this server must not\n"
                            "                       reach, such as 10.0.0.0/8, or private.\n"
                            "  -shadow              Run beside a production server: send no notifications,\n"
                            "                       and write nothing outside data_dir.\n"
                            "\n"
                            "Options of run:\n"
                            "  -pidfile FILE        Write the process ID to this file.\n"
                            "  -log-file FILE       Overrides [logging] file.\n"
                            "  -log-level LEVEL     Overrides [logging] level: DEBUG, INFO, WARN, ERROR, OFF.\n"
                            "\n"
                            "Options of config:\n"
                            "  -strict              Unknown and unused keys are errors.\n"
                            "\n"
                            "Options of init:\n"
                            "  -dir FOLDER          The new folder for the files. Default: kapacitor-cluster.\n"
                            "  -admin NAME          The first admin. Default: root.\n"
                            "  -console-url URL     The address of a load balancer, for links in\n"
                            "                       notifications. Default: those of the members.\n"
                            "  -certificate FILE, -key FILE\n"
                            "                       Your own certificate and its key, in place of a new\n"
                            "                       authority. Repeat both if members have different ones.\n"
                            "  -from FOLDER         Keep the secrets, authority and options of an earlier\n"
                            "                       run, to add members or renew certificates.\n"
                            "  -config-dir FOLDER   Where a member has these files. Default: /etc/kapacitor.\n"
                            "  -data-dir FOLDER     Where a member has its data. Default: /var/lib/kapacitor.\n"
                            "\n"
                            "Examples:\n"
                            "  kapacitord init serverA serverB serverC\n"
                            "  kapacitord config -strict -config kapacitor.conf\n"
                            "  kapacitord -config kapacitor.conf\n";

static enum kap_status parse_arguments(int argc, char **argv, struct arguments *ret, struct kap_error *err)
{
    static const struct option options[] = {
        { "config", required_argument, NULL, 'c' },
        { "hostname", required_argument, NULL, 'h' },
        { "pidfile", required_argument, NULL, 'p' },
        { "log-file", required_argument, NULL, 'f' },
        { "log-level", required_argument, NULL, 'l' },
        { "disable-handlers", required_argument, NULL, 'd' },
        { "blacklist-cidrs", required_argument, NULL, 'b' },
        { "strict", no_argument, NULL, 's' },
        { "shadow", no_argument, NULL, 'w' },
        /* Options of Kapacitor 1.5.7. They are accepted without effect, because many installations have them in
         * KAPACITOR_OPTS. */
        { "cpuprofile", required_argument, NULL, 'i' },
        { "memprofile", required_argument, NULL, 'i' },
        { 0 },
    };
    opterr = 0;
    for (int c; (c = getopt_long_only(argc, argv, "", options, NULL)) != -1;) {
        switch (c) {
        case 'c': ret->config = optarg; break;
        case 'h': ret->hostname = optarg; break;
        case 'p': ret->pidfile = optarg; break;
        case 'f': ret->log_file = optarg; break;
        case 'l': ret->log_level = optarg; break;
        case 'd': ret->disable_handlers = optarg; break;
        case 'b': ret->blacklist_cidrs = optarg; break;
        case 's': ret->strict = true; break;
        case 'w': ret->shadow = true; break;
        case 'i': fputs("-cpuprofile and -memprofile have no effect: see /debug/pprof\n", stderr); break;
        default:
            return kap_fail(err, KAP_EINVAL, "flag provided but not defined or without a value: %s", argv[optind - 1]);
        }
    }
    if (ret->takes_file && optind < argc)
        ret->file = argv[optind++];
    if (optind < argc)
        return kap_fail(err, KAP_EINVAL, "unexpected argument: %s", argv[optind]);
    return KAP_OK;
}

/* Loads the configuration, with the overrides from the command line. The caller owns the result. */
static enum kap_status load_config(const struct arguments *a, struct kap_config **ret, struct kap_error *err)
{
    const struct kap_config_args args = { .path = a->config,
                                          .hostname = a->hostname,
                                          .disable_handlers = a->disable_handlers,
                                          .blacklist_cidrs = a->blacklist_cidrs,
                                          .handlers = kap_handler_types,
                                          .sections = kap_daemon_sections,
                                          .shadow = a->shadow,
                                          .strict = a->strict };
    return kap_config_load(&args, ret, err);
}

/* Sets the log's level and format, and opens its file. With `keep_level` the level is only validated. A reload uses
 * that, since an operator may have changed the level at run time. */
static enum kap_status open_log(const struct kap_config *config, const struct arguments *a, bool keep_level,
                                struct kap_error *err)
{
    const struct kap_config_logging *logging = kap_config_section(config, "logging");
    const char *level = a->log_level ? a->log_level : logging->level.p;
    enum kap_log_level parsed;
    if (!kap_log_level_parse(kap_str(level), &parsed))
        return kap_fail(err, KAP_EINVAL, "unknown log level \"%s\": use DEBUG, INFO, WARN, ERROR or OFF", level);
    if (!keep_level)
        kap_log_set_level(parsed);
    kap_log_set_json(kap_str_is(logging->format, "json"));
    return kap_log_open(a->log_file ? a->log_file : logging->file.p, err);
}

/* Writes the process ID to the file and locks it, so that a second server neither replaces nor deletes it. On success,
 * `*ret_fd` is the descriptor that holds the lock. It is left unchanged if the path is not a regular file, such as a
 * device or a pipe. */
static enum kap_status write_pidfile(const char *path, int *ret_fd, struct kap_error *err)
{
    struct stat st;
    enum kap_status status = KAP_OK;
    const int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0666);
    const bool is_file = fd >= 0 && fstat(fd, &st) == 0 && S_ISREG(st.st_mode);
    if (is_file && flock(fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
        status = kap_fail(err, KAP_ESTATE, "pidfile %s is in use by another kapacitord", path);
    else if (fd < 0 || (is_file && ftruncate(fd, 0) != 0) || dprintf(fd, "%d\n", (int)getpid()) < 0)
        status = kap_fail(err, KAP_EIO, "cannot write pidfile %s: %s", path, strerror(errno));
    if (status == KAP_OK && is_file)
        *ret_fd = fd;
    else if (fd >= 0)
        close(fd);
    return status;
}

/* Logs which configuration file is used, and the warnings from loading it. */
static void log_config_notes(const struct kap_config *config)
{
    const char *path = kap_config_path(config);
    kap_log(KAP_LOG_INFO, "run", path ? "using configuration" : "no configuration file found, using defaults",
            kap_kv_s("path", path ? path : ""));
    const struct kap_config_note *notes;
    const size_t n = kap_config_notes(config, &notes);
    for (size_t i = 0; i < n; i++)
        kap_log(notes[i].level, "config", notes[i].text.p);
}

/* Loads the configuration again and reopens the log. The daemon calls this at SIGHUP. */
static enum kap_status reload_config(void *ctx, struct kap_config **ret, struct kap_error *err)
{
    const struct arguments *a = ctx;
    struct kap_config *config;
    KAP_TRY(load_config(a, &config, err));
    const enum kap_status st = open_log(config, a, true, err);
    if (st != KAP_OK) {
        kap_config_free(config);
        return st;
    }
    *ret = config;
    return KAP_OK;
}

/* The command "run". Returns when the server has stopped. */
static enum kap_status run_server(int argc, char **argv, struct kap_error *err)
{
    struct arguments a = { 0 };
    KAP_TRY(parse_arguments(argc, argv, &a, err));
    struct kap_config *config = NULL;
    KAP_TRY(load_config(&a, &config, err));
    enum kap_status status = open_log(config, &a, false, err);
    int pid_fd = -1;
    if (status == KAP_OK && a.pidfile)
        status = write_pidfile(a.pidfile, &pid_fd, err);
    if (status == KAP_OK) {
        kap_log(KAP_LOG_INFO, "run", "kapacitor starting", kap_kv_s("version", KAP_VERSION),
                kap_kv_s("commit", KAP_COMMIT));
        log_config_notes(config);
        kap_environment_log_warnings(config);
        kap_crash_signals_install(KAP_VERSION " (" KAP_COMMIT ")");
        status = kap_daemon_run(config, reload_config, &a, err);
    }
    if (pid_fd >= 0) {
        unlink(a.pidfile);
        close(pid_fd);
    }
    kap_config_free(config);
    return status;
}

/* The command "config". Prints the effective configuration, and its warnings to standard error. */
static enum kap_status print_config(int argc, char **argv, struct kap_error *err)
{
    struct arguments a = { 0 };
    KAP_TRY(parse_arguments(argc, argv, &a, err));
    struct kap_config *config = NULL;
    KAP_TRY(load_config(&a, &config, err));
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_config_print_with_paths(config, &text);
    fwrite(text.p, 1, text.n, stdout);
    const struct kap_config_note *notes;
    const size_t n = kap_config_notes(config, &notes);
    for (size_t i = 0; i < n; i++)
        fprintf(stderr, "%.*s\n", KAP_STR_ARG(notes[i].text));
    kap_config_free(config);
    return fflush(stdout) == 0 ? KAP_OK : kap_fail(err, KAP_EIO, "cannot write: %s", strerror(errno));
}

/* The command "restore": replaces the definitions by those of a backup. The server must be stopped, and uses them at
 * its next start. The report goes to standard error, because scripts compare the line on standard output. */
static enum kap_status restore_backup(const struct kap_config *config, const char *file, struct kap_error *err)
{
    struct kap_restore_run run = { .backup = file };
    const enum kap_status st = kap_daemon_restore(config, &run, err);
    if (st == KAP_OK) {
        fputs(run.report.p, stderr);
        puts(run.has_kept_catalog ? "restored; what was there is kept as catalog.db.before-restore" : "restored");
    }
    kap_buf_done(&run.report);
    return st;
}

/* The command "import": makes the next start import the store of Kapacitor 1.x. If `file` is NULL, the configuration
 * names the store. */
static enum kap_status import_store(const struct kap_config *config, const char *file, struct kap_error *err)
{
    KAP_TRY(kap_daemon_import(config, file, err));
    puts("the next start takes it over and says in its log what came");
    return KAP_OK;
}

/* Parses the command line of "restore" or "import", and runs that command with the file's absolute path. */
static enum kap_status run_file_command(int argc, char **argv, bool is_restore, struct kap_error *err)
{
    struct arguments a = { .takes_file = true };
    struct kap_config *config = NULL;
    KAP_TRY(parse_arguments(argc, argv, &a, err));
    if (is_restore && !a.file)
        return kap_fail(err, KAP_EINVAL, "which backup? kapacitord restore [-config FILE] BACKUP");
    KAP_AUTO_FREE char *file = a.file ? realpath(a.file, NULL) : NULL;
    if (a.file && !file)
        return kap_fail(err, KAP_EIO, "cannot open %s: %s", a.file, strerror(errno));
    KAP_TRY(load_config(&a, &config, err));
    const enum kap_status st = is_restore ? restore_backup(config, file, err) : import_store(config, file, err);
    kap_config_free(config);
    return st;
}

/* The command "accept-loss": lets the server start without the definitions that damage to its store has destroyed. */
static enum kap_status accept_loss(int argc, char **argv, struct kap_error *err)
{
    struct arguments a = { 0 };
    struct kap_config *config = NULL;
    KAP_TRY(parse_arguments(argc, argv, &a, err));
    KAP_TRY(load_config(&a, &config, err));
    const enum kap_status st = kap_daemon_accept_loss(config, err);
    kap_config_free(config);
    if (st == KAP_OK)
        puts("lost definitions now count as deleted; if no admin is left, create one right after the start");
    return st;
}

/* The command "reset-admin". It prints only the password to standard output. */
static enum kap_status reset_admin(int argc, char **argv, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf password = { 0 };
    struct arguments a = { .takes_file = true };
    struct kap_config *config = NULL;
    KAP_TRY(parse_arguments(argc, argv, &a, err));
    if (!a.file)
        return kap_fail(err, KAP_EINVAL, "which admin? kapacitord reset-admin [-config FILE] NAME");
    KAP_TRY(load_config(&a, &config, err));
    const enum kap_status st = kap_admin_reset_request(config, a.file, &password, err);
    const struct kap_config_root *root = kap_config_section(config, "");
    if (st == KAP_OK)
        fprintf(stderr,
                "The admin %s gets this password when you reload (SIGHUP) or start the server whose data_dir is "
                "\"%.*s\":\n",
                a.file, KAP_STR_ARG(root->data_dir));
    kap_config_free(config);
    KAP_TRY(st);
    puts(password.p);
    return KAP_OK;
}

/* Restarts the program with the same arguments, and returns only on failure. It resolves /proc/self/exe first, because
 * the process would otherwise be named "exe". */
static enum kap_status restart_process(char **argv, struct kap_error *err)
{
    KAP_AUTO_FREE char *program = realpath("/proc/self/exe", NULL);
    kap_log_flush();
    execvp(program ? program : argv[0], argv);
    return kap_fail(err, KAP_EIO, "cannot start again: %s", strerror(errno));
}

int main(int argc, char **argv)
{
    char **const all_arguments = argv;
    kap_open_standard_streams();
    if (argc > 1 && kap_flags_is_help(argv[argc - 1])) {
        fputs(usage, stdout);
        return 0;
    }
    const char *command = argc > 1 && argv[1][0] != '-' ? argv[1] : "run";
    if (argc > 1 && argv[1][0] != '-') {
        argv++;
        argc--;
    }
    static struct kap_error err;
    enum kap_status status = KAP_OK;
    if (strcmp(command, "run") == 0)
        status = run_server(argc, argv, &err);
    else if (strcmp(command, "init") == 0)
        status = init_run(argv + 1, (size_t)argc - 1, &err);
    else if (strcmp(command, "config") == 0)
        status = print_config(argc, argv, &err);
    else if (strcmp(command, "restore") == 0 || strcmp(command, "import") == 0)
        status = run_file_command(argc, argv, strcmp(command, "restore") == 0, &err);
    else if (strcmp(command, "accept-loss") == 0)
        status = accept_loss(argc, argv, &err);
    else if (strcmp(command, "reset-admin") == 0)
        status = reset_admin(argc, argv, &err);
    else if (strcmp(command, "backtest") == 0) /* Internal: the server starts such a process for each backtest. */
        return kap_daemon_backtest();
    else if (strcmp(command, "version") == 0)
        printf("Kapacitor %s (C, clustering; git: %s)\n", KAP_VERSION, KAP_COMMIT);
    else if (strcmp(command, "help") == 0)
        fputs(usage, stdout);
    else
        status = kap_fail(&err, KAP_EINVAL, "unknown command \"%s\"; try: kapacitord help", command);
    if (status == KAP_OK && kap_daemon_wants_restart())
        status = restart_process(all_arguments, &err);
    if (status == KAP_OK)
        return 0;
    if (strcmp(command, "init") != 0)
        kap_log(KAP_LOG_ERROR, "run", "encountered error", kap_kv_s("err", err.msg));
    fprintf(stderr, "%s: %s\n", command, err.msg);
    return 1;
}
