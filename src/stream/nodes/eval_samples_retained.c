/* Samples of alert nodes that were closed: when a task is defined anew, or is enabled again, its nodes continue with them. */
#include "stream/nodes/eval_samples_impl.h"

#include "base/clock.h"
#include "base/duration.h"
#include "base/lock.h"
#include "base/map.h"
#include "base/mem.h"

#define RETAIN_NS (5 * KAP_MINUTE)
enum { RETAINED_NODES_MAX = 64 };

struct retained_node {
    char *task, *node;
    const struct kap_sym *names[KAP_EVAL_SAMPLES_NAMES]; /* the fields in the rows */
    size_t nnames;
    struct kap_map *series; /* by event ID */
    int64_t closed_ns;
};

static kap_mutex lock = KAP_MUTEX("nodes/judged_kept");
static struct retained_node retained[RETAINED_NODES_MAX]; /* the oldest first */
static _Atomic size_t nretained;

static void remove_entry(size_t i)
{
    void *s;
    for (size_t at = 0; kap_map_next(retained[i].series, &at, NULL, &s);)
        kap_eval_samples_series_free(s);
    kap_map_free(retained[i].series);
    kap_free(retained[i].task);
    kap_free(retained[i].node);
    nretained--;
    memmove(&retained[i], &retained[i + 1], (nretained - i) * sizeof *retained);
}

void kap_eval_samples_drop_retained(void)
{
    if (nretained == 0)
        return;
    kap_lock(&lock);
    while (nretained)
        remove_entry(nretained - 1);
    kap_unlock(&lock);
}

void kap_eval_samples_retain(struct kap_eval_samples_store *r)
{
    const int64_t now_ns = kap_clock_mono(&kap_clock_system);
    struct retained_node k = { .nnames = r->nnames, .closed_ns = now_ns };
    kap_lock(&lock);
    while (nretained && (nretained == RETAINED_NODES_MAX || now_ns - retained[0].closed_ns > RETAIN_NS))
        remove_entry(0);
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
    retained[nretained++] = k;
    kap_unlock(&lock);
}

/* The column of each of the new node's fields; false: that of its curve is missing. */
static bool find_columns(const struct retained_node *k, const struct kap_eval_samples_store *r,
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
static struct kap_eval_samples_series *take_series(const struct kap_eval_samples_store *r, const char *id,
                                                   size_t columns[KAP_EVAL_SAMPLES_NAMES])
{
    size_t found = nretained;
    for (size_t i = 0; i < nretained; i++)
        if (strcmp(retained[i].task, r->task) == 0 && find_columns(&retained[i], r, columns) &&
            kap_map_get(retained[i].series, kap_str(id)) &&
            (found == nretained || strcmp(retained[i].node, r->node) == 0))
            found = i;
    if (found == nretained)
        return NULL;
    (void)find_columns(&retained[found], r, columns);
    struct kap_eval_samples_series *s = kap_map_del(retained[found].series, kap_str(id));
    if (kap_map_len(retained[found].series) == 0)
        remove_entry(found);
    return s;
}

void kap_eval_samples_continue(const struct kap_eval_samples_store *r, struct kap_eval_samples_series *s)
{
    size_t columns[KAP_EVAL_SAMPLES_NAMES], cap = s->cap;
    kap_lock(&lock);
    struct kap_eval_samples_series *old = nretained ? take_series(r, s->id, columns) : NULL;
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
