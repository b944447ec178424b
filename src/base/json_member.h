/* Members of JSON objects: the key and the value in one call, and strings that may be missing. */
#ifndef KAP_BASE_JSON_MEMBER_H
#define KAP_BASE_JSON_MEMBER_H

#include "base/json.h"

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

static inline void kap_json_member_time(struct kap_json *j, const char *key, int64_t value)
{
    kap_json_key(j, key);
    kap_json_time(j, value);
}

/* These are empty if the value is missing or no string. The text is borrowed from the value. */
static inline struct kap_str kap_json_text(const json_t *v)
{
    return kap_strn(json_is_string(v) ? json_string_value(v) : "", json_string_length(v));
}

static inline struct kap_str kap_json_get_str(const json_t *object, const char *key)
{
    return kap_json_text(json_object_get(object, key));
}

static inline const char *kap_json_get_cstr(const json_t *object, const char *key)
{
    return kap_json_get_str(object, key).p;
}

/* It is 0 if the value is missing or no integer. */
static inline json_int_t kap_json_get_int(const json_t *object, const char *key)
{
    return json_integer_value(json_object_get(object, key));
}

/* Sets the member to the text that kap_json_time() writes. */
void kap_json_set_time(json_t *object, const char *key, int64_t time_ns);

#endif
