/* The dispatcher's threads, which send alert events. A job is one request or message to an endpoint. One thread runs
 * the jobs of all HTTP handlers with libcurl's multi interface, and never blocks on an endpoint. A pool of threads runs
 * the jobs of handlers that block, such as smtp and exec. dispatch_start.c creates the jobs, dispatch_retry.c processes
 * their results, and dispatch_impl.h explains the structures. Static functions are called without the dispatcher's lock
 * unless their comment says otherwise. */
#include "alerts/notify/dispatcher/dispatch_impl.h"

#include "alerts/notify/content/group_texts.h"
#include "alerts/notify/content/rule_facts.h"
#include "base/daemon/quarantine.h"
#include "base/daemon/shadow.h"
#include "base/memory/mem.h"
#include "base/threads/thread.h"
#include "base/time/duration.h"

#include <stdatomic.h>

enum { FATAL_S = 30 }; /* The watchdog ends the process if the HTTP thread makes no progress for this many seconds. */
/* An obsolete request that TCP has not acknowledged for this long after it was sent may be aborted. */
#define UNACKNOWLEDGED_NS KAP_S
#define CUT_OFF_ERROR "this member has lost contact with its cluster, another member may deliver the event"

/* Returns an array with the verdict `all` for each attempt of the job. The caller frees it. */
static enum kap_verdict *make_verdicts(const struct job *j, enum kap_verdict all)
{
    enum kap_verdict *v = kap_alloc(j->n * sizeof *v);
    for (size_t i = 0; i < j->n; i++)
        v[i] = all;
    return v;
}

/* Stores the text that a handler reports to have sent, for the history. */
static void keep_content(void *attempt, struct kap_str text)
{
    struct job *j = attempt;
    kap_buf_reset(&j->sent_text);
    kap_sent_text(&j->sent_text, text, (struct kap_strings){ 0 });
    j->sent_bytes = text.n;
}

/* Fills the environment that the handler gets for this job. */
static void set_env(const struct kap_dispatch *d, struct job *j, struct kap_handler_env *env)
{
    kap_topics_get_env(d->opts.topics, j->handler->type, env);
    env->may_send = dispatch_may_send;
    env->record_content = d->opts.on_attempt ? keep_content : NULL;
    env->attempt = j;
    env->must_verify_connection = j->needs_new_connection;
    env->links.handler = j->handler->id;
    env->receiver = j->handler->rules.receiver ? kap_sym_str(j->handler->rules.receiver) : KAP_STR("");
    env->links.is_summary = j->n > 1;
    env->is_stopping = &d->is_stopping;
}

/* Finishes the job with the same verdict for all its attempts, and frees it. */
static void finish_all(struct kap_dispatch *d, struct job *j, enum kap_verdict verdict, const char *error,
                       bool has_response)
{
    KAP_AUTO_FREE enum kap_verdict *verdicts = make_verdicts(j, verdict);
    kap_lock(&d->lock);
    dispatch_finish_job(d, j, verdicts, error, has_response);
    kap_unlock(&d->lock);
}

/* Returns the event of attempt `i` with the handler's `title` and `text` applied. The caller owns the reference. */
static struct kap_event *prepare_event(const struct job *j, size_t i, struct kap_handler_env *env)
{
    return kap_handler_apply_texts(j->handler, kap_event_ref(j->attempts[i].ev), &j->attempts[i].ev, 1, env);
}

/* Stores the job's events in `ret`, and returns their number. An alert that waited for several repetitions of a contact
 * is listed once. */
static size_t list_events(const struct job *j, struct kap_event **ret)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    struct kap_map *seen = kap_map_new();
    size_t n = 0;
    for (size_t i = 0; i < j->n; i++) {
        struct kap_event *ev = j->attempts[i].ev;
        kap_buf_reset(&key);
        kap_buf_add(&key, ev->topic);
        kap_buf_addc(&key, (char)ev->level);
        kap_buf_add(&key, ev->id);
        if (!kap_map_put(seen, kap_buf_str(&key), ev))
            ret[n++] = ev;
    }
    kap_map_free(seen);
    return n;
}

