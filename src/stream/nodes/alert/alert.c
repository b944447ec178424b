/* Defines the alert node for TICKscript: its properties, their defaults and their checks. The node determines a level
 * for each point or batch with lambda expressions, and creates events. alert_impl.h lists the files that do this at run
 * time.
 *
 * The new level is chosen as follows:
 * - It is the highest level, not below the present one, whose condition is true.
 * - If there is none, and the reset expression of the present level is false, the level does not change.
 * - Otherwise it is the highest lower level whose condition is true, or OK.
 *
 * A level whose condition fails is skipped. But unless the script has keepLevelOnError(FALSE), a point is ignored if
 * all conditions fail, or if that of the present level fails while neither its reset expression nor a higher condition
 * is true. The first message of a group takes its initial state from the topic, by its event ID. Each group has its own
 * state of the expressions (sigma, count, spread). */
#include "alerts/notify/content/event_template.h"
#include "base/time/duration.h"
#include "base/error.h"
#include "stream/nodes/alert/alert_impl.h"
#include "stream/nodes/nodes.h"
#include "lang/pipeline/handler.h"

#define DEFAULT_HISTORY 21
/* Default for fromLabels(): the least time between events that only update annotations. */
#define ANNOTATION_UPDATE_NS (5 * KAP_MINUTE)

const char alert_default_message[] = "{{ .ID }} is {{ .Level }}", alert_default_details[] = "{{ json . }}";

static void init_config(void *config)
{
    *(struct config *)config = (struct config){
        .id = KAP_STR(KAP_ALERT_DEFAULT_ID),
        .message = kap_str(alert_default_message),
        .details = kap_str(alert_default_details),
        .topic = KAP_STR(""),
        .mistaken_topic = KAP_STR(""),
        .category = KAP_STR(""),
        .history = DEFAULT_HISTORY,
        .level_tag = KAP_STR(""),
        .level_field = KAP_STR(""),
        .message_field = KAP_STR(""),
        .duration_field = KAP_STR(""),
        .id_tag = KAP_STR(""),
        .id_field = KAP_STR(""),
    };
}

static enum kap_status set_state_changes(void *config, struct kap_arena *arena, const struct kap_arg *args,
                                         size_t nargs, struct kap_error *err)
{
    struct config *c = config;
    if (nargs > 1)
        return kap_fail(err, KAP_EINVAL, "stateChangesOnly expects at most one duration");
    if (nargs == 1)
        KAP_TRY(kap_arg_check(args, nargs, 0, KAP_DURATION, "stateChangesOnly", err));
    c->state_changes_only = true;
    c->repeat_interval_ns = nargs ? args[0].value.i : 0;
    return KAP_OK;
}

static enum kap_status set_flapping(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                    struct kap_error *err)
{
    struct config *c = config;
    if (nargs != 2)
        return kap_fail(err, KAP_EINVAL, "flapping expects a low and a high threshold");
    KAP_TRY(kap_arg_check(args, nargs, 0, KAP_FLOAT, "flapping", err));
    KAP_TRY(kap_arg_check(args, nargs, 1, KAP_FLOAT, "flapping", err));
    c->use_flapping = true;
    c->flap_low = args[0].value.f;
    c->flap_high = args[1].value.f;
    return KAP_OK;
}

static enum kap_status set_inhibit(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                   struct kap_error *err)
{
    struct config *c = config;
    struct kap_strings texts;
    KAP_TRY(kap_args_strings(&texts, arena, args, nargs, "inhibit", err));
    if (texts.n == 0)
        return kap_fail(err, KAP_EINVAL, "inhibit expects a category");
    c->inhibits = KAP_ARENA_GROW(arena, c->inhibits, c->ninhibits);
    c->inhibits[c->ninhibits++] = (struct inhibit){ texts.v[0], { texts.v + 1, texts.n - 1 } };
    return KAP_OK;
}

static enum kap_status set_keep_level(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                      struct kap_error *err)
{
    struct config *c = config;
    if (nargs > 1)
        return kap_fail(err, KAP_EINVAL, "keepLevelOnError expects at most one boolean");
    if (nargs == 1)
        KAP_TRY(kap_arg_check(args, nargs, 0, KAP_BOOL, "keepLevelOnError", err));
    c->recovers_on_error = nargs == 1 && !args[0].value.b;
    return KAP_OK;
}

/* Handles fromLabels(), which implies stateChangesOnly(). */
static enum kap_status set_from_labels(void *config, struct kap_arena *arena, const struct kap_arg *args, size_t nargs,
                                       struct kap_error *err)
{
    struct config *c = config;
    c->from_labels = c->state_changes_only = true;
    c->repeat_interval_ns = c->repeat_interval_ns ? c->repeat_interval_ns : ANNOTATION_UPDATE_NS;
    return nargs ? kap_fail(err, KAP_EINVAL, "fromLabels expects no arguments") : KAP_OK;
}

