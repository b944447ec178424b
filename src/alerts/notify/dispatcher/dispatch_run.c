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

static void set_verdicts(struct job *j, enum kap_verdict verdict)
{
    for (size_t i = 0; i < j->n; i++)
        j->attempts[i].verdict = verdict;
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

/* --- Attempts --- */

/* Passes all events of the job to a handler with `send_many`, which gives each its own verdict. */
static void send_batch(struct job *j, struct kap_handler_env *env, struct kap_error *err)
{
    KAP_AUTO_FREE struct kap_event **events = KAP_ARRAY(struct kap_event *, j->n);
    KAP_AUTO_FREE enum kap_verdict *verdicts = KAP_ARRAY(enum kap_verdict, j->n);
    for (size_t i = 0; i < j->n; i++) {
        events[i] = prepare_event(j, i, env);
        verdicts[i] = KAP_RETRY;
    }
    j->handler->type->send_many(j->handler->options, env, events, j->n, verdicts, err);
    for (size_t i = 0; i < j->n; i++) {
        kap_event_unref(events[i]);
        j->attempts[i].verdict = verdicts[i];
    }
}

/* Passes one event for the whole job to its handler. An HTTP handler only builds the job's request, and the verdict
 * counts if it has not. */
static enum kap_verdict send_single(struct job *j, struct kap_handler_env *env, struct kap_error *err)
{
    const struct kap_handler *h = j->handler;
    KAP_AUTO_ARENA struct kap_arena *arena = j->n > 1 ? kap_arena_new_small() : NULL;
    struct kap_event *ev = make_event_to_send(j, env, arena);
    enum kap_verdict verdict = KAP_GIVE_UP;
    if (!h->type->build)
        verdict = kap_handler_attempt(h->type, h->options, env, ev, err);
    else if (kap_http_send_new(h->type, h->options, env, ev, &j->dispatch->idle_easy, &j->http, err) == KAP_ENOTFOUND)
        verdict = KAP_SENT;
    kap_event_unref(ev);
    return verdict;
}

/* Runs the job's handler and sets the verdicts, or has it build the request that will decide them. */
static void run_handler(struct job *j, struct kap_error *err)
{
    const struct kap_handler_type *type = j->handler->type;
    struct kap_handler_env env;
    struct crash_context context;
    set_env(j->dispatch, j, &env);
    begin_crash_context(&context, j);
    if (j->n == 1 && kap_quarantine_check(&context.delivery, err) != KAP_OK) {
        set_verdicts(j, KAP_GIVE_UP); /* Otherwise it would block the later events of its ID. */
    } else if (kap_quarantine_check(&context.handler, err) != KAP_OK) {
        set_verdicts(j, KAP_RETRY);               /* The events of a quarantined handler stay pending. */
    } else if (!type->build && kap_is_shadow()) { /* In shadow mode the server must have no effects. */
        set_verdicts(j, KAP_SENT);
        if (!type->sends_event)
            kap_record_content(&env, j->attempts[0].ev->message);
    } else if (!type->build && type->send_many && j->n > 1) {
        send_batch(j, &env, err);
    } else {
        set_verdicts(j, send_single(j, &env, err));
    }
    end_crash_context(&context);
}

void dispatch_run_blocking(void *job)
{
    struct job *j = job;
    struct kap_error err = { 0 };
    j->is_send_denied = j->dispatch->is_stopping;
    if (!j->is_send_denied)
        run_handler(j, &err);
    dispatch_finish_job(j->dispatch, j, j->is_send_denied && !err.msg[0] ? CUT_OFF_ERROR : err.msg, false);
}

/* --- The HTTP thread --- */

bool dispatch_build_request(struct kap_dispatch *d, struct job *j)
{
    const struct handler_queue *hq = j->attempts[0].queue->handler_queue;
    struct kap_error err = { 0 };
    if (!dispatch_is_due(j)) {
        set_verdicts(j, KAP_SENT);
    } else if (j->handler) {
        run_handler(j, &err);
    } else {
        set_verdicts(j, KAP_RETRY); /* The handler may still be defined. */
        kap_fail(&err, KAP_ENOTFOUND, "handler \"%s\" of topic \"%s\" does not exist", hq->handler, hq->topic);
    }
    if (j->http)
        return true;
    dispatch_finish_job(d, j, err.msg, false);
    return false;
}

/* Builds the job's request and starts its transfer. */
static void start_http_job(struct kap_dispatch *d, struct job *j)
{
    if (!dispatch_build_request(d, j))
        return;
    if (kap_is_shadow()) {
        set_verdicts(j, KAP_SENT);
        dispatch_finish_job(d, j, "", true);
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
        set_verdicts(j, KAP_RETRY);
        dispatch_finish_job(d, j, CUT_OFF_ERROR, false);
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
        set_verdicts(j, kap_http_send_evaluate(j->http, j->handler->type, code, &err));
        end_crash_context(&context);
        if (!d->idle_easy)
            d->idle_easy = KAP_STEAL(j->http->easy);
        dispatch_finish_job(d, j, err.msg, code == CURLE_OK);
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