/* Returns the one event that the job sends: that of its only attempt, or a summary of all its events. For a summary it
 * also updates `env->links`, with memory from `arena`. The caller owns the reference. */
static struct kap_event *make_event_to_send(const struct job *j, struct kap_handler_env *env, struct kap_arena *arena)
{
    struct kap_link_env *links = &env->links;
    if (j->n == 1)
        return prepare_event(j, 0, env);
    struct kap_event **events = KAP_ARENA_ARRAY(arena, struct kap_event *, j->n);
    const size_t n = list_events(j, events);
    links->is_summary = n > 1;
    if (n == 1)
        return prepare_event(j, 0, env);
    KAP_AUTO_BUF struct kap_buf title = { 0 };
    const struct kap_dispatch_options *opts = &j->dispatch->opts;
    links->is_incident = opts->describe && opts->describe(opts->ctx, events, n, &title);
    struct kap_rule_facts rule = { 0 };
    if (env->find_rule_facts)
        env->find_rule_facts(env->ctx, events[0], arena, &rule);
    struct kap_event *summary = kap_burst_summary(events, n, kap_buf_str(&title), rule.uses_classic_texts);
    links->title = title.n ? kap_arena_str(summary->arena, kap_buf_str(&title))
                           : kap_str(kap_arena_printf(summary->arena, "%zu alerts", n));
    return kap_handler_apply_texts(j->handler, summary, events, n, env);
}

/* --- Attribution of crashes --- */

/* Records what a thread is working on, so that a crash can be attributed to the handler or the delivery. Work that has
 * crashed twice is quarantined, which means that it is not tried again (base/daemon/quarantine.h). */
struct crash_context {
    struct kap_work handler, delivery;
};

static void begin_crash_context(struct crash_context *c, const struct job *j)
{
    const struct kap_event *ev = j->attempts[0].ev;
    c->handler = (struct kap_work){ KAP_WORK_HANDLER, { ev->topic, j->handler->id } };
    c->delivery = (struct kap_work){ KAP_WORK_DELIVERY, { ev->topic, j->handler->id, ev->id }, (uint64_t)ev->time_ns };
    kap_work_begin(&c->handler);
    if (j->n == 1) /* The crash of a job with several events is attributed to the handler alone. */
        kap_work_begin(&c->delivery);
}

static void end_crash_context(const struct crash_context *c)
{
    kap_work_end(&c->handler);
}

/* Returns whether the delivery or its handler is quarantined, and sets the verdict for that case. The events of a
 * quarantined handler are retried, so they stay pending. A quarantined delivery is given up, so that it does not block
 * later events of its ID. */
static bool is_quarantined(const struct crash_context *c, const struct job *j, enum kap_verdict *ret,
                           struct kap_error *err)
{
    if (j->n == 1 && kap_quarantine_check(&c->delivery, err) != KAP_OK) {
        *ret = KAP_GIVE_UP;
        return true;
    }
    *ret = KAP_RETRY;
    return kap_quarantine_check(&c->handler, err) != KAP_OK;
}

/* --- The pool --- */

/* Reports all events as sent without sending them. This replaces the attempt in shadow mode, in which the server must
 * have no effects. */
static void simulate_send(const struct job *j, const struct kap_handler_env *env, enum kap_verdict *verdicts)
{
    for (size_t i = 0; i < j->n; i++)
        verdicts[i] = KAP_SENT;
    if (!j->handler->type->sends_event)
        kap_record_content(env, j->attempts[0].ev->message);
}

