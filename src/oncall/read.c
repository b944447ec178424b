/* Implements the helpers that parse the JSON and YAML definitions of people, on-call schedules and overrides
 * (read.h). */
#include "oncall/read.h"

#include "base/encoding/json.h"
#include "base/encoding/yaml.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "base/time/time_input.h"
#include "config/definitions/definitions.h"
#include "config/definitions/files.h"

#include <strings.h>

struct kap_str kap_on_call_get_text(const json_t *v)
{
    return kap_strn(json_is_string(v) ? json_string_value(v) : "", json_string_length(v));
}

/* Rewrites the known keys of one object in their standard spelling, whatever their letter case. */
static void normalize_object_keys(json_t *object)
{
    static const char *const keys[] = { "id",   "person",   "contacts",   "kind",   "options", "schedule",
                                        "zone", "calendar", "rotations",  "people", "change",  "every",
                                        "from", "hours",    "steps",      "notify", "after",   "to",
                                        "by",   "names",    "user-agent", "repeat", "away",    "announce" };
    if (json_is_object(object))
        kap_json_name_members(object, keys, KAP_COUNT(keys));
}

void kap_on_call_normalize_keys(json_t *definition)
{
    static const char *const lists[] = { "contacts", "rotations", "steps" };
    normalize_object_keys(definition);
    for (size_t i = 0; i < KAP_COUNT(lists); i++) {
        const json_t *list = json_object_get(definition, lists[i]);
        for (size_t k = 0; k < json_array_size(list); k++) {
            normalize_object_keys(json_array_get(list, k));
            normalize_object_keys(json_object_get(json_array_get(list, k), "notify"));
        }
    }
}

enum kap_status kap_on_call_check_keys(const json_t *json, const char *const *known, struct kap_error *err)
{
    const char *key;
    json_t *value;
    if (!json_is_object(json))
        return kap_fail(err, KAP_EINVAL, "must be an object");
    json_object_foreach((json_t *)(uintptr_t)json, key, value)
    {
        size_t i = 0;
        while (known[i] && strcmp(known[i], key) != 0)
            i++;
        if (!known[i])
            return kap_fail(err, KAP_EINVAL, "unknown member \"%s\"", key);
    }
    return KAP_OK;
}

enum kap_status kap_on_call_read_text(const json_t *json, const char *key, struct kap_arena *arena, struct kap_str *ret,
                                      struct kap_error *err)
{
    const json_t *v = json_object_get(json, key);
    const struct kap_str text = kap_on_call_get_text(v);
    if (v && !json_is_null(v) && !json_is_string(v))
        return kap_fail(err, KAP_EINVAL, "\"%s\" must be one text", key);
    if (memchr(text.p, '\0', text.n))
        return kap_fail(err, KAP_EINVAL, "\"%s\" contains a null character", key);
    *ret = kap_arena_str(arena, text);
    return KAP_OK;
}

enum kap_status kap_on_call_read_id(const json_t *v, struct kap_arena *arena, struct kap_str *ret,
                                    struct kap_error *err)
{
    const struct kap_str id = kap_on_call_get_text(v);
    if (!kap_id_valid(id))
        return kap_fail(err, KAP_EINVAL, "\"%.*s\" must be one or more of letters, digits, '-', '.' and '_'",
                        KAP_STR_ARG(id));
    *ret = kap_arena_str(arena, id);
    return KAP_OK;
}

enum kap_status kap_on_call_read_after(const json_t *v, int64_t *ret_ns, struct kap_error *err)
{
    *ret_ns = 0;
    if (v && (kap_parse_typed_duration(kap_on_call_get_text(v), ret_ns, err) != KAP_OK || *ret_ns < 0))
        return KAP_FAIL_AT_KEY(err, "after", "\"after\" must be a duration like \"5m\"");
    return KAP_OK;
}

/* Returns whether the YAML parser must read the value of this key as a string even if it looks like a number. A person
 * may have the ID 007. */
static bool is_string_key(const char *key)
{
    static const char *const texts[] = { "id",    "person", "schedule", "people", "notify", "from",      "change",
                                         "hours", "after",  "zone",     "kind",   "names",  "user-agent" };
    bool found = false;
    for (size_t i = 0; i < KAP_COUNT(texts) && !found; i++)
        found = strcasecmp(texts[i], key) == 0;
    return found;
}

static bool is_string_or_phone_key(const char *key)
{
    return is_string_key(key) || kap_is_phone_key(key);
}

/* Parses the text of a file, in which phone numbers need no quotes. */
static enum kap_status read_yaml(struct kap_str text, json_t **ret, struct kap_error *err)
{
    bool has_numeric_phone = false;
    KAP_TRY(kap_yaml_read(text, is_string_key, ret, err));
    kap_on_call_normalize_keys(*ret);
    const json_t *contacts = json_object_get(*ret, "contacts");
    for (size_t i = 0; i < json_array_size(contacts); i++)
        has_numeric_phone |= kap_has_numeric_phone(json_array_get(contacts, i));
    if (!has_numeric_phone)
        return KAP_OK;
    json_decref(*ret);
    KAP_TRY(kap_yaml_read(text, is_string_or_phone_key, ret, err));
    kap_on_call_normalize_keys(*ret);
    return KAP_OK;
}

enum kap_status kap_on_call_read_file(struct kap_str text, struct kap_str name, json_t **ret, struct kap_error *err)
{
    static const char *const names[] = { "id", "person", "schedule" };
    KAP_TRY(read_yaml(text, ret, err));
    enum kap_status st = json_is_object(*ret)
                             ? KAP_OK
                             : kap_fail(err, KAP_EINVAL, "must hold an object, with lines like \"zone: UTC\"");
    for (size_t i = 0; i < KAP_COUNT(names) && st == KAP_OK; i++) {
        const json_t *id = json_object_get(*ret, names[i]);
        if (id && !kap_str_eq(kap_on_call_get_text(id), name))
            st = kap_fail(err, KAP_EINVAL, "\"%s\" must be the name of the file, \"%.*s\"", names[i],
                          KAP_STR_ARG(name));
        json_object_del(*ret, names[i]);
    }
    if (st == KAP_OK)
        json_object_set_new(*ret, "id", json_stringn(name.p, name.n));
    else
        json_decref(*ret);
    return st;
}
