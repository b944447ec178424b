/* The part of `kapacitor export` and `kapacitor convert` that replaces the secrets in definitions by references.
 * secrets.h declares secrets_export(), which does so for all of the server's definitions, and stores the new secrets.
 *
 * A "reference" is {"secret-file": PATH} or {"secret-env": NAME} in place of a string. The secrets themselves are
 * written to a "location": a folder with one file each, or a file of environment variables. They are recognized with a
 * "masked" copy of the definition, in which a fixed text replaces each of them.
 *
 * A definition whose existing file has references gets no secret in plain text, even with -plain-secrets, and `export`
 * overwrites no stored secret while a file refers to it. */
#include "definitions/secrets.h"

#include "alerts/handlers/handlers.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/system/files.h"
#include "base/text/text.h"
#include "config/definitions/references.h"
#include "definitions/apply.h"
#include "definitions/export_services.h"
#include "lang/tick/secrets.h"
#include "server/audit/hide.h"
#include "stream/nodes/nodes.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* The length at which the name of a secret is cut. */
enum { MAX_NAME_BYTES = 200 };

/* The state of exporting the secrets of all definitions. */
struct exporter {
    struct secret_locations locations;
    /* The path of SECRETS_FOLDER if that is the location, and otherwise NULL. It is created only if it is needed. */
    char *default_folder;
    /* The path of the folder of secrets as references spell it, ending with a slash. It is empty for environment
     * variables. */
    struct kap_buf prefix;
    /* Maps the name of each new secret to its value. A JSON null reserves a name that an existing file already refers
     * to. */
    json_t *secrets;
    /* The existing file of the current definition, or NULL if there is none or it has no references. */
    const struct definition *file;
    /* The service that is being converted, or NULL for any other definition. */
    const struct service *service;
    /* Maps each secret that `file` refers to, to its reference. */
    json_t *references;
};

/* A position in the walk over a definition. `value` is the server's value there. `masked` is the value at the same
 * position in the result of secrets_mask_values(), and `in_file` that in the existing file; both may be NULL. */
struct cursor {
    json_t *value, *masked, *in_file;
    /* The nearest JSON key, for messages, and the text from which the name of a new secret is made. */
    const char *key, *name;
};

/* Returns true if there is a location for new secrets. */
static bool has_location(const struct exporter *e)
{
    return e->locations.folder || e->locations.env_file;
}

/* --- References in existing files --- */

static void visit_references(struct exporter *e, json_t *v, void (*fn)(struct exporter *e, json_t *reference))
{
    if (kap_is_reference(v))
        fn(e, v);
    for (void *it = json_object_iter(v); it; it = json_object_iter_next(v, it))
        visit_references(e, json_object_iter_value(it), fn);
    for (size_t i = 0; i < json_array_size(v); i++)
        visit_references(e, json_array_get(v, i), fn);
}

/* Reserves the name of the file or variable that the reference points to, so that no new secret overwrites it. */
static void reserve_name(struct exporter *e, json_t *reference)
{
    const char *target = kap_json_text(json_object_iter_value(json_object_iter(reference))).p,
               *slash = strrchr(target, '/');
    json_object_set_new(e->secrets, slash ? slash + 1 : target, json_null());
}

/* Reads the secret of a reference, and records the pair in `e->references`. */
static void remember_reference(struct exporter *e, json_t *reference)
{
    json_t *secret = NULL;
    struct kap_error ignored; /* should_keep_reference() warns about an unreadable secret. */
    if (e->file && kap_reference_read(reference, e->file->path, &secret, &ignored) == KAP_OK)
        json_object_set(e->references, json_string_value(secret), reference);
    json_decref(secret);
}

/* Returns true if the existing file has a reference at this position that is to stay. That is so if its secret equals
 * the server's. It is replaced if another reference of the file has the server's secret, or if the secrets differ and
 * there is a location for the new one. A variable is not replaced by a file unless the user has asked for files. In the
 * remaining cases it stays with a warning. */
