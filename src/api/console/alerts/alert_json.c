/* Writes the rows of the alert list as JSON: alert_write_row() and kap_alert_write_data() of alert_select.h. A row is a
 * single alert, a folded row of related alerts (alert_fold.h), or an incident. Its object describes the row's first
 * alert, with its notifications, acknowledgement, silences and escalations, and then what the row's alerts have in
 * common.
 *
 * The static functions whose names begin with "write_" add members to the JSON object that is currently open, except
 * write_value() and write_next_step(), which write a value. */
#include "api/console/alerts/alert_select.h"

#include "alerts/notify/content/receiver_name.h"
#include "alerts/state/events/forwarded_event.h"
#include "alerts/state/events/identity.h"
#include "alerts/state/listing/listed_event.h"
#include "alerts/state/topics/topics.h"
#include "api/console/alerts/alert_acknowledge.h"
#include "api/console/alerts/alert_incident.h"
#include "api/console/alerts/alert_texts.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "config/definitions/silences.h"
#include "alerts/incidents/incidents.h"

/* Writes a time, or nothing if it is 0. */
static void write_optional_time(struct kap_json *j, const char *key, int64_t time_ns)
{
    if (time_ns == 0)
        return;
    kap_json_member_time(j, key, time_ns);
}

static void write_value(struct kap_json *j, const struct kap_value *v)
{
    switch (v->type) {
    case KAP_FLOAT: kap_json_f64(j, v->f); break;
    case KAP_INT:
    case KAP_TIME:
    case KAP_DURATION: kap_json_i64(j, v->i); break;
    case KAP_STRING: kap_json_str(j, v->s); break;
    case KAP_BOOL: kap_json_bool(j, v->b); break;
    case KAP_MISSING:
    case KAP_REGEX: kap_json_null(j); break;
    }
}

static void write_fields(struct kap_json *j, const struct kap_listed_alert *a)
{
    kap_json_member_object(j, "fields");
    for (size_t i = 0; i < a->nfields; i++) {
        kap_json_keyn(j, kap_sym_str(a->fields[i].key));
        write_value(j, &a->fields[i].v);
    }
    kap_json_object_end(j);
}

static void write_tags(struct kap_json *j, const struct kap_tags *t)
{
    kap_json_member_object(j, "tags");
    for (uint32_t i = 0; i < t->n; i++)
        kap_json_member_str(j, kap_sym_str(t->v[i].key).p, t->v[i].val);
    kap_json_object_end(j);
}

static void write_identity(struct kap_json *j, const struct kap_listed_alert *a)
{
    const struct kap_event ev = kap_listed_alert_as_event(a);
    kap_identity_write_json(&ev, j);
}

void kap_alert_write_data(const struct kap_listed_alert *a, struct kap_json *j)
{
    write_identity(j, a);
    write_tags(j, a->tags);
    write_fields(j, a);
}

/* --- Notifications, acknowledgement and silences --- */

/* Writes "told": the result of the notification to each handler at the alert's current level. */
static void write_notifications(const struct alert_selection *s, const struct kap_listed_alert *a, struct kap_json *j)
{
    static const char *const results[] = {
        [KAP_RESULT_SENT] = "sent", [KAP_RESULT_RETRYING] = "retrying", [KAP_RESULT_REFUSED] = "given-up"
    };
    kap_json_member_array(j, "told");
    for (size_t i = 0; i < a->nresults; i++) {
        const struct kap_listed_result *t = &a->results[i];
        struct kap_handler *h = kap_topics_find_handler(s->api->topics, kap_sym_str(t->topic), kap_sym_str(t->handler));
        KAP_AUTO_BUF struct kap_buf name = { 0 };
        kap_receiver_write_name(kap_sym_str(t->handler), h, &name);
        kap_json_object(j);
        kap_json_member_str(j, "handler", kap_sym_str(t->handler));
        kap_json_member_str(j, "handler-name", kap_buf_str(&name));
        if (h)
            kap_json_member_str(j, "kind", kap_str(h->type->kind));
        kap_json_member_str(j, "topic", kap_sym_str(t->topic));
        kap_json_member_str(j, "result", kap_str(results[t->result]));
        write_optional_time(j, "time", t->time_ns);
        kap_json_object_end(j);
        kap_handler_unref(h);
    }
    kap_json_array_end(j);
}

