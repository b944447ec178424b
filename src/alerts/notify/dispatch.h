/* The dispatcher: carries out deliveries of events to outside-reaching handlers.
 *
 * Deliveries of one (topic, handler, event ID) are made one after the other, in the order in which they were queued.
 * Deliveries of different event IDs start in that order as well. The next one starts when the previous one was answered
 * or has been in progress for a short time. So a fast endpoint receives all events in order, and a slow one gets
 * several requests at a time, up to the limit of the handler. A handler definition may set limits ("concurrency",
 * "rate-limit"). Handlers do not wait for each other: HTTP requests share one thread that never blocks, and all others
 * run on a pool of threads that grows on demand.
 *
 * An attempt that may succeed later is repeated with exponential backoff and jitter, without a limit, and not before
 * the time that the endpoint asks for. If the event may have arrived (KAP_UNSURE), it is repeated a few times only.
 * Repeated attempts use at most half of a handler's concurrency, so an event that an endpoint rejects delays its own ID
 * only. When first attempts at different events fail one after the other, or get no answer, the handler is presumed
 * down. Then one delivery at a time is tried until one succeeds, and after that all waiting ones start at once.
 *
 * A handler that can send several events in one attempt (send_many) gets all waiting events, one attempt at a time, and
 * the events of all IDs in order. There an event waits a short time for earlier ones that were announced.
 *
 * The dispatcher stores nothing on disk: all its deliveries are pending in the outbox as well.
 * Ownership: events are referenced; the registry of topics is borrowed.
 * Threads: all functions from any thread. done() is called on threads of the dispatcher without locks held. */
#ifndef KAP_ALERTS_NOTIFY_DISPATCH_H
#define KAP_ALERTS_NOTIFY_DISPATCH_H

#include "alerts/notify/reachability.h"
#include "alerts/notify/sent_content.h"
#include "alerts/state/topics.h"
#include "base/clock.h"

struct kap_dispatch;

/* KAP_SENT and KAP_GIVE_UP end the delivery; KAP_RETRY reports a failed attempt that will be repeated. */
struct kap_dispatch_outcome {
    struct kap_event *ev;   /* borrowed for the call */
    struct kap_str handler; /* valid until the dispatcher is freed */
    enum kap_verdict verdict;
    const char *error;  /* NULL with KAP_SENT; borrowed for the call */
    unsigned attempts;  /* at this event, including the latest */
    int64_t arrived_ns; /* when the event arrived, wall clock */
    bool is_late;       /* it may have arrived after deliveries of other members */
    bool is_unreached;  /* with KAP_RETRY: the attempt has waited long, and the endpoint has not got the event */
};
/* Outcomes of one attempt, which several deliveries may have shared. */
typedef void (*kap_dispatch_done_fn)(void *ctx, const struct kap_dispatch_outcome *outcomes, size_t n);

/* The result of an attempt, which several deliveries may have shared. Everything is borrowed for the call. */
struct kap_dispatch_attempt {
    const struct kap_dispatch_outcome *outcomes;
    size_t n;
    const char *kind;        /* of the handler; NULL: there is none */
    bool notifies_people;    /* a notification, also one of a service that notifies people; not a log or a program */
    int64_t took_ns;         /* the attempt */
    long status;             /* of the HTTP answer; 0: there was none */
    struct kap_str response; /* its body */
    struct kap_sent sent;
};

struct kap_dispatch_options {
    struct kap_topics *topics;
    const struct kap_clock *clock; /* mono is used; NULL: the system's */
    uint64_t seed;                 /* of the jitter */
    kap_dispatch_done_fn done;
    void *ctx;
    void (*on_attempt)(void *ctx,
                       const struct kap_dispatch_attempt *t); /* called before done(), in the same way; may be NULL */
    /* Appends what several alerts have in common, for a message about all of them; may be NULL. True: those that are not
     * OK belong to one incident. */
    bool (*describe)(void *ctx, struct kap_event *const *events, size_t n, struct kap_buf *out);
    bool confirms_outcomes; /* kap_dispatch_send_all() will confirm each outcome */
    /* Limits; 0: the default. */
    unsigned http_per_handler;     /* requests under way at one handler (8) */
    unsigned blocking_per_handler; /* of handlers that do not use HTTP (2) */
    unsigned threads;              /* of the pool (512); one server gets an eighth */
    int64_t backoff_min_ns;        /* pause after the first failure (250 ms); doubles with each */
    int64_t backoff_max_ns;        /* 15 s */
    int64_t give_up_after_ns;      /* an event that is older is not tried again once an attempt has failed; 0: always */
    unsigned single_messages; /* to people, before alerts are combined (alerts/notify/burst.h); 0: never combined */
    int64_t grace_ns; /* how long deliveries to an undefined handler are retried before they are given up (60 s) */
};

