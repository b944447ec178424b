/* The work that follows changes of alerts and may block, so that the control loop cannot do it: writing the history,
 * changing stored silences, and storing the keys of action links (signed links that acknowledge or silence an alert).
 * It runs on the history thread (alerts/state/events/changes.h).
 *
 * The exported functions (internal/notifications.h, alerts.h) create the queue to that thread, set the store of
 * silences, and queue the acknowledgement of an alert that joins an acknowledged incident, which is a group of related
 * alerts. Those of the last section run on the threads that send notifications. They record each attempt in the
 * history, and name the incidents of events. */
#include "cluster/alerts/alerts_impl.h"

#include "alerts/incidents/incidents.h"
#include "alerts/state/events/identity.h"
#include "alerts/state/events/posted_event.h"
#include "alerts/state/grouping/group_event.h"
#include "base/memory/mem.h"
#include "base/numbers/uuid.h"
#include "history/responses.h"

/* Interval for checking the silences that end with their alerts, as a silence may name an alert that never changes
 * again. */
enum { SWEEP_MS = 5000 };

/* Passes a change of an alert, or the result of a notification, to the history. */
static void on_change(void *ctx, const struct kap_alert_change *c)
{
    const struct kap_alerts *a = ctx;
    if (c->result.handler)
        kap_history_report_result(a->opts.history, c->alert.id, &c->result);
    else
        kap_history_add_change(a->opts.history, &c->alert, c->is_muted, c->is_stored);
}

/* --- Alerts that join an acknowledged incident --- */

/* A queued request to acknowledge an alert with the author, note and expiry of its incident's acknowledgement. It lives
 * in its own arena. */
struct incident_ack {
    struct incident_ack *next;
    struct kap_arena *arena;
    struct kap_row_name row;
    struct kap_str by, note, sent_to, filter;
    int64_t expires_ns;
};

void alerts_queue_incident_ack(void *ctx, struct kap_row_name row, struct kap_str by, struct kap_str note,
                               struct kap_str sent_to, struct kap_str filter, int64_t expires_ns)
{
    struct kap_alerts *a = ctx;
    struct kap_arena *arena = kap_arena_new_small();
    struct incident_ack *c = KAP_ARENA_NEW(arena, struct incident_ack);
    *c = (struct incident_ack){ NULL,
                                arena,
                                { row.topic, kap_arena_str(arena, row.id) },
                                kap_arena_str(arena, by),
                                kap_arena_str(arena, note),
                                kap_arena_str(arena, sent_to),
                                kap_arena_str(arena, filter),
                                expires_ns };
    kap_lock(&a->lock);
    c->next = a->incident_acks;
    a->incident_acks = c;
    kap_unlock(&a->lock);
    kap_alert_changes_wake(a->changes);
}

/* Stores the acknowledgement, which is a kind of silence. If that fails, the escalation of the alert continues. */
static void acknowledge_alert(struct kap_alerts *a, const struct incident_ack *c, const struct kap_listed_alert *alert)
{
    const int64_t now_ns = kap_clock_wall(a->opts.clock);
    struct kap_silence s;
    struct kap_error err;
    json_t *entries = json_array();
    const struct kap_silence_alert like = { .covers_incident = true, .sent_to = c->sent_to, .filter = c->filter };
    kap_listed_alert_add_to_silence(alert, like, entries);
    json_t *json = json_pack("{s:s, s:s, s:s%, s:s%, s:o}", "kind", "on-it", "until", "ok", "author", c->by.p, c->by.n,
                             "comment", c->note.p, c->note.n, "alerts", entries);
    kap_uuid id;
    kap_uuid_new(id);
    json_object_set_new(json, "id", json_sprintf(KAP_INHERITED_ID_PREFIX "%s", id));
    enum kap_status status = kap_silence_read(json, now_ns, &s, &err);
    json_decref(json);
    s.expires_ns = c->expires_ns;
    if (status == KAP_OK)
        status = kap_stored_silences_put(a->stored_silences, &s, now_ns, &err);
    if (status != KAP_OK)
        kap_log_often(KAP_LOG_WARN, "alert", "cannot acknowledge an alert that has joined an incident",
                      kap_kv_n("id", c->row.id), kap_kv_s("err", err.msg));
}

/* Acknowledges the queued alerts that are still open, and frees the queue. Without `can_store` it only frees it. */
static void acknowledge_all(struct kap_alerts *a, bool can_store)
{
    kap_lock(&a->lock);
    struct incident_ack *first = KAP_STEAL(a->incident_acks);
    kap_unlock(&a->lock);
    struct kap_listing *listing = first && can_store ? kap_listing_new(a->topics) : NULL;
    for (struct incident_ack *c = first, *next; c; c = next) {
        const struct kap_listed_alert *alert = listing ? kap_listing_find(listing, c->row.topic, c->row.id) : NULL;
        if (alert && !alert->ended_ns)
            acknowledge_alert(a, c, alert);
        next = c->next;
        kap_arena_free(c->arena);
    }
    kap_listing_free(listing);
}

/* --- The history thread --- */

static bool has_expired_alert(const struct kap_alerts *a, const struct kap_silence *s)
{
    bool has_expired = false;
    for (size_t i = 0; i < s->nalerts && !has_expired; i++) {
        struct kap_event *ev = alerts_load_latest_event(a, s->alerts[i].topic, s->alerts[i].event);
        has_expired = ev && kap_event_has_expired(ev);
        kap_event_unref(ev);
    }
    return has_expired;
}

