/* Finds the alerts of an action link, as linked_alerts.h describes. A token does not contain names, only hashes, so the
 * alerts and the receiver are searched for. */
#include "api/console/links/linked_alerts.h"

#include "alerts/notify/content/report.h"
#include "alerts/state/events/labels.h"
#include "alerts/state/listing/listed_event.h"
#include "alerts/state/table/receivers.h"
#include "alerts/state/topics/topics.h"
#include "api/console/alerts/alert_incident.h"
#include "api/console/alerts/alert_texts.h"
#include "base/memory/mem.h"
#include "base/time/duration.h"
#include "config/config.h"
#include "config/definitions/action_links.h"
#include "config/definitions/silences.h"
#include "oncall/oncall.h"

static void describe_handover(void *text, const struct kap_silence *s, const struct kap_silence_alert *a)
{
    kap_buf_addf(text, "Handed to %.*s by %.*s%s%.*s", KAP_STR_ARG(s->author), KAP_STR_ARG(a->handed_by),
                 s->comment.n ? ": " : ".", KAP_STR_ARG(s->comment));
}

/* Appends a copy of the alert, which outlives the selection. */
static void add_alert(struct linked_alerts *all, const struct alert_selection *s, const struct kap_listed_alert *a,
                      struct kap_str topic)
{
    struct alert_item it = alert_make_item(s, a);
    const struct alert_texts texts = alert_make_texts(s, &(struct alert_row){ .items = &it, .n = 1 });
    const struct kap_strings topics = { KAP_ARENA_ARRAY(s->arena, struct kap_str, a->ntopics), a->ntopics };
    for (size_t i = 0; i < a->ntopics; i++)
        topics.v[i] = kap_sym_str(a->topics[i]);
    const struct kap_event ev = kap_listed_alert_as_event(a);
    /* The message of an open-ended alert is its name already. */
    const struct kap_str description = a->origin ? kap_labels_find_annotation(&ev, "description") : KAP_STR("");
    KAP_AUTO_BUF struct kap_buf handover = { 0 };
    if (it.state != KAP_ALERT_ACKNOWLEDGED)
        kap_alert_find_handover(s->api, a, s->now_ns, describe_handover, &handover);
    all->v = KAP_ARENA_GROW(s->arena, all->v, all->n);
    all->v[all->n++] = (struct linked_alert){
        .row = { topic, kap_arena_str(s->arena, a->id) },
        .topics = topics,
        .name = alert_make_name(a, s->arena),
        .runbook = kap_report_find_runbook(&ev, s->arena),
        .message = kap_arena_str(s->arena, description.n ? description : a->message),
        .summary = texts.summary,
        .condition = texts.condition,
        .level = it.state == KAP_ALERT_ENDED ? KAP_LEVEL_OK : a->level,
        .state = it.state,
        .since_ns = a->ended_ns ? a->ended_ns : a->level_ns,
        .ack_by = kap_arena_str(s->arena, it.ack_by),
        .handover = kap_arena_str(s->arena, kap_buf_str(&handover)),
        .changed_ns = a->changed_ns,
        .repeated_ns = kap_alert_get_repetition_time(a),
        .no_data_ns = a->no_data_ns,
        .can_be_ended = !a->ended_ns && (kap_alert_is_raised(a) || a->no_data_ns)
    };
}

/* Adds the alerts of the rows, except `known` and those that still wait in the queue of the receiver. */
static void add_sent_rows(struct linked_alerts *all, const struct alert_selection *s, struct kap_message_rows rows,
                          struct kap_row_name known)
{
    kap_topics_remove_unsent_rows(s->api->topics, &rows, all->made_ns, all->is_callback);
    for (size_t i = 0; i < rows.n; i++) {
        const struct kap_listed_alert *a = kap_listing_find(s->listing, rows.v[i].topic, rows.v[i].id);
        if (a && !(kap_str_eq(rows.v[i].topic, known.topic) && kap_str_eq(rows.v[i].id, known.id)))
            add_alert(all, s, a, rows.v[i].topic);
    }
}

/* --- Links that name an alert --- */

/* A search for the alert that a token names. */
struct alert_search {
    /* Hash of the topic and the event ID, from kap_action_link_alert(). */
    uint64_t hash;
    /* The alert that was found, or NULL. */
    const struct kap_listed_alert *alert;
    /* The topic of `alert` that gives the hash. */
    const struct kap_sym *topic;
};

