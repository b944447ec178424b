/* The dispatcher sends alert events to external endpoints (webhooks, chats, mail servers, programs), and retries when
 * that fails. A delivery is the sending of one event to one handler, and an attempt is one try at it. The cluster's
 * alert service (cluster/alerts) queues the deliveries, and receives their outcomes through a callback.
 *
 * Order. Deliveries with the same topic, handler and event ID are made one after the other, in the order in which they
 * were queued. Deliveries of different event IDs start in order as well. The next one starts when the previous one has
 * a response, or has been in progress for a short time. So a fast endpoint receives all events in order, and a slow one
 * gets several requests at a time, up to the limits of the handler ("concurrency", "rate-limit"). Handlers do not wait
 * for each other: HTTP requests share one thread that never blocks, and all other handlers run on a pool of threads
 * that grows on demand.
 *
 * Retries. An attempt that may succeed later is repeated without a limit, with exponential backoff and jitter, and not
 * before the time that the endpoint asks for. If the event may have arrived (KAP_UNSURE), it is repeated only a few
 * times. Retries use at most half of a handler's concurrency, so an event that an endpoint rejects delays only its own
 * event ID. When first attempts at different events fail one after the other, or attempts get no response, the handler
 * is presumed down. Then one delivery at a time is tried until one succeeds, and after that all waiting ones start at
 * once.
 *
 * Batches. A handler that can send several events in one attempt (`send_many`) gets all waiting events, one attempt at
 * a time, and the events of all IDs in order. For that, an event waits a short time for earlier ones that the caller
 * has announced.
 *
 * Pages. A person's contact has one queue for all topics, and a phone number has one for all calls. These queues send
 * the worst alert first. A call has all that waits, and neither a call nor an SMS has alerts that have ended or were
 * silenced meanwhile. While a service limits the rate of an account, less urgent messages wait for its pages.
 *
 * The dispatcher stores nothing on disk. The outbox, which keeps undelivered events over a restart, has all its
 * deliveries too.
 *
 * Ownership: the dispatcher takes references to events, and borrows the registry of topics. Threads: any thread may
 * call the functions. The callbacks of the options run on the dispatcher's threads, without locks held. */
#ifndef KAP_ALERTS_NOTIFY_DISPATCH_H
#define KAP_ALERTS_NOTIFY_DISPATCH_H

#include "alerts/notify/content/sent_content.h"
#include "alerts/notify/dispatcher/reachability.h"
#include "alerts/state/topics/topics.h"
#include "base/time/clock.h"

struct kap_dispatch;

/* The result of an attempt at one delivery. The verdicts KAP_SENT and KAP_GIVE_UP end the delivery. KAP_RETRY reports a
 * failed attempt that will be repeated. */
struct kap_dispatch_outcome {
    /* Borrowed for the call. */
    struct kap_event *ev;
    /* ID of the handler. Valid until the dispatcher is freed. */
    struct kap_str handler;
    enum kap_verdict verdict;
    /* Reason of the failure, borrowed for the call. NULL with KAP_SENT. */
    const char *error;
    /* Number of attempts at this event, including the latest. */
    unsigned attempts;
    /* When the event arrived, by the wall clock. */
    int64_t arrived_ns;
    /* With KAP_SENT, the chat's thread that has the message (alerts/state/table/threads.h). Otherwise 0. */
    uint64_t thread;
    /* The event was sent so late that it may have arrived after newer events from other members. */
    bool is_late;
    /* The bits (1 << level) of the levels that the endpoint may have taken although the attempt has failed, as when a
     * response is lost. The bit of OK is also set if the attempt has closed an old incident. */
    unsigned possible_levels;
    /* With KAP_RETRY: the attempt waited long without a response, and the endpoint has not received the event. */
    bool is_unreached;
    /* With KAP_RETRY: the endpoint or this member's configuration has refused the event. The delivery has ended here,
     * and the caller passes it to another member. */
    bool is_passed_on;
    /* With KAP_SENT: nothing was sent, because the call or SMS was no longer due. */
    bool is_dropped;
};
/* Receives the outcomes of one attempt. There are several if the attempt carried several deliveries. */
typedef void (*kap_dispatch_done_fn)(void *ctx, const struct kap_dispatch_outcome *outcomes, size_t n);