/* Writes an active acknowledgement as the member "by". "up-to" is the highest level that it covers. */
static void write_active_ack(void *ctx, const struct kap_silence *silence, const struct kap_silence_alert *a)
{
    struct kap_json *j = ctx;
    kap_json_member_object(j, "by");
    kap_json_member_str(j, "name", silence->author);
    write_optional_time(j, "since", silence->created_ns);
    if (silence->comment.n)
        kap_json_member_str(j, "note", silence->comment);
    kap_json_member_str(j, "silence", silence->id);
    write_optional_time(j, "until", silence->expires_ns == INT64_MAX ? 0 : silence->expires_ns);
    kap_json_member_str(j, "up-to", kap_str(kap_level_name(a->level)));
    kap_json_object_end(j);
}

/* Writes a handover that nobody has answered yet as the member "handover". */
static void write_handover(void *ctx, const struct kap_silence *silence, const struct kap_silence_alert *a)
{
    struct kap_json *j = ctx;
    kap_json_member_object(j, "handover");
    kap_json_member_str(j, "to", silence->author);
    kap_json_member_str(j, "by", a->handed_by);
    kap_json_member_time(j, "since", silence->created_ns);
    if (silence->comment.n)
        kap_json_member_str(j, "note", silence->comment);
    kap_json_object_end(j);
}

/* Appends the person to whom an alert was handed over. */
static void copy_assignee(void *name, const struct kap_silence *silence, const struct kap_silence_alert *a)
{
    kap_buf_add(name, silence->author);
}

/* Returns whether all of the row's alerts that have the state of the first were handed to the same person, or none. */
static bool has_one_assignee(const struct alert_selection *s, const struct alert_row *row)
{
    KAP_AUTO_BUF struct kap_buf first = { 0 }, other = { 0 };
    kap_alert_find_handover(s->api, row->items[0].alert, s->now_ns, copy_assignee, &first);
    for (size_t i = 1; i < row->n && first.n && row->items[i].state == row->items[0].state; i++) {
        kap_buf_reset(&other);
        kap_alert_find_handover(s->api, row->items[i].alert, s->now_ns, copy_assignee, &other);
        if (!kap_str_eq(kap_buf_str(&first), kap_buf_str(&other)))
            return false;
    }
    return true;
}

/* Writes "by": the active acknowledgement of the row's first alert, or who had acknowledged it when it ended. An open
 * alert without one may have a "handover", if that applies to the whole row. */
static void write_acknowledgement(const struct alert_selection *s, const struct alert_row *row, struct kap_json *j)
{
    const struct alert_item *it = &row->items[0];
    const struct kap_listed_alert *a = it->alert;
    if (it->state == KAP_ALERT_ACKNOWLEDGED) {
        bool found = false;
        for (size_t i = 0; i < a->ntopics + (a->former_topic != NULL) && !found; i++)
            found = kap_silences_find_ack(kap_stored_silences_registry(s->api->silences),
                                          kap_sym_str(i < a->ntopics ? a->topics[i] : a->former_topic), a->id,
                                          &a->timestamps, s->now_ns, write_active_ack, j);
    } else if (it->state != KAP_ALERT_ENDED) {
        if (row->n == 1 || has_one_assignee(s, row))
            kap_alert_find_handover(s->api, a, s->now_ns, write_handover, j);
    } else if (a->by_ns) {
        kap_json_member_object(j, "by");
        kap_json_member_str(j, "name", a->by);
        write_optional_time(j, "since", a->by_ns);
        if (a->note.n)
            kap_json_member_str(j, "note", a->note);
        kap_json_object_end(j);
    }
}

/* The array "silenced-by" while it is written, and the number of its elements. */
struct silence_ids {
    struct kap_json *j;
    size_t n;
};

/* Adds the ID of a silence, and opens the array for the first one. Acknowledgements are skipped. */
static void add_silence_id(void *ctx, const struct kap_silence *silence)
{
    struct silence_ids *found = ctx;
    if (silence->is_acknowledgement)
        return;
    if (found->n++ == 0)
        kap_json_member_array(found->j, "silenced-by");
    kap_json_str(found->j, silence->id);
}

/* Writes "silenced-by": the IDs of the silences that match an open alert, in the first of its topics that has any. */
static void write_silenced_by(const struct alert_selection *s, const struct kap_listed_alert *a, struct kap_json *j)
{
    struct silence_ids found = { .j = j };
    for (size_t i = 0; i < a->ntopics && found.n == 0 && s->api->silences && !a->ended_ns; i++) {
        const struct kap_event ev = alert_as_event(a, a->topics[i]);
        kap_silences_each_matching(kap_stored_silences_registry(s->api->silences), &ev, &a->timestamps, s->now_ns,
                                   add_silence_id, &found);
    }
    if (found.n)
        kap_json_array_end(j);
}

/* --- Escalation --- */

