/* Queues HTTP writes of points, with their bodies unread, while the server cannot process them. admission.h explains
 * the purpose. A pass is one round of the connection thread over its ready connections. A write is pending from the end
 * of its body until the request ends, and a reader is a write whose body is being read. */
#include "api/http/admission.h"

#include "api/http/request.h"
#include "base/memory/mem.h"
#include "base/time/clock.h"
#include "base/time/duration.h"

#include <assert.h>

/* A write that is queued for longer is refused. Each write gets its response within 4 s, and the rest of that time is
 * for processing. */
#define MAX_QUEUED_NS (2500 * KAP_MS)
/* A write may be queued for at least this long, however long it has waited in the listen queue. That wait may come from
 * a pause of the process, which is no overload. */
#define MIN_QUEUED_NS (500 * KAP_MS)
/* A queue is strict for this long after it has refused a write for lack of time, which spans the interval of common
 * agents. All waiting in the kernel then counts, and a write is refused if its client would miss the response. */
#define STRICT_NS (15 * KAP_S)
/* New writes are queued once the current pass has taken this long. */
#define MAX_PASS_NS (50 * KAP_MS)
/* The thread is behind if it finds a write that has waited for this long in the kernel. */
#define BEHIND_NS (300 * KAP_MS)
/* A database counts as slow while one of its writes has been pending for this long. Members whose entries wait for
 * seconds would regard their links as congested, and part. */
#define SLOW_NS KAP_S
/* The limits of a queue adapt so that a write is queued, and then pending, for about this long at most. */
#define TARGET_QUEUED_NS (MAX_QUEUED_NS / 2)
#define TARGET_PENDING_NS (SLOW_NS / 2)
/* A client that has closed its connection, and whose write has been queued for this long, has given up and will retry.
 * Its write is refused. */
#define CLIENT_LEFT_NS (200 * KAP_MS)
/* These limits do not restrict the number of writing hosts, because a pending write usually ends within
 * milliseconds. */
enum {
    /* The most bodies that are read in one pass, unless the queue is long. */
    MAX_READERS = 8,
    /* libmicrohttpd visits all suspended connections in each pass that resumes one. So a long queue admits one in this
     * many of its writes in a pass, up to MAX_PASS_BYTES of bodies like the recent ones. */
    VISITS_PER_WRITE = 32,
    MAX_PASS_BYTES = 1 << 20,
    /* During an overload most bodies are whole batches, so a pass admits only about this much. Long passes would delay
     * the refusals, and all other requests. */
    OVERLOADED_PASS_BYTES = 256 << 10,
    /* The lowest limit for the length of an overloaded queue. */
    MIN_QUEUE_LIMIT = 16,
    /* While the thread is behind, an overloaded queue admits one write after this many refusals for each BEHIND_NS. */
    REFUSALS_PER_WRITE = 64,
    /* The highest limit for a database's pending writes: 250 typical writes of Telegraf, or 12 full batches. */
    MAX_PENDING_BYTES = 4 << 20,
    /* The lowest such limit, which also applies while the database is slow. */
    MIN_PENDING_BYTES = 256 << 10,
};

/* The writes of one database. The queue exists as long as there are any, or it is strict. */
struct kap_admission_queue {
    LIST_ENTRY(kap_admission_queue) link;
    /* Both lists have the oldest write first. */
    TAILQ_HEAD(request_list, kap_request) queued, pending;
    /* The total size of the pending writes, and its limit. */
    size_t pending_bytes, pending_limit_bytes;
    /* The shortest time for which a write has recently been pending, and the monotonic time until which it counts. */
    int64_t fastest_ns, fastest_until_ns;
    /* The number of requests that refer to this queue. */
    size_t tickets;
    /* The monotonic times until which the queue is overloaded, and until which it is strict. */
    int64_t overloaded_until_ns, strict_until_ns;
    /* The length of `queued`, and its limit. The limit is 0 unless the queue is overloaded. */
    size_t length, limit;
    /* No write was admitted during the whole wait of a refused one although the thread was not behind, as while a
     * cluster has no leader. */
    bool is_stalled;
    /* The number of writes that the queue has admitted. */
    uint64_t admitted;
    /* The number of writes that it has refused since any was admitted. */
    uint64_t refusals_in_a_row;
    /* A moving average of the size of the bodies. */
    size_t mean_bytes;
    /* Length of `database`, which is not null-terminated. */
    size_t n;
    char database[];
};

