/* The part of `kapacitor apply` that adds and updates configuration sections, users, on-call people and schedules.
 * apply.h declares the exported functions. The server shows neither passwords nor the secrets of its configuration, so
 * it is asked whether they equal those of the files.
 *
 * Each YAML or JSON file is compared with the server's object of the same name, and is sent if it differs, unless the
 * run is only a "plan" (-plan). A file may have a "reference" in place of a secret, which names a file or an
 * environment variable with the value. The report never shows such values. An "element" is one instance of a repeatable
 * configuration section: the file slack@ops.yaml defines the element "ops" of [slack]. */
#include "definitions/apply.h"
#include "alerts/handlers/handlers.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/encoding/yaml.h"
#include "client/program.h"
#include "config/config.h"
#include "config/definitions/references.h"
#include "config/definitions/users.h"
#include "oncall/read.h"
#include "definitions/alertmanager_file.h"
#include "definitions/secrets.h"
#include "server/registry.h"

#include <dirent.h>
#include <stdio.h>

/* A file of config/ or users/ that has been read. It owns its strings and JSON values, except for `kind`. */
struct access_file {
    /* The file's path, and its name without the extension. */
    char *path, *id;
    /* The file's content with its references resolved to secrets, and the content as it is written. */
    json_t *body, *unresolved;
    const struct file_kind *kind;
    /* The ID of its applied record, which for a section is "SECTION/ELEMENT". */
    char *key;
    /* The password of a user, which `body` lacks, or NULL. */
    json_t *password;
    /* Why the file is invalid, or NULL. */
    char *error;
};

/* A kind of definition: its name in reports, its folder, the function that adds the digests of a file to the run's
 * sources, and the one that compares the file with the server and applies it. */
struct file_kind {
    const char *name, *folder;
    enum kap_status (*prepare)(struct access_file *f, const char *source, struct apply_run *r, struct kap_error *err);
    enum kap_status (*apply)(struct kap_client *c, const struct access_file *f, struct apply_run *r,
                             struct kap_error *err);
};

static struct source_history get_history(const struct apply_run *r, const struct access_file *f)
{
    return sources_get_history(&r->sources, f->kind->folder, f->key);
}

/* Reports a file that the server now equals. `difference` is NULL if it did before. */
static void report_applied(struct apply_run *r, const struct access_file *f, bool is_new, const char *difference)
{
    const struct source_history history = get_history(r, f);
    if (difference)
        apply_report_update(r, is_new, f->kind->name, f->id, &history, difference);
    r->unchanged += !difference;
    sources_confirm(&r->sources, f->kind->folder, f->key);
}

/* --- Comparing --- */

/* Sets *ret to the permissions that the server stores for a list of names. Returns false if the list is invalid. */
static bool parse_permissions(const json_t *names, unsigned *ret)
{
    unsigned all = KAP_PERMIT_NONE, bits;
    for (size_t i = 0; i < json_array_size(names); i++) {
        if (!kap_permission_parse(kap_json_text(json_array_get(names, i)), &bits))
            return false;
        all |= bits;
    }
    *ret = kap_permissions_reduce(all);
    return json_is_array(names);
}

/* Compares two values of `key`. Lists of permissions are equal if they grant the same, however they are written. */
static bool are_values_equal(const char *key, const json_t *a, const json_t *b)
{
    unsigned a_bits, b_bits;
    if (strcmp(key, "permissions") == 0 && parse_permissions(a, &a_bits) && parse_permissions(b, &b_bits))
        return a_bits == b_bits;
    return json_equal((json_t *)(uintptr_t)a, (json_t *)(uintptr_t)b);
}

/* Returns true if the wanted and the current value of `key` differ, and then appends a line about it to `diff`. The
 * line omits the values if the file's content, `unresolved`, has a reference to a secret under that key. The order
 * of a list counts, as in the steps of a schedule, except in the permissions of a user. */
static bool describe_difference(const json_t *unresolved, const char *key, const json_t *wanted, const json_t *current,
                                struct kap_buf *diff)
{
    if (are_values_equal(key, wanted, current))
        return false;
    if (kap_has_references(json_object_get(unresolved, key))) {
        kap_buf_addf(diff, "      %s: (secret)\n", key);
        return true;
    }
    kap_buf_addf(diff, "      %s: ", key);
    secrets_describe_change(key, wanted, current, diff);
    kap_buf_addc(diff, '\n');
    return true;
}

/* --- Configuration --- */

/* Returns true if the server hides the value of this option because it is a secret. */
static bool is_redacted(const json_t *element, const char *key)
{
    size_t i;
    json_t *v;
    json_array_foreach(json_object_get(element, "redacted"), i, v)
    {
        if (strcmp(json_string_value(v), key) == 0)
            return true;
    }
    return false;
}