/* The details of an attempt, for the history of notifications. Everything is borrowed for the call. */
struct kap_dispatch_attempt {
    /* One outcome for each of the `n` deliveries that the attempt carried. */
    const struct kap_dispatch_outcome *outcomes;
    size_t n;
    /* Kind of the handler, such as "slack". NULL if the handler does not exist. */
    const char *kind;
    /* The handler notifies people, directly or through a service. False for logs and programs. */
    bool notifies_people;
    /* The attempt has first closed the alert's old incident at a paging service, so that it pages again. */
    bool has_closed_incident;
    /* Duration of the attempt. */
    int64_t took_ns;
    /* Status of the HTTP response, or 0 if there was none. */
    long status;
    /* Body of the HTTP response. */
    struct kap_str response;
    /* What was sent and where to, without secrets. */
    struct kap_sent sent;
};

struct kap_dispatch_options {
    /* The registry in which handlers are looked up before each attempt. */
    struct kap_topics *topics;
    /* NULL selects the system's clock. */
    const struct kap_clock *clock;
    /* Seed for the jitter of the backoff. */
    uint64_t seed;
    /* Called after each attempt. */
    kap_dispatch_done_fn done;
    /* First argument of all callbacks. */
    void *ctx;
    /* Called with the details of each attempt, right before `done`. May be NULL. */
    void (*on_attempt)(void *ctx, const struct kap_dispatch_attempt *t);
    /* Appends what several alerts have in common, as the title of a combined message. Returns true if those that are
     * not OK belong to one incident. May be NULL. */
    bool (*describe)(void *ctx, struct kap_event *const *events, size_t n, struct kap_buf *out);
    /* The caller will confirm each outcome with kap_dispatch_send_all(). */
    bool confirms_outcomes;
    /* In the following limits, 0 selects the default, which is given in parentheses. Pause after the first failure
     * (250 ms). Each further failure doubles it. */
    int64_t backoff_min_ns;
    /* Longest pause between attempts (15 s). */
    int64_t backoff_max_ns;
    /* An event of this age is given up when an attempt fails. By default there is no age limit. */
    int64_t give_up_after_ns;
    /* Number of single messages before alerts to people are combined (alerts/notify/dispatcher/burst.h). By default
     * they never are. */
    unsigned single_messages;
    /* How long deliveries to an undefined handler are retried before they are given up (60 s). */
    int64_t grace_ns;
};

/* Creates a dispatcher and starts its HTTP thread. The options are copied. */
struct kap_dispatch *kap_dispatch_new(const struct kap_dispatch_options *opts);
/* Stops the threads, and abandons the HTTP requests in progress. Waits for all other attempts and reports them, so that
 * events that a program or a mail server has accepted are not sent again after the next start. */
void kap_dispatch_stop(struct kap_dispatch *d);
/* Stops the dispatcher and frees it. Accepts NULL. */
void kap_dispatch_free(struct kap_dispatch *d);
/* Frees the queue and the statistics of a handler that was removed. Does nothing while the handler has pending
 * deliveries or unconfirmed outcomes. */
void kap_dispatch_forget(struct kap_dispatch *d, struct kap_str topic, struct kap_str handler);

/* Queues one delivery. `order` is its position among the handler's waiting deliveries of other event IDs: the lowest
 * one starts first, and among equal ones the one that was queued first. */
void kap_dispatch_send(struct kap_dispatch *d, struct kap_event *ev, struct kap_str handler, uint64_t order);
/* A delivery for kap_dispatch_send_all(). `handler` is the ID of a handler in the event's topic, and `order` is as in
 * kap_dispatch_send(). */
struct kap_dispatch_delivery {
    struct kap_event *ev;
    struct kap_str handler;
    uint64_t order;
    unsigned failed;        /* Number of attempts that failed before the delivery was queued here. */
    int64_t arrived_ns;     /* When the event arrived, by the monotonic clock. 0 means now. */
    bool passes_on_refusal; /* A refusal is reported with `is_passed_on`, instead of KAP_GIVE_UP. */
};
/* Queues `n` deliveries, and confirms earlier outcomes if the option `confirms_outcomes` is set. To confirm an outcome
 * means that all deliveries that had to wait for it have been queued. Until then a handler with few pending deliveries
 * delays its next event briefly, because an event with a lower `order` may still follow. */
void kap_dispatch_send_all(struct kap_dispatch *d, const struct kap_dispatch_delivery *v, size_t n,
                           const struct kap_dispatch_outcome *confirmed, size_t nconfirmed);
