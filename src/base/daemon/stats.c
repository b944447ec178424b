/* Implements base/daemon/stats.h by forwarding each statistic to the callbacks of the writer's output format, with the
 * tags that identify this server. */
#include "base/daemon/stats.h"

#include "base/memory/mem.h"

/* The most tags that a caller can give to a statistic. Further ones are ignored. */
#define MAX_TAGS 16

void kap_stat_begin(struct kap_stat_writer *w, const char *name, const char *const *tags)
{
    const char *const server_tags[] = { "cluster_id", w->cluster_id, "host", w->hostname, "server_id", w->server_id };
    const char *all[2 * MAX_TAGS + KAP_COUNT(server_tags) + 1];
    size_t n = 0;
    for (; tags && tags[n] && n < 2 * (size_t)MAX_TAGS; n++)
        all[n] = tags[n];
    for (size_t i = 0; i < KAP_COUNT(server_tags); i++)
        all[n++] = server_tags[i];
    all[n] = NULL;
    w->form->begin(w->ctx, name, all);
}

void kap_stat(struct kap_stat_writer *w, enum kap_stat_type type, const char *name, int64_t v)
{
    (type == KAP_STAT_COUNTER && w->form->counter ? w->form->counter : w->form->value)(w->ctx, name, v);
}

void kap_stat_real(struct kap_stat_writer *w, const char *name, double v)
{
    if (w->form->real)
        w->form->real(w->ctx, name, v);
}

void kap_stat_end(struct kap_stat_writer *w)
{
    w->form->end(w->ctx);
}
