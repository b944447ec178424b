/* The `publish` handler, which passes each event of its topic on to other topics. It is internal: it runs on the
 * control loop of every cluster member, and does no I/O. The descriptor at the end of the file
 * (lang/pipeline/handler.h) registers it. */
#include "base/logging/log.h"
#include "alerts/handlers/handlers.h"
#include "alerts/handlers/util.h"

/* The options of one handler. The table `props` describes them. */
struct options {
    struct kap_strings topics;
};

/* Publishes a copy of the event on each target topic. An event that has already passed through KAP_PUBLISHED_MAX topics
 * is dropped, which ends loops. Returns 0, because the handler needs no timer. */
static int64_t publish_event(const void *options, void *state, const struct kap_handler_env *env, struct kap_event *ev,
                             int64_t now_ns)
{
    const struct options *o = options;
    if (ev->publish_count == KAP_PUBLISHED_MAX) {
        kap_log_often(KAP_LOG_ERROR, "alert", "an event is published in a circle of topics: it ends here",
                      kap_kv_n("topic", ev->topic), kap_kv_n("id", ev->id));
        return 0;
    }
    for (size_t i = 0; i < o->topics.n; i++) {
        struct kap_event *copy = kap_event_derive(ev, o->topics.v[i]);
        copy->publish_count++;
        env->publish(env->ctx, copy->topic, copy);
        kap_event_unref(copy);
    }
    return 0;
}

static const struct kap_prop props[] = {
    KAP_PROP_AT(STRINGS, struct options, topics, NULL, "topics",
                "The topics that the events go to. With none, the handler drops its alerts on purpose."),
    { .kind = KAP_PROP_END },
};

const struct kap_handler_type kap_handler_publish = {
    .kind = "publish",
    .doc = "Publishes the events of a topic on other topics. An event is passed on 15 times at most, which ends loops.",
    .options_size = sizeof(struct options),
    .has_literal_options = true,
    .props = props,
    .options_shown = "alert.PublishHandlerConfig",
    .internal = true,
    .passes_states = true,
    .collect = publish_event,
};