#define PROP(k, member, name, text) KAP_PROP_AT(k, struct config, member, name, NULL, text)

static const struct kap_prop props[] = {
    PROP(STRING, topic, "topic",
         "The topic that events are sent to, in addition to the handlers of the node. The handlers of a topic are "
         "defined separately from the task, and several alert nodes may use the same topic. By default the node only "
         "has its own topic, main:TASK:NODE."),
    PROP(STRING, category, "category",
         "The category of the events. Other alert nodes can suppress them with inhibit(). Events without a category "
         "are never inhibited."),
    PROP(STRING, id, "id",
         "The template of the event ID; an empty result is replaced by the default. Each ID has its own level, so "
         "objects that need separate alerts must have "
         "different IDs. The template may use .Name, .TaskName, .Group and .Tags."),
    PROP(STRING, message, "message",
         "The template of the message. In addition to the names of the ID template it may use .ID, .Level, .Fields, "
         ".Time, .Duration and .Link, the URL of the alert on the console."),
    PROP(STRING, details, "details",
         "The HTML template of the details, which are the text of emails. In addition to the names of the message "
         "template it may use .Message. If it is empty, no details are generated, which saves time."),
    PROP(LAMBDA, levels[KAP_LEVEL_INFO], "info",
         "The condition of the level INFO. It is used if the conditions of all higher levels are false."),
    PROP(LAMBDA, levels[KAP_LEVEL_WARNING], "warn", "The condition of the level WARNING. It is used if crit is false."),
    PROP(LAMBDA, levels[KAP_LEVEL_CRITICAL], "crit", "The condition of the level CRITICAL."),
    PROP(LAMBDA, resets[KAP_LEVEL_INFO], "infoReset",
         "An additional condition for the change from INFO to OK. By default the level changes as soon as info is "
         "false."),
    PROP(LAMBDA, resets[KAP_LEVEL_WARNING], "warnReset",
         "An additional condition for the change from WARNING to a lower level. By default the level changes as soon "
         "as warn is false."),
    PROP(LAMBDA, resets[KAP_LEVEL_CRITICAL], "critReset",
         "An additional condition for the change from CRITICAL to a lower level. By default the level changes as soon "
         "as crit is false."),
    PROP(FLAG, all, "all", "A batch has a level only if all its points reach it. By default one point is sufficient."),
    PROP(FLAG, no_recoveries, "noRecoveries", "No event is sent when the level returns to OK."),
    { .kind = KAP_PROP_CALL,
      .name = "stateChangesOnly",
      .signature = "(maxInterval ...duration)",
      .set = set_state_changes,
      .doc = "An event is sent only when the level changes. With maxInterval a level other than OK is also sent again "
             "when this time has passed since the latest event, by the time of the data. By default every point that "
             "is not OK causes an event." },
    { .kind = KAP_PROP_CALL,
      .name = "keepLevelOnError",
      .signature = "(keep ...bool)",
      .set = set_keep_level,
      .doc = "A level ends only when its own condition is false or its reset expression is true, not when they fail, "
             "for example because the point has other fields. With FALSE a condition that fails counts as false, "
             "unless all fail for a point with the time of the group's previous one. The "
             "default is TRUE." },
    { .kind = KAP_PROP_CALL,
      .name = "flapping",
      .signature = "(low float, high float)",
      .set = set_flapping,
      .doc = "Suppresses events while the level changes too often. This begins when the weighted share of changes in "
             "the history (0 to 1) is above high, and ends when it is below low." },
    PROP(INT, history, "history", "The number of latest levels that flapping uses; 21 by default."),
    PROP(STRING, level_tag, "levelTag",
         "The name of a tag for the level in the output data. By default the level is not added."),
    PROP(STRING, level_field, "levelField", "The name of a string field for the level in the output data."),
    PROP(STRING, message_field, "messageField", "The name of a string field for the message in the output data."),
    PROP(STRING, duration_field, "durationField",
         "The name of an integer field for the duration of the alert in the output data, in nanoseconds since the "
         "level left OK."),
    PROP(STRING, id_tag, "idTag", "The name of a tag for the event ID in the output data."),
    PROP(STRING, id_field, "idField", "The name of a string field for the event ID in the output data."),
    { .kind = KAP_PROP_CALL,
      .name = "inhibit",
      .signature = "(category string, equalTags ...string)",
      .set = set_inhibit,
      .doc = "While this alert is not OK, events of other alerts are not sent if they have that category and the same "
             "values of equalTags. May be given several times." },
    { .kind = KAP_PROP_CALL,
      .name = "fromLabels",
      .signature = "()",
      .set = set_from_labels,
      .doc = "Below rule: events get the ID, level and texts of an alert that Prometheus posts. In the topic "
             "alertmanager both are one alert, which is open while either fires. Handlers get only its beginning and "
             "its end. New annotations reach the topic at most every five minutes, or at the interval of "
             "stateChangesOnly." },
    { .kind = KAP_PROP_END },
};

