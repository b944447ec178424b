/* The routes by which users act on open alerts, and the functions of alert_acknowledge.h:
 *
 * - POST /alerts/take acknowledges alerts. An acknowledgement is stored as a silence of the kind "on-it", which has the
 *   user's name and lists the alerts. With "to" it stores a handover instead (alerts/silences/silence.h).
 * - POST /alerts/release removes alerts from their acknowledgements.
 * - POST /alerts/end and /alerts/escalate send commands to the leader, which ends the alerts or moves them to the next
 *   step of their on-call schedule.
 * - POST /alerts/end-raised ends only alerts that a person or a client of Opsgenie's API has raised. No rule will ever
 *   end those, so responders may.
 *
 * All of them name their *targets* in the same way: as a list of topics and event IDs, as an incident, or by the key of
 * a folded row (alert_fold.h). Beside an incident or a key, the list limits the targets to those that the user saw. */
#include "api/console/alerts/alert_acknowledge.h"

#include "alerts/silences/ack_search.h"
#include "alerts/silences/withdrawals.h"
#include "alerts/state/events/posted_event.h"
#include "alerts/state/listing/term_reader.h"
#include "api/console/alerts/alert_escalate.h"
#include "api/console/alerts/alert_incident.h"
#include "api/console/alerts/alert_inheritance.h"
#include "api/console/alerts/alert_retire.h"
#include "api/v1/repeated_requests.h"
#include "api/v1/resource.h"

#include "api/v1/senders.h"
#include "base/daemon/actor.h"
#include "cluster/alerts/alerts_api.h"
#include "cluster/membership/cluster.h"
#include "oncall/oncall.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "base/encoding/json_member.h"
#include "base/threads/lock.h"
#include "base/containers/map.h"
#include "base/memory/mem.h"
#include "base/numbers/uuid.h"
#include "config/definitions/silences.h"
#include "api/console/routes.h"
#include "api/http/idempotency.h"

#include <jansson.h>

enum { NOTE_MAX = 4000 }; /* Maximum length of a note, in bytes. */

/* Serializes acknowledgements, so that the second of two simultaneous users sees the acknowledgement of the first. */
static kap_mutex acknowledge_lock = KAP_MUTEX("console/alert_take");

/* The alerts that a request acts on. */
struct targets {
    const struct kap_api *api;
    struct kap_request *rq;
    /* The alerts as a silence lists them, with one entry for each topic of an alert. */
    json_t *entries;
    /* Number of alerts, and of those that were left out because they have changed since the request arrived. */
    size_t nalerts, nchanged;
    /* The latest time at which one of the alerts left OK. */
    int64_t open_ns;
    /* This is true if a person or a sender has raised at least one of the alerts. Such an alert loses its
     * acknowledgement if it is repeated long afterwards ([alert] new-outage-after). */
    bool has_raised_alert;
    /* The flags that each element of `entries` gets. */
    struct kap_silence_alert entry_flags;
    /* The targets are one user's share of an incident. A note or a takeover must not widen what that user has covered,
     * although the list may have no filter by now. */
    bool keeps_scope;
    /* When the acknowledgement expires, or 0 if it does not. */
    int64_t expires_ns;
    /* Sends a command for one alert, and returns false if the command does not apply to it. NULL if the request is
     * about acknowledgements. */
    bool (*send_command)(const struct targets *t, const struct kap_listed_alert *a);
    /* Collects the commands of a request that escalates. */
    struct alert_escalations *escalations;
    /* The user who sends the commands, or who gets the acknowledgement or the handover. */
    struct kap_str by;
    /* The request removes acknowledgements. */
    bool releases;
};

enum kap_status kap_alert_check_answers_count(const struct kap_api *api, struct kap_error *err)
{
    if (api->cluster && kap_cluster_is_removed(api->cluster))
        return kap_fail(err, KAP_ESTATE, "this server was removed from its cluster, so answer the alert at a member");
    return KAP_OK;
}

/* --- Finding the targets --- */

static json_t *make_json_string(struct kap_str s)
{
    return json_stringn(s.p, s.n);
}

static struct kap_str make_key(struct kap_buf *b, struct kap_str topic, struct kap_str event)
{
    kap_buf_reset(b);
    kap_buf_add(b, topic);
    kap_buf_addc(b, '\n');
    kap_buf_add(b, event);
    return kap_buf_str(b);
}

/* The context of keep_scope(): the flags to change, and the arena for their texts. */
struct scope_copy {
    struct kap_arena *arena;
    struct kap_silence_alert flags;
};

/* Narrows the flags of a new entry to what the acknowledgement that it replaces has covered. */
static void keep_scope(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *replaced)
{
    struct scope_copy *copy = ctx;
    struct kap_silence_alert *flags = &copy->flags;
    const bool has_other_filter = flags->filter.n && replaced->filter.n && !kap_str_eq(flags->filter, replaced->filter);
    flags->covers_incident = replaced->covers_incident && !has_other_filter;
    flags->sent_to = kap_arena_str(copy->arena, replaced->sent_to);
    if (!flags->covers_incident)
        flags->filter = KAP_STR("");
    else if (replaced->filter.n)
        flags->filter = kap_arena_str(copy->arena, replaced->filter);
}