static bool should_keep_reference(const struct exporter *e, const struct cursor *at)
{
    json_t *secret = NULL;
    struct kap_error err;
    if (!e->file || !kap_is_reference(at->in_file))
        return false;
    const bool is_read = kap_reference_read(at->in_file, e->file->path, &secret, &err) == KAP_OK;
    const bool is_equal = json_equal(secret, at->value);
    json_decref(secret);
    if (is_equal)
        return true;
    const bool may_replace = e->default_folder ? json_object_get(at->in_file, KAP_REFERENCE_FILE) != NULL
                                               : has_location(e);
    if (json_object_get(e->references, json_string_value(at->value)) || (is_read && may_replace))
        return false;
    fprintf(stderr, "%s: warning: %s keeps its reference, but %s%s\n", e->file->path, at->key,
            is_read ? "the server has another secret" : "was not compared: ", is_read ? "" : err.msg);
    return true;
}

/* --- New references --- */

/* Returns true if the secret has white space or a byte order mark, which is lost unless it is read byte for byte. */
static bool needs_exact_file(const json_t *secret)
{
    KAP_AUTO_BUF struct kap_buf decoded = { 0 };
    struct kap_error ignored;
    kap_buf_add(&decoded, kap_json_text(secret));
    return kap_text_decode(&decoded, &ignored) != KAP_OK || strchr(kap_json_text(secret).p, '\r') ||
           !kap_str_eq(kap_str_trim(kap_buf_str(&decoded)), kap_json_text(secret));
}

/* Records the value as a new secret, under a unique name in upper case. Returns a new reference to it, or NULL if the
 * folder's path is not valid UTF-8. */
static json_t *add_secret(struct exporter *e, const struct cursor *at)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 }, unique = { 0 };
    for (const char *p = at->name; *p && name.n < MAX_NAME_BYTES; p++)
        kap_buf_addc(&name, (char)(isalnum((unsigned char)*p) ? toupper((unsigned char)*p) : '_'));
    const char *suffix = needs_exact_file(at->value) ? KAP_REFERENCE_EXACT_SUFFIX : "";
    kap_buf_addf(&unique, "%s%s", name.p, suffix);
    for (int i = 2; json_object_get(e->secrets, unique.p); i++) {
        kap_buf_reset(&unique);
        kap_buf_addf(&unique, "%s_%d%s", name.p, i, suffix);
    }
    json_object_set(e->secrets, unique.p, at->value);
    return json_pack("{s:s+}", e->locations.folder ? KAP_REFERENCE_FILE : KAP_REFERENCE_ENV, kap_buf_str(&e->prefix).p,
                     unique.p);
}

/* Returns what the existing file has in place of a secret that the server does not reveal. Without that, returns a new
 * reference, whose value the user is asked to provide. The caller owns the result. */
static json_t *refer_to_hidden_secret(struct exporter *e, const struct cursor *at)
{
    if (at->in_file)
        return json_incref(at->in_file);
    json_t *reference = add_secret(e, at);
    const char *folder = e->locations.folder;
    const char *target = kap_json_get_cstr(reference, folder ? KAP_REFERENCE_FILE : KAP_REFERENCE_ENV);
    fprintf(stderr, "%s: warning: the server does not reveal \"%s\"; before apply, put it into %s%s%s\n",
            e->service->path, at->key, folder ? folder : "the variable", folder ? "/" : " ",
            reference ? target + e->prefix.n : "");
    return reference;
}

/* Sets `*ret` to a new reference if the string is to be replaced by one. Existing references are reused where possible.
 * Fails if a new secret has no location, or has white space that a variable would lose. */
static enum kap_status replace_string(struct exporter *e, const struct cursor *at, json_t **ret, struct kap_error *err)
{
    const struct kap_str text = kap_json_text(at->value);
    const bool is_secret = kap_is_reference(at->in_file) || secrets_is_masked(at->masked) ||
                           secrets_is_private_url(at->value);
    if (!has_location(e) && json_equal(at->in_file, at->value))
        return KAP_OK;
    *ret = json_deep_copy(should_keep_reference(e, at) ? at->in_file : json_object_get(e->references, text.p));
    if (*ret || !is_secret)
        return KAP_OK;
    if (!has_location(e))
        return kap_fail(err, KAP_EINVAL,
                        "its file has references, but none for the secret in %s: leave out -plain-secrets", at->key);
    if (e->locations.env_file && needs_exact_file(at->value))
        return kap_fail(err, KAP_EINVAL, "%s has white space that a variable would lose", at->key);
    *ret = add_secret(e, at);
    return *ret ? KAP_OK : kap_fail(err, KAP_EINVAL, "the folder of secrets is not valid UTF-8");
}