/* The `order` of a future delivery to a handler. */
struct kap_dispatch_position {
    struct kap_str topic, handler;
    uint64_t order;
};
/* Announces deliveries that will be queued later, for example because they wait for an earlier event of their own ID. A
 * handler with `send_many` then briefly delays the events that come after them in order. */
void kap_dispatch_announce(struct kap_dispatch *d, const struct kap_dispatch_position *v, size_t n);
/* Cancels the delivery of exactly this event, typically because another member has delivered it meanwhile. Returns
 * false if there is no such delivery, or if the event is already being sent to the endpoint. A cancelled delivery has
 * no outcome. */
bool kap_dispatch_cancel(struct kap_dispatch *d, const struct kap_event *ev, struct kap_str handler);
/* Returns whether a delivery for this event ID has to wait for the pause after a combined message (burst.h). That is
 * never so for a contact, whose pages have deadlines. */
bool kap_dispatch_is_paused(struct kap_dispatch *d, struct kap_str topic, struct kap_str handler, struct kap_str id);
/* Reports that the delivery for this event ID has ended, on whichever member, or that the caller has discarded it. Its
 * failure is then no longer listed or counted. With `may_return` the same event may be queued again, so its attempts
 * that may have arrived still count against their limit. */
void kap_dispatch_note_ended(struct kap_dispatch *d, struct kap_str topic, struct kap_str handler, struct kap_str id,
                             bool may_return);

enum kap_delivery_state {
    KAP_DELIVERY_WAITING,  /* No attempt was made yet. */
    KAP_DELIVERY_RUNNING,  /* An attempt is in progress. */
    KAP_DELIVERY_RETRYING, /* An attempt has failed, and the next one has not begun. */
};

/* A pending delivery, as kap_dispatch_each() lists it. Strings are borrowed for the call. */
struct kap_delivery_info {
    struct kap_str topic, handler, event;
    struct kap_str kind; /* Kind of the handler. Empty if the handler is not defined. */
    enum kap_delivery_state state;
    enum kap_level level;
    int64_t time_ns;   /* Time of the event's data. */
    int64_t since_ns;  /* When the event arrived, by the wall clock. */
    unsigned failed;   /* Number of failed attempts. */
    const char *error; /* Error of the latest failed attempt, or "". */
};
/* Calls `fn` for at most `max` pending deliveries, grouped by handler, with the dispatcher's lock held. Returns the
 * number of all pending deliveries. */
size_t kap_dispatch_each(struct kap_dispatch *d, size_t max, void (*fn)(void *ctx, const struct kap_delivery_info *i),
                         void *ctx);

/* Sets the lease: events may be sent only until `until_ns`, by the monotonic clock. It is INT64_MAX initially. The
 * lease ensures that after a pause of the process or a network partition nothing is sent until this member has contact
 * with its cluster again, since another member may have delivered the events. Requests that no endpoint has accepted
 * when the lease ends are cancelled. `rule` delays events further while other members are unreachable. Always call this
 * function from the same thread. */
void kap_dispatch_set_lease(struct kap_dispatch *d, int64_t until_ns, const struct kap_reachability_rule *rule);

/* Statistics of one handler of one topic. Strings are borrowed for the call. */
struct kap_dispatch_stats {
    struct kap_str topic, handler;
    /* Deliveries that wait, and deliveries with an attempt in progress. */
    size_t pending, running;
    /* Totals of successful deliveries, failed attempts and deliveries that were given up. */
    uint64_t sent, failed, given_up;
    /* The sum of the times from the arrival of an event to its successful delivery. */
    int64_t delay_ns;
    /* The handler is presumed down (its circuit breaker is open). */
    bool is_down;
    /* How long the handler has had pending deliveries without a success, not counting its own pauses. */
    int64_t stuck_ns;
    /* How long all attempts have failed. 0 if the latest one succeeded. */
    int64_t failing_ns;
    /* Deliveries that have failed here recently and have not ended, even if another member has them now, and the time
     * since the first of their failures. Both are 0 if `failing_ns` is. */
    size_t failing;
    int64_t oldest_failure_ns;
    /* Error of the latest failed attempt, or "". */
    const char *error;
};
/* Calls `fn` for each handler, in byte order of topic and handler ID, with the dispatcher's lock held. */
void kap_dispatch_each_stats(struct kap_dispatch *d, void (*fn)(void *ctx, const struct kap_dispatch_stats *s),
                             void *ctx);

#endif