/* Returns the flags of the alert's entries. */
static struct kap_silence_alert choose_entry_flags(const struct targets *t, const struct kap_listed_alert *a)
{
    if (!t->keeps_scope)
        return t->entry_flags;
    struct scope_copy copy = { kap_request_arena(t->rq), t->entry_flags };
    (void)kap_silences_find_ack(kap_stored_silences_registry(t->api->silences), kap_sym_str(a->topics[0]), a->id,
                                &a->timestamps, kap_clock_wall(t->api->clock), keep_scope, &copy);
    return copy.flags;
}

/* A search for an acknowledgement or a handover that was made after a request had arrived. */
struct later_response_search {
    int64_t arrived_ns;
    bool found;
};

/* An acknowledgement from an earlier attempt has exactly the request's arrival time, and so does not count as later. */
static void note_later_response(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a)
{
    struct later_response_search *search = ctx;
    search->found |= KAP_MAX(s->created_ns, a->confirmed_ns) > search->arrived_ns;
}

/* Returns whether somebody has acknowledged, handed over or unacknowledged the alert while the request was waiting. */
static bool has_later_response(const struct targets *t, const struct kap_listed_alert *a)
{
    const int64_t waited_ns = kap_request_get_delay_ns(t->rq);
    if (waited_ns == 0)
        return false;
    struct kap_silences *all = kap_stored_silences_registry(t->api->silences);
    const int64_t now_ns = kap_clock_wall(t->api->clock);
    struct later_response_search search = { kap_api_get_arrival_ns(t->api, t->rq), false };
    bool has_response = false;
    int64_t withdrawn_ns = 0;
    for (size_t i = 0; i < a->ntopics; i++) {
        const struct kap_str topic = kap_sym_str(a->topics[i]);
        has_response |= kap_silences_find_ack(all, topic, a->id, &a->timestamps, now_ns, note_later_response, &search);
        has_response |= kap_silences_find_handover(all, topic, a->id, &a->timestamps, now_ns, note_later_response,
                                                   &search);
        const int64_t time_ns = kap_silences_find_withdrawal(all, topic, a->id);
        withdrawn_ns = KAP_MAX(withdrawn_ns, time_ns);
    }
    if (has_response || t->releases)
        return search.found;
    return withdrawn_ns && kap_clock_mono(&kap_clock_system) - withdrawn_ns < waited_ns;
}

/* Adds an alert to the targets. For a command, also sends it and notes the alert for the audit. */
static void add_target(struct targets *t, const struct kap_listed_alert *a)
{
    if (kap_api_request_precedes(t->api, t->rq, &a->timestamps) || has_later_response(t, a)) {
        t->nchanged++;
        return;
    }
    if (t->send_command && !t->send_command(t, a))
        return;
    if (t->send_command)
        kap_actor_note_subject("alert", kap_sym_str(a->topics[0]), a->id);
    const struct kap_silence_alert flags = choose_entry_flags(t, a);
    kap_listed_alert_add_to_silence(a, flags, t->entries);
    /* An acknowledgement that is to be removed or replaced may still name the alert by its former topic. */
    if (a->former_topic) {
        struct kap_listed_alert former = *a;
        former.topics = &a->former_topic;
        former.ntopics = 1;
        kap_listed_alert_add_to_silence(&former, flags, t->entries);
    }
    t->nalerts++;
    t->has_raised_alert |= kap_alert_is_raised(a);
    t->open_ns = KAP_MAX(t->open_ns, a->open_ns);
}

/* Adds the open alerts that "alerts" in the body names by topic and event ID, with "taken-by" only those that this user
 * has acknowledged. Responds with an error and returns false if the list is invalid, or if `must_be_open` is set and
 * one of them is not open. No alert is added in that case. */
static bool add_named_alerts(struct targets *t, const struct alert_selection *s, const json_t *body, bool must_be_open)
{
    const struct kap_str taken_by = kap_json_get_str(body, "taken-by");
    const json_t *list = json_object_get(body, "alerts"), *v;
    size_t i;
    if (!json_is_array(list) || json_array_size(list) == 0) {
        kap_reply_error(
            t->rq, 400,
            "\"alerts\" must be a list of {\"topic\": .., \"id\": ..}, \"incident\" the ID of one, or \"fold\" "
            "the key of a row");
        return false;
    }
    KAP_AUTO_FREE const struct kap_listed_alert **open = KAP_ARRAY(const struct kap_listed_alert *,
                                                                   json_array_size(list));
    size_t n = 0;
    json_array_foreach(list, i, v)
    {
        const struct kap_str topic = kap_json_get_str(v, "topic"), id = kap_json_get_str(v, "id");
        const struct kap_listed_alert *a = kap_listing_find(s->listing, topic, id);
        if (a && !a->ended_ns) {
            open[n++] = a;
        } else if (must_be_open) {
            kap_reply_error(t->rq, 404, "there is no open alert \"%.*s\" in topic \"%.*s\"", KAP_STR_ARG(id),
                            KAP_STR_ARG(topic));
            return false;
        }
    }
    for (i = 0; i < n; i++)
        if (taken_by.n == 0 || kap_str_eq(alert_make_item(s, open[i]).ack_by, taken_by))
            add_target(t, open[i]);
    return true;
}

/* Returns one filter for both the filter and the levels of a selection. The term about the level comes first, because
 * `filter` may end with an operator. */
