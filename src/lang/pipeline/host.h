/* The guard for the programs, files and configured credentials of the server. It checks parsed objects, because their
 * text has several spellings and may depend on variables. The descriptors say what uses the host: `uses_host` of nodes
 * and handlers, `url_gets_secrets` of handlers, and `path_prefix` of properties.
 * All checks return KAP_EDENIED with a message that names the missing permission. Threads: all. */
#ifndef KAP_LANG_PIPELINE_HOST_H
#define KAP_LANG_PIPELINE_HOST_H

#include "base/error.h"
#include "base/str.h"

struct kap_graph;        /* lang/pipeline/graph.h */
struct kap_handler_type; /* lang/pipeline/handler.h */
struct kap_prop;         /* lang/pipeline/descriptor.h */

/* What a user's definitions may do. Each right includes those before it. */
enum kap_host_right {
    KAP_HOST_NOTHING,
    KAP_HOST_READ, /* read files */
    KAP_HOST_EXEC, /* run programs and write files */
};

struct kap_host_access {
    enum kap_host_right right;
    /* Returns a handler's section of the configuration, or NULL. Without this function the user may send its secrets anywhere. */
    const void *(*find_guarded_config)(void *ctx, const struct kap_handler_type *type);
    void *ctx;
};
#define KAP_HOST_FULL_ACCESS ((struct kap_host_access){ .right = KAP_HOST_EXEC })

/* `what` names the user of the host in the message: "the calendar". */
enum kap_status kap_host_check(enum kap_host_right has, enum kap_host_right needs, const char *what,
                               struct kap_error *err);
enum kap_status kap_host_check_handler(struct kap_host_access has, const struct kap_handler_type *type,
                                       const void *options, struct kap_error *err);
enum kap_status kap_host_check_graph(struct kap_host_access has, const struct kap_graph *g, struct kap_error *err);
/* Checks the paths of a struct that `props` describes. A path is accepted if the same property has it in one of the
 * structs of `granted`, which somebody else has defined. Entries of `granted` may be NULL. */
enum kap_status kap_host_check_paths(enum kap_host_right has, const struct kap_prop *props, const void *object,
                                     const void *const *granted, size_t ngranted, struct kap_error *err);

#endif