enum kap_status apply_find_section(const char *id, struct kap_config **ret_config, const struct kap_section **ret,
                                   struct kap_error *err)
{
    static const char *const no_variables[] = { NULL };
    const struct kap_config_args args = { .path = "/dev/null",
                                          .hostname = "localhost",
                                          .env = no_variables,
                                          .handlers = kap_handler_types,
                                          .sections = kap_daemon_sections };
    const struct kap_str name = kap_strn(id, strcspn(id, "@"));
    KAP_TRY(kap_config_load(&args, ret_config, err));
    for (size_t i = 0; (*ret = kap_config_overridable_at(*ret_config, i)); i++)
        if (kap_str_is(name, (*ret)->name))
            return KAP_OK;
    return kap_fail(err, KAP_EINVAL, "the API can change no section \"%.*s\"", KAP_STR_ARG(name));
}

/* Returns true if the option is a secret, or may hold credentials. `section` may be NULL. */
static bool is_hidden_option(const struct kap_section *section, const char *key)
{
    for (const struct kap_prop *p = section ? section->props : NULL; p && p->kind != KAP_PROP_END; p++)
        if (p->option && strcasecmp(p->option, key) == 0 && kap_prop_is_hidden(p))
            return true;
    return false;
}

/* Returns true if the server shows the option although it may hold credentials, as headers do. */
static bool is_sensitive(const struct access_file *f, const char *key)
{
    struct kap_config *config = NULL;
    const struct kap_section *section = NULL;
    struct kap_error ignored;
    const bool is_hidden = apply_find_section(f->id, &config, &section, &ignored) == KAP_OK &&
                           is_hidden_option(section, key);
    kap_config_free(config);
    return is_hidden;
}

/* Removes from `options` those whose values the server's element has, although it hides them or spells them
 * differently. A server that cannot compare them, such as Kapacitor 1.x, gets them all. */
static enum kap_status drop_equal_options(struct kap_client *c, const struct access_file *f, json_t *options,
                                          struct kap_error *err)
{
    const size_t n = strcspn(f->key, "/");
    json_auto_t *response = NULL, *different = json_object();
    json_auto_t *body = json_pack("{s:s%, s:s, s:O}", "section", f->key, n, "element", f->key + n + 1, "options",
                                  options);
    if (json_object_size(options) == 0)
        return KAP_OK;
    if (kap_client_call_json(c, "POST", "/definitions/compare/config", body, &response, err) != KAP_OK)
        return err->status == KAP_ENOTFOUND ? KAP_OK : err->status;
    const json_t *keys = json_object_get(response, "different");
    for (size_t i = 0; i < json_array_size(keys); i++) {
        const char *key = kap_json_text(json_array_get(keys, i)).p;
        json_object_set(different, key, json_object_get(options, key));
    }
    json_object_clear(options);
    json_object_update(options, different);
    return KAP_OK;
}

/* Adds the file's options that differ from the server's `element` to `set`, and describes them in `diff`. */
static enum kap_status find_changed_options(struct kap_client *c, const struct access_file *f, const json_t *element,
                                            json_t *set, struct kap_buf *diff, struct kap_error *err)
{
    const json_t *current = json_object_get(element, "options");
    const char *key;
    json_t *v;
    json_object_foreach(f->body, key, v)
    {
        if (is_redacted(element, key) || !are_values_equal(key, v, json_object_get(current, key)))
            json_object_set(set, key, v);
    }
    KAP_TRY(drop_equal_options(c, f, set, err));
    json_object_foreach(set, key, v)
    {
        if (is_redacted(element, key) || is_sensitive(f, key))
            kap_buf_addf(diff, "      %s: (secret)\n", key);
        else
            (void)describe_difference(f->unresolved, key, v, json_object_get(current, key), diff);
    }
    return KAP_OK;
}

/* Fails if the file has an option that the section does not have. */
static enum kap_status check_options(const struct access_file *f, const struct kap_section *section,
                                     struct kap_error *err)
{
    for (void *it = json_object_iter(f->body); it; it = json_object_iter_next(f->body, it)) {
        const struct kap_prop *p = section->props;
        while (p->kind != KAP_PROP_END && !(p->option && strcasecmp(p->option, json_object_iter_key(it)) == 0))
            p++;
        if (p->kind == KAP_PROP_END)
            return kap_fail(err, KAP_EINVAL, "[%s] has no option \"%s\"", section->name, json_object_iter_key(it));
    }
    return KAP_OK;
}

/* Checks that the file's section exists and, if `checks_options` is set, that its options do. Adds the option that
 * names the element if the file lacks it, such as the workspace "ops" for slack@ops.yaml. */
static enum kap_status complete_config(const struct access_file *f, bool checks_options, struct kap_error *err)
{
    struct kap_config *config = NULL;
    const struct kap_section *section = NULL;
    const char *at = strchr(f->id, '@');
    enum kap_status st = apply_find_section(f->id, &config, &section, err);
    if (section && checks_options)
        st = check_options(f, section, err);
    if (section && at && section->element_key && !json_object_get(f->body, section->element_key))
        json_object_set_new(f->body, section->element_key, json_string(at + 1));
    kap_config_free(config);
    return st;
}

