/* Internal structures and functions of the dispatcher, which sends alert events to external endpoints and retries when
 * that fails. dispatch.h has the interface and the guarantees. Only the files dispatch*.c include this header.
 *
 * Terms:
 * - A delivery is the sending of one event to one handler. An attempt is one try at it.
 * - A handler queue has all deliveries of one handler of one topic. It consists of one ID queue for each event ID. Only
 *   the first delivery of an ID queue is attempted, which keeps the events of an ID in order.
 * - An ID queue is ready when its first delivery may be attempted as soon as the handler's limits allow. It then waits
 *   in one of the two tracks of a send queue: that for first attempts, or that for retries.
 * - A send queue decides what is sent next, and when. Most handler queues have their own. Those of one contact in all
 *   topics, or of all calls to one number, share a send queue (dispatch_pages.c).
 * - A job is one request or message to an endpoint. It carries one attempt, or several if events are batched or
 *   combined.
 * - The lease is the time until which this member of the cluster may send. After it, another member may deliver the
 *   same events.
 * - The caller, in comments on fields, is the dispatcher's user, which queues and cancels deliveries and receives their
 *   outcomes (cluster/alerts/alerts.c).
 *
 * The path of a delivery:
 * 1. kap_dispatch_send_all() appends it to its ID queue, which becomes ready (dispatch.c).
 * 2. dispatch_start_jobs() takes ready ID queues from a track and creates a job (dispatch_start.c).
 * 3. The HTTP thread runs the job, or a thread of the pool does if the handler blocks (dispatch_run.c). Each
 *    destination server has a quota of the pool's threads (dispatch_quotas.c).
 * 4. dispatch_finish_job() removes the delivery, or sets a wakeup that makes its ID queue ready again for a retry
 *    (dispatch_retry.c).
 *
 * Threads: kap_dispatch.lock protects all these structures, and the functions require it unless their comment says
 * otherwise. A job belongs to the thread that runs it. Times are by the monotonic clock. */
#ifndef KAP_ALERTS_NOTIFY_DISPATCH_IMPL_H
#define KAP_ALERTS_NOTIFY_DISPATCH_IMPL_H

#include "alerts/notify/dispatcher/awaited_events.h"
#include "alerts/notify/dispatcher/burst.h"
#include "alerts/notify/dispatcher/dispatch.h"
#include "alerts/notify/dispatcher/http_send.h"
#include "alerts/state/escalation/pages.h"
#include "base/containers/heap.h"
#include "base/containers/map.h"
#include "base/numbers/random.h"
#include "base/threads/lock.h"
#include "base/threads/pool.h"

#include <sys/queue.h>

/* After this many consecutive failures, a track makes only one attempt at a time, with pauses in between. */
#define THROTTLE_AFTER_FAILURES 5
#define POOL_THREADS 512 /* The most threads for handlers that block. */

/* A timer in the heap kap_dispatch.wakeups. When it is due, the HTTP thread starts the jobs that its send queue may
 * start. */
struct wakeup {
    int64_t at_ns;
    /* Orders wakeups with the same `at_ns` by when they were set. */
    uint64_t seq;
    /* Index in the heap plus 1, or 0 while the wakeup is not set. */
    size_t heap_pos;
    struct send_queue *send_queue;
    /* The ID queue that becomes ready for its retry. NULL in the wakeup of the send queue itself. */
    struct id_queue *queue;
};

/* One event that waits in an ID queue to be sent. */
struct delivery {
    struct delivery *next;
    /* The delivery holds a reference to the event. */
    struct kap_event *ev;
    /* The sort keys among the handler's first attempts: the position that the caller gave, then a number that increases
     * with each queued delivery. */
    uint64_t order, seq;
    /* Number of attempts that failed before the delivery was queued here. */
    unsigned earlier_failures;
    /* The alert is sent at once in a message of its own, although the handler is combining alerts
     * (alerts/notify/dispatcher/burst.h). */
    bool is_sent_alone;
    /* Another member tries the event if it is refused here. */
    bool passes_on_refusal;
    /* When the event arrived. */
    int64_t arrived_ns;
};

/* The failed attempts at an event that will be retried, for the list of pending deliveries and the statistics. They are
 * kept in the ID queue and not in the delivery, because between two attempts the caller may cancel the delivery, and
 * another member may make the next one. */
