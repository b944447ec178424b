/* The command `kapacitor export`, which writes the definitions of a server to a local directory that `kapacitor apply`
 * can read (definitions.h has the layout). Users are left out, and so are services (export_services.h) without
 * -services. All members of a cluster have the same definitions.
 *
 * The directory may already have files if -force is given. A definition then stays in the file that has it, and
 * unchanged files are not rewritten. The new texts are collected in memory before any of them is written. rules.c
 * restores Prometheus rule files from their generated tasks, and export_secrets.c replaces secrets by references to
 * files or environment variables. */
#include "base/encoding/json_member.h"
#include "base/encoding/yaml.h"
#include "base/memory/mem.h"
#include "base/system/files.h"
#include "commands.h"
#include "definitions/alertmanager_file.h"
#include "definitions/apply.h"
#include "definitions/export_services.h"
#include "definitions/rules.h"
#include "definitions/secrets.h"

#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>

static struct {
    bool force, with_services;
    struct secret_locations secrets;
} options;

static enum kap_status make_dir(const char *path, struct kap_error *err)
{
    if (mkdir(path, 0777) != 0 && errno != EEXIST)
        return kap_fail(err, KAP_EIO, "cannot make %s: %s", path, strerror(errno));
    return KAP_OK;
}

/* Writes a file that only its owner can read, because it may have private data, or with -plain-secrets the keys of
 * services. */
static enum kap_status write_file(const char *path, struct kap_str text, struct kap_error *err)
{
    FILE *f = kap_create_private(path);
    bool ok = f != NULL && fwrite(text.p, 1, text.n, f) == text.n;
    if (f && fclose(f) != 0)
        ok = false;
    return ok ? KAP_OK : kap_fail(err, KAP_EIO, "cannot write %s: %s", path, strerror(errno));
}

/* Fails if the folder has visible files, unless -force is given. The file of a definition that the server does not have
 * would create that definition at the next `apply`. */
static enum kap_status require_empty_folder(const char *path, struct kap_error *err)
{
    DIR *d = opendir(path);
    bool empty = true;
    for (const struct dirent *e; d && (e = readdir(d)) != NULL;)
        empty &= e->d_name[0] == '.';
    if (d)
        closedir(d);
    return empty || options.force ? KAP_OK : kap_fail(err, KAP_ESTATE, "%s is not empty: -force writes into it", path);
}

/* Creates the directory and its folders, and checks that the folders are empty. Those for templates, tasks and handlers
 * are always created, and the others only if there are definitions for them. */
static enum kap_status make_folders(const char *dir, const struct definitions *all, struct kap_error *err)
{
    KAP_TRY(make_dir(dir, err));
    for (enum definition_kind kind = 0; kind < DEFINITION_KINDS; kind++) {
        KAP_AUTO_FREE char *folder = kap_asprintf("%s/%s", dir, definition_names[kind].folder);
        bool is_needed = kind <= DEFINITION_HANDLER;
        for (size_t i = 0; i < all->n; i++)
            is_needed |= all->v[i].kind == kind;
        if (is_needed)
            KAP_TRY(make_dir(folder, err));
        KAP_TRY(require_empty_folder(folder, err));
    }
    return KAP_OK;
}

/* Fails if the user may only read. The server hides options, keys in scripts and the addresses of calendars from such a
 * user, and applying the exported files would delete them. Kapacitor 1.x has neither /me nor such users. */
static enum kap_status require_full_access(struct kap_client *c, struct kap_error *err)
{
    json_t *me = NULL;
    const enum kap_status st = kap_client_call_json(c, "GET", "/me", NULL, &me, err);
    const bool is_reader = json_is_false(json_object_get(me, "may-change"));
    json_decref(me);
    if (is_reader)
        return kap_fail(
            err, KAP_EDENIED,
            "the export would lack keys, and the options of handlers and contacts: it needs the permission api");
    return st == KAP_ENOTFOUND ? KAP_OK : st;
}

/* The state of one export. */
struct export_run {
    const char *dir;
    /* The definitions on the server, and those that the directory already has. */
    struct definitions on_server, in_directory;
    struct services services;
    /* Maps the path of each file to write to its new text. A JSON null means that the file is removed. */
    json_t *files;
};

/* Adds the server's schedules, people and silences to `all`, and sorts it. */
static enum kap_status fetch_on_call_and_silences(struct kap_client *c, struct definitions *all, struct kap_error *err)
{
    KAP_TRY(definitions_add_on_call(c, DEFINITION_SCHEDULE, true, all, err));
    KAP_TRY(definitions_add_on_call(c, DEFINITION_PERSON, true, all, err));
    definitions_sort(all);
    return definitions_add_silences(c, all, err);
}

/* Returns true if the definition in the existing `file` equals the server's definition `d`. Such a file is not
 * rewritten, and so keeps its comments and layout. */
