/* Shortcuts for the members (key and value) of JSON objects. The kap_json_member_ functions write a member in one call
 * to the writer of base/encoding/json.h. The other functions read or set a member in a tree of the jansson library, and
 * tolerate missing values. All functions only touch their arguments. */
#ifndef KAP_BASE_JSON_MEMBER_H
#define KAP_BASE_JSON_MEMBER_H

#include "base/encoding/json.h"

/* Each kap_json_member_ function writes `key` and then `value` into the object that is open in the writer `j`. */
static inline void kap_json_member_str(struct kap_json *j, const char *key, struct kap_str value)
{
    kap_json_key(j, key);
    kap_json_str(j, value);
}

static inline void kap_json_member_cstr(struct kap_json *j, const char *key, const char *value)
{
    kap_json_key(j, key);
    kap_json_cstr(j, value);
}

static inline void kap_json_member_i64(struct kap_json *j, const char *key, int64_t value)
{
    kap_json_key(j, key);
    kap_json_i64(j, value);
}

static inline void kap_json_member_u64(struct kap_json *j, const char *key, uint64_t value)
{
    kap_json_key(j, key);
    kap_json_u64(j, value);
}

static inline void kap_json_member_f64(struct kap_json *j, const char *key, double value)
{
    kap_json_key(j, key);
    kap_json_f64(j, value);
}

static inline void kap_json_member_bool(struct kap_json *j, const char *key, bool value)
{
    kap_json_key(j, key);
    kap_json_bool(j, value);
}

/* Writes a member whose value is a time in nanoseconds since 1970, as an RFC 3339 string. */
static inline void kap_json_member_time(struct kap_json *j, const char *key, int64_t value)
{
    kap_json_key(j, key);
    kap_json_time(j, value);
}

static inline void kap_json_member_null(struct kap_json *j, const char *key)
{
    kap_json_key(j, key);
    kap_json_null(j);
}

/* Writes a member whose value is a complete JSON text, which is copied unchanged. */
static inline void kap_json_member_raw(struct kap_json *j, const char *key, struct kap_str value)
{
    kap_json_key(j, key);
    kap_json_raw(j, value);
}

/* Begins a member whose value is an object. The caller closes it with kap_json_object_end(). */
static inline void kap_json_member_object(struct kap_json *j, const char *key)
{
    kap_json_key(j, key);
    kap_json_object(j);
}

/* Begins a member whose value is an array. The caller closes it with kap_json_array_end(). */
static inline void kap_json_member_array(struct kap_json *j, const char *key)
{
    kap_json_key(j, key);
    kap_json_array(j);
}

/* Returns the text of a JSON string, borrowed from `v`. Returns an empty text if `v` is NULL or not a string. */
static inline struct kap_str kap_json_text(const json_t *v)
{
    return kap_strn(json_is_string(v) ? json_string_value(v) : "", json_string_length(v));
}

/* Returns the text of the member `key`, borrowed from the object, or an empty text if it is missing or not a string. */
static inline struct kap_str kap_json_get_str(const json_t *object, const char *key)
{
    return kap_json_text(json_object_get(object, key));
}

/* Like kap_json_get_str(), but returns a C string, which is never NULL. */
static inline const char *kap_json_get_cstr(const json_t *object, const char *key)
{
    return kap_json_get_str(object, key).p;
}

/* Returns the value of the member `key`, or 0 if it is missing or not an integer. */
static inline json_int_t kap_json_get_int(const json_t *object, const char *key)
{
    return json_integer_value(json_object_get(object, key));
}

/* Sets the member `key` to the time as an RFC 3339 string in UTC, as kap_json_time() writes it. */
void kap_json_set_time(json_t *object, const char *key, int64_t time_ns);

#endif
