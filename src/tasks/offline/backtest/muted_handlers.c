/* Makes a copy of the registry of node and handler types in which handlers cannot send, for backtests. A script can
 * still name the handlers and set their options, but nothing is sent and they need no configuration. Internal handlers,
 * which only pass events on within the server, keep working. internal.h declares the functions. */
#include "tasks/offline/backtest/internal.h"

#include "base/memory/mem.h"
#include "lang/pipeline/handler.h"

/* Removes the functions with which a handler type sends or checks its setup, unless the type is internal. */
static void mute_type(struct kap_handler_type *t)
{
    if (t->internal)
        return;
    t->check = NULL; /* This function would check the server's configuration. */
    t->build = NULL;
    t->send = NULL;
    t->send_many = NULL;
    t->precheck = NULL;
}

void kap_muted_registry_init(struct kap_muted_registry *q, const struct kap_registry *from)
{
    size_t n = 0;
    while (from->handlers && from->handlers[n])
        n++;
    q->types = KAP_ARRAY(struct kap_handler_type, n + 1);
    q->list = KAP_ARRAY(const struct kap_handler_type *, n + 1);
    for (size_t i = 0; i < n; i++) {
        q->types[i] = *from->handlers[i];
        mute_type(&q->types[i]);
        q->list[i] = &q->types[i];
    }
    q->registry = *from;
    q->registry.handlers = q->list;
}

void kap_muted_registry_done(struct kap_muted_registry *q)
{
    kap_free(q->types);
    kap_free((void *)q->list);
}
