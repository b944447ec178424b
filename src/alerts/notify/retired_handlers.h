/* Handlers that are no longer defined, because their task was disabled, deleted or changed, or because they were
 * removed. Their pending events are still delivered. A handler is freed when everything is delivered, or when it was
 * not used for 10 minutes. Ownership: references are taken from and given to the caller. Threads: one at a time; the
 * registry's lock guards it. */
#ifndef KAP_ALERTS_NOTIFY_RETIRED_HANDLERS_H
#define KAP_ALERTS_NOTIFY_RETIRED_HANDLERS_H

#include "alerts/notify/handler_instance.h"
#include "base/map.h"

struct kap_retired {
    struct kap_map *handlers; /* by topic and ID; NULL: there were none */
    int64_t next_check_ns;    /* when to look for unused ones; 0: not set yet */
};

void kap_retired_done(struct kap_retired *r); /* what it holds, not the struct */
/* Takes the reference. */
void kap_retired_add(struct kap_retired *r, struct kap_str topic, struct kap_handler *h);
/* Returns a reference; NULL: there is none. */
struct kap_handler *kap_retired_get(struct kap_retired *r, struct kap_str topic, struct kap_str id);
int64_t kap_retired_next(const struct kap_retired *r); /* when to call the tick; INT64_MAX: never */
/* Frees those that are no longer needed; `gone` is called for each. */
void kap_retired_tick(struct kap_retired *r, int64_t now_ns, bool all_delivered,
                      void (*on_removed)(void *ctx, struct kap_str topic, struct kap_str id), void *ctx);

#endif