static bool is_unchanged(const struct definition *file, const struct definition *d)
{
    KAP_AUTO_BUF struct kap_buf difference = { 0 };
    if (file->error)
        return false;
    if (d->kind <= DEFINITION_HANDLER || d->kind == DEFINITION_SILENCE)
        return definition_is_same(file, d, "", &difference);
    json_object_del(file->body, "id");
    return json_equal(file->body, d->body);
}

/* Appends the text of one definition to the content of the file `path`, converted to JSON if that is a .json file. */
static enum kap_status append_document(const char *path, struct kap_str text, struct kap_buf *out,
                                       struct kap_error *err)
{
    json_t *tree;
    kap_buf_adds(out, out->n ? "---\n" : "");
    if (!kap_str_has_extension(kap_str(path), ".json")) {
        kap_buf_add(out, text);
        return KAP_OK;
    }
    KAP_TRY(kap_yaml_read(text, NULL, &tree, err));
    KAP_AUTO_FREE char *json = json_dumps(tree, JSON_INDENT(4));
    kap_buf_addf(out, "%s\n", json);
    json_decref(tree);
    return KAP_OK;
}

/* Builds the new content of an existing file from the server's version of each definition in it. A handler that only
 * the file has is kept. */
static enum kap_status rewrite_file(const struct export_run *r, const char *path, struct kap_buf *out,
                                    struct kap_error *err)
{
    for (size_t i = 0; i < r->in_directory.n; i++) {
        const struct definition *file = &r->in_directory.v[i];
        if (strcmp(file->path, path) != 0)
            continue;
        KAP_AUTO_BUF struct kap_buf name = { 0 }, text = { 0 };
        const struct definition *d = definitions_find(&r->on_server, file->kind, file->id);
        if (!d && file->error)
            return kap_fail(err, KAP_EINVAL, "%s: %s", path, file->error);
        KAP_TRY(definition_format_file(d ? d : file, &name, &text, err));
        KAP_TRY(append_document(path, kap_buf_str(&text), out, err));
    }
    return KAP_OK;
}

static bool is_script(const char *path)
{
    return kap_str_has_extension(kap_str(path), ".tick");
}

/* Adds the file for one of the server's definitions to `r->files`, unless it is unchanged or belongs to a rule file. */
static enum kap_status collect_file(struct export_run *r, const struct definition *d, struct kap_error *err)
{
    const struct definition *file = definitions_find(&r->in_directory, d->kind, d->id);
    KAP_AUTO_BUF struct kap_buf path = { 0 }, text = { 0 };
    if (d->is_rule || (file && is_unchanged(file, d)))
        return KAP_OK;
    kap_buf_addf(&path, "%s/", r->dir);
    KAP_TRY(definition_format_file(d, &path, &text, err));
    /* The existing file is reused unless the task must change between TICKscript and YAML. For example, a script cannot
     * say "disabled". */
    const bool keeps_file = file && is_script(file->path) == is_script(path.p);
    if (keeps_file) {
        kap_buf_reset(&text);
        KAP_TRY(rewrite_file(r, file->path, &text, err));
    } else if (file) {
        json_object_set_new_nocheck(r->files, file->path, json_null());
    }
    json_object_set_new_nocheck(r->files, keeps_file ? file->path : path.p,
                                json_stringn_nocheck(kap_buf_str(&text).p, text.n));
    return KAP_OK;
}

/* Adds the new rule files to `r->files`. Fails if an existing rule file is broken. */
static enum kap_status collect_rule_files(struct export_run *r, struct kap_error *err)
{
    KAP_AUTO_FREE char *folder = kap_asprintf("%s/" KAP_RULES_FOLDER, r->dir);
    KAP_TRY(require_empty_folder(folder, err));
    /* The tasks of a broken rule file are unknown, so they would be exported to a second file. */
    for (size_t i = 0; i < r->in_directory.n; i++)
        if (r->in_directory.v[i].is_rule && r->in_directory.v[i].error)
            return kap_fail(err, KAP_EINVAL, "%s: %s", r->in_directory.v[i].path, r->in_directory.v[i].error);
    rules_collect_files(r->dir, &r->on_server, &r->in_directory, r->files);
    return json_object_size(r->files) ? make_dir(folder, err) : KAP_OK;
}

/* Treats the server's definitions that come from the directory's alertmanager.yml like rules, which get no files. */
static enum kap_status skip_routes(struct export_run *r, struct kap_error *err)
{
    struct definitions all;
    KAP_TRY(definitions_read(r->dir, &all, err));
    alertmanager_file_add(&all, r->dir, &r->on_server, NULL);
    for (size_t i = 0; i < r->on_server.n; i++) {
        const struct definition *file = definitions_find(&all, r->on_server.v[i].kind, r->on_server.v[i].id);
        r->on_server.v[i].is_rule |= file && alertmanager_file_has(&all, file);
    }
    definitions_done(&all);
    return KAP_OK;
}