struct kap_admission {
    LIST_HEAD(queue_list, kap_admission_queue) queues;
    /* The number of the current pass. */
    uint64_t pass;
    int64_t pass_began_ns;
    /* Number of unfinished bodies that had data in this pass, and in the previous one. */
    unsigned readers, previous_readers;
    /* Number of connections accepted in this pass. */
    unsigned accepted;
    /* The longest time for which a new write of this pass has waited in the kernel. */
    int64_t lag_ns;
    /* A queue was strict at the end of the latest pass. */
    bool is_strict;
};

struct kap_admission *kap_admission_new(void)
{
    struct kap_admission *a = KAP_NEW(struct kap_admission);
    a->pass = 1;
    return a;
}

static void free_queue(struct kap_admission_queue *q)
{
    assert(q->tickets == 0);
    LIST_REMOVE(q, link);
    kap_free(q);
}

void kap_admission_free(struct kap_admission *a)
{
    for (struct kap_admission_queue *q = LIST_FIRST(&a->queues), *next; q; q = next) {
        next = LIST_NEXT(q, link);
        free_queue(q);
    }
    kap_free(a);
}

/* Returns the queue of the database, and creates it if necessary. */
static struct kap_admission_queue *get_queue(struct kap_admission *a, struct kap_str database)
{
    struct kap_admission_queue *q = LIST_FIRST(&a->queues);
    while (q && !kap_str_eq(kap_strn(q->database, q->n), database))
        q = LIST_NEXT(q, link);
    if (q)
        return q;
    q = kap_calloc(1, sizeof *q + database.n);
    TAILQ_INIT(&q->queued);
    TAILQ_INIT(&q->pending);
    q->pending_limit_bytes = MAX_PENDING_BYTES;
    q->mean_bytes = MAX_PASS_BYTES / MAX_READERS;
    q->n = database.n;
    memcpy(q->database, database.p, database.n);
    LIST_INSERT_HEAD(&a->queues, q, link);
    return q;
}

/* Returns whether the database's pending writes are below their limit, so that another may be admitted. */
static bool has_capacity(const struct kap_admission_queue *q, int64_t now_ns)
{
    const struct kap_request *oldest = TAILQ_FIRST(&q->pending);
    const bool is_slow = oldest && now_ns - oldest->ticket.since_ns >= SLOW_NS;
    return q->pending_bytes < (is_slow ? MIN_PENDING_BYTES : q->pending_limit_bytes);
}

/* Returns a new limit for a backlog, after an `amount` of it has taken `waited_ns` to pass. The limit moves to the
 * amount that passes in `target_ns` at that rate. A short wait never lowers it, as the backlog may just have been
 * small. It raises the limit by at most `step`, because empty queues further on can take a burst at any rate. */
static size_t adapt_limit(size_t limit, size_t step, size_t amount, int64_t waited_ns, int64_t target_ns)
{
    const size_t fitting = (size_t)((double)amount * (double)target_ns / (double)KAP_MAX(waited_ns, KAP_MS));
    if (waited_ns > target_ns)
        return KAP_MIN(limit, fitting);
    return fitting > limit ? KAP_MIN(fitting, limit + step) : limit;
}

/* Returns how many writes in a row the client has had refused. Clients such as proxies may open a connection for each
 * write. So a new connection begins with the count of the write that was queued last, and competes as its equal. */
static unsigned count_refusals(const struct kap_admission_queue *q, const struct kap_request *rq)
{
    if (!rq->connection)
        return 0;
    struct kap_client_pace *client = kap_connection_get_pace(rq->connection);
    const struct kap_request *last = TAILQ_LAST(&q->queued, request_list);
    if (!client->has_written && last && last->connection)
        client->refusals = kap_connection_get_pace(last->connection)->refusals;
    client->has_written = true;
    return client->refusals;
}

/* Returns whether the queue is too long for another write of this client. Agents write in the same order in each
 * interval, so one limit for all would refuse the same hosts until the overload ends. So a client may use more of the
 * limit the more often it has been refused: a half at first, then two thirds, and so on. */
static bool is_full(const struct kap_admission_queue *q, size_t refusals)
{
    return q->limit && q->length >= q->limit - q->limit / (refusals + 2);
}

/* Returns whether an overloaded queue must admit nothing, because the thread is behind. The tasks would take the
 * processor time that it needs to refuse writes and to serve operators, and clients that give up add to its work by
 * connecting again. A few writes still pass, as clients that retry at once could keep the thread behind for ever. They
 * become fewer as the lag grows, because one whole batch costs as much as dozens of refusals. */