struct failure {
    /* The event's level, the time of its data and the time of its arrival. Together they identify the event. */
    enum kap_level level;
    int64_t time_ns, arrived_ns;
    /* When the first attempt failed, and when the failure no longer counts unless another one fails. */
    int64_t since_ns, expires_ns;
    /* Number of failed attempts at the event so far. */
    unsigned failed;
    char error[]; /* The reason of the latest failure. */
};

/* The deliveries of one event ID to one handler, oldest first. Only the first one is attempted. The queue exists as
 * long as it has a delivery or a failure. */
struct id_queue {
    struct handler_queue *handler_queue;
    /* Linked list of the deliveries. */
    struct delivery *first;
    /* Number of attempts at the first delivery since it was queued, including a running one. */
    unsigned attempts;
    /* Number of attempts that ended with KAP_UNSURE, which means that the event may have arrived. */
    unsigned unsure_attempts;
    /* The job that is attempting the first delivery, or NULL. */
    struct job *job;
    /* In a shared or rate-limited send queue, the highest level that waits for the first delivery. Otherwise it is OK.
     */
    enum kap_level urgency;
    /* The track in which the queue is ready, or from which its latest attempt started. */
    struct track *track;
    /* Owned. NULL if no attempt has failed since the last delivery ended. */
    struct failure *failure;
    /* Orders the ready queues in the track for retries by when they became ready. */
    uint64_t ready_seq;
    /* Index in the track's heap `ready` plus 1, or 0 if the queue is not ready. */
    size_t ready_pos;
    /* Set while the first delivery waits for its retry. */
    struct wakeup wakeup;
};

/* Schedules either the first attempts or the retries of a handler. They are separate, so that events that the endpoint
 * keeps rejecting do not delay new ones. */
struct track {
    /* The ID queues that are ready, with the next one to start on top. */
    struct kap_heap ready;
    /* Number of this track's attempts in progress. */
    size_t running;
    /* Number of this track's failed attempts since the handler's latest success. */
    unsigned failures;
    /* No attempt starts before this time while `failures` is at least THROTTLE_AFTER_FAILURES. */
    int64_t retry_at_ns;
};

/* The ready ID queues of one destination, with the state that decides when the next attempt may start. */
struct send_queue {
    struct track first_attempts, retries;
    /* The track that started the latest job. If both tracks can start one, the other track goes next. */
    const struct track *latest_track;
    /* When the latest job of `first_attempts` started. */
    int64_t first_attempt_ns;
    /* Number of all queued deliveries, and of those among them with an attempt in progress. */
    size_t pending, running;
    /* When the latest delivery succeeded or, during a pause between messages, when that ends. */
    int64_t progress_ns;
    /* For how long connections to the endpoint have succeeded. Used while other members are unreachable. */
    struct kap_reachability reachability;
    /* When the latest delivery succeeded. */
    int64_t last_success_ns;
    /* While other members are unreachable, no attempt starts before this time. That attempt checks `reachability`
     * again. */
    int64_t next_probe_ns;
    /* Positions of deliveries that the caller has announced and not queued yet. */
    struct kap_awaited awaited;
    /* So many attempts have failed in a row that the handler is presumed down. The next success clears the flag. */
    bool is_down;
    /* A paging service has answered with 429, and deliveries have been waiting ever since. The worst alerts go first
     * meanwhile, and the handler counts as failing. */
    bool is_rate_limited;
    /* No attempt starts before this time, for example because the endpoint has asked for that with Retry-After. */
    int64_t retry_after_ns;
    /* Decides when alerts are combined into one message, if the handler notifies people. */
    struct kap_burst burst;
    /* Token bucket of the rate limit: the number of attempts that may start now. */
    double tokens;
    /* When `tokens` was last refilled, or 0 if it never was. */
    int64_t refilled_ns;
    /* When the urgency of the ready ID queues was last updated. */
    int64_t sorted_ns;
    /* Set while a ready ID queue has to wait, for example for the rate limit. */
    struct wakeup wakeup;

    /* --- Used only by shared send queues --- */
    /* Whether the queue is shared, and whether it has calls or SMS. */
    bool is_shared, is_for_phone;
    /* How often the next message has waited for the notifications that replace dropped ones. */
    unsigned nreplacement_waits;
    /* When the latest call counts as over, and when the latest critical alert was sent. */
    int64_t call_ends_ns, last_critical_ns;
};

