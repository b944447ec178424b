/* Finds senders whose firing alerts arrive after their `endsAt`, because their clock or this server's is wrong. Such a
 * post looks like a resolution, and opens no alert. But a sender repeats a resolution with the same end, whereas the
 * end of a firing alert advances with each post. Thread-safe. */
#ifndef KAP_API_COMPAT_ALERTMANAGER_EXPIRED_H
#define KAP_API_COMPAT_ALERTMANAGER_EXPIRED_H

#include "alerts/state/events/event.h"

struct kap_request;

/* Examines a post with its `startsAt` and `endsAt`, and raises or ends the problem PostsExpired for its sender. */
void kap_expired_posts_check(const struct kap_request *rq, const struct kap_event *ev, int64_t starts_ns,
                             int64_t ends_ns, int64_t mono_ns);

#endif
