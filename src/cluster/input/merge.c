/* A member that has joined a view lacks some input of that view, and may have input that the view lacks.
 *
 *  1. It gets the known points of a member that is in step, and the points of that one's input log since they parted.
 *  2. Its tasks that also run on such a member stop, and will take their state from there.
 *  3. Its other tasks get the points that they have missed. It still leaves out the points that it knows itself.
 *  4. From the position of that member's known points on it uses these, as all members of the view do.
 *  5. It proposes the points of its own input log that are not among them. Its own tasks do not get those again.
 *     Its newer writes have waited for that, if it was cut off.
 *  6. When they are committed, it is in step. */
#include "cluster/input/cluster_input_impl.h"

#include "base/log.h"
#include "base/mem.h"
#include "inputs/log/log.h"

#define AGAIN_NS (50 * KAP_MS)
#define NOBODY_NS (2 * KAP_S) /* after which a leader continues without a member that is in step */

static bool leads(struct kap_cluster_input *o)
{
    kap_uuid view[KAP_MEMBERS_MAX];
    return cluster_input_copy_view(o, view) > 0 && strcmp(view[0], o->opts.self) == 0;
}

bool kap_cluster_input_is_leading(struct kap_cluster_input *o)
{
    return !o->has_members || (cluster_input_is_in_sync(o) && leads(o));
}

/* False: this member has left the view again, or no member of it is in step. */
static bool await_answer(struct kap_cluster_input *o, int64_t position_ns, struct cluster_input_response *ret)
{
    const int64_t until_ns = kap_clock_mono(o->opts.clock) + NOBODY_NS;
    while (!cluster_input_ask_view(o, position_ns, ret))
        if ((leads(o) && kap_clock_mono(o->opts.clock) > until_ns) || o->epoch != o->merge.epoch ||
            !cluster_input_pause(o, AGAIN_NS))
            return false;
    return true;
}

/* The input log has only positions, and notes a gap where they are not the times of the entries. Before it the time is estimated. */
static int64_t time_of_missed(const struct cluster_input_response *r, int64_t position_ns)
{
    return position_ns > r->complete_after_ns ? position_ns : position_ns - (r->position_ns - r->clock_ns);
}

static void end_exchange(struct cluster_input_merge *m)
{
    kap_dedup_window_free(m->exchange.passed);
    m->exchange = (struct kap_dedup_window_exchange){ 0 };
}

static void apply_missed(struct kap_cluster_input *o, struct cluster_input_response *r,
                         const struct kap_entry_time *first)
{
    const int64_t since_ns = kap_dedup_window_since(o->known);
    int64_t position_ns;
    for (struct kap_str bytes; cluster_input_next_entry(r, first->position_ns - 1, &position_ns, &bytes);)
        if (position_ns > since_ns)
            cluster_input_apply(o, bytes, kap_str_hash(bytes),
                                &(struct kap_entry_time){ position_ns,
                                                          KAP_MIN(time_of_missed(r, position_ns), first->clock_ns),
                                                          first->ahead_ns });
}

/* Only a member that has just started logs the missed points at their positions, as it has had no entries of another view. */
static void continue_log(struct kap_cluster_input *o, const struct cluster_input_response *r,
                         const struct kap_entry_time *first)
{
    o->has_entries = true;
    if (!o->opts.log)
        return;
    if (o->merge.theirs && first->position_ns == o->first_ns && r->complete_after_ns <= o->applied_ns)
        kap_input_log_resume(o->opts.log);
    else
        kap_input_log_note_gap(o->opts.log, first->position_ns);
}

/* If the log passes the position of the other member's known points without an entry there, that member has had entries which the next
 * leader lacks. Their points will come again, and would be taken for copies. */
bool cluster_input_needs_merge(const struct cluster_input_merge *m, int64_t next_ns)
{
    return m->is_due || (m->theirs && next_ns > m->until_ns);
}

