/* Checks whether a user may define a task, handler or setting that uses the server's host: one that runs programs,
 * reads or writes files, or sends configured credentials to a URL of the user's choice. The checks work on parsed
 * objects, because the text of a definition has several spellings and may depend on variables. The descriptors say what
 * uses the host: `uses_host` of nodes and handlers, `url_gets_secrets` of handlers, and `path_prefix` of properties.
 *
 * A check that fails returns KAP_EDENIED with a message that names the missing permission. Threads: any. */
#ifndef KAP_LANG_PIPELINE_HOST_H
#define KAP_LANG_PIPELINE_HOST_H

#include "base/error.h"
#include "base/text/str.h"

struct kap_graph;        /* lang/pipeline/graph.h */
struct kap_handler_type; /* lang/pipeline/handler.h */
struct kap_prop;         /* lang/pipeline/descriptor.h */

/* What a user's definitions may do. Each right includes those before it. */
enum kap_host_right {
    KAP_HOST_NOTHING,
    KAP_HOST_READ, /* Read files. */
    KAP_HOST_EXEC, /* Run programs and write files. */
};

/* The permissions of the user who makes a definition. */
struct kap_host_access {
    enum kap_host_right right;
    /* Returns the configuration section of a handler type, whose secrets must be protected from this user, or NULL. If
     * the function pointer is NULL, the user may send the secrets anywhere. */
    const void *(*find_guarded_config)(void *ctx, const struct kap_handler_type *type);
    void *ctx;
};
#define KAP_HOST_FULL_ACCESS ((struct kap_host_access){ .right = KAP_HOST_EXEC })

/* Checks that the right `has` includes `needs`. `what` is the subject of the error message, such as "the calendar". */
enum kap_status kap_host_check(enum kap_host_right has, enum kap_host_right needs, const char *what,
                               struct kap_error *err);
/* Checks that the user may define a handler of `type` with these options: whether it runs programs or writes files, and
 * whether it would send configured secrets to another server. Paths in the options are left to
 * kap_host_check_paths(). */
enum kap_status kap_host_check_handler(struct kap_host_access has, const struct kap_handler_type *type,
                                       const void *options, struct kap_error *err);
/* Checks every node of a task: the node itself, the file paths in its properties, and its handlers. The error names the
 * node. */
enum kap_status kap_host_check_graph(struct kap_host_access has, const struct kap_graph *g, struct kap_error *err);
/* Checks that the user may read the files named in `object`, a struct that `props` describes. A path needs no
 * permission if the same property already has it in one of the structs in `granted`, which somebody else has defined.
 * Entries of `granted` may be NULL. */
enum kap_status kap_host_check_paths(enum kap_host_right has, const struct kap_prop *props, const void *object,
                                     const void *const *granted, size_t ngranted, struct kap_error *err);

#endif
