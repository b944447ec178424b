/* Implements repeated_requests.h. The functions run on the pool thread of their request. */
#include "api/v1/repeated_requests.h"

#include "api/http/request.h"
#include "base/data/binary.h"
#include "base/encoding/base64.h"
#include "base/memory/mem.h"
#include "base/threads/thread.h"
#include "base/time/duration.h"
#include "cluster/membership/cluster_api.h"
#include "config/definitions/request_records.h"
#include "net/gossip/seal.h"

#include <openssl/evp.h>

/* The time in which a member that was suspended gets the records that the others have made meanwhile. */
#define CATCH_UP_NS (5 * KAP_S)
#define CATCH_UP_POLL_NS (50 * KAP_MS)

enum { KEPT_BODY_BYTES = 16 << 10 };

/* The content of a record. */
struct record {
    /* When the first attempt arrived, by the wall clock. */
    int64_t arrived_ns;
    /* The status of the successful response, or 0 if there has been none. */
    int status;
    /* The body is that of the response. While the status is 0, it is the route's intent. */
    bool has_body;
    struct kap_str content_type, body;
};

/* One attempt at a request. The struct is on the stack of the thread that runs the request's route. */
struct kap_attempt {
    const struct kap_api *api;
    struct kap_request *rq;
    /* The ID of the request's record, and the key that encrypts it. */
    const char *id;
    struct kap_seal seal;
    /* The record as it was before the route ran. */
    struct record record;
    struct kap_attempt *next_running;
};

/* --- Which requests are recorded --- */

/* Returns whether the request is for /v2/alerts/ALIAS/ACTION. Its repetition might hit a later alert with that alias.
 */
static bool changes_opsgenie_alert(const struct kap_request *rq)
{
    return strcmp(rq->route->pattern, "//v2/alerts/") == 0 && kap_request_tail(rq).n > 0;
}

/* Returns whether the request may change something for a user. Senders of data repeat their requests on purpose. Inline
 * routes must not wait for a store: they take data, or need the password that they replace. */
static bool may_change_something(const struct kap_request *rq)
{
    if (changes_opsgenie_alert(rq))
        return true;
    const unsigned exempt = KAP_ROUTE_INLINE | KAP_ROUTE_REPEATABLE | KAP_FOR_READERS | KAP_FOR_WRITERS |
                            KAP_FOR_SENDERS | KAP_FOR_LINKS | KAP_FOR_LOGIN;
    if (rq->route->flags & exempt || strcmp(rq->method, "GET") == 0 || strcmp(rq->method, "HEAD") == 0)
        return false;
    return !kap_name_is_among(rq->route->query, KAP_STR("preview")) ||
           !kap_str_is(kap_request_query(rq, "preview"), "true");
}

/* --- Records --- */

/* Returns the ID of the request's record, which the caller frees. A client of Opsgenie's API may use one key for all
 * requests about an event, as the handler opsgenie2 does, so there the key counts only together with the request. */
static char *make_record_id(const struct kap_request *rq, const char *key)
{
    KAP_AUTO_BUF struct kap_buf caller = { 0 };
    const bool is_owner = rq->admin && rq->login.kind == KAP_LOGIN_NONE;
    kap_buf_addf(&caller, "%d %d %.*s", is_owner, rq->login.is_sso, KAP_STR_ARG(kap_request_user(rq)));
    KAP_AUTO_BUF struct kap_buf full_key = { 0 };
    kap_buf_adds(&full_key, key);
    if (changes_opsgenie_alert(rq)) {
        kap_buf_addf(&full_key, "\n%s %s\n", rq->method, rq->uri);
        kap_buf_add(&full_key, kap_request_body(rq));
    }
    return kap_request_record_make_id(kap_buf_str(&caller), kap_buf_str(&full_key));
}

