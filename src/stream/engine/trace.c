/* Attaches a trace to a running task and detaches it, both on the task's worker. trace.h describes the interface. */
#include "stream/engine/trace.h"

static void begin_on_worker(struct kap_instance *s, void *ctx)
{
    kap_trace_begin(s, ctx);
}

static void finish_on_worker(struct kap_instance *s, void *ctx)
{
    kap_trace_finish(s, ctx);
}

enum kap_status kap_engine_trace(struct kap_engine *e, struct kap_str id, const struct kap_trace_options *opt,
                                 struct kap_trace **ret, struct kap_error *err)
{
    struct kap_trace *t = kap_trace_new(opt);
    const enum kap_status st = kap_engine_with_task(e, id, begin_on_worker, t, err);
    if (st == KAP_OK)
        *ret = t;
    else
        kap_trace_unref(t);
    return st;
}

void kap_engine_untrace(struct kap_engine *e, struct kap_str id, struct kap_trace *t)
{
    if (!t)
        return;
    kap_trace_close(t);
    (void)kap_engine_with_task(e, id, finish_on_worker, t, NULL);
    kap_trace_unref(t);
}
