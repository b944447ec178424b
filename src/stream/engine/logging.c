/* Passes the new points of each input to the input log (stream/engine/recovery.h). */
#include "stream/engine/core.h"
#include "stream/engine/recovery.h"

#include "base/mem.h"

enum { PART_POINTS = 512 };

void kap_engine_set_log(struct kap_engine *e, const struct kap_engine_log *log, int64_t latest_ns)
{
    kap_lock(&e->order_lock);
    e->log = *log;
    e->logged_ns = KAP_MAX(latest_ns, e->logged_ns);
    kap_unlock(&e->order_lock);
}

static void add_new_points(const struct kap_input *in)
{
    const struct kap_engine_log *log = &in->engine->log;
    struct kap_line_point points[PART_POINTS];
    struct kap_line_batch part = in->batch;
    part.points = points;
    for (size_t i = 0, repeat = 0; i < in->batch.n;) {
        for (part.n = 0; i < in->batch.n && part.n < PART_POINTS; i++) {
            while (repeat < in->repeats.n && in->repeats.v[repeat].point < i)
                repeat++;
            if (repeat == in->repeats.n || in->repeats.v[repeat].point != i)
                points[part.n++] = in->batch.points[i];
        }
        if (part.n > 0)
            log->add(log->ctx, in->logged_ns, &part, true);
    }
}

void kap_logging_write(struct kap_input *in, bool is_read)
{
    struct kap_engine *e = in->engine;
    in->logged_ns = e->logged_ns = KAP_MAX(e->logged_ns + 1, kap_clock_wall(e->clock));
    if (is_read && in->repeats.n)
        add_new_points(in);
    else
        e->log.add(e->log.ctx, in->logged_ns, &in->batch, is_read);
}

int64_t kap_logging_position(struct kap_engine *e)
{
    kap_lock(&e->order_lock);
    const int64_t latest_ns = e->logged_ns = KAP_MAX(e->logged_ns, kap_clock_wall(e->clock));
    kap_unlock(&e->order_lock);
    return latest_ns;
}