static enum kap_status replace_secrets(struct exporter *e, const struct cursor *at, json_t **ret,
                                       struct kap_error *err);

/* Replaces the secrets in the field `key` of the object at `at`. Everything below a masked value is a secret, except a
 * "type". */
static enum kap_status replace_in_field(struct exporter *e, const struct cursor *at, const char *key,
                                        struct kap_error *err)
{
    const bool is_generic_key = strcmp(key, "options") == 0 || strcmp(key, "vars") == 0 || strcmp(key, "value") == 0;
    const bool inherits_mask = secrets_is_masked(at->masked) && strcmp(key, "type") != 0;
    KAP_AUTO_FREE char *name = kap_asprintf("%s_%s", at->name, key);
    const struct cursor child = { json_object_get(at->value, key),
                                  inherits_mask ? at->masked : json_object_get(at->masked, key),
                                  json_object_get(at->in_file, key), key, is_generic_key ? at->name : name };
    json_t *reference = NULL;
    KAP_TRY(replace_secrets(e, &child, &reference, err));
    if (reference)
        json_object_set_new(at->value, key, reference);
    return KAP_OK;
}

/* Replaces the secrets within the value at `at` in place. If the value is itself such a string, sets `*ret` to its
 * reference. */
static enum kap_status replace_secrets(struct exporter *e, const struct cursor *at, json_t **ret, struct kap_error *err)
{
    if (kap_is_reference(at->value))
        return KAP_OK;
    if (e->service && json_is_null(at->value))
        *ret = refer_to_hidden_secret(e, at);
    if (json_string_length(at->value) && (e->file || has_location(e)))
        return replace_string(e, at, ret, err);
    for (void *it = json_object_iter(at->value); it; it = json_object_iter_next(at->value, it))
        KAP_TRY(replace_in_field(e, at, json_object_iter_key(it), err));
    /* The file's list is ignored if its length differs, because the same index may then be another item. */
    const json_t *in_file = json_array_size(at->in_file) == json_array_size(at->value) ? at->in_file : NULL;
    for (size_t i = 0; i < json_array_size(at->value); i++) {
        const struct cursor item = { json_array_get(at->value, i),
                                     secrets_is_masked(at->masked) ? at->masked : json_array_get(at->masked, i),
                                     json_array_get(in_file, i), at->key, at->name };
        json_t *reference = NULL;
        KAP_TRY(replace_secrets(e, &item, &reference, err));
        if (reference)
            json_array_set_new(at->value, i, reference);
    }
    return KAP_OK;
}

/* A reference in what the server has stored was written by a user of the API. Exporting it would let that user choose
 * which file or variable `apply` or the server reads. */
static enum kap_status report_planted_reference(struct kap_error *err)
{
    return kap_fail(
        err, KAP_EINVAL,
        "it has a member " KAP_REFERENCE_FILE " or " KAP_REFERENCE_ENV
        ", or a function of such a name, which a file would turn into a reference: remove it on the server");
}

/* --- Scripts --- */

/* The secrets of a script in their order, which are first collected, and then replaced by their references. */
struct script_secrets {
    json_t *list;
    /* The number of references that have been written. */
    size_t nwritten;
};

/* Returns a new string with the literal's value if that is to become a reference, and otherwise NULL. The name of an
 * HTTP authentication scheme, as in 'Bearer ' + token, stays in the script. */
static json_t *read_secret_literal(struct kap_str literal, bool is_secret)
{
    static const char *const schemes[] = { "", "Basic ", "Bearer ", "Token " };
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    kap_tick_unquote_string(literal, &text);
    for (size_t i = 0; i < KAP_COUNT(schemes); i++)
        if (kap_str_is(kap_buf_str(&text), schemes[i]))
            return NULL;
    json_auto_t *value = json_stringn(text.p, text.n);
    return is_secret || secrets_is_private_url(value) ? json_incref(value) : NULL;
}

static void collect_literal(void *ctx, struct kap_str literal, bool is_secret, struct kap_buf *out)
{
    json_t *secret = read_secret_literal(literal, is_secret);
    if (secret)
        json_array_append_new(((struct script_secrets *)ctx)->list, secret);
}

