#include "lang/pipeline/host.h"

#include "lang/pipeline/graph.h"
#include "lang/pipeline/handler.h"

enum kap_status kap_host_check(enum kap_host_right has, enum kap_host_right needs, const char *what,
                               struct kap_error *err)
{
    if (has >= needs)
        return KAP_OK;
    if (needs == KAP_HOST_READ)
        return kap_fail(err, KAP_EDENIED,
                        "%s reads files of the server: this user lacks the permission file_api or exec_api", what);
    return kap_fail(err, KAP_EDENIED,
                    "%s runs programs or writes files of the server: this user lacks the permission exec_api", what);
}

enum kap_status kap_host_check_handler(enum kap_host_right has, const struct kap_handler_type *type,
                                       struct kap_error *err)
{
    return kap_host_check(has, type->uses_host ? KAP_HOST_EXEC : KAP_HOST_NOTHING, type->kind, err);
}

/* The values of a string or a list of strings. Returns their number. */
static size_t values_of(const struct kap_prop *p, const void *object, const struct kap_str **ret)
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

static bool has_value(const struct kap_prop *p, const void *object, struct kap_str value)
{
    const struct kap_str *values = NULL;
    const size_t n = object ? values_of(p, object, &values) : 0;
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
        const size_t n = p->path_prefix ? values_of(p, object, &values) : 0;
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

static enum kap_status check_node(enum kap_host_right has, const struct kap_graph_node *node, struct kap_error *err)
{
    if (node->type->uses_host)
        KAP_TRY(kap_host_check(has, KAP_HOST_EXEC, "it", err));
    for (size_t i = 0; i < node->nhandlers; i++)
        KAP_TRY(kap_host_check_handler(has, node->handlers[i].type, err));
    return kap_host_check_paths(has, node->type->props, node->config, NULL, 0, err);
}

enum kap_status kap_host_check_graph(enum kap_host_right has, const struct kap_graph *g, struct kap_error *err)
{
    for (size_t i = 0; i < g->n; i++)
        if (check_node(has, g->nodes[i], err) != KAP_OK)
            return kap_wrap(err, "node %s", g->nodes[i]->name);
    return KAP_OK;
}
