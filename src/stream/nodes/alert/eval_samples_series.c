/* Stores the evaluation samples (eval_samples.h) of one series. A large site has a hundred thousand series, and few of
 * them are ever read. So each is packed into one allocation, in which the usual sample takes five bytes:
 *
 *    series   struct, fields of the latest point, event ID, entry...
 *    entry    width << 3 | HAS_GAP | level, the time since the previous sample unless it is a minute, `width` floats
 *
 * The entries are the samples, oldest first, and then the latest point if that is not a sample. The format exists only
 * in memory. */
#include "stream/nodes/alert/eval_samples_impl.h"

#include "base/data/binary.h"
#include "base/memory/mem.h"
#include "base/memory/small_alloc.h"
#include "base/time/duration.h"

#include <math.h>
#include <stdatomic.h>

/* The least time between two samples with the same level, with which they cover two hours. */
#define SAMPLE_GAP_NS (2 * KAP_HOUR / KAP_EVAL_SAMPLES_MAX)
/* Each series may have LEAST_SAMPLES whatever the memory use. A series that is not OK may grow until ALERTING_FACTOR
 * times the memory limit is used. */
enum { LEAST_SAMPLES = 8, ALERTING_FACTOR = 3 };
enum { LEVEL_MASK = 3, HAS_GAP = 4, WIDTH_SHIFT = 3 };
enum { ENTRY_BYTES = 1 + KAP_U64_BYTES + KAP_EVAL_SAMPLES_COLUMNS * sizeof(float) };
_Static_assert((int)KAP_LEVEL_CRITICAL <= LEVEL_MASK, "a level has two bits");
_Static_assert(2 * KAP_EVAL_SAMPLES_MAX * ENTRY_BYTES <= UINT16_MAX, "the sizes of a series have 16 bits");

static _Atomic size_t total_bytes; /* The memory of the structs and samples of all series. */

bool kap_eval_samples_is_memory_full(void)
{
    return total_bytes > KAP_EVAL_SAMPLES_BYTES;
}

struct kap_eval_samples_series *kap_eval_samples_series_new(const struct kap_point *p, struct kap_str id, size_t nnames)
{
    struct kap_eval_samples_series *s;
    const struct kap_str group = kap_group_id(p->group);
    const bool ends_with_group = id.n >= group.n && kap_str_eq(kap_strn(id.p + id.n - group.n, group.n), group);
    id.n -= ends_with_group ? group.n : 0;
    const size_t entries_at = sizeof *s + nnames * sizeof *s->last + id.n;
    s = kap_small_calloc(entries_at);
    s->group = p->group;
    s->tags = kap_tags_ref(p->tags);
    s->entries_at = (uint32_t)entries_at;
    s->nnames = (uint8_t)nnames;
    s->id_ends_with_group = ends_with_group;
    memcpy(s->last + nnames, id.p, id.n);
    total_bytes += sizeof *s;
    return s;
}

void kap_eval_samples_series_free(struct kap_eval_samples_series *s)
{
    total_bytes -= sizeof *s + s->used;
    kap_tags_unref(s->tags);
    kap_small_free(s);
}

struct kap_str kap_eval_samples_get_id(const struct kap_eval_samples_series *s, struct kap_buf *buf)
{
    kap_buf_reset(buf);
    kap_buf_addn(buf, s->last + s->nnames, s->entries_at - sizeof *s - s->nnames * sizeof *s->last);
    if (s->id_ends_with_group)
        kap_buf_add(buf, kap_group_id(s->group));
    return kap_buf_str(buf);
}

/* Encodes an entry at `to`, and returns its size. Unknown values at the end of the row are left out. */
static size_t put_entry(char *to, const struct kap_eval_sample *sample, size_t width, int64_t gap_ns)
{
    while (width && isnan(sample->row[width - 1]))
        width--;
    *to = (char)(width << WIDTH_SHIFT | (gap_ns == KAP_MINUTE ? 0 : HAS_GAP) | sample->level);
    char *values = gap_ns == KAP_MINUTE ? to + 1 : kap_put_i64(to + 1, gap_ns);
    return (size_t)(kap_put_bytes(values, (const char *)sample->row, width * sizeof(float)) - to);
}