/* Creates the file's element in the section at the API path `path`. */
static enum kap_status add_element(struct kap_client *c, const char *path, const struct access_file *f,
                                   struct kap_error *err)
{
    KAP_TRY(complete_config(f, false, err));
    json_t *body = json_pack("{s:O}", "add", f->body);
    const enum kap_status st = kap_client_call_json(c, "POST", path, body, NULL, err);
    json_decref(body);
    return st;
}

/* Prints a warning about a file, and adds it to the report. */
static void report_warning(struct apply_run *r, const char *kind, const struct access_file *f, const char *message)
{
    fprintf(stderr, "%s: warning: %s\n", f->path, message);
    json_array_append_new(r->warnings, json_pack("{s:s, s:s, s:s}", "kind", kind, "id", f->id, "message", message));
}

/* Returns true if the file sets the option. The server ignores the case of an option's name. */
static bool has_option(const struct access_file *f, const char *option)
{
    for (void *it = json_object_iter(f->body); it; it = json_object_iter_next(f->body, it))
        if (strcasecmp(json_object_iter_key(it), option) == 0)
            return true;
    return false;
}

/* Finds the options that have an override in the server's `element` but are not in the file. With -prune-all they are
 * appended to `removed` and described in `diff`. Otherwise they only cause a warning, because they may have been set
 * through the API or the console. Kapacitor 1.x does not list its overrides, so none are found there. */
static enum kap_status find_leftover_options(const struct access_file *f, const json_t *element, struct apply_run *r,
                                             json_t *removed, struct kap_buf *diff, struct kap_error *err)
{
    const json_t *overridden = json_object_get(element, "overridden");
    if (json_array_size(overridden) > 0)
        KAP_TRY(complete_config(f, false, err)); /* The option that names the element must stay. */
    for (size_t i = 0; i < json_array_size(overridden); i++) {
        const char *option = kap_json_text(json_array_get(overridden, i)).p;
        if (has_option(f, option))
            continue;
        if (r->prunes_options) {
            json_array_append_new(removed, json_string(option));
            kap_buf_addf(diff, "      %s: the override is removed\n", option);
            continue;
        }
        KAP_AUTO_FREE char *message = kap_asprintf(
            "the option \"%s\" is not in the file, but keeps its override on the server: -prune-all removes it",
            option);
        report_warning(r, "config", f, message);
    }
    return KAP_OK;
}

/* Applies a file of the folder "config": creates its element if the server lacks it, or else sets the options that
 * differ and handles those that the file does not have. */
static enum kap_status apply_config(struct kap_client *c, const struct access_file *f, struct apply_run *r,
                                    struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf section = { 0 }, path = { 0 }, diff = { 0 };
    json_auto_t *element = NULL;
    const struct source_history history = get_history(r, f);
    const size_t n = strcspn(f->id, "@");
    const char *name = f->id[n] ? f->id + n + 1 : "";
    KAP_AUTO_FREE char *section_name = kap_strndup(f->id, n);
    kap_buf_adds(&section, "/config/");
    kap_client_escape(&section, section_name);
    kap_buf_addf(&path, "%s/", section.p);
    kap_client_escape(&path, name);
    KAP_AUTO_FREE char *query = kap_asprintf("%s?overridden", path.p);
    enum kap_status st = kap_client_call_json(c, "GET", query, NULL, &element, err);
    if (st == KAP_ENOTFOUND && *name) {
        KAP_TRY(r->is_plan ? complete_config(f, true, err) : add_element(c, section.p, f, err));
        report_applied(r, f, true, "");
        return KAP_OK;
    }
    KAP_TRY(st);
    json_auto_t *set = json_object(), *removed = json_array();
    json_auto_t *body = json_pack("{s:O, s:O}", "set", set, "delete", removed);
    KAP_TRY(find_changed_options(c, f, element, set, &diff, err));
    KAP_TRY(find_leftover_options(f, element, r, removed, &diff, err));
    if (history.keeps_edit && json_object_size(set) && json_array_size(removed) == 0) {
        apply_report_edit(r, "config", f->id, &history, kap_buf_str(&diff).p);
        return KAP_OK;
    }
    const bool changes = json_object_size(set) + json_array_size(removed) > 0;
    if (changes)
        KAP_TRY(r->is_plan ? complete_config(f, true, err) : kap_client_call_json(c, "POST", path.p, body, NULL, err));
    report_applied(r, f, false, changes ? kap_buf_str(&diff).p : NULL);
    return KAP_OK;
}

