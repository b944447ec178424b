/* Implements the entries of an InfluxDB write queue and their lists (write_entry.h). The large line buffers of freed
 * entries go to a free list that all threads share. */
#include "net/influxdb/write_queue/write_entry.h"

#include "base/memory/mem.h"
#include "base/threads/lock.h"
#include "base/time/duration.h"

void kap_write_range_add(struct kap_write_range *to, const struct kap_write_range *more)
{
    if (more->points == 0)
        return;
    to->first_ns = to->points ? KAP_MIN(to->first_ns, more->first_ns) : more->first_ns;
    to->last_ns = to->points ? KAP_MAX(to->last_ns, more->last_ns) : more->last_ns;
    to->points += more->points;
}

/* Large buffers are reused, because malloc maps each one anew, and the page faults cost more than copying the lines.
 * The free list is emptied when no buffer was requested for this long. */
#define FREE_LIST_IDLE_NS KAP_S
/* The range of buffer sizes that are reused, and the capacity of the free list. */
enum { REUSE_MIN_BYTES = 128 << 10, REUSE_MAX_BYTES = 1 << 20, FREE_LIST_SLOTS = 8 };
static struct {
    kap_mutex lock;
    struct kap_buf v[FREE_LIST_SLOTS];
    size_t n;
    int64_t wanted_ns; /* Monotonic time at which an entry last requested a buffer. */
} free_list = { .lock = KAP_MUTEX("influxdb/write_entry") };

static bool is_reusable_size(size_t bytes)
{
    return bytes >= REUSE_MIN_BYTES && bytes <= REUSE_MAX_BYTES;
}

/* Returns a buffer from the free list, or an unallocated one if the list is empty. */
static struct kap_buf take_free_buffer(int64_t now_ns)
{
    kap_lock(&free_list.lock);
    const struct kap_buf b = free_list.n ? free_list.v[--free_list.n] : (struct kap_buf){ 0 };
    free_list.wanted_ns = now_ns;
    kap_unlock(&free_list.lock);
    return b;
}

/* Puts the memory of a buffer on the free list. Returns false if the list is full. */
static bool put_free_buffer(const struct kap_buf *b)
{
    kap_lock(&free_list.lock);
    const bool has_space = free_list.n < FREE_LIST_SLOTS;
    if (has_space)
        free_list.v[free_list.n++] = (struct kap_buf){ .p = b->p, .cap = b->cap };
    kap_unlock(&free_list.lock);
    return has_space;
}

bool kap_write_entry_trim_free_list(int64_t now_ns)
{
    kap_lock(&free_list.lock);
    while (free_list.n && now_ns - free_list.wanted_ns >= FREE_LIST_IDLE_NS)
        kap_buf_done(&free_list.v[--free_list.n]);
    const bool has_some = free_list.n > 0;
    kap_unlock(&free_list.lock);
    return has_some;
}

void kap_write_entry_set_lines(struct kap_write_entry *e, struct kap_str lines)
{
    if (is_reusable_size(lines.n))
        e->lines = take_free_buffer(e->queued_mono_ns);
    kap_buf_add(&e->lines, lines);
}

void kap_write_entry_free(struct kap_write_entry *e)
{
    if (!is_reusable_size(e->lines.cap) || !put_free_buffer(&e->lines))
        kap_buf_done(&e->lines);
    kap_buf_done(&e->gzipped);
    kap_completion_unref(e->completion);
    kap_free(e);
}

void kap_write_entries_add(struct kap_write_entries *l, struct kap_write_entry *e)
{
    if (!l->first)
        l->last = &l->first;
    e->next = NULL;
    *l->last = e;
    l->last = &e->next;
    l->n++;
    l->bytes += e->bytes;
    l->points += e->range.points;
}

struct kap_write_entry *kap_write_entries_take(struct kap_write_entries *l)
{
    struct kap_write_entry *e = l->first;
    l->first = e->next;
    l->n--;
    l->bytes -= e->bytes;
    l->points -= e->range.points;
    return e;
}

void kap_write_entries_prepend(struct kap_write_entries *from, struct kap_write_entries *to)
{
    if (!from->first)
        return;
    *from->last = to->first;
    if (!to->first)
        to->last = from->last;
    to->first = from->first;
    to->n += from->n;
    to->bytes += from->bytes;
    to->points += from->points;
    *from = (struct kap_write_entries){ 0 };
}

void kap_write_entries_free(struct kap_write_entries *l)
{
    while (l->first)
        kap_write_entry_free(kap_write_entries_take(l));
}