static void write_next_step(void *ctx, const struct kap_next_step *s)
{
    struct kap_json *j = ctx;
    kap_json_object(j);
    kap_json_member_u64(j, "step", s->step + 1);
    kap_json_member_array(j, "people");
    for (size_t i = 0; i < s->people->n; i++)
        kap_json_str(j, s->people->v[i].id);
    kap_json_array_end(j);
    write_optional_time(j, "time", s->time_ns);
    kap_json_object_end(j);
}

static int64_t get_step_start(const struct kap_listed_escalation *e)
{
    return e->step ? e->step_ns : e->round_ns;
}

/* Returns the escalations of a row's alerts, in the selection's arena. Of those that are at the same step of a
 * schedule, it keeps the one that will take its next step first. */
static struct kap_listed_escalation *collect_escalations(const struct alert_selection *s, const struct alert_row *row,
                                                         size_t *ret_n)
{
    struct kap_listed_escalation *all = NULL;
    size_t n = 0;
    for (size_t i = 0; i < row->n; i++) {
        const struct kap_listed_alert *a = row->items[i].alert;
        for (size_t k = 0; k < a->nescalations; k++) {
            const struct kap_listed_escalation *e = &a->escalations[k];
            size_t at = 0;
            while (at < n &&
                   (all[at].schedule != e->schedule || all[at].step != e->step || all[at].is_paused != e->is_paused))
                at++;
            if (at == n) {
                all = KAP_ARENA_GROW(s->arena, all, n);
                all[n++] = *e;
            } else if (get_step_start(e) < get_step_start(&all[at])) {
                all[at] = *e;
            }
        }
    }
    *ret_n = n;
    return all;
}

