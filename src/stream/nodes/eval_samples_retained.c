/* Retains the evaluation samples (eval_samples.h) of alert nodes that were closed. When the task is defined anew or
 * enabled again, its nodes continue with them, so that GET /explain still shows the time before. The store is global,
 * and thread-safe by its own lock. */
#include "stream/nodes/eval_samples_impl.h"

#include "base/clock.h"
#include "base/duration.h"
#include "base/lock.h"
#include "base/map.h"
#include "base/mem.h"

#include <math.h>

/* Entries that are older than this are removed when the next one is added. */
#define RETAIN_NS (5 * KAP_MINUTE)
/* The most nodes whose samples are retained. */
enum { RETAINED_NODES_MAX = 64 };
/* The column of a field that the retained rows lack. */
#define NO_COLUMN SIZE_MAX

/* The samples of one closed alert node. */
struct retained_node {
    char *task, *node;
    /* The fields in the first columns of the rows. */
    const struct kap_sym *names[KAP_EVAL_SAMPLES_NAMES];
    size_t nnames;
    /* Maps each event ID to its struct kap_eval_samples_series, which the map owns. */
    struct kap_map *series;
    /* The monotonic time at which the node was closed. */
    int64_t closed_ns;
};

static kap_mutex lock = KAP_MUTEX("nodes/judged_kept");
static struct retained_node retained[RETAINED_NODES_MAX]; /* The entries, oldest first. Guarded by `lock`. */
/* Number of entries. It changes under `lock`, but may be read without it. */
static _Atomic size_t nretained;

/* Frees the i-th entry, and closes the gap. The caller holds `lock`. */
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
    struct kap_eval_samples_series *s;
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    for (size_t at = 0; (s = kap_table_next(&r->series, &at));) {
        /* Several groups may have the same ID. The one that was created last is kept. */
        const struct kap_str id = kap_eval_samples_get_id(s, &text);
        const struct kap_eval_samples_series *same = kap_map_get(k.series, id);
        struct kap_eval_samples_series *dropped = same && same->number > s->number ? s : kap_map_put(k.series, id, s);
        if (dropped)
            kap_eval_samples_series_free(dropped);
    }
    kap_table_done(&r->series);
    retained[nretained++] = k;
    kap_unlock(&lock);
}

/* Finds the column that each field of the new node `r` has in the retained rows, or NO_COLUMN if it has none. Returns
 * false if the first field, which GET /explain draws as the curve, is missing. */
static bool find_columns(const struct retained_node *k, const struct kap_eval_samples_store *r,
                         size_t ret[KAP_EVAL_SAMPLES_NAMES])
{
    for (size_t i = 0; i < r->nnames; i++) {
        size_t column = 0;
        while (column < k->nnames && k->names[column] != r->columns[i].field)
            column++;
        ret[i] = column < k->nnames ? column : NO_COLUMN;
    }
    return ret[0] < k->nnames;
}

/* Removes and returns the retained series with this event ID, or NULL, and fills `columns` as find_columns() does. It
 * prefers the node with the same name, but accepts another one of the task, because inserting a node into the script
 * changes the names below. The caller holds `lock`. */
static struct kap_eval_samples_series *take_series(const struct kap_eval_samples_store *r, struct kap_str id,
                                                   size_t columns[KAP_EVAL_SAMPLES_NAMES])
{
    size_t found = nretained;
    for (size_t i = 0; i < nretained; i++)
        if (strcmp(retained[i].task, r->task) == 0 && find_columns(&retained[i], r, columns) &&
            kap_map_get(retained[i].series, id) && (found == nretained || strcmp(retained[i].node, r->node) == 0))
            found = i;
    if (found == nretained)
        return NULL;
    (void)find_columns(&retained[found], r, columns);
    struct kap_eval_samples_series *s = kap_map_del(retained[found].series, id);
    if (kap_map_len(retained[found].series) == 0)
        remove_entry(found);
    return s;
}

struct kap_eval_samples_series *kap_eval_samples_continue(struct kap_eval_samples_store *r,
                                                          struct kap_eval_samples_series *s)
{
    size_t columns[KAP_EVAL_SAMPLES_NAMES];
    struct kap_eval_sample samples[KAP_EVAL_SAMPLES_MAX + 1];
    KAP_AUTO_BUF struct kap_buf id = { 0 };
    kap_lock(&lock);
    struct kap_eval_samples_series *old = nretained ? take_series(r, kap_eval_samples_get_id(s, &id), columns) : NULL;
    kap_unlock(&lock);
    if (!old)
        return s;
    kap_eval_samples_series_unpack(old, samples);
    for (size_t k = 0; k < old->n; k++) {
        struct kap_eval_sample sample = samples[k];
        for (size_t i = 0; i < r->nnames; i++)
            sample.row[i] = columns[i] == NO_COLUMN ? NAN : samples[k].row[columns[i]];
        s = kap_eval_samples_series_add(&r->series, s, &sample, r->nnames, true);
    }
    kap_eval_samples_series_free(old);
    return s;
}
