/* POST /alerts/raise, by which a person pages a team or another person. The alert is open-ended
 * (alerts/state/events/posted_event.h), so it stays open until somebody ends it. The response says who is notified. */
#include "alerts/state/topics/routing.h"
#include "api/console/routes.h"
#include "api/http/idempotency.h"
#include "api/v1/offline/recording.h"
#include "api/v1/resource.h"
#include "api/v1/senders.h"
#include "base/daemon/actor.h"
#include "base/encoding/json_member.h"
#include "base/encoding/json_repair.h"
#include "base/numbers/uuid.h"
#include "config/definitions/definitions.h"

enum {
    BODY_BYTES_MAX = 128 << 10,
    MESSAGE_BYTES_MAX = 1000,
    DETAILS_BYTES_MAX = 15000,
    /* The limit of the topic, of the person's name, and of the name and the value of each label. */
    NAME_BYTES_MAX = 200,
    LABELS_MAX = 50,
    /* The number of random hexadecimal digits in the alert's ID. */
    KEY_DIGITS = 8,
};

/* Sets `ret` to the trimmed string member `key`, or to an empty string if it is missing. */
static enum kap_status read_text(const json_t *object, const char *key, size_t max_bytes, struct kap_str *ret,
                                 struct kap_error *err)
{
    const json_t *value = json_object_get(object, key);
    *ret = kap_str_trim(kap_json_text(value));
    if ((value && !json_is_string(value)) || memchr(ret->p, '\0', ret->n))
        return kap_fail(err, KAP_EINVAL, "\"%s\" must be a text", key);
    if (ret->n > max_bytes)
        return kap_fail(err, KAP_EINVAL, "\"%s\" is too long: at most %zu bytes", key, max_bytes);
    return KAP_OK;
}

/* Copies the labels of the request to the JSON object `ret`. */
static enum kap_status read_labels(json_t *labels, json_t *ret, struct kap_error *err)
{
    if (labels && (!json_is_object(labels) || json_object_size(labels) > LABELS_MAX))
        return kap_fail(err, KAP_EINVAL, "\"labels\" must be an object with up to %d texts", LABELS_MAX);
    for (void *it = json_object_iter(labels); it; it = json_object_iter_next(labels, it)) {
        const char *name = json_object_iter_key(it);
        struct kap_str value;
        if (strlen(name) > NAME_BYTES_MAX || !kap_id_valid(kap_str(name)))
            return kap_fail(err, KAP_EINVAL,
                            "the name of a label has up to %d bytes of letters, digits, '-', '.' and '_'",
                            NAME_BYTES_MAX);
        if (strcmp(name, "severity") == 0 || strcmp(name, "level") == 0)
            return kap_fail(err, KAP_EINVAL, "%s cannot be a label: give the level instead", name);
        KAP_TRY(read_text(labels, name, NAME_BYTES_MAX, &value, err));
        json_object_set_new(ret, name, kap_json_tree_str(value));
    }
    return KAP_OK;
}

/* Fills in the first topic, the level, the texts and the labels of the alert, and sets `ret_to` to all its topics. Its
 * `labels` must be an empty object. */
static enum kap_status read_alert(const struct kap_api *api, struct kap_request *rq, const json_t *body,
                                  struct kap_open_ended_alert *ret, struct kap_recipient *ret_to, struct kap_error *err)
{
    struct kap_str target, level, by;
    KAP_TRY(read_text(body, "topic", NAME_BYTES_MAX, &target, err));
    KAP_TRY(read_text(body, "level", NAME_BYTES_MAX, &level, err));
    KAP_TRY(read_text(body, "by", NAME_BYTES_MAX, &by, err));
    KAP_TRY(read_text(body, "message", MESSAGE_BYTES_MAX, &ret->summary, err));
    KAP_TRY(read_text(body, "details", DETAILS_BYTES_MAX, &ret->description, err));
    KAP_TRY(read_labels(json_object_get(body, "labels"), ret->labels, err));
    if (target.n == 0 || ret->summary.n == 0)
        return kap_fail(err, KAP_EINVAL, "an alert needs a topic or a schedule, and a message");
    if (level.n && (!kap_level_parse(level, &ret->level) || ret->level == KAP_LEVEL_OK))
        return kap_fail(err, KAP_EINVAL, "the level must be info, warning or critical");
    *ret_to = kap_api_find_recipient(api, target, kap_request_arena(rq));
    if (ret_to->n == 0)
        return kap_fail(err, KAP_ENOTFOUND, "nobody is paged: \"%.*s\" %s", KAP_STR_ARG(target),
                        kap_api_explain_recipient(ret_to, kap_request_arena(rq)));
    ret->topic = ret_to->topics[0];
    by = kap_request_user(rq).n ? kap_request_user(rq) : by;
    if (by.n)
        json_object_set_new(ret->labels, "raised_by", kap_json_tree_str(by));
    return KAP_OK;
}

