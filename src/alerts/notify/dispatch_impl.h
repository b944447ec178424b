/* What the files of the dispatcher share: dispatch.c schedules attempts, dispatch_run.c has the threads that make them,
 * dispatch_retry.c handles their results, dispatch_stats.c has lists and statistics. */
#ifndef KAP_ALERTS_NOTIFY_DISPATCH_IMPL_H
#define KAP_ALERTS_NOTIFY_DISPATCH_IMPL_H

#include "alerts/notify/awaited_events.h"
#include "alerts/notify/burst.h"
#include "alerts/notify/dispatch.h"
#include "alerts/notify/http_send.h"
#include "base/heap.h"
#include "base/lock.h"
#include "base/map.h"
#include "base/random.h"

#define THROTTLE_AFTER_FAILURES 5 /* failures in a row: attempts of that kind are made one at a time, with pauses */

struct handler_queue;
struct id_queue;
struct track;

struct wakeup { /* an entry of the heap of times */
    int64_t at_ns;
    uint64_t seq;
    size_t heap_pos; /* in the heap, from 1; 0: not there */
    struct handler_queue *handler_queue;
    struct id_queue *queue; /* NULL: the lane itself */
};

struct delivery {
    struct delivery *next;
    struct kap_event *ev;
    uint64_t order, seq;       /* the requested position; the order of queueing */
    unsigned earlier_failures; /* attempts before it was queued */
    bool is_sent_alone;        /* see kap_burst_should_send_alone() */
    int64_t arrived_ns;        /* monotonic, when the event arrived */
};

/* The latest failure of an event that will be retried. Its delivery may be cancelled and queued again meanwhile. */
struct failure {
    enum kap_level level;
    int64_t time_ns, arrived_ns;
    int64_t at_ns; /* monotonic */
    unsigned failed;
    char error[];
};

struct id_queue { /* deliveries of one (topic, handler, event ID), in order */
    struct handler_queue *handler_queue;
    struct delivery *first, **last;
    struct delivery embedded; /* used for the first delivery, as most queues never have another one */
    bool is_embedded_used;
    unsigned attempts;        /* of the first delivery */
    unsigned unsure_attempts; /* those after which the event may have arrived */
    bool is_running;
    bool is_committed;       /* the event was sent to the endpoint, in the present attempt */
    bool is_cancelled;       /* the delivery was cancelled before that: the attempt ends without it */
    struct track *track;     /* in which it is ready, or was last */
    struct failure *failure; /* NULL: none since the latest delivery */
    uint64_t ready_seq;      /* when it became ready */
    size_t ready_pos;        /* in the track's heap, from 1; 0: not there */
    struct wakeup wakeup;
};

/* A handler has one track for first attempts and one for repeated ones, so that rejected events do not delay new
 * ones. */
struct track {
    struct kap_heap ready; /* queues that may start */
    size_t running;
    unsigned failures;   /* in a row */
    int64_t retry_at_ns; /* after many failures: no attempt before this time */
};

struct handler_queue { /* a handler of a topic */
    char *topic, *handler;
    struct kap_map *queues; /* by event ID */
    struct track first_attempts, retries;
    const struct track *latest_track; /* the track that started the latest attempt */
    int64_t first_attempt_ns;         /* the latest first attempt */
    size_t pending, running;
    int64_t failing_since_ns, last_failure_ns; /* the first failure since a delivery, and the latest; 0: none */
    int64_t stuck_since_ns;                    /* since when deliveries are pending, or the latest success since then */
    struct kap_reachability reachability;
    int64_t last_success_ns;    /* the latest delivery */
    int64_t next_probe_ns;      /* while members are unreachable: no attempt before this time */
    struct kap_awaited awaited; /* of a handler that gets events in order */
    bool sends_in_order;        /* it is one */
    size_t unconfirmed;         /* ended attempts whose outcome is not confirmed: see kap_dispatch_send_all() */
    bool is_down;               /* presumed: see dispatch.h */
    int64_t retry_after_ns;     /* the endpoint asked for no attempt before this time */
    struct kap_burst burst;     /* of a handler that sends messages to people */
    double tokens;              /* attempts that the rate limit allows now */
    int64_t refilled_ns;        /* when they were last updated; 0: never */
    int64_t missing_since_ns;   /* since when the handler is undefined; 0: it is defined */
    uint64_t sent, failed, given_up;
    char error[256];
    struct wakeup wakeup;
    bool is_touched;      /* in a call that queues several deliveries */
    bool had_many_queues; /* since it was last idle */
};

struct attempt {
    struct id_queue *queue; /* its first delivery stays in the queue while the attempt runs */
    struct kap_event *ev;   /* a reference */
    unsigned number;        /* number of the attempt at this event, from 1 */
    int64_t arrived_ns;     /* of the delivery */
};