static enum kap_status prepare_config(struct access_file *f, const char *source, struct apply_run *r,
                                      struct kap_error *err)
{
    struct kap_config *config = NULL;
    const struct kap_section *section = NULL;
    struct kap_error ignored; /* An unknown section is reported when its file is applied. */
    json_auto_t *masked = json_deep_copy(f->unresolved);
    (void)kap_references_resolve(masked, NULL, &ignored);
    (void)apply_find_section(f->id, &config, &section, &ignored);
    for (void *it = json_object_iter(masked); it; it = json_object_iter_next(masked, it))
        if (is_hidden_option(section, json_object_iter_key(it)))
            json_object_iter_set_new(masked, it, json_true());
    kap_config_free(config);
    sources_add_file(&r->sources, "config", f->key, source, masked, f->unresolved);
    sources_add_secrets(&r->sources, "config", f->key, f->body);
    return KAP_OK;
}

/* --- Users --- */

/* Moves the password from the body to `f->password`. That is the trimmed content of "password-file", or else
 * "password". */
static enum kap_status prepare_user(struct access_file *f, const char *source, struct apply_run *r,
                                    struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const bool is_blind = sources_is_blind(&r->sources, "users");
    const char *path = json_string_value(json_object_get(f->body, "password-file"));
    if (path && !is_blind)
        KAP_TRY(kap_program_read_file(path, &text, err));
    const struct kap_str from_file = kap_str_trim(kap_buf_str(&text));
    f->password = path ? json_stringn(from_file.p, from_file.n) : json_incref(json_object_get(f->body, "password"));
    json_object_del(f->body, "password");
    json_object_del(f->body, "password-file");
    json_object_del(f->body, "name"); /* The file's name decides, and the server refuses a name in an update. */
    sources_add_file(&r->sources, "users", f->key, source, f->body, f->unresolved);
    if (f->password && !is_blind)
        sources_add_password(&r->sources, "users", f->key, kap_json_text(f->password));
    else
        sources_add_secrets(&r->sources, "users", f->key, NULL);
    return KAP_OK;
}

static enum kap_status save_user(struct kap_client *c, const struct access_file *f, const char *path, json_t *password,
                                 bool is_new, struct kap_error *err)
{
    json_t *body = json_copy(f->body);
    if (is_new)
        json_object_set_new(body, "name", json_string(f->id));
    if (password)
        json_object_set(body, "password", password);
    enum kap_status st = kap_client_call_json(c, is_new ? "POST" : "PATCH", is_new ? "/users" : path, body, NULL, err);
    /* The first admin ends the rights of the machine's owner, who continues as that admin. */
    if (st == KAP_OK && json_is_string(password) && kap_str_is(kap_json_get_str(body, "type"), "admin"))
        kap_client_set_login(c, f->id, json_string_value(password));
    /* An update with the type admin clears the permissions, whereas a new admin keeps them. */
    if (st == KAP_OK && !is_new && kap_str_is(kap_json_get_str(body, "type"), "admin") &&
        json_array_size(json_object_get(body, "permissions")) > 0) {
        json_object_del(body, "type");
        json_object_del(body, "password");
        st = kap_client_call_json(c, "PATCH", path, body, NULL, err);
    }
    json_decref(body);
    return st;
}

/* Fails if the server has only one admin. Without an admin nobody could manage users from another machine. */
static enum kap_status require_second_admin(struct kap_client *c, struct kap_error *err)
{
    json_t *users;
    size_t admins = 0;
    KAP_TRY(kap_command_list(c, "/users", "users", NULL, 0, "", &users, err));
    for (size_t i = 0; i < json_array_size(users); i++)
        admins += kap_str_is(kap_json_get_str(json_array_get(users, i), "type"), "admin");
    json_decref(users);
    return admins > 1 ? KAP_OK
                      : kap_fail(err, KAP_EINVAL,
                                 "the only admin would become a normal user: add \"type: admin\" to the file");
}

/* Handles a key that a user's file may omit. `initial` is the value that a new user gets, and this function releases
 * it. With -prune-all the key is reset to that value. Otherwise another value on the server only causes a warning,
 * because it may have been set through the API or the console. */
static void handle_omitted_key(const struct access_file *f, const json_t *current, const char *key, json_t *initial,
                               struct apply_run *r)
{
    const json_t *stored = json_object_get(current, key);
    if (!json_object_get(f->body, key) && stored && !are_values_equal(key, stored, initial)) {
        if (r->prunes_options) {
            json_object_set(f->body, key, initial);
        } else {
            KAP_AUTO_FREE char *message = kap_asprintf(
                "\"%s\" is not in the file, but keeps its value on the server: -prune-all resets it", key);
            report_warning(r, "user", f, message);
        }
    }
    json_decref(initial);
}

/* Sets `*ret` to whether the file's password must be sent for an existing user. One that was applied before is not, so
 * that users can choose their own. A server that cannot compare passwords, such as Kapacitor 1.x, gets it. */
