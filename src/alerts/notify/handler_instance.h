/* A handler that is ready to run: its type, validated options and match expression. Created from a definition or from
 * an alert node's inline handler.
 * Ownership: shared, counted; an inline one holds a reference to its graph. Threads: read-only, except match and state,
 * which the registry of topics uses with its lock held. */
#ifndef KAP_ALERTS_NOTIFY_HANDLER_INSTANCE_H
#define KAP_ALERTS_NOTIFY_HANDLER_INSTANCE_H

#include "alerts/notify/handler.h"
#include "alerts/notify/match.h"
#include "alerts/notify/spec.h"
#include "lang/pipeline/graph.h"

struct kap_template;

struct kap_destination { /* see alerts/notify/destination.h */
    uint64_t address;    /* a hash of the kind and of the options that say who is notified */
    /* Of contacts and of handlers with `deliver: incident`, the *pinned* ones: kind and options as JSON. Else NULL. */
    const struct kap_sym *options;
};

struct kap_handler {
    _Atomic uint32_t refs;
    const struct kap_handler_type *type;
    const void *options;
    struct kap_str id;          /* within its topic */
    const struct kap_sym *name; /* the same */
    struct kap_destination destination;
    uint32_t version;        /* a hash of its options */
    int64_t replaces_ns;     /* wall clock: when it has replaced a definition with the same ID; 0: it has not */
    struct kap_match *match; /* NULL: all events */
    unsigned concurrency;    /* attempts at a time; 0: the dispatcher's limit */
    double rate_limit;       /* attempts in a second; 0: none */
    struct kap_handler_rules rules;
    struct kap_template *title, *text; /* NULL: it has none */
    bool has_option_templates;         /* options are templates, so they may differ between events */
    struct kap_tz *zone;               /* of the rules' hours */
    void *state;                       /* internal handlers; NULL otherwise */
    int64_t tick_ns;                   /* when to call tick(); 0: never */
    bool is_awaiting_tick;             /* its registry lists it for that call */
    struct kap_arena *arena;           /* of the options; NULL: they are in the graph */
    struct kap_graph *graph;           /* of an inline handler; NULL */
    bool disabled;                     /* kap_handler_env.disabled */
    _Atomic bool is_retired;           /* no longer defined: see alerts/notify/retired_handlers.h */
};

static inline bool kap_handler_has_groups(const struct kap_handler *h)
{
    return h->rules.group.interval_ns > 0;
}

/* `env` NULL: the handler is only validated, and the configuration is taken to have what its options name. */
enum kap_status kap_handler_new(const struct kap_handler_type *type, const struct kap_handler_spec *spec,
                                const struct kap_handler_env *env, struct kap_handler **ret, struct kap_error *err);
enum kap_status kap_handler_new_inline(const struct kap_graph_handler *h, struct kap_graph *graph, struct kap_str id,
                                       const struct kap_handler_env *env, struct kap_handler **ret,
                                       struct kap_error *err);
bool kap_handler_is_in_hours(const struct kap_handler *h, int64_t wall_ns); /* whether its hours include this time */
struct kap_handler *kap_handler_ref(struct kap_handler *h);
void kap_handler_unref(struct kap_handler *h); /* NULL is fine */

#endif