/* All deliveries of one handler of one topic, with their statistics. */
struct handler_queue {
    /* The names of the topic and the handler, in one allocation that is the key in kap_dispatch.handler_queues. The
     * handler itself is looked up for each job, because it may be redefined. */
    char *topic, *handler;
    /* Maps an event ID to its struct id_queue. */
    struct kap_map *queues;
    /* Points to `own_send_queue` or to a shared one. It changes only while no delivery is pending. */
    struct send_queue *send_queue;
    struct send_queue own_send_queue;
    /* Number of all queued deliveries, and of those among them with an attempt in progress. */
    size_t pending, running;
    /* Time of the earliest failure since the last success, or 0 if there was none. */
    int64_t failing_since_ns;
    /* Since when deliveries have been pending. */
    int64_t pending_since_ns;
    /* When a page was last dropped in favour of a later one, which continues its wait. */
    int64_t replaced_ns;
    /* Number of outcomes that the caller has not yet confirmed with kap_dispatch_send_all(). Until it does, it may
     * queue events that have to go first. */
    size_t unconfirmed;
    /* Since when attempts have found the handler undefined, or 0 if it is defined. */
    int64_t missing_since_ns;
    /* Totals of successful deliveries, failed attempts and deliveries that were given up. */
    uint64_t sent, failed, given_up;
    /* The sum of the times from the arrival of an event to its successful delivery. */
    int64_t delay_ns;
    /* Error of the latest failed attempt. */
    char error[256];
    /* The running call of kap_dispatch_send_all() still has to start the jobs of this handler queue. */
    bool is_touched;
};

/* One delivery's part in a job. */
struct attempt {
    struct id_queue *queue;    /* The attempt is at this queue's first delivery, which stays queued meanwhile. */
    struct kap_event *ev;      /* The attempt holds its own reference to the event. */
    enum kap_page_state state; /* Either all attempts of a job are due, or none is and the job sends nothing. */
    enum kap_verdict verdict;  /* The verdict that the handler has returned. */
};

/* One request or message to an endpoint, which carries the attempts at one or more deliveries of a handler. */
struct job {
    /* Link in the job_list in which the job waits for a thread or a quota, or for its HTTP response. */
    TAILQ_ENTRY(job) link;
    struct send_queue *send_queue;
    /* A reference to the handler. If that does not exist or is disabled, the field is NULL and the job fails. */
    struct kap_handler *handler;
    /* The quota of the destination server, if the job runs in the pool. */
    struct quota *quota;
    /* The request, once the HTTP thread has built it. NULL if the job runs in the pool. */
    struct kap_http_send *http;
    /* When the job was created. */
    int64_t began_ns;
    /* The pause of its queue's burst before the job, which applies again if the job reaches nobody. */
    struct kap_burst_pause former_pause;
    struct kap_dispatch *dispatch;
    /* When dispatch_may_send() first allowed the job to send, or 0 if it has not yet. */
    int64_t cleared_ns;
    /* The job was stopped from sending, for example by dispatch_may_send(). */
    bool is_send_denied;
    /* The job's only delivery was cancelled before it was sent. It is removed when the job ends. */
    bool is_cancelled;
    /* The job must not reuse a connection, so that it proves that the endpoint is reachable. Set if other members are
     * unreachable and the handler has had no recent success. */
    bool needs_new_connection;
    /* The text that a handler without HTTP reports to have sent, for the history. It is truncated, and has no
     * secrets. */
    struct kap_buf sent_text;
    /* Length of `sent_text` before it was truncated. */
    size_t sent_bytes;
    /* Number of `attempts`. */
    size_t n;
    struct attempt attempts[];
};

TAILQ_HEAD(job_list, job);

