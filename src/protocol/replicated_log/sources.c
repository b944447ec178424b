/* The sources of events, each with its record (output_id.h) and its proposals. */
#include "protocol/replicated_log/impl.h"

#include "base/small_alloc.h"

#define QUIET_NS (5 * KAP_S) /* see struct record_context */

static struct source *source_find(const struct kap_replog *d, struct kap_replog_key key)
{
    struct source *s;
    size_t at = 0;
    while ((s = kap_table_match(&d->sources.by_key, key.lo, &at)) && memcmp(&s->key, &key, sizeof key) != 0)
        continue;
    return s;
}

/* The problem may last. A replica then reports a change to the level that the source had, which must not count as old. */
void sources_note_end(struct kap_replog *d, const struct kap_replog_event *ev, const struct report *report,
                      uint64_t index)
{
    const struct kap_replog_key key = { ev->source.hi, ev->source.lo ^ KAP_REPLOG_END_OF };
    struct source *s = report->level == 0 && !report->tells_changes ? source_find(d, key) : NULL;
    if (s) {
        s->record.level = 0;
        s->record.index = (uint32_t)index;
    }
}

/* The level of a record counts only if the state of the ID agrees. Another run of the task may have changed that state on the
 * other side of a partition, and after a crash the record may come from a member whose state was older. */
bool source_knows(const struct kap_replog *d, const struct source *s, const struct kap_replog_event *ev,
                  const struct report *report)
{
    if (!has_rule(d, KAP_REPLOG_OUTPUT_ID))
        return false;
    return record_has(&s->record, report) ||
           (record_is_old(&s->record, report) &&
            (!d->io.is_open || d->io.is_open(d->io.ctx, ev->topic, ev->id) == (report->level != 0)));
}

struct report source_report(const struct kap_replog *d, struct source *s, const struct kap_replog_event *ev)
{
    const bool is_single = ev->is_single || (d->nlisted == 0 && d->view.role == LEADS);
    struct report report = { .at = record_next(&s->record, &s->own, ev),
                             .message_ns = ev->batch_ns ? ev->batch_ns : ev->time_ns,
                             .raised_ns = ev->raised_ns,
                             .level = ev->level,
                             .previous = ev->previous,
                             .tells_changes = ev->tells_changes && !is_single && has_rule(d, KAP_REPLOG_LEVEL),
                             .derived = ev->derived,
                             .is_of_batch = ev->batch_ns != 0 };
    /* A crash may come between storing the events of a query and recording it as made. The next process makes it again. */
    const bool is_same_query = d->nlisted == 0 && !ev->is_single && s->record.is_loaded && ev->raised_ns &&
                               ev->raised_ns == s->record.raised_ns && ev->level == s->record.level;
    if (!record_has(&s->record, &report) || (s->own.state == PACE_IN_STEP && !is_single) || is_same_query ||
        !has_rule(d, KAP_REPLOG_RESUME))
        return report;
    const struct record_context context = {
        .is_of_former_log = ev->raised_ns <= d->view.given_up_ns ||
                            (ev->derived && ev->raised_ns <= d->input.resubmitted_ns),
        .is_single = is_single,
        .is_quiet = record_index(&s->record, d->log.last) <= log_last_at(d, d->now - QUIET_NS),
        .wall_ns = kap_clock_wall(d->config.clock),
    };
    report.at = record_resume(&s->record, &s->own, ev, &context);
    return report;
}

void source_set_record(struct source *s, const struct record *record, uint64_t index)
{
    const uint8_t used = s->record.used;
    const bool sent_apart = s->record.sent_apart;
    s->record = *record;
    s->record.sent_apart |= sent_apart;
    s->record.used = used;
    s->record.index = (uint32_t)index;
    s->own.state = PACE_UNSURE;
}

struct source *source_of(struct kap_replog *d, struct kap_replog_key key)
{
    struct source *s = source_find(d, key);
    if (!s) {
        s = kap_small_calloc(sizeof *s);
        s->key = key;
        kap_table_add(&d->sources.by_key, key.lo, s);
    }
    s->record.used = d->sources.forgets;
    return s;
}

enum { FORGETS = 16 }; /* checks, within the time after which a source is forgotten */

/* Sources without events, such as removed hosts. Those whose last level is not OK stay. */
void sources_forget(struct kap_replog *d)
{
    if (d->now < d->sources.forget_at || d->config.forget_ns <= 0 || sync_is_under_way(d))
        return;
    d->sources.forget_at = d->now + d->config.forget_ns / FORGETS;
    d->sources.forgets++;
    size_t i = 0;
    for (struct source *s; (s = kap_table_next(&d->sources.by_key, &i));) {
        if (s->first || s->record.level != 0 || (uint8_t)(d->sources.forgets - s->record.used) <= FORGETS)
            continue;
        kap_table_remove(&d->sources.by_key, s->key.lo, s);
        kap_small_free(s);
    }
    i = 0;
    for (struct chain *c; (c = kap_table_next(&d->pending.chains, &i));)
        if (c->is_carrier) /* The driver forgets only the IDs that have a state. */
            kap_replog_forget(d, chain_topic(c), chain_id(c));
    kap_table_fit(&d->sources.by_key);
    chains_fit(d);
}

void sources_init(struct kap_replog *d)
{
    d->sources.forget_at = d->now + d->config.forget_ns / FORGETS;
}

void sources_done(struct kap_replog *d)
{
    struct source *s;
    for (size_t i = 0; (s = kap_table_next(&d->sources.by_key, &i));)
        kap_small_free(s);
    kap_table_done(&d->sources.by_key);
}
