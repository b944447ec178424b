/* Implements config/definitions/references.h. It finds references such as {"secret-file": PATH} in a JSON tree, and
 * replaces them by the content of the file or environment variable. */
#include "config/definitions/references.h"

#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/text/text.h"

#include <stdlib.h>
#include <strings.h>

enum { MAX_SECRET_BYTES = 64 << 10 };

static const char *get_first_key(const json_t *object)
{
    return json_object_iter_key(json_object_iter((json_t *)(uintptr_t)object));
}

/* Returns the path or variable name of a reference, or an empty string if its value is not a string. */
static struct kap_str get_target(const json_t *reference)
{
    return kap_str_trim(kap_json_get_str(reference, get_first_key(reference)));
}

bool kap_is_reference(const json_t *v)
{
    return json_object_size(v) == 1 && (strcasecmp(get_first_key(v), KAP_REFERENCE_FILE) == 0 ||
                                        strcasecmp(get_first_key(v), KAP_REFERENCE_ENV) == 0);
}

bool kap_has_references(const json_t *tree)
{
    json_t *object = (json_t *)(uintptr_t)tree;
    bool found = kap_is_reference(tree);
    for (void *it = json_object_iter(object); it && !found; it = json_object_iter_next(object, it))
        found = kap_has_references(json_object_iter_value(it));
    for (size_t i = 0; i < json_array_size(tree) && !found; i++)
        found = kap_has_references(json_array_get(tree, i));
    return found;
}

static enum kap_status read_variable(const char *name, struct kap_buf *out, struct kap_error *err)
{
    const char *value = getenv(name);
    if (!value)
        return kap_fail(err, KAP_EINVAL, "the variable %s is not set%s", name,
                        name[0] == '$' ? ": write its name without $" : "");
    kap_buf_adds(out, value);
    return KAP_OK;
}

/* Reads a secret's file as UTF-8. A relative `name` is resolved from the directory of the file `definition_path`. */
static enum kap_status read_file(const char *name, const char *definition_path, struct kap_buf *out,
                                 struct kap_error *err)
{
    const char *slash = strrchr(definition_path, '/');
    KAP_AUTO_FREE char *path = kap_asprintf("%.*s%s", slash && name[0] != '/' ? (int)(slash + 1 - definition_path) : 0,
                                            definition_path, name);
    KAP_TRY(kap_data_read_file(path, MAX_SECRET_BYTES, out, err));
    struct kap_error ignored; /* The decoder's message is discarded, because it would show a character of the secret. */
    return kap_text_decode(out, &ignored) == KAP_OK ? KAP_OK : kap_fail(err, KAP_EINVAL, "%s is no Unicode text", path);
}

enum kap_status kap_reference_read(const json_t *reference, const char *path, json_t **ret, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    const struct kap_str target = get_target(reference);
    KAP_AUTO_FREE char *name = kap_strndup(target.p, target.n);
    const bool is_file = strcasecmp(get_first_key(reference), KAP_REFERENCE_FILE) == 0;
    KAP_TRY(is_file ? read_file(name, path, &text, err) : read_variable(name, &text, err));
    const struct kap_str secret = kap_str_trim(kap_buf_str(&text));
    *ret = secret.n ? json_stringn(secret.p, secret.n) : NULL;
    return *ret ? KAP_OK
                : kap_fail(err, KAP_EINVAL, "the %s %s is %s", is_file ? "file" : "variable", name,
                           secret.n ? "not valid UTF-8" : "empty");
}

/* Returns a string that stands in for an unread secret, made from a hash of its target. For a key that takes a URL it
 * is a URL, so that the definition passes validation. */
static json_t *make_placeholder(const char *key, const json_t *reference)
{
    const bool is_url = strcasestr(key, "url") || strcasecmp(key, "calendar") == 0;
    return json_sprintf("%s%s-%llx", is_url ? "https://secret.invalid/" : "", get_first_key(reference),
                        (unsigned long long)kap_str_hash(get_target(reference)));
}

static bool is_misspelled_reference(const json_t *v)
{
    static const char *const keys[] = { "secret_env", "secret_file", "secretEnv", "secretFile" };
    for (size_t i = 0; i < KAP_COUNT(keys) && json_object_size(v) == 1; i++)
        if (json_is_string(json_object_get(v, keys[i])))
            return true;
    return false;
}

/* If `v` is a reference, sets *ret to its replacement. Otherwise replaces the references within `v`, and leaves *ret
 * unchanged. `key` is the name of the member that contains `v`. */
static enum kap_status resolve_value(json_t *v, const char *key, const char *path, json_t **ret, struct kap_error *err)
{
    if (is_misspelled_reference(v))
        return kap_fail(err, KAP_EINVAL,
                        "%s: a reference has the key " KAP_REFERENCE_ENV " or " KAP_REFERENCE_FILE ", not %s", key,
                        get_first_key(v));
    if (kap_is_reference(v)) {
        if (get_target(v).n == 0)
            return kap_fail(err, KAP_EINVAL, "%s: %s must be a string, and not empty", key, get_first_key(v));
        if (path)
            return kap_reference_read(v, path, ret, err) == KAP_OK ? KAP_OK : kap_wrap(err, "%s", key);
        *ret = make_placeholder(key, v);
        return KAP_OK;
    }
    for (size_t i = 0; i < json_array_size(v); i++) {
        json_t *secret = NULL;
        KAP_TRY(resolve_value(json_array_get(v, i), key, path, &secret, err));
        if (secret)
            json_array_set_new(v, i, secret);
    }
    return kap_references_resolve(v, path, err);
}

enum kap_status kap_references_resolve(json_t *tree, const char *path, struct kap_error *err)
{
    for (void *it = json_object_iter(tree); it; it = json_object_iter_next(tree, it)) {
        json_t *secret = NULL;
        KAP_TRY(resolve_value(json_object_iter_value(it), json_object_iter_key(it), path, &secret, err));
        if (secret)
            json_object_iter_set_new(tree, it, secret);
    }
    return KAP_OK;
}