static struct kap_str write_scope(const struct alert_selection *s, struct kap_str filter)
{
    KAP_AUTO_BUF struct kap_buf levels = { 0 };
    bool has_all_levels = true;
    for (enum kap_level level = KAP_LEVEL_INFO; level <= KAP_LEVEL_CRITICAL; level++) {
        has_all_levels &= s->levels >> level & 1;
        if (s->levels >> level & 1)
            kap_buf_addf(&levels, "%s%s", levels.n ? "|" : "level=~", kap_level_name(level));
    }
    const struct kap_str terms = kap_term_reader_make(filter, true).rest;
    if (has_all_levels || levels.n == 0)
        return terms;
    return kap_str_trim(kap_str(kap_arena_printf(s->arena, "%s %.*s", levels.p, KAP_STR_ARG(terms))));
}

/* Keeps only the selected alerts that the user has seen: those that had opened by the time "last-opened" of the body,
 * and that its "alerts" names. Both are optional. */
static enum kap_status keep_seen_alerts(struct alert_selection *s, const json_t *body, struct kap_error *err)
{
    const json_t *named = json_object_get(body, "alerts");
    int64_t last_opened_ns = INT64_MAX;
    if (named && !json_is_array(named))
        return kap_fail(err, KAP_EINVAL, "\"alerts\" must be a list of {\"topic\": .., \"id\": ..}");
    if (json_object_get(body, "last-opened") &&
        kap_time_parse_rfc3339(kap_json_get_str(body, "last-opened"), &last_opened_ns, NULL) != KAP_OK)
        return kap_fail(err, KAP_EINVAL, "\"last-opened\" must be a time like \"2024-01-01T00:00:00Z\"");
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    struct kap_map *seen = kap_map_new();
    for (size_t i = 0; i < json_array_size(named); i++) {
        const json_t *name = json_array_get(named, i);
        const struct kap_listed_alert *a = kap_listing_find(s->listing, kap_json_get_str(name, "topic"),
                                                            kap_json_get_str(name, "id"));
        if (a)
            (void)kap_map_put(seen, make_key(&key, kap_sym_str(a->topics[0]), a->id), s);
    }
    size_t n = 0;
    for (size_t i = 0; i < s->n; i++) {
        const struct kap_listed_alert *a = s->items[i].alert;
        if (a->timestamps.began_ns <= last_opened_ns &&
            (!named || kap_map_get(seen, make_key(&key, kap_sym_str(a->topics[0]), a->id))))
            s->items[n++] = s->items[i];
    }
    s->n = n;
    kap_map_free(seen);
    return KAP_OK;
}

/* Adds the open alerts of a folded row or an incident, as a list with the same filter, state and level shows them.
 * `fold` is the row's key or the incident's ID. "taken-by" in the body keeps only the alerts that this user has
 * acknowledged. */
static enum kap_status add_row_alerts(struct targets *t, struct alert_selection *s, const json_t *body,
                                      struct kap_str fold, struct kap_error *err)
{
    const struct kap_str taken_by = kap_json_get_str(body, "taken-by");
    size_t n = 0;
    for (size_t i = 0; i < s->n; i++)
        if (taken_by.n == 0 || kap_str_eq(s->items[i].ack_by, taken_by))
            s->items[n++] = s->items[i];
    s->n = n;
    t->entry_flags.covers_incident = alert_is_incident_id(fold) || kap_json_get_str(body, "incident").n;
    if (t->entry_flags.covers_incident) {
        t->entry_flags.filter = write_scope(s, kap_json_get_str(body, "filter"));
        t->keeps_scope = taken_by.n > 0;
        KAP_TRY(alert_keep_incident(s, fold, err));
    } else {
        KAP_TRY(alert_fold_keep_row(fold, s->items, &s->n, s->arena, err));
    }
    KAP_TRY(keep_seen_alerts(s, body, err));
    /* Commands take the lock of the alerts, which comes before that of the incidents in the lock order. */
    alert_unlock_incidents(s);
    for (size_t i = 0; i < s->n; i++)
        if (!s->items[i].alert->ended_ns)
            add_target(t, s->items[i].alert);
    return KAP_OK;
}

/* Sends the command that ends the alert. */
static bool send_end_command(const struct targets *t, const struct kap_listed_alert *a)
{
    KAP_AUTO_BUF struct kap_buf command = { 0 };
    kap_alert_retire_if_silent(t->api, a, t->by);
    kap_command_end((struct kap_row_name){ kap_sym_str(a->topics[0]), a->id }, a->changed_ns, t->by, &command);
    kap_alerts_send_command(t->api->alerts, kap_buf_str(&command));
    return true;
}

bool kap_alert_is_raised(const struct kap_listed_alert *a)
{
    return a->origin && strcmp(a->origin, KAP_ORIGIN_HEARTBEAT) != 0;
}

int64_t kap_alert_get_repetition_time(const struct kap_listed_alert *a)
{
    return kap_alert_is_raised(a) && !a->ended_ns && a->time_ns > a->level_ns ? a->time_ns : 0;
}

/* Sends the command that ends the alert, unless a rule, a heartbeat or a Prometheus is responsible for it. */
static bool send_end_command_if_raised(const struct targets *t, const struct kap_listed_alert *a)
{
    return kap_alert_is_raised(a) && send_end_command(t, a);
}

/* Prepares the commands that escalate the alert. They are sent when all targets are known. */
static bool add_escalate_commands(const struct targets *t, const struct kap_listed_alert *a)
{
    return alert_escalations_add(t->escalations, a);
}

