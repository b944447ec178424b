/* The registry of definitions: JSON text under a kind and an ID. A kind says how a definition is parsed, applied and
 * removed. The registry does the rest: it loads the stored ones, makes this member's changes one at a time, reports them
 * to the audit, and applies the changes of all members by one path, in the order of the store. So what is in effect
 * is what a restart would load.
 *
 * The server's store is the cluster's catalog (cluster/membership/definitions.h). Ownership: strings are copied.
 * Threads: all, but the control loop cannot make changes. The functions of a kind run on that loop, so they must neither
 * wait nor change definitions. */
#ifndef KAP_CONFIG_DEFINITIONS_DEFINITIONS_H
#define KAP_CONFIG_DEFINITIONS_DEFINITIONS_H

#include "base/buf.h"
#include "base/error.h"

enum kap_definition_kind {
    KAP_DEFINITION_TASK,
    KAP_DEFINITION_TEMPLATE,
    KAP_DEFINITION_HANDLER, /* id: "TOPIC/HANDLER" */
    KAP_DEFINITION_SILENCE,
    KAP_DEFINITION_CONFIG,   /* id: "SECTION/ELEMENT" */
    KAP_DEFINITION_USER,     /* id: the name, or "_sub:TOKEN" */
    KAP_DEFINITION_DATABASE, /* id: the name; what is there is forwarded to all members that need it */
    KAP_DEFINITION_ON_CALL,  /* id: "person/ID", "schedule/ID", "override/ID" */
    KAP_DEFINITION_INHIBITION,
    KAP_DEFINITION_KINDS,
};

struct kap_definitions;
struct kap_definition_folder; /* config/definitions/files.h */

struct kap_definition_type {
    const char *service, *unusable_message; /* the log's service and message for a definition that cannot be used */
    /* Such a definition also ends the one before it. Otherwise that one stays in effect until the next start. */
    bool removes_unusable;
    /* Reads the text, and changes nothing. For a change of this member it runs first, on the thread that makes it. */
    enum kap_status (*parse)(void *ctx, struct kap_str id, struct kap_str json, void **ret, struct kap_error *err);
    /* Adds or replaces the definition. It owns `parsed`, also if it fails. */
    enum kap_status (*apply)(void *ctx, struct kap_str id, void *parsed, struct kap_error *err);
    void (*discard)(void *parsed);                /* frees one that is not applied */
    void (*remove)(void *ctx, struct kap_str id); /* There may be none with this ID. */
    /* If this is set, it is called for each change instead of those above. It is for a kind that has to wait when it
     * applies a change, and calls kap_definitions_apply() on another thread; and for one whose definitions take effect
     * only as a whole, and which has no `parse`. `remote`: another member made the change. */
    void (*changed)(void *ctx, enum kap_definition_kind kind, struct kap_str id, bool remote);
    /* Its folders in the load directory, and then one without a name. NULL: it has none. */
    const struct kap_definition_folder *folders;
};

/* Applies the stored definitions of the kind, and from then on its changes. A kind has one type, which is borrowed. */
enum kap_status kap_definitions_register(struct kap_definitions *d, enum kap_definition_kind kind,
                                         const struct kap_definition_type *type, void *ctx, struct kap_error *err);
void kap_definitions_unregister(struct kap_definitions *d, enum kap_definition_kind kind);
/* The folders of a kind, and the `ctx` of their functions. NULL: it has none, or is not registered. */
const struct kap_definition_folder *kap_definitions_folders(struct kap_definitions *d, enum kap_definition_kind kind,
                                                            void **ret_ctx);
/* Applies or removes the definition, according to what is stored now. */
void kap_definitions_apply(struct kap_definitions *d, enum kap_definition_kind kind, struct kap_str id);

/* When these return, the change is durable and in effect here; other members get it in the background. A change that
 * fails has no effect. Dropping what does not exist is no error. */
enum kap_status kap_definitions_put(struct kap_definitions *d, enum kap_definition_kind kind, struct kap_str id,
                                    struct kap_str json, struct kap_error *err);
enum kap_status kap_definitions_drop(struct kap_definitions *d, enum kap_definition_kind kind, struct kap_str id,
                                     struct kap_error *err);
/* KAP_ENOTFOUND: there is none. Appends to `ret`. */
enum kap_status kap_definitions_get(struct kap_definitions *d, enum kap_definition_kind kind, struct kap_str id,
                                    struct kap_buf *ret, struct kap_error *err);
/* False ends the walk. The strings are borrowed until it returns. */
typedef bool (*kap_definition_each_fn)(void *ctx, struct kap_str id, struct kap_str json);
/* In byte order of the IDs. */
enum kap_status kap_definitions_each(struct kap_definitions *d, enum kap_definition_kind kind,
                                     kap_definition_each_fn fn, void *ctx, struct kap_error *err);

/* It is called after each change of this member, on the thread that made it. An empty text means no definition. */
typedef void (*kap_definition_observer_fn)(void *ctx, enum kap_definition_kind kind, struct kap_str id,
                                           struct kap_str before, struct kap_str after);
/* There is one observer. It may be set only while no change is made. */
void kap_definitions_observe(struct kap_definitions *d, kap_definition_observer_fn fn, void *ctx);

/* --- for stores --- */

/* As the functions above. `put` and `drop` call kap_definitions_changed() before they return. */
struct kap_definition_store {
    void *ctx;
    enum kap_status (*put)(void *ctx, enum kap_definition_kind kind, struct kap_str id, struct kap_str json,
                           struct kap_error *err);
    enum kap_status (*get)(void *ctx, enum kap_definition_kind kind, struct kap_str id, struct kap_buf *ret,
                           struct kap_error *err);
    enum kap_status (*drop)(void *ctx, enum kap_definition_kind kind, struct kap_str id, struct kap_error *err);
    enum kap_status (*each)(void *ctx, enum kap_definition_kind kind, kap_definition_each_fn fn, void *fn_ctx,
                            struct kap_error *err);
};

struct kap_definitions *kap_definitions_new(const struct kap_definition_store *store);
void kap_definitions_free(struct kap_definitions *d); /* NULL is fine */
struct kap_definition_store *kap_definitions_store(struct kap_definitions *d);

enum kap_definition_change {
    KAP_CHANGED_HERE,
    KAP_CHANGED_ELSEWHERE,
    KAP_CHANGE_IS_VOID, /* It was made here and could be read for a while, but was refused or has been replaced. */
};
/* `json` NULL: a deletion. */
void kap_definitions_changed(struct kap_definitions *d, enum kap_definition_kind kind, struct kap_str id,
                             const struct kap_str *json, enum kap_definition_change change);

/* A registry on a store in memory. Owned; free with kap_definitions_memory_free(). */
struct kap_definitions *kap_definitions_memory_new(void);
void kap_definitions_memory_free(struct kap_definitions *d);

/* IDs of tasks, templates, topics and handlers: one or more of letters (any script), digits, '-', '.', '_'.
 */
bool kap_id_valid(struct kap_str id);

#endif
