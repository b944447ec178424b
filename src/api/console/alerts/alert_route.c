/* GET /alerts/route/TOPIC?label=KEY=VALUE&..: shows who would be notified now of a new alert with these labels. The
 * route builds a sample event from the labels, and alerts/state/topics/routing.h checks it against the handlers.
 * With by-hand=true, it previews POST /alerts/raise for that name instead. Nothing is sent or stored. It runs in the
 * `http call` pool. */
#include "alerts/state/events/labels.h"
#include "alerts/state/topics/routing.h"
#include "api/console/routes.h"
#include "api/v1/resource.h"
#include "api/v1/senders.h"
#include "base/data/point.h"
#include "base/encoding/json_member.h"

enum { LABELS_MAX = 256 };

/* Applies one label KEY=VALUE to the event. The keys are those of alert filters ("level", "task" or "alertname",
 * "event"), "measurement", and "field.KEY" for a field. Any other key names a tag, with or without the prefix "tag.",
 * and is appended to `tags`. */
static enum kap_status read_label(struct kap_str text, struct kap_event *ev, struct kap_tag *tags, size_t *ntags,
                                  struct kap_error *err)
{
    const struct kap_str field = KAP_STR("field."), tag = KAP_STR("tag.");
    const char *equals = text.n ? memchr(text.p, '=', text.n) : NULL;
    if (!equals || equals == text.p || equals[-1] == '!')
        return kap_fail(err, KAP_EINVAL, "a label must be TAG=VALUE, not \"%.*s\"", KAP_STR_ARG(text));
    const size_t at = (size_t)(equals - text.p);
    const struct kap_str key = kap_str_trim(kap_strn(text.p, at)),
                         value = kap_str_trim(kap_strn(equals + 1, text.n - at - 1));
    const size_t skipped = kap_str_has_prefix(key, tag) ? tag.n : 0;
    double number;
    if (kap_str_is(key, "level"))
        return kap_level_parse(value, &ev->level) && ev->level != KAP_LEVEL_OK
                   ? KAP_OK
                   : kap_fail(err, KAP_EINVAL, "level must be INFO, WARNING or CRITICAL");
    if (kap_str_is(key, "task") || kap_str_is(key, "alertname"))
        ev->task = value;
    else if (kap_str_is(key, "event"))
        ev->id = value;
    else if (kap_str_is(key, "measurement"))
        ev->name = value;
    else if (kap_str_has_prefix(key, field))
        ev->fields[ev->nfields++] = (struct kap_field){ kap_sym(kap_strn(key.p + field.n, key.n - field.n)),
                                                        kap_str_to_f64(value, &number) ? kap_value_f(number)
                                                                                       : kap_value_s(value) };
    else
        tags[(*ntags)++] = (struct kap_tag){ kap_sym(kap_strn(key.p + skipped, key.n - skipped)), value };
    return KAP_OK;
}

/* Fills in the sample event from the request's path and labels. Its level is CRITICAL unless a label sets it. In the
 * topic KAP_POSTED_TOPIC, the event is made to look like an alert that was posted through the API, whose level follows
 * from its label `severity`. */
static enum kap_status read_event(struct kap_request *rq, struct kap_event *ev, struct kap_error *err)
{
    const struct kap_str *labels;
    const size_t n = kap_request_query_all(rq, "label", &labels);
    struct kap_tag tags[LABELS_MAX] = { 0 };
    size_t ntags = 0;
    if (n > LABELS_MAX)
        return kap_fail(err, KAP_EINVAL, "at most %d labels can be given", LABELS_MAX);
    ev->topic = kap_request_tail(rq);
    ev->task = ev->id = ev->name = ev->category = KAP_STR("");
    ev->node = kap_str(kap_str_is(ev->topic, KAP_POSTED_TOPIC) ? KAP_POSTED_RUN : "");
    ev->level = KAP_LEVEL_OK;
    ev->fields = KAP_ARENA_ARRAY(ev->arena, struct kap_field, n + 1);
    for (size_t i = 0; i < n; i++)
        KAP_TRY(read_label(labels[i], ev, tags, &ntags, err));
    if (kap_event_is_posted(ev))
        ev->name = ev->task;
    kap_tags_unref(ev->tags);
    ev->tags = kap_tags_new(tags, ntags);
    if (ev->level == KAP_LEVEL_OK)
        ev->level = kap_event_is_posted(ev) ? kap_labels_get_level(ev->tags) : KAP_LEVEL_CRITICAL;
    return KAP_OK;
}

/* Writes the route of the page that the request's user would raise by hand with the sample's level and tags. The
 * sample's topic is the name that is paged. */
static void write_route_of_page(const struct kap_api *api, struct kap_request *rq, const struct kap_event *sample,
                                struct kap_json *j)
{
    const struct kap_recipient to = kap_api_find_recipient(api, sample->topic, kap_request_arena(rq));
    json_auto_t *labels = json_object();
    for (uint32_t i = 0; i < sample->tags->n; i++)
        json_object_set_new(labels, sample->tags->v[i].key->s, kap_json_tree_str(sample->tags->v[i].val));
    if (kap_request_user(rq).n)
        json_object_set_new(labels, "raised_by", kap_json_tree_str(kap_request_user(rq)));
    struct kap_event *ev = kap_open_ended_event_new(&(struct kap_open_ended_alert){ .origin = KAP_ORIGIN_PERSON,
                                                                                    .key = KAP_STR("preview"),
                                                                                    .name = KAP_STR("RaisedByHand"),
                                                                                    .topic = sample->topic,
                                                                                    .summary = KAP_STR(""),
                                                                                    .level = sample->level,
                                                                                    .time_ns = sample->time_ns,
                                                                                    .since_ns = sample->time_ns,
                                                                                    .labels = labels });
    kap_topics_write_routes(api->topics, ev, to.topics, to.n, j);
    kap_event_unref(ev);
}

static void show_route(void *ctx, struct kap_request *rq)
{
    const struct kap_api *api = ctx;
    struct kap_event *ev = kap_event_new();
    struct kap_error err;
    struct kap_json j;
    ev->time_ns = kap_clock_wall(api->clock);
    if (read_event(rq, ev, &err) == KAP_OK) {
        kap_reply_json(rq, &j);
        kap_json_object(&j);
        kap_json_member_cstr(&j, "level", kap_level_name(ev->level));
        if (kap_str_is(kap_request_query(rq, "by-hand"), "true"))
            write_route_of_page(api, rq, ev, &j);
        else
            kap_topics_write_route(api->topics, ev, &j);
        kap_json_object_end(&j);
        kap_reply_body(rq, 200, NULL);
    } else {
        kap_reply_failure(rq, err.status, &err);
    }
    kap_event_unref(ev);
}

const struct kap_route kap_routes_alert_route[] = {
    { "GET", "/alerts/route/", show_route, KAP_FOR_API, 0, "label by-hand" },
    { 0 },
};