static struct kap_seal derive_seal(const struct kap_request *rq, const char *key)
{
    const struct kap_str parts[] = { kap_str(key), kap_str(rq->method), kap_str(rq->uri), kap_request_body(rq) };
    struct kap_seal seal = { .keys[0].n = KAP_SEAL_KEY_BYTES, .n_keys = 1 };
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    for (size_t i = 0; i < KAP_COUNT(parts); i++)
        kap_add_str(&text, parts[i]);
    EVP_Digest(text.p, text.n, seal.keys[0].bytes, NULL, EVP_sha256(), NULL);
    return seal;
}

static void store_record(const struct kap_attempt *a, const struct record *r)
{
    KAP_AUTO_BUF struct kap_buf plain = { 0 }, sealed = { 0 }, text = { 0 };
    kap_add_i64(&plain, r->arrived_ns);
    kap_add_u64(&plain, (uint64_t)r->status);
    if (r->has_body) {
        kap_add_str(&plain, r->content_type);
        kap_add_str(&plain, r->body);
    }
    kap_seal_datagram(&a->seal, kap_buf_str(&plain), &sealed);
    kap_base64(&text, kap_buf_str(&sealed));
    const bool is_only_arrival = !r->status && !r->has_body;
    kap_request_record_put(a->api->users, a->id, text.p, !is_only_arrival, kap_clock_wall(a->api->clock) / KAP_S);
}

/* Decrypts a record into the request's arena. Returns false if it is the record of another request. */
static bool open_record(const struct kap_attempt *a, struct kap_str text, struct record *ret)
{
    KAP_AUTO_BUF struct kap_buf sealed = { 0 }, scratch = { 0 };
    struct kap_reader r = { 0 };
    struct kap_error ignored;
    if (!kap_base64_decode(&sealed, text) ||
        kap_open_datagram(&a->seal, kap_buf_str(&sealed), &scratch, &r.in, &ignored) != KAP_OK)
        return false;
    ret->arrived_ns = kap_get_i64(&r, "arrival");
    ret->status = (int)kap_get_u64(&r, "status");
    ret->has_body = r.in.n > 0;
    if (ret->has_body) {
        ret->content_type = kap_get_str(&r, a->rq->arena, "type");
        ret->body = kap_get_str(&r, a->rq->arena, "body");
    }
    return !r.bad;
}

/* Appends the text of the request's record, and returns whether there is one. A client that has given up on a suspended
 * member has probably repeated its request at another, whose record takes a moment to arrive here. */
static bool find_record(const struct kap_attempt *a, struct kap_buf *out)
{
    const bool is_abandoned = kap_request_get_delay_ns(a->rq) && kap_request_client_left(a->rq) && a->api->cluster &&
                              kap_cluster_is_initialized(a->api->cluster);
    while (!kap_request_record_find(a->api->users, a->id, kap_clock_wall(a->api->clock) / KAP_S, out)) {
        if (!is_abandoned || kap_request_age_ns(a->rq) >= CATCH_UP_NS)
            return false;
        kap_sleep(CATCH_UP_POLL_NS);
    }
    return true;
}

/* --- Attempts that overlap on this member --- */

static kap_mutex running_lock = KAP_MUTEX("v1/repeated_requests");
KAP_STATIC_COND(attempt_ended);
static struct kap_attempt *running; /* `running_lock` protects the list. */

static bool is_running(const char *id)
{
    for (const struct kap_attempt *a = running; a; a = a->next_running)
        if (strcmp(a->id, id) == 0)
            return true;
    return false;
}

/* Waits until no other attempt with the same key runs here, and lists this one. */
static void begin_attempt(struct kap_attempt *a)
{
    kap_lock(&running_lock);
    while (is_running(a->id))
        kap_cond_wait(&attempt_ended, &running_lock);
    a->next_running = running;
    running = a;
    kap_unlock(&running_lock);
}

static void end_attempt(const struct kap_attempt *a)
{
    kap_lock(&running_lock);
    struct kap_attempt **link = &running;
    while (*link != a)
        link = &(*link)->next_running;
    *link = a->next_running;
    pthread_cond_broadcast(&attempt_ended);
    kap_unlock(&running_lock);
}

/* --- Running a request --- */