static enum kap_status check_password(struct kap_client *c, const struct access_file *f, const struct apply_run *r,
                                      bool *ret, struct kap_error *err)
{
    json_auto_t *response = NULL;
    *ret = false;
    if (!f->password || (get_history(r, f).has_same_secrets && !r->sources.overwrites))
        return KAP_OK;
    json_auto_t *body = json_pack("{s:s, s:O}", "name", f->id, "password", f->password);
    const enum kap_status st = kap_client_call_json(c, "POST", "/definitions/compare/password", body, &response, err);
    *ret = !json_is_true(json_object_get(response, "same"));
    return st == KAP_ENOTFOUND ? KAP_OK : st;
}

/* Creates or updates a user. */
static enum kap_status apply_user(struct kap_client *c, const struct access_file *f, struct apply_run *r,
                                  struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 }, diff = { 0 };
    const struct source_history history = get_history(r, f);
    json_auto_t *current = NULL;
    const char *key;
    json_t *v;
    kap_buf_adds(&path, "/users/");
    kap_client_escape(&path, f->id);
    enum kap_status st = kap_client_call_json(c, "GET", path.p, NULL, &current, err);
    const bool is_new = st == KAP_ENOTFOUND;
    if (!is_new)
        KAP_TRY(st);
    if (is_new && !f->password && strcmp(f->id, KAP_ANONYMOUS) != 0)
        return kap_fail(err, KAP_EINVAL, "a new user needs password or password-file");
    const size_t nwritten_keys = json_object_size(f->body);
    handle_omitted_key(f, current, "type", json_string("normal"), r);
    handle_omitted_key(f, current, "permissions", json_array(), r);
    bool changes = is_new, sends_password = is_new;
    json_object_foreach(f->body, key, v)
        changes |= !is_new && describe_difference(f->unresolved, key, v, json_object_get(current, key), &diff);
    if (!is_new && changes && history.keeps_edit && json_object_size(f->body) == nwritten_keys) {
        apply_report_edit(r, "user", f->id, &history, kap_buf_str(&diff).p);
        return KAP_OK;
    }
    if (kap_str_is(kap_json_get_str(current, "type"), "admin") && r->prunes_options &&
        !json_object_get(f->unresolved, "type"))
        KAP_TRY(require_second_admin(c, err));
    if (!is_new)
        KAP_TRY(check_password(c, f, r, &sends_password, err));
    if (!is_new && sends_password)
        kap_buf_adds(&diff, "      password: (secret)\n");
    changes |= sends_password;
    if (changes && !r->is_plan)
        KAP_TRY(save_user(c, f, path.p, sends_password ? f->password : NULL, is_new, err));
    report_applied(r, f, is_new, changes ? kap_buf_str(&diff).p : NULL);
    return KAP_OK;
}

/* Reports the users who were applied from this directory, and whose files are gone. They are not deleted, because that
 * would revoke their tokens for good. */
static void report_users_without_files(struct apply_run *r)
{
    json_auto_t *left = json_copy(json_object_get(r->sources.records, "users"));
    const json_t *record;
    const char *name;
    for (size_t i = 0; i < r->naccess_files; i++)
        if (strcmp(r->access_files[i].kind->folder, "users") == 0)
            json_object_del(left, r->access_files[i].key);
    json_object_foreach(left, name, record)
    {
        KAP_AUTO_FREE char *advice = kap_asprintf("      the user can log in until you run: kapacitor user delete %s\n",
                                                  name);
        if (kap_str_is(kap_json_get_str(record, "owner"), r->sources.owner))
            apply_report(r, APPLY_KEPT, "user", name, advice);
    }
}

/* --- People and schedules --- */

/* Appends the problems that the server found in a schedule, such as times when nobody is on call. */
static void add_problems(const json_t *response, struct kap_buf *out)
{
    const json_t *problem;
    size_t i;
    json_array_foreach(json_object_get(response, "problems"), i, problem)
        kap_buf_addf(out, "      problem: %s\n", json_string_value(problem));
}

/* Appends the people under `key` of one side of a preview. `side` is NULL if a new calendar decides. */
static void add_people(const json_t *side, const char *key, struct kap_buf *out)
{
    const json_t *people = json_object_get(side, key);
    for (size_t i = 0; i < json_array_size(people); i++)
        kap_buf_addf(out, "%s%s", i ? ", " : "", json_string_value(json_array_get(people, i)));
    if (json_array_size(people) == 0)
        kap_buf_adds(out, side ? "nobody" : "whom the new calendar names");
}

/* Appends a line such as "on call now: ann -> ben". */
static void add_shift_change(const json_t *preview, const char *key, const char *label, struct kap_buf *out)
{
    const json_t *before = json_object_get(preview, "before"), *after = json_object_get(preview, "after");
    const bool stays = json_equal(json_object_get(before, key), json_object_get(after, key));
    kap_buf_addf(out, "      %s: ", label);
    add_people(before, key, out);
    kap_buf_adds(out, stays ? " (unchanged)" : " -> ");
    if (!stays)
        add_people(after, key, out);
    kap_buf_addc(out, '\n');
}