/* The dispatcher: the queues of all handlers, and the threads that run their jobs. */
struct kap_dispatch {
    struct kap_dispatch_options opts;
    /* Protects the fields below, except the atomic ones and those of the HTTP thread. */
    kap_mutex lock;
    /* kap_dispatch_stop() was called. No further job starts. Running handlers read it without the lock. */
    atomic_bool is_stopping;
    /* Set for good once a delivery is cancelled after a failed attempt. Until then no failure outlasts its delivery, so
     * kap_dispatch_note_ended() takes no lock. */
    atomic_bool has_cancelled_failures;
    /* End of the lease. No event is sent after this time. */
    _Atomic int64_t lease_ns;
    /* How long an endpoint must have been reachable before it gets an event, while other members are unreachable. */
    struct kap_reachability_rule reachability_rule;
    /* A delivery was cancelled during its attempt, so the HTTP thread has to look for requests to abort. */
    bool has_cancelled_jobs;
    /* Source of the jitter of the backoff. */
    struct kap_random random;
    /* Maps the topic, a NUL byte and the handler ID to the struct handler_queue. */
    struct kap_map *handler_queues;
    /* The shared send queues (dispatch_pages.c), and the accounts whose rate limit a page has met
     * (dispatch_accounts.c). The keys of both are hashes. */
    struct kap_map *shared_queues, *limited_accounts;
    /* Result of the latest lookup in `handler_queues`, because the next one is often for the same handler. May be
     * NULL. */
    struct handler_queue *last_found;
    /* The wakeups that are set, with the earliest on top. */
    struct kap_heap wakeups;
    /* The counter for wakeup.seq, delivery.seq and id_queue.ready_seq. */
    uint64_t seq;
    /* Jobs that wait for the HTTP thread. */
    struct job_list http_jobs;
    /* Runs the jobs of handlers that block. */
    struct kap_pool *pool;
    /* The struct quota of each destination server that has jobs for the pool. */
    struct kap_map *quotas;
    /* Runs all HTTP requests and the wakeups. */
    pthread_t http_thread;
    /* When the HTTP thread wakes up by itself. An earlier wakeup has to interrupt its wait. */
    int64_t http_awake_ns;
    /* The libcurl handle that runs the requests. Other threads only call curl_multi_wakeup() on it. */
    CURLM *multi;
    /* Jobs whose HTTP request is in progress. Only the HTTP thread uses the list. */
    struct job_list transfers;
    /* A libcurl handle for the next request to reuse, or NULL. Only the HTTP thread uses it. */
    CURL *idle_easy;
};

/* Returns whether `f`, which may be NULL, is a failure of this delivery's event. The event may have been queued again
 * since it failed. */
static inline bool dispatch_is_failure_of(const struct failure *f, const struct delivery *del)
{
    return f && f->arrived_ns == del->arrived_ns && f->time_ns == del->ev->time_ns && f->level == del->ev->level;
}

/* Returns false if the job sends nothing, and only drops pages that are no longer due. */
static inline bool dispatch_is_due(const struct job *j)
{
    return j->attempts[0].state == KAP_PAGE_DUE;
}

/* --- Queues and scheduling (dispatch.c, dispatch_start.c) --- */
/* Returns the monotonic time. Needs no lock. */
int64_t dispatch_now(const struct kap_dispatch *d);
/* Converts a monotonic time to the wall clock as it is set now. Needs no lock. */
int64_t dispatch_to_wall(const struct kap_dispatch *d, int64_t mono_ns);
/* Removes and returns the first job of the list, or NULL if the list is empty. */
struct job *dispatch_take_job(struct job_list *js);
/* Frees a job with its request and its references. Does not update the queues, and needs no lock. */
void dispatch_free_job(struct job *j);
/* Returns whether the job may send its events now. Handlers call it through kap_handler_env when they have reached
 * their endpoint, right before they send. Returns false if the job is obsolete, or if the endpoint has not been
 * reachable for long enough while other members are unreachable. Call it without the lock. */
bool dispatch_may_send(void *job);
/* Returns whether the job must not be sent, because other members may have delivered its events: it was cancelled, or
 * the lease has ended. */
bool dispatch_is_obsolete(const struct kap_dispatch *d, const struct job *j);
/* Processes the wakeups that are due, which may start jobs. Returns how many milliseconds the HTTP thread may sleep, at
 * most 1000. */
int dispatch_run_wakeups(struct kap_dispatch *d);

/* Sets a wakeup, or moves it to another time. */
void dispatch_set_wakeup(struct kap_dispatch *d, struct wakeup *w, int64_t at_ns);
/* Cancels a wakeup, if it is set. */
void dispatch_clear_wakeup(struct kap_dispatch *d, struct wakeup *w);
/* Puts an ID queue into the track for first attempts or for retries. Does nothing if the queue is empty, running or
 * ready, or waits for its wakeup. Starts no job. */