/* Adds the alerts that the request's body names. Responds with an error and returns false if the body is invalid, or if
 * `must_be_open` is set and no target was found. */
static bool find_targets(struct targets *t, const json_t *body, bool must_be_open)
{
    const struct kap_str incident = kap_json_get_str(body, "incident"),
                         fold = incident.n ? incident : kap_json_get_str(body, "fold"),
                         state = kap_json_get_str(body, "state");
    const struct kap_alert_query q = { .filter = kap_json_get_str(body, "filter"),
                                       .state = state.n ? state : KAP_STR("free,taken,silenced"),
                                       .level = kap_json_get_str(body, "level"),
                                       .fold = fold };
    struct alert_selection s;
    struct kap_error err;
    if (kap_alert_check_answers_count(t->api, &err) != KAP_OK) {
        kap_reply_error(t->rq, 503, "%s", err.msg);
        return false;
    }
    if (kap_api_check_no_pause(t->api, t->rq, &err) != KAP_OK) {
        kap_reply_error(t->rq, kap_api_get_outdated_status(t->rq), "%s", err.msg);
        return false;
    }
    const bool wants_no_data = t->send_command == send_end_command && json_is_true(json_object_get(body, "no-data"));
    if (wants_no_data && (fold.n || json_object_get(body, "taken-by"))) {
        kap_reply_error(t->rq, 400,
                        "\"no-data\" can be combined only with \"alerts\", \"filter\", \"state\" and \"level\"");
        return false;
    }
    if (alert_select(t->api, fold.n || wants_no_data ? &q : NULL, kap_request_arena(t->rq), &s, &err) != KAP_OK) {
        kap_reply_failure(t->rq, err.status, &err);
        return false;
    }
    bool good = true;
    if ((fold.n && add_row_alerts(t, &s, body, fold, &err) != KAP_OK) ||
        (wants_no_data && keep_seen_alerts(&s, body, &err) != KAP_OK)) {
        kap_reply_failure(t->rq, err.status, &err);
        good = false;
    } else if (wants_no_data) {
        alert_unlock_incidents(&s);
        for (size_t i = 0; i < s.n; i++)
            if (s.items[i].alert->no_data_ns)
                add_target(t, s.items[i].alert);
    } else if (!fold.n) {
        good = add_named_alerts(t, &s, body, must_be_open);
    }
    alert_select_done(&s);
    if (good && t->nalerts == 0 && t->nchanged) {
        kap_reply_error(t->rq, kap_api_get_outdated_status(t->rq), "the alerts have changed %s",
                        kap_request_is_retry(t->rq) ? "since the first attempt at this request"
                                                    : "while this request was waiting");
        return false;
    }
    if (good && t->nalerts == 0 && must_be_open && !wants_no_data) {
        kap_reply_error(t->rq, 404,
                        t->send_command == add_escalate_commands ? "none of these alerts has a further step"
                        : t->send_command == send_end_command_if_raised
                            ? "none of these alerts was raised by hand or through Opsgenie's API"
                            : "none of these alerts is open");
        good = false;
    }
    return good;
}

/* Calls `fn` with the current acknowledgement of the alert that `entry` names, if there is one. */
static void find_acknowledgement(const struct targets *t, const json_t *entry, kap_silence_alert_fn fn, void *ctx)
{
    const struct kap_row_name row = { kap_json_get_str(entry, "topic"), kap_json_get_str(entry, "event") };
    struct kap_alert_timestamps timestamps;
    (void)kap_topics_get_timestamps(t->api->topics, row, &timestamps);
    (void)kap_silences_find_ack(kap_stored_silences_registry(t->api->silences), row.topic, row.id, &timestamps,
                                kap_clock_wall(t->api->clock), fn, ctx);
}

void kap_alert_find_handover(const struct kap_api *api, const struct kap_listed_alert *a, int64_t wall_ns,
                             kap_silence_alert_fn fn, void *ctx)
{
    for (size_t i = 0; i < a->ntopics && api->silences && !a->ended_ns; i++)
        if (kap_silences_find_handover(kap_stored_silences_registry(api->silences), kap_sym_str(a->topics[i]), a->id,
                                       &a->timestamps, wall_ns, fn, ctx))
            return;
}

/* A search for an acknowledgement by another user, for the option "if-free". */
struct conflict_search {
    struct kap_request *rq;
    struct kap_str by; /* The user who makes the request. */
    bool found;
};

/* Responds with 409 for the first acknowledgement that is another user's. */
static void report_conflict(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a)
{
    struct conflict_search *r = ctx;
    if (r->found || kap_str_eq(s->author, r->by))
        return;
    r->found = true;
    kap_reply_error(r->rq, 409, "%.*s is on \"%.*s\" already", KAP_STR_ARG(s->author), KAP_STR_ARG(a->event));
}

/* Returns true if no other user has acknowledged any of the targets. Otherwise responds with 409. */
static bool check_no_conflict(const struct targets *t, struct kap_str by)
{
    struct conflict_search r = { .rq = t->rq, .by = by };
    json_t *v;
    size_t i;
    json_array_foreach(t->entries, i, v)
    {
        find_acknowledgement(t, v, report_conflict, &r);
    }
    return !r.found;
}

static void skip_silence(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a)
{
}

