#include "test.h"
#include "base/time/duration.h"
#include "base/threads/pool.h"
#include "base/threads/thread.h"
#include "base/threads/timer.h"

#include <stdatomic.h>

/* A job that reports its begin, and ends when the test allows it. */
struct gate {
    sem_t begun, may_end;
    _Atomic int runs, inside;
    struct kap_timer timer;
};

static void gate_init(struct gate *g)
{
    *g = (struct gate){ .runs = 0 };
    sem_init(&g->begun, 0, 0);
    sem_init(&g->may_end, 0, 0);
}

static void pass(void *arg)
{
    struct gate *g = arg;
    g->inside++;
    sem_post(&g->begun);
    kap_sem_wait(&g->may_end);
    g->inside--;
    g->runs++;
}

static int64_t pass_on_request(void *ctx)
{
    pass(ctx);
    return KAP_TIMER_IDLE;
}

static int64_t pass_again(void *ctx)
{
    pass(ctx);
    return ((struct gate *)ctx)->runs < 5 ? KAP_MS : KAP_TIMER_IDLE;
}

TEST(a_pool_keeps_to_its_threads_and_runs_all_jobs_before_it_ends)
{
    struct gate g;
    gate_init(&g);
    struct kap_pool *p = kap_pool_new("test", 2);
    for (int i = 0; i < 5; i++)
        kap_pool_run(p, pass, &g);
    kap_sem_wait(&g.begun);
    kap_sem_wait(&g.begun);
    assert_int_equal(g.inside, 2);
    assert_int_equal(kap_pool_waiting(p), 3);
    for (int i = 0; i < 5; i++)
        sem_post(&g.may_end);
    kap_pool_free(p);
    assert_int_equal(g.runs, 5);
}

static int order[100], ordered;

static void note(void *arg)
{
    *(int *)arg = ordered++;
}

TEST(a_pool_of_one_thread_keeps_the_order)
{
    struct kap_pool *p = kap_pool_new("test", 1);
    for (int i = 0; i < 100; i++)
        kap_pool_run(p, note, &order[i]);
    kap_pool_free(p);
    for (int i = 0; i < 100; i++)
        assert_int_equal(order[i], i);
}

TEST(timers_that_wait_delay_no_other)
{
    struct gate g[20];
    for (int i = 0; i < 20; i++) {
        gate_init(&g[i]);
        kap_timer_start(&g[i].timer, "test", pass_on_request, &g[i], i % 2 * KAP_MS);
        kap_sem_wait(&g[i].begun);
    }
    for (int i = 0; i < 20; i++) {
        sem_post(&g[i].may_end);
        assert_true(kap_timer_stop(&g[i].timer));
        assert_int_equal(g[i].runs, 1); /* The stop has waited for it. */
    }
}

TEST(requests_during_a_run_make_one_further_run)
{
    struct gate g;
    gate_init(&g);
    kap_timer_start(&g.timer, "test", pass_on_request, &g, KAP_HOUR);
    kap_timer_within(&g.timer, KAP_MS);
    kap_timer_within(&g.timer, KAP_HOUR); /* A later time does not delay the run. */
    kap_sem_wait(&g.begun);
    for (int i = 0; i < 10; i++)
        kap_timer_within(&g.timer, 0);
    sem_post(&g.may_end);
    kap_sem_wait(&g.begun);
    assert_int_equal(g.inside, 1);
    for (int i = 0; i < 10; i++)
        sem_post(&g.may_end);
    assert_true(kap_timer_stop(&g.timer));
    assert_int_equal(g.runs, 2);
}

TEST(a_run_plans_the_next_one_and_a_stopped_timer_ignores_requests)
{
    struct gate g;
    gate_init(&g);
    kap_timer_within(&g.timer, 0);
    assert_false(kap_timer_stop(&g.timer));
    kap_timer_start(&g.timer, "test", pass_again, &g, 0);
    for (int i = 0; i < 5; i++) {
        kap_sem_wait(&g.begun);
        sem_post(&g.may_end);
    }
    assert_true(kap_timer_stop(&g.timer));
    sem_post(&g.may_end);
    kap_timer_within(&g.timer, 0);
    assert_false(kap_timer_stop(&g.timer)); /* It would wait for a run. */
    assert_int_equal(g.runs, 5);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
