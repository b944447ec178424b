/* Tests the admission control for writes without sockets or threads. The file includes admission.c, and supplies its
 * clock and the functions of requests and connections that it calls. The tests observe only what happens to writes. */
#include "test.h"

#define kap_clock_system test_clock
#include "api/http/admission.c" /* NOLINT(bugprone-suspicious-include): it has to use the clock of the test */

enum { KIB = 1024, WRITES_MAX = 4096 };

struct kap_connection {
    struct kap_client_pace pace;
    /* How long its latest data have waited in the kernel. */
    int64_t data_age_ns;
};

struct write {
    struct kap_request rq; /* This comes first, so that a pointer to the request is one to the write. */
    /* The connection of a client that opens one for this write. */
    struct kap_connection own_connection;
    bool has_ended;
};

/* The state of the running test. `writes` are in the order of their arrival. */
static struct {
    int64_t now_ns;
    struct kap_admission *admission;
    struct write *writes;
    size_t n;
} world;

/* --- What admission.c calls --- */

static int64_t read_test_clock(void *ctx)
{
    return world.now_ns;
}

const struct kap_clock test_clock = { read_test_clock, read_test_clock, NULL };

struct kap_admission *kap_http_thread_get_admission(const struct kap_http_thread *t)
{
    return world.admission;
}

struct kap_client_pace *kap_connection_get_pace(struct kap_connection *c)
{
    return &c->pace;
}

int64_t kap_connection_take_accept_delay(struct kap_connection *c)
{
    return 0;
}

int64_t kap_connection_get_data_age(const struct kap_connection *c)
{
    return c->data_age_ns;
}

bool kap_connection_has_given_up(const struct kap_connection *c)
{
    return false;
}

void kap_connection_set_stage(struct kap_connection *c, enum kap_connection_stage stage, struct kap_request *rq)
{
}

struct kap_str kap_request_find_database(const struct kap_request *rq)
{
    return KAP_STR("db");
}

int64_t kap_request_age_ns(const struct kap_request *rq)
{
    return world.now_ns - rq->start_mono;
}

bool kap_request_is_subscription(const struct kap_request *rq)
{
    return false;
}

bool kap_request_is_stopping(const struct kap_request *rq)
{
    return false;
}

bool kap_request_client_left(const struct kap_request *rq)
{
    return false;
}

void kap_request_report_overload(const struct kap_request *rq)
{
}

void kap_request_suspend(struct kap_request *rq)
{
}

void kap_request_resume(struct kap_request *rq)
{
}

/* --- The part of the connection thread --- */

static void end_write(struct write *w, int status)
{
    w->rq.status = status;
    w->has_ended = true;
    kap_admission_end_request(&w->rq);
}

/* Reads the body of a write that is admitted, and responds to one that is refused. */
static void serve_write(struct write *w)
{
    if (w->has_ended)
        return;
    kap_admission_end_body(&w->rq);
    if (w->rq.ticket.stage == KAP_ADMISSION_REFUSED)
        end_write(w, 503);
}

/* Lets a write arrive on the connection `c`, or on a new one if that is NULL. */
static struct write *send_write(struct kap_connection *c, size_t bytes)
{
    assert_true(world.n < WRITES_MAX);
    struct write *w = &world.writes[world.n++];
    w->rq = (struct kap_request){ .connection = c ? c : &w->own_connection, .start_mono = world.now_ns };
    w->rq.body.n = bytes;
    if (kap_admission_admit_piece(&w->rq))
        serve_write(w);
    return w;
}

/* Advances the clock and ends the pass. Returns whether writes are still queued. */
static bool pass_time(int64_t ns)
{
    world.now_ns += ns;
    const bool has_queued = kap_admission_end_pass(world.admission);
    kap_admission_begin_pass(world.admission);
    for (size_t i = 0; i < world.n; i++)
        serve_write(&world.writes[i]);
    return has_queued;
}

static bool is_in_stage(const struct write *w, unsigned stage)
{
    return !w->has_ended && w->rq.ticket.stage == stage;
}