/* Returns whether any target has an acknowledgement or a handover. Deleting the new one would not bring that back. */
static bool has_earlier_response(const struct targets *t)
{
    struct kap_silences *all = kap_stored_silences_registry(t->api->silences);
    const int64_t now_ns = kap_clock_wall(t->api->clock);
    for (size_t i = 0; i < json_array_size(t->entries); i++) {
        const json_t *entry = json_array_get(t->entries, i);
        const struct kap_row_name row = { kap_json_get_str(entry, "topic"), kap_json_get_str(entry, "event") };
        struct kap_alert_timestamps timestamps;
        (void)kap_topics_get_timestamps(t->api->topics, row, &timestamps);
        if (kap_silences_find_ack(all, row.topic, row.id, &timestamps, now_ns, skip_silence, NULL) ||
            kap_silences_find_handover(all, row.topic, row.id, &timestamps, now_ns, skip_silence, NULL))
            return true;
    }
    return false;
}

/* --- Removing acknowledgements --- */

/* The removal of alerts from the silences that acknowledge them. */
struct removal {
    struct kap_map *alerts; /* The alerts to remove, with keys from make_key(). */
    const json_t *kept;     /* An object whose keys are the IDs of the silences that stay as they are, or NULL. */
    json_t *changed;        /* Maps the ID of each affected silence to its JSON definition, without those alerts. */
};

/* Adds an acknowledgement to `changed`, without the alerts to remove. */
static void collect_changed_silence(void *ctx, const struct kap_silence *s)
{
    struct removal *r = ctx;
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    struct kap_json_tree tree;
    struct kap_json j;
    if (json_object_get(r->kept, s->id.p) || json_object_get(r->changed, s->id.p))
        return;
    kap_json_tree_init(&j, &tree);
    kap_silence_json(s, &j);
    json_t *silence = kap_json_tree_done(&j), *alerts = json_object_get(silence, "alerts");
    for (size_t i = s->nalerts; i-- > 0;)
        if (kap_map_get(r->alerts, make_key(&key, s->alerts[i].topic, s->alerts[i].event)))
            json_array_remove(alerts, i);
    json_object_set_new_nocheck(r->changed, s->id.p, silence);
}

/* Parses and stores a silence. Also writes it to `shown`, unless that is NULL. */
static enum kap_status store_silence(const struct kap_api *api, const json_t *json, struct kap_json *shown,
                                     struct kap_error *err)
{
    struct kap_silence s;
    const int64_t now_ns = kap_clock_wall(api->clock);
    KAP_TRY(kap_silence_read(json, now_ns, &s, err));
    if (shown)
        kap_silence_json(&s, shown);
    return kap_stored_silences_put(api->silences, &s, now_ns, err);
}

/* Removes the targets from all acknowledgements that are not in `kept`, and deletes those that have no alerts left. */
static enum kap_status remove_acknowledgements(const struct targets *t, const json_t *kept, struct kap_error *err)
{
    KAP_AUTO_BUF struct kap_buf key = { 0 };
    struct removal r = { .alerts = kap_map_new(), .kept = kept, .changed = json_object() };
    enum kap_status st = KAP_OK;
    const char *id;
    json_t *v;
    size_t i;
    json_array_foreach(t->entries, i, v)
    {
        (void)kap_map_put(r.alerts, make_key(&key, kap_json_get_str(v, "topic"), kap_json_get_str(v, "event")), v);
    }
    json_array_foreach(t->entries, i, v)
    {
        kap_silences_each_ack_of(kap_stored_silences_registry(t->api->silences), kap_json_get_str(v, "topic"),
                                 kap_json_get_str(v, "event"), collect_changed_silence, &r);
    }
    json_object_foreach(r.changed, id, v)
    {
        if (st != KAP_OK)
            break;
        st = json_array_size(json_object_get(v, "alerts"))
                 ? store_silence(t->api, v, NULL, err)
                 : kap_stored_silences_drop(t->api->silences, kap_str(id), err);
        if (st == KAP_ENOTFOUND) /* Another request has already deleted the silence. */
            st = KAP_OK;
    }
    json_decref(r.changed);
    kap_map_free(r.alerts);
    return st;
}

/* Notes the withdrawal also for targets without an acknowledgement, as an older request for one may still be waiting.
 */
static void note_withdrawals(const struct targets *t)
{
    const int64_t arrived_ns = kap_clock_mono(&kap_clock_system) - kap_request_get_delay_ns(t->rq);
    for (size_t i = 0; i < json_array_size(t->entries); i++) {
        const json_t *entry = json_array_get(t->entries, i);
        kap_silences_note_withdrawal(kap_stored_silences_registry(t->api->silences), kap_json_get_str(entry, "topic"),
                                     kap_json_get_str(entry, "event"), arrived_ns);
    }
}

/* Unacknowledges the targets. Later alerts like them page, even if others of their incident stay acknowledged. */
static enum kap_status release_targets(const struct targets *t, struct kap_error *err)
{
    kap_lock(&acknowledge_lock);
    note_withdrawals(t);
    enum kap_status st = remove_acknowledgements(t, NULL, err);
    if (st == KAP_OK)
        st = alert_end_inheritance(t->api, t->entries, err);
    kap_unlock(&acknowledge_lock);
    return st;
}

