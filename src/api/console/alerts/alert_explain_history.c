/* GET /alerts/why/TOPIC/EVENT?at=TIME: explains who was notified of the state that an alert had at a past time
 * (kap_alert_explain_past() in alert_explain.h).
 *
 * The state comes from this member's history. Each member records the notifications that it delivered itself, so these
 * are collected from all members. For a handler that got none, the reason is worked out from its current definition. */
#include "api/console/alerts/alert_explain.h"

#include "api/v1/forwarding/merged_list.h"
#include "api/v1/resource.h"
#include "base/time/duration.h"
#include "base/time/gotime.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "api/console/alerts/alert_texts.h"
#include "history/history.h"

/* At most this many notifications are collected. */
enum { NOTIFICATIONS_MAX = 1000 };
#define CLOCK_SKEW_NS KAP_MINUTE /* How much the clocks of two members may differ. */

/* The past state of an alert, and this member's notifications about it. */
struct past_state {
    /* The time that the request asks about. */
    int64_t at_ns;
    struct kap_arena *arena;
    /* Whether the history has a state at that time, and whether the alert was muted (not notified) then. */
    bool is_found, was_muted;
    /* The alert as it was. Its texts are in `arena`, and it holds a reference to its tags. */
    struct kap_listed_alert alert;
    /* The only topic of `alert`. */
    const struct kap_sym *topic;
    /* When the alert reached that level, by the wall clock. */
    int64_t since_ns;
    /* Time of the data that next changed the level, or INT64_MAX if none has. */
    int64_t next_ns;
    /* Writes the list of notifications. */
    struct kap_json notifications;
    /* Number of notifications written. */
    size_t n;
};

/* --- Finding the past state --- */

/* Receives the alert's level changes, newest first, and stops at the one that was in effect at `at_ns`. */
static bool find_state(void *ctx, const struct kap_recorded_change *c)
{
    struct past_state *p = ctx;
    const struct kap_listed_alert *a = &c->alert;
    if (c->at_ns > p->at_ns) {
        p->next_ns = a->time_ns;
        return true;
    }
    p->is_found = true;
    p->was_muted = c->silenced;
    p->since_ns = c->at_ns;
    p->topic = a->topics[0];
    p->alert = (struct kap_listed_alert){
        .task = kap_arena_str(p->arena, a->task),
        .node = kap_arena_str(p->arena, a->node),
        .id = kap_arena_str(p->arena, a->id),
        .name = kap_arena_str(p->arena, a->name),
        .level = a->level,
        .previous = a->previous,
        .time_ns = a->time_ns,
        .open_ns = a->open_ns,
        .tags = a->tags ? kap_tags_ref(a->tags) : NULL,
        .topics = &p->topic,
        .ntopics = 1,
    };
    return false;
}

/* --- Finding the notifications --- */

/* Adds a delivery to the list if its event has the past level and lies between that level change and the next. */
static bool add_notification(void *ctx, const struct kap_recorded_delivery *d)
{
    struct past_state *p = ctx;
    if (d->level != p->alert.level || d->time_ns < p->alert.time_ns || d->time_ns >= p->next_ns ||
        p->n == NOTIFICATIONS_MAX)
        return true;
    struct kap_json *j = &p->notifications;
    kap_json_object(j);
    kap_json_member_str(j, "topic", d->topic);
    kap_json_member_str(j, "handler", d->handler);
    kap_json_member_str(j, "kind", d->kind);
    kap_json_member_cstr(j, "result", d->sent ? "sent" : d->attempts ? "refused" : "not reached");
    kap_json_member_time(j, "time", d->last.at_ns);
    kap_json_object_end(j);
    p->n++;
    return true;
}

/* Returns {"notifications": [..], "total": N} from this member's history, including its copies for members that cannot
 * be asked. The caller owns the result. */
static json_t *read_notifications(const struct kap_api *api, struct kap_request *rq, struct past_state *p)
{
    struct kap_history_query q = {
        .from_ns = p->since_ns - CLOCK_SKEW_NS, .to_ns = INT64_MAX, .event = p->alert.id, .with_receipts = true
    };
    struct kap_json_tree tree;
    kap_json_tree_init(&p->notifications, &tree);
    kap_json_object(&p->notifications);
    kap_json_member_array(&p->notifications, "notifications");
    kap_merged_list_cover_absent(api, rq, &q);
    kap_history_read(api->history, &q, p, NULL, add_notification);
    kap_json_array_end(&p->notifications);
    kap_json_member_u64(&p->notifications, "total", p->n);
    kap_json_object_end(&p->notifications);
    return kap_json_tree_done(&p->notifications);
}

/* --- Writing the response --- */

/* The state while the response is written. */
struct response {
    struct kap_json j;
    /* The alert's topic, and a description of what muted the alert (or an empty text). */
    struct kap_str topic, silences;
    /* The notifications that have not been written yet, newest first. */
    json_t *notifications;
};

/* Removes all notifications of a handler from the list. Returns the earliest one that was accepted, else the latest
 * one, or NULL if there is none. A call or an SMS that has not reached its person does not count as accepted. The
 * caller owns the result. */
