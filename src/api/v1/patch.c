/* Applies a JSON Patch (RFC 6902; see patch.h). Each operation names its target with a JSON Pointer such as
 * "/options/to/0", whose *steps* are object keys or array indexes. The error texts follow those of Kapacitor 1.5.7. */
#include "api/v1/patch.h"

#include "base/memory/mem.h"
#include "base/text/str.h"

#define MAX_OPERATIONS 1000

/* The target of a JSON Pointer: a container, and a key or index in it. The target itself need not exist. */
struct location {
    json_t *parent; /* The object or array, borrowed. NULL if the pointer is empty, which means the whole document. */
    char *step;     /* The last step of the pointer, owned. NULL if the pointer is empty. */
};

/* Returns the step at `*p` without its escapes ("a~1b" becomes "a/b"), and advances `*p` past it. The caller frees the
 * result. */
static char *read_step(const char **p)
{
    const size_t n = strcspn(*p, "/");
    char *step = kap_alloc(n + 1), *to = step;
    for (const char *from = *p, *end = *p + n; from < end; from++) {
        if (*from == '~' && from + 1 < end && (from[1] == '0' || from[1] == '1'))
            *to++ = *++from == '0' ? '~' : '/';
        else
            *to++ = *from;
    }
    *to = '\0';
    *p += n;
    return step;
}

/* Parses a step as an index into `array`. With `may_add`, the position after the last element is valid too, and "-"
 * stands for it. Returns false if the step is no index or is out of range. */
static bool parse_index(const json_t *array, const char *step, bool may_add, size_t *ret)
{
    const size_t n = json_array_size(array);
    int64_t i;
    if (may_add && strcmp(step, "-") == 0)
        i = (int64_t)n;
    else if ((step[0] == '0' && step[1] != '\0') || !kap_str_to_i64(kap_str(step), &i) || i < 0)
        return false;
    *ret = (size_t)i;
    return (size_t)i < n + may_add;
}

/* Returns the value that `step` selects in an object or array, borrowed, or NULL if there is none. */
static json_t *get_child(json_t *v, const char *step)
{
    size_t i;
    if (json_is_object(v))
        return json_object_get(v, step);
    return json_is_array(v) && parse_index(v, step, false, &i) ? json_array_get(v, i) : NULL;
}

static enum kap_status fail_missing_path(const char *pointer, struct kap_error *err)
{
    return kap_fail(err, KAP_ENOTFOUND, "doc is missing path: %s", pointer);
}

/* Follows all steps of `pointer` but the last. The caller frees the `step` of the result. Returns KAP_ENOTFOUND if a
 * container on the way does not exist. */
static enum kap_status resolve_pointer(json_t *doc, const char *pointer, struct location *ret, struct kap_error *err)
{
    *ret = (struct location){ 0 };
    if (*pointer == '\0')
        return KAP_OK;
    if (*pointer != '/')
        return kap_fail(err, KAP_EINVAL, "path \"%s\" must start with '/'", pointer);
    const char *p = pointer + 1;
    json_t *v = doc;
    char *step = read_step(&p);
    while (*p == '/') {
        v = get_child(v, step);
        kap_free(step);
        if (v == NULL)
            return fail_missing_path(pointer, err);
        p++;
        step = read_step(&p);
    }
    *ret = (struct location){ v, step };
    return KAP_OK;
}

/* The operation "add": sets a key of an object, inserts into an array, or replaces the whole document. Takes over the
 * reference to `value`. */
static enum kap_status add_value(json_t **doc, const char *pointer, json_t *value, struct kap_error *err)
{
    struct location at;
    const enum kap_status st = resolve_pointer(*doc, pointer, &at, err);
    size_t i;
    bool is_added = false;
    if (st == KAP_OK && at.step == NULL) {
        json_decref(*doc);
        *doc = value;
        return KAP_OK;
    }
    if (st == KAP_OK && json_is_object(at.parent))
        is_added = json_object_set(at.parent, at.step, value) == 0;
    else if (st == KAP_OK && json_is_array(at.parent) && parse_index(at.parent, at.step, true, &i))
        is_added = json_array_insert(at.parent, i, value) == 0;
    json_decref(value);
    kap_free(at.step);
    return st != KAP_OK || is_added ? st : kap_fail(err, KAP_EINVAL, "nothing can be added at path \"%s\"", pointer);
}