/* Appends who is on call before and after a schedule is replaced. A failure appends nothing, because an invalid
 * schedule is reported when it is validated or stored. */
static void add_preview(struct kap_client *c, const json_t *schedule, struct kap_buf *out)
{
    json_t *preview = NULL;
    struct kap_error err;
    if (kap_client_call_json(c, "POST", "/oncall/preview", schedule, &preview, &err) == KAP_OK &&
        json_object_get(preview, "before")) {
        add_shift_change(preview, "on-call", "on call now", out);
        add_shift_change(preview, "next", "on call next", out);
    }
    json_decref(preview);
}

/* Appends a line for each contact of a person that differs. If the file has a reference to a secret, the lines have no
 * values, because the server may have that secret in any of its contacts. */
static void describe_contacts(const json_t *unresolved, const json_t *wanted, const json_t *current,
                              struct kap_buf *diff)
{
    for (size_t i = 0; i < KAP_MAX(json_array_size(wanted), json_array_size(current)); i++) {
        const json_t *after = json_array_get(wanted, i), *before = json_array_get(current, i);
        if (json_equal(after, before))
            continue;
        kap_buf_addf(diff, "      contact %zu: ", i + 1);
        if (kap_has_references(unresolved))
            kap_buf_adds(diff, "(secret)");
        else
            secrets_describe_contact_change(after, before, diff);
        kap_buf_addc(diff, '\n');
    }
}

/* Appends the differences between the file's and the server's version of a person or a schedule. */
static void describe_on_call(const json_t *unresolved, json_t *wanted, json_t *current, struct kap_buf *diff)
{
    const char *key;
    json_t *v;
    json_object_foreach(wanted, key, v)
    {
        if (strcmp(key, "contacts") == 0 && json_is_array(v))
            describe_contacts(json_object_get(unresolved, key), v, json_object_get(current, key), diff);
        else
            (void)describe_difference(unresolved, key, v, json_object_get(current, key), diff);
    }
    json_object_foreach(current, key, v)
    {
        if (!json_object_get(wanted, key))
            (void)describe_difference(unresolved, key, NULL, v, diff);
    }
}

/* Creates or replaces a person or a schedule if its file differs from the server's. */
static enum kap_status apply_on_call(struct kap_client *c, const struct definition *d, struct apply_run *r,
                                     struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf item = { 0 }, diff = { 0 };
    const struct definition_names *names = &definition_names[d->kind];
    const struct source_history history = sources_get_history(&r->sources, names->folder, d->id);
    json_auto_t *current = NULL, *response = NULL;
    json_auto_t *visible = d->is_blind ? secrets_hide_as_from_reader(d) : json_incref(d->body);
    kap_buf_addf(&item, "%s/", names->api_path);
    kap_client_escape(&item, d->id);
    const enum kap_status st = kap_client_call_json(c, "GET", item.p, NULL, &current, err);
    const bool is_new = st == KAP_ENOTFOUND, differs = !json_equal(visible, current);
    const bool is_partly_hidden = d->is_blind && secrets_has_hidden_parts(d);
    if (!is_new) {
        KAP_TRY(st);
        describe_on_call(d->unresolved_body, visible, current, &diff);
    }
    if (!is_new && history.keeps_edit && (differs || is_partly_hidden)) {
        apply_report_edit(r, names->singular, d->id, &history, kap_buf_str(&diff).p);
        return KAP_OK;
    }
    const bool changes = is_new || (differs && !d->is_settled) || d->has_hidden_change;
    if (changes && !differs)
        kap_buf_adds(&diff, APPLY_HIDDEN_DIFFERENCE);
    if (changes && !is_new && d->kind == DEFINITION_SCHEDULE)
        add_preview(c, d->body, &diff);
    if (changes && !r->is_plan)
        KAP_TRY(kap_client_call_json(c, "POST", names->api_path, d->body, &response, err));
    add_problems(response, &diff);
    if (changes)
        apply_report_update(r, is_new, names->singular, d->id, &history, kap_buf_str(&diff).p);
    r->unchanged += !changes;
    r->uncompared += !changes && is_partly_hidden && !history.is_recorded;
    sources_confirm(&r->sources, names->folder, d->id);
    return KAP_OK;
}

void apply_people_and_schedules(struct kap_client *c, const struct definitions *wanted, struct apply_run *r)
{
    struct kap_error err;
    for (size_t i = 0; i < wanted->n; i++) {
        const struct definition *d = &wanted->v[i];
        if ((d->kind == DEFINITION_PERSON || d->kind == DEFINITION_SCHEDULE) &&
            (d->error || apply_on_call(c, d, r, &err) != KAP_OK))
            apply_report_failure(r, definition_names[d->kind].singular, d->id, d->path, d->error ? d->error : err.msg);
    }
}