static size_t count_writes(unsigned stage)
{
    size_t n = 0;
    for (size_t i = 0; i < world.n; i++)
        n += is_in_stage(&world.writes[i], stage);
    return n;
}

/* Acknowledges the oldest `n` pending writes. */
static void commit_writes(size_t n)
{
    for (size_t i = 0; i < world.n && n; i++) {
        if (!is_in_stage(&world.writes[i], KAP_ADMISSION_PENDING))
            continue;
        end_write(&world.writes[i], 204);
        n--;
    }
}

static int set_up(void **state)
{
    world.now_ns = KAP_HOUR;
    world.admission = kap_admission_new();
    world.writes = KAP_ARRAY(struct write, WRITES_MAX);
    world.n = 0;
    kap_admission_begin_pass(world.admission);
    return 0;
}

static int tear_down(void **state)
{
    pass_time(KAP_HOUR);
    commit_writes(SIZE_MAX);
    kap_admission_free(world.admission);
    kap_free(world.writes);
    return 0;
}

#define ADMISSION_TEST(name) TEST_WITH(name, set_up, tear_down)

/* --- The limit of the pending bytes --- */

enum { BATCH_BYTES = 64 * KIB, MOST_BATCHES = MAX_PENDING_BYTES / BATCH_BYTES };

/* Sends writes until one is queued, and returns how many are pending then. The queued one also keeps the database's
 * limits from being forgotten when the others end. */
static size_t fill_pending(void)
{
    while (!count_writes(KAP_ADMISSION_QUEUED) || !pass_time(0))
        send_write(NULL, BATCH_BYTES);
    return count_writes(KAP_ADMISSION_PENDING);
}

/* Commits all pending writes after `ns`, and returns how many the database admits afterwards. */
static size_t commit_after(int64_t ns)
{
    pass_time(ns);
    commit_writes(SIZE_MAX);
    pass_time(0);
    return fill_pending();
}

ADMISSION_TEST(the_pending_limit_falls_with_the_rate_and_recovers_gradually)
{
    assert_int_equal(fill_pending(), MOST_BATCHES);
    pass_time(10 * KAP_MS);
    commit_writes(1); /* This shows that the link is fast. */
    fill_pending();
    assert_int_equal(commit_after(700 * KAP_MS), MIN_PENDING_BYTES / BATCH_BYTES);
    for (size_t batches = 2 * MIN_PENDING_BYTES / BATCH_BYTES; batches <= MOST_BATCHES; batches *= 2)
        assert_int_equal(commit_after(10 * KAP_MS), batches);
    assert_int_equal(commit_after(10 * KAP_MS), MOST_BATCHES);
}

ADMISSION_TEST(a_write_that_is_pending_for_a_second_stops_admissions)
{
    send_write(NULL, MIN_PENDING_BYTES);
    pass_time(SLOW_NS - 1);
    assert_true(is_in_stage(send_write(NULL, KIB), KAP_ADMISSION_PENDING));
    pass_time(1);
    assert_true(is_in_stage(send_write(NULL, KIB), KAP_ADMISSION_QUEUED));
}

ADMISSION_TEST(a_slow_link_does_not_lower_the_pending_limit)
{
    fill_pending();
    for (int i = 0; i < 5; i++)
        assert_int_equal(commit_after(700 * KAP_MS), MOST_BATCHES);
}

ADMISSION_TEST(a_link_that_has_become_slow_gets_its_pending_limit_back)
{
    fill_pending();
    size_t batches = commit_after(10 * KAP_MS);
    for (int64_t ns = 0; ns < STRICT_NS + 5 * KAP_S; ns += 700 * KAP_MS)
        batches = commit_after(700 * KAP_MS);
    assert_int_equal(batches, MOST_BATCHES);
}

ADMISSION_TEST(one_fast_write_shows_that_the_link_is_not_slow)
{
    fill_pending();
    commit_after(700 * KAP_MS);
    commit_after(10 * KAP_MS);
    assert_int_equal(commit_after(700 * KAP_MS), MIN_PENDING_BYTES / BATCH_BYTES);
}

