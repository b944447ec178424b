/* The part of `kapacitor apply` that adds and updates configuration sections, users, on-call people and schedules.
 * apply.h declares the exported functions: apply_access() applies all such files of a directory, and
 * apply_check_file() validates one configuration or user file without a server.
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
#include "definitions/secrets.h"
#include "server/registry.h"
#include "tasks/load_directory/compare.h"

#include <dirent.h>
#include <stdio.h>

/* A definition file that has been read. */
struct definition_source {
    /* The file's path, and its name without the extension. */
    char *path, *id;
    /* The file's content with its references resolved to secrets, and the content as it is written. */
    json_t *body, *unresolved;
};

/* A kind of definition: its name in reports, its folder, and the function that compares one file with the server and
 * applies it. */
struct file_kind {
    const char *name, *folder;
    enum kap_status (*apply)(struct kap_client *c, const struct definition_source *f, struct apply_run *r,
                             struct kap_error *err);
};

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

/* Returns true if the server shows the option although it may hold credentials, as headers do. */
static bool is_sensitive(const struct definition_source *f, const char *key)
{
    struct kap_config *config = NULL;
    const struct kap_section *section = NULL;
    struct kap_error ignored;
    bool is_hidden = false;
    if (apply_find_section(f->id, &config, &section, &ignored) == KAP_OK)
        for (const struct kap_prop *p = section->props; p->kind != KAP_PROP_END; p++)
            is_hidden |= p->option && strcasecmp(p->option, key) == 0 && kap_prop_is_hidden(p);
    kap_config_free(config);
    return is_hidden;
}

/* Returns a new object with the file's options that differ from the server's `element`, and describes them in `diff`.
 * The server only says whether a secret is set, so one that is set counts as equal unless `rewrites_secrets` is
 * true. */
static json_t *find_changed_options(const struct definition_source *f, const json_t *element, bool rewrites_secrets,
                                    struct kap_buf *diff)
{
    const char *key;
    json_t *v, *set = json_object();
    const json_t *current = json_object_get(element, "options");
    json_object_foreach(f->body, key, v)
    {
        const json_t *current_value = json_object_get(current, key);
        const bool is_secret = is_redacted(element, key);
        if (is_secret && json_is_true(current_value) && !rewrites_secrets)
            continue;
        if (is_secret || (!are_values_equal(key, v, current_value) && is_sensitive(f, key)))
            kap_buf_addf(diff, "      %s: (secret)\n", key);
        else if (!describe_difference(f->unresolved, key, v, current_value, diff))
            continue;
        json_object_set(set, key, v);
    }
    return set;
}

/* Fails if the file has an option that the section does not have. */
static enum kap_status check_options(const struct definition_source *f, const struct kap_section *section,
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
static enum kap_status complete_config(const struct definition_source *f, bool checks_options, struct kap_error *err)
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
static enum kap_status add_element(struct kap_client *c, const char *path, const struct definition_source *f,
                                   struct kap_error *err)
{
    KAP_TRY(complete_config(f, false, err));
    json_t *body = json_pack("{s:O}", "add", f->body);
    const enum kap_status st = kap_client_call_json(c, "POST", path, body, NULL, err);
    json_decref(body);
    return st;
}

/* Prints a warning about a file, and adds it to the report. */
static void report_warning(struct apply_run *r, const char *kind, const struct definition_source *f,
                           const char *message)
{
    fprintf(stderr, "%s: warning: %s\n", f->path, message);
    json_array_append_new(r->warnings, json_pack("{s:s, s:s, s:s}", "kind", kind, "id", f->id, "message", message));
}

/* Returns true if the file sets the option. The server ignores the case of an option's name. */
static bool has_option(const struct definition_source *f, const char *option)
{
    for (void *it = json_object_iter(f->body); it; it = json_object_iter_next(f->body, it))
        if (strcasecmp(json_object_iter_key(it), option) == 0)
            return true;
    return false;
}

/* Finds the options that have an override in the server's `element` but are not in the file. With -prune-all they are
 * appended to `removed` and described in `diff`. Otherwise they only cause a warning, because they may have been set
 * through the API or the console. Kapacitor 1.x does not list its overrides, so none are found there. */
static enum kap_status find_leftover_options(const struct definition_source *f, const json_t *element,
                                             struct apply_run *r, json_t *removed, struct kap_buf *diff,
                                             struct kap_error *err)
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
static enum kap_status apply_config(struct kap_client *c, const struct definition_source *f, struct apply_run *r,
                                    struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf section = { 0 }, path = { 0 }, diff = { 0 };
    json_t *element = NULL;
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
        json_array_append_new(r->changed_sections, json_string(section_name));
        st = r->is_plan ? complete_config(f, true, err) : add_element(c, section.p, f, err);
        if (st == KAP_OK)
            apply_report(r, APPLY_ADDED, "config", f->id, "");
        return st;
    }
    KAP_TRY(st);
    json_t *set = find_changed_options(f, element, r->rewrites_secrets, &diff);
    json_t *removed = json_array(), *body = json_pack("{s:O, s:o}", "set", set, "delete", removed);
    st = find_leftover_options(f, element, r, removed, &diff, err);
    const bool changes = st == KAP_OK && json_object_size(set) + json_array_size(removed) > 0;
    if (changes) {
        json_array_append_new(r->changed_sections, json_string(section_name));
        st = r->is_plan ? complete_config(f, true, err) : kap_client_call_json(c, "POST", path.p, body, NULL, err);
    }
    if (changes && st == KAP_OK)
        apply_report(r, APPLY_CHANGED, "config", f->id, diff.p);
    r->unchanged += st == KAP_OK && !changes;
    json_decref(body);
    json_decref(set);
    json_decref(element);
    return st;
}