struct kap_dispatch *kap_dispatch_new(const struct kap_dispatch_options *opts);
/* Aborts HTTP requests in progress. Waits for other attempts and reports them, so that events that a program or a mail
 * server has accepted are not sent again after the next start. */
void kap_dispatch_stop(struct kap_dispatch *d);
/* Stops it first. NULL is fine. */
void kap_dispatch_free(struct kap_dispatch *d);
/* The handler was removed: its data are freed once all its deliveries have ended. */
void kap_dispatch_forget(struct kap_dispatch *d, struct kap_str topic, struct kap_str handler);

/* Queues a delivery. `order` is its position among deliveries of other event IDs that wait at the handler: the lowest
 * one goes first, and among equal ones the one that was queued first. */
void kap_dispatch_send(struct kap_dispatch *d, struct kap_event *ev, struct kap_str handler, uint64_t order);
struct kap_dispatch_delivery {
    struct kap_event *ev;
    struct kap_str handler;
    uint64_t order;
    unsigned failed;    /* earlier attempts */
    int64_t arrived_ns; /* when the event arrived, monotonic clock; 0: now */
};
/* Queues several deliveries. With the option `confirms_outcomes`, the call also confirms outcomes: all deliveries that follow
 * from them have been queued. Until then a handler with few deliveries does not get its next event, as an earlier one
 * may follow. */
void kap_dispatch_send_all(struct kap_dispatch *d, const struct kap_dispatch_delivery *v, size_t n,
                           const struct kap_dispatch_outcome *confirmed, size_t nconfirmed);
struct kap_dispatch_position {
    struct kap_str topic, handler;
    uint64_t order;
};
/* Announces the positions of later deliveries. These may have to wait for earlier ones of their own event ID. */
void kap_dispatch_announce(struct kap_dispatch *d, const struct kap_dispatch_position *v, size_t n);
/* Cancels the delivery of exactly this event, unless it was already sent to the endpoint. False: there is nothing to
 * cancel. A cancelled delivery is not reported. For events that another member has delivered meanwhile. */
bool kap_dispatch_cancel(struct kap_dispatch *d, const struct kap_event *ev, struct kap_str handler);
/* A delivery has ended, on whichever member. The failure of a cancelled attempt at it is no longer listed. */
void kap_dispatch_note_ended(struct kap_dispatch *d, struct kap_str topic, struct kap_str handler, struct kap_str id);

enum kap_delivery_state {
    KAP_DELIVERY_WAITING,  /* no attempt was made yet */
    KAP_DELIVERY_RUNNING,  /* an attempt is in progress */
    KAP_DELIVERY_RETRYING, /* between attempts */
};
struct kap_delivery_info { /* strings are borrowed for the call */
    struct kap_str topic, handler, event;
    struct kap_str kind; /* of the handler; "": it is not defined */
    enum kap_delivery_state state;
    enum kap_level level;
    int64_t time_ns;   /* of the event's data */
    int64_t since_ns;  /* wall clock: when the event arrived */
    unsigned failed;   /* attempts */
    const char *error; /* of the latest of them; "" */
};
/* Lists pending deliveries by handler, `most` of them at most. Returns the number of all. */
size_t kap_dispatch_each(struct kap_dispatch *d, size_t max, void (*fn)(void *ctx, const struct kap_delivery_info *i),
                         void *ctx);

/* Sets the lease: events may be sent until then, by the clock of the options; INT64_MAX, the initial value: always.
 * After a pause of the process or a network partition nothing is sent before the member has contact with its cluster
 * again. Requests that no endpoint has accepted when the lease ends are cancelled. */
void kap_dispatch_set_lease(struct kap_dispatch *d, int64_t until_ns, const struct kap_reachability_rule *rule);

struct kap_dispatch_stats { /* of one handler of one topic; strings are borrowed for the call */
    struct kap_str topic, handler;
    size_t pending, running;         /* deliveries waiting, attempts under way */
    uint64_t sent, failed, given_up; /* deliveries, attempts, deliveries */
    bool is_down;                    /* the circuit: the handler is presumed down */
    int64_t stuck_ns;                /* how long it has had pending deliveries without a success */
    int64_t failing_ns;              /* how long all attempts have failed; 0: the latest one succeeded */
    const char *error;               /* of the latest failed attempt; "" */
};
/* In byte order of topic and handler. */
void kap_dispatch_each_stats(struct kap_dispatch *d, void (*fn)(void *ctx, const struct kap_dispatch_stats *s),
                             void *ctx);

#endif