enum kap_status kap_alert_delete_silence(const struct kap_api *api, struct kap_str id, struct kap_error *err)
{
    kap_lock(&acknowledge_lock);
    const enum kap_status st = alert_delete_silence_with_inherited(api, id, err);
    kap_unlock(&acknowledge_lock);
    return st;
}

/* --- The routes --- */

/* Returns the JSON object in the request's body, which the caller owns. Responds with 400 and returns NULL if there is
 * none. */
static json_t *read_body(struct kap_request *rq)
{
    const struct kap_str body = kap_request_body(rq);
    json_t *json = json_loadb(body.p, body.n, 0, NULL);
    if (json_is_object(json))
        return json;
    KAP_AUTO_BUF struct kap_buf problem = { 0 };
    if (json)
        kap_buf_adds(&problem, "an object is wanted");
    else
        kap_json_describe_error(body, &problem);
    json_decref(json);
    kap_reply_error(rq, 400, "invalid json: %s", problem.p);
    return NULL;
}

/* Reads who acknowledges: "by" in the body, else the user who is logged in. Responds with an error and returns false if
 * there is no name, or if a user who is not an admin names somebody else. */
static bool read_name(struct kap_request *rq, const json_t *body, struct kap_str *ret)
{
    const struct kap_str user = kap_request_user(rq), by = kap_str_trim(kap_json_get_str(body, "by"));
    *ret = by.n ? by : user;
    if (ret->n && (user.n == 0 || kap_request_is_admin(rq) || kap_str_eq(by.n ? by : user, user)))
        return true;
    if (ret->n)
        kap_reply_error(rq, 403, "you are %.*s: only an admin takes alerts for others", KAP_STR_ARG(user));
    else
        kap_reply_error(rq, 400, "\"by\" is missing: who is on it?");
    return false;
}

/* Derives the ID of an acknowledgement from the user, the alerts and the time when they left OK. A client that repeats
 * its request, because the response was lost or on another member, thus gets the same silence instead of a second
 * one. */
static void derive_silence_id(const struct targets *t, struct kap_str by, const json_t *alerts, kap_uuid ret)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    json_t *v;
    size_t i;
    kap_buf_addf(&text, "%lld %zu:", (long long)t->open_ns, by.n);
    kap_buf_add(&text, by);
    json_array_foreach(alerts, i, v)
    {
        const struct kap_str topic = kap_json_get_str(v, "topic"), event = kap_json_get_str(v, "event");
        kap_buf_addf(&text, "%zu %zu:", topic.n, event.n);
        kap_buf_add(&text, topic);
        kap_buf_add(&text, event);
    }
    kap_derive_uuid(kap_buf_str(&text), ret);
}

/* A search for the time of a user's existing acknowledgement. */
struct ack_time_search {
    struct kap_str by;
    int64_t time_ns; /* When `by` acknowledged the alert, or 0 if that user has not. */
};

static void note_ack_time(void *ctx, const struct kap_silence *s, const struct kap_silence_alert *a)
{
    struct ack_time_search *search = ctx;
    if (kap_str_eq(s->author, search->by))
        search->time_ns = s->created_ns;
}

/* Returns when the same user has already acknowledged the first of the alerts, or 0. A new acknowledgement keeps that
 * time, so that adding a note does not reset it. A handover has the time of its request, so a new one notifies its
 * person again. */
static int64_t find_earlier_ack_time(const struct targets *t, struct kap_str by, const json_t *alerts)
{
    struct ack_time_search search = { .by = by };
    if (t->entry_flags.handed_by.n == 0)
        find_acknowledgement(t, json_array_get(alerts, 0), note_ack_time, &search);
    return search.time_ns;
}

/* Returns the definition of the silence that acknowledges the entries with an index in [`from`, `to`). The caller owns
 * it. */
static json_t *make_acknowledgement(const struct targets *t, struct kap_str by, struct kap_str note, size_t from,
                                    size_t to)
{
    json_t *silence = json_object(), *entries = json_array();
    KAP_AUTO_BUF struct kap_buf created = { 0 };
    kap_uuid id;
    for (size_t i = from; i < to; i++)
        json_array_append(entries, json_array_get(t->entries, i));
    derive_silence_id(t, by, entries, id);
    const int64_t arrived_ns = kap_api_get_arrival_ns(t->api, t->rq),
                  earlier_ns = find_earlier_ack_time(t, by, entries);
    kap_time_rfc3339nano(&created, earlier_ns ? earlier_ns : arrived_ns);
    for (size_t i = 0; i < json_array_size(entries) && earlier_ns && t->has_raised_alert; i++)
        kap_json_set_time(json_array_get(entries, i), "confirmed", arrived_ns);
    json_object_set_new(silence, "id", json_string(id));
    json_object_set_new(silence, "created", make_json_string(kap_buf_str(&created)));
    json_object_set_new(silence, "kind", json_string("on-it"));
    json_object_set_new(silence, "until", json_string("ok"));
    json_object_set_new(silence, "author", make_json_string(by));
    json_object_set_new(silence, "comment", make_json_string(note));
    json_object_set_new(silence, "alerts", entries);
    if (t->expires_ns) {
        KAP_AUTO_BUF struct kap_buf expires = { 0 };
        kap_time_rfc3339nano(&expires, t->expires_ns);
        json_object_set_new(silence, "expires", make_json_string(kap_buf_str(&expires)));
    }
    return silence;
}