/* Responds with the alert's name and its route. The status is 202 if the leader has not confirmed it yet, and 503
 * if this server has learnt of its removal meanwhile, and so has discarded the alert. */
static void reply_with_route(const struct kap_api *api, struct kap_request *rq, const struct kap_event *ev,
                             const struct kap_recipient *to)
{
    struct kap_error err;
    struct kap_json j;
    const bool is_confirmed = kap_api_await_submitted(api, &err) == KAP_OK;
    if (!is_confirmed && kap_api_check_senders_ready(api, &err) != KAP_OK) {
        kap_reply_error(rq, 503, "%s", err.msg);
        return;
    }
    kap_reply_json(rq, &j);
    kap_json_object(&j);
    kap_json_member_str(&j, "topic", ev->topic);
    kap_json_member_str(&j, "id", ev->id);
    kap_json_member_cstr(&j, "level", kap_level_name(ev->level));
    kap_json_member_bool(&j, "confirmed", is_confirmed);
    kap_topics_write_routes(api->topics, ev, to->topics, to->n, &j);
    kap_json_object_end(&j);
    kap_reply_body(rq, is_confirmed ? 200 : 202, NULL);
}

/* Returns a new reference to the request's object, with any flaws in its texts repaired. Responds with an error and
 * returns NULL if there is none. */
static json_t *read_body(struct kap_request *rq)
{
    json_auto_t *body = kap_json_read_repaired(kap_request_body(rq));
    return json_is_object(body) ? json_incref(body) : kap_body_object(rq);
}

static void raise_alert(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    json_auto_t *body = read_body(rq), *labels = json_object();
    const int64_t now_ns = kap_clock_wall(api->clock);
    struct kap_recipient to = { .n = 0 };
    struct kap_error err;
    kap_uuid id;
    if (!body)
        return;
    if (!kap_request_derive_id(rq, id))
        kap_uuid_new(id);
    struct kap_open_ended_alert alert = { .origin = KAP_ORIGIN_PERSON,
                                          .key = kap_strn(id, KEY_DIGITS),
                                          .name = KAP_STR("RaisedByHand"),
                                          .level = KAP_LEVEL_CRITICAL,
                                          .time_ns = now_ns,
                                          .since_ns = now_ns,
                                          .labels = labels };
    const bool is_valid = read_alert(api, rq, body, &alert, &to, &err) == KAP_OK &&
                          kap_api_check_senders_ready(api, &err) == KAP_OK;
    struct kap_event *ev = is_valid ? kap_open_ended_event_new(&alert) : NULL;
    if (ev && kap_api_submit_open_ended(api, rq, &alert, to.topics, to.n, &err) == KAP_OK) {
        kap_actor_note_subject("alert", ev->topic, ev->id);
        reply_with_route(api, rq, ev, &to);
    } else {
        kap_reply_error(rq, kap_api_get_sender_status(err.status), "%s", err.msg);
    }
    kap_event_unref(ev);
}

const struct kap_route kap_routes_alert_raise[] = {
    { "POST", "/alerts/raise", raise_alert, KAP_FOR_API | KAP_FOR_RESPONDERS | KAP_ROUTE_WAITS | KAP_ROUTE_STRICT,
      BODY_BYTES_MAX, NULL, "topic message details level labels by", .audit = "by level message" },
    { 0 },
};