void alert_write_escalations(const struct alert_selection *s, const struct alert_row *row, struct kap_json *j)
{
    size_t n = row->items[0].alert->nescalations;
    const struct kap_listed_escalation *all = row->n > 1 ? collect_escalations(s, row, &n)
                                                         : row->items[0].alert->escalations;
    if (n == 0)
        return;
    kap_json_member_array(j, "escalation");
    for (const struct kap_listed_escalation *e = all; e < all + n; e++) {
        kap_json_object(j);
        kap_json_member_str(j, "schedule", kap_sym_str(e->schedule));
        kap_json_member_u64(j, "round", e->round);
        kap_json_member_u64(j, "step", e->step + 1);
        kap_json_member_bool(j, "paused", e->is_paused);
        kap_json_member_bool(j, "can-escalate", kap_topics_can_escalate(s->api->topics, e));
        kap_json_member_array(j, "next");
        kap_topics_each_next_step(s->api->topics, e, write_next_step, j);
        kap_json_array_end(j);
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

/* --- The whole row --- */

/* Writes "shared": the tag values that several, but not all, alerts of a folded row have. */
static void write_shared_tags(struct kap_json *j, const struct alert_fold_summary *f)
{
    kap_json_member_array(j, "shared");
    for (size_t i = 0; i < f->nsome; i++) {
        kap_json_object(j);
        kap_json_member_str(j, "tag", kap_sym_str(f->some[i].tag));
        kap_json_member_str(j, "value", f->some[i].value);
        kap_json_member_u64(j, "count", f->some[i].count);
        kap_json_object_end(j);
    }
    kap_json_array_end(j);
}

/* Writes "tags", which all alerts of a folded row have, and "fold", which has the row's key and its summary. */
static void write_fold(const struct alert_selection *s, const struct alert_row *row, struct kap_json *j)
{
    struct alert_fold_summary f;
    alert_fold_summarize(row, &f);
    kap_json_member_object(j, "tags");
    for (size_t i = 0; i < f.nall; i++)
        kap_json_member_str(j, kap_sym_str(f.all[i].tag).p, f.all[i].value);
    kap_json_object_end(j);
    kap_json_member_object(j, "fold");
    kap_json_member_str(j, "key", alert_fold_make_key(row, s->arena));
    kap_json_member_str(j, "tag", kap_sym_str(f.tag));
    kap_json_member_str(j, "value", f.value);
    if (f.varying_tag) {
        kap_json_member_str(j, "of", kap_sym_str(f.varying_tag));
        kap_json_member_u64(j, "values", f.nvalues);
    }
    write_optional_time(j, "last", f.last_ns);
    write_shared_tags(j, &f);
    kap_json_object_end(j);
}

/* Writes "tags": the tag values that all alerts of the row have. */
static void write_common_tags(const struct alert_row *row, struct kap_json *j)
{
    const struct kap_tags *first = row->items[0].alert->tags;
    kap_json_member_object(j, "tags");
    for (uint32_t t = 0; t < first->n; t++) {
        bool all = true;
        for (size_t i = 1; i < row->n && all; i++) {
            const struct kap_str *value = kap_tags_get(row->items[i].alert->tags, first->v[t].key);
            all = value && kap_str_eq(*value, first->v[t].val);
        }
        if (all)
            kap_json_member_str(j, kap_sym_str(first->v[t].key).p, first->v[t].val);
    }
    kap_json_object_end(j);
}

/* Writes "tags" and "incident" for a row that stands for an incident. */
static void write_incident(const struct alert_selection *s, const struct alert_row *row, struct kap_json *j)
{
    const struct kap_incident *in = row->incident;
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    kap_incident_name(s->api->incidents, in, &name);
    write_common_tags(row, j);
    kap_json_member_object(j, "incident");
    kap_json_member_str(j, "id", kap_str(in->id));
    kap_json_member_str(j, "name", kap_buf_str(&name));
    write_optional_time(j, "begun", in->begun_ns);
    kap_json_member_u64(j, "alerts", in->nalerts);
    kap_json_member_u64(j, "ended-alerts", in->nalerts - KAP_MIN(in->nopen, in->nalerts));
    kap_json_member_u64(j, "times", in->times);
    alert_write_tally(row, j);
    kap_json_object_end(j);
}

/* Writes the member "cell" for an alert that a cell has forwarded. */
static void write_cell(struct kap_json *j, const struct kap_listed_alert *a)
{
    if (!kap_str_is(a->node, KAP_FORWARDED_NODE))
        return;
    const struct kap_forwarding_cell cell = kap_forwarding_cell_read(a->run);
    kap_json_member_object(j, "cell");
    kap_json_member_str(j, "number", cell.number);
    if (cell.url.n)
        kap_json_member_str(j, "url", cell.url);
    kap_json_object_end(j);
}

void alert_begin_row(const struct alert_selection *s, const struct alert_row *row, const struct kap_event *latest,
                     struct kap_json *j)
{
    static const char *const states[] = { "free", "taken", "ended", "silenced" };
    const struct alert_item *it = &row->items[0];
    const struct kap_listed_alert *a = it->alert;
    kap_json_object(j);
    kap_json_member_str(j, "topic", kap_sym_str(a->topics[0]));
    kap_json_member_array(j, "topics");
    for (size_t i = 0; i < a->ntopics; i++)
        kap_json_str(j, kap_sym_str(a->topics[i]));
    kap_json_array_end(j);
    kap_json_member_str(j, "id", a->id);
    kap_json_member_str(j, "task", a->task);
    kap_json_member_str(j, "node", a->node);
    write_identity(j, a);
    write_cell(j, a);
    kap_json_member_str(j, "state", kap_str(states[it->state]));
    kap_json_member_str(j, "level", kap_str(kap_level_name(a->level)));
    kap_json_member_str(j, "previous", kap_str(kap_level_name(a->previous)));
    if (a->ended_ns)
        kap_json_member_str(j, "was", kap_str(kap_level_name(a->worst)));
    kap_json_member_str(j, "name", a->name);
    kap_json_member_str(j, "message", a->message);
    if (latest) {
        kap_json_member_str(j, "details", kap_event_get_details(latest, s->arena));
        kap_json_member_cstr(j, "details-format", kap_event_has_labels(latest) ? "text" : "html");
    }
    write_fields(j, a);
    write_optional_time(j, "open-since", a->open_ns);
    write_optional_time(j, "level-since", a->level_ns);
    write_optional_time(j, "no-data-since", a->no_data_ns);
    write_optional_time(j, "last-repeated", kap_alert_get_repetition_time(a));
    write_optional_time(j, "ended", a->ended_ns);
    if (a->has_expired)
        kap_json_member_bool(j, "expired", true);
    if (a->origin)
        kap_json_member_cstr(j, "origin", a->origin);
    write_optional_time(j, "time", a->time_ns);
    write_notifications(s, a, j);
    write_acknowledgement(s, row, j);
    write_silenced_by(s, a, j);
    if (a->is_inhibited)
        kap_json_member_bool(j, "inhibited", true);
    alert_write_escalations(s, row, j);
    kap_json_member_u64(j, "count", row->n);
    if (row->incident)
        write_incident(s, row, j);
    else if (row->n > 1)
        write_fold(s, row, j);
    else
        write_tags(j, a->tags);
}

void alert_write_row(const struct alert_selection *s, const struct alert_row *row, const struct kap_event *latest,
                     struct kap_json *j)
{
    const struct alert_texts texts = alert_make_texts(s, row);
    alert_begin_row(s, row, latest, j);
    alert_write_texts(&texts, j);
    kap_json_object_end(j);
}
