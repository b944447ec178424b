/* Selects the section of the configuration that an alert handler uses, such as one of several [[slack]]. service.h
 * describes the functions. They access the configuration structs through the offsets in the type's table of
 * properties. */
#include "alerts/notify/service.h"

#include <assert.h>
#include <stdatomic.h>

/* The versions and retry times of the services. The first element without a type ends the list. */
enum { SERVICES_MAX = 64 };
static struct service_version {
    _Atomic(const struct kap_handler_type *) type;
    _Atomic uint32_t version;
    _Atomic int64_t retry_ns;
} versions[SERVICES_MAX + 1];

/* Returns the property of the type's configuration section with this key, or NULL. */
static const struct kap_prop *find_config_prop(const struct kap_handler_type *type, const char *key)
{
    for (const struct kap_prop *p = type->config_props; p && p->kind != KAP_PROP_END; p++)
        if (p->option && strcmp(p->option, key) == 0)
            return p;
    return NULL;
}

bool kap_service_flag(const struct kap_handler_type *type, const void *config, const char *key)
{
    const struct kap_prop *p = find_config_prop(type, key);
    return p && p->kind == KAP_PROP_BOOL && *(const bool *)((const char *)config + p->offset);
}

/* Returns whether `config`, one of `n` configurations, has that name. An empty name selects the only configuration, one
 * with the flag "default", or one named "default". */
static bool is_selected(const struct kap_handler_type *type, const void *config, struct kap_str name, size_t n)
{
    if (name.n == 0 && (n == 1 || kap_service_flag(type, config, "default")))
        return true;
    const struct kap_str *own = (const void *)((const char *)config +
                                               find_config_prop(type, type->config_name)->offset);
    return kap_str_eq(*own, name.n ? name : KAP_STR("default"));
}

enum kap_status kap_service_choose(const struct kap_handler_type *type, const void *options,
                                   struct kap_handler_env *env, struct kap_error *err)
{
    if (!find_config_prop(type, "enabled"))
        return KAP_OK;
    const struct kap_str name = type->config_name
                                    ? *(const struct kap_str *)((const char *)options + type->config_name_offset)
                                    : KAP_STR("");
    const void *chosen = NULL;
    for (size_t i = 0; i < env->nconfigs && !chosen; i++) {
        const void *config = (const char *)env->config + i * type->config_size;
        if (is_selected(type, config, name, env->nconfigs))
            chosen = config;
    }
    if (!chosen && name.n == 0 && env->nconfigs)
        chosen = env->config; /* No configuration is named or the default, so the first one is used. */
    if (!chosen && name.n)
        return kap_fail(err, KAP_ESTATE, "[[%s]] has no %s \"%.*s\"", type->section, type->config_name,
                        KAP_STR_ARG(name));
    if (!chosen || !kap_service_flag(type, chosen, "enabled"))
        return kap_fail(err, KAP_ESTATE, "service is not enabled");
    env->config = chosen;
    env->nconfigs = 1;
    return KAP_OK;
}

struct kap_str kap_service_get_name(const struct kap_handler_type *type, const void *options)
{
    if (type->config_name)
        return *(const struct kap_str *)((const char *)options + type->config_name_offset);
    for (const struct kap_prop *p = type->props; type->config_many && p && p->kind != KAP_PROP_END; p++)
        if (p->kind == KAP_PROP_STRING && p->option && strcmp(p->option, "endpoint") == 0)
            return *(const struct kap_str *)((const char *)options + p->offset);
    return KAP_STR("");
}

struct kap_handler_env kap_service_assume(const struct kap_handler_type *type, const void *options,
                                          struct kap_arena *arena)
{
    const struct kap_prop *name = find_config_prop(type, type->config_name ? type->config_name : "endpoint");
    if (!type->config_many || !name)
        return (struct kap_handler_env){ 0 };
    char *config = kap_arena_alloc(arena, type->config_size);
    if (type->config_init)
        type->config_init(config);
    const struct kap_prop *enabled = find_config_prop(type, "enabled");
    if (enabled)
        *(bool *)(config + enabled->offset) = true;
    const struct kap_str named = kap_service_get_name(type, options);
    *(struct kap_str *)(config + name->offset) = named.n ? named : KAP_STR("default");
    return (struct kap_handler_env){ .config = config, .nconfigs = 1 };
}

/* Returns the type's element of `versions`, or the one that ends the list. */
static struct service_version *find_version(const struct kap_handler_type *type)
{
    struct service_version *v = versions;
    while (v->type && v->type != type)
        v++;
    return v;
}

bool kap_service_set_version(const struct kap_handler_type *type, uint32_t version)
{
    struct service_version *v = find_version(type);
    assert(v < versions + SERVICES_MAX);
    const bool has_changed = atomic_exchange(&v->version, version) != version;
    v->type = type;
    return has_changed;
}

uint32_t kap_service_get_version(const struct kap_handler_type *type)
{
    const struct service_version *v = find_version(type);
    return v->type == type ? v->version : 0;
}

void kap_service_set_retry_time(const struct kap_handler_type *type, int64_t wall_ns)
{
    struct service_version *v = find_version(type);
    if (v->type == type)
        v->retry_ns = wall_ns;
}

int64_t kap_service_get_retry_time(const struct kap_handler_type *type)
{
    const struct service_version *v = find_version(type);
    return v->type == type ? v->retry_ns : 0;
}
