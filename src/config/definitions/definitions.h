/* The registry of definitions. A definition is something that users create at run time, such as a task, a handler, a
 * silence or a user. It is stored as JSON text under a kind and an ID.
 *
 * The module that owns a kind registers a type, whose functions parse, apply and remove its definitions. The registry
 * loads the stored ones, serialises this member's changes, and reports them to the audit. Changes of all members are
 * applied by the same code, in the order of the store, so the definitions in effect are always those that a restart
 * would load. In the server, the store is the catalog that all members of the cluster replicate
 * (cluster/membership/definitions.h).
 *
 * Strings are copied. Any thread may call the functions, but the control loop (the main thread) must not make changes,
 * because they wait for it. The functions of a type run on that loop, so they must neither block nor change
 * definitions. */
#ifndef KAP_CONFIG_DEFINITIONS_DEFINITIONS_H
#define KAP_CONFIG_DEFINITIONS_DEFINITIONS_H

#include "base/containers/buf.h"
#include "base/error.h"

enum kap_definition_kind {
    KAP_DEFINITION_TASK,
    KAP_DEFINITION_TEMPLATE,
    /* The ID is "TOPIC/HANDLER". */
    KAP_DEFINITION_HANDLER,
    KAP_DEFINITION_SILENCE,
    /* An override of the configuration. The ID is "SECTION/ELEMENT". */
    KAP_DEFINITION_CONFIG,
    /* A user, whose name is the ID, or a related entry such as "_sub:TOKEN" (config/definitions/users_impl.h). */
    KAP_DEFINITION_USER,
    /* Settings of a database, such as whether its writes are forwarded to the other members. The ID is its name. */
    KAP_DEFINITION_DATABASE,
    /* The ID is "person/ID", "schedule/ID" or "override/ID". */
    KAP_DEFINITION_ON_CALL,
    KAP_DEFINITION_INHIBITION,
    /* The retirement of a host. The ID has its tags, such as "host=web7". */
    KAP_DEFINITION_RETIREMENT,
    KAP_DEFINITION_HEARTBEAT,
    KAP_DEFINITION_KINDS,
};

struct kap_definitions;
struct kap_definition_folder; /* Defined in config/definitions/files.h. */

/* Says how the definitions of one kind are put into effect. `ctx` is the pointer passed to
 * kap_definitions_register(). */
struct kap_definition_type {
    /* The service name and the message that are logged when a definition cannot be parsed or applied. */
    const char *service, *unusable_message;
    /* A definition that cannot be parsed or applied also removes its previous version. Otherwise that version stays in
     * effect until the next start. */
    bool removes_unusable;
    /* Parses the text into *ret, without side effects. For a change made on this member it runs before the text is
     * stored, on the thread that makes the change. */
    enum kap_status (*parse)(void *ctx, struct kap_str id, struct kap_str json, void **ret, struct kap_error *err);
    /* Adds or replaces the definition. Takes ownership of `parsed`, also on failure. */
    enum kap_status (*apply)(void *ctx, struct kap_str id, void *parsed, struct kap_error *err);
    /* Frees a result of parse() that is not applied. */
    void (*discard)(void *parsed);
    /* Removes the definition. Must tolerate an unknown ID. */
    void (*remove)(void *ctx, struct kap_str id);
    /* If set, it is called for each change instead of the functions above. `remote` is true if another member made the
     * change. It serves two cases:
     * - Applying may block. The type then calls kap_definitions_apply() on another thread.
     * - The definitions take effect only as a whole. The type then has no `parse`. */
    void (*changed)(void *ctx, enum kap_definition_kind kind, struct kap_str id, bool remote);
    /* The kind's folders in the load directory, from which the server reads definition files. The array ends with a
     * zeroed entry. May be NULL. */
    const struct kap_definition_folder *folders;
};

/* Registers the type of a kind. Applies the stored definitions of the kind, if the type has `parse`, and from then on
 * all their changes. A kind has only one type, which is borrowed. */
enum kap_status kap_definitions_register(struct kap_definitions *d, enum kap_definition_kind kind,
                                         const struct kap_definition_type *type, void *ctx, struct kap_error *err);
