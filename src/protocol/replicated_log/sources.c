/* The table of the sources of alert events. A *source* is one series with one event ID, in one run of an alert node.
 * Each has a *record* of its latest accepted event, and a counter that gives the events of this member's replica their
 * *output IDs*. By these the replicated log accepts an event once, although all replicas raise it. output_id.h has the
 * rules, and this file applies them with what the member knows.
 *
 * internal/events.h describes the exported functions. source_get() finds or creates a source, source_make_report()
 * numbers an event, and source_is_event_old() recognizes duplicates. source_set_record() and sources_note_recovery()
 * correct a record, and sources_expire() deletes unused sources. The *driver* is the code that uses the log, and owns
 * the states of alerts. */
#include "protocol/replicated_log/impl.h"

#include "base/memory/small_alloc.h"

/* A record that has not changed for this long is idle. Replicas usually lag behind each other by less. */
#define IDLE_NS (5 * KAP_S)

static struct source *source_find(const struct kap_replog *replog, struct kap_replog_key key)
{
    struct source *s;
    size_t at = 0;
    while ((s = kap_table_match(&replog->sources.by_key, key.lo, &at)) && memcmp(&s->key, &key, sizeof key) != 0)
        continue;
    return s;
}

/* Resets the level in a source's record when the driver has raised a recovery on its behalf. The alert's condition may
 * persist all the same. A replica then reports a change to the level that the source had before, which would be dropped
 * as a duplicate if the record still had that level. */
void sources_note_recovery(struct kap_replog *replog, const struct kap_replog_event *ev,
                           const struct event_report *report, uint64_t index)
{
    const struct kap_replog_key key = { ev->source.hi, ev->source.lo ^ KAP_REPLOG_FORCED_END_BIT };
    struct source *s = report->level == 0 && !report->reports_changes ? source_find(replog, key) : NULL;
    if (s) {
        s->record.level = 0;
        s->record.index = (uint32_t)index;
    }
}

/* The level in the record counts only if the alert's state agrees with it. Another run of the task may have changed
 * that state on the other side of a partition, and after a crash the record may come from a member whose state was
 * older. */
bool source_is_event_old(const struct kap_replog *replog, const struct source *s, const struct kap_replog_event *ev,
                         const struct event_report *report)
{
    if (!has_rule(replog, KAP_REPLOG_OUTPUT_ID))
        return false;
    return record_has_event(&s->record, report) ||
           (record_is_old(&s->record, report) &&
            (!replog->io.is_open || replog->io.is_open(replog->io.ctx, ev->topic, ev->id) == (report->level != 0)));
}

/* Returns whether no other replica can have raised this member's events. After the removal of its last peer, its tasks
 * may still be behind the events that it has accepted from that peer. */
static bool is_only_replica(const struct kap_replog *replog)
{
    return replog->nlisted == 0 && replog->view.role == ROLE_LEADER &&
           (!replog->left_alone_at || replog->now - replog->left_alone_at >= IDLE_NS);
}

struct event_report source_make_report(const struct kap_replog *replog, struct source *s,
                                       const struct kap_replog_event *ev)
{
    const bool is_single = ev->is_single || is_only_replica(replog);
    struct event_report report = { .output_id = record_next_id(&s->record, &s->counter, ev),
                                   .message_ns = ev->batch_ns ? ev->batch_ns : ev->time_ns,
                                   .raised_ns = ev->raised_ns,
                                   .level = ev->level,
                                   .previous = ev->previous,
                                   .reports_changes = ev->reports_changes && !is_single &&
                                                      has_rule(replog, KAP_REPLOG_LEVEL),
                                   .is_derived = ev->is_derived,
                                   .is_of_batch = ev->batch_ns != 0 };
    /* A single server may crash after storing the events of a query, but before recording the query as made. It then
     * repeats the query. The ID of such an event must not be raised, so that it is dropped as a duplicate. */
    const bool is_same_query = replog->nlisted == 0 && !ev->is_single && s->record.is_loaded && ev->raised_ns &&
                               ev->raised_ns == s->record.raised_ns && ev->level == s->record.level;
    if (!record_has_event(&s->record, &report) || (s->counter.state == COUNTER_IN_SYNC && !is_single) ||
        is_same_query || !has_rule(replog, KAP_REPLOG_RESUME))
        return report;
    const struct record_context context = {
        .is_of_former_log = ev->raised_ns <= replog->view.abandoned_ns ||
                            (ev->is_derived && ev->raised_ns <= replog->input.resubmitted_ns),
        .is_single = is_single,
        .is_idle = record_index(&s->record, replog->log.last) <= log_last_at(replog, replog->now - IDLE_NS),
        .wall_ns = kap_clock_wall(replog->config.clock),
    };
    report.output_id = record_resume_id(&s->record, &s->counter, ev, &context);
    return report;
}

void source_set_record(struct source *s, const struct source_record *record, uint64_t index)
{
    const uint8_t used = s->record.used_sweep;
    const bool sent_apart = s->record.was_sent_partitioned;
    s->record = *record;
    s->record.was_sent_partitioned |= sent_apart;
    s->record.used_sweep = used;
    s->record.index = (uint32_t)index;
    s->counter.state = COUNTER_UNSURE;
}

struct source *source_get(struct kap_replog *replog, struct kap_replog_key key)
{
    struct source *s = source_find(replog, key);
    if (!s) {
        s = kap_small_calloc(sizeof *s);
        s->key = key;
        kap_table_add(&replog->sources.by_key, key.lo, s);
    }
    s->record.used_sweep = replog->sources.sweeps;
    return s;
}

enum { SWEEPS = 16 }; /* Number of sweeps of the table within the time after which an unused source is deleted. */

/* This frees the sources of removed hosts, for example. A source stays while it has proposals or its last level is not
 * OK. */
void sources_expire(struct kap_replog *replog)
{
    if (replog->now < replog->sources.sweep_at || replog->config.forget_ns <= 0 || sync_is_running(replog))
        return;
    replog->sources.sweep_at = replog->now + replog->config.forget_ns / SWEEPS;
    replog->sources.sweeps++;
    size_t i = 0;
    for (struct source *s; (s = kap_table_next(&replog->sources.by_key, &i));) {
        if (s->first || s->record.level != 0 || (uint8_t)(replog->sources.sweeps - s->record.used_sweep) <= SWEEPS)
            continue;
        kap_table_remove(&replog->sources.by_key, s->key.lo, s);
        kap_small_free(s);
    }
    i = 0;
    for (struct alert_queue *aq; (aq = kap_table_next(&replog->pending.alert_queues, &i));)
        /* Also free the alert queues of grouped notifications. The driver frees only those of IDs that have a state. */
        if (aq->is_group)
            kap_replog_forget(replog, alert_queue_topic(aq), alert_queue_id(aq));
    kap_table_fit(&replog->sources.by_key);
    alert_queues_shrink(replog);
}

void sources_init(struct kap_replog *replog)
{
    replog->sources.sweep_at = replog->now + replog->config.forget_ns / SWEEPS;
}

void sources_done(struct kap_replog *replog)
{
    struct source *s;
    for (size_t i = 0; (s = kap_table_next(&replog->sources.by_key, &i));)
        kap_small_free(s);
    kap_table_done(&replog->sources.by_key);
}