struct job { /* one attempt, or several that are made together */
    struct job *next;
    struct handler_queue *handler_queue;
    struct kap_handler *handler;
    struct quota *quota; /* of a job for the pool */
    struct kap_http_send *http;
    struct job *next_transfer, *prev_transfer; /* HTTP requests in progress; used by the HTTP thread only */
    int64_t began_ns;                          /* monotonic */
    struct kap_dispatch *dispatch;
    int64_t cleared_ns;  /* when its events were sent; 0: not yet */
    bool is_send_denied; /* its events must not be sent now */
    bool
        needs_new_connection; /* members are unreachable, and the endpoint has not answered recently: a new connection is used */
    struct kap_buf sent_text; /* the content of the notification, as reported by the handler */
    size_t sent_bytes;        /* before it was truncated */
    size_t n;
    struct attempt attempts[];
};

struct job_list {
    struct job *first, **last;
};

struct kap_dispatch {
    struct kap_dispatch_options opts;
    kap_mutex lock;                          /* all below */
    pthread_cond_t job_queued, thread_ended; /* for the pool: a job is waiting; for free(): a thread has ended */
    bool is_stopping;
    atomic_bool stop_flag;              /* the same as `is_stopping`, for handlers */
    atomic_bool has_cancelled_failures; /* else kap_dispatch_note_ended() has nothing to do, and takes no lock */
    _Atomic int64_t lease_ns;           /* no event is sent after this time */
    struct kap_reachability_rule reachability_rule;
    bool has_cancelled_jobs; /* attempts with cancelled deliveries have to be ended */
    struct kap_random random;
    struct kap_map *handler_queues;
    struct handler_queue *last_found; /* the result of the latest search, as the next one is often for the same lane */
    size_t nqueues;                   /* of all lanes */
    struct kap_heap wakeups;
    uint64_t seq, delivery_seq;
    struct job_list http_jobs, pool_jobs;
    struct kap_map *quotas; /* of the servers that have jobs for the pool */
    unsigned threads, idle_threads;
    unsigned finishing_threads; /* threads of the pool that are about to take a job */
    pthread_t http_thread;
    int64_t http_awake_ns; /* when that thread next checks the times without a signal */
    CURLM *multi;
    struct job *transfers; /* the HTTP thread's */
    CURL *idle_easy;       /* a handle for reuse; the HTTP thread's */
};

/* Whether the failure is of this event, which may have been queued again since. */
static inline bool dispatch_is_failure_of(const struct failure *f, const struct delivery *del)
{
    return f && f->arrived_ns == del->arrived_ns && f->time_ns == del->ev->time_ns && f->level == del->ev->level;
}

/* dispatch.c */
int64_t dispatch_now(const struct kap_dispatch *d);
int64_t dispatch_to_wall(const struct kap_dispatch *d, int64_t mono_ns); /* converts to the present wall clock */
struct job *dispatch_take_job(struct job_list *js);                      /* with the lock held */
void dispatch_free_job(struct job *j);
/* For kap_handler_env.may_send: the job is connected to its endpoint and asks whether it may send. */
bool dispatch_may_send(void *job);
/* Whether all its deliveries were cancelled, or the lease has ended, so that other members may have made them. With the
 * lock held. */
bool dispatch_is_obsolete(const struct kap_dispatch *d, const struct job *j);
/* Ends a job whose events were not sent. This does not count as a failure. With the lock held; j is freed. */
void dispatch_abort_job(struct kap_dispatch *d, struct job *j);
/* Queues the jobs that are due; returns how long to sleep, in milliseconds. With the lock held. */
int dispatch_run_wakeups(struct kap_dispatch *d);

/* With the lock held: */
void dispatch_add_job(struct job_list *js, struct job *j);
void dispatch_set_wakeup(struct kap_dispatch *d, struct wakeup *w, int64_t at_ns);
void dispatch_clear_wakeup(struct kap_dispatch *d, struct wakeup *w);
void dispatch_make_ready(struct kap_dispatch *d, struct id_queue *q);
struct kap_event *dispatch_remove_delivery(struct id_queue *q, struct delivery **at);
void dispatch_release_queue(struct kap_dispatch *d, struct id_queue *q, struct kap_str event_id);
void dispatch_start_jobs(struct kap_dispatch *d, struct handler_queue *hq);
void dispatch_forget_failure(struct id_queue *q);

/* dispatch_retry.c */
/* Processes the results of a job: one verdict for each of its attempts. Called with the lock held, which is released
 * during the report; j is freed. `answered`: the endpoint has sent any answer. */
void dispatch_finish_job(struct kap_dispatch *d, struct job *j, const enum kap_verdict *verdicts, const char *error,
                         bool has_response);

/* dispatch_quotas.c */
/* False: the job's server has its share of the pool, and the job waits for its turn. */
bool dispatch_acquire_quota(struct kap_dispatch *d, struct job *j);
/* Queues the next job of that server for the calling thread. */
void dispatch_release_quota(struct kap_dispatch *d, const struct job *j);
void dispatch_free_quotas(struct kap_dispatch *d); /* with their jobs, after the threads have ended */

/* dispatch_run.c */
void *dispatch_run_pool_thread(void *d); /* a thread of the pool */
void *dispatch_run_http_thread(void *d); /* the thread of HTTP requests */
void dispatch_free_transfers(struct kap_dispatch *d);

#endif