ADMISSION_TEST(an_invalid_or_empty_write_does_not_make_a_slow_link_seem_fast)
{
    send_write(NULL, BATCH_BYTES);
    end_write(send_write(NULL, KIB), 400);
    end_write(send_write(NULL, 0), 204);
    fill_pending();
    assert_int_equal(commit_after(700 * KAP_MS), MOST_BATCHES);
}

/* --- The limit of the queue's length --- */

/* The writes of these tests are as large as the pending limit, so that one at a time is pending. */

/* Sends writes of new clients until one is refused, but at most `max`. Returns how many were not refused. */
static size_t send_until_refused(size_t max)
{
    size_t n = 0;
    while (n < max && !send_write(NULL, MAX_PENDING_BYTES)->has_ended)
        n++;
    return n;
}

/* Commits the pending write after `ns`, and lets the next one be admitted. A pass that has accepted many connections admits only one. */
static void admit_one_after(int64_t ns)
{
    pass_time(ns);
    commit_writes(1);
    for (int i = 0; i < KAP_ACCEPTS_PER_PASS; i++)
        kap_admission_count_connection(world.admission);
    pass_time(0);
}

/* Sends a burst, of which 100 writes are admitted before the rest has waited too long. The queue is empty afterwards,
 * and its limit is 49, as just under 50 writes pass in TARGET_QUEUED_NS. */
static void overload_queue(void)
{
    for (int i = 0; i < 200; i++)
        assert_false(send_write(NULL, MAX_PENDING_BYTES)->has_ended); /* A burst alone meets no limit. */
    for (int i = 0; i < 100; i++)
        admit_one_after(MAX_QUEUED_NS / 100);
    assert_int_equal(count_writes(KAP_ADMISSION_QUEUED), 99);
    assert_false(pass_time(1));
    assert_int_equal(world.writes[199].rq.status, 503);
}

ADMISSION_TEST(an_overloaded_queue_is_limited_by_its_rate)
{
    overload_queue();
    assert_int_equal(send_until_refused(500), 25);
    admit_one_after(KAP_MS); /* An admission does not end the overload. */
    assert_in_range(send_until_refused(500), 1, 2);
}

ADMISSION_TEST(the_limit_of_the_queue_ends_with_the_overload)
{
    overload_queue();
    pass_time(MAX_QUEUED_NS);
    assert_int_equal(send_until_refused(500), 500);
}

ADMISSION_TEST(the_limit_of_the_queue_rises_while_writes_pass_quickly)
{
    overload_queue();
    for (int i = 0; i < 20; i++)
        send_write(NULL, MAX_PENDING_BYTES);
    for (int i = 0; i < 20; i++)
        admit_one_after(KAP_MS);
    assert_int_equal(send_until_refused(500), 35);
}

/* Overloads the queue, fills it again, and commits the pending writes. */
static void refill_overloaded_queue(void)
{
    overload_queue();
    send_until_refused(500);
    admit_one_after(KAP_MS);
    send_until_refused(500);
    commit_writes(SIZE_MAX);
}

/* Runs a pass that refuses `n` writes which have waited in the kernel for `ns`. Returns how many are pending then. */
static size_t pass_with_lag(int64_t ns, int n)
{
    struct kap_connection client;
    for (int i = 0; i < n; i++) {
        client = (struct kap_connection){ .pace.has_written = true, .data_age_ns = ns };
        assert_int_equal(send_write(&client, KIB)->rq.status, 503);
    }
    pass_time(KAP_MS);
    return count_writes(KAP_ADMISSION_PENDING);
}

ADMISSION_TEST(an_overloaded_queue_yields_to_a_thread_that_is_behind)
{
    refill_overloaded_queue();
    assert_int_equal(pass_with_lag(BEHIND_NS, 1), 0);
    assert_int_not_equal(pass_with_lag(BEHIND_NS - 1, 1), 0);
}

ADMISSION_TEST(a_thread_that_stays_behind_still_admits_some_writes)
{
    refill_overloaded_queue();
    assert_int_equal(pass_with_lag(BEHIND_NS, REFUSALS_PER_WRITE / 2), 0);
    assert_int_equal(pass_with_lag(BEHIND_NS, REFUSALS_PER_WRITE / 2), 1);
}