static bool must_yield(const struct kap_admission *a, const struct kap_admission_queue *q)
{
    return q->limit && a->lag_ns >= BEHIND_NS &&
           q->refusals_in_a_row < (uint64_t)(REFUSALS_PER_WRITE * a->lag_ns / BEHIND_NS);
}

/* Counts the write as a reader of this pass, at most once. A client that sends slowly has no data in most passes, and
 * so delays no other. */
static void count_reader(struct kap_admission *a, struct kap_admission_ticket *t)
{
    a->readers += t->pass != a->pass;
    t->pass = a->pass;
}

static void uncount_reader(struct kap_request *rq)
{
    struct kap_admission *a = kap_http_thread_get_admission(rq->thread);
    a->readers -= rq->ticket.pass == a->pass;
}

/* --- Requests --- */

static void refuse_write(struct kap_request *rq)
{
    rq->ticket.stage = KAP_ADMISSION_REFUSED;
    rq->is_body_refused = true;
    kap_request_report_overload(rq);
}

/* Refuses a write that its queue cannot admit in time. */
static void refuse_for_lack_of_time(struct kap_request *rq, int64_t now_ns)
{
    rq->ticket.queue->refusals_in_a_row++;
    rq->ticket.queue->overloaded_until_ns = now_ns + MAX_QUEUED_NS;
    rq->ticket.queue->strict_until_ns = now_ns + STRICT_NS;
    refuse_write(rq);
}

/* Returns true for the writes of InfluxDB subscriptions, which are never retried, and for writes during a shutdown. */
static bool must_be_admitted(const struct kap_request *rq)
{
    return kap_request_is_subscription(rq) || kap_request_is_stopping(rq);
}

/* Returns the time in the kernel that counts as time queued, because the client's timeout has been running. The client
 * would miss a late 204 and retry, and its points would count twice. The age at the accept is needed beside that of the
 * latest data, because the rest of a large body arrives as soon as its beginning is read. */
static int64_t take_kernel_wait(const struct kap_request *rq, bool is_strict)
{
    if (!rq->connection)
        return 0;
    const int64_t accept_ns = kap_connection_take_accept_delay(rq->connection);
    if (!is_strict)
        return KAP_MIN(accept_ns, MAX_QUEUED_NS - MIN_QUEUED_NS);
    const int64_t data_ns = kap_connection_get_data_age(rq->connection);
    return KAP_MAX(accept_ns, data_ns);
}

/* Records that a write is admitted. That ends the limit which a stall has left, as it says nothing about the rate. */
static void note_admission(struct kap_admission_queue *q)
{
    if (q->is_stalled)
        q->limit = 0;
    q->is_stalled = false;
    q->refusals_in_a_row = 0;
}

/* Decides at its first piece whether a write is admitted, refused, or queued and suspended. */
static void issue_ticket(struct kap_admission *a, struct kap_request *rq)
{
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    struct kap_admission_queue *q = get_queue(a, kap_request_find_database(rq));
    if (now_ns >= q->overloaded_until_ns)
        q->limit = 0;
    q->tickets++;
    rq->ticket = (struct kap_admission_ticket){ .stage = KAP_ADMISSION_READING, .queue = q };
    const bool is_strict = now_ns < q->strict_until_ns;
    const int64_t waited_ns = take_kernel_wait(rq, is_strict);
    a->lag_ns = KAP_MAX(a->lag_ns, waited_ns);
    rq->ticket.lag_ns = waited_ns >= BEHIND_NS ? KAP_MIN(waited_ns, MAX_QUEUED_NS) : 0;
    const bool is_busy = KAP_MAX(a->readers, a->previous_readers) >= MAX_READERS ||
                         now_ns - a->pass_began_ns > MAX_PASS_NS;
    const bool is_hopeless = is_full(q, count_refusals(q, rq)) || waited_ns > MAX_QUEUED_NS;
    const bool can_admit = !is_busy && !is_hopeless && TAILQ_EMPTY(&q->queued) && has_capacity(q, now_ns) &&
                           !must_yield(a, q);
    const bool is_admitted = can_admit || must_be_admitted(rq);
    if (can_admit)
        note_admission(q);
    if (is_strict || !is_admitted)
        rq->start_mono = KAP_MIN(rq->start_mono, now_ns - waited_ns);
    if (is_admitted)
        return;
    /* A write whose client has given up would be refused after its wait anyway, and would then go uncounted. */
    if (is_hopeless ||
        (is_strict && waited_ns >= KAP_CONNECTION_PATIENCE_NS && kap_connection_has_given_up(rq->connection))) {
        refuse_for_lack_of_time(rq, now_ns);
        return;
    }
    rq->ticket.stage = KAP_ADMISSION_QUEUED;
    rq->ticket.since_ns = now_ns - waited_ns;
    rq->ticket.admitted_before = q->admitted;
    TAILQ_INSERT_TAIL(&q->queued, rq, ticket.link);
    q->length++;
    kap_connection_set_stage(rq->connection, KAP_CONNECTION_BUSY, rq);
    kap_request_suspend(rq);
}

