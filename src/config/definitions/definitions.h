/* The store of definitions: tasks, templates, topic handlers, silences, configuration overrides, users, databases,
 * by kind and ID, as JSON text. The daemon connects it to the cluster's catalog; kap_definitions_memory() is for
 * tests and for a server without storage.
 *
 * The watcher is called once for each change, of this member (put, drop) or of another one, after the change can be
 * read. It runs on the thread that made the change and must not write to the store. Ownership: strings are copied.
 * Threads: all. */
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
    KAP_DEFINITION_KINDS,
};

/* `remote`: another member made the change. */
typedef void (*kap_definition_watch_fn)(void *ctx, enum kap_definition_kind kind, struct kap_str id, bool remote);
/* False ends the walk. The strings are borrowed until it returns. */
typedef bool (*kap_definition_each_fn)(void *ctx, struct kap_str id, struct kap_str json);

struct kap_definitions {
    void *ctx;
    /* Durable here when it returns; others get it in the background. */
    enum kap_status (*put)(void *ctx, enum kap_definition_kind kind, struct kap_str id, struct kap_str json,
                           struct kap_error *err);
    /* KAP_ENOTFOUND: there is none. Appends to `ret`. */
    enum kap_status (*get)(void *ctx, enum kap_definition_kind kind, struct kap_str id, struct kap_buf *ret,
                           struct kap_error *err);
    /* KAP_OK also when there was none. */
    enum kap_status (*drop)(void *ctx, enum kap_definition_kind kind, struct kap_str id, struct kap_error *err);
    /* In byte order of the IDs. */
    enum kap_status (*each)(void *ctx, enum kap_definition_kind kind, kap_definition_each_fn fn, void *fn_ctx,
                            struct kap_error *err);
    /* One watcher per kind; NULL takes it away. */
    void (*watch)(void *ctx, enum kap_definition_kind kind, kap_definition_watch_fn fn, void *fn_ctx);
};

/* Owned; free with kap_definitions_memory_free(). */
struct kap_definitions *kap_definitions_memory(void);
void kap_definitions_memory_free(struct kap_definitions *d);

/* IDs of tasks, templates, topics and handlers: one or more of letters (any script), digits, '-', '.', '_'.
 */
bool kap_id_valid(struct kap_str id);

#endif