static void write_literal(void *ctx, struct kap_str literal, bool is_secret, struct kap_buf *out)
{
    struct script_secrets *s = ctx;
    json_auto_t *secret = read_secret_literal(literal, is_secret);
    const json_t *reference = secret ? json_array_get(s->list, s->nwritten++) : NULL;
    if (kap_is_reference(reference))
        kap_reference_write_in_script(reference, kap_tick_has_triple_quotes(literal), out);
    else
        kap_buf_add(out, literal);
}

/* Replaces the secret strings in the script of the definition at `top`. `in_file` has the references of the existing
 * file's script. */
static enum kap_status replace_in_script(struct exporter *e, const struct cursor *top, json_t *in_file,
                                         struct kap_error *err)
{
    const struct kap_registry registry = { .nodes = kap_node_types, .handlers = kap_handler_types };
    const struct kap_str script = kap_json_get_str(top->value, "script");
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    json_auto_t *list = json_array(), *mask = json_string(KAP_AUDIT_HIDDEN);
    json_t *unused = NULL;
    struct script_secrets secrets = { list };
    struct kap_map *vars = kap_map_new();
    kap_tick_replace_strings(script, &registry, vars, collect_literal, &secrets, &text);
    const enum kap_status st = replace_secrets(e, &(struct cursor){ list, mask, in_file, "script", top->name }, &unused,
                                               err);
    kap_buf_reset(&text);
    kap_tick_replace_strings(script, &registry, vars, write_literal, &secrets, &text);
    kap_map_free(vars);
    if (secrets.nwritten)
        json_object_set_new(top->value, "script", json_stringn_nocheck(text.p, text.n));
    return st;
}

/* --- Definitions --- */

/* Returns a new array with the references in the script of an existing file, which may be NULL. */
static json_t *list_script_references(const struct definition *file)
{
    return kap_references_list_in_script(kap_json_get_str(file ? file->unresolved_body : NULL, "script"));
}

/* Replaces the secrets of one definition, and stores the version with references in its `unresolved_body`. */
static enum kap_status convert_definition(struct exporter *e, struct definition *d, struct kap_error *err)
{
    static const char *const parts[] = { "options", "vars", "contacts", "calendar" };
    if (secrets_has_references(d))
        return report_planted_reference(err);
    if (d->is_rule || (!e->file && !has_location(e)))
        return KAP_OK;
    KAP_AUTO_FREE char *name = kap_asprintf("%s %s", definition_names[d->kind].singular, d->id);
    json_auto_t *masked = secrets_mask_values(d), *in_script = list_script_references(e->file);
    const struct cursor top = { d->body, masked, e->file ? e->file->unresolved_body : NULL, "", name };
    json_object_clear(e->references);
    visit_references(e, top.in_file, remember_reference);
    visit_references(e, in_script, remember_reference);
    if (!kap_json_get_str(d->body, "template-id").n)
        KAP_TRY(replace_in_script(e, &top, in_script, err));
    for (size_t i = 0; i < KAP_COUNT(parts); i++)
        KAP_TRY(replace_in_field(e, &top, parts[i], err));
    return secrets_insert_placeholders(d, err);
}

/* Replaces the secrets in the options of a service. */
static enum kap_status convert_service(struct exporter *e, const struct service *s, struct kap_error *err)
{
    if (kap_has_references(s->options))
        return report_planted_reference(err);
    KAP_AUTO_FREE char *name = kap_asprintf("config %s", s->id);
    const struct definition file = { .path = s->path };
    const struct cursor top = { s->options, s->masked, s->in_file, "", name };
    enum kap_status st = KAP_OK;
    e->service = s;
    e->file = kap_has_references(s->in_file) ? &file : NULL;
    json_object_clear(e->references);
    visit_references(e, s->in_file, remember_reference);
    for (void *it = json_object_iter(s->options); it && st == KAP_OK; it = json_object_iter_next(s->options, it))
        st = replace_in_field(e, &top, json_object_iter_key(it), err);
    e->file = NULL;
    e->service = NULL;
    return st;
}

/* --- Writing the secrets --- */

/* Writes `text` to `f` and closes it. If `f` is NULL, reports the failure to open `path`. */
static enum kap_status write_text(FILE *f, const char *path, const char *text, struct kap_error *err)
{
    const bool is_written = f && fputs(text, f) >= 0;
    return f && fclose(f) == 0 && is_written ? KAP_OK
                                             : kap_fail(err, KAP_EIO, "cannot write %s: %s", path, strerror(errno));
}

