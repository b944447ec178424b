/* What a server's delivery of alerts offers to the layers that stand before it. cluster/alerts implements it. */
#ifndef KAP_ALERTS_NOTIFY_SERVICES_H
#define KAP_ALERTS_NOTIFY_SERVICES_H

#include "base/str.h"
#include "base/error.h"

struct kap_history_query;
struct kap_json; /* base/json.h */

/* Commands for the leader's alert table: see alerts/state/table.h. */
struct kap_command_service {
    void *ctx;
    void (*send)(void *ctx, struct kap_str command);
    /* Waits until the leader has executed those that were sent. False: it has not within five seconds, and will do so later. */
    bool (*await)(void *ctx);
};

/* A handler that has deliveries to make and makes none. Borrowed for the call. */
struct kap_stuck_handler {
    struct kap_str topic, handler;
    size_t waiting;
    int64_t for_ns;
    const char *error; /* of the latest attempt; "" */
};

/* Where alert events are kept until they are delivered. */
struct kap_outbox_service {
    void *ctx;
    /* Handlers of this member that have something to deliver, however short. */
    void (*stuck)(void *ctx, void (*fn)(void *fn_ctx, const struct kap_stuck_handler *s), void *fn_ctx);
};

/* Deliveries of this member; those of the others come by the proxy. */
struct kap_dead_letter_service {
    void *ctx;
    /* A list of objects: what is not delivered yet, the first `most` that fit. Returns how many do. */
    size_t (*under_way)(void *ctx, const struct kap_history_query *q, size_t most, struct kap_json *j);
    void (*list)(void *ctx, struct kap_json *j); /* a list of objects, oldest first: what was given up */
    size_t (*count)(void *ctx);                  /* of these; may be NULL */
    /* KAP_ENOTFOUND 404, KAP_ESTATE 409. */
    enum kap_status (*replay)(void *ctx, uint64_t id, struct kap_error *err);
    enum kap_status (*drop)(void *ctx, uint64_t id, struct kap_error *err);
};

#endif