void dispatch_make_ready(struct kap_dispatch *d, struct id_queue *q);
/* Removes the delivery that the link `at` points to, and makes the ID queue ready for its next one. This may free `q`.
 * Starts no job. */
void dispatch_remove_delivery(struct kap_dispatch *d, struct id_queue *q, struct delivery **at);
/* Starts all jobs that the send queue may start now, and sets its wakeup if the next one has to wait for a certain
 * time. Call it after each change that may allow an attempt. */
void dispatch_start_jobs(struct kap_dispatch *d, struct send_queue *sq);
/* Initializes a send queue that is zero. */
void dispatch_init_send_queue(struct send_queue *sq);
/* Returns a new reference to the handler of the queue, or NULL if it does not exist. */
struct kap_handler *dispatch_find_handler(const struct kap_dispatch *d, const struct handler_queue *hq);

/* --- Results (dispatch_retry.c) --- */
/* Ends a job according to the verdicts of its attempts: removes its deliveries or schedules their retries, starts
 * further jobs, reports the outcomes to the callbacks, and frees `j`. `has_response` says that an HTTP endpoint
 * responded, with whatever status. A job that was cancelled, or was denied before it sent anything, counts as neither
 * an attempt nor a failure, and has no outcomes. Call it without the lock. */
void dispatch_finish_job(struct kap_dispatch *d, struct job *j, const char *error, bool has_response);

/* --- Shared send queues (dispatch_pages.c) --- */
/* Returns the send queue for the present definition of the handler, and creates it if necessary. */
struct send_queue *dispatch_choose_send_queue(struct kap_dispatch *d, struct handler_queue *hq);
/* Returns the urgency of an ID queue that is not empty. */
enum kap_level dispatch_get_urgency(const struct kap_dispatch *d, const struct id_queue *q);
/* Moves the ready ID queues forward whose alerts have got worse. Returns when that has to be done again. */
int64_t dispatch_sort_pages(const struct kap_dispatch *d, struct send_queue *sq);
/* Returns the earliest time for a call that begins with this ID queue. */
int64_t dispatch_plan_call(const struct id_queue *q);
/* Returns the time beyond which the pause of a burst must not delay the ID queue, or INT64_MAX. */
int64_t dispatch_get_page_deadline(const struct id_queue *q);
/* Returns whether a delivery of `other` can be part of a message of `hq`, whose handler is `h`. */
bool dispatch_can_share_job(const struct kap_dispatch *d, const struct handler_queue *hq, const struct kap_handler *h,
                            const struct handler_queue *other);
/* Sets the `state` of the job's attempts. If some are no longer due, only these stay in the job, and the others become
 * ready again. */
void dispatch_check_pages(struct kap_dispatch *d, struct job *j);

/* --- Accounts with a rate limit (dispatch_accounts.c) --- */
/* Records that the service has refused the first delivery of `q` because of its rate limit. The retry must be
 * scheduled already. */
void dispatch_note_rate_limit(struct kap_dispatch *d, const struct id_queue *q, const struct kap_handler *h);
/* Returns until when `q` has to leave the account of its handler to a page, or 0. `h` may be NULL. */
int64_t dispatch_get_account_wait(struct kap_dispatch *d, const struct id_queue *q, const struct kap_handler *h);

/* --- Quotas of the pool (dispatch_quotas.c) --- */
/* Queues a job for the pool. If its destination server has used up its quota, the job waits for that first. */
void dispatch_submit_to_pool(struct kap_dispatch *d, struct job *j);
/* Releases the quota of a finished job, or passes it to the next job that waits for it. */
void dispatch_release_quota(struct kap_dispatch *d, const struct job *j);

/* --- Threads (dispatch_run.c) --- */
void dispatch_run_blocking(void *job);   /* Runs and finishes a job on a thread of the pool. Takes the lock itself. */
void *dispatch_run_http_thread(void *d); /* Main function of the HTTP thread. Takes the lock itself. */
/* Builds the request of a job of the HTTP thread. Returns false if nothing can or needs to be sent, in which case the
 * job is finished and freed. Call it without the lock. */
bool dispatch_build_request(struct kap_dispatch *d, struct job *j);

#endif
