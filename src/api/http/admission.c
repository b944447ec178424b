/* The queues of writes whose bodies are not read yet: see admission.h. */
#include "api/http/admission.h"

#include "api/http/request.h"
#include "base/clock.h"
#include "base/duration.h"
#include "base/mem.h"

#include <assert.h>

#define MAX_QUEUED_NS (2500 * KAP_MS) /* The rest of a write's 4 s is for its processing. */
#define MIN_QUEUED_NS (500 * KAP_MS)  /* after the listen queue, as a pause of the process is no overload */
#define MAX_PASS_NS (50 * KAP_MS)
#define SLOW_NS KAP_S
/* A client that closes its connection while it waits for so long has given up, and will repeat its write. */
#define CLIENT_LEFT_NS (200 * KAP_MS)
/* These sizes do not limit the number of hosts: a pending write usually ends within milliseconds. */
enum {
    MAX_READERS = 8,                /* bodies in a pass */
    MAX_ACCEPTS = 10,               /* the connections that libmicrohttpd accepts in a pass */
    MAX_PENDING_BYTES = 4 << 20,    /* 250 usual writes of Telegraf, or 12 full batches */
    SLOW_PENDING_BYTES = 256 << 10, /* the same while a write has been pending for SLOW_NS */
};

struct kap_admission_queue { /* exists while its database has writes */
    LIST_ENTRY(kap_admission_queue) link;
    TAILQ_HEAD(request_list, kap_request) queued, pending; /* the oldest first */
    size_t pending_bytes, tickets;
    size_t n;
    char database[];
};

struct kap_admission {
    LIST_HEAD(queue_list, kap_admission_queue) queues;
    uint64_t pass;
    int64_t pass_began_ns;
    unsigned readers, previous_readers; /* unfinished bodies with data in this pass, and in the previous one */
    unsigned accepted;                  /* connections in this pass */
};

struct kap_admission *kap_admission_new(void)
{
    struct kap_admission *a = KAP_NEW(struct kap_admission);
    a->pass = 1;
    return a;
}

void kap_admission_free(struct kap_admission *a)
{
    assert(LIST_EMPTY(&a->queues));
    kap_free(a);
}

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
    q->n = database.n;
    memcpy(q->database, database.p, database.n);
    LIST_INSERT_HEAD(&a->queues, q, link);
    return q;
}

static bool has_capacity(const struct kap_admission_queue *q, int64_t now_ns)
{
    const struct kap_request *oldest = TAILQ_FIRST(&q->pending);
    return !oldest ||
           q->pending_bytes < (now_ns - oldest->ticket.since_ns < SLOW_NS ? MAX_PENDING_BYTES : SLOW_PENDING_BYTES);
}

/* A client that sends slowly has no data in most passes, and so holds up no other. */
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

/* ---- requests ---- */

static void issue_ticket(struct kap_admission *a, struct kap_request *rq)
{
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    struct kap_admission_queue *q = get_queue(a, kap_request_find_database(rq));
    const int64_t delay_ns = rq->connection ? kap_connection_take_accept_delay(rq->connection) : 0;
    q->tickets++;
    rq->ticket = (struct kap_admission_ticket){ .stage = KAP_ADMISSION_READING, .queue = q };
    const bool is_busy = KAP_MAX(a->readers, a->previous_readers) >= MAX_READERS ||
                         now_ns - a->pass_began_ns > MAX_PASS_NS;
    if ((!is_busy && TAILQ_EMPTY(&q->queued) && has_capacity(q, now_ns)) || kap_request_is_subscription(rq) ||
        kap_request_is_stopping(rq))
        return;
    rq->ticket.stage = KAP_ADMISSION_QUEUED;
    /* The client's time limit has run meanwhile. It would miss a late 204, and its repetition would count again. */
    const int64_t waited_ns = KAP_MIN(delay_ns, MAX_QUEUED_NS - MIN_QUEUED_NS);
    rq->start_mono -= waited_ns;
    rq->ticket.since_ns = now_ns - waited_ns;
    TAILQ_INSERT_TAIL(&q->queued, rq, ticket.link);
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

void kap_admission_end_body(struct kap_request *rq)
{
    struct kap_admission_ticket *t = &rq->ticket;
    if (t->stage != KAP_ADMISSION_READING)
        return;
    uncount_reader(rq);
    t->stage = KAP_ADMISSION_PENDING;
    t->since_ns = kap_clock_mono(&kap_clock_system);
    t->bytes = rq->intake ? rq->intake_bytes : rq->body.n;
    t->queue->pending_bytes += t->bytes;
    TAILQ_INSERT_TAIL(&t->queue->pending, rq, ticket.link);
}

void kap_admission_end_request(struct kap_request *rq)
{
    struct kap_admission_queue *q = rq->ticket.queue;
    if (!q)
        return;
    assert(rq->ticket.stage != KAP_ADMISSION_QUEUED); /* A suspended request does not end. */
    if (rq->ticket.stage == KAP_ADMISSION_READING)
        uncount_reader(rq);
    if (rq->ticket.stage == KAP_ADMISSION_PENDING)
        TAILQ_REMOVE(&q->pending, rq, ticket.link);
    q->pending_bytes -= rq->ticket.bytes;
    if (--q->tickets > 0)
        return;
    LIST_REMOVE(q, link);
    kap_free(q);
}

/* ---- passes ---- */

static void resume_write(struct kap_request *rq)
{
    TAILQ_REMOVE(&rq->ticket.queue->queued, rq, ticket.link);
    kap_connection_set_stage(rq->connection, KAP_CONNECTION_BODY, rq);
    rq->suspended = false;
    kap_request_resume(rq);
}

/* Each queue with room gets at least one place in a pass, so that long bodies do not shut out short ones. It gets no more while
 * connections wait in the listen queue, where they cannot be refused. */
static void serve_queue(struct kap_admission *a, struct kap_admission_queue *q)
{
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    bool can_admit = has_capacity(q, now_ns);
    for (struct kap_request *rq; (rq = TAILQ_FIRST(&q->queued)); resume_write(rq)) {
        struct kap_admission_ticket *t = &rq->ticket;
        t->queued_ns = now_ns - t->since_ns;
        if (t->queued_ns > MAX_QUEUED_NS || kap_request_is_stopping(rq) ||
            (can_admit && t->queued_ns > CLIENT_LEFT_NS && kap_request_client_left(rq))) {
            t->stage = KAP_ADMISSION_REFUSED;
            rq->is_body_refused = true;
            kap_request_report_overload(rq);
        } else if (can_admit) {
            t->stage = KAP_ADMISSION_READING;
            count_reader(a, t);
            can_admit = a->previous_readers + a->readers < MAX_READERS && a->accepted < MAX_ACCEPTS;
        } else {
            return;
        }
    }
}

void kap_admission_begin_pass(struct kap_admission *a)
{
    a->pass_began_ns = kap_clock_mono(&kap_clock_system);
    a->accepted = 0;
}

void kap_admission_count_connection(struct kap_admission *a)
{
    a->accepted++;
}

bool kap_admission_end_pass(struct kap_admission *a)
{
    bool has_queued = false;
    a->pass++;
    a->previous_readers = a->readers;
    a->readers = 0;
    for (struct kap_admission_queue *q = LIST_FIRST(&a->queues); q; q = LIST_NEXT(q, link)) {
        if (!TAILQ_EMPTY(&q->queued))
            serve_queue(a, q);
        has_queued |= !TAILQ_EMPTY(&q->queued);
    }
    return has_queued;
}
