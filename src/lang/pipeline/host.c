/* Implements the permission checks of host.h, which keep users from running programs, reading files or obtaining
 * configured secrets through a task or handler. They read the settings of an object through its table of properties. */
#include "lang/pipeline/host.h"

#include "base/network/url.h"
#include "lang/pipeline/graph.h"
#include "lang/pipeline/handler.h"

#include <assert.h>
#include <strings.h>

enum kap_status kap_host_check(enum kap_host_right has, enum kap_host_right needs, const char *what,
                               struct kap_error *err)
{
    if (has >= needs)
        return KAP_OK;
    if (needs == KAP_HOST_READ)
        return kap_fail(
            err, KAP_EDENIED,
            "%s reads files of the server: log in as an admin, or as a user with the permission file_api or exec_api",
            what);
    return kap_fail(
        err, KAP_EDENIED,
        "%s runs programs or writes files of the server: log in as an admin, or as a user with the permission exec_api",
        what);
}

/* Returns the trimmed value of the string property of `object` whose key is `option`, or "" if there is none. */
static struct kap_str get_option(const struct kap_prop *props, const void *object, const char *option)
{
    for (const struct kap_prop *p = props; p->kind != KAP_PROP_END; p++)
        if (p->kind == KAP_PROP_STRING && p->option && strcmp(p->option, option) == 0)
            return kap_str_trim(*(const struct kap_str *)((const char *)object + p->offset));
    return KAP_STR("");
}

/* Returns true if two URLs are equal up to their paths. The login part is compared too, because a template in it could
 * expand to text that ends the host name early. */
static bool have_same_origin(struct kap_str a, struct kap_str b)
{
    const size_t n = a.n - kap_url_split(a).rest.n;
    return n && n == b.n - kap_url_split(b).rest.n && strncasecmp(a.p, b.p, n) == 0;
}

/* Fails if the handler's `url` points to another server than the configured one, and a secret of the configuration
 * would be sent there because the options do not replace it. */
static enum kap_status check_secrets(const struct kap_handler_type *type, const void *options, const void *config,
                                     struct kap_error *err)
{
    assert(!type->config_many);
    const struct kap_str url = get_option(type->props, options, "url");
    if (url.n == 0 || have_same_origin(url, get_option(type->config_props, config, "url")))
        return KAP_OK;
    for (const struct kap_prop *p = type->config_props; p->kind != KAP_PROP_END; p++) {
        if (!p->secret || get_option(type->config_props, config, p->option).n == 0)
            continue;
        const struct kap_str own = get_option(type->props, options, p->option);
        /* A template may expand to nothing, and then the configured secret is used. */
        if (own.n == 0 || memmem(own.p, own.n, "{{", 2))
            return kap_fail(
                err, KAP_EDENIED,
                "the url would send the %s of [%s] to another server: this user lacks the permission config_api",
                p->option, type->section);
    }
    return KAP_OK;
}

enum kap_status kap_host_check_handler(struct kap_host_access has, const struct kap_handler_type *type,
                                       const void *options, struct kap_error *err)
{
    const void *config = type->url_gets_secrets && has.find_guarded_config ? has.find_guarded_config(has.ctx, type)
                                                                           : NULL;
    if (config)
        KAP_TRY(check_secrets(type, options, config, err));
    return kap_host_check(has.right, type->uses_host ? KAP_HOST_EXEC : KAP_HOST_NOTHING, type->kind, err);
}

/* Points `ret` at the values of a property that is a string or a list of strings, and returns their number. */
static size_t get_string_values(const struct kap_prop *p, const void *object, const struct kap_str **ret)
{
    const void *member = (const char *)object + p->offset;
    if (p->kind == KAP_PROP_STRING) {
        *ret = member;
        return 1;
    }
    const struct kap_strings *list = member;
    *ret = list->v;
    return list->n;
}

/* Returns true if `value` is among the values of the property `p` in `object`, which may be NULL. */
static bool has_value(const struct kap_prop *p, const void *object, struct kap_str value)
{
    const struct kap_str *values = NULL;
    const size_t n = object ? get_string_values(p, object, &values) : 0;
    for (size_t i = 0; i < n; i++)
        if (kap_str_eq(values[i], value))
            return true;
    return false;
}

enum kap_status kap_host_check_paths(enum kap_host_right has, const struct kap_prop *props, const void *object,
                                     const void *const *granted, size_t ngranted, struct kap_error *err)
{
    for (const struct kap_prop *p = props; p && p->kind != KAP_PROP_END; p++) {
        const struct kap_str *values = NULL;
        const size_t n = p->path_prefix ? get_string_values(p, object, &values) : 0;
        for (size_t i = 0; i < n; i++) {
            bool is_new_path = values[i].n && kap_str_has_prefix(values[i], kap_str(p->path_prefix));
            for (size_t k = 0; k < ngranted && is_new_path; k++)
                is_new_path = !has_value(p, granted[k], values[i]);
            if (is_new_path)
                KAP_TRY(kap_host_check(has, KAP_HOST_READ, p->name ? p->name : p->option, err));
        }
    }
    return KAP_OK;
}

static enum kap_status check_node(struct kap_host_access has, const struct kap_graph_node *node, struct kap_error *err)
{
    if (node->type->uses_host)
        KAP_TRY(kap_host_check(has.right, KAP_HOST_EXEC, "it", err));
    for (size_t i = 0; i < node->nhandlers; i++)
        KAP_TRY(kap_host_check_handler(has, node->handlers[i].type, node->handlers[i].options, err));
    return kap_host_check_paths(has.right, node->type->props, node->config, NULL, 0, err);
}

enum kap_status kap_host_check_graph(struct kap_host_access has, const struct kap_graph *g, struct kap_error *err)
{
    for (size_t i = 0; i < g->n; i++)
        if (check_node(has, g->nodes[i], err) != KAP_OK)
            return kap_wrap(err, "node %s", g->nodes[i]->name);
    return KAP_OK;
}
