/* The part of `export` that replaces secrets by references. A file that has references never gets a secret in plain text,
 * and no stored secret is overwritten while a file refers to it. */
#include "secrets.h"

#include "base/files.h"
#include "base/json_member.h"
#include "base/mem.h"
#include "config/definitions/references.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { MAX_NAME_BYTES = 200 };

struct exporter {
    struct secret_locations locations;
    struct kap_buf prefix;         /* the folder of secrets, as definition files name it */
    json_t *secrets;               /* the new ones by name; null: a file refers to this name already */
    const struct definition *file; /* the present file of the current definition; NULL: it has no references */
    json_t *references;            /* the references of that file, by their secrets */
};

/* A value of a definition, and what is at the same place in its marks and in its present file. */
struct cursor {
    json_t *value, *masked, *in_file;
    const char *key, *name;
};

static bool has_location(const struct exporter *e)
{
    return e->locations.folder || e->locations.env_file;
}

/* --- present references --- */

static void visit_references(struct exporter *e, json_t *v, void (*fn)(struct exporter *e, json_t *reference))
{
    if (kap_is_reference(v))
        fn(e, v);
    for (void *it = json_object_iter(v); it; it = json_object_iter_next(v, it))
        visit_references(e, json_object_iter_value(it), fn);
    for (size_t i = 0; i < json_array_size(v); i++)
        visit_references(e, json_array_get(v, i), fn);
}

static void reserve_name(struct exporter *e, json_t *reference)
{
    const char *target = kap_json_text(json_object_iter_value(json_object_iter(reference))).p,
               *slash = strrchr(target, '/');
    json_object_set_new(e->secrets, slash ? slash + 1 : target, json_null());
}

static void remember_reference(struct exporter *e, json_t *reference)
{
    json_t *secret = NULL;
    struct kap_error ignored; /* should_keep_reference() reports it. */
    if (kap_reference_read(reference, e->file->path, &secret, &ignored) == KAP_OK)
        json_object_set(e->references, json_string_value(secret), reference);
    json_decref(secret);
}

/* Whether the reference at this place stays. It cannot if its secret differs, and the new one has a place. */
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

/* --- new references --- */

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

/* Sets *ret if the string is to be replaced. */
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

static enum kap_status replace_secrets(struct exporter *e, const struct cursor *at, json_t **ret, struct kap_error *err)
{
    if (json_string_length(at->value))
        return replace_string(e, at, ret, err);
    for (void *it = json_object_iter(at->value); it; it = json_object_iter_next(at->value, it))
        KAP_TRY(replace_in_field(e, at, json_object_iter_key(it), err));
    /* In a list of another length, the same index may be another item. */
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

static enum kap_status convert_definition(struct exporter *e, struct definition *d, struct kap_error *err)
{
    static const char *const parts[] = { "options", "vars", "contacts", "calendar" };
    /* A user of the API has written it, and would choose what `apply` or the server reads. */
    if (kap_has_references(secrets_find_part(d)))
        return kap_fail(err, KAP_EINVAL,
                        "it has a member " KAP_REFERENCE_FILE " or " KAP_REFERENCE_ENV
                        ", which a file would turn into a reference: remove it on the server");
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

/* --- the places of secrets --- */

/* Closes `f`, which may be NULL. */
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

/* A relative folder stays relative, so that it can move with the directory. */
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

static enum kap_status export_all(struct exporter *e, const struct definitions *present, struct definitions *all,
                                  struct kap_error *err)
{
    const char *name;
    const json_t *secret;
    for (size_t i = 0; i < present->n; i++)
        visit_references(e, present->v[i].unresolved_body, reserve_name);
    for (size_t i = 0; i < all->n; i++) {
        struct definition *d = &all->v[i];
        const struct definition *file = definitions_find(present, d->kind, d->id);
        e->file = file && file->unresolved_body ? file : NULL;
        if (convert_definition(e, d, err) != KAP_OK)
            return kap_wrap(err, "%s %s", definition_names[d->kind].singular, d->id);
    }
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
                               struct definitions *all, struct kap_error *err)
{
    struct exporter e = { .locations = locations, .secrets = json_object(), .references = json_object() };
    enum kap_status st = locations.folder ? prepare_folder(locations.folder, dir, &e.prefix, err) : KAP_OK;
    if (st == KAP_OK)
        st = export_all(&e, present, all, err);
    kap_buf_done(&e.prefix);
    json_decref(e.secrets);
    json_decref(e.references);
    return st;
}
