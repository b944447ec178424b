/* Substitutes for functions that the oldest supported versions of Jansson and librdkafka lack. If the build finds such
 * a version, it includes this header before each C file. */
#ifndef KAP_BASE_COMPAT_LIBRARIES_H
#define KAP_BASE_COMPAT_LIBRARIES_H

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#if JANSSON_VERSION_HEX < 0x020e00
/* Returns a copy of a key for the caller to free. Returns NULL if the key contains a NUL, which Jansson before 2.14
 * cannot store. Jansson then finds nothing or reports an error. */
static inline char *kap_compat_copy_key(const char *key, size_t n)
{
    return !key || memchr(key, '\0', n) ? NULL : strndup(key, n);
}

static inline json_t *json_object_getn(const json_t *object, const char *key, size_t n)
{
    char *copy = kap_compat_copy_key(key, n);
    json_t *value = json_object_get(object, copy);
    free(copy);
    return value;
}

static inline int kap_compat_set_member(int (*set)(json_t *, const char *, json_t *), json_t *object, const char *key,
                                        size_t n, json_t *value)
{
    char *copy = kap_compat_copy_key(key, n);
    const int result = set(object, copy, value);
    free(copy);
    return result;
}

#define json_object_setn(...) kap_compat_set_member(json_object_set, __VA_ARGS__)
#define json_object_setn_new(...) kap_compat_set_member(json_object_set_new, __VA_ARGS__)
#define json_object_setn_new_nocheck(...) kap_compat_set_member(json_object_set_new_nocheck, __VA_ARGS__)
#define json_object_iter_key_len(iterator) strlen(json_object_iter_key(iterator))
#endif

#ifdef KAP_WITH_KAFKA
#include <librdkafka/rdkafka.h>

#if RD_KAFKA_VERSION < 0x01090000
/* Before 1.9, OAuth tokens are not renewed in the background, but only during rd_kafka_poll(). */
#define rd_kafka_conf_enable_sasl_queue(conf, is_enabled) ((void)0)
#define rd_kafka_sasl_background_callbacks_enable(client) NULL
#endif
#endif

#endif
