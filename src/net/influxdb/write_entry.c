#include "net/influxdb/write_entry.h"

#include "base/duration.h"
#include "base/lock.h"
#include "base/mem.h"

void kap_write_range_add(struct kap_write_range *to, const struct kap_write_range *more)
{
    if (more->points == 0)
        return;
    to->first_ns = to->points ? KAP_MIN(to->first_ns, more->first_ns) : more->first_ns;
    to->last_ns = to->points ? KAP_MAX(to->last_ns, more->last_ns) : more->last_ns;
    to->points += more->points;
}

/* Large buffers are reused. malloc maps each one anew, and the page faults cost more than the copy of the lines. */
#define SPARE_KEPT_NS KAP_S
enum { SPARE_MIN_BYTES = 128 << 10, SPARE_MAX_BYTES = 1 << 20, SPARES = 8 };
static struct {
    kap_mutex lock;
    struct kap_buf v[SPARES];
    size_t n;
    int64_t wanted_ns; /* when an entry last asked for one */
} spares = { .lock = KAP_MUTEX("influxdb/write_entry") };

static bool has_spare_size(size_t bytes)
{
    return bytes >= SPARE_MIN_BYTES && bytes <= SPARE_MAX_BYTES;
}

static struct kap_buf take_spare(int64_t now_ns)
{
    kap_lock(&spares.lock);
    const struct kap_buf b = spares.n ? spares.v[--spares.n] : (struct kap_buf){ 0 };
    spares.wanted_ns = now_ns;
    kap_unlock(&spares.lock);
    return b;
}

static bool keep_spare(const struct kap_buf *b)
{
    kap_lock(&spares.lock);
    const bool has_room = spares.n < SPARES;
    if (has_room)
        spares.v[spares.n++] = (struct kap_buf){ .p = b->p, .cap = b->cap };
    kap_unlock(&spares.lock);
    return has_room;
}

bool kap_write_entry_trim_spares(int64_t now_ns)
{
    kap_lock(&spares.lock);
    while (spares.n && now_ns - spares.wanted_ns >= SPARE_KEPT_NS)
        kap_buf_done(&spares.v[--spares.n]);
    const bool has_some = spares.n > 0;
    kap_unlock(&spares.lock);
    return has_some;
}

void kap_write_entry_set_lines(struct kap_write_entry *e, struct kap_str lines)
{
    if (has_spare_size(lines.n))
        e->lines = take_spare(e->since_ns);
    kap_buf_add(&e->lines, lines);
}

void kap_write_entry_free(struct kap_write_entry *e)
{
    if (!has_spare_size(e->lines.cap) || !keep_spare(&e->lines))
        kap_buf_done(&e->lines);
    kap_buf_done(&e->packed);
    kap_completion_unref(e->receipt);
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