/* Adds the files of the services that are new or have changed to `r->files`. An option that only the file has is kept,
 * because `apply` stores no override for an option that has the wanted value already. */
static enum kap_status collect_service_files(struct export_run *r, struct kap_error *err)
{
    for (size_t i = 0; i < r->services.n; i++) {
        const struct service *s = &r->services.v[i];
        KAP_AUTO_BUF struct kap_buf yaml = { 0 }, text = { 0 };
        json_object_update_missing(s->options, s->in_file);
        if (json_equal(s->options, s->in_file))
            continue;
        KAP_TRY(kap_yaml_write(s->options, &yaml, err));
        KAP_TRY(append_document(s->path, kap_buf_str(&yaml), &text, err));
        json_object_set_new_nocheck(r->files, s->path, json_stringn_nocheck(kap_buf_str(&text).p, text.n));
    }
    return KAP_OK;
}

/* Collects the texts of all files, writes them, and then removes the files that they replace. */
static enum kap_status write_files(struct export_run *r, struct kap_error *err)
{
    const char *path;
    const json_t *text;
    KAP_TRY(make_folders(r->dir, &r->on_server, err));
    if (r->services.n) {
        KAP_AUTO_FREE char *folder = kap_asprintf("%s/config", r->dir);
        KAP_TRY(require_empty_folder(folder, err));
        KAP_TRY(make_dir(folder, err));
    }
    KAP_TRY(definitions_read(r->dir, &r->in_directory, err));
    KAP_TRY(collect_rule_files(r, err));
    KAP_TRY(skip_routes(r, err));
    KAP_TRY(secrets_export(r->dir, options.secrets, &r->in_directory, &r->on_server, &r->services, err));
    KAP_TRY(collect_service_files(r, err));
    for (size_t i = 0; i < r->on_server.n; i++)
        if (collect_file(r, &r->on_server.v[i], err) != KAP_OK)
            return kap_wrap(err, "%s %s", definition_names[r->on_server.v[i].kind].singular, r->on_server.v[i].id);
    json_object_foreach(r->files, path, text)
    {
        if (json_is_string(text))
            KAP_TRY(write_file(path, kap_json_text(text), err));
    }
    json_object_foreach(r->files, path, text)
    {
        if (json_is_null(text) && remove(path) != 0)
            return kap_fail(err, KAP_EIO, "cannot remove %s: %s", path, strerror(errno));
    }
    return KAP_OK;
}

static int export_definitions(struct kap_client *c, const struct kap_command *self, char **args, size_t n)
{
    int code = 0;
    const char *dir = apply_parse_arguments(self, args, n, &code);
    if (!dir)
        return code;
    if ((options.secrets.folder != NULL) + (options.secrets.env_file != NULL) + options.secrets.is_plain > 1)
        return kap_command_usage_error("Only one of -secret-files, -secret-env and -plain-secrets can be given.");
    struct export_run r = { dir };
    struct kap_error err;
    if (definitions_fetch(c, &r.on_server, &err) != KAP_OK)
        return kap_program_report_error(&err);
    r.files = json_object();
    enum kap_status st = fetch_on_call_and_silences(c, &r.on_server, &err);
    if (st == KAP_OK)
        st = require_full_access(c, &err);
    if (st == KAP_OK && options.with_services)
        st = services_fetch(c, dir, &r.services, &err);
    if (st == KAP_OK)
        st = write_files(&r, &err);
    if (st == KAP_OK && !options.with_services)
        services_warn_of_missing(c, dir);
    KAP_AUTO_BUF struct kap_buf out = { 0 };
    kap_buf_addf(&out, "%zu definitions written to %s\n", r.on_server.n + r.services.n, dir);
    services_done(&r.services);
    json_decref(r.files);
    definitions_done(&r.on_server);
    definitions_done(&r.in_directory);
    return st == KAP_OK ? kap_command_print(&out) : kap_program_report_error(&err);
}

static const struct kap_flag export_flags[] = {
    { KAP_FLAG_BOOL, "force", &options.force, "Write into a directory that holds definitions already." },
    { KAP_FLAG_BOOL, "services", &options.with_services,
      "Also write the services that were set up in the console or the API, such as Slack and mail." },
    { KAP_FLAG_STRING, "secret-env", &options.secrets.env_file,
      "Refer to variables for secrets, and append these to this file as NAME='value'." },
    { KAP_FLAG_STRING, "secret-files", &options.secrets.folder,
      "Write the files with the secrets into this folder, instead of DIR/" SECRETS_FOLDER "." },
    { KAP_FLAG_BOOL, "plain-secrets", &options.secrets.is_plain,
      "Leave the secrets in the definitions, for a program that cannot read references." },
    { 0 },
};

const struct kap_command kap_export_commands[] = {
    { "export", export_flags, export_definitions },
    { 0 },
};