/* Records the alert if one of its topics gives the wanted hash. An alert that has ended never replaces an earlier
 * match. */
static void match_alert(void *ctx, const struct kap_listed_alert *a)
{
    struct alert_search *s = ctx;
    for (size_t i = 0; i < a->ntopics; i++) {
        if ((s->alert && a->ended_ns) || kap_action_link_alert(kap_sym_str(a->topics[i]), a->id) != s->hash)
            continue;
        s->alert = a;
        s->topic = a->topics[i];
    }
}

/* A search for the handler or contact whose ID has the hash that is in the token. */
struct receiver_search {
    uint16_t hash;
    struct kap_arena *arena;
    struct kap_str id;
    /* Several different IDs have that hash. */
    bool is_ambiguous;
};

static void match_receiver(void *ctx, const struct kap_topic_receiver *r)
{
    struct receiver_search *s = ctx;
    if (kap_action_link_receiver(r->id) != s->hash)
        return;
    s->is_ambiguous |= s->id.n && !kap_str_eq(s->id, r->id);
    s->id = kap_arena_str(s->arena, r->id);
}

/* Returns the ID of the receiver with this hash among the handlers and contacts of the alert. This works even if this
 * member does not know yet who was notified. The hash is short, so the result is empty if two of them have it. */
static struct kap_str find_receiver(const struct alert_selection *s, const struct kap_listed_alert *a, uint16_t hash)
{
    struct receiver_search search = { hash, s->arena, KAP_STR(""), false };
    for (size_t i = 0; i < a->nresults; i++)
        if (kap_action_link_receiver(kap_sym_str(a->results[i].handler)) == hash)
            search.id = kap_sym_str(a->results[i].handler);
    for (size_t i = 0; i < a->ntopics; i++)
        kap_topics_each_receiver(s->api->topics, kap_sym_str(a->topics[i]), a->id, match_receiver, &search);
    return search.is_ambiguous ? KAP_STR("") : search.id;
}

struct alert_array {
    const struct kap_listed_alert **v;
    size_t n, cap;
};

static void collect_alert(void *ctx, const struct kap_listed_alert *a)
{
    struct alert_array *all = ctx;
    KAP_GROW(all->v, all->cap, all->n + 1);
    all->v[all->n++] = a;
}

/* Adds the other open alerts of the incident that were sent to the receiver. An incident often has the alerts of
 * several teams, and the link of one must not stop the escalation of another. */
static void add_incident(struct linked_alerts *all, struct alert_selection *s, const struct alert_search *named)
{
    struct alert_array open = { 0 };
    all->incident_receiver = kap_receiver_make_name(kap_sym_str(named->topic), all->receiver, s->arena);
    alert_each_of_incident(s, named->alert, collect_alert, &open);
    alert_unlock_incidents(s); /* The lock of the topics comes first in the lock order. */
    struct kap_message_rows rows = { KAP_ARENA_ARRAY(s->arena, struct kap_row_name, open.n + 1), 0, all->receiver };
    rows.v[rows.n++] = all->v[0].row;
    for (size_t i = 0; i < open.n; i++) {
        const struct kap_row_name row = { kap_sym_str(open.v[i]->topics[0]), open.v[i]->id };
        if (open.v[i] != named->alert && kap_topics_was_sent_to(s->api->topics, row, all->incident_receiver))
            rows.v[rows.n++] = row;
    }
    kap_free((void *)open.v);
    add_sent_rows(all, s, rows, all->v[0].row);
}

static void load_named_alert(struct linked_alerts *all, struct alert_selection *s)
{
    struct alert_search found = { .hash = all->link.alert };
    kap_listing_each(s->listing, match_alert, &found);
    /* An alert that comes back within an hour continues its incident. Reject an alert that began more than an hour
     * after the link was made, because the link was about an earlier failure. */
    if (!found.alert ||
        found.alert->timestamps.began_ns / KAP_S > all->link.expires_s - KAP_ACTION_LINK_VALID_S + KAP_LISTED_ENDED_S)
        return;
    all->receiver = find_receiver(s, found.alert, all->link.receiver);
    /* An alert that has come back no longer knows a receiver who has left, and that link must not revive. */
    if (all->receiver.n == 0 && found.alert->timestamps.began_ns >= all->made_ns + KAP_S)
        return;
    add_alert(all, s, found.alert, kap_sym_str(found.topic));
    if (all->link.scope == KAP_LINK_INCIDENT && all->receiver.n)
        add_incident(all, s, &found);
    /* If the named alert has ended, an open one of its incident stands for it. */
    const struct kap_row_name row = all->v[found.alert->ended_ns && all->n > 1].row;
    all->link.alert = kap_action_link_alert(row.topic, row.id);
    all->state = kap_action_link_get_state(s->api->users, kap_stored_silences_registry(s->api->silences),
                                           s->api->topics, row.topic, row.id, s->now_ns);
}

