/* Implements no_data.h, which marks and renews the alerts of silent groups. active_alert.h defines the terms. */
#include "alerts/state/lifecycle/no_data.h"

#include "alerts/notify/destination.h"
#include "alerts/state/table/table_internal.h"
#include "base/data/binary.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"

/* An outage often stops the data of its cause first, as when a UPS runs empty. So an alert without data still stands
 * for other alerts for this long. */
#define CONSEQUENCES_NS KAP_HOUR

/* The counts of the inhibitors depend on the status. */
static void set_status(struct kap_topics *ts, struct kap_alert_source *s, enum kap_source_status status,
                       uint32_t status_s)
{
    const bool is_inhibiting = s->is_inhibiting;
    kap_inhibitor_update_count(ts, s, false);
    s->status = status;
    s->status_s = status_s;
    kap_inhibitor_update_count(ts, s, is_inhibiting);
}

/* --- Renewing a row --- */

void kap_row_renew(struct kap_topics *ts, struct kap_active_alert *o, int64_t wall_ns)
{
    const int64_t renewed_ns = KAP_MAX(wall_ns, kap_alert_timestamps_latest(&o->timestamps) + 1);
    o->timestamps.began_ns = o->timestamps.reached_ns[o->level] = renewed_ns;
    o->level_ns = o->state->time_ns;
    /* A paused escalation resumes with a new round, in which each contact waits for its turn. */
    for (size_t i = 0; i < o->nescalations; i++)
        o->escalations[i].is_paused = true;
    for (size_t i = 0; i < o->nflog_count; i++) {
        struct kap_nflog_entry *entry = &o->nflog[i];
        if (!kap_nflog_is_open(entry))
            continue;
        /* Somebody may have acknowledged the old incident at the service, and nobody is called twice about a level. */
        kap_nflog_set_incident(entry, KAP_INCIDENT_STALE);
        if (o->nescalations && kap_is_contact(kap_sym_str(entry->handler)))
            continue;
        kap_nflog_make_due_again(entry);
        kap_nflog_forget_listed_result(entry);
    }
    kap_row_set_timer(ts, o, 0);
}

static size_t count_silent_sources(const struct kap_active_alert *o)
{
    size_t count = 0;
    for (size_t i = 0; i < o->nsources; i++)
        count += o->sources[i].status == KAP_SOURCE_SILENT;
    return count;
}

/* Returns whether the event begins the alert of a task in a row that only other tasks have kept open, and has the
 * default ID, "NAME:GROUP". Such tasks share the ID only because they read the same series. */
static bool is_unrelated_problem(const struct kap_active_alert *o, const struct kap_event *ev)
{
    if (ev->duration_ns != 0 || ev->task.n == 0 || ev->from_labels)
        return false;
    const struct kap_str group = ev->group.n ? ev->group : KAP_STR("nil");
    KAP_AUTO_FREE char *default_id = kap_asprintf("%.*s:%.*s", KAP_STR_ARG(ev->name), KAP_STR_ARG(group));
    if (!kap_str_is(ev->id, default_id))
        return false;
    size_t nown = 0;
    for (size_t i = 0; i < o->nsources; i++)
        nown += kap_str_eq(kap_rule_read(o->sources[i].rule).task, ev->task);
    return nown == 1;
}

void kap_no_data_note_event(struct kap_topics *ts, struct kap_active_alert *o, const struct kap_event *ev,
                            bool is_new_source, int64_t wall_ns)
{
    if (ev->level == KAP_LEVEL_OK && kap_no_data_get_start(o)) /* The row may have stopped inhibiting. */
        kap_row_set_timer(ts, o, 0);
    /* A node begins the alert of a returned group anew. Events with a duration stem from before the silence. */
    if (ev->level == KAP_LEVEL_OK || (is_new_source ? o->nsources == 1 : ev->duration_ns != 0))
        return;
    struct kap_alert_source *s = kap_alert_source_find(o, ev->rule, kap_alert_source_make_key(ev->task, ev->group));
    if (!s)
        return;
    if (is_new_source ? count_silent_sources(o) + 1 == o->nsources || is_unrelated_problem(o, ev)
                      : s->status >= KAP_SOURCE_SILENT) {
        set_status(ts, s, KAP_SOURCE_REPORTS, s->status_s);
        kap_row_renew(ts, o, wall_ns);
    } else if (is_new_source) {
        set_status(ts, s, KAP_SOURCE_JOINED, (uint32_t)(wall_ns / KAP_S));
    }
}

static void read_ack_time(void *ret_ns, const struct kap_silence *s, const struct kap_silence_alert *a)
{
    *(int64_t *)ret_ns = s->created_ns;
}

/* Returns whether the row is acknowledged, although all its sources with data have failed only afterwards. A silence
 * takes minutes to notice, so the new failure may come before the old source is marked. */
static bool hides_later_failure(struct kap_topics *ts, const struct kap_active_alert *o, int64_t wall_ns)
{
    int64_t ack_ns = 0;
    if (!kap_due_find_acknowledgement(ts, o, wall_ns, read_ack_time, &ack_ns))
        return false;
    size_t later = 0;
    for (size_t i = 0; i < o->nsources; i++)
        later += o->sources[i].status == KAP_SOURCE_JOINED && o->sources[i].status_s >= ack_ns / KAP_S;
    return later > 0 && later + count_silent_sources(o) == o->nsources;
}