/* Decodes the next entry. Its time is the distance from the previous sample. */
static void read_entry(struct kap_reader *in, struct kap_eval_sample *ret)
{
    const uint8_t head = kap_get_byte(in, "head");
    ret->level = (enum kap_level)(head & LEVEL_MASK);
    ret->time_ns = head & HAS_GAP ? kap_get_i64(in, "gap") : KAP_MINUTE;
    const struct kap_str values = kap_get_raw(in, (head >> WIDTH_SHIFT) * sizeof(float), "row");
    for (size_t i = 0; i < KAP_EVAL_SAMPLES_COLUMNS; i++)
        ret->row[i] = NAN;
    memcpy(ret->row, values.p, values.n);
}

static void drop_oldest_sample(struct kap_eval_samples_series *s)
{
    char *entries = (char *)s + s->entries_at;
    struct kap_reader in = { .in = kap_strn(entries, s->used) };
    struct kap_eval_sample oldest;
    read_entry(&in, &oldest);
    memmove(entries, in.in.p, in.in.n);
    s->used = (uint16_t)in.in.n;
    s->n--;
}

/* Returns true if the series may have another sample. A few are always allowed, because the many series of a large site
 * would use up the memory with their first samples. */
static bool may_grow(const struct kap_eval_samples_series *s, enum kap_level level)
{
    const size_t most_bytes = (size_t)KAP_EVAL_SAMPLES_BYTES * (level == KAP_LEVEL_OK ? 1 : ALERTING_FACTOR);
    return s->n < LEAST_SAMPLES || (s->n < KAP_EVAL_SAMPLES_MAX && total_bytes <= most_bytes);
}

/* Returns `s` with space for an entry after its samples. If it has to move, its item in `table` is replaced. */
static struct kap_eval_samples_series *reserve_entry(struct kap_table *table, struct kap_eval_samples_series *s,
                                                     size_t bytes)
{
    if (s->used + bytes <= s->cap)
        return s;
    const size_t cap = s->used + bytes * (size_t)(1 + (s->n < LEAST_SAMPLES ? LEAST_SAMPLES - s->n : s->n / 8));
    struct kap_eval_samples_series *moved = kap_small_alloc(s->entries_at + cap);
    memcpy(moved, s, s->entries_at + s->used);
    moved->cap = (uint16_t)cap;
    kap_table_replace(table, s->group->index, s, moved);
    kap_small_free(s);
    return moved;
}

struct kap_eval_samples_series *kap_eval_samples_series_add(struct kap_table *table, struct kap_eval_samples_series *s,
                                                            const struct kap_eval_sample *point, size_t width)
{
    char entry[ENTRY_BYTES];
    const size_t used_before = s->used;
    const int64_t gap_ns = s->n ? (int64_t)((uint64_t)point->time_ns - (uint64_t)s->sample_ns) : KAP_MINUTE;
    const bool is_sample = gap_ns >= SAMPLE_GAP_NS || point->level != s->level;
    const size_t bytes = put_entry(entry, point, width, is_sample ? gap_ns : KAP_MINUTE);
    if (is_sample && !may_grow(s, point->level))
        drop_oldest_sample(s);
    s = reserve_entry(table, s, bytes);
    (void)kap_put_bytes((char *)s + s->entries_at + s->used, entry, bytes);
    s->last_ns = point->time_ns;
    s->level = (uint8_t)point->level;
    s->is_last_sample = is_sample;
    if (is_sample) {
        s->sample_ns = point->time_ns;
        s->used = (uint16_t)(s->used + bytes);
        s->n++;
    }
    if (s->used != used_before)
        total_bytes += s->used - used_before;
    return s;
}

void kap_eval_samples_series_unpack(const struct kap_eval_samples_series *s,
                                    struct kap_eval_sample ret[KAP_EVAL_SAMPLES_MAX + 1])
{
    struct kap_reader in = { .in = kap_strn((const char *)s + s->entries_at, s->cap) };
    for (size_t i = 0; i < s->n; i++)
        read_entry(&in, &ret[i]);
    if (s->n && s->is_last_sample)
        ret[s->n] = ret[s->n - 1];
    else
        read_entry(&in, &ret[s->n]);
    ret[s->n].time_ns = s->last_ns;
    uint64_t time_ns = (uint64_t)s->sample_ns;
    for (size_t i = s->n; i-- > 0;) {
        const uint64_t gap_ns = (uint64_t)ret[i].time_ns;
        ret[i].time_ns = (int64_t)time_ns;
        time_ns -= gap_ns;
    }
}