/* Replaces the acknowledgements of the targets by new ones, which are also written to `j` unless it is NULL. A silence
 * lists at most KAP_SILENCE_ALERTS entries, so several may be needed. The new ones are stored first, because the leader
 * would page people in any moment without an acknowledgement. */
static enum kap_status acknowledge_targets(const struct targets *t, struct kap_str by, struct kap_str note,
                                           struct kap_json *j, struct kap_error *err)
{
    const size_t n = json_array_size(t->entries);
    json_auto_t *silences = json_object();
    enum kap_status st = KAP_OK;
    for (size_t from = 0; from < n && st == KAP_OK; from += KAP_SILENCE_ALERTS) {
        json_t *silence = make_acknowledgement(t, by, note, from, KAP_MIN(n, from + KAP_SILENCE_ALERTS));
        st = store_silence(t->api, silence, j, err);
        json_object_set_new(silences, kap_json_get_str(silence, "id").p, silence);
    }
    if (st == KAP_OK)
        st = remove_acknowledgements(t, silences, err);
    return st;
}

/* Does nothing. read_assignee() lists the contacts of a person only to find out whether the person exists. */
static void skip_contact(void *ctx, struct kap_str contact)
{
}

/* Returns who makes the request: the user who is logged in, else "by" in the body, which may be empty. */
static struct kap_str get_requester(struct kap_request *rq, const json_t *body)
{
    return kap_request_user(rq).n ? kap_request_user(rq) : kap_str_trim(kap_json_get_str(body, "by"));
}

/* Reads who gets the alerts: the person to whom "to" hands them over, else the user of read_name(). Users who name
 * themselves have answered, so that is an acknowledgement. Responds with an error and returns false on failure. */
static bool read_assignee(struct targets *t, const json_t *body, struct kap_str *ret)
{
    *ret = kap_str_trim(kap_json_get_str(body, "to"));
    if (ret->n == 0)
        return read_name(t->rq, body, ret);
    const struct kap_str requester = get_requester(t->rq, body);
    t->entry_flags.notifies = !kap_str_eq(requester, *ret);
    if (t->entry_flags.notifies)
        t->entry_flags.handed_by = requester.n ? requester : KAP_STR("a user");
    if (t->api->oncall && kap_oncall_each_contact(t->api->oncall, *ret, skip_contact, NULL))
        return true;
    kap_reply_error(t->rq, 404, "there is no person \"%.*s\"", KAP_STR_ARG(*ret));
    return false;
}

/* Sets `expires_ns` from the optional duration "for". Responds with 400 and returns false if the duration is
 * invalid. */
static bool read_expiry(struct targets *t, const json_t *body)
{
    int64_t for_ns;
    if (!json_object_get(body, "for"))
        return true;
    if (kap_duration_parse_influx(kap_json_get_str(body, "for"), &for_ns, NULL) == KAP_OK && for_ns > 0 &&
        !__builtin_add_overflow(kap_clock_wall(t->api->clock), for_ns, &t->expires_ns))
        return true;
    kap_reply_error(t->rq, 400, "\"for\" must be a duration like \"2h\"");
    return false;
}

/* Handles POST /alerts/take, and responds with the new silences and the number of alerts. */
static void handle_acknowledge(void *ctx, struct kap_request *rq)
{
    struct targets t = { .api = ctx, .rq = rq, .entries = json_array() };
    json_t *body = read_body(rq);
    struct kap_str note;
    struct kap_error err;
    kap_lock(&acknowledge_lock);
    if (body && read_assignee(&t, body, &t.by) && read_expiry(&t, body) && find_targets(&t, body, true) &&
        (!json_is_true(json_object_get(body, "if-free")) || check_no_conflict(&t, t.by))) {
        note = kap_json_get_str(body, "note");
        KAP_AUTO_BUF struct kap_buf shown = { 0 };
        struct kap_json j;
        kap_json_init(&j, &shown, true);
        kap_json_object(&j);
        if (has_earlier_response(&t))
            kap_json_member_bool(&j, "replaces", true);
        kap_json_member_array(&j, "silences");
        if (note.n > NOTE_MAX) {
            kap_reply_error(rq, 400, "\"note\" is too long: at most %d bytes", NOTE_MAX);
        } else if (acknowledge_targets(&t, t.by, note, &j, &err) != KAP_OK) {
            kap_reply_failure(rq, err.status, &err);
        } else {
            kap_json_array_end(&j);
            kap_json_member_u64(&j, "alerts", t.nalerts);
            kap_json_object_end(&j);
            kap_buf_add(kap_request_out(rq), kap_buf_str(&shown));
            kap_reply_body(rq, 200, NULL);
        }
    }
    kap_unlock(&acknowledge_lock);
    json_decref(body);
    json_decref(t.entries);
}

/* Handles POST /alerts/release. */
static void handle_unacknowledge(void *ctx, struct kap_request *rq)
{
    struct targets t = { .api = ctx, .rq = rq, .entries = json_array(), .releases = true };
    json_t *body = read_body(rq);
    struct kap_error err;
    if (body && find_targets(&t, body, false)) {
        if (release_targets(&t, &err) == KAP_OK)
            kap_reply(rq, 204);
        else
            kap_reply_failure(rq, err.status, &err);
    }
    json_decref(body);
    json_decref(t.entries);
}

