/* Keeps alert handlers that are no longer defined, so that their pending events can still be delivered. A handler is
 * retired when it is removed, or when its task is disabled, deleted or changed. It is freed soon after all events have
 * been delivered, or when it was not used for 10 minutes.
 *
 * The registry of topics embeds the struct, which is empty when zeroed. Threads: the registry's lock protects it. */
#ifndef KAP_ALERTS_NOTIFY_RETIRED_HANDLERS_H
#define KAP_ALERTS_NOTIFY_RETIRED_HANDLERS_H

#include "alerts/notify/handler_instance.h"
#include "base/containers/map.h"

struct kap_retired {
    struct kap_map *handlers; /* The retired handlers by topic and ID. NULL until the first one is added. */
    int64_t next_check_ns;    /* When to check for unused handlers next. 0 if that is not set yet. */
};

void kap_retired_done(struct kap_retired *r); /* Releases all handlers, and leaves the struct empty. */
/* Marks a handler as retired, and keeps it in place of an earlier one with the same topic and ID. Takes over the
 * reference. */
void kap_retired_add(struct kap_retired *r, struct kap_str topic, struct kap_handler *h);
/* Returns a new reference to a retired handler, or NULL if there is none. This counts as a use. */
struct kap_handler *kap_retired_get(struct kap_retired *r, struct kap_str topic, struct kap_str id);
/* Returns when to call kap_retired_tick() next, or INT64_MAX if there are no retired handlers. */
int64_t kap_retired_next(const struct kap_retired *r);
/* Frees the handlers that are no longer needed, and calls `on_removed` for each. `all_delivered` says that no event is
 * pending at all. */
void kap_retired_tick(struct kap_retired *r, int64_t now_ns, bool all_delivered,
                      void (*on_removed)(void *ctx, struct kap_str topic, struct kap_str id), void *ctx);

#endif