void dispatch_run_blocking(void *job)
{
    struct job *j = job;
    struct kap_dispatch *d = j->dispatch;
    struct kap_handler_env env;
    struct kap_error err = { 0 };
    const struct kap_handler *h = j->handler;
    set_env(d, j, &env);
    KAP_AUTO_FREE enum kap_verdict *verdicts = make_verdicts(j, KAP_RETRY);
    struct crash_context context;
    begin_crash_context(&context, j);
    j->is_send_denied = d->is_stopping;
    if (j->is_send_denied || is_quarantined(&context, j, &verdicts[0], &err)) {
        /* No attempt is made. */
    } else if (kap_is_shadow()) {
        simulate_send(j, &env, verdicts);
    } else if (j->n > 1 && h->type->send_many) {
        struct kap_event **evs = KAP_ARRAY(struct kap_event *, j->n);
        for (size_t i = 0; i < j->n; i++)
            evs[i] = prepare_event(j, i, &env);
        h->type->send_many(h->options, &env, evs, j->n, verdicts, &err);
        for (size_t i = 0; i < j->n; i++)
            kap_event_unref(evs[i]);
        kap_free((void *)evs);
    } else {
        KAP_AUTO_ARENA struct kap_arena *arena = j->n > 1 ? kap_arena_new_small() : NULL;
        struct kap_event *ev = make_event_to_send(j, &env, arena);
        verdicts[0] = kap_handler_attempt(h->type, h->options, &env, ev, &err);
        for (size_t i = 1; i < j->n; i++)
            verdicts[i] = verdicts[0];
        kap_event_unref(ev);
    }
    end_crash_context(&context);
    kap_lock(&d->lock);
    dispatch_release_quota(d, j);
    dispatch_finish_job(d, j, verdicts, j->is_send_denied && !err.msg[0] ? CUT_OFF_ERROR : err.msg, false);
    kap_unlock(&d->lock);
}

/* --- The HTTP thread --- */

/* Keeps the job's libcurl handle for the next request, unless one is kept already. */
static void keep_handle(struct kap_dispatch *d, struct job *j)
{
    if (!d->idle_easy)
        d->idle_easy = KAP_STEAL(j->http->easy);
}

/* Sets the job's request. If there is none, returns the verdict on the job, with the reason of a failure in `err`. */
static enum kap_verdict make_request(struct kap_dispatch *d, struct job *j, struct kap_error *err)
{
    if (!dispatch_is_due(j))
        return KAP_SENT;
    if (!j->handler) { /* This is retried, because the handler may still be defined. */
        const struct handler_queue *hq = j->attempts[0].queue->handler_queue;
        kap_fail(err, KAP_ENOTFOUND, "handler \"%s\" of topic \"%s\" does not exist", hq->handler, hq->topic);
        return KAP_RETRY;
    }
    struct kap_handler_env env;
    struct crash_context context;
    enum kap_verdict verdict;
    set_env(d, j, &env);
    begin_crash_context(&context, j);
    if (!is_quarantined(&context, j, &verdict, err)) {
        KAP_AUTO_ARENA struct kap_arena *arena = j->n > 1 ? kap_arena_new_small() : NULL;
        struct kap_event *ev = make_event_to_send(j, &env, arena);
        const enum kap_status status = kap_http_send_new(j->handler->type, j->handler->options, &env, ev, &d->idle_easy,
                                                         &j->http, err);
        verdict = status == KAP_ENOTFOUND ? KAP_SENT : KAP_GIVE_UP;
        kap_event_unref(ev);
    }
    end_crash_context(&context);
    return verdict;
}

bool dispatch_build_request(struct kap_dispatch *d, struct job *j)
{
    struct kap_error err = { 0 };
    const enum kap_verdict verdict = make_request(d, j, &err);
    if (j->http)
        return true;
    finish_all(d, j, verdict, err.msg, false);
    return false;
}

/* Builds the job's request and starts its transfer. */
static void start_http_job(struct kap_dispatch *d, struct job *j)
{
    if (!dispatch_build_request(d, j))
        return;
    if (kap_is_shadow()) {
        keep_handle(d, j);
        finish_all(d, j, KAP_SENT, "", true);
        return;
    }
    curl_easy_setopt(j->http->easy, CURLOPT_PRIVATE, j);
    TAILQ_INSERT_HEAD(&d->transfers, j, link);
    curl_multi_add_handle(d->multi, j->http->easy);
}

