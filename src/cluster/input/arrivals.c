/* Numbers the equal points that this member receives 0, 1, 2.., so that the cluster can tell a repeated point from a
 * copy that was sent to another member too (arrivals.h). The counts are kept in a private dedup window, a table of
 * point hashes in which each update appends a record. A write is open until its client has the result. The numbers of
 * an unconfirmed write are released by recording a lower count. */
#include "cluster/input/arrivals.h"

#include "base/memory/mem.h"

#include <assert.h>

bool kap_arrivals_find_repeats(struct kap_arrivals *a, const struct kap_dedup_write *t)
{
    uint64_t lowest = UINT64_MAX, highest = 0;
    for (size_t i = 0; a->table && i < t->n; i++) {
        const struct kap_dedup_record latest = kap_dedup_window_find(a->table, &t->keys[i]);
        if (latest.count) {
            lowest = KAP_MIN(lowest, latest.number);
            highest = KAP_MAX(highest, latest.number);
        }
    }
    /* The list begins with the newest write, so the search ends at the first write that is older than all records
     * found. */
    for (struct kap_dedup_write *open = LIST_FIRST(&a->open), *next; open && open->first_record + open->n > lowest;
         open = next) {
        next = LIST_NEXT(open, link);
        if (open->first_record <= highest && open->has_client_left(open->ctx))
            kap_arrivals_close_write(a, open, false);
    }
    return highest > 0;
}

/* Sets the number of a point in `earlier` of its marker, and records its new count. `first` is the number of the first
 * record of the point's write.
 *
 * The number that the marker proposes applies only if the point has an own key (it is TIMELESS or LOOPED), or was in an
 * earlier write to this process. A client's first write of a point may repeat one that the previous process did not
 * confirm, so it always begins at 0. */
static void number_point(struct kap_arrivals *a, const struct kap_dedup_key *key, struct kap_dedup_marker *m,
                         uint64_t first)
{
    const struct kap_dedup_record latest = kap_dedup_window_find(a->table, key);
    const bool continues = kap_dedup_marker_has_own_key(m) || (latest.count && latest.number < first);
    m->earlier = KAP_MAX(latest.count, continues ? m->earlier : 0);
    kap_dedup_window_put(a->table, key, (struct kap_dedup_record){ .position = a->position, .count = m->earlier + 1 });
}

void kap_arrivals_number_points(struct kap_arrivals *a, struct kap_dedup_write *t, kap_position position)
{
    if (t->n == 0)
        return;
    if (!a->table)
        a->table = kap_dedup_window_new(KAP_DEDUP_WINDOW_POINTS, 0);
    a->position = position;
    const uint64_t first = kap_dedup_window_get_next_number(a->table);
    size_t plain = 0;
    while (plain < t->n && t->markers[plain].earlier == 0)
        plain++;
    for (size_t i = 0; i < t->n; i++) {
        if (i < plain)
            i += kap_dedup_window_put_newest(a->table, t->keys + i, plain - i, position);
        if (i < t->n)
            number_point(a, &t->keys[i], &t->markers[i], first);
    }
    if (t->has_client_left) {
        t->first_record = first;
        LIST_INSERT_HEAD(&a->open, t, link);
    }
}

void kap_arrivals_close_write(struct kap_arrivals *a, struct kap_dedup_write *t, bool is_confirmed)
{
    if (!t->first_record)
        return;
    t->first_record = 0;
    LIST_REMOVE(t, link);
    for (size_t i = 0; i < t->n && !is_confirmed; i++) {
        const uint32_t count = kap_dedup_window_find(a->table, &t->keys[i]).count;
        if (count)
            kap_dedup_window_put(a->table, &t->keys[i],
                                 (struct kap_dedup_record){ .position = a->position, .count = count - 1 });
    }
}

void kap_dedup_write_done(struct kap_dedup_write *t)
{
    assert(!t->first_record);
    kap_free(t->keys);
    kap_free(t->markers);
}