/* --- Users --- */

/* Removes "password" and "password-file" from the file's body. Sets `*ret` to the trimmed content of the password file,
 * or else to the password, or to NULL if there is neither. The caller owns `*ret`. */
static enum kap_status take_password(const struct definition_source *f, json_t **ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const char *path = json_string_value(json_object_get(f->body, "password-file"));
    *ret = json_incref(json_object_get(f->body, "password"));
    if (path) {
        KAP_TRY(kap_program_read_file(path, &text, err));
        const struct kap_str password = kap_str_trim(kap_buf_str(&text));
        *ret = json_stringn(password.p, password.n);
    }
    json_object_del(f->body, "password");
    json_object_del(f->body, "password-file");
    return KAP_OK;
}

static enum kap_status save_user(struct kap_client *c, const struct definition_source *f, const char *path,
                                 json_t *password, bool is_new, struct kap_error *err)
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
static void handle_omitted_key(const struct definition_source *f, const json_t *current, const char *key,
                               json_t *initial, struct apply_run *r)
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

/* Creates or updates a user. Passwords cannot be compared, so that of an existing user is sent only with -secrets. */
static enum kap_status apply_user_and_password(struct kap_client *c, const struct definition_source *f,
                                               json_t *password, struct apply_run *r, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf path = { 0 }, diff = { 0 };
    json_t *current = NULL, *v;
    const char *key;
    kap_buf_adds(&path, "/users/");
    kap_client_escape(&path, f->id);
    enum kap_status st = kap_client_call_json(c, "GET", path.p, NULL, &current, err);
    const bool is_new = st == KAP_ENOTFOUND;
    if (!is_new)
        KAP_TRY(st);
    if (is_new && !password && strcmp(f->id, KAP_ANONYMOUS) != 0)
        return kap_fail(err, KAP_EINVAL, "a new user needs password or password-file");
    handle_omitted_key(f, current, "type", json_string("normal"), r);
    handle_omitted_key(f, current, "permissions", json_array(), r);
    bool changes = is_new || (r->rewrites_secrets && password);
    json_object_foreach(f->body, key, v)
        changes |= !is_new && describe_difference(f->unresolved, key, v, json_object_get(current, key), &diff);
    const bool was_admin = kap_str_is(kap_json_get_str(current, "type"), "admin");
    json_decref(current);
    if (was_admin && r->prunes_options && !json_object_get(f->unresolved, "type"))
        KAP_TRY(require_second_admin(c, err));
    if (!changes) {
        r->unchanged++;
        return KAP_OK;
    }
    if (!r->is_plan)
        KAP_TRY(save_user(c, f, path.p, is_new || r->rewrites_secrets ? password : NULL, is_new, err));
    if (!is_new && r->rewrites_secrets && password)
        kap_buf_adds(&diff, "      password: (secret)\n");
    apply_report(r, is_new ? APPLY_ADDED : APPLY_CHANGED, "user", f->id, diff.n ? diff.p : "");
    return KAP_OK;
}

static enum kap_status apply_user(struct kap_client *c, const struct definition_source *f, struct apply_run *r,
                                  struct kap_error *err)
{
    json_t *password = NULL;
    KAP_TRY(take_password(f, &password, err));
    json_object_del(f->body, "name"); /* The file's name decides, and the server refuses a name in an update. */
    const enum kap_status st = apply_user_and_password(c, f, password, r, err);
    json_decref(password);
    return st;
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

/* Creates or replaces a person or a schedule if its file differs from the server's. `folder` is "people" or
 * "schedules". */
static enum kap_status apply_on_call(struct kap_client *c, const char *folder, const struct definition_source *f,
                                     struct apply_run *r, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 }, collection = { 0 }, item = { 0 }, diff = { 0 };
    json_t *wanted, *current = NULL, *response = NULL;
    kap_buf_addf(&collection, "/oncall/%s", folder);
    kap_buf_addf(&item, "%s/", collection.p);
    kap_client_escape(&item, f->id);
    KAP_TRY(kap_program_read_file(f->path, &text, err));
    KAP_TRY(kap_on_call_read_file(kap_buf_str(&text), kap_str(f->id), &wanted, err));
    json_t *unresolved = json_deep_copy(wanted);
    enum kap_status st = kap_references_resolve(wanted, f->path, err) == KAP_OK
                             ? kap_client_call_json(c, "GET", item.p, NULL, &current, err)
                             : KAP_EINVAL;
    const bool is_new = st == KAP_ENOTFOUND;
    const bool changes = !json_equal(wanted, current);
    if (is_new || st == KAP_OK) {
        if (!is_new)
            describe_on_call(unresolved, wanted, current, &diff);
        if (changes && !is_new && strcmp(folder, "schedules") == 0)
            add_preview(c, wanted, &diff);
        st = changes && !r->is_plan ? kap_client_call_json(c, "POST", collection.p, wanted, &response, err) : KAP_OK;
        if (st == KAP_OK)
            add_problems(response, &diff);
        json_decref(response);
    }
    json_decref(unresolved);
    json_decref(wanted);
    json_decref(current);
    KAP_TRY(st);
    r->unchanged += !changes;
    if (changes)
        apply_report(r, is_new ? APPLY_ADDED : APPLY_CHANGED, strcmp(folder, "people") == 0 ? "person" : "schedule",
                     f->id, kap_buf_str(&diff).p);
    return KAP_OK;
}