/* --- Reading files --- */

/* Parses the file into `f`, unless that has a body already. Its references become secrets if `reads_secrets` is set,
 * and placeholders otherwise. */
static enum kap_status read_body(struct access_file *f, bool reads_secrets, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    if (!f->body) {
        KAP_TRY(kap_program_read_file(f->path, &text, err));
        KAP_TRY(kap_yaml_read(kap_buf_str(&text), NULL, &f->body, err));
    }
    f->unresolved = json_deep_copy(f->body);
    KAP_TRY(kap_references_resolve(f->body, reads_secrets ? f->path : NULL, err));
    return json_is_object(f->body) ? KAP_OK : kap_fail(err, KAP_EINVAL, "must be a mapping of keys to values");
}

static void free_file(struct access_file *f)
{
    json_decref(f->body);
    json_decref(f->unresolved);
    json_decref(f->password);
    kap_free(f->path);
    kap_free(f->id);
    kap_free(f->key);
    kap_free(f->error);
}

/* Checks the keys, the name, the type and the permissions of a user's file. */
static enum kap_status check_user(const struct access_file *f, struct kap_error *err)
{
    static const char *const allowed_keys[] = { "name", "type", "permissions", "password", "password-file", NULL };
    const json_t *permissions = json_object_get(f->body, "permissions");
    const struct kap_str type = kap_json_get_str(f->body, "type");
    unsigned bits = 0;
    KAP_TRY(kap_on_call_check_keys(f->body, allowed_keys, err));
    if (!kap_user_name_valid(kap_str(f->id)))
        return kap_fail(err, KAP_EINVAL, "\"%s\" is no valid name of a user", f->id);
    if (type.n && !kap_str_is(type, "normal") && !kap_str_is(type, "admin"))
        return kap_fail(err, KAP_EINVAL, "the type must be normal or admin, not \"%s\"", type.p);
    for (size_t i = 0; i < json_array_size(permissions); i++) {
        const struct kap_str name = kap_json_text(json_array_get(permissions, i));
        if (!kap_permission_parse(name, &bits))
            return kap_fail(err, KAP_EINVAL, "unknown permission \"%s\"", name.p);
    }
    return KAP_OK;
}

enum kap_status apply_check_file(const char *folder, const char *path, struct kap_error *err)
{
    const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;
    struct access_file f = { kap_strdup(path), kap_strndup(name, (size_t)(strrchr(name, '.') - name)) };
    enum kap_status st = read_body(&f, false, err);
    if (st == KAP_OK)
        st = strcmp(folder, "users") == 0 ? check_user(&f, err) : complete_config(&f, true, err);
    free_file(&f);
    return st;
}

static const struct file_kind config_kind = { "config", "config", prepare_config, apply_config },
                              user_kind = { "user", "users", prepare_user, apply_user };

/* Reads a file into the run, which takes over its contents. `source` is its path for the applied record. */
static void add_file(struct apply_run *r, struct access_file f, const char *source)
{
    struct kap_error err;
    const size_t n = strcspn(f.id, "@");
    f.key = f.kind == &user_kind ? kap_strdup(f.id) : kap_asprintf("%.*s/%s", (int)n, f.id, f.id + n + (f.id[n] != 0));
    if (read_body(&f, !sources_is_blind(&r->sources, f.kind->folder), &err) != KAP_OK ||
        f.kind->prepare(&f, source, r, &err) != KAP_OK)
        f.error = kap_strdup(err.msg);
    KAP_GROW(r->access_files, r->access_files_cap, r->naccess_files + 1);
    r->access_files[r->naccess_files++] = f;
}

static bool is_yaml_or_json(const char *file_name)
{
    const struct kap_str name = kap_strn(file_name, strlen(file_name));
    return kap_str_has_extension(name, ".yaml") || kap_str_has_extension(name, ".yml") ||
           kap_str_has_extension(name, ".json");
}

static void read_folder(const char *dir, const struct file_kind *kind, struct apply_run *r)
{
    KAP_AUTO_FREE char *folder = kap_asprintf("%s/%s", dir, kind->folder);
    struct dirent **entries = NULL;
    const int n = scandir(folder, &entries, NULL, alphasort); /* `n` is negative if the folder is missing. */
    for (int k = 0; k < n; k++) {
        const char *name = entries[k]->d_name;
        KAP_AUTO_FREE char *source = kap_asprintf("%s/%s", kind->folder, name);
        if (is_yaml_or_json(name))
            add_file(r,
                     (struct access_file){ kap_asprintf("%s/%s", folder, name),
                                           kap_strndup(name, (size_t)(strrchr(name, '.') - name)), .kind = kind },
                     source);
        free(entries[k]);
    }
    free(entries);
}

