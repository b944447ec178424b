/* What the files of alerting/ share: alerts.c passes events from nodes to the dispatcher, alerts_delivery.c connects
 * src/protocol/delivery. */
#ifndef KAP_CLUSTER_ALERTS_ALERTS_IMPL_H
#define KAP_CLUSTER_ALERTS_ALERTS_IMPL_H

#include "alerts/notify/failing.h"
#include "cluster/alerts/alerts.h"
#include "cluster/alerts/dead_letters.h"
#include "protocol/delivery/delivery.h"
#include "storage/alert_db.h"
#include "config/definitions/silences.h"
#include "base/lock.h"

/* Events queued for the loop, with references, linked by `next`. */
struct events {
    struct kap_event *first, *last;
    size_t n;
};

/* Queue from other threads to the loop, which takes all entries at once. */
struct inbox {
    struct events events;
    struct kap_dispatch_outcome *outcomes; /* with references and copies of errors */
    size_t noutcomes, outcomes_cap;
    bool posted;
};

struct kap_alerts {
    struct kap_alerts_options opts;
    const struct kap_overrides *overrides; /* NULL until the definitions can be read */
    struct kap_cluster *cluster;
    _Atomic size_t members; /* including this one */
    struct kap_alert_db *db;
    struct kap_topics *topics;
    struct kap_silences *silences;
    struct kap_board *board;
    kap_mutex stored_lock;              /* for the next two members */
    struct kap_stored_silences *stored; /* NULL: silences are not removed */
    _Atomic bool sweeps;
    struct kap_failing *failing;
    uint64_t silenced;
    struct kap_str only;      /* the only handler that the latest state of an ID is sent to; "": all handlers */
    struct kap_map *notified; /* alerts_escalation.c: what contacts were sent before the start */
    struct kap_map *contacts; /* by topic: the set of contacts that have had a record there */
    int64_t ends_at_ns;       /* wall clock: the next check for ends that were not sent before the start */
    uint32_t looked_s;        /* monotonic: the latest check for due states, as leader; else 0 */
    uint64_t seen_silences;   /* revision of the silences at the latest check of unsent states, as leader; 0: none */
    struct kap_delivery *delivery;
    uint64_t shown_views; /* number of views when the cluster was last given the present one */
    struct kap_dispatch *dispatch;
    struct kap_dead_letters *dead_letters;
    uv_timer_t timer, drain_timer;
    bool touched, started, closed;
    struct kap_tasks *tasks;        /* tasks with handlers in their scripts; NULL: not set yet */
    struct kap_map *missing;        /* removed tasks with open alerts: see alerts_removed.c; NULL: never checked */
    int64_t removed_at;             /* time of the next check for them */
    struct kap_map *pending_topics; /* topics of events that were pending at the start; NULL: none */
    struct kap_buf api_url;
    struct kap_str console_url; /* the first one */
    struct {
        struct kap_arena *arena;
        struct kap_strings consoles;
        _Atomic unsigned down; /* bits of consoles whose member does not run */
        bool has_answers;
        kap_mutex lock;          /* of `users`, which stored_lock guards as well */
        struct kap_users *users; /* who has the keys of links; NULL: there are none */
        _Atomic bool has_new_key;
        int64_t again_ns; /* monotonic: when to store it */
    } links;
    struct kap_topic_matches matches;
    struct kap_buf blob; /* the encoded event, for the call */
    void (*drained)(void *ctx);
    void *drained_ctx;
    bool finished; /* what internal handlers had collected was published since the drain began */
    struct kap_dispatch_delivery *deliveries; /* for the dispatcher, with references */
    size_t ndeliveries, deliveries_cap;
    struct kap_dispatch_place *places; /* positions to announce to it before; names are in the arena */
    size_t nplaces, places_cap;
    struct kap_arena *names;
    struct kap_dispatch_outcome *answered; /* processed outcomes that have to be confirmed */
    size_t nanswered, answered_cap;
    kap_mutex lock; /* guards the inbox */
    pthread_cond_t room;
    struct inbox inbox;
    bool blocks_tasks; /* the inbox takes no events of tasks */
    struct backpressure {
        bool outbox_is_full, is_at_risk, has_backlog;
        int64_t period_ends_ns;
        uint64_t submitted; /* events until the period began */
    } backpressure;
};

/* Announces the event to the dispatcher, for the handlers that matched. */
void alerts_announce(struct kap_alerts *a, const struct kap_event *ev, uint64_t order);
/* Passes the requested deliveries to the dispatcher. */
void alerts_dispatch_all(struct kap_alerts *a);
bool alerts_state_get(void *ctx, struct kap_str topic, struct kap_str id, struct kap_buf *ret);
void alerts_state_set(void *ctx, struct kap_str topic, struct kap_str id, struct kap_str blob);
void alerts_topic_drop(void *ctx, struct kap_str topic);

/* alerts_backpressure.c: blocks or releases the tasks that raise events. Returns when to check again. */
int64_t alerts_limit_tasks(struct kap_alerts *a, int64_t now_ns);

/* alerts_board.c */
struct kap_board *alerts_board_new(struct kap_alerts *a);
void alerts_tried(void *ctx, const struct kap_dispatch_try *t);
void alerts_describe(void *ctx, struct kap_event *const *events, size_t n, struct kap_buf *out);
/* alerts_links.c */
void alerts_links_new(struct kap_alerts *a);
void alerts_links_free(struct kap_alerts *a);
void alerts_links_members(struct kap_alerts *a); /* members have failed or returned */
void alerts_links_env(struct kap_alerts *a, const struct kap_handler_type *type, struct kap_handler_env *ret);
/* Stores new keys, with stored_lock held. Returns in how many milliseconds to call it again; 0: not by itself. */
int64_t alerts_links_store(struct kap_alerts *a);

/* alerts_recall.c: notes an event that was read from the outbox, in binary form. */
void alerts_note_pending(struct kap_alerts *a, struct kap_str packed);
/* Finds the handlers of an event whose task does not run here. True: handlers were added. */
bool alerts_recall_script(struct kap_alerts *a, const struct kap_event *ev);

/* alerts_later.c */
bool alerts_is_silenced(struct kap_alerts *a, const struct kap_event *ev);
/* Sends the states that are due. Returns when to check again. */
int64_t alerts_send_later(struct kap_alerts *a, int64_t now_ns);

/* alerts_escalation.c: notifies the contacts whose turn it is, for those of the due states that are escalated. */
void alerts_escalate(struct kap_alerts *a, const struct kap_topic_due *due, size_t n);
void alerts_escalation_done(struct kap_alerts *a);
#define ALERTS_NOTIFIED "/notified" /* the rows of contacts that were notified; no topic has that name */
void alerts_notified(void *ctx, struct kap_str topic, struct kap_str id, struct kap_str contact,
                     const struct kap_contact_known *k);
void alerts_load_notified(struct kap_alerts *a, struct kap_str key, struct kap_str blob);

/* alerts_removed.c: returns when to check again. */
int64_t alerts_end_removed(struct kap_alerts *a, bool leads, int64_t now_ns);
void alerts_removed_done(struct kap_alerts *a);

/* alerts_delivery.c */
void alerts_delivery_new(struct kap_alerts *a);
enum kap_status alerts_delivery_load(struct kap_alerts *a, struct kap_error *err);
/* Takes no reference. */
void alerts_delivery_submit(struct kap_alerts *a, struct kap_event *ev);
void alerts_delivery_outcome(struct kap_alerts *a, const struct kap_dispatch_outcome *o);
void alerts_lease(struct kap_alerts *a); /* passes the lease to the dispatcher */

#endif
