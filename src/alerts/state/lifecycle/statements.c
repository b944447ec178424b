/* Implements statements.h. The latest event of a posted alert is its latest statement, because posted.c stores the time
 * of each repeated post. */
#include "alerts/state/lifecycle/statements.h"

#include "alerts/state/events/posted_event.h"
#include "alerts/state/grouping/groups.h"
#include "alerts/state/lifecycle/evaluators.h"
#include "alerts/state/lifecycle/heartbeats.h"
#include "alerts/state/table/table_internal.h"
#include "base/memory/mem.h"

static bool is_overdue_heartbeat(const struct kap_event *ev)
{
    return kap_event_is_posted(ev) && kap_str_is(ev->run, KAP_ORIGIN_HEARTBEAT) && ev->level != KAP_LEVEL_OK;
}

bool kap_event_is_conclusion(const struct kap_event *ev)
{
    return is_overdue_heartbeat(ev) || kap_event_has_expired(ev);
}

/* Returns the time of the statement on which an event rests. For an expiry that is the last post, whose time is in the
 * event's data row. */
static int64_t get_statement_time(const struct kap_event *ev)
{
    return kap_event_has_expired(ev) ? ev->rows[0]->values[0].i : ev->time_ns;
}

/* Returns the latest event of the row, which the caller owns. Returns NULL unless posts alone decide about the row. */
static struct kap_event *load_posted_event(struct kap_topics *ts, struct kap_row_name row)
{
    struct kap_event *ev = NULL;
    kap_lock(&ts->lock);
    const struct kap_topic *t = kap_topics_find(ts, row.topic);
    const struct kap_state *st = t ? kap_state_find(t, row.id) : NULL;
    if (st && !(st->active_alert && kap_row_has_task_source(st->active_alert)))
        (void)kap_event_decode(kap_state_get_event(ts, t, st), &ev, NULL);
    kap_unlock(&ts->lock);
    if (ev && !kap_event_is_posted(ev))
        kap_event_unref(KAP_STEAL(ev));
    return ev;
}

static bool are_of_one_episode(const struct kap_event *a, const struct kap_event *b)
{
    return (uint64_t)a->time_ns - (uint64_t)a->duration_ns == (uint64_t)b->time_ns - (uint64_t)b->duration_ns;
}

/* Compares two posted events of one row. The result is that of kap_statements_compare_rows(). */
static int compare_events(const struct kap_event *ours, const struct kap_event *theirs)
{
    /* A repetition never lowers the level of an open alert. */
    if (ours->level != KAP_LEVEL_OK && theirs->level != KAP_LEVEL_OK && ours->level != theirs->level &&
        are_of_one_episode(ours, theirs))
        return theirs->level > ours->level ? 1 : -1;
    const int64_t our_ns = get_statement_time(ours), their_ns = get_statement_time(theirs);
    return (their_ns > our_ns) - (their_ns < our_ns);
}

int kap_statements_compare_rows(struct kap_topics *ts, struct kap_row_name row, struct kap_str packed)
{
    struct kap_event *ours = load_posted_event(ts, row), *theirs = NULL;
    struct kap_str encoded;
    const bool are_posted = ours && kap_packed_row_get_event(packed, &encoded) &&
                            kap_event_decode(encoded, &theirs, NULL) == KAP_OK && kap_event_is_posted(theirs);
    const int order = are_posted ? compare_events(ours, theirs) : 0;
    kap_event_unref(ours);
    kap_event_unref(theirs);
    return order;
}

/* An earlier event that opens the alert or raises its level is still sent, as nobody may have been paged for it. */
bool kap_statements_supersede(struct kap_topics *ts, const struct kap_event *theirs)
{
    if (!kap_event_is_posted(theirs))
        return false;
    if (is_overdue_heartbeat(theirs) && kap_heartbeats_refute_alert(ts, theirs))
        return true;
    struct kap_event *ours = load_posted_event(ts, (struct kap_row_name){ theirs->topic, theirs->id });
    const bool is_superseded = ours && theirs->level <= ours->level && compare_events(ours, theirs) < 0;
    kap_event_unref(ours);
    return is_superseded;
}

/* Returns whether a group's message lists the row as open. Such a message is not dropped, as it has other alerts too.
 */
static bool is_listed_in_group(struct kap_topics *ts, struct kap_row_name row)
{
    bool is_listed = false;
    kap_lock(&ts->lock);
    const struct kap_active_alert *o = kap_row_find(ts, row.topic, row.id);
    for (size_t i = 0; o && i < o->nflog_count; i++)
        is_listed |= kap_nflog_is_open(&o->nflog[i]) && kap_nflog_is_grouped(o, &o->nflog[i]);
    kap_unlock(&ts->lock);
    return is_listed;
}

/* The row has to be open. The alert of a heartbeat that has recovered on this side was true, and is still sent. */
bool kap_statements_refute(struct kap_topics *ts, const struct kap_event *ours)
{
    if (!kap_event_is_conclusion(ours))
        return false;
    struct kap_event *latest = load_posted_event(ts, (struct kap_row_name){ ours->topic, ours->id });
    const bool is_still_open = latest && latest->level != KAP_LEVEL_OK && are_of_one_episode(ours, latest);
    kap_event_unref(latest);
    return is_still_open &&
           (ours->level == KAP_LEVEL_OK || (kap_heartbeats_refute_alert(ts, ours) &&
                                            !is_listed_in_group(ts, (struct kap_row_name){ ours->topic, ours->id })));
}