void apply_read_access(const char *dir, const struct definitions *wanted, struct apply_run *r)
{
    json_auto_t *generated = json_copy(wanted->alertmanager.sections);
    const char *id;
    json_t *body;
    read_folder(dir, &config_kind, r);
    for (size_t i = 0; i < r->naccess_files; i++)
        json_object_del(generated, r->access_files[i].id); /* A file replaces the section of alertmanager.yml. */
    json_object_foreach(generated, id, body)
        add_file(r,
                 (struct access_file){ kap_strdup(wanted->alertmanager.path), kap_strdup(id), json_deep_copy(body),
                                       .kind = &config_kind },
                 ALERTMANAGER_FILE);
    read_folder(dir, &user_kind, r);
}

void apply_free_access(struct apply_run *r)
{
    for (size_t i = 0; i < r->naccess_files; i++)
        free_file(&r->access_files[i]);
    kap_free(r->access_files);
}

/* --- Applying the files --- */

static bool is_in_alertmanager_file(const struct definitions *wanted, const struct access_file *f)
{
    return wanted->alertmanager.path && strcmp(f->path, wanted->alertmanager.path) == 0;
}

/* The handlers of a failed section would send their alerts with the key that the server has, which may be wrong. */
static void block_dependents(const struct definitions *wanted, const struct access_file *failed)
{
    for (size_t i = 0; i < wanted->n; i++)
        wanted->v[i].is_blocked |= is_in_alertmanager_file(wanted, failed) && !wanted->v[i].error &&
                                   alertmanager_file_has(wanted, &wanted->v[i]);
}

void apply_check_access(const struct definitions *wanted, struct apply_run *r)
{
    struct kap_error err;
    for (size_t i = 0; i < r->naccess_files; i++) {
        struct access_file *f = &r->access_files[i];
        if (!f->error && sources_check_owner(&r->sources, f->kind->folder, f->key, &err) != KAP_OK) {
            f->error = kap_strdup(err.msg);
            r->has_conflict = true;
        }
        if (f->error)
            block_dependents(wanted, f);
    }
}

/* Returns true unless the file's section has only one element, which all its handlers use. */
static bool is_repeatable(const struct access_file *f)
{
    struct kap_config *config = NULL;
    const struct kap_section *section = NULL;
    struct kap_error ignored;
    const bool has_one = apply_find_section(f->id, &config, &section, &ignored) == KAP_OK && !section->element_key;
    kap_config_free(config);
    return !has_one;
}

void apply_list_changed_sections(struct apply_run *r)
{
    json_auto_t *listed = json_object();
    for (size_t i = 0; i < r->naccess_files; i++) {
        const struct access_file *f = &r->access_files[i];
        const struct source_history history = get_history(r, f);
        const bool stays = history.keeps_edit || (history.is_same_file && !history.edit);
        if (f->kind != &config_kind || f->error || stays)
            continue;
        if (json_is_false(json_object_get(f->body, "enabled")) && !is_repeatable(f))
            json_array_append_new(r->disabled_sections, json_string(f->id));
        else
            json_object_setn_new(listed, f->id, strcspn(f->id, "@"), json_true());
    }
    for (void *it = json_object_iter(listed); it; it = json_object_iter_next(listed, it))
        json_array_append_new(r->changed_sections, json_string(json_object_iter_key(it)));
}

/* Reports a file by its applied record alone, because the login may not see the server's definition. */
static enum kap_status plan_blindly(const struct access_file *f, struct apply_run *r, struct kap_error *err)
{
    const struct source_history history = get_history(r, f);
    const bool is_unknown = !sources_has_records(&r->sources);
    if (!history.is_same_file)
        KAP_TRY(f->kind == &user_kind ? check_user(f, err) : complete_config(f, true, err));
    if (history.keeps_edit)
        apply_report_edit(r, f->kind->name, f->id, &history, "");
    else if (is_unknown || (history.is_same_file && !history.edit))
        report_applied(r, f, false, NULL);
    else
        report_applied(r, f, !history.is_recorded, history.is_recorded ? APPLY_HIDDEN_DIFFERENCE : "");
    r->uncompared += is_unknown;
    return KAP_OK;
}

void apply_access(struct kap_client *c, const struct definitions *wanted, struct apply_run *r)
{
    struct kap_error err;
    for (size_t i = 0; i < r->naccess_files; i++) {
        const struct access_file *f = &r->access_files[i];
        const bool is_blind = sources_is_blind(&r->sources, f->kind->folder);
        if (!f->error && is_in_alertmanager_file(wanted, f) && alertmanager_file_has_failed(wanted)) {
            r->unchanged += get_history(r, f).is_recorded;
        } else if (f->error || (is_blind ? plan_blindly(f, r, &err) : f->kind->apply(c, f, r, &err)) != KAP_OK) {
            apply_report_failure(r, f->kind->name, f->id, f->path, f->error ? f->error : err.msg);
            block_dependents(wanted, f);
        }
    }
    report_users_without_files(r);
}