static void run_and_record(const struct kap_attempt *a)
{
    struct kap_request *rq = a->rq;
    rq->attempt = a;
    rq->route->fn(rq->route_ctx, rq);
    rq->attempt = NULL;
    if (rq->status / 100 != 2)
        return;
    const bool keeps_response = !(rq->route->flags & KAP_ROUTE_SHOWS_SECRET) && !rq->has_stream &&
                                rq->out.n <= KEPT_BODY_BYTES;
    store_record(a, &(struct record){ a->record.arrived_ns, rq->status, keeps_response, kap_str(rq->content_type),
                                      kap_buf_str(&rq->out) });
}

static void replay_response(struct kap_request *rq, const struct record *r)
{
    rq->is_replayed = true;
    if (!r->has_body) {
        kap_reply_error(rq, 422, "the request has been carried out already, and %s",
                        rq->route->flags & KAP_ROUTE_SHOWS_SECRET
                            ? "its secret is shown only once: if you lack that, make a new one, as with `kapacitor "
                              "token rotate NAME`"
                            : "its response was too large to be kept");
        return;
    }
    kap_buf_add(kap_request_out(rq), r->body);
    kap_reply_body(rq, r->status, r->content_type.n ? r->content_type.p : NULL);
}

/* Stores the record of a first attempt, and appends the text of the present record to `out`. While a disk stalls, the
 * client may repeat its request at another member, whose record then replaces this one. */
static void record_arrival(struct kap_attempt *a, struct kap_buf *out)
{
    const int64_t waited_ns = KAP_MAX(kap_request_get_delay_ns(a->rq), kap_request_age_ns(a->rq));
    a->record.arrived_ns = kap_clock_wall(a->api->clock) - waited_ns;
    store_record(a, &a->record);
    (void)kap_request_record_find(a->api->users, a->id, kap_clock_wall(a->api->clock) / KAP_S, out);
}

static void run_attempt(struct kap_attempt *a)
{
    struct kap_request *rq = a->rq;
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct record *r = &a->record;
    const bool is_retry = find_record(a, &text);
    if (!is_retry)
        record_arrival(a, &text);
    if (text.n && !open_record(a, kap_buf_str(&text), r)) {
        kap_reply_error(rq, 422, "this Idempotency-Key has been used for another request, so nothing was changed now");
    } else if (r->status) {
        replay_response(rq, r);
    } else {
        if (is_retry)
            rq->retried_after_ns = KAP_MAX(kap_clock_wall(a->api->clock) - kap_request_age_ns(rq) - r->arrived_ns, 1);
        run_and_record(a);
    }
}

void kap_api_run_request_once(void *api, struct kap_request *rq)
{
    const struct kap_api *context = api;
    const char *key = may_change_something(rq) && context->users ? kap_request_header(rq, "Idempotency-Key") : NULL;
    if (!key || !*key) {
        rq->route->fn(rq->route_ctx, rq);
        return;
    }
    KAP_AUTO_FREE char *id = make_record_id(rq, key);
    struct kap_attempt a = { context, rq, id, derive_seal(rq, key) };
    begin_attempt(&a);
    run_attempt(&a);
    end_attempt(&a);
    kap_seal_done(&a.seal);
}

/* --- What all attempts share --- */

int64_t kap_api_get_arrival_ns(const struct kap_api *api, const struct kap_request *rq)
{
    return rq->attempt ? rq->attempt->record.arrived_ns : kap_clock_wall(api->clock) - kap_request_get_delay_ns(rq);
}

void kap_api_record_intent(const struct kap_request *rq, struct kap_str intent)
{
    const struct kap_attempt *a = rq->attempt;
    if (a && !kap_str_eq(intent, kap_api_get_earlier_intent(rq)))
        store_record(a, &(struct record){ a->record.arrived_ns, 0, true, KAP_STR(""), intent });
}

struct kap_str kap_api_get_earlier_intent(const struct kap_request *rq)
{
    return rq->attempt && rq->attempt->record.has_body ? rq->attempt->record.body : KAP_STR("");
}
