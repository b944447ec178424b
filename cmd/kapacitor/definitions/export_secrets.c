/* The part of `kapacitor export` that replaces the secrets in definitions by references. secrets.h declares
 * secrets_export(), which does so for all of the server's definitions, and stores the new secrets.
 *
 * A "reference" is {"secret-file": PATH} or {"secret-env": NAME} in place of a string. The secrets themselves are
 * written to a "location": a folder with one file each, or a file of environment variables. They are recognized with a
 * "masked" copy of the definition, in which a fixed text replaces each of them.
 *
 * A definition whose existing file has references gets no secret in plain text, except inside a script, and no stored
 * secret is overwritten while a file refers to it. */
#include "definitions/secrets.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/system/files.h"
#include "config/definitions/references.h"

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

/* Returns true if the user has given a location for new secrets. */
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
    if (kap_reference_read(reference, e->file->path, &secret, &ignored) == KAP_OK)
        json_object_set(e->references, json_string_value(secret), reference);
    json_decref(secret);
}

/* Returns true if the existing file has a reference at this position that is to stay. That is so if its secret equals
 * the server's. It is replaced if another reference of the file has the server's secret, or if the secrets differ and
 * there is a location for the new one. In the remaining cases it stays with a warning. */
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
    if (json_object_get(e->references, json_string_value(at->value)) || (is_read && has_location(e)))
        return false;
    fprintf(stderr, "%s: warning: %s keeps its reference, but %s%s\n", e->file->path, at->key,
            is_read ? "the server has another secret" : "was not compared: ", is_read ? "" : err.msg);
    return true;
}

/* --- New references --- */

/* Records the value as a new secret, under a unique name in upper case. Returns a new reference to it, or NULL if the
 * folder's path is not valid UTF-8. */
static json_t *add_secret(struct exporter *e, const struct cursor *at)
{
    KAP_AUTO_BUF struct kap_buf name = { 0 }, unique = { 0 };
    for (const char *p = at->name; *p && name.n < MAX_NAME_BYTES; p++)
        kap_buf_addc(&name, (char)(isalnum((unsigned char)*p) ? toupper((unsigned char)*p) : '_'));
    kap_buf_add(&unique, kap_buf_str(&name));
    for (int i = 2; json_object_get(e->secrets, unique.p); i++) {
        kap_buf_reset(&unique);
        kap_buf_addf(&unique, "%s_%d", name.p, i);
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
 * Fails if a new secret has no location, or has white space that a reference would lose. */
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
                        "its file has references, but none for the secret in %s: use -secret-files or -secret-env",
                        at->key);
    if (kap_str_trim(text).n != text.n || strcspn(text.p, "\r") != text.n)
        return kap_fail(err, KAP_EINVAL, "%s has white space that a reference would lose", at->key);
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
    return kap_fail(err, KAP_EINVAL,
                    "it has a member " KAP_REFERENCE_FILE " or " KAP_REFERENCE_ENV
                    ", which a file would turn into a reference: remove it on the server");
}

/* Replaces the secrets of one definition, and stores the version with references in its `unresolved_body`. A secret
 * inside a script cannot be replaced, and causes a warning. */
static enum kap_status convert_definition(struct exporter *e, struct definition *d, struct kap_error *err)
{
    static const char *const parts[] = { "options", "vars", "contacts", "calendar" };
    if (kap_has_references(secrets_find_part(d)))
        return report_planted_reference(err);
    if (!e->file && !has_location(e))
        return KAP_OK;
    KAP_AUTO_FREE char *name = kap_asprintf("%s %s", definition_names[d->kind].singular, d->id);
    const struct cursor top = { d->body, secrets_mask_values(d), e->file ? e->file->unresolved_body : NULL, "", name };
    json_object_clear(e->references);
    if (e->file)
        visit_references(e, top.in_file, remember_reference);
    if (!kap_json_get_str(d->body, "template-id").n &&
        !kap_str_eq(kap_json_get_str(d->body, "script"), kap_json_get_str(top.masked, "script")))
        fprintf(stderr,
                "warning: the script of %s is written with a secret: move that to a topic handler, or to the vars of a "
                "task\n",
                name);
    enum kap_status st = KAP_OK;
    for (size_t i = 0; i < KAP_COUNT(parts) && st == KAP_OK; i++)
        st = replace_in_field(e, &top, parts[i], err);
    json_decref(top.masked);
    return st == KAP_OK ? secrets_insert_placeholders(d, err) : st;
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
    KAP_AUTO_FREE char *path = kap_asprintf("%s/%s", folder, name), *line = kap_asprintf("%s\n", value);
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

/* Replaces the secrets in all definitions, and then writes the new secrets to their location. */
static enum kap_status export_all(struct exporter *e, const struct definitions *present, struct definitions *all,
                                  const struct services *services, struct kap_error *err)
{
    const char *name;
    const json_t *secret;
    for (size_t i = 0; i < present->n; i++)
        visit_references(e, present->v[i].unresolved_body, reserve_name);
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
    json_object_foreach(e->secrets, name, secret)
    {
        if (json_is_string(secret) && e->locations.folder)
            KAP_TRY(write_secret_file(e->locations.folder, name, json_string_value(secret), err));
        else if (json_is_string(secret) && e->locations.env_file)
            KAP_TRY(append_variable(e->locations.env_file, name, json_string_value(secret), err));
    }
    return KAP_OK;
}

enum kap_status secrets_export(const char *dir, struct secret_locations locations, const struct definitions *present,
                               struct definitions *all, const struct services *services, struct kap_error *err)
{
    struct exporter e = { .locations = locations, .secrets = json_object(), .references = json_object() };
    enum kap_status st = locations.folder ? prepare_folder(locations.folder, dir, &e.prefix, err) : KAP_OK;
    if (st == KAP_OK)
        st = export_all(&e, present, all, services, err);
    kap_buf_done(&e.prefix);
    json_decref(e.secrets);
    json_decref(e.references);
    return st;
}
