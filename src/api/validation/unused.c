/* Finds proposed definitions that no alert will reach: a handler of a mistyped topic, and a schedule that nothing uses.
 * This is a part of the validation of definitions (internal.h). It runs only in a server, because a directory may be
 * one of several. */
#include "api/validation/internal.h"

#include "alerts/state/lifecycle/heartbeats.h"
#include "alerts/state/topics/routing.h"
#include "base/encoding/json_member.h"
#include "base/memory/mem.h"
#include "base/text/spelling.h"
#include "oncall/oncall.h"
#include "oncall/schedule.h"

/* --- Topics --- */

/* Returns true if the topic has had events, which may also be posted or come from a stored handler. */
static bool has_collected_events(struct kap_topics *topics, struct kap_str topic)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    struct kap_json j;
    kap_json_init(&j, &text, false);
    json_t *state = kap_topics_topic_json(topics, topic, &j, NULL) == KAP_OK ? json_loadb(text.p, text.n, 0, NULL)
                                                                             : NULL;
    const bool has_events = kap_json_get_int(state, "collected") > 0;
    json_decref(state);
    return has_events;
}

/* It is usual to define a handler before its tasks, so a topic without a task is reported only if it resembles one that
 * has a task. */
static void check_topic(struct validation *v, struct kap_str topic)
{
    if (json_object_get(v->used_topics, topic.p))
        return;
    for (void *it = json_object_iter(v->used_topics); it; it = json_object_iter_next(v->used_topics, it)) {
        if (!kap_is_misspelling(topic.p, json_object_iter_key(it)))
            continue;
        if (!has_collected_events(v->site->topics, topic))
            validation_warn(v, "unknown-name", "no task sends alerts to the topic \"%s\", did you mean \"%s\"?",
                            topic.p, json_object_iter_key(it));
        return;
    }
}

/* --- Schedules --- */

/* Appends the topic and the ID of an on-call handler to the JSON array `ctx`. */
static void collect_oncall_handler(void *ctx, struct kap_str topic, struct kap_str id, const char *kind)
{
    if (strcmp(kind, "oncall") == 0)
        json_array_append_new(ctx,
                              json_pack("{s:o, s:o}", "topic", kap_json_tree_str(topic), "id", kap_json_tree_str(id)));
}

static void mark_schedules_of_stored_handlers(struct validation *v)
{
    json_t *handlers = json_array(), *name;
    size_t i;
    kap_topics_each_handler(v->site->topics, collect_oncall_handler, handlers);
    json_array_foreach(handlers, i, name)
    {
        const struct kap_str topic = kap_json_get_str(name, "topic"), id = kap_json_get_str(name, "id");
        struct kap_handler *h = kap_topics_find_handler(v->site->topics, topic, id);
        if (h && h->type->escalates)
            validation_mark_used(v->used_schedules, *(const struct kap_str *)h->options);
        kap_handler_unref(h);
    }
    json_decref(handlers);
}

static void mark_schedule_of_heartbeat(void *used, struct kap_str name, struct kap_str topic, bool is_unheard)
{
    validation_mark_used(used, kap_topic_get_schedule(topic));
}

static void mark_schedules_of_stored_steps(struct validation *v)
{
    json_t *ids = kap_oncall_list_ids(v->site->oncall, KAP_ONCALL_SCHEDULE);
    for (void *it = json_object_iter(ids); it; it = json_object_iter_next(ids, it)) {
        json_t *body = kap_oncall_get(v->site->oncall, KAP_ONCALL_SCHEDULE, kap_str(json_object_iter_key(it)));
        struct kap_schedule *s;
        struct kap_error err;
        if (body && validation_keeps_stored(v, "schedules", json_object_iter_key(it)) &&
            kap_schedule_read(body, &s, &err) == KAP_OK) {
            for (size_t i = 0; i < s->nsteps; i++)
                validation_mark_used(v->used_schedules, s->steps[i].schedule);
            kap_schedule_free(s);
        }
        json_decref(body);
    }
    json_decref(ids);
}

static void check_schedules(struct validation *v, json_t *schedules)
{
    mark_schedules_of_stored_handlers(v);
    mark_schedules_of_stored_steps(v);
    kap_topics_each_heartbeat(v->site->topics, mark_schedule_of_heartbeat, v->used_schedules);
    for (void *it = json_object_iter(schedules); it; it = json_object_iter_next(schedules, it)) {
        v->subject = (struct subject){ "schedule", json_object_iter_key(it) };
        if (!json_object_get(v->used_schedules, v->subject.id))
            validation_warn(
                v, "no-handler",
                "no handler of the kind oncall sends alerts to the schedule %s yet, so it is paged only by its name",
                v->subject.id);
    }
}

void validation_mark_used(json_t *used, struct kap_str name)
{
    if (name.n)
        json_object_setn_new(used, name.p, name.n, json_true());
}

void validation_check_unused(struct validation *v)
{
    json_t *schedules = json_object_get(v->proposal, "schedules"), *body;
    const char *id;
    if (!v->site->topics)
        return;
    validation_mark_used(v->used_topics, KAP_STR(KAP_POSTED_TOPIC));
    json_object_foreach(json_object_get(v->proposal, "handlers"), id, body)
    {
        v->subject = (struct subject){ "handler", id };
        check_topic(v, kap_str(kap_json_get_cstr(body, "topic")));
    }
    if (v->site->oncall && json_object_size(schedules))
        check_schedules(v, schedules);
}