/* --- Marking sources --- */

void kap_no_data_mark(struct kap_topics *ts, const struct kap_alert_lookup *who, int64_t last_ns, uint32_t since_s,
                      struct kap_effects *effects)
{
    const uint64_t key = kap_alert_source_make_key(who->task, who->group);
    const int64_t wall_ns = kap_clock_wall(ts->opts.clock);
    struct kap_active_alert *o;
    for (size_t at = 0; (o = kap_table_match(&ts->table.by_source, key, &at));) {
        struct kap_alert_source *s = kap_alert_source_find(o, who->rule, key);
        if (!s || s->time_ns > last_ns || s->status == KAP_SOURCE_SILENT ||
            (who->id.n && !kap_str_eq(who->id, kap_row_get_name(o).id)))
            continue;
        set_status(ts, s, KAP_SOURCE_SILENT, since_s);
        kap_row_set_timer(ts, o, 0);
        if (hides_later_failure(ts, o, wall_ns))
            kap_row_renew(ts, o, wall_ns);
        kap_effects_add_change(ts, effects, o);
    }
}

void kap_command_has_data(const struct kap_alert_lookup *who, uint32_t data_s, struct kap_buf *out)
{
    kap_command_no_data(who, INT64_MAX, 0, out);
    kap_add_u64(out, data_s);
}

void kap_no_data_unmark(struct kap_topics *ts, const struct kap_alert_lookup *who, uint32_t data_s,
                        struct kap_effects *effects)
{
    const uint64_t key = kap_alert_source_make_key(who->task, who->group);
    struct kap_active_alert *o;
    for (size_t at = 0; (o = kap_table_match(&ts->table.by_source, key, &at));) {
        struct kap_alert_source *s = kap_alert_source_find(o, who->rule, key);
        if (!s || s->status < KAP_SOURCE_SILENT || s->status_s >= data_s)
            continue;
        set_status(ts, s, KAP_SOURCE_REPORTS, s->status_s);
        kap_effects_add_change(ts, effects, o);
    }
}

void kap_no_data_reconcile(struct kap_reconcile *v)
{
    const struct kap_active_alert *o = v->alert;
    for (size_t i = 0; i < o->nsources; i++) {
        const struct kap_alert_source *s = &o->sources[i];
        const int64_t since_ns = kap_no_data_get_source_start(s), until_ns = since_ns + CONSEQUENCES_NS;
        if (!since_ns || !(s->is_inhibiting || kap_map_len(v->ts->table.inhibitions) > 0))
            continue;
        if (v->now_ns < until_ns)
            kap_reconcile_again(v, until_ns);
        else if (o->wake_ns <= until_ns) /* A later timer means that an earlier run has released the alerts. */
            v->ts->table.inhibition_changed = true;
    }
}

/* --- Queries --- */

int64_t kap_no_data_get_source_start(const struct kap_alert_source *s)
{
    return s->status != KAP_SOURCE_SILENT || kap_rule_read(s->rule).watched ? 0 : s->status_s * KAP_S;
}

int64_t kap_no_data_get_start(const struct kap_active_alert *o)
{
    int64_t latest_ns = 0;
    for (size_t i = 0; i < o->nsources; i++) {
        const int64_t since_ns = kap_no_data_get_source_start(&o->sources[i]);
        if (!since_ns)
            return 0;
        latest_ns = KAP_MAX(latest_ns, since_ns);
    }
    return latest_ns;
}

bool kap_no_data_may_inhibit(const struct kap_topics *ts, int64_t since_ns)
{
    return !since_ns || kap_clock_wall(ts->opts.clock) < since_ns + CONSEQUENCES_NS;
}

bool kap_no_data_is_new_problem(const struct kap_active_alert *o, const struct kap_active_alert *earlier)
{
    /* The page of an ended alert may stay open for alerts that have lost their data since. */
    const int64_t until_ns = earlier->level == KAP_LEVEL_OK
                                 ? earlier->timestamps.reached_ns[KAP_LEVEL_OK] + CONSEQUENCES_NS
                                 : kap_no_data_get_start(earlier);
    return until_ns && o->timestamps.began_ns > until_ns && !kap_no_data_get_start(o);
}

struct kap_group_alerts kap_topics_find_group_alerts(struct kap_topics *ts, struct kap_str task, struct kap_str group)
{
    const uint64_t key = kap_alert_source_make_key(task, group);
    struct kap_group_alerts ret = { .last_ns = INT64_MIN };
    const struct kap_active_alert *o;
    kap_lock(&ts->lock);
    for (size_t at = 0; (o = kap_table_match(&ts->table.by_source, key, &at));)
        for (size_t i = 0; i < o->nsources; i++) {
            const struct kap_alert_source *s = &o->sources[i];
            if (s->key != key || o->is_published)
                continue;
            ret.last_ns = KAP_MAX(ret.last_ns, s->time_ns);
            ret.has_silent |= s->status == KAP_SOURCE_SILENT;
            ret.has_reporting |= s->status != KAP_SOURCE_SILENT;
        }
    kap_unlock(&ts->lock);
    return ret;
}
