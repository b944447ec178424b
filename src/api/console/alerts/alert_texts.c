/* Implements alert_texts.h. The texts of the server's own alerts come from the table of problems, and those of other
 * alerts from the script of their task. */
#include "api/console/alerts/alert_texts.h"

#include "alerts/notify/content/problem_report.h"
#include "alerts/notify/content/receiver_name.h"
#include "alerts/notify/destination.h"
#include "alerts/state/events/identity.h"
#include "alerts/state/events/labels.h"
#include "alerts/state/inhibition/inhibitions.h"
#include "alerts/state/listing/listed_event.h"
#include "alerts/state/topics/topics.h"
#include "base/encoding/json_member.h"
#include "tasks/rule_facts.h"

static void write_optional_text(struct kap_json *j, const char *key, struct kap_str text)
{
    if (text.n)
        kap_json_member_str(j, key, text);
}

/* Returns whether the message begins with "ID is ", as the default messages do. */
static bool looks_like_default_message(const struct kap_listed_alert *a)
{
    return a->message.n > a->id.n && kap_str_has_prefix(a->message, a->id) &&
           kap_str_has_prefix(kap_strn(a->message.p + a->id.n, a->message.n - a->id.n), KAP_STR(" is "));
}

/* Returns the tags as "host=a, site=b". They stand for the alert's group, which a listing does not have. */
static struct kap_str join_tags(const struct kap_tags *tags, struct kap_arena *arena)
{
    KAP_AUTO_BUF struct kap_buf text = { 0 };
    for (uint32_t i = 0; i < tags->n; i++)
        kap_buf_addf(&text, "%s%s=%.*s", i ? ", " : "", tags->v[i].key->s, KAP_STR_ARG(tags->v[i].val));
    return kap_arena_str(arena, kap_buf_str(&text));
}

static struct kap_str copy_text(struct kap_arena *arena, struct kap_str text)
{
    return text.n ? kap_arena_str(arena, text) : KAP_STR("");
}

struct alert_texts alert_make_texts(const struct alert_selection *s, const struct alert_row *row)
{
    struct alert_texts texts = { 0 };
    if (row->n != 1)
        return texts;
    const struct kap_listed_alert *a = row->items[0].alert;
    struct kap_event ev = alert_as_event(a, a->topics[0]);
    struct kap_problem_report problem;
    if (kap_problem_report_make(&ev, s->arena, &problem)) {
        texts.title = copy_text(s->arena, problem.headline);
        texts.summary = a->level == KAP_LEVEL_OK ? KAP_STR("The problem has ended.")
                                                 : copy_text(s->arena, problem.cause);
        texts.advice = copy_text(s->arena, problem.advice);
    } else if (a->origin) { /* The ID of an open-ended alert says little, so its own text is the title. */
        texts.title = copy_text(s->arena, kap_labels_find_annotation(&ev, "summary"));
    } else if (s->api->tasks && !s->holds_incidents_lock && !kap_event_is_posted(&ev) &&
               looks_like_default_message(a)) {
        struct kap_rule_facts rule = { 0 };
        ev.group = join_tags(a->tags, s->arena);
        kap_tasks_find_rule_facts(s->api->tasks, s->rule_cache, &ev, s->arena, &rule);
        texts.title = copy_text(s->arena, rule.headline);
        if (!rule.has_message) {
            texts.summary = copy_text(s->arena, rule.value);
            texts.condition = copy_text(s->arena, rule.rule);
        }
    }
    return texts;
}

void alert_write_texts(const struct alert_texts *texts, struct kap_json *j)
{
    write_optional_text(j, "title", texts->title);
    write_optional_text(j, "summary", texts->summary);
    write_optional_text(j, "condition", texts->condition);
    write_optional_text(j, "advice", texts->advice);
}

/* --- Names --- */

struct kap_str alert_make_name(const struct kap_listed_alert *a, struct kap_arena *arena)
{
    const struct kap_event ev = kap_listed_alert_as_event(a);
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    kap_identity_write_name(&ev, &name);
    return kap_arena_str(arena, kap_buf_str(&name));
}

struct kap_str alert_make_receiver_name(const struct kap_api *api, struct kap_str topic, struct kap_str handler,
                                        struct kap_arena *arena)
{
    struct kap_handler *h = kap_is_contact(handler) ? kap_topics_find_handler(api->topics, topic, handler) : NULL;
    KAP_AUTO_BUF struct kap_buf name = { 0 };
    kap_receiver_write_name(handler, h, &name);
    kap_handler_unref(h);
    return kap_arena_str(arena, kap_buf_str(&name));
}

static void add_event_name(const struct kap_api *api, json_t *notification)
{
    KAP_AUTO_BUF struct kap_buf encoded = { 0 }, name = { 0 };
    struct kap_event *ev;
    if (!kap_topics_get_encoded_event(api->topics, kap_json_get_str(notification, "topic"),
                                      kap_json_get_str(notification, "event"), &encoded) ||
        kap_event_decode(kap_buf_str(&encoded), &ev, NULL) != KAP_OK)
        return;
    kap_identity_write_name(ev, &name);
    json_object_set_new(notification, "event-name", kap_json_tree_str(kap_buf_str(&name)));
    kap_event_unref(ev);
}

void alert_add_names(const struct kap_api *api, json_t *notifications)
{
    KAP_AUTO_ARENA struct kap_arena *arena = kap_arena_new_small();
    for (size_t i = 0; i < json_array_size(notifications); i++) {
        json_t *one = json_array_get(notifications, i);
        const struct kap_str name = alert_make_receiver_name(api, kap_json_get_str(one, "topic"),
                                                             kap_json_get_str(one, "handler"), arena);
        json_object_set_new(one, "handler-name", kap_json_tree_str(name));
        if (json_object_get(one, "event"))
            add_event_name(api, one);
    }
}

void alert_name_inhibitor(const struct kap_api *api, const struct kap_listed_alert *a, json_t *receivers)
{
    const struct kap_event ev = kap_listed_alert_as_event(a);
    struct kap_event *source = a->is_inhibited ? kap_topics_find_inhibitor(api->topics, &ev) : NULL;
    if (!source)
        return;
    KAP_AUTO_BUF struct kap_buf start = { 0 }, text = { 0 };
    kap_buf_addf(&start, "%.*s inhibits it", KAP_STR_ARG(source->id));
    for (size_t i = 0; i < json_array_size(receivers); i++) {
        json_t *receiver = json_array_get(receivers, i);
        const struct kap_str reason = kap_json_get_str(receiver, "reason");
        if (!kap_str_has_prefix(reason, kap_buf_str(&start)))
            continue;
        /* The level is given because both alerts often have the same name. */
        kap_buf_reset(&text);
        kap_buf_addf(&text, "the %s alert \"", kap_level_name(source->level));
        kap_identity_write_name(source, &text);
        kap_buf_addf(&text, "\"%s", reason.p + source->id.n);
        json_object_set_new(receiver, "named-reason", kap_json_tree_str(kap_buf_str(&text)));
    }
    kap_event_unref(source);
}
