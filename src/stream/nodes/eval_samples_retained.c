/* Samples of alert nodes that were closed: when a task is defined anew, or is enabled again, its nodes continue with them. */
#include "stream/nodes/eval_samples_impl.h"

#include "base/clock.h"
#include "base/duration.h"
#include "base/lock.h"
#include "base/map.h"
#include "base/mem.h"

#define KEPT_NS (5 * KAP_MINUTE)
enum { KEPT_NODES = 64 };

struct kept {
    char *task, *node;
    const struct kap_sym *names[KAP_EVAL_SAMPLES_NAMES]; /* the fields in the rows */
    size_t nnames;
    struct kap_map *series; /* by event ID */
    int64_t closed_ns;
};

static kap_mutex lock = KAP_MUTEX("nodes/judged_kept");
static struct kept kept[KEPT_NODES]; /* the oldest first */
static _Atomic size_t nkept;

static void drop(size_t i)
{
    void *s;
    for (size_t at = 0; kap_map_next(kept[i].series, &at, NULL, &s);)
        kap_eval_samples_series_free(s);
    kap_map_free(kept[i].series);
    kap_free(kept[i].task);
    kap_free(kept[i].node);
    nkept--;
    memmove(&kept[i], &kept[i + 1], (nkept - i) * sizeof *kept);
}

void kap_eval_samples_drop_kept(void)
{
    if (nkept == 0)
        return;
    kap_lock(&lock);
    while (nkept)
        drop(nkept - 1);
    kap_unlock(&lock);
}

void kap_eval_samples_keep(struct kap_eval_samples_rest *r)
{
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    struct kept k = { .nnames = r->nnames, .closed_ns = now_ns };
    kap_lock(&lock);
    while (nkept && (nkept == KEPT_NODES || now_ns - kept[0].closed_ns > KEPT_NS))
        drop(0);
    k.task = KAP_STEAL(r->task);
    k.node = KAP_STEAL(r->node);
    k.series = kap_map_new();
    for (size_t i = 0; i < r->nnames; i++)
        k.names[i] = r->columns[i].field;
    for (struct kap_eval_samples_series *s = KAP_STEAL(r->first), *next; s; s = next) {
        next = s->next;
        struct kap_eval_samples_series *same = kap_map_put(k.series, kap_str(s->id), s); /* groups may share an ID */
        if (same)
            kap_eval_samples_series_free(same);
    }
    kept[nkept++] = k;
    kap_unlock(&lock);
}

/* The column of each of the new node's fields; false: that of its curve is missing. */
static bool find_columns(const struct kept *k, const struct kap_eval_samples_rest *r,
                         size_t ret[KAP_EVAL_SAMPLES_NAMES])
{
    for (size_t i = 0; i < r->nnames; i++) {
        ret[i] = 0;
        while (ret[i] < k->nnames && k->names[ret[i]] != r->columns[i].field)
            ret[i]++;
    }
    return ret[0] < k->nnames;
}

/* That of the node with the same name, else of another one of the task: a node may have been inserted above it. */
static struct kap_eval_samples_series *take(const struct kap_eval_samples_rest *r, const char *id,
                                            size_t columns[KAP_EVAL_SAMPLES_NAMES])
{
    size_t found = nkept;
    for (size_t i = 0; i < nkept; i++)
        if (strcmp(kept[i].task, r->task) == 0 && find_columns(&kept[i], r, columns) &&
            kap_map_get(kept[i].series, kap_str(id)) && (found == nkept || strcmp(kept[i].node, r->node) == 0))
            found = i;
    if (found == nkept)
        return NULL;
    (void)find_columns(&kept[found], r, columns);
    struct kap_eval_samples_series *s = kap_map_del(kept[found].series, kap_str(id));
    if (kap_map_len(kept[found].series) == 0)
        drop(found);
    return s;
}

void kap_eval_samples_continue(const struct kap_eval_samples_rest *r, struct kap_eval_samples_series *s)
{
    size_t columns[KAP_EVAL_SAMPLES_NAMES], cap = s->cap;
    kap_lock(&lock);
    struct kap_eval_samples_series *old = nkept ? take(r, s->id, columns) : NULL;
    kap_unlock(&lock);
    if (!old)
        return;
    while (cap < old->n)
        cap *= 2;
    kap_eval_samples_resize(s, cap, s->width);
    for (; s->n < old->n; s->n++) {
        s->ring[s->n] = *kap_eval_sample(old, s->n);
        for (size_t i = 0; i < r->nnames; i++)
            if (columns[i] < KAP_EVAL_SAMPLES_NAMES && columns[i] < old->width)
                s->rows[(s->n + 1) * s->width + i] = kap_eval_samples_row(old, s->n)[columns[i]];
    }
    kap_eval_samples_series_free(old);
}