/* Responds with the number of targets. The status is 202 if the leader has not executed their commands in time. */
static void reply_after_commands(const struct targets *t)
{
    const bool is_done = kap_alerts_await_commands(t->api->alerts);
    struct kap_error err;
    struct kap_json j;
    if (kap_alert_check_answers_count(t->api, &err) != KAP_OK) {
        kap_reply_error(t->rq, 503, "%s", err.msg);
        return;
    }
    kap_reply_json(t->rq, &j);
    kap_json_object(&j);
    kap_json_member_u64(&j, "alerts", t->nalerts);
    kap_json_object_end(&j);
    kap_reply_body(t->rq, is_done ? 200 : 202, NULL);
}

/* Sends a command for each target, and responds. */
static void run_command(struct targets t)
{
    json_t *body = read_body(t.rq);
    t.entries = json_array();
    t.by = get_requester(t.rq, body);
    if (body && find_targets(&t, body, true))
        reply_after_commands(&t);
    json_decref(body);
    json_decref(t.entries);
}

static void end_alerts(void *ctx, struct kap_request *rq)
{
    run_command((struct targets){ .api = ctx, .rq = rq, .send_command = send_end_command });
}

static void end_raised_alerts(void *ctx, struct kap_request *rq)
{
    run_command((struct targets){ .api = ctx, .rq = rq, .send_command = send_end_command_if_raised });
}

static void escalate_alerts(void *ctx, struct kap_request *rq)
{
    json_auto_t *body = read_body(rq), *entries = json_array();
    struct targets t = { .api = ctx, .rq = rq, .entries = entries, .send_command = add_escalate_commands };
    t.escalations = alert_escalations_new(ctx, rq, get_requester(rq, body));
    if (body && find_targets(&t, body, true)) {
        alert_escalations_send(t.escalations);
        reply_after_commands(&t);
    }
    alert_escalations_free(t.escalations);
}

/* --- The alerts of action links --- */

/* Adds the chosen alerts that are open to the targets. It fails as kap_alert_acknowledge() does. */
static enum kap_status find_chosen_alerts(struct targets *t, struct kap_alert_choice which, struct kap_error *err)
{
    KAP_TRY(kap_alert_check_answers_count(t->api, err));
    KAP_TRY(kap_api_check_no_pause(t->api, t->rq, err));
    struct kap_listing *listing = kap_listing_new(t->api->topics);
    t->entry_flags.covers_incident = which.incident_receiver.n > 0;
    t->entry_flags.sent_to = which.incident_receiver;
    for (size_t i = 0; i < which.n; i++) {
        const struct kap_listed_alert *a = kap_listing_find(listing, which.rows[i].topic, which.rows[i].id);
        if (a && !a->ended_ns)
            add_target(t, a);
    }
    kap_listing_free(listing);
    if (t->nalerts == 0 && t->nchanged)
        return kap_fail(err, KAP_ESTATE, "the alert has changed while this request was waiting");
    return t->nalerts ? KAP_OK : kap_fail(err, KAP_ENOTFOUND, "the alert is not open");
}

enum kap_status kap_alert_acknowledge(const struct kap_api *api, struct kap_request *rq, struct kap_alert_choice which,
                                      struct kap_str by, struct kap_str note, struct kap_error *err)
{
    struct targets t = { .api = api, .rq = rq, .entries = json_array(), .by = by };
    kap_lock(&acknowledge_lock);
    enum kap_status st = find_chosen_alerts(&t, which, err);
    if (st == KAP_OK)
        st = acknowledge_targets(&t, by, note, NULL, err);
    kap_unlock(&acknowledge_lock);
    json_decref(t.entries);
    return st;
}

enum kap_status kap_alert_unacknowledge(const struct kap_api *api, struct kap_request *rq,
                                        struct kap_alert_choice which, struct kap_error *err)
{
    struct targets t = { .api = api, .rq = rq, .entries = json_array(), .releases = true };
    enum kap_status st = find_chosen_alerts(&t, which, err);
    if (st == KAP_OK)
        st = release_targets(&t, err);
    json_decref(t.entries);
    return st;
}

const struct kap_route kap_routes_alert_acknowledge[] = {
    { "POST", "/alerts/take", handle_acknowledge, KAP_FOR_API | KAP_FOR_RESPONDERS, 0, NULL,
      "alerts incident fold filter state level taken-by last-opened by to for note if-free" },
    { "POST", "/alerts/end", end_alerts, KAP_FOR_API | KAP_ROUTE_WAITS, 0, NULL,
      "alerts incident fold filter state level taken-by last-opened by no-data", .audit = "by incident fold filter" },
    { "POST", "/alerts/end-raised", end_raised_alerts, KAP_FOR_API | KAP_FOR_RESPONDERS | KAP_ROUTE_WAITS, 0, NULL,
      "alerts incident fold filter state level taken-by last-opened by", .audit = "by incident fold filter" },
    { "POST", "/alerts/escalate", escalate_alerts, KAP_FOR_API | KAP_FOR_RESPONDERS | KAP_ROUTE_WAITS, 0, NULL,
      "alerts incident fold filter state level taken-by last-opened by", .audit = "by incident fold filter" },
    { "POST", "/alerts/release", handle_unacknowledge, KAP_FOR_API | KAP_FOR_RESPONDERS, 0, NULL,
      "alerts incident fold filter state level taken-by" },
    { 0 },
};