/* The operation "remove". Passes the removed value to the caller in `ret`, or releases it if `ret` is NULL. */
static enum kap_status remove_value(json_t *doc, const char *pointer, json_t **ret, struct kap_error *err)
{
    struct location at;
    KAP_TRY(resolve_pointer(doc, pointer, &at, err));
    size_t i;
    json_t *v = at.step ? json_incref(get_child(at.parent, at.step)) : NULL;
    const enum kap_status st = v ? KAP_OK
                                 : kap_fail(err, KAP_EINVAL, "Unable to remove nonexistent key: %s",
                                            at.step ? at.step : "");
    if (v && json_is_object(at.parent))
        json_object_del(at.parent, at.step);
    else if (v && parse_index(at.parent, at.step, false, &i))
        json_array_remove(at.parent, i);
    kap_free(at.step);
    if (ret)
        *ret = v;
    else
        json_decref(v);
    return st;
}

/* The operation "replace". As in Kapacitor 1.5.7, a key that does not exist is added, so that a client need not know
 * whether an option is set. */
static enum kap_status replace_value(json_t **doc, const char *pointer, const json_t *value, struct kap_error *err)
{
    struct location at;
    KAP_TRY(resolve_pointer(*doc, pointer, &at, err));
    const bool in_list = at.step && json_is_array(at.parent);
    kap_free(at.step);
    if (in_list)
        KAP_TRY(remove_value(*doc, pointer, NULL, err));
    return add_value(doc, pointer, json_deep_copy(value), err);
}

/* The operation "test": fails unless the value at `pointer` equals `value`. */
static enum kap_status test_value(json_t *doc, const char *pointer, const json_t *value, struct kap_error *err)
{
    struct location at;
    KAP_TRY(resolve_pointer(doc, pointer, &at, err));
    const json_t *actual = at.step ? get_child(at.parent, at.step) : doc;
    kap_free(at.step);
    return actual && json_equal(actual, value) ? KAP_OK : kap_fail(err, KAP_EINVAL, "Testing value %s failed", pointer);
}

static const char *get_string(const json_t *op, const char *key)
{
    return json_string_value(json_object_get(op, key));
}

static enum kap_status apply_operation(json_t **doc, const json_t *op, struct kap_error *err)
{
    const char *kind = get_string(op, "op"), *path = get_string(op, "path"), *from = get_string(op, "from");
    json_t *value = json_object_get(op, "value");
    if (kind == NULL)
        return kap_fail(err, KAP_EINVAL, "Unexpected kind: unknown");
    if (path == NULL)
        return kap_fail(err, KAP_EINVAL, "\"%s\" must have a \"path\"", kind);
    const bool needs_value = strcmp(kind, "add") == 0 || strcmp(kind, "replace") == 0 || strcmp(kind, "test") == 0;
    const bool moves = strcmp(kind, "move") == 0;
    if (needs_value && value == NULL)
        return kap_fail(err, KAP_EINVAL, "\"%s\" must have a \"value\"", kind);
    if (moves && from == NULL)
        return kap_fail(err, KAP_EINVAL, "\"%s\" must have a \"from\"", kind);
    if (strcmp(kind, "remove") == 0)
        return remove_value(*doc, path, NULL, err);
    if (strcmp(kind, "add") == 0)
        return add_value(doc, path, json_deep_copy(value), err);
    if (strcmp(kind, "test") == 0)
        return test_value(*doc, path, value, err);
    if (strcmp(kind, "replace") == 0)
        return replace_value(doc, path, value, err);
    if (!moves)
        return kap_fail(err, KAP_EINVAL, "Unexpected kind: %s", kind);
    KAP_TRY(remove_value(*doc, from, &value, err));
    return add_value(doc, path, value, err);
}

enum kap_status kap_json_patch(const json_t *doc, const json_t *patch, json_t **ret, struct kap_error *err)
{
    if (!json_is_array(patch) || json_array_size(patch) > MAX_OPERATIONS)
        return kap_fail(err, KAP_EINVAL, "a patch is a list of at most %d operations", MAX_OPERATIONS);
    json_t *copy = json_deep_copy(doc);
    for (size_t i = 0; i < json_array_size(patch); i++) {
        const json_t *op = json_array_get(patch, i);
        const enum kap_status st = apply_operation(&copy, op, err);
        if (st != KAP_OK) {
            json_decref(copy);
            if (st == KAP_ENOTFOUND)
                kap_wrap(err, "jsonpatch %s operation does not apply", get_string(op, "op"));
            return KAP_EINVAL;
        }
    }
    *ret = copy;
    return KAP_OK;
}