static enum kap_status apply_person(struct kap_client *c, const struct definition_source *f, struct apply_run *r,
                                    struct kap_error *err)
{
    return apply_on_call(c, "people", f, r, err);
}

static enum kap_status apply_schedule(struct kap_client *c, const struct definition_source *f, struct apply_run *r,
                                      struct kap_error *err)
{
    return apply_on_call(c, "schedules", f, r, err);
}

/* --- Reading files --- */

/* Parses the file into `f`. Its references become secrets if `reads_secrets` is set, and placeholders otherwise. */
static enum kap_status read_body(struct definition_source *f, bool reads_secrets, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    KAP_TRY(kap_program_read_file(f->path, &text, err));
    KAP_TRY(kap_yaml_read(kap_buf_str(&text), NULL, &f->body, err));
    f->unresolved = json_deep_copy(f->body);
    KAP_TRY(kap_references_resolve(f->body, reads_secrets ? f->path : NULL, err));
    return json_is_object(f->body) ? KAP_OK : kap_fail(err, KAP_EINVAL, "must be a mapping of keys to values");
}

/* Checks the keys, the name, the type and the permissions of a user's file. */
static enum kap_status check_user(const struct definition_source *f, struct kap_error *err)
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
    struct definition_source f = { kap_strdup(path), kap_strndup(name, (size_t)(strrchr(name, '.') - name)) };
    enum kap_status st = read_body(&f, false, err);
    if (st == KAP_OK)
        st = strcmp(folder, "users") == 0 ? check_user(&f, err) : complete_config(&f, true, err);
    json_decref(f.body);
    json_decref(f.unresolved);
    kap_free(f.path);
    kap_free(f.id);
    return st;
}

static void apply_file(struct kap_client *c, const struct file_kind *k, const char *folder, const char *name,
                       struct apply_run *r)
{
    struct kap_error err;
    struct definition_source f = { .path = kap_asprintf("%s/%s", folder, name) };
    f.id = kap_strndup(name, (size_t)(strrchr(name, '.') - name));
    if (read_body(&f, true, &err) != KAP_OK || k->apply(c, &f, r, &err) != KAP_OK)
        apply_report_failure(r, k->name, f.id, f.path, err.msg);
    json_decref(f.body);
    json_decref(f.unresolved);
    kap_free(f.path);
    kap_free(f.id);
}

static bool is_yaml_or_json(const char *file_name)
{
    const struct kap_str name = kap_strn(file_name, strlen(file_name));
    return kap_str_has_extension(name, ".yaml") || kap_str_has_extension(name, ".yml") ||
           kap_str_has_extension(name, ".json");
}

static void apply_folder(struct kap_client *c, const char *dir, const struct file_kind *kind, struct apply_run *r)
{
    KAP_AUTO_FREE char *folder = kap_asprintf("%s/%s", dir, kind->folder);
    struct dirent **entries = NULL;
    const int n = scandir(folder, &entries, NULL, alphasort); /* `n` is negative if the folder is missing. */
    for (int k = 0; k < n; k++) {
        if (is_yaml_or_json(entries[k]->d_name))
            apply_file(c, kind, folder, entries[k]->d_name, r);
        free(entries[k]);
    }
    free(entries);
}

void apply_access(struct kap_client *c, const char *dir, struct apply_run *r)
{
    apply_folder(c, dir, &(struct file_kind){ "config", "config", apply_config }, r);
    apply_folder(c, dir, &(struct file_kind){ "user", "users", apply_user }, r);
}

void apply_people_and_schedules(struct kap_client *c, const char *dir, struct apply_run *r)
{
    apply_folder(c, dir, &(struct file_kind){ "person", "people", apply_person }, r);
    apply_folder(c, dir, &(struct file_kind){ "schedule", "schedules", apply_schedule }, r);
}