/* Removes the type of a kind, so that later changes are not applied to it. The stored definitions remain. */
void kap_definitions_unregister(struct kap_definitions *d, enum kap_definition_kind kind);
/* Returns the `folders` of a kind's type, and sets *ret_ctx to its `ctx`. Returns NULL if the kind has none or is not
 * registered. */
const struct kap_definition_folder *kap_definitions_folders(struct kap_definitions *d, enum kap_definition_kind kind,
                                                            void **ret_ctx);
/* Parses and applies the stored version of a definition on the calling thread, or removes the definition if none is
 * stored. */
void kap_definitions_apply(struct kap_definitions *d, enum kap_definition_kind kind, struct kap_str id);

/* Store or delete a definition. When they return, the change is durable and in effect on this member; the others
 * receive it in the background. A failed change has no effect. Deleting a definition that does not exist is not an
 * error. */
enum kap_status kap_definitions_put(struct kap_definitions *d, enum kap_definition_kind kind, struct kap_str id,
                                    struct kap_str json, struct kap_error *err);
enum kap_status kap_definitions_drop(struct kap_definitions *d, enum kap_definition_kind kind, struct kap_str id,
                                     struct kap_error *err);
/* Appends the JSON text of a definition to `ret`. Returns KAP_ENOTFOUND if there is none. */
enum kap_status kap_definitions_get(struct kap_definitions *d, enum kap_definition_kind kind, struct kap_str id,
                                    struct kap_buf *ret, struct kap_error *err);
/* Callback of kap_definitions_each(), which returns false to stop. The strings are valid only during the call. */
typedef bool (*kap_definition_each_fn)(void *ctx, struct kap_str id, struct kap_str json);
/* Calls `fn` for each definition of a kind, in byte order of the IDs. */
enum kap_status kap_definitions_each(struct kap_definitions *d, enum kap_definition_kind kind,
                                     kap_definition_each_fn fn, void *ctx, struct kap_error *err);

/* Called after each change made on this member, on the thread that made it. `before` is empty for a new definition, and
 * `after` for a deletion. */
typedef void (*kap_definition_observer_fn)(void *ctx, enum kap_definition_kind kind, struct kap_str id,
                                           struct kap_str before, struct kap_str after);
/* Sets the only observer, or removes it if `fn` is NULL. Must not be called while a change is being made. */
void kap_definitions_observe(struct kap_definitions *d, kap_definition_observer_fn fn, void *ctx);

/* --- For implementers of stores --- */

/* The storage behind a registry. Its functions behave like the kap_definitions_ functions of the same names. `put` and
 * `drop` must call kap_definitions_changed() before they return. */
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

/* Creates a registry. The struct `store` is copied. */
struct kap_definitions *kap_definitions_new(const struct kap_definition_store *store);
void kap_definitions_free(struct kap_definitions *d); /* Accepts NULL. */
/* Returns the registry's copy of the store that it was created with. */
struct kap_definition_store *kap_definitions_store(struct kap_definitions *d);

/* The origin of a change that a store reports. */
enum kap_definition_change {
    /* This member made the change. */
    KAP_CHANGED_HERE,
    /* Another member made the change. */
    KAP_CHANGED_ELSEWHERE,
    /* This member made the change, and it was readable for a while, but the store refused it or a newer change has
     * replaced it. */
    KAP_CHANGE_IS_VOID,
};
/* Called by the store to put a change into effect. `json` is NULL for a deletion. */
void kap_definitions_changed(struct kap_definitions *d, enum kap_definition_kind kind, struct kap_str id,
                             const struct kap_str *json, enum kap_definition_change change);

/* Creates a registry with a store in memory, for use without a cluster. Free it with kap_definitions_memory_free(). */
struct kap_definitions *kap_definitions_memory_new(void);
void kap_definitions_memory_free(struct kap_definitions *d);

/* Returns whether `id` is a valid ID of a task, template, topic or handler: one or more letters of any script, digits,
 * '-', '.' and '_'. */
bool kap_id_valid(struct kap_str id);

#endif