bool kap_admission_admit_piece(struct kap_request *rq)
{
    struct kap_admission *a = kap_http_thread_get_admission(rq->thread);
    if (rq->ticket.stage == KAP_ADMISSION_NONE)
        issue_ticket(a, rq);
    if (rq->ticket.stage == KAP_ADMISSION_READING)
        count_reader(a, &rq->ticket);
    return rq->ticket.stage != KAP_ADMISSION_QUEUED;
}

/* Returns whether the queue is strict, and the response to an admitted write would come after its client has given up.
 * The time limit does not apply to a huge body, which needs a more patient client anyway. */
static bool is_too_late(const struct kap_request *rq, size_t bytes)
{
    const int64_t age_ns = kap_request_age_ns(rq);
    const bool is_strict = rq->start_mono + age_ns < rq->ticket.queue->strict_until_ns;
    if (!is_strict || age_ns < KAP_CONNECTION_PATIENCE_NS || must_be_admitted(rq))
        return false;
    return (age_ns > KAP_HTTP_MAX_WRITE_WAIT_NS && bytes < MAX_PENDING_BYTES) ||
           (rq->connection && kap_connection_has_given_up(rq->connection));
}

void kap_admission_end_body(struct kap_request *rq)
{
    struct kap_admission_ticket *t = &rq->ticket;
    if (t->stage != KAP_ADMISSION_READING)
        return;
    uncount_reader(rq);
    const size_t bytes = rq->intake ? rq->intake_bytes : rq->body.n;
    t->queue->mean_bytes = (7 * t->queue->mean_bytes + bytes) / 8;
    if (is_too_late(rq, bytes)) {
        refuse_write(rq);
        return;
    }
    t->stage = KAP_ADMISSION_PENDING;
    t->since_ns = kap_clock_mono(&kap_clock_system);
    t->bytes = bytes;
    t->queue->pending_bytes += bytes;
    t->backlog_bytes = t->queue->pending_bytes;
    TAILQ_INSERT_TAIL(&t->queue->pending, rq, ticket.link);
}

/* Removes a write from the pending ones, and adapts their limit. The target is at least twice the fastest recent write,
 * because fewer pending bytes would not shorten the delay of a distant member, but only lower the rate. A
 * write that has failed or is empty does not show that delay. */
static void end_pending_write(struct kap_admission_queue *q, struct kap_request *rq)
{
    const struct kap_admission_ticket *t = &rq->ticket;
    const int64_t now_ns = kap_clock_mono(&kap_clock_system), pending_ns = now_ns - t->since_ns;
    const bool is_committed = rq->status / 100 == 2 && t->bytes > 0;
    if (is_committed && (pending_ns <= q->fastest_ns || now_ns >= q->fastest_until_ns)) {
        q->fastest_ns = pending_ns;
        q->fastest_until_ns = now_ns + STRICT_NS;
    }
    const size_t limit = adapt_limit(q->pending_limit_bytes, t->bytes, t->backlog_bytes, pending_ns,
                                     KAP_MAX(TARGET_PENDING_NS, 2 * q->fastest_ns));
    q->pending_limit_bytes = KAP_MAX(KAP_MIN(limit, (size_t)MAX_PENDING_BYTES), (size_t)MIN_PENDING_BYTES);
    q->pending_bytes -= t->bytes;
    TAILQ_REMOVE(&q->pending, rq, ticket.link);
}

void kap_admission_end_request(struct kap_request *rq)
{
    struct kap_admission_queue *q = rq->ticket.queue;
    if (!q)
        return;
    assert(rq->ticket.stage != KAP_ADMISSION_QUEUED); /* A queued request is suspended, and so cannot end. */
    if (rq->ticket.stage == KAP_ADMISSION_READING)
        uncount_reader(rq);
    if (rq->ticket.stage == KAP_ADMISSION_PENDING)
        end_pending_write(q, rq);
    if (rq->connection) {
        struct kap_client_pace *client = kap_connection_get_pace(rq->connection);
        client->refusals = rq->status == 503 ? client->refusals + 1 : 0;
    }
    q->tickets--;
}