void cluster_input_begin_merge(struct kap_cluster_input *o, const struct kap_entry_time *first)
{
    struct cluster_input_response response = { 0 };
    struct cluster_input_merge *m = &o->merge;
    m->is_due = false;
    o->joins++;
    kap_dedup_window_free(KAP_STEAL(m->theirs));
    m->theirs = o->known && await_answer(o, first->position_ns, &response) ? kap_dedup_window_read(response.known)
                                                                           : NULL;
    m->until_ns = response.position_ns;
    m->apart_ns = response.apart_ns;
    continue_log(o, &response, first);
    if (m->theirs && o->opts.log)
        kap_input_log_forget_bookmarks(o->opts.log);
    if (m->theirs) {
        kap_transfer_stop_replicas(o->state_transfer);
        m->exchange = (struct kap_dedup_window_exchange){ .from = m->theirs, .to = o->known };
        apply_missed(o, &response, first);
        end_exchange(m);
    } else {
        o->gaps++;
        cluster_input_sent_all_again(o);
        m->is_abandoned = o->epoch != m->epoch;
        if (!m->is_abandoned)
            kap_log(KAP_LOG_WARN, "cluster", "tasks may have missed points: no other member has all of them");
        cluster_input_end_merge(o);
    }
    cluster_input_response_done(&response);
}

static void on_committed(void *order, enum kap_status status, const char *why)
{
    ((struct kap_cluster_input *)order)->merge.unanswered--;
}

static bool is_named(const struct kap_line_point *p, const char *measurement)
{
    return kap_str_is(kap_sym_str(p->series->family->name), measurement);
}

/* The input log does not mark scraped points, so they are recognised by the two that a scraper adds. */
bool cluster_input_is_failed_scrape(const struct kap_line_batch *b, size_t i)
{
    if (i + 1 >= b->n)
        return false;
    const struct kap_line_point *up = &b->points[i];
    if (!is_named(up, "up") || !is_named(up + 1, "scrape_duration_seconds") || up[1].time_ns != up->time_ns ||
        up->shape->n != 1 || up->shape->fields[0].v.type != KAP_FLOAT)
        return false;
    return (up->shape->whole ? up->shape->fields[0].v.f : b->cells[up->first].f) == 0;
}

/* `up = 0` is a conclusion of a member that may have had no network. The others have scraped these targets themselves. */
static void remove_failed_scrapes(struct kap_line_batch *b)
{
    size_t n = 0;
    for (size_t i = 0; i < b->n;) {
        if (cluster_input_is_failed_scrape(b, i))
            i += 2;
        else
            b->points[n++] = b->points[i++];
    }
    b->n = n;
}

static bool propose_unknown(void *order, int64_t position_ns, struct kap_line_batch *b)
{
    struct kap_cluster_input *o = order;
    remove_failed_scrapes(b);
    kap_lock(&o->known_lock);
    KAP_AUTO_FREE struct kap_dedup_marker *marks = kap_dedup_window_keep_missing(&o->merge.exchange, b);
    kap_unlock(&o->known_lock);
    if (b->n > 0) {
        o->merge.unanswered++;
        cluster_input_send_again(o, b, KAP_STEAL(marks), on_committed);
    }
    return true;
}

void cluster_input_drop_former(struct cluster_input_merge *m)
{
    while (m->nformer > 0)
        kap_dedup_window_free(m->former[--m->nformer]);
}

/* No other thread uses the known points while this member is not in step. */
static void use_theirs(struct kap_cluster_input *o)
{
    struct cluster_input_merge *m = &o->merge;
    if (m->nformer == CLUSTER_INPUT_MERGES)
        cluster_input_drop_former(m);
    m->exchange = (struct kap_dedup_window_exchange){ .from = o->known, .to = m->theirs };
    cluster_input_read_log(o, KAP_MAX(m->apart_ns, kap_dedup_window_since(m->theirs)), INT64_MAX, propose_unknown, o);
    end_exchange(m);
    cluster_input_sent_all_again(o);
    kap_lock(&o->known_lock);
    m->former[m->nformer++] = o->known;
    o->known = KAP_STEAL(m->theirs);
    kap_unlock(&o->known_lock);
}

void cluster_input_continue_merge(struct kap_cluster_input *o)
{
    struct cluster_input_merge *m = &o->merge;
    if (m->is_due)
        return;
    if (m->theirs && o->applied_ns >= m->until_ns)
        use_theirs(o);
    if (m->nformer == 0 || m->theirs || m->unanswered > 0)
        return;
    cluster_input_drop_former(m);
    cluster_input_end_merge(o);
}

void cluster_input_end_merge(struct kap_cluster_input *o)
{
    kap_dedup_window_free(KAP_STEAL(o->merge.theirs));
    o->merge.is_due = false;
    o->merged_ns = o->applied_ns;
    o->merged = o->merge.epoch;
    kap_transfer_caught_up(o->state_transfer);
}