/* A member without a majority keeps the acknowledgement of an expired alert. The others may still receive that alert,
 * and the deletion would reach them when the partition ends. */
static bool has_silence_ended(void *ctx, const struct kap_silence *s)
{
    const struct kap_alerts *a = ctx;
    return kap_topics_is_silence_over(a->topics, s) && (a->has_majority || !has_expired_alert(a, s));
}

/* Returns the shorter of two delays, where 0 means never. */
static int64_t get_earlier_delay(int64_t a, int64_t b)
{
    return a && b ? KAP_MIN(a, b) : a + b;
}

/* Runs after each batch of changes: flushes the history, and updates the stored silences and keys. Returns in how many
 * milliseconds to run again, or 0 for after the next change. It waits for the control loop while it holds
 * `stored_lock`, so the running loop must not take that lock. */
static int64_t on_changes_done(void *ctx)
{
    struct kap_alerts *a = ctx;
    int64_t again_ms = kap_history_flush(a->opts.history);
    kap_lock(&a->stored_lock);
    acknowledge_all(a, a->stored_silences != NULL);
    if (a->stored_silences && a->is_deciding && kap_stored_silences_sweep(a->stored_silences, has_silence_ended, a) > 0)
        again_ms = get_earlier_delay(again_ms, SWEEP_MS);
    if (a->stored_silences)
        again_ms = get_earlier_delay(again_ms, alerts_links_store(a));
    kap_unlock(&a->stored_lock);
    return again_ms;
}

void alerts_changes_new(struct kap_alerts *a)
{
    kap_mutex_init(&a->stored_lock, "alerts/alerts_changes:stored");
    a->changes = kap_alert_changes_new(&(struct kap_alert_changes_options){ a, on_change, on_changes_done });
}

void alerts_changes_free(struct kap_alerts *a)
{
    kap_alert_changes_free(a->changes);
    acknowledge_all(a, false);
}

void kap_alerts_set_silence_store(struct kap_alerts *a, struct kap_stored_silences *stored)
{
    kap_lock(&a->stored_lock);
    if (a->stored_silences && !stored) /* on_changes_done() stores no keys from now on, but their links were sent. */
        (void)alerts_links_store(a);
    a->stored_silences = stored;
    kap_unlock(&a->stored_lock);
}

/* --- On threads of the dispatcher --- */

/* Records the attempt to send a message that combines several alerts once for each of these alerts, so that the history
 * of each shows it. */
static void record_group_attempt(struct kap_history *history, struct kap_dispatch_attempt t,
                                 const struct kap_dispatch_outcome *o)
{
    const size_t n = o->ev->nrows;
    KAP_AUTO_FREE struct kap_event *events = KAP_ARRAY(struct kap_event, n + 1);
    KAP_AUTO_FREE struct kap_dispatch_outcome *outcomes = KAP_ARRAY(struct kap_dispatch_outcome, n + 1);
    for (size_t i = 0; i < n; i++) {
        const struct kap_grouped_alert alert = kap_group_get_alert(o->ev, i);
        events[i] = kap_event_borrow(o->ev);
        events[i].id = alert.id;
        events[i].task = alert.task;
        events[i].message = alert.message;
        events[i].level = alert.level;
        events[i].time_ns = alert.time_ns;
        events[i].rows += i;
        events[i].nrows = 1;
        outcomes[i] = *o;
        outcomes[i].ev = &events[i];
    }
    t.outcomes = outcomes;
    t.n = n;
    kap_history_add_attempt(history, &t);
}

void kap_alerts_wake_history(struct kap_alerts *a)
{
    kap_alert_changes_wake(a->changes);
}

void alerts_record_attempt(void *ctx, const struct kap_dispatch_attempt *t)
{
    struct kap_alerts *a = ctx;
    struct kap_dispatch_attempt rest = *t;
    for (; rest.n && kap_event_is_group(rest.outcomes->ev); rest.outcomes++, rest.n--)
        record_group_attempt(a->opts.history, *t, rest.outcomes);
    kap_history_add_attempt(a->opts.history, &rest);
    /* The history thread has to write the history, and possibly a new key of action links. */
    kap_alert_changes_wake(a->changes);
}

/* Appends the names of the first events, if all are open-ended alerts (posted_event.h), and returns whether they
 * are. Their messages say more than the names of their incidents. */
static bool describe_open_ended(struct kap_event *const *events, size_t n, struct kap_buf *out)
{
    enum { NAMED_MAX = 4, NAME_BYTES = 60 };
    for (size_t i = 0; i < n; i++)
        if (!kap_origin_is_open_ended(kap_identity_get_origin(events[i])))
            return false;
    for (size_t i = 0; i < KAP_MIN(n, (size_t)NAMED_MAX); i++) {
        KAP_AUTO_BUF struct kap_buf name = { 0 };
        kap_identity_write_name(events[i], &name);
        kap_buf_addf(out, "%s%.*s", i ? "; " : "", KAP_STR_ARG(kap_utf8_cut(kap_buf_str(&name), NAME_BYTES)));
    }
    kap_buf_adds(out, n > NAMED_MAX ? "; and others" : "");
    return true;
}

bool alerts_describe_incidents(void *ctx, struct kap_event *const *events, size_t n, struct kap_buf *out)
{
    const struct kap_alerts *a = ctx;
    const bool has_reports = !a->overrides || kap_str_is(kap_overrides_get_default_texts(a->overrides), "report");
    return !describe_open_ended(events, n, out) &&
           kap_incidents_name_of(kap_history_incidents(a->opts.history), events, n, has_reports, out);
}