/* --- Links that name a message --- */

static void load_message(struct linked_alerts *all, const struct alert_selection *s)
{
    const struct kap_message_scope scope = { all->link.alert, all->link.first_ms, all->link.last_ms };
    const struct kap_message_rows rows = kap_topics_find_message_rows(s->api->topics, &scope, s->arena);
    all->receiver = rows.handler;
    all->state = kap_action_link_get_uses(s->api->users, &all->link);
    add_sent_rows(all, s, rows, (struct kap_row_name){ KAP_STR(""), KAP_STR("") });
}

/* --- All links --- */

static int compare_alerts(const void *x, const void *y)
{
    const struct linked_alert *a = x, *b = y;
    return a->level != b->level ? (int)b->level - (int)a->level : kap_str_cmp(a->row.id, b->row.id);
}

/* Sorts the alerts, and sets the fields that describe them all. */
static void summarize(struct linked_alerts *all)
{
    qsort(all->v, all->n, sizeof *all->v, compare_alerts);
    all->ack_by = all->v[0].ack_by;
    for (const struct linked_alert *a = all->v; a < all->v + all->n && a->level != KAP_LEVEL_OK; a++) {
        all->nopen++;
        all->nacknowledged += a->ack_by.n > 0;
        all->nsilenced += a->state == KAP_ALERT_SILENCED;
        if (!kap_str_eq(a->ack_by, all->ack_by))
            all->ack_by = KAP_STR("");
    }
    /* Once all alerts are acknowledged, the button takes them over. Only somebody who has seen that may do so. */
    if (all->link.scope == KAP_LINK_MESSAGE && all->nacknowledged == all->nopen)
        all->state.ack_hash ^= (uint16_t)(kap_str_hash(all->v[0].ack_by) | 0x8000);
    /* The ID of a contact is PERSON/NAME, such as "ann/ntfy". */
    const char *slash = memchr(all->receiver.p, '/', all->receiver.n);
    all->person = kap_strn(all->receiver.p, slash ? (size_t)(slash - all->receiver.p) : 0);
}

bool linked_alerts_load(const struct kap_api *api, struct kap_str token, bool is_callback, struct kap_arena *arena,
                        struct linked_alerts *ret)
{
    const struct kap_config_alert *alert = kap_config_section(api->config, "alert");
    const struct kap_config_http *http = kap_config_section(api->config, "http");
    struct linked_alerts all = { .now_ns = kap_clock_wall(api->clock), .is_callback = is_callback };
    struct alert_selection s;
    if (!alert->answer_links || http->console_url.n == 0 ||
        !kap_action_link_check(api->users, token, all.now_ns / KAP_S, &all.link) ||
        alert_select(api, NULL, arena, &s, NULL) != KAP_OK)
        return false;
    all.made_ns = (all.link.expires_s - KAP_ACTION_LINK_VALID_S) * KAP_S;
    if (all.link.scope == KAP_LINK_MESSAGE)
        load_message(&all, &s);
    else
        load_named_alert(&all, &s);
    alert_select_done(&s);
    if (all.n == 0)
        return false;
    summarize(&all);
    json_auto_t *person = all.person.n ? kap_oncall_get(api->oncall, KAP_ONCALL_PERSON, all.person) : NULL;
    if (all.person.n && !person) /* Somebody who has left must not act on alerts any more. */
        return false;
    *ret = all;
    return true;
}

struct kap_alert_choice linked_alerts_choose(const struct linked_alerts *all, enum kap_level max_level,
                                             bool with_acknowledged, struct kap_arena *arena)
{
    struct kap_alert_choice ret = { KAP_ARENA_ARRAY(arena, struct kap_row_name, all->n), 0, all->incident_receiver };
    for (size_t i = 0; i < all->nopen; i++)
        if (all->v[i].level <= max_level && (with_acknowledged || all->v[i].ack_by.n == 0))
            ret.rows[ret.n++] = all->v[i].row;
    return ret;
}
