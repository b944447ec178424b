/* Samples the series that this member refuses while it stands back, and records those that it receives while another
 * member may do so. internal/series_watch.h and writes.h describe the exported functions. */
#include "cluster/input/cluster_input_impl.h"

#include "base/memory/mem.h"
#include "protocol/replicated_log/health.h"

#include <unistd.h>

/* The hashes are sent to other members, so these values must not change. */
enum {
    /* Two hashes are reserved. They stand for points of any series, and for alerts that clients post. */
    ANY_POINTS = 1,
    POSTED_ALERTS = 2,
    /* The number of hashes. Their bits take 2 MiB. */
    HASHES = 1 << 23,
    /* The lower half of a word has the bits of the current period, and the upper half those of the previous one. */
    HASHES_PER_WORD = 32,
};

static uint32_t hash_series(const struct kap_line_point *p)
{
    return KAP_MAX((uint32_t)(kap_hash_series(p) % HASHES), (uint32_t)POSTED_ALERTS + 1);
}

/* --- In the majority --- */

void cluster_input_restart_series_watch(struct kap_cluster_input *input)
{
    struct cluster_input_series_watch *watch = &input->series_watch;
    kap_lock(&input->lock);
    const bool is_partial_majority = input->nview <= input->nmembers && 2 * input->nview > input->nmembers + 1;
    kap_unlock(&input->lock);
    watch->records_after = 0;
    if (!is_partial_majority)
        return;
    if (!watch->received)
        watch->received = kap_calloc(HASHES / HASHES_PER_WORD, sizeof *watch->received);
    for (size_t i = 0; i < HASHES / HASHES_PER_WORD; i++)
        atomic_store_explicit(&watch->received[i], 0, memory_order_relaxed);
    watch->records_after = KAP_MAX(kap_replog_position(input->replog), 1);
}

static void begin_period_if_due(struct cluster_input_series_watch *watch, int64_t now_ns)
{
    if (now_ns - watch->period_began_ns < KAP_REPLOG_SERIES_MEMORY_NS)
        return;
    watch->period_began_ns = now_ns;
    for (size_t i = 0; i < HASHES / HASHES_PER_WORD; i++)
        watch->received[i] <<= HASHES_PER_WORD;
}

static uint64_t get_bit(uint32_t series)
{
    return UINT64_C(1) << (series % HASHES_PER_WORD);
}

static bool is_recorded(const struct cluster_input_series_watch *watch, uint32_t series)
{
    return watch->received[series / HASHES_PER_WORD] & (get_bit(series) | get_bit(series) << HASHES_PER_WORD);
}

static void record_series(struct cluster_input_series_watch *watch, uint32_t series)
{
    /* Reading is much cheaper than an atomic change. */
    if (!(watch->received[series / HASHES_PER_WORD] & get_bit(series)))
        watch->received[series / HASHES_PER_WORD] |= get_bit(series);
}

void cluster_input_record_series(struct kap_cluster_input *input, const struct kap_line_batch *b, kap_position position)
{
    const kap_position after = input->series_watch.records_after;
    if (!after || position <= after)
        return;
    record_series(&input->series_watch, ANY_POINTS);
    for (size_t i = 0; i < b->n; i++)
        record_series(&input->series_watch, hash_series(&b->points[i]));
}

bool cluster_input_receives_series(void *cluster_input, uint32_t series)
{
    const struct kap_cluster_input *input = cluster_input;
    return input->series_watch.records_after && series < HASHES && is_recorded(&input->series_watch, series);
}

/* --- On a member that stands back --- */

static void note_refused(struct cluster_input_series_watch *watch, uint32_t series)
{
    watch->refused[series % KAP_COUNT(watch->refused)] = series;
}

/* Returns the last point whose tag `host` is not the name of this machine, or NULL if there is none. */
static const struct kap_line_point *find_point_of_other_host(const struct kap_line_batch *b)
{
    char machine[256] = "";
    (void)gethostname(machine, sizeof machine - 1);
    const struct kap_sym *key = kap_sym(KAP_STR("host"));
    for (size_t i = b->n; i-- > 0;) {
        const struct kap_str *host = kap_tags_get(kap_series_tags(b->points[i].series), key);
        if (!host || !kap_str_is(*host, machine))
            return &b->points[i];
    }
    return NULL;
}

/* The agent of this machine commonly writes only to this member. That is no reason to split the data of all other
 * hosts, because the majority already pages about this machine with MemberDown. */
void kap_cluster_input_note_offered_points(struct kap_cluster_input *input, const struct kap_line_batch *b)
{
    if (!input->series_watch.is_refusing || b->n == 0)
        return;
    const struct kap_line_point *sample = find_point_of_other_host(b);
    note_refused(&input->series_watch, sample ? hash_series(sample) : ANY_POINTS);
}

void kap_cluster_input_note_offered_alerts(struct kap_cluster_input *input)
{
    if (input->series_watch.is_refusing)
        note_refused(&input->series_watch, POSTED_ALERTS);
    else if (input->series_watch.records_after)
        record_series(&input->series_watch, POSTED_ALERTS);
}

void cluster_input_tick_series_watch(struct kap_cluster_input *input)
{
    struct cluster_input_series_watch *watch = &input->series_watch;
    if (watch->records_after)
        begin_period_if_due(watch, kap_clock_mono(input->opts.clock));
    const bool was_refusing = atomic_exchange(&watch->is_refusing, kap_replog_stands_back(input->replog));
    for (size_t i = 0; was_refusing && i < KAP_COUNT(watch->refused); i++) {
        const uint32_t series = atomic_exchange(&watch->refused[i], 0);
        if (series)
            kap_replog_note_refused_series(input->replog, series);
    }
}