/* --- Passes --- */

static void resume_write(struct kap_request *rq)
{
    TAILQ_REMOVE(&rq->ticket.queue->queued, rq, ticket.link);
    rq->ticket.queue->length--;
    kap_connection_set_stage(rq->connection, KAP_CONNECTION_BODY, rq);
    rq->suspended = false;
    kap_request_resume(rq);
}

/* Returns how many bodies may be read in one pass. */
static size_t limit_readers(const struct kap_admission_queue *q)
{
    if (q->limit)
        return OVERLOADED_PASS_BYTES / KAP_MAX(q->mean_bytes, (size_t)8192) + 1;
    const size_t wanted = KAP_MIN(q->length / VISITS_PER_WRITE, MAX_PASS_BYTES / (q->mean_bytes + 1));
    return KAP_MAX(wanted, (size_t)MAX_READERS);
}

/* Adapts the length of an overloaded queue to the rate at which it has admitted writes while this one was queued. A
 * write that has waited too long makes the queue overloaded. */
static void adapt_queue_limit(struct kap_admission_queue *q, const struct kap_admission_ticket *t)
{
    if (!q->limit && t->queued_ns <= MAX_QUEUED_NS)
        return;
    const size_t limit = adapt_limit(q->limit ? q->limit : SIZE_MAX, 1, (size_t)(q->admitted - t->admitted_before),
                                     t->queued_ns, TARGET_QUEUED_NS);
    q->limit = KAP_MAX(limit, (size_t)MIN_QUEUE_LIMIT);
}

/* Admits or refuses the queued writes of one database, oldest first. Unless it must yield, a queue with capacity admits
 * at least one write in each pass, so that long bodies for other databases cannot starve it. It admits no more while
 * connections wait in the listen queue, where they cannot be refused; a pass that has accepted the maximum indicates
 * that. */
static void serve_queue(struct kap_admission *a, struct kap_admission_queue *q, int64_t now_ns)
{
    const size_t max_readers = limit_readers(q);
    bool can_admit = has_capacity(q, now_ns) && !must_yield(a, q);
    for (struct kap_request *rq; (rq = TAILQ_FIRST(&q->queued)); resume_write(rq)) {
        struct kap_admission_ticket *t = &rq->ticket;
        t->queued_ns = now_ns - t->since_ns;
        if (t->queued_ns > MAX_QUEUED_NS) {
            q->is_stalled = q->admitted == t->admitted_before && a->lag_ns < BEHIND_NS;
            adapt_queue_limit(q, t);
            refuse_for_lack_of_time(rq, now_ns);
        } else if (kap_request_is_stopping(rq) ||
                   (can_admit && t->queued_ns > CLIENT_LEFT_NS && kap_request_client_left(rq))) {
            refuse_write(rq);
        } else if (can_admit) {
            t->stage = KAP_ADMISSION_READING;
            note_admission(q);
            q->admitted++;
            adapt_queue_limit(q, t);
            count_reader(a, t);
            can_admit = a->previous_readers + a->readers < max_readers && a->accepted < KAP_ACCEPTS_PER_PASS &&
                        !must_yield(a, q);
        } else {
            return;
        }
    }
}

void kap_admission_begin_pass(struct kap_admission *a)
{
    a->pass_began_ns = kap_clock_mono(&kap_clock_system);
    a->accepted = 0;
    a->lag_ns = 0;
}

bool kap_admission_has_waited_unread(const struct kap_request *rq)
{
    return rq->ticket.lag_ns > 0;
}

bool kap_admission_is_strict(const struct kap_admission *a)
{
    return a->is_strict;
}

uint64_t kap_admission_get_pass(const struct kap_admission *a)
{
    return a->pass;
}

void kap_admission_count_connection(struct kap_admission *a)
{
    a->accepted++;
}

bool kap_admission_end_pass(struct kap_admission *a)
{
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    bool has_queued = false;
    a->pass++;
    a->previous_readers = a->readers;
    a->readers = 0;
    a->is_strict = false;
    for (struct kap_admission_queue *q = LIST_FIRST(&a->queues), *next; q; q = next) {
        next = LIST_NEXT(q, link);
        if (q->length)
            serve_queue(a, q, now_ns);
        has_queued |= q->length > 0;
        a->is_strict |= now_ns < q->strict_until_ns;
        if (q->tickets == 0 && now_ns >= q->strict_until_ns)
            free_queue(q);
    }
    return has_queued;
}