/* Plays a thread that needs 80 % of its time just to refuse all writes, and 35 times as long to process one. It begins
 * with more than MAX_QUEUED_NS of writes in the kernel. If it stayed there, any other work would make clients give up.
 */
ADMISSION_TEST(a_thread_with_little_time_to_spare_catches_up_and_admits_some_writes)
{
    const int64_t gap_ns = 10 * KAP_MS, refusal_ns = 8 * KAP_MS, processing_ns = 35 * refusal_ns;
    static struct kap_connection clients[WRITES_MAX];
    size_t admitted = 0;
    overload_queue();
    commit_writes(SIZE_MAX);
    int64_t arrival_ns = world.now_ns - MAX_QUEUED_NS - BEHIND_NS;
    while (world.n + MAX_READERS <= WRITES_MAX) {
        for (int i = 0; i < MAX_READERS && arrival_ns <= world.now_ns; i++, arrival_ns += gap_ns) {
            clients[world.n] = (struct kap_connection){ .data_age_ns = world.now_ns - arrival_ns };
            send_write(&clients[world.n], BATCH_BYTES);
            world.now_ns += refusal_ns;
        }
        pass_time(KAP_MS);
        const size_t pending = count_writes(KAP_ADMISSION_PENDING);
        world.now_ns += (int64_t)pending * processing_ns;
        admitted += pending;
        commit_writes(pending);
    }
    assert_in_range(world.now_ns - arrival_ns, 0, TARGET_QUEUED_NS);
    assert_in_range(admitted, 10, WRITES_MAX);
}

/* Lets a queued write be refused while no other is admitted or committed. */
static void stall_queue(void)
{
    send_write(NULL, MAX_PENDING_BYTES);
    const struct write *waiting = send_write(NULL, KIB);
    pass_time(MAX_QUEUED_NS + 1);
    assert_int_equal(waiting->rq.status, 503);
}

ADMISSION_TEST(the_limit_of_a_stall_ends_when_a_queued_write_is_admitted)
{
    stall_queue();
    assert_int_equal(send_until_refused(500), MIN_QUEUE_LIMIT / 2);
    admit_one_after(KAP_MS);
    assert_int_equal(send_until_refused(500), 500);
}

ADMISSION_TEST(the_limit_of_a_stall_ends_when_a_write_is_admitted_at_once)
{
    stall_queue();
    commit_writes(1);
    assert_true(is_in_stage(send_write(NULL, MAX_PENDING_BYTES), KAP_ADMISSION_PENDING));
    assert_int_equal(send_until_refused(500), 500);
}

/* --- The preference for refused clients --- */

ADMISSION_TEST(a_refused_client_is_preferred_until_its_write_is_accepted)
{
    static struct kap_connection client = { .pace.has_written = true }, other = { .pace.has_written = true };
    overload_queue();
    send_until_refused(500);
    assert_int_equal(send_write(&client, MAX_PENDING_BYTES)->rq.status, 503);
    assert_true(is_in_stage(send_write(&client, MAX_PENDING_BYTES), KAP_ADMISSION_QUEUED));
    assert_int_equal(send_write(&other, MAX_PENDING_BYTES)->rq.status, 503);
    for (int i = 0; i < 30; i++)
        admit_one_after(0);
    commit_writes(SIZE_MAX);
    send_write(NULL, MAX_PENDING_BYTES);
    send_until_refused(500);
    assert_int_equal(send_write(&client, MAX_PENDING_BYTES)->rq.status, 503);
}

ADMISSION_TEST(a_new_connection_competes_as_the_equal_of_refused_clients)
{
    static struct kap_connection client;
    overload_queue();
    send_until_refused(500);
    assert_int_equal(send_write(&client, MAX_PENDING_BYTES)->rq.status, 503);
    assert_true(is_in_stage(send_write(&client, MAX_PENDING_BYTES), KAP_ADMISSION_QUEUED));
    send_until_refused(500);
    assert_int_equal(count_writes(KAP_ADMISSION_QUEUED), 33); /* These are two thirds of the limit. */
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
