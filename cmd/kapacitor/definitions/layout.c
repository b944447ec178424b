/* Implements layout.h. */
#include "definitions/layout.h"

#include "base/memory/mem.h"
#include "client/program.h"
#include "definitions/definitions.h"
#include "definitions/alertmanager_file.h"
#include "tasks/prometheus_rules/rule_files.h"

#include <dirent.h>
#include <fnmatch.h>
#include <sys/stat.h>
#include <unistd.h>

enum kap_status definitions_check_layout(const char *dir, struct kap_error *err)
{
    static const char *const others[] = { KAP_RULES_FOLDER, "users", "config" };
    for (size_t i = 0; i < DEFINITION_KINDS + KAP_COUNT(others); i++) {
        KAP_AUTO_FREE char *folder = kap_asprintf(
            "%s/%s/", dir, i < DEFINITION_KINDS ? definition_names[i].folder : others[i - DEFINITION_KINDS]);
        if (access(folder, F_OK) == 0)
            return KAP_OK;
    }
    KAP_AUTO_FREE char *routes = kap_asprintf("%s/" ALERTMANAGER_FILE, dir);
    if (access(routes, F_OK) == 0)
        return KAP_OK;
    return kap_fail(err, KAP_EINVAL,
                    "it has none of the folders tasks, templates, rules, handlers, inhibitions, people, schedules, "
                    "silences, heartbeats, users and config");
}

/* Returns true if the file is not read, but its extension resembles one that is. Backups, such as cpu.tick.bak and
 * cpu.tick~, do not count. */
static bool is_misnamed_file(enum definition_kind kind, const char *path)
{
    const char *name = strrchr(path, '/') + 1, *dot = strrchr(name, '.');
    if (!dot || name[0] == '.' || strchr(dot, '~') || definitions_reads_file(kind, path) ||
        definitions_is_test_file(path))
        return false;
    return strcasestr(dot, ".tic") ||
           (kind != DEFINITION_TEMPLATE && (strcasestr(dot, ".y") || strcasestr(dot, ".jso")));
}

/* Returns true if the file is not read, and its name does not show that it is hidden, documentation, a backup, or a
 * test or its data. */
static bool is_unexplained_file(enum definition_kind kind, const char *path)
{
    static const char *const patterns[] = { ".*",       "readme*", "license*", "*.md",  "*~",        "#*#",   "*.bak*",
                                            "*.backup", "*.old",   "*.orig",   "*.rej", "*.save",    "*.sw?", "*.tmp",
                                            "*.dpkg-*", "*.rpm*",  "*.test.*", "*.lp",  "*.[sb]rpl", "*.csv" };
    struct stat info;
    for (size_t i = 0; i < KAP_COUNT(patterns); i++)
        if (fnmatch(patterns[i], strrchr(path, '/') + 1, FNM_CASEFOLD) == 0)
            return false;
    return !definitions_reads_file(kind, path) && stat(path, &info) == 0 && S_ISREG(info.st_mode);
}

static const struct definition_names *get_names(enum definition_kind kind)
{
    static const struct definition_names rules = { "rule", KAP_RULES_FOLDER };
    return kind == RULE_FILES ? &rules : &definition_names[kind];
}

/* Returns true if `name` differs from the kind's folder only in case or in its last letters, such as "Tasks" or
 * "task". */
static bool is_misnamed_folder(enum definition_kind kind, const char *name)
{
    const struct definition_names *right = get_names(kind);
    return strcmp(name, right->folder) != 0 && strlen(name) <= strlen(right->folder) + 1 &&
           (strcasecmp(name, right->folder) == 0 || strncasecmp(name, right->singular, strlen(right->singular)) == 0);
}

/* Returns true if a file at the top of the directory looks like a Prometheus rule file. The content decides, because
 * repositories have other YAML files there. */
static bool is_stray_rule_file(const char *path)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_error err;
    return definitions_reads_file(RULE_FILES, path) && kap_program_read_file(path, &text, &err) == KAP_OK &&
           text.n > 0 && strstr(text.p, "groups:") && strstr(text.p, "alert:") && strstr(text.p, "expr:");
}

/* Reading does not validate people, schedules and the YAML files of tasks, so other files would pass as these. */
static bool has_typical_key(const struct definition *d)
{
    if (d->kind == DEFINITION_TASK && !kap_str_has_extension(kap_str(d->path), ".tick"))
        return json_object_get(d->body, "template-id") || json_object_get(d->body, "dbrps");
    if (d->kind == DEFINITION_SCHEDULE)
        return json_object_get(d->body, "rotations") || json_object_get(d->body, "calendar");
    return d->kind != DEFINITION_PERSON || json_object_get(d->body, "contacts");
}

/* Returns true if the file can be read as a definition of this kind. */
static bool is_readable_as(enum definition_kind kind, const char *path)
{
    struct definitions found = { 0 };
    if (definitions_reads_file(kind, path))
        definitions_add_file(&found, kind, path);
    const bool is_readable = found.n > 0 && !found.v[0].error && has_typical_key(&found.v[0]);
    definitions_done(&found);
    return is_readable;
}

/* Reports a file at the top of the directory if it belongs in a folder. */
static void report_stray_file(const char *path, misnamed_fn *fn, void *ctx)
{
    if (is_stray_rule_file(path)) {
        fn(ctx, MISNAMED_FILE, path, "it is not read: rule files belong in the folder " KAP_RULES_FOLDER);
        return;
    }
    /* The order is reversed, because the script of a task is also valid as a template. */
    for (int kind = DEFINITION_KINDS - 1; kind >= 0; kind--) {
        if (!is_readable_as((enum definition_kind)kind, path))
            continue;
        const char *folder = kind == DEFINITION_TEMPLATE ? "tasks, with a line that names its dbrp, or in templates"
                                                         : definition_names[kind].folder;
        KAP_AUTO_FREE char *hint = kap_asprintf("it is not read: it belongs in the folder %s", folder);
        fn(ctx, MISNAMED_OTHER_FILE, path, hint);
        return;
    }
}

void definitions_find_misnamed(const char *dir, misnamed_fn *fn, void *ctx)
{
    for (int kind = 0; kind <= RULE_FILES; kind++) {
        const char *name = get_names((enum definition_kind)kind)->folder;
        KAP_AUTO_FREE char *folder = kap_asprintf("%s/%s", dir, name);
        KAP_AUTO_FREE char *hint = kap_asprintf("it is not read: the folder must be named %s", name);
        DIR *top = opendir(dir), *files = opendir(folder);
        for (const struct dirent *e; top && (e = readdir(top)) != NULL;) {
            KAP_AUTO_FREE char *path = kap_asprintf("%s/%s/", dir, e->d_name);
            if (is_misnamed_folder((enum definition_kind)kind, e->d_name) && access(path, F_OK) == 0)
                fn(ctx, MISNAMED_FOLDER, path, hint);
            KAP_AUTO_FREE char *file = kap_asprintf("%s/%s", dir, e->d_name);
            if (kind == RULE_FILES)
                report_stray_file(file, fn, ctx);
        }
        for (const struct dirent *e; files && (e = readdir(files)) != NULL;) {
            KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", folder, e->d_name);
            const bool is_misnamed = is_misnamed_file((enum definition_kind)kind, path);
            if (is_misnamed || is_unexplained_file((enum definition_kind)kind, path))
                fn(ctx, is_misnamed ? MISNAMED_FILE : MISNAMED_OTHER_FILE, path,
                   "it is not read: scripts in tasks and templates end in .tick, other files in .yaml, .yml or .json");
        }
        if (top)
            closedir(top);
        if (files)
            closedir(files);
    }
}