/* Removes the job from libcurl and from the list of transfers, which aborts an unfinished request. */
static void end_transfer(struct kap_dispatch *d, struct job *j)
{
    curl_multi_remove_handle(d->multi, j->http->easy);
    TAILQ_REMOVE(&d->transfers, j, link);
}

/* Aborts the requests that must not arrive any more, because they were cancelled or this member's lease for sending has
 * ended. Otherwise TCP would deliver them when the network works again, however late. A request that the endpoint's
 * host has received continues, and so does one that opens an incident which this attempt has closed. */
static void abort_obsolete_requests(struct kap_dispatch *d)
{
    for (struct job *j = TAILQ_FIRST(&d->transfers), *next; j; j = next) {
        next = TAILQ_NEXT(j, link);
        kap_lock(&d->lock);
        const bool is_obsolete = dispatch_is_obsolete(d, j);
        kap_unlock(&d->lock);
        const bool was_sent = j->cleared_ns;
        if (!is_obsolete || (was_sent && dispatch_now(d) - j->cleared_ns < UNACKNOWLEDGED_NS))
            continue;
        if (was_sent && (kap_http_send_has_closed(j->http) || !kap_http_send_cancel(j->http))) {
            /* This is checked now, because after a long suspension of the process the request times out before its
             * response is read. */
            kap_http_send_check_late(j->http);
            continue;
        }
        end_transfer(d, j);
        j->is_send_denied = true;
        finish_all(d, j, KAP_RETRY, CUT_OFF_ERROR, false);
    }
}

/* Lets libcurl advance the transfers, and processes those that it has completed: sends a redirected or amended request
 * again, and finishes the other jobs. */
static void drive_transfers(struct kap_dispatch *d)
{
    int nrunning, nmessages;
    const CURLMsg *m;
    curl_multi_perform(d->multi, &nrunning);
    while ((m = curl_multi_info_read(d->multi, &nmessages))) {
        if (m->msg != CURLMSG_DONE)
            continue;
        CURL *easy = m->easy_handle;
        const CURLcode code = m->data.result;
        struct job *j;
        curl_easy_getinfo(easy, CURLINFO_PRIVATE, (char **)&j);
        if (kap_http_send_again(j->http, j->handler->type, code)) {
            curl_multi_remove_handle(d->multi, easy);
            curl_multi_add_handle(d->multi, easy);
            continue;
        }
        end_transfer(d, j);
        struct kap_error err = { 0 };
        struct crash_context context;
        begin_crash_context(&context, j);
        const enum kap_verdict verdict = kap_http_send_evaluate(j->http, j->handler->type, code, &err);
        end_crash_context(&context);
        keep_handle(d, j);
        finish_all(d, j, verdict, err.msg, code == CURLE_OK);
    }
}

static void await_endpoints(struct kap_dispatch *d, int pause_ms)
{
    kap_wait_begin("endpoints");
    curl_multi_poll(d->multi, NULL, 0, pause_ms, NULL);
    kap_wait_end();
}

void *dispatch_run_http_thread(void *arg)
{
    struct kap_dispatch *d = arg;
    struct kap_watched_thread watched = { .name = "the dispatcher", .fatal_s = FATAL_S };
    kap_watched_begin(&watched);
    for (bool waited = false; !d->is_stopping; kap_progress_made()) {
        kap_lock(&d->lock);
        const int pause_ms = dispatch_run_wakeups(d);
        struct job *j = dispatch_take_job(&d->http_jobs);
        const bool has_obsolete = d->has_cancelled_jobs || dispatch_now(d) > atomic_load(&d->lease_ns);
        d->has_cancelled_jobs = false;
        kap_unlock(&d->lock);
        if (has_obsolete)
            abort_obsolete_requests(d);
        if (j)
            start_http_job(d, j); /* The new job starts first, because driving the transfers takes time. */
        if (j || waited)
            drive_transfers(d);
        else
            await_endpoints(d, pause_ms);
        waited = !j && !waited;
    }
    kap_watched_end(&watched);
    return NULL;
}