static enum kap_status write_secret_file(const char *folder, const char *name, const char *value, struct kap_error *err)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", folder, name),
                       *line = kap_asprintf(
                           "%s%s", value,
                           kap_str_has_suffix(kap_str(name), KAP_STR(KAP_REFERENCE_EXACT_SUFFIX)) ? "" : "\n");
    return write_text(kap_create_private(path), path, line, err);
}

/* Appends the line NAME='value', quoted for a shell, to the file. A new file is readable only by its owner. */
static enum kap_status append_variable(const char *path, const char *name, const char *value, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf line = { 0 };
    const int fd = open(path, O_RDWR | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    char last;
    if (fd < 0)
        return write_text(NULL, path, "", err);
    if (lseek(fd, -1, SEEK_END) >= 0 && read(fd, &last, 1) == 1 && last != '\n')
        kap_buf_addc(&line, '\n');
    kap_buf_addf(&line, "%s='", name);
    for (const char *p = value; *p; p++) {
        kap_buf_adds(&line, *p == '\'' ? "'\\'" : "");
        kap_buf_addc(&line, *p);
    }
    kap_buf_adds(&line, "'\n");
    return write_text(fdopen(fd, "a"), path, line.p, err);
}

/* Creates the folder of secrets, with a .gitignore if it is new, and sets `prefix` to its path for references. A
 * relative folder stays relative, seen from a subfolder of `dir`, so that it can move together with the directory. */
static enum kap_status prepare_folder(const char *folder, const char *dir, struct kap_buf *prefix,
                                      struct kap_error *err)
{
    if (mkdir(folder, 0700) == 0)
        KAP_TRY(write_secret_file(folder, ".gitignore", "*", err));
    KAP_AUTO_FREE char *real_dir = realpath(dir, NULL), *real_folder = realpath(folder, NULL);
    if (!real_dir || !real_folder)
        return kap_fail(err, KAP_EIO, "cannot make %s: %s", folder, strerror(errno));
    if (folder[0] == '/') {
        kap_buf_addf(prefix, "%s%s", folder, folder[strlen(folder) - 1] == '/' ? "" : "/");
        return KAP_OK;
    }
    KAP_AUTO_FREE char *from = kap_asprintf("%s/", real_dir), *to = kap_asprintf("%s/", real_folder);
    size_t common = 0;
    for (size_t i = 0; from[i] && from[i] == to[i]; i++)
        common = from[i] == '/' ? i + 1 : common;
    for (const char *p = from + common; *p; p++)
        kap_buf_adds(prefix, *p == '/' ? "../" : "");
    kap_buf_addf(prefix, "../%s", to + common);
    return KAP_OK;
}

/* Creates the default folder, and makes Git ignore it unless it has a .gitignore of the user's. */
static enum kap_status make_default_folder(const char *folder, struct kap_error *err)
{
    KAP_AUTO_FREE char *path = kap_asprintf("%s/.gitignore", folder);
    KAP_TRY(kap_make_folder(folder, 0700, err));
    return access(path, F_OK) == 0 ? KAP_OK : write_secret_file(folder, ".gitignore", "*", err);
}

/* Writes the new secrets to their location. */
static enum kap_status write_secrets(const struct exporter *e, struct kap_error *err)
{
    const char *name;
    const json_t *secret;
    if (e->default_folder && json_object_size(e->secrets))
        KAP_TRY(make_default_folder(e->default_folder, err));
    json_object_foreach(e->secrets, name, secret)
    {
        if (json_is_string(secret) && e->locations.folder)
            KAP_TRY(write_secret_file(e->locations.folder, name, json_string_value(secret), err));
        else if (json_is_string(secret) && e->locations.env_file)
            KAP_TRY(append_variable(e->locations.env_file, name, json_string_value(secret), err));
    }
    return KAP_OK;
}

/* Returns an exporter for the directory `dir`, which the caller releases with release_exporter(). */
static struct exporter make_exporter(const char *dir, struct secret_locations locations)
{
    struct exporter e = { .locations = locations, .secrets = json_object(), .references = json_object() };
    if (!has_location(&e) && !locations.is_plain) {
        e.locations.folder = e.default_folder = kap_asprintf("%s/" SECRETS_FOLDER, dir);
        kap_buf_adds(&e.prefix, "../" SECRETS_FOLDER "/");
    }
    return e;
}

static void release_exporter(struct exporter *e)
{
    kap_free(e->default_folder);
    kap_buf_done(&e->prefix);
    json_decref(e->secrets);
    json_decref(e->references);
}

/* Replaces the secrets in all definitions, and then writes the new secrets to their location. */
static enum kap_status export_all(struct exporter *e, const struct definitions *present, struct definitions *all,
                                  const struct services *services, struct kap_error *err)
{
    for (size_t i = 0; i < present->n; i++) {
        json_auto_t *in_script = list_script_references(&present->v[i]);
        visit_references(e, present->v[i].unresolved_body, reserve_name);
        visit_references(e, in_script, reserve_name);
    }
    for (size_t i = 0; i < services->n; i++)
        visit_references(e, services->v[i].in_file, reserve_name);
    for (size_t i = 0; i < all->n; i++) {
        struct definition *d = &all->v[i];
        const struct definition *file = definitions_find(present, d->kind, d->id);
        e->file = file && file->unresolved_body ? file : NULL;
        if (convert_definition(e, d, err) != KAP_OK)
            return kap_wrap(err, "%s %s", definition_names[d->kind].singular, d->id);
    }
    for (size_t i = 0; i < services->n; i++)
        if (convert_service(e, &services->v[i], err) != KAP_OK)
            return kap_wrap(err, "service %s", services->v[i].id);
    return write_secrets(e, err);
}

enum kap_status secrets_export(const char *dir, struct secret_locations locations, const struct definitions *present,
                               struct definitions *all, const struct services *services, struct kap_error *err)
{
    struct exporter e = make_exporter(dir, locations);
    enum kap_status st = locations.folder ? prepare_folder(locations.folder, dir, &e.prefix, err) : KAP_OK;
    if (st == KAP_OK)
        st = export_all(&e, present, all, services, err);
    release_exporter(&e);
    return st;
}

/* --- The files of `convert` --- */

/* Sets `*ret` to a new masked copy of the options in the file config/SECTION.yaml or config/SECTION@ELEMENT.yaml.
 * `id` is that name without the folder and the extension. */
static enum kap_status mask_section(const char *id, const json_t *options, json_t **ret, struct kap_error *err)
{
    struct kap_config *config = NULL;
    const struct kap_section *section;
    const enum kap_status st = apply_find_section(id, &config, &section, err);
    json_auto_t *override = json_pack("{s:o}", "options", json_deep_copy(options));
    if (st == KAP_OK)
        kap_audit_hide_secrets(config, KAP_DEFINITION_CONFIG, kap_str(section->name), (json_t *[]){ override, NULL });
    kap_config_free(config);
    *ret = json_incref(json_object_get(override, "options"));
    return st;
}

/* Replaces the secrets in the content of one file, whose path is FOLDER/ID.yaml. */
static enum kap_status convert_file(struct exporter *e, const char *path, json_t *content, struct kap_error *err)
{
    KAP_AUTO_FREE char *name = kap_strndup(path, strlen(path) - strlen(".yaml"));
    json_auto_t *masked = NULL;
    json_t *options = content, *unused = NULL;
    if (kap_str_has_prefix(kap_str(path), KAP_STR("config/"))) {
        KAP_TRY(mask_section(name + strlen("config/"), content, &masked, err));
    } else {
        json_auto_t *handler = secrets_mask_values(&(struct definition){ DEFINITION_HANDLER, .body = content });
        masked = json_incref(json_object_get(handler, "options"));
        options = json_object_get(content, "options");
    }
    return replace_secrets(e, &(struct cursor){ options, masked, NULL, "", name }, &unused, err);
}

enum kap_status secrets_move_out(const char *dir, json_t *files, struct kap_error *err)
{
    struct exporter e = make_exporter(dir, (struct secret_locations){ 0 });
    enum kap_status st = KAP_OK;
    for (void *it = json_object_iter(files); it && st == KAP_OK; it = json_object_iter_next(files, it))
        st = convert_file(&e, json_object_iter_key(it), json_object_iter_value(it), err);
    if (st == KAP_OK)
        st = write_secrets(&e, err);
    release_exporter(&e);
    return st;
}
