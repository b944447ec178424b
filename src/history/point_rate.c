/* Measures the rate of incoming points during the last hour, for the web console (point_rate.h). It keeps a ring of
 * samples of the engine's counter of points, and computes the rates from the differences between neighbouring
 * samples. */
#include "history/point_rate.h"

#include "base/memory/mem.h"
#include "base/threads/lock.h"
#include "base/time/clock.h"
#include "base/time/duration.h"
#include "stream/engine/engine.h"

/* The engine's total of points at a monotonic time. */
struct sample {
    int64_t at_ns, points;
};

struct kap_point_rate {
    uv_timer_t timer;
    struct kap_engine *engine;
    /* Protects `samples` and `n`. */
    kap_mutex lock;
    /* A ring with one sample every KAP_CURVE_STEP_S seconds. */
    struct sample samples[KAP_CURVE_POINTS];
    /* Number of samples ever taken. The next one goes to `n` modulo the size of the ring. */
    size_t n;
};

static struct sample read_counter(const struct kap_point_rate *c)
{
    struct kap_engine_stats st;
    kap_engine_stats(c->engine, &st);
    return (struct sample){ kap_clock_mono(&kap_clock_system), st.points };
}

static void add_sample(struct kap_point_rate *c)
{
    const struct sample now = read_counter(c);
    kap_lock(&c->lock);
    c->samples[c->n++ % KAP_CURVE_POINTS] = now;
    kap_unlock(&c->lock);
}

static void on_timer(uv_timer_t *timer)
{
    add_sample(timer->data);
}

/* Returns the mean points per second between two samples. */
static double compute_rate(struct sample from, struct sample to)
{
    return (double)(to.points - from.points) * (double)KAP_S / (double)KAP_MAX(to.at_ns - from.at_ns, KAP_MS);
}

size_t kap_point_rate_read(struct kap_point_rate *c, double ret[KAP_CURVE_POINTS])
{
    const struct sample now = read_counter(c);
    size_t n = 0;
    kap_lock(&c->lock);
    for (size_t i = c->n > KAP_CURVE_POINTS ? c->n - KAP_CURVE_POINTS : 0; i < c->n; i++)
        ret[n++] = compute_rate(c->samples[i % KAP_CURVE_POINTS],
                                i + 1 < c->n ? c->samples[(i + 1) % KAP_CURVE_POINTS] : now);
    kap_unlock(&c->lock);
    return n;
}

struct kap_point_rate *kap_point_rate_new(struct kap_loop *loop, struct kap_engine *engine)
{
    struct kap_point_rate *c = KAP_NEW(struct kap_point_rate);
    c->engine = engine;
    kap_mutex_init(&c->lock, "history/point_rate");
    uv_timer_init(kap_loop_uv(loop), &c->timer);
    c->timer.data = c;
    add_sample(c);
    uv_timer_start(&c->timer, on_timer, KAP_CURVE_STEP_S * 1000, KAP_CURVE_STEP_S * 1000);
    return c;
}

void kap_point_rate_close(struct kap_point_rate *c)
{
    if (c)
        uv_close((uv_handle_t *)&c->timer, NULL);
}

void kap_point_rate_free(struct kap_point_rate *c)
{
    if (!c)
        return;
    kap_mutex_destroy(&c->lock);
    kap_free(c);
}