static json_t *extract_notification(json_t *list, struct kap_str topic, struct kap_str handler)
{
    json_t *ret = NULL;
    for (size_t i = json_array_size(list); i-- > 0;) {
        json_t *v = json_array_get(list, i);
        if (!kap_str_eq(kap_json_get_str(v, "topic"), topic) || !kap_str_eq(kap_json_get_str(v, "handler"), handler))
            continue;
        if (!ret || !kap_str_is(kap_json_get_str(ret, "result"), "sent") ||
            kap_str_is(kap_json_get_str(v, "result"), "not reached")) {
            json_decref(ret);
            ret = json_incref(v);
        }
        (void)json_array_remove(list, i);
    }
    return ret;
}

static void write_receiver(void *ctx, const struct kap_topic_receiver *r)
{
    struct response *a = ctx;
    json_auto_t *v = extract_notification(a->notifications, a->topic, r->id);
    const struct kap_alert_notified notified = { kap_json_get_str(v, "result"), kap_json_get_str(v, "time") };
    struct kap_topic_receiver receiver = *r;
    if (r->reason == KAP_UNSENT_PASSED_ON && a->silences.n) /* A muted event is not passed on. */
        receiver.reason = KAP_UNSENT_NO_REASON;
    kap_alert_explain_receiver(&a->j, a->topic, &receiver, v ? &notified : NULL, a->silences);
}

/* Writes the receivers of the remaining notifications. These are handlers in the task's script, which belong to another
 * topic, and handlers that were deleted since. */
static void write_other_receivers(struct response *a)
{
    while (json_array_size(a->notifications) > 0) {
        json_auto_t *first = json_incref(json_array_get(a->notifications, 0));
        json_auto_t *v = extract_notification(a->notifications, kap_json_get_str(first, "topic"),
                                              kap_json_get_str(first, "handler"));
        const struct kap_topic_receiver r = { .id = kap_json_get_str(v, "handler"),
                                              .kind = kap_json_get_str(v, "kind").p };
        const struct kap_alert_notified notified = { kap_json_get_str(v, "result"), kap_json_get_str(v, "time") };
        kap_alert_explain_receiver(&a->j, kap_json_get_str(v, "topic"), &r, &notified, KAP_STR(""));
    }
}

/* Responds with the explanation, and empties `notifications` while doing so. */
static void reply_explanation(const struct kap_api *api, struct kap_request *rq, const struct past_state *p,
                              json_t *notifications)
{
    KAP_AUTO_BUF struct kap_buf silences = { 0 };
    const struct kap_listed_alert *alert = &p->alert;
    struct kap_event ev = alert_as_event(alert, alert->topics[0]);
    ev.level_before = ev.previous = alert->previous;
    ev.name = alert->name;
    ev.time_ns = alert->time_ns;
    ev.duration_ns = alert->time_ns - alert->open_ns;
    if (p->was_muted) {
        kap_alert_explain_silences(api, alert, p->at_ns, &silences);
        if (silences.n == 0)
            kap_buf_adds(&silences, "it was silenced, acknowledged or inhibited");
    }
    struct response a = { .topic = ev.topic, .silences = kap_buf_str(&silences), .notifications = notifications };
    struct kap_json_tree tree;
    kap_json_tree_init(&a.j, &tree);
    kap_json_object(&a.j);
    kap_json_member_str(&a.j, "id", alert->id);
    kap_json_member_str(&a.j, "level", kap_str(kap_level_name(alert->level)));
    kap_json_member_time(&a.j, "level-since", alert->time_ns);
    kap_json_member_array(&a.j, "receivers");
    kap_topics_each_past_receiver(api->topics, &ev, p->at_ns, write_receiver, &a);
    write_other_receivers(&a);
    kap_json_array_end(&a.j);
    kap_json_object_end(&a.j);
    json_auto_t *response = kap_json_tree_done(&a.j);
    alert_add_names(api, json_object_get(response, "receivers"));
    kap_reply_tree(rq, response);
}

void kap_alert_explain_past(const struct kap_api *api, struct kap_request *rq, struct kap_str topic, struct kap_str id,
                            int64_t at_ns)
{
    const struct kap_history_query q = { .to_ns = INT64_MAX, .event = id, .topic = topic };
    const struct kap_merged_list merge = {
        .list_key = "notifications", .time_key = "time", .limit = NOTIFICATIONS_MAX, .may_be_unknown = true
    };
    struct past_state p = { .at_ns = at_ns, .arena = kap_request_arena(rq), .next_ns = INT64_MAX };
    kap_history_read(api->history, &q, &p, find_state, NULL);
    if (!p.is_found) {
        kap_reply_error(rq, 404,
                        "the history of this member has no state of alert \"%.*s\" in topic \"%.*s\" at that time",
                        KAP_STR_ARG(id), KAP_STR_ARG(topic));
        return;
    }
    json_t *response = read_notifications(api, rq, &p);
    if (kap_request_is_from_member(rq)) {
        kap_reply_tree(rq, response);
    } else {
        kap_merged_list_merge_page(api, rq, &merge, response);
        reply_explanation(api, rq, &p, json_object_get(response, "notifications"));
    }
    json_decref(response);
    kap_tags_unref(p.alert.tags);
}