void kap_alert_set_filter(struct kap_graph_node *alert, const struct kap_expr *when)
{
    ((struct config *)alert->config)->when = when;
}

/* Checks that an alert with fromLabels() follows a rule node, and sets no property that the labels replace. */
static enum kap_status check_from_labels(const struct kap_graph_node *node, struct kap_error *err)
{
    const struct config *c = node->config;
    struct config plain;
    init_config(&plain);
    if (node->parents[0]->type != &kap_node_rule)
        return kap_fail(err, KAP_EINVAL, "an alert with fromLabels must follow rule directly");
    if (!kap_str_eq(c->id, plain.id) || !kap_str_eq(c->message, plain.message) ||
        !kap_str_eq(c->details, plain.details) || c->levels[KAP_LEVEL_INFO] || c->levels[KAP_LEVEL_WARNING] ||
        c->levels[KAP_LEVEL_CRITICAL] || c->use_flapping)
        return kap_fail(err, KAP_EINVAL, "fromLabels excludes id, message, details, info, warn, crit and flapping");
    return KAP_OK;
}

/* Returns the argument of the script's last call of topic() on the node or on an MQTT handler, if that call is on an
 * MQTT handler. Otherwise returns an empty string. */
static struct kap_str find_topic_behind_mqtt(const struct kap_graph_node *node)
{
    struct kap_str topic = KAP_STR("");
    for (const struct kap_graph_call *call = node->calls; call; call = call->next) {
        if (!call->prop || strcmp(call->prop->name, "topic") != 0)
            continue;
        const struct kap_graph_handler *h = call->handler < 0 ? NULL : &node->handlers[call->handler];
        if (!h)
            topic = KAP_STR("");
        else if (strcmp(h->type->kind, "mqtt") == 0)
            topic = *(const struct kap_str *)((const char *)h->options + call->prop->offset);
    }
    return topic;
}

/* Notes the topic for kap_alert_mistaken_topic() while the script's calls are still known. A path or a template can
 * only be meant as an MQTT topic. */
static void note_mistaken_topic(const struct kap_graph_node *node)
{
    struct config *c = node->config;
    const struct kap_str topic = find_topic_behind_mqtt(node);
    if (topic.n && !memchr(topic.p, '/', topic.n) && !memmem(topic.p, topic.n, "{{", 2) && !kap_str_eq(c->topic, topic))
        c->mistaken_topic = topic;
}

/* Rejects a script with invalid options of the node or of its inline handlers. */
static enum kap_status check_config(const struct kap_graph_node *node, struct kap_error *err)
{
    note_mistaken_topic(node);
    if (((const struct config *)node->config)->from_labels)
        KAP_TRY(check_from_labels(node, err));
    for (size_t i = 0; i < node->nhandlers; i++) {
        const struct kap_graph_handler *h = &node->handlers[i];
        if (h->type->check_script)
            KAP_TRY(h->type->check_script(h->options, err));
    }
    return KAP_OK;
}

/* Finds mistakes that parse but would fail at run time: handlers of discontinued services, invalid handler options, and
 * names in templates that do not exist. */
static enum kap_status precheck(const struct kap_graph_node *node, struct kap_error *err)
{
    const struct config *c = node->config;
    for (size_t i = 0; i < node->nhandlers; i++) {
        const struct kap_graph_handler *h = &node->handlers[i];
        if (h->type->discontinued_warning)
            return kap_fail(err, KAP_EINVAL, "%s: %s", h->type->method, h->type->discontinued_warning);
        const char *why = h->type->precheck ? h->type->precheck(h->options, NULL) : NULL;
        if (why)
            return kap_fail(err, KAP_EINVAL, "%s: %s", h->type->method, why);
        if (kap_options_check(h->type, h->options, err) != KAP_OK)
            return kap_wrap(err, "%s is sent as it is written", h->type->method);
    }
    return kap_alert_texts_precheck(c->id, c->message, c->details, err);
}

const struct kap_node_type kap_node_alert = {
    .name = "alert",
    .kind = "alert",
    .doc = "Determines the level of each point or batch, and sends events to the node's handlers and topic. Data are "
           "passed on only if they cause an event.",
    .signature = "()",
    .wants = KAP_EDGE_ANY,
    .provides = KAP_EDGE_SAME,
    .config_size = sizeof(struct config),
    .init = init_config,
    .props = props,
    .check = check_config,
    .precheck = precheck,
    .has_handlers = true,
    .run = &alert_run,
};
